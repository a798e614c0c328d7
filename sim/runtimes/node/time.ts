/**
 * Simulated time for Node programs: `Date`, `performance` and all timers. They use the clock of the machine
 * whose process is currently running.
 *
 * Timers have millisecond resolution, as in Node. A process's timers that are due in the same millisecond
 * share one scheduler event, and are not traced. An immediate takes a little virtual time, so that a program
 * which polls with `setImmediate` sees the clock advance.
 */
import { addAbortListener } from 'node:events';
import perfHooks from 'node:perf_hooks';
import timers from 'node:timers';
import { promisify } from 'node:util';
import { nsPerMs } from '../../../core/limits.ts';
import { defineBuiltin } from './builtins.ts';
import {
  type Callback,
  current,
  currentOrNone,
  captureStack,
  type ActiveHandle,
  type NodeProcess,
  replace,
  soon,
} from './process.ts';
import type { CallbackId } from './protocol.ts';

const delayMsMax = 2 ** 31 - 1;
const immediateNs = 50_000;

/**
 * A process's timers that are due in the same millisecond. They share one event in the simulation's
 * scheduler.
 */
interface TimerGroup {
  readonly dueMs: number;
  readonly timers: Set<Timeout>;
  readonly callback: CallbackId;
}

/** Timer groups, keyed by the process uptime in milliseconds at which they are due. */
const dueTimers = () => new Map<number, TimerGroup>();
/** The timers that the program has converted to numeric ids. */
const numberedTimers = (): Timeout[] => [];

export class Timeout implements ActiveHandle {
  readonly what = 'timer';
  readonly #process = current();
  readonly #made: Error | undefined;
  readonly #delayMs: number;
  readonly #repeats: boolean;
  readonly #args: readonly unknown[];
  #callback: Callback | null;
  #among: TimerGroup | null = null;
  #isRef = true;

