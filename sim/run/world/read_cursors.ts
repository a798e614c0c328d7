/** Lets a property that runs after every event read each operation and each log line only once. */
import * as z from 'zod';

/** An option of `history()` and `logs()`. */
export interface OnlyNewOption {
  /**
   * Whether to return only what is new since the property made the same call at an earlier event (default
   * false). An operation is new when it starts, and again when it changes, as by ending. `check` and
   * `eventually` get everything.
   */
  readonly onlyNew?: boolean;
}

/** Validates the second argument of `logs()`. */
export const logsOptions = z.strictObject({ onlyNew: z.boolean().optional() });

// A global symbol, because the scenario may have loaded another copy of this module than the runner.
const onlyNewKey = Symbol.for('detcd: only new');

/** Whether a list has only the latest items of a longer one, because it was read with `onlyNew`. */
export const isOnlyNew = (list: readonly unknown[]): boolean => onlyNewKey in Object(list);

/** The positions that one property has reached in lists that only grow. */
export class ReadCursors {
  private readonly cursors = new Map<string, { event: number; from: number; to: number }>();
  private readonly scheduler: { readonly processed: number };

  constructor(scheduler: { readonly processed: number }) {
    this.scheduler = scheduler;
  }

  /** Returns the items of `list` that the call `key` has not returned at an earlier event. */
  newItemsOf<Item>(key: string, list: readonly Item[]): Item[] {
    const event = this.scheduler.processed;
    const cursor = this.cursors.getOrInsertComputed(key, () => ({ event, from: 0, to: 0 }));
    if (cursor.event !== event) cursor.from = cursor.to;
    cursor.event = event;
    cursor.to = list.length;
    const items = list.slice(cursor.from);
    return items.length === 0 ? items : Object.defineProperty(items, onlyNewKey, { value: true });
  }
}
