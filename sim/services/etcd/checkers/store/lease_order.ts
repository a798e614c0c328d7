/**
 * Checks the lifecycle of each lease: granted, used, ended, and possibly granted again. `checkLeases`
 * searches for a valid order of the operations on each lease.
 *
 * Grants, renewals, errors and the end of a lease without keys produce no revision. The revision in a
 * response and real time bound where each can go:
 *
 *     revision 2 | grant(7) at 2 | revoke(7) at 2 | grant(7) at 2 | revision 3: put with lease 7
 *
 * This runs after the replay has assigned an operation to every revision.
 */
import { addTo } from '../../../../../core/base/maps.ts';
import { type EtcdOperation, grantedLease, type LeaseId, noLease } from '../history/etcd_history.ts';
import type { Operation } from '../../../../checkers/history/operation.ts';
import { impossible, isOpen, type Model } from '../../../../checkers/linearizability/model.ts';
import { searchByModel } from '../../../../checkers/linearizability/model_search.ts';
import { hasFixedEffect } from './writes.ts';
import type { RealTimeClash } from './errors_and_compactions.ts';
import { leasesIn } from './lease_lives.ts';
import { type IndexedHistory, Role } from './indexed_history.ts';
import { type Guess, returnedBefore, type Slots } from './slots.ts';
import { msg, type StructuredMessage } from '../../../../base/message.ts';

/**
 * An operation's effect on a lease. `grantOverKeys` is a grant whose response has the same revision as a put
 * that attached a key to that lease. This is always a violation: the lease would have had to end between the
 * put and the grant, and deleting the key would have produced another revision.
 */
type LeaseInput = 'grant' | 'grantOverKeys' | 'end' | 'use';
type LeaseOutput = 'done' | 'refused';
/**
 * One operation as it affects a lease: its index in the history, what it does to the lease, and its result
 * (undefined without a response).
 */
type LeaseEvent = readonly [number, LeaseInput, LeaseOutput | undefined];
type LeaseOperation = Operation<LeaseInput, LeaseOutput>;

/** The sequential model of one lease. Its state is a boolean: whether the lease exists. */
const leaseModel: Model<boolean, LeaseInput, LeaseOutput> = {
  initial: false,
  key: Number,
  step: (isThere, input, output) => {
    if (input === 'grantOverKeys') return impossible;
    const mustBeThere = (input !== 'grant') === (output !== 'refused');
    if (isThere !== mustBeThere) return impossible;
    return output === 'refused' ? isThere : input !== 'end';
  },
};

const searchLease = searchByModel(leaseModel);
const [stepsMax, stepsEach] = [100_000, 20];

export interface LeaseClash extends RealTimeClash {
  /**
   * The checker's assumptions that contribute to the conflict, latest first. Each assumes that a write
   * without a response produced a certain revision. Different assumptions may avoid the conflict.
   */
  readonly guesses: readonly Guess[];
}

/**
 * Checks that the operations on each lease have a valid order. `makers` gives the operation that produced
 * each revision. Returns the first conflict, null if there is none, or `unknown` if the search budget ran out
 * for some lease.
 */
export function checkLeases(
  plan: IndexedHistory,
  slots: Slots,
  makers: Int32Array,
): LeaseClash | 'unknown' | null {
  const slotOf = new Map<number, number>();
  const byLease = new Map<LeaseId, LeaseEvent[]>();
  makers.forEach((i, slot) => {
    if (i >= 0 && !hasFixedEffect(plan.at(i).input))
      slotOf.set(completedEnd(plan, slots, i, slot) ?? i, slot);
  });
  leaveEarliestEnds(plan, slots, slotOf);
  for (const [i, operation] of plan.operations.entries()) {
    const events = leaseEventOf(operation, slotOf.has(i) && !plan.effects.has(i), plan.lives);
    if (events === null) continue;
    addTo(byLease, events[0], [i, events[1], events[2]]);
  }
  for (const [lease, i] of lastKeyReads(plan)) byLease.get(lease)?.push([i, 'use', 'done']);
  const places = new Places(plan, slots, slotOf);
  let isKnown = true;
  for (const [lease, events] of byLease) {
    if (events.every(([, input, output]) => input === 'use' && output === 'done')) continue;
    const verdicts = places.views(events).map(verdictOf);
    if (verdicts.includes('violation')) return guessedClash(lease, events, places, makers);
    isKnown &&= !verdicts.includes('unknown');
  }
  return isKnown ? null : 'unknown';
}

