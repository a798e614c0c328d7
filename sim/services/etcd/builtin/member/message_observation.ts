/** Observes the Raft messages that one member receives and sends, and passes them to the invariants. */
import {
  type AppMessage,
  type Message,
  messageIndex,
  messageReject,
  MessageType,
  messageTypeName,
  type VoteMessage,
} from '../../../../../core/raft/message.ts';
import type { MemberConfig } from '../../../../../core/server/config.ts';
import type { Member } from '../../../../../core/server/member.ts';
import type { PeerActivity } from '../../invariants/response_invariants.ts';
import { inSnapshot } from '../../../../checkers/consensus/raft_safety.ts';
import type { ClusterState } from '../../state/cluster_state.ts';
import type { VirtualDisk } from '../../../../world/disk/disk.ts';

/** The parts of a member's process that `MessageObservation` reads. */
interface MessagingProcess {
  readonly number: number;
  readonly config: MemberConfig;
  readonly serves: boolean;
  readonly disk: VirtualDisk;
  readonly clock: { readonly isTrue: boolean };
  readonly peerActivity: PeerActivity;
  /** Takes the sent messages whose checks need the member's log. */
  readonly observation: {
    onAcknowledged(leaderTerm: number, index: number): void;
    onLogUsed(use: 'vote'): void;
    onVoteSent(term: number, candidate: number): void;
    onTimeoutNowSent(to: number, term: number): void;
  };
  requireMember(): Member;
}

/** The messages of one member, across its restarts. */
export class MessageObservation {
  /** When the member last received a message from its leader. */
  leaderContactNs = -Infinity;
  /** When the member, as leader, last received an append or heartbeat response, including replayed ones. */
  followerResponseNs = -Infinity;
  /**
   * Whether the last message was part of a leadership transfer: a MsgTimeoutNow, or the resulting vote
   * request.
   */
  isLeaderTransfer = false;
  /** When the member last sent a heartbeat. */
  heartbeatSentNs = -Infinity;
  /** The highest commit index that a leader has confirmed to the member since its start. */
  confirmedCommit = 0;
  private readonly clusterState: ClusterState;
  private readonly process: MessagingProcess;
  private readonly number: number;

  constructor(clusterState: ClusterState, process: MessagingProcess) {
    this.clusterState = clusterState;
    this.process = process;
    this.number = process.number;
  }

  /** Reports an incoming message to the invariants before the member handles it. */
  onReceived(message: Message): void {
    const { type, from, to, term } = message;
    const { ordering } = this.clusterState.invariants;
    const { role, state, term: ownTerm } = this.process.requireMember();
    if (this.clusterState.wireMode) this.checkValidation(message);
    this.isLeaderTransfer =
      type === MessageType.timeoutNow || (type === MessageType.vote && (message.context ?? '') !== '');
    const isFromLeader = (type === MessageType.app || type === MessageType.heartbeat) && term >= ownTerm;
    // A member ignores messages from removed members and messages addressed to another member.
    const isAccepted = to === this.number && state?.membership.get(from) !== undefined;
    this.process.peerActivity.onReceived(from, isAccepted && this.process.serves);
    if (isFromLeader && isAccepted) this.leaderContactNs = this.clusterState.scheduler.nowNs;
    if (type === MessageType.heartbeat) this.confirmedCommit = Math.max(this.confirmedCommit, message.commit);
    else if (type === MessageType.app) this.observeAppend(message);
    else if (type === MessageType.vote || type === MessageType.preVote) this.observeVoteRequest(message);
    if (role !== 'leader') return;
    if (type === MessageType.appResp && term === ownTerm && !messageReject(message))
      ordering.onAppendResponse(this.number, term, from, messageIndex(message));
    if (type === MessageType.appResp || type === MessageType.heartbeatResp)
      this.followerResponseNs = this.clusterState.scheduler.nowNs;
    const voters = this.process.requireMember().configuration;
    if (voters === null) return;
    if (type === MessageType.readIndex)
      ordering.onReadRequest(this.number, ownTerm, from, message.context, voters);
    else if (type === MessageType.heartbeatResp && term === ownTerm)
      ordering.onHeartbeatResponse(this.number, ownTerm, from, message.context, voters);
  }

  /** Like `onReceived`, for a message that arrives together with a database. */
  onSnapshotReceived(message: Message): void {
    this.checkValidation(message);
    this.process.peerActivity.onReceived(message.from);
    if (message.type === MessageType.snap)
      this.confirmedCommit = Math.max(this.confirmedCommit, message.snapshot.metadata.index);
  }

