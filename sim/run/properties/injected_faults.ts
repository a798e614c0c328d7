/**
 * Lists a run's faults for its properties, with the same grouping and times as the terminal and the viewer.
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { FaultAction } from '../../faults/schedule.ts';
import type { InjectedFault } from '../../trace/availability.ts';
import type { RunInfo } from '../../trace/run_info.ts';
import { type FaultGroup, scheduleGroupsOf } from '../../trace/summary/fault_groups.ts';
import { listFaults } from '../../trace/summary/run_figures.ts';
import type { FaultInjector } from '../machines/fault_injector.ts';
import type { World } from '../world/world.ts';

/** The time at which the faults that are still active count as repaired. */
const laterNs = Number.MAX_SAFE_INTEGER;

/** Returns the faults so far. `links` is the scenario's network. */
export function listInjectedFaults(
  world: World,
  injector: FaultInjector,
  links: RunInfo['links'],
): InjectedFault[] {
  const { trace, lanes, isOver, scheduler } = world;
  const info = {
    faultSchedule: [...injector.record, ...injector.recoveryFaults],
    faultDescriptions: Object.fromEntries(injector.descriptions),
    lanes,
    ...(links && { links }),
  };
  const repairs = (isOver ? [] : injector.pendingRepairs()) as FaultAction[];
  const groups = scheduleGroupsOf(
    { trace, info },
    injector.faults,
    repairs.map((action) => ({ atNs: laterNs, action })),
  );
  const byEvent = new Map(groups.map((group) => [group.event, group]));
  const faults = listFaults(trace, info, groups, injector.faults, isOver ? scheduler.nowNs : laterNs);
  return faults.map(({ event, family, label, atNs, endNs }) => {
    const group = byEvent.get(event) as FaultGroup;
    const untilNs = Math.min(endNs, group.wholeUntilNs ?? Infinity);
    return {
      family,
      machines: targetsOf(group).map((lane) => world.nameOf(lane)),
      fromMs: atNs / nsPerMs,
      toMs: untilNs === laterNs ? Infinity : untilNs / nsPerMs,
      inRecovery: group.inRecovery === true,
      text: label.message,
    };
  });
}

/**
 * Returns the machines of a fault. For a fault on links, those are the smaller side of each of its entries.
 */
function targetsOf({ entries, targets }: FaultGroup): number[] {
  const sides = entries.flatMap((entry) => {
    const { from, to } = entry as { readonly from?: unknown; readonly to?: unknown };
    if (!Array.isArray(from) || !Array.isArray(to)) return targets;
    return (to.length < from.length ? to : from) as number[];
  });
  return [...new Set(sides)].sort((a, b) => a - b);
}
