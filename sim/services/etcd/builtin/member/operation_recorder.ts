/**
 * Traces what carries each client request through Raft: its log entry, or its ReadIndex round, and their
 * messages. It also traces the outcome of membership changes.
 *
 * A write is recognized as etcd does it, by the proposal id in its entry. A round is recognized by its
 * context.
 *
 * v2 requests, and promotions that a follower forwards, are not linked to their entries.
 */
import { type ErrorResponse, errors } from '../../../../../core/api/errors.ts';
import { readProposalId } from '../../../../../core/api/raft_request.ts';
import type { ClientRequest } from '../../../../../core/api/rpcs.ts';
import { type ByteString, toText } from '../../../../../core/base/bytes.ts';
import type { NodeId, RequestId } from '../../../../../core/base/ids.ts';
import { type Entry, EntryType } from '../../../../../core/raft/entry.ts';
import { type ConfChange, ConfChangeType, isV2 } from '../../../../../core/raft/membership.ts';
import { type Message, MessageType } from '../../../../../core/raft/message.ts';
import { confChangeOf } from '../../../../../core/raft/wire.ts';
import type { MemberConfig } from '../../../../../core/server/config.ts';
import type { Member } from '../../../../../core/server/member.ts';
import { membershipErrorResponse } from '../../../../../core/server/member_changes.ts';
import type { MembershipError } from '../../../../../core/server/state.ts';
import { Kind, type MemberActionName, memberActionNames } from '../../../../trace/kinds.ts';
import type { Trace } from '../../../../trace/trace.ts';
import { adminEndpoint } from '../../state/cluster_state.ts';
import type { RequestEnvelope } from './transport.ts';

/** The state that the recorders of a cluster share, because a request passes from member to member. */
export class OperationLinks {
  /** The operation of each proposal, by the proposal's id. */
  readonly operations = new Map<number, number>();
  /** By term: the last index that any member has appended. */
  readonly lastIndexes: number[] = [];
  /** By member: its latest ReadIndex round, or null if no operation waits for that. */
  readonly rounds: ({ readonly context: ByteString; readonly number: number } | null | undefined)[] = [];
  roundCount = 0;
}

/** The parts of a member's process that the recorder reads. */
interface RecordedProcess {
  readonly number: number;
  readonly cause: number;
  readonly config: MemberConfig;
  readonly member: Member | null;
  readonly openRequests: ReadonlyMap<RequestId, { readonly envelope: RequestEnvelope }>;
}

/** The errors after which a forwarded request may still take effect. */
const undecided = new Set(
  [errors.timeout, errors.timeoutLeaderFailure, errors.timeoutConnectionLost, errors.stopped].map(
    ({ message }) => message,
  ),
);

export class OperationRecorder {
  private readonly trace: Trace;
  private readonly process: RecordedProcess;
  private readonly links: OperationLinks;
  /** The requests for a membership change that have been proposed. */
  private readonly proposedChanges = new Set<RequestId>();

  constructor(trace: Trace, process: RecordedProcess, links: OperationLinks) {
    this.trace = trace;
    this.process = process;
    this.links = links;
  }

  onNewCluster(): void {
    this.links.lastIndexes.length = 0;
  }

  // --- Writes

  onProposal(request: RequestId, id: number): void {
    const envelope = this.process.openRequests.get(request)?.envelope;
    if (envelope === undefined) return;
    if (envelope.client !== adminEndpoint) this.links.operations.set(id, envelope.operation);
    if (this.changeOf(envelope.request) !== null) this.proposedChanges.add(request);
  }

  /** Called for each `append` event, with its entries. */
  onAppend(event: number, entries: readonly Entry[]): void {
    const { lastIndexes } = this.links;
    for (const entry of entries) {
      const { index, term } = entry;
      if (index <= (lastIndexes[term] ?? 0)) continue;
      lastIndexes[term] = index;
      const operation = this.operationIn(entry);
      if (operation !== undefined)
        this.trace.add(Kind.operationEntry, this.process.number, event, operation, index, term);
    }
  }

