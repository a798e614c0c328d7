import { describe, expect, it } from 'vitest';
import type { ClientRequest } from '../../../core/api/rpcs.ts';
import { nodeId } from '../../../core/base/ids.ts';
import type { EtcdClient, KeeperState, Outcome, Task } from '../../../core/client/api.ts';
import { bytes } from '../../../core/client/keys.ts';
import type { Cluster } from '../../../sim/services/etcd/builtin/cluster.ts';
import { eventsOfKind } from '../../../sim/trace/trace.ts';
import type { Script } from '../../../sim/world/script.ts';
import { finish, runMs, simulated, storeOf } from './simulated.ts';
import { openCluster } from '../../sim/services/etcd/open_cluster.ts';

const key = bytes('k');

/** A cluster that has a leader and a cluster version. */
function ready(seed: string, clients = 2): Cluster {
  const cluster = simulated(seed, clients);
  finish(cluster, 1, function* ({ etcd }) {
    while ((yield* etcd.put(bytes('ready'), bytes('1'))).status !== 'ok') yield* etcd.sleep(50);
  });
  return cluster;
}

function* granted(etcd: EtcdClient, ttlSeconds: number): Task<bigint> {
  const lease = yield* etcd.leaseGrant(ttlSeconds);
  if (lease.status !== 'ok') throw new Error(lease.message);
  yield* etcd.put(key, bytes('1'), { lease: lease.response.ID });
  return lease.response.ID;
}

function keyIsThere(cluster: Cluster): boolean {
  const store = storeOf(cluster);
  return store.pairAt(key, store.currentRevision) !== undefined;
}

describe('a lease that is kept alive', () => {
  it('survives leader crashes for many times its TTL', { tags: 'slow' }, () => {
    const cluster = ready('kept');
    let state: KeeperState | null = null;
    const holder = cluster.clients[1];
    holder?.start(
      (function* ({ etcd }): Script {
        const lease = yield* granted(etcd, 4);
        const keeper = yield* etcd.keepAlive(lease, 4);
        for (;;) {
          yield* etcd.sleep(50);
          state = yield* keeper.state();
        }
      })(holder.workloadClient),
    );
    for (let round = 0; round < 3; round++) {
      runMs(cluster, 4000);
      const member = cluster.leader();
      // Like clientv3, the client would go on renewing on a member that has not closed its connection.
      cluster.injector.apply({ kind: 'crash', member, mode: 'drop', closes: true });
      runMs(cluster, 3000);
      cluster.injector.apply({ kind: 'restart', member });
    }
    runMs(cluster, 4000);
    expect(state).toMatchObject({ kind: 'kept' });
    expect(keyIsThere(cluster)).toBe(true);
    holder?.stop();
    runMs(cluster, 9000);
    expect(keyIsThere(cluster)).toBe(false);
  });

  it(
    'is relied on only until the cluster may revoke it, if the client is partitioned',
    { tags: 'slow' },
    () => {
      const cluster = ready('lost');
      let [untilNs, lostNs] = [0, 0];
      const holder = cluster.clients[1];
      holder?.start(
        (function* ({ etcd }): Script {
          const keeper = yield* etcd.keepAlive(yield* granted(etcd, 4), 4);
          let state = yield* keeper.state();
          for (; state.kind === 'kept'; state = yield* keeper.state()) {
            ({ untilNs } = state);
            yield* keeper.lost(100);
          }
          expect(state).toEqual({ kind: 'lost', reason: 'silent' });
          lostNs = yield* etcd.now();
        })(holder.workloadClient),
      );
      runMs(cluster, 6000);
      const client = cluster.clusterState.world.endpointOfClient(2);
      cluster.injector.apply({ kind: 'partition', from: [client], to: [1, 2, 3] });
      while (keyIsThere(cluster)) runMs(cluster, 50);
      expect(untilNs).toBeLessThanOrEqual(cluster.clusterState.scheduler.nowNs);
      runMs(cluster, 1100);
      expect(lostNs).toBeGreaterThan(untilNs);
      expect(lostNs).toBeLessThan(untilNs + 1_100_000_000);
    },
  );
});

/** Sends each request and throws unless it succeeds. */
function* mustAll(etcd: EtcdClient, requests: readonly ClientRequest[]): Task {
  for (const request of requests) {
    const outcome: Outcome = yield* etcd.call(request);
    if (outcome.status !== 'ok') throw new Error(`${request.kind}: ${outcome.message}`);
  }
}

