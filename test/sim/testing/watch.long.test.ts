/** Tests `--watch`, `--changed` and `related` with the real vitest. */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, it, onTestFinished } from 'vitest';
import { hasGo } from '../../../sim/runtimes/go/toolchain.ts';
import { project } from '../runtimes/node/project.ts';

const vitest = 'node_modules/vitest/vitest.mjs';
const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('VITEST')));
const warning = /without detcd's plugin/g;

/** Its reporter prints the results of each run as one line, such as `RAN a passed, b failed`. */
const configOf = (plugins: string): string => `import { detcd } from 'detcd/vitest-plugin';
const describe = (module) => /(\\w+)\\.test/.exec(module.moduleId)[1] + ' ' + module.state();
const onTestRunEnd = (modules) => console.log('\\nRAN ' + modules.map(describe).sort().join(', '));
export default {
  plugins: [${plugins}],
  resolve: { alias: { helper: import.meta.dirname + '/helper.mjs' } },
  test: { reporters: [{ onTestRunEnd }], maxWorkers: 1, server: { deps: { external: [/dist.program.(?!vitest)/] } } },
};`;

const scenarioOf = (program: string): string => `{
  machines: { app: ${program} }, durationMs: 100, recoveryMs: 100, nemesis: { faults: [] },
  check: ({ logs }) => !JSON.stringify(logs()).includes('wrong'),
}`;

const testOf = (program: string): string => `import { go, node, simTest } from 'helper';
simTest('is right', { ...${scenarioOf(program)}, seeds: 1, shrinkAttempts: 0 });`;

const common = {
  '.gitignore': 'node_modules',
  'vitest.config.mjs': configOf('detcd()'),
  'helper.mjs': `export { go, node, run } from 'detcd';\nexport { simTest } from 'detcd/vitest';`,
};

const files = {
  ...common,
  'a.test.mjs': testOf(`node('./a.cjs')`),
  'a.cjs': `console.log(require('./word.json'));`,
  'word.json': '"right"',
  'b.test.mjs': testOf(`node('./b.cjs')`),
  'b.cjs': `const fs = require('fs');
for (const name of fs.readdirSync(__dirname + '/data')) console.log(fs.readFileSync(__dirname + '/data/' + name, 'utf8'));`,
  'data/1.txt': 'right',
  'unit.test.mjs': `import { it } from 'vitest';\nit('passes', () => {});`,
};

/** Writes a file, or deletes it if `text` is null. */
function edit(folder: string, name: string, text: string | null): void {
  const path = join(folder, name);
  mkdirSync(dirname(path), { recursive: true });
  if (text === null) rmSync(path);
  else writeFileSync(path, text);
}

function watch(cwd: string, ...flags: string[]) {
  const child = spawn(process.execPath, [vitest, '--watch', ...flags], { cwd, env });
  const exited = once(child, 'exit');
  onTestFinished(async () => {
    child.kill();
    await exited;
  });
  let stderr = '';
  child.stderr.on('data', (data) => (stderr += data));
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const nextRun = async (): Promise<string> => {
    const { value, done } = await lines.next();
    if (done === true) throw new Error(stderr);
    return value.startsWith('RAN ') ? value.slice('RAN '.length) : nextRun();
  };
  const after = (name: string, text: string | null): Promise<string> => {
    edit(cwd, name, text);
    return nextRun();
  };
  return { nextRun, after, stderr: () => stderr };
}

function runVitest(cwd: string, args: string[], variables = {}) {
  const options = { cwd, env: { ...env, ...variables }, encoding: 'utf8' } as const;
  const { stdout, stderr } = spawnSync(process.execPath, [vitest, ...args, '--run'], options);
  return { ran: /^RAN (.*)/m.exec(stdout)?.[1] ?? stderr, stderr };
}

function commit(cwd: string): void {
  for (const command of ['init -q', 'add .', '-c user.name=a -c user.email=a@example.com commit -qm a'])
    execFileSync('git', command.split(' '), { cwd });
}

it('--watch reruns only the tests that have read a file', async () => {
  const { nextRun, after, stderr } = watch(project(files));
  expect(await nextRun()).toBe('a passed, b passed, unit passed');
  expect(await after('word.json', '"wrong"')).toBe('a failed');
  expect(await after('data/2.txt', 'wrong')).toBe('b failed');
  expect(await after('data/2.txt', null)).toBe('b passed');
  expect(await after('a.cjs', 'a syntax error')).toBe('a failed');
  expect(await after('a.cjs', null)).toBe('a failed');
  expect(await after('a.cjs', `require('./lib/new.cjs');`)).toBe('a failed');
  expect(await after('lib/new.cjs', `console.log('right');`)).toBe('a passed');
  expect(stderr()).not.toMatch(warning);
});

it('--watch follows a directory that has been replaced', async () => {
  const folder = project(files);
  const outside = project({ 'new/1.txt': 'wrong' });
  const { nextRun, after } = watch(folder, 'b.test');
  expect(await nextRun()).toBe('b passed');
  renameSync(join(folder, 'data'), join(outside, 'old'));
  renameSync(join(outside, 'new'), join(folder, 'data'));
  expect(await nextRun()).toBe('b failed');
  expect(await after('data/1.txt', 'right')).toBe('b passed');
  expect(await after('data/2.txt', 'wrong')).toBe('b failed');
  expect(await after('data/2.txt', null)).toBe('b passed');
});

