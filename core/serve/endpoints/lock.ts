/**
 * etcd's v3lockpb.Lock and v3electionpb.Election services, for clients whose library has no locks or
 * elections.
 *
 * The member runs the same algorithm as the client library: waiters queue up as keys under a prefix (see
 * core/client/recipes/lock.ts). The keys are the same too, so users of these services and users of the
 * library can share a lock. Responses and errors match etcd's.
 */
import type { ServerResponse } from 'node:http';
import { errors, grpcCodes } from '../../api/errors.ts';
import { messageFromJson } from '../../api/json.ts';
import { keyValue, type ResponseHeader, responseHeader } from '../../api/kv.ts';
import type { RequestBodies, RequestKind, ResponseBodies, Rpc } from '../../api/rpcs.ts';
import { bytes, int64, int64Id, message, type MessageSchema, optional, schemaOf } from '../../api/schema.ts';
import type { WatchResponse } from '../../api/watch.ts';
import { requestOf } from '../../api/wire.ts';
import { type ByteString, emptyByteString } from '../../base/bytes.ts';
import { prefixRange } from '../../client/keys.ts';
import type { KeyValue, LeaseId } from '../../store/mvcc/revision.ts';
import { errorOfReason, RequestFailure } from '../config/errors.ts';
import type { ServedMember } from '../host/member_host.ts';
import type { Credentials } from './grpc.ts';
import { type Call, methodOf, served, type ServedMethod } from './grpc_server.ts';
import { beginStream, createBodyWriter, failStream, sendMessage, streamLineChunks } from './reply.ts';

const headerField = message(1, responseHeader);

export interface LockRequest {
  readonly name: ByteString;
  /** The lease to attach the lock to. If 0, the member grants a new lease that is never renewed. */
  readonly lease: LeaseId;
}

export interface LockResponse {
  readonly header: ResponseHeader;
  /** The owner's key, which exists while the lock is held. */
  readonly key: ByteString;
}

export interface UnlockRequest {
  readonly key: ByteString;
}

export interface HeaderResponse {
  readonly header: ResponseHeader;
}

/**
 * Identifies the winner of an application-level election (not the Raft leader). Campaign returns it, and
 * Proclaim and Resign take it as proof of leadership.
 */
export interface LeaderKey {
  readonly name: ByteString;
  readonly key: ByteString;
  /** The key's create revision. */
  readonly rev: number;
  readonly lease: LeaseId;
}

export interface CampaignRequest {
  readonly name: ByteString;
  readonly lease: LeaseId;
  readonly value: ByteString;
}

export interface CampaignResponse {
  readonly header: ResponseHeader;
  readonly leader: LeaderKey;
}

export interface ProclaimRequest {
  readonly leader?: LeaderKey;
  readonly value: ByteString;
}

export interface LeaderRequest {
  readonly name: ByteString;
}

export interface LeaderResponse {
  readonly header: ResponseHeader;
  readonly kv: KeyValue;
}

export interface ResignRequest {
  readonly leader?: LeaderKey;
}

export const lockRequest = schemaOf<LockRequest>('v3lockpb.LockRequest', {
  name: bytes(1),
  lease: int64Id(2),
});
export const lockResponse = schemaOf<LockResponse>('v3lockpb.LockResponse', {
  header: headerField,
  key: bytes(2),
});
export const unlockRequest = schemaOf<UnlockRequest>('v3lockpb.UnlockRequest', { key: bytes(1) });
export const unlockResponse = schemaOf<HeaderResponse>('v3lockpb.UnlockResponse', { header: headerField });

const leaderKeySchema = schemaOf<LeaderKey>('v3electionpb.LeaderKey', {
  name: bytes(1),
  key: bytes(2),
  rev: int64(3),
  lease: int64Id(4),
});

export const campaignRequest = schemaOf<CampaignRequest>('v3electionpb.CampaignRequest', {
  name: bytes(1),
  lease: int64Id(2),
  value: bytes(3),
});

