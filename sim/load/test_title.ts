/** The names of the tests and suites that `.each` declares for the rows of a table. */
import { format, inspect } from 'node:util';

/** Matches `%%`, and each placeholder of a name. */
export const placeholder = /%[sdifjo#$%]|\$\w+(?:\.\w+)*/g;

/** Returns the arguments for a row: the items of an array, or else the row itself. */
export const argumentsOfRow = (row: unknown): readonly unknown[] => (Array.isArray(row) ? row : [row]);

/**
 * Fills in a name's placeholders. `%s`, `%d`, `%i`, `%f`, `%j` and `%o` each take the next argument. `%#` is
 * the row's index, and `%$` its number. `$a.b` is a field of the first argument, which vitest puts in quotes
 * if it is a string.
 */
export function formatTitle(
  template: string,
  args: readonly unknown[],
  index: number,
  { quotesStrings = false } = {},
): string {
  const unused = [...args];
  return template.replaceAll(placeholder, (text) => {
    if (text === '%%') return '%';
    if (text === '%#') return String(index);
    if (text === '%$') return String(index + 1);
    if (text.startsWith('%')) return unused.length === 0 ? text : format(text, unused.shift());
    const value = text
      .slice(1)
      .split('.')
      .reduce((outer, key) => Reflect.get(Object(outer), key), args[0]);
    if (value === undefined) return text;
    return typeof value === 'string' && !quotesStrings ? value : inspect(value, { breakLength: Infinity });
  });
}
