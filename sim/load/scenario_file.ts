/**
 * Evaluates a user's scenario file. The file is compiled if necessary, imported and validated. Further
 * instances of its scenario, with fresh module state, come from a bundle. Its callback programs boot from a
 * second one (program_bundle.ts).
 */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { extname, resolve } from 'node:path';
import { types } from 'node:util';
import { plainFunction, UsageError } from '../base/input.ts';
import type { CompleteScenario, Scenario } from '../run/scenario/scenario.ts';
import { asLaterEvaluation, asLoad } from '../host/host_calls.ts';
import { findChanged, type HostInput } from '../host/inputs.ts';
import { decodeText } from '../host/text_file.ts';
import { completeScenario } from './complete_scenario.ts';
import { failureReason } from '../files/errors.ts';
import { applyParameters, parametersOf, splitParameters } from './parameters.ts';
import {
  hasCallbackPrograms,
  importBundle,
  type Programs,
  programsFrom,
  sharedPrograms,
} from './program_bundle.ts';
import { programHost } from './program_modules.ts';
import { readBundle, useSourceMaps, writeBundle } from './scenario_bundle.ts';
import { checkSharedVariables } from './shared_variables.ts';
import { fromSameSources, readSources } from './sources.ts';
import { findLine, isMisuse, withUserLine } from './user_code.ts';

const javaScript = ['.js', '.mjs', '.cjs'];
const typeScript = ['.ts', '.mts'];

/** The extensions of scenario files. */
export const scenarioExtensions: readonly string[] = [...typeScript, ...javaScript];

/** A scenario file that has been evaluated. */
export interface ScenarioFile {
  readonly scenario: CompleteScenario;
  /** The values that its default export was called with. Absent unless that is a function. */
  readonly parameters?: object;
  /** The files that it was evaluated from. Empty if another thread has read them. */
  readonly sources: readonly HostInput[];
  /** Returns an instance of the scenario whose modules no run has used. */
  readonly reload: () => CompleteScenario;
  readonly programs: Programs;
  /** Returns the path of the file's bundle. It is built on first use, and deleted at exit. */
  readonly bundle: () => string;
}

/** Node evaluates a module once per thread, so all loaders of a thread must share its first instance. */
const evaluatedFiles = new Map<string, ScenarioFile>();
/** The files that Node may have evaluated, as they were then. */
const nativeSources = new Set<HostInput>();

/**
 * Evaluates a file whose default export is a Scenario, and caches the result until a source changes.
 * Throws UsageError naming the file.
 */
export function evaluateFile(address: string): ScenarioFile {
  const { file: path, query } = splitParameters(address);
  const absolute = resolve(path);
  const key = `${absolute}?${query}`;
  const known = evaluatedFiles.get(key);
  if (known !== undefined && findChanged(known.sources) === undefined) return known;
  checkReadable(path);
  const sources = readSources(absolute);
  let written: string | undefined;
  const bundle = (): string => (written ??= fromSameSources(sources, () => writeBundle(path, absolute)));
  // Node would return its old instance of a module that has been edited since.
  const paths = new Set(sources.map(({ subject }) => subject));
  // It would also share one instance among all values of the parameters.
  const isNative =
    loadsNatively(path) &&
    query === '' &&
    !findChanged([...nativeSources].filter(({ subject }) => paths.has(subject)));
  if (isNative) for (const each of sources) nativeSources.add(each);
  const load = (): Exports =>
    isNative ? nativeExports(path, absolute, bundle) : bundledExports(path, bundle());
  const file = scenarioFileOf(address, sources, load, bundle, () =>
    fromSameSources(sources, () => writeBundle(path, absolute, 'program')),
  );
  evaluatedFiles.set(key, file);
  return file;
}

/**
 * Like `evaluateFile`, from the bundle that another thread has built. It does not read the file, which may
 * have changed.
 */
export function evaluateBundledFile(address: string, bundle: string, programBundle?: string): ScenarioFile {
  return scenarioFileOf(
    address,
    [],
    () => bundledExports(splitParameters(address).file, bundle),
    () => bundle,
    () => programBundle,
  );
}

/** Bundles the callback programs of a file, for a scenario that does not come from that file itself. */
export function loadPrograms(address: string): Programs {
  const { file } = splitParameters(address);
  return programsOf(address, writeBundle(file, resolve(file), 'program'));
}

/** Like `loadPrograms`, for Jest, whose `require` cannot load ES modules. */
export async function importPrograms(address: string): Promise<Programs> {
  const { file } = splitParameters(address);
  const path = writeBundle(file, resolve(file), 'program');
  await importBundle(path);
  return programsOf(address, path);
}

function programsOf(address: string, path: string): Programs {
  const { file } = splitParameters(address);
  return withLoadErrors(file, () =>
    programsFrom(file, path, (evaluate) =>
      scenarioIn(
        address,
        defaultExport(
          file,
          withLoadErrors(file, () => evaluate(programHost) as Exports),
        ),
      ),
    ),
  );
}

