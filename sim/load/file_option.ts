/** The `file` option of `simTest`: finds the file, and checks that it has the scenario of the test. */
import { existsSync } from 'node:fs';
import { dirname, relative, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { UsageError } from '../base/input.ts';
import { splitParameters } from './parameters.ts';
import { overridesSchema } from './run_overrides.ts';

/** Imports an absolute path as the test file would, so that both get the same instance of the module. */
export type ImportModule = (path: string) => Promise<{ readonly default?: object }>;

const importNatively: ImportModule = (path) => import(pathToFileURL(path).href);

/** Returns a path to `file` from the working directory. Throws UsageError if there is no such file. */
export function findScenarioFile(file: string, testPath: string, option = 'file'): string {
  if (existsSync(file)) return file;
  const nextToTest = resolve(dirname(testPath), file);
  if (existsSync(nextToTest)) return relative('.', nextToTest);
  throw new UsageError(`\`${option}\`: ${file} is neither in the working directory nor next to the test.`, [
    option,
  ]);
}

/** Like `findScenarioFile`, for the `programs` option, which may have parameters. */
export function findProgramsFile(address: string, testPath: string): string {
  const { file } = splitParameters(address);
  return findScenarioFile(file, testPath, 'programs') + address.slice(file.length);
}

/**
 * Throws UsageError if `given` differs from the default export of `file` in a field that `options` does not
 * override. The test runs what the file has, so it would silently ignore that difference.
 */
export async function checkSameScenario(
  file: string,
  given: object,
  options: object,
  importModule = importNatively,
): Promise<void> {
  const { default: outer = {} } = await importModule(resolve(file));
  // CommonJS that was compiled from an ES module nests its default export.
  const exported = (outer as { readonly default?: object }).default ?? outer;
  const changed = Object.keys({ ...exported, ...given }).find(
    (key) =>
      Reflect.get(exported, key) !== Reflect.get(given, key) &&
      !(key in overridesSchema.shape && key in options),
  );
  if (changed !== undefined)
    throw new UsageError(
      `\`file\`: the test's \`${changed}\` is not that of the default export of ${file}. Pass that export unchanged, or remove \`file\`. To take only its callback programs, use \`programs\`.`,
      ['file'],
    );
}
