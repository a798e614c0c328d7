/**
 * Turns a history of gets, puts and appends into that of a register, which unique_writes.ts decides without a
 * search.
 *
 * If each string is appended only once, a get reveals the writes that built its text, and their order. An
 * append that some get shows is then a compare-and-swap on the write before it:
 *
 *     put "a"           write a
 *     append "b"        swap a -> b        because the get shows "b" right after "a"
 *     get = "ab"        read b
 *     append "c"        write c            no get shows it, so only a put can come before the next get
 *
 * Both histories have the same linearizations.
 */
import type { TextInput, TextOperation, TextOutput } from '../history/operation.ts';
import { buildRegister, Condition, noValue, type Register } from './register.ts';

/**
 * A string that some operation puts or appends, and the register's value after that write. It is the index of
 * the first such operation. A history has millions, so they are numbers and not objects.
 */
type Piece = number;

/** The initial, empty string. */
const empty: Piece = -1;
const none = -2;

const hashStep = (hash: number, text: string, at: number): number =>
  Math.imul(hash ^ text.charCodeAt(at), 0x9e3779b1) + 1;

function hashOf(text: string, from: number, to: number): number {
  let hash = 0;
  for (let at = from; at < to; at++) hash = hashStep(hash, text, at);
  return hash | 0;
}

/** The strings that one kind of write has written. A hash table finds them in a text without slicing it. */
class Pieces {
  private readonly texts: readonly string[];
  /** The table, with linear probing: a piece and its hash in each slot. */
  private readonly pieces: Int32Array;
  private readonly hashes: Int32Array;
  /** The longest string, by the slot of its first `headLength` characters. */
  private readonly longest: Int32Array;
  private readonly headLength: number;
  private readonly shift: number;
  private readonly lengths = new Set<number>();

  /** `texts` has the string of each operation. `writes` selects those that `add` gets, and none is empty. */
  constructor(texts: readonly string[], writes: readonly number[]) {
    this.texts = texts;
    this.headLength = writes.reduce((least, at) => Math.min(least, (texts[at] as string).length), Infinity);
    this.shift = Math.clz32(2 * writes.length + 1);
    const slots = 1 << (32 - this.shift);
    this.pieces = new Int32Array(slots).fill(none);
    this.hashes = new Int32Array(slots);
    this.longest = new Int32Array(slots);
  }

  /** Adds the string of an operation, and returns its piece. */
  add(operation: number): Piece {
    const text = this.texts[operation] as string;
    const hash = hashOf(text, 0, text.length);
    const slot = this.slotOf(hash, text, 0, text.length);
    if (this.pieces[slot] !== none) return this.pieces[slot] as Piece;
    this.pieces[slot] = operation;
    this.hashes[slot] = hash;
    const head = hashOf(text, 0, this.headLength) >>> this.shift;
    this.longest[head] = Math.max(this.longest[head] as number, text.length);
    this.lengths.add(text.length);
    return operation;
  }

  /** Calls `splitter.extend` with each piece that occurs in `text` at the index `from`. */
  findAt(text: string, from: number, splitter: Splitter): void {
    const headEnd = from + this.headLength;
    if (headEnd > text.length) return;
    let hash = hashOf(text, from, headEnd);
    const last = Math.min(text.length, from + (this.longest[hash >>> this.shift] as number));
    for (let end = headEnd; end <= last; end++) {
      if (end > headEnd) hash = hashStep(hash, text, end - 1) | 0;
      const piece = this.lengths.has(end - from)
        ? (this.pieces[this.slotOf(hash, text, from, end)] as Piece)
        : none;
      if (piece !== none) splitter.extend(piece, from, end);
    }
  }

  /** Returns the slot that holds a part of `text`, or else the free slot for it. */
  private slotOf(hash: number, text: string, from: number, to: number): number {
    const { pieces, hashes, texts } = this;
    for (let slot = hash >>> this.shift; ; slot = (slot + 1) & (pieces.length - 1)) {
      const piece = pieces[slot] as Piece;
      if (piece === none || (hashes[slot] === hash && texts[piece] === text.slice(from, to))) return slot;
    }
  }
}

