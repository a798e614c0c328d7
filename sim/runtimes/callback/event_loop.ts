/**
 * The event loop of a callback program. A turn handles one event, and then runs what follows from it in
 * Node's order, all without virtual time passing:
 *
 *     the handler -> ticks -> microtasks -> further ticks and microtasks -> unhandled rejections
 *
 * So the queues are empty between turns. A process that ends during a turn runs none of its remaining jobs.
 *
 * During a turn, the determinism guard routes the global timers, clocks and random values here (globals.ts).
 * It also reports any work that the program starts on the real event loop, which would run only after the
 * simulation. That is a usage error, even if the program catches it.
 */
import { nsPerMs } from '../../../core/limits.ts';
import { isUsageError, UsageError } from '../../base/usage_error.ts';
import { ProgramError } from '../../run/machines/datagrams.ts';
import { ProcessEnded, type ProcessHost } from '../../run/machines/process.ts';
import { readJavaScriptStack } from '../../run/machines/spin.ts';
import type { SourceLine } from '../../trace/violation.ts';
import { activeGlobals, isInRun, type ProcessGlobals, switchGlobals } from '../../world/guard.ts';
import type { RandomStream } from '../../world/random.ts';
import { currentStack, nodeApiIn } from '../../world/real_work.ts';
import { asyncHelpersKey } from '../standard_globals.ts';
import { AsyncContext } from './async_context.ts';
import { installAsyncHelpers } from './async_functions.ts';
import { type GlobalsHost, globalsOf } from './globals.ts';
import { OwnProperties } from './own_properties.ts';
import { createPromise } from './promise.ts';
import type { StormGuard } from './storm_guard.ts';

type Job = () => unknown;

/** Returns the loop whose turn it is, or undefined outside a program's code. */
export function currentLoop(): EventLoop | undefined {
  // No other runtime has globals in this thread. The loop may be that of another copy of detcd.
  return (activeGlobals() as EventLoop | null) ?? undefined;
}

/** After a run, a job is dropped. It can only be that of a real async function, which has been refused. */
function loopForJob(): EventLoop | undefined {
  const loop = currentLoop();
  if (loop !== undefined || !isInRun()) return loop;
  throw usageError(
    readJavaScriptStack(new Error().stack ?? ''),
    "a program's promise is used outside the program, where it can never settle. A property or `inspect` must read the program's state synchronously.",
  );
}

/** `lines` are those of the user's code on the stack, innermost first. */
function usageError([first]: readonly SourceLine[], problem: string): UsageError {
  return new UsageError(first === undefined ? problem : `${first.file}:${first.line}: ${problem}`);
}

const promises = createPromise({
  enqueue: (job) => loopForJob()?.enqueue(job),
  bindContext: (job) => currentLoop()?.context.bind(job) ?? job,
  checkRejection: (...args) => loopForJob()?.checkRejection(...args),
});
const fromAsync = installAsyncHelpers(promises, asyncHelpersKey);

/** The class that a program sees as `Promise`. */
export const ProgramPromise: PromiseConstructor = promises.Promise;

const useNode = 'or run it with node() instead of callback()';

/** The handlers that a program has registered with its `process`. Each returns whether one took the event. */
interface ProcessHandlers {
  onUncaught(error: unknown, origin: 'uncaughtException' | 'unhandledRejection'): boolean;
  onUnhandled(reason: unknown, promise: object): boolean;
  /** Returns the job that handles SIGTERM, if the program listens for it. */
  onTerminate(): Job | undefined;
}

/** The queues, timers and globals of one process. */
export class EventLoop implements ProcessGlobals, GlobalsHost {
  readonly Promise = ProgramPromise;
  readonly host: ProcessHost;
  readonly context = new AsyncContext();
  readonly properties = new OwnProperties();
  /** When the process started, on its machine's monotonic clock. */
  readonly startedNs: number;
  /** The environment variables that the scenario gives it. */
  readonly variables: Readonly<Record<string, string>>;
  /** Its globals and Node's modules (modules/boot.ts), once it has used any. A browser has none. */
  boot: object | undefined;
  handlers: ProcessHandlers | undefined;
  /** Whether its console prints nothing, because a boot is only repeating its caller's code. */
  isMuted = false;
  /** Why the program's `async` functions have not been compiled, if that is known. */
  whyUncompiled: string | undefined;
  private readonly storms: StormGuard;
  private readonly ticks: Job[] = [];
  private readonly microtasks: Job[] = [];
  private readonly rejectionChecks: Job[] = [];
  private refusal: UsageError | undefined;
  private ownRandom: RandomStream | undefined;
  private ownFunctions: ProcessGlobals['functions'] | undefined;

  constructor(host: ProcessHost, storms: StormGuard, variables: Readonly<Record<string, string>> = {}) {
    this.host = host;
    this.variables = variables;
    this.storms = storms;
    this.startedNs = host.nowNs();
  }

