/**
 * Reads the results that `detcd view` serves, and decides how to open one of their runs. Results are as
 * untrusted as a trace. So the file that they name is loaded only if they were written in this very
 * directory and it is in the project, or if the user names it too.
 */
import { existsSync, realpathSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { UsageError } from '../../sim/base/usage_error.ts';
import { ignoringErrors } from '../../sim/files/leftovers.ts';
import { traceFileName } from '../../sim/files/run_files.ts';
import { stampOf } from '../../sim/files/run_records.ts';
import { isWithin } from '../../sim/load/fingerprint.ts';
import { parseTestPath } from '../../sim/load/test_file.ts';
import { readSuite } from '../../sim/report/results_page.ts';
import { campaignResults } from '../../sim/report/results_tally.ts';
import type { OpenRequest } from '../../sim/trace/queries/replay_requests.ts';
import type { Results } from '../../sim/trace/summary/results.ts';
import type { TraceFlags } from '../shared/flags.ts';
import { loader } from '../shared/run_selection.ts';
import { addressInProject, readSwarm } from '../shared/saved_run.ts';
import type { RepeatJob } from './replay_main.ts';
import { readResults, resultsFiles } from '../../sim/files/results_files.ts';
import { variablesToRepeat } from '../../sim/load/variables.ts';
import { checkoutOf } from '../../sim/services/etcd/checkout.ts';

/** The results in a directory or a file. */
export interface SavedResults {
  readonly path: string;
  readonly results: Results;
  /** Whether detcd wrote them where they are now. */
  readonly isOwn: boolean;
}

/** Reads a suite's directory, or else a campaign's results. Throws UsageError. */
export function readSavedResults(path: string): SavedResults {
  const suite = existsSync(join(path, 'results.jsonl')) ? undefined : readSuite(path);
  if (suite !== undefined) return { path, ...suite };
  const files = resultsFiles(path).map(readResults);
  const isOwn = files.every((file) =>
    file.sessions.every(({ stamp }) => stamp === stampOf(dirname(file.path))),
  );
  return { path, results: campaignResults(readSwarm(path, files)), isOwn };
}

/** Returns the directory of a run that was saved, or else the job that repeats it. Throws UsageError. */
export function findListedRun(
  { path, results, isOwn }: SavedResults,
  request: OpenRequest & { readonly digest: string },
  flags: TraceFlags,
): string | Omit<RepeatJob, 'directory'> {
  const { name = '', tally } = results.subjects[request.subject] ?? {};
  const run = tally?.listed[request.run];
  if (tally === undefined || run?.digest !== request.digest)
    throw new UsageError(`Other results have replaced those in ${path}. Reload the page.`);
  if (run.saved !== undefined && hasTraceWithin(join(path, run.saved), path)) return join(path, run.saved);
  const checkout = checkoutOf(run.options);
  if (checkout !== undefined && !isOwn && flags.etcd !== checkout) throw untrusted('--etcd', checkout);
  const { address = name, tolerated, env } = tally;
  const { file } = parseTestPath(address);
  const isNamed =
    flags.scenario !== undefined && resolve(parseTestPath(flags.scenario).file) === resolve(file);
  const isInProject = ignoringErrors(() => addressInProject(address)) !== undefined;
  if (loader.hasBuiltIn(address) || isNamed || (isOwn && isInProject)) {
    const variables = variablesToRepeat(`The swarm in ${path}`, { env, isTrusted: isOwn }, flags.env);
    return { address, run, variables, tolerated };
  }
  if (existsSync(file)) throw untrusted('--scenario', file);
  throw new UsageError(
    `${file}: no such file. Start \`detcd view\` in the directory in which the runs started.`,
  );
}

/** Whether a run's trace is inside a directory, after all symbolic links. */
function hasTraceWithin(run: string, directory: string): boolean {
  const trace = ignoringErrors(() => realpathSync(join(run, traceFileName)));
  return trace !== undefined && isWithin(trace, realpathSync(directory));
}

function untrusted(flag: string, path: string): UsageError {
  return new UsageError(
    `These results or ${path} come from outside this project, and repeating the run would execute that code. If you trust it, start \`detcd view\` with ${flag} ${path}.`,
  );
}
