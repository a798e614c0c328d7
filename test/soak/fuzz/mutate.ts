/**
 * Mutators that turn valid inputs into hostile ones. Byte mutators flip bits, drop ranges and corrupt
 * lengths. JSON mutators change types, insert extreme values and nest deeply. All choices come from a seeded
 * stream, so inputs are reproducible.
 */
import type { RandomStream } from '../../../sim/world/random.ts';

/** Strings that are special to parsers, file systems, terminals or JavaScript. */
// prettier-ignore
export const hostileStrings: readonly string[] = [
  '', '\0', ' ', '/', '.', '..', '../..', '%', '%FF', '%00', '%2e%2e%2f', '\\', '"', "'", '`', ';', '#', '?', '&', '=', '__proto__',
  'constructor', 'toString', 'hasOwnProperty', 'null', 'undefined', 'NaN', 'true', '[object Object]', '\x1b[2J\x1b]0;x\x07',
  '\r\nSet-Cookie: a=b', '\u202e\u2028', '\ud800', '\ufeff', 'e\u0301'.repeat(40), '🦀', '0', '-0', '-1', '1.5', '1e309', '0x10',
  '0b1', '1_000', '١', '9223372036854775808', '18446744073709551616',
];

// prettier-ignore
export const hostileNumbers: readonly number[] = [
  0, -0, 1, -1, 0.5, 1e-7, 127, 128, 255, 256, 65_535, 65_536, 2 ** 31 - 1, 2 ** 31, 2 ** 32, 2 ** 53 - 1, 2 ** 53, 2 ** 63,
  2 ** 64, 1e21, 1e308, -(2 ** 31), -(2 ** 53), -(2 ** 63),
];

/** Extreme values for length fields: little-endian, big-endian and varint. */
const lengths: readonly (readonly number[])[] = [
  [0],
  [0x7f],
  [0xff],
  [0xff, 0xff],
  [0xff, 0xff, 0xff, 0x7f],
  [0xff, 0xff, 0xff, 0xff],
  [0x00, 0x00, 0x00, 0x80],
  [0xff, 0xff, 0xff, 0xff, 0x0f],
  // Varints of ten bytes (2^64 - 1), and one that never ends.
  [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01],
  Array.from({ length: 16 }, () => 0x80),
];

const longestRepeat = 64 * 1024;

type ByteMutator = (bytes: Buffer, random: RandomStream) => Buffer;

/** Picks a random range, usually a short one. */
function piece(bytes: Buffer, random: RandomStream): readonly [number, number] {
  const start = random.below(bytes.length + 1);
  const most = random.chance(1, 4) ? bytes.length - start : Math.min(16, bytes.length - start);
  return [start, start + random.between(0, most)];
}

const byteMutators: readonly ByteMutator[] = [
  function flip(bytes, random) {
    const out = Buffer.from(bytes);
    const at = random.below(out.length);
    out[at] = (out[at] as number) ^ (1 << random.below(8));
    return out;
  },
  function overwrite(bytes, random) {
    const out = Buffer.from(bytes);
    out[random.below(out.length)] = random.below(256);
    return out;
  },
  function truncate(bytes, random) {
    return bytes.subarray(0, random.below(bytes.length));
  },
  function remove(bytes, random) {
    const [start, end] = piece(bytes, random);
    return Buffer.concat([bytes.subarray(0, start), bytes.subarray(end)]);
  },
  function repeat(bytes, random) {
    const [start, end] = piece(bytes, random);
    const most = Math.max(1, Math.floor(longestRepeat / Math.max(1, end - start)));
    const times = random.chance(1, 8) ? random.between(1, most) : random.between(1, 4);
    const copies = Buffer.alloc((end - start) * times, bytes.subarray(start, end));
    return Buffer.concat([bytes.subarray(0, end), copies, bytes.subarray(end)]);
  },
  function move(bytes, random) {
    const [start, end] = piece(bytes, random);
    const at = random.below(bytes.length + 1);
    return Buffer.concat([bytes.subarray(0, at), bytes.subarray(start, end), bytes.subarray(at)]);
  },
  function lie(bytes, random) {
    const out = Buffer.from(bytes);
    Buffer.from(random.pick(lengths)).copy(out, random.below(out.length));
    return out;
  },
  function insert(bytes, random) {
    const at = random.below(bytes.length + 1);
    const text = random.chance(1, 2)
      ? Buffer.from(random.pick(hostileStrings))
      : Buffer.from(random.pick(lengths));
    return Buffer.concat([bytes.subarray(0, at), text, bytes.subarray(at)]);
  },
];

/** Applies one to four mutations. Empty input stays empty. */
export function mutateBytes(bytes: Uint8Array, random: RandomStream): Buffer {
  let out = Buffer.from(bytes);
  for (let left = random.between(1, 4); left > 0 && out.length > 0; left--) {
    out = Buffer.from(random.pick(byteMutators)(out, random));
  }
  return out;
}

/** Nesting depths, up to enough to overflow a recursive parser. */
const depths = [100, 5000, 100_000];

/**
 * Serializes `value` with some parts replaced by hostile ones. Builds text directly to allow output that
 * JSON.stringify cannot produce.
 */
export function mutatedJson(value: unknown, random: RandomStream): string {
  const parts: string[] = [];
  write(value, random, parts);
  const text = parts.join('');
  return random.chance(1, 8) ? mutateBytes(Buffer.from(text), random).toString('latin1') : text;
}

function write(value: unknown, random: RandomStream, out: string[]): void {
  if (random.chance(1, 12)) {
    out.push(hostileJson(random));
    return;
  }
  if (typeof value !== 'object' || value === null) {
    out.push(JSON.stringify(value) ?? 'null');
    return;
  }
  const isList = Array.isArray(value);
  out.push(isList ? '[' : '{');
  const members = Object.entries(value).flatMap((member) =>
    random.chance(1, 20) ? [] : random.chance(1, 20) ? [member, member] : [member],
  );
  for (const [i, [name, inner]] of members.entries()) {
    if (i > 0) out.push(',');
    if (!isList) out.push(JSON.stringify(random.chance(1, 30) ? random.pick(hostileStrings) : name), ':');
    write(inner, random, out);
  }
  out.push(isList ? ']' : '}');
}

function hostileJson(random: RandomStream): string {
  switch (random.below(6)) {
    case 0:
      return String(random.pick(hostileNumbers));
    case 1:
      return JSON.stringify(random.pick(hostileStrings));
    case 2:
      return random.pick(['null', 'true', '[]', '{}', '""', '[null]', '{"":{}}', 'NaN', '-', '01', '1e400']);
    case 3:
      // Very long numbers, which take quadratic time to convert to BigInt.
      return '9'.repeat(random.pick([20, 20, 400, 400, 200_000, 3_900_000]));
    case 4: {
      const depth = random.pick(depths);
      const [open, close] = random.pick([
        ['[', ']'],
        ['{"a":', '}'],
        ['{"success":[{"request_txn":', '}]}'],
      ] as const);
      return `${open.repeat(depth)}0${random.chance(1, 2) ? close.repeat(depth) : ''}`;
    }
    default:
      return JSON.stringify(
        random
          .pick(hostileStrings)
          .repeat(random.pick([2, 1000, 50_000]))
          .slice(0, 200_000),
      );
  }
}
