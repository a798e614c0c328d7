/**
 * Histories of Jepsen and its kin (Maelstrom, Knossos, elle-cli): who asked what, and what became of it. They come as the log of a test, as EDN
 * maps or as JSON.
 *
 *     INFO  jepsen.util - 3  :invoke  :cas  [1 2]
 *     {:process 3, :type :invoke, :f :cas, :value [1 2]}
 *     {"process": 3, "type": "invoke", "f": "cas", "value": [1, 2]}
 *
 * `ok` means that it happened, and the value is what was seen; `fail` says only that it did not happen; `info` that nobody knows. What a history
 * is about is told by its verbs (`:f`), each workload being one record of the table below.
 */
import { compareStrings } from '../../../core/base/bytes.ts';
import { asWritten, type Edn, identityOf, isSet, isVector, parseEdnStart, textOf, visitEdn } from './edn.ts';
import { excerpt, HistoryFormatError, LogPairing } from './file_reading.ts';
import {
  type Call,
  type ObjectOperation,
  type Operation,
  type Outcome,
  type Step,
  type TextInput,
  type TextOperation,
  type Transaction,
  type Value,
  watchWentBack,
} from './operation.ts';
import type { KvInput, KvOperation, KvOutput } from './registers.ts';

interface Asked {
  /** `:f`, without its colon. */
  readonly kind: string;
  /** Undefined: the value has the key in it, or there is but one object. */
  readonly key: Edn | undefined;
  readonly value: Edn;
  /** Asked when all had come to rest: before that, Maelstrom's sets and counters may be behind. */
  readonly isFinal?: boolean;
}

type JepsenOperation = Operation<Asked, Edn>;

export interface JepsenHistory {
  readonly operations: readonly JepsenOperation[];
  /** Else only answers were written down: nobody knows when they were called. */
  readonly hasCalls: boolean;
  /** Some examples count each process by itself, and tell nothing of the time between them. */
  readonly hasTime: boolean;
}

// --- the forms

const types = ['invoke', 'ok', 'fail', 'info'];

/** Told now and then how far a long history has been read. What it throws ends the reading. */
export type OnProgress = (line: number) => void;
const eventsPerProgress = 4096;

/** Above the processes of any test. */
const firstNamed = 1_000_000_000;

/** Joins calls and answers, whatever form they were written in. */
class Events {
  private readonly pairing = new LogPairing<Asked, Edn>();
  private readonly anonymous: { readonly kind: string; readonly process: number }[] = [];
  /** Processes that have a name in place of a number, as Knossos allows. */
  private readonly named = new Map<string, number>();
  private processes = 0;
  private hasCalls = false;
  private count = 0;
  private readonly onProgress: OnProgress | undefined;

  constructor(onProgress: OnProgress | undefined) {
    this.onProgress = onProgress;
  }

  add(line: number, process: Edn, type: string, asked: Asked, reason: string): void {
    if (++this.count % eventsPerProgress === 0) this.onProgress?.(line);
    const { kind, value } = asked;
    const isCall = type === 'invoke';
    if (isCall) this.hasCalls = true;
    const who = process === null ? this.processOf(kind, isCall) : this.numberOf(process, type);
    if (who === null) return;
    // Examples of transactions may do without calls.
    if (isCall || (!this.hasCalls && kind === 'txn')) this.pairing.call(line, who, asked);
    if (isCall) return;
    const outcome: Outcome<Edn> =
      type === 'ok' ? { status: 'ok', output: value } : { status: type === 'fail' ? 'fail' : 'unknown' };
    // That error is what the watch saw.
    const isSeen = kind.endsWith('watch') && reason.includes(watchWentBack.slice(1));
    this.pairing.answer(line, who, kind, isSeen ? { status: 'ok', output: watchWentBack } : outcome);
  }

  /** Null: it is no client, but only tells what it does, as a nemesis. */
  private numberOf(process: Edn, type: string): number | null {
    if (typeof process === 'number') return process;
    const { named } = this;
    const name = identityOf(process);
    if (!named.has(name) && type !== 'info') named.set(name, firstNamed + named.size);
    return named.get(name) ?? null;
  }

  /** Examples leave out the process: an answer is that of the first open call of its kind. */
  private processOf(kind: string, isCall: boolean): number {
    const at = isCall ? -1 : this.anonymous.findIndex((each) => each.kind === kind);
    if (at >= 0) return (this.anonymous.splice(at, 1)[0] as { process: number }).process;
    const process = this.processes++;
    if (isCall) this.anonymous.push({ kind, process });
    return process;
  }

