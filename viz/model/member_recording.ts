/**
 * A recording of one etcd member: every step that it takes in a stretch of a run, each with the contents of
 * its memory, its page cache and its disk. The worker makes it by replaying the run
 * (worker/record_member.ts). Lists hold only their newest items, so that a recording of a large store stays
 * small.
 */
import type { ScheduledFault } from '../../sim/faults/schedule.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import type { LeasesInspection, WatchesInspection } from './member_inspection.ts';

/** Response to a `RecordRequest`. */
export interface MemberRecording {
  readonly type: 'recording';
  readonly member: number;
  /** The number of etcd machines in the run, and of the clients that can send them requests. */
  readonly members: number;
  readonly clients: number;
  /** The steps in order. The first is always `start`. */
  readonly steps: readonly MemberStep[];
  /** Whether the recording stopped at `stepsMax`. */
  readonly isTruncated: boolean;
  /** The faults that the replay has applied. */
  readonly faultSchedule: readonly ScheduledFault[];
  /** The network while no fault is active. */
  readonly links: RunInfo['links'];
  /** The `prefixHash` of the trace at the first step, for verifying that the replay matches a given run. */
  readonly sum: number;
}

/** One thing that the member did or that happened to it, and its state right afterwards. */
export interface MemberStep {
  readonly change: MemberChange;
  readonly atNs: number;
  /** The length of the trace at this step. */
  readonly events: number;
  readonly state: MemberInternals;
  /** The watchers and the leases. Both are null while the process is down or recovering. */
  readonly watches: WatchesInspection | null;
  readonly leases: LeasesInspection | null;
  readonly crashPoint: CrashPoint;
}

/**
 * The fault that crashes a member at a step. Between two inputs of the member, it is a crash at `atNs`. In
 * the middle of an input, it is a failpoint that is armed at `atNs` and fires after `skip` passes.
 */
export interface CrashPoint {
  readonly atNs: number;
  readonly failpoint?: { readonly site: string; readonly skip: number };
}

/** The change that a step made to the member. Members are given by number, and log entries by index. */
export type MemberChange =
  | { readonly kind: 'start' }
  | { readonly kind: 'request' | 'response'; readonly request: RequestView }
  | { readonly kind: 'role'; readonly role: string; readonly term: number }
  | { readonly kind: 'forward' | 'readIndex'; readonly leader: number }
  /** These four concern `count` entries, of which `entry` or `index` is the last. */
  | {
      readonly kind: 'append';
      readonly entry: EntryView;
      readonly count: number;
      readonly recovery?: Recovery;
    }
  | { readonly kind: 'apply'; readonly entry: EntryView; readonly count: number }
  | {
      readonly kind: 'replicate';
      readonly index: number;
      readonly count: number;
      readonly to: readonly number[];
    }
  | { readonly kind: 'commit'; readonly index: number; readonly count: number }
  | { readonly kind: 'acknowledge' | 'acknowledged'; readonly index: number; readonly peer: number }
  | { readonly kind: 'readConfirmed' | 'skip' | 'snapshot'; readonly index: number }
  | { readonly kind: 'walWrite' | 'walSync' | 'walSynced'; readonly records: readonly WalRecordView[] }
  | { readonly kind: 'lyingSync' | 'openBackend' }
  | { readonly kind: 'exit'; readonly panic?: Panic }
  /**
   * `missing` has the entries that the log had before the crash, and that the WAL has not restored. `cutOff`
   * is the record that the recovery has removed from the WAL.
   */
  | { readonly kind: 'readWal'; readonly missing?: readonly EntryView[]; readonly cutOff?: TornRecord }
  /** `page` is the page of the database file that holds the record, or null if the batch holds it. */
  | { readonly kind: 'lookup'; readonly key: string; readonly revision: number; readonly page: number | null }
  /** `isRepeated` tells whether the member had already applied the entry before a crash. */
  | {
      readonly kind: 'store';
      readonly entry: EntryView;
      readonly record: RevisionView;
      readonly isRepeated?: boolean;
    }
  | { readonly kind: 'compact'; readonly revision: number }
  | { readonly kind: 'prune'; readonly count: number }
  | { readonly kind: 'pagesWrite'; readonly pages: readonly number[] }
  | { readonly kind: 'metaWrite' | 'metaSynced' | 'defragCopy' | 'defragRename' }
  | { readonly kind: 'crash'; readonly lostEntries: number };

/** The error that ended a member's process. */
export interface Panic {
  readonly text: string;
  /** The Raft message that the member was handling, with its names and fields. */
  readonly message?: string;
}

/** The effect of an append on the entries that the member lost in a crash. */
export interface Recovery {
  /** The lost entries that it brings back. */
  readonly regained: readonly EntryView[];
  /** The first lost entry whose index it gives to another entry. */
  readonly replaced: EntryView | undefined;
  readonly leader: number;
  /** Whether that is not the member that led before the crash. */
  readonly isNewLeader: boolean;
}

