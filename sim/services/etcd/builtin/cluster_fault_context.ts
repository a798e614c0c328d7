/**
 * Gives etcd's fault types access to a cluster's members, clients and network. Administrative requests come
 * directly from the simulator, like an operator's etcdctl commands.
 */
import type { ClientRequest } from '../../../../core/api/rpcs.ts';
import { fromText } from '../../../../core/base/bytes.ts';
import { requestId } from '../../../../core/base/ids.ts';
import { failpointSites } from '../../../../core/server/config.ts';
import type { ClientActor } from '../clients/client_actor.ts';
import { adminRequest, machineAt } from '../state/machine.ts';
import type { MemberProcess } from './member/process.ts';
import { MessagesInFlight } from './member/single_messages.ts';
import { simulatorToken, type Transport } from './member/transport.ts';
import { adminEndpoint, type ClusterState } from '../state/cluster_state.ts';
import type { ClusterRequest, EtcdFaultContext, FailpointEffect, Forgery } from '../faults/context.ts';

export class ClusterFaultContext implements EtcdFaultContext {
  readonly clients: readonly ClientActor[];
  readonly messages: MessagesInFlight;
  private readonly clusterState: ClusterState;
  private readonly transport: Transport;
  private readonly processes: readonly MemberProcess[];

  constructor(
    clusterState: ClusterState,
    transport: Transport,
    processes: readonly MemberProcess[],
    clients: readonly ClientActor[],
  ) {
    this.clusterState = clusterState;
    this.transport = transport;
    this.processes = processes;
    this.clients = clients;
    this.messages = new MessagesInFlight(clusterState, transport);
  }

  machine(member: number): MemberProcess {
    return machineAt(this.clusterState, this.processes, member);
  }

  client(client: number): ClientActor {
    return this.clients[client - 1] as ClientActor;
  }

  repeat(from: number, to: number, type: number, last: number): void {
    this.transport.repeat(from, to, type, last);
  }

  forge(from: number, to: number, type: number, how: Forgery): void {
    this.transport.forge(from, to, type, how);
  }

  hasElectionTimer(member: number): boolean {
    return this.machine(member).hasElectionTimer;
  }

  timeOut(member: number, cause: number): void {
    this.machine(member).timeOut(cause);
  }

  /** A member is synchronous, so it cannot sleep. Its errors come from the disk. */
  failpointSites(effect: FailpointEffect): readonly string[] {
    return effect === 'crash' ? failpointSites : [];
  }

  // --- requests from the simulator itself

  changeCluster(via: number, request: ClusterRequest, member: number, cause: number): void {
    this.send(via, adminRequest(request, member), cause);
  }

  /**
   * Proposes `count` no-op entries. As in etcd, listing the alarms goes through the log. The responses are
   * ignored.
   */
  flood(member: number, count: number, cause: number): void {
    for (let left = count; left > 0 && this.machine(member).serves; left--)
      this.send(member, { kind: 'alarm', alarm: { action: 'GET' } }, cause, 0);
  }

  /**
   * Sends a member a linearizable read that belongs to no client. Returns the call's number, or 0 if the
   * member does not accept requests now.
   */
  sendRead(via: number, key: string): number {
    if (!this.machine(via).serves) return 0;
    const cause = this.clusterState.world.addEvent('note', `n${via} receives a linearizable read`);
    return this.send(via, { kind: 'range', range: { key: fromText(key) } }, cause);
  }

  private send(
    via: number,
    request: ClientRequest,
    cause: number,
    call = this.clusterState.admin.allocate(),
  ): number {
    const envelope = {
      client: adminEndpoint,
      call: requestId(call),
      operation: 0,
      request,
      token: simulatorToken,
    };
    this.machine(via).request(envelope, cause);
    return call;
  }
}
