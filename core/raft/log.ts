/**
 * A node's Raft log: the stable entries, the unstable tail not yet on disk, and the commit and apply indexes.
 *
 *     index     1  2  3  4  5  6  7  8  9
 *               gone     storage  unstable
 *                        |        |  |
 *                        |        |  offsetInProgress = 8: the write of 8 and 9 has not started
 *                        |        unstable.offset = 7: entry 7 is being written, earlier ones are on disk
 *                        firstIndex = 4: a snapshot covers 1 to 3. The term of entry 3 is still known
 *
 *     applied = 5 <= applying = 6 <= committed = 8 <= lastIndex = 9
 *
 * Committed entries never change, and the commit index never decreases. A new leader may replace any later
 * entry, stable or not. The commit index may be ahead of the local disk if a majority of other nodes has the
 * entries.
 */
import { assert, fail } from '../base/assert.ts';
import type { Log } from '../ports.ts';
import {
  type ConfState,
  withinBytes,
  emptyHardState,
  emptySnapshot,
  entriesBytes,
  type Entry,
  type HardState,
  makeEntry,
  type Snapshot,
} from './entry.ts';

export interface RaftLog {
  readonly storage: Storage;
  readonly log: Log;
  readonly unstable: Unstable;
  /** The highest index known to be on a majority. */
  committed: number;
  /** The highest index passed to the state machine. */
  applying: number;
  /** The highest index that the state machine has reported as applied. */
  applied: number;
  /** Limit on `applyingBytes`, the size of the entries that are being applied. */
  readonly applyingBytesMax: number;
  applyingBytes: number;
  /** While true, no more entries are passed to the state machine until it reports some as applied. */
  applyingPaused: boolean;
}

/**
 * The tail of the log (and perhaps a snapshot below it) that is not known to be on disk. entries[i] has the
 * index offset + i.
 */
interface Unstable {
  /** A received snapshot that is not on disk. */
  snapshot: Snapshot | null;
  entries: Entry[];
  /** The index of entries[0]; everything below is stable. */
  offset: number;
  snapshotInProgress: boolean;
  /** Entries in [offset, offsetInProgress) are being written. */
  offsetInProgress: number;
}

/**
 * Raft's read-only view of the persisted log. The application appends the entries of each `Ready` to it and
 * decides when to compact. Entries from `firstIndex` to `lastIndex` are available. The snapshot covers
 * earlier entries, but the term at `firstIndex - 1` is still known.
 */
export interface Storage {
  initialState(): { readonly hardState: HardState; readonly confState: ConfState };
  /**
   * Returns entries [low, high), limited to `bytesMax` encoded bytes but at least one. Returns compactedError
   * if `low` is below `firstIndex`, or unavailableError if the log is empty.
   */
  entries(low: number, high: number, bytesMax: number): readonly Entry[] | RaftError;
  /** The term of an entry in [firstIndex - 1, lastIndex], else compactedError or unavailableError. */
  term(index: number): number | RaftError;
  lastIndex(): number;
  firstIndex(): number;
  /**
   * Returns the latest snapshot, or snapshotTemporarilyUnavailableError, in which case Raft retries later.
   */
  snapshot(): Snapshot | RaftError;
}

export function makeRaftLog(storage: Storage, log: Log, applyingBytesMax: number): RaftLog {
  const before = storage.firstIndex() - 1;
  return {
    storage,
    log,
    unstable: makeUnstable(storage.lastIndex() + 1),
    committed: before,
    applying: before,
    applied: before,
    applyingBytesMax,
    applyingBytes: 0,
    applyingPaused: false,
  };
}

function makeUnstable(offset: number): Unstable {
  return {
    snapshot: null,
    entries: [],
    offset,
    snapshotInProgress: false,
    offsetInProgress: offset,
  };
}

// --- Reading indexes, terms and entries

export function firstIndex(log: RaftLog): number {
  const snapshot = log.unstable.snapshot;
  return snapshot === null ? log.storage.firstIndex() : snapshot.metadata.index + 1;
}

export function lastIndex(log: RaftLog): number {
  const index = unstableLastIndex(log.unstable);
  return index < 0 ? log.storage.lastIndex() : index;
}

/** The term of an entry in [firstIndex - 1, lastIndex], else compactedError or unavailableError. */
export function termAt(log: RaftLog, index: number): number | RaftError {
  const unstable = unstableTerm(log.unstable, index);
  if (unstable >= 0) return unstable;
  // Allow `firstIndex - 1`. That entry is compacted, but its term is kept so that an append that follows it
  // can be matched.
  if (index + 1 < firstIndex(log)) return compactedError;
  if (index > lastIndex(log)) return unavailableError;
  return log.storage.term(index);
}

