/**
 * A Node process in a world, from one start to its end, and how it takes turns with all others in one thread.
 *
 *     the world's next event is for a process  ->  it is `current`  ->  its callback  ->  Node's own loop turns until it is quiet
 *
 * Promises, ticks, streams and Node's parsers run as they are, within the turn. Whatever would outlast it (a timer, a socket, a file, the thread
 * pool) is the world's, and comes back as an event. So nothing of one process ever runs in the turn of another, and a plain variable can say whose
 * clock `Date.now()` reads. No time passes within a turn.
 *
 * A process that has ended may still have promises under way. They run out, and reach nobody.
 */
import { AsyncResource } from 'node:async_hooks';
import { EventEmitter } from 'node:events';
import thread from 'node:process';
import timers from 'node:timers';
import { inspect } from 'node:util';
import { nsPerMs } from '../../../core/limits.ts';
import { locate } from '../../run/location.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { RandomStream } from '../../world/random.ts';
import {
  type CallbackId,
  createProxy,
  type NamedCall,
  type ProcessSpec,
  withoutForeignFrames,
  type WorldCalls,
} from './protocol.ts';
import type { Located, SystemCalls } from './system_calls.ts';

/** A function of the program or of Node, whose arguments are only passed on. */
export type Callback = (...args: unknown[]) => unknown;

export interface Turn {
  readonly process: NodeProcess;
  readonly work: () => unknown;
}

/** Two ways to make the same calls in the world's thread. */
export interface Remote<Calls> {
  /** Adds the call to the batch. It does nothing once the process has ended. */
  readonly send: {
    readonly [Name in keyof Calls]: Calls[Name] extends (...args: infer Args) => unknown
      ? (...args: Args) => void
      : never;
  };
  /** Waits for the result. It throws `Exit` once the process has ended. */
  readonly call: Calls;
}

/** The members of a program's `process` that the runtime reads. A built-in program has none of them. */
export type ProcessApi = EventEmitter &
  Partial<Pick<NodeJS.Process, 'exitCode' | 'cwd' | 'argv' | 'stdout' | 'stderr'>>;

/** Keeps a process alive, as a timer or a socket does in Node. */
export interface Hold {
  readonly what: 'timer' | 'socket' | 'server' | 'operation';
  /** Has the stack of who made it. */
  readonly made?: Error | undefined;
}

/** Unwinds the stack of `process.exit`. */
export class Exit extends Error {}

/** What Node's thread pool takes for a file or a hash: at least so long, and as much again on average. */
const operationNs = 100_000;

export class NodeProcess {
  readonly spec: ProcessSpec;
  readonly system = this.remote<SystemCalls>();
  readonly name: string;
  readonly random: RandomStream;
  /** On its machine's clock. */
  readonly startedNs: number;
  /** The machine's clocks during the current turn. */
  nowNs: number;
  wallMs = 0;
  /** What the program knows as `process`. */
  readonly api: ProcessApi = new EventEmitter();
  readonly holds = new Set<Hold>();
  /** Done once, when the present turn is quiet. */
  readonly whenQuiet: (() => void)[] = [];
  /** What Node would not let go of by itself: done in a last turn. */
  readonly leftovers = new Set<() => void>();
  /** Turns of Node's loop without news after which it is quiet. HTTP/2 does work of its own between them. */
  quietTurns = 1;
  /** It has an AsyncLocalStorage, so callbacks must remember where they came from. */
  keepsContext = false;
  /** Its first module waits at its top level. */
  isLoading = false;
  isOver = false;
  private isExiting = false;
  private readonly delays: RandomStream;
  private readonly belongings = new Map<unknown, unknown>();
  private readonly world: WorldCalls;
  private readonly batch: NamedCall[] = [];
  private readonly callbacks = new Map<number, (...args: never) => unknown>();
  private lastCallback = 0;

  constructor(spec: ProcessSpec, nowNs: number, world: WorldCalls) {
    this.spec = spec;
    this.world = world;
    this.name = spec.name;
    this.random = new RandomStream(spec.randomPath);
    this.delays = this.random.fork('delays');
    this.startedNs = this.nowNs = nowNs;
  }

  get uptimeMs(): number {
    return (this.nowNs - this.startedNs) / nsPerMs;
  }

