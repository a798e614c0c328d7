/** Reads what the stage shows during a lesson, without a browser, and checks that it suits students. */
import { expect, vi } from 'vitest';
import { Ring, type RingView } from '../../../viz/drawing/ring.ts';
import { RingCanvas } from '../../../viz/drawing/ring_canvas.ts';
import { palettes } from '../../../viz/drawing/theme.ts';
import {
  type Lesson,
  type LessonStep,
  renderText,
  resolveScenes,
  stageStepOf,
} from '../../../viz/lessons/lesson.ts';
import type { RunModel } from '../../../viz/model/run_model.ts';
import { restNs } from '../../../viz/panels/stage.ts';
import { newsAt } from '../../../viz/panels/stage_news.ts';
import { isThorough } from '../../support/runs.ts';
import { inChinese } from '../languages.ts';
import { drawnSubjects } from './drawn_subjects.ts';
import { simulateRuns } from './simulate_runs.ts';

/** Draws instants of a run. Returns the stage's labels, before any is shortened. */
export function labelsAt(
  run: RunModel,
  timesNs: readonly number[],
  view: Omit<RingView, 'palette'>,
  size = { width: 930, height: 620 },
): string[] {
  // Without a canvas, the stage estimates the width of a text.
  vi.stubGlobal('document', { createElement: () => ({ getContext: () => null }) });
  vi.stubGlobal('getComputedStyle', () => ({}));
  vi.stubGlobal('cancelAnimationFrame', () => undefined);
  const write = vi.spyOn(RingCanvas.prototype, 'write');
  const commit = vi.spyOn(RingCanvas.prototype, 'commit').mockReturnValue();
  try {
    const offscreen = { ...size, nowMs: 0 };
    for (const atNs of timesNs)
      new Ring({} as SVGSVGElement, run, atNs, { ...view, palette: palettes.light, offscreen }).draw();
    return write.mock.calls.map(([text]) => text);
  } finally {
    for (const spy of [write, commit]) spy.mockRestore();
    vi.unstubAllGlobals();
  }
}

/**
 * The marks of text that was written for a trace: JSON, the notation of faults, calls, key ranges,
 * identifiers, microseconds, long ids, control characters and etcd's error prefixes.
 */
const traceText =
  /[{}[\]"|→↛\p{Cc}]|\w\(|\w\.\.|\(none\)|\bMsg[A-Z]|\b[a-z]+(?:[A-Z][a-z]+|_[a-z]+)\b|\.\d{4}|\d{9}|\b(?:logs|notes|failed|unknown|etcdserver): |\b(?:undefined|null|NaN)\b/u;
/** The names that the Raft paper and etcd give to messages and fields, which the course teaches. */
const paperNames =
  /\b(?:(?:prev|last)Log(?:Index|Term)|(?:next|match)Index|(?:leader|candidate)Id|leaderCommit|voteGranted|rejectHint|logTerm)\b|^n\d to n\d: .* \(Msg\w+\)$/g;
/** A label or a headline that is longer than this is cut off on a phone. */
const [labelLengthMax, headlineLengthMax] = [34, 36];
/** Each step is drawn at about this many instants, besides its question and its answer. */
const instants = 24;

/** Returns the times of the events in a range, with the instant after each, when a message is in flight. */
function eventTimes({ trace }: RunModel, fromNs: number, toNs: number): number[] {
  const all = new Set(trace.timesNs.subarray(0, trace.length).filter((ns) => fromNs <= ns && ns < toNs));
  return [...all].map((ns) => ns + 1);
}

/** Checks a lesson's text, and the headlines and labels of its stage, during each step and at its end. */
export function checkStageText(lesson: Lesson): void {
  const runs = simulateRuns(lesson);
  const plain = lesson.plain ?? null;
  const [prose, headlines, labels] = [new Set<string>(), new Set<string>(), new Set<string>()];
  resolveScenes(lesson, runs).forEach((scene, at) => {
    const { run } = scene;
    const step = lesson.steps[at] as LessonStep;
    const { text, question, answer, assert } = step;
    for (const each of [text, question.prompt, ...question.choices, answer, assert.claim])
      prose.add(renderText(each, scene));
    if (lesson.view !== undefined) return void headlines.add(renderText(step.outcome ?? step.title, scene));
    const [open, answered] = [
      stageStepOf(lesson, step, scene, true),
      stageStepOf(lesson, step, scene, false),
    ];
    const [questionNs, answerNs] = [restNs(run, scene.at, open), restNs(run, scene.shown, answered)];
    if (plain === null) expect.soft(newsAt(run, questionNs, plain, open)).toBe(step.title);
    if (plain === null || step.outcome !== undefined)
      expect.soft(newsAt(run, answerNs, plain, answered)).toBe(renderText(step.outcome ?? step.title, scene));
    const timesNs = eventTimes(run, open.sinceNs, answerNs);
    for (const ns of [...timesNs, answerNs]) headlines.add(newsAt(run, ns, plain, answered));
    const drawn = timesNs.filter((_, index) => index % Math.ceil(timesNs.length / instants) === 0);
    for (const each of lesson.sideBySide === true ? runs : [run])
      for (const label of labelsAt(each, [...drawn, questionNs, answerNs], { ...open, plain }))
        labels.add(label);
  });
  // After the last step, the student can play the whole run.
  for (const run of lesson.view === undefined && plain === null ? runs : []) {
    for (const { atNs, label, short } of run.flags) {
      const news = newsAt(run, atNs, plain, 'over');
      expect.soft([label, short]).not.toContain(news);
      if (isThorough) expect.soft(inChinese(() => newsAt(run, atNs, plain, 'over'))).not.toBe(news);
      headlines.add(news);
    }
  }
  const plainly = (texts: Set<string>): string[] => [...texts].map((text) => text.replaceAll(paperNames, ''));
  expect.soft([prose, headlines, labels].flatMap(plainly).filter((text) => traceText.test(text))).toEqual([]);
  expect.soft([...headlines].filter(({ length }) => length > headlineLengthMax)).toEqual([]);
  expect.soft(plainly(labels).filter(({ length }) => length > labelLengthMax)).toEqual([]);
}

/** The sizes that the stage has in windows of 1366 by 768, of 390 by 664, and of 1280 by 720 in Present. */
const screens = [
  { width: 934, height: 620, isPresented: false },
  { width: 374, height: 262, isPresented: false },
  { width: 762, height: 610, isPresented: true },
];

/** Checks that the stage draws each step's subject at its answer, on each screen. */
export function checkSubjects(lesson: Lesson): void {
  const subjects = drawnSubjects[lesson.id] ?? [];
  expect(subjects, 'one entry of drawn_subjects.ts for each step').toHaveLength(lesson.steps.length);
  // Only a browser can lay out the view inside a member.
  if (lesson.view !== undefined) return;
  resolveScenes(lesson, simulateRuns(lesson)).forEach((scene, at) => {
    const answered = stageStepOf(lesson, lesson.steps[at] as LessonStep, scene, false);
    const atNs = restNs(scene.run, scene.shown, answered);
    for (const { isPresented, ...size } of screens) {
      const labels = labelsAt(
        scene.run,
        [atNs],
        { ...answered, plain: lesson.plain ?? null, isPresented },
        size,
      );
      for (const pattern of subjects[at] ?? [])
        expect.soft(`|${labels.join('|')}|`, `step ${at + 1}, ${size.width} px wide`).toMatch(pattern);
    }
  });
}
