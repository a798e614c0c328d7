/**
 * The v2 API (--enable-v2): keys, members and statistics. Reads and watches use this member's store. Writes
 * and quorum reads go through the Raft log. The v2 auth API is not supported.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { estimateBytes } from '../../api/chunks.ts';
import { type ErrorResponse, errors } from '../../api/errors.ts';
import type { ClientRequest } from '../../api/rpcs.ts';
import { type ByteString, emptyByteString, fromText, toText } from '../../base/bytes.ts';
import { noNode } from '../../base/ids.ts';
import { formFieldsMax, nsPerSecond, responseChunkBytes } from '../../limits.ts';
import type { ClusterMember } from '../../server/state.ts';
import {
  clientEventChunks,
  errorJson,
  eventJson,
  isCreated,
  V2Code,
  V2Error,
  type V2Event,
  withoutPrefix,
} from '../../store/v2/event.ts';
import { formatTime } from '../../store/v2/json.ts';
import { makeV2Request, type V2Request } from '../../store/v2/request.ts';
import { keysNamespace } from '../../store/v2/store.ts';
import { cleanPath, rootPath } from '../../store/v2/tree.ts';
import { reasonOf } from '../config/errors.ts';
import type { ServedMember, ServedV2Watcher } from '../host/member_host.ts';
import { isSmallResponse } from '../host/responses.ts';
import { sendJson, sendText, createBodyWriter, type HttpHandler, percentDecoded, readBody } from './reply.ts';

export class V2Handler implements HttpHandler {
  private readonly host: ServedMember;
  private readonly keys: V2Keys;
  private readonly members: V2Members;
  private readonly stats: V2Stats;

  constructor(host: ServedMember) {
    this.host = host;
    this.keys = new V2Keys(host);
    this.members = new V2Members(host);
    this.stats = new V2Stats(host);
  }

  handle(request: IncomingMessage, response: ServerResponse, path: ByteString): boolean {
    const [, family, rest = emptyByteString] = (/^\/v2\/(keys|members|stats|machines)(\/.*)?$/s.exec(path) ??
      []) as ByteString[];
    if (family === undefined) return false;
    if (family === 'stats') return this.serveStats(request, response, rest);
    if (family === 'machines') {
      const urls = this.host.state?.membership.list().flatMap(({ clientUrls }) => clientUrls) ?? [];
      sendText(response, 200, urls.join(', '));
      return true;
    }
    response.setHeader('X-Etcd-Cluster-Id', this.host.config.clusterId.toString(16));
    if (family === 'keys') void this.keys.serve(request, response, rest);
    else void this.members.serve(request, response, rest);
    return true;
  }

  private serveStats(request: IncomingMessage, response: ServerResponse, rest: string): boolean {
    if (request.method === 'GET') return this.stats.serve(response, rest.slice(1));
    methodNotAllowed(response, ['GET']);
    return true;
  }
}

const keyMethods = ['HEAD', 'GET', 'PUT', 'POST', 'DELETE'] as const;
/** A v2 watch ends this long after it started, even if it is streaming events (etcd: defaultWatchTimeout). */
const watchMsMax = 5 * 60 * 1000;
/**
 * The most bytes of events waiting to be written to one watch connection. Further events stay in the
 * watcher's bounded queue, and the watch ends if that queue overflows.
 */
const watchBacklogBytesMax = 8 * 1024 * 1024;
const prefix = fromText(keysNamespace);

function* eventLineChunks(event: V2Event): Generator<Buffer | string> {
  for (const chunk of clientEventChunks(event, prefix, responseChunkBytes))
    yield Buffer.from(chunk, 'latin1');
  yield '\n';
}

/** Serves /v2/keys. */
class V2Keys {
  private readonly host: ServedMember;

  constructor(host: ServedMember) {
    this.host = host;
  }

  /** Serves one request. `path` is the part after /v2/keys. */
  async serve(request: IncomingMessage, response: ServerResponse, path: ByteString): Promise<void> {
    const method = request.method ?? '';
    if (!(keyMethods as readonly string[]).includes(method)) {
      methodNotAllowed(response, keyMethods);
      return;
    }
    const body = await readBody(request, response);
    if (body === null) return;
    const type = request.headers['content-type'] ?? '';
    const isForm = type.startsWith('application/x-www-form-urlencoded') && method.startsWith('P');
    const [, query = ''] = (request.url ?? '').split(/\?(.*)/s, 2);
    try {
      const call = parseV2Request(
        method,
        path,
        query,
        isForm ? body.toString('latin1') : '',
        this.host.clock.wallNs(),
      );
      await this.execute(call, method, response);
    } catch (error) {
      if (!(error instanceof V2Error)) throw error;
      refuseV2(response, withoutStorePrefix(error));
    }
  }

