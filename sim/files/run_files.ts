/**
 * Reads and writes a run's files: the trace (binary or JSON lines, optionally gzipped) and the self-contained
 * HTML report.
 */
import { createHash } from 'node:crypto';
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { threadId } from 'node:worker_threads';
import { compress } from './compress.ts';
import { buildIfMissing } from './build_on_demand.ts';
import { packageRoot } from '../../core/host/package_root.ts';
import { decodeRunFile, encodeRunFile, looksLikeLines, type RunFile } from '../trace/codec.ts';
import { withFigures } from '../trace/summary/run_figures.ts';
import { JsonLinesReader } from '../trace/json_lines.ts';
import { writeError } from './errors.ts';
import { UsageError } from '../base/usage_error.ts';
import { ignoringErrors } from './leftovers.ts';
import { readOpened } from './opened_file.ts';
import { isChangedPass, touchPass } from './passed_runs.ts';
import { builtInFaults } from '../services/etcd/faults/index.ts';
import { redactRun, redactText } from '../trace/redaction/redact.ts';

export const traceFileName = 'trace.detcd';
const reportFileName = 'report.html';
const ownerFileName = '.owner';
export const scenarioFileName = '.scenario';
/** The files that detcd writes into a run's default directory. */
export const runFileNames = [traceFileName, reportFileName, ownerFileName, scenarioFileName];

/** The paths of the files that `save` wrote. */
export interface WrittenFiles {
  /** The path of `trace.detcd`, which `replay` and `shrink` accept. */
  readonly trace: string;
  /** The path of the HTML report, or null if the viewer has not been built. */
  readonly report: string | null;
}

/** The results of `withoutCredentials`, so that writing one does not redact it again. */
const redactedFiles = new WeakSet<RunFile>();

/** Redacts a run's credentials, unless DETCD_REDACT is 0. `settings` is as for `Redactor`. */
export function withoutCredentials(file: RunFile, settings?: readonly object[]): RunFile {
  if (process.env['DETCD_REDACT'] === '0' || redactedFiles.has(file)) return file;
  const redacted = redactRun(file, settings);
  redactedFiles.add(redacted);
  return redacted;
}

/** Redacts the credentials in a text, unless DETCD_REDACT is 0. */
export function textWithoutCredentials(text: string): string {
  return process.env['DETCD_REDACT'] === '0' ? text : redactText(text);
}

/** Writes a run's gzipped trace and HTML report into `directory`, creating it if needed. */
export function writeRunFiles(directory: string, file: RunFile): WrittenFiles {
  const bytes = traceBytesOf(file);
  const trace = replaceTrace(directory, bytes);
  const page = writingIn(directory, () => reportPage(bytes));
  return { trace, report: page === null ? null : replaceFile(directory, reportFileName, page) };
}

/** Like `writeRunFiles`, but without the report, which may need a build first. Returns the path. */
export function writeTrace(directory: string, file: RunFile): string {
  return replaceTrace(directory, traceBytesOf(file));
}

function traceBytesOf(file: RunFile): Uint8Array {
  return compress(encodeRunFile(withoutCredentials(file)));
}

function replaceTrace(directory: string, bytes: Uint8Array): string {
  writingIn(directory, () => {
    mkdirSync(directory, { recursive: true });
    // The report of an earlier run must not stay next to the new trace.
    rmSync(join(directory, reportFileName), { force: true });
  });
  return replaceFile(directory, traceFileName, bytes);
}

/** Replaces a file atomically, so that a process that is killed leaves the old content or the new. */
export function replaceFile(directory: string, name: string, ...parts: (string | Uint8Array)[]): string {
  const [path, temporary] = [join(directory, name), join(directory, `.${name}.${process.pid}.${threadId}`)];
  writingIn(directory, () => {
    try {
      for (const [at, part] of parts.entries())
        writeFileSync(temporary, part, { flag: at === 0 ? 'w' : 'a' });
      renameSync(temporary, path);
    } finally {
      rmSync(temporary, { force: true });
    }
  });
  return path;
}

function writingIn<Result>(directory: string, work: () => Result): Result {
  try {
    return work();
  } catch (error) {
    if (error instanceof UsageError) throw error;
    throw writeError(`--out ${directory}: can't write there`, error);
  }
}

/** Returns the path of the report in a run's directory, if there is one. */
export function reportIn(directory: string): string | undefined {
  const path = join(directory, reportFileName);
  return existsSync(path) ? path : undefined;
}

/**
 * Makes text safe for use in a file name. A seed can be any string, and that of a trace is untrusted, so it
 * must not be able to name another directory.
 */
