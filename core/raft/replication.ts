/**
 * Log replication, from proposal to commit.
 *
 *     leader     appends the entry and sends it to all peers (`proposeAsLeader`, `sendAppend`)
 *     follower   appends it if the logs match, persists it and acknowledges (`handleAppend`)
 *     leader     updates the match index and commits what a majority has (`handleAppendResponse`)
 *     follower   learns the commit index from the next append or heartbeat, and applies
 *
 * An append carries the index and term of the preceding entry. A follower that has that entry also has all
 * earlier ones (Log Matching, Raft paper 5.3). Otherwise it rejects the append, and `handleRejection`
 * searches for the last matching entry. The leader acknowledges its own entries with a self-addressed message
 * once they are durable.
 */
import { assert } from '../base/assert.ts';
import { type NodeId, noNode } from '../base/ids.ts';
import { type Entry, EntryType, isEmptySnapshot, makeEntry, payloadBytes, voidedData } from './entry.ts';
import {
  appendToLog,
  commitTo,
  entriesFrom,
  findConflictByTerm,
  firstIndex,
  isEntries,
  lastIndex,
  matchesTerm,
  maybeAppend,
  noEntries,
  RaftError,
  snapshotTemporarilyUnavailableError,
  termAt,
  termOrZero,
} from './log.ts';
import {
  asV2,
  type ConfChangeV2,
  describeConfChange,
  describeConfiguration,
  isJoint,
  leavesJoint,
} from './membership.ts';
import {
  type AppMessage,
  type AppRespMessage,
  type HeartbeatRespMessage,
  makeApp,
  makeAppReject,
  makeAppResp,
  makePlain,
  makeSnap,
  MessageType,
} from './message.ts';
import {
  acknowledge,
  becomeProbe,
  becomeReplicate,
  becomeSnapshot,
  canBumpCommit,
  describeProgress,
  freeUpTo,
  isFull,
  isPaused,
  type Progress,
  maybeDecreaseNext,
  sentEntries,
} from './progress.ts';
import { jointCommittedIndex } from './quorum.ts';
import {
  hasCommittedInTerm,
  hex,
  isLogged,
  type Leader,
  logLine,
  proposalDroppedError,
  type Raft,
  send,
  sendAfterAppend,
} from './raft.ts';
import { acknowledgeRead, releaseEarlyReads } from './read_index.ts';
import { confChangeOf } from './wire.ts';

// --- proposals

/**
 * Appends and broadcasts the proposed entries. Returns proposalDroppedError if the leader cannot accept them.
 */
export function proposeAsLeader(raft: Raft, leader: Leader, proposed: readonly Entry[]): RaftError | null {
  // A leader that was removed from the configuration still sends heartbeats, but accepts no proposals.
  if (!raft.progress.has(raft.id)) return proposalDroppedError;
  if (leader.transferee !== noNode) {
    const what = `transfer leadership to ${hex(leader.transferee)} is in progress; dropping proposal`;
    logLine(raft, 'debug', `[term ${raft.term}] ${what}`);
    return proposalDroppedError;
  }
  if (!appendAsLeader(raft, leader, admitConfChanges(raft, leader, proposed))) return proposalDroppedError;
  broadcastAppend(raft);
  return null;
}

/**
 * Assigns term and index to the entries and appends them. Returns false if that would exceed the uncommitted
 * size limit. The leader counts toward the quorum only once the entries are durable on its own disk.
 */
export function appendAsLeader(raft: Raft, leader: Leader, proposed: readonly Entry[]): boolean {
  const bytes = payloadBytes(proposed);
  // Apply the size limit only if other entries are pending, or an oversized entry could never commit. Empty
  // entries are always accepted.
  if (leader.uncommittedBytes > 0 && bytes > 0) {
    if (leader.uncommittedBytes + bytes > raft.settings.uncommittedBytesMax) {
      const what = 'would exceed uncommitted entry size limit; dropping proposal';
      logLine(raft, 'warning', `appending new entries to log ${what}`);
      return false;
    }
  }
  leader.uncommittedBytes += bytes;
  let index = lastIndex(raft.raftLog);
  const entries = proposed.map((entry) => makeEntry(raft.term, ++index, entry.type, entry.data));
  appendToLog(raft.raftLog, entries);
  if (raft.settings.bugs.has('self-counted-at-append')) countSelf(raft, index);
  sendAfterAppend(raft, makeAppResp(raft.id, raft.id, raft.term, index));
  return true;
}

