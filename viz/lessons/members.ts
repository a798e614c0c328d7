/** Lessons on catching up by snapshot and on membership changes. */
import type { RunModel } from '../model/run_model.ts';
import { t } from '../model/text.ts';
import {
  arg,
  becomes,
  between,
  count,
  injected,
  event,
  type EventFinder,
  laneOf,
  lastBefore,
  leaderAt,
  type Lesson,
  nameOf,
  sent,
  commitOf,
  stateOf,
  thereafter,
  laneNameAt,
  isolated,
  nsOf,
} from './lesson.ts';

// --- Lesson: catching up from a snapshot

const leaderSaves: EventFinder = event('snapshotSaved', (run, at) => leaderAt(run, at) === laneOf(run, at));

/**
 * The number of entries between snapshots, and the number of entries kept after compaction. Both must match
 * the settings of the `lesson-snapshot` scenario.
 */
const [snapshotCount, kept] = [20, 5];
const savedAt = (run: RunModel, at: number): number => arg(run, at, 'snapshotSaved', 'index');

/** Returns the index up to which the leader has compacted its log at an event. */
function compactedUpTo(run: RunModel, at: number): number {
  return savedAt(run, lastBefore(run, 'snapshotSaved', leaderAt(run, at), at + 1)) - kept;
}

/** Returns the last log index of the partitioned member. */
function logEnd(run: RunModel, at: number): number {
  return run.facts.stateAt(isolated(run), at).lastIndex ?? 0;
}

export const snapshotInstall: Lesson = {
  id: 'snapshot',
  title: 'A snapshot',
  summary: 'What a leader does when a member needs entries that have been compacted.',
  shows: { subjects: ['snapshots'] },
  runs: [{ name: 'snapshot', scenario: 'lesson-snapshot', seed: '1' }],
  steps: [
    {
      title: 'A follower is partitioned',
      waits: 'the leader to save a snapshot',
      when: thereafter(injected('partition'), leaderSaves),
      camera: { beforeMs: 900, afterMs: 100 },
      terms: ['A *snapshot* is a member’s whole state at one index.'],
      text: ({ run, at }) =>
        t`${nameOf(run, isolated(run))} is partitioned. ${laneNameAt(run, at)} has saved a snapshot at entry ${arg(run, at, 'snapshotSaved', 'index')}.`,
      question: {
        prompt: 'What is a snapshot for?',
        choices: ['To undo entries', 'To discard old entries', 'To serve reads locally'],
        right: 1,
      },
      reveal: leaderSaves,
      outcome: ({ run, shown }) => t`Entries up to ${compactedUpTo(run, shown)} are discarded`,
      answer: ({ run, shown }) =>
        t`After the next snapshot, at ${savedAt(run, shown)}, the entries up to ${compactedUpTo(run, shown)} are discarded. etcd need not copy its keys: its backend is the snapshot.`,
      assert: {
        claim: () => t`The snapshots are ${snapshotCount + 1} entries apart.`,
        holds: ({ run, at, shown }) => savedAt(run, shown) - savedAt(run, at) === snapshotCount + 1,
      },
    },
    {
      title: 'It is back',
      waits: 'the partition to heal',
      when: injected('heal'),
      camera: { beforeMs: 150, afterMs: 20 },
      shows: { subjects: ['snapshots', 'message'], hidesClients: true },
      text: ({ run, at }) =>
        t`${nameOf(run, isolated(run))} is back. Its log ends at ${logEnd(run, at)}. The leader’s begins at ${compactedUpTo(run, at) + 1}.`,
      question: {
        prompt: 'What can the leader send?',
        choices: ['The missing entries', 'Its whole state', 'Only its newest entries'],
        right: 1,
      },
      reveal: sent('MsgSnap'),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} sends a snapshot`,
      answer: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} sends InstallSnapshot with the state after entry ${arg(run, event('snapshotInstalled')(run, shown), 'snapshotInstalled', 'index')}. The paper sends it in chunks, and etcd as one message.`,
      assert: {
        claim: 'The follower needed entries that the leader had already discarded.',
        holds: ({ run, at }) => logEnd(run, at) < compactedUpTo(run, at),
      },
    },
    {
      title: 'It has arrived',
      waits: 'the snapshot to arrive',
      when: event('deliver', (run, at) => arg(run, at, 'deliver', 'type') === 7),
      camera: { beforeMs: 40, afterMs: 15 },
      text: ({ run, at }) =>
        t`The snapshot reaches ${laneNameAt(run, at)}, which has its own database and log.`,
      question: {
        prompt: 'What happens to them?',
        choices: ['Missing keys are merged in', 'Both are replaced', 'The log is replayed'],
        right: 1,
      },
      reveal: event('snapshotInstalled'),
      outcome: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} jumps to entry ${arg(run, shown, 'snapshotInstalled', 'index')}`,
      answer: ({ run, at, shown }) =>
        t`${laneNameAt(run, shown)} jumps from entry ${logEnd(run, at)} to entry ${arg(run, shown, 'snapshotInstalled', 'index')}. It syncs the snapshot before it records it in the WAL, so a crash in between is harmless.`,
      assert: {
        claim: 'It skipped entries that it never received.',
        holds: ({ run, at, shown }) =>
          laneOf(run, shown) === isolated(run) &&
          arg(run, shown, 'snapshotInstalled', 'index') > logEnd(run, at) + 1,
      },
    },
    {
      title: 'Later entries',
      waits: 'the member to continue',
      when: event('append', (run, at) => laneOf(run, at) === isolated(run)),
      stopsBefore: true,
      camera: { beforeMs: 60, afterMs: 40 },
      text: 'Meanwhile the leader has appended more entries.',
      question: {
        prompt: 'How does the follower get them?',
        choices: ['In another snapshot', 'As ordinary appends', 'From the other follower'],
        right: 1,
      },
      reveal: event('apply', (run, at) => laneOf(run, at) === isolated(run)),
      outcome: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} continues with entry ${arg(run, shown, 'apply', 'index')}`,
      answer: ({ run, shown }) =>
        t`It gets them as appends, because the leader still has them. ${laneNameAt(run, shown)} applies entry ${arg(run, shown, 'apply', 'index')}.`,
      assert: {
        claim: 'Its first appended entry directly follows the snapshot.',
        holds: ({ run, at }) => {
          const installed = event('snapshotInstalled')(run, -1);
          return (
            arg(run, at, 'append', 'firstIndex') === arg(run, installed, 'snapshotInstalled', 'index') + 1
          );
        },
      },
    },
  ],
  end: 'A snapshot replaces a prefix of the log with the state that those entries produced.',
};

