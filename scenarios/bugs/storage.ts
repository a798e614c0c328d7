/**
 * Injected bugs in the apply loop and the backend database: atomicity, crash recovery and deterministic
 * apply.
 */
import { bytes, prefixRange } from '../../core/client/keys.ts';
import type { WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { pinToOwnMember } from '../workloads/pinned.ts';
import { disarmAlarms } from '../workloads/space.ts';
import type { InjectedBug } from './injected_bug.ts';
import {
  defragment,
  noFaults,
  pickFollower,
  putNew,
  restartAfterCrash,
  servingMs,
  putUntilOk,
  putAllUntilOk,
  waitForKey,
  writer,
} from './steps.ts';
import { atEnd } from '../workloads/goals.ts';
import { untilMs } from '../workloads/timetable.ts';

const indexBeforeData: InjectedBug = {
  id: 'index-before-data',
  code: 'B1',
  source: 'etcd #13766',
  versions: 'etcd 3.5.0 to 3.5.2',
  title: 'The consistent index is saved before the data',
  cause:
    'A member saves the consistent index (the index of the last applied log entry) in the same database transaction as its data. After a restart, it applies only the entries after that index. With this bug, the index advances as soon as a batch of committed entries is handed to the apply loop, instead of as each entry is applied. If the database commits partway through the batch, for example because a compaction forces it to, it saves the index of the batch’s last entry with the data of an earlier entry. After a crash, the member never applies the rest of the batch.',
  guarantee:
    'A restarted member has the effects of every entry up to its consistent index (etcd: consistent_index; Raft paper, State Machine Safety).',
  check: 'raft/state-machine-safety',
  missed:
    'The member starts without an error and follows the leader. Its log is complete, and only a client that reads from this member sees the missing data.',
  lesson: 'Save an index only together with the data that it describes.',
  script: {
    schedule: [
      'While a follower is partitioned, the cluster commits some writes, a compaction and more writes.',
      'The partition heals. The follower applies all those entries in one batch, and the compaction forces a database commit partway through.',
      'The follower loses power once that commit is durable, and restarts.',
    ],
    scenario: {
      name: 'bug-index-before-data',
      description: 'A follower crashes while it catches up on a batch of entries that includes a compaction.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 1,
      durationMs: 5000,
      *workload(client) {
        yield* pinToOwnMember(client);
        yield* untilMs(client, servingMs);
        const revision = yield* putUntilOk(client, 'a');
        yield* untilMs(client, servingMs + 600);
        yield* putNew(client, 'before', 2);
        yield* client.etcd.compact(revision);
        yield* putNew(client, 'behind', 5);
      },
      *nemesis(nemesis) {
        const away = yield* pickFollower(nemesis);
        nemesis.isolate(away);
        yield* nemesis.sleep(600);
        nemesis.failpoint(away, 'afterCommit');
        nemesis.heal();
        yield* restartAfterCrash(nemesis, away);
      },
    },
    seed: '1',
    hunt: ['compaction-storm', 'failpoint-swarm'],
  },
};

const defragmented = 3;

const defragForgetsIndex: InjectedBug = {
  id: 'defrag-forgets-index',
  code: 'B3',
  source: 'etcd #14685',
  versions: 'etcd 3.5.0 to 3.5.5',
  title: 'Defragmentation commits data without the consistent index',
  cause:
    'Before each database commit, a hook writes the consistent index (the index of the last applied log entry) into the transaction. With this bug, defragmentation commits pending writes through another code path that skips the hook, so the disk has the latest data with an outdated index. If the member crashes at that point, it applies the latest entries again after the restart, and each of those writes gets a second revision.',
  guarantee: 'Every entry takes effect once on every member (etcd: consistent_index).',
  check: 'raft/state-machine-safety',
  missed:
    'The keys have the right values. Only revisions and versions differ, and members’ hashes are rarely compared.',
  lesson: 'Put what every commit needs in the one code path that all commits share.',
  script: {
    schedule: [
      'Keys are written, and a member is defragmented before its next periodic database commit.',
      'The member loses power after defragmentation has committed the pending writes, and before it starts to copy the database.',
      'It restarts.',
    ],
    scenario: {
      name: 'bug-defrag-forgets-index',
      description: 'A member is defragmented right after a write, and crashes during the defragmentation.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 1,
      durationMs: 4000,
      *workload(client) {
        yield* pinToOwnMember(client);
        yield* untilMs(client, servingMs + 100);
        yield* putNew(client, 'b', 3);
        yield* client.sleep(10);
        yield* defragment(client, defragmented);
      },
      *nemesis(nemesis) {
        yield* untilMs(nemesis, servingMs);
        nemesis.failpoint(defragmented, 'defragBeforeCopy');
        yield* restartAfterCrash(nemesis, defragmented);
      },
    },
    seed: '1',
    hunt: ['defrag-storm'],
  },
};

const indexOfOldBackend: InjectedBug = {
  id: 'index-of-old-backend',
  code: 'B4',
  source: 'etcd #13937',
  versions: 'etcd 3.5.0 to 3.5.2',
  title: 'An installed snapshot gets the old consistent index',
  cause:
    'A follower that lags too far installs a snapshot: it replaces its database with the leader’s. The database stores the consistent index, which is the index of the last applied log entry. With this bug, the follower does not reload its in-memory copy of that index from the new database, so its next database commit overwrites the correct index with the old one. The stored index stays too low until the next entry is applied. A member that restarts during that time looks for a snapshot file that no longer exists, or applies entries twice.',
  guarantee:
    'After a snapshot, the consistent index is at least the snapshot’s index (etcd: consistent_index never decreases).',
  check: 'etcd/consistent-index',
  missed: 'The next applied entry corrects the index. Only a crash in that short window does damage.',
  lesson: 'When you replace a file, also replace the in-memory state that describes it.',
  script: {
    schedule: [
      'A follower is partitioned until the entries it lacks are compacted from the leader’s log.',
      'The partition heals, and the follower installs the leader’s snapshot.',
    ],
    scenario: {
      name: 'bug-index-of-old-backend',
      description: 'A follower is partitioned until it can catch up only from a snapshot.',
      machines: { etcd: etcd({ members: 3, snapshotCount: 20, catchUpEntries: 3 }) },
      clients: 1,
      durationMs: 4200,
      workload: writer('a', 6),
      *nemesis(nemesis) {
        const away = yield* pickFollower(nemesis);
        nemesis.isolate(away);
        yield* nemesis.sleep(700);
        nemesis.heal();
      },
      sometimes: {
        'a snapshot replaced a member’s state': atEnd(
          ({ services }) => services.etcd.facts.snapshotsInstalled > 0,
        ),
      },
    },
    seed: '1',
    hunt: ['long-way-back', 'watch-behind-snapshots'],
  },
};

const txnReadsSkipped: InjectedBug = {
  id: 'txn-reads-skipped',
  code: 'B5',
  source: 'etcd #18667',
  versions: 'etcd 3.4 to 3.6',
  title: 'A txn that fails for the client succeeds on other members',
  cause:
    'Every member applies a txn (transaction), but only the member that received it from the client needs the response. With this bug, the other members skip the txn’s reads to save work. But a read at a compacted revision must fail the whole txn. The member that received the txn therefore rejects it, while the other members execute its puts.',
  guarantee: 'Equal entries have equal effects on all members (Raft paper, State Machine Safety).',
  check: 'raft/state-machine-safety',
  missed:
    'The client gets the expected error. The members that wrongly applied the txn agree with each other and may be the majority.',
  lesson: 'A read that can fail affects the outcome, so every member must evaluate it.',
  script: {
    schedule: [
      'A key is written three times, and the history is compacted.',
      'A txn puts a second key and reads the first key at a compacted revision. The whole txn must fail, on every member.',
    ],
    scenario: {
      name: 'bug-txn-reads-skipped',
      description: 'A txn puts a key and reads a revision that is compacted.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 1,
      durationMs: 3000,
      *workload(client) {
        yield* pinToOwnMember(client);
        const revision = yield* putAllUntilOk(client, ['a', 'a', 'a']);
        yield* client.etcd.compact(revision);
        yield* client.etcd.txn({
          compare: [],
          success: [
            { kind: 'put', put: { key: bytes('b'), value: bytes('x') } },
            { kind: 'range', range: { key: bytes('a'), revision: revision - 1 } },
          ],
          failure: [],
        });
      },
      nemesis: noFaults,
    },
    seed: '1',
    hunt: ['defrag-storm'],
  },
};

const partialTxn: InjectedBug = {
  id: 'partial-txn',
  code: 'B6',
  source: 'etcd #18679',
  versions: 'etcd 3.5 before 3.5.17',
  title: 'A failed txn is partially applied',
  cause:
    'A txn (transaction) is executed one operation at a time. If an operation reads a compacted revision or names an unknown lease, the txn returns an error. With this bug, the puts before the failing operation have already been executed by then, and they are committed to the database despite the error.',
  guarantee: 'A txn takes effect entirely or not at all (etcd API, atomicity).',
  check: 'history/linearizability',
  missed:
    'The members agree, because they all apply the same part of the txn. Only the client that got the error knows that nothing should have changed.',
  lesson: 'Validate every operation before executing any.',
  script: {
    schedule: [
      'A key is written.',
      'A txn overwrites it and puts another key with an unknown lease. The whole txn must fail.',
      'The key is read.',
    ],
    scenario: {
      name: 'bug-partial-txn',
      description: 'A txn puts a key, and a second one under a lease that does not exist.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 1,
      durationMs: 3000,
      *workload(client) {
        yield* putUntilOk(client, 'a', 'before');
        const put = (key: string) => ({ key: bytes(key), value: bytes('txn') });
        yield* client.etcd.txn({
          compare: [],
          success: [
            { kind: 'put', put: put('a') },
            { kind: 'put', put: { ...put('b'), lease: 404n } },
          ],
          failure: [],
        });
        yield* client.etcd.get(bytes('a'));
      },
      nemesis: noFaults,
    },
    seed: '1',
    hunt: ['compaction-storm', 'failpoint-swarm'],
  },
};

const laggard = 3;

const defragRacesSnapshot: InjectedBug = {
  id: 'defrag-races-snapshot',
  code: 'B7',
  source: 'etcd #20271',
  versions: 'etcd 3.4, 3.5.0 to 3.5.22, and 3.6.0 to 3.6.4',
  title: 'Defragmentation restores the old database over a snapshot',
  cause:
    'Defragmentation copies the database to a new file, and renames the copy to the database’s path once it is durable. Installing a snapshot renames the database received from the leader to the same path. With this bug, the two operations can run at the same time. The defragmentation finishes last and replaces the leader’s database with its copy of the old database. The member does not notice, and corrupts that file by writing pages that belong to the leader’s database.',
  guarantee: 'A member with a healthy disk can always restart and continue (etcd: durability).',
  check: 'storage/healthy-disk',
  missed:
    'The running member serves correct data from memory. The damage appears much later, at the next start, and looks like a disk fault.',
  lesson: 'All code paths that replace a file must take the same lock.',
  script: {
    schedule: [
      'A follower with a slow disk is partitioned until it needs a snapshot.',
      'The partition heals briefly. Clients defragment the follower while it writes the snapshot to disk.',
      'It loses power and restarts.',
    ],
    scenario: {
      name: 'bug-defrag-races-snapshot',
      description: 'A follower with a slow disk is defragmented repeatedly while it installs a snapshot.',
      machines: { etcd: etcd({ members: 3, snapshotCount: 20, catchUpEntries: 3 }) },
      clients: 4,
      durationMs: 6000,
      *workload(client) {
        yield* pinToOwnMember(client);
        yield* untilMs(client, servingMs);
        if (client.number === 1) return yield* putNew(client, 'a', 1000, 'x'.repeat(1000));
        yield* untilMs(client, servingMs + 1200);
        yield* client.sleep(client.random.below(350));
        yield* defragment(client, laggard);
      },
      *nemesis(nemesis) {
        yield* untilMs(nemesis, servingMs + 500);
        nemesis.isolate(laggard);
        nemesis.slowDisk(laggard, { syncMinMs: 20, syncMeanMs: 20 });
        yield* nemesis.sleep(700);
        nemesis.heal();
        yield* nemesis.sleep(10);
        // Allow only one snapshot, because a second one would restore the correct database.
        nemesis.isolate(laggard);
        yield* nemesis.sleep(500);
        yield* nemesis.bounce(laggard, 200);
      },
      sometimes: {
        'a snapshot replaced a member’s state': atEnd(
          ({ services }) => services.etcd.facts.snapshotsInstalled > 0,
        ),
      },
    },
    seed: '6',
    hunt: ['defrag-storm'],
  },
};

const snapshotReleasedEarly: InjectedBug = {
  id: 'snapshot-released-early',
  code: 'B8',
  source: 'etcd #18055',
  versions: 'etcd 3.4 to 3.7',
  title: 'A second snapshot deletes the first one’s database file',
  cause:
    'A follower receives a snapshot’s database file before Raft processes the snapshot, and opens the file only after it has recorded the snapshot in its write-ahead log (WAL). If a second snapshot arrives in between, the follower deletes older snapshot files as obsolete. With this bug, nothing marks the first file as still needed, so it is deleted, and installing the first snapshot fails.',
  guarantee: 'A member with a healthy disk can always continue (etcd: no panic).',
  check: 'storage/healthy-disk',
  missed:
    'The bug shows only if a second snapshot arrives while the first is being installed, for example on a slow disk. The member crashes, restarts, and is then healthy.',
  lesson: 'A file is in use from the moment that it is scheduled to be opened.',
  script: {
    schedule: [
      'A follower with a slow disk is partitioned until it needs a snapshot.',
      'The partition heals. The follower receives a second snapshot before the first is on disk.',
    ],
    scenario: {
      name: 'bug-snapshot-released-early',
      description:
        'A follower with a slow disk takes so long to install a snapshot that the leader sends another.',
      machines: { etcd: etcd({ members: 3, snapshotCount: 20, catchUpEntries: 3 }) },
      clients: 1,
      durationMs: 6500,
      workload: writer('a', 2),
      *nemesis(nemesis) {
        const away = yield* pickFollower(nemesis);
        nemesis.isolate(away);
        nemesis.slowDisk(away, { syncMinMs: 100, syncMeanMs: 20 });
        yield* nemesis.sleep(700);
        nemesis.heal();
      },
      sometimes: {
        'a snapshot replaced a member’s state': atEnd(
          ({ services }) => services.etcd.facts.snapshotsInstalled > 0,
        ),
      },
    },
    seed: '1',
    hunt: ['defrag-storm', 'long-way-back'],
  },
};

const largeValue = 'x'.repeat(4000);

/** Deletes the large values and compacts the history that contains them. */
function* deleteLargeValues({ etcd }: WorkloadClient): Script {
  yield* etcd.call({ kind: 'delete_range', delete_range: prefixRange(bytes('big')) });
  const now = yield* etcd.get(bytes('a'));
  if (now.status === 'ok') yield* etcd.compact(now.response.header.revision, true);
}

const quotaRefusesAtApply: InjectedBug = {
  id: 'quota-refuses-at-apply',
  code: 'B9',
  source: 'etcd’s design rule that a committed write is applied even if it exceeds the quota',
  versions: 'no etcd release (etcd avoids this bug by design)',
  title: 'Each member enforces the quota at apply time',
  cause:
    'With this bug, each member rejects a committed put when it applies it, if the put would make its database larger than the storage quota. But database size is not replicated state: it depends on when the member commits, how full its pages are and when it was defragmented. Near the quota, some members therefore apply an entry that others reject. Real etcd applies the put on every member, and then raises an out-of-space alarm through the log.',
  guarantee: 'Equal entries have equal effects on all members (Raft paper, State Machine Safety).',
  check: 'raft/state-machine-safety',
  missed:
    'The bug shows only when a database is within a few pages of the quota. From then on, one member keeps rejecting writes, and its clients read stale values.',
  lesson: 'The result of applying an entry must depend only on the log.',
  script: {
    schedule: [
      'Large values are written, deleted and compacted: the databases have grown, and are mostly free pages.',
      'One member is defragmented, which shrinks its database.',
      'Large values are written through that member until a write exceeds the quota on the other members.',
    ],
    scenario: {
      name: 'bug-quota-refuses-at-apply',
      description:
        'One of three members is defragmented, then clients write values that exceed the quota on the other two.',
      machines: { etcd: etcd({ members: 3, quotaBytes: 165 * 1024 }) },
      clients: 1,
      durationMs: 5000,
      *workload(client) {
        yield* pinToOwnMember(client);
        yield* untilMs(client, servingMs);
        yield* putUntilOk(client, 'a');
        yield* putNew(client, 'big', 30, largeValue);
        yield* deleteLargeValues(client);
        yield* defragment(client, 1);
        yield* putNew(client, 'big', 30, largeValue);
        yield* deleteLargeValues(client);
        for (const member of [1, 2, 3]) yield* defragment(client, member);
        yield* disarmAlarms(client);
      },
      nemesis: noFaults,
      windDownMs: 10_000,
    },
    seed: '1',
    hunt: ['quota'],
  },
};

const learner = 4;

const promotionNotSaved: InjectedBug = {
  id: 'promotion-not-saved',
  code: 'B10',
  source: 'etcd #19557',
  versions: 'etcd 3.5.1 to 3.5.19',
  title: 'A promoted learner is a learner again after a restart',
  cause:
    'A new member joins as a learner (a non-voting member) and is promoted to a voter once it catches up. The promotion updates Raft’s configuration and the in-memory member list. With this bug, a member’s record is written to the database only if no record exists yet, so the stored record still says “learner”. Any member that restarts after its next snapshot loads that record, and its member list then disagrees with Raft’s configuration.',
  guarantee:
    'Membership is replicated: at a given index, all members have the same voters and learners, even after a restart.',
  check: 'raft/membership-agreement',
  missed:
    'Votes are counted with Raft’s configuration, which is correct. The wrong member list causes trouble only during an upgrade, or when the next learner is added.',
  lesson: 'Check that an update reaches the disk, not just memory.',
  script: {
    schedule: [
      'A fourth member joins as a learner and is promoted when it has caught up.',
      'The members take snapshots.',
      'One of them loses power and restarts from its snapshot.',
    ],
    scenario: {
      name: 'bug-promotion-not-saved',
      description: 'A learner is promoted, a snapshot is taken, and a member restarts.',
      machines: { etcd: etcd({ members: 3, spares: 1, snapshotCount: 20, catchUpEntries: 3 }) },
      clients: 1,
      durationMs: 16_000,
      workload: writer('a', 50),
      *nemesis(nemesis) {
        yield* nemesis.untilLeader();
        // etcd accepts a membership change only after all members have been connected for 5 s.
        yield* nemesis.sleep(7000);
        yield* nemesis.addMember(learner, 'addLearner');
        for (let tries = 1; tries <= 10 && nemesis.isLearner(learner); tries++) {
          yield* nemesis.sleep(300);
          yield* nemesis.admin('promoteMember', learner, 1);
        }
        yield* nemesis.sleep(2000);
        yield* nemesis.bounce(3, 100);
      },
    },
    seed: '1',
    hunt: ['membership-churn'],
  },
};

const deletesHiddenFromReaders: InjectedBug = {
  id: 'deletes-hidden-from-readers',
  code: 'B12',
  source: 'etcd #17158, fixed by #17230',
  versions: 'etcd before 3.4.30, and 3.5 before 3.5.12',
  title: 'Readers still see deleted records',
  cause:
    'Writes made since the last database commit are kept in a buffer, which readers consult before the database. With this bug, puts go into the buffer but deletes do not, so readers still find a deleted record until the next commit. Decisions based on such reads are wrong: a removed member’s address is rejected as already in use, or a deleted user’s password still works.',
  guarantee: 'Every later read sees a transaction’s writes and deletes (etcd API, durability and isolation).',
  check: 'etcd/no-panic',
  missed:
    'The deleted record stays visible for at most 100 ms, until the next commit. Only leases, members, users and alarms are affected, because deleting a key puts a tombstone instead of deleting a record.',
  lesson: 'A write buffer must record deletes too.',
  script: {
    schedule: [
      'A lease is granted, and its record is committed to the database.',
      'The lease is revoked, which deletes its record.',
    ],
    scenario: {
      name: 'bug-deletes-hidden-from-readers',
      description: 'A lease is granted and revoked.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 1,
      durationMs: 3000,
      *workload(client) {
        yield* putUntilOk(client, 'a');
        const granted = yield* client.etcd.leaseGrant(60);
        if (granted.status !== 'ok') return;
        yield* client.sleep(300);
        yield* client.etcd.leaseRevoke(granted.response.ID);
      },
      nemesis: noFaults,
    },
    seed: '1',
    hunt: ['lease-holders', 'compaction-storm'],
  },
};

const emptiedBufferReturns: InjectedBug = {
  id: 'emptied-buffer-returns',
  code: 'B12',
  source: 'etcd #17247',
  versions: 'etcd’s main branch, for a few days in January 2024',
  title: 'A cleared write buffer resurrects its first entry',
  cause:
    'Uncommitted writes are kept in one buffer per bucket (a bucket is a table in the database). A commit clears a buffer by setting its count to 0, which leaves the old entries in the array. With this bug, deduplicating an empty buffer sets its count to 1, which brings back the first old entry. This happens to the buffer of keys when a later transaction writes only to other buckets. Readers combine the buffer with the database and assume that no record is in both, so they return that entry’s revision twice.',
  guarantee: 'A watch receives each event once (etcd API, unique).',
  check: 'watch/unique',
  missed:
    'The state and reads by key are correct. Only a reader of the history, such as a watch from a past revision, sees a duplicate event.',
  lesson:
    'Clearing a container by resetting its count exposes stale contents to any code that ignores the count.',
  script: {
    schedule: [
      'A key is written, and the write is committed to the database.',
      'Leases are granted. These transactions write no keys.',
      'A client watches the key from its first revision.',
    ],
    scenario: {
      name: 'bug-emptied-buffer-returns',
      description: 'A client watches a key from a past revision while leases are granted.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 2,
      durationMs: 3500,
      *workload(client) {
        if (client.number === 1) {
          yield* putUntilOk(client, 'a');
          yield* client.sleep(300);
          for (;;) {
            yield* client.etcd.leaseGrant(60);
            yield* client.sleep(20);
          }
        }
        yield* waitForKey(client, 'a');
        yield* client.sleep(500);
        const watch = yield* client.etcd.watch({ key: bytes('a'), start_revision: 2 });
        for (;;) yield* watch.next(100);
      },
      nemesis: noFaults,
    },
    seed: '1',
    hunt: ['compaction-storm', 'failpoint-swarm'],
  },
};

export const storageBugs: readonly InjectedBug[] = [
  indexBeforeData,
  defragForgetsIndex,
  indexOfOldBackend,
  txnReadsSkipped,
  partialTxn,
  defragRacesSnapshot,
  snapshotReleasedEarly,
  quotaRefusesAtApply,
  promotionNotSaved,
  deletesHiddenFromReaders,
  emptiedBufferReturns,
];