/** Injected bug: counts the leader toward the quorum before its entries are durable. */
function countSelf(raft: Raft, index: number): void {
  const own = raft.progress.get(raft.id);
  if (own !== undefined && acknowledge(own, index)) maybeCommit(raft);
}

/** Replaces conf changes that are not allowed right now with empty entries, which commit without effect. */
function admitConfChanges(raft: Raft, leader: Leader, proposed: readonly Entry[]): readonly Entry[] {
  if (proposed.every((entry) => entry.type === EntryType.normal)) return proposed;
  const last = lastIndex(raft.raftLog);
  return proposed.map((entry, position) => {
    if (entry.type === EntryType.normal) return entry;
    const change = asV2(confChangeOf(entry, raft.settings.ids));
    const reason = confChangeRejectionReason(raft, leader, leavesJoint(change));
    if (reason !== null && !raft.settings.disableConfChangeValidation) {
      logIgnoredConfChange(raft, change, reason);
      return makeEntry(0, 0, EntryType.normal, voidedData);
    }
    leader.pendingConfIndex = last + position + 1;
    return entry;
  });
}

/**
 * Returns why a conf change is not allowed now, or null. Only one change may be pending, because two could
 * create majorities that do not overlap.
 */
function confChangeRejectionReason(raft: Raft, leader: Leader, wantsToLeave: boolean): string | null {
  const { applied } = raft.raftLog;
  const { bugs } = raft.settings;
  if (leader.pendingConfIndex > applied && !bugs.has('two-pending-conf-changes')) {
    return `possible unapplied conf change at index ${leader.pendingConfIndex} (applied to ${applied})`;
  }
  if (isJoint(raft.config)) return wantsToLeave ? null : 'must transition out of joint config first';
  return wantsToLeave ? 'not in joint state; refusing empty conf change' : null;
}

// --- leader: sending appends

/**
 * Sends a follower its next entries. If there are none, sends an empty append, which carries the commit index
 * and checks that the logs match.
 */
export function sendAppend(raft: Raft, progress: Progress): void {
  maybeSendAppend(raft, progress, true);
}

/**
 * Sends the next append or a snapshot. Returns false if nothing was sent, such as when the follower is
 * paused, or there are no new entries and `evenEmpty` is false.
 */
export function maybeSendAppend(raft: Raft, progress: Progress, evenEmpty: boolean): boolean {
  if (isPaused(progress)) return false;
  const { raftLog } = raft;
  const prevIndex = progress.next - 1;
  const prevTerm = termAt(raftLog, prevIndex);
  if (typeof prevTerm !== 'number') return sendSnapshot(raft, progress);
  // If the inflight window is full, send only an empty append. The follower responds to it even if all
  // inflight appends were lost, which unblocks replication.
  const isThrottled = progress.state === 'replicate' && isFull(progress.inflights);
  const entries = isThrottled
    ? noEntries
    : entriesFrom(raftLog, progress.next, raft.settings.messageBytesMax);
  if (!isEntries(entries)) return evenEmpty && sendSnapshot(raft, progress);
  if (entries.length === 0 && !evenEmpty) return false;
  send(raft, makeApp(progress.id, raft.id, raft.term, prevTerm, prevIndex, entries, raftLog.committed));
  sentEntries(progress, entries.length, payloadBytes(entries));
  if (progress.inflights.count > raft.inflightsPeak) raft.inflightsPeak = progress.inflights.count;
  progress.sentCommit = raftLog.committed;
  return true;
}

