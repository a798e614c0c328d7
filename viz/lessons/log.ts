/** Lessons on the log: how an entry is committed, and two bugs that lose an entry that seemed committed. */
import { messageTypeNames } from '../../core/raft/message_names.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import type { RunModel } from '../model/run_model.ts';
import { t, translatedMessage } from '../model/text.ts';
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
  nameOf,
  nsOf,
  onItsLane,
  returns,
  sent,
  stateOf,
  thereafter,
  laneNameAt,
} from './lesson.ts';

// --- replication

const isPut = ({ kind }: { readonly kind: number }): boolean => kind === 0;
/** Finds the leader advancing its commit index. */
const leaderCommits: EventFinder = event('commit', (run, at) => leaderAt(run, at) === laneOf(run, at));
const followerCommits: EventFinder = event('commit', (run, at) => leaderAt(run, at) !== laneOf(run, at));
const carriesEntries = sent('MsgApp', (run, at) => arg(run, at, 'send', 'entries') > 0);

export const replication: Lesson = {
  id: 'replication',
  title: 'A write is replicated',
  summary:
    'What happens between a client’s put and its answer, and how a member catches up that missed something.',
  runs: [{ name: 'replication', scenario: 'lesson-replication', seed: '1' }],
  steps: [
    {
      title: 'An entry for the log',
      waits: 'a put to begin',
      when: thereafter(becomes('leader'), thereafter(returns(isPut), begins(isPut))),
      camera: { beforeMs: 15, afterMs: 12 },
      text: 'A client asks some member to put a value; whoever is asked passes it on to the leader, which appends an entry to its log. The entry must come to the others’ logs, and to disks.',
      question: {
        prompt: 'What does the leader do first?',
        choices: [
          'It syncs the entry to its own disk, then sends it',
          'It sends it to the others while its own disk still works',
          'It answers the client',
        ],
        right: 1,
      },
      reveal: carriesEntries,
      answer: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} sends at once; its own disk is one of three, and no more special than the others (Raft thesis, 10.2.1). Its own fsync is still under way.`,
      assert: {
        claim: 'The append left before the leader’s disk was done.',
        holds: ({ run, shown }) => {
          const starts = event('syncStart', (r, e) => laneOf(r, e) === laneOf(run, shown));
          const near = starts(run, shown - 12);
          const end = event('syncDone', (r, e) => r.trace.causes[e] === near)(run, near);
          return near >= 0 && end > shown;
        },
      },
    },
    {
      title: 'The first answer',
      waits: 'the first answer to the append',
      when: delivered('MsgAppResp'),
      camera: { beforeMs: 40, afterMs: 6 },
      text: 'One of the two followers has the entry on its disk and says so. The other one’s answer has not come yet.',
      question: {
        prompt: 'What does the leader know now?',
        choices: [
          'The entry is committed: two of three have it',
          'Nothing yet: it needs all answers',
          'It may tell the client, but not commit',
        ],
        right: 0,
      },
      reveal: (run, at) => leaderCommits(run, at - 6),
      answer: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} counts a majority, itself included, and takes the entry for committed: every later leader will have it. Then it applies it.`,
      assert: {
        claim: 'One answer was enough.',
        holds: ({ run, at, shown }) =>
          laneOf(run, at) === laneOf(run, shown) && run.trace.timesNs[at] === run.trace.timesNs[shown],
      },
    },
    {
      title: 'The followers',
      waits: 'the other follower to answer',
      when: delivered('MsgAppResp'),
      camera: { beforeMs: 60, afterMs: 6 },
      text: 'The followers have the entry, but do not know that it is committed, and so they have not applied it.',
      question: {
        prompt: 'How do they learn it?',
        choices: [
          'From the next message of the leader: each carries its commit index',
          'They ask each other and count',
          'By a second fsync',
        ],
        right: 0,
      },
      reveal: followerCommits,
      answer: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} finds the commit index in an append and applies the entry. A follower always knows a little less than its leader: that is why it can’t answer reads by itself.`,
      assert: {
        claim: 'The follower knew it after the leader, never before.',
        holds: ({ run, shown }) => {
          const leader = leaderAt(run, shown);
          const { commit } = stateOf(run, leader, shown);
          return leader !== laneOf(run, shown) && commit >= arg(run, shown, 'commit', 'index');
        },
      },
    },
    {
      title: 'One is cut off',
      waits: 'a partition',
      when: injected('partition'),
      camera: { beforeMs: 60, afterMs: 20 },
      text: 'A follower is cut off from the other two.',
      question: {
        prompt: 'What becomes of the next put?',
        choices: ['It waits until all are back', 'It is answered as before', 'It is refused'],
        right: 1,
      },
      reveal: thereafter(begins(isPut), itsReturn),
      answer: ({ run, shown }) =>
        t`It is done: two of three are a majority. The leader goes on sending to the third, and its messages are lost. ${laneNameAt(run, shown)} notices nothing.`,
      assert: {
        claim: 'The put was acknowledged, and the member that is cut off does not know of it.',
        holds: ({ run, shown }) => {
          const states = run.members.map(({ id }) => stateOf(run, id, shown).commit);
          return run.trace.arg(shown, 1) === 0 && Math.min(...states) < Math.max(...states);
        },
      },
    },
    {
      title: 'The partition is over',
      waits: 'the partition to heal',
      when: injected('heal'),
      camera: { beforeMs: 60, afterMs: 20 },
      text: 'The partition heals. The follower lacks the entries of the last 0.7 s.',
      question: {
        prompt: 'Who finds out what it lacks?',
        choices: [
          'The follower: it asks for what is missing',
          'The leader: a message that does not fit is refused, with a hint where to go on from',
          'Nobody; it gets a copy of everything',
        ],
        right: 1,
      },
      reveal: thereafter(
        sent('MsgAppResp', (run, at) => arg(run, at, 'send', 'reject') === 1),
        onItsLane(event('append')),
      ),
      answer: ({ run, at, shown }) =>
        t`${laneNameAt(run, shown)} refuses what does not follow its last entry, and says where its log ends. The leader sends from there: ${between(run, at, shown)} after the partition healed it has what it missed.`,
      assert: {
        claim:
          'The entries came to the member that had been cut off, and after them it has all of the leader’s.',
        holds: ({ run, shown }) => {
          const last = arg(run, shown, 'append', 'firstIndex') + arg(run, shown, 'append', 'count') - 1;
          const leader = leaderAt(run, shown);
          return (
            run.trace.kinds[shown] === Kind.append &&
            nameOf(run, leader) !== laneNameAt(run, shown) &&
            last >= stateOf(run, leader, shown).commit &&
            count(run, event('append'), shown - 1, shown) === 1
          );
        },
      },
    },
  ],
  end: 'Acknowledged means: on the disks of a majority. Whoever is missing is brought up to date from the leader’s log.',
};

// --- fsync loss

/** Returns the last index that a member acknowledged to its leader before an event. */
function acknowledged(run: RunModel, lane: number, before: number): number {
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

export const fsyncLoss: Lesson = {
  id: 'fsync',
  title: 'What a power failure takes',
  summary: 'Why an answer must wait for the disk, shown on a program that does not wait.',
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
        t`The program has an injected bug (respond-before-fsync): members answer as soon as they have written, without waiting for the disk. The disk of n${slow(run)} now takes at least 0.1 s for every fsync.`,
      question: {
        prompt: ({ run }) => t`How soon does n${slow(run)} acknowledge the next entry?`,
        choices: ['After 0.1 s', 'At once, as if its disk were fast', 'Not at all'],
        right: 1,
      },
      reveal: slowAcknowledges,
      answer:
        'At once. What it acknowledged is in its page cache only, where it looks just like on a disk: it can be read back. (The inspector shows what a crash now would lose.)',
      assert: {
        claim: 'No fsync of it had ended between the change of its disk and its first acknowledgement.',
        holds: ({ run, at, shown }) => lastBefore(run, 'syncDone', laneOf(run, shown), shown) < at,
      },
    },
    {
      title: 'The power fails',
      waits: 'the member to lose power',
      when: event('crash'),
      camera: { beforeMs: 250, afterMs: 30 },
      text: ({ run, at }) =>
        t`${laneNameAt(run, at)} loses power. It had acknowledged the entries up to ${acknowledged(run, laneOf(run, at), at)}.`,
      question: {
        prompt: 'What does it find when it starts again?',
        choices: ['All it had acknowledged', 'Only what an fsync had covered', 'Nothing: its disk is empty'],
        right: 1,
      },
      reveal: restarted,
      answer: ({ run, at, shown }) =>
        t`Its log has ${arg(run, shown, 'recovered', 'entries')} entries. It had said ${acknowledged(run, laneOf(run, at), at)}: everything between is forgotten, by a member that the leader relied on.`,
      assert: {
        claim: 'It came back with less than it had acknowledged.',
        holds: ({ run, at, shown }) =>
          arg(run, shown, 'recovered', 'entries') < acknowledged(run, laneOf(run, at), at),
      },
    },
    {
      title: 'The leader speaks to it',
      waits: 'the next event of the member that forgot',
      when: event('role', (run, at) => laneOf(run, at) === slow(run)),
      camera: { beforeMs: 10, afterMs: 6 },
      text: 'The leader remembers what that member had acknowledged, and goes on from there.',
      question: {
        prompt: 'What does the member do with a heartbeat that says: all up to there is committed?',
        choices: [
          'It takes it: it will get the entries later',
          'It stops: it is told that entries are committed that its log never had',
          'It asks for a snapshot',
        ],
        right: 1,
      },
      reveal: event('failed'),
      answer:
        'It stops itself, rightly: this can’t be if every member keeps what it acknowledged. Had it been the majority’s memory that was lost, a write that a client was told of would be gone, and nobody would stop.',
      assert: {
        claim: 'It is the member that forgot, and a check of the run says that it did.',
        holds: ({ run, shown }) => laneOf(run, shown) === slow(run) && !run.info.verdict.passed,
      },
    },
    {
      title: 'The same, waiting for the disk',
      run: 1,
      waits: 'the power to fail in the run without the bug',
      when: event('crash'),
      camera: { beforeMs: 250, afterMs: 30 },
      text: ({ run, at }) =>
        t`The same scenario, without the bug: answers leave only with the end of the fsync. ${laneNameAt(run, at)} was slow, but it had acknowledged the entries up to ${acknowledged(run, laneOf(run, at), at)}.`,
      question: {
        prompt: 'And now, when it starts again?',
        choices: ['It lacks some of them', 'It has all of them', 'It can’t start'],
        right: 1,
      },
      reveal: restarted,
      answer: ({ run, at, shown }) =>
        t`It has ${arg(run, shown, 'recovered', 'entries')} entries, no less than it had acknowledged, and gets the others from the leader. The power took what nobody had been told of. (Down for ${between(run, at, shown)}.)`,
      assert: {
        claim: 'It has all it had acknowledged, and every guarantee held.',
        holds: ({ run, at, shown }) =>
          arg(run, shown, 'recovered', 'entries') >= acknowledged(run, laneOf(run, at), at) &&
          run.info.verdict.passed &&
          nsOf(run, shown) > nsOf(run, at),
      },
    },
  ],
  end: 'Written is not durable. An acknowledgement is a guarantee about the disk, and must come after it.',
};

// --- figure8

const leads = becomes('leader');
const ownTerm = (run: RunModel, at: number): number => arg(run, at, 'role', 'term');

/** Finds the third election, whose winner still holds an uncommitted entry from an earlier term. */
const leadsAgain: EventFinder = thereafter(leads, thereafter(leads, leads));

function brokenLine(run: RunModel): string {
  return translatedMessage(run.info.verdict.violations.find(({ id }) => id === 'raft/leader-completeness'));
}

export const figure8: Lesson = {
  id: 'figure-8',
  title: 'Figure 8',
  summary: 'Why a leader counts only entries of its own term: the famous counterexample of the Raft paper.',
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
      title: 'An entry on two of five',
      waits: 'the leader’s appends to be held up',
      when: injected('partition'),
      camera: { beforeMs: 300, afterMs: 60 },
      text: ({ run, at }) =>
        t`Five members, slow links. From now on the appends of n${stateLeader(run, at)}, leader of term 2, reach one follower only; what it appends stands on two of five.`,
      question: {
        prompt: 'Are those entries committed?',
        choices: ['Yes', 'No: that takes three', 'As soon as they are on a disk'],
        right: 1,
      },
      reveal: injected('partition'),
      answer:
        'No, and no client is told anything. Now the two are cut off from the other three, who will soon miss their leader.',
      assert: {
        claim: 'The leader’s log grew, and what it has appended since is not committed.',
        holds: ({ run, at, shown }) => {
          const leader = stateLeader(run, at);
          const appends = event('append', (r, e) => laneOf(r, e) === leader);
          return count(run, appends, at, shown) > 0;
        },
      },
    },
    {
      title: 'Another leader',
      waits: 'the three to elect somebody',
      when: leads,
      camera: { beforeMs: 400, afterMs: 60 },
      text: ({ run, at }) =>
        t`${laneNameAt(run, at)} leads term ${ownTerm(run, at)}, elected by three who never had those last entries of term 2. It appends an entry of its own, at the very index where the others have one of term 2.`,
      question: {
        prompt: 'Was that right?',
        choices: [
          'Yes: nothing that was committed is lost',
          'No: it should have asked the two for theirs',
          'No: a term was skipped',
        ],
        right: 0,
      },
      reveal: injected('heal'),
      answer: ({ run, at }) =>
        t`It was. But before its entry reaches anybody, ${laneNameAt(run, at)} is cut off, and the others are joined again.`,
      assert: {
        claim: 'Its entry stands on its own log only.',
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
      title: 'The old entry is sent on',
      waits: 'one of the first two to lead again',
      when: leads,
      camera: { beforeMs: 300, afterMs: 100 },
      text: ({ run, at }) =>
        t`${laneNameAt(run, at)} leads term ${ownTerm(run, at)}. It has the entries of term 2 and sends them on. Soon the first of them stands on four of five.`,
      question: {
        prompt: 'A majority has an entry of term 2. May the leader of a later term take it for committed?',
        choices: [
          'Yes: a majority has it',
          'No: it may still be overwritten by the leader between',
          'Yes, if nobody objects',
        ],
        right: 1,
      },
      reveal: onItsLane(event('commit')),
      answer: ({ run, shown }) =>
        t`This program has an injected bug (commit-earlier-term): it counts any entry. ${laneNameAt(run, shown)} commits up to ${arg(run, shown, 'commit', 'index')}, an entry of term 2, and applies it.`,
      assert: {
        claim: 'What it commits first is not of its own term: none of its own is on three members yet.',
        holds: ({ run, at, shown }) =>
          arg(run, shown, 'commit', 'index') <= lastIndexOfTerm(run, laneOf(run, shown), 2, shown) &&
          ownTerm(run, at) > 2,
      },
    },
    {
      title: 'The leader between is back',
      waits: 'it to be elected once more',
      when: leads,
      camera: { beforeMs: 300, afterMs: 60 },
      text: ({ run, at }) =>
        t`The first two are cut off once more, and ${laneNameAt(run, at)} is back. Its last entry is of term 5, those of its two voters are of term 2: it is elected, rightly, and leads term ${ownTerm(run, at)}.`,
      question: {
        prompt: 'What becomes of the entry that was committed?',
        choices: ['It stays', 'It is overwritten by another one', 'The new leader gets it first'],
        right: 1,
      },
      reveal: event('violation'),
      answer: ({ run }) => t`It is lost. The checker: ${brokenLine(run)}.`,
      assert: {
        claim: 'The check “leader completeness” found it.',
        holds: ({ run }) => brokenLine(run) !== '',
      },
    },
    {
      title: 'The rule that helps',
      run: 1,
      waits: 'the same leader, in the run without the bug',
      when: leadsAgain,
      camera: { beforeMs: 300, afterMs: 100 },
      text: ({ run, at }) =>
        t`The same scenario with the right rule. ${laneNameAt(run, at)} leads term ${ownTerm(run, at)} and sends on the entries of term 2.`,
      question: {
        prompt: 'When does it take them for committed?',
        choices: [
          'Never',
          'With the first entry of its own term that three members have',
          'After a second round',
        ],
        right: 1,
      },
      reveal: onItsLane(event('commit')),
      answer: ({ run, at, shown }) =>
        t`An entry of term ${ownTerm(run, at)} on three members makes it final: whoever lacks it can’t be elected any more. With it everything before is committed, at ${arg(run, shown, 'commit', 'index')}. That is why a new leader appends an empty entry first.`,
      assert: {
        claim: 'What it commits first is of its own term, and every guarantee held.',
        holds: ({ run, at, shown }) =>
          arg(run, shown, 'commit', 'index') > lastIndexOfTerm(run, laneOf(run, shown), 2, shown) &&
          ownTerm(run, at) > 2 &&
          run.info.verdict.passed,
      },
    },
  ],
  end: 'A majority of copies is not a commit. Only an entry of the leader’s own term, on a majority, is.',
};

function stateLeader(run: RunModel, at: number): number {
  const found = run.members.find(({ id }) => stateOf(run, id, at).role?.role === 3);
  return found?.id ?? 0;
}

/** Returns the last index at which a member appended an entry of `term`, up to the event `before`. */
function lastIndexOfTerm(run: RunModel, lane: number, term: number, before: number): number {
  const appends = event('append', (r, e) => laneOf(r, e) === lane && arg(r, e, 'append', 'term') === term);
  let last = 0;
  for (let at = appends(run, -1); at >= 0 && at <= before; at = appends(run, at))
    last = arg(run, at, 'append', 'firstIndex') + arg(run, at, 'append', 'count') - 1;
  return last;
}
