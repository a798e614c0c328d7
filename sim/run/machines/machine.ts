/**
 * A simulated machine. It outlives its processes: the disk keeps its contents, and the clock keeps running
 * with any skew that it has.
 *
 *     scheduleBoot -> boot -> inputs (messages, timers, completed syncs) -> crash or exit
 *                             pause: inputs are queued; resume: they are delivered in order
 *
 * Each start and each stop increments `incarnation`, so timers and responses of an earlier incarnation are
 * dropped.
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { Clock, DiskErrorCode, Token } from '../../../core/ports.ts';
import type { ProcessTarget } from '../../faults/fault.ts';
import { crashModeNames, diskErrorNames, Kind } from '../../trace/kinds.ts';
import type { MachineView } from '../../trace/machine_view.ts';
import type { BoundaryKind } from '../../world/boundaries.ts';
import { type DiskHost, type SyncCompletion, VirtualDisk } from '../../world/disk/disk.ts';
import { type CrashOutcome, formatCrashOutcome } from '../../world/disk/power_loss.ts';
import { type CrashMode, defaultDiskLatency } from '../../world/disk/faults.ts';
import type { Preemption } from '../../world/preemption.ts';
import type { RandomStream } from '../../world/random.ts';
import { VirtualClock } from '../../world/time.ts';
import { tcpOf } from '../world/tcp_bridge.ts';
import { type Endpoint, type World, WorldEvent } from '../world/world.ts';

/** The delay between a restart and the moment the new process reads its disk. */
export const bootDelayNs = 20 * nsPerMs;

/**
 * An event that arrived while the process was paused. It is delivered, in order, when the process resumes.
 */
interface Deferred {
  readonly kind: number;
  readonly a: number;
  readonly b: number;
  readonly payload: unknown;
}

/** A machine. Runtimes use `ProcessMachine`. A service extends this class only for a fast path of its own. */
export abstract class VirtualMachine implements Endpoint {
  /** The machine's number, starting at 1. It is also its network endpoint. */
  readonly number: number;
  /** @internal */
  readonly disk: VirtualDisk;
  /** @internal */
  readonly clock: MachineClock;
  /** Called once, when the running processes end. */
  readonly endListeners: ((lostPower: boolean) => void)[] = [];
  /**
   * The child processes that are running, by name.
   * @internal
   */
  readonly children = new Map<string, ProcessTarget>();
  /** Incremented at each process start and each stop. */
  incarnation = 0;
  /** Whether a process start is scheduled. */
  booting = false;
  /** Whether the process is paused. */
  paused = false;
  /**
   * See `Runtime.firesTimersFirst`.
   * @internal
   */
  firesTimersFirst = false;
  /**
   * The last `preempt` fault.
   * @internal
   */
  preemption: Preemption | null = null;
  /**
   * Whether it has run a program that a `preempt` fault can stall.
   * @internal
   */
  isPreemptible = false;
  /**
   * The latest true time that one of its processes has seen. See `ProcessHost.runAhead`.
   * @internal
   */
  busyUntilNs = 0;
  /** @internal */
  readonly isClient: boolean;
  /** The trace event of the input being handled. It is recorded as the cause of the events that follow. */
  cause = -1;
  protected readonly diskBridge: DiskBridge;
  protected readonly world: World;
  private readonly crashRandom: RandomStream;
  private readonly backlog: Deferred[] = [];
  private readonly callbacks = new Map<Token, (error: DiskErrorCode | null, cause: number) => void>();
  private lastToken: Token = 0;
  private processCount = 0;
  private programStream: RandomStream | null = null;

  /** @internal */
  constructor(world: World, number: number, watch: DiskObserver | null) {
    this.world = world;
    this.number = number;
    this.isClient = world.lanes[number]?.kind === 'client';
    this.diskBridge = new DiskBridge(world, number, () => this.cause, watch);
    this.disk = new VirtualDisk(this.diskBridge, defaultDiskLatency, world.random.fork(`disk/n${number}`));
    this.clock = new MachineClock(world, number, () => this.incarnation);
    this.crashRandom = world.random.fork(`crash/n${number}`);
    world.endpoints[number] = this;
  }

