/**
 * Records what a run reads from the host, and finds out whether that has changed. The caches of modules,
 * builds and setups, and the fingerprint of the tested code (sim/load/fingerprint.ts), all rest on this. An
 * input is one read with its result, and it is checked by repeating the read:
 *
 *     names  /project/migrations  ->  ["1_users.sql"]     a new file changes this
 *     entry  /project/.env        ->  missing             and so does creating a file that was missing
 *
 * The result is the one that the program got. If a file is edited during the run, the input is therefore out
 * of date at once.
 *
 * A read need not be repeated while its file has the same stamp: inode, size and times. No editor can set the
 * change time. But two writes in one tick of the filesystem's clock get the same one, so a stamp counts only
 * if the file was read again after that tick.
 */
import { hash } from 'node:crypto';
import real from 'node:fs';
import { dirname, join } from 'node:path';
import { performance } from 'node:perf_hooks';
import thread from 'node:process';
import { BoundedMap } from '../base/bounded_map.ts';
import { Spelling } from './spelling.ts';

const buildKinds = ['go', 'patched', 'engine'] as const;
type BuildKind = (typeof buildKinds)[number];

/** Whether an input of this kind is a build, and not a file. */
export function isBuildKind(kind: string | undefined): kind is BuildKind {
  return buildKinds.some((each) => each === kind);
}

/** A read from the host. `subject` is an absolute path, or the name of a build. */
export interface HostInput {
  readonly kind: 'entry' | 'names' | 'content' | 'link' | BuildKind;
  readonly subject: string;
  /** The result, or its hash. `missing` if the read failed. */
  readonly value: string;
  /** For `names`: the endings of the only names that the reader uses (default: it uses all). */
  readonly endings?: readonly string[];
}

/** The inputs of a run or of a cached result, in the order of their first use. */
export type InputLog = Set<HostInput>;

/** The log to which this thread adds its reads, or null if they are not recorded. */
export const recording: { log: InputLog | null } = { log: null };

/** Calls `read`, and adds its inputs to `log` only. */
export function recordIn<Result>(log: InputLog | null, read: () => Result): Result {
  const outer = recording.log;
  recording.log = log;
  try {
    return read();
  } finally {
    recording.log = outer;
  }
}

/** Adds inputs that were read earlier, or by another thread, to the current log. */
export function addInputs(inputs: Iterable<HostInput>, log = recording.log): void {
  if (log !== null) for (const input of inputs) log.add(input);
}

const logs = new WeakMap<object, InputLog>();

/** Returns the log of the run that has this world. It is complete once the run is disposed of. */
export function inputsOf(world: object): InputLog {
  return logs.getOrInsertComputed(world, () => new Set());
}

// --- reading

// A program may replace these, and reads happen during its turns.
const stringify = JSON.stringify.bind(JSON);
const uptime = thread.uptime.bind(thread);
const digestOf = hash;
const { timeOrigin } = performance;

const hashOf = (data: Uint8Array): string => digestOf('sha256', data);

const readBytes = (path: string): Uint8Array => real.readFileSync(path);

const lenientUtf8 = new TextDecoder();

