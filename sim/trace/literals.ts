/**
 * Reads values back from logs, in JSON or as `util.inspect` prints them. No JSON5 parser accepts the latter:
 *
 *     Invoice { id: 7n, at: 2024-01-01T00:00:00.000Z, note: `it's "paid"`, lines: [Array] }
 *
 * Class names are dropped. What JSON cannot express, such as a date or a bigint, becomes a string. So does a
 * number that a double would round, such as a 64-bit id.
 */

const quoted = /\s*("(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|`(?:[^`\\\n]|\\.)*`)/y;
const className = String.raw`(?:(?:[A-Z][\w$]*(?:\(\d+\))?|\[Object: null prototype\]) )?`;
const objectStart = new RegExp(String.raw`\s*${className}\{`, 'y');
const arrayStart = new RegExp(String.raw`\s*${className}\[`, 'y');
/** A Map or a Set without nested braces, or a placeholder such as `[Object]` or `[Function: run]`. */
const opaque = /\s*((?:Map|Set)\(\d+\) \{[^{}]*\}|\[[A-Z][^\]\n]*\])/y;
const bareKey = /\s*([\w$]+)/y;
const bareValue = /\s*([^\s,{}[\]][^,{}[\]\n]*)/y;
const [colon, comma, objectEnd, arrayEnd] = [/\s*:/y, /\s*,/y, /\s*\}/y, /\s*\]/y];
const constants = new Map<string, unknown>(
  Object.entries({ true: true, false: false, null: null, undefined }),
);
const escapes: Readonly<Record<string, string>> = { b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' };
/** A double holds any 15 digits, unless the exponent is out of its range. */
const mayRound = /[\d.]{16}|\de[+-]?\d{3}/i;
const depthMax = 64;
const invalid = Symbol('invalid');

/** Parses the value at the start of `text` and ignores what follows. Returns undefined if there is none. */
export function parseLiteral(text: string, parseJson = parseExactJson): unknown {
  try {
    return parseJson(text);
  } catch {
    return parseInspected(text);
  }
}

/** Like `JSON.parse`, but a number that it would round becomes a string. Throws SyntaxError. */
export function parseExactJson(text: string): unknown {
  if (!mayRound.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_, value: unknown, { source = '' }: { readonly source?: string } = {}) =>
    typeof value === 'number' && !fitsDouble(source) ? source : value,
  );
}

/** Like `JSON.stringify`, but a bigint becomes a string. */
export function toExactJson(data: unknown): string {
  try {
    return JSON.stringify(data);
  } catch {
    // A replacer is slow, and few values need it.
    return JSON.stringify(data, (_, value: unknown) => (typeof value === 'bigint' ? String(value) : value));
  }
}

/** No integer beyond 2^53 counts as fitting, so that neighbouring ids have the same type. */
function fitsDouble(numeral: string): boolean {
  if (!mayRound.test(numeral)) return true;
  if (/^-?\d+$/.test(numeral)) return Number.isSafeInteger(Number(numeral));
  const digitsOf = (text: string) => /[1-9](?:\d*[1-9])?/.exec(text.replaceAll(/e.*|\D/gi, ''))?.[0];
  return digitsOf(String(Number(numeral))) === digitsOf(numeral);
}

function parseInspected(text: string): unknown {
  let at = 0;

  function take(pattern: RegExp): string | undefined {
    pattern.lastIndex = at;
    const match = pattern.exec(text);
    if (match === null) return undefined;
    at = pattern.lastIndex;
    return match[1] ?? match[0];
  }

  function list<Item>(end: RegExp, item: () => Item | typeof invalid): Item[] | typeof invalid {
    const items: Item[] = [];
    while (take(end) === undefined) {
      const next = items.length > 0 && take(comma) === undefined ? invalid : item();
      if (next === invalid) return invalid;
      items.push(next);
    }
    return items;
  }

  function entry(depth: number): readonly [string, unknown] | typeof invalid {
    const name = take(quoted);
    const key = name === undefined ? take(bareKey) : unquote(name);
    if (key === undefined || take(colon) === undefined) return invalid;
    const parsed = value(depth);
    return parsed === invalid ? invalid : [key, parsed];
  }

  function value(depth: number): unknown {
    if (depth > depthMax) return invalid;
    const string = take(quoted);
    if (string !== undefined) return unquote(string);
    const start = at;
    const placeholder = take(opaque);
    if (placeholder === '[Object: null prototype]') at = start;
    else if (placeholder !== undefined) return placeholder;
    if (take(objectStart) !== undefined) {
      const entries = list(objectEnd, () => entry(depth + 1));
      return entries === invalid ? invalid : Object.fromEntries(entries);
    }
    if (take(arrayStart) !== undefined) return list(arrayEnd, () => value(depth + 1));
    const word = take(bareValue)?.trimEnd();
    return word === undefined ? invalid : scalarOf(word);
  }

  const parsed = value(0);
  return parsed === invalid ? undefined : parsed;
}

function scalarOf(word: string): unknown {
  if (constants.has(word)) return constants.get(word);
  if (/^-?\d+n$/.test(word)) return word.slice(0, -1);
  return /^-?\d+(?:\.\d+)?(?:e[+-]?\d+)?$/i.test(word) && fitsDouble(word) ? Number(word) : word;
}

function unquote(literal: string): string {
  return literal
    .slice(1, -1)
    .replaceAll(/\\(u[\da-fA-F]{4}|x[\da-fA-F]{2}|.)/g, (_, code: string) =>
      code.length > 1 ? String.fromCharCode(Number.parseInt(code.slice(1), 16)) : (escapes[code] ?? code),
    );
}
