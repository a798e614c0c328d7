/**
 * Finds the faults that reached nothing, such as a partition that dropped no message. A fault type that can
 * miss has a counter of what it hits (`FaultRules.hitCounter`). The fault has reached something if that
 * counter has grown by the time of its repair, or by the end of the run. Counting never changes a run.
 */
import { isFault } from '../../faults/classify.ts';
import type { AnyAction } from '../../faults/fault.ts';
import { referencesIn } from '../../faults/fields.ts';
import type { FaultRegistry } from '../../faults/registry.ts';
import type { FaultAction, ScheduledFault } from '../../faults/schedule.ts';
import type { World } from '../world/world.ts';

/** These kinds set parameters, so each one ends the previous one. */
const parameterKinds: ReadonlySet<string> = new Set(['links', 'disk']);

/** Watches the faults of one run. */
export class FaultReach {
  private readonly registry: FaultRegistry;
  /** The active faults that had hit nothing when they were last checked, each with its check. */
  private readonly watched = new Map<ScheduledFault, () => boolean>();
  private readonly missed = new Set<ScheduledFault>();
  private lastFaultNs: number | undefined;
  private readonly world: World;

  constructor(world: World, registry: FaultRegistry) {
    this.world = world;
    this.registry = registry;
  }

  /** Starts to watch an entry of the schedule that has just been applied. */
  watch(fault: ScheduledFault, countHits?: () => number): void {
    // A Go test must pass under any scheduling, so its stalls are no faults.
    const isScheduling = fault.kind === 'preempt' && this.world.lanes[fault.member]?.kind === 'client';
    if (!isScheduling && isFault(fault, this.registry, this.world.links)) {
      // Simultaneous entries, such as the directions of a partition, are one fault.
      if (this.lastFaultNs !== fault.atNs) for (const gauge of this.world.gauges) gauge.sample();
      this.lastFaultNs = fault.atNs;
      this.world.hasHadFault = true;
    }
    if (countHits === undefined) return;
    const before = countHits();
    this.watched.set(fault, () => countHits() > before);
  }

  /** Call it before any action is applied, because that may end some faults. */
  settle(action: AnyAction): void {
    if (!parameterKinds.has(action.kind) && !this.registry.isRepair(action as FaultAction)) return;
    for (const [fault, hasHit] of this.watched) {
      if (hasHit()) this.watched.delete(fault);
      else if (this.ends(action, fault)) {
        this.watched.delete(fault);
        this.missed.add(fault);
      }
    }
  }

  /** Whether an entry of the run's fault schedule has reached something so far. */
  hasReached(fault: ScheduledFault): boolean {
    return !this.missed.has(fault) && (this.watched.get(fault)?.() ?? true);
  }

  /** Whether a repair ends the fault on all of its machines. One that names no machine applies to all. */
  private ends(repair: AnyAction, fault: ScheduledFault): boolean {
    const { registry } = this;
    if (repair.kind !== fault.kind && registry.find(repair)?.ends?.includes(fault.kind) !== true)
      return false;
    const placesOf = (action: AnyAction): string[] =>
      referencesIn(registry.find(action)?.fields ?? {}, action).map(
        ({ name, number }) => `${name} ${number}`,
      );
    const repaired = placesOf(repair);
    return repaired.length === 0 || placesOf(fault).every((place) => repaired.includes(place));
  }
}