/** Sends an append to every peer, in id order. */
export function broadcastAppend(raft: Raft): void {
  for (const progress of raft.progress.values()) {
    if (progress.id !== raft.id) sendAppend(raft, progress);
  }
}

/**
 * Sends the newest snapshot to a follower whose next entry is compacted. Returns false if the follower has
 * not been active recently or the snapshot is not available yet.
 */
function sendSnapshot(raft: Raft, progress: Progress): boolean {
  if (!progress.recentActive) {
    if (isLogged(raft, 'debug')) {
      const text = `ignore sending snapshot to ${hex(progress.id)} since it is not recently active`;
      raft.settings.log.line('debug', text);
    }
    return false;
  }
  const snapshot = raft.raftLog.unstable.snapshot ?? raft.raftLog.storage.snapshot();
  if (snapshot instanceof RaftError) {
    assert(snapshot === snapshotTemporarilyUnavailableError, `snapshot: ${snapshot.message}`);
    const what = `failed to send snapshot to ${hex(progress.id)} because snapshot is temporarily unavailable`;
    logLine(raft, 'debug', what);
    return false;
  }
  assert(!isEmptySnapshot(snapshot), 'need non-empty snapshot');
  const { index, term } = snapshot.metadata;
  if (isLogged(raft, 'debug')) {
    const log = `[firstindex: ${firstIndex(raft.raftLog)}, commit: ${raft.raftLog.committed}]`;
    logProgress(raft, `${log} sent snapshot[index: ${index}, term: ${term}] to`, progress);
  }
  becomeSnapshot(progress, index);
  logProgress(raft, 'paused sending replication messages to', progress);
  send(raft, makeSnap(progress.id, raft.id, raft.term, snapshot));
  return true;
}

// --- follower: handling appends

export function handleAppend(raft: Raft, message: AppMessage): void {
  const { from, index, logTerm, entries, commit } = message;
  const log = raft.raftLog;
  if (index < log.committed) {
    // A stale append. The log already matches the leader's up to the commit index.
    sendAfterAppend(raft, makeAppResp(from, raft.id, raft.term, log.committed));
    return;
  }
  const matched = maybeAppend(log, logTerm, index, entries, commit);
  if (matched >= 0) {
    sendAfterAppend(raft, makeAppResp(from, raft.id, raft.term, matched));
    return;
  }
  if (isLogged(raft, 'debug')) {
    const ours = `[logterm: ${termOrZero(log, index)}, index: ${index}]`;
    const theirs = `[logterm: ${logTerm}, index: ${index}] from ${hex(from)}`;
    logLine(raft, 'debug', `${ours} rejected MsgApp ${theirs}`);
  }
  // Tell the leader the last entry of this log that could match its own. Later entries up to `index` cannot
  // match, because their terms are higher than `logTerm`. See `handleRejection`.
  const hint = findConflictByTerm(log, Math.min(index, lastIndex(log)), logTerm);
  sendAfterAppend(raft, makeAppReject(from, raft.id, raft.term, index, hint.index, hint.term));
}

// --- leader: handling responses

export function handleAppendResponse(
  raft: Raft,
  leader: Leader,
  progress: Progress,
  message: AppRespMessage,
): void {
  progress.recentActive = true;
  if (message.reject) handleRejection(raft, progress, message);
  else handleAcknowledgement(raft, leader, progress, message.index);
}

