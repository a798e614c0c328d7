/**
 * Injected bugs in Raft terms and membership changes. Most lead to two disjoint majorities, or to no
 * progress.
 */
import { etcd } from '../../sim/services/etcd/service.ts';
import { nsPerMs } from '../../core/limits.ts';
import { withResponseTiming, checkPromptResponses } from '../workloads/response_times.ts';
import { pinned } from '../workloads/pinned.ts';
import type { InjectedBug } from './injected_bug.ts';
import { oneRegister } from './steps.ts';

const silentToLowerLeader: InjectedBug = {
  id: 'silent-to-lower-leader',
  code: 'R6',
  source: 'etcd #5468',
  versions: 'etcd’s raft library before 3.0, with CheckQuorum enabled',
  title: 'A member with a higher term silently ignores the leader',
  cause:
    'A member increases its term while partitioned, then rejoins a cluster whose leader has a lower term. Its vote requests do not depose the leader, because with CheckQuorum, members that have an active leader ignore candidates. The rejoining member must therefore respond to the leader’s messages, although their term is lower than its own. The higher term in the response makes the leader step down, and all members converge on a new term. With this bug the member drops those messages instead, and stays out of the cluster until the leader changes.',
  guarantee: 'A member that is up and connected rejoins the cluster (Raft thesis 4.2.3, 9.6: liveness).',
  check: 'etcd/convergence',
  missed:
    'The other members form a quorum and serve every client. The excluded member is up and connected, but gets no entries.',
  lesson: 'A leader that ignores candidates still needs a way to learn that its term is stale.',
  script: {
    schedule: [
      'The network drops all messages from one follower.',
      'Leadership is transferred to that follower. It increases its term, but no other member finds out.',
      'The partition heals, and the follower receives messages from a leader with a lower term.',
    ],
    scenario: {
      name: 'bug-silent-to-lower-leader',
      description:
        'The target of a leadership transfer increases its term while partitioned, then rejoins a leader with a lower term.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 6,
      durationMs: 4000,
      *workload(client) {
        // The leader hands over only to a follower that has its whole log, so the writes start later.
        yield* client.sleep(500);
        yield* oneRegister(3)(client);
      },
      *nemesis(nemesis) {
        const leader = yield* nemesis.untilLeader();
        const [follower = 1] = nemesis.followers();
        yield* nemesis.sleep(200);
        // The follower's outgoing messages are dropped, but it still receives the request to take over.
        nemesis.partitionOneWay([follower], nemesis.others(follower));
        yield* nemesis.admin('moveLeader', follower, leader);
        yield* nemesis.sleep(100);
        nemesis.heal();
      },
    },
    seed: '2',
    hunt: ['one-kind-of-message'],
  },
};

const silentToLowerPrevote: InjectedBug = {
  id: 'silent-to-lower-prevote',
  code: 'R6',
  source: 'etcd #8501 and #8243',
  versions: 'etcd’s raft library before 3.4, with PreVote enabled',
  title: 'A lower-term pre-vote is dropped instead of rejected',
  cause:
    'With PreVote, a candidate first asks whether it could win an election, without increasing any member’s term. Two members in different terms can then deadlock. Member A has the higher term but the shorter log, so it cannot win. Member B has the longer log, but requests a pre-vote for a term that A has already passed. A should reject the request, because the rejection tells B the current term. With this bug A does not respond, so B retries forever and no leader is elected.',
  guarantee:
    'When a quorum is up and connected, a leader is elected within a bounded time (Raft thesis 9.6: liveness).',
  check: 'etcd/liveness',
  missed: 'No safety property is violated. Only a liveness check sees that the cluster makes no progress.',
  lesson: 'Reject a request explicitly, with the information that the sender needs.',
  script: {
    schedule: [
      'The leader is paused. The first follower’s pre-vote requests are dropped. The second follower keeps winning pre-votes, but its real vote requests are dropped, so its term keeps growing.',
      'The leader resumes in its old term and commits writes with the first follower.',
      'The leader crashes and the network heals. The first follower has the longer log, and the second has the higher term.',
    ],
    scenario: {
      name: 'bug-silent-to-lower-prevote',
      description:
        'A follower increases its term while the leader is paused, and misses later writes. Then the leader crashes, and the two followers must elect one of themselves.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 3,
      durationMs: 20_000,
      workload: oneRegister(3),
      *nemesis(nemesis) {
        const leader = yield* nemesis.untilLeader();
        const [ahead = 1, behind = 1] = nemesis.followers();
        yield* nemesis.sleep(500);
        // `ahead` campaigns without success, which increases its term. `behind` cannot campaign.
        nemesis.partitionOneWay([ahead], [leader]);
        nemesis.partitionOneWay([ahead], [behind], ['MsgVote']);
        nemesis.partitionOneWay([behind], [ahead], ['MsgPreVote', 'MsgVote']);
        nemesis.pause(leader);
        yield* nemesis.sleep(6000);
        nemesis.resume(leader);
        yield* nemesis.sleep(500);
        nemesis.crash(leader, 'drop');
        nemesis.heal();
      },
    },
    seed: '1',
    hunt: ['one-kind-of-message'],
  },
};

