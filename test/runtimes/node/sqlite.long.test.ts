/** Tries a crash at every system call of SQLite's commits. */
import { expect, it } from 'vitest';
import { tryCrashPoints } from '../../../sim/api/library.ts';
import { scenarioOf } from './project.ts';
import { committing, keepsCommits } from './sqlite_programs.ts';

it.each([
  ['pragma journal_mode = wal; pragma synchronous = full', []],
  ['pragma synchronous = extra', []],
  // These keep the database consistent, but may undo a commit (https://sqlite.org/pragma.html#pragma_synchronous).
  ['pragma journal_mode = wal; pragma synchronous = normal', ['scenario/check']],
  ['pragma synchronous = full', ['scenario/check']],
])('with %s, crashes violate %j', (pragmas, failed) => {
  const { points, failures } = tryCrashPoints(scenarioOf(committing(pragmas), keepsCommits));
  expect(points).toBeGreaterThan(10);
  expect([...new Set(failures.flatMap(({ run }) => run.violations.map(({ id }) => id)))]).toEqual(failed);
});
