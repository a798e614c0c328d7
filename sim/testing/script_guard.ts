/**
 * Keeps a test with a nemesis script guarding after the event that the script waits for is gone. It searches
 * once, after the first seed that passes (sim/search/stored/moved_script.ts).
 */
import type { RunRequest } from '../run/run.ts';
import { type RunResult, runResultOf } from '../run/verdict/verdict.ts';
import { type ScriptSearch, searchWithMovedWaits } from '../search/stored/moved_script.ts';
import { hasKnownFailure } from '../trace/known_failure.ts';
import { isExportedTest } from './exported_test.ts';
import { describeSearch, type FailureStore } from './stored_failures.ts';

/** The search of one test. */
export class ScriptGuard {
  /** The search's passing runs, which count for the test's verdict. */
  readonly passes: RunResult[] = [];
  private readonly fullName: string;
  private readonly testPath: string;
  private readonly stored: FailureStore;
  private hasSearched = false;
  private result: ScriptSearch | undefined;

  constructor(fullName: string, testPath: string, stored: FailureStore) {
    this.fullName = fullName;
    this.testPath = testPath;
    this.stored = stored;
  }

  get hasFailed(): boolean {
    return this.result?.failing !== undefined;
  }

  /** Returns the search's first run with a new violation. `onRun` gets the number of each finished run. */
  search(seeded: RunRequest, onRun: (number: number) => void): RunRequest | undefined {
    if (this.hasSearched || typeof seeded.scenario.nemesis !== 'function') return undefined;
    this.hasSearched = true;
    const isExported = isExportedTest(this.fullName, this.testPath);
    let count = 0;
    this.result = searchWithMovedWaits(
      seeded,
      { isExported, anchors: this.stored.anchors(seeded) },
      (info) => {
        onRun(++count);
        if (info.verdict.passed) this.passes.push(runResultOf(info));
        return info.verdict.violations.length > 0;
      },
    );
    return this.result?.failing;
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

  /** Returns the line that says what was tried, if there was a search. */
  describe(): string[] {
    if (this.result === undefined) return [];
    const outcome = this.passes.some(hasKnownFailure) ? 'which had only known failures' : 'and none failed';
    const { search, runs, hasSkippedWaits } = this.result;
    const skipped = hasSkippedWaits ? ', then once without waiting' : '';
    return [`nemesis script: ${describeSearch(search, runs)}${skipped}, ${outcome}`];
  }
}
