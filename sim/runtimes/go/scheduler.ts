/**
 * Decides when the goroutines of one process run. Go's runtime does the switching, and asks here:
 *
 *     preempt   whether a goroutine stalls at a preemption point: a lock, a channel operation, a reading of
 *               the clock or the return from a system call. A `preempt` fault decides
 *     poll      what has happened, once no goroutine can run. If nothing has, the process pauses
 *
 * A turn lasts from one pause to the next, and takes no virtual time. So the clocks are set once per turn,
 * and Go asks at preemption points only in a turn that needs it (see shared_state.ts). The seed decides which
 * runnable goroutine is next.
 *
 * A system call moves Go's clock ahead of the machine's. Once that lead is large, the caller waits it out. In
 * a test, so do function calls, because a test may compute until a deadline.
 */
import { nsPerMs } from '../../../core/limits.ts';
import { msg } from '../../base/message.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import { Kind } from '../../trace/kinds.ts';
import type { Preemption } from '../../world/preemption.ts';
import type { RandomStream } from '../../world/random.ts';
import { drawLatenessNs } from '../../world/time.ts';
import { formatShortDuration } from '../../faults/fault.ts';
import type { Moment, RuntimeWaits } from '../../run/world/snapshot.ts';
import { isInSdk } from './antithesis_sdk.ts';
import { ownCallSite, requesterOf } from './call_sites.ts';
import { Goroutines } from './goroutines.ts';
import { SharedState, uptimeNs } from './shared_state.ts';
import { pointsPerSlice, Slices } from './slices.ts';
import type { Site, Symbols } from './symbols.ts';
import type { Imports, Memory } from './wasm.ts';

/** The constants of overlay/netpoll.go and overlay/syscall.go. */
const mustPause = 2;
const pending = 0xffff;

const billion = 1_000_000_000n;
/** Deadlines this close count as the same. Each reading moves Go's clock, so they are never equal. */
const deadlineSlackNs = 10_000;
const slotOf = (deadlineNs: number): number => Math.floor(deadlineNs / deadlineSlackNs);

/** The time of a system call. On ext4, a small write takes 6 µs, a new file 12 µs, and a rename 30 µs. */
const systemCallNs = 20_000;
const leadNsMax = 500_000;
/** The time of a function call with its body, on a fast computer. */
const callNs = 4;
/** Calls are charged at every this many points. */
const pointsPerCharge = 8;
/** After this much computing, a goroutine waits, so that the others and the I/O get their turn. */
const quantumNs = nsPerMs;
/** This many calls count as one event of the run's budget. */
const callsPerEvent = 1000;

