/**
 * Checks the workload's history against the scenario's `model`, apart from the operations that it `skips`.
 */
import { msg, type StructuredMessage } from '../../base/message.ts';
import { counted } from '../../checkers/history/messages.ts';
import type { Operation } from '../../checkers/history/operation.ts';
import { checkAgainstModel } from '../../checkers/linearizability/check.ts';
import { withUnchecked } from '../../trace/summary/held_text.ts';
import { type CheckResult, hintDetail } from '../../trace/violation.ts';
import type { CompleteScenario } from '../scenario/scenario.ts';
import type { CheckReport } from '../scenario/service.ts';
import type { ClientPool } from '../workload/clients.ts';
import { modelWithoutSuccess } from './tested_something.ts';

const modelStepsMax = 5_000_000;

const randomRequestHint = msg(
  'model/random-request',
  'The workload sends random requests. If the model does not know them, give it `{field}`.',
  { field: 'skips: (_, { isRandom }) => isRandom' },
);

type AnyOperation = Operation<unknown, unknown>;

/** Without a successful operation, any model accepts the history, so that is no pass. */
export function checkModel(
  scenario: CompleteScenario,
  clients: Pick<ClientPool<unknown>, 'history' | 'detailsAt'>,
): CheckReport & { readonly uncheckedIds?: readonly string[] } {
  const { model, consistency } = scenario;
  if (model === undefined) return { checks: [], violations: [] };
  const all = clients.history().map((operation, position) => ({
    operation,
    isRandom: clients.detailsAt?.(position).origin === 'generated',
  }));
  const checked = all.filter(
    ({ operation, isRandom }) => model.skips?.(operation.input, { isRandom }) !== true,
  );
  const operations = checked.map(({ operation }) => operation);
  // Sequential consistency ignores the real-time order between clients.
  const options = { stepsMax: modelStepsMax, isTimeless: consistency === 'sequential' };
  const found = checkAgainstModel(operations, model, options);
  const hints = checked.some(({ isRandom }) => isRandom) ? [hintDetail(randomRequestHint)] : [];
  const violations = found.violations.map((each) => ({ ...each, details: [...each.details, ...hints] }));
  const report = { ...found, violations };
  if (!operations.some(isSuccess)) {
    const skipsAll = operations.length === 0 && all.some(({ operation }) => isSuccess(operation));
    return reportWithoutSuccess(report, scenario, skipsAll);
  }
  const leftOut =
    all.filter(({ operation }) => isSuccess(operation)).length - operations.filter(isSuccess).length;
  if (leftOut === 0) return report;
  const rest = msg('model/skipped', '{operations} that the model skips', {
    operations: counted(leftOut, 'operation'),
  });
  return { ...report, checks: report.checks.map((each) => withUnchecked(each, rest)) };
}

const isSuccess = ({ outcome }: AnyOperation): boolean => outcome.status === 'ok';

/**
 * Marks the checks of a model that saw no successful operation. `uncheckedIds` lets the caller add why the
 * workload's operations failed. The status `unknown` makes this run inconclusive.
 *
 *     case                             status          reason
 *     no workload                      unknown         no other seed would do better
 *     it skips every operation         unknown         no fault explains that
 *     all seeds are checked together   not exercised   one seed may lose all its operations to faults
 *     each run is checked alone        unknown         nothing else would notice
 */
function reportWithoutSuccess(report: CheckReport, scenario: CompleteScenario, skipsAll: boolean) {
  const markChecks = (status: CheckResult['status'], detail: StructuredMessage): CheckResult[] =>
    report.checks.map((check) => ({ ...check, status, detail }));
  if (scenario.workload === undefined) {
    const detail = msg('scenario/model-without-workload', 'the history is empty: `model` needs a `workload`');
    return { checks: markChecks('unknown', detail), violations: [] };
  }
  if (skipsAll) {
    const detail = msg(
      'model/skips-all',
      'the model checked nothing, because `skips` was true for every operation',
    );
    return { checks: markChecks('unknown', detail), violations: [] };
  }
  // With this flag, rule 5 rejects the test if no seed exercised the model, so this run may pass.
  const areSeedsCheckedTogether = scenario.rejectsVacuousPass === true;
  const checks = markChecks(areSeedsCheckedTogether ? 'not exercised' : 'unknown', modelWithoutSuccess);
  return { checks, violations: [], uncheckedIds: checks.map(({ id }) => id) };
}
