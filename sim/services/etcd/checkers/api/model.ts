/**
 * The parts that the models of etcd's API share. A model derives from the exchanges which values each
 * variable, such as a member's role, can have had when a member responded:
 *
 *     n1   add learner 7 |---|              promote 7 |------ (no response)
 *     n2       list |--|   put |--|   list |--|          list |--|
 *              absent or learner      learner            learner or voter
 *
 * Most of these responses come from a member's own state, which may lag, so they are not linearizable. Each
 * variable is checked as a regular register instead (Lamport 1986). That needs no search, so it is never
 * undecided, and one wrong response does not hide the next.
 */
import type { ErrorName } from '../../../../../core/api/errors.ts';
import { partitionPoint } from '../../../../../core/base/binary_search.ts';
import { type ApiResponse, type Exchange, hasSucceeded, isForwarded, isSameProcess } from './exchanges.ts';

/** The value of a condition: true, false, or null if the exchanges allow both. */
export type Truth = boolean | null;

/** The three-valued `or`. */
export const anyHolds = (truths: readonly Truth[]): Truth =>
  truths.includes(true) || (truths.includes(null) && null);
/** The three-valued `and`. */
export const allHold = (truths: readonly Truth[]): Truth =>
  !truths.includes(false) && (!truths.includes(null) || null);
/** The three-valued `not`. */
export const negate = (truth: Truth): Truth => (truth === null ? null : !truth);
/** Weakens a condition, so that it allows an error without requiring it. */
export const allowedIf = (truth: Truth): Truth => truth !== false && null;

/**
 * The condition of an error. A member must not return the error if it is false, and must fail if it is true.
 */
export type Condition = (exchange: Exchange) => Truth;

/**
 * Reports a violation unless `reported` is among `possible`. `item` selects an element of the list `field`.
 */
export type Expect = <Value>(
  field: string,
  reported: Value,
  possible: readonly Value[],
  item?: string | bigint,
) => void;

/** The model of one part of the API. */
export interface ApiModel {
  readonly conditions: Partial<Record<ErrorName, Condition>>;
  /** Checks the content of a response. It is called in the order of the responses. */
  check(exchange: Exchange, response: ApiResponse, expect: Expect): void;
}

/** The configuration of a run, as far as the models need it. */
export interface ApiSettings {
  /** The ids of the initial members, in the order of their machines. A forced cluster leaves gaps. */
  readonly founders: readonly (bigint | undefined)[];
  /** Whether any member other than the founders may have run. */
  readonly mayHaveJoined: boolean;
  readonly quotaBytes: number;
  /** The modelled size that each database starts with. */
  readonly paddingBytes?: number | undefined;
  /** The limits that flags have changed. */
  readonly txnOperationsMax?: number | undefined;
  readonly requestBytesMax?: number | undefined;
  readonly learnersMax?: number | undefined;
  readonly tokenTtlSeconds: number;
  readonly heartbeatMs: number;
  readonly electionMs: number;
  /** The time in which a calm cluster commits an acknowledged write to its backends. */
  readonly commitMs: number;
  /** The time in which a calm cluster ends a lease or a token that has expired. */
  readonly settleMs: number;
  /** Whether a member has replaced its database with a snapshot. */
  readonly hasSnapshots: boolean;
  /** Whether automatic compaction is on. */
  readonly compactsItself: boolean;
  /** The drift of the fastest clock. */
  readonly fastPpm: number;
  /** Whether a fault has damaged or swapped a disk. */
  readonly isDamaged: boolean;
  /** Whether the members' releases can give a revision several hashes. Call it only if two differ. */
  readonly mayHashDifferently: (revision: number) => boolean;
  /** Whether a member wrote keys and granted or renewed leases itself, as its lock service does. */
  readonly hasHiddenWrites: boolean;
  readonly hasHadFault: boolean;
  /** The time after which a member gives up a request. */
  readonly requestTimeoutMs: number;
  /** Whether the limit on unapplied entries is so low that ordinary load reaches it. */
  readonly rejectsLoad: boolean;
  readonly compactionBatchLimit: number;
  readonly compactionPauseMs: number;
  /** The compactions that members may have requested themselves. */
  readonly automaticCompactions: readonly { readonly revision: number; readonly callNs: number }[];
  /**
   * Whether the release has a known issue. Call it only for a response that would otherwise be a violation.
   */
  readonly tolerates: (issue: ModelIssue) => boolean;
}

/**
 * The known issues that the models recognize, by their triggers in upstream/known_issues.ts. Only detcd's own
 * etcd has `lateAlarm`: it blocks a nested put when it arrives, because etcd 3.4 would apply it.
 */
export type ModelIssue = 'missedDuplicate' | 'earlyToken' | 'unlistedRole' | 'lateAlarm';

/**
 * A variable had the value at some time from `start` to `end`. If `end` is Infinity, it may never have it.
 */
interface Assignment<Value> {
  readonly value: Value;
  readonly start: number;
  readonly end: number;
  readonly by: Exchange;
  /** Counts the assignments in the order in which they were recorded. */
  readonly sequence: number;
}

/** Assignments of one variable, indexed by time. */
class Assignments<Value> {
  /** The assignments that have an end, sorted by it. */
  private readonly ended: Assignment<Value>[] = [];
  /** The longest time from start to end in `ended`. */
  private longestSpan = 0;
  /** The assignments that may take effect at any later time, so that none is ever certainly overwritten. */
  private readonly open: Assignment<Value>[] = [];

