/**
 * Routes HTTP/1 requests on client URLs. This file serves the JSON gateway (etcd's grpc-gateway) and
 * /version. The handlers for /metrics and /v2 are passed in.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { errors, grpcCodes } from '../../api/errors.ts';
import { JsonError, messagesFromJson, requestFromJson, routeOf } from '../../api/json.ts';
import type { SnapshotResponse } from '../../api/maintenance.ts';
import { type ClientResponse, type RequestKind, rpcs, snapshotRpc, watchRpc } from '../../api/rpcs.ts';
import { bodyOf, rpcOf } from '../../api/wire.ts';
import { type ByteString, hexDigits } from '../../base/bytes.ts';
import { cleanPath } from '../../store/v2/tree.ts';
import { apiVersion, clusterVersion } from '../../version.ts';
import { errorOfReason, RequestFailure } from '../config/errors.ts';
import type { ServedMember } from '../host/member_host.ts';
import { type Credentials, sendSnapshot, snapshotError, snapshotChunks } from './grpc.ts';
import { serveHealth } from './health.ts';
import type { LockGateway } from './lock.ts';
import {
  sendJson,
  sendText,
  beginStream,
  createBodyWriter,
  failStream,
  type HttpHandler,
  invalidArgument,
  notFound,
  percentDecoded,
  readBody,
  refuse,
  sendMessage,
  streamLineChunks,
  whenClosed,
} from './reply.ts';

interface HttpRouterOptions {
  readonly host: ServedMember;
  readonly origins: OriginPolicy;
  readonly gateway: Gateway;
  readonly metrics: HttpHandler;
  /** Null if the v2 API is disabled. */
  readonly v2: HttpHandler | null;
}

/** Handles all HTTP/1 requests on client URLs. */
export class HttpRouter {
  private readonly parts: HttpRouterOptions;

  constructor(parts: HttpRouterOptions) {
    this.parts = parts;
  }

  handle(request: IncomingMessage, response: ServerResponse): void {
    // Ignore write errors: the client has disconnected.
    response.on('error', () => undefined);
    const target = targetOf(request.url ?? '/');
    if (target === null) {
      response.setHeader('Connection', 'close');
      sendText(response, 400, '400 Bad Request');
      return;
    }
    if (!this.parts.origins.admits(request, response)) return;
    if (target.isClean) this.route(request, response, target);
    else redirect(request, response, target);
  }

  /** Handles a request on a metrics-only URL (--listen-metrics-urls). */
  handleMetrics(request: IncomingMessage, response: ServerResponse): void {
    response.on('error', () => undefined);
    const { host, metrics } = this.parts;
    const target = targetOf(request.url ?? '/');
    if (target === null) notFound(response);
    else if (serveHealth(host, request, response, target)) return;
    else if (!metrics.handle(request, response, target.path)) notFound(response);
  }

  private route(request: IncomingMessage, response: ServerResponse, target: RequestTarget): void {
    const { host, gateway, metrics, v2 } = this.parts;
    const { path } = target;
    if (serveHealth(host, request, response, target)) return;
    if (path === '/version') this.version(response);
    else if (gateway.handle(request, response, path) || metrics.handle(request, response, path)) return;
    else if (v2 === null || !v2.handle(request, response, path)) notFound(response);
  }

  private version(response: ServerResponse): void {
    const cluster = this.parts.host.state?.membership.version ?? 'not_decided';
    sendJson(
      response,
      200,
      JSON.stringify({ etcdserver: apiVersion, etcdcluster: cluster, storage: clusterVersion }),
    );
  }
}

/** The parsed target of a request line. */
interface RequestTarget {
  /** The path, percent-decoded and normalized. It never contains a `..` segment. */
  readonly path: ByteString;
  /** The query string including `?`, or empty. */
  readonly query: string;
  /**
   * Whether the client sent the path in normalized form. Other paths get a redirect to that form, as with
   * Go's HTTP server.
   */
  readonly isClean: boolean;
}

/** Splits a request URL into its path and query. Returns null if the path has an invalid percent escape. */
function targetOf(url: string): RequestTarget | null {
  const [, written = '', query = ''] = /^(?:https?:\/\/[^/?]*)?([^?]*)(.*)$/is.exec(url) ?? [];
  const decoded = percentDecoded(written);
  if (decoded === null) return null;
  const clean = cleanPath(decoded);
  const path = decoded.endsWith('/') && clean !== '/' ? (`${clean}/` as ByteString) : clean;
  return { path, query, isClean: path === decoded };
}

