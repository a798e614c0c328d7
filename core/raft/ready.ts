/**
 * What a node wants done, in which order, and what takes effect when it is done.
 *
 * A promise ("I have this entry", "you have my vote") may leave only when the disk has what it promises. Everything else need
 * not wait: the leader sends its entries while its own disk still writes them. A proposal, with three members:
 *
 *     n1, the leader    entries [x]                          write and sync
 *                       messages [MsgApp x] to n2 and n3     at once
 *     n2                entries [x]                          write and sync
 *                       messagesAfterAppend [MsgAppResp]     when that is synced
 *     n1                hardState commit=x                   write, no need to sync: a crash may lose it
 *                       committedEntries [x]                 to the state machine
 *                       messages [MsgApp commit=x]           at once
 *     n2                hardState commit=x, committedEntries [x]
 *
 * n1 counts itself like n2: by an acknowledgement to itself, which is stepped when its own disk is done. Entries are on the
 * disk of a majority when they are committed, so the own disk need not have them.
 *
 * With synchronous storage the driver does one `Ready` after the other and calls `advance`. With asynchronous storage the disk
 * and the state machine are two more peers: they get messages, and their answers tell the node what became stable or applied.
 *
 * Entries that are applied may change the configuration. It changes when its entry is applied, not when it is appended (in this etcd
 * differs from the Raft paper). Every member applies the same entries in the same order, so all go through the same configurations,
 * if not at the same time. A snapshot from the leader replaces log and configuration at once.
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
  /** Not null if it changed. */
  readonly softState: SoftState | null;
  /** To be written with the entries; null if it did not change. */
  readonly hardState: HardState | null;
  readonly readStates: readonly ReadState[];
  /** To be appended to the stable log, replacing what they overlap. */
  readonly entries: readonly Entry[];
  /** To be written, and given to the state machine, before anything else in here is applied. */
  readonly snapshot: Snapshot | null;
  /** To be given to the state machine. Others have them on disk already, so this needs no waiting. */
  readonly committedEntries: readonly Entry[];
  /** May be sent at once. With asynchronous storage it holds the work for the disk and the state machine, too. */
  readonly messages: readonly Message[];
  /** To be sent when hard state, entries and snapshot are synced. Empty with asynchronous storage: there they are responses. */
  readonly messagesAfterAppend: readonly Message[];
  /** Hard state and entries must be synced, not only written. A commit index alone may be lost. */
  readonly mustSync: boolean;
}

/** What others may want to know at once and nobody needs after a restart. */
export interface SoftState {
  readonly leader: NodeId;
  readonly role: RoleName;
}

/** What the last Ready contained, to find out what is new since then, and the node's messages to itself. */
export interface Handover {
  softState: SoftState;
  hardState: HardState;
  /** Own acknowledgements that count when the Ready is done (synchronous storage). */
  stepsOnAdvance: Message[];
}

export function makeHandover(raft: Raft): Handover {
  return { softState: softStateOf(raft), hardState: hardStateOf(raft), stepsOnAdvance: [] };
}

// --- is there anything to do?

export function hasReady(raft: Raft, handover: Handover): boolean {
  const { raftLog } = raft;
  return (
    raft.messages.length > 0 ||
    raft.messagesAfterAppend.length > 0 ||
    hasEntriesToWrite(raftLog.unstable) ||
    hasEntriesToApply(raftLog, mayApplyUnstable(raft)) ||
    isSoftStateNew(raft, handover) ||
    (isHardStateNew(raft, handover) && !isEmptyHardState(hardStateOf(raft))) ||
    snapshotToWrite(raftLog.unstable) !== null ||
    raft.readStates.length > 0
  );
}

function softStateOf(raft: Raft): SoftState {
  return { leader: leaderOf(raft), role: raft.role.kind };
}

function isSoftStateNew(raft: Raft, handover: Handover): boolean {
  return handover.softState.leader !== leaderOf(raft) || handover.softState.role !== raft.role.kind;
}

function isHardStateNew(raft: Raft, { hardState }: Handover): boolean {
  return (
    hardState.term !== raft.term ||
    hardState.vote !== raft.vote ||
    hardState.commit !== raft.raftLog.committed
  );
}

/** Committed entries may be applied before they are on the own disk, unless disk and state machine work independently. */
function mayApplyUnstable(raft: Raft): boolean {
  return !raft.settings.asyncStorageWrites;
}

// --- handing over

const noMessages: readonly Message[] = [];
const noReadStates: readonly ReadState[] = [];