const [root, secret] = [bytes('root'), bytes('secret')];

describe('an authenticated client', () => {
  it('keeps working, with its watches, when a member loses its token', { tags: 'long' }, () => {
    const cluster = ready('auth');
    const received: number[] = [];
    let last: Outcome<unknown> | null = null;
    finish(cluster, 1, ({ etcd }) =>
      mustAll(etcd, [
        { kind: 'user_add', user_add: { name: root, password: secret } },
        { kind: 'role_add', role_add: { name: root } },
        { kind: 'user_grant_role', user_grant_role: { user: root, role: root } },
        { kind: 'auth_enable', auth_enable: {} },
      ]),
    );
    finish(cluster, 2, function* ({ etcd }) {
      last = yield* etcd.put(key, bytes('0'));
    });
    expect(last).toMatchObject({ status: 'fail', message: 'etcdserver: user name is empty' });
    const client = cluster.clients[1];
    client?.start(
      (function* ({ etcd }): Script {
        yield* etcd.authenticate(root, secret);
        const watch = yield* etcd.watch({ key });
        for (;;) {
          last = yield* etcd.put(key, bytes('1'));
          const update = yield* watch.next(100);
          yield* etcd.sleep(20);
          if (update?.kind === 'canceled') throw new Error(update.reason);
          if (update?.kind === 'events') received.push(...update.events.map(({ kv }) => kv.mod_revision));
        }
      })(client.workloadClient),
    );
    for (let round = 0; round < 3; round++) {
      runMs(cluster, 2000);
      cluster.injector.apply({ kind: 'crash', member: round + 1, mode: 'keep' });
      runMs(cluster, 200);
      cluster.injector.apply({ kind: 'restart', member: round + 1 });
      runMs(cluster, 4000);
      expect(last).toMatchObject({ status: 'ok' });
    }
    expect(received.length).toBeGreaterThan(100);
    received.forEach((revision, i) => expect(revision).toBe((received[0] ?? 0) + i));
    const { trace } = cluster.clusterState;
    const signIns = eventsOfKind(trace, 'invoke').filter((row) =>
      trace.text(row, 3).includes('authenticate'),
    );
    // The script called `authenticate` only once, so any further call is the client signing in again
    // automatically.
    expect(signIns.length).toBeGreaterThan(1);
  });
});

describe('reads', () => {
  it('on a partitioned member fail if linearizable and are stale if serializable', () => {
    const cluster = ready('reads');
    const member = [1, 2, 3].find((each) => each !== cluster.leader()) ?? 0;
    const others = [1, 2, 3].filter((each) => each !== member);
    finish(cluster, 1, function* ({ etcd }) {
      yield* etcd.put(key, bytes('old'));
      yield* etcd.sleep(200);
    });
    cluster.injector.apply({ kind: 'partition', from: [member], to: others });
    cluster.injector.apply({ kind: 'partition', from: others, to: [member] });
    finish(cluster, 1, function* ({ etcd }) {
      for (;;) {
        const put = yield* etcd.put(key, bytes('new'));
        if (put.status === 'ok') break;
      }
      const endpoint = nodeId(member);
      const stale = yield* etcd.get(key, { endpoint, serializable: true });
      expect(stale.status === 'ok' && stale.response.kvs[0]?.value).toBe('old');
      const none = yield* etcd.get(key, { endpoint });
      expect(none.status).toBe('fail');
      const fresh = yield* etcd.get(key, { endpoint: nodeId(others[0] ?? 0) });
      expect(fresh.status === 'ok' && fresh.response.kvs[0]?.value).toBe('new');
    });
  });
});

describe('a running machine that is not a member', () => {
  it('refuses connections, so a client that starts there fails over', () => {
    const { cluster } = openCluster({ seed: 'stranger', spares: 1, clients: 4 });
    runMs(cluster, 4000);
    cluster.injector.apply({ kind: 'restart', member: 4 });
    runMs(cluster, 500);
    expect(cluster.isUp(4)).toBe(true);
    finish(cluster, 4, function* ({ etcd }) {
      expect(yield* etcd.put(key, bytes('1'))).toMatchObject({ status: 'ok' });
      const outcome = yield* etcd.get(key, { endpoint: nodeId(4) });
      expect(outcome).toMatchObject({ status: 'fail', message: 'connection refused' });
    });
  });
});
