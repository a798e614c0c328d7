/**
 * Runs the same faults against every system:
 *
 *     at 5 to 8 s    the leader is partitioned, together with half of the clients
 *     10 s later     the partition heals
 *     5 s later      the current leader loses power for 3 s
 *
 * Each client writes new keys and reads the latest key written by another client. At the end, it reads back
 * all its acknowledged writes.
 */
import { nodeId } from '../../core/base/ids.ts';
import type { CallOptions } from '../../core/client/api.ts';
import { bytes, text } from '../../core/client/keys.ts';
import { nsPerMs } from '../../core/limits.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Nemesis } from '../../sim/faults/nemesis.ts';
import type { Client } from '../../sim/run/workload/clients.ts';
import { type ModelScenario, nodes } from './model_scenario.ts';
import type { WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import type { WorkloadRecord } from '../../sim/run/scenario/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { Store as RangeStore } from './multiraft.ts';
import { Router } from './percolator.ts';
import type { Command } from './redis.ts';
import { redis } from './redis_sentinel.ts';
import { findPrimary, fastFailover } from './redis_scenarios.ts';
import { Connection } from './zookeeper_scenarios.ts';
import { Server } from './zookeeper.ts';
import type { Machine, Program } from '../../sim/runtimes/callback/callback.ts';
import { clientLogs } from '../workloads/client_logs.ts';

/** A common client interface to all the systems. */
interface Store {
  /** Returns whether the write was acknowledged. */
  write(key: string): Script<boolean>;
  /** Returns whether the key exists, or null if there was no response. */
  read(key: string): Script<boolean | null>;
  /** Makes the next request look up its server again, in a system whose clients otherwise keep theirs. */
  forgetServer?(): void;
}

interface AnyClient {
  readonly number: number;
  readonly over: boolean;
  sleep(ms: number): Script;
  log(topic: string, fields?: object): void;
}

function* partitionThenCrash(nemesis: Nemesis): Script {
  yield* nemesis.untilLeader();
  yield* nemesis.sleepBetween(5000, 8000);
  const leader = nemesis.leader();
  const clients = Array.from({ length: nemesis.clientCount }, (_, i) => nemesis.endpointOfClient(i + 1));
  const half = clients.length / 2;
  nemesis.partition([leader, ...clients.slice(0, half)], [...nemesis.others(leader), ...clients.slice(half)]);
  yield* nemesis.sleep(10_000);
  nemesis.heal();
  yield* nemesis.sleep(5000);
  const next = yield* nemesis.untilLeader();
  if (next !== 0) yield* nemesis.bounce(next, 3000);
}

const members = 5;

const common = {
  clients: 4,
  durationMs: 40_000,
  windDownMs: 120_000,
  links: { reorderPer10k: 0 },
  nemesis: partitionThenCrash,
  description: 'The leader is partitioned with half of the clients. Later the next leader loses power.',
} as const;
/**
 * How long clients wait before their final reads, so that every system can elect a leader and its members can
 * catch up.
 */
const settledMs = 20_000;

/** Counts what the clients of one run observed. */
class Tally {
  acknowledged = 0;
  lost = 0;
  stale = 0;
  /** Each client's latest key, ordered from least to most recently written. */
  private readonly newest = new Map<number, string>();

  metrics(observed: WorkloadRecord): Record<string, number> {
    return {
      acknowledgedWrites: this.acknowledged,
      lostWrites: this.lost,
      staleReads: this.stale,
      longestClientWaitMs: longestWaitMs(observed),
    };
  }

  *use(client: AnyClient, store: Store): Script {
    const own: string[] = [];
    for (let i = 1; !client.over; i++) {
      const key = `c${client.number}-${i}`;
      if (yield* store.write(key)) {
        client.log('acknowledged', { key });
        own.push(key);
        this.newest.delete(client.number);
        this.newest.set(client.number, key);
      }
      const [, theirs] = [...this.newest].findLast(([writer]) => writer !== client.number) ?? [];
      const found = theirs === undefined ? null : yield* store.read(theirs);
      if (found === false) this.stale++;
      yield* client.sleep(50);
    }
    yield* client.sleep(settledMs);
    store.forgetServer?.();
    this.acknowledged += own.length;
    for (const key of own) {
      let found = yield* store.read(key);
      for (; found === null; found = yield* store.read(key)) yield* client.sleep(50);
      if (!found) this.lost++;
    }
  }
}

/** Returns the longest gap between two acknowledged writes of one client. */
function longestWaitMs(observed: WorkloadRecord): number {
  const last = new Map<number, number>();
  const waitsMs = clientLogs(observed, 'acknowledged').map(({ client, ns }) => {
    const beforeNs = last.get(client) ?? ns;
    last.set(client, ns);
    return (ns - beforeNs) / 1e6;
  });
  return Math.max(0, ...waitsMs);
}

// --- the systems

function through(
  name: string,
  program: (machine: Machine) => Program,
  storeOf: (client: Client) => Store,
): ModelScenario {
  const tally = new Tally();
  return {
    ...common,
    name: `failover-${name}`,
    seedPrefix: 'failover',
    machines: nodes(program, { count: members }),
    workload: (client) => tally.use(client, storeOf(client)),
    metrics: (observed) => tally.metrics(observed),
  };
}

function throughEtcd(): EtcdScenario {
  const tally = new Tally();
  return {
    ...common,
    name: 'failover-etcd',
    seedPrefix: 'failover',
    machines: { etcd: etcd({ members }) },
    workload: (client) => tally.use(client, etcdStore(client)),
    metrics: (observed) => tally.metrics(observed),
  };
}

function etcdStore(client: WorkloadClient): Store {
  return {
    *write(key) {
      return (yield* client.put(key, 'x')).status === 'ok';
    },
    *read(key) {
      const got = yield* client.get(key);
      return got.status === 'ok' ? got.value !== null : null;
    },
  };
}

/** Sends each write to the member that led at the first one, as a Redis client writes to its primary. */
function etcdLeaderStore(client: WorkloadClient, value: string): Store {
  let options: CallOptions | undefined;
  return {
    ...etcdStore(client),
    *write(key) {
      if (options === undefined) {
        const found = yield* client.etcd.call({ kind: 'status', status: {} });
        if (found.status !== 'ok' || found.response.kind !== 'status') return false;
        options = { endpoint: nodeId(Number(found.response.status.leader)) };
      }
      return (yield* client.etcd.put(bytes(key), bytes(value), options)).status === 'ok';
    },
  };
}

function multiraftStore(client: Client): Store {
  const router = new Router(client);
  return {
    *write(key) {
      yield* router.request({ op: 'put', key, value: 1 });
      return true;
    },
    *read(key) {
      return (yield* router.request({ op: 'get', key, startTs: 1 })).value !== undefined;
    },
  };
}

function redisStore(client: Client, value = 'x'): Store {
  let primary = 0;
  function* command(args: Command): Script<unknown> {
    if (primary === 0) primary = yield* findPrimary(client);
    const outcome = yield* client.request(primary, args, { timeoutMs: 500, inHistory: false });
    if (outcome.status === 'ok') return outcome.response;
    primary = 0;
    return undefined;
  }
  return {
    *write(key) {
      const isStored = (yield* command(['set', key, value])) === 'OK';
      if (!isStored) primary = 0;
      return isStored;
    },
    *read(key) {
      const found = yield* command(['get', key]);
      return found === undefined ? null : found === value;
    },
    forgetServer() {
      primary = 0;
    },
  };
}

function zookeeperStore(isSynced: boolean): (client: Client) => Store {
  return (client) => {
    const connection = new Connection(client);
    return {
      *write(key) {
        const reply = yield* connection.request({ op: 'create', path: `/${key}`, data: 'x' });
        return reply !== null && reply.error === undefined;
      },
      *read(key) {
        if (isSynced && (yield* connection.request({ op: 'sync' })) === null) return null;
        const node = yield* connection.read(`/${key}`);
        return node === undefined ? null : node !== null;
      },
    };
  };
}

/** The systems of `detcd compare failover`. */
export const failover = [
  throughEtcd,
  () => through('multiraft', (machine) => new RangeStore(machine), multiraftStore),
  () => through('zookeeper', (machine) => new Server(machine), zookeeperStore(false)),
  () => through('zookeeper-sync', (machine) => new Server(machine), zookeeperStore(true)),
  () => through('redis', redis(fastFailover), redisStore),
  () =>
    through(
      'redis-min-replicas',
      redis({ ...fastFailover, minReplicasToWrite: 1, minReplicasMaxLagMs: 2000 }),
      redisStore,
    ),
];

// --- scenarios for the viewer's lessons: a similar partition, with a single write

/** The models' scripts start at time 0. etcd's must too, because a lesson shows both on one time axis. */
const knobs = { earlyStart: 1 };
const small = { ...common, machines: { etcd: etcd({ knobs }) }, clients: 2, windDownMs: 0 } as const;
/** By this time every system has a leader. */
const readyMs = 4000;

const onePartition = {
  ...small,
  description:
    'The leader is partitioned together with a client that writes. Later another client reads the key.',
  durationMs: 27_000,
  *nemesis(nemesis: Nemesis): Script {
    yield* nemesis.sleep(readyMs + 1000);
    const leader = nemesis.leader();
    nemesis.partition(
      [leader, nemesis.endpointOfClient(1)],
      [...nemesis.others(leader), nemesis.endpointOfClient(2)],
    );
    yield* nemesis.sleep(10_000);
    nemesis.heal();
  },
} as const;

function* writeOrRead(client: AnyClient, store: Store): Script {
  yield* client.sleep(client.number === 1 ? readyMs : 25_000);
  if (client.number !== 1) return client.log('found', { result: yield* store.read('x') });
  yield* store.write('a');
  yield* client.sleep(1200);
  client.log('writes', { key: 'x' });
  client.log('stored', { result: yield* store.write('x') });
}

const staleRead: ModelScenario = {
  ...small,
  name: 'lesson-stale-zookeeper',
  description: 'A ZooKeeper server receives a write late, and its client reads in the meantime.',
  durationMs: 9000,
  machines: nodes((machine) => new Server(machine)),
  *nemesis(nemesis) {
    yield* nemesis.sleep(readyMs + 990);
    nemesis.hold([nemesis.leader()], [1]);
    yield* nemesis.sleep(300);
    nemesis.heal();
  },
  *workload(client) {
    // Pin each client to one server.
    const connection = new Connection({ ...client, members: [client.number === 1 ? 2 : 1] });
    yield* client.sleep(readyMs);
    // The first request opens the session.
    yield* connection.read('/other');
    yield* client.sleep(client.number === 1 ? 1000 : 1100);
    if (client.number === 1)
      return client.log('stored', {
        result: (yield* connection.request({ op: 'create', path: '/x', data: '1' })) !== null,
      });
    client.log('found', { result: Boolean(yield* connection.read('/x')) });
    yield* connection.request({ op: 'sync' });
    client.log('found', { result: Boolean(yield* connection.read('/x')) });
  },
};

// --- etcd under the same faults as in the lessons about the other systems

const heldRead: EtcdScenario = {
  ...small,
  name: 'lesson-stale-etcd',
  description: 'An etcd follower receives a write late, and its client reads in the meantime.',
  durationMs: staleRead.durationMs,
  *workload() {},
  *nemesis(nemesis) {
    yield* nemesis.sleep(readyMs + 990);
    const [follower = 1] = nemesis.followers();
    nemesis.hold([nemesis.leader()], [follower]);
    yield* nemesis.sleep(50);
    nemesis.call(1, { kind: 'put', key: 'x', value: '1', via: nemesis.leader() });
    yield* nemesis.sleep(70);
    nemesis.call(2, { kind: 'get', key: 'x', via: follower });
    yield* nemesis.sleep(180);
    nemesis.heal();
  },
};

const lostClient: EtcdScenario = {
  ...small,
  name: 'lesson-transfer-etcd',
  description: 'An etcd client sends a transfer and disappears. Another client reads both accounts.',
  durationMs: 12_000,
  links: { delayMinNs: 8 * nsPerMs, reorderPer10k: 0 },
  *nemesis(nemesis) {
    yield* nemesis.sleep(readyMs + 12);
    nemesis.partition([nemesis.endpointOfClient(1)], [...nemesis.members, nemesis.endpointOfClient(2)]);
  },
  *workload(client) {
    const balances = Object.entries({ a: '90', b: '110' });
    yield* client.sleep(client.number === 1 ? readyMs : readyMs + 100);
    const done = yield* client.etcd.txn({
      compare: [],
      success: balances.map(([key, value]) =>
        client.number === 1
          ? { kind: 'put', put: { key: bytes(key), value: bytes(value) } }
          : { kind: 'range', range: { key: bytes(key) } },
      ),
      failure: [],
    });
    if (client.number === 1 || done.status !== 'ok') return;
    const found = done.response.responses.flatMap((each) => (each.kind === 'range' ? each.range.kvs : []));
    client.log('found', { balances: found.map(({ value }) => Number(text(value))) });
  },
};

const deadMember: EtcdScenario = {
  ...small,
  name: 'lesson-death-etcd',
  description: 'An etcd member crashes and stays down.',
  machines: { etcd: etcd({ members, knobs }) },
  clients: 1,
  durationMs: 15_000,
  *workload() {},
  // This is the same crash as in the scenario recorded-swim-death, which the lesson shows next to this one.
  *nemesis(nemesis) {
    yield* nemesis.sleep(6773);
    nemesis.crash(1);
  },
};

export const comparingLessons: readonly (EtcdScenario | ModelScenario)[] = [
  {
    ...onePartition,
    name: 'lesson-cut-etcd',
    workload: (client: WorkloadClient) => writeOrRead(client, etcdLeaderStore(client, '1')),
  },
  {
    ...onePartition,
    name: 'lesson-cut-redis',
    machines: nodes(redis(fastFailover)),
    workload: (client: Client) => writeOrRead(client, redisStore(client, '1')),
  },
  staleRead,
  heldRead,
  lostClient,
  deadMember,
];
