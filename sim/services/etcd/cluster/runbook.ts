/** The steps of an operator's runbook, as methods of the nemesis. They change a run only through faults. */
import * as z from 'zod';
import { errors } from '../../../../core/api/errors.ts';
import { nsPerMs } from '../../../../core/limits.ts';
import { checkInput, UsageError } from '../../../base/input.ts';
import type { MachineRef } from '../../../faults/fields.ts';
import type { FaultAction } from '../../../faults/schedule.ts';
import type { Nemesis } from '../../../faults/nemesis.ts';
import { type ParameterNames, withParameters } from '../../../faults/parameters.ts';
import { type Script, sleep, until } from '../../../world/script.ts';
import type { ClusterRequest } from '../faults/context.ts';
import { aRevisionBump, type MaintenanceTask } from '../faults/runbook.ts';
import { type EtcdMachine, machineAt } from '../state/machine.ts';
import type { BaseCluster } from './base_cluster.ts';

/**
 * An operator's procedures. Call them with `yield*`. Each waits until it is done, and returns `ok` or the
 * error's text. A step that never succeeds makes a pass inconclusive.
 */
export interface RunbookSteps {
  /** Makes the member the leader. */
  moveLeader(member: MachineRef): Script<string>;
  /** Discards the history before the current revision. */
  compact(): Script<string>;
  /** Rewrites the member's database without its free pages. */
  defragment(member: MachineRef): Script<string>;
  /** Disarms all alarms, such as NOSPACE. */
  disarmAlarms(): Script<string>;
  /** Adds the next spare as a learner, starts it and promotes it. Throws UsageError if there is no spare. */
  growCluster(): Script<string>;
  /** Stops and removes the member, and then grows the cluster. Throws UsageError if there is no spare. */
  replaceMember(member: MachineRef): Script<string>;
  /** Saves a member's database for `restoreSnapshot` (default: the leader's, or else the most recent). */
  saveSnapshot(member?: MachineRef): Script<string>;
  /**
   * Kills all members, and starts the initial ones on new disks from the last saved snapshot. `bumpRevision`
   * (default 0) is etcdutl's `--bump-revision` with `--mark-compacted`. `services.etcd.restores` lists the
   * losses. Throws UsageError if the script has not called `saveSnapshot`.
   */
  restoreSnapshot(options?: { readonly bumpRevision?: number }): Script<string>;
  /**
   * Kills all members, and starts this voter with `--force-new-cluster`. The others stay down, so
   * `growCluster` needs spares. `services.etcd.restores` lists the losses.
   */
  forceNewCluster(member: MachineRef): Script<string>;
}

const parameters: ParameterNames<RunbookSteps> = {
  moveLeader: ['member'],
  compact: [],
  defragment: ['member'],
  disarmAlarms: [],
  growCluster: [],
  replaceMember: ['member'],
  saveSnapshot: ['member'],
  restoreSnapshot: ['options'],
  forceNewCluster: ['member'],
};

const restoreOptions = z.strictObject({ bumpRevision: aRevisionBump }).partial();

/** Sends `via` a request about `member`, and waits for the result. */
type Admin = (request: ClusterRequest, member: number, via: number) => Script<string>;

/** Returns the steps for one nemesis. */
export function createRunbookSteps(cluster: BaseCluster, nemesis: Nemesis, admin: Admin): RunbookSteps {
  const runbook = new Runbook(cluster, nemesis, admin);
  const steps = (Object.keys(parameters) as (keyof RunbookSteps)[]).map((step) => [
    step,
    function* (argument: unknown): Script<string> {
      const hasMember = parameters[step][0] === 'member' && argument !== undefined;
      const member = hasMember ? nemesis.lane(argument as MachineRef).name : '';
      return yield* cluster.steps.record(`${step}(${member})`, runbook[step](argument as never));
    },
  ]);
  return withParameters(Object.fromEntries(steps) as RunbookSteps, parameters);
}

class Runbook implements RunbookSteps {
  private readonly cluster: BaseCluster;
  private readonly nemesis: Nemesis;
  private readonly admin: Admin;
  private hasTriedToSave = false;

  constructor(cluster: BaseCluster, nemesis: Nemesis, admin: Admin) {
    this.cluster = cluster;
    this.nemesis = nemesis;
    this.admin = admin;
  }

  moveLeader(member: MachineRef): Script<string> {
    const { number } = this.machine(member);
    return this.change('moveLeader', number, () => this.cluster.leader() === number);
  }

  *compact(): Script<string> {
    const result = yield* this.maintain('compact');
    return result === errors.compacted.message ? 'ok' : result;
  }

  defragment(member: MachineRef): Script<string> {
    return this.maintain('defragment', this.machine(member).number);
  }

  disarmAlarms(): Script<string> {
    return this.maintain('disarmAlarms');
  }

  *growCluster(): Script<string> {
    const { cluster } = this;
    const spare = this.nextSpare('growCluster');
    const added = yield* this.change('addLearner', spare, () => cluster.members.includes(spare));
    if (added !== 'ok') return added;
    this.nemesis.restart(spare);
    // The run's short log may bring the learner up to date, but a real one would need the whole database.
    const copyNs = cluster.clusterState.databaseSize?.transferNs(cluster.leader() || spare);
    if (copyNs !== undefined) yield* sleep(copyNs / nsPerMs);
    yield* this.untilHealthy([spare]);
    return yield* this.change('promoteMember', spare, () =>
      cluster.clusterState.roster.voters.includes(spare),
    );
  }

