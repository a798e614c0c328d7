/**
 * The recovery phase at the end of every run:
 *
 * 1. If possible, faults are healed for a random quorum only, which must make progress without the other
 *    members.
 * 2. All faults are healed. A client must complete a write and read every key.
 * 3. All members must converge to the same state.
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { Member } from '../../../core/server/member.ts';
import { firstKeyOf, inRange, startRevisionOf } from './checkers/history/etcd_history.ts';
import type { ScheduledFault } from '../../faults/schedule.ts';
import { finalKey } from '../../run/partial_workload.ts';
import type { Script } from '../../world/script.ts';
import type { RecordedWatch } from './call_history.ts';
import type { Cluster } from './cluster.ts';
import { unreadableIn } from './ordering_invariants.ts';
import {
  brokenTimeoutMs,
  clientTimeoutMs,
  convergenceTimeoutMs,
  livenessTimeoutMs,
  unguaranteedTimeoutMs,
} from './limits.ts';
import { explainNoProgress } from './liveness.ts';
import type { WorkloadClient } from './scenario.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';

/** The result of the recovery phase: whether the healed cluster made progress and converged. */
export interface RecoveryResult {
  /** False if an invariant was violated earlier. Progress and convergence are then not checked. */
  readonly checked: boolean;
  /** Why the cluster made no progress after healing, or null if the final requests succeeded in time. */
  readonly stalled: StructuredMessage | null;
  /** If the cluster made no progress or diverged: what each member was waiting for, one line each. */
  readonly waiting: readonly StructuredMessage[];
  /** Null if all members ended with the same log and state. Otherwise the difference. */
  readonly diverged: StructuredMessage | null;
  /** The members that are down with permanent disk damage, and so are exempt from convergence. */
  readonly lost: readonly number[];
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
  private readonly cluster: Cluster;
  private quorumStall: ProgressResult | null = null;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  checkQuorumAlone(workloadContinues: boolean): void {
    const { cluster } = this;
    const { clients, violations, world } = cluster;
    this.hasRequested = clients.some(({ hasRequested }) => hasRequested);
    if (!workloadContinues) for (const client of clients) client.stop();
    // The quorum check partitions the network without recording that in the fault schedule. Run it only if
    // etcd is the only service and has its own clients, so that the partition cannot affect other programs.
    const { sizes } = world.shared;
    if (violations.length === 0 && world.machines === sizes.machines && clients.length === sizes.clients)
      this.quorumStall = quorumAlone(cluster, workloadContinues || clients.length === 0);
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
    this.result = finalReads(this.cluster, this.quorumStall);
  }
}

function finalReads(cluster: Cluster, quorumStall: ProgressResult | null): RecoveryResult {
  waitForPendingCalls(cluster);
  const { stalled, waiting } = quorumStall ?? probe(cluster);
  const { copies } = cluster.faultContext;
  const lost = (): readonly number[] => copies.lostMembers();
  if (cluster.violations.length > 0) {
    return {
      checked: false,
      stalled: null,
      waiting,
      diverged: null,
      lost: lost(),
    };
  }
  const difference = (): StructuredMessage | null => cluster.disagreement(lost()) ?? laggingWatchers(cluster);
  whileWatchersCatchUp(cluster, (untilNs) => {
    if (difference() !== null) cluster.run(untilNs, () => difference() === null);
  });
  const diverged = difference() ?? differentHashes(cluster) ?? silentWatch(cluster);
  if (diverged === null) auditAll(cluster);
  const why = stalled === null && diverged !== null ? explainNoProgress(cluster) : waiting;
  return { checked: true, stalled, waiting: why, diverged, lost: lost() };
}

function windDown(cluster: Cluster, windDownMs: number): boolean {
  const { clients, world } = cluster;
  for (const client of clients) client.over = true;
  const finished = (): boolean => clients.every((client) => client.finished);
  if (!finished()) cluster.run(world.scheduler.nowNs + windDownMs * nsPerMs, finished);
  const inTime = finished();
  for (const client of clients) client.stop();
  return inTime;
}

