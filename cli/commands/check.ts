/**
 * `detcd check`: judges files of histories (sim/api/history_file.ts), or runs a scenario twice here and once in a new process and compares
 * the digests.
 */
import { constants } from 'node:buffer';
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8';
import { gzipSync } from 'node:zlib';
import { packageRoot } from '../../core/serve/config/package_root.ts';
import { printError } from '../../core/serve/host/printing.ts';
import { HistoryFormatError } from '../../sim/checkers/history/file_reading.ts';
import type { EtcdOperation, WatchRecord } from '../../sim/services/etcd/checkers/history/etcd_history.ts';
import { isJsonLines } from '../../sim/services/etcd/checkers/history/json_lines.ts';
import {
  joinClients,
  parseRobustnessOperations,
  parseRobustnessWatches,
} from '../../sim/services/etcd/checkers/history/robustness.ts';
import {
  JudgeError,
  type Judgement,
  type JudgeOptions,
  judgeRecorded,
  modelNames,
  parseRecorded,
  type Recorded,
  recordedLines,
} from '../../sim/api/history_file.ts';
import type { Budget } from '../../sim/checkers/linearizability/model.ts';
import { pictureSvg } from '../../sim/checkers/transactions/levels.ts';
import { type KeyOrder, keyOrders } from '../../sim/checkers/transactions/versions.ts';
import { encodeRunFile } from '../../sim/trace/codec.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { Option } from 'commander';
import { type CliCommand, print, printJson } from '../shared/command.ts';
import {
  integer,
  parseDurationMs,
  runArguments,
  runFlagNames,
  type RunFlags,
  runOptions,
} from '../shared/flags.ts';
import { scenarioRequest } from '../shared/which_run.ts';
import { escapedHtml, grouped, plural, type Style, styleFor, wrapped } from '../../sim/api/format.ts';
import { historyTimeline } from '../shared/history_timeline.ts';
import { brokenBy, exitCodes, failureReason } from '../../sim/api/errors.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { readOpened, standardInput } from '../../sim/api/opened_file.ts';
import { execute } from './run.ts';
import { differenceLines, timelinePage } from '../../sim/api/run_files.ts';

interface CheckFlags extends RunFlags {
  readonly model?: string;
  readonly keys?: KeyOrder;
  readonly time?: number;
  readonly memory: number;
  readonly explain?: true;
  readonly html?: string;
  readonly determinism?: true;
}

/** Defines `detcd check`. */
export function defineCheck(command: CliCommand): void {
  command
    .explain(
      `Judges histories that were recorded of an etcd, or of another store: one line for each file, and a
      total. Reads detcd's JSON lines (\`detcd run --history\`; docs/reference/checkers.md), Jepsen's etcd logs and
      EDN maps, Porcupine's key-value logs, and folders of reports of etcd's robustness suite
      (client-N/operations.json, watch.json). JSON lines of a recipe are judged as that recipe. FILE may
      be packed with gzip; - is the standard input. If one can't be judged, the others are all the same.

      With --determinism: runs the scenario twice in this process and once in a new one, and compares the
      digests over all their events.`,
    )
    .argument('<FILE...>', 'histories, or one scenario with --determinism')
    .addOption(
      new Option('--model <NAME>', 'the model to check (default: what suits the file)').choices(modelNames),
    )
    .addOption(
      new Option(
        '--keys <ORDER>',
        "for transactions on registers, the order to assume per key: Elle's :linearizable-keys?, :sequential-keys?, :wfr-keys? (writes follow reads), or none",
      ).choices(keyOrders),
    )
    .option(
      '--time <T>',
      'wall time for each file, after which it is undecided (default: 10s)',
      parseDurationMs,
    )
    .option('--memory <MB>', 'approximate memory limit of a search', integer(1, 1_000_000), 1000)
    .option('--explain', 'show why no order explains each violation')
    .option('--html <OUT>', 'write the verdicts as a page, with a timeline for each history')
    .json()
    .optionsGroup('Determinism:')
    .addOption(new Option('--determinism', 'check a scenario instead of histories').conflicts(historyFlags))
    .addOptions(runOptions())
    .exitCodes(
      '0 all linearizable (all the same), 1 not, 3 undecided, 2 a mistake on the command line or in a file',
    )
    .runs((files: string[], flags: CheckFlags) =>
      (flags.determinism ? checkDeterminism : checkFiles)(files, flags),
    );
}

const historyFlags = ['model', 'keys', 'time', 'memory', 'explain', 'html'];

// --- histories

const timeDefaultMs = 10_000;
/** What a search keeps of a configuration: that it has been there, and what led there. */
const bytesPerEntry = 100;

