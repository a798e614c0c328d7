/**
 * All limits and defaults of the core, with units and reasons. Assertions at the end check their relations.
 */
import { assert } from './base/assert.ts';

export const nsPerMs = 1_000_000;
export const nsPerSecond = 1_000_000_000;

/** etcd --heartbeat-interval: one raft tick. */
export const heartbeatIntervalMs = 100;
/**
 * etcd --election-timeout in ticks; the randomized timeout is uniform in [electionTicks, 2 * electionTicks -
 * 1].
 */
export const electionTicks = 10;
export const heartbeatTicks = 1;

/** Largest total of entry bytes in one MsgApp (etcd: maxSizePerMsg). */
export const messageBytesMax = 1024 * 1024;
/** Maximum unacknowledged MsgApps from a leader to one follower (etcd: maxInflightMsgs = 4096 / 8). */
export const inflightMessagesMax = 512;

/**
 * The number of recent log entries whose derived values a `SharedByEntry` cache keeps. The members of a
 * simulated cluster share that cache, and are rarely more entries apart than this.
 */
export const sharedEntries = 64;
/** `SharedByEntry` does not cache larger entries, to bound its memory use. */
export const sharedEntryBytesMax = 64 * 1024;

/** A marshalled request above this is refused before it is proposed (etcd --max-request-bytes, 1.5 MiB). */
export const requestBytesMax = 1536 * 1024;
/**
 * A member rejects new v3 writes while more entries than this are committed but not applied (etcd:
 * maxGapBetweenApplyAndCommitIndex).
 */
export const unappliedEntriesMax = 5000;
/**
 * Maximum operations in each list of a txn (compare, success, failure). A nested txn may use only what its
 * parent leaves of the limit (etcd --max-txn-ops).
 */
export const txnOperationsMax = 128;
/**
 * Maximum cost of a v2 store path, measured as depth times length in characters. Every directory stores its
 * full path, in memory and in snapshots, so the space a deep path needs is quadratic in its length. This
 * limit allows about 5,800 levels of one-character names.
 */
export const v2PathCostMax = 64 * 1024 * 1024;
/**
 * Size limits of the v2 store, which etcd does not have. Every snapshot serializes the whole store
 * synchronously into one string. That takes 10 ms per megabyte, and V8 limits a string to 512 MB.
 *
 * Writes that would grow the tree beyond `v2TreeBytesMax` are rejected. The history keeps as many of the last
 * 1,000 events as fit into `v2HistoryBytesMax`.
 */
export const v2TreeBytesMax = 32 * 1024 * 1024;
export const v2HistoryBytesMax = 8 * 1024 * 1024;
/**
 * Longest user or role name. This is bbolt's key size limit, and a longer name crashes a real etcd member.
 */
export const storedNameBytesMax = 32_768;
/** The longest password that can be set, which is bcrypt's limit. */
export const passwordBytesMax = 72;
/**
 * Maximum number of key ranges that a txn reads, compares or deletes, including in nested txns. It equals the
 * most that a txn without nesting can have. etcd's own limit does not add up sibling txns, so a 1 MB request
 * could make every member scan all keys 100,000 times.
 */
export const txnRangesMax = 3 * txnOperationsMax;
/**
 * Maximum total operations of a txn and all its nested txns. A 1 MB request can hold 60,000 puts, which would
 * block every member for most of a second.
 */
export const txnOperationsWithNestedMax = 10_000;
/**
 * Maximum bytes of key-value pairs in one response. They are read synchronously and stay in memory until
 * sent.
 */
export const rangeResponseBytesMax = 512 * 1024 * 1024;
/**
 * A request waits this long for its result: 5 s for queue and disk plus two election timeouts (etcd:
 * ReqTimeout).
 */
export const requestTimeoutMsOf = (electionMs: number): number => 5000 + 2 * electionMs;
/** The request timeout with the default election timeout. */
export const requestTimeoutMs = requestTimeoutMsOf(electionTicks * heartbeatIntervalMs);

