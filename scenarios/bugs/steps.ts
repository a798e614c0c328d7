/** Steps that several scripts of planted bugs share. */
import { nodeId } from '../../core/base/ids.ts';
import { bytes } from '../../core/client/keys.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import type { EtcdNemesis } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';

/** Puts until it is acknowledged; returns the revision. Before the first leader nobody takes it. */
export function* surelyPut(client: WorkloadClient, key: string, value = 'x'): Script<number> {
  for (;;) {
    const put = yield* client.etcd.put(bytes(key), bytes(value));
    if (put.status === 'ok') return put.response.header.revision;
    yield* client.sleep(50);
  }
}

/** One key after another; returns the last revision. */
export function* surelyPutAll(client: WorkloadClient, keys: readonly string[]): Script<number> {
  let revision = 0;
  for (const key of keys) revision = yield* surelyPut(client, key);
  return revision;
}

/** Writes the same key over and over. */
export function* keepPutting(client: WorkloadClient, key: string, pauseMs: number): Script {
  for (let count = 1; ; count++) {
    yield* surelyPut(client, key, String(count));
    yield* client.sleep(pauseMs);
  }
}

/** Goes on when somebody has put the key. */
export function* untilThere(client: WorkloadClient, key: string): Script {
  for (;;) {
    const got = yield* client.etcd.get(bytes(key));
    if (got.status === 'ok' && got.response.count > 0) return;
    yield* client.sleep(50);
  }
}

export function* nothing(): Script {
  // The schedule is in the clients' requests alone.
}

/** By then a leader has been elected and every member serves clients. */
export const servingMs = 2500;

/** Waits for a time of the run. */
export function* untilMs(client: WorkloadClient, ms: number): Script {
  const left = ms - (yield* client.etcd.now()) / 1_000_000;
  if (left > 0) yield* client.sleep(left);
}

/** One member cuts free pages out of its database. */
export function* defragment({ etcd }: WorkloadClient, member: number): Script {
  yield* etcd.defragment(nodeId(member), { timeoutMs: 1000 });
}

/** Puts one new key after another, `count` of them. */
export function* putNew({ etcd }: WorkloadClient, prefix: string, count: number, value = 'x'): Script {
  for (let i = 1; i <= count; i++) yield* etcd.put(bytes(`${prefix}${i}`), bytes(value));
}

/** Writes the same key over and over. The first client stays with n1, for every member serves clients by then. */
export function writer(key: string, pauseMs: number): Workload {
  return function* (client): Script {
    yield* client.sleep(servingMs);
    yield* keepPutting(client, key, pauseMs);
  };
}

/** A follower other than n1, at which the first client began. */
export function* pickFollower(story: EtcdNemesis): Script<number> {
  yield* story.sleep(servingMs + 500);
  return story.followers().find((member) => member !== 1) ?? 0;
}

/** Waits until the member has ended at an armed place, and starts it again a moment later. */
export function* restartWhenEnded(story: EtcdNemesis, member: number): Script {
  yield* story.until(() => !story.isUp(member), 3000);
  yield* story.sleep(100);
  story.restart(member);
}

/** An expiry is noticed every half second, and its revoke tried again every three. */
const graceMs = 8000;

/** A key with a lease of its own, or null if that did not work. */
export function* hold(client: WorkloadClient, key: string, ttlSeconds: number): Script<bigint | null> {
  const granted = yield* client.etcd.leaseGrant(ttlSeconds);
  if (granted.status !== 'ok') return null;
  const { ID: lease } = granted.response;
  const put = yield* client.etcd.put(bytes(key), bytes('held'), { lease });
  return put.status === 'ok' ? lease : null;
}

/** Waits until a key that was held is gone, or has been there for too long, and writes down which. */
export function* letGo(client: WorkloadClient, key: string, ttlSeconds: number): Script {
  const endNs = (yield* client.etcd.now()) + (ttlSeconds * 1000 + graceMs) * 1_000_000;
  while ((yield* client.etcd.now()) < endNs) {
    const got = yield* client.etcd.get(bytes(key));
    if (got.status === 'ok' && got.response.count === 0) {
      client.note('gone', { key });
      return;
    }
    yield* client.sleep(300);
  }
  client.note('immortal', { key });
}

/** Holds a key by a lease and does not renew it. */
export function* holdAndLetGo(client: WorkloadClient, key: string, ttlSeconds: number): Script {
  while ((yield* hold(client, key, ttlSeconds)) === null) yield* client.sleep(100);
  yield* letGo(client, key, ttlSeconds);
}

export const key = 'x';

/**
 * One key. The first `writers` clients write it, each its own values; all others read it. With twice as many clients as members, every
 * member has a writer and a reader who begin with it.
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
