/** The access to a trace that the facts need. */
import { Kind, type KindName } from '../kinds.ts';

/** A trace. The simulator's `Trace` and the viewer's `TraceView` both satisfy it. */
export interface EventSource {
  readonly length: number;
  readonly timesNs: ArrayLike<number>;
  readonly kinds: ArrayLike<number>;
  readonly lanes: ArrayLike<number>;
  readonly causes: ArrayLike<number>;
  arg(event: number, position: number): number;
  text(event: number, position: number): string;
}

/** The place of a fact in the trace. */
export interface Moment {
  readonly event: number;
  readonly atNs: number;
}

/** Returns the events of these kinds, in trace order. */
export function selectEvents({ kinds, length }: EventSource, ...names: readonly KindName[]): number[] {
  const isWanted = new Uint8Array(256);
  for (const name of names) isWanted[Kind[name]] = 1;
  const events: number[] = [];
  for (let event = 0; event < length; event++) if (isWanted[kinds[event] as number] === 1) events.push(event);
  return events;
}

/** Returns an event with its time and lane. */
export function placeOf(trace: EventSource, event: number): Moment & { readonly lane: number } {
  return { event, atNs: trace.timesNs[event] as number, lane: trace.lanes[event] as number };
}

/** Returns the last of `count` positions at which `holds` is true, or -1. It must be true for a prefix. */
export function findLastWhere(count: number, holds: (position: number) => boolean): number {
  let [low, high] = [0, count];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

/** Returns the position of the last of the ordered `items` that is not after `event`, or -1. */
export function positionAt(items: readonly { readonly event: number }[], event: number): number {
  return findLastWhere(items.length, (at) => (items[at]?.event ?? Infinity) <= event);
}

/** Returns the last event at or before a virtual time, or -1. */
export function lastEventAt({ timesNs, length }: EventSource, atNs: number): number {
  return findLastWhere(length, (event) => (timesNs[event] as number) <= atNs);
}
