/** The last phase: it checks a run that has ended, or summarizes it as a baseline. */
import { messageOf, msg } from '../../base/message.ts';
import type { SiteSurvey } from '../../faults/strategies/single_faults.ts';
import type { Activity } from '../../trace/activity.ts';
import type { RunInfo } from '../../trace/run_info.ts';
import type { Property } from '../../trace/violation.ts';
import { watchUnstarted } from '../../world/script.ts';
import { findExercised } from '../activity/exercised.ts';
import { closeLastAssertion } from '../activity/last_assertion.ts';
import { countOperations, createKindClassifier, kindOf } from '../activity/operation_kinds.ts';
import { activityOf, countKinds, noteUnloadedFaults, triesOf, workloadOperationsOf } from './activity.ts';
import { findTransactions } from '../activity/sql_transactions.ts';
import { describeRun } from './description.ts';
import { findNormalOutcomes } from '../normal/operations.ts';
import { findNormalExits } from '../normal/processes.ts';
import { findNormalTraffic } from '../normal/traffic.ts';
import type { RunParts } from './parts.ts';
import { checkIncompleteWrites } from '../properties/incomplete_writes.ts';
import { injectsFaults } from './request.ts';
import type { CheckReport } from '../scenario/service.ts';
import { baselineAdvice, withBaselineAdvice } from '../verdict/baseline_advice.ts';
import { checkModel } from '../verdict/model_holds.ts';
import { checkFinalState, withEvidence } from '../verdict/properties_hold.ts';
import { rootCauseFirst } from '../verdict/root_cause.ts';
import { propertiesOf, withFailedKinds } from '../verdict/tested_something.ts';
import {
  type Baseline,
  checkBaseline,
  isBaselineRun,
  requireSuccess,
} from '../verdict/works_without_faults.ts';
import type { Replay } from '../workload/workload_program.ts';

const notIdle: Property = {
  id: 'workload/not-idle',
  scope: 'workload',
  guarantee: 'The workload sends at least one request. An idle run tests nothing.',
};

const noFaultPhase: CheckReport = {
  violations: [],
  checks: [
    {
      id: 'scenario/fault-phase',
      scope: 'scenario',
      guarantee: 'The nemesis gets time to inject faults.',
      status: 'unknown',
      detail: msg('scenario/boot-too-long', 'the services were still booting at `durationMs`: increase it'),
    },
  ],
};

/** Ends the run, and returns its description with the verdict. */
export function checkRun(run: RunParts, replay: Replay<RunParts>): RunInfo {
  const { services, state, world, objectives } = run;
  const { scenario, faultSchedule } = run.request;
  const growth = [...world.gauges].flatMap((gauge) => gauge.findGrowth());
  world.end(run.servers);
  const [damage] = services.flatMap(({ instance }) => instance.damage?.() ?? []);
  checkIdleness(run);
  const historyReports = services.flatMap(({ instance }) => instance.checkHistory?.() ?? []);
  const finalReport = checkFinalState(world, scenario, state, objectives);
  // The model gets the original requests and responses, and may change them. `check` has copied them by now.
  const modelReport = checkModel(scenario, run.clients);
  const { metrics, error: metricsError } = objectives.metricsOf(scenario, state);
  run.evaluateGoals();
  const exercised = checkDataAccess(run);
  experiment(run, replay, [...historyReports, finalReport, modelReport]);
  const isBaseline = isBaselineRun(run.request, world) && injectsFaults(scenario);
  const attempts = run.clients.ended ?? [];
  if (isBaseline && requireSuccess(world, scenario, countKinds(run)) && world.violations.length === 0) {
    const [first] = attempts;
    for (const each of baselineAdvice(world, scenario.machines, first?.endNs ?? 0, first))
      world.warn(messageOf(each));
  }
  const reports: CheckReport[] = [
    ...historyReports,
    modelReport,
    finalReport,
    ...run.reportsSoFar(),
    ...(run.bootOutlastedFaults && injectsFaults(scenario) ? [noFaultPhase] : []),
  ];
  // Without machines, a process that crashes or makes an unsimulated call is a matter of its test's result.
  const hasOnlyTests = run.program?.isSuite === true && world.sizes.machines === 0;
  const checks = reports
    .flatMap((report) => report.checks)
    .filter(({ scope, status }) => !hasOnlyTests || scope !== 'process' || status !== 'passed');
  const found = run
    .violationsOf(reports)
    .map((each) => withEvidence(world, each))
    .map((each) => (isBaseline ? withBaselineAdvice(world, scenario.machines, each, attempts) : each));
  // `metrics` may rely on a step that a violation has prevented, or that a smaller run lacks.
  const isWhole = faultSchedule === undefined && !run.hasSingleFault;
  if (metricsError && found.length === 0 && isWhole) throw metricsError;
  const verdict = {
    passed: found.length === 0 && checks.every(({ status }) => status !== 'violated' && status !== 'unknown'),
    checks,
    violations: rootCauseFirst(world, found),
    ...(damage && { damage }),
  };
  // A smaller run, or one that a violation has ended early, may cut a script off anywhere.
  if (found.length === 0 && isWhole) closeScripts(run);
  run.reads.closeFilters(world, run.history, isWhole);
  const activity = {
    ...activityOf(run, modelReport),
    ...(exercised && { exercised }),
    ...propertiesOf(scenario, [modelReport, finalReport], checks),
  };
  const linearizations = reports.flatMap((report) => report.linearizations ?? []);
  const info = describeRun(
    run,
    withFailedKinds(run.knownFailures.applyTo(verdict), activity, modelReport.uncheckedIds),
    linearizations,
    scenario.metrics === undefined ? 'default' : metrics,
  );
  return {
    ...info,
    ...noteUnloadedFaults(run, info),
    activity: { ...activity, ...triesOf(run, info) },
    ...(growth.length > 0 && { growth }),
  };
}

