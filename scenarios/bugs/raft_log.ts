/**
 * Injected bugs in Raft's log replication. In most of them, an entry is wrongly treated as committed, durable
 * or applied.
 */
import { etcd } from '../../sim/services/etcd/service.ts';
import { nsPerMs } from '../../core/limits.ts';
import { pinned } from '../workloads/pinned.ts';
import type { InjectedBug } from './injected_bug.ts';
import { oneRegister } from './steps.ts';

const commitEarlierTerm: InjectedBug = {
  id: 'commit-earlier-term',
  code: 'R1',
  source: 'Raft paper, figure 8',
  versions: 'many Raft implementations, but never etcd',
  title: 'A leader commits an earlier term’s entry by counting replicas',
  cause:
    'With this bug, the leader commits an entry as soon as a majority stores it, even if the entry is from an earlier term. Such an entry can still be lost: a member whose last entry has a higher term can win an election and overwrite it. That member can no longer win once a majority stores an entry from the leader’s current term. A correct leader waits for such an entry, and committing it commits all earlier entries too.',
  guarantee: 'An entry committed in a term is in the log of every later leader (Raft paper 5.4.2).',
  check: 'raft/leader-completeness',
  missed: 'Each member is internally consistent, and the bug needs three successive leaders to show.',
  lesson: 'Count replicas only for entries from the current term.',
  script: {
    schedule: [
      'The leader’s entries reach one follower. Then both are partitioned from the other three members.',
      'Those three elect a second leader, whose entries reach no other member.',
      'The partition heals, except for the second leader. The first leader or its follower is elected and replicates the entries from the earlier term.',
      'As soon as three members store those entries and the leader counts them as committed, the first leader and its follower are partitioned again. The second leader rejoins, and can win an election because its last entry has a higher term.',
    ],
    scenario: {
      name: 'bug-commit-earlier-term',
      description:
        'Figure 8 of the Raft paper: a leader’s last entries reach one follower, a second leader replicates nothing, then the first leader returns.',
      machines: { etcd: etcd({ members: 5, messageBytesMax: 1, knobs: { earlyStart: 1 } }) },
      clients: 5,
      durationMs: 14_000,
      // Links are slow enough for a partition to start between an acknowledgement and its effect. Because of
      // `messageBytesMax: 1` above, each append carries one entry.
      links: { delayMinNs: 40 * nsPerMs, delayMeanNs: 0, reorderPer10k: 0 },
      workload: oneRegister(5, 400),
      *nemesis(nemesis) {
        const first = yield* nemesis.untilLeader();
        const [ally = 1, ...far] = nemesis.followers();
        // In the lesson's run, the leader has then just appended an entry that is still in flight.
        yield* nemesis.sleep(2200);
        // The first leader's entries reach only `ally`. The next leader's entries reach no other member.
        nemesis.partitionOneWay([first, ...far], far, ['MsgApp']);
        yield* nemesis.sleep(300);
        nemesis.partition([first, ally], far);
        const second = yield* nemesis.untilLeader(5000, first);
        yield* nemesis.sleep(300);
        nemesis.heal();
        nemesis.isolate(second);
        const third = yield* nemesis.untilLeader(6000, second);
        const before = nemesis.commitIndex(third);
        yield* nemesis.until(() => nemesis.commitIndex(third) > before, 3000);
        nemesis.heal();
        nemesis.partition([first, ally], far);
      },
    },
    seed: '1',
    hunt: ['one-entry-at-a-time'],
  },
};

const respondBeforeFsync: InjectedBug = {
  id: 'respond-before-fsync',
  code: 'R2',
  source: 'Raft thesis 3.8 and etcd #14370',
  versions: 'many Raft libraries, and single-member clusters of etcd up to 3.5.4',
  title: 'A member responds before fsync',
  cause:
    'With this bug, a member sends votes and append acknowledgements after it has written them to its log, but before fsync completes. It counts its own vote and its own copy of an entry equally early. A power loss then discards the unsynced writes. The restarted member has forgotten its vote, and can vote again in the same term. It has also lost entries that the leader counted towards a quorum.',
  guarantee:
    'An acknowledged write survives the crash of a majority (Raft thesis 3.8: persist before responding).',
  check: 'raft/commit-quorum',
  missed:
    'The cluster looks healthy: the lost entry is gone from every log, and all members agree on the shorter history.',
  lesson: 'Sync state to disk before sending any message that depends on it.',
  script: {
    schedule: [
      'A follower’s disk becomes slow.',
      'It loses power with acknowledged entries still in its page cache, and restarts.',
    ],
    scenario: {
      name: 'bug-respond-before-fsync',
      description: 'A follower with a slow disk loses power while the others write.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 6,
      durationMs: 2500,
      workload: oneRegister(3),
      *nemesis(nemesis) {
        yield* nemesis.untilLeader();
        const [follower = 1] = nemesis.followers();
        nemesis.slowDisk(follower, { syncMinMs: 100, syncMeanMs: 100 });
        yield* nemesis.sleep(280);
        yield* nemesis.bounce(follower, 200, 'drop');
      },
    },
    seed: '1',
    hunt: ['crash-storm', 'power-failure'],
  },
};

