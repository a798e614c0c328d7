/** One execution of a test file: a new process on a client's machine, from its start to its exit. */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import { ChildProcess } from '../../run/machines/child_process.ts';
import { VirtualMachine } from '../../run/machines/machine.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import { lastResponsesOf } from '../../run/machines/thrown.ts';
import type { PendingOperation } from '../../run/workload/clients.ts';
import type { FileRequest, TestFailure, TestRunner } from '../../run/workload/test_runner.ts';
import type { ProgramClient, WorkloadContext } from '../../run/workload/workload_program.ts';
import type { World } from '../../run/world/world.ts';
import { Traffic } from './traffic.ts';

/** The name under which a file's imports, its hooks and its exit have a result, like a test. */
export const outsideTests = '';

/** A file to execute, and how. */
export interface Step extends FileRequest {
  /**
   * The budget of events of each test, in a run without faults. A call that is not simulated is then only a
   * hint. By default, the run's budget and its rules for such calls apply.
   */
  readonly eventsPerTest?: number;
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
  readonly status: 'passed' | 'failed' | 'skipped' | 'unfinished';
  readonly failure: TestFailure | undefined;
  readonly startNs: number;
  readonly endNs: number;
  /** Whether a machine has gone down or restarted since the execution began. */
  readonly followsRestart: boolean;
  /** The features that are not simulated, and that the process tried to use while the test ran. */
  readonly unsupported: readonly string[];
  /** The trace events that lead up to a failure. */
  readonly evidence: readonly number[];
}

/** Identifies a failure by its test and its line. */
export const placeOf = (result: TestResult | undefined): string =>
  JSON.stringify([result?.name, result?.failure?.location]);

type Outcome = Exclude<TestResult['status'], 'failed'> | TestFailure;

/** A test that has started and not ended. */
interface RunningTest {
  /** Ends its operation. */
  readonly complete: PendingOperation['complete'] | undefined;
  readonly unsupported: Set<string>;
  readonly startNs: number;
  isPaused: boolean;
}

/** The limit of a test whose runner sets none. It is that of `go test`. */
const hangNs = 600 * nsPerSecond;
/** The mean delays of a message within the process, on a fast, an ordinary and a busy computer. */
const loopbackMeansNs = [10_000, 200_000, nsPerMs];

