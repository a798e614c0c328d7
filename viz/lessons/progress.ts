/**
 * The learner's progress, which the browser keeps.
 *
 * The course changes between visits, so nothing is kept by its position. A lesson is kept by its id, and an
 * answer by the English text of its step, question and choice. An answer whose text is gone no longer counts,
 * but a finished lesson stays finished.
 */
import * as z from 'zod';
import { latestLessonKey, readStored, writeStored } from '../model/storage.ts';
import { inEachLanguage } from '../model/text.ts';
import type { Lesson, LessonStep, LessonText, Scene } from './lesson.ts';

const answerSchema = z.object({
  step: z.string(),
  prompt: z.string(),
  /** Null if the learner chose "Show me". */
  choice: z.string().nullable(),
});
const recordSchema = z.object({ answers: z.array(answerSchema), isFinished: z.boolean() });

type StoredAnswer = z.infer<typeof answerSchema>;
type LessonRecord = z.infer<typeof recordSchema>;

const emptyRecord: LessonRecord = { answers: [], isFinished: false };
const recordKey = ({ id }: Lesson): string => `detcd-lesson-${id}`;

/** Reads a lesson's record, which another tab may have changed. A corrupt one counts as empty. */
function readRecord(lesson: Lesson): LessonRecord {
  try {
    return recordSchema.parse(JSON.parse(readStored(recordKey(lesson)) ?? ''));
  } catch {
    return emptyRecord;
  }
}

const inEnglish = (text: LessonText, scene: Scene): string =>
  typeof text === 'string' ? text : (inEachLanguage(() => text(scene))[0] ?? '');

/** The learner's choice that stands for "Show me". */
export const noChoice = -1;

/** The answers to one lesson. */
export class LessonAnswers {
  private readonly lesson: Lesson;
  /** The English text of each step. */
  private readonly questions: readonly { step: string; prompt: string; choices: readonly string[] }[];

  constructor(lesson: Lesson, scenes: readonly Scene[]) {
    this.lesson = lesson;
    this.questions = scenes.map((scene, at) => {
      const { title, question } = lesson.steps[at] as LessonStep;
      const choices = question.choices.map((choice) => inEnglish(choice, scene));
      return { step: title, prompt: inEnglish(question.prompt, scene), choices };
    });
  }

  /** Returns for each step the index of the learner's choice, `noChoice`, or null if it has no answer. */
  read(): (number | null)[] {
    const { answers } = readRecord(this.lesson);
    return this.questions.map(({ step, prompt, choices }) => {
      const choice = answers.find((each) => each.step === step && each.prompt === prompt)?.choice;
      if (choice === null) return noChoice;
      return choice !== undefined && choices.includes(choice) ? choices.indexOf(choice) : null;
    });
  }

  /** Keeps the answer to a step, counted from 0. The lesson is finished once every step has one. */
  write(at: number, choice: number): void {
    const chosen = this.read().with(at, choice);
    const answers = this.questions.flatMap(({ step, prompt, choices }, each) => {
      const index = chosen[each] ?? null;
      return index === null ? [] : [{ step, prompt, choice: choices[index] ?? null }];
    });
    const isFinished = readRecord(this.lesson).isFinished || !chosen.includes(null);
    writeStored(recordKey(this.lesson), JSON.stringify({ answers, isFinished } satisfies LessonRecord));
    writeStored(latestLessonKey, this.lesson.id);
  }
}

/** The learner's progress in one lesson. */
export interface LessonProgress {
  readonly isFinished: boolean;
  /** The number of steps that have an answer. */
  readonly answered: number;
  /** The URL fragment that opens the lesson, at its first open question unless it is finished. */
  readonly address: string;
}

/** Whether a stored text may be this one. A text that depends on a run is unknown here, so it may be any. */
const mayBe = (stored: string, text: LessonText): boolean => typeof text !== 'string' || text === stored;

/** Whether a stored answer fits the step as the course has it now. */
function fitsStep({ step, prompt, choice }: StoredAnswer, { title, question }: LessonStep): boolean {
  const isSameQuestion = step === title && mayBe(prompt, question.prompt);
  return isSameQuestion && (choice === null || question.choices.some((text) => mayBe(choice, text)));
}

/** Returns the progress in a lesson, without simulating its runs. */
export function progressOf(lesson: Lesson): LessonProgress {
  const record = readRecord(lesson);
  const hasAnswer = lesson.steps.map((step) => record.answers.some((answer) => fitsStep(answer, step)));
  const firstOpenStep = hasAnswer.indexOf(false);
  // A change of the course can remove the only step that was still open.
  const isFinished = record.isFinished || firstOpenStep < 0;
  const resumes = !isFinished && firstOpenStep > 0;
  return {
    isFinished,
    answered: hasAnswer.filter(Boolean).length,
    address: `#lesson=${lesson.id}${resumes ? `&step=${firstOpenStep + 1}` : ''}`,
  };
}

/** Whether the learner has answered anything in these lessons. */
export function hasProgress(lessons: readonly Lesson[]): boolean {
  return lessons.map(progressOf).some(({ isFinished, answered }) => isFinished || answered > 0);
}

/**
 * Returns the lesson to continue with: the first unfinished one from that of the latest answer on, or else
 * the first unfinished one of the course. Returns undefined if all are finished.
 */
export function lessonToContinue(course: readonly Lesson[]): Lesson | undefined {
  const latest = course.findIndex(({ id }) => id === readStored(latestLessonKey));
  return [...course.slice(Math.max(0, latest)), ...course].find((lesson) => !progressOf(lesson).isFinished);
}

/** Removes the answers to a lesson, and its mark as finished. */
export function clearProgress(lesson: Lesson): void {
  writeStored(recordKey(lesson), JSON.stringify(emptyRecord));
}
