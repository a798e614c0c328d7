import type { ConfState, Entry } from '../raft/entry.ts';
import type { V2ApplyResult, V2Request } from '../store/v2/request.ts';
import type { ConfChange, Configuration } from '../raft/membership.ts';
import type { RequestId } from '../base/ids.ts';
import type { ClusterMember, MembershipError } from './state.ts';
import type { ByteString } from '../base/bytes.ts';
import type { LeaseId } from '../store/mvcc/revision.ts';

/**
 * Synchronous callbacks for what a member does, used by traces and invariant checkers. The member's behaviour
 * never depends on an observer, and an observer must not call back into the member.
 */
export interface MemberObserver {
  /** The member is about to act on a Ready. Its vote, role and commit index may have changed. */
  onReady?(): void;
  /** The member is about to write these entries to the WAL. There is at least one. */
  onSave?(entries: readonly Entry[]): void;
  /** The member is about to write the WAL record of a snapshot from the leader, which replaces its log. */
  onSaveSnapshot?(index: number, term: number): void;
  /** A client's request has become the proposal with this id, which its log entry will contain. */
  onProposal?(request: RequestId, id: number): void;
  /** A ReadIndex round begins for the clients' `requests`. Its messages contain `context`. */
  onReadRound?(context: ByteString, requests: readonly RequestId[]): void;
  /** The current ReadIndex round has returned this index. */
  onReadIndex?(index: number): void;
  /**
   * Entries were appended to the log in memory: right after they were saved, or with the snapshot that they
   * follow. `previousTerm` is the term of the entry before them.
   */
  onAppend(entries: readonly Entry[], previousTerm: number): void;
  /** An entry was applied. `revision` and `digest` describe the store after it. */
  onApply(entry: Entry, revision: number, digest: number): void;
  /** The entry that is being applied has failed with this error. */
  onRejected?(error: string): void;
  /** A v2 request has been applied, whether or not its client waits on this member. */
  onV2Applied?(request: V2Request, result: V2ApplyResult): void;
  /** The member is about to acknowledge a request, whose entry it has applied. */
  onWriteAcknowledged(entry: Entry, request: RequestId): void;
  /**
   * Called when a snapshot at (index, term) with this configuration has become durable. The log up to that
   * index may now be discarded.
   */
  onSnapshotSaved(index: number, term: number, confState: ConfState): void;
  /** A snapshot from the leader replaced the state. `revision` and `digest` describe the new store. */
  onSnapshotInstalled(index: number, term: number, revision: number, digest: number): void;
  /**
   * Reports the membership as of `index`. `isChange` is true after a conf change entry (even a rejected one),
   * and false after a snapshot was installed.
   */
  onMembers?(members: readonly ClusterMember[], index: number, isChange: boolean): void;
  /** The member is about to apply or refuse the membership change in `entry`. */
  onConfChange?(entry: Entry, change: ConfChange, refused: MembershipError | null): void;
  /** The member that found a lease expired is about to apply its revocation, which deletes these keys. */
  onLeaseExpired?(lease: LeaseId, keys: readonly ByteString[]): void;
  /** The member has finished booting. */
  onRecovered(facts: RecoveryFacts): void;
  /** The member stopped permanently, for example after a disk error. */
  onFailed(reason: string): void;
}

export interface RecoveryFacts {
  readonly term: number;
  readonly vote: number;
  readonly commitIndex: number;
  /** Index and term of the snapshot that the recovered log starts after; (0, 0) without a snapshot. */
  readonly snapshotIndex: number;
  readonly snapshotTerm: number;
  /** True if a backend received before the restart was installed during this boot. */
  readonly backendReplaced: boolean;
  /** Index of the last entry whose effects the backend held. */
  readonly consistentIndex: number;
  readonly entries: readonly Entry[];
  /** The members recorded in the snapshot. Empty without a snapshot. */
  readonly members: readonly ClusterMember[];
  /** Size of the torn WAL tail that was truncated. */
  readonly cutBytes: number;
}

/**
 * A member's queue depths and applied positions, for invariant checkers. Checkers read these after every
 * event, so `Member.measure` overwrites one object instead of allocating.
 */
export interface Gauges {
  /** Peak number of unacknowledged appends to any one follower. */
  inflightMessages: number;
  /** Number of entries that are committed but not applied. */
  unappliedEntries: number;
  /**
   * The longest queue of event responses on any one watch stream. `watchControls` is the same measure for
   * control responses, such as the confirmation of a new watcher.
   */
  queuedWatchResponses: number;
  watchControls: number;
  /**
   * Time by which the oldest unsent proposal or pending read had exceeded its deadline at the last tick. Zero
   * or negative if none is overdue.
   */
  overdueNs: number;
  appliedIndex: number;
  /** The consistent index that the next backend commit will record. */
  consistentIndex: number;
  compactRevision: number;
  finishedCompactRevision: number;
  /** The current Raft configuration. */
  configuration: Configuration | null;
}

export function emptyGauges(): Gauges {
  return {
    inflightMessages: 0,
    unappliedEntries: 0,
    queuedWatchResponses: 0,
    watchControls: 0,
    overdueNs: 0,
    appliedIndex: 0,
    consistentIndex: 0,
    compactRevision: -1,
    finishedCompactRevision: -1,
    configuration: null,
  };
}
