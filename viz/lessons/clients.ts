/** Lessons on what clients can rely on: reads, leases and the storage quota. */
import { formatAssignment, formatValue, type Operation, Status } from '../model/operations.ts';
import type { RunModel } from '../model/run_model.ts';
import { t } from '../model/text.ts';
import { lockPause } from './experiments/lock_pause.ts';
import { readMode } from './experiments/read_mode.ts';
import {
  begins,
  between,
  count,
  delivered,
  injected,
  event,
  type EventFinder,
  itsReturn,
  type Lesson,
  nameOf,
  nsOf,
  operationOf,
  returns,
  sent,
  thereafter,
  laneNameAt,
} from './lesson.ts';

// --- Lesson: reads with and without ReadIndex

const stale: EventFinder = returns(({ illegal }) => illegal !== null);
const isRead = ({ method }: Operation): boolean => method === 'get';

/**
 * Finds the next read that does not succeed. In this lesson, that is a read sent to the partitioned member.
 */
const failedRead: EventFinder = (run, after) => {
  const find = begins(isRead);
  for (let at = find(run, after); at >= 0; at = find(run, at))
    if ((operationOf(run, at)?.status ?? Status.ok) !== Status.ok) return at;
  return -1;
};

/**
 * Returns the violation that reports the first stale read after the partition. The verdict may list several
 * violations, because the injected bug also causes other stale reads.
 */
function violationOf(run: RunModel): RunModel['info']['verdict']['violations'][number] | undefined {
  const read = operationOf(run, thereafter(injected('partition'), stale)(run, -1));
  return run.info.verdict.violations.find(({ operations: [first] }) => first === read?.id);
}

/** Returns the stale read of that violation, and the write that had returned before the read began. */
function contradiction(run: RunModel): Record<'read' | 'write', Operation | undefined> {
  const named = (violationOf(run)?.operations ?? []).flatMap((id) => run.operations.byId(id) ?? []);
  const read = named.find(isRead);
  const missed = (other: Operation): boolean =>
    !isRead(other) &&
    other.endNs < (read?.startNs ?? 0) &&
    other.request['value'] !== read?.response['value'];
  return { read, write: named.find(missed) };
}

const valueRead = (read: Operation | undefined): string => formatValue(read?.response['value']);

