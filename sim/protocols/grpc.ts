/**
 * The messages of one gRPC call (Length-Prefixed-Message in "gRPC over HTTP2", doc/PROTOCOL-HTTP2.md of
 * grpc/grpc). The input is the content of the stream's DATA frames, whose boundaries mean nothing.
 *
 *     compression flag | length, 4 bytes | message
 *
 * The length field limits a message to 4 GiB. No input is malformed, and a compressed message stays
 * compressed.
 */
import { Decoder, readBigEndian } from './decoder.ts';

const prefixBytes = 5;

/** Decodes the messages of one direction of a call. `unreadBytes` is 0 exactly between two messages. */
export class GrpcDecoder extends Decoder<Uint8Array> {
  protected *decode(): Generator<Uint8Array | 'incomplete', void, void> {
    for (;;) {
      const length = readBigEndian(yield* this.peek(prefixBytes), 1, 4);
      yield (yield* this.read(prefixBytes + length)).subarray(prefixBytes);
    }
  }
}
