/** Scenarios of the runbook steps, which the tests run on both implementations of etcd. */
import { expect } from 'vitest';
import { nodeId } from '../../../../core/base/ids.ts';
import { pinToOwnMember } from '../../../../scenarios/workloads/pinned.ts';
import { bytes, prefixRange } from '../../../../core/client/keys.ts';
import { withDefaults } from '../../../../sim/load/scenario_schema.ts';
import { openRun, type RunRequest, runScenario } from '../../../../sim/run/run.ts';
import type { BaseCluster } from '../../../../sim/services/etcd/cluster/base_cluster.ts';
import { clusters, type EtcdState } from '../../../../sim/services/etcd/cluster/instance.ts';
import {
  etcd,
  type EtcdNemesis,
  type EtcdOptions,
  type EtcdScenario,
} from '../../../../sim/services/etcd/service.ts';
import { withUpstream } from '../../../../sim/services/etcd/upstream/service.ts';
import type { WorkloadClient } from '../../../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../../../sim/world/script.ts';

export type Runbook = (nemesis: EtcdNemesis, cluster: BaseCluster) => Script<unknown>;

/** Client 1 watches. Client 2 writes each key once, and logs it when it is acknowledged. */
function* workload(client: WorkloadClient): Script {
  if (client.number === 1) {
    // The watches start on n1, which no runbook isolates.
    yield* pinToOwnMember(client);
    yield* client.etcd.watch(prefixRange(bytes('k')));
    // It waits for the future, so it is never stale.
    yield* client.etcd.watch({ key: bytes('k'), start_revision: 2e9 });
    yield* client.sleep(500);
    yield* client.etcd.setEndpoints([1, 2, 3].slice(0, client.members).map(nodeId));
    return;
  }
  for (let count = 0; ; count++) {
    const key = `k${count}`;
    if ((yield* client.put(key, `value-${count}`)).status === 'ok') client.log('written', { key });
    yield* client.sleep(100);
  }
}

/** Runs a script, which starts after the first writes. */
export function runRunbook(
  script: Runbook,
  options: EtcdOptions = {},
  more: Partial<EtcdScenario> = {},
  seed = 1,
) {
  let isDone = false;
  const scenario = {
    ...withDefaults({ machines: { etcd: etcd() }, clients: 2, durationMs: 60_000 }, 'runbook'),
    machines: { etcd: withUpstream(etcd(options)) },
    workload,
    ...more,
    *nemesis(nemesis: EtcdNemesis): Script {
      yield* nemesis.untilLeader();
      yield* nemesis.sleep(1000);
      yield* script(nemesis, clusters.get(run.world) as BaseCluster);
      isDone = true;
      nemesis.shortenFaults(1000);
    },
  };
  const request = { scenario, seed: String(seed) } as RunRequest;
  const run = openRun(request);
  const { info } = run.close();
  const state = run.state.services['etcd'] as EtcdState;
  return {
    info,
    request,
    state,
    violated: info.verdict.violations.map(({ id }) => id),
    missingKeys: () =>
      run.state
        .logs('written')
        .map(({ key }) => String(key))
        .filter((key) => !(key in state.keys())),
    expectPass(): void {
      expect([info.verdict.violations, info.verdict.passed, isDone]).toEqual([[], true, true]);
    },
    expectReplay(): void {
      const { digest, summary } = runScenario({ ...request, faultSchedule: info.faultSchedule }).info;
      expect([digest, summary.restores]).toEqual([info.digest, info.summary.restores]);
    },
  };
}

/** Runs steps that must succeed. */
export function* succeed(...steps: Script<string>[]): Script {
  for (const step of steps) expect(yield* step).toBe('ok');
}

function loseDisks(nemesis: EtcdNemesis, members: readonly number[]): void {
  for (const member of members) nemesis.crash(member);
  for (const member of members) expect(nemesis.wipeDisk(member)).toBe(true);
}

export const restore = (bumpRevision: number): Runbook =>
  function* (nemesis) {
    yield* succeed(nemesis.saveSnapshot());
    yield* nemesis.sleep(600);
    loseDisks(nemesis, [2, 3]);
    yield* succeed(nemesis.restoreSnapshot({ bumpRevision }));
  };

/** The writer waits for n3 only until its timeout, and then goes on while n3 falls behind. */
export function* force(nemesis: EtcdNemesis): Script {
  yield* succeed(nemesis.moveLeader(1));
  nemesis.isolate(3);
  yield* nemesis.sleep(4000);
  loseDisks(nemesis, [1, 2]);
  nemesis.heal();
  yield* succeed(nemesis.forceNewCluster(3));
}

