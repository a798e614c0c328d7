/**
 * Adds the results of the experiments (sim/explain/experiments.ts) to a failure. Every entry point calls this
 * last, once it has printed the verdict, written the report and stored the failure.
 *
 * A forced condition leads a program into states that no input can reach: it may loop, exhaust the memory or
 * make V8 abort. So the experiments run in a process of their own, which loads the scenario as a worker
 * thread does, and is killed at its limits (sim/api/experiments_main.ts). If a condition kills it, another
 * process goes on with the next condition.
 *
 * The other experiments only edit faults, as the shrinker does. So they run in this thread if no condition is
 * forced: the programs have none, it would cost too much, or no other process can repeat the failure.
 *
 * An experiment that does not fit the caller's budget stays deferred, until `detcd show RUN cause` runs it.
 */
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { serialize } from 'node:v8';
import { printable } from '../../core/base/bytes.ts';
import { packageRoot } from '../../core/host/package_root.ts';
import { printUnbuffered } from '../../core/host/printing.ts';
import { messageOfError } from '../base/message.ts';
import { explainRun } from '../explain/explain.ts';
import { ignoringErrors } from '../files/leftovers.ts';
import { readProjectFile } from '../host/project_paths.ts';
import type { LoadedScenario, ScenarioReference } from '../load/loader.ts';
import { redacted } from '../report/explained_run.ts';
import { formatRow, formatVerdict } from '../report/format.ts';
import { redactorOf } from '../report/redaction.ts';
import { shortPath } from '../report/summary_text.ts';
import type { ReportedFailure } from '../report/test_failure.ts';
import type { RunRequest } from '../run/run.ts';
import { originOf } from '../run/scenario/origin.ts';
import type { Branch } from '../run/world/conditions.ts';
import { experimentWorkFor, fitsWork, reportWorkOf, workInNewProcess } from '../search/budget.ts';
import type { Replays } from '../search/replays.ts';
import { encodeRunFile, type RunFile } from '../trace/codec.ts';
import type { Explanation } from '../trace/explanation.ts';
import type { RunInfo } from '../trace/run_info.ts';
import { deferredExperiments } from '../trace/summary/unanswered_text.ts';
import { mebibyte } from '../world/host_memory.ts';

/** The input of the experiments' process. */
export interface ExperimentTask {
  readonly scenario: ScenarioReference;
  readonly base: Omit<RunRequest, 'scenario'>;
  /** The encoded failing run. */
  readonly bytes: Uint8Array;
  readonly shrunk: Explanation['shrunk'];
  readonly workMax: number;
  /** The conditions that earlier processes have tried in vain, or null if none is to be forced. */
  readonly tried: readonly Branch[] | null;
}

/** The parts of a run that the experiments change. They narrow the steps too. */
type Narrowed = Pick<RunInfo, 'explanation' | 'detail'>;

/** One line of JSON that the experiments' process writes to its file descriptor 3. */
export type ExperimentEvent =
  /** It has repeated the failure. */
  | { readonly kind: 'repeated' }
  /** It is about to force a condition. */
  | { readonly kind: 'forcing'; readonly branch: Branch }
  | ({ readonly kind: 'result' } & Narrowed);

/** The most processes that may die of a forced condition. Each repeats the other experiments. */
const deathsMax = 3;
const memoryBytesMin = 1024 * mebibyte;

/** The options of `withExperiments`. */
export interface ExperimentLimits {
  /** The most work of all trials (default: `experimentWorkFor`). One that needs more stays deferred. */
  readonly workMax?: number;
  /** The shrinker's runs of this failure, which this thread need not repeat (default: none). */
  readonly earlier?: Replays | undefined;
}

/** Whether `withExperiments` has anything to try on an explained run, and may do so unasked. */
export function wantsExperiments(file: RunFile, workMax = experimentWorkFor(file)): boolean {
  if (process.env['DETCD_EXPERIMENTS'] === '0') return false;
  return deferredExperiments(file.info.explanation).some((name) =>
    fitsWork(name, file, name === 'condition' ? workInNewProcess(file, workMax) : workMax),
  );
}

/**
 * Returns `explained` with the results of the experiments, or undefined if none has run. `failing` is the
 * same run before its redaction. It never throws.
 */
