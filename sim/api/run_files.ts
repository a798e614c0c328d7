/**
 * The files of a run: its trace, written and read gzipped, as binary or as JSON lines, and its timeline, a page that needs no other file.
 * Also the words for one event of it.
 */
import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { packageRoot } from '../../core/serve/config/package_root.ts';
import { type ScheduledFault } from '../faults/schedule.ts';
import { decodeRunFile, encodeRunFile, looksLikeLines, type RunFile } from '../trace/codec.ts';
import { leakWords } from '../runtimes/node/protocol.ts';
import { firstDifference } from '../trace/trace.ts';
import { describeEvent, JsonLinesReader } from '../trace/json_lines.ts';
import { argument, Kind, ownMessageTypes } from '../trace/kinds.ts';
import type { RunInfo } from '../trace/run_info.ts';
import { failureReason } from './errors.ts';
import { UsageError } from '../base/usage_error.ts';
import { readOpened } from './opened_file.ts';
import { builtInFaults } from '../services/etcd/faults/index.ts';

const traceFileName = 'trace.detcd';
const timelineFileName = 'timeline.html';

export interface WrittenFiles {
  readonly trace: string;
  /** Null when the page has not been built. */
  readonly timeline: string | null;
}

/** Writes a run's trace (gzipped) and its standalone timeline into a folder, which is created. */
export function writeRunFiles(directory: string, file: RunFile): WrittenFiles {
  try {
    mkdirSync(directory, { recursive: true });
    const bytes = gzipSync(encodeRunFile(file), { level: 6 });
    const trace = join(directory, traceFileName);
    writeFileSync(trace, bytes);
    const page = timelinePage(bytes);
    if (page === null) return { trace, timeline: null };
    const timeline = join(directory, timelineFileName);
    writeFileSync(timeline, page);
    return { trace, timeline };
  } catch (error) {
    throw new UsageError(`--out ${directory}: can't write there: ${failureReason(error)}`);
  }
}

const standalonePage = fileURLToPath(new URL('dist/viz/standalone.html', packageRoot));
const tracePlaceholder = '__DETCD_TRACE__';

/** The standalone page with a gzipped trace in it; null when the page has not been built. */
export function timelinePage(trace: Uint8Array): string | null {
  if (!existsSync(standalonePage)) return null;
  const page = readFileSync(standalonePage, 'utf8');
  const parts = page.split(tracePlaceholder);
  if (parts.length !== 2) throw new Error(`${standalonePage}: expected ${tracePlaceholder} once`);
  return parts.join(Buffer.from(trace).toString('base64'));
}

/** Reads a trace file or one of JSON lines, gzipped or not, or the trace in a run's folder. Every failure is a UsageError that names the file. */
export function readRunFile(path: string): RunFile {
  return readOpened(traceAt(path), (bytes) => {
    const file = looksLikeLines(bytes) ? readLines(bytes) : decodeRunFile(bytes);
    builtInFaults.checkRecorded(file.info);
    return file;
  });
}

/** Of a folder that a run was written to: its trace. */
export function traceAt(path: string): string {
  if (statSync(path, { throwIfNoEntry: false })?.isDirectory() !== true) return path;
  const inside = join(path, traceFileName);
  if (existsSync(inside)) return inside;
  throw new UsageError(`${path}: expected a trace file, found a directory without ${traceFileName}.`);
}

/** Text of this many bytes at a time: Node's strings end at half a gigabyte. */
const pieceBytes = 1 << 22;
const newline = 0x0a;

/** A run that was written as JSON lines. Throws TraceFormatError. */
function readLines(bytes: Buffer): RunFile {
  const reader = new JsonLinesReader();
  for (let start = 0; start < bytes.length;) {
    const near = start + pieceBytes >= bytes.length ? -1 : bytes.indexOf(newline, start + pieceBytes);
    const end = near < 0 ? bytes.length : near + 1;
    const text = bytes.toString('utf8', start, end);
    for (const line of (text.endsWith('\n') ? text.slice(0, -1) : text).split('\n')) reader.take(line);
    start = end;
  }
  return reader.finish();
}

/** Where two runs that should be the same part, and which calls of a Node program may have made them. */
export function differenceLines(recorded: RunFile, again: RunFile): string[] {
  const told = (file: RunFile, row: number): string =>
    row < file.trace.length ? describeEvent(file, row) : 'ends here';
  // Rows have texts by their numbers, so the words may part sooner.
  const parting = firstDifference(recorded.trace, again.trace);
  let at = 0;
  while (at < parting && told(recorded, at) === told(again, at)) at++;
  return [
    `first difference at event ${at}:`,
    `  recorded  ${told(recorded, at)}`,
    `  replayed  ${told(again, at)}`,
    ...again.trace.strings.filter((text) => text.endsWith(leakWords)),
  ];
}

/** One event as a person reads it: interventions, which a trace has as data, in words. */
export function eventWords(file: RunFile, index: number): string {
  const { trace, info } = file;
  // Another system's messages have names of their own, and none of raft's fields.
  const told = describeEvent(file, index).replace(
    / type=(\d+)(?: term=.*(?= bytes=))?/,
    (whole, number: string) => {
      const name = info.messageTypes?.[Number(number) - ownMessageTypes.first];
      return name === undefined ? whole : ` type=${name}`;
    },
  );
  if (trace.kinds[index] !== Kind.fault) return told;
  const action = builtInFaults.actionIn(trace.text(index, argument('fault', 'text')));
  if (action === null) return told;
  const place = told.slice(0, told.indexOf(' intervene'));
  return `${place}: ${builtInFaults.describe(action, info).message}`;
}

export function interventionWords(intervention: ScheduledFault, info: RunInfo): string {
  return builtInFaults.describeTimed(intervention, info).message;
}
