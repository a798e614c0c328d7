import type { LooselyBranded } from '../../core/base/ids.ts';

/**
 * The number of a lane. Lane 0 is the simulation, the machines follow from 1, and then the clients. It is
 * also the endpoint's number in the network, and the index in a run's `lanes`.
 */
export type LaneId = LooselyBranded<number, 'LaneId'>;

/**
 * A row of the timeline, which represents one endpoint of the network (a machine or a client). Lane 0 is the
 * simulation itself, and holds the faults, violations and goals.
 */
export interface Lane {
  readonly id: LaneId;
  /**
   * A `member` is a machine with a role such as leader or follower. A `machine` has no such role. A `client`
   * runs the workload. `world` is lane 0.
   */
  readonly kind: 'world' | 'member' | 'machine' | 'client';
  readonly name: string;
  /**
   * For a machine: `group` is its key in the scenario's `machines`, and `service` is the kind of that
   * service, such as `etcd`.
   */
  readonly group?: string;
  readonly service?: string;
  /** Set for every machine and client of a scenario that has `zones`. */
  readonly zone?: string;
  /** Set for a machine whose group has published a `term` in its status. */
  readonly hasTerms?: true;
  /** In a run with several services, the group that a client's workload targets. */
  readonly target?: string;
}

/** Returns the numbers of the machines and clients in a zone. It is empty if there is no such zone. */
export function endpointsInZone(lanes: readonly Lane[], name: unknown): LaneId[] {
  return typeof name === 'string' ? lanes.filter(({ zone }) => zone === name).map(({ id }) => id) : [];
}

/** Lists each zone with its machines and clients: `east (n1 c1), west (n2)`. It is empty without zones. */
export function formatZones(lanes: readonly Lane[]): string {
  const zones = [
    ...Map.groupBy(
      lanes.filter(({ zone }) => zone !== undefined),
      ({ zone }) => zone,
    ),
  ];
  return zones.map(([zone, own]) => `${zone} (${own.map(({ name }) => name).join(' ')})`).join(', ');
}

/** Whether the lane is a machine, whatever service it runs. */
export function isMachine({ kind }: Lane): boolean {
  return kind === 'member' || kind === 'machine';
}
