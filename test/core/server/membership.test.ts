import { describe, expect, it } from 'vitest';
import { errors } from '../../../core/api/errors.ts';
import type { ClientResponse } from '../../../core/api/rpcs.ts';
import { MessageType } from '../../../core/raft/message.ts';
import { LocalCluster } from './local_cluster.ts';
import type { LocalMember } from './local_member.ts';
import { addMember, alarms, get, moveLeader, promoteMember, put, removeMember, text } from './requests.ts';

/** A cluster whose members have been connected long enough for the strict reconfiguration check. */
function settled(members = 3): { cluster: LocalCluster; leader: LocalMember } {
  const cluster = new LocalCluster(members);
  const leader = cluster.elect();
  cluster.run(6000);
  return { cluster, leader };
}

function memberIds(response: ClientResponse): readonly number[] {
  if (response.kind !== 'member_list') throw new Error(JSON.stringify(response));
  return response.member_list.members.map(({ ID }) => Number(ID)).sort((a, b) => a - b);
}

const list = { kind: 'member_list', member_list: {} } as const;
const errorOrKind = (response: ClientResponse): string =>
  response.kind === 'error' ? response.message : response.kind;

describe('adding members', () => {
  it('a new member catches up, publishes its name and becomes a voter', () => {
    const { cluster, leader } = settled();
    cluster.call(leader, put('x', 'old'));
    expect(cluster.call(leader, addMember(4))).toMatchObject({
      member_add: { member: { ID: 4n, name: '', isLearner: false }, members: [{}, {}, {}, {}] },
    });
    const added = cluster.join(4);
    cluster.run(3000);
    expect(cluster.call(added, get('x'))).toMatchObject({ range: { kvs: [{ value: 'old' }] } });
    const response = cluster.call(added, list);
    expect(memberIds(response)).toEqual([1, 2, 3, 4]);
    expect(response).toMatchObject({
      member_list: { members: [{}, {}, {}, { name: 'n4', clientURLs: ['http://n4:2379'] }] },
    });
    expect(leader.member.term).toBe(added.member.term);
  });

  it('works through a follower, because followers track their connections to each other', () => {
    const { cluster } = settled();
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    expect(errorOrKind(cluster.call(follower, addMember(4)))).toBe('member_add');
  });

  it('is rejected as unhealthy until enough voters have been connected for 5 s', () => {
    const { cluster, leader } = settled();
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    follower.isolated = true;
    cluster.run(4000);
    expect(cluster.call(leader, addMember(4))).toEqual(errors.unhealthy);
    follower.isolated = false;
    cluster.run(3000);
    expect(cluster.call(leader, addMember(4, true))).toEqual(errors.unhealthy);
    cluster.run(4000);
    expect(errorOrKind(cluster.call(leader, addMember(4, true)))).toBe('member_add');
    // A learner that has not started does not make the cluster unhealthy.
    cluster.run(6000);
    expect(errorOrKind(cluster.call(leader, addMember(5)))).toBe('member_add');
  });

  it.each([
    // Voters, those of them that are down, and whether the others are a quorum with one voter more.
    [2, 0, true],
    [3, 1, false],
    [4, 1, true],
    [5, 1, true],
    [5, 2, false],
  ])('with %i voters, of which %i are down, is accepted: %s', (voters, down, isAccepted) => {
    for (const isLearner of [true, false]) {
      const { cluster, leader } = settled(voters);
      for (const follower of cluster.followers().slice(0, down)) follower.isolated = true;
      cluster.run(4000);
      const response = errorOrKind(cluster.call(leader, addMember(9, isLearner)));
      expect(response).toBe(isAccepted ? 'member_add' : errors.unhealthy.message);
    }
  });

  it('is rejected if too many of the added voters have not started', () => {
    const { cluster, leader } = settled();
    for (const id of [4, 5]) expect(errorOrKind(cluster.call(leader, addMember(id)))).toBe('member_add');
    expect(cluster.call(leader, addMember(6))).toEqual(errors.memberNotEnoughStarted);
    cluster.join(4);
    cluster.run(7000);
    expect(errorOrKind(cluster.call(leader, addMember(6)))).toBe('member_add');
  });

  it('a single-member cluster can grow although the second member has not started', () => {
    const { cluster, leader } = settled(1);
    expect(errorOrKind(cluster.call(leader, addMember(2)))).toBe('member_add');
    expect(cluster.call(leader, addMember(3))).toEqual(errors.memberNotEnoughStarted);
    cluster.join(2);
    cluster.run(3000);
    expect(errorOrKind(cluster.call(leader, put('x')))).toBe('put');
  });

  it('rejects a peer URL or an id that is already in use', () => {
    const { cluster, leader } = settled();
    expect(cluster.call(leader, addMember(2))).toEqual(errors.memberExists);
    const peerURLs = [text('http://a:1'), text('http://n2:2380')];
    expect(cluster.call(leader, { kind: 'member_add', member_add: { peerURLs } })).toEqual(
      errors.peerUrlExists,
    );
  });
});

