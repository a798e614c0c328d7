/**
 * The calls between the simulation's thread (the world) and the worker thread, which executes the programs'
 * code. In a turn, the worker runs one process until its event loop is idle.
 *
 *     world    turn(clocks, callback) --+           apply batch, open() --+                +-- apply batch
 *     worker                            +-- code --^                      +-- more code --^
 *
 * A system call without a result (a timer, a write, a log line) is only added to a batch. The batch travels
 * with the next call that needs a result, or with the end of the turn. So most turns take one round trip, and
 * the simulation still sees all calls in program order.
 */

import type { TurnBreakpoint } from './breakpoint/hit_collector.ts';
import type { Coverage } from './code_coverage/counts.ts';
import type { RuntimeWaits } from '../../run/world/snapshot.ts';
import type { HostInput } from '../../host/inputs.ts';
import type { ProbeResult, ProbeSettings } from '../../run/world/conditions.ts';
import type { Executable, ProgramFiles } from './launch/executable.ts';
import type { PortMessage } from './task_ports.ts';

declare const argumentTypes: unique symbol;

/** The id of a callback that a process has registered in the worker thread. */
export type CallbackId<Args extends readonly unknown[] = []> = number & { readonly [argumentTypes]: Args };

/**
 * A call by name, with its arguments. `site` is the stack frame of the user's code behind it, if it is
 * captured. For a `connect` by a connection pool, that pool's frame precedes it.
 */
export type NamedCall = readonly [name: string, args: readonly unknown[], site?: string | undefined];

/** The CPU time that a turn may use, with that of its system calls in the simulation's thread. */
export const turnSecondsMax = 10;

/** The settings that a child process or a worker thread inherits, besides its program and environment. */
export interface ChildSetup {
  readonly cwd: string;
  readonly execArgv: readonly string[];
  readonly parentPid: number;
  /** Whether its code was given on the command line, so that `argv` has no script. */
  readonly isEval: boolean;
  /** The ports behind its descriptors, by descriptor. */
  readonly pipes: readonly (number | undefined)[];
  /** Set for a worker thread. */
  readonly thread?: {
    readonly id: number;
    readonly name: string;
    readonly parentPort: number;
    readonly errorPort: number;
    readonly inheritance: PortMessage;
  };
}

/** The description from which the worker creates a process. */
export interface ProcessSpec {
  /** The id of the run that the process belongs to. */
  readonly session: number;
  readonly name: string;
  readonly machine: number;
  readonly pid: number;
  readonly randomPath: string;
  readonly executable: Executable;
  readonly child?: ChildSetup | undefined;
  /** Whether the run's code coverage is counted. */
  readonly hasCoverage: boolean;
  /** Set if an experiment probes the conditions of its program. */
  readonly probe?: ProbeSettings | undefined;
  /** The level of detail that the run's recorder captures. Absent if the run has no recorder. */
  readonly capture?: 'sources' | 'messages' | undefined;
}

/**
 * The event that makes a process run: its start, one of its callbacks, a signal, the end of SIGTERM's grace
 * period, or the end of an `Atomics.wait` in which it suspended its last turn.
 */
export type TurnEvent =
  | readonly ['start', ProcessSpec]
  | readonly ['callback', number, ...unknown[]]
  | readonly ['signal', number]
  | readonly ['graceExpired']
  | readonly ['wake', 'ok' | 'timed-out'];

/** The machine's monotonic and wall-clock time during a turn, and the true virtual time. */
export type TurnClocks = readonly [nowNs: number, wallMs: number, trueNs: number];

/** The methods of the worker thread that the simulation's thread can call. */
export interface WorkerCalls {
  /**
   * Makes the thread check its cached modules against the host's files again. Returns false if the thread
   * cannot forget a package that has changed, and must be replaced.
   */
  refresh(): boolean;
  compile(session: number, file: string, options: ProgramFiles): void;
  /** See debugger.ts. */
  awaitDebugger(): void;
  detachDebugger(): 'detached' | 'portInUse' | 'unused';
  /** Turns on V8's coverage counters. Call it before the thread compiles any program. */
  startCoverage(): void;
  /** Returns the code coverage of a session in this thread, and forgets it. */
  takeCoverage(session: number): Coverage;
  /** Returns what the probe of a session has observed in this thread, and forgets it. */
  takeProbeResult(session: number): ProbeResult;
  /**
   * Runs a process until its event loop is idle. Returns the queued system calls that it has not sent yet.
   */
  turn(process: number, clocks: TurnClocks, event: TurnEvent, breakpoint?: TurnBreakpoint): NamedCall[];
  /** Returns what a process is waiting for, without running it. Undefined unless it captures sources. */
  describeWaits(process: number): (RuntimeWaits<number> & { readonly paths: string[] }) | undefined;
  /** Frees the resources that Node still holds for processes that have ended. */
  release(processes: readonly number[]): void;
  /**
   * Returns what the session has read from the host in this thread. An input that the thread has returned
   * before is given by its position among those.
   */
  closeSession(session: number): (HostInput | number)[];
}

/** The methods of the simulation's thread that the worker can call while it runs a process. */
export interface WorldCalls {
  /** Executes the queued system calls in `batch`, then executes `call` and returns its result. */
  systemCall(batch: readonly NamedCall[], call: NamedCall): unknown;
}

/** The name of the worker's error for a spin. Its message is the JSON of the loop's lines. */
export const spinErrorName = 'Spin';

/** Calls a method by name. */
export function dispatch(target: object, [name, args]: NamedCall): unknown {
  return Reflect.apply(Reflect.get(target, name) as () => unknown, target, args);
}

/** Returns an object whose methods pass their name and arguments to `send`. */
export function createProxy(send: (call: NamedCall) => unknown): unknown {
  return new Proxy(
    {},
    {
      get:
        (_, name: string) =>
        (...args: unknown[]) =>
          send([name, args]),
    },
  );
}

const foreignFrame = /^\s+at .*(?:[\\/]dist[\\/]program[\\/]|node:|<anonymous>[):])/;

/**
 * Removes Node's and detcd's stack frames from a text, because they differ between versions. It also handles
 * stack traces inside JSON strings.
 */
export function withoutForeignFrames(text: string): string {
  return text.replace(/(?:\n|\\n)( +at [^\n\\"{]*)/g, (all, frame: string) =>
    foreignFrame.test(frame) ? '' : all,
  );
}
