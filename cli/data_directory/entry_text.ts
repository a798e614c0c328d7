/**
 * Formats Raft log entries, from detcd or etcd: v3 and v2 requests and membership changes. Passwords and
 * their hashes are never printed.
 */
import type { Compare, CompareResult, PutRequest, RequestOp, TxnRequest } from '../../core/api/kv.ts';
import { raftFields, type RaftKind } from '../../core/api/raft_request.ts';
import type { AnySchema, NamedField } from '../../core/api/schema.ts';
import { decodeRequest } from '../../core/api/wire.ts';
import { type ByteString, toBytes } from '../../core/base/bytes.ts';
import { ProtobufError, ProtobufReader } from '../../core/base/protobuf.ts';
import { type Entry, EntryType } from '../../core/raft/entry.ts';
import { optionsOf } from '../../sim/services/etcd/checkers/history/call_format.ts';
import {
  formatFields,
  hexId,
  jsonText,
  type MessageFormat,
  quoted,
  type FieldFormat,
  unknownField,
} from './readable.ts';

type EntryKind = 'empty' | 'conf change' | 'v2 request' | 'request' | 'unknown';

interface EntryDescription {
  readonly kind: EntryKind;
  readonly text: string;
}

/** Describes an entry's data. Malformed data is described as 'unknown'. */
export function describeEntry(entry: Entry): EntryDescription {
  const { data, type } = entry;
  try {
    if (type === EntryType.confChange) return { kind: 'conf change', text: confChange(data) };
    if (type === EntryType.confChangeV2) return { kind: 'conf change', text: confChangeV2(data) };
    if (data.length === 0) return { kind: 'empty', text: "the first entry of a leader's term" };
    const v2 = formatV2Request(data);
    return v2 === null ? { kind: 'request', text: raftRequest(data) } : { kind: 'v2 request', text: v2 };
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
    return { kind: 'unknown', text: `${data.length} bytes ${quoted(data)}` };
  }
}

/** Whether an entry is a request of a kind that has a password, its hash or a token. */
export function hasSecret(entry: Entry): boolean {
  if (describeEntry(entry).kind !== 'request') return false;
  for (const reader = new ProtobufReader(entry.data); reader.next(); reader.skip()) {
    const [, fields = {}] = requestSchema[reader.field] ?? [];
    if (Object.values(fields).some(([, format]) => format === 'secret')) return true;
  }
  return false;
}

const changeNames = ['add voter', 'remove', 'update', 'add learner'];

function changeName(number: number): string {
  return changeNames[number] ?? `change of type ${number}`;
}

/** Formats a raftpb.ConfChange. Its context field holds the member as JSON. */
function confChange(data: Uint8Array): string {
  const reader = new ProtobufReader(data);
  let type = 0;
  let node = 0n;
  let context = '';
  while (reader.next()) {
    if (reader.field === 2) type = reader.uint();
    else if (reader.field === 3) node = reader.uint64();
    else if (reader.field === 4) context = formatContext(reader.bytes());
    else reader.skip();
  }
  return `${changeName(type)} ${hexId(node)}${context}`;
}

function confChangeV2(data: Uint8Array): string {
  const reader = new ProtobufReader(data);
  const parts: string[] = [];
  const transitions = ['', ' (joint, left automatically)', ' (joint, left on request)'];
  let transition = 0;
  let context = '';
  while (reader.next()) {
    if (reader.field === 1) transition = reader.uint();
    else if (reader.field === 2) parts.push(singleChange(reader.message()));
    else if (reader.field === 3) context = formatContext(reader.bytes());
    else reader.skip();
  }
  // An empty change with the default transition leaves the joint configuration.
  const nothing = transition === 0 ? 'leave the joint configuration' : 'no change';
  const changes = parts.length === 0 ? nothing : parts.join(', ');
  return `${changes}${transitions[transition] ?? ` (transition ${transition})`}${context}`;
}

function singleChange(reader: ProtobufReader): string {
  let type = 0;
  let node = 0n;
  while (reader.next()) {
    if (reader.field === 1) type = reader.uint();
    else if (reader.field === 2) node = reader.uint64();
    else reader.skip();
  }
  return `${changeName(type)} ${hexId(node)}`;
}

/**
 * The most bytes of a conf change's context to print. It is above the usual limit for values, so that all of
 * a member's URLs appear.
 */
const contextBytesMax = 512;

