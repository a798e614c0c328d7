/** The helper for the catalogue's coverage goals. */
import type { Machines, RunState } from '../../sim/run/scenario/scenario.ts';

/** Returns a goal's predicate that calls `holds` only once, at the end of a run, not after every event. */
export function atEnd<Of extends Machines = Machines>(
  holds: (state: RunState<Of>) => boolean,
): (state: RunState<Of>) => boolean {
  return (state) => state.isFinal && holds(state);
}