const twoPendingConfChanges: InjectedBug = {
  id: 'two-pending-conf-changes',
  code: 'R7',
  source: 'etcd #12133',
  versions: 'etcd’s raft library before 3.5, for some sequences of membership changes',
  title: 'A membership change starts while another is pending',
  cause:
    'With this bug, the leader appends a membership change before the previous one is applied. A single change is safe because it adds or removes only one voter, so any majority of the old voters overlaps any majority of the new voters. Two changes together lose that overlap. A leader that has applied both changes and a member that has applied neither can each gather a majority with no member in common, and two leaders then commit different entries.',
  guarantee: 'An entry committed in a term is in the log of every later leader (Raft thesis 4.1).',
  check: 'raft/leader-completeness',
  missed:
    'Both changes succeed, and all members end up with the same membership. Disjoint majorities are possible only in the short time between committing the changes and applying them.',
  lesson: 'Wait until a membership change is applied, not just proposed, before starting the next.',
  script: {
    schedule: [
      'The leader receives two requests to add a member at the same time.',
      'Once both changes commit, the leader’s messages to the followers are dropped. They have the entries, but do not know that they are committed.',
      'The two new members start. With them, the leader has three of five voters. The two old followers still use the old membership, in which they are two of three voters.',
    ],
    scenario: {
      name: 'bug-two-pending-conf-changes',
      description:
        'Two members are added at once. The leader continues with both as voters, while the old followers have applied neither change.',
      machines: { etcd: etcd({ members: 3, spares: 2 }) },
      clients: 3,
      durationMs: 12_000,
      links: { delayMinNs: 40 * nsPerMs, delayMeanNs: 0, reorderPer10k: 0 },
      workload: oneRegister(3, 600),
      *nemesis(nemesis) {
        yield* nemesis.untilLeader();
        // etcd adds a member only after all members have been connected for 5 s.
        yield* nemesis.sleep(6000);
        const leader = nemesis.leader();
        const [one = 4, two = 5] = nemesis.spares;
        const others = nemesis.others(leader);
        const before = nemesis.commitIndex(leader);
        nemesis.sendAdmin('addMember', one, leader);
        nemesis.sendAdmin('addMember', two, leader);
        yield* nemesis.until(() => nemesis.commitIndex(leader) >= before + 2, 2000);
        // The followers never learn the new commit index.
        nemesis.partitionOneWay([leader], others);
        nemesis.restart(one);
        nemesis.restart(two);
        yield* nemesis.untilLeader(5000, leader);
      },
    },
    seed: '1',
    hunt: ['hasty-changes'],
  },
};

const newLeaderForgetsConfChange: InjectedBug = {
  id: 'new-leader-forgets-conf-change',
  code: 'R8',
  source: 'Diego Ongaro’s 2015 report of a bug in single-server membership changes',
  versions: 'Raft as described in the Raft thesis, and its implementations until 2015',
  title: 'A new leader overlooks its predecessor’s pending membership change',
  cause:
    'A new leader’s log may contain a membership change from an earlier leader that is not yet committed or applied. With this bug, the new leader assumes that no change is pending and immediately accepts another one. Two changes are then in progress at once, so a majority of the old voters and a majority of the new voters may have no member in common.',
  guarantee: 'An entry committed in a term is in the log of every later leader (Raft thesis 4.1).',
  check: 'raft/leader-completeness',
  missed: 'Each leader, taken alone, accepted only one change at a time.',
  lesson: 'Derive pending changes from the log, not from the current leader’s memory.',
  script: {
    schedule: [
      'Append messages to the first follower are dropped. The leader proposes adding a member, and is paused before the change commits.',
      'The second follower becomes the leader and proposes adding another member.',
      'The first follower receives the entries, so both changes commit. Then the new leader’s messages are dropped.',
      'The old leader resumes and the new members start, which produces two disjoint majorities.',
    ],
    scenario: {
      name: 'bug-new-leader-forgets-conf-change',
      description:
        'A leader is paused while adding a member. Its successor has that change in its log and adds another member.',
      machines: { etcd: etcd({ members: 3, spares: 2 }) },
      clients: 3,
      durationMs: 14_000,
      links: { delayMinNs: 40 * nsPerMs, delayMeanNs: 0, reorderPer10k: 0 },
      workload: oneRegister(3, 600),
      *nemesis(nemesis) {
        const first = yield* nemesis.untilLeader();
        yield* nemesis.sleep(6000);
        const [one = 4, two = 5] = nemesis.spares;
        const [next = 1, third = 1] = nemesis.followers();
        // The third member gets no entries for now.
        nemesis.partitionOneWay([first, next], [third], ['MsgApp']);
        yield* nemesis.sleep(200);
        nemesis.sendAdmin('addMember', one, first);
        yield* nemesis.sleep(10);
        nemesis.pause(first);
        yield* nemesis.untilLeader(4000, first);
        nemesis.sendAdmin('addMember', two, next);
        const before = nemesis.commitIndex(next);
        nemesis.release([next], [third]);
        yield* nemesis.until(() => nemesis.commitIndex(next) > before, 2000);
        nemesis.partitionOneWay([next], [first, third]);
        nemesis.resume(first);
        nemesis.restart(one);
        nemesis.restart(two);
        yield* nemesis.untilLeader(5000, next);
      },
    },
    seed: '2',
    hunt: ['hasty-changes'],
  },
};

