/** The record of one operation of the workload, for the checks of the service and not of its data. */
import type { Disposition } from '../../trace/summary/served.ts';

/** The script that the clients run, named after its field in the scenario. */
export type WorkloadPhase = 'setup' | 'workload' | 'finalReads';

/** An operation, whether or not it is in the history. Its mutable fields are set when it ends. */
export interface Attempt {
  readonly id: number;
  /** The client's name. */
  readonly client: string;
  /** Whether the workload itself performed it, as opposed to its setup or its final reads. */
  readonly isScripted: boolean;
  readonly phase: WorkloadPhase;
  readonly input: unknown;
  /** The trace event of its invocation. */
  readonly event: number;
  readonly startNs: number;
  /** Set if it is a request of `httpWorkload`. */
  readonly route: RouteFacts | undefined;
  /** Whether a test sent it. Only the test knows which outcome is right. */
  readonly isObserved: boolean;
  /** The machine that it went to, or 0. */
  server: number;
  endNs: number;
  disposition: Disposition | 'pending';
  /** The HTTP status of its response. */
  status?: number | undefined;
  /** The response, or the reason why there was none. */
  outcome?: string | undefined;
}

/** The facts that a workload knows about its own request. */
export interface RouteFacts {
  readonly name: string;
  /** Whether it was generated from a schema, so that no single route can be expected to succeed. */
  readonly isGenerated: boolean;
}