export const campaignResponse = schemaOf<CampaignResponse>('v3electionpb.CampaignResponse', {
  header: headerField,
  leader: message(2, leaderKeySchema),
});

export const proclaimRequest = schemaOf<ProclaimRequest>('v3electionpb.ProclaimRequest', {
  leader: optional(message(1, leaderKeySchema)),
  value: bytes(2),
});

export const proclaimResponse = schemaOf<HeaderResponse>('v3electionpb.ProclaimResponse', {
  header: headerField,
});
export const leaderRequest = schemaOf<LeaderRequest>('v3electionpb.LeaderRequest', { name: bytes(1) });
export const leaderResponse = schemaOf<LeaderResponse>('v3electionpb.LeaderResponse', {
  header: headerField,
  kv: message(2, keyValue),
});
export const resignRequest = schemaOf<ResignRequest>('v3electionpb.ResignRequest', {
  leader: optional(message(1, leaderKeySchema)),
});
export const resignResponse = schemaOf<HeaderResponse>('v3electionpb.ResignResponse', {
  header: headerField,
});

const noValue = '' as ByteString;

/** Waits for the lock. The caller holds it until the returned key is deleted or the lease expires. */
export async function lock(client: SessionClient, { name, lease }: LockRequest): Promise<LockResponse> {
  const entry = await enqueue(client, name, lease, noValue);
  const header = await awaitTurn(client, name, entry);
  // The lease may have expired during the wait.
  const own = await pairOf(client, entry.key);
  if (own?.create_revision !== entry.createRevision) throw recipeFailure('mutex: session is expired');
  return { header, key: entry.key };
}

export async function unlock(client: SessionClient, { key }: UnlockRequest): Promise<HeaderResponse> {
  const { header } = await client.call('delete_range', { key });
  return { header };
}

export async function campaign(
  client: SessionClient,
  { name, lease, value }: CampaignRequest,
): Promise<CampaignResponse> {
  const entry = await enqueue(client, name, lease, value);
  const leader: LeaderKey = { name, key: entry.key, rev: entry.createRevision, lease: entry.lease };
  if (entry.value !== value) await proclaim(client, { leader, value });
  await awaitTurn(client, name, entry);
  return { header: entry.header, leader };
}

export async function proclaim(
  client: SessionClient,
  { leader, value }: ProclaimRequest,
): Promise<HeaderResponse> {
  if (leader === undefined) throw missingLeader();
  const { key, rev: create_revision, lease } = leader;
  const { header, succeeded } = await client.call('txn', {
    compare: [{ target: 'CREATE', result: 'EQUAL', key, create_revision }],
    success: [{ kind: 'put', put: { key, value, lease } }],
    failure: [],
  });
  if (!succeeded) throw recipeFailure('election: not leader');
  return { header };
}

export async function leaderOf(client: SessionClient, { name }: LeaderRequest): Promise<LeaderResponse> {
  const { header, kvs } = await client.call('range', firstInQueue(name));
  const [kv] = kvs;
  if (kv === undefined) throw recipeFailure('election: no leader');
  return { header, kv };
}

export async function resign(client: SessionClient, { leader }: ResignRequest): Promise<HeaderResponse> {
  if (leader === undefined) throw missingLeader();
  const header = await dequeue(client, leader.key, leader.rev);
  return { header };
}

function missingLeader(): Error {
  // etcd's server crashes on such a request.
  return recipeFailure('"leader" field must be provided');
}

function firstInQueue(name: ByteString) {
  const prefix = `${name}/` as ByteString;
  return { ...prefixRange(prefix), sort_order: 'ASCEND', sort_target: 'CREATE', limit: 1 } as const;
}

/**
 * Serves Election.Observe: streams the election's current leader, its successors and every value that they
 * proclaim, until the client disconnects.
 */
