import { mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { fromText } from '../../../../core/base/bytes.ts';
import type { DiskErrorCode, Token } from '../../../../core/ports.ts';
import { DirectoryDisk, type SyncCalls, systemCalls } from '../../../../core/serve/host/disk.ts';
import { Backend } from '../../../../core/storage/backend/backend.ts';
import { Buckets } from '../../../../core/storage/backend/bucket_names.ts';
import { noSnapshot, openWal, verifyWal } from '../../../../core/storage/wal/recover.ts';
import { Wal } from '../../../../core/storage/wal/wal.ts';
import { entry, metadata, state } from '../../storage/wal/support.ts';

let root = '';
let completed: (readonly [Token, DiskErrorCode | null])[] = [];
let disk: DirectoryDisk;
let onSync: (token: Token) => void;

function openDisk(calls: SyncCalls = systemCalls): DirectoryDisk {
  return new DirectoryDisk(
    root,
    (token, error) => {
      completed.push([token, error]);
      onSync(token);
    },
    calls,
  );
}

function closed(open = disk): Promise<void> {
  return new Promise((resolve) => open.close(resolve));
}

function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'detcd-disk-'));
  completed = [];
  onSync = () => {};
  disk = openDisk();
});
afterEach(async () => {
  await closed();
  rmSync(root, { recursive: true, force: true });
});

/** Fake sync calls that the test completes one at a time. */
function heldSyncs(): { readonly calls: SyncCalls; readonly log: string[]; release(error?: string): void } {
  const held: ((error: NodeJS.ErrnoException | null) => void)[] = [];
  const log: string[] = [];
  const hold =
    (name: string) => (_descriptor: number, done: (error: NodeJS.ErrnoException | null) => void) => {
      log.push(name);
      held.push(done);
    };
  return {
    calls: { fdatasync: hold('file'), fsync: hold('directory') },
    log,
    release(error) {
      const failure = error === undefined ? null : Object.assign(new Error(error), { code: error });
      held.shift()?.(failure);
    },
  };
}

describe('DirectoryDisk', () => {
  it('writes, fills gaps with zeros, truncates, reads, renames, removes, lists', () => {
    disk.makeDirectory('member');
    disk.makeDirectory('member');
    disk.write('member/b', 4, bytes('xyz'));
    expect(disk.read('member/b', 0, 100)).toEqual(Uint8Array.of(0, 0, 0, 0, 120, 121, 122));
    expect(disk.read('member/b', 5, 1)).toEqual(bytes('y'));
    expect(disk.read('member/b', 50, 1)).toEqual(bytes(''));
    disk.truncate('member/b', 5);
    expect(disk.sizeBytes('member/b')).toBe(5);
    disk.write('member/a', 0, bytes('old'));
    disk.rename('member/b', 'member/a');
    expect(disk.list('member')).toEqual(['a']);
    expect(disk.sizeBytes('member/a')).toBe(5);
    disk.remove('member/a');
    disk.remove('member/a');
    disk.remove('member');
    expect(disk.list('member')).toEqual([]);
    expect(disk.sizeBytes('member/a')).toBe(-1);
    expect(() => disk.read('member/a', 0, 1)).toThrow('ENOENT: read member/a');
  });

  it('keeps writing to a file after its directory is renamed', async () => {
    disk.makeDirectory('wal.tmp');
    disk.write('wal.tmp/0', 0, bytes('one'));
    disk.rename('wal.tmp', 'wal');
    disk.write('wal/0', 3, bytes(' two'));
    disk.sync('wal/0', 1);
    await closed();
    expect(readFileSync(join(root, 'wal', '0'), 'utf8')).toBe('one two');
    expect(completed).toEqual([[1, null]]);
  });

  it.skipIf(process.platform === 'win32')(
    'creates files and directories that only the owner can access',
    () => {
      disk.makeDirectory('member');
      disk.write('member/db', 0, bytes('x'));
      expect(statSync(join(root, 'member')).mode & 0o777).toBe(0o700);
      expect(statSync(join(root, 'member', 'db')).mode & 0o777).toBe(0o600);
    },
  );

  it('rejects paths that escape the directory', () => {
    for (const path of ['../x', '/etc/passwd', 'a/../../x', 'a\0b']) {
      expect(() => disk.read(path, 0, 1)).toThrow('outside of the directory');
      disk.write(path, 0, bytes('x'));
      disk.remove(path);
    }
    expect(disk.list('')).toEqual([]);
  });

  it('reads a large file of zeros without using memory for them', { tags: 'slow' }, () => {
    const mebibytes = 48;
    disk.write('log', 0, bytes('start'));
    disk.truncate('log', mebibytes * 1024 * 1024);
    const before = process.memoryUsage.rss();
    const read = disk.read('log', 0, disk.sizeBytes('log'));
    expect(read.length).toBe(mebibytes * 1024 * 1024);
    expect(read.subarray(0, 5)).toEqual(bytes('start'));
    expect(process.memoryUsage.rss() - before).toBeLessThan(24 * 1024 * 1024);
  });
});

