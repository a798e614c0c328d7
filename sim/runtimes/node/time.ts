/**
 * Time as a Node program reads it and waits for it: `Date`, `performance`, timers of all forms. All are on the clock of the machine whose turn it is.
 *
 * Timers count in whole milliseconds, as Node's do. All of one process that fall due in the same one are one event of the world, and leave no row
 * in the trace. An immediate takes a little time, so that who polls with it sees the clock move.
 */
import { addAbortListener } from 'node:events';
import perfHooks from 'node:perf_hooks';
import timers from 'node:timers';
import { promisify } from 'node:util';
import { nsPerMs } from '../../../core/limits.ts';
import {
  type Callback,
  current,
  currentOrNone,
  here,
  type Hold,
  type Loose,
  type NodeProcess,
  replace,
  soon,
} from './process.ts';

const delayMsMax = 2 ** 31 - 1;
const immediateNs = 50_000;

/** By the millisecond of the process' life in which they fall due. */
const dueTimers = () => new Map<number, Set<Timeout>>();
/** Those that somebody took the number of. */
const numberedTimers = (): Timeout[] => [];

export class Timeout implements Hold {
  readonly what = 'timer';
  readonly #process = current();
  readonly #made: Error | undefined;
  readonly #delayMs: number;
  readonly #repeats: boolean;
  readonly #args: readonly unknown[];
  #callback: Callback | null;
  #among: Set<Timeout> | null = null;
  #isRef = true;

  constructor(callback: Callback, ms: unknown, args: readonly unknown[] = [], repeats = false) {
    this.#callback = this.#process.bound(checked(callback));
    this.#delayMs = Number(ms) >= 1 && Number(ms) <= delayMsMax ? Math.trunc(Number(ms)) : 1;
    this.#args = args;
    this.#repeats = repeats;
    // A stack costs more than all the rest: only of those that may keep a process from ending.
    this.#made =
      repeats || (this.#process.api.listenerCount('SIGTERM') > 0 && this.#delayMs >= 1000)
        ? here()
        : undefined;
    this.refresh();
  }

  get made(): Error | undefined {
    return this.#made;
  }

  refresh(): this {
    const process = this.#process;
    if (this.#callback === null || process.isOver) return this;
    this.#among?.delete(this);
    const all = process.own(dueTimers);
    const dueMs = Math.ceil(process.uptimeMs) + this.#delayMs;
    let among = all.get(dueMs);
    if (among === undefined) {
      all.set(dueMs, (among = new Set()));
      const { clock } = process.machine;
      // Tokens below 0 are nobody else's: a member of etcd shares its clock with its faces.
      clock.armTimer(-dueMs, process.startedNs + dueMs * nsPerMs - clock.nowNs());
    }
    this.#among = among.add(this);
    if (this.#isRef) process.holds.add(this);
    return this;
  }

  /** Unless it was cleared or refreshed since it fell due with these. */
  fire(among: Set<Timeout>): void {
    if (this.#among !== among || this.#process.isOver) return;
    if (this.#repeats) this.refresh();
    else this.#leave();
    this.#process.attempt(() => this.#callback?.(...this.#args));
  }

  #leave(): void {
    this.#among?.delete(this);
    this.#among = null;
    this.#process.holds.delete(this);
  }

  close(): this {
    this.#leave();
    this.#callback = null;
    return this;
  }

  ref(): this {
    this.#isRef = true;
    if (this.#among !== null) this.#process.holds.add(this);
    return this;
  }

  unref(): this {
    this.#isRef = false;
    this.#process.holds.delete(this);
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

/** The work of the timers that a token of the clock stands for; null if all were cleared. */
export function timersDue(process: NodeProcess, token: number): (() => void) | null {
  const all = process.own(dueTimers);
  const among = all.get(-token);
  all.delete(-token);
  if (among === undefined || among.size === 0) return null;
  return () => {
    const [first, ...others] = among;
    for (const timer of others) soon(() => timer.fire(among));
    first?.fire(among);
  };
}

function clear(timer: Loose): void {
  (typeof timer === 'object' ? timer : current().own(numberedTimers)[timer - 1])?.close?.();
}

function immediate(callback: Callback, ...args: unknown[]): object {
  let work: Callback | null = checked(callback);
  current().later(() => work?.(...args), immediateNs);
  const handle = { close: () => (work = null), ref: () => handle, unref: () => handle, hasRef: () => true };
  return handle;
}

/** `node:timers`, and the globals of the same names. */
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
  arm: (due: () => void) => Loose,
  value: unknown,
  { signal, ref = true }: Loose = {},
): Promise<unknown> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted === true) throw abortError(signal);
    const timer = arm(() => {
      listening?.[Symbol.dispose]();
      resolve(value);
    });
    if (ref === false) timer.unref();
    const abort = (): void => {
      timer.close();
      reject(abortError(signal));
    };
    const listening = signal === undefined ? null : addAbortListener(signal, abort);
  });
}

const sleep = (ms: unknown, value?: unknown, options?: object) =>
  waited((due) => new Timeout(due, ms), value, options);
const yielded = (value?: unknown, options?: object) => waited(immediate, value, options);

/** `node:timers/promises`. */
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
  Object.assign(timerFunctions.setTimeout, { [promisify.custom]: sleep });
  Object.assign(immediate, { [promisify.custom]: yielded });
  Object.assign(globalThis, timerFunctions);
  // What Node itself does in an immediate stays within the turn.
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
  const format: Loose = Object.getOwnPropertyDescriptor(formats, 'format');
  Object.defineProperty(formats, 'format', {
    get() {
      return (date = wallMs()) => format.get.call(this)(date);
    },
  });
  replace(
    formats,
    'formatToParts',
    (original) =>
      function (this: object, date = wallMs()) {
        return original.call(this, date);
      },
  );
}

/** The loop is never busy, and no collector is seen at work. */
function installPerformance(): void {
  const { performance } = perfHooks;
  replace(performance, 'now', () => uptimeMs);
  Object.defineProperty(performance, 'timeOrigin', { get: () => wallMs() - Math.floor(uptimeMs()) });
  replace(performance, 'mark', (mark) => (name, options) => {
    current().leftovers.add(clearMarks);
    return mark.call(performance, name, { startTime: uptimeMs(), ...options });
  });
  replace(
    performance,
    'measure',
    (measure) =>
      (name, start, end = uptimeMs()) =>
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

function clearMarks(): void {
  performance.clearMarks();
  performance.clearMeasures();
}
