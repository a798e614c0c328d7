/** Exhaustive single faults, from the library and `simTest`. */
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import {
  callback,
  etcd,
  type Machine,
  node,
  none,
  replay,
  scenario,
  tryCrashPoints,
  versions,
} from '../../sim/api/library.ts';
import { runSimTest } from '../../sim/testing/running_test.ts';
import { loader } from '../../cli/shared/run_selection.ts';
import { hideFailureNotices } from '../testing/quiet_notices.ts';

hideFailureNotices();

const pathOf = (name: string): string =>
  fileURLToPath(new URL(`../faults/testdata/${name}`, import.meta.url));

const saving = (how: string) =>
  scenario({
    machines: {
      app: node(pathOf('save.cjs'), { args: [how], files: { '/data/state.json': '{"count":0}' } }),
    },
    durationMs: 1000,
    recoveryMs: 100,
  });

/** Passes five boundaries at its first start: boot, write, sync, synced and log, in an order that varies. */
const logging = (isEarly: boolean) =>
  scenario({
    machines: {
      app: callback(
        ({ disk, log }: Machine) => {
          if (disk.read('state') !== null) return {};
          disk.write('state', 'x');
          if (isEarly) log('stored');
          disk.sync('state', () => isEarly || log('stored'));
          return {};
        },
        { count: 1 },
      ),
    },
    durationMs: 1000,
    check: ({ logs }) => none(logs('stored').slice(1)),
  });

it('counts every boundary, and tries a torn power loss only where writes are unsynced', () => {
  expect(tryCrashPoints(logging(false))).toMatchObject({ passed: true, points: 5, runs: 12, failures: [] });
});

it('finds exactly the points between an acknowledgement and its fsync', () => {
  const { passed, failures } = tryCrashPoints(logging(true), { faults: ['kill', 'crash'] });
  expect(passed).toBe(false);
  expect(failures.map(({ faults }) => faults.map(({ kind, trigger }) => `${kind} ${trigger?.kind}`))).toEqual(
    [['crash log', 'crash sync']],
  );
  expect(failures.map(({ run }) => replay(run).differences)).toEqual([[]]);
});

it('finds the one point inside writeFileSync at which a kill empties the file', () => {
  const { failures } = tryCrashPoints(saving('in-place'), { faults: ['kill'] });
  expect(failures).toMatchObject([{ faults: [{ kind: 'kill', trigger: { kind: 'truncate' } }] }]);
  expect(failures[0]?.run.violations[0]?.id).toBe('process/no-failure');
});

it('covers the later versions of a rolling upgrade', () => {
  const migrating = ({ disk, log }: Machine): object => {
    if (disk.read('lock') !== null) log('stuck');
    disk.write('lock', 'x');
    disk.remove('lock');
    return {};
  };
  const app = versions({ v1: callback(() => ({}), { count: 1 }), v2: callback(migrating, { count: 1 }) });
  const { failures } = tryCrashPoints(
    { machines: { app }, durationMs: 1000, check: ({ logs }) => none(logs('stuck')) },
    { faults: ['kill'] },
  );
  expect(failures).toMatchObject([{ faults: [{ kind: 'kill', trigger: { kind: 'write' } }] }]);
  expect(failures.map(({ run }) => replay(run).differences)).toEqual([[]]);
});

it('passes an atomic save', { tags: 'slow' }, () => {
  expect(tryCrashPoints(saving('rename'))).toMatchObject({ passed: true, failures: [] });
});

it('tries the faults that do not end a process', () => {
  const machines = { ...logging(false).machines, peer: callback(() => ({}), { count: 1 }) };
  const result = tryCrashPoints(
    { machines, durationMs: 1000 },
    { faults: ['stop', 'pause', 'partition'], machines: ['app'] },
  );
  expect(result).toMatchObject({ passed: true, points: 5, runs: 15 });
});

it('tries nothing if the run fails without faults', () => {
  const result = tryCrashPoints({ ...logging(false), check: () => 'always wrong' });
  expect(result).toMatchObject({ passed: false, runs: 0, failures: [{ faults: [] }] });
});

it('refuses a search that it would not complete', () => {
  expect(() => tryCrashPoints(logging(false), { pointsMax: 4 })).toThrow(/has 5 crash points/);
  expect(() => tryCrashPoints({ machines: { etcd: etcd() } })).toThrow(/has no crash points/);
});

it('rejects a scenario whose second run does not reach a point', () => {
  let boots = 0;
  const app = callback(({ log }: Machine) => (boots++ === 0 && log('first'), {}), { count: 1 });
  expect(() => tryCrashPoints({ machines: { app }, durationMs: 1000 })).toThrow(
    'did not reach crash point 2',
  );
});

it('simTest searches each seed', { tags: 'slow' }, async () => {
  const options = { seeds: 3, crashPoints: true };
  const testPath = fileURLToPath(import.meta.url);
  expect((await runSimTest(loader, 'safe', options, logging(false), testPath)).summary).toContain(
    'all 15 crash points',
  );
  await runSimTest(loader, 'early', { ...options, finds: 'scenario/check' }, logging(true), testPath);
});
