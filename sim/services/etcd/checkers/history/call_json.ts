/**
 * Converts requests and responses to and from the JSON of history files (docs/how-to/check-a-history.md)
 * and traces. It walks the schemas of core/api, so a new field needs no change here.
 *
 *     { kind: 'put', put: { key, value, lease: 7n } }       {"kind":"put","key":"x","value":"1","lease":"7"}
 *     { kind: 'range', range: { key: '\x80' } }             {"kind":"range","key":{"hex":"80"}}
 *
 * A field that a request omits has its default. A field that a response omits was not recorded.
 */
import * as kv from '../../../../../core/api/kv.ts';
import { rpcs, tagged } from '../../../../../core/api/rpcs.ts';
import {
  type AnySchema,
  bool,
  camelCase,
  type MessageSchema,
  messageSchema,
  type NamedField,
  optional,
  type RawMessage,
  type ValueType,
} from '../../../../../core/api/schema.ts';
import * as watch from '../../../../../core/api/watch.ts';
import { type ByteString, fromText, toHex, toText } from '../../../../../core/base/bytes.ts';
import type { Fields } from '../../../../checkers/history/file_reading.ts';
import {
  bodyOf,
  checkedKinds,
  type EtcdRequest,
  type EtcdResponse,
  firstKeyOf,
  isBlindPut,
  operandFields,
  type ReceivedResponse,
  storeErrors,
  type WatchResponse,
  watchResponseKind,
} from './etcd_history.ts';

type Json = Record<string, unknown>;

/** A file is exact. A trace is for people: it has bytes as text, and omits options that change no result. */
type Destination = 'file' | 'trace';

// --- The layout of a message in JSON

/** The names that are not the camel case of the schema's. */
const renamed: Readonly<Record<string, string>> = {
  compare: 'compares',
  responses: 'results',
  raft_term: 'term',
  ID: 'lease',
  TTL: 'ttl',
};

/** The nested messages whose fields appear directly in their parent. */
const inlined = ['header', 'kv'];

interface Spelling<Message> {
  /** The fields that a file must have. */
  readonly required?: readonly (keyof Message)[];
  /** The fields that are written first, in this order. The required ones by default. */
  readonly first?: readonly (keyof Message)[];
  /** The conditions under which a trace has a field, where they differ from those of a file. */
  readonly inTrace?: { readonly [Name in keyof Message]?: (message: Message) => boolean };
}

function spell<Message>({ name }: MessageSchema<Message>, spelling: Spelling<NoInfer<Message>>) {
  return [name, spelling as Spelling<RawMessage>] as const;
}

const spellings = new Map([
  spell(kv.rangeRequest, {
    required: ['key'],
    first: ['key', 'range_end', 'limit', 'revision', 'serializable', 'count_only', 'keys_only'],
    inTrace: {
      limit: ({ limit = 0 }) => limit > 0,
      revision: ({ revision = 0 }) => revision > 0,
      sort_order: ({ sort_order: order, sort_target = 'KEY' }) =>
        order === 'DESCEND' || (order === 'ASCEND' && sort_target !== 'KEY'),
      sort_target: ({ sort_target }) => typeof sort_target === 'string' && sort_target !== 'KEY',
    },
  }),
  spell(kv.putRequest, {
    required: ['key', 'value'],
    first: ['key', 'value', 'prev_kv'],
    inTrace: { lease: (put) => !isBlindPut(put) },
  }),
  spell(kv.deleteRangeRequest, { required: ['key'] }),
  spell(kv.compare, {
    required: ['target', 'result', 'key'],
    first: ['target', 'result', 'key', 'range_end'],
  }),
  spell(kv.txnRequest, { required: ['compare', 'success', 'failure'] }),
  spell(kv.compactionRequest, { required: ['revision'], inTrace: { physical: () => false } }),
  spell(rpcs.lease_grant.request, { required: ['ID'] }),
  spell(rpcs.lease_revoke.request, { required: ['ID'] }),
  spell(rpcs.lease_keep_alive.request, { required: ['ID'] }),
  spell(kv.keyValue, { required: ['key', 'value'] }),
  spell(kv.rangeResponse, { required: ['kvs'] }),
  spell(kv.deleteRangeResponse, { required: ['deleted'] }),
  spell(kv.txnResponse, { required: ['succeeded', 'responses'] }),
  spell(rpcs.lease_keep_alive.response, { required: ['TTL'] }),
  spell(watch.event, { required: ['type', 'kv'] }),
  spell(watch.watchCreateRequest, {
    required: ['key'],
    first: ['key', 'range_end', 'start_revision', 'filters', 'prev_kv'],
    inTrace: {
      start_revision: ({ start_revision = 0 }) => start_revision > 0,
      watch_id: () => false,
      fragment: () => false,
    },
  }),
]);

