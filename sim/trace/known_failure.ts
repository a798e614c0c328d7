/**
 * Known failures as data: the entries that a user writes, and how often they occurred. The runner applies
 * them (sim/run/verdict/known_failures.ts).
 */
import * as z from 'zod';
import { arrayOf, wholeNumber } from '../base/input.ts';

/**
 * Selects violations by their typed fields. A violation matches if it agrees with every field that is given.
 * There is no line number, so that a pattern survives edits that move code.
 */
export interface FailurePattern {
  /** The id of the property, such as `process/no-failure`. With a `cause`, `*` stands for any. */
  readonly id: string;
  /** The kind of the violation's subject, such as `duplicate`. Null selects a violation without one. */
  readonly subject?: string | null;
  /** The names of all of the violation's `fields`, in any order. */
  readonly fieldNames?: readonly string[];
  /** The text of a `msg` that your own property returned. `*` stands for any text. */
  readonly message?: string;
  /** The file of the violation's location, relative to its package. */
  readonly file?: string;
  /** The function that failed. A list continues with its callers, and '' is an anonymous function. */
  readonly function?: string | readonly string[];
  /**
   * The source text of the line that failed, without indentation. A list continues with the calling lines. It
   * can match only JavaScript and TypeScript outside node_modules.
   */
  readonly code?: string | readonly string[];
  /** Values of the violation's `cause`. In a string, `*` stands for any text. */
  readonly cause?: Readonly<Record<string, string | number>>;
  /** Values of the violation's `fields`. In a string, `*` stands for any text. */
  readonly fields?: Readonly<Record<string, string | number | boolean | null>>;
}

/**
 * A bug that is known and not fixed yet. Its violations are counted apart, and do not fail a run. A test
 * prints the entry that matches its failure under `DETCD_SEED`, and a swarm with `--verbose`.
 */
export interface KnownFailure extends FailurePattern {
  /** Why the failure is tolerated, such as a link to its ticket. */
  readonly reason: string;
  /**
   * The ids of other properties that this bug breaks in turn (default: none). Their violations are tolerated
   * only in a run that has this failure, and only from its time on.
   */
  readonly consequences?: readonly string[];
}

/** An entry without its reason. */
export type SuggestedEntry = Omit<KnownFailure, 'reason'>;

/** A known failure, with the number of runs that had it. For a single run that is 0 or 1. */
export interface KnownFailureCount {
  /** The entry, as it was given. */
  readonly entry: KnownFailure;
  /** The number of runs in which it matched a violation. */
  readonly runs: number;
}

const chain = z.union([z.string(), z.array(z.string()).min(1)], 'a string or a list of strings');

/** Validates a `FailurePattern`. */
export const failurePatternSchema = z.strictObject({
  id: z.string().min(1),
  subject: z.string().nullable().optional(),
  fieldNames: z.array(z.string()).optional(),
  message: z.string().optional(),
  file: z.string().optional(),
  function: chain.optional(),
  code: chain.optional(),
  cause: z.record(z.string(), z.union([z.string(), z.number()])).optional(),
  fields: z.record(z.string(), z.union([z.string(), z.number(), z.boolean(), z.null()])).optional(),
} satisfies Record<keyof FailurePattern, z.ZodType>);

/** Validates a `SuggestedEntry`. */
export const suggestedEntrySchema = failurePatternSchema.extend({
  consequences: z.array(z.string()).optional(),
});

const knownFailureSchema = suggestedEntrySchema
  .extend({
    reason: z.string().regex(/\S/, 'a text that says why the failure is tolerated'),
  })
  .refine(({ id, cause = {} }) => id !== '*' || Object.keys(cause).length > 0, {
    path: ['id'],
    message: 'the id of a property, because `*` needs a `cause`',
  });

/** Validates a list of `KnownFailure`. */
export const knownFailuresSchema: z.ZodType = z.array(knownFailureSchema);

/** Validates a list of `KnownFailureCount` in a file. */
export const knownFailureCountsSchema: z.ZodType = arrayOf(
  z.object({ entry: knownFailureSchema, runs: wholeNumber(0) }),
);

/** A verdict, or the summary of one. */
export interface WithKnownFailures {
  readonly knownFailures?: readonly KnownFailureCount[];
}

/** Whether a run had a known failure, whatever else it had. */
export function hasKnownFailure({ knownFailures = [] }: WithKnownFailures): boolean {
  return knownFailures.some(({ runs }) => runs > 0);
}

/** Whether a run passed only because all of its violations are known. */
export function hasOnlyKnownFailures(verdict: WithKnownFailures & { readonly passed: boolean }): boolean {
  return verdict.passed && hasKnownFailure(verdict);
}

/** Adds up the counts of equal entries, in the order of their first appearance. */
export function sumKnownFailures(all: readonly WithKnownFailures[]): KnownFailureCount[] {
  const sums = new Map<string, KnownFailureCount>();
  for (const { entry, runs } of all.flatMap(({ knownFailures = [] }) => knownFailures)) {
    const key = JSON.stringify(entry);
    sums.set(key, { entry, runs: runs + (sums.get(key)?.runs ?? 0) });
  }
  return [...sums.values()];
}

/** Returns the entries that `others` does not have, each once. */
export function entriesBesides(
  entries: readonly KnownFailure[] = [],
  others: readonly KnownFailure[] = [],
): KnownFailure[] {
  const seen = new Set(others.map((entry) => JSON.stringify(entry)));
  return entries.filter((entry) => seen.size < seen.add(JSON.stringify(entry)).size);
}
