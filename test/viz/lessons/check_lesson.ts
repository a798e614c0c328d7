import { expect } from 'vitest';
import {
  endsOf,
  type Lesson,
  type LessonStep,
  runAddress,
  say,
  type Scene,
  walk,
  type Words,
} from '../../../viz/lessons/lesson.ts';
import { liveStart } from '../../../viz/live/live_start.ts';
import { newsAt, restNs } from '../../../viz/panels/stage.ts';
import { LiveSession } from '../../../viz/worker/live_session.ts';
import { hasEnglish, inChinese } from '../languages.ts';
import { madeRuns } from './made_runs.ts';
import { general, type Sentences, sentences } from './sentences.ts';
import { Witness } from './witness.ts';

/** Every number and every name of a machine. */
const factsIn = (text: string): Set<string> => new Set(text.match(/[nc]?\d+(?:[.,]\d+)*/g));

const sentencesOf = (text: string): string[] => text.split(/(?<=[.?!][”)]?) |(?<=[。？！][”）]?)(?![”）]|$)/);

const numerals = { two: '两二', three: '三', four: '四', five: '五', ten: '十', eleven: '十', forty: '四' };

/** Sentence by sentence, the Chinese has the numbers and names of the English, also those in words. */
function checkChinese(words: Words, scene: Scene): void {
  const [english, chinese] = [say(words, scene), inChinese(() => say(words, scene))];
  // Not translated yet, as a whole or in part: `npm run translations` lists it.
  if (chinese === english || hasEnglish(chinese)) return;
  expect.soft(sentencesOf(chinese).map(factsIn), chinese).toEqual(sentencesOf(english).map(factsIn));
  const lost = sentencesOf(english).flatMap((sentence, at) =>
    Object.entries(numerals).filter(
      ([word, signs]) =>
        new RegExp(`\\b${word}\\b`, 'i').test(sentence) &&
        !new RegExp(`[${signs}]`).test(sentencesOf(chinese)[at] ?? ''),
    ),
  );
  expect.soft(lost, chinese).toEqual([]);
}

/** Each sentence that is no question has its entry, each entry its sentence, and what an entry asks of the run is so. */
function checkSentences(texts: readonly Words[], known: Sentences, scene: Scene): void {
  const entries = Object.entries(known).map(([template, check]) => {
    const pattern = template.replaceAll(/[.*+?^$()|[\]\\]/g, '\\$&').replaceAll('{}', '(.+?)');
    return { template, check, pattern: new RegExp(`^${pattern}$`) };
  });
  const said = texts.flatMap((words) => sentencesOf(say(words, scene)));
  for (const sentence of said) {
    const entry = entries[0];
    const values = entry?.pattern.exec(sentence)?.slice(1);
    if (entry === undefined || values === undefined) {
      if (sentence.endsWith('?')) continue;
      throw new Error(
        `sentences.ts must check "${sentence}", or call it general; it has "${entry?.template}"`,
      );
    }
    entries.shift();
    const { check } = entry;
    expect
      .soft(check === general ? 0 : check.length - 1, `values that are checked of: ${sentence}`)
      .toBe(values.length);
    if (check === general) continue;
    const conditions = [check(new Witness(scene), ...values)].flat();
    expect
      .soft(conditions.length > 0 && conditions.every(Boolean), `${sentence} [${conditions.join()}]`)
      .toBe(true);
  }
  expect
    .soft(
      entries.map(({ template }) => template),
      'no longer said',
    )
    .toEqual([]);
}

/** Makes a lesson's runs and holds every sentence to what it says of them, in both languages. */
export function checkLesson(lesson: Lesson): void {
  const runs = madeRuns(lesson);
  const scenes = walk(lesson, runs);
  const known = sentences[lesson.id] ?? [];
  scenes.forEach((scene, at) => {
    const step = lesson.steps[at];
    if (step === undefined) throw new Error('a scene without a step');
    expect(scene.shown, `${step.title}: the answer comes with or after the question`).toBeGreaterThanOrEqual(
      scene.at,
    );
    expect(step.assert.holds(scene), `${step.title}: ${say(step.assert.says, scene)}`).toBe(true);
    const texts: readonly Words[] = [step.text, step.answer, step.question.ask, ...step.question.choices];
    for (const words of texts) expect(say(words, scene)).not.toMatch(/undefined|NaN|lane \d|n0\b|^\s*$/);
    for (const words of [...texts, step.title, step.assert.says]) checkChinese(words, scene);
    checkSentences([step.text, step.question.ask, step.answer], known[at] ?? {}, scene);
    expect(
      inChinese(() => step.assert.holds(scene)),
      step.title,
    ).toBe(true);
    const choices = inChinese(() => step.question.choices.map((words) => say(words, scene)));
    expect(new Set(choices).size, step.title).toBe(choices.length);
  });
  checkChinese(lesson.end, scenes.at(-1) as Scene);
  checkSentences([lesson.end], known[scenes.length] ?? {}, scenes.at(-1) as Scene);
}

/** They tell nothing. */
const small = new Set(
  'election that then them they there their this what when with have does from will were'.split(' '),
);

/** Words of four letters or more, by their first four: "commits" is "committed", "pre-votes" is "pre-candidate". */
const stemsOf = (texts: readonly string[]): string[] =>
  (
    texts
      .join(' ')
      .toLowerCase()
      .match(/[a-z-]{4,}/g) ?? []
  )
    .filter((word) => !small.has(word))
    .map((word) => word.slice(0, 4));

/** What stands around an open question (titles, the run's name, what is waited for, the stage's news) has no word that only the answer has. */
export function checkNoHints(lesson: Lesson): void {
  const told: string[] = [];
  walk(lesson, madeRuns(lesson)).forEach((scene, at) => {
    const step = lesson.steps[at] as LessonStep;
    const { ask, choices, right } = step.question;
    const said = (all: readonly Words[]): string[] => all.map((words) => say(words, scene));
    told.push(...said([step.text, ask]));
    const [choice = '', answer = ''] = said([choices[right] ?? '', step.answer]);
    // Of the answer's many words only terms such as "pre-vote".
    const terms = answer.match(/\w+-\w+/g) ?? [];
    const known = new Set(stemsOf(told));
    const secret = new Set(stemsOf([choice, ...terms]).filter((stem) => !known.has(stem)));
    const news = newsAt(scene.run, restNs(scene.run, scene.at, step), lesson.plain ?? null, true);
    const runName = lesson.runs.length > 1 ? (lesson.runs[step.run ?? 0]?.name ?? '') : '';
    const hints = [lesson.title, step.title, step.waits, runName, news].filter((text) =>
      stemsOf([text]).some((stem) => secret.has(stem)),
    );
    const found = scene.run.flags.filter(({ kind }) => kind === 'violation').map(({ words }) => words);
    expect.soft(found, step.title).not.toContain(news);
    expect.soft(news, step.title).not.toContain('unsynced');
    expect.soft(hints, `${step.title}: ${choice}`).toEqual([]);
    told.push(choice, answer);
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
