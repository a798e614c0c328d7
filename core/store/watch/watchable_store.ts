/**
 * Delivers events to watchers (etcd: watchableStore). Each client's stream has a bounded queue of responses,
 * called its channel. A watcher is in one of three states, named as in etcd:
 *
 * - `synced`: it is up to date and gets changes as they happen.
 * - `unsynced`: it lags behind. A periodic catch-up round reads the missed revisions from the store, with one
 *   scan for many watchers.
 * - `victim`: its stream's channel was full, so this store holds its events until there is room.
 *
 * Example: the store is at revision 100, and a client watches a frequently changing key from revision 40.
 *
 *     create          unsynced, needs 40 next
 *     next round      gets the events of 40 to 100, needs 101 next: synced
 *     put at 101      gets it immediately, needs 102
 *     put at 102      the channel is full: victim holding this event, needs 103 next
 *     103 and 104     not delivered
 *     channel drains  gets 102; needs 103 but the store is at 104: unsynced again
 *     next round      gets 103 and 104: synced
 *
 * Invariant: every event below a watcher's `minRevision` was sent, is in its stream's channel, or is held
 * here for a victim. So no event is lost or duplicated.
 */
import { assert, fail } from '../../base/assert.ts';
import type { ByteString } from '../../base/bytes.ts';
import { type BugSwitches, noBugs } from '../../bugs.ts';
import type { Random } from '../../ports.ts';
import type { RevisionRecord } from '../mvcc/revision.ts';
import type { WatchEvent } from './messages.ts';
import {
  type Watcher,
  type WatchHost,
  type WatchLimits,
  watchLimits,
  type WatchSource,
  WatchStream,
} from './watch_stream.ts';

