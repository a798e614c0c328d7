/**
 * Interprets histories from Jepsen and related tools (Maelstrom, Knossos, elle-cli). They come as a test log
 * (jepsen_log.ts), or as maps in EDN or JSON (jepsen_maps.ts):
 *
 *     INFO  jepsen.util - 3  :invoke  :cas  [1 2]
 *     {:process 3, :type :invoke, :f :cas, :value [1 2]}
 *     {"process": 3, "type": "invoke", "f": "cas", "value": [1, 2]}
 *
 * `ok` means the operation took effect and the value is its result. `fail` means it had no effect. `info`
 * means the outcome is unknown. An operation's `:f` field, such as `:cas`, names its function. The kind
 * of test is inferred from the functions, using the `workloads` table below.
 */
import { compareStrings } from '../../../core/base/bytes.ts';
import {
  asWritten,
  type Edn,
  EdnMap,
  excerptOf,
  identityOf,
  isSet,
  isVector,
  keywordOf,
  textOf,
} from './edn.ts';
import { movesOf, type Tie, type TieOrder } from './event_order.ts';
import type { EventTable } from './event_table.ts';
import { HistoryFormatError } from './file_reading.ts';
import { type JepsenOperation, type JepsenRequest, OperationTable } from './operation_table.ts';
import type {
  ObjectCall,
  ObjectOperation,
  Operation,
  OperationOutcome,
  TransactionStep,
  TextInput,
  TextOperation,
  TextOutput,
  Transaction,
  TransactionValue,
} from './operation.ts';
import type { KvInput, KvOperation, KvOutput } from './registers.ts';

export interface JepsenHistory {
  /** The operations as columns, in the order that the file gives. */
  readonly table: OperationTable;
  /** The operations as objects, which are made on first use. That may throw HistoryFormatError. */
  readonly operations: readonly JepsenOperation[];
  /** False if only responses were recorded, so that call times are unknown. */
  readonly hasCalls: boolean;
  /** False if each process numbers its events separately, so that there is no order across processes. */
  readonly hasTime: boolean;
  readonly lineAt: LineAt;
  /** The times at which several processes get a response and call again. See `withTiesOrdered`. */
  readonly ties?: readonly Tie[];
}

/** Returns the line of the event at a time. Times are positions in the order of events (event_order.ts). */
type LineAt = (ns: number) => number;

/** Pairs the events that a reader has collected. Throws HistoryFormatError. */
export function historyOf(events: EventTable): JepsenHistory {
  const table = new OperationTable(events);
  const { hasCalls, hasTime, lineAt, ties } = table;
  let operations: JepsenOperation[] | undefined;
  return {
    table,
    get operations() {
      return (operations ??= withKeysApart(table.objects(), lineAt));
    },
    hasCalls,
    hasTime,
    lineAt,
    ties,
  };
}

/**
 * Moves the key out of the value for transactions that run on one of several independent groups of registers.
 * In `[7 [[:r :x nil]]]`, the key is 7.
 */
function withKeysApart(operations: JepsenOperation[], lineAt: LineAt): JepsenOperation[] {
  const partsOf = (value: Edn): readonly [Edn, Edn] => value as unknown as readonly [Edn, Edn];
  const isKeyed = ({ input }: JepsenOperation): boolean =>
    isTuple(input) && !isVector(partsOf(input.value)[0]);
  const hasSteps = ({ input }: JepsenOperation): boolean =>
    stepsIn(partsOf(input.value)[1]).some((step) => step.length === 3 && stepKindOf(step[0]) !== undefined);
  if (!operations.every(isKeyed) || !operations.some(hasSteps)) return operations;
  return operations.map((operation) => {
    const { input, outcome } = operation;
    requireSameKey(operation, lineAt);
    const [key, value] = partsOf(input.value);
    const keyed = { ...operation, input: { ...input, key, value } };
    if (outcome.status !== 'ok' || !isVector(outcome.output)) return keyed;
    return { ...keyed, outcome: { status: 'ok', output: outcome.output[1] ?? null } };
  });
}

