/**
 * Turns what a user's invariant or check returns or throws into violations. The user's text is never changed.
 * A finding is a message with the log records that prove it. The assertions `unique` and `none` throw an
 * error that carries one. They also record their calls in `currentAssertions()`, which shows later whether
 * they had any data to check.
 *
 * A subject says how a property was violated, such as `duplicate`. `about(subject).msg(id, ...)` creates a
 * message that has one.
 */
import { describeValue, UsageError } from '../../base/input.ts';
import { dataText } from '../../checkers/linearizability/model.ts';
import { isMessage, messageOf, msg, type StructuredMessage, verbatim } from '../../base/message.ts';
import { logLineDetail, type PropertyReport, type ViolationContext } from '../../trace/violation.ts';
import { assertionOf, isBug } from '../machines/thrown.ts';
import { framesAfterMessage, locate } from '../world/location.ts';
import type { LogRecord, Logs } from '../world/logs.ts';
import { isOnlyNew } from '../world/read_cursors.ts';
import type { World } from '../world/world.ts';
import { discardPromise } from '../machines/process.ts';
import { type Finding } from '../scenario/service.ts';
import { withoutColours } from '../../trace/log_formats.ts';
import { toExactJson } from '../../trace/literals.ts';
import { about, type ViolationMessage, type ViolationSubject } from '../../trace/subject.ts';

/** A violation without its property and time. */
export interface Failure extends StructuredMessage, ViolationContext {}

/** An error such as a TypeError that a property has thrown. A failed assertion is none. */
export interface ProgrammingError
  extends Pick<Error, 'name' | 'message'>, Pick<ViolationContext, 'location'> {}

/** A message that a property returned or threw, with the data from which its evidence is found. */
interface ReturnedFinding extends Partial<ViolationMessage> {
  readonly logs?: readonly LogRecord[];
  readonly operations?: readonly unknown[];
  /** The values that `unique` compared, if they were not log records. */
  readonly comparedValues?: readonly unknown[];
  /** The very value that `none` was given. */
  readonly unexpected?: unknown;
}

/** The parts of a run that a failure can cite. */
type Sources = Pick<World, 'logs' | 'citeOperations'>;

const evidenceMax = 6;

/**
 * Asserts that no value occurs twice, comparing by JSON. With `field`, it compares that field of each log
 * record. It throws on a duplicate or a missing value, so the check fails whether or not it returns the
 * result.
 *
 * @example
 * import { node, scenario, unique } from 'detcd';
 *
 * export default scenario({
 *   machines: { worker: node('./worker.ts', { count: 3 }) },
 *   check: ({ logs }) => unique(logs('charged'), 'invoice'),
 * });
 */
export function unique(records: readonly LogRecord[], field: string): void;
/** Throws if a value occurs twice in `values`. */
export function unique(values: readonly unknown[]): void;
/** Throws if two items, or their values in `field`, are equal. The error's finding cites them. */
export function unique(items: readonly unknown[], field?: string): void {
  if (!Array.isArray(items))
    throw new UsageError(`unique(): expected an array, found ${describeValue(items)}.`);
  if (isOnlyNew(items))
    throw new UsageError(
      'unique() was given a list that was read with `onlyNew`, so it would miss a duplicate of an earlier item. Remove `onlyNew`.',
    );
  currentAssertions()?.uniqueLengths.push(items.length);
  const { seen, compared } = comparedPrefixOf(items, field);
  for (const item of compared.length === 0 ? items : items.slice(compared.length)) {
    const value: unknown = field === undefined ? item : (item as LogRecord)[field];
    if (value === undefined)
      throw new Error(
        field === undefined
          ? 'unique() was given undefined'
          : `unique(): ${dataText(item)} has no field "${field}"`,
      );
    const isLogRecord = typeof value === 'object' && value !== null && 'atMs' in value && 'machine' in value;
    if (isLogRecord)
      throw new Error(
        "unique() was given whole log records, which all differ: name a field, as in unique(records, 'id')",
      );
    const key = toExactJson(value);
    if (seen.has(key)) {
      const finding = about('duplicate').msg('scenario/duplicate', '{field} {value} occurred twice', {
        field: field ?? 'value',
        value: key,
      });
      // Bare values cannot be cited. They are all kept, so that their log records can be found later.
      const evidence = field === undefined ? { comparedValues: items } : { logs: [seen.get(key), item] };
      throw Object.assign(new Error(finding.message), { finding: { ...finding, ...evidence } });
    }
    seen.set(key, item);
    compared.push(item);
    // A value that may change must be compared again.
    if (typeof value === 'object' || !Object.isFrozen(item)) comparedPrefixes.delete(Object(compared[0]));
  }
}

