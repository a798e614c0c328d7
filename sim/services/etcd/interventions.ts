/**
 * The context of etcd's faults, and its disk policy. The atlas decides how much damage the members' copies of the log may have, and
 * members are asked by the world itself, as a person with etcdctl would.
 */
import type { ClientRequest } from '../../../core/api/rpcs.ts';
import { fromText } from '../../../core/base/bytes.ts';
import { requestId } from '../../../core/base/ids.ts';
import { isFailpointSite } from '../../../core/server/config.ts';
import { UsageError } from '../../base/input.ts';
import type { DiskPolicy, Harm } from '../../faults/fault.ts';
import { Kind } from '../../trace/kinds.ts';
import type { DamagedMember, DiskDamage } from '../../trace/run_info.ts';
import { Atlas, type AtlasMode, type DamageKind, isFaultless, isUnder } from '../../world/disk/faults.ts';
import type { ClientActor } from './client_actor.ts';
import type { InvariantViolation } from './invariants.ts';
import { type MemberProcess, worldToken } from './process.ts';
import type { Transport } from './transport.ts';
import { adminEndpoint, Ev, type World } from './world.ts';
import type { ClusterRequest, EtcdFaultContext, Forgery } from './faults/context.ts';

export class Interventions implements EtcdFaultContext {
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
    this.world = world;
    this.transport = transport;
    this.processes = processes;
    this.clients = clients;
    this.copies = new Copies(world, processes);
  }

  machine(member: number): MemberProcess {
    const process = this.processes[member - 1];
    if (process === undefined)
      throw new UsageError(`${this.world.shared.nameOf(member)} is not a machine of etcd.`);
    return process;
  }

  client(client: number): ClientActor {
    return this.clients[client - 1] as ClientActor;
  }

  setAtlas(mode: AtlasMode): void {
    this.copies.setMode(mode);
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

  /** A look at the alarms is an entry, as in etcd. Nobody waits for the answers. */
  flood(member: number, count: number, cause: number): void {
    for (let left = count; left > 0 && this.machine(member).serves; left--)
      this.send(member, { kind: 'alarm', alarm: { action: 'GET' } }, cause, 0);
  }

  /**
   * Asks a member for a linearizable read, which changes nothing and is no client's. Returns the call's number, 0 if it can't be asked
   * now.
   */
  askForRead(via: number, key: string): number {
    if (!this.machine(via).serves) return 0;
    const cause = this.world.shared.say('note', `n${via} is asked for a read that takes a quorum`);
    return this.send(via, { kind: 'range', range: { key: fromText(key) } }, cause);
  }

  private send(via: number, request: ClientRequest, cause: number, call = this.world.admin.ask()): number {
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

// --- the members' copies

const logFolder = 'member/wal';

/** Faults that leave a copy as it was once they have ended; a swap ends when the disks are swapped back. */
const passing: readonly DamageKind[] = ['syncError', 'readError', 'full', 'stall', 'swap'];
/** A write that failed may also have left a hole in the log, and then nobody can read on behind it. */
const mayPass: readonly DamageKind[] = [...passing, 'writeError'];

/** From a member's first damage until its copy is whole again. */
interface Episode {
  /** Faults that had taken effect on the disk before this damage. */
  readonly hitsBefore: number;
  /** Null while a fault is on. */
  end: {
    readonly incarnation: number;
    /** What the cluster had committed. */
    readonly commitIndex: number;
  } | null;
}

/**
 * The members' copies of the log: whose files are in whose machine, which copies are damaged, and when one is whole again. The atlas decides
 * how much damage there may be; this tells it what happened.
 *
 * A copy is whole again when its faults were of the passing kind and are off; if one of them had taken effect, the member was started since,
 * and so has read its log; and it has applied what was committed when they ended. A copy with lasting damage, and one that may have forgotten,
 * is not whole again in its member's life.
 */
class Copies implements DiskPolicy {
  readonly mediaFolder = logFolder;
  readonly atlas: Atlas;
  /** When safety was lost: from then on Raft promises nothing. -1: never. */
  safetyLostNs = -1;
  /** The run was unrestricted at some time. */
  private everUnrestricted = false;
  private readonly world: World;
  private readonly processes: readonly MemberProcess[];
  /** By member number: whose files its disk holds; 0 after a wipe. */
  private readonly owners: number[];
  private readonly episodes = new Map<number, Episode>();
  /** Starts that wait for a disk that stands still, by member. */
  private readonly waitingStarts = new Map<number, number>();

  constructor(world: World, processes: readonly MemberProcess[]) {
    this.world = world;
    this.processes = processes;
    this.owners = [0, ...processes.map(({ number }) => number)];
    this.atlas = new Atlas(world.roster.voters, 'recoverable');
    world.roster.onChange = (voters) => this.atlas.setVoters(voters);
  }

  private process(member: number): MemberProcess {
    const process = this.processes[member - 1];
    if (process === undefined)
      throw new RangeError(`disk fault on member ${member}: there is no such member`);
    return process;
  }

  private isHome(member: number): boolean {
    return this.owners[member] === member;
  }

  // --- damage

  /** The records of the log and of snapshots have checksums. bbolt's pages have none. */
  hasChecksums(path: string): boolean {
    return path === logFolder || isUnder(path, logFolder) || path.endsWith('.snap');
  }

  /** Asks the atlas, which first learns which members have recovered. Who is told yes does it. */
  damage({ kinds, members }: Harm): boolean {
    this.noticeRepairs();
    if (!this.atlas.damage(kinds, members)) return false;
    for (const member of members) {
      if (this.atlas.harmAt(member) === null || this.episodes.has(member)) continue;
      this.episodes.set(member, { hitsBefore: this.process(member).disk.faultsHit, end: null });
    }
    if (this.atlas.safetyLost && this.safetyLostNs < 0) this.safetyLostNs = this.world.scheduler.nowNs;
    return true;
  }

  setMode(mode: AtlasMode): void {
    this.atlas.mode = mode;
    if (mode === 'unrestricted') this.everUnrestricted = true;
  }

  /** A disk's faults were changed. */
  changed(member: number): void {
    const episode = this.episodes.get(member);
    if (episode === undefined) return;
    const { disk, incarnation } = this.process(member);
    const off = isFaultless(disk.faults) && !disk.stalled && this.isHome(member);
    const commitIndex = Math.max(...this.processes.map((process) => process.member?.commitIndex ?? 0));
    episode.end = off ? { incarnation, commitIndex } : null;
  }

  /** Frees the places of those that have recovered. */
  private noticeRepairs(): void {
    for (const { member, harm } of this.atlas.damaged()) {
      const episode = this.episodes.get(member);
      if (harm !== 'stops' || episode === undefined || !this.isWhole(member, episode)) continue;
      this.episodes.delete(member);
      this.atlas.repaired(member);
    }
  }

  private isWhole(member: number, { hitsBefore, end }: Episode): boolean {
    const { member: running, disk, incarnation } = this.process(member);
    if (end === null || running === null || !running.ready) return false;
    if (!this.atlas.faultsOf(member).every((kind) => mayPass.includes(kind))) return false;
    const startedSince = incarnation > end.incarnation;
    return (startedSince || disk.faultsHit === hitsBefore) && running.appliedIndex >= end.commitIndex;
  }

  // --- disks in other machines

  swapped(one: number, two: number): void {
    const owner = this.owners[one] as number;
    this.owners[one] = this.owners[two] as number;
    this.owners[two] = owner;
    for (const member of [one, two]) this.changed(member);
  }

  areSwapped(one: number, two: number): boolean {
    return this.owners[one] === two && this.owners[two] === one;
  }

  /** Whose disk holds another member's files: the pairs that a swap would put right. */
  swappedPairs(): (readonly [number, number])[] {
    return this.processes.flatMap(({ number: one }) => {
      const two = this.owners[one] as number;
      return two > one && this.areSwapped(one, two) ? [[one, two] as const] : [];
    });
  }

  wiped(member: number): void {
    this.owners[member] = 0;
  }

  /** In the place of the member's own a disk without a log, on which it begins anew: an empty one, or one that lost what was begun. */
  isWiped(member: number): boolean {
    const { disk } = this.process(member);
    return !this.isHome(member) && !disk.list(logFolder).some((name) => name.endsWith('.wal'));
  }

  // --- starts on a disk that stands still

  /** True if this start must wait; it comes when the disk goes on. */
  postponesStart(member: number, incarnation: number): boolean {
    const process = this.process(member);
    if (!process.disk.stalled || process.incarnation !== incarnation) return false;
    this.waitingStarts.set(member, incarnation);
    const { trace } = this.world;
    trace.add(Kind.diskFault, member, -1, trace.string('start waits'), trace.string(''), 0, 0);
    return true;
  }

  released(member: number): void {
    const incarnation = this.waitingStarts.get(member);
    if (incarnation === undefined) return;
    this.waitingStarts.delete(member);
    const { scheduler } = this.world;
    scheduler.schedule(scheduler.nowNs, Ev.boot, member, 0, incarnation, null);
  }

  // --- what the judges ask

  /** Members that are down because their copies are damaged for good: nobody promised that they come back. */
  lostMembers(): readonly number[] {
    return this.processes.map(({ number }) => number).filter((member) => this.isLost(member));
  }

  /** Down, with damage that explains why it can't come back. Faults that have passed explain nothing. */
  private isLost(member: number): boolean {
    const { isUp, booting } = this.process(member);
    if (isUp || booting || !this.wasHit(member)) return false;
    return !this.isHome(member) || this.atlas.faultsOf(member).some((kind) => !passing.includes(kind));
  }

  /** A fault of the present damage took effect. */
  private wasHit(member: number): boolean {
    return this.process(member).disk.faultsHit > (this.episodes.get(member)?.hitsBefore ?? Infinity);
  }

  /** It may lack what it acknowledged, and can't know. */
  private hasForgotten(member: number): boolean {
    return this.atlas.harmAt(member) === 'forgets' && this.wasHit(member);
  }

  /**
   * Whether nobody promised that this would not happen: after safety was lost, nothing; before, a member that may have forgotten what
   * it acknowledged breaks its own promises, and may find that its log is shorter than its leader knows (etcd panics then, too:
   * `tocommit is out of range`). If it has got back a longer tail that was replaced, the same heartbeat commits that tail, in etcd as here: then
   * one disk was enough to lose safety.
   */
  expects({ invariant, members }: InvariantViolation): boolean {
    if (this.atlas.safetyLost) return true;
    if (!members.every((member) => this.hasForgotten(member))) return false;
    if (
      invariant === 'stateMachineSafety' &&
      members.some((member) => this.world.invariants.hasOldTail.has(member))
    ) {
      this.atlas.safetyLost = true;
      this.safetyLostNs = this.world.scheduler.nowNs;
    }
    return this.atlas.safetyLost || invariant === 'durablePromise' || invariant === 'noPanic';
  }

  /** Whether a member's disk may lack what it acknowledged, and the others' are still enough to lose nothing. */
  forgives(member: number): boolean {
    return !this.atlas.safetyLost && this.hasForgotten(member);
  }

  /** What was done to the members' copies; null if every one stayed whole. */
  damageReport(): Omit<DiskDamage, 'expected'> | null {
    this.noticeRepairs();
    const { atlas } = this;
    const members = this.processes.flatMap(({ number: member }): DamagedMember[] => {
      const faults = atlas.faultsOf(member);
      const harm = atlas.harmAt(member);
      const copy = harm === null ? 'repaired' : harm === 'stops' ? 'damaged' : 'forgetful';
      return faults.length === 0 ? [] : [{ member, faults, copy }];
    });
    if (members.length === 0) return null;
    const mode = this.everUnrestricted ? 'unrestricted' : 'recoverable';
    return { mode, members, safetyLostNs: this.safetyLostNs, availabilityLost: atlas.availabilityLost };
  }
}
