import { expect, it } from 'vitest';
import type { RequestId } from '../../../../core/base/ids.ts';
import type { PeerResponse, PeerCall } from '../../../../core/server/ports.ts';
import { peerCallTimeoutNs } from '../../../../sim/services/etcd/state/limits.ts';
import {
  type PeerResponseEnvelope,
  type PeerCallEnvelope,
  PeerCallTransport,
} from '../../../../sim/services/etcd/builtin/member/streams.ts';
import { Ev, type ClusterState } from '../../../../sim/services/etcd/state/cluster_state.ts';
import { openCluster } from './open_cluster.ts';

const call: PeerCall = { kind: 'version' };
const response: PeerResponse = { kind: 'version', server: '3.6.0', cluster: '3.6.0' };

/** Sends a call from n1 to n2 and delivers it. */
function pendingCall(): {
  readonly clusterState: ClusterState;
  readonly peers: PeerCallTransport;
  readonly id: RequestId;
} {
  const { clusterState } = openCluster({ seed: '1', members: 2, clients: 0 }).cluster;
  // Discard the boot events, so that only the call's events are pending.
  while (clusterState.scheduler.pending > 0) clusterState.scheduler.next();
  const peers = new PeerCallTransport(clusterState);
  peers.call(2, -1, { from: 1, token: 7, incarnation: 3, call });
  clusterState.scheduler.next();
  expect([clusterState.scheduler.kind, clusterState.scheduler.target]).toEqual([Ev.peerRequest, 2]);
  const id = peers.arrive(2, clusterState.scheduler.payload as PeerCallEnvelope, true);
  if (id === null) throw new Error('the call was not delivered');
  return { clusterState, peers, id };
}

it('a call times out if the callee dies before responding', () => {
  const { clusterState, peers, id } = pendingCall();
  const { scheduler } = clusterState;
  const diedNs = scheduler.nowNs;
  peers.memberDown(1);
  expect(scheduler.pending).toBe(0);
  peers.memberDown(2);
  expect(scheduler.pending).toBe(1);
  // A late response is ignored.
  peers.respond(id, -1, response);
  expect(scheduler.pending).toBe(1);
  scheduler.next();
  expect([scheduler.kind, scheduler.target, scheduler.b]).toEqual([Ev.peerResponse, 1, 3]);
  expect((scheduler.payload as PeerResponseEnvelope).response).toBeNull();
  expect((scheduler.payload as PeerResponseEnvelope).token).toBe(7);
  expect(scheduler.nowNs).toBe(diedNs + peerCallTimeoutNs);
});