/** Returns the history with another order of the events that have the same time (event_order.ts). */
export function withTiesOrdered(history: JepsenHistory, order: TieOrder): JepsenHistory {
  const { table, hasCalls, hasTime, lineAt, ties = [] } = history;
  const moves = movesOf(ties, order);
  const origins = new Map([...moves].map(([from, to]) => [to, from]));
  const operations = history.operations.map((each) => {
    const callNs = moves.get(each.callNs) ?? each.callNs;
    const returnNs = each.returnNs === null ? null : (moves.get(each.returnNs) ?? each.returnNs);
    return { ...each, callNs, callSequence: callNs, returnNs, returnSequence: returnNs };
  });
  operations.sort((a, b) => a.callNs - b.callNs);
  return { table, operations, hasCalls, hasTime, lineAt: (ns) => lineAt(origins.get(ns) ?? ns) };
}

// --- workload detection

/**
 * A kind of Jepsen test, recognized by its operation names (`functions`, the `:f` values). `models` lists the
 * models that can check it, and the first is the default.
 */
interface Workload {
  readonly functions: readonly string[];
  readonly models: readonly string[];
  /** A further condition on the history, for workloads that use the same operation names. */
  readonly matches?: (operations: readonly JepsenOperation[]) => boolean;
}

/** A placeholder in `models` that stands for every transaction isolation level. */
export const isolation = 'isolation';

const workloads: readonly Workload[] = [
  {
    functions: ['txn', 'poll', 'send', 'subscribe', 'assign', 'crash', 'debug-topic-partitions'],
    models: ['kafka'],
    matches: hasStep(/^(?:poll|send)$/),
  },
  { functions: ['txn'], models: ['multi-register', isolation], matches: hasStep(/^(?:read|write)$/) },
  { functions: ['txn'], models: ['multi-register'], matches: writesAgain },
  { functions: ['txn'], models: [isolation, 'multi-register', 'long-fork'] },
  {
    functions: ['read', 'write'],
    models: ['multi-register'],
    matches: (all) => hasStep(/^[rw]$/)(all) && (writesAgain(all) || all[0]?.input.key !== undefined),
  },
  {
    functions: ['read', 'write'],
    models: ['long-fork', isolation, 'multi-register'],
    matches: hasStep(/^[rw]$/),
  },
  { functions: ['add', 'read', 'write'], models: ['sequential'], matches: isOfParts },
  { functions: ['read', 'write'], models: ['comments'], matches: isOfAll },
  { functions: ['read'], models: ['bank', 'bank-negative-balances'], matches: isOfAccounts },
  { functions: ['read', 'write', 'cas'], models: ['registers'] },
  { functions: ['get', 'put', 'append'], models: ['texts'] },
  { functions: ['acquire', 'release'], models: ['mutex', 'owned-mutex', 'reentrant-mutex', 'semaphore'] },
  { functions: ['enqueue', 'dequeue'], models: ['unordered-queue', 'fifo-queue', 'total-queue'] },
  { functions: ['enqueue', 'dequeue', 'drain'], models: ['total-queue'] },
  { functions: ['push', 'pop'], models: ['stack'] },
  {
    functions: ['add', 'read'],
    models: ['eventual-counter', 'counter-bounds', 'counter'],
    matches: (all) => isCounted(all) && all.some(isFinal),
  },
  {
    functions: ['add', 'read'],
    models: ['counter-bounds', 'counter', 'eventual-counter', 'set', 'linearizable-set'],
    matches: isCounted,
  },
  {
    functions: ['add', 'read'],
    models: ['set', 'linearizable-set', 'counter-bounds', 'counter', 'eventual-counter'],
  },
  // With removals a missing element may be legitimate, so only a linearizability check applies.
  { functions: ['add', 'read', 'remove', 'contains'], models: ['linearizable-set'] },
  { functions: ['generate'], models: ['unique-ids', 'growing-ids'] },
  { functions: ['transfer', 'read'], models: ['bank', 'bank-negative-balances'] },
  { functions: ['write', 'watch', 'final-watch'], models: ['watch'] },
  { functions: ['echo'], models: ['echo'] },
];

