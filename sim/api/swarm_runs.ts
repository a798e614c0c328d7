/**
 * Executes a swarm's runs in worker threads. A run counts as failed if it throws, times out or kills its
 * thread. A lost thread is restarted for the next run.
 */
import type { Worker } from 'node:worker_threads';
import { startThread } from '../../core/serve/config/package_root.ts';
import { type RunRequest, runScenario } from '../run/run.ts';
import type { CompleteScenario } from '../run/scenario.ts';
import {
  brokenResult,
  canary,
  resultOf,
  type SwarmResult,
  type SwarmRun,
  type Timing,
} from '../search/swarm.ts';
import type { RunOptions } from '../trace/run_info.ts';
import { UsageError } from '../base/usage_error.ts';
import { msg, verbatim, type StructuredMessage } from '../base/message.ts';
import { createViolation, type Violation } from '../trace/violation.ts';
import { layoutOf } from '../run/layout.ts';
import { locate } from '../run/location.ts';
import { explainModuleState, notReproducible } from './confirm.ts';

export type RunOutcome =
  | { readonly kind: 'result'; readonly result: SwarmResult }
  /** The run killed its thread, or timed out. */
  | { readonly kind: 'lost'; readonly violation: Violation; readonly wallMs: number };

/** Executes one run at a time. */
export interface Runner {
  run(run: SwarmRun): Promise<RunOutcome>;
  /** Aborts the current run, if any. */
  stop(): Promise<void>;
}

const killed = 'run/thread-survives';

/** A runner with its own worker thread, which it restarts if a run kills it. */
export class ThreadRunner implements Runner {
  private readonly settings: WorkerSettings;
  private readonly runLimitMs: number;
  private worker: Worker | null = null;
  /** The failures that have recurred in a new thread, by scenario and signature. */
  private readonly confirmed = new Set<string>();

  /** A run that takes longer than `runLimitMs` of wall time is aborted and counts as failed. */
  constructor(settings: WorkerSettings, runLimitMs: number) {
    this.settings = settings;
    this.runLimitMs = runLimitMs;
  }

  /**
   * Executes a run. If it fails in a way that has not been confirmed yet, repeats it in a new thread. If the
   * failure does not recur there, then an earlier run of this thread caused it, or the scenario is not
   * deterministic.
   */
  async run(run: SwarmRun): Promise<RunOutcome> {
    const first = await this.runOnce(run);
    if (first.kind === 'lost' || first.result.passed || run.canary) return first;
    const key = failureKey(first.result);
    if (this.confirmed.has(key)) return first;
    await this.stop();
    const second = await this.runOnce(run);
    if (second.kind === 'lost') return second;
    if (second.result.digest === first.result.digest && failureKey(second.result) === key) {
      this.confirmed.add(key);
      return second;
    }
    return {
      kind: 'result',
      result: brokenResult(run, first.result, notReproducible(run.seed), {
        wallMs: first.result.wallMs,
        endedMs: 0,
      }),
    };
  }

  private runOnce(run: SwarmRun): Promise<RunOutcome> {
    const worker = (this.worker ??= startThread('swarm', { workerData: this.settings }));
    const startMs = performance.now();
    return new Promise((resolve) => {
      const end = (outcome: RunOutcome): void => {
        stopWaiting();
        // Remove only these listeners, because a Worker also has internal ones.
        worker.off('message', onMessage).off('error', onError).off('exit', onExit);
        resolve(outcome);
      };
      const lose = (id: string, reason: StructuredMessage): void => {
        this.worker = null;
        end({
          kind: 'lost',
          violation: createViolation(id, reason, 0),
          wallMs: Math.round(performance.now() - startMs),
        });
      };
      const stopWaiting = setActiveTimeout(this.runLimitMs, () => {
        lose(
          'run/terminates',
          msg('run/timed-out', 'the run exceeded {seconds} s of wall time', {
            seconds: this.runLimitMs / 1000,
          }),
        );
        void worker.terminate();
      });
      const onMessage = (result: SwarmResult): void => end({ kind: 'result', result });
      const onError = (error: Error): void => lose(killed, verbatim(describeError(error)));
      const onExit = (code: number): void =>
        lose(killed, msg('run/thread-exited', 'the thread ended with code {code}', { code }));
      worker.on('message', onMessage).on('error', onError).on('exit', onExit);
      // oxlint-disable-next-line unicorn/require-post-message-target-origin
      worker.postMessage(run);
    });
  }

