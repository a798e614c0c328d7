/**
 * `npm run suite -- translations`. Only a release needs every translation, because the viewer falls back to English.
 */
import { expect, it } from 'vitest';
import { missingBugs, injectedBugs } from '../../../scenarios/bugs/registry.ts';
import { allScenarios, unlisted } from '../../../scenarios/catalogue.ts';
import { subjects } from '../../../scenarios/listing/subjects.ts';
import { kindSchemas, roleNames } from '../../../sim/trace/kinds.ts';
import { idsOfSources, textsOfSources, translationGaps } from '../../tidy/translatable_strings.ts';
import { sectionsOf } from '../../viz/languages.ts';
import { groupNames, plainName } from '../../viz/page_model.ts';
import { chineseById } from '../../viz/translated.ts';

/**
 * Returns the translatable strings of scenarios and known bugs, except those that another section of the
 * translation file already has.
 */
function stringsOfScenarios(): string[] {
  const { scenarios: _, ...others } = sectionsOf('zh');
  return [
    ...[...allScenarios, ...unlisted].flatMap(({ description, sometimes }) => [
      description,
      ...Object.keys(sometimes ?? {}),
    ]),
    ...Object.values(subjects),
    ...injectedBugs.flatMap((bug) => [
      bug.title,
      bug.source,
      bug.versions,
      bug.cause,
      bug.guarantee,
      bug.missed,
      bug.lesson,
    ]),
    ...injectedBugs.flatMap(({ script }) => script?.schedule ?? []),
    ...missingBugs.flatMap(({ title, why }) => [title, why]),
  ].filter(
    (english) =>
      /\b(?!etcd|raft|bbolt)[a-z]{2,}\b/.test(english) &&
      Object.values(others).every((texts) => !(english in texts)),
  );
}

it('no Chinese translation is missing or unused', () => {
  const found = { ...textsOfSources(), scenarios: stringsOfScenarios() };
  const { messages, properties } = idsOfSources();
  const chinese = sectionsOf('zh');
  const gaps = (['page', 'lessons', 'scenarios'] as const).flatMap((section) =>
    translationGaps(found[section], chinese[section] ?? {}).map((gap) => ({ section, ...gap })),
  );
  const names = [...roleNames, ...kindSchemas.map(({ name }) => name), ...groupNames].map(plainName);
  const missingNames = names
    .filter((name) => Object.values(chinese).every((texts) => !Object.hasOwn(texts, name)))
    .map((english) => ({ section: 'pieces', kind: 'missing', english }));
  const idGaps = translationGaps(
    [...new Set(messages.map(({ id }) => id)), ...properties],
    chineseById(),
  ).map((gap) => ({
    section: 'zh/*.json',
    ...gap,
  }));
  const lines = [...gaps, ...idGaps, ...missingNames].map(
    ({ section, kind, english }) => `${kind} in "${section}": ${JSON.stringify(english)}`,
  );
  expect(lines, 'edit viz/languages').toEqual([]);
});
