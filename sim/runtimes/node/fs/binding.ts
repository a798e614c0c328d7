/**
 * Node's native bindings `fs`, `fs_dir` and `fs_event_wrap` for one process. Node calls each function in one
 * of three ways, which differ in one argument:
 *
 *     binding.unlink(path)                  blocks, and throws
 *     binding.unlink(path, request)         calls `request.oncomplete(error, result)`
 *     binding.unlink(path, kUsePromises)    returns a Promise
 */
import { constants } from 'node:fs';
import { posix } from 'node:path';
import { types } from 'node:util';
import { requireInternal } from '../internals.ts';
import { type Callback, type NodeProcess, notSimulatedStub } from '../process.ts';
import { dispatch } from '../protocol.ts';
import { codedError, encodeName, fileError, type NativePath, textOf } from './errors.ts';
import { fileJobs } from './file_jobs.ts';
import { direntTypes, FileCalls, Requests } from './requests.ts';
import { type Steps, ThreadPool } from './thread_pool.ts';
import { FSEvent, StatWatcher } from './watchers.ts';

const kUsePromises = Symbol('fs_use_promises_symbol');

class FSReqCallback {
  oncomplete: Callback | undefined;

  cancel(): void {
    // As for a request that a thread has already taken, it completes. Node ignores the result.
  }
}

const { validateInt32 } = requireInternal('internal/validators') as {
  readonly validateInt32: (value: unknown, name: string, min: number) => void;
};

/** The functions whose first argument is a descriptor. */
const descriptorCalls = /^(?:close|read|readBuffers|writeBuffers?|writeString|f[a-z]+)$/;

/** Checks the arguments that Node leaves to its native code. */
function validate(name: string, args: readonly unknown[]): void {
  if (descriptorCalls.test(name)) validateInt32(args[0], 'fd', 0);
  const mode = name === 'access' ? args[1] : name === 'copyFile' ? args[2] : undefined;
  if (mode === undefined || mode === null) return;
  if (typeof mode !== 'number')
    throw codedError('ERR_INVALID_ARG_TYPE', 'mode must be int32 or null/undefined', TypeError);
  if (!Number.isFinite(mode)) throw codedError('ERR_OUT_OF_RANGE', 'mode is out of range', RangeError);
  if (mode < 0 || mode > 7)
    throw codedError('ERR_OUT_OF_RANGE', `mode is out of range: >= 0 && <= 7. Received ${mode}`, RangeError);
}

/** Defers a request until a thread runs it. */
function* stepsOf(request: () => unknown): Steps<unknown> {
  const result = request();
  return types.isGeneratorObject(result) ? yield* result as Steps<unknown> : result;
}

/** Gives a request the binding's three calling conventions. */
function native(pool: ThreadPool, name: string, request: (...args: never[]) => unknown): Callback {
  return function call(...args) {
    const steps = stepsOf(() => Reflect.apply(request, undefined, args));
    const callback = args.find((each) => each instanceof FSReqCallback);
    try {
      validate(name, args);
      if (callback === undefined && !args.includes(kUsePromises)) return pool.runBlocking(steps);
    } catch (error) {
      // Drop the runtime's frames, which would push the program's own out of the stack trace.
      Error.captureStackTrace(error as Error, call);
      throw error;
    }
    if (callback === undefined)
      return new Promise((resolve, reject) =>
        pool.submit(steps, (error, result) => (error === null ? resolve(result) : reject(error))),
      );
    return pool.submit(steps, (error, result) =>
      callback.oncomplete?.(error, ...(result === undefined ? [] : [result])),
    );
  };
}

