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

/** Whether the violation may depend on the outcomes that the workload saw. */
export function mayDependOnOutcomes(
  { id, scope, subject, fields, evidence, operations }: Violation,
  { info: { lanes, activity }, trace }: RunFile,
  { rejectsVacuousPass, model }: CompleteScenario,
): boolean {
  // A crash depends on them only if the process that crashed is a client.
  if (id === noFailure.id)
    return lanes.some(({ kind, name }) => kind === 'client' && name === fields['machine']);
  // Only built-in scenarios lack this flag, and their workloads expect any operation to fail.
  if (rejectsVacuousPass !== true) return false;
  const readsClientLogs = (property: string): boolean =>
    activity?.reads.some((each) => each.property === property && each.hasClientLines === true) === true;
  const citesClient = evidence.some((event) => lanes[trace.lanes[event] as number]?.kind === 'client');
  // A duplicate in a service's own records is real, whatever the workload believed.
  if (subject?.kind === 'duplicate') return readsClientLogs(id) || citesClient;
  if (scope === 'scenario' || scope === 'workload') return true;
  // The model checks only the history, which does not contain a removed operation.
  if (model !== undefined && operations.length > 0) return false;
  // `check` can return reports with any id.
  return readsClientLogs(checkId);
}
