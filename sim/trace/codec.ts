/**
 * Encodes and decodes the binary trace file. Its version is in sim/base/stored_formats.ts.
 *
 *     "detcdtrc" | u32 version | sections, each: u32 length, bytes, u32 crc32c(version, bytes)
 *
 * Every u32 is little-endian. The sections are, in order:
 *
 * - the run info without its figures (stored_info.ts), as UTF-8 JSON
 * - event kinds and lanes
 * - times, each as the nanoseconds since the previous event
 * - causes, each as the distance back to the causing event, or 0 for none
 * - one column per kind and argument, as zigzag deltas from the previous event of that kind
 * - the string table
 *
 * Columns hold varints. Callers usually gzip the file.
 *
 * The decoder reads straight into typed arrays, so that a million events load within a second. The viewer
 * draws from those arrays (`decodeColumns`). Replay and comparison build a `Trace` from them
 * (`decodeRunFile`).
 */
import { assert } from '../../core/base/assert.ts';
import { fromBytes, fromText, toBytes, toText } from '../../core/base/bytes.ts';
import { crc32c } from '../../core/base/crc32c.ts';
import { arityOfKind, Kind, kindSchemas } from './kinds.ts';
import { parseUntrustedJson } from './untrusted_input.ts';
import { type RecordedEvents, type RecordedRun, type RunInfo, TraceFormatError } from './run_info.ts';
import { Digest, digestOfParts, Trace } from './trace.ts';
import { msg } from '../base/message.ts';
import { findVersionProblem, storedFormats } from '../base/stored_formats.ts';
import type { TraceEvents } from './availability.ts';
import { migrateVersion3 } from './migrate_version3.ts';
import { parseRunInfo } from './run_info_schema.ts';
import { withoutFigures } from './stored_info.ts';

const magic = 'detcdtrc';

export interface RunFile {
  readonly info: RunInfo;
  readonly trace: Trace;
}

/** A file's events in exactly sized typed arrays, which a worker can transfer without copying. */
export interface TraceColumns {
  readonly timesNs: Float64Array;
  readonly kinds: Uint8Array;
  readonly lanes: Uint16Array;
  /** For each event, the index of the event that caused it, or -1. */
  readonly causes: Int32Array;
  /** For each event, the offset of its arguments in `argumentsFlat`. Its kind determines their number. */
  readonly argumentStarts: Uint32Array;
  readonly argumentsFlat: Float64Array;
  /** The end offset of each string in `textBytes`. Strings stay UTF-8 until the viewer displays them. */
  readonly textEnds: Uint32Array;
  readonly textBytes: Uint8Array;
}

export function encodeRunFile(file: RecordedRun): Uint8Array {
  const { info, trace } = file;
  const out = new VarintWriter();
  out.bytes(toBytes(fromText(magic)));
  out.bytes(u32(storedFormats.trace.version));
  section(out, toBytes(fromText(JSON.stringify(withoutFigures(info)))));
  section(out, trace.kinds.subarray(0, trace.length));
  section(out, encodeLanes(trace));
  section(out, encodeTimes(trace));
  section(out, encodeCauses(trace));
  for (const column of encodeArguments(trace)) section(out, column);
  section(out, encodeStrings(trace));
  return out.finish();
}

function section(out: VarintWriter, bytes: Uint8Array): void {
  out.bytes(u32(bytes.length));
  out.bytes(bytes);
  out.bytes(u32(checksumOf(bytes, storedFormats.trace.version)));
}

/** From version 7 on, a checksum continues from the version, so that a damaged version is noticed too. */
function checksumOf(bytes: Uint8Array, version: number): number {
  return crc32c(version < 7 ? 0 : version, bytes);
}

function u32(value: number): Uint8Array {
  return Uint8Array.of(value, value >>> 8, value >>> 16, value >>> 24);
}

function encodeLanes(trace: RecordedEvents): Uint8Array {
  const out = new VarintWriter();
  for (let i = 0; i < trace.length; i++) out.unsigned(trace.lanes[i] as number);
  return out.finish();
}

function encodeTimes(trace: RecordedEvents): Uint8Array {
  const out = new VarintWriter();
  let before = 0;
  for (let i = 0; i < trace.length; i++) {
    const time = trace.timesNs[i] as number;
    out.unsigned(time - before);
    before = time;
  }
  return out.finish();
}

function encodeCauses(trace: RecordedEvents): Uint8Array {
  const out = new VarintWriter();
  for (let i = 0; i < trace.length; i++) {
    const cause = trace.causes[i] as number;
    out.unsigned(cause < 0 ? 0 : i - cause);
  }
  return out.finish();
}

