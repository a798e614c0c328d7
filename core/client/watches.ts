/**
 * The watches of a client, on one stream. When the stream breaks, it is opened at another member, and each watch goes on after the last
 * revision that it has seen, so that its script sees one watch, with nothing twice and nothing missed (etcd: clientv3, watchGrpcStream):
 *
 *     m1  created at revision 4              asks next for 5     (no start was given: from what comes after 4)
 *     m1  events of revisions 5 and 6        asks next for 7
 *     m1  progress: 9                        asks next for 10    (nothing in 7 to 9 was this watch's)
 *     m1  a part of revision 10              asks next for 10    (a fragment; the connection breaks, and the part is dropped)
 *     m2  create, start_revision 10          all of revision 10, which the script gets once
 *
 * Without the progress at 9 it would ask for 7. If that was compacted, the script gets `compacted`: events may be missing.
 */
import { errors } from '../api/errors.ts';
import type { WatchResponse } from '../api/watch.ts';
import { assert } from '../base/assert.ts';
import { fromText, toText } from '../base/bytes.ts';
import type { NodeId } from '../base/ids.ts';
import { nsPerMs, watchReopenMaxMs, watchReopenMinMs } from '../limits.ts';
import type { StreamId, Token } from '../ports.ts';
import { type Event, noWatchId, type WatchCreateRequest } from '../store/watch/messages.ts';
import type { WatchAnswer, WatchId, WatchOptions } from './api.ts';
import type { Balancer, ClientObserver, ClientPorts, SignIn, Timers, WaitId } from './calls.ts';

interface Stream {
  readonly id: StreamId;
  readonly endpoint: NodeId;
  /** Answers taken since the member was last told how many. */
  taken: number;
  /** Watches whose creation is not answered, in the order in which it was asked for. */
  readonly creating: WatchId[];
}

interface WatchesParts {
  readonly ports: ClientPorts;
  readonly observer: ClientObserver | null;
  readonly timers: Timers;
  readonly balancer: Balancer<NodeId>;
  readonly signIn: SignIn;
  /** Answers that may be on their way. */
  readonly window: number;
  /** Gets a new token; then `onRenewed`. */
  readonly renewToken: () => void;
}

export class Watches {
  private readonly parts: WatchesParts;
  private readonly watches = new Map<WatchId, Watch>();
  private stream: Stream | null = null;
  private reopening = false;
  /** Streams in a row that broke before anything came. */
  private failures = 0;
  private nextId = 1;

  constructor(parts: WatchesParts) {
    this.parts = parts;
  }

  // --- what scripts do

  begin(options: WatchOptions): WatchId {
    const watch = new Watch(this.nextId++, options);
    this.watches.set(watch.id, watch);
    this.parts.observer?.onWatch(watch.id, options);
    if (this.stream !== null) this.create(this.stream, watch);
    else if (!this.reopening) this.open();
    return watch.id;
  }

