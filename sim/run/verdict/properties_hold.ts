/**
 * Rule 4: the user's properties hold. They are `always`, `eventually`, `check` and `model` (model_holds.ts).
 *
 * An `eventually` property must hold twice: after the faults, and again after the workload has ended. "Every
 * job is done" may hold at the instant of the healing although the worker is dead, and only the later jobs
 * show that.
 */
import { nsPerMs } from '../../../core/limits.ts';
import { argument } from '../../trace/kinds.ts';
import { messageOf, msg, type StructuredMessage } from '../../base/message.ts';
import { eventsOfKind } from '../../trace/trace.ts';
import {
  type CheckResult,
  createViolation,
  type Property,
  type PropertyReport,
  type Violation,
} from '../../trace/violation.ts';
import { describeReturned, evaluate, type Failure } from '../properties/findings.ts';
import type { Objectives } from '../properties/objectives.ts';
import { lastProperty, lineOfLastProperty } from '../properties/property_line.ts';
import { checkId } from '../properties/reads.ts';
import type { GoalStatus, RecoveryGoal, RecoveryGoals } from '../recovery/goals.ts';
import type { CompleteScenario, RunState } from '../scenario/scenario.ts';
import type { CheckReport, Invariant } from '../scenario/service.ts';
import type { World } from '../world/world.ts';
import { notePropertyCall } from './broken_properties.ts';

/**
 * Calls a property's function. A run that is being explained has a recorder, which keeps what a failing call
 * has read.
 */
function evaluateProperty(world: World, id: string, call: () => unknown): ReturnType<typeof evaluate> {
  const { recorder } = world;
  if (recorder !== null) recorder.reads = [];
  lastProperty.called = undefined;
  const result = evaluate(call, world);
  notePropertyCall(world, id, result.programmingError);
  if (result.failures.length === 0) return result;
  recorder?.failedReads.set(id, [...recorder.reads]);
  const failures = result.failures.map((failure) => {
    const location = failure.subject?.kind === 'returnedValue' ? lineOfLastProperty() : undefined;
    return location === undefined ? failure : { ...failure, location };
  });
  return { ...result, failures };
}

/** Returns the failures of a property's function, including those in the reports that it returns. */
function failuresOf(world: World, id: string, call: () => unknown): Failure[] {
  const { failures, reports } = evaluateProperty(world, id, call);
  // This runs after every event, so the usual case avoids a copy.
  return reports.length === 0 ? failures : [...failures, ...reports.flatMap(({ violations }) => violations)];
}

/** The interval for an invariant that has a known failure. */
const recheckMs = 100;

/**
 * Checks an invariant after every event. A violation that is no known failure decides the run, so it ends
 * both the checking and the faults.
 */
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
      const violation = createViolation(invariant, failure, world.scheduler.nowNs);
      if (world.isNew(violation)) return world.endFaultsEarly();
    }
    // All failures were known. Resume after a break, because to fail after every event is slow.
    world.after(recheckMs * nsPerMs, () => (isWatched = true));
  });
}

/**
 * Converts the result of an `eventually` function so that only `true` passes. `false` and a string fail as
 * they are. An empty list or undefined, which satisfies an invariant, here means that a search found nothing.
 */
function requireTrue(result: unknown): unknown {
  return typeof result === 'boolean' || typeof result === 'string' ? result : describeReturned(result);
}

/** The `eventually` properties of one run. */
export class EventuallyGoals {
  private readonly world: World;
  private readonly goals: RecoveryGoals;
  private readonly properties: readonly { readonly goal: RecoveryGoal; readonly first: GoalStatus }[];
  private readonly shortestMs: number;
  private isWorkloadOver = false;

  /** Starts their deadlines. Create it when the faults are healed. */
  constructor(
    world: World,
    goals: RecoveryGoals,
    eventually: CompleteScenario['eventually'],
    state: RunState,
  ) {
    this.world = world;
    this.goals = goals;
    this.properties = Object.entries(eventually ?? {}).map(([name, given]) => {
      const { holds, withinMs } = typeof given === 'function' ? { holds: given } : given;
      // A property's own `withinMs` needs no hint about where the deadline comes from.
      const hints = () => [
        ...(this.isWorkloadOver ? [heldBeforeHint] : []),
        ...(withinMs === undefined ? goals.describeDeadline() : []),
      ];
      const goal = {
        ...declareEventually(world, name, () => goals.hasGivenUp || holds(state), hints),
        withinMs,
      };
      return { goal, first: goals.watch(goal) };
    });
    this.shortestMs = Math.min(...this.properties.map(({ goal }) => goal.withinMs ?? goals.deadlineMs));
  }

  /**
   * Runs the world until each has held or has missed its deadline. One property needs the workload ("a
   * request succeeds again"), and another needs its absence ("every job is done"). So the workload gets a
   * break:
   *
   *     workload   |--|          |--------|
   *     deadline   |----------------------|
   */
  awaitWithWorkload(): void {
    const { world, goals } = this;
    const watched = this.properties.map(({ first }) => first);
    const timeAt = (share: number): number => world.healedNs + Math.floor(share * this.shortestMs * nsPerMs);
    goals.settle(watched, () => world.scheduler.nowNs >= timeAt(0.1));
    world.workloadHeldUntilNs = timeAt(0.55);
    goals.settle(watched);
    // Release the workload, in case the properties were decided during the break.
    world.workloadHeldUntilNs = 0;
  }