/** Hands everything over and notes that it did. */
export function takeReady(raft: Raft, handover: Handover): Ready {
  const { raftLog } = raft;
  const previous = handover.hardState;
  const hardState = isHardStateNew(raft, handover) ? hardStateOf(raft) : null;
  const entries = entriesToWrite(raftLog.unstable);
  const snapshot = snapshotToWrite(raftLog.unstable);
  const committedEntries = entriesToApply(raftLog, mayApplyUnstable(raft));
  let messagesAfterAppend = noMessages;
  if (raft.settings.asyncStorageWrites) {
    const work = appendWork(raft, hardState, entries, snapshot, raft.messagesAfterAppend);
    if (work !== null) raft.messages.push(work);
    if (committedEntries.length > 0) raft.messages.push(applyWork(raft, committedEntries));
  } else {
    messagesAfterAppend = splitOwn(raft, handover);
    noteSteps(raft, handover, snapshot, committedEntries);
  }
  const ready: Ready = {
    softState: isSoftStateNew(raft, handover) ? softStateOf(raft) : null,
    hardState,
    readStates: raft.readStates.length > 0 ? raft.readStates : noReadStates,
    entries,
    snapshot,
    committedEntries,
    messages: raft.messages.length > 0 ? raft.messages : noMessages,
    messagesAfterAppend,
    mustSync: entries.length > 0 || raft.term !== previous.term || raft.vote !== previous.vote,
  };
  accept(raft, handover, ready);
  return ready;
}

function accept(raft: Raft, handover: Handover, ready: Ready): void {
  if (ready.softState !== null) handover.softState = ready.softState;
  if (ready.hardState !== null) handover.hardState = ready.hardState;
  // The arrays belong to the Ready now; empty ones were not handed over.
  if (raft.readStates.length > 0) raft.readStates = [];
  if (raft.messages.length > 0) raft.messages = [];
  if (raft.messagesAfterAppend.length > 0) raft.messagesAfterAppend = [];
  markInProgress(raft.raftLog.unstable);
  const last = ready.committedEntries.at(-1);
  if (last === undefined) return;
  const upTo = raft.settings.bugs.has('page-counts-as-all') ? raft.raftLog.committed : last.index;
  acceptApplying(raft.raftLog, upTo, entriesBytes(ready.committedEntries), mayApplyUnstable(raft));
}

// --- synchronous storage: the answers are stepped at `advance`

/**
 * Splits what waits for the disk: messages to others are returned, those to the node itself are stepped at
 * `advance`.
 */
function splitOwn(raft: Raft, handover: Handover): readonly Message[] {
  let others: Message[] | null = null;
  for (const message of raft.messagesAfterAppend) {
    if (message.to === raft.id) handover.stepsOnAdvance.push(message);
    else (others ??= []).push(message);
  }
  return others ?? noMessages;
}

function noteSteps(
  raft: Raft,
  handover: Handover,
  snapshot: Snapshot | null,
  committedEntries: readonly Entry[],
): void {
  const stored = storedResponse(raft, snapshot);
  if (stored !== null) handover.stepsOnAdvance.push(stored);
  if (committedEntries.length > 0) {
    handover.stepsOnAdvance.push(makeStorageApplyResp(raft.id, committedEntries));
  }
}

// --- asynchronous storage: the work goes out as messages

/** What to write, and which messages may leave when it is on disk; null if there is neither. */
function appendWork(
  raft: Raft,
  hardState: HardState | null,
  entries: readonly Entry[],
  snapshot: Snapshot | null,
  promises: readonly Message[],
): Message | null {
  if (entries.length === 0 && hardState === null && snapshot === null && promises.length === 0) return null;
  // The node's own acknowledgements come first: once the entries count as stable they have left memory.
  const stored = storedResponse(raft, snapshot);
  // A copy: the node goes on collecting promises in its own array.
  const responses = stored === null ? [...promises] : [...promises, stored];
  return makeStorageAppend(raft.id, hardState ?? emptyHardState, entries, snapshot, responses);
}

function applyWork(raft: Raft, entries: readonly Entry[]): Message {
  return makeStorageApply(raft.id, entries, [makeStorageApplyResp(raft.id, entries)]);
}

/**
 * The disk's answer: everything up to the present end of the log is stable. It names the term in which the write began and is
 * void in any later one, because an equal entry may be on its way again:
 *
 *     term 2    (index 5, term 1) goes to the disk       write A
 *     term 3    its leader replaces it                   write B
 *     term 4    its leader has the old one, puts it back write C
 *
 * Now the answer to A arrives. Entry 5 in memory is the very entry that A wrote, but the disk may hold B's: only C's answer
 * counts.
 */
