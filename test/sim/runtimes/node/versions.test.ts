/** Tests Node's newer APIs, and the warning on an untested version. */
import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { DeterminismError, deterministic } from '../../../../sim/world/guard.ts';
import { root } from '../../../tidy/sources.ts';
import { project, simulated } from './project.ts';
import { undecidedIn } from '../../run/support.ts';

/** Runs an ES module that also has `require` and `sleep`. */
const run = (body: string) =>
  simulated({
    'a.mjs': `const require = process.getBuiltinModule, sleep = require('timers/promises').setTimeout; ${body}`,
  });

it.runIf(process.platform === 'linux')('newer APIs and fast paths behave as in the real Node', () => {
  const file = fileURLToPath(new URL('testdata/newer_apis.mjs', import.meta.url));
  const { lines, violations } = simulated({ 'a.mjs': readFileSync(file, 'utf8') }, (node) => ({
    machines: { a: node('a.mjs', { nodeArgs: ['--no-warnings'] }) },
  }));
  const real = execFileSync(process.execPath, ['--no-warnings', file], { encoding: 'utf8', env: {} });
  expect(violations).toEqual([]);
  expect(lines).toEqual(real.trimEnd().split('\n'));
});

it("`--env-file` and `process.loadEnvFile` use Node's parser", () => {
  const text = String.raw`DRIVE="C:\reports"`;
  const files = {
    'a.cjs': `process.loadEnvFile('b.env'); console.log(JSON.stringify([process.env.DRIVE, process.env.B_DRIVE]));`,
    'b.env': `B_${text}`,
  };
  const nodeArgs = [`--env-file=${join(project({ 'a.env': text }), 'a.env')}`];
  const { lines } = simulated(files, (node) => ({ machines: { a: node('a.cjs', { nodeArgs }) } }));
  expect(lines).toEqual([JSON.stringify([String.raw`C:\reports`, String.raw`C:\reports`])]);
});

it('newer APIs show nothing of the host or of an earlier run', () => {
  const values = [
    `Buffer.concat([Buffer.alloc(3)]).byteOffset`,
    `Buffer.copyBytesFrom(new Uint8Array(3)).byteOffset`,
    `((global) => [global.Date.now(), global.Math.random()])(vm.createContext(vm.constants.DONT_CONTEXTIFY))`,
    `sessionStorage.runs += '+'`,
    `tls.getCACertificates().length, tls.setDefaultCACertificates([])`,
    `vm.compileFunction('return util.getCallSites(1)', ['util'])(require('util'))`,
    `require('v8').getCppHeapStatistics()`,
    `performance.nodeTiming.uvMetricsInfo, process.threadCpuUsage()`,
  ];
  const body = `const vm = require('vm'), tls = require('tls');
    ${values.map((each) => `console.log(JSON.stringify([${each}]));`).join('')}`;
  const [first, repeated] = [run(body), run(body)];
  expect([first.violations, first.lines]).toEqual([[], repeated.lines]);
});

it('the HTTP agent measures how long a socket was idle in virtual time', () => {
  const body = `const http = require('http'), agent = new http.Agent({ keepAlive: true, timeout: 20 });
    http.createServer((_, response) => response.end()).listen(80).unref();
    for (const _ of [1, 2]) {
      const request = http.get('http://127.0.0.1', { agent }, (response) => response.resume());
      await sleep(10);
      console.log(request.reusedSocket);
    }`;
  expect(run(body).lines).toEqual(['false', 'true']);
});

it('`util.throttle` waits in virtual time', () => {
  const body = `const now = require('util').throttle(() => Math.round(performance.now() / 1000), 1, 1000);
    console.log(String(await Promise.all([now(), now(), now()])));`;
  expect(run(body).lines).toEqual(['0,1,2']);
});

it("a histogram's estimate completes in virtual time", () => {
  const body = `const histogram = require('perf_hooks').createHistogram();
    histogram.record(1), await histogram.qrde(), console.log(performance.now() > 0);`;
  expect(run(body).lines).toEqual(['true']);
});

it('an ML-DSA signature gets a warning, because it is randomized', () => {
  const { info } = run(`const { privateKey } = await crypto.subtle.generateKey('ML-DSA-44', false, ['sign']);
    await crypto.subtle.sign('ML-DSA-44', privateKey, new Uint8Array(1));`);
  expect(info.warnings?.at(-1)).toMatchObject({
    messageId: 'node/unseeded',
    fields: { api: 'crypto.subtle.sign' },
  });
});

