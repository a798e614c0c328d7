/** A store that keeps its data only in a module's variable must fail, however its scenario is loaded. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { callback, run } from '../../../sim/api/library.ts';
import type { CallbackOptions, ProgramFunction } from '../../../sim/runtimes/callback/callback.ts';
import { canUseJest, jestArgs } from '../../support/jest.ts';
import { testMsMax } from '../../support/timeouts.ts';
import { root } from '../../tidy/sources.ts';
import { project } from '../runtimes/node/project.ts';

/** `store(true)` syncs its entry, and `store(false)` does not. Each run has one write and one crash. */
const store = `
  import { callback } from 'detcd';
  const entries = new Set();
  const settings = { isDurable: false };
  const store = (isDurable, options) => ({
    machines: { a: callback(async ({ disk }) => {
      if (disk.readText('entry')) entries.add('x');
      return {
        entries,
        async onRequest(entry, respond) {
          entries.add(entry);
          if (isDurable ?? settings.isDurable) disk.append('entry', entry), await disk.sync('entry');
          respond('added');
        },
      };
    }, { count: 1, ...options }) },
    durationMs: 3000,
    clients: 1,
    *workload(client) { while ((yield* client.request(1, 'x')).status !== 'ok'); },
    *nemesis(nemesis) { yield* nemesis.sleep(2500); nemesis.crash(1); },
    check: ({ services }) => services.a[0].program.entries.has('x'),
  });`;

/** The same store without `async`, which can also run from the function that the test has passed. */
const plainStore = store.replaceAll('async ', '').replace('await disk', 'disk');

const printing = `
  const print = (name, { passed, violations, checks }) => console.log('RESULT', name,
    passed ? 'passed' : (violations[0] ?? checks.find(({ status }) => status === 'unknown')).id);`;

const once = '{ seeds: 1, singleFaults: 0, shrinkAttempts: 0 }';

const testFile = (runner: string, simTestFrom: string): string => `${store} ${printing}
  import fs from 'node:fs';
  import { run } from 'detcd';
  import { simTest } from '${simTestFrom}';
  ${runner}
  fs.appendFileSync('loads.txt', 'x');
  simTest('memory', ${once}, store(false));
  describe('suite', () => simTest('disk', ${once}, store(true)));
  describe('hooks', () => {
    beforeEach(() => void (settings.isDurable = true));
    simTest('configured', ${once}, store());
  });
  for (const isDurable of [false, true]) it('run ' + isDurable, () => print(isDurable, run(store(isDurable))));`;

/** By default, vitest would transform a linked detcd. */
const vitestConfig = `export default {
  resolve: { alias: { './real.mjs': './fake.mjs' } },
  test: { server: { deps: { external: [/dist.program/] } } },
}`;

function runNode(args: readonly string[], files: Readonly<Record<string, string>>) {
  const cwd = project({ ...files, 'vitest.config.mjs': vitestConfig });
  const env = { ...process.env, VITEST: undefined, NO_COLOR: '1' };
  const { stdout, stderr } = spawnSync(process.execPath, args, {
    cwd,
    env,
    encoding: 'utf8',
    timeout: testMsMax,
  });
  const output = stdout + stderr;
  const namesAfter = (pattern: RegExp): string[] => [
    ...new Set([...output.matchAll(pattern)].map(([, text = '']) => text)),
  ];
  return { cwd, output, passed: namesAfter(/PASSED +(\w+)/g), results: namesAfter(/RESULT (\w+ [\w/-]+)/g) };
}

const vitest = [join(root, 'node_modules/vitest/vitest.mjs'), 'run'];
const cli = join(root, 'cli/detcd.mjs');