function formatContext(bytes: Uint8Array): string {
  return bytes.length === 0 ? '' : ` ${jsonText(bytes, contextBytesMax)}`;
}

/** The field numbers of InternalRaftRequest's header and its legacy ID. */
const headerField = 100;
const idField = 1;

/** Formats an etcdserverpb.InternalRaftRequest, followed by its user if it has one. */
function raftRequest(data: Uint8Array): string {
  const reader = new ProtobufReader(data);
  const parts: string[] = [];
  let userSuffix = '';
  while (reader.next()) {
    if (reader.field === headerField) userSuffix = formatUser(reader.message());
    else if (reader.field === idField) reader.skip();
    else parts.push(requestField(reader));
  }
  if (parts.length === 0) throw new ProtobufError('the entry holds no request');
  return parts.join(', ') + userSuffix;
}

function requestField(reader: ProtobufReader): string {
  const kind = kvKinds[reader.field];
  if (kind !== undefined) return formatKvRequest(decodeRequest(kind, reader.bytes()) as RequestOp);
  const known = requestSchema[reader.field] ?? newerRequests[reader.field];
  if (known === undefined) return `unknown request: ${unknownField(reader)}`;
  const [name, fields] = known;
  const formatted = formatFields(reader.message(), fields);
  return formatted === '' ? name : `${name} ${formatted}`;
}

function formatUser(header: ProtobufReader): string {
  let user = '';
  while (header.next()) {
    if (header.field === 2) user = ` by user ${quoted(header.bytes())}`;
    else header.skip();
  }
  return user;
}

/** Transactions can nest without limit. Levels deeper than this are elided. */
const levelsMax = 8;

/** Formats a put, range, delete or txn request. */
function formatKvRequest(request: RequestOp, levels = levelsMax): string {
  if (request.kind === 'txn') return levels === 0 ? 'txn ...' : formatTxn(request.txn, levels - 1);
  const options = optionsOf(request, 'key', 'range_end', 'value', 'lease');
  if (request.kind === 'put') return [formatPut(request.put), ...options].join(' ');
  const { key, range_end } = request.kind === 'range' ? request.range : request.delete_range;
  return [request.kind === 'range' ? 'get' : 'delete', formatKeys(key, range_end), ...options].join(' ');
}

function show(text: ByteString): string {
  return quoted(toBytes(text));
}

function formatPut(put: PutRequest): string {
  const lease = put.lease === undefined || put.lease === 0n ? '' : ` lease ${hexId(put.lease)}`;
  const value = put.ignore_value === true ? '' : ` = ${show(put.value ?? ('' as ByteString))}`;
  return `put ${show(put.key)}${value}${lease}`;
}

/** Formats a key or a range. An end of "\0" means that the range is unbounded. */
function formatKeys(key: ByteString, end: ByteString | undefined): string {
  if (end === undefined || end === '') return show(key);
  return end === '\0' ? `[${show(key)}, end)` : `[${show(key)}, ${show(end)})`;
}

function formatTxn({ compare, success, failure }: TxnRequest, levels: number): string {
  const condition = compare.length === 0 ? '' : ` if ${compare.map(formatCompare).join(' and ')}`;
  const otherwise = failure.length === 0 ? '' : ` else ${operations(failure, levels)}`;
  return `txn${condition} then ${operations(success, levels)}${otherwise}`;
}

function operations(list: readonly RequestOp[], levels: number): string {
  return `{${list.map((op) => formatKvRequest(op, levels)).join('; ')}}`;
}

const operators: Readonly<Record<CompareResult, string>> = {
  EQUAL: '=',
  GREATER: '>',
  LESS: '<',
  NOT_EQUAL: '!=',
};

function formatCompare(compare: Compare): string {
  const left = `${compare.target.toLowerCase()}(${formatKeys(compare.key, compare.range_end)})`;
  return `${left} ${operators[compare.result]} ${operand(compare)}`;
}

function operand(compare: Compare): string {
  if (compare.target === 'VALUE') return show(compare.value);
  if (compare.target === 'LEASE') return hexId(compare.lease);
  if (compare.target === 'VERSION') return String(compare.version);
  return String(compare.target === 'CREATE' ? compare.create_revision : compare.mod_revision);
}

const methods: readonly string[] = ['GET', 'QGET', 'PUT', 'POST', 'DELETE', 'HEAD', 'SYNC'];

