/**
 * The system calls for child processes, worker threads, signals, ports and futexes. They run in the
 * simulation's thread. As in Linux, a task is a process or a thread.
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { LogLevel } from '../../../core/ports.ts';
import { ChildProcess } from '../../run/machines/child_process.ts';
import type { VirtualMachine } from '../../run/machines/machine.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import { signals } from '../javascript/linux_constants.ts';
import type { Executable } from './launch/executable.ts';
import type { CallbackId, ChildSetup } from './protocol.ts';
import { RemoteProcess } from './remote_process.ts';
import { latencyNsMax, type Port, type PortMessage, PortTable } from './task_ports.ts';
import { type Futex, ThreadGroup, ThreadHost, type WaitResult } from './task_threads.ts';

/**
 * The destination of a new task's stdout or stderr: nowhere, the destination of its parent's stream 1 or 2,
 * or a port.
 */
export type Redirection = 'ignore' | 1 | 2 | { readonly port: number };

/** A program's request to start a child process or a thread. */
export interface SpawnRequest {
  readonly executable: Executable;
  readonly setup: ChildSetup;
  readonly outputs: readonly [stdout: Redirection, stderr: Redirection];
  /** The ports that pass to the new task. */
  readonly ports: readonly number[];
}

/**
 * A notification to a parent that its child has started or exited. `signal` is the number of the signal that
 * ended it, or 0.
 */
export type ChildEvent = [type: 'online' | 'exit', code: number, signal: number];

/** The calls that write to stdout and stderr. */
interface OutputCalls {
  log(level: LogLevel, text: string, fields?: string): void;
  print(level: LogLevel, data: string | Uint8Array): void;
}

type Output = 'log' | 'ignore' | Port;

/** About the time that Node takes to start. */
const startNsMin = 15 * nsPerMs;
const startNsMax = 50 * nsPerMs;
/** A parent learns of an exit after it has received what the child sent before. */
const exitNs = 2 * latencyNsMax;
const { SIGCONT, SIGKILL, SIGSTOP, SIGTERM } = signals;

/** The Node processes that run on each machine, by pid. */
const processTables = new WeakMap<VirtualMachine, Map<number, Task>>();

/** A Node process or thread. */
export class Task {
  readonly process: RemoteProcess;
  readonly host: ProcessHost;
  /** The task that started it. Null for a process that its machine supervises. */
  readonly parent: Task | null;
  /** Ends the task. If `bySignal`, the code is 128 plus the signal's number. */
  end: (code: number, bySignal: boolean) => void;
  private readonly launch: (task: Task, executable: Executable, setup: ChildSetup) => void;
  private readonly ports: PortTable;
  private readonly group: ThreadGroup;
  private outputs: readonly Output[] = ['log', 'log'];
  private hasStarted: boolean;

  /** `launch` gives a new task its system calls and runs its first turn. */
  constructor(host: ProcessHost, launch: Task['launch'], parent: Task | null = null) {
    const isThread = host instanceof ThreadHost;
    this.process = new RemoteProcess(host);
    this.host = host;
    this.parent = parent;
    this.launch = launch;
    this.end = (code) => host.exit(code);
    this.hasStarted = parent === null;
    this.ports = parent?.ports ?? new PortTable(host.forkRandom().fork('tasks'));
    this.group = isThread && parent !== null ? parent.group : new ThreadGroup();
    host.onEnd(() => this.ports.closeAllOf(this.process));
    if (isThread) return;
    const table = processTables.get(host.machine) ?? new Map<number, Task>();
    processTables.set(host.machine, table.set(host.pid, this));
    host.onEnd(() => table.delete(host.pid));
  }

  get isThread(): boolean {
    return this.host instanceof ThreadHost;
  }

  /** Creates the task's system calls. They replace `own`, which write to the machine's log. */
  createCalls(own: OutputCalls) {
    return { ...this.outputCalls(own), ...this.childCalls(), ...this.portCalls(), ...this.futexCalls() };
  }

  private outputCalls(own: OutputCalls): OutputCalls {
    const write = (level: LogLevel, data: string | Uint8Array, toLog: () => void): void => {
      const output = this.outputs[level === 'info' ? 0 : 1];
      if (output === 'log') toLog();
      else if (output !== 'ignore')
        output?.send({ value: typeof data === 'string' ? new TextEncoder().encode(data) : data, ports: [] });
    };
    return {
      log: (level, text, fields) => write(level, `${text}\n`, () => own.log(level, text, fields)),
      print: (level, data) => write(level, data, () => own.print(level, data)),
    };
  }

