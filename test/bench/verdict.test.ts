import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { root } from '../tidy/sources.ts';

const node = (...args: string[]) => spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' });

it('a measured process has its exit code, its CPU time and its memory', { tags: 'slow' }, () => {
  const script = `const { measure } = await import('./bench/speed/verdict/measure.ts');
console.log(JSON.stringify(await measure('.', ['-e', 'process.exit(3)'])));`;
  const { code, cpuSeconds, peakMegabytes } = JSON.parse(node('--input-type=module', '-e', script).stdout);
  expect([code, cpuSeconds > 0, peakMegabytes > 0]).toEqual([3, true, true]);
});

it.each([
  [['speed'], 'there is no part or row "speed"'],
  [['pass/bill'], 'there is no part or row "pass/bill"'],
  [['--against', 'no-such-commit'], '--against no-such-commit: expected a commit'],
])('the verdict benchmark refuses %j', { tags: 'slow' }, (args, problem) => {
  expect(node('bench/speed/verdict/main.ts', ...args)).toMatchObject({
    status: 2,
    stderr: expect.stringContaining(problem),
  });
});

/** Runs the benchmark, and returns the figures of each row. */
function runBenchmark(...args: string[]) {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-verdict-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const out = join(folder, 'results.json');
  node('bench/speed/verdict/main.ts', ...args, '--out', out);
  const { results } = JSON.parse(readFileSync(out, 'utf8'));
  return results.map(({ now }: { now: unknown }) => now);
}

it('a passing test is measured', { tags: 'long' }, () => {
  const [row] = runBenchmark('pass/etcd', '--seeds=2');
  expect([row.seeds, row['CPU s'] > 0]).toEqual([2, true]);
});

it('a failing test is timed at its notice and at its end', { tags: 'long' }, () => {
  const [row] = runBenchmark('failure/etcd');
  expect(row['to notice']).toBeGreaterThan(0);
  expect(row['CPU s']).toBeGreaterThan(row['to notice']);
});