export async function observe(
  client: SessionClient,
  { name }: LeaderRequest,
  output: Pick<Call<LeaderRequest, LeaderResponse>, 'send' | 'afterQueued'>,
): Promise<void> {
  const prefix = `${name}/` as ByteString;
  for (let from = 0; !client.isAborted;) {
    const { header, kvs } = await client.call('range', firstInQueue(name));
    let leader: KeyValue | undefined = kvs[0];
    from = Math.max(from, header.revision + 1);
    if (leader === undefined) {
      await client.watch({ ...prefixRange(prefix), start_revision: from }, ({ events }) =>
        events.some(({ type }) => type === 'PUT'),
      );
      continue;
    }
    output.send({ header, kv: leader });
    await client.watch(
      { key: leader.key, start_revision: from },
      (result) => {
        for (const { type, kv } of result.events) {
          if (type === 'DELETE') return true;
          leader = kv;
          output.send({ header: result.header, kv });
        }
        return false;
      },
      (then) => output.afterQueued(then),
    );
    await new Promise<void>((resolve) => output.afterQueued(resolve));
  }
  throw recipeFailure(errors.watchCanceled.message);
}

/** The TTL of the lease granted when the request has none (etcd: defaultSessionTTL). */
const leaseSeconds = 60;

/** A waiter's key under the lock's prefix. The key with the lowest create revision is first in the queue. */
interface QueueEntry {
  readonly key: ByteString;
  readonly createRevision: number;
  readonly lease: LeaseId;
  readonly value: ByteString;
  /** The header of the response that created or found the key. */
  readonly header: ResponseHeader;
}

/** Creates an error of the Lock or Election service. These have the gRPC code UNKNOWN. */
function recipeFailure(text: string): RequestFailure {
  return new RequestFailure({ kind: 'error', code: grpcCodes.UNKNOWN, message: text });
}

/**
 * Joins the queue of waiters by creating the key `<name>/<lease id>`, or returns that key's entry if it
 * exists. If `given` is 0, grants a new lease first.
 */
async function enqueue(
  client: SessionClient,
  name: ByteString,
  given: LeaseId,
  value: ByteString,
): Promise<QueueEntry> {
  const lease = given === 0n ? (await client.call('lease_grant', { TTL: leaseSeconds })).ID : given;
  const key = `${name}/${BigInt.asUintN(64, lease).toString(16)}` as ByteString;
  const { header, succeeded, responses } = await client.call('txn', {
    compare: [{ target: 'CREATE', result: 'EQUAL', key, create_revision: 0 }],
    success: [{ kind: 'put', put: { key, value, lease } }],
    failure: [{ kind: 'range', range: { key } }],
  });
  if (succeeded) return { key, createRevision: header.revision, lease, value, header };
  const [found] = responses;
  const kv = found?.kind === 'range' ? found.range.kvs[0] : undefined;
  return {
    key,
    createRevision: kv?.create_revision ?? 0,
    lease,
    value: kv?.value ?? emptyByteString,
    header,
  };
}

/** Waits until all earlier waiters have left the queue. On failure, removes this waiter's key. */
async function awaitTurn(
  client: SessionClient,
  name: ByteString,
  entry: QueueEntry,
): Promise<ResponseHeader> {
  try {
    for (;;) {
      const before = await client.call('range', {
        ...prefixRange(`${name}/` as ByteString),
        sort_order: 'DESCEND',
        sort_target: 'CREATE',
        limit: 1,
        max_create_revision: entry.createRevision - 1,
      });
      const [predecessor] = before.kvs;
      if (predecessor === undefined) return before.header;
      const start_revision = before.header.revision + 1;
      await client.watch({ key: predecessor.key, start_revision }, ({ events }) =>
        events.some(({ type }) => type === 'DELETE'),
      );
    }
  } catch (failure) {
    await dequeue(client, entry.key, entry.createRevision).catch(() => undefined);
    throw failure;
  }
}

/** Returns the current key-value pair, or null if the key was deleted. */
async function pairOf(client: SessionClient, key: ByteString): Promise<KeyValue | null> {
  return (await client.call('range', { key })).kvs[0] ?? null;
}

