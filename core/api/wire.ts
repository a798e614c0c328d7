/**
 * The protobuf codec for any message with a schema. As in etcd's generated code, fields are written in number
 * order and zero values are omitted. Oneof members and nested messages are written even when zero, because
 * their presence matters.
 *
 * Requests and responses are encoded as in gRPC: only the body, since the method determines the kind.
 */
import { type ByteString, emptyByteString } from '../base/bytes.ts';
import { enumNumber, ProtobufError, ProtobufReader, ProtobufWriter } from '../base/protobuf.ts';
import {
  type ClientRequest,
  type RequestKind,
  requestKinds,
  type Rpc,
  rpcs,
  type SuccessResponse,
  tagged,
  watchRpc,
} from './rpcs.ts';
import type { AnySchema, FieldSpec, MessageSchema, NamedField, RawMessage } from './schema.ts';
import type { WatchRequest, WatchResponse } from './watch.ts';

/** Encodes and decodes one field, with its number and zero-value handling built in. */
interface ValueCodec {
  write(writer: ProtobufWriter, value: unknown): void;
  /**
   * Reads one occurrence of the field and returns the field's new value. `present` is the value from earlier
   * occurrences. For a message field, `nested` is the already decoded message.
   */
  read(reader: ProtobufReader, present: unknown, nested: unknown): unknown;
  /** The default for a required field that is absent on the wire. */
  zero(): unknown;
}

/** Returns the codec of a message field. It is resolved lazily, because schemas can be recursive. */
type FindNested = () => WireCodec<unknown>;

type Write = (writer: ProtobufWriter, value: unknown) => void;
type Read = (reader: ProtobufReader, nested: unknown) => unknown;

interface ScalarCodec {
  /** Writes the value even if it is zero. */
  readonly write: Write;
  readonly read: Read;
  /** The value to omit when encoding, or null to always encode. */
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

function repeatedOf(spec: FieldSpec, { write, read }: ScalarCodec): ValueCodec {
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

/** Encodes a repeated enum packed, as proto3 does. Decodes both the packed and the unpacked form. */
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

function singleOf({ number: field, type }: NamedField, findNested: FindNested | null): ScalarCodec {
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
  /** Returns the codec of the field's message type. Null if the field is a scalar. */
  readonly nested: FindNested | null;
}

/** A partly decoded message. */
interface PartialMessage {
  readonly codec: WireCodec<unknown>;
  readonly reader: ProtobufReader;
  readonly fields: Record<string, unknown>;
  /** The name of the oneof member that was decoded last, so that a later member can clear it. */
  chosen: string | null;
  /**
   * The message that contains this one, or null at the top level. `place` is the field of `above` that holds
   * this message.
   */
  readonly above: PartialMessage | null;
  readonly place: FieldCodec | null;
}

/**
 * The codec for one message type. Decoding is iterative, because a log may hold txns of any depth. Encoding
 * is recursive, which is safe because validation limits the depth to `txnOperationsMax`.
 */
export class WireCodec<T> {
  private readonly schema: MessageSchema<T>;
  private readonly inWireOrder: readonly FieldCodec[];
  private readonly byNumber: ReadonlyMap<number, FieldCodec>;
  private readonly required: readonly FieldCodec[];
  /** Encodes a message. It is a bound function, so that it can be passed to `ProtobufWriter.message`. */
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

  /** Decodes a message. Throws ProtobufError on malformed input. */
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

  private begin(
    reader: ProtobufReader,
    above: PartialMessage | null,
    place: FieldCodec | null,
  ): PartialMessage {
    // Multiple occurrences of an optional message are merged. For a oneof or required field, the last one
    // wins.
    const isPart = place !== null && !place.spec.repeated && place.spec.presence === 'optional';
    const earlier = isPart ? above?.fields[place.name] : undefined;
    const fields = earlier === undefined ? this.zeroFields() : { ...(earlier as RawMessage) };
    return { codec: this as WireCodec<unknown>, reader, fields, chosen: null, above, place };
  }

  /**
   * Reads scalar fields into `draft` until it reaches a field that holds a nested message, and returns that
   * field's codec. Returns null at the end of the input.
   */
  private readUpToMessage(draft: PartialMessage): FieldCodec | null {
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

  /** Returns the message that empty input decodes to. */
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

/** Returns the cached codec for a schema. */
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

/** Decodes a message. Throws ProtobufError on malformed input. */
export function decodeMessage<T>(schema: MessageSchema<T>, bytes: Uint8Array): T {
  return wireCodec(schema).decode(new ProtobufReader(bytes));
}

/** The message whose fields are all zero or absent. */
export function zeroMessage<T>(schema: MessageSchema<T>): T {
  return wireCodec(schema).zero();
}

/** Returns the body of a request or response, which is stored under its kind. */
export function bodyOf(message: ClientRequest | SuccessResponse): unknown {
  return (message as unknown as Readonly<Record<string, unknown>>)[message.kind];
}

/** Returns the RPC definition for a request kind, with its message types erased for generic code. */
export function rpcOf(kind: RequestKind): Rpc<unknown, unknown> {
  return rpcs[kind] as unknown as Rpc<unknown, unknown>;
}

/** Wraps a body in a request of this kind. */
export function requestOf(kind: RequestKind, body: unknown): ClientRequest {
  return tagged(kind, body) as unknown as ClientRequest;
}

export function responseOf(kind: RequestKind, body: unknown): SuccessResponse {
  return tagged(kind, body) as unknown as SuccessResponse;
}

export function encodeRequest(request: ClientRequest): Uint8Array {
  return encodeMessage(rpcOf(request.kind).request, bodyOf(request));
}

/** Decodes a request body. Throws ProtobufError on malformed input. */
export function decodeRequest(kind: RequestKind, bytes: Uint8Array): ClientRequest {
  return requestOf(kind, decodeMessage(rpcOf(kind).request, bytes));
}

/** Decodes a response body. Throws ProtobufError on malformed input. */
export function decodeResponse(kind: RequestKind, bytes: Uint8Array): SuccessResponse {
  return responseOf(kind, decodeMessage(rpcOf(kind).response, bytes));
}

export function encodeWatchRequest(request: WatchRequest): Uint8Array {
  return encodeMessage(watchRpc.request, request);
}

/** Decodes a watch response. Throws ProtobufError on malformed input. */
export function decodeWatchResponse(bytes: Uint8Array): WatchResponse {
  return decodeMessage(watchRpc.response, bytes);
}

/** The kind of request that each gRPC path stands for. */
export const kindsByPath = new Map(requestKinds.map((kind) => [rpcOf(kind).grpcPath, kind]));
