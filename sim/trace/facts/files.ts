/**
 * Reads which bytes of a machine's files are durable, by following its writes and fsyncs.
 *
 *                       write 100   fsync   write 50   fsync lies   write 20   honest fsync
 *     volatile          100         0       50         50           70         0
 *     falsely synced    0           0       0          50           50         0
 */
import { parentOf } from '../../../core/ports.ts';
import type { LaneId } from '../../base/lane.ts';
import { Kind } from '../kinds.ts';
import { type EventSource, selectEvents } from './events.ts';

/** A file that the run has written to. */
export interface FileState {
  readonly path: string;
  /** The end of its furthest write. Null after a power loss that may have cut it, until it is truncated. */
  readonly bytes: number | null;
  /** The bytes that are written and not durable. Null once a disk fault has damaged or dropped some. */
  readonly volatileBytes: number | null;
  /** The part of those that a running fsync covers. */
  readonly syncingBytes: number;
  /** The part of those for which an fsync has reported success. */
  readonly falselySyncedBytes: number;
}

/** A machine's disk at one moment. */
export interface DiskState {
  /** Sorted by path. */
  readonly files: readonly FileState[];
  /** The number of renames and removals that no fsync of their directory has made durable. */
  readonly volatileNames: number;
}

/** The disk faults that make an fsync report success without persisting what it covers. */
const falseSyncFaults = new Set(['lying sync', 'lost directory sync', 'lost rename']);
/** The disk faults after which the trace does not tell how much of a file is intact on the disk. */
const damagingFaults = new Set([
  'sync error',
  'bit rot',
  'misdirected write',
  'overwritten by a misdirected write',
]);

/** Whether a `syncDone` event reports success although the disk has not persisted what the fsync covers. */
export function isFalseSync(trace: EventSource, syncDone: number): boolean {
  // The disk reports the faults of an fsync right before its completion.
  for (let event = syncDone - 1; trace.causes[event] === trace.causes[syncDone] && event >= 0; event--)
    if (trace.kinds[event] === Kind.diskFault && falseSyncFaults.has(trace.text(event, 0))) return true;
  return false;
}

/** Returns the state of a machine's disk right after `event`, in one pass over the trace. */
export function readDisk(trace: EventSource, lane: LaneId, event: number): DiskState {
  const reader = new DiskReader(trace);
  for (const stay of staysOf(trace, lane, event))
    for (let at = stay.from; at <= stay.to; at++) if (trace.lanes[at] === stay.lane) reader.take(at);
  return reader.finish();
}

/** An inclusive range of events during which a disk was in one machine. */
interface Stay {
  readonly lane: LaneId;
  readonly from: number;
  readonly to: number;
}

/** Returns the stays of the disk that is in `lane` at `event`, oldest first. A disk swap starts a new one. */
function staysOf(trace: EventSource, lane: LaneId, event: number): Stay[] {
  const stays: Stay[] = [];
  let [holder, to] = [lane, event];
  for (const fault of selectEvents(trace, 'fault').toReversed()) {
    const swapped = fault > to ? [] : swappedLanes(trace.text(fault, 0));
    const other = swapped.includes(holder) ? swapped.find((each) => each !== holder) : undefined;
    if (typeof other !== 'number') continue;
    stays.push({ lane: holder, from: fault + 1, to });
    [holder, to] = [other, fault];
  }
  return [{ lane: holder, from: 0, to }, ...stays.toReversed()];
}

/** Returns the machines of a `diskSwap` fault, given as JSON, and none for any other fault. */
function swappedLanes(json: string): readonly unknown[] {
  if (!json.includes('"kind":"diskSwap"')) return [];
  try {
    return [(JSON.parse(json) as { members?: unknown }).members].flat();
  } catch {
    // A trace is untrusted input.
    return [];
  }
}

interface WrittenFile {
  bytes: number | null;
  volatile: number;
  falselySynced: number;
  isDamaged: boolean;
  /** The bytes that each running fsync covers, by its start event. */
  readonly syncing: Map<number, number>;
}

