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
  seed: 24,
  points: 32,
  quietPoints: 36,
  hasEvents: 40,
  isObserved: 41,
} as const;

/** Go's monotonic clock must not start at 0. */
export const uptimeNs = 1_000_000_000;
const billion = 1_000_000_000n;

/** The shared variables of one process. */
export class SharedState {
  private readonly memory: Memory;
  private readonly address: number;

  /** `random` seeds the streams of all goroutines. */
  constructor(memory: Memory, address: number, random: RandomStream) {
    this.memory = memory;
    this.address = address;
    for (const half of [0, 4]) memory.setUint32(address + Offset.seed + half, random.below(2 ** 32));
  }

  /** Go's monotonic clock. It is the machine's, plus the time that this turn has taken. */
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
    this.memory.view.setUint8(this.address + Offset.hasEvents, Number(hasEvents));
  }

  /** Sets whether Go shows its stack at the points that do not count, such as those of a log call. */
  setIsObserved(isObserved: boolean): void {
    this.memory.view.setUint8(this.address + Offset.isObserved, Number(isObserved));
  }

  /** Sets the machine's monotonic clock and its wall clock. Go's next reading is not before either. */
  setTime(nowNs: number, wallNs: bigint): void {
    const { memory, address } = this;
    this.clockNs = Math.max(this.clockNs, nowNs);
    memory.setInt64(address + Offset.wallSeconds, Number(wallNs / billion));
    memory.setInt64(address + Offset.wallNs, Number(wallNs % billion) - nowNs - uptimeNs);
  }
}
