import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { expect, it } from 'vitest';
import { bin, detcdIn } from './run_here.ts';
import { project } from '../sim/runtimes/node/project.ts';

const projectWith = (check: string, top = ''): string =>
  project({
    's.mjs': `import { callback } from 'detcd';
${top}
export default {
  machines: { app: callback((machine) => (machine.after(50, () => { for (let i = 0; i < 500; i++) machine.log('x'); }), {}), { count: 1 }) },
  durationMs: 100, nemesis: { faults: [] }, check: () => ${check},
};`,
  });
const swarm = ['swarm', './s.mjs', '--jobs=1', '--no-canary'];

it.for([
  ['run', './s.mjs', '--no-out'],
  ['run', './s.mjs?seedPrefix=a', '--no-out'],
  [...swarm, '--seeds=1'],
])('%s --json prints only JSON to stdout', (args) => {
  const top = `import { execSync } from 'node:child_process'; import { writeSync } from 'node:fs';
writeSync(1, 'descriptor'); process.stdout.write('stream'); execSync('echo child', { stdio: 'inherit' });`;
  const { code, out, err } = detcdIn(projectWith("console.log('check')", top), ...args, '--json');
  expect([code, JSON.parse(out).outcome]).toEqual([0, 'passed']);
  expect(err).toMatch(/descriptor.*stream.*child/s);
});

it.skipIf(process.platform !== 'linux').for([
  ['detcd swarm ./s.mjs --seeds 2 --jobs 1 2>&1 | true', "(console.log('x'), 'wrong')", 1],
  ['detcd run ./s.mjs --no-out >/dev/full', 'true', 4],
  ['detcd swarm ./s.mjs --seeds 1; detcd view runs/swarm --html /dev/full', 'true', 4],
  ['TMPDIR=/proc detcd swarm ./s.mjs --seeds 1', 'true', 4],
  ['detcd run ./s.mjs', 'process.exit(0)', 4],
  ['detcd swarm ./s.mjs --seeds 1', 'process.exit(0)', 4],
] as const)('%s with the check %s exits with %i', ([line, check, code]) => {
  const command = line.replaceAll('detcd', `"${process.execPath}" "${bin}"`);
  const { status, stderr } = spawnSync('bash', ['-o', 'pipefail', '-c', command], {
    cwd: projectWith(check),
    encoding: 'utf8',
  });
  expect(status, stderr).toBe(code);
  expect(stderr).not.toMatch(/^ +at /m);
});

it.skipIf(process.platform === 'win32').for([
  ['SIGINT', 'true', 3, [...swarm, '--time=1h']],
  ['SIGTERM', "'wrong'", 1, [...swarm, '--time=1h', '--json']],
] as const)('%s with the check %s exits with %i: %j', async ([signal, check, code, args]) => {
  const cwd = projectWith(`(console.error('#'), ${check})`);
  const child = spawn(process.execPath, [bin, ...args], { cwd, stdio: ['ignore', 'ignore', 'pipe'] });
  let marks = 0;
  child.stderr.on('data', (text) => {
    marks += String(text).split('#').length - 1;
    if (marks > 20 && !child.killed) child.kill(signal);
  });
  expect(await once(child, 'close')).toEqual([code, null]);
  expect(detcdIn(cwd, 'show', 'runs/swarm').code).toBe(code);
});
