/** Makes the data that properties read immutable, so that one property cannot repair what another checks. */
import { UsageError } from '../../base/usage_error.ts';

/**
 * Returns replacements for methods that change their object. A frozen array would throw a TypeError, but only
 * for some contents, and so perhaps only in a run with faults, where that counts as a violation.
 */
function refusing(methods: readonly string[], copy: string): PropertyDescriptorMap {
  const refuse = (method: string) => (): never => {
    throw new UsageError(
      `a property calls ${method}() on recorded data, which is immutable. Copy it first, as in ${copy}.${method}(...).`,
    );
  };
  return Object.fromEntries(methods.map((method) => [method, { value: refuse(method) }]));
}

const inPlace = ['sort', 'reverse', 'fill', 'copyWithin'];
const ofArray = refusing([...inPlace, 'push', 'pop', 'shift', 'unshift', 'splice'], '[...list]');
const ofBytes = refusing([...inPlace, 'set'], 'Uint8Array.from(bytes)');
const ofMap = refusing(['set', 'delete', 'clear'], 'new Map(map)');
const ofSet = refusing(['add', 'delete', 'clear'], 'new Set(set)');

/** Returns a deep, frozen copy of data without cycles. JavaScript cannot freeze the elements of bytes. */
export function frozenCopy<Data>(data: Data): Data {
  if (typeof data !== 'object' || data === null) return data;
  if (data instanceof Uint8Array) {
    // A Buffer's own `slice` would share the memory.
    const bytes = Uint8Array.prototype.slice.call(data);
    return Object.defineProperties(bytes, ofBytes) as Data;
  }
  return Object.freeze(copyWithFrozenParts(data)) as Data;
}

function copyWithFrozenParts(data: object): object {
  if (Array.isArray(data)) return Object.defineProperties(data.map(frozenCopy), ofArray);
  if (data instanceof Set) return Object.defineProperties(new Set([...data].map(frozenCopy)), ofSet);
  if (data instanceof Map) return Object.defineProperties(new Map([...data].map(frozenCopy)), ofMap);
  const copy: object = Object.setPrototypeOf({ ...data }, Object.getPrototypeOf(data));
  for (const name of Object.getOwnPropertyNames(data)) {
    const value: unknown = Reflect.get(data, name);
    // The spread has left out a field that is not enumerable, and this adds it as such.
    if (typeof value === 'object' || !Object.hasOwn(copy, name))
      Object.defineProperty(copy, name, { value: frozenCopy(value) });
  }
  return copy;
}
