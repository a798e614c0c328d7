/**
 * Reads EDN, Clojure's data, in all the forms in which histories come: a value behind the other or all in one vector or list, with comments, `#_`
 * before what does not count, records with their tag, sets. JSON is read as EDN whose colons are white space, so that both keep to the same
 * bounds, and whatever reads one reads the other.
 */
import { compareStrings } from '../../../core/base/bytes.ts';
import { nestingMax } from '../../../core/limits.ts';
import { endOfString } from '../../../sim/trace/outside.ts';
import { excerpt, HistoryFormatError } from './file_reading.ts';

/** Keywords with their colon, symbols and integers that no double holds are strings; texts are objects; lists, vectors and sets are arrays. */
export type Edn =
  null | boolean | number | string | { readonly text: string } | readonly Edn[] | ReadonlyMap<string, Edn>;

/** As it stood in the file, more or less. */
export function asWritten(value: Edn): string {
  if (value === null) return 'nil';
  if (typeof value !== 'object') return String(value);
  if ('text' in value) return JSON.stringify(value.text);
  if (value instanceof Map)
    return `{${[...(value as ReadonlyMap<string, Edn>)].map(([key, each]) => `${key} ${asWritten(each)}`).join(', ')}}`;
  return `[${(value as readonly Edn[]).map(asWritten).join(' ')}]`;
}

/** The arrays that were written as sets. */
const sets = new WeakSet<object>();

/** Where a text is expected: its letters. */
export function textOf(value: Edn): string {
  return value !== null && typeof value === 'object' && 'text' in value ? value.text : identityOf(value);
}

/** The same for equal values and for no others: maps and sets have no order, "1" is not 1, and ":a" not :a. */
export function identityOf(value: Edn): string {
  if (value === null || typeof value !== 'object') return String(value);
  if ('text' in value) return JSON.stringify(value.text);
  if (value instanceof Map) {
    const pairs = [...(value as ReadonlyMap<string, Edn>)].map(([key, each]) => `${key} ${identityOf(each)}`);
    return `{${pairs.sort(compareStrings).join(', ')}}`;
  }
  const parts = (value as readonly Edn[]).map(identityOf);
  return sets.has(value) ? `#{${parts.sort(compareStrings).join(' ')}}` : `[${parts.join(' ')}]`;
}

export function isSet(value: Edn): boolean {
  return Array.isArray(value) && sets.has(value);
}

export function isVector(value: Edn | undefined): value is readonly Edn[] {
  return Array.isArray(value) && !sets.has(value);
}

/** Reads one value. Throws HistoryFormatError. */
export function parseEdn(line: number, text: string): Edn {
  const reader = new EdnReader(line, text, 'the end of the line');
  const value = reader.value();
  reader.end();
  return value;
}

/** Reads the value that a line begins with. What follows behind white space need not be EDN. */
export function parseEdnStart(line: number, text: string): { readonly value: Edn; readonly rest: string } {
  const reader = new EdnReader(line, text, 'the end of the line');
  const value = reader.value();
  const rest = reader.rest();
  if (/^\S/.test(rest)) reader.end();
  return { value, rest: rest.trim() };
}

/** Calls back with every value of a file and the line in which it begins; those of one vector or list that holds them all. */
export function visitEdn(text: string, visitor: (value: Edn, line: number) => void, isJson = false): void {
  const reader = new EdnReader(1, text, 'the end of the file', isJson);
  const isInOne = reader.open();
  while (!reader.isAtEnd()) {
    if (isInOne && reader.close()) return reader.end();
    const { line } = reader;
    visitor(reader.value(), line);
  }
  if (isInOne) reader.fail('the end of the vector');
}