  finish(hasTime: boolean): JepsenHistory {
    const names = [...this.named.keys()];
    const operations = this.pairing.finish().map((each) => {
      const name = each.process < firstNamed ? undefined : names[each.process - firstNamed];
      return name === undefined ? each : { ...each, client: `process ${name}` };
    });
    return { operations: withKeysApart(operations), hasCalls: this.hasCalls, hasTime };
  }
}

/** Transactions on several groups of registers name their group first, `[7 [[:r :x nil]]]`: that is their key. */
function withKeysApart(operations: JepsenOperation[]): JepsenOperation[] {
  const partsOf = (value: Edn): readonly [Edn, Edn] => value as unknown as readonly [Edn, Edn];
  const isKeyed = ({ input }: JepsenOperation): boolean =>
    isTuple(input) && !isVector(partsOf(input.value)[0]);
  const hasSteps = ({ input }: JepsenOperation): boolean =>
    stepsIn(partsOf(input.value)[1]).some((step) => step.length === 3 && stepKindOf(step[0]) !== undefined);
  if (!operations.every(isKeyed) || !operations.some(hasSteps)) return operations;
  return operations.map((operation) => {
    const { input, outcome } = operation;
    requireSameKey(operation);
    const [key, value] = partsOf(input.value);
    const keyed = { ...operation, input: { ...input, key, value } };
    if (outcome.status !== 'ok' || !isVector(outcome.output)) return keyed;
    return { ...keyed, outcome: { status: 'ok', output: outcome.output[1] ?? null } };
  });
}

/**
 * What stands before an event, by Jepsen's age and where it wrote to; in `history.txt` nothing does.
 *
 *     INFO  jepsen.util - 0 :invoke :read nil
 *     INFO [2022-03-01 12:00:00,123] jepsen worker 0 - jepsen.util 0 :invoke :read nil
 *     2026-03-01 12:00:00,123{GMT} INFO [jepsen worker 0] jepsen.print: 0 :invoke :read nil
 */
const head = /^(?:.*?\bjepsen\.(?:util|print)(?: -|:)?\s+)?/;
const eventLine = /^(\d+)\s+:(\w+)\s+:([\w-]+)\s+(\S[^\n]*)$/;
const eventStart = /^\d+(?:\s+:|\s*$)/;
const brokenEvent = /^\d+\t:/;
const nemesis = /^:nemesis\s/;
const level = /^(?:\S+ \S+\s+)?(?:TRACE|DEBUG|INFO|WARN|ERROR|FATAL)\s/;
const logger = /\s[\w.-]+(?: -|:)(?:\s|$)/;

/** Whether a line is of a log that Jepsen writes, or of its `history.txt`. */
export function isJepsenLog(line: string): boolean {
  return (
    (level.test(line) && /\bjepsen\b/.test(line)) || /^(?:\d+|:nemesis)\s+:(?:invoke|info)\s+:/.test(line)
  );
}

/** Reads the log of a test, one event per line. What others logged is passed over. Throws HistoryFormatError. */
export function readJepsenLog(text: string, onProgress?: OnProgress): JepsenHistory {
  const events = new Events(onProgress);
  let isOthers = false;
  text.split('\n').forEach((content, index) => {
    if (content.trim() === '') return;
    const line = index + 1;
    const said = content.replace(head, '');
    const match = eventLine.exec(said);
    if (match === null) {
      // Others may go on for lines, with maps and traces.
      if (level.test(content))
        isOthers = said === content ? logger.test(content) : said.trim() !== '' && !eventStart.test(said);
      if (nemesis.test(said) || (isOthers && !brokenEvent.test(said))) return;
    }
    const [, process, type = '', kind = '', argument = ''] = match ?? [];
    if (!types.includes(type)) {
      throw new HistoryFormatError(
        line,
        '"INFO  jepsen.util - PROCESS :invoke|:ok|:fail|:info :read|:write|... VALUE"',
        excerpt(content),
      );
    }
    // Behind the value there may be a reason, in any words and over any number of lines.
    const { value, rest } = parseEdnStart(line, argument);
    if (rest !== '' && type === 'invoke')
      throw new HistoryFormatError(line, 'the end of the line', excerpt(rest));
    isOthers = rest !== '';
    events.add(line, Number(process), type, { kind: kindOf(kind), key: undefined, value }, rest);
  });
  return events.finish(true);
}

