/**
 * Compares stored fault steps with the scenario as it is now, without a run. Steps are invalid if they are
 * malformed or name a machine that does not exist. Valid steps have an obstacle if the nemesis rules them
 * out.
 */
import { UsageError } from '../base/input.ts';
import type { Lane } from '../base/lane.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import { hintFor } from '../base/near_name.ts';
import { familyOf, isFault } from '../faults/classify.ts';
import { type FaultRegistry, faultsOf } from '../faults/registry.ts';
import type { ScheduledFault } from '../faults/schedule.ts';
import {
  type Anchor,
  type FaultStep,
  type NamedAction,
  replaceMachines,
  stemOf,
  targetsPeer,
} from '../faults/steps.ts';
import type { NemesisOptions } from '../faults/strategies/default_nemesis.ts';
import { injectsFaults, openRun, type RunRequest } from '../run/run.ts';
import { layoutOf } from '../run/scenario/layout.ts';
import { boundaryKinds } from '../world/boundaries.ts';
import { defaultLinks } from '../world/network.ts';

/** Throws UsageError, with the step's place, if a step is invalid. */
export function checkSteps(base: RunRequest, steps: readonly FaultStep[]): void {
  const { lanes } = layoutOf(base.scenario, base);
  const registry = faultsOf(base.scenario);
  for (const [index, step] of steps.entries()) {
    const place = `steps[${index}]`;
    if ('leader' in step) requireLane(lanes, step.leader, place);
    else if ('until' in step) checkAnchor(base, lanes, step.until, place);
    else if ('inject' in step) checkInjection(registry, lanes, step.inject, place);
  }
  if (steps.length > 0 && !steps.some((step) => 'inject' in step))
    throw new UsageError('no step injects a fault. Add an `inject` step, or remove all steps.');
}

/** Throws UsageError, which starts with `place`, if an anchor has an unknown machine, peer or kind. */
export function checkAnchor(base: RunRequest, lanes: readonly Lane[], anchor: Anchor, place: string): void {
  const { machine, kind, target = '' } = anchor;
  requireLane(lanes, machine, place);
  // A datagram may go to an address that no machine has.
  const namesPeer = targetsPeer(kind) && !/^[\d.]*$|:/.test(target);
  if (namesPeer) requireLane(lanes, target, place);
  const generic: readonly string[] = boundaryKinds;
  if (generic.includes(kind)) return;
  // Only a run knows the kinds that its services define.
  const run = openRun({ ...base, faultSchedule: [] });
  const kinds = [...new Set([...generic, ...run.injector.serviceBoundaryKinds])];
  run.dispose();
  if (!kinds.includes(kind))
    throw new UsageError(
      `${place}: there is no event "${kind}". ${hintFor(kind, kinds, `Use ${kinds.join(', ')}.`)}`,
    );
}

/** Throws UsageError, which starts with `place`, if a fault is malformed or names an unknown machine. */
export function checkInjection(
  registry: FaultRegistry,
  lanes: readonly Lane[],
  action: NamedAction,
  place: string,
): void {
  const kinds = registry.all.map(({ kind }) => kind);
  if (!kinds.includes(action.kind))
    throw new UsageError(
      `${place}: there is no fault "${action.kind}". ${hintFor(action.kind, kinds, `Use ${kinds.join(', ')}.`)}`,
    );
  const clients = lanes.filter(({ kind }) => kind === 'client');
  const numbered = replaceMachines(action, registry, (name: string, isClient) => {
    const lane = requireLane(lanes, name, place);
    return isClient ? clients.indexOf(lane) + 1 : lane.id;
  });
  registry.checkAction(numbered ?? action, lanes, place);
}

function requireLane(lanes: readonly Lane[], name: unknown, place: string): Lane {
  const lane = typeof name === 'string' ? laneNamed(lanes, name) : undefined;
  if (lane !== undefined) return lane;
  // The first lane is the simulator's own.
  const names = lanes.slice(1).map((each) => each.name);
  throw new UsageError(
    `${place}: the scenario has no machine ${JSON.stringify(name)}. If it was renamed, rename it here too. The machines are ${names.join(', ')}.`,
  );
}

/** Returns the anchors that the steps wait for. */
export function anchorsOf(steps: readonly FaultStep[]): Anchor[] {
  return steps.filter((step) => 'until' in step).map((step) => step.until);
}

/** Returns the reason why the scenario no longer allows one of the stored faults, if there is one. */
export function findObstacle(
  base: RunRequest,
  { steps }: { readonly steps: readonly FaultStep[] },
): StructuredMessage | undefined {
  const { scenario } = base;
  const { lanes } = layoutOf(scenario, base);
  const registry = faultsOf(scenario);
  const awaited = anchorsOf(steps).map((anchor) => anchor.machine);
  const missing = awaited.find((name) => laneNamed(lanes, name) === undefined);
  if (missing !== undefined)
    return msg('stored/no-anchor-machine', 'the scenario has no machine {machine}', { machine: missing });
  for (const { inject: action } of steps.filter((step) => 'inject' in step)) {
    const obstacle = findObstacleToFault(action, scenario, registry, lanes);
    if (obstacle !== undefined) return obstacle;
  }
  return undefined;
}

