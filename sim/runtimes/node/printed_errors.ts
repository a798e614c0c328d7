/**
 * Observes the errors that a program catches and prints. An error is seen when it is passed to `console`,
 * when any code formats it or its stack, or when it reaches a handler of `process`. It counts as printed if
 * the process then writes its message or its code at the same virtual time.
 */
import { inspect, types } from 'node:util';
import { assertionOf, isBug } from '../../run/machines/thrown.ts';
import { framesAfterMessage, framesOf } from '../../run/world/location.ts';
import { requireInternal } from './internals.ts';
import type { Escape, SystemCalls, ThrownError } from './system_calls.ts';

const causesMax = 8;
const recentMax = 16;

/** A program can put any value in an error's fields, and only cloneable data can go to the other thread. */
const textOf = (value: unknown): string => (typeof value === 'string' ? value : inspect(value));

/** The errors of one process. */
export class PrintedErrors {
  /** The errors that it has seen at the current virtual time, and has not printed. */
  private readonly recent = new Set<Error>();
  private readonly counted = new WeakSet<Error>();
  private readonly supervisor: Pick<SystemCalls, 'printedError'>;
  private readonly realStackOf: (error: Pick<Error, 'stack'>) => string;

  constructor(supervisor: PrintedErrors['supervisor'], realStackOf: PrintedErrors['realStackOf']) {
    this.supervisor = supervisor;
    this.realStackOf = realStackOf;
  }

  onTimePassed(): void {
    if (this.recent.size > 0) this.recent.clear();
  }

  onSeen(error: unknown): void {
    if (types.isProxy(error) || !(error instanceof Error)) return;
    const { recent } = this;
    if (recent.add(error).size > recentMax) recent.delete(recent.values().next().value as Error);
  }

  onOutput(output: string): void {
    if (this.recent.size === 0) return;
    const isQuoted = ({ message, code }: NodeJS.ErrnoException): boolean => {
      const [line = ''] = textOf(message).split('\n', 1);
      return [line, JSON.stringify(line).slice(1, -1), code].some(
        (each) => typeof each === 'string' && each !== '' && output.includes(each),
      );
    };
    try {
      const quoted = [...this.recent].filter(isQuoted);
      const wrapped = quoted.flatMap((each) => chainOf(each).slice(1));
      const error = quoted.findLast((each) => !wrapped.includes(each));
      if (error === undefined) return;
      this.supervisor.printedError(this.describe(error, 'main'), !this.counted.has(error));
      this.counted.add(error);
      for (const each of quoted) this.recent.delete(each);
    } catch {
      // A getter of the program's error has thrown. The program has not called it, and must not notice.
    }
  }

  /** Converts an error to plain data. */
  describe(error: NodeJS.ErrnoException, escape: Escape): ThrownError {
    const chain = chainOf(error);
    const stackOf = ({ stack, message }: Error): string =>
      this.realStackOf({ stack: framesAfterMessage({ stack: textOf(stack ?? ''), message }) });
    // A wrapper must not hide a bug in the user's code.
    const bug = chain.find(
      (each) => isBug(each) && (each === error || framesOf(stackOf(each))[0]?.isDependency === false),
    );
    const shown: NodeJS.ErrnoException = bug ?? error;
    const emitted = emissionOf(error);
    return {
      name: textOf(shown.name),
      message: textOf(shown.message),
      ...(typeof shown.code === 'string' && { code: shown.code }),
      stack: stackOf(shown),
      escape,
      isBug: bug !== undefined,
      emitted: emitted && { ...emitted, stack: this.realStackOf(emitted) },
      assertion: assertionOf(error),
    };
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

/** Node marks an error that `emit` throws, so that it can print where it was emitted. */
function emissionOf(error: Error): ThrownError['emitted'] {
  const { kEnhanceStackBeforeInspector } = requireInternal('internal/errors') as Record<string, symbol>;
  const enhance = Reflect.get(error, kEnhanceStackBeforeInspector ?? '') as (() => string) | undefined;
  if (enhance === undefined || typeof error.stack !== 'string') return undefined;
  const match = /\nEmitted 'error' event(?: on (\S+) instance)? at:\n(.*)/s.exec(enhance());
  return match ? { emitter: match[1] ?? 'EventEmitter', stack: match[2] ?? '' } : undefined;
}
