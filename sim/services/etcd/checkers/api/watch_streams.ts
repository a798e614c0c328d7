/**
 * Checks the protocol of a watch stream: ids, confirmations, cancellations and options. ../watches.ts checks
 * the events of each watch.
 *
 * A calm member also owes a client that reads its stream:
 *
 *     after a cancel request       its confirmation
 *     after a progress request     a response, if every watch has caught up
 *     after an acknowledged write  its event, on every watch of the key
 *     with progress_notify         a response in every few intervals
 */
import { errorNames, errors } from '../../../../../core/api/errors.ts';
import type { WatchCreateRequest, WatchRequest, WatchResponse } from '../../../../../core/api/watch.ts';
import { nsPerMs } from '../../../../../core/limits.ts';
import { msg, type StructuredMessage } from '../../../../base/message.ts';
import { spanOf } from '../auth.ts';
import { firstKeyOf, inRange } from '../history/etcd_history.ts';
import type { Exchange, ExchangeLog, KeyChange, Obligation, Route } from './exchanges.ts';

/** The id of a response that is for no particular watch. */
const noWatch = -1;

/** A confirmed watch. */
interface Watch {
  readonly create: WatchCreateRequest;
  /** The first revision whose events it has not received. */
  next: number;
  /** The highest revision of an acknowledged write that it must receive. */
  due: number;
}

/** The fields of a message about an overdue response. */
type Overdue = { readonly member: string; readonly id: number; readonly ms: number };

const describeOverdue = {
  cancel: (fields: Overdue) =>
    msg(
      'api/cancellation-unconfirmed',
      '{member} does not confirm the cancellation of watch {id} within {ms} ms, although no fault disturbs it',
      fields,
    ),
  progress: ({ member, ms }: Overdue) =>
    msg(
      'api/progress-ignored',
      '{member} does not respond to a progress request within {ms} ms, although every watch of the stream has caught up',
      { member, ms },
    ),
  event: (fields: Overdue) =>
    msg(
      'api/event-overdue',
      '{member} does not send watch {id} the event of an acknowledged write within {ms} ms, although no fault disturbs it',
      fields,
    ),
  notification: (fields: Overdue) =>
    msg(
      'api/notification-overdue',
      '{member} sends watch {id} no progress notification for {ms} ms, although no fault disturbs it',
      fields,
    ),
} satisfies Record<string, (fields: Overdue) => StructuredMessage>;

type OwedKind = keyof typeof describeOverdue;

/** Observes one stream, and adds the creation of each watch to the exchanges. */
export class WatchStream {
  private readonly log: ExchangeLog;
  private readonly route: Route;
  /**
   * The unconfirmed creations, each with the watches that must have been canceled before its confirmation.
   */
  private readonly pending: {
    readonly create: WatchCreateRequest;
    readonly exchange: Exchange;
    readonly canceled: readonly Watch[];
  }[] = [];
  private readonly active = new Map<number, Watch>();
  /** The ids in use. A compaction ends a watch, but only the client frees its id. */
  private readonly taken = new Set<number>();
  private readonly cancelRequests = new Set<number>();
  private readonly canceling: Watch[] = [];
  /** Whether the client chose an id that cannot be told from another one. */
  private isAmbiguous = false;
  private readonly isRead: () => boolean;
  private readonly owed = new Map<`${OwedKind} ${number}`, Obligation>();
  /** The last response, and the last one that was not a progress notification. */
  private respondedNs: number;
  private busyNs = 0;
  /** When the obligations that a disturbance has ended are next renewed. */
  private renewalNs = 0;
  /** The highest revision in a header. */
  private revision = 0;
  private isClosed = false;

  /** `isRead` returns whether the client is known to read each response at once. */
  constructor(log: ExchangeLog, route: Route, isRead: () => boolean) {
    this.log = log;
    this.route = route;
    this.isRead = isRead;
    this.respondedNs = log.clock.nowNs;
    log.changeListeners.add(this.onChange);
  }

  /** Must be called when either end closes the stream. */
  close(): void {
    this.isClosed = true;
    this.log.changeListeners.delete(this.onChange);
    for (const { exchange } of this.pending) this.log.release(exchange);
  }