const selfCountedAtAppend: InjectedBug = {
  id: 'self-counted-at-append',
  code: 'B2',
  source: 'etcd #14370',
  versions: 'etcd up to 3.5.4',
  title: 'The leader counts its own copy before it is durable',
  cause:
    'With this bug, the leader counts its own copy of an entry towards the quorum as soon as it appends the entry in memory. In a single-member cluster that one copy is a quorum, so the entry is committed, applied and acknowledged to the client before it is on disk. If the process crashes before it saves the log, the write is lost.',
  guarantee: 'An acknowledged write survives a restart (etcd API, Durability).',
  check: 'raft/commit-quorum',
  missed:
    'The member restarts with an intact log and a state that matches the log. Only the client knows that the write ever happened.',
  lesson:
    'The leader must wait for its own disk like any other member, especially when it is the only member.',
  script: {
    schedule: [
      'The only member crashes just before it saves a write that it has acknowledged.',
      'It restarts.',
    ],
    scenario: {
      name: 'bug-self-counted-at-append',
      description: 'The only member loses power just before it saves a write to its log, and restarts.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 2,
      durationMs: 4000,
      workload: oneRegister(1),
      *nemesis(nemesis) {
        yield* nemesis.untilLeader();
        yield* nemesis.sleep(200);
        nemesis.failpoint(1, 'raftBeforeSave');
        yield* nemesis.until(() => !nemesis.isUp(1), 1000);
        nemesis.restart(1);
      },
    },
    seed: '1',
    hunt: ['all-alone', 'slow-disk'],
  },
};

const hardstateBeforeSnapshotRecord: InjectedBug = {
  id: 'hardstate-before-snapshot-record',
  code: 'B14',
  source: 'etcd #10219',
  versions: 'etcd up to 3.3.10, depending on the order of the disk writes',
  title: 'The hard state is written before the snapshot record',
  cause:
    'A member that receives a snapshot writes two records to its write-ahead log (WAL): a snapshot record, and the hard state (term, vote and commit index), whose commit index is the snapshot’s index. At startup, a snapshot that has no snapshot record is ignored. So if the hard state is written first and the member crashes between the two writes, its commit index points beyond the end of its log, and it cannot start. detcd’s WAL reader is strict: it rejects this order even when both records are present.',
  guarantee: 'After a power loss at any point, the member can start from what is on disk (Raft thesis 3.8).',
  check: 'storage/healthy-disk',
  missed:
    'The cluster continues with the other members, so a member that fails at every restart is easy to overlook.',
  lesson: 'Write a record before anything that refers to it, so that every prefix of the log is valid.',
  script: {
    schedule: [
      'A follower is partitioned until it needs a snapshot.',
      'The partition heals. The follower receives the snapshot, later loses power, and cannot read its log.',
    ],
    scenario: {
      name: 'bug-hardstate-before-snapshot-record',
      description: 'A partitioned follower receives a snapshot, loses power, and rereads its log.',
      machines: { etcd: etcd({ members: 3, snapshotCount: 20, catchUpEntries: 5 }) },
      clients: 6,
      durationMs: 5000,
      workload: pinned(oneRegister(3)),
      *nemesis(nemesis) {
        yield* nemesis.untilLeader();
        const [follower = 1] = nemesis.followers();
        yield* nemesis.sleep(500);
        nemesis.isolate(follower);
        yield* nemesis.sleep(600);
        nemesis.heal();
        yield* nemesis.sleep(500);
        yield* nemesis.bounce(follower, 50, 'drop');
      },
    },
    seed: '1',
    hunt: ['long-way-back'],
  },
};

const pageCountsAsAll: InjectedBug = {
  id: 'page-counts-as-all',
  code: 'R12',
  source: 'the pagination of committed entries in etcd’s raft library (2018)',
  versions: 'etcd’s raft library for part of 2018, before etcd 3.4',
  title: 'Only the first page of committed entries is applied',
  cause:
    'The raft library passes committed entries to the state machine in batches of limited size, called pages. With this bug, after passing one page, it advances the applied index to the commit index instead of to the last entry of that page. The committed entries after the page then count as applied, and never reach the state machine.',
  guarantee:
    'Every member applies every committed entry, in the order of the log (Raft paper, State Machine Safety).',
  check: 'etcd/no-panic',
  missed:
    'detcd’s apply loop asserts that entry indexes are consecutive. Without that assertion the member would silently skip entries, and only a comparison of the members’ data would show it.',
  lesson: 'Record the progress that was made, not the progress that was planned.',
  script: {
    schedule: [
      'A follower loses power.',
      'After the restart it has more committed entries to apply than fit in one page.',
    ],
    scenario: {
      name: 'bug-page-counts-as-all',
      description: 'A follower restarts with more entries to apply than fit in one page.',
      machines: { etcd: etcd({ members: 3, messageBytesMax: 1000 }) },
      clients: 3,
      durationMs: 3000,
      workload: oneRegister(3),
      *nemesis(nemesis) {
        yield* nemesis.untilLeader();
        const [follower = 1] = nemesis.followers();
        yield* nemesis.sleep(500);
        yield* nemesis.bounce(follower, 50, 'drop');
      },
    },
    seed: '1',
    hunt: ['replaced-machines'],
  },
};

