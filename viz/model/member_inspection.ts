/** The internal state of an etcd member at one moment, which the worker reads from a replay of its run. */

/** Response: a member's internal state in the replayed run. */
export interface MemberInspection {
  readonly type: 'look';
  readonly member: number;
  /**
   * The virtual time that the viewer asked for. `atNs` is the time that was inspected, which is earlier if
   * the workload ended first.
   */
  readonly requestedNs: number;
  readonly atNs: number;
  /**
   * The number of events in the replay up to `atNs`. `sum` is their hash (see `prefixHash`). The viewer
   * compares it with the hash of its own trace, to verify that the replay matches.
   */
  readonly events: number;
  readonly sum: number;
  readonly process: 'up' | 'paused' | 'starting' | 'down';
  /**
   * The member's Raft state. This field, `store`, `watches` and `leases` are null while the process is down
   * or recovering from disk.
   */
  readonly raft: RaftInspection | null;
  readonly store: StoreInspection | null;
  readonly watches: WatchesInspection | null;
  readonly leases: LeasesInspection | null;
}

export interface RaftInspection {
  readonly role: string;
  readonly term: number;
  /**
   * The member that this member voted for, or 0 for none. `leader` and `transferee` are also member numbers,
   * with 0 for none.
   */
  readonly vote: number;
  readonly leader: number;
  readonly transferee: number;
  readonly commit: number;
  readonly applied: number;
  readonly last: number;
  readonly voters: readonly number[];
  /** The voters of the old configuration during joint consensus. */
  readonly outgoing: readonly number[];
  readonly learners: readonly number[];
  /**
   * On the leader, the replication progress of every member, including the leader itself. Empty on other
   * members.
   */
  readonly progress: readonly ProgressInspection[];
}

interface ProgressInspection {
  readonly member: number;
  readonly state: string;
  readonly match: number;
  readonly next: number;
  readonly inflight: number;
  readonly paused: boolean;
  readonly recentActive: boolean;
  readonly learner: boolean;
}

export interface StoreInspection {
  readonly revision: number;
  /** The compacted revision, or -1 if there has been no compaction. */
  readonly compacted: number;
  /** The revision of the last compaction that has finished deleting. */
  readonly compactionDone: number;
  readonly keyCount: number;
  /** The store's keys in byte order. If there are many, only the first ones are listed. */
  readonly keys: readonly KeyInspection[];
}

export interface KeyInspection {
  readonly key: string;
  /** The current value and metadata. Absent if the key is deleted. */
  readonly now?: {
    readonly value: string;
    readonly version: number;
    readonly created: number;
    readonly modified: number;
    /** The id of the key's lease in hexadecimal, or '' if it has none. */
    readonly lease: string;
  };
  readonly generations: readonly GenerationInspection[];
}

export interface GenerationInspection {
  /**
   * The stored revisions of one generation of a key (from creation to deletion), such as "12". A sub-revision
   * within a transaction is written "12.3".
   */
  readonly revisions: readonly string[];
  /** Whether the last revision is a tombstone. */
  readonly ended: boolean;
}

export interface WatchesInspection {
  readonly synced: readonly WatcherInspection[];
  readonly unsynced: readonly WatcherInspection[];
  readonly victims: readonly WatcherInspection[];
  /** Each stream's numbers of queued event responses and control responses. */
  readonly streams: readonly { readonly responses: number; readonly controls: number }[];
}

export interface WatcherInspection {
  /**
   * The number of the watcher's stream. Streams are numbered from 1, in the order in which they were opened.
   */
  readonly stream: number;
  readonly id: number;
  readonly range: string;
  /** The requested start revision, or 0 for "from now on". */
  readonly start: number;
  /** The next revision to send to the watcher. */
  readonly next: number;
}

export interface LeasesInspection {
  /** Whether this is the primary lessor (the leader). Only the primary tracks expiry. */
  readonly primary: boolean;
  readonly list: readonly LeaseInspection[];
}

interface LeaseInspection {
  /** The lease id in hexadecimal, as etcdctl prints it. */
  readonly id: string;
  readonly grantedSeconds: number;
  /** The lease's remaining TTL in ms, or null on a member that is not the leader. */
  readonly leftMs: number | null;
  readonly keys: readonly string[];
}
