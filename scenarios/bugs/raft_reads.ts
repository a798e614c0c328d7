/** Bugs of reads that rest on raft, and of locks that rest on reads: answers from the past. */
import { etcd } from '../../sim/services/etcd/service.ts';
import { nsPerMs } from '../../core/limits.ts';
import type { Script } from '../../sim/world/script.ts';
import { judgeLock, lockWorkload } from '../workloads/recipes_lock.ts';
import type { PlantedBug } from './planted_bug.ts';
import { key, oneRegister } from './steps.ts';

const localReads: PlantedBug = {
  id: 'local-reads',
  code: 'J1',
  source: 'Jepsen 2014',
  versions: 'etcd 0.4 (2014), by default',
  title: 'Reads are answered from the member’s own state',
  cause:
    'A member answers a read from what it has applied, without asking whether anybody leads. It may lag behind, or sit on the wrong side of a partition and not know that the others go on without it. etcd still offers such reads, but only to those who ask for them (serializable).',
  guarantee:
    'A read sees every write that was acknowledged before it began (etcd API, strict serializability).',
  check: 'history/linearizability',
  missed: 'Every member agrees in the end, and every read returns something that was once written.',
  lesson: 'A read is a question to the cluster, not to a member.',
  script: {
    schedule: ['A follower is cut off from the other members, not from its client.'],
    scenario: {
      name: 'bug-local-reads',
      description: 'A follower is cut off from the others while its client reads what theirs write.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 6,
      durationMs: 2500,
      workload: oneRegister(3),
      *nemesis(story) {
        yield* story.untilLeader();
        yield* story.sleep(500);
        const [follower = 1] = story.followers();
        story.isolate(follower);
      },
      sometimes: [],
    },
    seed: '3',
    hunt: ['minority-partition', 'leader-isolated'],
  },
};

const readBeforeCommit: PlantedBug = {
  id: 'read-before-commit',
  code: 'R4',
  source: 'etcd #7331',
  versions: 'etcd 3.1 before its release',
  title: 'A new leader answers reads too early',
  cause:
    'A new leader has every committed entry in its log, but it does not know yet how far the log is committed: its commit index may lie behind what its predecessor told clients. With this bug it confirms reads at that index before an entry of its own term is committed, so they see the state before the last acknowledged writes.',
  guarantee: 'A read sees every write that was acknowledged before it began (Raft thesis 6.4).',
  check: 'history/linearizability',
  missed: 'The state machine is right on every member; only the moment of the answer is wrong.',
  lesson: 'A new leader knows what is in its log, not yet how much of it is committed.',
  script: {
    schedule: [
      'The leader is cut off just when the last write is committed, and its client told: the others have the entry, but do not know that it is.',
      'Their acknowledgements to each other are kept back: the next leader can’t commit an entry of its own term, but is answered when it asks whether it leads.',
    ],
    scenario: {
      name: 'bug-read-before-commit',
      description:
        'The leader is cut off before it could tell how far the log is committed, and its successor hears no acknowledgement for a while.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 6,
      durationMs: 6000,
      links: { delayMinNs: 20 * nsPerMs, delayMeanNs: 0, reorderPer10k: 0 },
      workload: oneRegister(1),
      *nemesis(story) {
        const leader = yield* story.untilLeader();
        yield* story.sleep(1000);
        const left = story.others(leader);
        const isAhead = (): boolean =>
          left.every((member) => story.commitIndex(member) < story.commitIndex(leader));
        yield* story.until(isAhead, 1000);
        // What was just committed is in the others’ logs; that it is committed does not get to them.
        story.isolate(leader);
        story.hold(left, left, ['MsgAppResp']);
        yield* story.untilLeader(4000, leader);
        yield* story.sleep(500);
        story.heal();
      },
      sometimes: [],
    },
    seed: '2',
    hunt: ['crash-storm'],
  },
};

/** Nobody reads between these times, in ms of the run: until then one leader, from then on two. */
const quietMs = [2150, 2700] as const;

/** The second leader is there. */
const writesFromMs = 2400;

