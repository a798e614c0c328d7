/**
 * Checks recorded histories in any known format. This is `detcd check` without the file I/O. The first line
 * identifies the format, and the format determines which models apply.
 */
import { checkEtcd } from '../services/etcd/checkers/etcd_checks.ts';
import type { EtcdHistory, EtcdOperation } from '../services/etcd/checkers/history/etcd_history.ts';
import { identityOf, mapsIn, textOf } from '../checkers/history/edn.ts';
import { countLooseOrders, type TieOrder } from '../checkers/history/event_order.ts';
import { readResponses } from '../checkers/history/responses.ts';
import { startOfTransactions } from '../checkers/history/initial_values.ts';
import {
  type AssumingReport,
  assumptionsOfModel,
  checkFromEachStart,
  checkJepsenRegisters,
  strongerModels,
} from '../checkers/linearizability/assumptions.ts';
import { excerpt, HistoryFormatError, type OnProgress } from '../checkers/history/file_reading.ts';
import { bytesOf, decodeUtf8, type HistorySource } from '../checkers/history/history_bytes.ts';
import { isJepsenLog, readJepsenLog } from '../checkers/history/jepsen_log.ts';
import { readJepsenMaps } from '../checkers/history/jepsen_maps.ts';
import type { ScanAhead } from '../checkers/history/scanned_ahead.ts';
import { absent, ValueKind } from '../checkers/history/values.ts';
import { orderKeys } from '../checkers/linearizability/key_columns.ts';
import {
  callsOf,
  formatCall,
  isolation,
  type JepsenHistory,
  jepsenModels,
  modelsOf,
  jepsenRegister,
  textsOf,
  transactionsOf,
  withTiesOrdered,
} from '../checkers/history/jepsen.ts';
import { isJsonLines, parseJsonLines } from '../services/etcd/checkers/history/json_lines.ts';
import type { ObjectOperation, Transaction } from '../checkers/history/operation.ts';
import {
  linearizabilityGuarantee,
  type LinearizabilityReport,
  undecided,
} from '../checkers/linearizability/check.ts';
import { checkLinearizability } from '../checkers/linearizability/keys.ts';
import type { Budget, SearchVerdict } from '../checkers/linearizability/model.ts';
import { type HistoryCheck, lineOfLog, type TimeText } from '../checkers/linearizability/report.ts';
import { checkTextStore } from '../checkers/linearizability/texts.ts';
import { ModelError, type ObjectChecker, objects } from '../checkers/objects/models.ts';
import { counterUnread } from '../checkers/objects/tallies.ts';
import { describeMalformed } from '../services/etcd/checkers/store/malformed.ts';
import { checkLevel, levelNames, type CycleDiagram } from '../checkers/transactions/levels.ts';
import type { KeyOrder } from '../checkers/transactions/register_order.ts';
import { msg, type StructuredMessage, templateKey } from '../base/message.ts';
import type { Violation } from '../trace/violation.ts';
import { countText } from '../checkers/history/messages.ts';
import { toKvOperation } from '../services/etcd/checkers/register_conversion.ts';
import { violationMessageOf } from '../trace/subject.ts';
import { traceDescription, traceStart } from './history_text.ts';
import { refuseRecipeHistory } from './recipe_history.ts';

/**
 * The valid values of `model`:
 *
 * - `store`: etcd's whole key space, checked by revisions.
 * - `registers`: single keys, checked by values.
 * - `texts`: keys whose values can be appended to.
 * - The others are Jepsen's workloads and transaction isolation levels.
 */
export const modelNames: readonly string[] = ['store', ...jepsenModels, ...levelNames.map(modelOf)];

/** Converts a level such as `snapshot isolation` to its model name, `snapshot-isolation`. */
function modelOf(level: string): string {
  return level.replaceAll(' ', '-');
}

export type ParsedHistory =
  | {
      readonly form: 'detcd JSON lines' | "etcd's robustness report";
      readonly history: EtcdHistory;
    }
  | { readonly form: "Jepsen's log" | "Jepsen's EDN" | "Jepsen's JSON"; readonly jepsen: JepsenHistory };

