/** Runs an experiment in the simulator, through the bundle, with the default network and disks. */
import { packageRoot } from '../../../core/host/package_root.ts';
import { nsPerMs } from '../../../core/limits.ts';
import type * as Scenarios from '../../../scenarios/api.ts';
import type * as Library from '../../../sim/api/library.ts';
import type { Workload } from '../../../sim/services/etcd/workload/scenario.ts';
import type { Attempt, OperationFilter } from '../../../sim/trace/availability.ts';
import {
  type Experiment,
  measureTrial,
  members,
  pausesMs,
  planTrial,
  type Trial,
  writes,
} from './experiments.ts';

const load = (name: string): Promise<unknown> => import(new URL(`dist/program/${name}.js`, packageRoot).href);
const { etcd, run, scenario } = (await load('library')) as typeof Library;
const { steadyWrites } = (await load('etcd')) as typeof Scenarios;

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
        for (const [action, member, waitMs] of steps) {
          if (action === 'heal') nemesis.heal();
          else nemesis[action](member);
          if (action === 'stop') yield* nemesis.untilDown(member, trialMs);
          yield* nemesis.sleep(waitMs);
        }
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
