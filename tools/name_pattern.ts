// Vitest passes if `--testNamePattern` selects no test, so a renamed test would drop out of a script unnoticed.
// This reporter fails such a run. Each alternative of the pattern must select a test that runs.
import type { Reporter, TestModule, Vitest } from 'vitest/node';

/** Returns vitest's arguments, with this reporter if they have a name pattern. */
export function withPatternCheck(args: readonly string[]): string[] {
  const has = (option: RegExp): boolean => args.some((arg) => option.test(arg));
  if (!has(/^(?:-t|--testNamePattern|--test-name-pattern)(?:=|$)/)) return [...args];
  // A reporter in the arguments replaces those of the configuration.
  const printer = has(/^--reporters?(?:=|$)/) ? [] : ['--reporter=minimal'];
  return [...args, ...printer, `--reporter=${import.meta.filename}`];
}

/** Splits a regular expression at each `|` outside its groups and character classes. */
export function alternativesOf(pattern: string): string[] {
  const alternatives = [''];
  let depth = 0;
  for (const token of pattern.match(/\\.|\[(?:\\.|[^\]\\])*\]|./gs) ?? []) {
    if (token === '(') depth++;
    if (token === ')') depth--;
    alternatives.push(token === '|' && depth === 0 ? '' : `${alternatives.pop()}${token}`);
  }
  return alternatives;
}

export default class NamePatternReporter implements Reporter {
  private pattern = '';

  onInit({ config }: Vitest): void {
    this.pattern = config.testNamePattern?.source ?? '';
  }

  onTestRunEnd(modules: readonly TestModule[]): void {
    const names = modules
      .flatMap(({ children }) => [...children.allTests('passed'), ...children.allTests('failed')])
      .map(({ fullName }) => fullName);
    for (const alternative of alternativesOf(this.pattern)) {
      const pattern = new RegExp(alternative);
      if (names.some((name) => pattern.test(name))) continue;
      process.stderr.write(
        `--testNamePattern: no test that ran matches "${alternative}". Check the test's name, file and tier.\n`,
      );
      process.exitCode = 1;
    }
  }
}
