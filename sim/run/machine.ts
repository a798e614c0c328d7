/**
 * A machine, whatever runs on it. Its process comes and goes; the machine outlives it: the disk keeps what it was given, and the clock goes on,
 * right or wrong.
 *
 *     scheduleBoot -> boot -> the process' inputs (messages, timers, finished syncs) -> crash, or its own end
 *                              pause: inputs wait in their order; resume: they come now
 *
 * Each start and each stop increments `incarnation`, so timers and responses of an earlier incarnation are dropped.
 */
import { nsPerMs } from '../../core/limits.ts';
import type { Clock, DiskErrorCode, Token } from '../../core/ports.ts';
import { crashModeNames, diskErrorNames, Kind } from '../trace/kinds.ts';
import {
  type CrashOutcome,
  crashWords,
  type DiskHost,
  type SyncCompletion,
  VirtualDisk,
} from '../world/disk/disk.ts';
import { type CrashMode, defaultDiskLatency } from '../world/disk/faults.ts';
import type { RandomStream } from '../world/random.ts';
import { VirtualClock } from '../world/time.ts';
import { type Endpoint, type World, WorldEvent } from './world.ts';

/** A crashed process that is started again needs this long before it reads its disk. */
export const bootDelayNs = 20 * nsPerMs;

/** An event that came while the process was paused: it is seen, in order, when the process goes on. */
interface Deferred {
  readonly kind: number;
  readonly a: number;
  readonly b: number;
  readonly payload: unknown;
}

/** A machine. Runtimes use `ProcessMachine`. A service extends this class only for a fast path of its own. */
export abstract class VirtualMachine implements Endpoint {
  readonly number: number;
  readonly disk: VirtualDisk;
  readonly clock: MachineClock;
  /** Called once, when the running processes end. */
  readonly endListeners: ((lostPower: boolean) => void)[] = [];
  /** Counts starts and ends. */
  incarnation = 0;
  booting = false;
  paused = false;
  /** Its process has received SIGTERM and has not exited yet. */
  isTerminating = false;
  /** Its process has exited for good, so the recovery phase does not restart it. */
  isFinished = false;
  /** Trace row of the input that is handled now: what the rows written meanwhile were caused by. */
  cause = -1;
  protected readonly diskBridge: DiskBridge;
  protected readonly sharedWorld: World;
  private readonly crashRandom: RandomStream;
  private readonly backlog: Deferred[] = [];
  private readonly callbacks = new Map<Token, (error: DiskErrorCode | null, cause: number) => void>();
  private lastToken: Token = 0;
  private programStream: RandomStream | null = null;

  constructor(world: World, number: number, watch: DiskWatch | null) {
    this.sharedWorld = world;
    this.number = number;
    this.diskBridge = new DiskBridge(world, number, () => this.cause, watch);
    this.disk = new VirtualDisk(this.diskBridge, defaultDiskLatency, world.random.fork(`disk/n${number}`));
    this.clock = new MachineClock(world, number, () => this.incarnation);
    this.crashRandom = world.random.fork(`crash/n${number}`);
    world.endpoints[number] = this;
  }

  /** The random stream of its processes. */
  get programRandom(): RandomStream {
    return (this.programStream ??= this.sharedWorld.random.fork(`program/n${this.number}`));
  }

  onEvent(kind: number, a: number, b: number, payload: unknown): void {
    if (kind === WorldEvent.diskDone) this.syncDone(a);
    else if (kind === WorldEvent.boot && this.booting && this.paused)
      this.backlog.push({ kind, a, b, payload });
    else if (kind === WorldEvent.boot) this.boot(b);
    else if (this.defer(kind, a, b, payload)) return;
    else if (kind === WorldEvent.diskAnswer) this.diskAnswer(payload as SyncCompletion, a);
    else if (kind === WorldEvent.machineTask) (payload as () => void)();
    else if (a < 0) this.callBack(a, null, -1);
    else this.timer?.(a, b);
  }

  /** Returns a token for a timer or a sync. These tokens are negative, and the others belong to the subclass. */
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

