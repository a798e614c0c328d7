/** The messages' templates and the viewer's strings can be translated. test/e2e/release checks that they are. */
import { expect, it } from 'vitest';
import { sectionsOf } from '../viz/languages.ts';
import { chineseById } from '../viz/translated.ts';
import { idsOfSources, textsOfSources, translationGaps } from './translatable_strings.ts';

const found = textsOfSources();
const { messages, properties } = idsOfSources();
const templates = new Map(messages.map(({ id, template }) => [id, template]));
const byId = chineseById();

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
  expect(found.page).toEqual(expect.arrayContaining(Object.keys(sectionsOf('en').page ?? {})));
});

it('marks every user-facing string of the viewer for translation', () => {
  expect(found.unmarked).toEqual([]);
});
