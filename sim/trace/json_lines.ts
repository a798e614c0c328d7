/**
 * The JSON lines trace format, for external tools: a header line, then one line per event with named
 * arguments. It is lossless: `JsonLinesReader` restores the same run with the same digest. See
 * docs/reference/trace.md.
 */
import { printable } from '../../core/base/bytes.ts';
import { messageTypeNames } from '../../core/raft/message_names.ts';
import type { RunFile } from './codec.ts';
import {
  argumentNames,
  customMessageTypes,
  Kind,
  kindSchemas,
  textArguments,
  textPositions,
} from './kinds.ts';
import { parseUntrustedJson } from './untrusted_input.ts';
import { type RecordedEvents, type RecordedRun, type RunInfo, TraceFormatError } from './run_info.ts';
import { Trace } from './trace.ts';
import { msg } from '../base/message.ts';
import { findVersionProblem, storedFormats } from '../base/stored_formats.ts';
import {
  earlyKindNumbers,
  isEarlyInfo,
  migrateEarlyEvents,
  migrateEarlyInfo,
} from './migrate_early_lines.ts';
import { migrateVersion3 } from './migrate_version3.ts';
import { parseRunInfo } from './run_info_schema.ts';

/** Enum arguments, with the name of each value. */
const namedArguments: Readonly<Record<string, readonly string[]>> = {
  ...argumentNames,
  type: messageTypeNames,
};

const linesFormat = 'detcd trace lines';

/** The first line of a JSON lines trace. */
interface LinesHeader {
  readonly format: typeof linesFormat;
  readonly version: number;
  /** Its summary has the figures, for external tools. detcd's reader drops them, and computes them again. */
  readonly info: RunInfo;
  /**
   * The trace's string table. It is omitted if a reader can rebuild it by collecting the events' strings in
   * order of first use.
   */
  readonly texts?: readonly string[];
}

const linesPerPiece = 2000;

/** Yields the file in chunks of whole lines. */
export function* jsonLines(run: RecordedRun): Generator<string, void> {
  const { info, trace } = run;
  const texts = isInOrder(trace) ? {} : { texts: allTexts(trace) };
  const head: LinesHeader = {
    format: linesFormat,
    version: storedFormats.traceLines.version,
    info,
    ...texts,
  };
  yield `${JSON.stringify(head)}\n`;
  const lanes = info.lanes.map(({ name }) => JSON.stringify(name));
  let piece = '';
  for (let event = 0; event < trace.length; event++) {
    piece += `${eventLine(trace, lanes, event)}${detailFields(info, event)}}\n`;
    if (event % linesPerPiece !== linesPerPiece - 1) continue;
    yield piece;
    piece = '';
  }
  if (piece !== '') yield piece;
}

/** Formats an argument as a number, an enum name or a string. */
type Writer = (value: number, trace: RecordedEvents) => string;

const writers: readonly (readonly (readonly [string, Writer])[])[] = kindSchemas.map(({ args }) =>
  args.map((name) => [`,"${name}":`, writerOf(name)] as const),
);

function writerOf(name: string): Writer {
  if (textArguments.has(name))
    return (value, trace) => (value < 0 ? 'null' : JSON.stringify(trace.textOf(value)));
  const names = namedArguments[name];
  if (names === undefined) return String;
  return (value) => {
    const found = names[value];
    return found === undefined ? String(value) : JSON.stringify(found);
  };
}

function eventLine(trace: RecordedEvents, lanes: readonly string[], event: number): string {
  const kind = trace.kinds[event] as number;
  const lane = trace.lanes[event] as number;
  const cause = trace.causes[event] as number;
  let line = `{"event":${event},"ns":${trace.timesNs[event]},"lane":${lanes[lane] ?? lane}`;
  line += `,"kind":"${kindSchemas[kind]?.name}","cause":${cause < 0 ? 'null' : cause}`;
  let position = 0;
  for (const [name, write] of writers[kind] ?? []) line += name + write(trace.arg(event, position++), trace);
  return line;
}

/** Repeats an event's captured detail on its line. Readers take it from the header. */
function detailFields({ detail }: RunInfo, event: number): string {
  if (detail?.events[event] === undefined) return '';
  const { source = -1, request, response } = detail.events[event];
  const excerpt = detail.sources[source];
  const json = JSON.stringify({ source: excerpt && `${excerpt.file}:${excerpt.line}`, request, response });
  return json === '{}' ? '' : `,${json.slice(1, -1)}`;
}

