/**
 * Checks the protocol of a watch stream: ids, confirmations, cancellations and options. ../watches.ts checks
 * the events of each watch.
 */
import { errorNames, errors } from '../../../../../core/api/errors.ts';
import type { WatchCreateRequest, WatchRequest, WatchResponse } from '../../../../../core/api/watch.ts';
import { msg } from '../../../../base/message.ts';
import { spanOf } from '../auth.ts';
import { firstKeyOf } from '../history/etcd_history.ts';
import type { Exchange, ExchangeLog, Route } from './exchanges.ts';

/** The id of a response that is for no particular watch. */
const noWatch = -1;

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
    readonly canceled: readonly WatchCreateRequest[];
  }[] = [];
  private readonly active = new Map<number, WatchCreateRequest>();
  /** The ids in use. A compaction ends a watch, but only the client frees its id. */
  private readonly taken = new Set<number>();
  private readonly cancelRequests = new Set<number>();
  private readonly canceling: WatchCreateRequest[] = [];
  /** Whether the client chose an id that cannot be told from another one. */
  private isAmbiguous = false;

  constructor(log: ExchangeLog, route: Route) {
    this.log = log;
    this.route = route;
  }

  onRequest(request: WatchRequest): void {
    if (request.kind === 'cancel') {
      const watch = this.active.get(request.cancel.watch_id);
      this.cancelRequests.add(request.cancel.watch_id);
      if (watch !== undefined) this.canceling.push(watch);
    } else if (request.kind === 'create') {
      const { create } = request;
      // Larger ids are clamped when they are decoded.
      this.isAmbiguous ||=
        create.watch_id === noWatch || Math.abs(create.watch_id ?? 0) >= Number.MAX_SAFE_INTEGER;
      const exchange = this.log.begin(this.route, { kind: 'watch', watch: create });
      this.pending.push({ create, exchange, canceled: this.canceling.splice(0) });
    }
  }

  onResponse(response: WatchResponse): void {
    if (this.isAmbiguous) return;
    const field = response.created ? this.onCreated(response) : this.onUpdate(response);
    if (field === null) return;
    const description = msg(
      'api/wrong-watch-response',
      "{member} sends a response for watch {id} whose {field} does not fit the stream's requests",
      { member: `n${this.route.member}`, id: response.watch_id, field },
    );
    this.log.streamProblems.push({ description, atNs: this.log.clock.nowNs });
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
      if (error !== undefined) this.log.complete(exchange, errors[error]);
      // A client would take the rejection for the end of the watch that has this id.
      if (id !== noWatch && this.active.has(id)) return 'watch_id';
      return error !== undefined || isEmpty || start < 0 || (wanted !== 0 && this.taken.has(wanted))
        ? null
        : 'cancel_reason';
    }
    this.log.complete(exchange, { kind: 'watch', watch: response });
    const isWrongId = this.active.has(id) || (wanted === 0 ? id < 0 : id !== wanted);
    const isCancelIgnored = canceled.some((watch) => [...this.active.values()].includes(watch));
    this.active.set(id, create);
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
    const watch = this.active.get(id);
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