const htmlEscapes: Readonly<Record<string, string>> = {
  '"': '&#34;',
  '<': '&lt;',
  '>': '&gt;',
  '&': '&amp;',
  "'": '&#39;',
};

function redirect(
  { method }: IncomingMessage,
  response: ServerResponse,
  { path, query }: RequestTarget,
): void {
  const place = path.replace(
    /[^\w$&+,/:;=@.~-]/g,
    (byte) => `%${hexDigits(byte.charCodeAt(0), 2).toUpperCase()}`,
  );
  response.setHeader('Location', place + query);
  const escapedLocation = (place + query).replace(/["<>&']/g, (sign) => htmlEscapes[sign] ?? '');
  const page = method === 'GET' ? `<a href="${escapedLocation}">Moved Permanently</a>.\n\n` : '';
  if (page !== '') response.setHeader('Content-Type', 'text/html; charset=utf-8');
  response.writeHead(301, { 'Content-Length': page.length });
  response.end(page);
}

const methodsAllowed = 'POST, GET, OPTIONS, PUT, DELETE';

/**
 * Enforces the CORS and Host allowlists, which keep web pages from using the API.
 *
 * A browser lets any web page POST to any address, including a member on localhost, and identifies the page
 * in the Origin header. Other clients send no Origin. After DNS rebinding, the header still names the page in
 * a POST. A GET to the page's own host name has no Origin, so only the Host allowlist stops that.
 */
export class OriginPolicy {
  private readonly allowed: ReadonlySet<string>;
  private readonly hosts: ReadonlySet<string>;

  /**
   * `cors` lists the allowed origins (--cors) and `hosts` the allowed Host names for plain HTTP. `*` allows
   * all.
   */
  constructor(cors: readonly string[], hosts: readonly string[]) {
    this.allowed = new Set(cors.map(originOf));
    this.hosts = new Set(hosts);
  }

  /** Returns true if the request may proceed. Otherwise this method has already sent the response. */
  admits(request: IncomingMessage, response: ServerResponse): boolean {
    const { origin, host = '' } = request.headers;
    const name = hostNameOf(host);
    if (!('encrypted' in request.socket) && !this.hosts.has('*') && !this.hosts.has(name)) {
      refuseHost(response, name);
      return false;
    }
    const headerValue = this.allowed.has('*')
      ? '*'
      : this.allowed.has(originOf(origin ?? ''))
        ? origin
        : undefined;
    if (headerValue !== undefined) {
      response.setHeader('Access-Control-Allow-Headers', 'accept, content-type, authorization');
      response.setHeader('Access-Control-Allow-Methods', methodsAllowed);
      response.setHeader('Access-Control-Allow-Origin', headerValue);
    }
    if (request.method === 'OPTIONS') response.end();
    else if (origin === undefined || headerValue !== undefined) return true;
    else sendText(response, 403, `origin ${JSON.stringify(origin)} is not allowed: see --cors\n`);
    return false;
  }
}

/** Strips the scheme's default port. Browsers omit it, but --cors requires it. */
function originOf(text: string): string {
  return text.replace(/^(http:.*):80$|^(https:.*):443$/, '$1$2');
}

/** Strips the port and IPv6 brackets from a Host header. */
function hostNameOf(host: string): string {
  return host.replace(/:\d*$/, '').replace(/^\[(.*)\]$/, '$1');
}

/** Responds with 421 Misdirected Request, as etcd does. */
function refuseHost(response: ServerResponse, name: string): void {
  response.setHeader('X-Content-Type-Options', 'nosniff');
  const remedy = 'use a name from --host-whitelist, add this name to it, or use TLS';
  sendText(response, 421, `host name ${JSON.stringify(name)} is not allowed: ${remedy}\n`);
}

/**
 * Maps the /v3beta/ prefix, which etcd still accepts, to /v3/. Returns null for paths outside the
 * gateway.
 */
function canonicalGatewayPath(path: string): string | null {
  if (path.startsWith('/v3/')) return path;
  return path.startsWith('/v3beta/') ? path.replace('/v3beta/', '/v3/') : null;
}

/** Serves the gRPC services as JSON over HTTP/1 (etcd's grpc-gateway). */
export class Gateway {
  private readonly host: ServedMember;
  private readonly credentials: Credentials;
  private readonly locks: LockGateway;

  constructor(host: ServedMember, credentials: Credentials, locks: LockGateway) {
    this.host = host;
    this.credentials = credentials;
    this.locks = locks;
  }

  /** Serves the request and returns true if `path` is under /v3/ or /v3beta/. Otherwise returns false. */
  handle(request: IncomingMessage, response: ServerResponse, path: string): boolean {
    const present = canonicalGatewayPath(path);
    if (present === null) return false;
    void this.serve(request, response, present);
    return true;
  }

  private async serve(request: IncomingMessage, response: ServerResponse, path: string): Promise<void> {
    const route = routeOf(path);
    if (route === null && !this.locks.has(path)) {
      refuse(response, { kind: 'error', code: grpcCodes.NOT_FOUND, message: 'Not Found' });
      return;
    }
    if (request.method !== 'POST') {
      refuse(response, { kind: 'error', code: grpcCodes.UNIMPLEMENTED, message: 'Method Not Allowed' });
      return;
    }
    const bytes = await readBody(request, response);
    if (bytes === null) return;
    const body = bytes.toString();
    const token = this.credentials.ofHeader(request.headers.authorization);
    try {
      if (route === null) await this.locks.serve(path, body, token, response);
      else if (route === 'watch') this.watch(body, token, response);
      else if (route === 'lease_keep_alive') await this.keepAlive(body, token, response);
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
    this.host.call(requestFromJson(kind, body), token, (result: ClientResponse) => {
      const { scheduler, unread } = this.host;
      if (result.kind === 'error') refuse(response, result);
      else if (unread.admit(response.req.socket, result, (release) => whenClosed(response, release)))
        sendMessage(scheduler, response, rpcOf(kind).response, bodyOf(result));
      else refuse(response, errors.responseTooLarge);
    });
  }

  /** Renews the leases in turn. The stream ends after the last response, or at the first error. */
  private async keepAlive(
    body: string,
    token: ByteString | undefined,
    response: ServerResponse,
  ): Promise<void> {
    const rpc = rpcs.lease_keep_alive;
    const requests = messagesFromJson(rpc.request, body);
    const writer = createBodyWriter(this.host.scheduler, response);
    for (const lease_keep_alive of requests) {
      const result = await this.host.request({ kind: 'lease_keep_alive', lease_keep_alive }, token);
      if (response.destroyed) return;
      if (result.kind === 'error') return failStream(response, writer, result);
      beginStream(response);
      writer.write(result, streamLineChunks(rpcOf(result.kind).response, bodyOf(result)));
    }
    writer.end();
  }

  private watch(body: string, token: ByteString | undefined, response: ServerResponse): void {
    const requests = messagesFromJson(watchRpc.request, body);
    const writer = createBodyWriter(this.host.scheduler, response);
    let isOpen = true;
    const watch = this.host.openWatch(
      {
        onResponse(result) {
          if (!isOpen) return;
          beginStream(response);
          writer.write(result, streamLineChunks(watchRpc.response, result), () => {
            if (isOpen) watch.taken(1);
          });
        },
        onClosed(reason) {
          isOpen = false;
          failStream(response, writer, errorOfReason(reason));
        },
      },
      token,
    );
    response.on('close', () => {
      if (isOpen) watch.close();
      isOpen = false;
    });
    for (const request of requests) if (isOpen) watch.request(request);
  }

  private async snapshot(token: ByteString | undefined, response: ServerResponse): Promise<void> {
    const gone = new Promise<false>((resolve) => response.once('close', () => resolve(false)));
    const writer = createBodyWriter(this.host.scheduler, response);
    const write = (piece: SnapshotResponse, sent: () => void): void => {
      beginStream(response);
      writer.write(piece, streamLineChunks(snapshotRpc.response, piece), sent);
    };
    try {
      await sendSnapshot(snapshotChunks(this.host, token), write, gone);
      writer.end();
    } catch (failure) {
      failStream(response, writer, snapshotError(failure));
    }
  }
}
