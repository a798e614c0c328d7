/**
 * Observes the errors that a program handles. An error is seen when a handler of the user's gets it
 * (loader/handlers.ts), or when any code formats its stack. It counts as logged if the process then prints
 * its message or its code at the same virtual time.
 *
 * After an error has ended a task, promise hooks tell the handler's cleanup from other work. A turn continues
 * the cleanup if the first promise that it settles was created after the error.
 */
import { inspect, types } from 'node:util';
import type { PromiseHooks } from 'node:v8';
import type { LogLevel } from '../../../core/ports.ts';
import { assertionOf, isBug } from '../../run/machines/thrown.ts';
import { framesOf } from '../../run/world/location.ts';
import type { Handling } from '../exits.ts';
import { requireInternal } from './internals.ts';
import type { Escape, SystemCalls, ThrownError } from './system_calls.ts';

type Sighting = Handling & { readonly escape?: Escape };

/** The observations since an error ended a task. */
interface Aftermath {
  /** The promises that were created since. */
  readonly promises: WeakSet<object>;
  /** Whether virtual time has passed. */
  isLater?: boolean;
  otherTask?: 'resumed' | 'ended';
  /** Whether other work counts as the program's. A library's tasks also end, silently, when it is closed. */
  isOwnWork: boolean;
}

const causesMax = 8;
const recentMax = 16;

/** A program can put any value in an error's fields, and only cloneable data can go to the other thread. */
const textOf = (value: unknown): string => (typeof value === 'string' ? value : inspect(value));

/** The errors of one process. */
export class CaughtErrors {
  /** The promises that the entry module's top level has created, such as that of `main()`. */
  readonly mainPromises = new WeakSet<object>();
  /** The endless loops that an error has ended, by their offset, until they are entered again. */
  private readonly endedLoops = new Map<number, unknown>();
  /** Set until the process has carried on. */
  private aftermath: Aftermath | undefined;
  /** Whether the current turn has settled a promise. */
  private hasSettled = false;
  private removeHooks: (() => void) | undefined;
  /** The errors that it has seen at the current virtual time, and has not logged. */
  private readonly recent = new Map<Error, Sighting>();
  /** The last error that it has seen at the current virtual time. */
  private latest: [Error, Sighting] | undefined;
  private readonly logged = new WeakSet<Error>();
  private readonly supervisor: Pick<SystemCalls, 'handled' | 'carriedOn'>;
  private readonly realStackOf: (error: Pick<Error, 'stack'>) => string;

  constructor(supervisor: CaughtErrors['supervisor'], realStackOf: CaughtErrors['realStackOf']) {
    this.supervisor = supervisor;
    this.realStackOf = realStackOf;
  }

  onTimePassed(): void {
    if (this.recent.size > 0) this.recent.clear();
    this.latest = undefined;
    if (this.aftermath) this.aftermath.isLater = true;
  }

  onTurn(isLoading = false): void {
    this.hasSettled = false;
    if (this.aftermath === undefined) return;
    this.aftermath.isOwnWork ||= isLoading;
    // An import of node:v8 would load Node's sockets before their timers are simulated.
    const promiseHooks = requireInternal('internal/promise_hooks') as PromiseHooks;
    this.removeHooks ??= promiseHooks.createHook({
      init: (promise) => void this.aftermath?.promises.add(promise),
      settled: (promise) => {
        const [{ aftermath }, isMain] = [this, this.mainPromises.has(promise)];
        if (aftermath?.isLater !== true) return;
        if (!this.hasSettled && (isMain || !aftermath.promises.has(promise)))
          aftermath.otherTask ??= 'resumed';
        this.hasSettled = true;
        if (!isMain || aftermath.otherTask === undefined) return;
        aftermath.otherTask = 'ended';
        if (aftermath.isOwnWork) this.carryOn();
      },
    }) as () => void;
  }

  /** Call it at the end of each turn, because all processes share the hooks. */
  stopWatching(): void {
    this.removeHooks?.();
    this.removeHooks = undefined;
  }

  /** Notes that the process exits before it has run out of work. */
  onExit(): void {
    if (this.aftermath?.otherTask !== undefined) this.carryOn();
  }

  /** Notes that the process starts its own shutdown, which follows from an error that it has just seen. */
  onOwnSignal(): void {
    const [error, sighting] = this.latest ?? [];
    this.onSeen(error, { ...sighting, isCatchAll: true, mayExit: true, isSignalled: true });
  }

  /** Notes that an endless loop is entered, or that an error ends it. */
  onLoop(loop: number, error: unknown): void {
    if (error === undefined) {
      if (this.endedLoops.delete(loop)) this.carryOn(true);
      return;
    }
    quietly(() => {
      // A program stops such a loop with a signal.
      if ((error as Error).name === 'AbortError') return;
      this.endedLoops.set(loop, error);
      this.onSeen(error, { endsLoop: true });
    });
  }

