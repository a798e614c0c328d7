/**
 * The types that describe a machine on the viewer's stage: its data, timers, log, leases and so on. A process
 * returns a `MachineView` from its `inspect` method, which is called only while the viewer simulates or
 * replays a run. Views are not part of the trace or its digest, and other runs do not pay for them.
 */
import type { LaneId } from '../base/lane.ts';

/**
 * The state of one machine, as the stage draws it. Every field is optional and has its own drawing.
 *
 * @example
 * import { callback } from 'detcd';
 *
 * export const counter = callback(() => {
 *   let count = 0;
 *   return {
 *     onRequest: (_request, respond) => respond(++count),
 *     inspect: () => ({ data: { version: count, values: { count: String(count) } } }),
 *   };
 * });
 */
export interface MachineView {
  /** The protocol's own word for the machine's role, such as `primary`. Default: the role in its status. */
  readonly role?: string | undefined;
  /** Its copy of the data. */
  readonly data?: CopyView | undefined;
  /** Its election timer, drawn as an arc that runs out. */
  readonly timer?: Countdown | undefined;
  /** The votes that it has collected as a candidate. */
  readonly votes?: VoteCount | undefined;
  /** The number of members that it counts as voters. */
  readonly voters?: number | undefined;
  /** Its replicated log. */
  readonly log?: LogView | undefined;
  /** The leases that it knows of. */
  readonly leases?: readonly LeaseView[] | undefined;
  /** The watch streams that it serves. */
  readonly watches?: readonly WatchView[] | undefined;
  /** The revisions that it keeps for watchers. */
  readonly history?: HistoryView | undefined;
  /** The size of its database and the limit on it. */
  readonly quota?: QuotaView | undefined;
  /** The key ranges that it has a replica of. */
  readonly ranges?: readonly RangeView[] | undefined;
  /** The machines that its failure detector does not consider alive. */
  readonly suspicions?: readonly Suspicion[] | undefined;
  /**
   * The name of a separate process on the machine that decides on failovers, such as `Sentinel`. The `votes`
   * and `suspicions` are then that process's.
   */
  readonly monitor?: string | undefined;
}

/** A running timer. Both times are on the machine's monotonic clock (`machine.nowMs()`). */
export interface Countdown {
  /** When it was started or last reset. */
  readonly startMs: number;
  /** When it expires. */
  readonly endMs: number;
}

/** A machine's copy of the data. */
export interface CopyView {
  /** Grows with each change. A value is marked stale if it differs from the copy with the highest version. */
  readonly version: number;
  /** A few values, by key. The stage has room for one or two. */
  readonly values: Readonly<Record<string, string>>;
  /** The number of its keys, or a lower bound if counting all is slow (default: that of `values`). */
  readonly keyCount?: number | undefined;
}

/** The state of a candidate's election. */
export interface VoteCount {
  /** The votes for the candidate, including its own. */
  readonly granted: number;
  /** The votes that have been cast for it, including those that have not arrived (default: `granted`). */
  readonly cast?: number | undefined;
  /** The votes against it (default 0). */
  readonly rejected?: number | undefined;
  /** Whether these are pre-votes (default false). */
  readonly isPreVote?: boolean | undefined;
}

/** A replicated log. */
export interface LogView {
  /** The newest entries, oldest first. About twenty are enough. */
  readonly entries: readonly LogEntryView[];
  /** The index of the last committed entry. */
  readonly commitIndex: number;
  /** The index of the last entry that is synced to disk (default: all are), or null if that is unknown. */
  readonly durableIndex?: number | null | undefined;
  /** The index up to which a snapshot has replaced the log (default 0). */
  readonly compactedIndex?: number | undefined;
}

/** One entry of a replicated log. */
export interface LogEntryView {
  /** Its position in the log, from 1. */
  readonly index: number;
  /** The term or epoch of the leader that created it. */
  readonly term: number;
  /** A summary of its command in about ten characters, such as `x = 1`. */
  readonly command: string;
  /** Whether the protocol wrote it for its own use, and not for a client (default false). */
  readonly isInternal?: boolean | undefined;
}

/** A lease or a session. */
export interface LeaseView {
  /** Identifies the lease. */
  readonly name: string;
  /** The keys that are deleted when it expires. */
  readonly keys: readonly string[];
  /** The time since its last renewal. Only the machine that decides its expiry has this. */
  readonly timer?: Countdown | undefined;
}

/** A stream of changes to a client. */
export interface WatchView {
  /** The client's number, from 1. */
  readonly client: number;
  /** The revision of the last change that was sent on it, if any. */
  readonly revision?: number | undefined;
}

/** An inclusive range of revisions. */
export interface HistoryView {
  /** The oldest revision that a watch can start at. */
  readonly first: number;
  /** The current revision. */
  readonly last: number;
}

/** The space that a database takes. */
export interface QuotaView {
  /** The size of its file. */
  readonly sizeBytes: number;
  /** The part of the file that holds data (default: all of it). */
  readonly inUseBytes?: number | undefined;
  /** The size at which it rejects writes. */
  readonly limitBytes: number;
  /** The name of the alarm that is raised, if any. */
  readonly alarm?: string | undefined;
}

/** A replica of the keys in [start, end). */
export interface RangeView {
  /** The first key. */
  readonly start: string;
  /** The first key of the next range, or null for the last range. */
  readonly end: string | null;
  /** Whether this replica leads the range. */
  readonly isLeader: boolean;
  /** The keys that a transaction has locked (default: none). */
  readonly locks?: readonly string[] | undefined;
}

/** A failure detector's suspicion of another machine. */
export interface Suspicion {
  /** The other machine's number. */
  readonly member: number;
  /** A suspect can still refute the suspicion. */
  readonly state: 'suspect' | 'dead';
  /** The time that a suspect has to do so. */
  readonly timer?: Countdown | undefined;
}

/** Views are recorded only in runs with at most this many machines. The stage has no room for more. */
export const viewedMachinesMax = 9;

/** A machine's view from one instant until its next sample. */
export interface ViewSample {
  readonly lane: LaneId;
  readonly atNs: number;
  /** The reading of the machine's monotonic clock at `atNs`. */
  readonly clockMs: number;
  readonly view: MachineView;
}
