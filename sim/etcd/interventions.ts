/**
 * Faults in a cluster of etcd: what `AnyInterventions` can't know. The atlas decides how much damage the members' copies of the log may have, and
 * members are asked by the world itself, as a person with etcdctl would.
 */
import type { ClientRequest } from '../../core/api/rpcs.ts';
import { fromText } from '../../core/base/bytes.ts';
import { requestId } from '../../core/base/ids.ts';
import { isFailpointSite } from '../../core/server/config.ts';
import type { ClusterRequest, Forgery, Harm } from '../faults/fault.ts';
import { AnyInterventions } from '../run/interventions.ts';
import type { AtlasMode } from '../world/disk/faults.ts';
import type { ClientActor } from './client_actor.ts';
import { Copies } from './copies.ts';
import { type MemberProcess, worldToken } from './process.ts';
import type { Held, Transport } from './transport.ts';
import { adminEndpoint, type World } from './world.ts';

export class Interventions extends AnyInterventions {
  readonly copies: Copies;
  readonly clients: readonly ClientActor[];
  private readonly world: World;
  private readonly transport: Transport;
  private readonly processes: readonly MemberProcess[];

  constructor(
    world: World,
    transport: Transport,
    processes: readonly MemberProcess[],
    clients: readonly ClientActor[],
  ) {
    super(world, world.options.links);
    this.world = world;
    this.transport = transport;
    this.processes = processes;
    this.clients = clients;
    this.copies = new Copies(world, processes);
  }

  machine(member: number): MemberProcess {
    const process = this.processes[member - 1];
    if (process === undefined)
      throw new RangeError(`intervention on member ${member}: there is no such member`);
    return process;
  }

  // --- the copies

  protected lets(harm: Harm): boolean {
    return this.copies.damage(harm);
  }

  protected diskChanged(member: number): void {
    this.copies.changed(member);
  }

  setAtlas(mode: AtlasMode): void {
    this.copies.setMode(mode);
  }

  releaseDisk(member: number, cause: number): void {
    this.changeDisk(member, cause, (disk) => {
      disk.release();
      this.copies.startWaiting(member);
    });
  }

  wipeDisk(member: number, cause: number): void {
    this.changeDisk(member, cause, (disk) => {
      disk.wipe();
      this.copies.wiped(member);
    });
  }

  override swapDisks(members: readonly [number, number], cause: number): void {
    super.swapDisks(members, cause);
    this.copies.swapped(...members);
  }

  areSwapped([one, two]: readonly [number, number]): boolean {
    return this.copies.areSwapped(one, two);
  }

  isWiped(member: number): boolean {
    return this.copies.isWiped(member);
  }

  // --- the wire

  sendOn(held: readonly unknown[]): void {
    this.transport.releaseHeld(held);
  }

  lose(held: readonly unknown[]): void {
    this.transport.lose(held as readonly Held[], 'loss');
  }

  repeat(from: number, to: number, sort: number, last: number): void {
    this.transport.repeat(from, to, sort, last);
  }

  forge(from: number, to: number, sort: number, how: Forgery): void {
    this.transport.forge(from, to, sort, how);
  }

  hasFailpoint(site: string): boolean {
    return isFailpointSite(site);
  }

  // --- what members are asked by the world itself

  changeCluster(via: number, request: ClusterRequest, member: number, cause: number): void {
    this.send(via, adminRequest(request, member), cause);
  }

  /**
   * Asks a member for a linearizable read, which changes nothing and is no client's. Returns the call's number, 0 if it can't be asked
   * now.
   */
  askForRead(via: number, key: string): number {
    if (!this.machine(via).serves) return 0;
    const cause = this.world.say('note', `n${via} is asked for a read that takes a quorum`);
    return this.send(via, { kind: 'range', range: { key: fromText(key) } }, cause);
  }

  private send(via: number, request: ClientRequest, cause: number): number {
    const call = this.world.admin.ask();
    const envelope = {
      client: adminEndpoint,
      call: requestId(call),
      operation: 0,
      request,
      token: worldToken,
    };
    this.machine(via).request(envelope, cause);
    return call;
  }
}

/** What a person with etcdctl asks one member for. Members are named by their numbers, here and in their addresses. */
function adminRequest(request: ClusterRequest, member: number): ClientRequest {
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
