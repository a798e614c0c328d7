/** Classifies lanes. A run can mix services, so the viewer decides what to draw and offer for each lane. */
import { isMachine, type Lane } from '../../sim/base/lane.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';

/**
 * Whether a run is a recorded history, as `detcd check` draws it. A history has no machines, its faults are
 * unknown, and its times may be line numbers.
 */
export function isRecordedHistory({ lanes, activity }: RunInfo): boolean {
  return !lanes.some(isMachine) && activity?.tests === undefined;
}

/** Whether the lane is an etcd member, which has a raft log and a store. */
export function isEtcdMember({ kind, service = 'etcd' }: Lane): boolean {
  return kind === 'member' && service === 'etcd';
}

/**
 * Returns the machines in the order in which they are drawn. etcd's members come last, because in a mixed run
 * the other machines are the code under test.
 */
export function machinesInOrder(lanes: readonly Lane[]): Lane[] {
  return lanes.filter(isMachine).toSorted((a, b) => Number(isEtcdMember(a)) - Number(isEtcdMember(b)));
}

/** Whether the run has clients that can send etcd requests. */
export function hasEtcdClients(lanes: readonly Lane[]): boolean {
  const [client, member] = [lanes.find(({ kind }) => kind === 'client'), lanes.find(isEtcdMember)];
  return client !== undefined && member !== undefined && (client.target ?? member.group) === member.group;
}