  /** Returns a typed view of the calls that the process was started with. */
  remote<Calls>(): Remote<Calls> {
    return {
      send: createProxy((call) => void (this.isOver || this.batch.push(call))),
      call: createProxy((call) => {
        if (this.isOver) throw new Exit();
        return this.world.systemCall(this.takeBatch(), call);
      }),
    } as Remote<Calls>;
  }

  takeBatch(): NamedCall[] {
    return this.batch.splice(0);
  }

  /** Lets the world's thread call a function, until `unregister`. */
  register<Args extends readonly unknown[]>(callback: (...args: Args) => unknown): CallbackId<Args> {
    this.callbacks.set(++this.lastCallback, callback);
    return this.lastCallback as CallbackId<Args>;
  }

  /** Lets the world's thread call a function once. */
  registerOnce<Args extends readonly unknown[]>(callback: (...args: Args) => unknown): CallbackId<Args> {
    const id: CallbackId<Args> = this.register((...args: Args) => {
      this.unregister(id);
      callback(...args);
    });
    return id;
  }

  unregister(id: number): void {
    this.callbacks.delete(id);
  }

  invoke(id: number, args: readonly unknown[]): void {
    const callback = this.callbacks.get(id);
    if (callback !== undefined) Reflect.apply(callback, undefined, args);
  }

  /** What `make` makes for it, once. */
  own<Thing>(make: (process: NodeProcess) => Thing): Thing {
    if (!this.belongings.has(make)) this.belongings.set(make, make(this));
    return this.belongings.get(make) as Thing;
  }

  /** The same, called in the asynchronous context of now. */
  bound<Args extends unknown[], Result>(work: (...args: Args) => Result): (...args: Args) => Result {
    return this.keepsContext ? AsyncResource.bind(work) : work;
  }

  /** Begins what takes a moment, as on Node's thread pool: two of them end in any order, and the process lives until then. */
  later(work: () => unknown, delayNs = operationNs + this.delays.exponential(operationNs)): void {
    this.system.send.post(this.registerOnce(this.awaited(work)), delayNs);
  }

  /** The process lives until this is called. */
  awaited<Args extends unknown[]>(work: (...args: Args) => unknown): (...args: Args) => void {
    const hold: Hold = { what: 'operation' };
    this.holds.add(hold);
    return this.bound((...args: Args) => {
      this.holds.delete(hold);
      work(...args);
    });
  }

  attempt(work: () => unknown): void {
    try {
      work();
    } catch (error) {
      this.onUncaught(error);
    }
  }

  onUncaught(error: unknown, origin = 'uncaughtException'): void {
    if (this.isOver) return;
    try {
      this.api.emit('uncaughtExceptionMonitor', error, origin);
      if (!this.api.emit('uncaughtException', error, origin)) this.exit(1, asError(error));
    } catch (again) {
      this.exit(7, asError(again));
    }
  }

  onUnhandled(reason: unknown, promise: Promise<unknown>): void {
    if (this.isOver) return;
    this.attempt(() => {
      if (!this.api.emit('unhandledRejection', reason, promise))
        this.onUncaught(reason, 'unhandledRejection');
    });
  }

  /** Nothing keeps it alive. */
  runOut(): void {
    if (this.isLoading) this.exit(13, new Error('a top-level await waits for what can never come'));
    else this.exit(Number(this.api.exitCode ?? 0));
  }

  exit(code: number, thrown?: Error): void {
    if (this.isOver) return;
    this.api.exitCode = code;
    if (!this.isExiting) {
      this.isExiting = true;
      const before = this.holds.size;
      this.attempt(() => this.api.emit('exit', code));
      if (this.holds.size > before)
        this.system.send.log('warning', "a handler of 'exit' began a timer or a call, which never ends");
    }
    // An 'exit' handler may have changed it, also to a string.
    const exitCode: unknown = this.api.exitCode;
    this.end(Number(exitCode ?? 0), thrown);
  }

  /** Ends the process without running its handlers. What it has written to its sockets is still sent. */
  end(code: number, thrown?: Error): void {
    for (const flush of this.whenQuiet.splice(0)) flush();
    // A program can put anything into an error's fields, and only data can cross to the other thread.
    const text = (value: unknown): string => (typeof value === 'string' ? value : inspect(value));
    this.system.send.exit(
      code,
      thrown && {
        name: text(thrown.name),
        message: text(thrown.message),
        stack: text(thrown.stack ?? thrown.message),
      },
    );
    this.isOver = true;
  }
}