/** Parses a history, detecting its format from the first line. Throws HistoryFormatError. */
export function parseRecorded(
  recorded: HistorySource,
  onProgress?: OnProgress,
  scanAhead?: ScanAhead,
): ParsedHistory {
  const { head, chunks } = peek(recorded);
  const [first = ''] = /\S[^\n]*/.exec(head) ?? [];
  if (isJsonLines(first))
    return { form: 'detcd JSON lines', history: parseJsonLines(chunks.map(decodeUtf8), onProgress) };
  refuseRecipeHistory(first);
  if (isJepsenLog(first)) return { form: "Jepsen's log", jepsen: readJepsenLog(chunks, onProgress) };
  const maps = mapsIn(head);
  if (maps === 'EDN')
    return { form: "Jepsen's EDN", jepsen: readJepsenMaps(chunks, false, onProgress, scanAhead) };
  // Distinguish Jepsen's JSON from other JSON by the `type` field of its events.
  if (maps === 'JSON' && /"type"\s*:\s*"(?:invoke|ok|fail|info)"/.test(head))
    return { form: "Jepsen's JSON", jepsen: readJepsenMaps(chunks, true, onProgress, scanAhead) };
  const forms = "detcd's JSON lines, or a Jepsen log, EDN maps or JSON";
  throw new HistoryFormatError(1, forms, describeOtherFile(first));
}

/** The number of bytes that reveal a format, not counting chunks of only blank lines and comments. */
const headLength = 10_000;

/** Returns the first lines of a history, and all its chunks. Both are without a byte order mark. */
function peek(recorded: HistorySource): {
  readonly head: string;
  readonly chunks: IteratorObject<Uint8Array>;
} {
  const rest = bytesOf(recorded)[Symbol.iterator]();
  const first: Uint8Array[] = [];
  let head = '';
  for (let length = 0; length < headLength;) {
    const next = rest.next();
    if (next.done === true) break;
    const { value } = next;
    const hasMark = head === '' && value[0] === 0xef && value[1] === 0xbb && value[2] === 0xbf;
    // The source may overwrite its chunk, so this is a copy.
    const chunk = new Uint8Array(value.subarray(hasMark ? 3 : 0));
    const text = decodeUtf8(chunk);
    first.push(chunk);
    head += text;
    if (/^[^\S\n]*[^\s;]/m.test(text)) length += chunk.length;
  }
  function* all(): Generator<Uint8Array> {
    yield* first.splice(0);
    yield* { [Symbol.iterator]: () => rest };
  }
  return { head, chunks: all() };
}

