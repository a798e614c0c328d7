/**
 * The model of the leases and their keys, for LeaseLeases and LeaseTimeToLive. ../leases.ts checks expiry.
 */
import { addTo } from '../../../../../core/base/maps.ts';
import { spreadMsOf } from '../store/lease_lives.ts';
import { noOperation, type RequestOp, type ResponseOp } from '../../../../../core/api/kv.ts';
import type { LeaseTimeToLiveRequest, LeaseTimeToLiveResponse } from '../../../../../core/api/lease.ts';
import { isRequestOp } from '../../../../../core/api/rpcs.ts';
import type { ByteString } from '../../../../../core/base/bytes.ts';
import { nsPerMs, nsPerSecond, requestTimeoutMsOf } from '../../../../../core/limits.ts';
import { inRange, keepsSomething, noLease } from '../history/etcd_history.ts';
import { corruptPeriods } from './alarms.ts';
import { changesMembers } from './availability.ts';
import {
  type ApiResponse,
  type Exchange,
  hasSucceeded,
  isUndisturbed,
  mayTakeEffect,
  operationsOf,
} from './exchanges.ts';
import {
  allHold,
  allowedIf,
  type ApiModel,
  type ApiSettings,
  type Expect,
  type Stage,
  type Truth,
  Variables,
} from './model.ts';

/** Returns the operations that ran. Without a response, any of them may have. */
function executed(request: RequestOp, response: ResponseOp | Exchange['response']): RequestOp[] {
  if (request.kind !== 'txn' || response?.kind !== 'txn') return operationsOf(request);
  const { succeeded, responses } = response.txn;
  return (succeeded ? request.txn.success : request.txn.failure).flatMap((op, at) =>
    executed(op, responses[at]),
  );
}

/** The leases of one run. */
export class LeasesModel implements ApiModel {
  /** Whether a lease was granted and not revoked. It may have expired. */
  private readonly granted = new Variables<bigint, boolean>(() => false);
  /** By lease. Those of `noLease` had no response, so their ids are unknown. */
  private readonly grants = new Map<bigint, { readonly ttl: number; readonly by: Exchange }[]>();
  private readonly exchanges: readonly Exchange[];
  private readonly settings: ApiSettings;
  /** By lease: its grants and renewals. */
  private readonly holds = new Map<bigint, Exchange[]>();
  private readonly corruptPeriods: ReturnType<typeof corruptPeriods>;
  /**
   * Raft turns a membership change that it drops into an empty entry, at which the leader restarts all
   * leases.
   */
  private readonly restartedAt: number;
  private keyLeases: Variables<ByteString, bigint | null> | undefined;

  constructor(exchanges: readonly Exchange[], settings: ApiSettings) {
    this.exchanges = exchanges.filter(mayTakeEffect);
    this.settings = settings;
    this.corruptPeriods = corruptPeriods(exchanges);
    this.restartedAt =
      this.exchanges.find((each) => changesMembers(each) && !hasSucceeded(each))?.start ?? Infinity;
    for (const by of this.exchanges) {
      const { request, response } = by;
      if (request.kind === 'lease_revoke') this.granted.set(request.lease_revoke.ID, false, by);
      if (request.kind === 'lease_keep_alive') addTo(this.holds, request.lease_keep_alive.ID, by);
      if (request.kind !== 'lease_grant') continue;
      const { ID = noLease, TTL: ttl } =
        response?.kind === 'lease_grant' ? response.lease_grant : request.lease_grant;
      this.granted.set(ID, true, by);
      addTo(this.grants, ID, { ttl, by });
      addTo(this.holds, ID, by);
    }
  }

  /** The lease of each key, or null for an absent key. Many runs never need it. */
  private get leaseOf(): Variables<ByteString, bigint | null> {
    if (this.keyLeases !== undefined) return this.keyLeases;
    const leases = new Variables<ByteString, bigint | null>(() => null);
    const writes = this.exchanges.flatMap((by) =>
      isRequestOp(by.request) ? executed(by.request, by.response).map((op) => ({ op, by })) : [],
    );
    for (const { op, by } of writes)
      if (op.kind === 'put' && op.put.ignore_lease !== true)
        leases.set(op.put.key, op.put.lease ?? noLease, by);
    const { names } = leases;
    for (const { op, by } of writes)
      if (op.kind === 'delete_range')
        for (const key of names)
          if (inRange(key, op.delete_range.key, op.delete_range.range_end)) leases.set(key, null, by);
    return (this.keyLeases = leases);
  }

  /** Returns the seconds that a lease has left at least, unless it was revoked. */
  private secondsLeft(id: bigint, { returnNs }: Exchange): number {
    const speed = 1 + this.settings.fastPpm / 1e6;
    const left = this.grants
      .get(id)
      ?.map(({ ttl, by }) => ttl - (speed * (returnNs - by.callNs)) / nsPerSecond);
    return Math.min(...(left ?? [0]));
  }

