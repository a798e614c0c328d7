import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { missingBugs, plantedBugs } from '../../scenarios/bugs/registry.ts';
import { allStories, unlisted } from '../../scenarios/catalogue.ts';
import { root } from './sources.ts';
import { textsOfSources } from './texts.ts';

const sectionsOf = (language: string): Record<string, Record<string, string>> =>
  JSON.parse(readFileSync(join(root, `viz/languages/${language}.json`), 'utf8')) as Record<
    string,
    Record<string, string>
  >;

/** What scenarios and known bugs say of themselves, from their records: if it has a word, and no other section has it. */
function textsOfStories(): string[] {
  const { stories: _, ...others } = sectionsOf('zh');
  return [
    ...[...allStories, ...unlisted].flatMap(({ sentence, sometimes }) => [
      sentence,
      ...sometimes.map(({ goal }) => goal),
    ]),
    ...plantedBugs.flatMap((bug) => [
      bug.title,
      bug.source,
      bug.versions,
      bug.cause,
      bug.guarantee,
      bug.check,
      bug.missed,
      bug.lesson,
    ]),
    ...plantedBugs.flatMap(({ script }) => script?.schedule ?? []),
    ...missingBugs.flatMap(({ title, why }) => [title, why]),
  ].filter(
    (english) =>
      /\b(?!etcd|raft|bbolt)[a-z]{2,}\b/.test(english) &&
      Object.values(others).every((texts) => !(english in texts)),
  );
}

const found = { ...textsOfSources(), stories: textsOfStories() };

it.each(['page', 'lessons', 'simulator', 'stories'] as const)(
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
