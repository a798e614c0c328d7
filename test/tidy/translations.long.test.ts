import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { missingBugs, injectedBugs } from '../../scenarios/bugs/registry.ts';
import { allScenarios, unlisted } from '../../scenarios/catalogue.ts';
import { subjects } from '../../scenarios/listing/subjects.ts';
import { kindSchemas, roleNames } from '../../sim/trace/kinds.ts';
import { groupNames, plainName } from '../viz/page_model.ts';
import { root } from './sources.ts';
import { idsOfSources, textsOfSources, translationGaps } from './translatable_strings.ts';
import { chineseById } from '../viz/translated.ts';

const sectionsOf = (language: string): Record<string, Record<string, string>> =>
  JSON.parse(readFileSync(join(root, `viz/languages/${language}.json`), 'utf8')) as Record<
    string,
    Record<string, string>
  >;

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

const found = { ...textsOfSources(), scenarios: stringsOfScenarios() };

const { messages, properties } = idsOfSources();
const templates = new Map(messages.map(({ id, template }) => [id, template]));
const byId = chineseById();

// Missing translations are only listed and never fail the test, because the viewer falls back to English.
afterAll(() => {
  const chinese = sectionsOf('zh');
  const gaps = (['page', 'lessons', 'scenarios'] as const).flatMap((section) =>
    translationGaps(found[section], chinese[section] ?? {}).map((gap) => ({ section, ...gap })),
  );
  const names = [...roleNames, ...kindSchemas.map(({ name }) => name), ...groupNames].map(plainName);
  const missingNames = names
    .filter((name) => Object.values(chinese).every((texts) => !Object.hasOwn(texts, name)))
    .map((english) => ({ section: 'pieces', kind: 'missing', english }));
  const idGaps = translationGaps([...templates.keys(), ...properties], byId).map((gap) => ({
    section: 'zh/*.json',
    ...gap,
  }));
  const lines = [...gaps, ...idGaps, ...missingNames].map(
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

it('gives each message id one template, and no property the id of a message', () => {
  expect(templates.has('raft/two-leaders')).toBe(true);
  expect(messages.filter(({ id, template }) => templates.get(id) !== template)).toEqual([]);
  expect(properties.filter((id) => templates.has(id))).toEqual([]);
});

it('uses the same fields in a translation as in its template', () => {
  const fieldsIn = (text: string) => new Set(text.match(/(?<=\{)\w+(?=[,}])/g));
  for (const [id, template] of templates)
    expect.soft(fieldsIn(byId[id] ?? template), id).toEqual(fieldsIn(template));
});

it('has English plural forms only for strings that exist', () => {
  expect(found.page).toEqual(expect.arrayContaining(Object.keys(sectionsOf('en')['page'] ?? {})));
});

it('marks every user-facing string of the viewer for translation', () => {
  expect(found.unmarked).toEqual([]);
});