/** Whether collecting the events' strings in order of first use rebuilds the same string table. */
function isInOrder(trace: RecordedEvents): boolean {
  let known = 0;
  for (let event = 0; event < trace.length; event++) {
    for (const position of textPositions[trace.kinds[event] as number] ?? []) {
      const id = trace.arg(event, position);
      if (id > known) return false;
      if (id === known) known++;
    }
  }
  return known === trace.textCount;
}

function allTexts(trace: RecordedEvents): string[] {
  return Array.from({ length: trace.textCount }, (_, id) => trace.textOf(id));
}

/**
 * Converts an argument's JSON value to its number in the trace. `read` returns undefined for an invalid
 * value.
 */
interface ArgumentReader {
  readonly name: string;
  readonly read: (value: unknown, trace: Trace) => number | undefined;
}

const readers: readonly (readonly ArgumentReader[])[] = kindSchemas.map(({ args }) =>
  args.map((name) => ({ name, read: readerOf(name) })),
);

function readerOf(name: string): ArgumentReader['read'] {
  if (textArguments.has(name)) {
    return (value, trace) => {
      if (value === null) return -1;
      return typeof value === 'string' ? trace.string(value) : undefined;
    };
  }
  const names = new Map((namedArguments[name] ?? []).map((each, number) => [each, number]));
  return (value) => {
    if (typeof value === 'number') return Number.isSafeInteger(value) ? value : undefined;
    return typeof value === 'string' ? names.get(value) : undefined;
  };
}

const kindNumbers: ReadonlyMap<unknown, number> = new Map(Object.entries(Kind));

/** Parses the JSON lines format: call `take` for each line, then `finish`. Both throw TraceFormatError. */
export class JsonLinesReader {
  private readonly trace = new Trace();
  /** Returns the run info, given the events. Null until the header has been read. */
  private infoOf: ((events: Trace) => RunInfo) | null = null;
  private readonly lanes = new Map<unknown, number>();
  private line = 0;
  /** Whether the file is one of the earliest of version 1. */
  private isEarly = false;

  /** Parses the next line, given without its line ending. Empty lines are ignored. */
  take(text: string): void {
    this.line++;
    if (text.trim() === '') return;
    const value = this.parsed(text);
    if (this.infoOf === null) this.takeHeader(value);
    else this.takeEvent(value);
  }

  /** Returns the run. Verifies the digest, which detects missing and edited lines. */
  finish(): RunFile {
    const { infoOf, trace } = this;
    if (infoOf === null)
      throw new TraceFormatError(
        msg('trace/empty', 'expected a header in the first line, found an empty file'),
      );
    const info = infoOf(trace);
    const digest = info.redactedDigest ?? info.digest;
    if (trace.digestText !== digest)
      throw new TraceFormatError(
        msg('trace/wrong-digest', 'expected digest {digest} over its events, found {found}', {
          digest,
          found: trace.digestText,
        }),
      );
    return this.isEarly ? migrateEarlyEvents({ info, trace }) : { info, trace };
  }

  private formatError(expected: string, found: unknown): TraceFormatError {
    const shown = JSON.stringify(found) ?? 'none';
    const cut = shown.length > 60 ? `${shown.slice(0, 60)}...` : shown;
    const what = this.infoOf === null ? 'not a detcd trace: ' : '';
    return new TraceFormatError(
      msg('trace/invalid-line', '{prefix}line {line}: expected {expected}, found {found}', {
        prefix: what,
        line: this.line,
        expected,
        found: cut,
      }),
    );
  }

  private parsed(text: string): Readonly<Record<string, unknown>> {
    let value: unknown;
    try {
      value = parseUntrustedJson(text);
    } catch {
      throw this.formatError('a JSON object', text);
    }
    if (typeof value !== 'object' || value === null) throw this.formatError('a JSON object', value);
    return value as Readonly<Record<string, unknown>>;
  }

