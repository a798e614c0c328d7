/**
 * Node's `fs` on a simulated machine's files. Each function is implemented once, as a sequence of system
 * calls:
 *
 *     writeFile    open and truncate  |  write  |  sync, if `flush` is set  |  close
 *
 * `writeFileSync` performs all steps at once. In the callback and Promise forms, virtual time passes at each
 * `|`, so a crash can fall between two steps. Streams are Node's own classes on top of these functions.
 */
import { EventEmitter } from 'node:events';
import real, { type PathLike } from 'node:fs';
import { constants as system } from 'node:os';
import { posix } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { getSystemErrorMap, promisify, types } from 'node:util';
import type { DiskErrorCode } from '../../../core/ports.ts';
import type { FileSystem } from '../../world/disk/filesystem.ts';
import { builtinOf, defineBuiltin } from './builtins.ts';
import { type Callback, type ActiveHandle, type NodeProcess, notSimulatedStub } from './process.ts';
import { createProxy, dispatch } from './protocol.ts';
import { abortError } from './time.ts';

/** The methods of the machine's filesystem that take and return only data. */
type Files = Omit<FileSystem, 'lower' | 'watchers' | 'sync'>;

/** All options that any of the simulated `fs` functions accepts. */
interface Options {
  readonly encoding?: BufferEncoding;
  readonly flag?: string | number;
  readonly mode?: number;
  readonly flush?: boolean;
  readonly signal?: AbortSignal;
  readonly throwIfNoEntry?: boolean;
  readonly recursive?: boolean;
  readonly withFileTypes?: boolean;
  readonly force?: boolean;
  readonly persistent?: boolean;
  readonly fd?: PathOrFile;
}

type OptionsOrEncoding = Options | BufferEncoding | null | undefined;
type PathOrFile = PathLike | number | { readonly fd: number };

/** The part of a buffer that `read` or `write` uses, and the position in the file. */
interface Span {
  readonly offset?: number;
  readonly length?: number;
  readonly position?: number | bigint;
}

/**
 * Creates an error with the same message and fields as Node's: `ENOENT: no such file or directory, open
 * '/data/x'`.
 */
export function fileError(code: keyof typeof system.errno, syscall: string, path?: string): Error {
  const errno = -system.errno[code];
  const message = `${code}: ${getSystemErrorMap().get(errno)?.[1]}, ${syscall}${path === undefined ? '' : ` '${path}'`}`;
  return Object.assign(new Error(message), { errno, code, syscall, path });
}

function filesOf(process: NodeProcess): Files {
  return createProxy((call) => {
    const result = process.system.call.file(call);
    if ('value' in result) return result.value;
    throw fileError(result.code, result.syscall, result.path);
  }) as Files;
}

const { O_RDONLY, O_WRONLY, O_RDWR, O_CREAT, O_EXCL, O_TRUNC, O_APPEND, O_SYNC, S_IFDIR, S_IFREG } =
  real.constants;

function flagsOf(flags: string | number): number {
  if (typeof flags === 'number') return flags;
  const letters: Record<string, number> = {
    w: O_CREAT | O_TRUNC,
    a: O_CREAT | O_APPEND,
    x: O_EXCL,
    s: O_SYNC,
  };
  const access = flags.includes('+') ? O_RDWR : flags.includes('r') ? O_RDONLY : O_WRONLY;
  return flags.split('').reduce((all, letter) => all | (letters[letter] ?? 0), access);
}

const optionsOf = (given: OptionsOrEncoding): Options =>
  typeof given === 'string' ? { encoding: given } : (given ?? {});

const descriptorOf = (file: PathOrFile | undefined): number | undefined =>
  typeof file === 'number' ? file : (file as { readonly fd?: number } | undefined)?.fd;

function bytesOf(data: unknown, encoding?: BufferEncoding): Buffer {
  if (ArrayBuffer.isView(data)) return Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  if (typeof data === 'string') return Buffer.from(data, encoding);
  const error = new TypeError(`The "data" argument must be a string or bytes. Received ${typeof data}`);
  throw Object.assign(error, { code: 'ERR_INVALID_ARG_TYPE' });
}

/**
 * Parses the arguments of `read` and `write`: `(bytes, offset, length, position)` or `(bytes, options)`.
 * Position -1 means the current file position.
 */