/** Creates the bindings of one process, by name. */
export function bindingsOf(process: NodeProcess): Record<string, object> {
  const pool = new ThreadPool(process);
  const calls = new FileCalls(process);
  const requests = new Requests(process);
  const fs: Record<string, unknown> = {};
  for (const name of Object.getOwnPropertyNames(Requests.prototype).slice(1))
    fs[name] = native(pool, name, (...args) => dispatch(requests, [name, args]));
  // Node calls this with `new`.
  function fileHandleOf(fd: number): object {
    return {
      fd,
      close: () => dispatch(fs, ['close', [fd, kUsePromises]]),
      closeSync: () => requests.close(fd),
      getAsyncId: () => fd,
    };
  }
  const openFileHandle = (...args: Parameters<Requests['open']>) => fileHandleOf(requests.open(...args));
  const mkstemp = (prefix: NativePath, encoding: BufferEncoding, request: unknown): unknown[] => {
    const [path, fd] = requests.mkstemp(prefix, encoding);
    return [path, request === kUsePromises ? fileHandleOf(fd) : fd];
  };
  const opendir = (path: NativePath): object => {
    const descriptor = calls.as('opendir', path).open(textOf(path), { read: true, directory: true });
    let entries: ReturnType<ReturnType<FileCalls['as']>['getdents']> | undefined;
    return {
      read: native(pool, 'readdir', (encoding: BufferEncoding, count: number) => {
        const next = (entries ??= calls.as('readdir').getdents(descriptor)).splice(0, count);
        return next.length === 0
          ? null
          : next.flatMap(({ name, type }) => [encodeName(name, encoding), direntTypes[type]]);
      }),
      close: native(pool, 'closedir', () => requests.close(descriptor)),
    };
  };
  Object.assign(fs, copyHelpers(calls, requests, pool), fileJobs(calls, requests, pool), {
    openFileHandle: native(pool, 'openFileHandle', openFileHandle),
    mkstemp: native(pool, 'mkstemp', mkstemp),
    FileHandle: fileHandleOf,
    FSReqCallback,
    kUsePromises,
    // Node sets a property on the prototype of each handle, so every process needs classes of its own.
    StatWatcher: class extends StatWatcher {},
    kFsStatsFieldsNumber: 18,
    statValues: new Float64Array(36),
  });
  return {
    fs: refusingOthers('fs', fs),
    fs_dir: refusingOthers('fs_dir', {
      opendir: native(pool, 'opendir', opendir),
      opendirSync: native(pool, 'opendir', opendir),
    }),
    fs_event_wrap: { FSEvent: class extends FSEvent {} },
  };
}

/** Makes the functions that a later Node adds to a binding fail by name. */
function refusingOthers(binding: string, members: object): object {
  return new Proxy(members, {
    get: (_, name: string): unknown =>
      Reflect.get(members, name) ?? notSimulatedStub(`the function ${name} of Node's ${binding} binding`),
  });
}

/** The parts of `cpSync` that are native. */
function copyHelpers(calls: FileCalls, requests: Requests, pool: ThreadPool): object {
  return {
    cpSyncCheckPaths(source: NativePath, target: NativePath, dereference: boolean, recursive: boolean): void {
      const [from, to] = [textOf(source), textOf(target)];
      const status = calls.find(from, dereference);
      const existing = calls.find(to, dereference);
      if (status === undefined) throw fileError('ENOENT', dereference ? 'stat' : 'lstat', from);
      const isDirectory = status.type === 'directory';
      if (existing?.ino === status.ino)
        throw codedError('ERR_FS_CP_EINVAL', `src and dest cannot be the same ${to}`);
      if (existing !== undefined && isDirectory && existing.type !== 'directory')
        throw codedError(
          'ERR_FS_CP_DIR_TO_NON_DIR',
          `Cannot overwrite non-directory ${to} with directory ${from}`,
        );
      if (existing?.type === 'directory' && !isDirectory)
        throw codedError(
          'ERR_FS_CP_NON_DIR_TO_DIR',
          `Cannot overwrite directory ${to} with non-directory ${from}`,
        );
      if (isDirectory && posix.resolve(to).startsWith(`${posix.resolve(from)}/`))
        throw codedError('ERR_FS_CP_EINVAL', `Cannot copy ${from} to a subdirectory of self ${to}`);
      if (isDirectory && !recursive)
        throw codedError('ERR_FS_EISDIR', `Recursive option not enabled, cannot copy a directory: ${from}`);
      requests.mkdir(posix.dirname(to), 0o777, true);
    },
    cpSyncOverrideFile(from: NativePath, to: NativePath, mode: number, preserveTimestamps: boolean): void {
      requests.unlink(to);
      pool.runBlocking(requests.copyFile(from, to, mode & ~constants.COPYFILE_EXCL));
      const { atimeNs, mtimeNs } = calls.as('stat', from).stat(textOf(from));
      if (preserveTimestamps) calls.as('utime', to).setAttributes(textOf(to), { atimeNs, mtimeNs });
    },
  };
}
