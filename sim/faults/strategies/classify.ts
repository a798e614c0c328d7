/** Classifies a fault: by its family, and by whether it is a repair. */
import { defaultDiskLatency } from '../../world/disk/faults.ts';
import { defaultLinks, type LinkParameters } from '../../world/network.ts';
import type { FaultFamily } from './default_nemesis.ts';
import type { FaultRegistry } from '../registry.ts';
import { type FaultAction, isAnnotation, isSetting, type ScheduledFault } from '../schedule.ts';

/** The default nemesis's families, `disk` for the damage that only a script injects, and `upgrade`. */
export type Family = FaultFamily | 'disk' | 'upgrade';

const kindsOf: Readonly<Partial<Record<Family, readonly string[]>>> = {
  crash: ['crash'],
  kill: ['kill'],
  stop: ['stop'],
  upgrade: ['upgrade'],
  pause: ['pause'],
  preemption: ['preempt'],
  partition: ['partition'],
  network: ['links', 'link', 'clog', 'hold', 'letThrough'],
  connection: ['tcpReset', 'tcpClose', 'tcpStall', 'tcpBlackhole', 'tcpForget'],
  segmentation: ['tcpSegmentation'],
  dns: ['dns'],
  slowDisk: ['disk', 'diskStall'],
  disk: ['diskFaults', 'diskRot', 'diskSwap', 'diskWipe'],
  clock: ['clockDrift', 'clockFreeze', 'clockStep'],
};

const isError = (setting: string): boolean =>
  ['writeErrorPer10k', 'syncError', 'readError'].includes(setting);

/** Returns the family of a fault that is not a repair. */
export function familyOf(fault: FaultAction): string {
  if (fault.kind === 'diskFaults' && Object.keys(fault.faults).some(isError)) return 'diskError';
  if (fault.kind === 'diskFaults' && 'fullAtBytes' in fault.faults) return 'fullDisk';
  if (fault.kind === 'diskFaults' && 'openFilesMax' in fault.faults) return 'openFiles';
  if (fault.kind === 'diskFaults' && Object.keys(fault.faults).join() === 'readDelayNs') return 'slowDisk';
  return Object.entries(kindsOf).find(([, kinds]) => kinds.includes(fault.kind))?.[0] ?? 'service';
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
