/**
 * Workloads and nemeses are scripts: generators that `yield*` what they wait for. The scheduler resumes them
 * with the result, so they do not depend on microtasks.
 */
import { nsPerMs } from '../../core/limits.ts';
import type { Boundary, PassedBoundary } from './boundaries.ts';
import { watched } from './open_call.ts';

/** The value that a script yields to the scheduler. Use `sleep` and `until` instead of creating one. */
export type ScriptWait = Sleep | Until | HostWait;

interface Sleep {
  readonly kind: 'sleep';
  readonly ns: number;
}

/** Resumes with true once the condition holds (polled every `conditionPollMs`), or with false on timeout. */
interface Until {
  readonly kind: 'until';
  readonly condition: () => boolean;
  readonly timeoutNs: number;
}

/** Any other wait, such as a client's call. The host that runs the script interprets it. */
export interface HostWait {
  readonly kind: string;
  readonly [detail: string]: unknown;
}

/**
 * The value that a fault script yields to wait for an I/O boundary. The script is resumed with the boundary,
 * or null.
 */
export interface BoundaryWait extends HostWait {
  readonly kind: 'boundary';
  readonly matches: (boundary: PassedBoundary) => boolean;
  /** May be Infinity. */
  readonly timeoutNs: number;
  /** Lists the boundaries that came closest to matching, closest first. Only a user's wait has it. */
  readonly nearest?: () => readonly Boundary[];
}

export function isBoundaryWait(wait: ScriptWait): wait is BoundaryWait {
  return wait.kind === 'boundary';
}

export function isSleep(wait: ScriptWait): wait is Sleep {
  return wait.kind === 'sleep';
}

export function isUntil(wait: ScriptWait): wait is Until {
  return wait.kind === 'until';
}

/**
 * A generator that runs in virtual time, such as a workload or a nemesis. Call one from another with
 * `yield*`.
 */
export type Script<Result = void> = Generator<ScriptWait, Result, unknown>;

/** How often a script's condition is polled, in simulated time. */
export const conditionPollMs = 5;

/** Thrown when a script misuses the API, such as with an invalid duration or a missing `yield*`. */
export class ScriptError extends Error {
  override readonly name = 'ScriptError';
}

/** Thrown when a script has `yield` for `yield*`, and no call of detcd shows the line. */
export class PlainYieldError extends ScriptError {}

/** Thrown for a missing `yield*` before a call that has no stack trace. See `withTracedCalls`. */
export class UntracedCallError extends ScriptError {}

/** A script that is resumed this many times without virtual time passing is reported as a livelock. */
const resumesWithoutDelayMax = 100_000;

/** Waits for `ms` milliseconds of virtual time. Call it with `yield*`. */
export function* sleep(ms: number): Script {
  yield { kind: 'sleep', ns: nanoseconds(ms, 'sleep') };
}

function nanoseconds(ms: number, what: string): number {
  if (ms >= 0 && ms < Infinity) return Math.round(ms * nsPerMs);
  throw new ScriptError(`${what}: expected a finite, non-negative number of milliseconds, got ${String(ms)}`);
}

const timeoutNsOf = (ms: number, what: string): number => (ms === Infinity ? ms : nanoseconds(ms, what));

/** Waits until the condition holds; returns whether it did within the timeout. */
export function* until(condition: () => boolean, timeoutMs: number): Script<boolean> {
  return (yield { kind: 'until', condition, timeoutNs: timeoutNsOf(timeoutMs, 'until') }) as boolean;
}

/** Waits for a boundary that matches. Returns null on timeout. Only a fault script can wait like this. */
export function* untilBoundary(
  matches: BoundaryWait['matches'],
  timeoutMs: number,
  nearest?: BoundaryWait['nearest'],
): Script<PassedBoundary | null> {
  const timeoutNs = timeoutNsOf(timeoutMs, 'untilBoundary');
  return (yield { kind: 'boundary', matches, timeoutNs, nearest }) as PassedBoundary | null;
}

/**
 * Runs one script step by step. Each step returns what the script waits for next, and the caller resumes the
 * script when that wait is over.
 */
