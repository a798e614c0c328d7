/**
 * Requests, responses and errors in the format of etcd's JSON gateway, which serves POST at paths such as
 * /v3/kv/put:
 *
 *     {"key":"Zm9v","value":"YmFy","lease":"7"}      bytes are base64, 64-bit integers are strings
 */
import { decodeBase64Loosely, encodeBase64 } from '../base/base64.ts';
import { type ByteString, fromText, toText } from '../base/bytes.ts';
import { jsonDepthMax, jsonValuesMax } from '../limits.ts';
import { type ErrorResponse, type GrpcCode, grpcCodes } from './errors.ts';
import { type ClientRequest, type RequestKind, requestKinds, rpcs, snapshotRpc, watchRpc } from './rpcs.ts';
import type { AnySchema, MessageSchema, NamedField, RawMessage, ValueType } from './schema.ts';
import { requestOf, rpcOf, zeroMessage } from './wire.ts';

const kindByPath: ReadonlyMap<string, RequestKind> = new Map(
  requestKinds.flatMap((kind) => rpcs[kind].httpPaths.map((path) => [path, kind] as const)),
);

/** Returns the RPC served at a gateway path such as /v3/kv/put, or null. */
export function routeOf(path: string): RequestKind | 'watch' | 'snapshot' | null {
  if (watchRpc.httpPaths.includes(path)) return 'watch';
  if (snapshotRpc.httpPaths.includes(path)) return 'snapshot';
  return kindByPath.get(path) ?? null;
}

/** Decodes a message from the gateway's JSON format. Throws JsonError on invalid input. */
export function requestFromJson(kind: RequestKind, text: string): ClientRequest {
  return requestOf(kind, messageFromJson(rpcOf(kind).request, text));
}

/** Encodes an error response body. `httpStatusOf` gives the matching status. */
export function errorToJson(error: ErrorResponse): string {
  return `{"code":${error.code},"message":${quote(error.message)}}`;
}

const httpStatuses: ReadonlyMap<GrpcCode, number> = new Map<GrpcCode, number>([
  [grpcCodes.CANCELLED, 499],
  [grpcCodes.INVALID_ARGUMENT, 400],
  [grpcCodes.DEADLINE_EXCEEDED, 504],
  [grpcCodes.NOT_FOUND, 404],
  [grpcCodes.PERMISSION_DENIED, 403],
  [grpcCodes.RESOURCE_EXHAUSTED, 429],
  [grpcCodes.FAILED_PRECONDITION, 400],
  [grpcCodes.OUT_OF_RANGE, 400],
  [grpcCodes.UNIMPLEMENTED, 501],
  [grpcCodes.UNAVAILABLE, 503],
  [grpcCodes.UNAUTHENTICATED, 401],
]);

/** The HTTP status that the gateway gives an error of this gRPC code. */
export function httpStatusOf(code: GrpcCode): number {
  return httpStatuses.get(code) ?? 500;
}

// --- Encoding messages as JSON

/**
 * Encodes a message as etcd's JSON gateway does. Fields keep their .proto names and order, and zero
 * values are omitted. 64-bit integers are strings, bytes are base64 and enums are names. There is no
 * whitespace.
 */
export function messageToJson<T>(schema: MessageSchema<T>, value: T): string {
  const { toFields } = schema;
  const fields = toFields === undefined ? (value as unknown as RawMessage) : toFields(value);
  const members: string[] = [];
  for (const spec of schema.fields) {
    const field = fields[spec.name];
    if (field === undefined || isLeftOut(spec, field)) continue;
    members.push(`${quote(spec.name)}:${fieldToJson(spec, field)}`);
  }
  return `{${members.join(',')}}`;
}

/**
 * Whether the JSON output omits this field. Zero values and empty lists are omitted, but oneof fields and
 * nested messages are printed even when they are zero.
 */
export function isLeftOut(spec: NamedField, value: unknown): boolean {
  if (spec.repeated) return (value as readonly unknown[]).length === 0;
  return spec.presence !== 'oneof' && isZero(spec.type, value);
}

function isZero(type: ValueType, value: unknown): boolean {
  if (type.kind === 'enum') return value === type.names[0];
  return value === 0 || value === 0n || value === '' || value === false;
}

/** The JSON value of one field, without its name. */
export function fieldToJson(spec: NamedField, value: unknown): string {
  if (!spec.repeated) return valueToJson(spec.type, value);
  return `[${(value as readonly unknown[]).map((element) => valueToJson(spec.type, element)).join(',')}]`;
}

