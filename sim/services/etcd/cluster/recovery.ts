/**
 * The recovery phase at the end of every run:
 *
 * 1. If possible, faults are healed for a random quorum only, which must make progress without the other
 *    members.
 * 2. All faults are healed. A client must complete a write and read every key.
 * 3. All members must converge to the same state.
 */
import { nsPerMs } from '../../../../core/limits.ts';
import { startRevisionOf } from '../checkers/history/etcd_history.ts';
import type { ScheduledFault } from '../../../faults/schedule.ts';
import { finalKey } from '../../../run/workload/partial_workload.ts';
import type { Script } from '../../../world/script.ts';
import type { RecordedWatch } from '../clients/call_history.ts';
import type { BaseCluster } from './base_cluster.ts';
import { RecoveryDeadline } from './recovery_deadline.ts';
import { brokenTimeoutMs, clientTimeoutMs, livenessTimeoutMs } from '../state/limits.ts';
import type { WorkloadClient } from '../workload/scenario.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';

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

/** The steps of the recovery phase that depend on the implementation of etcd. */
export interface RecoveryChecks {
  /** Waits for the members to converge. Returns null if they do, and otherwise the difference. */
  awaitConvergence(): StructuredMessage | null;
  /** Describes what each member is waiting for, one line each. */
  explainNoProgress(): StructuredMessage[];
}

/**
 * Returns the time from which the members' convergence is measured. A sync that a slow disk has started keeps
 * its latency when the fault is healed, and its member cannot catch up before it completes.
 */
export function convergenceStartNs({ world, processes }: BaseCluster): number {
  return Math.max(world.scheduler.nowNs, ...processes.map(({ disk }) => disk.busyUntilNs));
}

/** How often `probeWithReads` sends each member a read. */
const readEveryMs = 500;

/** How long to wait for a graceful stop, which takes a few syncs. */
const stopTimeoutMs = 5000;

/**
 * Runs the recovery phase and the final reads for an etcd cluster. The scenario runner calls the methods in
 * the order in which they are declared.
 */
export class Recovery {
  /** Null until the final reads are done. */
  result: RecoveryResult | null = null;
  /** Whether the workload sent any request. The reads of the recovery phase do not count. */
  hasRequested = false;
  private readonly cluster: BaseCluster;
  private readonly checks: RecoveryChecks;
  private quorumStall: Stall | null = null;

  constructor(cluster: BaseCluster, checks: RecoveryChecks) {
    this.cluster = cluster;
    this.checks = checks;
  }

  checkQuorumAlone(workloadContinues: boolean): void {
    const { cluster } = this;
    const { clients, violations, world } = cluster;
    this.hasRequested = clients.some(({ hasRequested }) => hasRequested);
    if (!workloadContinues) for (const client of clients) client.stop();
    // The quorum check partitions the network without recording that in the fault schedule. Run it only if
    // etcd is the only service and has its own clients, so that the partition cannot affect other programs.
    // Even a known panic rules it out: the quorum may then stall, which would replace the final reads.
    const { sizes } = world.shared;
    if (violations.length === 0 && world.machines === sizes.machines && clients.length === sizes.clients)
      this.quorumStall = this.explained(quorumAlone(cluster, workloadContinues || clients.length === 0));
  }

  private explained(stalled: StructuredMessage | null): Stall | null {
    return stalled && { stalled, waiting: this.checks.explainNoProgress() };
  }

  heal(): void {
    heal(this.cluster);
  }

  windDown(windDownMs: number): boolean {
    if (windDownMs > 0) return windDown(this.cluster, windDownMs);
    for (const client of this.cluster.clients) client.stop();
    return false;
  }

  finalReads(): void {
    const { cluster, checks } = this;
    waitForPendingCalls(cluster);
    const { stalled = null, waiting = [] } = this.quorumStall ?? this.explained(probe(cluster)) ?? {};
    if (cluster.isBroken) {
      this.result = {
        checked: false,
        stalled: null,
        waiting,
        diverged: null,
        lost: cluster.copies.lostMembers(),
      };
      return;
    }
    const diverged = checks.awaitConvergence();
    const why = stalled === null && diverged !== null ? checks.explainNoProgress() : waiting;
    this.result = { checked: true, stalled, waiting: why, diverged, lost: cluster.copies.lostMembers() };
  }
}

function windDown(cluster: BaseCluster, windDownMs: number): boolean {
  const { clients, world } = cluster;
  for (const client of clients) client.over = true;
  const finished = (): boolean => clients.every((client) => client.finished);
  if (!finished()) cluster.run(world.scheduler.nowNs + windDownMs * nsPerMs, finished);
  const inTime = finished();
  for (const client of clients) client.stop();
  return inTime;
}