/** A keyword of EDN, or the text that stands for it in JSON. */
function wordOf(value: Edn | undefined): string | null {
  if (typeof value === 'string') return value.startsWith(':') ? value.slice(1) : value;
  return value !== null && typeof value === 'object' && 'text' in value ? value.text : null;
}

/** What Maelstrom spreads is a set that grows. Some suites have a verb for their last read. */
function kindOf(verb: string): string {
  return verb === 'broadcast' ? 'add' : verb === 'final-read' ? 'read' : verb;
}

/** Reads maps of events, in EDN or in JSON. What the nemesis did is left out. Throws HistoryFormatError. */
export function readJepsenMaps(text: string, isJson: boolean, onProgress?: OnProgress): JepsenHistory {
  const events = new Events(onProgress);
  const indexes = new Set<Edn>();
  let isRepeated = false;
  const read = (found: Edn, line: number): void => {
    const map: ReadonlyMap<string, Edn> = found instanceof Map ? found : new Map<string, Edn>();
    const [process = null, type, index] = [map.get(':process'), wordOf(map.get(':type')), map.get(':index')];
    if (wordOf(process) === 'nemesis') return;
    // Elle's examples do without `:f :txn`.
    const kind = kindOf(wordOf(map.get(':f')) ?? 'txn');
    if (type === null || !types.includes(type))
      throw new HistoryFormatError(
        line,
        ':process N, :type :invoke, :ok, :fail or :info, and :f',
        excerpt(asWritten(found)),
      );
    if (type === 'invoke' && index !== undefined) isRepeated ||= indexes.size === indexes.add(index).size;
    const asked = { kind, key: map.get(':key'), value: map.get(':value') ?? null };
    const reason = asWritten(map.get(':error') ?? '');
    events.add(
      line,
      process,
      type,
      map.get(':final?') === true ? { ...asked, isFinal: true } : asked,
      reason,
    );
  };
  visitEdn(text, read, isJson);
  return events.finish(!isRepeated);
}

// --- what a history is about

/** Names of models, the first of which is the one that suits unless told. */
interface Workload {
  readonly verbs: readonly string[];
  readonly models: readonly string[];
  /** Where the verbs alone don't tell. */
  readonly isIt?: (operations: readonly JepsenOperation[]) => boolean;
}

/** Stands for all isolation levels. */
export const isolation = 'isolation';

const workloads: readonly Workload[] = [
  {
    verbs: ['txn', 'poll', 'send', 'subscribe', 'assign', 'crash', 'debug-topic-partitions'],
    models: ['kafka'],
    isIt: hasStep(/^(?:poll|send)$/),
  },
  { verbs: ['txn'], models: ['multi-register', isolation], isIt: hasStep(/^(?:read|write)$/) },
  { verbs: ['txn'], models: ['multi-register'], isIt: writesAgain },
  { verbs: ['txn'], models: [isolation, 'multi-register', 'long-fork'] },
  {
    verbs: ['read', 'write'],
    models: ['multi-register'],
    isIt: (all) => hasStep(/^[rw]$/)(all) && (writesAgain(all) || all[0]?.input.key !== undefined),
  },
  { verbs: ['read', 'write'], models: ['long-fork', isolation, 'multi-register'], isIt: hasStep(/^[rw]$/) },
  { verbs: ['add', 'read', 'write'], models: ['sequential'], isIt: isOfParts },
  { verbs: ['read', 'write'], models: ['comments'], isIt: isOfAll },
  { verbs: ['read'], models: ['bank'], isIt: isOfAccounts },
  { verbs: ['read', 'write', 'cas'], models: ['registers'] },
  { verbs: ['get', 'put', 'append'], models: ['texts'] },
  { verbs: ['acquire', 'release'], models: ['mutex', 'owned-mutex', 'reentrant-mutex', 'semaphore'] },
  { verbs: ['enqueue', 'dequeue'], models: ['unordered-queue', 'fifo-queue', 'total-queue'] },
  { verbs: ['enqueue', 'dequeue', 'drain'], models: ['total-queue'] },
  { verbs: ['push', 'pop'], models: ['stack'] },
  {
    verbs: ['add', 'read'],
    models: ['eventual-counter', 'counter-bounds', 'counter'],
    isIt: (all) => isCounted(all) && all.some(isFinal),
  },
  {
    verbs: ['add', 'read'],
    models: ['counter-bounds', 'counter', 'eventual-counter', 'set', 'linearizable-set'],
    isIt: isCounted,
  },
  { verbs: ['add', 'read'], models: ['set', 'linearizable-set', 'counter-bounds', 'counter'] },
  // What was taken out again is not lost: only an order tells.
  { verbs: ['add', 'read', 'remove', 'contains'], models: ['linearizable-set'] },
  { verbs: ['generate'], models: ['unique-ids', 'growing-ids'] },
  { verbs: ['transfer', 'read'], models: ['bank'] },
  { verbs: ['write', 'watch', 'final-watch'], models: ['watch'] },
  { verbs: ['echo'], models: ['echo'] },
];

