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
import type { Nemesis } from '../../sim/faults/nemesis.ts';
import { type ModelScenario, modelScenario, nodes } from './model_scenario.ts';
import type { Script } from '../../sim/world/script.ts';
import { Gossiper } from './swim.ts';
import { type ViewRecord, observeViews } from './swim_scenarios.ts';
import { clientLogs } from '../workloads/client_logs.ts';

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
  let atMs = Math.floor(nemesis.nowNs / 1e6);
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

function byGossip(machines: number): ModelScenario {
  const outages: Outage[] = [];
  return modelScenario({
    name: `detection-gossip-${machines}`,
    seedPrefix: 'detection-by-gossip',
    description: 'Machines are partitioned in turn, and the others find out by gossip.',
    clients: 1,
    durationMs,
    machines: nodes((machine) => new Gossiper(machine), { count: machines }),
    workload: observeViews,
    nemesis: (nemesis) => injectOutages(nemesis, outages, machines, (machine) => nemesis.isolate(machine)),
    metrics(observed) {
      const detections: Detection[] = [];
      const before = new Map<number, readonly number[]>();
      for (const { ns, data } of clientLogs<ViewRecord>(observed, 'seen')) {
        const { member: by, view } = data;
        const dead = view?.dead ?? [];
        const fresh = dead.filter((each) => before.get(by)?.includes(each) !== true);
        detections.push(...fresh.map((about) => ({ by, about, atMs: ns / 1e6 })));
        before.set(by, dead);
      }
      return metricsOf(outages, detections, machines);
    },
  });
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

function byLease(machines: number, ttlSeconds: number): EtcdScenario {
  const outages: Outage[] = [];
  return {
    name: `detection-leases-${ttlSeconds}s-${machines}`,
    seedPrefix: 'detection-by-lease',
    description: 'Each machine holds a leased key and watches the keys of the others.',
    machines: { etcd: etcd() },
    clients: machines,
    durationMs,
    workload: (client) => leaseHolder(client, ttlSeconds),
    nemesis: (nemesis) =>
      injectOutages(nemesis, outages, machines, (machine) => nemesis.partitionClient(machine)),
    metrics(observed) {
      const gone = clientLogs<{ readonly about: number }>(observed, 'gone');
      const detections = gone.map(({ client, ns, data }) => ({
        by: client,
        about: data.about,
        atMs: ns / 1e6,
      }));
      return metricsOf(outages, detections, machines);
    },
  };
}

/**
 * Returns the times until the first and the last other machine detected the permanent failure, and the
 * numbers of temporary outages during which a machine was declared dead.
 */
function metricsOf(
  outages: readonly Outage[],
  detections: readonly Detection[],
  machines: number,
): Record<string, number> {
  // A replay does not run the nemesis, which lists the outages.
  if (outages.length === 0) return {};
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
  return {
    firstDetectionMs: Math.min(...learned),
    lastDetectionMs: learned.length < machines - 1 ? Infinity : Math.max(...learned),
    falsePositivesInShortOutages: falsePositives.get(shortMs) ?? 0,
    falsePositivesInLongOutages: falsePositives.get(longMs) ?? 0,
  };
}

/** The failure detectors of `detcd compare detection`, for 5 and 20 machines. */
export const detection = [5, 20].flatMap((machines) => [
  () => byGossip(machines),
  () => byLease(machines, 5),
  () => byLease(machines, 10),
]);
