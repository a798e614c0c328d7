/** Bugs of apply and of the database: what is saved together, what a restart finds, what every member must do alike. */
import { bytes, prefixRange } from '../../core/client/keys.ts';
import type { WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import { etcd } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { disarmAlarms } from '../workloads/space.ts';
import type { PlantedBug } from './planted_bug.ts';
import {
  defragment,
  nothing,
  pickFollower,
  putNew,
  restartWhenEnded,
  servingMs,
  surelyPut,
  surelyPutAll,
  untilMs,
  untilThere,
  writer,
} from './steps.ts';

const indexBeforeData: PlantedBug = {
  id: 'index-before-data',
  code: 'B1',
  source: 'etcd #13766',
  versions: 'etcd 3.5.0 to 3.5.2',
  title: 'The backend says that it holds an entry before it does',
  cause:
    'The backend saves, in the same transaction as the data, up to which entry of the log that data goes; a restart applies what is behind. Here the position moves on when committed entries are handed to apply, not when the apply of each holds the batch lock. A commit that falls in between, such as the one that every compaction forces, writes the position of the last entry together with the data of an earlier one. After a crash the member takes the entries between them for applied and never applies them.',
  guarantee:
    'A member that starts again has the effects of every entry up to its consistent index (etcd: consistent_index; Raft paper, State Machine Safety).',
  check: 'raft/state-machine-safety',
  missed:
    'The member starts without a complaint and follows the leader: its log is whole, only its data lacks some entries, and nobody but a reader of that member can see it.',
  lesson: 'A position may be saved only together with what it is the position of.',
  script: {
    schedule: [
      'A follower is cut off while keys are written, the history is compacted, and more keys are written.',
      'The cut heals: it applies all of this at once, and the compaction makes it commit its database in between.',
      'It loses power when that commit is durable, and starts again.',
    ],
    scenario: {
      name: 'bug-index-before-data',
      description:
        'A follower that was away catches up on several entries at once, a compaction among them, and ends.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 1,
      durationMs: 5000,
      *workload(client) {
        yield* client.sleep(servingMs);
        const revision = yield* surelyPut(client, 'a');
        yield* untilMs(client, servingMs + 600);
        yield* putNew(client, 'before', 2);
        yield* client.etcd.compact(revision);
        yield* putNew(client, 'behind', 5);
      },
      *nemesis(story) {
        const away = yield* pickFollower(story);
        story.isolate(away);
        yield* story.sleep(600);
        story.failpoint(away, 'afterCommit');
        story.heal();
        yield* restartWhenEnded(story, away);
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['compaction-storm', 'failpoint-swarm'],
  },
};

const defragmented = 3;

const defragForgetsIndex: PlantedBug = {
  id: 'defrag-forgets-index',
  code: 'B3',
  source: 'etcd #14685',
  versions: 'etcd 3.5.0 to 3.5.5',
  title: 'A defragmentation commits data without their position',
  cause:
    'Every commit of the backend first lets a hook put the consistent index into the transaction. The commits that a defragmentation makes of what is pending take another way and leave the hook out: the data of the last entries are on the disk, the index beside them is that of the commit before. A member that ends then applies those entries a second time, and each write gets a second revision.',
  guarantee: 'Every entry takes effect once on every member (etcd: consistent_index).',
  check: 'raft/state-machine-safety',
  missed:
    'The keys have the right values; only their revisions and versions have drifted, and members are compared by hash seldom or never.',
  lesson: 'What must be in every commit belongs to the one place that all commits pass.',
  script: {
    schedule: [
      'Keys are written, and a member is defragmented before its next regular commit.',
      'It loses power when what was pending is committed and the copy is about to begin.',
      'It starts again.',
    ],
    scenario: {
      name: 'bug-defrag-forgets-index',
      description: 'A member is defragmented just after it was written to, and ends in the middle of it.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 1,
      durationMs: 4000,
      *workload(client) {
        yield* client.sleep(servingMs + 100);
        yield* putNew(client, 'b', 3);
        yield* client.sleep(10);
        yield* defragment(client, defragmented);
      },
      *nemesis(story) {
        yield* story.sleep(servingMs);
        story.failpoint(defragmented, 'defragBeforeCopy');
        yield* restartWhenEnded(story, defragmented);
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['defrag-storm'],
  },
};

const indexOfOldBackend: PlantedBug = {
  id: 'index-of-old-backend',
  code: 'B4',
  source: 'etcd #13937',
  versions: 'etcd 3.5.0 to 3.5.2',
  title: 'A received database gets the old position',
  cause:
    'A follower that lags too far gets the leader’s database, which takes the place of its own. The position in memory is not read from the new database: it stays the old one’s, and the next commit writes it over the right one. Until the next entry is applied the new database says that it holds less than it does; a member that starts from it looks for a received database that is not there any more, or applies entries twice.',
  guarantee:
    'After a snapshot the consistent index is at least that of the snapshot (etcd: consistent_index never goes back).',
  check: 'etcd/consistent-index',
  missed:
    'The next entry puts the index right in memory; only an end of the process within that short time makes anything of it.',
  lesson: 'State that describes a file has to be replaced together with the file.',
  script: {
    schedule: [
      'A follower is cut off until the entries that it lacks are gone from the leader’s log.',
      'The cut heals, and it installs the leader’s snapshot.',
    ],
    scenario: {
      name: 'bug-index-of-old-backend',
      description: 'A follower is cut off until only a snapshot can bring it back.',
      machines: { etcd: etcd({ members: 3, snapshotCount: 20, catchUpEntries: 3 }) },
      clients: 1,
      durationMs: 4200,
      workload: writer('a', 6),
      *nemesis(story) {
        const away = yield* pickFollower(story);
        story.isolate(away);
        yield* story.sleep(700);
        story.heal();
      },
      sometimes: [
        {
          goal: 'a snapshot replaced a member’s state',
          when: ({ services }) => services.etcd.facts.snapshotsInstalled > 0,
        },
      ],
    },
    seed: '1',
    hunt: ['long-way-back', 'watch-behind-snapshots'],
  },
};

const txnReadsSkipped: PlantedBug = {
  id: 'txn-reads-skipped',
  code: 'B5',
  source: 'etcd #18667',
  versions: 'etcd 3.4 and 3.5 before 3.5.17',
  title: 'A txn that fails for the client succeeds on other members',
  cause:
    'Nobody waits for the answer of a txn but the member that proposed it, so the other members leave out its reads, to save the work. One of the reads asks for a compacted revision, for which the whole txn has to fail. The member that read it refuses the txn; the others, which did not look, do its puts.',
  guarantee: 'Equal entries have equal effects on all members (Raft paper, State Machine Safety).',
  check: 'raft/state-machine-safety',
  missed:
    'The client has been told of an error, as it should be. The members that did too much agree with each other, and they may be the majority.',
  lesson: 'A read that can fail is part of what decides; every member must do it.',
  script: {
    schedule: [
      'A key is written three times, and the history is compacted.',
      'A txn puts another key and reads the first at a compacted revision: it has to fail as a whole, everywhere.',
    ],
    scenario: {
      name: 'bug-txn-reads-skipped',
      description: 'A txn puts a key and reads a revision that is compacted.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 1,
      durationMs: 3000,
      *workload(client) {
        const revision = yield* surelyPutAll(client, ['a', 'a', 'a']);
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
      nemesis: nothing,
      sometimes: [],
    },
    seed: '1',
    hunt: ['defrag-storm'],
  },
};

const partialTxn: PlantedBug = {
  id: 'partial-txn',
  code: 'B6',
  source: 'etcd #18679',
  versions: 'etcd 3.5 before 3.5.17',
  title: 'A txn that fails is done in part',
  cause:
    'A txn is carried out operation by operation. When one of them turns out to be impossible, because it reads a compacted revision or names a lease that does not exist, the txn answers with an error; but the puts before it have been done by then, and the transaction of the backend is ended like any other and keeps them.',
  guarantee: 'A txn takes effect as a whole or not at all (etcd API, atomicity).',
  check: 'store/linearizability',
  missed:
    'Members agree, for all of them do the same half; only the client that was told of an error sees that something happened.',
  lesson: 'Find out whether all of it can be done before any of it is.',
  script: {
    schedule: [
      'A key is written.',
      'A txn writes it again, and another key under a lease that nobody granted: it has to fail as a whole.',
      'The key is read.',
    ],
    scenario: {
      name: 'bug-partial-txn',
      description: 'A txn puts a key, and a second one under a lease that does not exist.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 1,
      durationMs: 3000,
      *workload(client) {
        yield* surelyPut(client, 'a', 'before');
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
      nemesis: nothing,
      sometimes: [],
    },
    seed: '1',
    hunt: ['compaction-storm', 'failpoint-swarm'],
  },
};

const laggard = 3;

const defragRacesSnapshot: PlantedBug = {
  id: 'defrag-races-snapshot',
  code: 'B7',
  source: 'etcd #20271',
  versions: 'etcd 3.6.0 and before',
  title: 'A defragmentation puts the old database back',
  cause:
    'A defragmentation copies the database into a new file and gives it the database’s name when the copy is durable. Meanwhile a snapshot from the leader is installed, whose database takes the same name. Nothing keeps the two apart: the defragmentation comes to its end all the same and puts the copy of the old database in the place of the new one, while the member goes on writing pages of the new one.',
  guarantee: 'A member whose disk kept everything can always start again and go on (etcd: durability).',
  check: 'storage/healthy-disk',
  missed:
    'The running member answers from memory and is right. The damage shows at its next start, long after, and looks like a fault of the disk.',
  lesson: 'Who replaces a file has to hold the lock of everybody who may replace it.',
  script: {
    schedule: [
      'A follower’s disk is slow, and it is cut off until it needs a snapshot.',
      'The cut heals for a moment; while the snapshot is on its way to the disk, clients have the member defragmented.',
      'It loses power and starts again.',
    ],
    scenario: {
      name: 'bug-defrag-races-snapshot',
      description:
        'A follower with a slow disk is defragmented again and again while it installs a snapshot.',
      machines: { etcd: etcd({ members: 3, snapshotCount: 20, catchUpEntries: 3 }) },
      clients: 4,
      durationMs: 6000,
      *workload(client) {
        yield* client.sleep(servingMs);
        if (client.number === 1) return yield* putNew(client, 'a', 1000, 'x'.repeat(1000));
        yield* untilMs(client, servingMs + 1200);
        yield* client.sleep(client.random.below(350));
        yield* defragment(client, laggard);
      },
      *nemesis(story) {
        yield* story.sleep(servingMs + 500);
        story.isolate(laggard);
        story.slowDisk(laggard, { syncMinMs: 20, syncMeanMs: 20 });
        yield* story.sleep(700);
        story.heal();
        yield* story.sleep(10);
        // One snapshot is enough: a second one would bring the right database again.
        story.isolate(laggard);
        yield* story.sleep(500);
        yield* story.bounce(laggard, 200);
      },
      sometimes: [
        {
          goal: 'a snapshot replaced a member’s state',
          when: ({ services }) => services.etcd.facts.snapshotsInstalled > 0,
        },
      ],
    },
    seed: '6',
    hunt: ['defrag-storm'],
  },
};

const snapshotReleasedEarly: PlantedBug = {
  id: 'snapshot-released-early',
  code: 'B8',
  source: 'etcd #18055',
  versions: 'etcd up to 3.5.14',
  title: 'A second snapshot removes the first one’s database',
  cause:
    'The database of a snapshot arrives before raft hears of the snapshot, and is opened when the snapshot’s record is in the log. When a second snapshot arrives in between, the databases of older ones are removed as of no further use. Nobody has noted that the first is still to be opened: its installation finds no file.',
  guarantee: 'A member whose disk kept everything can always go on (etcd: no panic).',
  check: 'storage/healthy-disk',
  missed:
    'It takes two snapshots within the time of one installation, as on a slow disk; the member ends, starts again, and by then everything is in order.',
  lesson: 'A file that somebody is going to open is in use from the moment that this is decided.',
  script: {
    schedule: [
      'A follower’s disk is slow, and it is cut off until it needs a snapshot.',
      'The cut heals. It gets one and, before that is on its disk, another.',
    ],
    scenario: {
      name: 'bug-snapshot-released-early',
      description:
        'A follower with a slow disk needs so long for a snapshot that the leader sends it another one.',
      machines: { etcd: etcd({ members: 3, snapshotCount: 20, catchUpEntries: 3 }) },
      clients: 1,
      durationMs: 6500,
      workload: writer('a', 2),
      *nemesis(story) {
        const away = yield* pickFollower(story);
        story.isolate(away);
        story.slowDisk(away, { syncMinMs: 100, syncMeanMs: 20 });
        yield* story.sleep(700);
        story.heal();
      },
      sometimes: [
        {
          goal: 'a snapshot replaced a member’s state',
          when: ({ services }) => services.etcd.facts.snapshotsInstalled > 0,
        },
      ],
    },
    seed: '1',
    hunt: ['defrag-storm', 'long-way-back'],
  },
};

const largeValue = 'x'.repeat(4000);

/** With the history that has them. */
function* deleteLargeValues({ etcd }: WorkloadClient): Script {
  yield* etcd.call({ kind: 'delete_range', delete_range: prefixRange(bytes('big')) });
  const now = yield* etcd.get(bytes('a'));
  if (now.status === 'ok') yield* etcd.compact(now.response.header.revision, true);
}

const quotaRefusesAtApply: PlantedBug = {
  id: 'quota-refuses-at-apply',
  code: 'B9',
  source: 'the reason why etcd applies what exceeds the quota',
  versions: 'a mistake that etcd avoids by design',
  title: 'Each member refuses by the size of its own database',
  cause:
    'A put that does not fit the quota is refused when it is applied, by each member for itself, instead of being done everywhere and followed by an alarm through the log. But the size of the database is not part of the replicated state: it depends on when a member commits, how its pages are filled and when somebody defragmented it. Members close to the quota decide differently about the same entry.',
  guarantee: 'Equal entries have equal effects on all members (Raft paper, State Machine Safety).',
  check: 'raft/state-machine-safety',
  missed:
    'It happens only within a few pages of the quota; then a member refuses for good, and who reads from it takes the old values for the present ones.',
  lesson: 'Apply may depend on the log and on nothing else.',
  script: {
    schedule: [
      'Large values are written, deleted and compacted: the databases have grown, and are mostly free pages.',
      'One member is defragmented, so that its database is small again.',
      'Through that member large values are written again, until there is one that the others refuse.',
    ],
    scenario: {
      name: 'bug-quota-refuses-at-apply',
      description:
        'One member of three is defragmented, and values are written that the others have no room for.',
      machines: { etcd: etcd({ members: 3, quotaBytes: 165 * 1024 }) },
      clients: 1,
      durationMs: 5000,
      *workload(client) {
        yield* client.sleep(2500);
        yield* surelyPut(client, 'a');
        yield* putNew(client, 'big', 30, largeValue);
        yield* deleteLargeValues(client);
        yield* defragment(client, 1);
        yield* putNew(client, 'big', 30, largeValue);
        yield* deleteLargeValues(client);
        for (const member of [1, 2, 3]) yield* defragment(client, member);
        yield* disarmAlarms(client);
      },
      nemesis: nothing,
      windDownMs: 10_000,
      sometimes: [],
    },
    seed: '1',
    hunt: ['quota'],
  },
};

const learner = 4;

const promotionNotSaved: PlantedBug = {
  id: 'promotion-not-saved',
  code: 'B10',
  source: 'etcd #19557',
  versions: 'etcd 3.5.1 to 3.5.19',
  title: 'A promoted learner is a learner again after a restart',
  cause:
    'A new member joins as a learner and is promoted when it has caught up. The promotion is made in raft and in the membership in memory. What is saved of the member is written only if nothing is saved of it yet, so its record still calls it a learner. After the next snapshot a member that starts reads that record, and its list of the members is at odds with raft’s configuration.',
  guarantee:
    'The membership is replicated: as of one entry all members know the same voters and learners, also after a restart.',
  check: 'raft/membership-agreement',
  missed:
    'Votes are counted by raft’s configuration, which is right. The wrong list shows when somebody adds the next learner, or upgrades.',
  lesson: 'A change is saved when the saved state says it, not when the memory does.',
  script: {
    schedule: [
      'A fourth member joins as a learner and is promoted when it has caught up.',
      'The members take snapshots.',
      'One of them loses power and starts again, from its snapshot.',
    ],
    scenario: {
      name: 'bug-promotion-not-saved',
      description: 'A learner is promoted, a snapshot is taken, and a member starts again.',
      machines: { etcd: etcd({ members: 3, spares: 1, snapshotCount: 20, catchUpEntries: 3 }) },
      clients: 1,
      durationMs: 16_000,
      workload: writer('a', 50),
      *nemesis(story) {
        yield* story.untilLeader();
        // Changes are taken when all members have been connected for 5 s.
        yield* story.sleep(7000);
        yield* story.addMember(learner, 'addLearner');
        for (let tries = 1; tries <= 10 && story.isLearner(learner); tries++) {
          yield* story.sleep(300);
          yield* story.admin('promoteMember', learner, 1);
        }
        yield* story.sleep(2000);
        yield* story.bounce(3, 100);
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['membership-churn'],
  },
};

const deletesHiddenFromReaders: PlantedBug = {
  id: 'deletes-hidden-from-readers',
  code: 'B12',
  source: 'etcd #17158, fixed by #17230',
  versions: 'etcd before 3.4.30 and before 3.5.12',
  title: 'Readers find what was deleted',
  cause:
    'What was written since the last commit is kept in a buffer, which readers look at before they look at the database. Puts go into it, deletes do not: until the next commit readers find the deleted key in the database, while the write transaction does not see it any more. Whoever decides by what a reader says decides by the past: a removed member’s address is refused as taken, a deleted user still has a password.',
  guarantee:
    'What a transaction has written, and has removed, every later read sees (etcd API, durability and isolation).',
  check: 'etcd/no-panic',
  missed:
    'It lasts a tenth of a second and mends itself; keys are not deleted from the database but marked, so that only leases, members, users and alarms are concerned.',
  lesson: 'A cache of changes has to hold the removals, too.',
  script: {
    schedule: ['A lease is granted, and its record committed.', 'It is revoked: its record is deleted.'],
    scenario: {
      name: 'bug-deletes-hidden-from-readers',
      description: 'A lease is granted and revoked.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 1,
      durationMs: 3000,
      *workload(client) {
        yield* surelyPut(client, 'a');
        const granted = yield* client.etcd.leaseGrant(60);
        if (granted.status !== 'ok') return;
        yield* client.sleep(300);
        yield* client.etcd.leaseRevoke(granted.response.ID);
      },
      nemesis: nothing,
      sometimes: [],
    },
    seed: '1',
    hunt: ['lease-holders', 'compaction-storm'],
  },
};

const emptiedBufferReturns: PlantedBug = {
  id: 'emptied-buffer-returns',
  code: 'B12',
  source: 'etcd #17247',
  versions: 'etcd’s main branch for some days of January 2024',
  title: 'An emptied buffer gives back its first entry',
  cause:
    'The buffer of writes that are not committed yet is emptied by a commit and used again: its count is 0, its slots still hold what they held. When a transaction ends that wrote to other buckets only, nothing is merged into the buffer of the keys, and removing doubles afterwards leaves it with a count of 1: its first slot has come back. Readers look into the buffer and into the database, and nobody expects a revision in both, so that they are given that revision twice.',
  guarantee: 'A watch is given every event once (etcd API, unique).',
  check: 'watch/unique',
  missed:
    'The state is right, and so are reads by key; only who reads the history, as a watch from the past does, is given an event twice.',
  lesson: 'Emptying a container by its count leaves its contents to whoever forgets to ask for the count.',
  script: {
    schedule: [
      'A key is written, and committed.',
      'Leases are granted: transactions that do not write keys.',
      'Somebody watches the key from its first revision on.',
    ],
    scenario: {
      name: 'bug-emptied-buffer-returns',
      description: 'While leases are granted, somebody watches a key from the past.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 2,
      durationMs: 3500,
      *workload(client) {
        if (client.number === 1) {
          yield* surelyPut(client, 'a');
          yield* client.sleep(300);
          for (;;) {
            yield* client.etcd.leaseGrant(60);
            yield* client.sleep(20);
          }
        }
        yield* untilThere(client, 'a');
        yield* client.sleep(500);
        const watch = yield* client.etcd.watch({ key: bytes('a'), start_revision: 2 });
        for (;;) yield* watch.next(100);
      },
      nemesis: nothing,
      sometimes: [],
    },
    seed: '2',
    hunt: ['compaction-storm', 'failpoint-swarm'],
  },
};

export const storageBugs: readonly PlantedBug[] = [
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
