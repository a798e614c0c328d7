/** The last step of a command that has printed a failure and written its report. */
import { dirname } from 'node:path';
import { ignoringErrors } from '../../sim/files/leftovers.ts';
import { writeRunFiles, type WrittenFiles } from '../../sim/files/run_files.ts';
import { wantsExperiments, withExperiments } from '../../sim/pool/experiments.ts';
import { experimentLines } from '../../sim/report/explanation_text.ts';
import type { RunRequest } from '../../sim/run/run.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import { print } from './command.ts';
import { withProgress } from './step_progress.ts';

/** A run that a command has reported. */
export interface ReportedRun {
  readonly request: RunRequest;
  /** The run before its explanation and its redaction. */
  readonly failing: RunFile;
  readonly file: RunFile;
  readonly written: WrittenFiles | null;
}

/**
 * Runs the experiments that apply, rewrites the report, and prints their results unless the output is JSON.
 * Returns the run with those results.
 */
export function addExperiments(
  { request, failing, file, written }: ReportedRun,
  { json }: { readonly json?: boolean | undefined },
): RunFile {
  if (!wantsExperiments(file)) return file;
  const narrowed = withProgress('explain', 'experiments', () => withExperiments(request, failing, file));
  if (narrowed?.info.explanation === undefined) return file;
  if (written !== null) ignoringErrors(() => writeRunFiles(dirname(written.trace), narrowed));
  if (json !== true) for (const line of experimentLines(narrowed.info.explanation)) print(line);
  return narrowed;
}
