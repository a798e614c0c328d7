/** Reports log entries to the check of Raft's Log Matching property. */
import { crc32c } from '../../../../../core/base/crc32c.ts';
import { type Entry, SharedByEntry } from '../../../../../core/raft/entry.ts';
import type { Invariants } from '../../invariants/invariants.ts';

/** Entry hashes are cached, because every member appends and applies each entry. */
export const entryHashes = new SharedByEntry(({ type, data }) => crc32c(type, data));

/** Checks the entries that a member read at startup. `snapshotTerm` is the term of the entry before them. */
export function matchRecoveredLog(
  invariants: Invariants,
  member: number,
  snapshotTerm: number,
  entries: readonly Entry[],
): void {
  let before = snapshotTerm;
  for (const entry of entries) {
    invariants.matchLogs(member, entry.index, entry.term, before, entryHashes.of(entry));
    before = entry.term;
  }
}
