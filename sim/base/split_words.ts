/**
 * Splits a pasted command at white space, except inside quotes. Those enclose a word, or the value after its
 * name: `SET a "b c"` has three words, and `--name='b c'` is one. Other quotes stay, as those of JSON must.
 */
export function splitWords(command: string): string[] {
  const words = command.matchAll(/([\w-]+=)?(?:"((?:\\.|[^"\\])*)"|'([^']*)')(?!\S)|\S+/g);
  return Array.from(words, ([word, name = '', double, single]) => {
    const value = double?.replaceAll(/\\(["\\])/g, '$1') ?? single;
    return value === undefined ? word : name + value;
  });
}
