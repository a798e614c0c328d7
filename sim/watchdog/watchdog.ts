/**
 * Detects endless loops. Each thread that runs a user's code publishes its open call in shared memory. If one
 * call uses too much CPU time, watchdog_thread.ts samples its stack through the thread's probe. A loop in a
 * program is a violation (run/machines/spin.ts). One in the scenario's own code ends the process.
 */
import { Session, url as inspectorUrl } from 'node:inspector';
import { isMainThread, threadId } from 'node:worker_threads';
import { startThread } from '../../core/host/threads.ts';
import { noteSpin, turns } from '../run/machines/spin.ts';
import { locate } from '../run/world/location.ts';
import { CallField, type CallKind, limitSeconds, openCall } from '../world/open_call.ts';
import { ownTaskId } from './cpu_time.ts';
import { installProbe, type Probe, realGlobal } from './probe.ts';
import { claimCallState, hasCallTable, releaseCallState, sharedCallTable } from './watchdog_table.ts';

const problems: Readonly<Record<CallKind, (seconds: number) => string>> = {
  callback: (seconds) =>
    `a callback has not returned for ${seconds} s. No time passes within one: to wait, use a timer or machine.sleep.`,
  script: (seconds) =>
    `a nemesis or a workload has not yielded for ${seconds} s. No time passes until it does: to wait, use yield* with sleep.`,
  property: (seconds) =>
    `a property or a model has not returned for ${seconds} s. No time passes within one, so it cannot wait.`,
  check: (seconds) =>
    `\`check\` has not returned for ${seconds} s. No time passes within it: to wait, use \`eventually\`. If it is only slow, wrap its body in withoutWatchdog from detcd/extend.`,
};

const abortableKey = 'detcd: abortable call';
const watching = { hasStarted: false, file: '', isSpeculative: false, isAbortable: false };

/**
 * Starts watching this thread, unless it is under a debugger. `file` is reported if the line of a loop is
 * unknown.
 */
export function watchForLoops(file = watching.file): void {
  if (inspectorUrl() !== undefined) return;
  watching.file = file;
  if (watching.hasStarted) return;
  watching.hasStarted = true;
  const isFirst = !hasCallTable();
  const table = sharedCallTable();
  // A run does not need the watchdog, so it continues if the watchdog's thread fails.
  if (isFirst)
    startThread('watchdog', { execArgv: [] })
      .on('error', () => undefined)
      .unref();
  // A worker that is terminated during a call cannot close that call itself.
  if (isFirst || !isMainThread)
    process.on('worker', (worker) => {
      const id = worker.threadId;
      worker.once('exit', () => releaseCallState(table, id));
    });
  openCall.state = claimCallState(table, threadId) ?? openCall.state;
  openCall.state[CallField.task] = ownTaskId();
  openCall.state[CallField.owner] = threadId;
  turns.callAbortably = callAbortably;
  installProbe(probe);
}

/** Runs `work`, which may never be needed. So a loop in its scenario's own code does not end the process. */
export function speculatively<Result>(work: () => Result): Result {
  watching.isSpeculative = true;
  try {
    return work();
  } finally {
    watching.isSpeculative = false;
  }
}

/**
 * Calls `work` through this thread's inspector. No `catch` stops V8's termination of JavaScript, but an
 * evaluation of the inspector does, and the thread then goes on.
 */
function callAbortably(work: () => void): void {
  const { isAbortable } = watching;
  let outcome = null as { readonly error?: unknown } | null;
  const call = (): void => {
    try {
      work();
      outcome = {};
    } catch (error) {
      outcome = { error };
    }
  };
  const session = new Session();
  try {
    session.connect();
  } catch {
    // Node's permission model forbids the inspector.
    return work();
  }
  // A test runner may load several copies of this module into one thread.
  installProbe(probe);
  Reflect.set(realGlobal, Symbol.for(abortableKey), call);
  watching.isAbortable = true;
  session.post('Runtime.evaluate', { expression: `globalThis[Symbol.for('${abortableKey}')]()` });
  watching.isAbortable = isAbortable;
  Reflect.deleteProperty(realGlobal, Symbol.for(abortableKey));
  if (outcome === null && !turns.isAborting) {
    // The termination was not the watchdog's: the worker has exited or been terminated, and must still end.
    if (!isMainThread) Reflect.apply(Reflect.get(process, 'reallyExit'), process, [process.exitCode ?? 1]);
    outcome = { error: new Error('the run was interrupted') };
  }
  session.disconnect();
  if (outcome !== null && 'error' in outcome) throw outcome.error;
}

const isOpen = (number: number): boolean =>
  openCall.kind !== null && number === openCall.state[CallField.number];

/** Returns the current stack, without the code that has started the run. */
function captureRunStack(): string {
  const { stackTraceLimit } = Error;
  // The loop may be deep inside a call into detcd.
  Error.stackTraceLimit = 100;
  const { stack = '' } = new Error();
  Error.stackTraceLimit = stackTraceLimit;
  return stack.split('node:inspector')[0] ?? '';
}

const probe: Probe = {
  sample(number) {
    if (!isOpen(number)) return null;
    const { host, count } = turns;
    if (host === null || !watching.isAbortable || openCall.describeLoop !== null)
      return { turn: null, lines: [] };
    return { turn: count, lines: host.readStack(captureRunStack()) };
  },
  onSpin(number, lines) {
    if (!isOpen(number) || turns.host === null) return null;
    noteSpin(turns.host, lines);
    return (turns.isAborting = true);
  },
  describeLoop(number) {
    const { kind } = openCall;
    if (kind === null || !isOpen(number) || watching.isSpeculative) return null;
    const stack = captureRunStack();
    if (openCall.describeLoop !== null) return openCall.describeLoop(stack);
    const { location } = locate(stack);
    const place = location === undefined ? watching.file : `${location.file}:${location.line}`;
    return `${place}: ${problems[kind](limitSeconds[kind])}`;
  },
};
