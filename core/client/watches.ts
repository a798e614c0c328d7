/**
 * A client's watches, multiplexed on one stream. If the stream breaks, the client reopens it on the next
 * connection and resumes each watch after its last revision. The script sees no missed or duplicate events
 * (etcd: clientv3, watchGrpcStream):
 *
 *     m1  created at revision 4              resume at 5     (no start revision was given)
 *     m1  events of revisions 5 and 6        resume at 7
 *     m1  progress: 9                        resume at 10    (no event in 7 to 9 matched)
 *     m1  a fragment of revision 10          resume at 10    (the connection breaks; the fragment is dropped)
 *     m2  create, start_revision 10          all of revision 10, delivered once
 *
 * Without the progress notification, the watch would resume at 7. If 7 were compacted, the watch would end
 * with `compacted` although it had missed no event.
 *
 * If the member ends the stream because it has no leader, the watches end with `canceled` instead.
 */
import { connectionLost, type ErrorResponse, errors } from '../api/errors.ts';
import type { WatchResponse } from '../api/watch.ts';
import { assert } from '../base/assert.ts';
import { fromText, toText } from '../base/bytes.ts';
import { nsPerMs, watchReopenMaxMs, watchReopenMinMs } from '../limits.ts';
import type { StreamId, Token } from '../ports.ts';
import { type WatchEvent, noWatchId, type WatchCreateRequest } from '../store/watch/messages.ts';
import type { WatchUpdate, WatchId, WatchOptions } from './api.ts';
import type { Balancer } from './balancer.ts';
import type { ClientObserver, ClientPorts, SignIn } from './calls.ts';
import type { ConnectionId, Timers, WaitId } from './timers.ts';

interface Stream {
  readonly id: StreamId;
  readonly connection: ConnectionId;
  /** Number of responses received but not yet acknowledged to the member. */
  taken: number;
  /** Watches whose create request has no response yet, in request order. */
  readonly creating: WatchId[];
}

interface WatchesParts {
  readonly ports: ClientPorts;
  readonly observer: ClientObserver | null;
  readonly timers: Timers;
  readonly balancer: Balancer;
  readonly requireLeader: boolean;
  readonly signIn: SignIn;
  /** Flow control window: the maximum number of unacknowledged responses. */
  readonly window: number;
  /** Starts a token renewal, which ends with a call to `onRenewed`. */
  readonly renewToken: () => void;
}

export class Watches {
  private readonly parts: WatchesParts;
  private readonly watches = new Map<WatchId, Watch>();
  private stream: Stream | null = null;
  private reopening = false;
  /** Number of consecutive streams that broke before any response, for backoff. */
  private failures = 0;
  private nextId = 1;

  constructor(parts: WatchesParts) {
    this.parts = parts;
  }

  // --- operations for scripts

  begin(options: WatchOptions): WatchId {
    const watch = new Watch(this.nextId++, options);
    this.watches.set(watch.id, watch);
    this.parts.observer?.onWatch(watch.id, options);
    if (this.stream !== null) this.create(this.stream, watch);
    else if (!this.reopening) this.open();
    return watch.id;
  }

  /**
   * Returns the next buffered update. If there is none, returns null and later resumes `wait` with an update,
   * or with null on timeout.
   */
  next(id: WatchId, timeoutNs: number, wait: WaitId): WatchUpdate | null {
    const watch = this.watches.get(id);
    if (watch === undefined) return { kind: 'canceled', reason: 'the watch was canceled' };
    assert(watch.waiting === null, 'only one script may wait on a watch at a time');
    const update = watch.take();
    if (update === null) {
      const timer = this.parts.timers.arm(Math.max(0, timeoutNs), { kind: 'watchWait', watch: id, wait });
      watch.waiting = { wait, timer };
    }
    return update;
  }

  onWaitTimeout(id: WatchId, wait: WaitId): void {
    const watch = this.watches.get(id);
    if (watch?.waiting?.wait !== wait) return;
    watch.waiting = null;
    this.parts.ports.resume(wait, null);
  }

  requestProgress(id: WatchId): void {
    const watch = this.watches.get(id);
    if (watch === undefined || watch.ended) return;
    watch.expectProgress();
    if (this.stream !== null) this.parts.ports.sendStream(this.stream.id, { kind: 'progress', progress: {} });
  }

  cancel(id: WatchId): void {
    const watch = this.watches.get(id);
    if (watch === undefined) return;
    const { ports, timers, observer } = this.parts;
    this.watches.delete(id);
    if (!watch.ended) {
      observer?.onWatchCanceled(id);
      if (this.stream !== null)
        ports.sendStream(this.stream.id, { kind: 'cancel', cancel: { watch_id: id } });
    }
    this.closeIfIdle();
    if (watch.waiting === null) return;
    timers.cancel(watch.waiting.timer);
    ports.resume(watch.waiting.wait, { kind: 'canceled', reason: 'the watch was canceled' });
  }

  private live(): Watch[] {
    return [...this.watches.values()].filter(({ ended }) => !ended);
  }

