/**
 * Decides what each response of a Jepsen history means, and refuses a history that contradicts itself. Its
 * recorder is then broken: a checker would believe either the call or the response, and its verdict would be
 * about operations that no client issued.
 *
 * The clients of Jepsen, Maelstrom and Porcupine answer a call that has no result with the call's own value,
 * and log a refusal as `:fail`. Other clients log what their store returned, such as `"OK"` or false. Each
 * reading of such a value is an assumption, which the verdict names.
 */
import { msg, type StructuredMessage } from '../../base/message.ts';
import { asWritten, type Edn, EdnMap, excerptOf, identityOf, isVector, keywordOf, textOf } from './edn.ts';
import { HistoryFormatError, shortened } from './file_reading.ts';
import { isTuple, type JepsenHistory, puts, stepKindOf, stepsIn } from './jepsen.ts';
import type { JepsenOperation, JepsenRequest } from './operation_table.ts';

/** The ways to read a response that does not repeat its call. */
const readings = {
  success: (fields) =>
    msg('assumed/success', 'every :{f} that returns {value} succeeded (first in line {line})', fields),
  refusedSwap: (fields) =>
    msg(
      'assumed/refused-swap',
      'every :{f} that returns {value} found another value, and wrote nothing (first in line {line})',
      fields,
    ),
  unchangedSet: (fields) =>
    msg(
      'assumed/unchanged-set',
      'every :{f} that returns {value} found the set as it would leave it (first in line {line})',
      fields,
    ),
  refused: (fields) =>
    msg(
      'assumed/refused',
      'every :{f} that returns {value} was not possible, and had no effect (first in line {line})',
      fields,
    ),
  empty: (fields) =>
    msg('assumed/empty', 'every :{f} that returns {value} found no item (first in line {line})', fields),
  token: (fields) =>
    msg('assumed/token', 'every :{f} returns a fencing token, such as {value} in line {line}', fields),
  total: (fields) =>
    msg('assumed/total', 'every :{f} returns the new count, such as {value} in line {line}', fields),
} satisfies Record<string, (fields: { f: string; value: string; line: number }) => StructuredMessage>;

type Reading = keyof typeof readings;

/** By function: the meaning of false. For any other function it is unclear. */
const readingsOfFalse = new Map<string, Reading>([
  ['cas', 'refusedSwap'],
  ['remove', 'unchangedSet'],
  ['acquire', 'refused'],
  ['release', 'refused'],
  ['transfer', 'refused'],
]);

/** The functions whose response repeats the argument, if it has a value at all. */
const echoing = new Set(['write', 'cas', 'put', 'append', 'remove', 'transfer']);

/**
 * Returns the history with every plain acknowledgement in Jepsen's own form, and the assumptions that this
 * took. Throws HistoryFormatError if only some calls name a key, or if a response is unclear or has other
 * arguments than its call. operation_table.ts has compared their functions and their `:key` fields.
 */
export function readResponses(
  history: JepsenHistory,
  model: string,
): { readonly history: JepsenHistory; readonly assumptions: readonly StructuredMessage[] } {
  const { lineAt } = history;
  requireKeysThroughout(history, model);
  const isKeyed = history.operations.every(({ input }) => isTuple(input));
  const assumptions = new Map<string, StructuredMessage>();
  const operations = history.operations.map((operation): JepsenOperation => {
    const { input, outcome, callNs, returnNs } = operation;
    if (outcome.status !== 'ok') return operation;
    const { kind: f, value } = input;
    const { output } = outcome;
    const line = lineAt(returnNs ?? callNs);
    const key = isKeyed && isPair(value) ? value[0] : undefined;
    const called = isKeyed && isPair(value) ? value[1] : value;
    const result = key !== undefined && isPair(output) && fits(key, output[0]) ? output[1] : output;
    // The conversion to the model's operations reports a response for another key.
    const isForOtherKey = key !== undefined && result === output && isPair(output);
    const reading = isForOtherKey ? null : readingOf(f, called, result, model);
    if (reading === 'unclear') {
      const expected = `the value of the :${f} in line ${lineAt(callNs)}, nil, true or :ok`;
      throw new HistoryFormatError(
        line,
        expected,
        `${excerptOf(output)}. If it had no effect, log :type :fail`,
      );
    }
    if (reading !== null && !assumptions.has(`${f} ${reading}`))
      assumptions.set(`${f} ${reading}`, readings[reading]({ f, value: shortened(asWritten(result)), line }));
    const isEchoing = echoing.has(f) || puts(f, model);
    if (reading !== null || (result === null && (isEchoing || hasStatus(f, model)))) {
      const isDone = reading === 'success' || reading === null;
      const own = isDone ? null : result;
      const usual = isDone && isEchoing ? value : key === undefined ? own : [key, own];
      return { ...operation, outcome: { status: 'ok', output: usual } };
    }
    const expected = output === value ? null : findMismatch(input, output, model, isKeyed);
    if (expected === null) return operation;
    throw new HistoryFormatError(
      line,
      `${expected} of its call in line ${lineAt(callNs)}, ${excerptOf(value)}`,
      excerptOf(output),
    );
  });
  return { history: { ...history, operations }, assumptions: [...assumptions.values()] };
}

