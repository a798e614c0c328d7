/**
 * A machine that runs processes of runtimes and supervises them, as systemd or a container orchestrator does.
 * Its processes share its disk, clock and address. Each has this life cycle:
 *
 *     down -> starting -> running --exits by itself--> restarted 1 s later, or finished (the restart policy)
 *                            |----SIGKILL, power loss--> down
 *                            +----SIGTERM--> terminating --exits, or SIGKILL after the grace period--> down
 *
 * A process that a fault took down stays down until a `restart` fault or the recovery phase. A restart that
 * is requested while it is terminating takes place once it has exited.
 *
 * A process may have several versions, each with its own runtime. It runs the installed one from its next
 * start on.
 */
import type { MachineView } from '../../trace/machine_view.ts';
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { UsageError } from '../../base/input.ts';
import type { ProcessTarget } from '../../faults/fault.ts';
import { Kind } from '../../trace/kinds.ts';
import { typeNameOf } from './datagrams.ts';
import { bootDelayNs, VirtualMachine } from './machine.ts';
import { noFailure, type Process, ProcessHost, type Runtime, sigkillCode, sigtermCode } from './process.ts';
import { type GatedProcess, Readiness, type ReadyCondition } from './readiness.ts';
import { checkView } from './view_recorder.ts';
import { tcpOf } from '../world/tcp_bridge.ts';
import { type ProcessExit, type World, WorldEvent } from '../world/world.ts';

/** Whether a process that exited by itself is restarted, one second later. */
export type RestartPolicy = 'on-failure' | 'always' | 'never';

/** The options with which a machine supervises a process. */
export interface SpawnOptions {
  /** Whether the process is restarted after it exits by itself (default `on-failure`). */
  readonly restart?: RestartPolicy | undefined;
  /** The time between SIGTERM and SIGKILL (default 10,000, as in Docker; at most 600,000). */
  readonly graceMs?: number | undefined;
  /** The limit on the descriptors of the process, and of each of its children (default: none). */
  readonly openFilesMax?: number | undefined;
  /** The condition that the boot phase waits for, and that must hold after the faults (default: none). */
  readonly ready?: ReadyCondition | undefined;
  /** The process's name, if the machine has several (default `main`). */
  readonly process?: string | undefined;
  /** The version's name, if the process has several. The version that is spawned first is installed. */
  readonly version?: string | undefined;
}

/** A handle to a process that `spawn` put on one machine. It outlives the starts and ends of the process. */
export interface SpawnedProcess<Running extends Process = Process> {
  /** The machine that runs it. */
  readonly machine: VirtualMachine;
  /** The machine's number. */
  readonly number: number;
  /** The process's name on its machine. */
  readonly name: string;
  /** Whether it is running. It is not while another version of the process runs. */
  readonly isUp: boolean;
  /** Null unless it is running. */
  readonly host: ProcessHost | null;
  /** Null unless it is running, and until `Runtime.start` returns. */
  readonly process: Running | null;
}

/** A process that a machine supervises, through all its starts. */
export interface SupervisedProcess {
  /** Its name on its machine. */
  readonly name: string;
  /** Null unless it is running. */
  readonly host: ProcessHost | null;
  /** Null unless it is running. */
  readonly process: Process | null;
  /** That of its current or last start, if that has a condition. */
  readonly readiness: Readiness | undefined;
  /** Whether it has exited and will not be restarted. */
  readonly isFinished: boolean;
  /** Its last exit by itself, if any. */
  readonly lastExit: (ProcessExit & { readonly host: ProcessHost }) | undefined;
}

const defaultGraceMs = 10_000;
const mainName = 'main';

/** A child process that has ended or has not started. No fault applies to it. */
const absentChild: ProcessTarget = {
  isUp: false,
  booting: false,
  acceptsSignals: false,
  paused: false,
  isTerminating: false,
  canStart: false,
  versions: [],
  kill: () => undefined,
  scheduleBoot: () => undefined,
  terminate: () => undefined,
  pause: () => undefined,
  resume: () => undefined,
};

/** One version of a process. */
interface Program extends SpawnOptions {
  readonly runtime: Runtime;
}

/** A machine whose processes belong to runtimes. */
export class ProcessMachine extends VirtualMachine {
  private readonly units: Unit[] = [];

  constructor(world: World, number: number) {
    super(world, number, null);
    world.declare(noFailure);
  }

