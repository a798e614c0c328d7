/**
 * Decides when the goroutines of one process run. Go's runtime does the switching, and asks here:
 *
 *     pick      which runnable goroutine is next. The seed decides
 *     preempt   whether a goroutine stalls at a preemption point: a lock, a channel operation, a reading of
 *               the clock or the return from a system call. A `preempt` fault decides
 *     poll      what has happened, once no goroutine can run. If nothing has, the process pauses
 *
 * A turn lasts from one pause to the next, and takes no virtual time.
 */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { msg } from '../../base/message.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import { Kind } from '../../trace/kinds.ts';
import type { RandomStream } from '../../world/random.ts';
import { drawLatenessNs } from '../../world/time.ts';
import { formatShortDuration } from '../../faults/fault.ts';
import type { Moment, RuntimeWaits } from '../../run/world/snapshot.ts';
import { Goroutines } from './goroutines.ts';
import type { Site, Symbols } from './symbols.ts';
import type { Imports, Memory } from './wasm.ts';

/** The constants of overlay/netpoll.go and overlay/syscall.go. */
const noEvent = 0;
const mustPause = 2;
const pending = 0xffff;

/** Go's monotonic clock must not start at 0. */
const uptimeNs = nsPerSecond;
const billion = 1_000_000_000n;
/** Deadlines this close count as the same. Each reading moves Go's clock, so they are never equal. */
const deadlineSlackNs = 10_000;

/**
 * After this many preemption points in one turn, computing takes time. Otherwise a goroutine that spins until
 * something happens would keep it from happening. The time doubles for as long as the spinning goes on.
 */
const pointsPerSlice = 100_000;
const sliceNsMin = nsPerMs;
const sliceNsMax = 128 * nsPerMs;

/** The scheduler and the clocks of one process. */
export class GoScheduler {
  private readonly host: ProcessHost;
  private readonly symbols: Symbols;
  /** Continues the process until it pauses again. */
  private readonly runTurn: () => void;
  private readonly onStall: (stallNs: number) => void;
  private readonly order: RandomStream;
  private readonly lateness: RandomStream;
  /** The queue of events that `poll` has yet to return. */
  private readonly events: number[] = [];
  /** The results of completed operations, by goroutine. */
  private readonly results = new Map<number, number>();
  /** The newest operation. Go names its goroutine right after the call that started it. */
  private operation = { goroutine: 0 };
  /** The last reading. Each is later than the one before, as Go's garbage collector expects. */
  private clockNs = 0;
  /** When Go's next timer is due, and the deadline that a timer of the machine is set for. */
  private deadlineNs = Infinity;
  private armedNs = Infinity;
  private points = 0;
  /** The first trace event that `attributeEvents` has not seen. */
  private nextEvent = 0;
  private onNextPoint: ((site: Site | null) => void) | null = null;
  private slice = { ns: 0, endNs: -Infinity };
  /** Null unless a recorder captures source lines. */
  private readonly goroutines: Goroutines | null = null;
  private moment: Moment | undefined;
  private lastTurn: Moment | undefined;
  /** The end of the stalls that the recorder knows, and the lines that were reached since the last began. */
  private stall = { endNs: -1, lines: new Set<string>() };

  constructor(
    host: ProcessHost,
    memory: Memory,
    symbols: Symbols,
    runTurn: () => void,
    onStall: (stallNs: number) => void,
  ) {
    this.host = host;
    this.symbols = symbols;
    this.runTurn = runTurn;
    this.onStall = onStall;
    this.nextEvent = host.world.trace.length;
    this.order = host.forkRandom().fork('goroutines');
    this.lateness = host.forkRandom().fork('timers');
    if (host.world.recorder?.hasSources !== true) return;
    const goroutines = (this.goroutines = new Goroutines(memory, symbols));
    host.describeWaits = (): RuntimeWaits => ({
      tasks: goroutines.blocked(this.lastTurn),
      timers: this.deadlineNs === Infinity ? [] : undefined,
    });
  }

  /** See `Kernel.block`. */
  block(start: (finish: (errno: number) => void) => void): number {
    const operation = (this.operation = { goroutine: 0 });
    start((errno) => {
      this.results.set(operation.goroutine, errno);
      this.deliver(operation.goroutine);
    });
    return pending;
  }

  /** See `Kernel.notify`. */
  notify(descriptor: number): void {
    this.deliver(2 * descriptor + 1);
  }

  /** Calls back with the line that has made the current system call, as the call returns. */
  locateCall(callback: (site: Site | null) => void): void {
    this.onNextPoint = callback;
  }

  get calls(): Imports {
    return {
      pick: (count: number) => this.order.below(count),
      preempt: (sp: number) => this.preempt(sp),
      poll: (delayNs: number) => this.poll(delayNs),
      wait: (goroutine: number) => {
        this.operation.goroutine = goroutine;
        this.nextEvent = this.host.world.trace.length;
      },
      result: (goroutine: number) => this.results.get(goroutine),
      timer: (whenNs: number, isPeriodic: number) =>
        this.host.noteTimeout(whenNs - uptimeNs - this.clockNs, isPeriodic !== 0),
      monotonic_clock: () => uptimeNs + this.readClock(),
    };
  }

  /** Returns the wall-clock time. */
  readWallNs(): bigint {
    return this.host.wallNs() + BigInt(this.readClock() - this.host.nowNs());
  }

