/** Child processes, `cluster` and worker threads. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { processes } from '../../../../sim/run/scenario/deployment.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { scenarioOf, simulated } from './project.ts';
import { sample } from '../../../support/runs.ts';
import { undecidedIn } from '../../run/support.ts';

it.runIf(process.platform === 'linux').each(sample(['children.cjs', 'cluster.cjs', 'threads.cjs'], 3))(
  '%s prints what it prints in the real Node',
  { tags: 'slow' },
  (name) => {
    const file = fileURLToPath(new URL(`testdata/${name}`, import.meta.url));
    const { lines, violations, exits } = simulated({ [name]: readFileSync(file, 'utf8') });
    expect(violations).toEqual([]);
    expect(lines).toEqual(
      execFileSync(process.execPath, [file], { encoding: 'utf8', env: {} }).trimEnd().split('\n'),
    );
    expect(exits).toMatchObject([{ code: 0 }]);
  },
);

describe('a cluster under faults', () => {
  const files = {
    'a.js': `const cluster = require('cluster');
      if (cluster.isPrimary) cluster.on('exit', (worker, code, signal) => (console.log('lost', { signal }), cluster.fork())).fork();
      else (console.log('start'), setInterval(() => console.log('tick'), 1000));`,
  };

  it('a script can kill a child, and its parent learns of that', { tags: 'slow' }, () => {
    const { logs, violations } = simulated(files, {
      *nemesis(nemesis) {
        yield* nemesis.sleep(500);
        for (const child of nemesis.childProcesses('a')) nemesis.kill('a', child);
      },
    });
    expect([logs.slice(0, 3), violations]).toMatchObject([
      [{ text: 'start', process: 'main#1' }, { signal: 'SIGKILL' }, { text: 'start', process: 'main#2' }],
      [],
    ]);
  });

  it('the children end with the supervised process', { tags: 'slow' }, () => {
    const { logs } = simulated(files, {
      *nemesis(nemesis) {
        yield* nemesis.sleep(500);
        nemesis.kill('a', 'main');
      },
    });
    expect(logs.filter(({ atMs }) => atMs < 20_000)).toMatchObject([{ text: 'start' }]);
  });
});

it('threads that block and are killed with their process give the same run twice', { tags: 'long' }, () => {
  const files = {
    'a.js': `const { Worker, isMainThread, workerData } = require('worker_threads');
      const shared = workerData ?? new Int32Array(new SharedArrayBuffer(4));
      if (isMainThread) (new Worker(__filename, { workerData: shared }), setInterval(() => Atomics.notify(shared, 0), 300));
      else for (;;) console.log(Atomics.wait(shared, 0, 0, 200), Date.now(), Math.random());`,
  };
  const request = {
    scenario: scenarioOf(files, { durationMs: 8000, nemesis: { faults: ['kill', 'pause', 'stop'] } }),
    seed: '1',
  };
  const { info } = runScenario(request);
  expect([info.verdict.violations, info.faultSchedule.length > 0]).toEqual([[], true]);
  expect(runScenario({ ...request, faultSchedule: info.faultSchedule }).info.digest).toBe(info.digest);
});

it('processes of one machine share its disk and ports, and can signal each other', () => {
  const files = {
    'server.js': `require('fs').writeFileSync('/run/pid', String(process.pid));
      process.on('SIGHUP', () => require('net').createServer((socket) => socket.end('reloaded')).listen(7, 'localhost'));
      setInterval(() => {}, 1000);`,
    'admin.js': `process.kill(Number(require('fs').readFileSync('/run/pid', 'utf8')), 'SIGHUP');
      setTimeout(() => require('net').connect(7).on('data', (text) => console.log(String(text))), 100);`,
  };
  const { logs, violations } = simulated(files, (program) => ({
    machines: { app: processes({ server: program('server.js'), admin: program('admin.js') }) },
  }));
  expect([logs, violations]).toMatchObject([[{ machine: 'app', process: 'admin', text: 'reloaded' }], []]);
});

it("a child's uncaught error fails the run, but its exit code does not", () => {
  const spawning = (code: string) =>
    simulated({ 'a.js': `require('child_process').spawn('node', ['-e', '${code}'])` }).violations;
  expect(spawning('process.exit(2)')).toEqual([]);
  expect(spawning('null.x')).toMatchObject([{ id: 'process/no-failure', fields: { name: 'TypeError' } }]);
});

it('starting another program is an error that the program can catch, and a warning', () => {
  const { lines, violations, info } = simulated({
    'a.js': `require('child_process').exec('git rev-parse HEAD', (error) => console.log(error.code))`,
  });
  expect([lines, violations, info.warnings]).toMatchObject([
    ['ENOENT'],
    [],
    [{ location: { file: 'a.js', line: 1 } }],
  ]);
});

it.each([
  [
    `require('child_process').fork('b.js').send('x', require('net').createServer().listen(7))`,
    /socket or a server/,
  ],
  [
    `require('child_process').fork('b.js', { stdio: [0, require('fs').openSync('/tmp/log', 'w'), 2, 'ipc'] })`,
    /stdio/,
  ],
  ['Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)', /Atomics.wait/],
])('%s is refused by name', (text, api) => {
  const { info } = simulated({ 'a.js': text, 'b.js': '' }, (program) => ({
    machines: { a: program('a.js', { restart: 'never' }) },
  }));
  expect(undecidedIn(info.verdict)[0]).toMatchObject({
    id: 'process/fully-simulated',
    fields: { api: expect.stringMatching(api) },
  });
});
