/** The system calls for processes and threads, and for what a process knows about itself. */
import { Errno, hasFlag, SystemError, userId } from '../kernel/abi.ts';
import type { SystemCalls } from '../kernel/executor.ts';
import { exitStatus, type Kernel } from '../kernel/kernel.ts';
import { memoryBytesMax } from '../kernel/memory.ts';
import { type Blocking, type KernelProcess, type OpenCall, Thread } from '../kernel/process.ts';
import { absolutePath } from './files.ts';
import { allocate } from './memory.ts';
import { execCommand } from './shell.ts';

const noHang = 1;
/** V8's own stack is not larger than the upper limit, so a thread could not use more. */
const threadStackBytes = { min: 256 * 1024, max: 1024 * 1024 };
/**
 * The size of a call stack, as Asyncify saves it, above which `isStackLow` tells the program to stop
 * recursing. It must be low enough for V8's own stack of 984 KB not to overflow first: at this limit,
 * PostgreSQL's recursions use at most 715 KB of that. It must also exceed 128 KB, which is too little for
 * PostgreSQL's isolation test subxid-overflow.
 */
const savedStackBytesMax = 152 * 1024;
/** The size of each field of `struct utsname`. */
const nameFieldBytes = 65;

/** Returns the processes that a pid stands for in kill(2) and waitpid(2), including zombies. */
export function selectProcesses({ processes, process }: Kernel, pid: number): KernelProcess[] {
  const all = [...processes.values()];
  if (pid > 0) return all.filter((each) => each.pid === pid);
  if (pid === -1) return all.filter((each) => each !== process);
  return all.filter(({ group }) => group === (pid === 0 ? process.group : -pid));
}

function processOf(kernel: Kernel, pid: number): KernelProcess {
  const process = pid === 0 ? kernel.process : kernel.processes.get(pid);
  if (process === undefined) throw new SystemError('ESRCH');
  return process;
}

/** The child is a copy of the suspended parent, in which this call has the result 0. */
function* fork(kernel: Kernel): Blocking {
  const pid = kernel.host.machine.allocatePid();
  const onSaved = (): void => {
    const [call] = kernel.fork(pid).calls as [OpenCall];
    call.progress = 0;
  };
  // Either of the two may run first.
  yield { delayNs: kernel.scheduler.drawWakeNs(), onSaved };
  return pid;
}

function execve(kernel: Kernel, pathAt: number, argsAt: number, environmentAt: number): never {
  const { memory } = kernel;
  const [path, args, environment] = [memory.text(pathAt), memory.texts(argsAt), memory.texts(environmentAt)];
  if (path === '/bin/sh' && args[1] === '-c') return execCommand(kernel, args[2] ?? '', environment);
  return kernel.exec(absolutePath(kernel, path), args, environment);
}

function* wait4(kernel: Kernel, pid: number, statusAt: number, flags: number): Blocking {
  const { process, memory } = kernel;
  for (;;) {
    const children = selectProcesses(kernel, pid).filter(({ parent }) => parent === process);
    const zombie = children.find(({ status }) => status !== null);
    if (zombie !== undefined) {
      kernel.processes.delete(zombie.pid);
      if (statusAt !== 0) memory.setInts(statusAt, zombie.status ?? 0);
      return zombie.pid;
    }
    if (children.length === 0) return -Errno.ECHILD;
    if (hasFlag(flags, noHang)) return 0;
    const until = (): boolean => children.some(({ status }) => status !== null);
    if ((yield* kernel.wait({ until })) === 'signal') return -Errno.ERESTARTSYS;
  }
}

function createThread(kernel: Kernel, argument: number, stackBytes: number): number {
  const { process, thread } = kernel;
  const { exports } = process.image.instance;
  const region = allocate(kernel, Math.max(threadStackBytes.min, Math.min(stackBytes, threadStackBytes.max)));
  const stack = kernel.map(region, region.at + region.size);
  kernel.startThread(new Thread(process, stack, () => exports.posix_thread(argument))).mask = thread.mask;
  return 0;
}

