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
import { getOrInsert } from '../../../core/base/maps.ts';
import type { TextInput, TextOperation, TextOutput } from '../history/operation.ts';
import { buildRegister, Condition, noValue, type Register } from './register.ts';

/** A string that some operation puts or appends. It is also the register's value after that write. */
interface Piece {
  /** For an append that a get shows, the piece before it. */
  previous: Piece | null;
}

/** The strings that one kind of write has written. */
class Pieces {
  private readonly byText = new Map<string, Piece>();
  /** The lengths of the strings, by their first `headLength` characters. */
  private readonly lengths = new Map<string, number[]>();
  private readonly headLength: number;

  /** None of the `texts` may be empty. */
  constructor(texts: readonly string[]) {
    this.headLength = texts.reduce((shortest, { length }) => Math.min(shortest, length), Infinity);
    for (const text of texts) {
      this.byText.set(text, { previous: null });
      const lengths = getOrInsert(this.lengths, text.slice(0, this.headLength), (): number[] => []);
      if (!lengths.includes(text.length)) lengths.push(text.length);
    }
  }

  get size(): number {
    return this.byText.size;
  }

  get(text: string): Piece | undefined {
    return this.byText.get(text);
  }

  /** Visits each piece that occurs in `text` at the index `from`. */
  visitAt(text: string, from: number, visitor: (piece: Piece, end: number) => void): void {
    for (const length of this.lengths.get(text.slice(from, from + this.headLength)) ?? []) {
      const piece = from + length <= text.length ? this.get(text.slice(from, from + length)) : undefined;
      if (piece !== undefined) visitor(piece, from + length);
    }
  }
}

/** A way to build the start of a text, as a list that is linked from its last piece. */
interface Split {
  readonly piece: Piece;
  readonly before: Split | null;
  /** Whether other pieces build the same start. */
  isAmbiguous: boolean;
}

/** Splits a text into a put, or `empty`, and the appends after it. Undefined if that is impossible. */
function splitText(text: string, empty: Piece, puts: Pieces, appends: Pieces): Split | undefined {
  const start: Split = { piece: empty, before: null, isAmbiguous: false };
  // The splits that have yet to be extended, by the index at which they end.
  const splits = new Map([[0, start]]);
  let before: Split | null = null;
  const extend = (piece: Piece, end: number): void => {
    const other = splits.get(end);
    if (other === undefined) splits.set(end, { piece, before, isAmbiguous: before?.isAmbiguous ?? false });
    else other.isAmbiguous = true;
  };
  puts.visitAt(text, 0, extend);
  while (splits.size > 0) {
    let from = text.length;
    for (const end of splits.keys()) from = Math.min(from, end);
    before = splits.get(from) as Split;
    if (from === text.length) return before;
    splits.delete(from);
    appends.visitAt(text, from, extend);
  }
  return undefined;
}

/**
 * Returns the register that stands for one key's operations, or `violation` if no order of the writes builds
 * the texts that the gets returned. Returns null if the texts do not reveal the order: an append is empty or
 * repeated, or a text splits into writes in two ways.
 */
export function registerOfTexts(operations: readonly TextOperation[]): Register | 'violation' | null {
  const [put, appended]: [string[], string[]] = [[], []];
  for (const { input } of operations) {
    if (input.kind === 'append') appended.push(input.value);
    else if (input.kind === 'put' && input.value !== '') put.push(input.value);
  }
  if (appended.includes('')) return null;
  const appends = new Pieces(appended);
  if (appends.size < appended.length) return null;
  const puts = new Pieces(put);
  const empty: Piece = { previous: null };
  const lastPieces = new Map<string, Piece>();
  for (const { input, outcome } of operations) {
    if (input.kind !== 'get' || outcome.status !== 'ok') continue;
    const text = outcome.output;
    if (typeof text !== 'string') return 'violation';
    if (lastPieces.has(text)) continue;
    const split = splitText(text, empty, puts, appends);
    if (split === undefined) return 'violation';
    if (split.isAmbiguous) return null;
    lastPieces.set(text, split.piece);
    for (let at = split; at.before !== null; at = at.before) {
      // An append takes effect once, so it cannot follow two different writes.
      if ((at.piece.previous ??= at.before.piece) !== at.before.piece) return 'violation';
    }
  }
  return buildRegister<TextInput, TextOutput, Piece>(
    operations,
    empty,
    ({ kind, value }, output, numberOf) => {
      if (kind === 'get') {
        const last = typeof output === 'string' ? lastPieces.get(output) : undefined;
        return last === undefined ? [Condition.any, 0, noValue] : [Condition.equal, numberOf(last), noValue];
      }
      const piece = (kind === 'put' ? puts : appends).get(value) ?? empty;
      const { previous } = piece;
      return previous === null
        ? [Condition.any, 0, numberOf(piece)]
        : [Condition.equal, numberOf(previous), numberOf(piece)];
    },
  );
}
