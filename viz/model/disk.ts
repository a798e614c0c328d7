/**
 * Reconstructs disk state from a trace's writes and syncs: how long each write took to become durable, and
 * which bytes and log entries a crash could lose at a given time. drawing/disk.ts draws it.
 *
 *     write a    write a    sync a starts    write a    sync a completes
 *     |<---------- one span, covering the first two writes ----------->|
 *                                            |<--- waits for the next sync
 */
import { argument, Kind } from '../../sim/trace/kinds.ts';
import type { Lane, LaneId } from '../../sim/base/lane.ts';
import { type LaneProgress, type MemberLife, memberStateAt } from './members.ts';
import type { RareEvents } from './rare.ts';
import { byLane, eventsOf, lowerBound, type TraceView } from './trace.ts';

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

/** The size of a member's file at a point in time, and the part of it that is durable. */
export interface FileState {
  readonly path: string;
  /** The file's size, as far as the trace shows. */
  readonly bytes: number;
  /**
   * The number of bytes written but not yet covered by a completed sync. A crash at this point may lose them.
   */
  readonly cachedBytes: number;
  /** The part of `cachedBytes` that a running sync covers. */
  readonly syncingBytes: number;
}

interface DiskState {
  /** The disk's files, sorted by path. */
  readonly files: readonly FileState[];
  /** The number of syncs so far that reported success without persisting the data. */
  readonly lyingSyncs: number;
  /** Descriptions of the renames and removals that no directory sync has made durable yet. */
  readonly looseNames: readonly string[];
}

interface OpenFile {
  bytes: number;
  cached: number;
  /** The bytes that each running sync covers, by its start event. */
  readonly syncing: Map<number, number>;
}

/** The parts of a run needed to replay a disk's history. */
interface RunOfDisks {
  readonly trace: TraceView;
  readonly machines: readonly Lane[];
  readonly rare: ReadonlyMap<number, RareEvents>;
}

/**
 * A range of trace events during which a disk was installed in one machine. A disk swap fault starts a new
 * range.
 */
interface Stay {
  readonly lane: LaneId;
  readonly from: number;
  readonly to: number;
}

/** Returns the state of a member's disk right after `event`, by replaying the trace's writes and syncs. */
export function diskStateAt(model: RunOfDisks, lane: LaneId, event: number): DiskState {
  const replay = new Replay(model.trace);
  for (const stay of staysOf(model, lane, event)) replay.run(stay);
  return replay.finish();
}

/**
 * Returns the machines that have held the disk which is in machine `lane` at `event`, oldest first. There is
 * more than one only if a disk swap fault moved the disk.
 */
function staysOf(model: RunOfDisks, lane: LaneId, event: number): Stay[] {
  const stays: Stay[] = [];
  let at = lane;
  let to = event;
  const faults = model.rare.get(-1)?.fault.refs ?? new Int32Array(0);
  for (let i = faults.length - 1; i >= 0; i--) {
    const fault = faults[i] as number;
    if (fault > to || !model.trace.text(fault, 0).includes('diskSwap')) continue;
    const flag = model.trace.text(fault, 0);
    const { members } = JSON.parse(flag) as { members: readonly [number, number] };
    const lanes = members.map((member) => model.machines[member - 1]?.id ?? -1);
    const mine = lanes.indexOf(at);
    if (mine < 0) continue;
    stays.push({ lane: at, from: fault + 1, to });
    at = lanes[1 - mine] as number;
    to = fault;
  }
  stays.push({ lane: at, from: 0, to });
  return stays.toReversed();
}

class Replay {
  private readonly trace: TraceView;
  private readonly files = new Map<string, OpenFile>();
  private readonly loose: string[] = [];
  private lyingSyncs = 0;

  constructor(trace: TraceView) {
    this.trace = trace;
  }

  run({ lane, from, to }: Stay): void {
    const { kinds, lanes } = this.trace;
    for (let event = from; event <= to; event++) {
      if (lanes[event] === lane) this.event(event, kinds[event] as number);
    }
  }

  finish(): DiskState {
    const files = [...this.files].map(([path, file]) => ({
      path,
      bytes: file.bytes,
      cachedBytes: file.cached,
      syncingBytes: Math.min(file.cached, Math.max(0, ...file.syncing.values())),
    }));
    files.sort((a, b) => (a.path < b.path ? -1 : a.path > b.path ? 1 : 0));
    return { files, lyingSyncs: this.lyingSyncs, looseNames: this.loose };
  }

  private event(event: number, kind: number): void {
    const { trace } = this;
    switch (kind) {
      case Kind.write: {
        const file = this.open(trace.text(event, 0));
        file.bytes = Math.max(file.bytes, trace.arg(event, 1) + trace.arg(event, 2));
        file.cached += trace.arg(event, 2);
        break;
      }
      case Kind.syncStart: {
        const file = this.files.get(trace.text(event, 0));
        file?.syncing.set(event, file.cached);
        break;
      }
      case Kind.syncDone:
        this.synced(trace.text(event, 0), trace.causes[event] as number, trace.arg(event, 1) === 0);
        break;
      case Kind.rename:
        this.rename(trace.text(event, 0), trace.text(event, 1));
        break;
      case Kind.truncate:
        this.truncate(trace.text(event, 0), trace.arg(event, 1));
        break;
      case Kind.remove:
        this.files.delete(trace.text(event, 0));
        this.loose.push(`removed ${trace.text(event, 0)}`);
        break;
      case Kind.crash:
        this.crash();
        break;
      case Kind.diskFault:
        if (trace.text(event, 0) === 'wiped') this.files.clear();
        else if (trace.text(event, 0) === 'lying sync') this.lyingSyncs += 1;
        break;
      default:
    }
  }

