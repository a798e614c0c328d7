/**
 * Decides why a test's read failed under faults: the data is lost, or the response was only stale. Replays of
 * the run answer that. In each, the faults end where the test had failed, and its client waits:
 *
 *     the run       write   FAULT   read, which fails
 *     experiment    write   FAULT   wait until the recovery's deadline   read
 *     control               FAULT   wait until the recovery's deadline   write   read
 *     placebo               FAULT   wait until the recovery's deadline   write   wait as long   read
 *
 * The data is lost if the experiment fails although its requests are served, and the other two pass. The
 * control rules out what an interrupted test has left behind, and the placebo rules out data that expires.
 *
 * A read of the experiment may also get a server error. That counts only if it lasts (read_retries.ts).
 *
 * A read that a restart has cut off gets the same experiment, because the restart may have lost its data too.
 * A test that reads several times waits before the first read that a fault could reach, because a later
 * assertion may rest on that response. A file's hooks count as a test, which passes if the file does.
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { Replay, ReplayedRun } from '../../run/workload/workload_program.ts';
import { holdClient } from './client_hold.ts';
import { type Execution, outsideTests, placeOf, type TestResult } from './execution.ts';
import type { Executor } from './executor.ts';
import { retryRead } from './read_retries.ts';
import type { TestReport } from './test_report.ts';
import type { TestRequest } from './traffic.ts';

/** The most experiments of one run. */
const experimentsMax = 3;
/** A first replay waits only this long after the healing. That is cheaper, and enough for most services. */
const briefMs = 10_000;

/** One test in one execution, with the execution's requests until the test ended. */
interface Attempt {
  readonly execution: Execution;
  readonly result: TestResult;
  readonly requests: readonly TestRequest[];
}

/** A failed test, and the read before which its client is to wait. */
interface Suspect extends Attempt {
  readonly read: TestRequest;
}

/** A wait of the client: from `atNs` on, for `forNs` (default: until the recovery's deadline). */
interface Wait {
  readonly atNs: number;
  readonly forNs?: number;
}

const isServed = ({ outcome }: TestRequest): boolean => outcome !== 'unserved';
const isAnswered = ({ requests }: Attempt): boolean => requests.every(isServed);
const isServerError = ({ isRead, httpStatus = 0 }: TestRequest): boolean => isRead && httpStatus >= 500;

/** The clients that run a file side by side mostly fail for one reason. */
function firstOfEachRound(suspects: readonly Suspect[]): Suspect[] {
  const rounds = Map.groupBy(suspects, ({ execution }) => execution.startNs);
  return Array.from(rounds.values(), ([first]) => first as Suspect);
}

function attemptOf(execution: Execution, result: TestResult): Attempt {
  const requests = execution.traffic.sent.filter(({ startNs }) => startNs <= result.endNs);
  return { execution, result, requests };
}

/** Whether the test has read since a fault. For a file, that is a read after its last test that passed. */
function hasOwnRead({ execution, result, requests }: Attempt): boolean {
  const earlier = execution.results.slice(0, execution.results.indexOf(result));
  const last =
    result.name === outsideTests ? earlier.findLast(({ status }) => status === 'passed') : undefined;
  const fromNs = last?.endNs ?? result.startNs;
  return requests.some(({ isRead, startNs, followsFault }) => isRead && followsFault && startNs >= fromNs);
}

/** Returns a failure with its read, if only that can explain it. */
function suspectOf(attempt: Attempt): Suspect | undefined {
  const { requests, result } = attempt;
  const at = requests.findIndex(
    ({ isRead, startNs, followsFault }) => isRead && followsFault && startNs >= result.startNs,
  );
  const [read, unserved] = [requests[at], requests.findIndex((each) => !isServed(each))];
  if (read === undefined || !hasOwnRead(attempt)) return undefined;
  if (unserved < 0) return { ...attempt, read };
  const mayBeLost =
    (result.followsRestart || isServerError(requests[unserved] as TestRequest)) &&
    unserved >= at &&
    requests.slice(at, unserved + 1).every(({ isRead }) => isRead) &&
    requests.slice(0, at).some(({ isRead, outcome }) => !isRead && outcome === 'succeeded');
  return mayBeLost ? { ...attempt, read } : undefined;
}

