/** The global timers and job queues of a callback program, on its machine's clock. */
import { describeValue } from '../../base/input.ts';
import type { ProcessGlobals } from '../../world/guard.ts';
import { timeoutSignal } from '../standard_globals.ts';
import type { AsyncContext } from './async_context.ts';

/** The part of a process's event loop that its timers use. */
export interface TimerHost {
  readonly context: AsyncContext;
  nextTick(job: () => unknown): void;
  queueMicrotask(job: () => unknown): void;
  /** Calls `fire` in a turn of its own. */
  startTimer(delayMs: number, fire: () => unknown): void;
}

/** A timer passes itself as `this`. */
type Callback = (this: unknown) => unknown;

/**
 * An immediate takes virtual time, so that a program which polls with `setImmediate` sees the clock advance.
 */
const immediateMs = 0.1;
const delayMsMax = 2 ** 31 - 1;

/** The result of `setTimeout`, `setInterval` and `setImmediate`. It has the methods of Node's class. */
class Timeout {
  readonly #loop: TimerHost;
  readonly #delayMs: number;
  /** Runs in the async context of the timer's creation, also after a `refresh`. */
  readonly #callback: () => unknown;
  readonly #isPeriodic: boolean;
  readonly #toNumber: (timer: Timeout) => number;
  /** Counts the starts, of which only the last may fire. Null once the timer is cleared. */
  #starts: number | null = 0;
  #hasRef = true;

  constructor(
    loop: TimerHost,
    delayMs: number,
    callback: Callback,
    isPeriodic: boolean,
    toNumber: (timer: Timeout) => number,
  ) {
    this.#loop = loop;
    this.#delayMs = delayMs;
    this.#callback = loop.context.bind(() => callback.call(this));
    this.#isPeriodic = isPeriodic;
    this.#toNumber = toNumber;
    this.refresh();
  }

  refresh(): this {
    if (this.#starts === null) return this;
    const start = ++this.#starts;
    const fire = (): void => {
      if (start !== this.#starts) return;
      this.#loop.context.leave();
      try {
        this.#callback();
      } finally {
        // A handler may take the error.
        if (this.#isPeriodic) this.refresh();
      }
    };
    this.#loop.startTimer(this.#delayMs, fire);
    return this;
  }

  close(): this {
    this.#starts = null;
    return this;
  }

  /** A callback program runs until it exits, so references have no effect. */
  ref(): this {
    this.#hasRef = true;
    return this;
  }

  unref(): this {
    this.#hasRef = false;
    return this;
  }

  hasRef(): boolean {
    return this.#hasRef;
  }

  [Symbol.toPrimitive](): number {
    return this.#toNumber(this);
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

/** Returns a function that calls `callback` with `args`. Throws TypeError unless it is a function. */
function bound(callback: unknown, args: readonly unknown[] = []): Callback {
  if (typeof callback === 'function')
    return function () {
      return Reflect.apply(callback, this, args);
    };
  const message = `The "callback" argument must be of type function. Received ${describeValue(callback)}`;
  throw Object.assign(new TypeError(message), { code: 'ERR_INVALID_ARG_TYPE' });
}

/** Node takes any delay that is out of range for 1 ms. */
function toDelayMs(given: unknown): number {
  const delayMs = Number(given);
  return delayMs >= 1 && delayMs <= delayMsMax ? Math.trunc(delayMs) : 1;
}

/** Returns the functions, by the names of the globals that they replace. */
export function timersOf(loop: TimerHost): ProcessGlobals['functions'] {
  /** The timers that the program has converted to numbers, which it can also clear them by. */
  const numbers = new Map<Timeout, number>();
  const numbered: Timeout[] = [];
  const toNumber = (timer: Timeout): number => {
    if (!numbers.has(timer)) numbers.set(timer, numbered.push(timer));
    return numbers.get(timer) as number;
  };
  const start = (delayMs: number, callback: Callback, isPeriodic = false): Timeout =>
    new Timeout(loop, delayMs, callback, isPeriodic, toNumber);
  const clear = (timer: unknown): void => {
    if (timer instanceof Timeout) timer.close();
    else if (typeof timer === 'number' || typeof timer === 'string') numbered[Number(timer) - 1]?.close();
  };
  return {
    setTimeout: (callback: unknown, ms: unknown, ...args: unknown[]) =>
      start(toDelayMs(ms), bound(callback, args)),
    setInterval: (callback: unknown, ms: unknown, ...args: unknown[]) =>
      start(toDelayMs(ms), bound(callback, args), true),
    setImmediate: (callback: unknown, ...args: unknown[]) => start(immediateMs, bound(callback, args)),
    clearTimeout: clear,
    clearInterval: clear,
    clearImmediate: clear,
    queueMicrotask: (callback: unknown) => loop.queueMicrotask(bound(callback)),
    'process.nextTick': (callback: unknown, ...args: unknown[]) => loop.nextTick(bound(callback, args)),
    'AbortSignal.timeout': (ms: unknown) => timeoutSignal((abort) => start(toDelayMs(ms), abort)),
  };
}