  /** Whether one undisturbed leader has timed a lease since its first grant. */
  private hasOneLeader(id: bigint, at: Exchange): boolean {
    const first = this.grants.get(id)?.[0];
    return first !== undefined && isUndisturbed(first.by, at) && at.end < this.restartedAt;
  }

  /** Returns a time before which a lease cannot have expired, by the requests up to `untilNs`. */
  private earliestExpiryNs(id: bigint, untilNs: number): number {
    const grants = this.grants.get(id);
    if (grants === undefined) return 0;
    // During a disturbance, a deposed leader may have served the renewal.
    const renewal = this.holds
      .get(id)
      ?.findLast(
        ({ callNs, isCalm, response }) =>
          callNs <= untilNs &&
          isCalm &&
          response?.kind === 'lease_keep_alive' &&
          response.lease_keep_alive.TTL > 0,
      );
    const ttlNs = Math.min(...grants.map(({ ttl }) => ttl)) * nsPerSecond;
    return ((renewal ?? grants[0]?.by)?.callNs ?? 0) + ttlNs / (1 + this.settings.fastPpm / 1e6);
  }

  /**
   * Returns the time until which failures up to `untilNs` can delay the revocation of a lease, and so a
   * renewal that waits for it. A CORRUPT alarm rejects the revocation, and a disturbance, which was over by
   * `calmNs`, can drop it. The leader retries after a request timeout.
   */
  blockedUntilNs(id: bigint, untilNs: number, calmNs?: number): number {
    const { electionMs, requestTimeoutMs } = this.settings;
    const retryNs = Math.max(requestTimeoutMs, requestTimeoutMsOf(electionMs)) * nsPerMs;
    const grantedNs = this.grants.get(id)?.[0]?.by.callNs ?? 0;
    const failedNs = this.corruptPeriods.reduce(
      (lastNs, { fromNs, toNs }) =>
        fromNs <= untilNs && toNs >= grantedNs ? Math.max(lastNs, toNs) : lastNs,
      calmNs !== undefined && this.earliestExpiryNs(id, untilNs) <= calmNs ? calmNs : -Infinity,
    );
    return failedNs + retryNs;
  }

  /**
   * Whether a lease must have been revoked. Under faults, ../leases.ts checks that for the leases with keys.
   */
  private isOverdue(id: bigint, at: Exchange): boolean {
    const { hasHiddenWrites, settleMs } = this.settings;
    if (!this.hasOneLeader(id, at) || hasHiddenWrites) return false;
    if (this.blockedUntilNs(id, at.returnNs) + settleMs * nsPerMs >= at.callNs) return false;
    const lifeMs =
      1000 * Math.max(...(this.ttlsOf(id) ?? [Infinity])) + settleMs + spreadMsOf(this.grants.size);
    const isOver = (hold: Exchange): boolean =>
      hold.start > at.end || (hasSucceeded(hold) && hold.returnNs + lifeMs * nsPerMs < at.callNs);
    return this.holds.get(id)?.every(isOver) === true && lifeMs < Infinity;
  }

  private exists(id: bigint, at: Exchange, stage?: Stage): Truth {
    if (!this.grants.has(id)) return allowedIf(this.grants.has(noLease) || this.settings.hasHiddenWrites);
    return allHold([this.granted.holds(id, Boolean, at, stage), this.secondsLeft(id, at) > 0 || null]);
  }

  /**
   * Returns the keys that may be attached to a lease, or to any if `id` is null. The value is true if one is.
   */
  keysOf(id: bigint | null, at: Exchange, stage?: Stage): Map<ByteString, Truth> {
    const keys = new Map<ByteString, Truth>();
    for (const key of id === noLease ? [] : this.leaseOf.names) {
      const leases = this.leaseOf.possible(key, at, stage);
      const lease = leases.find((each) => (id === null ? Boolean(each) : each === id)) ?? null;
      if (lease === null) continue;
      // After a second grant of the id, the key may have been deleted with the first lease.
      const isSure =
        leases.length === 1 && this.grants.get(lease)?.length === 1 && !this.settings.hasHiddenWrites;
      keys.set(key, (isSure && this.exists(lease, at, stage)) || null);
    }
    return keys;
  }

  readonly conditions = {
    // The store's checker verifies the puts that succeed.
    keyNotFound: (at) => {
      const mayBeAbsent = (key: ByteString): boolean =>
        this.settings.hasHiddenWrites || this.leaseOf.possible(key, at).some((lease) => lease !== noLease);
      const isCause = (op: RequestOp): boolean =>
        op === noOperation || (op.kind === 'put' && keepsSomething(op.put) && mayBeAbsent(op.put.key));
      return allowedIf(hasSucceeded(at) || operationsOf(at.request).some(isCause));
    },
  } satisfies ApiModel['conditions'];

