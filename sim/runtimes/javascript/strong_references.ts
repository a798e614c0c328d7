/** The classes that replace those through which a program could observe GC. */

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

for (const [name, { prototype }] of Object.entries(withoutGc))
  Object.defineProperty(prototype, Symbol.toStringTag, { value: name, configurable: true });
