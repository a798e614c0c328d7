/**
 * Clients that exercise the whole etcd API with requests generated from its schema:
 *
 * - paged, sorted and filtered reads, and compares over ranges
 * - puts that keep the value or the lease, and late lease renewals
 * - users, roles and permissions
 * - watches from past, current and future revisions
 *
 * In `registers` and `etcdTraffic`, each client runs it instead with a probability of `anyCallsPer100`
 * percent. admin_calls.ts extends it for the scenario `whole-api`.
 *
 * These clients write a few keys of their own, so that they conflict, and also read and watch other clients'
 * keys. The general history checkers (sim/checkers) verify the responses.
 */
import type { RequestOp } from '../../core/api/kv.ts';
import {
  type ClientRequest,
  isAuthRequest,
  type RequestKind,
  requestKinds,
  type SuccessResponse,
} from '../../core/api/rpcs.ts';
import type { ByteString } from '../../core/base/bytes.ts';
import type { Outcome, WatchHandle } from '../../core/client/api.ts';
import { bytes } from '../../core/client/keys.ts';
import { nsPerMs, nsPerSecond } from '../../core/limits.ts';
import type { LeaseId } from '../../core/store/mvcc/revision.ts';
import { revisionOf } from '../../sim/services/etcd/checkers/history/etcd_history.ts';
import {
  anyClientRequest,
  type AnyRequestOptions,
  anyWatchRequest,
} from '../../sim/services/etcd/workload/any_request.ts';
import { byteClient } from '../../sim/services/etcd/workload/text_client.ts';
import type { Workload } from '../../sim/services/etcd/workload/scenario.ts';
import type { RandomStream } from '../../sim/world/random.ts';
import type { Script } from '../../sim/world/script.ts';
import { pickWeighted, Traffic, type TrafficOptions, type Weights } from './traffic.ts';

/** The weights of request kinds. `auth` stands for `authKinds`. */
export type Mix = Weights<RequestKind | 'watch' | 'auth'>;

/**
 * The general request mix. It omits requests that could stop members or lock out other clients: membership
 * changes, alarms and enabling auth.
 */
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
 * Request mixes that concentrate on one feature (Groce et al. 2012, Swarm Testing). A client that uses every
 * request kind never holds many watches or leases at once. It takes dozens of them to exercise a member's
 * interval tree of watches and its heap of lease expiry times.
 */
const manyWatches: Mix = { watch: 3, put: 1 };
const manyLeases: Mix = { lease_grant: 5, lease_revoke: 2, put: 1 };
/**
 * A mix whose txns are made read-only. Read-only txns take a separate code path that bypasses the Raft log,
 * and a random txn is almost never read-only.
 */
const manyReads: Mix = { txn: 3, put: 1 };
const mixes = [manyWatches, manyLeases, manyReads, ...Array.from({ length: 7 }, () => everything)];
const manyMax = 24;

/**
 * The requests that create users and roles or grant permissions. `authKinds` lists them several times, so
 * that they are drawn more often than revocations and permissions accumulate.
 */
const grantKinds: readonly RequestKind[] = [
  'user_add',
  'role_add',
  'user_grant_role',
  'role_grant_permission',
];

/** Requests on users, roles and permissions. They also work while auth is disabled. */
export const authKinds: readonly RequestKind[] = [
  ...requestKinds.filter(
    (kind) => isAuthRequest({ kind }) && kind !== 'auth_enable' && kind !== 'auth_disable',
  ),
  ...grantKinds,
  ...grantKinds.slice(2),
  ...Array.from({ length: 6 }, () => 'role_grant_permission' as const),
];

const ttlSecondsMax = 5;
/** The size of each client's range of lease ids. Client n uses the ids from n * `leasesPerClient` on. */
const leasesPerClient = 1000;

/**
 * Wraps `workload` so that each client, with a probability of `anyCallsPer100` percent, sends random API
 * requests instead.
 */
export function amongAnyCalls(options: TrafficOptions, workload: Workload): Workload {
  return (client) =>
    client.random.fork('any calls').chance(options.anyCallsPer100, 100)
      ? new AnyCalls(client, options).run()
      : workload(client);
}

/** One client that sends random requests. */
export class AnyCalls extends Traffic {
  protected override readonly etcd = byteClient(this.client.etcd);
  protected compacted = 0;
  protected readonly watches: WatchHandle[] = [];
  protected mix = this.random.fork('mix').pick(mixes);
  private readonly watchesMax =
    this.mix === manyWatches ? manyMax : this.random.fork('watches').pick([3, 3, 16]);
  private leases = 0;
  /** The last lease granted to this client, and when it expires without a renewal. */
  private lease: { readonly id: LeaseId; endNs: number } | null = null;
  private readonly values = [bytes('0'), bytes('1')];

  override *run(): Script {
    this.client.markAsGenerating?.();
    yield* super.run();
  }