export const readIndex: Lesson = {
  id: 'read-index',
  experiment: readMode,
  title: 'Reads with and without ReadIndex',
  summary: 'Why a member can’t serve a read from its local state, and what a linearizable read costs.',
  shows: { subjects: ['values', 'reads'], keys: ['x'] },
  runs: [
    { name: 'with the bug', scenario: 'lesson-reads', seed: '9', bugs: ['local-reads'] },
    { name: 'without the bug', scenario: 'lesson-reads', seed: '9' },
  ],
  steps: [
    {
      title: 'A partitioned follower',
      waits: 'a follower to be partitioned',
      when: injected('partition'),
      camera: { beforeMs: 15, afterMs: 8 },
      terms: [
        'A *linearizable* read sees every write that was acknowledged before it began.',
        'Each value of x names its writer and counts that client’s writes: c1.7 is write 7 of c1.',
      ],
      text: 'The program has an injected bug (local-reads): a member serves reads from its local state. Three clients write x, and three read it. Now a follower is partitioned from the other members, but not from its clients.',
      question: {
        prompt: 'A client reads x from that follower. What does the read return?',
        choices: [
          'An error, because it has lost its leader',
          'The value that x had before the partition began',
          'The newest value, after the partition heals',
        ],
        right: 1,
      },
      reveal: stale,
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} reads a stale value`,
      answer: ({ run, at, shown }) =>
        t`${between(run, at, shown)} after the partition, ${laneNameAt(run, shown)} reads x = ${valueRead(operationOf(run, shown))} with the usual latency. Nothing in the response shows that the value is stale.`,
      assert: {
        claim: 'The read succeeded, and no order of the operations explains its result.',
        holds: ({ run, shown }) =>
          operationOf(run, shown)?.status === Status.ok &&
          violationOf(run) !== undefined &&
          !run.info.verdict.passed,
      },
    },
    {
      title: 'The checker’s report',
      waits: 'a replay of that read',
      when: (run) => contradiction(run).read?.invokeEvent ?? -1,
      camera: { beforeMs: 30, afterMs: 25 },
      terms: ['A *checker* is a program that searches a run for a broken guarantee.'],
      text: ({ run }) => {
        const { read, write } = contradiction(run);
        return t`The checker rejects this run. ${nameOf(run, write?.lane ?? 0)} had its write of ${write && formatAssignment(write)} acknowledged. Only then did ${nameOf(run, read?.lane ?? 0)} begin the read that returned the older value ${valueRead(read)}.`;
      },
      question: {
        prompt: 'If the read had begun before that write was acknowledged, would the old value be correct?',
        choices: [
          'Yes: the read could then come before the write',
          'No: a read must see every write that has begun',
          'Only if the leader had served the read itself',
        ],
        right: 0,
      },
      reveal: itsReturn,
      outcome: 'The read missed an earlier write',
      answer:
        'Yes. Two concurrent operations may take effect in either order. But this write was acknowledged before the read began, so the read must see it, whichever member serves it.',
      assert: {
        claim: 'The violation names the read, and a write that returned before the read began.',
        holds: ({ run }) => contradiction(run).write !== undefined,
      },
    },
    {
      title: 'The correct protocol',
      run: 1,
      waits: 'a member to receive a read',
      when: sent('MsgReadIndex'),
      camera: { beforeMs: 4, afterMs: 4 },
      terms: ['*ReadIndex* is Raft’s way to serve a linearizable read.'],
      text: ({ run, at }) =>
        t`This is the same scenario without the bug. ${laneNameAt(run, at)} has received a read of x, and asks the leader which index it must apply before it responds.`,
      question: {
        prompt: 'Can the leader respond immediately?',
        choices: [
          'Yes: a leader always knows the newest commit index',
          'No: it first confirms with a majority that it is the leader',
          'No: it first commits an entry for the read in its log',
        ],
        right: 1,
      },
      reveal: delivered('MsgReadIndexResp'),
      outcome: 'A majority confirms the leader',
      answer: ({ run, at, shown }) =>
        t`The leader sends a round of heartbeats: if a majority still follows it, no other leader can have committed a newer entry. That takes ${between(run, at, shown)} and adds nothing to the log. Then the member waits until it has applied that index, and responds.`,
      assert: {
        claim: 'A follower acknowledged a heartbeat between the ReadIndex request and its response.',
        holds: ({ run, at, shown }) => count(run, delivered('MsgHeartbeatResp'), at, shown) > 0,
      },
    },
    {
      title: 'Partitioned again',
      run: 1,
      waits: 'the same partition',
      when: (run, after) => failedRead(run, injected('partition')(run, after)),
      camera: { beforeMs: 25, afterMs: 40 },
      terms: ['A *serializable* read returns a member’s own copy, like the quick get of the first lesson.'],
      text: 'The follower is partitioned as before, and a client reads x from it.',
      question: {
        prompt: 'What does the read return this time?',
        choices: [
          'The old value, with a warning',
          'No value at all, only an error',
          'The new value, from the leader',
        ],
        right: 1,
      },
      reveal: itsReturn,
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} gets no value`,
      answer: ({ run, at, shown }) =>
        t`The read times out after ${between(run, at, shown)}, because the follower can’t confirm that its state is current. The client can retry on another member. A member that can’t reach a majority gives up availability to stay consistent. A client that accepts stale values can request a serializable read instead.`,
      assert: {
        claim: 'The read returned no value, and the run passed every check.',
        holds: ({ run, at, shown }) =>
          operationOf(run, shown)?.status !== Status.ok &&
          run.info.verdict.passed &&
          nsOf(run, shown) > nsOf(run, at),
      },
    },
  ],
  end: 'In etcd, a linearizable read involves a quorum, not just one member.',
};

// --- Lesson: a lease expires

const succeeded = (method: string) => (operation: Operation) =>
  operation.method === method && operation.status === Status.ok;
const isTransaction = ({ method }: Operation): boolean => method === 'txn';
const renewed = event(
  'return',
  (run, at) =>
    laneNameAt(run, at) === 'c1' &&
    operationOf(run, at)?.method === 'leaseKeepAlive' &&
    operationOf(run, at)?.status === Status.ok,
);
const watchNotified = event('watched', (run, at) => run.trace.arg(at, 2) > 0);

function lastRenewal(run: RunModel): number {
  let last = -1;
  for (let at = renewed(run, -1); at >= 0; at = renewed(run, at)) last = at;
  return last;
}

