/** The directions of the API's codecs that the product does not need, and with which tests check the others. */
import { messageFromJson, messageToJson } from '../../../core/api/json.ts';
import { type InternalRaftRequest, readFields } from '../../../core/api/raft_request.ts';
import type { ClientRequest, RequestKind, SuccessResponse } from '../../../core/api/rpcs.ts';
import { bodyOf, encodeMessage, responseOf, rpcOf } from '../../../core/api/wire.ts';
import { ProtobufError } from '../../../core/base/protobuf.ts';

export function requestToJson(request: ClientRequest): string {
  return messageToJson(rpcOf(request.kind).request, bodyOf(request));
}

/** Decodes a message from the gateway's JSON format. Throws JsonError on invalid input. */
export function responseFromJson(kind: RequestKind, text: string): SuccessResponse {
  return responseOf(kind, messageFromJson(rpcOf(kind).response, text, Infinity));
}

/** Encodes a successful response. Errors are sent in gRPC trailers instead. */
export function encodeResponse(response: SuccessResponse): Uint8Array {
  return encodeMessage(rpcOf(response.kind).response, bodyOf(response));
}

/** Decodes an entry that must be a v3 request. Throws ProtobufError on anything else. */
export function decodeRaftRequest(bytes: Uint8Array): InternalRaftRequest {
  const entry = readFields(bytes);
  if (entry.kind === 'v3') return { header: entry.header, request: entry.request };
  if (entry.kind === 'v2') throw new ProtobufError('InternalRaftRequest: a v2 request');
  throw new ProtobufError(
    `InternalRaftRequest: no request in it${entry.fields.length > 0 ? `, fields ${entry.fields.join(', ')}` : ''}`,
  );
}

export function responseToJson(response: SuccessResponse): string {
  return messageToJson(rpcOf(response.kind).response, bodyOf(response));
}
