/** How members speak to each other: the headers in which each says who it is, and single requests. */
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
import { etcdVersion, minClusterVersion } from '../../version.ts';

/** Who a member is towards the others. */
export interface Identity {
  readonly id: NodeId;
  readonly clusterId: bigint;
  readonly ids: NodeIdTable;
  /** Where the others find it. */
  readonly peerUrls: readonly string[];
}

/** Answers that say more than their status: etcd's texts. */
const incompatibleVersion = 'incompatible version';
const clusterIdMismatch = 'cluster ID mismatch';

/** Ids in headers, paths and lines: lower-case hex without padding. */
export function hexOf(id: NodeId, ids: NodeIdTable): string {
  return ids.foreign(id).toString(16);
}

/** In what a detcd answers to /raft; a real etcd has no such header. */
export const programHeader = 'X-Server-Program';

/** Which program has answered a member that asked for a stream. */
export function programIn(answer: IncomingHttpHeaders): MemberProgram {
  return headerText(answer, programHeader) === 'detcd' ? 'detcd' : 'etcd';
}

/** What etcd's members say of themselves with every request. */
export function headersOf({ id, clusterId, ids, peerUrls }: Identity): Record<string, string> {
  return {
    'X-Server-From': hexOf(id, ids),
    'X-Server-Version': etcdVersion,
    'X-Min-Cluster-Version': minClusterVersion,
    'X-Etcd-Cluster-ID': clusterId.toString(16),
    'X-PeerURLs': peerUrls.join(','),
  };
}

export function headerText(headers: IncomingHttpHeaders, name: string): string {
  const value = headers[name.toLowerCase()];
  return (Array.isArray(value) ? value[0] : value) ?? '';
}

/** An id in hex; null if it is none. */
export function parseHexId(text: string): bigint | null {
  return /^[0-9a-f]{1,16}$/i.test(text) ? BigInt(`0x${text}`) : null;
}

/** Who sent the request; null if it does not say. */
export function senderOf(headers: IncomingHttpHeaders): bigint | null {
  const id = parseHexId(headerText(headers, 'X-Server-From'));
  return id === 0n ? null : id;
}

/** Why the sender of these headers can't be talked to, in etcd's words; null if it can. */
export function incompatibility(headers: IncomingHttpHeaders, clusterId: bigint): string | null {
  // One that does not tell its version is older than the headers are.
  const server = headerText(headers, 'X-Server-Version') || '2.0.0';
  const minimum = headerText(headers, 'X-Min-Cluster-Version') || '2.0.0';
  if (compareReleases(server, minClusterVersion) < 0 || compareReleases(minimum, etcdVersion) > 0) {
    return incompatibleVersion;
  }
  return headerText(headers, 'X-Etcd-Cluster-ID') === clusterId.toString(16) ? null : clusterIdMismatch;
}

/** Patches don't count. */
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
  /** The whole exchange has to end within it. */
  readonly timeoutMs: number;
}

export interface PeerReply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

/** Answers are small, but for lists of leases' keys. */
const replyBytesMax = 64 * 1024 * 1024;
/** etcd's pipelines have four connections to each member. */
const connectionsMax = 4;

/** Makes requests to peer addresses, over TLS where they say so. */
export class PeerDialer {
  private readonly tls: ConnectionOptions;
  private readonly plainAgent = new Agent({ keepAlive: true, maxSockets: connectionsMax });
  private readonly secureAgent: HttpsAgent;

  /** `tls`: what https addresses are dialed with; null: as the machine trusts others. */
  constructor(tls: ConnectionOptions | null) {
    this.tls = tls ?? {};
    this.secureAgent = new HttpsAgent({ keepAlive: true, maxSockets: connectionsMax, ...this.tls });
  }

  /** A request on a connection of its own, for streams. */
  open(url: string, options: Pick<PeerRequest, 'method' | 'path' | 'headers'>): ClientRequest {
    return this.begin(url, { ...options, agent: false });
  }

  private begin(url: string, options: RequestOptions): ClientRequest {
    const { isSecure, ...address } = addressOf(url);
    const agent = isSecure ? this.secureAgent : this.plainAgent;
    const where = { agent, ...options, ...address };
    return isSecure ? httpsRequest({ ...this.tls, ...where }) : httpRequest(where);
  }

  /** Null: no answer, for whatever reason. */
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

/** Behind an optional user: the host, in brackets if it has colons, and the port. */
const urlPattern = /^(\w+):\/\/(?:[^@/?#]*@)?(?:\[([^\]]*)\]|([^:/?#]*)):?(\d*)/;
const portMax = 65_535;

/**
 * Where a member's URL leads. Members may be added with any URL that etcd takes, and the class URL takes fewer: none with a zone, as in
 * http://[fe80::1%25eth0]:2380, nor with a port that can't be. What leads nowhere fails like a member that is down.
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
    lookup: (_host, _options, found) => found(new Error(`${url}: no machine has the port ${digits}`), []),
  };
}

/** Null if it breaks off or is too large. */
export function readReply(response: IncomingMessage): Promise<PeerReply | null> {
  return new Promise((resolve) => {
    const pieces: Buffer[] = [];
    let size = 0;
    response.on('data', (piece: Buffer) => {
      size += piece.length;
      pieces.push(piece);
      if (size > replyBytesMax) response.destroy();
    });
    response.on('end', () => {
      const { statusCode: status = 0, headers } = response;
      resolve({ status, headers, body: Buffer.concat(pieces) });
    });
    response.on('error', () => resolve(null));
    response.on('close', () => resolve(null));
  });
}

/** Why something was not taken, for the log. */
export function refusalOf({ status, body }: PeerReply): string {
  const text = body.toString().trim();
  return status === 412 ? `request sent was ignored: ${text}` : `unexpected http status ${status}: ${text}`;
}