  private async execute(
    { request, noValue }: V2Call,
    method: string,
    response: ServerResponse,
  ): Promise<void> {
    if (method === 'GET' || method === 'HEAD') {
      if (!request.quorum || request.wait) {
        this.read(request, response);
        return;
      }
    }
    const logged = method === 'GET' || method === 'HEAD' ? { ...request, method: fromText('QGET') } : request;
    const applied = await this.host.requestV2(logged);
    if (applied.kind === 'error') throw applied.error;
    if (applied.kind === 'event') this.sendEvent(applied.event, noValue, response);
    else {
      const reason = applied.kind === 'refused' ? applied.reason.message : 'etcdserver: unknown method';
      throw new V2Error(V2Code.raftInternal, fromText(reason), 0);
    }
  }

  private read(request: V2Call['request'], response: ServerResponse): void {
    const found = this.host.readV2(request);
    if (found === null) throw new V2Error(V2Code.leaderElect, fromText(''), 0);
    if (found.kind === 'error') throw found.error;
    if (found.kind === 'event') this.sendEvent(found.event, false, response);
    else this.watch(found.watcher, response);
  }

  private raftHeaders(response: ServerResponse, etcdIndex: number): void {
    const { member } = this.host;
    response.setHeader('X-Etcd-Index', String(etcdIndex));
    response.setHeader('X-Raft-Index', String(member.appliedIndex));
    response.setHeader('X-Raft-Term', String(member.term));
  }

  private sendEvent(event: V2Event, noValue: boolean, response: ServerResponse): void {
    this.raftHeaders(response, event.etcdIndex);
    const hides = noValue && event.action !== 'get' && event.action !== 'delete';
    const status = isCreated(event) ? 201 : 200;
    if (hides) return sendV2(response, status, fromText(`{"action":"${event.action}"}`));
    if (isSmallResponse(event)) return sendV2(response, status, eventJson(withoutPrefix(event, prefix)));
    response.writeHead(status, { 'Content-Type': 'application/json' });
    const writer = createBodyWriter(this.host.scheduler, response);
    writer.write(event, eventLineChunks(event));
    writer.end();
  }

  private watch(watcher: ServedV2Watcher, response: ServerResponse): void {
    this.raftHeaders(response, watcher.startIndex);
    response.writeHead(200, { 'Content-Type': 'application/json' });
    response.flushHeaders();
    const timer = setTimeout(() => watcher.remove(), watchMsMax);
    const writer = createBodyWriter(this.host.scheduler, response);
    let backlogBytes = 0;
    let isOver = false;
    const end = (): void => {
      if (isOver) return;
      isOver = true;
      clearTimeout(timer);
      watcher.onReady = null;
      watcher.remove();
      writer.end();
    };
    const send = (): void => {
      if (isOver) return;
      while (backlogBytes < watchBacklogBytesMax) {
        const event = watcher.take();
        if (event === null) return watcher.isClosed ? end() : undefined;
        const bytes = estimateBytes(event, watchBacklogBytesMax);
        backlogBytes += bytes;
        writer.write(event, eventLineChunks(event), () => {
          backlogBytes -= bytes;
          send();
        });
      }
    };
    response.on('close', end);
    watcher.onReady = send;
    send();
  }
}

/** Strips the store's internal prefix from the key in an error. */
function withoutStorePrefix(error: V2Error): V2Error {
  const { code, reason, index } = error;
  if (reason !== prefix && !reason.startsWith(`${prefix}/`)) return error;
  return new V2Error(code, reason.slice(prefix.length) as ByteString, index);
}

/** A parsed /v2/keys request. */
interface V2Call {
  readonly request: V2Request;
  /**
   * The `noValueOnSuccess` parameter. If true, the response omits the current and previous node, unless the
   * action is `get` or `delete`.
   */
  readonly noValue: boolean;
}

const int64Max = 2n ** 63n - 1n;
const uint64Max = 2n ** 64n - 1n;

/**
 * A request's query and form parameters, as raw bytes. As in Go, the first value of a repeated name wins, and
 * a value in the body wins over one in the query.
 */
class Form {
  private readonly values = new Map<string, ByteString>();

