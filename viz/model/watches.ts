/**
 * Derives what each watch received, and detects gaps, duplicates and out-of-order events. The trace does not
 * record the store's changes, so a gap is detected only if some other watch received the missing change.
 * drawing/watches.ts draws the result.
 */
import type { LaneId } from '../../sim/base/lane.ts';
import { argument, Kind, type WatchedChange } from '../../sim/trace/kinds.ts';
import type { RunModel } from './run_model.ts';

const watchFlaws = ['gap', 'duplicate', 'backward'] as const;
export type WatchFlaw = (typeof watchFlaws)[number];

/** One watch response or state change, such as a batch of events or a progress notification. */
interface WatchPoint {
  readonly atNs: number;
  /**
   * The revision of the last event in the response. For a response without events, it is the revision that
   * the response reported. At the end of a watch, it is the last revision received.
   */
  readonly revision: number;
  readonly kind: 'events' | 'progress' | 'opened' | 'resumed' | 'end';
  /** The anomalies (a gap, a duplicate or an out-of-order event) that this response revealed. */
  readonly flaws: readonly WatchFlaw[];
}

/** The history of one watch. */
export interface WatchTrack {
  readonly watch: number;
  /** The client's lane. */
  readonly lane: LaneId;
  readonly points: readonly WatchPoint[];
}

const watchNumber = argument('watched', 'watch');
const watchRevision = argument('watched', 'revision');
const watchText = argument('watched', 'text');

/** The JSON payload of a `watched` event. */
interface WatchPayload {
  readonly kind: string;
  readonly key?: string;
  readonly rangeEnd?: string;
  readonly startRevision?: number;
  readonly filters?: readonly string[];
  readonly events?: readonly WatchedChange[];
}

class Track {
  readonly points: WatchPoint[] = [];
  readonly watch: number;
  readonly lane: LaneId;
  readonly opening: WatchPayload;
  /** The next expected revision, or 0 while the start revision is unknown. */
  private next: number;
  private last = 0;
  private readonly received = new Set<string>();

  constructor(watch: number, lane: LaneId, opening: WatchPayload) {
    this.watch = watch;
    this.lane = lane;
    this.opening = opening;
    this.next = opening.startRevision ?? 0;
  }

  private covers(key: string): boolean {
    const { key: low = '', rangeEnd = '' } = this.opening;
    if (rangeEnd === '') return key === low;
    return key >= low && (rangeEnd === '\0' || key < rangeEnd);
  }

  receive(atNs: number, revision: number, payload: WatchPayload, known: readonly WatchedChange[]): void {
    if (payload.kind !== 'events') {
      this.progress(atNs, revision, payload, known);
      return;
    }
    const flaws = new Set<WatchFlaw>();
    const changes = payload.events ?? [];
    const lowest = Math.min(...changes.map((change) => change.revision));
    if (this.misses(known, lowest)) flaws.add('gap');
    for (const change of changes) {
      const name = `${change.revision}/${change.key}`;
      if (this.received.has(name)) flaws.add('duplicate');
      else if (change.revision < this.last) flaws.add('backward');
      this.received.add(name);
      this.last = Math.max(this.last, change.revision);
    }
    this.next = Math.max(this.next, this.last + 1);
    this.points.push({
      atNs,
      revision: changes.at(-1)?.revision ?? revision,
      kind: 'events',
      flaws: [...flaws],
    });
  }

  private progress(
    atNs: number,
    revision: number,
    payload: WatchPayload,
    known: readonly WatchedChange[],
  ): void {
    const kind = payload.kind === 'progress' || payload.kind === 'resumed' ? payload.kind : 'end';
    const flaws: WatchFlaw[] = [];
    if (payload.kind === 'created') {
      if (this.next === 0) this.next = revision + 1;
      this.points.push({ atNs, revision, kind: 'opened', flaws });
      return;
    }
    if (payload.kind === 'progress') {
      // A progress notification guarantees that all events up to its revision were delivered.
      if (this.misses(known, revision + 1)) flaws.push('gap');
      this.next = Math.max(this.next, revision + 1);
    }
    this.points.push({ atNs, revision: kind === 'end' ? this.last : revision, kind, flaws });
  }

  /**
   * Whether this watch missed a change to its range, from its next expected revision up to but excluding
   * `revision`.
   */
  private misses(known: readonly WatchedChange[], revision: number): boolean {
    if (this.next === 0 || (this.opening.filters ?? []).length > 0) return false;
    for (let at = firstFrom(known, this.next); at < known.length; at++) {
      const change = known[at] as WatchedChange;
      if (change.revision >= revision) return false;
      if (this.covers(change.key) && !this.received.has(`${change.revision}/${change.key}`)) return true;
    }
    return false;
  }
}

function firstFrom(known: readonly WatchedChange[], revision: number): number {
  let low = 0;
  let high = known.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((known[middle] as WatchedChange).revision < revision) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns the history of every watch, sorted by client and then by creation order. */
export function watchTracks({ trace, rare }: Pick<RunModel, 'trace' | 'rare'>): readonly WatchTrack[] {
  const events = [...(rare.get(-1)?.watched.refs ?? [])].filter((at) => trace.kinds[at] === Kind.watched);
  const payloads = events.map((event) => JSON.parse(trace.text(event, watchText)) as WatchPayload);
  const known = knownChanges(payloads);
  const tracks = new Map<number, Track>();
  events.forEach((event, i) => {
    const watch = trace.arg(event, watchNumber);
    const payload = payloads[i] as WatchPayload;
    const track = tracks.get(watch);
    if (track === undefined) tracks.set(watch, new Track(watch, trace.lanes[event] as number, payload));
    else track.receive(trace.timesNs[event] as number, trace.arg(event, watchRevision), payload, known);
  });
  return [...tracks.values()].sort((a, b) => a.lane - b.lane || a.watch - b.watch);
}

function knownChanges(payloads: readonly WatchPayload[]): readonly WatchedChange[] {
  const byName = new Map<string, WatchedChange>();
  for (const { events } of payloads) {
    for (const change of events ?? []) byName.set(`${change.revision}/${change.key}`, change);
  }
  return [...byName.values()].sort((a, b) => a.revision - b.revision || (a.key < b.key ? -1 : 1));
}