  private operationIn(entry: Entry): number | undefined {
    const { operations } = this.links;
    if (entry.type !== EntryType.normal) {
      const change = confChangeOf(entry, this.process.config.ids);
      return isV2(change) ? undefined : operations.get(change.id);
    }
    const id = readProposalId(entry.data);
    return id === null ? undefined : operations.get(id);
  }

  // --- Reads

  onReadRound(context: ByteString, requests: readonly RequestId[]): void {
    const { links, trace } = this;
    const { number, cause, openRequests } = this.process;
    let round = null;
    for (const request of requests) {
      const envelope = openRequests.get(request)?.envelope;
      if (envelope === undefined || envelope.client === adminEndpoint) continue;
      round ??= { context, number: ++links.roundCount };
      trace.add(Kind.readWait, number, cause, envelope.operation, round.number);
    }
    links.rounds[number] = round;
  }

  onReadIndex(index: number): void {
    const { number, cause } = this.process;
    const round = this.links.rounds[number];
    if (round) this.trace.add(Kind.readIndex, number, cause, round.number, index);
  }

  // --- Messages

  /** Called for each `send` event of a Raft message. */
  onSend(event: number, message: Message): void {
    if (message.type === MessageType.prop) {
      for (const entry of message.entries) {
        const operation = this.operationIn(entry);
        if (operation !== undefined)
          this.trace.add(Kind.operationMessage, this.process.number, event, operation);
      }
    } else if (message.type === MessageType.readIndex || message.type === MessageType.readIndexResp) {
      this.linkToRound(event, message.context);
    } else if (message.type === MessageType.heartbeat && message.context !== '') {
      const role = this.process.member?.raft?.role;
      if (role?.kind !== 'leader') return;
      const read = role.reads.find(({ heartbeatContext }) => heartbeatContext === message.context);
      if (read !== undefined) this.linkToRound(event, read.request.context);
    }
  }

  private linkToRound(event: number, context: ByteString): void {
    const round = this.links.rounds.find((each) => each?.context === context);
    if (round) this.trace.add(Kind.readMessage, this.process.number, event, round.number);
  }

  // --- Membership changes

  onConfChange({ index, term }: Entry, { type, nodeId }: ConfChange, refused: MembershipError | null): void {
    // A new cluster starts its log with its own members, in term 1.
    if (term === 1) return;
    const isKnown = this.process.member?.state?.membership.get(nodeId) !== undefined;
    const isPromotion =
      refused === null ? isKnown : refused === 'memberNotLearner' || refused === 'idNotFound';
    const actions = {
      [ConfChangeType.addNode]: isPromotion ? 'promote' : 'add',
      [ConfChangeType.addLearnerNode]: 'addLearner',
      [ConfChangeType.updateNode]: 'update',
      [ConfChangeType.removeNode]: 'remove',
    } as const;
    this.traceChange(actions[type], nodeId, index, refused && membershipErrorResponse(refused));
  }

  /** Called for each error response. It traces a membership change that was refused before the log. */
  onError(id: RequestId, request: ClientRequest, error: ErrorResponse): void {
    const change = this.changeOf(request);
    if (change === null || this.proposedChanges.delete(id) || undecided.has(error.message)) return;
    this.traceChange(change.action, this.process.config.ids.find(change.member), -1, error);
  }

  private changeOf(request: ClientRequest): { action: MemberActionName; member: bigint } | null {
    if (request.kind === 'member_remove') return { action: 'remove', member: request.member_remove.ID };
    if (request.kind === 'member_update') return { action: 'update', member: request.member_update.ID };
    if (request.kind === 'member_promote') return { action: 'promote', member: request.member_promote.ID };
    if (request.kind !== 'member_add') return null;
    const { peerURLs, isLearner } = request.member_add;
    const member = this.process.config.newMemberId(peerURLs.map(toText), 0n);
    return { action: isLearner === true ? 'addLearner' : 'add', member };
  }

  private traceChange(
    action: MemberActionName,
    member: NodeId | null,
    index: number,
    refusal: ErrorResponse | null,
  ): void {
    const { trace, process } = this;
    const code = memberActionNames.indexOf(action);
    const text = refusal === null ? -1 : trace.string(refusal.message);
    trace.add(Kind.memberChange, process.number, process.cause, code, member ?? -1, index, text);
  }
}