/** A ReadIndex request to the leader is retried after this long (etcd: readIndexRetryTime). */
export const readIndexRetryMs = 500;
/** Largest database before writes are refused (etcd --quota-backend-bytes). */
export const quotaBytes = 2 * 1024 * 1024 * 1024;
/** The leader compares the members' versions this often (etcd: monitorVersionInterval). */
export const versionCheckIntervalMs = 5000;
/**
 * The strict reconfiguration check counts a member as connected only after this long without interruption
 * (etcd: HealthInterval).
 */
export const healthIntervalMs = 5000;
/**
 * A member probes a peer after receiving nothing from it for this long (etcd: the streams' heartbeat, 5 s /
 * 3).
 */
export const linkProbeIntervalMs = 1000;
/** A member considers a peer disconnected after receiving nothing from it for this long. */
export const linkSilenceMs = 2500;
/**
 * A learner can be promoted to voter once it has replicated this percentage of the leader's log (etcd:
 * readyPercent).
 */
export const learnerReadyPercent = 90;
/** Interval at which the leader expires v2 store keys (etcd: syncTicker). */
export const v2SyncIntervalMs = 500;
/**
 * Check interval of revision-based auto-compaction (etcd: revInterval). Periodic auto-compaction checks at
 * least ten times per period.
 */
export const autoCompactionIntervalMs = 5 * 60 * 1000;

/** The auto-compaction policy (etcd --auto-compaction-mode and --auto-compaction-retention). */
export type AutoCompaction =
  | { readonly mode: 'off' }
  /** Keeps this many revisions. */
  | { readonly mode: 'revision'; readonly revisions: number }
  /** Keeps every revision that was current during the last `ms` milliseconds. */
  | { readonly mode: 'periodic'; readonly ms: number };

/** How long a leader runs on after it has applied its own removal, so that its followers commit that. */
export const removedGraceMs = 1000;
/** The same for another member. etcd stops as soon as a peer refuses its connection. */
export const removedRefusalMs = 5;

/** The size at which a new WAL file begins (etcd: SegmentSizeBytes). */
export const walSegmentBytes = 64_000_000;
/**
 * On a real disk, the WAL file is extended with zeros in steps of this size. One step holds about 1,000 small
 * puts, and syncing it adds no noticeable latency.
 */
export const walPreallocationBytes = 256 * 1024;
/**
 * The number of WAL files and of snapshot files that are kept when old ones are purged (etcd --max-wals,
 * --max-snapshots).
 */
export const walFilesKept = 5;
export const snapshotFilesKept = 5;
/**
 * A member takes a snapshot after applying more than this many entries since the last one (etcd
 * --snapshot-count).
 */
export const snapshotCount = 10_000;
/**
 * Entries before a snapshot that stay in memory, so that a slow follower seldom needs the snapshot (etcd:
 * SnapshotCatchUpEntries).
 */
export const catchUpEntries = 5000;
/** Maximum snapshots being sent to followers at the same time (etcd: maxInFlightMsgSnap). */
export const snapshotsInFlightMax = 16;
/**
 * The log is not compacted for this long after a snapshot was sent, so that its receiver can catch up (etcd).
 */
export const releaseDelayAfterSnapshotMs = 30_000;
/** Interval at which obsolete WAL and snapshot files are purged (etcd: purgeFileInterval). */
export const purgeIntervalMs = 30_000;
/**
 * Page size of a new backend file, matching etcd on most platforms. An existing file records its page size in
 * its meta page.
 */
export const pageBytes = 4096;
/**
 * The backend commits a batch this often, if there is anything in it, and as soon as it holds this many
 * operations (etcd).
 */
export const batchIntervalMs = 100;
export const batchOperationsMax = 10_000;
/**
 * Revisions examined per compaction step (etcd --experimental-compaction-batch-limit), and the pause between
 * steps.
 */
export const compactionBatchLimit = 1000;
export const compactionPauseMs = 10;
/** Size of the cache of decoded key-value pairs: about 300,000 small pairs. */
export const pairCacheBytesMax = 64 * 1024 * 1024;
/** WAL frames are padded to 8 bytes so that a length field never straddles a sector. */
export const walFrameAlignmentBytes = 8;
/** The unit that a disk writes atomically. */
export const sectorBytes = 512;

/** Longest time to live of a lease (etcd: MaxLeaseTTL). */
export const leaseTtlSecondsMax = 9_000_000_000;
/**
 * Interval at which the leader checks for expired leases and for lease checkpoints that are due (etcd: the
 * lessor's runLoop).
 */
