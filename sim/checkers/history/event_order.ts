/**
 * The order in which the events of a Jepsen history happened. It need not be the order of the lines, because
 * a file may be the logs of several clients, one after the other. The first of these that applies decides:
 *
 * 1. `:index`, if every event has a different one.
 * 2. `:time`, if every event has one.
 * 3. The lines.
 */
import { asWritten, type Edn, textOf } from './edn.ts';
import { excerpt, HistoryFormatError } from './file_reading.ts';

/** The fields of an event that bear on its order. An absent `index` or `time` is null. */
export interface StampedEvent {
  readonly line: number;
  readonly process: Edn;
  readonly type: string;
  readonly index: Edn;
  readonly time: Edn;
}

export interface EventOrder<Event> {
  /** The events, in an order in which each response follows its call. */
  readonly events: readonly Event[];
  /** The position in time of each of `events`, from 1. Null if the order is that of the lines. */
  readonly positions: readonly number[] | null;
  /** False if each process numbers its events separately, and no times relate them. */
  readonly hasTime: boolean;
}

/** A value that orders events. Nanoseconds since 1970 need a bigint. */
type Stamp = number | bigint;

/**
 * Orders events. `unstampedLine` is the line of an earlier event that has neither field, if there is one.
 * Throws HistoryFormatError if a field contradicts the lines but some events lack it.
 */
export function orderEvents<Event extends StampedEvent>(
  events: readonly Event[],
  unstampedLine: number | null,
): EventOrder<Event> {
  const gapIn = (field: 'index' | 'time'): number | null => {
    const gap = isUnset(events, field) ? events[0] : events.find((event) => event[field] === null);
    return unstampedLine ?? gap?.line ?? null;
  };
  const indexes = stampsOf(events, 'index');
  const areUnique = isRising(indexes) || new Set(indexes).size === indexes.length;
  if (areUnique && gapIn('index') === null) return sortEvents(events, indexes);
  const times = stampsOf(events, 'time');
  if (gapIn('time') === null) return sortEvents(events, times);
  const calls = events.filter(({ type }) => type === 'invoke');
  const callIndexes = stampsOf(calls, 'index');
  if (new Set(callIndexes).size < callIndexes.length) return { events, positions: null, hasTime: false };
  const field = areUnique && !isSorted(indexes) ? 'index' : isSorted(times) ? null : 'time';
  if (field === null) return { events, positions: null, hasTime: true };
  throw new HistoryFormatError(
    gapIn(field) as number,
    `:${field} in every event, because the lines are not in the order of :${field}`,
    'an event without it',
  );
}

const isRising = (stamps: readonly Stamp[]): boolean =>
  stamps.every((stamp, at) => at === 0 || (stamps[at - 1] as Stamp) < stamp);

const isSorted = (stamps: readonly Stamp[]): boolean =>
  stamps.every((stamp, at) => at === 0 || (stamps[at - 1] as Stamp) <= stamp);

function sortEvents<Event extends StampedEvent>(
  inLines: readonly Event[],
  stamps: readonly Stamp[],
): EventOrder<Event> {
  if (isRising(stamps)) return { events: inLines, positions: null, hasTime: true };
  const compare = (a: number, b: number): number =>
    Number((stamps[a] as Stamp) > (stamps[b] as Stamp)) - Number((stamps[a] as Stamp) < (stamps[b] as Stamp));
  const sorted = Array.from(inLines.keys()).sort(compare);
  const events = sorted.map((at) => inLines[at] as Event);
  const positions = events.map((_, at) => at + 1);
  for (let start = 0, end = 1; start < events.length; start = end++) {
    while (end < events.length && compare(sorted[start] as number, sorted[end] as number) === 0) end++;
    if (end - start === 1) continue;
    for (const [place, at] of orderTie(events.slice(start, end)).entries())
      positions[start + at] = start + place + 1;
  }
  return { events, positions, hasTime: true };
}

/**
 * Orders events that have the same time, and returns their indexes. Calls go first and responses last, so
 * that the operations count as concurrent. A process that gets a response and then calls again keeps its own
 * order, between the two:
 *
 *     process 0   ok, invoke        ->   1 invoke, 0 ok, 0 invoke, 2 ok
 *     process 1   invoke
 *     process 2   ok
 *
 * Only one process can keep it. For a second one, a total order would have to claim that one of the two
 * responses preceded the other process's call, which the history does not say.
 */
function orderTie(events: readonly StampedEvent[]): number[] {
  const names = events.map(({ process }) => asWritten(process));
  const answered = new Set<string>();
  const kept = names.find((name, at) => {
    if (events[at]?.type === 'invoke') return answered.has(name);
    answered.add(name);
    return false;
  });
  const stageOf = (at: number): number => (names[at] === kept ? 1 : events[at]?.type === 'invoke' ? 0 : 2);
  return Array.from(events.keys()).sort((a, b) => stageOf(a) - stageOf(b));
}

/** Whether a field is -1 throughout. Jepsen writes that for an index or a time that it does not have. */
function isUnset(events: readonly StampedEvent[], field: 'index' | 'time'): boolean {
  return events.every((event) => event[field] === -1);
}

/** Returns a field's values in the events that have it. Throws HistoryFormatError. */
function stampsOf(events: readonly StampedEvent[], field: 'index' | 'time'): Stamp[] {
  if (isUnset(events, field)) return [];
  const stamps: Stamp[] = [];
  for (const event of events) {
    const value = event[field];
    if (value === null) continue;
    const stamp = typeof value === 'number' ? value : parseStamp(textOf(value));
    if (stamp === null) {
      const expected = field === 'time' ? 'a number or a date such as "2026-03-01T12:00:00.5Z"' : 'a number';
      throw new HistoryFormatError(event.line, `:${field} to be ${expected}`, excerpt(textOf(value)));
    }
    stamps.push(stamp);
  }
  return stamps;
}

const date = /^(\d{4})-(\d\d)-(\d\d)[T ](\d\d):(\d\d):(\d\d)(?:[.,](\d+))?(?:Z|([-+])(\d\d):?(\d\d))?$/;

/** Parses a number of any size, or an RFC 3339 date as nanoseconds. Returns null for any other text. */
function parseStamp(text: string): Stamp | null {
  if (/^-?\d+$/.test(text)) return Number.isSafeInteger(Number(text)) ? Number(text) : BigInt(text);
  if (/^-?\d+\.\d+$/.test(text)) return Number(text);
  const match = date.exec(text);
  if (match === null) return null;
  const part = (at: number): number => Number(match[at] ?? 0);
  // With years that begin in March, a leap day is the last of its year.
  const [year, month] = part(2) > 2 ? [part(1), part(2) - 3] : [part(1) - 1, part(2) + 9];
  const leapDays = Math.floor(year / 4) - Math.floor(year / 100) + Math.floor(year / 400);
  const days = 365 * year + leapDays + Math.floor((153 * month + 2) / 5) + part(3);
  const zoneMinutes = (match[8] === '-' ? -1 : 1) * (part(9) * 60 + part(10));
  const seconds = ((days * 24 + part(4)) * 60 + part(5) - zoneMinutes) * 60 + part(6);
  return BigInt(`${seconds}${(match[7] ?? '').padEnd(9, '0').slice(0, 9)}`);
}
