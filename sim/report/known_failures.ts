/** Formats known failures for tests, swarms and the fleet. */
import type { FailurePattern } from '../trace/known_failure.ts';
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
    : [`  To search past this bug, add to \`knownFailures\`: ${formatEntry(pattern)}`];
}
