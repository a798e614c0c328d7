/**
 * Orders the versions of one register by how its transactions relate: one read from another, followed it in
 * the same process, or began after it had returned. versions.ts derives dependencies from that order.
 */
import type { Transaction, TransactionValue } from '../history/operation.ts';
import { findCycle } from './cycles.ts';
import { type Dependencies, process, realtime, type Written } from './dependencies.ts';

/**
 * The order assumed within each register, independently of the isolation level. These match Elle's
 * `:wfr-keys?`, `:sequential-keys?` and `:linearizable-keys?`. Each includes the previous ones.
 *
 * - `none`: assume only that a register starts empty, like Elle with all three options off.
 * - `wfr` (writes follow reads): a transaction's write comes after the version that it read.
 * - `sequential`: no process observes a version older than one it has read or written.
 * - `linearizable`: no transaction observes a version older than one that a finished transaction read or
 *   wrote.
 */
export const keyOrders = ['none', 'wfr', 'sequential', 'linearizable'] as const;
/**
 * The order that `checkIsolation` assumes within each register. `none` assumes only that it starts empty.
 * `wfr` adds that writes follow reads, `sequential` adds each process's order, and `linearizable` adds
 * real-time order.
 * @useDeclaredType
 */
export type KeyOrder = (typeof keyOrders)[number];

/** The first version of a key that a transaction saw, and the last version that it read or wrote. */
export interface Touch {
  readonly first: TransactionValue;
  readonly last: TransactionValue;
}

/**
 * An ordered pair of versions: one transaction read or wrote `from`, and then it or another one read or wrote
 * `to`.
 */
export interface VersionStep {
  readonly earlier: number;
  readonly from: TransactionValue;
  readonly later: number;
  readonly to: TransactionValue;
}

/**
 * Returns all version pairs that the assumption orders. `met` lists the versions that each transaction read,
 * followed by the one it wrote.
 */
export function assumedSteps(
  graph: Dependencies,
  met: ReadonlyMap<number, readonly TransactionValue[]>,
  wrote: (at: number, value: TransactionValue) => boolean,
  assumed: KeyOrder,
): VersionStep[] {
  const steps: VersionStep[] = [];
  const add = (earlier: number, from: TransactionValue, later: number, to: TransactionValue): void => {
    // Rereading a value orders nothing. Writing a value that was already observed is a contradiction.
    if (from !== to || wrote(later, to)) steps.push({ earlier, from, later, to });
  };
  const touches = new Map<number, Touch>();
  for (const [at, values] of met) {
    const last = values.at(-1) as TransactionValue;
    touches.set(at, { first: values[0] as TransactionValue, last });
    values.slice(0, -1).forEach((value, place) => {
      if (assumed !== 'wfr') add(at, value, at, values[place + 1] as TransactionValue);
      if (wrote(at, last)) add(at, value, at, last);
    });
  }
  if (assumed !== 'wfr')
    visitOrderedPairs(graph, touches, (earlier, from, later, to, how) => {
      if (how === process || assumed === 'linearizable') add(earlier, from, later, to);
    });
  return steps;
}

/**
 * Finds a step back to the initial or the same version, or else a cycle. Returns null if the order is
 * consistent.
 */
export function contradictionIn(steps: readonly VersionStep[]): VersionStep[] | null {
  const back = steps.find(({ from, to }) => to === null || to === from);
  return back === undefined ? findCycle(steps) : [back];
}

/**
 * Shortens a cycle. A stale read forms a cycle through all later writes, but two steps show the same anomaly.
 */
export function shortCut(
  { transactions, timeline }: Dependencies,
  round: readonly VersionStep[],
  assumed: KeyOrder,
): VersionStep[] {
  const precedes = (a: number, b: number): boolean =>
    assumed !== 'wfr' &&
    (timeline.returnRank[a] as number) < (timeline.callRank[b] as number) &&
    (assumed === 'linearizable' || transactions[a]?.process === transactions[b]?.process);
  const few: VersionStep[] = [];
  for (const step of round) {
    const last = few.at(-1);
    if (last === undefined || last.from === step.to || !precedes(last.earlier, step.later)) few.push(step);
    else few[few.length - 1] = { ...last, later: step.later, to: step.to };
  }
  return few;
}

/**
 * Maps each version of a key to the versions that follow it, each with the weakest order that implies this:
 * none (0), `process` or `realtime`.
 *
 * If a transaction read version A and wrote version B, no version can lie between them, because that would be
 * a lost update. So every other version that follows A also follows B.
 */
export function versionSuccessors(
  graph: Dependencies,
  touches: ReadonlyMap<number, Touch>,
  sources: ReadonlyMap<number, readonly number[]>,
  followers: ReadonlyMap<TransactionValue, readonly Written[]>,
): Map<TransactionValue, Map<TransactionValue, number>> {
  const later = new Map<TransactionValue, Map<TransactionValue, number>>();
  const add = (value: TransactionValue, next: TransactionValue, how: number): void => {
    if (value === next) return;
    let known = later.get(value);
    if (known === undefined) later.set(value, (known = new Map()));
    known.set(next, Math.min(how, known.get(next) ?? how));
  };
  for (const [at, { first }] of touches)
    for (const source of sources.get(at) ?? []) {
      const left = touches.get(source)?.last ?? first;
      if (left === first) continue;
      add(left, first, 0);
      const [follower] = followers.get(left) ?? [];
      if (follower !== undefined && follower.writer !== at) add(follower.value, first, 0);
    }
  visitOrderedPairs(graph, touches, (_earlier, value, _later, next, how) => add(value, next, how));
  return later;
}

/**
 * Caps the concurrent versions that are ordered before a later one, so that thousands of clients do not
 * generate millions of pairs.
 */
const newestMax = 32;

/**
 * Calls `visit` for each pair of transactions in which the earlier one, by process order or real time, ended
 * with version `left` of the key and the later one began with version `found`. For real time, a version is
 * dropped once a transaction called after it has returned, because further pairs follow by transitivity.
 */
function visitOrderedPairs(
  { transactions, timeline }: Dependencies,
  touches: ReadonlyMap<number, Touch>,
  visit: (
    earlier: number,
    left: TransactionValue,
    later: number,
    found: TransactionValue,
    how: number,
  ) => void,
): void {
  const { callRank, returnRank, ranks } = timeline;
  const events = [...touches.keys()].flatMap((at) => {
    const [call, end] = [callRank[at] as number, returnRank[at] as number];
    return end === ranks
      ? [{ rank: call, at }]
      : [
          { rank: call, at },
          { rank: end, at },
        ];
  });
  events.sort((a, b) => a.rank - b.rank);
  type Left = { readonly rank: number; readonly at: number; readonly value: TransactionValue };
  const ofProcess = new Map<number, Left>();
  let newest: Left[] = [];
  for (const { rank, at } of events) {
    const { first, last } = touches.get(at) as Touch;
    const call = callRank[at] as number;
    const own = (transactions[at] as Transaction).process;
    if (rank === call) {
      for (const each of newest) visit(each.at, each.value, at, first, realtime);
      const previous = ofProcess.get(own);
      if (previous !== undefined) visit(previous.at, previous.value, at, first, process);
    } else {
      const left = { rank, at, value: last };
      newest = newest.filter((each) => each.rank > call && each.value !== last);
      newest.push(left);
      if (newest.length > newestMax) newest.shift();
      ofProcess.set(own, left);
    }
  }
}
