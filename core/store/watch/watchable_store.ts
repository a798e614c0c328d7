/**
 * Which watcher gets which events, and when (etcd: watchableStore).
 *
 * A watcher is in one of three states. `synced`: it has seen everything and gets changes as they happen. `unsynced`: it reads old revisions
 * from the store, in rounds that serve many watchers with one pass. `victim`: the store keeps events that its client's channel had no room
 * for. With the store at 100, a client asks for a from 40 on; a is changed all the time:
 *
 *     create          unsynced, needs 40 next
 *     next round      gets the events of 40 to 100, needs 101 next: synced
 *     a put at 101    gets it at once, needs 102
 *     a put at 102    its channel is full: a victim that keeps this event, and needs 103 after it
 *     103 and 104     pass it by
 *     room again      gets 102; it needs 103 and the store is at 104: unsynced once more
 *     next round      gets 103 and 104: synced
 *
 * What must never break: all events below a watcher's `minRevision` were sent, wait in its stream's channel, or are kept for it as a
 * victim. So none is lost and none comes twice.
 */
import { assert, fail } from '../../base/assert.ts';
import type { ByteString } from '../../base/bytes.ts';
import { type BugSwitches, noBugs } from '../../bugs.ts';
import type { Random } from '../../ports.ts';
import type { RevisionRecord } from '../mvcc/revision.ts';
import type { Event } from './messages.ts';
import {
  type Watcher,
  type WatchHost,
  type WatchLimits,
  watchLimits,
  type WatchSource,
  WatchStream,
} from './watch_stream.ts';

/**
 * The host calls `onWrite` at the end of every write transaction, `syncUnsynced` every `watchSyncIntervalMs`, `syncVictims` every
 * `watchVictimIntervalMs` while there are any, and `tickProgress` now and then. It sends what the streams of `takeReadyStreams` have, as
 * fast as each client takes it.
 */
export class WatchableStore implements WatchHost {
  readonly source: WatchSource;
  readonly limits: WatchLimits;
  readonly bugs: BugSwitches;
  private readonly synced = new WatcherGroup();
  private readonly unsynced = new WatcherGroup();
  private readonly victims = new Map<Watcher, EventBatch>();
  private readonly streams = new Set<WatchStream>();
  private ready = new Set<WatchStream>();
  /** Synced watchers have seen everything up to here. */
  private seenRevision: number;

  constructor(source: WatchSource, limits: Partial<WatchLimits> = {}, bugs: BugSwitches = noBugs) {
    this.source = source;
    this.bugs = bugs;
    this.limits = { ...watchLimits, ...limits };
    this.seenRevision = source.currentRevision;
  }

  // --- streams

  /** A client has opened a stream. The random numbers spread the streams' progress reports. */
  openStream(nowNs: number, random: Random): WatchStream {
    const stream = new WatchStream(this, nowNs, random);
    this.streams.add(stream);
    return stream;
  }

  /** For metrics: how full they are. */
  get openStreams(): Iterable<WatchStream> {
    return this.streams;
  }

  closed(stream: WatchStream): void {
    this.streams.delete(stream);
    this.ready.delete(stream);
  }

  becameReady(stream: WatchStream): void {
    this.ready.add(stream);
  }

  /** Streams that got something to send since the last call and had nothing before, in that order. */
  takeReadyStreams(): WatchStream[] {
    const ready = [...this.ready];
    this.ready = new Set();
    return ready;
  }

  /** Reports the revision to watchers that asked for it and were silent for a whole interval. */
  tickProgress(nowNs: number): void {
    for (const stream of this.streams) stream.tickProgress(nowNs);
  }

  // --- watchers

  add(watcher: Watcher): void {
    const { currentRevision } = this.source;
    const { startRevision } = watcher;
    if (startRevision === 0 || startRevision > currentRevision) {
      watcher.minRevision = Math.max(currentRevision + 1, startRevision);
      this.enter('synced', watcher);
    } else {
      if (this.bugs.has('watch-starts-late')) watcher.minRevision = startRevision + 1;
      this.enter('unsynced', watcher);
    }
  }