/** What a file holds if it begins with a map, be it in a list of all and behind comments: EDN, JSON or something else. */
export function mapsIn(text: string): 'EDN' | 'JSON' | null {
  try {
    const reader = new EdnReader(1, text, 'the end of the file');
    reader.open();
    const first = /^(?:#[\w.-]+\s*)?\{\s*([:"])/.exec(reader.upcoming())?.[1];
    return first === undefined ? null : first === ':' ? 'EDN' : 'JSON';
  } catch (error) {
    // What `#_` leaves out has to be whole, too.
    if (error instanceof HistoryFormatError) return null;
    throw error;
  }
}

/** A character may be a bracket: `\(`. */
const word = /\\\S[^\s,()[\]{}";]*|[^\s,()[\]{}";]+/y;
const tag = /#[\w./:$-]*/y;
/** White space and commas, or a comment. */
const space = /[\s,]+|;[^\n]*/y;
const jsonSpace = /[\s,:]+/y;

/**
 * A list as it was last read, without its brackets, and where each of its items ends. Histories of lists show the same beginning over and over:
 * it is compared, which costs next to nothing, and not read again.
 */
interface GrownList {
  text: string;
  readonly ends: number[];
  readonly items: number[];
  /** As it was last handed out. */
  shown: readonly number[];
}

const codeOf = (character: string): number => character.charCodeAt(0);
const [blank, comma, colon, quote, hash, semicolon, newline] = Array.from(' ,:"#;\n', codeOf);
const [openSquare, closeSquare, openRound, closeRound, openCurly, closeCurly] = Array.from('[](){}', codeOf);

function isWordEnd(code: number): boolean {
  return code === blank || code === comma || code === closeSquare || code === closeCurly || code === newline;
}

/** Of a-z, the hyphen and the digits: what most keywords are made of. */
function isPlain(code: number): boolean {
  return (code >= 97 && code <= 122) || code === 45 || isDigit(code);
}

/** Words that are kept, so that the same few are not cut out of the text a million times. */
const wordsKept = 256;

function isDigit(code: number): boolean {
  return code >= 48 && code <= 57;
}

/** The place of a number in a sorted list, or -1. */
function placeOf(sorted: readonly number[], wanted: number): number {
  let [low, high] = [0, sorted.length - 1];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((sorted[middle] as number) < wanted) low = middle + 1;
    else high = middle;
  }
  return sorted[low] === wanted ? low : -1;
}

function firstOf(list: GrownList, count: number): readonly number[] {
  if (list.shown.length !== count) list.shown = list.items.slice(0, count);
  return list.shown;
}

const keptWords = Array.from({ length: wordsKept }, () => '');

class EdnReader {
  /** Of the next value, once what is before it has been passed over. */
  line: number;
  private readonly text: string;
  private readonly endOfText: string;
  private readonly isJson: boolean;
  private at = 0;
  private depth = 0;
  /** By what stands before them, as a key does in `[:r 5 [1 2 3]]`. */
  private grown: Map<Edn, GrownList> | null = null;

  constructor(line: number, text: string, endOfText: string, isJson = false) {
    this.line = line;
    this.text = text;
    this.endOfText = endOfText;
    this.isJson = isJson;
  }

  fail(expected: string): never {
    const rest = this.text.slice(this.at, this.at + 200);
    throw new HistoryFormatError(this.line, expected, rest === '' ? this.endOfText : excerpt(rest));
  }

  /** The code of the next character that counts; -1 at the end. */
  private skip(): number {
    const { text, isJson } = this;
    for (; this.at < text.length; this.at++) {
      const next = text.charCodeAt(this.at);
      if (next === newline) this.line++;
      else if (next !== blank && next !== comma && !(isJson && next === colon))
        return next > 32 && next < 127 && next !== hash && next !== semicolon ? next : this.skipAll();
    }
    return -1;
  }

