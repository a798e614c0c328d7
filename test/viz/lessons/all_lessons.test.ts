import { describe, expect, it } from 'vitest';
import { course, lessons } from '../../../viz/lessons/all_lessons.ts';
import { renderText, resolveScenes } from '../../../viz/lessons/lesson.ts';
import { translated } from '../../../viz/model/text.ts';
import { sample } from '../../support/runs.ts';
import { itHoldsWithSeeds } from '../../support/seeded_items.ts';
import { inChinese } from '../languages.ts';
import { checkEnd, checkLesson, checkNoHints, checkVerdicts } from './check_lesson.ts';
import { simulateRuns } from './simulate_runs.ts';
import { checkStageText, checkSubjects } from './stage_text.ts';
import { patternOf, standardTerms } from './technical_terms.ts';

const directory = new URL('../../../viz/lessons/', import.meta.url);

describe('the lesson', () => {
  for (const own of lessons) {
    const ownSeeds = own.runs.map(({ seed }) => seed);
    itHoldsWithSeeds({ id: own.id, directory, seeds: ownSeeds }, (seeds) => {
      const runs = own.runs.map((run, at) => ({ ...run, seed: seeds[at] as string }));
      // The tests share the simulations of a lesson's own runs.
      const lesson = seeds === ownSeeds ? own : { ...own, runs };
      checkVerdicts(lesson);
      checkLesson(lesson);
      checkNoHints(lesson);
      checkStageText(lesson);
      checkSubjects(lesson);
      checkEnd(lesson);
    });
  }
});

/** Returns the course's text in reading order. A lesson's title may name a term that the lesson then defines. */
function readCourse(): string {
  const texts = lessons.flatMap((lesson) => [
    ...resolveScenes(lesson, simulateRuns(lesson)).flatMap((scene, at) => {
      const {
        terms = [],
        text,
        title,
        question,
        answer,
        assert,
      } = lesson.steps[at] as (typeof lesson.steps)[number];
      const all = [...terms, text, title, question.prompt, ...question.choices, answer, assert.claim];
      return all.map((each) => renderText(each, scene));
    }),
    translated(lesson.end),
  ]);
  return texts.join('\n');
}

it.for(sample(['en', 'zh'] as const, (language) => language === 'en'))(
  'the course defines each standard term where it first uses it: %s',
  { tags: 'slow' },
  (language) => {
    const text = language === 'zh' ? inChinese(readCourse) : readCourse();
    for (const term of standardTerms[language]) {
      const at = text.search(patternOf(term));
      const line = text.slice(text.lastIndexOf('\n', at) + 1, text.indexOf('\n', at));
      const asterisks = text.slice(0, at).replaceAll(/[^*]/g, '').length;
      expect.soft(at >= 0 && asterisks % 2 === 1, `"${term}" in: ${line}`).toBe(true);
    }
  },
);

it('a step has at most 60 words on average, from its title to its answer', { tags: 'slow' }, () => {
  const counts = lessons.flatMap((lesson) =>
    resolveScenes(lesson, simulateRuns(lesson)).map((scene, at) => {
      const { title, terms = [], text, question, answer } = lesson.steps[at] as (typeof lesson.steps)[number];
      const all = [title, ...terms, text, question.prompt, ...question.choices, answer];
      return all.flatMap((each) => renderText(each, scene).split(' ')).length;
    }),
  );
  expect(counts.reduce((sum, count) => sum + count) / counts.length).toBeLessThanOrEqual(60);
});

it('the lessons outside the course keep their ids', () => {
  expect(lessons.filter((lesson) => !course.includes(lesson)).map(({ id }) => id)).toEqual([
    'v2-watch',
    'quota',
  ]);
});
