/** Runs an experiment in the simulator, through the bundle, with the default network and disks. */
import { packageRoot } from '../../../core/host/package_root.ts';
import { nsPerMs } from '../../../core/limits.ts';
import type * as Scenarios from '../../../scenarios/api.ts';
import type * as Library from '../../../sim/api/library.ts';
import type { OperationFilter } from '../../../sim/trace/availability.ts';
import { type Experiment, members, pausesMs, planTrial, writes } from './experiments.ts';

const load = (name: string): Promise<unknown> => import(new URL(`dist/program/${name}.js`, packageRoot).href);
const { etcd, run, scenario } = (await load('library')) as typeof Library;
const { steadyWrites } = (await load('etcd')) as typeof Scenarios;

/** Allowances for the first election, for the pause before a trial, and for a graceful exit. */
const [startupMs, pauseMsMax, exitMs] = [8000, 800, 2200];

/** Returns the longest outage of each trial, in milliseconds. `version` selects upstream etcd. */
export function measureSimulated(experiment: Experiment, trials: number, version?: string): number[] {
  const trialMs = planTrial(experiment, 1).steps.reduce(
    (sum, [action, , waitMs]) => sum + waitMs + (action === 'stop' ? exitMs : 0),
    pauseMsMax,
  );
  const filters: OperationFilter[] = [];
  let outagesMs: number[] = [];
  const simulation = scenario({
    machines: { etcd: etcd({ flags: experiment.flags ?? [], ...(version !== undefined && { version }) }) },
    clients: members.length,
    durationMs: startupMs + trials * trialMs,
    workload: steadyWrites(writes),
    *nemesis(nemesis) {
      for (const pauseMs of pausesMs(trials)) {
        const { steps, filter } = planTrial(experiment, yield* nemesis.untilLeader());
        for (const member of members) yield* nemesis.untilCaughtUp(member);
        yield* nemesis.sleep(pauseMs);
        const fromMs = nemesis.nowNs / nsPerMs;
        for (const [action, member, waitMs] of steps) {
          nemesis[action](member);
          if (action === 'stop') yield* nemesis.untilDown(member, trialMs);
          yield* nemesis.sleep(waitMs);
        }
        filters.push({ ...filter, fromMs, toMs: nemesis.nowNs / nsPerMs });
      }
    },
    // Only a check sees the outages below 250 ms.
    check({ measure }) {
      outagesMs = filters.map((filter) => measure(filter).longestOutageMs).filter(Number.isFinite);
    },
  });
  const { violations } = run(simulation, { seed: 1 });
  if (violations.length > 0) throw new Error(`${experiment.name}: ${violations[0]?.message}`);
  if (outagesMs.length !== trials)
    throw new Error(`${experiment.name}: only ${outagesMs.length} of ${trials} trials fit into the run.`);
  return outagesMs;
}
