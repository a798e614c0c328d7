/**
 * The wire format of any message that has a table. Fields are written in the order of their numbers and zero values are omitted, as
 * etcd's generated code does; members of a oneof and nested messages are written even when zero, because their presence is the choice.
 *
 * Requests and answers travel as gRPC carries them: the body alone, since the method says of which kind it is.
 */
import { type ByteString, emptyByteString } from '../base/bytes.ts';
import { enumNumber, ProtobufError, ProtobufReader, ProtobufWriter } from '../base/protobuf.ts';
import {
  type ClientRequest,
  type RequestKind,
  type Rpc,
  rpcs,
  type SuccessResponse,
  tagged,
  watchRpc,
} from './rpcs.ts';
import type { AnySchema, FieldSpec, MessageSchema, NamedField, RawMessage } from './schema.ts';
import type { WatchRequest, WatchResponse } from './watch.ts';

/** How the values of one field are written and read, with the field's number and what zero means for it built in. */
interface ValueCodec {
  write(writer: ProtobufWriter, value: unknown): void;
  /** `present` is what earlier occurrences of the field gave. A message in the field has been read: `nested`. */
  read(reader: ProtobufReader, present: unknown, nested: unknown): unknown;
  /** What a required field is when it is not on the wire. */
  zero(): unknown;
}

/** The codec of a field's messages; found late, because messages may contain themselves. */
type FindNested = () => WireCodec<unknown>;

type Write = (writer: ProtobufWriter, value: unknown) => void;
type Read = (reader: ProtobufReader, nested: unknown) => unknown;

interface Single {
  /** Writes the value even if it is zero. */
  readonly write: Write;
  readonly read: Read;
  /** Null: never skipped. */
  readonly zero: unknown;
}

function valueCodec(spec: NamedField, findNested: FindNested | null): ValueCodec {
  const single = singleOf(spec, findNested);
  if (spec.repeated) return repeatedOf(spec, single);
  const { write, zero } = single;
  const read: ValueCodec['read'] = (reader, _present, nested) => single.read(reader, nested);
  if (findNested !== null) return { write, read, zero: () => findNested().zero() };
  if (spec.presence === 'oneof') return { write, read, zero: () => zero };
  const writeNonZero: Write = (writer, value) => {
    if (value !== zero) write(writer, value);
  };
  return { write: writeNonZero, read, zero: () => zero };
}

function repeatedOf(spec: FieldSpec, { write, read }: Single): ValueCodec {
  const zero = (): unknown[] => [];
  if (spec.type.kind === 'enum') return packedEnum(spec.number, spec.type.names);
  return {
    write: (writer, values) => {
      for (const value of values as readonly unknown[]) write(writer, value);
    },
    read: (reader, present, nested) => {
      const list = (present as unknown[] | undefined) ?? [];
      list.push(read(reader, nested));
      return list;
    },
    zero,
  };
}

/** proto3 packs repeated numbers into one field; readers take them one by one, too. */
function packedEnum(field: number, names: readonly string[]): ValueCodec {
  const writeNumbers = (writer: ProtobufWriter, values: readonly (string | number)[]): void => {
    for (const value of values) writer.rawVarint(enumNumber(names, value));
  };
  return {
    write: (writer, values) => {
      const list = values as readonly (string | number)[];
      if (list.length > 0) writer.message(field, list, writeNumbers);
    },
    read: (reader, present) => [
      ...((present as readonly unknown[] | undefined) ?? []),
      ...reader.enumValues(names),
    ],
    zero: () => [],
  };
}

function singleOf({ number: field, type }: NamedField, findNested: FindNested | null): Single {
  switch (type.kind) {
    case 'bool':
      return {
        write: (writer, value) => writer.bool(field, value as boolean),
        read: (reader) => reader.bool(),
        zero: false,
      };
    case 'int64':
      return {
        write: (writer, value) => writer.varint(field, value as number),
        read: (reader) => reader.intClamped(),
        zero: 0,
      };
    case 'uint64':
    case 'uint32':
      return {
        write: (writer, value) => writer.varint(field, value as number),
        read: (reader) => reader.uintClamped(),
        zero: 0,
      };
    case 'int64Id':
      return {
        write: (writer, value) => writer.uint64(field, value as bigint),
        read: (reader) => BigInt.asIntN(64, reader.uint64()),
        zero: 0n,
      };
    case 'uint64Id':
      return {
        write: (writer, value) => writer.uint64(field, value as bigint),
        read: (reader) => reader.uint64(),
        zero: 0n,
      };
    case 'bytes':
    case 'string':
      return {
        write: (writer, value) => writer.byteString(field, value as ByteString),
        read: (reader) => reader.byteString(),
        zero: emptyByteString,
      };
    case 'enum': {
      const { names } = type;
      return {
        write: (writer, value) => writer.varint(field, enumNumber(names, value as string | number)),
        read: (reader) => reader.enumValue(names),
        zero: names[0],
      };
    }
    case 'message':
      return {
        write: (writer, value) => writer.message(field, value, (findNested as FindNested)().encode),
        read: (_reader, nested) => nested,
        zero: null,
      };
  }
}

