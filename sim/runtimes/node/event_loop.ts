/**
 * The event loop of a simulated process. Each process has its own instance of Node's timer modules, and this
 * module stands in for libuv beneath them. It keeps the order of libuv's phases:
 *
 *     timers -> poll (sockets, files, signals: any other turn) -> check (immediates) -> timers -> ...
 *
 * So an immediate that a timer or an I/O callback sets always runs before the next timer. One that the entry
 * module or another immediate sets races with `setTimeout(0)`, which wins if a millisecond boundary passes
 * first.
 *
 * As in libuv, the process has one wake-up call, for its earliest timer, and wakes a little late. The check
 * phase takes virtual time, so that a program which polls with `setImmediate` sees the clock advance.
 */
import thread from 'node:process';
import timers from 'node:timers';
import type * as TimerPromises from 'node:timers/promises';
import { promisify } from 'node:util';
import { nsPerMs } from '../../../core/limits.ts';
import type { RandomStream } from '../../world/random.ts';
import { drawLatenessNs } from '../../world/time.ts';
import { timeoutSignal } from '../standard_globals.ts';
import { defineBuiltin } from './builtins.ts';
import { instantiateBuiltin, internalBinding, requireInternal } from './internals.ts';
import {
  type ActiveHandle,
  type Callback,
  captureStack,
  current,
  currentOrNone,
  Exit,
  type NodeProcess,
  replace,
  replaceMembers,
} from './process.ts';
import type { CallbackId } from './protocol.ts';
import { defaultTimers, idleSockets, type Timer, TimerReports } from './timer_reports.ts';

/** The range of the time from one loop iteration to the next while immediates are waiting. */
const iterationNsMin = 25_000;
const iterationNsMax = 75_000;
/** The longest time from the end of the entry module to the first iteration. */
const startupNsMax = 2 * nsPerMs;
/**
 * A timer's async id is visible as its number. Timers count their own, in a range that Node's do not reach.
 */
const firstTimerId = 1_000_000_000;

/** A circular list of timers with the same duration. */
interface TimerList {
  readonly expiry: number;
  readonly msecs: number;
  readonly _idleNext: TimerList;
}

/** The parts of Node's `internal/timers` that the loop drives. */
interface InternalTimers {
  readonly timerListMap: Readonly<Record<number, TimerList>>;
  readonly timerListQueue: { peek(): TimerList | undefined };
  getTimerCallbacks(runTicks: () => void): { processImmediate(): void; processTimers(nowMs: number): void };
}

const asyncHooks = requireInternal('internal/async_hooks') as {
  executionAsyncId(): number;
  hasAsyncIdStack(): boolean;
  emitBefore(id: number, ...rest: unknown[]): void;
  emitAfter(id: number): void;
};
const linkedList = requireInternal('internal/linkedlist') as { append(list: TimerList, timer: object): void };
/** Runs the pending ticks and Promises, as Node does between two callbacks of a phase. */
const runTicks = Reflect.get(thread, '_tickCallback') as () => void;
/** The stack at which each interval was set, for the log if it keeps its process alive after SIGTERM. */
const origins = new WeakMap<object, Error>();

/**
 * The timeouts that Node's default HTTP agent gives its sockets: its own, and one that is derived from the
 * default server's Keep-Alive header. They abort no request, so they do not count as the program's.
 */
const defaultSocketTimeoutsMs = [5000, 4000];

/** Returns a process's loop. Use it through `process.own`. */
export const loopOf = (process: NodeProcess): EventLoop => new EventLoop(process);

export class EventLoop implements ActiveHandle {
  readonly what = 'timer';
  /** This process's instance of `node:timers`. */
  readonly timers: typeof timers;
  /** Called before a timer's callback. */
  onTimerFired: (() => void) | undefined;
  private readonly process: NodeProcess;
  private readonly random: RandomStream;
  private readonly internal: InternalTimers;
  private readonly phases: ReturnType<InternalTimers['getTimerCallbacks']>;
  private readonly modules = new Map<string, unknown>();
  /** Node keeps the number of timers that are referenced here. */
  private readonly timeoutInfo = new Int32Array(1);
  /** Node keeps the number of immediates here, and then the number of those that are referenced. */
  private readonly immediateInfo = new Uint32Array(3);
  private readonly reports: TimerReports;
  private wakeUp: { readonly callback: CallbackId; readonly dueMs: number } | null = null;
  private isCheckPosted = false;
  private isStarting = true;
  /** Whether the timers that are set now have the same cause as the last one. */
  private isCauseKept = false;
  /** Whether the check phase ran last in this turn. `isAfterCheck` says the same of the previous turn. */
  private ranCheck = true;
  private isAfterCheck = true;

  constructor(process: NodeProcess) {
    this.process = process;
    this.random = process.random.fork('lateness');
    this.reports = new TimerReports(process);
    this.modules.set('internal/async_hooks', { ...asyncHooks, ...this.causalHooks() });
    this.modules.set('internal/linkedlist', { ...linkedList, append: this.appendTimer });
    this.internal = this.load('internal/timers') as InternalTimers;
    this.timers = this.load('timers') as typeof timers;
    this.phases = this.internal.getTimerCallbacks(() => {
      runTicks();
      if (process.isOver) throw new Exit();
    });
  }

