/**
 * Measures how the service fared under each family of faults on each machine, for the results page.
 *
 *     fault         |--- partition ---|
 *     outage           |------------------------|
 *     requests      |---------------------------|     until the first that is served after the fault
 *     recovery                        |---------|     until the outage ends
 *
 * Faults overlap, so a request can count for several. The time after a fault's end counts only until another
 * fault is active, or else every brief fault would get the blame for the longest outage.
 */
import { partitionPoint } from '../../../core/base/binary_search.ts';
import { groupBy } from '../../base/group_by.ts';
import { familyOf } from '../../faults/classify.ts';
import type { ScheduledFault } from '../../faults/schedule.ts';
import type { FaultImpact } from '../../trace/activity.ts';
import type { measureAvailability } from '../../trace/availability.ts';
import type { FaultGroup } from '../../trace/fault_groups.ts';
import type { World } from '../world/world.ts';

/** The requests and the outages of a run. */
export type Availability = ReturnType<typeof measureAvailability>;

/** Measures these faults of a finished run. Without a workload, the programs' own calls are the requests. */
export function measureImpacts(
  faults: readonly FaultGroup[],
  { operations, calls, outages }: Availability,
  { lanes, healedNs }: Pick<World, 'lanes' | 'healedNs'>,
): FaultImpact[] {
  const hasWorkload = operations.servedNs.length + operations.errorNs.length > 0;
  const { servedNs, errorNs } = hasWorkload ? operations : calls;
  // A fault without an end is over at once, as a reset is, unless the run ended before it could be healed.
  const endOf = ({ atNs, endNs }: FaultGroup): number => endNs ?? (healedNs < Infinity ? atNs : Infinity);

  function recoveryNsAfter(endNs: number, servedAgainNs: number, nextFaultNs: number): number | null {
    if (!hasWorkload) return null;
    const outage = outages.find((each) => each.endNs > endNs && each.startNs < servedAgainNs);
    if (outage === undefined) return servedAgainNs < Infinity ? 0 : null;
    return nextFaultNs <= endNs ? null : Math.min(outage.endNs, nextFaultNs) - endNs;
  }

  const tries = faults.flatMap((fault) => {
    const endNs = endOf(fault);
    const servedAgainNs = servedNs[countUntil(servedNs, endNs)] ?? Infinity;
    const nextFaultNs = faults.find((other) => endOf(other) > endNs)?.atNs ?? Infinity;
    const untilNs = Math.max(endNs, Math.min(servedAgainNs, nextFaultNs));
    const during = (timesNs: Float64Array): number =>
      countUntil(timesNs, untilNs) - countUntil(timesNs, fault.atNs);
    const family = familyOf(fault.entries[0] as ScheduledFault);
    const measured = {
      // The faults of a service have nothing in common.
      family: family === 'service' ? fault.kind : family,
      served: during(servedNs),
      errors: during(errorNs),
      recoveryNs: recoveryNsAfter(endNs, servedAgainNs, nextFaultNs),
    };
    return machinesOf(fault, lanes).map((machine) => ({ ...measured, machine }));
  });
  return [...groupBy(tries, ({ family, machine }) => `${family} ${machine}`).values()].map((own) => {
    const recoveriesNs = own.flatMap(({ recoveryNs }) => recoveryNs ?? []);
    return [
      own[0].family,
      own[0].machine,
      own.length,
      own.reduce((sum, { served }) => sum + served, 0),
      own.reduce((sum, { errors }) => sum + errors, 0),
      recoveriesNs.length === 0 ? null : Math.max(...recoveriesNs),
    ];
  });
}

/** Names the machines that a fault counts for. A partition counts for its smaller side, if it has one. */
function machinesOf(fault: FaultGroup, lanes: World['lanes']): (string | null)[] {
  const namesOf = (numbers: readonly number[]): string[] =>
    lanes.filter(({ id, kind }) => kind !== 'client' && numbers.includes(id)).map(({ name }) => name);
  if (fault.lanes.length === 0) return [null];
  const smallerSide = 2 * fault.targets.length < fault.lanes.length ? namesOf(fault.targets) : [];
  return smallerSide.length > 0 ? smallerSide : namesOf(fault.lanes);
}

/** Counts the ascending times up to and including `limitNs`. */
function countUntil(timesNs: Float64Array, limitNs: number): number {
  return partitionPoint(timesNs, (ns) => ns <= limitNs);
}
