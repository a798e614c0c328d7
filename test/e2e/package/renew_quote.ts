/** Rewrites the lines that a document quotes from a command's output, so that they match today's output. */
import { lostVerdict } from '../../../tools/renew/verdicts.ts';

/** A number, a hash, or the number in a machine's name. */
const number = String.raw`(?:\b[\da-f]{16}\b|\d+f\d+|\d+(?:[,.]\d+)*)`;
const collapsed = (text: string): string => text.replaceAll(/\s+/g, ' ').trim();
const wordsOf = (line: string): string[] => line.replaceAll(new RegExp(number, 'g'), '0').match(/\w+/g) ?? [];

/** Returns the share of words that two lines have in common, whatever their numbers. Equal lines score highest. */
function similarity(quoted: string, line: string): number {
  if (collapsed(quoted) === collapsed(line)) return quoted.trim() === '' ? 0.5 : 1.1;
  const [ours, theirs] = [wordsOf(quoted), wordsOf(line)];
  const total = ours.length + theirs.length;
  const shared = ours.filter((word) => theirs.includes(word) && theirs.splice(theirs.indexOf(word), 1));
  return total === 0 ? 0 : (2 * shared.length) / total;
}

const similarityMin = 0.5;

/**
 * Returns the consecutive lines that are most like the quote. This is a local alignment (Smith-Waterman). A quoted
 * line that has no counterpart at either end keeps its place.
 */
function renewPassage(quote: readonly string[], lines: readonly string[]): string[] {
  interface Alignment {
    readonly score: number;
    readonly start: number;
    readonly end: number;
  }
  const none: Alignment = { score: 0, start: 0, end: 0 };
  /** The cost of a line that only the output has. */
  const gapCost = 0.05;
  let best = none;
  let above: Alignment[] = [];
  quote.forEach((quoted, row) => {
    const cells: Alignment[] = [];
    lines.forEach((line, at) => {
      const [diagonal, left] = [above[at - 1] ?? none, cells[at - 1] ?? none];
      const score = similarity(quoted, line);
      const matched = {
        score: score < similarityMin ? 0 : diagonal.score + score,
        start: diagonal.score > 0 ? diagonal.start : Math.max(0, at - row),
        end: at + quote.length - row,
      };
      if (matched.score > best.score) best = matched;
      const choices = [matched, above[at] ?? none, { ...left, score: left.score - gapCost }];
      cells.push(choices.reduce((a, b) => (b.score > a.score ? b : a)));
    });
    above = cells;
  });
  if (best === none) throw new Error('The output has nothing like the quoted lines.');
  return lines.slice(best.start, best.end).join('\n').trimEnd().split('\n');
}

/**
 * Returns a quoted line with the numbers of the output. It keeps each `...`, which stands for any text. `renamed` has
 * the numbers that earlier lines have replaced, so that all lines still speak of the same order or entry.
 */
function renewExcerpt(quoted: string, lines: readonly string[], renamed: Map<string, string>): string {
  const output = collapsed(lines.join('\n'));
  const renewed = quoted.split('...').map((part) => {
    if (output.includes(collapsed(part))) return part;
    const pieces = part.split(new RegExp(number));
    const escaped = pieces.map((piece) => piece.replaceAll(/[^\w\s]/g, '\\$&').replaceAll(/\s+/g, '\\s*'));
    const pattern = new RegExp(escaped.join(`(${number})`));
    const closest = lines.toSorted((a, b) => similarity(quoted, b) - similarity(quoted, a));
    const old = [...(part.match(new RegExp(number, 'g')) ?? [])];
    const matches = [...closest, output].flatMap((line) =>
      [pattern.exec(line)?.slice(1)].filter((each) => each !== undefined),
    );
    const agrees = (numbers: readonly string[]): boolean =>
      old.every((each, at) => (renamed.get(each) ?? numbers[at]) === numbers[at]);
    const numbers = matches.find(agrees) ?? matches[0];
    if (numbers !== undefined) {
      old.forEach((each, at) => renamed.set(each, numbers[at] as string));
      return pieces.map((piece, at) => piece + (numbers[at] ?? '')).join('');
    }
    // A line's first word is its label, such as `before` or `after`, so a line with another one is not its successor.
    const line = closest.find((each) => wordsOf(each)[0] === wordsOf(quoted)[0]) ?? '';
    if (part === quoted && similarity(quoted, line) >= similarityMin) return line;
    throw new Error(`The output has nothing like "${quoted.trim()}".`);
  });
  return renewed.join('...');
}

/** Throws if a text lacks a verdict of the quote. A verdict may move, because a swarm sorts its causes by count. */
function checkVerdicts(quote: readonly string[], text: string): void {
  const lost = quote.map((line) => lostVerdict(line, text)).find((verdict) => verdict !== null);
  if (lost !== undefined)
    throw new Error(`The quote would lose the verdict \`${lost}\`. The output is:\n${text}`);
}

/**
 * Returns the renewed quote: consecutive lines of the output if it is verbatim, and otherwise the same excerpts.
 * Throws if the output has nothing like it, or if a verdict would change.
 */
export function renewQuote(
  quote: readonly string[],
  lines: readonly string[],
  isVerbatim: boolean,
): string[] {
  checkVerdicts(quote, lines.join('\n'));
  const renamed = new Map<string, string>();
  const renewed = isVerbatim
    ? renewPassage(quote, lines)
    : quote.map((each) => renewExcerpt(each, lines, renamed));
  const [before, after] = [quote.join('\n'), renewed.join('\n')];
  checkVerdicts(quote, after);
  // Keep the document's layout, such as a cut or a wrapped line, while it is still true.
  const isCurrent = isVerbatim && collapsed(lines.join('\n')).includes(collapsed(before));
  return isCurrent ? [...quote] : renewed;
}
