/**
 * The goroutines of Go programs, as reports and questions name them. The viewer loads this module, so it is
 * outside sim/runtimes/go, which needs Node.
 */
import { msg } from '../base/message.ts';
import type { RunMoment } from '../trace/queries/listings.ts';
import type { Position } from '../trace/queries/question.ts';
import type { SourceLine } from '../trace/violation.ts';

/** The `tasksName` of a service that runs Go. */
export const goTasksName = msg('leak/goroutines', 'goroutines');

/** The stacks of the goroutines of Go programs. */
export interface GoroutinesQuestion {
  readonly kind: 'goroutines';
  /** A machine or a group (default: all). */
  readonly machine?: string | undefined;
  /** Default: the end of the run. */
  readonly at?: RunMoment | undefined;
}

export interface Goroutine {
  readonly machine: string;
  readonly id: number;
  /** The reason why it is blocked, such as `lock`, or else `waiting`, `preempted` or `runnable`. */
  readonly state: string;
  /** The frames outside the standard library, innermost first. */
  readonly stack: readonly SourceLine[];
  /** Its `go` statement, unless that is in the standard library. */
  readonly createdAt?: SourceLine;
}

interface GoroutinesAnswer extends Position {
  readonly kind: 'goroutines';
  readonly goroutines: readonly Goroutine[];
}

declare module '../trace/queries/question.ts' {
  interface KnownQuestions {
    readonly goroutines: [GoroutinesQuestion, GoroutinesAnswer];
  }
}