  /**
   * Node numbers each timer, and announces the number before each callback. That lets the trace give a
   * callback the cause of the code that set its timer, although all timers share one wake-up call.
   */
  private causalHooks() {
    const { send } = this.process.system;
    let lastId = firstTimerId;
    return {
      newAsyncId: (): number => {
        if (!this.isCauseKept) send.keepCause(lastId + 1);
        this.isCauseKept = true;
        this.reports.onCreate(++lastId);
        return lastId;
      },
      emitBefore: (id: number, triggerId: number, resource: object, ...rest: unknown[]): void => {
        this.reports.onCallback(id, resource);
        send.restoreCause(id);
        this.isCauseKept = false;
        this.onTimerFired?.();
        asyncHooks.emitBefore(id, triggerId, resource, ...rest);
      },
    };
  }

  /** Node appends a timer to the list of its duration whenever it is set, refreshed or repeated. */
  private readonly appendTimer = (list: TimerList, timer: Timer): void => {
    linkedList.append(list, timer);
    this.reports.onSet(timer, list.msecs);
  };

  /** This process's instance of `node:timers/promises`. */
  get promises(): typeof TimerPromises {
    return this.load('timers/promises') as typeof TimerPromises;
  }

  /** The referenced timers and immediates, as `process.getActiveResourcesInfo` lists them. */
  get resources(): string[] {
    return [
      ...Array<string>(this.timeoutInfo[0] ?? 0).fill('Timeout'),
      ...Array<string>(this.immediateInfo[1] ?? 0).fill('Immediate'),
    ];
  }

  /** The timers that have yet to fire. */
  get armed(): (Timer & NodeJS.Timeout)[] {
    const armed: unknown[] = [];
    for (const list of Object.values(this.internal.timerListMap))
      for (let timer = list._idleNext; timer !== list; timer = timer._idleNext) armed.push(timer);
    return armed as (Timer & NodeJS.Timeout)[];
  }

  get createdAt(): Error | undefined {
    const interval = this.armed.find((timer) => origins.has(timer) && timer.hasRef());
    return interval && origins.get(interval);
  }

  private load(id: string): unknown {
    const { modules, process, timeoutInfo, immediateInfo } = this;
    if (modules.has(id) || !/^(?:internal\/)?timers\b/.test(id)) return modules.get(id);
    const updateHandle = (): void => this.updateHandle();
    const binding = {
      timeoutInfo,
      immediateInfo,
      getLibuvNow: () => this.nowMs,
      // `endTurn` reads the earliest timer itself, so that a timer that was cleared causes no wake-up.
      scheduleTimer: () => undefined,
      toggleTimerRef: updateHandle,
      toggleImmediateRef: updateHandle,
    };
    const environment = { modules: (name: string) => this.load(name), bindings: { timers: binding } };
    modules.set(id, instantiateBuiltin(id, { ...environment, process: process.api }));
    return modules.get(id);
  }

  /** libuv's time: whole milliseconds. A timer can therefore fire up to 1 ms before its delay has passed. */
  get nowMs(): number {
    const { nowNs, startedNs } = this.process;
    return Math.floor(nowNs / nsPerMs) - Math.floor(startedNs / nsPerMs);
  }

  private get dueMs(): number {
    return this.internal.timerListQueue.peek()?.expiry ?? Infinity;
  }

  /** Keeps the process alive while it has a referenced timer or immediate. */
  updateHandle(): void {
    const { activeHandles } = this.process;
    if (this.timeoutInfo[0] !== 0 || this.immediateInfo[1] !== 0) activeHandles.add(this);
    else activeHandles.delete(this);
  }

  /** Schedules the next check phase and the next wake-up. Call it at the end of every turn. */
  endTurn(): void {
    const { process, immediateInfo, random } = this;
    [this.isAfterCheck, this.ranCheck] = [this.ranCheck, false];
    // An immediate that is not referenced does not keep the loop spinning: it waits for the next event.
    if (!this.isCheckPosted && immediateInfo[this.isAfterCheck ? 1 : 0] !== 0) {
      this.isCheckPosted = true;
      const delayNs = random.between(iterationNsMin, this.isStarting ? startupNsMax : iterationNsMax);
      process.system.send.post(
        process.registerOnce(() => this.check()),
        delayNs,
      );
    }
    this.isStarting = false;
    this.isCauseKept = false;
    this.scheduleWakeUp();
    this.reports.endTurn(immediateInfo[0] !== 0);
  }

