import type { WorkloadPhase } from '../workload/clients.ts';

/**
 * A call to a service that `history()` has besides the workload's operations: a program's call, or a watch.
 * Neither a model nor a figure counts it.
 */
export interface ServiceCall {
  /** Unique among all operations of the run. */
  readonly id: number;
  /** The name of the machine or the client that made it. */
  readonly caller: string;
  /** Set if one of the service's own workload clients made it. */
  readonly phase: WorkloadPhase | undefined;
  /** The kinds that select it, with its own first. */
  readonly kinds: readonly string[];
  /** Whether only a filter that names its kind selects it. */
  readonly isStream: boolean;
  /** A description for messages, such as `put a = 1`. */
  readonly label: string;
  /** The machine that it was last sent to, or 0. */
  readonly server: number;
  /** The trace event at which it began. */
  readonly event: number;
  readonly callNs: number;
  /** Infinity while it is pending. */
  readonly returnNs: number;
  /** The request and the response are frozen. */
  readonly request: unknown;
  readonly result:
    | { readonly status: 'ok'; readonly response: unknown }
    | { readonly status: 'fail' | 'unknown' | 'pending'; readonly error: string };
}