  /** Adds a process, or a version of one. Throws UsageError if the machine has it already. */
  install<Running extends Process>(
    runtime: Runtime<Running>,
    options: SpawnOptions = {},
  ): SpawnedProcess<Running> {
    const { process: name = mainName, version } = options;
    const program = { ...options, runtime };
    const known = this.units.find((each) => each.name === name);
    if (known?.programs.some((each) => each.version === version) === true)
      throw new UsageError(
        `${this.world.nameOf(this.number)} has two processes called ${name}: pass \`spawn\` another \`process\` or \`version\`.`,
      );
    const unit = known ?? new Unit(this.world, this, name, program);
    if (known === undefined) this.units.push(unit);
    else known.programs.push(program);
    return {
      machine: this,
      number: this.number,
      name,
      get isUp() {
        return unit.running === program;
      },
      get host() {
        return unit.running === program ? unit.host : null;
      },
      get process() {
        return unit.running === program ? (unit.process as Running | null) : null;
      },
    };
  }

  /** Whether it has several processes, which logs and the trace must then tell apart. */
  get isShared(): boolean {
    return this.units.length > 1;
  }

  /** The hosts of the supervised processes that are running. */
  get hosts(): ProcessHost[] {
    return this.units.flatMap(({ host }) => host ?? []);
  }

  /** @internal */
  get supervised(): readonly SupervisedProcess[] {
    return this.units;
  }

  /** The processes whose current version has a readiness condition. */
  get gatedProcesses(): GatedProcess[] {
    return this.units.flatMap(({ name, running, installed, readiness, startCount, isFinished }) => {
      const { ready: condition } = running ?? installed;
      if (condition === undefined) return [];
      const process = this.isShared ? name : undefined;
      return {
        name: this.world.nameOf(this.number) + (this.isShared ? `/${name}` : ''),
        machine: this.number,
        process,
        condition,
        readiness,
        startCount,
        isFinished,
      };
    });
  }

  override inspect(): MachineView | null {
    const { process } = this.receiverFor('inspect');
    return process?.inspect === undefined
      ? null
      : checkView(process.inspect(), this.world.nameOf(this.number));
  }

  /** Returns the first running process that has this handler, or else any running process. */
  receiverFor(handler: keyof Process): Pick<SpawnedProcess, 'host' | 'process'> {
    return (
      this.units.find(({ process }) => process?.[handler] !== undefined) ??
      this.units.find(({ isUp }) => isUp) ?? { host: null, process: null }
    );
  }

  override onDatagram(message: unknown, from: number, cause: number): void {
    const { host, process } = this.receiverFor('onMessage');
    const receive = (): unknown => {
      host?.boundary('receive', from, typeNameOf(message));
      return process?.onMessage?.(message, from);
    };
    host?.enter(cause, receive, 'onMessage');
  }

  // --- The machine as the target of a fault

  get isUp(): boolean {
    return this.units.some(({ isUp }) => isUp);
  }

  override get isInterruptible(): boolean {
    return true;
  }

  override get isTerminating(): boolean {
    return this.units.some(({ isTerminating }) => isTerminating);
  }

  override get isFinished(): boolean {
    return this.units.every(({ isFinished }) => isFinished);
  }

  override get processNames(): readonly string[] {
    return this.units.map(({ name }) => name);
  }

  override get versions(): readonly string[] {
    return [...new Set(this.units.flatMap(({ versions }) => versions))];
  }

  override get canStart(): boolean {
    return this.startable.length > 0;
  }

  /** A process that has finished does not run again when the others restart. */
  private get startable(): Unit[] {
    return this.units.filter(({ canStart, isFinished }) => canStart && (!isFinished || this.isFinished));
  }

  override target(process?: string): ProcessTarget {
    if (process === undefined) return this;
    return this.units.find(({ name }) => name === process) ?? this.children.get(process) ?? absentChild;
  }

  override scheduleBoot(delayNs = bootDelayNs): void {
    this.scheduleStart(this.startable, delayNs);
  }

  terminate(cause: number): void {
    for (const unit of this.units) if (unit.acceptsSignals) unit.terminate(cause);
  }

  override upgrade(version: string, cause: number): void {
    for (const unit of this.units) if (unit.versions.includes(version)) unit.upgrade(version, cause);
  }

  /** Ends all processes for good, without an event in the trace. */
  shutDown(): void {
    this.end();
    for (const unit of this.units) unit.isFinished = true;
  }

  // --- Starting and ending processes

