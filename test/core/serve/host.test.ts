import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { ClientResponse } from '../../../core/api/rpcs.ts';
import { NodeIdTable } from '../../../core/base/ids.ts';
import {
  addedMemberId,
  clusterIdOf,
  firstMemberId,
  readLogOwner,
} from '../../../core/serve/config/member_config.ts';
import { patchAuthority } from '../../../core/serve/endpoints/listener.ts';
import { DataLock, DataLockHeldError } from '../../../core/serve/host/data_lock.ts';
import { ReadOnlyDisk } from '../../../core/serve/host/disk.ts';
import { ResponseQueue, InputQueue } from '../../../core/serve/host/member_host.ts';
import { LineLog, RealClock } from '../../../core/serve/host/ports.ts';
import { hasOracle } from '../../support/oracle.ts';

let root = '';
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'detcd-host-'));
});
afterEach(() => rmSync(root, { recursive: true }));

describe('InputQueue', () => {
  it('runs a nested input after the current one', () => {
    const queue = new InputQueue();
    const seen: string[] = [];
    queue.put(() => {
      queue.put(() => seen.push('second'));
      seen.push('first');
    });
    expect(seen).toEqual(['first', 'second']);
  });

  it('yields to the event loop during a backlog and preserves order', async () => {
    const queue = new InputQueue();
    const seen: number[] = [];
    const busy = (): void => {
      const untilMs = performance.now() + 4;
      while (performance.now() < untilMs);
    };
    let ticks = 0;
    const timer = setInterval(() => ticks++, 1);
    queue.put(() => {
      for (let i = 0; i < 20; i++) {
        queue.put(() => {
          busy();
          seen.push(i);
        });
      }
    });
    expect(seen.length).toBeLessThan(20);
    queue.put(() => seen.push(20));
    while (seen.length < 21) await new Promise((resolve) => setImmediate(resolve));
    clearInterval(timer);
    expect(seen).toEqual(Array.from({ length: 21 }, (_, i) => i));
    expect(ticks).toBeGreaterThan(2);
  });

  it('continues after an input throws', () => {
    const queue = new InputQueue();
    const seen: string[] = [];
    expect(() =>
      queue.put(() => {
        throw new Error('broken');
      }),
    ).toThrow('broken');
    queue.put(() => seen.push('next'));
    expect(seen).toEqual(['next']);
  });
});

describe('ResponseQueue', () => {
  beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }));
  afterEach(() => void vi.useRealTimers());

  const nextIteration = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
  const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

  const rangeOf = (bytes: number): ClientResponse =>
    ({
      kind: 'range',
      range: { kvs: [{ key: 'k', value: 'x'.repeat(bytes) }] },
    }) as unknown as ClientResponse;

  function queueOf(count: number): { queue: ResponseQueue; given: number[] } {
    const [queue, given] = [new ResponseQueue(), [] as number[]];
    for (const i of upTo(count)) queue.put(rangeOf(100), () => given.push(i));
    return { queue, given };
  }

  it('releases four responses per iteration in order, and does not delay once drained', async () => {
    const { queue, given } = queueOf(10);
    for (const count of [4, 8, 10]) {
      expect(given).toEqual(upTo(count));
      await nextIteration();
    }
    queue.put(rangeOf(100), () => given.push(10));
    expect(given).toEqual(upTo(11));
  });

  it('releases all overdue responses but not newer ones', async () => {
    const { queue, given } = queueOf(100);
    vi.advanceTimersByTime(10);
    queue.put(rangeOf(100), () => given.push(100));
    await nextIteration();
    expect(given).toEqual(upTo(100));
  });

  it('never queues a large response, because the endpoint may have to reject it', () => {
    const { queue, given } = queueOf(10);
    queue.put(rangeOf(5000), () => given.push(10));
    expect(given).toEqual([...upTo(4), 10]);
  });

  it('releases everything on flush', () => {
    const { queue, given } = queueOf(100);
    queue.flush();
    expect(given).toEqual(upTo(100));
  });
});

describe('RealClock', () => {
  it('advances, stays below 2^53 and continues from wall time after a restart', async () => {
    const clock = new RealClock(() => undefined);
    const first = clock.nowNs();
    await new Promise((resolve) => setTimeout(resolve, 2));
    expect(clock.nowNs()).toBeGreaterThan(first + 1_000_000);
    expect(Number.isSafeInteger(clock.nowNs())).toBe(true);
    const later = new RealClock(() => undefined);
    // A new clock, as after a restart, shows about the same time as the old one. So ids that are derived from
    // the clock are not reused.
    const [beforeNs, laterNs, afterNs] = [clock.nowNs(), later.nowNs(), clock.nowNs()];
    expect(laterNs).toBeGreaterThan(beforeNs - 1_000_000_000);
    expect(laterNs).toBeLessThan(afterNs + 1_000_000_000);
  });

  it('cancels its timers when stopped', async () => {
    const tokens: number[] = [];
    const clock = new RealClock((token) => void tokens.push(token));
    clock.armTimer(1, 1_000_000);
    await expect.poll(() => tokens).toEqual([1]);
    clock.armTimer(2, 1_000_000);
    clock.stop();
    clock.armTimer(3, 1_000_000);
    await new Promise((resolve) => setTimeout(resolve, 10));
    expect(tokens).toEqual([1]);
  });
});

