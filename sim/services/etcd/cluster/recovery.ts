/**
 * The goals of an etcd cluster in the recovery phase:
 *
 * 1. If the fault schedule has `checkMajority`, only a random quorum is healed at first. It must make
 *    progress without the other members.
 * 2. All faults are healed. The cluster must commit an entry, and a client must read every key.
 * 3. All members must converge to the same state.
 *
 * The probes change nothing that a property can read. The entry is that of a request to list the alarms,
 * which goes through the log like a write. A member that rejects a probe for an alarm or a lack of permission
 * has responded, and the API's models check that it had a reason.
 */
import { errors } from '../../../../core/api/errors.ts';
import { nodeId } from '../../../../core/base/ids.ts';
import type { CallOptions } from '../../../../core/client/api.ts';
import { nsPerMs, readIndexRetryMs } from '../../../../core/limits.ts';
import { authRefusalOf } from '../checkers/auth.ts';
import { startRevisionOf } from '../checkers/history/etcd_history.ts';
import type { ScheduledFault } from '../../../faults/schedule.ts';
import { describeMinorityState, type MinorityState } from '../../../faults/minority_state.ts';
import type { Script } from '../../../world/script.ts';
import { type RecordedWatch, textRequests } from '../clients/call_history.ts';
import type { EtcdMachine } from '../state/machine.ts';
import type { BaseCluster } from './base_cluster.ts';
import { clientTimeoutMs } from '../state/limits.ts';
import { type ClientActor, textCall } from '../clients/client_actor.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import { bootDelayNs } from '../../../run/machines/machine.ts';
import type { RecoveryGoal, RecoveryScript } from '../../../run/recovery/goals.ts';
import {
  type RecoveryStep,
  waitAtMost,
  waitedSeconds,
  withBareMajority,
} from '../../../run/recovery/steps.ts';

/** The result of the recovery phase: whether the healed cluster made progress and converged. */
export interface RecoveryResult {
  /** False if an invariant was violated earlier. Progress and convergence are then not checked. */
  readonly checked: boolean;
  /**
   * The reason why the cluster made no progress after healing, or null if the final requests succeeded in
   * time.
   */
  readonly stalled: StructuredMessage | null;
  /** If the cluster made no progress or diverged: what each member was waiting for, one line each. */
  readonly waiting: readonly StructuredMessage[];
  /** Null if all members ended with the same log and state. Otherwise the difference. */
  readonly diverged: StructuredMessage | null;
  /** The members that are down with permanent disk damage, and so are exempt from convergence. */
  readonly lost: readonly number[];
}

/** Completes a goal of convergence. `watchLag` counts the revisions by which the watchers are behind. */
export type CatchUpGoal = (
  goal: Pick<RecoveryGoal, 'isMet' | 'probe'>,
  watchLag: () => number,
) => RecoveryGoal;

/** The steps of the recovery phase that depend on the implementation of etcd. */
export interface RecoveryChecks {
  /** Waits for the members to converge. Returns null if they do, and otherwise the difference. */
  converge(catchUp: CatchUpGoal): RecoveryScript<StructuredMessage | null>;
  /** Describes what each member is waiting for, one line each. */
  explainNoProgress(): StructuredMessage[];
}

const afterHealing = msg('progress/after-healing', 'after healing');
/** The key that a probe reads if it has no other. It is never written. */
const probeKey = 'detcd-probe';
const probeRetryMs = 100;
const noQuorumToCheck = msg(
  'progress/no-quorum-to-check',
  'The failover of etcd was not checked, because it has fewer than three voters, its membership has changed, or too few of its disks are intact.',
);

/**
 * Whether a member has served a probe, or has rejected it because of an alarm or the client's permissions.
 */
function isAnswered(result: { readonly status: string; readonly message?: string }): boolean {
  const { status, message = '' } = result;
  return status === 'ok' || message === errors.corrupt.message || authRefusalOf(message) !== null;
}

/** The recovery of one cluster. */
export class Recovery {
  /** Null until the last step is done. */
  result: RecoveryResult | null = null;
  /** Whether the workload sent any request. The reads of the recovery phase do not count. */
  hasRequested = false;
  private readonly cluster: BaseCluster;
  private readonly checks: RecoveryChecks;
  private workloadContinues = false;
  private stalled: StructuredMessage | null = null;
  private waiting: readonly StructuredMessage[] = [];

