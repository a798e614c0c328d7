/** Splits a program's command line into flags and operands. */

/** A flag. `words` is its text: `['-r', 'x']` or `['--require=x']`. */
export interface Flag {
  readonly name: string;
  readonly value: string | undefined;
  readonly words: readonly string[];
}

/** Splits off the flags before the first operand or `--`. Those in `valueFlags` take a value. */
export function splitFlags(
  words: readonly string[],
  valueFlags: readonly string[],
): { flags: Flag[]; rest: string[] } {
  const flags: Flag[] = [];
  const rest = [...words];
  while (rest[0]?.startsWith('-') === true) {
    const word = rest.shift() as string;
    if (word === '--') break;
    const [, name = word, value] = /^([^=]+)=(.*)$/s.exec(word) ?? [];
    const next = value === undefined && valueFlags.includes(name) ? rest.splice(0, 1) : [];
    flags.push({ name, value: value ?? next[0], words: [word, ...next] });
  }
  return { flags, rest };
}

/** Returns the values of the flags that have one of these names, in order. */
export function valuesOf(flags: readonly Flag[], ...names: readonly string[]): string[] {
  return flags.flatMap(({ name, value }) => (names.includes(name) ? (value ?? []) : []));
}

export function hasFlag(flags: readonly Flag[], ...names: readonly string[]): boolean {
  return flags.some(({ name }) => names.includes(name));
}
