/** Describes a run as the header of its trace. */
import { version } from '../../../core/version.ts';
import { faultGroupsOf } from '../../trace/summary/fault_groups.ts';
import { readMeasuredEvents } from '../../trace/summary/leader_changes.ts';
import { completeSummary } from '../../trace/summary/run_figures.ts';
import type { RunInfo, RunSummary, Verdict } from '../../trace/run_info.ts';
import { warningsOf } from '../machines/obstacles.ts';
import type { RunParts } from './parts.ts';

/** Describes the run so far, without the checks that need its end. */
export function describeSoFar(run: RunParts): RunInfo {
  return describeRun(run, run.verdictSoFar(), []);
}

/** Describes the run with its verdict and its figures. `metrics` are the scenario's own, or the default. */
export function describeRun(
  run: RunParts,
  verdict: Verdict,
  linearizations: RunInfo['linearizations'],
  metrics: RunSummary['metrics'] | 'default' = {},
): RunInfo {
  const {
    world,
    injector,
    options,
    request: { scenario, seed },
  } = run;
  const warnings = warningsOf(world);
  const { authors } = injector.strategies;
  const unscriptedOperations = [
    ...(run.clients.unscriptedOperations ?? []),
    ...run.workloadPhases.operations,
  ];
  const stalledPoints = world.stalledPoints.list();
  const testStalls = world.testStalls.summarize();
  const events = readMeasuredEvents(world.trace, world.lanes, world.faultsEndNs);
  const { usualNs } = run.objectives.workloadEvents(events);
  const { fromNs } = world.measured;
  // The tests of a suite are not a workload whose service could be measured.
  const toNs = run.program?.isSuite === true ? fromNs : world.measured.toNs;
  const info: RunInfo = {
    build: version,
    scenario: scenario.name,
    description: scenario.description,
    seed,
    options: run.recovery.isBrief ? { ...options, hasBriefRecovery: true } : options,
    ...(run.input && { input: run.input.text }),
    faultSchedule: [...injector.record, ...injector.recoveryFaults],
    ...(injector.strategies.used.size > 0 && { strategies: [...injector.strategies.used] }),
    ...(authors.length > 0 && { faultStrategies: Array.from(authors, (name) => name ?? null) }),
    ...(injector.descriptions.size > 0 && {
      faultDescriptions: Object.fromEntries(injector.descriptions),
    }),
    lanes: world.lanes.map((lane) =>
      world.consensus.has(lane.group ?? '') ? { ...lane, hasTerms: true } : lane,
    ),
    ...(Object.keys(scenario.links ?? {}).length > 0 && { links: scenario.links }),
    ...(run.bootMsMax > 0 && { bootMs: run.bootMs }),
    verdict,
    summary: {
      ...run.summarize(),
      ...(metrics !== 'default' && Object.keys(metrics).length > 0 && { metrics }),
    },
    measurement: {
      fromNs,
      ...(toNs < Infinity && { toNs }),
      faultsEndNs: world.faultsEndNs,
      ...(usualNs !== undefined && { usualNs }),
      ...(metrics === 'default' && { hasDefaultMetrics: true }),
    },
    sometimes: [...world.goals].map(([goal, { isOptional }]) => ({
      goal,
      reached: world.reachedGoals.has(goal),
      ...(isOptional && { isOptional }),
    })),
    linearizations,
    ...(unscriptedOperations.length > 0 && { unscriptedOperations }),
    ...(world.messageTypes.length > 0 && { messageTypes: [...world.messageTypes] }),
    ...(warnings.length > 0 && { warnings }),
    ...(world.errors.size > 0 && { errors: [...world.errors.values()] }),
    ...(world.obstacles.size > 0 && { obstacles: [...world.obstacles.values()] }),
    ...(world.stalledLines.size > 0 && { stalledLines: [...world.stalledLines] }),
    ...(stalledPoints.length > 0 && { stalledPoints }),
    ...(testStalls && { testStalls }),
    digest: world.trace.digestText,
  };
  const [file, { faults }] = [{ trace: world.trace, info }, injector];
  return { ...info, summary: completeSummary(file, faultGroupsOf(file, faults), faults, events) };
}
