/**
 * SIGTERM, several processes on one machine, and upgrades, with a runtime that is neither Node nor callback.
 */
import { describe, expect, it } from 'vitest';
import { withDefaults } from '../../../sim/load/scenario_schema.ts';
import type { Nemesis } from '../../../sim/faults/nemesis.ts';
import { processes, versions, type VersionsOptions } from '../../../sim/run/scenario/deployment.ts';
import type { Process, ProcessHost } from '../../../sim/run/machines/process.ts';
import type { SpawnOptions } from '../../../sim/run/machines/process_machine.ts';
import { openRun, type RunRequest } from '../../../sim/run/run.ts';
import type { Scenario } from '../../../sim/run/scenario/scenario.ts';
import type { Service } from '../../../sim/run/scenario/service.ts';
import { etcd } from '../../../sim/services/etcd/service.ts';
import { postgres } from '../../../sim/services/postgres/service.ts';
import { redis } from '../../../sim/services/redis/service.ts';
import type { Script } from '../../../sim/world/script.ts';

/** A program that logs `start NAME`, and then `tick` every second. */
function program(
  name: string,
  more: (host: ProcessHost) => Process = () => ({}),
  options?: SpawnOptions,
): Service {
  const start = (host: ProcessHost): Process => {
    const tick = (): void => host.setTimer(1e9, () => (host.log('tick'), tick()));
    host.log(`start ${name}`);
    tick();
    return more(host);
  };
  return { kind: name, members: 1, create: ({ spawn }) => ({ state: spawn({ name, start }, options) }) };
}

const exitsAfter = (ms: number) => (host: ProcessHost) => ({
  onTerminate: () => host.setTimer(ms * 1e6, () => host.exit(0)),
});

function simulate(scenario: Scenario, request: Partial<RunRequest> = {}) {
  const complete = withDefaults(
    { durationMs: 8000, recoveryMs: 100, nemesis: { faults: [] }, ...scenario },
    'test',
  );
  const run = openRun({ scenario: complete, seed: '1', ...request });
  const { info } = run.close();
  const starts = run.state
    .logs('start')
    .map(({ text, atMs }) => `${text.slice(6)}@${Math.floor(atMs / 1000)}`);
  return { state: run.state, info, starts };
}

/** A nemesis that does these things at 1.5 s, 3.5 s, ... */
const steps = (...actions: ((nemesis: Nemesis) => unknown)[]) =>
  function* (nemesis: Nemesis): Script {
    for (const [index, action] of actions.entries()) {
      yield* nemesis.sleep(index === 0 ? 1500 : 2000);
      action(nemesis);
    }
  };

describe('SIGTERM', () => {
  const stopAndRestart = steps((nemesis) => (nemesis.stop('a'), nemesis.restart('a')));

  it('a restart waits for the exit', () => {
    const { starts, state } = simulate({
      machines: { a: program('a', exitsAfter(2000)) },
      nemesis: stopAndRestart,
    });
    expect(starts).toEqual(['a@0', 'a@3']);
    expect([state.exits, state.shutdowns]).toMatchObject([
      [],
      [{ code: 0, durationMs: 2000, wasKilled: false }],
    ]);
  });

  it('a process that ignores it is killed after its grace period, and not blamed', () => {
    const a = program('a', () => ({ onTerminate: () => undefined }), { graceMs: 3000 });
    const { starts, state, info } = simulate({ machines: { a }, nemesis: stopAndRestart });
    expect([starts, info.verdict.violations]).toEqual([['a@0', 'a@4'], []]);
    expect(state.shutdowns).toMatchObject([{ code: 137, durationMs: 3000, wasKilled: true }]);
  });

  it('is sent only once, and an uncaught error during the shutdown is a crash', () => {
    let signals = 0;
    const a = program('a', (host) => ({
      onTerminate: () => (
        signals++,
        host.setTimer(3e9, () => {
          throw new Error('gave up');
        })
      ),
    }));
    const stop = (nemesis: Nemesis): boolean => nemesis.stop('a');
    const { state, info } = simulate({ machines: { a }, nemesis: steps(stop, stop) });
    expect([signals, state.shutdowns, info.verdict.violations]).toMatchObject([
      1,
      [{ code: 1 }],
      [{ id: 'process/no-failure' }],
    ]);
  });

  it('is in the default mix', () => {
    const { info } = simulate({ machines: { a: program('a') }, nemesis: { faults: ['stop'] } });
    expect(info.faultSchedule.map(({ kind }) => kind)).toContain('stop');
  });
});

