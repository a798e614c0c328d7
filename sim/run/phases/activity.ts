/** Collects what a finished run has exercised, for rule 5 and for the summary of a pass. */
import { msg } from '../../base/message.ts';
import type { Activity, KindOutcomes } from '../../trace/activity.ts';
import { scheduleGroupsOf } from '../../trace/summary/fault_groups.ts';
import type { RunFault, RunInfo } from '../../trace/run_info.ts';
import { outageNsMin } from '../../trace/availability.ts';
import { countFaultFamilies } from '../activity/fault_counts.ts';
import { countTries } from '../activity/fault_tries.ts';
import {
  countOperations,
  createKindClassifier,
  type DetailedOperation,
} from '../activity/operation_kinds.ts';
import type { RunParts } from './parts.ts';
import { injectsFaults } from './request.ts';
import type { CheckReport } from '../scenario/service.ts';
import { ScriptClients } from '../workload/clients.ts';

/** Returns the run's faults, reads and operations. `modelReport` is that of the scenario's `model`. */
export function activityOf(run: RunParts, modelReport: CheckReport): Omit<Activity, 'machines' | 'tries'> {
  const unexercised = modelReport.checks.find(({ status }) => status === 'not exercised');
  const { world, injector } = run;
  const { scenario } = run.request;
  const { rejectsVacuousPass = false } = scenario;
  const reads = run.reads.list(world, () => run.history.describeContents());
  const nearMatches = run.reads.listNearMatches(world);
  const reached = injector.record.filter((fault) => injector.reach.hasReached(fault));
  const faults = countFaultFamilies(reached, injector.faults, world.links);
  const injected = countFaultFamilies(injector.record, injector.faults, world.links);
  const idleFaults = Object.keys(injected).filter((family) => !(family in faults));
  return {
    faults,
    ...(idleFaults.length > 0 && { idleFaults }),
    expectsFaults: rejectsVacuousPass && injectsFaults(scenario),
    reads,
    operations: countKinds(run),
    ...(unexercised && { unexercisedModel: unexercised.id }),
    ...(nearMatches.length > 0 && { nearMatches }),
    ...run.program?.activity?.(),
    ...world.openItems.summarize(),
  };
}

/** Lists the workload's own operations. A write of the setup must not hide that all of those failed. */
export function workloadOperationsOf(run: RunParts): DetailedOperation[] {
  const { clients } = run;
  const { rejectsVacuousPass, workload } = run.request.scenario;
  if (rejectsVacuousPass !== true || workload === undefined) return [];
  const outside = new Set(run.workloadPhases.operations);
  const pending = clients instanceof ScriptClients ? clients.pending : [];
  const attempts = new Map([...(clients.ended ?? []), ...pending].map((each) => [each.id, each]));
  return clients.history().flatMap((each, position) => {
    const { origin = 'script', error } = clients.detailsAt?.(position) ?? {};
    return outside.has(each.id) || origin !== 'script'
      ? []
      : { ...each, attempt: attempts.get(each.id), error };
  });
}

/** Counts the successes of the kinds of operation that the workload performs without faults. */
export function countKinds(run: RunParts): KindOutcomes[] {
  const [{ world }, operations] = [run, workloadOperationsOf(run)];
  const baseline = world.hasHadFault && operations.length > 0 ? run.baseline : undefined;
  const classify = baseline?.classify ?? createKindClassifier(operations, world);
  const own = countOperations(world, operations, classify, run.request.scenario.operationKind);
  if (baseline === undefined)
    return own.map((each) =>
      each.successes === 0 && world.hasHadFault ? { ...each, hadFaults: true } : each,
    );
  return baseline.operations.map((normal) =>
    // Rule 3 cannot check a kind that the baseline never served, so no other run makes up for that.
    normal.successes > 0 || baseline.outcomes.get(normal.kind) === null
      ? normal
      : (own.find(({ kind, successes }) => kind === normal.kind && successes > 0) ?? normal),
  );
}

/** Counts the faults that reached something on each machine. `info` describes the run. */
export function triesOf({ world, injector }: RunParts, info: RunInfo): Pick<Activity, 'machines' | 'tries'> {
  const reached = scheduleGroupsOf({ trace: world.trace, info }, injector.faults).filter(
    ({ entries, inRecovery }) => !inRecovery && entries.some((entry) => injector.reach.hasReached(entry)),
  );
  const machines = world.lanes.filter(({ kind }) => kind === 'member' || kind === 'machine');
  return {
    machines: machines.map(({ name }) => name),
    tries: countTries(reached, info),
  };
}

/**
 * Returns the warnings of a pass with one more, if no operation of the workload ran during a fault of the
 * user's script. That is no reason to doubt the pass, because a test may write first and crash later.
 */
export function noteUnloadedFaults(
  run: RunParts,
  { verdict, summary, warnings = [] }: RunInfo,
): Pick<RunInfo, 'warnings'> {
  if (run.scriptProgress === undefined || !verdict.passed || run.request.scenario.workload === undefined)
    return {};
  const { clients } = run;
  const spans = (
    clients instanceof ScriptClients
      ? [...clients.ended, ...clients.pending].filter(({ isScripted }) => isScripted)
      : workloadOperationsOf(run).map(({ callNs, returnNs }) => ({
          startNs: callNs,
          endNs: returnNs ?? Infinity,
        }))
  ).filter(({ startNs }) => startNs < run.world.faultsEndNs);
  const hasRun = (fromNs: number, toNs: number): boolean =>
    spans.some(({ startNs, endNs }) => startNs <= toNs && endNs >= fromNs);
  // A brief fault may fall between two operations of a busy workload.
  const isUnloaded = ({ atNs, endNs }: RunFault): boolean =>
    endNs - atNs >= outageNsMin ? !hasRun(atNs, endNs) : !hasRun(atNs - outageNsMin, Infinity);
  const isScripted = ({ atNs }: RunFault): boolean => atNs < run.world.faultsEndNs;
  const fault = spans.length === 0 ? undefined : summary.faults?.filter(isScripted).find(isUnloaded);
  if (fault === undefined) return {};
  const note = msg(
    'activity/unloaded-fault',
    'No operation of the workload ran during the fault at {atNs} ({family}).',
    {
      atNs: fault.atNs,
      family: fault.family,
    },
  );
  return { warnings: [...warnings, { ...note, kind: 'unchecked' }] };
}
