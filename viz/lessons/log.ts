/** Lessons on the log: how an entry is committed, and a bug that loses an entry that seemed committed. */
import { messageTypeNames } from '../../core/raft/message_names.ts';
import type { LaneId } from '../../sim/base/lane.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import { type InsidePlan, playedInside } from './inside_view.ts';
import { Status } from '../model/operations.ts';
import type { RunModel } from '../model/run_model.ts';
import { t } from '../model/text.ts';
import {
  arg,
  becomes,
  begins,
  between,
  count,
  delivered,
  injected,
  event,
  type EventFinder,
  itsReturn,
  laneOf,
  lastBefore,
  leaderAt,
  type Lesson,
  onItsLane,
  returns,
  sent,
  commitOf,
  thereafter,
  laneNameAt,
  isolated,
  stateOf,
} from './lesson.ts';

// --- Lesson: a write is replicated

const isPut = ({ kind }: { readonly kind: number }): boolean => kind === 0;
/** Finds the leader advancing its commit index. */
const leaderCommits: EventFinder = event('commit', (run, at) => leaderAt(run, at) === laneOf(run, at));
const applies: EventFinder = onItsLane(event('apply'));
const followerCommits: EventFinder = event('commit', (run, at) => leaderAt(run, at) !== laneOf(run, at));
const carriesEntries = sent('MsgApp', (run, at) => arg(run, at, 'send', 'entries') > 0);

const logAndMessage = { subjects: ['log', 'message'], hidesClients: true } as const;

