import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Disk } from '../../core/ports.ts';
import { EntryType, makeEntry } from '../../core/raft/entry.ts';
import { ConfChangeTransition, makeConfChangeV2 } from '../../core/raft/membership.ts';
import { encodeConfChangeV2 } from '../../core/raft/wire.ts';
import { ReadOnlyDisk } from '../../core/serve/host/disk.ts';
import { Backend } from '../../core/storage/backend/backend.ts';
import { verifyWal } from '../../core/storage/wal/recover.ts';
import { dumpWal } from '../../cli/data_directory/member_files.ts';
import { logsText } from '../../cli/etcd/dump_logs.ts';
import { describeEntry } from '../../cli/data_directory/entry_text.ts';
import { writeImage } from '../../cli/etcd/export.ts';
import {
  firstDifference,
  type ImportedMember,
  readDirectory,
} from '../../cli/data_directory/import_directory.ts';
import { loadImage } from '../../sim/world/disk/image.ts';
import { DiskBench } from '../sim/world/disk/host.ts';
import { memberDirectory, node } from './member_directory.ts';
import { detcdHere, expectTranscript } from './run_here.ts';

let folder = '';

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-dump-'));
  writeImage(join(folder, 'whole'), memberDirectory());
});
afterAll(() => rmSync(folder, { recursive: true }));

const whole = (): string => join(folder, 'whole');
const normalize = (text: string): string => text.replaceAll(`${folder}/`, '');

/** Copies the data directory and applies `damage` to the copy. */
function damaged(name: string, damage: (directory: string) => void): string {
  const directory = join(folder, name);
  cpSync(whole(), directory, { recursive: true });
  damage(directory);
  return directory;
}

function edit(path: string, change: (bytes: Uint8Array) => void): void {
  const bytes = readFileSync(path);
  change(bytes);
  writeFileSync(path, bytes);
}

const walFiles = (directory: string): string[] =>
  readdirSync(join(directory, 'member/wal'))
    .toSorted((a, b) => (a < b ? -1 : 1))
    .map((name) => join(directory, 'member/wal', name));
const dbFile = (directory: string): string => join(directory, 'member/snap/db');

function flip(bytes: Uint8Array, at: number): void {
  bytes[at] = (bytes[at] as number) ^ 0x10;
}

