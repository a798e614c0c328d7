/** Classifies a fault: by its family, and by whether it is a repair. */
import { defaultDiskLatency } from '../world/disk/faults.ts';
import { defaultLinks, type LinkParameters } from '../world/network.ts';
import type { AnyAction, GenericFaultTraits } from './fault.ts';
import type { FaultRegistry } from './registry.ts';
import { type FaultAction, genericFaults, isAnnotation, isSetting, type ScheduledFault } from './schedule.ts';

const genericByKind = new Map(
  genericFaults.map((each) => [each.kind as string, each as GenericFaultTraits<AnyAction>]),
);

/** Returns the family of a fault. An entry that breaks nothing has no family, so its kind is returned. */
export function familyOf(fault: FaultAction): string {
  const record = genericByKind.get(fault.kind);
  if (record === undefined) return 'service';
  return typeof record.family === 'function' ? record.family(fault) : (record.family ?? fault.kind);
}

/** Whether this fault ends another one. `links` is the scenario's network while no fault is active. */
export function isRepair(
  entry: FaultAction,
  faults: FaultRegistry,
  { links }: { readonly links?: Partial<LinkParameters> | undefined },
): boolean {
  if (entry.kind === 'links')
    return Object.entries({ ...defaultLinks, ...links }).every(
      ([name, value]) => entry[name as keyof LinkParameters] === value,
    );
  if (entry.kind === 'disk')
    return (
      !entry.lyingSync &&
      entry.syncMinNs === defaultDiskLatency.syncMinNs &&
      entry.syncMeanNs === defaultDiskLatency.syncMeanNs
    );
  return faults.isRepair(entry);
}

/**
 * Whether a schedule entry breaks something, as opposed to a note, a repair or a setting of the run. `links`
 * has the network's parameters without faults.
 */
export function isFault(fault: ScheduledFault, registry: FaultRegistry, links: LinkParameters): boolean {
  return !isAnnotation(fault) && !isSetting(fault) && !isRepair(fault, registry, { links });
}
