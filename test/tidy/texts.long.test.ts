import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { missingBugs, plantedBugs } from '../../scenarios/bugs/registry.ts';
import { allStories, unlisted } from '../../scenarios/catalogue.ts';
import { kindSchemas, roleNames } from '../../sim/trace/kinds.ts';
import { groupNames, plainName } from '../viz/page_model.ts';
import { root } from './sources.ts';
import { textsOfSources, translationGaps } from './texts.ts';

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

// The viewer falls back to English, so gaps in a translation are listed and never fail.
afterAll(() => {
  const chinese = sectionsOf('zh');
  const gaps = (['page', 'lessons', 'simulator', 'stories'] as const).flatMap((section) =>
    translationGaps(found[section], chinese[section] ?? {}).map((gap) => ({ section, ...gap })),
  );
  const names = [...roleNames, ...kindSchemas.map(({ name }) => name), ...groupNames].map(plainName);
  const missingNames = names
    .filter((name) => Object.values(chinese).every((texts) => !Object.hasOwn(texts, name)))
    .map((english) => ({ section: 'pieces', kind: 'missing', english }));
  const lines = [...gaps, ...missingNames].map(
    ({ section, kind, english }) => `  ${kind} in "${section}": ${JSON.stringify(english)}\n`,
  );
  process.stdout.write(`viz/languages/zh.json: ${lines.length} missing or unused\n${lines.join('')}`);
});

it('finds missing, empty and unused translations', () => {
  expect(translationGaps(['kept', 'new', 'empty'], { kept: '留', empty: '', old: '旧' })).toEqual([
    { kind: 'missing', english: 'new' },
    { kind: 'missing', english: 'empty' },
    { kind: 'unused', english: 'old' },
  ]);
});

it('English has plurals for texts that exist', () => {
  expect(found.page).toEqual(expect.arrayContaining(Object.keys(sectionsOf('en')['page'] ?? {})));
});

it('no sentence of the page stands there without its mark', () => {
  expect(found.unmarked).toEqual([]);
});
