/**
 * The threads of one Node process and their futexes (`Atomics.wait`), in the simulation's thread.
 *
 * Only one thread runs at a time, from one event to the next or until it waits. A worker thread has a real
 * thread to itself, so it can block in the middle of a turn while the world goes on. A main thread shares its
 * real thread with all other processes, and cannot. When it waits, its workers run ahead instead: their
 * pending events are handled at once, on clocks that are ahead of the machine's, until one notifies it.
 *
 *     main     ... Atomics.wait --+                            +--> 'ok' ...      no virtual time passes
 *     worker                      +-- start, timer, notify() --+                  its clock is 31 ms ahead
 *
 * That is how pino flushes its transports when a process exits.
 */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { ProcessHost } from '../../run/machines/process.ts';
import type { Port } from './task_ports.ts';

/** The word that a thread waits on. */
export interface Futex {
  readonly buffer: SharedArrayBuffer;
  readonly byteOffset: number;
}

/** The result of an `Atomics.wait` that had to wait. */
export type WaitResult = 'ok' | 'timed-out';

interface Waiter extends Futex {
  readonly host: ProcessHost;
  wake(): void;
}

/** An event of a worker thread that has not been handled yet. */
interface PendingEvent {
  /** On the thread's clock. */
  readonly dueNs: number;
  handle(): void;
}

/** The most that the workers do during one wait of their main thread. */
const leadNsMax = 60 * nsPerSecond;
const eventsPerWaitMax = 100_000;
const wakeNs = 50_000;

/** The host of a worker thread. It keeps track of its pending events, so that they can be handled early. */
export class ThreadHost extends ProcessHost {
  readonly pending = new Set<PendingEvent>();
  /** The thread's clock does not read less than this. */
  aheadToNs = 0;

  override nowNs(): number {
    return super.nowNs() + this.leadNs;
  }

  override wallNs(): bigint {
    return super.wallNs() + BigInt(this.leadNs);
  }

  override post(callback: () => unknown, delayNs = 0, cause = this.machine.cause): void {
    super.post(this.track(callback, delayNs), delayNs + this.leadNs, cause);
  }

  override setTimer(delayNs: number, callback: () => unknown, cause = this.machine.cause): void {
    super.setTimer(delayNs + this.leadNs, this.track(callback, delayNs), cause);
  }

  private get leadNs(): number {
    return Math.max(0, this.aheadToNs - super.nowNs());
  }

  private track(callback: () => unknown, delayNs: number): () => void {
    const event = {
      dueNs: this.nowNs() + delayNs,
      handle: () => void (this.pending.delete(event) && callback()),
    };
    this.pending.add(event);
    return event.handle;
  }
}

/** The state that the threads of one process share. */
export class ThreadGroup {
  /** The worker threads that are running, by thread id. */
  readonly workers = new Map<number, ThreadHost>();
  /** The ends of each `BroadcastChannel`, by its name. */
  readonly broadcasts = new Map<string, Set<Port>>();
  lastThreadId = 0;
  /** In the order in which they began to wait, which is the order in which they are woken. */
  private readonly waiters = new Set<Waiter>();
  /** How far the main thread's waits have let the workers run ahead. */
  private aheadToNs = 0;

  /** Calls back in a later event of `host`, once the futex is notified or the time is over. */
  wait(host: ProcessHost, futex: Futex, timeoutMs: number, then: (result: WaitResult) => void): void {
    const waiter = { ...futex, host, wake: () => host.post(() => then('ok'), wakeNs) };
    this.waiters.add(waiter);
    if (timeoutMs * nsPerMs < Number.MAX_SAFE_INTEGER / 2)
      host.setTimer(Math.ceil(timeoutMs * nsPerMs), () => this.waiters.delete(waiter) && then('timed-out'));
  }

  /** Lets the workers run ahead until one notifies the main thread, or until the time is over. */
  waitInMainThread(host: ProcessHost, futex: Futex, timeoutMs: number): WaitResult {
    const waiter = { ...futex, host, wake: () => undefined };
    const endNs =
      Math.max(this.aheadToNs, host.nowNs()) + Math.min(Math.ceil(timeoutMs * nsPerMs), leadNsMax);
    this.waiters.add(waiter);
    for (let count = 0; count < eventsPerWaitMax && this.handleNextBefore(endNs); count++) {
      host.checkRunning();
      if (!this.waiters.has(waiter)) return 'ok';
    }
    this.waiters.delete(waiter);
    this.aheadToNs = endNs;
    return 'timed-out';
  }

  /** Wakes up to `count` threads, and returns how many it woke. */
  notify(futex: Futex, count: number): number {
    let woken = 0;
    for (const waiter of this.waiters) {
      if (waiter.host.hasEnded) this.waiters.delete(waiter);
      else if (woken < count && isSameWord(waiter, futex)) {
        this.waiters.delete(waiter);
        waiter.wake();
        woken++;
      }
    }
    return woken;
  }

  private handleNextBefore(endNs: number): boolean {
    let next: readonly [ThreadHost, PendingEvent] | null = null;
    for (const worker of this.workers.values())
      for (const event of worker.pending)
        if (event.dueNs < (next?.[1].dueNs ?? endNs + 1)) next = [worker, event];
    if (next === null) return false;
    const [worker, event] = next;
    this.aheadToNs = Math.max(this.aheadToNs, event.dueNs);
    worker.aheadToNs = this.aheadToNs;
    worker.enter(worker.machine.cause, () => event.handle());
    return true;
  }
}

/**
 * Each real thread has its own object for a shared buffer, so identity says nothing. No other thread runs
 * now, so this can change a byte through one and look for the change through the other.
 */
function isSameWord(one: Futex, other: Futex): boolean {
  if (one.byteOffset !== other.byteOffset) return false;
  const [own, others] = [one, other].map(
    ({ buffer, byteOffset }) => new Uint8Array(buffer, byteOffset, 1),
  ) as [Uint8Array, Uint8Array];
  const before = Atomics.load(others, 0);
  Atomics.xor(own, 0, 1);
  const isSame = Atomics.load(others, 0) !== before;
  Atomics.xor(own, 0, 1);
  return isSame;
}
