/**
 * The system calls for signals. A `sigset_t` is larger than its first word, which has all signals that exist.
 */
import { Errno, hasFlag } from '../kernel/abi.ts';
import type { SystemCalls } from '../kernel/executor.ts';
import type { Kernel } from '../kernel/kernel.ts';
import type { Memory } from '../kernel/memory.ts';
import type { Blocking } from '../kernel/process.ts';
import { setOf, signalMax, uncatchable } from '../kernel/signals.ts';
import { selectProcesses } from './processes.ts';

const signalSetBytes = 128;
/** The offsets in `struct sigaction`. */
const ActionField = { handler: 0, mask: 4, flags: 4 + signalSetBytes } as const;

function storeSet(memory: Memory, at: number, set: number): number {
  memory.bytes.fill(0, at, at + signalSetBytes);
  memory.setInts(at, set);
  return 0;
}

function kill(kernel: Kernel, pid: number, signal: number): number {
  if (signal < 0 || signal > signalMax) return -Errno.EINVAL;
  const targets = selectProcesses(kernel, pid);
  for (const target of signal === 0 ? [] : targets) {
    kernel.signal(target, signal, kernel.process.pid);
    // If that ended the first process, the caller has ended with it.
    kernel.host.checkRunning();
  }
  return targets.length === 0 ? -Errno.ESRCH : 0;
}

function sigaction({ memory, process }: Kernel, signal: number, newAt: number, oldAt: number): number {
  if (signal < 1 || signal > signalMax || (newAt !== 0 && hasFlag(uncatchable, setOf(signal))))
    return -Errno.EINVAL;
  const old = process.signals.actionOf(signal);
  if (newAt !== 0)
    process.signals.setAction(signal, {
      handler: memory.int(newAt + ActionField.handler),
      mask: memory.int(newAt + ActionField.mask),
      flags: memory.int(newAt + ActionField.flags),
    });
  if (oldAt === 0) return 0;
  memory.setInts(oldAt + ActionField.handler, old.handler);
  memory.setInts(oldAt + ActionField.flags, old.flags);
  return storeSet(memory, oldAt + ActionField.mask, old.mask);
}

/** `how` is SIG_BLOCK, SIG_UNBLOCK or SIG_SETMASK. */
function sigprocmask({ memory, thread }: Kernel, how: number, newAt: number, oldAt: number): number {
  const old = thread.mask;
  if (newAt !== 0) {
    const set = memory.int(newAt) & ~uncatchable;
    const mask = [old | set, old & ~set, set][how];
    if (mask === undefined) return -Errno.EINVAL;
    thread.mask = mask;
  }
  return oldAt === 0 ? 0 : storeSet(memory, oldAt, old);
}

/** Waits for a signal with another mask. The old one is back in effect after the handler. */
function* suspend(kernel: Kernel, mask: number): Blocking {
  const { thread } = kernel;
  const { signals } = thread.process;
  thread.maskBeforeSuspend = thread.mask;
  thread.mask = mask & ~uncatchable;
  signals.dropIgnored(~thread.mask);
  yield* kernel.wait({});
  return -Errno.EINTR;
}

function* sigtimedwait(kernel: Kernel, setAt: number, timeoutNs: number): Blocking {
  const { signals } = kernel.process;
  const set = kernel.memory.int(setAt) & ~uncatchable;
  const outcome = yield* kernel.wait({
    until: () => hasFlag(signals.pending, set),
    deadlineNs: kernel.scheduler.deadlineAfter(timeoutNs),
  });
  return signals.take(set)?.signal ?? (outcome === 'timeout' ? -Errno.EAGAIN : -Errno.EINTR);
}

/** The system calls of this module. */
export const signalCalls = {
  kill,
  sigaction,
  sigprocmask,
  sigpending: ({ memory, process }: Kernel, at: number) => storeSet(memory, at, process.signals.pending),
  sigsuspend: (kernel: Kernel, maskAt: number) => suspend(kernel, kernel.memory.int(maskAt)),
  pause: (kernel: Kernel) => suspend(kernel, kernel.thread.mask),
  sigtimedwait,
} satisfies SystemCalls;
