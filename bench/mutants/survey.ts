/** A survey runs a build with switches while no mutant is on, to learn which runs each would affect. */
import type { PlannedRun, Variant } from '../bugs/case.ts';
import type { MutantRun } from './library.ts';

export interface SurveyedRun extends MutantRun {
  readonly run: PlannedRun;
}

/** The run is also the twin of all mutants. Throws if it fails, which would find every mutant. */
export async function surveyRun(unmutated: Variant, run: PlannedRun): Promise<SurveyedRun> {
  const { failures, result } = await unmutated(run);
  if (failures[0] !== undefined)
    throw new Error(`${run.scenario} ${run.seed} fails without any mutant: ${failures[0].id}`);
  const { digest, events, reached, differed, surely } = result as MutantRun;
  return { run, digest, events, reached, differed, surely };
}

/** Returns the runs that a mutant may change. It cannot fail any other. */
export function affectedBy(id: number, surveyed: readonly SurveyedRun[]): SurveyedRun[] {
  const sure = surveyed.filter(({ surely }) => surely.includes(id));
  return (sure.length > 0 ? sure : surveyed).filter(({ differed }) => id in differed);
}
