import { authBugs } from './auth.ts';
import { leaseBugs } from './lease.ts';
import type { MissingBug, InjectedBug } from './injected_bug.ts';
import { raftLogBugs } from './raft_log.ts';
import { raftMembershipBugs } from './raft_membership.ts';
import { raftReadsBugs } from './raft_reads.ts';
import { storageBugs } from './storage.ts';
import { storageDiskBugs } from './storage_disk.ts';
import { watchBugs } from './watch.ts';

/** Every injected bug, grouped by area, in the order of the flags in core/bugs.ts. */
export const injectedBugs: readonly InjectedBug[] = [
  ...storageBugs,
  ...storageDiskBugs,
  ...watchBugs,
  ...leaseBugs,
  ...authBugs,
  ...raftLogBugs,
  ...raftReadsBugs,
  ...raftMembershipBugs,
];

/** Known bugs that cannot be injected into this implementation, each with the reason. */
export const missingBugs: readonly MissingBug[] = [
  {
    code: 'D6',
    source: 'the failure that bbolt’s meta page checksum guards against',
    title: 'A corrupt meta page is trusted (the second variant of D6)',
    why: 'The meta page points to the root of the database. It fits in one sector, which the disk writes atomically, so a crash cannot corrupt it. Only a bit flip can, and detcd guarantees nothing about a database that the disk has corrupted, so no check would report the bug. If recovery falls back to the previous meta page, the missing entries are replayed from the log. If recovery follows a corrupt pointer, the page checksums reject the data.',
  },
  {
    code: 'R13',
    source: 'the ABA problem with asynchronous storage writes in etcd’s raft library',
    title:
      'A storage acknowledgement from an earlier term is applied to entries that were replaced and rewritten',
    why: 'Like etcd, a simulated member saves one batch of Raft output (a Ready) at a time, and takes the next batch only after the write completes. No other write can start in between, so a storage acknowledgement always describes what is on disk, and removing the check for stale acknowledgements changes nothing. The bug needs an application that keeps several writes in flight, and in which a write can be acknowledged to the node’s peers before it is acknowledged to the node itself. The raft library’s own interaction tests cover that case.',
  },
  {
    code: 'R10',
    source: 'Raft paper, section 6',
    title: 'A joint configuration ignores the outgoing voters (the third variant of R10)',
    why: 'A joint configuration, in which both the old and the new voters must form a majority, arises only when several voters change at once. etcd’s API adds, removes and promotes one member at a time, so no client request creates a joint configuration. When only one voter changes, every new majority overlaps every old majority, so ignoring the old voters breaks nothing. The raft library’s interaction tests and quorum test tables cover joint configurations.',
  },
];
