/**
 * The work that a node asks its driver to do: persist, send and apply.
 *
 * Acknowledgements and votes may be sent only after the state they refer to is durable. Other messages need
 * not wait, so the leader replicates entries while it is still writing them. One proposal in a three-member
 * cluster:
 *
 *     n1 (leader)   entries [x]                        write and sync
 *                   messages [MsgApp x] to n2 and n3   send immediately
 *     n2            entries [x]                        write and sync
 *                   messagesAfterAppend [MsgAppResp]   send after the sync
 *     n1            hardState commit=x                 write without sync: losing it is safe
 *                   committedEntries [x]               apply
 *                   messages [MsgApp commit=x]         send immediately
 *     n2            hardState commit=x, committedEntries [x]
 *
 * n1 counts toward the quorum like n2: it steps a self-addressed acknowledgement when its own write is
 * durable. A committed entry is durable on a majority, which need not include this node.
 *
 * With synchronous storage, the driver processes one `Ready` at a time and then calls `advance`. With
 * asynchronous storage, the disk and the state machine receive messages and respond when entries are stable
 * or applied.
 *
 * As in etcd, and unlike the Raft paper, a conf change takes effect when it is applied, not when it is
 * appended. All members go through the same configurations, though not at the same time. A snapshot from the
 * leader replaces both the log and the configuration.
 */
import { fail } from '../base/assert.ts';
import { type NodeId, noNode } from '../base/ids.ts';
import {
  type ConfState,
  emptyHardState,
  entriesBytes,
  type Entry,
  EntryType,
  type HardState,
  isEmptyHardState,
  isEmptySnapshot,
  makeEntry,
  payloadBytes,
  type Snapshot,
  type SnapshotMetadata,
} from './entry.ts';
import {
  acceptApplying,
  commitTo,
  entriesToApply,
  entriesToWrite,
  hasEntriesToApply,
  hasEntriesToWrite,
  lastIndex,
  lastTerm,
  markApplied,
  markInProgress,
  markSnapshotStable,
  markStable,
  matchesTerm,
  restoreLog,
  snapshotToWrite,
} from './log.ts';
import {
  asV2,
  type ChangeResult,
  changeSimply,
  type ConfChange,
  ConfChangeTransition,
  type ConfChangeV2,
  describeConfiguration,
  describeConfStateText,
  enterJoint,
  jointEntry,
  leaveJoint,
  leavesJoint,
  type Membership,
  restoreMembership,
  toConfState,
} from './membership.ts';
import {
  makeAppResp,
  makeStorageAppend,
  makeStorageAppendResp,
  makeStorageApply,
  makeStorageApplyResp,
  type Message,
  messageTypeName,
  type SnapMessage,
  type StorageAppendRespMessage,
} from './message.ts';
import { isVoter } from './quorum.ts';
import {
  asLeader,
  becomeFollower,
  hardStateOf,
  isLogged,
  leaderOf,
  logConfiguration,
  logLine,
  membershipOf,
  progressLimits,
  type Raft,
  type ReadState,
  type RoleName,
  sendAfterAppend,
} from './raft.ts';
import { commitAndBroadcast, maybeSendAppend, proposeAsLeader } from './replication.ts';

export interface Ready {
  /** The new leader and role, or null if neither changed. */
  readonly softState: SoftState | null;
  /** The hard state to persist with the entries, or null if it did not change. */
  readonly hardState: HardState | null;
  readonly readStates: readonly ReadState[];
  /**
   * Entries to append to the persisted log. They replace any existing entries from their first index onward.
   */
  readonly entries: readonly Entry[];
  /** A snapshot to persist and restore into the state machine before `committedEntries` are applied. */
  readonly snapshot: Snapshot | null;
  /** Entries to apply. They are durable on a majority, so they need not wait for the local write. */
  readonly committedEntries: readonly Entry[];
  /**
   * Messages to send immediately. With asynchronous storage, this includes those for the disk and the state
   * machine.
   */
  readonly messages: readonly Message[];
  /**
   * Messages to send after the hard state, entries and snapshot are synced. Empty with asynchronous storage,
   * which puts them in the `responses` of MsgStorageAppend.
   */
  readonly messagesAfterAppend: readonly Message[];
  /**
   * If true, the hard state and entries must be fsynced. It is false if only the commit index changed, which
   * is safe to lose.
   */
  readonly mustSync: boolean;
}