  /** The process runs; it may be paused. */
  abstract get isUp(): boolean;

  /** Whether `pause`, `stop` and `kill` have an effect now. */
  get acceptsSignals(): boolean {
    return this.isUp;
  }

  /** The process is gone: everything that was only in its memory is forgotten. */
  protected abstract forget(): void;

  /** A sync with one of the subclass's own tokens has completed. */
  protected onSynced?(completion: SyncCompletion, cause: number): void;

  /** Called after each power loss. */
  protected onPowerLoss(_damage: CrashOutcome): void {
    // Whoever counts them.
  }

  scheduleBoot(delayNs = bootDelayNs): void {
    this.booting = true;
    this.incarnation++;
    const { scheduler } = this.sharedWorld;
    scheduler.schedule(scheduler.nowNs + delayNs, WorldEvent.boot, this.number, 0, this.incarnation, null);
  }

  /** The machine loses power: the process is gone, and of what its disk had not synced only what `mode` says is kept. */
  crash(mode: CrashMode, cause: number): void {
    const damage = this.disk.crash(this.crashRandom, mode);
    this.onPowerLoss(damage);
    this.sharedWorld.counts.crashes++;
    const { trace } = this.sharedWorld;
    trace.begin(Kind.crash, this.number, cause);
    trace.argument(damage.keptSectors);
    trace.argument(damage.droppedSectors);
    trace.argument(damage.tornFiles);
    trace.argument(crashModeNames.indexOf(damage.mode));
    trace.argument(trace.string(crashWords(damage)));
    this.end(true);
  }

  /** Lets peers see the connections close, as after SIGKILL. The process must end right after this. */
  closeStreams(): void {
    for (const listener of this.endListeners.splice(0)) listener(false);
  }

  /** SIGKILL: the process is gone, and its page cache stays as it is, neither lost nor durable. */
  endAtOnce(cause: number): void {
    const { trace } = this.sharedWorld;
    trace.add(Kind.failed, this.number, cause, trace.string('killed'));
    this.end();
  }

  /** The process ends, however that came. */
  protected end(lostPower = false): void {
    for (const listener of this.endListeners.splice(0)) listener(lostPower);
    this.forget();
    this.callbacks.clear();
    this.isTerminating = false;
    this.booting = false;
    this.paused = false;
    this.incarnation++;
    this.disk.abandonSyncs();
    this.backlog.length = 0;
  }

  pause(cause: number): void {
    this.paused = true;
    this.sharedWorld.trace.add(Kind.pause, this.number, cause);
  }

  resume(cause: number): void {
    this.paused = false;
    const { scheduler, trace } = this.sharedWorld;
    trace.add(Kind.resume, this.number, cause);
    for (const { kind, a, b, payload } of this.backlog.splice(0)) {
      scheduler.schedule(scheduler.nowNs, kind, this.number, a, b, payload);
    }
  }

  /** True if the event must wait because the process is paused; it is then kept for `resume`. */
  defer(kind: number, a: number, b: number, payload: unknown): boolean {
    if (!this.paused || !this.isUp) return false;
    this.backlog.push({ kind, a, b, payload });
    return true;
  }

  /** The disk has done a sync, paused process or not; the process hears of it now or when it goes on. */
  syncDone(id: number): void {
    const completion = this.disk.completeSync(id);
    if (completion === null || !this.isUp) return;
    const cause = this.diskBridge.doneEvent;
    if (!this.defer(WorldEvent.diskAnswer, cause, 0, completion)) this.diskAnswer(completion, cause);
  }

  diskAnswer(completion: SyncCompletion, cause: number): void {
    if (completion.token < 0) this.callBack(completion.token, completion.error, cause);
    else if (this.isUp) this.onSynced?.(completion, cause);
  }
}

const { write: kindWrite, syncStart: kindSyncStart, syncDone: kindSyncDone } = Kind;

/** Faults by which a sync does not do what it was asked for. */
const losses = new Set(['lying sync', 'lost directory sync', 'lost rename', 'misdirected write']);

const none = -1;

