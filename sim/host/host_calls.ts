/**
 * Keeps a scenario's modules from changing the real computer more than once. detcd evaluates them again for
 * each run, boot and thread, and an experiment even forces their branches. So the calls of `node:fs`,
 * `node:child_process`, `node:sqlite` and `process` depend on who makes them:
 *
 *     the caller             a read             any other call
 *     the scenario's load    real               real, and its result is recorded
 *     a later evaluation     a tracked input    gets the load's result, or is refused
 *     a running program      real               refused
 *
 * The reads are listed, and every other function counts as a change. Node's own modules are wrapped, and for
 * good, because a package keeps the functions that it has imported.
 *
 * A load may read a file and then change it. Such a read is recorded too, since a later one would differ.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import childProcess from 'node:child_process';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { resolve } from 'node:path';
import thread from 'node:process';
import type * as Sqlite from 'node:sqlite';
import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual, types } from 'node:util';
import { deserialize, serialize } from 'node:v8';
import workerThreads from 'node:worker_threads';
import { UsageError } from '../base/usage_error.ts';
import { activeGlobals } from '../world/guard.ts';
import { addInputs, currentInput, HostCache, type HostInput, recording } from './inputs.ts';

/** The results of the calls that loads have made, in their order, by call. It is plain JSON. */
export type RecordedCalls = Readonly<Record<string, readonly string[]>>;

type Outcome = { readonly value: unknown } | { readonly error: unknown };

interface Call {
  /** The function, as in `rmSync of node:fs`. */
  readonly api: string;
  readonly name: string;
  readonly self: unknown;
  readonly args: readonly unknown[];
  readonly perform: () => unknown;
}

/** Decides what becomes of a call. */
type Policy = (call: Call) => unknown;

/** The functions that only read, without the suffix `Sync`, with the kind of input that their path is. */
const reads = new Map<string, HostInput['kind'] | null>([
  ...['readFile', 'open', 'createReadStream', 'openAsBlob'].map((name) => [name, 'content'] as const),
  ...['readdir', 'opendir'].map((name) => [name, 'names'] as const),
  ...['access', 'exists', 'stat', 'lstat'].map((name) => [name, 'entry'] as const),
  ...['realpath', 'readlink'].map((name) => [name, 'link'] as const),
  ...['read', 'readv', 'fstat', 'close', 'glob', 'statfs'].map((name) => [name, null] as const),
]);
/** The reads whose results are plain data. */
const recordableReads = new Set(['readFileSync', 'readdirSync', 'existsSync']);
const usesOfDatabase = ['exec', 'prepare', 'applyChangeset', 'createTagStore'];
const changesOfProcess = ['kill', 'abort', 'chdir', 'execve'];
/** A recorded `openSync` returns this. No real file has it, so a call that uses it cannot reach one. */
const recordedDescriptor = 2 ** 30;
/** A script may import detcd, and then run for a long time before it loads a scenario. */
const callsMax = 100_000;

const kindOfRead = (name: string) => reads.get(name.replace(/Sync$/, ''));

function isRead({ api, name, self, args: [first, second] }: Call): boolean {
  if (api.startsWith('Database.'))
    return (
      (self as Sqlite.DatabaseSync).location() === null ||
      (name === 'prepare' && /^\s*select\b/i.test(String(first)))
    );
  // Node prints to a file with `writeSync`.
  if (name === 'writeSync') return first === 1 || first === 2;
  if (kindOfRead(name) === undefined) return false;
  const { flag, flags } = Object(second) as { flag?: unknown; flags?: unknown };
  const mode = /^open(?:Sync)?$/.test(name) && typeof second !== 'function' ? second : (flag ?? flags);
  return mode === undefined || mode === 'r' || mode === fs.constants.O_RDONLY;
}

function pathOf(argument: unknown): string | undefined {
  if (typeof argument === 'string' || types.isUint8Array(argument)) return argument.toString();
  const { protocol, href } = Object(argument) as Partial<URL>;
  return protocol === 'file:' && href !== undefined ? fileURLToPath(href) : undefined;
}

/** Names a call by its paths or its command. The data that it writes may hold a time, so that is left out. */
function keyOf({ api, name, args: [first, second] }: Call): string {
  const hasData = /^(?:write|append)/.test(name);
  const detail = Array.isArray(second) && !hasData ? second : hasData ? null : pathOf(second);
  return JSON.stringify([api, pathOf(first), detail, (Object(second) as { encoding?: unknown }).encoding]);
}

function outcomeOf(perform: () => unknown): Outcome {
  try {
    return { value: perform() };
  } catch (error) {
    return { error };
  }
}

function settle(outcome: Outcome): unknown {
  if ('error' in outcome) throw outcome.error;
  return outcome.value;
}

/** V8 drops an error's fields, such as `code` and `stdout`, so they are stored beside its message. */
function encode(outcome: Outcome): string {
  const { message, ...fields } = Object('error' in outcome && outcome.error) as Error;
  const plain = 'error' in outcome ? { message, fields } : outcome;
  return serialize(plain).toString('base64');
}

