/**
 * What is asked over HTTP/1 on a client address: gRPC's services in JSON (etcd's grpc-gateway), /health and /version here; /metrics and /v2 by
 * the parts that are given.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { errors } from '../../api/errors.ts';
import {
  httpStatusOf,
  JsonError,
  requestFromJson,
  responseToJson,
  routeOf,
  streamLine,
  watchRequestFromJson,
} from '../../api/json.ts';
import type { SnapshotResponse } from '../../api/maintenance.ts';
import { type ClientResponse, type RequestKind, snapshotRpc, watchRpc } from '../../api/rpcs.ts';
import { bodyOf, rpcOf } from '../../api/wire.ts';
import { type ByteString, fromText, hexDigits } from '../../base/bytes.ts';
import { noNode } from '../../base/ids.ts';
import { cleanPath } from '../../store/v2/tree.ts';
import { etcdVersion } from '../../version.ts';
import { errorOfReason, RequestFailure } from '../config/errors.ts';
import type { ServedMember } from '../host/member_host.ts';
import { type Credentials, sendSnapshot, snapshotError, snapshotPieces } from './grpc.ts';
import type { LockGateway } from './lock.ts';
import {
  answerJson,
  answerText,
  beginStream,
  createBodyWriter,
  type HttpPart,
  invalidArgument,
  notFound,
  percentDecoded,
  readBody,
  refuse,
  sendMessage,
  streamError,
  streamLineChunks,
  whenClosed,
} from './reply.ts';

interface HttpFaceParts {
  readonly host: ServedMember;
  readonly origins: Origins;
  readonly gateway: Gateway;
  readonly metrics: HttpPart;
  /** Null: the v2 API is off. */
  readonly v2: HttpPart | null;
}

/** Everything that is asked over HTTP/1 on a client address. */
export class HttpFace {
  private readonly parts: HttpFaceParts;

  constructor(parts: HttpFaceParts) {
    this.parts = parts;
  }

  handle(request: IncomingMessage, response: ServerResponse): void {
    // A client that is gone is told nothing more.
    response.on('error', () => undefined);
    const asked = targetOf(request.url ?? '/');
    if (asked === null) {
      response.setHeader('Connection', 'close');
      answerText(response, 400, '400 Bad Request');
      return;
    }
    if (!this.parts.origins.admits(request, response)) return;
    if (asked.isClean) this.route(request, response, asked.path);
    else redirect(request, response, asked);
  }

  /** On an address for figures alone (etcd: --listen-metrics-urls). */
  handleFigures(request: IncomingMessage, response: ServerResponse): void {
    response.on('error', () => undefined);
    const { host, metrics } = this.parts;
    const path = targetOf(request.url ?? '/')?.path;
    if (path === '/health') void health(host, request, response);
    else if (path === undefined || !metrics.handle(request, response, path)) notFound(response);
  }

  private route(request: IncomingMessage, response: ServerResponse, path: ByteString): void {
    const { host, gateway, metrics, v2 } = this.parts;
    if (path === '/health') void health(host, request, response);
    else if (path === '/version') this.version(response);
    else if (gateway.handle(request, response, path) || metrics.handle(request, response, path)) return;
    else if (v2 === null || !v2.handle(request, response, path)) notFound(response);
  }

  private version(response: ServerResponse): void {
    const cluster = this.parts.host.state?.membership.version ?? 'not_decided';
    answerJson(response, 200, JSON.stringify({ etcdserver: etcdVersion, etcdcluster: cluster }));
  }
}

/** What a request line asks for. */
interface Target {
  /** Decoded, and clean: no `..` is left in it, however it was written. */
  readonly path: ByteString;
  /** With its question mark; empty if there is none. */
  readonly query: string;
  /** The client has written it so. Else it is sent to the clean one, as Go's server does. */
  readonly isClean: boolean;
}

/** Null: it has an escape that is none. */
function targetOf(url: string): Target | null {
  const [, written = '', query = ''] = /^(?:https?:\/\/[^/?]*)?([^?]*)(.*)$/is.exec(url) ?? [];
  const decoded = percentDecoded(written);
  if (decoded === null) return null;
  const clean = cleanPath(decoded);
  const path = decoded.endsWith('/') && clean !== '/' ? (`${clean}/` as ByteString) : clean;
  return { path, query, isClean: path === decoded };
}

