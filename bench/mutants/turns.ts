/** Divides the runs of a round among the scenarios, by what they find for their cost. */

export interface ScenarioFinds {
  readonly scenario: string;
  /** The mean cost of a run, in any unit. */
  readonly cost: number;
  /** By mutant id: the probability that one run finds it. */
  readonly chances: ReadonlyMap<number, number>;
}

/**
 * Returns each scenario's turns, `runs` in all, with the best scenario first.
 *
 * Each mutant is worth one point, which the scenarios share by their chances to find it. So a mutant that
 * only one scenario finds counts the most. Every scenario gets one turn. The other turns go to those whose
 * points per cost exceed the mean, in proportion to the excess.
 */
export function allotTurns(finds: readonly ScenarioFinds[], runs: number): Map<string, number> {
  const totalChanceOf = (id: number): number => sum(finds.map(({ chances }) => chances.get(id) ?? 0));
  const rated = finds.map(({ scenario, cost, chances }) => {
    const points = sum([...chances].map(([id, chance]) => chance / totalChanceOf(id)));
    return { scenario, rate: points / cost, turns: 1 };
  });
  rated.sort((a, b) => b.rate - a.rate);
  const mean = sum(rated.map(({ rate }) => rate)) / rated.length;
  // This rounds the shares to whole turns (Sainte-Laguë).
  const claimOf = ({ rate, turns }: (typeof rated)[number]): number => (rate - mean) / (2 * turns - 1);
  for (let left = runs - rated.length; left > 0; left--)
    rated.reduce((a, b) => (claimOf(b) > claimOf(a) ? b : a)).turns++;
  return new Map(rated.map(({ scenario, turns }) => [scenario, turns]));
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);