export const leaseCheckIntervalMs = 500;
/** Maximum leases revoked per second, spread evenly over the expiry checks (etcd: leaseRevokeRate). */
export const leaseRevokesPerSecond = 1000;
/** Maximum lease revocations in flight per expiry check (etcd: maxPendingRevokes). */
export const leaseRevokesPendingMax = 16;
/**
 * Interval at which the remaining TTL of long leases is written to the log, if checkpoints are enabled
 * (etcd).
 */
export const leaseCheckpointIntervalMs = 5 * 60 * 1000;
/** Checkpoints in one raft entry (etcd: maxLeaseCheckpointBatchSize). */
export const leaseCheckpointBatchMax = 1000;
/**
 * A leader that missed this many ticks confirms its leadership before it renews or revokes leases (etcd 3.6).
 */
export const leaseStalledTicks = 3;

/**
 * Event and control responses that a watch stream buffers for its client (etcd: chanBufLen,
 * ctrlStreamBufLen).
 */
export const watchChannelSlots = 128;
export const watchControlSlots = 16;
/**
 * Limits for one catch-up pass over the watchers that lag behind the store ("unsynced" in etcd): the watchers
 * served, and the revisions sent to each.
 */
export const watchersPerSync = 512;
export const watchBatchRevisionsMax = 1000;
/**
 * Intervals between catch-up passes for watchers that lag behind the store, and between retries for watchers
 * whose response buffer was full (etcd: unsynced watchers and victims).
 */
export const watchSyncIntervalMs = 100;
export const watchVictimIntervalMs = 10;
/** Interval of progress notifications to idle watchers that requested them, plus up to 10% jitter (etcd). */
export const watchProgressIntervalMs = 10 * 60 * 1000;
/**
 * Larger watch responses are fragmented if the client allows it. This is the request limit plus gRPC overhead
 * (etcd).
 */
export const watchResponseBytesMax = requestBytesMax + 512 * 1024;

/**
 * The limits that can be set per member. Simulations lower them, so that behavior at a limit is exercised
 * often and without needing millions of entries.
 */
export const memberLimits: MemberLimits = {
  requestTimeoutMs,
  messageBytesMax,
  inflightMessagesMax,
  unappliedEntriesMax,
  snapshotCount,
  catchUpEntries,
  snapshotsInFlightMax,
  releaseDelayAfterSnapshotMs,
  walSegmentBytes,
  walFilesKept,
  snapshotFilesKept,
  purgeIntervalMs,
  pageBytes,
  batchIntervalMs,
  batchOperationsMax,
  pairCacheBytesMax,
  compactionBatchLimit,
  compactionPauseMs,
  leaseRevokesPendingMax,
  leaseCheckpointBatchMax,
  watchChannelSlots,
  watchControlSlots,
  watchersPerSync,
  watchBatchRevisionsMax,
  watchSyncIntervalMs,
  watchVictimIntervalMs,
  watchProgressIntervalMs,
  watchResponseBytesMax,
};