export class ScriptRunner {
  private readonly script: Script<unknown>;
  private waiting: ScriptWait | null = null;
  private untilDeadlineNs = 0;
  private resumedNs = -1;
  private resumesWithoutDelay = 0;
  done = false;

  constructor(own: Script<unknown>) {
    this.script = own;
  }

  /**
   * Resumes the script with the result of its last wait. Returns the next wait, or null if the script has
   * ended.
   */
  resume(nowNs: number, result: unknown): ScriptWait | null {
    if (nowNs !== this.resumedNs) this.resumesWithoutDelay = 0;
    this.resumedNs = nowNs;
    const step =
      ++this.resumesWithoutDelay < resumesWithoutDelayMax
        ? this.script.next(result)
        : this.script.throw(livelockError());
    if (step.done === true) {
      this.done = true;
      this.waiting = null;
      return null;
    }
    this.waiting = step.value;
    if (isUntil(step.value)) this.untilDeadlineNs = nowNs + step.value.timeoutNs;
    return step.value;
  }

  /**
   * Called when the script's timer fires. If the script waits for a condition that does not hold yet and has
   * not timed out, returns that same wait. Otherwise resumes the script and returns its next wait, or null if
   * it has ended.
   */
  wake(nowNs: number): ScriptWait | null {
    const waiting = this.waiting;
    if (waiting === null || !isUntil(waiting)) return this.resume(nowNs, undefined);
    const holds = watched('script', waiting.condition);
    if (!holds && nowNs < this.untilDeadlineNs) return waiting;
    return this.resume(nowNs, holds);
  }
}

function livelockError(): ScriptError {
  return new ScriptError(
    `a script was resumed ${resumesWithoutDelayMax} times without simulated time passing: does it call sleep(0) in a loop?`,
  );
}

/**
 * Returns the delay in ns after which `ScriptRunner.wake` should be called for a `sleep` or an `until`. Other
 * waits, such as a client's request, are resumed by their response instead.
 */
export function wakeDelayNs(wait: ScriptWait): number {
  return isSleep(wait) ? wait.ns : conditionPollMs * nsPerMs;
}

/**
 * A script that has more than this many generators created but not yet started is reported as missing a
 * `yield*`.
 */
const unstartedMax = 10;

/**
 * If a generator is still not started after its script has waited this many times, the script is reported as
 * missing a `yield*`. Most workloads never end, and this reports the mistake long before the run does.
 */
const unstartedWaitsMax = 100;

/**
 * A stack trace costs more than the rest of a client's call, so a script takes one only for its first calls.
 * Those include the one-time steps that a replay may skip, if a closure remembers that they are done.
 */
const tracedCallsMax = 20;
let tracesAllCalls = false;

/** Runs `work` with a stack trace for each call of a script, so no UntracedCallError is thrown. */
export function withTracedCalls(work: () => void): void {
  const before = tracesAllCalls;
  tracesAllCalls = true;
  try {
    work();
  } finally {
    tracesAllCalls = before;
  }
}

/**
 * Registers a newly created generator, so that a missing `yield*` can be detected. It is set only while a
 * user's script is running.
 */
let trackScript: ScriptTracker | null = null;
type ScriptTracker = (name: string, args: readonly unknown[], created: Script<unknown>) => Script<unknown>;

/** The name under which `script` tracks the `run` of a command of `fc.commands`. */
export const commandRun = 'command.run';
/** `fc.modelRun` puts more frames between the user's line and a command than a stack trace has by default. */
const commandFramesMax = 30;

/**
 * Wraps a generator function so that calling it without `yield*` in a scenario is reported with the source
 * line.
 */
export function script<Make extends (...args: never[]) => unknown>(
  make: Make,
  name = make.name || 'script',
): Make {
  return function (this: unknown, ...args: never[]): unknown {
    const created = make.apply(this, args);
    return trackScript !== null && isScript(created) ? trackScript(name, args, created) : created;
  } as Make;
}

