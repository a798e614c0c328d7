/**
 * Traces the workload's unary gRPC calls as the requests and responses of their operations, in place of the TCP
 * segments that carry them. Explanations and the viewer then show which member served an operation.
 *
 * Only the headers of HTTP/2 frames are read (RFC 9113, section 4.1). Each side ends a unary call with the flag
 * END_STREAM: the client on its DATA, and the member on its trailers.
 */
import { ByteFeed, type FrameReader } from '../../../../core/raft/peer_streams.ts';
import type { CarriedMessage, SegmentDecoder, TcpPath } from '../../../world/tcp_segment.ts';

/** A call. Its HTTP/2 stream id is 0 until it is sent. */
interface Call {
  readonly id: number;
}

const prefaceBytes = 24;
const frameHeaderBytes = 9;
const headersFrame = 1;
const endStreamFlag = 1;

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
}

class CallConnection {
  /** The calls that have not been answered. */
  readonly operations = new Map<Call, number>();
  private readonly found: CarriedMessage[] = [];
  private readonly requests = new ByteFeed(this.readFrames(false));
  private readonly responses = new ByteFeed(this.readFrames(true));

  push(isResponse: boolean, bytes: Uint8Array): CarriedMessage[] | undefined {
    (isResponse ? this.responses : this.requests).push(bytes);
    return this.found.length === 0 ? undefined : this.found.splice(0);
  }

  private *readFrames(isResponse: boolean): FrameReader {
    if (!isResponse) yield prefaceBytes;
    for (;;) {
      const { buffer, byteOffset } = yield frameHeaderBytes;
      const header = new DataView(buffer, byteOffset);
      yield header.getUint32(0) >>> 8;
      if (header.getUint8(3) > headersFrame || (header.getUint8(4) & endStreamFlag) === 0) continue;
      for (const [call, operation] of this.operations) {
        if (call.id !== header.getUint32(5)) continue;
        this.found.push({ operation, isResponse });
        if (isResponse) this.operations.delete(call);
      }
    }
  }
}
