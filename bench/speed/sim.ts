import { gzipSync } from 'node:zlib';
import { nsPerMs } from '../../core/limits.ts';
import { catalogue } from '../../scenarios/catalogue.ts';
import { registers } from '../../scenarios/workloads/registers.ts';
import type { Cluster } from '../../sim/services/etcd/builtin/cluster.ts';
import { explore } from '../../sim/services/etcd/explore/raft_search.ts';
import { runScenario } from '../../sim/run/run.ts';
import { etcd, type EtcdScenario } from '../../sim/services/etcd/service.ts';
import { encodeRunFile } from '../../sim/trace/codec.ts';
import { benchFlatness, benchRegisters } from './flatness.ts';
import { cpuSecondsOf, type Figure, leastCpuSeconds } from './measure.ts';
import { benchSeeking } from './seeking.ts';
import type { Workload } from '../../sim/services/etcd/workload/scenario.ts';
import { openCluster } from '../../test/sim/services/etcd/open_cluster.ts';

const members = 5;
const repeats = 4;
/**
 * The unit of the rates. They are per second of CPU time, which other programs on the machine affect less
 * than wall time.
 */
const perSecond = 'per CPU s';

/**
 * Creates a cluster without liveness checks. With a quarter of all seeds, messages are serialized to bytes
 * instead of passed as objects. This picks a seed that serializes them exactly if `wire` is true.
 */
export function benchCluster(count: number, clients: number, seed: string, wire = false): Cluster {
  for (let attempt = 0; ; attempt++) {
    const { cluster } = openCluster({ seed: `${seed}/${attempt}`, members: count, clients });
    cluster.liveness = { nextNs: Infinity, check: () => undefined };
    if (cluster.clusterState.wireMode === wire) return cluster;
  }
}

function idle(): Figure[] {
  const virtualSeconds = 600;
  return [
    { seed: 'objects', wire: false, goal: { target: 5000 } },
    { seed: 'idle', wire: true, goal: {} },
  ].map(({ seed, wire, goal }) => {
    const seconds = leastCpuSeconds(repeats, () => {
      const cluster = benchCluster(members, 1, seed, wire);
      cluster.run(virtualSeconds * 1000 * nsPerMs);
    });
    const name = `idle five-member cluster${wire ? ', messages as bytes' : ''}`;
    return { name, unit: `simulated s ${perSecond}`, value: virtualSeconds / seconds, ...goal };
  });
}

function loaded(): Figure[] {
  const virtualSeconds = 30;
  const clients = 20;
  const workload = registers({ ...benchRegisters, keys: 50, pauseMeanMs: 5 });
  let traceEvents = 0;
  let schedulerEvents = 0;
  let committed = 0;
  const seconds = leastCpuSeconds(repeats, () => {
    const cluster = benchCluster(members, clients, 'loaded');
    for (const client of cluster.clients) client.start(workload(client.workloadClient));
    cluster.run(virtualSeconds * 1000 * nsPerMs);
    traceEvents = cluster.clusterState.trace.length;
    schedulerEvents = cluster.clusterState.scheduler.processed;
    committed = Math.max(...cluster.processes.map((process) => process.member?.appliedIndex ?? 0));
  });
  return [
    {
      name: 'five members under load, trace and invariants on',
      unit: `trace events ${perSecond}`,
      value: traceEvents / seconds,
      target: 500_000,
    },
    { name: 'the same', unit: `scheduler events ${perSecond}`, value: schedulerEvents / seconds },
    { name: 'the same', unit: `simulated s ${perSecond}`, value: virtualSeconds / seconds },
    { name: 'the same', unit: `committed operations ${perSecond}`, value: committed / seconds },
  ];
}

/**
 * Returns a fault-free scenario with five clients that pause for `pauseMeanMs` on average between operations.
 * A response takes about 5 ms.
 */
function withoutFaults(pauseMeanMs: number): EtcdScenario & { readonly workload: Workload } {
  return {
    name: 'bench',
    description: 'Some operations a second, and no faults.',
    machines: { etcd: etcd({ members }) },
    clients: 5,
    durationMs: 60_000,
    workload: registers({ ...benchRegisters, pauseMeanMs }),
    *nemesis() {},
  };
}

/** A fault-free scenario with about 50 operations a second. */
const calm = withoutFaults(95);
/** A fault-free scenario with about 20 operations a second. */
const calmer = withoutFaults(245);

/**
 * With one of these four seeds, messages are serialized to bytes. That is the same share as in a swarm of
 * random seeds.
 */
const calmSeeds = ['1', '2', '3', '4'];