  private open(path: string): OpenFile {
    const known = this.files.get(path);
    if (known !== undefined) return known;
    const fresh: OpenFile = { bytes: 0, cached: 0, syncing: new Map() };
    this.files.set(path, fresh);
    return fresh;
  }

  /**
   * Handles the end of an fsync. Syncing a file makes its bytes durable. Syncing a directory makes renames
   * and removals durable.
   */
  private synced(path: string, start: number, done: boolean): void {
    const file = this.files.get(path);
    if (file === undefined) {
      if (done) this.loose.length = 0;
      return;
    }
    const covered = file.syncing.get(start) ?? 0;
    file.syncing.delete(start);
    if (!done) return;
    file.cached = Math.max(0, file.cached - covered);
    for (const [other, bytes] of file.syncing) file.syncing.set(other, Math.max(0, bytes - covered));
  }

  private rename(from: string, to: string): void {
    for (const [path, file] of this.files) {
      if (path !== from && !path.startsWith(`${from}/`)) continue;
      this.files.delete(path);
      this.files.set(to + path.slice(from.length), file);
    }
    this.loose.push(`renamed to ${to}`);
  }

  private truncate(path: string, size: number): void {
    const file = this.open(path);
    file.bytes = size;
    file.cached = Math.min(file.cached, size);
  }

  /** After a crash nothing is pending: each cached byte either reached the disk or was lost. */
  private crash(): void {
    for (const file of this.files.values()) {
      file.cached = 0;
      file.syncing.clear();
    }
    this.loose.length = 0;
  }
}

/** Whether a log entry has reached the disk. A crash may lose any entry that is not `durable`. */
export type Durability = 'durable' | 'syncing' | 'cached';

export interface LogEntry {
  readonly index: number;
  readonly term: number;
  readonly durability: Durability;
  readonly committed: boolean;
  readonly applied: boolean;
  /** The append event that wrote the entry. */
  readonly event: number;
}

/** The parts of a run needed to reconstruct a Raft log. */
interface RunOfLogs {
  readonly trace: TraceView;
  readonly lives: ReadonlyMap<number, MemberLife>;
  readonly progress: ReadonlyMap<number, LaneProgress>;
  readonly syncs: ReadonlyMap<number, LaneSyncs>;
}

/** The last entries of a member's log right after `event`, the newest first. */
export function raftLogAt(
  model: RunOfLogs,
  lane: LaneId,
  event: number,
  entriesMax = 24,
): readonly LogEntry[] {
  const { trace } = model;
  const state = memberStateAt(trace, model.lives.get(lane), model.progress.get(lane), event);
  const found: LogEntry[] = [];
  // Scanning backwards, ignore indexes that a later append overwrote or that a recovery found missing.
  let below = Infinity;
  let recovered = false;
  for (let at = event; at >= 0 && found.length < entriesMax; at--) {
    if (trace.lanes[at] !== lane) continue;
    const kind = trace.kinds[at];
    if (kind === Kind.recovered) {
      below = Math.min(below, trace.arg(at, 0) + trace.arg(at, 3) + 1);
      recovered = true;
    } else if (kind === Kind.snapshotInstalled) {
      // A snapshot from the leader replaces the log.
      break;
    } else if (kind === Kind.append) {
      const first = trace.arg(at, 0);
      const durability = recovered ? 'durable' : durabilityAt(model, lane, at, event);
      const last = first + trace.arg(at, 1) - 1;
      for (let index = Math.min(last, below - 1); index >= first && found.length < entriesMax; index--) {
        found.push({
          index,
          term: trace.arg(at, 2),
          durability,
          committed: index <= state.commit,
          applied: index <= state.applied,
          event: at,
        });
      }
      below = Math.min(below, first);
    }
  }
  return found;
}

/**
 * Returns how durable the entries of the event `append` are right after `event`. They become durable when a
 * WAL sync that started after the append succeeds.
 */
function durabilityAt(model: RunOfLogs, lane: LaneId, append: number, event: number): Durability {
  const syncs = model.syncs.get(lane);
  if (syncs === undefined) return 'cached';
  const { trace } = model;
  let syncing = false;
  const first = lowerBound(syncs.doneNs, trace.timesNs[append] as number);
  for (let row = first; row < syncs.length; row++) {
    const start = syncs.startEvents[row] as number;
    if ((syncs.doneNs[row] as number) > (trace.timesNs[event] as number) + syncs.longestNs) break;
    if (start < append || start > event || !trace.text(start, 0).includes('wal')) continue;
    const done = syncs.doneEvents[row] as number;
    if (done >= 0 && done <= event && syncs.failed[row] === 0) return 'durable';
    if (done < 0 || done > event) syncing = true;
  }
  return syncing ? 'syncing' : 'cached';
}
