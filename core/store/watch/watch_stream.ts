/**
 * One client's watch stream. It handles requests and queues responses until the connection takes them.
 *
 * All responses go through one FIFO queue, so a watcher's events follow its `created`, and a progress
 * notification follows the events that it covers. Two counters bound the queue:
 *
 * - The channel holds events and progress for all watchers of the stream. When it is full, the store holds
 *   the events (see watchable_store.ts).
 * - The control buffer holds responses to create and cancel requests. When it is full, the next request
 *   waits.
 */
import { assert } from '../../base/assert.ts';
import { type ByteString, emptyByteString, fromText } from '../../base/bytes.ts';
import { ProtobufWriter, varintSize } from '../../base/protobuf.ts';
import type { BugSwitches } from '../../bugs.ts';
import {
  nsPerMs,
  watchBatchRevisionsMax,
  watchChannelSlots,
  watchControlSlots,
  watchersPerSync,
  watchProgressIntervalMs,
  watchResponseBytesMax,
} from '../../limits.ts';
import type { Random } from '../../ports.ts';
import {
  encodeKeyValue,
  type KeyRange,
  keyRange,
  type KeyValue,
  type RevisionRecord,
} from '../mvcc/revision.ts';
import { type WatchEvent, noWatchId, type WatchCreateRequest, type WatchResponse } from './messages.ts';

export class WatchStream implements WatcherOutput {
  private readonly host: WatchHost;
  private readonly watchers = new Map<number, Watcher>();
  /**
   * Ids of watchers canceled by compaction. As in etcd, they stay reserved until the client cancels them too.
   */
  private readonly ended = new Set<number>();
  private queue: QueuedResponse[] = [];
  private channelUsed = 0;
  private controlUsed = 0;
  /** Remaining fragments of a split response. */
  private fragments: WatchResponse[] = [];
  private nextId = 0;
  private isClosed = false;
  private readonly progressIntervalNs: number;
  private nextProgressNs: number;
  /**
   * The watchers whose periodic progress notification waits for a slot in the channel, oldest first. If it
   * were dropped instead, the same watchers would miss theirs in every interval.
   */
  private readonly progressDue = new Set<Watcher>();

  constructor(host: WatchHost, nowNs: number, random: Random) {
    this.host = host;
    // Add up to 10% jitter, so that streams opened together do not report progress together.
    const { progressIntervalMs } = host.limits;
    const jitterMs = random.below(Math.max(1, Math.floor(progressIntervalMs / 10)));
    this.progressIntervalNs = (progressIntervalMs + jitterMs) * nsPerMs;
    this.nextProgressNs = nowNs + this.progressIntervalNs;
  }

  /** For inspection: the watchers that have not been canceled. */
  get openWatchers(): Iterable<Watcher> {
    return this.watchers.values();
  }

  // --- Handling the client's create, cancel and progress requests

  /**
   * Whether the stream can handle another request. False while its buffer of create and cancel responses is
   * full.
   */
  get acceptsRequests(): boolean {
    return this.controlUsed < this.host.limits.controlSlots;
  }

  /** The number of queued event and progress responses (the stream's channel). */
  get queuedResponses(): number {
    return this.channelUsed;
  }

  /** The number of queued responses to create and cancel requests (the stream's control buffer). */
  get queuedControls(): number {
    return this.controlUsed;
  }

  /**
   * Creates a watcher and returns its id, or null if the request is invalid. Queues a response either way.
   * The caller must check permissions first, and call `refuse` instead if they are missing.
   */
  create(request: WatchCreateRequest): number | null {
    // An empty key stands for the lowest possible key, "\0".
    const key = request.key.length === 0 ? ('\0' as ByteString) : request.key;
    const range = keyRange(key, request.range_end);
    const startRevision = request.start_revision ?? 0;
    if (range.kind === 'span' && range.high !== null && range.high <= key) {
      return this.refuse(WatchErrors.emptyRange);
    }
    if (startRevision < 0 && !this.host.bugs.has('watch-negative-start')) {
      return this.refuse(WatchErrors.negativeRevision);
    }
    const wantedId = request.watch_id ?? 0;
    if (wantedId !== 0 && this.isTaken(wantedId)) return this.refuse(WatchErrors.duplicateId);
    const id = wantedId === 0 ? this.chooseId() : wantedId;
    const options = {
      id,
      range,
      startRevision,
      noPut: request.filters?.includes('NOPUT') === true,
      noDelete: request.filters?.includes('NODELETE') === true,
      prevKv: request.prev_kv === true,
      fragment: request.fragment === true,
      progressNotify: request.progress_notify === true,
    };
    const watcher = newWatcher(options, this);
    this.watchers.set(id, watcher);
    this.control(id, { created: true });
    this.host.add(watcher);
    return id;
  }

