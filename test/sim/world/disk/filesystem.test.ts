/**
 * Tests the effects of file system calls on the disk. test/sim/runtimes/node/fs.test.ts compares their results
 * with Linux.
 */
import { describe, expect, it } from 'vitest';
import { DescriptorCount } from '../../../../sim/world/descriptors.ts';
import type { DiskErrorCode } from '../../../../core/ports.ts';
import type { CrashMode } from '../../../../sim/world/disk/faults.ts';
import { FileSystem } from '../../../../sim/world/disk/filesystem.ts';
import type { OpenOptions } from '../../../../sim/world/disk/open_flags.ts';
import type { FileError, LowerLayer } from '../../../../sim/world/disk/inodes.ts';
import { ascii, DiskBench } from './host.ts';

const project: LowerLayer = {
  find: (path) =>
    path === '/app' || path === '/app/config'
      ? { isDirectory: path === '/app', size: 'shipped'.length }
      : null,
  list: () => ['config'],
  read: () => ascii('shipped'),
};

/** One process on a disk of its own. */
class Process {
  readonly bench: DiskBench;
  readonly files: FileSystem;
  readonly boundaries: string[] = [];
  readonly endListeners: (() => void)[] = [];
  private readonly callbacks: ((error: DiskErrorCode | null, cause: number) => void)[] = [];

  constructor(seed = 'test') {
    const { disk, random } = (this.bench = new DiskBench(seed));
    this.files = new FileSystem({
      machine: {
        disk,
        cause: -1,
        registerCallback: (callback) => this.callbacks.push(callback) - 1,
        onSyncComplete: ({ token, error }) => this.callbacks[token]?.(error, -1),
      },
      random,
      descriptors: new DescriptorCount(disk),
      wallNs: () => 0n,
      post: (callback) => callback(),
      onEnd: (callback) => this.endListeners.push(callback),
      boundary: (kind, path) => this.boundaries.push(`${kind} ${path}`),
    });
    this.files.mount(project);
  }

  write(path: string, text: string, options: OpenOptions = { truncate: true }): number {
    const descriptor = this.files.open(path, { write: true, create: true, ...options });
    this.files.write(descriptor, ascii(text));
    return descriptor;
  }

  writeDurably(path: string, text: string): void {
    this.files.fsyncNow(this.write(path, text));
  }

  text(path: string): string | null {
    if (this.files.peek(path) === null) return null;
    return String.fromCharCode(...this.files.read(this.files.open(path, { read: true }), 1e6));
  }
}

/** Returns every state in which power losses leave these files after `act`, sorted. */
function statesAfter(act: (process: Process) => void, paths: string[], mode: CrashMode = 'tear'): string[] {
  const states = Array.from({ length: 60 }, (_, seed) => {
    const process = new Process(String(seed));
    act(process);
    process.bench.crash(mode);
    return paths.map((path) => process.text(path) ?? '-').join('|');
  });
  return [...new Set(states)].sort();
}

