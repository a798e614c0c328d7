/** The properties of `tests()`, with their violations, their notes and the counts of each test. */
import { nsPerSecond } from '../../../core/limits.ts';
import { literal } from '../../base/literal.ts';
import { msg, type StructuredMessage, verbatim } from '../../base/message.ts';
import type { RequestOrigin } from '../../run/machines/data_access.ts';
import type { TestFailure } from '../../run/workload/test_runner.ts';
import type { WorkloadContext } from '../../run/workload/workload_program.ts';
import type { TestFileActivity } from '../../trace/activity.ts';
import { createViolation, hintDetail, type Property, type ViolationContext } from '../../trace/violation.ts';
import { type Execution, outsideTests, type TestResult } from './execution.ts';

const testsPass: Property = {
  id: 'tests/pass',
  scope: 'workload',
  guarantee: "The project's tests pass until the first fault.",
};
const testsRecover: Property = {
  id: 'tests/pass-again',
  kind: 'liveness',
  scope: 'workload',
  guarantee: "When all faults have ended, the project's tests pass again (liveness).",
};
const dataKept: Property = {
  id: 'tests/no-lost-data',
  scope: 'workload',
  guarantee: 'What a test has written before a fault, it can read after the recovery.',
};
const testsRun: Property = {
  id: 'tests/usable',
  scope: 'workload',
  guarantee: "The project's tests can be simulated and repeated, and a fault can reach them.",
};

const linesMax = 40;
const skipReasonsMax = 3;

type Counts = { passed: number; failed: number; skipped?: number; unfinished?: number; failure?: string };

/** Collects the results of one run. */
export class TestReport {
  /** Whether a test has kept the run from passing. */
  isDecided = false;
  /** Whether it is reporting the failure of a test. */
  isReporting = false;
  private readonly context: WorkloadContext;
  /** By file, and then by test. */
  private readonly counts = new Map<string, Map<string, Counts>>();

  constructor(context: WorkloadContext) {
    this.context = context;
    context.world.declare(testsPass);
    if (context.settings.injectsFaults)
      for (const each of [testsRecover, dataKept]) context.world.declare(each);
  }

  /** The number of different tests so far. */
  get testCount(): number {
    const all = [...this.counts.values()].flatMap((ofFile) => [...ofFile.values()]);
    return all.filter(({ passed, failed }) => passed + failed > 0).length;
  }

  /** Counts a result, and reports a failure that no fault precedes. */
  add(execution: Execution, result: TestResult): void {
    const { world, baseline, settings } = this.context;
    const { file } = execution.step;
    const { name, status, failure } = result;
    const ofFile = this.counts.getOrInsertComputed(file, () => new Map<string, Counts>());
    const counts = ofFile.getOrInsertComputed(name, (): Counts => ({ passed: 0, failed: 0 }));
    counts[status] = (counts[status] ?? 0) + 1;
    if (status === 'unfinished') this.addUnfinished(execution, name);
    if (failure === undefined || failure.isInherited === true) return;
    if (!world.hasHadFault) counts.failure ??= failure.lines[0] ?? '';
    if (this.isKnown(execution, result)) return this.reportFailure(file, result);
    if (world.hasHadFault) return;
    this.isDecided = true;
    const fields = { ...fieldsOf(file, result), line: exclusionOf(name) };
    // A test that the baseline has repeated does not depend on its own earlier executions.
    const cannotRepeat = execution.isRepetition && baseline()?.passed !== true;
    if (failure.unsupported !== undefined && settings.injectsFaults)
      this.leaveUndecided(
        msg(
          'tests/unsupported',
          '{test} needs {feature}, which is not supported. To exclude it, add {line}',
          {
            ...fields,
            feature: failure.unsupported,
          },
        ),
      );
    else if (cannotRepeat)
      this.leaveUndecided(
        msg(
          'tests/not-repeatable',
          '{test} passed at first, but failed without any fault when it was repeated: {text}. Look for a leak, or let it use unique names. To exclude it, add {line}',
          fields,
        ),
      );
    else this.reportFailure(file, result);
  }

  private reportFailure(file: string, result: TestResult): void {
    this.isReporting = true;
    this.context.world.report(testsPass, failedMessage(file, result), contextOf(file, result));
    this.isReporting = false;
  }

