/**
 * The first step of the recovery phase: a majority of a group must serve while the other members are left
 * out. Repairing all members at once can cure a bug before it is seen, as when the third member's vote ends
 * an election that two cannot finish. TigerBeetle's simulator ends its runs in the same way.
 *
 *     n1   faults |--- left out ---|        |-- must serve --|
 *     n2   faults |-- must serve --| rejoin |-- must serve --|-- the rest of the recovery phase --|
 *     n3   faults |-- must serve --|        |--- left out ---|
 *
 * The faults often leave no leader to take out. So a group of programs gets a second round, in which it loses
 * the leader that it has by then, and needs the member that has just rejoined.
 *
 * etcd and the lab state their own goals for this step. The goal of any other group is here:
 *
 *     with a workload      each kind of operation does as usual once, and some operation succeeds
 *     without one          a member of the majority leads, if the group publishes roles
 *
 * Only operations that could be served count against the group. A client may know only a member that is left
 * out, and a client that never tries the new leader shows nothing about the failover.
 */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { describeMinorityState, type MinorityState } from '../../faults/minority_state.ts';
import { hintDetail, type Property } from '../../trace/violation.ts';
import { kindOf } from '../activity/operation_kinds.ts';
import { Rank, rankOf, streakMax } from '../normal/operations.ts';
import type { RunParts } from './parts.ts';
import type { ServiceGroup } from '../scenario/layout.ts';
import type { Attempt } from '../workload/attempt.ts';
import { ScriptClients } from '../workload/clients.ts';
import { networkDueNs } from '../recovery/deadline.ts';
import { candidateGroups, publishesRoles } from './failover_groups.ts';
import type { RecoveryScript } from '../recovery/goals.ts';
import { waitAtMost, withBareMajority } from '../recovery/steps.ts';

/** Violated by a healthy majority that does not serve. */
export const majorityServes: Property = {
  id: 'failover/majority-serves',
  kind: 'liveness',
  guarantee: 'A healthy majority of a group serves while the other members are faulty (liveness).',
};

/**
 * Returns the check that the run's fault schedule asks for, unless it would prove nothing. If the group's
 * service has a step of its own, it runs that instead.
 */
export function startMajorityCheck(run: RunParts): MajorityCheck | undefined {
  const { world, injector } = run;
  const entry = injector.record.findLast((each) => each.kind === 'checkMajority');
  const group = candidateGroups(run).find(({ name }) => name === entry?.group);
  if (entry === undefined) return undefined;
  if (group === undefined) {
    world.warn(
      msg(
        'majority/no-candidate',
        'the majority check of `{group}`, which needs a group of programs or a service with a majority check of its own, with at least three members, that `failover` does not set to `false`',
        { group: entry.group },
      ),
      { kind: 'leftOut' },
    );
    return undefined;
  }
  if (run.awaited !== null || run.hasBootFailed || world.violations.length > 0) return undefined;
  const { name, members, machines, instance } = group;
  if (instance.checkMajority !== undefined) {
    const isRoutine = run.request.scenario.rejectsVacuousPass !== true;
    run.recovery.reach(instance.checkMajority(entry.minority, isRoutine));
    return undefined;
  }
  // A group may need all its members to form for the first time.
  const hasSucceeded = run.clients.ended?.some((each) => rankOf(each) === Rank.succeeded) === true;
  if (!hasSucceeded && world.counts.elections === 0) {
    world.warn(
      msg(
        'majority/never-served',
        'The failover of `{group}` was not checked, because no operation had succeeded and no member had published that it leads.',
        { group: name },
      ),
      { kind: 'unchecked' },
    );
    return undefined;
  }
  const minority = drawMinority(run, group);
  const hasLostMember = members.some((each) => injector.machine(each).isFinished && !minority.includes(each));
  const hasFixedVoters =
    machines.length === members.length && world.consensus.get(name)?.checker.hasFixedQuorum !== false;
  if (hasFixedVoters && !hasLostMember) return new MajorityCheck(run, group, minority, entry.minority);
  world.warn(
    msg(
      'majority/unknown-voters',
      'The failover of `{group}` was not checked, because it has spares, learners, or members that have ended for good.',
      { group: name },
    ),
    { kind: 'unchecked' },
  );
  return undefined;
}

