/**
 * Decides which parts of a run the shrinker must keep, so that it never shortens a system's recovery.
 *
 * "At least 40 jobs are done" fails for any program if the run is cut short, or if a machine that was down
 * for a second now stays down. Such a run has the same violation, but no longer shows the bug:
 *
 *     original     kill at 5 s, restart at 6 s, check at 30 s     fails only if the program is stuck
 *     shorter      kill at 5 s, restart at 6 s, check at 11 s     fails for a correct program, too
 *     no restart   kill at 5 s,                 check at 30 s     the same: it is down until 20 s
 *
 * So if a violation may be a lack of progress, the run keeps its length, and each remaining fault keeps its
 * start and its end.
 */
import { nsPerMs } from '../../core/limits.ts';
import type { CompleteScenario } from '../run/scenario/scenario.ts';
import { Kind } from '../trace/kinds.ts';
import type { Trace } from '../trace/trace.ts';
import type { Violation } from '../trace/violation.ts';
import { checkId } from '../run/properties/reads.ts';

/**
 * Whether more time or more work might prevent the violation. That depends on the code that reported it:
 *
 *     the scenario's final `check` function    yes, unless it found a duplicate, or a forbidden log line
 *                                              under a nemesis that may choose any time
 *     the workload                             yes, because it demands that operations are served
 *     a liveness property of the scenario      yes, unlike a service's, whose deadline allows for recovery
 *     any other                                no, unless it may be `check`, which can report custom ids
 */
export function mayBeLackOfProgress(
  { id, kind, scope: reporter, subject, atNs, operations: citedOperations }: Violation,
  scenario: CompleteScenario,
  faultPhaseEndMs: number,
): boolean {
  if (id === checkId && isForbiddenLine(subject)) return !hasUnrestrictedTiming(scenario);
  if (id === checkId) return subject?.kind !== 'duplicate';
  if (reporter === 'workload') return true;
  if (reporter === 'scenario' && kind === 'liveness') return true;
  // `check` runs after the fault phase. So do the history checkers, but they cite operations.
  const isAfterFaultPhase = atNs >= faultPhaseEndMs * nsPerMs;
  const isFromHistoryChecker = citedOperations.length > 0;
  return scenario.check !== undefined && isAfterFaultPhase && !isFromHistoryChecker;
}

/**
 * Whether the nemesis may inject its faults at any time and for any length. A script or a list of strategies
 * may keep them apart on purpose: two short outages, moved together, can exhaust a correct program's retries.
 */
export function hasUnrestrictedTiming({ nemesis = {} }: CompleteScenario): boolean {
  return typeof nemesis !== 'function' && nemesis.strategies === undefined;
}

/**
 * Whether `none(logs(topic))` has failed. More time cannot withdraw such a line. But it may say that the
 * program gave up waiting, so the shrinker must not make a fault last longer.
 */
export function isForbiddenLine(subject: Violation['subject']): boolean {
  return subject?.kind === 'unexpectedItem' && subject.isPermanent === true;
}

/**
 * Whether two runs have the same events apart from their fault events, which suggests that the differing
 * faults had no effect. It compares only each event's kind, lane and time, up to `untilNs`.
 */
export function isSameBehaviour(a: Trace, b: Trace, untilNs: number): boolean {
  const hasEnded = (trace: Trace, event: number): boolean =>
    event === trace.length || (trace.timesNs[event] as number) > untilNs;
  for (let i = 0, j = 0; ; i++, j++) {
    while (i < a.length && a.kinds[i] === Kind.fault) i++;
    while (j < b.length && b.kinds[j] === Kind.fault) j++;
    // Once one trace has ended, the runs are the same only if the other has ended too.
    if (hasEnded(a, i) || hasEnded(b, j)) return hasEnded(a, i) && hasEnded(b, j);
    if (a.kinds[i] !== b.kinds[j] || a.lanes[i] !== b.lanes[j] || a.timesNs[i] !== b.timesNs[j]) return false;
  }
}
