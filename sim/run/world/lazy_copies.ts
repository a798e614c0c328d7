/**
 * Copies of a long list for a property that runs after every event. Such a property often needs only the
 * length or the last items, and to copy the whole list each time would take quadratic time. So it gets a
 * proxy that behaves like its own array, and makes the copy when it is used in any other way.
 */

/** Returns a new array with a range of a list, as that was at a fixed time. */
type Slicer<Item> = (from: number, to: number) => Item[];

/** A shorter list is copied faster than a proxy is used. */
export const lazyLengthMin = 1000;
const itemReadsMax = 64;
/** A proxy slows down a loop over all items. So this many plain copies follow one that was needed. */
const plainCopiesAfterUse = 30;

/** The copies of one list. */
export class LazyCopies<Item> {
  private plainCopiesLeft = 0;

  /** Returns a copy of the list that `slice` reads, which has this length. */
  create(length: number, slice: Slicer<Item>): Item[] {
    if (length < lazyLengthMin || this.plainCopiesLeft-- > 0) return slice(0, length);
    let copy: Item[] | undefined;
    let itemReads = 0;
    const whole = (): Item[] => {
      if (copy === undefined) this.plainCopiesLeft = plainCopiesAfterUse;
      return (copy ??= slice(0, length));
    };
    const itemAt = (index: number): Item | undefined =>
      index >= 0 && index < length ? slice(index, index + 1)[0] : undefined;
    const clamp = (index: number): number =>
      Math.min(length, Math.max(0, index < 0 ? length + index : index));
    const callMethod = (name: PropertyKey, args: number[]): unknown => {
      const [first = 0, second = length] = args;
      if (copy === undefined && args.every(Number.isInteger)) {
        if (name === 'at') return itemAt(first < 0 ? length + first : first);
        if (name === 'slice') return slice(clamp(first), clamp(second));
      }
      return Reflect.apply(Reflect.get(whole(), name), whole(), args);
    };
    // Node prints the target of a proxy, unless that has this method.
    const target = Object.defineProperty([], Symbol.for('nodejs.util.inspect.custom'), {
      value: whole,
      configurable: true,
    }) as Item[];
    return new Proxy(target, {
      get(_, name) {
        if (name === 'length') return copy?.length ?? length;
        if (name === 'constructor') return Array;
        if (typeof Reflect.get(Array.prototype, name) === 'function')
          return (...args: number[]) => callMethod(name, args);
        const isIndex = typeof name === 'string' && /^(?:0|[1-9]\d*)$/.test(name);
        if (copy === undefined && isIndex && itemReads++ < itemReadsMax) return itemAt(Number(name));
        return Reflect.get(whole(), name);
      },
      set: (_, name, value) => Reflect.set(whole(), name, value),
      has: (_, name) => Reflect.has(whole(), name),
      ownKeys: () => Reflect.ownKeys(whole()),
      getOwnPropertyDescriptor: (_, name) => Reflect.getOwnPropertyDescriptor(whole(), name),
      defineProperty: (_, name, field) => Reflect.defineProperty(whole(), name, field),
      deleteProperty: (_, name) => Reflect.deleteProperty(whole(), name),
      // A proxy that cannot be extended must agree with its target.
      preventExtensions: () => Reflect.preventExtensions((copy = Object.assign(target, whole()))),
    });
  }
}