function spanOf(view: unknown, [first, length, position]: unknown[]): [Buffer, number] {
  const span = (
    typeof first === 'object' && first !== null ? first : { offset: first, length, position }
  ) as Span;
  const offset = span.offset ?? 0;
  return [bytesOf(view).subarray(offset, offset + (span.length ?? Infinity)), Number(span.position ?? -1)];
}

/**
 * An `fs` function as a generator. It yields undefined between two system calls, and yields a path to wait
 * until that file is synced.
 */
type Steps<Result = void> = Generator<string | undefined, Result>;

/** Each public method implements the `fs` function of the same name. */
class Calls {
  readonly #files: Files;
  readonly #process: NodeProcess;
  /** The descriptors that were opened with O_SYNC. */
  readonly #synchronous = new Set<number>();

  constructor(files: Files, process: NodeProcess) {
    this.#files = files;
    this.#process = process;
  }

  #path(path: PathLike): string {
    const text = path instanceof URL ? fileURLToPath(path) : Buffer.isBuffer(path) ? path.toString() : path;
    if (text === '') throw fileError('ENOENT', 'open', text);
    return posix.resolve(this.#process.api.cwd?.() ?? '/', text);
  }

  open(name: PathLike, how?: string | number, mode?: number): number {
    const flags = flagsOf(how ?? 'r');
    const has = (flag: number): boolean => (flags & flag) !== 0;
    const descriptor = this.#files.open(this.#path(name), {
      read: !has(O_WRONLY),
      write: has(O_WRONLY | O_RDWR),
      append: has(O_APPEND),
      create: has(O_CREAT),
      exclusive: has(O_EXCL),
      truncate: has(O_TRUNC),
      mode: typeof mode === 'number' ? mode & 0o7755 : undefined,
    });
    if (has(O_SYNC)) this.#synchronous.add(descriptor);
    return descriptor;
  }

  close(descriptor: number): void {
    if (descriptor > 2) this.#files.close(descriptor);
    this.#synchronous.delete(descriptor);
  }

  read(descriptor: number, view: unknown, ...where: unknown[]): number {
    const [into, position] = spanOf(view, where);
    return bytesOf(this.#files.read(descriptor, into.length, position)).copy(into);
  }

  *write(descriptor: number, data: unknown, ...where: unknown[]): Steps<number> {
    const [bytes, position] =
      typeof data === 'string'
        ? [bytesOf(data, where[1] as BufferEncoding), typeof where[0] === 'number' ? where[0] : -1]
        : spanOf(data, where);
    if (descriptor === 1 || descriptor === 2) {
      this.#process.api[descriptor === 1 ? 'stdout' : 'stderr']?.write(bytes);
      return bytes.length;
    }
    this.#files.write(descriptor, new Uint8Array(bytes), position);
    if (this.#synchronous.has(descriptor)) yield* this.fsync(descriptor);
    return bytes.length;
  }

  writev(descriptor: number, pieces: unknown[], position?: number): Steps<number> {
    return this.write(descriptor, Buffer.concat(pieces.map((piece) => bytesOf(piece))), { position });
  }

  *fsync(descriptor: number): Steps {
    if (descriptor > 2) yield this.#files.pathOf(descriptor, 'fsync');
  }

  fdatasync(descriptor: number): Steps {
    return this.fsync(descriptor);
  }

  readFile(name: PathOrFile, options: OptionsOrEncoding): Buffer | string {
    const { encoding, flag, signal } = optionsOf(options);
    if (signal?.aborted === true) throw abortError(signal);
    const given = descriptorOf(name);
    const descriptor = given ?? this.open(name as PathLike, flag);
    try {
      const bytes = bytesOf(this.#files.read(descriptor));
      return encoding ? bytes.toString(encoding) : bytes;
    } finally {
      if (given === undefined) this.close(descriptor);
    }
  }

  *writeFile(name: PathOrFile, data: unknown, options?: OptionsOrEncoding): Steps {
    const { encoding, flag = 'w', mode, flush, signal } = optionsOf(options);
    if (signal?.aborted === true) throw abortError(signal);
    const bytes = bytesOf(data, encoding);
    const given = descriptorOf(name);
    const descriptor = given ?? this.open(name as PathLike, flag, mode);
    try {
      yield;
      yield* this.write(descriptor, bytes);
      if (flush === true) yield* this.fsync(descriptor);
    } finally {
      if (given === undefined) this.close(descriptor);
    }
  }

  appendFile(name: PathOrFile, data: unknown, options: OptionsOrEncoding): Steps {
    return this.writeFile(name, data, { flag: 'a', ...optionsOf(options) });
  }

  copyFile(from: PathLike, to: PathLike, mode = 0): Steps {
    return this.writeFile(to, this.readFile(from, null), {
      flag: mode & real.constants.COPYFILE_EXCL ? 'wx' : 'w',
    });
  }

  truncate(name: PathLike, size = 0): void {
    this.#files.truncate(this.#path(name), size);
  }

  ftruncate(descriptor: number, size?: number): void {
    this.truncate(this.#files.pathOf(descriptor, 'ftruncate'), size);
  }

  stat(name: PathLike, options?: Options): object | undefined {
    const path = this.#path(name);
    if (options?.throwIfNoEntry === false && this.#files.find(path) === null) return undefined;
    const { isDirectory, size, ino, mode, mtimeMs } = this.#files.stat(path);
    const times = ['atime', 'mtime', 'ctime', 'birthtime'].flatMap((each) => [
      [each, new Date(mtimeMs)],
      [`${each}Ms`, mtimeMs],
    ]);
    const fields = {
      dev: 1,
      ino,
      mode: mode | (isDirectory ? S_IFDIR : S_IFREG),
      nlink: 1,
      uid: 1000,
      gid: 1000,
      size,
      blksize: 4096,
    };
    return Object.setPrototypeOf({ ...fields, ...Object.fromEntries(times) }, real.Stats.prototype);
  }

  lstat(name: PathLike, options?: Options): object | undefined {
    return this.stat(name, options);
  }

  fstat(descriptor: number): object | undefined {
    return this.stat(this.#files.pathOf(descriptor, 'fstat'));
  }

  access(name: PathLike): void {
    this.#files.require(this.#path(name), 'access');
  }

  realpath(name: PathLike): string {
    this.access(name);
    return this.#path(name);
  }

  readlink(name: PathLike): never {
    throw fileError('EINVAL', 'readlink', this.realpath(name));
  }

  chmod(name: PathLike, mode: number | string): void {
    this.#files.setAttributes(this.#path(name), {
      mode: (typeof mode === 'string' ? parseInt(mode, 8) : mode) & 0o7777,
    });
  }

  fchmod(descriptor: number, mode: number): void {
    this.chmod(this.#files.pathOf(descriptor, 'fchmod'), mode);
  }

  chown(name: PathLike): void {
    this.access(name);
  }

  utimes(name: PathLike, _: unknown, modified: Date | number): void {
    this.#files.setAttributes(this.#path(name), {
      mtimeMs: Number(modified) * (modified instanceof Date ? 1 : 1000),
    });
  }

  mkdir(name: PathLike, options?: Options): string | undefined {
    const path = this.#path(name);
    if (options?.recursive === true) return this.#files.makeDirectories(path) ?? undefined;
    this.#files.makeDirectory(path);
    return undefined;
  }

  mkdtemp(prefix: string): string {
    const name =
      prefix +
      this.#process.random
        .below(36 ** 6)
        .toString(36)
        .padStart(6, '0');
    this.mkdir(name);
    return name;
  }

  readdir(name: PathLike, options?: Options): unknown[] {
    const folder = this.#path(name);
    const names = this.#files.list(folder);
    if (options?.recursive !== true && options?.withFileTypes !== true) return names;
    return names.flatMap((each) => {
      const isDirectory = this.#files.find(posix.join(folder, each))?.isDirectory === true;
      const below =
        isDirectory && options?.recursive === true ? this.readdir(posix.join(folder, each), options) : [];
      if (options?.withFileTypes !== true) return [each, ...below.map((inner) => `${each}/${String(inner)}`)];
      return [Reflect.construct(real.Dirent, [each, isDirectory ? 2 : 1, folder]), ...below];
    });
  }

  opendir(path: PathLike, options?: object): object {
    const entries = this.readdir(path, { ...options, withFileTypes: true });
    const [readSync, closeSync] = [() => entries.shift() ?? null, () => undefined];
    const later = (work: Callback) => async (then?: Callback) =>
      then === undefined ? work() : this.#process.later(() => then(null, work()));
    return {
      path,
      readSync,
      closeSync,
      read: later(readSync),
      close: later(closeSync),
      async *[Symbol.asyncIterator]() {
        yield* entries;
      },
    };
  }

  rename(from: PathLike, to: PathLike): void {
    this.#files.rename(this.#path(from), this.#path(to));
  }

  unlink(name: PathLike): void {
    this.#files.remove(this.#path(name), false);
  }

  rmdir(name: PathLike): void {
    this.#files.remove(this.#path(name), true);
  }

  rm(name: PathLike, options?: Options): void {
    const path = this.#path(name);
    const entry = this.#files.find(path);
    if (entry === null && options?.force === true) return;
    const isDirectory = entry?.isDirectory === true && options?.recursive === true;
    if (isDirectory) for (const each of this.#files.list(path)) this.rm(`${path}/${each}`, options);
    this.#files.remove(path, isDirectory);
  }
}

function* stepsOf(calls: Calls, name: string, args: readonly unknown[]): Steps<unknown> {
  const result = dispatch(calls, [name, args]);
  return types.isGeneratorObject(result) ? yield* result as Steps<unknown> : result;
}

function runSync(files: Files, steps: Steps<unknown>): unknown {
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done === true) return step.value;
    if (step.value !== undefined) files.syncNow(step.value);
  }
}

function runAsync(
  process: NodeProcess,
  steps: Steps<unknown>,
  then: Callback,
  failed: Error | null = null,
): void {
  if (process.isOver) return;
  const resume = (error?: Error): void => runAsync(process, steps, then, error);
  try {
    const step = failed === null ? steps.next() : steps.throw(failed);
    if (step.done === true) process.later(() => then(null, step.value));
    else if (step.value === undefined) process.later(resume);
    else {
      const synced = process.awaited((code: DiskErrorCode | null) =>
        resume(code === null ? undefined : fileError(code, 'fsync')),
      );
      process.system.send.sync(step.value, process.registerOnce(synced));
    }
  } catch (error) {
    process.later(() => then(error));
  }
}

/** Copies a module, replacing each function with a stub that reports it as not simulated. */
function stubModule(module: object, prefix: string): Record<string, unknown> {
  const isCall = (name: string, value: unknown): boolean =>
    /^[a-z]/.test(name) && typeof value === 'function';
  return Object.fromEntries(
    Object.entries(module).map(([name, value]) => [
      name,
      isCall(name, value) ? notSimulatedStub(prefix + name) : value,
    ]),
  );
}

/** Calls the Promise form of the `fs` function with this name. */
type PromisedCall = (name: string, ...args: unknown[]) => Promise<unknown>;

/**
 * The functions whose Promise form resolves to a byte count and the buffer, each with the name of its count
 * field.
 */
const countNames: Readonly<Record<string, string>> = {
  read: 'bytesRead',
  write: 'bytesWritten',
  writev: 'bytesWritten',
};

/** Creates the simulated `node:fs` module for one process. */
export function fsOf(process: NodeProcess): object {
  const files = filesOf(process);
  const calls = new Calls(files, process);
  const fs = stubModule(real, 'fs.');
  const promises = stubModule(real.promises, 'fs.promises.');
  const withCallback = (name: string, ...args: unknown[]): void => {
    const then = typeof args.at(-1) === 'function' ? (args.pop() as Callback) : () => undefined;
    if (name === 'read' && !ArrayBuffer.isView(args[1]))
      args.splice(1, 0, (args[1] as { buffer?: unknown } | undefined)?.buffer ?? Buffer.alloc(16_384));
    runAsync(
      process,
      stepsOf(calls, name, args),
      name in countNames ? (error, bytes) => then(error, bytes, args[1]) : then,
    );
  };
  const promised: PromisedCall = (name, ...args) =>
    new Promise((resolve, reject) =>
      withCallback(name, ...args, (error: Error | null, result: unknown, buffer: unknown) => {
        const count = countNames[name];
        if (error === null) resolve(count === undefined ? result : { [count]: result, buffer });
        else reject(error);
      }),
    );
  for (const name of Object.getOwnPropertyNames(Calls.prototype).slice(1)) {
    fs[`${name}Sync`] = (...args: unknown[]) => runSync(files, stepsOf(calls, name, args));
    fs[name] = Object.assign(withCallback.bind(null, name), {
      [promisify.custom]: promised.bind(null, name),
    });
    if (name in promises) promises[name] = promised.bind(null, name);
  }
  for (const call of [fs['realpath'], fs['realpathSync']]) Object.assign(call as object, { native: call });
  for (const name of ['ReadStream', 'WriteStream'] as const) {
    const Stream = function (this: object, path: unknown, given: OptionsOrEncoding): unknown {
      const options = optionsOf(given);
      return Reflect.apply(real[name], this, [path, { fs, ...options, fd: descriptorOf(options.fd) }]);
    };
    fs[name] = fs[`File${name}`] = Object.assign(Stream, { prototype: real[name].prototype });
    fs[`create${name}`] = (...args: unknown[]): unknown => Reflect.construct(fs[name] as Callback, args);
  }
  promises['open'] = async (...args: unknown[]) =>
    handleOf(promised, fs, (await promised('open', ...args)) as number);
  const existsSync = (path: PathLike): boolean =>
    Boolean(path) && calls.stat(path, { throwIfNoEntry: false }) !== undefined;
  return Object.assign(fs, {
    promises,
    existsSync,
    exists: (path: PathLike, then: Callback) => process.later(() => then(existsSync(path))),
    watch: (path: PathLike, options?: Options, listener: unknown = options) =>
      watcherOf(process, calls.realpath(path), options, listener),
  });
}

const handleCalls =
  'read write writev readFile writeFile appendFile fsync fdatasync fstat ftruncate fchmod'.split(' ');

/**
 * Creates a `FileHandle` for a descriptor. Its methods go through `call` instead of the `fs` module, whose
 * functions a library may have replaced.
 */
function handleOf(call: PromisedCall, fs: object, fd: number): object {
  const createStream = (name: string, options: object): unknown =>
    dispatch(fs, [name, [null, { ...options, fd }]]);
  // Ignore errors, because a handle may be closed twice.
  const close = () => call('close', fd).catch(() => undefined);
  return {
    fd,
    createReadStream: (options: object) => createStream('createReadStream', options),
    createWriteStream: (options: object) => createStream('createWriteStream', options),
    readLines: (options: object) =>
      createInterface({
        input: createStream('createReadStream', options) as real.ReadStream,
        crlfDelay: Infinity,
      }),
    close,
    [Symbol.asyncDispose]: close,
    ...Object.fromEntries(handleCalls.map((name) => [name.replace(/^f/, ''), call.bind(null, name, fd)])),
  };
}

function watcherOf(
  process: NodeProcess,
  watched: string,
  options: Options | undefined,
  listener: unknown,
): object {
  const hold: ActiveHandle = { what: 'operation' };
  const watcher = new EventEmitter();
  const onChange = process.register((event: string, path: string) => {
    const isBelow =
      options?.recursive === true ? path.startsWith(`${watched}/`) : posix.dirname(path) === watched;
    if (isBelow || path === watched)
      watcher.emit('change', event, isBelow ? posix.relative(watched, path) : posix.basename(path));
  });
  let isOpen = true;
  process.system.send.watchFiles(onChange);
  if (typeof listener === 'function') watcher.on('change', listener as Callback);
  if (options?.persistent !== false) process.activeHandles.add(hold);
  return Object.assign(watcher, {
    ref: () => (process.activeHandles.add(hold), watcher),
    unref: () => (process.activeHandles.delete(hold), watcher),
    close(): void {
      if (!isOpen) return;
      isOpen = false;
      process.system.send.unwatchFiles(onChange);
      process.unregister(onChange);
      process.activeHandles.delete(hold);
      watcher.emit('close');
    },
  });
}

/** Gives each process its own `node:fs`. */
export function installFs(): void {
  defineBuiltin('fs', fsOf);
  defineBuiltin('fs/promises', (process) => (builtinOf(process, 'fs') as typeof real).promises);
}
