import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { Lesson, Scene } from '../../../viz/lessons/lesson.ts';
import {
  clearProgress,
  LessonAnswers,
  lessonToContinue,
  noChoice,
  progressOf,
} from '../../../viz/lessons/progress.ts';

const stored = new Map<string, string>();

beforeEach(() => {
  stored.clear();
  vi.stubGlobal('localStorage', {
    getItem: (key: string) => stored.get(key) ?? null,
    setItem: (key: string, value: string) => stored.set(key, value),
  });
});
afterEach(() => void vi.unstubAllGlobals());

const step = (title: string, choices = ['yes', 'no'], prompt = 'Does it?') => ({
  title,
  question: { prompt, choices },
});
const lesson = (id: string, ...steps: ReturnType<typeof step>[]) => ({ id, steps }) as unknown as Lesson;
const answersTo = (each: Lesson) =>
  new LessonAnswers(
    each,
    each.steps.map(() => ({}) as Scene),
  );

it('finishes a lesson only when every step has an answer', () => {
  const own = lesson('a', step('one'), step('two'), step('three'));
  answersTo(own).write(0, 1);
  answersTo(own).write(2, noChoice);
  expect(answersTo(own).read()).toEqual([1, null, noChoice]);
  expect(progressOf(own)).toEqual({ isFinished: false, answered: 2, address: '#lesson=a&step=2' });
  answersTo(own).write(1, 0);
  expect(progressOf(own)).toEqual({ isFinished: true, answered: 3, address: '#lesson=a' });
  clearProgress(own);
  expect(progressOf(own)).toEqual({ isFinished: false, answered: 0, address: '#lesson=a' });
});

it('keeps an answer with its question and its choice when the lesson changes', () => {
  const before = lesson('a', step('one'), step('two'), step('three'));
  for (const at of [0, 1, 2]) answersTo(before).write(at, 1);
  const after = lesson(
    'a',
    step('new'),
    step('three', ['yes', 'never']),
    step('two', ['yes', 'no'], 'Does it not?'),
    step('one', ['no', 'maybe', 'yes']),
  );
  expect(answersTo(after).read()).toEqual([null, null, null, 0]);
  expect(progressOf(after)).toMatchObject({ isFinished: true, answered: 1 });
});

it('continues after the latest lesson, wherever the course has moved it', () => {
  const [a, b, c, d] = ['a', 'b', 'c', 'd'].map((id) => lesson(id, step('one'))) as [
    Lesson,
    Lesson,
    Lesson,
    Lesson,
  ];
  for (const each of [a, b]) answersTo(each).write(0, 0);
  const courses = [
    [a, b, c, d],
    [c, a, b, d],
    [a, c, b],
    [a, d, c],
    [a, b],
  ];
  expect(courses.map((course) => lessonToContinue(course)?.id)).toEqual(['c', 'd', 'c', 'd', undefined]);
});

it.each(['', '{', 'null', '[]', '{"answers":[7],"isFinished":true}'])(
  'starts again from the record %j',
  (text) => {
    const own = lesson('a', step('one'), step('two'));
    stored.set('detcd-lesson-a', text);
    expect(progressOf(own)).toMatchObject({ isFinished: false, answered: 0 });
    answersTo(own).write(0, 1);
    expect(answersTo(own).read()).toEqual([1, null]);
  },
);
