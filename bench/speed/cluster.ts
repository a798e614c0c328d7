/**
 * `npm run bench -- cluster`: runs `paused-leader` in detcd (cluster_simulated.ts), and then its load and its
 * first seed's pauses on a real etcd cluster on loopback.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpus } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { Client, credentials, status } from '@grpc/grpc-js';
import { type ClientRequest, rpcs, type SuccessResponse } from '../../core/api/rpcs.ts';
import { nsPerMs } from '../../core/limits.ts';
import { methodOf } from '../../core/serve/endpoints/grpc_server.ts';
import { pickWeighted } from '../../scenarios/workloads/traffic.ts';
import { textRequests, toTextResult } from '../../sim/services/etcd/clients/call_history.ts';
import { clientTimeoutMs } from '../../sim/services/etcd/state/limits.ts';
import { RandomStream } from '../../sim/world/random.ts';
import { type Cluster, type ClusterMember, withCluster } from '../../test/core/serve/cluster.ts';
import type { RunFigures, Simulated } from './cluster_simulated.ts';
import { nativeEtcd, nativeVersion } from './native_etcd.ts';

const usage = `usage: npm run bench -- cluster [--seconds N] [--seeds N]

Runs paused-leader in detcd, and the same load and pauses on five members of a real etcd ${nativeVersion}, which Go builds.

  --seconds N   the duration of the load (default 30)
  --seeds N     the seeds that detcd runs. The first is cold, and the last third is warm (default 24)
  NATIVE_ETCD   in the environment: an executable of that release, which saves the build`;

/** Resolves to the response, or to the status of an error or a timeout. */
function send(
  connection: Client,
  request: ClientRequest,
  deadline: number,
): Promise<SuccessResponse | status> {
  const { kind } = request;
  const { path, requestSerialize, responseDeserialize } = methodOf(rpcs[kind as 'range'], 'unary');
  return new Promise((resolve) =>
    connection.makeUnaryRequest(
      path,
      requestSerialize,
      responseDeserialize,
      Reflect.get(request, kind),
      { deadline },
      (error, response) => resolve(error ? error.code : ({ kind, [kind]: response } as SuccessResponse)),
    ),
  );
}

/**
 * The workload `registers` in real time. Like a simulated client, it takes the members in rotation, and
 * retries only a read that was unavailable. Resolves to the number of operations that succeeded.
 */
async function runClient(number: number, connections: readonly Client[], { mix }: Simulated, endMs: number) {
  const random = new RandomStream(`client/${number}`);
  const weights = { get: mix.get, put: mix.put, compareAndSwap: mix.compareAndSwap, delete: mix.delete };
  const seen = new Map<string, string | null>();
  let [endpoint, succeeded] = [number, 0];
  for (let written = 1; performance.now() < endMs; written++) {
    await sleep(random.exponential(mix.pauseMeanMs * 1000) / 1000);
    const [key, value] = [`key${random.below(mix.keys)}`, `c${number}.${written}`];
    const operation = pickWeighted(random, weights);
    const request =
      operation === 'compareAndSwap'
        ? textRequests.compareAndSwap(key, seen.get(key) ?? null, value)
        : textRequests[operation](key, value);
    const deadline = Date.now() + clientTimeoutMs;
    const attempt = (): Promise<SuccessResponse | status> =>
      send(connections[endpoint++ % connections.length] as Client, request, deadline);
    let response = await attempt();
    if (operation === 'get') while (response === status.UNAVAILABLE) response = await attempt();
    if (typeof response === 'number') continue;
    succeeded++;
    const result = toTextResult(response).value;
    const hasWritten = operation === 'put' || (operation === 'compareAndSwap' && result === true);
    seen.set(key, hasWritten ? value : typeof result === 'string' ? result : null);
  }
  return succeeded;
}

/** Pauses the leader and resumes it at the times of the schedule. Resolves to the number of pauses. */
async function runNemesis(cluster: Cluster, { faultSchedule }: Simulated, startMs: number) {
  let paused: ClusterMember | undefined;
  let pauses = 0;
  for (const { kind, atNs } of faultSchedule) {
    await sleep(Math.max(0, startMs + atNs / nsPerMs - performance.now()));
    if (kind === 'resume') paused?.signal('SIGCONT');
    if (kind !== 'pause') continue;
    paused = await cluster.leader();
    paused.signal('SIGSTOP');
    pauses++;
  }
  return pauses;
}