describe('each boot has new modules', { tags: 'slow' }, () => {
  const fromNodeTest = "import { beforeEach, describe, it } from 'node:test';";
  const runners = [
    ['node:test', ['a.test.mjs'], fromNodeTest, 'detcd'],
    ['vitest', vitest, "import { beforeEach, describe, it } from 'vitest';", 'detcd/vitest'],
    ['Jest', jestArgs, '', 'detcd'],
  ] as const;

  it.for(runners)('in a test file of %s, which is loaded once', ([name, args, runner, from], { skip }) => {
    skip(name === 'Jest' && !canUseJest());
    const { cwd, output, passed, results } = runNode(args, { 'a.test.mjs': testFile(runner, from) });
    expect(output).toMatch(/seed 1: .*\(scenario\/check/);
    expect({ passed, results }, output).toEqual({
      passed: ['disk', 'configured'],
      results: ['false scenario/check', 'true passed'],
    });
    expect(readFileSync(join(cwd, 'loads.txt'), 'utf8')).toBe('x');
  });

  it.for([
    ['memory', 'FAILED'],
    ['disk', 'PASSED'],
  ])('in the worker threads of a swarm of the test %s', ([test, verdict]) => {
    const args = [cli, 'swarm', `a.test.mjs#${test}`, '--seeds', '2', '--jobs', '2'];
    const { output } = runNode(args, { 'a.test.mjs': testFile(fromNodeTest, 'detcd') });
    expect(output).toContain(verdict);
  });

  it('in a script that runs only as the main module', () => {
    const { output, results } = runNode(['a.mjs'], {
      'a.mjs': `${store} ${printing}
        import { run } from 'detcd';
        if (import.meta.main) print('memory', run(store(false))), print('disk', run(store(true)));`,
    });
    expect(results, output).toEqual(['memory scenario/check', 'disk passed']);
  });

  it('in a script with a top-level await, whose later runs depend on earlier ones', () => {
    const { output, results } = runNode(['a.mjs'], {
      'a.mjs': `${store} ${printing}
        import { replay, run, search } from 'detcd';
        const scenario = await Promise.resolve(store());
        const first = run(scenario);
        print('first', first);
        console.log('RESULT repeated', run(scenario).digest === first.digest);
        settings.isDurable = !first.passed;
        print('second', run(scenario));
        console.log('RESULT searched', (await search(scenario, { seeds: 1, singleFaults: 0 })).passed);
        print('replayed', replay(first, store(false)));`,
    });
    expect(results, output).toEqual([
      'first scenario/check',
      'repeated true',
      'second passed',
      'searched true',
      'replayed scenario/check',
    ]);
  });
});

describe('the shell chooses the program that boots', { tags: 'slow' }, () => {
  const files = {
    'config.mjs': `export const ofConfig = process.env.NO_COLOR === '1';
      export const isSet = (name) => process.env[name] === '1';`,
    'programs.mjs': `import { callback, none } from 'detcd';
      export const [broken, fixed] = [({ log }) => (log('lost'), {}), () => ({})];
      export const configured = (isBroken) => (machine) => (isBroken ? broken(machine) : {});
      export const scenarioOf = (program) => ({
        machines: { a: callback(program, { count: 1 }) },
        durationMs: 100,
        nemesis: { faults: [] },
        check: ({ logs }) => none(logs('lost')),
      });`,
  };
  const imports = `import { isSet, ofConfig } from './config.mjs';
    import { broken, configured, fixed, scenarioOf } from './programs.mjs';`;

  it('in a script, however that reads it', () => {
    const script = `${imports} ${printing}
      import { parseArgs } from 'node:util';
      import { run } from 'detcd';
      const choosing = { ofConfig, helper: isSet('NO_COLOR'), list: { ...process.env }.NO_COLOR, unset: isSet('NEVER') };
      for (const [name, isBroken] of Object.entries(choosing)) print(name, run(scenarioOf(isBroken ? broken : fixed)));
      const { bug } = parseArgs({ strict: false }).values;
      const configuring = { argv: process.argv[2] === '--bug', parsed: bug, has: 'NO_COLOR' in process.env };
      for (const [name, isBroken] of Object.entries(configuring)) print(name, run(scenarioOf(configured(isBroken))));`;
    const { output, results } = runNode(['a.mjs', '--bug'], { ...files, 'a.mjs': script });
    const failed = (...names: string[]) => names.map((name) => `${name} scenario/check`);
    expect(results, output).toEqual([
      ...failed('ofConfig', 'helper', 'list'),
      'unset passed',
      ...failed('argv', 'parsed', 'has'),
    ]);
  });

  it.for(['ofConfig ? broken : fixed', 'configured(process.env.NO_COLOR)'])(
    'in the threads of a swarm, if a file that does not import detcd has %s',
    (program) => {
      const main = `${imports} export default scenarioOf(${program});`;
      const args = [cli, 'swarm', './a.mjs', '--seeds', '2', '--jobs', '2', '--json'];
      const { output } = runNode(args, { ...files, 'a.mjs': main });
      expect(output).toContain('2 of 2 runs failed');
    },
  );
});

describe('without new modules, a restart is inconclusive', { tags: 'slow' }, () => {
  it('if the code before the run waits for a timer', () => {
    const { output, results } = runNode(['a.mjs'], {
      'a.mjs': `${plainStore} ${printing}
        import { run } from 'detcd';
        await new Promise((resolve) => setTimeout(resolve, 1));
        const memory = run(store(false));
        print('memory', memory), console.log(memory.warnings);
        print('declared', run(store(false, { sharesVariables: true })));`,
    });
    expect(results, output).toEqual(['memory run/fresh-boots', 'declared passed']);
    expect(output).toContain('waits for a timer');
  });

  it('if a mock, an earlier test or an alias may have changed the program', () => {
    const fileWith = (code: string): string =>
      `${plainStore} import { simTest } from 'detcd/vitest'; ${code} simTest('a', ${once}, store());`;
    const { output } = runNode([...vitest, '--no-isolate'], {
      'mock.test.mjs': fileWith("import { vi } from 'vitest'; vi.fn();"),
      'earlier.test.mjs': fileWith(
        "import { it } from 'vitest'; it('sets', () => { settings.isDurable = true; });",
      ),
      'alias.test.mjs': fileWith("import './real.mjs';"),
      'real.mjs': '',
      'fake.mjs': '',
    });
    expect(output).toMatch(/Tests +3 failed/);
    for (const reason of ['it uses `vi`', 'the test "sets" changes', 'leads to fake.mjs'])
      expect(output).toMatch(new RegExp(`run/fresh-boots[^]*${reason}`));
  });
});

// This file imports detcd's sources, so its scenarios get no new modules.
describe('a program that was passed as it is', () => {
  const boots: number[] = [];
  const counting: ProgramFunction = ({ number }) => (boots.push(number), {});
  const undecidedIn = (program: ProgramFunction, isRestarted: boolean, options?: CallbackOptions): string[] =>
    run({
      machines: { a: callback(program, { count: 1, ...options }) },
      durationMs: 100,
      *nemesis(nemesis) {
        yield* nemesis.sleep(10);
        if (isRestarted) nemesis.kill(1);
      },
    }).checks.flatMap(({ id, status }) => (status === 'unknown' ? [id] : []));

  it('makes a restart inconclusive', { tags: 'slow' }, () => {
    expect(undecidedIn(counting, true)).toEqual(['run/fresh-boots']);
    expect(undecidedIn(counting.bind(null), true)).toEqual(['run/fresh-boots']);
  });

  it('passes without a restart, without outer variables, or if it declares them', { tags: 'slow' }, () => {
    expect(undecidedIn(counting, false)).toEqual([]);
    expect(undecidedIn(() => ({ own: new Map(), onMessage() {} }), true)).toEqual([]);
    expect(undecidedIn(counting, true, { sharesVariables: true })).toEqual([]);
  });

  it('may read the shell if it shares its variables, which the verdict lists', { tags: 'slow' }, () => {
    const machines = { a: callback(counting, { count: 1, sharesVariables: true }) };
    const { warnings } = run({ machines, durationMs: 100, nemesis: { faults: [] } });
    expect(warnings).toMatchObject([{ messageId: 'callback/unsealed', kind: 'unchecked' }]);
  });
});

it('rejects code that reads what a program has changed in its own copy', { tags: 'slow' }, () => {
  const { output } = runNode(['a.mjs'], {
    'a.mjs': `import { callback, run } from 'detcd';
      const attempt = (work) => { try { work(); } catch (error) { console.log(error.message); } };
      attempt(() => {
        const seen = [];
        run({ machines: { a: callback(() => (seen.push(1), {})) }, check: () => seen.length === 0 });
      });
      attempt(() => {
        const errors = [];
        run({ machines: { a: callback(() => (errors.push(1), {})) } });
        console.log(errors.length);
      });`,
  });
  expect(output).toMatch(/`check` reads `seen`[^]*after the run reads `errors`/);
});