  remove(watcher: Watcher): void {
    if (watcher.state === 'synced') this.synced.delete(watcher);
    else if (watcher.state === 'unsynced') this.unsynced.delete(watcher);
    else this.victims.delete(watcher);
    watcher.state = 'gone';
  }

  private enter(state: 'synced' | 'unsynced', watcher: Watcher): void {
    assert(
      state !== 'synced' || watcher.minRevision > this.source.currentRevision,
      'who is synced has seen everything',
    );
    watcher.state = state;
    (state === 'synced' ? this.synced : this.unsynced).add(watcher);
  }

  /** Keeps events for which the stream had no room. */
  private keep(watcher: Watcher, batch: EventBatch): void {
    this.remove(watcher);
    watcher.state = 'victim';
    this.victims.set(watcher, batch);
  }

  /** A synced watcher needs nothing up to the revision any more; one that waits for a later revision goes on waiting. */
  private sawEverything(watcher: Watcher, revision: number): void {
    if (watcher.state === 'synced' && this.bugs.has('watch-back-in-time')) return;
    const waitsFor = this.bugs.has('watch-future-rewound') ? 0 : watcher.minRevision;
    watcher.minRevision = Math.max(waitsFor, revision + 1);
  }

  get syncedCount(): number {
    return this.synced.size;
  }

  get unsyncedCount(): number {
    return this.unsynced.size;
  }

  get victimCount(): number {
    return this.victims.size;
  }

  /** For showing the store: the synced, then the unsynced, then the victims, each in the order in which they came to be so. */
  *watchers(): IterableIterator<Watcher> {
    yield* this.synced.watchers();
    yield* this.unsynced.watchers();
    yield* this.victims.keys();
  }

  /** For audits: why a watcher might not be found by its keys; null if all would. */
  disorder(): string | null {
    return this.synced.isInOrder && this.unsynced.isInOrder
      ? null
      : 'the ranges of watchers are out of order';
  }

  // --- what the store does

  /** A write transaction made a new revision. Comes before anything else can happen to the store. */
  onWrite(revision: number, changes: readonly RevisionRecord[]): void {
    if (revision <= this.seenRevision) fail(`revision ${revision} comes after ${this.seenRevision}`);
    this.seenRevision = revision;
    visitBatches(this.synced, revision, changes, (watcher, batch) => {
      if (!watcher.output.offerEvents(watcher, batch.events, revision)) this.keep(watcher, batch);
      // For a victim, too: its batch is on its way, and must not be read from history once more.
      this.sawEverything(watcher, revision);
    });
  }

  /**
   * The store was replaced by a snapshot. What happened in between reached no watcher, so all have to read it from history;
   * what they had seen before, they do not need any more, whatever the snapshot has compacted.
   */
  onRestore(): void {
    for (const watcher of this.synced.watchers()) {
      this.sawEverything(watcher, this.seenRevision);
      this.synced.delete(watcher);
      this.enter('unsynced', watcher);
    }
    this.seenRevision = this.source.currentRevision;
  }

  // --- catching up

  /** Brings a round of unsynced watchers up to date, or one batch further. */
  syncUnsynced(): void {
    if (this.unsynced.size === 0) return;
    const { currentRevision } = this.source;
    const chosen = this.choose();
    const batches = this.collect(chosen, currentRevision);
    for (const watcher of chosen.watchers()) {
      const batch = batches.get(watcher);
      const moreRevision = batch?.moreRevision ?? 0;
      if (moreRevision === 0) this.sawEverything(watcher, currentRevision);
      else watcher.minRevision = moreRevision;
      const { output } = watcher;
      if (batch !== undefined && !output.offerEvents(watcher, batch.events, currentRevision)) {
        this.keep(watcher, batch);
      } else if (moreRevision === 0) {
        this.unsynced.delete(watcher);
        this.enter('synced', watcher);
      }
    }
  }

