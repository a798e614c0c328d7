/** Executes one run of a search, in any thread. A run that throws does not pass. */
import { verbatim } from '../base/message.ts';
import { singleFaultOf } from '../base/seed.ts';
import { UsageError } from '../base/usage_error.ts';
import { redactedInfo, redactorOf } from '../report/redaction.ts';
import type { RunRequest } from '../run/run.ts';
import { layoutOf } from '../run/scenario/layout.ts';
import type { CompleteScenario } from '../run/scenario/scenario.ts';
import { locate } from '../run/world/location.ts';
import { type Coverage, withCoverage } from '../runtimes/node/code_coverage/counts.ts';
import { runSeed } from '../search/seed_run.ts';
import {
  brokenResult,
  canary,
  resultOf,
  type ResultSettings,
  shortDurationMs,
  type SwarmResult,
  type SwarmRun,
  type Timing,
} from '../search/swarm.ts';
import { builtInProfiles } from '../services/profiles.ts';
import type { RunFile } from '../trace/codec.ts';
import { sameCodeId } from '../trace/fingerprint.ts';
import type { RunOptions } from '../trace/run_info.ts';
import { createViolation, type Violation } from '../trace/violation.ts';
import { examineRun } from './confirm.ts';
import { examinePatch } from './patch_run.ts';
import { describeError, type RunSettings, type SeedJob } from './worker_pool.ts';

/** The outcome of a run. */
export type ExecutedRun = {
  /** The request from which `runScenario` repeats it. */
  readonly request: RunRequest;
  readonly result: SwarmResult;
} & (
  | { readonly file: RunFile; readonly problem: null }
  /** `problem` has the lines that explain why the run has no valid verdict: it threw, or it diverged. */
  | { readonly file: RunFile | null; readonly problem: readonly string[] }
);

interface ExecuteOptions extends Pick<RunRequest, 'console'>, Pick<SeedJob, 'isRepeated'> {
  /** Gets the run's code coverage, but not that of its replays. */
  readonly coverage?: Coverage | undefined;
  /** The wall time after which the caller gives the run up. */
  readonly limitMs?: number;
  /** The request to execute in the seed's place, such as that of a stored failure. */
  readonly instead?: RunRequest;
  /** Called when the run itself has ended, before its replays. */
  readonly onRun?: (wallMs: number) => void;
}

/** Executes and examines a planned run. The caller fills in the result's `endedMs`. */
export function executeRun(
  run: SwarmRun,
  scenario: CompleteScenario,
  settings: RunSettings,
  { coverage, limitMs = Infinity, console, isRepeated = false, instead, onRun }: ExecuteOptions = {},
): ExecutedRun {
  const seeded = requestFor(run, scenario, settings);
  const startMs = performance.now();
  const timing = (): Timing => ({ wallMs: Math.round(performance.now() - startMs), endedMs: 0 });
  try {
    const finished = withCoverage(coverage, () => runSeed({ ...(instead ?? seeded), console }));
    onRun?.(performance.now() - startMs);
    const request = { ...finished.request, console: undefined };
    const hasTime = (): boolean => timing().wallMs < limitMs / 3;
    const { file, divergence } = examineRun(request, finished.file, { isRepeated, hasTime });
    const patch = examinePatch(request, file, settings.against);
    const result = { ...summarizeRun(run, seeded, file, timing()), ...(patch && { patch }) };
    const executed = { request, file, problem: null, result };
    return divergence === undefined
      ? executed
      : divergedRun({ ...executed, file: finished.file }, divergence);
  } catch (error) {
    return thrownRun(
      { ...run, ...optionsFor(run, scenario, settings), ...timing() },
      instead ?? seeded,
      error,
    );
  }
}

/** Replaces the verdict of a run whose repetition differs. */
export function divergedRun({ request, file, result }: ExecutedRun, divergence: Violation): ExecutedRun {
  const problem = [divergence, ...divergence.details].map(({ message }) => message);
  return { request, file, problem, result: divergedResult(result, divergence) };
}

