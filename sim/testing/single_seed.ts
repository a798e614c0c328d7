/** A test under DETCD_SEED: the output and the report of its one run, or that run under a debugger. */
import { readdirSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { printOut, printUnbuffered } from '../../core/host/printing.ts';
import { UsageError } from '../base/usage_error.ts';
import { ignoringErrors } from '../files/leftovers.ts';
import { recordPass } from '../files/passed_runs.ts';
import {
  claimDirectory,
  readRunFile,
  runFileNames,
  traceFileName,
  writeRunFiles,
} from '../files/run_files.ts';
import { readScenario, recordScenario } from '../files/run_records.ts';
import type { LoadedRequest } from '../load/loader.ts';
import { recordedRequest } from '../load/recorded_run.ts';
import type { FailedSeed } from '../pool/local_runner.ts';
import { detailed, redacted } from '../report/explained_run.ts';
import { formatViolation } from '../report/format.ts';
import { formatOutput, programOutputOf } from '../report/program_output.ts';
import { formatFooter } from '../report/summary_text.ts';
import { baselineOf, type RunRequest, runScenario } from '../run/run.ts';
import { asRecorded, withVacuityCheck } from '../run/verdict/verdict.ts';
import { withDebugger } from '../runtimes/node/session.ts';
import type { RunFile } from '../trace/codec.ts';
import { matchReplay } from '../trace/replay_match.ts';
import { withOutput } from '../pool/seed_console.ts';

/**
 * Prints the programs' output, and writes the report of a run that has not failed. `failureDirectory` is the
 * preferred one for the seed's failure, whose files a pass must not replace.
 */
export function reportSingleSeed(request: LoadedRequest, file: RunFile, failureDirectory: string): void {
  const { passed, violations } = file.info.verdict;
  printProgramOutput(redacted(request, file), violations.length > 0 ? ', before shrinking' : '');
  if (!passed) return;
  const { address = request.scenario.name } = request.scenario.origin;
  try {
    const directory = claimDirectory(`${failureDirectory}-passed`, [address]);
    const written = writeRunFiles(directory, detailed(request, withVacuityCheck(file)));
    recordScenario(directory, address);
    recordPass(directory, runFileNames);
    printOut(`${formatFooter(null, written).join('')}\n`);
  } catch (error) {
    // A read-only checkout must not change the verdict.
    if (!(error instanceof UsageError)) throw error;
    printOut(`no report: ${error.message}\n`);
  }
}

function printProgramOutput(file: RunFile, remark = ''): void {
  const { scenario, seed } = file.info;
  const output = formatOutput(programOutputOf(file));
  if (output !== '') printOut(`Output of ${scenario} seed ${seed}${remark}:\n${output}`);
}

/**
 * Runs the seed's newest saved run under a debugger, or else the failure that `findFailure` finds, or else
 * the seed itself. Writes no file. Returns the reason why the test does not pass, if there is one.
 */
export function debugSingleSeed(
  seeded: LoadedRequest,
  failureDirectory: string,
  findFailure: () => FailedSeed | undefined,
): string | undefined {
  const { scenario, seed, etcd } = seeded;
  const path = newestTrace(failureDirectory, scenario.origin.address ?? scenario.name);
  if (path === undefined) {
    printUnbuffered(`Seed ${seed} has no saved run, so the debugger gets it without shrinking.\n`);
    return problemOf(withVacuityCheck(debug(findFailure()?.request ?? seeded)));
  }
  printUnbuffered(`Debugging ${path}\n`);
  const recorded = readRunFile(path);
  const replayed = asRecorded(recorded, debug({ ...recordedRequest(recorded.info, etcd), scenario }));
  if (matchReplay(recorded, replayed) !== 'diverged') return problemOf(replayed);
  return `the debugger's run diverged from ${path}. Run the seed without DETCD_INSPECT to save a new one.`;
}

function debug(request: RunRequest): RunFile {
  // No breakpoint must stop in the baseline.
  baselineOf(request);
  const file = withDebugger('start', () => runScenario(withOutput(request)));
  const shown = redacted(request, file);
  printProgramOutput(shown);
  return shown;
}

function problemOf({ info: { verdict } }: RunFile): string | undefined {
  if (verdict.passed) return undefined;
  return verdict.violations.map(formatViolation)[0] ?? 'a check was inconclusive';
}

/** Tests of the same name have numbered directories. A run that was copied from CI has no known address. */
function newestTrace(failureDirectory: string, address: string): string | undefined {
  const parent = dirname(failureDirectory);
  const traces = (ignoringErrors(() => readdirSync(parent)) ?? [])
    .filter((name) => name.replace(/(?:-passed)?(?:\.\d+)?$/, '') === basename(failureDirectory))
    .filter((name) => resolve(readScenario(join(parent, name)) ?? address) === resolve(address))
    .map((name) => join(parent, name, traceFileName))
    .flatMap((path) => ignoringErrors(() => ({ path, writtenMs: statSync(path).mtimeMs })) ?? []);
  return traces.sort((a, b) => b.writtenMs - a.writtenMs)[0]?.path;
}
