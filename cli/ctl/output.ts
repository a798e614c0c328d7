/**
 * Answers in the forms of --write-out: texts for people, fields, a table, and JSON and protobuf, which follow from the schema of a message. Texts and
 * numbers are written as Go writes them.
 */
import { quote } from '../../core/api/json.ts';
import type { ResponseHeader } from '../../core/api/kv.ts';
import type { AnySchema, MessageSchema, NamedField, RawMessage, ValueType } from '../../core/api/schema.ts';
import { encodeMessage } from '../../core/api/wire.ts';
import { encodeBase64 } from '../../core/base/base64.ts';
import { type ByteString, emptyByteString, fromBytes, fromText, toText } from '../../core/base/bytes.ts';
import { enumNumber } from '../../core/base/protobuf.ts';
import type { KeyValue } from '../../core/store/mvcc/revision.ts';
import { ctlExit, CtlFailure } from './failure.ts';

export const forms = ['simple', 'fields', 'json', 'table', 'protobuf'] as const;
export type Form = (typeof forms)[number];

/** One answer in the forms that it has: complete texts with the ends of their lines. */
export interface Shown {
  readonly simple: (hex: boolean) => ByteString;
  readonly json?: () => string;
  readonly fields?: () => ByteString;
  readonly table?: () => string;
  readonly protobuf?: () => Uint8Array;
}

/** JSON and protobuf of an answer follow from its table. */
export function shownMessage<T>(
  schema: MessageSchema<T>,
  message: T,
  texts: Pick<Shown, 'simple' | 'fields' | 'table'>,
): Shown {
  return {
    json: () => messageToGoJson(schema, message),
    protobuf: () => encodeMessage(schema, message),
    ...texts,
  };
}

/** Throws CtlFailure for a form that the answer does not have. */
export function textOf(shown: Shown, form: Form, hex: boolean): ByteString {
  if (form === 'simple') return shown.simple(hex);
  const { json, fields, table, protobuf } = shown;
  if (form === 'json' && json !== undefined) return fromText(`${json()}\n`);
  if (form === 'fields' && fields !== undefined) return fields();
  if (form === 'table' && table !== undefined) return fromText(table());
  if (form === 'protobuf' && protobuf !== undefined) return fromBytes(protobuf());
  throw new CtlFailure(ctlExit.badFeature, `${form} not supported as output format`);
}

export function lines(...texts: readonly string[]): ByteString {
  return fromText(texts.map((text) => `${text}\n`).join(''));
}

export function join(parts: readonly ByteString[]): ByteString {
  return parts.length === 0 ? emptyByteString : (parts.join('') as ByteString);
}

/** `"Name" : value`: one line of `-w fields`. */
export function fieldLine(name: string, value: string | number | bigint | boolean): ByteString {
  return `${fromText(`"${name}" : ${value}`)}\n` as ByteString;
}

/** The same for bytes, which are quoted. */
export function quotedFieldLine(name: string, value: ByteString): ByteString {
  return `"${name}" : ${goQuote(value)}\n` as ByteString;
}

export function headerFields(header: ResponseHeader): ByteString {
  return join([
    fieldLine('ClusterID', header.cluster_id),
    fieldLine('MemberID', header.member_id),
    fieldLine('Revision', header.revision),
    fieldLine('RaftTerm', header.raft_term),
  ]);
}

/** `prefix`: '' or 'Prev'. */
export function pairFields(prefix: string, kv: KeyValue): ByteString {
  return join([
    quotedFieldLine(`${prefix}Key`, kv.key),
    fieldLine(`${prefix}CreateRevision`, kv.create_revision),
    fieldLine(`${prefix}ModRevision`, kv.mod_revision),
    fieldLine(`${prefix}Version`, kv.version),
    quotedFieldLine(`${prefix}Value`, kv.value),
    fieldLine(`${prefix}Lease`, kv.lease),
  ]);
}

/** The table that etcdctl draws with `-w table`: headings in the middle, cells to the right, long cells over several lines. */
const cellWidthMax = 30;

export function tableOf(heads: readonly string[], rows: readonly (readonly string[])[]): string {
  const cells = rows.map((row) => row.map((cell) => wrapped(cell)));
  const widths = heads.map((head, column) =>
    Math.max(head.length, ...cells.flatMap((row) => (row[column] ?? []).map(({ length }) => length))),
  );
  const rule = `+${widths.map((width) => '-'.repeat(width + 2)).join('+')}+`;
  const out = [
    rule,
    line(heads.map((head, column) => centred(head.toUpperCase(), widths[column] ?? 0))),
    rule,
  ];
  for (const row of cells) {
    const height = Math.max(1, ...row.map(({ length }) => length));
    for (let part = 0; part < height; part++)
      out.push(line(widths.map((width, column) => (row[column]?.[part] ?? '').padStart(width))));
  }
  if (cells.length > 0) out.push(rule);
  return `${out.join('\n')}\n`;
}

function line(cells: readonly string[]): string {
  return `| ${cells.join(' | ')} |`;
}

function centred(text: string, width: number): string {
  const left = Math.floor((width - text.length) / 2);
  return `${' '.repeat(left)}${text}${' '.repeat(width - text.length - left)}`;
}

