/** The rewrites that tools/program.vite.config.ts applies to the bundled code. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it } from 'vitest';
import { root } from '../tidy/sources.ts';

const library = join(root, 'dist/program/library.js');
const simulator = join(root, 'dist/program/parts/simulator.js');

it('source maps have an empty text for each source', () => {
  const { sources, sourcesContent } = JSON.parse(readFileSync(`${simulator}.map`, 'utf8'));
  expect(sources).toContain('sim/run/run.ts');
  expect(sourcesContent).toEqual(sources.map(() => ''));
});

it('bundled packages use nothing that Node has deprecated', { tags: 'slow' }, () => {
  const load = `await import(${JSON.stringify(pathToFileURL(library))})`;
  const args = ['--throw-deprecation', '--input-type=module', '--eval', load];
  expect(spawnSync(process.execPath, args, { encoding: 'utf8' })).toMatchObject({ status: 0, stderr: '' });
});
