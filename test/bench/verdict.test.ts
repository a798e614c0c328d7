import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { root } from '../tidy/sources.ts';

const node = (...args: string[]) => spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' });

it(
  'the verdict benchmark ends a busy process at its CPU budget, and keeps the exit code of another',
  { tags: 'long' },
  () => {
    const script = `const { measure } = await import('./tools/verdict/measure.mjs');
const results = [await measure('.', ['-e', 'for (;;);'], { cpuSecondsMax: 0.5 }), await measure('.', ['-e', 'process.exit(3)'])];
console.log(JSON.stringify(results));`;
    const [busy, brief] = JSON.parse(node('--input-type=module', '-e', script).stdout);
    expect([busy.code, brief.code]).toEqual([null, 3]);
    expect(busy.cpuSeconds).toBeGreaterThanOrEqual(0.5);
    expect(brief.peakMegabytes).toBeGreaterThan(0);
  },
);

it.each([
  [['speed'], 'there is no part "speed"'],
  [['--against', 'no-such-commit'], '--against no-such-commit: expected a commit'],
])('the verdict benchmark refuses %j', { tags: 'slow' }, (args, problem) => {
  expect(node('tools/verdict/main.mjs', ...args)).toMatchObject({
    status: 2,
    stderr: expect.stringContaining(problem),
  });
});
