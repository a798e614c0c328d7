/** Makes GC unobservable: weak references never clear, and finalizers never run. */
import util from 'node:util';
import { replace, replaceMembers } from '../process.ts';
import { NoFinalization, StrongRef } from '../strong_references.ts';

/** The replacements, by the name of their global variable. */
export const withoutGc = { WeakRef: StrongRef, FinalizationRegistry: NoFinalization };

/** Replaces the thread's weak references, and those of Node's own that a program could notice. */
export function installWeakReferences(): void {
  for (const [name, { prototype }] of Object.entries(withoutGc))
    Object.defineProperty(prototype, Symbol.toStringTag, { value: name, configurable: true });
  replaceMembers(globalThis, withoutGc);
  // The promise would never settle if its resource were collected first.
  const resources = new WeakMap<object, unknown[]>();
  replace(util, 'aborted', (aborted) => (signal: unknown, resource: unknown) => {
    if (signal instanceof AbortSignal) resources.getOrInsert(signal, []).push(resource);
    return aborted(signal, resource);
  });
}
