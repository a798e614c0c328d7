/**
 * Entries of the log in words, etcd's own among them: requests of the v3 and the v2 store, changes of the membership. Passwords and their
 * hashes are never shown.
 */
import type {
  Compare,
  CompareResult,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from '../../core/api/kv.ts';
import { raftFields, type RaftKind } from '../../core/api/raft_request.ts';
import type { AnySchema, NamedField } from '../../core/api/schema.ts';
import { decodeRequest } from '../../core/api/wire.ts';
import { type ByteString, toBytes } from '../../core/base/bytes.ts';
import { ProtobufError, ProtobufReader } from '../../core/base/protobuf.ts';
import { type Entry, EntryType } from '../../core/raft/entry.ts';
import {
  fieldWords,
  hexId,
  jsonText,
  type MessageWords,
  quoted,
  type Show,
  unknownField,
} from './readable.ts';

type EntryKind = 'empty' | 'conf change' | 'v2 request' | 'request' | 'unknown';

interface EntryWords {
  readonly kind: EntryKind;
  readonly text: string;
}

/** What an entry's data says; never throws. */
export function entryWords(entry: Entry): EntryWords {
  const { data, type } = entry;
  try {
    if (type === EntryType.confChange) return { kind: 'conf change', text: confChange(data) };
    if (type === EntryType.confChangeV2) return { kind: 'conf change', text: confChangeV2(data) };
    if (data.length === 0) return { kind: 'empty', text: 'a leader opened its term' };
    const v2 = v2Words(data);
    return v2 === null ? { kind: 'request', text: raftRequest(data) } : { kind: 'v2 request', text: v2 };
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
    return { kind: 'unknown', text: `${data.length} bytes ${quoted(data)}` };
  }
}

const changeNames = ['add voter', 'remove', 'update', 'add learner'];

function changeName(number: number): string {
  return changeNames[number] ?? `change of type ${number}`;
}

/** raftpb.ConfChange; its context is the member as JSON. */
function confChange(data: Uint8Array): string {
  const reader = new ProtobufReader(data);
  let type = 0;
  let node = 0n;
  let context = '';
  while (reader.next()) {
    if (reader.field === 2) type = reader.uint();
    else if (reader.field === 3) node = reader.uint64();
    else if (reader.field === 4) context = contextWords(reader.bytes());
    else reader.skip();
  }
  return `${changeName(type)} ${hexId(node)}${context}`;
}

function confChangeV2(data: Uint8Array): string {
  const reader = new ProtobufReader(data);
  const parts: string[] = [];
  const transitions = ['', ' (joint, left by itself)', ' (joint, left on request)'];
  let transition = 0;
  let context = '';
  while (reader.next()) {
    if (reader.field === 1) transition = reader.uint();
    else if (reader.field === 2) parts.push(singleChange(reader.message()));
    else if (reader.field === 3) context = contextWords(reader.bytes());
    else reader.skip();
  }
  // Without a transition of its own, an empty change is the way out of a joint configuration.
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

/** A member has several addresses, and they are what one looks for. */
const contextBytesMax = 512;

function contextWords(bytes: Uint8Array): string {
  return bytes.length === 0 ? '' : ` ${jsonText(bytes, contextBytesMax)}`;
}

/** raft_internal's header (field 100) and the first version's id. */
const headerField = 100;
const idField = 1;

/** etcdserverpb.InternalRaftRequest. */
function raftRequest(data: Uint8Array): string {
  const reader = new ProtobufReader(data);
  const parts: string[] = [];
  let who = '';
  while (reader.next()) {
    if (reader.field === headerField) who = userWords(reader.message());
    else if (reader.field === idField) reader.skip();
    else parts.push(requestField(reader));
  }
  if (parts.length === 0) throw new ProtobufError('no request');
  return parts.join(', ') + who;
}

function requestField(reader: ProtobufReader): string {
  const kind = kvKinds[reader.field];
  if (kind !== undefined) return kvWords(decodeRequest(kind, reader.bytes()) as RequestOp);
  const known = requestSchema[reader.field];
  if (known === undefined) return `unknown request: ${unknownField(reader)}`;
  const [name, fields] = known;
  const words = fieldWords(reader.message(), fields);
  return words === '' ? name : `${name} ${words}`;
}

function userWords(header: ProtobufReader): string {
  let user = '';
  while (header.next()) {
    if (header.field === 2) user = ` by user ${quoted(header.bytes())}`;
    else header.skip();
  }
  return user;
}

/** Txns in txns that are told; those in them are too deep to be read, and there may be any number of levels. */
const levelsShown = 8;

/** A put, range, delete or txn in words. */
function kvWords(request: RequestOp, levels = levelsShown): string {
  if (request.kind === 'put') return putWords(request.put);
  if (request.kind === 'range') return rangeWords(request.range);
  if (request.kind === 'delete_range') return deleteWords(request.delete_range);
  return levels === 0 ? 'txn ...' : txnWords(request.txn, levels - 1);
}

function show(text: ByteString): string {
  return quoted(toBytes(text));
}

function flags(request: object, names: readonly string[]): string {
  const fields = request as Readonly<Record<string, unknown>>;
  return names
    .filter((name) => fields[name] !== undefined && fields[name] !== false && fields[name] !== 0)
    .map((name) => (fields[name] === true ? ` ${name}` : ` ${name}=${String(fields[name])}`))
    .join('');
}

function putWords(put: PutRequest): string {
  const lease = put.lease === undefined || put.lease === 0n ? '' : ` lease ${hexId(put.lease)}`;
  const value = put.ignore_value === true ? '' : ` = ${show(put.value ?? ('' as ByteString))}`;
  return `put ${show(put.key)}${value}${lease}${flags(put, ['prev_kv', 'ignore_value', 'ignore_lease'])}`;
}

/** One key, or an interval; an end of one zero byte means that there is none. */
function keysWords(key: ByteString, end: ByteString | undefined): string {
  if (end === undefined || end === '') return show(key);
  return end === '\0' ? `[${show(key)}, end)` : `[${show(key)}, ${show(end)})`;
}

const rangeOptions = [
  'limit',
  'revision',
  'sort_order',
  'sort_target',
  'serializable',
  'keys_only',
  'count_only',
  'min_mod_revision',
  'max_mod_revision',
  'min_create_revision',
  'max_create_revision',
] as const;

function rangeWords(range: RangeRequest): string {
  return `get ${keysWords(range.key, range.range_end)}${flags(range, rangeOptions)}`;
}

function deleteWords(request: DeleteRangeRequest): string {
  return `delete ${keysWords(request.key, request.range_end)}${flags(request, ['prev_kv'])}`;
}

function txnWords({ compare, success, failure }: TxnRequest, levels: number): string {
  const condition = compare.length === 0 ? '' : ` if ${compare.map(compareWords).join(' and ')}`;
  const otherwise = failure.length === 0 ? '' : ` else ${operations(failure, levels)}`;
  return `txn${condition} then ${operations(success, levels)}${otherwise}`;
}

function operations(list: readonly RequestOp[], levels: number): string {
  return `{${list.map((op) => kvWords(op, levels)).join('; ')}}`;
}

const signs: Readonly<Record<CompareResult, string>> = {
  EQUAL: '=',
  GREATER: '>',
  LESS: '<',
  NOT_EQUAL: '!=',
};

function compareWords(compare: Compare): string {
  const left = `${compare.target.toLowerCase()}(${keysWords(compare.key, compare.range_end)})`;
  return `${left} ${signs[compare.result]} ${operand(compare)}`;
}

function operand(compare: Compare): string {
  if (compare.target === 'VALUE') return show(compare.value);
  if (compare.target === 'LEASE') return hexId(compare.lease);
  if (compare.target === 'VERSION') return String(compare.version);
  return String(compare.target === 'CREATE' ? compare.create_revision : compare.mod_revision);
}

const methods: readonly string[] = ['GET', 'QGET', 'PUT', 'POST', 'DELETE', 'HEAD', 'SYNC'];

/** etcdserverpb.Request: its texts and numbers but for the id, in the order of the fields. */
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
 * A request of the old API in words, null if the data is none: `PUT /0/version "3.4.0"`, then what is not at its default. Its second
 * field is the method; in an InternalRaftRequest it is a message, and no method's name reads as one. Throws ProtobufError.
 */
function v2Words(data: Uint8Array): string | null {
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
  const shown = quoted(bytes);
  if (name === 'value') return jsonText(bytes);
  if (name === 'path') return /^"[\w/.-]+"$/.test(shown) ? shown.slice(1, -1) : shown;
  return `${name}=${shown}`;
}

// prev_exist false is a condition of its own, but then it is a pointer that may be absent: etcd writes it only if it is set.
function numberPart(name: string, value: bigint): string {
  if (name === 'prev_exist') return `prev_exist=${value !== 0n}`;
  return value === 0n ? '' : `${name}=${BigInt.asIntN(64, value)}`;
}

/** Fields that must not be shown: an etcd 3.4 has some of them in its log in the clear. */
const secret = /password|token/i;

/** A message's fields by number, named as in the protocol. An enum that is absent has its first value. */
export function wordsOf({ fields }: Pick<AnySchema, 'fields'>): MessageWords {
  return Object.fromEntries(
    fields.map((field) => {
      const { number, name, type } = field;
      const shown = [name, showOf(field)] as const;
      return [number, type.kind === 'enum' ? ([...shown, type.names[0]] as const) : shown];
    }),
  ) as MessageWords;
}

function showOf({ name, type }: NamedField): Show {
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
      return wordsOf(type.schema());
    default:
      return 'number';
  }
}

/** By the field's number: requests that are told like a command (see kvWords). */
const kvKinds: Readonly<Record<number, RequestOp['kind']>> = Object.fromEntries(
  (['range', 'put', 'delete_range', 'txn'] as const).map((kind) => [raftFields[kind].number, kind]),
);

/** By the field's number, of all others: the request's name and its fields. */
const requestSchema: Readonly<Record<number, readonly [name: string, fields: MessageWords]>> =
  Object.fromEntries(
    (Object.keys(raftFields) as RaftKind[])
      .filter((kind) => kvKinds[raftFields[kind].number] === undefined)
      .map((kind) => {
        const { number, schema } = raftFields[kind];
        return [number, [kind.replaceAll('_', ' '), wordsOf(schema)]];
      }),
  );