  /** The next answer if there is one; else null, and `wait` is resumed with it, or with null when the time is up. */
  next(id: WatchId, timeoutNs: number, wait: WaitId): WatchAnswer | null {
    const watch = this.watches.get(id);
    if (watch === undefined) return { kind: 'canceled', reason: 'the watch was canceled' };
    assert(watch.waiting === null, 'one script at a time waits for a watch');
    const answer = watch.take();
    if (answer === null) {
      const timer = this.parts.timers.arm(Math.max(0, timeoutNs), { kind: 'watchWait', watch: id, wait });
      watch.waiting = { wait, timer };
    }
    return answer;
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

  // --- the stream

  private open(): void {
    const { ports, balancer, signIn, window } = this.parts;
    const endpoint = balancer.pick();
    const id = ports.openStream(endpoint, window, signIn.token);
    this.stream = { id, endpoint, taken: 0, creating: [] };
    for (const watch of this.live()) this.create(this.stream, watch);
  }

  private create(stream: Stream, watch: Watch): void {
    stream.creating.push(watch.id);
    if (watch.wasEstablished) this.parts.observer?.onWatchResumed(watch.id, watch.resumesAt);
    this.parts.ports.sendStream(stream.id, { kind: 'create', create: watch.createRequest() });
  }

  /** The member ended the stream, or the connection is lost. */
  onClosed(id: StreamId): void {
    if (this.stream?.id !== id) return;
    this.parts.balancer.failOver(this.stream.endpoint);
    this.abandon();
    if (this.live().length === 0) return;
    const pauseMs = Math.min(watchReopenMinMs << Math.min(this.failures, 20), watchReopenMaxMs);
    this.failures++;
    this.reopening = true;
    this.parts.timers.arm(pauseMs * nsPerMs, { kind: 'streamReopen' });
  }

  private abandon(): void {
    this.stream = null;
    for (const watch of this.watches.values()) watch.onBreak();
  }

  onReopen(): void {
    this.reopening = false;
    if (this.stream === null && this.live().length > 0) this.open();
  }

  /** There is a new token, or will be none: streams carry the one that they were opened with. */
  onRenewed(): void {
    if (this.stream === null || !this.live().some(({ renewedToken }) => renewedToken)) return;
    this.parts.ports.closeStream(this.stream.id);
    this.abandon();
    this.open();
  }

  // --- answers

  onResponse(id: StreamId, response: WatchResponse): void {
    const { stream } = this;
    if (stream?.id !== id) return;
    this.failures = 0;
    stream.taken++;
    if (stream.taken >= this.parts.window / 2) {
      this.parts.ports.takeStream(id, stream.taken);
      stream.taken = 0;
    }
    if (response.created) this.onCreated(stream, response);
    else if (response.watch_id === noWatchId) this.onProgressOfAll(response);
    else this.onAnswer(this.watches.get(response.watch_id), response);
  }

  /** Creations are answered in their order; a refusal names no watch. */
  private onCreated(stream: Stream, response: WatchResponse): void {
    const watch = this.watches.get(stream.creating.shift() ?? noWatchId);
    if (watch === undefined || watch.ended) return;
    if (response.canceled) {
      if (!this.triesNewToken(watch, response)) this.onAnswer(watch, response);
      return;
    }
    assert(response.watch_id === watch.id, 'a member takes the id that its client chose');
    if (!watch.wasEstablished) this.parts.observer?.onWatchResponse(watch.id, response);
    watch.onCreated(response.header.revision);
    this.wake(watch);
  }

  /** A member that does not know the token says only that it is not permitted (etcd 3.4). */
  private triesNewToken(watch: Watch, { cancel_reason: reason }: WatchResponse): boolean {
    const { signIn, renewToken } = this.parts;
    const denied = reason.endsWith(fromText(errors.permissionDenied.message));
    if (!denied || !signIn.hasCredentials || watch.renewedToken) return false;
    watch.renewedToken = true;
    renewToken();
    return true;
  }

  /** Asked for by hand, it holds for every watch that the member serves on this stream. */
  private onProgressOfAll(response: WatchResponse): void {
    for (const watch of this.live()) if (watch.established) this.onAnswer(watch, response);
  }

  private onAnswer(watch: Watch | undefined, response: WatchResponse): void {
    if (watch === undefined || watch.ended) return;
    const whole = watch.assemble(response);
    if (whole === null) return;
    this.parts.observer?.onWatchResponse(watch.id, whole);
    watch.onResponse(whole);
    if (watch.ended) this.closeIfIdle();
    this.wake(watch);
  }

  private wake(watch: Watch): void {
    if (watch.waiting === null) return;
    const answer = watch.take();
    if (answer === null) return;
    const { wait, timer } = watch.waiting;
    watch.waiting = null;
    this.parts.timers.cancel(timer);
    this.parts.ports.resume(wait, answer);
  }
}

/** One watch of a script, whatever stream carries it at the time. */
class Watch {
  readonly id: WatchId;
  readonly options: WatchOptions;
  /** A member has answered that it serves this watch, on the present stream. */
  established = false;
  /** It was established once, on whatever stream. */
  wasEstablished = false;
  /** It was refused, and tried again with a new token. */
  renewedToken = false;
  /** The script that waits for the next answer, and its timer. */
  waiting: { readonly wait: WaitId; readonly timer: Token } | null = null;
  /** The script has all events below this revision; 0: the watch begins with whatever comes next. */
  private nextRevision: number;
  private readonly answers: WatchAnswer[] = [];
  /** Events of an answer that goes on in the next. */
  private fragments: Event[] = [];
  /** The script has asked for progress that has not come. */
  private wantsProgress = false;
  private last: WatchAnswer | null = null;

  constructor(id: WatchId, options: WatchOptions) {
    this.id = id;
    this.options = options;
    this.nextRevision = options.start_revision ?? 0;
  }

  get ended(): boolean {
    return this.last !== null;
  }

  /** Where it goes on. */
  get resumesAt(): number {
    return this.nextRevision;
  }

  /** What to ask a member for, so that it goes on after the last event that came. */
  createRequest(): WatchCreateRequest {
    const { created_notify: _, start_revision: __, ...rest } = this.options;
    const start = this.nextRevision === 0 ? {} : { start_revision: this.nextRevision };
    return { ...rest, ...start, watch_id: this.id };
  }

  /** The stream broke: what came of an unfinished answer will come again. */
  onBreak(): void {
    this.established = false;
    this.fragments = [];
  }

  onCreated(revision: number): void {
    this.established = true;
    this.renewedToken = false;
    // Without a start the watch begins after the revision that the member had then; from there on nothing may be missed.
    if (this.nextRevision === 0) this.nextRevision = revision + 1;
    const first = !this.wasEstablished;
    this.wasEstablished = true;
    if (first && this.options.created_notify === true) this.answers.push({ kind: 'created', revision });
  }

  /** Puts an answer together that came in fragments; null: there is more to come. */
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

  private onEvents(events: readonly Event[], revision: number): void {
    // Revisions come whole, so the last one is complete.
    this.nextRevision = (events.at(-1) as Event).kv.mod_revision + 1;
    this.answers.push({ kind: 'events', revision, events });
  }

  private onProgress(revision: number): void {
    // A watch that begins in the future is not set back by a bookmark of today.
    this.nextRevision = Math.max(this.nextRevision, revision + 1);
    if (this.options.progress_notify !== true && !this.wantsProgress) return;
    this.wantsProgress = false;
    this.answers.push({ kind: 'progress', revision });
  }

  expectProgress(): void {
    this.wantsProgress = true;
  }

  end(answer: WatchAnswer): void {
    assert(!this.ended, 'a watch ends once');
    this.last = answer;
    this.answers.push(answer);
  }

  /** The next answer, or null if there is none yet. The last one stays. */
  take(): WatchAnswer | null {
    return this.answers.shift() ?? this.last;
  }
}