/** Whether a function's response need not repeat its argument, and says at most how the call went. */
function hasStatus(f: string, model: string): boolean {
  return f === 'acquire' || f === 'release' || (f === 'add' && model.includes('counter'));
}

/**
 * Returns how to read a result, or null if it is the call's own value or data. Both are without their key.
 */
function readingOf(f: string, called: Edn, result: Edn, model: string): Reading | 'unclear' | null {
  if (result === null) return f === 'dequeue' || f === 'pop' ? 'empty' : null;
  const isEchoing = echoing.has(f) || puts(f, model);
  if ((!isEchoing && !hasStatus(f, model)) || result === called) return null;
  if (isEchoing && called !== null && fits(called, result)) return null;
  if (typeof result === 'boolean') {
    if (isEchoing && typeof called === 'boolean') return null;
    if (result) return 'success';
    return (f === 'add' && isEchoing ? 'unchangedSet' : readingsOfFalse.get(f)) ?? 'unclear';
  }
  const word = keywordOf(result)?.toLowerCase();
  const isAcknowledgement = word === 'ok' || (word === '' && model === 'texts');
  // A call of nil leaves its value to the response.
  if (isEchoing) return isAcknowledgement && called !== null ? 'success' : null;
  if (identityOf(result) === identityOf(called)) return null;
  if (typeof result === 'number' && model === 'counter') return 'total';
  if (typeof result === 'number' && f === 'acquire' && model.endsWith('mutex')) return 'token';
  // A number in a string is the model's to refuse. Any other word may well name an error.
  if (word !== undefined && !isAcknowledgement) return /^-?[\d.]+$/.test(word) ? null : 'unclear';
  return 'success';
}

/** The functions whose value may be a list of steps. */
const stepping = new Set(['txn', 'read', 'write', 'send', 'poll']);

/** The models whose values are data, even if they look like steps. */
const stepless = new Set(['registers', 'comments', 'sequential', 'watch', 'set', 'linearizable-set']);

/** Returns the part of the call that the response contradicts, or null. */
function findMismatch(call: JepsenRequest, output: Edn, model: string, isKeyed: boolean): string | null {
  const { kind, value } = call;
  const steps = stepping.has(kind) && !stepless.has(model) ? stepsIn(value) : [];
  if (steps.length > 0) return fitsSteps(steps, output, model) ? null : 'every step';
  if (!echoing.has(kind) && !puts(kind, model)) return null;
  if (model === 'texts') return value === null || textOf(value) === textOf(output) ? null : 'the value';
  if (fitsArgument(value, output, model)) return null;
  if (!isKeyed || !isPair(value) || !isPair(output)) return 'the value';
  // The conversion to the model's operations reports another key.
  if (!fits(value[0], output[0])) return model === 'registers' ? null : 'the key';
  return fitsArgument(value[1], output[1], model) ? null : 'the value';
}

function fitsArgument(called: Edn, output: Edn, model: string): boolean {
  if (output === null || fits(called, output)) return true;
  // A register may add its version: `[version value]`.
  const mayBeVersion = model === 'registers' && isPair(output) && typeof (output[0] ?? 0) === 'number';
  return mayBeVersion && (output[1] === null || fits(called, output[1]));
}

/** Whether a response repeats a value. It may fill in what the call left nil, and add fields to a map. */
function fits(called: Edn, output: Edn): boolean {
  if (called === null || called === output) return true;
  if (isVector(called) && isVector(output))
    return called.length === output.length && called.every((item, at) => fits(item, output[at] as Edn));
  if (called instanceof EdnMap && output instanceof EdnMap) {
    const found = new Map(output.entries());
    return called.entries().every(([name, item]) => fits(item, found.get(name) ?? null));
  }
  return identityOf(called) === identityOf(output);
}

