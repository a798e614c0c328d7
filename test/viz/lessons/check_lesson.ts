import { expect } from 'vitest';
import { injectedBugs } from '../../../scenarios/bugs/registry.ts';
import {
  endsOf,
  type Lesson,
  type LessonStep,
  runAddress,
  renderText,
  type Scene,
  resolveScenes,
  type LessonText,
  stageStepOf,
} from '../../../viz/lessons/lesson.ts';
import { liveStart } from '../../../viz/live/live_start.ts';
import { restNs } from '../../../viz/panels/stage.ts';
import { newsAt } from '../../../viz/panels/stage_news.ts';
import { LiveSession } from '../../../viz/worker/live_session.ts';
import { checkPasses } from '../../support/seeded_items.ts';
import { isThorough } from '../../support/runs.ts';
import { hasEnglish, inChinese } from '../languages.ts';
import { simulateRuns } from './simulate_runs.ts';
import { general, type StatementChecks, statementChecks } from './statement_checks.ts';
import { outcomeChecks } from './outcome_checks.ts';
import { RunQuery } from './run_query.ts';

/** Extracts the numbers and machine names. */
const factsIn = (text: string): Set<string> => new Set(text.match(/[nc]?\d+(?:[.,]\d+)*/g));

const sentencesOf = (text: string): string[] => text.split(/(?<=[.?!][”)]?) |(?<=[。？！][”）]?)(?![”）]|$)/);

const numerals = { two: '两二', three: '三', four: '四', five: '五', ten: '十', eleven: '十', forty: '四' };

/**
 * Checks that each Chinese sentence has the same numbers and names as the English one, including spelled-out
 * numbers.
 */
