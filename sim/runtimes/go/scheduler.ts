/**
 * Decides when the goroutines of one process run. Go's runtime does the switching, and asks here:
 *
 *     preempt   whether a goroutine stalls at a preemption point: a lock, a channel operation, an atomic
 *               operation or the return from a system call. A `preempt` fault decides
 *     poll      what has happened, once no goroutine can run. If nothing has, the process pauses
 *
 * A turn lasts from one pause to the next, and takes no virtual time. So the clocks are set once per turn,
 * and Go asks at preemption points only in a turn that needs it (see shared_state.ts). The seed decides which
 * runnable goroutine is next.
 *
 * A system call moves Go's clock ahead of the machine's. Once that lead is large, the caller waits it out. In
 * a test, so does long computing (see computing.ts).
 */
import { msg } from '../../base/message.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import { Kind } from '../../trace/kinds.ts';
import type { Preemption, Stall } from '../../world/preemption.ts';
import type { RandomStream } from '../../world/random.ts';
import { drawLatenessNs } from '../../world/time.ts';
import { formatShortDuration } from '../../faults/fault.ts';
import type { Moment, RuntimeWaits } from '../../run/world/snapshot.ts';
import { isInSdk } from './antithesis_sdk.ts';
import { ownCallSite, requesterOf } from './call_sites.ts';
import { Computing } from './computing.ts';
import { DueTimers } from './due_timers.ts';
import { Goroutines } from './goroutines.ts';
import { SharedState, uptimeNs } from './shared_state.ts';
import { pointsPerSlice, Slices } from './slices.ts';
import { Stalls } from './stalls.ts';
import type { Site, Symbols } from './symbols.ts';
import type { Imports, Memory } from './wasm.ts';

/** The constants of overlay/netpoll.go and overlay/syscall.go. */
const mustPause = 2;
const pending = 0xffff;
/** The flags of `simClassifyCall` in overlay/points.go. */
const Caller = { isOwn: 1, isFixed: 2 } as const;

const billion = 1_000_000_000n;
/** Deadlines this close count as the same. Go adds a little to each (see overlay/clock.go). */
const deadlineSlackNs = 10_000;
const slotOf = (deadlineNs: number): number => Math.floor(deadlineNs / deadlineSlackNs);

/** The time of a system call. On ext4, a small write takes 6 µs, a new file 12 µs, and a rename 30 µs. */
const systemCallNs = 20_000;
const leadNsMax = 500_000;
/** Calls are charged at every this many points. */
const pointsPerCharge = 8;

/** The scheduler and the clocks of one process. */
export class GoScheduler {
  private readonly host: ProcessHost;
  private readonly memory: Memory;
  private readonly symbols: Symbols;
  /** Continues the process until it pauses again. */
  private readonly runTurn: () => void;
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
  private readonly dueTimers = new DueTimers();
  /** The first trace event that `attributeEvents` has not seen. */
  private nextEvent = 0;
  private onNextPoint: ((site: Site | null, sp: number) => void) | null = null;
  /** Null unless calls take time. Then there are no slices. */
  private readonly computing: Computing | null;
  private readonly stalls: Stalls;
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
    this.stalls = new Stalls(host, onStall);
    this.computing = symbols.build.countsCalls ? new Computing(host.world, memory) : null;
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

  /** Called when all packages are initialized. Their number must not affect the run. */
  onMain(): void {
    this.computing?.reset();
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
    this.dueTimers.beginTurn(shared.clockNs);
    shared.setHasEvents(this.events.length > 0);
    this.nextEvent = host.world.trace.length;
  }

  private updateQuietPoints(): void {
    const isObserved = this.goroutines !== null || this.onNextPoint !== null;
    const quiet = this.computing === null ? pointsPerSlice : this.shared.points | (pointsPerCharge - 1);
    this.shared.setQuietPoints(isObserved || this.preemption !== null ? 0 : quiet >>> 0);
    this.shared.setIsObserved(isObserved);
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
    this.updateQuietPoints();
  }

