/** One execution of a test file: a new process on a client's machine, from its start to its exit. */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { ChildProcess } from '../../run/machines/child_process.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import { lastResponsesOf } from '../../run/machines/thrown.ts';
import type { PendingOperation } from '../../run/workload/clients.ts';
import type { TestFailure, TestRunner } from '../../run/workload/test_runner.ts';
import type { ProgramClient } from '../../run/workload/workload_program.ts';
import { Traffic } from './traffic.ts';

/** The name under which a file's imports, its hooks and its exit have a result, like a test. */
export const outsideTests = '';

/** A file to execute, and how. */
export interface Step {
  readonly file: string;
  /** The time between its tests. */
  readonly pauseMs: number;
  /** The time before it starts (default 1). */
  readonly delayMs?: number;
  /** Whether all clients execute it at once (default: only the first does). */
  readonly isSideBySide?: boolean;
  /** Whether each test is an operation, because the file sends no requests (default false). */
  readonly recordsTests?: boolean;
  /** Returns the time after which a test is given up in a run that has had a fault (default: `hangNs`). */
  readonly patienceNs?: () => number;
  /** Gets each result in an event of its own, outside any process. */
  readonly onResult: (result: TestResult, execution: Execution) => void;
}

/** The result of one test in one execution. */
export interface TestResult {
  readonly name: string;
  readonly failure: TestFailure | undefined;
  /** The trace events that lead up to a failure. */
  readonly evidence: readonly number[];
}

/** The limit of a test whose runner sets none. It is that of `go test`. */
const hangNs = 600 * nsPerSecond;
/** The mean delays of a message within the process, on a fast, an ordinary and a busy computer. */
const loopbackMeansNs = [10_000, 200_000, nsPerMs];

/** Runs the process, and collects its results. */
export class Execution {
  readonly step: Step;
  readonly host: ProcessHost;
  readonly traffic: Traffic;
  readonly startNs: number;
  /** Whether an earlier step has executed the same file. */
  readonly isRepetition: boolean;
  readonly results: TestResult[] = [];
  /** The reason of each test that skipped itself and gave one. */
  readonly skipReasons: string[] = [];
  /** The tests in progress, each with the function that ends its operation. */
  private readonly running = new Map<string, PendingOperation['complete'] | undefined>();
  /** The longest time in which no test started or ended. */
  longestSilenceNs = 0;
  private readonly client: ProgramClient;
  private progressNs: number;
  /** The innermost running test after each change, with the length that the trace had. */
  private readonly timeline: { readonly fromEvent: number; readonly test: string | undefined }[] = [];

  /** `host` is the client's own process. */
  constructor(host: ProcessHost, client: ProgramClient, step: Step, isRepetition: boolean) {
    this.isRepetition = isRepetition;
    this.step = step;
    this.host = host;
    this.client = client;
    this.traffic = new Traffic(host, client);
    this.startNs = this.progressNs = host.world.scheduler.nowNs;
  }

  get failures(): TestResult[] {
    return this.results.filter(({ failure }) => failure !== undefined);
  }

  /** Returns the name of the test that was running at a trace event, if any. */
  testAt(event: number): string | undefined {
    return this.timeline.findLast(({ fromEvent }) => fromEvent <= event)?.test;
  }

  /** Starts the process. `onEnd` is called after the last `onResult`. */
  start(runner: TestRunner, onEnd: () => void): void {
    const { host, traffic, step } = this;
    const { world, machine } = host;
    let exitCode: number | undefined;
    const child = new ChildProcess(host, (code) => (exitCode = code));
    // The processes that the tests have started must not keep their ports.
    const killAll = (): void => machine.children.forEach((each) => each.kill(machine.cause));
    // An application in the test's own process has no network whose latency would vary with the seed.
    const random = child.host.forkRandom().fork('timing');
    const meanNs = random.pick(loopbackMeansNs);
    child.host.drawLoopbackDelayNs = () => random.exponential(meanNs);
    host.callObserver = traffic;
    child.host.onEnd(() =>
      world.after(0, () => {
        killAll();
        this.onExit(exitCode);
        world.after(0, onEnd);
      }),
    );
    const watch = (): void => {
      if (child.host.hasEnded) return;
      const limitNs = world.hasHadFault ? (step.patienceNs?.() ?? hangNs) : hangNs;
      if (world.scheduler.nowNs - this.progressNs < limitNs) return world.after(nsPerSecond, watch);
      const waits = runner.describeHang?.(child.host);
      this.abort({
        ...waits,
        lines: [`it did not end within ${Math.round(limitNs / nsPerSecond)} s`, ...(waits?.lines ?? [])],
      });
      killAll();
    };
    watch();
    const listener = {
      onTestStart: this.onTestStart.bind(this),
      onTestEnd: this.onTestEnd.bind(this),
      onFileFailure: this.onTestEnd.bind(this, outsideTests),
    };
    child.host.post(
      () => runner.start(child.host, step.file, listener, step.pauseMs),
      random.between(0, nsPerMs),
      -1,
    );
  }

  private onTestStart(name: string): void {
    const { file, recordsTests = false } = this.step;
    this.host.log(`test ${JSON.stringify({ file, name })}`);
    if (!this.running.has(name)) this.running.set(name, recordsTests ? this.client.observe(name) : undefined);
    this.noteProgress();
  }

  private onTestEnd(name: string, outcome: 'passed' | 'skipped' | TestFailure, skipReason = ''): void {
    const { world, machine } = this.host;
    const failure = typeof outcome === 'string' ? undefined : outcome;
    const complete = this.running.get(name);
    complete?.({ status: 'ok', response: failure === undefined ? 'passed' : { error: failure.lines[0] } });
    this.running.delete(name);
    if (skipReason !== '') this.skipReasons.push(skipReason);
    this.noteProgress();
    if (outcome === 'skipped') return;
    const evidence = failure === undefined ? [] : lastResponsesOf(world, machine.number);
    const result = { name, failure, evidence };
    this.results.push(result);
    world.after(0, () => this.step.onResult(result, this));
  }

  /** `code` is undefined if a fault has ended the client itself. */
  private onExit(code: number | undefined): void {
    const { world, name } = this.host;
    const isExplained = this.running.size === 0 && (code === 0 || this.failures.length > 0);
    if (isExplained) return;
    const lastLine = world.logs.lastLineOf(name, world.scheduler.nowNs / nsPerMs);
    this.abort({ lines: [`its process exited with code ${code ?? 'unknown'}: ${lastLine}`] });
  }

  /** Fails the running tests, or else the file. */
  private abort(failure: TestFailure): void {
    const names = this.running.size === 0 ? [outsideTests] : [...this.running.keys()];
    for (const name of names.toReversed()) this.onTestEnd(name, failure);
  }

  private noteProgress(): void {
    const { nowNs } = this.host.world.scheduler;
    this.longestSilenceNs = Math.max(this.longestSilenceNs, nowNs - this.progressNs);
    this.progressNs = nowNs;
    this.timeline.push({ fromEvent: this.host.world.trace.length, test: [...this.running.keys()].at(-1) });
  }
}
