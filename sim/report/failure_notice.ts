/**
 * Reports a failure as soon as it is known, before the slow work of shrinking and explaining it:
 *
 *     FAILED  billing seed 11: scenario/check: invoice 2 occurred twice (billing.test.ts:15)
 *       reproduce: DETCD_SEED=11 npx vitest run billing.test.ts -t 'an invoice is charged once'
 *       trace: runs/billing.test.ts/an-invoice-is-charged-once-11/trace.detcd
 *
 * That work blocks the thread, so no handler of SIGINT could run. Instead the notice names the trace in
 * advance, and each better run replaces it atomically. The notice goes to stderr, like progress, so stdout
 * has only the final report.
 */
import { dirname } from 'node:path';
import { printable } from '../../core/base/bytes.ts';
import { printUnbuffered, shellQuote } from '../../core/host/printing.ts';
import { UsageError } from '../base/usage_error.ts';
import { writeTrace } from '../files/run_files.ts';
import type { RunRequest } from '../run/run.ts';
import type { RunFile } from '../trace/codec.ts';
import { explained, redacted, type ReportedRunOptions } from './explained_run.ts';
import { detailsBesides, formatExplanation } from './explanation_text.ts';
import { formatViolation } from './format.ts';
import { headlineLines } from './violation_text.ts';
import { recordLastFailure } from '../files/run_records.ts';

export interface NoticeOptions {
  /** Returns the directory for the trace, or null to write none. It may throw UsageError. */
  readonly directory: () => string | null;
  /** Returns the command that reproduces the run, if there is one. `trace` is null if none was written. */
  readonly reproduce: (trace: string | null) => string | null;
  /** Whether the shrinker is going to replace the trace (default false). */
  readonly isShrunk?: boolean;
  /** Whether the caller prints the violation next, so that the notice need not (default false). */
  readonly isStatedNext?: boolean;
}

/**
 * If a run has a violation, writes its trace, records it as the last failure, and prints the violation. All
 * output is redacted. Returns the command that it printed, or null.
 */
export function reportAtOnce(
  request: Pick<RunRequest, 'scenario'>,
  original: RunFile,
  { directory, reproduce, isShrunk = false, isStatedNext = false }: NoticeOptions,
): string | null {
  if (original.info.verdict.violations.length === 0) return null;
  const file = redacted(request, original);
  const { scenario, seed, verdict } = file.info;
  const [violation] = verdict.violations;
  if (violation === undefined) return null;
  const trace = tryWriting(directory, file);
  if (trace !== null) recordLastFailure(dirname(trace), request.scenario);
  const command = reproduce(trace);
  // An assertion's message has several lines, which the final report shows.
  const [message = ''] = violation.message.split('\n');
  const [headline = formatViolation({ ...violation, message })] = headlineLines(
    violation,
    verdict.violations,
  );
  const lines = [
    isStatedNext
      ? 'The run fails. If you stop its explanation with Ctrl+C, you still have:'
      : `FAILED  ${scenario} seed ${seed}: ${headline}`,
    ...(command === null ? [] : [`  reproduce: ${command}`]),
    ...(trace === null ? [] : [`  trace: ${trace}`]),
    ...(trace !== null && isShrunk
      ? [`  Shrinking now. After Ctrl+C, open the smallest run so far: npx detcd view ${shellQuote(trace)}`]
      : []),
  ];
  printUnbuffered(lines.map((line) => `${printable(line)}\n`).join(''));
  return command;
}

/**
 * Prints the steps of a failing run before it is shrunk, and returns it with them. That takes one recording.
 */
export function printStepsAtOnce(
  request: RunRequest,
  original: RunFile,
  options: ReportedRunOptions,
): RunFile {
  const file = explained(request, original, { ...options, replays: 0 });
  const { explanation } = file.info;
  if (explanation === undefined) return file;
  const details = detailsBesides(explanation.violation, explanation);
  const lines = ['Before shrinking:', ...details, ...formatExplanation(explanation)];
  printUnbuffered(`${lines.map((line) => `  ${line}\n`).join('')}\n`);
  return file;
}

/** A directory that cannot be written must not hide the violation. The final write reports that error. */
function tryWriting(directory: NoticeOptions['directory'], file: RunFile): string | null {
  try {
    const path = directory();
    return path === null ? null : writeTrace(path, file);
  } catch (error) {
    if (error instanceof UsageError) return null;
    throw error;
  }
}