function decode(text: string): Outcome {
  const plain = deserialize(Buffer.from(text, 'base64')) as Outcome | { message: string; fields: object };
  return 'fields' in plain ? { error: Object.assign(new Error(plain.message), plain.fields) } : plain;
}

/** Whether a call has ended when it returns, with a result that is plain data. */
const isRecordable = ({ api, name }: Call): boolean =>
  api.startsWith('process.') || (name.endsWith('Sync') && !name.includes('Disposable'));

/** One load, which performs its calls and records them. */
class Load {
  /** Whether it has made any call but a read. */
  hasChanged = false;
  private readonly changes = new Map<string, string[]>();
  private readonly reads: [Call, Outcome][] = [];
  private calls = 0;

  readonly policy: Policy = (call) => {
    checkNotProgram(call);
    if (this.calls++ >= callsMax) return call.perform();
    const outcome = outcomeOf(call.perform);
    noteDataFile(call);
    if (!isRead(call)) {
      this.hasChanged = true;
      const stored = call.name === 'openSync' && 'value' in outcome ? { value: recordedDescriptor } : outcome;
      if (isRecordable(call)) this.changes.getOrInsert(keyOf(call), []).push(encode(stored));
    } else if (recordableReads.has(call.name) && pathOf(call.args[0])?.includes('node_modules') === false)
      this.reads.push([call, outcome]);
    return settle(outcome);
  };

  /** Ends the recording, and replaces what earlier loads have recorded for the same calls. */
  end(): void {
    this.calls = callsMax;
    const { recorded } = state;
    for (const [key, all] of Map.groupBy(this.reads.splice(0), ([call]) => keyOf(call))) {
      const now = this.hasChanged && outcomeOf((all[0] as [Call, Outcome])[0].perform);
      recorded.delete(key);
      if (now !== false && all.some(([, then]) => !isDeepStrictEqual(then, now)))
        recorded.set(
          key,
          all.map(([, then]) => encode(then)),
        );
    }
    for (const [key, results] of this.changes) recorded.set(key, results);
  }
}

/** Code is among a scenario's sources, and stored failures are detcd's own. */
const notData = /\.[cm]?[jt]sx?$|\.seeds\.json$|[\\/]node_modules[\\/]/;

function noteDataFile(call: Call): void {
  const path = pathOf(call.args[0]);
  if (path === undefined || kindOfRead(call.name) !== 'content' || !isRead(call) || notData.test(path))
    return;
  // To hash a pipe or a device would consume its data.
  const stat = outcomeOf(() => fs.statSync(path).isFile());
  if (!('value' in stat) || stat.value !== true) return;
  state.dataFiles.set(resolve(path), currentInput('content', resolve(path)));
}

/** Returns the files besides code that the loads of this thread have read, as they were then. */
export function dataFilesOfLoads(): HostInput[] {
  return [...state.dataFiles.values()];
}

const trackedReads = new HostCache<void>();

function track({ name, args: [first] }: Call): void {
  const [kind, path] = [kindOfRead(name), pathOf(first)];
  if (recording.log === null || !kind || path === undefined) return;
  const subject = resolve(path);
  trackedReads.get(`${kind} ${subject}`, () => addInputs([currentInput(kind, subject)]));
}

/** Returns the policy of one later evaluation. The last result of a call also answers its repeats. */
function replayPolicy(): Policy {
  const counts = new Map<string, number>();
  return (call) => {
    if (call.name === 'closeSync' && call.args[0] === recordedDescriptor) return undefined;
    const key = keyOf(call);
    const results = state.recorded.get(key);
    if (results !== undefined) {
      const count = counts.get(key) ?? 0;
      counts.set(key, count + 1);
      return settle(decode(results[Math.min(count, results.length - 1)] as string));
    }
    if (isRead(call)) return (track(call), call.perform());
    const problem = isRecordable(call)
      ? 'but its load did not, with these arguments. Use the same path or command each time, after the import of detcd'
      : `whose result cannot be recorded. ${call.api.endsWith('sqlite') ? "Open the database ':memory:', or only prepare a SELECT" : 'Use a synchronous function'}`;
    throw (
      state.refuseProgram(call.api) ??
      new UsageError(
        `the top level of a module calls ${call.api}, ${problem}. detcd evaluates the modules again for each run, and only their first load may change the computer.`,
      )
    );
  };
}

interface State {
  readonly recorded: Map<string, readonly string[]>;
  /** By absolute path. */
  readonly dataFiles: Map<string, HostInput>;
  /** It follows an evaluation across a top-level await. */
  readonly policies: AsyncLocalStorage<Policy>;
  /** The load of the modules that have imported detcd, such as a test file. */
  importer?: Load | undefined;
  /** Whether another thread or process has made the load. */
  isFollower: boolean;
  /** Whether one of the wrapped functions is running. The reads that it makes are a part of it. */
  isInCall: boolean;
  /** Returns the error for the program whose turn it is, if any. */
  refuseProgram(api: string): Error | undefined;
}