interface JsonField extends Pick<NamedField, 'name' | 'type' | 'repeated' | 'presence'> {
  readonly json: string;
  readonly isRequired: boolean;
  readonly inTrace: ((message: RawMessage) => boolean) | undefined;
  readonly inline: Layout | null;
}

interface Layout {
  readonly fields: readonly JsonField[];
  /** The JSON names of the fields, including those of inlined messages. */
  readonly names: readonly string[];
}

const layouts = new Map<object, Layout>();

function layoutOf(schema: Pick<AnySchema, 'name' | 'fields'>): Layout {
  return layouts.getOrInsertComputed(schema, () => {
    const { required = [], first = required, inTrace } = spellings.get(schema.name) ?? {};
    const rank = ({ name }: NamedField): number =>
      first.includes(name) ? first.indexOf(name) : first.length;
    const fields = schema.fields
      .toSorted((a, b) => rank(a) - rank(b))
      .flatMap((field) => (field.name === 'filters' ? filterFlags.fields : field))
      .map(({ name, camelName, type, repeated, presence }) => ({
        name,
        type,
        repeated,
        presence,
        json: presence === 'oneof' ? 'operand' : (renamed[name] ?? camelName),
        isRequired: presence === 'oneof' || required.includes(name),
        inTrace: inTrace?.[name],
        inline: type.kind === 'message' && inlined.includes(name) ? layoutOf(type.schema()) : null,
      }));
    return { fields, names: [...new Set(fields.flatMap(({ json, inline }) => inline?.names ?? json))] };
  });
}

/** JSON has one flag for each of a watch's `filters`. */
const filterFlags = messageSchema('', { no_put: optional(bool(0)), no_delete: optional(bool(0)) });

const spelledNames = new Map<readonly string[], readonly string[]>();

/** Returns the JSON names of kinds or of an enum's values: `deleteRange`, `notEqual`. */
function jsonNames(names: readonly string[]): readonly string[] {
  return spelledNames.getOrInsertComputed(names, () => names.map((name) => camelCase(name.toLowerCase())));
}

const zeros = {
  bool: false,
  int64: 0,
  uint64: 0,
  uint32: 0,
  int64Id: 0n,
  uint64Id: 0n,
  bytes: '',
  string: '',
  message: undefined,
};

function zeroOf(type: ValueType): unknown {
  return type.kind === 'enum' ? type.names[0] : zeros[type.kind];
}

/** Whether a field is the operand of another target than that of this compare. */
function isOtherOperand({ name, presence }: JsonField, compare: RawMessage): boolean {
  return presence === 'oneof' && name !== operandFields[compare['target'] as kv.CompareTarget];
}

/**
 * Whether a field is a `prev_kv` that was requested. JSON has null if the key did not exist, and omits an
 * unknown pair. In memory, it is the other way round (see `pairBefore`).
 */
function isRequestedPair({ name }: JsonField, request: RawMessage | undefined): boolean {
  return name === 'prev_kv' && request?.['prev_kv'] === true;
}

/** Returns the request to which the result at an index of a txn's response belongs. */
function requestAt(txn: RawMessage | undefined, response: RawMessage, at: number): EtcdRequest | undefined {
  return (txn as Partial<kv.TxnRequest> | undefined)?.[response['succeeded'] ? 'success' : 'failure']?.[at];
}

// --- Writing

/** Converts a request to JSON. */
export function requestJson(request: EtcdRequest, to: Destination = 'file'): Json {
  const kind = nameJson(checkedKinds, request.kind);
  return write({ kind }, layoutOf(rpcs[request.kind].request), bodyOf(request), to);
}

/** Converts the response to a request to JSON. */
export function responseJson(request: EtcdRequest | undefined, response: EtcdResponse): Json {
  if (response.kind === 'error') return response;
  const [kind, layout] = [nameJson(checkedKinds, response.kind), layoutOf(rpcs[response.kind].response)];
  return write({ kind }, layout, bodyOf(response), 'file', request && bodyOf(request));
}

