/**
 * Peer calls other than Raft messages: lease renewals and TTLs (which only the leader tracks), store hashes,
 * versions and learner promotion. This file has the client side, the server side and the encoding.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { MemberPromoteResponse } from '../../api/cluster.ts';
import { errors } from '../../api/errors.ts';
import { revisionHeader } from '../../api/rpcs.ts';
import { type ByteString, fromText, toText } from '../../base/bytes.ts';
import { type NodeIdTable, noNode, type RequestId, requestId } from '../../base/ids.ts';
import { ProtobufError, ProtobufReader, ProtobufWriter } from '../../base/protobuf.ts';
import type { PeerResponse, PeerCall } from '../../server/ports.ts';
import { type ClusterMember, memberJson, stringsOf } from '../../server/state.ts';
import type { KnownMember } from '../config/member_config.ts';
import { sendJson, sendText, BodyReader } from '../endpoints/reply.ts';
import type { PeerHandler } from '../host/network.ts';
import { bindToConnection } from '../security/fault_isolation.ts';
import { headersOf, type PeerIdentity, type PeerDialer, type PeerReply, senderOf } from './dialer.ts';
import { plainBytes } from '../../raft/peer_streams.ts';

/** The timeout of a peer call. Most calls are made for a client request that has its own timeout. */
const callMsMax = 5000;

interface HttpCall {
  readonly method: 'GET' | 'POST';
  readonly path: string;
  readonly type?: string;
  readonly body?: Uint8Array | string;
}

function httpCallOf(call: PeerCall): HttpCall {
  switch (call.kind) {
    case 'lease_keep_alive':
      return { method: 'POST', path: '/leases', type: 'application/protobuf', body: encodeLeaseCall(call) };
    case 'lease_time_to_live': {
      const body = encodeLeaseCall(call);
      return { method: 'POST', path: '/leases/internal', type: 'application/protobuf', body };
    }
    case 'member_promote':
      // etcd expects the member id in decimal here, although other paths use hexadecimal.
      return { method: 'POST', path: `/members/promote/${call.ID}` };
    case 'version':
      return { method: 'GET', path: '/version' };
    case 'hash_kv': {
      const body = JSON.stringify({ revision: call.revision });
      return { method: 'GET', path: '/members/hashkv', type: 'application/json', body };
    }
  }
}

/** Calls another member. Returns null if it is unreachable or times out. */
export async function callPeer(
  dialer: PeerDialer,
  url: string,
  identity: PeerIdentity,
  call: PeerCall,
): Promise<PeerResponse | null> {
  const { method, path, type, body } = httpCallOf(call);
  const headers = { ...headersOf(identity), ...(type === undefined ? {} : { 'Content-Type': type }) };
  const content = body === undefined ? {} : { body };
  const reply = await dialer.request(url, { method, path, headers, ...content, timeoutMs: callMsMax });
  if (reply === null) return null;
  if (reply.status === 410) return { kind: 'removed' };
  try {
    return parseResponse(call, reply);
  } catch (error) {
    if (error instanceof ProtobufError || error instanceof SyntaxError) return { kind: 'refused' };
    throw error;
  }
}

function parseResponse(call: PeerCall, { status, body }: PeerReply): PeerResponse {
  const refused = { kind: 'refused' } as const;
  if (call.kind === 'member_promote') return parsePromotionResponse(status, body.toString());
  if (call.kind === 'lease_keep_alive' && status === 404) return { kind: call.kind, ttl: 0 };
  if (call.kind === 'lease_time_to_live' && status === 404) {
    return { kind: call.kind, ttl: -1, grantedTtl: 0, keys: [] };
  }
  if (status !== 200) return refused;
  if (call.kind === 'lease_keep_alive' || call.kind === 'lease_time_to_live') {
    return decodeLeaseResponse(call.kind, body);
  }
  const value = (JSON.parse(body.toString()) ?? {}) as Readonly<Record<string, unknown>>;
  if (call.kind === 'version') {
    const { etcdserver: server, etcdcluster: cluster } = value;
    return typeof server === 'string' ? { kind: 'version', server, cluster: String(cluster) } : refused;
  }
  const { hash, compact_revision: compactRevision = 0 } = value;
  if (typeof hash !== 'number' || typeof compactRevision !== 'number') return refused;
  return { kind: 'hash_kv', revision: call.revision, compactRevision, hash };
}

