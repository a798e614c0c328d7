/** The guarantees that members and clients act in the required order, as reports list them. */
import type { StructuredMessage } from '../../../base/message.ts';
import { consensusGuarantees } from '../../../checkers/consensus/guarantees.ts';
import { apiGuarantees } from '../checkers/api/check.ts';
import type { Property } from '../../../trace/violation.ts';

export const orderingGuarantees = {
  appliedBeforeCampaign: {
    id: 'raft/candidate-membership',
    scope: 'consensus',
    guarantee:
      'Only voters campaign, and only after applying every membership change that they know to be committed (etcd: pending configuration changes).',
  },
  upToDateVotes: consensusGuarantees.upToDateVotes,
  singleChanges: {
    id: 'raft/single-membership-change',
    scope: 'consensus',
    guarantee:
      'A leader appends a membership change only after it has applied the previous one (Raft thesis 4.1).',
  },
  followerCommit: {
    id: 'raft/follower-commit',
    scope: 'consensus',
    guarantee:
      'A follower commits and acknowledges only entries that are known to match the leader’s log, and a heartbeat commits only entries that the follower has acknowledged (Raft paper, figure 2).',
  },
  logFirst: {
    id: 'storage/write-ahead',
    guarantee:
      'A member sends a vote or acknowledges an entry only after syncing it (Raft thesis 3.8). detcd’s own etcd also applies only synced entries, and truncates a torn log tail before it continues.',
  },
  syncedStart: {
    id: 'storage/sync-on-start',
    guarantee:
      'A member that starts on an existing log syncs it before it applies, acknowledges or votes, because a killed process can leave data that is only in the page cache (Raft thesis 3.8).',
  },
  bootableDisk: {
    id: 'storage/crash-recovery',
    guarantee:
      'Once a member considers a snapshot durable, or has stopped cleanly, it can recover that snapshot and everything it has applied after a power loss (Raft thesis 5.1).',
  },
  leaderStability: {
    id: 'raft/leader-stability',
    scope: 'consensus',
    guarantee:
      'A member that recently received a message from its leader votes for no other candidate, except in a leadership transfer (Raft thesis 4.2.3).',
  },
  confirmedReads: {
    id: 'raft/read-index',
    scope: 'consensus',
    guarantee:
      'A leader confirms a read only after a quorum has acknowledged a later heartbeat, and a member serves the read only after applying everything that was committed when it arrived (Raft thesis 6.4, ReadIndex).',
  },
  uniqueProposals: {
    id: 'etcd/unique-proposal-ids',
    guarantee:
      'A member never reuses a proposal id, even after a restart. Otherwise a client could receive the result of another request (etcd: idutil).',
  },
  leadersRenew: {
    id: 'lease/renewed-by-leader',
    scope: 'etcd:leases',
    guarantee:
      'A deposed leader renews no lease that the new leader may have expired, and a leader that was paused confirms its leadership with a quorum first (etcd: Lease API, issue 15247).',
  },
  leaseTimes: {
    id: 'lease/accurate-expiry',
    scope: 'etcd:leases',
    guarantee:
      'A leader expires a lease no earlier than the deadline given to its client, and no later than its TTL plus an election timeout from now (etcd: Lease API).',
  },
  claimedLeases: {
    id: 'client/lease-deadline',
    scope: 'etcd:leases',
    guarantee:
      "A client measures a lease's TTL from when it sent the renewal, not from when it received the response.",
  },
  resumedWatches: {
    id: 'client/watch-resumption',
    guarantee:
      "A client resumes a watch at the revision after the last one that it received, and never before the watch's start (etcd: Watch API, resumable).",
  },
  endedWatches: apiGuarantees.streams,
  watchDelivery: {
    id: 'client/watch-delivery',
    guarantee:
      'A client delivers exactly the responses that it received for a watch, once each and in order (etcd: Watch API, ordered and reliable).',
  },
  compactionRemoves: {
    id: 'etcd/compaction-completeness',
    guarantee:
      'After a compaction finishes, each key has at most one stored change at or below the compaction revision (etcd: Compact).',
  },
  liveness: {
    id: 'etcd/liveness',
    kind: 'liveness',
    guarantee:
      'While no fault blocks progress, a quorum elects a leader, a leader without a quorum steps down, transfers finish, members apply, compact and catch up, and requests get responses.',
  },
  maintenance: {
    id: 'etcd/maintenance-runs',
    kind: 'liveness',
    guarantee:
      'A healthy member commits its backend, takes snapshots and purges old entries and files within its configured limits (etcd: --backend-batch-interval, --snapshot-count, --max-wals, --max-snapshots).',
  },
} as const satisfies Record<string, Property>;

export type OrderingInvariant = keyof typeof orderingGuarantees;
export type ReportViolation = (
  invariant: OrderingInvariant,
  description: StructuredMessage,
  members: readonly number[],
) => void;
