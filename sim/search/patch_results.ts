/** The results of a swarm that tests a patch: its changed lines, and its comparison with another build. */
import * as z from 'zod';
import { compareStrings } from '../../core/base/bytes.ts';
import { arrayOf, wholeNumber } from '../base/input.ts';
import { compareSeeds } from '../base/seed.ts';

/** The code in which a build differs from its base. Each line is written as `path:number`. */
export interface Changes {
  /** A release or a commit. */
  readonly base: string;
  /** The first line of each changed statement. */
  readonly lines: readonly string[];
  /** The changed declarations outside functions, which no run can count. */
  readonly declarations: readonly string[];
  /** The modules that the base lacks, or that could not be downloaded. */
  readonly uncompared: readonly string[];
}

/** A field in which the responses of two builds to one request differ. */
export interface ResponseDifference {
  /** The kind of the request, such as `txn`. */
  readonly kind: string;
  /** A path such as `header.revision`, or `error` if the outcomes differ. */
  readonly field: string;
  /** The value of the build that `--against` names, and that of the tested one. */
  readonly expected: string;
  readonly found: string;
  readonly request: string;
  readonly member: number;
  readonly atNs: number;
}

/** The comparison of one seed's runs on two builds. */
export interface ResponseComparison {
  /** The number of the tested build's responses, and of those that came before the runs lost step. */
  readonly responses: number;
  readonly compared: number;
  /** The first one for each kind and field. */
  readonly differences: readonly ResponseDifference[];
}

/** The part of a run's result that is about the patch. */
export interface PatchResult {
  /** By changed line that ran: the families of the faults during or just after which it did. */
  readonly lines: Readonly<Record<string, readonly string[]>>;
  /** Set with `--against`. */
  readonly comparison?: ResponseComparison;
}

const [count, text] = [wholeNumber(0), z.string()];
const strings = arrayOf(text);

/** Validates `Changes`. */
export const changesSchema = z.object({
  base: text,
  lines: strings,
  declarations: strings,
  uncompared: strings,
});

const differenceSchema = z.object({
  kind: text,
  field: text,
  expected: text,
  found: text,
  request: text,
  member: count,
  atNs: count,
});

/** Validates a `PatchResult`. */
export const patchResultSchema = z.object({
  lines: z.record(text, strings),
  comparison: z
    .object({ responses: count, compared: count, differences: arrayOf(differenceSchema) })
    .optional(),
});

interface PatchRun {
  readonly seed: string;
  readonly patch?: PatchResult;
  readonly failpoints?: Readonly<Record<string, number>>;
}

/** The runs that have reached one changed line. */
export interface LineTally {
  readonly line: string;
  readonly runs: number;
  /** The families of the faults under which it ran. */
  readonly faults: readonly string[];
  /** The number of faults that have landed at it. */
  readonly hits: number;
}

/** Counts the runs that have reached each line. */
export function tallyLines(lines: readonly string[], results: readonly PatchRun[]): LineTally[] {
  return lines.map((line) => {
    const reached = results.filter(({ patch }) => patch !== undefined && Object.hasOwn(patch.lines, line));
    return {
      line,
      runs: reached.length,
      faults: [...new Set(reached.flatMap(({ patch }) => patch?.lines[line] ?? []))].sort(compareStrings),
      hits: reached.reduce((sum, { failpoints }) => sum + (failpoints?.[line] ?? 0), 0),
    };
  });
}

/** The comparisons of all runs. */
export interface ComparisonTally<Run> {
  readonly against: string;
  readonly responses: number;
  readonly compared: number;
  /** The differences by kind, field and outcomes, most frequent first. `example` is from the first run. */
  readonly groups: readonly {
    readonly example: ResponseDifference;
    readonly runs: readonly [Run, ...Run[]];
  }[];
}

/** Adds up the comparisons, and groups their differences for review. */
export function tallyComparisons<Run extends PatchRun>(
  against: string,
  results: readonly Run[],
): ComparisonTally<Run> {
  const sum = (field: 'responses' | 'compared'): number =>
    results.reduce((total, { patch }) => total + (patch?.comparison?.[field] ?? 0), 0);
  const all = results
    .toSorted((a, b) => compareSeeds(a.seed, b.seed))
    .flatMap((run) => (run.patch?.comparison?.differences ?? []).map((example) => ({ example, run })));
  const byKey = Map.groupBy(all, ({ example: { kind, field, expected, found } }) =>
    JSON.stringify([kind, field, field === 'error' && [expected, found]]),
  );
  const groups = [...byKey.values()].map(([{ example, run }, ...others]) => ({
    example,
    runs: [run, ...others.map((each) => each.run)] as const,
  }));
  groups.sort((a, b) => b.runs.length - a.runs.length);
  return { against, responses: sum('responses'), compared: sum('compared'), groups };
}
