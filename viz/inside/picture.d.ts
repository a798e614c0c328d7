import type { MemberInternals, MemberStep } from '../model/member_recording.ts';
import { type PartName } from './captions.ts';
/** Whether the user has asked for as little animation as possible. */
export declare function prefersReducedMotion(): boolean;
/** The picture of a member. It scrolls if it is taller than its box. */
export declare class MemberPicture {
  readonly element: HTMLDivElement;
  /**
   * Shows a step and brings the first of its `active` parts into view. `before` is the previous step's state,
   * from which a crash shows what it destroys.
   */
  show(step: MemberStep, before: MemberInternals, active: readonly PartName[], isAnimated: boolean): void;
  private items;
  private places;
  private animate;
}
//# sourceMappingURL=picture.d.ts.map