  /** The random stream of its processes. */
  get programRandom(): RandomStream {
    return (this.programStream ??= this.world.random.fork(`program/n${this.number}`));
  }

  /** @internal */
  onEvent(kind: number, a: number, b: number, payload: unknown): void {
    if (kind === WorldEvent.diskDone) this.syncDone(a);
    else if (kind === WorldEvent.boot && this.booting && this.paused)
      this.backlog.push({ kind, a, b, payload });
    else if (kind === WorldEvent.boot) this.boot(b);
    else if (this.defer(kind, a, b, payload)) return;
    else if (kind === WorldEvent.syncCallback) this.onSyncComplete(payload as SyncCompletion, a);
    else if (kind === WorldEvent.machineTask) (payload as () => void)();
    else if (a < 0) this.callBack(a, null, -1);
    else this.timer?.(a, b);
  }

  /**
   * Returns a token for a timer or a sync. These tokens are negative, and the others belong to the subclass.
   * @internal
   */
  registerCallback(callback: (error: DiskErrorCode | null, cause: number) => void): Token {
    this.callbacks.set(--this.lastToken, callback);
    return this.lastToken;
  }

  private callBack(token: Token, error: DiskErrorCode | null, cause: number): void {
    const callback = this.callbacks.get(token);
    this.callbacks.delete(token);
    callback?.(error, cause);
  }

  /** Starts the process, unless the machine has crashed since this boot was scheduled. */
  abstract boot(incarnation: number): void;

  /** SIGTERM. */
  abstract terminate(cause: number): void;

  /** A timer with one of the subclass's own tokens is due. */
  protected timer?(token: Token, incarnation: number): void;

  /** Whether the process exists. A paused process is up. */
  abstract get isUp(): boolean;

  /** During a boot, `pause` delays the start until `resume`, and `stop` and `kill` cancel it. */
  get acceptsSignals(): boolean {
    return this.isUp || this.booting;
  }

  /** Whether a process has received SIGTERM and has not exited yet. */
  get isTerminating(): boolean {
    return false;
  }

  /** Whether its processes have exited for good, so that the recovery phase does not restart them. */
  get isFinished(): boolean {
    return false;
  }

  /** Whether `scheduleBoot` would start a process. */
  get canStart(): boolean {
    return !this.isUp && !this.booting;
  }

  /** The names of the processes that it supervises. */
  get processNames(): readonly string[] {
    return [];
  }

  /** The versions that its processes can be upgraded to. */
  get versions(): readonly string[] {
    return [];
  }

  /**
   * Returns the process with this name, or without a name the whole machine.
   * @internal
   */
  target(_process?: string): ProcessTarget {
    return this;
  }

  /** Restarts its processes with one of `versions`. */
  upgrade?(version: string, cause: number): void;

  /** Returns what the viewer's stage draws of the machine, or null. It must not change anything. */
  inspect?(): MachineView | null;

  /** Receives a datagram that `ProcessHost.send` sent. `cause` is the trace event of its delivery. */
  onDatagram?(message: unknown, from: number, cause: number): void;

  /** @internal */
  allocatePid(): number {
    // Numbers stay below Linux's limit of 2^22 for any realistic number of starts.
    const count = this.processCount++;
    return 1000 * this.number + (count % 1000) + 500_000 * Math.floor(count / 1000);
  }

  /** Whether a fault can end its processes in the middle of a turn, at an I/O boundary. */
  get isInterruptible(): boolean {
    return false;
  }

  /** Discards the in-memory state of a process that has ended. */
  protected abstract discardProcess(): void;

  /** A sync with one of the subclass's own tokens has completed. */
  protected onSynced?(completion: SyncCompletion, cause: number): void;

  /** Called after each power loss, with its `crash` event. */
  protected onPowerLoss(_damage: CrashOutcome, _event: number): void {
    // Subclasses may override this.
  }

  /** Starts the process after `delayNs` of virtual time (default: 20 ms). */
  scheduleBoot(delayNs = bootDelayNs): void {
    tcpOf(this.world).powerOn(this.number);
    this.booting = true;
    this.incarnation++;
    const { scheduler } = this.world;
    scheduler.schedule(scheduler.nowNs + delayNs, WorldEvent.boot, this.number, 0, this.incarnation, null);
  }

