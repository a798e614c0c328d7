/** V8's code cache for the bundle: sim/host/code_cache.ts and tools/cached_chunks.ts. */
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'rolldown';
import { expect, it } from 'vitest';
import { writeEntry } from '../../../sim/host/disk_cache.ts';
import { root } from '../../tidy/sources.ts';
import { project } from '../runtimes/node/project.ts';

const simulation = `import { node, run } from 'detcd';
  console.log(run({ machines: { app: node('./app.cjs') }, nemesis: { faults: [] } }).digest);`;

/** Returns a function that runs the script `main` in a new process, and the entries of its own cache. */
function cachingProject(main = simulation) {
  const folder = project({ 'app.cjs': '', 'main.mjs': main });
  const cache = join(folder, 'cache');
  const run = (more: NodeJS.ProcessEnv = {}): string => {
    const env = { PATH: process.env['PATH'], DETCD_CACHE_DIR: cache, ...more };
    return execFileSync(process.execPath, ['main.mjs'], { cwd: folder, env, encoding: 'utf8' });
  };
  const entries = () =>
    (existsSync(cache) ? readdirSync(cache) : []).map((name) => {
      const path = join(cache, name);
      // A write replaces the file, and a read changes only its modification time.
      const { ino, birthtimeMs } = statSync(path);
      return { path, ino, birthtimeMs };
    });
  return { folder, run, entries };
}

it(
  "a second process accepts the first one's code, for the library and for the program's thread",
  { tags: 'slow' },
  () => {
    const { run, entries } = cachingProject();
    const digest = run();
    const written = entries();
    for (const functionName of ['runScenario', 'serveTurns'])
      expect(written.some(({ path }) => readFileSync(path).includes(functionName))).toBe(true);
    expect([run(), entries()]).toEqual([digest, written]);
  },
);

it('code that V8 rejects is replaced', { tags: 'long' }, () => {
  const { run, entries } = cachingProject();
  const digest = run();
  for (const { path } of entries()) writeEntry(path, new Uint8Array(100));
  expect(run()).toBe(digest);
  expect(entries().filter(({ path }) => statSync(path).size < 1000)).toEqual([]);
});

it("the cache is off under Node's coverage, or if Node's compile cache is disabled", { tags: 'long' }, () => {
  const { folder, run, entries } = cachingProject();
  expect(run({ NODE_V8_COVERAGE: join(folder, 'coverage') })).toBe(run({ NODE_DISABLE_COMPILE_CACHE: '1' }));
  expect(entries()).toEqual([]);
});

it(
  'an edit that keeps the length of a chunk takes effect, although V8 compares only the length',
  { tags: 'slow' },
  () => {
    // An earlier test may have enabled source maps in this process, which turns the cache off.
    const { folder, run, entries } = cachingProject(`
    import { evaluateChunk, saveCodeCache } from '${pathToFileURL(join(root, 'dist/sim/host/code_cache.js')).href}';
    console.log(...evaluateChunk(new URL('chunk.js', import.meta.url).href, 10));
    saveCodeCache();`);
    const results = [1, 2].map((n) => {
      writeFileSync(
        join(folder, 'chunk.cjs'),
        `module.exports = (function (url, a) { return [a + ${n}]; });`,
      );
      return Number(run());
    });
    expect(entries()).toHaveLength(2);
    expect(results).toEqual([11, 12]);
  },
);

it('a program that uses the checkers can be bundled for Node', { tags: 'long' }, async () => {
  const folder = project({
    'main.mjs': `import { registerModel } from 'detcd/checkers'; console.log(typeof registerModel);`,
  });
  const file = join(folder, 'out/main.mjs');
  await build({ input: join(folder, 'main.mjs'), platform: 'node', logLevel: 'silent', output: { file } });
  expect(execFileSync(process.execPath, [file], { encoding: 'utf8' })).toBe('function\n');
});

it(
  "loading detcd changes V8's flags only in Node 20, and only if the user has set none for inlining",
  { tags: 'slow' },
  () => {
    const folder = project({
      'main.mjs': `import { cachedDataVersionTag } from 'node:v8';
      const before = cachedDataVersionTag();
      await import('detcd/checkers');
      console.log(cachedDataVersionTag() !== before);`,
    });
    const changesFlags = (...flags: string[]): unknown =>
      JSON.parse(execFileSync(process.execPath, [...flags, 'main.mjs'], { cwd: folder, encoding: 'utf8' }));
    expect([changesFlags(), changesFlags('--turbo-inlining')]).toEqual([
      process.version.startsWith('v20.'),
      false,
    ]);
  },
);

it('loading detcd keeps the limit for inlining whose change can abort V8', { tags: 'slow' }, () => {
  const folder = project({
    'main.mjs': `import { syncBuiltinESMExports } from 'node:module';
    import v8 from 'node:v8';
    v8.setFlagsFromString = console.log;
    syncBuiltinESMExports();
    await import('detcd/checkers');`,
  });
  const flags = execFileSync(process.execPath, ['main.mjs'], { cwd: folder, encoding: 'utf8' });
  expect(flags.includes('inline')).toBe(process.version.startsWith('v20.'));
  expect(flags).not.toContain('--max-inlined-bytecode-size=');
});
