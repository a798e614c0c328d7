/** The interface through which a run's Node processes get a breakpoint and report its hits. */
import type { World } from '../../../run/world/world.ts';
import type { Evaluation, ValueQuestion } from '../../../trace/queries/question.ts';

export type BreakpointSpec = Pick<ValueQuestion, 'file' | 'line' | 'expression'>;

/** A source file that a program has loaded. */
export interface LoadedSource {
  readonly path: string;
  /** Whether it is a file in question, and has code on the line. */
  readonly hasBreakpoint: boolean;
}

/** A hit, as the thread that runs the code sees it. */
export interface RawHit {
  readonly path: string;
  /** A stack trace with real paths. */
  readonly stack: string;
  readonly evaluation: Evaluation | 'timeout';
}

/** The breakpoint during one turn. A thread keeps the first line that it is given. */
export interface TurnBreakpoint extends BreakpointSpec {
  readonly isActive: boolean;
  /**
   * Whether only the last hit pauses, for an editor's debugger (default false). Each place on the line is
   * then a hit, and has no stack or value.
   */
  readonly isForDebugger?: boolean;
}

export interface HitCollector {
  /** Returns the breakpoint for a turn that starts now, or undefined if the machine is of no interest. */
  breakpointFor(machine: number): TurnBreakpoint | undefined;
  addSources(sources: readonly LoadedSource[]): void;
  /** Returns whether it wants more hits. */
  addHit(machine: number, hit: RawHit): boolean;
}

/** A world has one only in a replay that answers a question about a line. */
export const hitCollectors = new WeakMap<World, HitCollector>();
