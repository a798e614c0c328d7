/**
 * Pairs the events of a Jepsen history. An operation is two rows of the event table: its call, and its
 * response if one arrived. Objects are made only for the checkers and explanations that need them.
 */
import { type Edn, identityOf } from './edn.ts';
import { orderEvents, type StampedEvent, type Tie } from './event_order.ts';
import { type EventTable, EventType, eventTypes } from './event_table.ts';
import { HistoryFormatError, shortened } from './file_reading.ts';
import type { Operation, OperationOutcome } from './operation.ts';
import { absent, grown, nil, type ValueId } from './values.ts';

export interface JepsenRequest {
  /** The operation's name: its `:f` field without the colon, such as `read` or `cas`. */
  readonly kind: string;
  /**
   * The operation's `:key` field. Undefined if the key is part of the value, or if the test has only one
   * object.
   */
  readonly key: Edn | undefined;
  readonly value: Edn;
  /**
   * True for a read issued after the system quiesced. Earlier reads of Maelstrom's sets and counters may be
   * stale.
   */
  readonly isFinal?: boolean;
}

export type JepsenOperation = Operation<JepsenRequest, Edn>;

/** In place of the response of an operation that has none. */
export const noEvent = -1;

/** The first number assigned to named processes. Larger than any real process number. */
const firstNamed = 1_000_000_000;

/** A process with a smaller number is its own slot. The others get the slots from here on. */
const directSlots = 1 << 12;

/**
 * Line numbers serve as times, and each further event on the same line adds this fraction. The sums are exact
 * in floating point, and stay below 1 for up to 16 million events.
 */
const withinLine = 1 / (1 << 24);

const operationsPerProgress = 2048;

/** Gives each process a small integer, its slot. */
class Processes {
  private readonly events: EventTable;
  private readonly slots = new Map<number, number>();
  private readonly numbers: number[] = [];
  /** The processes that the history identifies by name, as Knossos allows. */
  private readonly named = new Map<string, number>();
  private readonly names: string[] = [];
  /** The pending calls without a process, oldest first. */
  private readonly anonymous: { readonly f: number; readonly process: number }[] = [];
  private anonymousCount = 0;

  constructor(events: EventTable) {
    this.events = events;
  }

  slotOf(event: number): number {
    const id = this.events.process(event);
    if (id >= 0 && id < directSlots) return id;
    const number = id === nil ? this.assign(event) : this.numberOfId(id);
    if (number >= 0 && number < directSlots && Number.isInteger(number)) return number | 0;
    return this.slots.getOrInsertComputed(number, () => directSlots + this.numbers.push(number) - 1);
  }

  numberOf(slot: number): number {
    return slot < directSlots ? slot : (this.numbers[slot - directSlots] as number);
  }

  clientOf(slot: number): string {
    const number = this.numberOf(slot);
    return `process ${(number < firstNamed ? undefined : this.names[number - firstNamed]) ?? number}`;
  }

  private numberOfId(id: ValueId): number {
    const process = this.events.values.sharedEdn(id);
    if (typeof process === 'number') return process;
    return this.named.getOrInsertComputed(
      identityOf(process),
      (name) => firstNamed + this.names.push(name) - 1,
    );
  }

  /** Assigns a process if the history omits it. A response belongs to the oldest pending call of its kind. */
  private assign(event: number): number {
    const f = this.events.function(event);
    const isCall = this.events.type(event) === EventType.invoke;
    const at = isCall ? -1 : this.anonymous.findIndex((each) => each.f === f);
    if (at >= 0) return (this.anonymous.splice(at, 1)[0] as { process: number }).process;
    const process = this.anonymousCount++;
    if (isCall) this.anonymous.push({ f, process });
    return process;
  }
}

export class OperationTable {
  readonly events: EventTable;
  /** The number of operations. An operation's id is its index plus 1. */
  count = 0;
  /** By operation: its call, and its response or `noEvent`. */
  readonly calls: Int32Array;
  readonly responses: Int32Array;
  /** The events in the order of time: `i` for the call of operation i, and `~i` for its response. */
  readonly timeline: Int32Array;
  /** False if only responses were recorded, so that call times are unknown. */
  hasCalls = false;
  /** Whether some operation succeeded. */
  hasResponse = false;
  /** False if each process numbers its events separately, so that there is no order across processes. */
  readonly hasTime: boolean = true;
  /** The times at which several processes get a response and call again. */
  readonly ties: readonly Tie[] = [];
  private readonly processes: Processes;
  private readonly slots: Int32Array;
  /** By the slot of a process: its pending operation plus 1, or 0. */
  private pending = new Int32Array(directSlots);
  /** Each event's position in time, from 1, and the line at each position. Null if the lines are in order. */
  private readonly sorted: { readonly positions: Int32Array; readonly lines: Int32Array } | null = null;