  constructor(callback: Callback, ms: unknown, args: readonly unknown[] = [], repeats = false) {
    this.#callback = this.#process.bound(checked(callback));
    this.#delayMs = Number(ms) >= 1 && Number(ms) <= delayMsMax ? Math.trunc(Number(ms)) : 1;
    this.#args = args;
    this.#repeats = repeats;
    // Record where the timer was created, for the report if it keeps the process alive after SIGTERM.
    // Capturing a stack is expensive, so do it only for intervals, and for long timeouts in a process that
    // handles SIGTERM.
    this.#made =
      repeats || (this.#process.api.listenerCount('SIGTERM') > 0 && this.#delayMs >= 1000)
        ? captureStack()
        : undefined;
    this.refresh();
  }

  get createdAt(): Error | undefined {
    return this.#made;
  }

  refresh(): this {
    const process = this.#process;
    if (this.#callback === null || process.isOver) return this;
    const group = groupAt(process, Math.ceil(process.uptimeMs) + this.#delayMs);
    if (this.#among === group) group.timers.delete(this);
    else this.#leave();
    group.timers.add(this);
    this.#among = group;
    if (this.#isRef) process.activeHandles.add(this);
    return this;
  }

  /** Runs the callback, unless the timer was cleared or refreshed after its group became due. */
  fire(among: TimerGroup): void {
    if (this.#among !== among || this.#process.isOver) return;
    if (this.#repeats) this.refresh();
    else this.#leave();
    this.#process.attempt(() => this.#callback?.(...this.#args));
  }

  #leave(): void {
    if (this.#among !== null) leaveGroup(this.#process, this.#among, this);
    this.#among = null;
    this.#process.activeHandles.delete(this);
  }

  close(): this {
    this.#leave();
    this.#callback = null;
    return this;
  }

  ref(): this {
    this.#isRef = true;
    if (this.#among !== null) this.#process.activeHandles.add(this);
    return this;
  }

  unref(): this {
    this.#isRef = false;
    this.#process.activeHandles.delete(this);
    return this;
  }

  hasRef(): boolean {
    return this.#isRef;
  }

  [Symbol.toPrimitive](): number {
    const numbered = this.#process.own(numberedTimers);
    return numbered.lastIndexOf(this) + 1 || numbered.push(this);
  }
}

function checked(callback: unknown): Callback {
  if (typeof callback === 'function') return callback as Callback;
  const error = new TypeError(
    `The "callback" argument must be of type function. Received ${typeof callback}`,
  );
  throw Object.assign(error, { code: 'ERR_INVALID_ARG_TYPE' });
}

function groupAt(process: NodeProcess, dueMs: number): TimerGroup {
  const groups = process.own(dueTimers);
  const known = groups.get(dueMs);
  if (known !== undefined) return known;
  const callback = process.registerOnce(() => {
    groups.delete(dueMs);
    const [first, ...others] = group.timers;
    for (const timer of others) soon(() => timer.fire(group));
    first?.fire(group);
  });
  const group: TimerGroup = { dueMs, timers: new Set(), callback };
  groups.set(dueMs, group);
  process.system.send.setTimer(callback, process.startedNs + dueMs * nsPerMs - process.nowNs);
  return group;
}

/**
 * Removes a timer from its group, and cancels the group's scheduler event if the group is now empty. Most
 * timeouts are cleared, so this saves many round trips to the worker that would do nothing.
 */
function leaveGroup(process: NodeProcess, group: TimerGroup, timer: Timeout): void {
  group.timers.delete(timer);
  if (group.timers.size > 0 || !process.own(dueTimers).delete(group.dueMs)) return;
  process.unregister(group.callback);
  process.system.send.clearTimer(group.callback);
}

/** The methods that Node's `Timeout` and `Immediate` objects have in common. */
interface TimerHandle {
  close(): unknown;
  unref(): unknown;
}

function clear(timer: Partial<TimerHandle> | number | string | null | undefined): void {
  (typeof timer === 'object' ? timer : current().own(numberedTimers)[Number(timer) - 1])?.close?.();
}

function immediate(callback: Callback, ...args: unknown[]): TimerHandle {
  let work: Callback | null = checked(callback);
  current().later(() => work?.(...args), immediateNs);
  const handle = { close: () => (work = null), ref: () => handle, unref: () => handle, hasRef: () => true };
  return handle;
}

/** The simulated functions of `node:timers`, which also replace the globals of the same names. */
export const timerFunctions = {
  setTimeout: (callback: Callback, ms: unknown, ...args: unknown[]) => new Timeout(callback, ms, args),
  setInterval: (callback: Callback, ms: unknown, ...args: unknown[]) => new Timeout(callback, ms, args, true),
  setImmediate: immediate,
  clearTimeout: clear,
  clearInterval: clear,
  clearImmediate: clear,
};

export function abortError({ reason: cause }: AbortSignal): Error {
  return Object.assign(new Error('The operation was aborted', { cause }), {
    name: 'AbortError',
    code: 'ABORT_ERR',
  });
}

function waited(
  arm: (due: () => void) => TimerHandle,
  value: unknown,
  { signal, ref = true }: timers.TimerOptions = {},
): Promise<unknown> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted === true) throw abortError(signal);
    const timer = arm(() => {
      listening?.[Symbol.dispose]();
      resolve(value);
    });
    if (!ref) timer.unref();
    const abort = (): void => {
      timer.close();
      reject(abortError(signal as AbortSignal));
    };
    const listening = signal === undefined ? null : addAbortListener(signal, abort);
  });
}

const sleep = (ms: unknown, value?: unknown, options?: object) =>
  waited((due) => new Timeout(due, ms), value, options);
const yielded = (value?: unknown, options?: object) => waited(immediate, value, options);

/** The simulated functions of `node:timers/promises`. */
export const timerPromises = {
  setTimeout: sleep,
  setImmediate: yielded,
  async *setInterval(ms = 1, value?: unknown, options?: object) {
    for (let dueMs = current().uptimeMs + ms; ; dueMs += ms)
      yield await sleep(dueMs - current().uptimeMs, value, options);
  },
  scheduler: {
    wait: (ms: number, options?: object) => sleep(ms, undefined, options),
    yield: () => yielded(),
  },
};

const wallMs = (): number => currentOrNone()?.wallMs ?? 0;
const uptimeMs = (): number => currentOrNone()?.uptimeMs ?? 0;

export function installTime(): void {
  defineBuiltin('timers', () => ({ ...timerFunctions, promises: timerPromises }));
  defineBuiltin('timers/promises', () => ({ ...timerPromises }));
  Object.assign(timerFunctions.setTimeout, { [promisify.custom]: sleep });
  Object.assign(immediate, { [promisify.custom]: yielded });
  Object.assign(globalThis, timerFunctions);
  // In the `node:timers` module that Node's own code uses, keep the existing `setImmediate`, so that those
  // internal uses run without virtual time passing.
  Object.assign(timers, {
    ...timerFunctions,
    setImmediate: timers.setImmediate,
    clearImmediate: timers.clearImmediate,
  });
  AbortSignal.timeout = (ms) => {
    const controller = new AbortController();
    const reason = () => new DOMException('The operation was aborted due to timeout', 'TimeoutError');
    new Timeout(() => controller.abort(reason()), ms).unref();
    return controller.signal;
  };
  installDate();
  installPerformance();
}

function installDate(): void {
  const RealDate = Date;
  RealDate.now = wallMs;
  globalThis.Date = RealDate.prototype.constructor = new Proxy(RealDate, {
    apply: () => new RealDate(wallMs()).toString(),
    construct: (target, args, made) =>
      Reflect.construct(target, args.length === 0 ? [wallMs()] : args, made === Date ? target : made),
  });
  const formats = Intl.DateTimeFormat.prototype;
  const format = Object.getOwnPropertyDescriptor(formats, 'format') as {
    get: () => (date: number) => string;
  };
  Object.defineProperty(formats, 'format', {
    get() {
      return (date = wallMs()) => format.get.call(this)(date);
    },
  });
  replace(
    formats,
    'formatToParts',
    (original) =>
      function (this: object, date: unknown = wallMs()) {
        return original.call(this, date);
      },
  );
}

/**
 * Replaces `performance`. The event loop always appears idle, and observers receive no entries, such as GC.
 */
function installPerformance(): void {
  const { performance } = perfHooks;
  replace(performance, 'now', () => uptimeMs);
  Object.defineProperty(performance, 'timeOrigin', { get: () => wallMs() - Math.floor(uptimeMs()) });
  replace(performance, 'mark', (mark) => (name: string, options?: object) => {
    current().cleanups.add(clearMarks);
    return mark.call(performance, name, { startTime: uptimeMs(), ...options });
  });
  replace(
    performance,
    'measure',
    (measure) =>
      (name: string, start: unknown, end: unknown = uptimeMs()) =>
        measure.call(performance, name, typeof start === 'object' ? start : { start: start ?? 0, end }),
  );
  replace(performance, 'markResourceTiming', () => () => undefined);
  replace(performance, 'eventLoopUtilization', () => () => ({ idle: uptimeMs(), active: 0, utilization: 0 }));
  replace(perfHooks.PerformanceObserver.prototype, 'observe', () => () => undefined);
  replace(perfHooks, 'monitorEventLoopDelay', () => () => {
    const histogram = perfHooks.createHistogram();
    histogram.record(1);
    return Object.assign(histogram, { enable: () => true, disable: () => true, reset: () => undefined });
  });
}

/**
 * Clears all performance marks and measures. Node keeps them per thread, so they would otherwise leak between
 * runs.
 */
export function clearMarks(): void {
  performance.clearMarks();
  performance.clearMeasures();
}