/**
 * The largest event argument that can be encoded exactly. The file stores twice the difference of two
 * arguments (a zigzag delta), and that must not exceed 2^53.
 */
export const argumentMax = 2 ** 51;

function encodeArguments(trace: RecordedEvents): Uint8Array[] {
  const columns = kindSchemas.map((kind) => kind.args.map(() => new VarintWriter()));
  const before = kindSchemas.map((kind) => kind.args.map(() => 0));
  for (let i = 0; i < trace.length; i++) {
    const kind = trace.kinds[i] as number;
    const kindColumns = columns[kind] as VarintWriter[];
    const kindBefore = before[kind] as number[];
    for (let position = 0; position < kindColumns.length; position++) {
      const value = trace.arg(i, position);
      assert(Math.abs(value) <= argumentMax, `trace argument ${value} exceeds 2^51`);
      (kindColumns[position] as VarintWriter).signed(value - (kindBefore[position] as number));
      kindBefore[position] = value;
    }
  }
  return columns.flat().map((column) => column.finish());
}

function encodeStrings(trace: RecordedEvents): Uint8Array {
  const out = new VarintWriter();
  out.unsigned(trace.textCount);
  for (let id = 0; id < trace.textCount; id++) {
    const bytes = toBytes(fromText(trace.textOf(id)));
    out.unsigned(bytes.length);
    out.bytes(bytes);
  }
  return out.finish();
}

/**
 * Decodes a trace file and verifies its checksums and digest. Its summary lacks the figures, which
 * `withFigures` adds. Throws TraceFormatError.
 */
export function decodeRunFile(bytes: Uint8Array): RunFile {
  const { version, sections } = readSections(bytes, true);
  const trace = traceOf(readColumns(sections));
  const info = readInfo(sections[0] as Uint8Array, version, trace);
  checkDigest(info, trace.digestText);
  return { info, trace };
}

/**
 * Decodes a trace file into typed arrays. `verify: false` skips checksums and digest. Throws
 * TraceFormatError.
 */
export function decodeColumns(
  bytes: Uint8Array,
  verify = true,
): { readonly info: RunInfo; readonly columns: TraceColumns } {
  const { version, sections } = readSections(bytes, verify);
  const columns = readColumns(sections);
  const info = readInfo(sections[0] as Uint8Array, version, eventsIn(columns));
  if (verify) checkDigest(info, digestOf(columns));
  return { info, columns };
}

function checkDigest(info: RunInfo, found: string): void {
  const digest = info.redactedDigest ?? info.digest;
  if (found !== digest)
    throw new TraceFormatError(
      msg('trace/wrong-digest', 'expected digest {digest} over its events, found {found}', { digest, found }),
    );
}

/** Whether a trace file is in the JSON lines format, which starts with `{`, rather than the binary one. */
export function looksLikeLines(bytes: Uint8Array): boolean {
  return bytes[0] === 0x7b;
}

const sectionNames = [
  'run info',
  'kinds',
  'lanes',
  'times',
  'causes',
  ...kindSchemas.flatMap((kind) => kind.args.map((name) => `${kind.name}.${name}`)),
  'texts',
];

/** The sections that a file before version 5 lacks, because it has no events of those kinds. */
const sectionsOfVersion5 = new Set(
  kindSchemas.slice(Kind.logLoss).flatMap((kind) => kind.args.map((name) => `${kind.name}.${name}`)),
);

function readSections(bytes: Uint8Array, verify: boolean): { version: number; sections: Uint8Array[] } {
  const found = fromBytes(bytes.subarray(0, magic.length));
  if (found !== magic) {
    const shown = found.length === 0 ? 'an empty file' : JSON.stringify(toText(found));
    throw new TraceFormatError(
      msg('trace/wrong-magic', 'not a detcd trace: expected it to begin with "{magic}", found {found}', {
        magic,
        found: shown,
      }),
    );
  }
  const version = readU32(bytes, magic.length, 'version');
  const problem = findVersionProblem(storedFormats.trace, version);
  if (problem !== null) throw new TraceFormatError(problem);
  let at = magic.length + 4;
  const sections = sectionNames.map((name) => {
    if (version < 5 && sectionsOfVersion5.has(name)) return new Uint8Array(0);
    const length = readU32(bytes, at, name);
    const body = bytes.subarray(at + 4, at + 4 + length);
    const sum = readU32(bytes, at + 4 + length, name);
    if (verify && checksumOf(body, version) !== sum) {
      const computed = checksumOf(body, version).toString(16);
      throw new TraceFormatError(
        msg('trace/wrong-checksum', 'damaged in section "{section}": expected crc {sum}, found {computed}', {
          section: name,
          sum: sum.toString(16),
          computed,
        }),
      );
    }
    at += 8 + length;
    return body;
  });
  if (at !== bytes.length)
    throw new TraceFormatError(
      msg('trace/trailing-bytes', 'expected the file to end at byte {at}, found {bytes} bytes', {
        at,
        bytes: bytes.length,
      }),
    );
  return { version, sections };
}

