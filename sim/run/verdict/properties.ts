/** Evaluates a scenario's own properties: `always`, `eventually`, `model` and `check`. */
import { nsPerMs } from '../../../core/limits.ts';
import type { Operation } from '../../checkers/history/operation.ts';
import { checkAgainstModel } from '../../checkers/linearizability/check.ts';
import { dataText } from '../../checkers/linearizability/model.ts';
import { argument } from '../../trace/kinds.ts';
import { msg } from '../../base/message.ts';
import { eventsOfKind } from '../../trace/trace.ts';
import {
  type CheckResult,
  createViolation,
  type Property,
  type PropertyReport,
  type Violation,
} from '../../trace/violation.ts';
import { evaluate, type Failure } from './findings.ts';
import type { RecoveryGoals } from '../recovery/goals.ts';
import type { CompleteScenario, RunState } from '../scenario/scenario.ts';
import type { CheckReport, Invariant } from '../scenario/service.ts';
import type { World } from '../world/world.ts';

const modelStepsMax = 5_000_000;

/** Calls a property's function. If it fails, a recorder keeps what it read. */
function evaluateProperty(
  { logs, recorder }: World,
  id: string,
  call: () => unknown,
): ReturnType<typeof evaluate> {
  if (recorder !== null) recorder.reads = [];
  const result = evaluate(call, logs);
  if (result.failures.length > 0) recorder?.failedReads.set(id, [...recorder.reads]);
  return result;
}

/** Returns the failures of a property's function, including those in the reports that it returns. */
function failuresOf(world: World, id: string, call: () => unknown): Failure[] {
  const { failures, reports } = evaluateProperty(world, id, call);
  return reports.length === 0 ? failures : [...failures, ...reports.flatMap(({ violations }) => violations)];
}

/** The interval for an invariant that has a known failure, because to throw after every event is slow. */
const recheckMs = 100;

/** Checks an invariant after every event, until it is violated in a way that is not known. */
export function watchInvariant(world: World, invariant: Invariant): void {
  world.declare(invariant);
  let isWatched = true;
  world.observe(() => {
    if (!isWatched || world.isOver) return;
    const failures = failuresOf(world, invariant.id, () => invariant.check());
    if (failures.length === 0) return;
    isWatched = false;
    for (const failure of failures) {
      world.report(invariant, failure);
      if (world.knownFailuresOf(createViolation(invariant, failure, 0)).length === 0)
        return world.endFaultsEarly();
    }
    world.after(recheckMs * nsPerMs, () => (isWatched = true));
  });
}

/**
 * Only `true` satisfies a liveness property: an empty list or undefined means that a search found nothing.
 */
function asFinding(result: unknown): unknown {
  return typeof result === 'boolean' || typeof result === 'string'
    ? result
    : msg('scenario/returned', 'it returned {value}', { value: dataText(result) });
}

/**
 * Starts the deadlines of `eventually` now. Returns a function that runs the world, with the workload, until
 * they are decided.
 *
 * One property needs the workload ("a request succeeds again"), and another needs its absence ("every job is
 * done"). So the workload is held for a part of the deadline, unless the user has set that deadline:
 *
 *     workload   |--|          |--------|
 *     deadline   |----------------------|
 */
export function watchLiveness(
  world: World,
  goals: RecoveryGoals,
  { eventually = {}, workload, windDownMs = 0 }: CompleteScenario,
  state: RunState,
): () => void {
  const { scheduler, counts } = world;
  const [startNs, responses] = [scheduler.nowNs, counts.operations.ok];
  const properties = Object.entries(eventually).map(([name, given]) => {
    const { holds, withinMs } = typeof given === 'function' ? { holds: given } : given;
    const id = `eventually/${name}`;
    const property: Property = {
      id,
      kind: 'liveness',
      scope: 'scenario',
      guarantee: 'It holds before its deadline, once the faults are healed.',
    };
    let failure: Failure | undefined;
    const isMet = (): boolean =>
      (failure = failuresOf(world, id, () => asFinding(holds(state)))[0]) === undefined;
    const onMissed = (waitedMs: number): void => {
      const { messageId, fields, message, details = [], ...context } = failure as Failure;
      const hints = [
        ...(withinMs === undefined ? goals.describeDeadline() : []),
        ...(workload !== undefined && windDownMs === 0 && counts.operations.ok > responses
          ? [newWorkHint]
          : []),
      ];
      world.report(
        property,
        msg(
          'scenario/deadline',
          '"{name}" did not hold within {withinMs} ms after the faults were healed: {reason}',
          { name, withinMs: waitedMs, reason: { messageId, fields, message } },
        ),
        { ...context, details: [...details, ...hints] },
      );
    };
    world.declare(property);
    return { withinMs, watched: goals.watch({ subject: id, withinMs, isMet, onMissed }) };
  });
  return () => {
    const all = properties.map(({ watched }) => watched);
    const leftNs = (): number => startNs + goals.deadlineMs * nsPerMs - scheduler.nowNs;
    goals.settle(
      properties.flatMap(({ withinMs, watched }) =>
        withinMs === undefined && !goals.hasUserLimit ? [] : watched,
      ),
    );
    if (goals.settle(all, scheduler.nowNs + leftNs() / 10)) return;
    world.workloadHeldUntilNs = scheduler.nowNs + Math.floor(leftNs() / 2);
    goals.settle(all);
    world.workloadHeldUntilNs = 0;
  };
}

