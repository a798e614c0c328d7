/** The client side of the peer protocol: identity headers and single HTTP requests. */
import {
  Agent,
  type ClientRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
  request as httpRequest,
  type RequestOptions,
} from 'node:http';
import { Agent as HttpsAgent, request as httpsRequest } from 'node:https';
import type { ConnectionOptions } from 'node:tls';
import type { NodeId, NodeIdTable } from '../../base/ids.ts';
import type { MemberProgram } from '../../server/ports.ts';
import { peerVersion, minClusterVersion } from '../../version.ts';

/** The identity that a member presents to its peers. */
export interface PeerIdentity {
  readonly id: NodeId;
  readonly clusterId: bigint;
  readonly ids: NodeIdTable;
  /** The member's advertised peer URLs. */
  readonly peerUrls: readonly string[];
}

/** etcd's response bodies for rejected peers. */
const incompatibleVersion = 'incompatible version';
const clusterIdMismatch = 'cluster ID mismatch';

/** Formats an id for headers, paths and logs: lower-case hex without padding. */
export function hexOf(id: NodeId, ids: NodeIdTable): string {
  return ids.foreign(id).toString(16);
}

/** A header that detcd adds to its /raft responses. etcd does not send it. */
export const programHeader = 'X-Server-Program';

/** Detects from the headers of a stream response whether the peer is detcd or etcd. */
export function programIn(responseHeaders: IncomingHttpHeaders): MemberProgram {
  return headerText(responseHeaders, programHeader) === 'detcd' ? 'detcd' : 'etcd';
}

/** Returns the identity headers that etcd members send with every request. */
export function headersOf({ id, clusterId, ids, peerUrls }: PeerIdentity): Record<string, string> {
  return {
    'X-Server-From': hexOf(id, ids),
    'X-Server-Version': peerVersion,
    'X-Min-Cluster-Version': minClusterVersion,
    'X-Etcd-Cluster-ID': clusterId.toString(16),
    'X-PeerURLs': peerUrls.join(','),
  };
}

export function headerText(headers: IncomingHttpHeaders, name: string): string {
  const value = headers[name.toLowerCase()];
  return (Array.isArray(value) ? value[0] : value) ?? '';
}

/** Parses a hex id. Returns null if `text` is invalid. */
export function parseHexId(text: string): bigint | null {
  return /^[0-9a-f]{1,16}$/i.test(text) ? BigInt(`0x${text}`) : null;
}

/** Returns the sender's id, or null if the header is missing or invalid. */
export function senderOf(headers: IncomingHttpHeaders): bigint | null {
  const id = parseHexId(headerText(headers, 'X-Server-From'));
  return id === 0n ? null : id;
}

/**
 * Returns etcd's error message if the sender has an incompatible version or another cluster id, or else null.
 */
export function incompatibility(headers: IncomingHttpHeaders, clusterId: bigint): string | null {
  // As in etcd, a peer that sends no version headers is assumed to run version 2.0.0.
  const server = headerText(headers, 'X-Server-Version') || '2.0.0';
  const minimum = headerText(headers, 'X-Min-Cluster-Version') || '2.0.0';
  if (compareReleases(server, minClusterVersion) < 0 || compareReleases(minimum, peerVersion) > 0) {
    return incompatibleVersion;
  }
  return headerText(headers, 'X-Etcd-Cluster-ID') === clusterId.toString(16) ? null : clusterIdMismatch;
}

/** Compares major and minor versions, ignoring the patch level. */
export function compareReleases(a: string, b: string): number {
  const [majorA = 0, minorA = 0] = a.split('.', 2).map(Number);
  const [majorB = 0, minorB = 0] = b.split('.', 2).map(Number);
  return majorA - majorB || minorA - minorB;
}

interface PeerRequest {
  readonly method: 'GET' | 'POST';
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | string;
  /** The timeout for the whole request and response. */
  readonly timeoutMs: number;
}

export interface PeerReply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

/** The largest accepted response from a peer. Only the list of a lease's keys can be large. */
const replyBytesMax = 64 * 1024 * 1024;
/** The number of connections to each peer for individual requests, as in etcd's pipeline. */
const connectionsMax = 4;

