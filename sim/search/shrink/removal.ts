/**
 * Searches for a small subset of a list. `removeChunks` and `removePairs` propose subsets to keep. Their
 * callback tries these in order, and returns the accepted one's position and the items from which to
 * continue.
 */

/** The position of the first accepted candidate, and the items that remain. */
export interface AcceptedRemoval<Item> {
  readonly position: number;
  readonly remaining: readonly Item[];
}

/** Tries the candidate lists in order until one reproduces the violation. Returns null if none does. */
export type TrySubsets<Item> = (subsets: Iterable<readonly Item[]>) => AcceptedRemoval<Item> | null;

/**
 * Delta debugging by removal (Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing Input"). It
 * tries to remove all items, then halves, then smaller chunks, until no single item can go. Returns the rest.
 * `trySubsets` returns null if each subset that it is given loses the violation.
 */
export function removeChunks<Item>(
  items: readonly Item[],
  trySubsets: TrySubsets<Item>,
  firstSize = Math.ceil(items.length / 2),
): readonly Item[] {
  const noItems: Item[] = [];
  if (items.length === 0 || trySubsets([noItems]) !== null) return noItems;
  let remaining = items;
  for (let size = firstSize; size > 1; size = Math.ceil(size / 2))
    remaining = removeChunksOfSize(remaining, size, trySubsets);
  // The removal of one item can make another one unnecessary.
  for (;;) {
    const before = remaining;
    remaining = removeChunksOfSize(remaining, 1, trySubsets);
    const removedNothing = remaining === before;
    if (removedNothing) return remaining;
  }
}

/**
 * Tries to remove each chunk of `size` items once. It works backwards, because later items depend on earlier
 * ones. Returns the remaining items, or `items` itself if no chunk can go.
 *
 * `trySubsets` stops at the first subset that keeps the violation, and returns its position and the items
 * that remain. It returns null if no subset does.
 */
function removeChunksOfSize<Item>(
  items: readonly Item[],
  size: number,
  trySubsets: TrySubsets<Item>,
): readonly Item[] {
  let remaining = items;
  // The items before this index have not been tried yet.
  let untriedEnd = items.length;
  while (untriedEnd > 0) {
    // Skip a chunk that is the whole list, because the caller has already tried the empty list.
    const chunks = chunksBefore(untriedEnd, size).filter(({ length }) => length < remaining.length);
    const accepted = trySubsets(chunks.map(({ start, length }) => remaining.toSpliced(start, length)));
    if (accepted === null) break;
    remaining = accepted.remaining;
    // Continue before the removed chunk. The attempt may have dropped other items too.
    const removed = chunks[accepted.position] as Chunk;
    untriedEnd = Math.min(removed.start, remaining.length);
  }
  return remaining;
}

type Chunk = { start: number; length: number };

/** Divides the indexes below `count` into chunks, last first. For 5 and a size of 2: 3-4, 1-2 and 0. */
function chunksBefore(count: number, size: number): Chunk[] {
  const chunks = [];
  for (let end = count; end > 0; end -= size)
    chunks.push({ start: Math.max(0, end - size), length: Math.min(size, end) });
  return chunks;
}

/**
 * Removes pairs of items that cannot be removed singly, such as a crash and its restart, and returns the
 * rest. `trySubsets` accepts the first subset that keeps the violation, or returns null.
 */
export function removePairs<Item>(items: readonly Item[], trySubsets: TrySubsets<Item>): readonly Item[] {
  let remaining = items;
  for (let first = remaining.length - 2; first >= 0; first--) {
    // Pair the item with each later one, starting from the end.
    const partners = [...remaining.keys()].slice(first + 1).reverse();
    const accepted = trySubsets(
      partners.map((second) => remaining.filter((_, i) => i !== first && i !== second)),
    );
    if (accepted !== null) remaining = accepted.remaining;
  }
  return remaining;
}

/** Maps on demand, so that the candidates after an accepted one are never built. */
export function* mapLazily<From, To>(
  items: Iterable<From>,
  map: (item: From) => To,
): Generator<To, void, undefined> {
  for (const item of items) yield map(item);
}

/**
 * Binary search for the smallest value in [low, high] that satisfies `holds`. Assumes that `holds` is
 * monotonic and true for `high`.
 */
export function bisect(low: number, high: number, holds: (value: number) => boolean): number {
  let good = high;
  let bad = low - 1;
  while (good - bad > 1) {
    const middle = Math.floor((good + bad) / 2);
    if (holds(middle)) good = middle;
    else bad = middle;
  }
  return good;
}
