/**
 * Connects clients' watch streams to the store, with per-client flow control. A slow client never blocks the
 * store: its watchers fall behind and catch up later (core/store/watch).
 */
import { errors } from '../api/errors.ts';
import type { WatchRequest, WatchResponse } from '../api/watch.ts';
import { type ByteString, fromText } from '../base/bytes.ts';
import { nsPerMs } from '../limits.ts';
import type { StreamId } from '../ports.ts';
import type { AuthErrorName } from '../store/auth/errors.ts';
import type { WatchResponse as StoreWatchResponse } from '../store/watch/messages.ts';
import type { WatchStream } from '../store/watch/watch_stream.ts';
import type { RequestContext } from './pending.ts';
import { Timer } from './ports.ts';

interface Client {
  readonly id: StreamId;
  readonly stream: WatchStream;
  readonly token: ByteString | undefined;
  /**
   * Watch requests that wait because the stream's control buffer is full, or because this member has not yet
   * applied the login that issued the client's auth token.
   */
  readonly requests: WatchRequest[];
  /** Flow control window: the number of responses that the client can accept now. */
  window: number;
}

/**
 * The auth errors that a watch client receives unchanged, each with Go's name for its gRPC code. Other auth
 * errors are reported as permission denied.
 */
const explainedErrors: ReadonlyMap<AuthErrorName, string> = new Map([
  ['invalidAuthToken', 'Unauthenticated'],
  ['authOldRevision', 'InvalidArgument'],
  ['userEmpty', 'InvalidArgument'],
]);

export class Watches {
  private readonly context: RequestContext;
  /** Clients whose auth token was issued at an index that this member has not applied yet. */
  private readonly awaitingToken = new Set<Client>();
  readonly clients = new Map<StreamId, Client>();
  private readonly byStream = new Map<WatchStream, Client>();
  private syncArmed = false;
  private victimsArmed = false;

  constructor(context: RequestContext) {
    this.context = context;
  }

  open(id: StreamId, window: number, token: ByteString | undefined): void {
    const { state, ports, config } = this.context;
    const known = state.membership.version !== null;
    if (!known || state.membership.get(config.id)?.isLearner === true) {
      const { message } = known ? errors.notSupportedForLearner : errors.notCapable;
      ports.network.closeWatch(id, message);
      return;
    }
    const stream = state.watches.openStream(ports.clock.nowNs(), ports.random);
    const client: Client = { id, stream, token, requests: [], window };
    this.clients.set(id, client);
    this.byStream.set(stream, client);
  }

  request(id: StreamId, request: WatchRequest): void {
    const client = this.clients.get(id);
    if (client === undefined) return;
    client.requests.push(request);
    this.serve(client);
  }

  taken(id: StreamId, count: number): void {
    const client = this.clients.get(id);
    if (client === undefined) return;
    client.window += count;
    this.serve(client);
  }

  closed(id: StreamId): void {
    const client = this.clients.get(id);
    if (client === undefined) return;
    this.clients.delete(id);
    this.byStream.delete(client.stream);
    this.awaitingToken.delete(client);
    client.stream.close();
  }

  /**
   * Sends the responses that are ready and arms the sync timers. Call it after every input while there are
   * clients.
   */
  flush(): void {
    const { watches } = this.context.state;
    for (const client of this.awaitingToken) this.serve(client);
    for (const stream of watches.takeReadyStreams()) {
      const client = this.byStream.get(stream);
      if (client !== undefined) this.serve(client);
    }
    const { clock } = this.context.ports;
    const { watchSyncIntervalMs, watchVictimIntervalMs } = this.context.config;
    if (!this.syncArmed && watches.unsyncedCount > 0) {
      this.syncArmed = true;
      clock.armTimer(Timer.watchSync, watchSyncIntervalMs * nsPerMs);
    }
    if (!this.victimsArmed && watches.victimCount > 0) {
      this.victimsArmed = true;
      clock.armTimer(Timer.watchVictims, watchVictimIntervalMs * nsPerMs);
    }
  }

  onSyncTimer(): void {
    this.syncArmed = false;
    this.context.config.failpoint('beforeSyncWatchers');
    this.context.state.watches.syncUnsynced();
  }

  onVictimTimer(): void {
    this.victimsArmed = false;
    this.context.config.failpoint('beforeMoveVictims');
    this.context.state.watches.syncVictims();
  }

  private serve(client: Client): void {
    const { stream, requests } = client;
    while (requests.length > 0 && stream.acceptsRequests && this.knowsToken(client))
      this.handle(client, requests.shift() as WatchRequest);
    if (client.window <= 0) return;
    const responses = stream.takeResponses(client.window);
    client.window -= responses.length;
    for (const response of responses) {
      this.context.config.failpoint('beforeSendWatchResponse');
      this.context.ports.network.sendWatch(client.id, this.complete(response));
    }
    // Sending responses frees buffer space for queued requests.
    if (responses.length > 0 && requests.length > 0) this.serve(client);
  }

  /**
   * Whether this member has applied the login that issued the client's auth token. Until it has, the stream's
   * requests stay queued.
   */
  private knowsToken(client: Client): boolean {
    const { token } = client;
    const known =
      token === undefined || this.context.state.auth.awaitedIndex(token) <= this.context.applier.appliedIndex;
    if (known) this.awaitingToken.delete(client);
    else this.awaitingToken.add(client);
    return known;
  }

  private handle({ stream, token }: Client, request: WatchRequest): void {
    if (request.kind === 'cancel') stream.cancel(request.cancel.watch_id);
    else if (request.kind === 'progress') {
      this.context.config.failpoint('beforeProgressIfSync');
      stream.requestProgress();
    } else if (request.kind === 'create') {
      const refusal = this.refusalOf(token, request.create.key, request.create.range_end);
      if (refusal === null) stream.create(request.create);
      else stream.refuse(refusal);
    }
  }

  /**
   * Checks permission for a new watcher, using the range exactly as the client sent it. Returns the error
   * formatted as Go prints a gRPC error, or null. Errors not in `explainedErrors` are reported as permission
   * denied.
   */
  private refusalOf(
    token: ByteString | undefined,
    key: ByteString,
    rangeEnd: ByteString | undefined,
  ): ByteString | null {
    const { auth } = this.context.state;
    const info = auth.authInfo(token, this.context.ports.clock.nowNs());
    const losesEnd = rangeEnd === '\0' && this.context.config.bugs.has('open-end-as-single-key');
    const end = losesEnd ? undefined : rangeEnd;
    const error = info.kind === 'ok' ? auth.checkRange(info.value, key, end) : info.error;
    if (error === null) return null;
    const code = explainedErrors.get(error);
    const reported = code === undefined ? errors.permissionDenied : errors[error];
    return fromText(`rpc error: code = ${code ?? 'PermissionDenied'} desc = ${reported.message}`);
  }

  private complete(response: StoreWatchResponse): WatchResponse {
    const { revision, ...rest } = response;
    const { config, state, node } = this.context;
    const header = {
      cluster_id: config.clusterId,
      member_id: state.ids.foreign(config.id),
      revision,
      raft_term: node.term,
    };
    return { header, ...rest };
  }

  /** Closes all streams because the member is stopping. */
  closeAll(reason: string): void {
    for (const id of this.clients.keys()) {
      this.context.ports.network.closeWatch(id, reason);
      this.closed(id);
    }
  }
}