/** All that judge some workload; isolation levels have names of their own. */
export const jepsenModels: readonly string[] = [
  ...new Set(workloads.flatMap(({ models }) => models).filter((name) => name !== isolation)),
];

function stepsIn(value: Edn): readonly (readonly Edn[])[] {
  const isList =
    Array.isArray(value) &&
    value.length > 0 &&
    value.every((step) => Array.isArray(step) && wordOf(step[0] as Edn) !== null);
  return isList ? (value as readonly (readonly Edn[])[]) : [];
}

function hasStep(verb: RegExp): (operations: readonly JepsenOperation[]) => boolean {
  return (operations) =>
    operations.some(({ input }) => stepsIn(input.value).some(([own]) => verb.test(wordOf(own) ?? '')));
}

/** Who wrote what is told by the value, unless a register is given one twice: then it takes a search. */
function writesAgain(operations: readonly JepsenOperation[]): boolean {
  const written = new Set<string>();
  return operations.some(({ input, outcome }) =>
    stepsIn(input.value).some(([verb, key, value]) => {
      const isDone = wordOf(verb) === 'w' && outcome.status !== 'fail';
      if (!isDone || key === undefined || value === undefined) return false;
      return written.size === written.add(asWritten([input.key ?? null, key, value])).size;
    }),
  );
}

/** Who reads key 3 is shown which of its parts are there, the last first: `[3 [nil "3_1" "3_0"]]`. */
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

/** Who reads is shown all that was written: rows of a table, not the value of a register. */
function isOfAll(operations: readonly JepsenOperation[]): boolean {
  const isKeyed = operations.every(({ input }) => isTuple(input));
  const own = (value: Edn): Edn => (isKeyed && isVector(value) ? (value[1] ?? null) : value);
  // A pair may be a version and its value.
  const isMany = (value: Edn): boolean => Array.isArray(value) && !(isVector(value) && value.length === 2);
  if (operations.some(({ input }) => input.kind === 'write' && Array.isArray(own(input.value)))) return false;
  return operations.some(
    ({ input, outcome }) =>
      own(input.value) === null && outcome.status === 'ok' && isMany(own(outcome.output)),
  );
}

function isOfAccounts(operations: readonly JepsenOperation[]): boolean {
  return operations.some(({ outcome }) => outcome.status === 'ok' && outcome.output instanceof Map);
}

function isFinal({ input }: JepsenOperation): boolean {
  return input.isFinal === true;
}

/** A log does not say which reads were the final ones: then they are those that each process ends with. */
export function withFinalReads(history: JepsenHistory): JepsenHistory {
  if (history.operations.some(isFinal)) return history;
  const last = new Map(history.operations.map((each) => [each.process, each]));
  const operations = history.operations.filter(
    (each) => each.input.kind !== 'read' || last.get(each.process) === each,
  );
  return { ...history, operations };
}

/** A counter is read as a number, a set as what is in it. */
function isCounted(operations: readonly JepsenOperation[]): boolean {
  const reads = operations.filter(({ input }) => input.kind === 'read');
  if (reads.length > 0)
    return reads.some(({ input, outcome }) => {
      const seen = outcome.status === 'ok' ? outcome.output : null;
      // [key 5], if [key nil] was asked.
      const isAsked = isTuple(input) && (input.value as readonly Edn[])[1] === null;
      const isKeyed = isAsked && Array.isArray(seen) && seen.length === 2;
      return typeof (isKeyed ? (seen as readonly Edn[])[1] : seen) === 'number';
    });
  return new Set(operations.map(({ input }) => identityOf(input.value))).size < operations.length;
}

