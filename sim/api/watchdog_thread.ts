/**
 * Ends a process whose scenario is in an endless loop. A blocked thread handles no timers or
 * messages, but the inspector can still interrupt it. This thread uses the inspector to make the main thread
 * and the workers call `lookForLoop` (watchdog.ts) on top of their current stack.
 */
import { writeSync } from 'node:fs';
import { Session } from 'node:inspector';
import { setTimeout } from 'node:timers/promises';

const session = new Session();
const pollIntervalMs = 1000;
const probe = { expression: 'globalThis[Symbol.for("detcd: look for a loop")]?.()' };

interface Evaluated {
  readonly result?: { readonly value?: unknown };
}

/**
 * Polls all threads. Resolves to a thread's error message if it is in an endless loop, or else to null. Each
 * poll uses a new inspector session, because Node warns about a session that is open at exit.
 */
function pollThreads(): Promise<string | null> {
  return new Promise((resolve) => {
    let open = 1;
    let report: string | null = null;
    const onResponse = (evaluated: Evaluated | undefined): void => {
      const value = evaluated?.result?.value;
      if (typeof value === 'string') report = value;
      if (--open === 0) resolve(report);
    };
    session.on('NodeWorker.attachedToWorker', ({ params: { sessionId, workerInfo } }) => {
      // Only these threads run scenarios.
      if (!/(?:swarm|shrink)_thread/.test(workerInfo.url)) return;
      open++;
      const message = JSON.stringify({ id: 1, method: 'Runtime.evaluate', params: probe });
      session.post('NodeWorker.sendMessageToWorker', { sessionId, message });
    });
    session.on('NodeWorker.receivedMessageFromWorker', ({ params }) =>
      onResponse((JSON.parse(params.message) as { result?: Evaluated }).result),
    );
    session.on('NodeWorker.detachedFromWorker', () => onResponse(undefined));
    session.post('NodeWorker.enable', { waitForDebuggerOnStart: false });
    session.post('Runtime.evaluate', probe, (_, evaluated) => onResponse(evaluated));
  });
}

// A pending inspector response does not keep this thread alive.
setInterval(() => undefined, pollIntervalMs);

let found: string | null = null;
await setTimeout(pollIntervalMs);
while (found === null) {
  session.connectToMainThread();
  found = await pollThreads();
  session.removeAllListeners().disconnect();
  // Also wait after detecting a loop. Terminating a thread during a poll aborts only the poll, so the thread
  // would keep looping and the process would never exit.
  await setTimeout(pollIntervalMs);
}
writeSync(2, `${found}\n`);
session.connectToMainThread();
// Close stderr first, or Node prints a misleading "Waiting for the debugger to disconnect". Test runners
// replace `process.exit`, so emit `exit` and call `reallyExit` directly, as Node's own `process.exit` does.
session.post('Runtime.evaluate', {
  expression: 'process.getBuiltinModule("fs").closeSync(2), process.emit("exit", 2), process.reallyExit(2)',
});
