/** Whether the whole text matches a pattern in which `*` stands for any text. */
export function matchesWildcards(pattern: string, text: string | undefined): boolean {
  const escapedParts = pattern.split('*').map((part) => RegExp.escape(part));
  return text !== undefined && new RegExp(`^${escapedParts.join('.*')}$`, 's').test(text);
}
