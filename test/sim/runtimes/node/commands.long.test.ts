/** Node programs as a user runs them: the tutorial's test under vitest, and the built CLI. */
import { spawn, spawnSync } from 'node:child_process';
import { on, once } from 'node:events';
import { readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { WebSocket } from 'undici';
import { expect, it, onTestFinished } from 'vitest';
import { runSimTest } from '../../../../sim/testing/running_test.ts';
import { node } from '../../../../sim/runtimes/node/node.ts';
import { binaryOf, engines } from '../../../../tools/js_engines.ts';
import { detcdIn } from '../../../cli/run_here.ts';
import { root } from '../../../tidy/sources.ts';
import { testMsMax } from '../../../support/timeouts.ts';
import { project } from './project.ts';
import { loader } from '../../../../cli/shared/run_selection.ts';

const blocks = readFileSync(join(root, 'docs/tutorials/test-your-service.md'), 'utf8').matchAll(
  /```ts\n\/\/ (\S+)\n([^]*?)```/g,
);
/** The first version of each of the tutorial's files, which still has the bug. */
const documented = Object.fromEntries([...blocks].toReversed().map(([, name, text]) => [name, text]));
/** Adds a scenario that pauses each worker for longer than its lease. */
const withPauses = {
  ...documented,
  'billing.ts': `import { etcd, node, scenario, unique } from 'detcd';
    export default scenario({
      machines: {
        etcd: etcd({ members: 3 }),
        worker: node('./worker.ts', { count: 2, env: { ETCD: 'etcd:2379' } }),
      },
      *nemesis(nemesis) {
        for (const worker of nemesis.machines('worker')) {
          yield* nemesis.sleep(2300);
          nemesis.pause(worker); // a long garbage collection
          yield* nemesis.sleep(5000);
          nemesis.resume(worker);
        }
      },
      check: ({ logs }) => unique(logs('charged'), 'invoice'),
    });`,
};
const bin = join(root, 'cli/detcd.mjs');
const limits = { encoding: 'utf8', timeout: testMsMax, env: {} } as const;
const nodes = engines.filter(({ name }) => /node/i.test(name));
const alone = (program: string) => ({
  'run.mjs': `import { node } from 'detcd'; export default { machines: { a: node('${program}') }, *nemesis() {} }`,
});

it('the documented test fails with one fault, and writes a report', () => {
  const { stderr } = spawnSync(process.execPath, [join(root, 'node_modules/vitest/vitest.mjs'), 'run'], {
    cwd: project(documented),
    ...limits,
  });
  expect(stderr).toMatch(
    /occurred twice[^]*charged \{ invoice[^]*It passes without that fault[^]*reproduce +DETCD_SEED=1f\d[^]*report +runs/,
  );
});

it('the documented worker is run, replayed, forked, shrunk and swarmed', () => {
  const folder = project(withPauses);
  const trace = ['out/trace.detcd', '--scenario', 'billing.ts'];
  expect(detcdIn(folder, 'run', 'billing.ts', '--out', 'out').out).toContain('occurred twice');
  expect(detcdIn(folder, 'replay', ...trace).out).toContain('identical to');
  expect(detcdIn(folder, 'replay', ...trace, '--at', '2s', '--rest', 'nothing').out).toContain('PASSED');
  expect(detcdIn(folder, 'shrink', ...trace, '--attempts', '10').out).toMatch(/pause worker-\d/);
  expect(detcdIn(folder, 'swarm', 'billing.ts', '--seeds', '2').out).toContain('occurred twice');
});

it.for(nodes)('$name gives the same run twice', (engine, { skip }) => {
  const binary = binaryOf(engine) ?? skip('it could not be installed');
  const folder = project(withPauses);
  const [one, two] = [1, 2].map(() =>
    JSON.parse(spawnSync(binary, [bin, 'run', 'billing.ts', '--json'], { cwd: folder, ...limits }).stdout),
  );
  expect(two.digest).toBe(one.digest);
  expect(one.summary.operations.ok).toBeGreaterThan(100);
});

it.for(nodes)('$name loads any TypeScript scenario, also in a CommonJS package', (engine, { skip }) => {
  const binary = binaryOf(engine) ?? skip('it could not be installed');
  const folder = project({
    'package.json': '{ "type": "commonjs" }',
    'length.ts': 'export enum Length { shortMs = 100 }',
    'run.ts': `import { callback, Scenario } from 'detcd';
      import { Length } from './length';
      const machines = { a: callback(() => ({})) };
      export default { machines, nemesis: { faults: [] }, durationMs: Length.shortMs } satisfies Scenario;`,
  });
  const { status, stderr } = spawnSync(binary, [bin, 'run', 'run.ts'], { cwd: folder, ...limits });
  expect(status, stderr).toBe(0);
});

it.for(nodes)('under $name no two machines fetch through one pool', (engine, { skip }) => {
  const binary = binaryOf(engine) ?? skip('it could not be installed');
  const folder = project({
    'a.js': `const pool = () => globalThis[Symbol.for('undici.globalDispatcher.2')];
        require('assert').equal(pool(), undefined);
        fetch('http://c').catch(() => require('assert')(pool()));`,
    'run.mjs': `import { node } from 'detcd'; export default { machines: { a: node('a.js', { count: 2, absent: ['c:80'] }) }, durationMs: 100 }`,
  });
  const { status, stdout } = spawnSync(binary, [bin, 'run', 'run.mjs'], { cwd: folder, ...limits });
  expect(status, stdout).toBe(0);
});

it('nondeterminism is reported with the call that caused it', async () => {
  const folder = project({
    'a.js': `// The seed does not control keys on this curve.
      const { privateKey } = require('crypto').generateKeyPairSync('ec', { namedCurve: 'brainpoolP256r1' });
      console.log(privateKey.export({ type: 'sec1', format: 'der' }));`,
  });
  const run = runSimTest(
    loader,
    'leak',
    { seeds: 1 },
    { machines: { a: node(join(folder, 'a.js')) } },
    join(folder, 'a.test.ts'),
  );
  await expect(run).rejects.toThrow(
    /Nondeterminism detected[^]*recorded .*Buffer[^]*a\.js:2: crypto\.generateKeyPair/,
  );
});

it('a finished run is not retained in memory', () => {
  // Each simulated process references a megabyte through every mechanism that could keep it alive in Node.
  // The thread's heap has room for 100 of them, so a leak makes it run out of memory.
  const folder = project({
    'a.js': `const ballast = (globalThis.ballast = new Array(131072).fill(0.5)), use = () => ballast.length, http2 = require('http2');
      new (require('async_hooks').AsyncLocalStorage)().enterWith(ballast);
      require('diagnostics_channel').subscribe('mine', use);
      require('http').createServer(use).listen(80);
      http2.createServer(use).listen(81);
      require('http').get('http://a', use);
      http2.connect('http://a:81').request().on('data', use);
      fetch('http://a').then(use);
      setInterval(use, 10);`,
    'run.mjs': `import { node } from 'detcd'; export default { machines: { a: node('a.js') }, durationMs: 100, recoveryMs: 0, nemesis: { faults: [] } }`,
  });
  const args = [
    '--max-old-space-size=100',
    // V8 runs only full GCs if the young generation might not fit into the old one.
    '--max-semi-space-size=16',
    bin,
    'swarm',
    'run.mjs',
    '--seeds',
    '300',
    '--no-canary',
    '--jobs',
    '1',
  ];
  const { status, stdout } = spawnSync(process.execPath, args, { cwd: folder, ...limits });
  expect(status, stdout).toBe(0);
});

it('a debugger can pause in the program and read its source, without changing the run', async () => {
  const folder = project({
    ...alone('a.ts'),
    'a.ts': 'setTimeout((): void => {\n  debugger;\n  console.log(Date.now());\n}, 10);',
  });
  detcdIn(folder, 'run', 'run.mjs', '--out', 'out');
  const child = spawn(
    process.execPath,
    [bin, 'replay', 'out/trace.detcd', '--scenario', 'run.mjs', '--inspect'],
    { cwd: folder, env: { DETCD_INSPECT: '0' } },
  );
  onTestFinished(() => void child.kill('SIGKILL'));
  const ended = once(child, 'exit');
  const socket = new WebSocket(/ws:\S+/.exec(String(await once(child.stderr, 'data')))?.[0] ?? '');
  await once(socket, 'open');
  for (const method of ['Debugger.enable', 'NodeRuntime.enable'])
    socket.send(JSON.stringify({ id: 1, method }));
  const maps = new Map<string, string>();
  for await (const [{ data }] of on(socket, 'message')) {
    const { method, params } = JSON.parse(data);
    // Node listens before it waits, and ignores a command to run that arrives in between.
    if (method === 'NodeRuntime.waitingForDebugger')
      socket.send(JSON.stringify({ id: 1, method: 'Runtime.runIfWaitingForDebugger' }));
    if (method === 'Debugger.scriptParsed') maps.set(params.scriptId, params.sourceMapURL);
    if (method !== 'Debugger.paused') continue;
    expect(await (await fetch(maps.get(params.callFrames[0].location.scriptId) ?? '')).json()).toMatchObject({
      sources: [join(realpathSync(folder), 'a.ts')],
      sourcesContent: [expect.stringContaining('(): void')],
    });
    break;
  }
  socket.send(JSON.stringify({ id: 2, method: 'Debugger.resume' }));
  expect(await ended).toEqual([0, null]);
});