/** The term of an entry, 0 if it is not known. */
export function termOrZero(log: RaftLog, index: number): number {
  const term = termAt(log, index);
  return typeof term === 'number' ? term : 0;
}

export function lastTerm(log: RaftLog): number {
  const term = termAt(log, lastIndex(log));
  assert(typeof term === 'number', 'the term of the last entry is known');
  return term;
}

export function matchesTerm(log: RaftLog, term: number, index: number): boolean {
  return termAt(log, index) === term;
}

/** Whether a log that ends at (term, index) is at least as up to date as this one (Raft paper, 5.4.1). */
export function isUpToDate(log: RaftLog, term: number, index: number): boolean {
  const ours = lastTerm(log);
  return term > ours || (term === ours && index >= lastIndex(log));
}

/**
 * Finds where this log may match another node's log, given that the other log has `term` at `index`. Returns
 * the largest index <= `index` whose term here is <= `term`, with that term. The logs cannot match above it.
 * If the scan reaches a compacted index, returns that index with term 0, because it might match.
 */
export function findConflictByTerm(
  log: RaftLog,
  index: number,
  term: number,
): { readonly index: number; readonly term: number } {
  for (let at = index; at > 0; at--) {
    const ours = termAt(log, at);
    if (typeof ours !== 'number') return { index: at, term: 0 };
    if (ours <= term) return { index: at, term: ours };
  }
  return { index: 0, term: 0 };
}

export const noEntries: readonly Entry[] = [];

export function isEntries(result: readonly Entry[] | RaftError): result is readonly Entry[] {
  return Array.isArray(result);
}

/**
 * Returns the entries from `low` onward: as many as fit into `bytesMax`, but at least one. Returns
 * compactedError if `low` has been compacted.
 */
export function entriesFrom(log: RaftLog, low: number, bytesMax: number): readonly Entry[] | RaftError {
  const end = lastIndex(log) + 1;
  return low >= end ? noEntries : readEntries(log, low, end, bytesMax);
}

/**
 * Returns entries [low, high) from storage and the unstable tail: as many as fit into `bytesMax`, but at
 * least one.
 */
export function readEntries(
  log: RaftLog,
  low: number,
  high: number,
  bytesMax: number,
): readonly Entry[] | RaftError {
  if (low < firstIndex(log)) return compactedError;
  if (low > high || high > lastIndex(log) + 1) fail(`entries [${low}, ${high}) are out of the log`);
  if (low === high) return noEntries;
  const { offset, entries: tail } = log.unstable;
  if (low >= offset) return withinBytes(tail, low - offset, high - offset, bytesMax);
  const cut = Math.min(high, offset);
  const stable = log.storage.entries(low, cut, bytesMax);
  if (!isEntries(stable)) {
    if (stable !== compactedError) fail(`entries [${low}, ${cut}) are unavailable from storage`);
    return stable;
  }
  if (high <= offset || stable.length < cut - low) return stable;
  if (bytesMax === Infinity) return [...stable, ...tail.slice(0, high - offset)];
  const left = bytesMax - entriesBytes(stable);
  if (left <= 0) return stable;
  const rest = withinBytes(tail, 0, high - offset, left);
  // `withinBytes` returns one entry even if it exceeds the limit. Drop it, since the result is already
  // non-empty.
  if (rest.length === 1 && entriesBytes(rest) > left) return stable;
  return [...stable, ...rest];
}

/** The index of the last entry or of the snapshot, or -1 if there is neither. */
function unstableLastIndex(unstable: Unstable): number {
  const { length } = unstable.entries;
  if (length > 0) return unstable.offset + length - 1;
  return unstable.snapshot === null ? -1 : unstable.snapshot.metadata.index;
}

/** The term of an index that the tail or its snapshot covers, or -1. */
function unstableTerm(unstable: Unstable, index: number): number {
  if (index < unstable.offset) {
    const metadata = unstable.snapshot?.metadata;
    return metadata !== undefined && metadata.index === index ? metadata.term : -1;
  }
  return unstable.entries[index - unstable.offset]?.term ?? -1;
}

// --- Appending entries

/**
 * Appends entries, replacing any existing entries from the first new index onward. Committed entries must not
 * be replaced. Returns the new last index.
 */
export function appendToLog(log: RaftLog, entries: readonly Entry[]): number {
  const head = entries[0];
  if (head === undefined) return lastIndex(log);
  if (head.index <= log.committed) fail(`entry ${head.index} is already committed (${log.committed})`);
  appendUnstable(log.unstable, entries, log.log);
  return lastIndex(log);
}