  private addUnfinished({ step: { file, eventsPerTest = 0 } }: Execution, name: string): void {
    const message = msg(
      'tests/over-budget',
      '{test} was stopped after {eventsPerTest} events: skip it, or raise `eventsMax`',
      { test: describeTest(file, name), eventsPerTest },
    );
    // A failure of another test hides the reason, but not the warning.
    this.context.world.warn(message, { kind: 'leftOut' });
    this.leaveUndecided(message);
  }

  /** Whether the user has excluded this failure, which then counts against no rule. */
  isKnown({ step: { file } }: Execution, result: TestResult): boolean {
    // That of its subtest counts.
    if (result.failure?.isInherited === true) return true;
    const violation = createViolation(testsPass, failedMessage(file, result), 0, contextOf(file, result));
    return !this.context.world.isNew(violation);
  }

  /** Reports a test that still fails after the deadline of the recovery. */
  addNoRecovery({ step: { file } }: Execution, result: TestResult): void {
    const { world, recovery } = this.context;
    const seconds = Math.floor((world.scheduler.nowNs - world.healedNs) / nsPerSecond);
    const message = msg(
      'tests/not-recovered',
      '{test} still failed {seconds} s into the recovery phase: {text}',
      {
        ...fieldsOf(file, result),
        seconds,
      },
    );
    // When a service is down for good, any test may be the first to notice.
    const { cause: _cause, details = [], ...context } = contextOf(file, result);
    const leftovers = msg(
      'tests/leftovers',
      'If it fails on the data that an interrupted test has left, reset that before the tests, or add {line}',
      { line: exclusionOf(result.name) },
    );
    world.report(testsRecover, message, {
      ...context,
      details: [...details, ...recovery.describeDeadline(), leftovers],
    });
  }

  /** Reports a test that still fails if `read` waits for the recovery. Returns false if that is excused. */
  addLostData({ step: { file } }: Execution, result: TestResult, read: string): boolean {
    const { world } = this.context;
    const message = msg(
      'tests/lost-data',
      '{test} fails even if it reads after the recovery: {text}',
      fieldsOf(file, result),
    );
    const { details = [], ...context } = contextOf(file, result);
    const experiment = msg(
      'tests/lost-experiment',
      'That is a replay in which {read} waits. The test passes if its writes wait too.',
      { read },
    );
    const advice = msg(
      'tests/may-forget',
      'If the service may forget this data, as a cache may, add {line}',
      {
        line: exclusionOf(result.name, dataKept),
      },
    );
    this.isReporting = true;
    world.report(dataKept, message, { ...context, details: [...details, experiment, hintDetail(advice)] });
    this.isReporting = false;
    return world.isNew(createViolation(dataKept, message, 0, context));
  }

  /** Notes a test that has failed on a response, and passes if its client waits for the recovery. */
  addStaleAnswer(execution: Execution, result: TestResult): void {
    const message = msg(
      'tests/stale-answer',
      '{test} got a stale answer during the faults. It passes if it reads after the recovery',
      { test: describeTest(execution.step.file, result.name) },
    );
    this.warnAt(result, message);
  }

  /** Notes a test that has failed on a response, if the replays show neither lost data nor a stale answer. */
  addUnexplainedAnswer(execution: Execution, result: TestResult): void {
    const message = msg(
      'tests/unexplained-answer',
      '{test} failed on a response during the faults, and no replay shows whether data was lost',
      { test: describeTest(execution.step.file, result.name) },
    );
    this.warnAt(result, message, { kind: 'unchecked' });
  }

  private warnAt(
    { failure }: TestResult,
    message: StructuredMessage,
    options: { kind?: 'unchecked' } = {},
  ): void {
    const location = failure?.location;
    this.context.world.warn(message, { ...options, ...(location && { location }) });
  }