function asError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(`${inspect(thrown)} was thrown`);
}

// --- taking turns

let running: NodeProcess | null = null;
let isStirred = false;
let outside = 0;
/** Tells whoever waits for this thread that it is not stuck. */
export let showLife: (isSlow?: boolean) => void = () => undefined;
let goOn: (() => void) | null = null;
const { setImmediate: nextRound } = timers;

/** Whose turn it is; null: the world's. */
export function currentOrNone(): NodeProcess | null {
  return running;
}

export function current(): NodeProcess {
  if (running === null) throw new Error("a program's callback came in nobody's turn");
  return running;
}

/** Something has happened that more may follow from. */
export function stir(): void {
  isStirred = true;
}

/** Later in this turn, after the ticks and promises of what is done now. */
export function soon(work: Callback, ...args: unknown[]): NodeJS.Immediate {
  stir();
  return nextRound(() => {
    stir();
    work(...args);
  });
}

/** Real work on real threads: the world stands still until it is done, and the program hears of it at a time that the seed says. */
export function fromOutside<Result>(work: Promise<Result>): Promise<Result> {
  const done = (): void => {
    if (--outside === 0 && goOn !== null) nextRound(goOn);
  };
  outside++;
  work.then(done, done);
  return new Promise((resolve) => current().later(() => resolve(work)));
}

/** Gives each turn that is yielded to its process, and goes on when that is quiet. `onTurn`: a sign of life. */
export function takeTurns<Result>(turns: Generator<Turn, Result>, onTurn: typeof showLife): Promise<Result> {
  showLife = onTurn;
  return new Promise((resolve, reject) => {
    let calm = 0;
    const round = (): void => {
      goOn = outside > 0 ? round : null;
      if (outside > 0) return;
      calm = isStirred ? 0 : calm + 1;
      isStirred = false;
      if (running !== null && calm < running.quietTurns) return void nextRound(round);
      try {
        for (const work of running?.whenQuiet.splice(0) ?? []) work();
        running = null;
        onTurn();
        const step = turns.next();
        if (step.done === true) return resolve(step.value);
        calm = 0;
        running = step.value.process;
        running.attempt(step.value.work);
        nextRound(round);
      } catch (error) {
        reject(error as Error);
      }
    };
    nextRound(round);
  });
}

/** Before Node loads its HTTP/2, which keeps the `setImmediate` that it finds. */
export function installTurns(): void {
  Object.assign(timers, { setImmediate: soon });
  thread.on('uncaughtException', (error) => running?.onUncaught(error));
  thread.on('unhandledRejection', (reason, promise) => running?.onUnhandled(reason, promise));
  thread.removeAllListeners('warning');
  thread.setSourceMapsEnabled(true);
}

// --- for all that stands in for Node

/** Puts a function in the place of one of Node's, which it is given. */
export function replace(
  holder: object,
  name: string,
  make: (original: Callback) => (this: never, ...args: never) => unknown,
): void {
  Object.defineProperty(holder, name, {
    value: make(Reflect.get(holder, name) as Callback),
    configurable: true,
    writable: true,
  });
}

/** A stack deep enough to reach the program through its libraries. */
export function here(): Error {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 40;
  const error = new Error();
  Error.stackTraceLimit = stackTraceLimit;
  return error;
}

/** The innermost line of the user's own code, or else of a package. */
export function locationOf(error = here()): Located {
  return locate(withoutForeignFrames(String(error.stack)));
}

/** The current line as ` (worker.ts:12)`, or an empty string. */
export function placeOf(): string {
  const { location } = locationOf();
  return location === undefined ? '' : ` (${location.file}:${location.line})`;
}

/** Stands in for what is not simulated, also after `new`. The run is red, whether or not the program catches the error. */
export function refusal(api: string, advice?: StructuredMessage): () => never {
  return function refuse() {
    const { name: machine, system } = current();
    const message =
      advice === undefined
        ? msg('node/not-simulated', '{machine}: {api} is not simulated', { machine, api })
        : msg('node/not-simulated-advice', '{machine}: {api} is not simulated: {advice}', {
            machine,
            api,
            advice,
          });
    system.send.notSimulated(message, locationOf());
    throw Object.assign(new Error(`${api} is not simulated`), { code: 'ENOSYS' });
  };
}
