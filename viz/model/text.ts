/**
 * Translation, and formatting of times, counts, names and errors.
 *
 * UI strings are written in English in the code. The English string is the key in the catalogues
 * (viz/languages), whose values are ICU messages:
 *
 *     t`${count} events`     zh.json  "{0} events": "{0, number} 个事件"
 *                            en.json  "{0} events": "{0, plural, one {# event} other {# events}}"
 *
 * - en.json has only the strings that need plural forms.
 * - `translatable('next event')` marks a string that is defined before the language is known. Pass it to
 *   `translated` to display it.
 * - `translatedMessage(message)` translates a simulator message by its id (viz/languages/zh).
 */
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { messageOfError, renderField, type StructuredMessage } from '../../sim/base/message.ts';
import type { Property } from '../../sim/trace/violation.ts';

/** A translation: a string, or a function that interpolates values. */
export type Message = string | ((values: object) => string);

export interface Language {
  /**
   * The translations of UI strings, keyed by the English text. A string without an entry is shown in English.
   */
  readonly messages: Readonly<Record<string, Message>>;
  /**
   * The translations of the simulator's messages and of its properties' guarantees, keyed by message id or
   * property id.
   */
  readonly byId?: Readonly<Record<string, Message>>;
}

let currentLanguage: Language = { messages: {} };

const loadedLanguages = new Set<Language>();

/** Sets the current language. The caller must re-render anything already displayed. */
export function setLanguage(language: Language): void {
  currentLanguage = language;
  loadedLanguages.add(language);
}

/** Calls `render` once in each language that has been set, and returns the results. */
export function inEachLanguage<Result>(render: () => Result): Result[] {
  if (loadedLanguages.size < 2) return [render()];
  const current = currentLanguage;
  try {
    return [...loadedLanguages].map((language) => {
      currentLanguage = language;
      return render();
    });
  } finally {
    currentLanguage = current;
  }
}

const keys = new WeakMap<TemplateStringsArray, string>();

export function t(pieces: TemplateStringsArray, ...values: readonly (string | number | undefined)[]): string {
  let key = keys.get(pieces);
  if (key === undefined)
    keys.set(pieces, (key = pieces.reduce((text, piece, at) => `${text}{${at - 1}}${piece}`)));
  const message = currentLanguage.messages[key];
  if (message !== undefined) return typeof message === 'string' ? message : message(values);
  let english = pieces[0] as string;
  for (let at = 0; at < values.length; at++) english += `${values[at]}${pieces[at + 1]}`;
  return english;
}

/** Marks a string for translation, so that `npm run suite -- translations` finds it. */
export const translatable = <Text extends string>(english: Text): Text => english;

/** Translates a string. Returns it unchanged if the catalogue has no entry. */
export function translated(english: string): string {
  const message = currentLanguage.messages[english];
  return typeof message === 'string' ? message : english;
}

/**
 * Renders a structured message from the simulator in the current language. If it has no translation, the
 * whole message stays English, including nested messages.
 */
export function translatedMessage(structured: StructuredMessage | undefined): string {
  if (structured === undefined) return '';
  const { messageId, fields, message } = structured;
  const { byId = {} } = currentLanguage;
  // Use `hasOwn`, because ids come from untrusted trace files and could name an inherited property such as
  // `constructor`.
  const translation = Object.hasOwn(byId, messageId) ? byId[messageId] : undefined;
  if (typeof translation !== 'function') return translation ?? message;
  const rendered = Object.entries(fields).map(
    ([name, value]) => [name, renderField(name, value, translatedMessage)] as const,
  );
  return translation(Object.fromEntries(rendered));
}

/** A property's guarantee in the current language, or in English if it has no translation. */
export function translatedGuarantee({ id, guarantee }: Property): string {
  const translation = currentLanguage.byId?.[id];
  return typeof translation === 'string' ? translation : translated(guarantee);
}

/**
 * Formats an axis tick in seconds, with as many decimals as `stepNs` needs. Pass 0 if there is only one tick.
 */
export function tickText(ns: number, stepNs: number): string {
  if (stepNs === 0) return formatVirtualTime(ns);
  let decimals = 0;
  let unitNs = 1_000_000_000;
  while (decimals < 9 && stepNs < unitNs * 0.9999) {
    decimals += 1;
    unitNs /= 10;
  }
  return `${(ns / 1e9).toFixed(decimals)} s`;
}

/**
 * Formats an integer as "1,234,567". Avoids `toLocaleString`, whose first call takes a whole frame to load
 * locale data.
 */
export function formatCount(count: number): string {
  return count < 1000 && count >= 0 ? String(count) : String(count).replaceAll(/\B(?=(?:\d{3})+$)/g, ',');
}

const plainNames = new Map([['preCandidate', 'pre-candidate']]);

/**
 * Turns a camelCase name into display text: "preCandidate" becomes "pre-candidate", and "syncDone" becomes
 * "sync done".
 */
export function plainName(name: string): string {
  let plain = plainNames.get(name);
  if (plain === undefined) {
    plain = name.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
    plainNames.set(name, plain);
  }
  return plain;
}

/** An error's message in the current language. */
export function reasonOf(error: unknown): string {
  return translatedMessage(messageOfError(error));
}
