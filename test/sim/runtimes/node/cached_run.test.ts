/** The disk cache of runs, which keeps the result of a database's setup program, and the worker's caches. */
import fs, { mkdirSync, rmSync, statSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { RunState } from '../../../../sim/run/scenario/scenario.ts';
import { cachedRun, hasSameInputs } from '../../../../sim/runtimes/node/cached_run.ts';
import { node } from '../../../../sim/runtimes/node/node.ts';
import { sessionOf } from '../../../../sim/runtimes/node/session.ts';
import type { World } from '../../../../sim/run/world/world.ts';
import { sample } from '../../../support/runs.ts';
import { project } from './project.ts';

type Files = Readonly<Record<string, string>>;

/** Returns a project, and a function that runs its entry module through the cache. */
function cachedProgram(files: Files, entry = 'main.mjs', nodeArgs: readonly string[] = []) {
  const folder = project(files);
  let runs = 0;
  const run = (): string => {
    runs++;
    let output = '';
    const scenario = completeScenario(
      {
        machines: { app: node(join(folder, entry), { restart: 'never', nodeArgs }) },
        nemesis: { faults: [] },
        check: ({ logs }: RunState) =>
          void (output = logs()
            .map(({ text }) => text)
            .join()),
      },
      'cached_run.ts',
    );
    runScenario({ scenario, seed: '1' });
    return output;
  };
  const cached = () => cachedRun([folder], run);
  return { folder, cached, runs: () => runs };
}

/** Writes files. One that exists keeps its modification time. `-> TARGET` is a symbolic link. */
function edit(folder: string, files: Files): void {
  for (const [name, text] of Object.entries(files)) {
    const path = join(folder, name);
    mkdirSync(dirname(path), { recursive: true });
    if (text.startsWith('-> ')) {
      rmSync(path, { force: true });
      symlinkSync(text.slice(3), path);
      continue;
    }
    const before = statSync(path, { throwIfNoEntry: false });
    writeFileSync(path, text);
    if (before !== undefined) utimesSync(path, before.atime, before.mtime);
  }
}

const printing = (expression: string): Files => ({
  'main.mjs': `import fs from 'node:fs'; console.log(String(${expression}));`,
});
const importing = (specifier: string): Files => printing(`(await import('${specifier}')).default`);
const choices = (folder: string): Files => ({
  [`${folder}/1.js`]: 'module.exports = 1',
  [`${folder}/2.js`]: 'module.exports = 2',
});
const aliasTo = (file: string): string => JSON.stringify({ compilerOptions: { paths: { n: [file] } } });

/** Each program prints 1 with the first files, and 2 after the edit. */
const edits: [input: string, files: Files, edit: Files][] = [
  [
    'a dependency',
    { ...importing('n'), 'node_modules/n/index.js': 'module.exports = 1' },
    { 'node_modules/n/index.js': 'module.exports = 2' },
  ],
  [
    'the names in a directory',
    { ...printing(`fs.readdirSync('sql').length`), 'sql/1.sql': '' },
    { 'sql/2.sql': '' },
  ],
  [
    'the package that a name resolves to',
    {
      'main.mjs': `import './src/print.mjs';`,
      'src/print.mjs': `import n from 'n'; console.log(String(n));`,
      'node_modules/n/index.js': 'module.exports = 1',
    },
    { 'src/node_modules/n/index.js': 'module.exports = 2' },
  ],
  [
    'an option of the compiler',
    {
      ...importing('./n.ts'),
      'n.ts': 'class A { a?: number }; export default 1 + Object.keys(new A()).length',
      'tsconfig.json': '{"compilerOptions":{"useDefineForClassFields":false}}',
    },
    { 'tsconfig.json': '{"compilerOptions":{"useDefineForClassFields":true}}' },
  ],
  ['the entry module', printing('1'), printing('2')],
  ['a file', { ...printing(`fs.readFileSync('n.sql')`), 'n.sql': '1' }, { 'n.sql': '2' }],
  [
    'a file that the program has deleted',
    { ...printing(`[fs.readFileSync('n.sql'), fs.rmSync('n.sql')][0]`), 'n.sql': '1' },
    { 'n.sql': '2' },
  ],
  ['the size of a file', { ...printing(`fs.statSync('n').size`), n: 'x' }, { n: 'xx' }],
  ['a file that was missing', printing(`fs.existsSync('.env') ? 2 : 1`), { '.env': '' }],
  [
    'a module that was missing',
    printing(`await import('n').then(() => 2, () => 1)`),
    { 'node_modules/n/index.js': '' },
  ],
  [
    'a TypeScript module',
    { ...importing('./n.ts'), 'n.ts': 'export default 1' },
    { 'n.ts': 'export default 2' },
  ],
  [
    'a JSON module',
    { ...importing('./n.cjs'), 'n.cjs': `module.exports = require('./v.json')`, 'v.json': '1' },
    { 'v.json': '2' },
  ],
  [
    'the file that a path resolves to',
    {
      ...importing('./n.cjs'),
      'n.cjs': `module.exports = require('./v')`,
      'v/index.js': 'module.exports = 1',
    },
    { 'v.js': 'module.exports = 2' },
  ],
  [
    'the exports of a package',
    {
      ...importing('n'),
      ...choices('node_modules/n'),
      'node_modules/n/package.json': '{"exports":"./1.js"}',
    },
    { 'node_modules/n/package.json': '{"exports":"./2.js"}' },
  ],
  [
    'the type of a package',
    {
      ...printing('1'),
      'main.mjs': `import './n.js'`,
      'n.js': `console.log(typeof module === 'object' ? '1' : '2')`,
    },
    { 'package.json': '{"type":"module"}' },
  ],
  [
    'a file that tsconfig.json extends',
    {
      ...importing('./n.ts'),
      ...choices('lib'),
      'n.ts': `export { default } from 'n'`,
      'tsconfig.json': '{"extends":"./base.json"}',
      'base.json': aliasTo('./lib/1.js'),
    },
    { 'base.json': aliasTo('./lib/2.js') },
  ],
  [
    'the directory to which the same `paths` are relative',
    {
      ...importing('./n.ts'),
      'n.ts': `export { default } from 'n'`,
      'tsconfig.json': '{"extends":"./a/base.json"}',
      'a/base.json': aliasTo('./n.js'),
      'a/n.js': 'module.exports = 1',
      'b/base.json': aliasTo('./n.js'),
      'b/n.js': 'module.exports = 2',
    },
    { 'tsconfig.json': '{"extends":"./b/base.json"}' },
  ],
  [
    'the target of a linked module',
    { ...importing('./n.js'), ...choices('lib'), 'n.js': '-> lib/1.js' },
    { 'n.js': '-> lib/2.js' },
  ],
  [
    'the target of a linked package',
    {
      ...importing('n'),
      'a/index.js': 'module.exports = 1',
      'b/index.js': 'module.exports = 2',
      'node_modules/n': '-> ../a',
    },
    { 'node_modules/n': '-> ../b' },
  ],
  [
    'a dependency of a child process',
    {
      'main.mjs': `import { fork } from 'node:child_process'; fork('child.cjs').on('message', (n) => console.log(n));`,
      'child.cjs': `process.send(require('n'), () => process.disconnect())`,
      'node_modules/n/index.js': `module.exports = '1'`,
    },
    { 'node_modules/n/index.js': `module.exports = '2'` },
  ],
  [
    'a dependency of a worker thread',
    {
      'main.mjs': `import { Worker } from 'node:worker_threads'; new Worker('./thread.cjs').on('message', console.log);`,
      'thread.cjs': `require('node:worker_threads').parentPort.postMessage(require('n'))`,
      'node_modules/n/index.js': `module.exports = '1'`,
    },
    { 'node_modules/n/index.js': `module.exports = '2'` },
  ],
];

it.for(sample(edits, 4))(
  'a run is repeated only after a change to %s',
  { tags: 'slow' },
  ([, files, change], { skip }) => {
    // On Windows, only privileged users can create symbolic links.
    skip(process.platform === 'win32' && Object.values(files).some((text) => text.startsWith('-> ')));
    const isCompiled = Object.keys(files).some((name) => name.endsWith('.ts'));
    const { folder, cached, runs } = cachedProgram({}, 'main.mjs', isCompiled ? ['--import', 'tsx'] : []);
    edit(folder, files);
    expect(cached().result).toBe('1');
    edit(folder, { 'unrelated.txt': '' });
    expect([cached().result, runs()]).toEqual(['1', 1]);
    edit(folder, change);
    expect([cached().result, runs()]).toEqual(['2', 2]);
  },
);

it('an edit is noticed by its stamp once the file is no longer read again', { tags: 'long' }, async () => {
  const { folder, cached } = cachedProgram(printing('1'));
  const first = cached();
  expect(hasSameInputs(first)).toBe(true);
  await setTimeout(2100);
  expect(hasSameInputs(first)).toBe(true);
  const read = vi.spyOn(fs, 'readFileSync');
  expect([hasSameInputs(first), read.mock.calls]).toEqual([true, []]);
  read.mockRestore();
  edit(folder, printing('2'));
  expect([hasSameInputs(first), cached().result]).toEqual([false, '2']);
});

it('a run does not use the old modules of a worker that an open run still uses', () => {
  const { folder, cached } = cachedProgram(printing('1'));
  const first = cached();
  const open = sessionOf({} as World);
  edit(folder, printing('2'));
  expect([hasSameInputs(first), cached().result]).toEqual([false, '2']);
  open.close();
});
