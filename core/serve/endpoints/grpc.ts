/**
 * etcd's gRPC services. Most methods are unary and pass one request to the member. Three use streams:
 *
 * - LeaseKeepAlive: each request gets one response, in order.
 * - Watch: bidirectional. The member sends responses only as fast as the connection accepts them.
 * - Snapshot: sends the database file one chunk at a time, followed by its SHA-256.
 *
 * If a client requires a leader, its streams end once the member has had no leader for three election
 * timeouts.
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
import { keepAlivesWaitingMax, leaderlessPollsMax } from '../../limits.ts';
import type { Log } from '../../ports.ts';
import type { Member } from '../../server/member.ts';
import { clusterVersion } from '../../version.ts';
import { errorOfReason, reasonOf, RequestFailure } from '../config/errors.ts';
import { packageRoot } from '../../host/package_root.ts';
import type { ServedMember } from '../host/member_host.ts';
import type { CertificateNames } from '../security/tokens.ts';
import { type Call, methodOf, served, type ServedMethod, serviceName } from './grpc_server.ts';

/**
 * Returns the gRPC methods of etcd's core services (KV, Watch, Lease, Cluster, Maintenance, Auth). The Lock
 * and Election services are in lock.ts.
 */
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

/** Returns the unary methods. Each passes its request to the member unchanged. */
function unaryMethods(host: ServedMember, credentials: Credentials): readonly ServedMethod[] {
  const serve = (kind: RequestKind, call: Call): void => {
    const respond = (response: ClientResponse): void => {
      if (!call.isOpen) return;
      if (response.kind === 'error') call.end(response);
      else if (host.unread.admit(call.socket, response, (release) => call.whenFlushed(release)))
        call.respond(bodyOf(response));
      else call.end(errors.responseTooLarge);
    };
    call.onRequest = (request) => {
      if (lacksLeader(host, call)) respond(errors.noLeader);
      else host.call(requestOf(kind, request), credentials.ofCall(call), respond);
    };
  };
  return requestKinds
    .filter((kind) => kind !== 'lease_keep_alive')
    .map((kind) => served<unknown, unknown>(methodOf(rpcOf(kind), 'unary'), (call) => serve(kind, call)));
}

