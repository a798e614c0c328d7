/** Records the facts of a run by which causes.ts tells a known issue from a new bug with the same symptom. */
import { messageBytesMax } from '../../../../core/limits.ts';
import type { Entry } from '../../../../core/raft/entry.ts';

/** The fields of a log line. */
export interface LogFields {
  readonly msg: string;
  readonly [name: string]: unknown;
}

/** The messages of etcd's log that are kept. They are the same from 3.5.0 to 3.7. `failedJob` is from 3.6. */
const messages = {
  sendsSnapshot: ['sending database snapshot'],
  sentSnapshot: ['sent database snapshot', 'failed to send database snapshot'],
  savedFile: ['saved database snapshot to disk'],
  removedFile: ['found orphaned .snap.db file; deleting', 'purged'],
  lacksFile: ['failed to find [SNAPSHOT-INDEX].snap.db'],
  restoredIndex: ['restore consistentIndex'],
  restarts: ['restarting local member'],
  failedJob: ['execute job failed'],
  restoredStore: ['kvstore restored'],
  closesBackend: ['closing old backend file'],
  closedBackend: ['closed old backend file'],
  restoredAuth: ['restored auth store'],
  failedRevoke: ['failed to revoke lease'],
  failedDowngradeQuery: ['failed to get downgrade enabled status'],
  repeatedRead: [
    'waiting for ReadIndex response took too long, retrying',
    'first commit in current term: resending ReadIndex request',
  ],
  discardedRead: [
    'ignored out-of-date read index response; local node read indexes queueing up and waiting to be in sync with leader',
  ],
  blockedRaft: ['timed out sending read state'],
  differingHash: ['Detected compaction hash mismatch'],
  differingInitialHash: ['found different hash values from remote peer'],
  failedPromotion: ['failed to promote a member'],
  serves: ['ready to serve client requests'],
} as const;

const topics = new Map<string, string>(
  Object.entries(messages).flatMap(([topic, texts]) => texts.map((text) => [text, topic])),
);

/** An entry, with the time at which a member first sent or wrote it. */
export type TimedEntry = Entry & { readonly writtenNs: number };

/** A power loss has undone the rename of a received database, so that the member has its old one again. */
export interface UndoneRename {
  readonly snapshotIndex: number;
  /** The index that the old database claims to be at. */
  readonly consistentIndex: number;
}

/** The facts about one process of a member. */
export class ProcessEvidence {
  readonly machine: number;
  readonly startNs: number;
  /** Whether it started without a WAL, as one of two voters. */
  isSecondVoter = false;
  /** The names of the `.snap` files that it started with. */
  snapshotFiles: readonly string[] = [];
  /** The rename that it found undone at its start. */
  undoneRename: UndoneRename | null = null;
  /** The index of the last snapshot that it has loaded from its WAL or recorded there, or 0. */
  snapshotIndex = 0;
  endNs = Infinity;
  /** The calls of the goroutine whose panic ended it, innermost first. */
  panicStack: readonly string[] = [];
  /** The periods in which it was the leader. */
  readonly led: { readonly fromNs: number; toNs: number }[] = [];
  /** The times at which it began to transfer its leadership. */
  readonly transfersNs: number[] = [];
  /** The times at which it resumed after a pause. */
  readonly resumedNs: number[] = [];
  /** The proposals that it has forwarded to a leader. */
  readonly forwarded: TimedEntry[] = [];
  /** By index: the time at which it began to apply the entry. */
  readonly appliedNs = new Map<number, number>();
  /** The index of the last entry that it has begun to apply, or of its snapshot. */
  appliedIndex = 0;
  private readonly lines: (LogFields & { readonly ns: number })[] = [];

  constructor(machine: number, startNs: number) {
    this.machine = machine;
    this.startNs = startNs;
  }

  onLine(line: LogFields, ns: number): void {
    if (topics.has(line.msg)) this.lines.push({ ...line, ns });
  }

  /** Returns its log lines about a topic, oldest first. */
  logged(topic: keyof typeof messages): (LogFields & { readonly ns: number })[] {
    return this.lines.filter(({ msg }) => topics.get(msg) === topic);
  }

  /** Returns the revisions of the snapshots that it installed within a period. */
  restoredRevisions(fromNs: number, toNs: number): number[] {
    // The first line is that of its start.
    const lines = this.logged('restoredStore').slice(1);
    return lines.flatMap((line) => (fromNs <= line.ns && line.ns <= toNs ? Number(line['current-rev']) : []));
  }
}

/** A power loss, with the names of the WAL segments before and after it. */
interface PowerLoss extends Readonly<Record<'before' | 'after', readonly string[]>> {
  readonly machine: number;
  readonly ns: number;
}

/** The facts about one cluster. */
export class Evidence {
  /** In the order of their starts. */
  readonly processes: ProcessEvidence[] = [];
  readonly powerLosses: PowerLoss[] = [];
  /** The revisions at which a delete has left the store without keys. */
  readonly emptyRevisions = new Set<number>();
  /** By index: the entry of the highest term. */
  readonly entries = new Map<number, TimedEntry>();
  /** The most bytes of committed entries that Raft hands over at once. */
  batchBytesMax = messageBytesMax;
  /** Returns the machine of a member id, or 0. */
  machineOf: (id: bigint) => number = () => 0;

  /** A proposal that a follower forwards has the term 0. */
  onEntry(entry: Entry, writtenNs: number, machine: number): void {
    if (entry.term === 0) this.processAt(machine, writtenNs)?.forwarded.push({ ...entry, writtenNs });
    else if (entry.term > (this.entries.get(entry.index)?.term ?? 0))
      this.entries.set(entry.index, { ...entry, writtenNs });
  }

  /**
   * The first time at which a member started with its database from before a snapshot, and could not tell,
   * because that had the snapshot's index. Infinity if none has.
   */
  get staleDatabaseNs(): number {
    const first = this.processes.find(
      ({ undoneRename: undone }) => undone !== null && undone.consistentIndex >= undone.snapshotIndex,
    );
    return first?.startNs ?? Infinity;
  }

  /** Returns the latest process that a machine had started at a time. */
  processAt(machine: number, ns: number): ProcessEvidence | undefined {
    return this.processes.findLast((each) => each.machine === machine && each.startNs <= ns);
  }

  /** Returns the processes that led at some time within a period. */
  leadersWithin(fromNs: number, toNs: number): ProcessEvidence[] {
    return this.processes.filter(({ led, endNs }) =>
      led.some((period) => period.fromNs <= toNs && fromNs <= Math.min(period.toNs, endNs)),
    );
  }

  /** Returns the members that await the response to a snapshot, whose receiver has lost power since. */
  lostSnapshots(): { readonly from: number; readonly to: number }[] {
    return this.processes.flatMap((sender) => {
      const isSame = (one: LogFields, other: LogFields): boolean =>
        ['remote-peer-id', 'snapshot-index'].every((field) => one[field] === other[field]);
      return (sender.endNs < Infinity ? [] : sender.logged('sendsSnapshot')).flatMap((line) => {
        const to = this.machineOf(BigInt(`0x${String(line['remote-peer-id'])}`));
        const isOver = sender.logged('sentSnapshot').some((end) => end.ns >= line.ns && isSame(end, line));
        const isLost = this.powerLosses.some(({ machine, ns }) => machine === to && ns >= line.ns);
        return isLost && !isOver ? { from: sender.machine, to } : [];
      });
    });
  }
}
