/** Runs an experiment on etcd processes on loopback, with etcd's official client. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { nsPerMs } from '../../../core/limits.ts';
import type { Attempt, OperationFilter } from '../../../sim/trace/availability.ts';
import { type Cluster, type ClusterMember, withCluster } from '../../../test/core/serve/cluster.ts';
import {
  type Experiment,
  holderCount,
  isPartition,
  measureTrial,
  members,
  pausesMs,
  planTrial,
  type Step,
  type StreamExperiment,
  streamPausesMs,
  type Trial,
  writes,
} from './experiments.ts';
import { Firewall, peerPortOf } from './firewall.ts';

/** The paths of the executables: etcd, and the program in client/. */
export interface Programs {
  readonly etcd: string;
  readonly client: string;
}

/** Starts the clients. The returned function ends them, and resolves to their writes. */
function startClients(program: string, cluster: Cluster, pinned: boolean): () => Promise<Attempt[]> {
  const { intervalMs, timeoutMs, valueBytes } = writes;
  const flags = [`-interval=${intervalMs}ms`, `-timeout=${timeoutMs}ms`, `-value-bytes=${valueBytes}`];
  const child = spawn(program, [...flags, `-pinned=${pinned}`, ...cluster.members.map(({ url }) => url)], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const attempts: Attempt[] = [];
  const toNs = (unixUs = ''): number => (Number(unixUs) / 1000 - performance.timeOrigin) * nsPerMs;
  const lines = createInterface(child.stdout).on('line', (line) => {
    const [lane, start, end, isOk] = line.split(' ');
    const [startNs, endNs, result] = [toNs(start), toNs(end), isOk === 'true' ? 'served' : 'error'] as const;
    attempts.push({ event: attempts.length, lane: Number(lane), isOfWorkload: true, startNs, endNs, result });
  });
  const closed = once(lines, 'close');
  return async () => {
    // The last writes of a trial must end first.
    await sleep(2 * timeoutMs);
    child.stdin.end();
    await closed;
    return attempts.sort((a, b) => a.startNs - b.startNs);
  };
}

/** Resolves when the clients' streams are open. The function that it returns ends them, and measures them. */
async function openStreams(
  program: string,
  clients: StreamExperiment['clients'],
  urls: readonly string[],
): Promise<(faultMs: number) => Promise<Trial>> {
  const flags =
    clients.kind === 'watcher'
      ? ['-watch']
      : [`-holders=${holderCount}`, `-interval=${clients.intervalMs}ms`, `-ttl=${clients.ttlSeconds}`];
  const child = spawn(program, [...flags, ...urls], { stdio: ['pipe', 'pipe', 'inherit'] });
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const nextLine = async (): Promise<string> => {
    const line = await lines.next();
    if (line.done === true) throw new Error(`${program} ${flags.join(' ')} has ended early.`);
    return line.value;
  };
  await nextLine();
  return async (faultMs) => {
    child.stdin.end();
    const result = Number(await nextLine());
    if (clients.kind === 'holders') return { timeMs: null, total: holderCount, failed: result };
    const timeMs = result === 0 ? null : result / 1000 - performance.timeOrigin - faultMs;
    return { timeMs, total: 1, failed: result === 0 ? 0 : 1 };
  };
}

async function perform(
  cluster: Cluster,
  firewall: Firewall | null,
  [action, number, waitMs]: Step,
): Promise<void> {
  const member = cluster.members[number - 1] as ClusterMember;
  const actions = {
    kill: () => member.end('SIGKILL'),
    stop: () => member.end('SIGTERM'),
    restart: () => cluster.restart(member),
    pause: () => member.signal('SIGSTOP'),
    resume: () => member.signal('SIGCONT'),
    isolate: () => firewall?.isolate(member),
    heal: () => firewall?.heal(),
    wait: () => undefined,
  };
  await actions[action]();
  await sleep(waitMs);
}

/** Runs `work` on a new cluster that is set up for an experiment. */
function withExperiment<Result>(
  experiment: Experiment,
  programs: Programs,
  work: (cluster: Cluster, firewall: Firewall | null) => Promise<Result>,
): Promise<Result> {
  const isPartitioned = isPartition(experiment);
  const options = {
    args: experiment.flags ?? [],
    etcdPath: programs.etcd,
    ...(isPartitioned && { gidOf: peerPortOf }),
  };
  return withCluster(
    members.map(() => 'etcd'),
    options,
    (cluster) => work(cluster, isPartitioned ? new Firewall(cluster.members) : null),
  );
}

async function planWhenReady(experiment: Experiment, cluster: Cluster) {
  await Promise.all(cluster.members.map((member) => member.isReady()));
  return planTrial(experiment, cluster.members.indexOf(await cluster.leader()) + 1);
}

/** Resolves to the result of each trial. */
export function measureNative(experiment: Experiment, trials: number, programs: Programs): Promise<Trial[]> {
  return withExperiment(experiment, programs, async (cluster, firewall) => {
    const filters: OperationFilter[] = [];
    const endClients = startClients(programs.client, cluster, experiment.pinned ?? false);
    for (const pauseMs of pausesMs(trials)) {
      const { steps, filter } = await planWhenReady(experiment, cluster);
      await sleep(pauseMs);
      const fromMs = performance.now();
      for (const step of steps) await perform(cluster, firewall, step);
      filters.push({ ...filter, fromMs, toMs: performance.now() });
      await sleep(experiment.backoffMs ?? 0);
    }
    const attempts = await endClients();
    return filters.map((filter) => measureTrial(attempts, filter));
  });
}

/** Resolves to the result of each trial. */
export async function measureNativeStreams(
  experiment: StreamExperiment,
  trials: number,
  programs: Programs,
): Promise<Trial[]> {
  const { clients } = experiment;
  const pauses = streamPausesMs(trials);
  const results: Trial[] = [];
  // The connections between members decide how many leases are lost, so no trial may inherit any.
  for (const ofCluster of clients.kind === 'holders' ? pauses.map((each) => [each]) : [pauses])
    await withExperiment(experiment, programs, async (cluster, firewall) => {
      for (const pauseMs of ofCluster) {
        const { steps, third } = await planWhenReady(experiment, cluster);
        const urls = cluster.members.map(({ url }) => url);
        const end = await openStreams(
          programs.client,
          clients,
          clients.kind === 'watcher' ? urls.slice(third - 1, third) : urls,
        );
        await sleep(pauseMs);
        const faultMs = performance.now();
        for (const step of steps) await perform(cluster, firewall, step);
        results.push(await end(faultMs));
      }
    });
  return results;
}
