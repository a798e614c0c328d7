/**
 * Pairs a trace's writes and fsyncs into the spans that drawing/disk.ts draws.
 *
 *     write a    write a    sync a starts    write a    sync a completes
 *     |<---------- one span, covering the first two writes ----------->|
 *                                            |<--- waits for the next sync
 */
import type { ScheduledFault } from '../../sim/faults/schedule.ts';
import { argument, Kind } from '../../sim/trace/kinds.ts';
import { byLane, eventsOf, type TraceView } from './trace.ts';

/**
 * One sync of a file: from the first write it covers to its completion. Before `doneNs` a crash may lose
 * those writes.
 */
export interface SyncSpan {
  readonly writeNs: number;
  readonly startNs: number;
  /** When the sync completed, a crash interrupted it, or the run ended. */
  readonly doneNs: number;
  readonly startEvent: number;
  /** The trace event at which the sync completed, or -1 if it never did. */
  readonly doneEvent: number;
  readonly failed: boolean;
}

/** The syncs of a lane in the order of their completion, so that `doneNs` can be searched. */
export interface LaneSyncs {
  readonly length: number;
  readonly writeNs: Float64Array;
  readonly startNs: Float64Array;
  readonly doneNs: Float64Array;
  readonly startEvents: Int32Array;
  readonly doneEvents: Int32Array;
  readonly failed: Uint8Array;
  readonly longestNs: number;
}

export function syncSpan(syncs: LaneSyncs, row: number): SyncSpan {
  return {
    writeNs: syncs.writeNs[row] as number,
    startNs: syncs.startNs[row] as number,
    doneNs: syncs.doneNs[row] as number,
    startEvent: syncs.startEvents[row] as number,
    doneEvent: syncs.doneEvents[row] as number,
    failed: syncs.failed[row] === 1,
  };
}

const startFile = argument('syncStart', 'file');
const writeFile = argument('write', 'file');
const doneError = argument('syncDone', 'error');

type Columns = { -readonly [Name in keyof LaneSyncs]: LaneSyncs[Name] };

/** Tracks one disk's running syncs. There are few at a time, so linear search is fastest. */
class LaneDisk {
  private readonly trace: TraceView;
  private readonly syncs: Columns;
  /**
   * For each fsync in progress, its start event and the first write that it covers. Only the first `open`
   * entries of both arrays are valid.
   */
  private readonly openEvents: number[] = [];
  private readonly openWrites: number[] = [];
  private open = 0;
  /** For each file, the first write that no sync covers yet, or -1. */
  private readonly firstWrites = new Map<number, number>();

  /** `starts` is the total number of syncs started on this lane. */
  constructor(trace: TraceView, starts: number) {
    this.trace = trace;
    this.syncs = {
      length: 0,
      writeNs: new Float64Array(starts),
      startNs: new Float64Array(starts),
      doneNs: new Float64Array(starts),
      startEvents: new Int32Array(starts),
      doneEvents: new Int32Array(starts),
      failed: new Uint8Array(starts),
      longestNs: 0,
    };
  }

  write(event: number, file: number): void {
    if ((this.firstWrites.get(file) ?? -1) < 0) this.firstWrites.set(file, event);
  }

  start(event: number, file: number): void {
    const write = this.firstWrites.get(file) ?? -1;
    this.firstWrites.set(file, -1);
    this.openEvents[this.open] = event;
    this.openWrites[this.open++] = write < 0 ? event : write;
  }

  done(event: number, start: number, failed: boolean): void {
    const { openEvents, openWrites } = this;
    let at = 0;
    while (at < this.open && openEvents[at] !== start) at++;
    if (at === this.open) return;
    this.finish(at, this.trace.timesNs[event] as number, event, failed);
    // Remove the finished sync without reordering the others, so that syncs interrupted by a crash are listed
    // by start time.
    for (this.open--; at < this.open; at++) {
      openEvents[at] = openEvents[at + 1] as number;
      openWrites[at] = openWrites[at + 1] as number;
    }
  }

  cutOff(atNs: number): void {
    for (let at = 0; at < this.open; at++) this.finish(at, atNs, -1, false);
    this.open = 0;
    this.firstWrites.clear();
  }

  /** Ends all running syncs at `atNs`, and returns every sync of this disk. */
  close(atNs: number): LaneSyncs {
    this.cutOff(atNs);
    return this.syncs;
  }

  private finish(at: number, doneNs: number, event: number, failed: boolean): void {
    const { syncs, trace } = this;
    const row = syncs.length++;
    const start = this.openEvents[at] as number;
    const writeNs = trace.timesNs[this.openWrites[at] as number] as number;
    syncs.writeNs[row] = writeNs;
    syncs.startNs[row] = trace.timesNs[start] as number;
    syncs.doneNs[row] = doneNs;
    syncs.startEvents[row] = start;
    syncs.doneEvents[row] = event;
    syncs.failed[row] = failed ? 1 : 0;
    syncs.longestNs = Math.max(syncs.longestNs, doneNs - writeNs);
  }
}

/** Returns the syncs of each lane, by lane id. */
export function diskWork(trace: TraceView, endOfRunNs: number): ReadonlyMap<number, LaneSyncs> {
  const { kinds, lanes, timesNs, causes } = trace;
  const starts = byLane(trace, eventsOf(trace, 'syncStart'));
  const events = eventsOf(trace, 'write', 'syncStart', 'syncDone', 'crash');
  const disks = new Map<number, LaneDisk>();
  for (let i = 0; i < events.length; i++) {
    const event = events[i] as number;
    const lane = lanes[event] as number;
    let disk = disks.get(lane);
    if (disk === undefined) {
      disk = new LaneDisk(trace, starts.get(lane)?.length ?? 0);
      disks.set(lane, disk);
    }
    const kind = kinds[event];
    if (kind === Kind.write) disk.write(event, trace.arg(event, writeFile));
    else if (kind === Kind.syncStart) disk.start(event, trace.arg(event, startFile));
    else if (kind === Kind.syncDone)
      disk.done(event, causes[event] as number, trace.arg(event, doneError) !== 0);
    else disk.cutOff(timesNs[event] as number);
  }
  return new Map([...disks].map(([lane, disk]) => [lane, disk.close(endOfRunNs)]));
}

/** Whether the faults up to `atNs` leave a machine's disk stalled. */
export function isDiskStalled(faults: readonly ScheduledFault[], machine: number, atNs = Infinity): boolean {
  const last = faults.findLast(
    (each) =>
      (each.kind === 'diskStall' || each.kind === 'diskRelease') &&
      each.member === machine &&
      each.atNs <= atNs,
  );
  return last?.kind === 'diskStall';
}