/** Returns a reason if a stored fault's machines are gone, or the scenario's nemesis now rules it out. */
function findObstacleToFault(
  action: NamedAction,
  scenario: RunRequest['scenario'],
  registry: FaultRegistry,
  lanes: readonly Lane[],
): StructuredMessage | undefined {
  const { kind } = action;
  const named = lanesNamedBy(action, registry, lanes);
  if (named === null)
    return msg('stored/no-machine', 'the scenario no longer has the machines of its {kind}', { kind });
  // Upgrades come from a `versions` service, so the nemesis cannot rule them out.
  if (kind === 'upgrade') return undefined;
  // The run itself reports an unknown kind of fault.
  if (registry.find(action) === undefined) return undefined;
  const fault = castToScheduledFault(action);
  // An action that sets the links back to the scenario's usual parameters counts as a repair.
  const isHarmful = isFault(fault, registry, { ...defaultLinks, ...scenario.links });
  // A harmless action, such as a repair, is always allowed.
  if (!isHarmful || nemesisAllows(scenario, fault, named, lanes)) return undefined;
  return msg('stored/ruled-out', '`nemesis` now rules out its {kind}', { kind });
}

/** A step's action lacks a scheduled fault's time and machine numbers, but classifying it needs neither. */
export function castToScheduledFault(action: NamedAction): ScheduledFault {
  return action as unknown as ScheduledFault;
}

/**
 * Returns those of a fault's machines and clients that still exist. Returns null if the fault is no longer
 * possible, as when a whole side of a partition is gone.
 */
function lanesNamedBy(action: NamedAction, registry: FaultRegistry, lanes: readonly Lane[]): Lane[] | null {
  const named: Lane[] = [];
  // `replaceMachines` visits each name in the fault, and returns null if too few of them resolve.
  const resolved = replaceMachines(action, registry, (name: string) => {
    const lane = laneNamed(lanes, name);
    if (lane !== undefined) named.push(lane);
    return lane?.id;
  });
  return resolved === null ? null : named;
}

/**
 * Whether the scenario's nemesis could inject this fault. `named` are the machines and clients that the fault
 * names, and `lanes` are all of the scenario's.
 */
function nemesisAllows(
  scenario: RunRequest['scenario'],
  fault: ScheduledFault,
  named: readonly Lane[],
  lanes: readonly Lane[],
): boolean {
  const { nemesis = {} } = scenario;
  // A script that injects any fault at all might inject this one.
  if (typeof nemesis === 'function') return injectsFaults(scenario);
  // The stalls of tests belong to no family.
  if (fault.kind === 'preempt' && fault.decays === true) return true;
  // Without a list of fault families, the scenario rules out none.
  const isEnabled = nemesis.faults === undefined || nemesis.faults.some((each) => each === familyOf(fault));
  if (!isEnabled) return false;
  // This kind affects every machine, so all must be targets. The first lane is the simulator's own.
  if (fault.kind === 'links')
    return lanes.slice(1).every((each) => each.kind === 'client' || isTarget(nemesis, each));
  // Clients get faults without being targets, so a fault that names no machine needs no target.
  if (named.every(({ kind }) => kind === 'client')) return true;
  // One target is enough, because a partition also names the machines on the other side.
  return named.some((each) => isTarget(nemesis, each));
}

/**
 * Whether the default nemesis may inject faults into a machine. Its options list machines by name or by
 * group. Without a list, it spares only clients.
 */
export function isTarget(
  { machines, exempt = [] }: NemesisOptions,
  { name, group = name, kind }: Lane,
): boolean {
  const isIn = (names: readonly string[]): boolean => names.includes(name) || names.includes(group);
  if (isIn(exempt)) return false;
  return machines === undefined ? kind !== 'client' : isIn(machines);
}

/**
 * Finds a machine or a client by its stored name. If its group has grown, `worker` finds `worker-1`. If the
 * group has shrunk to one machine, any `worker-N` finds `worker`.
 */
export function laneNamed(lanes: readonly Lane[], name: string): Lane | undefined {
  const groupGrew = (lane: Lane): boolean => lane.name === `${name}-1`;
  // `stemOf` drops the final number: `worker-2` gives `worker-`.
  const groupShrank = (lane: Lane): boolean => `${lane.name}-` === stemOf(name);
  const exact = lanes.find((lane) => lane.name === name);
  return exact ?? lanes.find((lane) => groupGrew(lane) || groupShrank(lane));
}
