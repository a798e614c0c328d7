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
import type { LogLevel } from '../../../core/ports.ts';
import type { VirtualMachine } from '../../run/machine.ts';
import type { AnyWorld } from '../../run/world.ts';
import type { RandomStream } from '../../world/random.ts';

/** What stands in for Node takes whatever Node takes, in all its overloads. */
// oxlint-disable-next-line typescript/no-explicit-any
export type Loose = any;
export type Callback = (...args: Loose[]) => Loose;

/** Beyond the kinds of events that a cluster has. */
export const ProgramEvent = {
  /** target machine, a trace row of its cause, payload Turn; it waits while the process is paused */
  turn: 200,
  /** payload a function: what kernels and the run itself do */
  task: 201,
} as const;

export interface Turn {
  readonly process: NodeProcess;
  readonly work: () => unknown;
}

/** What processes need of their run. */
export interface Site {
  readonly world: AnyWorld;
  /** Machines by the names that programs know them by. */
  readonly hosts: ReadonlyMap<string, readonly number[]>;
  after(delayNs: number, task: () => void): void;
  /** A line on its lane. `fields`: the object that was logged with it. */
  log(process: NodeProcess, level: LogLevel, text: string, fields?: object): void;
  /** It asked for what a simulation has not. */
  missed(process: NodeProcess, sentence: string): void;
  /** It has ended by itself. `thrown`: what nobody caught. */
  exited(process: NodeProcess, code: number, thrown?: Error): void;
}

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
  readonly site: Site;
  readonly machine: VirtualMachine;
  readonly name: string;
  readonly random: RandomStream;
  /** On its machine's clock. */
  readonly startedNs: number;
  /** What the program knows as `process`. */
  readonly api: Loose = new EventEmitter();
  readonly holds = new Set<Hold>();
  /** Done once, when the present turn is quiet. */
  readonly whenQuiet: (() => void)[] = [];
  /** What the kernel does when it ends. */
  readonly atEnd = new Set<(lostPower: boolean) => void>();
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

  constructor(site: Site, machine: VirtualMachine) {
    this.site = site;
    this.machine = machine;
    this.name = site.world.nameOf(machine.number);
    this.random = site.world.random.fork(`program/${this.name}/${machine.incarnation}`);
    this.delays = this.random.fork('delays');
    this.startedNs = machine.clock.nowNs();
  }

  get uptimeMs(): number {
    return (this.machine.clock.nowNs() - this.startedNs) / nsPerMs;
  }

  get wallMs(): number {
    return Number(this.machine.clock.wallNs() / BigInt(nsPerMs));
  }

  /** What `make` makes for it, once. */
  own<Thing>(make: (process: NodeProcess) => Thing): Thing {
    if (!this.belongings.has(make)) this.belongings.set(make, make(this));
    return this.belongings.get(make) as Thing;
  }

  /** The same, called in the asynchronous context of now. */
  bound<Work extends Callback>(work: Work): Work {
    return this.keepsContext ? (AsyncResource.bind(work) as Work) : work;
  }

  /** A turn of its own for this, unless the process ends before. */
  post(work: () => unknown, delayNs = 0, cause = this.machine.cause): void {
    if (this.isOver) return;
    const { scheduler } = this.site.world;
    const turn: Turn = { process: this, work };
    scheduler.schedule(scheduler.nowNs + delayNs, ProgramEvent.turn, this.machine.number, cause, 0, turn);
  }

  /** Begins what takes a moment, as on Node's thread pool: two of them end in any order, and the process lives until then. */
  later(work: () => unknown, delayNs = operationNs + this.delays.exponential(operationNs)): void {
    this.post(this.awaited(work), delayNs);
  }

  /** The process lives until this is called. */
  awaited(work: Callback): Callback {
    const hold: Hold = { what: 'operation' };
    this.holds.add(hold);
    return this.bound((...args) => {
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
      if (this.api.emit('uncaughtException', error, origin) !== true) this.exit(1, asError(error));
    } catch (again) {
      this.exit(7, asError(again));
    }
  }

  onUnhandled(reason: unknown, promise: Promise<unknown>): void {
    if (this.isOver) return;
    this.attempt(() => {
      if (this.api.emit('unhandledRejection', reason, promise) !== true)
        this.onUncaught(reason, 'unhandledRejection');
    });
  }

  /** Nothing keeps it alive. */
  runOut(): void {
    if (this.isLoading) this.exit(13, new Error('a top-level await waits for what can never come'));
    else this.exit(this.api.exitCode ?? 0);
  }

  exit(code: number, thrown?: Error): void {
    if (this.isOver) return;
    this.api.exitCode = code;
    if (!this.isExiting) {
      this.isExiting = true;
      const before = this.holds.size;
      this.attempt(() => this.api.emit('exit', code));
      if (this.holds.size > before)
        this.site.log(this, 'warning', "a handler of 'exit' began a timer or a call, which never ends");
    }
    if (!this.isOver) this.site.exited(this, Number(this.api.exitCode ?? 0), thrown);
  }

  /** However that came. */
  end(lostPower: boolean): void {
    for (const close of this.atEnd) close(lostPower);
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
export let showLife = (): void => undefined;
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
export function takeTurns<Result>(turns: Generator<Turn, Result>, onTurn: () => void): Promise<Result> {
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
export function replace(holder: Loose, name: string, make: (original: Callback) => Callback): void {
  Object.defineProperty(holder, name, { value: make(holder[name]), configurable: true, writable: true });
}

/** Lines of a stack that are Node's or the simulator's. */
export const foreignFrame = /^\s+at .*(?:[\\/]dist[\\/]program[\\/]|node:|<anonymous>[):]|\.bundle\.cjs)/;

/** The lines of its stack that are the program's, or its packages'. */
export function framesOf({ stack }: Error): string[] {
  return String(stack)
    .split('\n')
    .filter((line) => /^\s+at .*:\d+/.test(line) && !foreignFrame.test(line));
}

/** A stack deep enough to reach the program through its libraries. */
export function here(): Error {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 40;
  const error = new Error();
  Error.stackTraceLimit = stackTraceLimit;
  return error;
}

/** ` (worker.ts:12)`: the innermost line of the person's own, else of a package; empty without either. */
export function placeOf(error = here()): string {
  const frames = framesOf(error);
  const own = frames.find((frame) => !frame.includes('node_modules'));
  const place = (own === undefined ? /.*node_modules[\\/](.*:\d+):\d+/ : /([^\\/( ]+:\d+):\d+\)?$/).exec(
    own ?? frames[0] ?? '',
  );
  return place === null ? '' : ` (${place[1]})`;
}

/** Stands in for what is not simulated, also after `new`. The run is red, whether or not the program catches the error. */
export function refusal(what: string, instead = ''): Callback {
  return function refuse() {
    const process = current();
    const sentence = `${what} is not simulated${placeOf()}${instead === '' ? '' : `: ${instead}`}`;
    process.site.missed(process, sentence);
    throw Object.assign(new Error(sentence), { code: 'ENOSYS' });
  };
}
