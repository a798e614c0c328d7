/**
 * Gives the machines of a scenario their numbers and names.
 *
 *     machines: { etcd: etcd({ members: 2 }), api: node('./api.ts', { count: 2 }) }, clients: 1
 *
 *     number   1    2    3       4       5
 *     name     n1   n2   api-1   api-2   c1
 */
import { machinesMax } from '../../../core/limits.ts';
import { UsageError } from '../../base/input.ts';
import type { Lane } from '../../base/lane.ts';
import { addressOf, Dns } from '../../world/dns.ts';
import type { CompleteScenario } from './scenario.ts';
import type { AnyService } from './service.ts';
import type { MachineGroup, Topology } from '../world/world.ts';
import { placeInZones, type ZoneFields } from './zones.ts';

/** A service and its machines. */
export interface ServiceGroup extends MachineGroup {
  readonly service: AnyService;
}

/** The machines of one run. */
export interface Layout extends Topology {
  /** In boot order. */
  readonly groups: readonly ServiceGroup[];
  readonly primary: ServiceGroup;
}

/**
 * Computes the layout of a run. Throws UsageError if the sizes are not allowed or two machines share a name.
 */
export function layoutOf(
  scenario: Pick<CompleteScenario, 'name' | 'machines' | 'primary' | 'clients' | 'workload'> & ZoneFields,
  {
    members: size,
    clients = scenario.clients,
  }: { readonly members?: number | undefined; readonly clients?: number | undefined } = {},
): Layout {
  const entries = Object.entries(scenario.machines);
  const first = entries.filter(([, service]) => service.numberedFirst === true);
  if (first.length > 1) {
    const names = first.map(([name]) => `machines.${name}`).join(' and ');
    throw new UsageError(`${scenario.name}: ${names} cannot run in the same scenario: remove one of them.`);
  }
  const ordered = [...new Set([...first, ...entries])];
  const primaryName = scenario.primary ?? entries[0]?.[0];
  const lanes: Lane[] = [{ id: 0, kind: 'world', name: 'world' }];
  const dns = new Dns();
  const register = (name: string, machines: readonly number[]): void => {
    if (!dns.register(name, machines))
      throw new UsageError(`${scenario.name}: two machines are called ${name}: rename one in \`machines\`.`);
  };
  const add = (lane: Omit<Lane, 'id'>, ...aliases: string[]): number => {
    const id = lanes.length;
    lanes.push({ id, ...lane });
    for (const name of [lane.name, addressOf(id), ...aliases]) register(name, [id]);
    return id;
  };
  const groups = ordered.map(([name, service]): ServiceGroup => {
    const isPrimary = name === primaryName;
    const count = isPrimary ? (size ?? service.members) : service.members;
    if (count !== service.members && service.members === 0)
      throw new UsageError(
        `${scenario.name} has only tests and no machines, so it cannot have ${count} members.`,
      );
    if (count !== service.members && service.membersMin === undefined)
      throw new UsageError(
        `${scenario.name}: machines.${name} has a fixed size of ${service.members}: change it there.`,
      );
    const length = count + (service.spares ?? 0);
    const machines = Array.from({ length }, (_, i) => {
      const numbered = `${name}-${i + 1}`;
      const own =
        service.namePrefix === undefined ? (length === 1 ? name : numbered) : `${service.namePrefix}${i + 1}`;
      return add(
        {
          kind: service.hasRoles === true ? 'member' : 'machine',
          name: own,
          group: name,
          service: service.kind,
        },
        numbered,
      );
    });
    const members = machines.slice(0, count);
    if (length > 0) register(name, members);
    const providesClients = isPrimary && typeof scenario.workload !== 'object';
    return { name, service, members, machines, isPrimary, providesClients };
  });
  const primary = groups.find(({ isPrimary }) => isPrimary);
  if (primary === undefined)
    throw new UsageError(
      `${scenario.name}: \`primary\` is "${primaryName}", but \`machines\` has ${groups.map(({ name }) => name).join(', ')}.`,
    );
  const machines = lanes.length - 1;
  if (machines > machinesMax)
    throw new UsageError(
      `${scenario.name}: \`machines\` has ${machines} machines, and the limit is ${machinesMax}.`,
    );
  for (let client = 1; client <= clients; client++)
    add({ kind: 'client', name: `c${client}`, ...(groups.length > 1 && { target: primary.name }) });
  return { ...placeInZones(scenario, lanes, dns), dns, sizes: { machines, clients }, groups, primary };
}

/** The sizes of a scenario that a run can override. */
export type ScenarioSizes = Readonly<Record<'members' | 'clients' | 'durationMs', number>>;

/** Returns the sizes of a run that overrides none. */
export function defaultSizes(scenario: CompleteScenario): ScenarioSizes {
  const { clients, durationMs } = scenario;
  return { members: layoutOf(scenario).primary.members.length, clients, durationMs };
}
