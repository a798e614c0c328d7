/**
 * `detcd run`, and the steps shared by all commands that run a scenario once: run it with a progress line,
 * print the verdict, and write the files.
 */
import { redactedHistory } from '../../sim/report/redacted_history.ts';
import { writeJsonLines } from '../../sim/services/etcd/checkers/history/json_lines.ts';
import { singleFaultOf } from '../../sim/base/seed.ts';
import { executeConfirmed, triesBriefRecovery } from '../../sim/run/phases/brief_recovery.ts';
import { runSeed } from '../../sim/search/seed_run.ts';
import { wholeHistoryOf } from '../../sim/services/etcd/cluster/history_checks.ts';
import { withVacuityCheck } from '../../sim/run/verdict/verdict.ts';
import { baselineOf, openRun, type RunRequest, runScenario, runToEnd } from '../../sim/run/run.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import { dirname } from 'node:path';
import { Option } from 'commander';
import { type CliCommand, print, printJson } from '../shared/command.ts';
import {
  directoryOfRun,
  knownFailuresOption,
  type OutputFlags,
  outputOptions,
  type RunFlags,
  runOptions,
  saveRun,
  type VerboseFlags,
  writeOutput,
} from '../shared/flags.ts';
import { addExperiments } from '../shared/experiments.ts';
import { prepareRuns, scenarioRequest, withGoArgs } from '../shared/run_selection.ts';
import { formatRow, seconds, styleFor } from '../../sim/report/format.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { formatFooter } from '../../sim/report/summary_text.ts';
import { formatRunReport, runJson } from '../shared/run_report.ts';
import { reproduceCommand, showCommand } from '../../sim/report/command_lines.ts';
import { examineRun, mayDiverge } from '../../sim/pool/confirm.ts';
import { runExitCode } from '../../sim/report/verdict.ts';
import { clusters } from '../../sim/services/etcd/cluster/instance.ts';
import { shellQuote } from '../../core/host/printing.ts';
import { recordLastFailure } from '../../sim/files/run_records.ts';
import type { Capture } from '../../sim/explain/action.ts';
import { detailed, explained, redacted, withRecorderIfCheap } from '../../sim/report/explained_run.ts';
import { redactedInfo, settingsOf } from '../../sim/report/redaction.ts';
import { saveAtOnce } from '../../sim/report/failure_notice.ts';
import { StepProgress, withExplainProgress, withProgress } from '../shared/step_progress.ts';
import { defaultSizes } from '../../sim/run/scenario/layout.ts';
import { wantsDebugger, withDebugger } from '../../sim/runtimes/node/session.ts';
import { programOutputOf } from '../../sim/report/program_output.ts';
import { withOutput } from '../../sim/pool/seed_console.ts';

/** The flags of a command that runs a scenario once. */
export interface SingleRunFlags extends RunFlags, OutputFlags, VerboseFlags {
  readonly history?: string;
}

/** Defines the `--history` flag, which `writeHistory` implements. */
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
      'Runs one scenario from a seed, checks every property, and writes a trace and an HTML report. SCENARIO is a name from `detcd list`, or a file such as ./my-scenario.ts whose default export is a Scenario (docs/how-to/swarm.md). The directory of a Go package runs its tests once, with the flags of go test after `--` (docs/how-to/find-flaky-go-tests.md).',
    )
    .argument('<SCENARIO>')
    .addOptions([...runOptions(), knownFailuresOption(), ...outputOptions('SCENARIO-SEED'), historyOption()])
    .verbose()
    .json()
    .exitCodes('0 PASSED, 1 FAILED, 2 usage error, 3 INCONCLUSIVE')
    .takesGoArgs()
    .runs((name: string, flags: SingleRunFlags) => {
      const scenario = withGoArgs(name, flags);
      const request = scenarioRequest(scenario, flags);
      const isGoTest = request.scenario.origin.isGoTest === true;
      return finishRun(request, flags, { scenario, folder: [], imported: [], json: {}, isGoTest });
    });
}

interface RunLabels {
  /** The first parts of the default output folder's name. */
  readonly folder: readonly string[];
  /** The imported data directories, as the user wrote them. */
  readonly imported: readonly string[];
  /** The scenario's name or path, as the user wrote it. */
  readonly scenario: string;
  /** Extra fields for the `--json` output. */
  readonly json: object;
  /** Go's own output explains such a run, so it is printed, and the run is not repeated (default false). */
  readonly isGoTest?: boolean;
}