describe('detcd etcd dump-logs', () => {
  it('prints the contents of a WAL', () => {
    expectTranscript(
      'dump_logs',
      [
        ['etcd', 'dump-logs', whole()],
        ['etcd', 'dump-logs', whole(), '--start-index', '16', '--limit', '1'],
        ['etcd', 'dump-logs', whole(), '--start-index', '100'],
        ['etcd', 'dump-logs', join(whole(), 'member/wal'), '--start-index', '18', '--json'],
      ],
      normalize,
    );
  });

  it('distinguishes leaving a joint configuration from an empty change that enters one', () => {
    const describeChange = (transition?: ConfChangeTransition): string => {
      const change = encodeConfChangeV2(makeConfChangeV2([], transition));
      return JSON.stringify(describeEntry(makeEntry(1, 1, EntryType.confChangeV2, change)));
    };
    expect(describeChange()).toContain('leave the joint configuration');
    expect(describeChange(ConfChangeTransition.jointExplicit)).toContain(
      'no change (joint, left on request)',
    );
  });

  it('accepts a data directory, its member or wal subdirectory, or a folder of WAL files', () => {
    const { out } = detcdHere('etcd', 'dump-logs', whole());
    for (const below of ['member', 'member/wal', 'member/wal/']) {
      expect(detcdHere('etcd', 'dump-logs', join(whole(), below)).out).toBe(out);
    }
    const bare = join(folder, 'bare');
    cpSync(join(whole(), 'member/wal'), bare, { recursive: true });
    const { code, out: alone } = detcdHere('etcd', 'dump-logs', bare);
    expect(code).toBe(0);
    expect(alone).toContain('put "foo" = "bar"');
    expect(alone).not.toContain('.snap');
  });

  it('prints no terminal control characters and no passwords', () => {
    const { out } = detcdHere('etcd', 'dump-logs', whole());
    // oxlint-disable-next-line no-control-regex
    expect(out).not.toMatch(/[\u0000-\u0009\u000b-\u001f\u007f-\u009f\u202e]/);
    expect(out).toContain('"\\x1b[2J\\xe2\\x80\\xae\\xff\\"é"');
    expect(detcdHere('etcd', 'dump-logs', whole(), '--limit', '0').out).not.toContain('foo');
    expect(out).not.toMatch(/secret|hunter2|abcdefghijklmnop/);
  });

  it('reports damage by file and offset, and prints the entries before it', () => {
    const torn = damaged('torn', (directory) => {
      const last = walFiles(directory).at(-1) as string;
      truncateSync(last, readFileSync(last).length - 20);
    });
    const flipped = damaged('flipped', (directory) => {
      edit(walFiles(directory).at(-1) as string, (bytes) => flip(bytes, bytes.length - 60));
    });
    const early = damaged('early-flip', (directory) => {
      edit(walFiles(directory)[0] as string, (bytes) => flip(bytes, 400));
    });
    const hole = damaged('hole', (directory) => rmSync(walFiles(directory)[1] as string));
    const stale = damaged('stale', (directory) => {
      const last = walFiles(directory).at(-1) as string;
      writeFileSync(last, Buffer.concat([readFileSync(last), Buffer.alloc(2048), Buffer.from('stale')]));
    });
    const snap = damaged('snap-files', (directory) => {
      edit(join(directory, 'member/snap/0000000000000002-0000000000000008.snap'), (bytes) => flip(bytes, 12));
      writeFileSync(join(directory, 'member/snap/0000000000000002-0000000000000007.snap'), '');
      writeFileSync(join(directory, 'member/snap/0000000000000009.snap.db'), 'x');
    });
    expectTranscript(
      'dump_logs_damaged',
      [torn, flipped, early, hole, stale, snap].map((directory) => [
        'etcd',
        'dump-logs',
        directory,
        '--start-index',
        '17',
      ]),
      normalize,
    );
  });

  it('prints 200,000 entries', () => {
    const count = 200_000;
    const entries = Array.from({ length: count }, (_, i) => ({
      entry: makeEntry(1, i + 1),
      replaced: false,
    }));
    const wal = { ...dumpWal(new ReadOnlyDisk(whole()), 'member/wal'), entries };
    const text = logsText({ wal, snaps: [], selection: { from: 0, limit: Infinity } }, (plain) => plain);
    expect(text).toContain(`entries: 200,000, index 1 to ${count}`);
    expect(text).toContain("\n  200000     1  empty: the first entry of a leader's term");
  });

  it('has no data in JSON for the entries with a password or a token', () => {
    const { out } = detcdHere('etcd', 'dump-logs', whole(), '--json');
    const { entries } = JSON.parse(out) as { entries: { index: number; data: string | null }[] };
    expect(entries.filter(({ data }) => data === null).map(({ index }) => index)).toEqual([15, 16]);
  });

  it('loses only the entries after a truncation at any byte of the last file, and never throws', () => {
    const directory = damaged('cut-anywhere', () => {});
    const last = walFiles(directory).at(-1) as string;
    const bytes = readFileSync(last);
    const all = detcdHere('etcd', 'dump-logs', directory, '--json').out;
    const indexes = (out: string) =>
      (JSON.parse(out) as { entries: { index: number }[] }).entries.map(({ index }) => index);
    for (let size = bytes.length - 1; size >= 0; size -= 13) {
      writeFileSync(last, bytes.subarray(0, size));
      const { out, err } = detcdHere('etcd', 'dump-logs', directory, '--json');
      expect(err).toBe('');
      const left = indexes(out);
      expect(left).toEqual(indexes(all).slice(0, left.length));
    }
  });
});

