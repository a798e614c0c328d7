/**
 * v2 watchers, and the event history for watches that start in the past.
 *
 * A watch with a start index first searches the history, which holds the last 1000 events. After 1500 changes
 * those are 501 to 1500:
 *
 *     since 400     error 401: a matching event may have been dropped
 *     since 501     gets the first matching event at or after 501, or waits
 *     since 1501    waits
 *
 * Names that start with `_` are hidden. A change to /a/_b/c reaches a recursive watch on /a/_b, but not one
 * on /a. As in etcd, the history search ignores this rule, so a watch that starts in the past may see hidden
 * nodes.
 */
import { assert } from '../../base/assert.ts';
import type { ByteString } from '../../base/bytes.ts';
import { v2HistoryBytesMax } from '../../limits.ts';
import { eventIndex, V2Code, V2Error, type V2Event } from './event.ts';
import { jsonLength } from './json.ts';
import { cleanPath, isHiddenBelow, pathsDownTo } from './tree.ts';

export interface WatchOptions {
  readonly recursive: boolean;
  readonly stream: boolean;
  /** The watch receives only events at or after this store index. */
  readonly sinceIndex: number;
}

/** Dispatches events to watchers and records them in the history. */
export class WatcherHub {
  readonly history = new EventHistory();
  /** The watchers of each path, oldest first. */
  private readonly watchers = new Map<ByteString, Set<V2Watcher>>();
  private watching = 0;

  /** Number of registered watchers. */
  get count(): number {
    return this.watching;
  }

  /**
   * Creates a watcher. As in etcd, if the history has a matching event, the watcher gets only that event,
   * even in stream mode. The client then watches again from the next index. Throws V2Error 401 if the start
   * index is older than the history.
   */
  watch(key: ByteString, options: WatchOptions, storeIndex: number): V2Watcher {
    const past = this.scan(key, options, storeIndex);
    const watcher = new V2Watcher({ ...options, startIndex: storeIndex }, (removed) => {
      if (past === null) this.forget(key, removed);
    });
    if (past !== null) {
      watcher.push({ ...past, etcdIndex: storeIndex });
      return watcher;
    }
    const known = this.watchers.get(key);
    if (known === undefined) this.watchers.set(key, new Set([watcher]));
    else known.add(watcher);
    this.watching++;
    return watcher;
  }

  private scan(key: ByteString, options: WatchOptions, storeIndex: number): V2Event | null {
    try {
      return this.history.scan(key, options.recursive, options.sinceIndex);
    } catch (error) {
      if (error instanceof V2Error) throw new V2Error(error.code, error.reason, storeIndex);
      throw error;
    }
  }

  /** Puts the event into the history and notifies the watchers of its path and of all directories above. */
  notify(event: V2Event): void {
    this.history.add(event);
    for (const path of pathsDownTo(event.node.key)) this.notifyAt(event, path, false);
  }

  /** Notifies the watchers of one path. `deleted` is true if the event deleted the node at that path. */
  notifyAt(event: V2Event, path: ByteString, deleted: boolean): void {
    const watchers = this.watchers.get(path);
    if (watchers === undefined) return;
    const ownPath = event.node.key === path;
    if (!ownPath && isHiddenBelow(path, event.node.key)) return;
    // Watchers may be removed during this loop, but none are added.
    for (const watcher of watchers) watcher.offer(event, ownPath, deleted);
  }

  private forget(key: ByteString, watcher: V2Watcher): void {
    const watchers = this.watchers.get(key);
    if (watchers?.delete(watcher) !== true) return;
    if (watchers.size === 0) this.watchers.delete(key);
    this.watching--;
  }
}

/** Maximum number of queued events per watcher. As in etcd, a watcher that overflows is removed. */
export const watcherEventsMax = 100;

/** One watch. Its events queue here until `take` fetches them. */
export class V2Watcher {
  readonly recursive: boolean;
  /** If true, receives events until it is removed. Otherwise it ends after one event. */
  readonly stream: boolean;
  readonly sinceIndex: number;
  /** The store's index when the watch began (the v2 API's X-Etcd-Index). */
  readonly startIndex: number;
  /** Called when an event arrives or the watcher closes. It may call `take`, but must not use the store. */
  onReady: (() => void) | null = null;
  private readonly queue: V2Event[] = [];
  private removed = false;
  private readonly onRemove: (watcher: V2Watcher) => void;
  private overflown = false;

  constructor(
    options: Pick<V2Watcher, 'recursive' | 'stream' | 'sinceIndex' | 'startIndex'>,
    onRemove: (watcher: V2Watcher) => void,
  ) {
    this.recursive = options.recursive;
    this.stream = options.stream;
    this.sinceIndex = options.sinceIndex;
    this.startIndex = options.startIndex;
    this.onRemove = onRemove;
  }

  /** The next event; null if there is none (yet). */
  take(): V2Event | null {
    return this.queue.shift() ?? null;
  }

  /** True if no more events will arrive. Queued events can still be taken. */
  get isClosed(): boolean {
    return this.removed;
  }

