/** A fault script can wait for the I/O of the built-in etcd. */
import { expect, it } from 'vitest';
import { findScenario, steadyWrites } from '../../../../scenarios/api.ts';
import type { BoundaryFilter } from '../../../../sim/faults/nemesis.ts';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { openRun, runScenario } from '../../../../sim/run/run.ts';
import { argument, Kind } from '../../../../sim/trace/kinds.ts';
import { etcd, replay, run, scenario } from '../../../../sim/api/library.ts';

const crashAt = (filter: BoundaryFilter) =>
  scenario({
    name: 'boundaries',
    machines: { etcd: etcd({ members: 3, snapshotCount: 10 }) },
    workload: steadyWrites({ intervalMs: 50 }),
    clients: 1,
    durationMs: 3000,
    *nemesis(nemesis) {
      yield* nemesis.sleep(200);
      // A new term and a log line need an election.
      if (filter.kind === 'term' || filter.kind === 'log') nemesis.kill(nemesis.leader());
      const boundary = yield* nemesis.untilBoundary(filter);
      if (boundary !== null) nemesis.crash(boundary.machine, 'drop');
    },
  });

it.each<BoundaryFilter>([
  { kind: 'write', target: 'wal' },
  { kind: 'sync' },
  { kind: 'sync', target: 'wal' },
  { kind: 'sync', target: 'db' },
  { kind: 'synced', target: 'wal' },
  { kind: 'rename', target: 'snap' },
  { kind: 'send', target: 'n2', text: 'Msg' },
  { kind: 'send', target: 'c1', text: 'put' },
  { kind: 'receive', text: 'MsgAppResp' },
  { kind: 'receive', target: 'c1', text: 'put' },
  { kind: 'term' },
  { kind: 'log' },
])('a crash lands at %j, and again in a replay', { tags: 'slow' }, (filter) => {
  const mine = crashAt(filter);
  const result = run(mine);
  expect(result.passed).toBe(true);
  expect(result.faultSchedule.find(({ kind }) => kind === 'crash')?.trigger).toMatchObject({
    kind: filter.kind,
    ...(filter.target !== undefined && { target: expect.stringContaining(filter.target as string) }),
  });
  expect(replay(result, mine).digest).toBe(result.digest);
});

it.each([
  ['write', true],
  ['synced', false],
])("a crash at the WAL's %s drops data: %s", { tags: 'slow' }, (kind, dropsData) => {
  const complete = completeScenario(crashAt({ kind, target: 'wal' }), import.meta.filename);
  const { trace } = runScenario({ scenario: complete, seed: '1' });
  const dropped = trace.arg(trace.kinds.indexOf(Kind.crash), argument('crash', 'droppedSectors'));
  expect(dropped > 0).toBe(dropsData);
});

it(
  'a scheduled fault whose `sync` trigger names no file lands at its recorded time',
  { tags: 'slow' },
  () => {
    const complete = completeScenario(crashAt({ kind: 'sync', target: 'wal' }), import.meta.filename);
    const request = { scenario: complete, seed: '1' };
    const [recorded] = runScenario(request).info.faultSchedule;
    if (recorded?.trigger === undefined) return expect.unreachable('the crash has no trigger');
    const bare = { ...recorded, trigger: { machine: recorded.trigger.machine, kind: 'sync' } };
    const [replayed] = runScenario({ ...request, faultSchedule: [bare] }).info.faultSchedule;
    expect(replayed).toEqual(recorded);
    expect(replayed).toMatchObject({ kind: 'crash' });
  },
);

it('whole-api crashes members during the fsyncs of the WAL and of the database', { tags: 'slow' }, () => {
  const wholeApi = findScenario('whole-api') ?? expect.unreachable();
  const files = new Set<string>();
  for (let seed = 1; seed <= 30 && files.size < 2; seed++) {
    const opened = openRun({ scenario: wholeApi, seed: `${seed}`, durationMs: 4000 });
    opened.runUntil(Infinity);
    for (const { kind, trigger } of opened.faultSchedule)
      if (kind === 'crash' && trigger?.kind === 'sync')
        files.add(/wal|db/.exec(trigger.target ?? '')?.[0] ?? 'none');
    opened.dispose();
  }
  expect(files).toEqual(new Set(['wal', 'db']));
});