const htmlSigns: Readonly<Record<string, string>> = {
  '"': '&#34;',
  '<': '&lt;',
  '>': '&gt;',
  '&': '&amp;',
  "'": '&#39;',
};

function redirect({ method }: IncomingMessage, response: ServerResponse, { path, query }: Target): void {
  const place = path.replace(
    /[^\w$&+,/:;=@.~-]/g,
    (byte) => `%${hexDigits(byte.charCodeAt(0), 2).toUpperCase()}`,
  );
  response.setHeader('Location', place + query);
  const shown = (place + query).replace(/["<>&']/g, (sign) => htmlSigns[sign] ?? '');
  const page = method === 'GET' ? `<a href="${shown}">Moved Permanently</a>.\n\n` : '';
  if (page !== '') response.setHeader('Content-Type', 'text/html; charset=utf-8');
  response.writeHead(301, { 'Content-Length': page.length });
  response.end(page);
}

const methodsAllowed = 'POST, GET, OPTIONS, PUT, DELETE';

/**
 * Which web pages may ask this member. A browser lets a page of any site send a POST to any address, a member on this machine included, and
 * names the page in the header Origin; programs that are no browsers send none. A name that the page's owner can point at this machine later
 * (DNS rebinding) changes nothing: the origin stays the page's.
 */
export class Origins {
  private readonly allowed: ReadonlySet<string>;
  private readonly hosts: ReadonlySet<string>;

  /** `cors`: origins as etcd's flag has them, or `*`; `hosts`: what a plain request may call this member, or `*`. */
  constructor(cors: readonly string[], hosts: readonly string[]) {
    this.allowed = new Set(cors.map(originOf));
    this.hosts = new Set(hosts);
  }

  /** False: it is answered. */
  admits(request: IncomingMessage, response: ServerResponse): boolean {
    const { origin, host = '' } = request.headers;
    const name = hostNameOf(host);
    if (!('encrypted' in request.socket) && !this.hosts.has('*') && !this.hosts.has(name)) {
      refuseHost(response, name);
      return false;
    }
    const shown = this.allowed.has('*') ? '*' : this.allowed.has(originOf(origin ?? '')) ? origin : undefined;
    if (shown !== undefined) {
      response.setHeader('Access-Control-Allow-Headers', 'accept, content-type, authorization');
      response.setHeader('Access-Control-Allow-Methods', methodsAllowed);
      response.setHeader('Access-Control-Allow-Origin', shown);
    }
    if (request.method === 'OPTIONS') response.end();
    else if (origin === undefined || shown !== undefined) return true;
    else
      answerText(
        response,
        403,
        `a web page of ${JSON.stringify(origin)} may not ask this member: see --cors\n`,
      );
    return false;
  }
}

/** Browsers leave out a scheme's own port, etcd's flag asks for it. */
function originOf(text: string): string {
  return text.replace(/^(http:.*):80$|^(https:.*):443$/, '$1$2');
}

/** Without the port, and the brackets of IPv6. */
function hostNameOf(host: string): string {
  return host.replace(/:\d*$/, '').replace(/^\[(.*)\]$/, '$1');
}

/** Misdirected Request, as etcd answers it. */
function refuseHost(response: ServerResponse, name: string): void {
  response.setHeader('X-Content-Type-Options', 'nosniff');
  const remedy = 'call it by a name of --host-whitelist, add this one there, or use TLS';
  answerText(response, 421, `this member does not go by the name ${JSON.stringify(name)}: ${remedy}\n`);
}

/** What tells that this member can serve: no alarm, a leader, and a linearizable read that succeeds (etcd: checkHealth). */
async function health(host: ServedMember, request: IncomingMessage, response: ServerResponse): Promise<void> {
  if (request.method !== 'GET') {
    response.setHeader('Allow', 'GET');
    answerText(response, 405, 'Method Not Allowed\n');
    return;
  }
  const isHealthy = await isServing(host);
  (isHealthy ? host.figures.healthy : host.figures.unhealthy).inc();
  answerText(response, isHealthy ? 200 : 503, `{"health":"${isHealthy}"}`);
}

async function isServing(host: ServedMember): Promise<boolean> {
  const { state, member } = host;
  if (state === null || state.alarms.list('NONE').length > 0 || member.leader === noNode) return false;
  const answer = await host.request({ kind: 'range', range: { key: fromText('health') } }, undefined);
  // A read that auth refuses has come to the store, too.
  return answer.kind !== 'error' || answer.message === errors.userEmpty.message;
}

/** Paths of the gateway in their present form: 3.4 takes the earlier prefix as well. */
function presentPath(path: string): string | null {
  if (path.startsWith('/v3/')) return path;
  return path.startsWith('/v3beta/') ? path.replace('/v3beta/', '/v3/') : null;
}

/** gRPC's services as JSON over HTTP/1 (etcd's grpc-gateway). */
export class Gateway {
  private readonly host: ServedMember;
  private readonly credentials: Credentials;
  private readonly locks: LockGateway;

  constructor(host: ServedMember, credentials: Credentials, locks: LockGateway) {
    this.host = host;
    this.credentials = credentials;
    this.locks = locks;
  }

  /** False: not one of its paths. */
  handle(request: IncomingMessage, response: ServerResponse, path: string): boolean {
    const present = presentPath(path);
    if (present === null) return false;
    void this.serve(request, response, present);
    return true;
  }

  private async serve(request: IncomingMessage, response: ServerResponse, path: string): Promise<void> {
    const route = routeOf(path);
    if (route === null && !this.locks.has(path)) {
      answerText(response, 404, 'Not Found\n');
      return;
    }
    if (request.method !== 'POST') {
      answerText(response, 405, 'Method Not Allowed\n');
      return;
    }
    const bytes = await readBody(request, response);
    if (bytes === null) return;
    const body = bytes.toString();
    const token = this.credentials.ofHeader(request.headers.authorization);
    try {
      if (route === null) await this.locks.serve(path, body, token, response);
      else if (route === 'watch') this.watch(body, token, response);
      else if (route === 'snapshot') await this.snapshot(token, response);
      else this.call(route, body, token, response);
    } catch (error) {
      if (error instanceof JsonError) refuse(response, invalidArgument(error.message));
      else if (error instanceof RequestFailure) refuse(response, error.response);
      else throw error;
    }
  }

  private call(
    kind: RequestKind,
    body: string,
    token: ByteString | undefined,
    response: ServerResponse,
  ): void {
    this.host.call(requestFromJson(kind, body), token, (answer: ClientResponse) => {
      if (answer.kind === 'error') {
        if (kind === 'lease_keep_alive') answerJson(response, httpStatusOf(answer.code), streamError(answer));
        else refuse(response, answer);
        return;
      }
      const { scheduler, unread } = this.host;
      if (kind === 'lease_keep_alive') {
        response.setHeader('Grpc-Metadata-Content-Type', 'application/grpc');
        // In gRPC it is a stream, of which the gateway asks one thing.
        answerJson(response, 200, streamLine(responseToJson(answer)));
      } else if (unread.admit(response.req.socket, answer, (release) => whenClosed(response, release)))
        sendMessage(scheduler, response, rpcOf(kind).response, bodyOf(answer));
      else refuse(response, errors.tooManyRequests);
    });
  }

  private watch(body: string, token: ByteString | undefined, response: ServerResponse): void {
    const first = watchRequestFromJson(body);
    const writer = createBodyWriter(this.host.scheduler, response);
    let isOpen = true;
    const watch = this.host.openWatch(
      {
        onAnswer(answer) {
          if (!isOpen) return;
          beginStream(response);
          writer.write(answer, streamLineChunks(watchRpc.response, answer), () => {
            if (isOpen) watch.taken(1);
          });
        },
        onClosed(reason) {
          isOpen = false;
          beginStream(response);
          writer.end(streamError(errorOfReason(reason)));
        },
      },
      token,
    );
    response.on('close', () => {
      if (isOpen) watch.close();
      isOpen = false;
    });
    if (isOpen) watch.request(first);
  }

  private async snapshot(token: ByteString | undefined, response: ServerResponse): Promise<void> {
    const gone = new Promise<false>((resolve) => response.once('close', () => resolve(false)));
    const writer = createBodyWriter(this.host.scheduler, response);
    const write = (piece: SnapshotResponse, sent: () => void): void => {
      beginStream(response);
      writer.write(piece, streamLineChunks(snapshotRpc.response, piece), sent);
    };
    try {
      await sendSnapshot(snapshotPieces(this.host, token), write, gone);
      writer.end();
    } catch (failure) {
      const error = snapshotError(failure);
      if (response.headersSent) writer.end(streamError(error));
      else refuse(response, error);
    }
  }
}
