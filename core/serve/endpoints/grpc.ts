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
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { type ErrorResponse, errors, grpcCodes } from '../../api/errors.ts';
import type { LeaseKeepAliveRequest, LeaseKeepAliveResponse } from '../../api/lease.ts';
import type { SnapshotResponse } from '../../api/maintenance.ts';
import {
  type ClientResponse,
  type RequestKind,
  requestKinds,
  rpcs,
  snapshotRpc,
  watchRpc,
} from '../../api/rpcs.ts';
import { messageSchema, string, uint32 } from '../../api/schema.ts';
import type { WatchRequest, WatchResponse } from '../../api/watch.ts';
import { bodyOf, requestOf, rpcOf } from '../../api/wire.ts';
import { type ByteString, fromBytes, fromText } from '../../base/bytes.ts';
import { type NodeId, noNode } from '../../base/ids.ts';
import { keepAlivesWaitingMax } from '../../limits.ts';
import type { Log } from '../../ports.ts';
import type { Member } from '../../server/member.ts';
import { errorOfReason, reasonOf, RequestFailure } from '../config/errors.ts';
import { packageRoot } from '../config/package_root.ts';
import type { ServedMember } from '../host/member_host.ts';
import type { CertificateNames } from '../security/tokens.ts';
import { type Call, methodOf, served, type ServedMethod, serviceName } from './grpc_server.ts';

/** The services of etcd that are methods of the member. */
export function memberMethods(
  host: ServedMember,
  credentials: Credentials,
  monitor: LeaderMonitor,
): readonly ServedMethod[] {
  return [
    ...unaryMethods(host, credentials),
    served(methodOf(rpcs.lease_keep_alive, 'bothStream'), (call) =>
      serveKeepAlives(host, credentials, monitor, call),
    ),
    served(methodOf(watchRpc, 'bothStream'), (call) => serveWatch(host, credentials, monitor, call)),
    snapshotMethod(host, credentials),
  ];
}

/** All methods with one answer for one request: they go to the member as they are. */
function unaryMethods(host: ServedMember, credentials: Credentials): readonly ServedMethod[] {
  const serve = (kind: RequestKind, call: Call): void => {
    const answer = (response: ClientResponse): void => {
      if (!call.isOpen) return;
      if (response.kind === 'error') call.end(response);
      else if (host.unread.admit(call.socket, response, (release) => call.whenFlushed(release)))
        call.answer(bodyOf(response));
      else call.end(errors.tooManyRequests);
    };
    call.onRequest = (request) => {
      if (requiresLeader(call) && host.member.leader === noNode) answer(errors.noLeader);
      else host.call(requestOf(kind, request), credentials.ofCall(call), answer);
    };
  };
  return requestKinds
    .filter((kind) => kind !== 'lease_keep_alive')
    .map((kind) => served<unknown, unknown>(methodOf(rpcOf(kind), 'unary'), (call) => serve(kind, call)));
}

/** LeaseKeepAlive: a stream in which each request gets one answer, in order. */
function serveKeepAlives(
  host: ServedMember,
  credentials: Credentials,
  monitor: LeaderMonitor,
  call: Call<LeaseKeepAliveRequest, LeaseKeepAliveResponse>,
): void {
  const requests: LeaseKeepAliveRequest[] = [];
  const token = credentials.ofCall(call);
  let isWaiting = false;
  let hasAll = false;
  const next = (): void => {
    if (isWaiting) return;
    const request = requests.shift();
    if (requests.length === 0) call.setPaused(false);
    if (request === undefined) return hasAll ? call.end() : undefined;
    isWaiting = true;
    host.call({ kind: 'lease_keep_alive', lease_keep_alive: request }, token, answer);
  };
  const answer = (response: ClientResponse): void => {
    if (response.kind === 'lease_keep_alive') {
      // The next one when this is gone: who does not read is not served on.
      call.send(response.lease_keep_alive, () => {
        isWaiting = false;
        next();
      });
    } else if (response.kind === 'error') call.end(response);
  };
  if (requiresLeader(call)) call.onEnded = monitor.add(() => call.end(errors.noLeader));
  call.onRequest = (request) => {
    if (requests.push(request) > keepAlivesWaitingMax) call.setPaused(true);
    next();
  };
  call.onRequestsEnded = () => {
    hasAll = true;
    next();
  };
}

/**
 * Watch: a stream of requests and a stream of answers, which the member sends only as fast as the connection takes them. The end of the requests is
 * not the end of the watch: it goes on until the client cancels it or is gone.
 */
