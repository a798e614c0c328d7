/**
 * Carries out an operator's commands (faults/runbook.ts) on either implementation of etcd.
 *
 * A restore or a forced cluster takes one instant. It kills all members, resets the clients' connections,
 * starts a new era (eras.ts) and starts the new members. So no response of the old cluster arrives after it.
 */
import type { ClientRequest, ClientResponse, SuccessResponse } from '../../../../core/api/rpcs.ts';
import { assertDefined } from '../../../../core/base/assert.ts';
import { toText } from '../../../../core/base/bytes.ts';
import { endOfKeys } from '../../../../core/client/keys.ts';
import { nsPerMs } from '../../../../core/limits.ts';
import { VirtualMachine } from '../../../run/machines/machine.ts';
import type { ClusterRestore } from '../../../trace/run_info.ts';
import { loadImage } from '../../../world/disk/image.ts';
import { revisionOf } from '../checkers/history/etcd_history.ts';
import { nextRevisionOf, type RecordedWatch } from '../clients/call_history.ts';
import { ProgramRecorder } from '../clients/program_recorder.ts';
import type { MaintenanceTask, OperatorCommands } from '../faults/runbook.ts';
import type { BaseCluster } from './base_cluster.ts';
import { type Backup, type Era, lostWrites } from './eras.ts';
import { readCommitted, readSnapshot, restoredDirectories, type StoreContents } from './offline.ts';

/** A sequence of requests to one member, which ends at the first error. */
type Requests = Generator<ClientRequest, void, SuccessResponse>;

/** The operator of one cluster. */
export class Operator implements OperatorCommands {
  private readonly cluster: BaseCluster;
  private snapshot: { readonly backup: Backup; readonly database: Uint8Array } | null = null;

  constructor(cluster: BaseCluster) {
    this.cluster = cluster;
  }

  get hasSnapshot(): boolean {
    return this.snapshot !== null;
  }

  /** The result appears in `clusterState.admin`. */
  maintain(member: number, task: MaintenanceTask, cause: number): void {
    const { cluster } = this;
    const { admin, world } = cluster.clusterState;
    const call = admin.allocate();
    const finish = (result: string): void => {
      admin.setResult(call, result);
      world.addEvent('note', `n${member} responds: ${result}`, cause);
    };
    if (task === 'saveSnapshot') return this.saveSnapshot(member, cause, finish);
    const requests = this.requestsOf(task, member);
    const send = (next: IteratorResult<ClientRequest>): void =>
      next.done === true ? finish('ok') : cluster.request(member, next.value, cause, receive);
    const receive = (response: ClientResponse | null): void =>
      response === null || response.kind === 'error'
        ? finish(response?.message ?? 'no response')
        : send(requests.next(response));
    send(requests.next());
  }

  private *requestsOf(task: Exclude<MaintenanceTask, 'saveSnapshot'>, member: number): Requests {
    if (task === 'defragment') yield { kind: 'defragment', defragment: {} };
    else if (task === 'compact') {
      const revision = revisionOf(yield { kind: 'status', status: {} }) ?? 0;
      const request = { kind: 'compact', compact: { revision, physical: true } } as const;
      this.cluster.clusterState.onInternalRequest(member, request);
      yield request;
    } else {
      const listed = yield { kind: 'alarm', alarm: { action: 'GET' } };
      for (const alarm of listed.kind === 'alarm' ? listed.alarm.alarms : [])
        yield { kind: 'alarm', alarm: { ...alarm, action: 'DEACTIVATE' } };
    }
  }

  private saveSnapshot(member: number, cause: number, finish: (result: string) => void): void {
    const { world, databaseSize, invariants } = this.cluster.clusterState;
    const machine = this.cluster.injector.machine(member);
    const { incarnation } = machine;
    const acknowledged = this.acknowledgedRevision(member, incarnation);
    this.cluster.downloadSnapshot(member, cause, (database) => {
      if (database === null || machine.incarnation !== incarnation) return finish('the download failed');
      const contents = readSnapshot(database);
      if (typeof contents === 'string') {
        if (machine.disk.faultsHit === 0) invariants.audit.onCorruptBackend(member, contents);
        return finish('the snapshot is corrupt');
      }
      if (machine.disk.faultsHit === 0) invariants.onBackup(member, contents.revision, acknowledged);
      // A snapshot has the state from the start of its download.
      const backup = this.recordBackup(contents);
      world.after(databaseSize?.transferNs(member) ?? 0, () => {
        if (machine.incarnation !== incarnation) return finish('the download failed');
        this.snapshot = { backup, database };
        if (databaseSize !== undefined) databaseSize.savedBytes = databaseSize.paddingOf(member);
        finish('ok');
      });
    });
  }

  /** Returns the highest revision that a member has returned for a key request, in the current cluster. */
  private acknowledgedRevision(member: number, incarnation: number): number {
    const { clusterState, era } = this.cluster;
    return clusterState.exchanges.all.reduce((most, { route, response, start }) => {
      // Only detcd's own members serve before they have applied again what they had applied before a restart.
      const isOwn = route.member === member && (route.incarnation ?? incarnation) === incarnation;
      if (!isOwn || start <= era.start.exchanges) return most;
      const kind = response?.kind;
      const isOfKeys = kind === 'put' || kind === 'delete_range' || kind === 'txn' || kind === 'range';
      return isOfKeys ? Math.max(most, revisionOf(response as SuccessResponse) ?? 0) : most;
    }, 0);
  }

