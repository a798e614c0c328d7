import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ReadOnlyDisk } from '../../core/serve/host/disk.ts';
import { noSnapshot, verifyWal } from '../../core/storage/wal/recover.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { inspectDirectory } from '../../cli/data_directory/import_directory.ts';
import { readRunFile } from '../../sim/files/run_files.ts';
import { resolveRun } from '../../cli/shared/run_selection.ts';
import { openRun, runScenario } from '../../sim/run/run.ts';
import { encodeRunFile } from '../../sim/trace/codec.ts';
import { firstDifference } from '../../sim/trace/trace.ts';
import { imageAfterCrash } from '../../sim/world/disk/image.ts';
import { RandomStream } from '../../sim/world/random.ts';
import { detcdHere } from './run_here.ts';
import type { Cluster } from '../../sim/services/etcd/builtin/cluster.ts';
import { clusterOf } from '../../sim/services/etcd/service.ts';

let folder = '';
let trace = '';

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-export-'));
  const sizes = ['--members', '3', '--clients', '2', '--duration', '4s'];
  detcdHere('run', 'rolling-restart', '--seed', '3', ...sizes, '--out', join(folder, 'run'));
  trace = join(folder, 'run', 'trace.detcd');
});
afterAll(() => rmSync(folder, { recursive: true }));

const at = (name: string): string => join(folder, name);

function exported(
  name: string,
  ...options: string[]
): { readonly files: Map<string, Uint8Array>; readonly out: string } {
  const { code, out, err } = detcdHere('etcd', 'export', trace, ...options, '--out', at(name));
  expect(err).toBe('');
  expect(code).toBe(0);
  const files = new Map<string, Uint8Array>();
  for (const [, path = ''] of out.matchAll(/^ {2}(member\/\S+)/gm))
    files.set(path, readFileSync(join(at(name), path)));
  return { files, out };
}

const request = () => {
  const scenario = findScenario('power-failure');
  if (scenario === undefined) throw new Error('no such scenario');
  return { scenario, seed: '5', members: 3, clients: 2, durationMs: 4000 };
};

describe('a run that is opened', () => {
  it("has a prefix of the complete run's events at any time", () => {
    const whole = runScenario(request());
    const run = openRun(request());
    for (const atNs of [0, 700_000_001, 700_000_001, 2_345_678_901, 4_000_000_000]) {
      expect(run.runUntil(atNs)).toBe(atNs);
      const { trace: part } = clusterOf(run).clusterState;
      expect(firstDifference(whole.trace, part)).toBe(part.length);
    }
    expect(run.runUntil(9_000_000_000)).toBe((run.bootMs + 4000) * 1e6);
    run.finish();
    const { trace: end, scheduler } = clusterOf(run).clusterState;
    expect(firstDifference(whole.trace, end)).toBe(end.length);
    expect(scheduler.nowNs).toBe(whole.info.summary.virtualNs);
  });

  it('is not changed by taking a disk image', () => {
    const [plain, watched] = [openRun(request()), openRun(request())];
    for (let atNs = 0; atNs <= 3_000_000_000; atNs += 150_000_000) {
      plain.runUntil(atNs);
      watched.runUntil(atNs);
      for (const mode of ['keep', 'drop', 'tear'] as const) {
        imageAfterCrash(
          (clusterOf(watched).processes[1] as Cluster['processes'][0]).disk,
          mode,
          new RandomStream('look'),
        );
      }
    }
    expect(clusterOf(watched).clusterState.trace.digestText).toBe(
      clusterOf(plain).clusterState.trace.digestText,
    );
  });
});

