import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { env, execPath } from 'node:process';
import { dirname, join, relative } from 'node:path';
import { expect, it } from 'vitest';
import { version } from '../../core/version.ts';
import { listedScenarios } from '../../cli/shared/listed_scenarios.ts';
import { root } from '../tidy/sources.ts';
import { bin, detcdIn } from './run_here.ts';

/** Returns the transitive static imports of a built module, as paths relative to dist/`built`. */
function loadedBy(built: string, module: string): string[] {
  const folder = join(root, 'dist', built);
  const loaded = new Set<string>();
  const waiting = [join(folder, module)];
  for (let file = waiting.pop(); file !== undefined; file = waiting.pop()) {
    if (loaded.has(file)) continue;
    loaded.add(file);
    for (const [, target = ''] of readFileSync(file, 'utf8').matchAll(
      /^(?:import|export) [^;]*?from ['"]([^'"]+)['"];/gm,
    ))
      if (target.startsWith('.')) waiting.push(join(dirname(file), target));
  }
  return [...loaded].map((file) => relative(folder, file).replaceAll('\\', '/'));
}

// Loading the simulator takes longer than printing the help.
it('`detcd --help` does not load the simulator', () => {
  const start = loadedBy('program', 'main.js');
  expect(start).toContain('parts/errors.js');
  expect(start).not.toContain('parts/simulator.js');
  expect(loadedBy('program', 'parts/run.js')).toContain('parts/simulator.js');
});

it('`detcd list` uses data from the build and does not load the simulator', { tags: 'slow' }, () => {
  expect(loadedBy('program', 'parts/list.js')).not.toContain('parts/simulator.js');
  expect(JSON.parse(detcdIn('.', 'list', '--json').out)).toEqual(listedScenarios);
});

it('a swarm does not load what only `detcd check` needs', () => {
  expect(loadedBy('program', 'parts/check.js')).toContain('parts/history_file.js');
  expect(loadedBy('program', 'pool_thread.js')).not.toContain('parts/history_file.js');
});

it('a thread that scans a history does not load the checkers', () => {
  expect(loadedBy('program', 'scan_thread.js')).toContain('parts/history_scanner.js');
  expect(loadedBy('program', 'scan_thread.js')).not.toContain('parts/history_checkers.js');
});

it("the watchdog's thread does not load the simulator", () => {
  expect(loadedBy('program', 'watchdog_thread.js')).not.toContain('parts/simulator.js');
});

it(
  'starts with a compile cache, and without one if it is disabled or cannot be written',
  { tags: 'long' },
  () => {
    // Make the compile cache unwritable, by pointing it at a file instead of a directory.
    const without = { ...env, NODE_COMPILE_CACHE: bin };
    for (const each of [env, without, { ...env, NODE_DISABLE_COMPILE_CACHE: '1' }]) {
      const { stdout, stderr } = spawnSync(execPath, [bin, '--version'], { encoding: 'utf8', env: each });
      expect([stdout, stderr]).toEqual([`${version}\n`, '']);
    }
  },
);