/** Whoever judges what is durable hears of a disk's work as it happens. */
export interface DiskWatch {
  /** Whether it wants to hear of this file or directory. */
  watches(path: string): boolean;
  onWrite(): void;
  onSyncStarted(sync: number): void;
  onSyncDone(path: string, sync: number, failed: boolean): void;
  /** A sync that says it is done, and did not do what it was asked for. */
  onSyncLost(sync: number): void;
  /** Of any file. */
  onRename(to: string): void;
}

/** What the bridge knows of a path. */
interface KnownPath {
  readonly path: string;
  /** Its number among the texts of the trace. */
  readonly text: number;
  readonly isWatched: boolean;
}

/** Connects one machine's virtual disk to the scheduler and the trace. */
class DiskBridge implements DiskHost {
  private readonly world: World;
  private readonly machine: number;
  private readonly causeNow: () => number;
  private readonly watch: DiskWatch | null;
  /** Trace rows of syncs under way, by sync id; -1 for those that are done: a map of one or none gets a new table at each removal. */
  private readonly starts: number[] = [];
  /** Trace row of the last sync that was done. */
  doneEvent = -1;
  /** Most work is on the file that the last was on. */
  private last: KnownPath | null = null;

  constructor(world: World, machine: number, causeNow: () => number, watch: DiskWatch | null) {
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

  onWrite(path: string, offsetBytes: number, lengthBytes: number): void {
    const { text, isWatched } = this.known(path);
    if (isWatched) this.watch?.onWrite();
    this.world.trace.add(kindWrite, this.machine, this.causeNow(), text, offsetBytes, lengthBytes);
  }

  onSyncStart(id: number, path: string, bytes: number): void {
    const { text, isWatched } = this.known(path);
    if (isWatched) this.watch?.onSyncStarted(id);
    this.starts[id] = this.world.trace.add(kindSyncStart, this.machine, this.causeNow(), text, bytes);
  }

  onSyncDone(id: number, path: string, error: DiskErrorCode | null): void {
    const { trace } = this.world;
    this.watch?.onSyncDone(path, id, error !== null);
    const start = this.starts[id] ?? none;
    this.starts[id] = none;
    this.doneEvent = trace.add(
      kindSyncDone,
      this.machine,
      start,
      this.known(path).text,
      error === null ? 0 : diskErrorNames.indexOf(error),
    );
  }

  onRename(from: string, to: string): void {
    const { trace } = this.world;
    trace.add(Kind.rename, this.machine, this.causeNow(), trace.string(from), trace.string(to));
    this.watch?.onRename(to);
  }

  onTruncate(path: string, sizeBytes: number): void {
    const { trace } = this.world;
    trace.add(Kind.truncate, this.machine, this.causeNow(), trace.string(path), sizeBytes);
  }

  onRemove(path: string): void {
    const { trace } = this.world;
    trace.add(Kind.remove, this.machine, this.causeNow(), trace.string(path));
  }

  onFault(text: string, path: string, offsetBytes: number, lengthBytes: number, syncId: number): void {
    const { trace } = this.world;
    if (syncId >= 0 && losses.has(text)) this.watch?.onSyncLost(syncId);
    const start = this.starts[syncId] ?? none;
    const cause = start === none ? this.causeNow() : start;
    const row = [trace.string(text), trace.string(path), offsetBytes, lengthBytes] as const;
    trace.add(Kind.diskFault, this.machine, cause, ...row);
  }
}

/** A timer of a clock that stands still. */
interface FrozenTimer {
  readonly token: Token;
  readonly incarnation: number;
  readonly dueLocalNs: number;
}

/** The clock of one machine, and its process' timers: they fall due by that clock, whatever becomes of it meanwhile. */
class MachineClock implements Clock {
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

  /** It shows the world's time, and always has. */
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

  /** Runs at another speed, or stands still, from now on. What was to fall due falls due by the new speed. */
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
    clock.run(scheduler.nowNs, how);
    for (const timer of [...frozen, ...timers]) this.arm(timer.token, timer.incarnation, timer.dueLocalNs);
  }

  step(byNs: number): void {
    this.clock.step(byNs);
  }
}