  private closeIfIdle(): void {
    if (this.stream === null || this.live().length > 0) return;
    this.parts.ports.closeStream(this.stream.id);
    this.stream = null;
  }

  // --- Opening and reopening the watch stream

  private open(): void {
    const { ports, balancer, signIn, window, requireLeader: requiresLeader } = this.parts;
    const picked = balancer.pick();
    if (picked === null) return;
    const id = ports.openStream(
      { to: picked.to, token: signIn.token, isDirect: false, requiresLeader },
      window,
    );
    this.stream = { id, connection: picked.connection, taken: 0, creating: [] };
    for (const watch of this.live()) this.create(this.stream, watch);
  }

  private create(stream: Stream, watch: Watch): void {
    stream.creating.push(watch.id);
    if (watch.wasEstablished) this.parts.observer?.onWatchResumed(watch.id, watch.resumesAt);
    this.parts.ports.sendStream(stream.id, { kind: 'create', create: watch.createRequest() });
  }

  /** The member closed the stream or the connection was lost. Reopens it with exponential backoff. */
  onClosed(id: StreamId, error: ErrorResponse): void {
    if (this.stream?.id !== id) return;
    this.abandon();
    if (error.message === errors.noLeader.message) return this.endAll(error);
    if (this.live().length === 0) return;
    const pauseMs = Math.min(watchReopenMinMs << Math.min(this.failures, 20), watchReopenMaxMs);
    this.failures++;
    this.reopening = true;
    this.parts.timers.arm(pauseMs * nsPerMs, { kind: 'streamReopen' });
  }

  private endAll(error: ErrorResponse): void {
    const ended = this.live();
    for (const watch of ended) {
      watch.end({ kind: 'canceled', reason: error.message });
      this.parts.observer?.onWatchClosed(watch.id, error);
    }
    // A script that is woken may start a watch, whose new stream must not resume the others.
    for (const watch of ended) this.wake(watch);
  }

  private abandon(): void {
    this.stream = null;
    for (const watch of this.watches.values()) watch.onBreak();
  }

  onReopen(): void {
    this.reopening = false;
    this.onConnected();
  }

  /** Opens the stream if watches are waiting for a connection, and there is one now. */
  onConnected(): void {
    if (this.stream === null && !this.reopening && this.live().length > 0) this.open();
  }

  /** Whether the stream is open on a connection. */
  uses(connection: ConnectionId): boolean {
    return this.stream?.connection === connection;
  }

  /** The client has closed a connection. */
  onAborted(connection: ConnectionId): void {
    if (this.stream?.connection !== connection) return;
    const { id } = this.stream;
    this.parts.ports.closeStream(id);
    this.onClosed(id, connectionLost);
  }

  /**
   * Called when a renewal of the auth token ends. If a watch is waiting to be retried with the new token,
   * reopens the stream, because a stream keeps the token that it was opened with.
   */
  onRenewed(): void {
    if (this.stream === null || !this.live().some(({ renewedToken }) => renewedToken)) return;
    this.parts.ports.closeStream(this.stream.id);
    this.abandon();
    this.open();
  }

  // --- Handling watch responses

  onResponse(id: StreamId, response: WatchResponse): void {
    const { stream } = this;
    if (stream?.id !== id) return;
    this.failures = 0;
    this.parts.balancer.onReceived(stream.connection);
    stream.taken++;
    if (stream.taken >= this.parts.window / 2) {
      this.parts.ports.takeStream(id, stream.taken);
      stream.taken = 0;
    }
    if (response.created) this.onCreated(stream, response);
    else if (response.watch_id === noWatchId) this.onProgressOfAll(response);
    else this.deliver(this.watches.get(response.watch_id), response);
  }

  /**
   * Handles the response to a create request. These responses arrive in request order, which is how the watch
   * is identified: a rejection carries no watch id.
   */
  private onCreated(stream: Stream, response: WatchResponse): void {
    const watch = this.watches.get(stream.creating.shift() ?? noWatchId);
    if (watch === undefined || watch.ended) return;
    if (response.canceled) {
      if (!this.triesNewToken(watch, response)) this.deliver(watch, response);
      return;
    }
    assert(response.watch_id === watch.id, 'the member must use the watch id that the client chose');
    if (!watch.wasEstablished) this.parts.observer?.onWatchResponse(watch.id, response);
    watch.onCreated(response.header.revision);
    this.wake(watch);
  }

  /**
   * Renews the auth token if a watch was rejected with "permission denied", which is how etcd 3.4 reports an
   * unknown token. Returns true if the watch will be retried, which happens only once.
   */
  private triesNewToken(watch: Watch, { cancel_reason: reason }: WatchResponse): boolean {
    const { signIn, renewToken } = this.parts;
    const denied = reason.endsWith(fromText(errors.permissionDenied.message));
    if (!denied || !signIn.hasCredentials || watch.renewedToken) return false;
    watch.renewedToken = true;
    renewToken();
    return true;
  }

  /** The response to a progress request applies to every established watch on the stream. */
  private onProgressOfAll(response: WatchResponse): void {
    for (const watch of this.live()) if (watch.established) this.deliver(watch, response);
  }

