/**
 * How the page says something: in which language, and how it writes lengths of time, counts, names and errors.
 *
 * A text stands in English where it is used, and that English is its name in the catalogues (viz/languages), which hold ICU messages:
 *
 *     t`${count} events`           zh.json   "{0} events": "{0, number} 个事件"
 *                                  en.json   "{0} events": "{0, plural, one {# event} other {# events}}"      only where English needs it
 *     later('next event')          in a table that is made before the language is known; whoever shows it calls `translated`
 *     translated(sentence)         also for what the simulator has said, which is English in every trace (translator.ts)
 */
import { momentText } from '../../sim/trace/moment_text.ts';

/** A text, or what makes one of the values that are put into it. */
export type Message = string | ((values: object) => string);

export interface Language {
  /** Keyed by the English text. A text without an entry is shown in English. */
  readonly messages: Readonly<Record<string, Message>>;
  /** For a sentence of the simulator; undefined for one that it does not know. */
  readonly fromEnglish?: (text: string) => string | undefined;
}

let spoken: Language = { messages: {} };

/** From now on. What is on the page already has to be made again. */
export function speak(language: Language): void {
  spoken = language;
}

const keys = new WeakMap<TemplateStringsArray, string>();

export function t(pieces: TemplateStringsArray, ...values: readonly (string | number | undefined)[]): string {
  const key = keys.get(pieces) ?? pieces.reduce((text, piece, at) => `${text}{${at - 1}}${piece}`);
  keys.set(pieces, key);
  const message = spoken.messages[key] ?? String.raw({ raw: pieces }, ...values);
  return typeof message === 'string' ? message : message(values);
}

/** Marks a string for translation, so that `npm run translations` finds it. */
export const later = <Text extends string>(english: Text): Text => english;

/** What no catalogue knows stays as it is. */
export function translated(english: string): string {
  const message = spoken.fromEnglish?.(english) ?? spoken.messages[english];
  return typeof message === 'string' ? message : english;
}

/** Labels of an axis whose ticks are `stepNs` apart (0: there is one): seconds with as many decimals as the step needs. */
export function tickText(ns: number, stepNs: number): string {
  if (stepNs === 0) return momentText(ns);
  let decimals = 0;
  let unitNs = 1_000_000_000;
  while (decimals < 9 && stepNs < unitNs * 0.9999) {
    decimals += 1;
    unitNs /= 10;
  }
  return `${(ns / 1e9).toFixed(decimals)} s`;
}

/** A whole number with its thousands set apart: "1,234,567". A browser's own way loads its tables of languages first, which takes a frame. */
export function countWords(count: number): string {
  return String(count).replaceAll(/\B(?=(?:\d{3})+$)/g, ',');
}

/** "preCandidate" becomes "pre-candidate", "syncDone" "sync done". */
export function plainName(name: string): string {
  if (name === 'preCandidate') return 'pre-candidate';
  return name.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
}

/** Why something failed, for people. A worker knows no catalogue: the first line of what it says is translated when the page tells of it. */
export function reasonOf(error: unknown): string {
  return (error instanceof Error ? error.message : String(error)).replace(/.*/, translated);
}
