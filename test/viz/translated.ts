import { readdirSync, readFileSync } from 'node:fs';

const file = new URL('../../viz/languages/zh.json', import.meta.url);
const sections = JSON.parse(readFileSync(file, 'utf8')) as Record<string, Record<string, string>>;
const translatable = new Set(
  Object.values(sections).flatMap((texts) =>
    Object.keys(texts).filter((english) => /\p{Script=Han}/u.test(texts[english] ?? '')),
  ),
);

/**
 * Returns the strings that are shown in English although zh.json translates them, because the viewer did not
 * look them up. A string without a translation may stay in English.
 */
export function ignoredTranslations(shown: readonly string[]): string[] {
  return shown.map((text) => text.trim()).filter((text) => text.includes(' ') && translatable.has(text));
}

/** All Chinese translations that are keyed by message id or property id. */
export function chineseById(): Record<string, string> {
  const directory = new URL('../../viz/languages/zh/', import.meta.url);
  return Object.fromEntries(
    readdirSync(directory).flatMap((name) =>
      Object.entries(JSON.parse(readFileSync(new URL(name, directory), 'utf8')) as Record<string, string>),
    ),
  );
}