  private deliver(watch: Watch | undefined, response: WatchResponse): void {
    if (watch === undefined || watch.ended) return;
    const whole = watch.assemble(response);
    if (whole === null) return;
    this.parts.observer?.onWatchResponse(watch.id, whole);
    watch.onResponse(whole);
    // Until the client cancels a compacted watcher, the member ignores progress requests on its stream.
    if (whole.compact_revision > 0 && this.stream !== null)
      this.parts.ports.sendStream(this.stream.id, { kind: 'cancel', cancel: { watch_id: watch.id } });
    if (watch.ended) this.closeIfIdle();
    this.wake(watch);
  }

  private wake(watch: Watch): void {
    if (watch.waiting === null) return;
    const update = watch.take();
    if (update === null) return;
    const { wait, timer } = watch.waiting;
    watch.waiting = null;
    this.parts.timers.cancel(timer);
    this.parts.ports.resume(wait, update);
  }
}

/** The state of one watch, which persists across streams. */
class Watch {
  readonly id: WatchId;
  readonly options: WatchOptions;
  /** True once a member has confirmed the watch on the current stream. */
  established = false;
  /** True if the watch was ever established, on any stream. */
  wasEstablished = false;
  /** True if the watch was denied and is being retried with a new token. */
  renewedToken = false;
  /** The script that is waiting for the next update, and its timeout. */
  waiting: { readonly wait: WaitId; readonly timer: Token } | null = null;
  /**
   * The revision at which to resume: all earlier events were received. It is 0 while the start is unknown,
   * that is, until a member confirms a watch that has no start revision.
   */
  private nextRevision: number;
  private readonly updates: WatchUpdate[] = [];
  /** Events of a fragmented response that is not complete yet. */
  private fragments: WatchEvent[] = [];
  /** True while a progress request is outstanding. */
  private wantsProgress = false;
  private last: WatchUpdate | null = null;

  constructor(id: WatchId, options: WatchOptions) {
    this.id = id;
    this.options = options;
    this.nextRevision = options.start_revision ?? 0;
  }

  get ended(): boolean {
    return this.last !== null;
  }

  /** The revision at which the watch resumes. */
  get resumesAt(): number {
    return this.nextRevision;
  }

  /** The create request that starts the watch, or resumes it after the last received event. */
  createRequest(): WatchCreateRequest {
    const { created_notify: _, start_revision: __, ...rest } = this.options;
    const start = this.nextRevision === 0 ? {} : { start_revision: this.nextRevision };
    return { ...rest, ...start, watch_id: this.id };
  }

  /** The stream broke. Drops incomplete fragments, which will be resent. */
  onBreak(): void {
    this.established = false;
    this.fragments = [];
  }

  onCreated(revision: number): void {
    this.established = true;
    this.renewedToken = false;
    // Without a start revision, the watch starts after the member's current revision. Record it so that a
    // resume misses nothing.
    if (this.nextRevision === 0) this.nextRevision = revision + 1;
    const first = !this.wasEstablished;
    this.wasEstablished = true;
    if (first && this.options.created_notify === true) this.updates.push({ kind: 'created', revision });
  }

  /** Reassembles a fragmented response. Returns null until the last fragment arrives. */
  assemble(response: WatchResponse): WatchResponse | null {
    if (!response.fragment && this.fragments.length === 0) return response;
    this.fragments.push(...response.events);
    if (response.fragment) return null;
    const events = this.fragments;
    this.fragments = [];
    return { ...response, events };
  }

  onResponse(response: WatchResponse): void {
    const { header, events } = response;
    if (response.canceled) this.onCanceled(response);
    else if (events.length === 0) this.onProgress(header.revision);
    else this.onEvents(events, header.revision);
  }

  private onCanceled({ compact_revision: compactRevision, cancel_reason: reason }: WatchResponse): void {
    this.end(
      compactRevision > 0
        ? { kind: 'compacted', compactRevision }
        : { kind: 'canceled', reason: toText(reason) },
    );
  }

  private onEvents(events: readonly WatchEvent[], revision: number): void {
    // Responses never split a revision after reassembly, so the last revision is complete.
    this.nextRevision = (events.at(-1) as WatchEvent).kv.mod_revision + 1;
    this.updates.push({ kind: 'events', revision, events });
  }

  private onProgress(revision: number): void {
    // Take the maximum, because a watch that starts at a future revision must not resume earlier than that.
    this.nextRevision = Math.max(this.nextRevision, revision + 1);
    if (this.options.progress_notify !== true && !this.wantsProgress) return;
    this.wantsProgress = false;
    this.updates.push({ kind: 'progress', revision });
  }

  expectProgress(): void {
    this.wantsProgress = true;
  }

  end(update: WatchUpdate): void {
    assert(!this.ended, 'a watch must not end twice');
    this.last = update;
    this.updates.push(update);
  }

  /**
   * Returns the next update, or null if there is none yet. After the watch ends, keeps returning the final
   * update.
   */
  take(): WatchUpdate | null {
    return this.updates.shift() ?? this.last;
  }
}
