/** The last step of a command that has printed a failure and written its report. */
import { dirname } from 'node:path';
import { ignoringErrors } from '../../sim/files/leftovers.ts';
import { writeRunFiles, type WrittenFiles } from '../../sim/files/run_files.ts';
import { wantsExperiments, withExperiments } from '../../sim/pool/experiments.ts';
import { causeRows } from '../../sim/report/command_lines.ts';
import { experimentLines } from '../../sim/report/explanation_text.ts';
import type { RunRequest } from '../../sim/run/run.ts';
import type { Replays } from '../../sim/search/replays.ts';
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
  /** The shrinker's runs, if it was shrunk. */
  readonly earlier?: Replays;
}

/**
 * Runs the experiments that apply and fit the budget, and rewrites the report. Unless the output is JSON, it
 * prints their results, and the command for the others. Returns the run with those results.
 */
export function addExperiments(
  { request, failing, file, written, earlier }: ReportedRun,
  { json }: { readonly json?: boolean | undefined },
): RunFile {
  const narrowed = wantsExperiments(file)
    ? withProgress('explain', 'experiments', () => withExperiments(request, failing, file, { earlier }))
    : undefined;
  const directory = written && dirname(written.trace);
  if (narrowed && directory !== null) ignoringErrors(() => writeRunFiles(directory, narrowed));
  const last = narrowed ?? file;
  if (json === true) return last;
  if (narrowed?.info.explanation) for (const line of experimentLines(narrowed.info.explanation)) print(line);
  if (directory !== null) for (const line of causeRows(last.info, directory)) print(line);
  return last;
}
