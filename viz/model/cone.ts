/**
 * The happened-before relation (Lamport 1978), extended to crashes. An event follows the earlier events of
 * its process, and its cause: a delivery follows its send, and a response its request.
 *
 * A life is one incarnation of a process, from boot to stop. Power loss erases memory and the page cache, so
 * a new life follows the last durable write, not the end of the previous life.
 *
 * An event's causal cone is everything that happened before or after it. Within one life, the past is a
 * prefix and the future is a suffix. So a cone is two cutoffs per life, and one pass over the causes finds
 * them without vector clocks.
 */
import type { LaneId } from '../../sim/base/lane.ts';
import { argument, Kind } from '../../sim/trace/kinds.ts';
import type { RunModel } from './run_model.ts';
import type { TraceView } from './trace.ts';

/**
 * The lives of all lanes, and the causal links between them. A life is one incarnation of a process, from
 * boot to stop.
 */
export interface CausalOrder {
  /**
   * The life (process incarnation) that each event belongs to. Each event on the fault lane counts as a
   * separate life.
   */
  readonly lifeOfEvent: Int32Array;
  /** The lane of each life (process incarnation). */
  readonly laneOfLife: Uint16Array;
  /** The first event of each life (process incarnation). */
  readonly starts: Int32Array;
  /**
   * For each life (process incarnation), the event from before its boot on which it causally depends, such as
   * the previous life's last durable write. -1 if there is none.
   */
  readonly links: Int32Array;
}

const worldLane = 0;
const writtenFile = argument('write', 'file');
const syncedFile = argument('syncStart', 'file');
const syncError = argument('syncDone', 'error');
const keptSectors = argument('crash', 'keptSectors');

/** Tracks the latest writes to a machine's disk, as event indexes. */
interface Disk {
  /** The last write, durable or not. */
  written: number;
  /** The last write that would survive power loss. */
  durable: number;
  /** The last write to each file since the process started. */
  readonly files: Map<number, number>;
  /** The last write that each running sync covers, by the sync's start event. */
  readonly syncing: Map<number, number>;
}

/** The state of one lane (machine or client) while `Walk` scans the trace. */
interface Walker {
  life: number;
  disk: Disk;
  /**
   * While the process is down: the event on which its next incarnation will causally depend, or -1 for none.
   * While the process is running: `stillRunning` (-2).
   */
  next: number;
}

const stillRunning = -2;

class Walk {
  readonly lifeOfEvent: Int32Array;
  readonly lanes: number[] = [];
  readonly starts: number[] = [];
  readonly links: number[] = [];
  private readonly trace: TraceView;
  private readonly walkers = new Map<number, Walker>();
  private readonly memberLanes: readonly LaneId[];

  constructor(trace: TraceView, memberLanes: readonly LaneId[]) {
    this.trace = trace;
    this.memberLanes = memberLanes;
    this.lifeOfEvent = new Int32Array(trace.length);
  }

  run(): void {
    const { kinds, lanes, length } = this.trace;
    for (let event = 0; event < length; event++) {
      const lane = lanes[event] as number;
      const kind = kinds[event] as number;
      if (lane === worldLane) {
        this.lifeOfEvent[event] = this.begin(lane, event, -1);
        if (kind === Kind.fault) this.swapDisks(event);
        continue;
      }
      const walker = this.walkers.get(lane) ?? this.newWalker(lane, event);
      if (kind === Kind.boot && walker.next !== stillRunning) {
        walker.life = this.begin(lane, event, walker.next);
        walker.next = stillRunning;
      }
      this.lifeOfEvent[event] = walker.life;
      this.disk(walker, event, kind);
    }
  }

  private begin(lane: LaneId, event: number, link: number): number {
    this.lanes.push(lane);
    this.starts.push(event);
    return this.links.push(link) - 1;
  }

  private newWalker(lane: LaneId, event: number): Walker {
    const disk: Disk = { written: -1, durable: -1, files: new Map(), syncing: new Map() };
    const walker: Walker = { life: this.begin(lane, event, -1), disk, next: stillRunning };
    this.walkers.set(lane, walker);
    return walker;
  }

