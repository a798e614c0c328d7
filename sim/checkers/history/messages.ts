/** Phrases that the checkers' messages share: counts, lists and indented lines. */
import { type MessageField, msg, type StructuredMessage } from '../../base/message.ts';

/** The singular and plural of everything that checkers count. */
const units = {
  operation: [msg('unit/operation', 'operation'), msg('unit/operations', 'operations')],
  key: [msg('unit/key', 'key'), msg('unit/keys', 'keys')],
  revision: [msg('unit/revision', 'revision'), msg('unit/revisions', 'revisions')],
  other: [msg('unit/other', 'other'), msg('unit/others', 'others')],
  write: [msg('unit/write', 'write'), msg('unit/writes', 'writes')],
  read: [msg('unit/read', 'read'), msg('unit/reads', 'reads')],
  transaction: [msg('unit/transaction', 'transaction'), msg('unit/transactions', 'transactions')],
  violation: [msg('unit/violation', 'violation'), msg('unit/violations', 'violations')],
  lease: [msg('unit/lease', 'lease'), msg('unit/leases', 'leases')],
  pair: [msg('unit/pair', 'pair'), msg('unit/pairs', 'pairs')],
  event: [msg('unit/event', 'event'), msg('unit/events', 'events')],
  time: [msg('unit/time', 'time'), msg('unit/times', 'times')],
  hold: [msg('unit/hold', 'hold'), msg('unit/holds', 'holds')],
  item: [msg('unit/item', 'item'), msg('unit/items', 'items')],
} as const;

/** A count with its unit: `1 key`, `2,113 operations`. */
export function counted(count: number, unit: keyof typeof units): StructuredMessage {
  return msg('phrase/count', '{count} {unit}', {
    count: groupedCount(count),
    unit: units[unit][count === 1 ? 0 : 1],
  });
}

/**
 * Formats a count with thousands separators. A count below 1,000 is returned as a number. A larger one
 * becomes a message, which also has the original number in its `value` field.
 */
export function groupedCount(value: number): number | StructuredMessage {
  if (value < 1000) return value;
  const grouped = msg('phrase/grouped-number', '{digits}', { digits: countText(value) });
  return { ...grouped, fields: { ...grouped.fields, value } };
}

/** An indented line of a violation's details. */
export function indented(line: MessageField): StructuredMessage {
  return msg('phrase/indented', '  {line}', { line });
}

/** A phrase followed by a suffix that brings its own punctuation. The suffix may be empty. */
export function withSuffix(phrase: StructuredMessage, suffix: MessageField): StructuredMessage {
  return suffix === '' ? phrase : msg('phrase/suffix', '{phrase}{suffix}', { phrase, suffix });
}

/** A check's detail followed by a remark, if there is one. */
export function withRemark(first: StructuredMessage, second: MessageField): StructuredMessage {
  return second === null ? first : separators.semicolon(first, second);
}

const separators = {
  and: (first, second) => msg('phrase/and', '{first} and {second}', { first, second }),
  or: (first, second) => msg('phrase/or', '{first}, or {second}', { first, second }),
  semicolon: (first, second) => msg('phrase/semicolon', '{first}; {second}', { first, second }),
} satisfies Record<string, (first: MessageField, second: MessageField) => StructuredMessage>;

/** Joins phrases. It splits the list in halves, so that a long list does not nest deeply. */
export function joined(items: readonly MessageField[], separator: keyof typeof separators): MessageField {
  if (items.length <= 1) return items[0] ?? '';
  const half = items.length >> 1;
  return separators[separator](joined(items.slice(0, half), separator), joined(items.slice(half), separator));
}

/** Formats a count with thousands separators: `12,345`. */
export function countText(count: number): string {
  return String(count).replace(/\B(?=(\d{3})+$)/g, ',');
}

/** Explains why a history is undecided if the verdict depends on the order of events of the same time. */
export function tiedTimes(): StructuredMessage {
  return msg(
    'history/tied-times',
    'the verdict depends on the order of events that have the same :time. Record an :index or finer times',
  );
}
