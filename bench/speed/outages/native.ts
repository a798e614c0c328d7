/** Runs an experiment on etcd processes on loopback, with etcd's official client. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { nsPerMs } from '../../../core/limits.ts';
import type { Attempt, OperationFilter } from '../../../sim/trace/availability.ts';
import { freePort } from '../../../test/support/free_port.ts';
import { type Cluster, type ClusterMember, withCluster } from '../../../test/core/serve/cluster.ts';
import {
  type Experiment,
  holders,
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

/** The paths of the executables: etcd, and the program in client/. */
export interface Programs {
  readonly etcd: string;
  readonly client: string;
}

/** Returns the local ports of a process's TCP sockets. It needs Linux. */
function portsOf(pid: number): Set<number> {
  const files = new Set<string>();
  for (const descriptor of readdirSync(`/proc/${pid}/fd`)) {
    try {
      files.add(readlinkSync(`/proc/${pid}/fd/${descriptor}`));
    } catch (error) {
      // The process may have closed it since.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  }
  const sockets = readFileSync(`/proc/${pid}/net/tcp`, 'utf8')
    .split('\n')
    .map((line) => line.trim().split(/ +/));
  const own = sockets.filter((fields) => files.has(`socket:[${fields[9]}]`));
  return new Set(own.map(([, address = '']) => Number.parseInt(address.slice(-4), 16)));
}

/**
 * Forwards the traffic between members. A partition holds a member's data back, as TCP would. The sender is
 * known only by its port, because a forwarded renewal does not name it.
 */
class PeerNetwork {
  private readonly servers: Server[] = [];
  private readonly connections = new Map<readonly Socket[], { toUrl: string; fromPort: number }>();
  private isolated: ClusterMember | null = null;

  /** Listens at a member's peer URL, and returns the URL to which it forwards. */
  async forward(toUrl: string): Promise<string> {
    const port = await freePort();
    const server = createServer({ noDelay: true }, (near) => {
      const far = connect({ port, host: '127.0.0.1', noDelay: true });
      const ends = [near, far];
      this.connections.set(ends, { toUrl, fromPort: near.remotePort ?? 0 });
      near.on('data', (data) => far.write(data)).on('error', () => near.destroy());
      far.on('data', (data) => near.write(data)).on('error', () => far.destroy());
      for (const end of ends)
        end.on('close', () => this.connections.delete(ends) && ends.forEach((each) => each.destroy()));
      this.isolate(this.isolated);
    });
    this.servers.push(server.listen(Number(new URL(toUrl).port), '127.0.0.1'));
    return `http://127.0.0.1:${port}`;
  }

  /** Partitions one member from the others. Null heals the network. */
  isolate(member: ClusterMember | null): void {
    this.isolated = member;
    const ports = member?.pid === undefined ? new Set() : portsOf(member.pid);
    for (const [ends, { toUrl, fromPort }] of this.connections) {
      const isHeld = toUrl === member?.peerUrl || ports.has(fromPort);
      for (const end of ends) end[isHeld ? 'pause' : 'resume']();
    }
  }

  close(): void {
    for (const server of this.servers) server.close();
    for (const ends of this.connections.keys()) for (const end of ends) end.destroy();
  }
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
      : [`-holders=${holders.count}`, `-interval=${holders.intervalMs}ms`, `-ttl=${clients.ttlSeconds}`];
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
    if (clients.kind === 'holders') return { timeMs: null, total: holders.count, failed: result };
    const timeMs = result === 0 ? null : result / 1000 - performance.timeOrigin - faultMs;
    return { timeMs, total: 1, failed: result === 0 ? 0 : 1 };
  };
}

async function perform(
  cluster: Cluster,
  network: PeerNetwork,
  [action, number, waitMs]: Step,
): Promise<void> {
  const member = cluster.members[number - 1] as ClusterMember;
  const actions = {
    kill: () => member.end('SIGKILL'),
    stop: () => member.end('SIGTERM'),
    restart: () => cluster.restart(member),
    pause: () => member.signal('SIGSTOP'),
    resume: () => member.signal('SIGCONT'),
    isolate: () => network.isolate(member),
    heal: () => network.isolate(null),
  };
  await actions[action]();
  await sleep(waitMs);
}

/** Runs `work` on a new cluster that is set up for an experiment. */
function withExperiment<Result>(
  experiment: Experiment,
  programs: Programs,
  work: (cluster: Cluster, network: PeerNetwork) => Promise<Result>,
): Promise<Result> {
  const network = new PeerNetwork();
  const isPartitioned = experiment.steps(1, 2).some(([action]) => action === 'isolate');
  const options = {
    args: experiment.flags ?? [],
    etcdPath: programs.etcd,
    ...(isPartitioned && { peerListenerOf: (url: string) => network.forward(url) }),
  };
  return withCluster(
    members.map(() => 'etcd'),
    options,
    (cluster) => work(cluster, network),
  ).finally(() => network.close());
}

async function planWhenReady(experiment: Experiment, cluster: Cluster) {
  await Promise.all(cluster.members.map((member) => member.isReady()));
  return planTrial(experiment, cluster.members.indexOf(await cluster.leader()) + 1);
}

/** Resolves to the result of each trial. */
export function measureNative(experiment: Experiment, trials: number, programs: Programs): Promise<Trial[]> {
  return withExperiment(experiment, programs, async (cluster, network) => {
    const filters: OperationFilter[] = [];
    const endClients = startClients(programs.client, cluster, experiment.pinned ?? false);
    for (const pauseMs of pausesMs(trials)) {
      const { steps, filter } = await planWhenReady(experiment, cluster);
      await sleep(pauseMs);
      const fromMs = performance.now();
      for (const step of steps) await perform(cluster, network, step);
      filters.push({ ...filter, fromMs, toMs: performance.now() });
      await sleep(experiment.backoffMs ?? 0);
    }
    const attempts = await endClients();
    return filters.map((filter) => measureTrial(attempts, filter));
  });
}

/** Resolves to the result of each trial. */
export function measureNativeStreams(
  experiment: StreamExperiment,
  trials: number,
  programs: Programs,
): Promise<Trial[]> {
  const { clients } = experiment;
  return withExperiment(experiment, programs, async (cluster, network) => {
    const results: Trial[] = [];
    for (const pauseMs of streamPausesMs(trials)) {
      const { steps, third } = await planWhenReady(experiment, cluster);
      const urls = cluster.members.map(({ url }) => url);
      const end = await openStreams(
        programs.client,
        clients,
        clients.kind === 'watcher' ? urls.slice(third - 1, third) : urls,
      );
      await sleep(pauseMs);
      const faultMs = performance.now();
      for (const step of steps) await perform(cluster, network, step);
      results.push(await end(faultMs));
    }
    return results;
  });
}
