/** A program that spins is a violation. The first spin of each scenario uses its whole limit of CPU time. */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { detcdIn } from '../../cli/run_here.ts';
import { project } from '../runtimes/node/project.ts';

/** Runs a machine with `run`, replays that run, and then runs a correct Node program. */
function runAndReplay(machine: string, files: Record<string, string> = {}): unknown {
  const cwd = project({
    ...files,
    'correct.cjs': "setInterval(() => console.log('up'), 100);",
    'main.mjs': `import { callback, node, replay, run } from 'detcd';
      const quiet = { durationMs: 500, nemesis: { faults: [] } };
      const result = run({ machines: { app: ${machine} }, ...quiet });
      console.log(JSON.stringify({
        found: result.violations.map(({ id, location }) => [id, location?.file, location?.line]),
        differences: replay(result).differences,
        nextPasses: run({ machines: { app: node('./correct.cjs') }, ...quiet }).passed,
      }));`,
  });
  const { stdout, stderr } = spawnSync(process.execPath, ['main.mjs'], { cwd, encoding: 'utf8' });
  expect(stderr).toBe('');
  return JSON.parse(stdout);
}

const spinAt = (file: string, line: number) => ({
  found: [['process/no-spin', file, line]],
  differences: [],
  nextPasses: true,
});

it.each([
  ['reads the clock', 'for (const end = Date.now() + 5; Date.now() < end; );'],
  ['logs and makes system calls', "while (!require('fs').existsSync('/tmp/a')) console.log(Math.random());"],
  ['polls for a file', "while (!require('fs').existsSync('/tmp/a'));"],
  ['chains promises', '(async () => { for (;;) await 0; })();'],
  ['chains ticks', '(function again() { process.nextTick(again); })();'],
])('a Node program that %s forever fails at its line, and replays', (_, loop) => {
  const files = { 'app.cjs': `console.log('up');\n${loop}` };
  expect(runAndReplay("node('./app.cjs')", files)).toEqual(spinAt('app.cjs', 2));
});

it.each([
  ['catches every error', 'for (;;) try { machine.nowMs(); } catch {}'],
  ['logs', 'for (let i = 0; ; i++) machine.log(`line ${i}`);'],
])('a callback machine whose loop %s fails at its line, and replays', (_, loop) => {
  const machine = `callback((machine) => (machine.after(100, () => { ${loop} }), {}), { count: 1 })`;
  expect(runAndReplay(machine)).toEqual(spinAt('main.mjs', 3));
});

it('a long computation passes', () => {
  const app = `let hash = 1;
    for (let i = 0; i < 3e8; i++) hash = (Math.imul(hash, 31) + i) | 0;
    setInterval(() => console.log('up', hash), 100);`;
  expect(runAndReplay("node('./app.cjs')", { 'app.cjs': app })).toMatchObject({ found: [], differences: [] });
});

it('a boot with many system calls passes', () => {
  const app = `const fs = require('node:fs');
    for (let i = 0; i < 20000; i++) fs.existsSync('/tmp'), fs.existsSync('/tmp/' + i);
    for (let i = 0; i < 100000; i++) fs.writeSync(1, 'the same line\\n');
    setInterval(() => console.log('up'), 100);`;
  expect(runAndReplay("node('./app.cjs')", { 'app.cjs': app })).toMatchObject({ found: [], differences: [] });
});

it.each(['loop()', 'setTimeout(loop, 5)', 'Promise.resolve().then(loop)', "require('fs').stat('/', loop)"])(
  'a Node program that has ended does not spin, although %s catches every error',
  (start) => {
    const app = `function loop() { for (;;) try { process.exit(0); } catch {} }\n${start};`;
    const result = runAndReplay("node('./app.cjs')", { 'app.cjs': app });
    expect(result).toEqual({ found: [], differences: [], nextPasses: true });
  },
);

const reader = `const fs = require('node:fs');
  const text = fs.readFileSync('/data/count', 'utf8');
  for (let end = 0; text[end] !== ';'; ) end++;
  setInterval(() => (fs.writeFileSync('/data/count', '1;'), console.log('saved')), 200);`;
const killed = `machines: { app: node('./reader.cjs', { files: { '/data/count': '0;' } }) },
  nemesis: { faults: ['kill'] }, check: ({ logs }) => logs('saved').length > 0`;

// The spin alone takes longer than `timeoutMs`.
it.each([1, 2])('simTest with %i jobs stores a spin with its fault, even after its timeout', (jobs) => {
  const cwd = project({
    'reader.cjs': reader,
    'a.test.mjs': `import { node, simTest } from 'detcd';\nsimTest('reads', { ${killed}, seeds: 20, jobs: ${jobs}, timeoutMs: 9000 });`,
  });
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('VITEST')));
  const { status, stdout } = spawnSync(process.execPath, ['a.test.mjs'], { cwd, env, encoding: 'utf8' });
  expect([status, stdout]).toEqual([1, expect.stringContaining('(process/no-spin, reader.cjs:3)')]);
  const { reads } = JSON.parse(readFileSync(join(cwd, 'testdata/a.seeds.json'), 'utf8'));
  const kill = { inject: { kind: 'kill', member: 'app' } };
  expect(reads).toMatchObject([{ violation: 'process/no-spin', steps: expect.arrayContaining([kill]) }]);
});

it('the printed entry makes a seed that spins pass, but not a swarm in which all do', () => {
  const folder = project({
    'app.cjs': `const fs = require('node:fs');
      while (fs.existsSync('/data/lock'));
      fs.writeFileSync('/data/lock', '');
      setInterval(() => {}, 1000);`,
    'spins.mjs': `import { node } from 'detcd';
      export default { machines: { app: node('./app.cjs') },
        *nemesis(nemesis) { yield* nemesis.sleep(1000); nemesis.kill('app'); } };`,
  });
  const swarm = (...flags: string[]) =>
    detcdIn(folder, 'swarm', './spins.mjs', '--seeds=2', '--jobs=1', ...flags);
  const entry = /as a known failure: (.*)/.exec(swarm('--verbose').out)?.[1];
  writeFileSync(join(folder, 'known.json'), `[${entry}]`);
  const known = '--known-failures=known.json';
  expect(detcdIn(folder, 'run', './spins.mjs', '--seed=1', known).code).toBe(0);
  expect(swarm(known)).toMatchObject({
    code: 3,
    out: expect.stringContaining('known failure in 2 of 2 runs'),
  });
});

it.each([
  ['a Node program', `{ ${killed} }`, 'reader.cjs:3'],
  [
    'a callback machine',
    `{ machines: { app: callback(({ disk }) => { while (disk.read('lock') !== null); disk.write('lock', 'x'); return {}; }) },
      *nemesis(nemesis) { yield* nemesis.sleep(100); nemesis.kill('app-1'); } }`,
    'spins.mjs:2',
  ],
])('a swarm reports %s that spins in its threads', (_, scenario, place) => {
  const folder = project({
    'reader.cjs': reader,
    'spins.mjs': `import { callback, node } from 'detcd';\nexport default ${scenario};`,
  });
  const { code, out } = detcdIn(folder, 'swarm', './spins.mjs', '--seeds', '8', '--jobs', '1');
  expect(out).toContain('process/no-spin');
  expect([code, out]).toEqual([1, expect.stringContaining(place)]);
});
