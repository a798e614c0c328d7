/**
 * A scenario loaded from a user's file. The file is compiled if necessary, imported and validated. Its
 * checksum is recorded in the trace, because only the same file reproduces the same run.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { url as inspectorUrl } from 'node:inspector';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { basename, extname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { types } from 'node:util';
import { isMainThread } from 'node:worker_threads';
import { crc32c } from '../../core/base/crc32c.ts';
import { packageRoot, startThread } from '../../core/serve/config/package_root.ts';
import { catalogue } from '../../scenarios/catalogue.ts';
import { UsageError } from '../base/input.ts';
import { locate } from '../run/location.ts';
import { callbackCounts } from '../run/process.ts';
import type { CompleteScenario } from '../run/scenario.ts';
import { bundle } from '../runtimes/node/bundler.ts';
import type { ScenarioSource } from '../trace/run_info.ts';
import { completeScenario } from './complete_scenario.ts';
import { failureReason } from './errors.ts';
import { findLine, isMisuse, withUserLine } from './user_code.ts';

export interface LoadedScenario {
  readonly scenario: CompleteScenario;
  readonly source: ScenarioSource;
  /** The path that Node imports: the file itself, or a temporary compiled copy that is deleted at exit. */
  readonly module: string;
}

const javaScript = ['.js', '.mjs', '.cjs'];
const typeScript = ['.ts', '.mts'];

/** Whether `name` is a file path rather than the name of a built-in scenario. */
export function namesFile(name: string): boolean {
  return /[\\/]/.test(name) || [...javaScript, ...typeScript].includes(extname(name));
}

const loaded = new Map<string, LoadedScenario>();

/**
 * Loads a file whose default export is a Scenario, and caches the result. TypeScript is loaded natively on
 * Node 22.18 and later, and is bundled with esbuild otherwise. Throws UsageError naming the file.
 */
export function loadScenario(path: string): LoadedScenario {
  const absolute = resolve(path);
  const known = loaded.get(absolute);
  if (known !== undefined) return known;
  const source = sourceOf(path, absolute);
  const module = moduleOf(path, absolute);
  const scenario = scenarioIn(path, module);
  const found = { scenario, source, module };
  loaded.set(absolute, found);
  return found;
}

function sourceOf(path: string, absolute: string): ScenarioSource {
  try {
    const bytes = readFileSync(absolute);
    return { file: basename(absolute), crc32c: crc32c(0, bytes).toString(16).padStart(8, '0') };
  } catch (error) {
    throw new UsageError(`${path}: can't read it: ${failureReason(error)}`);
  }
}

/**
 * Returns the scenario that `module` exports. `path` is the file as the user wrote it, for error messages.
 */
export function scenarioIn(path: string, module: string): CompleteScenario {
  const scenario = completeScenario(defaultExport(path, module), path);
  if (catalogue.some(({ name }) => name === scenario.name)) {
    throw new UsageError(
      `${path}: there is a built-in scenario "${scenario.name}": give yours another \`name\`.`,
    );
  }
  watchForLoops(path);
  return scenario;
}

/** The watchdog polls once a second, and reports a callback that is still running after this many polls. */
const loopSeconds = 5;

/**
 * Installs the hook that the watchdog thread calls to detect an endless loop. Skipped under a debugger,
 * because a breakpoint looks like a loop.
 */
function watchForLoops(path: string): void {
  const name = Symbol.for('detcd: look for a loop');
  if (name in globalThis || inspectorUrl() !== undefined) return;
  let [last, polls] = [0, 0];
  const lookForLoop = (): string | null => {
    const { begun, ended, waiting } = callbackCounts;
    polls = begun === last && begun > ended && waiting === 0 ? polls + 1 : 0;
    last = begun;
    if (polls < loopSeconds) return null;
    const { location } = locate(new Error().stack);
    const place = location === undefined ? path : `${location.file}:${location.line}`;
    return `${place}: a callback has not returned for ${loopSeconds} s. No time passes within one: to wait, use machine.after or client.sleep.`;
  };
  Object.assign(globalThis, { [name]: lookForLoop });
  if (isMainThread) startThread('watchdog').unref();
}

function defaultExport(path: string, module: string): unknown {
  const exports = required(path, module);
  // A CommonJS module may export the scenario as `module.exports` itself.
  if (exports.default !== undefined || !types.isModuleNamespaceObject(exports))
    return exports.default ?? exports;
  const [name] = Object.keys(exports);
  throw new UsageError(
    name === undefined
      ? `${path}: exports nothing: write \`export default\` before the scenario.`
      : `${findLine(path, /^export\b/)}: expected a default export, found only named ones: add \`export default ${name};\`.`,
  );
}

function required(path: string, module: string): { readonly default?: unknown } {
  // With source maps, errors point to the line that the user wrote.
  if (typeScript.includes(extname(path))) process.setSourceMapsEnabled(true);
  try {
    return createRequire(import.meta.url)(module) as object;
  } catch (error) {
    if (isMisuse(error)) throw withUserLine(path, error);
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ERR_REQUIRE_ASYNC_MODULE')
      throw new UsageError(`${path}: a scenario file cannot use top-level await: remove it.`);
    const help = /'detcd'/.test(String(error))
      ? ' Install detcd in that project (see docs/how-to/install.md).'
      : '';
    throw new UsageError(`${path}: can't load it: ${failureReason(error)}.${help}`);
  }
}

function moduleOf(path: string, absolute: string): string {
  const extension = extname(absolute);
  if (javaScript.includes(extension)) return absolute;
  if (!typeScript.includes(extension)) {
    const known = [...typeScript, ...javaScript].join(', ');
    throw new UsageError(`${path}: expected a scenario's file to end in ${known}.`);
  }
  // This is `strip` or `transform` if Node can load TypeScript natively.
  const reads = (process.features as { readonly typescript?: string | false }).typescript;
  if (typeof reads === 'string') return absolute;
  return bundled(path, absolute);
}

function bundled(path: string, absolute: string): string {
  const result = bundle({ file: absolute, target: 'node' });
  if ('error' in result) throw new UsageError(`${path}: can't compile it:\n${result.error}`);
  const folder = mkdtempSync(join(tmpdir(), 'detcd-scenario-'));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  // The scenario must share this process's detcd, so the package is linked instead of bundled.
  mkdirSync(join(folder, 'node_modules'));
  symlinkSync(fileURLToPath(packageRoot), join(folder, 'node_modules', 'detcd'), 'junction');
  const out = join(folder, 'scenario.mjs');
  writeFileSync(out, result.code);
  return out;
}