  /** Simulates a power loss. The process ends, and `mode` decides which unsynced writes survive. */
  crash(mode: CrashMode, cause: number): void {
    const damage = this.disk.crash(this.crashRandom, mode);
    this.world.counts.crashes++;
    const { trace, recorder } = this.world;
    recorder?.crashes.set(trace.length, damage);
    const event = trace.begin(Kind.crash, this.number, cause);
    trace.argument(damage.keptSectors);
    trace.argument(damage.droppedSectors);
    trace.argument(damage.tornFiles);
    trace.argument(crashModeNames.indexOf(damage.mode));
    trace.argument(trace.string(formatCrashOutcome(damage)));
    this.onPowerLoss(damage, event);
    const tcp = tcpOf(this.world);
    if (damage.mode === 'tear') tcp.tearOutput(this.number, cause);
    tcp.powerOff(this.number);
    this.end(true);
  }

  /** Lets peers see the connections close, as after SIGKILL. The process must end right after this. */
  closeStreams(): void {
    for (const listener of this.endListeners.splice(0)) listener(false);
  }

  /** SIGKILL: ends the process. Unsynced writes stay in the page cache, neither lost nor durable. */
  kill(cause: number): void {
    const { trace } = this.world;
    trace.add(Kind.failed, this.number, cause, trace.string('killed'));
    this.end();
  }

  /** Cleans up after the process has ended, for any reason. */
  protected end(lostPower = false): void {
    for (const listener of this.endListeners.splice(0)) listener(lostPower);
    this.discardProcess();
    this.callbacks.clear();
    this.booting = false;
    this.paused = false;
    this.incarnation++;
    this.disk.abandonSyncs();
    this.backlog.length = 0;
  }

  /** Pauses the process. Its events are queued until `resume`. */
  pause(cause: number): void {
    this.paused = true;
    this.world.trace.add(Kind.pause, this.number, cause);
  }

  /** Resumes a paused process, which then handles its queued events. */
  resume(cause: number): void {
    this.paused = false;
    const { scheduler, trace } = this.world;
    trace.add(Kind.resume, this.number, cause);
    const rank = ({ kind }: Deferred): number => (kind === WorldEvent.machineTimer ? 0 : 1);
    if (this.firesTimersFirst) this.backlog.sort((one, other) => rank(one) - rank(other));
    for (const { kind, a, b, payload } of this.backlog.splice(0)) {
      scheduler.schedule(scheduler.nowNs, kind, this.number, a, b, payload);
    }
  }

  /**
   * Queues the event for `resume` if the process is paused. Returns whether it did.
   * @internal
   */
  defer(kind: number, a: number, b: number, payload: unknown): boolean {
    if (!this.paused || !this.isUp) return false;
    this.backlog.push({ kind, a, b, payload });
    return true;
  }

  /**
   * Completes a sync on the disk, even during a pause. The process is notified now, or when it resumes.
   * @internal
   */
  syncDone(id: number): void {
    const completion = this.disk.completeSync(id);
    if (completion === null || !this.isUp) return;
    const cause = this.diskBridge.doneEvent;
    if (!this.defer(WorldEvent.syncCallback, cause, 0, completion)) this.onSyncComplete(completion, cause);
  }

  /**
   * Whether a write or sync has failed, and the process has yet to receive the error.
   * @internal
   */
  hasPendingDiskError(): boolean {
    const isFailedSync = ({ kind, payload }: Deferred): boolean =>
      kind === WorldEvent.syncCallback && (payload as SyncCompletion).error !== null;
    return this.disk.hasUnreportedError() || this.backlog.some(isFailedSync);
  }

  /** @internal */
  onSyncComplete(completion: SyncCompletion, cause: number): void {
    if (completion.token < 0) this.callBack(completion.token, completion.error, cause);
    else if (this.isUp) this.onSynced?.(completion, cause);
  }
}

