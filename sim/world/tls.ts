/**
 * The stand-in for a TLS handshake. A real one would use OpenSSL's random numbers, which no seed controls.
 * Each side sends one hello, and the application's bytes then follow unencrypted:
 *
 *     0x16 0x03 0x03 | length, 2 bytes | JSON
 *
 * The header is that of a real handshake record (RFC 8446, section 5.1). So the handshake takes a round trip,
 * servers that look at the first byte recognize it, and it fails against a peer that does not expect TLS.
 */
import { type ByteString, fromText, toBytes, toText } from '../../core/base/bytes.ts';

/** The one handshake message of each side. An `alert` is a server's refusal. */
export interface Hello {
  readonly type: 'client' | 'server' | 'alert';
  /** The name that the client asks for (SNI). */
  readonly servername?: string | undefined;
  /** The ALPN protocols that the client offers, or the one that the server has selected. */
  readonly protocols?: readonly string[];
  /** The sender's certificate in PEM format. It is not verified. */
  readonly certificate?: string | undefined;
  /** The reason why the server refuses, as OpenSSL words it. */
  readonly reason?: string;
}

const recordStart = '\x16\x03\x03';
const headerBytes = recordStart.length + 2;

/** Whether a connection's first bytes, one per character, start a handshake record of any version of TLS. */
export const isHandshake = (received: string): boolean => received.startsWith(recordStart.slice(0, 2));

export function formatHello(hello: Hello): Uint8Array {
  const body = fromText(JSON.stringify(hello));
  return toBytes(
    (recordStart + String.fromCharCode(body.length >> 8, body.length & 255) + body) as ByteString,
  );
}

/**
 * Parses the hello at the start of a connection. `received` has one byte per character, and `length` is the
 * number of those that the hello takes.
 */
export function parseHello(received: string): { hello: Hello; length: number } | 'incomplete' | 'notTls' {
  if (!recordStart.startsWith(received.slice(0, recordStart.length))) return 'notTls';
  if (received.length < headerBytes) return 'incomplete';
  const length = headerBytes + (received.charCodeAt(3) << 8) + received.charCodeAt(4);
  if (received.length < length) return 'incomplete';
  try {
    return {
      hello: { ...(JSON.parse(toText(received.slice(headerBytes, length) as ByteString)) as Hello) },
      length,
    };
  } catch {
    return 'notTls';
  }
}
