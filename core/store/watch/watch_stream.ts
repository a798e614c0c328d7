/**
 * One client's stream of watches: its requests come in, answers wait here until the connection takes them.
 *
 * All answers leave in the order in which they were made, through one queue: a watcher's events come after its `created`, and progress
 * comes after the events that it covers. Two counters bound the queue. Events and progress of all watchers of the stream share the
 * channel; if it is full, the store keeps the events (see watchable_store.ts). Answers to the client's own requests have slots of their
 * own; if those are taken, the client's next request has to wait.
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
import { type Event, noWatchId, type WatchCreateRequest, type WatchResponse } from './messages.ts';

export class WatchStream implements WatcherOutput {
  private readonly host: WatchHost;
  private readonly watchers = new Map<number, Watcher>();
  /** Ids of watchers that a compaction has ended. They stay taken until the client cancels them, too, as in etcd. */
  private readonly ended = new Set<number>();
  private queue: Queued[] = [];
  private channelUsed = 0;
  private controlUsed = 0;
  /** The rest of an answer that was split. */
  private fragments: WatchResponse[] = [];
  private nextId = 0;
  private isClosed = false;
  private readonly progressIntervalNs: number;
  private nextProgressNs: number;

  constructor(host: WatchHost, nowNs: number, random: Random) {
    this.host = host;
    // Up to a tenth later, so that streams opened at the same time do not report at the same time.
    const { progressIntervalMs } = host.limits;
    const jitterMs = random.below(Math.max(1, Math.floor(progressIntervalMs / 10)));
    this.progressIntervalNs = (progressIntervalMs + jitterMs) * nsPerMs;
    this.nextProgressNs = nowNs + this.progressIntervalNs;
  }

  // --- the client's requests

  /** False: the answers to earlier requests fill their buffer, so the next request has to wait. */
  get acceptsRequests(): boolean {
    return this.controlUsed < this.host.limits.controlSlots;
  }

  /** Answers in the channel that the watchers share. */
  get waitingAnswers(): number {
    return this.channelUsed;
  }

  /** Answers to the client's own requests. */
  get waitingControls(): number {
    return this.controlUsed;
  }

  /**
   * Creates a watcher and returns its id, or returns null if that can't be. Either way an answer is queued. Permissions are the
   * caller's to check: see `refuse`.
   */
  create(request: WatchCreateRequest): number | null {
    // The lowest key stands for an empty one.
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

  /** Answers a create request with a refusal. */
  refuse(reason: ByteString): null {
    this.control(noWatchId, { created: true, canceled: true, cancel_reason: reason });
    return null;
  }

  /** Cancels a watcher. What was queued for it before still leaves. An unknown id gets no answer, as in etcd. */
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
   * Queues one answer with the revision up to which all watchers of the stream have everything. Returns false, and queues
   * nothing, if one of them lags or starts later, or the channel is full; etcd leaves such a request unanswered.
   */
  requestProgress(): boolean {
    return this.offerProgress(this.watchers.values(), noWatchId);
  }

  /** The client is gone. */
  close(): void {
    if (this.isClosed) return;
    for (const watcher of this.watchers.values()) this.host.remove(watcher);
    this.watchers.clear();
    this.queue = [];
    this.fragments = [];
    this.isClosed = true;
    this.host.closed(this);
  }

  // --- what comes from the store

  offerEvents(watcher: Watcher, events: readonly Event[], revision: number): boolean {
    const wanted = filterEvents(watcher, events);
    if (wanted.length === 0) return true;
    if (this.host.bugs.has('watch-splits-revision')) {
      for (const event of wanted)
        this.push({ response: answer(watcher.id, revision, [event]), watcher, control: false });
      this.channelUsed += wanted.length;
      return true;
    }
    return this.offer(answer(watcher.id, revision, wanted), watcher);
  }

  offerCompacted(watcher: Watcher, compactRevision: number): boolean {
    const response = { ...answer(watcher.id, 0), canceled: true, compact_revision: compactRevision };
    if (!this.offer(response, watcher)) return false;
    this.watchers.delete(watcher.id);
    this.ended.add(watcher.id);
    return true;
  }

  private offerProgress(watchers: Iterable<Watcher>, id: number): boolean {
    const revision = this.host.progressRevision(watchers);
    return revision !== null && this.offer(answer(id, revision), null);
  }

  tickProgress(nowNs: number): void {
    if (nowNs < this.nextProgressNs) return;
    // A host that comes late does not make up for what it missed.
    this.nextProgressNs += this.progressIntervalNs;
    if (this.nextProgressNs <= nowNs) this.nextProgressNs = nowNs + this.progressIntervalNs;
    for (const watcher of this.watchers.values()) {
      if (!watcher.progressNotify) continue;
      if (watcher.silent) this.offerProgress([watcher], watcher.id);
      watcher.silent = true;
    }
  }

  // --- the queue

  private control(watchId: number, fields: Partial<WatchResponse>): void {
    assert(this.acceptsRequests, 'a request came while the control buffer was full');
    this.controlUsed++;
    const response = { ...answer(watchId, this.host.source.currentRevision), ...fields };
    this.push({ response, watcher: null, control: true });
  }

  private offer(response: WatchResponse, watcher: Watcher | null): boolean {
    if (this.channelUsed === this.host.limits.channelSlots) return false;
    this.channelUsed++;
    this.push({ response, watcher, control: false });
    return true;
  }

  private push(queued: Queued): void {
    assert(!this.isClosed, 'the stream is closed');
    if (!this.hasResponses) this.host.becameReady(this);
    this.queue.push(queued);
  }

  get hasResponses(): boolean {
    return this.fragments.length > 0 || this.queue.length > 0;
  }

  /** Takes up to `count` answers for the connection, oldest first; each frees its slot. */
  takeResponses(count = Infinity): WatchResponse[] {
    const taken: WatchResponse[] = this.fragments.splice(0, count);
    let used = 0;
    for (; taken.length < count && used < this.queue.length; used++) {
      const { response, watcher, control } = this.queue[used] as Queued;
      if (control) this.controlUsed--;
      else this.channelUsed--;
      if (watcher === null || response.events.length === 0) {
        taken.push(response);
        continue;
      }
      watcher.silent = false;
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

  /** Adds the pairs before the changes, as far as they are not compacted by now. */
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

/** Watchers that share an event also share its previous value, so the backend decodes it only once. */
const eventsWithPrevious = new WeakMap<Event, Event>();

/** An answer that waits for the connection. With a watcher, it may need work when it is sent. */
interface Queued {
  readonly response: WatchResponse;
  readonly watcher: Watcher | null;
  /** Counts against the control buffer, not against the channel. */
  readonly control: boolean;
}

/** One shape for all answers, spelled out because there are many of them. */
function answer(watch_id: number, revision: number, events: readonly Event[] = []): WatchResponse {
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

/** Why a watcher is not created, in the texts that etcd puts into `cancel_reason`. */
const WatchErrors = {
  emptyRange: fromText('mvcc: watcher range is empty'),
  duplicateId: fromText('mvcc: duplicate watch ID provided on the WatchStream'),
  /** A negative revision is before every compaction. */
  negativeRevision: fromText('etcdserver: mvcc: required revision has been compacted'),
} as const;

// --- one watcher

/**
 * `synced`: has seen everything (or starts in the future) and gets changes as they happen.
 * `unsynced`: has to read old revisions first.
 * `victim`: its stream had no room for its events; they are kept until it has.
 */
type WatcherState = 'synced' | 'unsynced' | 'victim' | 'gone';

/** Where a watcher's answers go. */
interface WatcherOutput {
  /** False if all slots are taken: nothing was queued. */
  offerEvents(watcher: Watcher, events: readonly Event[], revision: number): boolean;
  offerCompacted(watcher: Watcher, compactRevision: number): boolean;
}

interface WatcherOptions {
  readonly id: number;
  readonly range: KeyRange;
  /** As the client asked: 0 for "from now on". */
  readonly startRevision: number;
  readonly noPut: boolean;
  readonly noDelete: boolean;
  readonly prevKv: boolean;
  readonly fragment: boolean;
  readonly progressNotify: boolean;
}

export interface Watcher extends WatcherOptions {
  readonly output: WatcherOutput;
  /** The next revision to hand to the stream: all before were handed over, or are kept for it. */
  minRevision: number;
  state: WatcherState;
  /** No events were sent since the last progress interval began. */
  silent: boolean;
}

function newWatcher(options: WatcherOptions, output: WatcherOutput): Watcher {
  return { output, minRevision: options.startRevision, state: 'gone', silent: true, ...options };
}

/** The events that the watcher's filters leave. */
function filterEvents(watcher: Watcher, events: readonly Event[]): readonly Event[] {
  if (!watcher.noPut && !watcher.noDelete) return events;
  return events.filter((event) => !(event.type === 'PUT' ? watcher.noPut : watcher.noDelete));
}

/** Whether the put made the key, so that there is nothing before it. */
function isCreation(event: Event): boolean {
  return event.type === 'PUT' && event.kv.create_revision === event.kv.mod_revision;
}

// --- answers that are too large for one message

/** Splits an answer that would be larger than `bytesMax` between events. All parts but the last are marked as fragments. */
function fragmentsOf(response: WatchResponse, bytesMax: number): WatchResponse[] {
  const parts: Event[][] = [];
  let part: Event[] = [];
  let bytes = headBytes;
  for (const event of response.events) {
    const size = eventBytes(event);
    // A single event can't be split: it goes out alone, however large.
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

/** Room for the header and the other fields. */
const headBytes = 64;

const writer = new ProtobufWriter();

function fieldBytes(kv: KeyValue): number {
  writer.reset();
  encodeKeyValue(writer, kv);
  return 1 + varintSize(writer.length) + writer.length;
}

/** Bytes that the event takes in an encoded answer. */
function eventBytes(event: Event): number {
  const type = event.type === 'PUT' ? 0 : 2;
  const body = type + fieldBytes(event.kv) + (event.prev_kv === undefined ? 0 : fieldBytes(event.prev_kv));
  return 1 + varintSize(body) + body;
}

// --- what a stream needs

/** What a stream needs of the watchable store. */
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

/** What watching needs of the key-value store. */
export interface WatchSource {
  readonly currentRevision: number;
  /** The last compaction; -1 if there was none. Changes from there on are complete. */
  readonly compactRevision: number;
  /** Visits the changes with lowRevision <= revision < highRevision in order. The visitor returns false to stop. */
  visitChanges(lowRevision: number, highRevision: number, visitor: (record: RevisionRecord) => boolean): void;
  /** The pair as of a revision; undefined if there was none, or if that was compacted. */
  pairAt(key: ByteString, revision: number): KeyValue | undefined;
}

/** The bounds of watching; smaller ones bring out sooner what happens at them. */
export interface WatchLimits {
  /** Answers that wait in a stream's channel, shared by its watchers. */
  readonly channelSlots: number;
  /** Answers to the client's own requests that wait apart from them. */
  readonly controlSlots: number;
  /** Watchers that one round brings up to date. */
  readonly watchersPerSync: number;
  /** Revisions that a watcher gets in one round. */
  readonly batchRevisionsMax: number;
  readonly progressIntervalMs: number;
  /** Answers above this are split for clients that asked for fragments. */
  readonly responseBytesMax: number;
}

/** etcd's. */
export const watchLimits: WatchLimits = {
  channelSlots: watchChannelSlots,
  controlSlots: watchControlSlots,
  watchersPerSync,
  batchRevisionsMax: watchBatchRevisionsMax,
  progressIntervalMs: watchProgressIntervalMs,
  responseBytesMax: watchResponseBytesMax,
};
