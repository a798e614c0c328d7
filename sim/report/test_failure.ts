/** Saves the failing seed of a test at once, then shrinks and explains it, and writes its report. */
import { shellQuote } from '../../core/host/printing.ts';
import { UsageError } from '../base/usage_error.ts';
import type { ExplainOptions } from '../explain/explain.ts';
import { writeRunFiles, type WrittenFiles } from '../files/run_files.ts';
import type { RunRequest } from '../run/run.ts';
import { Replays } from '../search/replays.ts';
import { shrink, ShrinkError, type ShrinkOptions, type ShrinkResult } from '../search/shrink/shrink.ts';
import type { RunFile } from '../trace/codec.ts';
import { causeRows, showCommand } from './command_lines.ts';
import { explained, explainedShrunk, redacted } from './explained_run.ts';
import { saveAtOnce } from './failure_notice.ts';
import { formatRow, wrappedRow } from './format.ts';
import { redactorOf } from './redaction.ts';
import { formatFooter, formatSummary, shortPath, type SummaryText } from './summary_text.ts';

export interface FailureOptions {
  /** The directory for the trace and the report. */
  readonly directory: string;
  /** The command that reproduces the failure. */
  readonly reproduce: string;
  /** The command that shrinks it further (default: `detcd shrink` of the directory). */
  readonly shrinkFurther?: string;
  /** Null to explain the run as it is. */
  readonly shrinking: ShrinkOptions | null;
  readonly explaining: ExplainOptions;
}

/** The summary of a test's failing or inconclusive seed. */
export interface ReportedFailure extends SummaryText {
  /** The run that the summary states. */
  readonly file: RunFile;
  /** That run before its explanation and its redaction. */
  readonly failing: RunFile;
  readonly written: WrittenFiles;
  /** Absent if the run could not be shrunk. */
  readonly shrunk?: ShrinkResult;
  /** The rows with the commands and the report, which follow `body` and any rows of the caller. */
  readonly footer: readonly string[];
  /** Writes the report and the summary again, from `file` with another explanation. */
  restate(file: RunFile): ReportedFailure;
}

/** Shrinks a run that has not passed, and writes its report. Throws UsageError if it cannot be written. */
export function reportFailure(request: RunRequest, run: RunFile, options: FailureOptions): ReportedFailure {
  const { directory, reproduce } = options;
  saveAtOnce(request, run, () => directory);
  const { rows, ...result }: ShrunkFailure =
    run.info.verdict.violations.length === 0
      ? { file: redacted(request, run), rows: [] }
      : shrinkFailure(request, run, options);
  // The shrunk run may end before it meets all obstacles.
  const { obstacles } = redacted(request, run).info;
  const restate = (file: RunFile): ReportedFailure => {
    const summary = formatSummary({ ...file.info, ...(obstacles && { obstacles }) }, false, file.trace);
    const written = writeRunFiles(directory, file);
    const debug = formatRow('debug', showCommand(shortPath(directory)));
    const footer = [
      ...rows,
      ...causeRows(file.info, shortPath(directory)),
      debug,
      ...formatFooter(reproduce, written),
    ];
    return { ...result, ...summary, file, failing: result.shrunk?.file ?? run, written, footer, restate };
  };
  return restate(result.file);
}

interface ShrunkFailure extends Pick<ReportedFailure, 'file' | 'shrunk'> {
  readonly rows: readonly string[];
}

function shrinkFailure(
  request: RunRequest,
  original: RunFile,
  { directory, reproduce, shrinking, explaining, shrinkFurther }: FailureOptions,
): ShrunkFailure {
  const explainOriginal = (): RunFile => explained(request, original, { ...explaining, reproduce });
  if (shrinking === null) return { file: explainOriginal(), rows: [] };
  try {
    const shrunk = shrink(request, {
      ...shrinking,
      replays: shrinking.replays ?? new Replays(request, original),
      isExplained: true,
      onShrunk: (best) => writeRunFiles(directory, redacted(request, best)),
    });
    const file = explainedShrunk(request, shrunk, { ...explaining, reproduce });
    const mayHaveSimplerInput = !shrunk.exhausted && file.info.input !== undefined;
    const command = shrinkFurther ?? `npx detcd shrink ${shellQuote(shortPath(directory))}`;
    const rows = !shrunk.areFaultsMinimal || mayHaveSimplerInput ? [formatRow('shrink', command)] : [];
    return { file, shrunk, rows };
  } catch (error) {
    // The violation matters more than what went wrong with a smaller run.
    if (!(error instanceof ShrinkError || error instanceof UsageError)) throw error;
    return {
      file: explainOriginal(),
      rows: wrappedRow('not shrunk', redactorOf(request.scenario, original)(error.message)),
    };
  }
}