/**
 * Searches for the last entry on which the logs match. Stepping back one entry at a time would take a round
 * trip per entry. Terms never decrease along a log, so both sides can skip entries that cannot match, which
 * takes at most one round trip per term (Raft paper, end of 5.3; the hint's term is etcd's addition). The
 * tables show each entry's term.
 *
 * The follower's terms are lower, so the leader skips:
 *
 *     index      1  2  3  4  5  6  7
 *     leader     1  1  4  4  5  5  6
 *     follower   1  1  2  2  3
 *
 *     leader     sends entry 7 with previous (index 6, term 5)
 *     follower   has no entry 6, and hints its last entry: (index 5, term 3)
 *     leader     skips its entries with terms above 3, and sends 3 to 7 with previous (index 2, term 1)
 *     follower   matches, and replaces its entries 3 to 5
 *
 * The follower's terms are higher, so the follower skips:
 *
 *     index      1  2  3  4  5  6  7
 *     leader     1  1  1  1  1  6
 *     follower   1  1  2  2  3  3  3
 *
 *     leader     sends entry 6 with previous (index 5, term 1)
 *     follower   has a different entry 5, and hints its last entry with term <= 1: index 2
 *     leader     sends 3 to 6 with previous (index 2, term 1)
 */
function handleRejection(raft: Raft, progress: Progress, message: AppRespMessage): void {
  const { rejectHint, logTerm, index } = message;
  if (isLogged(raft, 'debug')) {
    const hint = `hint: (index ${rejectHint}, term ${logTerm})`;
    const what = `received MsgAppResp(rejected, ${hint}) from ${hex(message.from)} for index ${index}`;
    logLine(raft, 'debug', what);
  }
  const hint = logTerm > 0 ? findConflictByTerm(raft.raftLog, rejectHint, logTerm).index : rejectHint;
  if (!maybeDecreaseNext(progress, index, hint)) return;
  if (isLogged(raft, 'debug')) {
    const { id } = progress;
    logLine(raft, 'debug', `decreased progress of ${hex(id)} to [${describeProgress(progress)}]`);
  }
  if (progress.state === 'replicate') becomeProbe(progress);
  sendAppend(raft, progress);
}

function handleAcknowledgement(raft: Raft, leader: Leader, progress: Progress, index: number): void {
  // In state 'probe', even an acknowledgement of the known match index lets replication resume.
  const advanced = acknowledge(progress, index);
  if (!advanced && !(progress.match === index && progress.state === 'probe')) return;
  advanceState(raft, progress, index);
  const isOther = progress.id !== raft.id;
  if (!commitAndBroadcast(raft, leader) && isOther && canBumpCommit(progress, raft.raftLog.committed)) {
    // The follower may lack the latest commit index. Send it now instead of with the next heartbeat.
    sendAppend(raft, progress);
  }
  // The acknowledgement may have made room in the inflight window, so send as many appends as now fit.
  if (isOther) while (maybeSendAppend(raft, progress, false));
  if (progress.id === leader.transferee && progress.match === lastIndex(raft.raftLog)) {
    logLine(raft, 'info', `sent MsgTimeoutNow to ${hex(progress.id)} after received MsgAppResp`);
    sendTimeoutNow(raft, progress.id);
  }
}

/** Tells an up-to-date node to campaign immediately, without waiting for its election timeout. */
export function sendTimeoutNow(raft: Raft, to: NodeId): void {
  send(raft, makePlain(MessageType.timeoutNow, to, raft.id, raft.term));
}

function advanceState(raft: Raft, progress: Progress, index: number): void {
  if (progress.state === 'replicate') {
    freeUpTo(progress.inflights, index);
  } else if (progress.state === 'probe') {
    becomeReplicate(progress);
  } else if (leavesSnapshot(raft, progress)) {
    logProgress(raft, 'recovered from needing snapshot, resumed sending replication messages to', progress);
    becomeProbe(progress);
    becomeReplicate(progress);
  }
}

/**
 * Whether a follower in state 'snapshot' can go back to receiving appends, because the leader's log still has
 * the entry after its `match`. It does not matter which snapshot got the follower there.
 */
function leavesSnapshot({ raftLog, settings }: Raft, progress: Progress): boolean {
  if (settings.bugs.has('snapshot-left-by-ack-only')) return progress.match >= progress.pendingSnapshot;
  return progress.match + 1 >= firstIndex(raftLog);
}

/**
 * Handles a heartbeat response: resumes replication to the follower and sends it an append if needed,
 * possibly an empty one. This recovers from the loss of all inflight appends, and lets an up-to-date follower
 * leave state 'probe'.
 */