/** Which models can judge a history, the one that suits it first. Throws HistoryFormatError: there is none. */
export function modelsOf({ operations }: JepsenHistory): readonly string[] {
  const verbs = new Set(operations.map(({ input }) => input.kind));
  const own = workloads.find(
    (each) => [...verbs].every((verb) => each.verbs.includes(verb)) && (each.isIt?.(operations) ?? true),
  );
  if (own !== undefined) return own.models;
  const known = new Set(workloads.flatMap((each) => each.verbs));
  const odd =
    operations.find(({ input }) => !known.has(input.kind)) ?? (operations.at(-1) as JepsenOperation);
  const expected = known.has(odd.input.kind)
    ? 'operations of one workload'
    : `:f of a known workload (${[...known].join(', ')})`;
  throw new HistoryFormatError(
    Math.floor(odd.callNs),
    expected,
    [...verbs].map((verb) => `:${verb}`).join(', '),
  );
}

// --- their operations

/** The one register of a Jepsen test that names no keys. */
export const jepsenRegister = 'register';

/** A tuple [key value] (jepsen.independent); a cas is one if its second part is a pair. */
function isTuple({ kind, key, value }: Asked): boolean {
  return (
    key === undefined && isVector(value) && value.length === 2 && (kind !== 'cas' || Array.isArray(value[1]))
  );
}

/**
 * Registers, by key. A pair may be three things, and only the whole history tells which:
 *
 *     [key value]        where all that is asked is one, reads too: [key nil]
 *     [version value]    as in Jepsen's test of etcd, which writes [nil value]
 *     a value            where other vectors are written
 *
 * Throws HistoryFormatError.
 */
export function registersOf({ operations }: JepsenHistory): KvOperation[] {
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
      registerInput(Math.floor(ns), input.kind, key, value, mayHaveVersions);
    if (outcome.status !== 'ok')
      return changed(operation, inputOf(operation.callNs, own(input.value)), outcome);
    if (isKeyed) requireSameKey(operation);
    const [called, answered] = [own(input.value), own(outcome.output)];
    const isTold = tellsValue(
      called,
      mayHaveVersions && isVector(answered) ? (answered[1] ?? null) : answered,
    );
    const asked = isTold ? inputOf(endOf(operation), answered) : inputOf(operation.callNs, called);
    return changed(operation, asked, {
      status: 'ok',
      output: registerOutput(asked, answered, mayHaveVersions),
    });
  });
}

/** Field by field: to spread takes several times as long. */
function changed<Input, Output>(
  { id, process, client = '', callNs, callSequence, returnNs, returnSequence }: JepsenOperation,
  input: Input,
  outcome: Outcome<Output>,
): Operation<Input, Output> {
  return { id, process, client, input, callNs, callSequence, returnNs, returnSequence, outcome };
}

/** What was written is what the answer says, as for Knossos and Elle: a client may choose it late. Some answers only say yes or no, or nothing. */
function tellsValue(called: Edn, answered: Edn): boolean {
  return answered !== null && (typeof answered !== 'boolean' || typeof called === 'boolean');
}

/** Of an operation on [key value]. Throws HistoryFormatError. */
function requireSameKey(operation: JepsenOperation): void {
  const { input, outcome } = operation;
  const [name = null] = input.value as readonly Edn[];
  if (outcome.status !== 'ok' || name === null || !isVector(outcome.output)) return;
  const key = identityOf(name);
  if (identityOf(outcome.output[0] ?? null) === key) return;
  const line = Math.floor(endOf(operation));
  throw new HistoryFormatError(line, `an answer about key ${key}`, excerpt(asWritten(outcome.output)));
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
    throw new HistoryFormatError(line, ':value [OLD NEW]', excerpt(asWritten(value)));
  const [old, next] = pair as readonly [Edn, Edn];
  if (next === null) throw new HistoryFormatError(line, 'a value to write', 'nil');
  return {
    kind: 'compareAndSwap',
    key,
    expected: { value: registerValue(old, false) },
    value: identityOf(next),
  };
}

/** A version is to one key what a revision is to the store. */
function registerOutput({ kind }: KvInput, seen: Edn, mayHaveVersions: boolean): KvOutput {
  const [version, rest] = mayHaveVersions && isVector(seen) ? seen : [];
  if (kind === 'get') {
    const versions = typeof version === 'number' ? { modRevision: version, revision: version } : {};
    return { kind, value: registerValue(seen, mayHaveVersions), ...versions };
  }
  // [old new] is no version and its value.
  const isTold = typeof version === 'number' && (kind === 'put' || isVector(rest));
  const answer = isTold ? { revision: version } : {};
  return kind === 'compareAndSwap' ? { kind, succeeded: true, ...answer } : { kind: 'put', ...answer };
}

