/**
 * The mutated program's entry point. It enables one mutant (-1 for none) and executes the runs that its
 * parent sends.
 */
import { counts } from './switch.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { EtcdScenario } from '../../sim/services/etcd/service.ts';

export interface Run {
  readonly scenario: string;
  readonly seed: string;
}

export interface MutantRunResult {
  /** The id of the failed check, or null if the run passed. */
  readonly check: string | null;
  readonly digest: string;
  readonly reached: readonly number[];
  readonly differed: readonly (readonly [id: number, times: number])[];
  readonly surely: readonly number[];
}

/** The hit counts of mutants that were reached while the modules loaded. They count for every run. */
const atStart = structuredClone(counts);

process.on('message', ({ scenario, seed }: Run) => {
  Object.assign(counts, structuredClone(atStart));
  const { verdict, digest } = runScenario({ scenario: findScenario(scenario) as EtcdScenario, seed }).info;
  const check = verdict.passed ? null : (verdict.violations[0]?.id ?? 'a check is undecided');
  process.send?.({
    check,
    digest,
    reached: [...counts.reached.keys()],
    differed: [...counts.differed],
    surely: [...counts.surely.keys()],
  } satisfies MutantRunResult);
});
