/**
 * Removes credentials from etcd's history before it is saved. A file has no auth requests, so they can only
 * be in keys and values. Each key or value that has one gets a numbered alias. A checker only compares them,
 * so the verdict stays the same if equal ones stay equal, and their order is kept where it matters:
 *
 *     db/host   sessions/eyJhbGci...    sessions/eyJ0eXAi...    users/1
 *     db/host   sessions/[redacted 1]   sessions/[redacted 2]   users/1
 */
import { type ByteString, fromText, toText } from '../../core/base/bytes.ts';
import type { EtcdHistory } from '../services/etcd/checkers/history/etcd_history.ts';
import type { RunFile } from '../trace/codec.ts';
import { Redactor } from '../trace/redaction/redact.ts';
import { redactedMark } from '../trace/replay_match.ts';

type Fields = Readonly<Record<string, unknown>>;

/** Maps each key or value to its redacted text, or to null if it has no credential. */
type Redactions = Map<string, string | null>;

/**
 * Returns the parts of a history that a file has, without credentials unless DETCD_REDACT is 0. It knows
 * those of `settings` (see `Redactor`), of the run's `files` and of etcd's users.
 */
export function redactedHistory(
  { auth = [], ...history }: EtcdHistory,
  settings: readonly object[],
  ...files: RunFile[]
): EtcdHistory {
  if (process.env['DETCD_REDACT'] === '0') return history;
  const credentials = [...objectsIn(auth)]
    .flatMap(({ password, token }) => [password, token])
    .filter((each) => typeof each === 'string')
    .map((each) => ({ password: toText(each as ByteString) }));
  const redactor = new Redactor([...settings, ...credentials]);
  for (const file of files) redactor.learnFrom(file);

  const valuesByKey = new Map<string, Set<string>>();
  const valuesOf = (key: string): Set<string> => valuesByKey.getOrInsertComputed(key, () => new Set());
  const ranges: [key: string, end: string][] = [];
  let ordersValues = false;
  for (const { key, range_end, value, target, result, sort_target } of objectsIn(history)) {
    if (typeof key !== 'string') continue;
    valuesOf(key).add(typeof value === 'string' ? value : '');
    if (typeof range_end === 'string') ranges.push([key, range_end]);
    ordersValues ||= sort_target === 'VALUE' || (target === 'VALUE' && !String(result).endsWith('EQUAL'));
  }
  for (const [, end] of ranges) valuesOf(end);

  const pairs = [...valuesByKey].flatMap(([key, all]) => [...all, ''].map((value) => [key, value] as const));
  const texts = pairs.map((pair) => pair.map((bytes) => toText(bytes as ByteString)) as [string, string]);
  // The empty key and "\0" have a meaning of their own as the end of a range.
  const keys: Redactions = new Map([['\0', null]]);
  const values: Redactions = new Map();
  for (const [at, shown] of redactor.pairs(texts).entries())
    for (const [side, found] of [keys, values].entries()) {
      const [bytes = '', text = ''] = [pairs[at]?.[side], shown[side]];
      found.set(bytes, found.get(bytes) ?? (text === texts[at]?.[side] ? null : text));
    }
  // The end of a prefix repeats all but the last byte of its key.
  for (const [key, end] of ranges) if (end > '\0') keys.set(end, keys.get(end) ?? keys.get(key) ?? null);

  const keyAliases = aliasesOf(keys, true);
  const aliases = new Map([
    ['key', keyAliases],
    ['range_end', keyAliases],
    ['value', aliasesOf(values, ordersValues)],
  ]);
  const rename = (data: unknown, field = ''): unknown => {
    if (typeof data === 'string') return aliases.get(field)?.get(data) ?? data;
    if (typeof data !== 'object' || data === null) return data;
    if (Array.isArray(data)) return data.map((each) => rename(each));
    return Object.fromEntries(Object.entries(data).map(([name, each]) => [name, rename(each, name)]));
  };
  return [...aliases.values()].some(({ size }) => size > 0) ? (rename(history) as EtcdHistory) : history;
}

function* objectsIn(data: unknown): Generator<Fields> {
  if (typeof data !== 'object' || data === null) return;
  yield data as Fields;
  for (const each of Object.values(data)) if (typeof each === 'object') yield* objectsIn(each);
}

/** Returns a distinct alias for each string with a credential. If `isOrdered`, they keep their order. */
function aliasesOf(redactions: Redactions, isOrdered: boolean): Map<string, string> {
  const sorted = [...redactions.keys()].sort((a, b) => (a < b ? -1 : 1));
  const digits = String(sorted.filter((each) => redactions.get(each) !== null).length).length;
  const aliases = new Map<string, string>();
  /** The last string that stays, and the strings with credentials that follow it. */
  let [low, group] = ['', [] as string[]];
  for (const high of [...sorted, undefined]) {
    if (high !== undefined && redactions.get(high) !== null) {
      group.push(high);
      continue;
    }
    const marks = group.map((_, at) => `[redacted ${String(aliases.size + at + 1).padStart(digits, '0')}]`);
    let names = group.map((each, at) => {
      const [start = ''] = redactions.get(each)?.split(redactedMark) ?? [];
      return `${fromText(start)}${marks[at]}`;
    });
    const fits = (name: string, at: number): boolean =>
      isOrdered
        ? name > (names[at - 1] ?? low) && (high === undefined || name < high)
        : !redactions.has(name);
    // An extension of `low` sorts after it. Enough zero bytes put that before `high`.
    for (let start = low; !names.every(fits); start += '\0') {
      // Only zero bytes follow `low` in these strings, so there is no room, and nothing to hide.
      if (isOrdered && start === high) names = group;
      else names = marks.map((mark) => start + mark);
    }
    for (const [at, each] of group.entries()) aliases.set(each, names[at] as string);
    [low, group] = [high ?? '', []];
  }
  return aliases;
}