describe('learners', () => {
  it('at most one learner at a time', () => {
    const { cluster, leader } = settled();
    expect(errorOrKind(cluster.call(leader, addMember(4, true)))).toBe('member_add');
    expect(cluster.call(leader, addMember(5, true))).toEqual(errors.tooManyLearners);
  });

  it('every member applies the limit of the member that received the request', () => {
    const { cluster, leader } = settled();
    Object.assign(leader.member['config'], { learnersMax: 2 });
    const [follower] = cluster.followers() as [LocalMember];
    expect(errorOrKind(cluster.call(follower, addMember(4, true)))).toBe('member_add');
    expect(cluster.call(follower, addMember(5, true))).toEqual(errors.tooManyLearners);
    expect(errorOrKind(cluster.call(leader, addMember(6, true)))).toBe('member_add');
    expect(cluster.call(leader, addMember(7, true))).toEqual(errors.tooManyLearners);
    cluster.run(500);
    expect(memberIds(cluster.call(follower, list))).toEqual([1, 2, 3, 4, 6]);
  });

  it('the promotion of a voter that lags fails for the lag, as in etcd 3.6', () => {
    const { cluster, leader } = settled();
    const [follower] = cluster.followers() as [LocalMember];
    follower.isolated = true;
    for (let i = 0; i < 10; i++) cluster.call(leader, put('x'));
    expect(cluster.call(leader, promoteMember(follower.number))).toEqual(errors.learnerNotReady);
  });

  it("is promoted when it has 90 % of the leader's log, not before", () => {
    const { cluster, leader } = settled();
    for (let i = 0; i < 50; i++) cluster.call(leader, put('x', String(i)));
    cluster.call(leader, addMember(4, true));
    expect(cluster.call(leader, promoteMember(4))).toEqual(errors.learnerNotReady);
    cluster.join(4);
    cluster.run(2000);
    expect(cluster.call(leader, promoteMember(4))).toMatchObject({
      member_promote: { members: [{}, {}, {}, { ID: 4n, isLearner: false }] },
    });
    expect(cluster.call(leader, promoteMember(4))).toEqual(errors.memberNotLearner);
    expect(cluster.call(leader, promoteMember(99))).toEqual(errors.memberNotFound);
  });

  it('a follower forwards a promotion and responds once it is applied', () => {
    const { cluster, leader } = settled();
    cluster.call(leader, addMember(4, true));
    const learner = cluster.join(4);
    cluster.run(2000);
    const [follower] = cluster.followers().filter((member) => member !== learner);
    if (follower === undefined) throw new Error('expected three members');
    // Drop append responses, so that nothing can be committed for now.
    cluster.filter = ({ type }) => type !== MessageType.appResp;
    const id = follower.request(promoteMember(4));
    cluster.run(300);
    expect(follower.responses.has(id)).toBe(false);
    cluster.filter = () => true;
    cluster.run(2000);
    expect(follower.responses.get(id)).toMatchObject({
      member_promote: {
        header: { member_id: BigInt(follower.number) },
        members: [{}, {}, {}, { ID: 4n, isLearner: false }],
      },
    });
    expect(cluster.call(follower, promoteMember(1))).toEqual(errors.memberNotLearner);
  });

  it('a promoted learner is still a voter after a restart', () => {
    const cluster = new LocalCluster(3, { config: { snapshotCount: 20, catchUpEntries: 5 } });
    const leader = cluster.elect();
    cluster.run(6000);
    cluster.call(leader, addMember(4, true));
    const learner = cluster.join(4);
    cluster.run(2000);
    cluster.call(leader, promoteMember(4));
    for (let i = 0; i < 60; i++) cluster.call(leader, put('x', String(i)));
    cluster.run(1000);
    for (const member of cluster.members) {
      cluster.restart(member);
      cluster.run(3000);
    }
    const response = cluster.call(learner, list);
    expect(response).toMatchObject({ member_list: { members: [{}, {}, {}, { ID: 4n, isLearner: false }] } });
  });

  it('a member has not joined until it has applied its own addition', () => {
    const { cluster, leader } = settled();
    cluster.call(leader, addMember(4, true));
    const addedAt = leader.member.appliedIndex;
    const learner = cluster.join(4);
    const deliver = cluster.deliver.bind(cluster);
    cluster.deliver = (to, message) =>
      deliver(
        to,
        to === learner && 'commit' in message
          ? { ...message, commit: Math.min(message.commit, addedAt - 1) }
          : message,
      );
    cluster.run(2000);
    expect(learner.member.state?.membership.version).toBeTypeOf('string');
    expect(learner.member.hasJoined).toBe(false);
    cluster.deliver = deliver;
    cluster.run(1000);
    expect(learner.member.hasJoined).toBe(true);
  });

  it('a learner serves only serializable reads and status', () => {
    const { cluster, leader } = settled();
    cluster.call(leader, addMember(4, true));
    const learner = cluster.join(4);
    cluster.run(2000);
    expect(cluster.call(learner, put('x'))).toEqual(errors.notSupportedForLearner);
    expect(cluster.call(learner, get('x'))).toEqual(errors.notSupportedForLearner);
    expect(cluster.call(learner, get('x', true)).kind).toBe('range');
    expect(cluster.call(learner, { kind: 'status', status: {} })).toMatchObject({
      status: { isLearner: true },
    });
  });
});

