/**
 * Reads the history of each member's log, of its synced and durable prefix, and of its commit and applied
 * index.
 *
 * The built-in etcd records every change of these since version 5 of the trace. Upstream etcd and older
 * traces have appends, commits and the log's length at each start. Their log is unknown from a power loss
 * until the next start, and so is the term of an entry that those events leave open.
 */
import type { Lane, LaneId } from '../../base/lane.ts';
import { argument, Kind, kindSchemas, type LogChangeName, logChangeNames } from '../kinds.ts';
import { type EventSource, type Moment, selectEvents } from './events.ts';
import { appended, emptyLog, type LogShape, runsOf, truncated } from './log_shape.ts';

/**
 * A member's positions in its log. Each is the index of an entry, 0 before the first, and null if unknown.
 */
export interface LogPositions {
  /** The last entry that it has saved to its WAL. After a power loss: the last that has survived. */
  readonly lastIndex: number | null;
  /** The last entry that a successful fsync has covered, which the member takes to be safe. */
  readonly synced: number | null;
  /** The last entry that would survive a power loss. It is below `synced` if the disk has lied. */
  readonly durable: number | null;
  /**
   * Its commit index, which may exceed `lastIndex`. Null while it is down, as are `applied` and `revision`.
   * For upstream etcd, the highest that its messages have revealed.
   */
  readonly commit: number | null;
  /** The last entry whose effects its store has. */
  readonly applied: number | null;
  /** The revision of its store. */
  readonly revision: number | null;
}

/** A member's positions from `event` until its next point. */
export interface ProgressPoint extends Moment, LogPositions {
  /** The terms of its entries, for the functions of log_shape.ts. Null if `lastIndex` is. */
  readonly log: LogShape | null;
  /**
   * The entries that its latest `commit` event covers, which its own log may not have yet. It stays while the
   * member is down. Null if unknown.
   */
  readonly committedLog: LogShape | null;
}

/** The `logLoss` events that have one subject. */
export interface RemovedEntries {
  readonly event: number;
  readonly by: LogChangeName;
  /** The log before the loss. Its entries from `firstIndex` on were lost. */
  readonly log: LogShape;
  readonly firstIndex: number;
  readonly syncedIndex: number;
}

/** The history of one member. */
export interface MemberProgress {
  readonly points: readonly ProgressPoint[];
  readonly removals: readonly RemovedEntries[];
  /** The events at which a restore replaced its cluster. */
  readonly restores: readonly number[];
}

const recoveredEntries = argument('recovered', 'entries');
const recoveredCommit = argument('recovered', 'commit');
const recoveredSnapshot = argument('recovered', 'snapshot');
const installedRevision = argument('snapshotInstalled', 'revision');

/** Reads the members on these lanes. `isRecorded` is that of `TraceFacts`. */
export function readProgress(
  trace: EventSource,
  members: readonly Lane[],
  isRecorded: (lane: LaneId) => boolean,
): Map<LaneId, MemberProgress> {
  const lineages = new Map<string | undefined, Map<number, LogShape>>();
  const readers = new Map<LaneId, MemberReader>();
  for (const { id, group } of members) {
    const lineage = lineages.getOrInsertComputed(group, () => new Map<number, LogShape>());
    readers.set(id, new MemberReader(trace, isRecorded(id), lineage));
  }
  const events = selectEvents(
    trace,
    ...(['recovered', 'storeLoaded', 'crash', 'failed', 'stopped', 'newCluster'] as const),
    ...(['append', 'logLoss', 'logGain', 'logSynced', 'logUnreadable'] as const),
    ...(['commit', 'apply', 'snapshotInstalled'] as const),
  );
  for (const event of events) readers.get(trace.lanes[event] as number)?.take(event);
  return readers;
}

class MemberReader implements MemberProgress {
  readonly points: ProgressPoint[] = [];
  readonly removals: RemovedEntries[] = [];
  readonly restores: number[] = [];
  private readonly trace: EventSource;
  private readonly isRecorded: boolean;
  /** By term: the first log that any member had with entries of that term, which end it. */
  private readonly lineage: Map<number, LogShape>;
  /** The log as last known. It is kept while it is unknown, because a start says how much of it is left. */
  private log = emptyLog;
  private isLogKnown = true;
  /** The log and its synced index before the latest append. */
  private logBeforeAppend = emptyLog;
  private syncedBeforeAppend = 0;
  /** The first index that an append has overwritten since the member's start. */
  private replacedIndex = Infinity;
  private appendedFrom = 0;
  private synced: number | null;
  private durable: number | null;
  private commit: number | null = null;
  private committedLog: LogShape | null = null;
  private applied: number | null = null;
  private revision: number | null = null;

  constructor(trace: EventSource, isRecorded: boolean, lineage: Map<number, LogShape>) {
    this.trace = trace;
    this.isRecorded = isRecorded;
    this.lineage = lineage;
    this.synced = this.durable = isRecorded ? 0 : null;
  }

  take(event: number): void {
    const { trace, points } = this;
    const kind = trace.kinds[event] as number;
    const last = points.at(-1)?.event ?? -1;
    // A fact about another event holds from that event on.
    const from = kindSchemas[kind]?.cause === 'subject' ? Math.max(last, trace.causes[event] ?? -1) : event;
    this.update(event, kind, from);
    const { isLogKnown, commit, applied, revision } = this;
    points[from === last && last >= 0 ? points.length - 1 : points.length] = {
      event: from,
      atNs: trace.timesNs[event] as number,
      log: isLogKnown ? this.log : null,
      committedLog: this.committedLog,
      lastIndex: isLogKnown ? this.log.lastIndex : null,
      synced: isLogKnown ? this.synced : null,
      durable: isLogKnown ? this.durable : null,
      commit,
      applied,
      revision,
    };
  }