function expectLosses(script: Runbook, options: EtcdOptions, staleClients: readonly string[]) {
  const run = runRunbook(script, options);
  run.expectPass();
  const { restores } = run.state;
  expect(run.missingKeys().length).toBeGreaterThan(2);
  expect(restores.flatMap(({ lostWrites }) => lostWrites.flatMap(({ keys }) => keys))).toEqual(
    run.missingKeys(),
  );
  expect(restores[0]?.staleWatchers.map(({ client }) => client)).toEqual(staleClients);
  run.expectReplay();
  return run.info;
}

/** The tests by name. */
export const runbookCases: Record<string, (options: EtcdOptions) => unknown> = {
  'a restore reports the lost writes and the stale watcher': (options) =>
    expectLosses(restore(0), options, ['c1']),
  'a small bump leaves the watcher stale': (options) => expectLosses(restore(1), options, ['c1']),
  'a large bump cancels the watch': (options) =>
    expect(expectLosses(restore(1e9), options, []).summary.revision).toBeGreaterThan(1e9),
  'a forced cluster loses what its member lacked, and grows again': (options) =>
    expectLosses(
      function* (nemesis) {
        yield* force(nemesis);
        expect(nemesis.members).toEqual([3]);
        expect(() => nemesis.restart(1)).toThrow('n1 belongs to the old cluster');
        yield* succeed(nemesis.growCluster(), nemesis.growCluster());
        // The flag must not apply again.
        yield* nemesis.rollingRestart();
        expect(nemesis.members).toEqual([3, 4, 5]);
      },
      { ...options, spares: 2 },
      ['c1'],
    ),
  'a restore brings back a replaced member, and can be repeated': (options) =>
    expectLosses(
      function* (nemesis) {
        yield* succeed(nemesis.replaceMember(3), nemesis.saveSnapshot(4));
        expect([nemesis.members, nemesis.isLearner(4)]).toEqual([[1, 2, 4], false]);
        for (const bumpRevision of [1000, 0]) {
          yield* nemesis.sleep(1000);
          yield* succeed(nemesis.restoreSnapshot({ bumpRevision }));
        }
        expect(nemesis.members).toEqual([1, 2, 3]);
      },
      { ...options, spares: 1 },
      [],
    ),
  'a bumped cluster can be maintained at once, and bumped again': (options) =>
    runRunbook(function* (nemesis) {
      for (const bumpRevision of [1000, 5])
        yield* succeed(
          nemesis.saveSnapshot(),
          nemesis.restoreSnapshot({ bumpRevision }),
          nemesis.defragment(1),
        );
      yield* succeed(nemesis.compact(), nemesis.compact());
      yield* nemesis.bounce(1, 10);
      yield* succeed(nemesis.defragment(1));
    }, options).expectPass(),
  'a survivor saves a snapshot without a quorum': (options) =>
    runRunbook(function* (nemesis) {
      for (const member of [nemesis.leader(), nemesis.followers()[0] as number]) nemesis.crash(member);
      yield* succeed(nemesis.saveSnapshot(), nemesis.restoreSnapshot());
    }, options).expectPass(),
  'a rolling restart waits until each member is healthy': (options) =>
    runRunbook(function* (nemesis, cluster) {
      yield* nemesis.rollingRestart();
      expect(nemesis.members.filter((member) => cluster.isHealthy(member))).toEqual([1, 2, 3]);
      expect(cluster.clusterState.facts.gracefulStops).toBe(3);
    }, options).expectPass(),
  'a compaction, a defragmentation and a disarm end a full quota': (options) => {
    let isFull = false;
    const run = runRunbook(
      function* (nemesis) {
        expect(yield* nemesis.until(() => isFull, 20_000)).toBe(true);
        yield* nemesis.sleep(500);
        yield* succeed(nemesis.compact(), ...nemesis.members.map((each) => nemesis.defragment(each)));
        yield* succeed(nemesis.disarmAlarms());
      },
      { ...options, quotaBytes: 400_000 },
      {
        clients: 1,
        *workload(client) {
          for (let count = 0; ; count++) {
            const result = yield* client.put('k', `${count}`.padEnd(20_000));
            if (result.status !== 'ok' && result.message.includes('space exceeded')) break;
            yield* client.sleep(50);
          }
          isFull = true;
        },
      },
    );
    run.expectPass();
    run.expectReplay();
  },
};
