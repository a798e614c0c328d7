/**
 * Scripts are generators: client workloads and nemeses read like stories, `yield*` what they wait for, and are resumed by the scheduler with
 * the answer. Nothing about them depends on microtasks.
 */
import { nsPerMs } from '../../core/limits.ts';

/** What a script waits for. */
export type Wait = Sleep | Until | Asked;

interface Sleep {
  readonly kind: 'sleep';
  readonly ns: number;
}

/** Resumed with true when the condition holds (looked at every `conditionPollMs`), with false at the timeout. */
interface Until {
  readonly kind: 'until';
  readonly condition: () => boolean;
  readonly timeoutNs: number;
}

/** Anything else is asked of whoever runs the script, and only that knows what there is: a client's calls. */
export interface Asked {
  readonly kind: string;
  readonly [detail: string]: unknown;
}

export function isSleep(wait: Wait): wait is Sleep {
  return wait.kind === 'sleep';
}

export function isUntil(wait: Wait): wait is Until {
  return wait.kind === 'until';
}

export type Script<Result = void> = Generator<Wait, Result, unknown>;

/** How often a script's condition is looked at, in virtual time. */
export const conditionPollMs = 5;

/** What a script asked for can't be. */
export class ScriptError extends Error {
  override readonly name = 'ScriptError';
}

/** So often a script may be resumed without time going by: one that never lets it go on would hold up the world. */
const turnsAtOnceMax = 100_000;

export function* sleep(ms: number): Script {
  yield { kind: 'sleep', ns: nanoseconds(ms, 'sleep') };
}

function nanoseconds(ms: number, what: string): number {
  if (ms >= 0 && ms < Infinity) return Math.round(ms * nsPerMs);
  throw new ScriptError(`${what}: expected milliseconds from 0 on, got ${String(ms)}`);
}

/** Waits until the condition holds; returns whether it did within the timeout. */
export function* until(condition: () => boolean, timeoutMs: number): Script<boolean> {
  return (yield { kind: 'until', condition, timeoutNs: nanoseconds(timeoutMs, 'until') }) as boolean;
}

/** Runs one script: asks the host to wait, resumes, until it returns. */
export class ScriptRunner {
  private readonly script: Script<unknown>;
  private waiting: Wait | null = null;
  private untilDeadlineNs = 0;
  private resumedNs = -1;
  private turnsAtOnce = 0;
  done = false;

  constructor(own: Script<unknown>) {
    this.script = own;
  }

  /** Resumes with the answer to the last wait. Returns the next wait, or null when the script has ended. */
  resume(nowNs: number, answer: unknown): Wait | null {
    if (nowNs !== this.resumedNs) this.turnsAtOnce = 0;
    this.resumedNs = nowNs;
    const step =
      ++this.turnsAtOnce < turnsAtOnceMax ? this.script.next(answer) : this.script.throw(endless());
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
   * A wake-up is due. Returns the wait that goes on (a condition that does not hold yet), or the one that follows.
   */
  wake(nowNs: number): Wait | null {
    const waiting = this.waiting;
    if (waiting === null || !isUntil(waiting)) return this.resume(nowNs, undefined);
    const holds = waiting.condition();
    if (!holds && nowNs < this.untilDeadlineNs) return waiting;
    return this.resume(nowNs, holds);
  }
}

function endless(): ScriptError {
  return new ScriptError(
    `a script went on ${turnsAtOnceMax} times and no time went by: does it sleep(0) in a loop?`,
  );
}

/** When the host should wake the script for this wait, ns from now; a call wakes it by its answer instead. */
export function wakeDelayNs(wait: Wait): number {
  return isSleep(wait) ? wait.ns : conditionPollMs * nsPerMs;
}

/** So many scripts that were made and never begun are no plan for later. */
const unbegunMax = 10;

/** Nor is one that its maker has left alone through so many waits. Most workloads have no end at which it could be told. */
const unbegunWaitsMax = 100;

/** Takes note of a script that was made. Set only while a person's script has its turn. */
let noteMade: ((name: string, made: Script<unknown>) => Script<unknown>) | null = null;

/** The same function; but where a scenario calls it without `yield*`, that is told with the line, as it is of a client's calls. */
export function script<Make extends (...args: never[]) => unknown>(
  make: Make,
  name = make.name || 'script',
): Make {
  return function (this: unknown, ...args: never[]): unknown {
    const made = make.apply(this, args);
    return noteMade !== null && isScript(made) ? noteMade(name, made) : made;
  } as Make;
}

/** How the calls that a user's script makes on an object are checked. */
export interface CallRules {
  /** The properties whose own methods are checked too. Their calls are named `property.method`. */
  readonly nested?: readonly string[];
  /** Returns what is wrong with the arguments of a call, or null. */
  readonly checkArguments?: (call: string, args: readonly unknown[]) => string | null;
}

/** Returns a view of the object in which every method is wrapped with `script`. */
export function watchCalls<Holder extends object>(
  holder: Holder,
  rules: CallRules = {},
  prefix = '',
): Holder {
  return new Proxy(holder, {
    get(target, key) {
      const member: unknown = Reflect.get(target, key);
      const call = prefix + String(key);
      if (typeof member !== 'function' || key === 'constructor')
        return rules.nested?.includes(call) === true
          ? watchCalls(member as object, rules, `${call}.`)
          : member;
      return script((...args: unknown[]): unknown => {
        const problem = rules.checkArguments?.(call, args) ?? null;
        if (problem !== null) throw new ScriptError(`${call}(...): ${problem}`);
        return member.apply(target, args);
      }, String(key));
    },
  });
}

/**
 * Runs a user's script, and throws ScriptError if it forgets a `yield*`: such a call does nothing, so the run
 * would pass. `subject` is the script's argument, a client or a nemesis.
 */
export function* strictly<Subject extends object>(
  subject: Subject,
  start: (subject: Subject) => Script | undefined,
  rules?: CallRules,
): Script {
  // Made at the call, for only then has their stack its line; each with the number of waits before it.
  const unbegun = new Map<ScriptError, number>();
  let waits = 0;
  const last = (): ScriptError | undefined => [...unbegun.keys()].at(-1);
  function* begun(made: Script<unknown>, mistake: ScriptError): Script<unknown> {
    unbegun.delete(mistake);
    return yield* made;
  }
  const note = (name: string, made: Script<unknown>): Script<unknown> => {
    if (unbegun.size >= unbegunMax) throw last();
    const mistake = new ScriptError(`${name}(...) does nothing without yield* before it`);
    unbegun.set(mistake, waits);
    return begun(made, mistake);
  };
  const inTurn = <Result>(act: () => Result): Result => {
    const before = noteMade;
    noteMade = note;
    try {
      return act();
    } finally {
      noteMade = before;
    }
  };
  const own = inTurn(() => start(watchCalls(subject, rules)));
  if (own !== undefined && !isScript(own))
    throw new ScriptError('a workload or a nemesis must be a function* that waits with yield*');
  for (let step = inTurn(() => own?.next()); step?.done === false; waits++) {
    if (isScript(step.value))
      throw last() ?? new ScriptError('a script is waited for by yield*, with the star');
    for (const [mistake, since] of unbegun) if (waits - since >= unbegunWaitsMax) throw mistake;
    let answer: unknown;
    try {
      answer = yield step.value;
    } catch (error) {
      step = inTurn(() => own?.throw(error));
      continue;
    }
    step = inTurn(() => own?.next(answer));
  }
  if (unbegun.size > 0) throw last();
}

function isScript(value: unknown): value is Script<unknown> {
  return Object.prototype.toString.call(value) === '[object Generator]';
}
