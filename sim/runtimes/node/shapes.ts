/**
 * Gives a replacement the shape of the function that it replaces. Programs depend on that shape: they call
 * `new Buffer.allocUnsafeSlow(8)`, choose an overload by `length`, and mock a function through its
 * descriptor. contract.test.ts compares every shape with the real Node's.
 */
import { isAsyncFunction, isProxy } from 'node:util/types';

type AnyFunction = (this: unknown, ...args: unknown[]) => unknown;

// Programs may replace these.
const { apply, defineProperty, getOwnPropertyDescriptor, ownKeys } = Reflect;

/** The syntax of a function decides whether it is a constructor or async, so only a wrapper can change it. */
const wrappers = {
  constructor: (call: AnyFunction): AnyFunction =>
    function (...args) {
      return apply(call, this, args);
    },
  method: (call: AnyFunction): AnyFunction =>
    // oxlint-disable-next-line typescript/unbound-method -- It passes its caller's `this` on.
    ({
      method(...args: unknown[]) {
        return apply(call, this, args);
      },
    }).method,
  async: (call: AnyFunction): AnyFunction =>
    async function (...args) {
      return apply(call, this, args);
    },
};

const isFunction = (value: unknown): value is AnyFunction => typeof value === 'function';
const kindOf = (value: AnyFunction): keyof typeof wrappers =>
  Object.hasOwn(value, 'prototype') ? 'constructor' : isAsyncFunction(value) ? 'async' : 'method';

/** Reads what `shapeLike` needs. Every process shapes dozens of functions, so the result is cached. */
function readShape(original: AnyFunction) {
  const common: PropertyKey[] = ['name', 'length', 'prototype', 'arguments', 'caller'];
  return {
    kind: kindOf(original),
    name: original.name,
    length: original.length,
    statics: ownKeys(original).filter((key) => !common.includes(key)),
    hasMethods: ownKeys(Object(original.prototype)).length > 1,
  };
}

const shapes = new WeakMap<object, ReturnType<typeof readShape>>();

/**
 * Returns a function that does what `replacement` does, with the shape of `original`. That is `replacement`
 * itself with a new name and length, unless it needs a wrapper. So each original needs its own replacement.
 */
export function shapeLike(original: unknown, replacement: unknown): unknown {
  // A proxy has the shape of its target.
  if (!isFunction(original) || !isFunction(replacement) || replacement === original || isProxy(replacement))
    return replacement;
  const { kind, name, length, statics, hasMethods } = shapes.getOrInsertComputed(original, () =>
    readShape(original),
  );
  const shaped = kind === kindOf(replacement) ? replacement : wrappers[kind](replacement);
  if (shaped.name !== name) defineProperty(shaped, 'name', { value: name });
  if (shaped.length !== length) defineProperty(shaped, 'length', { value: length });
  for (const key of statics) {
    const own = getOwnPropertyDescriptor(replacement, key);
    const real = getOwnPropertyDescriptor(original, key) ?? {};
    if (own?.get !== undefined) defineProperty(shaped, key, own);
    else if (own !== undefined) defineLike(shaped, key, own.value, original);
    // Only plain data is copied. The original's functions and objects would lead to the real clock or disk.
    else if ('value' in real && (Object(real.value) !== real.value || Array.isArray(real.value)))
      defineProperty(shaped, key, real);
  }
  for (const key of hasMethods ? ownKeys(shaped.prototype) : []) {
    const method: unknown = getOwnPropertyDescriptor(shaped.prototype, key)?.value;
    if (key !== 'constructor' && isFunction(method))
      defineLike(shaped.prototype, key, method, original.prototype);
  }
  return shaped;
}

/** Defines `holder[key]` with the attributes of `model[key]`. A function also gets that member's shape. */
export function defineLike(holder: object, key: PropertyKey, replacement: unknown, model: object): void {
  // Reading a lazy property turns it into a data property, so it comes first.
  let value = shapeLike(Reflect.get(model, key), replacement);
  const descriptor = getOwnPropertyDescriptor(model, key) ?? { configurable: true, writable: true };
  if (descriptor.get === undefined) descriptor.value = value;
  else descriptor.get = () => value;
  if (descriptor.set !== undefined) descriptor.set = (next) => void (value = next);
  // Unlike `Reflect`'s original, this lets isolation.ts see the change.
  Object.defineProperty(holder, key, descriptor);
}