export const leaseExpiry: Lesson = {
  id: 'lease',
  experiment: lockPause,
  title: 'A lease expires',
  summary: 'How a key can belong to a client while it is alive, and be released when it fails.',
  shows: { subjects: ['values', 'leases'], keys: ['lock'] },
  runs: [{ name: 'lease', scenario: 'lesson-lease-expiry', seed: '1' }],
  steps: [
    {
      title: 'A key with a lease',
      waits: 'c1 to get its lease',
      when: returns(succeeded('leaseGrant')),
      camera: { beforeMs: 80, afterMs: 60 },
      terms: [
        'A *lease* is a timer in the cluster, and its length is its *TTL*. Its owner *renews* it to start it over.',
        'A *transaction* checks a condition and changes keys in one indivisible step.',
      ],
      text: 'c1 is granted a lease of 2 s. It takes a lock with a transaction, which puts the key “lock” with that lease only if the key does not exist. The key exists as long as the lease does.',
      question: {
        prompt: 'How often does c1 renew a lease of 2 s?',
        choices: [
          'Once, just before the 2 s are over',
          'Three times in those 2 s',
          'Never, while it stays connected',
        ],
        right: 1,
      },
      reveal: thereafter(renewed, renewed),
      outcome: 'c1 keeps renewing its lease',
      answer:
        'It renews every 0.67 s, so if one renewal is lost, the next still arrives in time. An open connection does not keep a lease alive: only a renewal that reaches the leader does.',
      assert: {
        claim: 'Two consecutive renewals are a third of the TTL apart.',
        holds: ({ run, shown }) => {
          const before = renewed(run, returns(succeeded('leaseGrant'))(run, -1));
          const ns = nsOf(run, shown) - nsOf(run, before);
          return ns > 600_000_000 && ns < 800_000_000;
        },
      },
    },
    {
      title: 'c1 is unreachable',
      waits: 'c1 to be partitioned',
      when: injected('partition'),
      camera: { beforeMs: 500, afterMs: 100 },
      terms: ['To *revoke* a lease is to end it and delete its keys.'],
      text: 'c1 is partitioned from every member. c2 watches the key and waits to acquire the lock.',
      question: {
        prompt: 'Which machine decides to delete the key?',
        choices: [
          'Every member, each by its own clock',
          'The leader, through an entry in the log',
          'The member that c1 was last connected to',
        ],
        right: 1,
      },
      reveal: watchNotified,
      outcome: 'The lease and its key are gone',
      answer: ({ run, shown }) =>
        t`The leader tracks the expiry. ${between(run, lastRenewal(run), shown)} after the last renewal, c2 is notified of the deletion: the revocation went through the log, so every member deleted the key at the same revision. A new leader would have started the timer over, so a lease can outlast its TTL.`,
      assert: {
        claim: 'The key was deleted between 2 s and 4 s after the last renewal.',
        holds: ({ run, shown }) => {
          const ns = nsOf(run, shown) - nsOf(run, lastRenewal(run));
          return ns > 2_000_000_000 && ns < 4_000_000_000;
        },
      },
    },
    {
      title: 'c2 takes over',
      waits: 'c2 to take the key',
      when: begins(isTransaction),
      camera: { beforeMs: 900, afterMs: 60 },
      terms: ['A *fencing token* is a number that grows with each new holder of a lock.'],
      text: 'c2 gets a lease of its own, and sends the same transaction: put the key with that lease, only if it does not exist. A plain put would let two waiting clients both take the lock. c1 is still running, but receives no responses.',
      question: {
        prompt: 'What must c1 assume about its lock?',
        choices: [
          'It holds the lock until a member tells it otherwise',
          'It is safe only for 2 s after its last renewal',
          'It holds the lock, because it never released it',
        ],
        right: 1,
      },
      reveal: itsReturn,
      outcome: 'c2 holds the lock, with a lease',
      answer:
        'c1 must count the 2 s from when it sent its last acknowledged renewal, and then stop. c2 now holds the lock, so any later work of c1 would overlap with it. The revision that created the key serves as a fencing token: a store that checks it can reject late writes from c1.',
      assert: {
        claim: 'The transaction of c2 found no key and created it, and c1’s last renewal got no response.',
        holds: ({ run, shown }) => {
          const transaction = operationOf(run, shown);
          const silent = returns(
            (operation) => operation.method === 'leaseKeepAlive' && operation.status === Status.unknown,
          )(run, -1);
          return transaction?.response['succeeded'] === true && silent >= 0 && silent < shown;
        },
      },
    },
  ],
  end: 'A lease frees the lock of a failed client, but can’t stop a client that was only slow. Only a fencing token keeps its late writes out.',
};

// --- Lesson: the storage quota alarm

const isPut = ({ method, key }: Operation): boolean => method === 'put' && key.startsWith('big/');
/** etcd's ErrNoSpace. Its text is part of etcd's API. */
const noSpace = 'etcdserver: mvcc: database space exceeded';
const defragmented = returns(({ method }) => method === 'defragment');
const refused = returns((operation) => isPut(operation) && operation.response['value'] === noSpace);
const stored = returns((operation) => isPut(operation) && operation.status === Status.ok);