  private chooseId(): number {
    while (this.isTaken(this.nextId)) this.nextId++;
    return this.nextId++;
  }

  private isTaken(id: number): boolean {
    return this.watchers.has(id) || this.ended.has(id);
  }

  /** Queues the rejection of a create request. */
  refuse(reason: ByteString): null {
    this.control(noWatchId, { created: true, canceled: true, cancel_reason: reason });
    return null;
  }

  /**
   * Cancels a watcher. Responses that are already queued are still sent. As in etcd, an unknown id gets no
   * response.
   */
  cancel(id: number): void {
    const watcher = this.watchers.get(id);
    if (watcher !== undefined) {
      this.host.remove(watcher);
      this.watchers.delete(id);
    } else if (!this.ended.delete(id)) {
      return;
    }
    this.control(id, { canceled: true });
  }

  /**
   * Queues a progress notification for all watchers of the stream. As in etcd 3.6, it returns false and
   * queues nothing in these cases:
   *
   * - The stream has no watcher, or its channel is full.
   * - A watcher lags, or starts in the future.
   * - A compaction has ended a watcher, and the client has not canceled it yet.
   */
  requestProgress(): boolean {
    if (this.watchers.size === 0 || this.ended.size > 0) return false;
    return this.offerProgress(this.watchers.values(), noWatchId);
  }

  /** Removes all watchers and drops queued responses, after the client disconnected. */
  close(): void {
    if (this.isClosed) return;
    for (const watcher of this.watchers.values()) this.host.remove(watcher);
    this.watchers.clear();
    this.queue = [];
    this.fragments = [];
    this.isClosed = true;
    this.host.closed(this);
  }

  // --- callbacks from the store

  offerEvents(watcher: Watcher, events: readonly WatchEvent[], revision: number): boolean {
    const wanted = filterEvents(watcher, events);
    if (wanted.length === 0) return true;
    if (this.host.bugs.has('watch-splits-revision')) {
      for (const event of wanted)
        this.push({ response: makeResponse(watcher.id, revision, [event]), watcher, control: false });
      this.channelUsed += wanted.length;
      return true;
    }
    return this.offer(makeResponse(watcher.id, revision, wanted), watcher);
  }

  offerCompacted(watcher: Watcher, compactRevision: number): boolean {
    const response = { ...makeResponse(watcher.id, 0), canceled: true, compact_revision: compactRevision };
    if (!this.offer(response, watcher)) return false;
    this.watchers.delete(watcher.id);
    this.ended.add(watcher.id);
    return true;
  }

  private offerProgress(watchers: Iterable<Watcher>, id: number): boolean {
    const revision = this.host.progressRevision(watchers);
    return revision !== null && this.offer(makeResponse(id, revision), null);
  }

  tickProgress(nowNs: number): void {
    if (nowNs >= this.nextProgressNs) this.endProgressInterval(nowNs);
    for (const watcher of this.progressDue) {
      if (this.channelUsed >= this.host.limits.channelSlots) return;
      this.progressDue.delete(watcher);
      if (this.watchers.get(watcher.id) === watcher) this.offerProgress([watcher], watcher.id);
    }
  }

  private endProgressInterval(nowNs: number): void {
    // If the tick is late, skip the missed intervals.
    this.nextProgressNs += this.progressIntervalNs;
    if (this.nextProgressNs <= nowNs) this.nextProgressNs = nowNs + this.progressIntervalNs;
    for (const watcher of this.watchers.values()) {
      if (!watcher.progressNotify) continue;
      if (watcher.silent) this.progressDue.add(watcher);
      watcher.silent = true;
    }
  }

  // --- Queueing and dequeueing responses

  private control(watchId: number, fields: Partial<WatchResponse>): void {
    assert(this.acceptsRequests, 'a request came while the control buffer was full');
    this.controlUsed++;
    const response = { ...makeResponse(watchId, this.host.source.currentRevision), ...fields };
    this.push({ response, watcher: null, control: true });
  }

  private offer(response: WatchResponse, watcher: Watcher | null): boolean {
    if (this.channelUsed === this.host.limits.channelSlots) return false;
    this.channelUsed++;
    this.push({ response, watcher, control: false });
    return true;
  }

