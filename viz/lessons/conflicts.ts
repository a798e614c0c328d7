/** Lessons on logs that conflict: the election restriction, the repair of a log, and Figure 8. */
import type { LaneId } from '../../sim/base/lane.ts';
import type { RunModel } from '../model/run_model.ts';
import { t } from '../model/text.ts';
import {
  arg,
  becomes,
  count,
  delivered,
  event,
  type EventFinder,
  injected,
  laneNameAt,
  laneOf,
  type Lesson,
  nameOf,
  onItsLane,
  sent,
  stateOf,
  thereafter,
  commitOf,
} from './lesson.ts';

const leads = becomes('leader');
const ownTerm = (run: RunModel, at: number): number => arg(run, at, 'role', 'term');

/** Finds the election of the second leader. */
const secondElection: EventFinder = thereafter(injected('partition'), leads);
const secondTerm = (run: RunModel): number => ownTerm(run, secondElection(run, -1));

/** Returns the index at which the first two leaders append different entries. */
const contestedIndex = (run: RunModel): number =>
  arg(run, thereafter(secondElection, onItsLane(event('append')))(run, -1), 'append', 'firstIndex');

/** Returns the term of a member's entry at that index right after an event. */
function contestedTerm(run: RunModel, lane: LaneId, at: number): number | undefined {
  const contested = contestedIndex(run);
  const { log } = run.facts.stateAt(lane, at);
  return log?.find(({ lastIndex }) => lastIndex >= contested)?.term ?? undefined;
}

// --- Lesson: the election restriction, and the repair of a log

const camera = { beforeMs: 60, afterMs: 20 };
const firstLeader = (run: RunModel): string => laneNameAt(run, leads(run, -1));

/** Returns a field of the message that the event `at` delivers. */
const received = (run: RunModel, at: number, name: string): number =>
  arg(run, run.trace.causes[at] as number, 'send', name);

const withMessage: Lesson['shows'] = (run) => ({
  subjects: ['terms', 'message'],
  markedEntry: contestedIndex(run),
  hidesClients: true,
});

