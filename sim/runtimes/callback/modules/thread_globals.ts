/**
 * Callback programs run in the simulator's own thread. While a run has one, the thread's globals and built-in
 * methods lead to those of the boot whose turn it is. Between turns, they are the thread's own.
 */
import { installBuffers } from '../../javascript/buffers.ts';
import { type DateHost, installDates, installLocale, installTemporal } from '../../javascript/dates.ts';
import type { Callable, Replace } from '../../javascript/patch.ts';
import type { Boot } from './boot.ts';
import { ownGlobalNames } from './global_object.ts';
import { refusalOfGlobal } from './refusals.ts';
import { isLoading } from './top_level.ts';

type Define = DateHost['define'];
type FindBoot = () => Boot | undefined;

/** Node's type definitions lack WebAssembly. */
declare const WebAssembly: {
  readonly Module: new (source: unknown) => object;
  readonly Instance: new (module: object, imports: unknown) => object;
};

/** Makes a global variable lead to the running boot's. Returns the undo. */
function redirect(name: string, findBoot: FindBoot): () => void {
  let real = Object.getOwnPropertyDescriptor(globalThis, name);
  if (real?.configurable !== true) return () => undefined;
  // The modules have `process` as a variable. At their top level, they call detcd, which needs the real one.
  const bootOf = (): Boot | undefined => (name === 'process' && isLoading() ? undefined : findBoot());
  const redirected: PropertyDescriptor = {
    configurable: true,
    enumerable: real.enumerable ?? false,
    get() {
      const boot = bootOf();
      if (boot !== undefined) return Reflect.get(boot.global, name);
      return real?.get === undefined ? real?.value : real.get.call(globalThis);
    },
    set(value: unknown) {
      const boot = bootOf();
      if (boot !== undefined) Reflect.set(boot.global, name, value);
      else real = { value, writable: true, configurable: true, enumerable: real?.enumerable ?? false };
    },
  };
  Object.defineProperty(globalThis, name, redirected);
  return () => void Object.defineProperty(globalThis, name, real as PropertyDescriptor);
}

/** Replaces the methods that would wait for real, and the clock of events. */
function installWaits(findBoot: FindBoot, replace: Replace, define: Define): void {
  const forBoot = (holder: object, name: string, call: (boot: Boot, ...args: unknown[]) => unknown): void =>
    replace(holder, name, (original) => (...args: unknown[]) => {
      const boot = findBoot();
      return boot === undefined ? original(...args) : call(boot, ...args);
    });
  for (const name of ['wait', 'waitAsync'])
    forBoot(Atomics, name, (boot) => {
      throw refusalOfGlobal(boot, `Atomics.${name}`, 'nodeOnly');
    });
  const { Module, Instance } = WebAssembly;
  forBoot(
    WebAssembly,
    'compile',
    ({ loop }, source) => new loop.Promise((resolve) => resolve(new Module(source))),
  );
  forBoot(WebAssembly, 'instantiate', ({ loop }, source, imports) => {
    const instantiate = (module = new Module(source)) => ({
      module,
      instance: new Instance(module, imports),
    });
    return new loop.Promise((resolve) =>
      resolve(source instanceof Module ? instantiate(source).instance : instantiate()),
    );
  });
  const { get } = Object.getOwnPropertyDescriptor(Event.prototype, 'timeStamp') as { get: Callable };
  const stamps = new WeakMap<object, unknown>();
  define(Event.prototype, 'timeStamp', {
    get(this: object) {
      const now = findBoot()?.loop.functions['performance.now'];
      return now === undefined ? get.call(this) : stamps.getOrInsertComputed(this, () => now());
    },
  });
}

/** Makes the changes, and returns the function that takes them back. */
export function redirectGlobals(findBoot: FindBoot): () => void {
  const undo = ownGlobalNames.map((name) => redirect(name, findBoot));
  // An assignment would throw under Node's `--frozen-intrinsics`.
  const define: Define = (holder, name, descriptor) => {
    const original = Object.getOwnPropertyDescriptor(holder, name);
    undo.push(
      () =>
        void (original
          ? Reflect.defineProperty(holder, name, original)
          : Reflect.deleteProperty(holder, name)),
    );
    Reflect.defineProperty(holder, name, { ...descriptor, configurable: true });
  };
  const replace: Replace = (holder, name, make) =>
    define(holder, name, { value: make(Reflect.get(holder, name) as Callable), writable: true });
  for (const install of [installDates, installTemporal, installLocale])
    install({ place: findBoot, replace, define }, globalThis);
  installBuffers(replace, () => findBoot()?.memory);
  installWaits(findBoot, replace, define);
  return () => undo.reverse().forEach((restore) => restore());
}
