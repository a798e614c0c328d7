/** Tests the code coverage of Node programs. test/sim/testing/coverage.long.test.ts has the reports. */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { Nemesis } from '../../../../sim/faults/nemesis.ts';
import { addCoverage, formatLcov } from '../../../../sim/files/coverage_files.ts';
import { LocalRunner } from '../../../../sim/pool/local_runner.ts';
import { SeedCoverage } from '../../../../sim/pool/seed_coverage.ts';
import type { LoadedScenario } from '../../../../sim/load/loader.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { CompleteScenario } from '../../../../sim/run/scenario/scenario.ts';
import { recordInputs } from '../../../../sim/runtimes/node/cached_run.ts';
import { type Coverage, withCoverage } from '../../../../sim/runtimes/node/code_coverage/counts.ts';
import { node } from '../../../../sim/runtimes/node/node.ts';
import { nodeWorkload } from '../../../../sim/runtimes/node/workload.ts';
import { coveredCommonTypeScript, coveredProgram, expectedCounts, lcovCounts } from './covered_programs.ts';
import { project, scenarioOf } from './project.ts';

type Files = Readonly<Record<string, string>>;

const entryOnly = (files: Files, fields: object = {}): CompleteScenario =>
  scenarioOf(files, (program) => ({
    machines: { app: program(Object.keys(files)[0] ?? '') },
    durationMs: 1000,
    ...fields,
  }));

function lcovOf(scenario: CompleteScenario, seeds = ['1']): string {
  const coverage: Coverage = [];
  for (const seed of seeds)
    expect(withCoverage(coverage, () => runScenario({ scenario, seed })).info.verdict.violations).toEqual([]);
  return formatLcov(addCoverage([], coverage));
}

it.each([coveredProgram, coveredCommonTypeScript])(
  'counts the lines of each kind of module (%#)',
  { tags: 'long' },
  (files) => {
    const lcov = lcovOf(entryOnly(files), ['1', '2']);
    expect(lcovCounts(lcov)).toMatchObject(expectedCounts(files, 2));
    const typed = lcov.slice(lcov.search(/SF:.*typed/));
    const functions = Array.from(
      typed.matchAll(/^FNDA:(\d+),([^<].*?):/gm),
      ([, count, name]) => `${name} ${count}`,
    );
    expect(functions).toEqual(['unused 0', 'Store 2', 'add 6', 'classify 4', 'fill 2', '(anonymous) 4']);
  },
);

it('does not count the handlers through which an ended process unwinds', { tags: 'slow' }, () => {
  const files = {
    'app.cjs': `try {
  console.log('leaving'); // 1
  process.exit(0);
} catch {
  console.log('caught'); // 0
} finally {
  console.log('finally'); // 0
}`,
  };
  expect(lcovCounts(lcovOf(entryOnly(files)))).toMatchObject(expectedCounts(files));
});

it('counts no handler that only a kill has entered', { tags: 'slow' }, () => {
  const files = {
    'app.cjs': `try {
  require('node:fs').writeFileSync('/data/a', 'x');
  require('node:fs').statSync('/data/a');
} catch {
  console.log('failed'); // 0
}
setInterval(() => {}, 1000); // 1`,
  };
  function* nemesis(faults: Nemesis) {
    yield* faults.untilBoundary({ machine: 'app', kind: 'write' });
    faults.kill('app');
  }
  expect(lcovCounts(lcovOf(entryOnly(files, { nemesis })))).toMatchObject(expectedCounts(files));
});

function runnerOf(scenario: CompleteScenario) {
  const coverage = new SeedCoverage();
  const runner = new LocalRunner({
    scenario: scenario as LoadedScenario,
    settings: { bugs: [] },
    replayStored: () => undefined,
    isSought: () => false,
    onRun: () => undefined,
    onStep: () => undefined,
    coverage,
  });
  return { runner, coverage };
}

it('counts a seed once, although the test repeats it', { tags: 'slow' }, () => {
  const files = { 'app.cjs': `console.log('hello'); // 1` };
  const { runner, coverage } = runnerOf(entryOnly(files));
  runner.run('1');
  coverage.count('1');
  runner.run('1');
  coverage.count('1');
  runner.run('2');
  expect(lcovCounts(formatLcov(coverage.total))).toEqual(expectedCounts(files));
});

it('leaves the digest as it is, and counts no other run', { tags: 'slow' }, () => {
  const files = {
    'app.cjs': `require('node:async_hooks').createHook({ init() {} }).enable(); // 1
console.log(Math.random(), new Error().stack, Object.getOwnPropertyNames(globalThis).length);
Promise.resolve().then(() => process.exit(0));`,
  };
  const request = { scenario: entryOnly(files), seed: '1' };
  const { digest } = runScenario(request).info;
  const coverage: Coverage = [];
  withCoverage(coverage, () => {
    expect(recordInputs(() => runScenario(request)).result.info.digest).toBe(digest);
    expect(runScenario(request).info.digest).toBe(digest);
  });
  runScenario(request);
  expect(lcovCounts(formatLcov(addCoverage([], coverage)))).toMatchObject(expectedCounts(files));
});

it('leaves out packages, and a module whose text is not that of its file', () => {
  const lcov = lcovOf(
    entryOnly({
      'app.cjs': `require('dependency');
require.extensions['.txt'] = (module, path) => module._compile('exports.a = 1;', path);
require('./hooked.txt');`,
      'node_modules/dependency/index.js': 'exports.a = 1;',
      'hooked.txt': 'hello',
    }),
  );
  expect(lcov.match(/^SF:.*/gm)).toEqual([expect.stringMatching(/app\.cjs$/)]);
});

it('keeps apart two projects that have the same file', () => {
  const text = `console.log('hello');`;
  const folder = project({
    'a/package.json': '{}',
    'a/app.cjs': text,
    'b/package.json': '{}',
    'b/app.cjs': text,
  });
  const machines = { a: node(join(folder, 'a/app.cjs')), b: node(join(folder, 'b/app.cjs'), { count: 2 }) };
  expect(lcovOf(scenarioOf({}, { machines, durationMs: 1000 }))).toMatch(
    /a\/app.*DA:1,1\n.*b\/app.*DA:1,2\n/s,
  );
});

it('counts child processes, worker threads and workloads', { tags: 'long' }, () => {
  const files = {
    'app.cjs': `require('node:child_process').fork(__dirname + '/child.cjs'); // 1
new (require('node:worker_threads').Worker)(__dirname + '/thread.cjs');`,
    'child.cjs': `console.log('child'); // 1`,
    'thread.cjs': `console.log('thread'); // 1`,
    'clients.mjs': `export default async function (client) {
  await client.operation({ kind: 'nothing' }, async () => 1); // 2
}`,
  };
  const workload = nodeWorkload(join(project(files), 'clients.mjs'));
  expect(lcovCounts(lcovOf(entryOnly(files, { workload, clients: 2 })))).toMatchObject(expectedCounts(files));
});

it('keeps counting code that V8 has optimized', { tags: 'long' }, () => {
  const files = {
    'app.cjs': `function step(n) {
  return n + 1; // 300000
}
let total = 0;
setTimeout(() => { for (let i = 0; i < 300000; i++) total = step(total); }, 10);`,
  };
  expect(lcovCounts(lcovOf(entryOnly(files), ['1', '2', '3']))).toMatchObject(expectedCounts(files, 3));
});
