/**
 * Runs ticks and Promises between the frames of one HTTP/2 read. Node does that after every callback from
 * native code that no other callback encloses. A simulated read is always enclosed in one, so without this,
 * `await once(stream, 'response')` would continue only after the body in the same read has come and gone.
 */
import { loopOf } from '../event_loop.ts';
import { internalBinding } from '../internals.ts';
import { type Callback, current, replace } from '../process.ts';

let isInRead = false;

/** Passes bytes to a stream's reader. None of the program's code may be on the stack. */
export function withinRead(read: () => void): void {
  const wasInRead = isInRead;
  isInRead = true;
  try {
    read();
  } finally {
    isInRead = wasInRead;
  }
}

/** Only the callbacks for headers and settings get this, because a program's own calls can cause others. */
function withTicks(callback: Callback): Callback {
  if (callback.name !== 'onSessionHeaders' && callback.name !== 'onSettings') return callback;
  return function (this: unknown, ...args) {
    const mayRunTicks = isInRead;
    isInRead = false;
    try {
      callback.apply(this, args);
      // A tick's error must not reach the native caller: it would find the tick's async id, and abort Node.
      if (mayRunTicks) current().own(loopOf).runPendingTicks();
    } finally {
      isInRead = mayRunTicks;
    }
  };
}

/** Call this before `node:http2` loads. */
export function installHttp2Ticks(): void {
  replace(
    internalBinding('http2') as object,
    'setCallbackFunctions',
    (set) =>
      (...callbacks: Callback[]) =>
        set(...callbacks.map(withTicks)),
  );
}
