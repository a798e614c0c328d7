/** Unary gRPC calls to a real etcd, with messages from our own encoder. */
import { type ClientHttp2Session, connect } from 'node:http2';
import { waitMsMax } from './timeouts.ts';

export interface GrpcResult {
  readonly status: number;
  readonly message: string;
  readonly body: Uint8Array;
}

export class GrpcSession {
  private readonly session: ClientHttp2Session;

  constructor(url: string) {
    this.session = connect(url);
    // A session error can be ignored here, because the calls that it ends are rejected.
    this.session.on('error', () => undefined);
  }

  /** Makes one call, such as `etcdserverpb.KV/Range`. Rejects if no response arrives. */
  call(method: string, message: Uint8Array, token?: string): Promise<GrpcResult> {
    return new Promise((resolve, reject) => {
      const stream = this.session.request({
        ':method': 'POST',
        ':path': `/${method}`,
        'content-type': 'application/grpc',
        te: 'trailers',
        ...(token === undefined ? {} : { authorization: token }),
      });
      const chunks: Buffer[] = [];
      let status = -1;
      let text = '';
      const readStatus = (headers: Record<string, unknown>): void => {
        if (headers['grpc-status'] === undefined) return;
        status = Number(headers['grpc-status']);
        const encoded = headers['grpc-message'];
        text = typeof encoded === 'string' ? decodeURIComponent(encoded) : '';
      };
      stream.setTimeout(waitMsMax, () =>
        stream.destroy(new Error(`${method}: no response in ${waitMsMax} ms`)),
      );
      stream.on('response', readStatus);
      stream.on('trailers', readStatus);
      stream.on('data', (chunk: Buffer) => chunks.push(chunk));
      stream.on('error', reject);
      // The body is one gRPC frame: a flag byte, a four-byte length, and the message.
      stream.on('end', () => resolve({ status, message: text, body: Buffer.concat(chunks).subarray(5) }));
      const prefix = Buffer.alloc(5);
      prefix.writeUInt32BE(message.length, 1);
      stream.end(Buffer.concat([prefix, message]));
    });
  }

  close(): void {
    this.session.destroy();
  }
}
