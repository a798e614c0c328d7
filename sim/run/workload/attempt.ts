/** The record of one operation of the workload, for the checks of the service and not of its data. */
import type { Disposition } from '../../trace/served.ts';

/** An operation, whether or not it is in the history. Its mutable fields are set when it ends. */
export interface Attempt {
  readonly id: number;
  /** The client's name. */
  readonly client: string;
  /** Whether the workload itself performed it, as opposed to its setup, its final reads or a repetition. */
  readonly isScripted: boolean;
  readonly input: unknown;
  /** The trace event of its invocation. */
  readonly event: number;
  readonly startNs: number;
  /** Set if the workload generated it from a route. */
  readonly route: RouteFacts | undefined;
  /** Sends one like it outside the history, to this machine of its service (0 for any). Only for HTTP. */
  readonly repeat: ((server: number) => void) | undefined;
  /** The machine that it went to, or 0. */
  server: number;
  endNs: number;
  disposition: Disposition | 'pending';
  /** The HTTP status of its response. */
  status?: number | undefined;
  /** The response, or the reason why there was none. */
  outcome?: string | undefined;
}

/** The facts that a workload knows about a request that it generated. */
export interface RouteFacts {
  readonly name: string;
  /** Whether the workload's own data may make it fail in time. */
  readonly mayUseUpQuota: boolean;
  /** Whether the route has shown that it accepts generated requests, including duplicates. */
  isRepeatable(): boolean;
}