export function inFileName(text: string): string {
  return text.replaceAll(/[/\\:]/g, '_');
}

/**
 * Returns a directory that belongs to `owner` alone: the first of `preferred`, `preferred.2`, ... that is
 * free or already the owner's. Repeating a run thus replaces its own files, and never those of another
 * scenario with the same name. The claim is atomic, so parallel processes cannot get the same directory.
 */
export function claimDirectory(preferred: string, owner: readonly unknown[]): string {
  // Store a hash, because `owner` contains absolute paths, and users may share these directories with others.
  const id = createHash('sha256').update(JSON.stringify(owner)).digest('hex');
  for (let number = 1; ; number++) {
    const directory = number === 1 ? preferred : `${preferred}.${number}`;
    const marker = join(directory, ownerFileName);
    // A run without an owner was written to a directory that the user named.
    const isNamedByUser =
      runFileNames.some((name) => existsSync(join(directory, name))) && !existsSync(marker);
    if (isNamedByUser || isChangedPass(directory)) continue;
    if (createExclusively(marker, id) || readFileSync(marker, 'utf8') === id) return directory;
  }
}

/** Ends any claim on a directory that the user has named, so that no default run replaces its files. */
export function releaseDirectory(directory: string): void {
  ignoringErrors(() => rmSync(join(directory, ownerFileName)));
}

/** Creates a file and its directory. Returns false if the file exists. Throws UsageError on other errors. */
export function createExclusively(path: string, text: string): boolean {
  let descriptor: number | undefined;
  try {
    mkdirSync(dirname(path), { recursive: true });
    descriptor = openSync(path, 'wx');
    writeFileSync(descriptor, text);
    return true;
  } catch (error) {
    // A full disk may have room for the name, but not for the text. Others would take that file for a claim.
    if (descriptor !== undefined) ignoringErrors(() => rmSync(path));
    else if (existsSync(path)) return false;
    throw writeError(`${dirname(path)}: can't write there`, error);
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

const standalonePage = fileURLToPath(new URL('dist/viz/standalone.html', packageRoot));
const tracePlaceholder = '__DETCD_TRACE__';

/** Returns a run's HTML report. Throws UsageError if the viewer has not been built. */
export function runPage(file: RunFile): string {
  const page = reportPage(traceBytesOf(file));
  if (page === null) throw new UsageError('the viewer has not been built: run `npm run build` first.');
  return page;
}

/** Returns the standalone viewer with a gzipped trace embedded, or null if the viewer has not been built. */
export function reportPage(trace: Uint8Array): string | null {
  buildIfMissing('report');
  const page = standaloneViewer(Buffer.from(trace).toString('base64'));
  return page && Buffer.concat(page).toString();
}

/** A test writes the results page at each step of its progress, so the 2 MB are read once and not copied. */
let viewerBytes: Buffer | undefined;

/** Returns the parts of the standalone viewer with `data` in its script element, or null if it is unbuilt. */
export function standaloneViewer(data: string): Uint8Array[] | null {
  if (!existsSync(standalonePage)) return null;
  const page = (viewerBytes ??= readFileSync(standalonePage));
  // The build has checked that it occurs once.
  const at = page.lastIndexOf(tracePlaceholder);
  return [page.subarray(0, at), Buffer.from(data), page.subarray(at + tracePlaceholder.length)];
}

/**
 * Reads a trace in either format, gzipped or not. `path` may be a run's directory. Throws UsageError naming
 * the file.
 */
export function readRunFile(path: string): RunFile {
  const trace = traceAt(path);
  // Otherwise the forks of a passing run would displace it.
  touchPass(dirname(trace));
  return readOpened(trace, (bytes) => {
    const file = looksLikeLines(bytes) ? readLines(bytes) : decodeRunFile(bytes);
    builtInFaults.checkRecorded(file.info);
    return withFigures(file, builtInFaults);
  });
}

/** Returns the trace file inside `path` if that is a directory, or else `path` itself. */
export function traceAt(path: string): string {
  if (ignoringErrors(() => statSync(path).isDirectory()) !== true) return path;
  const inside = join(path, traceFileName);
  if (existsSync(inside)) return inside;
  throw new UsageError(`${path}: expected a trace file, found a directory without ${traceFileName}.`);
}

/** The number of bytes to decode at a time, because Node's strings are limited to about 512 MB. */
const pieceBytes = 1 << 22;
const newline = 0x0a;

/** Parses a trace in the JSON lines format. Throws TraceFormatError. */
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
