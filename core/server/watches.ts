/**
 * Clients' watch streams: their requests go in, and answers come out as fast as each client takes them. A slow client never holds up the
 * store: its watchers fall behind and catch up later (core/store/watch).
 */
import { errors } from '../api/errors.ts';
import type { WatchRequest, WatchResponse } from '../api/watch.ts';
import { type ByteString, fromText } from '../base/bytes.ts';
import { nsPerMs } from '../limits.ts';
import type { StreamId } from '../ports.ts';
import type { AuthErrorName } from '../store/auth/errors.ts';
import type { WatchResponse as Answer } from '../store/watch/messages.ts';
import type { WatchStream } from '../store/watch/watch_stream.ts';
import type { RequestContext } from './pending.ts';
import { Timer } from './ports.ts';

interface Client {
  readonly id: StreamId;
  readonly stream: WatchStream;
  readonly token: ByteString | undefined;
  /** Requests that wait because the answers to earlier ones fill their buffer. */
  readonly requests: WatchRequest[];
  /** Answers that the client can take now. */
  window: number;
}

/** Refusals whose reason the client learns, with the name that Go prints for their code. */
const explainedErrors: ReadonlyMap<AuthErrorName, string> = new Map([
  ['invalidAuthToken', 'Unauthenticated'],
  ['authOldRevision', 'InvalidArgument'],
  ['userEmpty', 'InvalidArgument'],
]);

export class Watches {
  private readonly context: RequestContext;
  /** Whose token this member can't know yet. */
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

  /** Sends what writes and rounds have made ready, and arms the timers that are needed. Call it after every input while there are clients. */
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
    const answers = stream.takeResponses(client.window);
    client.window -= answers.length;
    for (const answer of answers) {
      this.context.config.failpoint('beforeSendWatchResponse');
      this.context.ports.network.sendWatch(client.id, this.complete(answer));
    }
    // Taking answers makes room for the next requests.
    if (answers.length > 0 && requests.length > 0) this.serve(client);
  }

  /** A simple token is known to a member that has applied its login; until then the stream's requests wait. */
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
   * Permission is checked when a watcher is made, with the range as the client sent it. Returns why it is refused, as Go prints a gRPC
   * error, or null. Three reasons a client can do something about; for all others it only learns that permission is denied.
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
    const shown = code === undefined ? errors.permissionDenied : errors[error];
    return fromText(`rpc error: code = ${code ?? 'PermissionDenied'} desc = ${shown.message}`);
  }

  private complete(answer: Answer): WatchResponse {
    const { revision, ...rest } = answer;
    const { config, state, node } = this.context;
    const header = {
      cluster_id: config.clusterId,
      member_id: state.ids.foreign(config.id),
      revision,
      raft_term: node.term,
    };
    return { header, ...rest };
  }

  /** Ends all streams: the member stops. */
  closeAll(reason: string): void {
    for (const id of this.clients.keys()) {
      this.context.ports.network.closeWatch(id, reason);
      this.closed(id);
    }
  }
}
