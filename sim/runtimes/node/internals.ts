/**
 * Access to Node's internals, so that the runtime can simulate beneath Node's own modules. The worker thread
 * is started with `--expose-internals` for this. Programs cannot reach them: their loader knows only the
 * public modules. Use only internals that the versions in versions.ts have in common.
 */
import { createRequire } from 'node:module';
import thread from 'node:process';
import { compileFunction } from 'node:vm';

const requireReal = createRequire(import.meta.url);
/** Node warns of the use of its test binding. */
const { emitWarning } = thread as { readonly emitWarning: unknown };
Object.assign(thread, { emitWarning: () => undefined });
const testBinding = requireReal('internal/test/binding') as {
  readonly internalBinding: (name: string) => unknown;
  readonly primordials: object;
};
Object.assign(thread, { emitWarning });

/** The replacements for the host's bindings and modules, by name. See linux.ts. */
export const substitutes = { bindings: new Map<string, object>(), modules: new Map<string, object>() };

/** Returns one of Node's native bindings, such as `tcp_wrap`. The caller states its type. */
export function internalBinding(name: string): unknown {
  return substitutes.bindings.get(name) ?? testBinding.internalBinding(name);
}

/** Returns the thread's instance of one of Node's modules, such as `internal/timers` or `net`. */
export function requireInternal(id: string): unknown {
  return substitutes.modules.get(id) ?? requireReal(id.startsWith('internal/') ? id : `node:${id}`);
}

/** The environment of a private instance of one of Node's modules. Each part defaults to the thread's own. */
export interface BuiltinEnvironment {
  /** Answers the module's `require` calls. It returns undefined for the thread's instance. */
  readonly modules?: (id: string) => unknown;
  /** Replacements for native bindings, by name. */
  readonly bindings?: Readonly<Record<string, unknown>>;
  readonly process?: object;
  /** Replacements for Node's private copies of the language's functions, such as `DateNow`. */
  readonly primordials?: object;
  /** The object to use as `module`. Pass one to make the exports available to an import cycle. */
  readonly module?: { exports: object };
}

const parameters = ['exports', 'require', 'module', 'process', 'internalBinding', 'primordials'];
const { natives } = internalBinding('builtins') as { readonly natives: Record<string, string> };
const compiled = new Map<string, ReturnType<typeof compileFunction>>();

/** Evaluates one of Node's own JavaScript modules again, and returns the new instance's exports. */
export function instantiateBuiltin(id: string, environment: BuiltinEnvironment = {}): unknown {
  const { modules, bindings, primordials, process = thread, module = { exports: {} } } = environment;
  let run = compiled.get(id);
  if (run === undefined) {
    compiled.set(id, (run = compileFunction(natives[id] as string, parameters, { filename: `node:${id}` })));
  }
  run(
    module.exports,
    (name: string) => modules?.(name) ?? requireInternal(name),
    module,
    process,
    (name: string) => bindings?.[name] ?? internalBinding(name),
    primordials === undefined
      ? testBinding.primordials
      : Object.create(testBinding.primordials, Object.getOwnPropertyDescriptors(primordials)),
  );
  return module.exports;
}
