/** Lets an editor's debugger attach to this worker thread. See `withDebugger` in session.ts. */
import inspector from 'node:inspector';
import thread from 'node:process';
import { printUnbuffered } from '../../../core/host/printing.ts';
import { outsideProcesses } from './isolation.ts';

/** Empty unless the thread was started for a debugger. */
const port = thread.env['DETCD_INSPECT'] ?? '';
/** Whether the thread was started for a debugger. */
export const isForDebugger = port !== '';
let hasAwaited = false;

/** Opens the inspector, and blocks until a debugger has attached. Only the first call does anything. */
export function awaitDebugger(): void {
  if (hasAwaited || port === '') return;
  hasAwaited = true;
  outsideProcesses(() => {
    inspector.open(Number(port));
    if (inspector.url() === undefined) return;
    printUnbuffered('Waiting for a debugger: attach your editor, or open chrome://inspect.\n');
    inspector.waitForDebugger();
  });
}

/** Closes the inspector. Otherwise Node would silently wait for the debugger to detach. */
export function detachDebugger(): 'detached' | 'portInUse' | 'unused' {
  if (!hasAwaited) return 'unused';
  if (inspector.url() === undefined) return 'portInUse';
  inspector.close();
  return 'detached';
}
