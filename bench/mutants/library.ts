/** The entry point of a mutated build for `npm run bench -- bugs`: a small version of `run` from `detcd`. */
import { counts } from './switch.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { EtcdScenario } from '../../sim/services/etcd/service.ts';

/** A run's digest, and the ids of the mutants in each of its `counts`. */
export interface MutantRun {
  readonly digest: string;
  readonly reached: readonly number[];
  readonly differed: Readonly<Record<number, number>>;
  readonly surely: readonly number[];
}

/** The hit counts of mutants that were reached while the modules loaded. They count for every run. */
const atStart = structuredClone(counts);

/** Runs a built-in scenario. The result also has the fields of its verdict. */
export function run(name: string, { seed }: { readonly seed: number }): MutantRun {
  Object.assign(counts, structuredClone(atStart));
  const { info } = runScenario({ scenario: findScenario(name) as EtcdScenario, seed: String(seed) });
  return {
    ...info.verdict,
    digest: info.digest,
    reached: [...counts.reached.keys()],
    differed: Object.fromEntries(counts.differed),
    surely: [...counts.surely.keys()],
  };
}
