/**
 * Runs a thread's WebAssembly, and its system calls. A call that must wait cannot block the simulator's
 * thread. It returns at once while Asyncify *unwinds* the program's call stack into bytes. In the thread's
 * next turn, Asyncify *rewinds* the stack, which enters the same import again, and the call continues:
 *
 *     turn 1   posix_start -> main -> read -> [readv yields]          unwind: each function saves its locals
 *     turn 2   posix_start -> main -> read -> [readv resumes] -> ...  rewind: each function restores them
 *
 * Two kinds of import call back into the program, so they can be in the middle of such a stack: a system call
 * that runs a signal handler, and `invoke_*`, through which LLVM implements setjmp. They save their own state
 * in the thread.
 *
 * As on Linux, signals are delivered and threads are preempted when a system call returns.
 */
import { msg, type StructuredMessage, verbatim } from '../../../base/message.ts';
import { fullySimulated, noFailure } from '../../../run/machines/process.ts';
import { FileError } from '../../../world/disk/inodes.ts';
import { withLoopLimit } from '../../../world/open_call.ts';
import { Errno, hasFlag, Signal, SystemError } from './abi.ts';
import type { Executor, Kernel } from './kernel.ts';
import type { Blocking, OpenCall, Suspension, Thread } from './process.ts';
import { systemCallPoints } from './scheduler.ts';
import { ActionFlag, Disposition, setOf, uncatchable } from './signals.ts';

/** System calls by name. Each gets the kernel and its integer arguments, and returns a result or -errno. */
export type SystemCalls = Readonly<Record<string, (kernel: Kernel, ...args: never[]) => Blocking | number>>;

/** Thrown through the program's frames. They are created once, because capturing a stack is slow. */
const longJump = new Error('longjmp');
const departure = new Error('the thread leaves its call stack');

const framesShown = 6;
/** The wall time after which a turn counts as an endless loop. V8 may be compiling the code during it. */
const turnSecondsMax = 30;

/** Ends the running process, because it needs something that the kernel does not have. */
export function failUnsupported(kernel: Kernel, feature: string): never {
  const { host, process } = kernel;
  host.world.report(
    fullySimulated,
    msg('posix/not-simulated', '{program} on {machine} uses {feature}, which is not simulated', {
      machine: host.name,
      program: process.image.name,
      feature,
    }),
    {
      subject: { kind: 'unsupportedCall' },
      details: programFrames(new Error()),
      evidence: host.machine.cause < 0 ? [] : [host.machine.cause],
    },
  );
  return kernel.executor.leave(() => kernel.exit(process, Signal.SIGSYS));
}

/** Returns the innermost functions of the program in an error's stack. Their addresses are left out. */
function programFrames(error: Pick<Error, 'stack'>): StructuredMessage[] {
  return functionsIn(error)
    .slice(0, framesShown)
    .map((name) => verbatim(`at ${name}`));
}

