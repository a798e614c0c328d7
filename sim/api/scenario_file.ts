/**
 * A scenario from a person's own file. It is compiled where it needs to be, imported, and held against the form of a scenario, so that a
 * mistake in it is told as a sentence that names the field. Its checksum goes into the trace: only the same file gives the same run.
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
  /** What Node imports: the file itself, or what it was compiled to for as long as this process lives. */
  readonly module: string;
}

const javaScript = ['.js', '.mjs', '.cjs'];
const typeScript = ['.ts', '.mts'];

/** Whether a person means a file and not a name of the catalogue. */
export function namesFile(name: string): boolean {
  return /[\\/]/.test(name) || [...javaScript, ...typeScript].includes(extname(name));
}

const loaded = new Map<string, LoadedScenario>();

/**
 * Reads a file whose default export is a Scenario: JavaScript as it is; TypeScript by Node where Node can (22.18 and later), else bundled
 * by esbuild. Throws UsageError that names the file. The same file is read once.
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

/** The Scenario that a module exports, which was a file that a person named `path`. */
export function scenarioIn(path: string, module: string): CompleteScenario {
  const scenario = completeScenario(defaultExport(path, module), path);
  if (catalogue.some(({ name }) => name === scenario.name)) {
    throw new UsageError(
      `${path}: the catalogue has a scenario "${scenario.name}": give yours another \`name\`.`,
    );
  }
  watchForLoops(path);
  return scenario;
}

/** The watchdog looks once a second. */
const loopSeconds = 5;

/** Lets the watchdog's thread ask this one whether it is stuck in a callback. Not under a debugger, whose breakpoints look the same. */
function watchForLoops(path: string): void {
  const name = Symbol.for('detcd: look for a loop');
  if (name in globalThis || inspectorUrl() !== undefined) return;
  let [last, looks] = [0, 0];
  const lookForLoop = (): string | null => {
    const { begun, ended, waiting } = callbackCounts;
    looks = begun === last && begun > ended && waiting === 0 ? looks + 1 : 0;
    last = begun;
    if (looks < loopSeconds) return null;
    const { location } = locate(new Error().stack);
    const place = location === undefined ? path : `${location.file}:${location.line}`;
    return `${place}: a callback has not returned for ${loopSeconds} s. No time passes within one: to wait, use machine.after or client.sleep.`;
  };
  Object.assign(globalThis, { [name]: lookForLoop });
  if (isMainThread) startThread('watchdog').unref();
}

function defaultExport(path: string, module: string): unknown {
  const exports = required(path, module);
  // Of a CommonJS module, what it exports is the whole.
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
  // Errors then name the line that the person wrote.
  if (typeScript.includes(extname(path))) process.setSourceMapsEnabled(true);
  try {
    return createRequire(import.meta.url)(module) as object;
  } catch (error) {
    if (isMisuse(error)) throw withUserLine(path, error);
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ERR_REQUIRE_ASYNC_MODULE')
      throw new UsageError(`${path}: awaits at its top level; a scenario has nothing to wait for there.`);
    const help = /'detcd'/.test(String(error)) ? ' Install detcd beside it (docs/how-to/install.md says how).' : '';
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
  // Node says so where it reads TypeScript: `strip` or `transform`.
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
