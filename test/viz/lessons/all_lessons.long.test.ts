import { describe, expect, it } from 'vitest';
import { lessons } from '../../../viz/lessons/all_lessons.ts';
import { renderText, resolveScenes } from '../../../viz/lessons/lesson.ts';
import { translated } from '../../../viz/model/text.ts';
import { inChinese } from '../languages.ts';
import { checkEnd, checkLesson, checkNoHints } from './check_lesson.ts';
import { simulateRuns } from './simulate_runs.ts';
import { checkStageText } from './stage_text.ts';
import { patternOf, standardTerms } from './technical_terms.ts';

describe('every lesson', () => {
  it.each(lessons)('$id holds at every step', (lesson) => {
    checkLesson(lesson);
  });

  it.each(lessons)('$id does not give away an answer early', (lesson) => {
    checkNoHints(lesson);
  });

  it.each(lessons)('$id shows no text from its trace', (lesson) => {
    checkStageText(lesson);
  });

  it.each(lessons)('$id can continue live', (lesson) => {
    checkEnd(lesson);
  });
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

it.for(['en', 'zh'] as const)(
  'the course defines each standard term where it first uses it: %s',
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
