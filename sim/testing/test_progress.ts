/**
 * Prints the progress of a running `simTest`. It prints whole lines, because a test runner owns the terminal.
 * A test that ends within seconds prints nothing. After its first line, it prints only a rare sign of life.
 */
import { grouped } from '../base/format_values.ts';
import { printUnbuffered } from '../../core/host/printing.ts';
import { formatElapsed, plural, signOfLifeMs } from '../report/format.ts';
import { setProgressHook } from '../world/progress_hook.ts';

export interface TestProgressOptions {
  readonly name: string;
  readonly timeMs: number;
}

const quietMs = 3000;
/** A line in the middle of a run waits this much longer, because one between two runs says more. */
const midRunDelayMs = 1000;

export class TestProgress {
  private readonly options: TestProgressOptions;
  private readonly now: () => number;
  private readonly startMs: number;
  private dueMs = quietMs;
  private last: { readonly count: number; readonly elapsedMs: number } | undefined;

  /** `now` is a clock in milliseconds. */
  constructor(options: TestProgressOptions, now = (): number => performance.now()) {
    this.options = options;
    this.now = now;
    this.startMs = now();
  }

  get elapsedMs(): number {
    return this.now() - this.startMs;
  }

  /** Whether the test has taken long enough to show its progress. */
  get isLong(): boolean {
    return this.elapsedMs >= quietMs;
  }

  /**
   * If the last line was a while ago, prints and returns a text such as `34 of 200 runs, 2 jobs, about 50 s
   * left`. `total` may be Infinity.
   */
  countRuns(count: number, total: number, jobs: number): string | undefined {
    const { elapsedMs, last, options } = this;
    // The lines from within slow seeds must not crowd out this one.
    if (elapsedMs < (last === undefined ? quietMs : last.elapsedMs + signOfLifeMs)) return undefined;
    this.dueMs = elapsedMs + signOfLifeMs;
    this.last = { count, elapsedMs };
    const parts = [
      total === Infinity ? plural(count, 'run') : `${grouped(count)} of ${plural(total, 'run')}`,
      plural(jobs, 'job'),
    ];
    // The first runs are several times slower than the rest, so only the last interval predicts anything.
    if (last !== undefined && count > last.count) {
      const runsMs = ((total - count) * (elapsedMs - last.elapsedMs)) / (count - last.count);
      const leftMs = Math.max(0, Math.min(runsMs, options.timeMs - elapsedMs));
      if (leftMs < Infinity) parts.push(`about ${formatElapsed(Math.ceil(leftMs / 1000) * 1000)} left`);
    }
    this.print(parts.join(', '));
    return parts.join(', ');
  }

  /** Starts a step, and prints it if the last line was a while ago. */
  update(step: string): void {
    this.startStep(step);
    if (this.isDue()) this.print(step);
  }

  /** Names the current work. It is printed only if its runs would otherwise keep the test silent. */
  startStep(step: string): void {
    setProgressHook(() => {
      if (this.isDue(midRunDelayMs)) this.print(step);
    });
  }

  close(): void {
    setProgressHook(undefined);
  }

  print(text: string): void {
    printUnbuffered(`RUNS    ${this.options.name}: ${text}\n`);
  }

  private isDue(delayMs = 0): boolean {
    const { elapsedMs } = this;
    if (elapsedMs < this.dueMs + delayMs) return false;
    this.dueMs = elapsedMs + signOfLifeMs;
    return true;
  }
}
