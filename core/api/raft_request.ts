/**
 * The payload of a normal Raft entry: an etcdserverpb.InternalRaftRequest, made of a header and one request.
 *
 * The header identifies the proposal and its user. Every member applies the request, and the proposing member
 * responds to the client. A real etcd's log can also contain v2 store requests, and requests of newer
 * versions, which decode as 'unknown'.
 */
import type { ByteString } from '../base/bytes.ts';
import { ProtobufError, ProtobufReader, ProtobufWriter } from '../base/protobuf.ts';
import { type LeaseCheckpointRequest, leaseCheckpointRequest } from './lease.ts';
import { type ClientRequest, rpcs, type Tagged, tagged } from './rpcs.ts';
import {
  bool,
  message,
  type MessageOf,
  type MessageSchema,
  messageSchema,
  optional,
  repeated,
  string,
  uint64Id,
} from './schema.ts';
import { type WireCodec, wireCodec } from './wire.ts';

export interface RequestHeader {
  /**
   * Lets the proposing member match the result to the waiting client. A real etcd's ids use all 64 bits.
   * Those above 2^53 decode as 0, which is safe because no client of a detcd member waits for them.
   */
  readonly ID: number;
  /** The requesting user, if auth is enabled. */
  readonly username?: ByteString;
  /**
   * The auth store's revision when the member accepted the request. It is checked again when the entry is
   * applied.
   */
  readonly auth_revision?: number;
  /**
   * If true, etcd 3.4 members may also apply this entry, so every member must check permissions by 3.4's
   * rules. This field is specific to detcd, and a real etcd skips it.
   */
  readonly as34?: boolean;
}

/**
 * Sets the cluster version. This and the next two requests (package membershippb) replace v2 requests in the
 * Raft log since etcd 3.5.
 */
const clusterVersionSetRequest = messageSchema('membershippb.ClusterVersionSetRequest', {
  /** Such as 3.5.0. */
  ver: string(1),
});
interface ClusterVersionSetRequest extends MessageOf<typeof clusterVersionSetRequest> {}

const attributes = messageSchema('membershippb.Attributes', {
  name: string(1),
  client_urls: repeated(string(2)),
});
interface MemberAttributes extends MessageOf<typeof attributes> {}

const clusterMemberAttrSetRequest = messageSchema('membershippb.ClusterMemberAttrSetRequest', {
  member_ID: uint64Id(1),
  member_attributes: optional(message<MemberAttributes>(2, attributes)),
});
interface ClusterMemberAttrSetRequest extends MessageOf<typeof clusterMemberAttrSetRequest> {}

const downgradeInfoSetRequest = messageSchema('membershippb.DowngradeInfoSetRequest', {
  enabled: bool(1),
  ver: string(2),
});
interface DowngradeInfoSetRequest extends MessageOf<typeof downgradeInfoSetRequest> {}

/** A login whose password has already been verified. Applying it records the token. */
const internalAuthenticateRequest = messageSchema('etcdserverpb.InternalAuthenticateRequest', {
  name: string(1),
  /** Always empty, to keep the password out of the log. */
  password: string(2),
  /** The random prefix of the token. Each member completes the token by appending the Raft entry's index. */
  simple_token: string(3),
});
interface InternalAuthenticateRequest extends MessageOf<typeof internalAuthenticateRequest> {}

interface RaftField<Body> {
  readonly number: number;
  /** The field's name in InternalRaftRequest, shown when a log is dumped. */
  readonly name: string;
  readonly schema: MessageSchema<Body>;
}

function field<Body>(number: number, name: string, schema: MessageSchema<Body>): RaftField<Body> {
  return { number, name, schema };
}

const legacyIdField = 1;
const v2Field = 2;
const headerField = 100;
/** The header field number of `as34`, chosen to be far from any that etcd may add. */
const as34Field = 1000;

/**
 * The request fields of InternalRaftRequest: client requests by kind, and internal requests that only members
 * propose.
 */
