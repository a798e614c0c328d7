/**
 * The file in which `simTest` keeps its failures, by test name. Users commit it. An entry has one of three
 * forms, each of which is replaced by the next as soon as that is available:
 *
 *     "11"                             a seed whose run threw, or had no faults
 *     { seed, machines, faults }       the fault schedule of a run that has not been shrunk yet
 *     { violation, seed, steps }       the shrunk faults, anchored to events
 *
 * A file states its version as a number under the key `$version`. A test's value is a list, so no test can be
 * mistaken for it. A file without the key has version 1.
 */
import { existsSync, readFileSync } from 'node:fs';
import { seedPattern } from '../base/seed.ts';
import { basename, dirname, join } from 'node:path';
import * as z from 'zod';
import { checkInput, UsageError } from '../base/input.ts';
import { findRepeatedKeys } from '../base/parse_json.ts';
import { findVersionProblem, storedFormats } from '../base/stored_formats.ts';
import { stepSchema } from '../faults/steps.ts';
import { updateSharedFile } from '../files/shared_file.ts';
import { decodeText } from '../host/text_file.ts';
import type { StoredFailure } from '../search/stored/neighbourhood.ts';
import type { UnshrunkFailure } from '../search/stored/unshrunk_failure.ts';

export type FailureEntry = string | UnshrunkFailure | StoredFailure;

const seedSchema = z.string('a string of digits').regex(seedPattern, 'a string of digits');
const unshrunkSchema = z.strictObject({
  seed: seedSchema,
  machines: z.array(z.string()),
  // The run validates the rest, because its services define the kinds of fault.
  faults: z.array(z.looseObject({ atNs: z.number(), kind: z.string() })),
  input: z.string().optional(),
  mayNeedMajorityCheck: z.literal(true).optional(),
});
const storedSchema = z.strictObject({
  violation: z.string(),
  message: z.string().optional(),
  seed: seedSchema,
  input: z.string().optional(),
  knobs: z.record(z.string(), z.unknown()).optional(),
  mayNeedMajorityCheck: z.literal(true).optional(),
  steps: z.array(stepSchema),
});

/** `a/b.test.ts` keeps its failures in `a/testdata/b.seeds.json`. */
export function failuresPathOf(testPath: string): string {
  const base = basename(testPath).replace(/(?:\.(?:test|spec))?\.[cm]?[jt]sx?$/, '');
  return join(dirname(testPath), 'testdata', `${base}.seeds.json`);
}

/**
 * Returns the entries by test name, and none if the file is missing. Throws UsageError if it is invalid. A
 * repeated key counts only in a test that `isNeeded`, so the entries of the others may be incomplete.
 */
export function readFailures(
  path: string,
  isNeeded: (test: string) => boolean = () => true,
): Map<string, readonly FailureEntry[]> {
  if (!existsSync(path)) return new Map();
  let text = '';
  let value: unknown;
  try {
    value = JSON.parse((text = decodeText(readFileSync(path), path)));
  } catch (error) {
    if (error instanceof UsageError) throw error;
    const [, position] = /at position (\d+)/.exec(String(error)) ?? [];
    const line = position === undefined ? '' : `:${text.slice(0, Number(position)).split('\n').length}`;
    throw new UsageError(`${path}${line}: expected JSON: ${String(error)}`);
  }
  const repeated = findRepeatedKeys(text).find(({ rootKey }) => rootKey === '$version' || isNeeded(rootKey));
  if (repeated !== undefined)
    throw new UsageError(
      `${path}:${repeated.line}: the key ${JSON.stringify(repeated.key)} is also on line ${repeated.firstLine}, and one would hide the other. If a merge has repeated a test, join its two lists.`,
    );
  const { version, byTest } = splitVersion(value, path);
  checkInput(z.record(z.string(), z.array(z.unknown())), byTest, path);
  const tests = Object.entries(byTest as Record<string, unknown[]>);
  // The form is chosen first, because the error of a union would not name the field.
  for (const [test, entries] of tests)
    checkInput(
      z.object({ [test]: z.tuple(entries.map(schemaFor) as [z.ZodType]) }),
      { [test]: entries },
      path,
    );
  const migrate = (entry: FailureEntry): FailureEntry =>
    withCurrentId(version < 3 ? withBothMeanings(entry) : entry);
  return new Map(tests.map(([test, entries]) => [test, (entries as FailureEntry[]).map(migrate)]));
}

