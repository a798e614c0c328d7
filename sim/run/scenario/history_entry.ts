/** An operation of the workload or a call to a service, as a scenario's properties read it. */
import type { OperationPhase } from '../../trace/availability.ts';

/** The part of a filter of `history()` that selects the calls to a service. */
export interface ServiceOption {
  /**
   * The name of an `etcd()` in `machines`. It selects the calls that programs and the workload have made to
   * it (default: the workload's operations, or the programs' calls in a scenario without clients).
   */
  readonly service?: string;
}

/** The fields that every `HistoryEntry` has. */
export interface OperationFacts<Request, OwnKind extends string> {
  /** Unique within the run, and increasing with the start. A watch has a negative one. */
  readonly id: number;
  /** The number of its client, from 1. It is 0 for the call of a program on a machine. */
  readonly client: number;
  /** The name of the client or the machine that made it, such as `c1` or `cache2`. */
  readonly caller: string;
  /** Its name, such as `put` or `POST /orders`, or else the one that `operationKind` returns. */
  readonly kind: OwnKind;
  /** The request, as a `model` gets it. */
  readonly request: Request;
  /** The machine that it was last sent to, such as `n3`. Null if it reached none, or if that is unknown. */
  readonly machine: string | null;
  /** The phase of the run in which it began. */
  readonly phase: OperationPhase;
  /** The virtual time of its request. */
  readonly startMs: number;
  /** The virtual time of its response or its timeout. Infinity while it is pending. */
  readonly endMs: number;
  /** A description for messages, such as `c1 -> n3 put a = 1: ok`. */
  readonly text: string;
}

/**
 * One operation of the history. `ok` means that it got its response. `fail` means that it certainly had no
 * effect, and `unknown` that it may have had one. It is `pending` if it has not ended, or if its client was
 * stopped first.
 */
// oxlint-disable-next-line typescript/no-explicit-any
export type HistoryEntry<Request = any, Response = any, OwnKind extends string = string> = OperationFacts<
  Request,
  OwnKind
> &
  (
    | { readonly status: 'ok'; readonly response: Response; readonly error?: undefined }
    | {
        readonly status: 'fail' | 'unknown' | 'pending';
        readonly response?: undefined;
        readonly error: string;
      }
  );
