/** The progress of shrinking and explaining, on stderr. */
import { printError } from '../../core/host/printing.ts';
import type { ExplainOptions } from '../../sim/explain/explain.ts';
import { Budget } from '../../sim/report/format.ts';
import { setProgressHook } from '../../sim/world/progress_hook.ts';

/** The least time between two lines in a log. */
const intervalMs = 5000;

/** Rewrites one line on a terminal. A file or a pipe gets a new line every few seconds. */
export class StepProgress {
  private readonly label: string;
  private readonly line: Budget;
  private printedMs = 0;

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
    if (process.stderr.isTTY || this.elapsedMs - this.printedMs < intervalMs) return;
    this.printedMs = this.elapsedMs;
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