export const logConflict: Lesson = {
  id: 'log-conflict',
  title: 'Conflicting logs',
  summary:
    'Why the longest log can lose an election, and how a leader repairs a log that differs from its own.',
  shows: withMessage,
  runs: [{ name: 'conflict', scenario: 'lesson-conflict', seed: '1' }],
  steps: [
    {
      title: 'Two leaders, two logs',
      waits: 'a second leader',
      when: secondElection,
      camera: { ...camera, beforeMs: 400 },
      shows: (run) => ({ subjects: ['terms'], markedEntry: contestedIndex(run), hidesClients: true }),
      text: ({ run, at }) =>
        t`While partitioned, ${firstLeader(run)} has appended three entries of term 2. Now ${laneNameAt(run, at)} leads the other side.`,
      question: {
        prompt: ({ run }) => t`Can it commit a different entry ${contestedIndex(run)}?`,
        choices: ['No: that index is taken', 'Yes: it has a majority', 'Only after the partition heals'],
        right: 1,
      },
      reveal: onItsLane(event('commit', (run, at) => arg(run, at, 'commit', 'index') > contestedIndex(run))),
      outcome: ({ run }) => t`The logs differ from entry ${contestedIndex(run)}`,
      answer:
        'It commits two entries of its own term. Now the logs *conflict*: one index has different terms. The old leader hears no majority, so etcd’s CheckQuorum makes it step down.',
      assert: {
        claim: 'The old leader has an entry of term 2 where the other two have one of the new term.',
        holds: ({ run, shown }) =>
          run.members.filter(({ id }) => contestedTerm(run, id, shown) === secondTerm(run)).length === 2 &&
          contestedTerm(run, laneOf(run, leads(run, -1)), shown) === 2,
      },
    },
    {
      title: 'The longest log',
      waits: 'a vote request from the old leader',
      when: thereafter(injected('heal'), delivered('MsgVote')),
      camera,
      text: ({ run }) =>
        t`The new leader has crashed. ${firstLeader(run)} is back, and requests a vote with the longest log.`,
      question: {
        prompt: ({ run, at }) => t`Does ${laneNameAt(run, at)} grant it?`,
        choices: [
          'Yes: that log is longer',
          'Yes: that request has a higher term',
          'No: that log ends in an older term',
        ],
        right: 2,
      },
      reveal: sent('MsgVoteResp'),
      outcome: ({ run, at }) => t`${laneNameAt(run, at)} refuses its vote`,
      answer:
        'A log is more *up to date* if its lastLogTerm is higher, and length only breaks ties. This *election restriction* protects committed entries.',
      assert: {
        claim: 'The candidate had the higher term and the longer log, and did not get the vote.',
        holds: ({ run, at, shown }) => {
          const { term, lastIndex } = run.facts.stateAt(laneOf(run, at), at - 1);
          return (
            received(run, at, 'term') > (term ?? Infinity) &&
            received(run, at, 'index') > (lastIndex ?? Infinity) &&
            arg(run, shown, 'send', 'reject') === 1
          );
        },
      },
    },
    {
      title: 'The logs are compared',
      waits: 'the next leader’s first append',
      when: thereafter(leads, delivered('MsgApp')),
      camera,
      text: ({ run, at }) =>
        t`The next leader sends ${laneNameAt(run, at)} an append. It must follow entry ${received(run, at, 'index')} (*prevLogIndex*), of term ${received(run, at, 'logTerm')} (*prevLogTerm*).`,
      question: {
        prompt: ({ run, at }) => t`What does ${laneNameAt(run, at)} do?`,
        choices: ['It rejects the append', 'It adds it at the end', 'It sends its own entries'],
        right: 0,
      },
      reveal: sent('MsgAppResp'),
      outcome: ({ run, at }) => t`${laneNameAt(run, at)} rejects the append`,
      answer:
        'Its own entry there has term 2, so this *consistency check* fails. Logs that share an entry also share all earlier ones.',
      assert: {
        claim: 'The follower had an entry at prevLogIndex, and still rejected the append.',
        holds: ({ run, at, shown }) =>
          (run.facts.stateAt(laneOf(run, at), at).lastIndex ?? 0) >= received(run, at, 'index') &&
          arg(run, shown, 'send', 'reject') === 1,
      },
    },
    {
      title: 'A second attempt',
      waits: 'the response to arrive',
      when: delivered('MsgAppResp'),
      camera,
      text: 'The leader receives the rejection.',
      question: {
        prompt: 'What becomes of the conflicting entries?',
        choices: ['They move to the end', 'They are overwritten', 'The leader adopts them'],
        right: 1,
      },
      reveal: event('append', (run, at) => arg(run, at, 'append', 'term') > secondTerm(run)),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} has the leader’s entries`,
      answer: ({ run, shown }) =>
        t`The leader lowers nextIndex to ${contestedIndex(run)}, and ${laneNameAt(run, shown)} replaces its entries from there. Basic Raft goes back one entry per rejection. etcd uses the follower’s hint to skip several.`,
      assert: {
        claim: 'No member has the old leader’s uncommitted entries any more.',
        holds: ({ run, shown }) =>
          run.members.every(({ id }) => contestedTerm(run, id, shown) === secondTerm(run)),
      },
    },
  ],
  end: 'A leader never changes its own entries, and overwrites those that conflict with them. That is safe, because only a member with every committed entry can be elected.',
};

// --- Lesson: Figure 8 of the Raft paper

/** Finds the third election, whose winner still holds an uncommitted entry from an earlier term. */
const leadsAgain: EventFinder = thereafter(leads, thereafter(leads, leads));

export const figure8: Lesson = {
  id: 'figure-8',
  title: 'Figure 8',
  summary:
    'Why a leader counts replicas only for entries of its own term: the counterexample from the Raft paper.',
  shows: (run) => ({ subjects: ['terms'], markedEntry: contestedIndex(run), hidesClients: true }),
  runs: [
    {
      name: 'with the bug',
      scenario: 'bug-commit-earlier-term',
      seed: '1',
      bugs: ['commit-earlier-term'],
    },
    { name: 'without the bug', scenario: 'bug-commit-earlier-term', seed: '1' },
  ],
  steps: [
    {
      title: 'Blocked appends',
      waits: 'the leader’s appends to be blocked',
      when: injected('partition'),
      camera: { beforeMs: 300, afterMs: 60 },
      text: ({ run, at }) =>
        t`Links with red bars drop appends. So entry ${contestedIndex(run)} from ${nameOf(run, firstLeaderAt(run, at))} will reach only one follower.`,
      question: {
        prompt: 'Will that commit it?',
        choices: ['Yes: the leader has it', 'No: that takes three', 'Yes, once both sync it'],
        right: 1,
      },
      reveal: injected('partition'),
      outcome: ({ run }) => t`Entry ${contestedIndex(run)} is on only two members`,
      answer:
        'Two of five are too few. Now those two are partitioned. The blocked links will stop the next leader’s appends too.',
      assert: {
        claim: 'The leader’s log grew, and the new entries are not committed.',
        holds: ({ run, at, shown }) => {
          const leader = firstLeaderAt(run, at);
          const appends = event('append', (r, e) => laneOf(r, e) === leader);
          const first = appends(run, at);
          return (
            first >= 0 &&
            first < shown &&
            commitOf(run, leader, shown) < arg(run, first, 'append', 'firstIndex')
          );
        },
      },
    },
    {
      title: 'Another leader',
      waits: 'the three to elect a leader',
      when: leads,
      camera: { beforeMs: 400, afterMs: 60 },
      text: ({ run, at }) =>
        t`The other three elect ${laneNameAt(run, at)} in term ${ownTerm(run, at)}. It appends a different entry ${contestedIndex(run)}.`,
      question: {
        prompt: 'Is that safe?',
        choices: [
          'Yes: the old one is uncommitted',
          'No: it must fetch the old one',
          'No: logs must never differ',
        ],
        right: 0,
      },
      reveal: injected('heal'),
      outcome: ({ run, at }) => t`${laneNameAt(run, at)} has a different entry ${contestedIndex(run)}`,
      answer: ({ run, at }) =>
        t`It is safe. But before its entry is replicated, ${laneNameAt(run, at)} is partitioned and the others are reconnected.`,
      assert: {
        claim: 'Its entry is only in its own log.',
        holds: ({ run, at, shown }) => {
          const others = event(
            'append',
            (r, e) => laneOf(r, e) !== laneOf(run, at) && arg(r, e, 'append', 'term') === ownTerm(run, at),
          );
          return count(run, others, at, shown) === 0;
        },
      },
    },
    {
      title: 'The old entry is replicated',
      waits: 'one of the first two to lead again',
      when: leads,
      camera: { beforeMs: 300, afterMs: 100 },
      text: ({ run, at }) =>
        t`${laneNameAt(run, at)} leads term ${ownTerm(run, at)}. It replicates the old entry ${contestedIndex(run)} to a majority.`,
      question: {
        prompt: 'May it commit that entry of term 2?',
        choices: [
          'Yes: a majority has it',
          'No: it could still be overwritten',
          'Yes, unless a member rejects it',
        ],
        right: 1,
      },
      reveal: onItsLane(event('commit')),
      outcome: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} commits entry ${contestedIndex(run)} too early`,
      answer: ({ run, shown }) =>
        t`It may not. But with this run’s injected bug (commit-earlier-term), ${laneNameAt(run, shown)} commits and applies entry ${arg(run, shown, 'commit', 'index')}.`,
      assert: {
        claim:
          'The first entry that it commits is from an earlier term: no entry of its own term is on three members yet.',
        holds: ({ run, at, shown }) =>
          arg(run, shown, 'commit', 'index') <= lastIndexOfTerm(run, laneOf(run, shown), 2, shown) &&
          ownTerm(run, at) > 2,
      },
    },
    {
      title: 'The second leader returns',
      waits: 'it to be elected once more',
      when: leads,
      camera: { beforeMs: 300, afterMs: 60 },
      text: ({ run, at }) =>
        t`${laneNameAt(run, at)} returns, and the first two are partitioned. Its last entry has term ${secondTerm(run)}, so it wins term ${ownTerm(run, at)}.`,
      question: {
        prompt: 'What happens to the committed entry?',
        choices: ['It stays', 'It is overwritten', 'The new leader copies it'],
        right: 1,
      },
      reveal: onItsLane(event('commit', (run, at) => arg(run, at, 'commit', 'index') >= contestedIndex(run))),
      outcome: ({ run }) => t`Committed entry ${contestedIndex(run)} is overwritten`,
      answer: ({ run, at }) =>
        t`${laneNameAt(run, at)} overwrites it with term ${secondTerm(run)} on two members. Now members have applied different entries at index ${contestedIndex(run)}. Raft must never allow that.`,
      assert: {
        claim: ({ run }) =>
          t`Two members replaced their entry ${contestedIndex(run)}, and a leader lacked a committed entry.`,
        holds: ({ run, at, shown }) =>
          run.members.filter(
            ({ id }) => contestedTerm(run, id, at) === 2 && contestedTerm(run, id, shown) === secondTerm(run),
          ).length === 2 && run.info.verdict.violations.some(({ id }) => id === 'raft/leader-completeness'),
      },
    },
    {
      title: 'The correct commit rule',
      run: 1,
      waits: 'the same leader, in the run without the bug',
      when: leadsAgain,
      camera: { beforeMs: 300, afterMs: 100 },
      text: ({ run, at }) =>
        t`Without the bug, ${laneNameAt(run, at)} leads term ${ownTerm(run, at)} and replicates the old entries.`,
      question: {
        prompt: 'When does it commit them?',
        choices: [
          'When all five have them',
          'With an entry of its term',
          'After a second round of acknowledgements',
        ],
        right: 1,
      },
      reveal: onItsLane(event('commit')),
      outcome: ({ run }) => t`Entry ${contestedIndex(run)} is safely committed`,
      answer: ({ run, at, shown }) =>
        t`Once a majority has an entry of term ${ownTerm(run, at)}, no member without it can win. That commits everything up to ${arg(run, shown, 'commit', 'index')}. Hence a leader’s no-op.`,
      assert: {
        claim: 'The first entry that it commits is from its own term, and the run passed every check.',
        holds: ({ run, at, shown }) =>
          arg(run, shown, 'commit', 'index') > lastIndexOfTerm(run, laneOf(run, shown), 2, shown) &&
          ownTerm(run, at) > 2 &&
          run.info.verdict.passed,
      },
    },
  ],
  end: 'An entry is not committed just because a majority has it. The majority must also have an entry from the leader’s own term.',
};

function firstLeaderAt(run: RunModel, at: number): number {
  const found = run.members.find(({ id }) => stateOf(run, id, at).role === 'leader');
  return found?.id ?? 0;
}

/** Returns the last index at which a member appended an entry of `term`, up to the event `before`. */
function lastIndexOfTerm(run: RunModel, lane: LaneId, term: number, before: number): number {
  const appends = event('append', (r, e) => laneOf(r, e) === lane && arg(r, e, 'append', 'term') === term);
  let last = 0;
  for (let at = appends(run, -1); at >= 0 && at <= before; at = appends(run, at))
    last = arg(run, at, 'append', 'firstIndex') + arg(run, at, 'append', 'count') - 1;
  return last;
}
