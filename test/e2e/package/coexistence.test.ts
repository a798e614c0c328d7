/** detcd neither constrains nor loads a project's own versions of the packages that it uses. */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { fleetTarball, sh, tarball, typeScriptProject, write } from './installed.ts';

it.for([
  ['newest', 'pg@latest pg-boss@latest @electric-sql/pglite@latest vitest@latest'],
  ['older', 'pg@7 pg-boss@9 @electric-sql/pglite@0.2 vitest@4'],
] as const)('installs and runs beside the %s pg, pg-boss, PGlite and vitest', async ([name, packages]) => {
  const folder = join(dirname(tarball()), name);
  const run = async (command: string): Promise<string> => {
    const result = await sh(command, folder);
    expect(result.code, `${command}\n${result.output}`).toBe(0);
    return result.output;
  };
  const readVersions = (): unknown[] =>
    ['pg', 'pg-boss', '@electric-sql/pglite', 'vitest'].map(
      (each) => JSON.parse(readFileSync(join(folder, 'node_modules', each, 'package.json'), 'utf8')).version,
    );
  write(folder, {
    ...typeScriptProject,
    'package.json': JSON.stringify({ name, version: '1.0.0', type: 'module' }),
    // Stands in for an incompatible version of the bundler.
    'bundler/package.json': '{ "name": "esbuild-wasm", "version": "0.0.1" }',
    'bundler/lib/browser.js': `throw new Error("loaded the project's esbuild-wasm");`,
  });
  const install = 'npm install --save-dev --no-audit --no-fund --ignore-scripts';
  await run(`${install} ${packages} ./bundler`);
  const versions = readVersions();
  await run(`${install} --strict-peer-deps ${tarball()} ${fleetTarball()}`);
  expect(readVersions()).toEqual(versions);

  await run('npx detcd run scenario.ts');
  await run('npx detcd fleet submit ./scenario.ts --seeds 2');
  await run('npx detcd fleet work --jobs 1');
  expect(await run('npx detcd fleet report')).toContain('2 of 2 seeds');
});