/** The rules for checking the calls that a user's script makes on an object. */
export interface CallRules {
  /**
   * The object's properties whose methods are checked too. Calls of those methods are named
   * `property.method`.
   */
  readonly nested?: readonly string[];
  /** Returns a description of the problem with a call's arguments, or null if they are valid. */
  readonly checkArguments?: (call: string, args: readonly unknown[]) => string | null;
}

/**
 * Returns a proxy of the object whose methods validate their arguments by `rules` and report a missing
 * `yield*` (see `script`).
 */
export function watchCalls<Holder extends object>(
  holder: Holder,
  rules: CallRules = {},
  observer?: ScriptObserver,
  prefix = '',
): Holder {
  const wrap = (key: string | symbol, member: unknown): unknown => {
    const call = prefix + String(key);
    if (typeof member !== 'function' || key === 'constructor')
      return rules.nested?.includes(call) === true
        ? watchCalls(member as object, rules, observer, `${call}.`)
        : member;
    return script((...args: unknown[]): unknown => {
      const problem = rules.checkArguments?.(call, args) ?? null;
      if (problem !== null) throw new ScriptError(`${call}(...): ${problem}`);
      if (observer === undefined) return member.apply(holder, args);
      return observer.call(call, () => member.apply(holder, args));
    }, String(key));
  };
  const wrapped = new Map<string | symbol, { readonly member: unknown; readonly wrapper: unknown }>();
  return new Proxy(holder, {
    get(target, key) {
      const member: unknown = Reflect.get(target, key);
      const known = wrapped.get(key);
      if (known !== undefined && known.member === member) return known.wrapper;
      const wrapper = wrap(key, member);
      if (wrapper !== member) wrapped.set(key, { member, wrapper });
      return wrapper;
    },
  });
}

/** A call that a user's script has made. */
export interface ScriptCall {
  /** The name of the function or method. */
  readonly name: string;
  /** The arguments, if the call has created a script. */
  readonly args?: readonly unknown[];
  /** Its stack trace leads to the user's line. Reading `stack` is expensive. */
  readonly site: Error;
}

/** Stands between a user's script and its subject. */
export interface ScriptObserver {
  /** Called for each method of the subject. `invoke` makes the call. */
  call(name: string, invoke: () => unknown): unknown;
  /** Called when the script starts another one with `yield*`. Returns the script to run for it. */
  start(call: ScriptCall, created: Script<unknown>): Script<unknown>;
}

/** A call that has created a script. It has a `site` only if it was traced. */
type TrackedCall = ScriptCall | { readonly name: string; readonly site?: undefined };

function missingYieldMessage(name: string): string {
  const advice = name === commandRun ? ', which fc.modelRun lacks: run the commands in a for...of loop' : '';
  return `${name}(...) does nothing without yield* before it${advice}`;
}

/** Returns the error for a missing `yield*` before the command that is being run. */
function traceCommand(): ScriptError {
  const limit: unknown = Reflect.get(Error, 'stackTraceLimit');
  Reflect.set(Error, 'stackTraceLimit', commandFramesMax);
  const error = new ScriptError(missingYieldMessage(commandRun));
  Reflect.set(Error, 'stackTraceLimit', limit);
  return error;
}

/** Returns the error to throw for a call whose script has not been started. */
function errorOf({ name, site }: TrackedCall): Error {
  return site ?? new UntracedCallError(missingYieldMessage(name));
}

/** The scripts that one user's script has created and not yet started. */
class UnstartedScripts {
  /** The number of times that the user's script has waited. */
  waits = 0;
  /** The value is `waits` at the time of the call. */
  readonly calls = new Map<TrackedCall, number>();
  /** The names of the calls that the script has kept across a wait, and then started. */
  readonly deferredNames = new Set<string>();
  /** Turns an error into the one that the user sees. */
  readonly explain: (error: Error) => unknown;
  private callCount = 0;

  constructor(explain: (error: Error) => unknown) {
    this.explain = explain;
  }

  /** The error for the latest call, if there is one. */
  get lastError(): Error | undefined {
    const last = [...this.calls.keys()].at(-1);
    return last && errorOf(last);
  }

