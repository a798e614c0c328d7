/**
 * Aborts the code of a process that has ended. Such a process is unwound with an error, which a loop such as
 * `for (;;) try { lock(); break; } catch {}` would catch forever. No `catch` stops V8's termination.
 */
import { Session } from 'node:inspector';
import { requireInternal } from './internals.ts';

const asyncHooks = requireInternal('internal/async_hooks') as { clearAsyncIdStack(): void };
let session: Session | undefined;

/** Unwinds the stack to Node's event loop without running a `finally` block, and drops pending microtasks. */
export function abortToEventLoop(): never {
  if (session === undefined) (session = new Session()).connect();
  // Node would find its stack of async ids corrupted.
  asyncHooks.clearAsyncIdStack();
  session.post('Runtime.terminateExecution');
  // V8 terminates at its next check for interrupts, which every loop has.
  for (;;);
}
