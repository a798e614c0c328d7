/** Converts values to strings and back, so that no object passes between a solution's realm and detcd's. */

/** A function that the other realm may call. */
export type Callable = (...args: unknown[]) => unknown;

/** One realm's end of the connection. */
export interface Codec {
  readonly encode: (values: readonly unknown[]) => string;
  readonly decode: (text: string) => unknown[];
  /** The functions that `encode` has replaced with their index in this list. */
  readonly exported: readonly Callable[];
}

/**
 * Creates a codec. The format is JSON, in which a list starts with the type of the value that it stands for:
 * `{ a: [1n] }` becomes `["object", "a", ["array", ["bigint", "1"]]]`. `importFunction` returns the stand-in
 * for a function of the other realm. Its `depth` is 0 unless the function is inside another value.
 *
 * The solution's realm evaluates the source of this function, so it must not use anything outside itself.
 */
export function createCodec(importFunction: (id: number, depth: number) => Callable): Codec {
  const exported: Callable[] = [];

  function pack(value: unknown): unknown {
    if (value === null || typeof value === 'string' || typeof value === 'boolean') return value;
    if (Number.isFinite(value)) return value;
    if (typeof value === 'function') return ['function', exported.push(value as Callable) - 1];
    if (typeof value === 'symbol') return ['symbol', value.description];
    if (typeof value !== 'object') return [typeof value, String(value as unknown)];
    if (Array.isArray(value)) return ['array', ...Array.from(value, pack)];
    if (value instanceof Uint8Array) return ['bytes', ...value];
    if (value instanceof Set) return ['set', ...Array.from(value, pack)];
    if (value instanceof Map) return ['map', ...Array.from(value, pack)];
    const fields: unknown[] = ['object'];
    for (const name of Object.keys(value)) fields.push(name, pack(Reflect.get(value, name)));
    const prototype = Object.getPrototypeOf(value) as object | null;
    if (prototype === null || prototype === Object.prototype) return fields;
    const json = (value as { toJSON?: () => unknown }).toJSON?.();
    return ['instance', prototype.constructor.name, fields, pack(json)];
  }

  function unpack(packed: unknown, depth: number): unknown {
    if (typeof packed !== 'object' || packed === null) return packed;
    const list = packed as unknown[];
    const items: unknown[] = [];
    for (let i = 1; i < list.length; i++) items.push(unpack(list[i], depth + 1));
    switch (list[0]) {
      case 'object':
        return objectOf(items);
      case 'array':
        return items;
      case 'function':
        return importFunction(Number(items[0]), depth);
      case 'symbol':
        return Symbol.for(String(items[0]));
      case 'number':
        return Number(items[0]);
      case 'bigint':
        return BigInt(String(items[0]));
      case 'bytes':
        return Uint8Array.from(items as number[]);
      case 'set':
        return new Set(items);
      case 'map':
        return new Map(items as [unknown, unknown][]);
      case 'instance': {
        // A message must not have an instance of a class, but a record may.
        const [name, fields, json] = items;
        return { __proto__: { constructor: { name }, toJSON: () => json ?? fields }, ...(fields as object) };
      }
      default:
        return undefined;
    }
  }

  function objectOf(namesAndValues: readonly unknown[]): object {
    let object: Record<string, unknown> = {};
    for (let i = 0; i < namesAndValues.length; i += 2) {
      const name = String(namesAndValues[i]);
      // An assignment to an inherited name, such as `__proto__`, may call a setter.
      if (name in object) object = { ...object, [name]: namesAndValues[i + 1] };
      else object[name] = namesAndValues[i + 1];
    }
    return object;
  }

  return {
    exported,
    encode: (values) => JSON.stringify(values.map(pack)),
    decode: (text) => (JSON.parse(text) as unknown[]).map((each) => unpack(each, 0)),
  };
}
