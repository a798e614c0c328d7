/** Lets a lesson play its steps inside a member instead of on the stage. */
import type { LessonView, Scene } from './lesson.ts';
import type { ChangeKind, MemberStep } from '../model/member_recording.ts';
import type { RunModel } from '../model/run_model.ts';
import { specOf } from '../model/run_source.ts';
import type { RecordRequest } from '../model/worker_protocol.ts';
import { present } from '../panels/stage.ts';
import type { PartName } from '../inside/captions.ts';
import type { RecordedMember } from '../inside/forks.ts';
import { MemberView, record } from '../inside/member_view.ts';
import { prefersReducedMotion } from '../inside/picture.ts';

/**
 * The steps at which the view rests for a lesson step's question, and for its answer. Each is the member's
 * first step of that kind from the time of the lesson step's event on. Null stands for its last step before
 * that time. `subject` is the part that the question is about, if that is not the part that its step changes.
 */
export type Stops = readonly [question: ChangeKind | null, answer: ChangeKind | null, subject?: PartName];

/** A lesson's plan for the view inside a member. */
export interface InsidePlan {
  /** Returns the number of the member to show. */
  readonly member: (run: RunModel) => number;
  /** One entry for each step of the lesson. */
  readonly stops: readonly Stops[];
}

/** How much is recorded before a run's first question and after its last answer. */
const [leadNs, tailNs] = [1_000_000, 300_000_000];
const lessonStepsMax = 3000;
/** A lesson plays faster than the view's own playback, and at most this many steps at a time. */
const [lessonSpeed, playedStepsMax] = [2, 14];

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

const recordings = new WeakMap<RunModel, Promise<RecordedMember>>();

/** Returns the `view` of a lesson that follows this plan. */
export function insideView(plan: InsidePlan): (scenes: readonly Scene[]) => LessonView {
  return (scenes) => {
    const view = new MemberView({ present });
    /** The step at which the last call of `play` was to rest, or -1. */
    let rested = -1;
    let calls = 0;
    const play = async (step: number, isAnswered: boolean): Promise<void> => {
      const [scene, stops, call] = [scenes[step], plan.stops[step], ++calls];
      if (scene === undefined || stops === undefined) return;
      const pending = recordings.get(scene.run) ?? record(lessonRecording(plan, scenes, scene.run));
      recordings.set(scene.run, pending);
      const recorded = await pending;
      if (call !== calls) return;
      const target = stopsOf(recorded.recording.steps, scene, stops)[Number(isAnswered)] as number;
      const isPlayed = rested >= 0 && rested < target && !prefersReducedMotion();
      view.open(
        { ...recorded, index: isPlayed ? Math.max(rested, target - playedStepsMax) : target },
        target,
      );
      rested = target;
      if (isPlayed) await view.play(lessonSpeed);
      if (!isAnswered && stops[2] !== undefined && call === calls) view.reveal(stops[2]);
    };
    return {
      element: view.element,
      play: (step, isAnswered) => play(step, isAnswered).catch((error: unknown) => view.showError(error)),
    };
  };
}