/** The names of etcdserverpb.Request's string and number fields, by field number. */
const texts: Readonly<Record<number, string>> = { 3: 'path', 4: 'value', 6: 'prev_value' };
const numbers: Readonly<Record<number, string>> = {
  5: 'dir',
  7: 'prev_index',
  8: 'prev_exist',
  9: 'expiration',
  10: 'wait',
  11: 'since',
  12: 'recursive',
  13: 'sorted',
  14: 'quorum',
  15: 'time',
  16: 'stream',
  17: 'refresh',
};

/**
 * Formats a v2 request, such as `PUT /0/version "3.4.0"`, followed by its non-default options. Returns null
 * if `data` is not a v2 request. Throws ProtobufError.
 *
 * Field 2 distinguishes the two types. It is an HTTP method in a v2 request and a message in an
 * InternalRaftRequest.
 */
function formatV2Request(data: Uint8Array): string | null {
  const reader = new ProtobufReader(data);
  const method = methodOf(reader);
  if (method === null) return null;
  const parts = [method];
  while (reader.next()) {
    const text = texts[reader.field];
    const number = numbers[reader.field];
    if (text !== undefined) parts.push(textPart(text, reader.bytes()));
    else if (number !== undefined) parts.push(numberPart(number, reader.uint64()));
    else reader.skip();
  }
  return parts.filter((part) => part !== '').join(' ');
}

function methodOf(reader: ProtobufReader): string | null {
  if (nextField(reader) !== 1) return null;
  reader.skip();
  if (nextField(reader) !== 2) return null;
  const bytes = reader.bytes();
  return methods.find((method) => quoted(bytes) === `"${method}"`) ?? null;
}

function nextField(reader: ProtobufReader): number {
  return reader.next() ? reader.field : 0;
}

function textPart(name: string, bytes: Uint8Array): string {
  if (bytes.length === 0) return '';
  const printed = quoted(bytes);
  if (name === 'value') return jsonText(bytes);
  if (name === 'path') return /^"[\w/.-]+"$/.test(printed) ? printed.slice(1, -1) : printed;
  return `${name}=${printed}`;
}

// etcd writes prev_exist only if it is set, so false is meaningful and must be printed.
function numberPart(name: string, value: bigint): string {
  if (name === 'prev_exist') return `prev_exist=${value !== 0n}`;
  return value === 0n ? '' : `${name}=${BigInt.asIntN(64, value)}`;
}

/** The names of fields to redact. etcd 3.4 logs some of them in plaintext. */
const secret = /password|token/i;

/** Derives a `MessageFormat` from a schema. An absent enum is printed as its first value. */
export function messageFormatOf({ fields }: Pick<AnySchema, 'fields'>): MessageFormat {
  return Object.fromEntries(
    fields.map((field) => {
      const { number, name, type } = field;
      const printed = [name, fieldFormatOf(field)] as const;
      return [number, type.kind === 'enum' ? ([...printed, type.names[0]] as const) : printed];
    }),
  ) as MessageFormat;
}

function fieldFormatOf({ name, type }: NamedField): FieldFormat {
  switch (type.kind) {
    case 'bytes':
    case 'string':
      return secret.test(name) ? 'secret' : 'text';
    case 'bool':
      return 'flag';
    case 'int64Id':
    case 'uint64Id':
      return 'id';
    case 'enum':
      return type.names;
    case 'message':
      return messageFormatOf(type.schema());
    default:
      return 'number';
  }
}

/** The key-value request kinds by field number. `formatKvRequest` prints these like commands. */
const kvKinds: Readonly<Record<number, RequestOp['kind']>> = Object.fromEntries(
  (['range', 'put', 'delete_range', 'txn'] as const).map((kind) => [raftFields[kind].number, kind]),
);

/** The requests of newer releases that detcd's members have no schema for. */
const newerRequests: typeof requestSchema = { 9900: ['downgrade version test', { 1: ['ver', 'text'] }] };

/** The name and format of every other request, by field number. */
const requestSchema: Readonly<Record<number, readonly [name: string, fields: MessageFormat]>> =
  Object.fromEntries(
    (Object.keys(raftFields) as RaftKind[])
      .filter((kind) => kvKinds[raftFields[kind].number] === undefined)
      .map((kind) => {
        const { number, schema } = raftFields[kind];
        return [number, [kind.replaceAll('_', ' '), messageFormatOf(schema)]];
      }),
  );
