/** An operation of the workload, as a scenario's properties read it. */
import type { OperationPhase } from '../../trace/availability.ts';

/** The fields that every `HistoryEntry` has. */
export interface OperationFacts<Request, OwnKind extends string> {
  /** Unique within the run, and increasing with the start. */
  readonly id: number;
  /** The number of its client, from 1. */
  readonly client: number;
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
 * One operation of the workload. `ok` means that it got its response. `fail` means that it certainly had no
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
