/**
 * Heartbeats, and the linearizable reads that they confirm without a write to the log (Raft thesis, 6.4).
 *
 * A leader may have been deposed without knowing it, and then its state is old. So it notes its commit index when a read comes,
 * and answers only when a majority has shown that nobody else led at that time:
 *
 *     n1   leads term 5, has committed up to 7. A read comes: it notes 7 and sends heartbeats with the read's number
 *     n2   is in term 5, too: answers with the number. Two of three: no later leader can have been elected before the read came
 *     n1   answers 7: whoever has applied entry 7 may serve the read
 *
 * A new leader must wait once more. Say n1 has committed 7 and told its client, but not n2, and dies. n2 has entry 7, wins term
 * 6, and still takes 6 for committed: a read noted now would miss what the client has seen. When the first entry of its own
 * term is committed, so is all before it. Until then reads wait in `earlyReads`.
 */
import { type ByteString, emptyByteString } from '../base/bytes.ts';
import { type NodeId, noNode } from '../base/ids.ts';
import { commitTo } from './log.ts';
import { type HeartbeatMessage, makeHeartbeat, makeHeartbeatResp, makeReadIndexResp } from './message.ts';
import type { Progress } from './progress.ts';
import { jointVoteResult } from './quorum.ts';
import { hasCommittedInTerm, type Leader, type Raft, type ReadRequest, send } from './raft.ts';

/** A read reached the leader, from the own node or from a follower. */
export function requestRead(raft: Raft, leader: Leader, request: ReadRequest): void {
  const early = raft.settings.bugs.has('read-before-commit');
  if (early || hasCommittedInTerm(raft)) startRead(raft, leader, request);
  else leader.earlyReads.push(request);
}

/** The first entry of the term is committed. */
export function releaseEarlyReads(raft: Raft, leader: Leader): void {
  for (const request of leader.earlyReads) startRead(raft, leader, request);
  leader.earlyReads.length = 0;
}

function startRead(raft: Raft, leader: Leader, request: ReadRequest): void {
  const index = raft.raftLog.committed;
  if (raft.settings.readOnlyOption === 'leaseBased' || isOnlyVoter(raft)) {
    answerRead(raft, request, index);
    return;
  }
  // A number of its own, not the request's bytes: an old answer to an equal request must not confirm this one.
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

/** Eight bytes, big-endian; unique within the term. */
function sequenceContext(sequence: number): ByteString {
  let out = '';
  for (let scale = 2 ** 48; scale >= 1; scale /= 256) {
    out += String.fromCharCode(Math.floor(sequence / scale) % 256);
  }
  return `\0${out}` as ByteString;
}

/** The context names the newest pending read: an answer to it answers all older ones. */
export function broadcastHeartbeat(raft: Raft, leader: Leader): void {
  const context = leader.reads.at(-1)?.heartbeatContext ?? emptyByteString;
  for (const progress of raft.progress.values()) {
    if (progress.id !== raft.id) sendHeartbeat(raft, progress, context);
  }
}

/** Never tells a follower to commit what it may not have: its log is only known to match up to `match`. */
function sendHeartbeat(raft: Raft, progress: Progress, context: ByteString): void {
  const { committed } = raft.raftLog;
  const isClipped = !raft.settings.bugs.has('heartbeat-commit-unclipped');
  const commit = isClipped ? Math.min(progress.match, committed) : committed;
  send(raft, makeHeartbeat(progress.id, raft.id, raft.term, commit, context));
  progress.sentCommit = commit;
}

/** The follower's side. */
export function handleHeartbeat(raft: Raft, message: HeartbeatMessage): void {
  commitTo(raft.raftLog, message.commit);
  send(raft, makeHeartbeatResp(message.from, raft.id, raft.term, message.context));
}

/** A follower has answered the heartbeat of a read, and so of all older ones: they were asked before it was sent. */
export function acknowledgeRead(raft: Raft, leader: Leader, from: NodeId, context: ByteString): void {
  const { reads } = leader;
  const position = reads.findIndex((read) => read.heartbeatContext === context);
  const read = reads[position];
  if (read === undefined) return;
  read.acks.set(from, true);
  if (jointVoteResult(raft.config, read.acks) !== 'won') return;
  for (const confirmed of reads.splice(0, position + 1)) {
    answerRead(raft, confirmed.request, confirmed.index);
  }
}

function answerRead(raft: Raft, request: ReadRequest, index: number): void {
  const { from, context } = request;
  if (from === noNode || from === raft.id) raft.readStates.push({ index, context });
  else send(raft, makeReadIndexResp(from, raft.id, raft.term, index, context));
}
