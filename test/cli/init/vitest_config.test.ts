import { expect, it } from 'vitest';
import { Directory } from '../../../cli/init/directory.ts';
import { setUpPlugin } from '../../../cli/init/vitest_config.ts';
import { project } from '../../runtimes/node/project.ts';

const importLine = `import { detcd } from 'detcd/vitest-plugin';\n`;

it('writes a configuration once', () => {
  const directory = new Directory(project({}));
  expect(setUpPlugin(directory)).toHaveLength(1);
  expect(setUpPlugin(directory)).toEqual([]);
  expect(directory.text('vitest.config.mjs')).toBe(`${importLine}\nexport default { plugins: [detcd()] };\n`);
});

// The text that is added is between the bars.
it.each([
  'export default defineConfig({|\n  plugins: [detcd()],|\n  test: {},\n});',
  'export default { "plugins": [|detcd(), |react()] } satisfies Config;',
  'export default mergeConfig(base, defineConfig({| plugins: [detcd()],| css: { plugins: [] } }));',
  'const config = defineConfig(() => { return { plugins: [|detcd(), |a] }; });\nexport default config;',
])('edits %j', (marked) => {
  const head = '/// <reference types="vitest" />\n';
  const directory = new Directory(project({ 'vite.config.ts': head + marked.replace(/\|.*\|/s, '') }));
  setUpPlugin(directory);
  expect(directory.text('vite.config.ts')).toBe(head + importLine + marked.replaceAll('|', ''));
});

it.each([
  ['.', 'export default { ...base };'],
  ['.', 'export default { plugins };'],
  ['.', 'export default preset({});'],
  ['.', 'export default { test: { projects: [] } };'],
  ['.', 'module.exports = {};'],
  ['.', 'a syntax error'],
  ['service', 'export default {};'],
])('in %s, leaves %j to the user', (folder, text) => {
  const root = new Directory(project({ 'vitest.config.js': text, 'service/package.json': '{}' }));
  expect(setUpPlugin(new Directory(root.resolve(folder))).join()).toContain(importLine);
  expect(root.text('vitest.config.js')).toBe(text);
  expect(root.hasFile(`${folder}/vitest.config.mjs`)).toBe(false);
});
