/** Lets the host show progress during a run, which blocks its thread and so its timers. */
import { withoutGuard } from './guard.ts';

let listener: (() => void) | undefined;

/** Makes the runs of this thread call `onProgress` often. It may read the real clock, but not touch a run. */
export function setProgressHook(onProgress: (() => void) | undefined): void {
  listener = onProgress;
}

/** Calls the listener, if there is one. */
export function callProgressHook(): void {
  if (listener !== undefined) withoutGuard(listener);
}
