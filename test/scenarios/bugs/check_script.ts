import { expect } from 'vitest';
import type { BugScript, InjectedBug } from '../../../scenarios/bugs/injected_bug.ts';
import { withoutRecovery } from '../../../sim/faults/schedule.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { checkPasses } from '../../support/seeded_items.ts';

/** The maximum number of faults in a script. It keeps the scripts as small as a shrunk run. */
const faultsMax = 10;

/**
 * Checks that a script passes and reaches its goals without its bug, and that its first violation with the bug is
 * the bug's `check`. `isOwnSeed` is false in a search, which most seeds can leave after the run with the bug.
 */
export function checkScript(
  { id, check }: Pick<InjectedBug, 'id' | 'check'>,
  { scenario, seed }: Pick<BugScript, 'scenario' | 'seed'>,
  isOwnSeed: boolean,
): void {
  const { info } = runScenario({ scenario, seed, bugs: [id] });
  const violated = [...new Set(info.verdict.violations.map((violation) => violation.id))];
  const [first] = violated;
  if (!isOwnSeed) expect(first).toBe(check);
  const correct = runScenario({ scenario, seed }).info;
  checkPasses(correct);
  expect(first, `with the bug, it violates ${violated.join(', ') || 'nothing'}`).toBe(check);
  expect(correct.sometimes.filter(({ reached }) => !reached)).toEqual([]);
  const faults = withoutRecovery(info.faultSchedule).filter(({ kind }) => kind !== 'note' && kind !== 'goal');
  expect(faults.length).toBeLessThanOrEqual(faultsMax);
}
