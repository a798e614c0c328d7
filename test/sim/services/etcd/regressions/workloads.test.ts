/** False positives of the catalogue's workloads and fault scripts. */
import { vi } from 'vitest';
import { errors } from '../../../../../core/api/errors.ts';
import type { ClientRequest } from '../../../../../core/api/rpcs.ts';
import { nodeId } from '../../../../../core/base/ids.ts';
import type { EtcdClient } from '../../../../../core/client/api.ts';
import { Mutex } from '../../../../../core/client/recipes/lock.ts';
import { nsPerMs } from '../../../../../core/limits.ts';
import { discoveryWorkload, recipeDiscovery } from '../../../../../scenarios/etcd/recipe_discovery.ts';
import { returningMachines } from '../../../../../scenarios/etcd/returning_machines.ts';
import { authChurn, authWindDownMs, checkAuthAttempts } from '../../../../../scenarios/workloads/auth.ts';
import {
  checkLeaseLifetimes,
  expireOneLease,
  leaseLifetimeMsMax,
} from '../../../../../scenarios/workloads/lease_handovers.ts';
import {
  checkLeaseHolders,
  leaseHolders,
  leaseWindDownMs,
} from '../../../../../scenarios/workloads/lease_holders.ts';
import { checkLockRecipe, lockWorkload } from '../../../../../scenarios/workloads/recipes_lock.ts';
import type { WorkloadClient } from '../../../../../sim/services/etcd/workload/scenario.ts';
import { ScriptRunner, wakeDelayNs } from '../../../../../sim/world/script.ts';
import { text } from '../../../../core/server/requests.ts';
import { type DirectedRun, testRegressions } from './directed_run.ts';

/** Returns a client with some methods replaced, so that a test can choose where and when a workload calls. */
function steered(client: WorkloadClient, methods: Partial<EtcdClient>): WorkloadClient {
  return Object.create(client, { etcd: { value: { ...client.etcd, ...methods } } }) as WorkloadClient;
}

/** Partitions c1 from the cluster once it polls its key. Returns whether a read failed after `forMs`. */
function failReads(run: DirectedRun, forMs: number): boolean {
  const reads = () => run.cluster.history.calls.filter(({ request }) => request.kind === 'range');
  run.until(() => reads().length > 0);
  run.client().over = true;
  run.nemesis.partitionClient(1);
  const lateNs = (run.nowMs + forMs) * nsPerMs;
  run.sleep(forMs + 5000);
  return reads().some(
    ({ callNs, outcome }) => callNs > lateNs && outcome !== null && outcome.status !== 'ok',
  );
}

/** Returns the key on which a request changes the permission of c2, if it is such a change of this kind. */
function changedKey(request: ClientRequest, kind: 'grant' | 'revoke'): string | undefined {
  const role = text('role2');
  if (
    kind === 'grant' &&
    request.kind === 'role_grant_permission' &&
    request.role_grant_permission.name === role
  )
    return request.role_grant_permission.perm?.key;
  if (
    kind === 'revoke' &&
    request.kind === 'role_revoke_permission' &&
    request.role_revoke_permission.role === role
  )
    return request.role_revoke_permission.key;
  return undefined;
}