// --- what was there before

/** When one object was 0, as far as anybody saw, was asked to make it so, or knew of something else. */
interface Early {
  /** The first call that may have found 0: a swap that nobody answered, too. */
  askedNs: number;
  seen: Operation<unknown, unknown> | null;
  writtenNs: number;
  settledNs: number;
}

/**
 * Tests begin with nothing as often as with 0, and their histories don't say so: somebody must have seen the 0 before it was written, or something
 * else certainly was.
 *
 *     process 0   write 1 |------------|       write 0 |---|
 *     process 1        read 0 |---|                            <- 0 was there
 */
class Beginnings {
  private readonly objects = new Map<string, Early>();

  private of(key: string): Early {
    const known = this.objects.get(key);
    if (known !== undefined) return known;
    const early: Early = { seen: null, askedNs: Infinity, writtenNs: Infinity, settledNs: Infinity };
    this.objects.set(key, early);
    return early;
  }

  saw(operation: Operation<unknown, unknown>, key: string, value: unknown): void {
    const early = this.of(key);
    if (operation.outcome.status === 'fail' || !isZero(value)) return;
    early.askedNs = Math.min(early.askedNs, operation.callNs);
    if (operation.outcome.status !== 'ok') return;
    if (early.seen === null || endOf(operation) < endOf(early.seen)) early.seen = operation;
  }

  wrote(operation: Operation<unknown, unknown>, key: string, value: unknown): void {
    const { outcome, callNs } = operation;
    const early = this.of(key);
    if (outcome.status === 'ok') early.settledNs = Math.min(early.settledNs, endOf(operation));
    if (outcome.status !== 'fail' && isZero(value)) early.writtenNs = Math.min(early.writtenNs, callNs);
  }

  /** By object whether it began with 0: the likeliest first. */
  all(): Map<string, readonly boolean[]> {
    return new Map(
      [...this.objects].map(([key, { seen, askedNs, writtenNs, settledNs }]) => {
        if (askedNs === Infinity || askedNs > settledNs) return [key, [false]];
        return [
          key,
          seen !== null && seen.callNs <= settledNs && endOf(seen) < writtenNs ? [true] : [false, true],
        ];
      }),
    );
  }
}

function isZero(value: unknown): boolean {
  return value === 0 || value === '0';
}

function endOf({ returnNs }: Operation<unknown, unknown>): number {
  return returnNs ?? Infinity;
}

/** An operation before all others. */
function inTheBeginning<Input, Output>(
  place: number,
  input: Input,
  output: Output,
): Operation<Input, Output> {
  const times = { callNs: 0, callSequence: 0, returnNs: 0, returnSequence: 1 };
  return {
    id: -place,
    process: -1 - place,
    client: 'whoever prepared the test',
    input,
    ...times,
    outcome: { status: 'ok', output },
  };
}

/** By key whether a register began with 0: the likeliest first. */
export function beginningsOf(registers: readonly KvOperation[]): Map<string, readonly boolean[]> {
  const beginnings = new Beginnings();
  for (const operation of registers) {
    const { input, outcome } = operation;
    const expected = input.kind === 'compareAndSwap' && 'value' in input.expected ? input.expected : null;
    if (expected !== null) beginnings.saw(operation, input.key, expected.value);
    // A swap of a value for the same is but a look at it.
    if (input.kind === 'put' || (input.kind === 'compareAndSwap' && expected?.value !== input.value))
      beginnings.wrote(operation, input.key, input.value);
    else if (outcome.status === 'ok' && outcome.output.kind === 'get')
      beginnings.saw(operation, input.key, outcome.output.value);
  }
  return beginnings.all();
}

/** What made it so, before all else. */
export function preparing(beginnings: ReadonlyMap<string, readonly boolean[]>): KvOperation[] {
  return [...beginnings]
    .filter(([, [likeliest]]) => likeliest)
    .map(([key], place) =>
      inTheBeginning<KvInput, KvOutput>(place, { kind: 'put', key, value: '0' }, { kind: 'put' }),
    );
}

function stepsGiven({ callNs }: ObjectOperation, value: unknown): readonly (readonly unknown[])[] {
  const isRight = Array.isArray(value) && value.every((step) => Array.isArray(step) && step.length > 1);
  if (isRight) return value as readonly (readonly unknown[])[];
  const expected = ':value [[:read KEY nil] [:write KEY VALUE] ...]';
  throw new HistoryFormatError(Math.floor(callNs), expected, excerpt(asWritten(ednOf(value))));
}

