/**
 * Parses EDN, Clojure's data format, as it appears in history files: a sequence of values or one enclosing
 * vector or list, with comments, `#_` discards, tagged records and sets. JSON is parsed as EDN with colons
 * treated as whitespace, so both formats share the same limits and readers.
 */
import { lowerBound } from '../../../core/base/binary_search.ts';
import { compareStrings } from '../../../core/base/bytes.ts';
import { nestingMax } from '../../../core/limits.ts';
import { endOfString } from '../../trace/untrusted_input.ts';
import {
  chunksIn,
  countLineBreaks,
  excerpt,
  HistoryFormatError,
  type HistoryText,
  shortened,
} from './file_reading.ts';

/**
 * An EDN value. Keywords (with their colon), symbols and unsafe integers are JavaScript strings. EDN strings
 * are `{ text }` objects. Lists, vectors and sets are arrays.
 */
export type Edn = null | boolean | number | string | { readonly text: string } | readonly Edn[] | EdnMap;

/** An EDN map. Each event is one and is read once, so a list is cheaper to build than a hash table. */
export class EdnMap {
  /** Keys and values in turn. The last value of a repeated key counts. */
  private readonly items: readonly Edn[];

  constructor(items: readonly Edn[]) {
    this.items = items;
  }

  /** Returns a key's value, in time linear in the size of the map. */
  get(key: string): Edn | undefined {
    const { items } = this;
    for (let at = items.length - 2; at >= 0; at -= 2) if (items[at] === key) return items[at + 1];
    return undefined;
  }

  /** Returns each key once, in the order of the file. */
  entries(): [key: string, value: Edn][] {
    const { items } = this;
    const map = new Map<string, Edn>();
    for (let at = 0; at < items.length; at += 2) map.set(items[at] as string, items[at + 1] as Edn);
    return [...map];
  }
}

/** Formats a value approximately as it appeared in the file. */
export function asWritten(value: Edn): string {
  if (value === null) return 'nil';
  if (typeof value !== 'object') return String(value);
  if ('text' in value) return JSON.stringify(value.text);
  if (value instanceof EdnMap) {
    const pairs = value.entries().map(([key, each]) => `${key} ${asWritten(each)}`);
    return `{${pairs.join(', ')}}`;
  }
  return `[${value.map(asWritten).join(' ')}]`;
}

/** Formats a value for an error message. One that has a string brings its own quotes. */
export function excerptOf(value: Edn): string {
  const written = asWritten(value);
  return written.includes('"') ? shortened(written) : excerpt(written);
}

/** The parsed arrays that were sets (`#{...}`) in the file. */
const sets = new WeakSet<object>();

/**
 * Returns the content of an EDN string. For any other value, returns its canonical form (see `identityOf`).
 */
export function textOf(value: Edn): string {
  return value !== null && typeof value === 'object' && 'text' in value ? value.text : identityOf(value);
}

/**
 * Returns a canonical string that is equal only for equal values. Maps and sets are unordered, "1" differs
 * from 1, and ":a" differs from :a.
 */
export function identityOf(value: Edn): string {
  if (value === null || typeof value !== 'object') return String(value);
  if ('text' in value) return JSON.stringify(value.text);
  if (value instanceof EdnMap) {
    const pairs = value.entries().map(([key, each]) => `${key} ${identityOf(each)}`);
    return `{${pairs.sort(compareStrings).join(', ')}}`;
  }
  const parts = value.map(identityOf);
  return sets.has(value) ? `#{${parts.sort(compareStrings).join(' ')}}` : `[${parts.join(' ')}]`;
}

export function isSet(value: Edn): boolean {
  return Array.isArray(value) && sets.has(value);
}

export function isVector(value: Edn | undefined): value is readonly Edn[] {
  return Array.isArray(value) && !sets.has(value);
}

/** Parses the value at the start of a line. The rest of the line, after whitespace, need not be EDN. */
export function parseEdnStart(line: number, text: string): { readonly value: Edn; readonly rest: string } {
  const reader = new EdnReader(line, text, 'the end of the line');
  const value = reader.value();
  const rest = reader.rest();
  if (/^\S/.test(rest)) reader.end();
  return { value, rest: rest.trim() };
}