  track(
    name: string,
    args: readonly unknown[],
    created: Script<unknown>,
    observer?: ScriptObserver,
  ): Script<unknown> {
    if (this.calls.size >= unstartedMax) throw this.lastError;
    const isTraced = ++this.callCount <= tracedCallsMax || tracesAllCalls || observer !== undefined;
    const isCommand = name === commandRun;
    const call = isTraced
      ? { name, args, site: isCommand ? traceCommand() : new ScriptError(missingYieldMessage(name)) }
      : { name };
    this.calls.set(call, this.waits);
    // A command is the user's own code, so the observer sees only the calls that it makes.
    return this.start(call, created, isCommand ? undefined : observer);
  }

  private *start(call: TrackedCall, created: Script<unknown>, observer?: ScriptObserver): Script<unknown> {
    if (this.calls.get(call) !== this.waits) this.deferredNames.add(call.name);
    this.calls.delete(call);
    return yield* (call.site && observer?.start(call, created)) ?? created;
  }
}

const observers = new WeakMap<object, ScriptObserver>();
/** By subject: those of the latest script that was given it. */
const unstartedScripts = new WeakMap<object, UnstartedScripts>();

/** Lets `observer` see the calls of a user's script that is going to be given this client or nemesis. */
export function observeScript(subject: object, observer: ScriptObserver): void {
  observers.set(subject, observer);
}

/**
 * Looks for a missing `yield*` in a script that the end of the run has cut off. Returns a function that
 * throws if one of the scripts that are unstarted now still is. It exempts calls that the script has kept for
 * later before, because the end may come between the two steps:
 * `const put = client.put(); yield* client.sleep(1); yield* put;`
 */
export function watchUnstarted(subject: object): () => void {
  const unstarted = unstartedScripts.get(subject);
  const calls = [...(unstarted?.calls.keys() ?? [])];
  return () => {
    for (const call of calls)
      if (unstarted?.calls.has(call) === true && !unstarted.deferredNames.has(call.name))
        throw unstarted.explain(errorOf(call));
  };
}

/**
 * Runs a user's script, and throws ScriptError if the script forgets a `yield*`. Such a call would do
 * nothing, so the run could pass without testing anything. `subject` is the script's argument: a client or a
 * nemesis. `explain` is applied to the error that `watchUnstarted` throws. Returns the script's result.
 */
export function* runUserScript<Subject extends object>(
  subject: Subject,
  start: (subject: Subject) => Script | undefined,
  rules?: CallRules,
  explain: (error: Error) => unknown = (error) => error,
): Script<unknown> {
  const observer = observers.get(subject);
  const unstarted = new UnstartedScripts(explain);
  unstartedScripts.set(subject, unstarted);
  const track: ScriptTracker = (name, args, created) => unstarted.track(name, args, created, observer);
  const withTracking = <Result>(act: () => Result): Result => {
    const before = trackScript;
    trackScript = track;
    try {
      return watched('script', act);
    } finally {
      trackScript = before;
    }
  };
  const own = withTracking(() => start(watchCalls(subject, rules, observer)));
  if (own !== undefined && !isScript(own))
    throw new ScriptError('a workload or a nemesis must be a function* that waits with yield*');
  let step = withTracking(() => own?.next());
  while (step?.done === false) {
    if (!isWait(step.value))
      throw (
        unstarted.lastError ??
        new PlainYieldError('write yield* before a call that waits, and no yield before any other')
      );
    for (const [call, since] of unstarted.calls)
      if (unstarted.waits - since >= unstartedWaitsMax) throw errorOf(call);
    unstarted.waits++;
    let result: unknown;
    try {
      result = yield step.value;
    } catch (error) {
      step = withTracking(() => own?.throw(error));
      continue;
    }
    step = withTracking(() => own?.next(result));
  }
  if (unstarted.calls.size > 0) throw unstarted.lastError;
  return step?.value;
}

function isWait(value: unknown): boolean {
  return typeof (value as Partial<ScriptWait> | null | undefined)?.kind === 'string';
}

export function isScript(value: unknown): value is Script<unknown> {
  return Object.prototype.toString.call(value) === '[object Generator]';
}
