/** Lessons on elections: a normal one, a split vote, and a disruptive one that PreVote prevents. */
import type { RunModel } from '../model/run_model.ts';
import { t } from '../model/text.ts';
import {
  arg,
  becomes,
  between,
  count,
  delivered,
  injected,
  event,
  type EventFinder,
  laneOf,
  leaderAt,
  type Lesson,
  nameOf,
  nsOf,
  onItsLane,
  returns,
  returnsLater,
  type Scene,
  stateOf,
  thereafter,
  laneNameAt,
} from './lesson.ts';

// --- election

export const election: Lesson = {
  id: 'election',
  title: 'A leader is elected',
  summary: 'How members that know nothing of each other come to one leader, and to the next when it is gone.',
  runs: [{ name: 'election', scenario: 'lesson-election', seed: '1' }],
  steps: [
    {
      title: 'A timer runs out',
      waits: 'the first timer to end',
      when: becomes('preCandidate'),
      stopsBefore: true,
      camera: { beforeMs: 400, afterMs: 20 },
      text: ({ run, at }) =>
        t`Three members have started. Each waits for a leader to speak, 1 to 2 seconds, drawn at random. Nobody speaks. The first whose time is up is ${laneNameAt(run, at)}.`,
      question: {
        prompt: ({ run, at }) => t`What does ${laneNameAt(run, at)} do first?`,
        choices: [
          'It raises its term and votes for itself',
          'It asks the others whether they would vote for it, and raises nothing yet',
          'It leads: it was the first',
        ],
        right: 1,
      },
      reveal: delivered('MsgPreVoteResp'),
      answer: ({ run, at }) =>
        t`${laneNameAt(run, at)} asks first: these are pre-votes. Its term stays as it was; somebody who merely lost the connection does no harm that way. The others would vote for it, for they hear no leader either.`,
      assert: {
        claim: 'No member’s term rose while it asked.',
        holds: ({ run, at, shown }) =>
          count(
            run,
            event('role', (r, e) => arg(r, e, 'role', 'term') > arg(r, at, 'role', 'term')),
            at,
            shown,
          ) === 0,
      },
    },
    {
      title: 'It stands for election',
      waits: 'the first candidate',
      when: becomes('candidate'),
      camera: { beforeMs: 25, afterMs: 6 },
      text: ({ run, at }) =>
        t`Now ${laneNameAt(run, at)} raises the term to ${arg(run, at, 'role', 'term')}, votes for itself, writes both to its disk, and only then asks for votes.`,
      question: {
        prompt: 'There are three members. How many votes must it have, its own included?',
        choices: ['Three', 'Two', 'One is enough if nobody else stands'],
        right: 1,
      },
      reveal: becomes('leader'),
      answer: ({ run, shown }) =>
        t`The first vote of another makes two of three: ${laneNameAt(run, shown)} leads, and does not wait for the third. Two majorities always have a member in common, and nobody votes twice in a term: so a term has one leader at most.`,
      assert: {
        claim: 'It leads with the first vote that came back.',
        holds: ({ run, at, shown }) =>
          laneOf(run, at) === laneOf(run, shown) && count(run, delivered('MsgVoteResp'), at, shown) === 1,
      },
    },
    {
      title: 'The leader crashes',
      waits: 'the leader to crash',
      when: event('crash'),
      camera: { beforeMs: 300, afterMs: 150 },
      text: ({ run, at }) =>
        t`${laneNameAt(run, at)} is gone, in the middle of its work. Its heartbeats (small and grey) stop.`,
      question: {
        prompt: 'When do the others act?',
        choices: [
          'At once: they see that the connection broke',
          'When no heartbeat has come for an election timeout',
          'When a client complains',
        ],
        right: 1,
      },
      reveal: becomes('preCandidate'),
      answer: ({ run, at, shown }) =>
        t`${between(run, at, shown)} later ${laneNameAt(run, shown)} has heard nothing for its whole timeout, and asks. Until then nobody can write: this is the price of a crash.`,
      assert: {
        claim: 'Between the crash and the first question lies an election timeout: about 1 to 2 s.',
        holds: ({ run, at, shown }) => {
          const ns = nsOf(run, shown) - nsOf(run, at);
          return ns > 850_000_000 && ns < 2_100_000_000;
        },
      },
    },
    {
      title: 'The old leader comes back',
      waits: 'the crashed member to start again',
      when: event('boot'),
      camera: { beforeMs: 200, afterMs: 60 },
      text: ({ run, at }) =>
        t`There is a new leader in a higher term. ${laneNameAt(run, at)} starts again with what its disk has: the log, and that it was in term 2.`,
      question: {
        prompt: 'What is it now?',
        choices: [
          'Leader again: nobody took that from it',
          'A follower, of the new leader as soon as it hears of it',
          'A candidate: it wants its place back',
        ],
        right: 1,
      },
      reveal: onItsLane(becomes('follower', (run, at) => arg(run, at, 'role', 'leader') > 0)),
      answer: ({ run, shown }) =>
        t`Everybody starts as a follower. The first message of a higher term, ${arg(run, shown, 'role', 'term')}, tells ${laneNameAt(run, shown)} that there is a newer leader, and it follows.`,
      assert: {
        claim: 'It follows in a higher term than the one it led in.',
        holds: ({ run, at, shown }) =>
          laneOf(run, at) === laneOf(run, shown) && arg(run, shown, 'role', 'term') > 2,
      },
    },
  ],
  end: 'One leader a term, chosen by a majority; timers drawn at random; whoever hears of a higher term gives way.',
};

