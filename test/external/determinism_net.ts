/** Checks that a case of an external suite depends on its seed alone. */
import { join } from 'node:path';
import type { run as Run, Scenario } from '../../sim/api/library.ts';

/** The flags that make a program print the state that would otherwise leak unseen. */
export const probeArgs = ['--require', join(import.meta.dirname, 'state_probe.cjs')];

/**
 * Runs a scenario twice in this thread, and once observed. Returns the first difference, if there is one.
 * The replay that explains a failure observes every call and promise, so the scenario is made to fail. A run
 * that is inconclusive all the same is not observed.
 */
export function findNondeterminism(run: typeof Run, scenario: Scenario): string | undefined {
  const failing = { ...scenario, check: () => 'the end of the run' };
  const [first, second] = [run(failing), run(failing)];
  if (first.digest !== second.digest) return `the second run differs: ${first.digest}, ${second.digest}`;
  try {
    second.explain();
    return undefined;
  } catch (error) {
    return `the observed run differs: ${(error as Error).message}`;
  }
}
