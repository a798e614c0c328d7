import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { root } from '../tidy/sources.ts';

// The scripts run in a copy without sources, where any build would fail and leave a `dist` directory.
const copy = mkdtempSync(join(tmpdir(), 'detcd-bench-'));
for (const name of readdirSync(join(root, 'tools')).filter((each) => /\.(?:ts|mjs)$/.test(each)))
  cpSync(join(root, 'tools', name), join(copy, 'tools', name));
for (const path of ['cli/require_node.mjs', 'cli/node_version.mjs'])
  cpSync(join(root, path), join(copy, path));
afterAll(() => rmSync(copy, { recursive: true }));

function bench(...args: string[]) {
  const result = spawnSync(process.execPath, ['tools/bench.ts', ...args], { cwd: copy, encoding: 'utf8' });
  expect(readdirSync(copy)).toEqual(['cli', 'tools']);
  return result;
}

it('npm run bench -- --help lists every benchmark, without building', { tags: 'slow' }, () => {
  const { status, stdout } = bench('--help');
  const suites = readFileSync(join(root, 'bench/speed/main.ts'), 'utf8').match(/\w+(?=: bench[A-Z])/g) ?? [];
  const others = [
    'suites',
    'porcupine',
    'real',
    'cluster',
    'page',
    'fleet',
    'bugs',
    'weights',
    'findings',
    'work',
    'verdict',
    'outages',
  ];
  expect(status).toBe(0);
  expect(new Set(stdout.match(/(?<=^ {2})\w+(?= +\S)/gm))).toEqual(new Set([...suites, ...others]));
});

it.each([
  [['speed'], 'there is no benchmark "speed"'],
  [['constructor'], 'there is no benchmark "constructor"'],
  [[], 'usage: npm run bench -- NAME'],
])('npm run bench refuses %j without a stack trace', { tags: 'slow' }, (args, problem) => {
  const { status, stderr } = bench(...args);
  expect(status).toBe(2);
  expect(stderr).toContain(problem);
  expect(stderr).not.toMatch(/^\s+at /m);
});