  constructor(query: string, body: string) {
    for (const text of [body, query]) this.read(text);
  }

  private read(text: string): void {
    const escape = /%(?![0-9a-fA-F]{2}).{0,2}/s.exec(text);
    if (escape !== null) throw v2Error(V2Code.invalidForm, `invalid URL escape "${escape[0]}"`);
    if (text.includes(';')) throw v2Error(V2Code.invalidForm, 'invalid semicolon separator in query');
    const fields = text.split('&', formFieldsMax + 1);
    if (fields.length > formFieldsMax) throw v2Error(V2Code.invalidForm, `more than ${formFieldsMax} fields`);
    for (const field of fields) {
      const [name = '', value = ''] = field
        .split(/=(.*)/s, 2)
        .map((part) => percentDecoded(part.replaceAll('+', ' ')) ?? emptyByteString);
      if (!this.values.has(name)) this.values.set(name, value as ByteString);
    }
  }

  text(name: string): ByteString | null {
    return this.values.get(name) ?? null;
  }

  boolean(name: string, quoted = `"${name}"`): boolean | null {
    const text = this.text(name);
    if (text === null) return null;
    if (/^(?:1|t|T|true|TRUE|True)$/.test(text)) return true;
    if (/^(?:0|f|F|false|FALSE|False)$/.test(text)) return false;
    throw v2Error(V2Code.invalidField, `invalid value for ${quoted}`);
  }

  /** Parses an unsigned 64-bit parameter. Returns 0 if it is absent. */
  count(name: string, code: V2Code): bigint {
    const text = this.text(name);
    if (text === null) return 0n;
    // Check the length first, because BigInt parsing takes quadratic time.
    const digits = text.replace(/^0+(?=\d)/, '');
    const value = /^\d{1,20}$/.test(digits) ? BigInt(digits) : -1n;
    if (value >= 0n && value <= uint64Max) return value;
    throw v2Error(code, `invalid value for "${name}"`);
  }
}

function v2Error(code: V2Code, reason: string): V2Error {
  return new V2Error(code, fromText(reason), 0);
}

/**
 * Parses a /v2/keys request. `path` is the decoded part after /v2/keys. Throws V2Error for the first invalid
 * parameter, checking in the same order as etcd.
 */
function parseV2Request(
  method: string,
  path: ByteString,
  query: string,
  body: string,
  wallNs: bigint,
): V2Call {
  const form = new Form(query, body);
  const prevIndex = form.count('prevIndex', V2Code.indexNotNumber);
  const since = form.count('waitIndex', V2Code.indexNotNumber);
  const [recursive, sorted, wait, dir, quorum, stream] = (
    ['recursive', 'sorted', 'wait', 'dir', 'quorum', 'stream'] as const
  ).map((name) => form.boolean(name) ?? false) as [boolean, boolean, boolean, boolean, boolean, boolean];
  if (wait && method !== 'GET')
    throw v2Error(V2Code.invalidField, '"wait" can only be used with GET requests');
  const prevValue = form.text('prevValue');
  if (prevValue === '') throw v2Error(V2Code.prevValueRequired, '"prevValue" cannot be empty');
  const noValue = form.boolean('noValueOnSuccess') ?? false;
  // An empty TTL means that the node does not expire.
  const hasTtl = (form.text('ttl') ?? '') !== '';
  const ttl = hasTtl ? form.count('ttl', V2Code.ttlNotNumber) : null;
  const prevExist = form.boolean('prevExist', 'prevExist');
  const refresh = form.boolean('refresh', 'refresh');
  const value = form.text('value') ?? emptyByteString;
  if (refresh === true && value !== '') {
    throw v2Error(V2Code.refreshValue, 'A value was provided on a refresh');
  }
  if (refresh === true && ttl === null) throw v2Error(V2Code.refreshTtlRequired, 'No TTL value set');
  const request = makeV2Request({
    method: fromText(method),
    path: storePath(path),
    val: value,
    prevValue: prevValue ?? emptyByteString,
    expiration: ttl === null ? 0n : expiryOf(ttl, wallNs),
    prevIndex,
    since,
    recursive,
    sorted,
    wait,
    dir,
    quorum,
    stream,
    prevExist,
    refresh,
  });
  return { request, noValue };
}

function expiryOf(ttlSeconds: bigint, wallNs: bigint): bigint {
  const at = wallNs + ttlSeconds * BigInt(nsPerSecond);
  return at > int64Max ? int64Max : at;
}

