/** Executes a swarm's runs. A run does not pass if it throws, times out or kills its thread. */
import type { RunRequest } from '../run/run.ts';
import { singleFaultOf } from '../base/seed.ts';
import type { CompleteScenario } from '../run/scenario/scenario.ts';
import {
  brokenResult,
  canary,
  causeKey,
  resultOf,
  shortDurationMs,
  type SwarmResult,
  type SwarmRun,
  type Timing,
} from '../search/swarm.ts';
import { decodeRunFile, type RunFile } from '../trace/codec.ts';
import { withFigures } from '../trace/summary/run_figures.ts';
import type { RunOptions } from '../trace/run_info.ts';
import { UsageError } from '../base/usage_error.ts';
import { verbatim } from '../base/message.ts';
import { createViolation } from '../trace/violation.ts';
import { isBuiltIn } from '../run/scenario/origin.ts';
import { layoutOf } from '../run/scenario/layout.ts';
import { locate } from '../run/world/location.ts';
import { redactedInfo, redactorOf } from '../report/redaction.ts';
import { type Coverage, withCoverage } from '../runtimes/node/code_coverage/counts.ts';
import { explainModuleState, notReproducible } from './confirm.ts';
import {
  describeError,
  PoolThread,
  type RunOutcome,
  type RunSettings,
  type Runner,
  type SeedJob,
} from './worker_pool.ts';
import { runSeed } from '../search/seed_run.ts';
import { withLeakWarnings } from '../search/leaks.ts';
import { printError } from '../../core/host/printing.ts';
import { fitsMemory } from '../trace/run_info.ts';
import { builtInProfiles } from '../services/profiles.ts';
import { builtInFaults } from '../services/etcd/faults/index.ts';

/** Called with a failure that has recurred, unless its run threw. */
type OnConfirmed = (result: SwarmResult, file: RunFile) => void;

/** The state that the runners of one swarm share, so that they confirm each cause once. */
export class Confirmations {
  /** By `causeKey`: whether a failure has recurred in a new thread. */
  readonly byCause = new Map<string, Promise<boolean>>();
  readonly onConfirmed: OnConfirmed | undefined;

  constructor(onConfirmed?: OnConfirmed) {
    this.onConfirmed = onConfirmed;
  }
}

/** A runner with its own worker thread, which confirms each new cause of failure in another thread. */
export class ConfirmingRunner implements Runner {
  private readonly thread = new PoolThread();
  private readonly confirmations: Confirmations;

  constructor(confirmations = new Confirmations()) {
    this.confirmations = confirmations;
  }

  /**
   * Executes a run. If it fails by a cause that has not been confirmed yet, repeats it in a new thread. If
   * the failure does not recur there, then an earlier run of this thread caused it, or the scenario is not
   * deterministic.
   */
  async run(job: SeedJob, limitMs: number): Promise<RunOutcome> {
    const first = await this.thread.run(job, limitMs);
    if (first.kind === 'result' && first.output !== undefined) printError(first.output);
    if (first.kind === 'lost' || first.result.passed || job.run.canary || lackedMemory(first.result))
      return first;
    const { result } = first;
    const { byCause } = this.confirmations;
    const key = causeKey(result, isBuiltIn(job.scenario), builtInProfiles);
    // Another runner may be confirming this cause. If it cannot, this run needs its own repetition.
    const earlier = byCause.get(key) ?? Promise.resolve(false);
    const repeated = earlier.then((isConfirmed) => isConfirmed || this.confirm(job, result, limitMs));
    byCause.set(
      key,
      repeated.then(
        (outcome) => outcome === true,
        () => false,
      ),
    );
    const outcome = await repeated;
    return typeof outcome === 'boolean' ? first : outcome;
  }

  /** Returns true if the failure recurs, false if that is unknown, or else the outcome that replaces it. */
  private async confirm(job: SeedJob, first: SwarmResult, limitMs: number): Promise<boolean | RunOutcome> {
    const { onConfirmed } = this.confirmations;
    // Keep the first thread, because a new one needs many runs to become as fast.
    const fresh = new PoolThread();
    const second = await fresh.run(
      { ...job, keepsTrace: onConfirmed !== undefined, hasCoverage: false },
      limitMs,
    );
    await fresh.stop();
    if (second.kind === 'lost') return second;
    if (second.result.outcome === 'internal' && signatureOf(second.result) !== signatureOf(first))
      return second;
    if (lackedMemory(second.result)) return false;
    if (second.result.digest === first.digest && signatureOf(second.result) === signatureOf(first)) {
      if (second.bytes !== undefined)
        onConfirmed?.(first, withFigures(decodeRunFile(second.bytes), builtInFaults));
      return true;
    }
    await this.stop();
    const timing = { wallMs: first.wallMs, endedMs: 0 };
    return { kind: 'result', result: brokenResult(job.run, first, notReproducible(job.run.seed), timing) };
  }

  stop(): Promise<void> {
    return this.thread.stop();
  }
}

const lackedMemory = ({ checked }: SwarmResult): boolean => checked?.includes(fitsMemory.id) === true;

const signatureOf = ({ failures }: SwarmResult): string | undefined => failures[0]?.signature;

interface RunOneOptions extends Pick<RunRequest, 'console'>, Pick<SeedJob, 'isSingleRun'> {
  /** Called with the run if it finishes. */
  readonly onFile?: (file: RunFile) => void;
  /** Gets the run's code coverage. */
  readonly coverage?: Coverage | undefined;
  /** The wall time after which the caller gives the run up. */
  readonly limitMs?: number;
}

/** Executes one run. An exception becomes a failed result. The caller fills in `endedMs`. */
export function runOne(
  run: SwarmRun,
  scenario: CompleteScenario,
  settings: RunSettings,
  { onFile, coverage, limitMs = Infinity, console, isSingleRun = false }: RunOneOptions = {},
): SwarmResult {
  const seeded = requestFor(run, scenario, settings);
  const startMs = performance.now();
  const timing = (): Timing => ({ wallMs: Math.round(performance.now() - startMs), endedMs: 0 });
  try {
    const { request: printing, file: finished } = withCoverage(coverage, () =>
      runSeed({ ...seeded, console }),
    );
    const request = { ...printing, console: undefined };
    const hasTime = (): boolean => timing().wallMs < limitMs / 3;
    const file = isSingleRun
      ? finished
      : explainModuleState(request, withLeakWarnings(request, finished, hasTime));
    onFile?.(file);
    return summarizeRun(run, seeded, file, timing());
  } catch (error) {
    const lines = error instanceof Error ? stackFrames(error) : [];
    // Only the user's code has lines that stay the same from one build of detcd to the next.
    const place = error instanceof UsageError ? locate(error.stack) : {};
    const broken = createViolation({ id: 'run/no-exception' }, verbatim(describeError(error)), 0, {
      ...place,
      details: lines.map(verbatim),
    });
    return brokenResult(run, optionsFor(run, scenario, settings), redactorOf(scenario)(broken), timing(), {
      origin: originOf(lines),
      outcome: error instanceof UsageError ? 'usage' : 'internal',
    });
  }
}

/** Returns the redacted result of a planned run, which `runSeed` has made of `request`. */
export function summarizeRun(run: SwarmRun, request: RunRequest, file: RunFile, timing: Timing): SwarmResult {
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
  if (isCanary) return { scenario, seed, bugs: [canary.bug] };
  return {
    scenario,
    seed,
    ...settings,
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