testRegressions([
  {
    condition: 'the release of a lock times out while its session stays alive',
    scenario: { check: checkLockRecipe },
    reach(run) {
      run.electFirst();
      // oxlint-disable-next-line require-yield
      const unlock = vi.spyOn(Mutex.prototype, 'unlock').mockImplementation(function* () {
        return { status: 'timeout' };
      });
      run.start(lockWorkload());
      run.until(() => unlock.mock.calls.length >= 8);
      unlock.mockRestore();
      return true;
    },
  },
  {
    condition: 'the response to enabling auth is lost',
    etcd: { members: 1 },
    scenario: { windDownMs: authWindDownMs, check: checkAuthAttempts },
    reach(run) {
      const attempts = () =>
        run.cluster.history.authCalls.filter(({ request }) => request.kind === 'auth_enable');
      run.electFirst();
      run.start(authChurn());
      run.until(() => attempts().length === 1);
      run.nemesis.partitionOneWay([1], run.nemesis.clientEndpoints);
      run.sleep(500);
      run.recover();
      const [first, second] = attempts().map(({ outcome }) => outcome);
      return first?.status === 'unknown' && second?.status === 'fail' && second.error === errors.userEmpty;
    },
  },
  {
    condition: 'a grant of a permission gets no response, and takes effect after the next revoke',
    scenario: { clients: 2, windDownMs: authWindDownMs, check: checkAuthAttempts },
    reach(run) {
      let key: string | undefined;
      let isRevoked = false;
      run.electFirst();
      run.nemesis.hold([3], [1], ['MsgProp']);
      run.nemesis.partitionClient(2, [3]);
      run.start((client) =>
        authChurn()(
          steered(client, {
            // Root sends its first grant to n3, which cannot forward it. It rests after the matching revoke.
            *call(request) {
              if (isRevoked) while (!client.over) yield* client.etcd.sleep(100);
              const isHeld = key === undefined && (key = changedKey(request, 'grant')) !== undefined;
              const outcome = yield* client.etcd.call(request, { endpoint: nodeId(isHeld ? 3 : 1) });
              isRevoked ||= key !== undefined && changedKey(request, 'revoke') === key;
              return outcome;
            },
          }),
        ),
      );
      run.until(() => isRevoked);
      run.nemesis.heal();
      run.start(authChurn(), 2);
      run.sleep(4000);
      return run.cluster.history.calls.some(
        ({ request, outcome }) =>
          request.kind === 'put' && request.put.key === key && outcome?.status === 'ok',
      );
    },
  },
  {
    condition: 'a serializable read is older than the put of a lease’s key',
    scenario: { windDownMs: leaseWindDownMs, check: checkLeaseHolders },
    reach(run) {
      run.electFirst();
      run.nemesis.partitionOneWay([1], [3], ['MsgApp']);
      run.nemesis.partitionClient(1, [3]);
      let isStale = false;
      run.start((client) =>
        leaseHolders()(
          steered(client, {
            *get(key, options) {
              if (isStale) return yield* client.etcd.get(key, options);
              const got = yield* client.etcd.get(key, { serializable: true, endpoint: nodeId(3) });
              isStale =
                got.status === 'ok' && got.response.header.revision < run.state(1).store.currentRevision;
              return got;
            },
          }),
        ),
      );
      run.until(() => run.state(1).store.currentRevision > 1);
      run.nemesis.release(run.nemesis.clientEndpoints, [3]);
      run.nemesis.release([3], run.nemesis.clientEndpoints);
      run.sleep(1000);
      return isStale;
    },
  },
  {
    condition: 'the reads of lease-handovers get no response until after the lease’s deadline',
    etcd: { members: 1 },
    scenario: { check: checkLeaseLifetimes },
    reach(run) {
      run.electFirst();
      run.start((client) => expireOneLease(client, 'a', 2));
      return failReads(run, leaseLifetimeMsMax(2));
    },
  },
  {
    condition: 'the reads of lease-holders get no response until after the lease’s deadline',
    etcd: { members: 1 },
    scenario: { windDownMs: leaseWindDownMs, check: checkLeaseHolders },
    reach(run) {
      run.electFirst();
      run.start(leaseHolders());
      return failReads(run, leaseWindDownMs);
    },
  },
  {
    condition: 'more elections than lease-handovers plans keep a lease alive',
    scenario: { check: checkLeaseLifetimes },
    reach(run) {
      const { nemesis } = run;
      run.electFirst();
      run.start((client) => expireOneLease(client, 'a', 2));
      for (let ms = 0; ms < leaseLifetimeMsMax(2) + 2000; ms += 1500) {
        run.sleep(1500);
        nemesis.sendAdmin('moveLeader', (nemesis.leader() % 3) + 1, nemesis.leader());
      }
      return run.state(1).lessor.list().length === 1;
    },
  },
  {
    condition: 'a watcher of recipe-discovery is far behind, with the knobs that slow watchers most',
    etcd: {
      ...recipeDiscovery.machines.etcd.options,
      members: 1,
      knobs: { watchSyncIntervalMs: 1000, watchBatchRevisionsMax: 1 },
    },
    scenario: {
      clients: 2,
      windDownMs: 40_000,
      ...(recipeDiscovery.check && { check: recipeDiscovery.check }),
    },
    reach(run) {
      run.electFirst();
      for (const client of [1, 2]) run.start(discoveryWorkload(), client);
      run.sleep(1000);
      run.nemesis.partitionClient(2);
      run.until(() => run.state(1).store.currentRevision >= 40);
      const responses = () => run.cluster.history.watches.flatMap((watch) => watch.responses).length;
      const before = responses();
      run.recover();
      return responses() - before >= 30;
    },
  },
  {
    condition: 'returning-machines is to remove the last member',
    etcd: { members: 1 },
    reach(run) {
      const script = returningMachines.nemesis;
      if (typeof script !== 'function') return false;
      const others = vi.spyOn(run.nemesis, 'others').mock.results;
      const runner = new ScriptRunner(script(run.nemesis));
      for (let wait = runner.wake(0); wait !== null; wait = runner.wake(run.nemesis.nowNs))
        run.sleep(wakeDelayNs(wait) / nsPerMs);
      return others.some((result) => result.type === 'return' && result.value.length === 0);
    },
  },
]);
