import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { root } from '../tidy/sources.ts';

const node = (...args: string[]) => spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' });

it('a measured process has its exit code, its CPU time and its memory', () => {
  const script = `const { measure } = await import('./tools/verdict/measure.mjs');
console.log(JSON.stringify(await measure('.', ['-e', 'process.exit(3)'])));`;
  const { code, cpuSeconds, peakMegabytes } = JSON.parse(node('--input-type=module', '-e', script).stdout);
  expect([code, cpuSeconds > 0, peakMegabytes > 0]).toEqual([3, true, true]);
});

it.each([
  [['speed'], 'there is no part "speed"'],
  [['--against', 'no-such-commit'], '--against no-such-commit: expected a commit'],
])('the verdict benchmark refuses %j', { tags: 'slow' }, (args, problem) => {
  expect(node('tools/verdict/main.mjs', ...args)).toMatchObject({
    status: 2,
    stderr: expect.stringContaining(problem),
  });
});
