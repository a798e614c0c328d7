/**
 * A run's budget of work. It counts events and never CPU time, so a run stops at the same event on every
 * computer. A run that has stopped early never passes.
 */
import { msg } from '../../base/message.ts';
import type { RunInfo } from '../../trace/run_info.ts';
import type { CheckResult } from '../../trace/violation.ts';
import type { World } from './world.ts';
import { rootCauseFirst } from '../verdict/root_cause.ts';

const defaultEventsMin = 5_000_000;
const defaultEventsPerMs = 250;

/** Returns the budget of a scenario that sets no `eventsMax`. */
export function defaultEventsMax(durationMs: number): number {
  return Math.max(defaultEventsMin, defaultEventsPerMs * durationMs);
}

/** Completes the description of a run that has stopped early. Only its violations so far are decided. */
export function describeStoppedRun(soFar: RunInfo, world: World): RunInfo {
  const violations = rootCauseFirst(world, soFar.verdict.violations);
  const violated = [...world.properties.values()]
    .filter(({ id }) => violations.some((violation) => violation.id === id))
    .map((property): CheckResult => ({ ...property, status: 'violated' }));
  const fields = { atNs: world.scheduler.nowNs, eventsMax: world.eventsMax };
  const completes: CheckResult = {
    id: 'scenario/completes',
    scope: 'scenario',
    guarantee: 'The run reaches its final checks.',
    status: 'unknown',
    detail: world.isOverBudget
      ? msg(
          'scenario/over-budget',
          'the run had used its budget of {eventsMax} events at {atNs}: look for a loop without a delay, lower the load, or raise `eventsMax`',
          fields,
        )
      : msg('scenario/stopped', 'the run stopped at a violation'),
  };
  return {
    ...soFar,
    verdict: { ...soFar.verdict, passed: false, violations, checks: [...violated, completes] },
  };
}
