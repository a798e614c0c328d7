/** The selection of Go packages by `tests()`, which needs no Go. */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { tests, type TestsOptions } from '../../../../sim/workloads/tests/workload.ts';
import { folderWith } from './support.ts';

const names = [
  'go.mod',
  'a/a_test.go',
  'a/b/b_test.go',
  'a/testdata/x_test.go',
  '_old/x_test.go',
  'vendor/x/x_test.go',
  'untested/x.go',
  'other/go.mod',
  'other/x_test.go',
];

function select(patterns: string[], options: TestsOptions = {}) {
  const folder = folderWith(Object.fromEntries(names.map((name) => [name, ''])));
  return tests(
    patterns.map((each) => join(folder, each)),
    options,
  ).options;
}

it('selects the packages that go test would', () => {
  expect(select(['...', 'a'])).toMatchObject({ files: ['./a', './a/b'] });
  expect(select(['a'])).toMatchObject({ files: ['./a'] });
});

it.each<[string[], TestsOptions, RegExp]>([
  [['untested'], {}, /untested has no _test\.go file/],
  [['.'], {}, /add \/\.\.\. to/],
  [['a/*_test.go'], {}, /name a directory/],
  [['a', 'other'], {}, /share one go\.mod/],
  [['a'], { goArgs: ['-race'] }, /-race does not work/],
  [['a'], { goArgs: ['-run TestA'] }, /"-run TestA" is not one of the supported flags/],
  [['a'], { goArgs: ['-run'] }, /-run needs a value/],
  [['a'], { runner: 'jest' }, /runner/],
])('rejects %j with %j', (patterns, options, message) => {
  expect(() => select(patterns, options)).toThrow(message);
});
