/** The global timers, clocks and random values of a callback program, which are those of its machine. */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { describeValue } from '../../base/input.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import type { ProcessGlobals } from '../../world/guard.ts';
import type { RandomStream } from '../../world/random.ts';
import { fillRandom, randomFraction, randomUuid, timeoutSignal } from '../standard_globals.ts';

/** The part of a process's event loop that its globals use. */
export interface GlobalsHost {
  readonly host: ProcessHost;
  readonly startedNs: number;
  readonly random: RandomStream;
  nextTick(job: () => unknown): void;
  queueMicrotask(job: () => unknown): void;
  /** Calls `fire` in a turn of its own. */
  startTimer(delayMs: number, fire: () => unknown): void;
  refuse(api: string): Error;
  exit(code: number): never;
}

/**
 * An immediate takes virtual time, so that a program which polls with `setImmediate` sees the clock advance.
 */
const immediateMs = 0.1;
const delayMsMax = 2 ** 31 - 1;

/** The result of `setTimeout`, `setInterval` and `setImmediate`. It has the methods of Node's class. */
class Timeout {
  readonly #loop: GlobalsHost;
  readonly #delayMs: number;
  readonly #callback: () => unknown;
  readonly #isPeriodic: boolean;
  readonly #toNumber: (timer: Timeout) => number;
  /** Counts the starts, of which only the last may fire. Null once the timer is cleared. */
  #starts: number | null = 0;
  #hasRef = true;

  constructor(
    loop: GlobalsHost,
    delayMs: number,
    callback: () => unknown,
    isPeriodic: boolean,
    toNumber: (timer: Timeout) => number,
  ) {
    this.#loop = loop;
    this.#delayMs = delayMs;
    this.#callback = callback;
    this.#isPeriodic = isPeriodic;
    this.#toNumber = toNumber;
    this.refresh();
  }

  refresh(): this {
    if (this.#starts === null) return this;
    const start = ++this.#starts;
    const fire = (): void => {
      if (start !== this.#starts) return;
      this.#callback();
      if (this.#isPeriodic) this.refresh();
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
function bound(callback: unknown, args: readonly unknown[] = []): () => unknown {
  if (typeof callback === 'function') return () => callback(...args) as unknown;
  throw new TypeError(`The "callback" argument must be a function. Received ${describeValue(callback)}`);
}

/** Node takes any delay that is out of range for 1 ms. */
function toDelayMs(given: unknown): number {
  const delayMs = Number(given);
  return delayMs >= 1 && delayMs <= delayMsMax ? Math.trunc(delayMs) : 1;
}

function timersOf(loop: GlobalsHost): ProcessGlobals['functions'] {
  /** The timers that the program has converted to numbers, which it can also clear them by. */
  const numbers = new Map<Timeout, number>();
  const numbered: Timeout[] = [];
  const toNumber = (timer: Timeout): number => {
    if (!numbers.has(timer)) numbers.set(timer, numbered.push(timer));
    return numbers.get(timer) as number;
  };
  const start = (delayMs: number, callback: () => unknown, isPeriodic = false): Timeout =>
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

function clocksOf({ host, startedNs }: GlobalsHost): ProcessGlobals['functions'] {
  const wallMs = (): number => Number(host.wallNs() / BigInt(nsPerMs));
  const instant = () => new Temporal.Instant(host.wallNs());
  const zoned = (zone = 'UTC') => instant().toZonedDateTimeISO(zone);
  return {
    Date: () => String(new Date(wallMs())),
    'Date.now': wallMs,
    'performance.now': () => (host.nowNs() - startedNs) / nsPerMs,
    'process.uptime': () => (host.nowNs() - startedNs) / nsPerSecond,
    'process.hrtime.bigint': () => BigInt(host.nowNs()),
    'process.hrtime': ([seconds, ns]: [number, number] = [0, 0]) => {
      const elapsedNs = host.nowNs() - seconds * nsPerSecond - ns;
      return [Math.floor(elapsedNs / nsPerSecond), elapsedNs % nsPerSecond];
    },
    'Temporal.Now.instant': instant,
    'Temporal.Now.timeZoneId': () => 'UTC',
    'Temporal.Now.zonedDateTimeISO': zoned,
    'Temporal.Now.plainDateTimeISO': (zone?: string) => zoned(zone).toPlainDateTime(),
    'Temporal.Now.plainDateISO': (zone?: string) => zoned(zone).toPlainDate(),
    'Temporal.Now.plainTimeISO': (zone?: string) => zoned(zone).toPlainTime(),
  };
}

/** Returns the functions of a process, by the names of the globals that they replace. */
export function globalsOf(loop: GlobalsHost): ProcessGlobals['functions'] {
  return {
    ...timersOf(loop),
    ...clocksOf(loop),
    'Math.random': () => randomFraction(loop.random),
    'crypto.randomUUID': () => randomUuid(loop.random),
    'crypto.getRandomValues': (target: ArrayBufferView) => fillRandom(loop.random, target),
    'process.exit': (code: unknown) => loop.exit(Number(code ?? 0) & 255),
    fetch: () => {
      throw loop.refuse('fetch');
    },
  };
}
