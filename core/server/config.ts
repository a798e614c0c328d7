/** A member's configuration, its defaults, and the failpoints at which a test can crash it. */
import type { NodeId, NodeIdTable } from '../base/ids.ts';
import { type BugSwitches, noBugs } from '../bugs.ts';
import {
  type AutoCompaction,
  electionTicks,
  heartbeatIntervalMs,
  learnersMax,
  leaseCheckpointIntervalMs,
  memberLimits,
  type MemberLimits,
  quotaBytes,
} from '../limits.ts';
import { type Failpoint, noFailpoint } from '../ports.ts';
import type { Padding } from '../storage/backend/backend.ts';
import { type BackendSite, backendSites } from '../storage/backend/database.ts';
import { type CompactionSite, compactionSites } from '../store/mvcc/state.ts';

/** A member of the initial cluster. */
export interface InitialMember {
  readonly id: NodeId;
  readonly name: string;
  readonly peerUrls: readonly string[];
}

export interface MemberConfig extends MemberLimits {
  readonly id: NodeId;
  readonly name: string;
  /** The client URLs that this member publishes to the cluster. */
  readonly clientUrls: readonly string[];
  readonly clusterId: bigint;
  /** All members of the initial cluster, including this one. */
  readonly initialMembers: readonly InitialMember[];
  /** True if this member was added to an existing cluster. It then gets all state from the leader. */
  readonly joins: boolean;
  /** Generates the id of a new member with these peer URLs. As in etcd, ids are never reused. */
  readonly newMemberId: (peerUrls: readonly string[], wallNs: bigint) => bigint;
  /** Maps 64-bit member ids to local node ids. The same table is used across restarts. */
  readonly ids: NodeIdTable;
  readonly heartbeatIntervalMs: number;
  readonly electionTicks: number;
  /** Run a pre-vote round before incrementing the term (etcd --pre-vote). */
  readonly preVote: boolean;
  /**
   * Remove all other members and continue with the locally committed entries, to recover from quorum loss
   * (etcd --force-new-cluster).
   */
  readonly forceNewCluster: boolean;
  /** Indexes of entries to skip, to get past entries that this member failed to apply (--skip-entry). */
  readonly skippedEntries: ReadonlySet<number>;
  /** Database size above which writes are refused (etcd --quota-backend-bytes). */
  readonly quotaBytes: number;
  readonly autoCompaction: AutoCompaction;
  /** Reject membership changes that could cause quorum loss (etcd --strict-reconfig-check). */
  readonly strictReconfiguration: boolean;
  /** The number of learners above which this member refuses to add one (etcd --max-learners). */
  readonly learnersMax: number;
  /** Checkpoint the remaining TTL of long leases to the log (etcd --experimental-enable-lease-checkpoint). */
  readonly leaseCheckpoints: boolean;
  /** Interval between lease checkpoints, if `leaseCheckpoints` is on. */
  readonly leaseCheckpointMs: number;
  /** Persist lease checkpoints across restarts (etcd --experimental-enable-lease-checkpoint-persist). */
  readonly persistLeaseCheckpoints: boolean;
  /** Interval of the leader's corruption check; 0 disables it (etcd --experimental-corrupt-check-time). */
  readonly corruptCheckMs: number;
  /**
   * Zero bytes to preallocate after the end of the WAL, which makes fsync cheaper on a real disk
   * (`WalOptions`). 0 disables preallocation.
   */
  readonly walPreallocationBytes: number;
  readonly padding?: Padding;
  readonly bugs: BugSwitches;
  /** Called whenever the member reaches one of `failpointSites`. */
  readonly failpoint: Failpoint<FailpointSite>;
}

export const memberDefaults = {
  ...memberLimits,
  heartbeatIntervalMs,
  electionTicks,
  preVote: true,
  forceNewCluster: false,
  skippedEntries: new Set<number>(),
  joins: false,
  quotaBytes,
  autoCompaction: { mode: 'off' },
  strictReconfiguration: true,
  learnersMax,
  leaseCheckpoints: false,
  leaseCheckpointMs: leaseCheckpointIntervalMs,
  persistLeaseCheckpoints: false,
  corruptCheckMs: 0,
  walPreallocationBytes: 0,
  bugs: noBugs,
  failpoint: noFailpoint,
} as const;

const loopSites = [
  'raftBeforeLeaderSend',
  'raftBeforeSaveSnap',
  'raftAfterSaveSnap',
  'raftBeforeWALSaveSnapshot',
  'raftBeforeSave',
  'walBeforeSync',
  'walAfterSync',
  'raftAfterSave',
  'raftBeforeApplySnap',
  'applyBeforeOpenSnapshot',
  'applyAfterOpenSnapshot',
  'raftAfterApplySnap',
  'raftAfterWALRelease',
  'raftBeforeFollowerSend',
  'raftBeforeAdvance',
] as const;
const applySites = ['beforeApplyOneEntryNormal', 'beforeApplyOneConfChange'] as const;
const serviceSites = [
  'beforeSyncWatchers',
  'beforeMoveVictims',
  'beforeProgressIfSync',
  'beforeSendWatchResponse',
  'beforeCheckpointInLeaseRenew',
  'beforeLookupWhenLeaseTimeToLive',
] as const;

/**
 * The failpoints at which a test can crash a member, with etcd's names. Where detcd does nothing between two
 * of etcd's failpoints, it has only one of them.
 */
export type FailpointSite =
  | (typeof loopSites)[number]
  | (typeof applySites)[number]
  | (typeof serviceSites)[number]
  | BackendSite
  | CompactionSite;

/**
 * All failpoints. etcd's `raftDropHeartbeat` and `beforeWriteMetaError` are left out, because the simulated
 * network can drop any message, and the simulated disk can fail any write.
 */
export const failpointSites: readonly FailpointSite[] = [
  ...loopSites,
  ...applySites,
  ...backendSites,
  ...compactionSites,
  ...serviceSites,
];
