/**
 * Simulated time. True time is in whole nanoseconds below 2^53 and jumps from one event to the next.
 * `Scheduler` orders events by (time, sequence number) alone. Each machine reads time through its own clock,
 * which may be wrong:
 *
 *     true time          0 s     1 s     2 s     3 s
 *     +100,000 ppm       0       1.1     2.2     3.3       drift
 *     frozen at 1 s      0       1       1       1         timers do not fire
 *     stepped by -5 s    the wall clock goes back; monotonic time and timers are unaffected
 */
import { assert, AssertionError } from '../../core/base/assert.ts';
import { nsPerMs } from '../../core/limits.ts';
import type { RandomStream } from './random.ts';

/** The wall-clock time at which every run begins: 2026-01-01, in nanoseconds since 1970. */
export const epochNs = 1_767_225_600_000_000_000n;

/** The largest step of a wall clock: 30 days. */
export const clockStepNsMax = 30 * 86_400 * 1000 * nsPerMs;

const million = 1_000_000;

/** The largest drift: a clock runs at between 0.5 and 1.5 times the true speed. */
export const driftPpmMax = 500_000;

/**
 * A machine's clock, as a function of true time. It can drift or freeze, and its wall-clock time can be
 * stepped. Its monotonic time never goes backwards. It uses only integer arithmetic, so readings are exact.
 */
export class VirtualClock {
  /** How much faster than true time the clock runs, in parts per million. Negative means slower. */
  driftPpm = 0;
  frozen = false;
  /** The sum of all forward and backward jumps that were applied to the wall clock. */
  steppedNs = 0;
  private sinceWorldNs = 0;
  private sinceLocalNs = 0;

  /** Whether the clock's monotonic time equals true time. */
  get isTrue(): boolean {
    return this.driftPpm === 0 && !this.frozen && this.sinceLocalNs === this.sinceWorldNs;
  }

  /** Converts true time to this clock's monotonic time. `worldNs` must not precede the last call of `run`. */
  localNs(worldNs: number): number {
    if (this.frozen) return this.sinceLocalNs;
    const elapsed = worldNs - this.sinceWorldNs;
    if (this.driftPpm === 0) return this.sinceLocalNs + elapsed;
    const rate = million + this.driftPpm;
    const rest = Math.floor(((elapsed % million) * rate) / million);
    return this.sinceLocalNs + Math.floor(elapsed / million) * rate + rest;
  }

  /**
   * Returns the earliest true time at which the clock reads `localNs`, or Infinity if the clock is frozen
   * before then.
   */
  worldNs(localNs: number): number {
    const ahead = localNs - this.sinceLocalNs;
    if (ahead <= 0) return this.sinceWorldNs;
    if (this.frozen) return Infinity;
    const rate = million + this.driftPpm;
    const rest = Math.ceil(((ahead % rate) * million) / rate);
    return this.sinceWorldNs + Math.floor(ahead / rate) * million + rest;
  }

  /** Returns the wall-clock time in nanoseconds since 1970. */
  wallNs(worldNs: number): bigint {
    return epochNs + BigInt(this.localNs(worldNs) + this.steppedNs);
  }

  /** Changes the drift, or freezes or thaws the clock, from the true time `worldNs` on. */
  run(worldNs: number, { driftPpm = this.driftPpm, frozen = this.frozen }): void {
    assert(Math.abs(driftPpm) <= driftPpmMax, `a drift of ${driftPpm} ppm is beyond ${driftPpmMax}`);
    this.sinceLocalNs = this.localNs(worldNs);
    this.sinceWorldNs = worldNs;
    this.driftPpm = driftPpm;
    this.frozen = frozen;
  }

  /** Steps the wall clock forward or back. Monotonic time is not affected. */
  step(byNs: number): void {
    this.steppedNs += byNs;
  }
}

/**
 * Draws how long after its timeout a sleeping process runs again. Linux promises only a minimum: it adds
 * timer slack (50 µs, see prctl(2)), and the process then waits for a CPU (see epoll_wait(2)). Most wake-ups
 * take about 100 µs. One in 32 waits up to a scheduler tick of 4 ms, and one in 1,024 up to 40 ms, as after a
 * GC.
 */
export function drawLatenessNs(random: RandomStream): number {
  const rarity = random.below(1024);
  const waitNsMax = rarity === 0 ? 40 * nsPerMs : rarity < 32 ? 4 * nsPerMs : 100_000;
  return 50_000 + random.below(waitNsMax);
}