describe('detcd export', () => {
  it('writes a readable data directory with file modes that etcd accepts, deterministically', () => {
    const first = exported('first', '--member', 'n2', '--at', '2.5s');
    expect(first.out).toContain('n2 of rolling-restart seed 3 at 2.500 s');
    expect([...first.files.keys()].some((path) => path.endsWith('.wal'))).toBe(true);
    const mode = (path: string) => statSync(join(at('first'), path)).mode & 0o777;
    expect(['', 'member', 'member/wal'].map(mode)).toEqual([0o700, 0o700, 0o700]);
    for (const path of first.files.keys()) expect(mode(path)).toBe(0o600);
    expect(verifyWal(new ReadOnlyDisk(at('first')), 'member/wal', noSnapshot).entryCount).toBeGreaterThan(3);
    const dumped = detcdHere('etcd', 'dump-logs', at('first'));
    expect(dumped.code).toBe(0);
    expect(dumped.out).toContain('put "key');
    const second = exported('second', '--member', 'n2', '--at', '2500ms', '--crash', 'keep');
    expect(second.files).toEqual(first.files);
  });

  it('exports a longer WAL at later times, up to the end of the run', () => {
    const entries = (name: string) =>
      (
        JSON.parse(detcdHere('etcd', 'dump-logs', at(name), '--json').out) as {
          entries: { index: number; term: number }[];
        }
      ).entries;
    exported('early', '--member', 'n1', '--at', '1s');
    exported('late', '--member', 'n1', '--at', '3.75s');
    exported('end', '--member', 'n1', '--at', 'end');
    const [early, late, end] = [entries('early'), entries('late'), entries('end')];
    expect(late.length).toBeGreaterThan(early.length);
    expect(end.length).toBeGreaterThan(late.length);
    expect(detcdHere('etcd', 'dump-logs', at('end')).out).toContain('alarm');
  });

  it('loses unsynced data according to --crash', () => {
    const run = openRun(resolveRun(trace, {}).request);
    const { disk } = clusterOf(run).processes[0] as Cluster['processes'][0];
    let ms = 1000;
    while (!disk.hasUnsynced() && ms < 4000) run.runUntil(++ms * 1_000_000);
    const bytes = (name: string, ...how: string[]) => {
      const { files } = exported(name, '--member', 'n1', '--at', `${ms}ms`, ...how);
      return [...files.values()].reduce((sum, file) => sum + file.length, 0);
    };
    const kept = bytes('keep', '--crash', 'keep');
    expect(bytes('drop', '--crash', 'drop')).toBeLessThan(kept);
    expect(bytes('tear', '--crash', 'tear')).toBeLessThanOrEqual(kept);
  });

  it('with --clean, has all applied entries in the database, like etcd after SIGTERM', () => {
    const run = openRun(resolveRun(trace, {}).request);
    const process = clusterOf(run).processes[0] as Cluster['processes'][0];
    const savedOf = (name: string) => inspectDirectory(new ReadOnlyDisk(at(name))).appliedIndex ?? 0;
    // Stop just after an apply, before the backend has committed it.
    let ms = 1500;
    run.runUntil(ms * 1_000_000);
    const { appliedIndex } = process.requireMember();
    const applied = (): number => process.member?.appliedIndex ?? 0;
    while (applied() <= appliedIndex && ms < 4000) run.runUntil(++ms * 1_000_000);
    const when = ['--member', 'n1', '--at', `${ms}ms`];
    exported('kept', ...when, '--crash', 'keep');
    const { out } = exported('cleaned', ...when, '--clean');
    expect(out).toContain(', after a clean stop');
    expect(savedOf('kept')).toBeLessThan(applied());
    expect(savedOf('cleaned')).toBe(applied());
  });

  it('rejects a trace that this build does not reproduce', () => {
    const file = readRunFile(trace);
    const other = { ...file, info: { ...file.info, seed: '4', build: '0.0.1' } };
    writeFileSync(at('other.detcd'), encodeRunFile(other));
    const { code, err, out } = detcdHere(
      'etcd',
      'export',
      at('other.detcd'),
      '--member',
      'n1',
      '--at',
      '1s',
      '--out',
      at('none'),
    );
    expect(code).toBe(1);
    expect(out).toBe('');
    expect(err).toMatch(
      /the replay diverges from the recorded run at event \d+; nothing was written\. .* another build of detcd \(0\.0\.1/,
    );
    expect(() => statSync(at('none'))).toThrow('ENOENT');
  });

  it('reports usage errors with a message', () => {
    mkdirSync(at('full/inside'), { recursive: true });
    const good = ['--member', 'n1', '--at', '1s'];
    const cases: readonly (readonly [readonly string[], string])[] = [
      [['--out', at('new')], "required option '--member <nN>'"],
      [['--member', 'n4', '--at', '1s', '--out', at('new')], '--member: expected n1 to n3, got "n4"'],
      [['--member', '1', '--at', '1s', '--out', at('new')], '--member: expected n1 to n3, got "1"'],
      [['--member', 'n1', '--out', at('new')], "required option '--at <T>'"],
      [['--member', 'n1', '--at', 'noon', '--out', at('new')], '--at: expected a virtual time such as 12.5s'],
      [['--member', 'n1', '--at', '1.5', '--out', at('new')], '--at: expected a virtual time'],
      [['--member', 'n1', '--at', '6s', '--out', at('new')], "--at: the run's workload ended at 5.725 s"],
      [
        [...good, '--crash', 'burn', '--out', at('new')],
        "'burn' is invalid. Allowed choices are keep, drop, tear",
      ],
      [
        [...good, '--crash', 'drop', '--clean', '--out', at('new')],
        "'--clean' cannot be used with option '--crash",
      ],
      [[...good, '--out', at('full')], 'full: is not empty'],
      [[...good, '--out', trace], 'expected a directory, found a file'],
    ];
    for (const [options, message] of cases) {
      const { code, out, err } = detcdHere('etcd', 'export', trace, ...options);
      expect(err).toContain(message);
      expect(err).not.toMatch(/\n\s+at /);
      expect(out).toBe('');
      expect(code).toBe(2);
    }
  });

  it('prints JSON with --json', () => {
    const { out } = detcdHere(
      'etcd',
      'export',
      trace,
      '--member',
      'n3',
      '--at',
      '1.25s',
      '--out',
      at('json'),
      '--json',
    );
    expect(JSON.parse(out)).toMatchObject({
      member: 'n3',
      mode: 'keep',
      atNs: 1_250_000_000,
      directory: at('json'),
    });
  });
});
