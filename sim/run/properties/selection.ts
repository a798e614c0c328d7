/** Keeps the operations that match a filter up to date, at a cost in proportion to those that change. */
import type { HistoryEntry } from '../scenario/history_entry.ts';
import { LazyCopies } from '../world/lazy_copies.ts';

/** A history entry with the values of `OperationFilter.kind` that select it. */
export interface Row {
  readonly entry: HistoryEntry;
  readonly kinds: readonly string[];
  /** Whether the workload made it through its client. */
  readonly isOfWorkload: boolean;
  /** The name of the service that it was sent to, if that service records its calls. */
  readonly service: string | undefined;
  /** See `ServiceCall.isStream`. */
  readonly isStream: boolean;
}

/** The rows that a predicate accepts, in the order of their starts. */
export class Selection {
  readonly accepts: (row: Row) => boolean;
  private readonly entries: HistoryEntry[] = [];
  /** The position of each of the `entries` among all rows. */
  private readonly positions: number[] = [];
  /** How to undo each change to the `entries`, for a lazy copy that a property has kept. */
  private readonly edits: { at: number; addedCount: number; removed: HistoryEntry[] }[] = [];
  private readonly copies = new LazyCopies<HistoryEntry>();
  private appliedCount = 0;

  constructor(accepts: (row: Row) => boolean) {
    this.accepts = accepts;
  }

  /** `changes` only grows. It has the position of each row that was added or replaced. */
  update(rows: readonly Row[], changes: readonly number[]): void {
    const { entries, positions } = this;
    for (; this.appliedCount < changes.length; this.appliedCount++) {
      const position = changes[this.appliedCount] as number;
      const row = rows[position] as Row;
      const at = countWhile(positions, (each) => each < position);
      const replacedCount = positions[at] === position ? 1 : 0;
      const isAccepted = this.accepts(row);
      if (!isAccepted && replacedCount === 0) continue;
      const removed = entries.splice(at, replacedCount, ...(isAccepted ? [row.entry] : []));
      this.edits.push({ at, addedCount: Number(isAccepted), removed });
      positions.splice(at, replacedCount, ...(isAccepted ? [position] : []));
    }
  }

  /** Returns a new list of the entries that started at `fromMs` or later, and before `toMs`. */
  between(fromMs: number, toMs: number, isLazy = false): HistoryEntry[] {
    const countBefore = (ms: number): number => countWhile(this.entries, ({ startMs }) => startMs < ms);
    const [first, end, editCount] = [countBefore(fromMs), countBefore(toMs), this.edits.length];
    if (!isLazy) return this.entries.slice(first, end);
    return this.copies.create(end - first, (from, to) =>
      this.entriesAfter(editCount).slice(first + from, first + to),
    );
  }

  /** Returns the entries as they were after this many edits. */
  private entriesAfter(editCount: number): readonly HistoryEntry[] {
    if (editCount === this.edits.length) return this.entries;
    const entries = this.entries.slice();
    for (const { at, addedCount, removed } of this.edits.slice(editCount).reverse())
      entries.splice(at, addedCount, ...removed);
    return entries;
  }
}

/** Returns the length of the prefix for which `holds` is true, by binary search. */
function countWhile<Item>(items: readonly Item[], holds: (item: Item) => boolean): number {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(items[middle] as Item)) low = middle + 1;
    else high = middle;
  }
  return low;
}