/** What judging a file may cost: a clock that begins now, and memory. */
function budgetOf(flags: CheckFlags): Budget {
  const endMs = performance.now() + (flags.time ?? timeDefaultMs);
  return {
    stepsMax: Number.MAX_SAFE_INTEGER,
    entriesMax: Math.floor((flags.memory * 1e6) / bytesPerEntry),
    isOver: () => performance.now() > endMs,
  };
}

function checkFiles(files: readonly string[], flags: CheckFlags): number {
  const misplaced = runFlagNames.find((flag) => flag in flags);
  if (misplaced !== undefined)
    throw new UsageError(`detcd check: --${misplaced} only goes with --determinism.`);
  const [first] = files;
  if (first !== undefined && !existsSync(first) && findScenario(first) !== undefined) {
    throw new UsageError(`detcd check: ${first} is a scenario: say what to check: --determinism.`);
  }
  const { model, keys } = flags;
  const asked = { ...(model === undefined ? {} : { model }), ...(keys === undefined ? {} : { keys }) };
  const style = styleFor(process.stdout);
  const json = flags.json === true;
  const page = flags.html;
  const checked: CheckedFile[] = [];
  const refused: RefusedFile[] = [];
  const results = files.map((file) => {
    const each = checkFile(file, { ...budgetOf(flags), ...asked });
    if ('error' in each) {
      printError(`${each.error}\n`);
      refused.push(each);
      return each;
    }
    const { file: path, judgement: verdict } = each;
    const timeline = page === undefined ? null : writeTimeline(page, checked.length + 1, each);
    checked.push({ file: path, judgement: verdict, timeline });
    if (!json) printFile(each, flags.explain === true, style);
    // The order of a million operations is nobody's to read.
    const { order: _, ...judgement } = each.judgement;
    return { file, ...judgement };
  });
  const count = (verdict: Judgement['verdict']): number =>
    checked.filter(({ judgement }) => judgement.verdict === verdict).length;
  const total = {
    linearizable: count('linearizable'),
    violation: count('violation'),
    unknown: count('unknown'),
    refused: refused.length,
  };
  if (page !== undefined) writePage(page, checked, refused);
  if (json) printJson({ files: results, total });
  else if (files.length > 1) {
    const without = refused.length === 0 ? '' : `, ${refused.length} could not be judged`;
    print(
      `${plural(files.length, 'file')}: ${total.linearizable} linearizable, ${total.violation} not, ${total.unknown} undecided${without}`,
    );
  }
  if (refused.length > 0) return exitCodes.usage;
  if (total.violation > 0) return exitCodes.violation;
  return total.unknown > 0 ? exitCodes.undecided : exitCodes.passed;
}

const marks = {
  linearizable: ['LINEARIZABLE', 'green'],
  violation: ['VIOLATION   ', 'red'],
  unknown: ['UNKNOWN     ', 'yellow'],
} as const;

function printFile({ file, judgement }: JudgedFile, explain: boolean, style: Style): void {
  const { verdict, operations, form, checks, violations } = judgement;
  const [mark, colour] = marks[verdict];
  print(`${style(mark, colour)}  ${file}  ${style(`${plural(operations, 'operation')}, ${form}`, 'dim')}`);
  // How far transactions get, and how sure that is, is more than the verdict says.
  for (const { id, status, detail } of checks)
    if (id === 'history/isolation' && status === 'passed') print(wrapped(detail.message, '  '));
  if (verdict === 'unknown') {
    for (const { id, status, detail } of checks)
      if (status === 'unknown') print(wrapped(`${id}: ${detail.message}`, '  '));
  }
  if (!explain) {
    const [only] = violations;
    if (only !== undefined) print(wrapped(only.message, '  '));
    return;
  }
  for (const { id, message, details } of violations) {
    print(style(`  ${id}`, 'bold'));
    print(wrapped(message, '  '));
    for (const line of details) print(wrapped(line.message, '    '));
  }
}

interface CheckedFile {
  readonly file: string;
  readonly judgement: Judgement;
  /** The page that shows it, beside the one with all verdicts; null if there is none. */
  readonly timeline: string | null;
}

interface JudgedFile extends Omit<CheckedFile, 'timeline'> {
  readonly recorded: Recorded;
}

interface RefusedFile {
  readonly file: string;
  /** Why it can't be judged: a sentence that names the file. */
  readonly error: string;
}

