/**
 * The lives of each lease: granted, used, ended, perhaps granted again. `checkLeases` looks for an order of all that was said of one lease.
 *
 * Grants make no revision, and neither do renewals, refusals or the end of a lease without keys. What an answer says of a revision, and real
 * time, bound where each can stand among the revisions:
 *
 *     revision 2 made | grant(7), answered at 2 | revoke(7), at 2 | grant(7), at 2 | revision 3 made: put with lease 7
 *
 * The replay has told by then who made which revision.
 */
import { type EtcdOperation, grantedLease, type LeaseId, noLease } from '../history/etcd_history.ts';
import type { Operation } from '../../../../checkers/history/operation.ts';
import { impossible, isOpen, type Model } from '../../../../checkers/linearizability/model.ts';
import { judgeByModel } from '../../../../checkers/linearizability/wing_gong_lowe.ts';
import { Role } from './columns.ts';
import type { RealTimeClash } from './errors_and_compactions.ts';
import type { PackedHistory } from './packed_history.ts';
import type { Guess } from './search.ts';
import type { Slots } from './slots.ts';
import { msg, type StructuredMessage } from '../../../../base/message.ts';

/** `grantOverKeys`: answered at a revision that put a key on the lease. No end lies between the two, for it would have made the next. */
type LeaseInput = 'grant' | 'grantOverKeys' | 'end' | 'use';
type LeaseOutput = 'done' | 'refused';
/** An operation by its position, and what it says of the lease. */
type Said = readonly [number, LeaseInput, LeaseOutput | undefined];
type LeaseOperation = Operation<LeaseInput, LeaseOutput>;

/** The state: whether the lease is there. */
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

const judgeLease = judgeByModel(leaseModel);
const [stepsMax, stepsEach] = [100_000, 20];

export interface LeaseClash extends RealTimeClash {
  /** Revisions that the search gave to operations without an answer, the last first: with another maker for one there may be no clash. */
  readonly guesses: readonly Guess[];
}

/** `makers`: per slot the operation that made it. `unknown`: the budget was not enough for some lease. */
export function checkLeases(
  plan: PackedHistory,
  slots: Slots,
  makers: Int32Array,
): LeaseClash | 'unknown' | null {
  const slotOf = new Map<number, number>();
  const byLease = new Map<LeaseId, Said[]>();
  makers.forEach((i, slot) => {
    if (i >= 0 && !plan.isPlain(i)) slotOf.set(answeredEnd(plan, slots, i, slot) ?? i, slot);
  });
  leaveEarliestEnds(plan, slots, slotOf);
  for (const [i, operation] of plan.keptOperations()) {
    const said = saidOfLease(operation, slotOf.has(i) && !plan.effects.has(i), plan.lives);
    if (said === null) continue;
    const others = byLease.get(said[0]);
    if (others === undefined) byLease.set(said[0], [[i, said[1], said[2]]]);
    else others.push([i, said[1], said[2]]);
  }
  for (const [lease, i] of lastSights(plan)) byLease.get(lease)?.push([i, 'use', 'done']);
  const places = new Places(plan, slots, slotOf);
  let isKnown = true;
  for (const [lease, said] of byLease) {
    if (said.every(([, input, output]) => input === 'use' && output === 'done')) continue;
    const verdicts = places.views(said).map(verdictOf);
    if (verdicts.includes('violation')) return guessedClash(lease, said, places, makers);
    isKnown &&= !verdicts.includes('unknown');
  }
  return isKnown ? null : 'unknown';
}

/** Of each lease the last read that showed a key of it: it was there, for its end takes the keys along. */
function lastSights(plan: PackedHistory): Map<LeaseId, number> {
  const { role, revision, callNs } = plan.columns;
  const isLater = (a: number, b: number): boolean =>
    ((revision[a] as number) - (revision[b] as number) || (callNs[a] as number) - (callNs[b] as number)) >= 0;
  const last = new Map<LeaseId, number>();
  for (const [i, { input, outcome }] of plan.keptOperations()) {
    if (role[i] !== Role.observe || input.kind !== 'range' || (input.range.revision ?? 0) > 0) continue;
    if (outcome.status !== 'ok' || outcome.output.kind !== 'range') continue;
    for (const { lease } of outcome.output.range.kvs)
      if (lease && isLater(i, last.get(lease) ?? i)) last.set(lease, i);
  }
  return last;
}

