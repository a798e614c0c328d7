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
      shows: { subjects: [], hidesClients: true },
      terms: [
        'A *member* is a machine that follows Raft’s rules. The members form a *cluster*.',
        'A member’s *timeout* is the length of its timer. It *times out* when the timer ends.',
      ],
      text: ({ run, at }) =>
        t`Three members have started. Each waits for a message from a leader, with a random timeout of 1 to 2 seconds. No message arrives. The first member to time out is ${laneNameAt(run, at)}.`,
      question: {
        prompt: ({ run, at }) => t`What does ${laneNameAt(run, at)} do first?`,
        choices: [
          'It increments its term and votes for itself',
          'It declares itself leader of the current term',
          'It waits until a second member times out',
        ],
        right: 0,
      },
      reveal: sent('MsgVote'),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} asks for votes`,
      answer: ({ run, at }) =>
        t`${laneNameAt(run, at)} increments its term to ${arg(run, at, 'role', 'term')} and votes for itself. It saves both on its disk, and only then requests votes. The first election is for term 2, because a new cluster starts in term 1, without a leader.`,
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
      shows: { subjects: [], hidesClients: true },
      text: ({ run, at }) =>
        t`The request reaches ${laneNameAt(run, at)}, which has not voted in this term. The dots above the candidate count its votes.`,
      question: {
        prompt: 'There are three members. How many votes does the candidate need, including its own?',
        choices: ['Three: every member', 'Two: a majority', 'One, if it has no rival'],
        right: 1,
      },
      reveal: becomes('leader'),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} wins with two votes`,
      answer: ({ run, shown }) =>
        t`One more vote makes two of three, so ${laneNameAt(run, shown)} becomes leader without waiting for the third. Any two majorities share a member, and each member votes once per term, so a term has at most one leader. A new leader first sends an empty entry, a *no-op*, which commits all earlier entries with it.`,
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
        'A member that *crashes* dies: it loses its memory, but keeps its disk.',
        'These members run *etcd*, a program that stores values under names, or *keys*.',
      ],
      text: ({ run, at }) => t`${laneNameAt(run, at)} has crashed. Its heartbeats (small and grey) stop.`,
      question: {
        prompt: 'When do the others act?',
        choices: [
          'Immediately: they see that the connection broke',
          'After a timeout without any heartbeat',
          'When a client reports that its write failed',
        ],
        right: 1,
      },
      reveal: becomes('candidate'),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} times out`,
      answer: ({ run, at, shown }) =>
        t`${between(run, at, shown)} later, ${laneNameAt(run, shown)} reaches its election timeout without a heartbeat and becomes a candidate. Until there is a new leader, no client can write.`,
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
        t`There is a new leader in a higher term. ${laneNameAt(run, at)} restarts from the state on its disk: its log, and term 2.`,
      question: {
        prompt: 'What is its role now?',
        choices: [
          'Leader, because its disk says that it was elected',
          'Follower, until it times out or hears a leader',
          'Candidate, so that it can regain its leadership',
        ],
        right: 1,
      },
      reveal: onItsLane(becomes('follower', (run, at) => arg(run, at, 'role', 'leader') > 0)),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} follows the new leader`,
      answer: ({ run, shown }) =>
        t`Every member starts as a follower. The first message with a higher term, ${arg(run, shown, 'role', 'term')}, shows ${laneNameAt(run, shown)} that there is a newer leader to follow.`,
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
      text: 'Four members run on a slow network: every message takes 0.1 s, which is the interval between two heartbeats. The leader crashes. A second member’s timer may expire before the first candidate’s vote requests arrive.',
      question: {
        prompt: 'How many votes does a candidate need now?',
        choices: [
          'Two: a majority of those left',
          'Three: a majority of all four',
          'One more than any other candidate',
        ],
        right: 1,
      },
      reveal: thereafter(campaigns, thereafter(campaigns, campaigns)),
      outcome: 'Three candidates in one term',
      answer:
        'A majority is counted over all members, including those that are down: three of four. Here all three remaining members become candidates at almost the same time, in the same term.',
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
      text: 'Each candidate has voted for itself, and has persisted that vote so that it votes only once in this term.',
      question: {
        prompt: 'How does this term end?',
        choices: [
          'The candidate with the longest log wins it',
          'No candidate wins, and it has no leader',
          'The candidate that asked first wins it',
        ],
        right: 1,
      },
      reveal: becomes('follower'),
      outcome: 'No candidate wins this term',
      answer: ({ run, shown }) =>
        t`All vote requests are rejected. ${laneNameAt(run, shown)} can no longer win and reverts to follower, so the term ends without a leader. That costs time, but no client received a wrong result.`,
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
      terms: [
        'A *split vote* is an election that no candidate wins. *Latency* is the time that a message takes.',
      ],
      text: ({ run, at }) =>
        t`Some time later ${laneNameAt(run, at)} tries again. Nothing about the network has changed.`,
      question: {
        prompt: 'Why should it go better this time?',
        choices: [
          'Members that lost once no longer stand',
          'Each member drew a new random timeout for this term',
          'A tie goes to the member with the highest id',
        ],
        right: 1,
      },
      reveal: becomes('leader'),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} wins the next term`,
      answer: ({ run, at, shown }) =>
        t`The other members’ timers had not expired yet. It requested votes, and became leader ${between(run, at, shown)} later. Randomness breaks ties: the wider the range of timeouts relative to the network latency, the rarer split votes are.`,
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

/** Returns the partitioned follower: the first member in the fault's `from` list. */
function isolated(run: RunModel): number {
  const partition = injected('partition')(run, -1);
  const action = JSON.parse(run.trace.text(partition, 0)) as { readonly from: readonly number[] };
  return action.from[0] ?? 0;
}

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
        'A *partition* is a break in the network. It *heals* when the network is repaired.',
        '*PreVote* refines the election that you know. Before a member becomes a candidate, it asks for *pre-votes*.',
      ],
      text: ({ run }) =>
        t`Two clusters run the same scenario: the first without PreVote, the second with it. In both, ${nameOf(run, isolated(run))} is partitioned from the other two for 5 s. The leader is on the other side, and still has a majority.`,
      question: {
        prompt: ({ run }) => t`Without PreVote: what does ${nameOf(run, isolated(run))} do?`,
        choices: [
          'It remains a follower until a leader reaches it',
          'It starts a new election at every timeout',
          'It elects itself, as the only member it can see',
        ],
        right: 1,
      },
      reveal: thereafter(isolatedCampaigns, thereafter(isolatedCampaigns, isolatedCampaigns)),
      outcome: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} has reached term ${arg(run, shown, 'role', 'term')}`,
      answer: ({ run, at, shown }) =>
        t`It starts one election after another. It was in term ${termOf(run, isolated(run), at)}, and is now in term ${arg(run, shown, 'role', 'term')}. The other members are unaffected so far.`,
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
        t`With PreVote, ${laneNameAt(run, at)} first asks whether the others would vote for it. It gets no response, because its requests are dropped.`,
      question: {
        prompt: 'What is its term when the partition heals?',
        choices: [
          'As high as without PreVote',
          'The same as before the partition',
          'One higher than before the partition',
        ],
        right: 1,
      },
      reveal: injected('heal'),
      outcome: ({ run }) => t`${nameOf(run, isolated(run))} is still in the same term`,
      answer:
        'Its term is unchanged. It increments its term only if a majority would vote for it, however long it is isolated.',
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
        t`The partition heals. Without PreVote, ${nameOf(run, isolated(run))} receives a heartbeat with term ${termOf(run, reachableLeader(run, at), at)}, which is lower than its own.`,
      question: {
        prompt: 'What happens then?',
        choices: [
          'It goes back to the lower term, and follows the leader',
          'It responds with its higher term, and the leader steps down',
          'It becomes leader at once, as its term is the highest',
        ],
        right: 1,
      },
      reveal: becomes('follower', (run, at) => laneOf(run, at) !== isolated(run)),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} steps down`,
      answer: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} sees a higher term and steps down immediately, as Raft requires. A member that was unreachable has deposed a healthy leader, and the whole cluster waits for an election.`,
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
        choices: [
          'It wins the election that it was asking for',
          'It follows the leader, and nothing else changes',
          'The leader is confirmed in a new election',
        ],
        right: 1,
      },
      reveal: thereafter(onItsLane(becomes('follower')), returnsLater(2500)),
      outcome: 'The leader stays in place',
      answer: ({ run, at, shown }) =>
        t`It becomes a follower on the first message, and the leader stays in place. Compare the next ${between(run, at, shown)}: with PreVote writes continue, and without it the leader steps down and writes stall.`,
      assert: {
        claim: 'With PreVote the leader stayed and puts succeeded. Without it the leader stepped down.',
        holds: (scene) => {
          const { run, at, shown } = scene;
          const acknowledged = returns(({ status, kind }) => status === 0 && kind === 0);
          return (
            count(run, becomes('leader'), at, shown) === 0 &&
            count(run, acknowledged, at, shown) > 2 &&
            laterStepDowns(scene) > 0
          );
        },
      },
    },
  ],
  end: 'A response with a higher term deposes even a healthy leader. PreVote ensures that a member increments its term only if it could win (Raft thesis, 9.6). Since version 3.5, etcd uses it by default.',
};

/** Returns the leader on the majority side of the partition. */
function reachableLeader(run: RunModel, at: number): number {
  const found = run.members.find(({ id }) => id !== isolated(run) && stateOf(run, id, at).role === 'leader');
  return found?.id ?? 0;
}

function laterStepDowns({ runs }: Scene): number {
  const run = runs[0] as RunModel;
  const healed = injected('heal')(run, -1);
  return count(
    run,
    becomes('follower', (r, e) => laneOf(r, e) !== isolated(r)),
    healed,
    run.trace.length,
  );
}
