/** Protobuf messages as Go's encoding/json writes them. */
import { quote } from '../../core/api/json.ts';
import type { AnySchema, MessageSchema, NamedField, RawMessage, ValueType } from '../../core/api/schema.ts';
import { encodeBase64 } from '../../core/base/base64.ts';
import { type ByteString, toText } from '../../core/base/bytes.ts';
import { enumNumber } from '../../core/base/protobuf.ts';

/**
 * Formats a message as etcdctl's `-w json` does, by applying encoding/json to the generated Go structs.
 * Unlike in the gateway's JSON, integers and enums are numbers, and a oneof variant is named after its Go
 * type.
 */
export function messageToGoJson<T>(schema: MessageSchema<T>, value: T): string {
  return `{${goJsonMembers(schema, value).join(',')}}`;
}

/** Returns the fields without the braces, for Go structs that embed another struct. */
export function goJsonMembers<T>(schema: MessageSchema<T>, value: T): readonly string[] {
  const { toFields } = schema;
  const fields = toFields === undefined ? (value as unknown as RawMessage) : toFields(value);
  const members: string[] = [];
  for (const spec of schema.fields) {
    const field = fields[spec.name];
    if (field === undefined || isLeftOut(spec, field)) continue;
    if (spec.presence === 'oneof')
      members.push(`"Response":{${quote(goName(spec.name))}:${fieldText(spec, field)}}`);
    else members.push(`${quote(spec.name)}:${fieldText(spec, field)}`);
  }
  return members;
}

/** Converts `response_delete_range` to `ResponseDeleteRange`. */
function goName(name: string): string {
  return name
    .split('_')
    .map((word) => word.charAt(0).toUpperCase() + word.slice(1))
    .join('');
}

function isLeftOut(spec: NamedField, value: unknown): boolean {
  if (spec.repeated) return (value as readonly unknown[]).length === 0;
  if (spec.presence === 'oneof') return false;
  if (spec.type.kind === 'enum') return value === spec.type.names[0];
  return value === 0 || value === 0n || value === '' || value === false;
}

function fieldText(spec: NamedField, value: unknown): string {
  if (!spec.repeated) return valueText(spec.type, value);
  return `[${(value as readonly unknown[]).map((element) => valueText(spec.type, element)).join(',')}]`;
}

function valueText(type: ValueType, value: unknown): string {
  switch (type.kind) {
    case 'bytes':
      return `"${encodeBase64(value as ByteString)}"`;
    case 'string':
      return quote(toText(value as ByteString));
    case 'enum':
      return String(enumNumber(type.names, value as string | number));
    case 'message':
      return messageToGoJson(type.schema() as MessageSchema<AnySchema>, value as AnySchema);
    default:
      return String(value);
  }
}
