import { createServer, type Server } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { bigEndian64, emptyByteString } from '../../../core/base/bytes.ts';
import { nodeId } from '../../../core/base/ids.ts';
import { emptySnapshot } from '../../../core/raft/entry.ts';
import { type Message, MessageType } from '../../../core/raft/message.ts';
import { WideIds } from '../../../core/serve/config/member_config.ts';
import { receiveSnapshot } from '../../../core/serve/peers/raft_requests.ts';
import { encodePeerMessage } from '../../../core/raft/peer_streams.ts';

const ids = new WideIds();
const [from, to] = [nodeId(2), nodeId(1)];
const snap: Message = { type: MessageType.snap, from, to, term: 5, snapshot: emptySnapshot };
const beat: Message = { type: MessageType.heartbeat, from, to, term: 5, commit: 1, context: emptyByteString };

function framed(message: Message): Uint8Array {
  const bytes = encodePeerMessage(message, ids);
  return Buffer.concat([bigEndian64(bytes.length), bytes]);
}

/** The calls that the fake member received. */
let calls: string[] = [];
let refused: string | null = null;
let takes = true;
let server: Server;

beforeEach(async () => {
  [calls, refused, takes] = [[], null, true];
  const receipt = {
    write: (bytes: Uint8Array) => void (bytes.length > 0 && calls.push(`write ${bytes.length}`)),
    finish: (done: (reason: string | null) => void) => {
      calls.push('finish');
      done(refused);
    },
    abort: () => void calls.push('abort'),
  };
  const handler = { receiveSnapshot: () => (takes ? receipt : null) };
  server = createServer((request, response) =>
    receiveSnapshot(request, { handler, ids, response, isRefused: () => false }),
  );
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
});

afterEach(async () => {
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
});

async function post(...parts: readonly Uint8Array[]): Promise<string> {
  const { port } = server.address() as AddressInfo;
  const response = await fetch(`http://127.0.0.1:${port}`, { method: 'POST', body: Buffer.concat(parts) });
  return `${response.status} ${(await response.text()).trim()}`.trim();
}

describe('a posted snapshot', () => {
  it('streams to disk and gets a response once Raft has it', async () => {
    expect(await post(framed(snap), new Uint8Array(1_000_000))).toBe('204');
    expect(calls.length).toBeGreaterThan(3);
    expect(calls.at(-1)).toBe('finish');
    const sizes = calls.slice(0, -1).map((line) => Number(line.slice('write '.length)));
    expect(sizes.reduce((sum, size) => sum + size, 0)).toBe(1_000_000);
  });

  it('is rejected with the reason if the database is invalid', async () => {
    refused = 'no database';
    expect(await post(framed(snap), new Uint8Array(10))).toBe('500 failed to save KV snapshot (no database)');
  });

  it('is rejected while the member is not ready', async () => {
    takes = false;
    expect(await post(framed(snap), new Uint8Array(10))).toBe('503 not ready');
  });

  it('gets etcd 3.4’s response if it is truncated, too long or of the wrong type', async () => {
    const cut = framed(snap);
    const short = '400 failed to decode raft message (unexpected EOF)';
    expect(await post()).toBe('400 failed to decode raft message (EOF)');
    expect(await post(cut.subarray(0, 3))).toBe(short);
    expect(await post(cut.subarray(0, cut.length - 1))).toBe(short);
    expect(await post(bigEndian64(2 ** 50), cut)).toBe(
      '400 failed to decode raft message (rafthttp: error limit exceeded)',
    );
    expect(await post(bigEndian64(1), Uint8Array.of(255))).toMatch(
      /^400 failed to decode raft message \(.+\)$/,
    );
    expect(await post(framed(beat), new Uint8Array(10))).toBe('400 wrong raft message type');
    expect(calls).toEqual([]);
  });

  it('is aborted if the sender disconnects', async () => {
    const { port } = server.address() as AddressInfo;
    const socket = connect(port, '127.0.0.1');
    const body = Buffer.concat([framed(snap), new Uint8Array(100)]);
    socket.write(`POST / HTTP/1.1\r\nHost: x\r\nContent-Length: ${body.length + 1}\r\n\r\n`);
    socket.write(body);
    while (calls.length === 0) await new Promise((resolve) => setTimeout(resolve, 2));
    socket.destroy();
    while (calls.length < 2) await new Promise((resolve) => setTimeout(resolve, 2));
    expect(calls).toEqual(['write 100', 'abort']);
  });
});
