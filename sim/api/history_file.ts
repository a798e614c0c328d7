/**
 * Judges recorded histories of any known form: what `detcd check` does, without files. The form is told by the first line, and the form
 * says which models can judge it.
 */
import { checkEtcd } from '../services/etcd/checkers/etcd_checks.ts';
import type { EtcdHistory } from '../services/etcd/checkers/history/etcd_history.ts';
import { mapsIn } from '../checkers/history/edn.ts';
import { excerpt, HistoryFormatError, parseLine } from '../checkers/history/file_reading.ts';
import {
  beginningsOf,
  callsOf,
  callWords,
  isJepsenLog,
  isolation,
  type JepsenHistory,
  jepsenModels,
  modelsOf,
  preparing,
  readJepsenLog,
  readJepsenMaps,
  registersOf,
  registerWords,
  textsOf,
  transactionsOf,
  withBeginnings,
  withFinalReads,
  type OnProgress,
} from '../checkers/history/jepsen.ts';
import {
  isJsonLines,
  parseJsonLines,
  type Pieces,
  readJsonLines,
} from '../services/etcd/checkers/history/json_lines.ts';
import type { ObjectOperation, Transaction } from '../checkers/history/operation.ts';
import type { CheckOptions, LinearizabilityReport } from '../checkers/linearizability/check.ts';
import { checkLinearizability } from '../checkers/linearizability/keys.ts';
import type { Budget } from '../checkers/linearizability/model.ts';
import { type HistoryCheck, lineOfLog } from '../checkers/linearizability/report.ts';
import { checkTextStore } from '../checkers/linearizability/texts.ts';
import { type JudgeObject, objects } from '../checkers/objects/models.ts';
import { barrierRecipes } from '../services/etcd/checkers/recipes/barriers.ts';
import { discoveryRecipes } from '../services/etcd/checkers/recipes/discovery.ts';
import { ownerRecipes } from '../services/etcd/checkers/recipes/exclusion.ts';
import { followerRecipes } from '../services/etcd/checkers/recipes/followers.ts';
import { membershipRecipes } from '../services/etcd/checkers/recipes/membership.ts';
import { permissionRecipes } from '../services/etcd/checkers/recipes/permissions.ts';
import { queueRecipes } from '../checkers/objects/queues.ts';
import type { FormHistory, RecipeForm } from '../checkers/objects/recipe_form.ts';
import { transactionRecipes } from '../services/etcd/checkers/recipes/transactions.ts';
import { checkSessions, sessionGuarantees } from '../services/etcd/checkers/sessions.ts';
import { PackedHistory } from '../services/etcd/checkers/store/packed_history.ts';
import { checkWholeStore } from '../services/etcd/checkers/store/without_revisions.ts';
import { checkLevel, levelNames, type Picture } from '../checkers/transactions/levels.ts';
import type { KeyOrder } from '../checkers/transactions/versions.ts';
import { v2Recipes } from '../services/etcd/checkers/v2/form.ts';
import type { StructuredMessage } from '../base/message.ts';
import type { Violation } from '../trace/violation.ts';
import { countText, counted, summaryOf, withRemark } from '../checkers/history/messages.ts';
import { toKvOperation } from '../services/etcd/checkers/history/register_conversion.ts';

/**
 * In the order in which the command line names them. The records stand in the chapters, each beside its checker: a new recipe is one more in a
 * chapter's list.
 */
const recipeForms: readonly RecipeForm[] = [
  ...queueRecipes,
  ...ownerRecipes,
  ...barrierRecipes,
  ...transactionRecipes,
  ...discoveryRecipes,
  ...followerRecipes,
  ...permissionRecipes,
  ...membershipRecipes,
  ...v2Recipes,
];

export const recipeNames: readonly string[] = recipeForms.map(({ recipe }) => recipe);

/**
 * `store`: all of etcd by revisions. `registers`: single keys by their values. `sessions`: only that no client goes back behind
 * what it saw or wrote. `texts`: keys that can be appended to. The others: recipes, and the isolation levels of transactions.
 */
export const modelNames: readonly string[] = [
  'store',
  'sessions',
  ...jepsenModels,
  ...recipeNames,
  ...levelNames.map(modelOf),
];

/** `snapshot isolation` as a word of the command line. */
function modelOf(level: string): string {
  return level.replaceAll(' ', '-');
}

export type Recorded =
  | {
      readonly form: 'detcd JSON lines' | "etcd's robustness report";
      readonly history: EtcdHistory;
      readonly packed?: Packed;
    }
  | { readonly form: "Jepsen's log" | "Jepsen's EDN" | "Jepsen's JSON"; readonly jepsen: JepsenHistory }
  | { readonly form: 'JSON lines of a recipe'; readonly recipe: RecipeHistory };

