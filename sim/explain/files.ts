/**
 * Finds what programs did to their files, and which of it a power loss has undone. The disk reports each
 * change to a name that it lost, and each file that lost contents. Of that file's writes, those are safe that
 * came before the start of a completed sync. An action is disrupted if it failed or may have been undone.
 */
import { toText } from '../../core/base/bytes.ts';
import { parentOf } from '../../core/ports.ts';
import type { LaneId } from '../base/lane.ts';
import { argument, diskErrorNames, Kind } from '../trace/kinds.ts';
import { isSensitiveFile } from '../trace/redaction/sensitive_names.ts';
import type { CrashOutcome, Loss } from '../world/disk/power_loss.ts';
import {
  abridge,
  actionAt,
  type Capture,
  type FileChange,
  isText,
  type LocalAction,
  momentOf,
} from './action.ts';

const dataLabelMax = 36;

/** Whether a file is SQLite's WAL index. SQLite rebuilds it after a crash, so its changes explain nothing. */
const isWalIndex = (path: string): boolean => path.endsWith('-shm');

type FileAction = LocalAction & { readonly kind: 'file' };

/** Returns the file actions of all lanes but the `skipped` ones, and the losses of data at a crash. */
export function fileActions(capture: Capture, skipped: ReadonlySet<LaneId>): LocalAction[] {
  const { lanes, length } = capture.trace;
  const disks = new Map<LaneId, DiskActions>();
  for (let event = 0; event < length; event++) {
    const lane = lanes[event] as number;
    if (skipped.has(lane)) continue;
    if (!disks.has(lane)) disks.set(lane, new DiskActions(capture));
    disks.get(lane)?.onEvent(event);
  }
  return [...disks.values()].flatMap(({ actions }) => [...actions.values()]);
}

/** Returns the change to a file that a trace event records, if any. */
export function changeOf(capture: Capture, event: number): FileChange | undefined {
  const { trace } = capture;
  switch (trace.kinds[event]) {
    case Kind.write:
      return writeOf(capture, event);
    case Kind.truncate: {
      const path = trace.text(event, argument('truncate', 'file'));
      return { kind: 'truncate', path, bytes: trace.arg(event, argument('truncate', 'size')) };
    }
    case Kind.rename: {
      const from = trace.text(event, argument('rename', 'file'));
      return { kind: 'rename', from, path: trace.text(event, argument('rename', 'toFile')) };
    }
    case Kind.remove:
      return { kind: 'remove', path: trace.text(event, argument('remove', 'file')) };
    case Kind.diskFault: {
      const fault = trace.text(event, argument('diskFault', 'text'));
      const path = trace.text(event, argument('diskFault', 'file'));
      return fault === 'lying sync' ? { kind: 'lyingSync', path } : { kind: 'diskFault', fault, path };
    }
    case Kind.syncDone: {
      const path = trace.text(event, argument('syncDone', 'file'));
      const error = diskErrorNames[trace.arg(event, argument('syncDone', 'error'))] ?? '';
      return error === 'none' ? { kind: 'sync', path } : { kind: 'failedSync', path, error };
    }
    default:
      return undefined;
  }
}

/** Returns the change of a `write` event, with the start of its data if that is safe to show. */
function writeOf({ trace, recorder }: Capture, event: number): FileChange | undefined {
  const path = trace.text(event, argument('write', 'file'));
  const bytes = trace.arg(event, argument('write', 'bytes'));
  const firstBytes = recorder.fileWrites.get(event);
  // A write without data only gives the file its name.
  if (bytes === 0) return { kind: 'create', path };
  const data =
    firstBytes !== undefined && isText(firstBytes) && !isSensitiveFile(path)
      ? abridge(toText(firstBytes), dataLabelMax)
      : '';
  return data === '' ? { kind: 'write', path, bytes } : { kind: 'writeText', data, path };
}

const isDiskFault = ({ kind }: FileChange): boolean => kind === 'diskFault' || kind === 'lyingSync';
const changesName = ({ kind }: FileChange): boolean => ['create', 'rename', 'remove'].includes(kind);

class DiskActions {
  /** By trace event. */
  readonly actions = new Map<number, LocalAction>();
  private readonly capture: Capture;
  /** The changes that are not durable yet, each with the file or directory whose sync would make it so. */
  private unsynced: { readonly action: FileAction; syncPath: string }[] = [];

