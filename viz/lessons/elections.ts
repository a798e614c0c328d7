/**
 * Lessons on elections: a normal one and a split vote, both as in the Raft paper, and then PreVote as a
 * refinement.
 */
import type { LaneId } from '../../sim/base/lane.ts';
import type { RunModel } from '../model/run_model.ts';
import { t } from '../model/text.ts';
import { timeouts } from './experiments/timeouts.ts';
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
  sent,
  type Scene,
  stateOf,
  thereafter,
  laneNameAt,
  isolated,
} from './lesson.ts';

// --- Lesson: a leader is elected

export const election: Lesson = {
  id: 'election',
  title: 'A leader is elected',
  summary: 'How members elect a leader, and how they replace it when it fails.',
  shows: { subjects: ['log'] },
  runs: [{ name: 'election', scenario: 'lesson-election', seed: '1' }],
  steps: [
    {
      title: 'An election timer expires',
      waits: 'the first timer to expire',
      when: becomes('candidate'),
      stopsBefore: true,
      camera: { beforeMs: 400, afterMs: 20 },
      shows: { subjects: ['message'], hidesClients: true },
      terms: ['A *cluster* consists of *members*. A member’s *timeout* is its timer’s length.'],
      text: ({ run, at }) => t`No leader is heard. The timeout of ${laneNameAt(run, at)} ends first.`,
      question: {
        prompt: 'What does it do?',
        choices: ['It votes for itself', 'It declares itself leader', 'It keeps waiting'],
        right: 0,
      },
      reveal: sent('MsgVote'),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} asks for votes`,
      answer: ({ run, at }) =>
        t`${laneNameAt(run, at)} saves term ${arg(run, at, 'role', 'term')} and its own vote to disk. Then it sends RequestVote. In the paper, the first election is for term 1.`,
      assert: {
        claim: 'The candidate requested votes in its new term.',
        holds: ({ run, at, shown }) =>
          laneOf(run, shown) === laneOf(run, at) &&
          arg(run, shown, 'send', 'term') === arg(run, at, 'role', 'term'),
      },
    },
    {
      title: 'The votes are counted',
      waits: 'a vote request to arrive',
      when: delivered('MsgVote'),
      camera: { beforeMs: 25, afterMs: 6 },
      shows: { subjects: ['message'], hidesClients: true },
      text: ({ run, at }) => t`RequestVote reaches ${laneNameAt(run, at)}, which has not voted in this term.`,
      question: {
        prompt: 'How many votes does the candidate need?',
        choices: ['All three', 'Two: a majority', 'Only its own'],
        right: 1,
      },
      reveal: becomes('leader'),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} wins with two votes`,
      answer: ({ run, shown }) =>
        t`With two of three, ${laneNameAt(run, shown)} leads. Each member votes once per term, so a term has at most one leader. Its first entry is an empty *no-op*.`,
      assert: {
        claim: 'It became leader on the first vote response.',
        holds: ({ run, at, shown }) => count(run, delivered('MsgVoteResp'), at, shown) === 1,
      },
    },
    {
      title: 'The leader crashes',
      waits: 'the leader to crash',
      when: event('crash'),
      camera: { beforeMs: 300, afterMs: 150 },
      terms: [
        'A *crash* wipes memory, but not the disk.',
        'These members run *etcd*, which stores values under *keys*.',
      ],
      text: ({ run, at }) => t`${laneNameAt(run, at)} has crashed. Its heartbeats stop.`,
      question: {
        prompt: 'When do the others act?',
        choices: ['Immediately', 'After a timeout', 'When a write fails'],
        right: 1,
      },
      reveal: becomes('candidate'),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} times out`,
      answer: ({ run, at, shown }) =>
        t`${between(run, at, shown)} later, ${laneNameAt(run, shown)} times out and becomes a candidate. Until there is a new leader, no client can write.`,
      assert: {
        claim: 'One election timeout, about 1 to 2 s, passed between the crash and the next election.',
        holds: ({ run, at, shown }) => {
          const ns = nsOf(run, shown) - nsOf(run, at);
          return ns > 850_000_000 && ns < 2_100_000_000;
        },
      },
    },
    {
      title: 'The old leader comes back',
      waits: 'the crashed member to restart',
      when: event('boot'),
      stopsBefore: true,
      camera: { beforeMs: 200, afterMs: 60 },
      terms: ['A leader *steps down* when it stops leading.'],
      text: ({ run, at }) =>
        t`There is a new leader. ${laneNameAt(run, at)} restarts with the log and the term on its disk.`,
      question: {
        prompt: 'What is its role now?',
        choices: ['Leader, as before', 'Follower', 'Candidate, to win again'],
        right: 1,
      },
      reveal: onItsLane(becomes('follower', (run, at) => arg(run, at, 'role', 'leader') > 0)),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} follows the new leader`,
      answer: ({ run, shown }) =>
        t`Every member starts as a follower. A message of term ${arg(run, shown, 'role', 'term')} tells ${laneNameAt(run, shown)} whom to follow.`,
      assert: {
        claim: 'It is a follower in a higher term than the one in which it was leader.',
        holds: ({ run, at, shown }) =>
          laneOf(run, at) === laneOf(run, shown) && arg(run, shown, 'role', 'term') > 2,
      },
    },
  ],
  end: 'A majority elects at most one leader per term, election timeouts are random, and a member follows the leader of the highest term that it hears from.',
};