/** Whether a response may have failed the test, and is more than the sign of an outage. */
function hasWrongResponse(attempt: Attempt): boolean {
  const { requests, result } = attempt;
  const last = requests.findLast(({ startNs }) => startNs >= result.startNs);
  if (last === undefined) return false;
  if (isAnswered(attempt) || (last.isRead && isServed(last))) return true;
  const isErrorOnRead = isServerError(requests.find((each) => !isServed(each)) as TestRequest);
  return isErrorOnRead && requests.some(({ isRead, outcome }) => !isRead && outcome === 'succeeded');
}

/** The experiments on one run that has ended. */
export class LostDataCheck {
  private readonly executions: readonly Execution[];
  private readonly report: TestReport;
  private readonly replay: Replay;
  private readonly executorOf: (run: ReplayedRun) => Executor;

  constructor(run: ReplayedRun, report: TestReport, replay: Replay, executorOf: LostDataCheck['executorOf']) {
    this.executions = executorOf(run).executions;
    this.report = report;
    this.replay = replay;
    this.executorOf = executorOf;
  }

  /** Reports the results. `sharesData` is false if the user has declared that the tests share none. */
  decide(sharesData: boolean): void {
    const { report, executions } = this;
    const failed = executions.flatMap((execution) => {
      const result = this.firstFailureOf(execution);
      return result === undefined ? [] : attemptOf(execution, result);
    });
    const suspects = failed.flatMap((each) => suspectOf(each) ?? []);
    const wrong = failed.filter(hasWrongResponse);
    /** The places whose wrong responses a replay has explained, and those that showed only an outage. */
    const [explained, outages] = [new Set<string>(), new Set<string>()];
    // Such a write may take effect during the wait, and change what the test reads.
    const inDoubt = sharesData ? executions.findIndex(({ traffic }) => traffic.hasWriteInDoubt) : -1;
    const isIsolated = ({ execution }: Suspect): boolean =>
      inDoubt < 0 || executions.indexOf(execution) <= inDoubt;
    const {
      answered = [],
      restarted = [],
      errored = [],
    } = Object.groupBy(suspects, (each) =>
      isAnswered(each) ? 'answered' : each.result.followsRestart ? 'restarted' : 'errored',
    );
    const chosen = [answered, restarted.filter(isIsolated), errored.filter(isIsolated)].flatMap(
      firstOfEachRound,
    );
    for (const suspect of chosen.slice(0, experimentsMax)) {
      const { execution, result, read } = suspect;
      const brief = this.repeat(suspect, [{ atNs: read.startNs }], briefMs);
      const waited =
        brief?.result.status === 'passed' ? brief : this.repeat(suspect, [{ atNs: read.startNs }]);
      if (waited?.result.status === 'passed') {
        if (isAnswered(suspect)) report.addStaleAnswer(execution, result);
        (isAnswered(suspect) ? explained : outages).add(placeOf(result));
      } else if (waited !== undefined && isIsolated(suspect) && this.isLost(suspect, waited)) {
        const write = suspect.requests.findLast(({ isRead, event }) => !isRead && event < read.event);
        const failure = { ...waited.result, evidence: [write ?? read, read].map(({ event }) => event) };
        if (report.addLostData(execution, failure, read.description)) return;
        explained.add(placeOf(waited.result));
      }
    }
    for (const attempt of wrong) {
      const place = placeOf(attempt.result);
      const isOutage = outages.has(place) && !isServed(attempt.requests.at(-1) as TestRequest);
      if (!explained.has(place) && !isOutage) report.addUnexplainedAnswer(attempt.execution, attempt.result);
    }
  }

  private firstFailureOf(execution: Execution): TestResult | undefined {
    return execution.failures.find((each) => !this.report.isKnown(execution, each));
  }