function checkChinese(text: LessonText, scene: Scene): void {
  if (!isThorough) return;
  const [english, chinese] = [renderText(text, scene), inChinese(() => renderText(text, scene))];
  // Skip text that is not fully translated. `npm run suite -- translations` lists it.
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

/**
 * Checks that each statement in a lesson's text has exactly one entry in statement_checks.ts, and that the
 * entry's conditions hold in the run.
 */
function checkStatements(texts: readonly LessonText[], known: StatementChecks, scene: Scene): void {
  const entries = Object.entries(known).map(([template, check]) => {
    const pattern = template.replaceAll(/[.*+?^$()|[\]\\]/g, '\\$&').replaceAll('{}', '(.+?)');
    return { template, check, pattern: new RegExp(`^${pattern}$`) };
  });
  const rendered = texts.flatMap((text) => sentencesOf(renderText(text, scene)));
  for (const sentence of rendered) {
    const entry = entries[0];
    const values = entry?.pattern.exec(sentence)?.slice(1);
    if (entry === undefined || values === undefined) {
      if (sentence.endsWith('?')) continue;
      throw new Error(
        `statement_checks.ts needs a check or \`general\` for "${sentence}"; its next entry is "${entry?.template}"`,
      );
    }
    entries.shift();
    const { check } = entry;
    expect
      .soft(check === general ? 0 : check.length - 1, `number of checked values in: ${sentence}`)
      .toBe(values.length);
    if (check === general) continue;
    const conditions = [check(new RunQuery(scene), ...values)].flat();
    expect
      .soft(conditions.length > 0 && conditions.every(Boolean), `${sentence} [${conditions.join()}]`)
      .toBe(true);
  }
  expect
    .soft(
      entries.map(({ template }) => template),
      'entries that match no sentence',
    )
    .toEqual([]);
}

/** Checks that each run violates the check of its bug, and that the other runs pass. */
export function checkVerdicts(lesson: Lesson): void {
  const runs = simulateRuns(lesson).map(({ info }, at) => {
    const { bugs = [] } = lesson.runs[at] as Lesson['runs'][number];
    return { info, check: injectedBugs.find(({ id }) => bugs.includes(id))?.check };
  });
  for (const { info, check } of runs) if (check === undefined) checkPasses(info);
  for (const { info, check } of runs)
    if (check !== undefined) expect(info.verdict.violations.map(({ id }) => id)).toContain(check);
}

/** Simulates a lesson's runs and checks every sentence against them. The long tier checks Chinese too. */
export function checkLesson(lesson: Lesson): void {
  const runs = simulateRuns(lesson);
  const scenes = resolveScenes(lesson, runs);
  const known = statementChecks[lesson.id] ?? [];
  const outcomes = [...(outcomeChecks[lesson.id] ?? [])];
  scenes.forEach((scene, at) => {
    const step = lesson.steps[at];
    if (step === undefined) throw new Error('a scene without a step');
    expect(scene.shown, `${step.title}: the answer comes with or after the question`).toBeGreaterThanOrEqual(
      scene.at,
    );
    expect(step.assert.holds(scene), `${step.title}: ${renderText(step.assert.claim, scene)}`).toBe(true);
    const texts: readonly LessonText[] = [
      step.text,
      step.answer,
      step.question.prompt,
      ...step.question.choices,
    ];
    for (const text of texts) expect(renderText(text, scene)).not.toMatch(/undefined|NaN|lane \d|n0\b|^\s*$/);
    for (const text of [...texts, ...(step.terms ?? []), step.title, step.assert.claim])
      checkChinese(text, scene);
    checkStatements([step.text, step.question.prompt, step.answer], known[at] ?? {}, scene);
    if (step.outcome !== undefined) {
      checkChinese(step.outcome, scene);
      checkStatements([step.outcome], outcomes.shift() ?? {}, scene);
    }
    if (!isThorough) return;
    expect(
      inChinese(() => step.assert.holds(scene)),
      step.title,
    ).toBe(true);
    const choices = inChinese(() => step.question.choices.map((text) => renderText(text, scene)));
    expect(new Set(choices).size, step.title).toBe(choices.length);
  });
  checkChinese(lesson.end, scenes.at(-1) as Scene);
  checkStatements([lesson.end], known[scenes.length] ?? {}, scenes.at(-1) as Scene);
}

/** Common words that are ignored when looking for text that gives away an answer. */
const stopWords = new Set(
  'election that then them they there their this what when with have does from will were'.split(' '),
);

/** Reduces words of four or more letters to their first four, so that "commits" matches "committed". */
const stemsOf = (texts: readonly string[]): string[] =>
  (
    texts
      .join(' ')
      .toLowerCase()
      .match(/[a-z-]{4,}/g) ?? []
  )
    .filter((word) => !stopWords.has(word))
    .map((word) => word.slice(0, 4));

/**
 * Checks that a question's answer is not given away. The text shown with the question (titles, run name,
 * waiting message and the animation's headline) must not contain a word that otherwise appears only in the
 * answer.
 */
export function checkNoHints(lesson: Lesson): void {
  const seen: string[] = [];
  resolveScenes(lesson, simulateRuns(lesson)).forEach((scene, at) => {
    const step = lesson.steps[at] as LessonStep;
    const { prompt, choices, right } = step.question;
    const rendered = (all: readonly LessonText[]): string[] => all.map((text) => renderText(text, scene));
    seen.push(...rendered([...(step.terms ?? []), step.text, prompt]));
    const [choice = '', answer = ''] = rendered([choices[right] ?? '', step.answer]);
    // From the explanation, consider only hyphenated terms such as "pre-vote".
    const terms = answer.match(/\w+-\w+/g) ?? [];
    const known = new Set(stemsOf(seen));
    const secret = new Set(stemsOf([choice, ...terms]).filter((stem) => !known.has(stem)));
    const staged = stageStepOf(lesson, step, scene, true);
    const news = newsAt(scene.run, restNs(scene.run, scene.at, staged), lesson.plain ?? null, staged);
    const runName = lesson.runs.length > 1 ? (lesson.runs[step.run ?? 0]?.name ?? '') : '';
    const hints = [lesson.title, step.title, step.waits, runName, news].filter((text) =>
      stemsOf([text]).some((stem) => secret.has(stem)),
    );
    expect.soft(hints, `${step.title}: ${choice}`).toEqual([]);
    seen.push(choice, answer);
  });
}

/** Checks that each of a lesson's runs can continue live from exactly where the lesson ends. */
export function checkEnd(lesson: Lesson): void {
  const runs = simulateRuns(lesson);
  const ends = endsOf(lesson, runs, resolveScenes(lesson, runs));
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
