/** The catalogues as the build makes them, for tests without a build. Who imports this hears English, with its plurals. */
import { readFileSync } from 'node:fs';
import MessageFormat from '@messageformat/core';
import { type Language, type Message, speak } from '../../viz/model/text.ts';
import { languageOf } from '../../viz/model/translator.ts';

type Texts = Readonly<Record<string, string>>;
export type Sections = Partial<Record<'page' | 'lessons' | 'stories' | 'simulator' | 'pieces', Texts>>;

export function sectionsOf(language: string): Sections {
  return JSON.parse(
    readFileSync(new URL(`../../viz/languages/${language}.json`, import.meta.url), 'utf8'),
  ) as Sections;
}

function compiled(language: string, texts: Texts): Record<string, Message> {
  const format = new MessageFormat(language);
  // When it is first used: most never are.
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
speak(english);

let chinese: Language | undefined;

export function inChinese<Result>(work: () => Result): Result {
  if (chinese === undefined) {
    const { page, lessons, stories, simulator, pieces } = sectionsOf('zh');
    chinese = languageOf({
      messages: compiled('zh', { ...page, ...lessons, ...stories }),
      simulator: compiled('zh', { ...simulator, ...pieces }),
    });
  }
  speak(chinese);
  try {
    return work();
  } finally {
    speak(english);
  }
}
