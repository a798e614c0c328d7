/**
 * The signal state of a process, as in signal(7). Only the standard signals, 1 to 31, exist. They do not
 * queue: a signal that is already pending is merged with the earlier one. A set of signals is a 32-bit mask.
 */
import { hasFlag, Signal } from './abi.ts';

/** A process's action for one signal, as in sigaction(2). */
export interface SignalAction {
  /** A function pointer, or a value of `Disposition`. */
  readonly handler: number;
  /** The signals that are blocked while the handler runs. */
  readonly mask: number;
  readonly flags: number;
}

/** SIG_DFL and SIG_IGN. */
export const Disposition = { default: 0, ignore: -2 } as const;

/** The flags of sigaction(2) that the kernel acts on. */
export const ActionFlag = { restart: 0x10000000, noDefer: 0x40000000, resetHandler: 1 << 31 } as const;

/** The highest signal number. */
export const signalMax = 31;

/** Returns the set that has only this signal. */
export const setOf = (signal: number): number => 1 << (signal - 1);

/** The signals that a process can neither block nor handle. */
export const uncatchable = setOf(Signal.SIGKILL) | setOf(Signal.SIGSTOP);

const ignoredByDefault = [Signal.SIGCHLD, Signal.SIGCONT, Signal.SIGURG, Signal.SIGWINCH] as number[];
const defaultAction: SignalAction = { handler: Disposition.default, mask: 0, flags: 0 };

/** A signal that was taken from the pending ones. */
export interface Delivery {
  readonly signal: number;
  /** The sender's pid, or 0 for the kernel. */
  readonly sender: number;
  readonly action: SignalAction;
}

/** The actions and the pending signals of one process. Each of its threads has its own mask. */
export class Signals {
  pending = 0;
  private actions = new Map<number, SignalAction>();
  private readonly senders = new Map<number, number>();

  actionOf(signal: number): SignalAction {
    return this.actions.get(signal) ?? defaultAction;
  }

  setAction(signal: number, action: SignalAction): void {
    this.actions.set(signal, action);
    if (this.ignores(signal)) this.pending &= ~setOf(signal);
  }

  ignores(signal: number): boolean {
    const { handler } = this.actionOf(signal);
    return handler === Disposition.default
      ? ignoredByDefault.includes(signal)
      : handler === Disposition.ignore;
  }

  /** Discards the pending signals of a set that are ignored. They were kept because they were blocked. */
  dropIgnored(set: number): void {
    for (let signal = 1; signal <= signalMax; signal++)
      if (this.ignores(signal)) this.pending &= ~(set & setOf(signal));
  }

  add(signal: number, sender: number): void {
    if (!hasFlag(this.pending, setOf(signal))) this.senders.set(signal, sender);
    this.pending |= setOf(signal);
  }

  /** Removes and returns the lowest pending signal of a set, or returns null. */
  take(set: number): Delivery | null {
    const due = this.pending & set;
    if (due === 0) return null;
    const signal = 32 - Math.clz32(due & -due);
    this.pending &= ~setOf(signal);
    return { signal, sender: this.senders.get(signal) ?? 0, action: this.actionOf(signal) };
  }

  /** Returns the state of a child after a fork: the same actions, and no pending signals. */
  fork(): Signals {
    const child = new Signals();
    child.actions = new Map(this.actions);
    return child;
  }

  /** After an exec, handlers are gone, but ignored signals stay ignored. */
  dropHandlers(): void {
    this.actions = new Map([...this.actions].filter(([, { handler }]) => handler === Disposition.ignore));
  }
}
