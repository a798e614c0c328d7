/** Delta debugging (Zeller and Hildebrandt 2002), which every checker uses to reduce a counterexample. */

/**
 * Removes items for as long as `fails` stays true: first all of them, then ever smaller chunks, then single
 * ones. Earlier items are removed first. Unless `hasBudget` ends the search, no single item of the result can
 * be removed.
 */
export function minimize<Item>(
  items: readonly Item[],
  fails: (kept: readonly Item[]) => boolean,
  hasBudget: () => boolean,
): Item[] {
  let kept = [...items];
  for (let chunk = kept.length; chunk > 0 && hasBudget();) {
    let hasDropped = false;
    for (let at = 0; at < kept.length && hasBudget();) {
      const rest = kept.toSpliced(at, chunk);
      if (fails(rest)) {
        kept = rest;
        hasDropped = true;
      } else {
        at += chunk;
      }
    }
    if (chunk > 1) chunk = Math.min(chunk >> 1, Math.max(1, kept.length >> 1));
    else if (!hasDropped) break;
  }
  return kept;
}