/** Most draws prefer the leader, whose loss forces an election, or the members that are still faulty. */
function drawMinority({ world, injector }: RunParts, { name, members }: ServiceGroup): number[] {
  const random = world.random.fork('minority');
  const leads = (member: number): boolean => injector.groups.get(name)?.leader() === member;
  const isFaulty = (member: number): boolean =>
    !injector.machine(member).isUp || injector.machine(member).paused;
  const isPreferred = random.pick([leads, leads, isFaulty, (): boolean => false]);
  const shuffled = random.shuffle(members);
  const finished = shuffled.filter((member) => injector.machine(member).isFinished);
  return [...new Set([...finished, ...shuffled.filter(isPreferred), ...shuffled])]
    .slice(0, Math.floor((members.length - 1) / 2))
    .sort((a, b) => a - b);
}

/** One demand on the workload's operations, which a single operation can meet. */
interface Demand {
  isMet: boolean;
  readonly failures: { readonly kind: string; readonly attempt: Attempt }[];
  /** Fewer failures than this may be bad luck. */
  failuresMin: number;
}

const outcomeCharsMax = 160;
/** Service counts only after this time, because a leader may go on for a moment without a quorum. */
const leaseNs = 2 * nsPerSecond;
/** A deadline can be ten minutes, which is too costly to wait for if the clients show nothing. */
const untriedNsMax = 30 * nsPerSecond;

/** The step for one group of programs. */
export class MajorityCheck {
  readonly minority: readonly number[];
  /** Whether the majority has met its goal. */
  hasServed = false;
  private readonly run: RunParts;
  private readonly group: ServiceGroup;
  private readonly majority: readonly number[];
  private readonly state: MinorityState;
  private readonly hasRoles: boolean;
  private readonly byKind = new Map<string, Demand>();
  /** A group without a leader may reject every request, which is the usual outcome at a follower. */
  private readonly anySuccess: Demand = { isMet: false, failures: [], failuresMin: streakMax };
  private startNs = 0;
  /** The number of the clients' ended operations that have been read, and of those that counted. */
  private readCount = 0;
  private countedOperations = 0;
  private hasLed = false;

  constructor(run: RunParts, group: ServiceGroup, minority: readonly number[], state: MinorityState) {
    this.run = run;
    this.group = group;
    this.minority = minority;
    this.majority = group.members.filter((member) => !minority.includes(member));
    this.state = state;
    this.hasRoles = publishesRoles(run, group);
  }

  /** Returns the step's goals. Start them once everything but the minority is repaired. */
  *goals(): RecoveryScript<void> {
    const { world, injector, recovery } = this.run;
    world.hasHadFault = true;
    world.stopMeasuring();
    const healthy = injector.endpoints.filter((each) => !this.minority.includes(each));
    yield* withBareMajority(injector, healthy, this.minority, this.awaitService(), this.state);
    recovery.outageEndNs = world.scheduler.nowNs;
  }

  /**
   * Returns the next round, or undefined if a member has ended for good. Call it once all members are
   * repaired. It first gives them a moment to rejoin.
   */
  nextRound(): MajorityCheck | undefined {
    const { world, injector } = this.run;
    world.run(world.scheduler.nowNs + leaseNs);
    if (world.violations.length > 0) return undefined;
    if (this.group.members.some((member) => injector.machine(member).isFinished)) return undefined;
    const leaders = this.group.members.filter((member) => this.leads(member));
    const minority = [...new Set([...leaders, ...world.random.fork('next minority').shuffle(this.majority)])]
      .slice(0, this.minority.length)
      .sort((a, b) => a - b);
    return new MajorityCheck(this.run, this.group, minority, this.state);
  }