const ackBeforeConfChange: InjectedBug = {
  id: 'ack-before-conf-change',
  code: 'R9',
  source: 'etcd #7280',
  versions: 'etcd before 3.2',
  title: 'A follower acknowledges before it applies a membership change',
  cause:
    'The raft library considers a committed membership change applied as soon as it hands the change to the state machine, although the state machine may process it later. A follower must therefore delay its acknowledgements until the change has really been processed. With this bug it does not wait, so the leader proceeds to the next change. The follower is now two changes behind without knowing it. It can win an election with a majority of the old voters that does not overlap a majority of the current voters.',
  guarantee: 'An entry committed in a term is in the log of every later leader (Raft thesis 4.1).',
  check: 'raft/leader-completeness',
  otherChecks: ['raft/candidate-membership'],
  missed:
    'The bug never shows if all members apply entries quickly. A member must be slow exactly between two membership changes.',
  lesson: 'An acknowledgement signals readiness for the next step, so send it only when ready.',
  script: {
    schedule: [
      'The first follower stops receiving the leader’s messages, and is removed from the cluster.',
      'The second follower is removed too. It acknowledges this second change before it has applied the first.',
      'The second follower also stops receiving the leader’s messages. The leader continues alone, and the two followers elect a second leader.',
    ],
    scenario: {
      name: 'bug-ack-before-conf-change',
      description:
        'Both followers are removed in turn. Neither has applied the changes when the leader continues alone.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 3,
      durationMs: 12_000,
      links: { delayMinNs: 40 * nsPerMs, delayMeanNs: 0, reorderPer10k: 0 },
      workload: oneRegister(1, 900),
      *nemesis(nemesis) {
        yield* nemesis.untilLeader();
        yield* nemesis.sleep(6000);
        const leader = nemesis.leader();
        const [one = 1, two = 1] = nemesis.followers();
        // This follower never learns that it was removed.
        nemesis.partitionOneWay([leader], [two]);
        yield* nemesis.admin('removeMember', two, leader);
        yield* nemesis.admin('removeMember', one, leader);
        nemesis.partitionOneWay([leader], [one]);
        yield* nemesis.untilLeader(5000, leader);
      },
    },
    seed: '4',
    hunt: ['hasty-changes'],
  },
};

const learnerRefusesVote: InjectedBug = {
  id: 'learner-refuses-vote',
  code: 'R10',
  source: 'the rule in etcd’s raft library that learners must respond to vote requests',
  versions: 'etcd’s raft library from 3.3 to 3.4 (fixed when joint consensus was added)',
  title: 'A promoted learner refuses to vote',
  cause:
    'A learner is a non-voting member. When it is promoted to a voter, it may be the last member to find out, while the members that have applied the promotion already count it as a voter. With this bug, the learner refuses to vote until it has applied the promotion itself. If a candidate needs its vote, no leader is elected, and without a leader the learner never applies the promotion.',
  guarantee: 'When a quorum is up and connected, a leader is elected within a bounded time (liveness).',
  check: 'etcd/liveness',
  missed:
    'No response is ever wrong. The cluster just makes no progress, although a majority of its voters is up.',
  lesson: 'A candidate may know of a membership change that the member it asks for a vote has not seen yet.',
  script: {
    schedule: [
      'A learner joins a cluster of two.',
      'It is promoted while the leader’s messages to it are dropped.',
      'The leader fails permanently, so the remaining voter needs the promoted member’s vote.',
    ],
    scenario: {
      name: 'bug-learner-refuses-vote',
      description:
        'A learner misses its own promotion. Then the leader crashes, and the learner’s vote is needed.',
      machines: { etcd: etcd({ members: 2, spares: 1 }) },
      clients: 2,
      durationMs: 12_000,
      workload: oneRegister(2, 200),
      *nemesis(nemesis) {
        yield* nemesis.untilLeader();
        yield* nemesis.sleep(6000);
        const [learner = 3] = nemesis.spares;
        const leader = nemesis.leader();
        yield* nemesis.addMember(learner, 'addLearner');
        yield* nemesis.sleep(1000);
        nemesis.partitionOneWay([leader], [learner]);
        yield* nemesis.admin('promoteMember', learner, leader);
        nemesis.crash(leader, 'drop');
        nemesis.wipeDisk(leader);
        yield* nemesis.untilLeader(3000, leader);
      },
    },
    seed: '1',
    hunt: ['membership-churn'],
  },
};