/** The clash, with no more of the unanswered puts than it needs. */
function guessedClash(lease: LeaseId, said: readonly Said[], places: Places, makers: Int32Array): LeaseClash {
  const uses = said.filter((each) => places.isGuessedUse(each));
  const sure = places.inTime(said.filter((each) => !places.isGuessedUse(each)));
  // Real time rests on no guess.
  if (isWrong(sure)) return { ...clashOf(lease, sure), guesses: [] };
  let needed = said;
  for (const left of [uses, ...uses.slice(0, othersMax).map((each) => [each])]) {
    const rest = needed.filter((each) => !left.includes(each));
    if (rest.length < needed.length && places.views(rest).some(isWrong)) needed = rest;
  }
  const isGuessed = (each: Said): boolean =>
    places.isGuessedUse(each) || (each[1] === 'end' && each[2] === undefined);
  const guessed = new Set(needed.filter(isGuessed).map(([i]) => i));
  const guesses = [...makers].flatMap((operation, slot) =>
    guessed.has(operation) ? { operation, slot } : [],
  );
  const wrong = places.views(needed).find(isWrong) as LeaseOperation[];
  return { ...clashOf(lease, wrong), guesses: guesses.reverse() };
}

/** Where a revoke without an answer is said to have made a revision, one that was answered there may as well have. */
function answeredEnd(plan: PackedHistory, slots: Slots, maker: number, slot: number): number | null {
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
 * Which of a lease's unanswered ends, such as those of two lives that ran out, made a revision is a guess of the search. Each revision is given to
 * the last called that fits it, so that the earliest are left for ends that made none.
 */
function leaveEarliestEnds(plan: PackedHistory, slots: Slots, slotOf: Map<number, number>): void {
  const ends = new Map<LeaseId, number[]>();
  for (const [i, { input, outcome }] of plan.keptOperations()) {
    if (input.kind !== 'lease_revoke' || outcome.status !== 'unknown') continue;
    const { ID } = input.lease_revoke;
    ends.set(ID, [...(ends.get(ID) ?? []), i]);
  }
  for (const unanswered of ends.values()) {
    const made = unanswered.flatMap((i) => slotOf.get(i) ?? []).sort((a, b) => b - a);
    if (made.length === unanswered.length || made.length === 0) continue;
    for (const i of unanswered) slotOf.delete(i);
    unanswered.sort((a, b) => (plan.columns.callNs[b] as number) - (plan.columns.callNs[a] as number));
    for (const slot of made) {
      const last = unanswered.find((i) => !slotOf.has(i) && slots.fits(i, slot));
      if (last !== undefined) slotOf.set(last, slot);
    }
  }
}

function verdictOf(operations: readonly LeaseOperation[]): 'linearizable' | 'violation' | 'unknown' {
  return judgeLease(operations, { stepsMax: stepsMax + stepsEach * operations.length }).verdict;
}

function isWrong(operations: readonly LeaseOperation[]): boolean {
  return verdictOf(operations) === 'violation';
}

/** What a request says of the one lease that it names; null if nothing. `isMaker`: the replay has given it a revision. */
function saidOfLease(
  operation: EtcdOperation,
  isMaker: boolean,
  lives: PackedHistory['lives'],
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
    // A leader answers it by itself, and may not know of a later grant.
    return lives.has(ID) ? [ID, 'use', 'refused'] : null;
  }
  const [lease, other] = input.kind === 'put' ? [input.put.lease] : isRefused ? leasesOf(input) : [];
  return lease === undefined || lease === noLease || other !== undefined ? null : [lease, 'use', output];
}

