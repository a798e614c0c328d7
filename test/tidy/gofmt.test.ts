import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { hasGo } from '../sim/runtimes/go/support.ts';
import { root } from './sources.ts';

it.runIf(hasGo)("Go's overlay and the examples are formatted by gofmt", { tags: 'slow' }, () => {
  const listed = ['ls-files', 'sim/*.go', 'examples/*.go'];
  const files = execFileSync('git', listed, { cwd: root, encoding: 'utf8' }).trim().split('\n');
  expect(files).toContainEqual(expect.stringContaining('overlay/'));
  expect(execFileSync('gofmt', ['-l', ...files], { cwd: root, encoding: 'utf8' })).toBe('');
});
