/** The calls of `node:fs` with which a logger such as pino prints, by the descriptor of stdout or stderr. */
import type { Callable } from '../../javascript/patch.ts';
import type { Boot } from './boot.ts';

/** Returns the bytes that `write` takes from the arguments after its descriptor. */
function bytesOf([data, second, third]: unknown[]): Uint8Array {
  if (typeof data === 'string')
    return Buffer.from(data, [second, third].find((each) => typeof each === 'string') as BufferEncoding);
  const { buffer, byteOffset, byteLength } = data as ArrayBufferView;
  const range = typeof second === 'object' && second !== null ? second : { offset: second, length: third };
  const { offset, length } = range as { offset?: unknown; length?: unknown };
  const rest = new Uint8Array(buffer, byteOffset, byteLength).subarray(
    typeof offset === 'number' ? offset : 0,
  );
  return typeof length === 'number' ? rest.subarray(0, length) : rest;
}

/** Makes a call that writes or syncs the boot's output, or returns undefined for any other call. */
export function callOnOutput(
  boot: Boot,
  id: string,
  name: string,
  [descriptor, ...args]: unknown[],
): { readonly result: unknown } | undefined {
  if (id !== 'fs' || (descriptor !== 1 && descriptor !== 2) || !/^(?:write|fsync)(?:Sync)?$/.test(name))
    return undefined;
  const bytes = name.startsWith('write') ? bytesOf(args) : undefined;
  if (bytes !== undefined) boot.global.process[descriptor === 1 ? 'stdout' : 'stderr'].write(bytes);
  if (name.endsWith('Sync')) return { result: bytes?.length };
  boot.loop.nextTick(() => (args.at(-1) as Callable)(null, bytes?.length, args[0]));
  return { result: undefined };
}
