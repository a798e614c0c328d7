/**
 * Turns what a user's invariant or check returns or throws into violations. The user's text is never changed.
 */
import { UsageError } from '../../base/input.ts';
import { dataText } from '../../checkers/linearizability/model.ts';
import { msg, type StructuredMessage, verbatim } from '../../base/message.ts';
import type { PropertyReport, ViolationContext } from '../../trace/violation.ts';
import { locate } from '../world/location.ts';
import type { LogRecord, Logs } from '../world/logs.ts';
import { discardPromise } from '../machines/process.ts';
import { type Finding } from '../scenario/service.ts';
import { toExactJson } from '../../trace/literals.ts';

/** A violation without its property and time. */
export interface Failure extends StructuredMessage, ViolationContext {}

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
export function unique(items: readonly unknown[], field?: string): void {
  shared[assertions]?.uniqueLengths.push(items.length);
  const seen = new Map<string, unknown>();
  for (const item of items) {
    const value: unknown = field === undefined ? item : (item as LogRecord)[field];
    if (value === undefined)
      throw new Error(
        field === undefined
          ? 'unique() was given undefined'
          : `unique(): ${dataText(item)} has no field "${field}"`,
      );
    if (typeof value === 'object' && value !== null && 'atMs' in value && 'machine' in value)
      throw new Error(
        "unique() was given whole log records, which all differ: name a field, as in unique(records, 'id')",
      );
    const key = toExactJson(value);
    if (seen.has(key)) {
      const finding = msg('scenario/duplicate', '{field} {value} occurred twice', {
        field: field ?? 'value',
        value: key,
      });
      throw Object.assign(new Error(finding.message), {
        finding:
          field === undefined
            ? { ...finding, comparedValues: items }
            : { ...finding, logs: [seen.get(key), item] },
      });
    }
    seen.set(key, item);
  }
}

/**
 * Asserts that something never happened: that a list of log records, a file or another collection is empty. A
 * property that reads only empty data is otherwise inconclusive, because a misspelt topic looks the same. It
 * throws if there is an item, so the check fails whether or not it returns the result. Log records become the
 * evidence.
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
  const value = items ?? '';
  if (isEmptyData(value)) return void shared[assertions]?.expectedEmpty.push(value);
  const isList = typeof value === 'object' && Symbol.iterator in value;
  const list: unknown[] =
    typeof value === 'string' ? [value] : isList ? [...(value as Iterable<unknown>)] : Object.entries(value);
  const { text } = Object(list[0]) as Partial<LogRecord>;
  const finding = msg('scenario/unexpected', 'expected none, found {count}: {first}', {
    count: list.length,
    first: text ?? dataText(list[0]),
  });
  throw Object.assign(new Error(finding.message), { finding: { ...finding, logs: list } });
}

/** A record of the calls of `none` and `unique`. */
interface Assertions {
  /** The empty values that `none` accepted. */
  readonly expectedEmpty: unknown[];
  /** The length of each list that `unique` was given. */
  readonly uniqueLengths: number[];
}

// Global, because the scenario may have loaded another copy of this module than the runner.
const assertions = Symbol.for('detcd: assertions');
const shared = globalThis as { [assertions]?: Assertions };

/** Returns a new record, which `none` and `unique` add to until this function is called again. */
export function watchAssertions(): Assertions {
  return (shared[assertions] = { expectedEmpty: [], uniqueLengths: [] });
}

/** Whether the value is a string or a collection without items. */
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

/** Calls a user's function. It may also return the reports of checkers that have properties of their own. */
export function evaluate(
  call: () => unknown,
  logs: Logs,
): { failures: Failure[]; reports: PropertyReport[] } {
  let results: unknown[];
  let context: ViolationContext = {};
  try {
    results = [call()].flat(Infinity);
  } catch (error) {
    if (error instanceof UsageError) throw error;
    // Not `instanceof Error`: a test runner may throw from another realm.
    const { finding, message, stack } = Object(error) as Partial<Error> & { readonly finding?: Finding };
    results = [finding ?? message ?? dataText(error)];
    context = locate(stack);
  }
  const failures = results.flatMap((result) => (isReport(result) ? [] : (failureOf(result, logs) ?? [])));
  return {
    failures: failures.map((failure) => ({ ...failure, ...context })),
    reports: results.filter(isReport),
  };
}

/** Whether a property's function returned the report of a checker. */
export function isReport(result: unknown): result is PropertyReport {
  if (!isPlainObject(result)) return false;
  const { id, violations } = result as Partial<PropertyReport>;
  return (
    typeof id === 'string' &&
    Array.isArray(violations) &&
    violations.every((each) => typeof each?.messageId === 'string')
  );
}

/** Whether the value is an object literal, from any realm. */
export function isPlainObject(value: unknown): value is object {
  return (
    typeof value === 'object' &&
    value !== null &&
    Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value) === null
  );
}

function failureOf(result: unknown, logs: Logs): Failure | null {
  if (result === undefined || result === null || result === true) return null;
  if (typeof result === 'string') return verbatim(result);
  if (result instanceof Error) return { ...verbatim(result.message), ...locate(result.stack) };
  if (discardPromise(result))
    return msg('scenario/returned-promise', 'it returned a Promise: it must be synchronous');
  // A passing `expect` returns an instance of its own class.
  if (typeof result === 'object' && !isPlainObject(result) && !(Symbol.iterator in result)) return null;
  const {
    message,
    messageId,
    fields,
    comparedValues,
    logs: records = comparedValues === undefined ? [] : duplicatesAmong(comparedValues, logs),
  } = result as Partial<StructuredMessage & { logs: LogRecord[]; comparedValues: unknown[] }>;
  if (typeof message !== 'string')
    return msg('scenario/returned', 'it returned {value}', { value: dataText(result) });
  const lines = records.slice(0, evidenceMax).flatMap((record) => logs.lineOf(record) ?? []);
  return {
    ...(messageId === undefined || fields === undefined ? verbatim(message) : { messageId, fields, message }),
    evidence: lines.map(({ event }) => event),
    details: lines.map(({ atNs, machine, text }) => ({
      ...msg('scenario/log-line', 'at {atNs}  {machine}: {text}', { atNs, machine, text }),
      role: 'logLine',
    })),
  };
}

/**
 * Finds the two records behind the first duplicate of `unique(records.map(({ id }) => id))`. They are in the
 * topic that has exactly these values in one field. If several match, it returns no records, because wrong
 * evidence would mislead.
 */
function duplicatesAmong(values: readonly unknown[], logs: Logs): LogRecord[] {
  const keys = values.map((value) => toExactJson(value));
  const seen = new Set<string>();
  const second = keys.findIndex((key) => seen.size === seen.add(key).size);
  const first = keys.indexOf(keys[second] ?? '');
  const [pair = [], ...others] = logs.topicsRead
    .filter(({ count }) => count === keys.length)
    .map(({ topic }) => logs.find(topic))
    .filter((records) =>
      Object.keys(records[0] ?? {}).some((field) =>
        records.every((record, at) => toExactJson(record[field]) === keys[at]),
      ),
    )
    .map((records) => [records[first], records[second]] as LogRecord[]);
  return others.every(([a, b]) => a === pair[0] && b === pair[1]) ? pair : [];
}
