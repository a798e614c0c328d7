/**
 * How an entry gets from a proposal to its commit.
 *
 *     leader     appends it to its log and sends it to everybody (`proposeAsLeader`, `sendAppend`)
 *     follower   takes it if its log agrees up to there, writes it, and says how far it agrees (`handleAppend`)
 *     leader     notes how far each log agrees, and commits what a majority has (`handleAppendResponse`, `maybeCommit`)
 *     everybody  hears of the commit index with the next append or heartbeat, and applies up to it
 *
 * An append names the entry before its first one by index and term. A follower that has this very entry has all before it, too
 * (log matching, Raft paper 5.3); any other refuses, and the two look for the last entry on which they agree: `handleRejection`.
 * The leader's own disk is one more member: the leader acknowledges its entries to itself by message when they are written.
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
  retreat,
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

// --- proposals: entries enter the log only through a leader, which refuses what it can't promise

/** Appends what was proposed and sends it out; proposalDroppedError if the node can't bring it to a commit. */
export function proposeAsLeader(raft: Raft, leader: Leader, proposed: readonly Entry[]): RaftError | null {
  // A leader that was removed from the configuration still sends heartbeats, but takes nothing new.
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
 * Numbers the entries and appends them; false if too much is uncommitted. The node acknowledges them to itself by message once
 * they are on disk, so that it counts in the quorum like anybody else.
 */
export function appendAsLeader(raft: Raft, leader: Leader, proposed: readonly Entry[]): boolean {
  const bytes = payloadBytes(proposed);
  // The first proposal always fits, and so does an empty entry, or a single large one could never be made.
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

/** As if the entries were on this node's disk already. */
function countSelf(raft: Raft, index: number): void {
  const own = raft.progress.get(raft.id);
  if (own !== undefined && acknowledge(own, index)) maybeCommit(raft);
}

/** Conf changes that can't be made now become empty entries: whoever proposed them sees them pass without effect. */
function admitConfChanges(raft: Raft, leader: Leader, proposed: readonly Entry[]): readonly Entry[] {
  if (proposed.every((entry) => entry.type === EntryType.normal)) return proposed;
  const last = lastIndex(raft.raftLog);
  return proposed.map((entry, position) => {
    if (entry.type === EntryType.normal) return entry;
    const change = asV2(confChangeOf(entry, raft.settings.ids));
    const reason = whyNotNow(raft, leader, leavesJoint(change));
    if (reason !== null && !raft.settings.disableConfChangeValidation) {
      logIgnoredConfChange(raft, change, reason);
      return makeEntry(0, 0, EntryType.normal, voidedData);
    }
    leader.pendingConfIndex = last + position + 1;
    return entry;
  });
}

/** One change at a time: two that are both unapplied could make majorities that don't overlap. */
function whyNotNow(raft: Raft, leader: Leader, wantsToLeave: boolean): string | null {
  const { applied } = raft.raftLog;
  const { bugs } = raft.settings;
  if (leader.pendingConfIndex > applied && !bugs.has('two-pending-conf-changes')) {
    return `possible unapplied conf change at index ${leader.pendingConfIndex} (applied to ${applied})`;
  }
  if (isJoint(raft.config)) return wantsToLeave ? null : 'must transition out of joint config first';
  return wantsToLeave ? 'not in joint state; refusing empty conf change' : null;
}

// --- the leader sends

/** Sends the next entries, and an empty append if there are none: it carries the commit index and probes. */
export function sendAppend(raft: Raft, progress: Progress): void {
  maybeSendAppend(raft, progress, true);
}

/** False if nothing was sent: the follower is paused, or there is nothing new and `evenEmpty` is off. */
export function maybeSendAppend(raft: Raft, progress: Progress, evenEmpty: boolean): boolean {
  if (isPaused(progress)) return false;
  const { raftLog } = raft;
  const prevIndex = progress.next - 1;
  const prevTerm = termAt(raftLog, prevIndex);
  if (typeof prevTerm !== 'number') return sendSnapshot(raft, progress);
  // With a full window only an empty append gets through: it makes the follower answer if all others were lost.
  const isThrottled = progress.state === 'replicate' && isFull(progress.inflights);
  const entries = isThrottled
    ? noEntries
    : entriesFrom(raftLog, progress.next, raft.settings.messageBytesMax);
  if (!isEntries(entries)) return evenEmpty && sendSnapshot(raft, progress);
  if (entries.length === 0 && !evenEmpty) return false;
  send(raft, makeApp(progress.id, raft.id, raft.term, prevTerm, prevIndex, entries, raftLog.committed));
  sentEntries(progress, entries.length, payloadBytes(entries));
  if (progress.inflights.count > raft.inflightsMost) raft.inflightsMost = progress.inflights.count;
  progress.sentCommit = raftLog.committed;
  return true;
}

/** Appends to everybody else, in the order of ids. */
export function broadcastAppend(raft: Raft): void {
  for (const progress of raft.progress.values()) {
    if (progress.id !== raft.id) sendAppend(raft, progress);
  }
}

/** Sends the newest snapshot to a follower whose next entry is compacted. False if it can't be sent now. */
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

// --- the follower takes or refuses

export function handleAppend(raft: Raft, message: AppMessage): void {
  const { from, index, logTerm, entries, commit } = message;
  const log = raft.raftLog;
  if (index < log.committed) {
    // An old append: everything up to the commit index matches any leader's log.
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
  // No entry after the hint can match: there the own terms are higher than the leader's. See `handleRejection`.
  const hint = findConflictByTerm(log, Math.min(index, lastIndex(log)), logTerm);
  sendAfterAppend(raft, makeAppReject(from, raft.id, raft.term, index, hint.index, hint.term));
}

// --- the leader learns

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
 * Looks for the last entry on which the logs agree. Going back one by one would take a round trip per entry; instead both sides
 * skip what can't agree, because terms never fall along a log. So it takes one round trip per term at most (Raft paper, end of
 * 5.3; the hint with its term is etcd's). The tables show the term of each entry.
 *
 * The follower's log is old, and the leader skips:
 *
 *     index      1  2  3  4  5  6  7
 *     leader     1  1  4  4  5  5  6
 *     follower   1  1  2  2  3
 *
 *     leader     sends 7, which follows entry 6 of term 5
 *     follower   has no entry 6. Its last one is 5, of term 3: that is its hint
 *     leader     has terms above 3 from entry 3 on, so they can't agree there: sends 3 and on, which follow entry 2 of term 1
 *     follower   has that one: drops its 3 to 5 and takes what came
 *
 * The follower's log is newer than what it is offered, and the follower skips:
 *
 *     index      1  2  3  4  5  6  7
 *     leader     1  1  1  1  1  6
 *     follower   1  1  2  2  3  3  3
 *
 *     leader     sends 6, which follows entry 5 of term 1
 *     follower   has another entry 5. Its last one of a term up to 1 is 2: that is its hint
 *     leader     sends 3 and on, which follow entry 2 of term 1
 */
function handleRejection(raft: Raft, progress: Progress, message: AppRespMessage): void {
  const { rejectHint, logTerm, index } = message;
  if (isLogged(raft, 'debug')) {
    const hint = `hint: (index ${rejectHint}, term ${logTerm})`;
    const what = `received MsgAppResp(rejected, ${hint}) from ${hex(message.from)} for index ${index}`;
    logLine(raft, 'debug', what);
  }
  const hint = logTerm > 0 ? findConflictByTerm(raft.raftLog, rejectHint, logTerm).index : rejectHint;
  if (!retreat(progress, index, hint)) return;
  if (isLogged(raft, 'debug')) {
    const { id } = progress;
    logLine(raft, 'debug', `decreased progress of ${hex(id)} to [${describeProgress(progress)}]`);
  }
  if (progress.state === 'replicate') becomeProbe(progress);
  sendAppend(raft, progress);
}

function handleAcknowledgement(raft: Raft, leader: Leader, progress: Progress, index: number): void {
  // A probe that is answered with what was known already still shows that the follower listens.
  const isNews = acknowledge(progress, index);
  if (!isNews && !(progress.match === index && progress.state === 'probe')) return;
  advanceState(raft, progress, index);
  const isOther = progress.id !== raft.id;
  if (!commitAndBroadcast(raft, leader) && isOther && canBumpCommit(progress, raft.raftLog.committed)) {
    // It may lack the latest commit index. The next heartbeat would bring it, but later.
    sendAppend(raft, progress);
  }
  // The acknowledgement may have made room for several messages of limited size.
  if (isOther) while (maybeSendAppend(raft, progress, false));
  if (progress.id === leader.transferee && progress.match === lastIndex(raft.raftLog)) {
    logLine(raft, 'info', `sent MsgTimeoutNow to ${hex(progress.id)} after received MsgAppResp`);
    sendTimeoutNow(raft, progress.id);
  }
}

/** Lets a node that has the whole log campaign at once, without waiting for its timeout. */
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

/** Whatever snapshot the follower got, from wherever: does the log continue from there? */
function leavesSnapshot({ raftLog, settings }: Raft, progress: Progress): boolean {
  if (settings.bugs.has('snapshot-left-by-ack-only')) return progress.match >= progress.pendingSnapshot;
  return progress.match + 1 >= firstIndex(raftLog);
}

/**
 * The follower is alive: a paused one gets an append, even an empty one, so that it recovers when all appends that filled its
 * window were lost, or returns from probing when it has everything.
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

/** The transport could not deliver: optimistic appends are likely lost, so probe. */
export function handleUnreachable(raft: Raft, progress: Progress): void {
  if (progress.state === 'replicate') becomeProbe(progress);
  if (!isLogged(raft, 'debug')) return;
  const what = `failed to send message to ${hex(progress.id)} because it is unreachable`;
  logLine(raft, 'debug', `${what} [${describeProgress(progress)}]`);
}

/** The transport reports how a snapshot ended. Either way wait for the follower before the next append. */
export function handleSnapshotStatus(raft: Raft, progress: Progress, failed: boolean): void {
  if (progress.state !== 'snapshot') return;
  if (!failed && raft.settings.bugs.has('snapshot-left-by-ack-only')) return;
  // A failed one was never applied: probe from the last match, not from the snapshot's index.
  if (failed) progress.pendingSnapshot = 0;
  becomeProbe(progress);
  const outcome = failed ? 'failed' : 'succeeded';
  logProgress(raft, `snapshot ${outcome}, resumed sending replication messages to`, progress);
  progress.flowPaused = true;
}

// --- the commit

/**
 * Commits what a quorum has, if it is of the leader's own term. True if the commit index moved.
 *
 * An entry of an earlier term may be on a majority and still be overwritten (Raft paper, 5.4.2 and figure 8). n1 led term 2, was
 * away while n5 led term 3, and leads term 4 now:
 *
 *     index   1  2  3
 *     n1      1  2  4
 *     n2      1  2
 *     n3      1  2         <- n1 has just sent entry 2 here: it is on three of five
 *     n4      1
 *     n5      1  3
 *
 * If n1 stops now, n5 can win term 5 with the votes of n2, n3 and n4, whose last terms are lower than its own, and replaces
 * entry 2 everywhere. So entry 2 is not committed. When entry 3 is on three of five, n5 can't win any more: then n1 commits 3,
 * and 2 with it.
 */
function maybeCommit(raft: Raft): boolean {
  const index = jointCommittedIndex(raft.config, raft.progress);
  const mayCommit =
    raft.settings.bugs.has('commit-earlier-term') || matchesTerm(raft.raftLog, raft.term, index);
  if (index <= raft.raftLog.committed || !mayCommit) return false;
  commitTo(raft.raftLog, index);
  return true;
}

/** Commits what is ready and tells everybody. False if the commit index did not move. */
export function commitAndBroadcast(raft: Raft, leader: Leader): boolean {
  if (!maybeCommit(raft)) return false;
  if (leader.earlyReads.length > 0 && hasCommittedInTerm(raft)) releaseEarlyReads(raft, leader);
  broadcastAppend(raft);
  return true;
}

// --- lines for people

/** A line that ends with a follower's progress. */
function logProgress(raft: Raft, what: string, progress: Progress): void {
  if (!isLogged(raft, 'debug')) return;
  logLine(raft, 'debug', `${what} ${hex(progress.id)} [${describeProgress(progress)}]`);
}

function logIgnoredConfChange(raft: Raft, change: ConfChangeV2, reason: string): void {
  if (!isLogged(raft, 'info')) return;
  const config = describeConfiguration(raft.config);
  logLine(raft, 'info', `ignoring conf change ${describeConfChange(change)} at config ${config}: ${reason}`);
}
