/**
 * The schema notation for etcd's API. Each message is declared once, as a table of field names, numbers,
 * types and doc comments. The protobuf codec, JSON codec, .proto files and TypeScript types are all derived
 * from these tables.
 *
 *     export const userGetRequest = messageSchema('etcdserverpb.AuthUserGetRequest', { name: string(1) });
 *     export interface UserGetRequest extends MessageOf<typeof userGetRequest> {}
 *
 * In memory, messages are immutable, an absent optional field means proto3's zero value, and a oneof is a
 * union.
 */
import type { ByteString } from '../base/bytes.ts';

/** The type of a single field value. */
export type ValueType =
  | { readonly kind: 'bool' }
  /** Decoded as a number, clamped to the safe integer range. No real counter gets near that limit. */
  | { readonly kind: 'int64' }
  | { readonly kind: 'uint64' }
  | { readonly kind: 'uint32' }
  /** Decoded as a bigint, for ids that use all 64 bits. */
  | { readonly kind: 'int64Id' }
  | { readonly kind: 'uint64Id' }
  /** A byte string, encoded as base64 in JSON. */
  | { readonly kind: 'bytes' }
  /** A UTF-8 byte string, encoded as text in JSON. */
  | { readonly kind: 'string' }
  | ({ readonly kind: 'enum' } & EnumSchema<string>)
  | { readonly kind: 'message'; readonly schema: () => AnySchema };

export interface EnumSchema<Name extends string> {
  /** The fully qualified name, such as `etcdserverpb.RangeRequest.SortOrder`. */
  readonly enumName: string;
  /** The names of the enum's values, indexed by their numbers. */
  readonly names: readonly Name[];
}

export interface FieldSpec {
  readonly number: number;
  readonly type: ValueType;
  readonly repeated: boolean;
  /**
   * The treatment of an absent field:
   *
   * - `required`: always present in memory, defaulting to zero.
   * - `optional`: absent in memory if it was absent on the wire.
   * - `oneof`: optional, and encoded even if zero, because its presence selects the case. A message has at
   *   most one oneof.
   */
  readonly presence: 'required' | 'optional' | 'oneof';
}

/** A field of a known type. `Value` and `Optional` exist for the type checker only. */
export interface Field<Value, Optional extends boolean> extends FieldSpec {
  readonly checked?: { readonly value: (value: Value) => Value; readonly optional: Optional };
}

type Table = Readonly<Record<string, FieldSpec>>;
type Absent = { readonly checked?: { readonly optional: true } };
type ValueOf<Spec> = Spec extends Field<infer Value, boolean> ? Value : never;

/** The in-memory message type derived from a field table. */
export type Message<T extends Table> = [keyof T] extends [never]
  ? Readonly<Record<string, never>>
  : { readonly [Name in keyof T as T[Name] extends Absent ? never : Name]: ValueOf<T[Name]> } & {
      readonly [Name in keyof T as T[Name] extends Absent ? Name : never]?: ValueOf<T[Name]>;
    };

/** The type of a schema's messages. */
export type MessageOf<Schema> = Schema extends MessageSchema<infer T> ? T : never;

/** The field table required for messages of type T. */
export type Fields<T> = {
  readonly [Name in keyof T]-?: Field<Exclude<T[Name], undefined>, undefined extends T[Name] ? true : false>;
};

export interface NamedField extends FieldSpec {
  readonly name: string;
  /** The camelCase alias accepted in JSON requests. */
  readonly camelName: string;
}

/** The fields of one message, by name, before they are typed. */
export type RawMessage = Readonly<Record<string, unknown>>;

export interface MessageSchema<T> {
  /** The fully qualified message name, such as `etcdserverpb.PutRequest`. */
  readonly name: string;
  /**
   * The fields in .proto declaration order, which is also the order in JSON. Protobuf orders them by field
   * number instead.
   */
  readonly fields: readonly NamedField[];
  /** The name of the message's oneof, if it has one. */
  readonly oneofName?: string;
  /** Converts a union to its raw fields. Absent if the in-memory form is just the fields. */
  readonly toFields?: (value: T) => RawMessage;
  /** Inverse of `toFields`. Throws a RangeError that names what is missing. */
  readonly fromFields?: (fields: RawMessage) => T;
}

