/**
 * The cluster's membership, as its members log it, and the translation between machine numbers and etcd's
 * 64-bit member ids.
 *
 * Members apply a change at different times, and again when they replay their log. The lines still add up to
 * the newest membership, because an id only ever moves forward: learner, voter, removed.
 */
import type { ClientRequest } from '../../../../core/api/rpcs.ts';
import type { ClusterState } from '../state/cluster_state.ts';

const stages = ['unknown', 'learner', 'voter', 'removed'] as const;
type Stage = (typeof stages)[number];

interface KnownMember {
  /** The machine that its first peer URL names, or 0 while that is unknown. */
  machine: number;
  stage: Stage;
}

/** The members of one run, past and present. */
export class Membership {
  private readonly clusterState: ClusterState;
  private readonly members = new Map<bigint, KnownMember>();
  /** An alarm must keep its id, or one that was raised before its member joined could not be disarmed. */
  private readonly alarmIds = new Map<bigint, bigint>();
  private changes = 0;

  constructor(clusterState: ClusterState) {
    this.clusterState = clusterState;
  }

  /** Returns the machine of a member, or 0 if it is unknown. */
  machineOf(id: bigint): number {
    return this.members.get(id)?.machine ?? 0;
  }

  /**
   * Returns the id of a machine's newest member. A machine that never had one gets an id that does not exist.
   */
  idOf(machine: number): bigint {
    return [...this.members].findLast(([, each]) => each.machine === machine)?.[0] ?? BigInt(machine);
  }

  /** Returns the id of a machine's first member, or 0 if it is unknown. */
  firstIdOf(machine: number): bigint {
    return [...this.members].find(([, each]) => each.machine === machine)?.[0] ?? 0n;
  }

  /** The number of voters at addresses that have no machine. */
  get remoteVoters(): number {
    return [...this.members.values()].filter(({ machine, stage }) => machine === 0 && stage === 'voter')
      .length;
  }

  /** Records the machine of a member. Only the first call for an id counts. */
  locate(id: bigint, machine: number): void {
    const member = this.known(id);
    if (member.machine !== 0) return;
    member.machine = machine;
    this.updateRoster();
  }

  /** Records that some member has applied a change. */
  advance(id: bigint, stage: Stage): void {
    const member = this.known(id);
    if (stages.indexOf(stage) <= stages.indexOf(member.stage)) return;
    member.stage = stage;
    this.updateRoster();
  }

  /** Starts over after a restore, which brings back the founders even if they were removed. */
  reset(founders: readonly number[]): void {
    for (const member of this.members.values())
      member.stage = founders.includes(member.machine) ? 'voter' : 'removed';
  }

  /** Scenarios name a member by its machine's number, which is also its id in detcd's own etcd. */
  withIds(request: ClientRequest): ClientRequest {
    const idOf = (given: bigint): bigint => (this.members.has(given) ? given : this.idOfNumber(given));
    switch (request.kind) {
      case 'member_remove':
        return { ...request, member_remove: { ID: idOf(request.member_remove.ID) } };
      case 'member_promote':
        return { ...request, member_promote: { ID: idOf(request.member_promote.ID) } };
      case 'member_update':
        return {
          ...request,
          member_update: { ...request.member_update, ID: idOf(request.member_update.ID) },
        };
      case 'move_leader':
        return { ...request, move_leader: { targetID: idOf(request.move_leader.targetID) } };
      case 'alarm': {
        const { memberID: given = 0n } = request.alarm;
        const memberID = this.alarmIds.getOrInsertComputed(given, () => idOf(given));
        return { ...request, alarm: { ...request.alarm, memberID } };
      }
      default:
        return request;
    }
  }

  private idOfNumber(given: bigint): bigint {
    return given > 0n && given <= BigInt(Number.MAX_SAFE_INTEGER) ? this.idOf(Number(given)) : given;
  }

  private known(id: bigint): KnownMember {
    return this.members.getOrInsertComputed(id, () => ({ machine: 0, stage: 'unknown' }));
  }

  private updateRoster(): void {
    const { roster, options } = this.clusterState;
    // The initial members are voters from the start, although they are added one by one.
    const byMachine = new Map<number, Stage>(
      Array.from({ length: options.members }, (_, i) => [i + 1, 'voter']),
    );
    for (const { machine, stage } of this.members.values())
      if (machine > 0 && stage !== 'unknown') byMachine.set(machine, stage);
    const members = [...byMachine]
      .filter(([, stage]) => stage !== 'removed')
      .map(([id, stage]) => ({ id, isLearner: stage === 'learner' }));
    roster.learn(members, options.members + ++this.changes);
  }
}
