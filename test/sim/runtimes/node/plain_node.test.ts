/** Checks that a program which plain `node` starts loads only what the real Node would load. */
import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { project, simulated } from './project.ts';

type Files = Readonly<Record<string, string>>;

const enumFile = 'enum State { Open }; console.log(State.Open)';

/** Runs a command line in the simulator, in a project with these files. */
function start(line: string, files: Files) {
  const all = { ...files, 'package.json': JSON.stringify({ scripts: { start: line } }) };
  return simulated(all, (node) => ({ machines: { a: node('.', { restart: 'never' }) } }));
}

/** Each has the part of the message that both must print, and its files. The first is the entry module. */
const refused: Record<string, [problem: string, files: Files]> = {
  'an export that the scan of CommonJS misses': [
    "Named export 'port' not found",
    { 'a.mjs': `import { port } from './b.cjs'`, 'b.cjs': 'module.exports = Object.freeze({ port: 1 })' },
  ],
  'the same through export *': [
    "does not provide an export named 'port'",
    {
      'a.mjs': `import { port } from './b.mjs'`,
      'b.mjs': `export * from './c.cjs'`,
      'c.cjs': `exports['po' + 'rt'] = 1`,
    },
  ],
  'a missing export of a built-in module': [
    "export named 'slurp'",
    { 'a.mjs': `import { slurp } from 'node:fs'` },
  ],
  'a named export of JSON': [
    "export named 'a'",
    { 'a.mjs': `import { a } from './b.json' with { type: 'json' }`, 'b.json': '{"a":1}' },
  ],
  'JSON without its attribute': [
    'needs an import attribute',
    { 'a.mjs': `import './b.json'`, 'b.json': '1' },
  ],
  'the same in import()': [
    'needs an import attribute',
    { 'a.mjs': `await import('./b.json')`, 'b.json': '1' },
  ],
  'a wrong attribute': ['is not of type', { 'a.mjs': `import './b.mjs' with { type: 'json' }`, 'b.mjs': '' }],
  'an import without its extension': ['Cannot find module', { 'a.mjs': `import './b'`, 'b.js': '' }],
  'the same in a package': [
    'Cannot find',
    { 'a.mjs': `import 'p/b'`, 'node_modules/p/b.js': '', 'node_modules/p/package.json': '{}' },
  ],
  'a directory': ['Directory import', { 'a.mjs': `import './b'`, 'b/index.js': '' }],
  'an unknown extension': ['Unknown file extension', { 'a.mjs': `import './b.txt'`, 'b.txt': '' }],
  'TypeScript by the name of its output': ['Cannot find module', { 'a.mts': `import './b.js'`, 'b.ts': '' }],
  'a require of TypeScript without its extension': [
    'Cannot find module',
    { 'a.cjs': `require('./b')`, 'b.ts': '' },
  ],
  'an enum': ['enum is not supported', { 'a.ts': enumFile }],
  'a type that is imported as a value': [
    "export named 'Id'",
    { 'a.mts': `import { Id } from './b.mts'; let id: Id`, 'b.mts': 'export type Id = string' },
  ],
  'require in an ES module': ['require is not defined', { 'a.mts': `require('fs' as string)` }],
  'TypeScript in a package': [
    'node_modules',
    { 'a.mjs': `import 'p/b.ts'`, 'node_modules/p/b.ts': '', 'node_modules/p/package.json': '{}' },
  ],
  'a class that a cycle has not initialized': [
    "Cannot access 'Base' before initialization",
    {
      'a.mjs': `import './b.mjs'; export class Base {}`,
      'b.mjs': `import { Base } from './a.mjs'; class B extends Base {}`,
    },
  ],
  'a constant that a cycle has not initialized': [
    "Cannot access 'port' before initialization",
    {
      'a.mjs': `import './b.mjs'; export const port = 1`,
      'b.mjs': `import { port } from './a.mjs'; export const options = { port }`,
    },
  ],
  'the same in a function': [
    "Cannot access 'port' before initialization",
    {
      'a.mjs': `import './b.mjs'; export const port = 1`,
      'b.mjs': `import { port } from './a.mjs'; const read = () => port; if (read) read()`,
    },
  ],
  'an import of a function that runs before its own module': [
    "Cannot access 'port' before initialization",
    {
      'a.mjs': `import './b.mjs'; import port from './c.mjs'; export function read() { return typeof port }`,
      'b.mjs': `import { read } from './a.mjs'; read()`,
      'c.mjs': 'export default 1',
    },
  ],
};