export type AnySchema = MessageSchema<never> | MessageSchema<unknown>;

function field<Value>(number: number, type: ValueType): Field<Value, false> {
  return { number, type, repeated: false, presence: 'required' };
}

export const bool = (number: number): Field<boolean, false> => field(number, { kind: 'bool' });
export const int64 = (number: number): Field<number, false> => field(number, { kind: 'int64' });
export const uint64 = (number: number): Field<number, false> => field(number, { kind: 'uint64' });
export const uint32 = (number: number): Field<number, false> => field(number, { kind: 'uint32' });
export const int64Id = (number: number): Field<bigint, false> => field(number, { kind: 'int64Id' });
export const uint64Id = (number: number): Field<bigint, false> => field(number, { kind: 'uint64Id' });
export const bytes = (number: number): Field<ByteString, false> => field(number, { kind: 'bytes' });
export const string = (number: number): Field<ByteString, false> => field(number, { kind: 'string' });

export function enumSchema<const Name extends string>(
  enumName: string,
  names: readonly Name[],
): EnumSchema<Name> {
  return { enumName, names };
}

/**
 * An enum field. An unknown value decodes as its number, and the consumer decides how to treat it, as in
 * etcd.
 */
export function enumeration<Name extends string>(
  number: number,
  { enumName, names }: EnumSchema<Name>,
): Field<Name | number, false> {
  return field(number, { kind: 'enum', enumName, names });
}

/** A nested message field. Pass a function for a recursive schema. */
export function message<T>(
  number: number,
  schema: MessageSchema<T> | (() => MessageSchema<T>),
): Field<T, false> {
  const find = typeof schema === 'function' ? schema : (): MessageSchema<T> => schema;
  return field(number, { kind: 'message', schema: find as () => AnySchema });
}

export function repeated<Value>(element: Field<Value, false>): Field<readonly Value[], false> {
  const { number, type } = element;
  return { number, type, repeated: true, presence: 'required' };
}

export function optional<Value>(required: Field<Value, false>): Field<Value, true> {
  const { number, type, repeated: many } = required;
  return { number, type, repeated: many, presence: 'optional' };
}

export function oneof<Value>(member: Field<Value, false>): Field<Value, true> {
  const { number, type } = member;
  return { number, type, repeated: false, presence: 'oneof' };
}

/** Declares a message. */
export function messageSchema<T extends Table>(name: string, fields: T): MessageSchema<Message<T>> {
  return schemaOf(name, fields as unknown as Fields<Message<T>>);
}

/**
 * Declares a message whose TypeScript type T is defined in a lower layer. The table must cover every field of
 * T.
 */
export function schemaOf<T>(name: string, fields: Fields<T>): MessageSchema<T> {
  const specs = Object.entries<FieldSpec>(fields);
  return { name, fields: specs.map(([key, spec]) => ({ ...spec, name: key, camelName: camelCase(key) })) };
}

/** Declares a message whose in-memory form is a union, with conversions to and from its raw fields. */
export function unionSchema<T, Raw>(
  name: string,
  oneofName: string,
  fields: Fields<Raw>,
  toFields: (value: T) => Raw,
  fromFields: (raw: Raw) => T,
): MessageSchema<T> {
  return {
    ...schemaOf<Raw>(name, fields),
    oneofName,
    toFields: toFields as unknown as (value: T) => RawMessage,
    fromFields: fromFields as unknown as (raw: RawMessage) => T,
  };
}

/** Converts snake_case to camelCase, as protoc does for JSON field names. */
export function camelCase(name: string): string {
  return name.replace(/_(.)/g, (_match, letter: string) => letter.toUpperCase());
}
