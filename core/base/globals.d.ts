/** More exact declarations than the compiler's own. tsconfig.base.json adds them to every project. */
interface MapConstructor {
  /** No group is empty. */
  groupBy<Key, Item>(
    items: Iterable<Item>,
    keyOf: (item: Item, index: number) => Key,
  ): Map<Key, [Item, ...Item[]]>;
}
