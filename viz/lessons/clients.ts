/** Lessons on what clients can rely on: reads, leases and the storage quota. */
import type { RunModel } from '../model/run_model.ts';
import { t, translated, translatedMessage } from '../model/text.ts';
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
  nsOf,
  operationOf,
  returns,
  sent,
  thereafter,
  laneNameAt,
} from './lesson.ts';

// --- read index

const stale: EventFinder = returns(({ illegal }) => illegal !== null);
const isRead = ({ kind }: { readonly kind: number }): boolean => kind === 1;

/** Finds the next read that does not succeed, because it went to the partitioned member. */
const failedRead: EventFinder = (run, after) => {
  const find = begins(isRead);
  for (let at = find(run, after); at >= 0; at = find(run, at))
    if ((operationOf(run, at)?.status ?? 0) !== 0) return at;
  return -1;
};

/**
 * Returns the violation for the first stale read after the partition. The bug also causes other stale reads.
 */
function violationOf(run: RunModel): RunModel['info']['verdict']['violations'][number] | undefined {
  const read = operationOf(run, thereafter(injected('partition'), stale)(run, -1));
  return run.info.verdict.violations.find(({ operations: [first] }) => first === read?.id);
}

export const readIndex: Lesson = {
  id: 'read-index',
  title: 'A read that asks, and one that does not',
  summary: 'Why a member can’t answer a read from what it knows, and what it costs to be sure.',
  runs: [
    { name: 'with the bug', scenario: 'bug-local-reads', seed: '3', bugs: ['local-reads'] },
    { name: 'without the bug', scenario: 'bug-local-reads', seed: '3' },
  ],
  steps: [
    {
      title: 'A follower that is cut off',
      waits: 'a follower to be cut off',
      when: injected('partition'),
      camera: { beforeMs: 15, afterMs: 8 },
      text: 'The program has an injected bug (local-reads): a member answers a read from its own state. Three clients write x, three read it. Now a follower is cut off from the other members, but not from its clients.',
      question: {
        prompt: 'A client asks it for x. What comes back?',
        choices: ['An error', 'What x was when it was cut off, at once', 'The newest value, a little later'],
        right: 1,
      },
      reveal: stale,
      answer: ({ run, at, shown }) =>
        t`${operationOf(run, shown)?.label ?? ''} ${operationOf(run, shown)?.result ?? ''}, ${between(run, at, shown)} after the partition, as quick as always. Nothing about the answer shows that it is old.`,
      assert: {
        claim: 'The read was answered “ok”, and no order of the operations explains it.',
        holds: ({ run, shown }) =>
          operationOf(run, shown)?.status === 0 && violationOf(run) !== undefined && !run.info.verdict.passed,
      },
    },
    {
      title: 'What the checker says',
      waits: 'another read',
      when: begins(isRead),
      camera: { beforeMs: 30, afterMs: 25 },
      text: ({ run }) => t`The checker says: ${translatedMessage(violationOf(run))}.`,
      question: {
        prompt: 'Had the read begun before that write was acknowledged, would the old value be right?',
        choices: [
          'Yes: then the read could be placed before the write',
          'No: an old value is always wrong',
          'Only if it came from the leader',
        ],
        right: 0,
      },
      reveal: (run, after) =>
        returns(({ illegal }) => illegal !== null)(run, after) < 0 ? itsReturn(run, after) : after,
      answer:
        'Yes. While two operations overlap either may come first. But this write’s client had its answer before the read began: whoever is told “done” must find it done, wherever they ask.',
      assert: {
        claim: 'The violation names the read and a write that had returned before it began.',
        holds: ({ run }) => {
          const named = (violationOf(run)?.operations ?? []).flatMap((id) => run.operations.byId(id) ?? []);
          const read = named.find(isRead);
          return read !== undefined && named.some((other) => !isRead(other) && other.endNs < read.startNs);
        },
      },
    },
    {
      title: 'How it should be',
      run: 1,
      waits: 'a member to be asked for a value',
      when: sent('MsgReadIndex'),
      camera: { beforeMs: 4, afterMs: 4 },
      text: ({ run, at }) =>
        t`The same scenario without the bug. ${laneNameAt(run, at)} has been asked for x, and asks the leader: up to which index must I have applied to answer this?`,
      question: {
        prompt: 'May the leader answer that at once?',
        choices: [
          'Yes: it is the leader',
          'No: it makes sure that it still is, with one heartbeat round to a majority',
          'No: it writes an entry and commits it',
        ],
        right: 1,
      },
      reveal: delivered('MsgReadIndexResp'),
      answer: ({ run, at, shown }) =>
        t`A round of heartbeats: if a majority still follows it, nobody else can have committed anything that it does not know. That takes ${between(run, at, shown)}, and adds nothing to the log. Then the member waits until it has applied that far, and answers.`,
      assert: {
        claim: 'Between the question and its answer somebody confirmed the leader.',
        holds: ({ run, at, shown }) => count(run, delivered('MsgHeartbeatResp'), at, shown) > 0,
      },
    },
    {
      title: 'Cut off, again',
      run: 1,
      waits: 'the same partition',
      when: (run, after) => failedRead(run, injected('partition')(run, after)),
      camera: { beforeMs: 25, afterMs: 40 },
      text: 'The follower is cut off as before, and a client asks it for x.',
      question: {
        prompt: 'What comes back this time?',
        choices: ['The old value', 'Nothing: it can’t ask anybody', 'The new value'],
        right: 1,
      },
      reveal: itsReturn,
      answer: ({ run, shown }) =>
        t`Nothing (${translated(operationOf(run, shown)?.result ?? '')}): who can’t know does not say. The client may ask another member. This is what “consistent” costs in a partition, and etcd pays this price. Whoever wants the quick old answer can ask for it (serializable).`,
      assert: {
        claim: 'It was not answered with a value, and every guarantee held.',
        holds: ({ run, at, shown }) =>
          operationOf(run, shown)?.status !== 0 &&
          run.info.verdict.passed &&
          nsOf(run, shown) > nsOf(run, at),
      },
    },
  ],
  end: 'A linearizable read must involve a quorum, not just one member.',
};

