/** Applies the user's changes to the faults of a run. */
import type { ScheduledFault } from '../../sim/faults/schedule.ts';
import type { FaultGroup } from '../../sim/trace/summary/fault_groups.ts';

/** The wanted state of one fault. */
export interface FaultEdit {
  readonly group: FaultGroup;
  readonly isOn: boolean;
  readonly atNs: number;
  /** 0 for a fault without an end. */
  readonly durationNs: number;
}

/** Returns a fault's repairs, except those that also end another fault and so must stay where they are. */
function ownRepairs(group: FaultGroup, all: readonly FaultGroup[]): ScheduledFault[] {
  return group.repairs.filter((repair) =>
    all.every((other) => other === group || !other.repairs.includes(repair)),
  );
}

/** Whether the schedule determines the end of this fault alone. */
export function isResizable(group: FaultGroup, all: readonly FaultGroup[]): boolean {
  return (
    group.endNs !== undefined &&
    (ownRepairs(group, all).length > 0 || group.entries.some((entry) => 'forNs' in entry))
  );
}

/** Returns the schedule after the edits. `edits` has one for each fault, changed or not. */
export function editedSchedule(
  schedule: readonly ScheduledFault[],
  edits: readonly FaultEdit[],
): ScheduledFault[] {
  const groups = edits.map(({ group }) => group);
  const replacements = new Map<ScheduledFault, ScheduledFault[]>();
  for (const { group, isOn, atNs, durationNs } of edits) {
    const movedNs = atNs - group.atNs;
    const longerNs = durationNs - ((group.endNs ?? group.atNs) - group.atNs);
    for (const entry of group.entries) {
      const resized = 'forNs' in entry && longerNs !== 0 ? { ...entry, forNs: durationNs } : entry;
      replacements.set(entry, isOn ? [movedTo(resized, atNs)] : []);
    }
    for (const repair of ownRepairs(group, groups)) {
      const repairNs = Math.max(atNs, repair.atNs + movedNs + longerNs);
      // A repair may heal a part of another fault, so it stays if its own fault is removed.
      if (isOn) replacements.set(repair, [movedTo(repair, repairNs)]);
    }
  }
  return schedule.flatMap((entry) => replacements.get(entry) ?? entry).sort((a, b) => a.atNs - b.atNs);
}

/** A triggered fault loses its trigger when it moves, so that it lands at that very time. */
function movedTo(entry: ScheduledFault, atNs: number): ScheduledFault {
  const { trigger: _, ...untriggered } = entry;
  return atNs === entry.atNs ? entry : { ...untriggered, atNs };
}