  private skipAll(): number {
    for (;;) {
      const skipped = this.match(this.isJson ? jsonSpace : space);
      if (skipped !== null) {
        for (let at = skipped.indexOf('\n'); at >= 0; at = skipped.indexOf('\n', at + 1)) this.line++;
        continue;
      }
      if (!this.text.startsWith('#_', this.at))
        return this.at < this.text.length ? this.text.charCodeAt(this.at) : -1;
      // What follows does not count.
      this.at += 2;
      if (++this.depth > nestingMax) this.fail(`at most ${nestingMax} levels`);
      this.value();
      this.depth--;
    }
  }

  private match(pattern: RegExp): string | null {
    pattern.lastIndex = this.at;
    const found = pattern.exec(this.text)?.[0] ?? null;
    this.at += found?.length ?? 0;
    return found;
  }

  /** The next characters, for a look ahead. */
  upcoming(): string {
    this.skip();
    return this.text.slice(this.at, this.at + 200);
  }

  rest(): string {
    return this.text.slice(this.at);
  }

  isAtEnd(): boolean {
    return this.skip() < 0;
  }

  end(): void {
    if (!this.isAtEnd()) this.fail(this.endOfText);
  }

  /** Enters a vector or list. */
  open(): boolean {
    const isOpen = [openSquare, openRound].includes(this.skip());
    if (isOpen) this.at++;
    return isOpen;
  }

  close(): boolean {
    const isClosed = [closeSquare, closeRound].includes(this.skip());
    if (isClosed) this.at++;
    return isClosed;
  }

  value(): Edn {
    const next = this.skip();
    if (next === quote) return this.string();
    if (next !== openSquare && next !== openCurly && next !== openRound && next !== hash) return this.atom();
    if (++this.depth > nestingMax) this.fail(`at most ${nestingMax} levels`);
    const value = this.nested(next);
    this.depth--;
    return value;
  }

  private nested(next: number): Edn {
    if (next === hash) return this.tagged();
    return next === openCurly ? this.map() : this.items(next === openSquare ? ']' : ')');
  }

  /** Whether another item comes; if not, the closing bracket is passed. */
  private hasMore(end: string): boolean {
    const next = this.skip();
    if (next < 0) this.fail(`"${end}"`);
    if (next !== codeOf(end)) return true;
    this.at++;
    return false;
  }

  private items(end: string): Edn[] {
    const { text } = this;
    this.at++;
    const items: Edn[] = [];
    while (this.hasMore(end)) {
      const isList =
        items.length === 2 &&
        text.charCodeAt(this.at) === openSquare &&
        isDigit(text.charCodeAt(this.at + 1));
      items.push((isList ? this.grownList(items[1] as Edn) : null) ?? this.value());
    }
    // An array that has grown keeps room for 17; most have three.
    return items.slice();
  }

  /** A vector of integers that goes on from, or is the beginning of, the last one of this name. Null: it is something else. */
  private grownList(key: Edn): readonly Edn[] | null {
    if (Array.isArray(key)) return null;
    const name = typeof key === 'object' ? identityOf(key) : key;
    const grown = (this.grown ??= new Map<Edn, GrownList>());
    let known = grown.get(name);
    if (known === undefined) grown.set(name, (known = { text: '', ends: [], items: [], shown: [] }));
    const { text, line } = this;
    const start = this.at + 1;
    const end = start + known.text.length;
    // Whole texts are compared many times faster than `startsWith` does it.
    if (text.slice(start, end) !== known.text || (end > start && isDigit(text.charCodeAt(end)))) {
      const length = text.indexOf(']', start) - start;
      const count = placeOf(known.ends, length) + 1;
      if (count === 0 || known.text.slice(0, length) !== text.slice(start, start + length)) return null;
      this.at = start + length + 1;
      return firstOf(known, count);
    }
    this.at = end;
    while (this.skip() !== closeSquare) {
      const item = this.integer();
      if (item === null || this.line !== line) {
        // Not what this is for: it is read from its beginning again, and the next list begins anew.
        [this.at, this.line] = [start - 1, line];
        grown.delete(name);
        return null;
      }
      known.items.push(item);
      known.ends.push(this.at - start);
    }
    known.text = text.slice(start, start + (known.ends.at(-1) ?? 0));
    this.at++;
    return firstOf(known, known.items.length);
  }

