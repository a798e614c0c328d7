/**
 * The scenarios behind the lessons' experiments, as functions of what the learner can change. The viewer runs
 * one again for every move of a slider, so they are as small as their subject allows. Delays are constant, so
 * that only the learner's change makes a difference.
 */
import { bytes, prefixRange } from '../../core/client/keys.ts';
import { FencedRegister, Mutex } from '../../core/client/recipes/lock.ts';
import { openSession } from '../../core/client/recipes/session.ts';
import { heartbeatIntervalMs, nsPerMs } from '../../core/limits.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { untilMs } from '../workloads/timetable.ts';

/** When the part that the learner sees begins. By then the cluster has a leader. */
export const experimentStartMs = 3000;

/** Returns the fields that all experiments share. Every message takes `latencyMs`. */
function basics(name: string, latencyMs: number) {
  return {
    name: `experiment-${name}`,
    description: '',
    clients: 1,
    links: { delayMinNs: latencyMs * nsPerMs, delayMeanNs: 0, reorderPer10k: 0 },
    *workload() {},
    *nemesis() {},
  } satisfies Partial<EtcdScenario>;
}

/** Three of four members start on a slow network, with election timeouts from `timeoutMs` to twice that. */
export function electionWithTimeout(timeoutMs: number): EtcdScenario {
  return {
    ...basics('timeouts', 200),
    machines: {
      etcd: etcd({
        members: 4,
        preVote: false,
        electionTicks: timeoutMs / heartbeatIntervalMs,
        knobs: { earlyStart: 1 },
      }),
    },
    durationMs: 10_000,
    *nemesis(nemesis) {
      nemesis.crash(4, 'keep');
      yield* nemesis.sleep(1);
    },
  };
}

/** A client puts x = 1, 2, 3, ... through n1. Before each put but the first, the last live member crashes. */
export function putsWhileMembersCrash(members: number): EtcdScenario {
  return {
    ...basics('cluster-size', 5),
    machines: { etcd: etcd({ members, preVote: false, knobs: { clientTimeoutMs: 300 } }) },
    durationMs: 60_000,
    *nemesis(nemesis) {
      for (let dead = 0; dead < members; dead++) {
        if (dead > 0) nemesis.crash(members + 1 - dead, 'keep');
        yield* nemesis.untilLeader(4000);
        yield* nemesis.sleep(200);
        nemesis.call(1, { kind: 'put', key: 'x', value: String(dead + 1), via: 1 });
        yield* nemesis.sleep(400);
      }
    },
  };
}

/**
 * A single member has x = 1, and loses power `cutMs` after a client has sent put x = 2. It restarts after the
 * client has given up, and then serves a get.
 */
export function powerCutDuringPut(cutMs: number, mode: 'drop' | 'keep'): EtcdScenario {
  return {
    ...basics('power-cut', 15),
    machines: { etcd: etcd({ members: 1 }) },
    durationMs: 9000,
    *nemesis(nemesis) {
      nemesis.inject({ kind: 'disk', member: 1, syncMinNs: 20 * nsPerMs, syncMeanNs: 0, lyingSync: false });
      yield* nemesis.untilLeader();
      yield* nemesis.sleep(300);
      nemesis.call(1, { kind: 'put', key: 'x', value: '1' });
      yield* untilMs(nemesis, experimentStartMs);
      nemesis.call(1, { kind: 'put', key: 'x', value: '2' });
      yield* nemesis.sleep(cutMs);
      nemesis.crash(1, mode);
      yield* nemesis.sleep(2000);
      nemesis.restart(1);
      yield* nemesis.untilLeader();
      yield* nemesis.sleep(300);
      nemesis.call(1, { kind: 'get', key: 'x' });
    },
  };
}

/** The writes of revisions 2 to 12. Null deletes the key. */
const writes = [
  ['x', 'cat'],
  ['y', 'ant'],
  ['z', 'owl'],
  ['x', 'dog'],
  ['y', 'bee'],
  ['x', 'cow'],
  ['y', null],
  ['x', 'fox'],
  ['z', 'jay'],
  ['y', 'fly'],
  ['x', 'pig'],
] as const;