/**
 * Converts a value from a Float64Array to a small integer where possible. Otherwise V8 treats it as a double
 * and boxes it in every object that stores it.
 */
function unboxed(value: number): number {
  const small = value | 0;
  return small === value ? small : value;
}

const initialCapacity = 256;
const heapArity = 4;

/**
 * The first sequence number for fault events. It is far below those of ordinary events, so a fault runs
 * before all other events with the same time, whether it comes from a script or from a recorded fault
 * schedule.
 */
const faultSequenceStart = -(2 ** 52);

/** An event that `Scheduler.takeOut` removed from the queue before it was due. */
interface PendingEvent {
  readonly timeNs: number;
  readonly kind: number;
  readonly target: number;
  readonly a: number;
  readonly b: number;
  readonly payload: unknown;
}

/**
 * The event queue, ordered by (time, sequence number) alone. Event fields are stored in parallel typed
 * arrays, and a 4-ary heap holds indexes into them. This avoids an object per event and comparator calls.
 * `next` loads the popped event into this object's public fields.
 */
export class Scheduler {
  nowNs = 0;
  processed = 0;

  /**
   * The fields of the event that `next` popped last. The meaning of `target`, `a`, `b` and `payload` depends
   * on `kind`.
   */
  kind = 0;
  target = 0;
  a = 0;
  b = 0;
  payload: unknown = null;

  private times = new Float64Array(initialCapacity);
  private sequences = new Float64Array(initialCapacity);
  private kinds = new Uint8Array(initialCapacity);
  private targets = new Int32Array(initialCapacity);
  private as = new Float64Array(initialCapacity);
  private bs = new Float64Array(initialCapacity);
  private readonly payloads: unknown[] = [];
  private heap = new Int32Array(initialCapacity);
  private free = new Int32Array(initialCapacity);
  private freeCount = 0;
  private slots = 0;
  private size = 0;
  private nextSequence = 0;
  private nextFaultSequence = faultSequenceStart;

  get pending(): number {
    return this.size;
  }

  /** Time of the next event, Infinity when there is none. */
  get nextNs(): number {
    return this.size === 0 ? Infinity : (this.times[this.heap[0] as number] as number);
  }

  schedule(timeNs: number, kind: number, target: number, a: number, b: number, payload: unknown): void {
    this.insert(timeNs, this.nextSequence++, kind, target, a, b, payload);
  }

  /** Like `schedule`, but ahead of every ordinary event of the same time. */
  scheduleFault(timeNs: number, kind: number, a: number, payload: unknown): void {
    this.insert(timeNs, this.nextFaultSequence++, kind, 0, a, 0, payload);
  }

  private insert(
    timeNs: number,
    sequence: number,
    kind: number,
    target: number,
    a: number,
    b: number,
    payload: unknown,
  ): void {
    if (!(timeNs >= this.nowNs) || !Number.isSafeInteger(timeNs))
      throw new AssertionError(
        `cannot schedule an event at ${timeNs} ns: the current time is ${this.nowNs} ns`,
      );
    const slot = this.freeCount > 0 ? (this.free[--this.freeCount] as number) : this.slots++;
    if (slot === this.times.length) this.grow();
    this.times[slot] = timeNs;
    this.sequences[slot] = sequence;
    this.kinds[slot] = kind;
    this.targets[slot] = target;
    this.as[slot] = a;
    this.bs[slot] = b;
    this.payloads[slot] = payload;
    this.siftUp(this.size++, slot, timeNs, sequence);
  }

  /** Moves the clock to the next event and loads it into the current fields. False when nothing is left. */
  next(): boolean {
    if (this.size === 0) return false;
    const slot = this.heap[0] as number;
    this.nowNs = this.times[slot] as number;
    this.kind = this.kinds[slot] as number;
    this.target = this.targets[slot] as number;
    this.a = unboxed(this.as[slot] as number);
    this.b = unboxed(this.bs[slot] as number);
    this.payload = this.payloads[slot];
    this.payloads[slot] = null;
    this.free[this.freeCount++] = slot;
    this.size--;
    if (this.size > 0) this.siftDown(this.heap[this.size] as number);
    this.processed++;
    return true;
  }