/** Volatile state that is useful to the application and is not persisted. */
export interface SoftState {
  readonly leader: NodeId;
  readonly role: RoleName;
}

/**
 * The state reported in the last Ready, used to detect changes, and the node's pending self-addressed
 * messages.
 */
export interface ReadyTracker {
  softState: SoftState;
  hardState: HardState;
  /** The node's acknowledgements to itself, which `advance` passes to `step` (synchronous storage only). */
  stepsOnAdvance: Message[];
}

export function makeReadyTracker(raft: Raft): ReadyTracker {
  return { softState: softStateOf(raft), hardState: hardStateOf(raft), stepsOnAdvance: [] };
}

// --- detecting pending work

export function hasReady(raft: Raft, tracker: ReadyTracker): boolean {
  const { raftLog } = raft;
  return (
    raft.messages.length > 0 ||
    raft.messagesAfterAppend.length > 0 ||
    hasEntriesToWrite(raftLog.unstable) ||
    hasEntriesToApply(raftLog, mayApplyUnstable(raft)) ||
    isSoftStateNew(raft, tracker) ||
    (isHardStateNew(raft, tracker) && !isEmptyHardState(hardStateOf(raft))) ||
    snapshotToWrite(raftLog.unstable) !== null ||
    raft.readStates.length > 0
  );
}

function softStateOf(raft: Raft): SoftState {
  return { leader: leaderOf(raft), role: raft.role.kind };
}

function isSoftStateNew(raft: Raft, tracker: ReadyTracker): boolean {
  return tracker.softState.leader !== leaderOf(raft) || tracker.softState.role !== raft.role.kind;
}

function isHardStateNew(raft: Raft, { hardState }: ReadyTracker): boolean {
  return (
    hardState.term !== raft.term ||
    hardState.vote !== raft.vote ||
    hardState.commit !== raft.raftLog.committed
  );
}

/** Committed entries may be applied before they are locally durable, except with asynchronous storage. */
function mayApplyUnstable(raft: Raft): boolean {
  return !raft.settings.asyncStorageWrites;
}

// --- building a Ready

const noMessages: readonly Message[] = [];
const noReadStates: readonly ReadState[] = [];

/** Collects all pending work into a Ready and marks it as in progress. */
export function takeReady(raft: Raft, tracker: ReadyTracker): Ready {
  const { raftLog } = raft;
  const previous = tracker.hardState;
  const hardState = isHardStateNew(raft, tracker) ? hardStateOf(raft) : null;
  const entries = entriesToWrite(raftLog.unstable);
  const snapshot = snapshotToWrite(raftLog.unstable);
  const committedEntries = entriesToApply(raftLog, mayApplyUnstable(raft));
  let messagesAfterAppend = noMessages;
  if (raft.settings.asyncStorageWrites) {
    const work = appendWork(raft, hardState, entries, snapshot, raft.messagesAfterAppend);
    if (work !== null) raft.messages.push(work);
    if (committedEntries.length > 0) raft.messages.push(applyWork(raft, committedEntries));
  } else {
    messagesAfterAppend = splitSelfAddressed(raft, tracker);
    queueStorageAcks(raft, tracker, snapshot, committedEntries);
  }
  const ready: Ready = {
    softState: isSoftStateNew(raft, tracker) ? softStateOf(raft) : null,
    hardState,
    readStates: raft.readStates.length > 0 ? raft.readStates : noReadStates,
    entries,
    snapshot,
    committedEntries,
    messages: raft.messages.length > 0 ? raft.messages : noMessages,
    messagesAfterAppend,
    mustSync: entries.length > 0 || raft.term !== previous.term || raft.vote !== previous.vote,
  };
  accept(raft, tracker, ready);
  return ready;
}