describe('removing members', () => {
  it('a removed member stops, and its id cannot be reused', () => {
    const { cluster, leader } = settled();
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    expect(errorOrKind(cluster.call(leader, removeMember(follower.number)))).toBe('member_remove');
    cluster.run(3000);
    expect(follower.failures).toEqual(['the member has been permanently removed from the cluster']);
    expect(cluster.call(leader, addMember(follower.number))).toEqual(errors.memberNotFound);
    expect(cluster.call(leader, removeMember(follower.number))).toEqual(errors.memberNotFound);
    cluster.call(leader, put('x'));
  });

  it('a member removed while partitioned learns of it from the first peer that it reaches', () => {
    const { cluster, leader } = settled();
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    follower.isolated = true;
    cluster.run(6000);
    expect(errorOrKind(cluster.call(leader, removeMember(follower.number)))).toBe('member_remove');
    cluster.run(2000);
    const { term } = leader.member;
    follower.isolated = false;
    cluster.run(5000);
    expect(follower.failures).toEqual(['the member has been permanently removed from the cluster']);
    // The removed member has not forced an election in the meantime.
    expect(leader.member.term).toBe(term);
  });

  it('the leader can be removed, and another takes over', () => {
    const { cluster, leader } = settled();
    expect(errorOrKind(cluster.call(leader, removeMember(leader.number)))).toBe('member_remove');
    cluster.run(1500);
    expect(leader.failures).toHaveLength(1);
    const next = cluster.elect(leader.number);
    expect(memberIds(cluster.call(next, list))).not.toContain(leader.number);
    expect(errorOrKind(cluster.call(next, put('x')))).toBe('put');
  });

  it('rejects a removal as unhealthy if the active members would lose their quorum', () => {
    const { cluster, leader } = settled();
    const [down, alive] = cluster.followers();
    if (down === undefined || alive === undefined) throw new Error('expected three members');
    cluster.crash(down);
    cluster.run(6000);
    expect(cluster.call(leader, removeMember(alive.number))).toEqual(errors.unhealthy);
    // Removing the crashed member is safe.
    expect(errorOrKind(cluster.call(leader, removeMember(down.number)))).toBe('member_remove');
  });

  it('rejects removing the last member, or leaving too few started members', () => {
    const { cluster, leader } = settled(1);
    expect(cluster.call(leader, removeMember(1))).toEqual(errors.memberNotEnoughStarted);
    cluster.call(leader, addMember(2));
    // Only n1 has started, so removing it would leave no running member.
    expect(cluster.call(leader, removeMember(1))).toEqual(errors.memberNotEnoughStarted);
  });

  it('allows unsafe changes if strict reconfiguration is off', () => {
    const cluster = new LocalCluster(3, { config: { strictReconfiguration: false } });
    const leader = cluster.elect();
    const [down, alive] = cluster.followers();
    if (down === undefined || alive === undefined) throw new Error('expected three members');
    expect(errorOrKind(cluster.call(leader, addMember(4)))).toBe('member_add');
    expect(errorOrKind(cluster.call(leader, removeMember(4)))).toBe('member_remove');
  });

  it('never removes the last voter, which would crash a real etcd on every start', () => {
    const cluster = new LocalCluster(1, { config: { strictReconfiguration: false } });
    const leader = cluster.elect();
    expect(cluster.call(leader, removeMember(1))).toEqual(errors.memberNotEnoughStarted);
    expect(leader.failures).toEqual([]);
  });
});