describe('detcd etcd dump-db', () => {
  it('prints the contents of a database, bucket by bucket', () => {
    const buckets = ['key', 'meta', 'lease', 'auth', 'authUsers', 'authRoles', 'alarm', 'cluster', 'members'];
    expectTranscript(
      'dump_db',
      [
        ['etcd', 'dump-db', dbFile(whole())],
        ...[...buckets, 'members_removed'].map((bucket) => ['etcd', 'dump-db', dbFile(whole()), bucket]),
        ['etcd', 'dump-db', whole(), 'key', '--limit', '1'],
        ['etcd', 'dump-db', whole(), 'key', '--limit', '1', '--json'],
        ['etcd', 'dump-db', whole(), 'nonsense'],
      ],
      normalize,
    );
  });

  it('prints the same for the data directory and its subdirectories, and as JSON', () => {
    const { out } = detcdHere('etcd', 'dump-db', dbFile(whole()));
    for (const below of ['', 'member', 'member/snap'])
      expect(detcdHere('etcd', 'dump-db', join(whole(), below)).out).toBe(out);
    const json = JSON.parse(detcdHere('etcd', 'dump-db', whole(), '--json').out) as {
      buckets: { name: string; keys: number }[];
    };
    expect(json.buckets.find(({ name }) => name === 'key')?.keys).toBe(3);
  });

  it('names the page that is damaged and what was expected there', () => {
    const pageBytes = 4096;
    const metas = (directory: string, slots: readonly number[]) =>
      edit(dbFile(directory), (bytes) => slots.forEach((slot) => flip(bytes, slot * pageBytes + 40)));
    const one = damaged('one-meta', (directory) => metas(directory, [0]));
    const both = damaged('both-metas', (directory) => metas(directory, [0, 1]));
    const pages = damaged('data-pages', (directory) => {
      edit(dbFile(directory), (bytes) => {
        for (let at = 2 * pageBytes; at < bytes.length; at += pageBytes) flip(bytes, at + 8);
      });
    });
    const short = damaged('short-db', (directory) => truncateSync(dbFile(directory), 3 * pageBytes));
    const empty = damaged('empty-db', (directory) => truncateSync(dbFile(directory), 0));
    expectTranscript(
      'dump_db_damaged',
      [one, both, pages, short, empty].map((directory) => ['etcd', 'dump-db', dbFile(directory)]),
      normalize,
    );
  });

  it('never throws, whatever byte is damaged', () => {
    const directory = damaged('flipped-anywhere', () => {});
    const bytes = readFileSync(dbFile(directory));
    for (let at = 0; at < bytes.length; at += 397) {
      const copy = Uint8Array.from(bytes);
      flip(copy, at);
      writeFileSync(dbFile(directory), copy);
      expect([0, 1]).toContain(detcdHere('etcd', 'dump-db', dbFile(directory)).code);
      expect([0, 1, 2]).toContain(detcdHere('etcd', 'dump-db', dbFile(directory), 'key').code);
    }
  });
});

describe('detcd etcd import', () => {
  it('reports whether a member can start from a directory', () => {
    const noDatabase = damaged('no-database', (directory) => rmSync(dbFile(directory)));
    const fatal = damaged('fatal', (directory) =>
      edit(walFiles(directory).at(-1) as string, (bytes) => flip(bytes, 30)),
    );
    const behind = damaged('no-snapshot', (directory) => {
      edit(join(directory, 'member/snap/0000000000000002-0000000000000008.snap'), (bytes) => flip(bytes, 12));
      rmSync(walFiles(directory)[0] as string);
    });
    expectTranscript(
      'import',
      [
        ...[whole(), noDatabase, fatal, behind].map((directory) => ['etcd', 'import', directory, '--check']),
        // Importing this directory fails only once the member starts, because the fixture's v2 store is just
        // a stub.
        ['etcd', 'import', whole()],
      ],
      normalize,
    );
  });
});

describe('members of one cluster', () => {
  const member = (path: string, foo: string): ImportedMember => {
    const directory = { ...memberDirectory(foo), node, cluster: 1n };
    return { path, directory, inspection: {} as ImportedMember['inspection'] };
  };

  it('are compared key by key, and the first difference is reported', () => {
    expect(firstDifference([member('m1', 'baz'), member('m2', 'baz')])).toBeNull();
    const three = [member('m1', 'baz'), member('m2', 'baz'), member('m3', 'other')];
    expect(firstDifference(three)).toBe('m1 and m3 differ in the key "foo", at revision 3');
  });
});