export const replication: Lesson = {
  id: 'replication',
  title: 'A write is replicated',
  summary: 'What happens between a client’s put and its response, and how a lagging member catches up.',
  shows: { subjects: ['log'] },
  runs: [{ name: 'replication', scenario: 'lesson-replication', seed: '1' }],
  steps: [
    {
      title: 'A new log entry',
      waits: 'a put to begin',
      when: thereafter(becomes('leader'), thereafter(returns(isPut), begins(isPut))),
      camera: { beforeMs: 15, afterMs: 12 },
      shows: { subjects: ['log', 'message'] },
      terms: [
        'To *replicate* an entry, the leader sends an *append*: AppendEntries.',
        'A member *syncs* data to disk with *fsync*.',
      ],
      text: 'A follower forwards a put to the leader.',
      question: {
        prompt: 'Which comes first?',
        choices: ['Syncing, then sending', 'Neither: both at once', 'The response'],
        right: 1,
      },
      reveal: carriesEntries,
      outcome: 'The leader sends while it syncs',
      answer: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} sends while it syncs. The paper does not forward: it redirects the client.`,
      assert: {
        claim: 'The leader sent the append before its own fsync completed.',
        holds: ({ run, at, shown }) => {
          const walSynced = event(
            'syncDone',
            (_, each) => laneOf(run, each) === laneOf(run, shown) && run.trace.text(each, 0).endsWith('.wal'),
          );
          return laneOf(run, shown) === leaderAt(run, shown) && walSynced(run, at) > shown;
        },
      },
    },
    {
      title: 'The first acknowledgement',
      waits: 'the first response to the append',
      when: delivered('MsgAppResp'),
      camera: { beforeMs: 40, afterMs: 6 },
      shows: logAndMessage,
      terms: ['A follower *acknowledges* (ack) an entry once it has synced it.'],
      text: 'The leader has synced the entry, and one follower has acknowledged it.',
      question: {
        prompt: 'Is it committed?',
        choices: [
          'Yes: two of three have it',
          'No: both followers must acknowledge',
          'No: none has applied it',
        ],
        right: 0,
      },
      reveal: thereafter(leaderCommits, applies),
      outcome: 'The entry is committed',
      answer: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} records each follower’s last acknowledged entry as *matchIndex*. With itself it counts a majority, so it commits and applies the entry.`,
      assert: {
        claim: 'One acknowledgement was enough.',
        holds: ({ run, at, shown }) =>
          laneOf(run, at) === laneOf(run, shown) && count(run, delivered('MsgAppResp'), at, shown) === 0,
      },
    },
    {
      title: 'The followers',
      waits: 'the other follower to respond',
      when: delivered('MsgAppResp'),
      camera: { beforeMs: 60, afterMs: 6 },
      shows: logAndMessage,
      terms: ['An *index* is a position in the log. The *commit index* marks the last committed entry.'],
      text: 'The followers have not applied the entry.',
      question: {
        prompt: 'How do they learn it is committed?',
        choices: ['From the leader', 'From each other', 'From their own fsync'],
        right: 0,
      },
      reveal: thereafter(followerCommits, applies),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} learns of the commit`,
      answer: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} reads *leaderCommit* from the next append. Until then its copy is *stale*: out of date.`,
      assert: {
        claim: 'The follower’s commit index did not exceed the leader’s.',
        holds: ({ run, shown }) => {
          const leader = leaderAt(run, shown);
          const commit = commitOf(run, leader, shown);
          return leader !== laneOf(run, shown) && commit >= commitOf(run, laneOf(run, shown), shown);
        },
      },
    },
    {
      title: 'A follower is partitioned',
      waits: 'a partition',
      when: injected('partition'),
      camera: { beforeMs: 60, afterMs: 20 },
      text: 'A follower is partitioned. The client uses another member.',
      question: {
        prompt: 'What happens to the next put?',
        choices: ['It waits for everyone', 'It succeeds as before', 'It is rejected'],
        right: 1,
      },
      reveal: thereafter(begins(isPut), itsReturn),
      outcome: 'Two of three are enough',
      answer: 'It succeeds, because two of three are a majority. Appends to the third member are dropped.',
      assert: {
        claim: 'The put was acknowledged, and the partitioned member has not committed it.',
        holds: ({ run, shown }) =>
          arg(run, shown, 'return', 'status') === Status.ok &&
          commitOf(run, isolated(run), shown) < commitOf(run, leaderAt(run, shown), shown),
      },
    },
    {
      title: 'The partition heals',
      waits: 'the partition to heal',
      when: injected('heal'),
      camera: { beforeMs: 60, afterMs: 20 },
      shows: logAndMessage,
      terms: ['For each follower, *nextIndex* is the next entry to send.'],
      text: 'The partition heals. The follower lacks entries.',
      question: {
        prompt: 'How does it get them?',
        choices: ['From the other follower', 'The leader goes back', 'The whole log is resent'],
        right: 1,
      },
      reveal: thereafter(
        sent('MsgAppResp', (run, at) => arg(run, at, 'send', 'reject') === 1),
        onItsLane(event('append')),
      ),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} has caught up`,
      answer: ({ run, at, shown }) =>
        t`${laneNameAt(run, shown)} rejects an append that would leave a gap. The leader lowers nextIndex, and has filled the gap after ${between(run, at, shown)}.`,
      assert: {
        claim: 'The member that was partitioned appended the entries, and now has every committed entry.',
        holds: ({ run, shown }) =>
          laneOf(run, shown) === isolated(run) &&
          (stateOf(run, isolated(run), shown).lastIndex ?? 0) >= commitOf(run, leaderAt(run, shown), shown),
      },
    },
  ],
  end: 'An acknowledged write is on the disks of a majority. A lagging member catches up from the leader’s log.',
};

// --- Lesson: responding before fsync loses writes

/** Returns the last log index that a member acknowledged to its leader before the event `before`, or 0. */
function acknowledged(run: RunModel, lane: LaneId, before: number): number {
  const type = messageTypeNames.indexOf('MsgAppResp');
  for (let at = before - 1; at >= 0; at--) {
    if (run.trace.kinds[at] !== Kind.send || run.trace.lanes[at] !== lane) continue;
    if (arg(run, at, 'send', 'type') === type && arg(run, at, 'send', 'reject') === 0)
      return arg(run, at, 'send', 'index');
  }
  return 0;
}

const restarted = onItsLane(event('recovered'));
const slowAcknowledges = event(
  'send',
  (run, at) =>
    arg(run, at, 'send', 'type') === messageTypeNames.indexOf('MsgAppResp') && laneOf(run, at) === slow(run),
);

/** Returns the member whose disk is slowed down. */
function slow(run: RunModel): number {
  const at = injected('disk')(run, -1);
  return (JSON.parse(run.trace.text(at, 0)) as { readonly member: number }).member;
}

const fsyncPlan: InsidePlan = {
  member: slow,
  parts: ['log', 'cachedWal', 'wal'],
  stops: [
    [null, 'acknowledge', ['cachedWal', 'log']],
    [null, 'readWal', ['log', 'wal']],
    ['readWal', 'exit', ['log']],
    [null, 'readWal', ['log', 'wal']],
  ],
};

export const fsyncLoss = playedInside(fsyncPlan, {
  id: 'fsync',
  title: 'What a power failure destroys',
  summary: 'Why a member must wait for fsync before it responds, shown with a bug that skips the wait.',
  runs: [
    {
      name: 'with the bug',
      scenario: 'bug-respond-before-fsync',
      seed: '1',
      bugs: ['respond-before-fsync'],
    },
    { name: 'without the bug', scenario: 'bug-respond-before-fsync', seed: '1' },
  ],
  steps: [
    {
      title: 'A slow disk',
      waits: 'a disk to become slow',
      when: injected('disk'),
      camera: { beforeMs: 4, afterMs: 6 },
      text: ({ run }) =>
        t`With an injected bug (respond-before-fsync), members do not wait for fsync. On n${slow(run)}, one takes at least 0.1 s.`,
      question: {
        prompt: 'When does it acknowledge the next entry?',
        choices: ['After its fsync', 'Immediately', 'Never'],
        right: 1,
      },
      reveal: slowAcknowledges,
      outcome: 'An unsynced entry is acknowledged',
      answer: 'It acknowledges immediately. The entry is only in its page cache.',
      assert: {
        claim: 'The member completed no fsync between the disk slowdown and its first acknowledgement.',
        holds: ({ run, at, shown }) => lastBefore(run, 'syncDone', laneOf(run, shown), shown) < at,
      },
    },
    {
      title: 'The power fails',
      waits: 'the member to lose power',
      when: event('crash'),
      camera: { beforeMs: 250, afterMs: 30 },
      terms: ['The value c1.7 is write 7 of c1.'],
      text: ({ run, at }) =>
        t`${laneNameAt(run, at)} loses power. It has acknowledged the entries up to ${acknowledged(run, laneOf(run, at), at)}.`,
      question: {
        prompt: 'What is sure to survive?',
        choices: ['All it acknowledged', 'Only what it synced', 'Nothing at all'],
        right: 1,
      },
      reveal: restarted,
      outcome: 'Acknowledged entries are lost',
      answer: ({ run, at, shown }) =>
        t`Its log has ${arg(run, shown, 'recovered', 'entries')} entries. The leader still counts on all ${acknowledged(run, laneOf(run, at), at)}.`,
      assert: {
        claim: 'It restarted with fewer entries than it had acknowledged.',
        holds: ({ run, at, shown }) =>
          arg(run, shown, 'recovered', 'entries') < acknowledged(run, laneOf(run, at), at),
      },
    },
    {
      title: 'The leader contacts it',
      waits: 'the restarted member’s next event',
      when: event('role', (run, at) => laneOf(run, at) === slow(run)),
      camera: { beforeMs: 10, afterMs: 6 },
      text: 'The leader’s next heartbeat carries the last acknowledged index as leaderCommit.',
      question: {
        prompt: 'What does the member do?',
        choices: ['It accepts the index', 'It panics', 'It requests the whole database'],
        right: 1,
      },
      reveal: event('failed'),
      outcome: ({ run, shown }) => t`The heartbeat makes ${laneNameAt(run, shown)} panic`,
      answer:
        'That index is beyond its log, so etcd panics. Had a majority lost those entries, acknowledged writes could vanish unnoticed.',
      assert: {
        claim: 'The member that lost entries panicked, and the run failed.',
        holds: ({ run, shown }) => laneOf(run, shown) === slow(run) && !run.info.verdict.passed,
      },
    },
    {
      title: 'Waiting for the disk',
      run: 1,
      waits: 'the power to fail in the run without the bug',
      when: event('crash'),
      camera: { beforeMs: 250, afterMs: 30 },
      text: ({ run, at }) =>
        t`Without the bug, a member responds only after fsync. ${laneNameAt(run, at)} acknowledges up to ${acknowledged(run, laneOf(run, at), at)}, and loses power.`,
      question: {
        prompt: 'What survives this time?',
        choices: ['Less than it acknowledged', 'All it acknowledged', 'All it received'],
        right: 1,
      },
      reveal: restarted,
      outcome: 'No acknowledged entry is lost',
      answer: ({ run, shown }) =>
        t`It has ${arg(run, shown, 'recovered', 'entries')} entries, and gets the rest from the leader. The power failure destroyed only unacknowledged entries.`,
      assert: {
        claim: 'It has every entry that it acknowledged, and the run passed every check.',
        holds: ({ run, at, shown }) =>
          arg(run, shown, 'recovered', 'entries') >= acknowledged(run, laneOf(run, at), at) &&
          run.info.verdict.passed,
      },
    },
  ],
  end: 'A write is not durable until it is synced. An acknowledgement guarantees durability, so it must come after the fsync.',
});