  constructor(cluster: BaseCluster, checks: RecoveryChecks) {
    this.cluster = cluster;
    this.checks = checks;
  }

  goals(step: RecoveryStep, workloadContinues: boolean): RecoveryScript {
    if (step === 'faulty') {
      this.endFaults(workloadContinues);
      return [];
    }
    return step === 'healed'
      ? this.elect(
          this.cluster.processes.map(({ number }) => number),
          afterHealing,
        )
      : this.finish();
  }

  private endFaults(workloadContinues: boolean): void {
    const { cluster } = this;
    const { clients, clusterState } = cluster;
    // A violation ends the fault phase early, which explains an unfinished step.
    if (!cluster.isBroken) cluster.steps.report(clusterState.world);
    this.hasRequested = clients.some(({ hasRequested }) => hasRequested);
    this.workloadContinues = workloadContinues;
    if (workloadContinues || clients.length === 0) return;
    for (const client of clients) client.stop();
    clusterState.world.stopMeasuring();
  }

  /**
   * A random quorum must commit an entry, or serve a read if the clients are still busy with the workload.
   * See `ServiceInstance.checkMajority`.
   */
  *bareMajority(state: MinorityState, isRoutine: boolean): RecoveryScript<void> {
    const { cluster } = this;
    const { clients, violations, injector, clusterState } = cluster;
    // Even a known panic rules it out: the quorum may then stall, which would replace the final reads.
    if (violations.length > 0 || (isRoutine && isHealthy(cluster))) return;
    const quorum = drawQuorum(cluster);
    if (quorum === null) {
      if (!isRoutine) clusterState.world.warn(noQuorumToCheck, { kind: 'unchecked' });
      return;
    }
    yield* heal(cluster, quorum);
    const minority = cluster.members.filter((member) => !quorum.includes(member));
    const when = msg('progress/quorum-alone', 'with the quorum {quorum} healthy and {minority} {state}', {
      quorum: quorum.map((member) => `n${member}`),
      minority: minority.map((member) => `n${member}`),
      state: describeMinorityState(state),
    });
    const client = this.workloadContinues ? undefined : clients[0];
    const healthy = injector.endpoints.filter((each) => !minority.includes(each));
    yield* withBareMajority(injector, healthy, minority, this.serve(quorum, client, when), state);
    // A known panic has taken a member from the quorum, so only the whole cluster must make progress.
    if (!cluster.isBroken && violations.some(({ members }) => members.some((each) => quorum.includes(each))))
      this.stalled = null;
  }

  private *serve(
    quorum: readonly number[],
    client: ClientActor | undefined,
    when: StructuredMessage,
  ): RecoveryScript<void> {
    yield* this.elect(quorum, when);
    yield* client === undefined ? this.read(quorum, when) : this.probe(client, quorum, [], when);
  }

  private *finish(): RecoveryScript<void> {
    const { cluster, checks } = this;
    const {
      copies,
      processes,
      clients: [client],
    } = cluster;
    const { scheduler, timing } = cluster.clusterState;
    waitForPendingCalls(cluster);
    for (const each of cluster.clients) {
      if (!cluster.isBroken) each.setEndpoints();
      each.reconnect();
    }
    if (this.stalled === null)
      yield* client === undefined
        ? this.read(cluster.members, afterHealing)
        : this.probe(client, [], cluster.keysUsed(), afterHealing);
    const waited: StructuredMessage[] = [];
    const catchUp: CatchUpGoal = (goal, watchLag) => {
      // A sync that a slow disk has started keeps its latency when the fault is healed.
      const syncNs = Math.max(0, ...processes.map(({ disk }) => disk.busyUntilNs - scheduler.nowNs));
      return {
        ...goal,
        defaultMs: timing.catchUpMs + syncNs / nsPerMs,
        backlog: measureBacklog(cluster, watchLag),
        onMissed: (ms) =>
          waited.push(
            msg('convergence/waited', 'the cluster did not converge {within}', { within: within(ms) }),
          ),
      };
    };
    const checked = !cluster.isBroken;
    const diverged = checked ? yield* checks.converge(catchUp) : null;
    const { stalled } = this;
    const waiting =
      stalled === null && diverged !== null ? [...checks.explainNoProgress(), ...waited] : this.waiting;
    this.result = { checked, stalled, waiting, diverged, lost: copies.lostMembers() };
  }

