/**
 * The kernel of one boot: its processes, their life cycle and their signals. To the world, all of them
 * together are one process, as in a container. A fault kills or pauses them all, and they all end with the
 * first one.
 *
 * Files, TCP, names and clocks are the world's. The system calls in calls/ only translate.
 */
import { posix } from 'node:path';
import type { ProcessHost } from '../../../run/machines/process.ts';
import { hasFlag, Signal, SystemError } from './abi.ts';
import { LineOutput, type OpenFile, PipeBuffer, PipeEnd } from './descriptors.ts';
import { type Mapping, type Memory, Region } from './memory.ts';
import { type Blocking, type Image, KernelProcess, Resource, Thread } from './process.ts';
import type { ImportHandler, Program } from './program.ts';
import { ThreadScheduler, type WaitOptions, type WaitOutcome } from './scheduler.ts';
import { setOf } from './signals.ts';

/** A program to start. */
export interface Command {
  /** Its absolute path on the machine. */
  readonly program: string;
  /** The name that it sees as argv[0] (default: `program`). */
  readonly name?: string;
  /** The arguments after the program's name. */
  readonly args?: readonly string[];
  /** The environment variables, besides HOSTNAME and HOME. USER names the only user (default `user`). */
  readonly env?: Readonly<Record<string, string>>;
  /** The working directory (default `/`). */
  readonly cwd?: string;
  /** All of its standard input (default: none). */
  readonly stdin?: string | Uint8Array;
}

/**
 * Lets a service watch the processes of one boot. Its methods are called during a process's turn, when
 * `host.machine.cause` is the trace event that caused that turn. To watch its connections, use
 * `tapConnections`.
 */
export interface PosixObserver {
  /** Receives each line of stdout and stderr. By default the line goes to `host.log`. */
  onLog?(line: string, pid: number): void;
  /** A process has ended. As in a shell, the code 128 + N means that signal N ended it. */
  onExit?(pid: number, code: number): void;
}

/** Executes the code of a kernel's threads. */
export interface Executor extends ImportHandler {
  /** Runs a thread until it is suspended or ends. */
  run(thread: Thread): void;
  /** Abandons the running thread's call stack, and then calls `then`. */
  leave(then: () => void): never;
}

/** The dependencies that a `Kernel` is constructed with. */
export interface KernelParts {
  readonly host: ProcessHost;
  readonly observer: PosixObserver;
  /** Returns the program at a path without symbolic links, or null. */
  readonly findProgram: (path: string) => Program | null;
  readonly createExecutor: (kernel: Kernel) => Executor;
}

/** A System V shared memory segment. Only processes with the same image can attach it. */
export interface Segment {
  readonly key: number;
  readonly size: number;
  readonly creator: number;
  readonly image: Image;
  readonly region: Region;
}

/** The status of wait(2) for a process that exited. For one that a signal ended, it is the signal. */
export const exitStatus = (code: number): number => (code & 0xff) << 8;

/** All processes of one boot of a machine. */
export class Kernel {
  readonly host: ProcessHost;
  readonly observer: PosixObserver;
  readonly scheduler: ThreadScheduler;
  readonly executor: Executor;
  /** The processes and zombies, by pid. */
  readonly processes = new Map<number, KernelProcess>();
  /** By id. */
  readonly segments = new Map<number, Segment>();
  segmentCount = 0;
  /** The thread whose turn it is, or null. */
  running: Thread | null = null;
  private readonly findProgram: KernelParts['findProgram'];
  private readonly images = new Set<Image>();

  constructor({ host, observer, findProgram, createExecutor }: KernelParts) {
    this.host = host;
    this.observer = observer;
    this.findProgram = findProgram;
    this.executor = createExecutor(this);
    this.scheduler = new ThreadScheduler(host, (thread) => this.executor.run(thread));
    host.onEnd(() => this.halt());
  }

  // --- The caller of a system call

  get thread(): Thread {
    return this.running as Thread;
  }

  get process(): KernelProcess {
    return this.thread.process;
  }

