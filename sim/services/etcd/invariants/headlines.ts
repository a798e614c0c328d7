/** The headlines of the members' invariants. The viewer loads this module. */
import { msg } from '../../../base/message.ts';
import type { Headlines } from '../../../trace/summary/service_profile.ts';

/** By property id. */
export const invariantHeadlines: Headlines = {
  'raft/candidate-membership': msg(
    'headline/candidate-membership',
    'A member campaigned although the membership did not allow it.',
  ),
  'raft/single-membership-change': msg(
    'headline/single-membership-change',
    'A leader broke the rule of one membership change at a time.',
  ),
  'raft/follower-commit': msg(
    'headline/follower-commit',
    'Entries that may differ from the leader’s log were treated as matching it.',
  ),
  'raft/leader-stability': msg(
    'headline/leader-stability',
    'A member disrupted the leadership without a valid reason.',
  ),
  'raft/read-index': msg(
    'headline/read-index',
    'A linearizable read went ahead without proof that it was up to date.',
  ),
  'raft/membership-agreement': msg(
    'headline/membership-agreement',
    'The members disagree about who belongs to the cluster.',
  ),
  'storage/write-ahead': msg(
    'headline/write-ahead',
    'A member relied on a vote or an entry that was not safely on its disk.',
  ),
  'storage/sync-on-start': msg(
    'headline/sync-on-start',
    'A restarted member used its log before syncing it.',
  ),
  'storage/crash-recovery': msg(
    'headline/crash-recovery',
    'A member could not recover its state if it lost power now.',
  ),
  'storage/healthy-disk': msg('headline/healthy-disk', 'A member failed although its disk had no fault.'),
  'etcd/acknowledged-writes': msg('headline/write-lost', 'An acknowledged write was lost.'),
  'etcd/no-panic': msg('headline/panic', 'A member panicked.'),
  'etcd/progress': msg('headline/progress', 'The cluster did not recover after the faults were healed.'),
  'etcd/convergence': msg(
    'headline/convergence',
    'The cluster did not converge after the faults were healed.',
  ),
  'etcd/liveness': msg('headline/liveness', 'Work in the cluster got stuck although no fault blocked it.'),
  'etcd/memory-matches-backend': msg(
    'headline/memory-matches-backend',
    'A member’s memory or backend is inconsistent.',
  ),
  'etcd/consistent-index': msg('headline/consistent-index', 'A backend recorded a wrong index as applied.'),
  'etcd/compaction-preserves-reads': msg(
    'headline/compaction-preserves-reads',
    'A compaction changed data that it had to keep.',
  ),
  'etcd/compaction-completeness': msg(
    'headline/compaction-completeness',
    'A finished compaction left old revisions behind.',
  ),
  'etcd/hash-kv': msg('headline/hash-kv', 'A member reported a wrong hash of its store.'),
  'etcd/bounded-queues': msg(
    'headline/bounded-queues',
    'A member exceeded the limit of a queue or a timeout.',
  ),
  'etcd/unique-proposal-ids': msg('headline/unique-proposal-ids', 'A member used a proposal id twice.'),
  'etcd/maintenance-runs': msg('headline/maintenance-runs', 'A member’s background maintenance is overdue.'),
  'lease/renewed-by-leader': msg(
    'headline/renewed-by-leader',
    'A member renewed a lease without being sure that it was the leader.',
  ),
  'lease/accurate-expiry': msg('headline/accurate-expiry', 'A leader set a wrong deadline for a lease.'),
  'client/lease-deadline': msg('headline/client-lease', 'A client misjudged how long its lease would last.'),
  'client/watch-resumption': msg('headline/client-resumption', 'A client resumed a watch incorrectly.'),
  'client/watch-delivery': msg(
    'headline/client-delivery',
    'A client did not deliver the watch responses that it had received.',
  ),
  'client/safe-retries': msg('headline/client-retries', 'A client mishandled a failed attempt of a request.'),
};