/**
 * Tracks all watchers of a member and delivers the key-value store's changes to their streams. It has no
 * timers of its own, so the member that owns it must:
 *
 * - call `onWrite` at the end of every write transaction;
 * - call `syncUnsynced` every `watchSyncIntervalMs` while any watcher lags behind the store;
 * - call `syncVictims` every `watchVictimIntervalMs` while any watcher waits for room in its stream;
 * - call `tickProgress` periodically;
 * - send the responses of the streams from `takeReadyStreams` as fast as each client accepts them.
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
  /** The latest revision that was delivered to the up-to-date (synced) watchers. */
  private seenRevision: number;

  constructor(source: WatchSource, limits: Partial<WatchLimits> = {}, bugs: BugSwitches = noBugs) {
    this.source = source;
    this.bugs = bugs;
    this.limits = { ...watchLimits, ...limits };
    this.seenRevision = source.currentRevision;
  }

  // --- Opening and polling clients' watch streams

  /** Opens a stream for a client. `random` jitters its progress notifications. */
  openStream(nowNs: number, random: Random): WatchStream {
    const stream = new WatchStream(this, nowNs, random);
    this.streams.add(stream);
    return stream;
  }

  /** The open streams, for metrics. */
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

  /** The streams whose queue became non-empty since the last call, in that order. */
  takeReadyStreams(): WatchStream[] {
    const ready = [...this.ready];
    this.ready = new Set();
    return ready;
  }

  /** Sends progress notifications to `progress_notify` watchers that had no events for a whole interval. */
  tickProgress(nowNs: number): void {
    for (const stream of this.streams) stream.tickProgress(nowNs);
  }

  // --- Adding watchers and changing their state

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
      'a synced watcher must be past the current revision',
    );
    watcher.state = state;
    (state === 'synced' ? this.synced : this.unsynced).add(watcher);
  }

  /**
   * Holds the events that the watcher's stream had no room for, and puts the watcher in the `victim` state
   * until `syncVictims` delivers them.
   */
  private keep(watcher: Watcher, batch: EventBatch): void {
    this.remove(watcher);
    watcher.state = 'victim';
    this.victims.set(watcher, batch);
  }

  /** Advances `minRevision` past `revision`. A watcher that starts at a later revision is not moved back. */
  private advancePast(watcher: Watcher, revision: number): void {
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

  /** For inspection: the synced, then the unsynced, then the victim watchers. */
  *watchers(): IterableIterator<Watcher> {
    yield* this.synced.watchers();
    yield* this.unsynced.watchers();
    yield* this.victims.keys();
  }

  /**
   * For invariant checkers: describes an inconsistency in the interval trees that index the watchers, or
   * returns null.
   */
  findInconsistency(): string | null {
    return this.synced.isInOrder && this.unsynced.isInOrder ? null : 'a watcher range tree is inconsistent';
  }

  // --- callbacks from the key-value store

  /** Notifies synced watchers of a new revision. Must be called before the store changes again. */
  onWrite(revision: number, changes: readonly RevisionRecord[]): void {
    if (revision <= this.seenRevision) fail(`revision ${revision} comes after ${this.seenRevision}`);
    this.seenRevision = revision;
    visitBatches(this.synced, revision, changes, (watcher, batch) => {
      if (!watcher.output.offerEvents(watcher, batch.events, revision)) this.keep(watcher, batch);
      // Advance the watcher even if its stream was full. Its events are then held in `victims`, and must not
      // be read from history again.
      this.advancePast(watcher, revision);
    });
  }

  /**
   * Handles the replacement of the key-value store by a snapshot. All up-to-date watchers become unsynced, so
   * that they read the skipped revisions from history. Each watcher's `minRevision` first moves past the
   * revisions from before the snapshot. Otherwise it would be canceled if those revisions have been
   * compacted.
   */
  onRestore(): void {
    for (const watcher of this.synced.watchers()) {
      this.advancePast(watcher, this.seenRevision);
      this.synced.delete(watcher);
      this.enter('unsynced', watcher);
    }
    this.seenRevision = this.source.currentRevision;
  }

  // --- Catching up watchers that lag behind

  /**
   * Runs one catch-up round for watchers that lag behind the store. Each watcher in the round gets at most
   * `batchRevisionsMax` revisions of events. It becomes synced if that was all and its stream had room.
   */
  syncUnsynced(): void {
    if (this.unsynced.size === 0) return;
    const { currentRevision } = this.source;
    const chosen = this.choose();
    const batches = this.collect(chosen, currentRevision);
    for (const watcher of chosen.watchers()) {
      const batch = batches.get(watcher);
      const moreRevision = batch?.moreRevision ?? 0;
      if (moreRevision === 0) this.advancePast(watcher, currentRevision);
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
   * Picks the lagging watchers for the next catch-up round, round-robin, and cancels those that need
   * compacted revisions. If such a watcher's stream is full, it stays unsynced and is canceled in a later
   * round (etcd issue 17529).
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
    // `low` is below 1 only with an injected bug. An encoded negative revision sorts last, so the scan finds
    // nothing (etcd #20709).
    if (low > 0 && low <= currentRevision) {
      this.source.visitChanges(low, currentRevision + 1, (record) => collector.add(record));
    }
    return collector.batches;
  }

  /** Retries delivering the events held for watchers whose stream was full (victims), oldest first. */
  syncVictims(): void {
    if (this.victims.size === 0) return;
    const { currentRevision } = this.source;
    for (const [watcher, batch] of this.victims) {
      if (!watcher.output.offerEvents(watcher, batch.events, watcher.minRevision - 1)) continue;
      this.victims.delete(watcher);
      // The watcher received no new changes while its stream was full, so it may have to catch up.
      this.enter(watcher.minRevision <= currentRevision ? 'unsynced' : 'synced', watcher);
    }
  }

  // --- Progress notifications

  /**
   * Returns the revision for a progress notification. That is the store's current revision, provided that all
   * these watchers are up to date. Returns null if any of them lags or starts in the future. The caller must
   * queue the notification after the pending events, so that it cannot overtake them.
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

/** Events for one watcher, in order. A batch never splits a revision. */
interface EventBatch {
  readonly events: readonly WatchEvent[];
  /** If the batch reached its limit of revisions, the first revision that it leaves out. Otherwise 0. */
  readonly moreRevision: number;
}

interface GrowingBatch extends EventBatch {
  readonly events: WatchEvent[];
  moreRevision: number;
  revisions: number;
}

/** Calls `visitor` with each watcher's events for one new revision. The visitor may change the group. */
function visitBatches(
  group: WatcherGroup,
  revision: number,
  changes: readonly RevisionRecord[],
  visitor: (watcher: Watcher, batch: EventBatch) => void,
): void {
  const [lone] = changes;
  // Fast path for a single change: all its watchers share one batch.
  if (lone !== undefined && changes.length === 1) {
    const batch = { events: [eventOf(lone)], moreRevision: 0 };
    const watchers: Watcher[] = [];
    group.visit(lone.kv.key, (watcher) => {
      if (revision >= watcher.minRevision) watchers.push(watcher);
    });
    for (const watcher of watchers) visitor(watcher, batch);
    return;
  }
  const eventsOf = new Map<Watcher, WatchEvent[]>();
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

/** Builds per-watcher batches from history. Records must be added in revision order. */
class BatchCollector {
  readonly batches = new Map<Watcher, EventBatch>();
  private readonly group: WatcherGroup;
  private readonly revisionsMax: number;
  private full = 0;

  constructor(group: WatcherGroup, revisionsMax: number) {
    this.group = group;
    this.revisionsMax = revisionsMax;
  }

  /**
   * Adds a change to the batch of each watcher that it matches. Returns false once every watcher's batch is
   * full.
   */
  add(record: RevisionRecord): boolean {
    const { main } = record.revision;
    let event: WatchEvent | null = null;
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

function eventOf(record: RevisionRecord): WatchEvent {
  if (!record.tombstone) return { type: 'PUT', kv: record.kv };
  // A tombstone stores only the key. Watchers also get the delete's revision.
  return { type: 'DELETE', kv: { ...record.kv, mod_revision: record.revision.main } };
}

// --- finding the watchers of a key

/**
 * A set of watchers, indexed by the keys that they watch. Iteration order is deterministic.
 *
 * Single-key watchers are in a hash map. Range watchers are in an interval tree ordered by range start. Each
 * node stores the highest end in its subtree, so a lookup can skip whole subtrees. With watchers on [a, c),
 * [b, z) and [m, p), a change to q visits only [b, z).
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

  /** Moves the watcher to the end of the iteration order. */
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

/** The end of a range; null is unbounded. */
type End = ByteString | null;

interface Node<Value> {
  readonly low: ByteString;
  readonly high: End;
  readonly value: Value;
  readonly priority: number;
  left: Node<Value> | null;
  right: Node<Value> | null;
  /** The highest end in this subtree. No range in it covers a key >= `maxHigh`. */
  maxHigh: End;
}

type Subtree<Value> = Node<Value> | null;

/**
 * An interval tree that maps key ranges [low, high) to values. It is a treap ordered by (low, high), and each
 * node stores the highest end in its subtree. Priorities are hashes of a serial number, so the shape is
 * deterministic. A lookup takes O(log n) per matching range.
 */
export class RangeTree<Value> {
  private root: Subtree<Value> = null;
  private serial = 0;

  /** Whether every node's `maxHigh` bounds all ends in its subtree. */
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

  /**
   * Visits the values of all ranges that cover the key, in the order of the ranges. The visitor must not
   * change the tree.
   */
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

/** Splits a subtree into the nodes before and after `at`. */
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
