/**
 * Helpers shared by the history file readers: errors with line numbers, and typed access to JSON fields.
 */
import { endOfString, parseUntrustedJson } from '../../trace/untrusted_input.ts';

/** Thrown for a malformed history file. Reports the line, what was expected and what was found. */
export class HistoryFormatError extends Error {
  /** Always `HistoryFormatError`. */
  override readonly name = 'HistoryFormatError';
  /** The line of the invalid input, starting at 1. */
  readonly line: number;
  /** A description of the input that would have been valid. */
  readonly expected: string;
  /** The input that was found instead. */
  readonly found: string;

  constructor(line: number, expected: string, found: string) {
    super(`line ${line}: expected ${expected}, found ${found}`);
    this.line = line;
    this.expected = expected;
    this.found = found;
  }
}

const excerptLength = 60;

/** Shortens and quotes input text for an error message. */
export function excerpt(text: string): string {
  // U+FFFD replaces bytes that are not valid UTF-8.
  if (/[\0\uFFFD]/.test(text.slice(0, excerptLength))) return 'binary data';
  return JSON.stringify(shortened(text));
}

/** Shortens input text for an error message. */
export function shortened(text: string): string {
  return text.length > excerptLength ? `${text.slice(0, excerptLength)}...` : text;
}

/** A history's text: whole, or in chunks of whole lines. */
export type HistoryText = string | Iterable<string>;

/** Called periodically with the current line while a history is read. Throw from it to abort. */
export type OnProgress = (line: number) => void;

export function chunksIn(text: HistoryText): Iterable<string> {
  return typeof text === 'string' ? [text] : text;
}

export function countLineBreaks(text: string): number {
  let count = 0;
  for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) count++;
  return count;
}

const linesPerProgress = 1024;

/** Calls `visitor` with each line that is not blank, and its number. */
export function visitLines(
  text: HistoryText,
  visitor: (content: string, line: number) => void,
  onProgress?: OnProgress,
): void {
  let line = 1;
  for (const chunk of chunksIn(text)) {
    for (let at = 0; at < chunk.length; line++) {
      if (line % linesPerProgress === 0) onProgress?.(line);
      const next = chunk.indexOf('\n', at);
      const end = next < 0 ? chunk.length : next;
      const content = chunk.slice(at, end);
      at = end + 1;
      if (content.trim() !== '') visitor(content, line);
    }
  }
}

/** Reads typed fields from a JSON object. Every error names the line and the field's path. */
export class Fields {
  readonly line: number;
  /** The enclosing object, this object's field name in it, and its array index (-1 if not in an array). */
  private readonly parent: Fields | null;
  private readonly own: string;
  private readonly index: number;
  private readonly object: Record<string, unknown>;

  constructor(line: number, value: unknown, parent: Fields | null = null, own = '', index = -1) {
    this.line = line;
    this.parent = parent;
    this.own = own;
    this.index = index;
    if (typeof value !== 'object' || value === null || Array.isArray(value)) {
      const expected = parent === null ? 'a JSON object' : `field ${this.path()} to be an object`;
      throw new HistoryFormatError(line, expected, show(value));
    }
    this.object = value as Record<string, unknown>;
  }

  /** Throws HistoryFormatError for a field. Pass `found` if the field's raw value would be unhelpful. */
  fail(name: string, expected: string, found = show(this.object[name])): never {
    throw new HistoryFormatError(this.line, `field ${this.name(name)} to be ${expected}`, found);
  }

  /** Builds the field path. Only called for errors. */
  private path(): string {
    if (this.parent === null) return '';
    return this.parent.name(this.own) + (this.index < 0 ? '' : `[${this.index}]`);
  }

  private name(name: string): string {
    return this.parent === null ? name : `${this.path()}.${name}`;
  }

  has(name: string): boolean {
    const value = this.object[name];
    return value !== undefined && value !== null;
  }

  /** Returns a field's JSON type, for a field that allows several. */
  typeOf(name: string): string {
    return typeof this.object[name];
  }

  isNull(name: string): boolean {
    return this.object[name] === null;
  }

  /** Rejects unknown fields, so that a typo is not mistaken for an omitted field. */
  refuseOthers(names: readonly string[]): void {
    for (const name in this.object) {
      if (!names.includes(name)) {
        throw new HistoryFormatError(
          this.line,
          `no field ${this.name(name)} (known: ${names.join(', ')})`,
          'one',
        );
      }
    }
  }