/** All that a request attaches keys to, in whatever branch. */
function leasesOf(input: EtcdOperation['input']): LeaseId[] {
  if (input.kind === 'put') return input.put.lease ? [input.put.lease] : [];
  return input.kind === 'txn' ? [...input.txn.success, ...input.txn.failure].flatMap(leasesOf) : [];
}

class Places {
  private readonly plan: PackedHistory;
  private readonly slots: Slots;
  private readonly slotOf: ReadonlyMap<number, number>;

  constructor(plan: PackedHistory, slots: Slots, slotOf: ReadonlyMap<number, number>) {
    this.plan = plan;
    this.slots = slots;
    this.slotOf = slotOf;
  }

  /** A put without an answer: that it found its lease is as sure as that it made its revision. */
  isGuessedUse([i, input]: Said): boolean {
    return input === 'use' && this.plan.at(i).outcome.status !== 'ok';
  }

  /** Each bounds what the other leaves open. */
  views(said: readonly Said[]): LeaseOperation[][] {
    return [this.amongRevisions(said), this.inTime(said)];
  }

  inTime(said: readonly Said[]): LeaseOperation[] {
    const { callNs, callSequence, returnNs, returnSequence } = this.plan.columns;
    return said.map(([i, input, output], at) => ({
      id: i,
      process: at,
      input,
      callNs: callNs[i] as number,
      callSequence: callSequence[i] as number,
      // When a client gave up bounds nothing.
      returnNs: this.plan.at(i).outcome.status === 'ok' ? (returnNs[i] as number) : Number.MAX_VALUE,
      returnSequence: returnSequence[i] as number,
      outcome: output === undefined ? { status: 'unknown' } : { status: 'ok', output },
    }));
  }

  /** With times that stand for places among the revisions, and, between two revisions, for their own times. */
  amongRevisions(said: readonly Said[]): LeaseOperation[] {
    const { callNs, callSequence, returnNs, returnSequence, role, revision } = this.plan.columns;
    const times = said.flatMap(([i], at) => [
      { at, isEnd: 0, ns: callNs[i] as number, sequence: callSequence[i] as number },
      { at, isEnd: 1, ns: returnNs[i] as number, sequence: returnSequence[i] as number },
    ]);
    times.sort((a, b) => a.ns - b.ns || a.sequence - b.sequence || a.isEnd - b.isEnd || a.at - b.at);
    const ranks = new Int32Array(times.length);
    times.forEach(({ at, isEnd }, rank) => (ranks[2 * at + isEnd] = rank + 1));
    const width = times.length + 1;
    const withKeys = new Set(
      said.flatMap(([i, input]) => (input === 'use' ? (this.slotOf.get(i) ?? []) : [])),
    );
    return said.map(([i, input, told], at): LeaseOperation => {
      const made = this.slotOf.get(i);
      // What made a revision has happened.
      const output = made === undefined ? told : 'done';
      const own =
        role[i] === Role.grant || role[i] === Role.revoke || role[i] === Role.observe
          ? (revision[i] as number) - this.slots.initial
          : null;
      const [low, high] = [
        made ?? own ?? this.slots.lowestBucket(i),
        made ?? own ?? this.slots.highestBucket(i),
      ];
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

/** The first to return that can't be placed, with those that leave it no place. */
function clashOf(lease: LeaseId, operations: readonly LeaseOperation[]): RealTimeClash {
  const open = operations.filter(isOpen);
  const closed = operations.filter((each) => !isOpen(each));
  closed.sort((a, b) => (a.returnNs as number) - (b.returnNs as number));
  const count = closed.findIndex((_, at) => isWrong([...open, ...closed.slice(0, at + 1)]));
  const culprit = closed[count] as LeaseOperation;
  let others = closed.slice(0, count);
  for (const each of others.length > othersMax ? [] : others) {
    const rest = others.filter((other) => other !== each);
    // A grant that is left out would make liars of those who used it.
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
      'lease {lease} had been granted before, and nothing ended it until then',
      { lease: String(lease) },
    );
  return msg(
    'lease/not-found',
    'lease {lease} was not there: nobody had granted it until then, or its life was over',
    { lease: String(lease) },
  );
}
