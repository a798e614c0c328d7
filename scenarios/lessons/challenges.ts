/**
 * The scenarios behind the viewer's challenges (viz/challenges). Each passes every check until the player
 * injects the right faults. Their workloads are slow and regular, so that they can be followed on the stage.
 */
import { bytes } from '../../core/client/keys.ts';
import { nsPerMs } from '../../core/limits.ts';
import { Mutex } from '../../core/client/recipes/lock.ts';
import { openSession } from '../../core/client/recipes/session.ts';
import type { WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import { pinToOwnMember } from '../workloads/pinned.ts';
import { untilMs } from '../workloads/timetable.ts';

/** Workloads start at this time, when the cluster has a leader. */
const startMs = 2500;

const common = {
  machines: { etcd: etcd({ members: 3 }) },
  clients: 1,
  durationMs: 20_000,
  links: { delayMinNs: 8 * nsPerMs, delayMeanNs: 2 * nsPerMs, reorderPer10k: 0 },
  *nemesis() {},
} satisfies Partial<EtcdScenario>;

/** Sleeps until `offsetMs` after the start of the next whole second. */
function* untilNextSecond(client: WorkloadClient, offsetMs = 0): Script {
  const nowMs = Math.floor((yield* client.etcd.now()) / nsPerMs);
  yield* client.sleep(1000 - ((nowMs + 1000 - offsetMs) % 1000));
}

/** Puts x = 1, 2, 3, ..., one value a second. */
function* countUp(client: WorkloadClient): Script {
  yield* untilMs(client, startMs);
  for (let value = 1; ; value++) {
    yield* untilNextSecond(client);
    yield* client.put('x', String(value));
  }
}

const staleRead: EtcdScenario = {
  ...common,
  name: 'challenge-stale-read',
  description: 'One client writes a key every second, and another reads it half a second later.',
  clients: 2,
  *workload(client) {
    // With round robin, c2 would read from any member that the player partitions.
    yield* pinToOwnMember(client);
    if (client.number === 1) return yield* countUp(client);
    yield* untilMs(client, startMs);
    for (;;) {
      yield* untilNextSecond(client, 500);
      yield* client.get('x');
    }
  },
};

const leaderlessMsMax = 6000;

/** By the state object of a run: the last time at which its cluster had a leader. */
const lastLedMs = new WeakMap<object, number>();

const noLeader: EtcdScenario = {
  ...common,
  name: 'challenge-no-leader',
  description: 'Five members must never be without a leader for six seconds.',
  machines: { etcd: etcd({ members: 5 }) },
  workload: countUp,
  always: {
    'leader-within-6s'(state) {
      if (state.services.etcd.leader !== 0) lastLedMs.set(state, state.nowMs);
      const leaderlessMs = state.nowMs - (lastLedMs.get(state) ?? 0);
      return leaderlessMs < leaderlessMsMax || 'the cluster has had no leader for six seconds';
    },
  },
};

const lockTtlSeconds = 2;
const workMs = 8000;

const twoHolders: EtcdScenario = {
  ...common,
  name: 'challenge-two-holders',
  description: 'Two clients take turns with a lock. Its holder works for eight seconds without checking it.',
  clients: 2,
  *workload(client) {
    yield* untilMs(client, startMs + 100 * client.number);
    for (;;) {
      const session = yield* openSession(client.etcd, lockTtlSeconds, 3000);
      if (session.status !== 'ok') continue;
      const owned = yield* new Mutex(session.value, bytes('lock')).lock(2 * workMs);
      if (owned.status === 'ok') {
        client.log('starts-working', { token: owned.value.token });
        yield* client.sleep(workMs);
        client.log('stops-working', { token: owned.value.token });
      }
      yield* session.value.close(3000);
    }
  },
  always: {
    'one-worker': ({ logs }) =>
      logs()
        .slice(-2)
        .filter(({ text }) => text.startsWith('starts-working')).length < 2 || 'two clients work at once',
  },
};

const lostWrite: EtcdScenario = {
  ...common,
  name: 'challenge-lost-write',
  description: 'A client writes a key every second. No member’s fsync reaches its disk.',
  workload: countUp,
  *nemesis(nemesis) {
    yield* untilMs(nemesis, startMs);
    for (const member of nemesis.members)
      nemesis.inject({ kind: 'disk', member, syncMinNs: 100_000, syncMeanNs: 0, lyingSync: true });
  },
};

const leaseTtlSeconds = 4;

const liveLease: EtcdScenario = {
  ...common,
  name: 'challenge-live-lease',
  description: 'One client writes a key every second, and another keeps a lease of four seconds alive.',
  clients: 2,
  *workload(client) {
    if (client.number === 1) return yield* countUp(client);
    yield* untilMs(client, startMs);
    const granted = yield* client.etcd.leaseGrant(leaseTtlSeconds);
    if (granted.status !== 'ok') return;
    const { ID: lease } = granted.response;
    yield* client.etcd.put(bytes('held'), bytes('c2'), { lease });
    // The stream of `keepAlive` would wait for a stalled leader until the lease had expired.
    for (;;) {
      const renewal = { kind: 'lease_keep_alive', lease_keep_alive: { ID: lease } } as const;
      const { status } = yield* client.etcd.call(renewal, { timeoutMs: 400 });
      if (status === 'ok') yield* untilNextSecond(client, 500);
      else yield* client.sleep(100);
    }
  },
};

/**
 * The scenarios of the challenges. They are not in the catalogue, because they inject no faults of their own.
 */
export const challengeScenarios: readonly EtcdScenario[] = [
  staleRead,
  noLeader,
  twoHolders,
  lostWrite,
  liveLease,
];
