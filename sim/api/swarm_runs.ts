/**
 * One run of a swarm, and the thread that makes it. Whatever a run does to its thread is a finding: it throws, it never ends, it kills the
 * thread. The thread is then started again.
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

export type RunAnswer =
  | { readonly kind: 'result'; readonly result: SwarmResult }
  /** The thread died of it, or had to be ended. */
  | { readonly kind: 'lost'; readonly violation: Violation; readonly wallMs: number };

/** Makes one run at a time. */
export interface Runner {
  run(run: SwarmRun): Promise<RunAnswer>;
  /** Ends whatever goes on. */
  stop(): Promise<void>;
}

const killed = 'run/thread-survives';

/** A thread of its own; started again after a run that killed it. */
export class ThreadRunner implements Runner {
  private readonly settings: WorkerSettings;
  private readonly runLimitMs: number;
  private worker: Worker | null = null;

  /** `runLimitMs`: a run that takes longer than this in real time is ended, and counts as failed. */
  constructor(settings: WorkerSettings, runLimitMs: number) {
    this.settings = settings;
    this.runLimitMs = runLimitMs;
  }

  run(run: SwarmRun): Promise<RunAnswer> {
    const worker = (this.worker ??= startThread('swarm', { workerData: this.settings }));
    const startMs = performance.now();
    return new Promise((resolve) => {
      const end = (answer: RunAnswer): void => {
        stopWaiting();
        // Only these: a Worker has listeners of its own.
        worker.off('message', onMessage).off('error', onError).off('exit', onExit);
        resolve(answer);
      };
      const lose = (id: string, reason: StructuredMessage): void => {
        this.worker = null;
        end({
          kind: 'lost',
          violation: createViolation(id, reason, 0),
          wallMs: Math.round(performance.now() - startMs),
        });
      };
      const stopWaiting = afterRunning(this.runLimitMs, () => {
        lose(
          'run/terminates',
          msg('run/timed-out', 'it took longer than {seconds} s of real time', {
            seconds: this.runLimitMs / 1000,
          }),
        );
        void worker.terminate();
      });
      const onMessage = (result: SwarmResult): void => end({ kind: 'result', result });
      const onError = (error: Error): void => lose(killed, verbatim(sentenceOf(error)));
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

const tickMs = 1000;

/**
 * Calls `over` after so much real time in which this process could run: one that was stopped (Ctrl+Z, a machine asleep) is not slow.
 * Returns what ends the waiting. `now`: a clock in ms.
 */
export function afterRunning(
  ms: number,
  over: () => void,
  now = (): number => performance.now(),
): () => void {
  const everyMs = Math.min(ms, tickMs);
  let leftMs = ms;
  let lastMs = now();
  const timer = setInterval(() => {
    const nowMs = now();
    // A tick that comes much later than it was due comes after a stop.
    leftMs -= Math.min(nowMs - lastMs, 2 * everyMs);
    lastMs = nowMs;
    if (leftMs > 0) return;
    clearInterval(timer);
    over();
  }, everyMs);
  return () => clearInterval(timer);
}

/** What a campaign's runs have in common; goes to every worker. */
export interface RunSettings {
  readonly members?: number;
  readonly clients?: number;
  readonly durationMs?: number;
  readonly bugs: readonly string[];
}

export interface WorkerSettings extends RunSettings {
  /** Scenarios that are not of the catalogue: their names, their files as a person named them, and what to import. */
  readonly files: readonly { readonly name: string; readonly path: string; readonly module: string }[];
}

/** Makes one run. Whatever it throws is a finding, too. `endedMs` is not known here. */
export function runOne(run: SwarmRun, scenario: CompleteScenario, settings: RunSettings): SwarmResult {
  const request = requestFor(run, scenario, settings);
  const startMs = performance.now();
  const timing = (): Timing => ({ wallMs: Math.round(performance.now() - startMs), endedMs: 0 });
  try {
    return resultOf(runScenario(request), run.canary, timing());
  } catch (error) {
    const lines = error instanceof Error ? whereIn(error) : [];
    // Only the user's code has lines that stay the same from one build of detcd to the next.
    const place = error instanceof UsageError ? locate(error.stack) : {};
    const broken = createViolation('run/no-exception', verbatim(sentenceOf(error)), 0, {
      ...place,
      details: lines.map(verbatim),
    });
    return brokenResult(run, optionsFor(run, scenario, settings), broken, timing(), originOf(lines));
  }
}

/** A canary runs as its scenario says, with its bug and nothing else, so that it is the same in all swarms. */
function requestFor(
  { seed, canary: isCanary }: SwarmRun,
  scenario: CompleteScenario,
  settings: RunSettings,
): RunRequest {
  return isCanary ? { scenario, seed, bugs: [canary.bug] } : { scenario, seed, ...settings };
}

/** The sizes of a run that gave none back. */
export function optionsFor(run: SwarmRun, scenario: CompleteScenario, settings: RunSettings): RunOptions {
  const request = requestFor(run, scenario, settings);
  return {
    members: request.members ?? layoutOf(scenario).primary.members.length,
    clients: request.clients ?? scenario.clients,
    durationMs: request.durationMs ?? scenario.durationMs,
    bugs: request.bugs ?? [],
  };
}

/** The function that threw. Unlike a line of the bundle, its name is the same in the next build. */
function originOf(frames: readonly string[]): string | undefined {
  const names = frames.flatMap((frame) => /^at (.+) \(/.exec(frame)?.[1] ?? []);
  return names.find((name) => !/^(?:assert|unreachable)/.test(name));
}

function sentenceOf(error: unknown): string {
  if (error instanceof UsageError) return error.message;
  return error instanceof Error ? `${error.name}: ${error.message}` : `threw ${String(error)}`;
}

/** Function names without folders, which differ between machines. */
function whereIn(error: Error): string[] {
  return (error.stack ?? '')
    .split('\n')
    .filter((line) => /^\s+at /.test(line))
    .map((line) => line.trim().replace(/\((?:file:\/\/)?.*[\\/]([^\\/]+)\)$/, '($1)'));
}
