/**
 * How long a slow beginner needs from the start page to the answer that says what a majority is. Nothing is timed; it is a sum:
 *
 *     reading    200 English words a minute, or 300 Chinese characters (a name or a number is one; punctuation is none)
 *     films      each to its end, before the question and after it, and nobody reads meanwhile but the stage's own words
 *     clicks     2 s each: the door, a choice, "Next"
 *     loading    2.5 s for the start page and for each lesson, as on one busy core
 *
 * Read are the start page's headline, its lead and the beginner's door; of the lessons every title, text, question, choice, answer and end.
 */
import { expect, it } from 'vitest';
import { fromZero } from '../../../viz/lessons/from_zero.ts';
import { type Lesson, type LessonStep, nsOf, say, type Scene, walk } from '../../../viz/lessons/lesson.ts';
import { t, translated } from '../../../viz/model/text.ts';
import { filmAfter } from '../../../viz/panels/stage.ts';
import { welcome } from '../../../viz/page/start_page.ts';
import { inChinese } from '../languages.ts';
import { madeRuns } from './made_runs.ts';

const perMinute = { en: 200, zh: 300 };
const [clickSeconds, loadSeconds, frameMs] = [2, 2.5, 1000 / 60];

const unitsOf = (text: string): number => text.match(/\p{Script=Han}|[\w’]+/gu)?.length ?? 0;

function filmSeconds({ plain }: Lesson, { camera }: LessonStep, { run, at, shown }: Scene): number {
  let frames = 0;
  for (let ns = Math.max(0, nsOf(run, at) - camera.beforeMs * 1e6); ns < nsOf(run, shown); frames++)
    ns = filmAfter(run, ns, frameMs, plain);
  return (frames * frameMs) / 1000;
}

function theWay(): { units: number; films: number; clicks: number } {
  const read: string[] = Object.values(welcome());
  let [films, clicks] = [0, 0];
  for (const lesson of fromZero) {
    read.push(translated(lesson.title));
    for (const [at, scene] of walk(lesson, madeRuns(lesson)).entries()) {
      const step = lesson.steps[at] as LessonStep;
      const { title, text, question, answer } = step;
      read.push(
        ...[title, text, question.ask, ...question.choices, answer].map((words) => say(words, scene)),
      );
      read.push(t`Not quite`);
      films += filmSeconds(lesson, step, scene);
      // One to come here, one to choose.
      clicks += 2;
      if (/\*(?:majority|多数派)\*/.test(say(answer, scene)))
        return { units: unitsOf(read.join(' ')), films, clicks };
    }
    read.push(t`What to remember`, translated(lesson.end));
    clicks += 1;
  }
  throw new Error('no answer says what a majority is');
}

it.each(['en', 'zh'] as const)(
  'a slow beginner knows what a majority is within five minutes: %s',
  (language) => {
    const { units, films, clicks } = language === 'zh' ? inChinese(theWay) : theWay();
    const seconds =
      (60 * units) / perMinute[language] +
      films +
      clicks * clickSeconds +
      (1 + fromZero.length) * loadSeconds;
    expect(seconds, `${units} to read, ${films.toFixed(0)} s of film, ${clicks} clicks`).toBeLessThanOrEqual(
      300,
    );
  },
);