/**
 * Returns, for each lease, the index of the last read that returned one of its keys. The lease existed at
 * that time, because ending a lease deletes its keys.
 */
function lastKeyReads(plan: IndexedHistory): Map<LeaseId, number> {
  const { role, revision, callNs } = plan.columns;
  const isLater = (a: number, b: number): boolean =>
    ((revision[a] as number) - (revision[b] as number) || (callNs[a] as number) - (callNs[b] as number)) >= 0;
  const last = new Map<LeaseId, number>();
  for (const [i, { input, outcome }] of plan.operations.entries()) {
    if (role[i] !== Role.observe || input.kind !== 'range' || (input.range.revision ?? 0) > 0) continue;
    if (outcome.status !== 'ok' || outcome.output.kind !== 'range') continue;
    for (const { lease } of outcome.output.range.kvs)
      if (lease && isLater(i, last.get(lease) ?? i)) last.set(lease, i);
  }
  return last;
}

/**
 * Describes a conflict among a lease's operations, blaming as few guesses as possible. A guess here is the
 * assumption that a put without a response took effect with this lease.
 */
function guessedClash(
  lease: LeaseId,
  events: readonly LeaseEvent[],
  places: Places,
  makers: Int32Array,
): LeaseClash {
  const uses = events.filter((each) => places.isGuessedUse(each));
  const sure = places.inTime(events.filter((each) => !places.isGuessedUse(each)));
  // If the operations conflict in real time even without the guessed puts, no other guess can avoid the
  // conflict.
  if (isWrong(sure)) return { ...clashOf(lease, sure), guesses: [] };
  let needed = events;
  for (const left of [uses, ...uses.slice(0, othersMax).map((each) => [each])]) {
    const rest = needed.filter((each) => !left.includes(each));
    if (rest.length < needed.length && places.views(rest).some(isWrong)) needed = rest;
  }
  const isGuessed = (each: LeaseEvent): boolean =>
    places.isGuessedUse(each) || (each[1] === 'end' && each[2] === undefined);
  const guessed = new Set(needed.filter(isGuessed).map(([i]) => i));
  const guesses = [...makers].flatMap((operation, slot) =>
    guessed.has(operation) ? { operation, slot } : [],
  );
  const wrong = places.views(needed).find(isWrong) as LeaseOperation[];
  return { ...clashOf(lease, wrong), guesses: guesses.reverse() };
}

/**
 * `maker` is the operation that was assigned to the revision `slot`. If it is a revoke without a response,
 * looks for a completed revoke of the same lease whose response has that revision, because it explains the
 * revision equally well. Returns the completed revoke's index, or null.
 */
function completedEnd(plan: IndexedHistory, slots: Slots, maker: number, slot: number): number | null {
  const { input, outcome } = plan.at(maker);
  if (input.kind !== 'lease_revoke' || outcome.status === 'ok') return null;
  for (let at = slots.bucketStart[slot] as number; at < (slots.bucketStart[slot + 1] as number); at++) {
    const i = slots.bucket[at] as number;
    if (plan.columns.role[i] !== Role.revoke) continue;
    const { input: other } = plan.at(i);
    if (other.kind === 'lease_revoke' && other.lease_revoke.ID === input.lease_revoke.ID) return i;
  }
  return null;
}

/**
 * A lease's expiry and its revokes without a response are interchangeable, so the store check assigns any of
 * them to a revision. This function reassigns each such revision to the last-called operation that fits. The
 * earlier operations remain available to explain a lease that ended without keys, and so without a revision.
 */
function leaveEarliestEnds(plan: IndexedHistory, slots: Slots, slotOf: Map<number, number>): void {
  const ends = new Map<LeaseId, number[]>();
  for (const [i, { input, outcome }] of plan.operations.entries()) {
    if (input.kind !== 'lease_revoke' || outcome.status !== 'unknown') continue;
    const { ID } = input.lease_revoke;
    ends.set(ID, [...(ends.get(ID) ?? []), i]);
  }
  for (const openEnds of ends.values()) {
    const made = openEnds.flatMap((i) => slotOf.get(i) ?? []).sort((a, b) => b - a);
    if (made.length === openEnds.length || made.length === 0) continue;
    for (const i of openEnds) slotOf.delete(i);
    openEnds.sort((a, b) => (plan.columns.callNs[b] as number) - (plan.columns.callNs[a] as number));
    for (const slot of made) {
      const last = openEnds.find((i) => !slotOf.has(i) && slots.fits(i, slot));
      if (last !== undefined) slotOf.set(last, slot);
    }
  }
}