function valueToJson(type: ValueType, value: unknown): string {
  switch (type.kind) {
    case 'bool':
    case 'uint32':
      return String(value);
    case 'int64':
    case 'uint64':
    case 'int64Id':
    case 'uint64Id':
      return `"${String(value)}"`;
    case 'bytes':
      return `"${encodeBase64(value as ByteString)}"`;
    case 'string':
      return quote(toText(value as ByteString));
    case 'enum':
      return typeof value === 'number' ? String(value) : `"${String(value)}"`;
    case 'message':
      return messageToJson(type.schema() as MessageSchema<AnySchema>, value as AnySchema);
  }
}

/**
 * Quotes a string like Go's encoding/json: escapes HTML characters and line separators, and uses short
 * escapes only for \n, \r and \t.
 */
export function quote(text: string): string {
  // oxlint-disable-next-line no-control-regex
  const escaped = text.replace(/["\\\u0000-\u001f<>&\u2028\u2029]/g, (character) => {
    const short = shortEscapes.get(character);
    return short ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  });
  return `"${escaped}"`;
}

const shortEscapes: ReadonlyMap<string, string> = new Map([
  ['"', '\\"'],
  ['\\', '\\\\'],
  ['\n', '\\n'],
  ['\r', '\\r'],
  ['\t', '\\t'],
]);

// --- Decoding messages from JSON

/**
 * Decodes a message as etcd's gateway does. It accepts .proto or camelCase field names, integers as numbers
 * or strings, and enums by name or number. It treats null as absent, and reads an empty string as {}. It
 * ignores unknown fields, unknown names of enum values, and any text after the message.
 *
 * Throws a JsonError that names the invalid field.
 */
export function messageFromJson<T>(schema: MessageSchema<T>, text: string, valuesMax = jsonValuesMax): T {
  const [value = new JsonObject()] = parseJson(text, valuesMax);
  return fromValue(schema, value, '');
}

/** Like `messageFromJson`, for the body of a streaming RPC, which has any number of requests in a row. */
export function messagesFromJson<T>(schema: MessageSchema<T>, text: string): T[] {
  return Array.from(parseJson(text, jsonValuesMax), (value) => fromValue(schema, value, ''));
}

function fromValue<T>(schema: MessageSchema<T>, value: JsonValue, path: string): T {
  const object = objectOf(value, path);
  const fields: Record<string, unknown> = {};
  /** The field of the message's oneof that was given. No message has two oneofs. */
  let chosen: string | null = null;
  for (const spec of schema.fields) {
    const at = path === '' ? spec.name : `${path}.${spec.name}`;
    const member = memberOf(object, spec, at);
    if (member !== null && spec.presence === 'oneof') {
      if (chosen !== null) throw new JsonError(`${at}: cannot be given together with ${chosen}`);
      chosen = spec.name;
    }
    if (member !== null) fields[spec.name] = fieldFromJson(spec, member, at);
    else if (spec.presence === 'required') fields[spec.name] = absentValue(spec);
  }
  const { fromFields } = schema;
  if (fromFields === undefined) return fields as unknown as T;
  try {
    return fromFields(fields);
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw new JsonError(path === '' ? error.message : `${path}: ${error.message}`);
  }
}

/** Returns the value of a field under either of its names, or null if it is absent. */
function memberOf(
  object: JsonObject,
  { name, camelName, type, repeated }: NamedField,
  path: string,
): JsonValue {
  const names = (name === camelName ? [name] : [name, camelName]).filter((each) => object.has(each));
  if (names.length > 1 || names.some((each) => object.duplicates?.has(each) === true))
    throw new JsonError(`${path}: the field is given twice`);
  const value = object.get(name) ?? object.get(camelName) ?? null;
  return !repeated && isUnknownName(type, value) ? null : value;
}

/** Whether the value is a name that the enum lacks. Like an unknown field, it is ignored. */
function isUnknownName(type: ValueType, value: JsonValue): boolean {
  return type.kind === 'enum' && typeof value === 'string' && !type.names.includes(value);
}

function objectOf(value: JsonValue, path: string): JsonObject {
  if (value instanceof JsonObject) return value;
  throw typeMismatch(path, 'an object', value);
}

function absentValue({ repeated, type }: NamedField): unknown {
  if (repeated) return [];
  switch (type.kind) {
    case 'bool':
      return false;
    case 'int64':
    case 'uint64':
    case 'uint32':
      return 0;
    case 'int64Id':
    case 'uint64Id':
      return 0n;
    case 'bytes':
    case 'string':
      return '';
    case 'enum':
      return type.names[0];
    case 'message':
      return zeroMessage(type.schema() as MessageSchema<unknown>);
  }
}

