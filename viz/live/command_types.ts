/** The commands that a user gives a live run. */
import type { FaultAction } from '../../sim/faults/schedule.ts';
import type { LiveStop } from '../model/worker_protocol.ts';
import type { StageMove } from '../panels/stage_steps.ts';
import type { MenuEntry } from './moment.ts';

/** A change that the user makes to a run. */
export type UserAction =
  | {
      readonly kind: 'act';
      readonly actions: readonly FaultAction[];
      /** The menu entry behind the actions. It is read again at execution, because the menu may be older. */
      readonly entry?: MenuEntry | undefined;
      /** Whether the run then advances until the request has its response. */
      readonly awaitsResponse?: boolean;
    }
  | { readonly kind: 'elect'; readonly member: number };

/** A command is plain data, so that it survives a reload. */
export type LiveCommand =
  | StageMove
  /** `atNs` is null for the moment that is shown when the command is executed. */
  | (UserAction & { readonly atNs: number | null })
  | { readonly kind: 'play'; readonly toNs: number; readonly stop: LiveStop }
  | { readonly kind: 'traverse'; readonly delta: number };
