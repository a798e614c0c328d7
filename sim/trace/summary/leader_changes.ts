/** Selects the elections that count as changes of leader. */
import type { Lane } from '../../base/lane.ts';
import { readServiceEvents, type ServiceEvents } from '../availability.ts';
import type { EventSource } from '../facts/events.ts';
import { TraceFacts } from '../facts/facts.ts';
import type { Election } from '../facts/lives.ts';

/** Leaves out each service's first election, and a primary without terms that merely starts again. */
export function leaderChangesOf(elections: readonly Election[], lanes: readonly Lane[]): Election[] {
  const latest = new Map<string | undefined, Election>();
  return elections.filter((election) => {
    const { lane, term } = election;
    const previous = latest.get(lanes[lane]?.group);
    latest.set(lanes[lane]?.group, election);
    return previous !== undefined && (term > 0 || previous.lane !== lane);
  });
}

/** Like `readServiceEvents`, with the leader changes until `faultsEndNs`. */
export function readMeasuredEvents(
  trace: EventSource,
  lanes: readonly Lane[],
  faultsEndNs: number,
): ServiceEvents {
  const { elections } = new TraceFacts(trace, lanes);
  const changes = leaderChangesOf(elections, lanes).filter(({ atNs }) => atNs <= faultsEndNs);
  return {
    ...readServiceEvents(trace, lanes, faultsEndNs),
    leaderChanges: elections.length === 0 ? undefined : changes,
  };
}