/** Returns the name of an EDN keyword, or of the string that represents it in JSON. */
export function keywordOf(value: Edn | undefined): string | null {
  if (typeof value === 'string') return value.startsWith(':') ? value.slice(1) : value;
  return value !== null && typeof value === 'object' && 'text' in value ? value.text : null;
}

/** Returns the value of a number, keyword, symbol or character. */
export function parseAtom(found: string, isJson: boolean): Edn {
  if (found.charCodeAt(0) === colon) return found;
  if (found === 'nil' || (isJson && found === 'null')) return null;
  if (found === 'true' || found === 'false') return found === 'true';
  if (!/^[-+]?\d+(?:\.\d+)?(?:[eE][-+]?\d+)?[NM]?$/.test(found)) return found;
  const digits = found.replace(/^\+|[NM]$/g, '');
  const number = Number(digits);
  // Keep unsafe integers as strings, so that rounding cannot make two of them equal.
  return Number.isSafeInteger(number) || /[.e]/i.test(digits) ? number : digits;
}

/** A faster reader of the same file, which reads what it can before the parser gets more text. */
export interface Skimmer {
  /** Consumes top-level values from `line` on, and returns the line on which it stopped. */
  skim(line: number): number;
  /** Returns some of the text that the parser has yet to get, for an error message. */
  peek(count: number): string;
}

/**
 * Calls `visitor` with each top-level value and its starting line. If one vector or list encloses the whole
 * file, visits its items instead.
 */
export function visitEdn(
  text: HistoryText,
  visitor: (value: Edn, line: number) => void,
  isJson = false,
  skimmer?: Skimmer,
): void {
  const reader = new EdnReader(1, '', 'the end of the file', isJson, skimmer);
  const chunks = chunksIn(text)[Symbol.iterator]();
  const isInOne = reader.reachValue(chunks) && reader.open();
  const firstLine = reader.line;
  while (reader.reachValue(chunks, skimmer)) {
    if (isInOne && reader.close()) {
      reader.reachValue(chunks);
      return reader.end();
    }
    const { line } = reader;
    let value: Edn;
    try {
      value = reader.readAcross(chunks, readValue);
    } catch (error) {
      throw error instanceof EdnSyntaxError ? error.inFormAt(line) : error;
    }
    visitor(value, line);
  }
  if (isInOne)
    throw new EdnSyntaxError(reader.line, 'the end of the vector', 'the end of the file').inFormAt(firstLine);
}

class EdnSyntaxError extends HistoryFormatError {
  /** An unclosed bracket or string shows only much later, so the error points to where its form began. */
  inFormAt(line: number): HistoryFormatError {
    if (line === this.line) return this;
    return new HistoryFormatError(
      line,
      `${this.expected} in the form that starts here`,
      `${this.found} in line ${this.line}`,
    );
  }
}

const readValue = (reader: EdnReader): Edn => reader.value();
const isAtEnd = (reader: EdnReader): boolean => reader.isAtEnd();

/**
 * Detects whether a file of maps is EDN or JSON, skipping comments and an enclosing list. Returns null if the
 * file does not start with a map.
 */
