/** A map for a cache. When it is full, it forgets the half of its entries that were added first. */
export class BoundedMap<Key, Value> extends Map<Key, Value> {
  private readonly sizeMax: number;

  constructor(sizeMax: number) {
    super();
    this.sizeMax = sizeMax;
  }

  override set(key: Key, value: Value): this {
    if (this.size >= this.sizeMax && !this.has(key))
      for (const old of [...this.keys()].slice(0, Math.ceil(this.size / 2))) this.delete(old);
    return super.set(key, value);
  }

  // Map's own versions of these two do not call `set`.
  override getOrInsert(key: Key, value: Value): Value {
    return this.getOrInsertComputed(key, () => value);
  }

  override getOrInsertComputed(key: Key, create: (key: Key) => Value): Value {
    if (!this.has(key)) this.set(key, create(key));
    return this.get(key) as Value;
  }
}
