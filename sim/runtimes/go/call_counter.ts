/**
 * Makes a WebAssembly module count its function calls, which measures its computing without a real clock. The
 * count is the exported global `calls`, and wraps at 32 bits. See section 5 of the WebAssembly specification.
 */

const Section = { global: 6, export: 7, code: 10 } as const;
const Op = { end: 0x0b, globalGet: 0x23, globalSet: 0x24, i32Const: 0x41, i32Add: 0x6a } as const;
const [i32Type, mutable, globalKind] = [0x7f, 1, 3];
const headerBytes = 8;
const exportName = Buffer.from('calls');

/** Encodes an unsigned integer as LEB128. */
const encode = (value: number): number[] =>
  value < 128 ? [value] : [128 | (value & 127), ...encode(value >>> 7)];

/** Returns the LEB128 integer at an offset, and the offset after it. */
function decode(bytes: Buffer, at: number): [value: number, end: number] {
  const byte = bytes.readUint8(at);
  if (byte < 128) return [byte, at + 1];
  const [rest, end] = decode(bytes, at + 1);
  return [byte - 128 + 128 * rest, end];
}

/** Returns a section's vector with one more item. */
function append(vector: Buffer, item: readonly number[]): Buffer {
  const [count, start] = decode(vector, 0);
  return Buffer.concat([Buffer.from(encode(count + 1)), vector.subarray(start), Buffer.from(item)]);
}

/** Puts instructions at the start of each function, after the declarations of its locals. */
function prepend(code: Buffer, instructions: Buffer): Buffer {
  let [, at] = decode(code, 0);
  const parts = [code.subarray(0, at)];
  while (at < code.length) {
    const [size, start] = decode(code, at);
    let [groups, first] = decode(code, start);
    // A group is a count and a type.
    for (; groups > 0; groups--) first = decode(code, first)[1] + 1;
    at = start + size;
    const newSize = Buffer.from(encode(size + instructions.length));
    parts.push(newSize, code.subarray(start, first), instructions, code.subarray(first, at));
  }
  return Buffer.concat(parts);
}

/** Returns the module with the counter. Like all of Go's, it must define globals, and import none. */
export function withCallCounter(module: Buffer): Buffer {
  const parts = [module.subarray(0, headerBytes)];
  let index: number[] = [];
  for (let at = headerBytes; at < module.length;) {
    const id = module.readUint8(at);
    const [size, start] = decode(module, at + 1);
    let body = module.subarray(start, (at = start + size));
    if (id === Section.global) {
      index = encode(decode(body, 0)[0]);
      body = append(body, [i32Type, mutable, Op.i32Const, 0, Op.end]);
    } else if (id === Section.export)
      body = append(body, [exportName.length, ...exportName, globalKind, ...index]);
    else if (id === Section.code)
      body = prepend(
        body,
        Buffer.from([Op.globalGet, ...index, Op.i32Const, 1, Op.i32Add, Op.globalSet, ...index]),
      );
    parts.push(Buffer.from([id, ...encode(body.length)]), body);
  }
  return Buffer.concat(parts);
}