// --- split vote

const stands = becomes('candidate');

function candidatesOf({ run, at, shown }: Scene): ReadonlySet<string> {
  const found = new Set<string>();
  for (let next = stands(run, at); next >= 0 && next <= shown; next = stands(run, next))
    found.add(`${laneOf(run, next)} in ${arg(run, next, 'role', 'term')}`);
  return found;
}

export const splitVote: Lesson = {
  id: 'split-vote',
  title: 'The votes are split',
  summary: 'Why a term may pass without a leader, and why that does not go on for ever.',
  runs: [{ name: 'split vote', scenario: 'lesson-split-vote', seed: '5' }],
  steps: [
    {
      title: 'One of four crashes',
      waits: 'the leader to crash',
      when: event('crash'),
      camera: { beforeMs: 300, afterMs: 250 },
      text: 'Four members on a slow network: every message takes 0.1 s, as long as the time between two heartbeats. The leader crashes. Before one of the others has told the rest that it stands, another one’s timer may be out, too.',
      question: {
        prompt: 'How many votes does one need now?',
        choices: ['Two: a majority of the three that are left', 'Three: a majority of four', 'Four'],
        right: 1,
      },
      reveal: thereafter(stands, thereafter(stands, stands)),
      answer:
        'A majority is one of all members, also of those that are down: three of four. And here all three that are left stand at almost the same time, in the same term.',
      assert: {
        claim: 'Three members stood for election, in one and the same term.',
        holds: (scene) => {
          const all = [...candidatesOf(scene)];
          return all.length === 3 && new Set(all.map((text) => text.split(' in ')[1])).size === 1;
        },
      },
    },
    {
      title: 'Everybody has voted',
      waits: 'the first request for a vote to arrive',
      when: delivered('MsgVote'),
      camera: { beforeMs: 300, afterMs: 20 },
      text: 'Each has voted for itself, and a vote is given once a term: it is on the disk.',
      question: {
        prompt: 'What can come of this term?',
        choices: [
          'The one with the longest log wins',
          'Nothing: nobody can have three votes',
          'Three leaders',
        ],
        right: 1,
      },
      reveal: becomes('follower'),
      answer: ({ run, shown }) =>
        t`All requests are refused. ${laneNameAt(run, shown)} sees that it can’t win any more and gives up; the term ends without a leader. That costs time, and no more: nobody was told anything wrong.`,
      assert: {
        claim: 'Nobody led between the crash and now.',
        holds: ({ run, shown }) => {
          const crash = event('crash')(run, -1);
          return count(run, becomes('leader'), crash, shown) === 0;
        },
      },
    },
    {
      title: 'Again',
      waits: 'the next to ask',
      when: becomes('preCandidate'),
      camera: { beforeMs: 300, afterMs: 30 },
      text: ({ run, at }) =>
        t`Some time later ${laneNameAt(run, at)} tries again. Nothing about the network has changed.`,
      question: {
        prompt: 'Why should it go better this time?',
        choices: [
          'The others have learnt to wait for it',
          'Each draws a new random timeout: this one ran out alone',
          'It has the highest number',
        ],
        right: 1,
      },
      reveal: becomes('leader'),
      answer: ({ run, at, shown }) =>
        t`The others still had time left. It asked, was elected and leads ${between(run, at, shown)} later. Ties are broken at random: the wider the timeouts are spread, compared with the network’s delay, the rarer they are.`,
      assert: {
        claim: 'In the term that was won only one stood.',
        holds: (scene) =>
          candidatesOf(scene).size === 1 && nsOf(scene.run, scene.shown) > nsOf(scene.run, scene.at),
      },
    },
  ],
  end: 'Safety never depends on time; progress does. Random timeouts make sure that somebody is alone, sooner or later.',
};

