/**
 * What the checkers of recipes share: a record for each kind of history, and the fields that most of their JSON lines have.
 *
 * A `RecipeForm` is all that there is to know of a recipe's checker: its name on the command line, its promise, how its lines are read,
 * and how they are judged. `detcd check`, its help and its reports go by the records alone.
 */
import type { Fields } from '../history/file_reading.ts';
import type { Operation } from '../history/operation.ts';
import type { LinearizabilityReport } from '../linearizability/check.ts';
import type { Budget } from '../linearizability/model.ts';
import type { HistoryCheck } from '../linearizability/report.ts';
import { type StructuredMessage, verbatim } from '../../base/message.ts';
import type { Property } from '../../trace/violation.ts';
import { summaryOf } from '../history/messages.ts';

export interface JudgedForm {
  readonly verdict: 'linearizable' | 'violation' | 'unknown';
  readonly violations: readonly FormViolation[];
  /** What else is to be told: something that is counted and no violation. */
  readonly more: StructuredMessage | null;
  /** Where the form has checks of several names. */
  readonly checks?: readonly HistoryCheck[];
}

interface FormViolation extends StructuredMessage {
  /** Where the form has checks of several names. */
  readonly id?: string;
  readonly details: readonly StructuredMessage[];
  /** For programs. */
  readonly data: unknown;
}

export interface FormHistory {
  readonly operations: number;
  readonly judge: (budget: Budget) => JudgedForm;
}

export interface RecipeForm extends Property {
  /** As `--model` and the first line name it. */
  readonly recipe: string;
  /** Fields of the first line beside type and recipe. */
  readonly head: readonly string[];
  /** Throws HistoryFormatError with line and field. */
  readonly read: (head: Fields, lines: readonly Fields[]) => FormHistory;
}

/** Things that were read, and the lines they stood on. */
interface Records<Item> {
  readonly items: readonly Item[];
  readonly lines: readonly Fields[];
}

/** Those of the lines that have this type, read in their order. */
export function ofType<Item>(
  lines: readonly Fields[],
  type: string,
  read: (fields: Fields) => Item,
): Records<Item> {
  const own = lines.filter((fields) => fields.text('type') === type);
  return { items: own.map(read), lines: own };
}

/** No line may have another type: a mistyped one must not pass as one left out. */
export function onlyTypes(lines: readonly Fields[], types: readonly string[]): void {
  for (const fields of lines) fields.oneOf('type', types);
}

/** What a checker of recipes found, with the lines that it is about. */
export function foundIn(
  violations: readonly RecipeViolation[],
  { lines }: Records<unknown>,
): readonly FormViolation[] {
  return violations.map((violation) => {
    const involved = violation.involved.flatMap((at) => lines[at] ?? []);
    return {
      ...summaryOf(violation),
      details: involved.map((fields) => verbatim(fields.quote())),
      data: { rule: violation.rule, lines: involved.map(({ line }) => line) },
    };
  });
}

export function judged(
  violations: readonly FormViolation[],
  more: StructuredMessage | null = null,
): JudgedForm {
  return { verdict: violations.length > 0 ? 'violation' : 'linearizable', violations, more };
}

/** What a search found, in the same words as for the store. */
export function judgedBySearch(report: LinearizabilityReport): JudgedForm {
  const { verdict, violations, explanations, checks } = report;
  const undecided = checks.find(({ status }) => status === 'unknown');
  return {
    verdict,
    violations: violations.map((each, at) => ({
      ...summaryOf(each),
      details: each.details,
      data: explanations[at],
    })),
    more: undecided?.detail ?? null,
  };
}

// --- fields that many have

/** Null where the field is, or is left out. */
export function maybeNs(fields: Fields, name: string): number | null {
  return fields.has(name) ? fields.integer(name) : null;
}

export function span(fields: Fields): { readonly callNs: number; readonly returnNs: number | null } {
  const [callNs, returnNs] = [fields.integer('call'), maybeNs(fields, 'return')];
  if (returnNs !== null && returnNs < callNs) fields.fail('return', 'later than the call');
  return { callNs, returnNs };
}

/** The items of a list, each read as `read` does. */
export function texts(fields: Fields, name: string): string[] {
  return fields.list(name, 'a list of texts', (value) => (typeof value === 'string' ? value : null));
}

export function integers(fields: Fields, name: string): number[] {
  return fields.list(name, 'a list of integers', (value) =>
    Number.isSafeInteger(value) ? (value as number) : null,
  );
}

/** Who asked and when: `client`, `call`, `return`. Equal times count as concurrent. */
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

/** `ok`, `fail` or `unknown`; left out, it goes by whether there was an answer. */
export function statusOf(fields: Fields): 'ok' | 'fail' | 'unknown' {
  if (fields.has('status')) return fields.oneOf('status', ['ok', 'fail', 'unknown']);
  return fields.has('return') ? 'ok' : 'unknown';
}

/** When something was asked for and answered; `returnNs` null: nobody heard, it may be at any later time or never. */
export interface Span {
  readonly callNs: number;
  readonly returnNs: number | null;
}

/** `a` was over before `b` began. Equal times count as concurrent. */
export function isOver(a: Span, b: Span): boolean {
  return a.returnNs !== null && a.returnNs < b.callNs;
}

/**
 * What a checker of recipes found: a sentence, and positions in its input. `Rule`: all that the checker holds anybody to; the tests have
 * a broken history for each.
 */
export interface RecipeViolation<Rule extends string = string> extends StructuredMessage {
  readonly rule: Rule;
  readonly involved: readonly number[];
}