  /** Rejects unknown fields unless they are empty. For producers that write every field, even unused ones. */
  refuseSet(known: readonly string[]): void {
    for (const name in this.object) {
      if (!known.includes(name) && isSet(this.object[name]))
        this.fail(name, `omitted, because the checker does not know its effect (known: ${known.join(', ')})`);
    }
  }

  text(name: string): string {
    const value = this.object[name];
    return typeof value === 'string' ? value : this.fail(name, 'a string');
  }

  integer(name: string): number {
    const value = this.object[name];
    return Number.isSafeInteger(value) ? (value as number) : this.fail(name, 'an integer');
  }

  flag(name: string): boolean {
    const value = this.object[name];
    return typeof value === 'boolean' ? value : this.fail(name, 'true or false');
  }

  oneOf<Choice extends string>(name: string, choices: readonly Choice[]): Choice {
    const value = this.object[name];
    return choices.find((choice) => choice === value) ?? this.fail(name, `one of ${choices.join(', ')}`);
  }

  child(name: string): Fields {
    return new Fields(this.line, this.object[name], this, name);
  }

  children(name: string): Fields[] {
    const value = this.object[name];
    if (!Array.isArray(value)) return this.fail(name, 'a list');
    return value.map((each, at) => new Fields(this.line, each, this, name, at));
  }

  /** Reads a timestamp: `[ns, sequence]`. */
  timestamp(name: string): readonly [number, number] {
    const value = this.object[name];
    if (!Array.isArray(value) || value.length !== 2 || !value.every((each) => Number.isSafeInteger(each))) {
      return this.fail(name, 'two integers, [nanoseconds, sequence]');
    }
    return value as unknown as readonly [number, number];
  }

  // Optional fields. Each method returns `{}` if the field is absent, so the result can be spread.

  maybeText<Name extends string>(name: Name): { readonly [key in Name]?: string } {
    return (this.has(name) ? { [name]: this.text(name) } : {}) as { readonly [key in Name]?: string };
  }

  maybeInteger<Name extends string>(name: Name): { readonly [key in Name]?: number } {
    return (this.has(name) ? { [name]: this.integer(name) } : {}) as { readonly [key in Name]?: number };
  }
}

function isSet(value: unknown): boolean {
  return typeof value === 'object' ? Object.values(value ?? {}).some(isSet) : Boolean(value);
}

function show(value: unknown): string {
  return value === undefined ? 'nothing' : shortened(JSON.stringify(value));
}

/** Parses one line of JSON. */
export function parseLine(line: number, text: string): Fields {
  return new Fields(line, parseValue(line, text));
}

function parseValue(line: number, text: string): unknown {
  try {
    return parseUntrustedJson(text);
  } catch {
    // A writer that was killed mid-line leaves a truncated object.
    const breaksOff = /^\s*\{/.test(text) && !/\}\s*$/.test(text);
    const found = breaksOff ? `a truncated one: ${excerpt(text)}` : excerpt(text);
    throw new HistoryFormatError(line, breaksOff ? 'a whole JSON object' : 'a JSON object', found);
  }
}

export interface JsonValue {
  /** The line on which the value starts. */
  readonly line: number;
  readonly value: unknown;
}

/** Parses concatenated JSON objects, each of which may span several lines. */
export function jsonValues(text: string): JsonValue[] {
  const found: JsonValue[] = [];
  let [line, depth, start, startLine] = [1, 0, -1, 1];
  for (let at = 0; at < text.length; at++) {
    const next = text[at] as string;
    if (next === '\n') line++;
    if (start < 0) {
      if (/\s/.test(next)) continue;
      if (next !== '{')
        throw new HistoryFormatError(line, 'a JSON object', excerpt(text.slice(at, at + 200)));
      [start, startLine] = [at, line];
    }
    if (next === '"') at = endOfString(text, at);
    else if (next === '{' || next === '[') depth++;
    else if ((next === '}' || next === ']') && --depth === 0) {
      found.push({ line: startLine, value: parseValue(startLine, text.slice(start, at + 1)) });
      start = -1;
    }
  }
  if (start >= 0) parseValue(startLine, text.slice(start));
  return found;
}
