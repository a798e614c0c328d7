/**
 * Node's `fs` on a machine's files. Each call is written once, as the system calls that it makes:
 *
 *     writeFile    open, which empties the file  |  write  |  sync, if asked for  |  close
 *
 * `writeFileSync` makes them at once. With a callback or a promise, time passes at each bar, and a crash may come between two. Streams are Node's
 * own, on these calls.
 */
import { EventEmitter } from 'node:events';
import real from 'node:fs';
import { posix } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { fileError, type FileSystem, type OpenFile } from './files.ts';
import { type Callback, Exit, type Hold, type Loose, type NodeProcess, refusal } from './process.ts';
import { abortError } from './time.ts';

const { O_RDONLY, O_WRONLY, O_RDWR, O_CREAT, O_EXCL, O_TRUNC, O_APPEND, O_SYNC, S_IFDIR, S_IFREG } =
  real.constants;

function flagsOf(flags: string | number): number {
  if (typeof flags === 'number') return flags;
  const letters: Loose = { w: O_CREAT | O_TRUNC, a: O_CREAT | O_APPEND, x: O_EXCL, s: O_SYNC };
  const access = flags.includes('+') ? O_RDWR : flags.includes('r') ? O_RDONLY : O_WRONLY;
  return flags.split('').reduce((all, letter) => all | letters[letter], access);
}

const optionsOf = (given: Loose): Loose => (typeof given === 'string' ? { encoding: given } : (given ?? {}));

function bytesOf(data: unknown, encoding?: BufferEncoding): Buffer {
  if (ArrayBuffer.isView(data)) return Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  if (typeof data === 'string') return Buffer.from(data, encoding);
  const error = new TypeError(`The "data" argument must be a string or bytes. Received ${typeof data}`);
  throw Object.assign(error, { code: 'ERR_INVALID_ARG_TYPE' });
}

/** Of `read` and `write`: `(bytes, offset, length, position)` or `(bytes, options)`. Position -1: where the file stands. */
function spanOf(view: unknown, [first, ...rest]: Loose[]): [Buffer, number] {
  const given =
    typeof first === 'object' && first !== null
      ? [first.offset, first.length, first.position]
      : [first, ...rest];
  const offset = given[0] ?? 0;
  return [bytesOf(view).subarray(offset, offset + (given[1] ?? Infinity)), Number(given[2] ?? -1)];
}

/** Yields nothing between two system calls, and a path to wait for its sync. */
type Steps<Result = void> = Generator<string | undefined, Result>;

/** Every public method is the function of `fs` by that name. */
class Calls {
  readonly #files: FileSystem;
  readonly #process: NodeProcess;
  #lastDescriptor = 16;

  constructor(files: FileSystem, process: NodeProcess) {
    this.#files = files;
    this.#process = process;
  }

  #path(path: Loose): string {
    const text = path instanceof URL ? fileURLToPath(path) : Buffer.isBuffer(path) ? path.toString() : path;
    if (text === '') throw fileError('ENOENT', 'open', text);
    return posix.resolve(this.#process.api.cwd(), text);
  }