describe('DataLock', () => {
  // macOS and Windows have no `flock`. Without it, the lock keeps out only other detcd processes.
  const hasFlock = hasOracle('flock', spawnSync('flock', ['--version']).status === 0, 'install util-linux');

  it.runIf(hasFlock)('is exclusive until released', () => {
    const lock = DataLock.take(root);
    expect(() => DataLock.take(root)).toThrow(`the data directory ${root} is used by another process`);
    expect(() => DataLock.take(root)).toThrow(DataLockHeldError);
    lock.release();
    DataLock.take(root).release();
  });

  it.runIf(hasFlock)('covers the database file that etcd locks', () => {
    mkdirSync(join(root, 'member/snap'), { recursive: true });
    writeFileSync(join(root, 'member/snap/db'), '');
    const lock = DataLock.take(root);
    rmSync(join(root, 'member/detcd.lock'));
    // Simulate a process that ignores our lock file, such as etcd.
    expect(() => DataLock.take(root)).toThrow('member/snap/db');
    lock.release();
  });

  it('ignores a lock file left by a dead process', () => {
    mkdirSync(join(root, 'member'), { recursive: true });
    writeFileSync(join(root, 'member/detcd.lock'), JSON.stringify({ pid: 2 ** 30, started: '1' }));
    DataLock.take(root).release();
    expect(JSON.parse(readFileSync(join(root, 'member/detcd.lock'), 'utf8'))).toMatchObject({
      pid: process.pid,
    });
  });

  it('fails if the directory cannot be created', () => {
    writeFileSync(join(root, 'file'), '');
    expect(() => DataLock.take(join(root, 'file'))).toThrow('cannot access data directory');
  });
});

describe('ids', () => {
  it('match those of etcd 3.4', () => {
    const member = firstMemberId(['http://127.0.0.1:24191'], 'etcd-cluster');
    expect(member.toString(16)).toBe('e079d5351182b5ec');
    expect(clusterIdOf([member]).toString(16)).toBe('6ab6c41f75551da8');
    expect(firstMemberId(['http://localhost:2380'], 'etcd-cluster').toString(16)).toBe('8e9e05c52164694d');
  });

  it('differ for a member that is added again', () => {
    const urls = ['http://h:1'];
    expect(addedMemberId(urls, 1_000_000_000n)).not.toBe(addedMemberId(urls, 2_000_000_000n));
    expect(addedMemberId(urls, 1_000_000_000n)).toBe(addedMemberId(urls, 1_999_999_999n));
  });

  it('are read from an existing WAL', () => {
    const wal = join(root, 'member/wal');
    mkdirSync(wal, { recursive: true });
    expect(readLogOwner(new ReadOnlyDisk(root))).toBe(null);
    // The CRC record and the metadata record, as etcd writes them.
    const crc = '04000000000000840804100000000000';
    const metadata = '0e00000000000082080110fcb588d4091a04080510070000';
    writeFileSync(join(wal, '0000000000000000-0000000000000000.wal'), Buffer.from(crc + metadata, 'hex'));
    expect(readLogOwner(new ReadOnlyDisk(root))).toEqual({ member: 5n, cluster: 7n });
    writeFileSync(join(wal, '0000000000000001-0000000000000009.wal'), Buffer.from('ff'.repeat(40), 'hex'));
    expect(readLogOwner(new ReadOnlyDisk(root))).toEqual({ member: 5n, cluster: 7n });
  });
});

describe('LineLog', () => {
  it('filters by level, supports both formats and prints 64-bit member ids', () => {
    const lines: string[] = [];
    const ids = new NodeIdTable();
    const local = ids.local(0xfedcba9876543210n);
    const options = { level: 'info', ids, write: (line: string) => void lines.push(line) } as const;
    new LineLog({ ...options, form: 'capnslog' }).line('debug', 'hidden');
    new LineLog({ ...options, form: 'capnslog' }).line('warning', `${local.toString(16)} is here`);
    new LineLog({ ...options, form: 'zap' }).line('info', 'logged');
    expect(lines[0]).toMatch(/^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{3} W \| fedcba9876543210 is here\n$/);
    expect(JSON.parse(lines[1] as string)).toMatchObject({ level: 'info', msg: 'logged' });
    expect(lines).toHaveLength(2);
  });
});

describe('patchAuthority', () => {
  /** Wraps a header block in a HEADERS frame. */
  function frame(block: string, flags = 4): Buffer {
    const bytes = Buffer.from(block, 'hex');
    return Buffer.concat([Buffer.from([0, 0, bytes.length, 1, flags, 0, 0, 0, 1]), bytes]);
  }

  it('replaces only the slashes, in plain and Huffman-coded values', () => {
    const plain = Buffer.from('http://a:1').toString('hex');
    const patched = frame(`83864a0a${'00'.repeat(10)}410a${plain}`);
    patchAuthority(patched);
    expect(patched.subarray(-10).toString()).toBe('http:--a:1');
    // The Huffman-coded "www.example.com" from RFC 7541, appendix C.4.1. It has no slash, so it must stay
    // unchanged.
    const known = frame('828684418cf1e3c2e5f23a6ba0ab90f4ff');
    const before = known.toString('hex');
    patchAuthority(known);
    expect(known.toString('hex')).toBe(before);
    // The Huffman-coded "https://www.example.com" from RFC 7541, appendix C.6.1. Its two slashes (code
    // 011000) must become dashes (code 010110).
    const coded = frame('41919d29ad171863c78f0b97c8e9ae82ae43d3');
    patchAuthority(coded);
    expect(coded.subarray(9).toString('hex')).toBe('41919d29ad17165bc78f0b97c8e9ae82ae43d3');
  });

  it('leaves a malformed frame unchanged', () => {
    for (const block of ['41', '41ff', '41ffffffffffffffff', '40', 'ff']) {
      const bytes = frame(block);
      const before = bytes.toString('hex');
      patchAuthority(bytes);
      expect(bytes.toString('hex')).toBe(before);
    }
  });
});