function accept(raft: Raft, tracker: ReadyTracker, ready: Ready): void {
  if (ready.softState !== null) tracker.softState = ready.softState;
  if (ready.hardState !== null) tracker.hardState = ready.hardState;
  // The Ready now owns the non-empty arrays. Empty ones can be reused.
  if (raft.readStates.length > 0) raft.readStates = [];
  if (raft.messages.length > 0) raft.messages = [];
  if (raft.messagesAfterAppend.length > 0) raft.messagesAfterAppend = [];
  markInProgress(raft.raftLog.unstable);
  const last = ready.committedEntries.at(-1);
  if (last === undefined) return;
  const upTo = raft.settings.bugs.has('page-counts-as-all') ? raft.raftLog.committed : last.index;
  acceptApplying(raft.raftLog, upTo, entriesBytes(ready.committedEntries), mayApplyUnstable(raft));
}

// --- Synchronous storage: self-addressed acknowledgements wait for `advance`

/**
 * Splits `messagesAfterAppend`: returns the messages to peers, and queues self-addressed ones for `advance`.
 */
function splitSelfAddressed(raft: Raft, tracker: ReadyTracker): readonly Message[] {
  let others: Message[] | null = null;
  for (const message of raft.messagesAfterAppend) {
    if (message.to === raft.id) tracker.stepsOnAdvance.push(message);
    else (others ??= []).push(message);
  }
  return others ?? noMessages;
}

function queueStorageAcks(
  raft: Raft,
  tracker: ReadyTracker,
  snapshot: Snapshot | null,
  committedEntries: readonly Entry[],
): void {
  const stored = storedResponse(raft, snapshot);
  if (stored !== null) tracker.stepsOnAdvance.push(stored);
  if (committedEntries.length > 0) {
    tracker.stepsOnAdvance.push(makeStorageApplyResp(raft.id, committedEntries));
  }
}

// --- asynchronous storage: the work is sent as messages

/**
 * Builds the MsgStorageAppend: the data to write and the messages to send afterwards. Returns null if there
 * is neither.
 */
function appendWork(
  raft: Raft,
  hardState: HardState | null,
  entries: readonly Entry[],
  snapshot: Snapshot | null,
  afterAppend: readonly Message[],
): Message | null {
  if (entries.length === 0 && hardState === null && snapshot === null && afterAppend.length === 0)
    return null;
  // The disk's acknowledgement goes last in `responses`, so that the node handles its self-addressed
  // MsgAppResp while the entries are still in the unstable log.
  const stored = storedResponse(raft, snapshot);
  // Copy the array, because the node may keep appending to the original.
  const responses = stored === null ? [...afterAppend] : [...afterAppend, stored];
  return makeStorageAppend(raft.id, hardState ?? emptyHardState, entries, snapshot, responses);
}

function applyWork(raft: Raft, entries: readonly Entry[]): Message {
  return makeStorageApply(raft.id, entries, [makeStorageApplyResp(raft.id, entries)]);
}

/**
 * Builds the disk's acknowledgement that the log is stable up to its current end, or returns null if there is
 * nothing to acknowledge. It carries the term in which the write began and is ignored in later terms, to
 * avoid an ABA problem:
 *
 *     term 2    entry (index 5, term 1) is written      write A
 *     term 3    the new leader replaces the entry       write B
 *     term 4    the next leader restores the original   write C
 *
 * If write A is acknowledged in term 4, entry 5 in memory equals what A wrote, but B may have overwritten it
 * on disk. Only the acknowledgement of C proves that it is stable.
 */
function storedResponse(raft: Raft, snapshot: Snapshot | null): Message | null {
  const { raftLog } = raft;
  if (raftLog.unstable.entries.length > 0) {
    return makeStorageAppendResp(raft.id, raft.term, lastTerm(raftLog), lastIndex(raftLog), snapshot);
  }
  return snapshot === null ? null : makeStorageAppendResp(raft.id, raft.term, 0, 0, snapshot);
}

