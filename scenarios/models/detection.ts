/**
 * Compares two failure detectors, gossip and etcd leases, by detection time and false positives. Both face
 * the same faults:
 *
 *     four times     a machine is partitioned for 3 s
 *     four times     a machine is partitioned for 6 s
 *     then           a machine is partitioned for 60 s, which counts as a permanent failure
 *
 * With gossip, each machine is a member. With leases, each machine is a client of a three-member etcd
 * cluster: it holds a leased key and watches the keys of all machines.
 */
import { bytes, prefixRange, text } from '../../core/client/keys.ts';
import type { WorkloadClient } from '../../sim/services/etcd/workload/scenario.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { Nemesis } from '../../sim/faults/nemesis.ts';
import { modelScenario, nodes } from './model_scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { Gossiper } from './swim.ts';
import { type ViewRecord, observeViews } from './swim_scenarios.ts';
import { clientLogs } from '../workloads/client_logs.ts';

/** A table for `detcd compare`: the results of running the same experiment on several systems. */
export interface Comparison {
  readonly name: string;
  readonly description: string;
  readonly columns: readonly string[];
  /** Yields each row as soon as it is computed. `machines` overrides the default cluster sizes. */
  readonly rows: (seeds: readonly string[], machines?: number) => Iterable<readonly string[]>;
}

interface Outage {
  readonly machine: number;
  readonly atMs: number;
  readonly lengthMs: number;
}

/** Machine `by` declared machine `about` dead. */
interface Detection {
  readonly by: number;
  readonly about: number;
  readonly atMs: number;
}

/** The outages of one run, and the failures that the machines reported. */
interface Observation {
  readonly outages: Outage[];
  readonly detections: Detection[];
}

const shortMs = 3000;
const longMs = 6000;
const foreverMs = 60_000;
const lengthsMs = [...Array<number>(4).fill(shortMs), ...Array<number>(4).fill(longMs), foreverMs];
/** The time between outages, long enough for the system to settle. */
const calmMs = 25_000;
/** The maximum random delay before each outage, so that outages do not align with any timer. */
const lateMsMax = 5000;
const durationMs = lengthsMs.reduce((sum, lengthMs) => sum + calmMs + lateMsMax + lengthMs, 0);

function* injectOutages(
  nemesis: Nemesis,
  outages: Outage[],
  machines: number,
  isolate: (machine: number) => void,
): Script {
  let atMs = 0;
  for (const [i, lengthMs] of lengthsMs.entries()) {
    const waitMs = calmMs + nemesis.random.below(lateMsMax);
    yield* nemesis.sleep(waitMs);
    atMs += waitMs;
    const machine = 1 + (i % machines);
    outages.push({ machine, atMs, lengthMs });
    isolate(machine);
    yield* nemesis.sleep(lengthMs);
    atMs += lengthMs;
    nemesis.heal();
  }
}

function byGossip(machines: number, seed: string): Observation {
  const outages: Outage[] = [];
  const detections: Detection[] = [];
  const scenario = modelScenario({
    name: 'detection-by-gossip',
    clients: 1,
    durationMs,
    machines: nodes((machine) => new Gossiper(machine), { count: machines }),
    workload: observeViews,
    nemesis: (nemesis) => injectOutages(nemesis, outages, machines, (machine) => nemesis.isolate(machine)),
    check(observed) {
      const before = new Map<number, readonly number[]>();
      for (const { ns, data } of clientLogs<ViewRecord>(observed, 'seen')) {
        const { member: by, view } = data;
        const dead = view?.dead ?? [];
        const fresh = dead.filter((each) => before.get(by)?.includes(each) !== true);
        detections.push(...fresh.map((about) => ({ by, about, atMs: ns / 1e6 })));
        before.set(by, dead);
      }
      return [];
    },
  });
  runScenario({ scenario, seed });
  return { outages, detections };
}

// --- etcd leases

const prefix = 'machines/';

