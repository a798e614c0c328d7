/**
 * The messages of one gRPC call (Length-Prefixed-Message in "gRPC over HTTP2", doc/PROTOCOL-HTTP2.md of
 * grpc/grpc). The input is the content of the stream's DATA frames, whose boundaries mean nothing.
 *
 *     compression flag | length, 4 bytes | message
 *
 * The length field limits a message to 4 GiB. No input is malformed, and a compressed message stays
 * compressed.
 */
import { type ByteString, toText } from '../../core/base/bytes.ts';
import { codeNames } from '../../core/base/grpc_codes.ts';
import { Decoder, readBigEndian } from './decoder.ts';
import { type HeaderList, headerOf } from './hpack.ts';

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

/** Returns the path of the method that a request calls, or undefined if the request is not gRPC. */
export function grpcPathOf(headers: HeaderList): string | undefined {
  const isGrpc = headerOf(headers, 'content-type')?.startsWith('application/grpc') === true;
  return isGrpc ? headerOf(headers, ':path') : undefined;
}

/** Returns the status in a server's headers, if they have one, with a text such as `NotFound: no user`. */
export function grpcStatusOf(headers: HeaderList): Readonly<{ code: number; text: string }> | undefined {
  const given = headerOf(headers, 'grpc-status');
  if (given === undefined) {
    // A proxy may respond in plain HTTP.
    const status = headerOf(headers, ':status') ?? '200';
    return status === '200' ? undefined : { code: codeNames.indexOf('Unknown'), text: status };
  }
  const code = Number(given);
  if (code === 0) return { code, text: 'ok' };
  const name = codeNames[code] ?? `status ${given}`;
  const message = (headerOf(headers, 'grpc-message') ?? '').replaceAll(/%([\da-f]{2})/gi, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return { code, text: message === '' ? name : `${name}: ${toText(message as ByteString)}` };
}

/** A message, as an explanation shows it. */
export interface MessageDescription {
  /** One short line, such as `put x = 5`. */
  readonly label: string;
  /** The content as text (default: none). Credentials in it are redacted if it is JSON. */
  readonly body?: string;
  /** The keys of a store that a request names, for the viewer's `key:` filter (default: none). */
  readonly keys?: readonly string[];
  /** Whether a request changes nothing, for its colour in the viewer (default false). */
  readonly isRead?: boolean;
  /** Whether it is no part of a request and its response, like a watch's event (default false). */
  readonly isOneWay?: boolean;
}

/** The result of `ServiceInstance.describeCall`. */
export interface CallDescription {
  /** The request, if one was given. */
  readonly request?: MessageDescription;
  /** The response, if one was given. */
  readonly response?: MessageDescription;
}

/** See `ServiceInstance.describeCall`. */
export type CallDescriber = (
  path: string,
  request?: Uint8Array,
  response?: Uint8Array,
) => CallDescription | null;
