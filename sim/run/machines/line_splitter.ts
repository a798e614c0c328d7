/** Splits what a process writes to a standard stream into lines. */

/** Output without a line break is passed on at this length, so that it counts toward the run's memory. */
export const lineLengthMax = 2 ** 24;

/** Takes time in proportion to the text, however it is divided into writes. */
export class LineSplitter {
  private readonly onLine: (line: string) => void;
  private readonly prepare: (text: string) => string;
  private unfinished = '';

  /** `prepare` can change the text before it is split. */
  constructor(onLine: (line: string) => void, prepare = (text: string): string => text) {
    this.onLine = onLine;
    this.prepare = prepare;
  }

  write(text: string): void {
    this.unfinished += text;
    if (text.includes('\n')) this.passLines();
    else if (this.unfinished.length >= lineLengthMax) this.flush();
  }

  /** Passes on the rest, including a last line that has no line break. */
  flush(): void {
    if (this.unfinished === '') return;
    if (!this.unfinished.endsWith('\n')) this.unfinished += '\n';
    this.passLines();
  }

  private passLines(): void {
    const text = (this.unfinished = this.prepare(this.unfinished));
    // A fault may land at any line. The write has happened by then, so the process's end flushes the rest.
    for (let start = 0, end; (end = text.indexOf('\n', start)) >= 0; start = end + 1) {
      this.unfinished = text.slice(end + 1);
      this.onLine(text.slice(start, end));
    }
  }
}