it.for([
  `require('zlib').ZipFile.openSync('/etc/passwd')`,
  `require('perf_hooks').createSlidingWindowHistogram({ chunks: 2, chunkDuration: 1 })`,
  `require('http').setGlobalProxyFromEnv({ http_proxy: 'http://proxy' })`,
  `process.execArgv.push('--localstorage-file=a'), localStorage`,
])('%s leaves the run undecided', (body) => {
  expect(undecidedIn(run(`try { ${body} } catch {}`).info.verdict)).toMatchObject([
    { id: 'process/fully-simulated' },
  ]);
});

describe('Temporal.Now', () => {
  it("is the machine's clock, also in a new context", () => {
    const check = `((Now, time) => [
      Now.timeZoneId() === time.timeZoneId, Now.instant().equals(time.toInstant()), Now.zonedDateTimeISO().equals(time),
      Now.plainDateTimeISO().equals(time), Now.plainDateISO().equals(time), Now.plainTimeISO('UTC').equals(time.withTimeZone('UTC')),
    ].every(Boolean))(Temporal.Now, new Date().toTemporalInstant().toZonedDateTimeISO('Asia/Tokyo'))`;
    const body = `process.env.TZ = 'Asia/Tokyo', await sleep(1234);
      console.log(${check}, require('vm').runInNewContext(${JSON.stringify(check)}));`;
    expect(run(body).lines).toEqual(['true true']);
  });

  it("throws in a scenario's code", () => {
    const { Now } = Reflect.get(globalThis, 'Temporal') as { Now: Record<string, () => unknown> };
    for (const name of Object.getOwnPropertyNames(Now)) {
      expect(() => deterministic(() => Now[name]?.())).toThrow(DeterminismError);
      expect(Now[name]?.()).toBeDefined();
    }
  });
});

describe('an untested major version', () => {
  const scenario = `{ machines: { a: node('./a.cjs') }, nemesis: { faults: [] }, durationMs: 100 }`;
  const test = `import { node } from 'detcd'; import { simTest } from 'detcd/vitest';
    simTest('a', { ...${scenario}, seeds: 1 });`;

  /** Runs Node, which claims to be `version` in every thread and child, and returns detcd's warnings. */
  function warningsOf(version: number, ...args: string[]): string[] {
    const cwd = project({
      'claim.cjs': `Object.defineProperty(process.versions, 'node', { value: '${version}.99.0' });`,
      'a.cjs': 'console.log(1)',
      'vitest.config.mjs':
        'export default { test: { server: { deps: { external: [/dist.program.(?!vitest)/] } } } };',
      'scenario.mjs': `import { node } from 'detcd'; export default ${scenario};`,
      'library.mjs': `import 'detcd'; import { fork } from 'node:child_process';
        if (process.send === undefined) fork('library.mjs');`,
      'a.test.mjs': test,
      'b.test.mjs': test,
    });
    const NODE_OPTIONS = `--require ${JSON.stringify(join(cwd, 'claim.cjs'))}`;
    const env = { ...process.env, NODE_OPTIONS, TMPDIR: cwd };
    const { status, stderr } = spawnSync(process.execPath, args, { cwd, env, encoding: 'utf8' });
    expect(status, stderr).toBe(0);
    return stderr.match(/not tested on Node \d+/g) ?? [];
  }

  it(
    'gets one warning from the library and its children, and a tested one gets none',
    { tags: 'slow' },
    () => {
      expect([27, 26].map((version) => warningsOf(version, 'library.mjs'))).toEqual([
        ['not tested on Node 27'],
        [],
      ]);
    },
  );

  it('gets one warning from a command with threads', { tags: 'long' }, () => {
    expect(warningsOf(27, join(root, 'cli/detcd.mjs'), 'swarm', 'scenario.mjs', '--seeds', '4')).toHaveLength(
      1,
    );
  });

  for (const pool of ['forks', 'threads'])
    it(`gets one warning from two files of simTest, in vitest's ${pool}`, { tags: 'long' }, () => {
      expect(
        warningsOf(27, join(root, 'node_modules/vitest/vitest.mjs'), 'run', '--pool', pool),
      ).toHaveLength(1);
    });
});
