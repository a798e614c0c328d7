/**
 * libuv's thread pool, on which every asynchronous `fs` call runs:
 *
 *     call -> waits for one of four threads -> takes effect -> the event loop runs the callback
 *
 * Each arrow takes a short random time. So a call is usually not yet done when it returns, it reads its
 * buffer later, and concurrent calls take effect in any order and complete in any other. Jobs leave the queue
 * in order, so a pool of one thread (`UV_THREADPOOL_SIZE=1`) keeps the order, and four slow syncs delay all
 * calls.
 */
import type { SyncKind } from '../../../world/disk/filesystem.ts';
import type { FileErrorCode } from '../../../world/disk/inodes.ts';
import type { RandomStream } from '../../../world/random.ts';
import type { NodeProcess } from '../process.ts';
import { fileError } from './errors.ts';

/** A job's wait between two system calls: a delay in nanoseconds, or the sync of a descriptor. */
export type Wait = number | { readonly descriptor: number; readonly syscall: SyncKind };

/** One libuv request, as a generator of its waits. A failed sync is thrown into it. */
export type Steps<Result = void> = Generator<Wait, Result>;

interface Job {
  readonly steps: Steps<unknown>;
  readonly complete: (error: Error | null, result?: unknown) => void;
}

const threadsDefault = 4;
/** The mean delay until a thread starts a job, and until the event loop sees that it has finished. */
const wakeUpNs = 100_000;

/** The thread pool of one process. */
export class ThreadPool {
  private readonly process: NodeProcess;
  private readonly random: RandomStream;
  private readonly queue: Job[] = [];
  private readonly running = new Set<Job>();
  private threads = 0;

  constructor(process: NodeProcess) {
    this.process = process;
    this.random = process.random.fork('thread pool');
    // libuv joins its threads at exit, so requests that were submitted still take effect. Their callbacks do
    // not run.
    process.atExit.push(() => {
      for (const { steps } of [...this.running, ...this.queue]) {
        try {
          this.runBlocking(steps);
        } catch {
          // The callback that would have received the error never runs.
        }
      }
    });
  }

  /** Runs a request on the calling thread, as the `Sync` functions do. Only a slow sync takes time. */
  runBlocking<Result>(steps: Steps<Result>): Result {
    let step = steps.next();
    while (step.done !== true) {
      const wait = step.value;
      if (typeof wait === 'number') step = steps.next();
      else {
        const result = this.process.system.call.file(['fsyncNow', [wait.descriptor, wait.syscall]]);
        if ('value' in result) this.process.block(result.value as number);
        step = 'code' in result ? steps.throw(fileError(result.code, wait.syscall)) : steps.next();
      }
    }
    return step.value;
  }

  /** Queues a request. It keeps the process alive until `then` is called, in an event of its own. */
  submit(steps: Steps<unknown>, then: Job['complete']): void {
    // Like libuv, read the variable at the first request.
    this.threads ||= Math.max(1, Number(this.process.api.env?.['UV_THREADPOOL_SIZE'] ?? threadsDefault) || 1);
    this.queue.push({ steps, complete: this.process.awaited(then) });
    this.startNext();
  }

  /** Draws the time between two system calls of one job. */
  drawGapNs(): number {
    return wakeUpNs / 2 + this.random.exponential(wakeUpNs);
  }

  private startNext(): void {
    const job = this.running.size < this.threads ? this.queue.shift() : undefined;
    if (job === undefined) return;
    this.running.add(job);
    // A thread can be quicker than the rest of the code that submitted the job. If other jobs are queued,
    // this could recurse without a bound.
    if (this.queue.length === 0 && this.random.chance(1, 4)) this.advance(job, null);
    else this.process.later(() => this.advance(job, null), this.random.exponential(wakeUpNs));
  }

  private advance(job: Job, failure: Error | null): void {
    const { process } = this;
    let step: IteratorResult<Wait>;
    try {
      step = failure === null ? job.steps.next() : job.steps.throw(failure);
    } catch (error) {
      return this.finish(job, error as Error);
    }
    if (step.done === true) return this.finish(job, null, step.value);
    const wait = step.value;
    if (typeof wait === 'number') return process.later(() => this.advance(job, null), wait);
    const synced = process.registerOnce((code: FileErrorCode | null) =>
      this.advance(job, code === null ? null : fileError(code, wait.syscall)),
    );
    process.system.send.fsync(wait.descriptor, synced, wait.syscall);
  }

  private finish(job: Job, ...outcome: Parameters<Job['complete']>): void {
    this.running.delete(job);
    if (this.process.isOver) return;
    // As in Node, an error from the thread pool has no stack frames.
    const [error] = outcome;
    if (error !== null) error.stack = `${error.name}: ${error.message}`;
    this.process.later(() => job.complete(...outcome), wakeUpNs / 2 + this.random.exponential(wakeUpNs / 2));
    this.startNext();
  }
}
