/**
 * Injected lease bugs: a lease expires early, late or never, a renewal gets a wrong response, or members
 * delete a lease's keys in different orders.
 */
import { bytes } from '../../core/client/keys.ts';
import type { WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import {
  handOverMs,
  checkLeaseLifetimes,
  expireOneLease,
  leaseLifetimeMsMax,
} from '../workloads/lease_handovers.ts';
import { checkLeaseHolders } from '../workloads/lease_holders.ts';
import type { InjectedBug } from './injected_bug.ts';
import { putWithLease, keepPutting, awaitExpiry, noFaults, putUntilOk } from './steps.ts';
import { atEnd } from '../workloads/goals.ts';
import { untilMs } from '../workloads/timetable.ts';

const heldMs = 2500;
const ttlSeconds = 4;

const deposedLeaderRevokes: InjectedBug = {
  id: 'deposed-leader-revokes',
  code: 'L1',
  source: 'etcd #15247',
  versions: 'etcd 3.4, and 3.5.0 to 3.5.12',
  title: 'A deposed leader keeps revoking leases',
  cause:
    'Only the leader tracks lease expiry. When a leader’s disk stalled in fsync, the other members elected a new leader, and clients renewed their leases there. The old leader did not see those renewals, so it considered the leases expired and queued requests to revoke them. When its disk recovered, it stepped down and forwarded those requests to the new leader, which executed them. With the fix, a leader whose Raft loop has not run recently confirms its leadership with a quorum before it revokes a lease.',
  guarantee: 'After a successful renewal, the lease exists for at least the returned TTL (etcd Lease API).',
  check: 'lease/renewal-holds',
  missed:
    'All members agree on a valid log that contains the revoke. Only a comparison with the time of the last renewal shows that the revoke came too early, and that live clients lost their locks.',
  lesson: 'When a timer fires, confirm that you are still the leader before acting on it.',
  script: {
    schedule: [
      'One client keeps a 4 s lease alive while another writes.',
      'The leader’s disk stalls. The other members elect a new leader, which renews the lease.',
      'Six seconds later the disk completes its pending syncs.',
      'The lease must survive, because it was renewed throughout.',
    ],
    scenario: {
      name: 'bug-deposed-leader-revokes',
      description:
        'The leader’s disk stalls until another member is elected and the old leader’s lease deadlines are stale.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 2,
      durationMs: 11_000,
      *workload(client) {
        yield* untilMs(client, heldMs);
        if (client.number === 2) return yield* keepPutting(client, 'a', 500);
        const lease = yield* putWithLease(client, 'held', ttlSeconds);
        if (lease !== null) yield* client.etcd.keepAlive(lease, ttlSeconds);
        yield* client.sleep(20_000);
      },
      *nemesis(nemesis) {
        yield* untilMs(nemesis, heldMs + 500);
        const leader = nemesis.leader();
        nemesis.stallDisk(leader);
        yield* nemesis.sleep(6000);
        nemesis.releaseDisk(leader);
      },
      check: checkLeaseHolders,
      sometimes: {
        'another member became the leader': atEnd(({ services }) => services.etcd.facts.leaderTerms > 1),
      },
    },
    seed: '3',
    hunt: ['hung-leader'],
  },
};

const members = 3;
const beginMs = 3000;

function* grantAndRenew(client: WorkloadClient): Script {
  for (;;) {
    const granted = yield* client.etcd.leaseGrant(60);
    if (granted.status === 'ok') yield* client.etcd.leaseKeepAlive(granted.response.ID);
    yield* client.sleep(10);
  }
}

const renewsBeforeApply: InjectedBug = {
  id: 'renews-before-apply',
  code: 'L2',
  source: 'etcd #13932',
  versions: 'etcd 3.4.0 to 3.4.19 and 3.5.0 to 3.5.2',
  title: 'A newly granted lease is not found',
  cause:
    'The leader serves a lease renewal from its applied state, which can lag behind its log: a follower may apply a committed entry before the leader does. If a client was granted a lease through such a follower and renewed it immediately, the leader had not applied the grant yet and responded “lease not found”. With the fix, the leader first applies every entry that was committed when the renewal arrived.',
  guarantee: 'A lease does not expire until its TTL has passed since the grant (etcd Lease API).',
  check: 'lease/no-early-expiry',
  missed:
    'The lease exists and the next request finds it, so the state looks correct. But a client that receives “not found” assumes that its lease has expired, and gives up its locks.',
  lesson: 'The leader has every committed entry, but may not have applied them all.',
  script: {
    schedule: [
      'The leader’s disk slows to about 300 ms per sync, and the leader applies one entry per sync.',
      'Each member has two clients. One writes keys. The other requests leases and renews each lease immediately.',
      'The followers apply a lease grant before the leader does. The leader must apply the grant too before it serves the renewal.',
    ],
    scenario: {
      name: 'bug-renews-before-apply',
      description:
        'The leader applies entries more slowly than it commits them, and clients renew leases right after the grant.',
      machines: {
        etcd: etcd({
          members,
          // With this limit, members send and apply one entry at a time.
          messageBytesMax: 1,
        }),
      },
      clients: 2 * members,
      durationMs: 4500,
      *workload(client) {
        yield* untilMs(client, beginMs);
        if (client.number <= members) yield* keepPutting(client, `busy${client.number}`, 1);
        else yield* grantAndRenew(client);
      },
      *nemesis(nemesis) {
        yield* untilMs(nemesis, beginMs - 200);
        nemesis.slowDisk(nemesis.leader(), { syncMinMs: 300, syncMeanMs: 10 });
      },
    },
    seed: '1',
    hunt: ['slow-apply'],
  },
};

const grantedMs = 2500;
const endsMs = grantedMs + ttlSeconds * 1000;

const renewsDeadLease: InjectedBug = {
  id: 'renews-dead-lease',
  code: 'L3',
  source: 'etcd #20616',
  versions: 'etcd 3.4, 3.5, and 3.6.0 to 3.6.4',
  title: 'Renewing a lease succeeds while the lease is being revoked',
  cause:
    'The leader can record a lease’s remaining TTL in the log, which is called a checkpoint. To renew such a lease, the leader first proposes an entry that clears the checkpoint, and waits until that entry is applied. During the wait the lease can expire, so that a revoke becomes the next entry in the log. The renewal did not notice this: it used the lease object that it had looked up before the wait, and returned a full TTL. The revoke was applied right afterwards. The fix looks the lease up again after the wait and checks whether it has expired.',
  guarantee: 'After a successful renewal, the lease exists for at least the returned TTL (etcd Lease API).',
  check: 'lease/renewal-holds',
  otherChecks: ['lease/accurate-expiry'],
  missed:
    'The members agree, and the lease really did expire. Only the response to the renewal is wrong, but the client now relies on a lease that is gone.',
  lesson: 'After any wait, revalidate the state that you read before the wait.',
  script: {
    schedule: [
      'A client holds a 4 s lease. Every second, the leader records the remaining TTL in the log.',
      'Around the expiry time, the followers’ acknowledgements are delayed, so nothing commits.',
      'The client renews the lease just before it expires. Just after it expires, the leader proposes to revoke it.',
      'The renewal’s entry and the revoke are committed one after the other. The renewal must not succeed.',
    ],
    scenario: {
      name: 'bug-renews-dead-lease',
      description: 'A lease expires while its renewal waits for a commit.',
      machines: { etcd: etcd({ members: 3, leaseCheckpoints: true, leaseCheckpointMs: 1000 }) },
      clients: 1,
      durationMs: 8000,
      *workload(client) {
        yield* untilMs(client, grantedMs);
        const lease = yield* putWithLease(client, 'held', ttlSeconds);
        yield* untilMs(client, endsMs - 150);
        if (lease === null) return;
        yield* client.etcd.leaseKeepAlive(lease);
        yield* client.sleep(200);
        yield* client.etcd.leaseKeepAlive(lease);
      },
      *nemesis(nemesis) {
        yield* untilMs(nemesis, endsMs - 200);
        const leader = nemesis.leader();
        const followers = nemesis.others(leader);
        nemesis.hold(followers, [leader], ['MsgAppResp']);
        yield* nemesis.sleep(800);
        nemesis.release(followers, [leader]);
      },
    },
    seed: '1',
    hunt: ['lease-handovers'],
  },
};

const unrenewedTtlSeconds = 15;

const checkpointsEnd: InjectedBug = {
  id: 'checkpoints-end',
  code: 'L4',
  source: 'etcd #13508',
  versions: 'etcd 3.4.0 to 3.4.19 and 3.5.0 to 3.5.1',
  title: 'A lease never expires while the leader keeps changing',
  cause:
    'A new leader does not know when a lease was last renewed, so it resets the lease to its full TTL. To keep leader changes from extending a lease forever, the leader periodically records the remaining TTL in the log (a checkpoint), and a new leader starts from that value. etcd scheduled the next checkpoint when a lease was granted and after each checkpoint, but not when a new leader took over existing leases. Checkpoints therefore stopped after the first leader change, and every later leader change reset the lease to the same remaining TTL.',
  guarantee:
    'With checkpoints enabled, a lease that is not renewed expires no matter how often the leader changes. Each leader change delays the expiry by at most one checkpoint interval plus one election (etcd, lease checkpoints).',
  check: 'lease/holder-sees-expiry',
  missed:
    'Unless a test puts an upper bound on the lease’s lifetime, nothing looks wrong: the lease would expire if the leader stopped changing.',
  lesson: 'A new leader must restart its predecessor’s periodic tasks.',
  script: {
    schedule: [
      'A client holds a lease and does not renew it. The leader checkpoints the remaining TTL every second.',
      'Leadership is transferred every six seconds.',
      'The lease must expire, because each transfer may extend it by at most one checkpoint interval plus one election.',
    ],
    scenario: {
      name: 'bug-checkpoints-end',
      description: 'A lease is never renewed, and the leader changes repeatedly.',
      machines: { etcd: etcd({ members: 3, leaseCheckpoints: true, leaseCheckpointMs: 1000 }) },
      clients: 1,
      durationMs: heldMs + leaseLifetimeMsMax(unrenewedTtlSeconds) + 500,
      *workload(client) {
        yield* untilMs(client, heldMs);
        yield* expireOneLease(client, 'held', unrenewedTtlSeconds);
      },
      *nemesis(nemesis) {
        yield* untilMs(nemesis, heldMs);
        for (;;) {
          yield* nemesis.sleep(handOverMs);
          const leader = nemesis.leader();
          yield* nemesis.admin('moveLeader', nemesis.others(leader)[0] ?? 0, leader);
        }
      },
      check: checkLeaseLifetimes,
    },
    seed: '1',
    hunt: ['lease-handovers'],
  },
};

const revokesInMapOrder: InjectedBug = {
  id: 'revokes-in-map-order',
  code: 'L5',
  source: 'etcd #6559',
  versions: 'etcd 3.0',
  title: 'Members delete a lease’s keys in different orders',
  cause:
    'Revoking a lease deletes its keys in one transaction. All the deletes share one revision, and are numbered within it by sub-revisions. etcd iterated over the keys in Go map order, which differs between members, so each member stored the same delete under a different sub-revision. detcd imitates this by using the order in which the keys were attached to the lease, which becomes sorted order on a member that restarts.',
  guarantee: 'Members that applied the same entries store the same revisions (etcd: equal HashKV).',
  check: 'etcd/convergence',
  missed:
    'Reads return the same result on all members at every revision. The difference shows only when the members’ hashes are compared, when a watch moves to another member, or when a member installs another member’s snapshot.',
  lesson: 'Any order that affects replicated state must be determined by the log.',
  script: {
    schedule: [
      'A client attaches the keys b and a, in this order, to a lease.',
      'A follower restarts and reloads the keys in sorted order.',
      'The client revokes the lease. Every member must store the deletes under the same sub-revisions.',
    ],
    scenario: {
      name: 'bug-revokes-in-map-order',
      description: 'A lease with two keys is revoked after one member was restarted.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 1,
      durationMs: 5000,
      *workload(client) {
        const { etcd } = client;
        yield* untilMs(client, heldMs);
        const granted = yield* etcd.leaseGrant(60);
        if (granted.status !== 'ok') return;
        const { ID: lease } = granted.response;
        for (const key of ['b', 'a']) yield* etcd.put(bytes(key), bytes('x'), { lease });
        yield* client.sleep(1500);
        yield* etcd.leaseRevoke(lease);
      },
      *nemesis(nemesis) {
        yield* untilMs(nemesis, heldMs + 500);
        const [follower = 0] = nemesis.followers().filter((member) => member !== 1);
        yield* nemesis.bounce(follower, 200);
      },
    },
    seed: '1',
    hunt: ['lease-handovers'],
  },
};

const leases = 6;
const batchTtlSeconds = 2;

const revokesLastOfBatch: InjectedBug = {
  id: 'revokes-last-of-batch',
  code: 'L6',
  source: 'etcd #14087',
  versions: 'etcd 3.4.0 to 3.4.18 and 3.5.0 to 3.5.4',
  title: 'Only the last lease in an expired batch is revoked',
  cause:
    'Leases that expire together are processed as a batch, with one goroutine per lease to propose its revoke. All the goroutines captured the same loop variable. By the time they ran, the variable referred to the last lease, so that lease was revoked repeatedly and the other leases were not revoked at all. They reappeared in the next batch a few seconds later, where again only the last one was revoked.',
  guarantee: 'A lease that is not renewed expires within its TTL plus a short grace period (etcd Lease API).',
  check: 'lease/holder-sees-expiry',
  missed:
    'A lease that expires alone is revoked on time, and every lease is revoked eventually. The duplicate revokes fail silently.',
  lesson: 'Pass a deferred task the value that it needs, not a shared loop variable.',
  script: {
    schedule: [
      'Within 100 ms, a client creates six 2 s leases with one key each. It renews none of them.',
      'The leader finds all six leases expired in the same periodic scan.',
      'The first lease must be revoked as promptly as the last.',
    ],
    scenario: {
      name: 'bug-revokes-last-of-batch',
      description: 'Several leases expire together.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 1,
      durationMs: 15_000,
      *workload(client) {
        const { etcd } = client;
        yield* putUntilOk(client, 'ready');
        for (let i = 1; i <= leases; i++) {
          const granted = yield* etcd.leaseGrant(batchTtlSeconds);
          if (granted.status === 'ok')
            yield* etcd.put(bytes(`held${i}`), bytes('x'), { lease: granted.response.ID });
        }
        yield* awaitExpiry(client, 'held1', batchTtlSeconds);
      },
      nemesis: noFaults,
      check: checkLeaseHolders,
    },
    seed: '1',
    hunt: ['lease-handovers'],
  },
};

export const leaseBugs: readonly InjectedBug[] = [
  deposedLeaderRevokes,
  renewsBeforeApply,
  renewsDeadLease,
  checkpointsEnd,
  revokesInMapOrder,
  revokesLastOfBatch,
];
