/** Tests of the Go runtime that need a process of their own: the watchdog, and memory. */
import { execFileSync, spawnSync } from 'node:child_process';
import { readdirSync, rmSync, statSync, truncateSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { detcdIn } from '../../../cli/run_here.ts';
import { project } from '../node/project.ts';
import { hasGo, lineOf, probeFolder } from './support.ts';

const probe = (...args: string[]): string =>
  `go(${JSON.stringify(probeFolder)}, ${JSON.stringify({ args })})`;

describe.runIf(hasGo)('a Go program', () => {
  it('that loops forever fails the run at its function', () => {
    const folder = project({
      'loops.mjs': `import { go } from 'detcd';\nexport default { machines: { app: ${probe('loop')} } };`,
    });
    const { code, out } = detcdIn(folder, 'run', './loops.mjs');
    const { file, line } = lineOf('the loop');
    expect(out).toContain('process/no-spin');
    expect([code, out]).toEqual([1, expect.stringContaining(`${file}:${line})`)]);
  });

  it('is built although the cache cannot be written', () => {
    const cwd = project({
      'once.mjs': `import { go, run } from 'detcd';\nrun({ machines: { app: ${probe('tick')} }, durationMs: 100 });`,
    });
    const env = { ...process.env, DETCD_CACHE_DIR: 'package.json/cache' };
    const { status, stderr } = spawnSync(process.execPath, ['once.mjs'], { cwd, env, encoding: 'utf8' });
    expect([status, stderr]).toEqual([0, expect.stringContaining('set DETCD_CACHE_DIR')]);
  });

  it('evicts an older build, records each use, and is built again after its own eviction', () => {
    const older = `cache/go/${'a'.repeat(64)}.wasm`;
    const cwd = project({
      [older]: '',
      'app/go.mod': 'module app\n',
      'app/main.go': 'package main\nfunc main() {}',
      'once.mjs':
        "import { go, run } from 'detcd';\nrun({ machines: { app: go('./app') }, durationMs: 100 });",
    });
    truncateSync(join(cwd, older), 4 * 2 ** 30);
    // Without the bytecode cache, only the build can start the eviction.
    const env = { ...process.env, DETCD_CACHE_DIR: 'cache', NODE_DISABLE_COMPILE_CACHE: '1' };
    const run = () => spawnSync(process.execPath, ['once.mjs'], { cwd, env, encoding: 'utf8' });
    const compiled = { status: 0, stderr: expect.stringContaining('compiled') };
    expect(run()).toMatchObject(compiled);
    const files = readdirSync(join(cwd, 'cache/go')).map((name) => join(cwd, 'cache/go', name));
    expect(files).toEqual([expect.stringMatching(/\.wasm$/), `${files[0]}.json`]);
    for (const file of files) utimesSync(file, 0, 0);
    expect(run()).toMatchObject({
      status: 0,
      stderr: expect.stringMatching(/^(?:detcd: still building .*\n)*$/),
    });
    expect(files.filter((file) => statSync(file).mtimeMs === 0)).toEqual([]);
    rmSync(files[1] as string);
    expect(run()).toMatchObject(compiled);
  });

  it('leaves no memory behind in 100 seeds, even if their results are kept', () => {
    const cwd = project({
      'seeds.mjs': `import { go, run } from 'detcd';
        const machines = { echo: ${probe('echo')}, client: ${probe('dial', 'echo:7')} };
        const results = [];
        const bytes = [10, 100].map((seeds) => {
          while (results.length < seeds) results.push(run({ machines, durationMs: 3000 }, { seed: results.length }));
          gc();
          return process.memoryUsage().rss;
        });
        console.log(bytes[1] - bytes[0]);`,
    });
    const growth = Number(
      execFileSync(process.execPath, ['--expose-gc', 'seeds.mjs'], { cwd, encoding: 'utf8' }),
    );
    // Each of the 180 or more processes uses at least 4 MB.
    expect(growth).toBeLessThan(200e6);
  });
});
