/** Connects the bundle of a scenario's programs (node/bundler_program.ts) to the boot whose turn it is. */
import { UsageError } from '../../../base/usage_error.ts';
import { sealProcesses } from '../../../world/guard.ts';
import { currentLoop, type EventLoop } from '../event_loop.ts';
import type { Boot } from './boot.ts';
import { BootModules } from './boot_modules.ts';
import { resetBuiltIns, restoreBuiltIns } from './built_in_objects.ts';
import { createRequire } from './require.ts';
import { redirectGlobals } from './thread_globals.ts';
import { whileLoading } from './top_level.ts';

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

function findBoot(): Boot | undefined {
  const loop = currentLoop();
  return loop && ((loop.boot ??= new BootModules(loop)) as Boot);
}

function currentBoot(): Boot {
  const boot = findBoot();
  if (boot !== undefined) return boot;
  throw new UsageError(
    "a property or `inspect` has called a program's method that loads a module. Load the module when the program boots.",
  );
}

/**
 * Creates the host, and gives every callback program of this thread its own globals, even without a bundle.
 */
export function createProgramHost(): ProgramHost {
  sealProcesses(() => {
    const undoRedirects = redirectGlobals(findBoot);
    return () => {
      restoreBuiltIns();
      undoRedirects();
    };
  });
  return {
    builtin: (name) => currentBoot().builtin(name),
    createGlobal() {
      const boot = currentBoot();
      resetBuiltIns(currentLoop() as EventLoop);
      return boot.global;
    },
    createRequire: (file) =>
      createRequire(
        currentBoot(),
        file,
        'detcd could not bundle it. Run the program with node(), or import the module by a fixed name if that is computed.',
      ),
    whileLoading,
    defer,
  };
}
