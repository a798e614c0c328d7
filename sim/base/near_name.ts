/** Suggestions for misspelt names. */

/** Returns "Did you mean X?" if one of `names` is close to `given`, and `otherwise` if none is. */
export function hintFor(given: string, names: readonly string[], otherwise: string): string {
  const near = nearName(given, names);
  return near === undefined ? otherwise : `Did you mean ${near}?`;
}

/**
 * Returns the name closest to `given`: one that starts with it, else one that contains it, else one within a
 * small edit distance. Returns undefined if no name is close.
 */
export function nearName(given: string, names: readonly string[]): string | undefined {
  if (given === '') return undefined;
  const completions = names.filter((name) => name.startsWith(given));
  const within =
    completions.find((name) => name.length === given.length + 1) ??
    completions[0] ??
    names.find((name) => name.includes(given));
  if (within !== undefined) return within;
  const most = Math.min(3, Math.floor(given.length / 3));
  const near = names.map((name) => ({ name, changes: editDistance(given, name) }));
  return near.filter(({ changes }) => changes <= most).sort((a, b) => a.changes - b.changes)[0]?.name;
}

/**
 * The optimal string alignment distance: insertions, deletions, substitutions and adjacent transpositions.
 */
export function editDistance(a: string, b: string): number {
  let [beforeLast, last]: [number[], number[]] = [[], Array.from({ length: b.length + 1 }, (_, j) => j)];
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const isSame = a[i - 1] === b[j - 1];
      const at = (from: readonly number[], column: number): number => from[column] as number;
      let fewest = Math.min(at(last, j) + 1, at(row, j - 1) + 1, at(last, j - 1) + (isSame ? 0 : 1));
      const isExchange = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      if (isExchange) fewest = Math.min(fewest, at(beforeLast, j - 2) + 1);
      row.push(fewest);
    }
    [beforeLast, last] = [last, row];
  }
  return last[b.length] as number;
}
