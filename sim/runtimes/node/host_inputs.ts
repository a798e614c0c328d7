/**
 * Records what a thread reads from the host on behalf of programs, so that a result can be cached until one
 * of those inputs changes. Every such read goes through a `tracked` function. An input is one call with a
 * hash of its result, and it is checked by repeating the call:
 *
 *     ['names', '/project/migrations']  ->  ["1_users.sql"]     a new file changes this
 *     ['entry', '/project/.env']        ->  null                and so does creating a file that was missing
 *
 * The hash is of the result that the program got. If a file is edited during the run, the input is therefore
 * out of date at once. No input relies on a modification time.
 */
import real from 'node:fs';
import { dirname, join } from 'node:path';
import { withoutGuard } from '../../world/guard.ts';
import { contentHash } from './disk_cache.ts';

/** A call of a `tracked` function, by its name and arguments, and the hash of its result. */
export type HostInput = readonly [call: readonly string[], hash: string];

const readers = new Map<string, (...args: never[]) => unknown>();

/** The reads of a thread. A call that had several results is listed with each. */
export class InputLog {
  /** By call. Results are hashed only on demand, because most logs are never used. */
  private readonly results = new Map<string, Set<string>>();
  private readonly others: HostInput[] = [];

  /** Adds a read of this thread. */
  add(call: readonly string[], result: unknown): void {
    const key = call.join('\0');
    this.results.set(key, (this.results.get(key) ?? new Set<string>()).add(textOf(result)));
  }

  /** Adds the reads of another thread. */
  merge(inputs: readonly HostInput[]): void {
    for (const input of inputs) this.others.push(input);
  }

  inputs(): HostInput[] {
    const own = [...this.results].flatMap(([key, texts]) =>
      [...texts].map((text): HostInput => [key.split('\0'), contentHash(text)]),
    );
    return [...new Map([...own, ...this.others].map((input) => [JSON.stringify(input), input])).values()];
  }
}

/** The log to which this thread adds its reads, or null if they are not recorded. */
export const recording: { log: InputLog | null } = { log: null };

// A program may replace it, and reads happen during its turns.
const { stringify } = JSON;

function textOf(result: unknown): string {
  if (typeof result === 'string') return result;
  if (result instanceof Error) return `\0${(result as NodeJS.ErrnoException).code}`;
  return `\0${result instanceof Uint8Array ? contentHash(result) : stringify(result)}`;
}

/** Returns `read` with its calls recorded. It must return a string, bytes or JSON, or throw. */
export function tracked<Args extends string[], Result>(
  name: string,
  read: (...args: Args) => Result,
): (...args: Args) => Result {
  readers.set(name, read);
  return (...args) => {
    try {
      const result = read(...args);
      recording.log?.add([name, ...args], result);
      return result;
    } catch (error) {
      recording.log?.add([name, ...args], error);
      throw error;
    }
  };
}

/** Repeats a read, and returns whether its result is the same. This thread must have that function. */
export function isUnchanged([[name = '', ...args], hash]: HostInput): boolean {
  let result: unknown;
  try {
    result = Reflect.apply(readers.get(name) as () => unknown, undefined, args);
  } catch (error) {
    result = error;
  }
  return contentHash(textOf(result)) === hash;
}

/** The host's files. Nothing is cached here, and every thread has these functions. */
export const hostFiles = {
  /** Follows symbolic links. Returns null if the path leads nowhere. */
  entry: tracked('entry', (path: string) => {
    try {
      const stats = real.statSync(path, { throwIfNoEntry: false });
      if (stats === undefined) return null;
      return { isDirectory: stats.isDirectory(), size: stats.isDirectory() ? 0 : stats.size };
    } catch {
      return null;
    }
  }),
  names: tracked('names', (path: string) => real.readdirSync(path)),
  // graceful-fs, which Jest and Playwright load, reads the clock whenever a file is closed.
  bytes: tracked('bytes', (path: string): Uint8Array => withoutGuard(() => real.readFileSync(path))),
  text: tracked('text', (path: string) => real.readFileSync(path, 'utf8')),
  realPath: tracked('realPath', (path: string) => real.realpathSync(path)),
  /** Returns the nearest directory above a file that has a package.json, or else the file's own directory. */
  packageOf: tracked('packageOf', (file: string) => {
    for (let folder = dirname(file); folder !== dirname(folder); folder = dirname(folder))
      if (real.existsSync(join(folder, 'package.json'))) return folder;
    return dirname(file);
  }),
};

/** Whether an input is a call of `hostFiles`. Only a program's thread can repeat the others. */
export function isFileInput([[name = '']]: HostInput): boolean {
  return Object.hasOwn(hostFiles, name);
}