/** The names of all models for Jepsen workloads, excluding isolation levels. */
export const jepsenModels: readonly string[] = [
  ...new Set(workloads.flatMap(({ models }) => models).filter((name) => name !== isolation)),
];

export function stepsIn(value: Edn): readonly (readonly Edn[])[] {
  const isList =
    Array.isArray(value) &&
    value.length > 0 &&
    value.every((step) => Array.isArray(step) && keywordOf(step[0] as Edn) !== null);
  return isList ? (value as readonly (readonly Edn[])[]) : [];
}

function hasStep(pattern: RegExp): (operations: readonly JepsenOperation[]) => boolean {
  return (operations) =>
    operations.some(({ input }) => stepsIn(input.value).some(([own]) => pattern.test(keywordOf(own) ?? '')));
}

/**
 * Whether some register gets the same value twice. A value then no longer identifies its writer, so a search
 * is needed.
 */
function writesAgain(operations: readonly JepsenOperation[]): boolean {
  const written = new Set<string>();
  return operations.some(({ input, outcome }) =>
    stepsIn(input.value).some(([fn, key, value]) => {
      const isDone = keywordOf(fn) === 'w' && outcome.status !== 'fail';
      if (!isDone || key === undefined || value === undefined) return false;
      return written.size === written.add(asWritten([input.key ?? null, key, value])).size;
    }),
  );
}

/** Whether reads return a key's subkeys, newest first: `[3 [nil "3_1" "3_0"]]`. */
function isOfParts(operations: readonly JepsenOperation[]): boolean {
  return operations.some(({ outcome }) => {
    const seen = outcome.status === 'ok' ? outcome.output : null;
    if (!Array.isArray(seen) || seen.length !== 2 || !Array.isArray(seen[1])) return false;
    const [key, parts] = seen as unknown as readonly [Edn, readonly Edn[]];
    return (
      parts.length > 0 && parts.every((part) => part === null || textOf(part).startsWith(`${textOf(key)}_`))
    );
  });
}

/** Whether reads return everything written so far (table rows) instead of one register value. */
function isOfAll(operations: readonly JepsenOperation[]): boolean {
  const isKeyed = operations.every(({ input }) => isTuple(input));
  const own = (value: Edn): Edn => (isKeyed && isVector(value) ? (value[1] ?? null) : value);
  // Do not count a pair as many rows, because it may be one register's `[version value]`.
  const isMany = (value: Edn): boolean => Array.isArray(value) && !(isVector(value) && value.length === 2);
  if (operations.some(({ input }) => input.kind === 'write' && Array.isArray(own(input.value)))) return false;
  return operations.some(
    ({ input, outcome }) =>
      own(input.value) === null && outcome.status === 'ok' && isMany(own(outcome.output)),
  );
}

function isOfAccounts(operations: readonly JepsenOperation[]): boolean {
  return operations.some(({ outcome }) => outcome.status === 'ok' && outcome.output instanceof EdnMap);
}

export function isFinal({ input }: JepsenOperation): boolean {
  return input.isFinal === true;
}

/**
 * Drops the reads that are not final. If the history marks none, as test logs do not, a read counts as final
 * if it is the last operation of its process.
 */
function withFinalReads(operations: readonly JepsenOperation[]): JepsenOperation[] {
  const isMarked = operations.some(isFinal);
  const last = new Map(operations.map((each) => [each.process, each]));
  return operations.filter(
    (each) => each.input.kind !== 'read' || (isMarked ? isFinal(each) : last.get(each.process) === each),
  );
}

/**
 * Distinguishes a counter, which is read as a number, from a set, which is read as a collection. Without a
 * successful read, the adds decide: Jepsen's sets get each element once, and none is negative.
 */
