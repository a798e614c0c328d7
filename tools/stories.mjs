// The list of the catalogue: a story is one file in scenarios/etcd, and its line in index.ts there is written by every build.
import { readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const folder = fileURLToPath(new URL('../scenarios/etcd/', import.meta.url));
const index = `${folder}index.ts`;

/** File and exported name of every story. */
function stories() {
  return readdirSync(folder)
    .filter((file) => file.endsWith('.ts') && file !== 'index.ts')
    .sort()
    .flatMap((file) => {
      const text = readFileSync(folder + file, 'utf8');
      return [...text.matchAll(/^export const (\w+): EtcdScenario\b/gm)].map(([, name]) => ({ file, name }));
    });
}

/** The list as it should be: known stories in the order in which they stand, new ones behind them. */
export function storyIndex() {
  const found = stories();
  const listed = readFileSync(index, 'utf8').split('= [')[1]?.match(/\w+/g) ?? [];
  const place = ({ name }) => (listed.includes(name) ? listed.indexOf(name) : listed.length);
  const inOrder = found.toSorted((a, b) => place(a) - place(b));
  return [
    "import { type EtcdScenario, withEtcdOptions } from '../../sim/services/etcd/service.ts';",
    ...found.map(({ file, name }) => `import { ${name} } from './${file}';`),
    '',
    '/** In the order in which `detcd` lists them. A build adds new files; the order is yours. */',
    'const stories: readonly EtcdScenario[] = [',
    ...inOrder.map(({ name }) => `  ${name},`),
    '];',
    '',
    '/** The etcd scenarios. Unless one opts out, its seeds also draw knobs and triggered faults. */',
    'export const catalogue: readonly EtcdScenario[] = stories.map((scenario) =>',
    "  withEtcdOptions(scenario, { knobs: 'drawn', triggeredFaults: true, ...scenario.machines.etcd.options }),",
    ');',
    '',
  ].join('\n');
}

/** Writes the list if a story has come or gone. */
export function listStories() {
  const text = storyIndex();
  if (text !== readFileSync(index, 'utf8')) writeFileSync(index, text);
}
