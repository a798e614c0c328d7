/**
 * The `globalThis` and `process` of one boot of a callback program. Each reads through to the real object,
 * and keeps what the program stores. So that state ends with the process, and no other machine sees it.
 *
 * The scenario's file was also evaluated outside any process, with the real objects. A boot does not see what
 * it stored there, or `globalThis.store ??= new Map()` would survive a crash.
 */
import { EventEmitter } from 'node:events';
import { currentLoop } from '../runtimes/callback/event_loop.ts';

/** Node's other globals are not enumerable, whereas an assignment creates one that is. */
const enumerableGlobals = new Set<PropertyKey>([
  ...['Immediate', 'Interval', 'Timeout'].flatMap((name) => [`set${name}`, `clear${name}`]),
  ...'queueMicrotask structuredClone atob btoa fetch performance crypto navigator sessionStorage'.split(' '),
  'localStorage',
]);
const keysOfProcess = new Set(Reflect.ownKeys(process));

/**
 * Returns an object with the properties of `own`, and then those of `real` that are not hidden. `onStore` is
 * called after the program has changed `own`.
 */
function overlay(
  own: object,
  real: object,
  isHidden: (key: string | symbol) => boolean,
  onStore?: (key: string | symbol) => void,
): object {
  const isInherited = (key: string | symbol): boolean => !Object.hasOwn(own, key) && !isHidden(key);
  const stored = (key: string | symbol, isDone: boolean): boolean => (onStore?.(key), isDone);
  return new Proxy(own, {
    get: (_, key, self) => (isInherited(key) ? Reflect.get(real, key) : Reflect.get(own, key, self)),
    has: (_, key) => key in (isInherited(key) ? real : own),
    ownKeys: () => [...Reflect.ownKeys(real).filter(isInherited), ...Reflect.ownKeys(own)],
    getOwnPropertyDescriptor(_, key) {
      if (!isInherited(key)) return Reflect.getOwnPropertyDescriptor(own, key);
      const descriptor = Reflect.getOwnPropertyDescriptor(real, key);
      return descriptor && { ...descriptor, configurable: true };
    },
    getPrototypeOf: () => Reflect.getPrototypeOf(real),
    set: (_, key, value) => stored(key, Reflect.set(own, key, value)),
    defineProperty: (_, key, descriptor) => stored(key, Reflect.defineProperty(own, key, descriptor)),
    deleteProperty: (_, key) => stored(key, Reflect.deleteProperty(own, key)),
  });
}

function createProcess(): object {
  // The fields of an emitter give it its own listeners.
  const own = Object.assign({}, new EventEmitter(), { env: overlay({}, process.env, () => false) });
  return overlay(own, process, (key) => !keysOfProcess.has(key) && Object.hasOwn(process, key));
}

/** Returns the global object of the boot whose turn it is. */
export function createGlobal(): object {
  const own: Record<PropertyKey, unknown> = { process: createProcess() };
  const loop = currentLoop();
  const isHidden = (key: PropertyKey): boolean =>
    !enumerableGlobals.has(key) && Object.prototype.propertyIsEnumerable.call(globalThis, key);
  // The program may also use a stored global as a variable.
  const expose = (key: PropertyKey): void =>
    loop?.properties.set(globalThis, key, {
      enumerable: true,
      get: () => own[key],
      set: (value) => void (own[key] = value),
    });
  const created = overlay(own, globalThis, isHidden, (key) => typeof key === 'string' && expose(key));
  return Object.assign(own, { globalThis: created, global: created }).global;
}