/** Adds a message's fields to `json`. If the message is a response, `request` is the body of its request. */
function write(json: Json, layout: Layout, message: RawMessage, to: Destination, request?: RawMessage): Json {
  for (const field of layout.fields) {
    const { type, inline } = field;
    const value = message[field.name];
    if (value === undefined && isRequestedPair(field, request)) json[field.json] = null;
    else if (!isWritten(field, message, to)) continue;
    else if (inline !== null) write(json, inline, value as RawMessage, to);
    else if (!field.repeated) json[field.json] = valueJson(type, value ?? zeroOf(type), to);
    else
      json[field.json] = (value as unknown[]).map((each, at) =>
        valueJson(type, each, to, requestAt(request, message, at)),
      );
  }
  return json;
}

function isWritten(field: JsonField, message: RawMessage, to: Destination): boolean {
  if (to === 'trace' && field.inTrace !== undefined) return field.inTrace(message);
  if (field.isRequired) return !isOtherOperand(field, message);
  const value = message[field.name];
  return (
    value !== undefined && value !== null && (field.presence === 'required' || value !== zeroOf(field.type))
  );
}

function valueJson(type: ValueType, value: unknown, to: Destination, request?: EtcdRequest): unknown {
  switch (type.kind) {
    case 'bytes':
    case 'string': {
      const text = toText(value as ByteString);
      return to === 'trace' || fromText(text) === value ? text : { hex: toHex(value as ByteString) };
    }
    case 'int64Id':
    case 'uint64Id':
      return String(value);
    case 'enum':
      return nameJson(type.names, value as string) ?? value;
    case 'message':
      if (type.schema().name === kv.requestOp.name) return requestJson(value as EtcdRequest, to);
      if (type.schema().name === kv.responseOp.name) return responseJson(request, value as EtcdResponse);
      return write({}, layoutOf(type.schema()), value as RawMessage, to);
    default:
      return value;
  }
}

function nameJson(names: readonly string[], name: string): string | undefined {
  return jsonNames(names)[names.indexOf(name)];
}

// --- Reading. Every function throws HistoryFormatError.

const txnKinds = ['put', 'range', 'delete_range', 'txn'] as const;
const responseKinds = [...checkedKinds, 'error'] as const;

/** Reads a request of one of these kinds. */
export function readRequest(
  fields: Fields,
  kinds: readonly EtcdRequest['kind'][] = checkedKinds,
): EtcdRequest {
  const kind = readName(fields, 'kind', kinds);
  return tagged(kind, readObject(fields, layoutOf(rpcs[kind].request), ['kind'])) as EtcdRequest;
}

/** Reads the response to a request. */
export function readResponse(fields: Fields, request: EtcdRequest | undefined): EtcdResponse {
  const kind = readName(fields, 'kind', responseKinds);
  if (kind === 'error') {
    readObject(fields, layoutOf(kv.responseHeader), ['kind', 'error']);
    return { kind, error: fields.oneOf('error', storeErrors) };
  }
  const body = readObject(fields, layoutOf(rpcs[kind].response), ['kind'], request && bodyOf(request));
  return tagged(kind, body) as EtcdResponse;
}

/** Reads a message from an object that has only its fields and `others`. */
function readObject(fields: Fields, layout: Layout, others: readonly string[], request?: RawMessage): Json {
  fields.refuseOthers([...others, ...layout.names]);
  return read(fields, layout, request);
}

function read(fields: Fields, layout: Layout, request?: RawMessage): Json {
  const message: Json = {};
  for (const field of layout.fields) {
    const { name, json, type, inline } = field;
    if (isOtherOperand(field, message)) continue;
    if (!field.isRequired && !(inline?.names.some((each) => fields.has(each)) ?? fields.has(json))) {
      if (isRequestedPair(field, request) && !fields.isNull(json)) message[name] = null;
    } else if (inline !== null) message[name] = read(fields, inline);
    else if (field.repeated && type.kind === 'message')
      message[name] = fields
        .children(json)
        .map((each, at) => readNested(each, type.schema(), requestAt(request, message, at)));
    else {
      const value = readValue(fields, field);
      if (field.isRequired || field.presence === 'required' || value !== zeroOf(type)) message[name] = value;
    }
  }
  return message;
}

function readValue(fields: Fields, { json, type, presence }: JsonField): unknown {
  switch (type.kind) {
    case 'bytes':
    case 'string':
      return readBytes(fields, json);
    case 'int64Id':
    case 'uint64Id':
      return readId(fields, json);
    case 'enum':
      // A client can set an option to a number that the enum does not define.
      return presence === 'optional' && fields.typeOf(json) === 'number'
        ? (type.names[fields.integer(json)] ?? fields.integer(json))
        : readName(fields, json, type.names);
    case 'message':
      return readNested(fields.child(json), type.schema());
    case 'bool':
      return fields.flag(json);
    default:
      return fields.integer(json);
  }
}

