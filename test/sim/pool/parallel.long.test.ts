/** `simTest` with real worker threads, in real test runners. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { readResults } from '../../../sim/files/results_files.ts';
import { bin, detcdIn } from '../../cli/run_here.ts';
import { installIn } from '../search/swarm/my_scenario.ts';
import { root } from '../../tidy/sources.ts';
import { waitMsMax } from '../../support/timeouts.ts';

interface TestFile {
  /** The body of the check. It can use `seed`, `crashes` and `isWorker`. */
  readonly check?: string;
  readonly options?: string;
  readonly header?: string;
}

/**
 * Each run appends `THREAD SEED` to threads.log. The runner's thread stays slow until a worker has taken
 * part, so that the tests do not depend on how fast a thread starts.
 */
const source = ({
  check = 'return true',
  options = 'seeds: 60',
  header = "import { simTest } from 'detcd';",
}: TestFile) => `
${header}
import { appendFileSync, readFileSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';
import { callback } from 'detcd';

const isWorker = !isMainThread;
simTest('counts', {
  machines: { a: callback(({ random }) => ({ seed: Number(/\\/(\\d+)/.exec(random.path)[1]), onMessage() {} }), { count: 2 }) },
  nemesis: { faults: ['crash'] },
  durationMs: 30_000,
  singleFaults: 0,
  ${options},
  check({ services, summary: { crashes } }) {
    const { seed } = services.a[0].program;
    appendFileSync('threads.log', \`\${isWorker ? 'worker' : 'test'} \${seed}\\n\`);
    const isWaiting = process.env.DETCD_JOBS > 1 && !isWorker && readFileSync('threads.log', 'utf8').split('worker').length < 4;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, isWaiting ? Number(process.env.WAIT_MS ?? 1000) : 20);
    ${check};
  },
});
`;

function project(file: TestFile): string {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-parallel-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  installIn(folder);
  symlinkSync(join(root, 'node_modules/vitest'), join(folder, 'node_modules/vitest'), 'dir');
  writeFileSync(join(folder, 'a.test.mjs'), source(file));
  return folder;
}

const { VITEST: _, ...environment } = process.env;
const vitest = [join(root, 'node_modules/vitest/vitest.mjs'), 'run'];

function runIn(folder: string, env: Record<string, string>, args = ['a.test.mjs']) {
  const { status, stdout, stderr } = spawnSync(process.execPath, args, {
    cwd: folder,
    encoding: 'utf8',
    env: { ...environment, ...env },
    timeout: waitMsMax,
  });
  const log = existsSync(join(folder, 'threads.log'))
    ? readFileSync(join(folder, 'threads.log'), 'utf8')
    : '';
  rmSync(join(folder, 'threads.log'), { force: true });
  const inWorkers = [...log.matchAll(/worker (\d+)/g)].map(([, seed]) => Number(seed));
  return { status, output: stdout + stderr, inWorkers };
}

const resultsOf = (folder: string, name = 'results.jsonl') =>
  readResults(join(folder, 'runs/a.test.mjs/counts', name)).results;

