/**
 * The parts of `process` that are the same in both runtimes. Every process runs as the unprivileged user
 * `node`, and reports constant figures for memory and CPU time.
 */
import type { EventEmitter } from 'node:events';
import thread from 'node:process';
import type { Writable } from 'node:stream';
import { signals } from './linux_constants.ts';

export const execPath = '/usr/bin/node';
export const userId = 1000;
export const rssBytes = 2 ** 26;

/** The signals that do not end a Node process that has no listener for them. */
export const harmlessSignals: ReadonlySet<string> = new Set(
  'SIGCHLD SIGCONT SIGPIPE SIGURG SIGUSR1 SIGWINCH SIGXFSZ'.split(' '),
);

/** Returns a signal's name, or undefined for 0. */
export function signalNameOf(number: number): string | undefined {
  return Object.entries(signals).find(([, each]) => each === number)?.[0];
}

/** Returns the variables of a program on the machine `name`. It gets none of the real computer's. */
export function variablesOf(
  name: string,
  given: Readonly<Record<string, string>> = {},
): Record<string, string> {
  return { HOSTNAME: name, HOME: '/home', ...given };
}

/** Like Node's, it converts values to strings, and accepts only plain properties. */
export function environmentOf(variables: Record<string, string>): NodeJS.ProcessEnv {
  const set = (all: object, name: string | symbol, value: unknown): boolean => {
    if (typeof name === 'symbol' || typeof value === 'symbol')
      throw new TypeError('Cannot convert a Symbol value to a string');
    return name === '' || Reflect.set(all, name, String(value));
  };
  const defineProperty = (all: object, name: string | symbol, descriptor: PropertyDescriptor): boolean => {
    const {
      get,
      set: setter,
      configurable,
      enumerable,
      writable,
    } = descriptor as Readonly<Record<string, unknown>>;
    if (configurable === true && enumerable === true && writable === true)
      return set(all, name, descriptor.value);
    const problem =
      (get ?? setter) === undefined
        ? 'only accepts a configurable, writable, and enumerable data descriptor'
        : 'does not accept an accessor(getter/setter) descriptor';
    throw Object.assign(new TypeError(`'process.env' ${problem}`), {
      code: 'ERR_INVALID_OBJECT_DEFINE_PROPERTY',
    });
  };
  return new Proxy<NodeJS.ProcessEnv>(variables, { set, defineProperty });
}

/** Copies an object without calling its getters. */
function copyOf(original: object): object {
  return Object.defineProperties({}, Object.getOwnPropertyDescriptors(original));
}

/** Returns the members that describe the release of Node, the machine and the user. */
export function describingMembers(): object {
  const { version, config } = thread;
  const [versions, release, features] = [thread.versions, thread.release, thread.features].map(copyOf);
  const user = ['getuid', 'geteuid', 'getgid', 'getegid'].map((name) => [name, () => userId] as const);
  return {
    version,
    versions,
    release,
    features,
    config,
    [Symbol.toStringTag]: 'process',
    platform: 'linux',
    arch: 'x64',
    title: 'node',
    argv0: 'node',
    execPath,
    debugPort: 9229,
    domain: null,
    ...Object.fromEntries(user),
    getgroups: () => [userId],
    availableMemory: () => 2 ** 31,
    constrainedMemory: () => 0,
  };
}

/** Returns the report that libraries read to tell glibc from musl. */
export const getReport = (): object => ({
  header: { platform: 'linux', arch: 'x64', glibcVersionRuntime: '2.36' },
  sharedObjects: [],
});

/** Returns `stdout` or `stderr`, as an instance of the process's class `Stream`. */
export function outputOf(Stream: typeof Writable, fd: number, print: (bytes: Buffer) => void): Writable {
  const write = (bytes: Buffer, _: string, then: () => void): void => {
    print(bytes);
    then();
  };
  // As in Node, the stream stays usable after it has been destroyed, for example by a failed pipeline.
  function destroy(this: Writable, error: Error | null, then: (error: Error | null) => void): void {
    then(error);
    (this as Writable & { _undestroy(): void })._undestroy();
  }
  return Object.assign(new Stream({ write, destroy }), { fd, isTTY: false, _isStdio: true });
}

/** The callbacks that get an uncaught error in place of the listeners. */
export interface Captures {
  /** See `process.setUncaughtExceptionCaptureCallback`. */
  readonly captureUncaught: ((error: unknown) => unknown) | null;
  /** See `process.addUncaughtExceptionCaptureCallback`. The latest comes first. */
  readonly addedCaptures: readonly ((error: unknown) => unknown)[];
}

/** Passes an uncaught error to a process's handlers, in Node's order. Returns whether one has taken it. */
export function emitUncaught(
  api: Pick<EventEmitter, 'emit'>,
  captures: Captures,
  error: unknown,
  origin: string,
): boolean {
  api.emit('uncaughtExceptionMonitor', error, origin);
  if (captures.captureUncaught !== null) return (captures.captureUncaught(error), true);
  return (
    captures.addedCaptures.some((capture) => capture(error) === true) ||
    api.emit('uncaughtException', error, origin)
  );
}
