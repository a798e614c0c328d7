/** Injected bugs that cause stale reads in Raft's read paths, and one bug in the lock recipe. */
import { etcd } from '../../sim/services/etcd/service.ts';
import { bytes } from '../../core/client/keys.ts';
import { joinWaitQueue, type Ownership, waitUntilFirst } from '../../core/client/recipes/lock.ts';
import type { RecipeResult } from '../../core/client/recipes/attempt.ts';
import type { Session } from '../../core/client/recipes/session.ts';
import type { Task } from '../../core/client/api.ts';
import { nsPerMs } from '../../core/limits.ts';
import type { Script } from '../../sim/world/script.ts';
import { checkLockRecipe, lockName, lockParts, lockWorkload } from '../workloads/recipes_lock.ts';
import { pinned } from '../workloads/pinned.ts';
import type { InjectedBug } from './injected_bug.ts';
import { key, oneRegister, servingMs } from './steps.ts';
import { untilMs } from '../workloads/timetable.ts';

const localReads: InjectedBug = {
  id: 'local-reads',
  code: 'J1',
  source: 'Jepsen 2014',
  versions: 'etcd 0.4 (2014), in its default read mode',
  title: 'Reads are served from local state',
  cause:
    'With this bug, a member serves a read from its own applied state without contacting the leader. The result is stale if the member is lagging, or is on the minority side of a partition while the majority keeps writing. etcd still offers such reads, but only if the client asks for them (serializable reads).',
  guarantee:
    'A read sees every write that was acknowledged before it began (etcd API, strict serializability).',
  check: 'history/linearizability',
  missed: 'All members converge eventually, and every read returns a value that was once written.',
  lesson: 'In etcd, a linearizable read involves a quorum, not just one member.',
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
    },
    seed: '3',
    hunt: ['minority-partition', 'leader-isolated'],
  },
};

const readBeforeCommit: InjectedBug = {
  id: 'read-before-commit',
  code: 'R4',
  source: 'etcd #7331',
  versions: 'pre-release versions of etcd 3.1',
  title: 'A new leader serves reads too early',
  cause:
    'A new leader has every committed entry in its log, but may not know yet that the last ones are committed: its commit index can be lower than its predecessor’s. It finds out by committing an entry from its own term. With this bug it serves reads before that, at its outdated commit index, so the reads miss the last acknowledged writes.',
  guarantee: 'A read sees every write that was acknowledged before it began (Raft thesis 6.4).',
  check: 'history/linearizability',
  missed: 'Every member’s state machine is correct. The only error is that the leader responded too early.',
  lesson: 'A new leader knows what is in its log, not yet how much of it is committed.',
  script: {
    schedule: [
      'The leader is partitioned just after it commits and acknowledges a write. The followers have the entry, but do not know that it is committed.',
      'The followers’ append acknowledgements are delayed. The next leader therefore cannot commit an entry from its own term, but heartbeat responses still confirm its leadership, which lets it serve reads.',
    ],
    scenario: {
      name: 'bug-read-before-commit',
      description:
        'The leader is partitioned before it sends its latest commit index, and its successor receives no acknowledgements for a while.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 6,
      durationMs: 6000,
      links: { delayMinNs: 20 * nsPerMs, delayMeanNs: 0, reorderPer10k: 0 },
      workload: pinned(oneRegister(1)),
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
    },
    seed: '2',
    hunt: ['crash-storm'],
  },
};

/**
 * No client reads between these two times. Before the interval there is one leader. After it, the deposed
 * leader and its successor both believe that they lead.
 */
const quietMs = [2150, 2700] as const;

/** By this time the second leader is elected. */
const writesFromMs = 2400;

const readContextByBytes: InjectedBug = {
  id: 'read-context-by-bytes',
  code: 'R3',
  source: 'etcd #20418',
  versions: 'etcd 3.4.20 and later, 3.5.0 to 3.5.27, and 3.6.0 to 3.6.8',
  title: 'A stale heartbeat response confirms a new read',
  cause:
    'Before it serves a read, the leader confirms that it is still the leader by sending heartbeats tagged with an id, called the context. Responses from a quorum with that context confirm the read and all reads queued before it. With this bug, the context is a value chosen by the member that requested the read, so a retried or duplicated request is queued again under the same context. A delayed response to the first request’s heartbeats then confirms the second request and every read queued in between, even if the leader has since been deposed.',
  guarantee:
    'A read is served only after a quorum has confirmed the leader since the read began (Raft thesis 6.4).',
  check: 'history/linearizability',
  missed: 'Every log and state machine is correct, and the deposed leader steps down shortly afterwards.',
  lesson: 'Match a response to its request by a unique id, not by content.',
  script: {
    schedule: [
      'The first follower’s heartbeat responses are delayed. The second follower requests reads, and its own heartbeat responses confirm them.',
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
        if (!reads) yield* untilMs(client, writesFromMs);
        for (let written = 1; ; written++) {
          yield* client.sleep(1 + client.random.below(25));
          const atMs = yield* nowMs();
          if (!reads) yield* client.put(key, `c${client.number}.${written}`);
          else if (atMs < quietMs[0] || atMs > quietMs[1]) yield* client.get(key);
        }
      },
      *nemesis(nemesis) {
        yield* untilMs(nemesis, 2000);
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
    },
    seed: '1',
    hunt: ['one-kind-of-message'],
  },
};