/** Keeps its own key alive and watches the keys of all machines. */
function* leaseHolder(client: WorkloadClient, ttlSeconds: number): Script {
  const { etcd, number } = client;
  const watch = yield* etcd.watch(prefixRange(bytes(prefix)));
  for (let isThere = false; ;) {
    if (!isThere) isThere = yield* register(client, ttlSeconds);
    const response = yield* watch.next(1000);
    if (response?.kind !== 'events') continue;
    for (const { type, kv } of response.events) {
      if (type === 'PUT') continue;
      const about = Number(text(kv.key).slice(prefix.length));
      if (about === number) isThere = false;
      client.log('gone', { about });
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
    const detections: Detection[] = [];
    const scenario: EtcdScenario = {
      name: 'detection-by-lease',
      description: 'Each machine holds a leased key and watches the keys of the others.',
      machines: { etcd: etcd() },
      clients: machines,
      durationMs,
      workload: (client) => leaseHolder(client, ttlSeconds),
      nemesis: (nemesis) =>
        injectOutages(nemesis, outages, machines, (machine) => nemesis.partitionClient(machine)),
      check(observed) {
        detections.push(
          ...clientLogs<{ readonly about: number }>(observed, 'gone').map(({ client, ns, data }) => ({
            by: client,
            about: data.about,
            atMs: ns / 1e6,
          })),
        );
        return [];
      },
    };
    runScenario({ scenario, seed });
    return { outages, detections };
  };
}

// --- Computing the comparison table

interface Result {
  /**
   * The time from the permanent failure until the first, and the last, other machine detected it. Infinity if
   * that never happened.
   */
  readonly firstMs: number;
  readonly lastMs: number;
  /** By outage length: the number of temporary outages during which a machine was declared dead. */
  readonly falsePositives: ReadonlyMap<number, number>;
}

function resultOf({ outages, detections }: Observation, machines: number): Result {
  const falsePositives = new Map([
    [shortMs, 0],
    [longMs, 0],
  ]);
  const learned: number[] = [];
  for (const { machine, atMs, lengthMs } of outages) {
    // Ignore what the partitioned machine itself reports.
    const reported = detections.filter(
      ({ by, atMs: detectedMs }) =>
        by !== machine && detectedMs >= atMs && detectedMs < atMs + lengthMs + calmMs,
    );
    if (lengthMs !== foreverMs)
      falsePositives.set(lengthMs, (falsePositives.get(lengthMs) ?? 0) + Math.min(1, reported.length));
    else learned.push(...reported.filter(({ about }) => about === machine).map((each) => each.atMs - atMs));
  }
  const lastMs = learned.length < machines - 1 ? Infinity : Math.max(...learned);
  return { firstMs: Math.min(...learned), lastMs, falsePositives };
}

const detectors = [
  ['gossip (SWIM)', byGossip],
  ['etcd, 5 s leases', byLease(5)],
  ['etcd, 10 s leases', byLease(10)],
] as const;

const sizes = [5, 20, 50];

export const detection: Comparison = {
  name: 'detection',
  description:
    'A machine is partitioned: how soon do the others detect it, and how often is a short outage mistaken for a failure?',
  columns: ['', 'machines', 'first detection', 'last detection', 'false positives: 3 s outage', '6 s outage'],
  *rows(seeds, size) {
    for (const machines of size === undefined ? sizes : [size]) {
      for (const [name, observe] of detectors) {
        const results = seeds.map((seed) => resultOf(observe(machines, seed), machines));
        const formatFalsePositives = (lengthMs: number): string => {
          const found = results.reduce(
            (sum, { falsePositives }) => sum + (falsePositives.get(lengthMs) ?? 0),
            0,
          );
          return `${found} of ${4 * seeds.length}`;
        };
        const typical = (times: readonly number[]): string => seconds(median(times));
        yield [
          name,
          String(machines),
          typical(results.map(({ firstMs }) => firstMs)),
          typical(results.map(({ lastMs }) => lastMs)),
          formatFalsePositives(shortMs),
          formatFalsePositives(longMs),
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