const removalCommitsNothing: InjectedBug = {
  id: 'removal-commits-nothing',
  code: 'R10',
  source: 'the rule in etcd’s raft library to recompute the commit index after a membership change',
  versions: 'etcd’s raft library before 2.1',
  title: 'The commit index is not recomputed when the quorum shrinks',
  cause:
    'Removing a voter makes the quorum smaller, so entries that were waiting for more acknowledgements may now have enough. The leader must recompute the commit index when it applies the removal, because no new acknowledgement will arrive to trigger that. With this bug it does not, so entries that follow the removal in the log stay uncommitted until the next proposal.',
  guarantee:
    'A request stored on a quorum gets a response without waiting for another request (Raft thesis 4.1: liveness).',
  check: 'etcd/prompt-responses',
  missed:
    'Under load, the next write commits the stuck entry. A client waits forever only in an otherwise idle cluster.',
  lesson: 'Recompute the commit index whenever the quorum changes.',
  script: {
    schedule: ['One of two members is removed while a write is in flight.'],
    scenario: {
      name: 'bug-removal-commits-nothing',
      description:
        'One of two members is removed while a write is in flight. There are no faults and no other writers.',
      machines: { etcd: etcd({ members: 2 }) },
      clients: 1,
      durationMs: 9000,
      links: { delayMinNs: 40 * nsPerMs, delayMeanNs: 0, reorderPer10k: 0 },
      workload: pinned(withResponseTiming(oneRegister(1))),
      *nemesis(nemesis) {
        yield* nemesis.untilLeader();
        // etcd removes a member only after all members have been connected for 5 s.
        yield* nemesis.sleep(6000);
        const [follower = 1] = nemesis.followers();
        const leader = nemesis.leader();
        const before = nemesis.commitIndex(leader);
        yield* nemesis.until(() => nemesis.commitIndex(leader) > before, 1000);
        // The client's next write arrives a round trip after that commit, while the removal is pending.
        yield* nemesis.sleep(60);
        yield* nemesis.admin('removeMember', follower, leader);
      },
      check: checkPromptResponses,
    },
    seed: '1',
    hunt: ['calm-changes'],
  },
};

const messageToAnotherMember: InjectedBug = {
  id: 'message-to-another-member',
  code: 'B11',
  source: 'etcd #17081',
  versions: 'etcd up to 3.5.11',
  title: 'A member accepts a message addressed to another member',
  cause:
    'A member is replaced by a new one at the same address, with an empty disk and a new id. The other members still have the old member in their configuration and keep sending its messages to that address. With this bug, the new member does not check the recipient id of a message. It accepts a heartbeat meant for the old member, and panics because the heartbeat’s commit index is beyond the end of its empty log.',
  guarantee: 'No member violates its own assertions (etcd: no panic).',
  check: 'etcd/no-panic',
  missed:
    'The other members treat the old member as failed and keep serving all clients. The only symptom is that the replacement never comes up.',
  lesson: 'An address is not an identity.',
  script: {
    schedule: [
      'A follower fails permanently.',
      'A new member is added and starts at the failed member’s address.',
    ],
    scenario: {
      name: 'bug-message-to-another-member',
      description:
        'A new member with an empty disk starts at a failed member’s address, while the others still send to the old member.',
      machines: { etcd: etcd({ members: 3, spares: 3, sparesTakeOver: true }) },
      clients: 3,
      durationMs: 9000,
      workload: oneRegister(3, 100),
      *nemesis(nemesis) {
        yield* nemesis.untilLeader();
        // etcd adds a member only after all members have been connected for 5 s.
        yield* nemesis.sleep(6000);
        const [lost = 1] = nemesis.followers();
        nemesis.crash(lost, 'drop');
        yield* nemesis.addMember(3 + lost, 'addMember');
      },
    },
    seed: '1',
    hunt: ['replaced-machines'],
  },
};

export const raftMembershipBugs: readonly InjectedBug[] = [
  silentToLowerLeader,
  silentToLowerPrevote,
  twoPendingConfChanges,
  newLeaderForgetsConfChange,
  ackBeforeConfChange,
  learnerRefusesVote,
  removalCommitsNothing,
  messageToAnotherMember,
];