it('--watch notices an edit during the first run, also in a test that calls run()', async () => {
  const test = `import { writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { node, run } from 'helper';
it('is right', () => {
  expect(run(${scenarioOf(`node('./a.cjs')`)}, { seed: 1 }).passed).toBe(true);
  writeFileSync('word.json', '"wrong"');
});`;
  const { nextRun } = watch(project({ ...files, 'a.test.mjs': test }), 'a.test');
  expect([await nextRun(), await nextRun()]).toEqual(['a passed', 'a failed']);
});

it("--watch ignores a test's own fixtures", async () => {
  const test = `import { rmSync, writeFileSync } from 'node:fs';
import { afterAll } from 'vitest';
const program = './temporary' + process.pid + '.cjs';
writeFileSync(program, 'console.log("right")');
afterAll(() => rmSync(program));
${testOf('node(program)')}`;
  const { nextRun, after } = watch(project({ ...files, 'b.test.mjs': test }), 'a.test', 'b.test');
  expect(await nextRun()).toBe('a passed, b passed');
  expect(await after('word.json', '"fine"')).toBe('a passed');
});

it("--watch follows a scenario file's program outside the root", async () => {
  const folder = project({
    ...files,
    'tests/scenario.mjs': `import { node } from 'detcd';\nexport default ${scenarioOf(`node('../a.cjs')`)};`,
    'tests/c.test.mjs': `import { simTest } from 'helper';
import scenario from './scenario.mjs';
simTest('is right', { file: './scenario.mjs', seeds: 1, shrinkAttempts: 0 }, scenario);`,
  });
  const { nextRun, after } = watch(folder, '--root=tests', `--config=${join(folder, 'vitest.config.mjs')}`);
  expect(await nextRun()).toBe('c passed');
  // This run also gives the watcher time to add the paths outside its root.
  const scenario = `import { node } from 'detcd';\n\nexport default ${scenarioOf(`node('../a.cjs')`)};`;
  expect(await after('tests/scenario.mjs', scenario)).toBe('c passed');
  expect(await after('word.json', '"wrong"')).toBe('c failed');
});

it.skipIf(!hasGo())('--watch builds a Go program again', async () => {
  const folder = project({
    ...common,
    'go.test.mjs': testOf(`go('./app')`),
    'app/go.mod': 'module app\ngo 1.27\n',
    'app/main.go': 'package main\nimport "app/words"\nfunc main() { words.Print() }',
    'app/words/words.go': `package words
import ("embed"; "fmt")
//go:embed data
var data embed.FS
func Print() { entries, _ := data.ReadDir("data"); for _, each := range entries { fmt.Println(each.Name()) } }`,
    'app/words/data/right': '',
    'app/words/broken.go': 'package words\na syntax error',
  });
  const { nextRun, after } = watch(folder);
  expect(await nextRun()).toBe('go failed');
  expect(await after('app/words/broken.go', null)).toBe('go passed');
  expect(await after('app/words/data/wrong', '')).toBe('go failed');
  expect(await after('app/words/data/wrong', null)).toBe('go passed');
  expect(await after('app/go.mod', 'a syntax error')).toBe('go failed');
  expect(await after('app/go.mod', 'module app\ngo 1.27\n')).toBe('go passed');
  expect(await after('app/words/new.go', 'package words\nfunc init() { println("wrong") }')).toBe(
    'go failed',
  );
});

it('--changed and related select by the last complete pass, or else every test that uses detcd', () => {
  const folder = project(files);
  const ran = (...args: string[]): string => runVitest(folder, args).ran;
  commit(folder);
  expect(ran('--changed')).toBe('');
  edit(folder, 'word.json', '"fine"');
  expect(ran('--changed')).toBe('a passed, b passed');
  expect(ran('--changed')).toBe('a passed');
  expect(ran('related', 'data/1.txt')).toBe('b passed');
  runVitest(folder, ['b.test'], { DETCD_SEED: '7' });
  expect(ran('related', 'other.txt')).toBe('b passed');
  // As after a pull, the program reads a file that the last pass did not know.
  edit(folder, 'a.cjs', `require('./new.cjs');`);
  commit(folder);
  edit(folder, 'new.cjs', `console.log('wrong');`);
  expect(ran('--changed')).toBe('a failed');
});

it('without the plugin, --watch notices an edit, and warns once', async () => {
  const { nextRun, after, stderr } = watch(project({ ...files, 'vitest.config.mjs': configOf('') }));
  expect(await nextRun()).toBe('a passed, b passed, unit passed');
  expect(await after('word.json', '"wrong"')).toBe('a failed');
  expect(stderr().match(warning)).toHaveLength(1);
});

it('without the plugin, a single run warns only in a repository', () => {
  const folder = project({ ...files, 'vitest.config.mjs': configOf('') });
  expect(runVitest(folder, ['a.test']).stderr).not.toMatch(warning);
  commit(folder);
  expect(runVitest(folder, ['a.test']).stderr).toMatch(warning);
});