function serveWatch(
  host: ServedMember,
  credentials: Credentials,
  monitor: LeaderMonitor,
  call: Call<WatchRequest, WatchResponse>,
): void {
  let isClosedByMember = false;
  const watch = host.openWatch(
    {
      onAnswer: (response) => call.send(response, () => watch.taken(1)),
      onClosed(reason) {
        isClosedByMember = true;
        call.end(errorOfReason(reason));
      },
    },
    credentials.ofCall(call),
  );
  if (isClosedByMember) return;
  const forget = requiresLeader(call) ? monitor.add(() => call.end(errors.noLeader)) : null;
  call.onRequest = (request) => watch.request(request);
  call.onEnded = () => {
    forget?.();
    if (!isClosedByMember) watch.close();
  };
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
  return served(methodOf(snapshotRpc, 'serverStream'), (call) => {
    const gone = new Promise<false>((resolve) => (call.onEnded = () => resolve(false)));
    call.onRequest = () => {
      const pieces = snapshotPieces(host, credentials.ofCall(call));
      sendSnapshot(pieces, (piece, sent) => call.send(piece, sent), gone).then(
        () => call.end(),
        (failure: unknown) => call.end(snapshotError(failure)),
      );
    };
  });
}

type Caller = Pick<Call, 'headers' | 'socket'>;

/** Tells who calls: by a token, or, with --client-cert-auth, by the certificate's name. */
export class Credentials {
  /** Null: certificates name nobody. */
  private readonly names: CertificateNames | null;

  constructor(names: CertificateNames | null) {
    this.names = names;
  }

  ofCall({ headers, socket }: Caller): ByteString | undefined {
    const token = headers['token'] ?? headers.authorization;
    return typeof token === 'string' ? fromText(token) : this.ofCertificate(socket);
  }

  private ofCertificate(socket: Socket): ByteString | undefined {
    if (this.names === null || !(socket instanceof TLSSocket)) return undefined;
    const name = socket.getPeerCertificate()?.subject?.CN;
    return typeof name === 'string' && name !== '' ? this.names.tokenFor(name) : undefined;
  }

  /** The same for a request of the JSON gateway, whose connection has no name of its own (etcd, too, refuses to take it). */
  ofHeader(authorization: string | undefined): ByteString | undefined {
    return authorization === undefined || authorization === '' ? undefined : fromText(authorization);
  }
}

/** Whether the caller wants no answer from a member that knows no leader (clientv3: WithRequireLeader). */
function requiresLeader({ headers }: Caller): boolean {
  return headers['hasleader'] === 'true';
}

/** Election timeouts without a leader after which streams that need one are ended (etcd: maxNoLeaderCnt). */
const leaderlessMax = 3;

/** Ends streams of clients that require a leader when there is none for some time. */
export class LeaderMonitor {
  private readonly member: Pick<Member, 'leader'>;
  private readonly enders = new Set<() => void>();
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
  add(end: () => void): () => void {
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
    for (const end of this.enders) end();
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
  const folder = fileURLToPath(new URL('core/serve/proto/', packageRoot));
  return existsSync(`${folder}rpc.proto`) ? folder : null;
}

/** Health checks and reflection, about these methods. */
export async function informationMethods(
  methods: readonly ServedMethod[],
  log: Log,
): Promise<ServedMethod[]> {
  const services = [...new Set(methods.map(({ definition }) => serviceName(definition.path)))];
  const all = healthMethods(['', ...services]);
  const folder = protoFolder();
  if (folder === null) log.line('warning', 'reflection is off: core/serve/proto was not found');
  else all.push(...(await reflectionMethods(folder, services)));
  return all;
}

/** grpc.reflection.v1 and v1alpha, which have the same messages. */
async function reflectionMethods(folder: string, services: string[]): Promise<ServedMethod[]> {
  const { createReflection } = await import('./reflection.ts');
  const { method, respond } = createReflection(folder, protoFiles, services);
  return ['v1', 'v1alpha'].map((version) =>
    served({ ...method, path: method.path.replace('v1', version) }, (call) => {
      call.onRequest = (request) => {
        // Backpressure: read the next request only after this response is written.
        call.setPaused(true);
        call.send(respond(request), () => call.setPaused(false));
      };
      call.onRequestsEnded = () => call.end();
    }),
  );
}

/** grpc.health.v1: a member that answers at all is serving, as etcd 3.4 is. */
function healthMethods(services: readonly string[]): ServedMethod[] {
  const request = messageSchema('HealthCheckRequest', { service: string(1) });
  const response = messageSchema('HealthCheckResponse', { status: uint32(1) });
  const rpc = (name: string) => ({ grpcPath: `/grpc.health.v1.Health/${name}`, request, response });
  const [serving, serviceUnknown] = [{ status: 1 }, { status: 3 }];
  return [
    served(methodOf(rpc('Check'), 'unary'), (call) => {
      call.onRequest = ({ service }) => {
        if (services.includes(service)) call.answer(serving);
        else call.end({ code: grpcCodes.NOT_FOUND, message: 'unknown service' });
      };
    }),
    served(methodOf(rpc('Watch'), 'serverStream'), (call) => {
      call.onRequest = ({ service }) => call.send(services.includes(service) ? serving : serviceUnknown);
    }),
  ];
}