function parsePromotionResponse(status: number, text: string): PeerResponse {
  const kind = 'member_promote';
  const members = status === 200 ? parseMemberList(text) : null;
  if (members !== null) return { kind, result: promotedOf(members) };
  if (status === 404) return { kind, result: errors.memberNotFound };
  if (status !== 412) return { kind: 'refused' };
  const isReady = !text.includes('in sync with leader');
  return { kind, result: isReady ? errors.memberNotLearner : errors.learnerNotReady };
}

const bodyBytesMax = 1024 * 1024;

interface OpenCall {
  readonly response: ServerResponse;
  readonly send: (reply: PeerResponse) => void;
}

/** Passes incoming peer calls to the member and sends its responses. */
export class IncomingCalls {
  private readonly identity: PeerIdentity;
  private readonly handler: () => PeerHandler | null;
  private readonly open = new Map<RequestId, OpenCall>();
  private last = 0;

  constructor(identity: PeerIdentity, handler: () => PeerHandler | null) {
    this.identity = identity;
    this.handler = handler;
  }

  /**
   * Serves the request and returns true if `path` is a lease, hash or promotion call. Otherwise returns
   * false.
   */
  handle(request: IncomingMessage, response: ServerResponse, path: string): boolean {
    const promoted = /^\/members\/promote\/(\d{1,20})$/.exec(path)?.[1];
    if (path === '/leases') this.onLease('lease_keep_alive', request, response);
    else if (path === '/leases/internal') this.onLease('lease_time_to_live', request, response);
    else if (path === '/members/hashkv') this.onHash(request, response);
    else if (promoted !== undefined && BigInt(promoted) < 2n ** 64n) {
      if (request.method !== 'POST') methodNotAllowed(response, 'POST');
      else this.forward({ kind: 'member_promote', ID: BigInt(promoted) }, request, response);
    } else return false;
    return true;
  }

  private onLease(
    kind: 'lease_keep_alive' | 'lease_time_to_live',
    request: IncomingMessage,
    response: ServerResponse,
  ): void {
    if (request.method !== 'POST') return methodNotAllowed(response, 'POST');
    readBytes(request, response, bodyBytesMax, 'error reading body', (bytes) => {
      try {
        this.forward(decodeLeaseCall(kind, bytes), request, response);
      } catch (error) {
        if (!(error instanceof ProtobufError)) throw error;
        sendText(response, 400, 'error unmarshalling request\n');
      }
    });
  }

  private onHash(request: IncomingMessage, response: ServerResponse): void {
    if (request.method !== 'GET') return methodNotAllowed(response, 'GET');
    readBytes(request, response, bodyBytesMax, 'error reading body', (bytes) => {
      const revision = revisionIn(Buffer.from(bytes).toString());
      if (revision === null) sendText(response, 400, 'error unmarshalling request\n');
      else this.forward({ kind: 'hash_kv', revision }, request, response);
    });
  }

  private forward(call: PeerCall, request: IncomingMessage, response: ServerResponse): void {
    const handler = this.handler();
    if (handler === null) return sendText(response, 503, 'not ready\n');
    const id = requestId(++this.last);
    this.open.set(id, { response, send: bindToConnection((reply) => this.respond(call, response, reply)) });
    response.on('close', () => this.open.delete(id));
    handler.onPeerCall(id, this.identity.ids.find(senderOf(request.headers) ?? 0n) ?? noNode, call);
  }

  complete(id: RequestId, reply: PeerResponse): void {
    const open = this.open.get(id);
    this.open.delete(id);
    open?.send(reply);
  }