/** The items that `unique` has found to differ, in order and by their values. */
interface ComparedPrefix {
  readonly compared: unknown[];
  readonly seen: Map<string, unknown>;
}

/** By a list's first record and the field. An invariant passes the same records after every event. */
const comparedPrefixes = new WeakMap<object, Map<string, ComparedPrefix>>();

function comparedPrefixOf(items: readonly unknown[], field: string | undefined): ComparedPrefix {
  const fresh = { compared: [], seen: new Map() };
  if (field === undefined || Object(items[0]) !== items[0]) return fresh;
  const byField = comparedPrefixes.getOrInsertComputed(items[0] as object, () => new Map());
  const known = byField.get(field);
  const isPrefix =
    known !== undefined &&
    known.compared.length <= items.length &&
    items.every((item, at) => at >= known.compared.length || item === known.compared[at]);
  if (isPrefix) return known;
  byField.set(field, fresh);
  return fresh;
}

/**
 * Asserts that something never happened: that a list of log records, a file or another collection is empty. A
 * property that reads only empty data is otherwise inconclusive, because a misspelt topic looks the same. It
 * throws if there is an item, so the check fails whether or not it returns the result. Log records and
 * operations become the evidence.
 *
 * @example
 * import { node, none, scenario } from 'detcd';
 *
 * export default scenario({
 *   machines: { store: node('./store.ts') },
 *   check: ({ logs }) => none(logs('corrupted')),
 * });
 */
export function none(items: object | string | null): void {
  // `file()` gives null for a missing file, which counts as empty.
  const value = items ?? '';
  if (typeof value !== 'string' && typeof value !== 'object')
    throw new UsageError(`none(): expected the items that must not exist, found ${describeValue(value)}.`);
  if (isEmptyData(value)) {
    currentAssertions()?.expectedEmpty.push(value);
    return;
  }
  const list = itemsOf(value);
  // A log record or an operation is quoted by its text, and any other item as data.
  const { text } = Object(list[0]) as Partial<LogRecord>;
  const finding = about('unexpectedItem').msg(
    'scenario/unexpected',
    'expected none, found {count}: {first}',
    {
      count: list.length,
      first: typeof text === 'string' ? withoutColours(text) : (text ?? dataText(list[0])),
    },
  );
  // `logEvidenceOf` later drops the items that are not log records.
  throw Object.assign(new Error(finding.message), { finding: { ...finding, logs: list, unexpected: value } });
}

/** Lists the items of a collection, or the entries of an object. A string is one item. */
function itemsOf(value: object | string): unknown[] {
  if (typeof value === 'string') return [value];
  return Symbol.iterator in value ? [...(value as Iterable<unknown>)] : Object.entries(value);
}

/** A record of the calls of `none` and `unique`. */
export interface Assertions {
  /** The empty values that `none` accepted. */
  readonly expectedEmpty: unknown[];
  /** The length of each list that `unique` was given. */
  readonly uniqueLengths: number[];
}

// Global, because the scenario may have loaded another copy of this module than the runner.
const assertionsKey = Symbol.for('detcd: assertions');
const globals = globalThis as { [assertionsKey]?: Assertions };
const currentAssertions = (): Assertions | undefined => globals[assertionsKey];

