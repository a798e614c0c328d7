/** The facts that every summary of a run states, computed once from its events. */
import { TraceFacts } from '../facts/facts.ts';
import { type Incident, incidentsOf, type MeasuredRun } from './incidents.ts';
import { type ServedFacts, servedFactsOf } from './served_facts.ts';

/** The incidents of a run, and how it served its workload. */
export interface Outline {
  readonly incidents: readonly Incident[];
  /** Undefined for a run without a workload. */
  readonly served: ServedFacts | undefined;
}

/** Returns the outline of a run. Pass `facts` if the run has a reader already. */
export function outlineOf(
  run: MeasuredRun,
  facts = new TraceFacts(run.trace, run.info.lanes, run.info.summary.virtualNs),
): Outline {
  return { incidents: incidentsOf(run, facts), served: servedFactsOf(run, facts) };
}
