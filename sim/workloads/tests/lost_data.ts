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
 * A read that a restart has cut off gets the same experiment, because the restart may have lost its data too.
 * A test that reads several times waits before the first read that a fault could reach, because a later
 * assertion may rest on that response.
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { Replay, ReplayedRun } from '../../run/workload/workload_program.ts';
import { holdClient } from './client_hold.ts';
import { type Execution, outsideTests, placeOf, type TestResult } from './execution.ts';
import type { Executor } from './executor.ts';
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

/** The clients that run a file side by side mostly fail for one reason. */
function firstOfEachRound(suspects: readonly Suspect[]): Suspect[] {
  const rounds = Map.groupBy(suspects, ({ execution }) => execution.startNs);
  return Array.from(rounds.values(), ([first]) => first as Suspect);
}

function attemptOf(execution: Execution, result: TestResult): Attempt {
  const requests = execution.traffic.sent.filter(({ startNs }) => startNs <= result.endNs);
  return { execution, result, requests };
}

/** Returns a failure with its read, if only that can explain it. */
function suspectOf(attempt: Attempt): Suspect | undefined {
  const { requests, result } = attempt;
  const at = requests.findIndex(
    ({ isRead, startNs, followsFault }) => isRead && followsFault && startNs >= result.startNs,
  );
  const [read, unserved] = [requests[at], requests.findIndex((each) => !isServed(each))];
  if (read === undefined) return undefined;
  const isCutOff =
    result.followsRestart &&
    unserved >= at &&
    requests.slice(at, unserved + 1).every(({ isRead }) => isRead) &&
    requests.slice(0, at).some(({ isRead, outcome }) => !isRead && outcome === 'succeeded');
  return unserved < 0 || isCutOff ? { ...attempt, read } : undefined;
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
      const result = execution.failures.find((each) => !report.isKnown(execution, each));
      return result === undefined || result.name === outsideTests ? [] : attemptOf(execution, result);
    });
    const suspects = failed.flatMap((each) => suspectOf(each) ?? []);
    const explained = new Set<string>();
    // Such a write may take effect during the wait, and change what the test reads.
    const inDoubt = sharesData ? executions.findIndex(({ traffic }) => traffic.hasWriteInDoubt) : -1;
    const isIsolated = ({ execution }: Suspect): boolean =>
      inDoubt < 0 || executions.indexOf(execution) <= inDoubt;
    const { answered = [], cutOff = [] } = Object.groupBy(suspects, (each) =>
      isAnswered(each) ? 'answered' : 'cutOff',
    );
    const chosen = [...firstOfEachRound(answered), ...firstOfEachRound(cutOff.filter(isIsolated))];
    for (const suspect of chosen.slice(0, experimentsMax)) {
      const { execution, result, read } = suspect;
      const brief = this.repeat(suspect, [{ atNs: read.startNs }], briefMs);
      const waited =
        brief?.result.status === 'passed' ? brief : this.repeat(suspect, [{ atNs: read.startNs }]);
      if (waited?.result.status === 'passed') {
        if (!isAnswered(suspect)) continue;
        report.addStaleAnswer(execution, result);
        explained.add(placeOf(result));
      } else if (waited !== undefined && isIsolated(suspect) && this.isLost(suspect, waited)) {
        const write = suspect.requests.findLast(({ isRead, event }) => !isRead && event < read.event);
        const failure = { ...waited.result, evidence: [write ?? read, read].map(({ event }) => event) };
        if (report.addLostData(execution, failure, read.description)) return;
        explained.add(placeOf(waited.result));
      }
    }
    for (const { execution, result, requests } of failed.filter(isAnswered))
      if (requests.some(({ startNs }) => startNs >= result.startNs) && !explained.has(placeOf(result)))
        report.addUnexplainedAnswer(execution, result);
  }

  /** Whether the test has failed after its wait, and only because of what the faults did before. */
  private isLost(suspect: Suspect, waited: Attempt): boolean {
    if (waited.result.failure === undefined || !isAnswered(waited)) return false;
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
    return this.repeat(suspect, [start, again])?.result.status === 'passed';
  }

  /** Replays the run with these waits. Returns undefined if the test then has no result. */
  private repeat(
    { execution, result }: Suspect,
    waits: readonly Wait[],
    recoveryMs?: number,
  ): Attempt | undefined {
    const index = this.executions.indexOf(execution);
    const client = execution.host.machine.number;
    let attempt: Attempt | undefined;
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
        const own = repeated?.results.find(({ name }) => name === result.name);
        if (repeated?.startNs !== execution.startNs || own === undefined) return;
        attempt = attemptOf(repeated, own);
        world.stop();
      });
    });
    return attempt;
  }
}