  /** Returns the wall-clock time as whole seconds and the rest. */
  readWallClock(): readonly [seconds: number, ns: number] {
    const ns = this.readWallNs();
    return [Number(ns / billion), Number(ns % billion)];
  }

  private readClock(): number {
    return (this.clockNs = Math.max(this.clockNs + 1, this.host.nowNs()));
  }

  private deliver(event: number): void {
    this.events.push(event);
    this.runTurn();
  }

  /** A negative delay has no limit. */
  private poll(delayNs: number): number {
    if (this.goroutines !== null && this.lastTurn?.atNs !== this.host.world.trace.nowNs)
      this.lastTurn = this.host.world.recorder?.now(this.host.machine);
    const event = this.events.shift();
    this.nextEvent = this.host.world.trace.length;
    if (event !== undefined || delayNs === 0) return event ?? noEvent;
    this.points = 0;
    this.deadlineNs = delayNs < 0 ? Infinity : this.clockNs + delayNs;
    this.arm();
    return mustPause;
  }

  /** A machine's timer cannot be cancelled, so a later deadline waits for the timer that is already set. */
  private arm(): void {
    const { host, deadlineNs } = this;
    // A timer beyond 2^52 ns, which is 52 days, cannot be scheduled and would never fire.
    if (deadlineNs >= this.armedNs - deadlineSlackNs || deadlineNs > 2 ** 52) return;
    this.armedNs = deadlineNs;
    const fire = (): void => {
      if (this.armedNs !== deadlineNs) return;
      this.armedNs = Infinity;
      if (this.deadlineNs <= host.nowNs()) this.runTurn();
      else this.arm();
    };
    host.setTimer(Math.max(0, deadlineNs - host.nowNs()) + drawLatenessNs(this.lateness), fire, -1);
  }

  private preempt(sp: number): boolean {
    this.onNextPoint?.(this.symbols.siteOnStack(sp));
    this.onNextPoint = null;
    this.attributeEvents(sp);
    if (this.goroutines !== null) this.recordPoint(this.goroutines, sp);
    const stallNs = ++this.points > pointsPerSlice ? this.endSlice(sp) : this.drawStallNs(sp);
    if (stallNs <= 0) return false;
    this.onStall(stallNs);
    this.block((finish) => this.host.post(() => finish(0), stallNs));
    return true;
  }

  private recordPoint(goroutines: Goroutines, sp: number): void {
    const {
      host: {
        world: { recorder, trace },
        machine,
      },
      stall,
    } = this;
    const site = this.symbols.siteOnStack(sp);
    if (site === null || recorder === null) return;
    // A turn may have millions of points, and moments between two events are limited.
    if (this.moment?.atNs !== trace.nowNs || this.moment.order < trace.length - 1)
      this.moment = recorder.now(machine);
    const now = this.moment;
    goroutines.onPoint(site, now);
    if (now.atNs >= stall.endNs || stall.lines.has(site.name)) return;
    stall.lines.add(site.name);
    recorder.overtakings.push({
      ...recorder.now(machine),
      lane: machine.number,
      source: { file: site.file, line: site.line },
    });
  }

  /** Tells the recorder which line made the last system call, unless it blocked. */
  private attributeEvents(sp: number): void {
    const { recorder, trace } = this.host.world;
    if (recorder?.hasSources !== true || this.nextEvent === trace.length) return;
    const site = this.symbols.siteOnStack(sp);
    const first = this.nextEvent;
    this.nextEvent = trace.length;
    if (site === null) return;
    // What follows a fault is not the program's doing.
    for (let event = first; event < trace.length && trace.kinds[event] !== Kind.fault; event++)
      recorder.sources.set(event, { file: site.file, line: site.line });
  }

  private drawStallNs(sp: number): number {
    const { world, machine } = this.host;
    const { preemption } = machine;
    const { nowNs } = world.scheduler;
    if (preemption === null || nowNs >= preemption.endNs) return 0;
    const site = this.symbols.siteOnStack(sp);
    const stallNs = site === null ? 0 : preemption.drawStallNs(site.name, nowNs);
    if (site === null || stallNs === 0) return 0;
    const line = site.name;
    world.stalledLines.add(line);
    // Without `lines` there can be thousands.
    if (preemption.settings.lines !== undefined && world.recorder !== null) {
      const time = formatShortDuration(stallNs);
      world.recorder.addStall(
        machine,
        msg('go/stall', 'a goroutine stalls for {time} at {line}', { time, line }),
        { file: site.file, line: site.line },
      );
      this.stall = { endNs: nowNs + stallNs, lines: new Set() };
    }
    return stallNs;
  }

  /** Returns how long the last `pointsPerSlice` points took. */
  private endSlice(sp: number): number {
    const { world, name: machine } = this.host;
    const { nowNs } = world.scheduler;
    const ns = nowNs > this.slice.endNs ? sliceNsMin : Math.min(2 * this.slice.ns, sliceNsMax);
    const site = this.symbols.siteOnStack(sp);
    if (ns === sliceNsMax && this.slice.ns < ns && site !== null)
      world.warn(
        msg(
          'go/spinning',
          '{machine} computes without ever blocking. If that is a busy loop, it slows the run down.',
          { machine },
        ),
        { location: { file: site.file, line: site.line } },
      );
    this.points = 0;
    this.slice = { ns, endNs: nowNs + ns };
    return ns;
  }
}
