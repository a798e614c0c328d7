import { nsPerMs } from '../../core/limits.ts';
import { mixedRegisters, registers, type RegistersOptions } from '../../scenarios/workloads/registers.ts';
import type { Cluster } from '../../sim/services/etcd/builtin/cluster.ts';
import { cpuSecondsOf, type Figure } from './measure.ts';

type MakeCluster = (members: number, clients: number, seed: string) => Cluster;

/**
 * The cost per event should not grow with the cluster's size or the run's length. This is the largest ratio
 * of two costs that still counts as no growth. It allows for the extra cache misses of a larger state.
 */
const ratioMax = 1.5;
const minuteMs = 60_000;

/**
 * The workload of all benchmarks. It uses only single-key operations, to keep results comparable between
 * versions.
 */
export const benchRegisters: RegistersOptions = { ...mixedRegisters, anyCallsPer100: 0 };

/** Runs for `virtualMs` and returns the CPU time per trace event in µs. */
function eventMicros(cluster: Cluster, virtualMs: number): number {
  const { scheduler, trace } = cluster.clusterState;
  const before = trace.length;
  const seconds = cpuSecondsOf(() => cluster.run(scheduler.nowNs + virtualMs * nsPerMs));
  return (seconds * 1e6) / (trace.length - before);
}

function started(cluster: Cluster, pauseMeanMs: number): Cluster {
  const workload = registers({ ...benchRegisters, keys: 50, pauseMeanMs });
  for (const client of cluster.clients) client.start(workload(client.workloadClient));
  return cluster;
}

/**
 * Compares the cost per event in clusters of different sizes under load. Startup is excluded, because its
 * cost grows with the number of members.
 */
function overMembers(make: MakeCluster): Figure[] {
  const settleMs = 5000;
  const measuredMs = 2000;
  const cost = (members: number, times: number): number => {
    let least = Infinity;
    for (let i = 0; i < times; i++) {
      const cluster = started(make(members, 20, 'loaded'), 5);
      cluster.run(settleMs * nsPerMs);
      least = Math.min(least, eventMicros(cluster, measuredMs));
    }
    return least;
  };
  const [few, many] = [cost(3, 6), cost(51, 2)];
  return [
    { name: 'cost of a trace event under load, 3 members', unit: 'µs of CPU', value: few },
    { name: 'cost of a trace event under load, 51 members', unit: 'µs of CPU', value: many },
    { name: '51 members to 3', unit: 'times the cost', value: many / few, target: ratioMax, lower: true },
  ];
}

/** Compares the cost per event early in a run and one virtual hour later, at ten operations per second. */
function overMinutes(make: MakeCluster): Figure[] {
  const cluster = started(make(5, 5, 'objects'), 495);
  cluster.run(minuteMs * nsPerMs);
  const minute = (): number => eventMicros(cluster, minuteMs);
  const early = Math.min(minute(), minute(), minute());
  cluster.run(57 * minuteMs * nsPerMs);
  const late = Math.min(minute(), minute(), minute());
  return [
    { name: 'cost of a trace event in the first minutes', unit: 'µs of CPU', value: early },
    { name: 'cost of a trace event after an hour', unit: 'µs of CPU', value: late },
    {
      name: 'an hour to a minute',
      unit: 'times the cost',
      value: late / early,
      target: ratioMax,
      lower: true,
    },
  ];
}

export function benchFlatness(make: MakeCluster): Figure[] {
  return [...overMembers(make), ...overMinutes(make)];
}