/** Returns a string that changes whenever a machine goes down or starts a process. */
const livesOf = ({ endpoints }: World): string =>
  endpoints.map((each) => each instanceof VirtualMachine && [each.incarnation, each.isUp]).join();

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
  /** Whether the process has ended before its remaining tests could start. */
  isCutShort = false;
  /** Whether the process has ended, so that `results` is complete. */
  hasEnded = false;
  private readonly running = new Map<string, RunningTest>();
  /** All features that are not simulated, and that the process has tried to use. */
  private readonly unsupported = new Set<string>();
  private kill = (): void => undefined;
  /** The longest time in which no test started or ended. */
  longestSilenceNs = 0;
  private readonly client: ProgramClient;
  private readonly lives: string;
  private progressNs: number;
  /** The innermost running test after each change, with the length that the trace had. */
  private readonly timeline: { readonly fromEvent: number; readonly test: string | undefined }[] = [];

  /** `host` is the client's own process. */
  constructor(host: ProcessHost, client: ProgramClient, step: Step, isRepetition: boolean) {
    this.isRepetition = isRepetition;
    this.step = step;
    this.host = host;
    this.client = client;
    this.lives = livesOf(host.world);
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
  start(runner: TestRunner, isServing: WorkloadContext['isServing'], onEnd: () => void): void {
    const { host, traffic, step } = this;
    const { world, machine } = host;
    let exitCode: number | undefined;
    const child = new ChildProcess(host, (code) => (exitCode = code));
    // The processes that the tests have started must not keep their ports.
    this.kill = () => machine.children.forEach((each) => each.kill(machine.cause));
    // An application in the test's own process has no network whose latency would vary with the seed.
    const random = child.host.forkRandom().fork('timing');
    const meanNs = random.pick(loopbackMeansNs);
    child.host.drawLoopbackDelayNs = () => random.exponential(meanNs);
    host.callObserver = traffic;
    if (step.eventsPerTest !== undefined) host.onUnsupported = (feature) => this.onUnsupported(feature);
    child.host.onEnd(() =>
      world.after(0, () => {
        this.kill();
        this.onExit(exitCode);
        this.hasEnded = true;
        world.after(0, onEnd);
      }),
    );
    const watch = (): void => {
      if (child.host.hasEnded) return;
      if (machine.clock.holds > 0 || isServing(machine.number)) this.progressNs = world.scheduler.nowNs;
      const limitNs = world.hasHadFault ? (step.patienceNs?.() ?? hangNs) : hangNs;
      if (world.scheduler.nowNs - this.progressNs < limitNs) return world.after(nsPerSecond, watch);
      const waits = runner.describeHang?.(child.host);
      this.abort({
        ...waits,
        lines: [`it did not end within ${Math.round(limitNs / nsPerSecond)} s`, ...(waits?.lines ?? [])],
      });
      this.kill();
    };
    if (runner.hasTimeout !== true) watch();
    const listener = {
      isServing: () => isServing(machine.number),
      onTestStart: this.onTestStart.bind(this),
      onTestPause: (name: string) => this.onTestPause(name),
      onTestEnd: this.onTestEnd.bind(this),
      onFileFailure: this.onTestEnd.bind(this, outsideTests),
    };
    child.host.post(() => runner.start(child.host, step, listener), random.between(0, nsPerMs), -1);
  }

  /** Gives up the running tests if they have used their budget. Call it between two events. */
  checkBudget(): void {
    const { world } = this.host;
    if (this.step.eventsPerTest === undefined || !world.isOverBudget) return;
    this.abort('unfinished');
    this.kill();
  }

  private onTestStart(name: string): void {
    const { file, recordsTests = false } = this.step;
    const known = this.running.get(name);
    if (known?.isPaused !== true) this.host.log(`test ${JSON.stringify({ file, name })}`);
    const complete = known?.complete ?? (recordsTests ? this.client.observe(name) : undefined);
    const { unsupported = new Set<string>(), startNs = this.host.world.scheduler.nowNs } = known ?? {};
    this.running.set(name, { complete, unsupported, startNs, isPaused: false });
    this.noteProgress();
  }

  private onTestPause(name: string): void {
    const test = this.running.get(name);
    if (test !== undefined) test.isPaused = true;
  }

  private onUnsupported(feature: string): void {
    this.unsupported.add(feature);
    for (const { unsupported, isPaused } of this.running.values()) if (!isPaused) unsupported.add(feature);
  }

  private onTestEnd(name: string, outcome: Outcome, skipReason = ''): void {
    const { world, machine } = this.host;
    if (outcome === 'skipped' && this.step.finished?.includes(name) === true) return;
    const [status, failure] = typeof outcome === 'string' ? [outcome] : ['failed' as const, outcome];
    const { complete, unsupported = this.unsupported, startNs = this.startNs } = this.running.get(name) ?? {};
    complete?.({ status: 'ok', response: failure === undefined ? status : { error: failure.lines[0] } });
    this.running.delete(name);
    if (skipReason !== '') this.skipReasons.push(skipReason);
    this.isCutShort ||= failure?.endsProcess === true;
    this.noteProgress();
    const evidence = failure === undefined ? [] : lastResponsesOf(world, machine.number);
    const endNs = world.scheduler.nowNs;
    const followsRestart = livesOf(world) !== this.lives;
    const result = {
      name,
      status,
      failure,
      startNs,
      endNs,
      followsRestart,
      unsupported: [...unsupported],
      evidence,
    };
    this.results.push(result);
    world.after(0, () => this.step.onResult(result, this));
  }

  /** `code` is undefined if a fault has ended the client itself. */
  private onExit(code: number | undefined): void {
    const { world, name } = this.host;
    const isExplained = this.running.size === 0 && (code === 0 || this.failures.length > 0);
    if (!isExplained && !this.isCutShort) {
      const lastLine = world.logs.lastLineOf(name, world.scheduler.nowNs / nsPerMs);
      this.abort({ lines: [`its process exited with code ${code ?? 'unknown'}: ${lastLine}`] });
    }
    for (const { complete } of this.running.values()) complete?.({ status: 'ok', response: 'not run' });
  }

  /** Ends the tests that are running and not paused, or else the file. */
  private abort(outcome: TestFailure | 'unfinished'): void {
    const names = [...this.running].flatMap(([name, { isPaused }]) => (isPaused ? [] : name));
    for (const name of names.length === 0 ? [outsideTests] : names.toReversed())
      this.onTestEnd(name, outcome);
    this.isCutShort = true;
  }

  private noteProgress(): void {
    const { world } = this.host;
    const { nowNs } = world.scheduler;
    if (this.step.eventsPerTest !== undefined) world.eventsMax = world.events + this.step.eventsPerTest;
    this.longestSilenceNs = Math.max(this.longestSilenceNs, nowNs - this.progressNs);
    this.progressNs = nowNs;
    this.timeline.push({ fromEvent: world.trace.length, test: [...this.running.keys()].at(-1) });
  }
}
