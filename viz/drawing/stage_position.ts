import type { RunModel } from '../model/run_model.ts';

/** Whether a run can be shown on the stage. A run of tests may have no machines. */
export const hasStage = ({ machines }: RunModel): boolean => machines.length > 0;

/** The moment that the stage shows. The stage moves it as it plays, and the controls of a run act at it. */
export class StagePosition {
  /** The virtual time, or null while the timeline is shown instead of the stage. */
  atNs: number | null = null;
  /** Whether another view or run is being opened, so that playback must wait. */
  isHeld = false;
  private readonly listeners: (() => void)[] = [];

  onMove(listener: () => void): void {
    this.listeners.push(listener);
  }

  moveTo(atNs: number | null): void {
    if (atNs === this.atNs) return;
    this.atNs = atNs;
    for (const listener of this.listeners) listener();
  }
}

/** Whether a menu or a dialog is open. Playback waits meanwhile, so that its action lands where it says. */
export function isUserChoosing(): boolean {
  return document.querySelector('dialog[open], .act-menu:not([hidden])') !== null;
}