function fieldFromJson(spec: NamedField, value: JsonValue, path: string): unknown {
  if (!spec.repeated) return valueFromJson(spec.type, value, path);
  if (!Array.isArray(value)) throw typeMismatch(path, 'an array', value);
  const elements = value as readonly JsonValue[];
  return elements.flatMap((element, index) =>
    isUnknownName(spec.type, element) ? [] : [valueFromJson(spec.type, element, `${path}[${index}]`)],
  );
}

function valueFromJson(type: ValueType, value: JsonValue, path: string): unknown {
  switch (type.kind) {
    case 'bool':
      if (typeof value !== 'boolean') throw typeMismatch(path, 'true or false', value);
      return value;
    case 'int64':
    case 'uint64':
    case 'uint32':
      return clamp(integer(type.kind, value, path));
    case 'int64Id':
    case 'uint64Id':
      return integer(type.kind, value, path);
    case 'bytes':
      return bytesFromJson(value, path);
    case 'string':
      if (typeof value !== 'string') throw typeMismatch(path, 'a string', value);
      return fromText(value);
    case 'enum':
      return enumFromJson(type.names, value, path);
    case 'message':
      return fromValue(type.schema() as MessageSchema<AnySchema>, value, path);
  }
}

const bounds: { readonly [Kind in ValueType['kind']]?: readonly [bigint, bigint] } = {
  int64: [-0x8000_0000_0000_0000n, 0x7fff_ffff_ffff_ffffn],
  int64Id: [-0x8000_0000_0000_0000n, 0x7fff_ffff_ffff_ffffn],
  uint64: [0n, 0xffff_ffff_ffff_ffffn],
  uint64Id: [0n, 0xffff_ffff_ffff_ffffn],
  uint32: [0n, 0xffff_ffffn],
};

function integer(kind: ValueType['kind'], value: JsonValue, path: string): bigint {
  const parsed = typeof value === 'string' ? integerOf(value) : value;
  const [min, max] = bounds[kind] ?? [0n, 0n];
  if (typeof parsed !== 'bigint' || parsed < min || parsed > max) {
    throw typeMismatch(path, `an integer from ${min} to ${max}`, value);
  }
  return parsed;
}

const numberMax = BigInt(Number.MAX_SAFE_INTEGER);

/** Clamps to the safe integer range, as the protobuf decoder does. */
function clamp(value: bigint): number {
  if (value > numberMax) return Number.MAX_SAFE_INTEGER;
  return value < -numberMax ? Number.MIN_SAFE_INTEGER : Number(value);
}

function bytesFromJson(value: JsonValue, path: string): ByteString {
  const bytes = typeof value === 'string' ? decodeBase64Loosely(value) : null;
  if (bytes === null) throw typeMismatch(path, 'base64', value);
  return bytes;
}

function enumFromJson(names: readonly string[], value: JsonValue, path: string): string | number {
  if (typeof value === 'string' && names.includes(value)) return value;
  if (typeof value !== 'bigint' || BigInt.asIntN(32, value) !== value)
    throw typeMismatch(path, `one of ${names.join(', ')}`, value);
  return names[Number(value)] ?? Number(value);
}

const quotedLengthMax = 40;

function typeMismatch(path: string, expected: string, found: JsonValue): JsonError {
  return new JsonError(`${path === '' ? 'message' : path}: expected ${expected}, found ${describe(found)}`);
}

function describe(value: JsonValue): string {
  if (typeof value === 'string') {
    return `"${value.length > quotedLengthMax ? `${value.slice(0, quotedLengthMax)}...` : value}"`;
  }
  if (value instanceof Map) return 'an object';
  return Array.isArray(value) ? 'an array' : String(value as null | boolean | number | bigint);
}

/** Invalid JSON. The message gives the position or field. */
export class JsonError extends Error {
  override readonly name = 'JsonError';
}

class JsonObject extends Map<string, JsonValue> {
  /** The names that occur more than once, if any. The map has the last value of each. */
  duplicates: Set<string> | undefined;
}

/**
 * A parsed JSON value. A number becomes a `bigint` if `integerOf` accepts it, and otherwise a `number`.
 */
type JsonValue = null | boolean | number | bigint | string | readonly JsonValue[] | JsonObject;

/** Parses JSON values in a row. Unlike JSON.parse, it preserves 64-bit integers. Throws JsonError. */
export function parseJson(text: string, valuesMax = Infinity): Iterable<JsonValue> {
  return new Parser(text, valuesMax).values();
}

class Parser {
  private readonly text: string;
  private at = 0;
  private valuesLeft: number;

  constructor(text: string, valuesMax: number) {
    this.text = text;
    this.valuesLeft = valuesMax;
  }

