/** Runs an experiment on etcd processes on loopback, and measures it with the simulator's own function. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Client, connectivityState, credentials } from '@grpc/grpc-js';
import { rpcs } from '../../../core/api/rpcs.ts';
import { bytes } from '../../../core/client/keys.ts';
import { nsPerMs } from '../../../core/limits.ts';
import { methodOf } from '../../../core/serve/endpoints/grpc_server.ts';
import { type Attempt, measureOperations, type OperationFilter } from '../../../sim/trace/availability.ts';
import { type Cluster, type ClusterMember, withCluster } from '../../serve/server/cluster.ts';
import { type Experiment, members, pausesMs, planTrial, type Step, writes } from './experiments.ts';

const nowNs = (): number => performance.now() * nsPerMs;

/** A shared pool would keep gRPC's reconnect backoff, which the simulated client does not have. */
const connect = ({ url }: ClusterMember): Client =>
  new Client(new URL(url).host, credentials.createInsecure(), { 'grpc.use_local_subchannel_pool': 1 });

function put(connection: Client, key: string): Promise<Attempt['result']> {
  const { path, requestSerialize, responseDeserialize } = methodOf(rpcs.put, 'unary');
  return new Promise((resolve) =>
    connection.makeUnaryRequest(
      path,
      requestSerialize,
      responseDeserialize,
      { key: bytes(key), value: bytes('.'.repeat(writes.valueBytes)) },
      { deadline: Date.now() + writes.timeoutMs },
      (error) => resolve(error ? 'error' : 'served'),
    ),
  );
}

/** `steadyWrites` in real time. It appends to `attempts` until `signal` aborts. */
async function runClient(lane: number, member: ClusterMember, attempts: Attempt[], signal: AbortSignal) {
  let connection = connect(member);
  while (!signal.aborted) {
    const [event, startNs] = [attempts.length, nowNs()];
    const attempt: Attempt = { event, lane, isOfWorkload: true, startNs, endNs: startNs, result: 'none' };
    attempts.push(attempt);
    attempt.result = await put(connection, `key${lane}`);
    attempt.endNs = nowNs();
    if (connection.getChannel().getConnectivityState(false) === connectivityState.TRANSIENT_FAILURE) {
      connection.close();
      connection = connect(member);
    }
    await sleep(writes.intervalMs);
  }
  connection.close();
}

async function perform(cluster: Cluster, [action, number, waitMs]: Step): Promise<void> {
  const member = cluster.members[number - 1] as ClusterMember;
  const actions = {
    kill: () => member.end('SIGKILL'),
    stop: () => member.end('SIGTERM'),
    restart: () => cluster.restart(member),
    pause: () => member.signal('SIGSTOP'),
    resume: () => member.signal('SIGCONT'),
  };
  await actions[action]();
  await sleep(waitMs);
}

/** Resolves to a filter for the operations of each trial. */
async function runTrials(cluster: Cluster, experiment: Experiment, trials: number) {
  const filters: OperationFilter[] = [];
  for (const pauseMs of pausesMs(trials)) {
    await Promise.all(cluster.members.map((member) => member.isReady()));
    const { steps, filter } = planTrial(experiment, cluster.members.indexOf(await cluster.leader()) + 1);
    await sleep(pauseMs);
    const fromMs = performance.now();
    for (const step of steps) await perform(cluster, step);
    filters.push({ ...filter, fromMs, toMs: performance.now() });
  }
  return filters;
}

/** Resolves to the longest outage of each trial, in milliseconds. It runs the `etcd` on the PATH. */
export function measureNative(experiment: Experiment, trials: number): Promise<number[]> {
  const programs = members.map(() => 'etcd' as const);
  return withCluster(programs, { args: experiment.flags ?? [] }, async (cluster) => {
    const attempts: Attempt[] = [];
    const done = new AbortController();
    const clients = cluster.members.map((member, at) => runClient(at + 1, member, attempts, done.signal));
    const filters = await runTrials(cluster, experiment, trials).finally(() => done.abort());
    await Promise.all(clients);
    const events = { attempts, leaderChanges: undefined };
    return filters.map((filter) => {
      const selected = attempts.filter(({ lane }) => filter.client === undefined || lane === filter.client);
      return measureOperations(events, selected, filter, true).figures.longestOutageMs;
    });
  });
}
