/**
 * Follows one process of a test binary. With `-test.v=test2json`, package `testing` marks its own lines with
 * a control character, so a test's output cannot pass for a verdict:
 *
 *     ^V=== RUN   TestAdd
 *         example.com/store/store_test.go:16: got 4, want 5
 *     ^V--- FAIL: TestAdd (0.00s)
 *
 * The text does not tell `t.Error` from `t.Log`, or a failed test from one that is about to panic. The stack
 * of the writing goroutine does.
 */
import { noFailure, type ProcessHost } from '../../run/machines/process.ts';
import type { TestFailure, TestListener } from '../../run/workload/test_runner.ts';
import type { ViolationDetail } from '../../trace/violation.ts';
import { groupGoroutines, isInTestFile, runsTest } from './goroutine_groups.ts';
import { goroutinesOn } from './goroutines.ts';
import type { GoCrash } from './output.ts';
import type { ProcessObserver } from './process.ts';
import { describeCrash, reportHandlerCrash } from './runtime.ts';
import { withoutVersion } from './symbols.ts';
import type { TestOutput } from './test_output.ts';

/** A test or a subtest that has started and not ended. */
interface OpenTest {
  readonly name: string;
  /** The lines of `t.Error` and `t.Fatal`. */
  readonly errors: string[];
  /** The goroutines at its first error. */
  goroutines?: readonly ViolationDetail[];
  /** Its last other lines. */
  readonly output: string[];
  /** Whether it waits in `t.Parallel`. */
  isPaused: boolean;
  /** The failure of its first subtest that failed. */
  inherited?: TestFailure;
  /** The first line of `t.Skip`. */
  skipReason?: string | undefined;
}

/** Matches a line of `testing`, which may follow output that lacks a line break. */
// oxlint-disable-next-line no-control-regex
const framePattern = /\x16((?:=== [A-Z]+ | *--- [A-Z]+: )[^\x16]*|PASS|FAIL)$/;
/** Matches the file, the line number and the text of a test's message. */
const locatedLine = /^ +(\S+):(\d+): (.*)/;
const linesMax = 20;

/** Reports the tests of one process to a listener. */
export class TestProcess implements ProcessObserver {
  private readonly host: ProcessHost;
  private readonly module: string;
  private readonly listener: TestListener;
  private readonly output: TestOutput | undefined;
  private readonly open = new Map<string, OpenTest>();
  /** Collects what happens outside any test, as in `TestMain`. */
  private readonly outside = openTest('');
  /** The test to which output belongs. */
  private current = this.outside;
  private panicking: OpenTest | undefined;
  /** The crashes of handlers, each with the tests that ran at the time and have not ended. */
  private readonly handlerCrashes = new Map<GoCrash, Set<OpenTest>>();
  /** The last line of `testing`, once all tests have run. */
  private lastFrame: 'PASS' | 'FAIL' | undefined;

  /** `module` is the path of the tests' Go module. */
  constructor(host: ProcessHost, module: string, listener: TestListener, output: TestOutput | undefined) {
    this.host = host;
    this.module = module;
    this.output = output;
    this.listener = listener;
    host.machine.preemption?.onTestProcessStart();
  }

  /** Whether a test has started and not ended. */
  isOpen(test: string): boolean {
    return this.open.has(test);
  }

  textToLog(line: string): string {
    return line.replace(framePattern, '');
  }

  onLine(line: string, callers: readonly string[]): void {
    const [text = '', frame] = line.split(framePattern);
    const { errors, output } = this.current;
    const isLogged = callers.some((name) => name.startsWith('testing.(*common).'));
    if (text !== '' || frame === undefined) this.output?.addText(text, isLogged ? this.current.name : '');
    if (callers.some((name) => /^testing\.\(\*common\)\.(?:Error|Fatal)f?$/.test(name))) {
      if (text !== '' && errors.length < linesMax) errors.push(text);
      // By the time of its verdict, the test's cleanup has stopped them.
      this.current.goroutines ??= groupGoroutines(goroutinesOn(this.host.machine), this.module);
    } else if (text !== '' && output.push(text) > linesMax) output.shift();
    if (callers.some((name) => /^testing\.\(\*common\)\.Skipf?$/.test(name)))
      this.current.skipReason ??= locatedLine.exec(text)?.[3];
    if (frame !== undefined) this.onFrame(frame, endsInPanic(callers));
  }

  /**
   * Notes a runtime error in a handler. A test may provoke one, as that of a recovery middleware does. So it
   * is a crash only if it is in the program's code, and the tests that are running all fail.
   */
  onHandlerCrash(crash: GoCrash): void {
    const running = [...this.open.values()].filter(({ isPaused }) => !isPaused);
    const isProvoked = crash.location !== undefined && isInTestFile(crash.location);
    // Before the first fault, the failed test is a violation.
    if (this.host.world.hasHadFault && !isProvoked && running.length > 0)
      this.handlerCrashes.set(crash, new Set(running));
  }

