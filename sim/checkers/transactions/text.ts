/** Formats transactions, keys and values for the messages about anomalies. */
import type { Transaction, TransactionValue } from '../history/operation.ts';

/** How many elements are shown at each end of a long list in a message. */
const shownAtEnds = 4;

export function textOf(value: TransactionValue | readonly TransactionValue[]): string {
  if (value === null) return 'nothing';
  if (!Array.isArray(value)) return String(value);
  const list = value as readonly TransactionValue[];
  const isLong = list.length > 2 * shownAtEnds + 2;
  const shown = isLong ? [...list.slice(0, shownAtEnds), '...', ...list.slice(-shownAtEnds)] : list;
  return `[${shown.map(String).join(' ')}]`;
}

export function nameOf({ id }: Transaction): string {
  return `T${id}`;
}

/** Formats a key. A numeric key gets the prefix `key`, so that it is not mistaken for a value. */
export function keyText(key: string): string {
  return /^\d/.test(key) ? `key ${key}` : key;
}