/** The result of `divergedRun`. It is inconclusive if the code has changed between the two runs. */
export function divergedResult(result: SwarmResult, divergence: Violation): SwarmResult {
  const kind = divergence.id === sameCodeId ? ({ outcome: 'inconclusive' } as const) : {};
  return brokenResult(result, result, divergence, { wallMs: result.wallMs, endedMs: 0 }, kind);
}

/** Describes a run that has thrown `error`, or whose repetition has. */
export function thrownRun(
  run: SwarmRun & ResultSettings & Timing,
  request: RunRequest,
  error: unknown,
): ExecutedRun {
  const redact = redactorOf(request.scenario);
  const isUsage = error instanceof UsageError;
  const lines = error instanceof Error ? stackFrames(error) : [];
  const violation = createViolation({ id: 'run/no-exception' }, verbatim(describeError(error)), 0, {
    // Only the user's code has lines that stay the same from one build of detcd to the next.
    ...(isUsage && locate(error.stack)),
    details: lines.map(verbatim),
  });
  const stack = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return {
    request,
    file: null,
    problem: redact(isUsage ? error.message : `the run threw\n${stack}`).split('\n'),
    result: brokenResult(
      run,
      run,
      redact(violation),
      { wallMs: run.wallMs, endedMs: 0 },
      {
        origin: originOf(lines),
        outcome: isUsage ? 'usage' : 'internal',
      },
    ),
  };
}

/** Returns the redacted result of a planned run, which `runSeed` has made of `request`. */
function summarizeRun(run: SwarmRun, request: RunRequest, file: RunFile, timing: Timing): SwarmResult {
  // A canary runs none of the user's code.
  const info = run.canary ? file.info : redactedInfo(request.scenario, file);
  return {
    ...resultOf({ ...file, info }, timing, builtInProfiles),
    // The baseline may have run in the seed's place.
    seed: run.seed,
    canary: run.canary,
    // A short run is reproduced from the duration of the full one.
    ...(singleFaultOf(run.seed) > 0 && { durationMs: request.durationMs ?? request.scenario.durationMs }),
  };
}

/** A canary ignores the campaign's settings, so that it is the same run in every swarm. */
function requestFor(
  { seed, canary: isCanary, isShort }: SwarmRun,
  scenario: CompleteScenario,
  settings: RunSettings,
): RunRequest {
  const { against: _, ...ofRun } = settings;
  if (isCanary) return { scenario, seed, bugs: [canary.bug] };
  return {
    scenario,
    seed,
    ...ofRun,
    ...(isShort && { durationMs: shortDurationMs(scenario.durationMs) }),
  };
}

/** Returns the options of a run that did not finish, and so recorded none. */
export function optionsFor(run: SwarmRun, scenario: CompleteScenario, settings: RunSettings): RunOptions {
  const request = requestFor(run, scenario, settings);
  return {
    members: request.members ?? layoutOf(scenario).primary.members.length,
    clients: request.clients ?? scenario.clients,
    durationMs: request.durationMs ?? scenario.durationMs,
    bugs: request.bugs ?? [],
    ...(request.etcd !== undefined && { etcd: request.etcd }),
  };
}

/** The function that threw. Unlike a line of the bundle, its name is the same in the next build. */
function originOf(frames: readonly string[]): string | undefined {
  const names = frames.flatMap((frame) => /^at (.+) \(/.exec(frame)?.[1] ?? []);
  return names.find((name) => !/^(?:assert|unreachable)/.test(name));
}

/** Function names without folders, which differ between machines. */
function stackFrames(error: Error): string[] {
  return (error.stack ?? '')
    .split('\n')
    .filter((line) => /^\s+at /.test(line))
    .map((line) => line.trim().replace(/\((?:file:\/\/)?.*[\\/]([^\\/]+)\)$/, '($1)'));
}
