/** Bugs of leases: they end too early, never, or in another order on each member. */
import { bytes } from '../../core/client/keys.ts';
import type { WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import { etcd } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { handOverMs, judgeHandOvers, letOneEnd, outlivedMs } from '../workloads/lease_handovers.ts';
import { judgeLeases } from '../workloads/lease_holders.ts';
import type { PlantedBug } from './planted_bug.ts';
import { hold, keepPutting, letGo, nothing, surelyPut } from './steps.ts';

const heldMs = 2500;
const ttlSeconds = 4;

const deposedLeaderRevokes: PlantedBug = {
  id: 'deposed-leader-revokes',
  code: 'L1',
  source: 'etcd #15247',
  versions: 'etcd 3.4, and 3.5 up to 3.5.12',
  title: 'A leader that lost its office goes on revoking',
  cause:
    'Only the leader measures how long leases last. One whose disk hung in a sync was replaced by the others, and the leases were renewed there; but its own clock ran on, it took the leases for expired, and queued requests to revoke them. When the disk came back, it learnt that it was deposed, passed the requests on to the new leader like any client’s, and that carried them out. The right code makes sure of its leadership with a quorum before it revokes, unless it ticked just now.',
  guarantee:
    'After a renewal that was answered with a time to live the lease exists for that time (etcd Lease API).',
  check: 'lease/renewal-holds',
  missed:
    'The log is right, and all members agree on it: somebody asked for the revoke. Only who compares it with the last renewal sees that it came too early, and that locks were lost while their holders were alive.',
  lesson: 'Whoever acts on time must know that he is still in charge when the time is up.',
  script: {
    schedule: [
      'A client holds a lease of four seconds and keeps it alive; another one writes.',
      'The leader’s disk completes no sync any more. The others elect another leader, and the lease is renewed there.',
      'Six seconds later the disk completes what it owes.',
      'The lease must not end: it was renewed all the time.',
    ],
    scenario: {
      name: 'bug-deposed-leader-revokes',
      description:
        'A leader’s disk hangs until another one leads and its own view of the leases is outdated.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 2,
      durationMs: 11_000,
      *workload(client) {
        yield* client.sleep(heldMs);
        if (client.number === 2) return yield* keepPutting(client, 'a', 500);
        const lease = yield* hold(client, 'held', ttlSeconds);
        if (lease !== null) yield* client.etcd.keepAlive(lease, ttlSeconds);
        yield* client.sleep(20_000);
      },
      *nemesis(story) {
        yield* story.sleep(heldMs + 500);
        const leader = story.leader();
        story.stallDisk(leader);
        yield* story.sleep(6000);
        story.releaseDisk(leader);
      },
      check: judgeLeases,
      sometimes: [
        { goal: 'another member led', when: ({ services }) => services.etcd.facts.leaderTerms > 1 },
      ],
    },
    seed: '1',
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

const renewsBeforeApply: PlantedBug = {
  id: 'renews-before-apply',
  code: 'L2',
  source: 'etcd #13932',
  versions: 'etcd 3.4 up to 3.4.19, 3.5 up to 3.5.2',
  title: 'A lease that was just granted is not found',
  cause:
    'A renewal is answered by the leader out of its own state. The leader can lag behind its own log: entries are committed and on their way to the others while it has not applied them. A client that was granted a lease by a faster member, and renewed it at once, was told that there is no such lease. The right code waits until everything is applied that was committed when the renewal came.',
  guarantee: 'A lease does not end before its time to live has passed since it was granted (etcd Lease API).',
  check: 'lease/no-early-expiry',
  missed:
    'The lease is there, and the next look finds it. But a client that is told “not found” gives up what it held, and whoever reads only the state sees nothing.',
  lesson: 'To lead is to know the log, not to have applied it.',
  script: {
    schedule: [
      'The leader’s disk becomes slow, a third of a second for each sync; and it applies one entry between two of them.',
      'At each member a client writes, and another one is granted leases and renews each at once.',
      'The others have applied the grant; the leader, who answers for the renewal, must wait until it has, too.',
    ],
    scenario: {
      name: 'bug-renews-before-apply',
      description:
        'A leader applies more slowly than it commits, and clients renew what they were just granted.',
      machines: {
        etcd: etcd({
          members,
          // One entry at a time.
          messageBytesMax: 1,
        }),
      },
      clients: 2 * members,
      durationMs: 4500,
      *workload(client) {
        yield* client.sleep(beginMs);
        if (client.number <= members) yield* keepPutting(client, `busy${client.number}`, 1);
        else yield* grantAndRenew(client);
      },
      *nemesis(story) {
        yield* story.sleep(beginMs - 200);
        story.slowDisk(story.leader(), { syncMinMs: 300, syncMeanMs: 10 });
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['slow-apply'],
  },
};

const grantedMs = 2500;
const endsMs = grantedMs + ttlSeconds * 1000;

const renewsDeadLease: PlantedBug = {
  id: 'renews-dead-lease',
  code: 'L3',
  source: 'etcd #20616',
  versions: 'etcd 3.4, 3.5, and 3.6 up to 3.6.4',
  title: 'A lease that is being revoked is renewed with success',
  cause:
    'If a checkpoint of a lease’s remaining time is in the log, a renewal first writes another one that clears it, and goes on when that is applied. In between the lease can expire, and the leader’s own revoke stands in the log right behind. The renewal went on with the lease it had looked up at the beginning, started its time anew, and told its client a full time to live; then the revoke was applied. The right code looks the lease up again and checks its time again.',
  guarantee:
    'After a renewal that was answered with a time to live the lease exists for that time (etcd Lease API).',
  check: 'lease/renewal-holds',
  missed:
    'Members agree, and the lease did expire. What is wrong is one answer: its client holds a lock by a lease that is gone.',
  lesson: 'After every wait, whatever was looked up before it is only a memory.',
  script: {
    schedule: [
      'A client holds a lease of four seconds; leaders write what is left of it into the log every second.',
      'Nothing is committed for a while around its end: what the followers acknowledge is held back.',
      'Just before the end the client renews the lease; just after it the leader proposes the revoke.',
      'Both are committed, one after the other. The renewal must not succeed.',
    ],
    scenario: {
      name: 'bug-renews-dead-lease',
      description: 'A lease expires while a renewal of it waits for the log.',
      machines: { etcd: etcd({ members: 3, leaseCheckpoints: true, leaseCheckpointMs: 1000 }) },
      clients: 1,
      durationMs: 8000,
      *workload(client) {
        yield* client.sleep(grantedMs);
        const lease = yield* hold(client, 'held', ttlSeconds);
        const nowMs = Math.floor((yield* client.etcd.now()) / 1_000_000);
        yield* client.sleep(endsMs - 150 - nowMs);
        if (lease === null) return;
        yield* client.etcd.leaseKeepAlive(lease);
        yield* client.sleep(200);
        yield* client.etcd.leaseKeepAlive(lease);
      },
      *nemesis(story) {
        yield* story.sleep(endsMs - 200);
        const leader = story.leader();
        const followers = story.others(leader);
        story.hold(followers, [leader], ['MsgAppResp']);
        yield* story.sleep(800);
        story.release(followers, [leader]);
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['lease-handovers'],
  },
};

const unrenewedTtlSeconds = 15;

const checkpointsEnd: PlantedBug = {
  id: 'checkpoints-end',
  code: 'L4',
  source: 'etcd #13508',
  versions: 'etcd 3.4 up to 3.4.19, 3.5 up to 3.5.1',
  title: 'A lease never ends while leaders change',
  cause:
    'A new leader does not know when a lease was renewed last, and gives it its full time again. So that this can’t go on for ever, leaders write the time that is left into the log every so often. They were told to when a lease was granted, and after each such checkpoint; a leader that took over existing leases never was. After the first change of the leader no checkpoints came any more, and each further change set the lease back to the same remaining time.',
  guarantee:
    'With checkpoints, a lease that nobody renews ends, however often the leader changes: each change costs at most a checkpoint interval and an election (etcd, lease checkpoints).',
  check: 'lease/holder-sees-expiry',
  missed:
    'Without a bound on how long a lease may last nothing is ever wrong: it exists, and it would end if the leader stayed.',
  lesson: 'What has to be done again and again must be taken up again by whoever takes over.',
  script: {
    schedule: [
      'A client holds a lease and does not renew it; leaders write what is left of it into the log every second.',
      'The leader hands over every six seconds.',
      'Each hand-over costs at most a checkpoint’s interval and an election: the lease must end.',
    ],
    scenario: {
      name: 'bug-checkpoints-end',
      description: 'Nobody renews a lease, and the leader changes again and again.',
      machines: { etcd: etcd({ members: 3, leaseCheckpoints: true, leaseCheckpointMs: 1000 }) },
      clients: 1,
      durationMs: heldMs + outlivedMs(unrenewedTtlSeconds) + 500,
      *workload(client) {
        yield* client.sleep(heldMs);
        yield* letOneEnd(client, 'held', unrenewedTtlSeconds);
      },
      *nemesis(story) {
        yield* story.sleep(heldMs);
        for (;;) {
          yield* story.sleep(handOverMs);
          const leader = story.leader();
          yield* story.admin('moveLeader', story.others(leader)[0] ?? 0, leader);
        }
      },
      check: judgeHandOvers,
      sometimes: [],
    },
    seed: '1',
    hunt: ['lease-handovers'],
  },
};

const revokesInMapOrder: PlantedBug = {
  id: 'revokes-in-map-order',
  code: 'L5',
  source: 'etcd #6559',
  versions: 'etcd 3.0',
  title: 'Members delete a lease’s keys in different orders',
  cause:
    'When a lease ends, its keys are deleted in one transaction: one revision, and a number within it for each delete, in the order in which they are done. The keys were taken out of a map as they came, which differs from member to member; here it is the order in which each member learnt of the keys, which a restart changes to the order of the keys. So the same delete is stored under different numbers.',
  guarantee: 'Members that applied the same entries store the same revisions (etcd: equal HashKV).',
  check: 'etcd/convergence',
  missed:
    'Every read at every revision gives the same on all members. The difference shows when hashes are compared, when a watch moves from one member to another, or when a snapshot mixes the histories.',
  lesson: 'No order may reach the state that the log does not decide.',
  script: {
    schedule: [
      'A client attaches the keys b and a, in this order, to a lease.',
      'A follower is restarted: it learns of the keys again, in the order in which they are stored.',
      'The client revokes the lease: every member must store the same deletes under the same numbers.',
    ],
    scenario: {
      name: 'bug-revokes-in-map-order',
      description: 'A lease with two keys is revoked after one member was restarted.',
      machines: { etcd: etcd({ members: 3 }) },
      clients: 1,
      durationMs: 5000,
      *workload(client) {
        const { etcd } = client;
        yield* client.sleep(heldMs);
        const granted = yield* etcd.leaseGrant(60);
        if (granted.status !== 'ok') return;
        const { ID: lease } = granted.response;
        for (const key of ['b', 'a']) yield* etcd.put(bytes(key), bytes('x'), { lease });
        yield* client.sleep(1500);
        yield* etcd.leaseRevoke(lease);
      },
      *nemesis(story) {
        yield* story.sleep(heldMs + 500);
        const [follower = 0] = story.followers().filter((member) => member !== 1);
        yield* story.bounce(follower, 200);
      },
      sometimes: [],
    },
    seed: '1',
    hunt: ['lease-handovers'],
  },
};

const leases = 6;
const batchTtlSeconds = 2;

const revokesLastOfBatch: PlantedBug = {
  id: 'revokes-last-of-batch',
  code: 'L6',
  source: 'etcd #14087',
  versions: 'etcd 3.4 up to 3.4.18, 3.5 up to 3.5.4',
  title: 'A batch of expired leases revokes one of them, many times',
  cause:
    'Leases that expire together are handed over as a batch, and a task for each proposes its revoke. The tasks shared the batch’s variable instead of having the lease’s number each: when they came to run, it named the last lease of the batch, so that one was revoked again and again and the others not at all. They came back with the next batch some seconds later, to lose all but one of them again.',
  guarantee: 'A lease that nobody renews ends within its time to live and a short grace (etcd Lease API).',
  check: 'lease/holder-sees-expiry',
  missed:
    'One lease at a time ends as it should, and every lease ends some day. The revokes of leases that are gone fail without a word.',
  lesson: 'What runs later must carry what it needs, not point to where it was.',
  script: {
    schedule: [
      'A client holds six keys by leases of two seconds, granted within a tenth of a second, and renews none.',
      'They are noticed to have expired all at once.',
      'The first of them must go as soon as the last.',
    ],
    scenario: {
      name: 'bug-revokes-last-of-batch',
      description: 'Some leases expire together.',
      machines: { etcd: etcd({ members: 1 }) },
      clients: 1,
      durationMs: 15_000,
      *workload(client) {
        const { etcd } = client;
        yield* surelyPut(client, 'ready');
        for (let i = 1; i <= leases; i++) {
          const granted = yield* etcd.leaseGrant(batchTtlSeconds);
          if (granted.status === 'ok')
            yield* etcd.put(bytes(`held${i}`), bytes('x'), { lease: granted.response.ID });
        }
        yield* letGo(client, 'held1', batchTtlSeconds);
      },
      nemesis: nothing,
      check: judgeLeases,
      sometimes: [],
    },
    seed: '1',
    hunt: ['lease-handovers'],
  },
};

export const leaseBugs: readonly PlantedBug[] = [
  deposedLeaderRevokes,
  renewsBeforeApply,
  renewsDeadLease,
  checkpointsEnd,
  revokesInMapOrder,
  revokesLastOfBatch,
];