  /** The digits of most integers; null: something else comes. */
  private integer(): number | null {
    const { text } = this;
    let at = this.at;
    let value = 0;
    for (; isDigit(text.charCodeAt(at)); at++) value = value * 10 + text.charCodeAt(at) - 48;
    if (at === this.at || at - this.at > 15 || !isWordEnd(text.charCodeAt(at))) return null;
    this.at = at;
    return value;
  }

  /** The letters of most keywords and symbols; null: something else comes. */
  private plainWord(): string | null {
    const { text, at: start } = this;
    let at = start + 1;
    let place = text.charCodeAt(start);
    if (place !== colon && !isPlain(place)) return null;
    for (; isPlain(text.charCodeAt(at)); at++) place = (place * 31 + text.charCodeAt(at)) % wordsKept;
    if (at - start > 12 || !isWordEnd(text.charCodeAt(at))) return null;
    this.at = at;
    const found = text.slice(start, at);
    if (keptWords[place] !== found) keptWords[place] = found;
    return keptWords[place] as string;
  }

  private map(): Map<string, Edn> {
    const map = new Map<string, Edn>();
    this.at++;
    while (this.hasMore('}')) {
      const name = this.nameOf(this.value());
      if (!this.hasMore('}')) this.fail('a value for each key of a map');
      map.set(name, this.value());
    }
    return map;
  }

  /** What EDN calls `:value` JSON calls "value"; numbers are but texts there. */
  private nameOf(key: Edn): string {
    if (typeof key === 'string') return key;
    if (!this.isJson) return identityOf(key);
    const text = textOf(key);
    return /^-?\d+$/.test(text) ? text : `:${text}`;
  }

  /** `#jepsen.history.Op{...}` is its map. */
  private tagged(): Edn {
    // `##Inf`
    if (this.text.startsWith('##', this.at)) return this.atom();
    const isBare = this.match(tag) === '#';
    // A pattern has escapes of its own.
    if (isBare && this.text[this.at] === '"') return this.string(true);
    if (!isBare || this.text[this.at] !== '{') return this.value();
    const items = this.items('}');
    sets.add(items);
    return items;
  }

  private string(isPattern = false): { text: string } {
    const end = endOfString(this.text, this.at);
    if (end === this.text.length) this.fail('the end of a string');
    const found = this.text.slice(this.at, end + 1);
    if (!isPattern && !/[^ -[\]-\uFFFF]/.test(found)) {
      this.at = end + 1;
      return { text: found.slice(1, -1) };
    }
    try {
      // Line breaks and other control characters may stand in it as they are, which in JSON they may not.
      const escaped = found.replace(/[^ -\uFFFF]/g, (each) => JSON.stringify(each).slice(1, -1));
      const text = isPattern ? found : (JSON.parse(escaped) as string);
      for (const each of found) if (each === '\n') this.line++;
      this.at = end + 1;
      return { text };
    } catch {
      return this.fail('a string literal');
    }
  }

  private atom(): Edn {
    const integer = this.integer();
    if (integer !== null) return integer;
    const found = this.plainWord() ?? this.match(word);
    if (found === null) this.fail('a value');
    if (found.charCodeAt(0) === colon) return found;
    if (found === 'nil' || (this.isJson && found === 'null')) return null;
    if (found === 'true' || found === 'false') return found === 'true';
    if (!/^[-+]?\d+(?:\.\d+)?(?:[eE][-+]?\d+)?[NM]?$/.test(found)) return found;
    const digits = found.replace(/^\+|[NM]$/g, '');
    const number = Number(digits);
    // Two integers that are not the same must not become so.
    return Number.isSafeInteger(number) || /[.e]/i.test(digits) ? number : digits;
  }
}