  /** Yields the values of a text that has any number of them. Each is parsed only when it is requested. */
  *values(): Generator<JsonValue, undefined> {
    for (this.space(); this.at < this.text.length; this.space()) yield this.value(0);
  }

  private error(what: string): JsonError {
    return new JsonError(`JSON at character ${this.at}: ${what}`);
  }

  private space(): void {
    for (;;) {
      const code = this.text.charCodeAt(this.at);
      if (code !== 0x20 && code !== 0x0a && code !== 0x0d && code !== 0x09) return;
      this.at++;
    }
  }

  private take(character: string): boolean {
    this.space();
    if (this.text.charAt(this.at) !== character) return false;
    this.at++;
    return true;
  }

  private expect(character: string): void {
    if (!this.take(character)) throw this.error(`expected ${character}`);
  }

  private value(depth: number): JsonValue {
    if (depth > jsonDepthMax) throw this.error(`nested deeper than ${jsonDepthMax}`);
    if (this.valuesLeft-- === 0) throw this.error('too many values');
    if (this.take('{')) return this.object(depth);
    if (this.take('[')) return this.array(depth);
    if (this.take('"')) return this.string();
    for (const [literal, value] of literals) {
      if (!this.text.startsWith(literal, this.at)) continue;
      this.at += literal.length;
      return value;
    }
    return this.number();
  }

  private object(depth: number): JsonObject {
    const members = new JsonObject();
    if (this.take('}')) return members;
    do {
      this.expect('"');
      const name = this.string();
      this.expect(':');
      if (members.has(name)) (members.duplicates ??= new Set()).add(name);
      members.set(name, this.value(depth + 1));
    } while (this.take(','));
    this.expect('}');
    return members;
  }

  private array(depth: number): readonly JsonValue[] {
    const elements: JsonValue[] = [];
    if (this.take(']')) return elements;
    do elements.push(this.value(depth + 1));
    while (this.take(','));
    this.expect(']');
    return elements;
  }

  private number(): number | bigint {
    numberPattern.lastIndex = this.at;
    const match = numberPattern.exec(this.text);
    if (match === null) throw this.error(this.at < this.text.length ? 'expected a value' : 'unexpected end');
    this.at = numberPattern.lastIndex;
    return integerOf(match[0]) ?? Number(match[0]);
  }

  /** Parses a string whose opening quote has been consumed. */
  private string(): string {
    const start = this.at;
    let end = this.text.indexOf('"', start);
    while (end >= 0 && this.isEscaped(end, start)) end = this.text.indexOf('"', end + 1);
    if (end < 0) {
      this.at = this.text.length;
      throw this.error('unexpected end');
    }
    const plain = this.text.slice(start, end);
    this.at = end + 1;
    if (!needsUnescaping.test(plain)) return plain;
    try {
      return JSON.parse(`"${plain}"`) as string;
    } catch {
      this.at = start;
      throw this.error('a control character or an unknown escape in a string');
    }
  }

  /** A quote is escaped if an odd number of backslashes precedes it. */
  private isEscaped(quoteAt: number, start: number): boolean {
    let at = quoteAt;
    while (at > start && this.text.charCodeAt(at - 1) === backslash) at--;
    return (quoteAt - at) % 2 === 1;
  }
}

const backslash = 0x5c;
// oxlint-disable-next-line no-control-regex
const needsUnescaping = /[\\\u0000-\u001f]/;

const literals: readonly (readonly [string, null | boolean])[] = [
  ['null', null],
  ['true', true],
  ['false', false],
];

/**
 * The most digits of a number that is parsed as a bigint, enough for any 64-bit integer. The limit matters
 * because BigInt parsing is quadratic: 4 MB of digits takes 13 s.
 */
const integerDigitsMax = 20;

const numberPattern = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const shortNumberParts = /^(-?(?:0|[1-9]\d{0,19}))(?:\.(\d{1,20}))?(?:[eE]([+-]?\d{1,3}))?$/;

/** Returns the value of an integer in JSON, such as `100`, `100.0` or `1e2`. Otherwise null. */
function integerOf(text: string): bigint | null {
  const [, whole, fraction = '', exponent = '0'] = shortNumberParts.exec(text) ?? [];
  const shift = Number(exponent) - fraction.length;
  if (whole === undefined || Math.abs(shift) > integerDigitsMax) return null;
  const [digits, scale] = [BigInt(whole + fraction), BigInt(`1${'0'.repeat(Math.abs(shift))}`)];
  if (shift >= 0) return digits * scale;
  return digits % scale === 0n ? digits / scale : null;
}