  get calls(): Imports {
    const { symbols, stalls } = this;
    return {
      preempt: (sp: number) => this.preempt(sp),
      observe: (sp: number) => this.observe(sp, symbols.siteOnStack(sp)),
      classify_call(sp: number) {
        const { isOwn, isFixed } = symbols.callerOfAtomic(sp);
        return (isOwn ? Caller.isOwn : 0) | (isFixed ? Caller.isFixed : 0);
      },
      is_line_on_stack(pc: number, sp: number) {
        const site = symbols.siteOfCall(pc >>> 0);
        // Only the log call's own line counts. A function that logs may keep a time that it was given.
        return site !== null && symbols.sitesOnStack(sp)[0]?.id === site.id;
      },
      poll: (delayNs: number) => this.poll(delayNs),
      wait: (goroutine: number) => {
        this.operation.goroutine = goroutine;
        this.nextEvent = this.host.world.trace.length;
      },
      result: (goroutine: number) => this.results.get(goroutine),
      timer_set: (id: number, whenNs: number, isPeriodic: number, isSleep: number) => {
        const deadlineNs = whenNs - uptimeNs;
        this.onTimerSet(id, deadlineNs, isPeriodic !== 0);
        if (isPeriodic === 0 && isSleep === 0 && this.preemption?.settings.sparesTimeouts === true)
          stalls.addTimeout(id, deadlineNs, this.shared.clockNs);
      },
      timer_stopped: (id: number) => {
        this.dueTimers.onStop(id);
        stalls.removeTimeout(id);
      },
      alarm_set: () => stalls.removeLastTimeout(),
      stalled_ns: () => stalls.stalledNs,
    };
  }

  /** Returns the time on Go's monotonic clock. */
  readMonotonicNs(): number {
    return uptimeNs + this.shared.clockNs;
  }

  /** Returns the wall-clock time. */
  readWallNs(): bigint {
    return this.host.wallNs() + BigInt(this.shared.clockNs - this.host.nowNs());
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

  private onTimerSet(id: number, deadlineNs: number, isPeriodic: boolean): void {
    const { host } = this;
    const { clockNs: setNs } = this.shared;
    host.noteTimeout(deadlineNs - setNs);
    this.dueTimers.onSet(id, { setNs, delayNs: deadlineNs - setNs, isPeriodic });
    const cause = host.world.recorder?.causeOn(host.machine);
    if (cause !== undefined) this.timerCauses.set(slotOf(deadlineNs), cause);
  }

  /** Go's timers share one of the machine, which has no cause. A recorder gets that of the due timer. */
  private runTimerTurn(): void {
    const { world, machine } = this.host;
    const { recorder, heartbeats } = world;
    const slot = slotOf(this.deadlineNs);
    heartbeats.beginTimer(machine.number);
    if (recorder === null) this.runTurn();
    else recorder.causedBy(this.timerCauses.get(slot) ?? this.timerCauses.get(slot - 1) ?? -1, this.runTurn);
    heartbeats.endTimer(machine.number, () => this.dueTimers.describe());
  }

  /** Gives a stack to those that wait for one. It never changes the run. */
  private observe(sp: number, site: Site | null): void {
    if (site !== null && isInSdk(site.file)) return;
    if (this.onNextPoint !== null) {
      this.onNextPoint(site, sp);
      this.onNextPoint = null;
      this.updateQuietPoints();
    }
    this.attributeEvents(sp);
    if (this.goroutines !== null) this.recordPoint(this.goroutines, sp);
  }

  private preempt(sp: number): boolean {
    const site = this.symbols.siteOnStack(sp);
    const computedNs = this.chargeComputing();
    // Production builds lack the SDK's locks, and a crash during a stall would lose the assertion.
    if (site !== null && isInSdk(site.file)) return false;
    this.observe(sp, site);
    const isSliceOver = this.computing === null && this.shared.points > pointsPerSlice;
    const busyNs = isSliceOver ? this.slices.charge(site) : computedNs;
    const stall = isSliceOver ? null : this.drawStall(site);
    if (stall === null && busyNs <= 0) return false;
    this.block((finish) => this.stalls.wait(stall, busyNs, () => finish(0)));
    return true;
  }

  /**
   * Moves Go's clock by the calls since the last charge, and returns how long the goroutine must wait.
   * Neither may depend on the points at which Go asks only for a recorder.
   */
  private chargeComputing(): number {
    const { computing, shared } = this;
    if (computing === null || shared.points % pointsPerCharge !== 0) return 0;
    this.updateQuietPoints();
    const computedNs = computing.charge(shared.clockNs);
    return computedNs === 0 ? 0 : (shared.clockNs += computedNs) - this.host.nowNs();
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
      describe: ({ place }) => msg('explain/overtakes', 'another goroutine reaches {place}', { place }),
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

  private drawStall(site: Site | null): Stall | null {
    const { world, machine } = this.host;
    const { preemption } = this;
    const { nowNs } = world.scheduler;
    if (preemption === null || site === null) return null;
    const drawn = preemption.drawStall(site, nowNs);
    if (drawn === null) return null;
    const stall = { ...drawn, stallNs: this.stalls.limit(drawn.stallNs, this.shared.clockNs) };
    const { line, stallNs } = stall;
    const { lines, stalls, decays } = preemption.settings;
    world.stalledLines.add(line);
    world.stalledPoints.add(preemption.settings, stall);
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
    return stall;
  }
}
