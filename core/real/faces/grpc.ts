/**
 * etcd's gRPC services. Most calls are one request to the member and its answer. Three are more:
 *
 * - LeaseKeepAlive: a stream in which each request gets one answer, in order.
 * - Watch: a stream of requests and one of answers, which the member sends only as fast as the connection takes them.
 * - Snapshot: the database's file in pieces, each when the one before is gone, then its SHA-256.
 *
 * A client may require a leader: its streams end when the member has known none for three election timeouts.
 */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import type { Duplex } from 'node:stream';
import { TLSSocket } from 'node:tls';
import { fileURLToPath } from 'node:url';
import {
  type handleUnaryCall,
  logVerbosity,
  type Metadata,
  type MethodDefinition,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type ServerUnaryCall,
  type ServerWritableStream,
  type ServiceDefinition,
  setLogVerbosity,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { type ErrorResponse, errors } from '../../api/errors.ts';
import type { LeaseKeepAliveRequest, LeaseKeepAliveResponse } from '../../api/lease.ts';
import type { SnapshotRequest, SnapshotResponse } from '../../api/maintenance.ts';
import {
  type ClientResponse,
  type RequestKind,
  requestKinds,
  rpcs,
  snapshotRpc,
  type SuccessResponse,
  watchRpc,
} from '../../api/rpcs.ts';
import type { WatchRequest, WatchResponse } from '../../api/watch.ts';
import { bodyOf, encodeResponse, requestOf, rpcOf } from '../../api/wire.ts';
import { type ByteString, fromBytes, fromText } from '../../base/bytes.ts';
import { type NodeId, noNode } from '../../base/ids.ts';
import {
  allUnreadBytesMax,
  keepAlivesWaitingMax,
  pairsPerTurn,
  requestBytesMax,
  unreadBytesMax,
} from '../../limits.ts';
import type { Log } from '../../ports.ts';
import { answerBytes } from '../../server/apply_kv.ts';
import type { Member } from '../../server/member.ts';
import { errorOfReason, reasonOf, RequestFailure, statusOf } from '../config/errors.ts';
import { ifInstalled, packageRoot } from '../config/package_root.ts';
import type { ServedMember } from '../host/member_host.ts';
import { toStranger } from '../security/strangers.ts';
import { gatedSocketOf } from '../security/frame_gate.ts';
import type { CertificateNames } from '../security/tokens.ts';
import {
  type MessageBytes,
  methodName,
  methodOf,
  served,
  type ServedMethod,
  serviceName,
} from './grpc_method.ts';
import type { GrpcFigures } from './metrics.ts';

/** A message may be this much larger than a request (etcd: grpcOverheadBytes). */
const overheadBytes = 512 * 1024;
const uint32Max = 2 ** 32 - 1;

/** Memory of one connection for streams and headers, in MB: thousands of watches share one. */
const sessionMemoryMb = 1024;

/** The services of etcd that are methods of the member. */
export function memberMethods(
  host: ServedMember,
  credentials: Credentials,
  monitor: LeaderMonitor,
): readonly ServedMethod[] {
  return [
    ...unaryMethods(host, credentials),
    leaseKeepAliveMethod(host, credentials, monitor),
    watchMethod(host, credentials, monitor),
    snapshotMethod(host, credentials),
  ];
}

export function newGrpcServer(streamsMax: number): Server {
  // It would print each header that it dislikes, as long and as raw as a stranger sent it.
  if (process.env['GRPC_VERBOSITY'] === undefined) setLogVerbosity(logVerbosity.NONE);
  return new Server({
    'grpc.max_receive_message_length': requestBytesMax + overheadBytes,
    'grpc.max_send_message_length': -1,
    'grpc.max_concurrent_streams': Math.min(streamsMax, uint32Max),
    'grpc-node.max_session_memory': sessionMemoryMb,
  });
}

function counted(definition: ServedMethod['definition'], bytes: MessageBytes): ServedMethod['definition'] {
  return {
    ...definition,
    requestDeserialize(message) {
      bytes.received(message.length);
      return definition.requestDeserialize(message);
    },
    responseSerialize(value) {
      const message = definition.responseSerialize(value);
      bytes.sent(message.length);
      return message;
    },
  };
}

/** Adds methods to the server, service by service. */
export function addMethods(
  server: Server,
  methods: readonly ServedMethod[],
  { bytes, calls }: { readonly bytes: MessageBytes; readonly calls: GrpcFigures },
): void {
  const services = new Map<string, ServedMethod[]>();
  for (const plain of methods) {
    const method = calls.counted(plain);
    const name = serviceName(method.definition.path);
    services.set(name, [...(services.get(name) ?? []), method]);
  }
  for (const list of services.values()) {
    const definition: Record<string, ServedMethod['definition']> = {};
    const implementation: UntypedServiceImplementation = {};
    for (const method of list) {
      const name = methodName(method.definition.path);
      definition[name] = counted(method.definition, bytes);
      implementation[name] = method.handler;
    }
    server.addService(definition as unknown as ServiceDefinition, implementation);
  }
}

/** Takes connections that others have accepted, and found to speak HTTP/2. */
export interface ConnectionInjector {
  injectConnection(connection: Duplex): void;
  drain(graceMs: number): void;
  destroy(): void;
}

export function injectorOf(server: Server): ConnectionInjector {
  return server.createConnectionInjector(ServerCredentials.createInsecure());
}

/** Answers below are not counted: their number is bounded by that of the streams. */
const smallBytes = 64 * 1024;

/** Small answers always go out: whoever reads a long list may write meanwhile. */
function isLarge(response: SuccessResponse): boolean {
  const { kind } = response;
  const isOfKeys = kind === 'range' || kind === 'put' || kind === 'delete_range' || kind === 'txn';
  const bytes = isOfKeys ? answerBytes(response) : encodeResponse(response).length;
  return bytes > smallBytes;
}

type UnaryCall = ServerUnaryCall<unknown, unknown>;

/** Large answers that wait for their clients to read them. */
class Unread {
  /** Of all messages, ever. */
  private sentBytes = 0;
  private allBytes = 0;
  private readonly byClient = new Map<string, number>();

  /** The same method, whose answers are counted as they are written. */
  counted<Request, Response>(
    definition: MethodDefinition<Request, Response>,
  ): MethodDefinition<Request, Response> {
    return {
      ...definition,
      responseSerialize: (value) => {
        const bytes = definition.responseSerialize(value);
        this.sentBytes += bytes.length;
        return bytes;
      },
    };
  }

  /** Whether the client of this call leaves so much lying that it gets no more. */
  isFull(call: UnaryCall): boolean {
    if (this.allBytes <= unreadBytesMax) return false;
    const own = this.byClient.get(peerOf(call)) ?? 0;
    return own > unreadBytesMax || (own > 0 && this.allBytes > allUnreadBytesMax);
  }

  /** Answers, and counts what that has sent until the call is over. */
  note(call: UnaryCall, answer: () => void): void {
    const before = this.sentBytes;
    answer();
    const size = this.sentBytes - before;
    if (size < smallBytes || call.cancelled) return;
    const client = peerOf(call);
    this.add(client, size);
    call.once('cancelled', () => this.add(client, -size));
  }

  private add(client: string, bytes: number): void {
    this.allBytes += bytes;
    const own = (this.byClient.get(client) ?? 0) + bytes;
    if (own === 0) this.byClient.delete(client);
    else this.byClient.set(client, own);
  }
}

/** All methods with one answer for one request: they go to the member as they are. */
function unaryMethods(host: ServedMember, credentials: Credentials): readonly ServedMethod[] {
  const unread = new Unread();
  return requestKinds
    .filter((kind) => kind !== 'lease_keep_alive')
    .map((kind) => {
      const definition = unread.counted(methodOf(rpcOf(kind), 'unary'));
      return served(definition, unaryHandler(host, credentials, unread, kind));
    });
}

function unaryHandler(
  host: ServedMember,
  credentials: Credentials,
  unread: Unread,
  kind: RequestKind,
): handleUnaryCall<unknown, unknown> {
  return (call, callback) => {
    const send = (response: SuccessResponse): void =>
      unread.note(call, () => callback(null, bodyOf(response)));
    const answer = (response: ClientResponse): void => {
      if (response.kind === 'error') callback(statusOf(response));
      else if (unread.isFull(call) && isLarge(response)) callback(statusOf(errors.tooManyRequests));
      else if (response.kind === 'range' && response.range.kvs.length > pairsPerTurn)
        setTimeout(toStranger(send), 0, response);
      else send(response);
    };
    if (requiresLeader(call.metadata) && host.member.leader === noNode) answer(errors.noLeader);
    else host.call(requestOf(kind, call.request), credentials.ofCall(call), answer);
  };
}

type KeepAliveCall = ServerDuplexStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse>;

/** LeaseKeepAlive: a stream in which each request gets one answer, in order. */
function leaseKeepAliveMethod(
  host: ServedMember,
  credentials: Credentials,
  monitor: LeaderMonitor,
): ServedMethod {
  return served(methodOf(rpcs.lease_keep_alive, 'bothStream'), (call: KeepAliveCall) =>
    serveKeepAlives(host, credentials, monitor, call),
  );
}

function serveKeepAlives(
  host: ServedMember,
  credentials: Credentials,
  monitor: LeaderMonitor,
  call: KeepAliveCall,
): void {
  const requests: LeaseKeepAliveRequest[] = [];
  const token = credentials.ofCall(call);
  let isOpen = true;
  let isWaiting = false;
  let forget = (): void => undefined;
  const fail = (reason: string): void => {
    if (!isOpen) return;
    close();
    call.emit('error', statusOf(errorOfReason(reason)));
  };
  const close = (): void => {
    isOpen = false;
    forget();
  };
  let hasEnded = false;
  const next = (): void => {
    if (!isOpen || isWaiting) return;
    const request = requests.shift();
    if (requests.length === 0 && call.isPaused()) call.resume();
    if (request === undefined) {
      if (hasEnded) {
        close();
        call.end();
      }
      return;
    }
    isWaiting = true;
    host.call({ kind: 'lease_keep_alive', lease_keep_alive: request }, token, answer);
  };
  const answer = (response: ClientResponse): void => {
    if (!isOpen) return;
    if (response.kind === 'lease_keep_alive') {
      // The next one when this is gone: who does not read is not served on.
      call.write(response.lease_keep_alive, () => {
        isWaiting = false;
        next();
      });
    } else if (response.kind === 'error') fail(response.message);
  };
  if (requiresLeader(call.metadata)) forget = monitor.add(fail);
  call.on('data', (request: LeaseKeepAliveRequest) => {
    requests.push(request);
    if (requests.length > keepAlivesWaitingMax) call.pause();
    if (!isWaiting) next();
  });
  call.on('end', () => {
    hasEnded = true;
    if (!isWaiting) next();
  });
  call.on('cancelled', close);
  call.on('error', close);
}

type WatchCall = ServerDuplexStream<WatchRequest, WatchResponse>;

/** Watch: a stream of requests and a stream of answers, which the member sends only as fast as the connection takes them. */
function watchMethod(host: ServedMember, credentials: Credentials, monitor: LeaderMonitor): ServedMethod {
  return served(methodOf(watchRpc, 'bothStream'), (call: WatchCall) =>
    serveWatch(host, credentials, monitor, call),
  );
}

function serveWatch(
  host: ServedMember,
  credentials: Credentials,
  monitor: LeaderMonitor,
  call: WatchCall,
): void {
  let isOpen = true;
  let forget = (): void => undefined;
  const end = (reason: string): void => {
    if (!isOpen) return;
    isOpen = false;
    forget();
    call.emit('error', statusOf(errorOfReason(reason)));
  };
  const watch = host.openWatch(
    {
      onAnswer(response) {
        if (!isOpen) return;
        call.write(response, () => {
          if (isOpen) watch.taken(1);
        });
      },
      onClosed: end,
    },
    credentials.ofCall(call),
  );
  if (!isOpen) return;
  const close = (): void => {
    if (!isOpen) return;
    isOpen = false;
    forget();
    watch.close();
  };
  if (requiresLeader(call.metadata)) {
    forget = monitor.add((reason) => {
      watch.close();
      end(reason);
    });
  }
  call.on('data', (request: WatchRequest) => {
    if (isOpen) watch.request(request);
  });
  // The end of the requests is not the end of the watch: it goes on until the client cancels it or is gone.
  call.on('cancelled', close);
  call.on('error', close);
}

/** Bytes of the file in one message (etcd: snapshotSendBufferSize). */
const pieceBytes = 32 * 1024;

/** As etcd 3.4 sends them: without a header that says anything. */
const emptyHeader = { cluster_id: 0n, member_id: 0n, revision: 0, raft_term: 0 };

/**
 * The database in pieces, then its SHA-256, by which `snapshot restore` knows that it is whole. Rejects with RequestFailure if the token's
 * owner may not have it. Whoever does not take all of it must end it (`return`).
 */
export async function* snapshotPieces(
  host: ServedMember,
  token: ByteString | undefined,
): AsyncGenerator<SnapshotResponse, void> {
  const startedMs = performance.now();
  const backup = await host.backup(token);
  const hash = createHash('sha256');
  try {
    const { sizeBytes } = backup;
    for (let at = 0; at < sizeBytes; at += pieceBytes) {
      const piece = await backup.read(at, Math.min(pieceBytes, sizeBytes - at));
      hash.update(piece);
      const remaining_bytes = sizeBytes - at - piece.length;
      yield { header: emptyHeader, remaining_bytes, blob: fromBytes(piece) };
    }
    yield { header: emptyHeader, remaining_bytes: 0, blob: fromBytes(hash.digest()) };
    host.figures.snapshots.observe((performance.now() - startedMs) / 1000);
  } finally {
    await backup.close();
  }
}

/** Sends a piece when the one before is gone. `write` calls back when it is; `gone` resolves when nobody reads any more. */
export async function sendSnapshot(
  pieces: AsyncIterable<SnapshotResponse>,
  write: (piece: SnapshotResponse, sent: () => void) => void,
  gone: Promise<false>,
): Promise<void> {
  for await (const piece of pieces) {
    const sent = new Promise<true>((resolve) => write(piece, () => resolve(true)));
    if (!(await Promise.race([gone, sent]))) return;
  }
}

/** Why there is no (more of a) snapshot: the member's own reason, or that its file can't be read. */
export function snapshotError(failure: unknown): ErrorResponse {
  if (failure instanceof RequestFailure) return failure.response;
  return errorOfReason(reasonOf(failure));
}

function snapshotMethod(host: ServedMember, credentials: Credentials): ServedMethod {
  const definition = methodOf(snapshotRpc, 'serverStream');
  return served(definition, (call: ServerWritableStream<SnapshotRequest, SnapshotResponse>) => {
    const gone = new Promise<false>((resolve) => call.once('cancelled', () => resolve(false)));
    const pieces = snapshotPieces(host, credentials.ofCall(call));
    sendSnapshot(pieces, (piece, sent) => void call.write(piece, sent), gone).then(
      () => call.end(),
      (failure: unknown) => {
        call.emit('error', statusOf(snapshotError(failure)));
      },
    );
  });
}

/** What all kinds of calls have. */
function peerOf(call: Pick<UnaryCall, 'getPeer'>): string {
  const socket = gatedSocketOf(call);
  return socket === null ? call.getPeer() : `${socket.remoteAddress}:${socket.remotePort}`;
}

type SurfaceCall = Pick<UnaryCall, 'metadata' | 'getAuthContext'>;

/** Tells who calls: by a token, or, with --client-cert-auth, by the certificate's name. */
export class Credentials {
  /** Null: certificates name nobody. */
  private readonly names: CertificateNames | null;

  constructor(names: CertificateNames | null) {
    this.names = names;
  }

  ofCall(call: SurfaceCall): ByteString | undefined {
    return (
      firstOf(call.metadata, 'token') ?? firstOf(call.metadata, 'authorization') ?? this.ofCertificate(call)
    );
  }

  private ofCertificate(call: SurfaceCall): ByteString | undefined {
    if (this.names === null) return undefined;
    const socket = gatedSocketOf(call);
    const certificate =
      socket instanceof TLSSocket ? socket.getPeerCertificate() : call.getAuthContext()?.sslPeerCertificate;
    const name = certificate?.subject?.CN;
    return typeof name === 'string' && name !== '' ? this.names.tokenFor(name) : undefined;
  }

  /** The same for a request of the JSON gateway, whose connection has no name of its own (etcd, too, refuses to take it). */
  ofHeader(authorization: string | undefined): ByteString | undefined {
    return authorization === undefined || authorization === '' ? undefined : fromText(authorization);
  }
}

function firstOf(metadata: Metadata, name: string): ByteString | undefined {
  const [value] = metadata.get(name);
  return typeof value === 'string' ? fromText(value) : undefined;
}

/** Whether the caller wants no answer from a member that knows no leader (clientv3: WithRequireLeader). */
function requiresLeader(metadata: Metadata): boolean {
  return metadata.get('hasleader')[0] === 'true';
}

/** Election timeouts without a leader after which streams that need one are ended (etcd: maxNoLeaderCnt). */
const leaderlessMax = 3;

/** Ends streams of clients that require a leader when there is none for some time. */
export class LeaderMonitor {
  private readonly member: Pick<Member, 'leader'>;
  private readonly enders = new Set<(reason: string) => void>();
  private readonly handle: NodeJS.Timeout;
  private leaderless = 0;
  private leader: NodeId = noNode;
  /** How often another member was found to lead than before, as often as it is looked. */
  changes = 0;

  constructor(member: Pick<Member, 'leader'>, electionMs: number) {
    this.member = member;
    this.handle = setInterval(() => this.look(), electionMs);
    this.handle.unref();
  }

  /** Returns how to leave. */
  add(end: (reason: string) => void): () => void {
    this.enders.add(end);
    return () => void this.enders.delete(end);
  }

  private look(): void {
    const { leader } = this.member;
    if (leader !== noNode && leader !== this.leader) {
      this.leader = leader;
      this.changes++;
    }
    this.leaderless = leader === noNode ? this.leaderless + 1 : 0;
    if (this.leaderless < leaderlessMax) return;
    for (const end of this.enders) end(errors.noLeader.message);
    this.enders.clear();
  }

  stop(): void {
    clearInterval(this.handle);
  }
}

/** The messages as .proto files, for those who ask what there is; the wire itself goes by the tables. */
export const protoFiles = [
  'kv.proto',
  'auth.proto',
  'rpc.proto',
  'v3lock.proto',
  'v3election.proto',
] as const;

/** The folder of the .proto files, null if they were not delivered. */
export function protoFolder(): string | null {
  const folder = fileURLToPath(new URL('core/real/proto/', packageRoot));
  return existsSync(`${folder}rpc.proto`) ? folder : null;
}

/** Health checks and reflection, beside the services of etcd. No client of etcd needs them, so a member does without their packages. */
export async function addInformation(
  server: Server,
  methods: readonly ServedMethod[],
  log: Log,
): Promise<void> {
  const services = [...new Set(methods.map(({ definition }) => serviceName(definition.path)))];
  const health = await ifInstalled(import('grpc-health-check'));
  if (health === null) log.line('info', "gRPC's health service is off: npm install grpc-health-check");
  else {
    const serving = ['', ...services].map((name) => [name, 'SERVING'] as const);
    new health.HealthImplementation(Object.fromEntries(serving)).addToServer(server);
  }
  const loader = await ifInstalled(import('@grpc/proto-loader'));
  const reflection = await ifInstalled(import('@grpc/reflection'));
  const folder = protoFolder();
  if (loader === null || reflection === null)
    log.line('info', "gRPC's reflection is off: npm install @grpc/reflection @grpc/proto-loader");
  else if (folder === null) log.line('warning', 'reflection is off: core/real/proto was not found');
  else {
    const definition = loader.loadSync([...protoFiles], { includeDirs: [folder], keepCase: true });
    new reflection.ReflectionService(definition, { services }).addToServer(server);
  }
}
