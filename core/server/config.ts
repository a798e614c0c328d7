/** What a member is started with, the defaults, and the places at which a test can end it. */
import type { NodeId, NodeIdTable } from '../base/ids.ts';
import { type BugSwitches, noBugs } from '../bugs.ts';
import {
  type AutoCompaction,
  electionTicks,
  heartbeatIntervalMs,
  leaseCheckpointIntervalMs,
  memberLimits,
  type MemberLimits,
  quotaBytes,
} from '../limits.ts';
import { type Failpoint, noFailpoint } from '../ports.ts';
import { type BackendSite, backendSites } from '../storage/backend/database.ts';
import { type CompactionSite, compactionSites } from '../store/mvcc/state.ts';

/** A member as the cluster's first start knows it. */
export interface InitialMember {
  readonly id: NodeId;
  readonly name: string;
  readonly peerUrls: readonly string[];
}

export interface MemberConfig extends MemberLimits {
  readonly id: NodeId;
  readonly name: string;
  /** Where clients find this member; it tells the others. */
  readonly clientUrls: readonly string[];
  readonly clusterId: bigint;
  /** Every member of the cluster at its first start, this one included. */
  readonly initialMembers: readonly InitialMember[];
  /** True: the cluster is there already, and has added this member; it learns everything from the others. */
  readonly joins: boolean;
  /** The id for a member that is added with these addresses; as in etcd, never the same twice. */
  readonly newMemberId: (peerUrls: readonly string[], wallNs: bigint) => bigint;
  /** Serves everything that this member reads and writes, over all its starts. */
  readonly ids: NodeIdTable;
  readonly heartbeatIntervalMs: number;
  readonly electionTicks: number;
  /** Ask whether an election could be won before the term is raised (etcd --pre-vote). */
  readonly preVote: boolean;
  /**
   * True: forget the other members and go on alone with what is committed here, as after the loss of a majority (etcd
   * --force-new-cluster).
   */
  readonly forceNewCluster: boolean;
  /** Indexes of entries that this member passes over, because it could not apply them. */
  readonly skippedEntries: ReadonlySet<number>;
  /** Database size above which writes are refused (etcd --quota-backend-bytes). */
  readonly quotaBytes: number;
  readonly autoCompaction: AutoCompaction;
  /** Refuse changes of the membership that could cost the quorum (etcd --strict-reconfig-check). */
  readonly strictReconfiguration: boolean;
  /** Write the time left of long leases into the log (etcd --experimental-enable-lease-checkpoint). */
  readonly leaseCheckpoints: boolean;
  /** How often, with `leaseCheckpoints` (etcd: the lessor's checkpoint interval). */
  readonly leaseCheckpointMs: number;
  /** What checkpoints say survives a restart (etcd --experimental-enable-lease-checkpoint-persist). */
  readonly persistLeaseCheckpoints: boolean;
  /** The leader compares the members' data this often; 0: never (etcd --experimental-corrupt-check-time). */
  readonly corruptCheckMs: number;
  /** Zeros that are kept behind the end of the log; 0: none. They make a real disk's syncs cheaper (`WalOptions`). */
  readonly walPreallocationBytes: number;
  readonly bugs: BugSwitches;
  /** Called at each place of `failpointSites` that the member passes. */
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
 * Every place at which a test can end a member, named as etcd's own failpoints, in the order of the code. Where etcd has two places with
 * nothing between them here, there is one.
 */
export type FailpointSite =
  | (typeof loopSites)[number]
  | (typeof applySites)[number]
  | (typeof serviceSites)[number]
  | BackendSite
  | CompactionSite;

export const failpointSites: readonly FailpointSite[] = [
  ...loopSites,
  ...applySites,
  ...backendSites,
  ...compactionSites,
  ...serviceSites,
];

/** Those of etcd that have no place here, and why. */
export const absentFailpoints: Readonly<Record<string, string>> = {
  raftDropHeartbeat: 'drops messages instead of ending the process: the network does that to any message',
  beforeWriteMetaError: 'fails a write instead of ending the process: the disk does that to any write',
};

export function isFailpointSite(name: string): name is FailpointSite {
  return (failpointSites as readonly string[]).includes(name);
}