/** The limits that can be set per member. */
export type MemberLimits = {
  /** How long a request waits for its result. Default: 5,000 plus two election timeouts. */
  readonly requestTimeoutMs: number;
  /** The largest total of entry bytes in one MsgApp. Default: 1 MiB. */
  readonly messageBytesMax: number;
  /** The limit on unacknowledged MsgApps to one follower. Default: 512. */
  readonly inflightMessagesMax: number;
  /**
   * A member rejects new writes while more entries than this are committed but not applied. Default: 5,000.
   */
  readonly unappliedEntriesMax: number;
  /** The number of applied entries between snapshots. Default: 10,000. */
  readonly snapshotCount: number;
  /** The entries before a snapshot that stay in memory for slow followers. Default: 5,000. */
  readonly catchUpEntries: number;
  /** The limit on snapshots being sent at the same time. Default: 16. */
  readonly snapshotsInFlightMax: number;
  /** How long the log is not compacted after a snapshot was sent. Default: 30,000. */
  readonly releaseDelayAfterSnapshotMs: number;
  /** The size at which a new WAL file begins. Default: 64,000,000. */
  readonly walSegmentBytes: number;
  /** The number of WAL files that a purge keeps. Default: 5. */
  readonly walFilesKept: number;
  /** The number of snapshot files that a purge keeps. Default: 5. */
  readonly snapshotFilesKept: number;
  /** The interval between purges of WAL and snapshot files. Default: 30,000. */
  readonly purgeIntervalMs: number;
  /** The page size of a new backend file. Default: 4,096. */
  readonly pageBytes: number;
  /** The interval between backend commits. Default: 100. */
  readonly batchIntervalMs: number;
  /** The number of operations that forces a backend commit. Default: 10,000. */
  readonly batchOperationsMax: number;
  /** The size of the cache of decoded key-value pairs. Default: 64 MiB. */
  readonly pairCacheBytesMax: number;
  /** The revisions examined per compaction step. Default: 1,000. */
  readonly compactionBatchLimit: number;
  /** The pause between compaction steps. Default: 10. */
  readonly compactionPauseMs: number;
  /** The limit on lease revocations in flight per expiry check. Default: 16. */
  readonly leaseRevokesPendingMax: number;
  /** The limit on lease checkpoints in one raft entry. Default: 1,000. */
  readonly leaseCheckpointBatchMax: number;
  /** The event responses that a watch stream buffers. Default: 128. */
  readonly watchChannelSlots: number;
  /**
   * The number of control responses, such as `created` and `canceled`, that a watch stream buffers. Default:
   * 16.
   */
  readonly watchControlSlots: number;
  /** The most lagging watchers that one catch-up pass serves. Default: 512. */
  readonly watchersPerSync: number;
  /** The most revisions that one catch-up pass sends to a lagging watcher. Default: 1,000. */
  readonly watchBatchRevisionsMax: number;
  /** The interval between catch-up passes for watchers that lag behind the store. Default: 100. */
  readonly watchSyncIntervalMs: number;
  /** The retry interval for watchers whose response buffer was full. Default: 10. */
  readonly watchVictimIntervalMs: number;
  /** The interval of progress notifications to idle watchers. Default: 600,000. */
  readonly watchProgressIntervalMs: number;
  /** The size above which a watch response may be fragmented. Default: 2 MiB. */
  readonly watchResponseBytesMax: number;
};

/** The default maximum number of learners in a cluster (etcd --max-learners). It is fixed in etcd 3.4. */
export const learnersMax = 1;

/**
 * A client pauses this long, plus up to 10% jitter, whenever a call has failed on another majority of its
 * endpoints (etcd: clientv3).
 */
export const clientRetryMs = 25;
/** The maximum number of attempts of one call (etcd: clientv3). */
export const clientAttemptsMax = 100;
/** The wait after failed attempts to connect, which grows with each (grpc-go's default). */
export const reconnectBackoff = { firstMs: 1000, factor: 1.6, jitterPercent: 20, maxMs: 120_000 };
/** The time after which an attempt to connect has failed (grpc-go). */
export const connectTimeoutMs = 20_000;
/**
 * When Linux gives up a connection: after 15 retransmissions of its data (tcp_retries2), or after the default
 * keep-alive probes, which grpc-go enables (tcp(7)).
 */
export const linuxTcpLimits = {
  retransmitMs: 924_600,
  keepAlive: { idleSeconds: 7200, intervalSeconds: 75, probes: 9 },
} as const;
/** The shortest interval of a client's keep-alive pings, and their default timeout (grpc-go). */
export const keepAliveMsMin = 10_000;
export const keepAliveTimeoutMs = 20_000;
/**
 * Initial and maximum delay of the exponential backoff for reopening a broken watch stream (etcd: clientv3).
 */
export const watchReopenMinMs = 1;
export const watchReopenMaxMs = 100;
/** Flow-control window of a watch stream: responses sent but not yet acknowledged by the client. */
export const watchWindow = 32;
/** How often a client sends the renewals that are due, and its pause between two lease streams (clientv3). */
export const keepAliveRetryMs = 500;
/** How often a client looks for leases that have had no renewal for their TTL (clientv3: deadlineLoop). */
export const keepAliveSweepMs = 1000;
/**
 * A member looks for its leader once per election timeout. After this many misses in a row, it ends the
 * streams that require a leader (etcd: maxNoLeaderCnt).
 */
