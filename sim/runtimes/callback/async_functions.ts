/**
 * Runs `async` code that the bundler has compiled to generators (node/bundler_async.ts):
 *
 *     async () => { await g(); }    ->    () => __async(this, null, function* () { yield g(); })
 *
 * esbuild has its own version of each helper, but those take other numbers of microtasks than Node does, so
 * they would change which of two tasks goes first. These follow ECMA-262 (27.6, 27.7) job by job.
 *
 * The lab's sandbox evaluates the source of `installAsyncHelpers`, so it must not use anything outside
 * itself.
 */
import type { Promises } from './promise.ts';

/** A generator that yields what it awaits. */
type Steps<Result = unknown> = Generator<unknown, Result, unknown>;
type Resumption = 'next' | 'throw' | 'return';

interface Source {
  next?(value?: unknown): unknown;
  throw?(error?: unknown): unknown;
  return?(value?: unknown): unknown;
}

type Body = (...args: unknown[]) => Steps;
/** An entry of the stack that esbuild's `__using` fills. */
type Resource = readonly [isAsync: boolean | undefined, dispose?: () => unknown, value?: unknown];

/** Stores the helpers on the class, under `Symbol.for(key)`. Returns the matching `Array.fromAsync`. */
export function installAsyncHelpers(
  { Promise, awaitValue, isPending }: Promises,
  key: string,
): (items: never, map?: never, self?: never) => unknown {
  /** In an async generator, tells an `await` from a `yield`. */
  class Awaited {
    readonly value: unknown;

    constructor(value: unknown) {
      this.value = value;
    }
  }

  /** The operand of a `yield*`. */
  class Delegated extends Awaited {}

  /** Steps that run as a part of the function that awaits them, so their end takes no microtask. */
  class Inlined extends Awaited {}

  function drive(steps: Steps, onReturn: (value: unknown) => void, onThrow: (error: unknown) => void): void {
    const resume = (isError: boolean, input: unknown): void => {
      let step: IteratorResult<unknown>;
      try {
        step = isError ? steps.throw(input) : steps.next(input);
      } catch (error) {
        return onThrow(error);
      }
      if (step.done === true) onReturn(step.value);
      else if (step.value instanceof Inlined) drive(step.value.value as Steps, onValue, onError);
      else awaitValue(step.value, onValue, onError);
    };
    const onValue = (value: unknown): void => resume(false, value);
    const onError = (error: unknown): void => resume(true, error);
    resume(false, undefined);
  }

  const runAsync = (self: unknown, args: unknown[] | null, body: Body): unknown =>
    new Promise((resolve, reject) => drive(body.apply(self, args ?? []), resolve, reject));

  function toResult(result: unknown): IteratorResult<unknown> {
    if (Object(result) === result) return result as IteratorResult<unknown>;
    throw new TypeError(`Iterator result ${String(result)} is not an object`);
  }

  /** Returns the async iterator of an iterable, which may be a synchronous one. */
  function iterate(iterable: Partial<AsyncIterable<unknown> & Iterable<unknown>>): Source {
    if (typeof iterable[Symbol.asyncIterator] === 'function')
      return (iterable as AsyncIterable<unknown>)[Symbol.asyncIterator]();
    if (typeof iterable[Symbol.iterator] !== 'function')
      throw new TypeError('the value is not async iterable');
    const source: Source = (iterable as Iterable<unknown>)[Symbol.iterator]();
    const forward = (name: Resumption) => (input?: unknown) =>
      new Promise((resolve, reject) => {
        if (name === 'return' && !source.return) return resolve({ value: input, done: true });
        if (name === 'throw' && !source.throw) {
          source.return?.();
          throw new TypeError("The iterator does not provide a 'throw' method");
        }
        const { done, value } = toResult(source[name]?.(input));
        const onError = (error: unknown): void => {
          try {
            if (!done && name !== 'return') source.return?.();
          } catch {
            // The first error wins.
          }
          reject(error);
        };
        awaitValue(value, (awaited) => resolve({ value: awaited, done: Boolean(done) }), onError);
      });
    return { next: forward('next'), throw: forward('throw'), return: forward('return') };
  }

  class AsyncGenerator {
    readonly #body: Steps;
    /** The calls that have no result yet. The first is being served. */
    readonly #requests: (() => void)[] = [];
    /** The iterator of the `yield*` at which the body is suspended. */
    #delegate: Source | undefined;

    constructor(body: Steps) {
      this.#body = body;
    }

    next(value?: unknown): unknown {
      return this.#request('next', value);
    }

    throw(error?: unknown): unknown {
      return this.#request('throw', error);
    }

    return(value?: unknown): unknown {
      return this.#request('return', value);
    }

    [Symbol.asyncIterator](): this {
      return this;
    }

    [Symbol.asyncDispose](): unknown {
      return new Promise((resolve, reject) => awaitValue(this.return(), () => resolve(undefined), reject));
    }

    get [Symbol.toStringTag](): string {
      return 'AsyncGenerator';
    }

    #request(how: Resumption, input: unknown): unknown {
      const requests = this.#requests;
      return new Promise((resolve, reject) => {
        const thenNext = (settle: (result: unknown) => void) => (result: unknown) => {
          settle(result);
          requests.shift();
          requests[0]?.();
        };
        const serve = (): void => drive(this.#serve(how, input), thenNext(resolve), thenNext(reject));
        if (requests.push(serve) === 1) serve();
      });
    }

    /** Runs the body up to its next `yield`, or to its end. */
    *#serve(how: Resumption, input: unknown): Steps<IteratorResult<unknown>> {
      try {
        if (how === 'return') input = yield input;
      } catch (error) {
        // Unlike the standard, V8 passes this error to the `next` of a `yield*`.
        [how, input] = [this.#delegate === undefined ? 'throw' : 'next', error];
      }
      for (;;) {
        const delegate = this.#delegate;
        this.#delegate = undefined;
        try {
          if (delegate?.[how]) {
            const result = toResult(yield delegate[how]?.(input));
            if (!result.done) {
              this.#delegate = delegate;
              return { value: result.value, done: false };
            }
            [how, input] = [how === 'return' ? how : 'next', result.value];
          } else if (delegate && how === 'return') input = yield input;
          else if (delegate) {
            if (delegate.return) yield delegate.return();
            throw new TypeError(`The iterator does not provide a '${how}' method`);
          }
        } catch (error) {
          [how, input] = ['throw', error];
        }
        const { done, value } = this.#body[how](input);
        if (done === true) return { value, done };
        how = 'next';
        input = undefined;
        try {
          if (value instanceof Delegated) this.#delegate = iterate(value.value as object);
          else if (value instanceof Awaited) input = yield value.value;
          else return { value: yield value, done: false };
        } catch (error) {
          [how, input] = ['throw', error];
        }
      }
    }
  }

  /** Disposes of the resources of a block, last first. A resource that is null costs at most one `await`. */
  function* dispose(stack: readonly Resource[], error: unknown, hasError: boolean): Steps<void> {
    let [needsAwait, hasAwaited] = [false, false];
    for (const [isAsync, method, value] of stack.toReversed()) {
      if (!isAsync && needsAwait && !hasAwaited) {
        needsAwait = false;
        yield;
      }
      needsAwait ||= method === undefined;
      if (method === undefined) continue;
      try {
        const result = method.call(value);
        hasAwaited ||= isAsync === true;
        if (isAsync) yield result;
      } catch (thrown) {
        // Not every browser has SuppressedError.
        const canNest = hasError && typeof SuppressedError === 'function';
        error = canNest
          ? new SuppressedError(thrown, error, 'An error was suppressed during disposal')
          : thrown;
        hasError = true;
      }
    }
    if (needsAwait && !hasAwaited) yield;
    if (hasError) throw error;
  }

  const helpers = {
    isPending,
    __async: runAsync,
    __await: Awaited,
    __forAwait: iterate,
    __asyncGenerator: (self: unknown, args: unknown[] | null, body: Body) =>
      new AsyncGenerator(body.apply(self, args ?? [])),
    *__yieldStar(iterable: unknown): Steps {
      return yield new Delegated(iterable);
    },
    /** The caller awaits the result, if there is one. */
    __callDispose(stack: readonly Resource[], error: unknown, hasError = false): Inlined | undefined {
      const steps = dispose(stack, error, hasError);
      return stack.some(([isAsync]) => isAsync) ? new Inlined(steps) : void steps.next();
    },
  };
  Object.defineProperty(Promise, Symbol.for(key), { value: helpers });

  return (items: ArrayLike<unknown>, map?: (item: unknown, index: number) => unknown, self?: unknown) =>
    runAsync(undefined, null, function* () {
      const isIterable = Symbol.asyncIterator in Object(items) || Symbol.iterator in Object(items);
      const source = iterate(isIterable ? (items as object) : Array.from(items));
      const all: unknown[] = [];
      try {
        for (;;) {
          const { done, value } = toResult(yield source.next?.());
          if (done) return all;
          all.push(map === undefined ? value : yield map.call(self, value, all.length));
        }
      } catch (error) {
        // Unlike the standard, V8 also closes an iterator that has failed.
        if (source.return) yield source.return();
        throw error;
      }
    });
}
