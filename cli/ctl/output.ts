/** Responses in the formats of --write-out: simple, fields, table, JSON and protobuf. */
import type { ResponseHeader } from '../../core/api/kv.ts';
import type { MessageSchema } from '../../core/api/schema.ts';
import { encodeMessage } from '../../core/api/wire.ts';
import { type ByteString, emptyByteString, fromBytes, fromText } from '../../core/base/bytes.ts';
import type { KeyValue } from '../../core/store/mvcc/revision.ts';
import { ctlExit, CtlFailure } from './failure.ts';
import { goQuote } from './go_format.ts';
import { messageToGoJson } from './go_json.ts';

export const outputFormats = ['simple', 'fields', 'json', 'table', 'protobuf'] as const;
export type OutputFormat = (typeof outputFormats)[number];

/** A response, with a renderer for each output format that it supports. */
export interface CtlOutput {
  readonly simple: (hex: boolean) => ByteString;
  readonly json?: () => string;
  readonly fields?: () => ByteString;
  readonly table?: () => string;
  readonly protobuf?: () => Uint8Array;
}

/** Adds JSON and protobuf renderers, which are derived from the message schema. */
export function messageOutput<T>(
  schema: MessageSchema<T>,
  message: T,
  texts: Pick<CtlOutput, 'simple' | 'fields' | 'table'>,
): CtlOutput {
  return {
    json: () => messageToGoJson(schema, message),
    protobuf: () => encodeMessage(schema, message),
    ...texts,
  };
}

/** Renders the output. Throws CtlFailure if it does not support the format. */
export function renderOutput(output: CtlOutput, format: OutputFormat, hex: boolean): ByteString {
  if (format === 'simple') return output.simple(hex);
  const { json, fields, table, protobuf } = output;
  if (format === 'json' && json !== undefined) return fromText(`${json()}\n`);
  if (format === 'fields' && fields !== undefined) return fields();
  if (format === 'table' && table !== undefined) return fromText(table());
  if (format === 'protobuf' && protobuf !== undefined) return fromBytes(protobuf());
  throw new CtlFailure(ctlExit.badFeature, `${format} not supported as output format`);
}

export function lines(...texts: readonly string[]): ByteString {
  return fromText(texts.map((text) => `${text}\n`).join(''));
}

export function join(parts: readonly ByteString[]): ByteString {
  return parts.length === 0 ? emptyByteString : (parts.join('') as ByteString);
}

/** Formats one line of `-w fields`: `"Name" : value`. */
export function fieldLine(name: string, value: string | number | bigint | boolean): ByteString {
  return `${fromText(`"${name}" : ${value}`)}\n` as ByteString;
}

/** Like `fieldLine`, but quotes a byte string. */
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

/**
 * Formats a key-value pair for `-w fields`. `prefix` starts each field name: '' for the current pair, or
 * 'Prev' for the previous one.
 */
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

/** Like etcdctl, `-w table` centres headings, right-aligns cells and wraps cells longer than this. */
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

/** Wraps greedily at spaces. */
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
