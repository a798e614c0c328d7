/** The interface between `tests()` and a runtime that can execute a project's test files. */
import type { Nemesis } from '../../faults/nemesis.ts';
import type { Strategy } from '../../faults/strategy.ts';
import type { SourceLocation, ViolationDetail } from '../../trace/violation.ts';
import type { ProcessHost } from '../machines/process.ts';
import type { TestWork } from './test_work.ts';
import type { WorkloadContext } from './workload_program.ts';

/** The tests that a call of `tests()` has selected. */
export interface TestSuite {
  /** The names of its files or packages, relative to the project, in the order in which they run. */
  readonly files: readonly string[];
  /** The environment variables of its processes. */
  readonly env: Readonly<Record<string, string>>;
  /** See `Service.prepare`. */
  prepare?(): void;
  /** Returns the strategies that vary the scheduling of its processes. */
  strategies?(nemesis: Nemesis, context: WorkloadContext): readonly Strategy[];
  /** Prepares one run. */
  createRunner(context: WorkloadContext): TestRunner;
}

/** A file to execute. */
export interface FileRequest {
  readonly file: string;
  /** The time between its tests, if the runner can wait. */
  readonly pauseMs: number;
  /** The tests to leave out, because they have ended in a process that was then cut short (default: none). */
  readonly finished?: readonly string[];
  /** The top-level tests that this seed does not run (default: none). */
  readonly leftOut?: readonly string[];
}

/** Executes test files in one run. */
export interface TestRunner {
  /**
   * Runs one file in `host`, which is a new child process of a client, and exits it afterwards. A failure of
   * the process must go to the listener, and is no violation by itself.
   */
  start(host: ProcessHost, request: FileRequest, listener: TestListener): void;
  /** Returns the work of the tests so far, if it counts that. */
  work?(): readonly TestWork[];
  /** Whether a timeout of its own ends a test that hangs (default false). */
  readonly hasTimeout?: boolean;
  /** Describes where the tests of a process wait, just before it is killed because they hang. */
  describeHang?(host: ProcessHost): TestFailure;
  /** Reports the violations that show only at the end of the run. */
  report(): void;
  dispose(): void;
}

/** Receives the progress of one file. Tests may overlap. */
export interface TestListener {
  /** Whether the process must wait, because a server in it has yet to end a request. */
  isServing(): boolean;
  onTestStart(name: string): void;
  /** The test waits for other tests, and then starts again. */
  onTestPause(name: string): void;
  /** `skipReason` is the test's own explanation of a skip, if it gives one. */
  onTestEnd(name: string, result: 'passed' | 'skipped' | TestFailure, skipReason?: string): void;
  /** Reports a failure outside any test, as in an import or a hook. */
  onFileFailure(failure: TestFailure): void;
}

/** The reason why a test or a file failed. */
export interface TestFailure {
  /** The runner's message. Its first line is the summary. */
  readonly lines: readonly string[];
  readonly location?: SourceLocation;
  /** The runtime's lines on the state at the time of the failure, such as its blocked goroutines. */
  readonly details?: readonly ViolationDetail[];
  /** The feature of the runner that the test needs and the simulation lacks, such as `jest.mock()`. */
  readonly unsupported?: string;
  /** An option of the runner's configuration that was not applied, and so may be the cause. */
  readonly ignoredOption?: string;
  /** Whether it is only the failure of one of its subtests. */
  readonly isInherited?: boolean;
  /** Whether the process ends with it, before the remaining tests. */
  readonly endsProcess?: boolean;
}
