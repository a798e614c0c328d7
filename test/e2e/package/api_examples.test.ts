/** Type-checks every `@example` in the installed package's declarations, each as a module of its own. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { equipped, sh, write } from './installed.ts';

/** The functions that a user starts from, by the module that exports them. */
const entryPoints = {
  detcd: 'scenario run replay shrink simTest etcd redis node callback defaultNemesis unique',
  'detcd/extend': 'defineFault',
  'detcd/lab': 'labStage',
  'detcd/vitest': 'simTest',
  'detcd/vitest-plugin': 'detcd',
  'detcd/checkers': 'checkRecording checkStream checkAgainstModel checkIsolation calls streamedCalls',
  'detcd/etcd': 'findScenario registers etcdTraffic kubernetesTraffic multiKeyTxns v2Traffic',
};

interface Example {
  /** The name of the declaration that it documents. Empty for a member of a type. */
  readonly name: string;
  readonly code: string;
}

function examplesIn(declarations: string): Example[] {
  const documented = /\/\*\*((?:(?!\*\/)[^])*)\*\/\s*(?:export (?:declare )?\w+ (\w+))?/g;
  return [...declarations.matchAll(documented)].flatMap(([, comment = '', name = '']) =>
    comment
      .replaceAll(/^ *\* ?/gm, '')
      .split(/^ ?(?=@\w)/m)
      .filter((tag) => tag.startsWith('@example'))
      .map((tag) => ({ name, code: tag.slice('@example'.length) })),
  );
}

/** Returns detcd's examples. The package also has a copy of zod's declarations. */
function installedExamples(): Example[] {
  const folder = join(equipped(), 'node_modules/detcd/dist/types');
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.d.ts') && !file.startsWith('zod'))
    .flatMap((file) => examplesIn(readFileSync(join(folder, file), 'utf8')));
}

/** Lists the entry points that have no example which imports them from their module and calls them. */
function entryPointsWithout(examples: readonly Example[]): string[] {
  return Object.entries(entryPoints).flatMap(([module, names]) =>
    names
      .split(' ')
      .filter((name) => {
        const usage = new RegExp(`import \\{[^}]*\\b${name}\\b[^}]*\\} from '${module}';[^]*\\b${name}\\(`);
        return !examples.some((example) => example.name === name && usage.test(example.code));
      })
      .map((name) => `${module}: ${name}`),
  );
}

function typeCheck(project: string, examples: readonly Example[]): ReturnType<typeof sh> {
  const folder = join(equipped(), project);
  const files = Object.fromEntries(examples.map(({ name, code }, at) => [`${at}_${name}.ts`, code]));
  write(folder, { 'package.json': '{ "type": "module" }', ...files });
  return sh('npx tsc --noEmit --strict --skipLibCheck --module nodenext --target es2023 *.ts', folder);
}

it('every entry point has an example', () => {
  const { exports } = JSON.parse(readFileSync(join(equipped(), 'node_modules/detcd/package.json'), 'utf8'));
  const modules = Object.keys(exports).flatMap((path) =>
    exports[path].types === undefined ? [] : `detcd${path.slice(1)}`,
  );
  expect(Object.keys(entryPoints).sort()).toEqual(modules.sort());
  expect(entryPointsWithout(installedExamples())).toEqual([]);
});

it('every example compiles on its own', async () => {
  expect(await typeCheck('api-examples', installedExamples())).toEqual({ code: 0, output: '' });
});

it('detects a missing example', () => {
  expect(entryPointsWithout(installedExamples().filter(({ name }) => name !== 'simTest'))).toEqual([
    'detcd: simTest',
    'detcd/vitest: simTest',
  ]);
});

it('detects an example that does not compile', async () => {
  const broken = examplesIn(`/**
     * @example
     * import { run } from 'detcd';
     * run('lock', { sead: 7 });
     */
    export declare function run(): void;`);
  expect(await typeCheck('broken-example', broken)).toEqual({
    code: 2,
    output: expect.stringMatching(/0_run\.ts.*'sead'/),
  });
});
