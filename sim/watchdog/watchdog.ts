/**
 * Detects an endless loop in a scenario's code. Each thread that runs scenarios publishes its open call in
 * shared memory. If one call stays open for too long, watchdog_thread.ts interrupts the thread and makes it
 * call `describeLoop`, whose stack then has the looping line.
 */
import { url as inspectorUrl } from 'node:inspector';
import { runInThisContext } from 'node:vm';
import { isMainThread, threadId } from 'node:worker_threads';
import { startThread } from '../../core/host/threads.ts';
import { locate } from '../run/world/location.ts';
import { CallField, type CallKind, limitSeconds, openCall } from '../world/open_call.ts';
import { claimCallState, releaseCallState, sharedCallTable } from './watchdog_table.ts';

const problems: Readonly<Record<CallKind, (seconds: number) => string>> = {
  callback: (seconds) =>
    `a callback has not returned for ${seconds} s. No time passes within one: to wait, use machine.after.`,
  script: (seconds) =>
    `a nemesis or a workload has not yielded for ${seconds} s. No time passes until it does: to wait, use yield* with sleep.`,
  property: (seconds) =>
    `a property or a model has not returned for ${seconds} s. No time passes within one, so it cannot wait.`,
  check: (seconds) =>
    `\`check\` has not returned for ${seconds} s. No time passes within it: to wait, use \`eventually\`. If it is only slow, wrap its body in withoutWatchdog from detcd/extend.`,
};

const hookName = Symbol.for('detcd: describe the loop');
const watching = { hasStarted: false, file: '' };

/**
 * Starts watching this thread, unless it is under a debugger, where a breakpoint looks like a loop. `file` is
 * reported if the line is unknown.
 */
export function watchForLoops(file: string): void {
  if (inspectorUrl() !== undefined) return;
  watching.file = file;
  if (watching.hasStarted) return;
  watching.hasStarted = true;
  // The inspector sees the thread's real global object, not the one of Jest's sandbox.
  const global = runInThisContext('globalThis') as object;
  const table = sharedCallTable();
  if (isMainThread && !(hookName in global)) {
    // A run does not need the watchdog, so it continues if the watchdog's thread fails.
    startThread('watchdog', { execArgv: [] })
      .on('error', () => undefined)
      .unref();
    // A worker that is terminated during a call cannot close that call itself.
    process.on('worker', (worker) => {
      const id = worker.threadId;
      worker.once('exit', () => releaseCallState(table, id));
    });
  }
  openCall.state = claimCallState(table, threadId) ?? openCall.state;
  Object.assign(global, { [hookName]: describeLoop });
}

/**
 * Runs `work` out of the watchdog's sight, because a run that may never be needed must not end the process.
 */
export function unwatched<Result>(work: () => Result): Result {
  const { state } = openCall;
  openCall.state = new Int32Array(state.length);
  try {
    return work();
  } finally {
    openCall.state = state;
  }
}

/** Returns the error message if this is the thread `id` and its call `number` is still open, or else null. */
function describeLoop(id: number, number: number): string | null {
  const { kind, state } = openCall;
  if (kind === null || id !== threadId || number !== state[CallField.number]) return null;
  // The loop may be deep inside a call into detcd. The process is about to exit, so the stack trace limit
  // need not be restored.
  Error.stackTraceLimit = 100;
  const { stack = '' } = new Error();
  if (openCall.describeLoop !== null) return openCall.describeLoop(stack);
  const { location } = locate(stack);
  const place = location === undefined ? watching.file : `${location.file}:${location.line}`;
  return `${place}: ${problems[kind](limitSeconds[kind])}`;
}
