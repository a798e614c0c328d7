/** Makes GC unobservable: weak references never clear, and finalizers never run. */
import util from 'node:util';
import { replace, replaceMembers } from '../process.ts';
import { withoutGc } from '../../javascript/strong_references.ts';

/** Replaces the thread's weak references, and those of Node's own that a program could notice. */
export function installWeakReferences(): void {
  replaceMembers(globalThis, withoutGc);
  // The promise would never settle if its resource were collected first.
  const resources = new WeakMap<object, unknown[]>();
  replace(util, 'aborted', (aborted) => (signal: unknown, resource: unknown) => {
    if (signal instanceof AbortSignal) resources.getOrInsert(signal, []).push(resource);
    return aborted(signal, resource);
  });
}
