/**
 * Follows what a member lost in a crash until it is back, so that the steps of a recovery can say so. An
 * entry is identified by its index and term:
 *
 *     log before the crash    17:2  18:2            18 was not synced
 *     restored from the WAL   17:2                  `missing` is 18
 *     the next append         17:2  18:2  19:3      `regained` is 18: the new leader had a copy
 *       or                    17:2  18:3            `replaced` is 18: it had none
 */
import type { EntryView, MemberChange, MemoryView } from '../model/member_recording.ts';

export class CrashLosses {
  /** The member's memory at its last step while it was running. */
  private last: MemoryView | null = null;
  /** The lost entries whose indexes the log has not reached again. */
  private missing: readonly EntryView[] = [];
  /** The leader and the applied index at the time of the crash. */
  private leader = 0;
  private applied = 0;

  /** Adds to a change what it has to do with an earlier crash. Call it for every step, in order. */
  annotate(change: MemberChange, memory: MemoryView | null): MemberChange {
    // Both steps of a restart have the same memory, and `readWal` must compare it with that before the crash.
    if (memory === null || change.kind === 'openBackend') return change;
    const before = this.last;
    this.last = memory;
    const termAt = (index: number): number | undefined =>
      memory.entries.find((entry) => entry.index === index)?.term;
    if (change.kind === 'readWal' && before !== null) {
      const oldest = memory.entries[0]?.index ?? memory.applied + 1;
      const lost = before.entries.filter(({ index, term }) => index >= oldest && termAt(index) !== term);
      this.missing = [...lost, ...this.missing.filter(({ index }) => index > (lost.at(-1)?.index ?? 0))];
      this.leader = before.leader;
      this.applied = Math.max(this.applied, before.applied);
      return { ...change, missing: this.missing };
    }
    if (change.kind === 'store') return { ...change, isRepeated: change.entry.index <= this.applied };
    if (change.kind === 'snapshot') this.missing = this.missing.filter(({ index }) => index > change.index);
    if (change.kind !== 'append') return change;
    const reached = this.missing.filter(({ index }) => index <= change.entry.index);
    const regained = reached.filter(({ index, term }) => termAt(index) === term);
    const replaced = reached.find(({ index, term }) => (termAt(index) ?? term) !== term);
    // No entry that followed a replaced one can return.
    this.missing = replaced === undefined ? this.missing.slice(reached.length) : [];
    if (regained.length === 0 && replaced === undefined) return change;
    const { leader } = memory;
    return { ...change, recovery: { regained, replaced, leader, isNewLeader: leader !== this.leader } };
  }
}
