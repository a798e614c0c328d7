/**
 * etcd's services v3lockpb.Lock and v3electionpb.Election: locks and elections for clients without a library. The member does what a client
 * would do (core/client/recipes/lock.ts explains the line of keys), with the same keys, so that all of them stand in one line. What differs are
 * the answers, which are etcd's.
 *
 * First the messages, then what each method does, then the methods over gRPC and as JSON.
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
import { noNode } from '../../base/ids.ts';
import { prefixRange } from '../../client/keys.ts';
import type { KeyValue, LeaseId } from '../../store/mvcc/revision.ts';
import { errorOfReason, RequestFailure } from '../config/errors.ts';
import type { ServedMember } from '../host/member_host.ts';
import type { Credentials } from './grpc.ts';
import { type Call, methodOf, served, type ServedMethod } from './grpc_server.ts';
import { beginStream, createBodyWriter, sendMessage, streamError, streamLineChunks } from './reply.ts';

const headerField = message(1, responseHeader);

export interface LockRequest {
  readonly name: ByteString;
  /** 0: the member grants one, which nobody renews. */
  readonly lease: LeaseId;
}

export interface LockResponse {
  readonly header: ResponseHeader;
  /** The owner's key: there as long as the lock is held. */
  readonly key: ByteString;
}

export interface UnlockRequest {
  readonly key: ByteString;
}

export interface HeaderResponse {
  readonly header: ResponseHeader;
}

/** Names one term of one leader. */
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

/** Waits for the lock; its key is the owner's as long as the lease lives. */
export async function lock(client: SessionClient, { name, lease }: LockRequest): Promise<LockResponse> {
  const place = await joinLine(client, name, lease, noValue);
  const header = await awaitTurn(client, name, place);
  // The lease may have ended while its turn came.
  const own = await pairOf(client, place.key);
  if (own?.create_revision !== place.createRevision) throw recipeFailure('mutex: session is expired');
  return { header, key: place.key };
}

export async function unlock(client: SessionClient, { key }: UnlockRequest): Promise<HeaderResponse> {
  const { header } = await client.call('delete_range', { key });
  return { header };
}

export async function campaign(
  client: SessionClient,
  { name, lease, value }: CampaignRequest,
): Promise<CampaignResponse> {
  const place = await joinLine(client, name, lease, value);
  const leader: LeaderKey = { name, key: place.key, rev: place.createRevision, lease: place.lease };
  if (place.value !== value) await proclaim(client, { leader, value });
  await awaitTurn(client, name, place);
  return { header: place.header, leader };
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
  const { header, kvs } = await client.call('range', firstInLine(name));
  const [kv] = kvs;
  if (kv === undefined) throw recipeFailure('election: no leader');
  return { header, kv };
}

export async function resign(client: SessionClient, { leader }: ResignRequest): Promise<HeaderResponse> {
  if (leader === undefined) throw missingLeader();
  const { header } = await leaveLine(client, leader.key, leader.rev);
  return { header };
}

function missingLeader(): Error {
  // etcd's member ends of it.
  return recipeFailure('"leader" field must be provided');
}

function firstInLine(name: ByteString) {
  const prefix = `${name}/` as ByteString;
  return { ...prefixRange(prefix), sort_order: 'ASCEND', sort_target: 'CREATE', limit: 1 } as const;
}

/** Tells each leader and what it proclaims, until the client is gone. */
export async function observe(
  client: SessionClient,
  { name }: LeaderRequest,
  output: Pick<Call<LeaderRequest, LeaderResponse>, 'send' | 'afterQueued'>,
): Promise<void> {
  const prefix = `${name}/` as ByteString;
  for (let from = 0; !client.isOver;) {
    const { header, kvs } = await client.call('range', firstInLine(name));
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
      (answer) => {
        for (const { type, kv } of answer.events) {
          if (type === 'DELETE') return true;
          leader = kv;
          output.send({ header: answer.header, kv });
        }
        return false;
      },
      (then) => output.afterQueued(then),
    );
    await new Promise<void>((resolve) => output.afterQueued(resolve));
  }
  throw recipeFailure(errors.watchCanceled.message);
}

/** Seconds to live of a lease that is granted because the client gave none (etcd: defaultSessionTTL). */
const leaseSeconds = 60;

/** A place in the line under a prefix: the lowest create revision is first. */
interface Place {
  readonly key: ByteString;
  readonly createRevision: number;
  readonly lease: LeaseId;
  readonly value: ByteString;
  /** Of the answer that told it. */
  readonly header: ResponseHeader;
}

/** An error of the recipe, which gRPC gives no code. */
function recipeFailure(text: string): RequestFailure {
  return new RequestFailure({ kind: 'error', code: grpcCodes.UNKNOWN, message: text });
}