describe('DirectoryDisk syncs', () => {
  it('complete asynchronously and in submission order, for files and directories', async () => {
    disk.write('a', 0, bytes('a'));
    disk.write('b', 0, bytes('b'));
    for (const [token, path] of ['a', 'b', 'a', 'a', 'b'].entries()) disk.sync(path, token);
    disk.syncDirectory('', 5);
    disk.sync('a', 6);
    expect(completed).toEqual([]);
    await closed();
    expect(completed.map(([token]) => token)).toEqual([0, 1, 2, 3, 4, 5, 6]);
    expect(completed.every(([, error]) => error === null)).toBe(true);
  });

  it('run one at a time and merge adjacent queued syncs of the same file', () => {
    const held = heldSyncs();
    disk = openDisk(held.calls);
    disk.write('a', 0, bytes('a'));
    disk.sync('a', 1);
    disk.sync('a', 2);
    disk.sync('a', 3);
    disk.syncDirectory('', 4);
    disk.sync('a', 5);
    expect(held.log).toEqual(['file']);
    held.release();
    expect(completed).toEqual([[1, null]]);
    expect(held.log).toEqual(['file', 'file']);
    held.release();
    expect(completed.map(([token]) => token)).toEqual([1, 2, 3]);
    expect(held.log).toEqual(['file', 'file', 'directory']);
    held.release();
    held.release();
    expect(completed.map(([token]) => token)).toEqual([1, 2, 3, 4, 5]);
  });

  it('use a separate queue for the WAL, and close waits for both queues', () => {
    const held = heldSyncs();
    disk = openDisk(held.calls);
    for (const folder of ['member', 'member/wal']) disk.makeDirectory(folder);
    for (const [token, path] of ['db', 'member/wal/0.wal'].entries()) {
      disk.write(path, 0, bytes('a'));
      disk.sync(path, token);
    }
    expect(held.log).toEqual(['file', 'file']);
    let isClosed = false;
    disk.close(() => (isClosed = true));
    onSync = (token) => token === 1 && disk.sync('db', 2);
    for (let left = 3; left > 0; left--) {
      expect(isClosed).toBe(false);
      held.release();
    }
    expect(isClosed).toBe(true);
  });

  it('are queued when submitted from a completion callback', () => {
    const held = heldSyncs();
    disk = openDisk(held.calls);
    disk.write('a', 0, bytes('a'));
    disk.write('b', 0, bytes('b'));
    onSync = (token) => {
      if (token === 1) disk.sync('b', 3);
    };
    disk.sync('a', 1);
    disk.sync('a', 2);
    held.release();
    expect(held.log).toEqual(['file', 'file']);
    held.release();
    held.release();
    expect(completed.map(([token]) => token)).toEqual([1, 2, 3]);
  });

  it('keep failing for a file after one failure, without affecting other files', async () => {
    const held = heldSyncs();
    disk = openDisk(held.calls);
    disk.write('a', 0, bytes('a'));
    disk.write('b', 0, bytes('b'));
    disk.sync('a', 1);
    held.release('EIO');
    disk.sync('a', 2);
    await new Promise(setImmediate);
    disk.sync('b', 3);
    held.release();
    expect(completed).toEqual([
      [1, 'EIO'],
      [2, 'EIO'],
      [3, null],
    ]);
    expect(held.log).toEqual(['file', 'file']);
  });

  it('keep a removed file open until they complete', () => {
    const held = heldSyncs();
    disk = openDisk(held.calls);
    disk.write('a', 0, bytes('a'));
    disk.sync('a', 1);
    disk.remove('a');
    disk.write('a', 0, bytes('new'));
    held.release();
    disk.sync('a', 2);
    held.release();
    expect(completed).toEqual([
      [1, null],
      [2, null],
    ]);
    expect(readFileSync(join(root, 'a'), 'utf8')).toBe('new');
  });
});