  private takeHeader(value: Readonly<Record<string, unknown>>): void {
    const head = value as unknown as Partial<LinesHeader>;
    if (head.format !== linesFormat)
      throw this.formatError(`a header with "format": "${linesFormat}"`, head.format);
    const { version } = head;
    const problem = findVersionProblem(storedFormats.traceLines, version);
    if (problem !== null) throw new TraceFormatError(problem);
    // Version 1 has the run info of the binary format's version 3.
    this.isEarly = version === 1 && isEarlyInfo(head.info);
    const info = this.isEarly ? migrateEarlyInfo(head.info) : head.info;
    this.infoOf = version === 1 ? migrateVersion3(info) : () => parseRunInfo(info);
    for (const [lane, { name }] of this.infoOf(this.trace).lanes.entries()) this.lanes.set(name, lane);
    if (head.texts === undefined) return;
    if (!Array.isArray(head.texts)) throw this.formatError('a list "texts"', head.texts);
    for (const text of head.texts) this.trace.string(String(text));
  }

  private takeEvent(value: Readonly<Record<string, unknown>>): void {
    const { trace } = this;
    const kind =
      kindNumbers.get(value['kind']) ?? (this.isEarly ? earlyKindNumbers.get(value['kind']) : undefined);
    if (kind === undefined) throw this.formatError('"kind" to be a known event kind', value['kind']);
    const lane = this.lanes.get(value['lane']) ?? value['lane'];
    if (!isWhole(lane, 0, lanesMax))
      throw this.formatError('"lane" to be listed in the run info', value['lane']);
    if (value['event'] !== trace.length) throw this.formatError(`"event": ${trace.length}`, value['event']);
    const timeNs = value['ns'];
    if (!isWhole(timeNs, trace.nowNs, Number.MAX_SAFE_INTEGER))
      throw this.formatError(`"ns" to be a time not before ${trace.nowNs}`, timeNs);
    const cause = value['cause'] ?? -1;
    if (!isWhole(cause, -1, trace.length - 1))
      throw this.formatError('"cause" to be an earlier event or null', cause);
    trace.nowNs = timeNs;
    trace.begin(kind, lane, cause);
    for (const { name, read } of readers[kind] ?? []) {
      const number = read(value[name], trace);
      if (number === undefined) throw this.formatError(`"${name}" of ${String(value['kind'])}`, value[name]);
      trace.argument(number);
    }
  }
}

/** The largest lane number. The trace stores lane numbers in 16 bits. */
const lanesMax = 0xffff;

function isWhole(value: unknown, low: number, high: number): value is number {
  return Number.isSafeInteger(value) && (value as number) >= low && (value as number) <= high;
}

/** Formats one event: `12.345678 s n1 send to=2 type=MsgApp term=3 ...`. */
export function describeEvent(file: RunFile, index: number): string {
  const { trace } = file;
  const schema = kindSchemas[trace.kinds[index] as number];
  if (schema === undefined) return `event ${index} of an unknown kind`;
  const names: readonly string[] = schema.args;
  const customType = names.includes('type')
    ? file.info.messageTypes?.[trace.arg(index, names.indexOf('type')) - customMessageTypes.first]
    : undefined;
  const args = names.flatMap((name, position) => {
    const value = trace.arg(index, position);
    if (customType !== undefined && name === 'type') return `type=${customType}`;
    // A message of a user-defined type has none of Raft's fields, so skip them. They are the arguments
    // between `type` and `bytes`.
    if (customType !== undefined && position > names.indexOf('type') && position < names.indexOf('bytes'))
      return [];
    if (textArguments.has(name)) return `${name}=${printable(trace.text(index, position))}`;
    return `${name}=${namedArguments[name]?.[value] ?? value}`;
  });
  return [describeTimeAndLane(file, index), schema.name, ...args].join(' ');
}

/** Formats when and where an event happened: `1.250000 s n2`. */
export function describeTimeAndLane({ info, trace }: RunFile, index: number): string {
  const lane = info.lanes[trace.lanes[index] as number]?.name ?? String(trace.lanes[index]);
  return `${formatTime(trace.timesNs[index] as number)} ${lane}`;
}

/** Nanoseconds as seconds with six decimals, by integer arithmetic. */
function formatTime(ns: number): string {
  const micros = Math.floor(ns / 1000);
  return `${Math.floor(micros / 1_000_000)}.${String(micros % 1_000_000).padStart(6, '0')} s`;
}