  /** Returns a goal of `etcd/progress`. */
  private progress(
    isMet: () => boolean,
    describe: (fields: Record<'within' | 'leadership', StructuredMessage>) => StructuredMessage,
  ): RecoveryGoal {
    const { cluster } = this;
    return {
      defaultMs: cluster.clusterState.timing.progressMs,
      isMet,
      ...(!cluster.isBroken && { backlog: measureBacklog(cluster) }),
      onMissed: (waitedMs) => {
        this.stalled = describe({ within: within(waitedMs), leadership: describeLeadership(cluster) });
        this.waiting = this.checks.explainNoProgress();
      },
    };
  }

  /** One of these members must lead. That is timed from the healing, while requests wait for the workload. */
  private *elect(members: readonly number[], when: StructuredMessage): RecoveryScript<void> {
    const { cluster } = this;
    if (cluster.isBroken || this.stalled !== null) return;
    const goal = this.progress(
      () => members.some((member) => cluster.believesItLeads(member)),
      (fields) =>
        msg('progress/no-election', 'no leader was elected {within} {when}', { within: fields.within, when }),
    );
    yield { ...goal, inBackground: true };
  }

  /** One of these members must serve a linearizable read, which requires a leader with a quorum. */
  private *read(members: readonly number[], when: StructuredMessage): RecoveryScript<void> {
    const { cluster } = this;
    const calls: number[] = [];
    // An alarm rejects a read only after a quorum has confirmed it. `api/alarms` checks that it has a cause.
    const results: readonly unknown[] = ['ok', errors.corrupt.message];
    const isServed = (): boolean =>
      calls.some((call) => results.includes(cluster.clusterState.admin.resultOf(call)));
    yield {
      ...this.progress(isServed, (fields) =>
        msg('progress/no-read', 'no member could serve a read {within} {when}; {leadership}', {
          ...fields,
          when,
        }),
      ),
      *probe() {
        calls.push(...members.map((member) => cluster.sendRead(member, probeKey)));
        yield waitAtMost(readIndexRetryMs, isServed);
      },
    };
  }

  /**
   * The client must get an entry committed, and then read the keys, which shows whether every acknowledged
   * write survived. It tries the members `via` in turn, or else its own endpoints.
   */
  private *probe(
    client: ClientActor,
    via: readonly number[],
    keys: readonly string[],
    when: StructuredMessage,
  ): RecoveryScript<void> {
    const { cluster } = this;
    const { timing } = cluster.clusterState;
    const { workloadClient } = client;
    waitForPendingCalls(cluster);
    // The workload's timeout may be shorter than a write takes.
    const timeoutMs = Math.max(
      clientTimeoutMs + 4 * timing.lagMs,
      cluster.clusterState.knob('clientTimeoutMs'),
    );
    let [served, failures] = [0, 0];
    function* untilAnswered(
      call: (options: CallOptions) => Script<Parameters<typeof isAnswered>[0]>,
    ): Script {
      for (; ; failures++) {
        const member = via[failures % via.length];
        const options = { timeoutMs, ...(member !== undefined && { endpoint: nodeId(member) }) };
        if (isAnswered(yield* call(options))) break;
        yield* workloadClient.sleep(probeRetryMs);
      }
      served++;
    }
    function* script(): Script {
      const { etcd } = workloadClient;
      yield* untilAnswered((options) => etcd.call({ kind: 'alarm', alarm: { action: 'GET' } }, options));
      // A member may reject that request at once, but it rejects a read only after a quorum has confirmed it.
      for (const key of keys.length > 0 ? keys : [probeKey])
        yield* untilAnswered((options) => textCall(textRequests.get(key), options));
    }
    client.start(script(), 'probe');
    const action =
      keys.length === 0
        ? msg('progress/commit', 'get an entry committed')
        : msg('progress/commit-and-read', 'get an entry committed and read every key');
    // After a violation, the reads only show its consequences.
    if (cluster.isBroken) yield waitAtMost(5 * timing.roundMs, () => client.finished);
    // Each request has its own deadline, because there may be any number of keys.
    else
      for (let isMet = true; isMet && !client.finished;) {
        const before = served;
        isMet = yield this.progress(
          () => served > before || client.finished,
          (fields) =>
            msg('progress/no-write', 'no client could {action} {within} {when}; {leadership}', {
              ...fields,
              action,
              when,
            }),
        );
      }
    if (!client.finished) client.stop();
  }
}