describe('a power loss', () => {
  it('can leave a file empty after an unsynced overwrite', () => {
    const overwrite = (process: Process): void => {
      process.writeDurably('/data/a', 'old');
      process.write('/data/a', 'newer');
    };
    const states = statesAfter(overwrite, ['/data/a']);
    expect(states.filter((text) => text !== '\0'.repeat(5))).toEqual(['', 'newer', 'old']);
  });

  it('can tear an overwrite of the same size between sectors, but cannot empty the file', () => {
    const overwrite = (process: Process): void => {
      process.writeDurably('/data/a', 'o'.repeat(1024));
      process.write('/data/a', 'n'.repeat(1024), {});
    };
    const states = statesAfter(overwrite, ['/data/a']).map((text) => text.replace(/(.)\1{511}/g, '$1'));
    expect(states).toEqual(['nn', 'no', 'on', 'oo']);
  });

  it.each([
    ['nothing', [], ['', 'new', 'old']],
    ['the file', ['file'], ['new', 'old']],
    ['the file and another in its directory', ['file', 'other'], ['new']],
    ['the file and one in another directory', ['file', 'elsewhere'], ['new', 'old']],
    ['the file and the directory', ['file', 'directory'], ['new']],
  ])('after a rename over a file that synced %s', (_, synced: string[], expected) => {
    const replace = (process: Process): void => {
      const { files } = process;
      process.writeDurably('/data/a', 'old');
      const descriptor = process.write('/data/a.tmp', 'new');
      if (synced.includes('file')) files.fsyncNow(descriptor);
      files.rename('/data/a.tmp', '/data/a');
      if (synced.includes('other')) process.writeDurably('/data/other', 'x');
      if (synced.includes('elsewhere')) process.writeDurably('/other', 'x');
      if (synced.includes('directory')) files.fsyncNow(files.open('/data', { read: true }));
    };
    // The size can be durable before the data, which then reads as zeros.
    expect(statesAfter(replace, ['/data/a']).filter((text) => text !== '\0\0\0')).toEqual(expected);
  });

  it('keeps a new file that was synced, and the directories above it', () => {
    const create = (process: Process): void => {
      process.files.mkdir('/data/d');
      process.writeDurably('/data/d/a', 'new');
    };
    expect(statesAfter(create, ['/data/d/a'], 'drop')).toEqual(['new']);
  });

  it('never loses a synced file that was moved to make room for another', () => {
    const rotate = (process: Process): void => {
      process.writeDurably('/data/log', 'old');
      process.files.mkdir('/data/archive');
      process.files.rename('/data/log', '/data/archive/log');
      process.write('/data/log', '');
    };
    expect(statesAfter(rotate, ['/data/log', '/data/archive/log'])).toEqual(['-|old', 'old|-', '|old']);
  });

  it('never loses a synced file that was linked and then unlinked', () => {
    const move = (process: Process): void => {
      process.writeDurably('/tmp/a', 'x');
      process.files.link('/tmp/a', '/data/a');
      process.files.unlink('/tmp/a');
    };
    expect(statesAfter(move, ['/tmp/a', '/data/a'])).toEqual(['-|x', 'x|-', 'x|x']);
  });

  it('keeps the name of a new file when the later of two concurrent syncs completes first', () => {
    const process = new Process();
    const { files, bench } = process;
    const descriptor = process.write('/data/a', 'new');
    files.fsync(files.open('/data', { read: true }), () => undefined);
    files.fsyncNow(descriptor);
    bench.crash('drop');
    expect(process.text('/data/a')).toBe('new');
  });

  it("brings back the project's file after unsynced changes to it", () => {
    const append = (process: Process): unknown => process.write('/app/config', '!', { append: true });
    expect(statesAfter(append, ['/app/config'], 'drop')).toEqual(['shipped']);
    expect(statesAfter(append, ['/app/config'], 'keep')).toEqual(['shipped!']);
    expect(statesAfter(({ files }) => files.unlink('/app/config'), ['/app/config'])).toEqual([
      '-',
      'shipped',
    ]);
  });
});

it('every call that has an effect ends with an I/O boundary', () => {
  const process = new Process();
  const { files } = process;
  files.mkdir('/data/d');
  process.write('/data/d/a', 'x');
  files.fsyncNow(process.write('/data/d/a', 'y'));
  files.rename('/data/d/a', '/data/b');
  files.link('/data/b', '/data/c');
  files.symlink('b', '/data/s');
  files.unlink('/data/b');
  files.rmdir('/data/d');
  expect(process.boundaries.map((each) => each.replace('/data/', ''))).toEqual(
    'create d,create d/a,write d/a,truncate d/a,write d/a,sync d/a,synced d/a,rename b,create c,create s,remove b,remove d'.split(
      ',',
    ),
  );
});

it('a write that fills the disk is short, the next one fails, and a later sync succeeds', () => {
  const { files, bench } = new Process();
  bench.disk.faults.fullAtBytes = 5000;
  const descriptor = files.open('/data/a', { write: true, create: true });
  expect(files.write(descriptor, new Uint8Array(10_000))).toBe(4096);
  expect(() => files.write(descriptor, new Uint8Array(5904))).toThrow(
    expect.objectContaining({ code: 'ENOSPC' }),
  );
  files.fsyncNow(descriptor);
  expect(files.statfs('/').freeBytes).toBe(904);
});

