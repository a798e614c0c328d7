/**
 * Schedules the test files in one run, and applies the rules of a verdict to their results. A round executes
 * every file, and rounds follow each other until the workload ends:
 *
 *     rounds     |--|--|--|--|--|--|--|--|--|--|--|--|--|
 *     a failure  violates rule 1 |  see lost_data.ts | restarts the file's goal of rule 3
 *                           first fault           healed
 *
 * A wrong answer that lasts would take hundreds of rounds to reach the deadline, so the pauses then grow.
 * They do not for a request that is not served, because each attempt may use up one of a pool's dead
 * connections.
 *
 * A scenario without faults has one round, in which every test gets a result. If a test ends its process or
 * uses up its budget, a new process runs the file's remaining tests.
 */
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import type { LastingGoal } from '../../run/recovery/goals.ts';
import type { WorkloadContext } from '../../run/workload/workload_program.ts';
import { leaveOutExpensiveTests } from './cpu_shares.ts';
import { type Execution, outsideTests, placeOf, type Step, type TestResult } from './execution.ts';
import type { Plan } from './executor.ts';
import type { TestReport } from './test_report.ts';

/** Each execution boots a process, so the pauses between rounds and between tests limit a run's cost. */
const roundPauseMs = 1000;
const firstTestPauseMs = 100;
const testPauseMsMax = 250;
/**
 * A run without faults has this many rounds at least. A large suite gets shorter pauses, so that they fit.
 */
const roundsMin = 2;
/** While an assertion keeps failing, a pause is this share of the time for which it has. */
const backoffShare = 0.5;
/** The time that a test may take under faults beyond its usual time. Its file is then given up. */
const patienceNs = 2 * nsPerSecond;

/** The state of one file in the run. */
interface FileState {
  readonly file: string;
  /** Its first execution in which no test failed. */
  passed?: Execution;
  /** The number of its failed executions since the healing, and the last of them. */
  failures: number;
  lastFailure?: { readonly execution: Execution; readonly result: TestResult };
  /** Since when its executions have all failed at the same line, although their requests were served. */
  wrongSinceNs?: number | undefined;
  /**
   * Its passed executions since the healing: those after the last failure, and those before it. The first
   * must outnumber the second, or a file that fails at random would recover on its first lucky series.
   */
  passesInRow: number;
  passesBefore: number;
}

/** The tests of one run. */
export class TestRun {
  /** Set once the recovery is decided. */
  isOver = false;
  private readonly context: WorkloadContext;
  private readonly report: TestReport;
  private readonly isSideBySide: boolean;
  private readonly files: readonly FileState[];
  /** The files that a fault can still reach, and so are executed again. */
  private readonly repeated: Set<FileState>;

  constructor(context: WorkloadContext, files: readonly string[], report: TestReport, isSideBySide: boolean) {
    this.context = context;
    this.report = report;
    this.isSideBySide = isSideBySide;
    this.files = files.map((file) => ({ file, failures: 0, passesInRow: 0, passesBefore: 0 }));
    this.repeated = new Set(context.settings.injectsFaults ? this.files : []);
  }

  /** Returns the steps of the run. With `sharesCpu`, only some seeds run an expensive test. */
  *plan(sharesCpu: boolean): Plan {
    const { world } = this.context;
    if (!this.context.settings.injectsFaults) {
      const eventsPerTest = world.eventsMax;
      const leftOut = this.context.leftOutTests ?? (sharesCpu ? leaveOutExpensiveTests(this.context) : []);
      for (const { file } of this.files) {
        const names = leftOut.flatMap((test) => (test.file === file ? test.name : []));
        yield* this.executeOnce(file, eventsPerTest, names);
      }
      return;
    }
    for (const state of this.files) yield* this.execute(state, 0);
    const mayEnd = (round: number): boolean =>
      this.report.isDecided || (this.isOver && (world.hasHadFault || round >= roundsMin));
    for (let round = 1; this.repeated.size > 0 && !mayEnd(round); round++)
      for (const state of this.repeated) if (!mayEnd(round)) yield* this.execute(state, round);
  }

  /** Returns a goal for each file, if the run has had a fault: it passes again. */
  recoveryGoals(): LastingGoal[] {
    const { report, repeated, context } = this;
    return (context.world.hasHadFault ? [...repeated] : []).map((state) => ({
      brokenNs: () => state.lastFailure?.execution.startNs ?? -Infinity,
      isConfirmed: () => state.passesInRow > state.passesBefore || !repeated.has(state) || report.isDecided,
      onMissed() {
        const { execution, result } = state.lastFailure as NonNullable<typeof state.lastFailure>;
        report.addNoRecovery(execution, result);
      },
    }));
  }

