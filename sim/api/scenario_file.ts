/**
 * A scenario from a person's own file. It is compiled where it needs to be, imported, and held against the form of a scenario, so that a
 * mistake in it is told as a sentence that names the field. Its checksum goes into the trace: only the same file gives the same run.
 */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { url as inspectorUrl } from 'node:inspector';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { basename, extname, isAbsolute, join, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { inspect, types } from 'node:util';
import { isMainThread } from 'node:worker_threads';
import { crc32c } from '../../core/base/bytes.ts';
import { packageRoot, startThread } from '../../core/serve/config/package_root.ts';
import { memberDefaults } from '../../core/server/config.ts';
import type { Scenario } from '../services/etcd/scenario.ts';
import { bundle } from '../runtimes/node/bundler.ts';
import { hosted } from '../runtimes/node/host.ts';
import { isPrograms } from '../runtimes/node/scenario.ts';
import { checkScenario, type Observed, type ScenarioCheck } from '../run/scenario.ts';
import { inputs } from '../runtimes/callback/machine.ts';
import { ownFrames, placeIn } from '../runtimes/callback/world.ts';
import type { ScenarioSource } from '../trace/run_info.ts';
import { type Script, strictly } from '../world/script.ts';
import { isOwnSystem } from '../../scenarios/any_run.ts';
import { catalogue } from '../../scenarios/catalogue.ts';
import { failureReason, hintFor, UsageError } from './errors.ts';

export interface LoadedScenario {
  readonly scenario: Scenario;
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
export function scenarioIn(path: string, module: string): Scenario {
  const exported = defaultExport(path, module);
  if (isPrograms(exported)) return hosted(exported, path);
  const fault = checkScenario(exported);
  if (fault !== null) {
    const field = /`(\w+)`/.exec(fault)?.[1];
    const place = field === undefined ? path : placeOfField(path, field);
    throw new UsageError(`${place}: expected its default export to be a Scenario: ${fault}`);
  }
  const scenario = exported as Scenario;
  if (catalogue.some(({ name }) => name === scenario.name)) {
    throw new UsageError(
      `${path}: the catalogue has a scenario "${scenario.name}": give yours another name.`,
    );
  }
  if (isOwnSystem(scenario)) watchForLoops(path);
  return withLines(path, scenario);
}

/** `path:12`, for the first line of the file that matches; the path alone if none does. */
function firstLine(path: string, pattern: RegExp): string {
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n') : [];
  const index = lines.findIndex((line) => pattern.test(line));
  return index < 0 ? path : `${path}:${index + 1}`;
}

function placeOfField(path: string, name: string): string {
  return firstLine(path, new RegExp(`\\b${name.replaceAll(/\W/g, '.')} *[:(]`));
}

/** The watchdog looks once a second. */
const loopSeconds = 5;

/** Lets the watchdog's thread ask this one whether it is stuck in a callback. Not under a debugger, whose breakpoints look the same. */
function watchForLoops(path: string): void {
  const name = Symbol.for('detcd: look for a loop');
  if (name in globalThis || inspectorUrl() !== undefined) return;
  let [last, looks] = [0, 0];
  const lookForLoop = (): string | null => {
    looks = inputs.begun === last && inputs.begun > inputs.ended ? looks + 1 : 0;
    last = inputs.begun;
    if (looks < loopSeconds) return null;
    const place = placeIn(ownFrames(new Error().stack ?? '')) || path;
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
      : `${firstLine(path, /^export\b/)}: expected a default export, found only named ones: add \`export default ${name};\`.`,
  );
}

function required(path: string, module: string): { readonly default?: unknown } {
  // Errors then name the line that the person wrote.
  if (typeScript.includes(extname(path))) process.setSourceMapsEnabled(true);
  try {
    return createRequire(import.meta.url)(module) as object;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ERR_REQUIRE_ASYNC_MODULE')
      throw new UsageError(`${path}: awaits at its top level; a scenario has nothing to wait for there.`);
    const help = /'detcd'/.test(String(error)) ? ' Install detcd beside it (docs/INSTALL.md says how).' : '';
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
  // detcd locates files in its own package, so it is linked instead of bundled.
  mkdirSync(join(folder, 'node_modules'));
  symlinkSync(fileURLToPath(packageRoot), join(folder, 'node_modules', 'detcd'), 'junction');
  const out = join(folder, 'scenario.mjs');
  writeFileSync(out, result.code);
  return out;
}

/** Thrown by detcd at whoever asks for what can't be, or must not be. */
const mistakes = new Set(['StoryError', 'ScriptError', 'DeterminismError', 'ModelError']);

/**
 * The same scenario; what its code throws is told with its place in the file, not as if detcd had broken. `path`: as the person named it.
 */
export function withLines(path: string, scenario: Scenario): Scenario {
  refuseUnknownFields(path, scenario);
  refuseWrongSettings(path, scenario);
  const called = <Result>(work: () => Result): Result => {
    try {
      return work();
    } catch (error) {
      throw errorWithLine(path, error);
    }
  };
  function* script(start: () => Script): Script {
    try {
      yield* start();
    } catch (error) {
      throw errorWithLine(path, error);
    }
  }
  /** Those of these that are functions. */
  const told = (holder: object, names: readonly string[]): object =>
    Object.fromEntries(
      names.flatMap((name) => {
        const own: unknown = Reflect.get(holder, name);
        return typeof own === 'function'
          ? [
              [
                name,
                (...args: unknown[]) =>
                  sound(
                    path,
                    name,
                    called(() => own.apply(holder, args)),
                    holder,
                    args,
                  ),
              ],
            ]
          : [];
      }),
    );
  const { model } = scenario as { readonly model?: object };
  return {
    ...scenario,
    workload: (client) =>
      script(() =>
        isOwnSystem(scenario)
          ? scenario.workload(client)
          : strictly(client, (own) => scenario.workload(own), wrongArguments),
      ),
    nemesis: (story) => script(() => strictly(story, (own) => scenario.nemesis(own))),
    judge: (observed) => [
      ...(sound(
        path,
        'judge',
        called(() => scenario.judge?.(observed) ?? []),
        scenario,
        [],
      ) as ScenarioCheck[]),
      ...idleClients(scenario, observed),
    ],
    ...told(scenario, ['invariant', 'atEnd']),
    ...(model === undefined ? {} : { model: { ...model, ...told(model, ['step', ...Object.keys(model)]) } }),
    sometimes: scenario.sometimes.map((each) => {
      const { when } = each;
      return when === undefined ? each : { ...each, when: (...seen) => called(() => when.apply(each, seen)) };
    }),
  };
}

const fieldsOfAll =
  'name sentence members membersMin clients durationMs spares links workload nemesis sometimes windDownMs judge';
const fieldsOfEtcd = `${fieldsOfAll} strikes sparesTakeOver member knobs`.split(' ');
const fieldsOfSystems = `${fieldsOfAll} program model consistency describe invariant atEnd`.split(' ');

/** A check under a mistaken name would never be asked. */
function refuseUnknownFields(path: string, scenario: Scenario): void {
  const known = isOwnSystem(scenario) ? fieldsOfSystems : fieldsOfEtcd;
  const unknown = Object.keys(scenario).find((name) => !known.includes(name));
  if (unknown === undefined) return;
  const hint = hintFor(unknown, known, `There are ${known.join(', ')}.`);
  throw new UsageError(`${placeOfField(path, unknown)}: a scenario has no \`${unknown}\`. ${hint}`);
}

/** A mistaken setting would do nothing, or end a member as if etcd had a bug. */
function refuseWrongSettings(path: string, { member = {} }: Scenario): void {
  const known = Object.keys(memberDefaults);
  for (const [name, value] of Object.entries(member)) {
    const place = placeOfField(path, name);
    if (!known.includes(name))
      throw new UsageError(
        `${place}: a member has no setting \`${name}\`. ${hintFor(name, known, 'docs/SCENARIOS.md tells of them.')}`,
      );
    const expected = expectedOfSetting(name, value);
    if (expected !== null)
      throw new UsageError(`${place}: expected \`${name}\` to be ${expected}, found ${inspect(value)}.`);
  }
}

/** Null if the value will do. */
function expectedOfSetting(name: string, value: unknown): string | null {
  if (name === 'autoCompaction') {
    const { mode, ms, revisions } = Object(value) as Readonly<Record<string, unknown>>;
    const kept = mode === 'periodic' ? ms : mode === 'revision' ? revisions : null;
    if (mode === 'off' || (Number.isSafeInteger(kept) && Number(kept) > 0)) return null;
    return "{ mode: 'periodic', ms: N }, { mode: 'revision', revisions: N } or { mode: 'off' }, with N from 1 on";
  }
  const type = typeof Reflect.get(memberDefaults, name);
  if (type === 'number') return typeof value === 'number' && value >= 0 ? null : 'a number from 0 on';
  return typeof value === type ? null : `of type ${type}`;
}

/** What a person's function has returned, if it can be meant. Anything is a state to a search, so a mistaken `step` would explain every history. */
function sound(
  path: string,
  name: string,
  result: unknown,
  holder: object,
  args: readonly unknown[],
): unknown {
  const refuse = (expected: string): never => {
    const found = types.isPromise(result) ? 'a Promise' : inspect(result, { breakLength: Infinity });
    throw new UsageError(
      `${placeOfField(path, name)}: expected \`${name}\` to return ${expected}, found ${found}.`,
    );
  };
  if (name === 'invariant' || name === 'atEnd')
    return typeof result === 'string'
      ? result
      : (result ?? null) === null
        ? null
        : refuse('a sentence, or null if all is well');
  if (name === 'judge' && !(Array.isArray(result) && result.every(isCheck)))
    refuse('a list of { name, guarantee, detail, violations: [{ sentence, atNs }] }');
  if (name !== 'step') return result;
  const { initial } = holder as { readonly initial?: unknown };
  // They are states where the object begins with their like, or was given them.
  const isForgotten = result === undefined && initial !== undefined;
  const isNo =
    result === false && typeof initial !== 'boolean' && !/\bfalse\b/.test(inspect(args, { depth: null }));
  return isForgotten || isNo || types.isPromise(result) ? refuse('the next state, or `impossible`') : result;
}

function isCheck(check: Partial<ScenarioCheck> | null): boolean {
  const violations: unknown = check?.violations;
  return (
    typeof check?.name === 'string' &&
    Array.isArray(violations) &&
    violations.every((each) => typeof each?.sentence === 'string')
  );
}

/** A script of the person's own that is called without `yield*` leaves no other sign. A workload that takes no client means to do nothing. */
function idleClients({ workload }: Scenario, { idle, healedNs }: Observed): ScenarioCheck[] {
  if (!idle || workload.length === 0) return [];
  const sentence = 'no client asked for anything: is a yield* missing in the workload?';
  const guarantee = 'A run in which nothing is asked proves nothing.';
  return [
    { name: 'clients do something', guarantee, detail: '', violations: [{ sentence, atNs: healedNs }] },
  ];
}

/** How many of a call's first arguments are keys and values. */
const keysAndValues: Readonly<Record<string, number>> = { get: 1, delete: 1, put: 2, compareAndSwap: 1 };

/** A client's own calls take text; those of `client.etcd` take byte strings, which only the compiler tells from it. */
function wrongArguments(call: string, args: readonly unknown[]): string | null {
  const takesBytes = call.startsWith('etcd.');
  for (let at = 0; at < (keysAndValues[call.replace('etcd.', '')] ?? 0); at++) {
    if (typeof args[at] !== 'string')
      return `expected ${takesBytes ? "a byte string, as bytes('a') makes it" : 'text'}, found ${inspect(args[at])}`;
  }
  for (const parts = takesBytes ? [...args] : []; parts.length > 0;) {
    const part = parts.pop();
    if (typeof part === 'string' && /[\u0100-\uffff]/.test(part))
      return `expected a byte string, found text: write bytes(${inspect(part)}), with bytes of detcd/scenario`;
    if (typeof part === 'object' && part !== null) parts.push(...Object.values(part));
  }
  return null;
}

/** The file and `line:column` of a line of a stack. */
export function placeOfFrame(frame: string): { readonly file: string; readonly place: string } | null {
  const [, file, place = ''] = /^\s+at (?:.*? \()?(.*):(\d+:\d+)\)?$/.exec(frame) ?? [];
  return file === undefined ? null : { file: file.startsWith('file:') ? fileURLToPath(file) : file, place };
}

/** The error itself if it came out of detcd and is nobody's mistake: then its whole stack is of use. */
function errorWithLine(path: string, error: unknown): unknown {
  if (!(error instanceof Error)) return new UsageError(`${path}: threw ${JSON.stringify(error)}`);
  const frames = (error.stack ?? '').split('\n').flatMap((line) => placeOfFrame(line) ?? []);
  // The person's files: this one, and those that it imports.
  const own = frames.find(
    ({ file }) =>
      isAbsolute(file) &&
      !file.includes('node_modules') &&
      !ownCode.some((folder) => file.startsWith(folder)),
  );
  // A recipe stumbles over a wrong argument far from where it was given.
  const isOwn = own !== undefined && (own === frames[0] || error.name === 'TypeError');
  if (!isOwn && !mistakes.has(error.name)) return error;
  const file = own === undefined || own.file === resolve(path) ? path : relative('.', own.file);
  const what = mistakes.has(error.name) ? error.message : `${error.name}: ${error.message}`;
  const mistake = new UsageError(`${file}${own === undefined ? '' : `:${own.place}`}: ${what}`);
  mistake.stack = error.stack ?? '';
  return mistake;
}

const ownCode = ['dist/', 'core/', 'sim/', 'scenarios/'].map((folder) =>
  fileURLToPath(new URL(folder, packageRoot)),
);