  /** Adds the contents to the history as a read. It is serializable, because the member may lag. */
  private recordBackup(contents: StoreContents): Backup {
    const { history, clusterState, era } = this.cluster;
    const { revision, kvs } = contents;
    const complete = new ProgramRecorder(this.cluster).begin(
      { kind: 'range', range: { key: endOfKeys, range_end: endOfKeys, serializable: true } },
      { id: history.nextId(), client: 'backup', server: 0, event: -1, token: undefined, isInspection: true },
    );
    const header = { cluster_id: 0n, member_id: 0n, raft_term: 0, revision };
    complete({ kind: 'range', range: { header, kvs, count: kvs.length, more: false } });
    return { ...contents, era, atNs: clusterState.scheduler.nowNs };
  }

  restoreSnapshot(bumpRevision: number, cause: number): void {
    const { cluster } = this;
    const { backup, database } = assertDefined(this.snapshot, 'a saved snapshot');
    const { founders } = cluster.eras[0];
    // As with an unchanged --initial-cluster-token, the members get their first ids again.
    const ids = founders.map((member) => cluster.firstIdOf(member));
    const bumped = bumpRevision === 0 ? null : backup.revision + bumpRevision;
    this.killAll(cause);
    for (const [at, image] of restoredDirectories(database, cluster.restoredId, ids, bumped).entries()) {
      cluster.injector.restoreMachine(at + 1);
      cluster.copies.replaceDisk(at + 1);
      loadImage(cluster.disk(at + 1), image);
      cluster.clusterState.databaseSize?.onRestore(at + 1);
    }
    cluster.clusterState.forcedMember = 0;
    this.startEra('restoreSnapshot', { backup, bumpRevision, founders, firstIndex: 0 });
  }

  canForce(member: number): boolean {
    const { clusterState, copies } = this.cluster;
    const isOfVoter = clusterState.roster.voters.includes(member) && copies.hasOwnDisk(member);
    return isOfVoter && readCommitted(this.cluster.disk(member)) !== null;
  }

  forceNewCluster(member: number, cause: number): void {
    const disk = this.cluster.disk(member);
    this.killAll(cause);
    // Flush the page cache, or a power loss could still change what the new cluster starts from.
    loadImage(disk, { directories: [], files: [] });
    const backup = this.recordBackup(assertDefined(readCommitted(disk), 'a readable data directory'));
    this.cluster.clusterState.forcedMember = member;
    this.startEra('forceNewCluster', {
      backup,
      bumpRevision: 0,
      founders: [member],
      firstIndex: backup.index + 1,
    });
  }

  private killAll(cause: number): void {
    for (const machine of this.cluster.processes) {
      if (machine.isUp || machine.booting) machine.kill(cause);
      machine.cause = cause;
    }
    for (const client of this.cluster.clients) client.disconnect();
  }

  private startEra(
    kind: ClusterRestore['kind'],
    origin: Omit<Era, 'start' | 'startNs'> & { readonly backup: Backup },
  ): void {
    const { cluster } = this;
    const { clusterState, history, era: before } = cluster;
    const { backup, bumpRevision, founders } = origin;
    const start = { calls: history.nextSequence(), exchanges: clusterState.exchanges.events };
    // The next number is for the return of the writes that stand for a bump (renumbering.ts).
    history.nextSequence();
    const era = { ...origin, start, startNs: clusterState.scheduler.nowNs };
    before.end = { ...start, log: cluster.committedEntries().slice() };
    cluster.eras.push(era);
    cluster.restores.push({
      kind,
      atMs: era.startNs / nsPerMs,
      revision: backup.revision,
      bumpRevision,
      lostWrites: lostWrites(before, era, history.calls),
      staleWatchers: this.staleWatchers(backup.revision, bumpRevision),
    });
    cluster.resetMembers(founders);
    for (const machine of cluster.processes) machine.appliedRevision = backup.revision + bumpRevision;
    for (const member of founders) cluster.injector.applyUnrecorded({ kind: 'restart', member });
  }

  private staleWatchers(restored: number, bumpRevision: number): ClusterRestore['staleWatchers'] {
    const returned = this.cluster.history.calls.reduce(
      (most, { outcome }) =>
        Math.max(most, outcome?.status === 'ok' ? (revisionOf(outcome.response) ?? 0) : 0),
      0,
    );
    return this.openWatches().flatMap((watch) => {
      const revision = nextRevisionOf(watch) - 1;
      const isCompacted = revision + 1 < restored + bumpRevision;
      // A watch that waits for a revision which never existed has lost nothing.
      const isFuture =
        revision > returned && watch.responses.every(({ response }) => response.header.revision < revision);
      if (revision <= restored || isCompacted || isFuture) return [];
      return { watch: watch.id, client: watch.client ?? '', key: toText(watch.request.key), revision };
    });
  }

  /** A program resumes its watches on a new stream, so only its last stream with each range counts. */
  private openWatches(): RecordedWatch[] {
    const { clients, history, clusterState } = this.cluster;
    const running = clusterState.world.endpoints.flatMap((each) =>
      each instanceof VirtualMachine && each.isUp ? clusterState.world.nameOf(each.number) : [],
    );
    const streams = history.programStreams;
    const byRange = Map.groupBy([...streams.keys()], ({ client, request }) =>
      JSON.stringify([client, request.key, request.range_end]),
    );
    const ofPrograms = [...byRange.values()]
      .flatMap((all) => all.filter((each) => streams.get(each) === streams.get(all.at(-1) as RecordedWatch)))
      .filter(({ client = '' }) => running.includes(client))
      .filter(({ responses }) => responses.at(-1)?.response.canceled !== true);
    return [...clients.flatMap(({ openWatches }) => openWatches), ...ofPrograms];
  }
}