  /**
   * Takes the next watchers in turn and cancels those that need compacted revisions. One of them whose channel is full stays
   * as it is, and gets its cancellation in a later round (etcd issue 17529).
   */
  private choose(): WatcherGroup {
    const chosen = new WatcherGroup();
    const { compactRevision } = this.source;
    const next: Watcher[] = [];
    for (const watcher of this.unsynced.watchers()) {
      if (next.length === this.limits.watchersPerSync) break;
      next.push(watcher);
    }
    for (const watcher of next) {
      this.unsynced.moveToEnd(watcher);
      if (watcher.minRevision >= compactRevision) chosen.add(watcher);
      else if (watcher.output.offerCompacted(watcher, compactRevision)) this.remove(watcher);
      else if (this.bugs.has('watch-skips-starved')) {
        watcher.minRevision = this.source.currentRevision + 1;
        chosen.add(watcher);
      }
    }
    return chosen;
  }

  private collect(chosen: WatcherGroup, currentRevision: number): ReadonlyMap<Watcher, EventBatch> {
    let low = currentRevision + 1;
    for (const watcher of chosen.watchers()) low = Math.min(low, watcher.minRevision);
    const collector = new BatchCollector(chosen, this.limits.batchRevisionsMax);
    // Below 1 only with a planted bug. As bytes a negative revision comes after all others, so the round finds nothing (etcd #20709).
    if (low > 0 && low <= currentRevision) {
      this.source.visitChanges(low, currentRevision + 1, (record) => collector.add(record));
    }
    return collector.batches;
  }

  /** Tries again to hand over what victims' streams had no room for, oldest first. */
  syncVictims(): void {
    if (this.victims.size === 0) return;
    const { currentRevision } = this.source;
    for (const [watcher, batch] of this.victims) {
      if (!watcher.output.offerEvents(watcher, batch.events, watcher.minRevision - 1)) continue;
      this.victims.delete(watcher);
      // Changes went by while it was a victim.
      this.enter(watcher.minRevision <= currentRevision ? 'unsynced' : 'synced', watcher);
    }
  }

  // --- progress

  /**
   * The revision up to which all of the watchers have been given everything, or null if one lags or starts later. The answer
   * must go through the channel, after the events.
   */
  progressRevision(watchers: Iterable<Watcher>): number | null {
    const { currentRevision } = this.source;
    if (this.bugs.has('watch-progress-overtakes')) return currentRevision;
    for (const watcher of watchers) {
      if (watcher.state !== 'synced' || currentRevision < watcher.startRevision) return null;
    }
    return currentRevision;
  }
}

/** Events for one watcher, in order, with all of a revision or none of it. */
interface EventBatch {
  readonly events: readonly Event[];
  /** The batch was full before this revision: go on from here. 0: it holds everything. */
  readonly moreRevision: number;
}

interface GrowingBatch extends EventBatch {
  readonly events: Event[];
  moreRevision: number;
  revisions: number;
}

/** Gives each watcher its batch of what happens now. The changes share one revision. The visitor may change the group. */
function visitBatches(
  group: WatcherGroup,
  revision: number,
  changes: readonly RevisionRecord[],
  visitor: (watcher: Watcher, batch: EventBatch) => void,
): void {
  const [lone] = changes;
  // The most frequent case: all its watchers share one batch.
  if (lone !== undefined && changes.length === 1) {
    const batch = { events: [eventOf(lone)], moreRevision: 0 };
    const watchers: Watcher[] = [];
    group.visit(lone.kv.key, (watcher) => {
      if (revision >= watcher.minRevision) watchers.push(watcher);
    });
    for (const watcher of watchers) visitor(watcher, batch);
    return;
  }
  const eventsOf = new Map<Watcher, Event[]>();
  for (const change of changes) {
    const event = eventOf(change);
    group.visit(change.kv.key, (watcher) => {
      if (revision < watcher.minRevision) return;
      const events = eventsOf.get(watcher);
      if (events === undefined) eventsOf.set(watcher, [event]);
      else events.push(event);
    });
  }
  for (const [watcher, events] of eventsOf) visitor(watcher, { events, moreRevision: 0 });
}

/** Collects batches out of history; feed it records in order. */
class BatchCollector {
  readonly batches = new Map<Watcher, EventBatch>();
  private readonly group: WatcherGroup;
  private readonly revisionsMax: number;
  private full = 0;

  constructor(group: WatcherGroup, revisionsMax: number) {
    this.group = group;
    this.revisionsMax = revisionsMax;
  }