/** Splits a text into a put, or `empty`, and the appends after it. */
class Splitter {
  /** By the length of a start of the text: the last piece that builds it, and the index of that piece. */
  readonly lastPiece: Int32Array;
  readonly lastStart: Int32Array;
  /** By the same length: 1 if other pieces build the same start. */
  readonly isAmbiguous: Uint8Array;

  constructor(lengthMax: number) {
    this.lastPiece = new Int32Array(lengthMax + 1);
    this.lastStart = new Int32Array(lengthMax + 1);
    this.isAmbiguous = new Uint8Array(lengthMax + 1);
  }

  /** Returns the last piece of a text, or `none` if no writes build it. */
  split(text: string, puts: Pieces, appends: Pieces): Piece {
    const { lastPiece } = this;
    lastPiece.fill(none, 1, text.length + 1);
    lastPiece[0] = empty;
    puts.findAt(text, 0, this);
    for (let from = 0; from < text.length; from++)
      if (lastPiece[from] !== none) appends.findAt(text, from, this);
    return lastPiece[text.length] as Piece;
  }

  extend(piece: Piece, from: number, end: number): void {
    const isNew = this.lastPiece[end] === none;
    this.isAmbiguous[end] = isNew ? (this.isAmbiguous[from] as number) : 1;
    this.lastPiece[end] = piece;
    this.lastStart[end] = from;
  }
}

/**
 * Returns the register that stands for one key's operations, or `violation` if no order of the writes builds
 * the texts that the gets returned. Returns null if the texts do not reveal the order: an append is empty or
 * repeated, or a text splits into writes in two ways.
 */
export function registerOfTexts(operations: readonly TextOperation[]): Register | 'violation' | null {
  const [put, appended, gets]: [number[], number[], number[]] = [[], [], []];
  /** The string that each operation wrote or returned. */
  const texts: string[] = [];
  /** The piece that each operation wrote, or the last one of the text that it returned. */
  const pieces = new Int32Array(operations.length).fill(none);
  let lengthMax = 0;
  for (const { input, outcome } of operations) {
    const at = texts.length;
    const text = input.kind === 'get' && outcome.status === 'ok' ? outcome.output : input.value;
    if (typeof text !== 'string') return 'violation';
    texts.push(text);
    if (input.kind === 'get') {
      if (outcome.status === 'ok') gets.push(at);
      lengthMax = Math.max(lengthMax, text.length);
    } else if (text !== '') (input.kind === 'put' ? put : appended).push(at);
    else if (input.kind === 'put') pieces[at] = empty;
    else return null;
  }
  const [puts, appends] = [new Pieces(texts, put), new Pieces(texts, appended)];
  for (const at of appended) if ((pieces[at] = appends.add(at)) !== at) return null;
  for (const at of put) pieces[at] = puts.add(at);
  /** For an append that a get shows, the piece before it. */
  const previous = new Int32Array(operations.length).fill(none);
  const splitter = new Splitter(lengthMax);
  const { lastPiece, lastStart, isAmbiguous } = splitter;
  for (const at of gets) {
    const text = texts[at] as string;
    pieces[at] = splitter.split(text, puts, appends);
    if (pieces[at] === none) return 'violation';
    if (isAmbiguous[text.length] === 1) return null;
    for (let end = text.length; end > 0; end = lastStart[end] as number) {
      const piece = lastPiece[end] as Piece;
      if (operations[piece]?.input.kind === 'put') break;
      const before = lastPiece[lastStart[end] as number] as Piece;
      // An append takes effect once, so it cannot follow two different writes.
      if (previous[piece] !== none && previous[piece] !== before) return 'violation';
      previous[piece] = before;
    }
  }
  return buildRegister<TextInput, TextOutput, Piece>(operations, empty, ({ kind }, _output, numberOf, at) => {
    const [piece, before] = [pieces[at] as Piece, previous[at] as Piece];
    if (kind === 'get')
      return piece === none ? [Condition.any, 0, noValue] : [Condition.equal, numberOf(piece), noValue];
    return before === none
      ? [Condition.any, 0, numberOf(piece)]
      : [Condition.equal, numberOf(before), numberOf(piece)];
  });
}
