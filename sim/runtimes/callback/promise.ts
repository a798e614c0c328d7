/**
 * The `Promise` of callback programs. The engine's own runs its jobs only once the stack is empty, which is
 * after the simulation. This one hands them to the process that is running, in the order of ECMA-262 (27.2).
 *
 * The lab's sandbox evaluates the source of `createPromise`, so it must not use anything outside itself.
 */

/** Where the jobs of promises run. */
export interface JobQueue {
  /** Adds a microtask. */
  readonly enqueue: (job: () => void) => void;
  /** Returns a job that runs in the current async context. Default: the job itself. */
  readonly bindContext?: (job: () => void) => () => void;
  /** Calls `check` once no microtask is left. It throws if a rejection is still unhandled. */
  readonly checkRejection: (check: () => void, reason: unknown, promise: object) => void;
}

type Reaction = (result: unknown) => void;

/** A class of promises, and the `await` that belongs to it. */
export interface Promises {
  readonly Promise: PromiseConstructor;
  /** Calls back in the job in which `await value` would continue. */
  readonly awaitValue: (value: unknown, onValue: Reaction, onError: Reaction) => void;
  /** Whether a value is one of these promises, and has not settled. Node's web streams need to know. */
  readonly isPending: (value: object) => boolean;
}

/** Creates the class. */
export function createPromise({ enqueue, bindContext = (job) => job, checkRejection }: JobQueue): Promises {
  type Executor = (resolve: Reaction, reject: Reaction) => void;
  type Class = new (executor: Executor) => Promise;

  const isObject = (value: unknown): value is object => Object(value) === value;

  class State {
    status: 'pending' | 'fulfilled' | 'rejected' = 'pending';
    private result: unknown;
    private isHandled = false;
    private waiting: (() => void)[] | undefined;
    private readonly promise: object;

    constructor(promise: object) {
      this.promise = promise;
    }

    subscribe(onValue: Reaction, onError: Reaction): void {
      const job = bindContext(() => (this.status === 'fulfilled' ? onValue : onError)(this.result));
      this.isHandled = true;
      if (this.status !== 'pending') enqueue(job);
      else if (this.waiting === undefined) this.waiting = [job];
      else this.waiting.push(job);
    }

    /** Calls `executor` with a pair of functions, of which only the first call counts. */
    resolveBy(executor: Executor): void {
      let isResolved = false;
      const reject: Reaction = (reason) => {
        if (isResolved) return;
        isResolved = true;
        this.reject(reason);
      };
      try {
        executor((value) => {
          if (isResolved) return;
          isResolved = true;
          this.resolve(value);
        }, reject);
      } catch (error) {
        reject(error);
      }
    }

    resolve(value: unknown): void {
      if (!isObject(value)) return this.settle('fulfilled', value);
      if (stateOf(value) === this) return this.reject(new TypeError('Chaining cycle detected for promise'));
      let then: unknown;
      try {
        then = Reflect.get(value, 'then');
      } catch (error) {
        return this.reject(error);
      }
      if (typeof then !== 'function') return this.settle('fulfilled', value);
      enqueue(
        bindContext(() => this.resolveBy((resolve, reject) => Reflect.apply(then, value, [resolve, reject]))),
      );
    }

    reject(reason: unknown): void {
      this.settle('rejected', reason);
      if (this.isHandled) return;
      // A reason that is no error has no stack, so the line of the rejection stands in.
      const shown = isObject(reason) ? 'an object that is not an Error' : String(reason);
      const error =
        isObject(reason) && 'stack' in reason
          ? reason
          : new Error(`a promise was rejected with ${shown}, and nothing awaits or catches it`);
      checkRejection(
        () => {
          if (!this.isHandled) throw error;
        },
        reason,
        this.promise,
      );
    }

    private settle(status: 'fulfilled' | 'rejected', result: unknown): void {
      const { waiting } = this;
      this.status = status;
      this.result = result;
      this.waiting = undefined;
      if (waiting !== undefined) for (const job of waiting) enqueue(job);
    }
  }

  /** Returns undefined unless the value is one of these promises. */
  let stateOf: (value: object) => State | undefined;

  function withResolvers(Class: Class): { promise: Promise; resolve: Reaction; reject: Reaction } {
    let [resolve, reject]: (Reaction | undefined)[] = [];
    const promise = new Class((onValue, onError) => {
      resolve = onValue;
      reject = onError;
    });
    if (typeof resolve !== 'function' || typeof reject !== 'function')
      throw new TypeError('Promise resolve or reject function is not callable');
    return { promise, resolve, reject };
  }

  function toPromise(Class: Class, value: unknown): Promise {
    const isSame = isObject(value) && stateOf(value) !== undefined && value.constructor === Class;
    return isSame ? (value as Promise) : new Class((resolve) => resolve(value));
  }

  const speciesOf = ({ constructor }: Promise): Class =>
    (Reflect.get(Object(constructor), Symbol.species) as Class | undefined) ?? Promise;

  /**
   * Implements `all`, `allSettled` and `any`. `watch` subscribes to one item, and passes its result to
   * `store`. `finish` gets all results.
   */
  function collect(
    Class: typeof Promise,
    items: Iterable<unknown>,
    watch: (item: Promise, store: Reaction, resolve: Reaction, reject: Reaction) => unknown,
    finish: (results: unknown[], resolve: Reaction, reject: Reaction) => void = (all, resolve) =>
      resolve(all),
  ): Promise {
    return new Class((resolve, reject) => {
      const results: unknown[] = [];
      let left = 1;
      for (const item of items) {
        const index = results.push(undefined) - 1;
        let isStored = false;
        const store: Reaction = (result) => {
          if (isStored) return;
          isStored = true;
          results[index] = result;
          if (--left === 0) finish(results, resolve, reject);
        };
        left++;
        watch(Class.resolve(item), store, resolve, reject);
      }
      if (--left === 0) finish(results, resolve, reject);
    });
  }

  class Promise {
    readonly #state = new State(this);

    static {
      stateOf = (value) => (#state in value ? value.#state : undefined);
      Object.defineProperty(this.prototype, Symbol.toStringTag, { value: 'Promise', configurable: true });
    }

    constructor(executor: Executor) {
      if (typeof executor !== 'function')
        throw new TypeError(`Promise resolver ${String(executor)} is not a function`);
      this.#state.resolveBy(executor);
    }

    // oxlint-disable-next-line unicorn/no-thenable -- this is the class of promises
    then(onValue?: unknown, onError?: unknown): Promise {
      const { promise, resolve, reject } = withResolvers(speciesOf(this));
      const react = (handler: unknown, passOn: Reaction): Reaction => {
        if (typeof handler !== 'function') return passOn;
        return (result) => {
          try {
            resolve(handler(result));
          } catch (error) {
            reject(error);
          }
        };
      };
      this.#state.subscribe(react(onValue, resolve), react(onError, reject));
      return promise;
    }

    catch(onError?: unknown): Promise {
      return this.then(undefined, onError);
    }

    finally(onEnd?: unknown): Promise {
      if (typeof onEnd !== 'function') return this.then(onEnd, onEnd);
      const Class = speciesOf(this);
      return this.then(
        (value: unknown) => toPromise(Class, onEnd()).then(() => value),
        (reason: unknown) =>
          toPromise(Class, onEnd()).then(() => {
            throw reason;
          }),
      );
    }

    static get [Symbol.species](): unknown {
      return this;
    }

    static resolve(value?: unknown): Promise {
      return toPromise(this, value);
    }

    static reject(reason?: unknown): Promise {
      return new this((_, reject) => reject(reason));
    }

    static withResolvers(): object {
      return withResolvers(this);
    }

    static try(work: (...args: unknown[]) => unknown, ...args: unknown[]): Promise {
      return new this((resolve) => resolve(work(...args)));
    }

    static race(items: Iterable<unknown>): Promise {
      return new this((resolve, reject) => {
        for (const item of items) this.resolve(item).then(resolve, reject);
      });
    }

    static all(items: Iterable<unknown>): Promise {
      return collect(this, items, (item, store, _, reject) => item.then(store, reject));
    }

    static allSettled(items: Iterable<unknown>): Promise {
      return collect(this, items, (item, store) =>
        item.then(
          (value: unknown) => store({ status: 'fulfilled', value }),
          (reason: unknown) => store({ status: 'rejected', reason }),
        ),
      );
    }

    static any(items: Iterable<unknown>): Promise {
      return collect(
        this,
        items,
        (item, store, resolve) => item.then(resolve, store),
        (errors, _, reject) => reject(new AggregateError(errors, 'All promises were rejected')),
      );
    }
  }

  return {
    Promise: Promise as unknown as PromiseConstructor,
    isPending: (value) => stateOf(value)?.status === 'pending',
    awaitValue(value, onValue, onError) {
      if (isObject(value)) stateOf(toPromise(Promise, value))?.subscribe(onValue, onError);
      else enqueue(bindContext(() => onValue(value)));
    },
  };
}
