/**
 * The transaction dependency graph, on which all isolation levels are defined (Adya 1999).
 *
 *     ww   T2 overwrote, or appended after, T1's write                       T1 -> T2
 *     wr   T2 read T1's write                                                T1 -> T2
 *     rw   T1 read a version, and T2 wrote the next one: T1 missed it        T1 -> T2
 *     process, real time: T1 returned before T2 was called, by the same process or by any
 *
 * A cycle is an anomaly, and its edge kinds determine which levels forbid it (levels.ts). Edges are stored as
 * columns of numbers. If many readers missed many unordered writes, a joint node avoids a quadratic number of
 * edges: each reader has an edge to it, and it has an edge to each writer. Process and real-time order are
 * derived from the timeline instead of being stored (cycles.ts).
 */
import { type Timeline, timelineOf, type Transaction, type TransactionValue } from '../history/operation.ts';

/** Edge kinds, as bits. */
export const ww = 1;
export const wr = 2;
export const rw = 4;
/** Marks an edge whose version order was inferred from process order or real time. */
export const process = 8;
export const realtime = 16;
/** Marks an inferred edge that holds only if transactions see everything committed before them. */
export const concluded = 32;
/**
 * Marks an edge to or from a transaction without a response, presumed committed because its write was read.
 * The edge holds only at levels that forbid aborted reads.
 */
export const presumed = 64;

export class Dependencies {
  readonly transactions: readonly Transaction[];
  readonly timeline: Timeline;
  /** 1 if the transaction certainly committed: it got a response, or one of its writes was read. */
  readonly committed: Uint8Array;
  /**
   * The number of nodes. The transactions come first, followed by the joints, the helper nodes between many
   * readers and many writers.
   */
  nodes: number;
  readonly from: number[] = [];
  readonly to: number[] = [];
  readonly kind: number[] = [];
  /** Per edge: the key, the version read (or written first), and the version that followed. */
  readonly key: string[] = [];
  readonly before: (TransactionValue | undefined)[] = [];
  readonly after: (TransactionValue | undefined)[] = [];

  constructor(transactions: readonly Transaction[]) {
    this.transactions = transactions;
    this.timeline = timelineOf(transactions, ({ outcome }) => outcome.status !== 'ok');
    this.committed = Uint8Array.from(transactions, ({ outcome }) => (outcome.status === 'ok' ? 1 : 0));
    this.nodes = transactions.length;
  }

  add(
    from: number,
    to: number,
    kind: number,
    key = '',
    before?: TransactionValue,
    after?: TransactionValue,
  ): void {
    if (from === to) return;
    const isPresumed = [from, to].some((at) => this.transactions[at]?.outcome.status === 'unknown');
    this.from.push(from);
    this.to.push(to);
    this.kind.push(isPresumed ? kind | presumed : kind);
    this.key.push(key);
    this.before.push(before);
    this.after.push(after);
  }

  /**
   * Adds the process order that the timeline lacks, because a response and the process's next call had the
   * same time.
   */
  addTiedProcessOrder(): void {
    const { events, callRank, returnRank } = this.timeline;
    const last = new Map<number, number>();
    for (const at of events) {
      if (at < 0 || this.committed[at] === 0) continue;
      const { process: own, outcome } = this.transactions[at] as Transaction;
      const before = last.get(own);
      if (before !== undefined && (returnRank[before] as number) > (callRank[at] as number))
        this.add(before, at, process);
      if (outcome.status === 'ok') last.set(own, at);
    }
  }

  /** Adds rw edges: each reader saw `seen` and missed each writer's later version. */
  addMissed(
    readers: readonly number[],
    writers: readonly Written[],
    key: string,
    seen: TransactionValue | undefined,
    how = 0,
  ): void {
    if (readers.length === 0 || writers.length === 0) return;
    const kind = rw | how;
    if (readers.length === 1 || writers.length === 1) {
      for (const reader of readers)
        for (const { writer, value } of writers) this.add(reader, writer, kind, key, seen, value);
      return;
    }
    const joint = this.nodes++;
    for (const reader of readers) this.add(reader, joint, kind, key, seen);
    for (const { writer, value } of writers) this.add(joint, writer, kind, key, seen, value);
  }
}

export interface Written {
  readonly writer: number;
  readonly value: TransactionValue;
}