export function handleHeartbeatResponse(
  raft: Raft,
  leader: Leader,
  progress: Progress,
  message: HeartbeatRespMessage,
): void {
  progress.recentActive = true;
  progress.flowPaused = false;
  if (progress.match < lastIndex(raft.raftLog) || progress.state === 'probe') sendAppend(raft, progress);
  if (message.context.length > 0) acknowledgeRead(raft, leader, message.from, message.context);
}

/** Handles a delivery failure. Pipelined appends were probably lost, so the leader falls back to probing. */
export function handleUnreachable(raft: Raft, progress: Progress): void {
  if (progress.state === 'replicate') becomeProbe(progress);
  if (!isLogged(raft, 'debug')) return;
  const what = `failed to send message to ${hex(progress.id)} because it is unreachable`;
  logLine(raft, 'debug', `${what} [${describeProgress(progress)}]`);
}

/**
 * Handles the outcome of a snapshot transfer. Whether it succeeded or failed, the leader sends the next
 * append only after the follower has responded.
 */
export function handleSnapshotStatus(raft: Raft, progress: Progress, failed: boolean): void {
  if (progress.state !== 'snapshot') return;
  if (!failed && raft.settings.bugs.has('snapshot-left-by-ack-only')) return;
  // A failed snapshot was never applied, so probe from `match` instead of from the snapshot's index.
  if (failed) progress.pendingSnapshot = 0;
  becomeProbe(progress);
  const outcome = failed ? 'failed' : 'succeeded';
  logProgress(raft, `snapshot ${outcome}, resumed sending replication messages to`, progress);
  progress.flowPaused = true;
}

// --- Advancing the commit index

/**
 * Commits the highest index stored on a quorum, if that entry is from the current term. Returns true if the
 * commit index advanced.
 *
 * An entry from an earlier term can be on a majority and still be overwritten (Raft paper, 5.4.2 and figure
 * 8). Here n1 led term 2, n5 led term 3, and n1 now leads term 4:
 *
 *     index   1  2  3
 *     n1      1  2  4
 *     n2      1  2
 *     n3      1  2         <- n1 has just sent entry 2 here: it is on three of five
 *     n4      1
 *     n5      1  3
 *
 * If n1 crashes now, n5 can win term 5 with the votes of n2, n3 and n4, whose last terms are lower, and
 * overwrite entry 2 everywhere. So entry 2 is not committed. Once entry 3 is on a majority, n5 can no longer
 * win, and n1 commits entries 2 and 3 together.
 */
function maybeCommit(raft: Raft): boolean {
  const index = jointCommittedIndex(raft.config, raft.progress);
  const mayCommit =
    raft.settings.bugs.has('commit-earlier-term') || matchesTerm(raft.raftLog, raft.term, index);
  if (index <= raft.raftLog.committed || !mayCommit) return false;
  commitTo(raft.raftLog, index);
  return true;
}

/** Advances the commit index and broadcasts it. Returns false if it did not advance. */
export function commitAndBroadcast(raft: Raft, leader: Leader): boolean {
  if (!maybeCommit(raft)) return false;
  if (leader.earlyReads.length > 0 && hasCommittedInTerm(raft)) releaseEarlyReads(raft, leader);
  broadcastAppend(raft);
  return true;
}

// --- logging

/** Logs a debug line that ends with a follower's progress. */
function logProgress(raft: Raft, what: string, progress: Progress): void {
  if (!isLogged(raft, 'debug')) return;
  logLine(raft, 'debug', `${what} ${hex(progress.id)} [${describeProgress(progress)}]`);
}

function logIgnoredConfChange(raft: Raft, change: ConfChangeV2, reason: string): void {
  if (!isLogged(raft, 'info')) return;
  const config = describeConfiguration(raft.config);
  logLine(raft, 'info', `ignoring conf change ${describeConfChange(change)} at config ${config}: ${reason}`);
}
