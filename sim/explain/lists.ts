/** Ordering and deduplication of lists. */

/**
 * Returns the items with those that meet the first condition first. Each further condition breaks the ties
 * that remain, and then the original order does. `sortByPreference([1, 2, 3, 4], isEven)` is `[2, 4, 1, 3]`.
 */
export function sortByPreference<Item>(
  items: readonly Item[],
  ...conditions: ((item: Item) => boolean)[]
): Item[] {
  return items.toSorted((a, b) => {
    const deciding = conditions.find((condition) => condition(a) !== condition(b));
    if (deciding === undefined) return 0;
    return deciding(a) ? -1 : 1;
  });
}

/** Returns the last item with each key, in the order in which the keys first appear. */
export function lastOfEach<Item>(items: readonly Item[], keyOf: (item: Item) => unknown): Item[] {
  return [...new Map(items.map((item) => [keyOf(item), item])).values()];
}
