/** Runs whatever a scenario is about: a cluster of etcd, or machines with a program of anybody's. Who runs scenarios comes through here. */
import { etcd, type OpenRun, type RunRequest, runScenario as runEtcd } from '../sim/services/etcd/run.ts';
import type { RunSizes } from '../sim/faults/fault.ts';
import { StoryError } from '../sim/faults/story.ts';
import type { AnyRun, System } from '../sim/run/run.ts';
import type { SystemScenario } from '../sim/runtimes/callback/port.ts';
import { ownSystem } from '../sim/runtimes/callback/run.ts';
import type { RunFile } from '../sim/trace/codec.ts';

/** A scenario file may have either; commands that only pass a scenario on need not know which. */
export function isOwnSystem(scenario: object): boolean {
  return systemOf(scenario) !== null;
}

/** Null: etcd. Node programs bring theirs along, for no browser could load it (sim/runtimes/node/host.ts). */
function systemOf({
  program,
  system,
}: Partial<SystemScenario> & { readonly system?: System }): System | null {
  return system ?? (typeof program === 'function' ? ownSystem : null);
}

/** What interventions of this run may name. */
export function sizesOf({
  scenario,
  members,
  clients,
}: {
  readonly scenario: RunRequest['scenario'];
  readonly members?: number | undefined;
  readonly clients?: number | undefined;
}): RunSizes {
  const machines = (members ?? scenario.members) + (scenario.spares ?? 0);
  return { machines, clients: clients ?? scenario.clients, clientsAreMachines: isOwnSystem(scenario) };
}

/** Null for a run of etcd. */
function systemFor(request: RunRequest): System | null {
  if (!isOwnSystem(request.scenario)) return null;
  if ((request.bugs ?? []).length > 0)
    throw new StoryError(`${request.scenario.name} has no planted bugs: its program is not etcd`);
  return systemOf(request.scenario as object);
}

/** `onProgress`: told now and then how far the run is, in virtual time. */
export function runScenario(
  request: RunRequest,
  onProgress?: (nowNs: number, endNs: number) => void,
): RunFile {
  return systemFor(request)?.run(request) ?? runEtcd(request, onProgress);
}

/** What the searches of sim/search run: `shrink(anySystem, request, options)`. */
export const anySystem: System<RunRequest, AnyRun | OpenRun> = {
  run: (request) => runScenario(request),
  open: (request) => systemFor(request)?.open(request) ?? etcd.open(request),
};
