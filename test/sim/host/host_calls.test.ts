/** Only a scenario's first load changes the real computer. */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { describe, expect, it } from 'vitest';
import { bin } from '../../cli/run_here.ts';
import { project } from '../runtimes/node/project.ts';

/** Each line leaves a mark in `marks`, or fails if it is repeated. */
const effects = `import { execFileSync } from 'node:child_process';
import fs, { appendFileSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { append } from 'keeps-its-import';
appendFileSync('marks', 'file ');
append('marks', 'package ');
const descriptor = fs.openSync('marks', 'a');
fs.writeSync(descriptor, 'descriptor ');
fs.closeSync(descriptor);
const output = execFileSync(${JSON.stringify(process.execPath)}, ['-p', 'fs.appendFileSync("marks", "command"), 7']);
mkdirSync('scratch');
fs.writeFileSync('scratch/value', 'written');
const read = readFileSync('scratch/value', 'utf8');
rmSync('scratch', { recursive: true });
let code;
try { mkdirSync('marks'); } catch (error) { code = error.code; }
export const loaded = [String(output).trim(), read, code].join();`;

const untaken = `import { execSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { remove } from 'keeps-its-import';
if (process.env.NEVER === '1') rmSync('kept/a');
if (process.env.NEVER === '2') execSync('echo > started');
if (process.env.NEVER === '3') remove('kept/b');
export const first = 0;`;

const files = {
  'node_modules/keeps-its-import/index.js': `const { appendFileSync, rmSync } = require('fs');
exports.append = (...args) => appendFileSync(...args);
exports.remove = (...args) => rmSync(...args);`,
  'effects.mjs': effects,
  'untaken.mjs': untaken,
  'kept/a': '',
  'kept/b': '',
};

const once = `import { callback, scenario } from 'detcd';
import assert from 'node:assert';
import { loaded } from './effects.mjs';
export default scenario({
  machines: { app: callback(({ log }) => (log(loaded), {}), { count: 2 }) },
  durationMs: 500,
  *nemesis(nemesis) { yield* nemesis.sleep(200); yield* nemesis.bounce(1, 100); },
  check: ({ logs }) => assert.deepEqual([loaded, ...logs().map(({ text }) => text)], Array(4).fill('7,written,EEXIST')),
});`;

/** The program never syncs, so its failure gets experiments. */
const failing = (lines: string) => `import { callback, scenario, unique } from 'detcd';
import { first } from './untaken.mjs';
function program({ disk, log }) {
  let id = Number(disk.readText('id') ?? first);
  ${lines}
  setInterval(() => (log('sent', { id: id++ }), disk.write('id', String(id))), 200);
  return {};
}
export default scenario({
  machines: { app: callback(program, { count: 1 }) },
  durationMs: 1500,
  recoveryMs: 1000,
  *nemesis(nemesis) { yield* nemesis.sleep(700); yield* nemesis.bounce(1, 100, 'drop'); },
  check: ({ logs }) => unique(logs('sent'), 'id'),
});`;

function node(folder: string, ...args: string[]) {
  const env = { ...process.env, DETCD_EXPERIMENTS: '1', VITEST: undefined };
  const { status, stdout, stderr } = spawnSync(process.execPath, args, {
    cwd: folder,
    env,
    encoding: 'utf8',
  });
  return { status, output: stdout + stderr };
}