function readU32(bytes: Uint8Array, at: number, name: string): number {
  if (at + 4 > bytes.length) {
    throw new TraceFormatError(
      msg(
        'trace/truncated',
        'truncated in section "{section}": expected 4 bytes at {at}, the file has {bytes}',
        { section: name, at, bytes: bytes.length },
      ),
    );
  }
  const [a = 0, b = 0, c = 0, d = 0] = bytes.subarray(at, at + 4);
  return (a | (b << 8) | (c << 16) | (d << 24)) >>> 0;
}

function readInfo(bytes: Uint8Array, version: number, events: TraceEvents): RunInfo {
  let value: unknown;
  try {
    value = parseUntrustedJson(toText(fromBytes(bytes)));
  } catch {
    throw new TraceFormatError(msg('trace/invalid-json', 'expected the run info to be JSON'));
  }
  return version === 3 ? migrateVersion3(value)(events) : parseRunInfo(value);
}

function eventsIn(columns: TraceColumns): TraceEvents {
  const { kinds, lanes, timesNs, argumentStarts, argumentsFlat, textEnds, textBytes } = columns;
  const arg = (event: number, position: number): number =>
    argumentsFlat[(argumentStarts[event] as number) + position] as number;
  const text = (event: number, position: number): string => {
    const id = arg(event, position);
    return toText(fromBytes(textBytes.subarray(textEnds[id - 1] ?? 0, textEnds[id] ?? 0)));
  };
  return { length: kinds.length, kinds, lanes, timesNs, arg, text };
}

/** The number of sections before the argument columns: run info, kinds, lanes, times and causes. */
const headSections = 5;

function readColumns(sections: readonly Uint8Array[]): TraceColumns {
  const [, kindBytes, laneBytes, timeBytes, causeBytes] = sections as [
    Uint8Array,
    Uint8Array,
    Uint8Array,
    Uint8Array,
    Uint8Array,
  ];
  const kinds = kindBytes.slice();
  const counts = countKinds(kinds);
  checkSizes(sections, kinds.length, counts);
  const length = kinds.length;
  const timesNs = new Float64Array(length);
  const causes = new Int32Array(length);
  const lanes = new Uint16Array(length);
  readNumbers(timeBytes, timesNs);
  readNumbers(causeBytes, causes);
  // If every lane number is below 128, each varint is a single byte that equals the number, so copy the bytes
  // directly.
  if (laneBytes.length === length) lanes.set(laneBytes);
  else readNumbers(laneBytes, lanes);
  let nowNs = 0;
  for (let i = 0; i < length; i++) {
    nowNs += timesNs[i] as number;
    timesNs[i] = nowNs;
    const distance = causes[i] as number;
    if (distance < 0 || distance > i)
      throw new TraceFormatError(
        msg('trace/invalid-cause', 'the cause of event {event} is not an earlier event', {
          event: i,
        }),
      );
    causes[i] = distance === 0 ? -1 : i - distance;
  }
  if (nowNs > Number.MAX_SAFE_INTEGER)
    throw new TraceFormatError(
      msg('trace/time-overflow', 'expected times below 2^53 ns, found {found}', { found: nowNs }),
    );
  const texts = readTexts(sections.at(-1) as Uint8Array);
  return { timesNs, kinds, lanes, causes, ...readArguments(sections, kinds, counts), ...texts };
}

/** Checks that each section is long enough, at one byte per varint, before memory is allocated for it. */
function checkSizes(sections: readonly Uint8Array[], length: number, counts: Uint32Array): void {
  const ofKinds = kindSchemas.flatMap(({ args }, kind) => args.map(() => counts[kind] as number));
  const expected = [0, length, length, length, length, ...ofKinds, 1];
  expected.forEach((numbers, at) => {
    const found = (sections[at] as Uint8Array).length;
    if (found < numbers)
      throw new TraceFormatError(
        msg('trace/wrong-count', 'expected {numbers} numbers in section "{section}", found {found} bytes', {
          numbers,
          section: sectionNames[at] ?? null,
          found,
        }),
      );
  });
}