describe('processes()', () => {
  const machines = { app: processes({ api: program('api'), worker: program('worker') }) };
  const ticksOf = ({ state }: ReturnType<typeof simulate>, process: string): number[] =>
    state
      .logs('tick')
      .flatMap((each) => (each.process === process && each.atMs < 5500 ? Math.floor(each.atMs / 1000) : []));

  it.each(['kill', 'stop'] as const)('%s and restart can target one process', (method) => {
    const result = simulate({
      machines,
      nemesis: steps(
        (nemesis) => nemesis[method]('app', 'worker'),
        (nemesis) => nemesis.restart('app', 'worker'),
      ),
    });
    expect(result.starts).toEqual(['api@0', 'worker@0', 'worker@3']);
    expect([ticksOf(result, 'api'), ticksOf(result, 'worker')]).toEqual([
      [1, 2, 3, 4, 5],
      [1, 4],
    ]);
  });

  it('a pause can target one process, and the recovery phase resumes it', () => {
    const result = simulate({ machines, nemesis: steps((nemesis) => nemesis.pause('app', 'api')) });
    expect([ticksOf(result, 'api'), ticksOf(result, 'worker')]).toEqual([[1], [1, 2, 3, 4, 5]]);
    expect(result.state.logs('tick').filter(({ process }) => process === 'api')).toHaveLength(2);
  });

  it('a power loss ends all, and one that had finished does not run again', () => {
    const once = program('migrate', (host) => (host.exit(0), {}));
    const { starts, state } = simulate({
      machines: { app: processes({ migrate: once, api: program('api'), worker: program('worker') }) },
      nemesis: steps((nemesis) => nemesis.crash('app')),
    });
    expect(starts).toEqual(['migrate@0', 'api@0', 'worker@0', 'api@8', 'worker@8']);
    expect(state.exits).toMatchObject([{ machine: 'app', process: 'migrate', code: 0 }]);
  });

  it('the default nemesis targets single processes and whole machines, and its run replays', () => {
    const scenario: Scenario = {
      machines,
      durationMs: 60_000,
      nemesis: { faults: ['kill', 'stop', 'pause'] },
    };
    const { info } = simulate(scenario);
    const targets = info.faultSchedule.map((fault) => ('process' in fault ? fault.process : 'all'));
    expect(new Set(targets)).toEqual(new Set(['api', 'worker', 'all']));
    expect(simulate(scenario, { faultSchedule: info.faultSchedule }).info.digest).toBe(info.digest);
  });

  it.each<[() => unknown, RegExp]>([
    [
      () => simulate({ machines, nemesis: steps((nemesis) => nemesis.kill('app', 'wroker')) }),
      /"wroker".*api, worker/,
    ],
    [
      () => simulate({ machines, nemesis: steps((nemesis) => nemesis.upgrade('app', 'v2')) }),
      /no version "v2"/,
    ],
    [() => processes({ api: program('api'), db: etcd() }), /`db` is etcd/],
    [() => processes({ api: program('api') }), /at least two/],
    [() => versions({ 1: program('a'), 2: program('b') }), /`1` is not a valid name/],
    [() => versions({ v1: machines.app, v2: machines.app }), /nest/],
    [() => versions({ v1: redis(), v2: redis() }), /`v1` is redis, which cannot be upgraded/],
    [() => versions({ v1: program('a'), v2: postgres() }), /`v2` is postgres, which cannot be upgraded/],
  ])('rejects bad input: %#', (work, message) => {
    expect(work).toThrow(message);
  });
});