  private disk(walker: Walker, event: number, kind: number): void {
    const { trace } = this;
    const { disk } = walker;
    switch (kind) {
      case Kind.write:
        disk.written = event;
        disk.files.set(trace.arg(event, writtenFile), event);
        break;
      case Kind.syncStart:
        disk.syncing.set(event, disk.files.get(trace.arg(event, syncedFile)) ?? -1);
        break;
      case Kind.syncDone: {
        const start = trace.causes[event] as number;
        const covered = disk.syncing.get(start) ?? -1;
        disk.syncing.delete(start);
        if (trace.arg(event, syncError) === 0) disk.durable = Math.max(disk.durable, covered);
        break;
      }
      case Kind.crash:
        this.crash(walker, event);
        break;
      case Kind.stopped:
        // A clean shutdown makes everything durable.
        disk.durable = event;
        this.end(walker, event);
        break;
      case Kind.failed:
        // Only the process died, so the page cache survives.
        this.end(walker, Math.max(disk.written, disk.durable));
        break;
      case Kind.diskFault:
        if (trace.text(event, 0) === 'wiped') this.wipe(walker);
        break;
      default:
    }
  }

  private crash(walker: Walker, event: number): void {
    const { disk } = walker;
    // If any unsynced sector survived the crash, treat all writes so far as durable.
    if (this.trace.arg(event, keptSectors) > 0) disk.durable = Math.max(disk.durable, disk.written);
    disk.written = disk.durable;
    this.end(walker, disk.durable);
  }

  private end(walker: Walker, link: number): void {
    walker.next = link;
    walker.disk.files.clear();
    walker.disk.syncing.clear();
  }

  private wipe(walker: Walker): void {
    walker.disk.written = -1;
    walker.disk.durable = -1;
    if (walker.next !== stillRunning) walker.next = -1;
  }

  private swapDisks(event: number): void {
    const text = this.trace.text(event, 0);
    if (!text.includes('diskSwap')) return;
    const { members } = JSON.parse(text) as { readonly members: readonly [number, number] };
    const [a, b] = members.map((member) => this.walkers.get(this.memberLanes[member - 1] ?? -1));
    if (a === undefined || b === undefined) return;
    [a.disk, b.disk] = [b.disk, a.disk];
    for (const walker of [a, b]) if (walker.next !== stillRunning) walker.next = walker.disk.durable;
  }
}

/** Builds the order in one pass. `memberLanes` lists the members' lanes in order of member number. */
export function causalOrder(trace: TraceView, memberLanes: readonly LaneId[]): CausalOrder {
  const walk = new Walk(trace, memberLanes);
  walk.run();
  return {
    lifeOfEvent: walk.lifeOfEvent,
    laneOfLife: Uint16Array.from(walk.lanes),
    starts: Int32Array.from(walk.starts),
    links: Int32Array.from(walk.links),
  };
}

/**
 * An event's causal past and future. For each life (process incarnation), it stores where the past ends and
 * where the future starts.
 */
export interface Cone {
  readonly event: number;
  /**
   * The cone includes only events that are at most this many messages away from `event`. Infinity means no
   * limit.
   */
  readonly hopsMax: number;
  /** For each life, its last event in the causal past (which includes `event`), or -1. */
  readonly pastEnds: Int32Array;
  /** For each life, its first event in the causal future (which includes `event`), or `never`. */
  readonly futureStarts: Int32Array;
}

/** Greater than every event index. */
const never = 0x7fffffff;

export function coneOf(trace: TraceView, order: CausalOrder, event: number, hopsMax = Infinity): Cone {
  const limited = hopsMax !== Infinity;
  const pastEnds = limited ? nearPast(trace, order, event, hopsMax) : wholePast(trace, order, event);
  const futureStarts = limited ? nearFuture(trace, order, event, hopsMax) : wholeFuture(trace, order, event);
  return { event, hopsMax, pastEnds, futureStarts };
}

/**
 * Computes an event's causal past, and returns its last event in each life (process incarnation). It scans
 * backwards: whenever an event is in the past, its cause is added to the past too.
 */
function wholePast({ causes }: TraceView, order: CausalOrder, event: number): Int32Array {
  const { lifeOfEvent, starts, links } = order;
  const ends = new Int32Array(starts.length).fill(-1);
  const raise = (to: number): void => {
    const life = lifeOfEvent[to] as number;
    if ((ends[life] as number) < to) ends[life] = to;
  };
  raise(event);
  for (let at = event; at >= 0; at--) {
    const life = lifeOfEvent[at] as number;
    if ((ends[life] as number) < at) continue;
    const cause = causes[at] as number;
    if (cause >= 0) raise(cause);
    if (starts[life] !== at) continue;
    const link = links[life] as number;
    if (link >= 0) raise(link);
  }
  return ends;
}

