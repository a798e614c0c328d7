/** Lessons on what clients can rely on: reads, leases and the storage quota. */
import { formatAssignment, formatValue, type Operation, Status } from '../model/operations.ts';
import type { RunModel } from '../model/run_model.ts';
import { t } from '../model/text.ts';
import { lockPause } from './experiments/lock_pause.ts';
import { readMode } from './experiments/read_mode.ts';
import {
  becomes,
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
  returnsLater,
  sent,
  thereafter,
  laneNameAt,
  findAll,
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
      terms: ['A *linearizable* read sees every write acknowledged before it began.'],
      text: 'With an injected bug (local-reads), members read their own copies. A follower is partitioned.',
      question: {
        prompt: 'What does its client read?',
        choices: ['An error', 'An old value', 'The newest value'],
        right: 1,
      },
      reveal: stale,
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} reads a stale value`,
      answer: ({ run, at, shown }) =>
        t`After ${between(run, at, shown)}, ${laneNameAt(run, shown)} reads x = ${valueRead(operationOf(run, shown))}. Nothing shows that it is stale.`,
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
      text: ({ run }) => {
        const { read, write } = contradiction(run);
        return t`A *checker* rejects this run. ${nameOf(run, write?.lane ?? 0)} had ${write && formatAssignment(write)} acknowledged. Only then did ${nameOf(run, read?.lane ?? 0)} begin to read ${valueRead(read)}.`;
      },
      question: {
        prompt: 'Could a read that overlaps the write return that?',
        choices: ['Yes: either order is allowed', 'No: the write had begun', 'Only on the leader'],
        right: 0,
      },
      reveal: itsReturn,
      outcome: 'The read missed an earlier write',
      answer:
        'Concurrent operations may take effect in either order. But this read began after the acknowledgement.',
      assert: {
        claim: 'The violation names the read, and a write that returned before the read began.',
        holds: ({ run }) => contradiction(run).write !== undefined,
      },
    },
    {
      title: 'The correct protocol',
      run: 1,
      waits: 'a member to receive a read',
      // By then x has a value, and the stage no longer shows the votes of the election.
      when: thereafter(becomes('leader'), thereafter(returnsLater(350), sent('MsgReadIndex'))),
      camera: { beforeMs: 4, afterMs: 4 },
      text: ({ run, at }) =>
        t`Without the bug, ${laneNameAt(run, at)} first asks the leader for its commit index. That is *ReadIndex*.`,
      question: {
        prompt: 'Can the leader respond immediately?',
        choices: ['Yes: it knows best', 'No: it may be deposed', 'No: it logs the read first'],
        right: 1,
      },
      reveal: delivered('MsgReadIndexResp'),
      outcome: 'A majority confirms the leader',
      answer: ({ run, at, shown }) =>
        t`A round of heartbeats confirms that a majority still follows it. After ${between(run, at, shown)} the follower has the index. It responds once it has applied that far.`,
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
      terms: ['A *serializable* read returns a member’s own copy.'],
      text: 'A client reads x from the partitioned follower again.',
      question: {
        prompt: 'What does it get?',
        choices: ['The old value', 'No value at all', 'The newest value'],
        right: 1,
      },
      reveal: itsReturn,
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} gets no value`,
      answer: ({ run, at, shown }) =>
        t`The read times out after ${between(run, at, shown)}. Without a majority, a member gives up availability to stay consistent. A serializable read would succeed, but be stale.`,
      assert: {
        claim: 'The read returned no value, and the run passed every check.',
        holds: ({ run, shown }) => operationOf(run, shown)?.status !== Status.ok && run.info.verdict.passed,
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

function lastRenewal(run: RunModel, before: number): number {
  let last = -1;
  for (let at = renewed(run, -1); at >= 0 && at < before; at = renewed(run, at)) last = at;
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
      terms: ['A *lease* ends after its *TTL*, unless its owner *renews* it.'],
      text: 'c1 gets a lease of 2 s. It creates the key “lock”, which ends with that lease.',
      question: {
        prompt: 'How often does it renew?',
        choices: ['Once per TTL', 'More than once per TTL', 'Never, while it is connected'],
        right: 1,
      },
      reveal: thereafter(renewed, renewed),
      outcome: 'c1 keeps renewing its lease',
      answer: 'It renews every second, well before its TTL ends.',
      assert: {
        claim: 'Two consecutive renewals are half of the TTL apart.',
        holds: ({ run, shown }) => {
          const before = renewed(run, returns(succeeded('leaseGrant'))(run, -1));
          const ns = nsOf(run, shown) - nsOf(run, before);
          return ns > 900_000_000 && ns < 1_100_000_000;
        },
      },
    },
    {
      title: 'c1 is unreachable',
      waits: 'c1 to be partitioned',
      when: injected('partition'),
      camera: { beforeMs: 500, afterMs: 100 },
      text: 'c1 is partitioned. c2 watches the key.',
      question: {
        prompt: 'Who decides to delete it?',
        choices: ['Each member by itself', 'The leader', 'The member that c1 used'],
        right: 1,
      },
      reveal: watchNotified,
      outcome: 'The lease and its key are gone',
      answer: ({ run, shown }) =>
        t`The leader *revokes* the lease through the log. ${between(run, lastRenewal(run, shown), shown)} after the last renewal, c2 sees the deletion. A new leader would restart the TTL.`,
      assert: {
        claim: 'The key was deleted between 2 s and 4 s after the last renewal.',
        holds: ({ run, shown }) => {
          const ns = nsOf(run, shown) - nsOf(run, lastRenewal(run, shown));
          return ns > 2_000_000_000 && ns < 4_000_000_000;
        },
      },
    },
    {
      title: 'c2 takes over',
      waits: 'c2 to take the key',
      when: begins(isTransaction),
      camera: { beforeMs: 900, afterMs: 60 },
      text: 'c2 creates the key, in a transaction that requires its absence. c1 still runs.',
      question: {
        prompt: 'How long may c1 trust its lock?',
        choices: [
          'Until told otherwise',
          'One TTL from sending a successful renewal',
          'Until it releases the lock',
        ],
        right: 1,
      },
      reveal: itsReturn,
      outcome: 'c2 holds the lock, with a lease',
      answer:
        'Unanswered renewals do not count. The key’s revision is a *fencing token*: it grows with each holder, so a store can reject late writes from c1.',
      assert: {
        claim: 'The transaction of c2 found no key and created it, and c1’s last renewal got no response.',
        holds: ({ run, shown }) => {
          const transaction = operationOf(run, shown);
          const silent = begins(({ method }) => method === 'leaseKeepAlive')(run, lastRenewal(run, shown));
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
      text: 'A client keeps overwriting forty keys, 40 KB in all. The database’s size limit, or *quota*, is 160 KB.',
      question: {
        prompt: 'Will it ever be full?',
        choices: ['No: values are replaced', 'Yes: old values stay', 'No: old values expire'],
        right: 1,
      },
      reveal: refused,
      outcome: 'The database is full',
      answer: ({ run, at, shown }) =>
        t`After ${count(run, stored, at - 1, shown)} writes, a put gets the error “database space exceeded”. Old revisions stay until a compaction.`,
      assert: {
        claim: 'Each of the forty keys was written at least twice before the database was full.',
        holds: ({ run, at, shown }) => {
          const byKey = Map.groupBy(
            findAll(run, stored, at - 1, shown),
            (each) => operationOf(run, each)?.key,
          );
          return byKey.size === 40 && byKey.values().every(({ length }) => length >= 2);
        },
      },
    },
    {
      title: 'What still works',
      waits: 'a read',
      when: begins(({ method }) => method === 'range' || method === 'get'),
      camera: { beforeMs: 500, afterMs: 40 },
      text: 'The rejection has raised an *alarm* through the log. Until an operator *disarms* it, every member rejects puts.',
      question: {
        prompt: 'Do reads work?',
        choices: ['Yes, and so do deletes', 'No: the alarm stops everything', 'Only at the leader'],
        right: 0,
      },
      reveal: itsReturn,
      outcome: 'The read succeeds',
      answer: 'Reads need no space. Deletes and compactions stay allowed, so that the cluster can recover.',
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
        prompt: 'What makes the file smaller?',
        choices: ['The delete is enough', 'Compaction, then defragmentation', 'A compaction alone'],
        right: 1,
      },
      reveal: thereafter(defragmented, thereafter(defragmented, defragmented)),
      outcome: 'The files are small again',
      answer:
        'A delete only adds a tombstone at a new revision. Compaction frees pages, and defragmentation then rewrites each member’s file.',
      assert: {
        claim: 'The store was compacted before it was defragmented.',
        holds: ({ run, at }) => count(run, returns(succeeded('compact')), at, defragmented(run, at)) === 1,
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
        choices: ['Yes: the alarm has ended', 'Only after disarming', 'Only after a restart'],
        right: 1,
      },
      reveal: stored,
      outcome: 'Puts succeed again',
      answer: ({ run, at, shown }) =>
        t`The alarm is replicated state, and does not end by itself. ${between(run, at, shown)} later it has been disarmed, and the next put succeeds.`,
      assert: {
        claim: 'No put succeeded between the first rejection and the disarming of the alarm.',
        holds: ({ run, at, shown }) => {
          const disarmed = findAll(run, returns(succeeded('alarm')), at, shown).at(-1);
          return disarmed !== undefined && count(run, stored, refused(run, -1), disarmed) === 0;
        },
      },
    },
  ],
  end: 'To recover: compact, defragment each member and disarm. Deleting keys is needed only if their current values are too large. The quota protects the cluster from running out of space, but does not clean up your data.',
};