async function cpuSecondsOf({ url }: ClusterMember): Promise<number> {
  const body = await (await fetch(`${url}/metrics`)).text();
  return Number(/^process_cpu_seconds_total (.*)/m.exec(body)?.[1]);
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

/** Measures from the start of the members to the end of the load. `cpuSeconds` is the members' alone. */
async function runReal(cluster: Cluster, simulated: Simulated, durationMs: number, spawnedMs: number) {
  const { members } = cluster;
  const connections = members.map(({ url }) => new Client(new URL(url).host, credentials.createInsecure()));
  try {
    const [startMs, cpuBefore] = [performance.now(), process.cpuUsage()];
    const [pauses, ...operations] = await Promise.all([
      runNemesis(cluster, simulated, startMs),
      ...Array.from({ length: simulated.clients }, (_, number) =>
        runClient(number, connections, simulated, startMs + durationMs),
      ),
    ]);
    const wallSeconds = (performance.now() - spawnedMs) / 1000;
    const { user, system } = process.cpuUsage(cpuBefore);
    for (const member of members) member.signal('SIGCONT');
    const cpuSeconds = sum(await Promise.all(members.map(cpuSecondsOf)));
    const clientCpuSeconds = (user + system) / 1e6;
    return { wallSeconds, cpuSeconds, clientCpuSeconds, operations: sum(operations), pauses };
  } finally {
    for (const connection of connections) connection.close();
  }
}

function meanOf(runs: readonly RunFigures[]): RunFigures {
  const of = (name: keyof RunFigures): number => sum(runs.map((run) => run[name])) / runs.length;
  return {
    wallSeconds: of('wallSeconds'),
    cpuSeconds: of('cpuSeconds'),
    operations: of('operations'),
    pauses: of('pauses'),
  };
}

function formatRow(name: string, cells: readonly string[]): string {
  return `${name.padEnd(28)}${cells.map((cell) => cell.padStart(12)).join('')}\n`;
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      seconds: { type: 'string', default: '30' },
      seeds: { type: 'string', default: '24' },
      help: { type: 'boolean' },
    },
  });
  const print = (text: string): boolean => process.stdout.write(text);
  if (values.help === true) {
    print(`${usage}\n`);
    return 0;
  }
  for (const name of ['seconds', 'seeds'] as const) {
    if (/^\d+$/.test(values[name]) && Number(values[name]) >= 3) continue;
    process.stderr.write(`--${name}: expected a whole number of 3 or more, got "${values[name]}".\n`);
    return 2;
  }
  if (process.env['NATIVE_ETCD'] === undefined && spawnSync('go', ['version']).status !== 0) {
    print('skipped: the real etcd needs Go.\n');
    return 0;
  }
  const etcdPath = nativeEtcd();
  const [durationMs, seedCount] = [Number(values.seconds) * 1000, Number(values.seeds)];
  print(`paused-leader for ${values.seconds} s, Node ${process.versions.node}, ${cpus().length} cores\n`);
  const script = fileURLToPath(new URL('cluster_simulated.ts', import.meta.url));
  const simulate = (seeds: number): Simulated =>
    JSON.parse(execFileSync(process.execPath, [script, `${durationMs}`, `${seeds}`], { encoding: 'utf8' }));
  // The first process after a build also writes the code cache.
  simulate(1);
  const simulated = simulate(seedCount);
  const spawnedMs = performance.now();
  const real = await withCluster(
    Array.from({ length: simulated.members }, () => 'etcd'),
    { etcdPath },
    (cluster) => runReal(cluster, simulated, durationMs, spawnedMs),
  );
  const warm = simulated.seeds.slice(-Math.floor(seedCount / 3));
  const rows: [string, RunFigures][] = [
    [`etcd ${nativeVersion}, members only`, real],
    ['detcd, cold (seed 1)', meanOf(simulated.seeds.slice(0, 1))],
    [`detcd, warm (seeds ${seedCount - warm.length + 1}-${seedCount})`, meanOf(warm)],
  ];
  print(formatRow('', ['wall s', 'CPU s', 'operations', 'pauses', 'wall ratio', 'CPU ratio']));
  for (const [name, { wallSeconds, cpuSeconds, operations, pauses }] of rows) {
    const ratios = [real.wallSeconds / wallSeconds, real.cpuSeconds / cpuSeconds];
    const cells = [wallSeconds.toFixed(2), cpuSeconds.toFixed(2), operations.toFixed(0), pauses.toFixed(1)];
    print(formatRow(name, [...cells, ...ratios.map((ratio) => ratio.toFixed(1))]));
  }
  print(
    `A ratio is real etcd's time over the row's. The real clients took ${real.clientCpuSeconds.toFixed(2)} CPU s more.\n`,
  );
  return 0;
}

process.exitCode = await main();
