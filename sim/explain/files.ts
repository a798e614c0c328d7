/**
 * Finds what programs did to their files, and which of it a power loss may have undone. A write is safe once
 * a sync of its file that started after it has completed. A rename or a removal needs a sync of its
 * directory.
 */
import { toText } from '../../core/base/bytes.ts';
import { msg, type StructuredMessage } from '../base/message.ts';
import { argument, diskErrorNames, Kind } from '../trace/kinds.ts';
import { abridge, type Capture, isText, type LocalAction, localAction } from './action.ts';

const dataLabelMax = 36;
/** The contents of such a file may be a bare credential, which redaction could not recognize. */
const secretPath = /secret|token|key|cred|pass|auth|session|\.pem$|\.env/i;

/** SQLite rebuilds its WAL index after a crash, so changes to that file explain nothing. */
const isWalIndex = (path = ''): boolean => path.endsWith('-shm');

/** A change that is not durable yet. `at` is its index among the actions. */
interface Unsynced {
  readonly at: number;
  /** The file or directory whose sync makes it durable. */
  path: string;
  readonly isName: boolean;
}

/** Returns the file actions of all lanes but the `skipped` ones, and the losses of data at a crash. */
export function fileActions(capture: Capture, skipped: ReadonlySet<number>): LocalAction[] {
  const { kinds, lanes, length } = capture.trace;
  const disks = new Map<number, DiskActions>();
  for (let event = 0; event < length; event++) {
    const lane = lanes[event] as number;
    if (skipped.has(lane)) continue;
    if (!disks.has(lane)) disks.set(lane, new DiskActions(capture));
    disks.get(lane)?.take(kinds[event] as number, event);
  }
  return [...disks.values()].flatMap(({ actions }) =>
    actions.filter(({ path, label }) => !isWalIndex(path) || label.messageId === 'explain/disk-fault'),
  );
}

const directoryOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf('/')));

/** The actions on one machine's disk. */
class DiskActions {
  readonly actions: LocalAction[] = [];
  private readonly capture: Capture;
  private unsynced: Unsynced[] = [];

  constructor(capture: Capture) {
    this.capture = capture;
  }

  take(kind: number, event: number): void {
    const { trace } = this.capture;
    if (kind === Kind.write) this.onWrite(event, trace.text(event, 0));
    else if (kind === Kind.syncDone) this.onSync(event, trace.text(event, 0));
    else if (kind === Kind.crash) this.onCrash(event);
    else if (kind === Kind.rename) {
      const [from, path] = [trace.text(event, 0), trace.text(event, 1)];
      for (const change of this.unsynced) if (change.path === from) change.path = path;
      this.addName(
        event,
        path,
        msg('explain/rename', 'renames {from} to {file}', { from: `/${from}`, file: `/${path}` }),
      );
    } else if (kind === Kind.remove) {
      const path = trace.text(event, 0);
      this.addName(event, path, msg('explain/remove', 'removes {file}', { file: `/${path}` }));
    } else if (kind === Kind.truncate) {
      const [path, bytes] = [trace.text(event, 0), trace.arg(event, 1)];
      this.add(
        event,
        path,
        msg('explain/truncate', 'truncates {file} to {bytes} bytes', { file: `/${path}`, bytes }),
      );
    } else if (kind === Kind.diskFault) {
      const [fault, path] = [trace.text(event, 0), trace.text(event, 1)];
      this.add(event, path, msg('explain/disk-fault', '{fault} in {file}', { fault, file: `/${path}` }), {
        isHit: true,
      });
    }
  }

  private add(
    event: number,
    path: string,
    label: StructuredMessage,
    more: Partial<LocalAction> = {},
  ): number {
    return this.actions.push({ ...localAction(this.capture, 'file', event, label), path, ...more }) - 1;
  }

  private addName(event: number, path: string, label: StructuredMessage): void {
    this.unsynced.push({ at: this.add(event, path, label), path: directoryOf(path), isName: true });
  }

  private onWrite(event: number, path: string): void {
    const { trace, recorder } = this.capture;
    const [start, bytes, file] = [
      recorder.fileWrites.get(event),
      trace.arg(event, argument('write', 'bytes')),
      `/${path}`,
    ];
    // The creation of a file says nothing that the write which follows it does not.
    if (start === undefined || bytes === 0) return;
    const data = isText(start) && !secretPath.test(path) ? abridge(toText(start), dataLabelMax) : '';
    const label =
      data === ''
        ? msg('explain/write', 'writes to {file} (length {bytes})', { bytes, file })
        : msg('explain/write-text', 'writes `{data}` to {file}', { data, file });
    this.unsynced.push({ at: this.add(event, path, label), path, isName: false });
  }

  private onSync(event: number, path: string): void {
    const { trace, recorder } = this.capture;
    const [start, error, file] = [
      trace.causes[event] as number,
      diskErrorNames[trace.arg(event, 1)] ?? '',
      `/${path}`,
    ];
    const origin = { cause: trace.causes[start] ?? -1, source: recorder.sources.get(start) };
    if (error !== 'none') {
      this.add(
        event,
        path,
        msg('explain/sync-failed', 'the sync of {file} fails: {error}', { file, error }),
        { ...origin, isHit: true },
      );
      return;
    }
    this.add(event, path, msg('explain/sync', 'has synced {file}', { file }), origin);
    this.unsynced = this.unsynced.filter(
      (change) => change.path !== path || (this.actions[change.at]?.order ?? 0) > start,
    );
  }

  /** The event's text lists what was kept and lost: `data/log: kept 1, lost 2; names: lost 1`. */
  private onCrash(event: number): void {
    const { trace } = this.capture;
    const losses = [
      ...trace.text(event, argument('crash', 'text')).matchAll(/(?:^|; )([^;]*): (?:kept \d+, )?lost (\d+)/g),
    ].filter(([, path]) => !isWalIndex(path));
    const hit = { isHit: true, hitBy: trace.causes[event] as number };
    for (const { at, path, isName } of this.unsynced.splice(0)) {
      if (!losses.some(([, lost]) => lost === (isName ? 'names' : path))) continue;
      const { label: change, ...action } = this.actions[at] as LocalAction;
      const label = isName
        ? msg('explain/unsynced-name', '{change} (directory not synced before the crash)', { change })
        : msg('explain/unsynced', '{change} (not synced before the crash)', { change });
      this.actions[at] = { ...action, ...hit, label };
    }
    const parts = losses.slice(0, 3).map(([, path, count]) =>
      path === 'names'
        ? msg('explain/lost-names', 'changes to directories ({count})', { count: Number(count) })
        : msg('explain/lost-sectors', 'sectors of {file} ({count})', {
            file: `/${path}`,
            count: Number(count),
          }),
    );
    if (parts.length === 0) return;
    const label = msg('explain/lost-data', 'loses unsynced {parts}', { parts });
    this.actions.push({ ...localAction(this.capture, 'process', event, label), ...hit });
  }
}
