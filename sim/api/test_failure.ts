/** Confirms, shrinks and explains the failing seed of a `simTest`, in the test's own thread. */
import { pathToFileURL } from 'node:url';
import { UsageError } from '../base/usage_error.ts';
import { type RunRequest, runScenario } from '../run/run.ts';
import { shrink, ShrinkError, type ShrinkOptions } from '../search/shrink.ts';
import type { RunFile } from '../trace/codec.ts';
import { findDivergence } from './confirm.ts';
import { describeShrinking, explained, explainedShrunk } from './explained_run.ts';
import { detailsBesides, formatExplanation } from './explanation_text.ts';
import { plural } from './format.ts';
import { writeRunFiles } from './run_files.ts';

/** `problem` explains why the seed has no valid verdict: it threw, or it is nondeterministic. */
export type CheckedRun =
  | { readonly file: RunFile; readonly problem: null }
  | { readonly file: RunFile | null; readonly problem: readonly string[] };

/** Under a debugger each seed runs only once, so that a breakpoint is hit only once. */
export const isDebugging = (): boolean => process.env['DETCD_INSPECT'] !== undefined;

/**
 * Returns a function that runs one seed of a test. The scenario's closures cannot be copied, so state may
 * leak through them from one run to the next. To detect that, the function runs the first seed twice. When a
 * later seed fails, it repeats both that seed and the first one. `onRun` gets the wall time of the runs.
 */
export function checkedRunner(onRun: (wallMs: number) => void): (request: RunRequest) => CheckedRun {
  let first: readonly [RunRequest, RunFile] | undefined;
  const timed = <Result>(run: () => Result): Result => {
    const startMs = performance.now();
    const result = run();
    onRun(performance.now() - startMs);
    return result;
  };
  return (request) => {
    try {
      const file = timed(() => runScenario(request));
      if (isDebugging() || (first !== undefined && file.info.verdict.passed)) return { file, problem: null };
      const repeat = (): string[] | null => findDivergence(request, file);
      // A failure is repeated in a new thread, so its time says nothing about later runs.
      const problem =
        (file.info.verdict.passed ? timed(repeat) : repeat()) ??
        (first === undefined ? null : findDivergence(...first));
      first ??= [request, file];
      return problem === null ? { file, problem: null } : { file, problem };
    } catch (error) {
      if (error instanceof UsageError) return { file: null, problem: [error.message] };
      const stack = error instanceof Error ? (error.stack ?? error.message) : String(error);
      return { file: null, problem: ['the run threw', ...stack.split('\n')] };
    }
  };
}

/** Shrinks a failing run and writes its timeline. Returns the report, headline first. */
export function explainFailure(
  request: RunRequest,
  file: RunFile,
  options: ShrinkOptions,
  test: string,
  directory: string,
): string[] {
  const {
    violations: [violation],
    checks,
  } = file.info.verdict;
  if (violation === undefined) {
    const inconclusive = checks.filter(({ status }) => status === 'violated' || status === 'unknown');
    return [
      ...inconclusive.map(({ id, status, detail }) => `${id}: ${status} ${detail?.message ?? ''}`),
      writeTimeline(file, directory),
    ];
  }
  const shrunk = isDebugging() ? { file, lines: [] } : shrinkFailure(request, file, options, test);
  // The message describes the run that the report shows.
  const { explanation, verdict } = shrunk.file.info;
  const shown = verdict.violations[0] ?? violation;
  const { id, message, location } = shown;
  return [
    `${id}${location === undefined ? '' : ` (${location.file}:${location.line})`}: ${message}`,
    ...detailsBesides(shown, explanation),
    '',
    ...(explanation === undefined ? [] : formatExplanation(explanation)),
    ...shrunk.lines,
    writeTimeline(shrunk.file, directory),
  ];
}

function shrinkFailure(
  request: RunRequest,
  original: RunFile,
  options: ShrinkOptions,
  test: string,
): { file: RunFile; lines: string[] } {
  try {
    const shrunk = shrink(request, { ...options, original });
    const file = explainedShrunk(request, shrunk, { test });
    const lines = describeShrinking(file.info, shrunk);
    if (!shrunk.exhausted)
      lines.push(
        `Shrinking stopped after ${plural(options.attempts, 'attempt')}. More \`shrinkAttempts\` may shrink it further.`,
      );
    return { file, lines };
  } catch (error) {
    // The violation matters more than what went wrong with a smaller run.
    if (!(error instanceof ShrinkError || error instanceof UsageError)) throw error;
    return {
      file: explained(request, original, { test }),
      lines: [`It could not be shrunk: ${error.message}`],
    };
  }
}

function writeTimeline(file: RunFile, directory: string): string {
  const { trace, report } = writeRunFiles(directory, file);
  return `report: ${pathToFileURL(report ?? trace).href}`;
}
