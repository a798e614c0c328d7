/**
 * The variables that Go's runtime and the simulator share (`simShared` in overlay/runtime.go). Go reads the
 * clock, picks a goroutine or passes a preemption point far more often than it makes a system call, so it
 * does those without calling JavaScript.
 */
import type { RandomStream } from '../../world/random.ts';
import type { Memory } from './wasm.ts';

const Offset = {
  clockNs: 0,
  wallSeconds: 8,
  wallNs: 16,
  order: 24,
  points: 32,
  quietPoints: 36,
  hasEvents: 40,
} as const;

/** Go's monotonic clock must not start at 0. */
export const uptimeNs = 1_000_000_000;
const billion = 1_000_000_000n;

/** The shared variables of one process. */
export class SharedState {
  private readonly memory: Memory;
  private readonly address: number;

  /** `order` seeds the generator that picks among the runnable goroutines. */
  constructor(memory: Memory, address: number, order: RandomStream) {
    this.memory = memory;
    this.address = address;
    for (const half of [0, 4]) memory.setUint32(address + Offset.order + half, order.below(2 ** 32));
  }

  /** The last reading of the machine's clock. Each is 1 ns later than the one before, as Go's GC expects. */
  get clockNs(): number {
    return this.memory.int64(this.address + Offset.clockNs) - uptimeNs;
  }

  set clockNs(ns: number) {
    this.memory.setInt64(this.address + Offset.clockNs, ns + uptimeNs);
  }

  /** The number of preemption points since the last pause or time slice. */
  get points(): number {
    return this.memory.uint32(this.address + Offset.points);
  }

  set points(count: number) {
    this.memory.setUint32(this.address + Offset.points, count);
  }

  /** Lets Go pass preemption points without asking, until `points` exceeds `count`. */
  setQuietPoints(count: number): void {
    this.memory.setUint32(this.address + Offset.quietPoints, count);
  }

  /** Sets whether `poll` has an event to return. */
  setHasEvents(hasEvents: boolean): void {
    this.memory.setUint32(this.address + Offset.hasEvents, Number(hasEvents));
  }

  /** Sets the machine's monotonic clock and its wall clock. Go's next reading is not before either. */
  setTime(nowNs: number, wallNs: bigint): void {
    const { memory, address } = this;
    this.clockNs = Math.max(this.clockNs, nowNs - 1);
    memory.setInt64(address + Offset.wallSeconds, Number(wallNs / billion));
    memory.setInt64(address + Offset.wallNs, Number(wallNs % billion) - nowNs - uptimeNs);
  }
}