  #file(descriptor: number, syscall: string, forbidden = -1): OpenFile {
    const file = this.#files.open.get(descriptor);
    if (file === undefined || (file.flags & 3) === forbidden) throw fileError('EBADF', syscall);
    return file;
  }

  open(name: Loose, how?: string | number, mode?: number): number {
    const [files, path, flags] = [this.#files, this.#path(name), flagsOf(how ?? 'r')];
    if (flags & O_CREAT && (flags & O_EXCL || files.find(path) === null)) {
      files.create(path, false, 'open');
      if (typeof mode === 'number') this.chmod(path, mode & ~0o022);
    }
    const { size } = files.entry(path, 'open', (flags & 3) === O_RDONLY ? undefined : false);
    if (flags & O_TRUNC && size > 0) files.truncate(path, 0);
    files.open.set(++this.#lastDescriptor, { path, position: 0, flags });
    return this.#lastDescriptor;
  }

  close(descriptor: number): void {
    if (descriptor > 2) this.#file(descriptor, 'close');
    this.#files.open.delete(descriptor);
  }

  read(descriptor: number, view: unknown, ...where: unknown[]): number {
    const file = this.#file(descriptor, 'read', O_WRONLY);
    const [into, position] = spanOf(view, where);
    const count = this.#files
      .read(file.path, position < 0 ? file.position : position, into.length)
      .copy(into);
    if (position < 0) file.position += count;
    return count;
  }

  *write(descriptor: number, data: unknown, ...where: Loose[]): Steps<number> {
    const [bytes, position] =
      typeof data === 'string'
        ? [bytesOf(data, where[1]), typeof where[0] === 'number' ? where[0] : -1]
        : spanOf(data, where);
    if (descriptor === 1 || descriptor === 2) {
      this.#process.api[descriptor === 1 ? 'stdout' : 'stderr'].write(bytes);
      return bytes.length;
    }
    const file = this.#file(descriptor, 'write', O_RDONLY);
    const at =
      file.flags & O_APPEND
        ? this.#files.entry(file.path, 'write').size
        : position < 0
          ? file.position
          : position;
    this.#files.write(file.path, at, bytes);
    if (position < 0) file.position = at + bytes.length;
    if (file.flags & O_SYNC) yield file.path;
    return bytes.length;
  }

  writev(descriptor: number, pieces: unknown[], position?: number): Steps<number> {
    return this.write(descriptor, Buffer.concat(pieces.map((piece) => bytesOf(piece))), { position });
  }

  *fsync(descriptor: number): Steps {
    if (descriptor > 2) yield this.#file(descriptor, 'fsync').path;
  }

  fdatasync(descriptor: number): Steps {
    return this.fsync(descriptor);
  }

  readFile(name: Loose, options: Loose): Buffer | string {
    const { encoding, flag, signal } = optionsOf(options);
    if (signal?.aborted === true) throw abortError(signal);
    const given = typeof name === 'number' ? name : name?.fd;
    const descriptor = given ?? this.open(name, flag);
    const file = this.#file(descriptor, 'read', O_WRONLY);
    if (given === undefined) this.close(descriptor);
    const bytes = this.#files.read(file.path, file.position);
    file.position += bytes.length;
    return encoding ? bytes.toString(encoding) : bytes;
  }

  *writeFile(name: Loose, data: unknown, options?: Loose): Steps {
    const { encoding, flag = 'w', mode, flush, signal } = optionsOf(options);
    if (signal?.aborted === true) throw abortError(signal);
    const bytes = bytesOf(data, encoding);
    const given = typeof name === 'number' ? name : name?.fd;
    const descriptor = given ?? this.open(name, flag, mode);
    try {
      yield;
      yield* this.write(descriptor, bytes);
      if (flush === true) yield* this.fsync(descriptor);
    } finally {
      if (given === undefined) this.close(descriptor);
    }
  }

  appendFile(name: Loose, data: unknown, options: Loose): Steps {
    return this.writeFile(name, data, { flag: 'a', ...optionsOf(options) });
  }

  copyFile(from: Loose, to: Loose, mode = 0): Steps {
    return this.writeFile(to, this.readFile(from, null), {
      flag: mode & real.constants.COPYFILE_EXCL ? 'wx' : 'w',
    });
  }

  truncate(name: Loose, size = 0): void {
    this.#files.truncate(this.#path(name), size);
  }

  ftruncate(descriptor: number, size?: number): void {
    this.truncate(this.#file(descriptor, 'ftruncate').path, size);
  }

  stat(name: Loose, options?: Loose): object | undefined {
    const path = this.#path(name);
    if (options?.throwIfNoEntry === false && this.#files.find(path) === null) return undefined;
    const { isDirectory, size } = this.#files.entry(path, 'stat');
    const { ino, mode, mtimeMs } = this.#files.attributesOf(path);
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

  lstat(name: Loose, options: Loose): object | undefined {
    return this.stat(name, options);
  }

  fstat(descriptor: number): object | undefined {
    return this.stat(this.#file(descriptor, 'fstat').path);
  }

  access(name: Loose): void {
    this.#files.entry(this.#path(name), 'access');
  }

  realpath(name: Loose): string {
    this.access(name);
    return this.#path(name);
  }

  readlink(name: Loose): never {
    throw fileError('EINVAL', 'readlink', this.realpath(name));
  }

  chmod(name: Loose, mode: number | string): void {
    this.#files.attributesOf(this.realpath(name)).mode =
      (typeof mode === 'string' ? parseInt(mode, 8) : mode) & 0o7777;
  }

  fchmod(descriptor: number, mode: number): void {
    this.chmod(this.#file(descriptor, 'fchmod').path, mode);
  }

  chown(name: Loose): void {
    this.access(name);
  }

  utimes(name: Loose, _: unknown, modified: Date | number): void {
    this.#files.attributesOf(this.realpath(name)).mtimeMs =
      Number(modified) * (modified instanceof Date ? 1 : 1000);
  }

  mkdir(name: Loose, options?: Loose): string | undefined {
    const path = this.#path(name);
    if (options?.recursive !== true) {
      this.#files.create(path, true, 'mkdir');
      return undefined;
    }
    if (this.#files.find(path)?.isDirectory === true) return undefined;
    const first =
      this.#files.find(posix.dirname(path)) === null ? this.mkdir(posix.dirname(path), options) : path;
    this.mkdir(path);
    return first;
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

  readdir(name: Loose, options?: Loose): Loose[] {
    const folder = this.#path(name);
    return this.#files.list(folder).flatMap((each) => {
      const isDirectory = this.#files.find(posix.join(folder, each))?.isDirectory === true;
      const below =
        isDirectory && options?.recursive === true ? this.readdir(posix.join(folder, each), options) : [];
      if (options?.withFileTypes !== true) return [each, ...below.map((inner) => `${each}/${inner}`)];
      return [new (real.Dirent as Loose)(each, isDirectory ? 2 : 1, folder), ...below];
    });
  }

  opendir(path: Loose, options?: object): object {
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

  rename(from: Loose, to: Loose): void {
    this.#files.rename(this.#path(from), this.#path(to));
  }

  unlink(name: Loose): void {
    this.#files.remove(this.#path(name), false);
  }

  rmdir(name: Loose): void {
    this.#files.remove(this.#path(name), true);
  }

  rm(name: Loose, options?: Loose): void {
    const path = this.#path(name);
    const entry = this.#files.find(path);
    if (entry === null && options?.force === true) return;
    const isDirectory = entry?.isDirectory === true && options?.recursive === true;
    if (isDirectory) for (const each of this.#files.list(path)) this.rm(`${path}/${each}`, options);
    this.#files.remove(path, isDirectory);
  }
}

function* stepsOf(calls: Loose, name: string, args: readonly unknown[]): Steps<unknown> {
  const result = calls[name](...args);
  return result?.[Symbol.toStringTag] === 'Generator' ? yield* result : result;
}

function atOnce(files: FileSystem, steps: Steps<unknown>): unknown {
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done === true) return step.value;
    if (step.value !== undefined) files.syncNow(step.value);
  }
}

function inTurns(
  files: FileSystem,
  process: NodeProcess,
  steps: Steps<unknown>,
  then: Callback,
  failed: Error | null = null,
): void {
  if (process.isOver) return;
  const goOn = (error?: Error): void => inTurns(files, process, steps, then, error);
  try {
    const step = failed === null ? steps.next() : steps.throw(failed);
    if (step.done === true) process.later(() => then(null, step.value));
    else if (step.value === undefined) process.later(goOn);
    else {
      const synced = process.awaited(goOn);
      files.sync(step.value, (error) => process.post(() => synced(error)));
    }
  } catch (error) {
    process.later(() => then(error));
  }
}

/** The module's members that are no calls as they are, the others refused. */
function refusedOf(module: Loose, prefix: string): Loose {
  const isCall = (name: string): boolean => /^[a-z]/.test(name) && typeof module[name] === 'function';
  return Object.fromEntries(
    Object.keys(module).map((name) => [name, isCall(name) ? refusal(prefix + name) : module[name]]),
  );
}

/** `node:fs` of one process. */
export function fsOf(files: FileSystem, process: NodeProcess): Loose {
  const calls = new Calls(files, process);
  const fs = refusedOf(real, 'fs.');
  const promises = (fs.promises = refusedOf(real.promises, 'fs.promises.'));
  for (const name of Object.getOwnPropertyNames(Calls.prototype).slice(1)) {
    const count = { read: 'bytesRead', write: 'bytesWritten', writev: 'bytesWritten' }[name];
    fs[`${name}Sync`] = (...args: unknown[]) => {
      if (process.isOver) throw new Exit();
      return atOnce(files, stepsOf(calls, name, args));
    };
    const call = (fs[name] = (...args: Loose[]): void => {
      const then = typeof args.at(-1) === 'function' ? args.pop() : () => undefined;
      if (name === 'read' && !ArrayBuffer.isView(args[1]))
        args.splice(1, 0, args[1]?.buffer ?? Buffer.alloc(16_384));
      inTurns(
        files,
        process,
        stepsOf(calls, name, args),
        count === undefined ? then : (error, bytes) => then(error, bytes, args[1]),
      );
    });
    const promised = (...args: unknown[]) =>
      new Promise((resolve, reject) =>
        call(...args, (error: Error | null, result: unknown, buffer: unknown) =>
          error === null
            ? resolve(count === undefined ? result : { [count]: result, buffer })
            : reject(error),
        ),
      );
    Object.assign(call, { [promisify.custom]: promised });
    if (name in promises) promises[name] = promised;
  }
  const own = { ...fs };
  promises.open = async (...args: unknown[]) => handleOf(own, fs, await promisify(own.open)(...args));
  for (const name of ['realpath', 'realpathSync']) fs[name].native = fs[name];
  for (const name of ['ReadStream', 'WriteStream']) {
    const Stream = (real as Loose)[name];
    fs[name] = fs[`File${name}`] = function (this: object, path: unknown, options: Loose) {
      return Stream.call(this, path, { fs, ...optionsOf(options), fd: options?.fd?.fd ?? options?.fd });
    };
    fs[name].prototype = Stream.prototype;
    fs[`create${name}`] = (path: unknown, options: unknown) => new fs[name](path, options);
  }
  fs.existsSync = (path: unknown) =>
    Boolean(path) && calls.stat(path, { throwIfNoEntry: false }) !== undefined;
  fs.exists = (path: unknown, then: Callback) => process.later(() => then(fs.existsSync(path)));
  fs.watch = (path: unknown, ...rest: Loose[]) => watcherOf(files, process, calls.realpath(path), rest);
  return fs;
}

/** A `FileHandle`. `calls` are the module's as they were before any library replaced them. */
function handleOf(calls: Loose, fs: Loose, fd: number): object {
  const handle: Loose = {
    fd,
    createReadStream: (options: object) => fs.createReadStream(null, { ...options, fd }),
    createWriteStream: (options: object) => fs.createWriteStream(null, { ...options, fd }),
    readLines: (options: object) =>
      createInterface({ input: handle.createReadStream(options), crlfDelay: Infinity }),
    // It may be closed twice.
    close: () => new Promise((resolve) => calls.close(fd, () => resolve(undefined))),
    [Symbol.asyncDispose]: () => handle.close(),
  };
  for (const name of [
    'read',
    'write',
    'writev',
    'readFile',
    'writeFile',
    'appendFile',
    'fsync',
    'fdatasync',
    'fstat',
    'ftruncate',
    'fchmod',
  ])
    handle[name.replace(/^f/, '')] = (...args: unknown[]) => promisify(calls[name])(fd, ...args);
  return handle;
}

function watcherOf(
  files: FileSystem,
  process: NodeProcess,
  watched: string,
  [options, listener = options]: Loose[],
): object {
  const hold: Hold = { what: 'operation' };
  const tell = (event: string, path: string): void => {
    const isBelow =
      options?.recursive === true ? path.startsWith(`${watched}/`) : posix.dirname(path) === watched;
    const name = isBelow ? posix.relative(watched, path) : posix.basename(path);
    if (isBelow || path === watched)
      process.post(() => files.watchers.has(tell) && watcher.emit('change', event, name), 50_000);
  };
  const watcher: Loose = Object.assign(new EventEmitter(), {
    ref: () => (process.holds.add(hold), watcher),
    unref: () => (process.holds.delete(hold), watcher),
    close: () => files.watchers.delete(tell) && watcher.unref().emit('close'),
  });
  files.watchers.add(tell);
  if (typeof listener === 'function') watcher.on('change', listener);
  return options?.persistent === false ? watcher : watcher.ref();
}