/** The answer has all the steps. Who reads may ask for nothing in particular. */
function withSteps(call: ObjectOperation): ObjectOperation {
  const { input, outcome } = call;
  const asked = input.f === 'read' ? [] : input.value;
  return { ...call, input: { ...input, value: outcome.status === 'ok' ? outcome.output : asked } };
}

/** Ways in which registers that are read and written together may have begun, the likeliest first. Throws HistoryFormatError. */
export function withBeginnings(asked: readonly ObjectOperation[]): (readonly ObjectOperation[])[] {
  const beginnings = new Beginnings();
  const calls = asked.map(withSteps);
  for (const call of calls) {
    const steps = stepsGiven(call, call.input.value);
    /** What it found, and then what it made of it. */
    const own = new Map<string, unknown>();
    for (const [verb, name, value = null] of steps) {
      const key = JSON.stringify([call.input.key ?? null, name]);
      if (!/^:?w/.test(String(verb))) {
        if (!own.has(key)) beginnings.saw(call, key, value);
      } else if (own.get(key) !== value) beginnings.wrote(call, key, value);
      own.set(key, value);
    }
  }
  const all = [...beginnings.all()];
  return [0, -1].map((likeliest) => {
    const began = new Map<string | null, unknown[]>();
    for (const [both, ways] of all) {
      const [key, name] = JSON.parse(both) as [string | null, unknown];
      if (ways.at(likeliest) === true) began.set(key, [...(began.get(key) ?? []), [':write', name, 0]]);
    }
    if (began.size === 0) return calls;
    const prepared = [...began].map(([key, value], place) =>
      inTheBeginning<Call, unknown>(place, { f: 'txn', value, ...(key === null ? {} : { key }) }, value),
    );
    return [...prepared, ...calls];
  });
}

/** `:cas [1 2]`, `:read [x 3]` */
export function registerWords(input: KvInput, output: KvOutput | undefined): string {
  const keyed = (value: string): string => (input.key === jepsenRegister ? value : `[${input.key} ${value}]`);
  if (input.kind === 'put') return `:write ${keyed(input.value)}`;
  if (input.kind === 'compareAndSwap' && 'value' in input.expected)
    return `:cas ${keyed(`[${input.expected.value ?? 'nil'} ${input.value}]`)}`;
  return `:read ${keyed(output?.kind === 'get' ? (output.value ?? 'nil') : 'nil')}`;
}

/** Texts that can be appended to, as in Porcupine's logs. Throws HistoryFormatError. */
export function textsOf({ operations }: JepsenHistory): TextOperation[] {
  // Keys that are all texts need no quotes to be told apart.
  const areTexts = operations.every(({ input: { key } }) => key instanceof Object && 'text' in key);
  return operations.map((operation) => {
    const { input, outcome } = operation;
    const kind = input.kind as TextInput['kind'];
    const key = (areTexts ? textOf : identityOf)(input.key ?? jepsenRegister);
    if (kind !== 'get' && input.value === null)
      throw new HistoryFormatError(Math.floor(operation.callNs), `a text to ${kind}`, 'nil');
    const asked = { kind, key, value: kind === 'get' ? '' : textOf(input.value) };
    if (outcome.status !== 'ok') return { ...operation, input: asked, outcome };
    const output = kind === 'get' ? (outcome.output === null ? '' : textOf(outcome.output)) : null;
    return { ...operation, input: asked, outcome: { status: 'ok', output } };
  });
}

const stepKinds = new Map<string | null, Step['kind']>([
  ['append', 'append'],
  ['w', 'write'],
  ['write', 'write'],
  ['r', 'read'],
  ['read', 'read'],
]);

function stepKindOf(verb: Edn | undefined): Step['kind'] | undefined {
  return stepKinds.get(wordOf(verb));
}

/** Transactions of lists (`:append`) or of registers (`:w`), both with `:r`. Throws HistoryFormatError. */
export function transactionsOf({ operations, hasCalls }: JepsenHistory): Transaction[] {
  return operations.map((operation) => {
    const { input, outcome, callNs, returnNs } = operation;
    const asked = { kind: 'txn', steps: stepsOf(Math.floor(callNs), input.value, input.key) } as const;
    const timed = hasCalls ? operation : { ...operation, returnNs: null, returnSequence: null };
    if (outcome.status !== 'ok') return changed<typeof asked, readonly Step[]>(timed, asked, outcome);
    const output = hasCalls
      ? stepsOf(Math.floor(returnNs ?? callNs), outcome.output, input.key)
      : asked.steps;
    return changed(timed, asked, { status: 'ok', output });
  });
}