export function mapsIn(text: string): 'EDN' | 'JSON' | null {
  try {
    const reader = new EdnReader(1, text, 'the end of the file');
    reader.open();
    const first = /^(?:#[\w.-]+\s*)?\{\s*([:"])/.exec(reader.upcoming())?.[1];
    return first === undefined ? null : first === ':' ? 'EDN' : 'JSON';
  } catch (error) {
    // Skipping a `#_` discard parses the discarded value, which may be malformed.
    if (error instanceof HistoryFormatError) return null;
    throw error;
  }
}

/**
 * Matches an atom, such as a number, keyword, symbol or character. A character literal may contain a bracket:
 * `\(`.
 */
const word = /\\\S[^\s,()[\]{}";]*|[^\s,()[\]{}";]+/y;
const tag = /#[\w./:$-]*/y;
/** White space and commas, or a comment. */
const space = /[\s,]+|;[^\n]*/y;
const jsonSpace = /[\s,:]+/y;

/**
 * Caches the last list parsed for a key: its source without brackets, and the end offset of each item.
 * List-append histories repeat the same prefix many times, and comparing the prefix is much cheaper than
 * parsing it again.
 */
interface GrownList {
  text: string;
  readonly ends: number[];
  readonly items: number[];
  /** The array most recently returned for this list. */
  lastReturned: readonly number[];
}

const codeOf = (character: string): number => character.charCodeAt(0);
const [blank, comma, colon, quote, hash, semicolon, newline] = Array.from(' ,:"#;\n', codeOf);
const [openSquare, closeSquare, openRound, closeRound, openCurly, closeCurly] = Array.from('[](){}', codeOf);

function isWordEnd(code: number): boolean {
  return code === blank || code === comma || code === closeSquare || code === closeCurly || code === newline;
}

/** True for a-z, the hyphen and digits, the characters of most keywords. */
function isPlain(code: number): boolean {
  return (code >= 97 && code <= 122) || code === 45 || isDigit(code);
}

/** Size of the keyword cache, which lets repeated keywords share one string. */
const wordsKept = 256;

function isDigit(code: number): boolean {
  return code >= 48 && code <= 57;
}

/** Returns the index of a number in a sorted list, or -1. */
function sortedIndexOf(sorted: readonly number[], wanted: number): number {
  const at = lowerBound(sorted, wanted);
  return sorted[at] === wanted ? at : -1;
}

function firstOf(list: GrownList, count: number): readonly number[] {
  if (list.lastReturned.length !== count) list.lastReturned = list.items.slice(0, count);
  return list.lastReturned;
}

const keptWords = Array.from({ length: wordsKept }, () => '');

class EdnReader {
  /** The line of the next value, once leading whitespace has been skipped. */
  line: number;
  private text: string;
  private readonly endOfText: string;
  private readonly isJson: boolean;
  private at = 0;
  private depth = 0;
  /** Whether the last error came from reaching the end of `text`. */
  private isCut = false;
  /** Cached lists, keyed by the item before them, such as the key 5 in `[:r 5 [1 2 3]]`. */
  private grown: Map<Edn, GrownList> | null = null;
  private readonly source: Pick<Skimmer, 'peek'> | undefined;

  constructor(line: number, text: string, endOfText: string, isJson = false, source?: Skimmer) {
    this.source = source;
    this.line = line;
    this.text = text;
    this.endOfText = endOfText;
    this.isJson = isJson;
  }

  /** Skips to the next value, taking chunks as needed. Returns false at the end of the last chunk. */
  reachValue(chunks: Iterator<string>, skimmer?: Skimmer): boolean {
    while (this.readAcross(chunks, isAtEnd)) {
      this.line = skimmer?.skim(this.line) ?? this.line;
      if (!this.extend(chunks)) return false;
    }
    return true;
  }

  /**
   * Calls `read`, and again with more text while it fails for lack of text. Chunks end with a line, so they
   * never split an atom or a comment.
   */
  readAcross<Result>(chunks: Iterator<string>, read: (reader: EdnReader) => Result): Result {
    for (;;) {
      const { at, line } = this;
      try {
        return read(this);
      } catch (error) {
        if (!this.isCut) throw error;
        [this.at, this.line, this.depth, this.isCut] = [at, line, 0, false];
        if (!this.extend(chunks)) throw error;
      }
    }
  }

  /** Drops the consumed text, and at least doubles the rest, so that retries take linear time in total. */
  private extend(chunks: Iterator<string>): boolean {
    const rest = this.rest();
    let more = '';
    while (more.length <= rest.length) {
      const next = chunks.next();
      if (next.done === true) break;
      more += next.value;
    }
    [this.text, this.at] = [rest + more, 0];
    return more !== '';
  }

  fail(expected: string, isCut = this.at >= this.text.length): never {
    this.isCut = isCut;
    const rest = this.text.slice(this.at, this.at + 200) + (this.source?.peek(400) ?? '');
    throw new EdnSyntaxError(this.line, expected, rest === '' ? this.endOfText : excerpt(rest));
  }

  /** Skips whitespace and comments. Returns the next character's code, or -1 at the end. */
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
        this.line += countLineBreaks(skipped);
        continue;
      }
      if (!this.text.startsWith('#_', this.at))
        return this.at < this.text.length ? this.text.charCodeAt(this.at) : -1;
      // `#_` discards the next value.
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

  /** Returns the next characters without consuming them. */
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

  /** Consumes the opening bracket of a vector or list. Returns false if the next token is anything else. */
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

  /** Returns whether another item follows. If not, consumes the closing bracket. */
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
    // Copy to save memory: V8 reserves 17 slots after the first push, and most arrays have three items.
    return items.slice();
  }

  /**
   * Parses a vector of integers that extends, or is a prefix of, the last vector for `key`. Returns null for
   * any other value.
   */
  private grownList(key: Edn): readonly Edn[] | null {
    if (Array.isArray(key)) return null;
    const name = typeof key === 'object' ? identityOf(key) : key;
    const grown = (this.grown ??= new Map<Edn, GrownList>());
    let known = grown.get(name);
    if (known === undefined) grown.set(name, (known = { text: '', ends: [], items: [], lastReturned: [] }));
    const { text, line } = this;
    const start = this.at + 1;
    const end = start + known.text.length;
    // Comparing whole strings is many times faster than `startsWith`.
    if (text.slice(start, end) !== known.text || (end > start && isDigit(text.charCodeAt(end)))) {
      const length = text.indexOf(']', start) - start;
      const count = sortedIndexOf(known.ends, length) + 1;
      if (count === 0 || known.text.slice(0, length) !== text.slice(start, start + length)) return null;
      this.at = start + length + 1;
      return firstOf(known, count);
    }
    this.at = end;
    while (this.skip() !== closeSquare) {
      const item = this.integer();
      if (item === null || this.line !== line) {
        // Not a one-line vector of integers. Rewind for the general parser and drop the cache entry.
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

  /** Fast path for small non-negative integers. Returns null if the next token is anything else. */
  private integer(): number | null {
    const { text } = this;
    let at = this.at;
    let value = 0;
    for (; isDigit(text.charCodeAt(at)); at++) value = value * 10 + text.charCodeAt(at) - 48;
    if (at === this.at || at - this.at > 15 || !isWordEnd(text.charCodeAt(at))) return null;
    this.at = at;
    return value;
  }

  /** Fast path for short keywords and symbols. Returns null if the next token is anything else. */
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

  private map(): EdnMap {
    const items: Edn[] = [];
    this.at++;
    while (this.hasMore('}')) {
      const name = this.nameOf(this.value());
      if (!this.hasMore('}')) this.fail('a value for each key of a map');
      items.push(name, this.value());
    }
    // As in `items`, copy to save memory. A map at the top level is an event, which is not kept.
    return new EdnMap(this.depth > 1 ? items.slice() : items);
  }

  /** Normalizes a map key. The JSON key "value" becomes `:value`, and numeric JSON keys stay as digits. */
  private nameOf(key: Edn): string {
    if (typeof key === 'string') return key;
    if (!this.isJson) return identityOf(key);
    const text = textOf(key);
    return /^-?\d+$/.test(text) ? text : `:${text}`;
  }

  /** Parses a tagged value or a set. `#jepsen.history.Op{...}` yields the map without its tag. */
  private tagged(): Edn {
    // A symbolic value, such as `##Inf`.
    if (this.text.startsWith('##', this.at)) return this.atom();
    const isBare = this.match(tag) === '#';
    // A regular expression literal has its own escape rules.
    if (isBare && this.text[this.at] === '"') return this.string(true);
    if (!isBare || this.text[this.at] !== '{') return this.value();
    const items = this.items('}');
    sets.add(items);
    return items;
  }

  private string(isPattern = false): { text: string } {
    const end = endOfString(this.text, this.at);
    if (end === this.text.length) this.fail('the end of a string', true);
    const found = this.text.slice(this.at, end + 1);
    if (!isPattern && !/[^ -[\]-\uFFFF]/.test(found)) {
      this.at = end + 1;
      return { text: found.slice(1, -1) };
    }
    try {
      // EDN strings may contain raw control characters. Escape them for `JSON.parse`.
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
    return parseAtom(found, this.isJson);
  }
}
