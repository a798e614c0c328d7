/** Injected bugs that cause stale reads, in Raft's read paths and in the lock recipe built on them. */
import { etcd } from '../../sim/services/etcd/service.ts';
import { nsPerMs } from '../../core/limits.ts';
import type { Script } from '../../sim/world/script.ts';
import { checkLockRecipe, lockWorkload } from '../workloads/recipes_lock.ts';
import type { InjectedBug } from './injected_bug.ts';
import { key, oneRegister } from './steps.ts';

const localReads: InjectedBug = {
  id: 'local-reads',
  code: 'J1',
  source: 'Jepsen 2014',
  versions: 'etcd 0.4 (2014), by default',
  title: 'Reads are served from local state',
  cause:
    'A member serves a read from its applied state without contacting the leader. It may be lagging, or on the minority side of a partition while the others keep writing. etcd still offers such reads, but only on request (serializable reads).',
  guarantee:
    'A read sees every write that was acknowledged before it began (etcd API, strict serializability).',
  check: 'history/linearizability',
  missed: 'All members converge eventually, and every read returns a value that was once written.',
  lesson: 'A linearizable read must involve a quorum, not just one member.',
  script: {
    schedule: ['A follower is partitioned from the other members, but not from its client.'],
    scenario: {
      name: 'bug-local-reads',
      description:
        'A follower is partitioned from the other members while its client reads a key that other clients write.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 6,
      durationMs: 2500,
      workload: oneRegister(3),
      *nemesis(nemesis) {
        yield* nemesis.untilLeader();
        yield* nemesis.sleep(500);
        const [follower = 1] = nemesis.followers();
        nemesis.isolate(follower);
      },
      sometimes: [],
    },
    seed: '3',
    hunt: ['minority-partition', 'leader-isolated'],
  },
};

const readBeforeCommit: InjectedBug = {
  id: 'read-before-commit',
  code: 'R4',
  source: 'etcd #7331',
  versions: 'etcd 3.1 before its release',
  title: 'A new leader serves reads too early',
  cause:
    'A new leader has every committed entry in its log, but its commit index may be lower than what its predecessor acknowledged. With this bug it serves reads at that index before it has committed an entry from its own term, so the reads miss the last acknowledged writes.',
  guarantee: 'A read sees every write that was acknowledged before it began (Raft thesis 6.4).',
  check: 'history/linearizability',
  missed: 'Every state machine is correct. Only the timing of the response is wrong.',
  lesson: 'A new leader knows what is in its log, not yet how much of it is committed.',
  script: {
    schedule: [
      'The leader is partitioned just after it commits and acknowledges a write. The followers have the entry, but do not know that it is committed.',
      'Their append acknowledgements are delayed. The next leader cannot commit an entry from its own term, but its heartbeats still confirm its leadership.',
    ],
    scenario: {
      name: 'bug-read-before-commit',
      description:
        'The leader is partitioned before it sends its latest commit index, and its successor receives no acknowledgements for a while.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 6,
      durationMs: 6000,
      links: { delayMinNs: 20 * nsPerMs, delayMeanNs: 0, reorderPer10k: 0 },
      workload: oneRegister(1),
      *nemesis(nemesis) {
        const leader = yield* nemesis.untilLeader();
        yield* nemesis.sleep(1000);
        const left = nemesis.others(leader);
        const isAhead = (): boolean =>
          left.every((member) => nemesis.commitIndex(member) < nemesis.commitIndex(leader));
        yield* nemesis.until(isAhead, 1000);
        // The followers have the newly committed entry, but never receive the new commit index.
        nemesis.isolate(leader);
        nemesis.hold(left, left, ['MsgAppResp']);
        yield* nemesis.untilLeader(4000, leader);
        yield* nemesis.sleep(500);
        nemesis.heal();
      },
      sometimes: [],
    },
    seed: '2',
    hunt: ['crash-storm'],
  },
};

/** No client reads in this interval of simulated time. There is one leader before it and two after it. */
const quietMs = [2150, 2700] as const;

/** By this time the second leader is elected. */
const writesFromMs = 2400;