/** Serves a LeaseKeepAlive stream. Each request gets one response, in order. */
function serveKeepAlives(
  host: ServedMember,
  credentials: Credentials,
  monitor: LeaderMonitor,
  call: Call<LeaseKeepAliveRequest, LeaseKeepAliveResponse>,
): void {
  if (lacksLeader(host, call)) return call.end(errors.noLeader);
  const requests: LeaseKeepAliveRequest[] = [];
  const token = credentials.ofCall(call);
  let isWaiting = false;
  let requestsEnded = false;
  const next = (): void => {
    if (isWaiting) return;
    const request = requests.shift();
    if (requests.length === 0) call.setPaused(false);
    if (request === undefined) return requestsEnded ? call.end() : undefined;
    isWaiting = true;
    host.call({ kind: 'lease_keep_alive', lease_keep_alive: request }, token, respond);
  };
  const respond = (response: ClientResponse): void => {
    if (response.kind === 'lease_keep_alive') {
      // Backpressure: handle the next request only after this response is written.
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
    requestsEnded = true;
    next();
  };
}

/**
 * Serves a Watch stream. The member sends responses only as fast as the connection accepts them. The stream
 * stays open after the client has finished sending requests (half-close).
 */
function serveWatch(
  host: ServedMember,
  credentials: Credentials,
  monitor: LeaderMonitor,
  call: Call<WatchRequest, WatchResponse>,
): void {
  if (lacksLeader(host, call)) return call.end(errors.noLeader);
  let isClosedByMember = false;
  const watch = host.openWatch(
    {
      onResponse: (response) => call.send(response, () => watch.taken(1)),
      onClosed(reason) {
        isClosedByMember = true;
        call.end(errorOfReason(reason));
      },
    },
    credentials.ofCall(call),
  );
  if (isClosedByMember) return;
  const unregister = requiresLeader(call) ? monitor.add(() => call.end(errors.noLeader)) : null;
  call.onRequest = (request) => watch.request(request);
  call.onEnded = () => {
    unregister?.();
    if (!isClosedByMember) watch.close();
  };
}

/** Bytes of the database file per message (etcd: snapshotSendBufferSize). */
const chunkBytes = 32 * 1024;

/** etcd leaves the header of snapshot responses empty. */
const emptyHeader = { cluster_id: 0n, member_id: 0n, revision: 0, raft_term: 0 };

/**
 * Yields the database in chunks, then its SHA-256, which `snapshot restore` verifies. Rejects with
 * RequestFailure if the token lacks permission. A caller that stops early must call `return()`.
 */
export async function* snapshotChunks(
  host: ServedMember,
  token: ByteString | undefined,
): AsyncGenerator<SnapshotResponse, void> {
  const startedMs = performance.now();
  const backup = await host.backup(token);
  const hash = createHash('sha256');
  const version = fromText(clusterVersion);
  try {
    const { sizeBytes } = backup;
    for (let at = 0; at < sizeBytes; at += chunkBytes) {
      const chunk = await backup.read(at, Math.min(chunkBytes, sizeBytes - at));
      hash.update(chunk);
      const remaining_bytes = sizeBytes - at - chunk.length;
      yield { header: emptyHeader, remaining_bytes, blob: fromBytes(chunk), version };
    }
    yield { header: emptyHeader, remaining_bytes: 0, blob: fromBytes(hash.digest()), version };
    host.metrics.snapshots.observe((performance.now() - startedMs) / 1000);
  } finally {
    await backup.close();
  }
}

/**
 * Streams a snapshot to a client, one chunk at a time. `write` must call `sent` once its chunk is written.
 * `gone` must resolve when the client disconnects, which stops the transfer.
 */
export async function sendSnapshot(
  chunks: AsyncIterable<SnapshotResponse>,
  write: (chunk: SnapshotResponse, sent: () => void) => void,
  gone: Promise<false>,
): Promise<void> {
  for await (const chunk of chunks) {
    const sent = new Promise<true>((resolve) => write(chunk, () => resolve(true)));
    if (!(await Promise.race([gone, sent]))) return;
  }
}

/**
 * Converts a failure during a snapshot, either a rejection by the member or a read error, to an error
 * response.
 */
export function snapshotError(failure: unknown): ErrorResponse {
  if (failure instanceof RequestFailure) return failure.response;
  return errorOfReason(reasonOf(failure));
}

function snapshotMethod(host: ServedMember, credentials: Credentials): ServedMethod {
  return served(methodOf(snapshotRpc, 'serverStream'), (call) => {
    const gone = new Promise<false>((resolve) => (call.onEnded = () => resolve(false)));
    call.onRequest = () => {
      const chunks = snapshotChunks(host, credentials.ofCall(call));
      sendSnapshot(chunks, (chunk, sent) => call.send(chunk, sent), gone).then(
        () => call.end(),
        (failure: unknown) => call.end(snapshotError(failure)),
      );
    };
  });
}

type Caller = Pick<Call, 'headers' | 'socket'>;

/** Identifies the caller by its auth token or, with --client-cert-auth, by its certificate's common name. */
export class Credentials {
  /** Null if certificates are not used to identify users. */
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

  /** Returns the token of a JSON gateway request. As in etcd, the gateway ignores the certificate's name. */
  ofHeader(authorization: string | undefined): ByteString | undefined {
    return authorization === undefined || authorization === '' ? undefined : fromText(authorization);
  }
}

/**
 * Whether the client asked for the call to fail if the member has no leader (clientv3: WithRequireLeader).
 */
function requiresLeader({ headers }: Caller): boolean {
  return headers['hasleader'] === 'true';
}

/** Whether a new call must be rejected, because it requires a leader and the member knows none. */
function lacksLeader(host: ServedMember, call: Caller): boolean {
  return requiresLeader(call) && host.member.leader === noNode;
}

/** Ends the streams that require a leader when the member has had none for too long. */
export class LeaderMonitor {
  private readonly member: Pick<Member, 'leader'>;
  private readonly endCallbacks = new Set<() => void>();
  private readonly handle: NodeJS.Timeout;
  private leaderless = 0;
  private leader: NodeId = noNode;
  /** The number of leader changes seen, sampled once per election timeout. */
  changes = 0;

  constructor(member: Pick<Member, 'leader'>, electionMs: number) {
    this.member = member;
    this.handle = setInterval(() => this.poll(), electionMs);
    this.handle.unref();
  }

  /** Registers a callback that ends a stream. Returns a function that unregisters it. */
  add(end: () => void): () => void {
    this.endCallbacks.add(end);
    return () => void this.endCallbacks.delete(end);
  }

  private poll(): void {
    const { leader } = this.member;
    if (leader !== noNode && leader !== this.leader) {
      this.leader = leader;
      this.changes++;
    }
    this.leaderless = leader === noNode ? this.leaderless + 1 : 0;
    if (this.leaderless < leaderlessPollsMax) return;
    for (const end of this.endCallbacks) end();
    this.endCallbacks.clear();
  }

  stop(): void {
    clearInterval(this.handle);
  }
}

/** The .proto files, used only for reflection. Encoding and decoding use the message schemas. */
export const protoFiles = [
  'kv.proto',
  'auth.proto',
  'rpc.proto',
  'v3lock.proto',
  'v3election.proto',
] as const;

/** Returns the directory of the .proto files, or null if the package does not include them. */
export function protoFolder(): string | null {
  const folder = fileURLToPath(new URL('core/serve/proto/', packageRoot));
  return existsSync(`${folder}rpc.proto`) ? folder : null;
}

/**
 * Returns gRPC's standard health check and reflection methods for the services in `methods`. Omits
 * reflection, with a warning, if the .proto files are missing.
 */
export async function healthAndReflectionMethods(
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

/** Returns the reflection methods, for both grpc.reflection.v1 and v1alpha, which have the same messages. */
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

/** grpc.health.v1. As in etcd 3.4, any member that responds reports SERVING. */
function healthMethods(services: readonly string[]): ServedMethod[] {
  const request = messageSchema('HealthCheckRequest', { service: string(1) });
  const response = messageSchema('HealthCheckResponse', { status: uint32(1) });
  const rpc = (name: string) => ({ grpcPath: `/grpc.health.v1.Health/${name}`, request, response });
  const [serving, serviceUnknown] = [{ status: 1 }, { status: 3 }];
  return [
    served(methodOf(rpc('Check'), 'unary'), (call) => {
      call.onRequest = ({ service }) => {
        if (services.includes(service)) call.respond(serving);
        else call.end({ code: grpcCodes.NOT_FOUND, message: 'unknown service' });
      };
    }),
    served(methodOf(rpc('Watch'), 'serverStream'), (call) => {
      call.onRequest = ({ service }) => call.send(services.includes(service) ? serving : serviceUnknown);
    }),
  ];
}