  private *awaitService(): RecoveryScript<void> {
    const { world, injector, recovery, clients, bootMs } = this.run;
    const { scheduler } = world;
    this.startNs = scheduler.nowNs;
    this.readCount = clients.ended?.length ?? 0;
    const isUnreached = this.watchOutsiders();
    const terminating = this.majority.map((member) => injector.machine(member));
    yield waitAtMost(recovery.defaultMs, () => !terminating.some(({ isTerminating }) => isTerminating));
    const [repairedNs, networkNs] = [scheduler.nowNs, networkDueNs(world, this.minority)];
    yield waitAtMost(leaseNs / nsPerMs);
    const fromNs = Math.max(repairedNs, networkNs);
    // The default can grow meanwhile.
    const deadlineMs = (): number => recovery.deadlineMs + (recovery.hasUserLimit ? 0 : bootMs);
    const dueNs = (): number => fromNs + deadlineMs() * nsPerMs;
    const missesLeader = (): boolean =>
      this.majority.some((member) => isUnreached(member) && (!this.hasRoles || this.leads(member)));
    const isDecided = (): boolean => {
      this.observe();
      if (world.violations.length > 0) return true;
      if (!this.hasWorkload) return this.hasLed || !this.hasRoles;
      const isLate = scheduler.nowNs >= fromNs + untriedNsMax;
      if (this.unmet.length > 0) return isLate && missesLeader();
      return isLate || this.countedOperations >= streakMax;
    };
    while (!isDecided() && scheduler.nowNs < dueNs())
      yield waitAtMost((dueNs() - scheduler.nowNs) / nsPerMs, isDecided);
    // As in the rest of the recovery phase, only an operation that starts after the deadline is a violation.
    const findMissed = (): Demand | undefined =>
      this.unmet.find(
        ({ failures, failuresMin }) =>
          failures.length >= failuresMin && (failures.at(-1)?.attempt.startNs ?? 0) >= dueNs(),
      );
    // A short `recoverWithinMs` can end before any operation has counted.
    if (!isDecided() && this.hasWorkload)
      yield waitAtMost(recovery.defaultMs, () => isDecided() || findMissed() !== undefined);
    if (world.violations.length > 0) return;
    const failure = findMissed()?.failures.at(-1);
    if (failure !== undefined && !missesLeader()) this.reportFailure(failure.kind, failure.attempt);
    else if (this.countedOperations > 0 && this.unmet.length === 0) this.hasServed = true;
    else if (this.hasWorkload || !this.hasRoles) this.noteUntried();
    else if (this.hasLed) this.hasServed = true;
    else this.reportNoLeader();
    if (this.hasServed) world.declare(majorityServes);
  }

  /** Whether a client is running whose operations the baseline describes. */
  private get hasWorkload(): boolean {
    const { clients, baseline } = this.run;
    if (!(clients instanceof ScriptClients) || baseline === undefined) return false;
    return [...baseline.outcomes.values()].some(Boolean) && clients.running.length > 0;
  }

  /** The demands that operations have failed, and none has met. */
  private get unmet(): Demand[] {
    return [...this.byKind.values(), this.anySuccess].filter(
      ({ isMet, failures }) => !isMet && failures.length > 0,
    );
  }

  private leads(member: number): boolean {
    return this.run.injector.groups.get(this.group.name)?.believesItLeads(member) === true;
  }

  /** Returns a function that tells whether only the group has sent a member messages since this call. */
  private watchOutsiders(): (member: number) => boolean {
    const { endpoints, network } = this.run.injector;
    const outsiders = endpoints.filter((each) => !this.group.machines.includes(each));
    const countOf = (member: number): number => network.counter('sent', outsiders, [member])();
    const before = new Map(this.majority.map((member) => [member, countOf(member)]));
    return (member) => countOf(member) === before.get(member);
  }