function stepsOf(line: number, value: Edn, group: Edn | undefined): Step[] {
  const fail = (found: Edn): never => {
    throw new HistoryFormatError(
      line,
      ':value [[:append KEY VALUE] [:w KEY VALUE] [:r KEY nil] ...]',
      excerpt(asWritten(found)),
    );
  };
  if (!Array.isArray(value)) return fail(value);
  return (value as readonly Edn[]).map((step): Step => {
    if (!Array.isArray(step) || step.length < 2 || step.length > 3) return fail(step);
    const [verb, key, own = null] = step as readonly Edn[];
    const kind = stepKindOf(verb);
    if (kind === undefined || key === undefined || (kind !== 'read' && own === null)) return fail(step);
    const name = identityOf(group === undefined ? key : [group, key]);
    return kind === 'read' && Array.isArray(own)
      ? { kind, key: name, value: listOf(own as readonly Edn[]) }
      : { kind, key: name, value: isAtom(own) ? own : identityOf(own) };
  });
}

function isAtom(value: Edn): value is Value {
  return value === null || typeof value !== 'object';
}

/** Long lists are read over and over: they are not copied. */
function listOf(values: readonly Edn[]): readonly Value[] {
  return values.every(isAtom) ? values : values.map((each) => (isAtom(each) ? each : identityOf(each)));
}

/** Texts that would be taken for a keyword or a long integer keep their quotes. */
const mistakable = /^[:"]|^-?\d{16,}$/;

/** Plain data. Sets become arrays; within other values in one order, so that equal ones stay so. */
function plainOf(value: Edn, isWithin = false): unknown {
  if (value === null || typeof value !== 'object') return value;
  if ('text' in value) return mistakable.test(value.text) ? identityOf(value) : value.text;
  if (value instanceof Map)
    return new Map([...(value as ReadonlyMap<string, Edn>)].map(([key, each]) => [key, plainOf(each, true)]));
  const items = value as readonly Edn[];
  const ordered =
    isWithin && isSet(value) ? items.toSorted((a, b) => compareStrings(identityOf(a), identityOf(b))) : items;
  return ordered.map((each) => plainOf(each, true));
}

/** Whether a verb puts one value in. A counter's add may be answered with the count. */
function puts(verb: string, model: string): boolean {
  return verb === 'enqueue' || verb === 'push' || (verb === 'add' && model.endsWith('set'));
}

/** Operations of any object. If all that was asked and answered are tuples [key value], there are several. Throws HistoryFormatError. */
export function callsOf(history: JepsenHistory, model: string): ObjectOperation[] {
  const operations = history.operations.some(isFinal)
    ? history.operations.filter((each) => each.input.kind !== 'read' || isFinal(each))
    : history.operations;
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
    if (isKeyed) requireSameKey(operation);
    const [tuple, called] = parted(input.value);
    const answered = outcome.status === 'ok' ? parted(outcome.output)[1] : null;
    const isPut = puts(input.kind, model);
    const key = input.key ?? tuple;
    const call: Call = {
      f: input.kind,
      value: plainOf(isPut && tellsValue(called, answered) ? answered : called, isPut),
      by: client,
      ...(key === undefined ? {} : { key: identityOf(key) }),
    };
    if (outcome.status !== 'ok') return changed(operation, call, outcome);
    const isOne = input.kind !== 'read' && input.kind !== 'drain';
    return changed(operation, call, { status: 'ok', output: plainOf(answered, isOne) });
  });
}

/** `:dequeue 3`, `:acquire` */
export function callWords({ f, value, key }: Call, output: unknown): string {
  const shown = output ?? value ?? null;
  const told = asWritten(ednOf(shown));
  if (key !== undefined) return `:${f} [${key} ${told}]`;
  return shown === null ? `:${f}` : `:${f} ${told}`;
}

function ednOf(value: unknown): Edn {
  if (typeof value === 'string') return mistakable.test(value) ? value : { text: value };
  if (Array.isArray(value)) return value.map(ednOf);
  if (value instanceof Map)
    return new Map([...(value as ReadonlyMap<string, unknown>)].map(([key, each]) => [key, ednOf(each)]));
  return value as Edn;
}
