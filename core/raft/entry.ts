/**
 * A node's persistent state: log entries, the hard state, and the snapshot that replaces compacted entries.
 *
 * Term and index identify an entry across the cluster (Log Matching, Raft paper 5.3).
 */
import { emptyBytes, equalBytes, fromBytes, toText } from '../base/bytes.ts';
import { type NodeId, noNode } from '../base/ids.ts';
import { varintSize } from '../base/protobuf.ts';
import { sharedEntries, sharedEntryBytesMax } from '../limits.ts';

/** The type of an entry's data. The numbers are raftpb's. */
export const EntryType = { normal: 0, confChange: 1, confChangeV2: 2 } as const;
export type EntryType = (typeof EntryType)[keyof typeof EntryType];

/** One slot of the replicated log. */
export interface Entry {
  readonly term: number;
  readonly index: number;
  readonly type: EntryType;
  /** `emptyBytes` for the no-op entry that a leader appends at the start of its term. */
  readonly data: Uint8Array;
}

/** Creates an entry. Always use this, so that all entries share one V8 hidden class. */
export function makeEntry(
  term: number,
  index: number,
  type: EntryType = EntryType.normal,
  data: Uint8Array = emptyBytes,
): Entry {
  return { term, index, type, data };
}

/**
 * Memoizes a pure function of a log entry. The members of a simulated cluster write and apply the same
 * entries at about the same time, so they can share the work. An entry with different bytes, caused by
 * corruption or a bug, misses the cache. Large entries are never cached. Callers must not mutate the results.
 */
export class SharedByEntry<Value> {
  private readonly derive: (entry: Entry) => Value;
  private readonly entries: (Entry | undefined)[] = new Array<undefined>(sharedEntries).fill(undefined);
  private readonly values = new Array<Value>(sharedEntries);

  constructor(derive: (entry: Entry) => Value) {
    this.derive = derive;
  }

  of(entry: Entry): Value {
    const slot = entry.index % sharedEntries;
    const known = this.entries[slot];
    if (known !== undefined && isSameEntry(known, entry)) return this.values[slot] as Value;
    const value = this.derive(entry);
    if (entry.data.length > sharedEntryBytesMax) return value;
    this.entries[slot] = entry;
    this.values[slot] = value;
    return value;
  }
}

/**
 * Compares two entries. Simulated members usually share the same object, but they have separate copies if
 * messages are serialized.
 */
function isSameEntry(a: Entry, b: Entry): boolean {
  if (a === b) return true;
  return a.index === b.index && a.term === b.term && a.type === b.type && equalBytes(a.data, b.data);
}

/** The state, besides the log, that a node must persist before it responds (Raft paper, figure 2). */
export interface HardState {
  readonly term: number;
  readonly vote: NodeId;
  /**
   * The commit index. Persisting it is not needed for safety, but lets a restarted node apply entries without
   * waiting for the leader.
   */
  readonly commit: number;
}

export const emptyHardState: HardState = { term: 0, vote: noNode, commit: 0 };

export function isEmptyHardState(state: HardState): boolean {
  return state.term === 0 && state.vote === noNode && state.commit === 0;
}

/** A configuration as it is stored in snapshots. Every list is sorted. */
export interface ConfState {
  /** Voters of the incoming configuration. These are all the voters unless the configuration is joint. */
  readonly voters: readonly NodeId[];
  readonly learners: readonly NodeId[];
  /**
   * Voters of the outgoing configuration. If non-empty, the configuration is joint and also needs their
   * majority.
   */
  readonly votersOutgoing: readonly NodeId[];
  /** Outgoing voters that become learners when the joint configuration ends. */
  readonly learnersNext: readonly NodeId[];
  /** The leader proposes leaving the joint configuration as soon as it has applied it. */
  readonly autoLeave: boolean;
}

export const emptyConfState: ConfState = {
  voters: [],
  learners: [],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
};

