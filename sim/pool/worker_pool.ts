/**
 * The worker threads that execute runs for swarms, tests and the shrinker. A thread is not tied to a
 * scenario, so it keeps V8's optimized code from one test, bug or phase to the next. It takes two kinds of
 * task, in order:
 *
 *     a seed        the result arrives as an event, for callers that can await it
 *     a candidate   the result is polled, because the shrinker is synchronous
 *
 * Threads end with their process, so no interruption can leave one behind.
 */
import { MessageChannel, type MessagePort, receiveMessageOnPort, type Worker } from 'node:worker_threads';
import { startThread } from '../../core/host/threads.ts';
import { msg, type StructuredMessage, verbatim } from '../base/message.ts';
import type { RunRequest } from '../run/run.ts';
import type { Outcome, RunCase } from '../search/replays.ts';
import type { SwarmResult, SwarmRun } from '../search/swarm.ts';
import { createViolation, type Violation } from '../trace/violation.ts';
import type { LoadedScenario, ScenarioReference } from '../load/loader.ts';
import { reportReads } from '../load/vitest_reads.ts';
import type { Coverage } from '../runtimes/node/code_coverage/counts.ts';
import type { KnownFailure } from '../trace/known_failure.ts';

/** The settings that all runs of a campaign share. */
export interface RunSettings {
  readonly members?: number;
  readonly clients?: number;
  readonly durationMs?: number;
  readonly bugs: readonly string[];
  readonly etcd?: string;
  /** Another build of etcd, on which each seed runs too, for a comparison of the responses. */
  readonly against?: string;
  readonly knownFailures?: readonly KnownFailure[];
}

/** One run of a campaign or a test. */
export interface SeedJob {
  readonly scenario: LoadedScenario;
  readonly settings: RunSettings;
  readonly run: SwarmRun;
  /** Whether the outcome has the encoded run (default false). */
  readonly keepsTrace?: boolean;
  /** Whether the outcome has the code coverage of the run's Node programs (default false). */
  readonly hasCoverage?: boolean;
  /** Whether a pass is repeated, to check that it is deterministic (default false). */
  readonly isRepeated?: boolean;
}

/** Executes one run at a time. */
export interface Runner {
  /** A run that takes more than `limitMs` of wall time is lost. */
  run(job: SeedJob, limitMs: number): Promise<RunOutcome>;
  /** Aborts the current run, if any. */
  stop(): Promise<void>;
}

export interface SeedTask {
  readonly kind: 'seed';
  readonly scenario: ScenarioReference;
  readonly settings: RunSettings;
  readonly run: SwarmRun;
  /** The limit on its wall time. With Infinity, the caller runs the seed itself if no result arrives. */
  readonly limitMs: number;
  readonly keepsTrace: boolean;
  readonly hasCoverage: boolean;
  readonly isRepeated: boolean;
}

/** The reply to a `SeedTask`. */
export interface SeedReply {
  readonly result: SwarmResult;
  /** The encoded run, if it was asked for and has finished. */
  readonly bytes?: Uint8Array;
  readonly coverage?: Coverage;
  /** The lines that the scenario's own code has printed, if there are any. */
  readonly output?: string;
}

export interface CandidateTask {
  readonly kind: 'candidate';
  readonly scenario: ScenarioReference;
  /** The part of the request that is the same for all candidates. */
  readonly base: Omit<RunRequest, 'scenario'>;
  readonly candidate: RunCase;
  /** The `violationKey` of the violation that is being shrunk. */
  readonly target: string;
  /** See `Replays.eventsMaxOf`. */
  readonly eventsMax: number;
}

/** A `CandidateResult` whose run is encoded. Null if the thread could not run the candidate. */
export type CandidateReply = {
  readonly outcome: Outcome;
  readonly bytes: Uint8Array | null;
} | null;

/** A thread's `workerData`. */
export interface PoolThreadData {
  /** Carries the replies to candidates. */
  readonly port: MessagePort;
  /** The number of tasks that the thread has completed, for `Atomics.wait`. */
  readonly completed: Int32Array;
}

export type RunOutcome =
  | ({ readonly kind: 'result' } & SeedReply)
  /** The run killed its thread, or timed out. */
  | { readonly kind: 'lost'; readonly violation: Violation; readonly wallMs: number };

/** A started thread. */
interface Connection extends PoolThreadData {
  readonly worker: Worker;
  /** One callback for each seed without a result, oldest first. */
  readonly waiting: ((outcome: SeedReply | Violation) => void)[];
  posted: number;
}

/** The id of a run that was aborted at its limit of wall time. */
export const terminatesId = 'run/terminates';
const killed = 'run/thread-survives';

