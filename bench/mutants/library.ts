/** The entry point of a mutated build for `npm run bench`: a small version of `run` from `detcd`. */
import { counts, switchTo } from './switch.ts';
import { catalogue, findScenario } from '../../scenarios/catalogue.ts';
import { swarmRound } from '../../scenarios/swarm_round.ts';
import { runScenario } from '../../sim/run/run.ts';
import { eventsOf } from '../../sim/search/budget.ts';
import { shortDurationMs, swarmRuns } from '../../sim/search/swarm.ts';
import type { EtcdScenario } from '../../sim/services/etcd/service.ts';

/** A run's digest and events, and the ids of the mutants in each of its `counts`. */
export interface MutantRun {
  readonly digest: string;
  readonly events: number;
  readonly reached: readonly number[];
  readonly differed: Readonly<Record<number, number>>;
  readonly surely: readonly number[];
}

interface MutantRunOptions {
  readonly seed: number;
  readonly durationMs?: number;
  /** See `switchTo`. */
  readonly mutant?: number;
}

/** The hit counts of mutants that were reached while the modules loaded. They count for every run. */
const atStart = structuredClone(counts);

const scenarioOf = (name: string) => findScenario(name) as EtcdScenario;

/** Runs a built-in scenario. The result also has the fields of its verdict. */
export function run(name: string, { seed, mutant, ...sizes }: MutantRunOptions): MutantRun {
  Object.assign(counts, structuredClone(atStart));
  switchTo(mutant);
  const { info } = runScenario({ ...sizes, scenario: scenarioOf(name), seed: String(seed) });
  return {
    ...info.verdict,
    digest: info.digest,
    events: eventsOf(info),
    reached: Object.keys(counts.reached).map(Number),
    differed: Object.fromEntries(Object.entries(counts.differed)),
    surely: Object.keys(counts.surely).map(Number),
  };
}

/** Yields the runs of this build's default swarm without end, and without its canaries. */
export function* defaultSwarm(firstSeed: number): Generator<MutantRunOptions & { scenario: string }, void> {
  const names = catalogue.map(({ name }) => name);
  const plan = { firstSeed, runs: Infinity, shard: { number: 1, count: 1 }, canaryEvery: 0 };
  const runs = swarmRuns({ ...plan, scenarios: swarmRound(names, false), hasShortRuns: true });
  for (const { scenario, seed, isShort } of runs) {
    const durationMs = shortDurationMs(scenarioOf(scenario).durationMs);
    yield { scenario, seed: Number(seed), ...(isShort && { durationMs }) };
  }
}
