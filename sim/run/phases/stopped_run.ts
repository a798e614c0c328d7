/** The verdict of a run that has not reached its final checks. */
import { msg } from '../../base/message.ts';
import { fitsMemory, type RunInfo } from '../../trace/run_info.ts';
import type { CheckResult, Property } from '../../trace/violation.ts';
import { noSpin } from '../machines/spin.ts';
import { rootCauseFirst } from '../verdict/root_cause.ts';
import { activityOf, triesOf } from './activity.ts';
import { describeSoFar } from './description.ts';
import { describeMemoryUse } from './memory_use.ts';
import type { RunParts } from './parts.ts';

const reachesChecks: Property = {
  id: 'scenario/completes',
  scope: 'scenario',
  guarantee: 'The run reaches its final checks.',
};

/** Describes a run that has stopped early. Only its violations so far are decided. */
export function describeStoppedRun(run: RunParts): RunInfo {
  const [{ world }, soFar] = [run, describeSoFar(run)];
  const hasSpun = world.violations.some(({ id }) => id === noSpin.id);
  if (hasSpun && soFar.verdict.passed && !world.isOverBudget) return describeKnownSpin(run, soFar);
  const violations = rootCauseFirst(world, soFar.verdict.violations);
  const violated = [...world.properties.values()]
    .filter(({ id }) => violations.some((violation) => violation.id === id))
    .map((property): CheckResult => ({ ...property, status: 'violated' }));
  const fields = { atNs: world.scheduler.nowNs, eventsMax: world.eventsMax };
  const completes: CheckResult = {
    ...reachesChecks,
    status: 'unknown',
    detail: world.isOverBudget
      ? msg(
          'scenario/over-budget',
          'the run had used its budget of {eventsMax} events at {atNs}: look for a loop without a delay, lower the load, or raise `eventsMax`',
          fields,
        )
      : msg('scenario/stopped', 'the run stopped at a violation'),
  };
  const limit = world.memory.reached;
  const undecided: CheckResult =
    limit === undefined
      ? completes
      : { ...fitsMemory, status: 'unknown', detail: describeMemoryUse(run, soFar.summary, limit) };
  return {
    ...soFar,
    verdict: { ...soFar.verdict, passed: false, violations, checks: [...violated, undecided] },
  };
}

/**
 * A run cannot continue after a spin, so one with a known spin passes without its other checks. No property
 * has held in it, which makes a test inconclusive if all of its runs are like that.
 */
function describeKnownSpin(run: RunParts, soFar: RunInfo): RunInfo {
  const { faults, expectsFaults } = activityOf(run, { checks: [], violations: [] });
  const checks: CheckResult[] = [
    { ...noSpin, status: 'known failure' },
    {
      ...reachesChecks,
      status: 'not exercised',
      detail: msg('scenario/stopped', 'the run stopped at a violation'),
    },
  ];
  return {
    ...soFar,
    verdict: { ...soFar.verdict, checks },
    activity: {
      faults,
      ...triesOf(run, soFar),
      expectsFaults,
      reads: [],
      operations: [],
      properties: [noSpin.id],
    },
  };
}