  private push(queued: QueuedResponse): void {
    assert(!this.isClosed, 'the stream is closed');
    if (!this.hasResponses) this.host.becameReady(this);
    this.queue.push(queued);
  }

  get hasResponses(): boolean {
    return this.fragments.length > 0 || this.queue.length > 0;
  }

  /** Dequeues up to `count` responses, oldest first, and frees their slots. */
  takeResponses(count = Infinity): WatchResponse[] {
    const taken: WatchResponse[] = this.fragments.splice(0, count);
    let used = 0;
    for (; taken.length < count && used < this.queue.length; used++) {
      const { response, watcher, control } = this.queue[used] as QueuedResponse;
      if (control) this.controlUsed--;
      else this.channelUsed--;
      if (watcher === null || response.events.length === 0) {
        taken.push(response);
        continue;
      }
      watcher.silent = false;
      this.progressDue.delete(watcher);
      const whole = watcher.prevKv ? this.withPrevious(response) : response;
      if (watcher.fragment) {
        this.fragments = fragmentsOf(whole, this.host.limits.responseBytesMax);
        taken.push(...this.fragments.splice(0, count - taken.length));
      } else {
        taken.push(whole);
      }
    }
    if (used === this.queue.length) this.queue = [];
    else this.queue.splice(0, used);
    return taken;
  }

  /** Adds `prev_kv` to each event, unless the previous pair is compacted by now. */
  private withPrevious(response: WatchResponse): WatchResponse {
    const { source } = this.host;
    const events = response.events.map((event) => {
      if (isCreation(event)) return event;
      const revision = event.kv.mod_revision - 1;
      if (revision < source.compactRevision) return event;
      const known = eventsWithPrevious.get(event);
      if (known !== undefined) return known;
      const before = source.pairAt(event.kv.key, revision);
      if (before === undefined) return event;
      const complete = { type: event.type, kv: event.kv, prev_kv: before };
      eventsWithPrevious.set(event, complete);
      return complete;
    });
    return { ...response, events };
  }
}

/**
 * Maps an event to its copy that includes `prev_kv`. Watchers that share an event then share the copy, so the
 * previous value is read from the backend only once.
 */
const eventsWithPrevious = new WeakMap<WatchEvent, WatchEvent>();

/** A queued response. If it has a watcher, `prev_kv` and fragmentation are applied when it is dequeued. */
interface QueuedResponse {
  readonly response: WatchResponse;
  readonly watcher: Watcher | null;
  /**
   * True for a response to a create or cancel request. It takes a slot in the control buffer instead of the
   * event channel.
   */
  readonly control: boolean;
}

/** Builds a response with every field set, so that all responses share one object shape. */
function makeResponse(watch_id: number, revision: number, events: readonly WatchEvent[] = []): WatchResponse {
  return {
    revision,
    watch_id,
    created: false,
    canceled: false,
    compact_revision: 0,
    cancel_reason: emptyByteString,
    fragment: false,
    events,
  };
}

/** etcd's `cancel_reason` messages for a rejected create request. */
const WatchErrors = {
  emptyRange: fromText('mvcc: watcher range is empty'),
  duplicateId: fromText('mvcc: duplicate watch ID provided on the WatchStream'),
  /** A negative revision counts as compacted. */
  negativeRevision: fromText('etcdserver: mvcc: required revision has been compacted'),
} as const;

// --- The state of one watcher

/**
 * The state of a watcher.
 *
 * - `synced`: it is up to date, or starts in the future, and gets changes as they happen.
 * - `unsynced`: it must first read older revisions.
 * - `victim`: its stream's channel was full, so the store holds its events until there is room.
 */
type WatcherState = 'synced' | 'unsynced' | 'victim' | 'gone';

/** The stream to which the store delivers a watcher's responses. */
interface WatcherOutput {
  /** Queues events for a watcher. Returns false and queues nothing if the stream's event buffer is full. */
  offerEvents(watcher: Watcher, events: readonly WatchEvent[], revision: number): boolean;
  offerCompacted(watcher: Watcher, compactRevision: number): boolean;
}

interface WatcherOptions {
  readonly id: number;
  readonly range: KeyRange;
  /** The requested start revision; 0 means from now on. */
  readonly startRevision: number;
  readonly noPut: boolean;
  readonly noDelete: boolean;
  readonly prevKv: boolean;
  readonly fragment: boolean;
  readonly progressNotify: boolean;
}

