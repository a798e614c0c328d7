/**
 * Workloads for leases that outlive their leaders. Each leader change may extend a lease by a bounded amount.
 * `leaseLifetimeMsMax` computes the resulting limit, and `checkLeaseLifetimes` enforces it.
 */
import { bytes, prefixRange } from '../../core/client/keys.ts';
import { timingOf } from '../../sim/services/etcd/invariants/timing.ts';
import type { Workload, WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { msg } from '../../sim/base/message.ts';
import type { PropertyReport } from '../../sim/trace/violation.ts';
import { clientLogs } from './client_logs.ts';

/**
 * The minimum interval between a scenario's leadership transfers. Triggered faults may cause additional
 * elections.
 */
export const handOverMs = 6000;
/**
 * How much one leader change may extend a lease. It is the sum of:
 *
 * - the time since the last checkpoint (the checkpoint interval must be 1 s)
 * - the election timeout, by which a new leader extends all leases
 * - the time without a leader
 */
const changeCostMs = 3500;
const noticeMs = 1500;

/** Returns the maximum lifetime of an unrenewed lease when the leader changes every `handOverMs`. */
export function leaseLifetimeMsMax(ttlSeconds: number): number {
  const lostShare = changeCostMs / handOverMs;
  return Math.ceil((ttlSeconds * 1000 + changeCostMs + noticeMs) / (1 - lostShare));
}

/**
 * Returns whether an unrenewed lease lived too long. Each election beyond the scheduled leadership transfers
 * extends the limit by `handOverMs`. `changeCostMs` assumes default rounds, so longer ones extend it too.
 */
function hasOutlived(ttlSeconds: number, livedMs: number, elections: number, roundMs: number): boolean {
  const unplanned = Math.max(0, elections - Math.ceil(livedMs / handOverMs));
  const slowerMs = elections * 3 * (roundMs - timingOf().roundMs);
  return livedMs > leaseLifetimeMsMax(ttlSeconds) + unplanned * handOverMs + slowerMs;
}

/** Lets leases expire one at a time, each with several keys. */
export function leasesOneByOne(): Workload {
  return function* workload(client): Script {
    for (let count = 1; !client.over; count++) {
      yield* expireOneLease(client, `one/c${client.number}.${count}`, client.random.pick([2, 5, 11]));
    }
  };
}

/** Lets several leases expire at the same time. */
export function leasesTogether(): Workload {
  return function* workload(client): Script {
    for (let count = 1; !client.over; count++) {
      const held: HeldLease[] = [];
      for (let i = 1; i <= together; i++) {
        const one = yield* hold(client, `together/c${client.number}.${count}.${i}`, 2);
        if (one !== null) held.push(one);
      }
      for (const one of held) yield* waitForEnd(client, one);
    }
  };
}

/**
 * Renews leases just before they expire. Each successful renewal is followed at once by a second one, whose
 * response shows whether the first really extended the lease.
 */
export function lateRenewals(): Workload {
  return function* workload(client): Script {
    const { etcd, random } = client;
    while (!client.over) {
      const granted = yield* etcd.leaseGrant(3);
      if (granted.status !== 'ok') {
        yield* client.sleep(100);
        continue;
      }
      const { ID: lease, TTL: ttl } = granted.response;
      let times = random.between(1, 4);
      for (; times > 0; times--) {
        yield* client.sleep(ttl * 1000 - random.between(50, 400));
        const renewed = yield* etcd.leaseKeepAlive(lease);
        if (renewed.status !== 'ok' || renewed.response.TTL <= 0) break;
        yield* etcd.leaseKeepAlive(lease);
      }
    }
  };
}

/** Watches all leased keys, so that the history records the revision and keys of every expiry. */
export function expiryWatcher(): Workload {
  return function* workload(client): Script {
    yield* client.etcd.watch(prefixRange(bytes(prefix)));
    while (!client.over) yield* client.sleep(1000);
  };
}

const prefix = 'held/';
/** The number of leases per client that expire together. */
const together = 8;

interface HeldLease {
  readonly key: string;
  readonly lease: bigint;
  readonly ttlSeconds: number;
  readonly grantedNs: number;
  /** The Raft term in which the lease was granted. */
  readonly term: number;
}

/** Attaches two keys to a new lease and does not renew it. Returns null if the grant fails. */
function* hold(client: WorkloadClient, name: string, ttlSeconds: number): Script<HeldLease | null> {
  const { etcd } = client;
  const granted = yield* etcd.leaseGrant(ttlSeconds);
  if (granted.status !== 'ok') {
    yield* client.sleep(100);
    return null;
  }
  const grantedNs = yield* etcd.now();
  // A member raises a TTL that is short for its election timeout.
  const { ID: lease, TTL } = granted.response;
  for (const end of ['z', 'a']) yield* etcd.put(bytes(`${prefix}${name}/${end}`), bytes('held'), { lease });
  return {
    key: `${prefix}${name}/a`,
    lease,
    ttlSeconds: TTL,
    grantedNs,
    term: granted.response.header.raft_term,
  };
}

/** Polls an unrenewed lease's key and records whether it expired in time. */
function* waitForEnd(client: WorkloadClient, { key, lease, ttlSeconds, grantedNs, term }: HeldLease): Script {
  const { etcd } = client;
  for (;;) {
    const sentMs = Math.floor(((yield* etcd.now()) - grantedNs) / 1_000_000);
    const got = yield* etcd.get(bytes(key));
    const livedMs = Math.floor(((yield* etcd.now()) - grantedNs) / 1_000_000);
    if (got.status === 'ok' && got.response.count === 0) {
      client.log('ended', { key, livedMs });
      return;
    }
    // Only a successful read proves that the key exists, and only as of the time that the read was sent.
    if (
      got.status === 'ok' &&
      hasOutlived(ttlSeconds, sentMs, got.response.header.raft_term - term, client.roundMs)
    ) {
      client.log('outlived', { key, lease: String(lease), ttlSeconds, livedMs: sentMs });
      return;
    }
    yield* client.sleep(300);
  }
}

export function* expireOneLease(client: WorkloadClient, name: string, ttlSeconds: number): Script {
  const held = yield* hold(client, name, ttlSeconds);
  if (held !== null) yield* waitForEnd(client, held);
}

export function checkLeaseLifetimes(observed: WorkloadRecord): readonly PropertyReport[] {
  const outlived = clientLogs<{ key: string; lease: string; ttlSeconds: number; livedMs: number }>(
    observed,
    'outlived',
  );
  return [
    {
      id: 'lease/holder-sees-expiry',
      kind: 'liveness',
      scope: 'etcd:leases',
      guarantee:
        'With checkpoints, a lease that is not renewed expires despite leader changes. Each change adds at most one checkpoint interval and one election (etcd, lease checkpoints).',
      detail: msg('workload/leases-ended', '{count} leases expired', {
        count: clientLogs(observed, 'ended').length,
      }),
      violations: outlived.map(({ client, data: { key, lease, ttlSeconds, livedMs }, ns }) => ({
        ...msg(
          'workload/lease-outlived',
          'lease {lease} has a TTL of {ttlSeconds} s, but {livedSeconds} s after the grant, c{client} still found its key {key}',
          { lease, ttlSeconds, client, key, livedSeconds: livedMs / 1000 },
        ),
        atNs: ns,
      })),
    },
  ];
}