const newWorkHint = msg(
  'scenario/new-work',
  'New work kept arriving from the workload. If it has to end first, set `windDownMs`, and let it return on `client.over`.',
);

/** Reports the properties that were declared to the world. */
export function reportDeclared({ properties, violations, undecided }: World): CheckReport {
  const checks = [...properties.values()].map((property): CheckResult => {
    const detail = undecided.get(property.id);
    if (violations.some(({ id }) => id === property.id)) return { ...property, status: 'violated' };
    return detail === undefined
      ? { ...property, status: 'passed' }
      : { ...property, status: 'unknown', detail };
  });
  return { checks, violations };
}

/** Checks the workload's history against the scenario's model. */
export function checkModel(
  { model, consistency, workload, rejectsVacuousPass }: CompleteScenario,
  history: () => readonly Operation<unknown, unknown>[],
): CheckReport {
  if (model === undefined) return { checks: [], violations: [] };
  const operations = history();
  const report = checkAgainstModel(operations, model, {
    stepsMax: modelStepsMax,
    isTimeless: consistency === 'sequential',
  });
  if (operations.some(({ outcome }) => outcome.status === 'ok')) return report;
  const detail =
    workload !== undefined
      ? msg('scenario/model-without-response', 'no operation succeeded, so the model checked nothing')
      : msg('scenario/model-without-workload', 'the history is empty: `model` needs a `workload`');
  // Another seed may have a successful operation, so vacuity.ts decides over all of them.
  const status = workload !== undefined && rejectsVacuousPass === true ? 'not exercised' : 'unknown';
  return { checks: report.checks.map((check) => ({ ...check, status, detail })), violations: [] };
}

/**
 * Calls the scenario's `check`. Unless `isGuaranteed`, its violations are expected and do not fail the run.
 */
export function checkFinalState(
  world: World,
  { check }: CompleteScenario,
  state: RunState,
  isGuaranteed: boolean,
): CheckReport {
  if (check === undefined) return { checks: [], violations: [] };
  const { trace, logs } = world;
  const { failures, reports } = evaluateProperty(world, 'scenario/check', () => check(state));
  if (failures.length > 0 || reports.length === 0) {
    const topics = logs.topicsRead.map(({ topic, count }) => `${count} ${topic || '*'}`);
    reports.push({
      id: 'scenario/check',
      scope: 'scenario',
      guarantee: "The scenario's final assertion holds.",
      ...(topics.length > 0 && { detail: msg('scenario/logs-read', 'log lines read: {topics}', { topics }) }),
      violations: failures.map((failure) => ({
        ...failure,
        atNs: trace.timesNs[failure.evidence?.at(-1) ?? -1] ?? trace.nowNs,
      })),
    });
  }
  const checks = reports.map((report) => resultOf(report, isGuaranteed));
  const found = reports.flatMap((report) =>
    report.violations.map((each) => createViolation(report, each, each.atNs)),
  );
  return isGuaranteed ? { checks, violations: found } : { checks, violations: [], expected: found };
}

function resultOf(
  { violations, notGuaranteed, undecided, ...property }: PropertyReport,
  isGuaranteed: boolean,
): CheckResult {
  if (violations.length > 0) return { ...property, status: isGuaranteed ? 'violated' : 'not guaranteed' };
  if (undecided !== undefined) return { ...property, status: 'unknown', detail: undecided };
  return notGuaranteed === undefined
    ? { ...property, status: 'passed' }
    : { ...property, status: 'not guaranteed', detail: notGuaranteed };
}

/**
 * Adds trace evidence to a violation that has none: the invocations of its operations, or else a new
 * `violation` event.
 */
export function withEvidence(world: World, violation: Violation): Violation {
  if (violation.evidence.length > 0) return violation;
  const { trace } = world;
  const mark = world.addEvent('violation', violation.id);
  const invocations = new Map<number, number>();
  if (violation.operations.length > 0)
    for (const event of eventsOfKind(trace, 'invoke'))
      invocations.set(trace.arg(event, argument('invoke', 'operation')), event);
  const events = violation.operations.flatMap((operation) => invocations.get(operation) ?? []);
  return { ...violation, evidence: events.length > 0 ? events : [mark] };
}