/** Throws UsageError if a scenario's or a test's file cannot be read, or is not UTF-8. */
export function checkReadable(path: string): void {
  let bytes: Uint8Array;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    throw new UsageError(`${path}: can't read it: ${failureReason(error)}`);
  }
  decodeText(bytes, path);
}

interface Exports {
  readonly default?: unknown;
}

interface Bundle {
  readonly default: () => Exports;
}

function scenarioIn(address: string, exported: unknown): unknown {
  return applyParameters(address, (values) =>
    isFactory(exported) ? withLoadErrors(splitParameters(address).file, () => exported(values)) : exported,
  );
}

function scenarioFileOf(
  address: string,
  sources: readonly HostInput[],
  load: () => Exports,
  bundle: () => string,
  findProgramBundle: () => string | undefined,
): ScenarioFile {
  const { file: path } = splitParameters(address);
  const evaluateAgain = (): unknown =>
    asLaterEvaluation(() => scenarioIn(address, defaultExport(path, bundledExports(path, bundle()))));
  const evaluateFirst = (): [exported: unknown, scenario: unknown] => {
    const exported = defaultExport(path, load());
    return [exported, scenarioIn(address, exported)];
  };
  // A change that cannot be replayed is refused at once, and not only by a search that evaluates it again.
  const [first, given] = asLoad(evaluateFirst, evaluateAgain);
  const scenario = completeScenario(given, path);
  const hasPrograms = hasCallbackPrograms(scenario);
  if (hasPrograms) checkSharedVariables(path, readBundle(bundle()), evaluateAgain() as Scenario);
  // Bundling takes about a second, so the first run uses the instance that is already loaded.
  let isUnused = true;
  const reload = (): CompleteScenario => {
    if (!isUnused) return completeScenario(evaluateAgain(), path);
    isUnused = false;
    return scenario;
  };
  const programBundle = hasPrograms ? findProgramBundle() : undefined;
  return {
    scenario,
    programs: programBundle === undefined ? sharedPrograms() : programsOf(address, programBundle),
    sources,
    reload,
    bundle,
    ...(isFactory(first) && { parameters: parametersOf(address) }),
  };
}

/** An async function or a generator is a workload that was named by mistake, and must not be called. */
function isFactory(exported: unknown): exported is (parameters: object) => unknown {
  return plainFunction.safeParse(exported).success;
}

function defaultExport(path: string, exports: Exports): unknown {
  // CommonJS that was compiled from an ES module nests its default export.
  if (exports.default !== undefined) return (exports.default as Exports | null)?.default ?? exports.default;
  const [name] = Object.keys(exports);
  throw new UsageError(
    name === undefined
      ? `${path}: exports nothing: write \`export default\` before the scenario. If this file is your service, \`detcd init\` writes a test for it.`
      : `${findLine(path, /^export\b/)}: expected a default export, found only named ones: add \`export default ${name};\`.`,
  );
}

const require = createRequire(import.meta.url);

function nativeExports(path: string, absolute: string, bundle: () => string): Exports {
  try {
    const exports = withLoadErrors(path, () => require(absolute) as Exports);
    // The `module.exports` of a CommonJS module is its default export.
    return types.isModuleNamespaceObject(exports) ? exports : { default: exports };
  } catch (error) {
    // Node's error does not say where the syntax is wrong. The bundler throws one that does.
    if ((error as Error).cause instanceof SyntaxError) bundle();
    throw error;
  }
}

/** Evaluates the bundled modules again. */
function bundledExports(path: string, bundle: string): Exports {
  return withLoadErrors(path, () => evaluateBundle(bundle));
}

/** Evaluates the modules of a bundle, and returns the exports of its entry point. */
export function evaluateBundle(bundle: string): Exports {
  useSourceMaps();
  return (require(bundle) as Bundle).default();
}

/** Returns the fix for Node's error about an import from detcd, or '' for any other error. */
function importHelp(error: unknown): string {
  if (/'detcd(?:\/\w+)?' does not provide|"exports" in .*detcd[\\/]package\.json/.test(String(error)))
    return (
      " etcd's workloads and recipes are in 'detcd/etcd'." +
      " The interfaces for new services, runtimes and faults are in 'detcd/extend'."
    );
  return /'detcd'/.test(String(error)) ? ' Install detcd in that project (see docs/how-to/install.md).' : '';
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
    const help = importHelp(error);
    throw Object.assign(new UsageError(`${path}: can't load it: ${failureReason(error)}.${help}`), {
      cause: error,
    });
  }
}

/**
 * TypeScript is bundled on every version of Node. Node's own type stripping rejects enums, imports without an
 * extension, and ES modules in the CommonJS package that `npm init` creates.
 */
function loadsNatively(path: string): boolean {
  const extension = extname(path);
  if (!scenarioExtensions.includes(extension))
    throw new UsageError(`${path}: expected a scenario's file to end in ${scenarioExtensions.join(', ')}.`);
  return javaScript.includes(extension);
}