function statOf(path: string): real.Stats | undefined {
  try {
    return real.statSync(path, { throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}

const spelling = new Spelling();

/** Like `statOf`, but a name in the wrong case is missing on every host. */
function entryOf(path: string): real.Stats | undefined {
  const stats = statOf(path);
  return stats !== undefined && spelling.isExact(path, stats.dev) ? stats : undefined;
}

/** Windows lists a directory in another order than Linux and macOS. */
const namesIn = (path: string): string[] => real.readdirSync(path).sort((a, b) => (a < b ? -1 : 1));

const describeEntry = (stats: real.Stats | undefined): string =>
  stats === undefined ? 'missing' : stats.isDirectory() ? 'directory' : `file ${stats.size}`;

const readers = new Map<HostInput['kind'], (subject: string) => string>([
  ['entry', (path) => describeEntry(entryOf(path))],
  ['names', (path) => stringify(namesIn(path))],
  ['content', (path) => hashOf(readBytes(path))],
  ['link', (path) => real.realpathSync(path)],
]);

/** Lets `currentInput` identify a kind of build. */
export function defineBuilds(kind: BuildKind, hashOfBuild: (name: string) => string): void {
  readers.set(kind, hashOfBuild);
}

/** Makes a read now, without recording it. */
export function currentInput(kind: HostInput['kind'], subject: string): HostInput {
  try {
    return { kind, subject, value: readers.get(kind)?.(subject) ?? 'missing' };
  } catch {
    return { kind, subject, value: 'missing' };
  }
}

function tracked<Result>(
  kind: HostInput['kind'],
  read: (path: string) => Result,
  valueOf: (result: Result) => string,
): (path: string) => Result {
  return (subject) => {
    const { log } = recording;
    if (log === null) return read(subject);
    // Only contents and links are so expensive to read again that the first check should not have to.
    const stamp = kind === 'content' || kind === 'link' ? stampOf(subject) : undefined;
    let input: HostInput = { kind, subject, value: 'missing' };
    try {
      const result = read(subject);
      input = { kind, subject, value: valueOf(result) };
      return result;
    } finally {
      log.add(input);
      if (stamp !== undefined) noteRead(input, subject, stamp);
    }
  };
}

const readStats = tracked('entry', entryOf, describeEntry);
const readAndHash = tracked('content', readBytes, hashOf);
/** The last read of each data file. Programs read those in every run, and a hash costs more than a read. */
const lastReads = new Map<string, HostInput>();

/** The host's files. No result is cached here. */
export const hostFiles = {
  /** Follows symbolic links. Returns null if the path leads nowhere. */
  entry(this: void, path: string): { readonly isDirectory: boolean; readonly size: number } | null {
    const stats = readStats(path);
    if (stats === undefined) return null;
    return { isDirectory: stats.isDirectory(), size: stats.isDirectory() ? 0 : stats.size };
  },
  names: tracked('names', namesIn, (names) => stringify(names)),
  /** Records that a result depends on which of a directory's names have one of these endings. */
  noteNames(this: void, path: string, endings: readonly string[]): void {
    recording.log?.add({ ...currentInput('names', path), endings });
  },
  /** Reads source code, in which Node accepts invalid UTF-8. For other files, use `readText`. */
  text: (path: string): string => lenientUtf8.decode(readAndHash(path)),
  realPath: tracked('link', (path) => real.realpathSync(path), String),
  bytes(this: void, path: string): Uint8Array {
    const last = lastReads.get(path);
    const check = last && checks.get(last);
    stamps.delete(path);
    if (last !== undefined && check?.isSettled === true) {
      const bytes = readBytes(path);
      if (isSame(stampOf(path), check.stamp)) return (addInputs([last]), bytes);
    }
    const log: InputLog = new Set();
    try {
      return recordIn(log, () => readAndHash(path));
    } finally {
      for (const input of log) lastReads.set(path, input);
      addInputs(log);
    }
  },
  /** Returns the nearest directory above a file that has a package.json, or else the file's own directory. */
  packageOf(this: void, file: string): string {
    for (let folder = dirname(file); folder !== dirname(folder); folder = dirname(folder))
      if (readStats(join(folder, 'package.json')) !== undefined) return folder;
    return dirname(file);
  },
};

// --- checking

interface Stamp {
  /** Undefined if the path leads nowhere. */
  readonly stats: Pick<real.Stats, 'dev' | 'ino' | 'size' | 'mtimeMs' | 'ctimeMs'> | undefined;
  /** The process's uptime before the stamp was taken. */
  readonly takenMs: number;
}

/** The state in which an input was last found to be current. */
interface Check {
  /** The input's path or, if that is missing, the nearest directory above it. */
  readonly watched: string;
  readonly stamp: Stamp;
  /** The `takenMs` of the first equal stamp. */
  readonly sinceMs: number;
  /** Whether a later write is certain to change the stamp. */
  readonly isSettled: boolean;
}

/** The coarsest clock of a filesystem, that of FAT. */
const tickMs = 2000;
const checks = new WeakMap<HostInput, Check>();
/** The stamps since the last `lookAgain`, by path. Many inputs share one. */
const stamps = new Map<string, Stamp>();
let generation = 0;

/** Makes the next use of each cached result check its inputs. Call it before each run. */
export function lookAgain(): void {
  generation++;
  spelling.forget();
  stamps.clear();
}

function stampOf(path: string): Stamp {
  let stamp = stamps.get(path);
  if (stamp === undefined) {
    const takenMs = 1000 * uptime();
    stamps.set(path, (stamp = { stats: statOf(path), takenMs }));
  }
  return stamp;
}

function isSame({ stats: a }: Stamp, { stats: b }: Stamp): boolean {
  if (a === undefined || b === undefined) return a === b;
  return (
    a.ctimeMs === b.ctimeMs &&
    a.mtimeMs === b.mtimeMs &&
    a.size === b.size &&
    a.ino === b.ino &&
    a.dev === b.dev
  );
}

/** Records that an input was current after `stamp` was taken. */
function noteRead(input: HostInput, watched: string, stamp: Stamp): void {
  const last = checks.get(input);
  const { stats, takenMs } = stamp;
  const sinceMs = last?.watched === watched && isSame(last.stamp, stamp) ? last.sinceMs : takenMs;
  const isSettled = (stats?.ctimeMs ?? Infinity) < timeOrigin - tickMs || takenMs > sinceMs + tickMs;
  checks.set(input, { watched, stamp, sinceMs, isSettled });
}

/** Creating a file changes the stamp of its directory, but creating the target of a link does not. */
function watchedFor(path: string): string {
  try {
    const isMissing = stampOf(path).stats === undefined && !real.lstatSync(path, { throwIfNoEntry: false });
    return isMissing && dirname(path) !== path ? watchedFor(dirname(path)) : path;
  } catch {
    return path;
  }
}

/** Whether repeating a read would give the same result, as of the last `lookAgain` or later. */
export function isUnchanged(input: HostInput): boolean {
  const { kind, subject, value } = input;
  if (isBuildKind(kind)) return currentInput(kind, subject).value === value;
  const last = checks.get(input);
  if (last?.isSettled === true && isSame(stampOf(last.watched), last.stamp)) return true;
  const watched = watchedFor(subject);
  const stamp = stampOf(watched);
  if (usedPartOf(currentInput(kind, subject).value, input) !== usedPartOf(value, input)) return false;
  noteRead(input, watched, stamp);
  return true;
}

function usedPartOf(value: string, { endings }: HostInput): string {
  if (endings === undefined || value === 'missing') return value;
  return stringify(
    (JSON.parse(value) as string[]).filter((name) => endings.some((end) => name.endsWith(end))),
  );
}

/** Returns the first of these inputs that has changed by now. */
export function findChanged(inputs: Iterable<HostInput>): HostInput | undefined {
  lookAgain();
  for (const input of inputs) if (!isUnchanged(input)) return input;
  return undefined;
}

// --- caching

interface Cached<Result> {
  readonly result: Result;
  readonly inputs: readonly HostInput[];
  generation: number;
  /** The last log that got the inputs. */
  log: InputLog | null;
}

/** The size of each cache of the host's files. It is several times what a large application needs. */
export const cacheEntriesMax = 50_000;

/** Results that depend only on their key and on reads through `hostFiles` or other such caches. */
export class HostCache<Result> {
  private readonly entries = new BoundedMap<string, Cached<Result>>(cacheEntriesMax);

  /** Returns the result of `compute`, and records its inputs even if it is cached. Errors are not cached. */
  get(key: string, compute: () => Result): Result {
    const known = this.entries.get(key);
    if (known !== undefined && (known.generation === generation || known.inputs.every(isUnchanged))) {
      if (known.log !== recording.log) addInputs(known.inputs);
      known.generation = generation;
      known.log = recording.log;
      return known.result;
    }
    const log: InputLog = new Set();
    const outer = recording.log;
    try {
      const result = recordIn(log, compute);
      this.entries.set(key, { result, inputs: [...log], generation, log: outer });
      return result;
    } finally {
      addInputs(log);
    }
  }
}

export const isFile = (path: string): boolean => hostFiles.entry(path)?.isDirectory === false;

export const isDirectory = (path: string): boolean => hostFiles.entry(path)?.isDirectory === true;