  add(assignment: Assignment<Value>): void {
    const { start, end } = assignment;
    if (end < Infinity) {
      this.longestSpan = Math.max(this.longestSpan, end - start);
      this.ended.splice(this.countUpTo(end), 0, assignment);
    } else if (!this.isRedundant(assignment)) this.open.push(assignment);
  }

  /**
   * Whether every reader already sees this value in an earlier open assignment. A request does not see its
   * own assignments, so that takes those of two different requests.
   */
  private isRedundant({ value, start }: Assignment<Value>): boolean {
    const earlier = this.open.filter((each) => each.value === value && each.start <= start);
    return earlier.some(({ by }) => by !== earlier[0]?.by);
  }

  /**
   * Adds to `found` at least those that start by `until`, and were not certainly overwritten before `since`.
   */
  addNear(since: number, until: number, found: Assignment<Value>[]): void {
    let overwrittenBefore = -1;
    for (let at = this.countUpTo(until + this.longestSpan) - 1; at >= 0; at--) {
      const assignment = this.ended[at] as Assignment<Value>;
      if (assignment.end < overwrittenBefore) break;
      if (assignment.end < since) overwrittenBefore = Math.max(overwrittenBefore, assignment.start);
      found.push(assignment);
    }
    for (const assignment of this.open) found.push(assignment);
  }

  private countUpTo(end: number): number {
    return partitionPoint(this.ended, (each) => each.end <= end);
  }
}

/**
 * The state that a question is about: that of the receiving member on the request's `arrival`, or the one
 * `before` or `after` the request was served.
 */
export type Stage = 'arrival' | 'before' | 'after';

/** Variables of one kind, by name. */
export class Variables<Name, Value> {
  /**
   * Observations have their own index. One from a lagging member spans a long time, which would widen every
   * lookup among the effects of later requests.
   */
  private readonly assignments = new Map<Name, Record<'effects' | 'observations', Assignments<Value>>>();
  private count = 0;
  private readonly initial: (name: Name) => Value;

  constructor(initial: (name: Name) => Value) {
    this.initial = initial;
  }

  get names(): Name[] {
    return [...this.assignments.keys()];
  }

  private assignmentsOf(name: Name): Record<'effects' | 'observations', Assignments<Value>> {
    return this.assignments.getOrInsertComputed(name, () => ({
      effects: new Assignments<Value>(),
      observations: new Assignments<Value>(),
    }));
  }

  /** Records the effect of a request. Unless it is certain, it may happen at any later time, or never. */
  set(name: Name, value: Value, by: Exchange, isCertain = hasSucceeded(by)): void {
    const end = isCertain ? by.end : Infinity;
    this.assignmentsOf(name).effects.add({ value, start: by.start, end, by, sequence: this.count++ });
  }

  /** Records a value that a response shows, which binds later ones. Returns the values that were possible. */
  observe(name: Name, value: Value, by: Exchange): Value[] {
    const possible = this.possible(name, by, 'after');
    if (possible.some((each) => each !== value))
      this.assignmentsOf(name).observations.add({
        value,
        start: by.since,
        end: by.end,
        by,
        sequence: this.count++,
      });
    return possible;
  }

  /** Returns every value that was assigned early enough and was not certainly overwritten. */
  possible(name: Name, reader: Exchange, stage: Stage = 'before'): Value[] {
    const all = this.assignments.get(name);
    if (all === undefined) return [this.initial(name)];
    const since = stage === 'arrival' ? reader.fresh : reader.since;
    const until = Math.max(since, reader.end);
    const near: Assignment<Value>[] = [];
    all.effects.addNear(since, until, near);
    all.observations.addNear(since, until, near);
    const isLocal = stage === 'arrival' || reader.isLocal;
    let latest = -1;
    for (const { start, end, by } of near) {
      const isApplied =
        end < since ||
        (by === reader && stage === 'after' && end < Infinity) ||
        (end < reader.start && isLocal && isSameProcess(by.route, reader.route) && !isForwarded(by.request));
      if (isApplied) latest = Math.max(latest, start);
    }
    // Every response asks, so filter in place, and sort only if the values differ.
    let [count, isMixed] = [0, false];
    for (const each of near) {
      if (each.start >= reader.end || each.end <= latest || (each.by === reader && stage !== 'after'))
        continue;
      near[count++] = each;
      isMixed ||= each.value !== near[0]?.value;
    }
    if (!isMixed && latest >= 0 && count > 0) return [(near[0] as Assignment<Value>).value];
    near.length = count;
    if (isMixed) near.sort((a, b) => a.sequence - b.sequence);
    const values = latest < 0 ? [this.initial(name)] : [];
    for (const { value } of near) if (!values.includes(value)) values.push(value);
    return values;
  }

  holds(name: Name, test: (value: Value) => boolean, reader: Exchange, stage?: Stage): Truth {
    const values = this.possible(name, reader, stage);
    return values.every(test) || allowedIf(values.some(test));
  }
}

/** Checks a list of names against the variables that tell whether each exists. */
export function expectListed<Name extends string>(
  field: string,
  listed: readonly Name[],
  exists: Variables<Name, boolean>,
  { exchange, expect, among = exists.names }: { exchange: Exchange; expect: Expect; among?: readonly Name[] },
): void {
  const presence = (isListed: boolean): string => (isListed ? 'present' : 'absent');
  expect(`${field}.length`, listed.length, [new Set(listed).size]);
  for (const name of new Set([...among, ...listed])) {
    const isListed = listed.includes(name);
    expect(field, presence(isListed), exists.observe(name, isListed, exchange).map(presence), name);
  }
}