function isCounted(operations: readonly JepsenOperation[]): boolean {
  const reads = operations.filter(({ input, outcome }) => input.kind === 'read' && outcome.status === 'ok');
  if (reads.length > 0)
    return reads.some(({ input, outcome }) => {
      const seen = outcome.status === 'ok' ? outcome.output : null;
      // The response is [key 5] if the request was [key nil].
      const isKeyedRequest = isTuple(input) && (input.value as readonly Edn[])[1] === null;
      const isKeyed = isKeyedRequest && Array.isArray(seen) && seen.length === 2;
      return typeof (isKeyed ? (seen as readonly Edn[])[1] : seen) === 'number';
    });
  const added = operations.filter(({ input }) => input.kind === 'add').map(({ input }) => input.value);
  const isNegative = (value: Edn): boolean => typeof value === 'number' && value < 0;
  return added.some(isNegative) || new Set(added.map(identityOf)).size < added.length;
}

/** Returns the models that can check a history, default first. Throws HistoryFormatError if there is none. */
export function modelsOf(history: JepsenHistory): readonly string[] {
  return knownModels.getOrInsertComputed(history.table, () => findModels(history));
}

/** A check asks several times, and telling transactions apart takes several passes over their steps. */
const knownModels = new WeakMap<OperationTable, readonly string[]>();

function findModels({ operations, lineAt }: JepsenHistory): readonly string[] {
  const functions = new Set(operations.map(({ input }) => input.kind));
  const own = workloads.find(
    (each) =>
      [...functions].every((fn) => each.functions.includes(fn)) && (each.matches?.(operations) ?? true),
  );
  if (own !== undefined) return own.models;
  const known = new Set(workloads.flatMap((each) => each.functions));
  const odd =
    operations.find(({ input }) => !known.has(input.kind)) ?? (operations.at(-1) as JepsenOperation);
  const expected = known.has(odd.input.kind)
    ? 'operations of one workload'
    : `:f of a known workload (${[...known].join(', ')})`;
  throw new HistoryFormatError(lineAt(odd.callNs), expected, [...functions].map((fn) => `:${fn}`).join(', '));
}

// --- conversion to operations

/** The key of the single register in a Jepsen test without keys. */
export const jepsenRegister = 'register';

/**
 * Whether the value is a [key value] tuple (jepsen.independent). For a cas, the second item must be a pair.
 */
export function isTuple({ kind, key, value }: JepsenRequest): boolean {
  return (
    key === undefined && isVector(value) && value.length === 2 && (kind !== 'cas' || Array.isArray(value[1]))
  );
}

/**
 * Converts a history to register operations. A pair has three possible meanings, decided from the whole
 * history:
 *
 *     [key value]        if every request is a pair, including reads: [key nil]
 *     [version value]    as in Jepsen's etcd test, which writes [nil value]
 *     a value            if other vectors are written
 *
 * Throws HistoryFormatError.
 */
export function registersOf({ operations, lineAt }: JepsenHistory): KvOperation[] {
  const isKeyed = operations.every(({ input }) => isTuple(input));
  const own = (value: Edn): Edn => (isKeyed && isVector(value) ? (value[1] ?? null) : value);
  const mayHaveVersions = !operations.some(({ input }) => {
    const written = own(input.value);
    return input.kind === 'write' && isVector(written) && (written.length !== 2 || written[0] !== null);
  });
  return operations.map((operation) => {
    const { input, outcome } = operation;
    const name = isKeyed ? (input.value as readonly Edn[])[0] : input.key;
    const key = name === undefined ? jepsenRegister : identityOf(name);
    const inputOf = (ns: number, value: Edn): KvInput =>
      registerInput(lineAt(ns), input.kind, key, value, mayHaveVersions);
    if (outcome.status !== 'ok')
      return changed(operation, inputOf(operation.callNs, own(input.value)), outcome);
    if (isKeyed) requireSameKey(operation, lineAt);
    const [called, response] = [own(input.value), own(outcome.output)];
    if (input.kind === 'cas' && response === false)
      return changed<KvInput, KvOutput>(operation, inputOf(operation.callNs, called), {
        status: 'ok',
        output: { kind: 'compareAndSwap', succeeded: false },
      });
    // The response fills in what the call left nil, because a client may choose a value late.
    const isReported = (mayHaveVersions && isVector(response) ? (response[1] ?? null) : response) !== null;
    const request = isReported ? inputOf(endOf(operation), response) : inputOf(operation.callNs, called);
    return changed(operation, request, {
      status: 'ok',
      output: registerOutput(request, response, mayHaveVersions),
    });
  });
}