  onSeen(error: unknown, sighting: Sighting = {}): void {
    if (types.isProxy(error) || !(error instanceof Error)) return;
    const { recent } = this;
    this.latest = [error, { ...recent.get(error), ...sighting }];
    recent.set(...this.latest);
    if (recent.size > recentMax) recent.delete(recent.keys().next().value as Error);
    const endsTask = sighting.isCatchAll === true || sighting.endsLoop === true;
    if (endsTask) {
      // A bug fails the run, so any other work clears it.
      quietly(() => (this.aftermath = { promises: new WeakSet(), isOwnWork: isBug(error) }));
      this.onTurn();
    }
    if (endsTask || sighting.mayExit === true) quietly(() => this.send(error));
  }

  onOutput(level: LogLevel, output: string): void {
    const { aftermath } = this;
    if (aftermath?.isLater === true && level === 'info') {
      aftermath.isOwnWork = true;
      // Work that is written with callbacks settles no promise.
      if (!this.hasSettled || aftermath.otherTask === 'ended') this.carryOn();
    }
    if (this.recent.size === 0) return;
    const isQuoted = ({ message, code }: NodeJS.ErrnoException): boolean => {
      const [line = ''] = textOf(message).split('\n', 1);
      return [line, JSON.stringify(line).slice(1, -1), code].some(
        (each) => typeof each === 'string' && each !== '' && output.includes(each),
      );
    };
    quietly(() => {
      const quoted = [...this.recent.keys()].filter(isQuoted);
      const wrapped = quoted.flatMap((each) => chainOf(each).slice(1));
      const error = quoted.findLast((each) => !wrapped.includes(each));
      if (error !== undefined) this.send(error, level === 'info' ? 'stdout' : 'stderr');
      for (const each of quoted) this.recent.delete(each);
    });
  }

  /** Converts an error to plain data. */
  describe(error: NodeJS.ErrnoException, escape: Escape): ThrownError {
    const chain = chainOf(error);
    const stackOf = ({ stack, message }: Error): string =>
      this.realStackOf({ stack: textOf(stack ?? message) });
    // A wrapper must not hide a bug in the user's code.
    const quoted = [...this.recent.keys()].filter(
      ({ message }) => message !== '' && textOf(error.message).includes(textOf(message)),
    );
    const bug = [...chain, ...quoted].find(
      (each) => isBug(each) && (each === error || framesOf(stackOf(each))[0]?.isDependency === false),
    );
    const shown: NodeJS.ErrnoException = bug ?? error;
    const origins = chain.map((each) => originOf(each, stackOf(each)));
    const emitted = emissionOf(error);
    return {
      name: textOf(shown.name),
      message: textOf(shown.message),
      ...(typeof shown.code === 'string' && { code: shown.code }),
      stack: stackOf(shown),
      escape,
      origin: bug ? 'bug' : (origins.findLast((each) => each !== 'own') ?? 'own'),
      causes: chain.slice(1).map(({ message }) => textOf(message)),
      emitted: emitted && { ...emitted, stack: this.realStackOf(emitted) },
      assertion: assertionOf(error),
    };
  }

  private carryOn(isSameLoop = false): void {
    this.aftermath = undefined;
    this.supervisor.carriedOn(isSameLoop);
  }

  private send(error: Error, loggedTo?: Handling['loggedTo']): void {
    const { escape = 'main', ...handling } = this.recent.get(error) ?? {};
    const isNew = loggedTo !== undefined && !this.logged.has(error);
    if (isNew) this.logged.add(error);
    const endsLoop = [...this.endedLoops.values()].includes(error);
    this.supervisor.handled(
      this.describe(error, escape),
      { ...handling, endsLoop, ...(loggedTo && { loggedTo }) },
      isNew,
    );
  }
}

function quietly(observe: () => void): void {
  try {
    observe();
  } catch {
    // A getter of the program's error has thrown. The program has not called it, and must not notice.
  }
}

/** Returns an error and those that it wraps. */
function chainOf(error: Error): Error[] {
  const errors = new Set([error]);
  for (const each of errors)
    for (const cause of [each.cause, each instanceof AggregateError ? each.errors : []].flat())
      if (cause instanceof Error && errors.size < causesMax) errors.add(cause);
  return [...errors];
}

function originOf({ name, syscall, path }: NodeJS.ErrnoException, stack: string): ThrownError['origin'] {
  // Only a fault of the process's own disk explains that a file cannot be opened.
  if (syscall !== undefined) return path === undefined ? 'io' : 'own';
  const [frame] = framesOf(stack);
  if (frame === undefined || name === 'TimeoutError' || name === 'AbortError') return 'io';
  return frame.isDependency ? 'library' : 'own';
}

/** Node marks an error that `emit` throws, so that it can print where it was emitted. */
function emissionOf(error: Error): ThrownError['emitted'] {
  const { kEnhanceStackBeforeInspector } = requireInternal('internal/errors') as Record<string, symbol>;
  const enhance = Reflect.get(error, kEnhanceStackBeforeInspector ?? '') as (() => string) | undefined;
  if (enhance === undefined || typeof error.stack !== 'string') return undefined;
  const match = /\nEmitted 'error' event(?: on (\S+) instance)? at:\n(.*)/s.exec(enhance());
  return match ? { emitter: match[1] ?? 'EventEmitter', stack: match[2] ?? '' } : undefined;
}