function wholeFuture({ causes, length }: TraceView, order: CausalOrder, event: number): Int32Array {
  const { lifeOfEvent, starts, links } = order;
  const first = new Int32Array(starts.length).fill(never);
  first[lifeOfEvent[event] as number] = event;
  for (let at = event + 1; at < length; at++) {
    const life = lifeOfEvent[at] as number;
    if ((first[life] as number) !== never) continue;
    const cause = causes[at] as number;
    const link = starts[life] === at ? (links[life] as number) : -1;
    const follows =
      (cause >= event && (first[lifeOfEvent[cause] as number] as number) <= cause) ||
      (link >= event && (first[lifeOfEvent[link] as number] as number) <= link);
    if (follows) first[life] = at;
  }
  return first;
}

/**
 * Like `wholePast`, but includes only events at most `hopsMax` messages away. It keeps one array of results
 * for each number of hops from 0 to `hopsMax`.
 */
function nearPast(trace: TraceView, order: CausalOrder, event: number, hopsMax: number): Int32Array {
  const { causes } = trace;
  const { lifeOfEvent, laneOfLife, starts, links } = order;
  const rows = Array.from({ length: hopsMax + 1 }, () => new Int32Array(starts.length).fill(-1));
  const last = rows.at(-1) as Int32Array;
  const raise = (fromLife: number, to: number, hops: number): void => {
    const toLife = lifeOfEvent[to] as number;
    const first = laneOfLife[fromLife] === laneOfLife[toLife] ? hops : hops + 1;
    for (let row = first; row <= hopsMax; row++) {
      const ends = rows[row] as Int32Array;
      if ((ends[toLife] as number) >= to) return;
      ends[toLife] = to;
    }
  };
  for (const ends of rows) ends[lifeOfEvent[event] as number] = event;
  for (let at = event; at >= 0; at--) {
    const life = lifeOfEvent[at] as number;
    if ((last[life] as number) < at) continue;
    const cause = causes[at] as number;
    const link = starts[life] === at ? (links[life] as number) : -1;
    if (cause < 0 && link < 0) continue;
    let hops = 0;
    while (((rows[hops] as Int32Array)[life] as number) < at) hops++;
    if (cause >= 0) raise(life, cause, hops);
    if (link >= 0) raise(life, link, hops);
  }
  return last;
}

function nearFuture(trace: TraceView, order: CausalOrder, event: number, hopsMax: number): Int32Array {
  const { causes, length } = trace;
  const { lifeOfEvent, laneOfLife, starts, links } = order;
  const rows = Array.from({ length: hopsMax + 1 }, () => new Int32Array(starts.length).fill(never));
  const [least] = rows as [Int32Array];
  const last = rows.at(-1) as Int32Array;
  const lower = (from: number, life: number, at: number): void => {
    const fromLife = lifeOfEvent[from] as number;
    if ((last[fromLife] as number) > from) return;
    const hop = laneOfLife[fromLife] === laneOfLife[life] ? 0 : 1;
    for (let row = hop; row <= hopsMax; row++) {
      const into = rows[row] as Int32Array;
      if (((rows[row - hop] as Int32Array)[fromLife] as number) <= from && (into[life] as number) > at)
        into[life] = at;
    }
  };
  for (const first of rows) first[lifeOfEvent[event] as number] = event;
  for (let at = event + 1; at < length; at++) {
    const life = lifeOfEvent[at] as number;
    // Skip an event that is already reachable in zero message hops, because no shorter path exists.
    if ((least[life] as number) <= at) continue;
    const cause = causes[at] as number;
    if (cause >= event) lower(cause, life, at);
    const link = starts[life] === at ? (links[life] as number) : -1;
    if (link >= event) lower(link, life, at);
  }
  return last;
}

export function isPast({ lifeOfEvent }: CausalOrder, cone: Cone, event: number): boolean {
  return event <= (cone.pastEnds[lifeOfEvent[event] as number] as number);
}

export function isFuture({ lifeOfEvent }: CausalOrder, cone: Cone, event: number): boolean {
  return event >= (cone.futureStarts[lifeOfEvent[event] as number] as number);
}

export function isInside(order: CausalOrder, cone: Cone, event: number): boolean {
  return isPast(order, cone, event) || isFuture(order, cone, event);
}

/**
 * The numbers of events and lanes in an event's causal past and causal future. The event counts exclude the
 * event itself.
 */
interface ConeCounts {
  readonly past: number;
  readonly future: number;
  readonly pastLanes: number;
  readonly futureLanes: number;
}

