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
import { type ClientResponse, type RequestKind, requestKinds, watchRpc } from '../../../../core/api/rpcs.ts';
import { bytes, message, messageSchema } from '../../../../core/api/schema.ts';
import {
  decodeMessage,
  decodeRequest,
  decodeResponse,
  decodeWatchResponse,
  requestOf,
  rpcOf,
  zeroMessage,
} from '../../../../core/api/wire.ts';
import { type ByteString, fromText } from '../../../../core/base/bytes.ts';
import { ProtobufError } from '../../../../core/base/protobuf.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import type { ProcessHost } from '../../../run/machines/process.ts';
import { isAboutAuth } from '../checkers/auth.ts';
import { isCheckedRequest } from '../checkers/history/etcd_history.ts';
import { ProgramRecorder, WatchRecorder } from '../clients/program_recorder.ts';
import type { BaseCluster } from '../cluster/base_cluster.ts';
import { clientPort, errorOf, isOfChannel } from './channel.ts';
import { statusOf } from './grpc_connection.ts';
import { type CallObserver, type ConnectionObserver, type GrpcHeaders, GrpcTap } from './grpc_tap.ts';

const kindsByPath = new Map(requestKinds.map((kind) => [rpcOf(kind).grpcPath, kind]));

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

function isRecorded(kind: RequestKind): boolean {
  const request = requestOf(kind, zeroMessage(rpcOf(kind).request));
  return isCheckedRequest(request) || isAboutAuth(request);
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
      if (this.cluster.world.options.imported !== undefined && remote.machine !== local.machine)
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
      return new GrpcTap(new ProgramConnection(this.recorder, client, machine));
    };
  }
}

/** Records the calls on one connection. */
export class ProgramConnection implements ConnectionObserver {
  private readonly recorder: ProgramRecorder;
  private readonly client: string;
  private readonly member: { readonly cause: number };

  /** `member.cause` is the trace event that the member is handling. */
  constructor(recorder: ProgramRecorder, client: string, member: { readonly cause: number }) {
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
    if (kind === undefined ? !isWatch && !isUnknownWrite : !isRecorded(kind)) return null;
    const method = path.slice(1);
    const encoding = headers.get('grpc-encoding') ?? 'identity';
    if (encoding !== 'identity') {
      // A history is still valid without some of its reads.
      if (isWatch || kind === 'range') return null;
      const reason = msg(
        'upstream/gap-compressed',
        '{client} compressed a call of {method} with {encoding}, and such calls cannot be recorded',
        { client, method, encoding },
      );
      return { onRequest: () => this.addGap(null, reason) };
    }
    if (kind !== undefined) return this.observeCalls(kind, headers);
    if (isWatch) return this.observeWatches();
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
    // The JSON gateway passes the token on under the second name (etcd: AuthInfoFromCtx).
    const given = headers.get('token') ?? headers.get('authorization');
    const token = given === undefined ? undefined : fromText(given.replace(/^Bearer /, ''));
    const pending: ((response: ClientResponse) => void)[] = [];
    return {
      onRequest: this.decoding((encoded) => {
        const request = decodeRequest(kind, encoded);
        const id = recorder.cluster.history.nextId();
        pending.push(recorder.begin(request, { id, client, event: member.cause, token }));
      }),
      onResponse: this.decoding((encoded) => pending.shift()?.(decodeResponse(kind, encoded))),
      onTrailers(trailers) {
        // The error is the stream's. A member reports "no leader" even while a renewal is in progress.
        if (kind !== 'lease_keep_alive') pending.shift()?.(errorOf(statusOf(trailers)));
      },
    };
  }

  private observeWatches(): CallObserver {
    const watches = new WatchRecorder(this.recorder.cluster, this.client);
    return {
      onRequest: this.decoding((encoded) => watches.onRequest(decodeMessage(watchRpc.request, encoded))),
      onResponse: this.decoding((encoded) => watches.onResponse(decodeWatchResponse(encoded))),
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