  protected *next(): Script {
    const drawn = pickWeighted(this.random, this.mix);
    if (drawn === 'watch') yield* this.watch();
    else yield* this.sendRequest(drawn === 'auth' ? this.random.pick(authKinds) : drawn);
  }

  protected options(): AnyRequestOptions {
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

  /** A follow-up goes out at once, and names the lease that `options` has. */
  protected *sendRequest(kind: RequestKind, isFollowUp = false): Script {
    const { etcd } = this;
    // Keep only the two most recent values for requests to draw from, so that some writes repeat a value and
    // differ only in their revisions.
    this.values.splice(0, 1, this.values[1] ?? bytes(''), bytes(this.value()));
    this.values.length = 2;
    const plain = anyClientRequest(this.random, { kinds: [kind], ...this.options() });
    const drawn = isFollowUp && kind !== 'lease_grant' ? plain : this.withLease(plain);
    const request = this.mix === manyReads ? this.onlyReading(drawn) : drawn;
    if (kind === 'lease_keep_alive' && !isFollowUp) yield* this.untilLate();
    const callNs = yield* etcd.now();
    const outcome = yield* this.call(request);
    if (outcome.status !== 'ok') return;
    const { response } = outcome;
    this.observeRevision(revisionOf(response) ?? 0);
    if (request.kind === 'compact') this.compacted = Math.max(this.compacted, request.compact.revision);
    if (response.kind === 'lease_grant') {
      const { ID: id, TTL } = response.lease_grant;
      this.lease = { id, endNs: callNs + TTL * nsPerSecond };
    }
    yield* this.followUp(request, response);
  }

  /** Called after each request that has succeeded. */
  protected *followUp(_request: ClientRequest, _response: SuccessResponse): Script {}

  protected call(request: ClientRequest): Script<Outcome> {
    return this.etcd.call(request);
  }

  protected drawTtl(_drawn: number): number {
    return this.random.between(1, ttlSecondsMax);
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

  /**
   * Adjusts a random lease request to make it meaningful: most grants create a new, short lease, and most
   * renewals refer to the lease granted last.
   */
  private withLease(request: ClientRequest): ClientRequest {
    const { random, client } = this;
    if (request.kind === 'lease_keep_alive' && this.lease !== null && random.chance(3, 4))
      return { kind: 'lease_keep_alive', lease_keep_alive: { ID: this.lease.id } };
    if (request.kind === 'lease_revoke' && this.mix === manyLeases) {
      const nth = Math.max(1, this.leases - random.below(manyMax));
      return { kind: 'lease_revoke', lease_revoke: { ID: BigInt(client.number * leasesPerClient + nth) } };
    }
    if (request.kind !== 'lease_grant') return request;
    const TTL = this.drawTtl(request.lease_grant.TTL);
    if (random.chance(1, 8)) return { kind: 'lease_grant', lease_grant: { ...request.lease_grant, TTL } };
    const ID = BigInt(client.number * leasesPerClient + ++this.leases);
    return { kind: 'lease_grant', lease_grant: { TTL, ID } };
  }

  /**
   * If this client's last lease expires soon, sleeps until about that time, so that the next renewal races
   * with the leader's revocation of the lease.
   */
  private *untilLate(): Script {
    const { lease, random, client } = this;
    if (lease === null) return;
    const leftMs = Math.round((lease.endNs - (yield* this.etcd.now())) / nsPerMs);
    const waitMs = leftMs + random.between(-200, 700);
    if (waitMs > 0 && waitMs < 2000) yield* client.sleep(waitMs);
  }

  /**
   * Opens a watch, requests progress on one, or cancels one. Responses are recorded in the history even if
   * they are not read.
   */
  private *watch(): Script {
    const { etcd, random, watches } = this;
    if (watches.length < this.watchesMax && random.chance(this.watchesMax - 1, this.watchesMax + 1)) {
      const request = anyWatchRequest(random, this.options());
      if (request.kind !== 'create') return;
      const { watch_id: _, ...create } = request.create;
      // Some watches start at a future revision, and must stay silent until then even after a failover.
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
    const received = yield* watch.next(random.between(1, 40));
    if (received?.kind === 'compacted') this.compacted = Math.max(this.compacted, received.compactRevision);
    if (!isOver && received?.kind !== 'compacted' && received?.kind !== 'canceled') return;
    yield* watch.cancel();
    watches.splice(at, 1);
  }
}

/** Returns one of many overlapping ranges over the keys a to f. */
export function someRange(random: RandomStream): { key: ByteString; range_end: ByteString } {
  const low = random.below(6);
  const bound = (at: number): ByteString => bytes('abcdefg'.charAt(at) + random.pick(['', '0', '1']));
  return { key: bound(low), range_end: bound(random.between(low + 1, 6)) };
}
