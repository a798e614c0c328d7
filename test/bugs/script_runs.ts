import { expect, it } from 'vitest';
import type { PlantedBug } from '../../scenarios/bugs/planted_bug.ts';
import { runScenario } from '../../sim/run/run.ts';

/** A shrunk run has at most so many; a script has no more to begin with. */
const interventionsMax = 10;

/** With its bug a script breaks the guarantee that the registry names, and that first; without it everything holds. */
export function itShows(bugs: readonly PlantedBug[]): void {
  for (const { id: bug, check, script } of bugs) {
    if (script === null) continue;
    const { scenario, seed } = script;

    it(`${bug} breaks "${check}"`, () => {
      const { info } = runScenario({ scenario, seed, bugs: [bug] });
      expect(info.verdict.violations[0]?.id).toBe(check);
      const faults = info.faultSchedule.filter(({ kind }) => kind !== 'note' && kind !== 'goal');
      expect(faults.length).toBeLessThanOrEqual(interventionsMax);
    });

    it(`without ${bug} its script breaks nothing, and reaches what it is about`, () => {
      const { info } = runScenario({ scenario, seed });
      expect(info.verdict.violations).toEqual([]);
      expect(info.verdict.passed).toBe(true);
      expect(info.sometimes.filter(({ reached }) => !reached)).toEqual([]);
    });
  }
}
