import * as sortedBTree from 'sorted-btree';
import type BTreeType from 'sorted-btree';
import { compareStrings } from './bytes.ts';

// sorted-btree is a CommonJS package. Its class is at `default.default` in Node, but at `default` in
// bundlers.
type Constructor = new <K, V>(entries: undefined, compare: (a: K, b: K) => number) => BTreeType.default<K, V>;
const namespace = sortedBTree as unknown as { default: Constructor | { default: Constructor } };
const BTree = typeof namespace.default === 'function' ? namespace.default : namespace.default.default;

/**
 * A map that iterates in the byte order of its keys, regardless of insertion order. State kept in it
 * therefore hashes and replays deterministically.
 */
export class SortedMap<Key extends string, Value> {
  private readonly tree = new BTree<Key, Value>(undefined, compareStrings);

  /** The number of entries. */
  get size(): number {
    return this.tree.size;
  }

  /** Returns the key's value, or undefined if the key is absent. */
  get(key: Key): Value | undefined {
    return this.tree.get(key);
  }

  /** Adds an entry, or replaces the key's value. */
  set(key: Key, value: Value): void {
    this.tree.set(key, value);
  }

  /** Removes an entry. Returns false if the key was absent. */
  delete(key: Key): boolean {
    return this.tree.delete(key);
  }

  /** The pair with the highest key that is not above `key`. */
  floor(key: Key): readonly [Key, Value] | undefined {
    return this.tree.getPairOrNextLower(key);
  }

  /** The pair with the lowest key that is not below `key`. */
  ceiling(key: Key): readonly [Key, Value] | undefined {
    return this.tree.getPairOrNextHigher(key);
  }

  /**
   * Visits keys in [low, high), ascending; `high` undefined means no end. The visitor returns false to stop,
   * and must not change the map.
   */
  visit(low: Key, high: Key | undefined, visitor: (value: Value, key: Key) => boolean): void {
    const end = high ?? this.tree.maxKey();
    if (end === undefined) return;
    this.tree.forRange(low, end, high === undefined, (key, value) =>
      visitor(value as Value, key) ? undefined : stop,
    );
  }
}

const stop = { break: 0 };