class DiskReader {
  private readonly trace: EventSource;
  private readonly files = new Map<string, WrittenFile>();
  /** The renames and removals that are not durable. */
  private names: { readonly event: number; readonly directory: string }[] = [];

  constructor(trace: EventSource) {
    this.trace = trace;
  }

  finish(): DiskState {
    const files = [...this.files].map(([path, file]) => ({
      path,
      bytes: file.bytes,
      volatileBytes: file.isDamaged ? null : file.volatile,
      syncingBytes: Math.min(file.volatile, Math.max(0, ...file.syncing.values())),
      falselySyncedBytes: Math.min(file.volatile, file.falselySynced),
    }));
    return { files: files.sort((a, b) => (a.path < b.path ? -1 : 1)), volatileNames: this.names.length };
  }

  take(event: number): void {
    const { trace, files } = this;
    switch (trace.kinds[event]) {
      case Kind.write: {
        const file = this.open(trace.text(event, 0));
        if (file.bytes !== null) file.bytes = Math.max(file.bytes, trace.arg(event, 1) + trace.arg(event, 2));
        file.volatile += trace.arg(event, 2);
        return;
      }
      case Kind.syncStart: {
        const file = files.get(trace.text(event, 0));
        return void file?.syncing.set(event, file.volatile);
      }
      case Kind.syncDone:
        return this.completeSync(event);
      case Kind.rename:
        return this.rename(event, trace.text(event, 0), trace.text(event, 1));
      case Kind.truncate: {
        const file = this.open(trace.text(event, 0));
        file.bytes = trace.arg(event, 1);
        file.volatile = Math.min(file.volatile, file.bytes);
        return;
      }
      case Kind.remove:
        files.delete(trace.text(event, 0));
        return void this.names.push({ event, directory: parentOf(trace.text(event, 0)) });
      case Kind.crash:
        return this.losePower();
      case Kind.diskFault:
        return this.applyFault(trace.text(event, 0), trace.text(event, 1));
      default:
    }
  }

  private open(path: string): WrittenFile {
    return this.files.getOrInsertComputed(path, () => ({
      bytes: 0,
      volatile: 0,
      falselySynced: 0,
      isDamaged: false,
      syncing: new Map<number, number>(),
    }));
  }

  private completeSync(event: number): void {
    const { trace } = this;
    const [path, start] = [trace.text(event, 0), trace.causes[event] ?? -1];
    // A file may have been renamed while its fsync ran.
    const named = this.files.get(path);
    const file = named?.syncing.has(start)
      ? named
      : [...this.files.values()].find(({ syncing }) => syncing.has(start));
    const covered = file?.syncing.get(start) ?? 0;
    file?.syncing.delete(start);
    if (trace.arg(event, 1) !== 0) return;
    if (isFalseSync(trace, event)) {
      if (file !== undefined) file.falselySynced = covered;
    } else if (file === undefined) {
      this.names = this.names.filter((name) => name.directory !== path || name.event > start);
    } else {
      file.volatile = Math.max(0, file.volatile - covered);
      file.falselySynced = 0;
      for (const [other, bytes] of file.syncing) file.syncing.set(other, Math.max(0, bytes - covered));
    }
  }

  private rename(event: number, from: string, to: string): void {
    const moved = [...this.files].filter(([path]) => path === from || path.startsWith(`${from}/`));
    for (const [path, file] of moved) {
      this.files.delete(path);
      this.files.set(to + path.slice(from.length), file);
    }
    this.names.push({ event, directory: parentOf(to) });
  }

  /** Each volatile byte has now either reached the disk or been lost. */
  private losePower(): void {
    for (const file of this.files.values()) {
      if (file.volatile > 0 || file.isDamaged) file.bytes = null;
      file.volatile = file.falselySynced = 0;
      file.syncing.clear();
    }
    this.names = [];
  }

  private applyFault(fault: string, path: string): void {
    const file = this.files.get(path);
    if (file !== undefined && damagingFaults.has(fault)) file.isDamaged = true;
    if (fault !== 'wiped') return;
    this.files.clear();
    this.names = [];
  }
}
