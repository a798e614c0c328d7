/**
 * Clients that hold a leased key and check its lifetime against their own clocks. The key must not be deleted
 * early, and must be deleted soon after the last renewal once faults stop.
 */
import type { LeaseKeeper } from '../../core/client/api.ts';
import { bytes } from '../../core/client/keys.ts';
import type { LeaseId } from '../../core/store/mvcc/revision.ts';
import { timingOf } from '../../sim/services/etcd/invariants/timing.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { msg, type StructuredMessage } from '../../sim/base/message.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import { clientLogs } from './client_logs.ts';

interface HeldLease {
  readonly key: string;
  readonly lease: LeaseId;
  readonly ttl: number;
  /** The revision at which the leased key was written. */
  readonly revision: number;
}

/**
 * Once faults stop, an unrenewed lease must expire within its TTL plus this time, which covers an election,
 * the new leader's extension of all leases, and the expiry scan.
 */
const graceMs = (roundMs: number): number => 3 * roundMs + 5000;
/** The longest TTL in this workload, in seconds. */
const longestTtl = 6;
export const leaseWindDownMs = 2 * longestTtl * 1000 + 2 * graceMs(timingOf().roundMs);

interface LeaseHolderOptions {
  /**
   * How fast members' clocks may run, in parts per million. A lease may expire that much earlier than its
   * client expects.
   */
  readonly clockFastPpm: number;
}

/**
 * Each client puts a leased key, renews the lease while checking that the key exists, then stops renewing and
 * waits for the key to be deleted.
 */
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
    yield* awaitExpiry(client, held);
  }
}

function* take({ etcd, random }: WorkloadClient, key: string): Script<HeldLease | null> {
  const granted = yield* etcd.leaseGrant(random.between(2, longestTtl));
  if (granted.status !== 'ok') return null;
  const { ID: lease, TTL: ttl } = granted.response;
  const put = yield* etcd.put(bytes(key), bytes('held'), { lease });
  return put.status === 'ok' ? { key, lease, ttl, revision: put.response.header.revision } : null;
}

/**
 * Renews the lease for a while. The key must exist for as long as the client may assume that it holds the
 * lease.
 */
function* keep(
  client: WorkloadClient,
  { key, lease, ttl, revision }: HeldLease,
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
    // The key is missing. Report that only if the lease cannot have expired yet and the response is at least
    // as new as the put, because a serializable read may come from a member that has not applied the put.
    if ((yield* etcd.now()) < before.untilNs - soonerNs && got.response.header.revision >= revision)
      client.log('vanished', { key, lease: String(lease) });
    break;
  }
  yield* keeper.stop();
}

/**
 * Waits until the key is deleted. The deadline starts only when faults stop, because elections can extend a
 * lease indefinitely.
 */
function* awaitExpiry(client: WorkloadClient, { key, lease, ttl }: HeldLease): Script {
  const { etcd } = client;
  let quietSinceNs = -1;
  for (;;) {
    yield* client.sleep(300);
    if (client.over && quietSinceNs < 0) quietSinceNs = yield* etcd.now();
    const waitedNs = quietSinceNs < 0 ? 0 : (yield* etcd.now()) - quietSinceNs;
    const got = yield* etcd.get(bytes(key));
    if (got.status === 'ok' && got.response.count === 0) {
      client.log('gone', { key });
      return;
    }
    // Only a successful read proves that the key exists, and only as of the time that the read was sent.
    if (got.status === 'ok' && waitedNs > (ttl * 1000 + graceMs(client.roundMs)) * 1_000_000) {
      client.log('immortal', { key, lease: String(lease) });
      return;
    }
  }
}

function describeLifetime(client: number, topic: string, data: unknown): StructuredMessage {
  const { key = '', lease = null } = (data ?? {}) as { readonly key?: string; readonly lease?: string };
  const state =
    topic === 'immortal'
      ? msg('workload/key-outlives', 'still there after its lease was due')
      : msg('workload/key-vanished', 'gone before its lease was due');
  const message = msg('workload/wrong-lease-lifetime', 'c{client} found the key {key} {state}', {
    client,
    key,
    state,
  });
  return { ...message, fields: { ...message.fields, topic, lease } };
}

export function checkLeaseHolders(observed: WorkloadRecord): readonly PropertyReport[] {
  const about = (topic: string): PropertyReport['violations'] =>
    clientLogs(observed, topic).map(({ client, data, ns }) => ({
      ...describeLifetime(client, topic, data),
      atNs: ns,
    }));
  const gone = about('gone').length;
  return [
    {
      id: 'lease/holder-keeps-lease',
      scope: 'etcd:leases',
      guarantee: 'A lease’s keys exist as long as it is renewed within its TTL (etcd API, Lease).',
      detail: msg('workload/leases-held', '{count} leases were held', { count: gone }),
      violations: about('vanished'),
    },
    {
      id: 'lease/holder-sees-expiry',
      kind: 'liveness',
      scope: 'etcd:leases',
      guarantee: 'A lease expires once renewals and elections stop (etcd API, Lease).',
      detail: msg('workload/leases-ended', '{count} leases expired', { count: gone }),
      violations: about('immortal'),
    },
  ];
}
