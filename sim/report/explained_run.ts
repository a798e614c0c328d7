/** Explains a failing run for its report, with excerpts from the user's files and without credentials. */
import { dirname, sep } from 'node:path';
import type { Capture } from '../explain/action.ts';
import { explainRun, type ExplainOptions, withDetail } from '../explain/explain.ts';
import type { RunRequest } from '../run/run.ts';
import { readProjectFile } from '../host/project_paths.ts';
import { originOf } from '../run/scenario/origin.ts';
import type { ShrinkResult } from '../search/shrink/shrink.ts';
import { groupsOf } from '../search/shrink/shrink_faults.ts';
import type { RunFile } from '../trace/codec.ts';
import { withoutCredentials } from '../files/run_files.ts';
import { quotesProgram, settingsOf } from './redaction.ts';

/** Options of `explained`. */
export interface ReportedRunOptions extends ExplainOptions {
  /** The command that reproduces the run, for its report (default: none). */
  readonly reproduce?: string | null;
}

/**
 * Returns the run without credentials, and with its explanation if it has a violation. The experiments come
 * after the report: see sim/pool/experiments.ts.
 */
export function explained(request: RunRequest, file: RunFile, options: ReportedRunOptions = {}): RunFile {
  // Writing a trace redacts it too, but without the scenario's settings.
  if (!quotesProgram(file.info) && settingsOf(request.scenario).length === 0) return file;
  if (file.info.verdict.violations.length === 0) return redacted(request, file);
  const { info, ...rest } = explainRun(request, file, { readSource: readProjectFile, ...options });
  // A report may be shared, so it must not reveal where the project is.
  const reproduce = options.reproduce?.replaceAll(projectPrefix(), '');
  const explanation = info.explanation && {
    ...info.explanation,
    ...(reproduce !== undefined && { reproduce }),
  };
  return redacted(request, { ...rest, info: { ...info, ...(explanation && { explanation }) } });
}

/**
 * Returns the request with a recorder, if that saves `detailed` a replay. That is so if only etcd and scripts
 * run. A program's source lines cost too much to take in a run that may fail, and be replayed anyway.
 */
export function withRecorderIfCheap(request: RunRequest): RunRequest {
  const { scenario } = request;
  const isEtcdAlone =
    typeof scenario.workload !== 'object' &&
    Object.values(scenario.machines).every(({ kind }) => kind === 'etcd');
  return isEtcdAlone && originOf(scenario)?.source !== undefined
    ? { ...request, capture: 'messages' }
    : request;
}

/**
 * Like `explained`, but a run of the user's code gets its source lines and bodies even if it passes.
 * `capture` is what the recorder of `withRecorderIfCheap` has kept (default: the run is replayed).
 */
export function detailed(
  request: RunRequest,
  file: RunFile,
  options: ReportedRunOptions = {},
  capture?: Capture,
): RunFile {
  const { verdict, options: recorded } = file.info;
  if (verdict.violations.length > 0 || recorded.source === undefined)
    return explained(request, file, options);
  return redacted(request, withDetail(request, file, readProjectFile, capture));
}

/** The working directory with a final separator, or '' if that is the root, which every path starts with. */
function projectPrefix(): string {
  const directory = process.cwd();
  return dirname(directory) === directory ? '' : directory + sep;
}

/** Returns the run without credentials, including those in the settings of its programs. */
export function redacted({ scenario }: Pick<RunRequest, 'scenario'>, file: RunFile): RunFile {
  return withoutCredentials(file, settingsOf(scenario));
}

/** Like `explained`, for the result of shrinking the run of `request`. */
export function explainedShrunk(
  request: RunRequest,
  shrunk: ShrinkResult,
  options: ReportedRunOptions = {},
): RunFile {
  const faultsBefore = groupsOf({ file: shrunk.replays.original }, request).length;
  return explained(request, shrunk.file, {
    shrunk: { faultsBefore, isMinimal: shrunk.areFaultsMinimal && shrunk.abandoned === 0 },
    earlier: shrunk.replays,
    ...options,
  });
}
