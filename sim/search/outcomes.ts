/**
 * Decides whether the shrinker may invent the outcome of an operation.
 *
 * A removed operation appears to the workload as refused. A history checker is not misled, because the
 * operation is not in the history. But the scenario's own code may not expect a refusal:
 *
 *     original     write 5 (lost), read, assert that it is 5     fails only if the write is lost
 *     no write     (refused),      read, assert that it is 5     fails for a correct store, too
 *
 * So if such code may have reported the violation, operations are removed only from the end.
 */
import { noFailure } from '../run/machines/process.ts';
import { checkId } from '../run/properties/reads.ts';
import type { CompleteScenario } from '../run/scenario/scenario.ts';
import type { RunFile } from '../trace/codec.ts';
import type { Violation } from '../trace/violation.ts';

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
