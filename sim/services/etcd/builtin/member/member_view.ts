/** Reads what the viewer's stage draws of an etcd member from the member's memory. It changes nothing. */
import { type ByteString, fromBytes, toText } from '../../../../../core/base/bytes.ts';
import { nsPerMs } from '../../../../../core/limits.ts';
import { type Entry, EntryType } from '../../../../../core/raft/entry.ts';
import { entriesFrom, firstIndex, isEntries, lastIndex } from '../../../../../core/raft/log.ts';
import { ConfChangeType } from '../../../../../core/raft/membership.ts';
import type { Candidate, Raft } from '../../../../../core/raft/raft.ts';
import { confChangeOf } from '../../../../../core/raft/wire.ts';
import { entryRequests } from '../../../../../core/server/apply.ts';
import type { MemberConfig } from '../../../../../core/server/config.ts';
import type { Member } from '../../../../../core/server/member.ts';
import { isPromotion, type MemberState } from '../../../../../core/server/state.ts';
import type { MvccStore } from '../../../../../core/store/mvcc/store.ts';
import type {
  CopyView,
  Countdown,
  HistoryView,
  LeaseView,
  LogEntryView,
  LogView,
  MachineView,
  VoteCount,
  WatchView,
} from '../../../../trace/machine_view.ts';

const keysMax = 4;
const leasesMax = 4;
/** Deleted keys stay in the index until a compaction, so the search for live keys is bounded. */
const keysVisitedMax = 256;
const committedEntriesMax = 20;
const entriesMax = 56;
const textMax = 24;
/** A new leader shows the votes that elected it for this long. */
const victoryMs = 300;

/** Builds the views of one member. It remembers a little between calls, so a member needs its own. */
export class MemberViewer {
  private readonly config: MemberConfig;
  private readonly entries = new WeakMap<Entry, LogEntryView>();
  private copy: { readonly store: MvccStore; readonly view: CopyView } | null = null;
  /** Raft discards the votes when a candidate wins, so its last candidacy is kept here. */
  private candidacy: { readonly role: Candidate; readonly atMs: number } | null = null;
  private hasServedV2Watch = false;

  constructor(config: MemberConfig) {
    this.config = config;
  }

  /** Returns null until the member has recovered its state. `nowMs` is the time on its clock. */
  viewOf(member: Member, nowMs: number, watches: readonly WatchView[]): MachineView | null {
    const { raft, state } = member;
    if (raft === null || state === null) return null;
    const { backend, alarms } = state;
    return {
      role: roleOf(raft),
      data: this.copyOf(state.store),
      timer: this.timerOf(raft, member.lastTickNs / nsPerMs),
      votes: this.votesOf(raft, nowMs),
      // A member that has applied its own removal has no quorum.
      voters: raft.isLearner || raft.config.voters.includes(raft.id) ? raft.config.voters.length : undefined,
      log: this.logOf(raft, state),
      leases: leasesOf(state),
      watches,
      history: this.historyOf(state),
      quota: {
        sizeBytes: backend.sizeBytes,
        inUseBytes: backend.sizeInUseBytes,
        limitBytes: this.config.quotaBytes,
        alarm: alarms.has('NOSPACE') ? 'NOSPACE' : undefined,
      },
    };
  }

  private copyOf(store: MvccStore): CopyView {
    const version = store.currentRevision;
    if (this.copy?.store === store && this.copy.view.version === version) return this.copy.view;
    const values: [string, string][] = [];
    let [visited, keyCount] = [0, 0];
    store.visitHistories((key, generations) => {
      const isLive = generations.at(-1)?.ended !== true;
      keyCount += Number(isLive);
      const pair =
        isLive && values.length < keysMax ? unlessDamaged(() => store.pairAt(key, version)) : undefined;
      // The key stays whole, because it identifies the value.
      if (pair !== undefined) values.push([toText(key), shorten(pair.value)]);
      return ++visited < keysVisitedMax;
    });
    this.copy = { store, view: { version, values: Object.fromEntries(values), keyCount } };
    return this.copy.view;
  }

  /** Raft counts ticks, so its timer expires at a tick and counts from the last tick before its reset. */
  private timerOf(raft: Raft, lastTickMs: number): Countdown | undefined {
    if (raft.role.kind === 'leader' || !raft.config.voters.includes(raft.id)) return undefined;
    const tickMs = this.config.heartbeatIntervalMs;
    const startMs = lastTickMs - raft.electionElapsed * tickMs;
    return { startMs, endMs: startMs + raft.randomizedElectionTimeout * tickMs };
  }