/**
 * Appends a leader's entries, which follow (prevTerm, prevIndex). Returns the last index known to match the
 * leader's log, or -1 if this log does not contain the previous entry.
 */
export function maybeAppend(
  log: RaftLog,
  prevTerm: number,
  prevIndex: number,
  entries: readonly Entry[],
  leaderCommit: number,
): number {
  if (!matchesTerm(log, prevTerm, prevIndex)) return -1;
  const lastNew = prevIndex + entries.length;
  const at = firstDifference(log, entries);
  if (at < entries.length) {
    const { index } = entries[at] as Entry;
    if (index <= log.committed) {
      fail(`entry ${index} conflict with committed entry [committed(${log.committed})]`);
    }
    appendToLog(log, at === 0 ? entries : entries.slice(at));
  }
  commitTo(log, Math.min(leaderCommit, lastNew));
  return lastNew;
}

/**
 * Returns the position in `entries` of the first entry that is new or conflicts with this log, or
 * `entries.length` if there is none. Entries that already match must be kept, as they may be committed.
 */
function firstDifference(log: RaftLog, entries: readonly Entry[]): number {
  for (let i = 0; i < entries.length; i++) {
    const { term, index } = entries[i] as Entry;
    if (matchesTerm(log, term, index)) continue;
    if (index <= lastIndex(log) && log.log.enabled('info')) {
      const existing = termOrZero(log, index);
      const what = `[existing term: ${existing}, conflicting term: ${term}]`;
      log.log.line('info', `found conflict at index ${index} ${what}`);
    }
    return i;
  }
  return entries.length;
}

/** Appends entries with consecutive indexes, replacing what they overlap. */
function appendUnstable(unstable: Unstable, entries: readonly Entry[], log: Log): void {
  const from = (entries[0] as Entry).index;
  const end = unstable.offset + unstable.entries.length;
  if (from > end) fail(`entry ${from} would leave a gap after ${end - 1}`);
  if (from < end) truncate(unstable, from, log);
  for (const entry of entries) unstable.entries.push(entry);
}

function truncate(unstable: Unstable, from: number, log: Log): void {
  if (from <= unstable.offset) {
    if (log.enabled('info')) log.line('info', `replace the unstable entries from index ${from}`);
    unstable.entries = [];
    unstable.offset = from;
    unstable.offsetInProgress = from;
    return;
  }
  if (log.enabled('info')) log.line('info', `truncate the unstable entries before index ${from}`);
  unstable.entries.length = from - unstable.offset;
  // Entries that replace in-progress ones must be written again.
  unstable.offsetInProgress = Math.min(unstable.offsetInProgress, from);
}

/** Replaces the log with a received snapshot. A snapshot contains only committed entries. */
export function restoreLog(log: RaftLog, snapshot: Snapshot): void {
  const { index, term } = snapshot.metadata;
  if (log.log.enabled('info')) {
    log.log.line(
      'info',
      `log [${describeLog(log)}] starts to restore snapshot [index: ${index}, term: ${term}]`,
    );
  }
  log.committed = index;
  restoreUnstable(log.unstable, snapshot);
}

function restoreUnstable(unstable: Unstable, snapshot: Snapshot): void {
  unstable.offset = snapshot.metadata.index + 1;
  unstable.offsetInProgress = unstable.offset;
  unstable.entries = [];
  unstable.snapshot = snapshot;
  unstable.snapshotInProgress = false;
}

function describeLog(log: RaftLog): string {
  const { committed, applied, applying, unstable } = log;
  const indexes = `committed=${committed}, applied=${applied}, applying=${applying}`;
  const offsets = `unstable.offset=${unstable.offset}, unstable.offsetInProgress=${unstable.offsetInProgress}`;
  return `${indexes}, ${offsets}, len(unstable.Entries)=${unstable.entries.length}`;
}

// --- Tracking which entries are on disk

export function hasEntriesToWrite(unstable: Unstable): boolean {
  return unstable.offsetInProgress - unstable.offset < unstable.entries.length;
}

/** Returns the entries whose write has not started. */
export function entriesToWrite(unstable: Unstable): readonly Entry[] {
  const from = unstable.offsetInProgress - unstable.offset;
  return from >= unstable.entries.length ? noEntries : unstable.entries.slice(from);
}

/** Returns the pending snapshot if its write has not started. */
export function snapshotToWrite(unstable: Unstable): Snapshot | null {
  return unstable.snapshotInProgress ? null : unstable.snapshot;
}

