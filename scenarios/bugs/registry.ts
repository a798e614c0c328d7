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
    source: 'the purpose of bbolt’s meta checksum',
    title: 'A corrupt meta page is trusted (the second variant of D6)',
    why: 'A meta page fits in one sector, which the disk writes atomically, so a crash cannot corrupt it. Only a bit flip can, and nothing is guaranteed once a disk corrupts the database, so no check would report it. If recovery falls back to the previous meta page, the log replays the missing entries. If it follows a wrong pointer, the page checksums reject the data.',
  },
  {
    code: 'R13',
    source: 'etcd raft: the ABA problem with asynchronous storage writes',
    title:
      'A storage acknowledgement from an earlier term is applied to entries that were replaced and rewritten',
    why: 'Like etcd, a simulated member saves one Ready at a time and takes the next only after the write completes. No other write can start in between, so an acknowledgement always describes what is on disk, and removing the check changes nothing. The bug needs a driver with several writes in flight, whose acknowledgements to the node itself can arrive later than those to its peers. raft’s own interaction tests cover that case.',
  },
  {
    code: 'R10',
    source: 'Raft paper, section 6',
    title: 'A joint configuration ignores the outgoing voters (the third variant of R10)',
    why: 'A joint configuration arises only when several voters change at once. etcd’s API adds, removes and promotes one member at a time, so no client request creates one. With one voter changed, every new majority overlaps every old one, so ignoring either breaks nothing. raft’s interaction tests and quorum tables cover joint configurations.',
  },
];