/** Runs until all pending calls have returned or timed out. */
export function waitForPendingCalls(cluster: BaseCluster): void {
  const busy = (): boolean => cluster.clients.some((client) => client.busy);
  const { nowNs } = cluster.world.scheduler;
  if (busy()) cluster.run(nowNs + 2 * cluster.world.knob('clientTimeoutMs') * nsPerMs, () => !busy());
}

interface Stall {
  readonly stalled: StructuredMessage;
  readonly waiting: readonly StructuredMessage[];
}

/**
 * Heals a random quorum and partitions it from the other members. The quorum must then complete a write, or a
 * read if the workload is still running. Returns the reason if it fails to. Returns null if it succeeds, or
 * if the check does not apply (see `drawQuorum`).
 */
function quorumAlone(cluster: BaseCluster, workloadContinues: boolean): StructuredMessage | null {
  const quorum = drawQuorum(cluster);
  if (quorum === null) return null;
  heal(cluster, quorum);
  const others = cluster.members.filter((member) => !quorum.includes(member));
  // Partition the clients too. Otherwise a client could keep retrying on a member outside the quorum forever.
  const healthy = [...quorum, ...cluster.clients.map((_, index) => cluster.endpointOfClient(index + 1))];
  cluster.injector.applyUnrecorded({ kind: 'partition', from: healthy, to: others });
  cluster.injector.applyUnrecorded({ kind: 'partition', from: others, to: healthy });
  const names = quorum.map((member) => `n${member}`);
  const when = msg(
    'progress/quorum-only',
    'with the quorum {quorum} healthy and the other members partitioned from it',
    {
      quorum: names,
    },
  );
  if (workloadContinues) return probeWithReads(cluster, quorum, when);
  waitForPendingCalls(cluster);
  return probeWithClient(cluster, [], when);
}

/**
 * Checks that one of these members serves a linearizable read, which requires a leader with a quorum. A write
 * is not used because it could disturb the running workload.
 */
function probeWithReads(
  cluster: BaseCluster,
  quorum: readonly number[],
  when: StructuredMessage,
): StructuredMessage | null {
  const { admin, scheduler } = cluster.world;
  const calls: number[] = [];
  const succeeded = (): boolean => calls.some((call) => admin.resultOf(call) === 'ok');
  const deadline = new RecoveryDeadline(cluster, livenessTimeoutMs);
  while (!deadline.hasPassed()) {
    calls.push(...quorum.map((member) => cluster.sendRead(member, finalKey)));
    const { nowNs } = scheduler;
    cluster.run(nowNs + readEveryMs * nsPerMs, succeeded);
    if (succeeded()) return null;
    // With a stop condition, only events advance the clock. There are none if every member is down.
    if (scheduler.nowNs === nowNs) cluster.run(nowNs + readEveryMs * nsPerMs);
  }
  return msg('progress/no-read', 'no member could serve a read {within} {when}; {leadership}', {
    within,
    when,
    leadership: describeLeadership(cluster),
  });
}

/**
 * Heals all links and clients, and the machines in `only` (default: all). It undoes only active faults, so a
 * fault-free run gets no extra events.
 */