/** Marks all unstable entries and the pending snapshot as being written. */
export function markInProgress(unstable: Unstable): void {
  if (unstable.entries.length > 0) unstable.offsetInProgress = unstable.offset + unstable.entries.length;
  if (unstable.snapshot !== null) unstable.snapshotInProgress = true;
}

/**
 * Marks entries up to (term, index) as durable. Does nothing unless that exact entry is still in the unstable
 * log, because a new leader may have replaced it while the write was in progress.
 */
export function markStable(unstable: Unstable, term: number, index: number, log: Log): void {
  const found = unstableTerm(unstable, index);
  if (found < 0) {
    if (log.enabled('info')) log.line('info', `entry at index ${index} missing from unstable log; ignoring`);
    return;
  }
  if (index < unstable.offset) {
    if (log.enabled('info')) log.line('info', `entry at index ${index} matched unstable snapshot; ignoring`);
    return;
  }
  if (found !== term) {
    if (log.enabled('info')) {
      const ours = `(${index},${found}) in unstable log; ignoring`;
      log.line('info', `entry at (index,term)=(${index},${term}) mismatched with entry at ${ours}`);
    }
    return;
  }
  const count = index + 1 - unstable.offset;
  unstable.entries = unstable.entries.slice(count);
  unstable.offset = index + 1;
  unstable.offsetInProgress = Math.max(unstable.offsetInProgress, unstable.offset);
}

export function markSnapshotStable(unstable: Unstable, index: number): void {
  if (unstable.snapshot === null || unstable.snapshot.metadata.index !== index) return;
  unstable.snapshot = null;
  unstable.snapshotInProgress = false;
}

// --- Committing and applying entries

/** Advances the commit index. Never decreases it. */
export function commitTo(log: RaftLog, index: number): void {
  if (index <= log.committed) return;
  const last = lastIndex(log);
  if (index > last) {
    const range = `tocommit(${index}) is out of range [lastIndex(${last})]`;
    fail(`${range}. Was the raft log corrupted, truncated, or lost?`);
  }
  log.committed = index;
}

export function hasEntriesToApply(log: RaftLog, allowUnstable: boolean): boolean {
  if (log.applyingPaused || log.unstable.snapshot !== null) return false;
  return appliableUpTo(log, allowUnstable) > log.applying;
}

/**
 * Returns the next committed entries to apply. Together with the entries already being applied, they are
 * limited to `applyingBytesMax`.
 */
export function entriesToApply(log: RaftLog, allowUnstable: boolean): readonly Entry[] {
  // A snapshot must be applied before any entry that follows it.
  if (log.applyingPaused || log.unstable.snapshot !== null) return noEntries;
  const low = log.applying + 1;
  const high = appliableUpTo(log, allowUnstable) + 1;
  if (low >= high) return noEntries;
  const bytesMax = log.applyingBytesMax - log.applyingBytes;
  if (bytesMax <= 0) fail(`applying entry size (${log.applyingBytesMax}-${log.applyingBytes}) not positive`);
  const entries = readEntries(log, low, high, bytesMax);
  assert(isEntries(entries), 'unapplied entries are never compacted');
  return entries;
}

/** The highest index that may be applied. With asynchronous storage, only locally durable entries qualify. */
function appliableUpTo(log: RaftLog, allowUnstable: boolean): number {
  return allowUnstable ? log.committed : Math.min(log.committed, log.unstable.offset - 1);
}

/** Records that entries up to `index` were passed to the state machine. */
export function acceptApplying(log: RaftLog, index: number, bytes: number, allowUnstable: boolean): void {
  if (index > log.committed) fail(`applying(${index}) is out of range [committed(${log.committed})]`);
  log.applying = index;
  log.applyingBytes += bytes;
  // Also pause if some committed entries were not passed on, because the next of them did not fit within the
  // byte limit.
  log.applyingPaused = log.applyingBytes >= log.applyingBytesMax || index < appliableUpTo(log, allowUnstable);
}

/** Records that entries up to `index` are applied. */
export function markApplied(log: RaftLog, index: number, bytes: number): void {
  if (index > log.committed || index < log.applied) {
    const range = `[prevApplied(${log.applied}), committed(${log.committed})]`;
    fail(`applied(${index}) is out of range ${range}`);
  }
  log.applied = index;
  log.applying = Math.max(log.applying, index);
  log.applyingBytes = Math.max(log.applyingBytes - bytes, 0);
  log.applyingPaused = log.applyingBytes >= log.applyingBytesMax;
}

// --- errors

type RaftErrorCode =
  | 'compacted'
  | 'unavailable'
  | 'snapOutOfDate'
  | 'snapshotTemporarilyUnavailable'
  | 'proposalDropped'
  | 'stepLocalMessage'
  | 'stepPeerNotFound';