interface FieldCodec {
  readonly name: string;
  readonly spec: NamedField;
  readonly value: ValueCodec;
  /** Null for a field that holds no messages. */
  readonly nested: FindNested | null;
}

/** A message that is being read. */
interface Draft {
  readonly codec: WireCodec<unknown>;
  readonly reader: ProtobufReader;
  readonly fields: Record<string, unknown>;
  /** The member of the oneof that came last. */
  chosen: string | null;
  /** The message that it stands in, and in which field. */
  readonly above: Draft | null;
  readonly place: FieldCodec | null;
}

/**
 * How one type of message is written and read. Reading takes no more stack for messages in messages, since a log may hold txns of any
 * depth. What is written was admitted or made here, and is never deeper than `txnOperationsMax`.
 */
export class WireCodec<T> {
  private readonly schema: MessageSchema<T>;
  private readonly inWireOrder: readonly FieldCodec[];
  private readonly byNumber: ReadonlyMap<number, FieldCodec>;
  private readonly required: readonly FieldCodec[];
  /** For `ProtobufWriter.message`, which takes a bare function. */
  readonly encode: (writer: ProtobufWriter, message: T) => void;

  constructor(schema: MessageSchema<T>) {
    this.schema = schema;
    const codecs = schema.fields.map((spec): FieldCodec => {
      const nested = nestedIn(spec);
      return { name: spec.name, spec, value: valueCodec(spec, nested), nested };
    });
    this.inWireOrder = codecs.toSorted((a, b) => a.spec.number - b.spec.number);
    this.byNumber = new Map(codecs.map((codec) => [codec.spec.number, codec] as const));
    this.required = codecs.filter(({ spec }) => spec.presence === 'required');
    this.encode = (writer, value) => this.write(writer, value);
  }

  private write(writer: ProtobufWriter, value: T): void {
    const { toFields } = this.schema;
    const fields = toFields === undefined ? (value as unknown as RawMessage) : toFields(value);
    for (const { name, value: codec } of this.inWireOrder) {
      const field = fields[name];
      if (field !== undefined) codec.write(writer, field);
    }
  }

  /** Writes only the field with this number. */
  writeField(writer: ProtobufWriter, number: number, value: unknown): void {
    this.byNumber.get(number)?.value.write(writer, value);
  }

  /** Throws ProtobufError on bytes that are no such message. */
  decode(reader: ProtobufReader): T {
    let draft = this.begin(reader, null, null);
    for (;;) {
      const within = draft.codec.readUpToMessage(draft);
      if (within?.nested) draft = within.nested().begin(draft.reader.message(), draft, within);
      else {
        const message = draft.codec.finish(draft.fields);
        const { above, place } = draft;
        if (above === null || place === null) return message as T;
        const { name, value } = place;
        above.fields[name] = value.read(above.reader, above.fields[name], message);
        draft = above;
      }
    }
  }

  private begin(reader: ProtobufReader, above: Draft | null, place: FieldCodec | null): Draft {
    // An optional message that comes in parts is put together. Of a oneof the last counts, and a required one comes once.
    const isPart = place !== null && !place.spec.repeated && place.spec.presence === 'optional';
    const earlier = isPart ? above?.fields[place.name] : undefined;
    const fields = earlier === undefined ? this.zeroFields() : { ...(earlier as RawMessage) };
    return { codec: this as WireCodec<unknown>, reader, fields, chosen: null, above, place };
  }