  async stop(): Promise<void> {
    await this.worker?.terminate();
    this.worker = null;
  }
}

function failureKey({ scenario, failures }: SwarmResult): string {
  return `${scenario} ${failures[0]?.signature ?? ''}`;
}

const tickMs = 1000;

/**
 * Calls `over` after `ms` of wall time, not counting time during which the process was suspended (Ctrl+Z or
 * system sleep). `now` is a clock in milliseconds. Returns a function that cancels the timer.
 */
export function setActiveTimeout(
  ms: number,
  over: () => void,
  now = (): number => performance.now(),
): () => void {
  const everyMs = Math.min(ms, tickMs);
  let leftMs = ms;
  let lastMs = now();
  const timer = setInterval(() => {
    const nowMs = now();
    // A very late tick means that the process was suspended, so count at most two intervals.
    leftMs -= Math.min(nowMs - lastMs, 2 * everyMs);
    lastMs = nowMs;
    if (leftMs > 0) return;
    clearInterval(timer);
    over();
  }, everyMs);
  return () => clearInterval(timer);
}

/** The settings that all runs of a campaign share. They are sent to every worker. */
export interface RunSettings {
  readonly members?: number;
  readonly clients?: number;
  readonly durationMs?: number;
  readonly bugs: readonly string[];
  readonly etcd?: string;
}

export interface WorkerSettings extends RunSettings {
  /**
   * The scenarios that are not built in: the name, the path as the user wrote it, and its bundle.
   */
  readonly files: readonly { readonly name: string; readonly path: string; readonly module: string }[];
}

/** Executes one run. An exception becomes a failed result. The caller fills in `endedMs`. */
export function runOne(run: SwarmRun, scenario: CompleteScenario, settings: RunSettings): SwarmResult {
  const request = requestFor(run, scenario, settings);
  const startMs = performance.now();
  const timing = (): Timing => ({ wallMs: Math.round(performance.now() - startMs), endedMs: 0 });
  try {
    return resultOf(explainModuleState(request, runScenario(request)), run.canary, timing());
  } catch (error) {
    const lines = error instanceof Error ? stackFrames(error) : [];
    // Only the user's code has lines that stay the same from one build of detcd to the next.
    const place = error instanceof UsageError ? locate(error.stack) : {};
    const broken = createViolation('run/no-exception', verbatim(describeError(error)), 0, {
      ...place,
      details: lines.map(verbatim),
    });
    return brokenResult(run, optionsFor(run, scenario, settings), broken, timing(), originOf(lines));
  }
}

/** A canary ignores the campaign's settings, so that it is the same run in every swarm. */
function requestFor(
  { seed, canary: isCanary }: SwarmRun,
  scenario: CompleteScenario,
  settings: RunSettings,
): RunRequest {
  return isCanary ? { scenario, seed, bugs: [canary.bug] } : { scenario, seed, ...settings };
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

function describeError(error: unknown): string {
  if (error instanceof UsageError) return error.message;
  return error instanceof Error ? `${error.name}: ${error.message}` : `threw ${String(error)}`;
}

/** Function names without folders, which differ between machines. */
function stackFrames(error: Error): string[] {
  return (error.stack ?? '')
    .split('\n')
    .filter((line) => /^\s+at /.test(line))
    .map((line) => line.trim().replace(/\((?:file:\/\/)?.*[\\/]([^\\/]+)\)$/, '($1)'));
}