  constructor(capture: Capture) {
    this.capture = capture;
  }

  /** Takes the machine's next trace event, and adds its action if it concerns the disk. */
  onEvent(event: number): void {
    const crash = this.capture.recorder.crashes.get(event);
    if (crash !== undefined) return this.onCrash(event, crash);
    const change = changeOf(this.capture, event);
    if (change === undefined) return;
    // SQLite rebuilds its WAL index after a crash, so only an injected fault in it is worth showing.
    if (isWalIndex(change.path) && !isDiskFault(change)) return;
    const isDisrupted = isDiskFault(change) || change.kind === 'failedSync';
    const action: FileAction = { ...actionAt(this.capture, event), kind: 'file', change, isDisrupted };
    if (change.kind === 'sync' || change.kind === 'failedSync') this.onSync(action);
    else this.onChange(action);
  }

  /** Adds a change, and remembers which sync it needs. Unsynced writes follow their file through a rename. */
  private onChange(action: FileAction): void {
    const { change } = action;
    // A creation gets a row only if it is lost, because the next write shows the file anyway.
    if (change.kind !== 'create') this.actions.set(action.order, action);
    if (change.kind === 'rename')
      for (const each of this.unsynced) if (each.syncPath === change.from) each.syncPath = change.path;
    if (!isDiskFault(change))
      this.unsynced.push({ action, syncPath: changesName(change) ? parentOf(change.path) : change.path });
  }

  /** Adds a completed sync. If it has succeeded, the changes from before its start are durable. */
  private onSync(sync: FileAction): void {
    // A completion's `cause` is the start of its sync, which has the program's line and its reason to sync.
    const start = actionAt(this.capture, sync.cause);
    const isOverlapped = this.unsynced.some(
      ({ action, syncPath }) => syncPath === sync.change.path && action.order > start.order,
    );
    this.actions.set(sync.order, {
      ...sync,
      cause: start.cause,
      source: start.source,
      ...(isOverlapped && { start: momentOf(this.capture.trace, start.order) }),
    });
    if (sync.change.kind === 'failedSync') return;
    this.unsynced = this.unsynced.filter(({ action, syncPath }) => {
      const isCoveredBySync = syncPath === sync.change.path && action.order <= start.order;
      return !isCoveredBySync;
    });
  }

  /** Marks the unsynced changes that a power loss may have undone, and adds the loss of data, if any. */
  private onCrash(event: number, outcome: CrashOutcome): void {
    const crash = actionAt(this.capture, event);
    const faultEvent = crash.cause;
    const disruption = { isDisrupted: true, disruptedBy: faultEvent };
    const lostEntryCount = outcome.droppedNames;
    const files = outcome.files
      .map(({ path, droppedSectors }) => ({ path, sectors: droppedSectors }))
      // A file without a path has been deleted or replaced.
      .filter(({ path, sectors }) => sectors > 0 && path !== '' && !isWalIndex(path));
    for (const [action, loss] of this.undoneBy(outcome))
      this.actions.set(action.order, { ...action, ...disruption, isUnsynced: true, ...(loss && { loss }) });
    this.unsynced = [];
    if (files.length === 0 && lostEntryCount === 0) return;
    const change = { kind: 'dataLoss' as const, files, directoryEntries: lostEntryCount };
    // A `file` action has one path. The loss can span many, so it counts as an event of the process.
    this.actions.set(event, { ...crash, ...disruption, kind: 'process', change });
  }

  /** Returns the unsynced changes that a crash may have undone, newest first, each with its loss if any. */
  private undoneBy({ losses }: CrashOutcome): [FileAction, Loss | undefined][] {
    const lossesByKey = Map.groupBy(losses, ({ kind, path }) => `${kind} ${path}`);
    const undone: [FileAction, Loss | undefined][] = [];
    for (const { action, syncPath } of this.unsynced.toReversed()) {
      const { change } = action;
      if (changesName(change)) {
        // Each lost change of a name is reported, and a name loses its newest changes.
        const loss = lossesByKey.get(`${change.kind} ${change.path}`)?.pop();
        if (loss !== undefined) undone.push([action, loss]);
      } else {
        // Lost contents are reported once per file. They may include any write. The newest gets the loss.
        const lostContents = lossesByKey.get(`contents ${syncPath}`);
        if (lostContents !== undefined) undone.push([action, lostContents.pop()]);
      }
    }
    return undone;
  }
}
