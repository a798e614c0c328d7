/**
 * Makes a WebAssembly module count its function calls, which measures its computing without a real clock. The
 * count is in its memory, and wraps at 32 bits. It moves the virtual clock (computing.ts). A second count, of
 * jumps, has no effect on a run. It estimates a test's CPU time, also in a loop without calls
 * (test_owners.ts). See section 5 of the WebAssembly specification.
 */
import assert from 'node:assert';

/** The address of the count. `simCalls` in overlay/points.go has it too. */
export const callCounterAt = 4096;
/** The address of the count of jumps, which has 64 bits. */
export const jumpCounterAt = 4104;
/** Increase it when a change in this file changes the module. */
export const counterVersion = 2;

const Section = { custom: 0, code: 10 } as const;
const Op = { localGet: 0x20, load: 0x28, store: 0x36, const: 0x41, isZero: 0x45, add: 0x6a } as const;
const Op64 = { load: 0x29, store: 0x37, const: 0x42, add: 0x7c } as const;
/**
 * The functions whose calls do not count: the runtime's, whose work depends on the state of the heap, those
 * that log, and those without a package, which have calling conventions of their own.
 */
const uncounted = /^(?:(?:runtime|fmt|log|log_slog|testing)\.|internal_|[^.]*$)/;
const headerBytes = 8;
/** The name of the section `name`, and the id of its list of functions. */
const namesHeader = Buffer.from('\x04name\x01');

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

/** Go resumes a function by calling it again, with a first argument that is not 0. That is no new call. */
const increment = Buffer.from(
  [
    [Op.const, 0, Op.const, 0, Op.load, 2, ...encode(callCounterAt)],
    [Op.localGet, 0, Op.isZero, Op.add, Op.store, 2, ...encode(callCounterAt)],
  ].flat(),
);

/**
 * WebAssembly has no `goto`, so Go wraps a function's body in one `loop`, and jumps through its head. Before
 * it, Go may copy the stack pointer to a local, and open a `block`.
 */
const loopHeads = ['0340', '02400340', '230021010340', '2300210102400340'].map((hex) =>
  Buffer.from(hex, 'hex'),
);
const jumpIncrement = Buffer.from(
  [
    [Op.const, 0, Op.const, 0, Op64.load, 3, ...encode(jumpCounterAt)],
    [Op64.const, 1, Op64.add, Op64.store, 3, ...encode(jumpCounterAt)],
  ].flat(),
);

/** Returns the items of a vector, each of which has `skipped` integers, then its size, and then its bytes. */
function itemsOf(vector: Buffer, skipped = 0): Buffer[] {
  let [count, at] = decode(vector, 0);
  const items: Buffer[] = [];
  for (; count > 0; count--) {
    for (let each = 0; each < skipped; each++) at = decode(vector, at)[1];
    const [size, start] = decode(vector, at);
    items.push(vector.subarray(start, (at = start + size)));
  }
  return items;
}

/** Puts `increment` after the declarations of a function's locals, and `jumpIncrement` into its loop. */
function counting(body: Buffer, countsCalls: boolean): Buffer {
  let [groups, first] = decode(body, 0);
  // A group is a count and a type.
  for (; groups > 0; groups--) first = decode(body, first)[1] + 1;
  const head = loopHeads.find((each) => each.equals(body.subarray(first, first + each.length)));
  return Buffer.concat([
    body.subarray(0, first),
    ...(countsCalls ? [increment] : []),
    ...(head ? [head, jumpIncrement] : []),
    body.subarray(first + (head?.length ?? 0)),
  ]);
}

const withSize = (bytes: Buffer): Buffer[] => [Buffer.from(encode(bytes.length)), bytes];

/**
 * Returns the module with the counters, and without its last section, which must have its functions' names.
 */
export function withCallCounter(module: Buffer): Buffer {
  const sections: { readonly id: number; readonly body: Buffer }[] = [];
  for (let at = headerBytes; at < module.length;) {
    const id = module.readUint8(at);
    const [size, start] = decode(module, at + 1);
    sections.push({ id, body: module.subarray(start, (at = start + size)) });
  }
  const last = sections.pop();
  assert(last?.id === Section.custom && last.body.subarray(0, namesHeader.length).equals(namesHeader));
  const names = itemsOf(last.body.subarray(decode(last.body, namesHeader.length)[1]), 1);
  const parts = sections.flatMap(({ id, body }) => {
    if (id !== Section.code) return [Buffer.of(id), ...withSize(body)];
    const functions = itemsOf(body).flatMap((each, index) =>
      withSize(counting(each, !uncounted.test(String(names[index])))),
    );
    return [Buffer.of(id), ...withSize(Buffer.concat([Buffer.from(encode(names.length)), ...functions]))];
  });
  return Buffer.concat([module.subarray(0, headerBytes), ...parts]);
}
