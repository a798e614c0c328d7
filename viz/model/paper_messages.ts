/**
 * Describes etcd's Raft messages in the terms of the Raft paper (Figures 2 and 13), with etcd's names beside
 * them. The paper has three RPCs. etcd sends each request and each response as a message of its own type.
 */
import { type MessageTypeName, messageTypeNames } from '../../core/raft/message_names.ts';
import type { LaneId } from '../../sim/base/lane.ts';
import { argument, Kind } from '../../sim/trace/kinds.ts';
import { t } from './text.ts';
import type { TraceView } from './trace.ts';

interface MessageField {
  /** The paper's name, such as `prevLogIndex`. A field that the paper lacks has etcd's name. */
  readonly name: string;
  readonly value: string;
}

interface PaperMessage {
  /** Both names, such as "AppendEntries (MsgApp)". A message that the paper lacks has only etcd's name. */
  readonly name: string;
  /** The fields that the trace records, in the paper's order. */
  readonly fields: readonly MessageField[];
  /** How etcd's message differs from the paper's, or '' if it does not. */
  readonly difference: string;
}

/** Returns the name of a message type in the paper, or in the Raft thesis, which extends it. */
function paperNameOf(type: MessageTypeName): string | undefined {
  const names: Partial<Record<MessageTypeName, string>> = {
    MsgApp: 'AppendEntries',
    MsgAppResp: t`${'AppendEntries'} response`,
    MsgHeartbeat: 'AppendEntries',
    MsgHeartbeatResp: t`${'AppendEntries'} response`,
    MsgVote: 'RequestVote',
    MsgVoteResp: t`${'RequestVote'} response`,
    MsgPreVote: 'PreVote',
    MsgPreVoteResp: t`${'PreVote'} response`,
    MsgSnap: 'InstallSnapshot',
    MsgTimeoutNow: 'TimeoutNow',
  };
  return names[type];
}

/**
 * Describes the Raft message that the event `send` sends. Returns undefined for any other event, such as a
 * client's request or a program's own message.
 */
export function paperMessage(
  trace: TraceView,
  send: number,
  nameOf: (lane: LaneId) => string,
): PaperMessage | undefined {
  if (trace.kinds[send] !== Kind.send) return undefined;
  const read = (name: string): number => trace.arg(send, argument('send', name));
  const type = messageTypeNames[read('type')];
  if (type === undefined) return undefined;
  const [fields, difference] = contentsOf(type, read, nameOf(trace.lanes[send] as number));
  const paperName = paperNameOf(type);
  return {
    name: paperName === undefined ? type : `${paperName} (${type})`,
    fields: Object.entries(fields).map(([name, value]) => ({ name, value: String(value) })),
    difference,
  };
}

function contentsOf(
  type: MessageTypeName,
  read: (name: string) => number,
  sender: string,
): readonly [fields: Readonly<Record<string, string | number | boolean>>, difference: string] {
  const [term, index, logTerm, count] = [read('term'), read('index'), read('logTerm'), read('entries')];
  const isAccepted = read('reject') === 0;
  const candidate = { term, candidateId: sender, lastLogIndex: index, lastLogTerm: logTerm };
  const preVote = t`PreVote is from the Raft thesis. It asks about the next term, and changes no term or vote.`;
  switch (type) {
    case 'MsgApp': {
      const entries = count === 0 ? t`none` : count === 1 ? `#${index + 1}` : `${index + 1}–${index + count}`;
      const previous = { prevLogIndex: index, prevLogTerm: logTerm };
      return [{ term, leaderId: sender, ...previous, entries, leaderCommit: read('commit') }, ''];
    }
    case 'MsgAppResp':
      // No log matches only up to index 0, so this response has compared no logs.
      if (isAccepted && index === 0)
        return [
          { term },
          t`This responds to a leader of an earlier term. The paper sets success to false. etcd sends only its term, so that leader steps down.`,
        ];
      return isAccepted
        ? [
            { term, success: true, index },
            t`etcd adds the index up to which the logs match. The leader takes it as matchIndex.`,
          ]
        : [
            { term, success: false, index, rejectHint: read('hint'), logTerm },
            t`etcd adds the last index at which the logs may match, so nextIndex can go back many entries at once.`,
          ];
    case 'MsgHeartbeat':
      return [
        { term, leaderId: sender, leaderCommit: read('commit') },
        t`The paper's heartbeat is an AppendEntries without entries. etcd's has its own type, and does not compare logs.`,
      ];
    case 'MsgHeartbeatResp':
      return [{ term }, ''];
    case 'MsgVote':
      return [candidate, ''];
    case 'MsgPreVote':
      return [candidate, preVote];
    case 'MsgVoteResp':
      return [{ term, voteGranted: isAccepted }, ''];
    case 'MsgPreVoteResp':
      return [{ term, voteGranted: isAccepted }, preVote];
    case 'MsgSnap':
      return [
        { term, leaderId: sender, data: t`${read('bytes')} bytes` },
        t`The paper sends a snapshot in chunks. etcd sends one message, and streams the database with it.`,
      ];
    case 'MsgProp':
      return [
        { entries: count },
        t`In the paper, a follower redirects the client to the leader. In etcd, it forwards the request.`,
      ];
    case 'MsgReadIndex':
      return [{}, t`ReadIndex is from the Raft thesis. A follower asks the leader for its commit index.`];
    case 'MsgReadIndexResp':
      return [{ term, readIndex: index }, ''];
    default:
      return [term === 0 ? {} : { term }, ''];
  }
}