function endOf({ returnNs }: JepsenOperation): number {
  return returnNs ?? Infinity;
}

/**
 * Copies an operation with a new input and outcome. Listing the fields is several times faster than a spread.
 */
function changed<Input, Output>(
  { id, process, client = '', callNs, callSequence, returnNs, returnSequence }: JepsenOperation,
  input: Input,
  outcome: OperationOutcome<Output>,
): Operation<Input, Output> {
  return { id, process, client, input, callNs, callSequence, returnNs, returnSequence, outcome };
}

/** Throws HistoryFormatError if the response to a [key value] request names another key. */
function requireSameKey(operation: JepsenOperation, lineAt: LineAt): void {
  const { input, outcome } = operation;
  const [name = null] = input.value as readonly Edn[];
  if (outcome.status !== 'ok' || name === null || !isVector(outcome.output)) return;
  const key = identityOf(name);
  if (identityOf(outcome.output[0] ?? null) === key) return;
  const found = `${excerptOf(outcome.output)}. Its call is in line ${lineAt(operation.callNs)}`;
  throw new HistoryFormatError(lineAt(endOf(operation)), `a response for key ${key}`, found);
}

function registerValue(value: Edn, mayHaveVersions: boolean): string | null {
  const own = mayHaveVersions && isVector(value) ? (value[1] ?? null) : value;
  return own === null ? null : identityOf(own);
}

function registerInput(line: number, f: string, key: string, value: Edn, mayHaveVersions: boolean): KvInput {
  if (f === 'read') return { kind: 'get', key };
  if (f === 'write') {
    const written = registerValue(value, mayHaveVersions);
    if (written === null) throw new HistoryFormatError(line, 'a value to write', 'nil');
    return { kind: 'put', key, value: written };
  }
  const pair = mayHaveVersions && isVector(value) && isVector(value[1]) ? value[1] : value;
  if (!isVector(pair) || pair.length !== 2)
    throw new HistoryFormatError(line, ':value [OLD NEW]', excerptOf(value));
  const [old, next] = pair as readonly [Edn, Edn];
  if (next === null) throw new HistoryFormatError(line, 'a value to write', 'nil');
  return {
    kind: 'compareAndSwap',
    key,
    expected: { value: registerValue(old, false) },
    value: identityOf(next),
  };
}

/**
 * Converts a register operation's response. If it is a `[version value]` pair, the version becomes the
 * output's revision.
 */
function registerOutput({ kind }: KvInput, seen: Edn, mayHaveVersions: boolean): KvOutput {
  const [version, rest] = mayHaveVersions && isVector(seen) ? seen : [];
  if (kind === 'get') {
    const versions = typeof version === 'number' ? { modRevision: version, revision: version } : {};
    return { kind, value: registerValue(seen, mayHaveVersions), ...versions };
  }
  // A cas result [old new] is not a [version value] pair.
  const isReported = typeof version === 'number' && (kind === 'put' || isVector(rest));
  const revisionField = isReported ? { revision: version } : {};
  return kind === 'compareAndSwap'
    ? { kind, succeeded: true, ...revisionField }
    : { kind: 'put', ...revisionField };
}

/** Formats a register operation in Jepsen's notation: `:cas [1 2]`, `:read [x 3]`. */
export function formatRegisterCall(input: KvInput, output: KvOutput | undefined): string {
  const keyed = (value: string): string => (input.key === jepsenRegister ? value : `[${input.key} ${value}]`);
  const isRefused = output?.kind === 'compareAndSwap' && !output.succeeded;
  if (input.kind === 'put') return `:write ${keyed(input.value)}`;
  if (input.kind === 'compareAndSwap' && 'value' in input.expected)
    return `:cas ${keyed(`[${input.expected.value ?? 'nil'} ${input.value}]`)}${isRefused ? ' = false' : ''}`;
  return `:read ${keyed(output?.kind === 'get' ? (output.value ?? 'nil') : 'nil')}`;
}

