/**
 * Clients that hold a key by a lease, and judge by their own clocks what became of it: it must not end before its time, and must go soon
 * after the last renewal once all is well.
 */
import type { LeaseKeeper } from '../../core/client/api.ts';
import { bytes } from '../../core/client/keys.ts';
import type { LeaseId } from '../../core/store/mvcc/revision.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import type { Observed } from '../../sim/run/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { msg } from '../../sim/base/message.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';

interface Held {
  readonly key: string;
  readonly lease: LeaseId;
  readonly ttl: number;
  /** Of the put. */
  readonly revision: number;
}

/** After the faults, a lease that nobody renews ends within its time, extended by an election, and the time to notice. */
const graceMs = 8000;
/** No lease of this load lasts longer, and at most so many elections extend it at the end. */
const longestTtl = 6;
export const leaseWindDownMs = 2 * longestTtl * 1000 + 2 * graceMs;

interface LeaseHolderOptions {
  /** By how much members' clocks may run fast, in parts per million: a lease may end that much sooner than its client counts. */
  readonly clockFastPpm: number;
}

/** Clients that hold a key by a lease: they renew it, look whether it is still there, let go, and look whether it goes. */
export function leaseHolders(options: LeaseHolderOptions = { clockFastPpm: 0 }): Workload {
  return (client) => holdLeases(client, options);
}

function* holdLeases(client: WorkloadClient, options: LeaseHolderOptions): Script {
  for (let count = 1; !client.over; count++) {
    const held = yield* take(client, `lease/c${client.number}.${count}`);
    if (held === null) {
      yield* client.sleep(100);
      continue;
    }
    yield* keep(client, held, options);
    yield* letGo(client, held);
  }
}

function* take({ etcd, random }: WorkloadClient, key: string): Script<Held | null> {
  const granted = yield* etcd.leaseGrant(random.between(2, longestTtl));
  if (granted.status !== 'ok') return null;
  const { ID: lease, TTL: ttl } = granted.response;
  const put = yield* etcd.put(bytes(key), bytes('held'), { lease });
  return put.status === 'ok' ? { key, lease, ttl, revision: put.response.header.revision } : null;
}

/** Renews for a while. As long as the client may believe that it holds the lease, nobody may find the key gone. */
function* keep(
  client: WorkloadClient,
  { key, lease, ttl, revision }: Held,
  { clockFastPpm }: LeaseHolderOptions,
): Script {
  const { etcd, random } = client;
  const soonerNs = ttl * 1000 * clockFastPpm;
  const keeper: LeaseKeeper = yield* etcd.keepAlive(lease, ttl);
  const endNs = (yield* etcd.now()) + random.between(1000, 9000) * 1_000_000;
  while (!client.over && (yield* etcd.now()) < endNs) {
    yield* client.sleep(random.between(20, 600));
    const before = yield* keeper.state();
    if (before.kind !== 'kept') break;
    const got = yield* etcd.get(bytes(key), { serializable: random.chance(1, 4) });
    if (got.status !== 'ok' || got.response.count > 0) continue;
    // A serializable read may be answered by a member that has not heard of the put yet.
    if ((yield* etcd.now()) < before.untilNs - soonerNs && got.response.header.revision >= revision)
      client.note('vanished', { key, lease: String(lease) });
    break;
  }
  yield* keeper.stop();
}

/** Waits until the key is gone. While there are faults, elections may extend it without end. */
function* letGo(client: WorkloadClient, { key, lease, ttl }: Held): Script {
  const { etcd } = client;
  let quietSinceNs = -1;
  for (;;) {
    yield* client.sleep(300);
    if (client.over && quietSinceNs < 0) quietSinceNs = yield* etcd.now();
    const waitedNs = quietSinceNs < 0 ? 0 : (yield* etcd.now()) - quietSinceNs;
    const got = yield* etcd.get(bytes(key));
    if (got.status === 'ok' && got.response.count === 0) {
      client.note('gone', { key });
      return;
    }
    // Only an answer shows that the key is there, and only for the time at which it was asked for.
    if (got.status === 'ok' && waitedNs > (ttl * 1000 + graceMs) * 1_000_000) {
      client.note('immortal', { key, lease: String(lease) });
      return;
    }
  }
}

export function judgeLeases({ notes }: Observed): readonly PropertyReport[] {
  const about = (topic: string): PropertyReport['violations'] =>
    notes
      .filter((note) => note.topic === topic)
      .map(({ client, data, ns }) => ({
        ...msg('workload/wrong-lease-lifetime', 'c{client}: {topic}: {data}', {
          client,
          topic,
          data: JSON.stringify(data),
        }),
        atNs: ns,
      }));
  const gone = about('gone').length;
  return [
    {
      id: 'lease/holder-keeps-lease',
      guarantee:
        'As long as a lease was renewed within its time to live, its keys are there (etcd API, Lease).',
      detail: msg('workload/leases-held', '{count} leases were held', { count: gone }),
      violations: about('vanished'),
    },
    {
      id: 'lease/holder-sees-expiry',
      guarantee:
        'When nobody renews it any more and nobody is elected any more, a lease ends (etcd API, Lease).',
      detail: msg('workload/leases-ended', '{count} leases ended', { count: gone }),
      violations: about('immortal'),
    },
  ];
}