  /** Returns false if no watcher of the group can take more. */
  add(record: RevisionRecord): boolean {
    const { main } = record.revision;
    let event: Event | null = null;
    this.group.visit(record.kv.key, (watcher) => {
      if (main < watcher.minRevision) return;
      const batch = (this.batches.get(watcher) ?? this.start(watcher)) as GrowingBatch;
      if (batch.moreRevision !== 0) return;
      const last = batch.events[batch.events.length - 1];
      if (last?.kv.mod_revision !== main) {
        if (batch.revisions === this.revisionsMax) {
          batch.moreRevision = main;
          this.full++;
          return;
        }
        batch.revisions++;
      }
      event ??= eventOf(record);
      batch.events.push(event);
    });
    return this.full < this.group.size;
  }

  private start(watcher: Watcher): GrowingBatch {
    const batch: GrowingBatch = { events: [], moreRevision: 0, revisions: 0 };
    this.batches.set(watcher, batch);
    return batch;
  }
}

function eventOf(record: RevisionRecord): Event {
  if (!record.tombstone) return { type: 'PUT', kv: record.kv };
  // Only the key is stored of a delete; watchers get its revision as well.
  return { type: 'DELETE', kv: { ...record.kv, mod_revision: record.revision.main } };
}

// --- finding the watchers of a key

/**
 * Watchers that can be found by a key they watch. Every order here is that of adding, or of the ranges.
 *
 * Most watchers watch one key; they are found by its name. Those of a range are in a tree of ranges, ordered by where they begin. Each node
 * knows the highest end below it, so that whole branches are passed over. With watchers of [a, c), [b, z) and [m, p), a change of q visits
 * [b, z) alone: nothing around [m, p) reaches as far as q.
 */
class WatcherGroup {
  private readonly all = new Set<Watcher>();
  private readonly byKey = new Map<ByteString, Set<Watcher>>();
  private readonly byRange = new RangeTree<Set<Watcher>>();

  get size(): number {
    return this.all.size;
  }

  get isInOrder(): boolean {
    return this.byRange.isInOrder;
  }

  /** In the order in which they were added. */
  watchers(): IterableIterator<Watcher> {
    return this.all.values();
  }

  add(watcher: Watcher): void {
    this.all.add(watcher);
    const { range } = watcher;
    const same = range.kind === 'point' ? this.byKey.get(range.key) : this.byRange.get(range.low, range.high);
    if (same !== undefined) same.add(watcher);
    else if (range.kind === 'point') this.byKey.set(range.key, new Set([watcher]));
    else this.byRange.add(range.low, range.high, new Set([watcher]));
  }

  delete(watcher: Watcher): void {
    if (!this.all.delete(watcher)) return;
    const { range } = watcher;
    if (range.kind === 'point') {
      const same = this.byKey.get(range.key);
      same?.delete(watcher);
      if (same?.size === 0) this.byKey.delete(range.key);
      return;
    }
    const same = this.byRange.get(range.low, range.high);
    same?.delete(watcher);
    if (same?.size === 0) this.byRange.delete(range.low, range.high);
  }

  /** Makes the watcher the last in order. */
  moveToEnd(watcher: Watcher): void {
    if (this.all.delete(watcher)) this.all.add(watcher);
  }

  /** Visits all watchers of a key. The visitor must not change the group. */
  visit(key: ByteString, visitor: (watcher: Watcher) => void): void {
    const same = this.byKey.get(key);
    if (same !== undefined) for (const watcher of same) visitor(watcher);
    this.byRange.visit(key, (watchers) => {
      for (const watcher of watchers) visitor(watcher);
    });
  }
}

/** Null: no end. */
type End = ByteString | null;

interface Node<Value> {
  readonly low: ByteString;
  readonly high: End;
  readonly value: Value;
  readonly priority: number;
  left: Node<Value> | null;
  right: Node<Value> | null;
  /** The highest end in this subtree: nothing in it covers a key from there on. */
  maxHigh: End;
}

type Subtree<Value> = Node<Value> | null;

/**
 * Values by key range [low, high), found by a key that the range covers: a treap, ordered by (low, high), whose nodes know the
 * highest end below them. Priorities are hashes of a serial number, so the shape, like everything here, is the same in every
 * run. Finding takes O(log n) for each range found.
 */