  private scheduleWakeUp(): void {
    const { process, nowMs, wakeUp } = this;
    // A process that is awake anyway runs its overdue timers without further delay.
    const dueMs = this.dueMs <= nowMs ? 0 : this.dueMs;
    if (dueMs === (wakeUp?.dueMs ?? Infinity) || (dueMs === 0 && this.isCheckNext)) return;
    if (wakeUp !== null) {
      process.unregister(wakeUp.callback);
      process.system.send.clearTimer(wakeUp.callback);
      this.wakeUp = null;
    }
    if (dueMs === Infinity) return;
    const callback = process.registerOnce(() => {
      this.wakeUp = null;
      if (!this.isCheckNext) this.runTimers();
    });
    this.wakeUp = { callback, dueMs };
    const delayNs = dueMs === 0 ? 0 : (dueMs - nowMs) * nsPerMs + drawLatenessNs(this.random);
    process.system.send.setTimer(callback, delayNs);
  }

  private get isCheckNext(): boolean {
    return this.isCheckPosted && !this.isAfterCheck;
  }

  private check(): void {
    this.isCheckPosted = false;
    if (this.isAfterCheck) this.runTimers();
    this.runPhase(() => this.phases.processImmediate());
    this.ranCheck = true;
    this.runTimers();
  }

  private runTimers(): void {
    if (this.dueMs > this.nowMs) return;
    this.ranCheck = false;
    this.runPhase(() => this.phases.processTimers(this.nowMs));
  }

  /** Runs the pending ticks and Promises. An error in one is the process's, and does not reach the caller. */
  runPendingTicks(): void {
    this.runPhase(() => undefined);
  }

  /** As in Node, a phase that an uncaught error interrupts continues if the process handles the error. */
  private runPhase(phase: () => void): void {
    const { process } = this;
    const outerId = asyncHooks.executionAsyncId();
    while (!process.isOver) {
      try {
        phase();
        return runTicks();
      } catch (error) {
        process.onUncaught(error);
        while (asyncHooks.hasAsyncIdStack() && asyncHooks.executionAsyncId() !== outerId)
          asyncHooks.emitAfter(asyncHooks.executionAsyncId());
      }
    }
  }
}

/** Sets a timer of the current process, whatever the program has done to the global `setTimeout`. */
export function startTimer(callback: () => unknown, delayMs: number): NodeJS.Timeout {
  return current().own(loopOf).timers.setTimeout(callback, delayMs);
}

/** Sets the timer of `socket.setTimeout`, which does not keep the process alive. */
export function startSocketTimer(callback: () => unknown, delayMs: number, socket?: unknown): NodeJS.Timeout {
  const timer = startTimer(callback, delayMs).unref();
  if (defaultSocketTimeoutsMs.includes(delayMs)) defaultTimers.add(timer);
  else idleSockets.set(timer, socket);
  return timer;
}

/** Sets a timeout that is a default of detcd's own HTTP client, and so does not count as the program's. */
export function startDefaultTimer(callback: () => unknown, delayMs: number): NodeJS.Timeout {
  const timer = startTimer(callback, delayMs).unref();
  defaultTimers.add(timer);
  return timer;
}

const timerFunctionNames = [
  'setTimeout',
  'setInterval',
  'setImmediate',
  'clearTimeout',
  'clearInterval',
  'clearImmediate',
] as const;

/** Returns a function that calls the current process's timer function of this name. */
function dispatcherFor(name: (typeof timerFunctionNames)[number]): Callback {
  function dispatch(...args: unknown[]): unknown {
    const result: unknown = Reflect.apply(current().own(loopOf).timers[name], undefined, args);
    if (name === 'setInterval') origins.set(result as object, captureStack());
    return result;
  }
  if (name === 'setTimeout' || name === 'setImmediate')
    Object.defineProperty(dispatch, promisify.custom, {
      get: () => current().own(loopOf).promises[name],
      enumerable: true,
    });
  return dispatch;
}

/**
 * Routes the global timer functions, `node:timers` and `AbortSignal.timeout` to the current process's loop.
 */
export function installTimers(): void {
  const functions = Object.fromEntries(timerFunctionNames.map((name) => [name, dispatcherFor(name)]));
  replaceMembers(globalThis, functions);
  // In the `node:timers` module that Node's own code uses, keep the existing `setImmediate`, so that those
  // internal uses run without virtual time passing.
  const { setImmediate, clearImmediate } = timers;
  Object.assign(timers, functions, { setImmediate, clearImmediate });
  // `util.throttle` reads the loop's clock here, and so does the HTTP agent, to expire its idle sockets.
  const binding = internalBinding('timers') as object;
  replace(binding, 'getLibuvNow', (real) => () => currentOrNone()?.own(loopOf).nowMs ?? real.call(binding));
  defineBuiltin('timers', (process) => {
    const loop = process.own(loopOf);
    return { ...loop.timers, ...functions, promises: loop.promises };
  });
  defineBuiltin('timers/promises', (process) => process.own(loopOf).promises);
  const { validateUint32 } = requireInternal('internal/validators') as Record<'validateUint32', Callback>;
  replace(AbortSignal, 'timeout', () => (delayMs: number) => {
    validateUint32(delayMs, 'delay', false);
    return timeoutSignal((abort) => startTimer(abort, delayMs).unref());
  });
}
