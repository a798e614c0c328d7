/**
 * Prints what `go test` would print for one process. The binary always runs with `-test.v=test2json` (see
 * test_process.ts), because other output would be another run. So this lays out its lines as Go does:
 *
 *     with -v                            without
 *     === RUN   TestAdd                  --- FAIL: TestAdd (0.00s)
 *         add_test.go:16: got 4              add_test.go:16: got 4
 *     --- FAIL: TestAdd (0.00s)
 *
 * In both, the verdicts of subtests follow that of their parent. Without -v, a process that passes prints
 * only its last line.
 */
import { nsPerSecond } from '../../../core/limits.ts';
import type { TestFlags } from './test_flags.ts';

const indent = (line: string): string => `    ${line}`;

/** The output of one process. */
export class TestOutput {
  private readonly importPath: string;
  private readonly flags: TestFlags;
  private readonly isContinuation: boolean;
  private readonly print: (line: string) => void;
  /** By test: the lines that follow its verdict. */
  private readonly below = new Map<string, string[]>();
  /** Without -v: the lines to print if the process fails. */
  private readonly held: string[] = [];

  /** `isContinuation` is true if it runs the tests that remain after its package has failed. */
  constructor(importPath: string, flags: TestFlags, isContinuation: boolean, print: (line: string) => void) {
    this.importPath = importPath.replace(/\/$/, '');
    this.flags = flags;
    this.isContinuation = isContinuation;
    this.print = print;
  }

  /** Adds a line. `test` has logged it, or is '' if it was printed directly. */
  addText(text: string, test: string): void {
    const line = this.flags.hasFullPaths ? text : text.replace(/^( +)\S*\/(?=\S+\.go:\d+: )/, '$1');
    const own = this.flags.isVerbose ? undefined : this.below.get(test);
    if (own === undefined) this.write(line);
    else own.push(line);
  }

  /** Adds a line of package `testing`, such as `=== RUN   TestAdd`. */
  addFrame(frame: string, action: string | undefined, test: string): void {
    const { isVerbose } = this.flags;
    if (action === undefined) return this.isContinuation && frame === 'PASS' ? undefined : this.write(frame);
    if (action === 'RUN') this.below.set(test, []);
    if (frame.startsWith('===')) return isVerbose && action !== 'NAME' ? this.write(frame) : undefined;
    const lines = [frame.trimStart(), ...(this.below.get(test) ?? [])];
    this.below.delete(test);
    if (!isVerbose && action !== 'FAIL') return;
    // The name of a subtest may have slashes of its own.
    const parent = [...this.below.keys()].findLast((name) => test.startsWith(`${name}/`));
    for (const line of lines)
      if (parent === undefined) this.write(line);
      else this.below.getOrInsertComputed(parent, () => []).push(indent(line));
  }

  /** Prints the package's result. `code` is undefined if the process was killed. */
  end(code: number | undefined, elapsedNs: number): void {
    if (code === 0 && this.isContinuation) return;
    if (code !== 0) for (const line of [this.held, ...this.below.values()].flat()) this.print(line);
    if (code === undefined) this.print('signal: killed');
    this.print(
      `${code === 0 ? 'ok  ' : 'FAIL'}\t${this.importPath}\t${(elapsedNs / nsPerSecond).toFixed(3)}s`,
    );
  }

  private write(line: string): void {
    if (this.flags.isVerbose) this.print(line);
    else this.held.push(line);
  }
}