/**
 * Returns a goal's `backlog`, which falls below 0 by one for each append, apply and watcher's revision. No
 * fixed time is enough for those: with some knobs, the leader replicates one entry per round trip.
 *
 * The count is bounded, so that a cluster that is busy without recovering misses its deadline. Only the
 * entries count that are in some log within a round, when the members have restarted and the proposals in
 * flight have arrived. Restarts and truncations repeat work, so up to twice its total counts.
 */
export function measureBacklog(cluster: BaseCluster, watchLag = (): number => 0): () => number {
  const { scheduler, timing } = cluster.clusterState;
  const startNs = scheduler.nowNs;
  let [lastIndex, lagMax, leftBefore, done] = [0, 0, 0, 0];
  return () => {
    const elapsedMs = (scheduler.nowNs - startNs) / nsPerMs;
    let left = watchLag();
    if (elapsedMs <= timing.catchUpMs) lagMax = Math.max(lagMax, left);
    if (elapsedMs <= timing.roundMs)
      for (const member of cluster.members) lastIndex = Math.max(lastIndex, cluster.lastIndex(member));
    for (const { member, number } of cluster.processes)
      left +=
        Math.max(0, lastIndex - cluster.lastIndex(number)) +
        Math.max(0, lastIndex - (member?.appliedIndex ?? 0));
    done += Math.max(0, leftBefore - left);
    leftBefore = left;
    return -Math.min(done, 4 * cluster.members.length * (lastIndex + lagMax));
  };
}

/** Runs until all pending calls have returned or timed out. */
export function waitForPendingCalls(cluster: BaseCluster): void {
  const busy = (): boolean => cluster.clients.some((client) => client.busy);
  const { nowNs } = cluster.clusterState.scheduler;
  if (busy()) cluster.run(nowNs + 2 * cluster.clusterState.knob('clientTimeoutMs') * nsPerMs, () => !busy());
}

/**
 * Heals all links and clients, and the machines in `only` (default: all). It undoes only active faults, so a
 * fault-free run gets no extra events.
 */
export function* heal(
  cluster: BaseCluster,
  only: readonly number[] = cluster.processes.map(({ number }) => number),
): RecoveryScript<void> {
  const { injector } = cluster;
  injector.restore();
  for (const { machine, endpoint: member } of cluster.clients) {
    injector.restoreMachine(member);
    if (machine.paused) injector.applyUnrecorded({ kind: 'resume', member });
    if (machine.canStart) injector.applyUnrecorded({ kind: 'restart', member });
  }
  for (const members of cluster.copies.swappedPairs()) {
    if (!members.every((member) => only.includes(member))) continue;
    for (const member of members) if (cluster.disk(member).hasUnsynced()) powerOff(cluster, member);
    injector.applyUnrecorded({ kind: 'diskSwap', members });
  }
  const stopping: EtcdMachine[] = [];
  for (const machine of cluster.processes) {
    const { number: member, disk, failpoints } = machine;
    if (!only.includes(member)) continue;
    failpoints.disarm();
    injector.restoreMachine(member);
    // A write that failed before the disk was healed stops the member at its next sync, after recovery.
    if (machine.hasPendingDiskError()) powerOff(cluster, member);
    if (cluster.isPaused(member)) injector.applyUnrecorded({ kind: 'resume', member });
    if (machine.isTerminating) stopping.push(machine);
    // A wiped member must not rejoin under its old id (etcd: "already been bootstrapped").
    if (cluster.isUp(member) || cluster.copies.isWiped(member)) continue;
    // Do not start a machine that was removed or never added.
    if (!cluster.members.includes(member)) continue;
    // After a failed sync, the page cache may hold data that the disk does not. Cut the power first, so that
    // the member starts from what is really on the disk.
    if (disk.hidesLoss) powerOff(cluster, member);
    injector.applyUnrecorded({ kind: 'restart', member });
  }
  // A sleep at a failpoint cannot be cut short.
  const awakeNs = Math.max(
    0,
    ...only.map((member) => cluster.processes[member - 1]?.failpoints.awakeNs ?? 0),
  );
  const { scheduler, timing } = cluster.clusterState;
  yield waitAtMost((awakeNs - scheduler.nowNs) / nsPerMs);
  yield waitAtMost(timing.stopMs, () => !stopping.some(({ isTerminating }) => isTerminating));
  for (const { number: member, canStart } of stopping)
    if (canStart) injector.applyUnrecorded({ kind: 'restart', member });
  yield waitAtMost(bootDelayNs / nsPerMs, () => !cluster.clients.some(({ machine }) => machine.booting));
  for (const client of cluster.clients) client.reconnect();
}