/** Runs until all pending calls have returned or timed out. */
export function waitForPendingCalls(cluster: Cluster): void {
  const busy = (): boolean => cluster.clients.some((client) => client.busy);
  const { nowNs } = cluster.world.scheduler;
  if (busy()) cluster.run(nowNs + 2 * cluster.world.knob('clientTimeoutMs') * nsPerMs, () => !busy());
}

interface ProgressResult {
  readonly stalled: StructuredMessage | null;
  readonly waiting: readonly StructuredMessage[];
}

/**
 * Heals a random quorum and partitions it from the other members. The quorum must then complete a write, or a
 * read if the workload is still running. Returns the reason if it fails to. Returns null if it succeeds, or
 * if the check does not apply (see `drawQuorum`).
 */
function quorumAlone(cluster: Cluster, workloadContinues: boolean): ProgressResult | null {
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
  const progress = probeWithClient(cluster, [], when);
  return progress.stalled === null ? null : progress;
}

/**
 * Checks that one of these members serves a linearizable read, which requires a leader with a quorum. A write
 * is not used because it could disturb the running workload.
 */
function probeWithReads(
  cluster: Cluster,
  quorum: readonly number[],
  when: StructuredMessage,
): ProgressResult | null {
  const { admin, scheduler } = cluster.world;
  const calls: number[] = [];
  const succeeded = (): boolean => calls.some((call) => admin.resultOf(call) === 'ok');
  for (let passedMs = 0; passedMs < livenessTimeoutMs; passedMs += readEveryMs) {
    calls.push(...quorum.map((member) => cluster.faultContext.sendRead(member, finalKey)));
    cluster.run(scheduler.nowNs + readEveryMs * nsPerMs, succeeded);
    if (succeeded()) return null;
  }
  const stalled = msg('progress/no-read', 'no member could serve a read {within} {when}; {leadership}', {
    within,
    when,
    leadership: describeLeadership(cluster),
  });
  return { stalled, waiting: explainNoProgress(cluster) };
}

/**
 * Heals all links and clients, and the machines in `only` (default: all). It undoes only active faults, so a
 * fault-free run gets no extra events.
 */
function heal(
  cluster: Cluster,
  only: readonly number[] = cluster.processes.map(({ number }) => number),
): void {
  const { injector, faultContext } = cluster;
  injector.restore();
  for (const members of faultContext.copies.swappedPairs()) {
    if (!members.every((member) => only.includes(member))) continue;
    for (const member of members) if (cluster.disk(member).hasUnsynced()) powerOff(cluster, member);
    injector.applyUnrecorded({ kind: 'diskSwap', members });
  }
  const stopping: number[] = [];
  for (const { number: member, disk, failpoints } of cluster.processes) {
    if (!only.includes(member)) continue;
    failpoints.disarm();
    injector.restoreMachine(member);
    if (cluster.isPaused(member)) injector.applyUnrecorded({ kind: 'resume', member });
    if (cluster.processes[member - 1]?.member?.isStopping === true) stopping.push(member);
    // A wiped member must not rejoin under its old id (etcd: "already been bootstrapped").
    if (cluster.isUp(member) || faultContext.copies.isWiped(member)) continue;
    // Do not start a machine that was removed or never added.
    if (!cluster.members.includes(member)) continue;
    // After a failed sync, the page cache may hold data that the disk does not. Cut the power first, so that
    // the member starts from what is really on the disk.
    if (disk.hidesLoss) powerOff(cluster, member);
    injector.applyUnrecorded({ kind: 'restart', member });
  }
  if (stopping.length > 0) startWhenStopped(cluster, stopping);
}

/** Waits for members that are stopping gracefully, then restarts them. */
function startWhenStopped(cluster: Cluster, members: readonly number[]): void {
  const stopped = (): boolean => members.every((member) => !cluster.isUp(member));
  if (!stopped()) cluster.run(cluster.world.scheduler.nowNs + stopTimeoutMs * nsPerMs, stopped);
  for (const member of members) {
    if (!cluster.isUp(member)) cluster.injector.applyUnrecorded({ kind: 'restart', member });
  }
}

function powerOff(cluster: Cluster, member: number): void {
  cluster.injector.applyUnrecorded({ kind: 'crash', member, mode: 'drop' });
}