/**
 * Maps a client path to its location under /1 in the store. Normalizing first stops `..` from escaping that
 * prefix.
 */
function storePath(path: ByteString): ByteString {
  const clean = cleanPath(path);
  return (clean === rootPath ? keysNamespace : keysNamespace + clean) as ByteString;
}

const memberMethods = ['GET', 'POST', 'DELETE', 'PUT'] as const;

/** Serves /v2/members. */
class V2Members {
  private readonly host: ServedMember;

  constructor(host: ServedMember) {
    this.host = host;
  }

  /** Serves one request. `path` is the part after /v2/members. */
  async serve(request: IncomingMessage, response: ServerResponse, path: string): Promise<void> {
    const id = path.replace(/^\//, '').replace(/\/$/, '');
    if (request.method === 'GET') this.list(id, response);
    else if (request.method === 'DELETE') await this.remove(id, response);
    else if (request.method === 'POST' || request.method === 'PUT') {
      const urls = await peerUrlsIn(request, response);
      if (urls !== null && request.method === 'POST') await this.add(urls, response);
      else if (urls !== null) await this.update(id, urls, response);
    } else methodNotAllowed(response, memberMethods);
  }

  private get members(): readonly ClusterMember[] {
    const { ids } = this.host.config;
    const members = [...(this.host.state?.membership.list() ?? [])];
    return members.sort((a, b) => (ids.foreign(a.id) < ids.foreign(b.id) ? -1 : 1));
  }

  private toJson({ id, name, peerUrls, clientUrls }: ClusterMember): object {
    const hex = this.host.config.ids.foreign(id).toString(16);
    return { id: hex, name, peerURLs: peerUrls, clientURLs: clientUrls };
  }

  private list(which: string, response: ServerResponse): void {
    const { members } = this;
    if (which === '') {
      const listed = members.map((member) => this.toJson(member));
      sendV2(response, 200, fromText(JSON.stringify({ members: listed })));
      return;
    }
    const leader = members.find(({ id }) => id === this.host.member.leader);
    if (which !== 'leader') sendErrorMessage(response, 404, 'Not found');
    else if (leader === undefined) sendErrorMessage(response, 503, 'During election');
    else sendV2(response, 200, fromText(JSON.stringify(this.toJson(leader))));
  }

  private async add(urls: readonly string[], response: ServerResponse): Promise<void> {
    const result = await this.host.request(
      { kind: 'member_add', member_add: { peerURLs: urls.map(fromText) } },
      undefined,
    );
    if (result.kind === 'error') {
      refuseChange(response, result, '');
      return;
    }
    const added = result.kind === 'member_add' ? result.member_add.member.ID : 0n;
    const member = this.members.find(({ id }) => this.host.config.ids.foreign(id) === added);
    if (member !== undefined) sendV2(response, 201, fromText(JSON.stringify(this.toJson(member))));
  }

  private async remove(id: string, response: ServerResponse): Promise<void> {
    await this.change(id, response, (ID) => ({ kind: 'member_remove', member_remove: { ID } }));
  }

  private async update(id: string, urls: readonly string[], response: ServerResponse): Promise<void> {
    const peerURLs = urls.map(fromText);
    await this.change(id, response, (ID) => ({ kind: 'member_update', member_update: { ID, peerURLs } }));
  }

  private async change(
    id: string,
    response: ServerResponse,
    request: (id: bigint) => ClientRequest,
  ): Promise<void> {
    if (!/^[0-9a-fA-F]{1,16}$/.test(id)) {
      sendErrorMessage(response, 404, `No such member: ${id}`);
      return;
    }
    const foreign = BigInt(`0x${id}`);
    const isRemoved = this.host.state?.membership
      .removed()
      .some((removed) => this.host.config.ids.foreign(removed) === foreign);
    if (isRemoved === true) {
      sendErrorMessage(response, 410, `Member permanently removed: ${id}`);
      return;
    }
    const result = await this.host.request(request(foreign), undefined);
    if (result.kind === 'error') refuseChange(response, result, id);
    else {
      response.writeHead(204);
      response.end();
    }
  }
}

/**
 * Returns the peer URLs in the request's JSON body. If the body is invalid or has no URLs, sends an error
 * response and returns null.
 */
async function peerUrlsIn(
  request: IncomingMessage,
  response: ServerResponse,
): Promise<readonly string[] | null> {
  const type = request.headers['content-type'] ?? '';
  if (type !== 'application/json') {
    sendErrorMessage(response, 415, `Bad Content-Type ${type}, accept application/json`);
    return null;
  }
  const body = await readBody(request, response);
  if (body === null) return null;
  try {
    const { peerURLs } = JSON.parse(body.toString()) as { readonly peerURLs?: unknown };
    if (Array.isArray(peerURLs) && peerURLs.length > 0 && peerURLs.every((url) => typeof url === 'string')) {
      return peerURLs;
    }
    sendErrorMessage(response, 400, 'no valid URLs given');
  } catch (error) {
    sendErrorMessage(response, 400, reasonOf(error));
  }
  return null;
}

function refuseChange(response: ServerResponse, { message }: ErrorResponse, id: string): void {
  if (message === errors.memberNotFound.message) sendErrorMessage(response, 404, `No such member: ${id}`);
  else if (message === errors.peerUrlExists.message) {
    sendErrorMessage(response, 409, 'membership: peerURL exists');
  } else if (message === errors.memberExists.message)
    sendErrorMessage(response, 409, 'membership: ID exists');
  else if (message === errors.memberBadUrls.message) sendErrorMessage(response, 400, message);
  else sendErrorMessage(response, 500, 'Internal Server Error');
}

const stateNames = {
  follower: 'StateFollower',
  preCandidate: 'StatePreCandidate',
  candidate: 'StateCandidate',
  leader: 'StateLeader',
} as const;

/** Serves /v2/stats: statistics for this member, the leader and the v2 store. */
class V2Stats {
  private readonly host: ServedMember;
  private readonly startedNs: bigint;

