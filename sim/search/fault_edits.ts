/**
 * Edits fault schedules to remove a fault group or to move it in time. A group is what a reader sees as one
 * fault, such as all links of a partition. Its repairs are the entries that end it.
 */
import { isRepair } from '../faults/classify.ts';
import type { FaultRegistry } from '../faults/registry.ts';
import { isAnnotation, isSetting, type ScheduledFault } from '../faults/schedule.ts';
import type { CompleteScenario } from '../run/scenario/scenario.ts';
import type { FaultGroup } from '../trace/fault_groups.ts';

/** Counts the fault groups of a schedule. Consecutive faults of one kind at one instant form a group. */
export function countFaultGroups(
  schedule: readonly ScheduledFault[],
  registry: FaultRegistry,
  scenario: CompleteScenario,
): number {
  const faults = schedule.filter(
    (entry) => !isAnnotation(entry) && !isSetting(entry) && !isRepair(entry, registry, scenario),
  );
  const keys = faults.map(({ atNs, kind }) => `${atNs} ${kind}`);
  return keys.filter((key, index) => key !== keys[index - 1]).length;
}

/** Returns the schedule without the group's faults. Its repairs stay, because they may end others too. */
export function withoutFaultGroup(
  schedule: readonly ScheduledFault[],
  faultGroup: FaultGroup,
): ScheduledFault[] {
  const rest = schedule.filter((entry) => !faultGroup.entries.includes(entry));
  // If no fault remains, drop its repairs too: the shrinker has already run the empty schedule.
  const others = rest.filter((entry) => !faultGroup.repairs.includes(entry));
  return others.every((entry) => isAnnotation(entry) || isSetting(entry)) ? others : rest;
}
