/** Counts the faults of each family on each machine, for the results page. */
import type { FaultTries } from '../../trace/activity.ts';
import type { FaultGroup } from '../../trace/summary/fault_groups.ts';
import { familyOfGroup } from '../../trace/summary/run_figures.ts';
import type { RunInfo } from '../../trace/run_info.ts';

/** Counts these faults of a finished run. A failpoint counts only if it has fired. */
export function countTries(faults: readonly FaultGroup[], { lanes, summary }: RunInfo): FaultTries[] {
  const tries = faults
    .filter(({ entries }) =>
      entries.some((entry) => entry.kind !== 'failpoint' || summary.firedFailpoints?.includes(entry.site)),
    )
    .flatMap((fault) =>
      machinesOf(fault, lanes).map((machine) => ({ family: familyOfGroup(fault), machine })),
    );
  return [...Map.groupBy(tries, ({ family, machine }) => `${family} ${machine}`).values()].map((own) => [
    own[0].family,
    own[0].machine,
    own.length,
  ]);
}

/** Names the machines that a fault counts for. A partition counts for its smaller side, if it has one. */
function machinesOf(fault: FaultGroup, lanes: RunInfo['lanes']): (string | null)[] {
  const namesOf = (numbers: readonly number[]): string[] =>
    lanes.filter(({ id, kind }) => kind !== 'client' && numbers.includes(id)).map(({ name }) => name);
  if (fault.lanes.length === 0) return [null];
  const smallerSide = 2 * fault.targets.length < fault.lanes.length ? namesOf(fault.targets) : [];
  return smallerSide.length > 0 ? smallerSide : namesOf(fault.lanes);
}