/** Deletes the key only if it still has this create revision. */
async function dequeue(
  client: SessionClient,
  key: ByteString,
  createRevision: number,
): Promise<ResponseHeader> {
  const { header } = await client.call('txn', {
    compare: [{ target: 'CREATE', result: 'EQUAL', key, create_revision: createRevision }],
    success: [{ kind: 'delete_range', delete_range: { key } }],
    failure: [],
  });
  return header;
}

/**
 * An RPC of the Lock or Election service. It requires no permission itself, because the member authorizes
 * each key-value request that the RPC makes.
 */
type ServiceRpc<Request, Response> = Omit<Rpc<Request, Response>, 'needs'>;

/** A Lock or Election method and its implementation. */
interface LockRpc extends ServiceRpc<unknown, unknown> {
  readonly run: (client: SessionClient, request: unknown) => Promise<unknown>;
}

function unaryRpc<Request, Response>(
  grpcPath: string,
  httpPath: string,
  request: MessageSchema<Request>,
  response: MessageSchema<Response>,
  run: (client: SessionClient, request: Request) => Promise<Response>,
): LockRpc {
  return { grpcPath, httpPaths: [httpPath], request, response, run } as unknown as LockRpc;
}

export const lockRpcs: readonly LockRpc[] = [
  unaryRpc('/v3lockpb.Lock/Lock', '/v3/lock/lock', lockRequest, lockResponse, lock),
  unaryRpc('/v3lockpb.Lock/Unlock', '/v3/lock/unlock', unlockRequest, unlockResponse, unlock),
  unaryRpc(
    '/v3electionpb.Election/Campaign',
    '/v3/election/campaign',
    campaignRequest,
    campaignResponse,
    campaign,
  ),
  unaryRpc(
    '/v3electionpb.Election/Proclaim',
    '/v3/election/proclaim',
    proclaimRequest,
    proclaimResponse,
    proclaim,
  ),
  unaryRpc('/v3electionpb.Election/Leader', '/v3/election/leader', leaderRequest, leaderResponse, leaderOf),
  unaryRpc('/v3electionpb.Election/Resign', '/v3/election/resign', resignRequest, resignResponse, resign),
];

/** Election.Observe, the only streaming method of the two services. */
export const observeRpc: ServiceRpc<LeaderRequest, LeaderResponse> = {
  grpcPath: '/v3electionpb.Election/Observe',
  httpPaths: ['/v3/election/observe'],
  request: leaderRequest,
  response: leaderResponse,
};

/** Returns the gRPC methods of the Lock and Election services. */
export function lockMethods(host: ServedMember, credentials: Credentials): readonly ServedMethod[] {
  const serve =
    <Request, Response>(
      run: (client: SessionClient, request: Request, call: Call<Request, Response>) => Promise<unknown>,
    ) =>
    (call: Call<Request, Response>): void => {
      const gone = new AbortController();
      const client = new SessionClient(host, credentials.ofCall(call), gone.signal);
      call.onEnded = () => gone.abort();
      call.onRequest = (request) =>
        void run(client, request, call).catch((failure: unknown) => {
          if (call.isOpen) call.end(asFailure(failure).response);
        });
    };
  return [
    ...lockRpcs.map((rpc) =>
      served(
        methodOf(rpc, 'unary'),
        serve(async (client, request, call) => call.respond(await rpc.run(client, request))),
      ),
    ),
    served(methodOf(observeRpc, 'serverStream'), serve(observe)),
  ];
}

/** Narrows a caught value to RequestFailure. Rethrows any other error, since that is a bug in detcd. */
function asFailure(failure: unknown): RequestFailure {
  if (failure instanceof RequestFailure) return failure;
  throw failure;
}

const [observePath] = observeRpc.httpPaths;

/** Serves the Lock and Election services through the JSON gateway. */
export class LockGateway {
  private readonly host: ServedMember;

  constructor(host: ServedMember) {
    this.host = host;
  }

  has(path: string): boolean {
    return path === observePath || lockRpcs.some(({ httpPaths }) => httpPaths.includes(path));
  }

