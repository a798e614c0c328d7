/**
 * The framing of PostgreSQL's frontend/backend protocol, version 3 (chapter "Message Formats" of its manual).
 *
 *     type | length, 4 bytes, which counts itself | body
 *
 * The client's first messages have no type. The length is signed, which limits a message to 2 GiB.
 */
import { fromBytes } from '../../../core/base/bytes.ts';
import { Decoder, readBigEndian } from '../../protocols/decoder.ts';

/** A message, from the offset `start` up to `end`. */
export interface PostgresFrame {
  /** Empty for a message without a type. */
  readonly type: string;
  readonly body: Uint8Array;
  readonly start: number;
  readonly end: number;
}

const lengthBytes = 4;
const lengthMax = 0x7fff_ffff;

/** Decodes one direction of a connection. Set its fields before the bytes that they describe are decoded. */
export class PostgresDecoder extends Decoder<PostgresFrame> {
  /** Whether the next message starts with a type. */
  hasType = true;
  /** The number of bytes to skip first. A server declines a request for encryption with a single byte. */
  bytesToSkip = 0;

  protected *decode(): Generator<PostgresFrame | 'incomplete', void, void> {
    for (;;) {
      // The fields may change until the message's first byte arrives.
      for (yield* this.peek(1); this.bytesToSkip > 0; yield* this.peek(1)) {
        this.bytesToSkip--;
        yield* this.read(1);
      }
      const start = this.offset;
      const type = fromBytes(yield* this.read(this.hasType ? 1 : 0));
      const length = readBigEndian(yield* this.read(lengthBytes), 0, lengthBytes);
      if (length < lengthBytes || length > lengthMax) return;
      const body = yield* this.read(length - lengthBytes);
      yield { type, body, start, end: this.offset };
    }
  }
}
