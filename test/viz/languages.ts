/**
 * Compiles the catalogues as the build does. Importing this module sets the language to English, with
 * plurals.
 */
import { readFileSync } from 'node:fs';
import MessageFormat from '@messageformat/core';
import { type Language, type Message, setLanguage } from '../../viz/model/text.ts';
import { isThorough } from '../support/runs.ts';
import { chineseById } from './translated.ts';

type Texts = Readonly<Record<string, string>>;
export type Sections = Partial<Record<'page' | 'lessons' | 'scenarios' | 'pieces', Texts>>;

export function sectionsOf(language: string): Sections {
  return JSON.parse(
    readFileSync(new URL(`../../viz/languages/${language}.json`, import.meta.url), 'utf8'),
  ) as Sections;
}

function compiled(language: string, texts: Texts): Record<string, Message> {
  const format = new MessageFormat(language);
  // Compile lazily, because most messages are never used.
  const message = (text: string): Message => {
    let made: ((values: never) => string) | undefined;
    return text.includes('{') ? (values) => (made ??= format.compile(text))(values as never) : text;
  };
  return Object.fromEntries(
    Object.entries(texts)
      .filter(([, text]) => text !== '')
      .map(([english, text]) => [english, message(text)]),
  );
}

const english: Language = { messages: compiled('en', sectionsOf('en').page ?? {}) };
setLanguage(english);

/** Whether a string has three English words in a row, outside of calls and quotes. */
export function hasEnglish(text: string): boolean {
  return /\b[a-z]{2,} [a-z]{2,} [a-z]{2,}\b/i.test(text.replaceAll(/"[^"]*"|“[^”]*”|\w+\([^)]*\)/g, ''));
}

let chinese: Language | undefined;

/** Only the long tier may call this, so that a change can be merged without its translations. */
export function inChinese<Result>(work: () => Result): Result {
  if (!isThorough) throw new Error("a test that reads the translations needs { tags: 'long' }");
  if (chinese === undefined) {
    const { page, lessons, scenarios, pieces } = sectionsOf('zh');
    chinese = {
      messages: compiled('zh', { ...page, ...lessons, ...scenarios, ...pieces }),
      byId: compiled('zh', chineseById()),
    };
  }
  setLanguage(chinese);
  try {
    return work();
  } finally {
    setLanguage(english);
  }
}
