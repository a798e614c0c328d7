/**
 * The end of every run. Faults end, first for a random quorum alone, which must make progress without the others; then for all: a client gets a
 * write through and reads every key, and all members come to the same state. Liveness is promised only here, for before anything may fail.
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
  unpromisedTimeoutMs,
} from './limits.ts';
import { whoWaits } from './liveness.ts';
import type { WorkloadClient } from './scenario.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';

/** How the end of a run went: whether the healed cluster made progress and agreed. */
export interface Finale {
  /** False when an invariant had broken before: then neither progress nor agreement can be asked for. */
  readonly judged: boolean;
  /** Null if a write and a read of every key succeeded in time, else why not. */
  readonly stalled: StructuredMessage | null;
  /** If not, or if members ended apart: who waited for what, a line each. */
  readonly waiting: readonly StructuredMessage[];
  /** Null if all members ended with the same log and state, else how they differ. */
  readonly diverged: StructuredMessage | null;
  /** Members that don't run, and are not asked for agreement, because their copies are damaged for good. */
  readonly lost: readonly number[];
}

/** How often each member of a quorum is asked, whose answers to clients tell nothing. */
const readEveryMs = 500;

/** A clean stop is a few syncs long. */
const stopTimeoutMs = 5000;

/** The cluster's part of the recovery phase and of the final reads. The runner calls the methods in this order. */
export class Recovery {
  /** Null until the final reads are done. */
  result: Finale | null = null;
  /** Whether the workload sent a request. The final reads do not count. */
  hasRequested = false;
  private readonly cluster: Cluster;
  private quorumStall: Progress | null = null;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  checkQuorumAlone(workloadContinues: boolean): void {
    const { cluster } = this;
    const { clients, violations, world } = cluster;
    this.hasRequested = clients.some(({ hasAsked }) => hasAsked);
    if (!workloadContinues) for (const client of clients) client.stop();
    // This partition is not in the fault schedule, so it must not affect other services.
    if (violations.length === 0 && world.machines === world.shared.sizes.machines)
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

function finalReads(cluster: Cluster, quorumStall: Progress | null): Finale {
  untilAnswered(cluster);
  const { stalled, waiting } = quorumStall ?? probe(cluster);
  const { copies } = cluster.faultSchedule;
  const lost = (): readonly number[] => copies.lostMembers();
  if (cluster.violations.length > 0) {
    return {
      judged: false,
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
  const why = stalled === null && diverged !== null ? whoWaits(cluster) : waiting;
  return { judged: true, stalled, waiting: why, diverged, lost: lost() };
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

/** Calls that are under way get their answers, or time out. */
function untilAnswered(cluster: Cluster): void {
  const busy = (): boolean => cluster.clients.some((client) => client.busy);
  const { nowNs } = cluster.world.scheduler;
  if (busy()) cluster.run(nowNs + 2 * cluster.world.knob('clientTimeoutMs') * nsPerMs, () => !busy());
}

interface Progress {
  readonly stalled: StructuredMessage | null;
  readonly waiting: readonly StructuredMessage[];
}

/**
 * With a random quorum well, and everybody else as they are and cut off, a write must come through; if the clients' scripts go on, a
 * read must. Null if it does, or can't be asked.
 */
function quorumAlone(cluster: Cluster, scriptsGoOn: boolean): Progress | null {
  const quorum = drawQuorum(cluster);
  if (quorum === null) return null;
  heal(cluster, quorum);
  const others = cluster.members.filter((member) => !quorum.includes(member));
  // Clients, too: one that is content with a member that knows nobody would ask it for ever.
  const well = [...quorum, ...cluster.clients.map((_, index) => cluster.endpointOfClient(index + 1))];
  cluster.injector.applyUnrecorded({ kind: 'cut', from: well, to: others });
  cluster.injector.applyUnrecorded({ kind: 'cut', from: others, to: well });
  const names = quorum.map((member) => `n${member}`);
  const when = msg('progress/quorum-only', 'with the quorum {quorum} well and the others cut off', {
    quorum: names,
  });
  if (scriptsGoOn) return askForRead(cluster, quorum, when);
  untilAnswered(cluster);
  const progress = ask(cluster, [], when);
  return progress.stalled === null ? null : progress;
}

/**
 * One of these must answer a read, before which a leader has to hear from its quorum. A write would come between the scripts and what
 * they expect.
 */
function askForRead(cluster: Cluster, quorum: readonly number[], when: StructuredMessage): Progress | null {
  const { admin, scheduler } = cluster.world;
  const calls: number[] = [];
  const answered = (): boolean => calls.some((call) => admin.answer(call) === 'ok');
  for (let passedMs = 0; passedMs < livenessTimeoutMs; passedMs += readEveryMs) {
    calls.push(...quorum.map((member) => cluster.faultSchedule.askForRead(member, finalKey)));
    cluster.run(scheduler.nowNs + readEveryMs * nsPerMs, answered);
    if (answered()) return null;
  }
  const stalled = msg('progress/no-read', 'no member could answer a read {within} {when}; {leadership}', {
    within,
    when,
    leadership: whoLeads(cluster),
  });
  return { stalled, waiting: whoWaits(cluster) };
}

/** Undoes only what was done, so that the timeline of a calm run ends calmly; of members and their disks, only with these. */
function heal(
  cluster: Cluster,
  only: readonly number[] = cluster.processes.map(({ number }) => number),
): void {
  const { injector, faultSchedule } = cluster;
  injector.restore();
  for (const members of faultSchedule.copies.swappedPairs()) {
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
    // Under its old id a member must not come back without what it had acknowledged (etcd: already been bootstrapped).
    if (cluster.isUp(member) || faultSchedule.copies.isWiped(member)) continue;
    // Who was removed, or was never added, is nobody.
    if (!cluster.members.includes(member)) continue;
    // The page cache of a machine whose process stopped by itself may show what the disk has not got.
    if (disk.hidesLoss) powerOff(cluster, member);
    injector.applyUnrecorded({ kind: 'restart', member });
  }
  if (stopping.length > 0) startWhenStopped(cluster, stopping);
}

/** Who was asked to stop comes to its end first. */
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

function probe(cluster: Cluster): Progress {
  const when = msg('progress/after-healing', 'after healing');
  if (cluster.clients.length > 0) return ask(cluster, cluster.keysUsed(), when);
  return askForRead(cluster, cluster.members, when) ?? { stalled: null, waiting: [] };
}

/** One client must get a write through and read these keys. */
function ask(cluster: Cluster, keys: readonly string[], when: StructuredMessage): Progress {
  const [client] = cluster.clients;
  if (client === undefined) return { stalled: msg('progress/no-client', 'there is no client'), waiting: [] };
  const { scheduler } = cluster.world;
  // Some runs draw less patience than a write takes between members that are far apart.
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
    leadership: whoLeads(cluster),
  });
  return { stalled, waiting: whoWaits(cluster) };
}

const within = msg('progress/within', 'within {seconds} s', { seconds: livenessTimeoutMs / 1000 });

function whoLeads(cluster: Cluster): StructuredMessage {
  const leader = cluster.leader();
  return leader === 0
    ? msg('progress/no-leader', 'nobody leads')
    : msg('progress/leader', '{leader} leads', { leader: `n${leader}` });
}

/** Writes one key, then reads all: the history's last word on every acknowledged write. */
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
 * A random quorum of the voters, for a time in which only they are well: the others stay as they are, and are cut off, so that what they
 * lack or still say helps and hinders nobody (TigerBeetle's simulator ends its runs so). Null where that asks nothing: all is well
 * already, a quorum is everybody, or too few copies are whole.
 *
 * Neither is it asked after the members were changed: a change that is in somebody's log, and not known yet, may need more of them.
 */
export function drawQuorum(cluster: Cluster): readonly number[] | null {
  const { world, injector, faultSchedule } = cluster;
  const { voters } = world.roster;
  const size = Math.floor(voters.length / 2) + 1;
  if (size === voters.length || isWell(cluster) || injector.record.some(changesMembers)) return null;
  const { atlas } = faultSchedule.copies;
  const whole = voters.filter(
    (voter) => atlas.harmAt(voter) === null && !faultSchedule.copies.isWiped(voter),
  );
  if (atlas.exceeded || whole.length < size) return null;
  const drawn = world.random.fork('healed quorum').shuffle(whole).slice(0, size);
  return drawn.sort((a, b) => a - b);
}

/** Everybody runs, and everybody reaches everybody. */
function isWell({ world, processes, members }: Cluster): boolean {
  if (world.network.disturbed().length > 0) return false;
  return processes.every(
    ({ number, member, paused, disk }) =>
      !members.includes(number) || (member !== null && !paused && !disk.stalled),
  );
}

function changesMembers(intervention: ScheduledFault): boolean {
  if (intervention.kind === 'hostile') return intervention.asAdmin === true;
  return intervention.kind === 'admin' && intervention.request !== 'moveLeader';
}

interface Up {
  readonly number: number;
  readonly member: Member;
}

function up({ processes, members }: Cluster): Up[] {
  return processes.flatMap(({ number, member }) =>
    member === null || !members.includes(number) ? [] : [{ number, member }],
  );
}

function auditAll(cluster: Cluster): void {
  const { audit } = cluster.world.invariants;
  for (const { member, disk, config, tokenHolders } of cluster.processes) {
    if (member === null || disk.faultsHit > 0 || !cluster.members.includes(config.id)) continue;
    audit.lookAtAll(member, config, tokenHolders);
    audit.lookAtLog(config.id, disk);
  }
  cluster.noteViolations();
}

/** Null if every watcher of every member was handed all that the store did (etcd: Watch API, reliable), else who was not. */
export function laggingWatchers(cluster: Cluster): StructuredMessage | null {
  for (const { number, member } of up(cluster)) {
    const watches = member.state?.watches;
    const count = watches === undefined ? 0 : watches.unsyncedCount + watches.victimCount;
    if (count > 0)
      return msg('convergence/lagging-watchers', '{watchers} of {member} did not come to the last revision', {
        member: `n${number}`,
        watchers:
          count === 1
            ? msg('convergence/one-watcher', 'a watcher')
            : msg('convergence/watchers', '{count} watchers', { count }),
      });
  }
  return null;
}

/** Waits for the time of convergence, and again as long as watchers come nearer: some runs let them catch up by one revision a second. */
function whileWatchersCatchUp(cluster: Cluster, wait: (untilNs: number) => void): void {
  if (cluster.faultSchedule.copies.safetyLostNs >= 0)
    return wait(cluster.world.scheduler.nowNs + unpromisedTimeoutMs * nsPerMs);
  for (let before = Infinity; ;) {
    wait(cluster.world.scheduler.nowNs + convergenceTimeoutMs * nsPerMs);
    let behind = 0;
    for (const { member } of up(cluster)) {
      for (const { state, minRevision } of member.state?.watches.watchers() ?? [])
        if (state !== 'synced') behind += Math.max(1, (member.store?.currentRevision ?? 0) + 2 - minRevision);
    }
    if (behind === 0 || behind >= before) return;
    before = behind;
  }
}

/** How often it is looked again whether a watch has heard of everything. */
const watchLookMs = 100;

/** Null if in time every open watch hears of the last change in its range, else which one does not (etcd: Watch API, reliable). */
function silentWatch(cluster: Cluster): StructuredMessage | null {
  const { scheduler } = cluster.world;
  const silent = (): RecordedWatch | undefined =>
    cluster.clients.flatMap(({ openWatches }) => openWatches).find((watch) => owedTo(cluster, watch) > 0);
  whileWatchersCatchUp(cluster, (untilNs) => {
    while (scheduler.nowNs < untilNs && silent() !== undefined)
      cluster.run(scheduler.nowNs + watchLookMs * nsPerMs);
  });
  const watch = silent();
  if (watch === undefined) return null;
  return msg(
    'convergence/silent-watch',
    'watch {watch} of {client} fell silent: it never heard of revision {revision}',
    { watch: watch.id, client: watch.client ?? null, revision: owedTo(cluster, watch) },
  );
}

/** The last revision with a change that the watch is to hear of, if it has not; else 0. */
function owedTo(cluster: Cluster, { request, responses }: RecordedWatch): number {
  const store = up(cluster)[0]?.member.store;
  const created = responses[0]?.response;
  if (store === null || store === undefined || created === undefined) return 0;
  const start = startRevisionOf(request);
  const heard = responses.slice(1).reduce(
    (most, { response: { events, header } }) => {
      return Math.max(most, events?.at(-1)?.kv.mod_revision ?? header.revision);
    },
    start === 0 ? created.header.revision : start - 1,
  );
  const from = firstKeyOf(request);
  const { range_end, filters = [] } = request;
  let owed = 0;
  store.visitChanges(Math.max(heard + 1, store.compactRevision, 1), store.currentRevision + 1, (change) => {
    const isWanted = !filters.includes(change.tombstone ? 'NODELETE' : 'NOPUT');
    if (isWanted && inRange(change.kv.key, from, range_end)) owed = change.revision.main;
    return true;
  });
  return owed;
}

/**
 * Null if members that have all applied the same give the same HashKV, and none has lost something readable to a compaction; else what is
 * wrong. It reads what is stored, byte by byte, where the digest of the state only follows what was applied.
 */
export function differentHashes(cluster: Cluster): StructuredMessage | null {
  const { invariants } = cluster.world;
  const { upkeep } = invariants;
  const known = invariants.violations.length;
  for (const { number, member } of up(cluster)) {
    const { store } = member;
    if (store === null) continue;
    const planned = upkeep.plannedRevisions(number).map((revision) => store.hashKv(revision));
    upkeep.onCompaction(number, true, [...planned, store.hashKv()]);
    const revision = store.finishedCompactRevision;
    if (member.state !== null)
      invariants.conduct.onCompacted(number, revision, unreadableIn(member.state.backend, revision));
  }
  return invariants.violations[known]?.description ?? null;
}
