/**
 * `async_hooks`, `diagnostics_channel` and `domain`, which tracing agents use. Node keeps their hooks and
 * subscribers for the whole thread. Here each one belongs to the process that added it, and ends with it.
 */
import asyncHooks from 'node:async_hooks';
import channels from 'node:diagnostics_channel';
import v8 from 'node:v8';
import { builtinOf, defineBuiltin, overrideBuiltin } from './builtins.ts';
import { instantiateBuiltin, internalBinding, requireInternal } from './internals.ts';
import { addToggle } from './isolation.ts';
import { type Callback, currentOrNone, type NodeProcess, replace, replaceMembers } from './process.ts';

/**
 * Returns an `AsyncLocalStorage` that disables itself when its process ends. Otherwise Node would keep
 * propagating its context to every Promise of later runs.
 */
function localStorageClassOf(process: NodeProcess): object {
  return class AsyncLocalStorage extends asyncHooks.AsyncLocalStorage<unknown> {
    constructor(...args: []) {
      super(...args);
      process.keepsContext = true;
      process.cleanups.add(() => this.disable());
    }
  };
}

/** A process numbers the async resources that it gets to see, so that its hooks miss the runtime's own. */
class AsyncIds {
  private readonly ids = new Map([[0, 0]]);
  private count = 0;

  of(real: number): number {
    return this.ids.getOrInsertComputed(real, () => ++this.count);
  }

  has(real: number): boolean {
    return this.ids.has(real);
  }
}

const asyncIdsOf = (): AsyncIds => new AsyncIds();

/** Wraps a callback so that it runs only while `process` does. */
function onlyIn(process: NodeProcess, callback: Callback): Callback {
  return (...args) => currentOrNone() === process && !process.isOver && callback(...args);
}

function createHook(process: NodeProcess, callbacks: Readonly<Record<string, Callback | undefined>>): object {
  const ids = process.own(asyncIdsOf);
  const own: Record<string, unknown> = {};
  // `destroy` is left out, because GC triggers it.
  for (const name of ['init', 'before', 'after', 'promiseResolve']) {
    const callback = callbacks[name];
    const translate: Callback = (id, type, trigger, resource) =>
      name === 'init'
        ? callback?.call(hook, ids.of(id as number), type, ids.of(trigger as number), resource)
        : ids.has(id as number) && callback?.call(hook, ids.of(id as number));
    own[name] = typeof callback === 'function' ? onlyIn(process, translate) : callback;
  }
  const hook = asyncHooks.createHook(own);
  process.keepsContext = true;
  process.cleanups.add(() => hook.disable());
  return hook;
}

function installAsyncHooks(): void {
  overrideBuiltin('async_hooks', (process) => ({
    AsyncLocalStorage: localStorageClassOf(process),
    createHook: createHook.bind(null, process),
    executionAsyncId: () => process.own(asyncIdsOf).of(asyncHooks.executionAsyncId()),
    triggerAsyncId: () => process.own(asyncIdsOf).of(asyncHooks.triggerAsyncId()),
    AsyncResource: class AsyncResource extends asyncHooks.AsyncResource {
      override asyncId(): number {
        return process.own(asyncIdsOf).of(super.asyncId());
      }

      override triggerAsyncId(): number {
        return process.own(asyncIdsOf).of(super.triggerAsyncId());
      }
    },
  }));
  // Node's own async hooks use the shared `v8.promiseHooks` for all processes, so it must stay as it is.
  overrideBuiltin('v8', (process) => ({
    promiseHooks: replaceMembers(
      {},
      Object.fromEntries(
        Object.entries(v8.promiseHooks).map(([name, add]) => [
          name,
          ownPromiseHook(process, add as Callback),
        ]),
      ),
      v8.promiseHooks,
    ),
  }));
}

function ownPromiseHook(process: NodeProcess, add: Callback) {
  return (hooks: Callback | Record<string, Callback>): (() => void) => {
    const stop = add(
      typeof hooks === 'function'
        ? onlyIn(process, hooks)
        : Object.fromEntries(
            Object.entries(hooks).map(([event, hook]) => [event, hook && onlyIn(process, hook)]),
          ),
    ) as () => void;
    process.cleanups.add(stop);
    return stop;
  };
}

const subscriptionsOf = (): { channel: object; key: unknown; remove: () => void }[] => [];

/** Takes a process's subscribers and stores off their channels while other processes run. */
function installChannels(): void {
  // A channel has another prototype while it has subscribers.
  const sample = channels.channel(Symbol('sample'));
  sample.subscribe(() => undefined);
  const prototype = Object.getPrototypeOf(sample) as object;
  for (const [add, remove] of [
    ['subscribe', 'unsubscribe'],
    ['bindStore', 'unbindStore'],
  ] as const) {
    replace(
      prototype,
      add,
      (real) =>
        function (this: Record<string, Callback>, ...args: unknown[]) {
          real.apply(this, args);
          const process = currentOrNone();
          const toggle = { enter: () => this[add]?.(...args), leave: () => this[remove]?.(args[0]) };
          process
            ?.own(subscriptionsOf)
            .push({ channel: this, key: args[0], remove: addToggle(process, toggle) });
        },
    );
    replace(
      prototype,
      remove,
      (real) =>
        function (this: object, key: unknown) {
          const own = currentOrNone()?.own(subscriptionsOf) ?? [];
          const at = own.findIndex((each) => each.channel === this && each.key === key);
          if (at >= 0) own.splice(at, 1)[0]?.remove();
          return real.call(this, key);
        },
    );
  }
}

/** `domain` patches `EventEmitter` and `process` when it loads, so each process loads its own. */
function createDomainModule(process: NodeProcess): object {
  const hooks = {
    ...(requireInternal('internal/async_hooks') as object),
    useDomainTrampoline: () => undefined,
  };
  const own: Readonly<Record<string, object>> = {
    async_hooks: builtinOf(process, 'async_hooks'),
    'internal/async_hooks': hooks,
  };
  return instantiateBuiltin('domain', { process: process.api, modules: (id) => own[id] }) as object;
}

/**
 * Keeps async hooks from swallowing errors. While any hook is enabled, Node routes the callbacks of native
 * code through a trampoline, which only makes the hooks faster. An error that passes
 * through it is lost if JavaScript has called that native code, as in every simulated read.
 */
function removeCallbackTrampoline(): void {
  const { setCallbackTrampoline } = internalBinding('async_wrap') as Record<
    'setCallbackTrampoline',
    Callback
  >;
  replace(
    Object.getPrototypeOf(asyncHooks.createHook({})) as object,
    'enable',
    (enable) =>
      function (this: object) {
        const hook = enable.call(this);
        setCallbackTrampoline(undefined);
        return hook;
      },
  );
}

/** Gives each process its own hooks and subscribers. */
export function installInstrumentation(): void {
  removeCallbackTrampoline();
  installAsyncHooks();
  installChannels();
  defineBuiltin('domain', createDomainModule);
}
