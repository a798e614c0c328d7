/**
 * Who finds out sooner that a machine is gone, and who cries wolf: gossip, or a lease in etcd? The same troubles for both:
 *
 *     four times     a machine loses the network for 3 s
 *     four times     another one for 6 s
 *     then           one loses it for ever
 *
 * With gossip each machine is a member. With leases each machine is a client of three members: it keeps a key by its lease, and watches all keys.
 */
import { bytes, prefixRange, text } from '../../core/client/keys.ts';
import type { WorkloadClient } from '../../sim/services/etcd/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { Nemesis } from '../../sim/faults/nemesis.ts';
import { modelScenario, nodes } from './model_scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { Gossiper } from './swim.ts';
import { type Seen, witness } from './swim_stories.ts';

/** What `detcd compare` can show: one trouble for several systems, and a table of what came of it. */
export interface Comparison {
  readonly name: string;
  readonly sentence: string;
  readonly columns: readonly string[];
  /** Each as soon as it is known. `machines`: how many of them, instead of the usual numbers. */
  readonly rows: (seeds: readonly string[], machines?: number) => Iterable<readonly string[]>;
}

interface Outage {
  readonly machine: number;
  readonly atMs: number;
  readonly lengthMs: number;
}

/** `by` takes `about` for gone from now on. */
interface Burial {
  readonly by: number;
  readonly about: number;
  readonly atMs: number;
}

/** What happened in one run, and what the machines made of it. */
interface Observation {
  readonly outages: Outage[];
  readonly burials: Burial[];
}

const shortMs = 3000;
const longMs = 6000;
const foreverMs = 60_000;
const lengthsMs = [...Array<number>(4).fill(shortMs), ...Array<number>(4).fill(longMs), foreverMs];
/** Between two outages: by then all is calm again. */
const calmMs = 25_000;
/** Nobody's timers are to know the moment. */
const lateMsMax = 5000;
const durationMs = lengthsMs.reduce((sum, lengthMs) => sum + calmMs + lateMsMax + lengthMs, 0);

function* troubles(
  story: Nemesis,
  outages: Outage[],
  machines: number,
  cutOff: (machine: number) => void,
): Script {
  let atMs = 0;
  for (const [i, lengthMs] of lengthsMs.entries()) {
    const waitMs = calmMs + story.random.below(lateMsMax);
    yield* story.sleep(waitMs);
    atMs += waitMs;
    const machine = 1 + (i % machines);
    outages.push({ machine, atMs, lengthMs });
    cutOff(machine);
    yield* story.sleep(lengthMs);
    atMs += lengthMs;
    story.heal();
  }
}

function byGossip(machines: number, seed: string): Observation {
  const outages: Outage[] = [];
  const burials: Burial[] = [];
  const scenario = modelScenario({
    name: 'detection-by-gossip',
    clients: 1,
    durationMs,
    machines: nodes((machine) => new Gossiper(machine), { count: machines }),
    workload: witness,
    nemesis: (story) => troubles(story, outages, machines, (machine) => story.isolate(machine)),
    check({ notes }) {
      const before = new Map<number, readonly number[]>();
      for (const { ns, data } of notes) {
        const { member: by, view } = data as Seen;
        const dead = view?.dead ?? [];
        const fresh = dead.filter((each) => before.get(by)?.includes(each) !== true);
        burials.push(...fresh.map((about) => ({ by, about, atMs: ns / 1e6 })));
        before.set(by, dead);
      }
      return [];
    },
  });
  runScenario({ scenario, seed });
  return { outages, burials };
}

// --- the same with leases

const prefix = 'machines/';

/** Keeps its own key, and watches those of all. */
function* leaseHolder(client: WorkloadClient, ttlSeconds: number): Script {
  const { etcd, number } = client;
  const watch = yield* etcd.watch(prefixRange(bytes(prefix)));
  for (let isThere = false; ;) {
    if (!isThere) isThere = yield* register(client, ttlSeconds);
    const answer = yield* watch.next(1000);
    if (answer?.kind !== 'events') continue;
    for (const { type, kv } of answer.events) {
      if (type === 'PUT') continue;
      const about = Number(text(kv.key).slice(prefix.length));
      if (about === number) isThere = false;
      client.note('gone', about);
    }
  }
}