/**
 * Measures a fault-free cluster alone, then complete runs: boot, workload, convergence, all checkers and the
 * digest.
 */
function calmRuns(): Figure[] {
  const virtualSeconds = calm.durationMs / 1000;
  const under = leastCpuSeconds(repeats, () => {
    const cluster = benchCluster(members, calm.clients, 'objects');
    for (const client of cluster.clients) client.start(calm.workload(client.workloadClient));
    cluster.run(virtualSeconds * 1000 * nsPerMs);
  });
  const often = wholeRuns(calm);
  const seldom = wholeRuns(calmer);
  return [
    {
      name: `five members under ${often.operationsPerSecond} client operations/s`,
      unit: `simulated s ${perSecond}`,
      value: virtualSeconds / under,
      target: 200,
    },
    {
      name: 'whole runs of 60 s of that, checked',
      unit: `seeds ${perSecond}`,
      value: often.seedsPerSecond,
      target: 5,
    },
    {
      name: `the same under ${seldom.operationsPerSecond} client operations/s`,
      unit: `seeds ${perSecond}`,
      value: seldom.seedsPerSecond,
    },
  ];
}

function wholeRuns(scenario: EtcdScenario): {
  readonly operationsPerSecond: number;
  readonly seedsPerSecond: number;
} {
  let operations = 0;
  const seconds = leastCpuSeconds(2, () => {
    for (const seed of calmSeeds) {
      const { info } = runScenario({ scenario, seed });
      if (!info.verdict.passed) throw new Error(`seed ${seed} did not pass`);
      operations = info.summary.operations.ok + info.summary.operations.fail;
    }
  });
  return {
    operationsPerSecond: Math.round(operations / (scenario.durationMs / 1000)),
    seedsPerSecond: calmSeeds.length / seconds,
  };
}

/**
 * Runs the whole catalogue as a swarm does, with each scenario's members, load and faults, after a JIT
 * warm-up.
 */
function swarm(): Figure[] {
  let virtualMs = 0;
  const runAll = (seed: string): void => {
    for (const scenario of catalogue) virtualMs += runScenario({ scenario, seed }).info.options.durationMs;
  };
  runAll('1');
  virtualMs = 0;
  const seconds = cpuSecondsOf(() => ['2', '3', '4'].forEach(runAll));
  return [
    {
      name: `whole runs of all ${catalogue.length} scenarios, checked, as sixty-second seeds`,
      unit: `seeds ${perSecond}`,
      value: virtualMs / 60_000 / seconds,
    },
  ];
}

/**
 * Peak process memory during ten simulated minutes. It runs first, so that it includes no other benchmark's
 * garbage.
 */
function memory(): Figure[] {
  let bytes = 0;
  const sample = (): void => {
    bytes = Math.max(bytes, process.memoryUsage.rss());
  };
  const file = runScenario({ scenario: calm, seed: '1', durationMs: 600_000 }, sample);
  sample();
  return [
    {
      name: `ten minutes of that, ${(file.trace.length / 1e6).toFixed(1)} million trace events, resident memory`,
      unit: 'MB',
      value: bytes / 1e6,
      target: 500,
      lower: true,
    },
  ];
}

function traceFile(): Figure[] {
  const file = runScenario({ scenario: calm, seed: '1' });
  const bytes = encodeRunFile(file);
  return [
    { name: 'trace file', unit: 'bytes per event', value: bytes.length / file.trace.length },
    {
      name: 'trace file, gzipped',
      unit: 'bytes per event',
      value: gzipSync(bytes).length / file.trace.length,
    },
  ];
}

/** Measures exhaustive exploration of three Raft nodes. */
function explored(): Figure[] {
  const bounds = { timeouts: 2, proposals: 1, crashes: 1, duplicates: 0 };
  let actions = 0;
  const seconds = leastCpuSeconds(repeats, () => {
    const found = explore({ members: 3, depth: 12, bounds, statesMax: Infinity, shouldContinue: () => true });
    if (found.states !== 24_768) throw new Error(`explored ${found.states} states instead of 24,768`);
    actions = found.transitions;
  });
  return [
    {
      name: 'explore, three members',
      unit: `actions ${perSecond}`,
      value: actions / seconds,
      target: 100_000,
    },
  ];
}

export function benchSim(): Figure[] {
  const peak = memory();
  return [
    ...idle(),
    ...loaded(),
    ...calmRuns(),
    ...benchSeeking(calm),
    ...explored(),
    ...swarm(),
    ...peak,
    ...benchFlatness(benchCluster),
    ...traceFile(),
  ];
}