it('restartGracefully at an I/O boundary waits for a grace period of more than 10 s', () => {
  const { starts } = simulate({
    machines: { app: program('app', exitsAfter(12_000), { graceMs: 20_000 }) },
    durationMs: 20_000,
    *nemesis(nemesis) {
      yield* nemesis.untilLog('tick');
      yield* nemesis.restartGracefully('app', 2000);
    },
  });
  expect(starts).toEqual(['app@0', 'app@15']);
});

describe('versions()', () => {
  const store = (options: VersionsOptions) =>
    versions({ v1: program('v1', exitsAfter(300)), v2: program('v2', exitsAfter(300)) }, options);
  const namesOf = (starts: readonly string[]): string => starts.map((each) => each.slice(0, 2)).join(' ');

  it('upgrades every machine, one at a time, and the run replays', () => {
    const scenario = { machines: { store: store({ count: 3 }) } };
    const { starts, info } = simulate(scenario);
    expect(namesOf(starts)).toBe('v1 v1 v1 v2 v2 v2');
    expect(info.faultSchedule).toMatchObject([1, 2, 3].map(() => ({ kind: 'upgrade', version: 'v2' })));
    expect(simulate(scenario, { faultSchedule: info.faultSchedule }).info.digest).toBe(info.digest);
    expect(namesOf(simulate(scenario, { faultSchedule: [] }).starts)).toBe('v1 v1 v1');
  });

  it('rolls back in some runs, if asked to', { tags: 'slow' }, () => {
    const scenario = { machines: { store: store({ rollout: 'rollback' }) } };
    const runs = Array.from({ length: 16 }, (_, seed) =>
      namesOf(simulate(scenario, { seed: `${seed}` }).starts),
    );
    expect(new Set(runs)).toEqual(new Set(['v1 v2', 'v1 v2 v1']));
  });

  it('a machine that is down stays down, and starts the new version later', () => {
    const { starts } = simulate({
      machines: { store: store({ rollout: 'script' }) },
      nemesis: steps(
        (nemesis) => nemesis.crash('store'),
        (nemesis) => nemesis.upgrade('store', 'v2'),
        (nemesis) => nemesis.restart('store'),
      ),
    });
    expect(starts).toEqual(['v1@0', 'v2@5']);
  });

  it('a process that is being stopped stays down too', () => {
    const { starts } = simulate({
      machines: { store: store({ rollout: 'script' }) },
      nemesis: steps(
        (nemesis) => (nemesis.stop('store'), nemesis.upgrade('store', 'v2')),
        (nemesis) => nemesis.restart('store'),
      ),
    });
    expect(starts).toEqual(['v1@0', 'v2@3']);
  });

  it('inside processes(), it leaves the other processes running', () => {
    const { starts } = simulate({ machines: { app: processes({ db: program('db'), store: store({}) }) } });
    expect(namesOf(starts)).toBe('db v1 v2');
  });
});

it('versions() plays each strategy of its parts once', () => {
  const played: string[] = [];
  const row = (name: string) => ({
    name,
    isDrawn: true,
    *run(): Script {
      played.push(name);
      yield* [];
    },
  });
  const playing = (...names: string[]): Service => ({
    ...program('a'),
    create: (context) => ({ ...program('a').create(context), strategies: () => names.map(row) }),
  });
  const { info } = simulate({
    machines: { a: versions({ v1: playing('both'), v2: playing('both', 'new') }) },
  });
  expect([played.sort(), info.strategies]).toEqual([['both', 'new'], ['rollout']]);
});

it("a scheduled fault is not applied during a service's own setup", () => {
  const a: Service = {
    ...program('a'),
    create: (context) => ({
      ...program('a').create(context),
      *setup() {
        yield { kind: 'sleep', ns: 1e9 };
      },
    }),
  };
  const faultSchedule = [5e8, 2e9].map((atNs) => ({ atNs, kind: 'kill', member: 1 }) as const);
  expect(simulate({ machines: { a } }, { faultSchedule }).info.faultSchedule).toMatchObject([{ atNs: 2e9 }]);
});