const leaseReads: InjectedBug = {
  id: 'lease-reads',
  code: 'R5',
  source: 'Raft thesis 6.4.1 and the ReadOnlyLeaseBased option of etcd’s raft library',
  versions: 'users of that option (etcd itself does not use it)',
  title: 'A leader relies on its clock to serve reads',
  cause:
    'With lease-based reads, a leader that recently heard from a quorum serves reads without contacting the followers again. It assumes that it holds a lease on leadership, because followers wait at least an election timeout before they elect a new leader. But the leader and the followers measure that timeout on different clocks and from different starting points. If the leader is paused, has a slow clock or checks its quorum only periodically, it can still trust its lease after a new leader is elected, and return data that misses the new leader’s writes.',
  guarantee:
    'A read sees every write that was acknowledged before it began (etcd API, strict serializability).',
  check: 'raft/read-index',
  missed:
    'On healthy machines, lease-based reads are always correct, and faster than quorum reads. A benchmark cannot detect the bug.',
  lesson: 'A lease depends on clocks, and a process can be paused between reading the clock and responding.',
  script: {
    schedule: [
      'The leader is partitioned from the other members, but not from its client. The other members elect a new leader while the old leader still considers its lease valid.',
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
    },
    seed: '7',
    hunt: ['leader-isolated'],
  },
};

const leaseWithoutCheckQuorum: InjectedBug = {
  id: 'lease-without-check-quorum',
  code: 'R5',
  source: 'the rule in etcd’s raft library that ReadOnlyLeaseBased requires CheckQuorum',
  versions: 'versions of etcd’s raft library that did not yet reject this configuration',
  title: 'Lease-based reads without CheckQuorum',
  cause:
    'With lease-based reads, the leader serves reads without contacting the followers. That is safe only with CheckQuorum, which makes a leader step down when it has not heard from a quorum for an election timeout. Without CheckQuorum, a partitioned leader serves stale reads from its own state for as long as the partition lasts, while the other members elect a new leader and keep writing.',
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
    },
    seed: '1',
    hunt: ['leader-isolated'],
  },
};

const singletonReadsEarly: InjectedBug = {
  id: 'singleton-reads-early',
  code: 'B13',
  source: 'the read path for single-member clusters in etcd’s raft library',
  versions: 'etcd’s raft library up to 3.4',
  title: 'A single member serves reads before it knows its commit index',
  cause:
    'In a single-member cluster, the leader needs no confirmation from other members, so its reads take a fast path. With this bug, the fast path also skips the check that an entry from the current term is committed. After a restart, the member starts with the commit index that it last saved to disk, which can be outdated. Until it commits the first entry of its new term, its reads miss the last acknowledged writes.',
  guarantee:
    'A read sees every write that was acknowledged before it began (etcd API, strict serializability).',
  check: 'history/linearizability',
  missed: 'The write is not lost: it is in the log, and shortly afterwards every read returns it.',
  lesson:
    'A single member can serve reads without a quorum round trip, but must still commit an entry in its own term first.',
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
    },
    seed: '1',
    hunt: ['all-alone'],
  },
};

/** By this time the first client has joined the lock's queue. */
const queuedMs = servingMs + 1000;

/** Takes the lock in the two steps of `Mutex.lock`, and waits for the partition between them. */
function* lockInTwoSteps(session: Session): Task<RecipeResult<Ownership>> {
  const prefix = bytes(`${lockName}/`);
  const nowNs = yield* session.client.now();
  const untilNs = nowNs + 10_000 * nsPerMs;
  const joined = yield* joinWaitQueue(session, prefix, bytes(''), untilNs);
  if (joined.status !== 'ok') return joined;
  if (nowNs < queuedMs * nsPerMs) yield* session.client.sleep(queuedMs - nowNs / nsPerMs);
  return yield* waitUntilFirst(session, prefix, joined.value, untilNs);
}

const lockWithoutRecheck: InjectedBug = {
  id: 'lock-without-recheck',
  code: 'J2',
  source: 'Jepsen 2020 (etcd 3.4.3)',
  versions: 'etcd’s Go package clientv3/concurrency, up to 3.4.3',
  title: 'A waiter takes the lock without rechecking its own key',
  cause:
    'To acquire an etcd lock, a client puts a key under the lock’s prefix, attached to the client’s lease, and waits until no older key exists under that prefix. With this bug, the client assumes that it holds the lock as soon as the last older key is gone. But its own lease may have expired during the wait, which deletes its key. The next client then also finds no older key, and both clients believe that they hold the lock.',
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
      durationMs: 11_000,
      workload: (client) =>
        lockWorkload(client.number === 1 ? { ...lockParts, lock: lockInTwoSteps } : lockParts)(client),
      *nemesis(nemesis) {
        yield* untilMs(nemesis, queuedMs);
        nemesis.partitionClient(1);
        yield* nemesis.sleep(4000);
        nemesis.heal();
      },
      check: checkLockRecipe,
    },
    seed: '1',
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