  private childCalls() {
    const { host, process, group } = this;
    const onExit = (callback: CallbackId<ChildEvent>, code: number, bySignal: boolean): void =>
      host.post(
        () => process.invoke(callback, 'exit', bySignal ? 0 : code, bySignal ? code - 128 : 0),
        exitNs,
      );
    return {
      /** Returns the child's pid. */
      spawnProcess: (request: SpawnRequest, callback: CallbackId<ChildEvent>): number => {
        const child = new ChildProcess(host, (code, bySignal) => onExit(callback, code, bySignal));
        const task = this.start(child.host, request, callback);
        task.end = (code, bySignal) => child.end(code, bySignal);
        child.onTerminate = () => task.deliver(SIGTERM);
        return child.host.pid;
      },
      allocateThreadId: (): number => ++group.lastThreadId,
      spawnThread: (threadId: number, request: SpawnRequest, callback: CallbackId<ChildEvent>): void => {
        const exit = (code: number): void => {
          thread.end(false);
          onExit(callback, code, false);
        };
        const thread = new ThreadHost(host.world, host.machine, exit, { parent: host, threadId });
        group.workers.set(threadId, thread);
        thread.onEnd(() => group.workers.delete(threadId));
        this.start(thread, request, callback);
      },
      terminateThread: (threadId: number): void => group.workers.get(threadId)?.exit(1),
      /** kill(2). Returns whether the process exists. */
      signal: (pid: number, signal: number): boolean => {
        const target = processTables.get(host.machine)?.get(pid);
        if (signal !== 0) target?.signal(signal);
        return target !== undefined;
      },
    };
  }

  private start(
    host: ProcessHost,
    { executable, setup, outputs, ports }: SpawnRequest,
    callback: CallbackId<ChildEvent>,
  ): Task {
    const task = new Task(host, this.launch, this);
    for (const id of ports) this.ports.find(id)?.moveTo(task.process);
    task.outputs = outputs.map((to) => {
      if (typeof to === 'string') return to;
      return (typeof to === 'number' ? this.outputs[to - 1] : this.ports.find(to.port)) ?? 'ignore';
    });
    const launch = (): void => {
      task.hasStarted = true;
      if (task.isThread) this.process.post(callback, 'online', 0, 0);
      this.launch(task, executable, setup);
    };
    host.post(launch, this.ports.random.between(startNsMin, startNsMax));
    return task;
  }

  /** Acts in a later event, because the signal may end the process that sends it. */
  private signal(signal: number): void {
    const { host } = this;
    const { cause } = host.machine;
    host.world.after(0, () => {
      if (host.hasEnded) return;
      host.machine.cause = cause;
      if (signal === SIGKILL) return this.end(128 + signal, true);
      if (signal === SIGSTOP) return host.isPaused ? undefined : host.pause(cause);
      if (signal === SIGCONT && host.isPaused) host.resume(cause);
      // A supervised process that sends SIGTERM to itself exits by itself, and its restart policy applies.
      if (signal === SIGTERM && this.parent !== null) host.terminatedAtNs ??= host.world.scheduler.nowNs;
      host.post(() => this.deliver(signal));
    });
  }

  private deliver(signal: number): void {
    if (this.hasStarted) this.process.turn('signal', signal);
    else if (signal !== SIGCONT) this.end(128 + signal, true);
  }

  private portCalls() {
    const { process, ports, group } = this;
    return {
      createChannel(): readonly [number, number] {
        const ends = new Set<Port>();
        return [ports.create(process, ends), ports.create(process, ends)];
      },
      joinBroadcast(name: string): number {
        const ends = group.broadcasts.getOrInsertComputed(name, () => new Set());
        return ports.create(process, ends, true);
      },
      /** Takes ownership of a port. `callback` gets null at the end of the channel. */
      openPort: (id: number, callback: CallbackId<[PortMessage | null]>): void => {
        const port = ports.find(id);
        if (port === undefined) process.post(callback, null);
        else port.moveTo(process, (message) => process.invoke(callback, message));
      },
      setFlowing(id: number, isFlowing: boolean): void {
        const port = ports.find(id);
        if (port === undefined) return;
        port.isFlowing = isFlowing;
        port.schedule();
      },
      /** Returns whether the other end is open. */
      sendOnPort: (id: number, message: PortMessage): boolean => ports.find(id)?.send(message) ?? false,
      takeMessage: (id: number): PortMessage | undefined => ports.find(id)?.take(),
      closePort: (id: number): void => ports.find(id)?.close(),
    };
  }

  private futexCalls() {
    const { host, process, group } = this;
    return {
      notify: (futex: Futex, count: number): number => group.notify(futex, count),
      waitAsync: (futex: Futex, timeoutMs: number, callback: CallbackId<[WaitResult]>): void =>
        group.wait(host, futex, timeoutMs, (result) => process.invoke(callback, result)),
      /** The last call of a worker thread before it suspends its turn. */
      block(futex: Futex, timeoutMs: number): void {
        process.isBlocked = true;
        group.wait(host, futex, timeoutMs, (result) => process.wake(result));
      },
      /** Returns `alone` instead of waiting if the process has no worker thread. */
      waitInMainThread: (futex: Futex, timeoutMs: number): WaitResult | 'alone' =>
        group.workers.size === 0 ? 'alone' : group.waitInMainThread(host, futex, timeoutMs),
    };
  }
}

/** The calls that a user's program has besides those of every process. */
export type TaskCalls = ReturnType<Task['createCalls']>;
