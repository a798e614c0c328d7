/** Splits a command at spaces, except inside quotes: `SET a "b c"` has three words. */
export function splitWords(command: string): string[] {
  const words = command.matchAll(/"((?:\\.|[^"\\])*)"|'([^']*)'|\S+/g);
  return Array.from(
    words,
    ([word, double, single]) => double?.replaceAll(/\\(["\\])/g, '$1') ?? single ?? word,
  );
}