/** The state belongs to `node:fs`, which all copies of detcd in a thread share, also across Jest's realms. */
const stateKey = Symbol.for('detcd: host calls');
const knownState = Reflect.get(fs, stateKey) as State | undefined;
const state: State = Object.assign(
  knownState ?? {
    recorded: new Map(),
    dataFiles: new Map(),
    policies: new AsyncLocalStorage<Policy>(),
    isFollower: false,
    isInCall: false,
  },
  { refuseProgram: (api: string) => activeGlobals()?.refuse(api) },
);

function checkNotProgram(call: Call): void {
  const refusal = isRead(call) ? undefined : state.refuseProgram(call.api);
  if (refusal !== undefined) throw refusal;
}

function defaultPolicy(call: Call): unknown {
  if (state.importer !== undefined) return state.importer.policy(call);
  checkNotProgram(call);
  return call.perform();
}

function exclusively<Result>(work: () => Result): Result {
  const wasInCall = state.isInCall;
  state.isInCall = true;
  try {
    return work();
  } finally {
    state.isInCall = wasInCall;
  }
}

function wrap(holder: object, names: readonly string[], apiOf: (name: string) => string): void {
  for (const name of names) {
    const original: unknown = Object.getOwnPropertyDescriptor(holder, name)?.value;
    // The classes call the functions.
    if (typeof original !== 'function' || !/^[a-z]/.test(name)) continue;
    const api = apiOf(name);
    const apply = (target: typeof original, self: unknown, args: unknown[]): unknown => {
      const call: Call = { api, name, self, args, perform: () => Reflect.apply(target, self, args) };
      if (state.isInCall && isRead(call)) return call.perform();
      return exclusively(() => (state.policies.getStore() ?? defaultPolicy)(call));
    };
    Reflect.set(holder, name, new Proxy(original, { apply }));
  }
}

function install(): void {
  if (Object.hasOwn(fs, stateKey)) return;
  Object.defineProperty(fs, stateKey, { value: state });
  const modules = { fs, 'fs/promises': fs.promises, child_process: childProcess };
  for (const [id, module] of Object.entries(modules))
    wrap(module, Object.keys(module), (name) => `${name} of node:${id}`);
  wrap(thread, changesOfProcess, (name) => `process.${name}`);
  // SQLite writes without `node:fs`. Node would not update the named imports of its class, and a flag can
  // remove it.
  const sqlite = thread.getBuiltinModule('node:sqlite') as typeof Sqlite | undefined;
  wrap(sqlite?.DatabaseSync.prototype ?? {}, usesOfDatabase, (name) => `Database.${name} of node:sqlite`);
  // Only a program that runs the test's own modules can reach the real class.
  const construct = (...args: Parameters<typeof Reflect.construct>): object => {
    const refusal = state.refuseProgram('Worker of node:worker_threads');
    if (refusal !== undefined) throw refusal;
    return Reflect.construct(...args) as object;
  };
  Reflect.set(workerThreads, 'Worker', new Proxy(workerThreads.Worker, { construct }));
  syncBuiltinESMExports();
}

/** Records the calls of the modules that have imported detcd, until detcd itself loads a scenario. */
export function recordImporter(): void {
  install();
  state.importer ??= new Load();
}

function endImporter(): void {
  const { importer } = state;
  state.importer = undefined;
  if (importer !== undefined) exclusively(() => importer.end());
}

/**
 * Calls `evaluate`, which loads a scenario's modules. Its calls are real, unless `followLoads` was called.
 * Calls `onChange` if they have changed the computer.
 */
export function asLoad<Result>(evaluate: () => Result, onChange?: () => void): Result {
  if (state.isFollower) return asLaterEvaluation(evaluate);
  install();
  endImporter();
  const load = new Load();
  const end = (): void => exclusively(() => load.end());
  const outcome = outcomeOf(() => state.policies.run(load.policy, evaluate));
  if ('value' in outcome && types.isPromise(outcome.value)) void outcome.value.then(end, end);
  else end();
  const result = settle(outcome) as Result;
  if (load.hasChanged) onChange?.();
  return result;
}

/** Calls `evaluate`, which evaluates modules that have been loaded before. It changes nothing. */
export function asLaterEvaluation<Result>(evaluate: () => Result): Result {
  install();
  endImporter();
  return state.policies.run(replayPolicy(), evaluate);
}

/** Calls `work`, which is detcd's own, although a scenario's modules may have asked for it. */
export function asDetcd<Result>(work: () => Result): Result {
  return state.policies.run((call) => call.perform(), work);
}

/** Returns the calls of this thread's loads, for `followLoads`. */
export function recordedCalls(): RecordedCalls {
  endImporter();
  return Object.fromEntries(state.recorded);
}

/** Makes every load of this thread a later evaluation of the loads that have recorded `calls`. */
export function followLoads(calls: RecordedCalls): void {
  state.importer = undefined;
  state.isFollower = true;
  for (const [key, results] of Object.entries(calls)) state.recorded.set(key, results);
}