/** Reads a history, telling its form by its first line. Throws HistoryFormatError. */
export function parseRecorded(recorded: string, onProgress?: OnProgress): Recorded {
  // Some programs put a mark of the byte order first.
  const text = recorded.replace(/^\uFEFF/, '');
  const [first = ''] = /\S[^\n]*/.exec(text) ?? [];
  if (isRecipeLines(first)) return { form: 'JSON lines of a recipe', recipe: parseRecipeLines(text) };
  if (isJsonLines(first)) return recordedLines(text);
  if (isJepsenLog(first)) return { form: "Jepsen's log", jepsen: readJepsenLog(text, onProgress) };
  const maps = mapsIn(text);
  if (maps === 'EDN') return { form: "Jepsen's EDN", jepsen: readJepsenMaps(text, false, onProgress) };
  // Others write JSON, too; an event of Jepsen's says what became of it.
  if (maps === 'JSON' && /"type"\s*:\s*"(?:invoke|ok|fail|info)"/.test(text.slice(0, 10_000)))
    return { form: "Jepsen's JSON", jepsen: readJepsenMaps(text, true, onProgress) };
  const forms = "detcd's JSON lines, or a Jepsen log, EDN maps or JSON";
  throw new HistoryFormatError(1, forms, otherFile(first));
}

/** A history in columns, and what the columns do not hold. */
interface Packed {
  readonly columns: PackedHistory;
  readonly rest: EtcdHistory;
}

/** The store's check reads columns, which take a tenth of the memory: objects are made only for whoever asks, as the checks of leases do. */
export function recordedLines(text: string | Pieces): Recorded {
  const form = 'detcd JSON lines';
  const columns = new PackedHistory();
  const others = readJsonLines(text, (operation) => columns.add(operation));
  const operations = Array.from(columns.keptOperations(), ([, operation]) => operation);
  if (
    columns.count === 0 ||
    columns.withoutRevision >= 0 ||
    operations.some(({ input }) => input.kind === 'lease_grant')
  )
    return { form, history: parseJsonLines(text) };
  let history: EtcdHistory | undefined;
  return {
    form,
    packed: { columns, rest: { ...others, operations } },
    get history() {
      return (history ??= parseJsonLines(text));
    },
  };
}

