import { expect, it } from 'vitest';
import type { EtcdNemesis } from '../../../scenarios/api.ts';
import { callback, etcd, type Scenario, scenario, UsageError } from '../../../sim/api/browser.ts';
import { withDefaults } from '../../../sim/load/scenario_schema.ts';
import type { Nemesis } from '../../../sim/faults/nemesis.ts';
import { openRun, runScenario } from '../../../sim/run/run.ts';
import type { Files } from '../../../sim/runtimes/callback/files.ts';
import { workloadCalls } from '../../../sim/search/shrink/shrunk_steps.ts';
import type { Script } from '../../../sim/world/script.ts';

const requestFor = (given: Scenario) => ({
  scenario: withDefaults({ durationMs: 1000, nemesis: { faults: [] }, ...given }, 'test'),
  seed: '1',
});

const app = callback(
  ({ disk, log }) => {
    log('boot', { found: disk.readText('f') });
    disk.write('f', 'x');
    return { onRequest: (request, respond) => respond(request) };
  },
  { count: 1 },
);

/** Returns what each start of the program logged. Also checks that the run can be replayed. */
function bootsWith(nemesis: (nemesis: Nemesis) => Script) {
  const request = requestFor({ machines: { app }, nemesis });
  const run = openRun(request);
  const { digest, faultSchedule } = run.close().info;
  expect(runScenario({ ...request, faultSchedule }).info.digest).toBe(digest);
  return run.state.logs('boot');
}

function faultsOf(given: Scenario, inject: (nemesis: EtcdNemesis) => void) {
  const run = openRun({ ...requestFor({ machines: { app }, ...given }), faultSchedule: [] });
  inject(run.injector.createNemesis('app', 'test') as EtcdNemesis);
  return run.faultSchedule;
}

it.for(['stop', 'kill'] as const)('a power loss after %s drops unsynced writes', (methodName) => {
  const boots = bootsWith(function* (nemesis) {
    yield* nemesis.sleep(200);
    nemesis[methodName](1);
    yield* nemesis.sleep(10);
    nemesis.crash(1, 'drop');
  });
  expect(boots).toMatchObject([{ found: null }, { found: null }]);
});

it.for(['pause', 'stop', 'kill'] as const)('%s takes effect during a boot', (methodName) => {
  const boots = bootsWith(function* (nemesis) {
    nemesis[methodName](1);
    yield* nemesis.sleep(500);
    nemesis.resume(1);
    nemesis.restart(1);
  });
  expect(boots.map(({ atMs }) => Math.floor(atMs / 100))).toEqual([5]);
});

it("links keeps the scenario's settings", () => {
  const links = { delayMinNs: 50_000_001, delayMeanNs: 7, reorderPer10k: 0, duplicatePer10k: 3 };
  expect(faultsOf({ links }, (nemesis) => nemesis.links({ lossPer10k: 10 }))).toMatchObject([
    { ...links, lossPer10k: 10 },
  ]);
});

it('link ignores a setting that is undefined, as a stored schedule does', () => {
  const change = { lossPer10k: 10, reorderPer10k: undefined } as object;
  const faults = faultsOf({ clients: 1 }, (nemesis) => nemesis.link([1], [2], change));
  expect(faults).toStrictEqual(JSON.parse(JSON.stringify(faults)));
});

it('sleepBetween accepts a fractional limit', () => {
  expect(bootsWith((nemesis) => nemesis.sleepBetween(1, 100 / 3))).toHaveLength(1);
});

it.for([{ bytesPerSecond: 0 }, { readDelayNs: -1 }, { bitRotPer10k: 10_001 }])(
  'a fault schedule with the disk settings %o is rejected',
  (faults) => {
    const faultSchedule = [{ atNs: 0, kind: 'diskFaults', member: 1, faults } as const];
    expect(() => runScenario({ ...requestFor({ machines: { app } }), faultSchedule })).toThrow(UsageError);
  },
);

it('isolate partitions the only machine from the clients, if there are any', () => {
  expect(faultsOf({}, (nemesis) => nemesis.isolate('app'))).toEqual([]);
  expect(faultsOf({ clients: 1 }, (nemesis) => nemesis.isolate('app'))).toMatchObject([
    { from: [1], to: [2] },
    { from: [2], to: [1] },
  ]);
});