it('looking up unknown member ids does not add them to the id table', () => {
  const { cluster, leader } = settled();
  for (let ID = 2n ** 63n; ID < 2n ** 63n + 9n; ID++) {
    for (const request of [
      { kind: 'member_remove', member_remove: { ID } },
      { kind: 'member_update', member_update: { ID, peerURLs: [text('http://n9:2380')] } },
      { kind: 'member_promote', member_promote: { ID } },
    ] as const)
      expect(errorOrKind(cluster.call(leader, request))).toBe(errors.memberNotFound.message);
    const request = { kind: 'move_leader', move_leader: { targetID: ID } } as const;
    expect(errorOrKind(cluster.call(leader, request))).toBe(errors.badLeaderTransferee.message);
  }
  for (const { config } of cluster.members) expect(config.ids.entries()).toEqual([]);
});

describe('messages are ignored', () => {
  it('if addressed to another member, such as one that had the same address', () => {
    const { cluster, leader } = settled();
    const [follower, other] = cluster.followers();
    if (follower === undefined || other === undefined) throw new Error('expected three members');
    const heartbeat = cluster.sent.find(
      ({ type, to }) => type === MessageType.heartbeat && to === other.number,
    );
    if (heartbeat === undefined) throw new Error('expected heartbeat traffic');
    const before = cluster.sent.length;
    follower.member.onMessage({ ...heartbeat, term: leader.member.term + 5 } as typeof heartbeat);
    cluster.settle();
    expect(follower.member.term).toBe(leader.member.term);
    expect(cluster.sent.length).toBe(before);
  });

  it('if sent by a removed member', () => {
    const { cluster, leader } = settled();
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    const old = cluster.sent.find(
      ({ type, from }) => type === MessageType.heartbeatResp && from === follower.number,
    );
    if (old === undefined) throw new Error('expected heartbeat traffic');
    cluster.call(leader, removeMember(follower.number));
    cluster.run(3000);
    leader.member.onMessage({ ...old, term: leader.member.term + 5 } as typeof old);
    expect(leader.member.role).toBe('leader');
  });
});

describe('leadership transfer', () => {
  it('responds once the target voter is the leader', () => {
    const { cluster, leader } = settled();
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    expect(cluster.call(leader, moveLeader(follower.number)).kind).toBe('move_leader');
    expect(follower.member.role).toBe('leader');
  });

  it('is rejected on a follower, and for an unknown member or a learner', () => {
    const { cluster, leader } = settled();
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    expect(cluster.call(follower, moveLeader(leader.number))).toEqual(errors.notLeader);
    expect(cluster.call(leader, moveLeader(77))).toEqual(errors.badLeaderTransferee);
    cluster.call(leader, addMember(4, true));
    cluster.join(4);
    cluster.run(1000);
    expect(cluster.call(leader, moveLeader(4))).toEqual(errors.badLeaderTransferee);
  });

  it('times out after one election timeout', () => {
    const { cluster, leader } = settled();
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    follower.isolated = true;
    cluster.filter = ({ type }) => type !== MessageType.timeoutNow;
    expect(cluster.call(leader, moveLeader(follower.number))).toEqual(errors.timeoutLeaderTransfer);
    expect(cluster.leader()).toBe(leader);
    follower.isolated = false;
    expect(errorOrKind(cluster.call(leader, put('x')))).toBe('put');
    expect(cluster.call(leader, alarms).kind).toBe('alarm');
  });
});