/**
 * Converts a history to operations on appendable strings, as in Porcupine's logs. Throws HistoryFormatError.
 */
export function textsOf({ operations, lineAt }: JepsenHistory): TextOperation[] {
  // If all keys are strings, they are unambiguous without quotes.
  const areTexts = operations.every(({ input: { key } }) => key instanceof Object && 'text' in key);
  const written = { status: 'ok', output: null } as const;
  return operations.map((operation) => {
    const { input, outcome } = operation;
    const kind = input.kind as TextInput['kind'];
    const key = (areTexts ? textOf : identityOf)(input.key ?? jepsenRegister);
    if (kind !== 'get' && input.value === null)
      throw new HistoryFormatError(lineAt(operation.callNs), `a string to ${kind}`, 'nil');
    const request = { kind, key, value: kind === 'get' ? '' : textOf(input.value) };
    if (outcome.status !== 'ok') return changed<TextInput, TextOutput>(operation, request, outcome);
    if (kind !== 'get') return changed(operation, request, written);
    const output = outcome.output === null ? '' : textOf(outcome.output);
    return changed(operation, request, { status: 'ok', output });
  });
}

const stepKinds = new Map<string | null, TransactionStep['kind']>([
  ['append', 'append'],
  ['w', 'write'],
  ['write', 'write'],
  ['r', 'read'],
  ['read', 'read'],
]);

export function stepKindOf(fn: Edn | undefined): TransactionStep['kind'] | undefined {
  return stepKinds.get(keywordOf(fn));
}

/**
 * Converts a history to transactions on lists (`:append` and `:r` steps) or on registers (`:w` and `:r`
 * steps). Throws HistoryFormatError.
 */
export function transactionsOf({ operations, hasCalls, lineAt }: JepsenHistory): Transaction[] {
  const convert = (operation: JepsenOperation): Transaction => {
    const { input, outcome, callNs, returnNs } = operation;
    const request = { kind: 'txn', steps: stepsOf(lineAt(callNs), input.value, input.key) } as const;
    const timed = hasCalls ? operation : { ...operation, returnNs: null, returnSequence: null };
    if (outcome.status !== 'ok')
      return changed<typeof request, readonly TransactionStep[]>(timed, request, outcome);
    const line = lineAt(returnNs ?? callNs);
    const output = hasCalls ? stepsOf(line, outcome.output, input.key) : request.steps;
    return changed(timed, request, { status: 'ok', output });
  };
  return operations.map((each) => Object.assign(convert(each), { line: lineAt(each.callNs) }));
}

function stepsOf(line: number, value: Edn, group: Edn | undefined): TransactionStep[] {
  const fail = (found: Edn): never => {
    throw new HistoryFormatError(
      line,
      ':value [[:append KEY VALUE] [:w KEY VALUE] [:r KEY nil] ...]',
      excerptOf(found),
    );
  };
  if (!Array.isArray(value)) return fail(value);
  return (value as readonly Edn[]).map((step): TransactionStep => {
    if (!Array.isArray(step) || step.length < 2 || step.length > 3) return fail(step);
    const [fn, key, own = null] = step as readonly Edn[];
    const kind = stepKindOf(fn);
    if (kind === undefined || key === undefined || (kind !== 'read' && own === null)) return fail(step);
    const name = identityOf(group === undefined ? key : [group, key]);
    return kind === 'read' && Array.isArray(own)
      ? { kind, key: name, value: listOf(own as readonly Edn[]) }
      : { kind, key: name, value: isAtom(own) ? own : identityOf(own) };
  });
}

function isAtom(value: Edn): value is TransactionValue {
  return value === null || typeof value !== 'object';
}

