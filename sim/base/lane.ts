/**
 * A row of the timeline, which represents one endpoint of the network (a machine or a client). Lane 0 is the
 * simulation itself, and holds the faults, violations and goals.
 */
export interface Lane {
  readonly id: number;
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
  /** Set for a machine whose group has published a `term` in its status. */
  readonly hasTerms?: true;
  /** In a run with several services, the group that a client's workload targets. */
  readonly target?: string;
}