/** Reads and judges one file, `-` (the standard input), or one folder of reports of etcd's robustness suite. */
function checkFile(path: string, options: JudgeOptions): JudgedFile | RefusedFile {
  try {
    const recorded = isFolder(path) ? readReports(path) : readOpened(path, recordedIn);
    return { file: path, recorded, judgement: judgeRecorded(recorded, options) };
  } catch (error) {
    if (error instanceof JudgeError || error instanceof HistoryFormatError)
      return { file: path, error: `${path}: ${error.message}` };
    if (error instanceof UsageError) return { file: path, error: error.message };
    const said = brokenBy(error as Error);
    if (said === null) throw error;
    return { file: path, error: said };
  }
}

/** Few enough to stay in the processor's cache. */
const pieceBytes = 1 << 16;

/** Our own lines are decoded piece by piece, which halves the memory. What is too long for one text is refused like any other file. */
function recordedIn(bytes: Buffer): Recorded {
  // A mark of the byte order passes for white space, but is no JSON.
  const isOurs = bytes[0] !== 0xef && isJsonLines(bytes.toString('utf8', 0, pieceBytes));
  if (!isOurs || bytes.length > constants.MAX_STRING_LENGTH)
    return parseRecorded(bytes.toString('utf8'), requireRoom);
  return recordedLines(function* () {
    for (let start = 0, end = 0; start < bytes.length; start = end) {
      end = bytes.indexOf('\n', start + pieceBytes) + 1 || bytes.length;
      yield bytes.toString('utf8', start, end);
    }
  });
}

/** So much of the heap's limit is for objects that die young, at most. Node tells only the sum. */
const youngBytesMax = (Number.parseInt(process.versions.node, 10) >= 23 ? 192 : 48) * 2 ** 20;

/** Node ends without a word of ours when its heap is full. Judging takes about half as much again as the history. */
function requireRoom(line: number): void {
  const { heap_size_limit: allBytes } = getHeapStatistics();
  const limitBytes = Math.max(allBytes - youngBytesMax, allBytes / 4);
  const usedBytes = getHeapSpaceStatistics()
    .filter(({ space_name }) => !space_name.startsWith('new_'))
    .reduce((sum, { space_used_size }) => sum + space_used_size, 0);
  if (usedBytes < limitBytes * 0.6) return;
  const expected = `a history that fits into a heap of ${Math.round(limitBytes / 2 ** 20)} MiB`;
  throw new HistoryFormatError(
    line,
    expected,
    'a longer one: NODE_OPTIONS=--max-old-space-size=MIB gives more',
  );
}

function isFolder(path: string): boolean {
  if (path === standardInput) return false;
  try {
    return statSync(path).isDirectory();
  } catch (error) {
    throw new UsageError(`${path}: can't read it: ${failureReason(error)}`);
  }
}

/** A report's folder holds a folder `client-N` per client; the one of a single client will do, too. */
function readReports(path: string): Recorded {
  const clients = readdirSync(path)
    .filter((name) => /^client-\d+$/.test(name))
    .sort((a, b) => Number(a.slice('client-'.length)) - Number(b.slice('client-'.length)));
  const folders =
    clients.length > 0
      ? clients.map((name) => [name, join(path, name)] as const)
      : [['client', path] as const];
  const operations: EtcdOperation[][] = [];
  const watches: WatchRecord[][] = [];
  for (const [name, folder] of folders) {
    const [operationsFile, watchFile] = [join(folder, 'operations.json'), join(folder, 'watch.json')];
    if (existsSync(operationsFile)) {
      operations.push(
        readOpened(operationsFile, (bytes) => parseRobustnessOperations(bytes.toString('utf8'))),
      );
    }
    if (existsSync(watchFile)) {
      watches.push(readOpened(watchFile, (bytes) => parseRobustnessWatches(bytes.toString('utf8'), name)));
    }
  }
  if (operations.length === 0 && watches.length === 0) {
    throw new UsageError(
      `${path}: expected a report of etcd's robustness suite (client-N/operations.json), found none. Other histories are named file by file.`,
    );
  }
  const numbered = watches.flat().map((watch, at) => ({ ...watch, id: at + 1 }));
  return {
    form: "etcd's robustness report",
    history: { operations: joinClients(operations), watches: numbered },
  };
}

// --- the page

function writePage(path: string, checked: readonly CheckedFile[], refused: readonly RefusedFile[]): void {
  try {
    writeFileSync(path, checkPage(checked, refused));
  } catch (error) {
    throw new UsageError(`--html ${path}: can't write there: ${failureReason(error)}`);
  }
}

/** `verdicts.html` has `verdicts.1.html` beside it, and so on. */
function writeTimeline(
  page: string,
  number: number,
  { file, recorded, judgement }: JudgedFile,
): string | null {
  const run = historyTimeline(basename(file), recorded, judgement);
  const html = run === null ? null : timelinePage(gzipSync(encodeRunFile(run)));
  if (html === null) return null;
  const path = page.replace(/(?:\.html)?$/, `.${number}.html`);
  writeFileSync(path, html);
  return basename(path);
}

