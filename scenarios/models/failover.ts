/**
 * The same fault on all systems: written once, and run on each.
 *
 *     at 5 to 8 s    whoever leads is cut off, together with half of the clients
 *     10 s later     the network is whole again
 *     5 s later      whoever leads now loses power for 3 s
 *
 * Clients write new keys, and read the one that another wrote last. In the end they look for all that was acknowledged.
 */
import { bytes, text } from '../../core/client/keys.ts';
import { nsPerMs } from '../../core/limits.ts';
import { runScenario } from '../../sim/run/run.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { Nemesis } from '../../sim/faults/nemesis.ts';
import type { Client } from '../../sim/run/clients.ts';
import { type ModelScenario, nodes } from './model_scenario.ts';
import type { WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import type { Observed } from '../../sim/run/scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import type { Comparison } from './detection.ts';
import { Store as RangeStore } from './multiraft.ts';
import { Router } from './percolator.ts';
import type { Command } from './redis.ts';
import { redis } from './redis_sentinel.ts';
import { findPrimary, quick } from './redis_stories.ts';
import { Connection } from './zookeeper_stories.ts';
import { Server } from './zookeeper.ts';
import type { Machine, Program } from '../../sim/runtimes/callback/callback.ts';

/** What each system's clients can do, whatever it calls it. */
interface Store {
  /** Whether it was acknowledged. */
  write(key: string): Script<boolean>;
  /** Whether it is there; null: no answer. */
  read(key: string): Script<boolean | null>;
}

interface AnyClient {
  readonly number: number;
  readonly over: boolean;
  sleep(ms: number): Script;
  note(topic: string, data: unknown): void;
}

function* trouble(story: Nemesis): Script {
  yield* story.untilLeader();
  yield* story.sleepBetween(5000, 8000);
  const leader = story.leader();
  const clients = Array.from({ length: story.clientCount }, (_, i) => story.endpointOfClient(i + 1));
  const half = clients.length / 2;
  story.partition([leader, ...clients.slice(0, half)], [...story.others(leader), ...clients.slice(half)]);
  yield* story.sleep(10_000);
  story.heal();
  yield* story.sleep(5000);
  const next = yield* story.untilLeader();
  if (next !== 0) yield* story.bounce(next, 3000);
}

const members = 5;

const common = {
  clients: 4,
  durationMs: 40_000,
  windDownMs: 120_000,
  links: { reorderPer10k: 0 },
  nemesis: trouble,
  description: 'Whoever leads is cut off with half of the clients, and later another loses power.',
  sometimes: [],
} as const;
/** Until every system has found its leader, and its members have caught up. */
const settledMs = 20_000;

/** What all clients of one run saw. */
class Tally {
  acknowledged = 0;
  lost = 0;
  reads = 0;
  stale = 0;
  /** The longest that a client waited from one acknowledged write to the next. */
  waitMs = 0;
  /** The last key of each client; who wrote last comes last. */
  private readonly newest = new Map<number, string>();

  judge(observed: Observed): readonly [] {
    this.waitMs = longestWaitMs(observed);
    return [];
  }

  *use(client: AnyClient, store: Store): Script {
    const own: string[] = [];
    for (let i = 1; !client.over; i++) {
      const key = `c${client.number}-${i}`;
      if (yield* store.write(key)) {
        client.note('acknowledged', key);
        own.push(key);
        this.newest.delete(client.number);
        this.newest.set(client.number, key);
      }
      const [, theirs] = [...this.newest].findLast(([writer]) => writer !== client.number) ?? [];
      const found = theirs === undefined ? null : yield* store.read(theirs);
      if (found !== null) this.reads++;
      if (found === false) this.stale++;
      yield* client.sleep(50);
    }
    yield* client.sleep(settledMs);
    this.acknowledged += own.length;
    for (const key of own) {
      let found = yield* store.read(key);
      for (; found === null; found = yield* store.read(key)) yield* client.sleep(50);
      if (!found) this.lost++;
    }
  }
}

function longestWaitMs({ notes }: Observed): number {
  const last = new Map<number, number>();
  const waitsMs = notes.map(({ client, ns }) => {
    const beforeNs = last.get(client) ?? ns;
    last.set(client, ns);
    return (ns - beforeNs) / 1e6;
  });
  return Math.max(0, ...waitsMs);
}

// --- the systems

type Run = (seed: string) => Tally;

function through(program: (machine: Machine) => Program, storeOf: (client: Client) => Store): Run {
  return (seed) => {
    const tally = new Tally();
    const scenario: ModelScenario = {
      ...common,
      name: 'failover',
      machines: nodes(program, { count: members }),
      workload: (client) => tally.use(client, storeOf(client)),
      check: (observed) => tally.judge(observed),
    };
    runScenario({ scenario, seed });
    return tally;
  };
}

const throughEtcd: Run = (seed) => {
  const tally = new Tally();
  const scenario: EtcdScenario = {
    ...common,
    name: 'failover',
    machines: { etcd: etcd({ members }) },
    workload: (client) => tally.use(client, etcdStore(client)),
    check: (observed) => tally.judge(observed),
  };
  runScenario({ scenario, seed });
  return tally;
};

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

function multiraftStore(client: Client): Store {
  const router = new Router(client);
  return {
    *write(key) {
      yield* router.ask({ op: 'put', key, value: 1 });
      return true;
    },
    *read(key) {
      return (yield* router.ask({ op: 'get', key, startTs: 1 })).value !== undefined;
    },
  };
}

function redisStore(client: Client): Store {
  let primary = 0;
  function* command(words: Command): Script<unknown> {
    if (primary === 0) primary = yield* findPrimary(client);
    const answer = yield* client.ask(primary, words, { timeoutMs: 500, judged: false });
    if (answer.status === 'ok') return answer.answer;
    primary = 0;
    return undefined;
  }
  return {
    *write(key) {
      const isStored = (yield* command(['set', key, 'x'])) === 'OK';
      if (!isStored) primary = 0;
      return isStored;
    },
    *read(key) {
      const value = yield* command(['get', key]);
      return value === undefined ? null : value === 'x';
    },
  };
}

function zookeeperStore(isSynced: boolean): (client: Client) => Store {
  return (client) => {
    const connection = new Connection(client);
    return {
      *write(key) {
        const reply = yield* connection.ask({ op: 'create', path: `/${key}`, data: 'x' });
        return reply !== null && reply.error === undefined;
      },
      *read(key) {
        if (isSynced && (yield* connection.ask({ op: 'sync' })) === null) return null;
        const node = yield* connection.read(`/${key}`);
        return node === undefined ? null : node !== null;
      },
    };
  };
}

const systems: readonly (readonly [name: string, run: Run])[] = [
  ['etcd', throughEtcd],
  ['a range of many groups', through((machine) => new RangeStore(machine), multiraftStore)],
  ['ZooKeeper', through((machine) => new Server(machine), zookeeperStore(false))],
  ['ZooKeeper, sync + read', through((machine) => new Server(machine), zookeeperStore(true))],
  ['Redis with Sentinel', through(redis(quick), redisStore)],
  [
    'Redis, min-replicas 1',
    through(redis({ ...quick, minReplicasToWrite: 1, minReplicasMaxLagMs: 2000 }), redisStore),
  ],
];

export const failover: Comparison = {
  name: 'failover',
  sentence:
    'Whoever leads is cut off with half of the clients, later another loses power: what is lost, stale, and waited for?',
  columns: ['', 'acknowledged writes', 'lost', 'reads', 'stale', 'longest wait of a client'],
  *rows(seeds) {
    for (const [name, run] of systems) {
      const results = seeds.map(run);
      const sum = (of: (result: Tally) => number): string =>
        String(results.reduce((total, result) => total + of(result), 0));
      const waitMs = Math.max(...results.map((result) => result.waitMs));
      yield [
        name,
        sum(({ acknowledged }) => acknowledged),
        sum(({ lost }) => lost),
        sum(({ reads }) => reads),
        sum(({ stale }) => stale),
        `${(waitMs / 1000).toFixed(1)} s`,
      ];
    }
  },
};

// --- one write of it, for lessons

const small = { ...common, machines: { etcd: etcd() }, clients: 2, windDownMs: 0 } as const;
/** Every system has its leader by then. */
const readyMs = 4000;

const oneCut = {
  ...small,
  description: 'Whoever leads is cut off with a client that writes; later another client looks for that.',
  durationMs: 27_000,
  *nemesis(story: Nemesis): Script {
    yield* story.sleep(readyMs + 1000);
    const leader = story.leader();
    story.partition(
      [leader, story.endpointOfClient(1)],
      [...story.others(leader), story.endpointOfClient(2)],
    );
    yield* story.sleep(10_000);
    story.heal();
  },
} as const;

function* writesOrLooks(client: AnyClient, store: Store): Script {
  yield* client.sleep(client.number === 1 ? readyMs : 25_000);
  if (client.number !== 1) return client.note('found', yield* store.read('x'));
  yield* store.write('a');
  yield* client.sleep(1200);
  client.note('writes', 'x');
  client.note('stored', yield* store.write('x'));
}

const staleRead: ModelScenario = {
  ...small,
  name: 'lesson-stale-zookeeper',
  description: 'A server of ZooKeeper hears late of a write, and its client reads meanwhile.',
  durationMs: 9000,
  machines: nodes((machine) => new Server(machine)),
  *nemesis(story) {
    yield* story.sleep(readyMs + 990);
    story.hold([story.leader()], [1]);
    yield* story.sleep(300);
    story.heal();
  },
  *workload(client) {
    // Each stays with one server.
    const connection = new Connection({ ...client, members: [client.number === 1 ? 2 : 1] });
    yield* client.sleep(readyMs);
    yield* connection.read('/x');
    yield* client.sleep(client.number === 1 ? 1000 : 1100);
    if (client.number === 1)
      return client.note('stored', (yield* connection.ask({ op: 'create', path: '/x' })) !== null);
    client.note('found', Boolean(yield* connection.read('/x')));
    yield* connection.ask({ op: 'sync' });
    client.note('found', Boolean(yield* connection.read('/x')));
  },
};

// --- what etcd does when it meets the faults of the other systems' lessons

const heldRead: EtcdScenario = {
  ...small,
  name: 'lesson-stale-etcd',
  description: 'A follower of etcd hears late of a write, and its client reads meanwhile.',
  durationMs: staleRead.durationMs,
  *workload() {},
  *nemesis(story) {
    yield* story.sleep(readyMs + 990);
    const [follower = 1] = story.followers();
    story.hold([story.leader()], [follower]);
    yield* story.sleep(50);
    story.call(1, { kind: 'put', key: 'x', value: '1', via: story.leader() });
    yield* story.sleep(70);
    story.call(2, { kind: 'get', key: 'x', via: follower });
    yield* story.sleep(180);
    story.heal();
  },
};

const lostClient: EtcdScenario = {
  ...small,
  name: 'lesson-transfer-etcd',
  description:
    'A client of etcd sends a transfer and is never heard of again; another one reads both accounts.',
  durationMs: 12_000,
  links: { delayMinNs: 8 * nsPerMs, reorderPer10k: 0 },
  *nemesis(story) {
    yield* story.sleep(readyMs + 12);
    story.partition([story.endpointOfClient(1)], [...story.members, story.endpointOfClient(2)]);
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
    client.note(
      'found',
      found.map(({ value }) => Number(text(value))),
    );
  },
};

const deadMember: EtcdScenario = {
  ...small,
  name: 'lesson-death-etcd',
  description: 'A member of etcd crashes and stays away.',
  machines: { etcd: etcd({ members }) },
  clients: 1,
  durationMs: 15_000,
  *workload() {},
  // The same crash as in recorded-swim-death, which the lesson shows alongside.
  *nemesis(story) {
    yield* story.sleep(6773);
    story.crash(1);
  },
};

export const comparingLessons: readonly (EtcdScenario | ModelScenario)[] = [
  {
    ...oneCut,
    name: 'lesson-cut-etcd',
    workload: (client: WorkloadClient) => writesOrLooks(client, etcdStore(client)),
  },
  {
    ...oneCut,
    name: 'lesson-cut-redis',
    machines: nodes(redis(quick)),
    workload: (client: Client) => writesOrLooks(client, redisStore(client)),
  },
  staleRead,
  heldRead,
  lostClient,
  deadMember,
];