const readContextByBytes: PlantedBug = {
  id: 'read-context-by-bytes',
  code: 'R3',
  source: 'etcd #20418',
  versions: 'etcd up to 3.6.2',
  title: 'An old answer confirms a new read',
  cause:
    'A leader makes sure that it still leads by heartbeats that carry a context, and takes an answer with that context, and with it all reads that were asked before, for confirmed. With this bug the context is the bytes that the asker chose. A request that comes twice, because it was asked again or the network doubled it, waits twice under the same bytes: an answer to the heartbeats of the first time, given when the leader still was one, confirms the second, and every read that came between them.',
  guarantee:
    'A read is answered only when a quorum has confirmed the leader after the read began (Raft thesis 6.4).',
  check: 'history/linearizability',
  missed:
    'No log and no state is wrong anywhere, and the deposed leader steps down by itself a moment later.',
  lesson: 'An answer must name the question it belongs to, not one that looks the same.',
  script: {
    schedule: [
      'One follower’s answers to heartbeats are kept back; the other one’s confirm the reads that it asks for.',
      'Then nothing reaches the leader any more. It hands over to the first, and does not hear that it has.',
      'The new leader’s clients write; the old leader’s client reads.',
      'The last question of the second follower comes to the old leader once more, then the answers that were kept back.',
    ],
    scenario: {
      name: 'bug-read-context-by-bytes',
      description:
        'A leader that is not one any more is asked a read again, and hears an old answer to the heartbeats of the first time.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 6,
      durationMs: 4000,
      /** The first three read, each at a member of its own; the others write. */
      *workload(client): Script {
        const nowMs = function* () {
          return (yield* client.etcd.now()) / 1_000_000;
        };
        const reads = client.number <= 3;
        if (!reads) yield* client.sleep(writesFromMs);
        for (let written = 1; ; written++) {
          yield* client.sleep(1 + client.random.below(25));
          const atMs = yield* nowMs();
          if (!reads) yield* client.put(key, `c${client.number}.${written}`);
          else if (atMs < quietMs[0] || atMs > quietMs[1]) yield* client.get(key);
        }
      },
      *nemesis(story) {
        yield* story.sleep(2000);
        const leader = story.leader();
        const [asker = 1, other = 1] = story.followers();
        // The asker's answers confirm the reads; the other's are kept.
        story.hold([other], [leader], ['MsgHeartbeatResp']);
        yield* story.sleep(200);
        story.hold([asker, other], [leader]);
        // It hands over, and does not hear that it has.
        story.ask('moveLeader', other, leader);
        yield* story.sleep(700);
        story.repeat([asker], [leader], 'MsgReadIndex');
        yield* story.sleep(5);
        story.letThrough([other], [leader], { only: ['MsgHeartbeatResp'] });
        yield* story.sleep(100);
        story.heal();
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['one-kind-of-message'],
  },
};

const leaseReads: PlantedBug = {
  id: 'lease-reads',
  code: 'R5',
  source: 'Raft thesis 6.4.1; etcd raft: ReadOnlyLeaseBased',
  versions: 'an option of etcd’s raft that etcd itself does not use',
  title: 'A leader trusts its clock when it answers reads',
  cause:
    'A leader that heard from a quorum lately answers reads without asking again, since the others wait at least an election timeout before they elect another. That counts ticks on two clocks, from two beginnings: a leader whose process stands still, whose clock is slow, or who looks for its quorum only now and then, believes in a lease that is over for everybody else, and answers with what was true before its successor’s writes.',
  guarantee:
    'A read sees every write that was acknowledged before it began (etcd API, strict serializability).',
  check: 'raft/read-index',
  missed:
    'On healthy machines it is right every time, and faster; a benchmark can’t tell it from the right one.',
  lesson: 'A lease is a bet on clocks; a process can stand still between looking at one and answering.',
  script: {
    schedule: [
      'The leader is cut off from the other members, not from its client; they elect another while its lease lasts.',
    ],
    scenario: {
      name: 'bug-lease-reads',
      description:
        'The leader is cut off from the others, not from its clients; another one is elected before its lease ends.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 6,
      durationMs: 5000,
      workload: oneRegister(3),
      *nemesis(story) {
        const old = yield* story.untilLeader();
        yield* story.sleep(500);
        story.isolate(old);
      },
      sometimes: [],
    },
    seed: '7',
    hunt: ['leader-isolated'],
  },
};

const leaseWithoutCheckQuorum: PlantedBug = {
  id: 'lease-without-check-quorum',
  code: 'R5',
  source: 'etcd raft: ReadOnlyLeaseBased requires CheckQuorum',
  versions: 'etcd’s raft before the configuration refused it',
  title: 'Reads by lease from a leader that never asks who still follows',
  cause:
    'Reads by lease rest on a leader that steps down when it has not heard from a quorum for an election timeout. Without that check the lease has no end: a leader that is cut off goes on answering its clients from its own state for as long as the partition lasts, while the others elect another and go on writing.',
  guarantee:
    'A read sees every write that was acknowledged before it began (etcd API, strict serializability).',
  check: 'history/linearizability',
  missed:
    'All clients of the cut-off leader get answers at once; that looks like availability, not like a fault.',
  lesson:
    'An optimisation brings its precondition with it; refuse the configuration that has one without the other.',
  script: {
    schedule: ['The leader is cut off from the other members, not from its client, and never finds out.'],
    scenario: {
      name: 'bug-lease-without-check-quorum',
      description: 'The leader is cut off with its client, which goes on reading what it last knew.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 6,
      durationMs: 5000,
      workload: oneRegister(3),
      *nemesis(story) {
        const old = yield* story.untilLeader();
        yield* story.sleep(500);
        story.isolate(old);
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['leader-isolated'],
  },
};

const singletonReadsEarly: PlantedBug = {
  id: 'singleton-reads-early',
  code: 'B13',
  source: 'etcd raft: reads of a cluster of one',
  versions: 'etcd’s raft up to 3.4',
  title: 'The only member answers reads before it knows its own log',
  cause:
    'Who is the only voter needs nobody’s confirmation, so its reads take a short cut. With this bug the short cut also leaves out the question whether an entry of the term is committed. After a restart the commit index is as old as the last hard state on the disk: until the new term’s first entry is stored, the reads see the state before the last acknowledged writes.',
  guarantee:
    'A read sees every write that was acknowledged before it began (etcd API, strict serializability).',
  check: 'history/linearizability',
  missed: 'The write is not lost: it is in the log, and a moment later every read shows it.',
  lesson: 'Being alone spares the asking, not the knowing.',
  script: {
    schedule: [
      'The only member loses power with a write that is acknowledged, and committed only in memory.',
      'It starts again on a slow disk: its term’s first entry takes its time.',
    ],
    scenario: {
      name: 'bug-singleton-reads-early',
      description:
        'The only member loses power after a write, and is read again while its slow disk opens the next term.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 2,
      durationMs: 7000,
      workload: oneRegister(1),
      *nemesis(story) {
        yield* story.untilLeader();
        yield* story.sleep(500);
        story.crash(1, 'drop');
        story.slowDisk(1, { syncMinMs: 700, syncMeanMs: 0 });
        yield* story.sleep(50);
        story.restart(1);
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['all-alone'],
  },
};

const lockWithoutRecheck: PlantedBug = {
  id: 'lock-without-recheck',
  code: 'J2',
  source: 'Jepsen 2020 (etcd 3.4.3)',
  versions: 'clientv3/concurrency up to 3.4.3',
  title: 'Who waited for a lock takes it without looking at its own key',
  cause:
    'Whoever wants the lock puts a key attached to its lease, then waits until nobody’s key is before its own. With this bug it believes to hold the lock as soon as the last key before it is gone. But its own lease may have ended while it waited, and its own key with it: somebody who came later is first, too, and two hold the lock.',
  guarantee:
    'While a holder’s session is alive nobody else is told to hold the lock (etcd: concurrency.Mutex).',
  check: 'lock/single-holder',
  missed:
    'etcd did everything right: each request is linearizable, each lease ended in its time. Only the lock’s users are harmed.',
  lesson: 'What was true before the wait has to be looked at again after it.',
  script: {
    schedule: [
      'A client that has put its key into the line, and asks who is before it, is cut off for longer than its lease.',
      'The cut heals: nobody is before it, nor is it there itself.',
    ],
    scenario: {
      name: 'bug-lock-without-recheck',
      description:
        'Clients take turns with a lock; one is cut off while it asks whether anybody is before it, until its own lease has ended.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 3,
      durationMs: 9000,
      links: { delayMinNs: 60 * nsPerMs, delayMeanNs: 0 },
      workload: lockWorkload(),
      *nemesis(story) {
        yield* story.untilLeader();
        yield* story.sleep(2000);
        story.cutOffClient(1);
        yield* story.sleep(4000);
        story.heal();
      },
      sometimes: [],
      check: judgeLock,
    },
    seed: '14',
    hunt: ['recipe-lock'],
  },
};

export const raftReadsBugs: readonly PlantedBug[] = [
  localReads,
  readBeforeCommit,
  readContextByBytes,
  leaseReads,
  leaseWithoutCheckQuorum,
  singletonReadsEarly,
  lockWithoutRecheck,
];
