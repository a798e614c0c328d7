/**
 * Clients that use all of etcd's API, as its tables declare it: reads in pages, sorted and filtered, compares of ranges, puts that keep a value or a
 * lease, renewals that come late, users, roles and permissions, watches from the past, now and the future.
 *
 * They are no stories of their own. In every story with ordinary traffic (`registers`, `etcdTraffic`) each client draws from the seed whether it does
 * this instead, `anyCallsPer100` says how often. A story whose meaning lies in what exactly its clients do has a workload of its own, and stays as
 * it is written. What they write are keys of their own, few and close together, so that they meet; they read and watch those of others, too. Their
 * answers are judged by what every history is held to (sim/checkers).
 */
import type { RequestOp } from '../../core/api/kv.ts';
import { type ClientRequest, isAuthRequest, type RequestKind, requestKinds } from '../../core/api/rpcs.ts';
import type { ByteString } from '../../core/base/bytes.ts';
import type { WatchHandle } from '../../core/client/api.ts';
import { bytes } from '../../core/client/keys.ts';
import { nsPerMs, nsPerSecond } from '../../core/limits.ts';
import type { LeaseId } from '../../core/store/mvcc/revision.ts';
import { revisionOf } from '../../sim/services/etcd/checkers/history/etcd_history.ts';
import {
  anyClientRequest,
  type AnyRequestOptions,
  anyWatchRequest,
} from '../../sim/services/etcd/any_request.ts';
import type { Workload } from '../../sim/services/etcd/scenario.ts';
import type { RandomStream } from '../../sim/world/random.ts';
import type { Script } from '../../sim/world/script.ts';
import { pickWeighted, Traffic, type TrafficOptions, type Weights } from './traffic.ts';

type Mix = Weights<RequestKind | 'watch' | 'auth'>;

/** Not among them: what stops members or shuts others out (members, alarms, auth as a whole), and what every story may not bear. */
const everything: Mix = {
  put: 20,
  range: 22,
  txn: 16,
  delete_range: 5,
  compact: 2,
  lease_grant: 4,
  lease_revoke: 1,
  lease_keep_alive: 5,
  lease_time_to_live: 3,
  lease_leases: 1,
  status: 1,
  hash_kv: 1,
  member_list: 1,
  watch: 10,
  auth: 9,
};

/**
 * Who does everything has little of anything. Some clients do one thing, and come to have dozens of watches or leases: only then have a member's tree
 * of ranges and its heap of times levels (Groce et al. 2012, Swarm Testing).
 */
const manyWatches: Mix = { watch: 3, put: 1 };
const manyLeases: Mix = { lease_grant: 5, lease_revoke: 2, put: 1 };
/** Its txns only read: those take no way through the log, and hardly any that is drawn is one. */
const manyReads: Mix = { txn: 3, put: 1 };
const mixes = [manyWatches, manyLeases, manyReads, ...Array.from({ length: 7 }, () => everything)];
const manyMax = 24;

/** What gives rights comes more often than what takes them, so that some add up. */
const givingKinds: readonly RequestKind[] = [
  'user_add',
  'role_add',
  'user_grant_role',
  'role_grant_permission',
];

/** Users, roles and their permissions, which can be had and changed while auth is off. */
export const authKinds: readonly RequestKind[] = [
  ...requestKinds.filter(
    (kind) => isAuthRequest({ kind }) && kind !== 'auth_enable' && kind !== 'auth_disable',
  ),
  ...givingKinds,
  ...givingKinds.slice(2),
  ...Array.from({ length: 6 }, () => 'role_grant_permission' as const),
];

const ttlSecondsMax = 5;
/** Ids of a client's own leases begin at its number times this. */
const leasesPerClient = 1000;

/** The workload, of whose clients some do this instead. */
export function amongAnyCalls(options: TrafficOptions, workload: Workload): Workload {
  return (client) =>
    client.random.fork('any calls').chance(options.anyCallsPer100, 100)
      ? new AnyCalls(client, options).run()
      : workload(client);
}

class AnyCalls extends Traffic {
  private compacted = 0;
  private readonly watches: WatchHandle[] = [];
  private readonly mix = this.random.fork('mix').pick(mixes);
  private readonly watchesMax =
    this.mix === manyWatches ? manyMax : this.random.fork('watches').pick([3, 3, 16]);
  private leases = 0;
  /** The last lease that it was granted, and when that ends unless it is renewed. */
  private lease: { readonly id: LeaseId; endNs: number } | null = null;
  private readonly values = [bytes('0'), bytes('1')];

  protected *next(): Script {
    const drawn = pickWeighted(this.random, this.mix);
    if (drawn === 'watch') yield* this.watch();
    else yield* this.ask(drawn === 'auth' ? this.random.pick(authKinds) : drawn);
  }

