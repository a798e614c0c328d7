import { describe, expect, it } from 'vitest';
import { isBugId } from '../../../core/bugs.ts';
import { findScenario } from '../../../scenarios/catalogue.ts';
import { isEtcdService } from '../../../sim/services/etcd/service.ts';
import { lessons } from '../../../viz/lessons/all_lessons.ts';
import { election } from '../../../viz/lessons/elections.ts';
import { fromZero } from '../../../viz/lessons/from_zero.ts';
import {
  itself,
  type Lesson,
  LessonError,
  modelNotice,
  runName,
  renderText,
  resolveScenes,
  choiceOrder,
} from '../../../viz/lessons/lesson.ts';
import { watchResume } from '../../../viz/lessons/watches.ts';
import { translated } from '../../../viz/model/text.ts';
import { newsAt } from '../../../viz/panels/stage_news.ts';
import { hasEnglish, inChinese } from '../languages.ts';
import { otherSystems } from '../../../viz/lessons/other_systems.ts';
import { simulateRuns } from './simulate_runs.ts';
import { patternOf, technicalTerms } from './technical_terms.ts';
import { isThorough, sample } from '../../support/runs.ts';

describe('lessons', () => {
  it('have unique ids and existing scenarios and bugs', () => {
    expect(new Set(lessons.map(({ id }) => id)).size).toBe(lessons.length);
    for (const { runs } of lessons) {
      for (const { scenario, bugs = [] } of runs) {
        expect(findScenario(scenario), scenario).toBeDefined();
        expect(bugs.filter((bug) => !isBugId(bug))).toEqual([]);
      }
    }
  });

  it('on other systems show etcd side by side', () => {
    expect(
      otherSystems.map(
        ({ sideBySide, runs }) => sideBySide === true && runs.some(({ name }) => name === 'with etcd'),
      ),
    ).toEqual([true, true, true, true]);
  });

  it('label a run as a model if it does not run etcd', () => {
    for (const lesson of lessons) {
      const areModels = lesson.runs.map(
        ({ scenario }) => !Object.values(findScenario(scenario)?.machines ?? {}).some(isEtcdService),
      );
      expect(
        lesson.runs.map((run) => runName(run).endsWith('(model)')),
        lesson.id,
      ).toEqual(areModels);
      expect(modelNotice(lesson) !== '', lesson.id).toBe(areModels.includes(true));
    }
  });

  it('have distinct choices at every step, and the correct index varies', () => {
    const steps = lessons.flatMap(({ steps: own }) => own);
    for (const { question, title } of steps) {
      expect(new Set(question.choices).size, title).toBe(question.choices.length);
      expect(question.choices.length, title).toBeGreaterThan(1);
      expect(question.choices[question.right], title).toBeDefined();
    }
    expect(new Set(steps.map(({ question }) => question.right)).size).toBeGreaterThan(1);
  });

  const textOf = (lesson: Lesson): string =>
    resolveScenes(lesson, simulateRuns(lesson))
      .flatMap((scene, at) =>
        [lesson.steps[at]?.text, lesson.steps[at]?.answer].map((text) => renderText(text ?? '', scene)),
      )
      .join(' ');

  it('on watches distinguish a killed process from a silent machine crash', { tags: 'slow' }, () => {
    expect(textOf(watchResume)).toMatch(
      /process is killed.*Only \d+(?:\.\d+)? ms after.*whole machine dies.*after 11 s.*DialKeepAliveTime/,
    );
  });

  it('throw an error that names the step if they do not match their run', { tags: 'slow' }, () => {
    const runs = simulateRuns(election);
    const [first] = election.steps;
    if (first === undefined) throw new Error('no step');
    const neverOccurs = { ...election, steps: [{ ...first, when: () => -1, waits: 'rain' }] };
    expect(() => resolveScenes(neverOccurs, runs)).toThrow(
      new LessonError(`lesson election, "${first.title}": the awaited event never occurs: rain`),
    );
    const unanswered = { ...election, steps: [{ ...first, reveal: () => -1 }] };
    expect(() => resolveScenes(unanswered, runs)).toThrow(/the event to reveal never occurs/);
    expect(() => resolveScenes({ ...election, steps: [{ ...first, run: 1 }] }, runs)).toThrow(
      /there is no run 1/,
    );
  });

  it('search from the event that the previous step revealed', () => {
    const runs = simulateRuns(election);
    const [first, second] = resolveScenes(election, runs);
    expect(second?.at).toBeGreaterThan(first?.shown ?? Infinity);
    const [step] = election.steps;
    if (step === undefined) throw new Error('no step');
    const twice = resolveScenes(
      { ...election, steps: [step, { ...step, when: (_, after) => after + 1, reveal: itself }] },
      runs,
    );
    expect(twice[1]?.at).toBe((twice[0]?.shown ?? 0) + 1);
  });
});

it('no letter is the right answer to half of the questions', () => {
  const letters = lessons.flatMap(({ steps }) =>
    steps.map((step) => choiceOrder(step).indexOf(step.question.right)),
  );
  for (const letter of [0, 1, 2])
    expect(letters.filter((each) => each === letter).length).toBeLessThan(letters.length / 2);
});

it('the length of a choice does not give the answer away', () => {
  // Choices that depend on the run differ only in a name or a number.
  const questions = lessons.flatMap(({ steps }) =>
    steps
      .map(({ question }) => question)
      .filter(({ choices }) => choices.every((each) => typeof each === 'string')),
  );
  const chance = questions.reduce((sum, { choices }) => sum + 1 / choices.length, 0);
  const winsOf = (sign: number): number =>
    questions.filter(({ choices, right }) => {
      const lengths = choices.map((choice) => sign * translated(choice as string).length);
      return lengths.every((length, at) => at === right || length < (lengths[right] ?? 0));
    }).length;
  const wins = (): number[] => [winsOf(1), winsOf(-1)];
  for (const count of [...wins(), ...(isThorough ? inChinese(wins) : [])])
    expect.soft(count).toBeLessThan(1.25 * chance);
});

describe('the lessons from zero', () => {
  /** Returns all text in reading order, including the stage's headlines. */
  const read = (): string =>
    fromZero
      .flatMap((lesson) => [
        ...resolveScenes(lesson, simulateRuns(lesson)).flatMap((scene, at) => {
          const { text, question, answer, assert } = lesson.steps[at] as (typeof lesson.steps)[number];
          const news = (event: number): string =>
            newsAt(scene.run, scene.run.trace.timesNs[event] as number, lesson.plain ?? null);
          const texts = [text, news(scene.at), question.prompt, ...question.choices, answer, assert.claim];
          return [...texts.map((each) => renderText(each, scene)), news(scene.shown)];
        }),
        translated(lesson.end),
      ])
      .join('\n');

  it.for(sample(['en', 'zh'] as const, (language) => language === 'en'))(
    'define each technical term at its first use, and avoid all others: %s',
    { tags: 'slow' },
    (language, { skip }) => {
      const text = language === 'zh' ? inChinese(read) : read();
      skip(language === 'zh' && hasEnglish(text), 'the translation is incomplete');
      const { explained, others } = technicalTerms[language];
      for (const word of explained)
        expect(text.slice(text.search(patternOf(word)) - 1).slice(0, word.length + 1)).toBe(`*${word}`);
      expect(text).not.toMatch(others);
      expect(text).not.toContain('etcd');
    },
  );
});
