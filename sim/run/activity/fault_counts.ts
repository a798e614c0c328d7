/**
 * Counts the faults of a run by family, for the summary of a passing test and for rule 5. A family groups
 * related kinds of fault, such as all partitions.
 */
import { familyOf, isFault } from '../../faults/classify.ts';
import type { FaultRegistry } from '../../faults/registry.ts';
import type { ScheduledFault } from '../../faults/schedule.ts';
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
