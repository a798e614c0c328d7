/** The progress of shrinking and explaining, on stderr. */
import { printError } from '../../core/host/printing.ts';
import type { ExplainOptions } from '../../sim/explain/explain.ts';
import { Budget, signOfLifeMs } from '../../sim/report/format.ts';
import { setProgressHook } from '../../sim/world/progress_hook.ts';

/** A phase that ends sooner prints nothing into a log. */
const quietMs = 3000;

/**
 * The progress of one phase. It rewrites one line on a terminal. A log gets one line, and a rare sign of
 * life.
 */
export class StepProgress {
  private readonly label: string;
  private readonly line: Budget;
  private dueMs = quietMs;

  constructor(label: string) {
    this.label = label;
    this.line = new Budget(Infinity, label, true);
  }

  get elapsedMs(): number {
    return this.line.elapsedMs;
  }

  /** Shows the text, also during the runs that follow, until the next call or `clear`. */
  show(text: string): void {
    setProgressHook(() => this.print(text));
    this.print(text);
  }

  private print(text: string): void {
    this.line.show(text);
    if (process.stderr.isTTY || this.elapsedMs < this.dueMs) return;
    this.dueMs = this.elapsedMs + signOfLifeMs;
    printError(`${this.label}  ${text}\n`);
  }

  clear(): void {
    setProgressHook(undefined);
    this.line.clear();
  }
}

/** Calls `work`, and shows the text during its runs. */
export function withProgress<Result>(label: string, text: string, work: () => Result): Result {
  const progress = new StepProgress(label);
  try {
    progress.show(text);
    return work();
  } finally {
    progress.clear();
  }
}

/** Calls `explain` with the options that show its progress. */
export function withExplainProgress<Result>(explain: (options: ExplainOptions) => Result): Result {
  const progress = new StepProgress('explain');
  try {
    return explain({ onReplay: (number) => progress.show(`replay ${number}`) });
  } finally {
    progress.clear();
  }
}