// --- Lesson: a split vote

const campaigns = becomes('candidate');

/**
 * Returns the members that become candidates, with their terms, between the event at which a lesson step asks
 * its question and the event that answers it.
 */
function candidaciesOf({ run, at, shown }: Scene): readonly { lane: LaneId; term: number }[] {
  const found = [];
  for (let next = campaigns(run, at); next >= 0 && next <= shown; next = campaigns(run, next))
    found.push({ lane: laneOf(run, next), term: arg(run, next, 'role', 'term') });
  return found;
}

export const splitVote: Lesson = {
  id: 'split-vote',
  experiment: timeouts,
  title: 'The votes are split',
  summary: 'Why a term can end without a leader, and why that does not repeat forever.',
  shows: { subjects: [], hidesClients: true },
  runs: [{ name: 'split vote', scenario: 'lesson-split-vote', seed: '5' }],
  steps: [
    {
      title: 'One of four crashes',
      waits: 'the leader to crash',
      when: event('crash'),
      camera: { beforeMs: 300, afterMs: 250 },
      text: 'Four members run on a slow network. The leader crashes.',
      question: {
        prompt: 'How many votes does a candidate need now?',
        choices: ['Two of the three left', 'Three of all four', 'More than its rivals'],
        right: 1,
      },
      reveal: thereafter(campaigns, thereafter(campaigns, campaigns)),
      outcome: 'Three candidates in one term',
      answer:
        'Members that are down still count, so it needs three. Here all three become candidates at almost the same time.',
      assert: {
        claim: 'Three members became candidates in the same term.',
        holds: (scene) => {
          const all = candidaciesOf(scene);
          return (
            new Set(all.map(({ lane }) => lane)).size === 3 && new Set(all.map(({ term }) => term)).size === 1
          );
        },
      },
    },
    {
      title: 'Every member has voted',
      waits: 'the first vote request to arrive',
      when: delivered('MsgVote'),
      camera: { beforeMs: 300, afterMs: 20 },
      text: 'Each candidate has already voted for itself.',
      question: {
        prompt: 'How does this term end?',
        choices: ['The longest log wins', 'Without any leader', 'The first to ask wins'],
        right: 1,
      },
      reveal: becomes('follower'),
      outcome: 'No candidate wins this term',
      answer: ({ run, shown }) =>
        t`All vote requests are rejected. In etcd, ${laneNameAt(run, shown)} then becomes a follower. In the paper, it stays a candidate until its next timeout.`,
      assert: {
        claim: 'No member has become leader since the crash.',
        holds: ({ run, shown }) => {
          const crash = event('crash')(run, -1);
          return count(run, becomes('leader'), crash, shown) === 0;
        },
      },
    },
    {
      title: 'Another attempt',
      waits: 'the next candidate',
      when: campaigns,
      camera: { beforeMs: 300, afterMs: 30 },
      terms: ['A *split vote* has no winner. *Latency* is a message’s travel time.'],
      text: ({ run, at }) => t`${laneNameAt(run, at)} tries again.`,
      question: {
        prompt: 'Why should it go better now?',
        choices: ['Losers stop competing', 'Timeouts are random', 'The highest id wins ties'],
        right: 1,
      },
      reveal: becomes('leader'),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} wins the next term`,
      answer: ({ run, at, shown }) =>
        t`The other timers are still running, so it wins ${between(run, at, shown)} later. The more timeouts vary relative to latency, the rarer split votes are.`,
      assert: {
        claim: 'The term that produced a leader had only one candidate.',
        holds: (scene) =>
          candidaciesOf(scene).length === 0 && laneOf(scene.run, scene.shown) === laneOf(scene.run, scene.at),
      },
    },
  ],
  end: '*Safety* (no wrong result) never depends on timing, but *liveness* (progress) does. With random timeouts, a term soon has only a single candidate, although no bound is guaranteed.',
};

// --- Lesson: a partition with and without PreVote

const onIsolated =
  (find: EventFinder): EventFinder =>
  (run, after) => {
    for (let at = find(run, after); at >= 0; at = find(run, at))
      if (laneOf(run, at) === isolated(run)) return at;
    return -1;
  };
const isolatedCampaigns = onIsolated(becomes('candidate'));
const termOf = (run: RunModel, lane: LaneId, at: number): number => stateOf(run, lane, at).term ?? 0;

export const preVote: Lesson = {
  id: 'prevote',
  title: 'A partition, with PreVote and without',
  summary: 'Why a partitioned member can disrupt the cluster when it rejoins, and how PreVote prevents that.',
  shows: { subjects: [] },
  runs: [
    { name: 'without PreVote', scenario: 'lesson-prevote-off', seed: '7' },
    { name: 'with PreVote', scenario: 'lesson-prevote-on', seed: '7' },
  ],
  sideBySide: true,
  steps: [
    {
      title: 'Without PreVote: isolated',
      waits: 'a follower to be partitioned',
      when: injected('partition'),
      camera: { beforeMs: 400, afterMs: 400 },
      terms: [
        'A *partition* breaks the network until it *heals*.',
        'With *PreVote*, a member collects *pre-votes* before an election.',
      ],
      text: ({ run }) => t`In both clusters, ${nameOf(run, isolated(run))} is partitioned.`,
      question: {
        prompt: 'What does it do without PreVote?',
        choices: ['It waits as a follower', 'It keeps starting elections', 'It elects itself'],
        right: 1,
      },
      reveal: thereafter(isolatedCampaigns, thereafter(isolatedCampaigns, isolatedCampaigns)),
      outcome: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} has reached term ${arg(run, shown, 'role', 'term')}`,
      answer: ({ run, at, shown }) =>
        t`Each timeout starts an election. Its term climbs from ${termOf(run, isolated(run), at)} to ${arg(run, shown, 'role', 'term')}.`,
      assert: {
        claim: 'Its term increased by three, while the leader’s did not change.',
        holds: ({ run, at, shown }) => {
          const leader = leaderAt(run, at);
          return (
            arg(run, shown, 'role', 'term') === termOf(run, isolated(run), at) + 3 &&
            termOf(run, leader, shown) === termOf(run, leader, at)
          );
        },
      },
    },
    {
      title: 'With PreVote: isolated',
      run: 1,
      waits: 'the first timeout in the second cluster',
      when: onIsolated(becomes('preCandidate')),
      camera: { beforeMs: 1800, afterMs: 1200 },
      text: ({ run, at }) =>
        t`With PreVote, ${laneNameAt(run, at)} first asks whether the others would vote for it. Its requests are dropped.`,
      question: {
        prompt: 'What is its term afterwards?',
        choices: ['Much higher', 'The same as before', 'One higher than before'],
        right: 1,
      },
      reveal: injected('heal'),
      outcome: ({ run }) => t`${nameOf(run, isolated(run))} is still in the same term`,
      answer: 'Its term is unchanged. It starts an election only if a majority would vote for it.',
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
      title: 'Without PreVote: healed',
      waits: 'the partition to heal in the first cluster',
      when: injected('heal'),
      camera: { beforeMs: 500, afterMs: 40 },
      text: ({ run, at }) =>
        t`The partition heals. Without PreVote, ${nameOf(run, isolated(run))} receives a heartbeat of the lower term ${termOf(run, reachableLeader(run, at), at)}.`,
      question: {
        prompt: 'What happens then?',
        choices: ['It returns to that term', 'The leader steps down', 'It leads at once'],
        right: 1,
      },
      reveal: becomes('follower', (run, at) => laneOf(run, at) !== isolated(run)),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} steps down`,
      answer: ({ run, shown }) =>
        t`Its response carries the higher term, so ${laneNameAt(run, shown)} steps down. The cluster loses a healthy leader, and waits for an election.`,
      assert: {
        claim: 'The member that stepped down was the leader.',
        holds: ({ run, at, shown }) => laneOf(run, shown) === reachableLeader(run, at),
      },
    },
    {
      title: 'With PreVote: healed',
      run: 1,
      waits: 'the partition to heal in the second cluster',
      when: event('deliver', (run, at) => laneOf(run, at) === isolated(run)),
      camera: { beforeMs: 500, afterMs: 600 },
      text: ({ run }) => t`With PreVote, ${nameOf(run, isolated(run))} is in the same term as its leader.`,
      question: {
        prompt: 'What happens this time?',
        choices: ['It wins an election', 'It simply follows', 'The leader is elected again'],
        right: 1,
      },
      reveal: thereafter(onItsLane(becomes('follower')), returnsLater(2500)),
      outcome: 'The leader stays in place',
      answer: ({ run, at, shown }) =>
        t`It follows the leader, which stays in place. For the next ${between(run, at, shown)}, writes continue here, but stall without PreVote.`,
      assert: {
        claim: 'With PreVote the leader stayed and puts succeeded. Without it the leader stepped down.',
        holds: ({ run, at, shown, runs: [other = run] }) => {
          const acknowledged = returns(({ status, kind }) => status === 0 && kind === 0);
          return (
            !stepsDown(run, at, shown) &&
            count(run, acknowledged, at, shown) > 2 &&
            stepsDown(other, injected('heal')(other, -1), other.facts.eventAt(nsOf(run, shown)))
          );
        },
      },
    },
  ],
  end: 'A response with a higher term deposes even a healthy leader. PreVote prevents that. It is from the Raft thesis (9.6), not the paper, and etcd uses it by default since version 3.5.',
};

/** Returns the leader on the majority side of the partition. */
function reachableLeader(run: RunModel, at: number): number {
  const found = run.members.find(({ id }) => id !== isolated(run) && stateOf(run, id, at).role === 'leader');
  return found?.id ?? 0;
}

/** Whether the leader at the event `at` becomes a follower by the event `last`. */
function stepsDown(run: RunModel, at: number, last: number): boolean {
  const leader = reachableLeader(run, at);
  return (
    count(
      run,
      becomes('follower', (_, each) => laneOf(run, each) === leader),
      at,
      last,
    ) > 0
  );
}
