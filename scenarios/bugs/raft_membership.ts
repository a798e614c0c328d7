/** Bugs of raft’s terms and changes of the membership: two majorities without a common member, or none at all. */
import { etcd } from '../../sim/services/etcd/service.ts';
import { nsPerMs } from '../../core/limits.ts';
import { expectingAnswers, judgeAnswers } from '../workloads/answers.ts';
import type { PlantedBug } from './planted_bug.ts';
import { oneRegister } from './steps.ts';

const silentToLowerLeader: PlantedBug = {
  id: 'silent-to-lower-leader',
  code: 'R6',
  source: 'etcd #5468',
  versions: 'etcd’s raft before 3.0, with CheckQuorum',
  title: 'A member in a higher term ignores the leader in silence',
  cause:
    'A member that raised its term while it was cut off comes back among others that have a leader in a lower term. Its messages do not depose that leader, because followers who hear from a leader do not listen to candidates. So it has to answer the leader’s messages, for all that they are of a lower term: the answer’s term makes the leader step down, and everybody meets in a later term. With this bug it drops them, and stays outside for as long as the leader lives.',
  guarantee: 'A member that is up and connected takes part again (Raft thesis 4.2.3, 9.6: liveness).',
  check: 'etcd/convergence',
  missed: 'A quorum serves every client; the member is up, connected, and gets nothing any more.',
  lesson: 'Whoever refuses to be disturbed must still be told that it is behind.',
  script: {
    schedule: [
      'What a follower says is lost.',
      'The leader is asked to hand over to it: it raises its term, and nobody hears of it.',
      'The cut heals: a member of a higher term hears from a leader of a lower one.',
    ],
    scenario: {
      name: 'bug-silent-to-lower-leader',
      description:
        'The leader hands over to a member that is cut off as soon as it has raised its term, and comes back to a leader of a lower one.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 6,
      durationMs: 4000,
      workload: oneRegister(3),
      *nemesis(story) {
        const leader = yield* story.untilLeader();
        const [follower = 1] = story.followers();
        yield* story.sleep(200);
        // What it has to say is lost; it hears that it is to take over.
        story.cutOneWay([follower], story.others(follower));
        yield* story.admin('moveLeader', follower, leader);
        yield* story.sleep(100);
        story.heal();
      },
      sometimes: [],
    },
    seed: '2',
    hunt: ['one-kind-of-message'],
  },
};