function powerOff(cluster: BaseCluster, member: number): void {
  cluster.injector.applyInRecovery({ kind: 'crash', member, mode: 'drop' });
}

function within(waitedMs: number): StructuredMessage {
  return msg('progress/within', 'within {seconds} s', { seconds: waitedSeconds(waitedMs) });
}

function describeLeadership(cluster: BaseCluster): StructuredMessage {
  const leader = cluster.leader();
  return leader === 0
    ? msg('progress/no-leader', 'there is no leader')
    : msg('progress/leader', '{leader} is the leader', { leader: `n${leader}` });
}

/**
 * Picks a random quorum of voters that must make progress while the other members are left out.
 *
 * Returns null if the check would prove nothing or is not guaranteed to pass:
 *
 * - The quorum would be all voters.
 * - Too few copies of the log are intact.
 * - The membership may have changed. An uncommitted change in some log could require a larger quorum.
 */
export function drawQuorum(cluster: BaseCluster): readonly number[] | null {
  const { clusterState, injector } = cluster;
  const { voters } = clusterState.roster;
  const size = Math.floor(voters.length / 2) + 1;
  if (size === voters.length || injector.record.some(changesMembers)) return null;
  // A client can add a voter at an address that has no machine.
  if (voters.some((voter) => voter > cluster.processes.length)) return null;
  const { atlas } = cluster.copies;
  const whole = voters.filter(
    (voter) => atlas.failureModeAt(voter) === null && !cluster.copies.isWiped(voter),
  );
  if (atlas.isUnsafe || whole.length < size) return null;
  const drawn = clusterState.random.fork('healed quorum').shuffle(whole).slice(0, size);
  return drawn.sort((a, b) => a - b);
}

/**
 * Whether all members are running, none is paused or has a stalled disk, and no link is partitioned or
 * holding messages.
 */
function isHealthy({ clusterState, processes, members }: BaseCluster): boolean {
  if (clusterState.network.disturbed().length > 0) return false;
  return processes.every(
    ({ number, member, paused, disk }) =>
      !members.includes(number) || (member !== null && !paused && !disk.stalled),
  );
}

function changesMembers(fault: ScheduledFault): boolean {
  if (fault.kind === 'hostile') return fault.asAdmin === true;
  return fault.kind === 'admin' && fault.request !== 'moveLeader';
}

/** Returns the revision up to which a watch has received all its events, or null if it was never created. */
export function receivedRevision({ request, responses }: RecordedWatch): number | null {
  const created = responses[0]?.response;
  if (created === undefined) return null;
  const start = startRevisionOf(request);
  return responses
    .slice(1)
    .reduce(
      (most, { response: { events, header } }) =>
        Math.max(most, events?.at(-1)?.kv.mod_revision ?? header.revision),
      start === 0 ? created.header.revision : start - 1,
    );
}

/** Describes a watch that is still waiting for the event of a revision. */
export function describeSilentWatch(watch: RecordedWatch, revision: number): StructuredMessage {
  return msg('convergence/silent-watch', 'watch {watch} of {client} never received revision {revision}', {
    watch: watch.id,
    client: watch.client ?? null,
    revision,
  });
}