export const leaderlessPollsMax = 3;

/**
 * File descriptors reserved for the member's own use. Client connections that would need them are refused
 * (etcd: reservedInternalFDNum).
 */
export const filesReserved = 150;
/** Maximum connections over all peer listeners. Each peer needs only a few. */
export const peerConnectionsMax = 256;
/**
 * Maximum total bytes of request bodies that are still being received. Clients share one such budget, and
 * peers share another.
 */
export const bodiesBytesMax = 256 * 1024 * 1024;
/**
 * Limits on the bytes of large responses that clients have not read yet, per connection and over all
 * connections. Above a limit, further large responses are refused. `UnreadResponses` has one exception to the
 * overall limit, for a connection with nothing unread.
 */
export const unreadBytesMax = 128 * 1024 * 1024;
export const allUnreadBytesMax = 512 * 1024 * 1024;
/** Responses up to this size are encoded immediately. Larger ones are queued and encoded in chunks. */
export const smallResponseBytes = 4096;
/** The unit in which a large response is encoded. */
export const responseChunkBytes = 32 * 1024;
/** Bytes of large responses encoded per event loop iteration, over all clients: 1 to 20 ms of CPU time. */
export const responseBytesPerIteration = 512 * 1024;
/** A lease keep-alive stream stops reading requests once more than this many renewals are queued. */
export const keepAlivesWaitingMax = 100;
/** Deeper JSON is refused before it exhausts the stack. */
export const jsonDepthMax = 1024;
/**
 * Maximum values in one JSON request, far more than a valid txn has. Without it, 4 MB of `{},` would allocate
 * over a million objects and take half a second.
 */
export const jsonValuesMax = 100_000;
/** Maximum fields in a query string or form of the v2 API. The API defines only 14. */
export const formFieldsMax = 1000;

/** Upper limits of the simulation options that a user can set. */
export const membersMax = 51;
export const clientsMax = 200;
export const machinesMax = 250;
export const durationMsMax = 24 * 60 * 60 * 1000;
/** The most threads that an option, a flag or a variable may ask for. */
export const jobsMax = 1024;
/** The shortest duration that an option or a flag may set. */
export const durationMsMin = 1000;

/**
 * Decompression limit for untrusted files: `decompressedRatioMax` times the compressed size, but at least
 * `decompressedBytesMin`. Traces typically expand 4 times and histories 10 times.
 */
export const decompressedRatioMax = 64;
export const decompressedBytesMin = 16 * 1024 * 1024;
/** Maximum depth of the backend's B+tree. bbolt needs five levels for a billion keys. */
export const treeDepthMax = 64;
/**
 * Maximum nesting depth of JSON and EDN in untrusted files. The parsers are recursive, and the stack holds
 * only a few thousand frames.
 */
export const nestingMax = 200;

assert(heartbeatTicks < electionTicks, 'a follower must see several heartbeats per election timeout');
assert(
  requestTimeoutMs > 2 * electionTicks * heartbeatIntervalMs,
  'a request must outlive one failed election',
);
assert(
  catchUpEntries < snapshotCount,
  'catchUpEntries must be below snapshotCount, or the log is never compacted',
);
assert(walSegmentBytes % walFrameAlignmentBytes === 0, 'a WAL segment must end on a frame boundary');
assert(messageBytesMax < walSegmentBytes, 'one append must fit into a WAL segment');
assert(
  (leaseRevokesPerSecond * leaseCheckIntervalMs) % 1000 === 0,
  'each lease check must revoke a whole number of leases',
);
assert(
  leaseTtlSecondsMax * 1000 < Number.MAX_SAFE_INTEGER / 2,
  'lease expiry times in milliseconds must be safe integers',
);
assert(messageBytesMax < watchResponseBytesMax, 'any single event must fit into a watch response');
assert(linkSilenceMs > 2 * linkProbeIntervalMs, 'one lost probe must not mark a peer as disconnected');
assert(linkSilenceMs < healthIntervalMs, 'a disconnection must be detected within the health interval');
assert(
  durationMsMax * nsPerMs < Number.MAX_SAFE_INTEGER,
  'virtual time in nanoseconds must be a safe integer',
);