  private respond(call: PeerCall, response: ServerResponse, reply: PeerResponse): void {
    if (reply.kind === 'removed') sendText(response, 410, 'the member has been permanently removed\n');
    else if (reply.kind === 'lease_keep_alive' && call.kind === reply.kind) {
      if (reply.ttl === 0) sendText(response, 404, 'lease not found\n');
      else sendBytes(response, encodeLeaseResponse(call.ID, reply));
    } else if (reply.kind === 'lease_time_to_live' && call.kind === reply.kind) {
      if (reply.ttl < 0) sendText(response, 404, 'lease not found\n');
      else sendBytes(response, encodeLeaseResponse(call.ID, reply));
    } else if (reply.kind === 'hash_kv') {
      const { hash, compactRevision: compact_revision, revision } = reply;
      sendJson(response, 200, JSON.stringify({ header: { revision }, hash, compact_revision }));
    } else if (reply.kind === 'member_promote') this.sendPromotion(response, reply.result);
    else sendText(response, 400, call.kind.startsWith('lease') ? 'not a primary lessor\n' : 'refused\n');
  }

  private sendPromotion(
    response: ServerResponse,
    result: Extract<PeerResponse, { readonly kind: 'member_promote' }>['result'],
  ): void {
    if ('kind' in result) {
      const isPrecondition = result === errors.learnerNotReady || result === errors.memberNotLearner;
      const status = result === errors.memberNotFound ? 404 : isPrecondition ? 412 : 500;
      sendText(response, status, `${result.message}\n`);
      return;
    }
    const members = this.handler()?.membership()?.list() ?? [];
    sendJson(response, 200, memberListJson(members, this.identity.ids));
  }

  close(): void {
    for (const { response } of this.open.values()) response.destroy();
    this.open.clear();
  }
}

function revisionIn(text: string): number | null {
  try {
    const value: unknown = JSON.parse(text);
    const { revision = 0 } = (value ?? {}) as { readonly revision?: unknown };
    return typeof revision === 'number' && Number.isSafeInteger(revision) ? revision : null;
  } catch {
    return null;
  }
}

function sendBytes(response: ServerResponse, bytes: Uint8Array): void {
  response.writeHead(200, { 'Content-Type': 'application/protobuf', 'Content-Length': bytes.length });
  response.end(bytes);
}

export function methodNotAllowed(response: ServerResponse, allowed: string): void {
  response.setHeader('Allow', allowed);
  sendText(response, 405, 'Method Not Allowed\n');
}

/**
 * A lease request that is forwarded to the leader. It is encoded as etcd's LeaseKeepAliveRequest or
 * LeaseInternalRequest.
 */
type LeaseCall = Extract<PeerCall, { readonly kind: 'lease_keep_alive' | 'lease_time_to_live' }>;
type LeaseResponse = Extract<PeerResponse, { readonly kind: 'lease_keep_alive' | 'lease_time_to_live' }>;

function encodeLeaseCall(call: LeaseCall): Uint8Array {
  const writer = new ProtobufWriter();
  if (call.kind === 'lease_keep_alive') writer.uint64(1, call.ID);
  else
    writer.message(1, call, (inner, { ID, keys }) => {
      inner.uint64(1, ID);
      inner.boolTrue(2, keys);
    });
  return writer.finish();
}

/** Decodes the protobuf body. Throws ProtobufError on malformed input. */
function decodeLeaseCall(kind: LeaseCall['kind'], bytes: Uint8Array): LeaseCall {
  let ID = 0n;
  let keys = false;
  const fields = kind === 'lease_keep_alive' ? new ProtobufReader(bytes) : nested(bytes);
  while (fields.next()) {
    if (fields.field === 1) ID = BigInt.asIntN(64, fields.uint64());
    else if (fields.field === 2 && kind === 'lease_time_to_live') keys = fields.bool();
    else fields.skip();
  }
  return kind === 'lease_keep_alive' ? { kind, ID } : { kind, ID, keys };
}

/** Returns a reader for the message in field 1, or an empty reader if the field is absent. */
function nested(bytes: Uint8Array): ProtobufReader {
  const outer = new ProtobufReader(bytes);
  let inner = new ProtobufReader(new Uint8Array(0));
  while (outer.next()) {
    if (outer.field === 1) inner = outer.message();
    else outer.skip();
  }
  return inner;
}

