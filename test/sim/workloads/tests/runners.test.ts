import { realpathSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { findConfig, findTestFiles } from '../../../../sim/workloads/tests/node_files.ts';
import { tests } from '../../../../sim/workloads/tests/workload.ts';
import type { RunInfo } from '../../../../sim/trace/run_info.ts';
import { project } from '../../runtimes/node/project.ts';
import { infoOf, nodeTest, outcomesOf, server, suiteOf } from './suites.ts';

const unsupportedIn = ({ verdict }: RunInfo) =>
  verdict.violations.map(({ details }) => details.find(({ role }) => role === 'hint')?.fields['features']);

describe('the runners of tests()', { tags: 'slow' }, () => {
  it('runs node:test with hooks, subtests and mocks, and without any machine', () => {
    const info = infoOf(
      suiteOf({
        'a.test.mjs': nodeTest(`let count = 0;
        describe('suite', () => {
          beforeEach(() => count++);
          it('mocks', (t) => { const f = t.mock.fn(); f(); assert.equal(f.mock.callCount(), count); });
          it.skip('skipped');
        });
        it('parent', (t) => t.test('child', () => {}));
        it('module', () => mock.module('fs'));`),
      }),
    );
    expect(unsupportedIn(info)).toEqual([['mock.module()']]);
    expect(outcomesOf(info)).toMatchObject([
      { name: 'suite > mocks', passed: 1 },
      { name: 'suite > skipped', skipped: 1 },
      { name: 'parent > child', passed: 1 },
      { name: 'parent', passed: 1 },
      { name: 'module', passed: 0, failed: 1 },
    ]);
  });

  it.each([
    ['an assertion', `it('t', () => assert.equal(1, 2));`, 't'],
    ['an exit', `it('t', () => process.exit(0));`, 't'],
    ['an exit code', `it('t', () => { process.exitCode = 1; });`, ''],
    ['a hang', `it('t', () => new Promise(() => {}));`, 't'],
    ['the last hook', `it('t', () => {}); after(() => assert.fail());`, ''],
    ['an import', `import './missing.js';`, ''],
  ])('reports %s without faults', (_, body, test) => {
    const { verdict } = infoOf(suiteOf({ 'a.test.mjs': nodeTest(body) }));
    expect(verdict.violations).toMatchObject([{ id: 'tests/pass', cause: { file: 'a.test.mjs', test } }]);
  });

  it.each([
    ['node:test', 'process.exitCode = 1; process.exitCode = 0;'],
    ['vitest', 'process.exitCode = 1;'],
  ])('passes a file of %s that runs `%s`', (runner, body) => {
    const file = `import { it } from '${runner}'; it('t', () => { ${body} });`;
    expect(infoOf(suiteOf({ 'a.test.mjs': file })).verdict.passed).toBe(true);
  });

  it.each(['node:test', 'vitest'])('gives every test of %s a result without faults', (runner) => {
    const file = `import { it } from '${runner}'; import * as v8 from 'node:v8';
      it('first', () => {});
      it('loops', { timeout: 1e9 }, () => new Promise(() => setInterval(() => console.log('.'), 1)));
      it('probes', () => { try { v8.writeHeapSnapshot(); } catch {} throw new Error('wrong'); });
      it('hangs', { timeout: 1e9 }, () => new Promise(() => {}));
      it('last', () => {});`;
    const info = infoOf(suiteOf({ 'a.test.mjs': file }, { eventsMax: 2000 }));
    expect(outcomesOf(info)).toMatchObject([
      { name: 'first', passed: 1 },
      { name: 'loops', unfinished: 1 },
      { name: 'probes', failed: 1 },
      { name: 'hangs', failed: 1 },
      { name: 'last', passed: 1 },
    ]);
    expect(unsupportedIn(info)).toEqual([['v8.writeHeapSnapshot'], undefined]);
    expect(info.warnings).toMatchObject([{ messageId: 'tests/over-budget' }]);
  });

  it('is inconclusive under faults if a test needs a feature that is not supported', () => {
    const files = { 'api.mjs': server(''), 'a.test.mjs': nodeTest(`it('t', () => mock.module('fs'));`) };
    const { checks } = infoOf(suiteOf(files)).verdict;
    expect(checks.find(({ status }) => status === 'unknown')?.detail?.fields['feature']).toBe(
      'mock.module()',
    );
  });

  it('reports a stray rejection as a crash', () => {
    const body = `it('t', () => { Promise.reject(new Error()); });`;
    const { verdict } = infoOf(suiteOf({ 'a.test.mjs': nodeTest(body) }));
    expect(verdict.violations[0]).toMatchObject({ id: 'process/no-failure' });
  });

  it("runs vitest with the project's configuration", () => {
    const info = infoOf(
      suiteOf(
        {
          'vitest.config.mjs': `import { defineConfig } from 'vitest/config'; import swc from 'unplugin-swc';
        import { detcd } from 'detcd/vitest-plugin';
        export default defineConfig({ plugins: [swc.vite(), detcd()], resolve: { alias: { '@': __dirname + '/src' } },
          test: { globals: true, setupFiles: 'setup.ts', globalSetup: './global.ts', env: { A: 'a', B: 'config' } } });`,
          'global.ts': `export function setup() { process.env.C = 'c'; }`,
          'setup.ts': `beforeEach(() => { process.env.D = 'd'; });`,
          'src/one.ts': `export const one: number = 1;`,
          'a.test.ts': `import { one } from '@/one';
        it('env', () => expect(process.env).toMatchObject({ A: 'a', B: 'b', C: 'c', D: 'd', NODE_ENV: 'test' }));
        it('skips', (context) => context.skip());
        it('spies', () => { vi.spyOn(Math, 'random').mockReturnValue(one); expect(Math.random()).toMatchInlineSnapshot('1'); });`,
          'b.test.ts': `import './missing';\nvi.mock('./missing');`,
        },
        {},
        { env: { B: 'b' } },
      ),
    );
    expect(info.activity?.tests).toMatchObject([
      {
        tests: [
          { name: 'env', passed: 1 },
          { name: 'skips', skipped: 1 },
          { name: 'spies', passed: 1 },
        ],
      },
      { file: 'b.test.ts', tests: [{ failed: 1 }] },
    ]);
    expect(unsupportedIn(info)).toEqual([['vi.mock()']]);
  });

  it("loads a setup file and a module from the root of a package's workspace", () => {
    const info = infoOf(
      suiteOf({
        'setup.ts': `process.env.A = 'a';`,
        'shared.mjs': `export const b = 'b';`,
        'packages/api/package.json': '{}',
        'packages/api/vitest.config.mjs': `export default { test: { setupFiles: '../../setup.ts' } };`,
        // Jest's `<rootDir>/../../shared.mjs` expands to the same path.
        'packages/api/a.test.mjs': `import { expect, it } from 'vitest';
        const { b } = await import(process.cwd() + '/../../shared.mjs');
        it('t', () => expect(process.env.A + b).toBe('ab'));`,
      }),
    );
    expect(outcomesOf(info)).toMatchObject([{ passed: 1 }]);
  });

  it('compiles TypeScript to CommonJS as tsc does', () => {
    const info = infoOf(
      suiteOf({
        'tsconfig.json': '{ "compilerOptions": { "module": "commonjs" } }',
        'request.js': 'module.exports = () => 1;',
        'user.ts': `import { Post } from './post'; export class User { static other = Post; } export const f = () => 1;`,
        'post.ts': `import request, { length } from './request'; request(length);
          import { User } from './user'; export class Post { static other = User; }`,
        'a.test.ts': `import { expect, it, vi } from 'vitest'; import * as request from './request'; import * as user from './user';
        it('t', () => { vi.spyOn(user, 'f').mockReturnValue(2); expect([request(), user.f()]).toEqual([1, 2]); });`,
      }),
    );
    expect(outcomesOf(info)).toMatchObject([{ passed: 1 }]);
  });

  it('keeps a namespace uncallable if tsconfig.json implies esModuleInterop', () => {
    const info = infoOf(
      suiteOf({
        'tsconfig.json': '{ "compilerOptions": { "module": "nodenext" } }',
        'f.js': 'module.exports = () => 1;',
        'a.test.ts': `import assert from 'node:assert'; import { it } from 'node:test'; import * as f from './f';
        it('t', () => assert.deepEqual([typeof require, typeof f], ['function', 'object']));`,
      }),
    );
    expect(outcomesOf(info)).toMatchObject([{ passed: 1 }]);
  });

  it('names an ignored option when a test fails', () => {
    const { verdict } = infoOf(
      suiteOf({
        'vitest.config.mjs': `export default { test: { projects: [{ test: { env: { A: 'a' } } }] } };`,
        'a.test.mjs': `import { expect, it } from 'vitest'; it('t', () => expect(process.env.A).toBe('a'));`,
      }),
    );
    expect(verdict.violations[0]?.details.at(-1)?.fields).toEqual({ option: 'projects' });
  });

  it('does not take a server on localhost that was down for a while for a wrong address', () => {
    const files = {
      'api.mjs': server('return 200').replace('listen(3000)', "listen(3000, '127.0.0.1')"),
      'a.test.mjs': nodeTest("it('reads', () => call('GET'));"),
    };
    const info = infoOf(
      suiteOf(files, {
        *nemesis(nemesis) {
          yield* nemesis.sleep(500);
          nemesis.kill('api');
          yield* nemesis.sleep(1400);
        },
      }),
    );
    expect(info.verdict.violations).toEqual([]);
    expect(outcomesOf(info)[0]?.failed).toBeGreaterThan(0);
  });

  it('sends localhost to the machine that listens, unless the test does', () => {
    const info = infoOf(
      suiteOf(
        {
          'api.mjs': server(`return 'api'`),
          'own.mjs': server(`return 'own'`),
          'a.test.mjs': nodeTest(
            `import './own.mjs'; it('own', async () => assert.equal((await call('GET')).text, 'own'));`,
          ),
          'b.test.mjs': nodeTest(`it('api', async () => assert.equal((await call('GET')).text, 'api'));`),
        },
        { nemesis: { faults: [] } },
      ),
    );
    expect(info.verdict.passed).toBe(true);
    expect(info.activity?.tests).toMatchObject([{ services: [] }, { services: ['api'] }]);
    expect(info.summary.operations.ok).toBe(4);
  });

  it.each([
    ['vitest', '1.6.1'],
    ['vitest', '6.0.0-beta.1'],
    ['jest', '28.1.3'],
    ['jest', '31.0.0'],
  ] as const)('rejects %s %s as a usage error', (runner, version) => {
    const folder = project({
      [`app/node_modules/${runner}/package.json`]: JSON.stringify({ version }),
      'app/a.test.mjs': '',
    });
    expect(() => tests(join(folder, 'app'), { runner })).toThrow(
      expect.objectContaining({
        name: 'UsageError',
        message: expect.stringContaining(`${runner} ${version}`),
      }),
    );
  });

  it.each([
    ['t/*.test.m[jt]s', ['t/a.test.mjs', 't/b.test.mts']],
    ['**/*.{test,spec}.?(c|m)[jt]s?(x)', ['t/[id]/é.spec.tsx', 't/a.test.mjs', 't/b.test.mts']],
    ['t/[id]/*', ['t/[id]/é.spec.tsx']],
    ['t/!(a).test.*', ['t/b.test.mts']],
    ['{t/a,missing/b}.test.mjs', ['t/a.test.mjs']],
    ['missing/*.js', []],
  ])('expands the glob %s', (glob, expected) => {
    const names = [
      't/a.test.mjs',
      't/b.test.mts',
      't/[id]/é.spec.tsx',
      '.cache/c.test.js',
      't/node_modules/d.test.js',
    ];
    const base = 'my (old) app [2]';
    const folder = join(
      realpathSync(project(Object.fromEntries(names.map((name) => [`${base}/${name}`, ''])))),
      base,
    );
    expect(findTestFiles(join(folder, glob))).toEqual(expected.map((name) => join(folder, name)));
  });

  it('finds the files and their configuration', () => {
    const folder = project({
      'package.json': '{ "jest": {} }',
      'test/jest-e2e.json': '{}',
      'test/app.e2e-spec.ts': '',
      'test/unit.spec.ts': '',
      'test/helper.ts': '',
      'test/sim.test.ts': `import { tests } from 'detcd';`,
    });
    expect(findTestFiles(folder).map((file) => findConfig(file, 'jest'))).toEqual([
      expect.stringContaining('jest-e2e.json'),
      expect.stringContaining('package.json'),
    ]);
    expect(() => tests(join(folder, '*.e2e.js'))).toThrow('file not found');
    expect(() => tests(folder, { runner: 'jest' })).toThrow('needs jest, which is not installed');
  });
});