  /**
   * Serves one Lock or Election request. It may throw JsonError or RequestFailure, but only before the
   * response has started.
   */
  async serve(
    path: string,
    body: string,
    token: ByteString | undefined,
    response: ServerResponse,
  ): Promise<void> {
    const gone = new AbortController();
    response.on('close', () => gone.abort());
    const client = new SessionClient(this.host, token, gone.signal);
    const rpc = lockRpcs.find(({ httpPaths }) => httpPaths.includes(path));
    if (rpc === undefined) {
      await this.observe(client, body, response);
      return;
    }
    const result = await rpc.run(client, messageFromJson(rpc.request, body));
    sendMessage(this.host.scheduler, response, rpc.response, result);
  }

  private async observe(client: SessionClient, body: string, response: ServerResponse): Promise<void> {
    const request = messageFromJson(observeRpc.request, body);
    beginStream(response);
    const writer = createBodyWriter(this.host.scheduler, response);
    try {
      await observe(client, request, {
        send: (leader) => writer.write(leader, streamLineChunks(observeRpc.response, leader)),
        afterQueued: (then) => writer.afterQueued(then),
      });
    } catch (failure) {
      if (!client.isAborted) failStream(response, writer, asFailure(failure).response);
    }
  }
}

/** Sends requests to the local member on behalf of one client call, which may be cancelled. */
class SessionClient {
  private readonly host: ServedMember;
  private readonly token: ByteString | undefined;
  /** Aborted when the caller disconnects. */
  private readonly signal: AbortSignal;

  constructor(host: ServedMember, token: ByteString | undefined, signal: AbortSignal) {
    this.host = host;
    this.token = token;
    this.signal = signal;
  }

  get isAborted(): boolean {
    return this.signal.aborted;
  }

  /**
   * Sends a request to the local member and returns the response body. Rejects with RequestFailure on an
   * error response. As in etcd, these services pass on its message, but not its code.
   */
  async call<Kind extends RequestKind>(kind: Kind, body: RequestBodies[Kind]): Promise<ResponseBodies[Kind]> {
    const result = await this.host.request(requestOf(kind, body), this.token);
    if (result.kind === 'error') throw new RequestFailure({ ...result, code: grpcCodes.UNKNOWN });
    return (result as unknown as Readonly<Record<Kind, ResponseBodies[Kind]>>)[kind];
  }

  /**
   * Opens a watch and passes its responses to `take` until that returns true. Rejects with RequestFailure if
   * the watch ends first or the client disconnects. `whenReady` provides backpressure: a response counts
   * against the watch's flow control window until `whenReady` calls `then`.
   */
  watch(
    create: { readonly key: ByteString; readonly range_end?: ByteString; readonly start_revision: number },
    take: (result: WatchResponse) => boolean,
    whenReady = (then: () => void): void => then(),
  ): Promise<void> {
    return new Promise((resolve, reject) => {
      let isOpen = true;
      const leave = (): void => {
        isOpen = false;
        this.signal.removeEventListener('abort', giveUp);
      };
      const fail = (reason: string): void => reject(new RequestFailure(errorOfReason(reason)));
      const giveUp = (): void => {
        if (!isOpen) return;
        leave();
        opened.close();
        fail(errors.watchCanceled.message);
      };
      const opened = this.host.openWatch(
        {
          onResponse: (result) => {
            if (!isOpen) return;
            const isTaken = take(result);
            if (!isTaken && !result.canceled) {
              whenReady(() => isOpen && opened.taken(1));
              return;
            }
            leave();
            opened.close();
            if (isTaken) resolve();
            else fail(result.cancel_reason === '' ? errors.compacted.message : result.cancel_reason);
          },
          onClosed: (reason) => {
            if (!isOpen) return;
            leave();
            fail(reason);
          },
        },
        this.token,
      );
      this.signal.addEventListener('abort', giveUp);
      if (this.signal.aborted) giveUp();
      else if (isOpen) opened.request({ kind: 'create', create });
    });
  }
}
