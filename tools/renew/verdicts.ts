// Keeps a renewal from changing a verdict. A pinned record or a quoted output may get new numbers and new wording, but
// it must still pass or fail, and name the same checks.

const verdictPattern = new RegExp(
  [
    /\b(?:PASSED|FAILED|INCONCLUSIVE|SHRUNK|VIOLATION|SimTestError)\b/,
    /^exit code \d+|^=> \w+/,
    /"(?:passed|violation|verdict|status)": ?[\w"/-]+/,
    // The id of a check, as the reports print it.
    /(?<=[([])[a-z]+\/[a-z-]+(?=[)\],])/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'gm',
);

/**
 * Returns the first verdict of `before` that `after` lacks, or null. The verdicts must keep their order, and
 * new ones may come between them.
 */
export function lostVerdict(before: string, after: string) {
  const verdicts: string[] = after.match(verdictPattern) ?? [];
  let next = 0;
  for (const verdict of before.match(verdictPattern) ?? []) {
    next = verdicts.indexOf(verdict, next) + 1;
    if (next === 0) return verdict;
  }
  return null;
}