describe('workers', () => {
  it('give the same failing seed and the same shrunk run as one job', () => {
    const [one, three] = ['1', '3'].map((jobs) => {
      const folder = project({ check: "return seed < 40 || crashes < 2 || 'two crashes'" });
      const ran = runIn(folder, { DETCD_JOBS: jobs });
      const seed = Number(/seed (\d+) fails \(scenario\/check/.exec(ran.output)?.[1]);
      return {
        ...ran,
        seed,
        trace: readFileSync(join(folder, `runs/a.test.mjs/counts-${seed}/trace.detcd`)),
      };
    });
    expect([three?.seed, three?.trace]).toEqual([one?.seed, one?.trace]);
    expect(one?.inWorkers).toEqual([]);
    expect(new Set(three?.inWorkers).size).toBeGreaterThan(2);
    // Its repetitions in the workers are candidates of the shrinker.
    expect(three?.inWorkers.filter((seed) => seed === three.seed).length).toBeGreaterThan(3);
  });

  it("run a vitest file whose check uses vitest's expect", () => {
    const header = "import { expect } from 'vitest'; import { simTest } from 'detcd/vitest';";
    const { status, output, inWorkers } = runIn(
      project({ header, check: 'expect(seed).toBeGreaterThan(0)' }),
      { DETCD_JOBS: '2' },
      vitest,
    );
    expect(output).toContain('PASSED  counts: 60 seeds');
    expect([status, inWorkers.length > 3]).toEqual([0, true]);
  });

  it('lose no seed if one of them dies', () => {
    const folder = project({ check: 'if (isWorker && seed > 1) process.exit(1)' });
    const { status, inWorkers } = runIn(folder, { DETCD_JOBS: '2' });
    expect([status, inWorkers.some((seed) => seed > 1)]).toEqual([0, true]);
    expect(new Set(resultsOf(folder).map(({ seed }) => seed)).size).toBe(60);
  });

  it('are not used if a hook may change what the test checks', () => {
    const header =
      "import { before } from 'node:test'; import { simTest } from 'detcd'; let limit = 99; before(() => void (limit = 29));";
    const { output, inWorkers } = runIn(
      project({ header, check: 'return seed <= limit', options: 'seeds: 30, shrinkAttempts: 0' }),
      { DETCD_JOBS: '2', WAIT_MS: '400' },
    );
    expect(output).toContain('using one core, because a.test.mjs uses `before`');
    expect(output).toMatch(/seed 30: .*\(scenario\/check/);
    expect(inWorkers).toEqual([]);
  });

  it("are not used if vitest has setup files, which may mock the scenario's modules", () => {
    const folder = project({ header: "import { simTest } from 'detcd/vitest';", options: 'seeds: 4' });
    writeFileSync(join(folder, 'setup.mjs'), '');
    writeFileSync(
      join(folder, 'vitest.config.mjs'),
      "export default { test: { setupFiles: ['setup.mjs'] } };",
    );
    const { status, output } = runIn(folder, { DETCD_JOBS: '2', WAIT_MS: '1' }, vitest);
    expect(output).toContain('using one core, because worker threads do not run `setupFiles`');
    expect(status).toBe(0);
  });

  // `node()` finds a program through the stack, so that must name the user's file in a worker too.
  const limited = `import { simTest } from 'detcd/vitest'; import { limit } from './limit.ts';
if (!new Error().stack.includes(import.meta.filename)) throw new Error();`;
  it.each([
    ['an alias', "resolve: { alias: { './limit.ts': '/strict.ts' } }"],
    [
      'a plugin',
      "plugins: [{ name: 'p', transform: (code, id) => id.endsWith('limit.ts') ? code.replace('99', '77') : null }]",
    ],
    ['`define`', 'define: { LIMIT: 77 }'],
  ])('evaluate the check that %s of vitest has changed', (_name, config) => {
    const folder = project({
      header: limited,
      check: "if (isWorker) appendFileSync('threads.log', 'worker ' + limit + '\\n')",
      options: 'seeds: 40',
    });
    writeFileSync(
      join(folder, 'limit.ts'),
      "export const limit: number = typeof LIMIT === 'number' ? LIMIT : 99;",
    );
    writeFileSync(join(folder, 'strict.ts'), 'export const limit = 77;');
    writeFileSync(join(folder, 'vitest.config.mjs'), `export default { ${config} };`);
    const { output, inWorkers } = runIn(folder, { DETCD_JOBS: '2' }, vitest);
    expect(output).toContain('PASSED  counts: 40 seeds');
    expect(new Set(inWorkers.filter((number) => number > 40))).toEqual(new Set([77]));
  });

  it.each([
    [
      'a mock',
      "import { vi } from 'vitest'; vi.mock('node:punycode', () => ({}));",
      'a.test.mjs uses `vi.mock`',
    ],
    [
      'an earlier test',
      "import { it } from 'vitest'; let n = 1; it('sets', () => { n = 2; });",
      'the test "sets" changes',
    ],
  ])('are not used if %s may change the check', (_name, code, reason) => {
    const header = `import { simTest } from 'detcd/vitest'; ${code}`;
    const { output, inWorkers } = runIn(
      project({ header, options: 'seeds: 14' }),
      { DETCD_JOBS: '2', WAIT_MS: '500' },
      vitest,
    );
    expect(output).toContain(`using one core, because ${reason}`);
    expect(inWorkers).toEqual([]);
  });

  it('do not end the process if one of them is in an endless loop', () => {
    const folder = project({ check: 'while (isWorker && seed > 1);', options: 'seeds: 22' });
    const { status, inWorkers } = runIn(folder, { DETCD_JOBS: '2' });
    expect([status, inWorkers.length]).toEqual([0, 2]);
  });

  it('are dropped if a seed fails only there', () => {
    const { status, output } = runIn(
      project({ check: 'return !isWorker || seed === 1', options: 'seeds: 25' }),
      { DETCD_JOBS: '2', WAIT_MS: '500' },
    );
    expect(output).toMatch(/using one core, because seed \d+ fails/);
    expect(status).toBe(0);
  });

  it('leave no passes for DETCD_RESUME once they are dropped', () => {
    // A worker repeats the first seed, passes two and fails the next. The test dies as it repeats a pass.
    const check = `const inWorkers = [...readFileSync('threads.log', 'utf8').matchAll(/worker (\\d+)/g)];
      if (!isWorker && seed === Number(inWorkers[1]?.[1])) process.exit(9);
      return !isWorker || inWorkers.length < 4`;
    const folder = project({ check, options: 'seeds: 500' });
    mkdirSync(join(folder, 'runs/a.test.mjs/counts'), { recursive: true });
    const { status, inWorkers } = runIn(folder, { DETCD_JOBS: '2', WAIT_MS: '500' });
    const kept = resultsOf(folder).map(({ seed }) => Number(seed));
    expect([status, kept.filter((seed) => inWorkers.slice(0, 3).includes(seed))]).toEqual([9, [1]]);
  });

  it('leave the shrinker unharmed if they die', () => {
    const [one, two] = ['1', '2'].map((jobs) => {
      const check =
        "if (isWorker && readFileSync('threads.log', 'utf8').split('worker').length > 2) process.exit(1); return crashes < 2";
      const folder = project({ check });
      const { stdout } = spawnSync(
        process.execPath,
        [bin, 'shrink', 'a.test.mjs', '--jobs', jobs, '--attempts', '20', '--json'],
        {
          cwd: folder,
          encoding: 'utf8',
          env: { ...environment, DETCD_JOBS: jobs, WAIT_MS: '300' },
        },
      );
      return {
        digest: JSON.parse(stdout).info.digest,
        log: readFileSync(join(folder, 'threads.log'), 'utf8'),
      };
    });
    expect(two?.digest).toBe(one?.digest);
    expect(two?.log.match(/worker/g)).toHaveLength(2);
  });
});

it.skipIf(process.platform === 'win32')(
  'Ctrl+C keeps the finished seeds, and leaves no process',
  async () => {
    const folder = project({
      header: "import { simTest } from 'detcd/vitest';",
      options: 'timeMs: Number(process.env.TIME_MS ?? 600_000)',
    });
    const child = spawn(process.execPath, vitest, {
      cwd: folder,
      detached: true,
      env: { ...environment, DETCD_JOBS: '2' },
    });
    const group = -(child.pid as number);
    let output = '';
    child.stderr.on('data', (text) => (output += String(text)));
    await expect.poll(() => output).toMatch(/\d runs, 2 jobs/);
    const exited = once(child, 'exit');
    process.kill(group, 'SIGINT');
    await exited;
    await vi.waitFor(() => expect(() => process.kill(group, 0)).toThrow('ESRCH'), waitMsMax);
    expect(resultsOf(folder).length).toBeGreaterThanOrEqual(
      Number(/([\d,]+) runs, 2 jobs/.exec(output)?.[1]?.replaceAll(',', '')),
    );
    expect(readFileSync(join(folder, 'runs/index.html'), 'utf8')).toContain('results.jsonl');
    const { length } = resultsOf(folder);
    const resumed = runIn(folder, { DETCD_RESUME: '1', TIME_MS: '1' }, vitest);
    expect(resumed.output).toContain(`${length} of them from an earlier run`);
  },
);

it.skipIf(process.platform === 'win32')('Ctrl+C keeps what `detcd shrink` has achieved', async () => {
  const folder = project({
    check: 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000); return crashes < 2',
  });
  const child = spawn(process.execPath, [bin, 'shrink', 'a.test.mjs', '--out', 'out'], { cwd: folder });
  await expect.poll(() => existsSync(join(folder, 'out/report.html'))).toBe(true);
  child.kill('SIGINT');
  expect(await once(child, 'exit')).toEqual([null, 'SIGINT']);
  expect(detcdIn(folder, 'replay', 'out/trace.detcd', '--scenario', 'a.test.mjs').out).toContain('identical');
});

it('a test stops at its timeout', () => {
  const { status, output } = runIn(project({ options: 'seeds: 200, timeoutMs: 500' }), {});
  expect([status, output.includes('PASSED')]).toEqual([1, false]);
});

it('`detcd show` ignores the failures and the goals that the tests ignore', () => {
  const folder = project({ options: 'seeds: 22, goals: false, sometimes: { never: () => false }' });
  const base = 'machines: { a: callback(() => ({})) }, nemesis: { faults: [] }, durationMs: 1000, seeds: 10';
  appendFileSync(
    join(folder, 'a.test.mjs'),
    `simTest('known', { ${base}, check: () => false, finds: 'scenario/check' });
simTest('goals', { ${base}, sometimes: { always: () => true } });`,
  );
  mkdirSync(join(folder, 'runs/a.test.mjs/known'), { recursive: true });
  for (const shard of ['1/2', '2/2']) expect(runIn(folder, { DETCD_SHARD: shard }).status).toBe(0);
  expect(detcdIn(folder, 'show', 'runs').code).toBe(0);
});

it('`detcd show` fails if a shard threw', () => {
  const folder = project({ options: 'seeds: 2, *workload() { throw new Error(); }' });
  runIn(folder, { DETCD_SHARD: '1/2' });
  expect(detcdIn(folder, 'show', 'runs').code).toBe(1);
});

it('a time budget ends a test that has no number of seeds', () => {
  const { status, output } = runIn(project({ options: 'timeMs: 1000' }), {});
  expect(output).toMatch(/PASSED {2}counts: \d+ seeds? in \d/);
  expect(status).toBe(0);
});

it('shards divide the seeds, and `detcd show` checks the goals across them', () => {
  const folder = project({ options: 'seeds: 12, sometimes: { never: () => false }' });
  expect(runIn(folder, { DETCD_SHARD: '1/2' }).output).toContain('PASSED  counts: 6 seeds of shard 1/2');
  expect(detcdIn(folder, 'show', 'runs/a.test.mjs/counts').code).toBe(3);
  expect(runIn(folder, { DETCD_SHARD: '2/2' }).status).toBe(0);
  expect(resultsOf(folder, 'results-2-of-2.jsonl').map(({ seed }) => Number(seed))).toEqual([
    2, 4, 6, 8, 10, 12,
  ]);
  const { reasons } = JSON.parse(detcdIn(folder, 'show', 'runs/a.test.mjs/counts', '--json').out);
  expect(reasons).toMatchObject([{ messageId: 'swarm/goal-missed' }]);
});

it('shards in two directories pass together, unless one has other code', () => {
  const header = "import { simTest } from 'detcd/vitest'; import './limit.mjs';";
  const merged = project({});
  const runShard = (number: number, limit: number): void => {
    const folder = project({ header, options: 'seeds: 4' });
    writeFileSync(join(folder, 'limit.mjs'), `export default ${limit};`);
    runIn(folder, { DETCD_SHARD: `${number}/2` }, vitest);
    cpSync(join(folder, 'runs'), join(merged, `runs/${number}`), { recursive: true });
  };
  runShard(1, 1);
  runShard(2, 1);
  expect(detcdIn(merged, 'show', 'runs').code).toBe(0);
  runShard(2, 2);
  expect(detcdIn(merged, 'show', 'runs')).toMatchObject({
    code: 3,
    out: expect.stringContaining('limit.mjs'),
  });
});

it('the CLI runs the tests of a file as the test runner does', () => {
  const folder = project({});
  runIn(folder, { DETCD_SHARD: '1/30' });
  const [first] = resultsOf(folder, 'results-1-of-30.jsonl');
  const more =
    "simTest('known', { machines: { a: callback(() => ({})) }, seeds: 1, finds: 'scenario/check' });";
  writeFileSync(join(folder, 'a.test.mjs'), `${source({})}\n${more}`);
  const { code, err } = detcdIn(folder, 'swarm', 'a.test.mjs', '--seeds', '3', '--out', 'out');
  expect([code, err]).toEqual([0, 'skipped, because it has `finds`: a.test.mjs#known\n']);
  expect(readResults(join(folder, 'out/results.jsonl')).results).toContainEqual(
    expect.objectContaining({ scenario: 'a-counts', seed: '1', digest: first?.digest }),
  );
  expect(JSON.parse(detcdIn(folder, 'run', 'a.test.mjs#counts', '--json').out).digest).toBe(first?.digest);
});
