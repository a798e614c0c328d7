/** `detcd export`: writes a run as a test (cli/export_test), or converts its trace to another format. */
import { closeSync, mkdirSync, openSync, statSync, writeFileSync } from 'node:fs';
import { dirname, extname } from 'node:path';
import { Option } from 'commander';
import { chromeTrace } from '../../sim/trace/chrome_trace.ts';
import { encodeRunFile, type RunFile } from '../../sim/trace/codec.ts';
import { jsonLines } from '../../sim/trace/json_lines.ts';
import { type CliCommand, print, printJson } from '../shared/command.ts';
import { grouped } from '../../sim/base/format_values.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { writeError } from '../../sim/files/errors.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { runPage, withoutCredentials } from '../../sim/files/run_files.ts';
import { formatMarkdown } from '../../sim/report/failure_document.ts';
import type { Explanation } from '../../sim/trace/explanation.ts';
import { runOptions, sharedOption, traceOptions } from '../shared/flags.ts';
import { readRun, runHelp } from '../shared/saved_run.ts';
import { scenarioExtensions } from '../../sim/load/scenario_file.ts';
import { exportTest, type ExportTestFlags } from '../export_test/write_test.ts';
import { compress } from '../../sim/files/compress.ts';

interface Format {
  /** The value of `--format`. */
  readonly name: string;
  readonly extension: string;
  readonly description: string;
  /** Returns the file's contents in chunks. Throws UsageError. */
  readonly chunks: (file: RunFile) => Iterable<string | Uint8Array>;
}

/** The formats besides a test. The first whose extension matches is used. */
const formats: readonly Format[] = [
  {
    name: 'trace',
    extension: '.detcd',
    description: 'a trace',
    chunks: (file) => [compress(encodeRunFile(file))],
  },
  { name: 'jsonl.gz', extension: '.jsonl.gz', description: 'JSON lines, gzipped', chunks: gzippedLines },
  { name: 'jsonl', extension: '.jsonl', description: 'JSON lines', chunks: jsonLines },
  {
    name: 'explanation',
    extension: '.explanation.json',
    description: "the failure's explanation, as JSON",
    chunks: (file) => [`${JSON.stringify(explanationOf(file), null, 2)}\n`],
  },
  { name: 'perfetto', extension: '.json', description: 'a Chrome trace, for Perfetto', chunks: chromeTrace },
  {
    name: 'html',
    extension: '.html',
    description: 'a self-contained HTML report',
    chunks: (file) => [runPage(file)],
  },
  {
    name: 'markdown',
    extension: '.md',
    description: "the failure's explanation, as Markdown with a Mermaid diagram",
    chunks: (file) => [formatMarkdown(explanationOf(file), file.info)],
  },
];

interface ExportFlags extends ExportTestFlags {
  readonly format?: string;
}

/** Defines `detcd export`. */
export function defineExport(command: CliCommand): void {
  const test = { name: 'test', extension: '.test.ts, .test.js', description: 'a regression test' };
  const all = [test, ...formats];
  const table = all.map((each) => `  ${each.name.padEnd(13)}${each.extension.padEnd(20)}${each.description}`);
  const testOptions = [...runOptions(), ...traceOptions().filter((option) => option.name() !== 'import')];
  command
    .explain(
      `Writes a failure as a simTest whose nemesis script injects only the faults that the violation needs, and
      checks that the new test fails. A test never overwrites a file. For a test, RUN may also be a test with
      a stored failure (FILE or FILE#TEST), or a scenario with the flags of \`detcd run\`.

      The other formats convert the trace. JSON lines have every event with named arguments, and convert back
      to the same trace (docs/reference/trace.md).`,
    )
    .argument('[RUN]', runHelp)
    .addOptions([
      sharedOption('out', 'a file; default: NAME.seed-N.test.ts, next to the scenario'),
      new Option('--format <NAME>', 'overrides the extension of --out').choices(all.map(({ name }) => name)),
    ])
    .json('(not for a test)')
    .optionsGroup('For a test:')
    .addOptions(testOptions)
    .addHelpText('after', `\nFormats:\n${table.join('\n')}`)
    .exitCodes('0 written, 1 written, but the test misses a failure that still occurs, 2 usage error')
    .runs((name: string | undefined, flags: ExportFlags) => {
      const format = selectFormat(flags);
      if (format === 'test' && flags.json)
        throw new UsageError('--json does not apply to a test. Remove it.');
      if (format === 'test') return exportTest(name, flags);
      command.rejectFlags(testOptions, `applies only to a test, but the format is ${format.name}`);
      return convert(readRun(name).file, format, flags);
    });
}

/** Returns the format that `--format` or else the extension of `--out` selects. Throws UsageError. */
function selectFormat({ format, out }: ExportFlags): Format | 'test' {
  if (format !== undefined) return formats.find(({ name }) => name === format) ?? 'test';
  if (out === undefined || scenarioExtensions.includes(extname(out))) return 'test';
  const found = formats.find(({ extension }) => out.endsWith(extension));
  if (found !== undefined) return found;
  const extensions = formats.map(({ extension }) => extension).join(', ');
  throw new UsageError(
    `--out ${out}: unknown extension. Use one of ${extensions}, .test.ts, or add --format.`,
  );
}

function convert(file: RunFile, format: Format, { out: to, json }: ExportFlags): number {
  if (to === undefined) throw new UsageError(`--format ${format.name} needs a file: add --out FILE.`);
  writeChunks(to, format.chunks(withoutCredentials(file)));
  const result = {
    file: to,
    bytes: statSync(to).size,
    events: file.trace.length,
    digest: file.info.digest,
  };
  if (json) printJson(result);
  else
    print(`${to}: ${format.description}, ${grouped(result.events)} events, ${grouped(result.bytes)} bytes`);
  return exitCodes.passed;
}

function explanationOf({ info }: RunFile): Explanation {
  if (info.explanation !== undefined) return info.explanation;
  throw new UsageError(
    'the trace has no explanation. Use the trace that `detcd run`, `detcd shrink` or a test wrote for a failure.',
  );
}

function writeChunks(path: string, chunks: Iterable<string | Uint8Array>): void {
  let file = -1;
  try {
    mkdirSync(dirname(path), { recursive: true });
    file = openSync(path, 'w');
    for (const chunk of chunks) writeFileSync(file, chunk);
  } catch (error) {
    if (error instanceof UsageError) throw error;
    throw writeError(`${path}: can't write it`, error);
  } finally {
    if (file >= 0) closeSync(file);
  }
}

/**
 * Returns the trace as gzipped JSON lines. It is one gzip stream, because browsers cannot read concatenated
 * streams.
 */
function gzippedLines(file: RunFile): Uint8Array[] {
  const chunks = Array.from(jsonLines(file), (chunk) => Buffer.from(chunk));
  return [compress(Buffer.concat(chunks))];
}