/**
 * Asks the questions that only a replay can answer, unless the run has failed. It follows the user's
 * properties, because a replay may change the variables that they share with the scripts.
 */
function experiment(run: RunParts, replay: Replay<RunParts>, reports: readonly CheckReport[]): void {
  const { world, program, requests } = run;
  const found = [world, ...reports].flatMap(({ violations }) => violations);
  if (world.isStopped || found.some((each) => world.isNew(each))) return;
  requests?.experiment(replay);
  program?.experiment?.(replay);
}

const noRoutes = () => 'staysOpen' as const;

/** Returns what a run without faults shows about normal service. `sites` has surveyed it from the start. */
export function summarizeBaseline(run: RunParts, sites: SiteSurvey, replay: Replay<RunParts>): Baseline {
  const { world, clients } = run;
  const { scenario } = run.request;
  const attempts = (clients.ended ?? []).filter(({ isScripted }) => isScripted);
  const all = workloadOperationsOf(run);
  const classify = createKindClassifier(clients.ended === undefined ? all : attempts, world);
  const kinds = Map.groupBy(attempts, (each) => kindOf(each, classify, scenario.operationKind));
  const operations = countOperations(world, all, classify, scenario.operationKind);
  experiment(run, replay, []);
  requireSuccess(world, scenario, operations);
  return {
    latencyNs: run.objectives.workloadEvents().usualNs ?? 0,
    ...checkBaseline(world, run.verdictSoFar().violations),
    sites,
    bootMs: run.bootMs,
    lengthNs: world.scheduler.nowNs,
    exits: findNormalExits(world),
    traffic: findNormalTraffic(world, run.loadedTraffic),
    classify,
    speedOf: run.requests?.findRouteSpeeds() ?? noRoutes,
    outcomes: new Map(
      [...kinds].flatMap(([kind, own]) => (kind === null ? [] : [[kind, findNormalOutcomes(own)]])),
    ),
    operations,
    tests: run.program?.activity?.().tests ?? [],
    testWork: run.program?.testWork?.() ?? [],
  };
}

function checkIdleness(run: RunParts): void {
  if (run.request.scenario.expectsRequests !== true || !isIdle(run) || run.hasBootFailed) return;
  run.world.leaveUndecided(
    notIdle,
    run.program === undefined
      ? msg('workload/idle', 'no client sent a request: is a yield* missing in the workload?')
      : run.workloadPhases.operations.length > 0
        ? msg(
            'workload/no-operation-in-faults',
            "the workload's default export performed no operation, so nothing was tested under faults: `setup` and `finalReads` do not count. Put its calls inside client.operation()",
          )
        : msg(
            'workload/no-operation',
            'no client performed an operation: put each call inside client.operation(), and check that the workload gets there',
          ),
  );
}

/** A program that only logs is idle too, unless there is a property that could read its lines. */
function isIdle(run: RunParts): boolean {
  if (run.program?.finish !== undefined) return false;
  const { check, always, eventually } = run.request.scenario;
  const hasProperties = check !== undefined || Object.keys({ ...always, ...eventually }).length > 0;
  if (run.program === undefined || hasProperties) return run.state.idle;
  return !run.clients.hasRequested() && run.options.load === undefined;
}

/**
 * Accounts for the scripts that the end of the run has cut off, and throws UsageError for a missing `yield*`.
 * It comes after the user's properties, which may share variables with the scripts.
 */
function closeScripts({ scriptProgress, scriptedClients, world, request }: RunParts): void {
  scriptProgress?.close();
  for (const client of scriptedClients) watchUnstarted(client)();
  if (world.sizes.clients > 0) closeLastAssertion(world, request.scenario.workload);
}

/**
 * Checks the requests' writes, and returns what the run exercised. Built-in scenarios have neither. A suite
 * need not exercise anything, because its tests decide which requests must succeed.
 */
function checkDataAccess({ world, clients, request, program }: RunParts): Activity['exercised'] {
  const { rejectsVacuousPass, incompleteWrites } = request.scenario;
  if (rejectsVacuousPass !== true) return undefined;
  const transactions = findTransactions(world);
  const exercised = findExercised(world, clients.ended ?? [], transactions);
  checkIncompleteWrites(world, transactions, (exercised?.routes.length ?? 0) > 0, incompleteWrites);
  return program?.isSuite === true ? undefined : exercised;
}
