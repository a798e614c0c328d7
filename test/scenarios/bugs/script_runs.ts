import { expect, it } from 'vitest';
import type { InjectedBug } from '../../../scenarios/bugs/injected_bug.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { withoutRecovery } from '../../../sim/faults/schedule.ts';

/**
 * The maximum number of faults in the scenario that reproduces an injected bug. It keeps those scenarios as
 * small as a shrunk run.
 */
const faultsMax = 10;

/**
 * Defines two tests for each injected bug that has a reproducing scenario (its script). With the bug, the
 * run's first violation must be the one in the bug's `check` field. Without the bug, the run must pass.
 */
export function testBugScripts(bugs: readonly InjectedBug[]): void {
  for (const { id: bug, check, script } of bugs) {
    if (script === null) continue;
    const { scenario, seed } = script;

    it(`${bug} violates "${check}"`, () => {
      const { info } = runScenario({ scenario, seed, bugs: [bug] });
      expect(info.verdict.violations[0]?.id).toBe(check);
      const faults = withoutRecovery(info.faultSchedule).filter(
        ({ kind }) => kind !== 'note' && kind !== 'goal',
      );
      expect(faults.length).toBeLessThanOrEqual(faultsMax);
    });

    it(`the script of ${bug} passes and reaches its goals without the bug`, () => {
      const { info } = runScenario({ scenario, seed });
      expect(info.verdict.violations).toEqual([]);
      expect(info.verdict.passed).toBe(true);
      expect(info.sometimes.filter(({ reached }) => !reached)).toEqual([]);
    });
  }
}
