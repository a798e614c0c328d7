/**
 * One unmodified core/raft node with a disk, for the exhaustive search in raft_search.ts. A write is durable
 * once it is synced, and the messages that depend on it are sent only then. A crash loses unsynced writes.
 *
 * A node can be cloned, so that the search can branch. It has two serializations. `wholeText` covers
 * everything that determines the node's behaviour, so nodes with equal text are interchangeable. `nodeText`
 * is shorter and can renumber the members.
 */
import { compareStrings, fromBytes } from '../../../../core/base/bytes.ts';
import type { NodeId } from '../../../../core/base/ids.ts';
import type { BugSwitches } from '../../../../core/bugs.ts';
import type { Log, Random } from '../../../../core/ports.ts';
import type { Entry, HardState } from '../../../../core/raft/entry.ts';
import { MemoryStorage } from '../../../../core/raft/log.ts';
import type { Message } from '../../../../core/raft/message.ts';
import { RawNode } from '../../../../core/raft/node.ts';
import type { Ready } from '../../../../core/raft/ready.ts';

/** The index of the initial snapshot, which every member has. The log begins after it. */
export const firstIndex = 1;

const silent: Log = { enabled: () => false, line: () => undefined };
/**
 * A constant stand-in for Raft's random election timeouts. They are irrelevant here, because no clock ticks
 * and raft_search.ts triggers elections directly.
 */
const fixed: Random = { below: () => 0 };

export class ExploredNode {
  readonly id: NodeId;
  raw: RawNode;
  /** The durable state, which survives a crash. */
  durable: { hardState: HardState; entries: readonly Entry[] };
  /** The write that is waiting for its sync, or null. */
  writing: Pick<Ready, 'hardState' | 'entries' | 'messagesAfterAppend'> | null = null;
  private storage: MemoryStorage;
  private readonly voters: readonly NodeId[];
  private readonly bugs: BugSwitches;

  constructor(id: NodeId, voters: readonly NodeId[], bugs: BugSwitches) {
    this.id = id;
    this.voters = voters;
    this.bugs = bugs;
    this.durable = { hardState: { term: 1, vote: 0 as NodeId, commit: firstIndex }, entries: [] };
    [this.storage, this.raw] = this.boot();
  }

  private boot(): [MemoryStorage, RawNode] {
    const storage = new MemoryStorage();
    const confState = {
      voters: this.voters,
      learners: [],
      votersOutgoing: [],
      learnersNext: [],
      autoLeave: false,
    };
    storage.applySnapshot({ data: new Uint8Array(), metadata: { index: firstIndex, term: 1, confState } });
    storage.append(this.durable.entries);
    storage.setHardState(this.durable.hardState);
    const raw = new RawNode({
      id: this.id,
      storage,
      appliedIndex: firstIndex,
      electionTicks: 10,
      heartbeatTicks: 1,
      // One entry per message, so that logs can be partly replicated.
      messageBytesMax: 0,
      random: fixed,
      log: silent,
      bugs: this.bugs,
    });
    return [storage, raw];
  }

  /** Serializes everything that determines the node's behaviour. */
  wholeText(): string {
    const { id, raw, durable, writing } = this;
    return wholeText([id, raw, durable, writing]);
  }

  /** Processes the node's Ready batches until one needs a sync. Returns the messages to send. */
  work(): Message[] {
    const sent: Message[] = [];
    while (this.writing === null && this.raw.hasReady()) {
      const ready = this.raw.ready();
      sent.push(...ready.messages);
      if (ready.hardState !== null) this.storage.setHardState(ready.hardState);
      this.storage.append(ready.entries);
      if (!ready.mustSync) {
        this.persist(ready);
        sent.push(...ready.messagesAfterAppend);
        this.raw.advance();
      } else if (this.bugs.has('respond-before-fsync')) {
        // The injected bug: messages are sent before the write is synced.
        sent.push(...ready.messagesAfterAppend);
        this.raw.advance();
        this.writing = { hardState: ready.hardState, entries: ready.entries, messagesAfterAppend: [] };
      } else this.writing = ready;
    }
    return sent;
  }

  /** Completes the pending sync. Returns the messages that can now be sent. */
  sync(): Message[] {
    const { writing } = this;
    if (writing === null) return [];
    this.persist(writing);
    this.writing = null;
    if (!this.bugs.has('respond-before-fsync')) this.raw.advance();
    return [...writing.messagesAfterAppend, ...this.work()];
  }

  private persist({ hardState, entries }: Pick<Ready, 'hardState' | 'entries'>): void {
    const [first] = entries;
    const kept =
      first === undefined
        ? this.durable.entries
        : this.durable.entries.filter(({ index }) => index < first.index);
    this.durable = {
      hardState: hardState ?? this.durable.hardState,
      entries: first === undefined ? kept : [...kept, ...entries],
    };
  }

  /** Simulates a power loss and a restart. Unsynced writes are lost. */
  crash(): void {
    this.writing = null;
    [this.storage, this.raw] = this.boot();
  }

