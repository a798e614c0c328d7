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
  onItsLane,
  sent,
  stateOf,
  thereafter,
  laneNameAt,
} from './lesson.ts';

// --- snapshot install

function away(run: RunModel): number {
  const action = JSON.parse(run.trace.text(injected('partition')(run, -1), 0)) as {
    readonly from: readonly number[];
  };
  return action.from[0] ?? 0;
}

const leaderSaves: EventFinder = event('snapshotSaved', (run, at) => leaderAt(run, at) === laneOf(run, at));

/** Must match the scenario's settings. */
const [snapshotCount, kept] = [20, 5];
const savedAt = (run: RunModel, at: number): number => arg(run, at, 'snapshotSaved', 'index');

/** Returns the index up to which the leader has compacted its log at an event. */
function goneUpTo(run: RunModel, at: number): number {
  return savedAt(run, lastBefore(run, 'snapshotSaved', leaderAt(run, at), at + 1)) - kept;
}

/** Returns the last log index of the partitioned member. */
function logEnd(run: RunModel, at: number): number {
  const append = lastBefore(run, 'append', away(run), at);
  return arg(run, append, 'append', 'firstIndex') + arg(run, append, 'append', 'count') - 1;
}

export const snapshotInstall: Lesson = {
  id: 'snapshot',
  title: 'A snapshot',
  summary: 'What a leader does for a member that needs entries which no longer exist.',
  runs: [{ name: 'snapshot', scenario: 'lesson-snapshot', seed: '1' }],
  steps: [
    {
      title: 'One is cut off',
      waits: 'the leader to save a snapshot',
      when: thereafter(injected('partition'), leaderSaves),
      camera: { beforeMs: 900, afterMs: 100 },
      text: ({ run, at }) =>
        t`${nameOf(run, away(run))} is cut off. ${laneNameAt(run, at)} has a snapshot of its whole state now, as it was after entry ${arg(run, at, 'snapshotSaved', 'index')}.`,
      question: {
        prompt: 'What is a snapshot for?',
        choices: [
          'As a backup, for people',
          'So that the log can be thrown away up to there (but for a few entries)',
          'To make reads faster',
        ],
        right: 1,
      },
      reveal: leaderSaves,
      answer: ({ run, shown }) =>
        t`A log that only grows fills every disk. Here a snapshot is taken when more than ${snapshotCount} entries have come since the last, and its last ${kept} stay in the log (etcd: 100,000 and 5,000). The next one is at ${savedAt(run, shown)}: the entries up to ${goneUpTo(run, shown)} are gone then.`,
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
      text: ({ run, at }) =>
        t`${nameOf(run, away(run))} is back. Its log ends at ${logEnd(run, at)}. The leader has committed ${stateOf(run, leaderAt(run, at), at).commit} entries, and its log begins at ${goneUpTo(run, at) + 1}.`,
      question: {
        prompt: 'The follower refuses the next append and says where its log ends. What can the leader send?',
        choices: [
          'The entries from there on',
          'Its whole state: it has those entries no more',
          'Nothing: the member must be replaced',
        ],
        right: 1,
      },
      reveal: sent('MsgSnap'),
      answer: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} sends a fresh snapshot: the state after entry ${arg(run, event('snapshotInstalled')(run, shown), 'snapshotInstalled', 'index')}, instead of the entries up to there. The writes of the clients go on meanwhile.`,
      assert: {
        claim: 'The follower was further behind than what the leader keeps.',
        holds: ({ run, at }) => logEnd(run, at) < goneUpTo(run, at),
      },
    },
    {
      title: 'It has arrived',
      waits: 'the snapshot to arrive',
      when: event('deliver', (run, at) => arg(run, at, 'deliver', 'type') === 7),
      camera: { beforeMs: 40, afterMs: 15 },
      text: ({ run, at }) =>
        t`The snapshot has arrived at ${laneNameAt(run, at)}, which has a database and a log of its own.`,
      question: {
        prompt: 'What becomes of them?',
        choices: [
          'The missing keys are added',
          'The database is replaced, the log restarts after the snapshot',
          'They are kept alongside it',
        ],
        right: 1,
      },
      reveal: event('snapshotInstalled'),
      answer: ({ run, at, shown }) =>
        t`${laneNameAt(run, shown)} was at entry ${logEnd(run, at)} and is at ${arg(run, shown, 'snapshotInstalled', 'index')} now, in one step, with every key as it was then. First the file was made durable, then the log told of it: a crash between the two is repaired at the next start.`,
      assert: {
        claim: 'It jumped over entries that it never had.',
        holds: ({ run, at, shown }) =>
          laneOf(run, shown) === away(run) &&
          arg(run, shown, 'snapshotInstalled', 'index') > logEnd(run, at) + 1,
      },
    },
    {
      title: 'What came since',
      waits: 'the member to go on',
      when: event('append', (run, at) => laneOf(run, at) === away(run)),
      camera: { beforeMs: 60, afterMs: 40 },
      text: 'Meanwhile the leader has gone on writing.',
      question: {
        prompt: 'How does the member get what came after the snapshot?',
        choices: ['By another snapshot', 'As appends, from the leader’s log', 'By asking the other follower'],
        right: 1,
      },
      reveal: event('apply', (run, at) => laneOf(run, at) === away(run)),
      answer: ({ run, shown }) =>
        t`As appends: those entries are still there. ${laneNameAt(run, shown)} applies entry ${arg(run, shown, 'apply', 'index')} and is a follower like any other.`,
      assert: {
        claim: 'What it appends comes right after the snapshot.',
        holds: ({ run, at }) => {
          const installed = event('snapshotInstalled')(run, -1);
          return (
            arg(run, at, 'append', 'firstIndex') === arg(run, installed, 'snapshotInstalled', 'index') + 1
          );
        },
      },
    },
  ],
  end: 'A snapshot is a log that was cut short: the state instead of the way to it.',
};

// --- membership change

const requested = (request: string) => injected('admin', (action) => action['request'] === request);

function memberOf(run: RunModel, request: string): number {
  const at = requested(request)(run, -1);
  return (JSON.parse(run.trace.text(at, 0)) as { readonly member: number }).member;
}

export const membershipChange: Lesson = {
  id: 'membership',
  title: 'A membership change',
  summary:
    'How a cluster grows and loses a member, its leader even, without a moment in which two majorities could differ.',
  runs: [{ name: 'membership', scenario: 'lesson-membership', seed: '1' }],
  steps: [
    {
      title: 'A learner joins',
      waits: 'a machine to be added',
      when: requested('addLearner'),
      camera: { beforeMs: 120, afterMs: 40 },
      text: ({ run }) =>
        t`Three members; n${memberOf(run, 'addLearner')} is to join. It is added as a learner: it gets the log, but has no vote.`,
      question: {
        prompt: 'Its log is empty. How many must have an entry now for a majority?',
        choices: ['Two, as before', 'Three of four', 'All'],
        right: 0,
      },
      reveal: event('apply', (run, at) => laneOf(run, at) === memberOf(run, 'addLearner')),
      answer: ({ run, shown }) =>
        t`Two: learners don’t count. A voter with an empty log would be counted from its first moment, and with one more member down nothing could be committed. ${laneNameAt(run, shown)} starts, gets everything, and costs nobody anything.`,
      assert: {
        claim: 'The others went on committing while it caught up.',
        holds: ({ run, at, shown }) => {
          const leader = leaderAt(run, at);
          return stateOf(run, leader, shown).commit > stateOf(run, leader, at).commit;
        },
      },
    },
    {
      title: 'It becomes a voter',
      waits: 'its promotion',
      when: requested('promoteMember'),
      camera: { beforeMs: 200, afterMs: 60 },
      text: ({ run }) => t`Now n${memberOf(run, 'promoteMember')} is to be promoted.`,
      question: {
        prompt: 'When does the leader agree?',
        choices: [
          'Always',
          'When the learner has nearly everything that the leader has',
          'When all members agree',
        ],
        right: 1,
      },
      reveal: thereafter(
        event('append', (run, at) => laneOf(run, at) === memberOf(run, 'promoteMember')),
        onItsLane(event('commit')),
      ),
      answer:
        'When it has caught up. The change itself is an entry of the log like any other: whoever applies it counts four voters from then on, so a majority is three. One member at a time: then every majority of before shares a member with every majority of after.',
      assert: {
        claim: 'It knew nearly as much as the leader when it was promoted.',
        holds: ({ run, at, shown }) =>
          stateOf(run, leaderAt(run, at), at).commit - stateOf(run, laneOf(run, shown), at).commit < 10,
      },
    },
    {
      title: 'The leader is removed',
      waits: 'the leader to be removed',
      when: requested('removeMember'),
      camera: { beforeMs: 150, afterMs: 120 },
      text: ({ run, at }) =>
        t`Somebody asks to remove n${memberOf(run, 'removeMember')}, and that is the leader itself, of term ${stateOf(run, leaderAt(run, at), at).role?.term ?? 0}.`,
      question: {
        prompt: 'What happens?',
        choices: [
          'It is refused: a leader can’t be removed',
          'The leader commits its own removal, and ends; the others elect another',
          'The cluster stops for good',
        ],
        right: 1,
      },
      reveal: becomes('leader'),
      answer: ({ run, at, shown }) =>
        t`It replicates the entry that removes it, and when that is committed it is no member any more. ${between(run, at, shown)} after the request ${laneNameAt(run, shown)} leads the three that are left, a machine that was not even there at the beginning.`,
      assert: {
        claim:
          'The one that was removed led until then, and another one leads afterwards; there was one election.',
        holds: ({ run, at, shown }) =>
          leaderAt(run, at) === memberOf(run, 'removeMember') &&
          laneOf(run, shown) !== memberOf(run, 'removeMember') &&
          count(run, becomes('leader'), at, shown) === 1 &&
          arg(run, shown, 'role', 'term') > 2,
      },
    },
  ],
  end: 'A membership change is an entry of the log. One at a time, and learners first.',
};