/** At spaces only, as few lines as fit. */
function wrapped(cell: string): readonly string[] {
  const out: string[] = [];
  for (const word of cell.split(' ').filter((part) => part !== '')) {
    const last = out.at(-1);
    if (last !== undefined && last.length + 1 + word.length <= cellWidthMax)
      out[out.length - 1] = `${last} ${word}`;
    else out.push(word);
  }
  return out;
}

/**
 * A message as etcdctl prints it with `-w json`: Go's encoding/json on the generated structs. Other than the gateway's form, integers are
 * numbers, enums their numbers, and what is chosen in a oneof has the name of its Go type.
 */
export function messageToGoJson<T>(schema: MessageSchema<T>, value: T): string {
  return `{${goJsonMembers(schema, value).join(',')}}`;
}

/** The same without the braces, for Go structs that have another one embedded. */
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

/** `ResponseDeleteRange` of `response_delete_range`. */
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

const shortEscapes: ReadonlyMap<number, string> = new Map([
  [7, '\\a'],
  [8, '\\b'],
  [9, '\\t'],
  [10, '\\n'],
  [11, '\\v'],
  [12, '\\f'],
  [13, '\\r'],
  [34, '\\"'],
  [92, '\\\\'],
]);
const printable = /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]$/u;

/** The bytes between quotes as Go's %q writes them: what is not printable is escaped, byte by byte where it is no UTF-8. */
export function goQuote(bytes: ByteString): ByteString {
  let out = '"';
  for (let at = 0; at < bytes.length;) {
    const length = sequenceLength(bytes, at);
    const text = toText(bytes.slice(at, at + length) as ByteString);
    const point = text.codePointAt(0) ?? 0;
    const byte = bytes.charCodeAt(at);
    if (length === 1 && byte >= 0x80) out += hexByte(byte);
    else out += escaped(point, text);
    at += length;
  }
  return `${out}"` as ByteString;
}

/** How many bytes the character has that begins here; 1 if none does. */
function sequenceLength(bytes: ByteString, at: number): number {
  const first = bytes.charCodeAt(at);
  const length = first < 0xc2 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : first < 0xf5 ? 4 : 1;
  if (length === 1) return 1;
  const sequence = bytes.slice(at, at + length) as ByteString;
  return fromText(toText(sequence)) === sequence ? length : 1;
}

function escaped(point: number, text: string): string {
  const short = shortEscapes.get(point);
  if (short !== undefined) return short;
  if (printable.test(text)) return fromText(text);
  if (point < 0x20 || point === 0x7f) return hexByte(point);
  if (point < 0x10000) return `\\u${point.toString(16).padStart(4, '0')}`;
  return `\\U${point.toString(16).padStart(8, '0')}`;
}

function hexByte(byte: number): string {
  return `\\x${byte.toString(16).padStart(2, '0')}`;
}

/** `\x66\x6f`: every byte in hex, for --hex. */
export function allHex(bytes: ByteString): ByteString {
  let out = '';
  for (let at = 0; at < bytes.length; at++) out += hexByte(bytes.charCodeAt(at));
  return out as ByteString;
}

/** An id as etcdctl prints it. */
export function hexId(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16);
}

/** A lease's id: always 16 digits. */
export function leaseHex(id: bigint): string {
  return hexId(id).padStart(16, '0');
}

const sizeUnits = ['B', 'kB', 'MB', 'GB', 'TB', 'PB', 'EB'] as const;

/** A size for people: steps of 1000, two digits (go-humanize). */
export function humanBytes(bytes: number): string {
  if (bytes < 10) return `${bytes} B`;
  let unit = 0;
  for (let rest = bytes; rest >= 1000 && unit < sizeUnits.length - 1; rest /= 1000) unit++;
  const value = Math.floor((bytes / 1000 ** unit) * 10 + 0.5) / 10;
  return `${value < 10 ? value.toFixed(1) : halfToEven(value)} ${sizeUnits[unit]}`;
}

/** Go's %.0f. */
function halfToEven(value: number): number {
  const below = Math.floor(value);
  if (value - below === 0.5) return below % 2 === 0 ? below : below + 1;
  return Math.round(value);
}

/** A duration in Go's form, such as `1.5s`, `2.25ms`. */
export function goDuration(ms: number): string {
  const ns = Math.round(ms * 1e6);
  if (ns === 0) return '0s';
  if (ns < 1000) return `${ns}ns`;
  if (ns < 1e6) return `${trimmed(ns / 1000)}µs`;
  if (ns < 1e9) return `${trimmed(ns / 1e6)}ms`;
  const hours = Math.floor(ns / 3.6e12);
  const minutes = Math.floor((ns % 3.6e12) / 6e10);
  const seconds = `${trimmed((ns % 6e10) / 1e9)}s`;
  if (hours > 0) return `${hours}h${minutes}m${seconds}`;
  return minutes > 0 ? `${minutes}m${seconds}` : seconds;
}

function trimmed(value: number): string {
  const text = value.toFixed(9);
  return text.replace(/\.?0+$/, '');
}
