/** A member's machine as the code sees it that works with both detcd's own etcd and upstream's. */
import type { ClientRequest } from '../../../../core/api/rpcs.ts';
import { fromText } from '../../../../core/base/bytes.ts';
import type { BugId } from '../../../../core/bugs.ts';
import { UsageError } from '../../../base/input.ts';
import type { VirtualMachine } from '../../../run/machines/machine.ts';
import type { ArmedFailpoints } from './failpoints.ts';
import type { ClusterRequest } from '../faults/context.ts';
import type { ClusterState } from './cluster_state.ts';

/** The state of a running member. */
export interface MemberState {
  /** Whether it has read its data directory. */
  readonly ready: boolean;
  /** False while a new member keeps its client port closed. Upstream does not serve at all until then. */
  readonly hasJoined?: boolean;
  /** Whether it has received SIGTERM. */
  readonly isStopping: boolean;
  readonly role: string;
  readonly term: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
}

/** The machine of a member or a spare. */
export interface EtcdMachine extends VirtualMachine {
  /** Null while the process is down. */
  readonly member: MemberState | null;
  readonly failpoints: ArmedFailpoints;
  /** The highest revision that the member is known to have applied. */
  appliedRevision: number;
  /** The injected bugs for the next start. */
  readonly plannedBugs: readonly BugId[];
}

/** Returns the machine with this number. Throws UsageError if it belongs to another service. */
export function machineAt<Machine>(
  clusterState: ClusterState,
  machines: readonly Machine[],
  member: number,
): Machine {
  const machine = machines[member - 1];
  if (machine === undefined)
    throw new UsageError(`${clusterState.world.nameOf(member)} is not a machine of etcd.`);
  return machine;
}

/**
 * Builds an administrative request. A member's peer URL derives from its number, which also stands for its
 * id.
 */
export function adminRequest(request: ClusterRequest, member: number): ClientRequest {
  const ID = BigInt(member);
  const peerURLs = [fromText(`http://n${member}:2380`)];
  switch (request) {
    case 'addMember':
      return { kind: 'member_add', member_add: { peerURLs } };
    case 'addLearner':
      return { kind: 'member_add', member_add: { peerURLs, isLearner: true } };
    case 'removeMember':
      return { kind: 'member_remove', member_remove: { ID } };
    case 'promoteMember':
      return { kind: 'member_promote', member_promote: { ID } };
    case 'moveLeader':
      return { kind: 'move_leader', move_leader: { targetID: ID } };
  }
}