function storedResponse(raft: Raft, snapshot: Snapshot | null): Message | null {
  const { raftLog } = raft;
  if (raftLog.unstable.entries.length > 0) {
    return makeStorageAppendResp(raft.id, raft.term, lastTerm(raftLog), lastIndex(raftLog), snapshot);
  }
  return snapshot === null ? null : makeStorageAppendResp(raft.id, raft.term, 0, 0, snapshot);
}

// --- the disk reports back

export function handleStored(raft: Raft, message: StorageAppendRespMessage): void {
  if (message.index !== 0) {
    markStable(raft.raftLog.unstable, message.logTerm, message.index, raft.settings.log);
  }
  if (message.snapshot !== null) snapshotApplied(raft, message.snapshot);
}

/**
 * The disk's answer from an earlier term. Its entries may have been replaced and written back meanwhile, so they don't count as
 * stable. A snapshot holds only what is committed: it counts in any term.
 */
export function handleStoredInEarlierTerm(raft: Raft, message: StorageAppendRespMessage): void {
  if (message.index !== 0 && isLogged(raft, 'info')) {
    const what = `ignored entry appends from a ${messageTypeName(message.type)} message with lower term`;
    logLine(raft, 'info', `[term: ${raft.term}] ${what} [term: ${message.term}]`);
  }
  if (message.snapshot !== null) snapshotApplied(raft, message.snapshot);
}

/** A received snapshot is on disk and in the state machine. */
function snapshotApplied(raft: Raft, snapshot: Snapshot): void {
  const { index } = snapshot.metadata;
  markSnapshotStable(raft.raftLog.unstable, index);
  appliedTo(raft, index, 0);
}

// --- the state machine reports back

/** Entries were applied: they are no longer uncommitted, and a joint configuration may be left now. */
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
  // A transfer in progress drops it; it is proposed again with each applied entry until it passes.
  const error = proposeAsLeader(raft, leader, leaveEntries);
  const level = error === null ? 'info' : 'debug';
  if (!isLogged(raft, level)) return;
  const what = `automatic transition out of joint configuration ${describeConfiguration(raft.config)}`;
  const line = error === null ? `initiating ${what}` : `not initiating ${what}: ${error.message}`;
  raft.settings.log.line(level, line);
}

// --- a new configuration

/**
 * A committed conf change takes effect. Every member applies the same one, so a change that is not allowed is a bug of whoever
 * admitted it to the log.
 */
export function applyConfChange(raft: Raft, change: ConfChange | ConfChangeV2): ConfState {
  const result = changeMembership(raft, asV2(change));
  if (typeof result === 'string') return fail(`conf change can't be applied: ${result}`);
  return switchMembership(raft, result);
}

function changeMembership(raft: Raft, change: ConfChangeV2): ChangeResult {
  const current = membershipOf(raft);
  const limits = progressLimits(raft);
  // An empty change with a transition of its own enters a joint configuration all the same (etcd: ConfChangeV2.LeaveJoint), while
  // for a proposal's admission every empty change counts as a way out.
  if (leavesJoint(change) && change.transition === ConfChangeTransition.auto) {
    return leaveJoint(current, limits);
  }
  const entry = jointEntry(change);
  if (entry === 'simple') return changeSimply(current, limits, change.changes);
  return enterJoint(current, limits, entry === 'autoLeave', change.changes);
}

/** Makes a membership the node's own, and as a leader draws the consequences. */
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
    // A leader that is no voter may go on until others take over (Raft thesis, 4.2.2), or step down at once.
    if (raft.settings.stepDownOnRemoval) becomeFollower(raft, raft.term, noNode);
    return state;
  }
  if (state.voters.length === 0) return state;
  // Fewer voters may mean that more is committed.
  if (raft.settings.bugs.has('removal-commits-nothing') || !commitAndBroadcast(raft, leader)) {
    // New members need not wait for the next proposal or heartbeat.
    for (const progress of raft.progress.values()) {
      if (progress.id !== raft.id) maybeSendAppend(raft, progress, false);
    }
  }
  // Nobody can take over who does not vote any more: proposals are accepted again.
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

/** Replaces log and configuration by the snapshot; false if the log has it all or the snapshot is not for this node. */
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

/** What became of a received snapshot; with `withLast` the line shows the log's end, too. */
function logSnapshot(raft: Raft, metadata: SnapshotMetadata, verb: string, withLast: boolean): void {
  if (!isLogged(raft, 'info')) return;
  const log = raft.raftLog;
  const last = withLast ? `, lastindex: ${lastIndex(log)}, lastterm: ${lastTerm(log)}` : '';
  const what = `${verb} [index: ${metadata.index}, term: ${metadata.term}]`;
  logLine(raft, 'info', `[commit: ${log.committed}${last}] ${what}`);
}
