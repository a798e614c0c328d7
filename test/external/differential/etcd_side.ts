/**
 * A real etcd 3.4 on loopback. Calls use its JSON gateway. Watches use gRPC, because HTTP/1.1 is not
 * bidirectional.
 */
import { Agent, request as httpRequest } from 'node:http';
import { type ClientHttp2Session, connect } from 'node:http2';
import type { ClusterMember } from '../../../core/api/cluster.ts';
import { type GrpcCode, grpcCodes } from '../../../core/api/errors.ts';
import { type ClientRequest, type ClientResponse, rpcs, watchRpc } from '../../../core/api/rpcs.ts';
import { decodeResponse, encodeRequest } from '../../../core/api/wire.ts';
import { type ByteString, fromText } from '../../../core/base/bytes.ts';
import { requestToJson, responseFromJson } from '../../core/api/codecs.ts';
import { EtcdProcess } from '../../support/etcd_process.ts';
import { callOnce, openCall } from './grpc.ts';
import { GrpcWatch } from './grpc_watch.ts';
import { memberTimes, type Side, type WatchFeed } from './side.ts';
import { waitMsMax } from '../../support/timeouts.ts';

const args = [
  '--bcrypt-cost=4',
  `--heartbeat-interval=${memberTimes.heartbeatMs}`,
  `--election-timeout=${memberTimes.electionMs}`,
];

const currentSecond = (): number => Math.floor(Date.now() / 1000);

export class EtcdSide implements Side {
  readonly name = 'etcd 3.4';
  /** This member's entry in the member list. */
  self: ClusterMember | null = null;
  private readonly etcd: EtcdProcess;
  private readonly agent = new Agent({ keepAlive: true, maxSockets: 1 });
  private session: ClientHttp2Session | null = null;
  private removedInSecond: number | null = null;

  private constructor(etcd: EtcdProcess) {
    this.etcd = etcd;
  }

  /** Starts etcd on an empty directory and waits until it is ready. */
  static async start(): Promise<EtcdSide> {
    const side = new EtcdSide(await EtcdProcess.start({ args }));
    const deadline = Date.now() + waitMsMax;
    while (Date.now() < deadline) {
      if (await side.isReady()) return side;
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
    await side.stop();
    throw new Error(`etcd was not ready within ${waitMsMax} ms`);
  }

  /**
   * Whether etcd serves linearizable reads, has published its attributes and has decided the cluster version.
   */
  private async isReady(): Promise<boolean> {
    const read = await this.call({ kind: 'range', range: { key: fromText('a') } });
    const list = await this.call({ kind: 'member_list', member_list: {} });
    const self = list.kind === 'member_list' ? list.member_list.members[0] : undefined;
    if (read.kind === 'error' || self === undefined || self.name === '') return false;
    this.self = self;
    return !(await this.text('GET', '/version', '')).text.includes('not_decided');
  }

  async call(request: ClientRequest, token?: ByteString): Promise<ClientResponse> {
    // etcd derives a member's id from its URLs and the current second, and rejects the id of a removed member.
    if (request.kind === 'member_add')
      while (currentSecond() === this.removedInSecond)
        await new Promise((resolve) => setTimeout(resolve, 20));
    const response = await this.send(request, token);
    if (response.kind === 'member_remove') this.removedInSecond = currentSecond();
    return response;
  }

  private async send(request: ClientRequest, token: ByteString | undefined): Promise<ClientResponse> {
    const { kind } = request;
    const [path] = rpcs[kind].httpPaths;
    // HashKV has a gateway path only since etcd 3.6.
    if (path === undefined || kind === 'hash_kv') return this.callByGrpc(request, token);
    const { status, text } = await this.text('POST', path, requestToJson(request), token);
    const isStream = kind === 'lease_keep_alive';
    if (status !== 200 || text.startsWith('{"error"')) return errorOf(text);
    return responseFromJson(kind, isStream ? text.trim().slice('{"result":'.length, -1) : text);
  }

  private async callByGrpc(request: ClientRequest, token: ByteString | undefined): Promise<ClientResponse> {
    const stream = openCall(this.http2, rpcs[request.kind].grpcPath, token);
    const { status, message, body } = await callOnce(stream, encodeRequest(request));
    if (status !== 0) return { kind: 'error', code: status as GrpcCode, message };
    return decodeResponse(request.kind, body);
  }

  private get http2(): ClientHttp2Session {
    if (this.session === null) {
      this.session = connect(this.etcd.url);
      // Ignore session errors here, because a broken connection also fails the calls that use it.
      this.session.on('error', () => {});
    }
    return this.session;
  }

  private text(
    method: 'GET' | 'POST',
    path: string,
    body: string,
    token?: ByteString,
  ): Promise<{ status: number; text: string }> {
    const headers = {
      'content-length': Buffer.byteLength(body),
      ...(token === undefined ? {} : { authorization: token }),
    };
    return new Promise((resolve, reject) => {
      const options = { method, agent: this.agent, headers, timeout: waitMsMax };
      const sent = httpRequest(this.etcd.url + path, options, (response) => {
        const chunks: Buffer[] = [];
        response.on('data', (chunk: Buffer) => chunks.push(chunk));
        response.on('error', reject);
        response.on('end', () =>
          resolve({ status: response.statusCode ?? 0, text: Buffer.concat(chunks).toString() }),
        );
      });
      sent.on('timeout', () => sent.destroy(new Error(`${path}: no response within ${waitMsMax} ms`)));
      sent.on('error', reject);
      sent.end(body);
    });
  }

  openWatch(token?: ByteString): WatchFeed {
    return new GrpcWatch(openCall(this.http2, watchRpc.grpcPath, token));
  }

  async pass(ms: number): Promise<void> {
    await new Promise((resolve) => setTimeout(resolve, ms));
  }

  async stop(): Promise<void> {
    this.session?.destroy();
    this.agent.destroy();
    await this.etcd.end('SIGKILL');
  }
}

/** Parses a gateway error. Unary calls and streams use different formats. */
function errorOf(text: string): ClientResponse {
  const parsed = JSON.parse(text) as {
    readonly error: string | { readonly grpc_code: number; readonly message: string };
    readonly code?: number;
  };
  const { error } = parsed;
  const [code, message] =
    typeof error === 'string' ? [parsed.code ?? grpcCodes.UNKNOWN, error] : [error.grpc_code, error.message];
  return { kind: 'error', code: code as GrpcCode, message };
}
