/** The interface between `<detcd-run>` and its views. */
import type { TimeWindow } from '../drawing/frame.ts';
import type { Theme } from '../drawing/theme.ts';
import type { RunModel } from '../model/run_model.ts';

/** The input of a view. */
export interface ViewHost {
  readonly model: RunModel;
  /** The period that `from` and `to` give, or null if the element has neither. */
  readonly period: TimeWindow | null;
  readonly theme: Pick<Theme, 'name' | 'onChange'>;
  /** Moves the element to a moment that the user has chosen. */
  readonly seek: (atNs: number) => void;
}

/** One way to show a run. Its factory throws an Error with a user-facing message if the run lacks it. */
export interface View {
  readonly element: HTMLElement;
  /** The period that it plays. */
  readonly period: TimeWindow;
  /** Draws a moment. Null stands for the view as it opens. */
  show(atNs: number | null): void;
  /** Returns the playback position after `elapsedMs` of wall time. Absent if the view cannot play. */
  readonly after?: (atNs: number, elapsedMs: number) => number;
  /** Handles a key without a modifier other than Shift, and returns whether it has. */
  readonly onKey?: (event: KeyboardEvent, atNs: number) => boolean;
}
