import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { readRunFile } from '../../sim/files/run_files.ts';
import { readImports } from '../../cli/data_directory/import_directory.ts';
import { loader, resolveRun } from '../../cli/shared/run_selection.ts';
import { mixedRegisters, registers } from '../../scenarios/api.ts';
import { openRun } from '../../sim/run/run.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { storeOf, writeImage } from '../core/storage/directories.ts';
import { memberDirectory } from './member_directory.ts';
import { detcdHere } from './run_here.ts';
import { clusterOf, etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';

let folder = '';
const at = (name: string): string => join(folder, name);
const short = ['--duration', '3s', '--clients', '2'];

function ran(...args: string[]): string {
  const { code, out, err } = detcdHere(...args);
  expect(err).toBe('');
  expect(code).toBe(0);
  return out;
}

/** A running member's revision and HashKV. */
interface StoreState {
  readonly revision: number;
  readonly hashKv: number;
}
const held: StoreState[] = [];

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-import-'));
  ran('run', 'long-way-back', '--seed', '2', '--duration', '4s', '--out', at('source'));
  const trace = at('source/trace.detcd');
  const run = openRun(resolveRun(trace, {}).request);
  run.finish();
  for (const member of [1, 2, 3]) {
    ran(
      'etcd',
      'export',
      trace,
      '--member',
      `n${member}`,
      '--at',
      'end',
      '--clean',
      '--out',
      at(`n${member}`),
    );
    const store = storeOf(clusterOf(run), member);
    held.push({ revision: store.currentRevision, hashKv: store.hashKv().hash });
  }
});
afterAll(() => rmSync(folder, { recursive: true }));

interface ImportedInfo extends RunInfo {
  readonly opened: readonly (StoreState & { readonly member: string; readonly name: string })[];
}

function imported(...args: string[]): ImportedInfo {
  return JSON.parse(ran('etcd', 'import', ...args, '--json')) as ImportedInfo;
}

