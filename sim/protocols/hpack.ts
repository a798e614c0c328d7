/**
 * Encodes and decodes the headers of HTTP/2 (HPACK, RFC 7541). The package `hpack` cannot serve here: it
 * needs Node, and it trusts the lengths in its input. The leading bits of a field give its form:
 *
 *     1     the index of a name with its value
 *     01    a name or its index, and a value. The field is added to the dynamic table
 *     001   a new size of the dynamic table
 *     000   like 01, but the field is not added
 */
import { fromBytes } from '../../core/base/bytes.ts';

type Header = readonly [name: string, value: string];

/** Header names and values, with one byte per character. */
export type HeaderList = readonly Header[];

/** Returns the first value of a header. `name` is in lower case. */
export function headerOf(headers: HeaderList, name: string): string | undefined {
  return headers.find(([each]) => each.toLowerCase() === name)?.[1];
}

/** Returns a block of literal headers. It uses no table, so it needs no state. */
export function encodeHeaders(headers: HeaderList): Uint8Array {
  return Uint8Array.from(headers.flatMap((header) => [0, ...header.flatMap(encodeString)]));
}

/** Returns a string's length and bytes. From 127 on, the length continues in base 128 (section 5.1). */
function encodeString(text: string): number[] {
  const bytes = [Math.min(text.length, 127)];
  let rest = text.length - 127;
  for (; rest >= 128; rest >>= 7) bytes.push(128 | (rest & 127));
  if (rest >= 0) bytes.push(rest);
  return [...bytes, ...Array.from(text, (character) => character.charCodeAt(0))];
}

/** Appendix A. */
const staticTable = `:authority; :method=GET; :method=POST; :path=/; :path=/index.html; :scheme=http;
  :scheme=https; :status=200; :status=204; :status=206; :status=304; :status=400; :status=404; :status=500;
  accept-charset; accept-encoding=gzip, deflate; accept-language; accept-ranges; accept;
  access-control-allow-origin; age; allow; authorization; cache-control; content-disposition;
  content-encoding; content-language; content-length; content-location; content-range; content-type; cookie;
  date; etag; expect; expires; from; host; if-match; if-modified-since; if-none-match; if-range;
  if-unmodified-since; last-modified; link; location; max-forwards; proxy-authenticate; proxy-authorization;
  range; referer; refresh; retry-after; server; set-cookie; strict-transport-security; transfer-encoding;
  user-agent; vary; via; www-authenticate`
  .split(/;\s+/)
  .map((entry): Header => {
    const [name = '', value = ''] = entry.split('=');
    return [name, value];
  });

/** The length in bits of each byte's Huffman code (appendix B). */
const codeLengths = [
  13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28, 28, 28, 28,
  28, 28, 28, 28, 28, 6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5, 6, 6, 6, 6, 6, 6, 6, 7,
  8, 15, 6, 12, 10, 13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19,
  13, 14, 6, 15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5, 6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13,
  28, 20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23, 23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21,
  22, 23, 22, 23, 23, 24, 22, 21, 20, 22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23,
  22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23, 26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25,
  19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27, 20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25,
  25, 24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26,
];
const codeBitsMax = 30;

/**
 * Returns the characters by their Huffman codes. The codes count up, by length and then by byte. A key has an
 * extra leading 1, which tells `01` from `001`.
 */
function assignCodes(): Map<number, string> {
  const characters = new Map<number, string>();
  let key = 1;
  for (let bits = 1; bits <= codeBitsMax; bits++) {
    key *= 2;
    for (let byte = 0; byte < codeLengths.length; byte++)
      if (codeLengths[byte] === bits) characters.set(key++, String.fromCharCode(byte));
  }
  return characters;
}

const charactersByCode = assignCodes();

/** Decodes a string. The bits after its last complete code are padding. */
function decodeHuffman(bytes: Uint8Array): string {
  let [text, key] = ['', 1];
  for (const byte of bytes)
    for (let bit = 7; bit >= 0; bit--) {
      key = 2 * key + ((byte >> bit) & 1);
      const character = charactersByCode.get(key);
      if (character !== undefined) [text, key] = [text + character, 1];
    }
  return text;
}

/** Returns the room that a header takes in the dynamic table (section 4.1). */
const sizeOf = ([name, value]: Header): number => name.length + value.length + 32;

/** The compression state of one direction of a connection. It must be given every block, in order. */
export class HpackDecoder {
  /** The dynamic table, newest first. */
  private readonly table: Header[] = [];
  private tableBytes = 0;
  private tableBytesMax = 4096;
  private block: Uint8Array = new Uint8Array();
  private at = 0;

  /** Returns the headers of a block, or null if it is malformed. */
  decode(block: Uint8Array): HeaderList | null {
    [this.block, this.at] = [block, 0];
    const headers: Header[] = [];
    while (this.at < block.length) {
      const first = block[this.at] as number;
      if (first >> 5 === 0b001) this.tableBytesMax = this.readInteger(5);
      else {
        const isIndex = first >> 7 === 1;
        const header = isIndex ? this.lookUp(this.readInteger(7)) : this.readLiteral(first >> 6 === 0b01);
        if (header === undefined) return null;
        headers.push(header);
      }
      while (this.tableBytes > this.tableBytesMax) this.tableBytes -= sizeOf(this.table.pop() as Header);
    }
    return this.at === block.length ? headers : null;
  }

  private lookUp(index: number): Header | undefined {
    return staticTable[index - 1] ?? this.table[index - 1 - staticTable.length];
  }

  private readLiteral(isAdded: boolean): Header | undefined {
    const index = this.readInteger(isAdded ? 6 : 4);
    const name = index === 0 ? this.readString() : this.lookUp(index)?.[0];
    if (name === undefined) return undefined;
    const header = [name, this.readString()] as const;
    if (isAdded) {
      this.table.unshift(header);
      this.tableBytes += sizeOf(header);
    }
    return header;
  }

  private readString(): string {
    const isHuffman = (this.block[this.at] ?? 0) >= 128;
    const length = this.readInteger(7);
    const bytes = this.block.subarray(this.at, this.at + length);
    this.at += length;
    return isHuffman ? decodeHuffman(bytes) : fromBytes(bytes);
  }

  /** Reads the low `bits` of a byte. If they are all set, the rest follows in base 128 (section 5.1). */
  private readInteger(bits: number): number {
    const mask = (1 << bits) - 1;
    let value = (this.block[this.at++] ?? 0) & mask;
    if (value < mask) return value;
    for (let weight = 1; ; weight *= 128) {
      const byte = this.block[this.at++] ?? 0;
      value += (byte % 128) * weight;
      if (byte < 128) return value;
    }
  }
}
