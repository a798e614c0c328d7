/**
 * A machine, whatever runs on it. Its process comes and goes; the machine outlives it: the disk keeps what it was given, and the clock goes on,
 * right or wrong.
 *
 *     scheduleBoot -> boot -> the process' inputs (messages, timers, finished syncs) -> crash, or its own end
 *                              pause: inputs wait in their order; resume: they come now
 *
 * Each start and each end counts `incarnation` up, so that a timer or an answer of an earlier life reaches nobody.
 */
import { nsPerMs } from '../../core/limits.ts';
import { type Clock, type DiskErrorCode, FailpointCrash, type Token } from '../../core/ports.ts';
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
import { type AnyWorld, WorldEvent } from './world.ts';

/** A crashed process that is started again needs this long before it reads its disk. */
export const bootDelayNs = 20 * nsPerMs;

/** An event that came while the process was paused: it is seen, in order, when the process goes on. */
interface Deferred {
  readonly kind: number;
  readonly a: number;
  readonly b: number;
  readonly payload: unknown;
}

export abstract class VirtualMachine {
  readonly number: number;
  readonly disk: VirtualDisk;
  readonly clock: MachineClock;
  readonly failpoints = new ArmedFailpoints();
  /** Counts starts and ends. */
  incarnation = 0;
  booting = false;
  paused = false;
  /** Trace row of the input that is handled now: what the rows written meanwhile were caused by. */
  cause = -1;
  protected readonly diskBridge: DiskBridge;
  private readonly anyWorld: AnyWorld;
  private readonly crashRandom: RandomStream;
  private readonly backlog: Deferred[] = [];

  constructor(world: AnyWorld, number: number, watch: DiskWatch | null) {
    this.anyWorld = world;
    this.number = number;
    this.diskBridge = new DiskBridge(world, number, () => this.cause, watch);
    this.disk = new VirtualDisk(this.diskBridge, defaultDiskLatency, world.random.fork(`disk/n${number}`));
    this.clock = new MachineClock(world, number, () => this.incarnation);
    this.crashRandom = world.random.fork(`crash/n${number}`);
  }

  /** The process runs; it may be paused. */
  abstract get isUp(): boolean;

  /** The process is gone: everything that was only in its memory is forgotten. */
  protected abstract forget(): void;

  /** What the process is told of a finished sync. */
  protected abstract onSynced(completion: SyncCompletion, cause: number): void;

  /** Told of each power loss. */
  protected onPowerLoss(_damage: CrashOutcome): void {
    // Whoever counts them.
  }

  scheduleBoot(delayNs = bootDelayNs): void {
    this.booting = true;
    this.incarnation++;
    const { scheduler } = this.anyWorld;
    scheduler.schedule(scheduler.nowNs + delayNs, WorldEvent.boot, this.number, 0, this.incarnation, null);
  }

  /** The machine loses power: the process is gone, and of what its disk had not synced only what `mode` says is kept. */
  crash(mode: CrashMode, cause: number): void {
    const damage = this.disk.crash(this.crashRandom, mode);
    this.onPowerLoss(damage);
    const { trace } = this.anyWorld;
    trace.begin(Kind.crash, this.number, cause);
    trace.argument(damage.keptSectors);
    trace.argument(damage.droppedSectors);
    trace.argument(damage.tornFiles);
    trace.argument(crashModeNames.indexOf(damage.mode));
    trace.argument(trace.string(crashWords(damage)));
    this.end();
  }

  /** SIGKILL: the process is gone, and its page cache stays as it is, neither lost nor durable. */
  endAtOnce(cause: number): void {
    const { trace } = this.anyWorld;
    trace.add(Kind.failed, this.number, cause, trace.string('killed'));
    this.end();
  }

  /** The process ends, however that came. */
  protected end(): void {
    this.forget();
    this.booting = false;
    this.paused = false;
    this.incarnation++;
    this.disk.abandonSyncs();
    this.backlog.length = 0;
  }

  pause(cause: number): void {
    this.paused = true;
    this.anyWorld.trace.add(Kind.pause, this.number, cause);
  }

  resume(cause: number): void {
    this.paused = false;
    const { scheduler, trace } = this.anyWorld;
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
    if (this.isUp) this.onSynced(completion, cause);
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
  private readonly world: AnyWorld;
  private readonly machine: number;
  private readonly causeNow: () => number;
  private readonly watch: DiskWatch | null;
  /** Trace rows of syncs under way, by sync id; -1 for those that are done: a map of one or none gets a new table at each removal. */
  private readonly starts: number[] = [];
  /** Trace row of the last sync that was done. */
  doneEvent = -1;
  /** Most work is on the file that the last was on. */
  private last: KnownPath | null = null;

  constructor(world: AnyWorld, machine: number, causeNow: () => number, watch: DiskWatch | null) {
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
  private readonly world: AnyWorld;
  private readonly machine: number;
  private readonly incarnationNow: () => number;
  private readonly clock = new VirtualClock();
  private frozenTimers: FrozenTimer[] = [];

  constructor(world: AnyWorld, machine: number, incarnationNow: () => number) {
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

/** The places of one machine's process that are armed: each ends it once, whichever start of it gets there. */
class ArmedFailpoints {
  private armed: { readonly site: string; skip: number }[] = [];

  /** The process ends at its (skip + 1)-th pass from now on. */
  arm(site: string, skip: number): void {
    this.armed.push({ site, skip });
  }

  get isArmed(): boolean {
    return this.armed.length > 0;
  }

  /** Faults have ended. */
  disarm(): void {
    this.armed = [];
  }

  pass(site: string): void {
    if (this.armed.length === 0) return;
    const reached = this.armed.filter((one) => one.site === site);
    const due = reached.find(({ skip }) => skip === 0);
    for (const one of reached) one.skip--;
    if (due === undefined) return;
    this.armed = this.armed.filter((one) => one !== due);
    throw new FailpointCrash(site);
  }
}