describe('detcd etcd import', () => {
  it('runs a single exported member with its data, and the trace replays', () => {
    const out = ran('etcd', 'import', at('n2'), '--seed', '7', ...short, '--out', at('alone'), '--verbose');
    const { revision, hashKv } = held[1] as StoreState;
    expect(out).toContain('n1 is member 2 of cluster 1');
    expect(out).toMatch(new RegExp(`opened at .* revision ${revision}\\b`));
    expect(out).toContain(`HashKV ${hashKv}`);
    expect(out).toContain('PASSED');
    expect(out).toContain('runs        alone');
    const trace = at('alone/trace.detcd');
    expect(ran('replay', trace, '--import', at('n2'))).toContain('identical to');
    const { info } = readRunFile(trace);
    expect(info.options.members).toBe(1);
    expect(info.options.imported).toMatchObject([{ member: '2', cluster: '1' }]);
    expect(JSON.stringify(info)).not.toContain(folder);
    expect(info.summary.revision).toBeGreaterThan(revision);
    const reproduce = /reproduce\s+npx detcd (.*)/.exec(out)?.[1] ?? '';
    const repeated = JSON.parse(ran(...reproduce.split(' '), '--no-out', '--json')) as RunInfo;
    expect(repeated.digest).toBe(info.digest);
  });

  it('runs all members of a cluster in any argument order, without changing their directories', () => {
    const names = ['n1', 'n2', 'n3'];
    const before = names.map((name) => filesOf(at(name)));
    const run = imported(at('n3'), at('n1'), at('n2'), ...short, '--out', at('together'));
    expect(run.options.members).toBe(3);
    expect(run.verdict.passed).toBe(true);
    expect(run.opened.map(({ member }) => member)).toEqual(['1', '2', '3']);
    expect(run.opened.map(({ revision, hashKv }) => ({ revision, hashKv }))).toEqual(held);
    expect(imported(...names.map(at), ...short, '--no-out').digest).toBe(run.digest);
    expect(names.map((name) => filesOf(at(name)))).toEqual(before);
    const trace = at('together/trace.detcd');
    expect(ran('replay', trace, '--import', at('n2'), at('n1'), at('n3'))).toContain('identical to');
  });

  it('runs the given scenario, and finds an injected bug on an imported directory', () => {
    const args = ['--scenario', 'majority-crash', '--no-out', '--json', '--duration', '8s'];
    const found = ['1', '2', '3', '4'].map((seed) => {
      const buggy = ['--bug', 'respond-before-fsync', '--seed', seed];
      const { code, out } = detcdHere('etcd', 'import', at('n1'), ...args, ...buggy);
      const run = JSON.parse(out) as ImportedInfo;
      expect(run.scenario).toBe('majority-crash');
      expect(code).toBe(run.verdict.passed ? 0 : 1);
      return !run.verdict.passed;
    });
    expect(found).toContain(true);
  });

  it('gives the clients a key prefix, so that imported keys do not affect the history', () => {
    // The source run wrote key0 to key4, which every workload uses.
    expect(ran('etcd', 'dump-db', at('n1'), 'key')).toContain('"key1"');
    const { verdict, linearizations } = imported(at('n1'), ...short, '--no-out');
    expect(verdict.passed).toBe(true);
    const keys = linearizations.map(({ key }) => key);
    expect(keys.length).toBeGreaterThan(0);
    for (const key of keys) expect(key).toMatch(/^detcd\/[0-9a-f]{8}\/key\d$/);
  });

  it('does not check an imported key that a call outside the workload reads', () => {
    const reading: EtcdScenario = {
      name: 'reading',
      description: 'The nemesis reads keys of the source run.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 1,
      durationMs: 3000,
      workload: registers(mixedRegisters),
      *nemesis(nemesis) {
        yield* nemesis.untilLeader();
        for (const key of ['key0', 'key1', 'key2']) nemesis.call(1, { kind: 'get', key });
      },
    };
    const { info } = openRun({
      scenario: loader.loadObject(reading, import.meta.filename),
      seed: '1',
      imported: readImports([at('n1')]).map(({ directory }) => directory),
    }).close();
    expect(info.verdict.violations).toEqual([]);
    expect(info.linearizations.some(({ key }) => key.startsWith('detcd/'))).toBe(true);
  });

  it('can import an export of an imported run', () => {
    ran('etcd', 'import', at('n3'), ...short, '--out', at('first'));
    const trace = at('first/trace.detcd');
    const { code, err } = detcdHere(
      'etcd',
      'export',
      trace,
      '--member',
      'n1',
      '--at',
      '2s',
      '--out',
      at('second'),
    );
    expect(err).toContain('name them with --import DIR...: member 3 of cluster 1 with');
    expect(code).toBe(2);
    expect(existsSync(at('second'))).toBe(false);
    ran(
      'etcd',
      'export',
      trace,
      '--member',
      'n1',
      '--at',
      '2s',
      '--out',
      at('second'),
      '--clean',
      '--import',
      at('n3'),
    );
    const run = imported(at('second'), ...short, '--no-out');
    expect(run.verdict.passed).toBe(true);
    expect(run.opened[0]?.revision).toBeGreaterThan((held[2] as StoreState).revision);
  });

  it('with --check, describes each directory and why a member could not start', () => {
    const out = ran('etcd', 'import', at('n1'), at('n2'), at('n3'), '--check');
    expect(out.match(/^FIT/gm)).toHaveLength(3);
    expect(out).toContain('members    1 2 3');
    cpSync(at('n1'), at('broken'), { recursive: true });
    rmSync(at('broken/member/snap/db'));
    for (const args of [['--check'], []]) {
      const { code, out: found, err } = detcdHere('etcd', 'import', at('broken'), ...args);
      expect(found).toContain('UNFIT');
      expect(found).toContain('member/snap/db is missing, and the log starts after a snapshot');
      expect(err).toBe('');
      expect(code).toBe(1);
    }
  });

  it('reports usage errors with a message', () => {
    writeImage(memberDirectory(), at('foreign'));
    cpSync(at('n1'), at('twin'), { recursive: true });
    cpSync(at('n1'), at('changed'), { recursive: true });
    const [log = ''] = readdirSync(at('changed/member/wal'));
    writeFileSync(at(`changed/member/wal/${log}`), filesOf(at('n1')).get(`member/wal/${log}`) ?? '');
    rmSync(at('changed/member/snap/db'));
    cpSync(at('n2/member/snap/db'), at('changed/member/snap/db'));
    ran('etcd', 'import', at('n1'), ...short, '--out', at('checked'));
    const trace = at('checked/trace.detcd');
    const cases: readonly (readonly [readonly string[], string])[] = [
      [['etcd', 'import'], "missing required argument 'DIR'"],
      [['etcd', 'import', at('none')], 'no such file or directory'],
      [['etcd', 'import', at('n1/member')], 'expected the data directory itself, the one that holds member/'],
      [['etcd', 'import', at('n1'), '--members', '3'], "unknown option '--members'"],
      [
        ['etcd', 'import', at('n1'), '--scenario', 'calm'],
        'there is no scenario "calm". Did you mean calm-days?',
      ],
      [['etcd', 'import', at('n1'), at('twin')], `${at('n1')} and ${at('twin')} both belong to member 1`],
      [['etcd', 'import', at('n1'), at('foreign')], 'expected members of one cluster'],
      [['etcd', 'import', at('n3'), at('n1')], 'or of exactly one; missing: 2'],
      [['replay', trace], 'was recorded on imported directories; name them with --import DIR...: member 1'],
      [['replay', trace, '--import'], "'--import <DIR...>' argument missing"],
      [['replay', trace, '--import', at('n2')], `${at('n2')} is not what ${trace} was recorded on`],
      [['replay', trace, '--import', at('changed')], 'is not what'],
      [['replay', trace, '--import', at('n1'), at('n2'), at('n3')], 'recorded on 1 directory, got 3'],
      [
        ['replay', at('source/trace.detcd'), '--import', at('n1')],
        'was not recorded on imported directories',
      ],
    ];
    for (const [args, message] of cases) {
      const { code, out, err } = detcdHere(...args);
      expect(err).toContain(message);
      expect(err).not.toMatch(/\n\s+at /);
      expect(out).toBe('');
      expect(code).toBe(2);
    }
  });
});

function filesOf(directory: string): Map<string, Buffer> {
  const files = new Map<string, Buffer>();
  for (const name of readdirSync(directory, { recursive: true, withFileTypes: true })) {
    if (!name.isFile()) continue;
    const path = join(name.parentPath, name.name);
    files.set(path.slice(directory.length + 1), readFileSync(path));
  }
  return files;
}
