import { describe, it } from 'vitest';
import { lessons } from '../../../viz/lessons/all_lessons.ts';
import { checkEnd, checkLesson, checkNoHints } from './check_lesson.ts';

describe('every lesson', () => {
  it.each(lessons)('$id holds at every step', (lesson) => {
    checkLesson(lesson);
  });

  it.each(lessons)('$id does not give away an answer early', (lesson) => {
    checkNoHints(lesson);
  });

  it.each(lessons)('$id can continue live', (lesson) => {
    checkEnd(lesson);
  });
});
