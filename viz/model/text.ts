/**
 * How the page says something: in which language, and how it writes lengths of time, counts, names and errors.
 *
 * A text stands in English where it is used, and that English is its name in the catalogues (viz/languages), which hold ICU messages:
 *
 *     t`${count} events`           zh.json   "{0} events": "{0, number} 个事件"
 *                                  en.json   "{0} events": "{0, plural, one {# event} other {# events}}"      only where English needs it
 *     later('next event')          in a table that is made before the language is known; whoever shows it calls `translated`
 *     translatedMessage(message)   for a message of the simulator, which is translated by its id (viz/languages/zh)
 */
import { momentText } from '../../sim/base/moment_text.ts';
import { messageOfError, renderField, type StructuredMessage } from '../../sim/base/message.ts';
import type { Property } from '../../sim/trace/violation.ts';

/** A text, or what makes one of the values that are put into it. */
export type Message = string | ((values: object) => string);

export interface Language {
  /** Keyed by the English text. A text without an entry is shown in English. */
  readonly messages: Readonly<Record<string, Message>>;
  /** The simulator's messages and guarantees, keyed by message id or property id. */
  readonly byId?: Readonly<Record<string, Message>>;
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
  const message = spoken.messages[english];
  return typeof message === 'string' ? message : english;
}

/** Renders a message in the current language. Without a translation, the whole message stays English. */
export function translatedMessage(structured: StructuredMessage | undefined): string {
  if (structured === undefined) return '';
  const { messageId, fields, message } = structured;
  const { byId = {} } = spoken;
  // Ids come from untrusted trace files, so `constructor` must not match.
  const translation = Object.hasOwn(byId, messageId) ? byId[messageId] : undefined;
  if (typeof translation !== 'function') return translation ?? message;
  const rendered = Object.entries(fields).map(
    ([name, value]) => [name, renderField(name, value, translatedMessage)] as const,
  );
  return translation(Object.fromEntries(rendered));
}

/** A property's guarantee in the current language, or in English if it has no translation. */
export function translatedGuarantee({ id, guarantee }: Property): string {
  const translation = spoken.byId?.[id];
  return typeof translation === 'string' ? translation : translated(guarantee);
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

/** An error's message in the current language. */
export function reasonOf(error: unknown): string {
  return translatedMessage(messageOfError(error));
}