export type ChangeKind = MemberChange['kind'];

export interface MemberInternals {
  /** Null while the process is down. */
  readonly memory: MemoryView | null;
  readonly wal: WalView;
  readonly database: DatabaseView;
}

// --- Memory

export interface MemoryView {
  readonly role: string;
  readonly term: number;
  readonly leader: number;
  readonly requests: readonly RequestView[];
  readonly entries: readonly EntryView[];
  readonly commit: number;
  readonly applied: number;
  /** On the leader: the last index that each follower has acknowledged. */
  readonly followers: readonly { readonly member: number; readonly match: number }[];
  /** The index that reads are waiting for: -1 until it is confirmed, and null if no read is waiting. */
  readonly readIndex: number | null;
  readonly revision: number;
  /** The revision of the last compaction, or -1. */
  readonly compacted: number;
  readonly keys: readonly KeyHistoryView[];
  readonly keyCount: number;
  /** The records that the backend's open transaction adds. `batchCount` counts all of them. */
  readonly batch: readonly RevisionView[];
  readonly batchCount: number;
  /** The number of records that the transaction deletes. */
  readonly batchDeletes: number;
  /** The consistent index that the next commit of the backend will save. */
  readonly consistentIndex: number;
}

export interface RequestView {
  /** Unique within the recording. */
  readonly id: number;
  readonly client: string;
  /** The request as one would write it, such as `put x = 1`. */
  readonly label: string;
  /** The response, once the member has sent it. `text` is a value, an error message or empty. */
  readonly result?: {
    readonly isError: boolean;
    readonly text: string;
    readonly revision: number;
    /** Whether it is a transaction whose condition was false. */
    readonly isConditionFalse: boolean;
  };
}

export interface EntryView {
  readonly index: number;
  readonly term: number;
  readonly label: string;
}

/** A key's entry in the key index. `omitted` counts older revisions that are not listed. */
export interface KeyHistoryView {
  readonly key: string;
  readonly revisions: readonly { readonly revision: number; readonly isTombstone: boolean }[];
  readonly omitted: number;
}

/** A record of the backend's `key` bucket. */
export interface RevisionView {
  readonly revision: number;
  readonly key: string;
  /** Null for a tombstone. */
  readonly value: string | null;
}

// --- Files

/** The end of the WAL's last segment. */
export interface WalView {
  readonly records: readonly WalRecordView[];
  /** The numbers of entries in the segment, and of its records that are only in the page cache. */
  readonly entryCount: number;
  readonly unsyncedCount: number;
  readonly durableBytes: number;
  readonly isSyncing: boolean;
  /** Set if the segment ends in a record of which a power loss has kept only a part. */
  readonly torn?: TornRecord;
}

export interface TornRecord {
  /** For each of its sectors, whether that reached the disk. */
  readonly sectors: readonly boolean[];
  /** The checksum in its header, and that of its bytes. Absent if the record cannot be parsed. */
  readonly checksums?: { readonly stored: string; readonly computed: string };
}

export interface WalRecordView {
  readonly offset: number;
  readonly bytes: number;
  /** The record's first bytes, which tell it from another one that had its offset before a crash. */
  readonly hex: string;
  readonly isDurable: boolean;
  /** Set for an entry. */
  readonly entry?: EntryView;
  /** Set for Raft's hard state. */
  readonly hardState?: { readonly term: number; readonly commit: number };
  /** etcd's name of the record's type. */
  readonly type: string;
}

/** The backend's file. Everything but `unsynced` and `copyBytes` describes its durable contents. */
export interface DatabaseView {
  readonly pageBytes: number;
  /** The first pages of the file. `pageCount` counts all of them. */
  readonly pages: readonly PageView[];
  readonly pageCount: number;
  readonly freeCount: number;
  readonly consistentIndex: number;
  /** The path from the newest meta page down to the parent of the last leaves of the `key` bucket. */
  readonly path: readonly PageView[];
  readonly leaves: readonly PageView[];
  readonly leafCount: number;
  /** The pages that have been written to the page cache, and not synced. */
  readonly unsynced: readonly PageView[];
  /** The size of the copy that a defragmentation is writing, or 0. */
  readonly copyBytes: number;
  readonly isSyncing: boolean;
}

export interface PageView {
  readonly id: number;
  /**
   * A `buckets` page belongs to the tree that lists the buckets. `branch` and `leaf` pages belong to the
   * `key` bucket, and `other` pages to any other bucket. A `new` page is durable, but only a meta page in the
   * page cache leads to it.
   */
  readonly kind: 'meta' | 'buckets' | 'branch' | 'leaf' | 'other' | 'free' | 'new';
  /** For a meta page: its transaction, and the root page that it points to. */
  readonly meta?: { readonly txid: number; readonly root: number };
  /** The last records of a leaf, or of a `key` bucket that is stored inline in a `buckets` page. */
  readonly records: readonly RevisionView[];
}
