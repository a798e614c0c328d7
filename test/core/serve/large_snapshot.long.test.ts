import { createHash } from 'node:crypto';
import { closeSync, mkdtempSync, openSync, readdirSync, readSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { nodeId } from '../../../core/base/ids.ts';
import { emptySnapshot } from '../../../core/raft/entry.ts';
import { type Message, MessageType } from '../../../core/raft/message.ts';
import { WideIds } from '../../../core/serve/config/member_config.ts';
import { DirectoryDisk } from '../../../core/serve/host/disk.ts';
import { PeerDialer } from '../../../core/serve/peers/dialer.ts';
import { receiveSnapshot } from '../../../core/serve/peers/raft_requests.ts';
import { postSnapshot } from '../../../core/serve/peers/remote_peer.ts';
import { SnapDbs } from '../../../core/storage/snap/snap_db.ts';
import { Publisher } from '../../../core/storage/snap/snapshotter.ts';

const mebibyte = 1024 * 1024;
const databaseBytes = 100 * mebibyte;
/** The most memory that may be in use while a snapshot is transferred. It allows for socket buffers. */
const heldBytesMax = 20 * mebibyte;

const [publisherToken, receivedToken] = [1, 2];

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

/**
 * Measures live ArrayBuffer memory. Runs the GC twice, because buffers found by one collection are only
 * certain to be freed when the next starts.
 */
function bytesHeld(): number {
  collect();
  collect();
  return process.memoryUsage().arrayBuffers;
}

function hashOfFile(path: string): string {
  const hash = createHash('sha256');
  const piece = new Uint8Array(mebibyte);
  const file = openSync(path, 'r');
  for (let read = readSync(file, piece); read > 0; read = readSync(file, piece))
    hash.update(piece.subarray(0, read));
  closeSync(file);
  return hash.digest('hex');
}

it('a snapshot of 100 MB goes to the disk without being held in memory', async () => {
  const root = mkdtempSync(join(tmpdir(), 'detcd-snapshot-'));
  const ids = new WideIds();
  let published = (): void => undefined;
  const disk = new DirectoryDisk(root, (token, error) => {
    expect(error).toBeNull();
    if (!publisher.onDisk(token)) published();
  });
  const publisher = new Publisher(disk, publisherToken);
  const dbs = new SnapDbs(disk, 'snap', publisher);
  disk.makeDirectory('snap');
  const held: number[] = [];
  let receivedBytes = 0;
  const handler = {
    receiveSnapshot() {
      const receipt = dbs.receive(7);
      return {
        write(bytes: Uint8Array) {
          receipt.write(bytes);
          receivedBytes += bytes.length;
          if (receivedBytes >= (held.length + 1) * 25 * mebibyte) held.push(bytesHeld());
        },
        abort: () => receipt.abort(),
        finish(done: (refused: string | null) => void) {
          published = () => done(null);
          receipt.finish(receipt.sizeBytes, receivedToken);
        },
      };
    },
  };
  const server = createServer((request, response) =>
    receiveSnapshot(request, { handler, ids, response, isRefused: () => false }),
  );
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const dialer = new PeerDialer(null);
  try {
    const database = new Uint8Array(databaseBytes);
    for (let at = 0; at < database.length; at += 4096) database[at] = (at / 4096) % 251;
    const [from, to] = [nodeId(2), nodeId(1)];
    const message: Message = { type: MessageType.snap, from, to, term: 5, snapshot: emptySnapshot };
    const identity = { id: from, clusterId: 1n, ids, peerUrls: [] };
    const before = bytesHeld();
    expect(await postSnapshot(dialer, url, identity, message, database)).toBeNull();
    expect(held).toHaveLength(4);
    expect(Math.max(...held) - before).toBeLessThan(heldBytesMax);
    expect(readdirSync(join(root, 'snap'))).toEqual(['0000000000000007.snap.db']);
    const sent = createHash('sha256').update(database).digest('hex');
    expect(hashOfFile(join(root, 'snap', '0000000000000007.snap.db'))).toBe(sent);
  } finally {
    dialer.close();
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
    await new Promise<void>((resolve) => disk.close(resolve));
    rmSync(root, { recursive: true, force: true });
  }
});