/** The scheduler and the clocks of one process. */
export class GoScheduler {
  private readonly host: ProcessHost;
  private readonly memory: Memory;
  private readonly symbols: Symbols;
  /** Continues the process until it pauses again. */
  private readonly runTurn: () => void;
  private readonly onStall: (stallNs: number) => void;
  private readonly lateness: RandomStream;
  /** The queue of events that `poll` has yet to return. */
  private readonly events: number[] = [];
  /** The results of completed operations, by goroutine. */
  private readonly results = new Map<number, number>();
  /** The newest operation. Go names its goroutine right after the call that started it. */
  private operation = { goroutine: 0 };
  /** Set as Go's runtime starts, before it makes any other call. */
  private shared!: SharedState;
  /** The fault in effect as the turn began. One that begins during a turn applies from the next. */
  private preemption: Preemption | null = null;
  /** When Go's next timer is due, and the deadline that a timer of the machine is set for. */
  private deadlineNs = Infinity;
  private armedNs = Infinity;
  /** In a run with a recorder: the cause of the code that set each timer, by the `slotOf` its deadline. */
  private readonly timerCauses = new Map<number, number>();
  /** The first trace event that `attributeEvents` has not seen. */
  private nextEvent = 0;
  private onNextPoint: ((site: Site | null, sp: number) => void) | null = null;
  /** Null unless calls take time. `charged` is the counter's value up to which they have. */
  private callCount: { readonly counter: { readonly value: number }; charged: number } | null = null;
  /** Since a goroutine last waited for its computing. */
  private computedNs = 0;
  private readonly slices: Slices;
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
    this.memory = memory;
    this.symbols = symbols;
    this.runTurn = runTurn;
    this.onStall = onStall;
    this.slices = new Slices(host);
    host.machine.isPreemptible = true;
    this.nextEvent = host.world.trace.length;
    this.lateness = host.forkRandom().fork('timers');
    if (host.world.recorder?.hasSources !== true) return;
    const goroutines = (this.goroutines = new Goroutines(memory, symbols));
    host.describeWaits = (): RuntimeWaits => ({
      tasks: goroutines.blocked(this.lastTurn),
    });
  }

  /** Makes the calls that a counter counts from now on take time. */
  chargeCalls(counter: { readonly value: number }): void {
    this.callCount = { counter, charged: counter.value };
  }

  /** Takes the address of the shared variables, and begins the first turn. */
  locate(address: number): void {
    this.shared = new SharedState(this.memory, address, this.host.forkRandom().fork('goroutines'));
    this.beginTurn();
  }

  /** Tells Go the time, and what it must ask for in the turn that follows. */
  beginTurn(): void {
    const { host, shared } = this;
    const { preemption } = host.machine;
    this.preemption =
      preemption !== null && host.world.scheduler.nowNs < preemption.endNs ? preemption : null;
    this.updateQuietPoints();
    shared.setTime(host.nowNs(), host.wallNs());
    shared.setHasEvents(this.events.length > 0);
    this.nextEvent = host.world.trace.length;
  }

  private updateQuietPoints(): void {
    const needsPoints = this.preemption !== null || this.goroutines !== null || this.onNextPoint !== null;
    const beforeCharge = this.shared.points | (pointsPerCharge - 1);
    const quiet = this.callCount === null ? pointsPerSlice : Math.min(pointsPerSlice, beforeCharge);
    this.shared.setQuietPoints(needsPoints ? 0 : quiet);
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

  /** Charges the time of a system call whose result is `errno`. The call must return what this returns. */
  finishCall(errno: number): number {
    const leadNs = (this.shared.clockNs += systemCallNs) - this.host.nowNs();
    if (errno !== 0 || leadNs < leadNsMax) return errno;
    return this.block((finish) => this.host.post(() => finish(0), Math.min(leadNs, 2 * leadNsMax)));
  }

  /** See `Kernel.notify`. */
  notify(descriptor: number): void {
    this.deliver(2 * descriptor + 1);
  }

  /** Calls back with the line that has made the current system call and its stack, as the call returns. */
  locateCall(callback: (site: Site | null, sp: number) => void): void {
    this.onNextPoint = callback;
    this.shared.setQuietPoints(0);
  }

  get calls(): Imports {
    return {
      preempt: (sp: number) => this.preempt(sp),
      poll: (delayNs: number) => this.poll(delayNs),
      wait: (goroutine: number) => {
        this.operation.goroutine = goroutine;
        this.nextEvent = this.host.world.trace.length;
      },
      result: (goroutine: number) => this.results.get(goroutine),
      timer: (whenNs: number, isPeriodic: number) => this.onTimerSet(whenNs - uptimeNs, isPeriodic !== 0),
    };
  }

  /** Returns the time on Go's monotonic clock. */
  readMonotonicNs(): number {
    return uptimeNs + ++this.shared.clockNs;
  }

  /** Returns the wall-clock time. */
  readWallNs(): bigint {
    return this.host.wallNs() + BigInt(++this.shared.clockNs - this.host.nowNs());
  }

  /** Returns the wall-clock time as whole seconds and the rest. */
  readWallClock(): readonly [seconds: number, ns: number] {
    const ns = this.readWallNs();
    return [Number(ns / billion), Number(ns % billion)];
  }

  private deliver(event: number): void {
    this.events.push(event);
    this.runTurn();
  }

  /** A negative delay has no limit. The delay is 0 only if there is an event. */
  private poll(delayNs: number): number {
    const { shared } = this;
    if (this.goroutines !== null && this.lastTurn?.atNs !== this.host.world.trace.nowNs)
      this.lastTurn = this.host.world.recorder?.now(this.host.machine);
    const event = this.events.shift();
    shared.setHasEvents(this.events.length > 0);
    this.nextEvent = this.host.world.trace.length;
    if (event !== undefined) return event;
    shared.points = 0;
    this.computedNs = 0;
    this.deadlineNs = delayNs < 0 ? Infinity : shared.clockNs + delayNs;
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
      if (this.deadlineNs <= host.nowNs()) this.runTimerTurn();
      else this.arm();
    };
    host.setTimer(Math.max(0, deadlineNs - host.nowNs()) + drawLatenessNs(this.lateness), fire, -1);
  }

  private onTimerSet(deadlineNs: number, isPeriodic: boolean): void {
    const { host } = this;
    host.noteTimeout(deadlineNs - this.shared.clockNs, isPeriodic);
    const cause = host.world.recorder?.causeOn(host.machine);
    if (cause !== undefined) this.timerCauses.set(slotOf(deadlineNs), cause);
  }

  /** Go's timers share one of the machine, which has no cause. A recorder gets that of the due timer. */
  private runTimerTurn(): void {
    const { recorder } = this.host.world;
    if (recorder === null) return this.runTurn();
    const slot = slotOf(this.deadlineNs);
    recorder.causedBy(this.timerCauses.get(slot) ?? this.timerCauses.get(slot - 1) ?? -1, this.runTurn);
  }

  private preempt(sp: number): boolean {
    const site = this.symbols.siteOnStack(sp);
    const computedNs = this.chargeComputing();
    // Production builds lack the SDK's locks, and a crash during a stall would lose the assertion.
    if (site !== null && isInSdk(site.file)) return false;
    if (this.onNextPoint !== null) {
      this.onNextPoint(site, sp);
      this.onNextPoint = null;
      this.updateQuietPoints();
    }
    this.attributeEvents(sp);
    if (this.goroutines !== null) this.recordPoint(this.goroutines, sp);
    const stallNs = Math.max(
      computedNs,
      this.shared.points > pointsPerSlice ? this.slices.charge(site) : this.drawStallNs(site),
    );
    if (stallNs <= 0) return false;
    this.block((finish) => this.waitForCpu(stallNs, () => finish(0)));
    return true;
  }

  /**
   * Moves Go's clock by the calls since the last charge, and returns how long the goroutine must wait.
   * Neither may depend on the points at which Go asks only for a recorder.
   */
  private chargeComputing(): number {
    const { callCount: count, shared, host } = this;
    if (count === null) return 0;
    // Asking is a call too.
    count.charged++;
    if (shared.points % pointsPerCharge !== 0) return 0;
    const calls = (count.counter.value - count.charged) >>> 0;
    count.charged = count.counter.value;
    host.world.computingEvents += calls / callsPerEvent;
    this.updateQuietPoints();
    shared.clockNs += calls * callNs;
    this.computedNs += calls * callNs;
    if (this.computedNs < quantumNs) return 0;
    this.computedNs = 0;
    return shared.clockNs - host.nowNs();
  }

  /**
   * Calls `proceed` after a stall. A stall that would end during a pause starts again when the process
   * resumes, so the other goroutines are the first to learn what has happened meanwhile.
   */
  private waitForCpu(stallNs: number, proceed: () => void): void {
    const { scheduler } = this.host.world;
    const dueNs = scheduler.nowNs + stallNs;
    this.onStall(stallNs);
    this.host.post(() => (scheduler.nowNs > dueNs ? this.waitForCpu(stallNs, proceed) : proceed()), stallNs);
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
    goroutines.trackLocks(sp, site);
    if (site === null || recorder === null) return;
    // A turn may have millions of points, and moments between two events are limited.
    if (this.moment?.atNs !== trace.nowNs || this.moment.order < trace.length - 1)
      this.moment = recorder.now(machine);
    const now = this.moment;
    goroutines.onPoint(now);
    if (now.atNs >= stall.endNs || stall.lines.has(site.name)) return;
    stall.lines.add(site.name);
    recorder.overtakings.push({
      ...recorder.now(machine),
      lane: machine.number,
      source: { file: site.file, line: site.line },
    });
  }

  /** Tells the recorder which lines made the last system call, unless it blocked. */
  private attributeEvents(sp: number): void {
    const { recorder, trace } = this.host.world;
    const { symbols, goroutines, nextEvent: first } = this;
    if (recorder === null || goroutines === null || first === trace.length) return;
    this.nextEvent = trace.length;
    const firstCall = recorder.calls.findLastIndex(({ event }) => event < first) + 1;
    for (const call of recorder.calls.slice(firstCall))
      call.source = requesterOf(symbols, goroutines, sp, call.facts.grpcPath);
    const site = symbols.siteOnStack(sp);
    if (site === null) return;
    const source = ownCallSite(symbols, sp) ?? { file: site.file, line: site.line };
    // What follows a fault is not the program's doing.
    for (let event = first; event < trace.length && trace.kinds[event] !== Kind.fault; event++)
      recorder.sources.set(event, source);
  }

  private drawStallNs(site: Site | null): number {
    const { world, machine } = this.host;
    const { preemption } = this;
    const { nowNs } = world.scheduler;
    if (preemption === null || site === null) return 0;
    const stall = preemption.drawStall(site, nowNs);
    if (stall === null) return 0;
    const { line, stallNs } = stall;
    const { lines, stalls, decays } = preemption.settings;
    world.stalledLines.add(line);
    if (decays === true) world.testStalls.add(stall);
    // Without a list there can be thousands.
    if ((lines ?? stalls) !== undefined && world.recorder !== null) {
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
}
