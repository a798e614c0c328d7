/** The query language of the timeline's search. */
import { inEachLanguage, t } from './text.ts';

const queryFields = ['node', 'kind', 'type', 'key', 'op', 'term', 'drop', 'event'] as const;
export type QueryField = (typeof queryFields)[number];
const numberFields: ReadonlySet<QueryField> = new Set(['op', 'term', 'event']);

/**
 * A parsed query, such as `link was cut node:n1 type:append,vote t:100ms..2s`. All of it is in lower case.
 * Full-width (Chinese) colons and commas work too.
 */
export interface Query {
  /** The whole query, with single spaces. */
  readonly text: string;
  /** The parts that are not filters. */
  readonly words: readonly string[];
  /** The alternatives of each filter, from commas and from repeating it. `drop` has 'true' or 'false'. */
  readonly fields: ReadonlyMap<QueryField, readonly string[]>;
  /** The alternative ranges of time. Empty if any time matches. */
  readonly rangesNs: readonly TimeRange[];
  /** The description of an invalid filter, or ''. */
  readonly error: string;
}

type TimeRange = readonly [fromNs: number, toNs: number];

/** Returns the name of each filter in the current language. */
export function fieldNames(): Readonly<Record<QueryField, string>> {
  const names = t`node kind type key op term drop event`.split(' ');
  return Object.fromEntries(queryFields.map((field, at) => [field, names[at]])) as Record<QueryField, string>;
}

/** Lowercases a text and collapses its white space, so that a copied row matches its cells. */
export function normalized(text: string): string {
  return text.replaceAll(/\s{2,}|[^\S ]/g, ' ').toLowerCase();
}

export function parseQuery(typed: string): Query {
  const text = normalized(typed.trim());
  const names = [
    { ...fieldNames(), node: 'lane' },
    ...inEachLanguage(() => [fieldNames(), { node: t`lane` }]).flat(),
  ];
  const words: string[] = [];
  const fields = new Map<QueryField, readonly string[]>();
  const rangesNs: TimeRange[] = [];
  let error = '';
  for (const part of text.split(' ').filter(Boolean)) {
    const [, name = '', value = ''] = /^(\p{L}+)[:\uff1a](.+)$/u.exec(part) ?? [];
    const field = queryFields.find((known) =>
      names.some((each: Partial<Record<QueryField, string>>) => each[known] === name),
    );
    if (name === 't') {
      const range = timeRange(value);
      if (range === null)
        error = t`t: expected a time such as 2s or a range such as 100ms..2s, got "${value}"`;
      else if (range[0] > range[1]) error = t`t: expected the earlier time first, got "${value}"`;
      else rangesNs.push(range);
    } else if (field === undefined) words.push(part);
    else {
      // The page prints a number with commas between its thousands.
      const values = (
        /^\d{1,3}(?:,\d{3})+$/.test(value) && numberFields.has(field) ? value.replaceAll(',', '') : value
      )
        .split(/[,\uff0c]/)
        .filter(Boolean)
        .map((each) => valueOf(field, each));
      if (values.includes(null))
        error =
          field === 'drop'
            ? t`${name}: expected yes or no, got "${value}"`
            : t`${name}: expected a whole number, got "${value}"`;
      fields.set(field, [...(fields.get(field) ?? []), ...values.filter((each) => each !== null)]);
    }
  }
  return { text, words, fields, rangesNs, error };
}

/** Returns a filter's value in its one spelling, or null if it is invalid. */
function valueOf(field: QueryField, value: string): string | null {
  if (field === 'drop') {
    if (['true', ...inEachLanguage(() => t`yes`)].includes(value)) return 'true';
    return ['false', ...inEachLanguage(() => t`no`)].includes(value) ? 'false' : null;
  }
  if (!numberFields.has(field)) return value;
  const [, digits] = /^(?:op)?(\d+)$/.exec(value) ?? [];
  return digits === undefined ? null : String(Number(digits));
}

const unitNs: Readonly<Record<string, number>> = { s: 1e9, ms: 1e6, us: 1e3, '\u00b5s': 1e3, ns: 1 };

function timeRange(text: string): TimeRange | null {
  const [first = '', last] = text.split('..');
  const from = first === '' && last !== undefined ? -Infinity : momentNs(first);
  if (last === undefined) return Number.isNaN(from) ? null : [from, Infinity];
  const to = last === '' ? Infinity : momentNs(last);
  return Number.isNaN(from) || Number.isNaN(to) ? null : [from, to];
}

function momentNs(text: string): number {
  const [, number, unit = 's'] = /^(\d+(?:\.\d+)?)(s|ms|us|\u00b5s|ns)?$/.exec(text) ?? [];
  return number === undefined ? Number.NaN : Number(number) * (unitNs[unit] as number);
}
