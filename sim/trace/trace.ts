/**
 * The in-memory trace of a run, and its digest. Each event is a row in typed columns. Arguments share one
 * flat column, and strings are interned in a table. The trace is append-only, except for `truncate`. Rows
 * are folded into the digest on demand, because one loop over the columns is cheaper than folding in every
 * caller.
 */
import { assert } from '../../core/base/assert.ts';
import { fromText, toText } from '../../core/base/bytes.ts';
import type { LooselyBranded } from '../../core/base/ids.ts';
import type { LaneId } from '../base/lane.ts';
import { arityOfKind, Kind, kindSchemas, textArguments } from './kinds.ts';

/**
 * A position among a trace's events. A whole number is the index of that event. Something that has no event
 * of its own gets a fraction: 7.5 is after event 7 and before event 8.
 */
export type TracePosition = LooselyBranded<number, 'TracePosition'>;

const loneSurrogate = /\p{Surrogate}/u;
const initialEvents = 4096;
const initialArguments = 16384;
/**
 * The digest's state is saved once every this many events, which bounds the cost of computing the digest of a
 * prefix.
 */
export const digestStride = 1024;

export class Trace {
  length = 0;
  timesNs = new Float64Array(initialEvents);
  kinds = new Uint8Array(initialEvents);
  lanes = new Uint16Array(initialEvents);
  /** Index of the event that caused this one, -1 for none. */
  causes = new Int32Array(initialEvents);
  argumentStarts = new Uint32Array(initialEvents);
  argumentsFlat = new Float64Array(initialArguments);
  argumentsLength = 0;
  readonly strings: string[] = [];
  /** The total length of `strings`. */
  textLength = 0;

  /** The virtual time that is recorded for the events added next. The scheduler sets it. */
  nowNs = 0;

  private readonly stringIds = new Map<string, number>();
  private rows = new Digest();
  private texts = new Digest();
  /** The state of `rows` before each multiple of `digestStride`, as pairs of numbers. */
  private readonly rowStates: number[] = [];
  /** The number of rows that `rows` covers. */
  private foldedLength = 0;

  /** Appends an event; arguments beyond the kind's arity are ignored. Returns its index. */
  add(kind: number, lane: LaneId, cause: TracePosition, a0 = 0, a1 = 0, a2 = 0, a3 = 0): TracePosition {
    const index = this.begin(kind, lane, cause);
    const arity = arityOfKind[kind] as number;
    if (arity > 0) this.argument(a0);
    if (arity > 1) this.argument(a1);
    if (arity > 2) this.argument(a2);
    if (arity > 3) this.argument(a3);
    return index;
  }

  /** Starts an event. The caller must then call `argument` exactly once for each argument of its kind. */
  begin(kind: number, lane: LaneId, cause: TracePosition): TracePosition {
    const index = this.length;
    if (index === this.kinds.length) this.growEvents();
    const arity = arityOfKind[kind] as number;
    if (this.argumentsLength + arity > this.argumentsFlat.length) this.growArguments();
    this.timesNs[index] = this.nowNs;
    this.kinds[index] = kind;
    this.lanes[index] = lane;
    this.causes[index] = cause;
    this.argumentStarts[index] = this.argumentsLength;
    this.length = index + 1;
    return index;
  }

  argument(value: number): void {
    this.argumentsFlat[this.argumentsLength++] = value;
  }

  /**
   * Interns a string and returns its id in the string table. A lone surrogate becomes U+FFFD, because a trace
   * file holds UTF-8, and the digest must cover the text that is read back.
   */
  string(text: string): number {
    const known = this.stringIds.get(text);
    if (known !== undefined) return known;
    if (loneSurrogate.test(text)) return this.string(toText(fromText(text)));
    const id = this.strings.length;
    this.strings.push(text);
    this.textLength += text.length;
    this.stringIds.set(text, id);
    this.texts.foldText(text);
    return id;
  }

