/** The facts by which a seed leaves out expensive tests (sim/workloads/tests/cpu_shares.ts). */
import type { TestFileActivity } from '../../trace/activity.ts';

/** A top-level test. The name '' stands for the code around a file's tests. */
export interface TestName {
  readonly file: string;
  readonly name: string;
}

/** The work of a top-level test in one run, with its subtests and its goroutines. */
export interface TestWork extends TestName {
  /** An estimate from counted work, which is the same on every computer. */
  cpuMs: number;
  /** Whether it has started a task that `preempt` can stall, other than for a subtest. */
  isConcurrent: boolean;
}

/** The part of a baseline that concerns `tests()`. */
export interface BaselineTests {
  readonly passed: boolean;
  readonly tests: readonly TestFileActivity[];
  readonly testWork: readonly TestWork[];
}
