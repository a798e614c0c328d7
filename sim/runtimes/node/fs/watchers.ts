/**
 * The native handles beneath `fs.watch` (inotify) and `fs.watchFile` (polling with `stat`). Node's own
 * classes sit on top of them, including its recursive watcher for Linux.
 */
import timers from 'node:timers';
import { errnos } from '../../javascript/linux_constants.ts';
import { type ActiveHandle, current } from '../process.ts';
import { encodeName, type NativePath, textOf } from './errors.ts';
import { FileCalls, packFields, statFields } from './requests.ts';

/** The handle of `fs.watch`. */
export class FSEvent {
  onchange: ((status: number, event: string, name: string | Buffer) => void) | undefined;
  /** Whether the handle has been started and not closed. */
  initialized = false;
  readonly #process = current();
  readonly #handle: ActiveHandle = { what: 'operation' };
  #callback = 0;

  /** Returns 0 or a negative errno. */
  start(path: NativePath, persistent: boolean, _recursive: boolean, encoding: BufferEncoding): number {
    const process = this.#process;
    const callback = process.register(
      process.bound((event: string, name: string) => this.onchange?.(0, event, encodeName(name, encoding))),
    );
    const result = process.system.call.watchFile(textOf(path), callback);
    if ('code' in result) {
      process.unregister(callback);
      return -errnos[result.code];
    }
    this.#callback = callback;
    this.initialized = true;
    if (persistent) this.ref();
    return 0;
  }

  close(): void {
    if (!this.initialized) return;
    this.initialized = false;
    this.#process.system.send.unwatchFile(this.#callback);
    this.#process.unregister(this.#callback);
    this.unref();
  }

  ref(): void {
    if (this.initialized) this.#process.activeHandles.add(this.#handle);
  }

  unref(): void {
    this.#process.activeHandles.delete(this.#handle);
  }

  hasRef(): boolean {
    return this.#process.activeHandles.has(this.#handle);
  }
}

const missing = Array.from({ length: 18 }, () => 0n);
/** The positions of the fields that libuv's poll ignores: the link count and the access time. */
const ignoredFields = [2, 10, 11];

/** The handle of `fs.watchFile`. */
export class StatWatcher {
  onchange: ((status: number, fields: object) => void) | undefined;
  readonly #calls = new FileCalls(current());
  readonly #bigint: unknown;
  #timer: NodeJS.Timeout | undefined;
  #isRef = true;
  /** The fields of the last successful `stat`. */
  #known = missing;
  /** Whether the last poll found the file. It is undefined before the first. */
  #existed: boolean | undefined;

  constructor(bigint: unknown) {
    this.#bigint = bigint;
  }

  start(path: NativePath, intervalMs: number): number {
    const poll = (): void => this.#timer && this.#poll(path);
    this.#timer = timers.setInterval(poll, intervalMs);
    if (!this.#isRef) this.#timer.unref();
    current().later(poll, 0);
    return 0;
  }

  #poll(path: NativePath): void {
    const status = this.#calls.find(path);
    const [before, existed] = [this.#known, this.#existed];
    const now = status === undefined ? missing : statFields(status);
    this.#existed = status !== undefined;
    if (status !== undefined) this.#known = now;
    const differs = now.some((field, i) => field !== before[i] && !ignoredFields.includes(i));
    if (status === undefined ? existed === false : existed === undefined || (existed && !differs)) return;
    const errno = status === undefined ? -errnos.ENOENT : 0;
    this.onchange?.(errno, packFields([...now, ...before], this.#bigint));
  }

  close(): void {
    timers.clearInterval(this.#timer);
    this.#timer = undefined;
  }

  ref(): void {
    this.#isRef = true;
    this.#timer?.ref();
  }

  unref(): void {
    this.#isRef = false;
    this.#timer?.unref();
  }

  getAsyncId(): undefined {
    return undefined;
  }
}
