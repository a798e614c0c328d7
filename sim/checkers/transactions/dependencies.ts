/**
 * Which transaction must have come before which other: the graph that all isolation levels are defined by (Adya 1999).
 *
 *     ww   T2 overwrote, or appended behind, what T1 had written             T1 -> T2
 *     wr   T2 read what T1 had written                                       T1 -> T2
 *     rw   T1 read a version, and T2 wrote the next one: T1 missed it        T1 -> T2
 *     process, real time: T1 was answered before T2 was called, by the same process or by any
 *
 * A cycle is a contradiction; which kinds of edges it needs says which level forbids it (levels.ts). Edges are columns of numbers: there are a
 * few for each transaction. Where many have missed what many others wrote (nobody knows in which order), a joint stands between them: an edge
 * from each reader, an edge to each writer. Processes and real time need no edges: they are orders of calls and returns (cycles.ts).
 */
import { type Timeline, timelineOf, type Transaction, type Value } from '../history/operation.ts';

/** What an edge is made of, as bits. */
export const ww = 1;
export const wr = 2;
export const rw = 4;
/** Of edges: versions are in this order because of when transactions ran. */
export const process = 8;
export const realtime = 16;
/** Such a conclusion holds only where everybody sees all that was committed before. */
export const concluded = 32;
/** One of the two had no answer, and took effect because it was seen: that holds only where nothing is seen that is taken back. */
export const presumed = 64;

export class Dependencies {
  readonly transactions: readonly Transaction[];
  readonly timeline: Timeline;
  /** Whether it certainly took effect: it was answered, or somebody saw what it wrote. */
  readonly committed: Uint8Array;
  /** Transactions, then joints. */
  nodes: number;
  readonly from: number[] = [];
  readonly to: number[] = [];
  readonly kind: number[] = [];
  /** What the edge is about: the key, what was seen (or written first), and what came behind it. */
  readonly key: string[] = [];
  readonly before: (Value | undefined)[] = [];
  readonly after: (Value | undefined)[] = [];

  constructor(transactions: readonly Transaction[]) {
    this.transactions = transactions;
    this.timeline = timelineOf(transactions, ({ outcome }) => outcome.status !== 'ok');
    this.committed = Uint8Array.from(transactions, ({ outcome }) => (outcome.status === 'ok' ? 1 : 0));
    this.nodes = transactions.length;
  }

  add(from: number, to: number, kind: number, key = '', before?: Value, after?: Value): void {
    if (from === to) return;
    const isPresumed = [from, to].some((at) => this.transactions[at]?.outcome.status === 'unknown');
    this.from.push(from);
    this.to.push(to);
    this.kind.push(isPresumed ? kind | presumed : kind);
    this.key.push(key);
    this.before.push(before);
    this.after.push(after);
  }

  /** Every reader saw `seen` and missed what each of the writers wrote behind it. */
  addMissed(
    readers: readonly number[],
    writers: readonly Written[],
    key: string,
    seen: Value | undefined,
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
  readonly value: Value;
}