function readNested(fields: Fields, schema: AnySchema, request?: EtcdRequest): unknown {
  if (schema.name === kv.requestOp.name) return readRequest(fields, txnKinds);
  if (schema.name === kv.responseOp.name) return readResponse(fields, request);
  return readObject(fields, layoutOf(schema), []);
}

function readName<Name extends string>(fields: Fields, field: string, names: readonly Name[]): Name {
  const spelled = jsonNames(names);
  return names[spelled.indexOf(fields.oneOf(field, spelled))] as Name;
}

function readBytes(fields: Fields, name: string): ByteString {
  if (!fields.has(name) || fields.typeOf(name) !== 'object') {
    const text = fields.text(name);
    const bytes = fromText(text);
    return bytes === text || toText(bytes) === text
      ? bytes
      : fields.fail(name, 'valid Unicode, or {"hex":...}');
  }
  const binary = fields.child(name);
  binary.refuseOthers(['hex']);
  const hex = binary.text('hex');
  if (hex.length % 2 === 1 || /[^\da-f]/i.test(hex)) binary.fail('hex', 'pairs of hexadecimal digits');
  return hex.replace(/../g, (digits) => String.fromCharCode(Number.parseInt(digits, 16))) as ByteString;
}

/** Reads a 64-bit id from a decimal string. */
export function readId(fields: Fields, name: string): bigint {
  const text = fields.text(name);
  return /^-?\d+$/.test(text) ? BigInt(text) : fields.fail(name, 'an id as a string of digits');
}

// --- Watches

const watchLayout = layoutOf(watch.watchCreateRequest);
const updateLayout = layoutOf({
  name: '',
  fields: watch.watchResponse.fields.filter(({ name }) => name !== 'events'),
});
const eventLayout = layoutOf({
  name: watch.event.name,
  fields: [...watch.event.fields, ...messageSchema('', { is_create: bool(0) }).fields],
});

/** Converts the request that creates a watch to JSON. */
export function watchRequestJson(request: watch.WatchCreateRequest, to: Destination = 'file'): Json {
  const { filters = [] } = request;
  const flags = { no_put: filters.includes('NOPUT'), no_delete: filters.includes('NODELETE') };
  return write(
    {},
    watchLayout,
    { ...request, ...flags, ...(to === 'trace' && { key: firstKeyOf(request) }) },
    to,
  );
}

/** Reads the request that creates a watch. */
export function readWatchRequest(fields: Fields): watch.WatchCreateRequest {
  const { no_put, no_delete, ...request } = readObject(fields, watchLayout, []);
  const filters = [...(no_put ? ['NOPUT'] : []), ...(no_delete ? ['NODELETE'] : [])];
  return { ...request, ...(filters.length > 0 && { filters }) } as unknown as watch.WatchCreateRequest;
}

/** Converts a response to JSON. `request` has created the watch. */
export function watchResponseJson(request: watch.WatchCreateRequest, received: ReceivedResponse): Json {
  const { ns, sequence, response } = received;
  const json = write({ kind: watchResponseKind(response) }, updateLayout, { ...response }, 'file');
  const events = response.events?.map((event) =>
    write({}, eventLayout, { ...event }, 'file', { ...request }),
  );
  return { ...json, events, at: [ns, sequence] };
}

/** Reads a response. `request` has created the watch. */
export function readWatchResponse(fields: Fields, request: watch.WatchCreateRequest): ReceivedResponse {
  const stated = readObject(fields, updateLayout, ['kind', 'at', 'events']);
  const [ns, sequence] = fields.timestamp('at');
  const kind = fields.oneOf('kind', ['created', 'events', 'progress', 'canceled']);
  const events = (fields.has('events') ? fields.children('events') : []).map((each) => {
    const event = readObject(each, eventLayout, [], { ...request });
    return each.has('modRevision') ? event : each.fail('modRevision', 'an integer');
  });
  const response = {
    header: { revision: fields.integer('revision') },
    created: kind === 'created',
    canceled: kind === 'canceled',
    compact_revision: 0,
    fragment: false,
    events: kind === 'events' && events.length === 0 ? null : events,
  };
  return { ns, sequence, response: Object.assign(response, stated) as unknown as WatchResponse };
}
