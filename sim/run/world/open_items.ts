/**
 * The one list of what a run has started and not ended: a request without the end of its response, a wait
 * that has not matched. An item leaves the list only by ending, or is reported by one of two rules:
 *
 *     mustEnd        example     if it stays open
 *     in every run   a request   rule 3 fails the run at the recovery's deadline
 *     in some run    a wait      rule 5 makes the test inconclusive, unless one with its key ended in any run
 *
 * So a new kind of workload or wait adds its items here, and needs no rule of its own.
 */
import type { StructuredMessage } from '../../base/message.ts';
import type { Activity, OpenItem } from '../../trace/activity.ts';
import type { Property, SourceLine, ViolationContext } from '../../trace/violation.ts';

/** Something that a run has started, and that must end. */
export interface StartedItem {
  readonly mustEnd: 'in every run' | 'in some run';
  /** The name of whatever opened it, which is the same in every run, such as a line of a script. */
  readonly key: string;
  readonly startNs: number;
  /** The property that rule 3 reports it under (default `workload/ends`). */
  readonly property?: Property;
  /** Whether rule 3 waits for it now (default true). False if it is allowed to stay open. */
  isAwaited?(): boolean;
  /** Says that it has not ended, and what to do. It is called only for an item that is reported. */
  describe(): StructuredMessage & Omit<ViolationContext, 'location'> & { readonly location?: SourceLine };
}

/** The open items of one run, oldest first. They are not part of the trace, and never change the run. */
export class OpenItems implements Iterable<StartedItem> {
  private readonly items = new Set<StartedItem>();
  private readonly endedKeys = new Set<string>();

  add(item: StartedItem): void {
    this.items.add(item);
  }

  /** Takes an item off the list, because it has ended. */
  end(item: StartedItem): void {
    if (this.items.delete(item) && item.mustEnd === 'in some run') this.endedKeys.add(item.key);
  }

  /** Records that an item which must end in some run has ended, without listing it first. */
  endKey(key: string): void {
    this.endedKeys.add(key);
  }

  has(item: StartedItem): boolean {
    return this.items.has(item);
  }

  [Symbol.iterator](): Iterator<StartedItem> {
    return this.items.values();
  }

  /** Returns the facts that rule 5 reads. Call it when the run has ended. */
  summarize(): Pick<Activity, 'open' | 'ended'> {
    const open = new Map<string, OpenItem>();
    for (const item of this.items) {
      const { key, mustEnd } = item;
      if (mustEnd === 'in some run' && !this.endedKeys.has(key) && !open.has(key))
        open.set(key, { key, ...item.describe() });
    }
    return {
      ...(open.size > 0 && { open: [...open.values()] }),
      ...(this.endedKeys.size > 0 && { ended: [...this.endedKeys] }),
    };
  }
}