export interface SnapshotMetadata {
  readonly confState: ConfState;
  /** The last entry that the snapshot covers. */
  readonly index: number;
  readonly term: number;
}

export interface Snapshot {
  readonly data: Uint8Array;
  readonly metadata: SnapshotMetadata;
}

export const emptySnapshot: Snapshot = {
  data: emptyBytes,
  metadata: { confState: emptyConfState, index: 0, term: 0 },
};

export function isEmptySnapshot(snapshot: Snapshot): boolean {
  return snapshot.metadata.index === 0;
}

/**
 * The data of the empty entry that the leader appends in place of a rejected conf change. etcd serializes
 * such an entry's type although it is the default, so the entry is two bytes larger than other empty entries.
 * To count those bytes, `isTypeWritten` recognizes this empty array by its one-byte backing buffer.
 */
export const voidedData = new Uint8Array(new ArrayBuffer(1), 0, 0);

function isTypeWritten(entry: Entry): boolean {
  if (entry.type !== EntryType.normal) return true;
  return entry.data.length === 0 && entry.data.buffer.byteLength === voidedData.buffer.byteLength;
}

/**
 * The entry's encoded size in raftpb, omitting a default type field. Size limits are measured in this unit.
 */
function entryBytes(entry: Entry): number {
  const length = entry.data.length;
  const data = length === 0 ? 0 : 1 + varintSize(length) + length;
  const type = isTypeWritten(entry) ? 2 : 0;
  return type + 2 + varintSize(entry.term) + varintSize(entry.index) + data;
}

export function entriesBytes(entries: readonly Entry[]): number {
  let total = 0;
  for (const entry of entries) total += entryBytes(entry);
  return total;
}

/**
 * Sums the data bytes only. Empty entries count as 0, so a new leader's no-op entry never exceeds a limit.
 */
export function payloadBytes(entries: readonly Entry[]): number {
  let total = 0;
  for (const entry of entries) total += entry.data.length;
  return total;
}

/**
 * Returns the longest prefix of entries[start, end) that fits into `bytesMax`. Always includes the first
 * entry, so that a large entry cannot block the log.
 */
export function withinBytes(
  entries: readonly Entry[],
  start: number,
  end: number,
  bytesMax: number,
): Entry[] {
  if (bytesMax === Infinity) return entries.slice(start, end);
  let total = 0;
  for (let i = start; i < end; i++) {
    total += entryBytes(entries[i] as Entry);
    if (total > bytesMax && i > start) return entries.slice(start, i);
  }
  return entries.slice(start, end);
}

// --- bytes as a Go string literal, the form in which etcd prints data

const escapes: Readonly<Record<number, string>> = {
  7: '\\a',
  8: '\\b',
  9: '\\t',
  10: '\\n',
  11: '\\v',
  12: '\\f',
  13: '\\r',
  34: '\\"',
  92: '\\\\',
};

/** Formats bytes as a Go string literal, escaping everything but printable characters. */
export function quoteBytes(bytes: Uint8Array): string {
  let out = '"';
  for (let at = 0; at < bytes.length;) {
    const size = characterSize(bytes, at);
    const byte = bytes[at] as number;
    const known = escapes[byte];
    if (known !== undefined) out += known;
    else if (size === 0 || byte < 0x20 || byte === 0x7f) out += `\\x${byte.toString(16).padStart(2, '0')}`;
    else out += toText(fromBytes(bytes.subarray(at, at + size)));
    at += Math.max(size, 1);
  }
  return `${out}"`;
}

/** Length in bytes of the UTF-8 character at `at`, or 0 if the bytes there are not valid UTF-8. */
function characterSize(bytes: Uint8Array, at: number): number {
  const first = bytes[at] as number;
  if (first < 0x80) return 1;
  const size = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
  const text = toText(fromBytes(bytes.subarray(at, at + size)));
  return text.includes('\ufffd') ? 0 : size;
}
