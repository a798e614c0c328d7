/**
 * The waits of a run's processes at one instant. A recorder takes a snapshot when a liveness
 * property is violated, and sim/explain/waits.ts interprets it. Taking one runs no code of any program.
 */
import type { LaneId } from '../../base/lane.ts';
import type { TracePosition } from '../../trace/trace.ts';
import type { SourceLine } from '../../trace/violation.ts';
import type { SocketState } from '../../world/tcp_segment.ts';
import type { StructuredMessage } from '../../base/message.ts';

/** The time and order of an occurrence that is not a trace event. */
export interface Moment {
  readonly atNs: number;
  readonly order: TracePosition;
  /** The trace event that the machine was handling. */
  readonly cause: TracePosition;
}

/** A pending `await`, or a blocked goroutine. */
export interface BlockedTask<Time = Moment> {
  readonly reason: 'promise' | 'lock' | 'send' | 'receive' | 'select' | 'group' | 'network' | 'sleep';
  /** The object of the wait in the runtime's terms, such as `a channel`. */
  readonly awaited: StructuredMessage;
  /** The innermost line of the user's code or, if `isInLibrary`, of a dependency. */
  readonly source: SourceLine;
  readonly isInLibrary: boolean;
  /** The line of a dependency to which `source` has led. */
  readonly inside?: SourceLine | undefined;
  /** A time since which it has been waiting. Undefined if the runtime knows none. */
  readonly since: Time | undefined;
  /** Set if it waits for a mutex, and the runtime knows which call has acquired that. */
  readonly lastLock?: LastLock | undefined;
}

/** The last call that has acquired a mutex. */
export interface LastLock {
  readonly source: SourceLine;
  /** Its step in an explanation, which says whether the task that made it has ended. */
  readonly label: StructuredMessage;
}

/** The part of a process's state that only its runtime knows. */
export interface RuntimeWaits<Time = Moment> {
  readonly tasks: readonly BlockedTask<Time>[];
}

/** A running process. */
export interface ProcessSnapshot extends RuntimeWaits {
  readonly lane: LaneId;
  /** The sockets that it has not closed. */
  readonly sockets: readonly SocketState[];
}

/** All running processes. */
export interface Snapshot extends Moment {
  readonly processes: readonly ProcessSnapshot[];
}
