/** Makes Node's native `zlib` independent of the thread pool and of the host's operating system. */
import { gzipSync } from 'node:zlib';
import type { Callable, Replace } from './patch.ts';

/** The parts of a native zlib handle that are used here. */
interface Handle {
  init: Callable;
  reset: Callable;
  writeSync: Callable;
}

/** Node's native `zlib`. */
export interface ZlibBinding {
  Zlib: new (mode: number) => Handle;
}

const gzipMode = 3;
const systemOffset = 9;
/** The number for Unix in a gzip header (RFC 1952). */
const gzipUnix = 3;

/** Makes gzip's header name Unix as its operating system. zlib names the host's. */
export function gzipAsOnUnix(binding: ZlibBinding): void {
  if (gzipSync('')[systemOffset] !== gzipUnix) setGzipSystem(binding, gzipUnix);
}

/**
 * Makes every later gzip stream write this number for its operating system. Only `writeSync` needs a change,
 * because an asynchronous write calls it (`compressInTurns`).
 */
export function setGzipSystem(binding: ZlibBinding, system: number): void {
  binding.Zlib = new Proxy(binding.Zlib, {
    construct(Real, [mode]: [number]) {
      const handle = new Real(mode);
      if (mode === gzipMode) patchHeader(handle, system);
      return handle;
    },
  });
}

function patchHeader(handle: Handle, system: number): void {
  const { init, reset, writeSync } = handle;
  /** zlib stores the room that is left in the output here. */
  let state: Uint32Array | undefined;
  let writtenBytes = 0;
  handle.init = (...args: unknown[]) => {
    state = args.find((each) => each instanceof Uint32Array);
    return init.apply(handle, args);
  };
  handle.reset = () => {
    writtenBytes = 0;
    return reset.call(handle);
  };
  handle.writeSync = (...args: unknown[]) => {
    writeSync.apply(handle, args);
    const [output, offset, room] = args.slice(4) as [Uint8Array, number, number];
    const at = systemOffset - writtenBytes;
    const count = room - (state?.[0] ?? room);
    if (at >= 0 && at < count) output[offset + at] = system;
    writtenBytes += count;
  };
}

/**
 * Makes a zlib stream compress synchronously, and then call back through `later`. `handles` is a
 * native handle or the prototype of one format's handles, whose `init` receives the completion callback.
 */
export function compressInTurns(
  handles: object,
  replace: Replace,
  later: (job: () => unknown) => void,
): void {
  const done = Symbol('done');
  interface Writer extends Handle {
    [done]: Callable;
  }
  replace(
    handles,
    'init',
    (init) =>
      function (this: Writer, ...args: unknown[]) {
        this[done] = args.find((each) => typeof each === 'function') as Callable;
        return init.apply(this, args);
      },
  );
  replace(
    handles,
    'write',
    () =>
      function (this: Writer, ...args: unknown[]) {
        this.writeSync(...args);
        later(() => this[done]());
      },
  );
}