const silentToLowerPrevote: PlantedBug = {
  id: 'silent-to-lower-prevote',
  code: 'R6',
  source: 'etcd #8501 and #8243',
  versions: 'etcd’s raft before 3.4, with PreVote',
  title: 'A pre-vote of a lower term is dropped instead of refused',
  cause:
    'Pre-votes raise nobody’s term, so members can wait for each other in different terms: one with a higher term and a shorter log, which nobody elects, and one with the longer log, whose pre-vote asks about a term that the first has passed already. A refusal would tell it the term it needs. With this bug it gets no answer, asks for ever, and nobody leads.',
  guarantee:
    'When a quorum is up and connected, somebody is elected within a bounded time (Raft thesis 9.6: liveness).',
  check: 'etcd/liveness',
  missed: 'No promise about data is broken. Only a check that asks for progress sees that nothing happens.',
  lesson: 'Silence is no answer: refuse, and say why.',
  script: {
    schedule: [
      'The leader stands still. One follower may not ask for pre-votes, the other is granted them again and again, but its requests for votes are lost: its term grows.',
      'The leader goes on in its old term with the first follower, and both write.',
      'The leader ends, and all links are mended: one member has the longer log, the other the higher term.',
    ],
    scenario: {
      name: 'bug-silent-to-lower-prevote',
      description:
        'A follower raises its term while the leader stands still, and misses what the others write then; when the leader ends, the two that are left need each other.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 3,
      durationMs: 10_000,
      workload: oneRegister(3),
      *nemesis(story) {
        const leader = yield* story.untilLeader();
        const [ahead = 1, behind = 1] = story.followers();
        yield* story.sleep(500);
        // One of them asks for votes in vain, the other does not ask.
        story.cutOneWay([ahead], [leader]);
        story.cutOneWay([ahead], [behind], ['MsgVote']);
        story.cutOneWay([behind], [ahead], ['MsgPreVote', 'MsgVote']);
        story.pause(leader);
        yield* story.sleep(6000);
        story.resume(leader);
        yield* story.sleep(500);
        story.crash(leader, 'drop');
        story.heal();
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['one-kind-of-message'],
  },
};

const twoPendingConfChanges: PlantedBug = {
  id: 'two-pending-conf-changes',
  code: 'R7',
  source: 'etcd #12133',
  versions: 'etcd’s raft before 3.5, in some orders of changes',
  title: 'A change of the members is begun while another is under way',
  cause:
    'A leader appends a change of the membership although an earlier one is not applied yet. Each alone changes one voter, so that old and new majorities have a member in common; both together change two. A leader that has applied both and a member that has applied none can find majorities without a common member: two leaders commit different entries.',
  guarantee: 'An entry committed in a term is in the log of every later leader (Raft thesis 4.1).',
  check: 'raft/leader-completeness',
  missed:
    'Both changes pass, all members list the same members. The overlap is missing only for the time between commit and apply.',
  lesson: 'One change at a time means applied, not proposed.',
  script: {
    schedule: [
      'The leader is asked to add two machines at the same moment.',
      'As soon as both changes are committed the others do not hear it any more: they have them in their logs and do not know.',
      'The machines are started: the leader has a majority of five with them, the other two one of three.',
    ],
    scenario: {
      name: 'bug-two-pending-conf-changes',
      description:
        'Two machines are added at the same moment; the leader makes both voters and goes on with them, while the others know of neither.',
      machines: { etcd: etcd({ members: 3, spares: 2 }) },
      clients: 3,
      durationMs: 12_000,
      links: { delayMinNs: 40 * nsPerMs, delayMeanNs: 0, reorderPer10k: 0 },
      workload: oneRegister(3, 600),
      *nemesis(story) {
        yield* story.untilLeader();
        // Members are added only when all have been connected for a while.
        yield* story.sleep(6000);
        const leader = story.leader();
        const [one = 4, two = 5] = story.spares;
        const others = story.others(leader);
        const before = story.commitIndex(leader);
        story.ask('addMember', one, leader);
        story.ask('addMember', two, leader);
        yield* story.until(() => story.commitIndex(leader) >= before + 2, 2000);
        // What they don't hear is how far the log is committed.
        story.cutOneWay([leader], others);
        story.restart(one);
        story.restart(two);
        yield* story.untilLeader(5000, leader);
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['hasty-changes'],
  },
};

const newLeaderForgetsConfChange: PlantedBug = {
  id: 'new-leader-forgets-conf-change',
  code: 'R8',
  source: 'Ongaro 2015: bug in single-server membership changes',
  versions: 'Raft as the dissertation had it; implementations until 2015',
  title: 'A new leader does not look for its predecessor’s change',
  cause:
    'A change of the membership that an earlier leader appended may stand in the new leader’s log, neither committed nor applied. With this bug the new leader starts with a clean slate and takes another change at once. Both are then under way together, though each leader took only one, and old and new majorities need not have a member in common.',
  guarantee: 'An entry committed in a term is in the log of every later leader (Raft thesis 4.1).',
  check: 'raft/leader-completeness',
  missed: 'Neither leader broke the rule of one change at a time as far as it could remember.',
  lesson: 'What a rule is about must be read from the log, not from the memory of who leads now.',
  script: {
    schedule: [
      'One follower gets no entries for now. The leader is asked to add a machine, and stands still before that is committed.',
      'The other follower leads, and is asked to add another machine.',
      'The first follower gets its entries, so that both changes are committed; then the new leader’s messages are lost.',
      'The old leader goes on, and the machines are started: two majorities without a common member.',
    ],
    scenario: {
      name: 'bug-new-leader-forgets-conf-change',
      description:
        'A leader begins to add a machine and stands still; its successor, with that change in its log, adds another one.',
      machines: { etcd: etcd({ members: 3, spares: 2 }) },
      clients: 3,
      durationMs: 14_000,
      links: { delayMinNs: 40 * nsPerMs, delayMeanNs: 0, reorderPer10k: 0 },
      workload: oneRegister(3, 600),
      *nemesis(story) {
        const first = yield* story.untilLeader();
        yield* story.sleep(6000);
        const [one = 4, two = 5] = story.spares;
        const [next = 1, third = 1] = story.followers();
        // The third member gets no entries for now.
        story.cutOneWay([first, next], [third], ['MsgApp']);
        yield* story.sleep(200);
        story.ask('addMember', one, first);
        yield* story.sleep(10);
        story.pause(first);
        yield* story.untilLeader(4000, first);
        story.ask('addMember', two, next);
        const before = story.commitIndex(next);
        story.release([next], [third]);
        yield* story.until(() => story.commitIndex(next) > before, 2000);
        story.cutOneWay([next], [first, third]);
        story.resume(first);
        story.restart(one);
        story.restart(two);
        yield* story.untilLeader(5000, next);
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['hasty-changes'],
  },
};

const ackBeforeConfChange: PlantedBug = {
  id: 'ack-before-conf-change',
  code: 'R9',
  source: 'etcd #7280',
  versions: 'etcd before 3.2',
  title: 'A follower answers before it has applied a change of the members',
  cause:
    'Raft counts a committed change as applied once it was handed out, while the state machine may get to it later. With this bug a member that does not lead sends its acknowledgements without waiting for that, so the leader goes on to the next change: the member now stands two changes behind, does not know it, and may campaign, and win, by a membership that has no member in common with the present majority.',
  guarantee: 'An entry committed in a term is in the log of every later leader (Raft thesis 4.1).',
  check: 'raft/leader-completeness',
  missed: 'On members that apply fast it never shows; it takes one that is slow at the wrong moment.',
  lesson: 'An acknowledgement says that one is ready for the next step; be ready before sending it.',
  script: {
    schedule: [
      'A follower does not hear the leader, and is removed.',
      'The other follower is removed, too; it has acknowledged that before it applied the first change.',
      'It does not hear the leader either from now on: the leader goes on alone, and the two elect one of them.',
    ],
    scenario: {
      name: 'bug-ack-before-conf-change',
      description:
        'Both followers are removed, one after the other; neither has applied that when the leader goes on alone.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 3,
      durationMs: 12_000,
      links: { delayMinNs: 40 * nsPerMs, delayMeanNs: 0, reorderPer10k: 0 },
      workload: oneRegister(1, 900),
      *nemesis(story) {
        yield* story.untilLeader();
        yield* story.sleep(6000);
        const leader = story.leader();
        const [one = 1, two = 1] = story.followers();
        // It does not hear that it is removed.
        story.cutOneWay([leader], [two]);
        yield* story.admin('removeMember', two, leader);
        yield* story.admin('removeMember', one, leader);
        story.cutOneWay([leader], [one]);
        yield* story.untilLeader(5000, leader);
      },
      sometimes: [],
    },
    seed: '4',
    hunt: ['hasty-changes'],
  },
};

const learnerRefusesVote: PlantedBug = {
  id: 'learner-refuses-vote',
  code: 'R10',
  source: 'etcd raft: learners vote when they are asked',
  versions: 'etcd’s raft 3.3 to 3.4 (fixed with joint consensus)',
  title: 'A member that believes to be a learner does not vote',
  cause:
    'A learner that was promoted hears of it last: the change takes effect for those who applied it, and the new voter’s voice is counted in every quorum from then on. With this bug it refuses to vote until it has applied the change itself. If it is needed for the quorum there is no leader, and without a leader it never gets to apply the change.',
  guarantee: 'When a quorum is up and connected, somebody is elected within a bounded time (liveness).',
  check: 'etcd/liveness',
  missed: 'Nothing wrong is ever said; the cluster just stands still with a majority of its voters running.',
  lesson: 'Who asks for a vote may know more of the membership than who is asked.',
  script: {
    schedule: [
      'A learner joins a cluster of two.',
      'It does not hear the leader when it is promoted.',
      'The leader is lost for good: the other voter needs the new one’s vote.',
    ],
    scenario: {
      name: 'bug-learner-refuses-vote',
      description: 'A learner is promoted without hearing of it, and the leader ends: its vote is needed.',
      machines: { etcd: etcd({ members: 2, spares: 1 }) },
      clients: 2,
      durationMs: 12_000,
      workload: oneRegister(2, 200),
      *nemesis(story) {
        yield* story.untilLeader();
        yield* story.sleep(6000);
        const [learner = 3] = story.spares;
        const leader = story.leader();
        yield* story.addMember(learner, 'addLearner');
        yield* story.sleep(1000);
        story.cutOneWay([leader], [learner]);
        yield* story.admin('promoteMember', learner, leader);
        story.crash(leader, 'drop');
        story.wipeDisk(leader);
        yield* story.untilLeader(3000, leader);
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['membership-churn'],
  },
};

const removalCommitsNothing: PlantedBug = {
  id: 'removal-commits-nothing',
  code: 'R10',
  source: 'etcd raft: commit after a change of the members',
  versions: 'etcd’s raft before 2.1',
  title: 'A smaller quorum is not counted again',
  cause:
    'When a voter is removed, what stood on too few members before may stand on enough now. The leader has to count again when it applies the change, since nothing else will make it: who has acknowledged does not acknowledge again. With this bug it does not, and what was proposed behind the change waits for the next proposal.',
  guarantee:
    'A request that a quorum of the members holds is answered without another one coming (Raft thesis 4.1: liveness).',
  check: 'etcd/prompt-responses',
  missed: 'Under load the next write brings the answer; only in a quiet cluster does somebody wait for ever.',
  lesson: 'Whatever changes a quorum must count it again.',
  script: {
    schedule: ['One of two members is removed while a write is under way.'],
    scenario: {
      name: 'bug-removal-commits-nothing',
      description:
        'One of two members is removed while a write is under way; nothing fails, and nobody else writes.',
      machines: { etcd: etcd({ members: 2 }) },
      clients: 1,
      durationMs: 9000,
      links: { delayMinNs: 40 * nsPerMs, delayMeanNs: 0, reorderPer10k: 0 },
      workload: expectingAnswers(oneRegister(1)),
      *nemesis(story) {
        yield* story.untilLeader();
        // Members are removed only when all have been connected for a while.
        yield* story.sleep(6000);
        const [follower = 1] = story.followers();
        yield* story.admin('removeMember', follower, story.leader());
      },
      sometimes: [],
      check: judgeAnswers,
    },
    seed: '1',
    hunt: ['calm-changes'],
  },
};

const messageToAnotherMember: PlantedBug = {
  id: 'message-to-another-member',
  code: 'B11',
  source: 'etcd #17081',
  versions: 'etcd up to 3.5.11',
  title: 'Takes a message that is addressed to another member',
  cause:
    'A member is replaced by a new one at the same address, with an empty disk and an id of its own. The others still have the old member in their configuration and go on writing to that address. With this bug the new member does not look whom a message is for: it takes a heartbeat for the old member, with a commit index of a log that it has never had, for its own.',
  guarantee: 'No member finds itself in a state that its own assertions rule out (etcd: no panic).',
  check: 'etcd/no-panic',
  missed: 'The others count the old member as failed and serve everybody; the replacement never comes up.',
  lesson: 'An address says where, not who.',
  script: {
    schedule: ['A follower is lost.', 'A new member is added, and started at the lost one’s address.'],
    scenario: {
      name: 'bug-message-to-another-member',
      description:
        'A member is lost, and a new one with an empty disk is started at its address, while the others still write to the old one.',
      machines: { etcd: etcd({ members: 3, spares: 3, sparesTakeOver: true }) },
      clients: 3,
      durationMs: 9000,
      workload: oneRegister(3, 100),
      *nemesis(story) {
        yield* story.untilLeader();
        // Members are added only when all have been connected for a while.
        yield* story.sleep(6000);
        const [lost = 1] = story.followers();
        story.crash(lost, 'drop');
        yield* story.addMember(3 + lost, 'addMember');
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['replaced-machines'],
  },
};

export const raftMembershipBugs: readonly PlantedBug[] = [
  silentToLowerLeader,
  silentToLowerPrevote,
  twoPendingConfChanges,
  newLeaderForgetsConfChange,
  ackBeforeConfChange,
  learnerRefusesVote,
  removalCommitsNothing,
  messageToAnotherMember,
];