/** What a file is that holds no history, by its first line. */
function otherFile(first: string): string {
  if (first === '') return 'an empty file';
  if (first.startsWith('detcdtrc')) return "a run's trace (`detcd run --history FILE` writes histories)";
  if (/^\{"(?:ClientI[dD]|Input|Request|Responses)":/.test(first))
    return "a part of a report of etcd's robustness suite (check its folder, which has what all clients saw)";
  return excerpt(first);
}

export interface Judgement {
  readonly form: Recorded['form'];
  readonly model: string;
  readonly verdict: 'linearizable' | 'violation' | 'unknown';
  readonly operations: number;
  readonly checks: readonly HistoryCheck[];
  readonly violations: readonly JudgedViolation[];
  /** Of each key, the operations in an order that explains every answer; empty where none was found. */
  readonly order?: LinearizabilityReport['linearizations'];
}

/** What every check can say of a violation; `data` is its explanation for programs. */
interface JudgedViolation extends StructuredMessage {
  readonly id: string;
  readonly details: readonly StructuredMessage[];
  readonly data: unknown;
  /** The first is the one that has no place. */
  readonly operations?: readonly number[];
  /** Of transactions that wait for each other. */
  readonly picture?: Picture;
}

export interface JudgeOptions extends Budget {
  /** The model that suits the history unless told. */
  readonly model?: string;
  /** Of transactions on registers: the order that each key is assumed to keep by itself, whatever the level. */
  readonly keys?: KeyOrder;
}

/** A history can't be judged: it does not fit the model, or there is nothing in it. */
export class JudgeError extends Error {
  override readonly name = 'JudgeError';
}

/** Throws JudgeError. */
export function judgeRecorded(recorded: Recorded, options: JudgeOptions): Judgement {
  // Any model explains it; but somebody's recorder, or filter, has gone wrong.
  if (isEmpty(recorded)) throw new JudgeError(`expected operations to judge, found none (${recorded.form})`);
  const judgement = judgeByForm(recorded, options);
  const violations = judgement.violations.map((each) => ({
    ...each,
    ...readable(each),
    details: each.details.map(readable),
  }));
  return { ...judgement, violations };
}

function isEmpty(recorded: Recorded): boolean {
  if ('recipe' in recorded) return recorded.recipe.operations === 0;
  if ('jepsen' in recorded) return recorded.jepsen.operations.length === 0;
  if (recorded.packed !== undefined) return false;
  const { operations, watches } = recorded.history;
  return operations.length + watches.length === 0;
}

/** Characters of a sentence that anybody would read: values may be as long as a file. */
const sentenceMax = 2000;

/** Truncates the rendered text. The id and the fields stay complete. */
function readable(full: StructuredMessage): StructuredMessage {
  const { message } = full;
  if (message.length <= sentenceMax) return full;
  return {
    ...full,
    message: `${message.slice(0, sentenceMax)}... (${countText(message.length)} characters)`,
  };
}

function judgeByForm(recorded: Recorded, options: JudgeOptions): Judgement {
  const { model, keys, ...budget } = options;
  if ('jepsen' in recorded) return judgeJepsen(recorded, options);
  refuseKeys(keys);
  if ('recipe' in recorded) {
    const { form, recipe } = recorded;
    suits(recorded, model, [recipe.form.recipe]);
    return judgeRecipe(form, recipe, budget);
  }
  suits(recorded, model, ['store', 'registers', 'sessions']);
  const { packed } = recorded;
  if (packed !== undefined && (model ?? 'store') === 'store')
    return judgeEtcd(recorded.form, packed.rest, budget, packed.columns);
  const { history } = recorded;
  if (model === 'sessions') return judgeSessions(recorded.form, history);
  if (model === 'registers') {
    const registers = history.operations.map(toKvOperation);
    if (!registers.every((each) => each !== null)) {
      throw new JudgeError(
        '--model registers: the history has operations on more than one key, answers about another one, or leases',
      );
    }
    return byKeys(recorded.form, 'registers', registers.length, checkLinearizability(registers, budget));
  }
  return judgeEtcd(recorded.form, history, budget);
}

function judgeJepsen(recorded: Recorded & { jepsen: JepsenHistory }, options: JudgeOptions): Judgement {
  const { form, jepsen } = recorded;
  const levels = levelNames.map(modelOf);
  const names = modelsOf(jepsen);
  suits(
    recorded,
    options.model,
    names.flatMap((name) => (name === isolation ? levels : [name])),
  );
  const [own] = names;
  const strictest = jepsen.hasTime ? 'strict-serializable' : 'strong-session-serializable';
  const model = options.model ?? (own === isolation ? strictest : (own as string));
  const count = jepsen.operations.length;
  const budget = { ...options, time: lineOfLog, isTimeless: !jepsen.hasTime };
  if (levels.includes(model))
    return judgeByLevel(
      form,
      transactionsOf(jepsen),
      levelNames[levels.indexOf(model)] as string,
      options.keys,
    );
  refuseKeys(options.keys);
  if (model === 'texts') return byKeys(form, model, count, checkTextStore(textsOf(jepsen), budget));
  if (model === 'registers') return byKeys(form, model, count, judgeRegisters(jepsen, budget));
  const judge = (calls: readonly ObjectOperation[]): LinearizabilityReport =>
    (objects[model] as JudgeObject)(calls, { ...budget, describe: callWords });
  if (model !== 'multi-register') {
    const judged = model === 'eventual-counter' ? withFinalReads(jepsen) : jepsen;
    return byKeys(form, model, count, judge(callsOf(judged, model)));
  }
  const [first, other] = withBeginnings(callsOf(jepsen, model)) as [ObjectOperation[], ObjectOperation[]];
  const report = judge(first);
  const better = report.verdict === 'violation' && other !== first ? judge(other) : report;
  return byKeys(form, model, count, better.verdict === 'violation' ? report : better);
}

/** A register that can't have begun in the likeliest way may have in another. */
function judgeRegisters(jepsen: JepsenHistory, options: CheckOptions): LinearizabilityReport {
  const registers = registersOf(jepsen);
  const beginnings = beginningsOf(registers);
  const first = new Map<string, LinearizabilityReport>();
  for (;;) {
    const all = [...preparing(beginnings), ...registers];
    const report = checkLinearizability(all, { ...options, describe: registerWords, hasVersions: true });
    const culprit = report.violations[0]?.operations[0];
    if (culprit === undefined) return report;
    const key = all.find(({ id }) => id === culprit)?.input.key ?? '';
    const others = beginnings.get(key)?.slice(1) ?? [];
    if (!first.has(key)) first.set(key, report);
    if (others.length === 0) return first.get(key) ?? report;
    beginnings.set(key, others);
  }
}

function judgeRecipe(
  form: Recorded['form'],
  { form: { recipe, id, guarantee }, operations, judge }: RecipeHistory,
  budget: Budget,
): Judgement {
  const { verdict, violations, more, checks } = judge(budget);
  const status = verdict === 'violation' ? 'violated' : verdict === 'unknown' ? 'unknown' : 'passed';
  const check = {
    id,
    guarantee,
    status,
    detail: withRemark(counted(operations, 'operation'), more),
  } as const;
  const judged = violations.map((each) => ({ id, ...each }));
  return { form, model: recipe, verdict, operations, checks: checks ?? [check], violations: judged };
}

function judgeByLevel(
  form: Recorded['form'],
  transactions: readonly Transaction[],
  level: string,
  keys: KeyOrder | undefined,
): Judgement {
  if (
    keys !== undefined &&
    transactions.some(({ input }) => input.steps.some(({ kind }) => kind === 'append'))
  )
    refuseKeys(keys);
  const { check, violations } = checkLevel(transactions, level, lineOfLog, keys);
  const verdict = violations.length > 0 ? 'violation' : 'linearizable';
  const judged = violations.map((each) => ({ id: check.id, ...each }));
  return {
    form,
    model: modelOf(level),
    verdict,
    operations: transactions.length,
    checks: [check],
    violations: judged,
  };
}

function judgeSessions(form: Recorded['form'], { operations }: EtcdHistory): Judgement {
  const { checks, violations } = checkSessions(operations);
  const judged = violations.map((each) => ({
    id: sessionGuarantees[each.guarantee].id,
    ...summaryOf(each),
    details: [],
    data: each,
  }));
  const verdict = violations.length > 0 ? 'violation' : 'linearizable';
  return { form, model: 'sessions', verdict, operations: operations.length, checks, violations: judged };
}

function suits({ form }: Recorded, model: string | undefined, possible: readonly string[]): void {
  if (model === undefined || possible.includes(model)) return;
  throw new JudgeError(`--model ${model}: ${form} can only be judged as ${possible.join(' or ')}`);
}

function refuseKeys(keys: KeyOrder | undefined): void {
  if (keys !== undefined)
    throw new JudgeError(`--keys ${keys}: only for transactions on registers, judged by an isolation level`);
}

function byKeys(
  form: Recorded['form'],
  model: string,
  operations: number,
  report: LinearizabilityReport,
): Judgement {
  const { verdict, checks, violations, explanations, linearizations } = report;
  const judged = violations.map((violation: Violation, at): JudgedViolation => ({
    id: violation.id,
    ...summaryOf(violation),
    details: violation.details,
    data: explanations[at] ?? { operations: violation.operations },
    operations: violation.operations,
  }));
  return { form, model, verdict, operations, checks, violations: judged, order: linearizations };
}

/** By revisions, with watches and leases; where answers carry none by values: single keys, or else the whole store. */
function judgeEtcd(
  form: Recorded['form'],
  history: EtcdHistory,
  budget: Budget,
  packed?: PackedHistory,
): Judgement {
  const { operations, watches } = history;
  const { store, checks, violations } = checkEtcd(history, budget, packed);
  if (store === 'inapplicable' && watches.length === 0) {
    const registers = operations.map(toKvOperation);
    if (registers.every((each) => each !== null)) {
      return byKeys(form, 'registers', registers.length, checkLinearizability(registers, budget));
    }
    const whole = checkWholeStore(operations, budget);
    if (whole !== null) return byKeys(form, 'store', operations.length, whole);
  }
  const decided = checks.every(({ status }) => status === 'passed');
  const verdict = violations.length > 0 ? 'violation' : decided ? 'linearizable' : 'unknown';
  const judged = violations.map((each) => ({
    id: each.id,
    ...summaryOf(each),
    details: each.details,
    data: each.data,
  }));
  return {
    form,
    model: 'store',
    verdict,
    operations: packed?.count ?? operations.length,
    checks,
    violations: judged,
  };
}

interface RecipeHistory extends FormHistory {
  readonly form: RecipeForm;
}

function isRecipeLines(first: string): boolean {
  return /^\s*\{\s*"type"\s*:\s*"recipe"/.test(first);
}

/** The first line names the recipe, whose record says how to read the others. Throws HistoryFormatError with line and field. */
function parseRecipeLines(text: string): RecipeHistory {
  const lines = text
    .split('\n')
    .flatMap((content, at) => (content.trim() === '' ? [] : [parseLine(at + 1, content)]));
  const [head, ...rest] = lines;
  if (head === undefined) throw new HistoryFormatError(1, 'a recipe', 'an empty file');
  head.oneOf('type', ['recipe']);
  const name = head.oneOf('recipe', recipeNames);
  const form = recipeForms.find(({ recipe }) => recipe === name) as RecipeForm;
  head.refuseOthers(['type', 'recipe', ...form.head]);
  return { form, ...form.read(head, rest) };
}