function verdictOf(operations: readonly LeaseOperation[]): 'linearizable' | 'violation' | 'unknown' {
  return searchLease(operations, { stepsMax: stepsMax + stepsEach * operations.length }).verdict;
}

function isWrong(operations: readonly LeaseOperation[]): boolean {
  return verdictOf(operations) === 'violation';
}

/**
 * Translates an operation into its effect on a single lease. Returns null if the operation reveals nothing
 * about any one lease. `isMaker` is true if the replay assigned a revision to the operation.
 */
export function leaseEventOf(
  operation: EtcdOperation,
  isMaker: boolean,
  lives: IndexedHistory['lives'],
): readonly [LeaseId, LeaseInput, LeaseOutput | undefined] | null {
  const { input, outcome } = operation;
  if (outcome.status === 'fail') return null;
  const isRefused = outcome.status === 'ok' && outcome.output.kind === 'error';
  if (isRefused && outcome.output.error !== 'leaseNotFound' && outcome.output.error !== 'leaseExists')
    return null;
  const output = isRefused ? 'refused' : outcome.status === 'ok' ? 'done' : undefined;
  if (input.kind === 'lease_grant') {
    const lease = grantedLease(operation) ?? input.lease_grant.ID ?? noLease;
    return lease === noLease ? null : [lease, 'grant', output];
  }
  if (input.kind === 'lease_revoke') return [input.lease_revoke.ID, 'end', output];
  if (output === undefined)
    return isMaker && input.kind === 'put' && input.put.lease ? [input.put.lease, 'use', 'done'] : null;
  if (input.kind === 'lease_keep_alive') {
    const isRenewed =
      outcome.status === 'ok' &&
      outcome.output.kind === 'lease_keep_alive' &&
      outcome.output.lease_keep_alive.TTL > 0;
    const { ID } = input.lease_keep_alive;
    if (isRenewed) return [ID, 'use', 'done'];
    // A refused renewal is evidence only if the lease id was granted just once. The leader serves renewals
    // locally, and may not know of a second grant yet.
    return lives.has(ID) ? [ID, 'use', 'refused'] : null;
  }
  const [lease, other] = input.kind === 'put' ? [input.put.lease] : isRefused ? leasesIn(input) : [];
  return lease === undefined || lease === noLease || other !== undefined ? null : [lease, 'use', output];
}

class Places {
  private readonly plan: IndexedHistory;
  private readonly slots: Slots;
  private readonly slotOf: ReadonlyMap<number, number>;

  constructor(plan: IndexedHistory, slots: Slots, slotOf: ReadonlyMap<number, number>) {
    this.plan = plan;
    this.slots = slots;
    this.slotOf = slotOf;
  }

  /**
   * Whether the event is a put with this lease that got no response. The checker only assumes that such a put
   * took effect, so it is no proof that the lease existed.
   */
  isGuessedUse([i, input]: LeaseEvent): boolean {
    return input === 'use' && this.plan.at(i).outcome.status !== 'ok';
  }

  /**
   * Returns two versions of the lease's history: one ordered by revisions and one by real time. Both are
   * checked, because each has constraints that the other lacks.
   */
  views(events: readonly LeaseEvent[]): LeaseOperation[][] {
    return [this.amongRevisions(events), this.inTime(events)];
  }

  inTime(events: readonly LeaseEvent[]): LeaseOperation[] {
    const { callNs, callSequence, returnNs, returnSequence } = this.plan.columns;
    return events.map(([i, input, output], at) => ({
      id: i,
      process: at,
      input,
      callNs: callNs[i] as number,
      callSequence: callSequence[i] as number,
      // An operation without a response may take effect after its client gave up, so it has no return time.
      returnNs: this.plan.at(i).outcome.status === 'ok' ? (returnNs[i] as number) : Number.MAX_VALUE,
      returnSequence: returnSequence[i] as number,
      outcome: output === undefined ? { status: 'unknown' } : { status: 'ok', output },
    }));
  }