function* waitForFutex(kernel: Kernel, address: number, timeoutNs: number): Blocking {
  const { thread, scheduler } = kernel;
  thread.futex = address;
  const outcome = yield* kernel.wait({
    until: () => thread.futex === 0,
    deadlineNs: scheduler.deadlineAfter(timeoutNs),
  });
  thread.futex = 0;
  return { ready: 0, signal: -Errno.EINTR, timeout: -Errno.ETIMEDOUT }[outcome];
}

/**
 * Wakes all threads that wait on the futex at `address`, in every process with the caller's image, because
 * the futex may be in shared memory. If it is in private memory, another process may have an unrelated futex
 * at that address. Its wakeup is spurious but harmless, because a waiter checks its lock again.
 */
function wakeFutex({ processes, process }: Kernel, address: number): number {
  for (const { image, threads } of processes.values())
    for (const thread of threads) if (thread.futex === address && image === process.image) thread.futex = 0;
  return 0;
}

/** Unlike the size of V8's stack, the size of the saved one is the same everywhere. */
function* isStackLow({ thread }: Kernel): Blocking {
  yield { delayNs: 0 };
  return Number((thread.frames?.length ?? 0) > savedStackBytesMax);
}

function prlimit64(kernel: Kernel, pid: number, resource: number, newAt: number, oldAt: number): number {
  const { memory } = kernel;
  const { limits } = processOf(kernel, pid);
  const old = limits.get(resource) ?? { soft: Infinity, hard: Infinity };
  // RLIM_INFINITY has all bits set.
  const load = (at: number): number => (memory.long(at) < 0 ? Infinity : memory.long(at));
  if (newAt !== 0) {
    const [soft, hard] = [load(newAt), load(newAt + 8)];
    if (soft > hard) return -Errno.EINVAL;
    if (hard > old.hard) return -Errno.EPERM;
    limits.set(resource, { soft, hard });
  }
  if (oldAt !== 0)
    for (const [index, value] of [old.soft, old.hard].entries())
      memory.setLong(oldAt + 8 * index, value === Infinity ? -1 : value);
  return 0;
}

/** The system calls of this module. */
export const processCalls = {
  fork,
  execve,
  wait4,
  exit(kernel: Kernel, code: number) {
    const { process } = kernel;
    return kernel.executor.leave(() => kernel.exit(process, exitStatus(code)));
  },

  thread_create: createThread,
  thread_exit(kernel: Kernel) {
    const { thread } = kernel;
    return kernel.executor.leave(() => kernel.endThread(thread));
  },
  futex_wait: waitForFutex,
  futex_wake: wakeFutex,
  /** Gives up the rest of the time slice. The thread is preempted when the call returns. */
  preempt(kernel: Kernel) {
    const unused = Math.max(0, kernel.budget);
    kernel.thread.quantum -= unused;
    kernel.budget -= unused;
    return 0;
  },
  is_stack_low: isStackLow,

  getpid: ({ process }: Kernel) => process.pid,
  getppid: ({ process }: Kernel) => process.parent?.pid ?? 1,
  getpgid: (kernel: Kernel, pid: number) => processOf(kernel, pid).group,
  getsid: (kernel: Kernel, pid: number) => processOf(kernel, pid).session,
  setpgid(kernel: Kernel, pid: number, group: number) {
    const process = processOf(kernel, pid);
    process.group = group === 0 ? process.pid : group;
    return 0;
  },
  setsid({ process }: Kernel) {
    if (process.group === process.pid) return -Errno.EPERM;
    return (process.group = process.session = process.pid);
  },
  getuid32: () => userId,
  geteuid32: () => userId,
  getgid32: () => userId,
  getegid32: () => userId,
  prlimit64,
  /** For `sysconf`. */
  emscripten_get_heap_max: () => memoryBytesMax,
  uname({ memory, host }: Kernel, at: number) {
    for (const [index, field] of ['Linux', host.name.slice(0, 64), '6.0.0', 'detcd', 'wasm32', ''].entries())
      memory.setText(at + nameFieldBytes * index, field);
    return 0;
  },
  getrandom({ memory, host }: Kernel, at: number, size: number) {
    for (let index = 0; index < size; index++) memory.view.setUint8(at + index, host.random.below(256));
    return size;
  },
} satisfies SystemCalls;
