/** Lets a lesson play its steps inside a member instead of on the stage. */
import { type Lesson, type LessonStep, type LessonView, renderText, type Scene } from './lesson.ts';
import type { ChangeKind, MemberStep } from '../model/member_recording.ts';
import type { RunModel } from '../model/run_model.ts';
import { specOf } from '../model/run_source.ts';
import { t } from '../model/text.ts';
import type { RecordRequest } from '../model/worker_protocol.ts';
import { present } from '../panels/stage.ts';
import type { PartName } from '../inside/captions.ts';
import type { RecordedMember } from '../inside/forks.ts';
import { MemberView, record } from '../inside/member_view.ts';
import { type Emphasis, focusRevisionOf, prefersReducedMotion } from '../inside/picture.ts';
import { historyAt, revisionGrids } from '../inside/revision_grid.ts';

/**
 * The steps at which the view rests for a lesson step's question, and for its answer. Each is the member's
 * first step of that kind from the time of the lesson step's event on. Null stands for its last step before
 * that time. `subject` lists the parts that the lesson step is about, the most important first.
 */
export type Stops = readonly [
  question: ChangeKind | null,
  answer: ChangeKind | null,
  subject: readonly PartName[],
];

/** A lesson's plan for the view inside a member. */
export interface InsidePlan {
  /** Returns the number of the member to show. */
  readonly member: (run: RunModel) => number;
  /** The parts to draw. They are the same in every step, so that each keeps its place. */
  readonly parts: readonly PartName[];
  /**
   * If set, the store is drawn as keys against revisions, above the parts. That grid has room up to `last`,
   * so that its cells keep their size while it has few. Otherwise no revision is shown.
   */
  readonly revisions?: {
    readonly last: number;
    readonly reader?: { readonly client: string; readonly revision: number };
  };
  /** One entry for each step of the lesson. */
  readonly stops: readonly Stops[];
}

/** How much is recorded before a run's first question and after its last answer. */
const [leadNs, tailNs] = [1_000_000, 300_000_000];
const lessonStepsMax = 3000;
/** A lesson plays faster than the view's own playback, and at most this many steps at a time. */
const [lessonSpeed, playedStepsMax] = [2, 14];

/** The most steps that are played on the way to a question. */
const leadStepsMax = 4;

const timeOf = (run: RunModel, event: number): number => run.trace.timesNs[event] as number;

/** Returns the request for the recording that covers all of a lesson's steps in one run. */
export function lessonRecording(
  plan: Pick<InsidePlan, 'member'>,
  scenes: readonly Scene[],
  run: RunModel,
): RecordRequest {
  const own = scenes.filter((scene) => scene.run === run);
  return {
    type: 'record',
    spec: specOf(run.info),
    member: plan.member(run),
    fromNs: timeOf(run, own[0]?.at ?? 0) - leadNs,
    toNs: timeOf(run, own.at(-1)?.shown ?? 0) + tailNs,
    stepsMax: lessonStepsMax,
  };
}

/**
 * Returns the indexes of the steps at which the view rests for a scene. -1 means that there is no such step.
 */
export function stopsOf(
  steps: readonly MemberStep[],
  { run, at, shown }: Scene,
  [question, answer]: Stops,
): readonly [question: number, answer: number] {
  const find = (event: number, kind: ChangeKind | null): number =>
    kind === null
      ? steps.findLastIndex(({ atNs }) => atNs < timeOf(run, event))
      : steps.findIndex(({ atNs, change }) => atNs >= timeOf(run, event) && change.kind === kind);
  return [find(at, question), find(shown, answer)];
}

/** Returns what stands out at each step of a recording, while the view plays to the step `target`. */
function emphasisOf(
  { parts, revisions }: InsidePlan,
  steps: readonly MemberStep[],
  target: number,
  { subject, headline }: Pick<Emphasis, 'subject' | 'headline'>,
): (index: number) => Emphasis {
  const lastRevision = Math.max(revisions?.last ?? 0, steps[target]?.state.memory?.revision ?? 0);
  return (index) => {
    const step = steps[index] as MemberStep;
    const { change } = step;
    const grid = { lastRevision, focus: focusRevisionOf(step), reader: revisions?.reader };
    // The caption of this step would name its revision.
    const applied =
      revisions === undefined && change.kind === 'store'
        ? t`Entry ${change.entry.index} is applied`
        : undefined;
    return {
      parts,
      subject,
      figures: revisions === undefined ? [] : revisionGrids(historyAt(steps, index), grid),
      hasRevisions: revisions !== undefined,
      headline: index === target ? headline : applied,
    };
  };
}

const recordings = new WeakMap<RunModel, Promise<RecordedMember>>();

/** Returns the lesson with a `view` that follows this plan. */
export function playedInside(plan: InsidePlan, lesson: Lesson): Lesson {
  return { ...lesson, view: insideView(plan, lesson) };
}

function insideView(plan: InsidePlan, lesson: Lesson): (scenes: readonly Scene[]) => LessonView {
  return (scenes) => {
    const view = new MemberView({ present });
    /** The step at which the last call of `play` was to rest, or -1. */
    let rested = -1;
    let calls = 0;
    const recordingOf = ({ run }: Scene): Promise<RecordedMember> => {
      const pending = recordings.get(run) ?? record(lessonRecording(plan, scenes, run));
      recordings.set(run, pending);
      return pending;
    };
    const play = async (step: number, isAnswered: boolean): Promise<void> => {
      const [scene, stops, call] = [scenes[step], plan.stops[step], ++calls];
      if (scene === undefined || stops === undefined) return;
      const recorded = await recordingOf(scene);
      if (call !== calls) return;
      const target = stopsOf(recorded.recording.steps, scene, stops)[Number(isAnswered)] as number;
      // The question waits for its picture, so a long way there is skipped.
      const isNear = isAnswered || target - rested <= leadStepsMax;
      const isPlayed = rested >= 0 && rested < target && isNear && !prefersReducedMotion();
      const [, , subject] = stops;
      const { title, outcome = title } = lesson.steps[step] as LessonStep;
      const headline = renderText(isAnswered ? outcome : title, scene);
      view.open(
        { ...recorded, index: isPlayed ? Math.max(rested, target - playedStepsMax) : target },
        target,
        emphasisOf(plan, recorded.recording.steps, target, { subject, headline }),
      );
      rested = target;
      if (isPlayed) await view.play(lessonSpeed);
      if (subject[0] !== undefined && call === calls) view.reveal(subject[0]);
    };
    return {
      element: view.element,
      play: (step, isAnswered) => play(step, isAnswered).catch((error: unknown) => view.showError(error)),
    };
  };
}