  /**
   * Converts the events to operations whose call and return times encode their positions among the revisions.
   * Real time only orders events that lie between the same two revisions.
   */
  amongRevisions(events: readonly LeaseEvent[]): LeaseOperation[] {
    const { callNs, callSequence, returnNs, returnSequence, role, revision } = this.plan.columns;
    const times = events.flatMap(([i], at) => [
      { at, isEnd: 0, ns: callNs[i] as number, sequence: callSequence[i] as number },
      { at, isEnd: 1, ns: returnNs[i] as number, sequence: returnSequence[i] as number },
    ]);
    times.sort((a, b) => a.ns - b.ns || a.sequence - b.sequence || a.isEnd - b.isEnd || a.at - b.at);
    const ranks = new Int32Array(times.length);
    times.forEach(({ at, isEnd }, rank) => (ranks[2 * at + isEnd] = rank + 1));
    const width = times.length + 1;
    const withKeys = new Set(
      events.flatMap(([i, input]) => (input === 'use' ? (this.slotOf.get(i) ?? []) : [])),
    );
    const guessed = events.filter((each) => this.isGuessedUse(each));
    // `Slots` knows only the completed writes. An operation also precedes the guessed ones that were called
    // later.
    const highestBucket = (i: number): number =>
      guessed
        .filter(([put]) => returnedBefore(this.plan.at(i), this.plan.at(put)))
        .reduce(
          (high, [put]) => Math.min(high, (this.slotOf.get(put) as number) - 1),
          this.slots.highestBucket(i),
        );
    return events.map(([i, input, reported], at): LeaseOperation => {
      const made = this.slotOf.get(i);
      // An operation that produced a revision took effect.
      const output = made === undefined ? reported : 'done';
      const own =
        role[i] === Role.grant || role[i] === Role.revoke || role[i] === Role.observe
          ? (revision[i] as number) - this.slots.initial
          : null;
      const [low, high] = [made ?? own ?? this.slots.lowestBucket(i), made ?? own ?? highestBucket(i)];
      return {
        id: i,
        process: at,
        input: role[i] === Role.grant && withKeys.has(low) ? 'grantOverKeys' : input,
        callNs: low * width + (made === undefined ? (ranks[2 * at] as number) : 0),
        callSequence: 0,
        returnNs: high * width + (made === undefined ? (ranks[2 * at + 1] as number) : 0),
        returnSequence: 1,
        outcome: output === undefined ? { status: 'unknown' } : { status: 'ok', output },
      };
    });
  }
}

/**
 * Describes why a lease's operations have no valid order. It blames the earliest-returning operation that
 * makes the order impossible, and lists the operations that conflict with it.
 */
function clashOf(lease: LeaseId, operations: readonly LeaseOperation[]): RealTimeClash {
  const open = operations.filter(isOpen);
  const closed = operations.filter((each) => !isOpen(each));
  closed.sort((a, b) => (a.returnNs as number) - (b.returnNs as number));
  const count = closed.findIndex((_, at) => isWrong([...open, ...closed.slice(0, at + 1)]));
  const culprit = closed[count] as LeaseOperation;
  let others = closed.slice(0, count);
  for (const each of others.length > othersMax ? [] : others) {
    const rest = others.filter((other) => other !== each);
    // Keep grants: dropping one would invalidate the operations that used the lease.
    if (each.input !== 'grant' && isWrong([...open, ...rest, culprit])) others = rest;
  }
  return { operation: culprit.id, others: others.map(({ id }) => id), text: textOf(lease, culprit) };
}

const othersMax = 100;

function textOf(lease: LeaseId, { input, outcome }: LeaseOperation): StructuredMessage {
  const isDone = outcome.status === 'ok' && outcome.output === 'done';
  if (input.startsWith('grant') === isDone)
    return msg(
      'lease/already-granted',
      'lease {lease} had already been granted, and had not been revoked or expired',
      { lease: String(lease) },
    );
  return msg(
    'lease/not-found',
    'lease {lease} did not exist: it had not been granted yet, or had already ended',
    { lease: String(lease) },
  );
}
