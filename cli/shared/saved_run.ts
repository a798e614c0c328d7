/** Finds and reads what the argument RUN or SWARM names. RUN defaults to the last failure. */
import { existsSync, realpathSync, statSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { printError } from '../../core/host/printing.ts';
import { directoryOfPattern, parseGoAddress } from '../../sim/runtimes/go/address.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { readLastFailure, readScenario } from '../../sim/files/run_records.ts';
import { ignoringErrors } from '../../sim/files/leftovers.ts';
import { readOpened } from '../../sim/files/opened_file.ts';
import { readResults, resultsFiles } from '../../sim/files/results_files.ts';
import { readRunFile, traceAt, traceFileName } from '../../sim/files/run_files.ts';
import { isWithin } from '../../sim/load/fingerprint.ts';
import { parseTestPath } from '../../sim/load/test_file.ts';
import { type CampaignResults, collect } from '../../sim/report/swarm_report.ts';
import type { RunFile } from '../../sim/trace/codec.ts';

/** The description of the argument RUN. */
export const runHelp = "a run's directory or trace (default: the last failure)";

/** A run that was read from its trace. */
export interface SavedRun {
  /** The path of the trace. */
  readonly path: string;
  readonly file: RunFile;
  /** The scenario's file or test. It is known only if the run was saved from this project. */
  readonly scenario: string | undefined;
}

/** A command starts again once a test file with a top-level await has loaded. */
let announced: string | undefined;

/** Reads a run from its directory or trace. Without a name, reads the last failure. Throws UsageError. */
export function readRun(name: string | undefined): SavedRun {
  const path = name === undefined ? traceOfLastFailure() : traceAt(name);
  const file = readRunFile(path);
  const hasFailed = file.info.verdict.violations.length > 0;
  if (name === undefined && !hasFailed)
    throw new UsageError(
      `${path} was the last failure, but a run without a violation has replaced it. Name a run's directory.`,
    );
  if (name === undefined && path !== announced) printError(`Using the last failure: ${(announced = path)}\n`);
  const scenario =
    file.info.options.source && ignoringErrors(() => addressInProject(readScenario(dirname(path))));
  return { path, file, scenario };
}

function traceOfLastFailure(): string {
  const directory = readLastFailure();
  if (directory === undefined)
    throw new UsageError("No failure was saved in this directory yet. Name a run's directory or trace.");
  const path = join(directory, traceFileName);
  if (existsSync(path)) return path;
  throw new UsageError(`${path} was the last failure, but it has been deleted. Name a run's directory.`);
}

/** Returns a recorded scenario's address. The user has to name one that is outside the working directory. */
export function addressInProject(scenario: string | undefined): string | undefined {
  if (scenario === undefined) return undefined;
  const file = directoryOfPattern(parseTestPath(parseGoAddress(scenario).pattern).file);
  const [project, real] = [realpathSync('.'), realpathSync(file)];
  const path = real === project ? '.' : `./${relative(project, real)}`;
  return isWithin(real, project) ? path + scenario.slice(file.length) : undefined;
}

/** Whether `path` is a swarm's results file, or a directory that is not a run's. */
export function namesSwarm(path: string): boolean {
  const stats = ignoringErrors(() => statSync(path));
  if (stats?.isDirectory() === true) return !existsSync(join(path, traceFileName));
  // A pipe can be read only once.
  if (stats?.isFile() !== true) return false;
  return readOpened(path, (bytes) => bytes.subarray(0, bytes.indexOf('\n')).includes('"detcd swarm"'));
}

/** Reads a results file, or merges all those below a directory. Throws UsageError. */
export function readSwarm(path: string, files = resultsFiles(path).map(readResults)): CampaignResults {
  return collect(files, { allShards: statSync(path).isDirectory() });
}
