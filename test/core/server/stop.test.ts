import { describe, expect, it } from 'vitest';
import { errors } from '../../../core/api/errors.ts';
import { heartbeatIntervalMs, linkSilenceMs, requestTimeoutMs } from '../../../core/limits.ts';
import { MessageType } from '../../../core/raft/message.ts';
import { LocalCluster } from './local_cluster.ts';
import type { LocalMember } from './local_member.ts';
import { addMember, get, put } from './requests.ts';

function elected(size = 3) {
  const cluster = new LocalCluster(size);
  const leader = cluster.elect();
  const [first, second] = cluster.followers() as [LocalMember, LocalMember];
  /** Stops a member, and returns how long that took. */
  const stop = ({ member }: LocalMember): number => {
    const fromNs = cluster.nowNs;
    member.stop();
    cluster.run(3 * requestTimeoutMs, () => member.stopped);
    return (cluster.nowNs - fromNs) / 1e6;
  };
  return { cluster, leader, first, second, stop };
}

describe('a member that stops', () => {
  it('refuses new requests, finishes the open ones, and only then closes watches and transfers', () => {
    const { cluster, leader, first, second } = elected();
    const stream = leader.openStream();
    first.stalled = second.stalled = true;
    const open = leader.request(put('x'));
    leader.member.stop();
    expect(cluster.call(leader, get('x'))).toEqual(errors.stopped);
    expect(leader.openStream().closed).toBe(errors.stopped.message);
    cluster.run(2 * heartbeatIntervalMs);
    expect([leader.responses.has(open), stream.closed, leader.member.transferee]).toEqual([false, null, 0]);
    first.stalled = second.stalled = false;
    cluster.settle();
    expect([leader.responses.get(open)?.kind, stream.closed]).toEqual(['put', errors.stopped.message]);
    expect([first, second]).toContain(cluster.leader());
  });

  it('fails the requests that are still open after a request timeout', () => {
    const { cluster, first } = elected();
    first.stalled = true;
    const id = first.request({ kind: 'defragment', defragment: {} });
    first.member.stop();
    cluster.run(requestTimeoutMs - heartbeatIntervalMs);
    expect(first.responses.has(id)).toBe(false);
    cluster.run(2 * heartbeatIntervalMs);
    expect(first.responses.get(id)).toEqual(errors.stopped);
  });

  it.each([0, 1])('passes over follower %i if it has reconnected recently', (position) => {
    const { cluster, leader, first, second, stop } = elected();
    const [recent, steady] = position === 0 ? [first, second] : [second, first];
    recent.isolated = true;
    cluster.run(linkSilenceMs + 500);
    recent.isolated = false;
    cluster.run(500);
    expect(stop(leader)).toBe(heartbeatIntervalMs);
    expect(steady.member.role).toBe('leader');
  });

  it('gives up a transfer after a request timeout', () => {
    const { cluster, leader, stop } = elected();
    cluster.filter = ({ type }) => type !== MessageType.timeoutNow;
    expect(stop(leader)).toBe(requestTimeoutMs);
  });

  it('does not wait if it is a follower', () => {
    const { first, leader, stop } = elected();
    expect([stop(first), leader.member.role]).toEqual([0, 'leader']);
  });

  it('does not wait if its only peer is a learner', () => {
    const { cluster, leader, stop } = elected(1);
    expect(cluster.call(leader, addMember(2, true)).kind).toBe('member_add');
    const learner = cluster.join(2);
    cluster.run(1000);
    expect([learner.member.leader, stop(leader)]).toEqual([1, 0]);
  });
});
