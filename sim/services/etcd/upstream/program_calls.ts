/**
 * Records the calls that programs make to upstream members, from the members' own sockets.
 *
 *     program --gRPC--------------------------------> :2379 --> grpc_tap.ts --> ProgramRecorder
 *     program --JSON--> the member's gateway --gRPC--> :2379 -->
 *
 * A call starts when the member reads the last byte of the request, before which it cannot have an effect. It
 * returns when the member writes the last byte of the response, whether or not the program receives it.
 * Without a response, its outcome stays unknown.
 *
 * The JSON gateway is a gRPC client of its own member, so its calls are recorded under the member's name. A
 * call that may change the store and cannot be recorded is a gap in the history (`CallHistory.gaps`).
 */
import { type ClientResponse, type RequestKind, watchRpc } from '../../../../core/api/rpcs.ts';
import { bytes, message, messageSchema } from '../../../../core/api/schema.ts';
import {
  decodeMessage,
  decodeRequest,
  decodeResponse,
  decodeWatchResponse,
  kindsByPath,
  requestOf,
  rpcOf,
  zeroMessage,
} from '../../../../core/api/wire.ts';
import { type ByteString, fromText } from '../../../../core/base/bytes.ts';
import { ProtobufError } from '../../../../core/base/protobuf.ts';
import { isReadOnly } from '../../../../core/client/calls.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import type { ProcessHost } from '../../../run/machines/process.ts';
import type { ExchangeLog } from '../checkers/api/exchanges.ts';
import { WatchStream } from '../checkers/api/watch_streams.ts';
import { ProgramRecorder, type ServingMember, WatchRecorder } from '../clients/program_recorder.ts';
import type { BaseCluster } from '../cluster/base_cluster.ts';
import { clientPort } from '../service.ts';
import { errorOf, isOfChannel } from './channel.ts';
import { statusOf } from './grpc_connection.ts';
import { type CallObserver, type ConnectionObserver, type GrpcHeaders, GrpcTap } from './grpc_tap.ts';

/** The services that can change keys, leases or users. A later release may add methods to them. */
const writingServices = /^\/(?:v3lockpb|v3electionpb|etcdserverpb\.(?:KV|Lease|Auth))\b/;
/** Their methods that only read, and that have no `RequestKind`. */
const readingMethods = /\/(?:Leader|Observe|RangeStream|AuthStatus)$/;

/** The parts of the lock and election services' requests that determine which keys the member writes. */
const named = messageSchema('Named', { name: bytes(1) });
const ofLeader = messageSchema('OfLeader', {
  leader: message(1, messageSchema('Leader', { key: bytes(2) })),
});

/** Returns the prefix of the keys that an unrecorded method may write, or null if that is unknown. */
function writtenPrefix(path: string, request: Uint8Array): ByteString | null {
  if (/\/(?:Lock|Unlock|Campaign)$/.test(path)) return decodeMessage(named, request).name;
  return /\/(?:Proclaim|Resign)$/.test(path) ? decodeMessage(ofLeader, request).leader.key : null;
}

function onlyReads(kind: RequestKind | undefined): boolean {
  return (
    kind !== undefined && kind !== 'txn' && isReadOnly(requestOf(kind, zeroMessage(rpcOf(kind).request)))
  );
}

function tokenOf(headers: GrpcHeaders): ByteString | undefined {
  // The JSON gateway passes the token on under the second name (etcd: AuthInfoFromCtx).
  const given = headers.get('token') ?? headers.get('authorization');
  return given === undefined ? undefined : fromText(given.replace(/^Bearer /, ''));
}

/** The calls of all programs to one cluster. */
export class ProgramCalls {
  readonly recorder: ProgramRecorder;
  private readonly cluster: BaseCluster;

  constructor(cluster: BaseCluster) {
    this.cluster = cluster;
    this.recorder = new ProgramRecorder(cluster);
  }

  /** Observes a member's process. Call it at each start, before the process runs. */
  attach({ tcp, world, machine }: ProcessHost): void {
    tcp.tapAccepted = ({ local, remote, path }) => {
      if (local.port !== clientPort || isOfChannel(path)) return undefined;
      const client = world.nameOf(remote.machine);
      if (this.cluster.clusterState.options.imported !== undefined && remote.machine !== local.machine)
        this.cluster.history.gaps.set(
          null,
          msg(
            'upstream/gap-imported',
            '{client} may use imported keys, whose writes are not in the history',
            {
              client,
            },
          ),
        );
      return new GrpcTap(
        new ProgramConnection(this.recorder, this.cluster.clusterState.exchanges, client, machine),
      );
    };
  }
}