function probe(cluster: Cluster): ProgressResult {
  const when = msg('progress/after-healing', 'after healing');
  if (cluster.clients.length > 0) return probeWithClient(cluster, cluster.keysUsed(), when);
  return probeWithReads(cluster, cluster.members, when) ?? { stalled: null, waiting: [] };
}

/** Checks that a client can complete a write and read these keys. */
function probeWithClient(cluster: Cluster, keys: readonly string[], when: StructuredMessage): ProgressResult {
  const [client] = cluster.clients;
  if (client === undefined) return { stalled: msg('progress/no-client', 'there is no client'), waiting: [] };
  const { scheduler } = cluster.world;
  // Use at least the default client timeout. Some knob values are shorter than a write takes on slow links.
  client.textOptions = { timeoutMs: Math.max(clientTimeoutMs, cluster.world.knob('clientTimeoutMs')) };
  client.start(finalScript(client.workloadClient, keys));
  const timeoutMs = cluster.violations.length > 0 ? brokenTimeoutMs : livenessTimeoutMs;
  cluster.run(scheduler.nowNs + timeoutMs * nsPerMs, () => client.finished);
  if (client.finished) return { stalled: null, waiting: [] };
  client.stop();
  const what =
    keys.length === 0
      ? msg('progress/write', 'write')
      : msg('progress/write-and-read', 'write and read every key');
  const stalled = msg('progress/no-write', 'no client could {action} {within} {when}; {leadership}', {
    action: what,
    within,
    when,
    leadership: describeLeadership(cluster),
  });
  return { stalled, waiting: explainNoProgress(cluster) };
}

const within = msg('progress/within', 'within {seconds} s', { seconds: livenessTimeoutMs / 1000 });

function describeLeadership(cluster: Cluster): StructuredMessage {
  const leader = cluster.leader();
  return leader === 0
    ? msg('progress/no-leader', 'there is no leader')
    : msg('progress/leader', '{leader} is the leader', { leader: `n${leader}` });
}

/**
 * Writes one key, then reads all keys, so that the history shows whether every acknowledged write survived.
 */