describe('the real computer', { tags: 'slow' }, () => {
  const test = `import { simTest } from 'detcd';
import main from './main.mjs';
simTest('once', { file: './main.mjs', seeds: 4, jobs: 2 }, main);`;

  it.each([
    ['a swarm with threads', [bin, 'swarm', './main.mjs', '--seeds', '4', '--jobs', '2']],
    ['a test with threads', ['main.test.mjs']],
  ])('is changed once by %s, whose boots get the same results', (_, args) => {
    const folder = project({ ...files, 'main.mjs': once, 'main.test.mjs': test });
    const { status, output } = node(folder, ...args);
    expect(status, output).toBe(0);
    expect(readFileSync(join(folder, 'marks'), 'utf8')).toBe('file package descriptor command');
  });

  it('is not changed by the branches that an experiment forces', () => {
    const main = failing("if (id < 0) process.kill(process.pid, 'SIGKILL');");
    const folder = project({ ...files, 'main.mjs': main });
    expect(node(folder, bin, 'run', './main.mjs')).toMatchObject({
      status: 1,
      output: expect.stringContaining('the failure needs only'),
    });
    const paths = ['kept/a', 'kept/b', 'started'];
    expect(paths.filter((path) => existsSync(join(folder, path)))).toEqual(['kept/a', 'kept/b']);
  });

  it('is not changed by a call that the load did not make, which is refused by name', () => {
    const main = `import { etcd } from 'detcd';
import { appendFileSync } from 'node:fs';
appendFileSync('mark-' + Math.random(), '');
export default { machines: { etcd: etcd({ members: 1 }) }, durationMs: 100 };`;
    const folder = project({ ...files, 'main.mjs': main });
    expect(node(folder, bin, 'run', './main.mjs')).toMatchObject({
      status: 2,
      output: expect.stringMatching(/main\.mjs:3.*appendFileSync of node:fs/s),
    });
    expect(readdirSync(folder).filter((name) => name.startsWith('mark-'))).toHaveLength(1);
  });

  it('is not changed through SQLite, by a later evaluation or by a program', () => {
    const main = `import { etcd } from 'detcd';
import { DatabaseSync } from 'node:sqlite';
new DatabaseSync(':memory:').exec('create table marks (id)');
const database = new DatabaseSync('real.db');
database.prepare('select 1').get();
database.exec('create table if not exists marks (id); insert into marks values (1)');
export default { machines: { etcd: etcd({ members: 1 }) }, durationMs: 100 };`;
    const script = `import { DatabaseSync } from 'node:sqlite';
import { callback, run } from 'detcd';
const program = () => (new DatabaseSync('real.db').prepare('insert into marks values (2)').run(), {});
run({ machines: { app: callback(program, { sharesVariables: true }) }, durationMs: 100 });`;
    const folder = project({ 'main.mjs': main, 'script.mjs': script });
    expect(node(folder, bin, 'run', './main.mjs').output).toMatch(
      /main\.mjs:6.*Database.exec of node:sqlite/s,
    );
    expect(node(folder, 'script.mjs').output).toContain('the program calls Database.prepare of node:sqlite');
    using database = new DatabaseSync(join(folder, 'real.db'));
    expect(database.prepare('select id from marks').all()).toEqual([{ id: 1 }]);
  });

  it('is not changed by a thread of a program that shares its variables', () => {
    const script = `import { Worker } from 'node:worker_threads';
import { callback, run } from 'detcd';
const start = (name) => new Worker("require('fs').writeFileSync('" + name + "', '')", { eval: true });
try {
  run({ machines: { app: callback(() => (start('inside'), {}), { sharesVariables: true }) }, durationMs: 100 });
} catch ({ message }) {
  console.log(message);
}
start('outside');`;
    const folder = project({ 'script.mjs': script });
    expect(node(folder, 'script.mjs').output).toContain('the program calls Worker of node:worker_threads');
    expect(['inside', 'outside'].filter((name) => existsSync(join(folder, name)))).toEqual(['outside']);
  });

  it('is not changed by a program that was passed as an object', () => {
    const script = `import { callback, run } from 'detcd';
import { remove } from 'keeps-its-import';
run({ machines: { app: callback(() => (remove('kept/a'), {})) }, durationMs: 100 });`;
    const folder = project({ ...files, 'script.mjs': script });
    expect(node(folder, 'script.mjs').output).toContain('the program calls rmSync of node:fs');
    expect(existsSync(join(folder, 'kept/a'))).toBe(true);
  });
});