export class RangeTree<Value> {
  private root: Subtree<Value> = null;
  private serial = 0;

  /** Whether no node has an end above what those over it know. */
  get isInOrder(): boolean {
    const isBelow = (node: Subtree<Value>, bound: End): boolean =>
      node === null ||
      (later(bound, node.maxHigh) === bound &&
        later(node.high, node.maxHigh) === node.maxHigh &&
        isBelow(node.left, node.maxHigh) &&
        isBelow(node.right, node.maxHigh));
    return isBelow(this.root, null);
  }

  get(low: ByteString, high: End): Value | undefined {
    let node = this.root;
    while (node !== null) {
      const side = compareRanges(low, high, node);
      if (side === 0) return node.value;
      node = side < 0 ? node.left : node.right;
    }
    return undefined;
  }

  /** Adds a range that is not there yet. */
  add(low: ByteString, high: End, value: Value): void {
    const priority = hash(this.serial++);
    this.root = insert(this.root, { low, high, value, priority, left: null, right: null, maxHigh: high });
  }

  delete(low: ByteString, high: End): void {
    this.root = remove(this.root, low, high);
  }

  /** Visits the values of all ranges that cover the key, in the order of the ranges. The visitor must not change the tree. */
  visit(key: ByteString, visitor: (value: Value) => void): void {
    visitCovering(this.root, key, visitor);
  }
}

function visitCovering<Value>(node: Subtree<Value>, key: ByteString, visitor: (value: Value) => void): void {
  if (node === null || (node.maxHigh !== null && node.maxHigh <= key)) return;
  visitCovering(node.left, key, visitor);
  if (node.low > key) return;
  if (node.high === null || key < node.high) visitor(node.value);
  visitCovering(node.right, key, visitor);
}

function insert<Value>(node: Subtree<Value>, fresh: Node<Value>): Node<Value> {
  if (node === null) return fresh;
  if (fresh.priority > node.priority) {
    [fresh.left, fresh.right] = split(node, fresh);
    return updated(fresh);
  }
  if (compareRanges(fresh.low, fresh.high, node) < 0) node.left = insert(node.left, fresh);
  else node.right = insert(node.right, fresh);
  return updated(node);
}

/** What is before the new range, and what is after it. */
function split<Value>(node: Subtree<Value>, at: Node<Value>): [Subtree<Value>, Subtree<Value>] {
  if (node === null) return [null, null];
  if (compareRanges(at.low, at.high, node) < 0) {
    const [before, after] = split(node.left, at);
    node.left = after;
    return [before, updated(node)];
  }
  const [before, after] = split(node.right, at);
  node.right = before;
  return [updated(node), after];
}

function remove<Value>(node: Subtree<Value>, low: ByteString, high: End): Subtree<Value> {
  if (node === null) return null;
  const side = compareRanges(low, high, node);
  if (side === 0) return merge(node.left, node.right);
  if (side < 0) node.left = remove(node.left, low, high);
  else node.right = remove(node.right, low, high);
  return updated(node);
}

function merge<Value>(before: Subtree<Value>, after: Subtree<Value>): Subtree<Value> {
  if (before === null) return after;
  if (after === null) return before;
  if (before.priority > after.priority) {
    before.right = merge(before.right, after);
    return updated(before);
  }
  after.left = merge(before, after.left);
  return updated(after);
}

function updated<Value>(node: Node<Value>): Node<Value> {
  let max = node.high;
  if (node.left !== null) max = later(max, node.left.maxHigh);
  if (node.right !== null) max = later(max, node.right.maxHigh);
  node.maxHigh = max;
  return node;
}

function later(a: End, b: End): End {
  if (a === null || b === null) return null;
  return a > b ? a : b;
}

function compareRanges(low: ByteString, high: End, node: Node<unknown>): number {
  if (low !== node.low) return low < node.low ? -1 : 1;
  if (high === node.high) return 0;
  if (high === null) return 1;
  return node.high === null || high < node.high ? -1 : 1;
}

// Spreads consecutive numbers over 32 bits (the finishing step of MurmurHash3).
function hash(serial: number): number {
  let mixed = serial + 1;
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}
