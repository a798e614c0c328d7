/**
 * Decides which parts of a run the shrinker must keep, because a correct system could fail without them.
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
 *
 * A removed operation appears to the workload as refused. A history checker is not misled, because the
 * operation is not in the history. But the scenario's own code may not expect a refusal:
 *
 *     original     write 5 (lost), read, assert that it is 5     fails only if the write is lost
 *     no write     (refused),      read, assert that it is 5     fails for a correct store, too
 *
 * So if such code may have reported the violation, operations are removed only from the end.
 */
import { nsPerMs } from '../../core/limits.ts';
import { noFailure } from '../run/machines/process.ts';
import { checkId } from '../run/properties/reads.ts';
import type { CompleteScenario } from '../run/scenario/scenario.ts';
import type { RunFile } from '../trace/codec.ts';
import { Kind } from '../trace/kinds.ts';
import type { Trace } from '../trace/trace.ts';
import type { Violation } from '../trace/violation.ts';

/** A part of a run that the shrinker may have to leave alone. */
export type KeptPart = 'time' | 'operations' | 'earlierOperations' | 'input';

/** Explains why the shrinker left each part alone. */
export const keptReasons: Readonly<Record<KeptPart, string>> = {
  time: "Kept the run's length, its machines and the times of its faults: with less time to recover, a correct system could fail too.",
  operations:
    'Kept the operations: the property also fails with idle clients and no faults, so with fewer operations a correct system could fail too.',
  earlierOperations:
    "Kept the operations before each client's last one: a removed operation looks refused, which the workload or the property may not expect.",
  input:
    'Kept the input: the property also fails with the simplest input and no faults, so with a smaller input a correct system could fail too.',
};

// --- The times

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
export function haveSameEvents(a: Trace, b: Trace, untilNs: number): boolean {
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

// --- The operations

/**
 * Whether code that sees the outcomes of operations may have caused or reported the violation. Such code is a
 * client that crashed, or a user's check that relies on the clients' records.
 */
export function mayDependOnOutcomes(
  violation: Violation,
  file: RunFile,
  scenario: CompleteScenario,
): boolean {
  // A refusal may crash a client, but no other process sees it.
  const isProcessCrash = violation.id === noFailure.id;
  if (isProcessCrash)
    return file.info.lanes.some(
      ({ kind, name }) => kind === 'client' && name === violation.fields['machine'],
    );
  // A built-in scenario, which is the only kind without this flag, expects any operation to fail.
  const isBuiltIn = scenario.rejectsVacuousPass !== true;
  return !isBuiltIn && mayRestOnClientView(violation, file, scenario);
}

/**
 * Whether a violation in a user's scenario may be based on what the clients believed or logged:
 *
 *     a duplicate, such as a double charge         only if it was found in the clients' own records
 *     a property of the scenario or the workload   yes, because it may assume anything about outcomes
 *     a history checker's, such as a stale read    no, because removed operations are not in the history
 *     any other                                    only if the scenario's final `check` read client logs
 */
function mayRestOnClientView(
  { id: propertyId, scope, subject, evidence, operations: citedOperations }: Violation,
  { info, trace }: RunFile,
  { model }: CompleteScenario,
): boolean {
  // The run records which data each property has read.
  const reads = info.activity?.reads ?? [];
  const readsClientLogs = (property: string): boolean =>
    reads.some((each) => each.property === property && each.hasClientLines === true);
  const isClientEvent = (event: number): boolean =>
    info.lanes[trace.lanes[event] as number]?.kind === 'client';
  if (subject?.kind === 'duplicate') return readsClientLogs(propertyId) || evidence.some(isClientEvent);
  if (scope === 'scenario' || scope === 'workload') return true;
  const isFromHistoryChecker = model !== undefined && citedOperations.length > 0;
  if (isFromHistoryChecker) return false;
  return readsClientLogs(checkId);
}
