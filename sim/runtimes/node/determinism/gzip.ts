/** Makes gzip's header name Unix as its operating system (RFC 1952). zlib names the host's. */
import type { Callback } from '../process.ts';

/** The parts of a native zlib handle that are used here. */
interface Handle {
  init: Callback;
  reset: Callback;
  writeSync: Callback;
}

/** Node's native `zlib`. */
export interface ZlibBinding {
  Zlib: new (mode: number) => Handle;
}

const gzipMode = 3;
const systemOffset = 9;

/**
 * Makes every later gzip stream write this number for its operating system. Only `writeSync` needs a change,
 * because an asynchronous write calls it (`compressInTurns` in apis.ts).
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
