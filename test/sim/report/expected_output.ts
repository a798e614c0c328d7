/**
 * Returns the lines of a document's sample output that `output` lacks. `...` matches any text within a line, and
 * the lines must occur in their order. Only the amount of white space is ignored.
 */
export function missingLines(expected: readonly string[], output: string): string[] {
  const collapsed = (line: string): string => line.replaceAll(/\s+/g, ' ').trim();
  const lines = output.split('\n').map(collapsed);
  let next = 0;
  return expected.filter((line) => {
    if (['', '...'].includes(line.trim())) return false;
    const pattern = new RegExp(
      `^${collapsed(line)
        .split('...')
        .map((part) => RegExp.escape(part))
        .join('.*')}$`,
    );
    const found = lines.findIndex((each, at) => at >= next && pattern.test(each));
    if (found >= 0) next = found + 1;
    return found < 0;
  });
}