const { write: kindWrite, syncStart: kindSyncStart, syncDone: kindSyncDone } = Kind;

/** Disk faults that make a sync report success without making the data durable. */
const losses = new Set(['lying sync', 'lost directory sync', 'lost rename', 'misdirected write']);

const none = -1;

/** Observes a disk's activity, for checkers of durability. */
export interface DiskObserver {
  /** Whether to report writes and started syncs for this file or directory. */
  watches(path: string): boolean;
  onWrite(): void;
  onSyncStarted(sync: number): void;
  /** Called for every sync. `event` is its `syncDone` event. */
  onSyncDone(path: string, sync: number, failed: boolean, event: number): void;
  /** Called when a fault takes effect. `fault` is the text of its `diskFault` event. */
  onFault(fault: string, path: string, event: number): void;
  /** Called for a sync that reports success without making the data durable. */
  onSyncLost(sync: number): void;
  /** Called for every rename, whether or not the path is watched. */
  onRename(to: string): void;
  /** Called for every change and every started sync, whether or not the path is watched. */
  onBoundary(kind: BoundaryKind, path: string): void;
}

/** Cached information about a path. */
interface KnownPath {
  readonly path: string;
  /** The path's id in the trace's string table. */
  readonly text: number;
  readonly isWatched: boolean;
}

/** Connects one machine's virtual disk to the scheduler and the trace. */
class DiskBridge implements DiskHost {
  private readonly world: World;
  private readonly machine: number;
  private readonly causeNow: () => number;
  private readonly watch: DiskObserver | null;
  /**
   * The trace event of each pending sync, by sync id, or -1 once it has completed. This is an array because
   * V8 reallocates a nearly empty Map on every delete.
   */
  private readonly starts: number[] = [];
  /** The trace event of the last completed sync. */
  doneEvent = -1;
  /** A one-entry cache, because consecutive operations usually target the same file. */
  private last: KnownPath | null = null;

  constructor(world: World, machine: number, causeNow: () => number, watch: DiskObserver | null) {
    this.world = world;
    this.machine = machine;
    this.causeNow = causeNow;
    this.watch = watch;
  }

  private known(path: string): KnownPath {
    if (path === this.last?.path) return this.last;
    const isWatched = this.watch?.watches(path) ?? false;
    this.last = { path, text: this.world.trace.string(path), isWatched };
    return this.last;
  }

  nowNs(): number {
    return this.world.scheduler.nowNs;
  }

  scheduleCompletion(id: number, atNs: number): void {
    this.world.scheduler.schedule(atNs, WorldEvent.diskDone, this.machine, id, 0, null);
  }

  onWrite(path: string, offsetBytes: number, lengthBytes: number, data?: Uint8Array): void {
    const { text, isWatched } = this.known(path);
    if (isWatched) this.watch?.onWrite();
    this.watch?.onBoundary('write', path);
    const event = this.world.trace.add(
      kindWrite,
      this.machine,
      this.causeNow(),
      text,
      offsetBytes,
      lengthBytes,
    );
    if (data === undefined) return;
    this.world.recorder?.onFileWrite(event, data);
  }

  onSyncStart(id: number, path: string, bytes: number): void {
    const { text, isWatched } = this.known(path);
    if (isWatched) this.watch?.onSyncStarted(id);
    this.watch?.onBoundary('sync', path);
    this.starts[id] = this.world.trace.add(kindSyncStart, this.machine, this.causeNow(), text, bytes);
  }

  onSyncDone(id: number, path: string, error: DiskErrorCode | null): void {
    const { trace } = this.world;
    const start = this.starts[id] ?? none;
    this.starts[id] = none;
    this.doneEvent = trace.add(
      kindSyncDone,
      this.machine,
      start,
      this.known(path).text,
      error === null ? 0 : diskErrorNames.indexOf(error),
    );
    this.watch?.onSyncDone(path, id, error !== null, this.doneEvent);
  }

  onRename(from: string, to: string): void {
    const { trace } = this.world;
    trace.add(Kind.rename, this.machine, this.causeNow(), trace.string(from), trace.string(to));
    this.watch?.onRename(to);
    this.watch?.onBoundary('rename', to);
  }