/** Joins the line, or finds the place that the lease has in it. */
async function joinLine(
  client: SessionClient,
  name: ByteString,
  given: LeaseId,
  value: ByteString,
): Promise<Place> {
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

/** Waits until nobody who came before is in the line; gives the place up if that fails. */
async function awaitTurn(client: SessionClient, name: ByteString, place: Place): Promise<ResponseHeader> {
  try {
    for (;;) {
      const before = await client.call('range', {
        ...prefixRange(`${name}/` as ByteString),
        sort_order: 'DESCEND',
        sort_target: 'CREATE',
        limit: 1,
        max_create_revision: place.createRevision - 1,
      });
      const [predecessor] = before.kvs;
      if (predecessor === undefined) return before.header;
      const start_revision = before.header.revision + 1;
      await client.watch({ key: predecessor.key, start_revision }, ({ events }) =>
        events.some(({ type }) => type === 'DELETE'),
      );
    }
  } catch (failure) {
    await leaveLine(client, place.key, place.createRevision).catch(() => undefined);
    throw failure;
  }
}

/** The pair of a place as it is now; null if it is gone. */
async function pairOf(client: SessionClient, key: ByteString): Promise<KeyValue | null> {
  return (await client.call('range', { key })).kvs[0] ?? null;
}

/** Removes this place and no later one under the same key. */
async function leaveLine(
  client: SessionClient,
  key: ByteString,
  createRevision: number,
): Promise<{ readonly header: ResponseHeader; readonly wasThere: boolean }> {
  const { header, succeeded } = await client.call('txn', {
    compare: [{ target: 'CREATE', result: 'EQUAL', key, create_revision: createRevision }],
    success: [{ kind: 'delete_range', delete_range: { key } }],
    failure: [],
  });
  return { header, wasThere: succeeded };
}

/** What it does are requests to the member, each of which needs its own right. */
type ServiceRpc<Request, Response> = Omit<Rpc<Request, Response>, 'needs'>;

/** A method of the two services, and what does it. */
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

/** Answered by a stream. */
export const observeRpc: ServiceRpc<LeaderRequest, LeaderResponse> = {
  grpcPath: '/v3electionpb.Election/Observe',
  httpPaths: ['/v3/election/observe'],
  request: leaderRequest,
  response: leaderResponse,
};

/** The services Lock and Election over gRPC. */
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
        serve(async (client, request, call) => call.answer(await rpc.run(client, request))),
      ),
    ),
    served(methodOf(observeRpc, 'serverStream'), serve(observe)),
  ];
}

/** Anything else is a mistake of this program. */
function asFailure(failure: unknown): RequestFailure {
  if (failure instanceof RequestFailure) return failure;
  throw failure;
}

const [observePath] = observeRpc.httpPaths;

/** The services Lock and Election in JSON. */
export class LockGateway {
  private readonly host: ServedMember;

  constructor(host: ServedMember) {
    this.host = host;
  }

  has(path: string): boolean {
    return path === observePath || lockRpcs.some(({ httpPaths }) => httpPaths.includes(path));
  }

  /** Throws JsonError and RequestFailure before anything is answered. */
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
    const answer = await rpc.run(client, messageFromJson(rpc.request, body));
    sendMessage(this.host.scheduler, response, rpc.response, answer);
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
      if (!client.isOver) writer.end(streamError(asFailure(failure).response));
    }
  }
}

/** Asks the member of this process as one of its clients, for a call of a client that may give up. */
class SessionClient {
  private readonly host: ServedMember;
  private readonly token: ByteString | undefined;
  /** Aborted when whoever called is gone. */
  private readonly signal: AbortSignal;

  constructor(host: ServedMember, token: ByteString | undefined, signal: AbortSignal) {
    this.host = host;
    this.token = token;
    this.signal = signal;
  }

  get isOver(): boolean {
    return this.signal.aborted;
  }

  /** Rejects with RequestFailure. */
  async call<Kind extends RequestKind>(kind: Kind, body: RequestBodies[Kind]): Promise<ResponseBodies[Kind]> {
    const answer = await this.host.request(requestOf(kind, body), this.token);
    if (answer.kind === 'error') throw new RequestFailure(answer);
    return (answer as unknown as Readonly<Record<Kind, ResponseBodies[Kind]>>)[kind];
  }

  get knowsLeader(): boolean {
    return this.host.member.leader !== noNode;
  }

  /**
   * The answers of a watch, until `take` returns true. Rejects with RequestFailure when the watch ends before, or whoever called
   * is gone. `whenReady` applies backpressure: it delays the acknowledgement of each response.
   */
  watch(
    create: { readonly key: ByteString; readonly range_end?: ByteString; readonly start_revision: number },
    take: (answer: WatchResponse) => boolean,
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
          onAnswer: (answer) => {
            if (!isOpen) return;
            const isTaken = take(answer);
            if (!isTaken && !answer.canceled) {
              whenReady(() => isOpen && opened.taken(1));
              return;
            }
            leave();
            opened.close();
            if (isTaken) resolve();
            else fail(answer.cancel_reason === '' ? errors.compacted.message : answer.cancel_reason);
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