// --- lease expiry

const succeeded = (beginning: string) => (operation: { readonly label: string; readonly status: number }) =>
  operation.label.startsWith(beginning) && operation.status === 0;
const renewed = returns(succeeded('renew lease'));
const watchNotified = event('watched', (run, at) => run.trace.arg(at, 2) > 0);

function lastRenewal(run: RunModel): number {
  let last = -1;
  for (let at = renewed(run, -1); at >= 0; at = renewed(run, at)) last = at;
  return last;
}

export const leaseExpiry: Lesson = {
  id: 'lease',
  title: 'A lease expires',
  summary: 'How a key can belong to somebody who is alive, and be free when they are not.',
  runs: [{ name: 'lease', scenario: 'lesson-lease-expiry', seed: '1' }],
  steps: [
    {
      title: 'A key with an end',
      waits: 'c1 to get its lease',
      when: returns(succeeded('grant a lease')),
      camera: { beforeMs: 80, afterMs: 60 },
      text: 'c1 is granted a lease of 2 s, and puts the key “lock” under it. The key lives as long as the lease.',
      question: {
        prompt: 'How often does its client library renew a lease of 2 s?',
        choices: ['Every 2 s', 'Every third of it', 'Never: as long as the connection stands it lives'],
        right: 1,
      },
      reveal: thereafter(renewed, renewed),
      answer:
        'Every 0.67 s: if one renewal is lost, the next still comes in time. A connection proves nothing; only the leader’s clock and a renewal that reached it do.',
      assert: {
        claim: 'Two renewals lie a third of the lease apart.',
        holds: ({ run, shown }) => {
          const before = renewed(run, returns(succeeded('grant a lease'))(run, -1));
          const ns = nsOf(run, shown) - nsOf(run, before);
          return ns > 600_000_000 && ns < 800_000_000;
        },
      },
    },
    {
      title: 'c1 is gone',
      waits: 'c1 to be cut off',
      when: injected('partition'),
      camera: { beforeMs: 500, afterMs: 100 },
      text: 'c1 is cut off from every member. c2 watches the key and waits for its turn.',
      question: {
        prompt: 'Who takes the key away?',
        choices: [
          'Every member, by its own clock',
          'The leader: it proposes the end of the lease, and the log does the same on all',
          'c2, when it gets impatient',
        ],
        right: 1,
      },
      reveal: watchNotified,
      answer: ({ run, shown }) =>
        t`The leader counts. ${between(run, lastRenewal(run), shown)} after the last renewal c2 hears that the key is gone: the lease’s end went through the log, so every member deleted the key at the same revision.`,
      assert: {
        claim: 'The key went more than 2 s after the last renewal, and less than 4 s.',
        holds: ({ run, shown }) => {
          const ns = nsOf(run, shown) - nsOf(run, lastRenewal(run));
          return ns > 2_000_000_000 && ns < 4_000_000_000;
        },
      },
    },
    {
      title: 'c2 takes over',
      waits: 'c2 to take the key',
      when: begins(({ label: text }) => text.startsWith('put lock = held by c2')),
      camera: { beforeMs: 900, afterMs: 60 },
      text: 'c2 puts the key. c1 is still running, somewhere, and hears nothing.',
      question: {
        prompt: 'What must c1 think of its lock?',
        choices: [
          'It holds it until somebody tells it otherwise',
          'It lost it when 2 s had passed on its own clock since its last renewal',
          'It can ask a member that it reaches',
        ],
        right: 1,
      },
      reveal: returns(({ label: text }) => text.startsWith('put lock = held by c2')),
      answer:
        'Silence is an answer. Its last renewal came back as unknown; a client that goes on working because it trusts its lease then works at the same time as the next holder. What is written under a lock should name the lock’s revision, so that late writes can be refused.',
      assert: {
        claim: 'c2 has the key, and c1’s last attempt to renew was not answered.',
        holds: ({ run, shown }) => {
          const put = operationOf(run, shown);
          const silent = returns(
            (operation) => operation.label.startsWith('renew lease') && operation.status === 2,
          )(run, -1);
          return put?.status === 0 && silent >= 0 && silent < shown;
        },
      },
    },
  ],
  end: 'A lease is a guarantee with a clock on both sides: the holder must stop before the giver takes back.',
};