  /** Reads the roles, and the operations that have ended since the last call. */
  private observe(): void {
    const { clients, baseline, request } = this.run;
    this.hasLed ||= this.hasRoles && this.majority.some((member) => this.leads(member));
    const { ended = [] } = clients;
    if (baseline === undefined) return;
    for (; this.readCount < ended.length; this.readCount++) {
      const attempt = ended[this.readCount] as Attempt;
      if (attempt.startNs < this.startNs + leaseNs || this.minority.includes(attempt.server)) continue;
      const kind = kindOf(attempt, baseline.classify, request.scenario.operationKind);
      const normal = kind === null ? undefined : baseline.outcomes.get(kind);
      if (kind === null || !normal) continue;
      this.countedOperations++;
      const own = this.byKind.get(kind) ?? { isMet: false, failures: [], failuresMin: 0 };
      this.byKind.set(kind, own);
      const apply = (demand: Demand, rankMin: number): void => {
        demand.failuresMin = Math.max(demand.failuresMin, normal.shortfallsMax);
        if (rankOf(attempt) >= rankMin) demand.isMet = true;
        else demand.failures.push({ kind, attempt });
      };
      apply(own, normal.usual);
      if (normal.best === Rank.succeeded) apply(this.anySuccess, Rank.succeeded);
    }
  }

  private reportFailure(kind: string, { outcome, event }: Attempt): void {
    const { world, clients } = this.run;
    const success = clients.ended?.findLast(
      (each) => each.startNs < this.startNs && rankOf(each) === Rank.succeeded,
    );
    if (success !== undefined) world.recorder?.lastSuccesses.set(majorityServes.id, success.id);
    const message = msg(
      'majority/not-served',
      '`{kind}` still failed on {majority}, a healthy majority of {group}, after {seconds} s with {minority}: {outcome}',
      {
        ...this.describe(),
        kind,
        outcome: outcome?.slice(0, outcomeCharsMax) ?? msg('workload/unanswered', 'no response'),
      },
    );
    this.report(message, [event]);
  }

  private reportNoLeader(): void {
    const message = msg(
      'majority/no-leader',
      '{majority}, a healthy majority of {group}, elected no leader in {seconds} s with {minority}',
      this.describe(),
    );
    this.report(message, []);
  }

  private report(message: StructuredMessage, evidence: readonly number[]): void {
    const { world, recovery } = this.run;
    const { name: group } = this.group;
    const deafHint = msg(
      'majority/deaf-hint',
      'A leader that receives no responses must step down, or its heartbeats prevent an election (CheckQuorum in Raft).',
    );
    const optOut = msg(
      'majority/opt-out',
      'If a majority of {group} need not serve alone, set it to `false` in `failover`.',
      { group },
    );
    world.report(majorityServes, message, {
      cause: { service: group },
      evidence,
      details: [
        ...(this.state === 'deaf' ? [hintDetail(deafHint)] : []),
        ...recovery.describeDeadline(),
        hintDetail(optOut),
      ],
    });
  }

  private noteUntried(): void {
    this.run.world.warn(
      msg(
        'majority/untried',
        'The failover of `{group}` was not checked, because the workload did not keep trying the members of the majority. Let it loop over all members.',
        { group: this.group.name },
      ),
      { kind: 'unchecked' },
    );
  }

  /** Returns the fields of a violation. A member that the faults have left down or paused stays so. */
  private describe() {
    const { world, injector } = this.run;
    const describeMember = (member: number): StructuredMessage => {
      const { acceptsSignals, paused } = injector.machine(member);
      const state = describeMinorityState(!acceptsSignals ? 'down' : paused ? 'paused' : this.state);
      return msg('majority/member', '{member} {state}', { member: world.nameOf(member), state });
    };
    return {
      group: this.group.name,
      majority: this.majority.map((member) => world.nameOf(member)),
      minority: this.minority.map(describeMember),
      seconds: Math.floor((world.scheduler.nowNs - this.startNs) / nsPerSecond),
    };
  }
}
