import type { BugId } from '../../../core/bugs.ts';
import type { InjectedBug } from '../../../scenarios/bugs/injected_bug.ts';
import { raftLogBugs } from '../../../scenarios/bugs/raft_log.ts';
import { raftMembershipBugs } from '../../../scenarios/bugs/raft_membership.ts';
import { raftReadsBugs } from '../../../scenarios/bugs/raft_reads.ts';

export const raftBugs: readonly InjectedBug[] = [...raftLogBugs, ...raftReadsBugs, ...raftMembershipBugs];

/** Bugs whose scripts take 200 ms or more each. */
export const slowRaftBugs: ReadonlySet<BugId> = new Set<BugId>([
  'commit-earlier-term',
  'hardstate-before-snapshot-record',
  'heartbeat-commit-unclipped',
  'message-to-another-member',
  'page-counts-as-all',
  'read-context-by-bytes',
  'respond-before-fsync',
  'silent-to-lower-leader',
  'silent-to-lower-prevote',
  'snapshot-left-by-ack-only',
]);
