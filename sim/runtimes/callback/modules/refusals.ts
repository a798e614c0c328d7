/**
 * Stands in for the exports that a callback program cannot use. A library often imports `fs` or `net` for a
 * default that the program replaces, wraps a function or extends a class. So only a use is refused.
 */
import type { ExportClass } from '../../javascript/builtin_exports.ts';
import type { Callable } from '../../javascript/patch.ts';
import type { Boot } from './boot.ts';

const useNode = 'run it with node() instead of callback()';

function adviceFor(id: string, kind: ExportClass | undefined): string {
  if (kind !== 'nodeOnly') return 'No runtime simulates it, so turn off or replace the code that uses it.';
  if (/^fs(?:\/|$)/.test(id)) return `Give it storage that uses machine.disk, or ${useNode}.`;
  if (/^_?(?:net|tls|dgram|dns|http)/.test(id))
    return `Give it a transport that uses machine.send, or ${useNode}.`;
  return `Instead, ${useNode.replace(' instead of callback()', '')}.`;
}

/** Returns the error that ends the run, because the program has used the export `name` of the module `id`. */
export function refusal({ loop }: Boot, id: string, name: string, kind: ExportClass | undefined): Error {
  return loop.refuse(`${name} of node:${id}`, adviceFor(id, kind));
}

/** Like `refusal`, for a global or one of its members. */
export function refusalOfGlobal({ loop }: Boot, name: string, kind: ExportClass | undefined): Error {
  return loop.refuse(name, adviceFor(['fetch', 'WebSocket'].includes(name) ? 'http' : '', kind));
}

/** Returns a function or class that looks like `real`. It calls `onUse`, and so do its methods. */
export function refusingFunction(
  name: string,
  real: unknown,
  onUse: (name: string, args: unknown[]) => unknown,
): Callable {
  const { length = 0, prototype } = Object(real) as { length?: number; prototype?: object };
  const stub = function (...args: unknown[]): unknown {
    return onUse(name, args);
  };
  Object.defineProperties(stub, { name: { value: name.replace(/.*\./, '') }, length: { value: length } });
  for (const [holder, model] of [
    [stub, real],
    [stub.prototype, prototype],
  ] as [object, unknown][])
    for (const [key, { value }] of Object.entries(Object.getOwnPropertyDescriptors(Object(model))))
      if (typeof value === 'function' && key !== 'constructor')
        Reflect.set(holder, key, (...args: unknown[]) => onUse(`${name}.${key}`, args));
  return stub;
}

/** Returns the stand-in for an export of any type. For a primitive, to read it is to use it. */
export function refusingValue(
  name: string,
  real: unknown,
  onUse: (name: string, args: unknown[]) => unknown,
): unknown {
  if (typeof real === 'function' || real === undefined) return refusingFunction(name, real, onUse);
  if (Object(real) !== real) return onUse(name, []);
  return new Proxy(
    {},
    { get: (_, key) => (typeof key === 'string' ? onUse(`${name}.${key}`, []) : undefined) },
  );
}
