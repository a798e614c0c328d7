/**
 * The machine of an upstream member. Its process is a Go program, which the machine watches from outside:
 * through its log, its I/O boundaries, its files, its failpoints and its exit.
 */
import { nsPerSecond } from '../../../../core/limits.ts';
import type { MemberConfig } from '../../../../core/server/config.ts';
import type { ProcessHost } from '../../../run/machines/process.ts';
import { ProcessMachine } from '../../../run/machines/process_machine.ts';
import type { GoCrash } from '../../../runtimes/go/output.ts';
import type { Violation } from '../../../trace/violation.ts';
import type { Boundary } from '../../../world/boundaries.ts';
import type { CrashMode } from '../../../world/disk/faults.ts';
import type { CrashOutcome } from '../../../world/disk/power_loss.ts';
import { memberConfigs } from '../builtin/member/process.ts';
import { ArmedFailpoints } from '../state/failpoints.ts';
import { isChangedLine, type MemberMachine } from '../faults/context.ts';
import type { EtcdMachine } from '../state/machine.ts';
import type { ClusterState } from '../state/cluster_state.ts';
import { Channel } from './channel.ts';
import { DatabaseInvariants, type WrittenEntries } from './database_invariants.ts';
import type { Evidence } from './evidence.ts';
import { describeFiring } from './failpoints.ts';
import { failpointFails, injectedError } from './hooks.ts';
import { parseLine, type UpstreamMember } from './member_log.ts';
import type { Observations } from './observations.ts';

/** The machine of a member or a spare. */
export class UpstreamMachine extends ProcessMachine implements EtcdMachine, MemberMachine {
  readonly failpoints = new ArmedFailpoints();
  readonly plannedBugs = [];
  /** Carries the simulator's own requests over the loopback interface, so that no partition affects them. */
  channel: Channel;
  /** Known only from the final checks. */
  appliedRevision = 0;
  /** The state of its latest process, which may have ended. */
  latest: UpstreamMember | null = null;
  /** The version of its latest process, as the user wrote it. */
  version = '';
  /** The known panic that ended its latest process. */
  knownPanic: Violation | null = null;
  /** The first error that etcd printed. It reports an invalid flag as plain text, or as a mere warning. */
  firstError: string | undefined;
  readonly database: DatabaseInvariants;
  private segmentsBeforeCrash: readonly string[] = [];
  private readonly clusterState: ClusterState;
  private readonly evidence: Evidence;
  private readonly observations: Observations;

  constructor(
    clusterState: ClusterState,
    number: number,
    evidence: Evidence,
    log: WrittenEntries,
    observations: Observations,
  ) {
    super(clusterState.world, number);
    this.observations = observations;
    this.evidence = evidence;
    this.clusterState = clusterState;
    this.channel = new Channel(clusterState.world, number);
    const owner = {
      number,
      name: clusterState.world.nameOf(number),
      disk: this.disk,
      config: memberConfigs(clusterState.options)[number - 1] as MemberConfig,
      appliedIndex: () => this.latest?.evidence.appliedIndex ?? 0,
      emptyRevisions: evidence.emptyRevisions,
    };
    this.database = new DatabaseInvariants(owner, clusterState.invariants, log);
  }

  get member(): UpstreamMember | null {
    return this.latest?.host.hasEnded === false ? this.latest : null;
  }

  get serves(): boolean {
    return this.member?.serves === true && !this.paused && !this.isTerminating;
  }

  /** Whether its disk has a WAL, in which case a member restarts instead of joining. */
  get hasLog(): boolean {
    return this.listSegments().length > 0;
  }

  private listSegments(): string[] {
    return this.disk.list('member/wal').filter((name) => name.endsWith('.wal'));
  }

  hasBug(): boolean {
    return false;
  }

  switchBug(): void {
    // The service declares this fault impossible.
  }

  /** Called before a process runs, and after `PeerTraffic.attach`. */
  onStart(host: ProcessHost, member: UpstreamMember, version: string): void {
    this.latest = member;
    this.version = version;
    this.clusterState.invariants.checkCounts.noPanic++;
    this.knownPanic = null;
    this.evidence.processes.push(member.evidence);
    member.evidence.isSecondVoter = this.clusterState.roster.voters.length === 2 && !this.hasLog;
    member.evidence.snapshotFiles = this.disk.list('member/snap').filter((name) => name.endsWith('.snap'));
    this.database.onStart();
    member.evidence.undoneRename = this.database.findUndoneRename();
    const { onWrite } = host.files;
    host.files.onWrite = (path, offsetBytes, bytes, file) => {
      onWrite?.(path, offsetBytes, bytes, file);
      this.database.onWrite(file, offsetBytes, bytes);
    };
    host.onEnd((lostPower) => {
      this.failpoints.awakeNs = 0;
      if (!lostPower && host.isTerminating) this.clusterState.facts.gracefulStops++;
      member.evidence.endNs = this.clusterState.scheduler.nowNs;
      this.channel.close();
    });
  }