function countKinds(kinds: Uint8Array): Uint32Array {
  const counts = new Uint32Array(256);
  for (let i = 0; i < kinds.length; i++)
    counts[kinds[i] as number] = (counts[kinds[i] as number] as number) + 1;
  if (counts.subarray(kindSchemas.length).some((count) => count > 0)) {
    const at = kinds.findIndex((kind) => kind >= kindSchemas.length);
    throw new TraceFormatError(
      msg('trace/unknown-kind', 'event {event} has kind {kind}, this build knows {known}', {
        event: at,
        kind: kinds[at] ?? null,
        known: kindSchemas.length,
      }),
    );
  }
  return counts;
}

/** Fills `into` with unsigned varints. */
function readNumbers(bytes: Uint8Array, into: Float64Array | Int32Array | Uint16Array): void {
  let at = 0;
  const end = bytes.length;
  for (let i = 0; i < into.length; i++) {
    let byte = bytes[at++] as number;
    let value = byte & 0x7f;
    if (byte >= 0x80) {
      let scale = 128;
      for (; byte >= 0x80 && at < end; scale *= 128) {
        byte = bytes[at++] as number;
        value += (byte & 0x7f) * scale;
      }
      checkNumber(byte, scale);
    }
    into[i] = value;
  }
  checkEnd(at, end);
}

/**
 * Decodes all argument columns. The output is grouped by event kind, which keeps writes sequential.
 * `argumentStarts` records where each event's arguments are.
 */
function readArguments(
  sections: readonly Uint8Array[],
  kinds: Uint8Array,
  counts: Uint32Array,
): Pick<TraceColumns, 'argumentStarts' | 'argumentsFlat'> {
  const next = new Uint32Array(arityOfKind.length);
  let end = 0;
  arityOfKind.forEach((arity, kind) => {
    next[kind] = end;
    end += arity * (counts[kind] as number);
  });
  const argumentsFlat = new Float64Array(end);
  let at = headSections;
  for (let kind = 0; kind < arityOfKind.length; kind++) {
    const arity = arityOfKind[kind] as number;
    for (let position = 0; position < arity; position++) {
      const first = (next[kind] as number) + position;
      readSteps(sections[at++] as Uint8Array, argumentsFlat, first, arity, counts[kind] as number);
    }
  }
  const argumentStarts = new Uint32Array(kinds.length);
  for (let i = 0; i < kinds.length; i++) {
    const kind = kinds[i] as number;
    const start = next[kind] as number;
    argumentStarts[i] = start;
    next[kind] = start + (arityOfKind[kind] as number);
  }
  return { argumentStarts, argumentsFlat };
}

/**
 * Decodes `count` zigzag deltas and writes the values to `into[first]`, `into[first + stride]`, and so on.
 */
function readSteps(
  bytes: Uint8Array,
  into: Float64Array,
  first: number,
  stride: number,
  count: number,
): void {
  let at = 0;
  const end = bytes.length;
  const last = first + count * stride;
  let value = 0;
  for (let to = first; to < last; to += stride) {
    let byte = bytes[at++] as number;
    let zigzag = byte & 0x7f;
    if (byte < 0x80) value += (zigzag >> 1) ^ -(zigzag & 1);
    else {
      let scale = 128;
      for (; byte >= 0x80 && at < end; scale *= 128) {
        byte = bytes[at++] as number;
        zigzag += (byte & 0x7f) * scale;
      }
      checkNumber(byte, scale);
      value += (zigzag & 1) === 0 ? zigzag / 2 : -(zigzag + 1) / 2;
    }
    into[to] = value;
  }
  checkEnd(at, end);
}

/**
 * Validates a varint. `byte` is the last byte read, and `scale` is the weight that the next byte would have.
 */
function checkNumber(byte: number, scale: number): void {
  if (scale > 2 ** 63)
    throw new TraceFormatError(msg('trace/number-overflow', 'a column holds a number longer than 9 bytes'));
  if (byte >= 0x80)
    throw new TraceFormatError(msg('trace/truncated-number', 'a column ends inside a number'));
}

function checkEnd(at: number, end: number): void {
  if (at > end) throw new TraceFormatError(msg('trace/truncated-number', 'a column ends inside a number'));
  if (at < end)
    throw new TraceFormatError(
      msg('trace/excess-numbers', 'a column holds more numbers than there are events'),
    );
}