  get memory(): Memory {
    return this.process.image.instance.memory;
  }

  /** The preemption points that are left of its time slice. The program counts them down too. */
  get budget(): number {
    const { memory, layout } = this.process.image.instance;
    return memory.int(layout.variables);
  }

  set budget(points: number) {
    const { memory, layout } = this.process.image.instance;
    memory.view.setInt32(layout.variables, points, true);
  }

  /** See `ThreadScheduler.wait`. */
  wait(options: WaitOptions): Blocking<WaitOutcome> {
    return this.scheduler.wait(this.thread, options);
  }

  /** Gives a file the lowest free descriptor. `create` is not called if there is none (EMFILE). */
  addDescriptor(create: () => OpenFile, flags = 0, lowest = 0): number {
    const { descriptors, descriptorLimit } = this.process;
    return descriptors.set(descriptors.findFree(descriptorLimit, lowest), create(), flags);
  }

  /** Maps a region into the process. */
  map(region: Region, start?: number, process = this.process): Mapping {
    const mapping = process.image.instance.memory.map(region, start);
    process.mappings.push(mapping);
    return mapping;
  }

  unmap(mapping: Mapping, process = this.process): void {
    process.mappings = process.mappings.filter((each) => each !== mapping);
    process.image.instance.memory.unmap(mapping);
  }

  // --- Starting programs

  /** Starts a process without a parent. Throws SystemError or FileError if the program cannot be executed. */
  spawn(command: Command, onLine: (line: string, pid: number) => void): KernelProcess {
    const { program, name: programName = program, args = [], env = {}, cwd = '/', stdin = '' } = command;
    const directory = this.host.files.directoryAt(cwd);
    const process = new KernelProcess(this.host.machine.allocatePid(), this.load(program), directory);
    const input = new PipeBuffer(Buffer.from(stdin));
    input.hasWriter = false;
    const output = new LineOutput(() => this.process.pid, onLine);
    for (const [fd, file] of [new PipeEnd(input, null), output, output].entries())
      process.descriptors.set(fd, file);
    const variables = Object.entries({ HOSTNAME: this.host.name, HOME: '/home', ...env });
    this.processes.set(process.pid, process);
    this.startMain(
      process,
      [programName, ...args],
      variables.map(([name, value]) => `${name}=${value}`),
    );
    return process;
  }

  /** Replaces the running process's program. Throws SystemError or FileError if it cannot be executed. */
  exec(path: string, args: readonly string[], environment: readonly string[]): never {
    const { process, thread } = this;
    const image = this.load(path);
    return this.executor.leave(() => {
      this.releaseImage(process);
      process.image = image;
      process.signals.dropHandlers();
      process.descriptors.closeAll('closeOnExec');
      this.startMain(process, args, environment).mask = thread.mask;
    });
  }

  private load(path: string): Image {
    const { files } = this.host;
    files.access(path, 1);
    const program = this.findProgram(files.realpath(path));
    if (program === null) throw new SystemError('ENOEXEC');
    const image = {
      instance: program.acquire(this.executor),
      name: posix.basename(path),
      users: 1,
      active: null,
    };
    this.images.add(image);
    return image;
  }

  private startMain(process: KernelProcess, args: readonly string[], environment: readonly string[]): Thread {
    const { exports, memory, layout } = process.image.instance;
    const { stackTop, variables, end } = layout;
    this.map(new Region({ at: variables, size: end - variables }), variables, process);
    const stack = this.map(new Region({ at: 0, size: stackTop }), stackTop, process);
    process.limits.set(Resource.stack, { soft: stackTop, hard: stackTop });
    // As on Linux, the two arrays of pointers are followed by all the strings.
    const texts = [...args, null, ...environment, null];
    const size = texts.reduce((sum, text) => sum + 4 + Buffer.byteLength(text ?? '') + 1, 0);
    const { at } = this.map(memory.allocate(size) as Region, undefined, process).region;
    let next = at + 4 * texts.length;
    for (const [index, text] of texts.entries()) {
      if (text === null) continue;
      memory.setInts(at + 4 * index, next);
      next += memory.setText(next, text);
    }
    return this.startThread(
      new Thread(process, stack, () => exports.posix_start(at, at + 4 * (args.length + 1))),
    );
  }

