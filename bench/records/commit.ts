import { spawnSync } from 'node:child_process';
import { root } from '../../tools/setup.ts';

/** The files that a measurement writes, or that cannot affect one. */
const notCode = [
  '*.md',
  'docs',
  'bench/records/results',
  'scenarios/bugs/hunted.ts',
  'test/support/testdata/fault_schedules.jsonl',
  'test/external/*/results.json',
];

/**
 * Returns the commit for a record. If the code differs from that commit, it warns and returns `uncommitted`,
 * which test/bench/records.test.ts rejects in a committed record.
 */
export function measuredCommit(cwd = root) {
  const git = (...args: string[]) => spawnSync('git', args, { cwd, encoding: 'utf8' });
  const { status, stdout } = git('status', '--short', '--', ...notCode.map((path) => `:!${path}`));
  if (status === 0 && stdout === '') return git('rev-parse', '--short=8', 'HEAD').stdout.trim();
  process.stderr.write('warning: the code has uncommitted changes, so this record cannot be published.\n');
  return 'uncommitted';
}
