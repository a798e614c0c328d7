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
import { checkId } from '../run/verdict/reads.ts';
import type { CompleteScenario } from '../run/scenario/scenario.ts';
import type { RunFile } from '../trace/codec.ts';
import type { Violation } from '../trace/violation.ts';

/** Whether code that sees the outcomes of operations may have caused or reported the violation. */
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

/** Whether a violation in a user's scenario may be based on what the clients believed or logged. */
function mayRestOnClientView(
  { id, scope, subject, evidence, operations }: Violation,
  { info, trace }: RunFile,
  { model }: CompleteScenario,
): boolean {
  const reads = info.activity?.reads ?? [];
  const readsClientLogs = (property: string): boolean =>
    reads.some((each) => each.property === property && each.hasClientLines === true);
  const isClientEvent = (event: number): boolean =>
    info.lanes[trace.lanes[event] as number]?.kind === 'client';
  // A duplicate, such as a double charge, is real unless it was found in the clients' own records.
  if (subject?.kind === 'duplicate') return readsClientLogs(id) || evidence.some(isClientEvent);
  // The properties of the scenario and of its workload may assume anything about outcomes.
  if (scope === 'scenario' || scope === 'workload') return true;
  const isFromHistoryChecker = model !== undefined && operations.length > 0;
  if (isFromHistoryChecker) return false;
  // Any other violation may come from the scenario's `check` function, which can report under any id.
  return readsClientLogs(checkId);
}