/** Describes a file that is not a history, based on its first line. */
function describeOtherFile(first: string): string {
  if (first === '') return 'an empty file';
  if (first.startsWith(traceStart)) return traceDescription;
  if (/^\{"(?:ClientI[dD]|Input|Request|Responses)":/.test(first))
    return "one file of an etcd robustness report (check the report's directory, which has all clients' operations)";
  return excerpt(first);
}

/** The result of checking a recorded history. */
export interface HistoryCheckResult {
  /** The file format that was detected, such as `Jepsen's EDN`. */
  readonly form: ParsedHistory['form'];
  /** The name of the model that the history was checked against. */
  readonly model: string;
  /** If the model was guessed from the operations, the other models that fit them. Otherwise empty. */
  readonly otherModels: readonly string[];
  /**
   * If a guessed model passed, the result of the stronger one that fits the operations, such as `fifo-queue`
   * for `unordered-queue`. It does not change the verdict.
   */
  readonly stronger?: Pick<HistoryCheckResult, 'model' | 'verdict' | 'violations'>;
  /**
   * The assumptions that the verdict needed and the history does not state, such as the registers' initial
   * value or the meaning of a response. Each is a clause.
   */
  readonly assumptions: readonly StructuredMessage[];
  /** `inconclusive` is not a pass: the search ran out of budget, or the history has too little to check. */
  readonly verdict: 'passed' | 'failed' | 'inconclusive';
  /**
   * True if the history passed and the model demands linearizability. Many models check weaker properties.
   */
  readonly isLinearizable: boolean;
  /** The number of operations in the history. */
  readonly operations: number;
  /** The result for each property that was checked. */
  readonly checks: readonly HistoryCheck[];
  /** The violations found. Of many like ones, only some are listed. Empty unless the verdict is `failed`. */
  readonly violations: readonly HistoryViolation[];
  /** A linearization of each key, or of etcd's whole store under the key ''. Empty if none was found. */
  readonly order?: LinearizabilityReport['linearizations'];
}

/** The fields that all checkers report for a violation. `data` is the machine-readable explanation. */
export interface HistoryViolation extends StructuredMessage {
  /** The stable id of the violated property. */
  readonly id: string;
  /** Further lines of explanation. */
  readonly details: readonly StructuredMessage[];
  /** The machine-readable explanation. Its shape depends on the checker. */
  readonly data: unknown;
  /** On the first violation of each kind: how many of that kind were found, including those not listed. */
  readonly total?: number;
  /** The ids of the operations involved. The first is the one that cannot be linearized. */
  readonly operations?: readonly number[];
  /** A drawing of the dependency cycle between transactions. */
  readonly picture?: CycleDiagram;
}

/** Options of `checkRecording` and `checkStream`. */
export interface HistoryCheckOptions extends Budget {
  /** One of `modelNames` (default: chosen from the history's format and contents). */
  readonly model?: string;
  /** For transactions on registers: the per-key order to assume, whatever the isolation level. */
  readonly keys?: KeyOrder;
}

/** Thrown when a history cannot be checked, because it is empty or does not fit the model. */
export class HistoryCheckError extends Error {
  /** Always `HistoryCheckError`. */
  override readonly name = 'HistoryCheckError';
}

/**
 * The result of checking a history against one model. Here the verdict `linearizable` means only that the
 * history satisfies the model, which may demand less than linearizability.
 */
interface ModelResult extends Omit<
  HistoryCheckResult,
  'verdict' | 'otherModels' | 'isLinearizable' | 'assumptions'
> {
  readonly assumptions?: HistoryCheckResult['assumptions'];
  readonly verdict: SearchVerdict;
}

const verdictNames = { linearizable: 'passed', violation: 'failed', unknown: 'inconclusive' } as const;

const nothingAnswered: HistoryCheck = {
  id: 'history/responses',
  guarantee: 'At least one operation succeeded. A history without a response satisfies every model.',
  status: 'unknown',
  detail: msg('history/nothing-answered', 'nothing was answered: every operation failed or timed out'),
};

/** Checks a parsed history. Throws HistoryCheckError. */
export function checkParsedHistory(
  recorded: ParsedHistory,
  options: HistoryCheckOptions,
): HistoryCheckResult {
  // An empty history satisfies every model, but it means that the recorder or a filter is broken.
  if (isEmpty(recorded))
    throw new HistoryCheckError(`expected operations to check, found none (${recorded.form})`);
  const byColumns = 'jepsen' in recorded ? checkColumns(recorded, options) : null;
  const result = byColumns ?? checkByFormat(recorded, options);
  const violations = result.violations.map((each) => ({
    ...each,
    ...truncateMessage(each),
    details: each.details.map(truncateMessage),
  }));
  const isVacuous = result.verdict !== 'violation' && !hasResponse(recorded);
  const verdict = isVacuous ? 'inconclusive' : verdictNames[result.verdict];
  const checks = isVacuous ? [nothingAnswered] : result.checks;
  const isLinearizable = verdict === 'passed' && checks.some(({ id }) => id === linearizabilityGuarantee.id);
  const isGuessed = byColumns === null && 'jepsen' in recorded && options.model === undefined;
  const fitting = isGuessed ? modelsFor(recorded.jepsen) : [];
  const otherModels = fitting.filter((name) => name !== result.model);
  const { assumptions = [] } = result;
  const checked = {
    ...result,
    otherModels,
    assumptions,
    verdict,
    isLinearizable,
    checks,
    violations,
  } as const;
  const model = strongerModels.get(result.model);
  if (verdict !== 'passed' || model === undefined || !otherModels.includes(model)) return checked;
  // The user did not ask for this check, so it must stay short.
  const stepsMax = Math.min(options.stepsMax, strongerStepsPerOperation * (result.operations + 1000));
  return { ...checked, stronger: checkStronger(recorded, { ...options, model, stepsMax }) };
}

const strongerStepsPerOperation = 64;

function checkStronger(
  recorded: ParsedHistory,
  options: HistoryCheckOptions & { readonly model: string },
): NonNullable<HistoryCheckResult['stronger']> {
  const { model } = options;
  try {
    const { verdict, violations } = checkParsedHistory(recorded, options);
    return { model, verdict, violations };
  } catch (error) {
    // The stronger model may need data that the weaker one ignores, and that the history lacks.
    if (!(error instanceof HistoryCheckError || error instanceof HistoryFormatError)) throw error;
    return { model, verdict: 'inconclusive', violations: [] };
  }
}

/** Gives the first violation of each kind its total. `totals` has those of a checker that lists only some. */
function withTotals(
  violations: readonly HistoryViolation[],
  totals?: ReadonlyMap<string, number>,
): HistoryViolation[] {
  const kinds = Map.groupBy(violations, (each) => `${each.id} ${templateKey(each)}`);
  const counts = new Map(Array.from(kinds.values(), (like) => [like[0], like.length]));
  return violations.map((each) => {
    const count = counts.get(each);
    return count === undefined ? each : { ...each, total: totals?.get(templateKey(each)) ?? count };
  });
}

function hasResponse(recorded: ParsedHistory): boolean {
  if ('jepsen' in recorded) return recorded.jepsen.table.hasResponse;
  const { operations, watches, auth = [] } = recorded.history;
  return (
    [operations, auth].some((all) => all.some(({ outcome }) => outcome.status === 'ok')) ||
    watches.some(({ responses }) => responses.length > 0)
  );
}

/** The values of `model` that fit a Jepsen history. */
function modelsFor(jepsen: JepsenHistory): string[] {
  return modelsOf(jepsen).flatMap((name) => (name === isolation ? levelNames.map(modelOf) : [name]));
}

function isEmpty(recorded: ParsedHistory): boolean {
  if ('jepsen' in recorded) return recorded.jepsen.table.count === 0;
  const { operations, watches } = recorded.history;
  return operations.length + watches.length === 0;
}

/** Longer messages are truncated. A value in a message can be as long as the file. */
const messageLengthMax = 2000;

/** Truncates the rendered text. The id and the fields stay complete. */
function truncateMessage(full: StructuredMessage): StructuredMessage {
  const { message } = full;
  if (message.length <= messageLengthMax) return full;
  return {
    ...full,
    message: `${message.slice(0, messageLengthMax)}... (${countText(message.length)} characters)`,
  };
}

/**
 * Checks plain registers or strings on their columns. Only the keys for which that finds no order become
 * objects. Returns null for any other history.
 */
function checkColumns(
  { form, jepsen }: ParsedHistory & { jepsen: JepsenHistory },
  options: HistoryCheckOptions,
): ModelResult | null {
  const { table, lineAt } = jepsen;
  const found = options.keys === undefined ? orderKeys(table, options.stepsMax) : null;
  if (found === null || (options.model ?? found.model) !== found.model) return null;
  const { model, isLeft, initial, steps } = found;
  const { values } = table.events;
  const isBare = model === 'texts' && found.ordered.every(({ key }) => values.kindOf(key) === ValueKind.text);
  const ordered = found.ordered.map(({ key, count, order }) => ({
    key: key === absent ? jepsenRegister : (isBare ? textOf : identityOf)(values.edn(key)),
    count,
    order,
  }));
  const operations = isLeft === null ? [] : table.objects(isLeft);
  const rest = { table, operations, hasCalls: true, hasTime: true, lineAt };
  const time: TimeText = (ns) => lineOfLog(lineAt(ns));
  const budget = { ...options, stepsMax: options.stepsMax - steps, time, ordered };
  if (model === 'texts') return byKeys(form, model, table.count, checkTextStore(textsOf(rest), budget));
  const report = checkJepsenRegisters(rest, budget, initial);
  return report === null ? null : byKeys(form, model, table.count, report);
}

function checkByFormat(recorded: ParsedHistory, options: HistoryCheckOptions): ModelResult {
  const { model, keys, ...budget } = options;
  if ('jepsen' in recorded) return checkJepsenWithTies(recorded, options);
  rejectKeysOption(keys);
  requireModel(recorded, model, ['store', 'registers']);
  const { history } = recorded;
  if (model !== 'registers') return checkEtcdHistory(recorded.form, history, budget);
  // The store check reports a malformed response before it looks at the revisions.
  if (history.operations.some(describeMalformed)) return checkEtcdHistory(recorded.form, history, budget);
  const result = checkAsRegisters(recorded.form, history, budget);
  if (result !== null) return result;
  throw new HistoryCheckError('--model registers: the history has multi-key operations or leases');
}

/**
 * Checks a history in which several processes may get a response and call again at the same time. No single
 * order of such a tie says exactly what the history does. A loose order assumes less, so only its violation
 * counts. The strict order assumes more, so only its pass counts. Both are cheaper than the last resort, in
 * which the checker respects each process's order itself, or reports that it cannot decide.
 */
function checkJepsenWithTies(
  recorded: ParsedHistory & { jepsen: JepsenHistory },
  options: HistoryCheckOptions,
): ModelResult {
  const checkInOrder = (order: TieOrder): ModelResult =>
    checkJepsen({ ...recorded, jepsen: withTiesOrdered(recorded.jepsen, order) }, options);
  const looseOrders = countLooseOrders(recorded.jepsen.ties ?? []);
  // The parser has put the events in loose order 0, which is exact if there is no other.
  const asParsed = checkJepsen(recorded, options);
  if (looseOrders === 1 || asParsed.verdict === 'violation') return asParsed;
  const strict = checkInOrder('strict');
  if (strict.verdict === 'linearizable') return strict;
  for (let order = 1; order < looseOrders; order++) {
    const loose = checkInOrder(order);
    if (loose.verdict === 'violation') return loose;
  }
  return checkJepsen(recorded, options, { hasTies: true });
}

function checkJepsen(
  recorded: ParsedHistory & { jepsen: JepsenHistory },
  options: HistoryCheckOptions,
  { hasTies = false } = {},
): ModelResult {
  const { form, jepsen } = recorded;
  if (options.model !== undefined) requireModel(recorded, options.model, modelsFor(jepsen));
  const [own] = modelsOf(jepsen);
  const strictest = jepsen.hasTime ? 'strict-serializable' : 'strong-session-serializable';
  const model = options.model ?? (own === isolation ? strictest : (own as string));
  const { history, assumptions } = readResponses(jepsen, model);
  const result = checkAsModel(form, history, model, { ...options, hasTies });
  return {
    ...result,
    assumptions: [...assumptionsOfModel(model, history), ...(result.assumptions ?? []), ...assumptions],
  };
}

function checkAsModel(
  form: ParsedHistory['form'],
  jepsen: JepsenHistory,
  model: string,
  options: HistoryCheckOptions & { readonly hasTies: boolean },
): ModelResult {
  const { hasTies } = options;
  const levels = levelNames.map(modelOf);
  const count = jepsen.operations.length;
  const time: TimeText = (ns) => lineOfLog(jepsen.lineAt(ns));
  const budget = { ...options, time, isTimeless: !jepsen.hasTime };
  if (levels.includes(model))
    return checkIsolationLevel(form, transactionsOf(jepsen), levelNames[levels.indexOf(model)] as string, {
      time,
      keys: options.keys,
      hasTies,
    });
  rejectKeysOption(options.keys);
  if (model === 'texts') return byKeys(form, model, count, checkTextStore(textsOf(jepsen), budget));
  if (model === 'registers') return byKeys(form, model, count, checkJepsenRegisters(jepsen, budget));
  const checkCalls = (history: readonly ObjectOperation[]): LinearizabilityReport => {
    try {
      return (objects[model] as ObjectChecker)(history, { ...budget, describe: formatCall });
    } catch (error) {
      throw error instanceof ModelError ? new HistoryCheckError(error.message) : error;
    }
  };
  const calls = callsOf(jepsen, model);
  if (model === 'linearizable-set')
    return byKeys(form, model, count, requireReadElement(calls, checkCalls(calls)));
  if (model === 'counter-bounds' && haveAllReadsFailed(calls))
    return byKeys(form, model, count, undecided(checkCalls(calls), counterUnread()));
  if (model !== 'multi-register') return byKeys(form, model, count, checkCalls(calls));
  return byKeys(form, model, count, checkFromEachStart(startOfTransactions(calls, jepsen), checkCalls));
}

/** Whether a history has reads, and none of them got a response. */
function haveAllReadsFailed(calls: readonly ObjectOperation[]): boolean {
  const reads = calls.filter(({ input }) => input.f === 'read');
  return reads.length > 0 && reads.every(({ outcome }) => outcome.status !== 'ok');
}

/**
 * Makes the pass of a grow-only set undecided if no read shows that an element stayed, as Jepsen's `set-full`
 * does with and without `:linearizable?`.
 */
function requireReadElement(
  calls: readonly ObjectOperation[],
  report: LinearizabilityReport,
): LinearizabilityReport {
  const isGrowOnly = calls.every(({ input }) => input.f === 'add' || input.f === 'read');
  if (report.verdict !== 'linearizable' || !isGrowOnly) return report;
  const tallied = (objects['set'] as ObjectChecker)(calls, { stepsMax: 0 });
  return tallied.verdict === 'unknown' ? tallied : report;
}

function checkIsolationLevel(
  form: ParsedHistory['form'],
  transactions: readonly Transaction[],
  level: string,
  options: Parameters<typeof checkLevel>[2],
): ModelResult {
  const { keys } = options;
  if (
    keys !== undefined &&
    transactions.some(({ input }) => input.steps.some(({ kind }) => kind === 'append'))
  )
    rejectKeysOption(keys);
  const { check, violations } = checkLevel(transactions, level, options);
  const verdict =
    violations.length > 0 ? 'violation' : check.status === 'passed' ? 'linearizable' : 'unknown';
  const reported = violations.map((each) => ({ id: check.id, ...each, total: 1 }));
  return {
    form,
    model: modelOf(level),
    verdict,
    operations: transactions.length,
    checks: [check],
    violations: reported,
  };
}

function requireModel({ form }: ParsedHistory, model: string | undefined, possible: readonly string[]): void {
  if (model === undefined || possible.includes(model)) return;
  throw new HistoryCheckError(`--model ${model}: ${form} can only be checked as ${possible.join(' or ')}`);
}

function rejectKeysOption(keys: KeyOrder | undefined): void {
  if (keys !== undefined)
    throw new HistoryCheckError(
      `--keys ${keys}: applies only to transactions on registers that are checked against an isolation level`,
    );
}

function byKeys(
  form: ParsedHistory['form'],
  model: string,
  operations: number,
  report: AssumingReport,
): ModelResult {
  const { verdict, checks, violations, explanations, linearizations, assumptions = [] } = report;
  const reported = violations.map((violation: Violation, at): HistoryViolation => ({
    id: violation.id,
    ...violationMessageOf(violation),
    details: violation.details,
    data: explanations[at] ?? { operations: violation.operations },
    operations: violation.operations,
  }));
  return {
    form,
    model,
    verdict,
    operations,
    assumptions,
    checks,
    violations: withTotals(reported, report.totals),
    order: linearizations,
  };
}

/** Checks each key by its values. Returns null if an operation is not one on a register. */
function checkAsRegisters(
  form: ParsedHistory['form'],
  { operations }: EtcdHistory,
  budget: Budget,
): ModelResult | null {
  const registers = operations.map(toKvOperation);
  if (!registers.every((each) => each !== null)) return null;
  return byKeys(form, 'registers', registers.length, checkLinearizability(registers, budget));
}

/** Whether a response has a field that a register lacks. */
function exceedsRegister({ input, outcome }: EtcdOperation): boolean {
  if (input.kind === 'txn') return input.txn.success.some((each) => each.kind === 'put' && each.put.prev_kv);
  const pairs = outcome.status === 'ok' && outcome.output.kind === 'range' ? outcome.output.range.kvs : [];
  return pairs.some(({ create_revision, version, lease }) => create_revision ?? version ?? lease);
}

/** Checks by revisions, including watches and leases. Without revisions, only registers can be checked. */
function checkEtcdHistory(form: ParsedHistory['form'], history: EtcdHistory, budget: Budget): ModelResult {
  const { operations, watches } = history;
  const { store, order, checks, violations } = checkEtcd(history, budget);
  if (store === 'inapplicable' && watches.length === 0) {
    const result = checkAsRegisters(form, history, budget);
    if (result !== null && (result.verdict === 'violation' || !operations.some(exceedsRegister)))
      return result;
  }
  const decided = checks.every(({ status }) => status === 'passed');
  const verdict = violations.length > 0 ? 'violation' : decided ? 'linearizable' : 'unknown';
  const reported = violations.map((each) => ({
    id: each.id,
    ...violationMessageOf(each),
    details: each.details,
    data: each.data,
    operations: each.operations,
  }));
  return {
    form,
    model: 'store',
    verdict,
    operations: operations.length,
    order: [{ key: '', operations: order() }],
    checks,
    violations: withTotals(reported),
  };
}
