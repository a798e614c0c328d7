/** Lets a lesson play its steps inside a member instead of on the stage. */
import type { LessonView, Scene } from '../lessons/lesson.ts';
import type { ChangeKind, MemberStep, RecordRequest } from '../model/member_recording.ts';
import type { RunModel } from '../model/run_model.ts';
/**
 * Where the view rests for a step's question, and for its answer. Each is the member's first step of that kind
 * from the time of the lesson step's event on. Null stands for its last step before that time.
 */
export type Stops = readonly [question: ChangeKind | null, answer: ChangeKind | null];
/** How a lesson uses the view. */
export interface InsidePlan {
  /** Returns the number of the member to show. */
  readonly member: (run: RunModel) => number;
  /** One entry for each step of the lesson. */
  readonly stops: readonly Stops[];
}
/** Returns the request for the recording that covers all of a lesson's steps in one run. */
export declare function lessonRecording(
  plan: InsidePlan,
  scenes: readonly Scene[],
  run: RunModel,
): RecordRequest;
/** Returns the indexes of the steps at which the view rests for a scene. -1 means that there is no such step. */
export declare function stopsOf(
  steps: readonly MemberStep[],
  { run, at, shown }: Scene,
  [question, answer]: Stops,
): readonly [question: number, answer: number];
/** Returns the `view` of a lesson that follows this plan. */
export declare function insideView(plan: InsidePlan): (scenes: readonly Scene[]) => LessonView;
//# sourceMappingURL=lesson_view.d.ts.map
