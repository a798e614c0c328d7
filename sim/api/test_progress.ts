/**
 * What a running `simTest` shows and keeps, so that a long test is not silent and an interrupted one has lost nothing.
 * It prints whole lines, because a test runner owns the terminal. A test that ends within seconds prints and writes
 * nothing.
 */
import { join } from 'node:path';
import { printError } from '../../core/serve/host/printing.ts';
import { UsageError } from '../base/usage_error.ts';
import { msg } from '../base/message.ts';
import { createViolation } from '../trace/violation.ts';
import type { SwarmResult } from '../search/swarm.ts';
import type { SessionLine } from '../search/swarm_results.ts';
import { formatElapsed, grouped, plural } from './format.ts';
import { resultsFileName, ResultsWriter } from './swarm_results.ts';

export interface TestProgressOptions {
  readonly name: string;
  /** The number of seeds, which may be Infinity. */
  readonly seeds: number;
  readonly timeMs: number;
  /** Creates the directory for the results file, and returns it with the file's header. */
  readonly open: () => { readonly directory: string; readonly session: SessionLine };
  /** Whether the results are written even if the test is short. */
  readonly keepsResults: boolean;
  /** Called with the progress and the results file whenever a line is printed. */
  readonly onProgress: (summary: string) => void;
}

const quietMs = 3000;
/** The interval between two lines doubles until it is this long. */
const intervalMsMax = 20_000;

export class TestProgress {
  private readonly options: TestProgressOptions;
  private readonly now: () => number;
  private readonly startMs: number;
  private dueMs = quietMs;
  private count = 0;
  private last = { count: 0, elapsedMs: 0 };
  private readonly unwritten: SwarmResult[] = [];
  /** Null if the file cannot be written, which must not change the test's verdict. */
  private file: { readonly path: string; readonly writer: ResultsWriter } | null | undefined;

  /** `now` is a clock in milliseconds. */
  constructor(options: TestProgressOptions, now = (): number => performance.now()) {
    this.options = options;
    this.now = now;
    this.startMs = now();
  }

  private get elapsedMs(): number {
    return this.now() - this.startMs;
  }

  /** Records the result of a seed. `jobs` is the number of threads that run seeds. */
  add(result: SwarmResult, jobs: number): void {
    const { elapsedMs } = this;
    this.count++;
    this.unwritten.push({
      ...result,
      failures: result.failures.map(withoutValues),
      endedMs: Math.round(elapsedMs),
    });
    if (elapsedMs >= quietMs || this.options.keepsResults) this.write();
    if (!result.passed) this.announce(`seed ${result.seed} failed`);
    else if (this.isDue()) {
      const progress = this.describe(jobs);
      this.print(progress);
      this.options.onProgress(this.file ? `${progress}. The results are in ${this.file.path}` : progress);
    }
  }

  /** Prints a line now, unless the test has only just started. */
  announce(text: string): void {
    if (this.elapsedMs >= quietMs) this.print(text);
  }

  /** Prints a line if the last one was a while ago. */
  update(text: string): void {
    if (this.isDue()) this.print(text);
  }

  print(text: string): void {
    printError(`RUNS    ${this.options.name}: ${text}\n`);
  }

  close(): void {
    this.file?.writer.close();
    this.file = null;
  }

  private isDue(): boolean {
    const { elapsedMs } = this;
    if (elapsedMs < this.dueMs) return false;
    this.dueMs = elapsedMs + Math.min(elapsedMs, intervalMsMax);
    return true;
  }

  /** Returns a text such as `34 of 200 seeds, 2 jobs, about 1 min 50 s left`. */
  private describe(jobs: number): string {
    const { count, elapsedMs, last, options } = this;
    this.last = { count, elapsedMs };
    const done =
      options.seeds === Infinity
        ? plural(count, 'seed')
        : `${grouped(count)} of ${plural(options.seeds, 'seed')}`;
    // The first runs are several times slower than the rest, so only the last interval predicts anything.
    const seedsMs = ((options.seeds - count) * (elapsedMs - last.elapsedMs)) / (count - last.count);
    const leftMs = Math.max(0, Math.min(seedsMs, options.timeMs - elapsedMs));
    const left = last.count === 0 ? '' : `, about ${formatElapsed(Math.ceil(leftMs / 1000) * 1000)} left`;
    return `${done}, ${plural(jobs, 'job')}${left}`;
  }

  private write(): void {
    try {
      if (this.file === undefined) {
        const { directory, session } = this.options.open();
        const path = join(directory, resultsFileName(session.shard));
        this.file = { path, writer: new ResultsWriter(path, session, 0) };
      }
      for (const result of this.unwritten.splice(0)) this.file?.writer.add(result);
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      this.close();
    }
  }
}

/** A violation's values may be credentials, which only the report's redaction recognizes. */
function withoutValues({
  id,
  atNs,
  location,
}: SwarmResult['failures'][number]): SwarmResult['failures'][number] {
  const message = msg('test/seed-failed', 'run the seed again to see the details');
  return { ...createViolation(id, message, atNs, location && { location }), signature: id };
}