  /** Notes the tests that skip themselves, and makes the run inconclusive if it has tested nothing. */
  conclude(executions: readonly Execution[]): void {
    const { world, settings } = this.context;
    const files = this.activity(executions);
    const hasNoPass = files.every(({ tests }) => tests.every(({ passed }) => passed === 0));
    // Without faults, the summary counts the skipped tests.
    for (const [file, [{ skipReasons }]] of Map.groupBy(executions, ({ step }) => step.file))
      if (skipReasons.length > 0 && (settings.injectsFaults || hasNoPass))
        world.warn(describeSkips(file, skipReasons), { kind: 'leftOut' });
    if (this.isDecided) return;
    if (hasNoPass && !world.hasHadFault)
      this.leaveUndecided(msg('tests/none-passed', 'no test ran and passed'));
    else if (world.hasHadFault && files.every(({ services }) => services.length === 0))
      this.leaveUndecided(
        msg(
          'tests/no-service',
          'no test connects to a machine, so no fault can reach one. Pass the address in `env`, or set `nemesis.faults` to []',
        ),
      );
  }

  activity(executions: readonly Execution[]): TestFileActivity[] {
    return [...Map.groupBy(executions, ({ step }) => step.file)].map(([file, own]) => ({
      file,
      services: [...new Set(own.flatMap(({ traffic }) => [...traffic.services]))],
      longestSilenceNs: Math.max(...own.map(({ longestSilenceNs }) => longestSilenceNs)),
      tests: [...(this.counts.get(file) ?? [])].map(([name, counts]) => ({ name, ...counts })),
    }));
  }

  private leaveUndecided(reason: StructuredMessage): void {
    const { world } = this.context;
    if (!world.undecided.has(testsRun.id)) world.leaveUndecided(testsRun, reason);
  }
}

const failedMessage = (file: string, result: TestResult): StructuredMessage =>
  msg('tests/failed', '{test} failed: {text}', fieldsOf(file, result));

/** Returns the line of a scenario that excludes a test. */
function exclusionOf(test: string, { id } = testsPass): string {
  return `knownFailures: ${literal([{ id, cause: { test }, reason: 'WHY' }])}`;
}

function contextOf(file: string, { name, failure, unsupported, evidence }: TestResult): ViolationContext {
  const { lines, location, details = [], ignoredOption, unsupported: refused = [] } = failure as TestFailure;
  const features = [refused, unsupported].flat();
  return {
    ...(location && { location }),
    cause: { file, test: name },
    details: [
      ...lines.slice(1, linesMax).map(verbatim),
      ...details,
      ...(ignoredOption === undefined ? [] : [hintDetail(describeIgnored(ignoredOption))]),
      ...(features.length === 0 ? [] : [hintDetail(describeUnsupported(features))]),
    ],
    evidence,
  };
}

/** Names the test that has sent a request, or else those in progress, for a violation of any property. */
export function describeRunning(
  executions: readonly Execution[],
  origin?: RequestOrigin,
): StructuredMessage[] {
  return executions.flatMap((execution) => {
    const { host, step } = execution;
    const name = execution.testAt(origin?.event ?? Infinity);
    if (name === undefined || (origin !== undefined && origin.lane !== host.machine.number)) return [];
    return msg('tests/running', '{client} was running {test}.', {
      client: host.name,
      test: describeTest(step.file, name),
    });
  });
}

function describeTest(file: string, name: string): StructuredMessage {
  return name === outsideTests
    ? msg('tests/outside', 'the code around the tests of {file}', { file })
    : msg('tests/test', 'the test "{name}" ({file})', { file, name });
}

function fieldsOf(file: string, { name, failure }: TestResult) {
  return { test: describeTest(file, name), text: failure?.lines[0]?.replace(/:$/, '') ?? '' };
}

/** Such a call may be the cause of a failure, or only a probe. */
function describeUnsupported(features: readonly string[]): StructuredMessage {
  return msg('tests/tried-unsupported', 'It tried to use what is not simulated: {features}.', { features });
}

function describeIgnored(option: string): StructuredMessage {
  return msg(
    'tests/ignored-option',
    "detcd ignores `{option}` in the runner's configuration. If the tests need it, pass a `config` with its settings.",
    { option },
  );
}

/** Integration tests often skip themselves until a variable names their server. Their reason says which. */
function describeSkips(file: string, skipReasons: readonly string[]): StructuredMessage {
  return msg(
    'tests/skipped',
    '{file} skips {count} of its tests: {reasons}. If they need variables, pass those in `env` of tests()',
    {
      file,
      count: skipReasons.length,
      reasons: [...new Set(skipReasons)].slice(0, skipReasonsMax).map((reason) => `"${reason}"`),
    },
  );
}
