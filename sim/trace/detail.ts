/**
 * Detail that is too expensive to record in every run: source lines, headers, bodies and the services' own
 * events. A replay of a failing run captures it. It is stored as `RunInfo.detail`, and is no part of the
 * digest.
 */
import type { LaneId } from '../base/lane.ts';
import type { StructuredMessage } from '../base/message.ts';
import type { MessageFate, Payload, SourceExcerpt } from './explanation.ts';

/** The details that a replay captured in addition to the trace. */
export interface CapturedDetail {
  /** By event id. A call's detail belongs to its `invoke`, and a datagram's to its `send`. */
  readonly events: Readonly<Record<number, EventDetail>>;
  /** The lines that `EventDetail.source` and `EventDetail.stack` refer to. */
  readonly sources: readonly SourceExcerpt[];
  /** The events that the services reported, in time order. */
  readonly serviceEvents: readonly ServiceEvent[];
}

/** The detail of one trace event. */
export interface EventDetail {
  /** The user's code that performed it, as an index into `CapturedDetail.sources`. */
  readonly source?: number;
  /** The frames of `StepBase.stack`, as indexes into `CapturedDetail.sources`. */
  readonly stack?: readonly number[];
  /** The lane that a message was sent to. */
  readonly to?: number;
  /** The request or datagram. */
  readonly request?: Payload;
  /** The state of the request's delivery at the end of the run. */
  readonly requestFate?: MessageFate;
  /** The response, if the receiver sent one. */
  readonly response?: Payload;
  /** The state of the response's delivery at the end of the run. */
  readonly responseFate?: MessageFate;
}

/** Something that a service reported with `World.addServiceEvent`, such as an expired lease. */
export interface ServiceEvent {
  /** The virtual time, in nanoseconds. */
  readonly atNs: number;
  /** The machine on which it happened. */
  readonly lane: LaneId;
  /** The last trace event before it. */
  readonly event: number;
  /** A description of the event. */
  readonly label: StructuredMessage;
}
