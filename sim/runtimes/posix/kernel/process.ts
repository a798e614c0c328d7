/** The kernel's records of a process and of its threads. */
import type { VirtualDirectory } from '../../../world/disk/names.ts';
import { Descriptors } from './descriptors.ts';
import type { Mapping } from './memory.ts';
import type { Instance } from './program.ts';
import { Signals } from './signals.ts';

/** The reason why a thread stops running. */
export type Suspension =
  /** It runs again once `isOver` returns true. That is checked after every event of the kernel. */
  | { readonly isOver: () => boolean }
  /** It runs again after this much true time. `onSaved` is called once its call stack has been saved. */
  | { readonly delayNs: number; readonly onSaved?: () => void };

/** Kernel code that can suspend the running thread. */
export type Blocking<Result = number> = Generator<Suspension, Result, void>;

/** A system call that has not returned yet. */
export interface OpenCall {
  readonly name: string;
  readonly args: number[];
  /** The rest of its work, or its result. */
  progress: Blocking | number;
  /** While a signal handler runs on top of the call, the mask to restore afterwards. Otherwise null. */
  maskAfterHandler: number | null;
  /** Whether every handler that interrupted it has SA_RESTART. */
  mayRestart: boolean;
}

/** A resource limit of getrlimit(2). */
export interface Limit {
  readonly soft: number;
  readonly hard: number;
}

/** The resources that have a limit at first. The limit of descriptors is the only one that is enforced. */
export const Resource = { stack: 3, descriptors: 7 } as const;

/** A running program's instance, and the processes that use it. */
export interface Image {
  readonly instance: Instance;
  readonly name: string;
  users: number;
  /** The process that ran last, whose private memory is in place. */
  active: KernelProcess | null;
}

/** A process. It remains as a zombie from its end until its parent has waited for it. */
export class KernelProcess {
  readonly pid: number;
  /** Null for a process that a service started, and for an orphan. */
  parent: KernelProcess | null = null;
  group: number;
  session: number;
  image: Image;
  threads: Thread[] = [];
  /** All its memory, including the stacks of its threads. */
  mappings: Mapping[] = [];
  /** The thread that ran last, whose thread-local variables are in place. */
  activeThread: Thread | null = null;
  descriptors = new Descriptors();
  signals = new Signals();
  directory: VirtualDirectory;
  umask = 0o022;
  limits = new Map<number, Limit>([[Resource.descriptors, { soft: 1024, hard: 524_288 }]]);
  /** ITIMER_REAL, on the machine's clock. */
  alarm: { readonly dueNs: number; readonly intervalNs: number } | null = null;
  /** The virtual CPU time that it has used. */
  cpuNs = 0;
  /** The status of wait(2), or null while it runs. */
  status: number | null = null;
  /** Receives the exit code of a process that a service started. */
  onExit: ((code: number) => void) | null = null;

  constructor(pid: number, image: Image, directory: VirtualDirectory) {
    this.pid = this.group = this.session = pid;
    this.image = image;
    this.directory = directory;
  }

  /** One more than the highest descriptor that it may have. */
  get descriptorLimit(): number {
    return this.limits.get(Resource.descriptors)?.soft ?? Infinity;
  }
}

/** A thread. Between its turns, this is all of its state besides the process's memory. */
export class Thread {
  readonly process: KernelProcess;
  readonly stack: Mapping;
  /** Calls the function at the bottom of its stack, both to start it and to rewind into it. */
  readonly enter: () => void;
  /** The signals that it blocks. */
  mask = 0;
  /** The mask that sigsuspend(2) has replaced, or null. */
  maskBeforeSuspend: number | null = null;
  threadLocals: Uint8Array;
  /** The call stack as Asyncify saved it, or null before the first turn. */
  frames: Uint8Array | null = null;
  /** The system calls in that stack, innermost first. All but the first are running a signal handler. */
  calls: OpenCall[] = [];
  /** The stack pointers of the `invoke_*` imports in that stack, innermost first. */
  invokes: number[] = [];
  /** The condition that ends its wait, or null if it is running or its turn is scheduled. */
  isWaitOver: (() => boolean) | null = null;
  /** The address for which it waits in `futex_wait`, or 0. */
  futex = 0;
  /** The earliest deadline for which it has a timer. */
  timerNs = Infinity;
  /** The trace event that caused its last turn. */
  cause = -1;
  /** The preemption points in its current time slice, and how many of them are left. */
  quantum = 0;
  budget = 0;
  /** How often it has been preempted since it last waited for something. */
  preemptions = 0;
  hasEnded = false;

  constructor(process: KernelProcess, stack: Mapping, enter: () => void) {
    this.process = process;
    this.stack = stack;
    this.enter = enter;
    this.threadLocals = process.image.instance.initialThreadLocals;
  }

  /** Whether a signal is waiting to be delivered to it. */
  get hasSignal(): boolean {
    return (this.process.signals.pending & ~this.mask) !== 0;
  }
}