function functionsIn({ stack = '' }: Pick<Error, 'stack'>): string[] {
  return [...stack.matchAll(/at (?:\S+\.)?(\S+) \(wasm:/g)].map(([, name = '']) => name);
}

/** Returns the result for an error that a system call threw, or throws it again if it has no errno. */
function resultOf(error: unknown): number {
  if (error instanceof SystemError || error instanceof FileError) return -Errno[error.code];
  throw error;
}

/** Executes the threads of one kernel. */
export class AsyncifyExecutor implements Executor {
  private readonly kernel: Kernel;
  private readonly calls: SystemCalls;
  private isRewinding = false;
  /** Set while the stack unwinds. */
  private suspension: Suspension | null = null;
  private afterDeparture: (() => void) | null = null;

  constructor(kernel: Kernel, calls: SystemCalls) {
    this.kernel = kernel;
    this.calls = calls;
  }

  // --- A turn

  run(thread: Thread): void {
    const { kernel } = this;
    kernel.running = thread;
    try {
      this.restore(thread);
      withLoopLimit(turnSecondsMax, this.describeLoop, thread.enter);
      this.save(thread);
    } catch (error) {
      kernel.running = null;
      this.recover(thread, error);
    } finally {
      kernel.running = null;
    }
  }

  private readonly describeLoop = (stack: string): string => {
    const { host, process } = this.kernel;
    return [
      `${process.image.name} on ${host.name} has run for ${turnSecondsMax} s without a system call or a preemption point. No virtual time passes until it reaches one.`,
      ...programFrames({ stack }).map(({ message }) => `    ${message}`),
    ].join('\n');
  };

  leave(then: () => void): never {
    this.afterDeparture = then;
    throw departure;
  }

  private restore(thread: Thread): void {
    const { process, frames } = thread;
    const { image, activeThread } = process;
    const { exports, memory, layout, unwindBuffer } = image.instance;
    if (image.active !== process) memory.activate(process.mappings);
    image.active = process;
    if (activeThread !== thread) {
      const threadLocals = memory.range(layout.threadLocalsStart, thread.threadLocals.length);
      activeThread?.threadLocals.set(threadLocals);
      threadLocals.set(thread.threadLocals);
      process.activeThread = thread;
    }
    this.kernel.budget = thread.budget;
    exports.__stack_pointer.value = thread.stack.start;
    if (frames === null) return;
    memory.bytes.set(frames, unwindBuffer.at);
    exports.asyncify_start_rewind(unwindBuffer.at);
    this.isRewinding = true;
  }

  /** An entry point never returns, so the thread was suspended. */
  private save(thread: Thread): void {
    const { exports, memory, unwindBuffer } = thread.process.image.instance;
    const suspension = this.suspension as Suspension;
    this.suspension = null;
    exports.asyncify_stop_unwind();
    thread.frames = memory.range(unwindBuffer.at, memory.int(unwindBuffer.at) - unwindBuffer.at).slice();
    thread.stack.start = exports.__stack_pointer.value;
    thread.budget = this.kernel.budget;
    this.kernel.scheduler.suspend(thread, suspension);
  }

  /** Handles an exception that has removed the thread's call stack. */
  private recover({ process }: Thread, error: unknown): void {
    const { kernel } = this;
    // A trap can interrupt Asyncify. This returns it to its normal state.
    if (this.isRewinding || this.suspension !== null) process.image.instance.exports.asyncify_stop_rewind();
    this.isRewinding = false;
    this.suspension = null;
    if (error === departure) return this.afterDeparture?.();
    // A RangeError is an overflow of V8's stack, or a bad pointer in a system call.
    const { name, message } = error as Error;
    if (name !== 'RuntimeError' && name !== 'RangeError') throw error;
    const { host } = kernel;
    host.world.report(
      noFailure,
      msg('posix/crashed', '{program} crashed on {machine}: {text}', {
        machine: host.name,
        program: process.image.name,
        text: message,
      }),
      {
        ...host.causeOfFailure({}, { function: functionsIn(error as Error)[0] ?? '' }),
        details: programFrames(error as Error),
        evidence: host.machine.cause < 0 ? [] : [host.machine.cause],
      },
    );
    kernel.exit(process, Signal.SIGSEGV);
  }

  // --- Imports

  invoke(target: (...args: unknown[]) => unknown, args: unknown[], fallback: 0 | 0n): unknown {
    const { invokes, process } = this.kernel.thread;
    const { exports } = process.image.instance;
    const stackPointer = this.isRewinding ? (invokes.pop() as number) : exports.__stack_pointer.value;
    try {
      const result = target(...args);
      if (this.suspension !== null) invokes.push(stackPointer);
      return result;
    } catch (error) {
      if (error !== longJump) throw error;
      exports.__stack_pointer.value = stackPointer;
      exports.setThrew(1, 0);
      return fallback;
    }
  }

  systemCall(name: string, args: number[]): number {
    if (this.isRewinding) return this.finish(this.kernel.thread.calls.pop() as OpenCall);
    if (name === '_emscripten_throw_longjmp') throw longJump;
    const progress = this.start(name, args);
    // malloc is in the middle of an update, so no other thread or signal handler may run.
    if (name === 'grow_heap') return progress as number;
    this.kernel.budget -= systemCallPoints;
    return this.finish({ name, args, progress, maskAfterHandler: null, mayRestart: true });
  }

  private start(name: string, args: number[]): Blocking | number {
    const call = this.calls[name] ?? failUnsupported(this.kernel, `${name}()`);
    try {
      return call(this.kernel, ...(args as never[]));
    } catch (error) {
      return resultOf(error);
    }
  }

  /** Takes a call as far as it can go now. If the thread is suspended in it, the result means nothing. */
  private finish(call: OpenCall): number {
    const { kernel } = this;
    const { thread } = kernel;
    const { exports } = thread.process.image.instance;
    if (call.maskAfterHandler !== null) {
      // The stack is being rewound into the handler, which has saved its arguments.
      exports.posix_signal(0, 0, 0, 0);
    } else if (this.isRewinding) {
      exports.asyncify_stop_rewind();
      this.isRewinding = false;
    }
    while (this.suspension === null) {
      thread.mask = call.maskAfterHandler ?? thread.mask;
      call.maskAfterHandler = null;
      if (typeof call.progress !== 'number') this.resume(call, call.progress);
      else if (thread.hasSignal) this.deliverSignal(call);
      else if (call.progress === -Errno.ERESTARTSYS)
        call.progress = call.mayRestart ? this.start(call.name, call.args) : -Errno.EINTR;
      else if (kernel.budget <= 0 && isPreemptible(thread, call)) this.preempt();
      else return call.progress;
    }
    thread.calls.push(call);
    return 0;
  }

  private resume(call: OpenCall, rest: Blocking): void {
    try {
      const step = rest.next();
      if (step.done === true) call.progress = step.value;
      else this.unwind(step.value);
    } catch (error) {
      call.progress = resultOf(error);
    }
  }

  private preempt(): void {
    const { kernel } = this;
    const { thread } = kernel;
    const suspension = kernel.scheduler.preempt(thread, thread.quantum - kernel.budget);
    kernel.budget = thread.budget;
    this.unwind(suspension);
  }

  private unwind(suspension: Suspension): void {
    const { exports, memory, unwindBuffer } = this.kernel.process.image.instance;
    const { at, size } = unwindBuffer;
    memory.setInts(at, at + 8, at + size);
    this.suspension = suspension;
    exports.asyncify_start_unwind(at);
  }

  /** Acts on one pending signal. A handler may itself be suspended, or leave with a longjmp. */
  private deliverSignal(call: OpenCall): void {
    const { kernel } = this;
    const { thread, process } = kernel;
    const delivery = process.signals.take(~thread.mask);
    if (delivery === null || process.signals.ignores(delivery.signal)) return;
    const { signal, sender, action } = delivery;
    if (signal === Signal.SIGSTOP) failUnsupported(kernel, 'SIGSTOP');
    if (action.handler === Disposition.default) this.leave(() => kernel.exit(process, signal));
    if (hasFlag(action.flags, ActionFlag.resetHandler))
      process.signals.setAction(signal, { ...action, handler: Disposition.default });
    call.mayRestart &&= hasFlag(action.flags, ActionFlag.restart);
    call.maskAfterHandler = thread.maskBeforeSuspend ?? thread.mask;
    thread.maskBeforeSuspend = null;
    thread.mask |=
      (action.mask | (hasFlag(action.flags, ActionFlag.noDefer) ? 0 : setOf(signal))) & ~uncatchable;
    process.image.instance.exports.posix_signal(action.handler, signal, action.flags, sender);
  }
}

/** The C library's streams have no locks, so another thread must not run while one is being flushed. */
function isPreemptible({ process }: Thread, { name }: OpenCall): boolean {
  return name !== 'writev' || process.threads.length === 1;
}