/** Runs the scenario, prints the verdict, and writes the trace and report. Returns the exit code. */
export function finishRun(seeded: RunRequest, flags: SingleRunFlags, labels: RunLabels): number {
  // Only its runs show whether a single fault is reported in a short run or in a full one.
  const isSingleFault = singleFaultOf(seeded.seed) > 0;
  const planned = isSingleFault ? runSeed(seeded).request : seeded;
  if (wantsDebugger()) return debugRun(planned, flags);
  const json = flags.json === true;
  const { isGoTest = false } = labels;
  const onTestOutput = isGoTest && !json ? print : undefined;
  const first = isSingleFault ? planned : { ...seeded, hasBriefRecovery: triesBriefRecovery(seeded) };
  const timed = executeConfirmed(first, (each) =>
    execute(
      { ...(flags.out === false ? each : withRecorderIfCheap(each)), onTestOutput },
      !json && !isGoTest,
    ),
  );
  const { file: executed, wallMs, request } = timed;
  const { scenario, seed, options } = executed.info;
  const name = [...labels.folder, scenario, seed, ...options.bugs];
  const durationMs = isSingleFault ? (seeded.durationMs ?? seeded.scenario.durationMs) : options.durationMs;
  const reproduce = reproduceCommand(
    { scenario, seed, options: { ...options, durationMs } },
    defaultSizes(request.scenario),
    {
      ...labels,
      knownFailures: flags.knownFailures?.path,
    },
  );
  if (!isGoTest) saveAtOnce(request, executed, () => directoryOfRun(executed, flags, name, labels.scenario));
  const file = isGoTest
    ? redacted(request, withVacuityCheck(executed))
    : examine(request, timed, flags, reproduce);
  const { verbose } = flags;
  const footer = formatFooter(file.info.verdict.passed && verbose !== true ? null : reproduce, null);
  // The summary comes first, because writing the files can be slow, or can fail.
  if (!json) print(formatRunReport(file, { verbose, footer }, styleFor(process.stdout)));
  const written = saveRun(file, flags, name, labels.scenario);
  const hasFailed = file.info.verdict.violations.length > 0;
  if (isGoTest && hasFailed && written !== null) recordLastFailure(dirname(written.trace), request.scenario);
  if (flags.history !== undefined) writeHistory(flags.history, request, executed);
  const reported = { request, failing: executed, file, written };
  if (json)
    printJson({
      ...labels.json,
      ...runJson(addExperiments(reported, flags)),
      wallMs: Math.round(wallMs),
      files: written,
      reproduce,
    });
  else {
    // The programs' output would bury the verdict, so only the command for it is printed.
    const hasOutput = !file.info.verdict.passed || programOutputOf(file).length > 0;
    if (written !== null && hasFailed && mayShrink(file.info))
      print(formatRow('shrink', `npx detcd shrink ${shellQuote(dirname(written.trace))}`));
    if (written !== null && options.source !== undefined && hasOutput && !isGoTest)
      print(formatRow('debug', showCommand(dirname(written.trace))));
    if (flags.history !== undefined) print(formatRow('history', flags.history));
    for (const line of formatFooter(null, written)) print(line);
    addExperiments(reported, flags);
  }
  return runExitCode(file.info.verdict);
}

/** Whether a failing run has stalls, an input or several faults, of which it may need only a part. */
function mayShrink({ testStalls, input, explanation }: RunFile['info']): boolean {
  return (testStalls ?? input) !== undefined || (explanation?.faults.length ?? 0) > 1;
}

/** Adds what only replays show: nondeterminism, leaks, source lines, and the explanation of a failure. */
function examine(
  request: RunRequest,
  { file: executed, capture }: TimedRun,
  { out }: OutputFlags,
  reproduce: string,
): RunFile {
  const isRepeated = mayDiverge(request.scenario);
  const { file, divergence } = withProgress(
    'check',
    isRepeated ? 'repeating the run' : 'looking for leaks',
    () => examineRun(request, executed, { isRepeated }),
  );
  // No replay can explain a run that does not repeat.
  if (divergence !== undefined) return redacted(request, file);
  const checked = withVacuityCheck(file);
  const complete = out === false ? explained : detailed;
  return withExplainProgress((explaining) =>
    complete(request, checked, { ...explaining, reproduce }, capture),
  );
}

/** Runs the scenario once under a debugger, and writes no file. */
function debugRun(request: RunRequest, { json, verbose }: SingleRunFlags): number {
  const file = withVacuityCheck(executeUnderDebugger(request));
  const run = { ...file, info: redactedInfo(request.scenario, file) };
  if (json === true) printJson(runJson(run));
  else print(formatRunReport(run, { verbose, footer: [] }, styleFor(process.stdout)));
  return runExitCode(run.info.verdict);
}

/** Runs a scenario under a debugger. Its baseline runs first, so that no breakpoint stops in that. */
export function executeUnderDebugger(request: RunRequest): RunFile {
  prepareRuns([request.scenario], request.etcd);
  baselineOf(request);
  return withDebugger('start', () => runScenario(withOutput(request)));
}

interface TimedRun {
  readonly file: RunFile;
  /** The time of the run itself. */
  readonly wallMs: number;
  /** Set if the request has asked for a recorder. */
  readonly capture: Capture | undefined;
}

/** Runs a scenario with progress on stderr, and measures the wall time. */
export function execute(request: RunRequest, showProgress: boolean): TimedRun {
  prepareRuns([request.scenario], request.etcd);
  const progress = new StepProgress(request.scenario.name);
  const startMs = performance.now();
  const printing = withOutput(request);
  const run = openRun(printing);
  const file = runToEnd(run, printing, (nowNs, endNs) => {
    if (showProgress)
      progress.show(nowNs < endNs ? `${seconds(nowNs)} of ${seconds(endNs)} virtual` : 'recovery');
  });
  progress.clear();
  const { services, world } = run;
  const capture =
    world.recorder === null ? undefined : { ...file, services, world, recorder: world.recorder };
  return { file, wallMs: performance.now() - startMs, capture };
}

/**
 * Writes the clients' history as JSON lines, without credentials. `file` is the run before its redaction. It
 * does not contain the history, so this repeats the run.
 */
export function writeHistory(path: string, request: RunRequest, file: RunFile): void {
  const run = openRun(request);
  const cluster = clusters.get(run.world);
  if (cluster === undefined) {
    run.dispose();
    throw new UsageError(
      `--history writes etcd's history, but ${request.scenario.name} has no etcd(). Remove the flag.`,
    );
  }
  run.finish();
  run.dispose();
  const history = redactedHistory(wholeHistoryOf(cluster), settingsOf(request.scenario), file);
  writeOutput('--history', path, writeJsonLines(history));
}