/** A client writes three keys. After the start it compacts at `revision`, and reads every revision. */
export function readsAfterCompaction(revision: number): EtcdScenario {
  return {
    ...basics('compaction', 1),
    machines: { etcd: etcd({ members: 1 }) },
    durationMs: experimentStartMs + 1000,
    *workload(client) {
      yield* untilMs(client, experimentStartMs - 500);
      for (const [key, value] of writes) yield* value === null ? client.delete(key) : client.put(key, value);
      yield* client.sleep(500);
      yield* client.etcd.compact(revision, true);
      for (let at = 2; at < 2 + writes.length; at++)
        yield* client.etcd.range({ ...prefixRange(bytes('')), revision: at });
    },
  };
}

/** Writes the client's name to a plain key, and to a register that checks fencing tokens. */
function* writeUnderLock(client: WorkloadClient, token: number): Script {
  const name = `c${client.number}`;
  yield* client.put('plain', name);
  client.log('plain-write');
  const fenced = yield* new FencedRegister(client.etcd, bytes('fenced')).write(token, bytes(name));
  if (fenced.status === 'ok') client.log('fenced-write', { isAccepted: fenced.value.accepted });
}

/**
 * Two clients want one lock. The first gets it and is paused for `pauseMs`. Then it writes, works for another
 * second and releases the lock. The second writes as soon as it has the lock, and keeps it.
 */
export function pausedLockHolder(ttlSeconds: number, pauseMs: number): EtcdScenario {
  return {
    ...basics('lock-pause', 2),
    machines: { etcd: etcd({ members: 3 }) },
    clients: 2,
    durationMs: experimentStartMs + pauseMs + 4300,
    *workload(client) {
      const isFirst = client.number === 1;
      yield* untilMs(client, experimentStartMs + (isFirst ? 0 : 200));
      const opened = yield* openSession(client.etcd, ttlSeconds, 1000);
      if (opened.status !== 'ok') return;
      const session = opened.value;
      const mutex = new Mutex(session, bytes('lock'));
      const owned = yield* mutex.lock(60_000);
      if (owned.status !== 'ok') return;
      const { token } = owned.value;
      client.log('locked', { token, lease: String(session.lease) });
      if (!isFirst) return yield* writeUnderLock(client, token);
      // With the initial TTL, the pause starts long after a renewal, so it can be shorter than the TTL.
      yield* client.sleep(2400);
      // etcd's simulated clients are not processes, so the nemesis cannot pause one. To the cluster, a paused
      // client is one that sends nothing, not even renewals.
      client.log('paused');
      yield* session.abandon();
      yield* client.sleep(pauseMs);
      client.log('resumed');
      yield* client.etcd.keepAlive(session.lease, ttlSeconds);
      yield* writeUnderLock(client, token);
      yield* client.sleep(1000);
      client.log('finished');
      const unlocked = yield* mutex.unlock(owned.value, 1000);
      if (unlocked.status === 'ok') client.log('unlocked', { wasHeld: unlocked.value });
    },
  };
}

/**
 * All members have x = 1. The last follower may be partitioned, and put x = 2 is acknowledged. At the start,
 * a second client reads x from the leader and from each follower.
 */
export function readsAfterPut(serializable: boolean, isPartitioned: boolean): EtcdScenario {
  return {
    ...basics('read-mode', 10),
    machines: { etcd: etcd({ members: 3 }) },
    clients: 2,
    durationMs: experimentStartMs + 2000,
    *nemesis(nemesis) {
      const leader = yield* nemesis.untilLeader();
      const followers = nemesis.followers();
      yield* nemesis.sleep(200);
      nemesis.call(1, { kind: 'put', key: 'x', value: '1', via: leader });
      yield* nemesis.sleep(200);
      if (isPartitioned) nemesis.isolate(followers.at(-1) ?? 0);
      nemesis.call(1, { kind: 'put', key: 'x', value: '2', via: leader });
      yield* untilMs(nemesis, experimentStartMs);
      for (const via of [leader, ...followers]) nemesis.call(2, { kind: 'get', key: 'x', via, serializable });
    },
  };
}