  /** Reads fields until there is one that holds a message, which is returned, or no more: null. */
  private readUpToMessage(draft: Draft): FieldCodec | null {
    const { reader, fields } = draft;
    while (reader.next()) {
      const codec = this.byNumber.get(reader.field);
      if (codec === undefined) {
        reader.skip();
        continue;
      }
      const { name, spec, value, nested } = codec;
      if (spec.presence === 'oneof') {
        // A later member of a oneof replaces an earlier one.
        if (draft.chosen !== null && draft.chosen !== name) fields[draft.chosen] = undefined;
        draft.chosen = name;
      }
      if (nested !== null) return codec;
      fields[name] = value.read(reader, fields[name], null);
    }
    return null;
  }

  /** The message without any field on the wire. */
  zero(): T {
    return this.finish(this.zeroFields());
  }

  private zeroFields(): Record<string, unknown> {
    const fields: Record<string, unknown> = {};
    for (const { name, value } of this.required) fields[name] = value.zero();
    return fields;
  }

  private finish(fields: RawMessage): T {
    const { fromFields, name } = this.schema;
    if (fromFields === undefined) return fields as unknown as T;
    try {
      return fromFields(fields);
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      throw new ProtobufError(`${name}: ${error.message}`);
    }
  }
}

const codecs = new WeakMap<AnySchema, WireCodec<never>>();

/** The codec of a schema; made once. */
export function wireCodec<T>(schema: MessageSchema<T>): WireCodec<T> {
  const known = codecs.get(schema as AnySchema);
  if (known !== undefined) return known as unknown as WireCodec<T>;
  const made = new WireCodec(schema);
  codecs.set(schema as AnySchema, made as unknown as WireCodec<never>);
  return made;
}

function nestedIn({ type }: NamedField): FindNested | null {
  if (type.kind !== 'message') return null;
  let found: WireCodec<unknown> | null = null;
  return () => (found ??= wireCodec(type.schema() as MessageSchema<unknown>));
}

export function encodeMessage<T>(schema: MessageSchema<T>, value: T): Uint8Array {
  const writer = new ProtobufWriter();
  wireCodec(schema).encode(writer, value);
  return writer.finish();
}

/** Throws ProtobufError on bytes that are no such message. */
export function decodeMessage<T>(schema: MessageSchema<T>, bytes: Uint8Array): T {
  return wireCodec(schema).decode(new ProtobufReader(bytes));
}

/** The message whose fields are all zero or absent. */
export function zeroMessage<T>(schema: MessageSchema<T>): T {
  return wireCodec(schema).zero();
}

/** The body of a request or response, which stands under the name of its kind. */
export function bodyOf(message: ClientRequest | SuccessResponse): unknown {
  return (message as unknown as Readonly<Record<string, unknown>>)[message.kind];
}

/** The rpc of a kind, for code that handles all of them alike. */
export function rpcOf(kind: RequestKind): Rpc<unknown, unknown> {
  return rpcs[kind] as unknown as Rpc<unknown, unknown>;
}

/** The message of this kind around a body. */
export function requestOf(kind: RequestKind, body: unknown): ClientRequest {
  return tagged(kind, body) as unknown as ClientRequest;
}

export function responseOf(kind: RequestKind, body: unknown): SuccessResponse {
  return tagged(kind, body) as unknown as SuccessResponse;
}

export function encodeRequest(request: ClientRequest): Uint8Array {
  return encodeMessage(rpcOf(request.kind).request, bodyOf(request));
}

/** Throws ProtobufError on bytes that are no such request. */
export function decodeRequest(kind: RequestKind, bytes: Uint8Array): ClientRequest {
  return requestOf(kind, decodeMessage(rpcOf(kind).request, bytes));
}

/** Errors travel in gRPC's trailers instead. */
export function encodeResponse(response: SuccessResponse): Uint8Array {
  return encodeMessage(rpcOf(response.kind).response, bodyOf(response));
}

/** Throws ProtobufError on bytes that are no such response. */
export function decodeResponse(kind: RequestKind, bytes: Uint8Array): SuccessResponse {
  return responseOf(kind, decodeMessage(rpcOf(kind).response, bytes));
}

export function encodeWatchRequest(request: WatchRequest): Uint8Array {
  return encodeMessage(watchRpc.request, request);
}

/** Throws ProtobufError. */
export function decodeWatchResponse(bytes: Uint8Array): WatchResponse {
  return decodeMessage(watchRpc.response, bytes);
}