// --- disk acknowledgements

export function handleStored(raft: Raft, message: StorageAppendRespMessage): void {
  if (message.index !== 0) {
    markStable(raft.raftLog.unstable, message.logTerm, message.index, raft.settings.log);
  }
  if (message.snapshot !== null) snapshotApplied(raft, message.snapshot);
}

/**
 * Handles a disk acknowledgement from an earlier term. Its entries may have been overwritten since, so they
 * are not marked stable. A snapshot contains only committed state and is valid in any term.
 */
export function handleStoredInEarlierTerm(raft: Raft, message: StorageAppendRespMessage): void {
  if (message.index !== 0 && isLogged(raft, 'info')) {
    const what = `ignored entry appends from a ${messageTypeName(message.type)} message with lower term`;
    logLine(raft, 'info', `[term: ${raft.term}] ${what} [term: ${message.term}]`);
  }
  if (message.snapshot !== null) snapshotApplied(raft, message.snapshot);
}

/** Records that a received snapshot is durable and has been restored into the state machine. */
function snapshotApplied(raft: Raft, snapshot: Snapshot): void {
  const { index } = snapshot.metadata;
  markSnapshotStable(raft.raftLog.unstable, index);
  appliedTo(raft, index, 0);
}

// --- state machine acknowledgements

/**
 * Records that entries were applied. On the leader, they stop counting toward `uncommittedBytesMax`. The
 * leader may also propose leaving a joint configuration now.
 */
export function handleApplied(raft: Raft, entries: readonly Entry[]): void {
  const last = entries.at(-1);
  if (last === undefined) return;
  appliedTo(raft, last.index, entriesBytes(entries));
  const leader = asLeader(raft);
  if (leader === null) return;
  leader.uncommittedBytes = Math.max(leader.uncommittedBytes - payloadBytes(entries), 0);
}

const leaveEntries: readonly Entry[] = [makeEntry(0, 0, EntryType.confChangeV2)];

function appliedTo(raft: Raft, index: number, bytes: number): void {
  const applied = Math.max(index, raft.raftLog.applied);
  markApplied(raft.raftLog, applied, bytes);
  const leader = asLeader(raft);
  if (leader === null || !raft.config.autoLeave || applied < leader.pendingConfIndex) return;
  // The proposal to leave the joint configuration is dropped during a leadership transfer. It is retried
  // after every apply until the leader accepts it.
  const error = proposeAsLeader(raft, leader, leaveEntries);
  const level = error === null ? 'info' : 'debug';
  if (!isLogged(raft, level)) return;
  const what = `automatic transition out of joint configuration ${describeConfiguration(raft.config)}`;
  const line = error === null ? `initiating ${what}` : `not initiating ${what}: ${error.message}`;
  raft.settings.log.line(level, line);
}

// --- configuration changes

/**
 * Applies a committed conf change. Throws if it is invalid, since an invalid change must never reach the log.
 */
export function applyConfChange(raft: Raft, change: ConfChange | ConfChangeV2): ConfState {
  const result = changeMembership(raft, asV2(change));
  if (typeof result === 'string') return fail(`conf change can't be applied: ${result}`);
  return switchMembership(raft, result);
}

function changeMembership(raft: Raft, change: ConfChangeV2): ChangeResult {
  const current = membershipOf(raft);
  const limits = progressLimits(raft);
  // As in etcd (ConfChangeV2.LeaveJoint), an empty change leaves a joint configuration only if it has the
  // default transition. With another transition it enters one, although `admitConfChanges` treats every empty
  // change as leaving.
  if (leavesJoint(change) && change.transition === ConfChangeTransition.auto) {
    return leaveJoint(current, limits);
  }
  const entry = jointEntry(change);
  if (entry === 'simple') return changeSimply(current, limits, change.changes);
  return enterJoint(current, limits, entry === 'autoLeave', change.changes);
}

