/**
 * An endpoint of the network, and its row on the timeline. Lane 0 is the world: faults, violations, goals.
 */
export interface Lane {
  readonly id: number;
  /** A `member` is a machine with a role such as leader. A `client` runs the workload. */
  readonly kind: 'world' | 'member' | 'machine' | 'client';
  readonly name: string;
  /** A machine's key in the scenario's `machines`, and the kind of that service. */
  readonly group?: string;
  readonly service?: string;
  /** In a run with several services, the group that a client's workload targets. */
  readonly target?: string;
}