/** Records the calls on one connection. */
export class ProgramConnection implements ConnectionObserver {
  private readonly recorder: ProgramRecorder;
  private readonly client: string;
  private readonly exchanges: ExchangeLog;
  private readonly member: ServingMember;

  constructor(recorder: ProgramRecorder, exchanges: ExchangeLog, client: string, member: ServingMember) {
    this.exchanges = exchanges;
    this.recorder = recorder;
    this.client = client;
    this.member = member;
  }

  onCall(headers: GrpcHeaders): CallObserver | null {
    const { client } = this;
    const path = headers.get(':path') ?? '';
    const kind = kindsByPath.get(path);
    const isWatch = path === watchRpc.grpcPath;
    const isUnknownWrite = kind === undefined && writingServices.test(path) && !readingMethods.test(path);
    if (kind === undefined && !isWatch && !isUnknownWrite) return null;
    const method = path.slice(1);
    const encoding = headers.get('grpc-encoding') ?? 'identity';
    if (encoding !== 'identity') {
      // A history is still valid without some of its reads.
      if (isWatch || onlyReads(kind)) return null;
      const reason = msg(
        'upstream/gap-compressed',
        '{client} compressed a call of {method} with {encoding}, and such calls cannot be recorded',
        { client, method, encoding },
      );
      return { onRequest: () => this.addGap(null, reason) };
    }
    if (kind !== undefined) return this.observeCalls(kind, headers);
    if (isWatch) return this.observeWatches(headers);
    const reason = msg(
      'upstream/gap-method',
      '{client} called {method}, whose writes happen inside the member and cannot be recorded',
      { client, method },
    );
    return { onRequest: this.decoding((request) => this.addGap(writtenPrefix(path, request), reason)) };
  }

  onUndecodable(): void {
    this.addGap(
      null,
      msg(
        'upstream/gap-undecodable',
        'a connection of {client} has data that cannot be decoded, so not all of its calls are recorded',
        { client: this.client },
      ),
    );
  }

  /** Observes a unary call, or a stream of lease renewals, to which a member responds in order. */
  private observeCalls(kind: RequestKind, headers: GrpcHeaders): CallObserver {
    const { recorder, client, member } = this;
    const token = tokenOf(headers);
    const pending: ((response: ClientResponse) => void)[] = [];
    return {
      onRequest: this.decoding((encoded) => {
        const request = decodeRequest(kind, encoded);
        const id = recorder.cluster.history.nextId();
        const complete = recorder.begin(request, {
          id,
          client,
          server: member.number,
          event: member.cause,
          token,
        });
        const exchange = this.exchanges.begin(
          { member: member.number, token, operation: id, deadlineNs: 0 },
          request,
        );
        pending.push((response) => {
          complete(response);
          this.exchanges.complete(exchange, response);
        });
      }),
      onResponse: this.decoding((encoded) => pending.shift()?.(decodeResponse(kind, encoded))),
      onTrailers(trailers) {
        // The error is the stream's. A member reports "no leader" even while a renewal is in progress.
        if (kind !== 'lease_keep_alive') pending.shift()?.(errorOf(statusOf(trailers)));
      },
    };
  }

  private observeWatches(headers: GrpcHeaders): CallObserver {
    const observers = [
      new WatchRecorder(this.recorder.cluster, this.client, this.member),
      new WatchStream(this.exchanges, { member: this.member.number, token: tokenOf(headers) }, () => false),
    ];
    return {
      onRequest: this.decoding((encoded) => {
        const request = decodeMessage(watchRpc.request, encoded);
        for (const each of observers) each.onRequest(request);
      }),
      onResponse: this.decoding((encoded) => {
        const response = decodeWatchResponse(encoded);
        for (const each of observers) each.onResponse(response);
      }),
    };
  }

  /** Wraps a handler that decodes a message, because a program may send any bytes. */
  private decoding(handle: (encoded: Uint8Array) => unknown): (encoded: Uint8Array) => void {
    return (encoded) => {
      try {
        handle(encoded);
      } catch (error) {
        if (!(error instanceof ProtobufError)) throw error;
        this.onUndecodable();
      }
    };
  }

  private addGap(prefix: ByteString | null, reason: StructuredMessage): void {
    const { gaps } = this.recorder.cluster.history;
    if (!gaps.has(prefix)) gaps.set(prefix, reason);
  }
}