  /** True if the watcher was removed because its queue overflowed. */
  get isOverflown(): boolean {
    return this.overflown;
  }

  /** Ends the watch. */
  remove(): void {
    if (this.removed) return;
    this.removed = true;
    this.onRemove(this);
    this.onReady?.();
  }

  /**
   * Queues the event if it matches this watcher, and returns whether it matched. If the queue is full, ends
   * the watcher instead. `ownPath` is true if the event is for the watched path itself, and `deleted` if it
   * deleted the watched node.
   */
  offer(event: V2Event, ownPath: boolean, deleted: boolean): boolean {
    const wanted = (this.recursive || ownPath || deleted) && eventIndex(event) >= this.sinceIndex;
    if (!wanted || this.removed) return false;
    if (this.queue.length === watcherEventsMax) {
      this.overflown = true;
      this.remove();
      return true;
    }
    this.push(event);
    return true;
  }

  /** Queues an event, and ends the watcher unless it is a stream. */
  push(event: V2Event): void {
    this.queue.push(event);
    if (this.stream) this.onReady?.();
    else this.remove();
  }
}

/** The number of events kept for watches that start in the past, as in etcd. */
export const historyCapacity = 1000;

/** The ring buffer as stored in a snapshot. */
export interface HistoryState {
  /** One slot per unit of capacity; null if empty. */
  readonly slots: readonly (V2Event | null)[];
  readonly size: number;
  /** Slot of the oldest event. */
  readonly front: number;
  /** The slot in which the next event will be stored. */
  readonly back: number;
  readonly startIndex: number;
  readonly lastIndex: number;
}

/** The most recent events. Their indexes are consecutive, because every index increment adds one event. */
export class EventHistory {
  private slots: (V2Event | null)[];
  private size = 0;
  private front = 0;
  private back = 0;
  /** The index of the oldest event. */
  startIndex = 0;
  private lastIndex = 0;
  private bytes = 0;

  constructor(capacity = historyCapacity) {
    this.slots = new Array<V2Event | null>(capacity).fill(null);
  }

  add(event: V2Event): void {
    const capacity = this.slots.length;
    this.bytes += eventBytes(event);
    while (this.size === capacity || (this.size > 0 && this.bytes > v2HistoryBytesMax)) {
      this.bytes -= eventBytes(this.slots[this.front] ?? null);
      this.slots[this.front] = null;
      this.front = (this.front + 1) % capacity;
      this.size--;
    }
    this.slots[this.back] = event;
    this.back = (this.back + 1) % capacity;
    this.size++;
    this.lastIndex = eventIndex(event);
    const oldest = this.slots[this.front];
    assert(oldest !== null && oldest !== undefined, 'the history must contain its oldest event');
    this.startIndex = eventIndex(oldest);
  }

  /**
   * Returns the first event at or after `index` that matches the key, or null if there is none yet. Throws
   * V2Error 401 if `index` is older than the history. As in etcd, this matches hidden nodes too, unlike a
   * live watch.
   */
  scan(key: ByteString, recursive: boolean, index: number): V2Event | null {
    if (index < this.startIndex) {
      const reason = `the requested history has been cleared [${this.startIndex}/${index}]` as ByteString;
      throw new V2Error(V2Code.eventIndexCleared, reason, 0);
    }
    if (index > this.lastIndex) return null;
    const capacity = this.slots.length;
    for (let passed = index - this.startIndex; passed < this.size; passed++) {
      const event = this.slots[(this.front + passed) % capacity];
      if (event !== null && event !== undefined && concerns(event, key, recursive)) return event;
    }
    return null;
  }

  state(): HistoryState {
    const { size, front, back, startIndex, lastIndex } = this;
    return { slots: [...this.slots], size, front, back, startIndex, lastIndex };
  }

  restore(state: HistoryState): void {
    this.slots = [...state.slots];
    this.size = state.size;
    this.front = state.front;
    this.back = state.back;
    this.startIndex = state.startIndex;
    this.lastIndex = state.lastIndex;
    this.bytes = state.slots.reduce((sum, event) => sum + eventBytes(event), 0);
  }
}

/** Size of the event's keys and values in a snapshot. */
function eventBytes(event: V2Event | null): number {
  const texts = [event?.node.key, event?.node.value, event?.prevNode?.key, event?.prevNode?.value];
  return texts.reduce((sum, text) => sum + (text ? jsonLength(text) : 0), 0);
}

function concerns(event: V2Event, key: ByteString, recursive: boolean): boolean {
  if (event.refresh) return false;
  const { node, prevNode, action } = event;
  if (node.key === key) return true;
  if (recursive && node.key.startsWith(cleanPath(key) === '/' ? '/' : `${cleanPath(key)}/`)) return true;
  // The watched key was deleted with its directory. etcd compares string prefixes, so deleting `/a` also
  // matches `/ab`.
  return (
    (action === 'delete' || action === 'expire') && prevNode?.dir === true && key.startsWith(prevNode.key)
  );
}
