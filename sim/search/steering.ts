/**
 * Steers a swarm towards the changed lines that few runs reach. It inserts runs of the scenarios that have
 * reached them, and the plan ends that much earlier. So the choice of runs depends on the order in which they
 * finish, but each one is still a function of its scenario and seed.
 */
import { tallyLines } from './patch_results.ts';
import { countRuns, runKey, type SwarmPlan, type SwarmResult, type SwarmRun, swarmRuns } from './swarm.ts';

/** The results that must be known before any run is steered. */
const openingRuns = 8;
/** The seeds of inserted runs are this far above those of the plan. */
const seedOffset = 1_000_000;

/** Yields the runs that `results` lacks. The caller adds each result to that list as soon as it is known. */
export function* steeredRuns(
  plan: SwarmPlan,
  lines: readonly string[],
  results: readonly SwarmResult[],
): Generator<SwarmRun, void, undefined> {
  const { firstSeed, shard, scenarios } = plan;
  const [done, usedSeeds] = [new Set(results.map(runKey)), new Set(results.map(({ seed }) => seed))];
  const planned = swarmRuns(plan).filter((run) => !done.has(runKey(run)));
  let seed = firstSeed + seedOffset + shard.number - 1;
  for (let started = results.length, total = countRuns(plan); started < total; started++) {
    const counts = started % 3 === 0 || results.length < openingRuns ? [] : tallyLines(lines, results);
    // An untried scenario may yet reach a line that has never run.
    const isExploring = started * shard.count < scenarios.length && counts.some(({ runs }) => runs === 0);
    const rare = counts.filter(({ runs }) => runs > 0 && 2 * runs <= results.length);
    const scenario = isExploring && started % 3 === 2 ? undefined : bestScenario(rare, results);
    while (usedSeeds.has(String(seed))) seed += shard.count;
    const run =
      scenario === undefined ? planned.next().value : { scenario, seed: String(seed), canary: false };
    if (run === undefined) return;
    usedSeeds.add(run.seed);
    yield run;
  }
}

/** Shares the work among the scenarios by how often they reach the lines, of which the rarest count most. */
function bestScenario(
  lines: readonly { readonly line: string; readonly runs: number }[],
  results: readonly SwarmResult[],
): string | undefined {
  const valueOf = ({ patch }: SwarmResult): number =>
    lines.reduce((sum, { line, runs }) => sum + (patch?.lines[line] === undefined ? 0 : 1 / runs), 0);
  const scores = [...Map.groupBy(results, ({ scenario }) => scenario)].map(([scenario, own]) => {
    const value = own.reduce((sum, run) => sum + valueOf(run), 0) / own.length;
    return { scenario, score: value / own.reduce((sum, { work = 0 }) => sum + work, 1) };
  });
  return scores.filter(({ score }) => score > 0).sort((a, b) => b.score - a.score)[0]?.scenario;
}
