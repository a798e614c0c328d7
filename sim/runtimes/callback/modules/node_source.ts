/** The parts of Node that its public modules do not export. */
import thread from 'node:process';
import { withoutGuard } from '../../../world/guard.ts';
import type { Exports } from './boot.ts';

const { binding } = thread as unknown as { readonly binding: (name: string) => Exports };
const bindings = new Map<string, Exports>();

/** Returns one of the native bindings that `process.binding` provides, such as `zlib`. */
export function realBinding(name: string): Exports {
  return bindings.getOrInsertComputed(name, () => withoutGuard(() => binding(name)));
}

/** Returns the code of one of Node's source files, such as `internal/streams/readable`. */
export function sourceOf(id: string): string {
  return realBinding('natives')[id] as string;
}
