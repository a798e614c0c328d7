/** What all readers of history files share: errors that name the line, fields of JSON objects, logs with a line for each call and each answer. */
import { endOfString, parsedJson } from '../../../sim/trace/outside.ts';
import type { Operation, Outcome } from './operation.ts';

/** A history file that can't be read: says where, what was expected and what was found. */
export class HistoryFormatError extends Error {
  override readonly name = 'HistoryFormatError';
  readonly line: number;
  readonly expected: string;
  readonly found: string;

  constructor(line: number, expected: string, found: string) {
    super(`line ${line}: expected ${expected}, found ${found}`);
    this.line = line;
    this.expected = expected;
    this.found = found;
  }
}

const excerptLength = 60;

/** A piece of a foreign line, short enough for an error. */
export function excerpt(text: string): string {
  // U+FFFD stands for bytes that are no UTF-8.
  if (/[\0\uFFFD]/.test(text.slice(0, excerptLength))) return 'bytes that are no text';
  return JSON.stringify(shortened(text));
}

function shortened(text: string): string {
  return text.length > excerptLength ? `${text.slice(0, excerptLength)}...` : text;
}

interface Open<Input> {
  readonly id: number;
  readonly input: Input;
  readonly line: number;
  readonly time: number;
}

/** What an event adds to the time of the one before it in the same line: sums stay exact, and below one up to 16 million events. */
const withinLine = 1 / (1 << 24);

/**
 * Joins the calls and answers of a log without times: the line number, from 1, is both an event's time and its sequence, with a fraction where a
 * line has several. A call without an answer is unknown.
 */
export class LogPairing<Input extends { readonly kind: string }, Output> {
  private readonly open = new Map<number, Open<Input>>();
  private readonly operations: Operation<Input, Output>[] = [];
  private calls = 0;
  private time = 0;

  private timeIn(line: number): number {
    this.time = Math.max(line, this.time + withinLine);
    return this.time;
  }

  call(line: number, process: number, input: Input): void {
    const other = this.open.get(process);
    if (other !== undefined) {
      throw new HistoryFormatError(
        line,
        `process ${process} to end its ${other.input.kind} of line ${other.line} first`,
        `another call, ${input.kind}`,
      );
    }
    this.open.set(process, { id: ++this.calls, input, line, time: this.timeIn(line) });
  }

  answer(line: number, process: number, kind: string, outcome: Outcome<Output>): void {
    const called = this.open.get(process);
    if (called?.input.kind !== kind) {
      const expected = `a call of ${kind} by process ${process} before its answer`;
      throw new HistoryFormatError(
        line,
        expected,
        called === undefined ? 'none' : `${called.input.kind} in line ${called.line}`,
      );
    }
    this.open.delete(process);
    this.add(process, called, this.timeIn(line), outcome);
  }

  private add(process: number, called: Open<Input>, time: number | null, outcome: Outcome<Output>): void {
    this.operations.push({
      id: called.id,
      process,
      client: `process ${process}`,
      input: called.input,
      callNs: called.time,
      callSequence: called.time,
      returnNs: time,
      returnSequence: time,
      outcome,
    });
  }

  /** All operations in the order of their calls. */
  finish(): Operation<Input, Output>[] {
    for (const [process, called] of this.open) this.add(process, called, null, { status: 'unknown' });
    this.open.clear();
    return this.operations.sort((a, b) => a.id - b.id);
  }
}

/** Reads the fields of an object out of JSON; every error names the line and the field's path. */
export class Fields {
  readonly line: number;
  /** The object that this one is in, its name there, and its place if that is a list, else -1. */
  private readonly parent: Fields | null;
  private readonly own: string;
  private readonly place: number;
  private readonly object: Record<string, unknown>;

  constructor(line: number, value: unknown, parent: Fields | null = null, own = '', place = -1) {
    this.line = line;
    this.parent = parent;
    this.own = own;
    this.place = place;
    if (typeof value !== 'object' || value === null || Array.isArray(value)) {
      const expected = parent === null ? 'a JSON object' : `field ${this.path()} to be an object`;
      throw new HistoryFormatError(line, expected, show(value));
    }
    this.object = value as Record<string, unknown>;
  }

  /** `found`: in words, where the field's whole value would not tell. */
  fail(name: string, expected: string, found = show(this.object[name])): never {
    throw new HistoryFormatError(this.line, `field ${this.name(name)} to be ${expected}`, found);
  }

  /** Put together only for an error. */
  private path(): string {
    if (this.parent === null) return '';
    return this.parent.name(this.own) + (this.place < 0 ? '' : `[${this.place}]`);
  }

  private name(name: string): string {
    return this.parent === null ? name : `${this.path()}.${name}`;
  }

  has(name: string): boolean {
    return this.object[name] !== undefined && this.object[name] !== null;
  }

  isNull(name: string): boolean {
    return this.object[name] === null;
  }

  /** A mistyped name must not pass as a field left out. */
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

  /** The same for writers that write every field, also of what nobody asked for: what is empty changes nothing. */
  refuseSet(known: readonly string[]): void {
    for (const name in this.object) {
      if (!known.includes(name) && isSet(this.object[name]))
        this.fail(name, `left out, as nobody here knows what it changes (known: ${known.join(', ')})`);
    }
  }

  text(name: string): string {
    const value = this.object[name];
    return typeof value === 'string' ? value : this.fail(name, 'a text');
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

  /** Items of a list, read one by one; null from `read`: not what was expected. */
  list<Item>(name: string, expected: string, read: (value: unknown) => Item | null): Item[] {
    const value = this.object[name];
    if (!Array.isArray(value)) return this.fail(name, expected);
    return value.map((each) => read(each) ?? this.fail(name, expected));
  }

  /** `line 7: {"type":"use"}` */
  quote(): string {
    return `line ${this.line}: ${JSON.stringify(this.object)}`;
  }

  /** `[ns, sequence]` */
  moment(name: string): readonly [number, number] {
    const value = this.object[name];
    if (!Array.isArray(value) || value.length !== 2 || !value.every((each) => Number.isSafeInteger(each))) {
      return this.fail(name, 'two integers, [nanoseconds, sequence]');
    }
    return value as unknown as readonly [number, number];
  }

  // Left out of the result if the field is: these are spread into the object that is read.

  maybeText<Name extends string>(name: Name): { readonly [key in Name]?: string } {
    return (this.has(name) ? { [name]: this.text(name) } : {}) as { readonly [key in Name]?: string };
  }

  maybeInteger<Name extends string>(name: Name): { readonly [key in Name]?: number } {
    return (this.has(name) ? { [name]: this.integer(name) } : {}) as { readonly [key in Name]?: number };
  }

  maybeFlag<Name extends string>(name: Name): { readonly [key in Name]?: boolean } {
    return (this.has(name) ? { [name]: this.flag(name) } : {}) as { readonly [key in Name]?: boolean };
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
    return parsedJson(text);
  } catch {
    // What a writer left behind that was ended in the middle of a line.
    const breaksOff = /^\s*\{/.test(text) && !/\}\s*$/.test(text);
    const found = breaksOff ? `one that breaks off: ${excerpt(text)}` : excerpt(text);
    throw new HistoryFormatError(line, breaksOff ? 'a whole JSON object' : 'a JSON object', found);
  }
}

export interface JsonValue {
  /** In which it begins. */
  readonly line: number;
  readonly value: unknown;
}

/** JSON values that stand one behind the other, each over any number of lines. */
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