  /** Removes the events from `length` on, and the strings after the last one that the others refer to. */
  truncate(length: number): void {
    if (length < this.length) this.argumentsLength = this.argumentStarts[length] as number;
    this.length = length;
    let textCount = 0;
    for (let i = 0; i < length; i++)
      for (const [position, name] of (kindSchemas[this.kinds[i] as number]?.args ?? []).entries())
        if (textArguments.has(name)) textCount = Math.max(textCount, this.arg(i, position) + 1);
    const kept = this.strings.splice(0).slice(0, textCount);
    this.stringIds.clear();
    [this.rows, this.texts] = [new Digest(), new Digest()];
    this.rowStates.length = this.foldedLength = this.textLength = 0;
    for (const text of kept) this.string(text);
  }

  /** Argument `position` of an event, in the order its kind declares. */
  arg(index: TracePosition, position: number): number {
    return this.argumentsFlat[(this.argumentStarts[index] as number) + position] as number;
  }

  /** Returns entry `id` of the string table, or '' if there is none. */
  textOf(id: number): string {
    return this.strings[id] ?? '';
  }

  get textCount(): number {
    return this.strings.length;
  }

  /** Returns the string that an argument refers to, or '' if there is none. */
  text(index: TracePosition, position: number): string {
    return this.strings[this.arg(index, position)] ?? '';
  }

  /** The digest of all events and strings so far, as 16 hex digits. */
  get digestText(): string {
    this.foldNewRows();
    return digestOfParts(this.rows, this.texts);
  }

  /** The digest of the first `length` rows. It covers string ids, but not the strings themselves. */
  digestBefore(length: number): string {
    this.foldNewRows();
    if (length === this.length) return this.rows.text;
    const rows = new Digest();
    const block = Math.floor(length / digestStride);
    const start = block * digestStride;
    rows.restore(this.rowStates[2 * block] ?? 0, this.rowStates[2 * block + 1] ?? 0);
    for (let i = start; i < length; i++) this.foldRow(rows, i);
    return rows.text;
  }

  /**
   * Makes this trace use the arrays of `other` instead of its own. This saves memory when several copies of
   * one simulation are paused at different times, as in the viewer. `other` must be a trace of the same run
   * that is at least as long. Events that this trace adds later then overwrite shared rows with identical
   * values.
   */
  shareColumns(other: Trace): void {
    assert(
      other.length >= this.length && other.kinds.length > 0,
      'the shared trace must be at least as long as this one',
    );
    assert(
      other.digestBefore(this.length) === this.digestBefore(this.length),
      'the shared trace must have the same prefix',
    );
    this.timesNs = other.timesNs;
    this.kinds = other.kinds;
    this.lanes = other.lanes;
    this.causes = other.causes;
    this.argumentStarts = other.argumentStarts;
    this.argumentsFlat = other.argumentsFlat;
  }

  private foldNewRows(): void {
    for (; this.foldedLength < this.length; this.foldedLength++) {
      if (this.foldedLength % digestStride === 0) this.rowStates.push(...this.rows.save());
      this.foldRow(this.rows, this.foldedLength);
    }
  }

  private foldRow(into: Digest, index: TracePosition): void {
    const kind = this.kinds[index] as number;
    into.fold(kind | ((this.lanes[index] as number) << 8));
    into.foldInteger(this.timesNs[index] as number);
    into.fold(this.causes[index] as number);
    for (let i = 0; i < (arityOfKind[kind] as number); i++) into.foldInteger(this.arg(index, i));
  }

  private growEvents(): void {
    const capacity = this.kinds.length * 2;
    this.timesNs = grown(this.timesNs, new Float64Array(capacity));
    this.kinds = grown(this.kinds, new Uint8Array(capacity));
    this.lanes = grown(this.lanes, new Uint16Array(capacity));
    this.causes = grown(this.causes, new Int32Array(capacity));
    this.argumentStarts = grown(this.argumentStarts, new Uint32Array(capacity));
  }

  private growArguments(): void {
    this.argumentsFlat = grown(this.argumentsFlat, new Float64Array(this.argumentsFlat.length * 2));
  }
}

function grown<Column extends { set(from: Column): void }>(from: Column, into: Column): Column {
  into.set(from);
  return into;
}

/** Returns the indexes of all events of one kind, in ascending order. */
export function eventsOfKind(
  trace: { readonly length: number; readonly kinds: ArrayLike<number> },
  kind: keyof typeof Kind,
): TracePosition[] {
  const found: TracePosition[] = [];
  const wanted = Kind[kind];
  for (let i = 0; i < trace.length; i++) if (trace.kinds[i] === wanted) found.push(i);
  return found;
}

