/**
 * Makes the bytes of `v8.serialize` depend on the value alone. V8 writes a value as it is stored, and that
 * depends on what the thread has run before and on what has been optimized:
 *
 *     1         an integer, or a double if another object of that shape has ever had 0.5 there
 *     'a'       one byte for each character, or two if it was cut from a string that needs two
 *     [1, 2]    dense, or sparse if its literal has ever produced an array with a hole
 *
 * So the output is rewritten to the first form of each. Every deserializer reads both.
 */

const simpleTags = '-_0TFyx';
/** The tags that are followed by a varint: integers and references. */
const numberTags = 'IU^';
/** The tags of a container's start, each with the tag of its end: an object, a map and a set. */
const containerTags: Readonly<Record<string, string>> = { o: '{', ';': ':', "'": ',' };
/** Node's own kinds of host object above this are not views of bytes. */
const lastViewKind = 13;
const noBytes: Uint8Array = Buffer.alloc(0);

/** Thrown at bytes that are not one plain value, as from `writeRawBytes`. They then stay as they are. */
class UnknownFormat extends Error {}

function varintOf(value: number): number[] {
  return value < 128 ? [value] : [(value % 128) + 128, ...varintOf(Math.floor(value / 128))];
}

const tagged = (tag: string, value: number): Buffer => Buffer.of(tag.charCodeAt(0), ...varintOf(value));

/** Reads V8's format, in which each value starts with a tag, and collects the rewritten parts. */
class Rewriter {
  private readonly input: Buffer;
  private at = 0;
  private readonly parts: Uint8Array[] = [];

  constructor(input: Buffer) {
    this.input = input;
  }

  run(): Buffer {
    if (this.tag() !== '\xff') throw new UnknownFormat();
    this.varint();
    this.value();
    if (this.at !== this.input.length) throw new UnknownFormat();
    return Buffer.from(new Uint8Array(Buffer.concat(this.parts)).buffer);
  }

  /** Copies bytes to the output, and returns them. */
  private bytes(length: number): Buffer {
    const part = this.input.subarray(this.at, (this.at += length));
    if (part.length < length) throw new UnknownFormat();
    this.parts.push(part);
    return part;
  }

  private varint(): number {
    const byte = this.bytes(1)[0] as number;
    return byte < 128 ? byte : byte - 128 + 128 * this.varint();
  }

  /** Returns the next tag. It drops the padding that aligns a string, which readers do not need. */
  private peek(): string {
    while (this.input[this.at] === 0) this.at++;
    return String.fromCharCode(this.input[this.at] ?? 0);
  }

  private tag(): string {
    const tag = this.peek();
    this.bytes(1);
    return tag;
  }

  /** Copies a value. Returns it if it is a number. */
  private value(): number | undefined {
    const start = this.parts.length;
    const tag = this.tag();
    const rewrite = (...parts: Uint8Array[]): unknown => this.parts.splice(start, Infinity, ...parts);
    if (tag === 'N') {
      const number = this.bytes(8).readDoubleLE();
      // Integers are zigzag-encoded.
      if (Object.is(number, number | 0)) rewrite(tagged('I', number < 0 ? -2 * number - 1 : 2 * number));
      return number;
    }
    if (numberTags.includes(tag)) return this.varint() / (tag === 'I' ? 2 : 1);
    if (tag === 'c') {
      const text = this.bytes(this.varint()).toString('utf16le');
      if (!/[^\0-\xff]/.test(text)) rewrite(tagged('"', text.length), Buffer.from(text, 'latin1'));
    } else if (tag === 'a') this.sparseArray(start);
    else this.otherValue(tag);
    return undefined;
  }

  private otherValue(tag: string): void {
    const end = containerTags[tag];
    if (end !== undefined) this.valuesUntil(end);
    else if (tag === 'A') {
      this.varint();
      this.valuesUntil('$');
      this.varint();
    } else if ('"SB'.includes(tag)) this.bytes(this.varint());
    else if ('Dn'.includes(tag)) this.bytes(8);
    // The lowest bit is a bigint's sign.
    else if ('Zz'.includes(tag)) this.bytes(Math.floor(this.varint() / 2));
    else if ('sR'.includes(tag)) {
      this.value();
      if (tag === 'R') this.varint();
    } else if (tag === 'r') {
      // An error has a list of fields. Its message, cause and stack have a value.
      for (let field; (field = this.tag()) !== '.';) if ('mcs'.includes(field)) this.value();
    } else if (tag === '\\' && this.varint() <= lastViewKind) this.bytes(this.varint());
    else if (!simpleTags.includes(tag)) throw new UnknownFormat();
  }

  /** Copies values, the tag `end` and the count after it. */
  private valuesUntil(end: string): void {
    while (this.peek() !== end) this.value();
    this.tag();
    this.varint();
  }

  /** A sparse array has a key before each element. Its tag is the part at `start`. */
  private sparseArray(start: number): void {
    const length = this.varint();
    /** The ranges of `parts` with the keys 0, 1, 2 and so on. */
    const indexes: [from: number, to: number][] = [];
    let properties = 0;
    for (; this.peek() !== '@'; properties++) {
      const from = this.parts.length;
      if (this.value() === properties && indexes.length === properties)
        indexes.push([from, this.parts.length]);
      this.value();
    }
    const end = this.parts.length;
    this.tag();
    this.varint();
    this.varint();
    if (indexes.length < length) return;
    for (const [from, to] of indexes) this.parts.fill(noBytes, from, to);
    this.parts[start] = Buffer.from('A');
    this.parts.splice(end, Infinity, tagged('$', properties - length), Buffer.of(...varintOf(length)));
  }
}

/** Rewrites what a `Serializer`'s `releaseBuffer` has returned. */
export function toCanonicalForm(bytes: Buffer): Buffer {
  try {
    return new Rewriter(bytes).run();
  } catch (error) {
    if (error instanceof UnknownFormat) return bytes;
    throw error;
  }
}