function encodeLeaseResponse(ID: bigint, reply: LeaseResponse): Uint8Array {
  const writer = new ProtobufWriter();
  if (reply.kind === 'lease_keep_alive') {
    writer.uint64(2, ID);
    writer.varintNonZero(3, reply.ttl);
  } else
    writer.message(1, reply, (inner, { ttl, grantedTtl, keys }) => {
      // etcd rejects a response that has no header.
      inner.bytes(1, new Uint8Array(0));
      inner.uint64(2, ID);
      inner.varintNonZero(3, ttl);
      inner.varintNonZero(4, grantedTtl);
      for (const key of keys) inner.byteString(5, key);
    });
  return writer.finish();
}

/** Decodes the protobuf body. Throws ProtobufError on malformed input. */
function decodeLeaseResponse(kind: LeaseCall['kind'], bytes: Uint8Array): LeaseResponse {
  let ttl = 0;
  let grantedTtl = 0;
  const keys: LeaseResponseKeys = [];
  const fields = kind === 'lease_keep_alive' ? new ProtobufReader(bytes) : nested(bytes);
  while (fields.next()) {
    if (fields.field === 3) ttl = fields.int();
    else if (fields.field === 4) grantedTtl = fields.int();
    else if (fields.field === 5) keys.push(fields.byteString());
    else fields.skip();
  }
  return kind === 'lease_keep_alive' ? { kind, ttl } : { kind, ttl, grantedTtl, keys };
}

type LeaseResponseKeys = Extract<LeaseResponse, { readonly kind: 'lease_time_to_live' }>['keys'][number][];

/** An element of the JSON array that GET /members returns. */
export interface ListedMember extends KnownMember {
  readonly isLearner: boolean;
}

/** Formats the response to GET /members, with a trailing newline like Go's encoder. */
export function memberListJson(members: readonly ClusterMember[], ids: NodeIdTable): string {
  return toText(`[${members.map((member) => memberJson(member, ids)).join(',')}]\n` as ByteString);
}

/** Parses the response to GET /members. Returns null if `text` is not a valid member list. */
export function parseMemberList(text: string): readonly ListedMember[] | null {
  let value: unknown;
  try {
    // Quote the 64-bit ids, which JSON.parse would round. The pattern cannot match inside a string, where
    // quotes are escaped.
    value = JSON.parse(text.replace(/"id"\s*:\s*(\d{1,20})(?!\d)/g, '"id":"$1"'));
  } catch {
    return null;
  }
  if (!Array.isArray(value)) return null;
  const members: ListedMember[] = [];
  for (const item of value) {
    const { id, name, peerURLs, clientURLs, isLearner } = (item ?? {}) as Readonly<Record<string, unknown>>;
    if (typeof id !== 'string') return null;
    members.push({
      id: BigInt(id),
      name: typeof name === 'string' ? name : '',
      peerUrls: stringsOf(peerURLs),
      clientUrls: stringsOf(clientURLs),
      isLearner: isLearner === true,
    });
  }
  return members;
}

/** Builds the client's response to a promotion that was forwarded to the leader. */
function promotedOf(members: readonly ListedMember[]): MemberPromoteResponse {
  return {
    header: revisionHeader(0),
    members: members.map(({ id, name, peerUrls, clientUrls, isLearner }) => ({
      ID: id,
      name: fromText(name),
      peerURLs: peerUrls.map(fromText),
      clientURLs: clientUrls.map(fromText),
      isLearner,
    })),
  };
}

const peerBodies = new BodyReader();

/**
 * Calls `take` with the whole body. If the body is too large, responds with 400 and `failure` instead. Does
 * nothing if the sender disconnects.
 */
export function readBytes(
  request: IncomingMessage,
  response: ServerResponse,
  bytesMax: number,
  failure: string,
  take: (bytes: Uint8Array) => void,
): void {
  const refuse = (): void => {
    response.setHeader('Connection', 'close');
    sendText(response, 400, `${failure}\n`);
  };
  peerBodies.read(request, bytesMax, refuse, (body) => {
    if (body !== null) take(plainBytes(body));
  });
}