  /** Starts these processes in one event, in the order of their declaration. */
  scheduleStart(units: readonly Unit[], delayNs: number): void {
    const { scheduler } = this.world;
    for (const unit of units) unit.startsAfterExit = unit.isUp;
    const down = units.filter(({ isUp }) => !isUp);
    if (down.length === 0) return;
    tcpOf(this.world).powerOn(this.number);
    this.booting = true;
    this.incarnation++;
    for (const unit of down) unit.startsAs = this.incarnation;
    scheduler.schedule(scheduler.nowNs + delayNs, WorldEvent.boot, this.number, 0, this.incarnation, null);
  }

  boot(incarnation: number): void {
    const isDue = (unit: Unit): boolean => unit.startsAs === incarnation;
    // A stalled disk cannot be read, so the machine keeps trying. Nor may a new process go back in time.
    if (this.disk.stalled || this.world.scheduler.nowNs < this.busyUntilNs)
      return this.scheduleStart(this.units.filter(isDue), bootDelayNs);
    // A fault may land while one process starts, and cancel the start of the next.
    for (const unit of this.units) {
      if (!isDue(unit)) continue;
      unit.startsAs = 0;
      this.booting = this.units.some(({ booting }) => booting);
      unit.start(incarnation);
    }
  }

  /** Called when one process has ended or its start was cancelled. Returns whether no process runs now. */
  onUnitEnded(): boolean {
    this.booting = this.units.some(({ booting }) => booting);
    if (!this.acceptsSignals) this.end();
    return !this.isUp;
  }

  protected discardProcess(): void {
    for (const unit of this.units) unit.discard();
  }
}

/** The time between an exit and the next start. */
const restartDelayNs = nsPerSecond;
const restartDelayNsMax = 16 * nsPerSecond;

/** One supervised process through all its starts, like a unit of systemd. */
class Unit implements ProcessTarget {
  readonly name: string;
  readonly programs: Program[];
  /** The version that runs now. */
  running: Program | null = null;
  host: ProcessHost | null = null;
  process: Process | null = null;
  /** The machine's incarnation whose boot event starts this process, or 0. */
  startsAs = 0;
  startsAfterExit = false;
  /** It has exited for good, so the recovery phase does not restart it. */
  isFinished = false;
  /** The version of its next start. */
  installed: Program;
  /** That of its current or last start, if that has a condition. */
  readiness: Readiness | undefined;
  startCount = 0;
  lastExit: SupervisedProcess['lastExit'];
  private restartDelayNs = restartDelayNs;
  private readonly world: World;
  private readonly machine: ProcessMachine;

  constructor(world: World, machine: ProcessMachine, name: string, program: Program) {
    this.world = world;
    this.machine = machine;
    this.name = name;
    this.programs = [program];
    this.installed = program;
  }

  get isUp(): boolean {
    return this.host !== null;
  }

  get booting(): boolean {
    return this.startsAs !== 0;
  }

  get acceptsSignals(): boolean {
    return this.isUp || this.booting;
  }

  get paused(): boolean {
    return this.host?.isPaused === true;
  }

  get isTerminating(): boolean {
    return this.host?.isTerminating === true;
  }

  get canStart(): boolean {
    return this.isTerminating ? !this.startsAfterExit : !this.acceptsSignals;
  }

  get versions(): readonly string[] {
    return this.programs.flatMap(({ version }) => version ?? []);
  }

  scheduleBoot(): void {
    this.machine.scheduleStart([this], bootDelayNs);
  }

  start(incarnation: number): void {
    const { world, machine, installed } = this;
    let cause = machine.isUp ? -1 : world.trace.add(Kind.boot, machine.number, -1, incarnation);
    const name = machine.isShared ? this.name : undefined;
    const host = new ProcessHost(world, machine, (code) => this.exited(code), { name, incarnation });
    host.descriptors.limit = installed.openFilesMax ?? Infinity;
    host.readiness = this.readiness = installed.ready && new Readiness(host, installed.ready);
    this.startCount++;
    [this.host, this.running, this.isFinished] = [host, installed, false];
    machine.firesTimersFirst ||= installed.runtime.firesTimersFirst === true;
    if (machine.isShared) cause = host.record('started', cause);
    host.enter(
      cause,
      () => {
        host.boundary('boot');
        const process = installed.runtime.start(host);
        if (!host.hasEnded) this.process = process;
        return process;
      },
      'start',
    );
  }

  pause(cause: number): void {
    this.host?.pause(cause);
  }

  resume(cause: number): void {
    this.host?.resume(cause);
  }