/** Returns a new record, which `none` and `unique` add to until this function is called again. */
export function watchAssertions(): Assertions {
  return (globals[assertionsKey] = { expectedEmpty: [], uniqueLengths: [] });
}

/** Whether the value is an empty string, array, plain object, or collection such as a Set or a Map. */
export function isEmptyData(value: unknown): boolean {
  if (Array.isArray(value) || typeof value === 'string') return value.length === 0;
  if (isPlainObject(value)) return Object.keys(value).length === 0;
  return (
    typeof value === 'object' &&
    value !== null &&
    Symbol.iterator in value &&
    Reflect.get(value, 'size') === 0
  );
}

/**
 * Calls a property's function, and converts what it returns or throws into failures. Undefined, null and true
 * pass. `sources` supplies the lines and operations that a failure cites. The function may also return
 * `reports`: the results of checkers, such as one for consensus, each with its own property id and
 * violations.
 */
export function evaluate(
  call: () => unknown,
  sources: Sources,
): { failures: Failure[]; reports: PropertyReport[]; programmingError: ProgrammingError | undefined } {
  let results: unknown[];
  let context: ViolationContext = {};
  let programmingError: ProgrammingError | undefined;
  try {
    // The function may return one result, or lists of them at any depth.
    results = [call()].flat(Infinity);
  } catch (error) {
    // A misuse of detcd is an error in the test, and no violation.
    if (error instanceof UsageError) throw error;
    // Only `unique` and `none` attach a finding. Not `instanceof Error`: the error may be of another realm.
    const thrown = Object(error) as Error & { readonly finding?: Finding };
    const { finding, message } = thrown as Partial<typeof thrown>;
    results = [finding ?? message ?? dataText(error)];
    // The message of Chai's assertions, and so of vitest's, has no diff.
    const diff =
      typeof message === 'string' && !message.includes('\n') ? (assertionOf(thrown)?.slice(1) ?? []) : [];
    // An assertion such as `deepEqual(refused, [])` has the operations that it was given.
    const { actual } = thrown as { readonly actual?: unknown };
    context = {
      ...sources.citeOperations([actual].flat()),
      ...locate(framesAfterMessage(thrown)),
      ...(diff.length > 0 && { details: diff.map(verbatim) }),
    };
    if (typeof message === 'string' && isBug(thrown) && assertionOf(thrown) === undefined)
      programmingError = {
        name: thrown.name,
        message,
        ...(context.location && { location: context.location }),
      };
  }
  const failures: Failure[] = [];
  for (const result of results) {
    const failure = isReport(result) ? null : failureOf(result, sources);
    if (failure !== null) failures.push({ ...failure, ...context });
  }
  return { failures, reports: results.filter(isReport), programmingError };
}

/** Whether a property's function returned the report of a checker. */
export function isReport(result: unknown): result is PropertyReport {
  if (!isPlainObject(result)) return false;
  const { id, violations } = result as Partial<PropertyReport>;
  return typeof id === 'string' && Array.isArray(violations) && violations.every(isMessage);
}