function heal(
  cluster: BaseCluster,
  only: readonly number[] = cluster.processes.map(({ number }) => number),
): void {
  const { injector } = cluster;
  injector.restore();
  for (const members of cluster.copies.swappedPairs()) {
    if (!members.every((member) => only.includes(member))) continue;
    for (const member of members) if (cluster.disk(member).hasUnsynced()) powerOff(cluster, member);
    injector.applyUnrecorded({ kind: 'diskSwap', members });
  }
  const stopping: number[] = [];
  for (const machine of cluster.processes) {
    const { number: member, disk, failpoints } = machine;
    if (!only.includes(member)) continue;
    failpoints.disarm();
    injector.restoreMachine(member);
    // A write that failed before the disk was healed stops the member at its next sync, after recovery.
    if (machine.hasPendingDiskError()) powerOff(cluster, member);
    if (cluster.isPaused(member)) injector.applyUnrecorded({ kind: 'resume', member });
    if (machine.member?.isStopping === true) stopping.push(member);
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
  if (awakeNs > cluster.world.scheduler.nowNs) cluster.run(awakeNs);
  if (stopping.length > 0) startWhenStopped(cluster, stopping);
}

/** Waits for members that are stopping gracefully, then restarts them. */
function startWhenStopped(cluster: BaseCluster, members: readonly number[]): void {
  const stopped = (): boolean => members.every((member) => !cluster.isUp(member));
  if (!stopped()) cluster.run(cluster.world.scheduler.nowNs + stopTimeoutMs * nsPerMs, stopped);
  for (const member of members) {
    // An upstream member may take longer. Its machine restarts it once it has exited.
    if (!cluster.isUp(member) || cluster.processes[member - 1]?.isTerminating === true)
      cluster.injector.applyUnrecorded({ kind: 'restart', member });
  }
}

function powerOff(cluster: BaseCluster, member: number): void {
  cluster.injector.applyUnrecorded({ kind: 'crash', member, mode: 'drop' });
}

function probe(cluster: BaseCluster): StructuredMessage | null {
  const when = msg('progress/after-healing', 'after healing');
  if (cluster.clients.length > 0) return probeWithClient(cluster, cluster.keysUsed(), when);
  return probeWithReads(cluster, cluster.members, when);
}

/** Checks that a client can complete a write and read these keys. */
function probeWithClient(
  cluster: BaseCluster,
  keys: readonly string[],
  when: StructuredMessage,
): StructuredMessage | null {
  const [client] = cluster.clients;
  if (client === undefined) return msg('progress/no-client', 'there is no client');
  // Use at least the default client timeout. Some knob values are shorter than a write takes on slow links.
  client.textOptions = { timeoutMs: Math.max(clientTimeoutMs, cluster.world.knob('clientTimeoutMs')) };
  const timeoutMs = cluster.isBroken ? brokenTimeoutMs : livenessTimeoutMs;
  const deadline = new RecoveryDeadline(cluster, timeoutMs);
  // The workload may have used any number of keys, so no fixed time is enough to read them all.
  const onRead = (): void => {
    if (!cluster.isBroken) deadline.restart();
  };
  client.start(finalScript(client.workloadClient, keys, onRead));
  deadline.runUntil(() => client.finished);
  if (client.finished) return null;
  client.stop();
  const what =
    keys.length === 0
      ? msg('progress/write', 'write')
      : msg('progress/write-and-read', 'write and read every key');
  return msg('progress/no-write', 'no client could {action} {within} {when}; {leadership}', {
    action: what,
    within,
    when,
    leadership: describeLeadership(cluster),
  });
}

const within = msg('progress/within', 'within {seconds} s', { seconds: livenessTimeoutMs / 1000 });

function describeLeadership(cluster: BaseCluster): StructuredMessage {
  const leader = cluster.leader();
  return leader === 0
    ? msg('progress/no-leader', 'there is no leader')
    : msg('progress/leader', '{leader} is the leader', { leader: `n${leader}` });
}

/**
 * Writes one key, then reads all keys, so that the history shows whether every acknowledged write survived.
 */
function* finalScript(client: WorkloadClient, keys: readonly string[], onRead: () => void): Script {
  for (;;) {
    const put = yield* client.put(finalKey, 'done');
    if (put.status === 'ok') break;
    yield* client.sleep(100);
  }
  for (const key of keys) {
    for (;;) {
      const got = yield* client.get(key);
      if (got.status === 'ok') break;
      yield* client.sleep(100);
    }
    onRead();
  }
}

/**
 * Picks a random quorum of voters that must make progress while the other members stay faulty and
 * partitioned. TigerBeetle's simulator ends its runs the same way.
 *
 * Returns null if the check would prove nothing or is not guaranteed to pass:
 *
 * - The cluster is already healthy, or the quorum would be all voters.
 * - Too few copies of the log are intact.
 * - The membership may have changed. An uncommitted change in some log could require a larger quorum.
 */
export function drawQuorum(cluster: BaseCluster): readonly number[] | null {
  const { world, injector } = cluster;
  const { voters } = world.roster;
  const size = Math.floor(voters.length / 2) + 1;
  if (size === voters.length || isHealthy(cluster) || injector.record.some(changesMembers)) return null;
  const { atlas } = cluster.copies;
  const whole = voters.filter(
    (voter) => atlas.failureModeAt(voter) === null && !cluster.copies.isWiped(voter),
  );
  if (atlas.exceeded || whole.length < size) return null;
  const drawn = world.random.fork('healed quorum').shuffle(whole).slice(0, size);
  return drawn.sort((a, b) => a - b);
}

/**
 * Whether all members are running, none is paused or has a stalled disk, and no link is partitioned or
 * holding messages.
 */
function isHealthy({ world, processes, members }: BaseCluster): boolean {
  if (world.network.disturbed().length > 0) return false;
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