describe('DirectoryDisk errors', () => {
  it.skipIf(statSync('/dev/full', { throwIfNoEntry: false }) === undefined)(
    'a write never throws, and the next sync reports its error once',
    async () => {
      symlinkSync('/dev/full', join(root, 'full'));
      const nothingToSync: SyncCalls = {
        ...systemCalls,
        fdatasync: (_, done) => void setImmediate(done, null),
      };
      disk = openDisk(nothingToSync);
      disk.write('full', 0, bytes('x'));
      disk.sync('full', 1);
      disk.sync('full', 2);
      await closed();
      expect(completed).toEqual([
        [1, 'ENOSPC'],
        [2, null],
      ]);
    },
  );

  it('the next directory sync reports a failed rename', async () => {
    disk.rename('missing', 'other');
    disk.syncDirectory('', 1);
    disk.syncDirectory('', 2);
    disk.syncDirectory('missing', 3);
    await closed();
    expect(completed).toEqual([
      [1, 'ENOENT'],
      [2, null],
      [3, 'ENOENT'],
    ]);
  });

  it('the sync of a file reports that it could not be opened', async () => {
    writeFileSync(join(root, 'file'), '');
    disk.write('file/below', 0, bytes('x'));
    disk.sync('file/below', 1);
    disk.sync('never written', 2);
    disk.truncate('not there', 0);
    disk.sync('not there', 3);
    await closed();
    expect(completed).toEqual([
      [1, 'ENOENT'],
      [2, 'ENOENT'],
      [3, 'ENOENT'],
    ]);
  });
});

describe('a WAL and a backend on a DirectoryDisk', () => {
  const walStep = 1;
  const backendStep = 2;

  it('keep their data when the directory is reopened', async () => {
    disk.makeDirectory('member');
    disk.makeDirectory('member/snap');
    const wal = Wal.create(disk, 'member/wal', metadata, { stepToken: walStep });
    const backend = Backend.open(disk, 'member/snap/db', { stepToken: backendStep });
    const durable = new Promise<void>((resolve) => {
      const wanted = new Set([10, 11]);
      onSync = (token) => {
        if (!wal.onDisk(token) && !backend.onDisk(token)) wanted.delete(token);
        if (wanted.size === 0 && backend.settled) resolve();
      };
    });
    wal.save(state(1, 1, 2), [entry(1), entry(2), entry(3)]);
    wal.sync(10);
    const tx = backend.lock();
    tx.createBucket(Buckets.cluster);
    tx.put(Buckets.cluster, fromText('clusterVersion'), bytes('3.4.0'));
    backend.unlock();
    backend.commit(11);
    await durable;
    await closed();
    expect(completed.every(([, error]) => error === null)).toBe(true);
    onSync = () => {};
    const reopenedDisk = openDisk();
    expect(verifyWal(reopenedDisk, 'member/wal', noSnapshot)).toMatchObject({ entryCount: 3, lastIndex: 3 });
    expect(openWal(reopenedDisk, 'member/wal', noSnapshot, { stepToken: walStep }).entries).toHaveLength(3);
    const reopened = Backend.open(reopenedDisk, 'member/snap/db', { stepToken: backendStep });
    expect(reopened.read().get(Buckets.cluster, fromText('clusterVersion'))).toEqual(bytes('3.4.0'));
    await closed(reopenedDisk);
  });
});
