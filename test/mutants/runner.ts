/** The mutated program: a process with one mistake switched on, or none (-1), that makes the runs which it is told to. */
import { counts } from './switch.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { EtcdScenario } from '../../sim/services/etcd/service.ts';

export interface Run {
  readonly scenario: string;
  readonly seed: string;
}

export interface Ran {
  /** The check that broke; null if none did. */
  readonly check: string | null;
  readonly digest: string;
  readonly reached: readonly number[];
  readonly differed: readonly (readonly [id: number, times: number])[];
  readonly surely: readonly number[];
}

/** What was worked out while the modules were loaded is part of every run. */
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
  } satisfies Ran);
});
