/**
 * Evaluates a user's scenario file. The file is compiled if necessary, imported and validated. Further
 * instances of its scenario, with fresh module state, come from a bundle.
 */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, extname, resolve } from 'node:path';
import { types } from 'node:util';
import { crc32c } from '../../core/base/crc32c.ts';
import { UsageError } from '../base/input.ts';
import type { CompleteScenario, Scenario } from '../run/scenario/scenario.ts';
import { withoutCombinations } from '../run/scenario/deployment.ts';
import { programOf } from '../runtimes/callback/callback.ts';
import type { ScenarioSource } from '../trace/run_info.ts';
import { completeScenario } from './complete_scenario.ts';
import { failureReason } from '../files/errors.ts';
import { useSourceMaps, writeBundle } from './scenario_bundle.ts';
import { checkSharedVariables } from './shared_variables.ts';
import { findLine, isMisuse, withUserLine } from './user_code.ts';

const javaScript = ['.js', '.mjs', '.cjs'];
const typeScript = ['.ts', '.mts'];

/** The extensions of scenario files. */
export const scenarioExtensions: readonly string[] = [...typeScript, ...javaScript];

/** A scenario file that has been evaluated. */
export interface ScenarioFile {
  readonly scenario: CompleteScenario;
  readonly source: Required<ScenarioSource>;
  /** Returns an instance of the scenario whose modules no run has used. */
  readonly reload: () => CompleteScenario;
  /** Returns the path of the file's bundle. It is built on first use, and deleted at exit. */
  readonly bundle: () => string;
}

/** Node evaluates a module once per thread, so all loaders of a thread must share its first instance. */
const evaluatedFiles = new Map<string, ScenarioFile>();

/**
 * Evaluates a file whose default export is a Scenario, and caches the result. TypeScript is loaded natively
 * on Node 22.18 and later, and is bundled with esbuild otherwise. Throws UsageError naming the file.
 */
export function evaluateFile(path: string): ScenarioFile {
  const absolute = resolve(path);
  const known = evaluatedFiles.get(absolute);
  if (known !== undefined) return known;
  const source = sourceOf(path);
  let written: string | undefined;
  const bundle = (): string => (written ??= writeBundle(path, absolute));
  const exports = loadsNatively(path) ? nativeExports(path, absolute) : bundledExports(path, bundle());
  const file = scenarioFileOf(path, source, exports, bundle);
  evaluatedFiles.set(absolute, file);
  return file;
}

/**
 * Like `evaluateFile`, from the bundle that another thread has built. It does not read the file, which may
 * have changed.
 */
export function evaluateBundledFile(
  path: string,
  source: Required<ScenarioSource>,
  bundle: string,
): ScenarioFile {
  return scenarioFileOf(path, source, bundledExports(path, bundle), () => bundle);
}

/** Identifies the contents of a scenario's or a test's file. Throws UsageError if it cannot be read. */
export function sourceOf(path: string): Required<ScenarioSource> {
  const absolute = resolve(path);
  try {
    const bytes = readFileSync(absolute);
    return { file: basename(absolute), crc32c: crc32c(0, bytes).toString(16).padStart(8, '0') };
  } catch (error) {
    throw new UsageError(`${path}: can't read it: ${failureReason(error)}`);
  }
}

interface Exports {
  readonly default?: unknown;
}

function scenarioFileOf(
  path: string,
  source: Required<ScenarioSource>,
  exports: Exports,
  bundle: () => string,
): ScenarioFile {
  const scenario = completeScenario(defaultExport(path, exports), path);
  const evaluateAgain = (): unknown => defaultExport(path, bundledExports(path, bundle()));
  const hasPrograms = withoutCombinations(scenario.machines).some(programOf);
  if (hasPrograms) checkSharedVariables(path, readFileSync(bundle(), 'utf8'), evaluateAgain() as Scenario);
  // Bundling takes about a second, so the first run uses the instance that is already loaded. That is not
  // possible with callback programs, because each of their boots needs a new instance from the bundle.
  let isUnused = !hasPrograms;
  const reload = (): CompleteScenario => {
    if (!isUnused) return completeScenario(evaluateAgain(), path);
    isUnused = false;
    return scenario;
  };
  return { scenario, source, reload, bundle };
}

function defaultExport(path: string, exports: Exports): unknown {
  // CommonJS that was compiled from an ES module nests its default export.
  if (exports.default !== undefined) return (exports.default as Exports | null)?.default ?? exports.default;
  const [name] = Object.keys(exports);
  throw new UsageError(
    name === undefined
      ? `${path}: exports nothing: write \`export default\` before the scenario.`
      : `${findLine(path, /^export\b/)}: expected a default export, found only named ones: add \`export default ${name};\`.`,
  );
}

const require = createRequire(import.meta.url);

function nativeExports(path: string, absolute: string): Exports {
  // With source maps, errors point to the line that the user wrote.
  if (typeScript.includes(extname(path))) process.setSourceMapsEnabled(true);
  const exports = withLoadErrors(path, () => require(absolute) as Exports);
  // The `module.exports` of a CommonJS module is its default export.
  return types.isModuleNamespaceObject(exports) ? exports : { default: exports };
}

/** Evaluates the bundled modules again. */
function bundledExports(path: string, bundle: string): Exports {
  return withLoadErrors(path, () => evaluateBundle(bundle));
}

/** Evaluates the modules of a bundle, and returns the exports of its entry point. */
export function evaluateBundle(bundle: string): Exports {
  useSourceMaps();
  return (require(bundle) as { readonly default: () => Exports }).default();
}

/** Calls `evaluate`, and turns what it throws into a UsageError that names `path`. */
export function withLoadErrors<Result>(path: string, evaluate: () => Result): Result {
  try {
    return evaluate();
  } catch (error) {
    if (isMisuse(error)) throw withUserLine(path, error);
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ERR_REQUIRE_ASYNC_MODULE')
      throw new UsageError(`${path}: a scenario file cannot use top-level await: remove it.`);
    const help = /'detcd' does not provide/.test(String(error))
      ? " The interfaces for new services, runtimes and faults are in 'detcd/extend'."
      : /'detcd'/.test(String(error))
        ? ' Install detcd in that project (see docs/how-to/install.md).'
        : '';
    throw new UsageError(`${path}: can't load it: ${failureReason(error)}.${help}`);
  }
}

function loadsNatively(path: string): boolean {
  const extension = extname(path);
  if (javaScript.includes(extension)) return true;
  if (!typeScript.includes(extension)) {
    throw new UsageError(`${path}: expected a scenario's file to end in ${scenarioExtensions.join(', ')}.`);
  }
  // This is `strip` or `transform` if Node can load TypeScript natively.
  const reads = (process.features as { readonly typescript?: string | false }).typescript;
  return typeof reads === 'string';
}