/** Sends requests to peer URLs, using TLS for https. */
export class PeerDialer {
  private readonly tls: ConnectionOptions;
  private readonly plainAgent = new Agent({ keepAlive: true, maxSockets: connectionsMax });
  private readonly secureAgent: HttpsAgent;

  /** `tls` configures https connections. Null uses the default trusted CAs. */
  constructor(tls: ConnectionOptions | null) {
    this.tls = tls ?? {};
    this.secureAgent = new HttpsAgent({ keepAlive: true, maxSockets: connectionsMax, ...this.tls });
  }

  /** Starts a request on a dedicated connection, for streams. */
  open(url: string, options: Pick<PeerRequest, 'method' | 'path' | 'headers'>): ClientRequest {
    return this.begin(url, { ...options, agent: false });
  }

  private begin(url: string, options: RequestOptions): ClientRequest {
    const { isSecure, ...address } = addressOf(url);
    const agent = isSecure ? this.secureAgent : this.plainAgent;
    const where = { agent, ...options, ...address };
    return isSecure ? httpsRequest({ ...this.tls, ...where }) : httpRequest(where);
  }

  /** Sends one HTTP request to a peer. Resolves to null on any failure, including a timeout. */
  request(url: string, { method, path, headers, body, timeoutMs }: PeerRequest): Promise<PeerReply | null> {
    const size = body === undefined ? {} : { 'Content-Length': String(Buffer.byteLength(body)) };
    return new Promise((resolve) => {
      const request = this.begin(url, { method, path, headers: { ...headers, ...size } });
      const timer = setTimeout(() => request.destroy(), timeoutMs);
      const end = (reply: PeerReply | null): void => {
        clearTimeout(timer);
        resolve(reply);
      };
      request.on('response', (response) => void readReply(response).then(end));
      request.on('error', () => end(null));
      request.end(body);
    });
  }

  close(): void {
    this.plainAgent.destroy();
    this.secureAgent.destroy();
  }
}

type Address = Pick<RequestOptions, 'host' | 'port' | 'lookup'> & { readonly isSecure: boolean };

/** Captures the scheme, the host (in brackets for IPv6) and the port, skipping any user info. */
const urlPattern = /^(\w+):\/\/(?:[^@/?#]*@)?(?:\[([^\]]*)\]|([^:/?#]*)):?(\d*)/;
const portMax = 65_535;

/**
 * Parses a peer URL. etcd accepts URLs that the `URL` class rejects, such as those with an IPv6 zone
 * (http://[fe80::1%25eth0]:2380) or an out-of-range port. Dialing an invalid address fails as if the member
 * were down.
 */
export function addressOf(url: string): Address {
  const [, scheme = '', bracketed, name = '', digits = ''] = urlPattern.exec(url.trim()) ?? [];
  const isSecure = scheme.toLowerCase() === 'https';
  const host = bracketed?.replace('%25', '%') ?? name;
  const port = digits === '' ? (isSecure ? 443 : 80) : Number(digits);
  if (port <= portMax) return { isSecure, host, port };
  return {
    isSecure,
    host: 'nowhere.invalid',
    lookup: (_host, _options, found) => found(new Error(`${url}: invalid port ${digits}`), []),
  };
}

/** Reads a whole HTTP response. Resolves to null if it is truncated or too large. */
export function readReply(response: IncomingMessage): Promise<PeerReply | null> {
  return new Promise((resolve) => {
    const chunks: Buffer[] = [];
    let size = 0;
    response.on('data', (chunk: Buffer) => {
      size += chunk.length;
      chunks.push(chunk);
      if (size > replyBytesMax) response.destroy();
    });
    response.on('end', () => {
      const { statusCode: status = 0, headers } = response;
      resolve({ status, headers, body: Buffer.concat(chunks) });
    });
    response.on('error', () => resolve(null));
    response.on('close', () => resolve(null));
  });
}

/** Describes a rejected request for the log. */
export function describeRejection({ status, body }: PeerReply): string {
  const text = body.toString().trim();
  return status === 412 ? `request sent was ignored: ${text}` : `unexpected http status ${status}: ${text}`;
}