  /**
   * Records up to which index an incoming append proves that the member's log matches the leader's. If the
   * append's previous entry does not match, it proves nothing. Otherwise the proof ends at the append's last
   * entry, because later entries in the member's log may be left over from another term.
   */
  private observeAppend({ term, index, logTerm, entries, commit }: AppMessage): void {
    const own = this.process.requireMember().termAt(index);
    const matched = own === logTerm || own === inSnapshot ? index + entries.length : 0;
    this.clusterState.invariants.ordering.onAppendMatched(this.number, term, matched);
    this.confirmedCommit = Math.max(this.confirmedCommit, Math.min(commit, matched));
  }

  private observeVoteRequest({ type, from, term, logTerm, index }: VoteMessage): void {
    const member = this.process.requireMember();
    const { ordering } = this.clusterState.invariants;
    const { lastIndex = 0 } = member.status() ?? {};
    const lastTerm = member.termAt(lastIndex);
    if (logTerm > lastTerm || (logTerm === lastTerm && index >= lastIndex))
      ordering.onUpToDate(this.number, from, term);
    // A pre-vote for a term that has already begun cannot depose the leader, so granting it is always allowed
    // (Infinity).
    if (type === MessageType.preVote)
      ordering.onPreVoteRequest(
        this.number,
        from,
        term,
        term > member.term ? this.leaderSilenceNs() : Infinity,
      );
  }

  /**
   * Checks that the member's message validation accepts every genuine, current message from a peer. On a real
   * network, the member would drop a message that fails validation.
   */
  private checkValidation(message: Message): void {
    const member = this.process.requireMember();
    const { type, to, term } = message;
    // Skip stale messages. An append response to a former leader counts as stale, because that member may
    // have lost the acknowledged entries in a restart.
    const isLate =
      (term > 0 && term < member.term) || (type === MessageType.appResp && member.role !== 'leader');
    if (isLate || to !== this.number || this.process.disk.faultsHit > 0) return;
    const problem = member.invalidMessageReason(message);
    if (problem !== null)
      this.clusterState.invariants.responses.onRefusal(this.number, messageTypeName(type), problem, false);
  }

  /**
   * Returns the time since the member last received a message from its leader. Returns Infinity if the member
   * is not a follower with a known leader, or if its clock is inaccurate.
   */
  private leaderSilenceNs(): number {
    const { role, leader } = this.process.requireMember();
    const isLed = role === 'follower' && leader !== 0 && this.process.clock.isTrue;
    return isLed ? this.clusterState.scheduler.nowNs - this.leaderContactNs : Infinity;
  }

  /**
   * Reports an outgoing Raft message to the invariants. For example, they record each acknowledged entry and
   * granted vote, because those must survive a crash.
   */
  onSent(message: Message): void {
    const { invariants } = this.clusterState;
    if (message.type === MessageType.appResp && !messageReject(message)) {
      const index = messageIndex(message);
      this.process.observation.onAcknowledged(message.term, index);
      if (index > this.process.requireMember().commitIndex)
        invariants.ordering.onAcknowledged(this.number, message.term, index);
    } else if (message.type === MessageType.voteResp && !messageReject(message)) {
      this.process.observation.onLogUsed('vote');
      this.process.observation.onVoteSent(message.term, message.to);
      invariants.ordering.onVoteOrPreVoteGranted(this.number, message.to, message.term);
    } else if (message.type === MessageType.vote) {
      this.process.observation.onVoteSent(message.term, this.number);
    } else if (message.type === MessageType.heartbeat) {
      this.heartbeatSentNs = this.clusterState.scheduler.nowNs;
      invariants.ordering.onHeartbeat(this.number, message.term, message.context);
      invariants.ordering.onCommitSent(this.number, message.term, message.to, message.commit);
    } else if (message.type === MessageType.timeoutNow) {
      this.process.observation.onTimeoutNowSent(message.to, message.term);
    } else if (message.type === MessageType.app) {
      invariants.ordering.onAppendSent(
        this.number,
        message.term,
        message.to,
        message.index + message.entries.length,
      );
      if (message.entries.length > 1) {
        const bytes = message.entries.reduce((sum, { data }) => sum + data.length, 0);
        invariants.local.onAppendSent(this.number, bytes, this.process.config.messageBytesMax);
      }
    } else if (message.type === MessageType.preVoteResp && !messageReject(message)) {
      invariants.ordering.onPreVote(this.number, message.to, message.term);
      invariants.ordering.onVoteOrPreVoteGranted(this.number, message.to, message.term);
    } else if (message.type === MessageType.readIndexResp) {
      const voters = this.process.requireMember().configuration;
      const { term, to, context } = message;
      if (voters !== null) invariants.ordering.onReadConfirmed(this.number, term, to, context, voters);
    }
  }
}