/**
 * In 0.1.0, the recovery phase partitioned a minority of a faulty etcd, and no entry says so. In 0.2.0, only
 * a `checkMajority` fault does that. Both wrote version 2, so such an entry may have either meaning.
 */
function withBothMeanings(entry: FailureEntry): FailureEntry {
  if (typeof entry === 'string') return entry;
  const faults = hasSteps(entry)
    ? entry.steps.flatMap((step) => ('inject' in step ? step.inject : []))
    : entry.faults;
  const isClear = faults.length === 0 || faults.some(({ kind }) => kind === 'checkMajority');
  return isClear ? entry : { ...entry, mayNeedMajorityCheck: true };
}

/** The current ids of the properties that had others in c9e1ce23. */
const renamedProperties = new Map([
  ['store/linearizability', 'history/linearizability'],
  ['workload/progress', 'workload/serves-again'],
]);

function withCurrentId(entry: FailureEntry): FailureEntry {
  if (!hasSteps(entry)) return entry;
  return { ...entry, violation: renamedProperties.get(entry.violation) ?? entry.violation };
}

/** Throws UsageError if the file states a version that this release cannot read. */
function splitVersion(file: unknown, path: string): { version: number; byTest: unknown } {
  const { $version, ...byTest } = Object(file) as { readonly $version?: unknown };
  if ($version === undefined || Array.isArray($version)) return { version: 1, byTest: file };
  const problem = findVersionProblem(storedFormats.failures, $version);
  if (problem !== null) throw new UsageError(`${path}: ${problem.message}.`);
  return { version: $version as number, byTest };
}

function schemaFor(entry: unknown): z.ZodType {
  if (typeof entry !== 'object' || entry === null) return seedSchema;
  return 'faults' in entry ? unshrunkSchema : storedSchema;
}

/**
 * Changes the entries of one test. `update` gets those that are stored by then, also by other processes, and
 * may be called again. Throws UsageError if the file is invalid or cannot be written.
 */
export function updateFailures(
  path: string,
  test: string,
  update: (entries: readonly FailureEntry[]) => readonly FailureEntry[],
): void {
  updateSharedFile(path, () => {
    const tests = readFailures(path);
    tests.set(test, update(tests.get(test) ?? []));
    const file = { $version: storedFormats.failures.version, ...Object.fromEntries(tests) };
    // This drops undefined fields.
    return `${formatJson(JSON.parse(JSON.stringify(file)), 0)}\n`;
  });
}

/** Returns the seed of an entry. */
export function seedOf(entry: FailureEntry): string {
  return typeof entry === 'string' ? entry : entry.seed;
}

/** Whether an entry has its final form. */
export function hasSteps(entry: FailureEntry): entry is StoredFailure {
  return typeof entry !== 'string' && 'steps' in entry;
}

/** The nesting of a step or a fault: in the file, a test, an entry and its list. */
const lineDepth = 4;

/** Indents JSON, but keeps each step on one line, so that the file stays readable in a review. */
function formatJson(value: unknown, depth: number): string {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  const isList = Array.isArray(value);
  const items = Object.entries(value).map(
    ([key, each]) => `${isList ? '' : `${JSON.stringify(key)}: `}${formatJson(each, depth + 1)}`,
  );
  const isFlat = depth === lineDepth - 1 && Object.values(value).every((each) => typeof each !== 'object');
  if (items.length === 0) return isList ? '[]' : '{}';
  if (depth >= lineDepth || isFlat) return isList ? `[${items.join(', ')}]` : `{ ${items.join(', ')} }`;
  const indent = '  '.repeat(depth);
  return `${isList ? '[' : '{'}\n${items.map((item) => `${indent}  ${item}`).join(',\n')}\n${indent}${isList ? ']' : '}'}`;
}