  private update(event: number, kind: number, subject: number): void {
    const { trace } = this;
    switch (kind) {
      case Kind.append:
        return this.append(trace.arg(event, 0), trace.arg(event, 1), trace.arg(event, 2));
      case Kind.commit:
        return this.setCommit(trace.arg(event, 0), trace.arg(event, 1));
      case Kind.apply:
      case Kind.storeLoaded:
        this.applied = trace.arg(event, 0);
        this.revision = trace.arg(event, 1);
        return;
      case Kind.logSynced:
        this.synced = trace.arg(event, 0);
        this.durable = trace.arg(event, 1) < 0 ? null : trace.arg(event, 1);
        // The log of a member that is down is known again once its disk has been read or replaced.
        this.isLogKnown ||= this.durable !== null && trace.kinds[subject] !== Kind.syncDone;
        return;
      case Kind.logLoss:
        return this.lose(subject, trace.arg(event, 0), logChangeNames[trace.arg(event, 3)] ?? 'start');
      case Kind.logGain:
        return this.write(trace.arg(event, 0), trace.arg(event, 1), trace.arg(event, 2) || null);
      case Kind.logUnreadable:
        this.isLogKnown = false;
        return;
      case Kind.newCluster:
        this.restores.push(event);
        this.lineage.clear();
        this.committedLog = null;
        this.log = emptyLog;
        this.isLogKnown = false;
        return;
      case Kind.recovered:
        return this.recover(event);
      case Kind.snapshotInstalled:
        return this.install(trace.arg(event, 0), trace.arg(event, installedRevision));
      default:
        this.commit = this.applied = this.revision = null;
        if (kind === Kind.crash && !this.isRecorded) this.isLogKnown = false;
    }
  }

  private append(firstIndex: number, count: number, term: number): void {
    this.logBeforeAppend = this.log;
    this.syncedBeforeAppend = this.synced ?? 0;
    if (this.isRecorded) return this.write(firstIndex, count, term);
    if (firstIndex <= this.log.lastIndex) this.replacedIndex = Math.min(this.replacedIndex, firstIndex);
    this.appendedFrom = firstIndex;
    // Before version 5, an append could span several terms, and stated only the last.
    const termStart = this.lineage.get(term)?.firstIndex ?? firstIndex;
    const earlier = Math.max(0, Math.min(termStart - firstIndex, count - 1));
    if (earlier > 0) this.write(firstIndex, earlier, null);
    this.write(firstIndex + earlier, count - earlier, term);
  }

  private write(firstIndex: number, count: number, term: number | null): void {
    this.log = appended(this.log, firstIndex, count, term);
    if (term !== null && !this.lineage.has(term)) this.lineage.set(term, this.log);
    this.uncover(firstIndex - 1);
  }

  private setCommit(index: number, term: number): void {
    const start = this.isRecorded ? this.lineage.get(term) : undefined;
    this.commit = index;
    this.committedLog =
      start === undefined || start.firstIndex > index
        ? null
        : { term, firstIndex: start.firstIndex, lastIndex: index, previous: start.previous };
  }

  private uncover(index: number): void {
    if (this.synced !== null) this.synced = Math.min(this.synced, index);
    if (this.durable !== null) this.durable = Math.min(this.durable, index);
  }

  private lose(event: number, firstIndex: number, by: LogChangeName): void {
    // The first of a subject's events has the lowest index, and a loss always reaches the end of the log.
    if (this.removals.at(-1)?.event === event) return;
    if (by === 'append') {
      this.removals.push({
        event,
        by,
        firstIndex,
        log: this.logBeforeAppend,
        syncedIndex: this.syncedBeforeAppend,
      });
      return;
    }
    this.removals.push({ event, by, firstIndex, log: this.log, syncedIndex: this.synced ?? 0 });
    this.log = truncated(this.log, firstIndex - 1);
    this.uncover(firstIndex - 1);
  }

  private recover(event: number): void {
    const { trace } = this;
    const commit = trace.arg(event, recoveredCommit);
    this.commit = commit;
    if (!this.isRecorded) {
      const lastIndex = trace.arg(event, recoveredSnapshot) + trace.arg(event, recoveredEntries);
      // A power loss can bring back entries that were overwritten, unless their replacements were committed.
      const mayBeBack = !this.isLogKnown && this.replacedIndex > commit;
      const log = truncated(this.log, Math.min(lastIndex, mayBeBack ? this.replacedIndex - 1 : Infinity));
      const rest = lastIndex - log.lastIndex;
      this.log = rest > 0 ? appended(log, log.lastIndex + 1, rest, null) : log;
      this.replacedIndex = Infinity;
    }
    this.isLogKnown = true;
  }

  private install(index: number, revision: number): void {
    // Upstream etcd shows no applies, and its snapshots have no revision.
    if (revision > 0) [this.applied, this.revision] = [index, revision];
    if (this.isRecorded) return;
    // The entries that come with a snapshot are appended before it is installed.
    const hasLater = this.appendedFrom === index + 1;
    const later = hasLater ? runsOf(this.log, index) : [];
    this.log = { ...emptyLog, lastIndex: index };
    for (const { firstIndex, lastIndex, term } of later)
      this.write(firstIndex, lastIndex - firstIndex + 1, term);
  }
}
