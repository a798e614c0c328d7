/**
 * Traces the workload's gRPC calls as the requests and responses of their operations, in place of the
 * TCP segments that carry them. Explanations and the viewer then show which member served an operation.
 *
 * Only the headers of HTTP/2 frames are read (RFC 9113, section 4.1). Each side ends a unary call with the
 * flag END_STREAM: the client on its DATA, and the member on its trailers. On a stream of renewals, each
 * message has a DATA frame of its own, and the responses are in the order of the requests.
 */
import { FrameFlag, FrameType, Http2Decoder } from '../../../protocols/http2.ts';
import type { CarriedMessage, SegmentDecoder, TcpPath } from '../../../world/tcp_segment.ts';

/** A call. Its HTTP/2 stream id is 0 until it is sent. */
interface Call {
  readonly id: number;
}

/** The calls of all clients. */
export class CallTraffic {
  private readonly connections = new WeakMap<TcpPath, CallConnection>();

  /** Decodes both ends of the connections that were given to `observe`, and no other. */
  readonly decoder: SegmentDecoder = ({ path, isAccepted }, bytes) =>
    this.connections.get(path)?.push(isAccepted, bytes);

  /** Observes a connection. Call it before anything is sent. */
  observe(path: TcpPath): void {
    this.connections.set(path, new CallConnection());
  }

  /** Attributes a call on an observed connection to an operation. */
  track(path: TcpPath, call: Call, operation: number): void {
    this.connections.get(path)?.operations.set(call, operation);
  }

  /** Attributes the next message of a stream, and the response to it, to an operation. */
  trackMessage(path: TcpPath, call: Call, operation: number): void {
    const streams = this.connections.get(path)?.streams;
    if (streams === undefined) return;
    const { requests, responses } = streams.getOrInsertComputed(call, () => ({
      requests: [],
      responses: [],
    }));
    requests.push(operation);
    responses.push(operation);
  }
}

class CallConnection {
  /** The calls that have not been answered. */
  readonly operations = new Map<Call, number>();
  /** For each stream, the operations whose request or response has not been seen. */
  readonly streams = new Map<Call, Record<'requests' | 'responses', number[]>>();
  private readonly requests = new Http2Decoder('client');
  private readonly responses = new Http2Decoder('server');

  push(isResponse: boolean, bytes: Uint8Array): CarriedMessage[] | undefined {
    const found: CarriedMessage[] = [];
    for (const { type, flags, stream } of (isResponse ? this.responses : this.requests).push(bytes)) {
      if (type > FrameType.headers) continue;
      const isLast = (flags & FrameFlag.endStream) !== 0;
      if (type === FrameType.headers && !isLast) continue;
      for (const [call, { requests, responses }] of this.streams) {
        if (call.id !== stream) continue;
        const operation = (isResponse ? responses : requests).shift();
        if (operation !== undefined) found.push({ operation, isResponse });
        if (isResponse && responses.length === 0) this.streams.delete(call);
      }
      if (!isLast) continue;
      for (const [call, operation] of this.operations) {
        if (call.id !== stream) continue;
        found.push({ operation, isResponse });
        if (isResponse) this.operations.delete(call);
      }
    }
    return found.length === 0 ? undefined : found;
  }
}
