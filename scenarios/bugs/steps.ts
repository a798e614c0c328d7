/** Steps shared by the scripts of several injected bugs. */
import { nodeId } from '../../core/base/ids.ts';
import { bytes } from '../../core/client/keys.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { EtcdNemesis } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { pinToOwnMember } from '../workloads/pinned.ts';
import { untilMs } from '../workloads/timetable.ts';

/** Retries a put until it succeeds, and returns its revision. */
export function* putUntilOk(client: WorkloadClient, key: string, value = 'x'): Script<number> {
  for (;;) {
    const put = yield* client.etcd.put(bytes(key), bytes(value));
    if (put.status === 'ok') return put.response.header.revision;
    yield* client.sleep(50);
  }
}

/** Puts the keys in order, with retries, and returns the last revision. */
export function* putAllUntilOk(client: WorkloadClient, keys: readonly string[]): Script<number> {
  let revision = 0;
  for (const key of keys) revision = yield* putUntilOk(client, key);
  return revision;
}

/** Writes the same key over and over. */
export function* keepPutting(client: WorkloadClient, key: string, pauseMs: number): Script {
  for (let count = 1; ; count++) {
    yield* putUntilOk(client, key, String(count));
    yield* client.sleep(pauseMs);
  }
}

/** Polls until the key exists. */
export function* waitForKey(client: WorkloadClient, key: string): Script {
  for (;;) {
    const got = yield* client.etcd.get(bytes(key));
    if (got.status === 'ok' && got.response.count > 0) return;
    yield* client.sleep(50);
  }
}

export function* noFaults(): Script {
  // No faults: the clients' requests alone reproduce the bug.
}

/** By this time a leader is elected and every member serves clients. */
export const servingMs = 2500;

/** Defragments one member's database. */
export function* defragment({ etcd }: WorkloadClient, member: number): Script {
  yield* etcd.defragment(nodeId(member), { timeoutMs: 1000 });
}

/** Puts `count` new keys in sequence. */
export function* putNew({ etcd }: WorkloadClient, prefix: string, count: number, value = 'x'): Script {
  for (let i = 1; i <= count; i++) yield* etcd.put(bytes(`${prefix}${i}`), bytes(value));
}

/** Writes the same key repeatedly through the client's own member, once every member serves clients. */
export function writer(key: string, pauseMs: number): Workload {
  return function* (client): Script {
    yield* pinToOwnMember(client);
    yield* untilMs(client, servingMs);
    yield* keepPutting(client, key, pauseMs);
  };
}

/**
 * Waits until the cluster serves clients, then returns a follower other than n1. So its faults do not
 * disturb a client that is pinned to n1.
 */
export function* pickFollower(nemesis: EtcdNemesis): Script<number> {
  yield* untilMs(nemesis, servingMs + 500);
  return nemesis.followers().find((member) => member !== 1) ?? 0;
}

/** Waits up to 3 s for the member to crash at an armed failpoint, and restarts it 100 ms later. */
export function* restartAfterCrash(nemesis: EtcdNemesis, member: number): Script {
  yield* nemesis.until(() => !nemesis.isUp(member), 3000);
  yield* nemesis.sleep(100);
  nemesis.restart(member);
}

/**
 * How long after its TTL a lease may still exist. The leader scans for expired leases only every 500 ms, and
 * retries a revoke every 3 s.
 */
const graceMs = 8000;

/** Puts a key attached to a new lease. Returns the lease id, or null on failure. */
export function* putWithLease(
  client: WorkloadClient,
  key: string,
  ttlSeconds: number,
): Script<bigint | null> {
  const granted = yield* client.etcd.leaseGrant(ttlSeconds);
  if (granted.status !== 'ok') return null;
  const { ID: lease } = granted.response;
  const put = yield* client.etcd.put(bytes(key), bytes('held'), { lease });
  return put.status === 'ok' ? lease : null;
}

/**
 * Polls a leased key. Logs `gone` if the key is deleted within the TTL plus `graceMs`, and `immortal`
 * otherwise.
 */
export function* awaitExpiry(client: WorkloadClient, key: string, ttlSeconds: number): Script {
  const endNs = (yield* client.etcd.now()) + (ttlSeconds * 1000 + graceMs) * 1_000_000;
  while ((yield* client.etcd.now()) < endNs) {
    const got = yield* client.etcd.get(bytes(key));
    if (got.status === 'ok' && got.response.count === 0) {
      client.log('gone', { key });
      return;
    }
    yield* client.sleep(300);
  }
  client.log('immortal', { key });
}

/** Puts a leased key, never renews the lease, and waits for it to expire. */
export function* putAndAwaitExpiry(client: WorkloadClient, key: string, ttlSeconds: number): Script {
  while ((yield* putWithLease(client, key, ttlSeconds)) === null) yield* client.sleep(100);
  yield* awaitExpiry(client, key, ttlSeconds);
}

export const key = 'x';

/**
 * A workload on one key. The first `writers` clients write unique values, and the others read. With twice as
 * many clients as members, each member starts with one writer and one reader.
 */
export function oneRegister(writers: number, pauseMsMax = 25): Workload {
  return function* (client): Script {
    for (let written = 1; ; written++) {
      yield* client.sleep(1 + client.random.below(pauseMsMax));
      if (client.number > writers) yield* client.get(key);
      else yield* client.put(key, `c${client.number}.${written}`);
    }
  };
}