/**
 * Converts an EDN list to transaction values. It returns the same array if possible, because histories
 * contain many reads of long lists.
 */
function listOf(values: readonly Edn[]): readonly TransactionValue[] {
  return values.every(isAtom) ? values : values.map((each) => (isAtom(each) ? each : identityOf(each)));
}

/**
 * Matches strings that could be mistaken for a keyword, a quoted string or a long integer. They keep their
 * quotes when converted to plain data.
 */
const ambiguousString = /^[:"]|^-?\d{16,}$/;

/** Converts EDN to plain data. Sets become arrays. Nested sets are sorted so that equal sets stay equal. */
function plainOf(value: Edn, isWithin = false): unknown {
  if (value === null || typeof value !== 'object') return value;
  if ('text' in value) return ambiguousString.test(value.text) ? identityOf(value) : value.text;
  if (value instanceof EdnMap)
    return new Map(value.entries().map(([key, each]) => [key, plainOf(each, true)]));
  const ordered =
    isWithin && isSet(value) ? value.toSorted((a, b) => compareStrings(identityOf(a), identityOf(b))) : value;
  return ordered.map((each) => plainOf(each, true));
}

/**
 * Whether an operation with this name (`:f`) inserts one value into a collection. A counter's `add` does not
 * count, because its response may be the new total.
 */
export function puts(fn: string, model: string): boolean {
  return fn === 'enqueue' || fn === 'push' || (fn === 'add' && model.endsWith('set'));
}

/**
 * Converts a history to generic object operations. If all requests and responses are [key value] tuples, each
 * key is a separate object. Throws HistoryFormatError.
 */
export function callsOf({ operations: all, lineAt }: JepsenHistory, model: string): ObjectOperation[] {
  // Maelstrom's counters are the only workload whose checker ignores the earlier reads.
  const operations = model === 'eventual-counter' ? withFinalReads(all) : all;
  const isKeyed =
    operations.every(
      ({ input, outcome }) =>
        isTuple(input) &&
        (outcome.status !== 'ok' || (Array.isArray(outcome.output) && outcome.output.length === 2)),
    ) && operations.some(({ input }) => (input.value as readonly Edn[])[1] === null);
  const parted = (value: Edn): readonly [Edn | undefined, Edn] =>
    isKeyed ? (value as unknown as [Edn, Edn]) : [undefined, value];
  return operations.map((operation) => {
    const { input, outcome, client = '' } = operation;
    if (isKeyed) requireSameKey(operation, lineAt);
    const [tuple, called] = parted(input.value);
    const response = outcome.status === 'ok' ? parted(outcome.output)[1] : null;
    const isPut = puts(input.kind, model);
    const isFilledIn = isPut && response !== null && typeof response !== 'boolean';
    const key = input.key ?? tuple;
    const call: ObjectCall = {
      f: input.kind,
      value: plainOf(isFilledIn ? response : called, isPut),
      by: client,
      ...(key === undefined ? {} : { key: identityOf(key) }),
    };
    if (outcome.status !== 'ok') return changed(operation, call, outcome);
    const isOne = input.kind !== 'read' && input.kind !== 'drain';
    return changed(operation, call, { status: 'ok', output: plainOf(response, isOne) });
  });
}

/** Formats an operation in Jepsen's notation: `:dequeue 3`, `:acquire`. */
export function formatCall({ f, value, key }: ObjectCall, output: unknown): string {
  const shown = output ?? value ?? null;
  const formatted = asWritten(ednOf(shown));
  if (key !== undefined) return `:${f} [${key} ${formatted}]`;
  return shown === null ? `:${f}` : `:${f} ${formatted}`;
}

/** Converts plain data back to EDN. */
export function ednOf(value: unknown): Edn {
  if (typeof value === 'string') return ambiguousString.test(value) ? value : { text: value };
  if (Array.isArray(value)) return value.map(ednOf);
  if (value instanceof Map)
    return new EdnMap(
      [...(value as ReadonlyMap<string, unknown>)].flatMap(([key, each]) => [key, ednOf(each)]),
    );
  return value as Edn;
}
