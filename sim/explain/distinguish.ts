/**
 * Keeps shortened labels distinguishable. A label is cut at a fixed length, so two long statements that start
 * alike would read the same. Those give up their middle instead, to show where they differ:
 *
 *     UPDATE accounts SET balance = 0, …       UPDATE accounts SET balance = 0, … WHERE id = 1
 *     UPDATE accounts SET balance = 0, …   =>  UPDATE accounts SET balance = 0, … WHERE id = 2
 */
import { redactText } from '../trace/redaction/redact.ts';
import { abridge, type Action, ellipsis, type Leg } from './action.ts';

/** The characters that a label has for the start of its text, and for the part that differs. */
const headMax = 36;
const differenceMax = 44;
const textMax = 4096;
/** The words to show before the first one that differs. */
const contextWords = 3;
/** Splits a text into words that keep their separators. */
const afterSeparator = /(?<=[\s,{(?&/])/;

/** Shortens each text so that it shows where it first differs from the text that is most like it. */
export function abridgeApart(texts: readonly string[]): string[] {
  // Redact first: cutting the middle could remove the `password=` by which a credential is recognized.
  const wordLists = texts.map((text) => abridge(redactText(text), textMax).split(afterSeparator));
  return wordLists.map((words) => {
    const differences = wordLists.map((other) => indexOfDifference(words, other));
    // The most similar text is the one that differs latest. Equal texts give -1, and so do not count.
    return abridgeAround(words, Math.max(0, ...differences));
  });
}

/** Returns the first index at which two lists of words differ, or -1 if they are equal. */
function indexOfDifference(a: readonly string[], b: readonly string[]): number {
  const longer = a.length > b.length ? a : b;
  return longer.findIndex((_, index) => a[index] !== b[index]);
}

/**
 * Shortens a text so that the word at `index` stays visible, as in the example above. The text is split a few
 * words before that one. The head gets `headMax` characters, and the rest gets `differenceMax`.
 */
function abridgeAround(words: readonly string[], index: number): string {
  const lengthThroughWord = (first: number): number => words.slice(first, index + 1).join('').length;
  // Drop words of context until the word at `index` fits.
  let splitAt = Math.max(0, index - contextWords);
  while (splitAt < index && lengthThroughWord(splitAt) >= differenceMax) splitAt++;
  const head = words.slice(0, splitAt).join('');
  const rest = words.slice(splitAt).join('');
  // If that word is too long even on its own, the limit grows to fit it.
  const restMax = Math.max(differenceMax, lengthThroughWord(splitAt) + ellipsis.length);
  // A short head stays whole, and leaves its spare room to the rest.
  const spareRoom = headMax - head.length;
  if (spareRoom >= 0) return head + abridge(rest, restMax + spareRoom);
  const shortHead = abridge(head, headMax);
  // `abridge` adds no ellipsis if collapsing whitespace was enough to make the head fit.
  const headWithEllipsis = shortHead.endsWith(ellipsis) ? shortHead : shortHead + ellipsis;
  return `${headWithEllipsis} ${abridge(rest, restMax)}`;
}

/** Returns new summaries for those actions, requests and responses that differ but would read the same. */
export function distinctSummaries(shown: readonly (Action | Leg)[]): Map<Action | Leg, string> {
  const summaries = new Map<Action | Leg, string>();
  const truncated = shown.map(truncationOf).filter((each) => each !== undefined);
  for (const alike of Map.groupBy(truncated, ({ summary }) => summary).values()) {
    const fullTexts = alike.map(({ fullText }) => fullText);
    const areTrulyEqual = new Set(fullTexts).size === 1;
    if (areTrulyEqual) continue;
    const distinct = abridgeApart(fullTexts);
    for (const [index, { owner }] of alike.entries()) summaries.set(owner, distinct[index] as string);
  }
  return summaries;
}

/**
 * Returns a summary that was cut short, with the full text from which it can be cut differently. Returns
 * undefined if the summary is complete, or is not the start of the text, as with a reformatted JSON log line.
 */
function truncationOf(owner: Action | Leg) {
  if (!('summary' in owner) || !owner.summary.endsWith(ellipsis)) return undefined;
  const { summary, text = '' } = owner;
  const fullText = abridge(text, textMax);
  return fullText.startsWith(summary.slice(0, -ellipsis.length)) ? { owner, summary, fullText } : undefined;
}