export const raftFields = {
  range: field(3, 'range', rpcs.range.request),
  put: field(4, 'put', rpcs.put.request),
  delete_range: field(5, 'delete_range', rpcs.delete_range.request),
  txn: field(6, 'txn', rpcs.txn.request),
  compact: field(7, 'compaction', rpcs.compact.request),
  lease_grant: field(8, 'lease_grant', rpcs.lease_grant.request),
  lease_revoke: field(9, 'lease_revoke', rpcs.lease_revoke.request),
  alarm: field(10, 'alarm', rpcs.alarm.request),
  lease_checkpoint: field<LeaseCheckpointRequest>(11, 'lease_checkpoint', leaseCheckpointRequest),
  auth_enable: field(1000, 'auth_enable', rpcs.auth_enable.request),
  auth_disable: field(1011, 'auth_disable', rpcs.auth_disable.request),
  internal_authenticate: field<InternalAuthenticateRequest>(
    1012,
    'authenticate',
    internalAuthenticateRequest,
  ),
  auth_status: field(1013, 'auth_status', rpcs.auth_status.request),
  user_add: field(1100, 'auth_user_add', rpcs.user_add.request),
  user_delete: field(1101, 'auth_user_delete', rpcs.user_delete.request),
  user_get: field(1102, 'auth_user_get', rpcs.user_get.request),
  user_change_password: field(1103, 'auth_user_change_password', rpcs.user_change_password.request),
  user_grant_role: field(1104, 'auth_user_grant_role', rpcs.user_grant_role.request),
  user_revoke_role: field(1105, 'auth_user_revoke_role', rpcs.user_revoke_role.request),
  user_list: field(1106, 'auth_user_list', rpcs.user_list.request),
  role_list: field(1107, 'auth_role_list', rpcs.role_list.request),
  role_add: field(1200, 'auth_role_add', rpcs.role_add.request),
  role_delete: field(1201, 'auth_role_delete', rpcs.role_delete.request),
  role_get: field(1202, 'auth_role_get', rpcs.role_get.request),
  role_grant_permission: field(1203, 'auth_role_grant_permission', rpcs.role_grant_permission.request),
  role_revoke_permission: field(1204, 'auth_role_revoke_permission', rpcs.role_revoke_permission.request),
  cluster_version_set: field<ClusterVersionSetRequest>(1300, 'cluster_version_set', clusterVersionSetRequest),
  cluster_member_attr_set: field<ClusterMemberAttrSetRequest>(
    1301,
    'cluster_member_attr_set',
    clusterMemberAttrSetRequest,
  ),
  downgrade_info_set: field<DowngradeInfoSetRequest>(1302, 'downgrade_info_set', downgradeInfoSetRequest),
};

export type RaftKind = keyof typeof raftFields;

/** The request body types, by kind. */
type RaftBodies = { readonly [Kind in RaftKind]: MessageOf<(typeof raftFields)[Kind]['schema']> };
export type RaftRequest = Tagged<RaftBodies>;

export interface InternalRaftRequest {
  readonly header: RequestHeader;
  readonly request: RaftRequest;
}

/** The decoded data of a normal entry. */
export type RaftEntry =
  | ({ readonly kind: 'v3' } & InternalRaftRequest)
  /** An etcdserverpb.Request of the v2 store: the data itself, or nested in an InternalRaftRequest. */
  | { readonly kind: 'v2'; readonly bytes: Uint8Array }
  /** No known request, probably from a newer version. `fields` lists the unknown field numbers. */
  | { readonly kind: 'unknown'; readonly header: RequestHeader; readonly fields: readonly number[] };

interface RaftCodec {
  readonly kind: RaftKind;
  readonly number: number;
  readonly body: WireCodec<unknown>;
}

const codecs: readonly RaftCodec[] = (Object.keys(raftFields) as RaftKind[]).map((kind) => ({
  kind,
  number: raftFields[kind].number,
  body: wireCodec(raftFields[kind].schema as unknown as MessageSchema<unknown>),
}));
const codecByKind: ReadonlyMap<string, RaftCodec> = new Map(codecs.map((codec) => [codec.kind, codec]));
const codecByNumber: ReadonlyMap<number, RaftCodec> = new Map(codecs.map((codec) => [codec.number, codec]));

/**
 * Whether this kind of client request can be stored in a Raft entry. That includes ranges and `auth_status`,
 * although a member serves them without the log. It excludes `authenticate`, which is proposed as
 * `internal_authenticate`.
 */
