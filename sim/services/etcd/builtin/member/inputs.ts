/** The kinds of input that a member handles, and the method of the member that takes each. */
import { type NodeId, nodeId, requestId } from '../../../../../core/base/ids.ts';
import type { DiskErrorCode } from '../../../../../core/ports.ts';
import type { Message } from '../../../../../core/raft/message.ts';
import type { Member } from '../../../../../core/server/member.ts';
import type { PeerResponse, PeerCall } from '../../../../../core/server/ports.ts';
import type { StopOptions } from '../../../../../core/server/stop.ts';
import type { V2Request } from '../../../../../core/store/v2/request.ts';
import type { StreamFrame } from './streams.ts';
import type { RequestEnvelope } from './transport.ts';

/** The kinds of input. Numbers avoid allocating closures on this hot path. */
export const Input = {
  start: 0,
  timer: 1,
  message: 2,
  disk: 3,
  request: 4,
  snapshot: 5,
  snapshotSent: 6,
  peerRequest: 7,
  peerResponse: 8,
  stream: 9,
  terminate: 10,
  v2Request: 11,
  timeOut: 12,
} as const;

export interface ArrivedCall {
  readonly from: NodeId;
  readonly call: PeerCall;
}

export interface ArrivedSnapshot {
  readonly message: Message;
  readonly database: Uint8Array;
}

/**
 * Passes one input to the member. `input` is an `Input` value, which determines the meaning of `token` and
 * `payload`.
 */
export function giveInput(member: Member, input: number, token: number, payload: unknown): void {
  if (input === Input.message) member.onMessage(payload as Message);
  else if (input === Input.timer) member.onTimer(token);
  else if (input === Input.disk) member.onDisk(token, payload as DiskErrorCode | null);
  else if (input === Input.request) {
    const { request, token: authToken } = payload as RequestEnvelope;
    member.onRequest(requestId(token), request, authToken);
  } else giveRare(member, input, token, payload);
}

function giveRare(member: Member, input: number, token: number, payload: unknown): void {
  if (input === Input.start) member.start();
  else if (input === Input.snapshot) {
    const { message, database } = payload as ArrivedSnapshot;
    member.onSnapshot(message, database);
  } else if (input === Input.snapshotSent) member.onSnapshotSent(nodeId(token), payload as boolean);
  else if (input === Input.peerRequest) {
    const { from, call } = payload as ArrivedCall;
    member.onPeerCall(requestId(token), from, call);
  } else if (input === Input.peerResponse) member.onPeerResponse(token, payload as PeerResponse | null);
  else if (input === Input.terminate) member.stop(payload as StopOptions | undefined);
  else if (input === Input.timeOut) member.timeOut();
  else if (input === Input.v2Request) member.onV2Request(requestId(token), payload as V2Request);
  else giveFrame(member, token, payload as StreamFrame);
}

function giveFrame(member: Member, stream: number, frame: StreamFrame): void {
  if (frame.kind === 'open') member.onWatchOpen(stream, frame.window, frame.token);
  else if (frame.kind === 'request') member.onWatchRequest(stream, frame.request);
  else if (frame.kind === 'taken') member.onWatchTaken(stream, frame.count);
  else if (frame.kind === 'closed') member.onWatchClosed(stream);
}
