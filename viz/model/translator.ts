/**
 * What the simulator has said, in another language. A trace has its violations and faults in English, and always will: it is read by the command
 * line, too, and has one digest for everybody. So a sentence is taken apart again, by the very templates that it was made of:
 *
 *     n2 leads term 4, but its log does not have it: ...
 *     {0} leads term {1}, but its log {2}: ...                 {0} = n2, {1} = 4, {2} = does not have it, which is a template again
 *
 * Of several ways to read it, the one wins that leaves the fewest English words, and then the one with the fewest templates. What stands in
 * quotes or brackets is never cut: that is somebody's key or value. Nor is what a translation puts between “ and ”: a program's own error. A sentence that is only half understood stays English as a whole.
 */
import type { Language, Message } from './text.ts';

export interface Catalogue extends Language {
  /** By their English templates. */
  readonly simulator: Readonly<Record<string, Message>>;
}

interface Template {
  /** What a text must have, to be worth the pattern. */
  readonly pieces: readonly string[];
  readonly names: readonly string[];
  readonly pattern: RegExp;
  readonly message: Message;
  /** By value: it is kept as it is. */
  readonly isKept: readonly boolean[];
}

interface Reading {
  readonly text: string;
  readonly cost: number;
}

const quoted = String.raw`"(?:[^"\\]|\\.)*"`;
const bracketed = String.raw`\((?:[^()]|\((?:[^()]|\([^()]*\))*\))*\)`;
const value = `(?:${quoted}|${bracketed}|[^"(])*?`;
const isWhole = new RegExp(`^${value}$`, 's');
const calls = new RegExp(`${quoted}|“[^”]*”|\\w+${bracketed}`, 'g');
const clause = /[,:;?] /;

/** Traces come from anybody: what is longer, or can be cut in more ways, is not read. */
const lettersMax = 700;
const cutsMax = 400;
const knownMax = 5000;
/** Any number of templates costs less than one word that stays English. */
const wordCost = 100;

export function languageOf({ messages, simulator }: Catalogue): Language {
  const templates = Object.entries(simulator)
    .map(([english, message]) => templateOf(english, message))
    .toSorted((a, b) => b.pieces.join('').length - a.pieces.join('').length);
  const known = new Map<string, string | undefined>();
  const fromEnglish = (english: string): string | undefined => {
    if (known.has(english)) return known.get(english);
    // The page's own texts are not to be taken apart.
    if (Object.hasOwn(messages, english) && !Object.hasOwn(simulator, english)) return undefined;
    if (known.size > knownMax) known.clear();
    const exact = Object.hasOwn(simulator, english) ? simulator[english] : undefined;
    if (typeof exact === 'string') return exact;
    const isRead = english.length <= lettersMax && isWhole.test(english);
    const text = isRead ? read(english, templates, new Map()).text : english;
    known.set(english, 2 * wordsIn(text) < wordsIn(english) && !hasEnglish(text) ? text : undefined);
    return known.get(english);
  };
  return { messages, fromEnglish };
}

/** Units, paths and names like MsgApp are no words. */
function wordsIn(text: string): number {
  return text.replaceAll(calls, '').match(/(?<![\w/.])(?![mn]s\b)[A-Za-z][a-z]+(?![\w/])/g)?.length ?? 0;
}

/** Three words in a row, outside of calls and quotes. */
export function hasEnglish(text: string): boolean {
  return /\b[a-z]{2,} [a-z]{2,} [a-z]{2,}\b/i.test(text.replaceAll(calls, ''));
}

/** One that begins or ends with a blank or a sign is a piece that was joined to something. */
function templateOf(english: string, message: Message): Template {
  const whole = english.replace(/^(?=[,;:.]? \S)/, '{before}').replace(/(?<=\S )$/, '{after}');
  const parts = whole.split(/\{(\w+)\}/);
  const pieces = parts.filter((_, at) => at % 2 === 0);
  const source = pieces
    .map((piece) => piece.replaceAll(/[.*+?^${}()|[\]\\]/g, '\\$&'))
    // Of two values side by side the second has both.
    .reduce((text, piece, at) => `${text}(${piece === '' && at < pieces.length - 1 ? '' : value})${piece}`);
  const names = parts.filter((_, at) => at % 2 === 1);
  const sample =
    typeof message === 'string' ? '' : message(Object.fromEntries(names.map((name) => [name, name])));
  const isKept = names.map((name) => sample.includes(`“${name}”`));
  return { pieces, names, pattern: new RegExp(`^${source}$`, 's'), message, isKept };
}

function read(english: string, templates: readonly Template[], seen: Map<string, Reading>): Reading {
  const words = wordsIn(english);
  let best = seen.get(english) ?? { text: english, cost: words * wordCost };
  if (words === 0 || seen.has(english) || seen.size > cutsMax) return best;
  seen.set(english, best);
  // A sentence is cut between its clauses first.
  const hasClauses = clause.test(english.replaceAll(calls, ''));
  for (const { pieces, names, pattern, message, isKept } of templates) {
    const found = pieces.every((piece) => english.includes(piece)) ? pattern.exec(english) : null;
    if (found === null) continue;
    const readings = found
      .slice(1)
      .map((part, at) => (isKept[at] === true ? { text: part, cost: 0 } : read(part, templates, seen)));
    const cost = readings.reduce(
      (sum, each) => sum + each.cost,
      hasClauses && !clause.test(pieces.join('')) ? 3 : 1,
    );
    if (cost >= best.cost) continue;
    const values = Object.fromEntries(names.map((name, at) => [name, readings[at]?.text]));
    const text = typeof message === 'string' ? message : message(values);
    best = { text: `${values['before'] ?? ''}${text}${values['after'] ?? ''}`, cost };
  }
  seen.set(english, best);
  return best;
}