function* finalScript(client: WorkloadClient, keys: readonly string[]): Script {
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
export function drawQuorum(cluster: Cluster): readonly number[] | null {
  const { world, injector, faultContext } = cluster;
  const { voters } = world.roster;
  const size = Math.floor(voters.length / 2) + 1;
  if (size === voters.length || isHealthy(cluster) || injector.record.some(changesMembers)) return null;
  const { atlas } = faultContext.copies;
  const whole = voters.filter((voter) => atlas.harmAt(voter) === null && !faultContext.copies.isWiped(voter));
  if (atlas.exceeded || whole.length < size) return null;
  const drawn = world.random.fork('healed quorum').shuffle(whole).slice(0, size);
  return drawn.sort((a, b) => a - b);
}

/**
 * Whether all members are running, none is paused or has a stalled disk, and no link is partitioned or
 * holding messages.
 */
function isHealthy({ world, processes, members }: Cluster): boolean {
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

interface RunningMember {
  readonly number: number;
  readonly member: Member;
}

function runningMembers({ processes, members }: Cluster): RunningMember[] {
  return processes.flatMap(({ number, member }) =>
    member === null || !members.includes(number) ? [] : [{ number, member }],
  );
}

function auditAll(cluster: Cluster): void {
  const { audit } = cluster.world.invariants;
  for (const { member, disk, config, tokenHolders } of cluster.processes) {
    if (member === null || disk.faultsHit > 0 || !cluster.members.includes(config.id)) continue;
    audit.checkAll(member, config, tokenHolders);
    audit.checkLog(config.id, disk);
  }
  cluster.traceViolations();
}

/**
 * Returns null if every watcher on every member has caught up (etcd: Watch API, reliable). Otherwise names
 * the member whose watchers lag.
 */
export function laggingWatchers(cluster: Cluster): StructuredMessage | null {
  for (const { number, member } of runningMembers(cluster)) {
    const watches = member.state?.watches;
    const count = watches === undefined ? 0 : watches.unsyncedCount + watches.victimCount;
    if (count > 0)
      return msg(
        'convergence/lagging-watchers',
        '{watchers} of {member} did not catch up to the latest revision',
        {
          member: `n${number}`,
          watchers:
            count === 1
              ? msg('convergence/one-watcher', 'a watcher')
              : msg('convergence/watchers', '{count} watchers', { count }),
        },
      );
  }
  return null;
}

/**
 * Calls `wait` with a deadline one convergence timeout away, and repeats that as long as lagging watchers
 * keep making progress. With some knob values, watchers catch up by only one revision per second.
 */
function whileWatchersCatchUp(cluster: Cluster, wait: (untilNs: number) => void): void {
  if (cluster.faultContext.copies.safetyLostNs >= 0)
    return wait(cluster.world.scheduler.nowNs + unguaranteedTimeoutMs * nsPerMs);
  for (let before = Infinity; ;) {
    wait(cluster.world.scheduler.nowNs + convergenceTimeoutMs * nsPerMs);
    let behind = 0;
    for (const { member } of runningMembers(cluster)) {
      for (const { state, minRevision } of member.state?.watches.watchers() ?? [])
        if (state !== 'synced') behind += Math.max(1, (member.store?.currentRevision ?? 0) + 2 - minRevision);
    }
    if (behind === 0 || behind >= before) return;
    before = behind;
  }
}

/** How often to poll whether all watches have received their events. */
const watchPollMs = 100;

/**
 * Waits for every open watch to receive the last change in its range (etcd: Watch API, reliable). Returns
 * null if all do so in time. Otherwise returns a message that names a watch that did not.
 */
function silentWatch(cluster: Cluster): StructuredMessage | null {
  const { scheduler } = cluster.world;
  const silent = (): RecordedWatch | undefined =>
    cluster.clients
      .flatMap(({ openWatches }) => openWatches)
      .find((watch) => missingRevision(cluster, watch) > 0);
  whileWatchersCatchUp(cluster, (untilNs) => {
    while (scheduler.nowNs < untilNs && silent() !== undefined)
      cluster.run(scheduler.nowNs + watchPollMs * nsPerMs);
  });
  const watch = silent();
  if (watch === undefined) return null;
  return msg('convergence/silent-watch', 'watch {watch} of {client} never received revision {revision}', {
    watch: watch.id,
    client: watch.client ?? null,
    revision: missingRevision(cluster, watch),
  });
}

/**
 * Returns the last revision at which the watch should have received an event but did not, or 0 if it has
 * missed none.
 */
function missingRevision(cluster: Cluster, { request, responses }: RecordedWatch): number {
  const store = runningMembers(cluster)[0]?.member.store;
  const created = responses[0]?.response;
  if (store === null || store === undefined || created === undefined) return 0;
  const start = startRevisionOf(request);
  const received = responses.slice(1).reduce(
    (most, { response: { events, header } }) => {
      return Math.max(most, events?.at(-1)?.kv.mod_revision ?? header.revision);
    },
    start === 0 ? created.header.revision : start - 1,
  );
  const from = firstKeyOf(request);
  const { range_end, filters = [] } = request;
  let missing = 0;
  store.visitChanges(
    Math.max(received + 1, store.compactRevision, 1),
    store.currentRevision + 1,
    (change) => {
      const isWanted = !filters.includes(change.tombstone ? 'NODELETE' : 'NOPUT');
      if (isWanted && inRange(change.kv.key, from, range_end)) missing = change.revision.main;
      return true;
    },
  );
  return missing;
}

/**
 * Returns null if all members have the same HashKV and no compaction removed readable data. Otherwise
 * describes the problem. Unlike the state digest, which tracks applied entries, this hashes the stored bytes.
 */
export function differentHashes(cluster: Cluster): StructuredMessage | null {
  const { invariants } = cluster.world;
  const { local } = invariants;
  const known = invariants.violations.length;
  for (const { number, member } of runningMembers(cluster)) {
    const { store } = member;
    if (store === null) continue;
    const planned = local.plannedRevisions(number).map((revision) => store.hashKv(revision));
    local.onCompaction(number, true, [...planned, store.hashKv()]);
    const revision = store.finishedCompactRevision;
    if (member.state !== null)
      invariants.ordering.onCompacted(number, revision, unreadableIn(member.state.backend, revision));
  }
  return invariants.violations[known]?.description ?? null;
}
