/** The checker's copy of one member's log. It outlives the member's process, as the member's disk does. */
import { inSnapshot } from './raft_safety.ts';

/** An entry of a replicated log, as a program publishes it. It may have other fields, which are ignored. */
export interface LogEntry {
  /** The term of the leader that created it. */
  readonly term: number;
  /** Its content, as plain data that does not change. Without it, entries are compared by term only. */
  readonly command?: unknown;
}

/** Whether a program has published a valid entry. */
export function isEntry(entry: unknown): entry is LogEntry {
  const { term } = Object(entry) as Partial<LogEntry>;
  return Number.isSafeInteger(term) && (term as number) >= 0;
}

/** The end of a log, by which Raft compares two logs. */
export interface LogEnd {
  readonly index: number;
  readonly term: number;
}

/** Whether `log` is behind `other` (Raft paper 5.4.1). */
export function isBehind(log: LogEnd, other: LogEnd): boolean {
  return log.term === other.term ? log.index < other.index : log.term < other.term;
}

/** One member's log. The arrays are indexed by log index, and entry 0 has term 0. */
export class PublishedLog {
  snapshotIndex = 0;
  readonly terms: number[] = [0];
  /** Equal commands have equal numbers. */
  readonly hashes: number[] = [0];
  readonly commands: unknown[] = [undefined];

  get lastIndex(): number {
    return Math.max(this.snapshotIndex, this.terms.length - 1);
  }

  /** See `LogReader`. An entry that was never published counts as being in a snapshot. */
  termAt(index: number): number {
    if (index > this.lastIndex) return -1;
    return index > 0 && index <= this.snapshotIndex ? inSnapshot : (this.terms[index] ?? inSnapshot);
  }

  /** Whether it has this entry, in the log or in the snapshot. */
  has(index: number, term: number): boolean {
    const held = this.termAt(index);
    return held === term || held === inSnapshot;
  }

  /**
   * Replaces the entries from `firstIndex` on. Returns the first index that has changed, or Infinity. A
   * program may publish its whole log after every event, so an unchanged entry costs only two comparisons.
   */
  replace(firstIndex: number, entries: readonly LogEntry[], hashOf: (entry: LogEntry) => number): number {
    const { terms, hashes, commands } = this;
    const end = Math.max(1, firstIndex + entries.length);
    let changed = end < terms.length ? end : Infinity;
    if (terms.length !== end) terms.length = hashes.length = commands.length = end;
    for (let index = Math.max(firstIndex, this.snapshotIndex + 1); index < end; index++) {
      const entry = entries[index - firstIndex];
      const known = terms[index];
      if (known !== undefined && entry?.term === known && entry.command === commands[index]) continue;
      const hash = hashOf(entry as LogEntry);
      const { term, command } = entry as LogEntry;
      if (term !== terms[index] || hash !== hashes[index]) changed = Math.min(changed, index);
      [terms[index], hashes[index], commands[index]] = [term, hash, command];
    }
    return changed;
  }
}