function* register({ etcd, number }: WorkloadClient, ttlSeconds: number): Script<boolean> {
  const granted = yield* etcd.leaseGrant(ttlSeconds);
  if (granted.status !== 'ok') return false;
  const { ID: lease, TTL: ttl } = granted.response;
  yield* etcd.keepAlive(lease, ttl);
  const put = yield* etcd.put(bytes(`${prefix}${number}`), bytes(''), { lease });
  return put.status === 'ok';
}

function byLease(ttlSeconds: number): (machines: number, seed: string) => Observation {
  return (machines, seed) => {
    const outages: Outage[] = [];
    const burials: Burial[] = [];
    const scenario: EtcdScenario = {
      name: 'detection-by-lease',
      description: 'Each machine keeps a key by its lease, and watches those of the others.',
      machines: { etcd: etcd() },
      clients: machines,
      durationMs,
      workload: (client) => leaseHolder(client, ttlSeconds),
      nemesis: (story) => troubles(story, outages, machines, (machine) => story.cutOffClient(machine)),
      check({ notes }) {
        burials.push(
          ...notes.map(({ client, ns, data }) => ({ by: client, about: data as number, atMs: ns / 1e6 })),
        );
        return [];
      },
      sometimes: [],
    };
    runScenario({ scenario, seed });
    return { outages, burials };
  };
}

// --- the table

interface Result {
  /** From the end of a machine until the first of the others knew, and until the last did; Infinity if one never did. */
  readonly firstMs: number;
  readonly lastMs: number;
  /** Outages that passed, by their length, after which somebody else took a machine for gone. */
  readonly falseAlarms: ReadonlyMap<number, number>;
}

function resultOf({ outages, burials }: Observation, machines: number): Result {
  const falseAlarms = new Map([
    [shortMs, 0],
    [longMs, 0],
  ]);
  const learned: number[] = [];
  for (const { machine, atMs, lengthMs } of outages) {
    // What a machine without a network thinks of the others is no news to anybody.
    const heard = burials.filter(
      ({ by, atMs: buriedMs }) => by !== machine && buriedMs >= atMs && buriedMs < atMs + lengthMs + calmMs,
    );
    if (lengthMs !== foreverMs)
      falseAlarms.set(lengthMs, (falseAlarms.get(lengthMs) ?? 0) + Math.min(1, heard.length));
    else learned.push(...heard.filter(({ about }) => about === machine).map((each) => each.atMs - atMs));
  }
  const lastMs = learned.length < machines - 1 ? Infinity : Math.max(...learned);
  return { firstMs: Math.min(...learned), lastMs, falseAlarms };
}

const ways = [
  ['gossip (SWIM)', byGossip],
  ['etcd, leases of 5 s', byLease(5)],
  ['etcd, leases of 10 s', byLease(10)],
] as const;

const sizes = [5, 20, 50];

export const detection: Comparison = {
  name: 'detection',
  sentence: 'A machine loses the network: who learns of it, how soon, and how often was it a false alarm?',
  columns: ['', 'machines', 'first knows', 'last knows', 'false alarms: 3 s', '6 s without network'],
  *rows(seeds, size) {
    for (const machines of size === undefined ? sizes : [size]) {
      for (const [name, observe] of ways) {
        const results = seeds.map((seed) => resultOf(observe(machines, seed), machines));
        const alarms = (lengthMs: number): string => {
          const found = results.reduce((sum, { falseAlarms }) => sum + (falseAlarms.get(lengthMs) ?? 0), 0);
          return `${found} of ${4 * seeds.length}`;
        };
        const typical = (times: readonly number[]): string => seconds(median(times));
        yield [
          name,
          String(machines),
          typical(results.map(({ firstMs }) => firstMs)),
          typical(results.map(({ lastMs }) => lastMs)),
          alarms(shortMs),
          alarms(longMs),
        ];
      }
    }
  },
};

function median(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[Math.floor(values.length / 2)] ?? Infinity;
}

function seconds(ms: number): string {
  return ms === Infinity ? 'never' : `${(ms / 1000).toFixed(1)} s`;
}