export function withExperiments(
  request: RunRequest,
  failing: RunFile,
  explained: RunFile,
  limits: ExperimentLimits = {},
): RunFile | undefined {
  const { explanation: first } = explained.info;
  const { workMax = experimentWorkFor(failing), earlier } = limits;
  if (first === undefined || (workMax < Infinity && !wantsExperiments(explained, workMax))) return undefined;
  try {
    const { shrunk } = first;
    const workApart = workInNewProcess(failing, workMax);
    const forces =
      deferredExperiments(first).includes('condition') && fitsWork('condition', failing, workApart);
    const narrowed =
      (forces ? experimentApart(request, failing, { shrunk, workMax: workApart }) : undefined) ??
      explainRun(request, failing, {
        shrunk,
        readSource: readProjectFile,
        hasExperiments: true,
        workMax,
        ...(earlier && { earlier }),
        ...(forces && { mayForce: null }),
      }).info;
    const { explanation, detail } = redacted(request, {
      ...failing,
      info: { ...failing.info, ...narrowed },
    }).info;
    if (explanation === undefined || detail === undefined) return undefined;
    const { test, violation, reproduce } = first;
    const merged = { ...explanation, test, violation, ...(reproduce !== undefined && { reproduce }) };
    return { ...explained, info: { ...explained.info, explanation: merged, detail } };
  } catch (error) {
    const reason = redactorOf(request.scenario, failing)(messageOfError(error).message);
    printUnbuffered(`warning: the experiments have no result: ${printable(reason)}\n`);
    return undefined;
  }
}

/**
 * Like `withExperiments`, for a caller that can show its summary only at the end, as a test does. It prints
 * the verdict on stderr first, and rewrites the report afterwards. `workBefore` has preceded the notice of
 * the failure, and what follows the notice may cost as much (default: no such limit).
 */
export function reportExperiments(
  request: RunRequest,
  reported: ReportedFailure,
  workBefore = Infinity,
): ReportedFailure {
  const { file, failing, sentence, written, shrunk } = reported;
  const workLeft = workBefore - (shrunk?.work ?? 0) - reportWorkOf(failing);
  // No command could catch up on the experiments of a scenario that only its test runner can load.
  const mayDefer = process.env['DETCD_EXPERIMENTS'] !== 'all' && referenceOf(request) !== undefined;
  const workMax = Math.min(experimentWorkFor(failing), mayDefer ? workLeft : Infinity);
  if (!wantsExperiments(file, workMax)) return reported;
  const title = printable(`${file.info.explanation?.test}, seed ${file.info.seed}: ${sentence}`);
  const report = formatRow('report', shortPath(written.report ?? written.trace));
  printUnbuffered(`${formatVerdict('failed', title, String)}\n${report}\n`);
  const narrowed = withExperiments(request, failing, file, { workMax, earlier: shrunk?.replays });
  return (narrowed && ignoringErrors(() => reported.restate(narrowed))) ?? reported;
}

/** Returns how another process can load the scenario, if it can. */
function referenceOf({ scenario }: RunRequest): ScenarioReference | undefined {
  const origin = originOf(scenario) as Partial<LoadedScenario['origin']> | undefined;
  return ignoringErrors(() => origin?.reference?.());
}

/** Runs the experiments in other processes. Returns undefined if those cannot repeat the failure. */
function experimentApart(
  request: RunRequest,
  failing: RunFile,
  options: Pick<ExperimentTask, 'shrunk' | 'workMax'>,
): Narrowed | undefined {
  const { scenario: _scenario, console: _console, onTestOutput: _onTestOutput, ...base } = request;
  const reference = referenceOf(request);
  if (reference === undefined) return undefined;
  const task = { scenario: reference, base, bytes: encodeRunFile(failing), ...options };
  let tried: Branch[] | null = [];
  for (let deaths = 1; ; deaths++) {
    const events = runProcess({ ...task, tried });
    if (!events.some(({ kind }) => kind === 'repeated')) return undefined;
    const last = events.at(-1);
    if (last?.kind === 'result') {
      const { kind: _kind, ...narrowed } = last;
      return narrowed;
    }
    if (tried === null) return {};
    for (const event of events) if (event.kind === 'forcing') tried.push(event.branch);
    if (last?.kind !== 'forcing' || deaths === deathsMax) tried = null;
  }
}

/** Runs one process to its end, and returns the events that it has reported. */
function runProcess(task: ExperimentTask): ExperimentEvent[] {
  // Preloads would repeat their side effects, and Node's diagnostics would write files.
  const { NODE_OPTIONS: _options, ...env } = process.env;
  // This process has made the same replays. `maxRSS` is in KiB.
  const neededBytes = Math.max(memoryBytesMin, 2 * 1024 * process.resourceUsage().maxRSS);
  const memoryBytes = Math.round(Math.min(neededBytes, 0.8 * process.availableMemory()));
  const main = fileURLToPath(new URL('dist/program/experiments_main.js', packageRoot));
  // Node's permission model may forbid a process.
  const output = ignoringErrors(
    () =>
      spawnSync(process.execPath, [main, String(memoryBytes)], {
        input: serialize(task),
        stdio: ['pipe', 'ignore', 'ignore', 'pipe'],
        env: { ...env, NODE_V8_COVERAGE: '' },
        maxBuffer: Infinity,
        windowsHide: true,
      }).output[3],
  );
  // A process that was killed may have left half a line.
  const lines = (output?.toString() ?? '').split('\n').slice(0, -1);
  return lines.map((line) => JSON.parse(line) as ExperimentEvent);
}
