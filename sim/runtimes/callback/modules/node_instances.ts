/**
 * Evaluates Node's own JavaScript again for each boot: events, streams, web streams, zlib and so on. The
 * thread's instances create the engine's promises, which cannot settle during a run. These instances are the
 * same code with `async` compiled (compile_async.ts), on the program's `Promise`, timers and `process`. So
 * they behave as in Node, job by job, and a crash clears their state.
 *
 * The simulator's thread has no access to Node's internals. So a source file gets a stand-in for whatever it
 * needs from outside `evaluated` (internal_stand_ins.ts).
 */
import thread from 'node:process';
import { compileFunction } from 'node:vm';
import { withoutGuard } from '../../../world/guard.ts';
import { asyncHelpersKey } from '../../standard_globals.ts';
import { type Boot, type Exports, realModule } from './boot.ts';
import { compileAsync, helpersVariable } from './compile_async.ts';
import { bindingsOf, modulesOf, sharedBindings, sharedModules, type StandIns } from './internal_stand_ins.ts';
import { sourceOf } from './node_source.ts';

/** The source files that have no state and need no process. All boots share one instance of each. */
const stateless = /^internal\/(?:assert|constants|errors|fixed_queue|validators|webidl)$/;
const evaluated = new RegExp(
  `^(?:${[
    'assert|diagnostics_channel|events|path|perf_hooks|punycode|util|zlib|timers/promises',
    'readline(?:/promises)?|stream(?:/(?:consumers|promises|web))?',
    'internal/(?:events|perf|readline|streams|util/parse_args|webstreams)/[\\w-]+',
    'internal/util(?:/(?:debounce|debuglog|throttle|wrapped_function))?',
    'internal/(?:assert/utils|deps/undici/undici|repl/history)',
  ].join('|')})$`,
);

const parameters = [
  'exports',
  'require',
  'module',
  'process',
  'internalBinding',
  'primordials',
  'globalThis',
  helpersVariable,
];
const compiled = new Map<string, ReturnType<typeof compileFunction>>();

function compile(id: string): ReturnType<typeof compileFunction> {
  return compiled.getOrInsertComputed(id, () => {
    // The inner function lets a file declare its own `globalThis`.
    const code = `(() => {${withoutGuard(() => compileAsync(sourceOf(id)))}\n})();`;
    return compileFunction(code, parameters, { filename: `node:${id}` });
  });
}

/** Returns Node's private copies of the language's functions, with those of `Promise` taken from a class. */
function createPrimordials(Promise: PromiseConstructor): Exports {
  const primordials = {};
  const global = new Proxy(globalThis, {
    get: (real, name) => (name === 'Promise' ? Promise : Reflect.get(real, name)),
  });
  compileFunction(sourceOf('internal/per_context/primordials'), ['primordials', 'globalThis'], {
    filename: 'node:internal/per_context/primordials',
  })(primordials, global);
  // The thread's `EventTarget` and `EventEmitter` must agree with a boot's on these keys.
  const { errorMonitor, kMaxEventTargetListeners, kMaxEventTargetListenersWarned } = realModule('events');
  const keys = [errorMonitor, kMaxEventTargetListeners, kMaxEventTargetListenersWarned] as symbol[];
  const create = (real: SymbolConstructor, _: unknown, [description]: [string]): symbol =>
    keys.find((key) => key.description === description) ?? real(description);
  return Object.create(primordials, {
    DateNow: { value: () => Date.now() },
    Symbol: { value: new Proxy(Symbol, { apply: create }) },
  }) as Exports;
}

interface Environment {
  readonly global: { readonly process: object };
  readonly primordials: Exports;
  readonly helpers: unknown;
  readonly modules: StandIns;
  readonly bindings: StandIns;
  /** Returns a module that is neither evaluated here nor has a stand-in, or else undefined. */
  readonly outer: (id: string) => Exports | undefined;
}

/** A set of Node's source files that require each other. */
class Instances {
  private readonly environment: Environment;
  private readonly loaded = new Map<string, { exports: object }>();
  private readonly bindings = new Map<string, object>();

  constructor(environment: Environment) {
    this.environment = environment;
  }

  readonly require = (id: string): Exports => {
    const { modules, outer, global, primordials, helpers } = this.environment;
    let module = this.loaded.get(id);
    if (module !== undefined) return module.exports as Exports;
    const given = modules[id]?.() ?? outer(id);
    this.loaded.set(id, (module = { exports: given ?? {} }));
    if (given === undefined)
      compile(id)(
        module.exports,
        this.require,
        module,
        global.process,
        this.binding,
        primordials,
        global,
        helpers,
      );
    return module.exports as Exports;
  };

  private readonly binding = (name: string): object =>
    this.bindings.getOrInsertComputed(name, () => this.environment.bindings[name]?.() ?? {});
}

/** By the class of promises, of which each copy of detcd has its own. */
const shared = new WeakMap<object, { readonly primordials: Exports; readonly instances: Instances }>();
const { platform, versions, features } = thread;

function sharedBy(Promise: PromiseConstructor) {
  return shared.getOrInsertComputed(Promise, () => {
    const primordials = withoutGuard(() => createPrimordials(Promise));
    const instances = new Instances({
      global: Object.create(globalThis, {
        process: { value: { platform, versions, features } },
      }) as typeof globalThis,
      primordials,
      helpers: undefined,
      modules: sharedModules,
      bindings: sharedBindings,
      outer: (id) => (id.startsWith('internal/') ? undefined : realModule(id)),
    });
    return { primordials, instances };
  });
}

/** Returns the function that loads a boot's instances. */
export function instancesOf(boot: Boot): (id: string) => Exports {
  const { Promise } = boot.loop;
  const { primordials, instances } = sharedBy(Promise);
  return new Instances({
    global: boot.global,
    primordials,
    helpers: Reflect.get(Promise, Symbol.for(asyncHelpersKey)),
    modules: { ...sharedModules, ...modulesOf(boot) },
    bindings: { ...sharedBindings, ...bindingsOf(boot) },
    outer(id) {
      if (evaluated.test(id) && id !== 'internal/webstreams/transfer') return undefined;
      if (stateless.test(id)) return instances.require(id);
      if (id.startsWith('internal/'))
        throw boot.loop.refuse(`Node's ${id}`, 'Run it with node() instead of callback().');
      return boot.builtin(id);
    },
  }).require;
}