/**
 * A rolling 64-bit digest: two 32-bit halves, updated with Murmur3's mixing steps. It is not cryptographic.
 * It distinguishes runs, and prefix digests let a binary search find where two traces diverge.
 */
export class Digest {
  private a = 0x9747b28c | 0;
  private b = 0x2c1b3c6d | 0;

  fold(word: number): void {
    this.a = nextA(this.a, word);
    this.b = nextB(this.b, word);
  }

  /** Folds any safe integer, positive or negative. */
  foldInteger(value: number): void {
    this.fold(value | 0);
    if (value > 0x7fffffff || value < -0x80000000) this.fold(Math.floor(value / 0x100000000) | 0);
  }

  foldText(text: string): void {
    this.fold(text.length);
    let { a, b } = this;
    for (let i = 0; i < text.length; i++) {
      const word = text.charCodeAt(i);
      a = nextA(a, word);
      b = nextB(b, word);
    }
    this.restore(a, b);
  }

  get high(): number {
    return finalMix(this.a ^ Math.imul(this.b, 0x85ebca6b | 0)) >>> 0;
  }

  get low(): number {
    return finalMix(this.b ^ Math.imul(this.a, 0xc2b2ae35 | 0)) >>> 0;
  }

  get text(): string {
    return hex32(this.high) + hex32(this.low);
  }

  save(): readonly [number, number] {
    return [this.a, this.b];
  }

  restore(a: number, b: number): void {
    this.a = a;
    this.b = b;
  }
}

/** Combines the digest of a trace's rows with the digest of its strings. */
export function digestOfParts(rows: Digest, texts: Digest): string {
  const whole = new Digest();
  for (const part of [rows, texts]) {
    whole.fold(part.high);
    whole.fold(part.low);
  }
  return whole.text;
}

function nextA(a: number, word: number): number {
  const mixed = a ^ Math.imul(word, 0xcc9e2d51 | 0);
  return (Math.imul((mixed << 13) | (mixed >>> 19), 5) + (0xe6546b64 | 0)) | 0;
}

function nextB(b: number, word: number): number {
  const mixed = b ^ Math.imul(word, 0x1b873593);
  return (Math.imul((mixed << 17) | (mixed >>> 15), 9) + 0x52dce729) | 0;
}

function finalMix(word: number): number {
  let value = word;
  value = Math.imul(value ^ (value >>> 16), 0x85ebca6b | 0);
  value = Math.imul(value ^ (value >>> 13), 0xc2b2ae35 | 0);
  return value ^ (value >>> 16);
}

/** Formats a 32-bit value as 8 hex digits. */
export function hex32(value: number): string {
  return value.toString(16).padStart(8, '0');
}

/**
 * Returns the index of the first event at which two traces differ, by binary search over their prefix
 * digests. If one trace is a prefix of the other, returns the shorter length.
 */
export function firstDifference(a: Trace, b: Trace): TracePosition {
  let same = 0;
  let end = Math.min(a.length, b.length);
  if (a.digestBefore(end) === b.digestBefore(end)) return end;
  // Invariant: the prefixes of length `same` are equal, those of length `end` are not.
  while (end - same > 1) {
    const middle = (same + end) >> 1;
    if (a.digestBefore(middle) === b.digestBefore(middle)) same = middle;
    else end = middle;
  }
  return same;
}

/** Copies a trace with other strings. Two of them may have become equal, so their ids can change. */
export function withStrings(trace: Trace, strings: readonly string[]): Trace {
  const copy = new Trace();
  const ids = strings.map((text) => copy.string(text));
  for (let event = 0; event < trace.length; event++) {
    const kind = trace.kinds[event] as number;
    copy.nowNs = trace.timesNs[event] as number;
    copy.begin(kind, trace.lanes[event] as number, trace.causes[event] as number);
    for (const [position, name] of (kindSchemas[kind]?.args ?? []).entries()) {
      const value = trace.arg(event, position);
      copy.argument(textArguments.has(name) ? (ids[value] ?? value) : value);
    }
  }
  return copy;
}
