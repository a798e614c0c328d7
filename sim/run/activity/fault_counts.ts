/**
 * Counts the faults of a run by family, for the summary of a passing test and for rule 5. A family groups
 * related kinds of fault, such as all partitions. Besides faults, a schedule has notes, settings and repairs,
 * which `isFault` skips. The `registry` knows the kinds that repair. An entry that restores `links`, the
 * network's parameters without faults, is a repair too.
 */
import { familyOf } from '../../faults/classify.ts';
import type { FaultRegistry } from '../../faults/registry.ts';
import { isAnnotation, isSetting, type ScheduledFault } from '../../faults/schedule.ts';
import { defaultDiskLatency } from '../../world/disk/faults.ts';
import type { LinkParameters } from '../../world/network.ts';

/**
 * Returns the number of faults in each family. Simultaneous entries of one family count once, because a
 * partition has an entry for each direction.
 */
export function countFaultFamilies(
  schedule: readonly ScheduledFault[],
  registry: FaultRegistry,
  links: LinkParameters,
): Record<string, number> {
  const counts: Record<string, number> = {};
  const lastNs = new Map<string, number>();
  for (const fault of schedule) {
    if (!isFault(fault, registry, links)) continue;
    const family = familyOf(fault);
    if (lastNs.get(family) !== fault.atNs) counts[family] = (counts[family] ?? 0) + 1;
    lastNs.set(family, fault.atNs);
  }
  return counts;
}

/**
 * Whether a schedule entry breaks something, as opposed to a note, a repair or a setting of the run. `links`
 * has the network's parameters without faults.
 */
export function isFault(fault: ScheduledFault, registry: FaultRegistry, links: LinkParameters): boolean {
  const differsFrom = (usual: object): boolean =>
    Object.entries(usual).some(([key, value]) => Reflect.get(fault, key) !== value);
  // These two kinds set parameters, and heal by setting the usual ones.
  if (fault.kind === 'links') return differsFrom(links);
  if (fault.kind === 'disk') return fault.lyingSync || differsFrom(defaultDiskLatency);
  return !isAnnotation(fault) && !registry.isRepair(fault) && !isSetting(fault);
}
