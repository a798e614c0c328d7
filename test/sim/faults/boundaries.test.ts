/** Faults that land at I/O boundaries, in the middle of a turn. */
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { nsPerMs } from '../../../core/limits.ts';
import { withDefaults } from '../../../sim/load/scenario_schema.ts';
import { UsageError } from '../../../sim/base/input.ts';
import type { BoundaryFilter, Nemesis } from '../../../sim/faults/nemesis.ts';
import { faultsOf } from '../../../sim/faults/registry.ts';
import type { ScheduledFault } from '../../../sim/faults/schedule.ts';
import { openRun, runScenario } from '../../../sim/run/run.ts';
import type { Scenario } from '../../../sim/run/scenario/scenario.ts';
import { callback, type Machine } from '../../../sim/runtimes/callback/callback.ts';
import { node } from '../../../sim/runtimes/node/node.ts';
import { etcd } from '../../../sim/services/etcd/service.ts';
import { shrink } from '../../../sim/search/shrink/shrink.ts';
import { eventsOfKind } from '../../../sim/trace/trace.ts';
import type { Script } from '../../../sim/world/script.ts';

/** The callback twin of testdata/effects.cjs. */
function effects({ disk, send, log, after }: Machine): object {
  const steps = [
    () => disk.write('state', ''),
    () => disk.write('state', 'new'),
    () => send('peer', { letter: 'a' }),
    () => send('peer', { letter: 'b' }),
    () => log('done'),
  ];
  const tick = (): void => {
    after(100, tick);
    for (const step of steps)
      try {
        step();
      } catch {
        // Only its end can stop it.
      }
  };
  after(100, tick);
  return {};
}

const program = fileURLToPath(new URL('testdata/effects.cjs', import.meta.url));
const callbacks = {
  peer: callback(({ log }) => ({ onMessage: ({ letter }: { letter: string }) => log(`got ${letter}`) }), {
    count: 1,
  }),
  app: callback(effects, { count: 1 }),
};
const systems = [
  ['callback', callbacks, 'state'],
  ['node', { peer: node(program, { args: ['peer'] }), app: node(program) }, '/data/state'],
] as const;

const requestOf = (scenario: Scenario) => ({
  scenario: withDefaults({ durationMs: 1000, recoveryMs: 0, ...scenario }, 'boundaries'),
  seed: '1',
});

/** Runs the fault phase, and checks that a replay has the same digest. */
function play(
  machines: NonNullable<Scenario['machines']>,
  nemesis: (nemesis: Nemesis) => Script,
  path = 'state',
) {
  const request = requestOf({ machines, nemesis });
  const run = openRun(request);
  run.runUntil(Infinity);
  const faults = [...run.faultSchedule];
  const sinceMs = (faults[0]?.atNs ?? 0) / nsPerMs;
  const logs = run.state.logs().flatMap(({ atMs, text }) => (atMs >= sinceMs ? text : []));
  const file = 'app' in machines ? run.state.file('app', path) : null;
  const { info, trace } = run.close();
  expect(runScenario({ ...request, faultSchedule: faults }).info.digest).toBe(info.digest);
  return { request, faults, logs, file, info, trace };
}

const killAt = (filter: BoundaryFilter, skip = 0) =>
  function* (nemesis: Nemesis): Script {
    yield* nemesis.sleep(350);
    for (let i = 0; i <= skip; i++) yield* nemesis.untilBoundary({ machine: 'app', ...filter });
    nemesis.kill('app');
  };

describe.each(systems)('%s', (_, machines, path) => {
  it('a kill between truncate and write leaves an empty file, and nothing follows', { tags: 'slow' }, () => {
    const { file, logs, faults, info } = play(machines, killAt({ kind: 'truncate' }), path);
    expect({ file, logs }).toEqual({ file: '', logs: [] });
    expect(faults).toMatchObject([{ kind: 'kill', trigger: { machine: 2, kind: 'truncate', target: path } }]);
    expect(info.verdict.violations).toEqual([]);
  });

  it('a kill between two sends lets only the first one out', () => {
    expect(play(machines, killAt({ kind: 'send' }), path).logs).toEqual(['got a']);
  });

  it('the trigger tells apart two sends of one turn', () => {
    const { logs, faults } = play(machines, killAt({ kind: 'send' }, 1), path);
    expect(logs.toSorted()).toEqual(['got a', 'got b']);
    expect(faults[0]?.trigger?.skip).toBe(1);
  });

  it('a script can wait for a log line and crash another machine', () => {
    const { logs, faults } = play(
      machines,
      function* (nemesis) {
        yield* nemesis.untilLog(/^done/);
        nemesis.crash('peer', 'drop');
        yield* nemesis.sleep(0);
        nemesis.note('a moment later');
      },
      path,
    );
    expect(logs.filter((line) => line.startsWith('got'))).toEqual([]);
    expect(faults.map(({ trigger }) => trigger?.kind)).toEqual(['log', undefined]);
  });

  it('a pause takes effect when the turn ends', () => {
    const { logs, trace } = play(
      machines,
      function* (nemesis) {
        yield* nemesis.untilBoundary({ kind: 'write', target: 'state' });
        nemesis.pause('app');
      },
      path,
    );
    expect(logs.filter((line) => line === 'done')).toHaveLength(1);
    expect([...eventsOfKind(trace, 'pause')][0]).toBeGreaterThan(
      [...eventsOfKind(trace, 'log')][0] ?? Infinity,
    );
  });
});

