/**
 * A run's budget of memory. Unlike its budget of work, it depends on the host. So a run that uses it up
 * is not confirmed by a repetition, and its digest is compared with no other. Such a run never passes.
 */
import type { Trace } from '../../trace/trace.ts';
import { findMemoryShortage, mebibyte, type MemoryShortage } from '../../world/host_memory.ts';
import type { StructuredMessage } from '../../base/message.ts';

/** The most text in one trace. Its report has the trace in one string, and V8's are shorter than 512 MiB. */
const traceTextMax = 256 * mebibyte;
const eventsPerCheck = 256;
const textPerCheck = mebibyte;

/** The limit at which a run has stopped. */
export type MemoryLimit =
  | MemoryShortage
  | { readonly kind: 'text'; readonly limitBytes: number }
  /** The heap that the programs of a runtime share. `holder` is the runtime's account of what fills it. */
  | { readonly kind: 'programs'; readonly limitBytes: number; readonly holder: StructuredMessage };

/** Decides when one run has used up its memory. */
export class MemoryBudget {
  /** Undefined while the run is within its budget. */
  reached: MemoryLimit | undefined;
  private readonly trace: Trace;
  private eventsLeft = eventsPerCheck;
  private nextTextLength = textPerCheck;

  constructor(trace: Trace) {
    this.trace = trace;
  }

  /** Counts an event or a logged line, and returns whether the budget is used up. */
  isUsedUp(): boolean {
    if (this.reached !== undefined) return true;
    const { textLength } = this.trace;
    if (--this.eventsLeft > 0 && textLength < this.nextTextLength) return false;
    this.eventsLeft = eventsPerCheck;
    this.nextTextLength = textLength + textPerCheck;
    this.reached =
      textLength >= traceTextMax ? { kind: 'text', limitBytes: traceTextMax } : findMemoryShortage();
    return this.reached !== undefined;
  }
}
