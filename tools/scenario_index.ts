// Generates scenarios/etcd/index.ts, the list of etcd scenarios. Every build runs this.
import { readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const folder = fileURLToPath(new URL('../scenarios/etcd/', import.meta.url));
const index = `${folder}index.ts`;

/** Returns the file and the exported name of every scenario. */
function findScenarios() {
  return readdirSync(folder)
    .filter((file) => file.endsWith('.ts') && file !== 'index.ts')
    .sort()
    .flatMap((file) => {
      const text = readFileSync(folder + file, 'utf8');
      return [...text.matchAll(/^export const (\w+): EtcdScenario\b/gm)].map(([, name = '']) => ({
        file,
        name,
      }));
    });
}

/**
 * Returns the source of index.ts. Scenarios that are already in that file keep their order, and new ones are
 * appended.
 */
export function renderScenarioIndex() {
  const found = findScenarios();
  const listed: string[] = readFileSync(index, 'utf8').split('= [')[1]?.match(/\w+/g) ?? [];
  const place = ({ name }: { name: string }) =>
    listed.includes(name) ? listed.indexOf(name) : listed.length;
  const inOrder = found.toSorted((a, b) => place(a) - place(b));
  return [
    "import { type EtcdScenario, withEtcdOptions } from '../../sim/services/etcd/service.ts';",
    ...found.map(({ file, name }) => `import { ${name} } from './${file}';`),
    '',
    '/** In the order that `detcd` lists them. The build appends new files; you may reorder the list. */',
    'const scenarios: readonly EtcdScenario[] = [',
    ...inOrder.map(({ name }) => `  ${name},`),
    '];',
    '',
    '/**',
    ' * The etcd scenarios. Unless one opts out, its seeds also draw knobs and triggered faults. Most mix many',
    ' * faults and requests, and keep their subject without some of them.',
    ' */',
    'export const catalogue: readonly EtcdScenario[] = scenarios.map((scenario) =>',
    '  withEtcdOptions(scenario, {',
    "    knobs: 'drawn',",
    '    triggeredFaults: true,',
    "    needs: ['crash'],",
    '    ...scenario.machines.etcd.options,',
    '  }),',
    ');',
    '',
  ].join('\n');
}

/** Rewrites index.ts if it is out of date. */
export function updateScenarioIndex() {
  const text = renderScenarioIndex();
  if (text !== readFileSync(index, 'utf8')) writeFileSync(index, text);
}
