/** Runs that take too much memory, in processes with small heaps. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { bin } from '../../cli/run_here.ts';
import { project } from '../runtimes/node/project.ts';

function detcd(cwd: string, heapMebibytes: number, args: readonly string[]) {
  const env = { ...process.env, NODE_OPTIONS: `--max-old-space-size=${heapMebibytes}` };
  const { status, stdout, stderr } = spawnSync(process.execPath, [bin, ...args], {
    cwd,
    env,
    encoding: 'utf8',
    maxBuffer: 2 ** 28,
  });
  return { status, stdout, output: stdout + stderr };
}

/** Returns a project whose machine `app` runs `tick` every 10 ms for 10 s, beside a quiet one. */
const projectOf = (tick: string, fields = ''): string =>
  project({
    'scenario.mjs': `import { callback } from 'detcd';
      const app = callback((machine) => {
        const kept = [];
        let count = 0;
        const line = () => Buffer.from(('line ' + count++).padEnd(10_000, '.')).toString();
        const tick = () => { ${tick}; machine.after(10, tick); };
        machine.after(10, tick);
        return {};
      }, { count: 1 });
      export default { machines: { quiet: callback((machine) => (machine.log('up'), {})), app }, durationMs: 10_000,
        nemesis: { faults: ['kill'] }, check: () => true, ${fields} };`,
  });

const logs = (count: number): string => `for (let i = 0; i < ${count}; i++) machine.log(line())`;

function run(folder: string, heapMebibytes: number) {
  const { status, stdout, output } = detcd(folder, heapMebibytes, [
    'run',
    './scenario.mjs',
    '--out',
    'out',
    '--json',
  ]);
  expect(stdout, output).not.toBe('');
  return { status, ...JSON.parse(stdout).verdict };
}

const stoppedAt = (limit: string, holder: string, fields = {}) => ({
  status: 3,
  violations: [],
  checks: [
    {
      id: 'scenario/fits-memory',
      detail: { messageId: limit, fields: { holder: { messageId: holder, fields } } },
    },
  ],
});

it('names the machine that logs, and keeps a report and a trace that opens', () => {
  const folder = projectOf(logs(100));
  expect(run(folder, 96)).toMatchObject(stoppedAt('memory/heap', 'memory/logs', { machine: 'app' }));
  expect(existsSync(join(folder, 'out/report.html'))).toBe(true);
  expect(detcd(folder, 512, ['show', 'out']).output).toContain('ran out of memory');
  // No repetition stops at the same event, and none may count as nondeterminism.
  for (const args of [
    ['replay', 'out', '--scenario', './scenario.mjs'],
    ['swarm', './scenario.mjs', '--seeds', '2'],
    ['check', '--determinism', './scenario.mjs'],
  ])
    expect(detcd(folder, 160, args)).toMatchObject({ status: 3, output: expect.stringContaining('memory') });
});

it('stops within a turn, and checks no invariant on the lines that it has dropped', () => {
  const folder = projectOf(
    logs(30_000),
    `always: { whole: ({ logs }) => logs('line').length % 30_000 === 0 }`,
  );
  expect(run(folder, 96)).toMatchObject(stoppedAt('memory/heap', 'memory/logs'));
});

it("does not blame the logs for a program's variables", () => {
  const folder = projectOf('for (let i = 0; i < 6; i++) kept.push(line())');
  expect(run(folder, 96)).toMatchObject(stoppedAt('memory/heap', 'memory/other'));
});

const nodeProjectOf = (tick: string): string =>
  project({
    'app.cjs': `const kept = []; setInterval(() => { ${tick} }, 10);`,
    'scenario.mjs': `import { node } from 'detcd';
      export default { machines: { app: node('app.cjs') }, durationMs: 10_000, nemesis: { faults: ['pause'] }, check: () => true };`,
  });

it("stops at a Node program's leak, but fails a turn that fills the heap", () => {
  const grow = 'kept.push(new Array(100_000).fill(0.5))';
  expect(run(nodeProjectOf(grow), 256)).toMatchObject(
    stoppedAt('memory/heap', 'memory/programs', { machine: 'app' }),
  );
  expect(run(nodeProjectOf(`for (;;) ${grow}`), 256)).toMatchObject({
    status: 1,
    violations: [{ id: 'process/no-spin' }],
  });
  expect(run(nodeProjectOf(`${grow}; kept.splice(0, kept.length - 50)`), 256).status).toBe(0);
});

it('counts output that has no line break', () => {
  const folder = nodeProjectOf(
    `for (let i = 0; i < 100; i++) process.stdout.write(String(kept.push(0)).padEnd(10_000, '.'))`,
  );
  expect(run(folder, 256)).toMatchObject(stoppedAt('memory/heap', 'memory/logs', { machine: 'app' }));
});

it('limits the text of a trace under a large heap', () => {
  const { status, stdout } = detcd(projectOf(logs(100)), 2048, [
    'run',
    './scenario.mjs',
    '--no-out',
    '--json',
  ]);
  expect({ status, ...JSON.parse(stdout).verdict }).toMatchObject(stoppedAt('memory/text', 'memory/logs'));
});

it('passes a run that only makes garbage', () => {
  const folder = projectOf('for (let i = 0; i < 30; i++) kept[count % 1500] = line()');
  expect(run(folder, 96)).toMatchObject({ status: 0, passed: true });
});

it("stops near a container's limit, which the disks fill outside the heap", () => {
  const folder = projectOf(`machine.disk.write('file' + count++, 'x'.repeat(500_000))`);
  const limit = 'data:text/javascript,process.constrainedMemory = () => 500 * 2 ** 20';
  const args = ['--import', limit, bin, 'run', './scenario.mjs', '--no-out', '--json'];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8' });
  expect(stdout, stderr).not.toBe('');
  expect({ status, ...JSON.parse(stdout).verdict }).toMatchObject(
    stoppedAt('memory/host', 'memory/disks', { machine: 'app' }),
  );
});