export interface Watcher extends WatcherOptions {
  readonly output: WatcherOutput;
  /**
   * The next revision to deliver. All earlier events were passed to the stream, or are held by the store
   * because the stream was full.
   */
  minRevision: number;
  state: WatcherState;
  /**
   * True if no events were sent in the current progress interval. Only such watchers get a periodic progress
   * notification.
   */
  silent: boolean;
}

function newWatcher(options: WatcherOptions, output: WatcherOutput): Watcher {
  return { output, minRevision: options.startRevision, state: 'gone', silent: true, ...options };
}

/** The events that pass the watcher's filters. */
function filterEvents(watcher: Watcher, events: readonly WatchEvent[]): readonly WatchEvent[] {
  if (!watcher.noPut && !watcher.noDelete) return events;
  return events.filter((event) => !(event.type === 'PUT' ? watcher.noPut : watcher.noDelete));
}

/** Whether the event created the key, so that it has no previous pair. */
function isCreation(event: WatchEvent): boolean {
  return event.type === 'PUT' && event.kv.create_revision === event.kv.mod_revision;
}

// --- fragmenting large responses

/**
 * Splits a response larger than `bytesMax` at event boundaries. All parts but the last have `fragment` set.
 */
function fragmentsOf(response: WatchResponse, bytesMax: number): WatchResponse[] {
  const parts: WatchEvent[][] = [];
  let part: WatchEvent[] = [];
  let bytes = headBytes;
  for (const event of response.events) {
    const size = eventBytes(event);
    // An event cannot be split, so an oversized event is sent alone.
    if (part.length > 0 && bytes + size >= bytesMax) {
      parts.push(part);
      part = [];
      bytes = headBytes;
    }
    part.push(event);
    bytes += size;
  }
  parts.push(part);
  return parts.map((events, i) => ({ ...response, events, fragment: i < parts.length - 1 }));
}

/** The bytes reserved in each fragment for the header and other fields besides the events. */
const headBytes = 64;

const writer = new ProtobufWriter();

function fieldBytes(kv: KeyValue): number {
  writer.reset();
  encodeKeyValue(writer, kv);
  return 1 + varintSize(writer.length) + writer.length;
}

/** Size of the event in an encoded response. */
function eventBytes(event: WatchEvent): number {
  const type = event.type === 'PUT' ? 0 : 2;
  const body = type + fieldBytes(event.kv) + (event.prev_kv === undefined ? 0 : fieldBytes(event.prev_kv));
  return 1 + varintSize(body) + body;
}

// --- dependencies of a stream

/** The part of the watchable store that a stream uses. */
export interface WatchHost {
  readonly source: WatchSource;
  readonly limits: WatchLimits;
  readonly bugs: BugSwitches;
  add(watcher: Watcher): void;
  remove(watcher: Watcher): void;
  progressRevision(watchers: Iterable<Watcher>): number | null;
  becameReady(stream: WatchStream): void;
  closed(stream: WatchStream): void;
}

/** The part of the key-value store that watches use. */
export interface WatchSource {
  readonly currentRevision: number;
  /** The last compact revision, or -1. The history is complete from that revision on. */
  readonly compactRevision: number;
  /**
   * Visits the changes with lowRevision <= revision < highRevision in order. The visitor returns false to
   * stop.
   */
  visitChanges(lowRevision: number, highRevision: number, visitor: (record: RevisionRecord) => boolean): void;
  /** The pair as of a revision; undefined if there was none, or if that was compacted. */
  pairAt(key: ByteString, revision: number): KeyValue | undefined;
}

/** Watch limits. Tests use smaller values to reach the overflow paths sooner. */
export interface WatchLimits {
  /** The number of event and progress responses that a stream can queue for all its watchers together. */
  readonly channelSlots: number;
  /** The number of responses to create and cancel requests that a stream can queue. */
  readonly controlSlots: number;
  /** The most lagging watchers that one catch-up pass (`syncUnsynced`) serves. */
  readonly watchersPerSync: number;
  /** The most revisions that one catch-up pass sends to a watcher. */
  readonly batchRevisionsMax: number;
  readonly progressIntervalMs: number;
  /** Larger responses are split if the client enabled `fragment`. */
  readonly responseBytesMax: number;
}

/** etcd's defaults. */
export const watchLimits: WatchLimits = {
  channelSlots: watchChannelSlots,
  controlSlots: watchControlSlots,
  watchersPerSync,
  batchRevisionsMax: watchBatchRevisionsMax,
  progressIntervalMs: watchProgressIntervalMs,
  responseBytesMax: watchResponseBytesMax,
};
