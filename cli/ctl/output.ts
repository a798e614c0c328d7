/** Responses in the formats of --write-out: simple, fields, table, JSON and protobuf. */
import type { ResponseHeader } from '../../core/api/kv.ts';
import type { MessageSchema } from '../../core/api/schema.ts';
import { encodeMessage } from '../../core/api/wire.ts';
import { type ByteString, emptyByteString, fromBytes, fromText } from '../../core/base/bytes.ts';
import type { KeyValue } from '../../core/store/mvcc/revision.ts';
import { ctlExit, CtlFailure } from './failure.ts';
import { goQuote } from './go_format.ts';
import { messageToGoJson } from './go_json.ts';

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