  /** Whether a matching event is pending. It scans the whole queue, so use it rarely. */
  has(matches: (kind: number, target: number, a: number, b: number) => boolean): boolean {
    const { kinds, targets, as, bs } = this;
    return this.heap
      .subarray(0, this.size)
      .some((slot) =>
        matches(kinds[slot] as number, targets[slot] as number, as[slot] as number, bs[slot] as number),
      );
  }

  /** Returns the time of each pending event of these kinds, by its `a`. It scans the whole queue. */
  timesOf(wanted: ReadonlySet<number>): Map<number, number> {
    const { kinds, times, as } = this;
    const slots = [...this.heap.subarray(0, this.size)].filter((slot) => wanted.has(kinds[slot] as number));
    return new Map(slots.map((slot) => [as[slot] as number, times[slot] as number]));
  }

  /**
   * Removes the matching events from the queue and returns them in order. It scans the whole queue, so use it
   * rarely.
   */
  takeOut(matches: (kind: number, target: number, a: number, b: number) => boolean): PendingEvent[] {
    const { heap, times, sequences, kinds, targets, as, bs } = this;
    const kept: number[] = [];
    const taken: number[] = [];
    for (let i = 0; i < this.size; i++) {
      const slot = heap[i] as number;
      const [kind, target] = [kinds[slot] as number, targets[slot] as number];
      (matches(kind, target, as[slot] as number, bs[slot] as number) ? taken : kept).push(slot);
    }
    this.size = 0;
    for (const slot of kept) {
      this.siftUp(this.size++, slot, times[slot] as number, sequences[slot] as number);
    }
    const before = (one: number, two: number): number =>
      (times[one] as number) - (times[two] as number) ||
      (sequences[one] as number) - (sequences[two] as number);
    return taken.sort(before).map((slot) => {
      const event: PendingEvent = {
        timeNs: times[slot] as number,
        kind: kinds[slot] as number,
        target: targets[slot] as number,
        a: as[slot] as number,
        b: bs[slot] as number,
        payload: this.payloads[slot],
      };
      this.payloads[slot] = null;
      this.free[this.freeCount++] = slot;
      return event;
    });
  }

  private siftUp(start: number, slot: number, time: number, sequence: number): void {
    const { heap, times, sequences } = this;
    let position = start;
    while (position > 0) {
      const parent = (position - 1) >> 2;
      const parentSlot = heap[parent] as number;
      const parentTime = times[parentSlot] as number;
      if (parentTime < time || (parentTime === time && (sequences[parentSlot] as number) < sequence)) break;
      heap[position] = parentSlot;
      position = parent;
    }
    heap[position] = slot;
  }

  private siftDown(slot: number): void {
    const { heap, times, sequences, size } = this;
    const time = times[slot] as number;
    const sequence = sequences[slot] as number;
    let position = 0;
    for (;;) {
      const first = position * heapArity + 1;
      if (first >= size) break;
      const end = first + heapArity < size ? first + heapArity : size;
      let best = first;
      let bestTime = times[heap[first] as number] as number;
      let bestSequence = sequences[heap[first] as number] as number;
      for (let child = first + 1; child < end; child++) {
        const childTime = times[heap[child] as number] as number;
        if (childTime > bestTime) continue;
        const childSequence = sequences[heap[child] as number] as number;
        if (childTime === bestTime && childSequence > bestSequence) continue;
        best = child;
        bestTime = childTime;
        bestSequence = childSequence;
      }
      if (time < bestTime || (time === bestTime && sequence < bestSequence)) break;
      heap[position] = heap[best] as number;
      position = best;
    }
    heap[position] = slot;
  }

  private grow(): void {
    const capacity = this.times.length * 2;
    this.times = copyInto(new Float64Array(capacity), this.times);
    this.sequences = copyInto(new Float64Array(capacity), this.sequences);
    this.kinds = copyInto(new Uint8Array(capacity), this.kinds);
    this.targets = copyInto(new Int32Array(capacity), this.targets);
    this.as = copyInto(new Float64Array(capacity), this.as);
    this.bs = copyInto(new Float64Array(capacity), this.bs);
    this.heap = copyInto(new Int32Array(capacity), this.heap);
    this.free = copyInto(new Int32Array(capacity), this.free);
  }
}

function copyInto<Column extends { set(from: Column): void }>(into: Column, from: Column): Column {
  into.set(from);
  return into;
}
