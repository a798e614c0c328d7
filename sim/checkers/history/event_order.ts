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
  /** The ties in which `positions` keeps the own order of only one of several processes. */
  readonly ties?: readonly Tie[];
  /** The field that put `events` in another order than that of the lines, if one did. */
  readonly sortedBy?: 'index' | 'time';
}

/** Events that have the same time. */
export interface Tie {
  /** The number of earlier events. */
  readonly start: number;
  /** The process of each event, in the order of the lines. */
  readonly processes: readonly string[];
  readonly areCalls: readonly boolean[];
  /** The processes that get a response and then call again. */
  readonly callingAgain: readonly string[];
}

/** A value that orders events. Nanoseconds since 1970 need a bigint. */
type Stamp = number | bigint;

/**
 * Orders events. `unstampedLine` is the line of an earlier event that has neither field, if there is one.
 * Throws HistoryFormatError if a field contradicts the lines but some events lack it, or if the times order
 * the events and a process's clock steps back.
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
  if (areUnique && gapIn('index') === null) return sortEvents(events, indexes, 'index');
  const times = stampsOf(events, 'time');
  if (gapIn('time') === null) {
    requireSteadyClocks(events, times);
    return sortEvents(events, times, 'time');
  }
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

/**
 * Throws HistoryFormatError if a process's time decreases from one of its lines to the next. Sorting would
 * reorder its own operations, and the lines do not relate it to the other processes.
 */
function requireSteadyClocks(events: readonly StampedEvent[], times: readonly Stamp[]): void {
  if (isSorted(times)) return;
  const last = new Map<string, number>();
  for (const [at, { process, line }] of events.entries()) {
    if (process === null) continue;
    const name = asWritten(process);
    const before = last.get(name) ?? at;
    last.set(name, at);
    if ((times[before] as Stamp) <= (times[at] as Stamp)) continue;
    throw new HistoryFormatError(
      line,
      `a :time no earlier than that of process ${name} in line ${(events[before] as StampedEvent).line}`,
      'an earlier one. Its clock stepped back, so the order of events is unknown. Record a monotonic clock that all processes share, or a unique :index',
    );
  }
}

const isRising = (stamps: readonly Stamp[]): boolean =>
  stamps.every((stamp, at) => at === 0 || (stamps[at - 1] as Stamp) < stamp);

const isSorted = (stamps: readonly Stamp[]): boolean =>
  stamps.every((stamp, at) => at === 0 || (stamps[at - 1] as Stamp) <= stamp);

function sortEvents<Event extends StampedEvent>(
  inLines: readonly Event[],
  stamps: readonly Stamp[],
  field: 'index' | 'time',
): EventOrder<Event> {
  if (isRising(stamps)) return { events: inLines, positions: null, hasTime: true };
  const compare = (a: number, b: number): number =>
    Number((stamps[a] as Stamp) > (stamps[b] as Stamp)) - Number((stamps[a] as Stamp) < (stamps[b] as Stamp));
  const sorted = Array.from(inLines.keys()).sort(compare);
  const events = sorted.map((at) => inLines[at] as Event);
  const positions = events.map((_, at) => at + 1);
  const ties: Tie[] = [];
  for (let start = 0, end = 1; start < events.length; start = end++) {
    while (end < events.length && compare(sorted[start] as number, sorted[end] as number) === 0) end++;
    if (end - start === 1) continue;
    const tie = tieOf(start, events.slice(start, end));
    if (tie.callingAgain.length > 1) ties.push(tie);
    for (const [place, at] of orderTieLoosely(tie, 0).entries()) positions[start + at] = start + place + 1;
  }
  return { events, positions, hasTime: true, ties, ...(isSorted(stamps) ? {} : { sortedBy: field }) };
}

function tieOf(start: number, events: readonly StampedEvent[]): Tie {
  const processes = events.map(({ process }) => asWritten(process));
  const areCalls = events.map(({ type }) => type === 'invoke');
  const answered = new Set<string>();
  const callingAgain = new Set<string>();
  for (const [at, process] of processes.entries()) {
    if (areCalls[at] === false) answered.add(process);
    else if (answered.has(process)) callingAgain.add(process);
  }
  return { start, processes, areCalls, callingAgain: [...callingAgain] };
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
 * Only one process can keep it, and `order` says which. For a second one, a total order would have to claim
 * that one of the two responses preceded the other process's call, which the history does not say.
 */
function orderTieLoosely({ processes, areCalls, callingAgain }: Tie, order: number): number[] {
  const kept = callingAgain[order % callingAgain.length];
  const stageOf = (at: number): number => (processes[at] === kept ? 1 : areCalls[at] === true ? 0 : 2);
  return Array.from(processes.keys()).sort((a, b) => stageOf(a) - stageOf(b));
}

/**
 * Orders a tie so that every process keeps its own order. It follows the lines, except that a process's
 * opening call goes first and its closing response last. That assumes more than the history says.
 */
function orderTieStrictly({ processes, areCalls }: Tie): number[] {
  const places = Array.from(processes.keys());
  const firsts = new Map(places.toReversed().map((at) => [processes[at], at]));
  const lasts = new Map(places.map((at) => [processes[at], at]));
  const stageOf = (at: number): number => {
    if (areCalls[at] === true) return firsts.get(processes[at]) === at ? 0 : 1;
    return lasts.get(processes[at]) === at ? 2 : 1;
  };
  return places.sort((a, b) => stageOf(a) - stageOf(b));
}

/**
 * A way to order the events of all ties. Loose order `n` keeps the own order of each tie's `n`-th process
 * that calls again. The strict order keeps that of every process.
 */
export type TieOrder = number | 'strict';

/** Returns the number of loose orders that it takes for each process to keep its own order in each tie. */
export function countLooseOrders(ties: readonly Tie[]): number {
  return ties.reduce((most, { callingAgain }) => Math.max(most, callingAgain.length), 1);
}

/** Returns the position of each tied event in `order`, by its position in loose order 0. */
export function movesOf(ties: readonly Tie[], order: TieOrder): Map<number, number> {
  const moves = new Map<number, number>();
  for (const tie of ties) {
    const before = orderTieLoosely(tie, 0);
    const after = order === 'strict' ? orderTieStrictly(tie) : orderTieLoosely(tie, order);
    const positions = new Map(before.map((at, place) => [at, tie.start + place + 1]));
    for (const [place, at] of after.entries()) moves.set(positions.get(at) as number, tie.start + place + 1);
  }
  return moves;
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
