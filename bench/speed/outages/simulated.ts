/** Runs an experiment in the simulator, through the bundle, with the default network and disks. */
import { nodeId } from '../../../core/base/ids.ts';
import { packageRoot } from '../../../core/host/package_root.ts';
import { nsPerMs } from '../../../core/limits.ts';
import type * as Scenarios from '../../../scenarios/api.ts';
import type * as Library from '../../../sim/api/library.ts';
import type { EtcdNemesis } from '../../../sim/services/etcd/service.ts';
import type { Workload } from '../../../sim/services/etcd/workload/scenario.ts';
import type { Attempt, OperationFilter } from '../../../sim/trace/availability.ts';
import type { Script } from '../../../sim/world/script.ts';
import {
  type Experiment,
  holderCount,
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

const load = (name: string): Promise<unknown> => import(new URL(`dist/program/${name}.js`, packageRoot).href);
const { etcd, run, scenario } = (await load('library')) as typeof Library;
const { bytes, openSession, steadyWrites } = (await load('etcd')) as typeof Scenarios;

/** Allowances for the first election, for the pause before a trial, and for a graceful exit. */
const [startupMs, pauseMsMax, exitMs] = [8000, 800, 2200];

/** Returns `steadyWrites`, which also logs each write as an attempt. */
function loggedWrites(pinned: boolean): Workload {
  return (client) => {
    const { etcd: api, number: lane } = client;
    const put: typeof api.put = function* (...args) {
      const startNs = yield* api.now();
      const outcome = yield* api.put(...args);
      const result = outcome.status === 'ok' ? 'served' : 'error';
      client.log('write', { lane, startNs, endNs: yield* api.now(), result });
      return outcome;
    };
    return steadyWrites({ ...writes, pinned })(Object.create(client, { etcd: { value: { ...api, put } } }));
  };
}

function* perform(nemesis: EtcdNemesis, steps: readonly Step[], exitMsMax: number): Script {
  for (const [action, member, waitMs] of steps) {
    if (action === 'heal') nemesis.heal();
    else if (action !== 'wait') nemesis[action](member);
    if (action === 'stop') yield* nemesis.untilDown(member, exitMsMax);
    yield* nemesis.sleep(waitMs);
  }
}

/** Returns the result of each trial. `version` selects upstream etcd. */
export function measureSimulated(experiment: Experiment, trials: number, version?: string): Trial[] {
  const { backoffMs = 0, pinned = false } = experiment;
  const trialMs = planTrial(experiment, 1).steps.reduce(
    (sum, [action, , waitMs]) => sum + waitMs + (action === 'stop' ? exitMs : 0),
    pauseMsMax + backoffMs,
  );
  const filters: OperationFilter[] = [];
  let attempts: Attempt[] = [];
  const simulation = scenario({
    machines: { etcd: etcd({ flags: experiment.flags ?? [], ...(version !== undefined && { version }) }) },
    clients: members.length,
    durationMs: startupMs + trials * trialMs,
    workload: loggedWrites(pinned),
    *nemesis(nemesis) {
      for (const pauseMs of pausesMs(trials)) {
        const { steps, filter } = planTrial(experiment, yield* nemesis.untilLeader());
        for (const member of members) yield* nemesis.untilCaughtUp(member);
        yield* nemesis.sleep(pauseMs);
        const fromMs = nemesis.nowNs / nsPerMs;
        yield* perform(nemesis, steps, trialMs);
        filters.push({ ...filter, fromMs, toMs: nemesis.nowNs / nsPerMs });
        yield* nemesis.sleep(backoffMs);
      }
    },
    check({ logs }) {
      attempts = logs('write')
        .map((fields, event) => ({ ...fields, event, isOfWorkload: true }) as unknown as Attempt)
        .sort((a, b) => a.startNs - b.startNs);
    },
  });
  const { violations } = run(simulation, { seed: 1 });
  if (violations.length > 0) throw new Error(`${experiment.name}: ${violations[0]?.message}`);
  if (filters.length !== trials)
    throw new Error(`${experiment.name}: only ${filters.length} of ${trials} trials fit into the run.`);
  return filters.map((filter) => measureTrial(attempts, filter));
}

/** The time into the workload by which n1 leads, and at which the clients of a stream experiment start. */
const settledMs = 1500;

type Holders = Extract<StreamExperiment['clients'], { kind: 'holders' }>;

/** Returns a workload that logs whether its client has lost its key by `endMs`, according to `reader`. */
function holdLease({ ttlSeconds, intervalMs }: Holders, reader: number, endMs: number): Workload {
  return function* (client) {
    const { etcd: api, number } = client;
    const key = bytes(`key${number}`);
    const startNs = yield* api.now();
    yield* client.sleep(settledMs + (number - 1) * intervalMs);
    const session = yield* openSession(api, ttlSeconds, 2000);
    if (session.status !== 'ok') return;
    if ((yield* api.put(key, key, { lease: session.value.lease })).status !== 'ok') return;
    yield* client.sleep(endMs - ((yield* api.now()) - startNs) / nsPerMs);
    const got = yield* api.get(key, { endpoint: nodeId(reader) });
    if (got.status === 'ok') client.log('result', { hasFailed: got.response.count === 0 });
  };
}

/** Returns a workload that logs whether its watch was closed by `endMs`, and when. */
function watchMember(member: number, endMs: number): Workload {
  return function* (client) {
    const { etcd: api } = client;
    const startNs = yield* api.now();
    yield* client.sleep(settledMs);
    yield* api.setEndpoints([member]);
    const watch = yield* api.watch({ key: bytes('key') });
    const hasFailed = (yield* watch.next(endMs - settledMs)) !== null;
    client.log('result', {
      hasFailed,
      ...(hasFailed && { closedMs: ((yield* api.now()) - startNs) / nsPerMs }),
    });
  };
}

/** Returns the result of each trial, which is a run of its own. `version` selects upstream etcd. */
export function measureSimulatedStreams(
  experiment: StreamExperiment,
  trials: number,
  version?: string,
): Trial[] {
  const { clients, name } = experiment;
  const { steps, third } = planTrial(experiment, 1);
  const total = clients.kind === 'holders' ? holderCount : 1;
  return streamPausesMs(trials).map((pauseMs, at) => {
    const faultMs = settledMs + total * (clients.kind === 'holders' ? clients.intervalMs : 100) + pauseMs;
    const endMs = steps.reduce((sum, [, , waitMs]) => sum + waitMs, faultMs);
    let results: readonly Readonly<Record<string, unknown>>[] = [];
    const client = { requireLeader: clients.kind === 'watcher' };
    const simulation = scenario({
      machines: { etcd: etcd({ client, ...(version !== undefined && { version }) }) },
      clients: total,
      durationMs: endMs + 100,
      workload: clients.kind === 'holders' ? holdLease(clients, third, endMs) : watchMember(third, endMs),
      *nemesis(nemesis) {
        const startNs = nemesis.nowNs;
        yield* nemesis.moveLeader(1);
        yield* nemesis.sleep(faultMs - (nemesis.nowNs - startNs) / nsPerMs);
        yield* perform(nemesis, steps, exitMs);
      },
      check: ({ logs }) => void (results = logs('result')),
    });
    const { violations } = run(simulation, { seed: at + 1 });
    if (violations.length > 0) throw new Error(`${name}: ${violations[0]?.message}`);
    if (results.length !== total)
      throw new Error(`${name}: only ${results.length} of ${total} clients finished.`);
    const closedMs = results[0]?.['closedMs'];
    const failed = results.filter(({ hasFailed }) => hasFailed === true).length;
    return { timeMs: typeof closedMs === 'number' ? closedMs - faultMs : null, total, failed };
  });
}