export const quotaAlarm: Lesson = {
  id: 'quota',
  title: 'The storage quota alarm',
  summary: 'Why a database with only a few keys can fill up, and how to make it writable again.',
  shows: { subjects: ['quota'] },
  runs: [{ name: 'quota', scenario: 'lesson-quota-alarm', seed: '1' }],
  steps: [
    {
      title: 'Forty keys',
      waits: 'the first write',
      when: stored,
      camera: { beforeMs: 300, afterMs: 300 },
      terms: ['The *quota* is the limit on the size of a member’s database file.'],
      text: 'A client writes 1,000 bytes at a time, to forty keys in turn. One value for each key takes 40 KB in all. Each member limits its database to 160 KB (etcd’s default is 2 GB).',
      question: {
        prompt: 'Will the database ever be full?',
        choices: [
          'No: a new value replaces the old one',
          'Yes: the old values are all kept as well',
          'No: old values go when space is short',
        ],
        right: 1,
      },
      reveal: refused,
      outcome: 'The database is full',
      answer: ({ run, at, shown }) =>
        t`After ${count(run, stored, at - 1, shown)} writes, a put gets the error “database space exceeded”. etcd keeps old revisions so that watches can resume and clients can read past states. An operator or an auto-compaction policy must decide how many to keep.`,
      assert: {
        claim: 'Each of the forty keys was written at least twice before the database was full.',
        holds: ({ run, at, shown }) => count(run, stored, at - 1, shown) > 2 * 40,
      },
    },
    {
      title: 'What still works',
      waits: 'a read',
      when: begins(({ method }) => method === 'range' || method === 'get'),
      camera: { beforeMs: 500, afterMs: 40 },
      terms: ['An *alarm* is a flag that all members share. To *disarm* it is to clear it.'],
      text: 'One member’s rejection has raised an alarm through the log: every member now rejects writes that need space, so the replicas stay identical.',
      question: {
        prompt: 'Do reads work?',
        choices: ['Yes, and so do deletes', 'No: the alarm stops every request', 'Only at the leader'],
        right: 0,
      },
      reveal: itsReturn,
      outcome: 'The read succeeds',
      answer:
        'Reads need no space, and deletes and compactions are needed to recover. The alarm blocks only puts, also within transactions, and new leases.',
      assert: {
        claim: 'The read succeeded.',
        holds: ({ run, shown }) => operationOf(run, shown)?.status === Status.ok,
      },
    },
    {
      title: 'Freeing space',
      waits: 'the keys to be deleted',
      when: begins(({ method }) => method === 'deleteRange'),
      camera: { beforeMs: 300, afterMs: 60 },
      text: 'An operator deletes the keys.',
      question: {
        prompt: 'Is that enough to make the file smaller?',
        choices: [
          'Yes: a delete frees the key’s pages',
          'No: compact, then defragment',
          'No: it takes a compaction, and no more',
        ],
        right: 1,
      },
      reveal: thereafter(defragmented, thereafter(defragmented, defragmented)),
      outcome: 'The files are small again',
      answer:
        'A delete only adds a tombstone at a new revision. Compaction discards old revisions and leaves free pages in the file, and defragmentation then rewrites the file on each member in turn, blocking that member meanwhile.',
      assert: {
        claim: 'The store was compacted before it was defragmented.',
        holds: ({ run, at, shown }) => count(run, returns(succeeded('compact')), at, shown) === 1,
      },
    },
    {
      title: 'Space is available again',
      waits: 'the files to be small',
      when: begins(({ method }) => method === 'alarm'),
      stopsBefore: true,
      camera: { beforeMs: 350, afterMs: 150 },
      text: 'The databases are small now.',
      question: {
        prompt: 'Are writes accepted?',
        choices: [
          'Yes: the alarm ends when there is space',
          'Not until an operator disarms the alarm',
          'Not until every member has been restarted',
        ],
        right: 1,
      },
      reveal: stored,
      outcome: 'Puts succeed again',
      answer: ({ run, at, shown }) =>
        t`The alarm is part of the replicated state, and stays until an operator disarms it. ${between(run, at, shown)} later it has been disarmed, and the next put succeeds.`,
      assert: {
        claim: 'No put succeeded between the first rejection and the disarming of the alarm.',
        holds: ({ run, shown }) => {
          const first = refused(run, -1);
          return count(run, stored, first, shown) === 1 && first < shown;
        },
      },
    },
  ],
  end: 'To recover: compact, defragment each member and disarm. Deleting keys is needed only if their current values are too large. The quota protects the cluster from running out of space, but does not clean up your data.',
};