describe('an imported directory', () => {
  it('is complete and durable on a simulated disk', () => {
    const real = new ReadOnlyDisk(
      damaged('imported', (directory) => {
        const last = walFiles(directory).at(-1) as string;
        truncateSync(last, 6_400_000);
        writeFileSync(join(directory, 'member/wal/0.tmp'), Buffer.alloc(1000));
      }),
    );
    const image = readDirectory(real, dumpWal(real, 'member/wal'));
    expect(image).toMatchObject({ node, directories: ['member', 'member/wal', 'member/snap'] });
    expect(image.files.reduce((sum, { bytes }) => sum + bytes.length, 0)).toBeLessThan(40_000);
    const { disk, ...bench } = new DiskBench('import');
    loadImage(disk, image);
    expect(disk.hasUnsynced()).toBe(false);
    disk.crash(bench.random, 'drop');
    const mark = { index: 8, term: 2 };
    const read = (from: Disk) => verifyWal(from, 'member/wal', mark);
    const { entryCount, lastIndex, hardState } = read(disk);
    expect({ entryCount, lastIndex, tornBytes: read(disk).tornBytes }).toEqual({
      entryCount: 10,
      lastIndex: 18,
      tornBytes: 0,
    });
    expect(hardState).toEqual(read(real).hardState);
    expect(Backend.open(disk, 'member/snap/db', { stepToken: 1 }).bucketNames()).toContain('members');
  });

  it('must fit into memory', () => {
    const huge = damaged('huge', (directory) => truncateSync(dbFile(directory), 300 * 1024 * 1024));
    expect(detcdHere('etcd', 'import', huge)).toMatchObject({ code: 2, out: '' });
    expect(detcdHere('etcd', 'import', huge).err).toContain('more than 256 MiB');
  });
});

describe('usage errors', () => {
  it.each([
    [['etcd', 'dump-logs'], "missing required argument 'DIR'"],
    [['etcd', 'dump-logs', 'missing'], 'missing: no such file or directory'],
    [['etcd', 'dump-logs', 'package.json'], 'package.json: expected a directory, found a file'],
    [
      ['etcd', 'dump-logs', 'docs'],
      "docs: expected a member's data directory, with files member/wal/*.wal, and found none",
    ],
    [['etcd', 'dump-logs', 'docs', 'core'], 'too many arguments'],
    [['etcd', 'dump-logs', 'docs', '--frm', '2'], "unknown option '--frm'"],
    [['etcd', 'dump-logs', 'docs', '--start-index', '-2'], '--start-index'],
    [['etcd', 'dump-logs', 'docs', '--limit', 'x'], '--limit'],
    [['etcd', 'dump-db'], "missing required argument 'FILE'"],
    [['etcd', 'dump-db', 'missing'], 'missing: no such file or directory'],
    [['etcd', 'dump-db', 'docs'], 'docs: expected a database file or a data directory with member/snap/db'],
    [['etcd', 'dump-db', 'a', 'b', 'c'], 'too many arguments'],
    [['etcd', 'import'], "missing required argument 'DIR'"],
    [['etcd', 'import', 'docs'], "docs: expected a member's data directory"],
    [['etcd', 'export', '--member=n1', '--at=1s'], "required option '--out <PATH>'"],
    [['etcd', 'export', '--member=n1', '--at=1s', 'a', 'b', '--out=c'], 'too many arguments'],
    [
      ['etcd', 'export', '--member=n1', '--at=1s', 'missing', '--out=b'],
      "missing: can't read it: no such file or directory",
    ],
    [
      ['etcd', 'export', '--member=n1', '--at=1s', 'package.json', '--out=b'],
      'package.json: not a detcd trace',
    ],
  ])('%j', (args, message) => {
    const { code, out, err } = detcdHere(...args);
    expect(err).toContain(message);
    expect(err).not.toMatch(/\n\s+at /);
    expect(out).toBe('');
    expect(code).toBe(2);
  });
});