const heartbeatCommitUnclipped: InjectedBug = {
  id: 'heartbeat-commit-unclipped',
  code: 'R14',
  source: 'the rule for a follower’s commit index in the Raft paper, section 5.3',
  versions: 'many Raft implementations, including the first drafts of etcd’s raft library',
  title: 'A heartbeat carries a commit index beyond the follower’s match index',
  cause:
    'An append message names the entry that precedes the new entries, so the follower verifies that its log matches the leader’s before it accepts the leader’s commit index. An etcd heartbeat has no such check, so the leader must cap the commit index in a heartbeat at the follower’s match index. With this bug it does not. A lagging follower then tries to commit entries that it does not have, and a follower with uncommitted entries from an earlier leader commits the wrong entries.',
  guarantee: 'No two members apply different entries at one index (Raft paper, State Machine Safety).',
  check: 'etcd/no-panic',
  missed: 'Heartbeats are harmless as long as the logs match.',
  lesson: 'A commit index is valid only for a log that is known to match the leader’s.',
  script: {
    schedule: [
      'A follower briefly receives nothing from the leader while writes continue.',
      'The partition heals, and a heartbeat arrives before the missing entries.',
    ],
    scenario: {
      name: 'bug-heartbeat-commit-unclipped',
      description:
        'A follower is briefly partitioned while writes continue, then receives a heartbeat first.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 6,
      durationMs: 2500,
      workload: oneRegister(3),
      *nemesis(nemesis) {
        const leader = yield* nemesis.untilLeader();
        const [follower = 1] = nemesis.followers();
        yield* nemesis.sleep(100);
        nemesis.partitionOneWay([leader], [follower]);
        yield* nemesis.sleep(300);
        nemesis.heal();
      },
    },
    seed: '1',
    hunt: ['leader-isolated', 'minority-partition'],
  },
};

const snapshotLeftByAckOnly: InjectedBug = {
  id: 'snapshot-left-by-ack-only',
  code: 'R11',
  source: 'the rules for leaving StateSnapshot in etcd’s raft library',
  versions: 'etcd’s raft library before 3.6, if the transport can lose the messages that follow a snapshot',
  title: 'A lost snapshot acknowledgement blocks replication forever',
  cause:
    'While the leader sends a snapshot to a follower, it sends that follower no entries. With this bug, the leader resumes sending entries only when the follower acknowledges the snapshot’s index. It ignores the two other signals that should resume replication: the transport’s report that the snapshot was delivered, and acknowledgements of other indexes. If the acknowledgement of the snapshot is lost, the follower never repeats it, and the leader waits forever.',
  guarantee:
    'A follower that is up and connected catches up (Raft paper 5.3: the leader retries indefinitely).',
  check: 'etcd/liveness',
  missed:
    'A quorum serves every request without the follower, which gets no more entries until the leader changes.',
  lesson: 'On a lossy network, waiting for one specific message can mean waiting forever.',
  script: {
    schedule: [
      'A follower receives nothing from the leader until the entries it needs are compacted.',
      'The partition heals, and the leader sends a snapshot. The snapshot is held in the network until the follower’s acknowledgements start being dropped.',
      'The snapshot arrives, and its acknowledgement is lost.',
      'The network heals, but the follower never gets another entry.',
    ],
    scenario: {
      name: 'bug-snapshot-left-by-ack-only',
      description: 'A partitioned follower receives a snapshot, and its acknowledgement is lost.',
      machines: { etcd: etcd({ members: 3, snapshotCount: 20, catchUpEntries: 5 }) },
      clients: 3,
      durationMs: 6000,
      workload: pinned(oneRegister(3)),
      *nemesis(nemesis) {
        const leader = yield* nemesis.untilLeader();
        const [follower = 1] = nemesis.followers();
        yield* nemesis.sleep(500);
        nemesis.partitionOneWay([leader], [follower]);
        yield* nemesis.sleep(700);
        nemesis.heal();
        nemesis.hold([leader], [follower], ['MsgSnap']);
        yield* nemesis.sleep(300);
        nemesis.partitionOneWay([follower], [leader], ['MsgAppResp']);
        nemesis.release([leader], [follower]);
        yield* nemesis.sleep(300);
        nemesis.heal();
      },
    },
    seed: '1',
    hunt: ['long-way-back'],
  },
};

export const raftLogBugs: readonly InjectedBug[] = [
  commitEarlierTerm,
  respondBeforeFsync,
  selfCountedAtAppend,
  hardstateBeforeSnapshotRecord,
  pageCountsAsAll,
  heartbeatCommitUnclipped,
  snapshotLeftByAckOnly,
];