function readTexts(bytes: Uint8Array): Pick<TraceColumns, 'textEnds' | 'textBytes'> {
  let at = 0;
  const number = (): number => {
    let value = 0;
    for (let scale = 1; at < bytes.length; scale *= 128) {
      const byte = bytes[at++] as number;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
    throw new TraceFormatError(msg('trace/truncated-number', 'a column ends inside a number'));
  };
  const count = number();
  if (count > bytes.length)
    throw new TraceFormatError(msg('trace/truncated-string', 'a column ends inside a string'));
  const textEnds = new Uint32Array(count);
  const textBytes = new Uint8Array(bytes.length);
  let filled = 0;
  for (let id = 0; id < count; id++) {
    const length = number();
    if (at + length > bytes.length)
      throw new TraceFormatError(msg('trace/truncated-string', 'a column ends inside a string'));
    textBytes.set(bytes.subarray(at, at + length), filled);
    at += length;
    filled += length;
    textEnds[id] = filled;
  }
  return { textEnds, textBytes: textBytes.slice(0, filled) };
}

/** Builds a `Trace`, including its digests, from decoded columns. */
function traceOf(columns: TraceColumns): Trace {
  const { kinds, lanes, timesNs, causes, argumentStarts, argumentsFlat } = columns;
  const trace = new Trace();
  eachText(columns, (bytes) => void trace.string(toText(fromBytes(bytes))));
  for (let i = 0; i < kinds.length; i++) {
    const kind = kinds[i] as number;
    trace.nowNs = timesNs[i] as number;
    trace.begin(kind, lanes[i] as number, causes[i] as number);
    const start = argumentStarts[i] as number;
    const end = start + (arityOfKind[kind] as number);
    for (let at = start; at < end; at++) trace.argument(argumentsFlat[at] as number);
  }
  return trace;
}

function eachText({ textEnds, textBytes }: TraceColumns, visit: (bytes: Uint8Array) => void): void {
  let start = 0;
  for (let id = 0; id < textEnds.length; id++) {
    const end = textEnds[id] as number;
    visit(textBytes.subarray(start, end));
    start = end;
  }
}

/** Computes the same value as `Trace.digestText` without building a `Trace`. */
function digestOf(columns: TraceColumns): string {
  const { kinds, lanes, timesNs, causes, argumentStarts, argumentsFlat } = columns;
  const rows = new Digest();
  for (let i = 0; i < kinds.length; i++) {
    const kind = kinds[i] as number;
    rows.fold(kind | ((lanes[i] as number) << 8));
    rows.foldInteger(timesNs[i] as number);
    rows.fold(causes[i] as number);
    const start = argumentStarts[i] as number;
    const end = start + (arityOfKind[kind] as number);
    for (let at = start; at < end; at++) rows.foldInteger(argumentsFlat[at] as number);
  }
  const texts = new Digest();
  eachText(columns, (bytes) => foldText(texts, bytes));
  return digestOfParts(rows, texts);
}

function foldText(into: Digest, bytes: Uint8Array): void {
  const { length } = bytes;
  let ascii = true;
  for (let at = 0; at < length && ascii; at++) ascii = (bytes[at] as number) < 0x80;
  if (!ascii) {
    into.foldText(toText(fromBytes(bytes)));
    return;
  }
  into.fold(length);
  for (let at = 0; at < length; at++) into.fold(bytes[at] as number);
}

/** A growable buffer of LEB128 varints, which holds one column of the trace file. */
class VarintWriter {
  private buffer = new Uint8Array(1024);
  length = 0;

  private reserve(bytes: number): void {
    if (this.length + bytes <= this.buffer.length) return;
    const grown = new Uint8Array(Math.max(this.buffer.length * 2, this.length + bytes));
    grown.set(this.buffer);
    this.buffer = grown;
  }

  unsigned(value: number): void {
    this.reserve(10);
    let rest = value;
    while (rest >= 0x80000000) {
      this.buffer[this.length++] = (rest % 128) | 0x80;
      rest = Math.floor(rest / 128);
    }
    while (rest >= 0x80) {
      this.buffer[this.length++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    this.buffer[this.length++] = rest;
  }

  /** Zigzag: 0, -1, 1, -2, ... become 0, 1, 2, 3, ... */
  signed(value: number): void {
    this.unsigned(value < 0 ? -2 * value - 1 : 2 * value);
  }

  bytes(bytes: Uint8Array): void {
    this.reserve(bytes.length);
    this.buffer.set(bytes, this.length);
    this.length += bytes.length;
  }

  finish(): Uint8Array {
    return this.buffer.slice(0, this.length);
  }
}
