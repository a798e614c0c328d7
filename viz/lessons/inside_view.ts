/** Lets a lesson play its steps inside a member instead of on the stage. */
import type { LessonView, Scene } from './lesson.ts';
import type { ChangeKind, MemberStep } from '../model/member_recording.ts';
import type { RunModel } from '../model/run_model.ts';
import { specOf } from '../model/run_source.ts';
import type { RecordRequest } from '../model/worker_protocol.ts';
import { present } from '../panels/stage.ts';
import { captionOf, type PartName } from '../inside/captions.ts';
import type { RecordedMember } from '../inside/forks.ts';
import { MemberView, record } from '../inside/member_view.ts';
import { type Emphasis, focusRevisionOf, prefersReducedMotion } from '../inside/picture.ts';
import { historyAt, revisionGrids } from '../inside/revision_grid.ts';

/**
 * The steps at which the view rests for a lesson step's question, and for its answer. Each is the member's
 * first step of that kind from the time of the lesson step's event on. Null stands for its last step before
 * that time. `subject` lists the parts that the lesson step is about, the most important first. If it is
 * given, the other parts are left out.
 */
export type Stops = readonly [
  question: ChangeKind | null,
  answer: ChangeKind | null,
  subject?: readonly PartName[],
];

/** A lesson's plan for the view inside a member. */
export interface InsidePlan {
  /** Returns the number of the member to show. */
  readonly member: (run: RunModel) => number;
  /** Whether to draw the store as keys against revisions, above the member's parts (default false). */
  readonly showsRevisions?: boolean;
  /** One entry for each step of the lesson. */
  readonly stops: readonly Stops[];
}

/** How much is recorded before a run's first question and after its last answer. */
const [leadNs, tailNs] = [1_000_000, 300_000_000];
const lessonStepsMax = 3000;
/** A lesson plays faster than the view's own playback, and at most this many steps at a time. */
const [lessonSpeed, playedStepsMax] = [2, 14];

/** The grid of revisions has room up to here, so that its cells keep their size while it has few. */
const lastRevisionMin = 7;

const timeOf = (run: RunModel, event: number): number => run.trace.timesNs[event] as number;

/** Returns the request for the recording that covers all of a lesson's steps in one run. */
export function lessonRecording(plan: InsidePlan, scenes: readonly Scene[], run: RunModel): RecordRequest {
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
  { showsRevisions = false }: InsidePlan,
  steps: readonly MemberStep[],
  target: number,
  parts: readonly PartName[],
): (index: number) => Emphasis {
  if (!showsRevisions) return () => ({ parts, figures: [] });
  const lastRevision = Math.max(lastRevisionMin, steps[target]?.state.memory?.revision ?? 0);
  return (index) => {
    const focus = focusRevisionOf(steps[index] as MemberStep);
    return { parts, figures: revisionGrids(historyAt(steps, index), { lastRevision, focus }) };
  };
}

const recordings = new WeakMap<RunModel, Promise<RecordedMember>>();

/** Returns the `view` of a lesson that follows this plan. */
export function insideView(plan: InsidePlan): (scenes: readonly Scene[]) => LessonView {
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
      const isPlayed = rested >= 0 && rested < target && !prefersReducedMotion();
      const [, , subject] = stops;
      const { steps, member } = recorded.recording;
      // Showing the answer's parts any earlier would give it away.
      const answerParts = isAnswered ? captionOf(steps[target] as MemberStep, member).parts : [];
      view.open(
        { ...recorded, index: isPlayed ? Math.max(rested, target - playedStepsMax) : target },
        target,
        subject && emphasisOf(plan, steps, target, [...subject, ...answerParts]),
      );
      rested = target;
      if (isPlayed) await view.play(lessonSpeed);
      if (!isAnswered && subject?.[0] !== undefined && call === calls) view.reveal(subject[0]);
    };
    return {
      element: view.element,
      // `play` shows the error.
      load: async (step) => void (await Promise.allSettled([recordingOf(scenes[step] as Scene)])),
      play: (step, isAnswered) => play(step, isAnswered).catch((error: unknown) => view.showError(error)),
    };
  };
}
