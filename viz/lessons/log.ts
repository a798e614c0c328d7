/** Lessons on the log: how an entry is committed, and two bugs that lose an entry that seemed committed. */
import { messageTypeNames } from '../../core/raft/message_names.ts';
import type { LaneId } from '../../sim/base/lane.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import { insideView } from './inside_view.ts';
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
  nameOf,
  nsOf,
  onItsLane,
  returns,
  sent,
  commitOf,
  stateOf,
  thereafter,
  laneNameAt,
} from './lesson.ts';

// --- Lesson: a write is replicated

const isPut = ({ kind }: { readonly kind: number }): boolean => kind === 0;
/** Finds the leader advancing its commit index. */
const leaderCommits: EventFinder = event('commit', (run, at) => leaderAt(run, at) === laneOf(run, at));
const applies: EventFinder = onItsLane(event('apply'));
const followerCommits: EventFinder = event('commit', (run, at) => leaderAt(run, at) !== laneOf(run, at));
const carriesEntries = sent('MsgApp', (run, at) => arg(run, at, 'send', 'entries') > 0);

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
      terms: [
        'To *replicate* an entry is to copy it to the other members, or *replicas*. The leader *appends* it to its log, and sends it in a message that is also called an append.',
        'Data is safe on disk only once the member *syncs* it, with a slow call named *fsync*.',
      ],
      text: 'A client sends a put to any member, and that member forwards it to the leader, which appends an entry to its log. The entry must be replicated to the other members and written to disk.',
      question: {
        prompt: 'What does the leader do first?',
        choices: [
          'It syncs the entry to disk, and then sends it',
          'It sends the entry while its disk is syncing',
          'It responds to the client, and then sends it',
        ],
        right: 1,
      },
      reveal: carriesEntries,
      outcome: 'The leader sends while it syncs',
      answer: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} sends the entry immediately, because its own disk is just one of three (Raft thesis, 10.2.1). Its own fsync is still in progress.`,
      assert: {
        claim: 'The leader sent the append before its own fsync completed.',
        holds: ({ run, shown }) => {
          const starts = event('syncStart', (r, e) => laneOf(r, e) === laneOf(run, shown));
          const near = starts(run, shown - 12);
          const end = event('syncDone', (r, e) => r.trace.causes[e] === near)(run, near);
          return near >= 0 && end > shown;
        },
      },
    },
    {
      title: 'The first acknowledgement',
      waits: 'the first response to the append',
      when: delivered('MsgAppResp'),
      camera: { beforeMs: 40, afterMs: 6 },
      terms: ['A follower *acknowledges* (ack) an entry by responding that it has it.'],
      text: 'One of the two followers has synced the entry to disk and acknowledges it. The other follower’s response has not arrived yet.',
      question: {
        prompt: 'What does the leader know now?',
        choices: [
          'The entry is committed, because two of three have it',
          'Nothing yet: both followers must have the entry',
          'Nothing yet: the follower must apply it first',
        ],
        right: 0,
      },
      reveal: thereafter(leaderCommits, applies),
      outcome: 'The entry is committed',
      answer: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} counts a majority, including itself, and marks the entry as committed: every later leader will have it. Then it applies the entry.`,
      assert: {
        claim: 'One acknowledgement was enough.',
        holds: ({ run, at, shown }) =>
          laneOf(run, at) === laneOf(run, shown) && run.trace.timesNs[at] === run.trace.timesNs[shown],
      },
    },
    {
      title: 'The followers',
      waits: 'the other follower to respond',
      when: delivered('MsgAppResp'),
      camera: { beforeMs: 60, afterMs: 6 },
      terms: [
        'An entry’s *index* is its position in the log. The *commit index* is that of the last committed entry.',
      ],
      text: 'The followers have the entry, but do not know that it is committed, and so they have not applied it.',
      question: {
        prompt: 'How do they learn it?',
        choices: [
          'The leader’s next message carries its own commit index',
          'They ask each other, and count who has that index',
          'They advance the commit index after their fsync',
        ],
        right: 0,
      },
      reveal: thereafter(followerCommits, applies),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} learns of the commit`,
      answer: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} reads the commit index from an append and applies the entry. A follower learns of a commit later than its leader, so its copy can be *stale*: older than the newest write.`,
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
      text: 'A follower is partitioned from the other two members. The client uses only one member, which is one of those two.',
      question: {
        prompt: 'What happens to the next put?',
        choices: ['It waits until all are back', 'It succeeds just as before', 'It is rejected as unsafe'],
        right: 1,
      },
      reveal: thereafter(begins(isPut), itsReturn),
      outcome: 'Two of three are enough',
      answer: ({ run, shown }) =>
        t`It succeeds, because two of three are a majority. The leader keeps sending to the third member, but those messages are dropped. ${laneNameAt(run, shown)} notices nothing.`,
      assert: {
        claim: 'The put was acknowledged, and the partitioned member has not committed it.',
        holds: ({ run, shown }) => {
          const states = run.members.map(({ id }) => commitOf(run, id, shown));
          return run.trace.arg(shown, 1) === 0 && Math.min(...states) < Math.max(...states);
        },
      },
    },
    {
      title: 'The partition heals',
      waits: 'the partition to heal',
      when: injected('heal'),
      camera: { beforeMs: 60, afterMs: 20 },
      text: 'The partition heals. The follower lacks the entries of the last 0.7 s.',
      question: {
        prompt: 'Which member works out what is missing?',
        choices: [
          'The follower: it asks the other follower for the entries',
          'The leader: it goes back when an append is rejected',
          'Neither: the leader always resends its whole log',
        ],
        right: 1,
      },
      reveal: thereafter(
        sent('MsgAppResp', (run, at) => arg(run, at, 'send', 'reject') === 1),
        onItsLane(event('append')),
      ),
      outcome: ({ run, shown }) => t`${laneNameAt(run, shown)} has caught up`,
      answer: ({ run, at, shown }) =>
        t`${laneNameAt(run, shown)} rejects an append that does not follow its last entry, and reports where its log ends. The leader resends from there, and ${between(run, at, shown)} after the partition healed the follower has caught up.`,
      assert: {
        claim: 'The member that was partitioned appended the entries, and now has every committed entry.',
        holds: ({ run, shown }) => {
          const last = arg(run, shown, 'append', 'firstIndex') + arg(run, shown, 'append', 'count') - 1;
          const leader = leaderAt(run, shown);
          return (
            run.trace.kinds[shown] === Kind.append &&
            nameOf(run, leader) !== laneNameAt(run, shown) &&
            last >= commitOf(run, leader, shown) &&
            count(run, event('append'), shown - 1, shown) === 1
          );
        },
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

export const fsyncLoss: Lesson = {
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
  view: insideView({
    member: slow,
    stops: [
      [null, 'acknowledge'],
      [null, 'readWal'],
      [null, 'exit'],
      [null, 'readWal'],
    ],
  }),
  steps: [
    {
      title: 'A slow disk',
      waits: 'a disk to become slow',
      when: injected('disk'),
      camera: { beforeMs: 4, afterMs: 6 },
      text: ({ run }) =>
        t`The program has an injected bug (respond-before-fsync): members respond as soon as they have written, without waiting for fsync. The disk of n${slow(run)} now takes at least 0.1 s for every fsync.`,
      question: {
        prompt: ({ run }) => t`How soon does n${slow(run)} acknowledge the next entry?`,
        choices: [
          'After 0.1 s, when its fsync has completed',
          'Immediately, as if its disk were fast',
          'Never, because the leader stops waiting',
        ],
        right: 1,
      },
      reveal: slowAcknowledges,
      answer:
        'It acknowledges immediately. The entry is only in its page cache, where it can be read back as if it were on disk.',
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
      terms: ['Each value of x names its writer and counts that client’s writes: c1.7 is write 7 of c1.'],
      text: ({ run, at }) =>
        t`${laneNameAt(run, at)} loses power. It had acknowledged the entries up to ${acknowledged(run, laneOf(run, at), at)}.`,
      question: {
        prompt: 'What is it sure to find when it restarts?',
        choices: [
          'Everything that it had acknowledged',
          'Only what a completed fsync had covered',
          'Nothing, because its WAL is now corrupt',
        ],
        right: 1,
      },
      reveal: restarted,
      answer: ({ run, at, shown }) =>
        t`Its log has ${arg(run, shown, 'recovered', 'entries')} entries. It had acknowledged ${acknowledged(run, laneOf(run, at), at)}, so it has lost entries that the leader relies on.`,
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
      text: 'The leader remembers the last index that this member acknowledged, and continues from there.',
      question: {
        prompt: 'What does the member do when a heartbeat carries that index as the commit index?',
        choices: [
          'It accepts the index, and gets the entries later',
          'It panics, because its log is too short',
          'It asks the leader for its whole database',
        ],
        right: 1,
      },
      reveal: event('failed'),
      answer:
        'It panics, correctly: this is impossible if every member keeps what it acknowledged. If a majority had lost the entries, an acknowledged write could be gone without any member noticing.',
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
        t`This is the same scenario without the bug: a member responds only after its fsync completes. ${laneNameAt(run, at)} was slow, but it had acknowledged the entries up to ${acknowledged(run, laneOf(run, at), at)}.`,
      question: {
        prompt: 'What does it find when it restarts this time?',
        choices: [
          'It lacks the last few that it acknowledged',
          'It has every entry that it acknowledged',
          'It has every entry that it ever received',
        ],
        right: 1,
      },
      reveal: restarted,
      answer: ({ run, at, shown }) =>
        t`It has ${arg(run, shown, 'recovered', 'entries')} entries, at least as many as it acknowledged, and gets the rest from the leader. The power failure destroyed only unacknowledged entries. (It was down for ${between(run, at, shown)}.)`,
      assert: {
        claim: 'It has every entry that it acknowledged, and the run passed every check.',
        holds: ({ run, at, shown }) =>
          arg(run, shown, 'recovered', 'entries') >= acknowledged(run, laneOf(run, at), at) &&
          run.info.verdict.passed &&
          nsOf(run, shown) > nsOf(run, at),
      },
    },
  ],
  end: 'A write is not durable until it is synced. An acknowledgement guarantees durability, so it must come after the fsync.',
};

// --- Lesson: Figure 8 of the Raft paper

const leads = becomes('leader');
const ownTerm = (run: RunModel, at: number): number => arg(run, at, 'role', 'term');

/** Finds the third election, whose winner still holds an uncommitted entry from an earlier term. */
const leadsAgain: EventFinder = thereafter(leads, thereafter(leads, leads));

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
      title: 'An entry on two of five',
      waits: 'the leader’s appends to be blocked',
      when: injected('partition'),
      camera: { beforeMs: 300, afterMs: 60 },
      text: ({ run, at }) =>
        t`Five members run on slow links. From now on, appends from n${firstLeaderAt(run, at)}, the leader of term 2, reach only one follower, so new entries are on two of five members. The first of them is entry ${contestedIndex(run)}, in the marked column.`,
      question: {
        prompt: 'Are those entries committed?',
        choices: [
          'Yes: the leader has appended them',
          'No: that takes three of five members',
          'Yes, once both have synced them',
        ],
        right: 1,
      },
      reveal: injected('partition'),
      outcome: ({ run }) => t`Entry ${contestedIndex(run)} is on only two members`,
      answer:
        'No, and no client gets an acknowledgement. Now those two are partitioned from the other three, which will soon time out.',
      assert: {
        claim: 'The leader’s log grew, and the new entries are not committed.',
        holds: ({ run, at, shown }) => {
          const leader = firstLeaderAt(run, at);
          const appends = event('append', (r, e) => laneOf(r, e) === leader);
          return count(run, appends, at, shown) > 0;
        },
      },
    },
    {
      title: 'Another leader',
      waits: 'the three to elect a leader',
      when: leads,
      camera: { beforeMs: 400, afterMs: 60 },
      text: ({ run, at }) =>
        t`${laneNameAt(run, at)} leads term ${ownTerm(run, at)}, elected by three members that never received those last entries of term 2. It appends its own entry at index ${contestedIndex(run)}, where the old leader has an entry of term 2.`,
      question: {
        prompt: 'Is that safe?',
        choices: [
          'Yes: the entries of term 2 there were never committed',
          'No: it should have fetched the old entries first',
          'No: two logs must never differ at one index',
        ],
        right: 0,
      },
      reveal: injected('heal'),
      outcome: ({ run, at }) => t`${laneNameAt(run, at)} has a different entry ${contestedIndex(run)}`,
      answer: ({ run, at }) =>
        t`It is safe. But before its entry is replicated, ${laneNameAt(run, at)} is partitioned and the other members are reconnected.`,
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
        t`${laneNameAt(run, at)} leads term ${ownTerm(run, at)}. It has the entries of term 2 and replicates them. Soon entry ${contestedIndex(run)} is on four of five members.`,
      question: {
        prompt: 'A majority has an entry of term 2. Can the leader of a later term consider it committed?',
        choices: [
          'Yes: an entry on a majority can never be lost',
          'No: another leader could still overwrite it later on',
          'Yes, provided that no member has rejected it',
        ],
        right: 1,
      },
      reveal: onItsLane(event('commit')),
      outcome: ({ run, shown }) =>
        t`${laneNameAt(run, shown)} commits entry ${contestedIndex(run)} too early`,
      answer: ({ run, shown }) =>
        t`This program has an injected bug (commit-earlier-term): it counts replicas for entries of any term. ${laneNameAt(run, shown)} commits up to ${arg(run, shown, 'commit', 'index')}, an entry of term 2, and applies it.`,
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
      terms: [
        'A member votes only for a candidate whose log is at least as *up to date* as its own. The log whose last entry has the higher term is more up to date. With equal terms, the longer log is.',
      ],
      when: leads,
      camera: { beforeMs: 300, afterMs: 60 },
      text: ({ run, at }) =>
        t`The first two are partitioned again, and ${laneNameAt(run, at)} is reconnected. Its last entry has term ${secondTerm(run)} and those of its two voters have term 2, so it wins the election and leads term ${ownTerm(run, at)}.`,
      question: {
        prompt: 'What happens to the committed entry?',
        choices: [
          'It stays, because a majority has it',
          ({ run }) => t`It is overwritten by an entry of term ${secondTerm(run)}`,
          'The new leader copies it from a voter',
        ],
        right: 1,
      },
      reveal: onItsLane(event('commit', (run, at) => arg(run, at, 'commit', 'index') >= contestedIndex(run))),
      outcome: ({ run }) => t`Committed entry ${contestedIndex(run)} is overwritten`,
      answer: ({ run, at }) =>
        t`${laneNameAt(run, at)} overwrites it on both of its voters: in the marked column, their 2 has become a ${secondTerm(run)}. It commits and applies its own entry ${contestedIndex(run)}, although the leader before it has applied a different one. Raft must never allow that.`,
      assert: {
        claim: ({ run }) =>
          t`Two members replaced their entry ${contestedIndex(run)}, and the checker found a leader without a committed entry.`,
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
        t`This is the same scenario with the correct rule. ${laneNameAt(run, at)} leads term ${ownTerm(run, at)} and replicates the entries of term 2.`,
      question: {
        prompt: 'When does it consider them committed?',
        choices: [
          'Once all five members have the entries of term 2',
          'Once three members have an entry of its own term',
          'Once three members have acknowledged them a second time',
        ],
        right: 1,
      },
      reveal: onItsLane(event('commit')),
      outcome: ({ run }) => t`Entry ${contestedIndex(run)} is safely committed`,
      answer: ({ run, at, shown }) =>
        t`An entry of term ${ownTerm(run, at)} on three members is final, because a member that lacks it can no longer be elected. Committing it also commits every earlier entry, up to index ${arg(run, shown, 'commit', 'index')}. That is why a new leader appends an empty entry first.`,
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