it('a wait for a boundary can time out', () => {
  const results: unknown[] = [];
  play(callbacks, function* (nemesis) {
    results.push(yield* nemesis.untilBoundary({ kind: 'rename' }, 200));
    results.push(yield* nemesis.untilLog('done', 200));
  });
  expect(results).toMatchObject([null, { machine: 2, kind: 'log', text: 'done' }]);
});

it('an unknown kind is a usage error', () => {
  expect(() => play(callbacks, killAt({ kind: 'fsync' }))).toThrow(/no kind "fsync"/);
});

it("a script can wait for etcd's own boundaries", { tags: 'slow' }, () => {
  const request = requestOf({
    machines: { etcd: etcd() },
    durationMs: 4000,
    *nemesis(nemesis) {
      nemesis.crash(yield* nemesis.untilLeader());
      const vote = yield* nemesis.untilBoundary({ kind: 'vote' });
      if (vote !== null) yield* nemesis.bounce(vote.machine, 10);
    },
  });
  const { faultSchedule, digest } = runScenario(request).info;
  expect(faultSchedule[1]).toMatchObject({ kind: 'crash', trigger: { kind: 'vote' } });
  expect(runScenario({ ...request, faultSchedule }).info.digest).toBe(digest);
});

const trigger = { machine: 2, kind: 'write', target: 'state' };

it('a fault that lands late is still repaired after the same time', () => {
  const faultSchedule: ScheduledFault[] = [
    { atNs: 60 * nsPerMs, kind: 'kill', member: 2, trigger },
    { atNs: 80 * nsPerMs, kind: 'restart', member: 2 },
  ];
  const recorded = runScenario({ ...requestOf({ machines: callbacks }), faultSchedule }).info.faultSchedule;
  const [kill, restart] = recorded;
  expect(recorded.map(({ kind }) => kind)).toEqual(['kill', 'restart']);
  expect((restart?.atNs ?? 0) - (kill?.atNs ?? 0)).toBe(20 * nsPerMs);
});

it('a triggered fault survives the removal of the faults that had shifted the run', { tags: 'slow' }, () => {
  const request = requestOf({
    machines: callbacks,
    durationMs: 2000,
    *nemesis(nemesis) {
      yield* nemesis.sleep(150);
      yield* nemesis.bounce('app', 33);
      yield* killAt({ kind: 'truncate' })(nemesis);
    },
    always: { 'not empty': ({ file }) => file('app', 'state') !== '' },
  });
  const { info } = shrink(request, { attempts: 100 }).file;
  expect(info.faultSchedule).toMatchObject([{ kind: 'kill', trigger: { kind: 'truncate' } }]);
  expect(faultsOf(request.scenario).describe(info.faultSchedule[0] as ScheduledFault, info)).toMatchObject({
    messageId: 'fault/triggered',
    fields: { trigger: { messageId: 'trigger/truncate', fields: { machine: 'app', target: 'state' } } },
  });
});

describe.each(systems)('a script that resumes inside a turn of a %s program', (_, machines, path) => {
  it('aborts the run with its own error, which the program cannot catch', () => {
    function* misspelled(nemesis: Nemesis): Script {
      yield* nemesis.untilBoundary({ machine: 'app', kind: 'write' });
      nemesis.kill('ap');
    }
    expect(() => play(machines, misspelled, path)).toThrow(UsageError);
  });

  it('can restart the process right after its SIGTERM', () => {
    function* restarting(nemesis: Nemesis): Script {
      yield* nemesis.untilLog('done');
      nemesis.stop('app');
      nemesis.restart('app');
    }
    const { faults, logs } = play(machines, restarting, path);
    expect(faults.map(({ kind }) => kind)).toEqual(['stop', 'restart']);
    expect(logs.filter((text) => text === 'done').length).toBeGreaterThan(1);
  });
});

it('keeps every line of one write to stdout if a kill lands at the first', () => {
  const app = node(fileURLToPath(new URL('testdata/lines.cjs', import.meta.url)));
  const { logs } = play({ app }, function* (nemesis) {
    yield* nemesis.untilLog('a');
    nemesis.kill('app');
  });
  expect(logs).toEqual(['a', 'b', 'c']);
});
