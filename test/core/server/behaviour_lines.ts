import { readFileSync } from 'node:fs';

/** A behaviour that etcd reimplementations often get wrong, and the test that covers it. */
export interface BehaviourLine {
  readonly section: string;
  readonly line: string;
  /** Path relative to test/core. */
  readonly file: string;
  readonly test: string;
}

/** Reads testdata/behaviour.txt. Throws on a line without a test. */
export function behaviourLines(): BehaviourLine[] {
  const text = readFileSync(new URL('testdata/behaviour.txt', import.meta.url), 'utf8');
  const lines: BehaviourLine[] = [];
  let section = '';
  let open = '';
  for (const row of text.split('\n')) {
    const named = /^ {2}(\S+\.test\.ts): (.*)$/.exec(row);
    if (open !== '' && named === null) throw new Error(`${open}: a test must follow`);
    if (named !== null) {
      lines.push({ section, line: open, file: named[1] ?? '', test: named[2] ?? '' });
      open = '';
    } else if (row.startsWith('== ')) section = row.slice(3);
    else if (row !== '' && !row.startsWith('#')) open = row;
  }
  return lines;
}