  /** Whether the test has failed after its wait, and only because of what the faults did before. */
  private isLost(suspect: Suspect, waited: Attempt): boolean {
    const unserved = waited.requests.findIndex((each) => !isServed(each));
    const error = waited.requests[unserved];
    if (waited.result.failure === undefined || (error && !isServerError(error))) return false;
    const at = suspect.requests.indexOf(suspect.read);
    const start = { atNs: suspect.execution.startNs };
    const control = this.repeat(suspect, [start]);
    const [controlRead, waitedRead] = [control?.requests[at], waited.requests[at]];
    if (control?.result.status !== 'passed' || !controlRead || !waitedRead) return false;
    // A test need not check its writes, and a service may reject one because of a fault.
    const rejectionsOf = ({ requests }: Attempt): number =>
      requests.filter(({ isRead, outcome }) => !isRead && outcome === 'rejected').length;
    if (rejectionsOf(suspect) > rejectionsOf(control)) return false;
    const again = { atNs: controlRead.startNs, forNs: waitedRead.startNs - suspect.read.startNs };
    const placebo = this.repeat(suspect, [start, again]);
    if (placebo?.result.status !== 'passed') return false;
    return error === undefined || (isAnswered(placebo) && this.isLasting(suspect, unserved));
  }

  /** Whether the experiment's request number `index` gets a server error however often it is sent. */
  private isLasting(suspect: Suspect, index: number): boolean {
    let [isWatched, isLasting] = [false, false];
    this.replayWith(suspect, [{ atNs: suspect.read.startNs }], undefined, (repeated) => {
      if (!isWatched) retryRead(repeated, index, () => (isLasting = true));
      isWatched = true;
      return repeated.hasEnded;
    });
    return isLasting;
  }

  /** Replays the run with these waits. Returns undefined if the test then has no result. */
  private repeat(suspect: Suspect, waits: readonly Wait[], recoveryMs?: number): Attempt | undefined {
    let attempt: Attempt | undefined;
    this.replayWith(suspect, waits, recoveryMs, (repeated) => {
      const own = this.resultIn(repeated, suspect.result);
      if (own !== undefined) attempt = attemptOf(repeated, own);
      return own !== undefined || repeated.hasEnded;
    });
    return attempt;
  }

  /** Returns the counterpart of `result` in a replay, once there is one. */
  private resultIn(repeated: Execution, result: TestResult): TestResult | undefined {
    if (result.name !== outsideTests) return repeated.results.find(({ name }) => name === result.name);
    if (!repeated.hasEnded) return undefined;
    const failed = this.firstFailureOf(repeated);
    if (failed !== undefined) return failed.name === outsideTests ? failed : undefined;
    return { ...result, status: 'passed', failure: undefined, endNs: repeated.host.world.scheduler.nowNs };
  }

  /** Replays the run with these waits, until `isDone` accepts the suspect's execution in it. */
  private replayWith(
    { execution, result }: Suspect,
    waits: readonly Wait[],
    recoveryMs: number | undefined,
    isDone: (repeated: Execution) => boolean,
  ): void {
    const index = this.executions.indexOf(execution);
    const client = execution.host.machine.number;
    this.replay((run) => {
      const { world, recovery } = run;
      const { executions } = this.executorOf(run);
      for (const { atNs, forNs } of waits) {
        const endNs = (): number =>
          forNs === undefined ? world.healedNs + (recoveryMs ?? recovery.deadlineMs) * nsPerMs : atNs + forNs;
        world.after(atNs, () => holdClient(world, client, () => world.scheduler.nowNs >= endNs()));
      }
      world.after(result.endNs, () => {
        if (world.faultsEndNs <= result.endNs) return;
        world.stopNemesis();
        world.faultsEndNs = result.endNs;
      });
      world.observe(() => {
        const repeated = executions[index];
        if (repeated?.startNs === execution.startNs && isDone(repeated)) world.stop();
      });
    });
  }
}
