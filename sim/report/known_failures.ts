/** Formats known failures for tests, swarms and the fleet. */
import type { SuggestedEntry } from '../trace/known_failure.ts';
import { entriesFor } from '../run/verdict/known_failures.ts';
import type { Verdict } from '../trace/run_info.ts';

/** Formats the entry that marks a failure as known. It is one line, and valid as JSON and as JavaScript. */
export function formatEntry(entry: SuggestedEntry): string {
  return JSON.stringify({ reason: 'not fixed yet', ...entry }, null, 1).replaceAll(/\n */g, ' ');
}

/** Returns the lines that offer the entries with which a failed run passes. */
export function suggestKnownFailure({ violations }: Verdict): string[] {
  const [first, ...others] = entriesFor(violations);
  if (first === undefined) return [];
  const hasConsequences = [first, ...others].some(({ consequences }) => consequences !== undefined);
  return [
    `  To search past this bug, add to \`knownFailures\`: ${formatEntry(first)}`,
    ...others.map((entry) => `  This run has a further failure, with its own entry: ${formatEntry(entry)}`),
    ...(hasConsequences
      ? ['  `consequences` lists what failed later in this run. Remove any that is a bug of its own.']
      : []),
  ];
}