  /** Reports an exit that the verdicts do not explain. `owner` is the test whose goroutine ran last. */
  onExit(code: number, crash: GoCrash | null, owner: string): void {
    if (crash === null && (code === 0 ? this.open.size === 0 : this.lastFrame === 'FAIL')) return;
    const running = [...this.open.values()].filter(({ isPaused }) => !isPaused);
    const innermost = running.filter((test) => !running.some((each) => isSubtestOf(test, each)));
    // A goroutine can outlive its test, which then fails after its verdict.
    const isOwned = owner !== '' && (crash === null || !isHang(crash));
    const starter = isOwned ? (this.open.get(owner) ?? openTest(owner)) : undefined;
    const culprit = this.panicking ?? starter ?? (innermost.length === 1 ? innermost[0] : undefined);
    const reason =
      crash === null ? { lines: [`exit status ${code}`, ...this.current.output] } : this.describeCrash(crash);
    const failure = { ...reason, endsProcess: this.lastFrame === undefined };
    // A test's own panic only fails that test, as when it has ignored an error.
    const isCrash = crash !== null && crash.isMain !== true && this.panicking === undefined && !isHang(crash);
    // Before the first fault, the failed test is a violation.
    if (isCrash && this.host.world.hasHadFault) {
      const { message, context } = describeCrash(this.host.root, crash);
      this.host.world.report(noFailure, message, context);
    }
    // Otherwise it is a hang, or a goroutine of `TestMain` that any of the parallel tests may have used.
    const culprits = culprit === undefined ? innermost : [culprit];
    if (culprits.length === 0) this.listener.onFileFailure(failure);
    for (const each of culprits) this.end(each, failure);
    // The other tests run again, unless they have failed by now.
    for (const test of [...this.open.values()].toReversed())
      if (test.inherited !== undefined || test.errors.length > 0) this.end(test, failureOf(test));
  }

  private onFrame(frame: string, isPanicking: boolean): void {
    const [, action, name = ''] = /^\s*(?:===|---) (\w+):? +(\S*)/.exec(frame) ?? [];
    if (frame === 'PASS' || frame === 'FAIL') this.lastFrame = frame;
    this.output?.addFrame(frame, action, name);
    if (action === 'RUN') {
      this.open.set(name, openTest(name));
      this.host.machine.preemption?.onTestStart(name);
    }
    const test = this.open.get(name);
    this.current = test ?? this.outside;
    if (test === undefined) return;
    if (action === 'RUN' || action === 'CONT') this.listener.onTestStart(name);
    if (action === 'PAUSE') this.listener.onTestPause(name);
    if (action === 'PAUSE' || action === 'CONT') test.isPaused = action === 'PAUSE';
    else if (action === 'PASS') this.end(test, 'passed');
    else if (action === 'SKIP') this.end(test, 'skipped');
    else if (action === 'FAIL' && isPanicking) this.panicking ??= test;
    else if (action === 'FAIL') this.end(test, failureOf(test));
  }

  private end(test: OpenTest, result: 'passed' | 'skipped' | TestFailure): void {
    this.open.delete(test.name);
    for (const [crash, tests] of this.handlerCrashes) {
      if (!tests.delete(test)) continue;
      const hasFailed = typeof result === 'object';
      if (hasFailed && tests.size > 0) continue;
      this.handlerCrashes.delete(crash);
      if (hasFailed) reportHandlerCrash(this.host.root, crash);
    }
    if (typeof result === 'object')
      for (const parent of this.open.values()) if (isSubtestOf(parent, test)) parent.inherited ??= result;
    this.listener.onTestEnd(test.name, result, test.skipReason);
  }

  private describeCrash(crash: GoCrash): TestFailure {
    const { text, stack, location } = crash;
    const waits = describeWaits(this.host, this.module);
    // Go's stack is that of its timer or of `main`. The cause is where the tests' goroutines wait.
    if (isHang(crash)) return { ...waits, lines: [text] };
    const { details = [] } = waits;
    return { lines: [text, ...stack.map((call) => `at ${call}`)], details, ...(location && { location }) };
  }
}

/** Whether the runner's time limit or a deadlock has ended the process. */
function isHang({ text, stack }: GoCrash): boolean {
  const isTimeout = stack.some((call) => call.startsWith('testing.(*M).startAlarm'));
  return isTimeout || text.includes('all goroutines are asleep');
}

/** Groups the goroutines by the lines at which they wait. The location is that of the newest test. */
export function describeWaits({ machine }: ProcessHost, module: string): TestFailure {
  const all = goroutinesOn(machine);
  const location = all.findLast(runsTest)?.stack.find(isInTestFile);
  return { lines: [], details: groupGoroutines(all, module), ...(location && { location }) };
}

/** Package `testing` prints a verdict from `report`, unless the test is about to end the process. */
function endsInPanic(callers: readonly string[]): boolean {
  const at = callers.indexOf('testing.(*common).flushToParent');
  return at >= 0 && callers[at + 1]?.endsWith('.report') === false;
}

const openTest = (name: string): OpenTest => ({ name, errors: [], output: [], isPaused: false });
const isSubtestOf = (parent: OpenTest, test: OpenTest): boolean => test.name.startsWith(`${parent.name}/`);

function failureOf({ errors, output, inherited, goroutines }: OpenTest): TestFailure {
  if (errors.length === 0 && inherited !== undefined) return { ...inherited, isInherited: true };
  const [first = 'FAIL', ...rest] = errors.length > 0 ? errors : output;
  const [, file, line, summary = first] = locatedLine.exec(first) ?? [];
  const lines = [summary, ...rest].map((each) => each.replaceAll(/ *\t\s*/g, ' ').trim());
  // testify starts with an empty line and a stack.
  const start = summary === '' ? lines.findIndex((each) => each.startsWith('Error:')) : 0;
  const [head = '', next = '', ...others] = lines.slice(Math.max(0, start)).filter((each) => each !== '');
  // The summary must not end where its reason begins, as in `Received unexpected error:`.
  const all = head.endsWith('error:') ? [`${head} ${next}`, ...others] : [head, next, ...others];
  return {
    lines: all.filter((each) => each !== ''),
    ...(goroutines && { details: goroutines }),
    ...(file !== undefined && { location: { file: withoutVersion(file), line: Number(line) } }),
  };
}
