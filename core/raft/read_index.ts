/**
 * Heartbeats and ReadIndex, which serves linearizable reads without writing to the log (Raft thesis, 6.4).
 *
 * A leader may have been deposed without knowing it. So it records its commit index when a read arrives, and
 * responds only after a majority confirms its leadership:
 *
 *     n1   leads term 5 with commit index 7. A read arrives: n1 records 7 and sends numbered heartbeats
 *     n2   is also in term 5 and echoes the number. That is 2 of 3, so no newer leader preceded the read
 *     n1   returns read index 7. Any node that has applied entry 7 may serve the read
 *
 * A new leader must also wait for its first commit. Suppose n1 commits 7, responds to its client, and crashes
 * before it informs n2. n2 wins term 6 with commit index 6, so a read at that index would miss the
 * acknowledged write. Committing an entry of the new term also commits all earlier ones. Until then, reads
 * wait in `earlyReads`.
 */
import { type ByteString, emptyByteString } from '../base/bytes.ts';
import { type NodeId, noNode } from '../base/ids.ts';
import { commitTo } from './log.ts';
import { type HeartbeatMessage, makeHeartbeat, makeHeartbeatResp, makeReadIndexResp } from './message.ts';
import type { Progress } from './progress.ts';
import { jointVoteResult } from './quorum.ts';
import { hasCommittedInTerm, type Leader, type Raft, type ReadRequest, send } from './raft.ts';

/** Handles a ReadIndex request on the leader, whether local or forwarded by a follower. */
export function requestRead(raft: Raft, leader: Leader, request: ReadRequest): void {
  const early = raft.settings.bugs.has('read-before-commit');
  if (early || hasCommittedInTerm(raft)) startRead(raft, leader, request);
  else leader.earlyReads.push(request);
}

/** Starts the reads that were waiting for the term's first commit. */
export function releaseEarlyReads(raft: Raft, leader: Leader): void {
  for (const request of leader.earlyReads) startRead(raft, leader, request);
  leader.earlyReads.length = 0;
}

function startRead(raft: Raft, leader: Leader, request: ReadRequest): void {
  const index = raft.raftLog.committed;
  if (raft.settings.readOnlyOption === 'leaseBased' || isOnlyVoter(raft)) {
    completeRead(raft, request, index);
    return;
  }
  // Use a sequence number rather than the request's context. Otherwise a delayed response for an earlier
  // request with the same context could confirm this one.
  const heartbeatContext = raft.settings.bugs.has('read-context-by-bytes')
    ? request.context
    : sequenceContext(++leader.readSequence);
  const acks = new Map<NodeId, boolean>([[raft.id, true]]);
  leader.reads.push({ request, index, heartbeatContext, acks });
  broadcastHeartbeat(raft, leader);
}

function isOnlyVoter(raft: Raft): boolean {
  const { voters, outgoing } = raft.config;
  return voters.length === 1 && outgoing.length === 0 && voters[0] === raft.id;
}

/**
 * Encodes a read's sequence number as a heartbeat context: eight big-endian bytes, unique within the term.
 */
function sequenceContext(sequence: number): ByteString {
  let out = '';
  for (let scale = 2 ** 48; scale >= 1; scale /= 256) {
    out += String.fromCharCode(Math.floor(sequence / scale) % 256);
  }
  return `\0${out}` as ByteString;
}

/**
 * Sends heartbeats to all peers. Their context identifies the newest pending read, which also covers all
 * older reads.
 */
export function broadcastHeartbeat(raft: Raft, leader: Leader): void {
  const context = leader.reads.at(-1)?.heartbeatContext ?? emptyByteString;
  for (const progress of raft.progress.values()) {
    if (progress.id !== raft.id) sendHeartbeat(raft, progress, context);
  }
}

/**
 * Sends a heartbeat. Its commit index is capped at `match`, because the follower's log may diverge after
 * that.
 */
function sendHeartbeat(raft: Raft, progress: Progress, context: ByteString): void {
  const { committed } = raft.raftLog;
  const isClipped = !raft.settings.bugs.has('heartbeat-commit-unclipped');
  const commit = isClipped ? Math.min(progress.match, committed) : committed;
  send(raft, makeHeartbeat(progress.id, raft.id, raft.term, commit, context));
  progress.sentCommit = commit;
}

/** Handles a heartbeat on a follower. */
export function handleHeartbeat(raft: Raft, message: HeartbeatMessage): void {
  commitTo(raft.raftLog, message.commit);
  send(raft, makeHeartbeatResp(message.from, raft.id, raft.term, message.context));
}

/**
 * Records a heartbeat response for the pending read that `context` identifies. Once a quorum has responded,
 * completes that read and all older ones.
 */
export function acknowledgeRead(raft: Raft, leader: Leader, from: NodeId, context: ByteString): void {
  const { reads } = leader;
  const position = reads.findIndex((read) => read.heartbeatContext === context);
  const read = reads[position];
  if (read === undefined) return;
  read.acks.set(from, true);
  if (jointVoteResult(raft.config, read.acks) !== 'won') return;
  for (const confirmed of reads.splice(0, position + 1)) {
    completeRead(raft, confirmed.request, confirmed.index);
  }
}

function completeRead(raft: Raft, request: ReadRequest, index: number): void {
  const { from, context } = request;
  if (from === noNode || from === raft.id) raft.readStates.push({ index, context });
  else send(raft, makeReadIndexResp(from, raft.id, raft.term, index, context));
}
