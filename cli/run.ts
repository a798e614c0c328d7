/**
 * `detcd run`, and what every command does that runs a scenario once: run with a progress line, write the files, print the verdict.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { writeJsonLines } from '../sim/services/etcd/checkers/history/json_lines.ts';
import { etcdHistoryOf } from '../sim/services/etcd/call_history.ts';
import { openRun, type RunRequest } from '../sim/services/etcd/run.ts';
import type { RunFile } from '../sim/trace/codec.ts';
import { isOwnSystem, runScenario } from '../scenarios/any_run.ts';
import {
  type Command,
  flagText,
  onePositional,
  type Parsed,
  parseFlags,
  print,
  printJson,
} from './command.ts';
import { grouped, Progress, styleFor } from '../sim/api/format.ts';
import { exitCodes, failureReason, UsageError } from '../sim/api/errors.ts';
import { report, reproducingLine } from './report.ts';
import { writeRunFiles, type WrittenFiles } from '../sim/api/run_files.ts';
import { runChoice, runFlags, scenarioChosen } from './which_run.ts';

/** Flags of every command that runs a scenario: where its files go. */
export const outputFlags = {
  out: { type: 'string' },
  'no-out': { type: 'boolean' },
  history: { type: 'string' },
} as const;

export const outputHelp = `  --no-out          write no files
  --history FILE    write what the clients saw as JSON lines, for \`detcd check\` and other checkers
  --json            print the result as JSON
  --help            show this text`;

export const run: Command = {
  help: `usage: detcd run SCENARIO [options]

Runs one scenario from a seed, checks every guarantee, and writes the trace and a timeline page. SCENARIO is a name (\`detcd list\`) or
a file of your own, such as ./my-scenario.ts, whose default export is a Scenario (docs/SWARM.md).

  --seed N          which run: the same seed gives the same run, byte for byte (default 1)
  --members N       cluster size, 1 to 51 (default: the scenario's)
  --clients N       clients, 1 to 200 (default: the scenario's)
  --duration T      virtual time under load, such as 30s or 10m (default: the scenario's)
  --bug ID[,ID]     switch a planted bug on; the checkers should find it
  --out DIR         folder for trace.detcd and timeline.html (default runs/SCENARIO-SEED)
${outputHelp}

exit codes: 0 every guarantee held, 1 a violation was found, 2 a mistake on the command line`,
  run(args) {
    const parsed = parseFlags('run', args, { ...runFlags, ...outputFlags });
    const scenario = onePositional('run', parsed, 'the name of a scenario');
    const request = { ...scenarioChosen(scenario), ...runChoice(parsed) };
    return finishRun(request, parsed, { scenario, folder: [], imported: [], json: {} });
  },
};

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
export function finishRun(request: RunRequest, parsed: Parsed, words: RunWords): number {
  const json = parsed.values['json'] === true;
  const { file, wallMs } = execute(request, !json);
  const { scenario, seed, options, verdict } = file.info;
  const folder = [...words.folder, scenario, seed, ...options.bugs].join('-');
  const directory = flagText(parsed, 'out') ?? join('runs', folder);
  const written = parsed.values['no-out'] === true ? null : writeRunFiles(directory, file);
  const history = flagText(parsed, 'history');
  if (history !== undefined) writeHistory(history, request);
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
  if (isOwnSystem(request.scenario))
    throw new UsageError('--history: is for runs of etcd; a system of your own is judged by its own model.');
  const again = openRun(request);
  again.finish();
  const { fastestPpm: fastPpm, slowestPpm: slowPpm } = again.cluster.interventions.clocks;
  const history = { ...etcdHistoryOf(again.cluster.history), clocks: { fastPpm, slowPpm } };
  try {
    writeFileSync(path, writeJsonLines(history));
  } catch (error) {
    throw new UsageError(`--history ${path}: can't write there: ${failureReason(error)}`);
  }
}