  /** Adds a thread to its process, and schedules its first turn. */
  startThread(thread: Thread): Thread {
    thread.process.threads.push(thread);
    this.scheduler.start(thread);
    return thread;
  }

  /** Copies the running process with only the running thread, whose call stack must have been saved. */
  fork(pid: number): Thread {
    const { process, thread, memory } = this;
    const child = new KernelProcess(pid, process.image, process.directory);
    process.image.users++;
    const { group, session, umask } = process;
    Object.assign(child, { parent: process, group, session, umask });
    child.limits = new Map(process.limits);
    child.descriptors = process.descriptors.fork();
    child.signals = process.signals.fork();
    const stacks = process.threads.map(({ stack }) => stack);
    const stack = memory.fork(thread.stack);
    child.mappings = [
      stack,
      ...process.mappings.filter((each) => !stacks.includes(each)).map((each) => memory.fork(each)),
    ];
    const copy = new Thread(child, stack, thread.enter);
    copy.mask = thread.mask;
    copy.frames = thread.frames;
    copy.calls = thread.calls.map((call) => ({ ...call }));
    copy.invokes = [...thread.invokes];
    child.activeThread = copy;
    this.processes.set(pid, child);
    return this.startThread(copy);
  }

  // --- Signals

  /** Sends a signal. `sender` is a pid, or 0 for the kernel. */
  signal(process: KernelProcess, signal: number, sender = 0): void {
    if (process.status !== null) return;
    // The running process cannot end before it has left its call stack.
    if (signal === Signal.SIGKILL && process !== this.running?.process) return this.exit(process, signal);
    const isBlocked = process.threads.every(({ mask }) => hasFlag(mask, setOf(signal)));
    if (isBlocked || !process.signals.ignores(signal)) process.signals.add(signal, sender);
  }

  // --- Ending

  /** Ends a thread that is not running. The process ends with its last thread. */
  endThread(thread: Thread): void {
    const { process } = thread;
    if (process.threads.length === 1) return this.exit(process, exitStatus(0));
    thread.hasEnded = true;
    process.threads = process.threads.filter((each) => each !== thread);
    this.unmap(thread.stack, process);
  }

  /** Ends a process that is not running, with a status of wait(2). */
  exit(process: KernelProcess, status: number): void {
    const { pid, parent } = process;
    process.status = status;
    process.alarm = null;
    this.releaseImage(process);
    process.descriptors.closeAll('all');
    for (const child of this.processes.values()) {
      if (child.parent !== process) continue;
      child.parent = null;
      if (child.status !== null) this.processes.delete(child.pid);
    }
    if (parent === null) this.processes.delete(pid);
    else this.signal(parent, Signal.SIGCHLD, pid);
    const code = status < 256 && status > 0 ? 128 + status : status >> 8;
    this.observer.onExit?.(pid, code);
    process.onExit?.(code);
  }

  /** Ends the process's threads, and frees its memory. */
  private releaseImage(process: KernelProcess): void {
    const { image } = process;
    for (const thread of process.threads.splice(0)) thread.hasEnded = true;
    for (const mapping of process.mappings.splice(0)) image.instance.memory.unmap(mapping);
    process.activeThread = image.active = null;
    if (--image.users > 0) return;
    for (const [id, segment] of this.segments) if (segment.image === image) this.segments.delete(id);
    if (this.images.delete(image)) image.instance.release();
  }

  /** Stops every process at once, and returns the instances for reuse. The world closes files and sockets. */
  halt(): void {
    for (const { threads } of this.processes.values()) for (const thread of threads) thread.hasEnded = true;
    for (const { instance } of this.images) instance.release();
    this.processes.clear();
    this.images.clear();
  }
}
