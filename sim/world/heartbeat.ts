/** Lets the host show progress during a run, which blocks its thread and so its timers. */
import { withoutGuard } from './guard.ts';

let listener: (() => void) | undefined;

/** Makes the runs of this thread call `onBeat` often. It may read the real clock, but not touch a run. */
export function setHeartbeat(onBeat: (() => void) | undefined): void {
  listener = onBeat;
}

/** Calls the listener, if there is one. */
export function beat(): void {
  if (listener !== undefined) withoutGuard(listener);
}
