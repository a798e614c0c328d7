import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { root } from './sources.ts';
import { textsOfSources } from './texts.ts';

const sectionsOf = (language: string): Record<string, Record<string, string>> =>
  JSON.parse(readFileSync(join(root, `viz/languages/${language}.json`), 'utf8')) as Record<
    string,
    Record<string, string>
  >;

const found = textsOfSources();

it.each(['page', 'lessons', 'simulator'] as const)(
  'viz/languages/zh.json has under "%s" every text of the sources, and no other',
  (section) => {
    const known = sectionsOf('zh')[section] ?? {};
    const used = new Set(found[section]);
    expect({
      missing: found[section].filter((english) => (known[english] ?? '') === ''),
      unused: Object.keys(known).filter((english) => !used.has(english)),
    }).toEqual({ missing: [], unused: [] });
  },
);

it('English has plurals for texts that exist', () => {
  expect(found.page).toEqual(expect.arrayContaining(Object.keys(sectionsOf('en')['page'] ?? {})));
});

it('no sentence of the page stands there without its mark', () => {
  expect(found.unmarked).toEqual([]);
});