// --- quota alarm

interface OperationSummary {
  readonly label: string;
  readonly status: number;
  readonly result: string;
}

const isPut = ({ label }: OperationSummary): boolean => label.startsWith('put big/');
const refused = returns((operation) => isPut(operation) && operation.result.includes('space exceeded'));
const stored = returns((operation) => isPut(operation) && operation.status === 0);

export const quotaAlarm: Lesson = {
  id: 'quota',
  title: 'The quota’s alarm',
  summary: 'Why a database of a few keys can be full, and what it takes to write again.',
  runs: [{ name: 'quota', scenario: 'lesson-quota-alarm', seed: '1' }],
  steps: [
    {
      title: 'Forty keys',
      waits: 'the first write',
      when: stored,
      camera: { beforeMs: 300, afterMs: 300 },
      text: 'A client writes 1,000 bytes at a time, to forty keys in turn. All present values together are 40 KB. The members refuse to let their databases grow beyond 160 KB (etcd’s default: 2 GB).',
      question: {
        prompt: 'Will it ever be full?',
        choices: [
          'No: a new value takes the place of the old one',
          'Yes: every revision of every key is kept',
          'Only if there are more keys',
        ],
        right: 1,
      },
      reveal: refused,
      answer: ({ run, at, shown }) =>
        t`After ${count(run, stored, at - 1, shown)} writes: “${translated(operationOf(run, shown)?.result ?? '')}”. The history is there so that watches can go on and reads can look back. Somebody must say how far back is enough.`,
      assert: {
        claim: 'Forty keys were written at least twice each, and then there was no room.',
        holds: ({ run, at, shown }) => count(run, stored, at - 1, shown) > 2 * 40,
      },
    },
    {
      title: 'What still works',
      waits: 'a read',
      when: begins(({ label }) => label.startsWith('range') || label.startsWith('get')),
      camera: { beforeMs: 500, afterMs: 40 },
      text: 'One member’s refusal has become an alarm, by way of the log: no member takes writes that need room, or they would come to differ.',
      question: {
        prompt: 'Do reads work?',
        choices: ['Yes, and deletes and compactions, too', 'No, nothing does', 'Only at some members'],
        right: 0,
      },
      reveal: itsReturn,
      answer:
        'Reading needs no room, and deleting and compacting are the way out. The alarm stops what grows.',
      assert: {
        claim: 'The read was answered.',
        holds: ({ run, shown }) => operationOf(run, shown)?.status === 0,
      },
    },
    {
      title: 'Making room',
      waits: 'the keys to be deleted',
      when: begins(({ label }) => label.startsWith('delete')),
      camera: { beforeMs: 300, afterMs: 60 },
      text: 'A person deletes the keys.',
      question: {
        prompt: 'Is that enough to make the file smaller?',
        choices: [
          'Yes, it is',
          'No: compact, then defragment each member',
          'No: the member must be set up again',
        ],
        right: 1,
      },
      reveal: thereafter(
        returns(({ label }) => label.startsWith('defragment')),
        thereafter(
          returns(({ label }) => label.startsWith('defragment')),
          returns(({ label }) => label.startsWith('defragment')),
        ),
      ),
      answer:
        'Deleting adds a revision that says so. Compacting throws the old revisions away, which leaves free pages in the file; defragmenting rewrites the file without them, on one member after the other, while that one does nothing else.',
      assert: {
        claim: 'It was compacted before it was defragmented.',
        holds: ({ run, at, shown }) =>
          count(
            run,
            returns(({ label, status }) => label.startsWith('compact') && status === 0),
            at,
            shown,
          ) === 1,
      },
    },
    {
      title: 'There is room again',
      waits: 'the files to be small',
      when: begins(({ label }) => label.startsWith('alarm')),
      camera: { beforeMs: 350, afterMs: 150 },
      text: 'The databases are small now.',
      question: {
        prompt: 'Are writes taken?',
        choices: ['Yes, there is room', 'Not before the alarm is disarmed by hand', 'After a restart'],
        right: 1,
      },
      reveal: stored,
      answer: ({ run, at, shown }) =>
        t`The alarm is part of the replicated state and stays until somebody takes it back. ${between(run, at, shown)} later it has been taken back, and the next put is stored.`,
      assert: {
        claim: 'No put was stored between the refusal and the end of the alarm.',
        holds: ({ run, shown }) => {
          const first = refused(run, -1);
          return count(run, stored, first, shown) === 1 && first < shown;
        },
      },
    },
  ],
  end: 'Delete, compact, defragment, disarm. The quota protects the members from each other’s growth, not from yours.',
};