  check(exchange: Exchange, response: ApiResponse, expect: Expect): void {
    const { request } = exchange;
    if (response.kind === 'lease_leases') {
      const listed = new Set(response.lease_leases.leases.map(({ ID }) => ID));
      expect('leases.length', response.lease_leases.leases.length, [listed.size]);
      for (const id of new Set([...this.grants.keys(), ...listed])) {
        const isListed = listed.has(id);
        expect(
          'leases',
          isListed,
          [this.exists(id, exchange) ?? (isListed && !this.isOverdue(id, exchange))],
          id,
        );
        this.granted.observe(id, listed.has(id), exchange);
      }
    } else if (request.kind === 'lease_grant' && response.kind === 'lease_grant') {
      const { ID, TTL } = response.lease_grant;
      expect('ID', ID, [request.lease_grant.ID || ID]);
      expect('TTL', TTL, [this.grantedTtl(request.lease_grant.TTL)]);
    } else if (request.kind === 'lease_keep_alive' && response.kind === 'lease_keep_alive') {
      const { ID, TTL } = response.lease_keep_alive;
      expect('ID', ID, [request.lease_keep_alive.ID]);
      if (TTL > 0) expect('TTL', TTL, this.ttlsOf(ID) ?? [TTL], ID);
    } else if (request.kind === 'lease_time_to_live' && response.kind === 'lease_time_to_live')
      this.checkTimeToLive(exchange, request.lease_time_to_live, response.lease_time_to_live, expect);
  }

  /** A lease lasts at least one and a half election timeouts (etcd: minTTL). */
  private grantedTtl(requested: number): number {
    const { electionMs, heartbeatMs } = this.settings;
    const ticks = Math.floor((1.5 * electionMs) / heartbeatMs);
    return Math.max(requested, Math.ceil((ticks * heartbeatMs) / 1000));
  }

  private ttlsOf(id: bigint): number[] | undefined {
    return this.grants.get(id)?.map(({ ttl }) => this.grantedTtl(ttl));
  }

  /** Returns the least and the most seconds that a lease can have left. Either may be rounded. */
  private ttlBounds(id: bigint, granted: number, at: Exchange): readonly [number, number] {
    // A new leader restarts the lease, and adds an election timeout.
    if (!this.hasOneLeader(id, at) || this.settings.hasHiddenWrites)
      return [
        this.grants.has(id) ? Math.floor(this.secondsLeft(id, at)) - 1 : -Infinity,
        granted + Math.ceil((this.settings.electionMs + spreadMsOf(this.grants.size)) / 1000) + 1,
      ];
    let [earliestNs, latestNs] = [-Infinity, 0];
    for (const each of (this.holds.get(id) ?? []).filter(({ start }) => start < at.end)) {
      const isDone = hasSucceeded(each) && each.end < at.start;
      const isRefused = each.response?.kind === 'lease_keep_alive' && each.response.lease_keep_alive.TTL <= 0;
      if (isDone && !isRefused) earliestNs = Math.max(earliestNs, each.callNs);
      latestNs = Math.max(latestNs, isDone ? each.returnNs : at.callNs);
    }
    return [
      Math.floor(granted - (at.returnNs - earliestNs) / nsPerSecond) - 1,
      Math.max(0, Math.ceil(granted - (at.callNs - latestNs) / nsPerSecond)),
    ];
  }

  private checkTimeToLive(
    at: Exchange,
    request: LeaseTimeToLiveRequest,
    { ID, TTL, grantedTTL, keys }: LeaseTimeToLiveResponse,
    expect: Expect,
  ): void {
    const isFound = grantedTTL > 0;
    expect('ID', ID, [request.ID]);
    expect('found', isFound, [this.exists(ID, at) ?? (isFound && !this.isOverdue(ID, at))], ID);
    if (!isFound) {
      expect('grantedTTL', grantedTTL, [0], ID);
      expect('keys.length', keys.length, [0]);
      return expect('TTL', TTL, [-1], ID);
    }
    expect('grantedTTL', grantedTTL, this.ttlsOf(ID) ?? [grantedTTL], ID);
    const [least, most] = this.ttlBounds(ID, grantedTTL, at);
    if (TTL < least || TTL > most) expect('TTL', `${TTL}`, [`${least}..${most}`], ID);
    if (request.keys !== true) return expect('keys.length', keys.length, [0]);
    if (this.settings.hasHiddenWrites) return;
    const attached = this.keysOf(ID, at);
    expect('keys.length', keys.length, [new Set(keys).size]);
    for (const key of new Set([...keys, ...attached.keys()]))
      if (attached.get(key) !== null) expect('keys', keys.includes(key), [attached.has(key)], key);
  }
}