/**
 * Installs a new membership. On the leader, also updates the commit index, replication and any leadership
 * transfer.
 */
function switchMembership(raft: Raft, membership: Membership): ConfState {
  raft.config = membership.config;
  raft.progress = membership.progress;
  logConfiguration(raft);
  const state = toConfState(raft.config);
  const own = raft.progress.get(raft.id);
  raft.isLearner = own !== undefined && own.isLearner;
  const leader = asLeader(raft);
  if (leader === null) return state;
  if (own === undefined || own.isLearner) {
    // A removed or demoted leader either steps down now or continues until it is replaced (Raft thesis,
    // 4.2.2).
    if (raft.settings.stepDownOnRemoval) becomeFollower(raft, raft.term, noNode);
    return state;
  }
  if (state.voters.length === 0) return state;
  // A smaller quorum may allow more entries to commit.
  if (raft.settings.bugs.has('removal-commits-nothing') || !commitAndBroadcast(raft, leader)) {
    // Probe new members now instead of waiting for the next proposal or heartbeat.
    for (const progress of raft.progress.values()) {
      if (progress.id !== raft.id) maybeSendAppend(raft, progress, false);
    }
  }
  // Abort the leadership transfer if its target is no longer a voter.
  const { transferee } = leader;
  if (transferee !== noNode && !isVoter(raft.config, transferee)) leader.transferee = noNode;
  return state;
}

// --- a snapshot from the leader

export function handleSnapshot(raft: Raft, message: SnapMessage): void {
  const { snapshot, from } = message;
  const restored = restore(raft, snapshot);
  logSnapshot(raft, snapshot.metadata, restored ? 'restored snapshot' : 'ignored snapshot', false);
  const index = restored ? lastIndex(raft.raftLog) : raft.raftLog.committed;
  sendAfterAppend(raft, makeAppResp(from, raft.id, raft.term, index));
}

/**
 * Replaces the log and configuration with the snapshot. Returns false instead if the log already covers the
 * snapshot, or if this node is not a follower or not in the snapshot's configuration.
 */
function restore(raft: Raft, snapshot: Snapshot): boolean {
  const { index, term, confState } = snapshot.metadata;
  const log = raft.raftLog;
  if (isEmptySnapshot(snapshot) || index <= log.committed) return false;
  if (raft.role.kind !== 'follower') {
    logLine(raft, 'warning', 'attempted to restore snapshot as leader; should never happen');
    becomeFollower(raft, raft.term + 1, noNode);
    return false;
  }
  if (!isMember(confState, raft)) {
    if (isLogged(raft, 'warning')) {
      const what = `it is not in the ConfState ${describeConfStateText(confState)}; should never happen`;
      logLine(raft, 'warning', `attempted to restore snapshot but ${what}`);
    }
    return false;
  }
  if (matchesTerm(log, term, index)) {
    logSnapshot(raft, snapshot.metadata, 'fast-forwarded commit to snapshot', true);
    commitTo(log, index);
    return false;
  }
  restoreLog(log, snapshot);
  switchMembership(raft, restoreMembership(confState, progressLimits(raft)));
  logSnapshot(raft, snapshot.metadata, 'restored snapshot', true);
  return true;
}

function isMember(state: ConfState, { id }: Raft): boolean {
  return state.voters.includes(id) || state.learners.includes(id) || state.votersOutgoing.includes(id);
}

/** Logs how a received snapshot was handled. `withLast` adds the last index and term. */
function logSnapshot(raft: Raft, metadata: SnapshotMetadata, verb: string, withLast: boolean): void {
  if (!isLogged(raft, 'info')) return;
  const log = raft.raftLog;
  const last = withLast ? `, lastindex: ${lastIndex(log)}, lastterm: ${lastTerm(log)}` : '';
  const what = `${verb} [index: ${metadata.index}, term: ${metadata.term}]`;
  logLine(raft, 'info', `[commit: ${log.committed}${last}] ${what}`);
}