const runOnNode = (files: Files) =>
  spawnSync(process.execPath, ['--no-warnings', Object.keys(files)[0] ?? ''], {
    cwd: project(files),
    encoding: 'utf8',
  });

it.for(Object.entries(refused))('fails at %s', { tags: 'slow' }, ([, [problem, files]]) => {
  expect(runOnNode(files).stderr).toContain(problem);
  const { violations, lines } = start(`node ${Object.keys(files)[0]}`, files);
  expect([violations.map(({ id }) => id), lines]).toEqual([
    ['process/no-failure'],
    [expect.stringContaining(problem)],
  ]);
});

/** The bytes of a module that imports `g` from ./b.mjs, and exports it as `f`. All are ASCII. */
const wasm = '\0asm\x01\0\0\0\x01\x05\x01\x60\0\x01\x7f\x02\x0d\x01\x07./b.mjs\x01g\0\0\x07\x05\x01\x01f\0\0';

const manyNames = Array.from({ length: 3000 }, (_, i) => `n${i}`).join();

const accepted: Record<string, Files> = {
  'the exports that the scan finds, also through re-exports': {
    'a.mjs': `import * as all from './b.cjs'; import { x } from './b.cjs'; console.log(Object.keys(all).join(), x, all.hidden)`,
    'b.cjs': `module.exports = { ...require('./c'), y: module }; Object.assign(module.exports, { hidden: 1 })`,
    'c.js': 'exports.x = 1',
  },
  'a cycle that reads only what is ready': {
    'a.mjs': `import { read } from './b.mjs'; export const n = 1; export var v = 2; export function f() {} console.log(read())`,
    'b.mjs': `import { n, v, f } from './a.mjs'; export const read = () => n; class C { n = n }
      try { n } catch {} { const n = 5; n } console.log(v, f.name, false && n, { n: 3 }.n)`,
  },
  'a cycle whose variables become ready one by one': {
    'a.mjs': `import { read } from './b.mjs'; read(); export let m = 1, n = read(); m++; read()`,
    'b.mjs': `import { n, m } from './a.mjs'; const attempt = (f) => { try { return f() } catch (e) { return e.name } }
      export const read = () => (console.log(attempt(() => m), attempt(() => n)), 7)`,
  },
  'thousands of imports': {
    'a.mjs': `import { ${manyNames} } from './b.mjs'; console.log(n0, n2999)`,
    'b.mjs': `export const [${manyNames}] = Array(3000).keys()`,
  },
  'types that can be stripped': {
    'a.ts': `import { type Id, id } from './b.ts'; import c from './c.cts'; console.log(id as Id, c, typeof require)`,
    'b.ts': 'export type Id = number; export const id: Id = 1',
    'c.cts': 'module.exports = 2 as number',
  },
  WebAssembly: {
    'a.mjs': `import { f } from './m.wasm'; import source m from './m.wasm';
      console.log(f(), m instanceof WebAssembly.Module, m === await import.source('./m.wasm'))`,
    'b.mjs': 'export const g = () => 7',
    'm.wasm': wasm,
  },
};

it.for(Object.entries(accepted))('loads %s', { tags: 'slow' }, ([, files]) => {
  const { stdout, stderr } = runOnNode(files);
  const { violations, lines } = start(`node ${Object.keys(files)[0]}`, files);
  expect([violations, stderr, lines.join('\n')]).toEqual([[], '', stdout.trimEnd()]);
});

it.for(['tsx a.mjs', 'node --import tsx a.mjs', 'nodemon b.ts', 'tsx fork.cjs'])(
  'is lenient under `%s`',
  { tags: 'slow' },
  (line) => {
    const files = {
      'a.mjs': `import './b'`,
      'b.ts': enumFile,
      'fork.cjs': `require('child_process').fork('a.mjs')`,
    };
    const { lines, violations, info } = start(line, files);
    expect([lines, violations, info.warnings]).toEqual([['0'], [], undefined]);
  },
);

it.for([
  [{}, ['node/needs-compiler']],
  [{ 'tsconfig.json': '{}' }, []],
] as const)(
  'compiles a TypeScript entry module, and may warn of plain `node`: %j',
  { tags: 'slow' },
  ([more, warnings]) => {
    const { lines, info } = simulated({ 'a.ts': enumFile, ...more }, (node) => ({
      machines: { a: node('a.ts') },
    }));
    expect([lines, (info.warnings ?? []).map(({ messageId }) => messageId)]).toEqual([['0'], warnings]);
  },
);
