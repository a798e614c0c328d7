/** Makes GC unobservable: weak references never clear, and finalizers never run. */
import util from 'node:util';
import { replace, replaceMembers } from '../process.ts';

/** Stands in for `WeakRef`. */
export class StrongRef {
  readonly #target: object;

  constructor(target: object) {
    this.#target = target;
  }

  deref(): object {
    return this.#target;
  }
}

/** Stands in for `FinalizationRegistry`. */
export class NoFinalization {
  register(): void {
    // Finalizers never run.
  }

  unregister(): boolean {
    return true;
  }
}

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