  private votesOf({ id, role }: Raft, nowMs: number): VoteCount | undefined {
    if (role.kind === 'follower') this.candidacy = null;
    else if (role.kind !== 'leader') this.candidacy = { role, atMs: nowMs };
    if (this.candidacy === null || nowMs - this.candidacy.atMs > victoryMs) return undefined;
    // Raft counts the candidate's own vote only once that is on disk.
    const others = [...this.candidacy.role.votes].filter(([voter]) => voter !== id);
    const rejected = others.filter(([, isGranted]) => !isGranted).length;
    return { granted: 1 + others.length - rejected, rejected, isPreVote: role.kind === 'preCandidate' };
  }

  private logOf({ raftLog: log }: Raft, state: MemberState): LogView {
    const [first, last] = [firstIndex(log), lastIndex(log)];
    const from = Math.max(first, log.committed - committedEntriesMax + 1, last - entriesMax + 1);
    const entries = entriesFrom(log, from, Infinity);
    return {
      entries: (isEntries(entries) ? entries : []).map((entry) => {
        const view = this.entries.get(entry) ?? {
          index: entry.index,
          term: entry.term,
          ...commandOf(entry, state),
        };
        this.entries.set(entry, view);
        return view;
      }),
      commitIndex: log.committed,
      durableIndex: log.unstable.offset - 1,
      compactedIndex: first - 1,
    };
  }

  /** The v2 store has a history of its own. It is the one that matters once it has had a watcher. */
  private historyOf({ v2, store }: MemberState): HistoryView {
    this.hasServedV2Watch ||= v2.watcherCount > 0;
    return this.hasServedV2Watch || (store.currentRevision === 1 && v2.historyStartIndex > 1)
      ? { first: v2.historyStartIndex, last: v2.currentIndex }
      : { first: Math.max(1, store.compactRevision), last: store.currentRevision };
  }
}

/** Leaves out the middle of a long text, because similar keys and values usually differ at their ends. */
function shorten(bytes: ByteString | undefined): string {
  const all = bytes ?? '';
  const text = (start: number, end?: number): string => toText(all.slice(start, end) as ByteString);
  return all.length <= textMax ? text(0) : `${text(0, textMax / 3)}\u2026${text((-2 * textMax) / 3)}`;
}

/**
 * Returns undefined if a disk fault has damaged what `read` reads. The member will find that out by itself.
 */
function unlessDamaged<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

function roleOf({ id, role, isLearner, config }: Raft): string | undefined {
  if (isLearner) return 'learner';
  // A leader that has committed its own removal keeps its role until it exits.
  return role.kind === 'leader' && !config.voters.includes(id) ? 'removed' : undefined;
}

function leasesOf({ lessor }: MemberState): LeaseView[] {
  return lessor
    .list()
    .slice(0, leasesMax)
    .map(({ id, ttl, expiryMs, keys }) => ({
      name: id.toString(16),
      keys: [...keys].slice(0, keysMax).map(shorten),
      timer: lessor.isPrimary ? { startMs: expiryMs - ttl * 1000, endMs: expiryMs } : undefined,
    }));
}

const changeNames = {
  [ConfChangeType.addNode]: 'add',
  [ConfChangeType.removeNode]: 'remove',
  [ConfChangeType.updateNode]: 'update',
  [ConfChangeType.addLearnerNode]: 'learner',
};

/** Describes an entry in a few characters. */
export function commandOf(
  entry: Entry,
  { ids }: Pick<MemberState, 'ids'>,
): Pick<LogEntryView, 'command' | 'isInternal'> {
  if (entry.type !== EntryType.normal) {
    // A new cluster starts its log with its own members, in term 1.
    if (entry.term === 1) return { command: 'setup', isInternal: true };
    const change = unlessDamaged(() => confChangeOf(entry, ids)) ?? { changes: [] };
    if ('type' in change && unlessDamaged(() => isPromotion(change)) === true)
      return { command: `promote n${change.nodeId}` };
    const changes = 'changes' in change ? change.changes : [change];
    return { command: changes.map(({ type, nodeId }) => `${changeNames[type]} n${nodeId}`).join(', ') };
  }
  if (entry.data.length === 0) return { command: 'no-op', isInternal: true };
  const read = entryRequests.of(entry);
  if (read.kind !== 'v3') {
    // Members publish their addresses and the cluster's version under /0 in the v2 store.
    const isSetup = fromBytes(entry.data).includes('/0/');
    return isSetup ? { command: 'setup', isInternal: true } : { command: 'v2' };
  }
  const { request } = read;
  if (request.kind === 'put')
    return { command: `${shorten(request.put.key)} = ${shorten(request.put.value)}` };
  if (request.kind === 'delete_range') return { command: `delete ${shorten(request.delete_range.key)}` };
  if (request.kind.startsWith('cluster_')) return { command: 'setup', isInternal: true };
  return { command: request.kind.replace(/^lease_(?=grant|revoke)/, '').replaceAll('_', ' ') };
}