  /** The stream behind `Math.random` and `crypto`. It is apart from `machine.random`. */
  get random(): RandomStream {
    return (this.ownRandom ??= this.host.forkRandom());
  }

  get functions(): ProcessGlobals['functions'] {
    return (this.ownFunctions ??= { ...globalsOf(this), 'Array.fromAsync': fromAsync });
  }

  /** Runs one turn. Throws what the program throws or leaves unhandled, ProcessEnded, or UsageError. */
  run(work: Job): void {
    const outer = switchGlobals(this);
    try {
      this.attempt(work);
      this.drain();
    } catch (error) {
      this.context.leave();
      throw this.refusal ?? error;
    } finally {
      switchGlobals(outer);
    }
    if (this.refusal !== undefined) throw this.refusal;
  }

  /** Runs the ticks and microtasks that are waiting. A boot calls it to finish loading its modules. */
  drain(): void {
    while (this.ticks.length > 0 || this.microtasks.length > 0) {
      while (this.ticks.length > 0) this.runJobs(this.ticks.splice(0));
      while (this.microtasks.length > 0) this.runJobs(this.microtasks.splice(0));
    }
    if (this.rejectionChecks.length === 0) return;
    for (const check of this.rejectionChecks.splice(0)) {
      this.checkRunning();
      check();
    }
    this.drain();
  }

  private checkRunning(): void {
    if (this.refusal !== undefined) throw this.refusal;
    this.host.checkRunning();
  }

  private attempt(job: Job): void {
    try {
      job();
    } catch (error) {
      if (this.handlersFor(error)?.onUncaught(error, 'uncaughtException') !== true) throw error;
    }
    this.context.leave();
  }

  /** No handler can excuse a wrong use of detcd, or go on after the process has ended. */
  private handlersFor(error: unknown): ProcessHandlers | undefined {
    const isFinal =
      this.refusal !== undefined ||
      this.host.hasEnded ||
      isUsageError(error) ||
      error instanceof ProgramError;
    return isFinal ? undefined : this.handlers;
  }

  private runJobs(jobs: readonly Job[]): void {
    for (const job of jobs) {
      this.checkRunning();
      this.attempt(job);
    }
  }

  nextTick(job: Job): void {
    this.ticks.push(this.context.bind(job));
  }

  queueMicrotask(job: Job): void {
    this.enqueue(this.context.bind(job));
  }

  /** Adds a microtask that has its context already. */
  enqueue(job: Job): void {
    this.microtasks.push(job);
  }

  checkRejection(check: Job, reason: unknown, promise: object): void {
    this.rejectionChecks.push(() => {
      try {
        check();
      } catch (error) {
        const handlers = this.handlersFor(error);
        if (!handlers?.onUnhandled(reason, promise) && !handlers?.onUncaught(error, 'unhandledRejection'))
          throw error;
      }
    });
  }

  startTimer(delayMs: number, fire: Job): void {
    const { host } = this;
    host.checkRunning();
    host.noteTimeout(delayMs * nsPerMs);
    this.storms.onTimer();
    const job = this.context.bind(fire);
    host.setTimer(delayMs * nsPerMs, () => this.run(job));
  }

  exit(code: number): never {
    this.host.checkRunning();
    this.host.exit(code);
    throw new ProcessEnded('the process has exited');
  }

  /** Ends the run at the end of this turn, because the program has called `api`. Returns the error. */
  refuse(
    api: string,
    advice = `Give it a transport and storage that use machine.send and machine.disk, ${useNode}.`,
  ): UsageError {
    return (this.refusal ??= usageError(
      this.linesOf(currentStack()),
      `the program calls ${api}, which a callback program cannot use. ${advice}`,
    ));
  }

  /** A frame that still names a bundle is one of esbuild's helpers. */
  private linesOf(stack = ''): SourceLine[] {
    return this.host.readStack(stack.replaceAll(/^.*\.scenario-bundle\.mjs:.*$/gm, ''));
  }

  onRealWork(kind: 'promise' | 'callback', stack: string): void {
    const ifAsync =
      this.whyUncompiled === undefined
        ? ''
        : ` The program's async functions are not compiled, because ${this.whyUncompiled}. Export the scenario from a file of its own, and name that in the test's \`file\` or \`programs\` option, or pass its path to \`run\`.`;
    const api = nodeApiIn(stack);
    if (api !== undefined)
      this.refusal ??= usageError(
        this.linesOf(stack),
        `the program calls ${api}, which waits for Node's real event loop.${ifAsync} ${ifAsync === '' ? 'Use' : 'Otherwise, use'} a synchronous function, ${useNode}.`,
      );
    this.refusal ??= usageError(
      this.linesOf(stack),
      kind === 'promise'
        ? `this creates a promise that cannot settle in the simulation.${ifAsync} If it is an API of Node or the browser, use a synchronous one, ${useNode}.`
        : `this starts work on Node's real event loop, whose callback would never run in the simulation. Use the global timers, machine.send and machine.disk, ${useNode}.`,
    );
  }
}
