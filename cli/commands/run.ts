/**
 * `detcd run`, and what every command does that runs a scenario once: run with a progress line, write the files, print the verdict.
 */
import { writeFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { writeJsonLines } from '../../sim/services/etcd/checkers/history/json_lines.ts';
import { etcdHistoryOf } from '../../sim/services/etcd/call_history.ts';
import { openRun, type RunRequest, runScenario } from '../../sim/run/run.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import { Option } from 'commander';
import { type CliCommand, print, printJson } from '../shared/command.ts';
import { type OutputFlags, outputOptions, type RunFlags, runOptions, saveRun } from '../shared/flags.ts';
import { scenarioRequest } from '../shared/which_run.ts';
import { grouped, Progress, styleFor } from '../../sim/api/format.ts';
import { exitCodes, failureReason } from '../../sim/api/errors.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { report } from '../shared/run_report.ts';
import { reproducingLine } from '../../sim/api/command_lines.ts';
import type { WrittenFiles } from '../../sim/api/run_files.ts';
import { findCluster } from '../../sim/services/etcd/service.ts';

/** The flags of a command that runs a scenario once. */
export interface SingleRunFlags extends RunFlags, OutputFlags {
  readonly history?: string;
}

/** `--history`, for `writeHistory`. */
export function historyOption(): Option {
  return new Option(
    '--history <FILE>',
    "write etcd's history as JSON lines, for `detcd check` and other checkers",
  );
}

/** Defines `detcd run`. */
export function defineRun(command: CliCommand): void {
  command
    .explain(
      `Runs one scenario from a seed, checks every guarantee, and writes the trace and a timeline page.
      SCENARIO is a name (\`detcd list\`) or a file of your own, such as ./my-scenario.ts, whose default
      export is a Scenario (docs/how-to/swarm.md).`,
    )
    .argument('<SCENARIO>')
    .addOptions([...runOptions(), ...outputOptions('SCENARIO-SEED'), historyOption()])
    .json()
    .exitCodes('0 every guarantee held, 1 a violation was found, 2 a mistake on the command line')
    .runs((scenario: string, flags: SingleRunFlags) =>
      finishRun(scenarioRequest(scenario, flags), flags, { scenario, folder: [], imported: [], json: {} }),
    );
}

interface RunWords {
  /** Begins the name of the folder that is written to unless `--out` says another. */
  readonly folder: readonly string[];
  /** The directories that were imported, as the person named them. */
  readonly imported: readonly string[];
  /** The scenario, as the person named it. */
  readonly scenario: string;
  /** More for `--json`. */
  readonly json: object;
}

/** Runs, writes the files, and prints the verdict. Returns the exit code. */
export function finishRun(request: RunRequest, flags: SingleRunFlags, words: RunWords): number {
  const json = flags.json === true;
  const { file, wallMs } = execute(request, !json);
  const { scenario, seed, options, verdict } = file.info;
  const written = saveRun(file, flags, [...words.folder, scenario, seed, ...options.bugs]);
  if (flags.history !== undefined) writeHistory(flags.history, request);
  const reproduce = reproducingLine(file.info, words);
  if (json) printJson({ ...words.json, ...file.info, wallMs: Math.round(wallMs), files: written, reproduce });
  else printReport(file, wallMs, written, reproduce);
  return verdict.passed ? exitCodes.passed : exitCodes.violation;
}

function printReport(
  { info }: RunFile,
  wallMs: number,
  written: WrittenFiles | null,
  reproduce: string,
): void {
  const style = styleFor(process.stdout);
  print(report(info, style));
  const speed = Math.round(info.summary.virtualNs / 1e6 / wallMs);
  print('');
  print(`  took        ${grouped(Math.round(wallMs))} ms, ${grouped(speed)} times real time`);
  if (written !== null) {
    print(`  trace       ${written.trace}`);
    if (written.timeline === null)
      print('  timeline    not written: build the page first with `npm run build`');
    else print(`  timeline    ${pathToFileURL(written.timeline).href}`);
  }
  print(`  again       ${reproduce}`);
}

interface Executed {
  readonly file: RunFile;
  readonly wallMs: number;
}

/** Runs with progress on the terminal and takes the time. */
export function execute(request: RunRequest, showProgress: boolean): Executed {
  const progress = new Progress(request.scenario.name, showProgress);
  const startMs = performance.now();
  const file = runScenario(request, (nowNs, endNs) => progress.update(nowNs, endNs));
  progress.clear();
  return { file, wallMs: performance.now() - startMs };
}

/** Writes what the clients of a run saw as JSON lines. Runs it again: the same request has the same history. */
export function writeHistory(path: string, request: RunRequest): void {
  const again = openRun(request);
  const cluster = findCluster(again);
  if (cluster === null) {
    again.dispose();
    throw new UsageError(
      `--history: writes etcd's history, and ${request.scenario.name} has no etcd(): remove the flag.`,
    );
  }
  again.finish();
  again.dispose();
  const { fastestPpm: fastPpm, slowestPpm: slowPpm } = again.injector.clocks;
  const history = { ...etcdHistoryOf(cluster.history), clocks: { fastPpm, slowPpm } };
  try {
    writeFileSync(path, writeJsonLines(history));
  } catch (error) {
    throw new UsageError(`--history ${path}: can't write there: ${failureReason(error)}`);
  }
}