  /** A fault may have broken the connection unnoticed, unless a response has arrived since. */
  private get isLive(): boolean {
    const { log, route } = this;
    const isConnected = log.disturbedNs(route.member) < this.respondedNs || !log.calm.hasHadFault;
    return !this.isClosed && !this.isAmbiguous && this.isRead() && isConnected;
  }

  private require(kind: OwedKind, id: number, withinMs: number): void {
    const { log, route } = this;
    const key = `${kind} ${id}` as const;
    if (withinMs === Infinity || log.obligations.has(this.owed.get(key) as Obligation)) return;
    const obligation = log.require(route.member, withinMs, (ms) => {
      if (!this.isLive) return;
      // Another response may have taken the slot. A member then drops progress, and retries events.
      if (log.timing.hasFewWatchSlots && kind !== 'cancel' && this.respondedNs >= obligation.sinceNs) {
        const watch = this.active.get(id);
        return watch && this.requireUpdates(id, watch);
      }
      const description = describeOverdue[kind]({ member: `n${route.member}`, id, ms });
      log.streamProblems.push({ subject: 'responses', description, atNs: obligation.dueNs });
    });
    this.owed.set(key, obligation);
  }

  private release(kind: OwedKind, id: number): void {
    this.log.obligations.delete(this.owed.get(`${kind} ${id}`) as Obligation);
    this.owed.delete(`${kind} ${id}`);
  }

  private readonly onChange = ({ key, filter }: KeyChange, revision: number): void => {
    for (const [id, watch] of this.active) {
      const { create } = watch;
      const isWatched =
        inRange(key, firstKeyOf(create), create.range_end) && !create.filters?.includes(filter);
      if (!isWatched || revision < watch.next) continue;
      watch.due = Math.max(watch.due, revision);
      this.requireUpdates(id, watch);
    }
  };

  private requireUpdates(id: number, watch: Watch): void {
    const { create, next, due } = watch;
    const { responseMs, notificationMs } = this.log.timing;
    const withinMs = responseMs + this.silenceMs(watch);
    if (due >= next) this.require('event', id, withinMs);
    // A member skips one notification after an event, and varies the interval.
    if (create.progress_notify === true && this.hasStarted(create))
      this.require('notification', id, 3 * notificationMs + withinMs);
  }

  /**
   * Returns how long a watcher that is behind can go without events. It gets a batch of revisions in every
   * sync, but a filter may drop all events of each batch that is left.
   */
  private silenceMs({ create, next }: Watch): number {
    const { timing, revision } = this.log;
    const dropped = (create.filters?.length ?? 0) > 0 ? Math.max(0, revision + 1 - next) : 0;
    return (1 + Math.floor(dropped / timing.watchBatchRevisions)) * timing.watchSyncMs;
  }

  private hasStarted({ start_revision: start = 0 }: WatchCreateRequest): boolean {
    return start <= this.revision;
  }

  /** Whether the stream has a watch, and none that a compaction has ended and the client has not canceled. */
  get takesProgressRequests(): boolean {
    return this.active.size > 0 && this.active.size === this.taken.size;
  }

  /** Whether every watch has been silent for longer than one that is behind can be. */
  private get hasCaughtUp(): boolean {
    const { log, route } = this;
    // A snapshot puts every watcher behind.
    const silentMs = (log.clock.nowNs - Math.max(this.busyNs, log.disturbedNs(route.member))) / nsPerMs;
    return (
      this.pending.length === 0 &&
      this.takesProgressRequests &&
      [...this.active].every(
        ([id, watch]) =>
          !this.owed.has(`cancel ${id}`) && this.hasStarted(watch.create) && this.silenceMs(watch) < silentMs,
      )
    );
  }

  onRequest(request: WatchRequest): void {
    const { responseMs } = this.log.timing;
    if (request.kind === 'progress') {
      if (this.hasCaughtUp) this.require('progress', noWatch, responseMs);
    } else if (request.kind === 'cancel') {
      const { watch_id: id } = request.cancel;
      const watch = this.active.get(id);
      this.cancelRequests.add(id);
      if (watch === undefined) return;
      this.canceling.push(watch);
      this.require('cancel', id, responseMs);
    } else if (request.kind === 'create') {
      const { create } = request;
      // Larger ids are clamped when they are decoded.
      this.isAmbiguous ||=
        create.watch_id === noWatch || Math.abs(create.watch_id ?? 0) >= Number.MAX_SAFE_INTEGER;
      const exchange = this.log.begin(this.route, { kind: 'watch', watch: create });
      this.pending.push({ create, exchange, canceled: this.canceling.splice(0) });
      if (!this.isLive) for (const each of this.pending) this.log.release(each.exchange);
    }
  }

