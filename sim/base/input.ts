/**
 * Validation of what users write: scenarios, options, fault schedules and files. All of it goes through zod.
 *
 *     etcd(): expected `autoCompaction.ms` to be a whole number from 1, found "5s".
 *     etcd(): unknown field `prevote`. Did you mean preVote?
 *
 * A schema's own error message must be a noun phrase, because it follows "expected `field` to be".
 */
import * as z from 'zod';
import { hintFor } from './near_name.ts';
import { type FieldPath, UsageError } from './usage_error.ts';

// Turn off zod's JIT. It compiles schemas with `new Function`, which the viewer's content security policy
// forbids.
z.config({ jitless: true });

export { UsageError };

/** The first validation problem found in a value. */
export interface InputProblem {
  readonly path: FieldPath;
  /** The path as it is written in code: `nemesis.faults[0]`. */
  readonly field: string;
  readonly expected: string;
  readonly found: string;
  /** The field, the expectation and the actual value, formatted as one line. */
  readonly message: string;
}

/** Returns `value` if it matches the schema. Otherwise throws a UsageError that starts with `subject`. */
export function checkInput<Value>(schema: z.ZodType, value: Value, subject: string): Value {
  const problem = findProblem(schema, value);
  if (problem !== null) throw new UsageError(`${subject}: ${problem.message}`, problem.path);
  return value;
}

/**
 * Returns the first problem with `value`, or null if it matches the schema. Use this instead of `checkInput`
 * to throw a different error class.
 */
