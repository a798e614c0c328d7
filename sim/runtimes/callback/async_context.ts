/**
 * Carries the stores of a program's `AsyncLocalStorage`s to its jobs. Node does that only for its own
 * promises and timers.
 */

/** The part of `AsyncLocalStorage` that is used. */
export interface ContextStorage {
  getStore(): unknown;
  enterWith(store: unknown): void;
  disable(): void;
}

/** The storages of one process. They are empty between its jobs. */
export class AsyncContext {
  private readonly storages: ContextStorage[] = [];

  add(storage: ContextStorage): void {
    this.storages.push(storage);
  }

  /** Returns a job that runs with the current stores. */
  bind<Args extends unknown[]>(job: (...args: Args) => unknown): (...args: Args) => unknown {
    // The closures are in a method of their own, because their context is allocated even if none is made.
    return this.storages.length === 0 ? job : this.withStores(job);
  }

  private withStores<Args extends unknown[]>(job: (...args: Args) => unknown): (...args: Args) => unknown {
    const stores = this.storages.map((storage) => [storage, storage.getStore()] as const);
    return (...args) => {
      for (const [storage, store] of stores) storage.enterWith(store);
      return job(...args);
    };
  }

  /** Drops the stores of a job that has ended. */
  leave(): void {
    if (this.storages.length === 0) return;
    for (const storage of this.storages) {
      // `disable` changes the current frame, which a snapshot may share, so this makes a new one first.
      storage.enterWith(undefined);
      storage.disable();
    }
  }
}