/** One worker thread. It starts with its first task, and again with the next one if it has died. */
export class PoolThread implements Runner {
  private connection: Connection | null = null;

  /** Whether it has completed all of its tasks. A thread that has died in a synchronous phase never has. */
  get isIdle(): boolean {
    return this.connection === null || Atomics.load(this.connection.completed, 0) === this.connection.posted;
  }

  /**
   * Executes a run after the earlier tasks. If that takes more than `limitMs` of wall time, the thread is
   * lost. Without a limit nothing ends an endless loop in the scenario's own code, so the caller must not
   * wait for the result.
   */
  run(
    { scenario, settings, run, keepsTrace = false, hasCoverage = false, isRepeated = false }: SeedJob,
    limitMs = Infinity,
  ): Promise<RunOutcome> {
    const connection = this.post({
      kind: 'seed',
      scenario: scenario.origin.reference(),
      settings,
      run,
      limitMs,
      keepsTrace,
      hasCoverage,
      isRepeated,
    });
    const startMs = performance.now();
    const reason = msg('run/timed-out', 'the run exceeded {seconds} s of wall time', {
      seconds: limitMs / 1000,
    });
    // The timer also keeps the process alive until the result arrives.
    const stopWaiting = setActiveTimeout(limitMs, () => void this.lose(connection, terminatesId, reason));
    return new Promise((resolve) => {
      connection.waiting.push((outcome) => {
        stopWaiting();
        if ('result' in outcome && outcome.result.fingerprint !== undefined)
          reportReads(scenario.origin.code, outcome.result.fingerprint);
        const wallMs = Math.round(performance.now() - startMs);
        resolve(
          'result' in outcome ? { kind: 'result', ...outcome } : { kind: 'lost', violation: outcome, wallMs },
        );
      });
    });
  }

  /** Queues a candidate. `takeReply` then returns its result. */
  startCandidate(task: CandidateTask): void {
    this.post(task);
  }

  /** Returns the reply to the last candidate, or undefined if the thread is still busy after `timeoutMs`. */
  takeReply(timeoutMs: number): CandidateReply | undefined {
    if (this.connection === null) return null;
    const { completed, posted, port } = this.connection;
    const deadlineMs = performance.now() + timeoutMs;
    for (let count = Atomics.load(completed, 0); count < posted; count = Atomics.load(completed, 0))
      if (Atomics.wait(completed, 0, count, deadlineMs - performance.now()) === 'timed-out') return undefined;
    let reply: CandidateReply = null;
    for (let next = receiveMessageOnPort(port); next !== undefined; next = receiveMessageOnPort(port))
      reply = next.message as CandidateReply;
    return reply;
  }

  /** Ends the thread. Its unfinished runs are lost. */
  async stop(): Promise<void> {
    if (this.connection !== null) await this.lose(this.connection, killed, exited(1));
  }

  private post(task: SeedTask | CandidateTask): Connection {
    const connection = (this.connection ??= this.connect());
    // oxlint-disable-next-line unicorn/require-post-message-target-origin
    connection.worker.postMessage(task);
    connection.posted++;
    return connection;
  }

  private connect(): Connection {
    const { port1, port2 } = new MessageChannel();
    const completed = new Int32Array(new SharedArrayBuffer(4));
    const workerData: PoolThreadData = { port: port2, completed };
    const worker = startThread('pool', { workerData, transferList: [port2] });
    const connection: Connection = { worker, port: port1, completed, waiting: [], posted: 0 };
    worker
      .on('message', (reply: SeedReply) => connection.waiting.shift()?.(reply))
      .on('error', (error) => void this.lose(connection, killed, verbatim(describeError(error))))
      .on('exit', (code) => void this.lose(connection, killed, exited(code)))
      .unref();
    return connection;
  }

  private lose(connection: Connection, id: string, reason: StructuredMessage): Promise<number> {
    if (this.connection === connection) this.connection = null;
    for (const end of connection.waiting.splice(0)) end(createViolation({ id }, reason, 0));
    connection.port.close();
    return connection.worker.terminate();
  }
}

const exited = (code: number): StructuredMessage =>
  msg('run/thread-exited', 'the thread ended with code {code}', { code });

/** Formats what a run threw as one line. */
export function describeError(error: unknown): string {
  if (!(error instanceof Error)) return `threw ${String(error)}`;
  // By name, because an error from another thread has lost its class.
  return error.name === 'UsageError' ? error.message : `${error.name}: ${error.message}`;
}

const tickMs = 1000;

/**
 * Calls `over` after `ms`, not counting time during which the process was suspended (Ctrl+Z or system
 * sleep). `now` is a clock in milliseconds, by default wall time. Returns a function that cancels the timer.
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
