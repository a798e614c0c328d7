/** Connects the bundle of a scenario's programs (node/bundler_program.ts) to the boot whose turn it is. */
import { UsageError } from '../../../base/usage_error.ts';
import { asLaterEvaluation } from '../../../host/host_calls.ts';
import { inputsOf, recordIn } from '../../../host/inputs.ts';
import type { Callable } from '../../javascript/patch.ts';
import { currentLoop, type EventLoop } from '../event_loop.ts';
import { type Exports, realModule } from './boot.ts';
import { BootModules, type Exception } from './boot_modules.ts';
import { createRequire } from './require.ts';

/** The argument of the bundle's function. */
export interface ProgramHost {
  /** Returns one of Node's modules. */
  readonly builtin: (name: string) => unknown;
  /** Returns the boot's `globalThis`. */
  readonly createGlobal: () => object;
  /** Returns the `require` of the module at a path or `file:` URL. */
  readonly createRequire: (file: string) => (name: string) => unknown;
  /** Calls a function that evaluates modules. */
  readonly whileLoading: <Result>(evaluate: () => Result) => Result;
  /** Returns a stand-in for the exports that `load` returns, which calls it on first use. */
  readonly defer: (load: () => object) => object;
}

let isLoading = false;

function whileLoading<Result>(evaluate: () => Result): Result {
  const wasLoading = isLoading;
  const world = currentLoop()?.host.world;
  isLoading = true;
  try {
    return recordIn(world === undefined ? null : inputsOf(world), () => asLaterEvaluation(evaluate));
  } finally {
    isLoading = wasLoading;
  }
}

/** A module's top level gets the results of the scenario's load (host/host_calls.ts). */
const callOfTopLevel: Exception = (id, name, args) => {
  if (!isLoading || (id !== 'fs' && id !== 'child_process')) return undefined;
  const real = realModule(id);
  // `realpathSync.native` has the same result.
  const sync = /^(\w+Sync)(?:\.native)?$/.exec(name)?.[1];
  if (sync !== undefined) return { result: (real[sync] as Callable)(...args) };
  if (name !== 'close') return undefined;
  // detect-libc, which many packages load, closes the file that it has read without waiting.
  const [descriptor, callback] = args;
  (real['closeSync'] as Callable)(descriptor);
  if (typeof callback === 'function') setImmediate(callback as Callable, null);
  return { result: undefined };
};

function defer(load: () => object): object {
  const exports = (): object => whileLoading(load);
  return new Proxy(
    {},
    {
      get: (_, key) => Reflect.get(exports(), key),
      has: (_, key) => key in exports(),
      ownKeys: () => Reflect.ownKeys(exports()),
      getOwnPropertyDescriptor: (_, key) => {
        const descriptor = Object.getOwnPropertyDescriptor(exports(), key);
        return descriptor && { ...descriptor, configurable: true };
      },
    },
  );
}

/** Creates the host. `createGlobal` is called once for each boot, with the function that returns its modules. */
export function createProgramHost(createGlobal: (builtin: (name: string) => Exports) => object): ProgramHost {
  const boots = new WeakMap<EventLoop, BootModules>();
  const currentBoot = (): BootModules => {
    const loop = currentLoop();
    if (loop === undefined)
      throw new UsageError(
        "a property or `inspect` has called a program's method that loads a module. Load the module when the program boots.",
      );
    return boots.getOrInsertComputed(loop, () => {
      let global: object | undefined;
      const findGlobal = (): object => (global ??= createGlobal((name) => boot.builtin(name)));
      const boot = new BootModules(loop, findGlobal, callOfTopLevel);
      return boot;
    });
  };
  return {
    builtin: (name) => currentBoot().builtin(name),
    createGlobal: () => currentBoot().global,
    createRequire: (file) => createRequire(currentBoot(), file),
    whileLoading,
    defer,
  };
}
