/**
 * Checks the workload's history against the scenario's `model`. The model gets every operation. It need not
 * handle two sorts of them, neither of which can change the data that the others read:
 *
 *     calls that touch no data, such as etcd's `status`    if it neither accepts nor examines any of a kind
 *     the random requests of a ready-made workload         if the history fits only without them
 *
 * The result counts the operations that were left out.
 */
import { msg, type StructuredMessage } from '../../base/message.ts';
import { counted } from '../../checkers/history/messages.ts';
import type { Operation } from '../../checkers/history/operation.ts';
import { checkAgainstModel } from '../../checkers/linearizability/check.ts';
import { impossible } from '../../checkers/linearizability/model.ts';
import { withUnchecked } from '../../trace/summary/held_text.ts';
import type { CheckResult } from '../../trace/violation.ts';
import type { CompleteScenario, HistoryModel } from '../scenario/scenario.ts';
import type { CheckReport } from '../scenario/service.ts';
import type { ClientPool } from '../workload/clients.ts';
import { modelWithoutSuccess } from './tested_something.ts';

const modelStepsMax = 5_000_000;
/** The budget of the attempt with random requests, which few models handle. */
const generatedStepsMax = 100_000;

type AnyOperation = Operation<unknown, unknown>;

/** Without a successful operation, any model accepts the history, so that is no pass. */
export function checkModel(
  scenario: CompleteScenario,
  clients: Pick<ClientPool<unknown>, 'history' | 'detailsAt'>,
): CheckReport & { readonly uncheckedIds?: readonly string[] } {
  const { model, consistency } = scenario;
  if (model === undefined) return { checks: [], violations: [] };
  // Sequential consistency ignores the real-time order between clients.
  const check = (operations: readonly AnyOperation[], stepsMax: number) =>
    checkAgainstModel(operations, model, { stepsMax, isTimeless: consistency === 'sequential' });
  const all = clients
    .history()
    .map((operation, position) => ({ operation, ...clients.detailsAt?.(position) }));
  const withoutData = Map.groupBy(
    all.filter(({ touchesData }) => touchesData === false),
    ({ kinds }) => kinds?.[0],
  );
  const unhandled = new Set(
    [...withoutData.values()].filter((own) => !own.some(({ operation }) => handles(model, operation))).flat(),
  );
  const handled = all.filter((each) => !unhandled.has(each));
  const scripted = handled.filter(({ origin }) => origin !== 'generated').map(({ operation }) => operation);
  const withGenerated = handled.map(({ operation }) => operation);
  const whole =
    scripted.length < handled.length
      ? unlessThrown(() => check(withGenerated, generatedStepsMax))
      : undefined;
  const [operations, report] =
    whole?.verdict === 'linearizable' ? [withGenerated, whole] : [scripted, check(scripted, modelStepsMax)];
  if (!operations.some(isSuccess)) return reportWithoutSuccess(report, scenario);
  const leftOut =
    all.filter(({ operation }) => isSuccess(operation)).length - operations.filter(isSuccess).length;
  if (leftOut === 0) return report;
  const rest = msg('model/unhandled', '{operations} that the model does not handle', {
    operations: counted(leftOut, 'operation'),
  });
  return { ...report, checks: report.checks.map((each) => withUnchecked(each, rest)) };
}

const isSuccess = ({ outcome }: AnyOperation): boolean => outcome.status === 'ok';

/**
 * Whether the model knows a successful call: in its initial state it accepts the call, or has read the body
 * of the request or the response to reject it.
 */
function handles(model: HistoryModel, { input, outcome }: AnyOperation): boolean {
  if (outcome.status !== 'ok') return false;
  let hasReadBody = false;
  const watched = (message: unknown): unknown =>
    new Proxy(message as { readonly kind: string }, {
      get(target, field) {
        hasReadBody ||= field === target.kind;
        return Reflect.get(target, field);
      },
    });
  const step = (): unknown => model.step(model.initial, watched(input), watched(outcome.output));
  return unlessThrown(() => step() !== impossible || hasReadBody) === true;
}

/** A model may throw on a request that it does not know. */
function unlessThrown<Result>(call: () => Result): Result | undefined {
  try {
    return call();
  } catch {
    return undefined;
  }
}

/**
 * Marks the checks of a model that saw no successful operation. `uncheckedIds` lets the caller add why the
 * workload's operations failed. The status `unknown` makes this run inconclusive.
 *
 *     case                             status          reason
 *     no workload                      unknown         no other seed would do better
 *     all seeds are checked together   not exercised   one seed may lose all its operations to faults
 *     each run is checked alone        unknown         nothing else would notice
 */
function reportWithoutSuccess(report: CheckReport, scenario: CompleteScenario) {
  const markChecks = (status: CheckResult['status'], detail: StructuredMessage): CheckResult[] =>
    report.checks.map((check) => ({ ...check, status, detail }));
  if (scenario.workload === undefined) {
    const detail = msg('scenario/model-without-workload', 'the history is empty: `model` needs a `workload`');
    return { checks: markChecks('unknown', detail), violations: [] };
  }
  // With this flag, rule 5 rejects the test if no seed exercised the model, so this run may pass.
  const areSeedsCheckedTogether = scenario.rejectsVacuousPass === true;
  const checks = markChecks(areSeedsCheckedTogether ? 'not exercised' : 'unknown', modelWithoutSuccess);
  return { checks, violations: [], uncheckedIds: checks.map(({ id }) => id) };
}
