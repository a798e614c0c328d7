/**
 * The threads that try a shrinker's candidates. The winning candidate does not depend on which thread is
 * faster, so any number of threads gives the same result.
 */
import { MessageChannel, type MessagePort, receiveMessageOnPort, type Worker } from 'node:worker_threads';
import { startThread } from '../../core/serve/config/package_root.ts';
import type { RunRequest } from '../run/run.ts';
import type { ParallelRunner, ShrinkCase } from '../search/candidates.ts';
import { decodeRunFile, type RunFile } from '../trace/codec.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import type { LoadedScenario } from './scenario_file.ts';
import type { ShrinkTaskResult, ShrinkTask, ShrinkWorkerData } from './shrink_thread.ts';

interface Thread {
  readonly worker: Worker;
  readonly port: MessagePort;
  /** The number of tasks that the thread has not completed. */
  open: number;
}

/**
 * If no thread responds for this long, the threads are presumed dead. No shrink candidate takes that long.
 */
const silenceMsMax = 600_000;

/**
 * Runs candidates in worker threads. The search is synchronous, so the caller blocks until a result arrives.
 * Results of candidates that are no longer needed are dropped.
 */
export class ShrinkThreads implements ParallelRunner {
  readonly width: number;
  private readonly threads: readonly Thread[];
  private readonly resultCount = new Int32Array(new SharedArrayBuffer(4));
  private next = 0;
  private windowStart = 0;
  private readonly results = new Map<number, ShrinkTaskResult>();

  /** `own` is the scenario's file, or null for a built-in scenario. */
  constructor(jobs: number, base: RunRequest, own: (LoadedScenario & { readonly path: string }) | null) {
    this.width = jobs;
    this.threads = Array.from({ length: jobs }, () => this.start(base, own));
  }

  private start(
    { scenario, ...base }: RunRequest,
    own: (LoadedScenario & { readonly path: string }) | null,
  ): Thread {
    if (own === null && findScenario(scenario.name) === undefined)
      throw new Error(`${scenario.name} is not a built-in scenario, and has no file`);
    const { port1, port2 } = new MessageChannel();
    const file = own === null ? null : { path: own.path, module: own.module };
    const { resultCount } = this;
    const data: ShrinkWorkerData = { base, scenario: scenario.name, file, port: port2, resultCount };
    const worker = startThread('shrink', { workerData: data, transferList: [port2] });
    worker.unref();
    port1.unref();
    return { worker, port: port1, open: 0 };
  }

  first(
    candidates: readonly ShrinkCase[],
    target: string,
  ): { readonly position: number; readonly file: RunFile } | null {
    const from = this.next;
    this.windowStart = from;
    this.results.clear();
    for (const candidate of candidates) this.post({ number: this.next++, candidate, target });
    for (let position = 0; position < candidates.length; position++) {
      const { bytes, error } = this.waitForResult(from + position);
      if (error !== null) throw new Error(error);
      if (bytes !== null) return { position, file: decodeRunFile(bytes) };
    }
    return null;
  }

  private post(task: ShrinkTask): void {
    const [free] = [...this.threads].sort((a, b) => a.open - b.open);
    if (free === undefined) throw new Error('the shrink pool has no threads');
    free.open++;
    // oxlint-disable-next-line unicorn/require-post-message-target-origin
    free.port.postMessage(task);
  }

  /** Blocks until the result of this task arrives. */
  private waitForResult(number: number): ShrinkTaskResult {
    for (;;) {
      const seen = Atomics.load(this.resultCount, 0);
      this.receive();
      const found = this.results.get(number);
      if (found !== undefined) {
        this.results.delete(number);
        return found;
      }
      if (Atomics.wait(this.resultCount, 0, seen, silenceMsMax) === 'timed-out')
        throw new Error(`no shrink thread has responded for ${silenceMsMax / 1000} s`);
    }
  }

  private receive(): void {
    for (const thread of this.threads) {
      for (;;) {
        const received = receiveMessageOnPort(thread.port) as
          { readonly message: ShrinkTaskResult } | undefined;
        if (received === undefined) break;
        thread.open--;
        const { message } = received;
        // Drop late results from an earlier batch.
        if (message.number >= this.windowStart) this.results.set(message.number, message);
      }
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.threads.map(({ worker }) => worker.terminate()));
  }
}