const readContextByBytes: InjectedBug = {
  id: 'read-context-by-bytes',
  code: 'R3',
  source: 'etcd #20418',
  versions: 'etcd up to 3.6.2',
  title: 'A stale heartbeat response confirms a new read',
  cause:
    'The leader confirms its leadership with heartbeats that carry a context. A quorum of responses with that context confirms the read and all earlier ones. With this bug the context is the bytes chosen by the requester, so a retried or duplicated request is queued twice under the same context. A delayed response to the first round, sent while the leader was still valid, then confirms the second request and every read queued in between.',
  guarantee:
    'A read is served only after a quorum has confirmed the leader since the read began (Raft thesis 6.4).',
  check: 'history/linearizability',
  missed: 'Every log and state machine is correct, and the deposed leader steps down shortly afterwards.',
  lesson: 'Match a response to its request by a unique id, not by content.',
  script: {
    schedule: [
      'One follower’s heartbeat responses are delayed. The second follower’s responses confirm its own reads.',
      'Then no messages reach the leader. It transfers leadership to the first follower and never learns the outcome.',
      'The new leader’s clients write; the old leader’s client reads.',
      'The old leader receives a duplicate of the second follower’s last read request, then the delayed responses.',
    ],
    scenario: {
      name: 'bug-read-context-by-bytes',
      description:
        'A deposed leader receives a duplicate read request, then a stale response to the original heartbeats.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 6,
      durationMs: 4000,
      /** Clients 1 to 3 read, each from a different member. The others write. */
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
      *nemesis(nemesis) {
        yield* nemesis.sleep(2000);
        const leader = nemesis.leader();
        const [requester = 1, other = 1] = nemesis.followers();
        // The requester's heartbeat responses confirm the reads. The other follower's responses are held.
        nemesis.hold([other], [leader], ['MsgHeartbeatResp']);
        yield* nemesis.sleep(200);
        nemesis.hold([requester, other], [leader]);
        // The leader transfers leadership and never learns that the transfer succeeded.
        nemesis.sendAdmin('moveLeader', other, leader);
        yield* nemesis.sleep(700);
        nemesis.repeat([requester], [leader], 'MsgReadIndex');
        yield* nemesis.sleep(5);
        nemesis.letThrough([other], [leader], { only: ['MsgHeartbeatResp'] });
        yield* nemesis.sleep(100);
        nemesis.heal();
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['one-kind-of-message'],
  },
};

const leaseReads: InjectedBug = {
  id: 'lease-reads',
  code: 'R5',
  source: 'Raft thesis 6.4.1; etcd raft: ReadOnlyLeaseBased',
  versions: 'an option of etcd’s raft that etcd itself does not use',
  title: 'A leader relies on its clock to serve reads',
  cause:
    'A leader that recently had contact with a quorum serves reads without another round trip, because followers wait at least an election timeout before they elect a new leader. This compares two clocks with different starting points. If the leader is paused, has a slow clock or checks its quorum only periodically, it can rely on a lease that has expired for the others, and return data from before its successor’s writes.',
  guarantee:
    'A read sees every write that was acknowledged before it began (etcd API, strict serializability).',
  check: 'raft/read-index',
  missed: 'On healthy machines it is always correct, and faster. A benchmark cannot detect the bug.',
  lesson: 'A lease depends on clocks, and a process can be paused between reading the clock and responding.',
  script: {
    schedule: [
      'The leader is partitioned from the other members, but not from its client. They elect a new leader while its lease is still valid.',
    ],
    scenario: {
      name: 'bug-lease-reads',
      description:
        'The leader is partitioned from the other members, but not from its clients. A new leader is elected before its lease expires.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 6,
      durationMs: 5000,
      workload: oneRegister(3),
      *nemesis(nemesis) {
        const old = yield* nemesis.untilLeader();
        yield* nemesis.sleep(500);
        nemesis.isolate(old);
      },
      sometimes: [],
    },
    seed: '7',
    hunt: ['leader-isolated'],
  },
};

const leaseWithoutCheckQuorum: InjectedBug = {
  id: 'lease-without-check-quorum',
  code: 'R5',
  source: 'etcd raft: ReadOnlyLeaseBased requires CheckQuorum',
  versions: 'etcd’s raft before it rejected this configuration',
  title: 'Lease-based reads without CheckQuorum',
  cause:
    'Lease-based reads require the leader to step down after an election timeout without contact with a quorum. Without that check the lease never expires. A partitioned leader serves reads from its own state for as long as the partition lasts, while the others elect a new leader and keep writing.',
  guarantee:
    'A read sees every write that was acknowledged before it began (etcd API, strict serializability).',
  check: 'history/linearizability',
  missed:
    'The partitioned leader’s clients get immediate responses, which looks like availability rather than a bug.',
  lesson: 'Reject a configuration that enables an optimization without its precondition.',
  script: {
    schedule: [
      'The leader is partitioned from the other members, but not from its client, and never notices.',
    ],
    scenario: {
      name: 'bug-lease-without-check-quorum',
      description: 'The leader is partitioned together with its client, which keeps reading stale data.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 6,
      durationMs: 5000,
      workload: oneRegister(3),
      *nemesis(nemesis) {
        const old = yield* nemesis.untilLeader();
        yield* nemesis.sleep(500);
        nemesis.isolate(old);
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['leader-isolated'],
  },
};

const singletonReadsEarly: InjectedBug = {
  id: 'singleton-reads-early',
  code: 'B13',
  source: 'etcd raft: reads in a single-member cluster',
  versions: 'etcd’s raft up to 3.4',
  title: 'A single member serves reads before it knows its commit index',
  cause:
    'The only voter needs no confirmation from others, so its reads take a fast path. With this bug the fast path also skips the check that an entry from the current term is committed. After a restart, the commit index is that of the last hard state on disk. Until the new term’s first entry is stored, reads miss the last acknowledged writes.',
  guarantee:
    'A read sees every write that was acknowledged before it began (etcd API, strict serializability).',
  check: 'history/linearizability',
  missed: 'The write is not lost: it is in the log, and shortly afterwards every read returns it.',
  lesson: 'A single member can skip the quorum round trip, but not the commit in its own term.',
  script: {
    schedule: [
      'The only member loses power after acknowledging a write. The new commit index was only in memory.',
      'It restarts with a slow disk, so the first entry of its new term takes a while to commit.',
    ],
    scenario: {
      name: 'bug-singleton-reads-early',
      description:
        'The only member loses power after a write, and receives reads while its slow disk stores the first entry of the next term.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 2,
      durationMs: 7000,
      workload: oneRegister(1),
      *nemesis(nemesis) {
        yield* nemesis.untilLeader();
        yield* nemesis.sleep(500);
        nemesis.crash(1, 'drop');
        nemesis.slowDisk(1, { syncMinMs: 700, syncMeanMs: 0 });
        yield* nemesis.sleep(50);
        nemesis.restart(1);
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['all-alone'],
  },
};

const lockWithoutRecheck: InjectedBug = {
  id: 'lock-without-recheck',
  code: 'J2',
  source: 'Jepsen 2020 (etcd 3.4.3)',
  versions: 'clientv3/concurrency up to 3.4.3',
  title: 'A waiter takes the lock without rechecking its own key',
  cause:
    'To acquire the lock, a client puts a key attached to its lease and waits until no older key exists. With this bug it assumes that it holds the lock as soon as the last older key is gone. But its own lease may have expired during the wait, deleting its key. A later client then also finds no older key, and both hold the lock.',
  guarantee:
    'While the holder’s session is alive, no other client acquires the lock (etcd: concurrency.Mutex).',
  check: 'lock/single-holder',
  missed:
    'etcd itself is correct: every request is linearizable and every lease expires on time. Only users of the lock are affected.',
  lesson: 'Recheck your preconditions after every wait.',
  script: {
    schedule: [
      'A client puts its key in the lock queue, then is partitioned for longer than its TTL while it looks for older keys.',
      'The partition heals. No older key exists, but the client’s own key is gone too.',
    ],
    scenario: {
      name: 'bug-lock-without-recheck',
      description:
        'Clients take turns holding a lock. One is partitioned while it waits, until its lease expires.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 3,
      durationMs: 9000,
      links: { delayMinNs: 60 * nsPerMs, delayMeanNs: 0 },
      workload: lockWorkload(),
      *nemesis(nemesis) {
        yield* nemesis.untilLeader();
        yield* nemesis.sleep(2000);
        nemesis.partitionClient(1);
        yield* nemesis.sleep(4000);
        nemesis.heal();
      },
      sometimes: [],
      check: checkLockRecipe,
    },
    seed: '14',
    hunt: ['recipe-lock'],
  },
};

export const raftReadsBugs: readonly InjectedBug[] = [
  localReads,
  readBeforeCommit,
  readContextByBytes,
  leaseReads,
  leaseWithoutCheckQuorum,
  singletonReadsEarly,
  lockWithoutRecheck,
];
