/** Tests of the Go runtime that need a process of their own: the watchdog, and memory. */
import { execFileSync, spawnSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { detcdIn } from '../../cli/run_here.ts';
import { project } from '../node/project.ts';
import { hasGo, lineOf, probeFolder } from './support.ts';

const probe = (...args: string[]): string =>
  `go(${JSON.stringify(probeFolder)}, ${JSON.stringify({ args })})`;

describe.runIf(hasGo)('a Go program', () => {
  it('that loops forever ends the command with its function', () => {
    const folder = project({
      'loops.mjs': `import { go } from 'detcd';\nexport default { machines: { app: ${probe('loop')} } };`,
    });
    const { code, err } = detcdIn(folder, 'run', './loops.mjs');
    const { file, line } = lineOf('the loop');
    expect([code, err]).toEqual([2, expect.stringContaining(`${file}:${line}: a goroutine of app`)]);
  });

  it('is built although the cache cannot be written', () => {
    const cwd = project({
      'once.mjs': `import { go, run } from 'detcd';\nrun({ machines: { app: ${probe('tick')} }, durationMs: 100 });`,
    });
    const env = { ...process.env, DETCD_CACHE_DIR: 'package.json/cache' };
    const { status, stderr } = spawnSync(process.execPath, ['once.mjs'], { cwd, env, encoding: 'utf8' });
    expect([status, stderr]).toEqual([0, expect.stringContaining('set DETCD_CACHE_DIR')]);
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
