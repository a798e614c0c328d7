/** Tries a crash at every system call of SQLite's commits. */
import { expect, it } from 'vitest';
import { tryEverySingleFault } from '../../search/every_single_fault.ts';
import { scenarioOf } from './project.ts';
import { committing, keepsCommits } from './sqlite_programs.ts';

it.each([
  ['pragma journal_mode = wal; pragma synchronous = full', []],
  ['pragma synchronous = extra', []],
  // These keep the database consistent, but may undo a commit (https://sqlite.org/pragma.html#pragma_synchronous).
  ['pragma journal_mode = wal; pragma synchronous = normal', ['scenario/check']],
  ['pragma synchronous = full', ['scenario/check']],
])('with %s, crashes violate %j', (pragmas, failed) => {
  const { runs, failures } = tryEverySingleFault({
    ...scenarioOf(committing(pragmas), keepsCommits),
    nemesis: { faults: ['kill', 'crash'] },
  });
  expect(runs.length).toBeGreaterThan(20);
  const ids = failures.flatMap(({ verdict }) => verdict.violations.map(({ id }) => id));
  expect([...new Set(ids)]).toEqual(failed);
});
