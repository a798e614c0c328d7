/**
 * Ends a process whose scenario is in an endless loop. A blocked thread handles no timers or
 * messages, but the inspector can still interrupt it and make it call `describeLoop` (watchdog.ts) on top of
 * its current stack.
 *
 * The inspector is used only once a call is overdue, so it never disturbs a healthy run.
 */
import { writeSync } from 'node:fs';
import { Session } from 'node:inspector';
import { setTimeout } from 'node:timers/promises';
import { type OverdueCall, pollerOf, sharedCallTable } from './watchdog_table.ts';

const session = new Session();
const pollIntervalMs = 1000;

interface Evaluated {
  readonly result?: { readonly value?: unknown };
  readonly exceptionDetails?: object;
}

/**
 * Resolves to the error message for an overdue call, or to null if the call has returned meanwhile. Each use
 * needs a new inspector session, because Node warns about a session that is open at exit.
 */
function interrupt({ threadId, number }: OverdueCall): Promise<string | null> {
  const probe = {
    expression: `globalThis[Symbol.for("detcd: describe the loop")]?.(${threadId}, ${number})`,
  };
  return new Promise((resolve) => {
    let open = 1;
    let report: string | null = null;
    const onResponse = (evaluated: Evaluated | undefined): void => {
      const value = evaluated?.result?.value;
      // V8 throws the string "illegal access" if the thread may not run JavaScript at that moment, as during
      // a worker's shutdown. That is not a report.
      if (typeof value === 'string' && evaluated?.exceptionDetails === undefined) report = value;
      if (--open === 0) resolve(report);
    };
    session.on('NodeWorker.attachedToWorker', ({ params: { sessionId, workerInfo } }) => {
      // Only these threads run scenarios.
      if (!workerInfo.url.includes('pool_thread')) return;
      open++;
      const message = JSON.stringify({ id: 1, method: 'Runtime.evaluate', params: probe });
      session.post('NodeWorker.sendMessageToWorker', { sessionId, message });
    });
    session.on('NodeWorker.receivedMessageFromWorker', ({ params }) =>
      onResponse((JSON.parse(params.message) as { result?: Evaluated }).result),
    );
    session.on('NodeWorker.detachedFromWorker', () => onResponse(undefined));
    if (threadId !== 0) session.post('NodeWorker.enable', { waitForDebuggerOnStart: false });
    session.post('Runtime.evaluate', probe, (_, evaluated) => onResponse(evaluated));
  });
}

// A pending inspector response does not keep this thread alive.
setInterval(() => undefined, pollIntervalMs);

const poll = pollerOf(sharedCallTable());
let found: string | null = null;
while (found === null) {
  await setTimeout(pollIntervalMs);
  const overdue = poll();
  if (overdue === undefined) continue;
  session.connectToMainThread();
  found = await interrupt(overdue);
  session.removeAllListeners().disconnect();
}
// Terminating a thread while it evaluates the probe aborts only the probe, so the thread would keep looping
// and the process would never exit.
await setTimeout(pollIntervalMs);
writeSync(2, `${found}\n`);
session.connectToMainThread();
// Close stderr first, or Node prints a misleading "Waiting for the debugger to disconnect". Test runners
// replace `process.exit`, so emit `exit` and call `reallyExit` directly, as Node's own `process.exit` does.
session.post('Runtime.evaluate', {
  expression: 'process.getBuiltinModule("fs").closeSync(2), process.emit("exit", 2), process.reallyExit(2)',
});
