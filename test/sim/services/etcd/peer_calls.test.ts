import { describe, expect, it } from 'vitest';
import { nodeId, type RequestId } from '../../../../core/base/ids.ts';
import { bytes } from '../../../../core/client/keys.ts';
import { openSession } from '../../../../core/client/recipes/session.ts';
import { nsPerMs } from '../../../../core/limits.ts';
import type { PeerResponse, PeerCall } from '../../../../core/server/ports.ts';
import { etcd, run, scenario } from '../../../../sim/api/library.ts';
import { peerCallTimeoutNs } from '../../../../sim/services/etcd/state/limits.ts';
import {
  type PeerResponseEnvelope,
  type PeerCallEnvelope,
  PeerCallTransport,
} from '../../../../sim/services/etcd/builtin/member/peer_calls.ts';
import { memberAt } from '../../../../sim/services/etcd/builtin/member/streams.ts';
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
  peers.memberDown(1, false);
  expect(scheduler.pending).toBe(0);
  peers.memberDown(2, false);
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

describe('renewals that n1 forwards to n2', () => {
  /** Returns a transport whose n2 responds at once, and which has carried that many renewals together. */
  function afterRenewals(count: number) {
    const { clusterState } = openCluster({ seed: '1', members: 2, clients: 0 }).cluster;
    const { scheduler, network, world } = clusterState;
    while (scheduler.pending > 0) scheduler.next();
    const peers = new PeerCallTransport(clusterState);
    const { incarnation } = memberAt(clusterState, 1);
    /** Makes calls together, and returns the end of each, such as `failed after 7 s`. */
    const renew = (calls: number): string[] => {
      const startNs = scheduler.nowNs;
      const ends: string[] = [];
      for (let token = 0; token < calls; token++)
        peers.call(2, -1, { from: 1, token, incarnation, call: { kind: 'lease_keep_alive', ID: 1n } });
      while (scheduler.pending > 0) {
        scheduler.next();
        const { kind, payload } = scheduler;
        if (kind === Ev.peerRequest) {
          const id = peers.arrive(2, payload as PeerCallEnvelope, true);
          if (id !== null) peers.respond(id, -1, { kind: 'lease_keep_alive', ttl: 5 });
        } else if (kind === Ev.peerResponse) {
          const result = (payload as PeerResponseEnvelope).response === null ? 'failed' : 'served';
          ends.push(`${result} after ${Math.round((scheduler.nowNs - startNs) / nsPerMs / 100) / 10} s`);
        } else (payload as () => void)();
      }
      return ends;
    };
    renew(count);
    return { peers, network, world, renew };
  }
  const [inDial, onConnection] = ['failed after 2 s', 'failed after 7 s'];

  it.for([
    [1, 2],
    [2, 1],
  ] as const)('wait on each connection that was ever open, if n%i cannot reach n%i', ([from, to]) => {
    const { network, renew } = afterRenewals(3);
    expect(renew(1)).toEqual(['served after 0 s']);
    network.partition(from, to);
    expect(renew(4)).toEqual([inDial, onConnection, onConnection, onConnection]);
    expect(renew(1)).toEqual([inDial]);
  });

  it('share one connection if they never overlap', () => {
    const { network, renew } = afterRenewals(1);
    renew(1);
    network.partition(1, 2);
    expect(renew(2)).toEqual([inDial, onConnection]);
  });

  it('are resent after a short partition', () => {
    const { network, world, renew } = afterRenewals(1);
    network.partition(1, 2);
    world.after(500 * nsPerMs, () => network.heal(1, 2));
    expect(renew(2)).toEqual(['served after 0.6 s', 'served after 1 s']);
  });

  it.for([
    { member: 1, lostPower: true, end: inDial },
    { member: 2, lostPower: false, end: inDial },
    { member: 2, lostPower: true, end: onConnection },
  ])('have $end once n$member has ended (lost power: $lostPower)', ({ member, lostPower, end }) => {
    const { peers, network, renew } = afterRenewals(1);
    peers.memberDown(member, lostPower);
    network.partition(1, 2);
    expect(renew(1)).toEqual([end]);
  });
});

// Native etcd 3.6.18 loses 47 and 15 of 96.
it.for([
  { gapMs: 0, min: 32, max: 64 },
  { gapMs: 170, min: 8, max: 24 },
])(
  'a leader that is cut off costs $min to $max of 96 leases whose holders start $gapMs ms apart',
  { tags: 'slow' },
  ({ gapMs, min, max }) => {
    let lost = 0;
    const holders = scenario({
      machines: { etcd: etcd() },
      clients: 12,
      durationMs: 20_000,
      *workload(client) {
        yield* client.sleep(500 + gapMs * client.number);
        const session = yield* openSession(client.etcd, 5, 2000);
        if (session.status !== 'ok') throw new Error('no session');
        yield* client.etcd.put(bytes(`h${client.number}`), bytes('x'), { lease: session.value.lease });
        yield* client.sleep(16_000);
        const got = yield* client.etcd.get(bytes(`h${client.number}`), { endpoint: nodeId(2) });
        if (got.status === 'ok' && got.response.count === 0) lost++;
      },
      *nemesis(nemesis) {
        yield* nemesis.moveLeader('n1');
        yield* nemesis.sleep(6000);
        nemesis.isolate('n1');
        yield* nemesis.sleep(13_000);
        nemesis.heal();
      },
    });
    for (let seed = 1; seed <= 8; seed++) expect(run(holders, { seed }).passed).toBe(true);
    expect(lost).toBeGreaterThanOrEqual(min);
    expect(lost).toBeLessThanOrEqual(max);
  },
);
