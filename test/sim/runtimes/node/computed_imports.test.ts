/** The `import()` calls whose specifier is computed. test/cli/top_level_await.long.test.ts runs one. */
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { readSources } from '../../../../sim/load/sources.ts';
import { whenLoaded } from '../../../../sim/load/still_loading.ts';
import { testsIn } from '../../../../sim/load/test_file.ts';
import { computedImportsIn } from '../../../../sim/runtimes/node/computed_imports.ts';
import { bundle } from '../../../../sim/runtimes/node/bundler.ts';

const folder = realpathSync(mkdtempSync(join(tmpdir(), 'detcd-computed-')));
afterAll(() => rmSync(folder, { recursive: true }));
const files = {
  'a.mjs': '',
  'b.ts': '',
  'cases/one/scenario.mjs': 'export default 1;',
  'node_modules/scenario.mjs': '',
  'table.mjs': "const name = 'one'; await import(`./cases/${name}/scenario.mjs`);",
  'broken/good.mjs': '',
  'broken/bad.mjs': 'export default {',
  'tolerant.mjs': "const name = 'good'; await import(`./broken/${name}.mjs`);",
};
for (const [name, text] of Object.entries(files)) {
  mkdirSync(dirname(join(folder, name)), { recursive: true });
  writeFileSync(join(folder, name), text);
}

it.each([
  ['import(`./${name}.ts`)', [['./b.ts']]],
  ["import('./cases/' + name + '/scenario.mjs')", [['./cases/one/scenario.mjs']]],
  ['import(`./${name}/scenario.mjs`)', [[]]],
  ['import(name)', [[]]],
  ['import(`./a.mjs`)', []],
  ['const text = "import(`./${name}.ts`)"', []],
])('finds the files that %s may load', (text, expected) => {
  const found = computedImportsIn(join(folder, 'test.mjs'), text);
  expect(found.map(({ specifiers }) => specifiers)).toEqual(expected);
});

it('adds the matches to the sources and to the bundle', { tags: 'slow' }, () => {
  const [file, match] = [join(folder, 'table.mjs'), join(folder, 'cases/one/scenario.mjs')];
  expect(readSources(file).map(({ subject }) => subject)).toContain(match);
  expect(bundle({ file, target: 'test' })).toMatchObject({ inputs: expect.arrayContaining([match]) });
});

it('leaves the import to Node if another match does not compile', { tags: 'slow' }, async () => {
  const file = join(folder, 'tolerant.mjs');
  expect(await whenLoaded(() => testsIn(file))).toEqual([]);
});
