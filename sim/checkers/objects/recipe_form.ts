/**
 * Types and field readers shared by the checkers of recipes: coordination patterns such as locks, queues and
 * barriers.
 *
 * A `RecipeForm` describes one recipe's checker: its command-line name, its guarantee, how to read its JSON
 * lines and how to check them. `detcd check`, its help and its reports are driven by these records.
 */
import type { Fields } from '../history/file_reading.ts';
import type { Operation } from '../history/operation.ts';
import type { LinearizabilityReport } from '../linearizability/check.ts';
import type { Budget } from '../linearizability/model.ts';
import type { HistoryCheck } from '../linearizability/report.ts';
import { type StructuredMessage, verbatim } from '../../base/message.ts';
import type { Property } from '../../trace/violation.ts';
import { violationMessageOf } from '../../trace/subject.ts';

export interface FormReport {
  readonly verdict: 'linearizable' | 'violation' | 'unknown';
  readonly violations: readonly FormViolation[];
  /** An extra remark for the report, such as a count of events that are not violations. */
  readonly more: StructuredMessage | null;
  /** Set only if the recipe's checker verifies several properties, to distinguish them in the report. */
  readonly checks?: readonly HistoryCheck[];
}

interface FormViolation extends StructuredMessage {
  /** Set only if the recipe's checker verifies several properties, to distinguish them in the report. */
  readonly id?: string;
  readonly details: readonly StructuredMessage[];
  /** Machine-readable details. */
  readonly data: unknown;
}

export interface FormHistory {
  readonly operations: number;
  readonly check: (budget: Budget) => FormReport;
}

export interface RecipeForm extends Property {
  /** The name used by `--model` and by the file's first line. */
  readonly recipe: string;
  /** The fields allowed in the first line besides `type` and `recipe`. */
  readonly head: readonly string[];
  /** Parses the history. Throws HistoryFormatError, which names the line and the field. */
  readonly read: (head: Fields, lines: readonly Fields[]) => FormHistory;
}

/** Parsed items and their source lines. */
interface Records<Item> {
  readonly items: readonly Item[];
  readonly lines: readonly Fields[];
}

/** Parses the lines of one type, in order. */
export function ofType<Item>(
  lines: readonly Fields[],
  type: string,
  read: (fields: Fields) => Item,
): Records<Item> {
  const own = lines.filter((fields) => fields.text('type') === type);
  return { items: own.map(read), lines: own };
}

/** Rejects lines of any other type, so that a typo does not silently drop a line. */
export function onlyTypes(lines: readonly Fields[], types: readonly string[]): void {
  for (const fields of lines) fields.oneOf('type', types);
}

/** Attaches the source lines to a recipe checker's violations. */
export function withSourceLines(
  violations: readonly RecipeViolation[],
  { lines }: Records<unknown>,
): readonly FormViolation[] {
  return violations.map((violation) => {
    const involved = violation.involved.flatMap((at) => lines[at] ?? []);
    return {
      ...violationMessageOf(violation),
      details: involved.map((fields) => verbatim(fields.quote())),
      data: { rule: violation.rule, lines: involved.map(({ line }) => line) },
    };
  });
}

export function formReport(
  violations: readonly FormViolation[],
  more: StructuredMessage | null = null,
): FormReport {
  return { verdict: violations.length > 0 ? 'violation' : 'linearizable', violations, more };
}

/** Converts the result of a linearizability search to a `FormReport`. */
export function reportFromSearch(report: LinearizabilityReport): FormReport {
  const { verdict, violations, explanations, checks } = report;
  const undecided = checks.find(({ status }) => status === 'unknown');
  return {
    verdict,
    violations: violations.map((each, at) => ({
      ...violationMessageOf(each),
      details: each.details,
      data: explanations[at],
    })),
    more: undecided?.detail ?? null,
  };
}

// --- common fields

/** Reads an optional time. Returns null if the field is null or absent. */
export function maybeNs(fields: Fields, name: string): number | null {
  return fields.has(name) ? fields.integer(name) : null;
}

export function span(fields: Fields): { readonly callNs: number; readonly returnNs: number | null } {
  const [callNs, returnNs] = [fields.integer('call'), maybeNs(fields, 'return')];
  if (returnNs !== null && returnNs < callNs) fields.fail('return', 'later than the call');
  return { callNs, returnNs };
}

/** Reads a list of strings. */
export function texts(fields: Fields, name: string): string[] {
  return fields.list(name, 'a list of strings', (value) => (typeof value === 'string' ? value : null));
}

export function integers(fields: Fields, name: string): number[] {
  return fields.list(name, 'a list of integers', (value) =>
    Number.isSafeInteger(value) ? (value as number) : null,
  );
}

/** Reads `client`, `call` and `return`. Equal times count as concurrent. */
export function timesOf(
  fields: Fields,
  id: number,
): Pick<
  Operation<never, never>,
  'process' | 'client' | 'callNs' | 'callSequence' | 'returnNs' | 'returnSequence'
> {
  const { callNs, returnNs } = span(fields);
  if (returnNs === null && statusOf(fields) === 'ok') fields.fail('return', 'a time, as the status is ok');
  const client = fields.has('client') ? fields.text('client') : `line ${fields.line}`;
  return {
    process: id,
    client,
    callNs,
    callSequence: 0,
    returnNs,
    returnSequence: returnNs === null ? null : 1,
  };
}

/** Reads `status`. Default: `ok` if the line has a `return`, otherwise `unknown`. */
export function statusOf(fields: Fields): 'ok' | 'fail' | 'unknown' {
  if (fields.has('status')) return fields.oneOf('status', ['ok', 'fail', 'unknown']);
  return fields.has('return') ? 'ok' : 'unknown';
}

/**
 * An operation's call and return times. If `returnNs` is null, it may take effect at any later time, or
 * never.
 */
export interface Span {
  readonly callNs: number;
  readonly returnNs: number | null;
}

/** Whether `a` returned before `b` was called. Equal times count as concurrent. */
export function isOver(a: Span, b: Span): boolean {
  return a.returnNs !== null && a.returnNs < b.callNs;
}

/**
 * A violation found by a recipe checker. `involved` holds indexes into the checker's input. `Rule` is the
 * union of the checker's rules, and the tests have a violating history for each.
 */
export interface RecipeViolation<Rule extends string = string> extends StructuredMessage {
  readonly rule: Rule;
  readonly involved: readonly number[];
}