/** Whether the value is an object literal, from any realm. */
export function isPlainObject(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false;
  // Each realm has its own `Object.prototype`, which is recognized by having no prototype itself.
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Converts one result of a property's function into a failure. Returns null if the result is a pass. */
function failureOf(result: unknown, sources: Sources): Failure | null {
  if (result === undefined || result === null || result === true) return null;
  if (typeof result === 'string') return verbatim(result);
  if (result instanceof Error) return { ...verbatim(result.message), ...locate(framesAfterMessage(result)) };
  // Nothing awaits a Promise, so its rejection must be silenced, or it would end the whole command.
  const wasPromise = discardPromise(result);
  if (wasPromise) return msg('scenario/returned-promise', 'it returned a Promise: it must be synchronous');
  // `() => expect(a).toBe(b)` passes by returning an instance of the test library's own class. A
  // collection such as a Set is data instead, and fails below.
  const isClassInstance = typeof result === 'object' && !isPlainObject(result);
  if (isClassInstance && !(Symbol.iterator in result)) return null;
  return failureOfData(result, sources);
}

/** Converts returned data into a failure. Data without a `message`, such as `false`, is only quoted. */
function failureOfData(data: unknown, { logs, citeOperations }: Sources): Failure {
  const finding = data as ReturnedFinding;
  if (typeof finding.message !== 'string') return { ...describeReturned(data), ...citeOperations([data]) };
  const evidence =
    citeOperations([finding.operations ?? finding.logs].flat()) ?? logEvidenceOf(finding, logs);
  // A plain `{ message }` lacks the id and the fields that `msg` gives a structured message.
  if (!isMessage(finding)) return { ...verbatim(finding.message), ...evidence };
  return { ...messageOf(finding), subject: subjectOf(finding, logs), ...evidence };
}

/** Returns the class of a failure. `unique` and `none` supply one, and a user's own message may not. */
function subjectOf({ subject, unexpected }: ReturnedFinding, logs: Logs): ViolationSubject {
  if (logs.isWholeTopic(unexpected)) return { kind: 'unexpectedItem', isPermanent: true };
  return typeof subject?.kind === 'string' ? subject : { kind: 'userMessage' };
}

/** Describes a result of a property's function that is neither a pass nor a message. */
export function describeReturned(result: unknown): ViolationMessage {
  return about('returnedValue').msg('scenario/returned', 'it returned {value}', { value: dataText(result) });
}

/** Returns the first log lines that a finding cites, both as trace events and as quotes. */
function logEvidenceOf({ logs: cited, comparedValues }: ReturnedFinding, logs: Logs): ViolationContext {
  // If `unique` compared bare values, the log records that they came from must be found first.
  const records = cited ?? (comparedValues === undefined ? [] : findDuplicateRecords(comparedValues, logs));
  // A cited item that did not come from the log has no line.
  const lines = records
    .slice(0, evidenceMax)
    .map((record) => logs.lineOf(record))
    .filter((line) => line !== undefined);
  return {
    evidence: lines.map(({ event }) => event),
    details: lines.map(({ atNs, machine, text }) => logLineDetail(atNs, machine, text)),
  };
}

/**
 * Finds the two records behind the first duplicate of `unique(logs(topic).map(({ id }) => id))`. `unique` saw
 * only the values, so this looks for topics that have them in one field. If those lead to different pairs, it
 * returns no records, because wrong evidence would mislead.
 */
function findDuplicateRecords(values: readonly unknown[], logs: Logs): LogRecord[] {
  const keys = values.map((value) => toExactJson(value));
  const duplicatePositions = findFirstDuplicate(keys);
  const [pair, ...otherPairs] = topicsWithColumn(keys, logs).map((records) =>
    duplicatePositions.map((at) => records[at] as LogRecord),
  );
  if (pair === undefined) return [];
  // Topics can overlap, so several of them may lead to the same two records.
  const isUnambiguous = otherPairs.every(([first, second]) => first === pair[0] && second === pair[1]);
  return isUnambiguous ? pair : [];
}

/** Returns the records of each topic read so far in which one field has exactly these values, in order. */
function topicsWithColumn(jsonValues: readonly string[], logs: Logs): (readonly LogRecord[])[] {
  const hasColumn = (records: readonly LogRecord[]): boolean => {
    const fieldMatches = (field: string): boolean =>
      records.every((record, at) => toExactJson(record[field]) === jsonValues[at]);
    return Object.keys(records[0] ?? {}).some(fieldMatches);
  };
  const ofSameLength = logs.topicsRead.filter(({ count }) => count === jsonValues.length);
  return ofSameLength.map(({ topic }) => logs.find(topic)).filter(hasColumn);
}

/** Returns both positions of the first key that occurs again: [0, 2] for a, b, a. Empty if all differ. */
function findFirstDuplicate(keys: readonly string[]): number[] {
  const seen = new Set<string>();
  for (const [at, key] of keys.entries()) {
    if (seen.has(key)) return [keys.indexOf(key), at];
    seen.add(key);
  }
  return [];
}
