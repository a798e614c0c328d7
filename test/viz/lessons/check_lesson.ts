import { expect } from 'vitest';
import { endsOf, type Lesson, runAddress, say, walk, type Words } from '../../../viz/lessons/lesson.ts';
import { liveStart } from '../../../viz/live/live_start.ts';
import { hasEnglish } from '../../../viz/model/translator.ts';
import { LiveSession } from '../../../viz/worker/live_session.ts';
import { inChinese } from '../languages.ts';
import { madeRuns } from './made_runs.ts';

/** Every number and every name of a machine. */
const factsIn = (text: string): Set<string> => new Set(text.match(/[nc]?\d+(?:[.,]\d+)*/g));

/** Makes a lesson's runs and holds every step to what it says of them, in both languages. */
export function checkLesson(lesson: Lesson): void {
  const runs = madeRuns(lesson);
  const scenes = walk(lesson, runs);
  scenes.forEach((scene, at) => {
    const step = lesson.steps[at];
    if (step === undefined) throw new Error('a scene without a step');
    expect(scene.shown, `${step.title}: the answer comes with or after the question`).toBeGreaterThanOrEqual(
      scene.at,
    );
    expect(step.assert.holds(scene), `${step.title}: ${say(step.assert.says, scene)}`).toBe(true);
    const texts: readonly Words[] = [step.text, step.answer, step.question.ask, ...step.question.choices];
    for (const words of texts) expect(say(words, scene)).not.toMatch(/undefined|NaN|lane \d|n0\b|^\s*$/);
    for (const words of [...texts, step.title, step.assert.says, lesson.end]) {
      const [english, chinese] = [say(words, scene), inChinese(() => say(words, scene))];
      expect(factsIn(chinese), chinese).toEqual(factsIn(english));
      expect(hasEnglish(chinese), chinese).toBe(false);
    }
    expect(
      inChinese(() => step.assert.holds(scene)),
      step.title,
    ).toBe(true);
    const choices = inChinese(() => step.question.choices.map((words) => say(words, scene)));
    expect(new Set(choices).size, step.title).toBe(choices.length);
  });
}

/** At its end a lesson hands over each of its clusters, live, at the very point at which it was left. */
export function checkEnd(lesson: Lesson): void {
  const runs = madeRuns(lesson);
  const ends = endsOf(lesson, runs, walk(lesson, runs));
  lesson.runs.forEach((run, at) => {
    const start = liveStart(new URL(`http://page/${runAddress(run, ends[at] ?? 0)}`));
    if (start === null) throw new Error(`${lesson.id}: no live run`);
    expect(start.toNs).toBe(ends[at]);
    const live = new LiveSession(start.spec, null);
    const { info, nowNs, over } = live.advance(start.toNs);
    const { trace } = runs[at] as (typeof runs)[number];
    const before = trace.timesNs.subarray(0, trace.length).filter((ns) => ns <= start.toNs).length;
    expect({ events: info.summary.traceEvents, nowNs, over }).toEqual({
      events: before,
      nowNs: start.toNs,
      over: false,
    });
    expect(live.act([{ kind: 'heal' }]).done).toBe(1);
    expect(live.advance(start.toNs + 50_000_000).info.summary.traceEvents).toBeGreaterThan(before);
  });
}