  /** Throws HistoryFormatError. */
  constructor(events: EventTable) {
    const { count, indexes, times } = events;
    this.events = events;
    this.processes = new Processes(events);
    // A history of responses has as many operations as events. Pages that stay untouched cost nothing.
    this.calls = new Int32Array(count);
    this.responses = new Int32Array(count);
    this.slots = new Int32Array(count);
    this.timeline = new Int32Array(count);
    const stamps = indexes.count > 0 ? indexes : times;
    if (stamps.count === 0 || (stamps.count === count && stamps.isRising)) {
      this.pairInLines();
      return;
    }
    const { events: ordered, positions, hasTime, ties = [], sortedBy } = orderOf(events);
    this.hasTime = hasTime;
    this.ties = ties;
    if (positions === null) {
      this.pairInLines();
      return;
    }
    this.sorted = { positions: new Int32Array(count), lines: new Int32Array(count + 1) };
    for (const [at, { event, line }] of ordered.entries()) {
      const position = positions[at] as number;
      this.sorted.positions[event] = position;
      this.sorted.lines[position] = line;
      try {
        this.timeline[position - 1] = this.pair(event);
      } catch (error) {
        if (sortedBy === undefined || !(error instanceof HistoryFormatError)) throw error;
        // The lines may pair up well, so name the field that reordered them.
        throw new HistoryFormatError(line, `${error.expected} in the order of :${sortedBy}`, error.found);
      }
    }
  }

  /** Returns the line of the event at a time. */
  readonly lineAt = (ns: number): number =>
    this.sorted === null ? Math.floor(ns) : (this.sorted.lines[ns] ?? 0);

  /** Returns the `EventType` of an operation's response, and `info` if it has none. */
  statusOf(operation: number): number {
    const response = this.responses[operation] as number;
    return response === noEvent ? EventType.info : this.events.type(response);
  }

  /** Returns the operations as objects, in the order of their calls. */
  objects(isWanted: (operation: number) => boolean = () => true): JepsenOperation[] {
    const { events, processes } = this;
    const times = this.sorted?.positions ?? this.timesInLines();
    const clients = new Map<number, string>();
    const objects: JepsenOperation[] = [];
    for (let operation = 0; operation < this.count; operation++) {
      if (!isWanted(operation)) continue;
      const call = this.calls[operation] as number;
      const response = this.responses[operation] as number;
      const slot = this.slots[operation] as number;
      if (objects.length % operationsPerProgress === operationsPerProgress - 1)
        events.onProgress?.(events.line(call));
      const input = this.requestOf(call);
      const returnNs = response === noEvent ? null : (times[response] as number);
      const callNs = (times[call] as number) - (call === response && this.sorted === null ? withinLine : 0);
      objects.push({
        id: operation + 1,
        process: processes.numberOf(slot),
        client: clients.get(slot) ?? clients.getOrInsert(slot, processes.clientOf(slot)),
        input,
        callNs,
        callSequence: callNs,
        returnNs,
        returnSequence: returnNs,
        outcome: this.outcomeOf(operation, input),
      });
    }
    return this.sorted === null ? objects : objects.sort((a, b) => a.callNs - b.callNs);
  }

  private requestOf(call: number): JepsenRequest {
    const { events } = this;
    const key = events.key(call);
    const request = {
      kind: events.functions[events.function(call)] as string,
      key: key === absent ? undefined : events.values.sharedEdn(key),
      value: events.values.edn(events.value(call)),
    };
    return events.isFinal(call) ? { ...request, isFinal: true } : request;
  }

  private outcomeOf(operation: number, request: JepsenRequest): OperationOutcome<Edn> {
    const { events } = this;
    const status = this.statusOf(operation);
    if (status !== EventType.ok) return { status: status === EventType.fail ? 'fail' : 'unknown' };
    const value = events.value(this.responses[operation] as number);
    const isEcho = value === events.value(this.calls[operation] as number);
    return { status: 'ok', output: isEcho ? request.value : events.values.edn(value) };
  }