it.for<[keyof EtcdNemesis, string, ...unknown[]]>([
  ['links', 'lossPer10K', { lossPer10K: 1 }],
  ['links', 'delayMinNs', { delayMinNs: 1 }],
  ['link', 'delayMinMs', [1], [2], { delayMinMs: 'x' }],
  ['letThrough', 'kind', [1], [2], { kind: 'heal' }],
  ['clog', 'forMs', [1], [2], '5'],
  ['diskFaults', 'foo', 1, { foo: 1 }],
  ['diskFaults', 'bitRotPer10k', 1, { bitRotPer10k: -1 }],
  ['diskFaults', 'bytesPerSecond', 1, { bytesPerSecond: 0 }],
  ['fillDisk', 'spareBytes', 1, '1'],
  ['rotDisk', 'pth', 1, { pth: 'x' }],
  ['slowDisk', 'syncMinMs', 1, { syncMinMs: '1', syncMeanMs: 2 }],
  ['clockStep', 'ms', 1, '1'],
  ['crash', 'closes', 1, 'drop', 'no'],
  ['preempt', 'forMS', 1, { forMS: 5 }],
  ['rollingRestart', 'how', 'gracefull', 1],
  ['killInALoop', 'times', 1, { times: 3 }, 10],
  ['killInALoop', 'upMsMax', 1, 3, 0],
  ['swizzle', 'stepMsMax', [1], 0],
  ['sleepBetween', 'highMs', 5, 1],
  ['slowClient', 'everyMs', 1, { everyMs: 1 }],
  ['sendHostile', 'admin', 1, 1, { admin: true }],
  ['forge', 'precent', 1, 2, 'MsgApp', { precent: 1 }],
  ['failpoint', 'site', 1, 'nowhere'],
  ['version', 'bugs', 1, 'a-bug'],
])('%s rejects an invalid `%s`', ([methodName, name, ...args]) => {
  const faults = faultsOf({ machines: { app: etcd() }, clients: 1 }, (nemesis) => {
    const method = nemesis[methodName] as (...args: unknown[]) => Script | undefined;
    expect(() => method.apply(nemesis, args)?.next()).toThrow(
      expect.objectContaining({ name: 'UsageError', path: [name] }),
    );
  });
  expect(faults).toEqual([]);
});

it('etcd reports fired failpoints and unscripted operations as data', () => {
  const { info } = runScenario(
    requestFor(
      scenario({
        machines: { etcd: etcd({ members: 1 }) },
        clients: 1,
        durationMs: 3000,
        *nemesis(nemesis) {
          yield* nemesis.sleep(2500);
          nemesis.failpoint(1, 'raftBeforeSave');
          nemesis.call(1, { kind: 'put', key: 'a', value: 'b' });
        },
      }),
    ),
  );
  expect(info.summary.firedFailpoints).toEqual(['raftBeforeSave']);
  // The injected put, and the recovery's two probes.
  expect(info.unscriptedOperations).toEqual([1, 2, 3]);
});

it("a request's kind is its own field, not a nested one", () => {
  const file = runScenario(
    requestFor(
      scenario({
        machines: { app },
        clients: 1,
        *workload(client) {
          yield* client.request(1, { item: { type: 'book' }, op: 'add' });
        },
      }),
    ),
  );
  expect(workloadCalls(file)).toMatchObject([{ kind: 'add' }]);
});

it('etcd() rejects a fractional count', () => {
  expect(() => etcd({ snapshotCount: 0.5 })).toThrow(UsageError);
});

it.for<[string, (disk: Files) => void]>([
  ['disk.write: expected a file name', (disk) => disk.write('d/f', 'x')],
  ['disk.rename: there is no file', (disk) => disk.rename('a', 'b')],
  ['disk.sync: there is no file', (disk) => disk.sync('a', () => undefined)],
])('a callback program fails with "%s"', ([message, misuse]) => {
  const faulty = callback(({ disk }) => {
    misuse(disk);
    return {};
  });
  const { violations } = runScenario(requestFor({ machines: { faulty } })).info.verdict;
  expect(violations[0]?.message).toContain(message);
});

it('etcd() rejects the world of another copy of detcd', () => {
  const service = etcd();
  const foreign: typeof service = {
    ...service,
    // Simulate a second installed copy of detcd: this `world` has the same fields, but is not an instance of
    // this copy's class.
    create: (context) => service.create({ ...context, world: Object.assign({}, context.world) }),
  };
  expect(() => openRun(requestFor({ machines: { foreign } }))).toThrow('a different copy of detcd');
});