function fitsSteps(steps: readonly (readonly Edn[])[], output: Edn, model: string): boolean {
  // The conversion to the model's operations reports a response that is no list of steps.
  if (!Array.isArray(output)) return true;
  const found = output as readonly Edn[];
  if (!found.every((step) => Array.isArray(step))) return true;
  const answers = found as readonly (readonly Edn[])[];
  if (answers.length !== steps.length) return false;
  if (steps.every((step, at) => fitsStep(step, answers[at] as readonly Edn[]))) return true;
  // Reads alone have the same results in any order.
  const keysOf = (all: readonly (readonly Edn[])[]): string =>
    identityOf(all.map(([, key = null]) => identityOf(key)).sort((a, b) => Number(a > b) - Number(a < b)));
  const areReads = [...steps, ...answers].every(([fn]) => stepKindOf(fn) === 'read');
  return model !== 'kafka' && areReads && keysOf(steps) === keysOf(answers);
}

function fitsStep(step: readonly Edn[], answer: readonly Edn[]): boolean {
  const name = stepKindOf(step[0]) ?? keywordOf(step[0]);
  // Some histories, such as elle-cli's examples, call with `[:r x]` for any step on x.
  const isPlaceholder = name === 'read' && step.length === 2;
  if (!isPlaceholder && name !== (stepKindOf(answer[0]) ?? keywordOf(answer[0]))) return false;
  if (name === 'poll') return true;
  if (!fits(step[1] ?? null, answer[1] ?? null)) return false;
  const [value, found] = [step[2] ?? null, answer[2] ?? null];
  // Kafka answers a send with `[offset value]`.
  return name === 'read' || fits(value, found) || (name === 'send' && isPair(found) && fits(value, found[1]));
}

function isPair(value: Edn): value is readonly [Edn, Edn] {
  return isVector(value) && value.length === 2;
}

const isName = (value: Edn): boolean => value !== null && (typeof value !== 'object' || 'text' in value);

/** Refuses a history in which some calls name a key and others do not, as it would become one object. */
function requireKeysThroughout({ operations, lineAt }: JepsenHistory, model: string): void {
  const refuse = (odd: JepsenOperation, form: string, keyed: JepsenOperation, found: string): never => {
    const expected = `${form}, as in line ${lineAt(keyed.callNs)}, because every call or none must name a key`;
    throw new HistoryFormatError(lineAt(odd.callNs), expected, found);
  };
  const withField = operations.find(({ input }) => (input.key ?? null) !== null);
  if (withField !== undefined) {
    const odd = operations.find(({ input }) => input.key === undefined);
    if (odd !== undefined) refuse(odd, 'a :key', withField, 'none');
    return;
  }
  const odd = operations.find(({ input }) => !isTuple(input));
  if (odd === undefined || model === 'kafka' || model === 'echo') return;
  const keyed =
    operations.find(isSurelyKeyed) ?? (model === 'registers' ? findKeyedWrite(operations) : undefined);
  const form = odd.input.kind === 'cas' ? ':value [KEY [OLD NEW]]' : ':value [KEY VALUE]';
  if (keyed !== undefined) refuse(odd, form, keyed, excerptOf(odd.input.value));
}

/** The functions that take no argument. */
const taking = new Set(['read', 'dequeue', 'pop', 'drain', 'acquire', 'release', 'generate']);

/** Whether a call is `[key nil]` of a function that takes no argument, or a swap of `[key [old new]]`. */
function isSurelyKeyed({ input: { kind, value } }: JepsenOperation): boolean {
  if (!isPair(value) || !isName(value[0])) return false;
  if (kind === 'cas') return isPair(value[1]);
  return taking.has(kind) && (isPair(value[1]) ? value[1].every((item) => item === null) : value[1] === null);
}

/**
 * A register may hold pairs. Returns a write of `[key value]` that a read shows to be no such pair: the read
 * asks for the key, or returns the value alone.
 */
function findKeyedWrite(operations: readonly JepsenOperation[]): JepsenOperation | undefined {
  const byKey = new Map<string, JepsenOperation>();
  const byValue = new Map<string, JepsenOperation>();
  let areAllPairs = true;
  for (const operation of operations) {
    const { kind, value } = operation.input;
    if (kind !== 'write') continue;
    if (isPair(value) && isName(value[0])) {
      byKey.getOrInsert(identityOf(value[0]), operation);
      byValue.getOrInsert(identityOf(value[1]), operation);
    } else areAllPairs = false;
  }
  if (byKey.size === 0 || !areAllPairs) return undefined;
  for (const { input, outcome } of operations) {
    if (input.kind !== 'read') continue;
    // A register may start at 0.
    const output = outcome.status === 'ok' && outcome.output !== 0 ? outcome.output : null;
    const write =
      (isName(input.value) ? byKey.get(identityOf(input.value)) : undefined) ??
      (isName(output) ? byValue.get(identityOf(output)) : undefined);
    if (write !== undefined) return write;
  }
  return undefined;
}