export function isRaftRequest(request: ClientRequest): request is ClientRequest & RaftRequest {
  return codecByKind.has(request.kind);
}

const entryWriter = new ProtobufWriter();

/**
 * Encodes an entry's data in field number order. The header (field 100) follows most requests but precedes
 * auth requests.
 */
export function encodeRaftRequest(entry: InternalRaftRequest): Uint8Array {
  const { header, request } = entry;
  const codec = codecByKind.get(request.kind);
  if (codec === undefined)
    throw new RangeError(
      `a ${request.kind} request cannot be encoded as a Raft entry, because it is never proposed`,
    );
  const writer = entryWriter;
  const body = (request as unknown as Readonly<Record<string, unknown>>)[request.kind];
  writer.reset();
  if (codec.number > headerField) writer.message(headerField, header, writeHeader);
  writer.message(codec.number, body, codec.body.encode);
  if (codec.number < headerField) writer.message(headerField, header, writeHeader);
  return writer.finish();
}

function writeHeader(writer: ProtobufWriter, header: RequestHeader): void {
  writer.varintNonZero(1, header.ID);
  writer.byteStringNonEmpty(2, header.username);
  writer.varintNonZero(3, header.auth_revision ?? 0);
  writer.varintNonZero(as34Field, header.as34 === true ? 1 : 0);
}

/**
 * Decodes an entry's data. As in etcd, anything that is not an InternalRaftRequest is treated as a v2
 * request. The two cannot be confused, because a v2 request's field 2 is a method name, which does not parse
 * as a message.
 */
export function readRaftEntry(bytes: Uint8Array): RaftEntry {
  try {
    return readFields(bytes);
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
    return { kind: 'v2', bytes };
  }
}

/** Returns the id in a v3 request's header without decoding the request, or null for any other entry. */
export function readProposalId(bytes: Uint8Array): number | null {
  try {
    const reader = new ProtobufReader(bytes);
    while (reader.next()) {
      if (reader.field === headerField) return readHeader(reader.message()).ID;
      reader.skip();
    }
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
  }
  return null;
}

export function readFields(bytes: Uint8Array): RaftEntry {
  const reader = new ProtobufReader(bytes);
  let header: RequestHeader = { ID: 0 };
  let request: RaftRequest | null = null;
  let v2: Uint8Array | null = null;
  const unknown: number[] = [];
  while (reader.next()) {
    const codec = codecByNumber.get(reader.field);
    if (codec !== undefined) {
      const { kind } = codec;
      request = tagged(kind, codec.body.decode(reader.message())) as unknown as RaftRequest;
    } else if (reader.field === headerField) header = readHeader(reader.message());
    else if (reader.field === v2Field) v2 = nestedMessage(reader);
    else if (reader.field === legacyIdField) reader.skip();
    else {
      unknown.push(reader.field);
      reader.skip();
    }
  }
  if (v2 !== null) return { kind: 'v2', bytes: v2 };
  return request === null ? { kind: 'unknown', header, fields: unknown } : { kind: 'v3', header, request };
}

/** Returns the bytes of a nested message. Throws ProtobufError if they do not parse as one. */
function nestedMessage(reader: ProtobufReader): Uint8Array {
  const bytes = reader.bytes();
  const inner = new ProtobufReader(bytes);
  while (inner.next()) inner.skip();
  return bytes;
}

function readHeader(reader: ProtobufReader): RequestHeader {
  const header: { -readonly [Field in keyof RequestHeader]: RequestHeader[Field] } = { ID: 0 };
  while (reader.next()) {
    if (reader.field === 1) header.ID = knownId(reader.intClamped());
    else if (reader.field === 2) header.username = reader.byteString();
    else if (reader.field === 3) header.auth_revision = reader.uint();
    else if (reader.field === as34Field) header.as34 = reader.bool();
    else reader.skip();
  }
  return header;
}

/** Maps request ids above 2^53 to 0. The protobuf reader returns such ids as clamped or negative numbers. */
function knownId(id: number): number {
  return id > 0 && id < Number.MAX_SAFE_INTEGER ? id : 0;
}