  constructor(host: ServedMember) {
    this.host = host;
    this.startedNs = host.clock.wallNs();
  }

  /**
   * Serves /v2/stats/<which>. Returns false, without responding, unless `which` is `self`, `leader` or
   * `store`.
   */
  serve(response: ServerResponse, which: string): boolean {
    if (which === 'self') sendObject(response, this.self());
    else if (which === 'leader') this.leader(response);
    else if (which === 'store') {
      const { state } = this.host;
      sendJson(response, 200, state === null ? '{}' : toText(state.v2.statsJson()));
    } else return false;
    return true;
  }

  private get leaderId(): string {
    const { member, config } = this.host;
    return member.leader === noNode ? '0' : config.ids.foreign(member.leader).toString(16);
  }

  private self(): object {
    const { member, config, clock } = this.host;
    const sinceNs = clock.wallNs() - this.startedNs;
    const startTime = formatTime(this.startedNs);
    return {
      name: config.name,
      id: config.ids.foreign(config.id).toString(16),
      state: stateNames[member.role],
      startTime,
      leaderInfo: { leader: this.leaderId, uptime: `${Number(sinceNs) / nsPerSecond}s`, startTime },
      recvAppendRequestCnt: 0,
      sendAppendRequestCnt: 0,
    };
  }

  private leader(response: ServerResponse): void {
    const { member } = this.host;
    if (member.role === 'leader') sendObject(response, { leader: this.leaderId, followers: {} });
    else sendErrorMessage(response, 403, 'not current leader');
  }
}

function sendObject(response: ServerResponse, value: object): void {
  sendJson(response, 200, JSON.stringify(value));
}

/** Sends a UTF-8 JSON document with a trailing newline, as Go's encoder does. */
function sendV2(response: ServerResponse, status: number, json: ByteString): void {
  const body = Buffer.from(`${json}\n`, 'latin1');
  response.writeHead(status, { 'Content-Type': 'application/json', 'Content-Length': body.length });
  response.end(body);
}

/** Sends `{"message": ...}` without a trailing newline. */
function sendErrorMessage(response: ServerResponse, status: number, message: string): void {
  const body = Buffer.from(JSON.stringify({ message }));
  response.writeHead(status, { 'Content-Type': 'application/json', 'Content-Length': body.length });
  response.end(body);
}

function refuseV2(response: ServerResponse, error: V2Error): void {
  response.setHeader('X-Etcd-Index', String(error.index));
  sendV2(response, error.httpStatus, errorJson(error));
}

function methodNotAllowed(response: ServerResponse, allowed: readonly string[]): void {
  response.setHeader('Allow', allowed.join(','));
  response.setHeader('X-Content-Type-Options', 'nosniff');
  response.writeHead(405, { 'Content-Type': 'text/plain; charset=utf-8' });
  response.end('Method Not Allowed\n');
}