  private options(): AnyRequestOptions {
    const { random, client, lastRevision: revision, compacted, values } = this;
    const idOf = (owner: number, nth: number): LeaseId => BigInt(owner * leasesPerClient + nth);
    const others = idOf(random.between(1, 5), random.between(1, this.leases + 1));
    const leases = [
      idOf(client.number, this.leases),
      idOf(client.number, Math.max(1, this.leases - 1)),
      others,
    ];
    return { revision, compacted, values, leases };
  }

  private *ask(kind: RequestKind): Script {
    const { etcd } = this;
    // A new value among the last ones: some writes are told apart by their revisions alone.
    this.values.splice(0, 1, this.values[1] ?? bytes(''), bytes(this.value()));
    this.values.length = 2;
    const drawn = this.withLease(anyClientRequest(this.random, { kinds: [kind], ...this.options() }));
    const request = this.mix === manyReads ? this.onlyReading(drawn) : drawn;
    if (kind === 'lease_keep_alive') yield* this.untilLate();
    const callNs = yield* etcd.now();
    const outcome = yield* etcd.call(request);
    if (outcome.status !== 'ok') return;
    const { response } = outcome;
    this.heard(revisionOf(response) ?? 0);
    if (request.kind === 'compact') this.compacted = Math.max(this.compacted, request.compact.revision);
    if (response.kind === 'lease_grant') {
      const { ID: id, TTL } = response.lease_grant;
      this.lease = { id, endNs: callNs + TTL * nsPerSecond };
    }
  }

  private onlyReading(request: ClientRequest): ClientRequest {
    if (request.kind !== 'txn') return request;
    const read = (): RequestOp => {
      const drawn = anyClientRequest(this.random, { kinds: ['range'], ...this.options() });
      const { range } = drawn as Extract<RequestOp, { readonly kind: 'range' }>;
      return { kind: 'range', range: { ...range, serializable: this.random.chance(1, 2) } };
    };
    const { compare, success, failure } = request.txn;
    return { kind: 'txn', txn: { compare, success: success.map(read), failure: failure.map(read) } };
  }

  /** Most leases are new and end soon. */
  private withLease(request: ClientRequest): ClientRequest {
    const { random, client } = this;
    if (request.kind === 'lease_keep_alive' && this.lease !== null && random.chance(3, 4))
      return { kind: 'lease_keep_alive', lease_keep_alive: { ID: this.lease.id } };
    if (request.kind === 'lease_revoke' && this.mix === manyLeases) {
      const nth = Math.max(1, this.leases - random.below(manyMax));
      return { kind: 'lease_revoke', lease_revoke: { ID: BigInt(client.number * leasesPerClient + nth) } };
    }
    if (request.kind !== 'lease_grant') return request;
    const TTL = random.between(1, ttlSecondsMax);
    if (random.chance(1, 8)) return { kind: 'lease_grant', lease_grant: { ...request.lease_grant, TTL } };
    const ID = BigInt(client.number * leasesPerClient + ++this.leases);
    return { kind: 'lease_grant', lease_grant: { TTL, ID } };
  }

  /** Until its lease is about to end, or just has: what is renewed then may be on its way out. */
  private *untilLate(): Script {
    const { lease, random, client } = this;
    if (lease === null) return;
    const leftMs = Math.round((lease.endNs - (yield* this.etcd.now())) / nsPerMs);
    const waitMs = leftMs + random.between(-200, 700);
    if (waitMs > 0 && waitMs < 2000) yield* client.sleep(waitMs);
  }

  /** Opens one, asks one how far it is, or ends one. What they hear is written down, whether it is read or not. */
  private *watch(): Script {
    const { etcd, random, watches } = this;
    if (watches.length < this.watchesMax && random.chance(this.watchesMax - 1, this.watchesMax + 1)) {
      const request = anyWatchRequest(random, this.options());
      if (request.kind !== 'create') return;
      const { watch_id: _, ...create } = request.create;
      // Some begin when much more has happened: until then they hear nothing, wherever they go on.
      const isLater = random.chance(1, 4);
      const start = isLater ? { start_revision: this.lastRevision + random.between(5, 100) } : {};
      const range = this.mix === manyWatches ? someRange(random) : {};
      watches.push(yield* etcd.watch({ ...create, ...start, ...range }));
      return;
    }
    if (watches.length === 0) return;
    const at = random.below(watches.length);
    const watch = watches[at] as WatchHandle;
    const isOver = random.chance(this.watchesMax, this.watchesMax + 9);
    if (!isOver) yield* watch.progress();
    const heard = yield* watch.next(random.between(1, 40));
    if (heard?.kind === 'compacted') this.compacted = Math.max(this.compacted, heard.compactRevision);
    if (!isOver && heard?.kind !== 'compacted' && heard?.kind !== 'canceled') return;
    yield* watch.cancel();
    watches.splice(at, 1);
  }
}

/** One of many that differ, and that hold some of the keys from a to f. */
function someRange(random: RandomStream): { key: ByteString; range_end: ByteString } {
  const low = random.below(6);
  const bound = (at: number): ByteString => bytes('abcdefg'.charAt(at) + random.pick(['', '0', '1']));
  return { key: bound(low), range_end: bound(random.between(low + 1, 6)) };
}