export function findProblem(schema: z.ZodType, value: unknown): InputProblem | null {
  const { error } = schema.safeParse(value, { error: describeExpectation });
  if (error === undefined) return null;
  const issue = mainIssue(error.issues);
  const path = issue.code === 'unrecognized_keys' ? [...issue.path, ...issue.keys.slice(0, 1)] : issue.path;
  const field = z.core.toDotPath(path);
  const found = describeValue(path.reduce<unknown>((parent, key) => Reflect.get(Object(parent), key), value));
  if (issue.code === 'unrecognized_keys' || issue.code === 'invalid_key') {
    const problem = issue.code === 'invalid_key' ? 'invalid name' : 'unknown field';
    return { path, field, expected: 'absent', found, message: `${problem} \`${field}\`. ${issue.message}` };
  }
  const message = `expected ${field === '' ? '' : `\`${field}\` to be `}${issue.message}, found ${found}.`;
  return { path, field, expected: issue.message, found, message };
}

type Issue = z.core.$ZodIssue;

/** Picks the issue to report. A misspelt key comes first, because it also explains a missing field. */
function mainIssue(issues: readonly Issue[]): Issue {
  const issue = issues.find(({ code }) => code === 'unrecognized_keys') ?? (issues[0] as Issue);
  if (issue.code !== 'invalid_union' || issue.errors.length === 0) return issue;
  // The value matches no alternative of a union. Report the alternative whose issues are about its fields
  // rather than its type, because the user probably meant that one.
  const alternatives = issue.errors.toSorted((a, b) => a.length - b.length).map(mainIssue);
  const meant = alternatives.find(({ path, code }) => path.length > 0 || code === 'unrecognized_keys');
  return meant === undefined ? issue : { ...meant, path: [...issue.path, ...meant.path] };
}

const typeNames: Readonly<Record<string, string>> = {
  int: 'a whole number',
  boolean: 'true or false',
  object: 'an object',
  record: 'an object',
  array: 'an array',
  tuple: 'an array',
  never: 'absent',
  undefined: 'absent',
  null: 'null',
  nonoptional: 'present',
};

/**
 * Describes what a schema expected, as a noun phrase such as "a whole number". For an unknown or invalid key
 * it returns a complete hint instead.
 */
function describeExpectation(issue: z.core.$ZodRawIssue): string {
  switch (issue.code) {
    case 'invalid_type':
      return typeNames[issue.expected] ?? `a ${issue.expected}`;
    case 'invalid_value':
      return listAlternatives(issue.values.map(describeValue));
    case 'too_small':
      return describeLimit(
        issue.origin,
        `${issue.inclusive === false ? 'more than' : 'at least'} ${issue.minimum}`,
      );
    case 'too_big':
      return describeLimit(
        issue.origin,
        `${issue.inclusive === false ? 'less than' : 'at most'} ${issue.maximum}`,
      );
    case 'not_multiple_of':
      return `a multiple of ${issue.divisor}`;
    case 'invalid_format':
      return `a string that matches ${issue.pattern ?? issue.format}`;
    case 'invalid_union': {
      // For a discriminated union, zod gives the allowed values of the discriminator instead of one error per
      // alternative.
      const options: unknown = issue['options'];
      return listAlternatives(
        Array.isArray(options)
          ? options.map(describeValue)
          : issue.errors.map((each) => mainIssue(each).message),
      );
    }
    case 'unrecognized_keys': {
      const known = keysOf(issue.inst);
      return hintFor(
        issue.keys[0] ?? '',
        known,
        known.length === 0 ? 'Remove it.' : `The fields are ${known.join(', ')}.`,
      );
    }
    case 'invalid_key':
      return hintFor(String(issue.input), keysOf(issue.inst), `Expected ${mainIssue(issue.issues).message}.`);
    case 'invalid_element':
    case 'custom':
      return 'valid';
  }
}

function keysOf(schema: unknown): string[] {
  if (schema instanceof z.ZodObject) return Object.keys(schema.shape);
  return schema instanceof z.ZodRecord && schema.keyType instanceof z.ZodEnum
    ? schema.keyType.options.map(String)
    : [];
}

function describeLimit(type: string, limit: string): string {
  return type === 'array' || type === 'string'
    ? `${typeNames[type] ?? 'a string'} of length ${limit}`
    : limit;
}

function listAlternatives(all: readonly string[]): string {
  const distinct = [...new Set(all)];
  return distinct.length < 2
    ? distinct.join('')
    : `${distinct.slice(0, -1).join(', ')} or ${distinct.at(-1)}`;
}

const shownLengthMax = 60;
const builtinNames: Readonly<Record<string, string>> = {
  Function: 'a function',
  GeneratorFunction: 'a function*',
  AsyncFunction: 'an async function',
  AsyncGeneratorFunction: 'an async function*',
  Object: 'an object',
  Error: 'an Error',
};

/** Describes any value briefly and on one line. */
export function describeValue(value: unknown): string {
  if (typeof value === 'string')
    return JSON.stringify(value.length > shownLengthMax ? `${value.slice(0, shownLengthMax)}...` : value);
  if (typeof value === 'bigint') return `${value}n`;
  if (Array.isArray(value)) return `an array of length ${value.length}`;
  return Object(value) === value ? (builtinNames[tagOf(value)] ?? `a ${tagOf(value)}`) : String(value);
}

function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1);
}

/**
 * Returns a schema for the values that `isOfType` accepts. With `z.custom`, a union would take a rejected
 * value to be of this alternative, and hide the problem with a field of the one that the user meant.
 */
export function typeBy<Type = unknown>(
  isOfType: (value: unknown) => unknown,
  expected: string,
): z.ZodType<Type> {
  return z.custom<Type>().check(({ value, issues }) => {
    if (!isOfType(value)) issues.push({ code: 'custom', input: value, message: expected });
  });
}

/** A whole number in a range, both ends included. */
export function wholeNumber(min: number, max = Number.MAX_SAFE_INTEGER): z.ZodNumber {
  const expected = `a whole number from ${min}${max === Number.MAX_SAFE_INTEGER ? '' : ` to ${max}`}`;
  return z.int(expected).min(min, expected).max(max, expected);
}

/**
 * Returns a schema for an array in an untrusted file. Unlike `z.array`, it stops at the first invalid item,
 * so that a huge invalid array cannot exhaust memory with errors.
 */
export function arrayOf(item: z.ZodType): z.ZodType {
  const upToFirstInvalid = (items: unknown[]): unknown[] =>
    items.slice(0, items.findIndex((each) => !item.safeParse(each).success) + 1);
  return z.preprocess((value) => (Array.isArray(value) ? upToFirstInvalid(value) : value), z.array(item));
}

/**
 * A schema for a plain function or a generator function. Async functions are rejected, because the simulator
 * never waits for a Promise.
 */
export const syncFunction: z.ZodType = typeBy(
  (value) => typeof value === 'function' && !tagOf(value).includes('Async'),
  'a function that is not async',
);

/**
 * A schema for a function that is neither async nor a generator. Checks must be plain functions: calling a
 * generator function does not run its body, so such a check could never fail.
 */
export const plainFunction: z.ZodType = typeBy(
  (value) => tagOf(value) === 'Function',
  'a plain function, neither async nor function*',
);