  onResponse(response: WatchResponse): void {
    if (this.isAmbiguous) return;
    const field = response.created ? this.onCreated(response) : this.onUpdate(response);
    this.renewObligations(response);
    if (this.respondedNs >= this.renewalNs) {
      this.renewalNs = this.respondedNs + this.log.timing.roundMs * nsPerMs;
      for (const [id, watch] of this.active) this.requireUpdates(id, watch);
    }
    if (field === null) return;
    const description = msg(
      'api/wrong-watch-response',
      "{member} sends a response for watch {id} whose {field} does not fit the stream's requests",
      { member: `n${this.route.member}`, id: response.watch_id, field },
    );
    this.log.streamProblems.push({ subject: 'streams', description, atNs: this.log.clock.nowNs });
  }

  private renewObligations({ watch_id: id, created, canceled, events, header }: WatchResponse): void {
    this.respondedNs = this.log.clock.nowNs;
    this.revision = Math.max(this.revision, header.revision);
    this.log.revision = Math.max(this.log.revision, header.revision);
    if (created || canceled || events.length > 0) this.busyNs = this.respondedNs;
    if (created && canceled) return;
    if (id === noWatch) return this.release('progress', id);
    this.release('notification', id);
    if (canceled) this.release('cancel', id);
    if (canceled || events.length > 0) this.release('event', id);
    const watch = this.active.get(id);
    if (watch === undefined) return;
    watch.next = Math.max(watch.next, (events.at(-1)?.kv.mod_revision ?? 0) + 1);
    this.requireUpdates(id, watch);
  }

  /** Returns the field that is wrong, or null. */
  private onCreated(response: WatchResponse): string | null {
    const { watch_id: id, cancel_reason: reason } = response;
    const next = this.pending.shift();
    if (next === undefined) return 'created';
    const { create, exchange, canceled } = next;
    const { watch_id: wanted = 0, start_revision: start = 0 } = create;
    const { low, high } = spanOf(firstKeyOf(create), create.range_end);
    const isEmpty = high !== null && high <= low;
    if (response.canceled) {
      // The reason has the text of an error, sometimes after its gRPC code.
      const error = errorNames.find((name) => reason.endsWith(errors[name].message));
      if (error === undefined) this.log.release(exchange);
      else this.log.complete(exchange, errors[error]);
      // A client would take the rejection for the end of the watch that has this id.
      if (id !== noWatch && this.active.has(id)) return 'watch_id';
      return error !== undefined || isEmpty || start < 0 || (wanted !== 0 && this.taken.has(wanted))
        ? null
        : 'cancel_reason';
    }
    this.log.complete(exchange, { kind: 'watch', watch: response });
    const isWrongId = this.active.has(id) || (wanted === 0 ? id < 0 : id !== wanted);
    const isCancelIgnored = canceled.some((watch) => [...this.active.values()].includes(watch));
    this.active.set(id, { create, next: start || response.header.revision + 1, due: 0 });
    this.taken.add(id);
    return isWrongId ? 'watch_id' : isEmpty || isCancelIgnored ? 'created' : null;
  }

  private onUpdate({
    watch_id: id,
    canceled,
    compact_revision,
    cancel_reason,
    events,
    fragment,
  }: WatchResponse): string | null {
    const watch = this.active.get(id)?.create;
    if (canceled) {
      this.active.delete(id);
      if (compact_revision !== 0 || cancel_reason !== '') return null;
      return this.taken.delete(id) && this.cancelRequests.has(id) ? null : 'canceled';
    }
    if (watch === undefined) return id === noWatch && events.length === 0 ? null : 'watch_id';
    if (fragment && watch.fragment !== true) return 'fragment';
    if (events.length === 0 && watch.progress_notify !== true) return 'events';
    return watch.prev_kv !== true && events.some(({ prev_kv }) => prev_kv !== undefined) ? 'prev_kv' : null;
  }
}
