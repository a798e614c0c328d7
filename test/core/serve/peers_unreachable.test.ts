import { describe, expect, it } from 'vitest';
import { nodeId } from '../../../core/base/ids.ts';
import { MessageType } from '../../../core/raft/message.ts';
import { LocalCluster } from '../server/local_cluster.ts';
import { put } from '../server/requests.ts';

/** Counts the appends that a leader sends to a partitioned follower while handling three requests. */
function appendsSent(reportsLoss: boolean): number {
  const cluster = new LocalCluster();
  const leader = cluster.elect();
  const away = cluster.members.find((member) => member !== leader) ?? leader;
  cluster.filter = ({ to }) => to !== away.number;
  leader.request(put('first'));
  cluster.settle();
  if (reportsLoss) leader.member.onPeerResponse(-1, { kind: 'unreachable', member: nodeId(away.number) });
  const before = cluster.sent.length;
  for (const key of ['a', 'b', 'c']) {
    leader.request(put(key));
    cluster.settle();
  }
  const appends = cluster.sent
    .slice(before)
    .filter(({ to, type }) => to === away.number && type === MessageType.app);
  return appends.length;
}

describe('a leader that learns of a lost message', () => {
  it('sends one probe and then waits for the follower’s response', () => {
    // Each request causes an append, and commit index updates may add more.
    expect(appendsSent(false)).toBeGreaterThanOrEqual(3);
    expect(appendsSent(true)).toBe(1);
  });
});