  onTruncate(path: string, sizeBytes: number): void {
    const { trace } = this.world;
    trace.add(Kind.truncate, this.machine, this.causeNow(), trace.string(path), sizeBytes);
    this.watch?.onBoundary('truncate', path);
  }

  onRemove(path: string): void {
    const { trace } = this.world;
    trace.add(Kind.remove, this.machine, this.causeNow(), trace.string(path));
    this.watch?.onBoundary('remove', path);
  }

  onFault(text: string, path: string, offsetBytes: number, lengthBytes: number, syncId: number): void {
    const { trace } = this.world;
    if (syncId >= 0 && losses.has(text)) this.watch?.onSyncLost(syncId);
    const start = this.starts[syncId] ?? none;
    const cause = start === none ? this.causeNow() : start;
    const row = [trace.string(text), trace.string(path), offsetBytes, lengthBytes] as const;
    const event = trace.add(Kind.diskFault, this.machine, cause, ...row);
    this.watch?.onFault(text, path, event);
  }
}

/** A timer that was armed on a frozen clock. */
interface FrozenTimer {
  readonly token: Token;
  readonly incarnation: number;
  readonly dueLocalNs: number;
}

/** A machine's clock and its process's timers. Timers follow this clock through drift and freezes. */
class MachineClock implements Clock {
  /** The number of an experiment's waits that keep it frozen, whatever the faults and their repair do. */
  holds = 0;
  private readonly world: World;
  private readonly machine: number;
  private readonly incarnationNow: () => number;
  private readonly clock = new VirtualClock();
  private frozenTimers: FrozenTimer[] = [];

  constructor(world: World, machine: number, incarnationNow: () => number) {
    this.world = world;
    this.machine = machine;
    this.incarnationNow = incarnationNow;
  }

  /** Whether the clock has always shown the world's time. */
  get isTrue(): boolean {
    return this.clock.isTrue;
  }

  get driftPpm(): number {
    return this.clock.driftPpm;
  }

  get frozen(): boolean {
    return this.clock.frozen;
  }

  get steppedNs(): number {
    return this.clock.steppedNs;
  }

  nowNs(): number {
    const { clock, world } = this;
    return clock.isTrue ? world.scheduler.nowNs : clock.localNs(world.scheduler.nowNs);
  }

  /** See `VirtualClock.worldNs`. */
  worldNs(localNs: number): number {
    return this.clock.worldNs(localNs);
  }

  wallNs(): bigint {
    return this.clock.wallNs(this.world.scheduler.nowNs);
  }

  armTimer(token: Token, delayNs: number): void {
    this.arm(token, this.incarnationNow(), this.nowNs() + delayNs);
  }

  private arm(token: Token, incarnation: number, dueLocalNs: number): void {
    const { clock, world } = this;
    const { scheduler } = world;
    const dueNs = clock.isTrue ? dueLocalNs : Math.max(scheduler.nowNs, clock.worldNs(dueLocalNs));
    if (dueNs === Infinity) this.frozenTimers.push({ token, incarnation, dueLocalNs });
    else scheduler.schedule(dueNs, WorldEvent.machineTimer, this.machine, token, incarnation, null);
  }

  /** Changes the clock's drift, or freezes it. Pending timers are rescheduled for the new rate. */
  run(how: { readonly driftPpm?: number; readonly frozen?: boolean }): void {
    const { clock, world, machine } = this;
    const { scheduler } = world;
    const waiting = scheduler.takeOut(
      (kind, target) => kind === WorldEvent.machineTimer && target === machine,
    );
    const timers = waiting.map(({ timeNs, a, b }): FrozenTimer => {
      return { token: a, incarnation: b, dueLocalNs: clock.localNs(timeNs) };
    });
    const frozen = this.frozenTimers;
    this.frozenTimers = [];
    clock.run(scheduler.nowNs, this.holds > 0 ? { ...how, frozen: true } : how);
    for (const timer of [...frozen, ...timers]) this.arm(timer.token, timer.incarnation, timer.dueLocalNs);
  }

  step(byNs: number): void {
    this.clock.step(byNs);
  }
}