  private *executeOnce(file: string, eventsPerTest: number, leftOut: readonly string[]): Plan {
    let step: Step = { ...this.commonStep(file), eventsPerTest, leftOut, recordsTests: true, pauseMs: 1 };
    for (;;) {
      const [{ isCutShort, results }] = yield step;
      const { finished = [] } = step;
      const ended = results.map(({ name }) => name).filter((name) => name !== outsideTests);
      if (!isCutShort || ended.every((name) => finished.includes(name))) return;
      step = { ...step, finished: [...finished, ...ended] };
    }
  }

  private commonStep(file: string): Omit<Step, 'pauseMs'> {
    const onResult: Step['onResult'] = (result, execution) => this.report.add(execution, result);
    return { file, isSideBySide: this.isSideBySide, onResult };
  }

  private *execute(state: FileState, round: number): Plan {
    const { world } = this.context;
    const executions = yield this.stepOf(state, round);
    const [first] = executions;
    const [failure] = executions.flatMap((execution) =>
      this.failuresOf(execution)
        .filter((each) => !this.report.isKnown(execution, each))
        .map((result) => ({ execution, result })),
    );
    if (failure === undefined) state.passed ??= first;
    if (state.passed?.traffic.services.size === 0) this.repeated.delete(state);
    if (first.startNs < world.healedNs) return;
    const isWrongAnswer = executions.every(({ traffic }) =>
      traffic.sent.every(({ outcome }) => outcome !== 'unserved'),
    );
    const isSame = failure !== undefined && placeOf(failure.result) === placeOf(state.lastFailure?.result);
    state.wrongSinceNs =
      isSame && isWrongAnswer && first.traffic.sent.length > 0
        ? (state.wrongSinceNs ?? first.startNs)
        : undefined;
    if (failure === undefined) state.passesInRow++;
    else {
      state.lastFailure = failure;
      state.failures++;
      state.passesBefore += state.passesInRow;
      state.passesInRow = 0;
    }
  }

  /**
   * Returns an execution's failures. After the faults, those include a skip of a test that always passes in
   * the baseline, because many tests skip themselves if their server is down.
   */
  private failuresOf({ failures, results, startNs, step }: Execution): TestResult[] {
    const { world, baseline } = this.context;
    const skipped = results.filter(({ status }) => status === 'skipped');
    if (failures.length > 0 || skipped.length === 0 || !world.hasHadFault || startNs < world.healedNs)
      return failures;
    const usual = baseline()?.tests?.find(({ file }) => file === step.file)?.tests ?? [];
    const neverSkipped = new Set(
      usual.flatMap((test) => (test.passed > 1 && test.skipped === undefined ? test.name : [])),
    );
    const failure = { lines: ['it was skipped, which it never is without faults'] };
    return skipped.flatMap((result) => (neverSkipped.has(result.name) ? { ...result, failure } : []));
  }

  /** Returns the pause before a file that keeps getting a wrong answer. It ends by the deadline. */
  private backoffMs({ wrongSinceNs }: FileState): number {
    const { world, recovery } = this.context;
    const { nowNs } = world.scheduler;
    const needsAttempts = (each: FileState): boolean =>
      each.failures > 0 && each.passesInRow === 0 && each.wrongSinceNs === undefined;
    if (wrongSinceNs === undefined || this.repeated.values().some(needsAttempts)) return 0;
    const leftNs = world.healedNs + recovery.deadlineMs * nsPerMs - nowNs;
    return Math.min(backoffShare * (nowNs - wrongSinceNs), leftNs) / nsPerMs;
  }

  private stepOf(state: FileState, round: number): Step {
    const { settings, baseline } = this.context;
    const { file, passed } = state;
    const sharedPauseMs = Math.ceil(settings.durationMs / roundsMin / this.report.testCount);
    return {
      ...this.commonStep(file),
      recordsTests: passed?.traffic.sent.length === 0,
      pauseMs: Math.min(round === 0 ? firstTestPauseMs : testPauseMsMax, sharedPauseMs),
      delayMs:
        round === 0 ? 1 : Math.ceil(Math.max(roundPauseMs / this.repeated.size, this.backoffMs(state))),
      patienceNs() {
        const usualNs = baseline()?.tests?.find((each) => each.file === file)?.longestSilenceNs ?? 0;
        // A service that has only become slower must get through in the end.
        return (1 + state.failures) * (patienceNs + 2 * usualNs);
      },
    };
  }
}
