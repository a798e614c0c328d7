/** Divides the runs of a round among the scenarios, by what they find for their cost. */

export interface ScenarioFinds {
  readonly scenario: string;
  /** The mean cost of a run, in any unit. */
  readonly cost: number;
  /** By mutant id: the probability that one run finds it. */
  readonly chances: ReadonlyMap<number, number>;
}

/**
 * Returns each scenario's runs, `total` in all, with the best scenario first.
 *
 * Each mutant is worth one point, which the scenarios share by their chances to find it. So a mutant that
 * only one scenario finds counts the most. Every scenario gets one run. The other runs go to those whose
 * points per cost exceed the mean, in proportion to the excess.
 */
export function allotRuns(finds: readonly ScenarioFinds[], total: number): Map<string, number> {
  const totalChanceOf = (id: number): number => sum(finds.map(({ chances }) => chances.get(id) ?? 0));
  const rated = finds.map(({ scenario, cost, chances }) => {
    const points = sum([...chances].map(([id, chance]) => chance / totalChanceOf(id)));
    return { scenario, rate: points / cost, runs: 1 };
  });
  rated.sort((a, b) => b.rate - a.rate);
  const mean = sum(rated.map(({ rate }) => rate)) / rated.length;
  // This rounds the shares to whole runs (Sainte-Laguë).
  const claimOf = ({ rate, runs }: (typeof rated)[number]): number => (rate - mean) / (2 * runs - 1);
  for (let left = total - rated.length; left > 0; left--)
    rated.reduce((a, b) => (claimOf(b) > claimOf(a) ? b : a)).runs++;
  return new Map(rated.map(({ scenario, runs }) => [scenario, runs]));
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);
