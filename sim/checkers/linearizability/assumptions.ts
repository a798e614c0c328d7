/**
 * The assumptions that a check of a Jepsen history makes about its object, because no history records them:
 * the initial value, and the parameters of the model. history/responses.ts has those about responses.
 */
import { msg, type StructuredMessage } from '../../base/message.ts';
import { type InitialValue, type OpenStart, startOfRegisters } from '../history/initial_values.ts';
import { formatRegisterCall, isFinal, type JepsenHistory, registersOf } from '../history/jepsen.ts';
import type { Operation } from '../history/operation.ts';
import type { KvOperation } from '../history/registers.ts';
import type { CheckOptions, LinearizabilityReport } from './check.ts';
import { checkLinearizability } from './keys.ts';

export interface AssumingReport extends LinearizabilityReport {
  readonly assumptions?: readonly StructuredMessage[];
}

/** By a model that may be guessed: the one that demands more of the same operations. */
export const strongerModels: ReadonlyMap<string, string> = new Map([
  ['unordered-queue', 'fifo-queue'],
  ['set', 'linearizable-set'],
  ['counter-bounds', 'counter'],
  ['eventual-counter', 'counter'],
  ['unique-ids', 'growing-ids'],
  ['mutex', 'owned-mutex'],
  ['long-fork', 'strict-serializable'],
]);

/** Returns the parameters of a model that a test may have set differently. */
export function assumptionsOfModel(model: string, { operations }: JepsenHistory): StructuredMessage[] {
  if (model === 'semaphore') return [msg('assumed/permits', 'the semaphore has 2 permits')];
  if (model === 'reentrant-mutex') return [msg('assumed/holds', 'a holder may acquire the lock twice')];
  if (model.startsWith('bank'))
    return [msg('assumed/balance', 'the right total balance is the one that most reads saw')];
  if (!model.includes('counter')) return [];
  const start = msg('assumed/count', 'the counter starts at 0');
  if (model !== 'eventual-counter' || operations.some(isFinal)) return [start];
  return [start, msg('assumed/final-reads', 'a read is final if it is the last operation of its process')];
}

/**
 * Checks a history from each initial value that may fit, until one does. If none does, it reports the
 * violation of the likeliest. With `known`, it checks only that value.
 */
export function checkFromEachStart<Each extends Operation<unknown, unknown>>(
  start: OpenStart<Each>,
  check: (history: readonly Each[]) => LinearizabilityReport,
  known?: InitialValue,
): AssumingReport {
  const { accesses } = start;
  let failed: AssumingReport | undefined;
  for (const initial of known === undefined ? accesses.candidates() : [known]) {
    const history = start.startingAt(initial);
    const report = check(history);
    const value = initial ?? 'nil';
    if (report.verdict !== 'violation') {
      const isNeeded = initial === 0 || known === null || accesses.mayNeedNil();
      const assumption = msg('assumed/initial-value', 'every register starts as {value}', { value });
      return { ...report, assumptions: isNeeded ? [assumption] : [] };
    }
    const [culprit] = report.violations[0]?.operations ?? [];
    const isNeeded = history.some(
      (each) => each.id === culprit && start.keysOf(each).some((key) => accesses.isEarly(each, key)),
    );
    const assumption = msg(
      'assumed/failing-initial-value',
      'every register starts as {value}. The history also fails if every register starts as {other}',
      { value, other: initial === null ? 0 : 'nil' },
    );
    failed ??= { ...report, assumptions: isNeeded ? [assumption] : [] };
  }
  return failed as AssumingReport;
}

/**
 * Checks a history of registers. If it has only some keys, `known` is the initial value that the others need.
 * The result is then null if these keys suggest another, because only all keys together show which is wrong.
 */
export function checkJepsenRegisters(history: JepsenHistory, options: CheckOptions): AssumingReport;
export function checkJepsenRegisters(
  history: JepsenHistory,
  options: CheckOptions,
  known: InitialValue | undefined,
): AssumingReport | null;
export function checkJepsenRegisters(
  history: JepsenHistory,
  options: CheckOptions,
  known?: InitialValue,
): AssumingReport | null {
  const registers = registersOf(history);
  const start = startOfRegisters(registers, history.hasTime);
  if (known === null && start.accesses.candidates()[0] === 0) return null;
  const check = (all: readonly KvOperation[]): LinearizabilityReport =>
    checkLinearizability(all, {
      ...options,
      describe: formatRegisterCall,
      formatValue: (edn) => edn,
      hasVersions: true,
    });
  const report = checkFromEachStart(start, check, known);
  const assumptions = [...(report.assumptions ?? [])];
  if (registers.some(({ outcome }) => outcome.status === 'ok' && outcome.output.revision !== undefined))
    assumptions.push(msg('assumed/versions', 'a pair in a response is [version value]'));
  const [culprit] = report.violations[0]?.operations ?? [];
  const { outcome } = registers.find(({ id }) => id === culprit) ?? {};
  // Knossos lets a read of nil fit any value.
  if (outcome?.status === 'ok' && outcome.output.kind === 'get' && outcome.output.value === null)
    assumptions.push(msg('assumed/nil-read', 'every :read that returns nil found the register empty'));
  return { ...report, assumptions };
}