  *replaceMember(member: MachineRef): Script<string> {
    const { cluster } = this;
    const machine = this.machine(member);
    const { number } = machine;
    if (cluster.spares.includes(number))
      throw new UsageError(`replaceMember: n${number} is a spare: name the member that it should replace.`);
    this.nextSpare('replaceMember');
    // Fewer voters need this one for the quorum that removes it. It then exits by itself.
    if (cluster.clusterState.roster.voters.length > 2) this.attempt({ kind: 'stop', member: number });
    yield* until(() => !machine.isTerminating, cluster.clusterState.timing.stopMs);
    const removed = yield* this.change('removeMember', number, () => !cluster.members.includes(number));
    return removed === 'ok' ? yield* this.growCluster() : removed;
  }

  saveSnapshot(member?: MachineRef): Script<string> {
    this.hasTriedToSave = true;
    const { cluster } = this;
    const [mostRecent] = cluster.members
      .filter((each) => cluster.serves(each) && !cluster.isLearner(each))
      .sort((a, b) => cluster.commitIndex(b) - cluster.commitIndex(a));
    return this.maintain('saveSnapshot', member ?? (cluster.leader() || mostRecent));
  }

  *restoreSnapshot(options: { readonly bumpRevision?: number } = {}): Script<string> {
    const { bumpRevision = 0 } = checkInput(restoreOptions, options, 'restoreSnapshot');
    const copyMs = this.cluster.clusterState.databaseSize?.restoreMs ?? 0;
    if (copyMs > 0) {
      for (const member of this.cluster.members) this.attempt({ kind: 'kill', member });
      yield* sleep(copyMs);
    }
    if (this.attempt({ kind: 'restoreSnapshot', bumpRevision })) return yield* this.untilRebuilt();
    // A fault can make the save fail in some seeds only, which is not the script's error.
    if (this.hasTriedToSave) return 'no snapshot was saved';
    throw new UsageError(
      'restoreSnapshot: there is no snapshot to restore: call `yield* nemesis.saveSnapshot()` before it.',
    );
  }

  *forceNewCluster(member: MachineRef): Script<string> {
    const { number } = this.machine(member);
    if (this.attempt({ kind: 'forceNewCluster', member: number })) return yield* this.untilRebuilt();
    return `n${number} has no readable data directory of a voter`;
  }

  /** A step that cannot be carried out says so in its result, which the verdict reports. */
  private attempt(action: FaultAction): boolean {
    return this.nemesis.ifPossible(() => this.nemesis.inject(action));
  }

  private machine(member: MachineRef): EtcdMachine {
    return machineAt(this.cluster.clusterState, this.cluster.processes, this.nemesis.machine(member));
  }

  private nextSpare(step: string): number {
    const [spare] = this.cluster.spares;
    if (spare !== undefined) return spare;
    const spares = (this.cluster.clusterState.options.spares ?? 0) + 1;
    throw new UsageError(
      `${step}: each new member needs an unused machine: use etcd({ spares: ${spares} }) or more.`,
    );
  }

  private *untilRebuilt(): Script<string> {
    // At an I/O boundary, the old members run until the turn ends.
    yield* sleep(1);
    return yield* this.untilHealthy(this.cluster.members);
  }

  private *untilHealthy(members: readonly number[]): Script<string> {
    const { cluster } = this;
    const areHealthy = (): boolean => members.every((member) => cluster.isHealthy(member));
    return (yield* until(areHealthy, cluster.restartMs)) ? 'ok' : 'the members did not become healthy';
  }

  /** Returns the leader once it serves, or 0 after the timeout. */
  private *untilLeader(): Script<number> {
    const { cluster } = this;
    const serves = (): boolean => cluster.leader() !== 0 && cluster.isHealthy(cluster.leader());
    return (yield* until(serves, cluster.clusterState.timing.progressMs)) ? cluster.leader() : 0;
  }

  /** Retries a request, because etcd refuses a change until its members have been connected for a while. */
  private *change(request: ClusterRequest, member: number, isDone: () => boolean): Script<string> {
    const { progressMs, roundMs } = this.cluster.clusterState.timing;
    const deadlineNs = this.nemesis.nowNs + progressMs * nsPerMs;
    let result = 'ok';
    while (!isDone() && this.nemesis.nowNs < deadlineNs) {
      const leader = yield* this.untilLeader();
      result = leader === 0 ? 'there is no leader' : yield* this.admin(request, member, leader);
      this.cluster.steps.lastError = result === 'ok' ? null : result;
      yield* until(isDone, roundMs / 2);
    }
    if (isDone()) return 'ok';
    return result === 'ok' ? 'the change did not last' : result;
  }

  private *maintain(task: MaintenanceTask, given?: MachineRef): Script<string> {
    const { admin, timing } = this.cluster.clusterState;
    const member = given === undefined ? yield* this.untilLeader() : this.machine(given).number;
    if (member === 0) return 'there is no leader';
    const machine = this.machine(member);
    const hasStarted = (): boolean =>
      !this.cluster.isUp(member) || machine.paused || this.cluster.serves(member);
    if (!hasStarted()) yield* until(hasStarted, timing.progressMs);
    const [call, { incarnation }] = [admin.next, machine];
    if (!this.attempt({ kind: 'maintain', member, task })) return `n${member} did not take the request`;
    yield* until(
      () => admin.resultOf(call) !== null || machine.incarnation !== incarnation,
      // A task can take several requests, and signing in takes more.
      3 * timing.adminMs,
    );
    return admin.resultOf(call) ?? 'no response';
  }
}