  /** Runs the world until those that have held do so again. Each gets its deadline once more. */
  awaitAgain(): void {
    this.isWorkloadOver = true;
    const again = this.properties
      .filter(({ first }) => first.status === 'met')
      .map(({ goal }) => this.goals.watch(goal));
    this.goals.settle(again);
  }
}

/**
 * Declares one `eventually` property. Returns its goal, which reports its last failure at the deadline.
 * `hints` returns advice to add to that violation.
 */
function declareEventually(
  world: World,
  name: string,
  holds: () => unknown,
  hints: () => StructuredMessage[],
): RecoveryGoal {
  const id = `eventually/${name}`;
  const guarantee =
    'It holds before its deadline once the faults are healed, and again at the end of the run.';
  const property: Property = { id, kind: 'liveness', scope: 'scenario', guarantee };
  world.declare(property);
  let lastFailure: Failure | undefined;
  return {
    isMet() {
      [lastFailure] = failuresOf(world, id, () => requireTrue(holds()));
      return lastFailure === undefined;
    },
    onMissed(waitedMs) {
      // A missed goal's last `isMet` has failed, so `lastFailure` is set. The violation keeps that failure's
      // location and evidence, and wraps its message and its subject (`inner`), and adds the hints to its
      // details.
      const { subject: inner, details = [], ...failure } = lastFailure as Failure;
      const message = msg(
        'scenario/deadline',
        '"{name}" did not hold within {withinMs} ms after the faults were healed: {reason}',
        { name, withinMs: waitedMs, reason: messageOf(failure) },
      );
      const subject = { kind: 'missedDeadline', ...(inner && { inner }) } as const;
      world.report(property, { ...failure, ...message, subject }, { details: [...details, ...hints()] });
    },
  };
}

const heldBeforeHint = msg(
  'scenario/held-before',
  'It had held once after the faults, but not again at the end of the run.',
);

/** Gives each property that was checked during the run its status: violated, undecided or passed. */
export function reportDeclared({ properties, violations, undecided }: World): CheckReport {
  const checks = [...properties.values()].map((property): CheckResult => {
    const whyUndecided = undecided.get(property.id);
    if (violations.some(({ id }) => id === property.id)) return { ...property, status: 'violated' };
    return whyUndecided === undefined
      ? { ...property, status: 'passed' }
      : { ...property, status: 'unknown', detail: whyUndecided };
  });
  return { checks, violations };
}

/** Calls the scenario's `check`. */
export function checkFinalState(
  world: World,
  { check }: CompleteScenario,
  state: RunState,
  objectives: Objectives,
): CheckReport {
  if (check === undefined) return { checks: [], violations: [] };
  const { failures, reports } = evaluateProperty(world, checkId, () => check(state));
  // `failures` belong to `check` itself. `reports` come from checkers that it called, one for each property.
  const onlyReturnsReports = failures.length === 0 && reports.length > 0;
  const own = objectives.review(reportOfCheck(world, failures));
  if (!onlyReturnsReports || own.undecided !== undefined) reports.push(own);
  const checks = reports.map(resultOf);
  const found = reports.flatMap((report) =>
    report.violations.map((each) => createViolation(report, each, each.atNs)),
  );
  return { checks, violations: found };
}

/** Returns the report of the scenario's `check`: its failures, and the number of lines it read per topic. */
function reportOfCheck({ trace, logs }: World, failures: readonly Failure[]): PropertyReport {
  // A read of the whole log has an empty topic, and is shown as `*`.
  const topics = logs.topicsRead.map(({ topic, count }) => `${count} ${topic || '*'}`);
  return {
    // A literal, because the list of strings to translate is read from the source.
    id: 'scenario/check',
    scope: 'scenario',
    guarantee: "The scenario's final assertion holds.",
    ...(topics.length > 0 && { detail: msg('scenario/logs-read', 'log lines read: {topics}', { topics }) }),
    violations: failures.map((failure) => {
      // A failure without a time dates from the last event that it cites, or else from now.
      const lastEvent = failure.evidence?.at(-1);
      const citedNs = lastEvent === undefined ? undefined : trace.timesNs[lastEvent];
      return { ...failure, atNs: failure.atNs ?? citedNs ?? trace.nowNs };
    }),
  };
}

/**
 * Derives the status of a property from its checker's report. `undecided` says why the checker could not
 * tell, and `notGuaranteed` why the property need not hold in this run.
 */
function resultOf({ violations, notGuaranteed, undecided, ...property }: PropertyReport): CheckResult {
  if (violations.length > 0) return { ...property, status: 'violated' };
  if (undecided !== undefined) return { ...property, status: 'unknown', detail: undecided };
  return notGuaranteed === undefined
    ? { ...property, status: 'passed' }
    : { ...property, status: 'not guaranteed', detail: notGuaranteed };
}

/**
 * Returns a violation as it is if it has evidence. Otherwise it adds a `violation` event, so that the trace
 * shows the failure. The evidence is then the invocations of the cited operations, or that event if there are
 * none.
 */
export function withEvidence(world: World, violation: Violation): Violation {
  if (violation.evidence.length > 0) return violation;
  const { trace } = world;
  const violationEvent = world.addEvent('violation', violation.id);
  const invocations = new Map<number, number>();
  // Scanning the trace is slow, so it is skipped if no operation is cited.
  if (violation.operations.length > 0)
    for (const event of eventsOfKind(trace, 'invoke'))
      invocations.set(trace.arg(event, argument('invoke', 'operation')), event);
  const events = violation.operations.map((id) => invocations.get(id)).filter((each) => each !== undefined);
  return { ...violation, evidence: events.length > 0 ? events : [violationEvent] };
}
