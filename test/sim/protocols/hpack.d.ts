declare module 'hpack' {
  /** The header compression state of one HTTP/2 connection, in both directions (RFC 7541). */
  export default class HPACK {
    encode(fields: readonly (readonly [name: string, value: string])[]): Buffer;
    decode(block: Buffer): [name: string, value: string][];
  }
}