// --- pre vote

/** Returns the partitioned follower: the first member in the fault's `from` list. */
function away(run: RunModel): number {
  const cut = injected('partition')(run, -1);
  const action = JSON.parse(run.trace.text(cut, 0)) as { readonly from: readonly number[] };
  return action.from[0] ?? 0;
}

const onAway =
  (find: EventFinder): EventFinder =>
  (run, after) => {
    for (let at = find(run, after); at >= 0; at = find(run, at)) if (laneOf(run, at) === away(run)) return at;
    return -1;
  };
const awayStands = onAway(becomes('candidate'));
const termOf = (run: RunModel, lane: number, at: number): number => stateOf(run, lane, at).role?.term ?? 0;

export const preVote: Lesson = {
  id: 'prevote',
  title: 'A partition, with PreVote and without',
  summary:
    'Why a member that was cut off can disturb everybody when it comes back, and what keeps it from that.',
  runs: [
    { name: 'without PreVote', scenario: 'lesson-prevote-off', seed: '7' },
    { name: 'with PreVote', scenario: 'lesson-prevote-on', seed: '7' },
  ],
  sideBySide: true,
  steps: [
    {
      title: 'Without PreVote: alone',
      waits: 'a follower to be cut off',
      when: injected('partition'),
      camera: { beforeMs: 400, afterMs: 400 },
      text: ({ run }) =>
        t`Two clusters, one scenario: the first without PreVote, the second with it. In both, ${nameOf(run, away(run))} is cut off from the other two for 5 s. The leader is on the other side, and has its majority.`,
      question: {
        prompt: ({ run }) => t`Without PreVote: what does ${nameOf(run, away(run))} do?`,
        choices: [
          'It waits quietly',
          'It stands for election at every timeout, and raises its term each time',
          'It stands once, then waits',
        ],
        right: 1,
      },
      reveal: thereafter(awayStands, thereafter(awayStands, awayStands)),
      answer: ({ run, at, shown }) =>
        t`Again and again. It was in term ${termOf(run, away(run), at)}; now it is in term ${arg(run, shown, 'role', 'term')}. The others know nothing of it.`,
      assert: {
        claim: 'Its term rose by three, while the leader’s did not move.',
        holds: ({ run, at, shown }) => {
          const leader = leaderAt(run, at);
          return (
            arg(run, shown, 'role', 'term') === termOf(run, away(run), at) + 3 &&
            termOf(run, leader, shown) === termOf(run, leader, at)
          );
        },
      },
    },
    {
      title: 'With PreVote: alone',
      run: 1,
      waits: 'the first timeout in the second cluster',
      when: onAway(becomes('preCandidate')),
      camera: { beforeMs: 1800, afterMs: 1200 },
      text: ({ run, at }) =>
        t`With PreVote, ${laneNameAt(run, at)} asks first whether the others would vote for it. Nobody answers: the questions are lost.`,
      question: {
        prompt: 'What is its term when the partition heals?',
        choices: ['As high as without PreVote', 'The same as before the partition', 'None'],
        right: 1,
      },
      reveal: injected('heal'),
      answer: 'The same. Without a majority that says yes it raises nothing, however long it is alone.',
      assert: {
        claim: 'With PreVote no member changed its term during the partition.',
        holds: ({ run, at, shown }) =>
          count(
            run,
            event('role', (r, e) => arg(r, e, 'role', 'term') !== arg(r, at, 'role', 'term')),
            at,
            shown,
          ) === 0,
      },
    },
    {
      title: 'Without PreVote: back',
      waits: 'the partition to heal in the first cluster',
      when: injected('heal'),
      camera: { beforeMs: 500, afterMs: 40 },
      text: ({ run, at }) =>
        t`The partition heals. Without PreVote, ${nameOf(run, away(run))} hears a heartbeat of term ${termOf(run, reachableLeader(run, at), at)}, lower than its own.`,
      question: {
        prompt: 'What happens then?',
        choices: [
          'It follows the leader: that one has the majority',
          'It tells the leader of its higher term, and the leader must step down',
          'The two ignore each other',
        ],
        right: 1,
      },
      reveal: becomes('follower', (run, at) => laneOf(run, at) !== away(run)),
      answer: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} hears of a higher term and steps down at once: such is the rule. A healthy leader is gone because of somebody who could not even be heard, and everybody waits for an election.`,
      assert: {
        claim: 'The one who stepped down led until then.',
        holds: ({ run, at, shown }) => laneOf(run, shown) === reachableLeader(run, at),
      },
    },
    {
      title: 'With PreVote: back',
      run: 1,
      waits: 'the partition to heal in the second cluster',
      when: event('deliver', (run, at) => laneOf(run, at) === away(run)),
      camera: { beforeMs: 500, afterMs: 600 },
      text: ({ run }) => t`With PreVote, ${nameOf(run, away(run))} is in the same term as its leader.`,
      question: {
        prompt: 'And now?',
        choices: ['An election, too', 'It follows, and nothing else happens', 'It must be started again'],
        right: 1,
      },
      reveal: thereafter(onItsLane(becomes('follower')), returnsLater(2500)),
      answer: ({ run, at, shown }) =>
        t`It follows with the first message, and its leader stays. Compare the next ${between(run, at, shown)}: with PreVote the writes go on; without it a leader is gone, and its writers wait.`,
      assert: {
        claim: 'With PreVote the leader stayed and puts were answered; without it the leader stepped down.',
        holds: (scene) => {
          const { run, at, shown } = scene;
          const answered = returns(({ status, kind }) => status === 0 && kind === 0);
          return (
            count(run, becomes('leader'), at, shown) === 0 &&
            count(run, answered, at, shown) > 2 &&
            laterStepDowns(scene) > 0
          );
        },
      },
    },
  ],
  end: 'Everybody who hears a higher term obeys it. PreVote makes sure that only those raise the term who could win (Raft thesis, 9.6).',
};

/** Returns the leader on the majority side of the partition. */
function reachableLeader(run: RunModel, at: number): number {
  const found = run.members.find(({ id }) => id !== away(run) && stateOf(run, id, at).role?.role === 3);
  return found?.id ?? 0;
}

function laterStepDowns({ runs }: Scene): number {
  const run = runs[0] as RunModel;
  const healed = injected('heal')(run, -1);
  return count(
    run,
    becomes('follower', (r, e) => laneOf(r, e) !== away(r)),
    healed,
    run.trace.length,
  );
}