/** The judgements as one page that needs nothing else: a table, and under it each violation in words. */
function checkPage(checked: readonly CheckedFile[], refused: readonly RefusedFile[]): string {
  const rows = checked.map(
    ({ file, judgement: { verdict, form, model, operations } }) =>
      `<tr class="${verdict}"><td>${escapedHtml(file)}</td><td>${verdict}</td><td>${operations}</td><td>${escapedHtml(form)}</td><td>${model}</td></tr>`,
  );
  const unjudged = refused.map(
    ({ file, error }) =>
      `<tr class="unknown"><td>${escapedHtml(file)}</td><td>not judged</td><td colspan="3">${escapedHtml(error)}</td></tr>`,
  );
  const details = checked.map(({ file, judgement, timeline }) => {
    const checks = judgement.checks.map(
      ({ id, guarantee, status, detail }) =>
        `<tr class="${status}"><td>${escapedHtml(id)}</td><td>${status}</td><td>${escapedHtml(guarantee)} <small>${escapedHtml(detail.message)}</small></td></tr>`,
    );
    const violations = judgement.violations.map(
      ({ id, message, details: lines, picture }) =>
        `<h3>${escapedHtml(id)}</h3><p>${escapedHtml(message)}</p>${picture === undefined ? '' : pictureSvg(picture)}<pre>${escapedHtml(lines.map((line) => line.message).join('\n'))}</pre>`,
    );
    const link = timeline === null ? '' : `<p><a href="${encodeURI(timeline)}">Timeline</a></p>`;
    return `<section><h2>${escapedHtml(file)}</h2>${link}<table>${checks.join('\n')}</table>${violations.join('\n')}</section>`;
  });
  return `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><title>detcd check</title>
<style>
body { font: 15px/1.5 system-ui, sans-serif; max-width: 70rem; margin: 2rem auto; padding: 0 1rem; color: #222; }
table { border-collapse: collapse; width: 100%; }
td, th { text-align: left; padding: 0.25rem 0.75rem; border-bottom: 1px solid #ddd; vertical-align: top; }
.linearizable td:nth-child(2), .passed td:nth-child(2) { color: #1a7f37; }
.violation td:nth-child(2), .violated td:nth-child(2) { color: #c62828; font-weight: 600; }
.unknown td:nth-child(2) { color: #9a6700; }
pre { background: #f6f8fa; padding: 0.75rem; overflow-x: auto; }
</style></head><body>
<h1>detcd check</h1>
<table><tr><th>file</th><th>verdict</th><th>operations</th><th>form</th><th>model</th></tr>
${[...rows, ...unjudged].join('\n')}
</table>
${details.join('\n')}
</body></html>
`;
}

// --- determinism

function checkDeterminism([name = '', ...more]: readonly string[], flags: CheckFlags): number {
  if (more.length > 0)
    throw new UsageError(`detcd check: expected only a scenario, got also "${more.join(' ')}".`);
  const request = scenarioRequest(name, flags);
  const { scenario } = request;
  const json = flags.json === true;
  const one = execute(request, !json).file;
  const two = execute(request, !json).file;
  const [first, second] = [one.info, two.info];
  const third = digestInNewProcess([name, ...runArguments(flags)]);
  const digests = { first: first.digest, second: second.digest, newProcess: third };
  const same = first.digest === second.digest && first.digest === third;
  if (json) {
    const { traceEvents } = first.summary;
    printJson({ scenario: scenario.name, seed: request.seed, same, digests, traceEvents });
  } else {
    const style = styleFor(process.stdout);
    const verdict = same ? style('SAME', 'green') : style('DIFFERENT', 'red');
    print(`${verdict}  ${scenario.name} seed ${request.seed}, ${grouped(first.summary.traceEvents)} events`);
    print(`  first run    ${digests.first}`);
    print(`  second run   ${digests.second}`);
    print(`  new process  ${digests.newProcess}`);
    if (first.digest !== second.digest) for (const line of differenceLines(one, two)) print(`  ${line}`);
  }
  return same ? exitCodes.passed : exitCodes.violation;
}

const program = fileURLToPath(new URL('bin/detcd.mjs', packageRoot));

function digestInNewProcess(args: readonly string[]): string {
  const child = spawnSync(process.execPath, [program, 'run', ...args, '--no-out', '--json'], {
    encoding: 'utf8',
    maxBuffer: 1024 * 1024 * 1024,
  });
  try {
    return String((JSON.parse(child.stdout) as { digest: unknown }).digest);
  } catch {
    throw new Error(`the run in a new process failed: ${child.stderr}`);
  }
}
