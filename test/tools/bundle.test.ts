/** The rewrites that tools/program.vite.config.ts applies to the bundled code. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseAst, Visitor } from 'vite';
import { expect, it } from 'vitest';
import { root } from '../tidy/sources.ts';

const library = join(root, 'dist/program/library.js');
const simulatorScript = join(root, 'dist/program/parts/simulator.cjs');

it('an object that starts with a spread and has more properties spreads null first', { tags: 'slow' }, () => {
  const code = readFileSync(simulatorScript, 'utf8');
  const firstSpreads: string[] = [];
  new Visitor({
    ObjectExpression({ properties: [first, second] }) {
      if (first?.type === 'SpreadElement' && second !== undefined)
        firstSpreads.push(code.slice(first.start, first.end));
    },
  }).visit(parseAst(code));
  expect(new Set(firstSpreads)).toEqual(new Set(['...null']));
  // No string or comment was changed.
  expect(code.split('...null').length - 1).toBe(firstSpreads.length);
});

it('source maps have an empty text for each source', () => {
  const { sources, sourcesContent } = JSON.parse(readFileSync(`${simulatorScript}.map`, 'utf8'));
  expect(sources).toContain('sim/run/run.ts');
  expect(sourcesContent).toEqual(sources.map(() => ''));
});

it('bundled packages use nothing that Node has deprecated', { tags: 'slow' }, () => {
  const load = `await import(${JSON.stringify(pathToFileURL(library))})`;
  const args = ['--throw-deprecation', '--input-type=module', '--eval', load];
  expect(spawnSync(process.execPath, args, { encoding: 'utf8' })).toMatchObject({ status: 0, stderr: '' });
});
