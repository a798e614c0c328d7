/** `AsyncDisposableStack` (ECMA-262, 27.4) on a program's `Promise`. The engine's returns a real promise. */
import type { Callable } from '../../javascript/patch.ts';
import { asyncHelpersKey } from '../../standard_globals.ts';
import type { Boot } from './boot.ts';

/** The form in which the helpers of ../async_functions.ts take a resource. */
type Resource = readonly [isAsync: true, dispose?: () => unknown];

function checkFunction(value: unknown): Callable {
  if (typeof value === 'function') return value as Callable;
  throw new TypeError(`${String(value)} is not a function`);
}

/** Returns a boot's class. */
export function createDisposableStack({ loop }: Boot): object {
  const helpers = Reflect.get(loop.Promise, Symbol.for(asyncHelpersKey)) as Record<
    '__async' | '__callDispose',
    Callable
  >;
  return class AsyncDisposableStack {
    /** Null once it is disposed. */
    #resources: Resource[] | null = [];

    get disposed(): boolean {
      return this.#resources === null;
    }

    use(value: Partial<AsyncDisposable & Disposable> | null | undefined): unknown {
      const resources = this.#open();
      if (value === null || value === undefined) return (resources.push([true]), value);
      const asyncDispose = Reflect.get(value, Symbol.asyncDispose) as unknown;
      const dispose = checkFunction(asyncDispose ?? Reflect.get(value, Symbol.dispose));
      resources.push([true, asyncDispose ? () => dispose.call(value) : () => void dispose.call(value)]);
      return value;
    }

    adopt(value: unknown, onDispose: unknown): unknown {
      this.#open().push([true, checkFunction(onDispose).bind(undefined, value)]);
      return value;
    }

    defer(onDispose: unknown): void {
      this.#open().push([true, checkFunction(onDispose)]);
    }

    move(): AsyncDisposableStack {
      const moved = new AsyncDisposableStack();
      [moved.#resources, this.#resources] = [this.#open(), null];
      return moved;
    }

    disposeAsync(): unknown {
      const resources = this.#resources ?? [];
      this.#resources = null;
      return helpers.__async(undefined, null, function* () {
        if (resources.length > 0) yield helpers.__callDispose(resources);
      });
    }

    [Symbol.asyncDispose](): unknown {
      return this.disposeAsync();
    }

    get [Symbol.toStringTag](): string {
      return 'AsyncDisposableStack';
    }

    #open(): Resource[] {
      if (this.#resources !== null) return this.#resources;
      throw new ReferenceError('The AsyncDisposableStack is already disposed');
    }
  };
}
