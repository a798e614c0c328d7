/** Formats known failures for tests, swarms and the fleet. */
import { printable } from '../../core/base/bytes.ts';
import { grouped } from '../base/format_values.ts';
import {
  type FailurePattern,
  hasKnownFailure,
  type KnownFailureCount,
  sumKnownFailures,
  type WithKnownFailures,
} from '../trace/known_failure.ts';
import { plural } from './format.ts';
import { patternOf } from '../run/verdict/known_failures.ts';
import type { Verdict } from '../trace/run_info.ts';

/** Formats the entry that marks a failure as known. It is one line, and valid as JSON and as JavaScript. */
export function formatEntry(pattern: FailurePattern): string {
  return JSON.stringify({ reason: 'not fixed yet', ...pattern }, null, 1).replaceAll(/\n */g, ' ');
}

/** Returns a line that offers the entry for a test's first violation, if that can have one. */
export function suggestKnownFailure({ violations: [first] }: Verdict): string[] {
  const pattern = first && patternOf(first);
  return pattern === undefined
    ? []
    : [`To search past this bug, add to \`knownFailures\`: ${formatEntry(pattern)}`];
}

/** Returns a line for each entry, including those that did not occur in `total` runs. */
export function formatKnownCounts(counts: readonly KnownFailureCount[], total: number): string[] {
  return counts.map(({ entry: { id, reason }, runs }) => {
    const entry = id === '*' ? reason : `${id}: ${reason}`;
    return printable(
      runs > 0
        ? `known failure in ${grouped(runs)} of ${plural(total, 'run')}: ${entry}`
        : `known failure that did not occur in ${plural(total, 'run')}: ${entry}`,
    );
  });
}

/** Like `formatKnownCounts`, with a warning for each scenario that has no run without a known failure. */
export function knownFailureLines(
  runs: readonly (WithKnownFailures & { readonly scenario?: string })[],
): string[] {
  const scenarios = new Set(runs.map(({ scenario }) => scenario));
  const isAlone = scenarios.size === 1;
  for (const run of runs) if (!hasKnownFailure(run)) scenarios.delete(run.scenario);
  return [
    ...formatKnownCounts(sumKnownFailures(runs), runs.length),
    ...[...scenarios].map(
      (name) =>
        `warning: every run${isAlone ? '' : ` of ${name}`} had a known failure, so the code and the assertions after it may be untested`,
    ),
  ];
}