export function countCone(trace: TraceView, order: CausalOrder, cone: Cone): ConeCounts {
  const { lifeOfEvent } = order;
  const { pastEnds, futureStarts, event } = cone;
  let past = 0;
  let future = 0;
  for (let at = 0; at < trace.length; at++) {
    const life = lifeOfEvent[at] as number;
    if (at <= (pastEnds[life] as number)) past++;
    if (at >= (futureStarts[life] as number)) future++;
  }
  const lanesWith = (reached: (life: number) => boolean): number => {
    const lanes = new Set<number>();
    order.laneOfLife.forEach((lane, life) => void (reached(life) && lanes.add(lane)));
    return lanes.size;
  };
  return {
    past: past - (event >= 0 ? 1 : 0),
    future: future - (event >= 0 ? 1 : 0),
    pastLanes: lanesWith((life) => (pastEnds[life] as number) >= 0),
    futureLanes: lanesWith((life) => (futureStarts[life] as number) !== never),
  };
}

/** An event's causal cone (its causal past and future), prepared for drawing. */
export interface ShownCone {
  readonly order: CausalOrder;
  readonly cone: Cone;
  /** For each lane, the time ranges outside the cone, as alternating starts and ends in ascending order. */
  readonly outside: ReadonlyMap<number, readonly number[]>;
}

const orders = new WeakMap<RunModel, CausalOrder>();

/** Returns a run's causal order, computed on first use and cached. */
function orderOfRun(model: RunModel): CausalOrder {
  const known = orders.get(model);
  // Recompute the cached order if the trace has grown, as it does in a live run.
  if (known !== undefined && known.lifeOfEvent.length === model.trace.length) return known;
  const order = causalOrder(
    model.trace,
    model.machines.map(({ id }) => id),
  );
  orders.set(model, order);
  return order;
}

export function shownCone(model: RunModel, event: number, hopsMax: number): ShownCone {
  const order = orderOfRun(model);
  const cone = coneOf(model.trace, order, event, hopsMax);
  return { order, cone, outside: outsideOf(model, order, cone) };
}

/** Whether both ends of a message are in the cone. For a message still in flight, only the send counts. */
export function holdsMessage(model: RunModel, { order, cone }: ShownCone, row: number): boolean {
  const { sendEvents, endEvents } = model.messages;
  const end = endEvents[row] as number;
  if (!isInside(order, cone, sendEvents[row] as number)) return false;
  return end < 0 || isInside(order, cone, end);
}

function outsideOf(model: RunModel, order: CausalOrder, cone: Cone): ReadonlyMap<number, readonly number[]> {
  const { laneOfLife, starts } = order;
  const { timesNs } = model.trace;
  const outside = new Map<number, number[]>();
  const insideUntil = new Map<number, number>();
  const inside = (lane: LaneId, startNs: number, endNs: number): void => {
    const freeNs = insideUntil.get(lane) ?? 0;
    if (startNs > freeNs) outside.get(lane)?.push(freeNs, startNs);
    insideUntil.set(lane, Math.max(freeNs, endNs));
  };
  const nextStart = startsAfter(order, model.durationNs, timesNs);
  for (let life = 0; life < starts.length; life++) {
    const lane = laneOfLife[life] as number;
    // Skip the fault lane, whose flags are dimmed individually instead of by time range.
    if (lane === 0) continue;
    if (!outside.has(lane)) outside.set(lane, []);
    const past = cone.pastEnds[life] as number;
    const future = cone.futureStarts[life] as number;
    if (past >= 0) inside(lane, timesNs[starts[life] as number] as number, timesNs[past] as number);
    if (future !== never) inside(lane, timesNs[future] as number, nextStart[life] as number);
  }
  for (const { id } of model.info.lanes) {
    if (id !== 0 && !outside.has(id)) outside.set(id, []);
    inside(id, model.durationNs, model.durationNs);
  }
  return outside;
}

/**
 * Returns, for each life (process incarnation), the time at which the next life on the same lane starts. For
 * a lane's last life, it returns the end of the run.
 */
function startsAfter(
  { laneOfLife, starts }: CausalOrder,
  durationNs: number,
  timesNs: Float64Array,
): Float64Array {
  const next = new Float64Array(starts.length);
  const known = new Map<number, number>();
  for (let life = starts.length - 1; life >= 0; life--) {
    const lane = laneOfLife[life] as number;
    next[life] = known.get(lane) ?? durationNs;
    known.set(lane, timesNs[starts[life] as number] as number);
  }
  return next;
}
