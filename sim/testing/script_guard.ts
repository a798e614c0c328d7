/**
 * Keeps a test with a nemesis script guarding after the event that the script waits for is gone, or the
 * line that it stalls. It searches once, after the first seed that passes
 * (sim/search/stored/moved_script.ts).
 */
import type { RunRequest } from '../run/run.ts';
import { type RunResult, runResultOf } from '../run/verdict/verdict.ts';
import { type ScriptSearch, searchScript } from '../search/stored/moved_script.ts';
import { hasKnownFailure } from '../trace/known_failure.ts';
import type { RunInfo } from '../trace/run_info.ts';
import { isExportedTest } from './exported_test.ts';
import { describeMissedStalls, describeSearch, type FailureStore } from './stored_failures.ts';

/** The search of one test. */
export class ScriptGuard {
  /** The search's passing runs, which count for the test's verdict. */
  readonly passes: RunResult[] = [];
  private readonly fullName: string;
  private readonly testPath: string;
  private readonly stored: FailureStore;
  private result: ScriptSearch | undefined;

  constructor(fullName: string, testPath: string, stored: FailureStore) {
    this.fullName = fullName;
    this.testPath = testPath;
    this.stored = stored;
  }

  /** Says how the failing run differs from the script or the stored faults. Undefined if it does not. */
  describeRecurrence(): string | undefined {
    if (this.result?.failing === undefined) return this.stored.describeRecurrence();
    return this.result.stalls === undefined
      ? "with the script's faults at another I/O boundary, because its own no longer occurs"
      : "with the script's stalls at other lines, because its own no longer occur";
  }

  /** Returns the search's first run with a new violation. `onRun` gets the number of each finished run. */
  search(seeded: RunRequest, onRun: (number: number) => void): RunRequest | undefined {
    if (this.result !== undefined || typeof seeded.scenario.nemesis !== 'function') return undefined;
    const isExported = isExportedTest(this.fullName, this.testPath);
    let count = 0;
    const isFailure = (info: RunInfo): boolean => {
      onRun(++count);
      if (info.verdict.passed) this.passes.push(runResultOf(info));
      return info.verdict.violations.length > 0;
    };
    this.result = searchScript(seeded, { isExported, anchors: this.stored.anchors(seeded) }, isFailure);
    return this.result.failing;
  }

  /**
   * Adds the open items that the search has ended to a result, since a results file lacks the search's runs.
   */
  creditTo<Result extends RunResult>(result: Result): Result {
    const { activity } = result;
    if (activity === undefined || this.passes.length === 0) return result;
    const ended = new Set([result, ...this.passes].flatMap((run) => run.activity?.ended ?? []));
    return { ...result, activity: { ...activity, ended: [...ended] } };
  }

  /** Returns a line for each search, which says what was tried. */
  describe(): string[] {
    const { waits, stalls } = this.result ?? {};
    const outcome = this.passes.some(hasKnownFailure) ? 'which had only known failures' : 'and none failed';
    const skipped = waits?.hasSkipped === true ? ', then once without waiting' : '';
    return [
      ...(waits === undefined ? [] : [`${describeSearch(waits.search, waits.runs)}${skipped}`]),
      ...(stalls === undefined ? [] : [describeMissedStalls(stalls.missed, stalls.runs)]),
    ].map((tried) => `nemesis script: ${tried}, ${outcome}`);
  }
}