// The results of the writes are those of a full ext4 with blocks of 4 KiB, and of a full tmpfs.
describe('on a full disk', () => {
  /** Fills a disk that has two files of 100 bytes. `write` returns a count or an error's code. */
  function filled() {
    const { files, bench } = new Process();
    const open = (name: string): number => files.open(`/data/${name}`, { write: true, create: true });
    const write = (descriptor: number, length: number, offset?: number): number | string => {
      try {
        return files.write(descriptor, new Uint8Array(length), offset);
      } catch (error) {
        return (error as FileError).code;
      }
    };
    const [a, b] = [open('a'), open('b')];
    for (const each of [a, b]) write(each, 100);
    bench.disk.faults.fullAtBytes = bench.disk.usedSpaceBytes;
    return { files, disk: bench.disk, open, write, a, b };
  }

  it('appends fill the last block, and the one that crosses its end is cut', () => {
    const { files, disk, write, a, b } = filled();
    expect([write(a, 3000), write(a, 3000), write(a, 1), write(b, 10)]).toEqual([3000, 996, 'ENOSPC', 10]);
    expect([files.stat(a).size, disk.faultsHit]).toEqual([4096, 2]);
  });

  it('a file can be overwritten, even if the limit is below the usage', () => {
    const { disk, write, a } = filled();
    disk.faults.fullAtBytes = 0;
    expect([write(a, 10, 0), write(a, 200, 4000), write(a, 1, 5000)]).toEqual([10, 96, 'ENOSPC']);
  });

  it('removing a small file frees a whole block', () => {
    const { files, open, write, b } = filled();
    expect(write(open('new'), 1)).toBe('ENOSPC');
    files.close(b);
    files.unlink('/data/b');
    expect(write(open('new'), 5000)).toBe(4096);
  });

  it('a file can be extended, but its hole cannot be written', () => {
    const { files, write, a, b } = filled();
    files.ftruncate(a, 2 ** 20);
    expect([write(a, 1, 5000), write(b, 10)]).toEqual(['ENOSPC', 10]);
  });

  it('reserved blocks belong to their file', () => {
    const { files, write, a, b } = filled();
    expect(files.reserve(a, 8192)).toBe(false);
    files.ftruncate(b, 0);
    expect(files.reserve(a, 8192)).toBe(true);
    expect([write(b, 1), write(a, 8000)]).toEqual(['ENOSPC', 8000]);
  });
});

it('a file occupies space until its last name is removed', () => {
  const process = new Process();
  const { files, bench } = process;
  files.close(process.write('/data/a', 'four'));
  files.link('/data/a', '/data/b');
  files.unlink('/data/a');
  expect(bench.disk.usedSpaceBytes).toBe(4096);
  files.unlink('/data/b');
  expect(bench.disk.usedSpaceBytes).toBe(0);
});

it.each(['close', 'exit', 'power loss'])(
  'an open file without a name keeps its space until the %s',
  (end) => {
    const process = new Process();
    const { files, bench } = process;
    const descriptor = process.write('/data/a', 'old');
    files.close(process.write('/data/b', 'new'));
    files.rename('/data/b', '/data/a');
    files.write(descriptor, new Uint8Array(4096));
    expect(bench.disk.usedSpaceBytes).toBe(3 * 4096);
    if (end === 'close') files.close(descriptor);
    if (end === 'power loss') bench.crash('keep');
    if (end !== 'close') for (const listener of process.endListeners) listener();
    expect(bench.disk.usedSpaceBytes).toBe(4096);
  },
);

describe('the sync of a range of a mapping', () => {
  const ignore = (): void => undefined;
  const idle = {
    prepareWrite: ignore,
    show: ignore,
    truncate: ignore,
    writeBack: ignore,
    prepareSync: ignore,
  };
  const pagesOf = (text: string): string => text.replace(/(.)\1{4095}/g, '$1').replaceAll('\0', '0');

  it.each([
    ['leaves out the other pages', [], 'ono'],
    ['persists a new size, without the truncated bytes', [0, 4], '0n00'],
  ])('%s', { tags: 'slow' }, (_, sizes, expected) => {
    const act = (process: Process): void => {
      const { files, bench } = process;
      process.writeDurably('/data/a', 'o'.repeat(3 * 4096));
      const descriptor = files.open('/data/a', { read: true, write: true });
      for (const pages of sizes) files.ftruncate(descriptor, pages * 4096);
      const mapped = files.map(descriptor, idle);
      mapped.store(0, ascii('n'.repeat(3 * 4096)));
      mapped.sync(4096, 8192, ignore);
      bench.disk.completeSyncsOf(mapped.contents);
    };
    expect(statesAfter(act, ['/data/a'], 'drop').map(pagesOf)).toEqual([expected]);
  });
});

it('`peek` tells an unchanged file of the project from a written one', () => {
  const process = new Process();
  const { files } = process;
  files.symlink('/app/config', '/data/link');
  expect(['/app', '/app/config', '/app/none', '/data/link'].map((path) => files.peek(path))).toEqual([
    'directory',
    'lower',
    null,
    ascii('shipped'),
  ]);
  process.write('/app/config', 'new');
  expect(files.peek('/app/config')).toEqual(ascii('new'));
});
