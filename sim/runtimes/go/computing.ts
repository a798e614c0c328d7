/**
 * Makes a test's computing take time, because a test may compute until a deadline. Each call adds to a
 * backlog, which shrinks as time passes. Only what exceeds `burstNs` moves the clock. So a process that is
 * not short of CPU has the same run when an edit adds some calls, such as those that format the arguments of
 * a log line.
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { World } from '../../run/world/world.ts';
import { callCounterAt } from './call_counter.ts';
import type { Memory } from './wasm.ts';

/** The time of a function call with its body, on a fast computer. */
const callNs = 4;
const burstNs = 10 * nsPerMs;
/**
 * The clock moves in steps of this. At each, the goroutine waits, so that the others and the I/O can run.
 */
const quantumNs = nsPerMs;
/** This many calls count as one event of the run's budget. */
const callsPerEvent = 1000;

/** The computing of one process. */
export class Computing {
  private readonly world: World;
  private readonly memory: Memory;
  /** The counter's value and Go's clock at the last charge. */
  private readonly charged = { calls: 0, atNs: 0 };
  private backlogNs = 0;

  constructor(world: World, memory: Memory) {
    this.world = world;
    this.memory = memory;
  }

  /** Forgets the calls so far. */
  reset(): void {
    this.charged.calls = this.memory.uint32(callCounterAt);
    this.backlogNs = 0;
  }

  /** Takes Go's clock, and returns by how much the calls since the last charge move it. */
  charge(nowNs: number): number {
    const { charged } = this;
    const count = this.memory.uint32(callCounterAt);
    // A log call sets the counter back, which is below the last charge if it has blocked meanwhile.
    const calls = Math.max(0, (count - charged.calls) | 0);
    this.backlogNs = Math.max(0, this.backlogNs - (nowNs - charged.atNs)) + calls * callNs;
    [charged.calls, charged.atNs] = [count, nowNs];
    this.world.computingEvents += calls / callsPerEvent;
    return Math.floor(Math.max(0, this.backlogNs - burstNs) / quantumNs) * quantumNs;
  }
}
