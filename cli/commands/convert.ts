/** `detcd convert`: writes a trace in the format that the output file's extension selects. */
import { closeSync, openSync, statSync, writeSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { chromeTrace } from '../../sim/trace/chrome_trace.ts';
import { encodeRunFile, type RunFile } from '../../sim/trace/codec.ts';
import { jsonLines } from '../../sim/trace/json_lines.ts';
import { type CliCommand, type JsonFlags, print, printJson } from '../shared/command.ts';
import { grouped } from '../../sim/base/format_values.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { writeError } from '../../sim/files/errors.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { readRunFile, reportPage, withoutCredentials } from '../../sim/files/run_files.ts';
import { formatMarkdown } from '../../sim/report/explanation_text.ts';
import type { Explanation } from '../../sim/trace/explanation.ts';

const name = 'convert';

interface Format {
  readonly extension: string;
  readonly description: string;
  /** Returns the file's contents in chunks. Throws UsageError. */
  readonly chunks: (file: RunFile) => Iterable<string | Uint8Array>;
}

/** The output formats. The first whose extension matches is used. */
const formats: readonly Format[] = [
  {
    extension: '.detcd',
    description: 'a trace',
    chunks: (file) => [gzipSync(encodeRunFile(file), { level: 6 })],
  },
  { extension: '.jsonl.gz', description: 'JSON lines, gzipped', chunks: gzippedLines },
  { extension: '.jsonl', description: 'JSON lines', chunks: jsonLines },
  {
    extension: '.explanation.json',
    description: "the failure's explanation, as JSON",
    chunks: (file) => [`${JSON.stringify(explanationOf(file), null, 2)}\n`],
  },
  { extension: '.json', description: 'a Chrome trace, for Perfetto', chunks: chromeTrace },
  { extension: '.html', description: 'a self-contained HTML report', chunks: page },
  {
    extension: '.md',
    description: "the failure's explanation, as Markdown with a Mermaid diagram",
    chunks: (file) => [formatMarkdown(explanationOf(file), file.info)],
  },
];

/** Defines `detcd convert`. */
export function defineConvert(command: CliCommand): void {
  command
    .explain(
      "Converts TRACE, a binary trace or JSON lines, to the format that FILE's extension selects. JSON lines contain every event with named arguments, and convert back to the same trace (docs/reference/trace.md).",
    )
    .arguments('<TRACE> <FILE>')
    .json()
    .addHelpText(
      'after',
      `\nFormats:\n${formats.map(({ extension, description }) => `  ${extension.padEnd(20)}${description}`).join('\n')}`,
    )
    .exitCodes('0 success, 2 usage error or invalid trace')
    .runs(convert);
}

function convert(from: string, to: string, flags: JsonFlags): number {
  const format = formats.find(({ extension }) => to.endsWith(extension));
  if (format === undefined) {
    const extensions = formats.map(({ extension }) => extension).join(', ');
    throw new UsageError(`detcd ${name}: ${to}: unknown extension. Use one of ${extensions}.`);
  }
  const file = readRunFile(from);
  writeChunks(to, format.chunks(withoutCredentials(file)));
  const result = {
    file: to,
    bytes: statSync(to).size,
    events: file.trace.length,
    digest: file.info.digest,
  };
  if (flags.json === true) printJson(result);
  else
    print(`${to}: ${format.description}, ${grouped(result.events)} events, ${grouped(result.bytes)} bytes`);
  return exitCodes.passed;
}

function explanationOf({ info }: RunFile): Explanation {
  if (info.explanation !== undefined) return info.explanation;
  throw new UsageError(
    `detcd ${name}: the trace has no explanation. Use the trace that \`detcd run\`, \`detcd shrink\` or a test wrote for a failure.`,
  );
}

function writeChunks(path: string, chunks: Iterable<string | Uint8Array>): void {
  let file = -1;
  try {
    file = openSync(path, 'w');
    for (const chunk of chunks) writeWhole(file, typeof chunk === 'string' ? Buffer.from(chunk) : chunk);
  } catch (error) {
    if (error instanceof UsageError) throw error;
    throw writeError(`${path}: can't write it`, error);
  } finally {
    if (file >= 0) closeSync(file);
  }
}

function writeWhole(file: number, bytes: Uint8Array): void {
  for (let at = 0; at < bytes.length;) at += writeSync(file, bytes, at);
}

/**
 * Returns the trace as gzipped JSON lines. It is one gzip stream, because browsers cannot read concatenated
 * streams.
 */
function gzippedLines(file: RunFile): Uint8Array[] {
  const chunks: Buffer[] = [];
  for (const chunk of jsonLines(file)) chunks.push(Buffer.from(chunk));
  return [gzipSync(Buffer.concat(chunks), { level: 6 })];
}

function page(file: RunFile): string[] {
  const text = reportPage(gzipSync(encodeRunFile(file), { level: 6 }));
  if (text === null) throw new UsageError('the viewer has not been built: run `npm run build` first.');
  return [text];
}