  private timesInLines(): Float64Array {
    const { events, timeline, calls } = this;
    const times = new Float64Array(events.count);
    for (let event = 0, time = 0; event < events.count; event++) {
      time = Math.max(events.line(event), time + withinLine);
      const paired = timeline[event] as number;
      // A response that is its own call takes two instants.
      if (paired < 0 && calls[~paired] === event) time += withinLine;
      times[event] = time;
    }
    return times;
  }

  private pairInLines(): void {
    const { timeline } = this;
    for (let event = 0; event < timeline.length; event++) timeline[event] = this.pair(event);
  }

  /** Returns the event's entry in `timeline`. */
  private pair(event: number): number {
    const { events } = this;
    const slot = this.processes.slotOf(event);
    if (slot === this.pending.length) this.pending = grown(this.pending);
    const type = events.type(event);
    if (type === EventType.invoke) {
      this.hasCalls = true;
      return this.call(event, slot);
    }
    // A history of transactions may contain only responses, each of which is then its own call.
    if (!this.hasCalls && events.functions[events.function(event)] === 'txn') this.call(event, slot);
    const operation = (this.pending[slot] as number) - 1;
    const call = operation < 0 ? noEvent : (this.calls[operation] as number);
    if (call === noEvent || events.function(call) !== events.function(event))
      this.refuseResponse(event, slot, call);
    if (events.key(event) !== events.key(call)) this.requireSameKey(event, call);
    if (type === EventType.ok) this.hasResponse = true;
    this.pending[slot] = 0;
    this.responses[operation] = event;
    return ~operation;
  }

  private call(event: number, slot: number): number {
    if (this.pending[slot] !== 0) this.refuseCall(event, slot);
    const operation = this.count++;
    this.pending[slot] = operation + 1;
    this.calls[operation] = event;
    this.responses[operation] = noEvent;
    this.slots[operation] = slot;
    return operation;
  }

  private functionOf(event: number): string {
    return this.events.functions[this.events.function(event)] as string;
  }

  private refuseCall(event: number, slot: number): never {
    const other = this.calls[(this.pending[slot] as number) - 1] as number;
    const process = this.processes.numberOf(slot);
    throw new HistoryFormatError(
      this.events.line(event),
      `process ${process} to end its ${this.functionOf(other)} of line ${this.events.line(other)} first`,
      `another call, ${this.functionOf(event)}`,
    );
  }

  private refuseResponse(event: number, slot: number, call: number): never {
    throw new HistoryFormatError(
      this.events.line(event),
      `a call of ${this.functionOf(event)} by process ${this.processes.numberOf(slot)} before its response`,
      call === noEvent ? 'none' : `${this.functionOf(call)} in line ${this.events.line(call)}`,
    );
  }

  /** A response may omit its `:key`. */
  private requireSameKey(response: number, call: number): void {
    const { events } = this;
    const [called, found] = [events.values.edn(events.key(call)), events.values.edn(events.key(response))];
    if (found === null || identityOf(found) === identityOf(called)) return;
    const expected = called === null ? 'without a key' : `for key ${identityOf(called)}`;
    throw new HistoryFormatError(
      events.line(response),
      `a response ${expected}`,
      `one for key ${shortened(identityOf(found))}. Its call is in line ${events.line(call)}`,
    );
  }
}

/** Orders the events of a history whose stamps do not simply rise from line to line. */
function orderOf(events: EventTable): ReturnType<typeof orderEvents<StampedEvent & { event: number }>> {
  const stamped: (StampedEvent & { event: number })[] = [];
  for (let event = 0; event < events.count; event++) {
    const [index, time, line] = [events.indexes.get(event), events.times.get(event), events.line(event)];
    if (stamped.length === 0 && index === null && time === null) continue;
    if (event % operationsPerProgress === operationsPerProgress - 1) events.onProgress?.(line);
    const process = events.values.sharedEdn(events.process(event));
    stamped.push({ event, line, process, type: eventTypes[events.type(event)] as string, index, time });
  }
  return orderEvents(stamped, stamped.length < events.count ? events.line(0) : null);
}
