/**
 * Ends a command whose scenario has a callback that never returns. Such a thread hears no timer and no message, but it does hear the inspector:
 * this one has the main thread, and through it every other, call `lookForLoop` (scenario_file.ts) on top of whatever it is doing.
 */
import { writeSync } from 'node:fs';
import { Session } from 'node:inspector';
import { setTimeout } from 'node:timers/promises';

const session = new Session();
const lookEveryMs = 1000;
const look = { expression: 'globalThis[Symbol.for("detcd: look for a loop")]?.()' };

interface Evaluated {
  readonly result?: { readonly value?: unknown };
}

/** Resolves to what a thread says of its loop, when all have answered; null if none has one. The session is short: Node complains of one that is open at its exit. */
function lookAround(): Promise<string | null> {
  return new Promise((resolve) => {
    let open = 1;
    let sentence: string | null = null;
    const heard = (evaluated: Evaluated | undefined): void => {
      const value = evaluated?.result?.value;
      if (typeof value === 'string') sentence = value;
      if (--open === 0) resolve(sentence);
    };
    session.on('NodeWorker.attachedToWorker', ({ params: { sessionId, workerInfo } }) => {
      // Only these threads run scenarios.
      if (!/(?:swarm|shrink)_thread/.test(workerInfo.url)) return;
      open++;
      const message = JSON.stringify({ id: 1, method: 'Runtime.evaluate', params: look });
      session.post('NodeWorker.sendMessageToWorker', { sessionId, message });
    });
    session.on('NodeWorker.receivedMessageFromWorker', ({ params }) =>
      heard((JSON.parse(params.message) as { result?: Evaluated }).result),
    );
    session.on('NodeWorker.detachedFromWorker', () => heard(undefined));
    session.post('NodeWorker.enable', { waitForDebuggerOnStart: false });
    session.post('Runtime.evaluate', look, (_, evaluated) => heard(evaluated));
  });
}

// The inspector's answers keep no thread alive.
setInterval(() => undefined, lookEveryMs);

let found: string | null = null;
await setTimeout(lookEveryMs);
while (found === null) {
  session.connectToMainThread();
  found = await lookAround();
  session.removeAllListeners().disconnect();
  // Also before the end: a thread that is ended during a look ends only the look, loops on, and the process waits for it for ever.
  await setTimeout(lookEveryMs);
}
writeSync(2, `${found}\n`);
session.connectToMainThread();
// Without its standard error Node can't add that it waits for a debugger, which it does not.
session.post('Runtime.evaluate', {
  expression: 'process.getBuiltinModule("fs").closeSync(2), process.exit(2)',
});