  /** Called at each I/O boundary of the process. */
  onBoundary(boundary: Boundary): void {
    const { kind, target, text } = boundary;
    this.database.onBoundary(boundary);
    const line = kind === 'log' ? parseLine(text) : null;
    const error = line === null ? text : line['error'];
    if (kind === 'log' && typeof error === 'string') this.firstError ??= error;
    if (line?.msg === 'saved snapshot' || line?.msg === 'saved snapshot to disk')
      this.database.onSnapshotSaved(Number(line['snapshot-index']));
    if (line !== null) this.member?.onLine(line);
    else if (kind === 'sync' && target.endsWith('/db')) this.clusterState.onTrigger('commit', this.number);
  }

  /** Called when the process passes a failpoint. Returns the result of the import (hooks.ts). */
  onFailpoint(site: string, host: ProcessHost): number {
    const { clusterState, number, failpoints } = this;
    const before = failpoints.fired.length;
    const failpoint = failpoints.reach(site);
    if (isChangedLine(site)) this.observations.onLine(site, clusterState.scheduler.nowNs, failpoint !== null);
    if (site === 'beforeApplyOneEntryNormal' || site === 'beforeApplyOneConfChange')
      this.latest?.onApply(failpoint?.sleepNs ?? 0);
    if (site === 'compactAfterCommitBatch') this.database.compactedNs = clusterState.scheduler.nowNs;
    if (failpoint === null) return 0;
    const { sleepNs, error, mode = this.disk.hasLied ? 'drop' : 'random' } = failpoint;
    failpoints.awakeNs = Math.max(failpoints.awakeNs, clusterState.scheduler.nowNs + (sleepNs ?? 0));
    // Only the first of a series of sleeps is traced.
    if (failpoints.fired.length === before) return sleepNs ?? failpointFails;
    const label = describeFiring(failpoint, `n${number}`);
    const event = clusterState.world.addEvent('note', label.message, this.cause);
    clusterState.journal?.add('failpoint', number, { site, label }, event);
    if (sleepNs !== undefined) clusterState.onTrigger('failpointSleep', number);
    if (sleepNs !== undefined || error === true) return sleepNs ?? failpointFails;
    this.crash(mode, event);
    clusterState.onTrigger('failpoint', number);
    host.checkRunning();
    return 0;
  }

  /** Called when the process is about to exit by itself. A damaged disk excuses that. */
  onExit(code: number, crash: GoCrash | null, isDamaged: boolean): void {
    const { clusterState, number, latest } = this;
    if (latest === null || latest.isStopping || !clusterState.roster.members.includes(number)) return;
    const restartSoon = (): void =>
      clusterState.world.after(
        nsPerSecond,
        () => this.canStart && this.latest === latest && this.scheduleBoot(),
      );
    // The exit for an error of the fault phase may come after the recovery phase has restarted the members
    // that were down: the WAL allocates its next file in advance, and a goroutine can stall.
    const { faultsEndNs } = clusterState.world;
    const isLate = latest.evidence.startNs < faultsEndNs && clusterState.scheduler.nowNs >= faultsEndNs;
    if (isDamaged) return isLate ? restartSoon() : undefined;
    latest.evidence.panicStack = crash?.stack ?? [];
    const failure = (latest.failure ??= crash?.text ?? `exit code ${code}`);
    // etcd gives up after most errors of its storage, on purpose.
    if (failure.includes(injectedError(''))) {
      clusterState.onTrigger('failpoint', number);
      if (isLate) restartSoon();
    }
    // A new member exits if no peer responds, or if the membership differs from its flags. It gets new ones.
    else if (!this.hasLog && /cannot fetch cluster info|error validating peerURLs/.test(failure))
      restartSoon();
    else
      clusterState.invariants.onPanic(
        number,
        crash?.stack[0] === undefined ? failure : `${failure}, at ${crash.stack[0]}`,
        crash?.location,
      );
  }

  override resume(cause: number): void {
    this.member?.evidence.resumedNs.push(this.clusterState.scheduler.nowNs);
    super.resume(cause);
  }

  override crash(mode: CrashMode, cause: number): void {
    this.segmentsBeforeCrash = this.listSegments();
    super.crash(mode, cause);
  }

  protected override onPowerLoss({ droppedSectors, tornFiles }: CrashOutcome): void {
    const { facts, scheduler } = this.clusterState;
    const files = { before: this.segmentsBeforeCrash, after: this.listSegments() };
    this.evidence.powerLosses.push({ machine: this.number, ns: scheduler.nowNs, ...files });
    facts.crashes++;
    facts.droppedSectors += droppedSectors;
    facts.tornFiles += tornFiles;
  }
}