  /** Returns the node's current log after `firstIndex`, including unstable entries. */
  log(): readonly Entry[] {
    const { unstable } = this.raw.raft.raftLog;
    const stable = this.storage.entries(firstIndex + 1, this.storage.lastIndex() + 1, Infinity);
    const below = Array.isArray(stable)
      ? (stable as readonly Entry[]).filter(({ index }) => index < unstable.offset)
      : [];
    return [...below, ...unstable.entries];
  }
}

// --- Serializing and cloning node state

/**
 * Serializes any state without field names, so only values of the same shape can be compared. `settings`
 * fields are skipped, because they never change.
 */
export function wholeText(state: unknown): string {
  if (typeof state === 'function') return '';
  if (typeof state !== 'object' || state === null) return String(state);
  if (state instanceof Uint8Array) return `[${state.join()}]`;
  if (Array.isArray(state) || state instanceof Map || state instanceof Set)
    return `[${Array.from(state as Iterable<unknown>, wholeText).join()}]`;
  const fields = state as Record<string, unknown>;
  let text = '{';
  for (const key in fields) if (key !== 'settings') text += `${wholeText(fields[key])},`;
  return `${text}}`;
}

/** A renumbering of the nodes: `names[id]` is the new id. */
export type Renumbering = readonly number[];

/**
 * Serializes a node with its member ids mapped through `names`, so that symmetric states can be recognized.
 * Timers are omitted, because no clock ticks.
 */
export function nodeText(node: ExploredNode, names: Renumbering): string {
  const { raft } = node.raw;
  const name = (id: NodeId): number => names[id] ?? 0;
  const byName = (entries: Iterable<readonly [NodeId, string]>): string =>
    [...entries]
      .map(([id, text]) => `${name(id)}:${text}`)
      .sort(compareStrings)
      .join(' ');
  const { role } = raft;
  let detail = '';
  if (role.kind === 'follower') detail = String(name(role.leader));
  else if (role.kind !== 'leader')
    detail = byName([...role.votes].map(([id, granted]) => [id, String(granted)]));
  else {
    const progress = [...raft.progress].map(([id, each]): [NodeId, string] => {
      const { match, next, sentCommit, state, flowPaused, inflights } = each;
      return [id, `${match} ${next} ${sentCommit} ${state} ${String(flowPaused)} ${inflights.count}`];
    });
    detail = byName(progress);
  }
  const { committed, applied } = raft.raftLog;
  const { writing, durable } = node;
  const pending =
    writing === null
      ? ''
      : `${hardStateText(writing.hardState, name)} ${logText(writing.entries)} ${writing.messagesAfterAppend
          .map((each) => messageText(each, names))
          .sort(compareStrings)
          .join('/')}`;
  return [
    `${name(node.id)} ${raft.term} ${name(raft.vote)} ${role.kind} ${detail} ${committed} ${applied}`,
    logText(node.log()),
    `${hardStateText(durable.hardState, name)} ${logText(durable.entries)}`,
    pending,
  ].join('|');
}

function hardStateText(state: HardState | null, name: (id: NodeId) => number): string {
  return state === null ? '-' : `${state.term} ${name(state.vote)} ${state.commit}`;
}

function logText(entries: readonly Entry[]): string {
  return entries.map(entryText).join();
}

export function entryText({ term, data }: Entry): string {
  return `${term}${data.length === 0 ? '' : `=${fromBytes(data)}`}`;
}

export function messageText(message: Message, names: Renumbering): string {
  const { to, from, type, term, ...rest } = message;
  const parts = Object.entries(rest).map(([key, value]) =>
    key === 'entries' ? logText(value as readonly Entry[]) : `${key}${String(value)}`,
  );
  return `${names[from] ?? 0}>${names[to] ?? 0} ${type} ${term} ${parts.join(' ')}`;
}

/**
 * Deep-copies plain state. Objects keep their prototypes, and shared references stay shared. Immutable values
 * are not copied: functions, byte arrays, frozen objects and objects with a `type` (messages and entries).
 */
export function cloneState<State>(state: State): State {
  return cloned(state, new Map()) as State;
}

function cloned(value: unknown, copies: Map<object, unknown>): unknown {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array || 'type' in value)
    return value;
  if (Object.isFrozen(value)) return value;
  const known = copies.get(value);
  if (known !== undefined) return known;
  if (value instanceof Set) return new Set<unknown>(value);
  if (value instanceof Map) {
    const copy = new Map<unknown, unknown>();
    copies.set(value, copy);
    for (const [key, item] of value) copy.set(key, cloned(item, copies));
    return copy;
  }
  const copy = shallowCopy(value) as Record<string, unknown>;
  copies.set(value, copy);
  for (const key in copy) if (typeof copy[key] === 'object') copy[key] = cloned(copy[key], copies);
  return copy;
}

/**
 * Copies an object one level deep. Plain objects are spread, so that the copy keeps its V8 hidden class and
 * the Raft code stays optimized.
 */
function shallowCopy(value: object): object {
  if (Array.isArray(value)) return [...(value as unknown[])];
  const prototype = Object.getPrototypeOf(value) as object | null;
  return prototype === Object.prototype
    ? { ...value }
    : Object.assign(Object.create(prototype) as object, value);
}