/** An expected Raft error. It is returned rather than thrown, and callers compare it by identity. */
export class RaftError extends Error {
  override readonly name = 'RaftError';
  readonly code: RaftErrorCode;

  constructor(code: RaftErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}

// These messages match etcd's exactly, because clients and test transcripts compare them.

/** The index has been compacted. */
export const compactedError = new RaftError('compacted', 'requested index is unavailable due to compaction');

/** The index is beyond the last entry. */
const unavailableError = new RaftError('unavailable', 'requested entry at index is unavailable');

/** The snapshot is not newer than the stored one. */
const snapOutOfDateError = new RaftError(
  'snapOutOfDate',
  'requested index is older than the existing snapshot',
);

/** The storage is still creating the snapshot. Raft retries later. */
export const snapshotTemporarilyUnavailableError = new RaftError(
  'snapshotTemporarilyUnavailable',
  'snapshot is temporarily unavailable',
);

// --- in-memory storage

/** An in-memory `Storage`. A member rebuilds it from the WAL at startup. Tests use it in place of a disk. */
export class MemoryStorage implements Storage {
  private hardState: HardState = emptyHardState;
  private latest: Snapshot = emptySnapshot;
  /** log[0] is a dummy entry with the term and index of the last compacted entry. */
  private log: Entry[] = [makeEntry(0, 0)];

  initialState(): { hardState: HardState; confState: ConfState } {
    return { hardState: this.hardState, confState: this.latest.metadata.confState };
  }

  setHardState(state: HardState): void {
    this.hardState = state;
  }

  private offset(): number {
    return (this.log[0] as Entry).index;
  }

  firstIndex(): number {
    return this.offset() + 1;
  }

  lastIndex(): number {
    return this.offset() + this.log.length - 1;
  }

  term(index: number): number | RaftError {
    const offset = this.offset();
    if (index < offset) return compactedError;
    const entry = this.log[index - offset];
    return entry === undefined ? unavailableError : entry.term;
  }

  entries(low: number, high: number, bytesMax: number): readonly Entry[] | RaftError {
    const offset = this.offset();
    if (low <= offset) return compactedError;
    if (high > this.lastIndex() + 1) fail(`entries up to ${high} are out of bound ${this.lastIndex()}`);
    if (this.log.length === 1) return unavailableError;
    return withinBytes(this.log, low - offset, high - offset, bytesMax);
  }

  snapshot(): Snapshot | RaftError {
    return this.latest;
  }

  /**
   * Replaces the log with the snapshot. Returns snapOutOfDateError unless it is newer than the stored one.
   */
  applySnapshot(snapshot: Snapshot): RaftError | null {
    if (this.latest.metadata.index >= snapshot.metadata.index) return snapOutOfDateError;
    this.latest = snapshot;
    this.log = [makeEntry(snapshot.metadata.term, snapshot.metadata.index)];
    return null;
  }

  /** Makes a snapshot of the state after applying `index`; the log stays until `compact`. */
  createSnapshot(index: number, confState: ConfState | null, data: Uint8Array): Snapshot | RaftError {
    if (index <= this.latest.metadata.index) return snapOutOfDateError;
    const term = this.term(index);
    if (typeof term !== 'number') return term;
    this.latest = {
      data,
      metadata: { confState: confState ?? this.latest.metadata.confState, index, term },
    };
    return this.latest;
  }

  /** Drops all entries up to and including `index`, which must be covered by the application's state. */
  compact(index: number): RaftError | null {
    const offset = this.offset();
    if (index <= offset) return compactedError;
    if (index > this.lastIndex()) fail(`compact ${index} is out of bound lastindex(${this.lastIndex()})`);
    const last = this.log[index - offset] as Entry;
    this.log = [makeEntry(last.term, last.index), ...this.log.slice(index - offset + 1)];
    return null;
  }

  /**
   * Appends entries with consecutive indexes. Replaces existing entries from the first new index onward, and
   * skips new entries whose index is already compacted.
   */
  append(entries: readonly Entry[]): void {
    const head = entries[0];
    if (head === undefined) return;
    const first = this.firstIndex();
    if (head.index + entries.length - 1 < first) return;
    const kept = head.index < first ? entries.slice(first - head.index) : entries;
    const position = (kept[0] as Entry).index - this.offset();
    if (position > this.log.length) {
      fail(`missing log entry [last: ${this.lastIndex()}, append at: ${head.index}]`);
    }
    // Assigning `length` is slow even when it does not change, which is the common case.
    if (this.log.length > position) this.log.length = position;
    for (const entry of kept) this.log.push(entry);
  }
}