// --- Lesson: a membership change

const requested = (request: string) => injected('admin', (action) => action['request'] === request);

function memberOf(run: RunModel, request: string): number {
  const at = requested(request)(run, -1);
  return (JSON.parse(run.trace.text(at, 0)) as { readonly member: number }).member;
}

/** Starting at the request for the promotion, finds the learner's commit of that entry. */
const learnerCommitsPromotion: EventFinder = (run, after) => {
  const append = event('append', (_, at) => laneOf(run, at) === leaderAt(run, at))(run, after);
  if (append < 0) return -1;
  const [learner, index] = [memberOf(run, 'promoteMember'), arg(run, append, 'append', 'firstIndex')];
  return event('commit', (_, at) => laneOf(run, at) === learner && arg(run, at, 'commit', 'index') >= index)(
    run,
    append,
  );
};

export const membershipChange: Lesson = {
  id: 'membership',
  title: 'A membership change',
  summary:
    'How a cluster adds and removes members, even its leader, without ever having two disjoint majorities.',
  shows: { subjects: ['quorum', 'log'], hidesClients: true },
  runs: [{ name: 'membership', scenario: 'lesson-membership', seed: '1' }],
  steps: [
    {
      title: 'A learner joins',
      waits: 'a machine to be added',
      when: requested('addLearner'),
      camera: { beforeMs: 120, afterMs: 40 },
      terms: ['A *quorum* is a majority of the *voters*.'],
      text: ({ run }) =>
        t`n${memberOf(run, 'addLearner')} joins three members as a *learner*: it gets the log, but no vote.`,
      question: {
        prompt: 'What is the quorum now?',
        choices: ['Still two of three', 'Three of four', 'Three, after catching up'],
        right: 0,
      },
      reveal: event('apply', (run, at) => laneOf(run, at) === memberOf(run, 'addLearner')),
      outcome: 'The quorum is still two of three',
      answer: 'Learners don’t count. A voter with an empty log would raise the quorum before it could help.',
      assert: {
        claim: 'The leader sends its log to the learner, and still counts three voters.',
        holds: ({ run, at, shown }) => {
          const leader = leaderAt(run, at);
          const toLearner = sent('MsgApp', (_, each) => arg(run, each, 'send', 'to') === laneOf(run, shown));
          return (
            count(run, toLearner, at, shown) > 0 && run.views?.at(leader, nsOf(run, shown))?.view.voters === 3
          );
        },
      },
    },
    {
      title: 'It becomes a voter',
      waits: 'its promotion',
      when: requested('promoteMember'),
      camera: { beforeMs: 200, afterMs: 60 },
      text: ({ run }) =>
        t`An operator requests the *promotion* of n${memberOf(run, 'promoteMember')} to a voter.`,
      question: {
        prompt: 'When is that accepted?',
        choices: ['Always', 'Once it has caught up', 'Once every voter has agreed'],
        right: 1,
      },
      reveal: learnerCommitsPromotion,
      outcome: 'The quorum becomes three of four',
      answer:
        'The learner needs 90% of the log. In etcd, a change counts once it is applied. In the paper, it counts once it is appended, and goes through *joint consensus*.',
      assert: {
        claim: 'The learner had nearly caught up with the leader when it was promoted.',
        holds: ({ run, at, shown }) =>
          commitOf(run, leaderAt(run, at), at) - commitOf(run, laneOf(run, shown), at) < 10,
      },
    },
    {
      title: 'The leader is removed',
      waits: 'the leader to be removed',
      when: requested('removeMember'),
      camera: { beforeMs: 150, afterMs: 120 },
      text: ({ run, at }) =>
        t`An operator removes n${memberOf(run, 'removeMember')}, the leader of term ${stateOf(run, leaderAt(run, at), at).term ?? 0}.`,
      question: {
        prompt: 'What happens?',
        choices: ['The request is rejected', 'It commits its own removal', 'It leaves before the commit'],
        right: 1,
      },
      reveal: becomes('leader'),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} is the new leader`,
      answer: ({ run, at, shown }) =>
        t`The leader commits the entry that removes it, and leaves. ${between(run, at, shown)} after the request, ${laneNameAt(run, shown)} leads the three remaining members.`,
      assert: {
        claim: 'The removed member was the leader, and a single election replaced it.',
        holds: ({ run, at, shown }) =>
          leaderAt(run, at) === memberOf(run, 'removeMember') &&
          laneOf(run, shown) !== memberOf(run, 'removeMember') &&
          arg(run, shown, 'role', 'term') === (stateOf(run, leaderAt(run, at), at).term ?? 0) + 1,
      },
    },
  ],
  end: 'A membership change is a log entry. etcd changes one member at a time, so that old and new majorities overlap. Add new members as learners first.',
};