  kill(cause: number): void {
    const { machine, host } = this;
    if (!machine.isShared) return machine.kill(cause);
    host?.record('killed', cause);
    if (this.end() && host !== null) this.recordLastEnd(cause, 'killed');
  }

  /** Like systemd, it sends SIGCONT along with SIGTERM, and it never sends SIGTERM twice. */
  terminate(cause: number): void {
    const { world, machine, host, process } = this;
    this.startsAfterExit = false;
    machine.cause = cause;
    if (host === null) {
      if (this.end()) this.recordLastEnd(cause, 'SIGTERM');
      return;
    }
    if (host.isTerminating) return;
    host.terminatedAtNs = world.scheduler.nowNs;
    if (process?.onTerminate === undefined) return this.exited(sigtermCode);
    if (machine.paused) machine.resume(cause);
    if (host.isPaused) host.resume(cause);
    host.post(() => process.onTerminate?.());
    world.after(Math.round((this.running?.graceMs ?? defaultGraceMs) * nsPerMs), () => {
      if (!machine.paused && !host.isPaused) host.enter(cause, () => process.onGraceExpired?.());
      if (host.hasEnded) return;
      machine.cause = cause;
      this.exited(sigkillCode, true);
    });
  }

  upgrade(version: string, cause: number): void {
    const program = this.programs.find((each) => each.version === version) ?? this.installed;
    if (program === this.installed) return;
    this.installed = program;
    // A process that a fault keeps down gets the new version when it restarts.
    if (this.isTerminating || (!this.isUp && !this.isFinished)) return;
    if (this.isUp) this.terminate(cause);
    this.scheduleBoot();
  }

  private exited(code: number, wasKilled = false): void {
    const { world, machine, host, running, startsAfterExit } = this;
    if (host === null) return;
    const { terminatedAtNs, isTerminating } = host;
    const { nowNs } = world.scheduler;
    const exit = {
      machine: host.name,
      ...(machine.isShared && { process: this.name }),
      atMs: nowNs / nsPerMs,
      code,
    };
    if (terminatedAtNs === null) this.lastExit = { ...exit, host };
    if (terminatedAtNs === null) world.exits.push(exit);
    else world.shutdowns.push({ ...exit, durationMs: (nowNs - terminatedAtNs) / nsPerMs, wasKilled });
    const wasLast = this.end();
    if (machine.isShared) host.record(wasKilled ? 'killed' : 'exited', machine.cause, code);
    const signal = wasKilled ? 'killed' : isTerminating && code === sigtermCode ? 'SIGTERM' : null;
    if (wasLast) this.recordLastEnd(machine.cause, signal ?? (code === 0 ? null : `exit code ${code}`));
    if (startsAfterExit) this.scheduleBoot();
    if (isTerminating) return;
    const { restart = 'on-failure' } = running ?? {};
    this.isFinished = restart === 'never' || (restart === 'on-failure' && code === 0);
    if (!this.isFinished) machine.scheduleStart([this], this.nextRestartDelayNs());
  }

  /**
   * Backs off in a crash loop that outlasts the faults. The run has failed by then, and each start of a large
   * program costs real time until the liveness deadline.
   */
  private nextRestartDelayNs(): number {
    const { scheduler, faultsEndNs, violations } = this.world;
    const isLooping =
      this.readiness?.wasReached === false &&
      scheduler.nowNs > faultsEndNs &&
      violations.some(({ id }) => id === noFailure.id);
    this.restartDelayNs = isLooping ? Math.min(2 * this.restartDelayNs, restartDelayNsMax) : restartDelayNs;
    return this.restartDelayNs;
  }

  /** Records that the machine runs no process any more. The timeline shows it as down from here. */
  private recordLastEnd(cause: number, failure: string | null): void {
    const { trace } = this.world;
    if (failure === null) trace.add(Kind.stopped, this.machine.number, cause);
    else trace.add(Kind.failed, this.machine.number, cause, trace.string(failure));
  }

  /** Returns whether no process runs on the machine afterwards. */
  private end(): boolean {
    this.host?.end(false);
    this.discard();
    return this.machine.onUnitEnded();
  }

  discard(): void {
    this.host = this.process = this.running = null;
    this.startsAs = 0;
    this.startsAfterExit = false;
  }
}

/** Lists the processes on these machines that have a readiness condition. */
export function gatedProcessesOn(world: World, machines: readonly number[]): GatedProcess[] {
  return machines.flatMap((number) => {
    const machine = world.endpoints[number];
    return machine instanceof ProcessMachine ? machine.gatedProcesses : [];
  });
}
