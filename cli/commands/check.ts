/**
 * `detcd check`: checks history files (sim/files/history_file.ts). With `--determinism` it runs a scenario
 * twice in this process and once in a new one, and compares the digests.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../../core/host/package_root.ts';
import { printError } from '../../core/host/printing.ts';
import { HistoryFormatError } from '../../sim/checkers/history/file_reading.ts';
import type { EtcdOperation, WatchRecord } from '../../sim/services/etcd/checkers/history/etcd_history.ts';
import {
  joinClients,
  parseRobustnessOperations,
  parseRobustnessWatches,
} from '../../sim/services/etcd/checkers/history/robustness.ts';
import {
  HistoryCheckError,
  type HistoryCheckResult,
  checkParsedHistory,
  modelNames,
  parseRecorded,
  type ParsedHistory,
} from '../../sim/files/history_file.ts';
import type { Budget } from '../../sim/checkers/linearizability/model.ts';
import { sequentialGuarantee } from '../../sim/checkers/linearizability/sequential.ts';
import { pictureSvg } from '../../sim/checkers/transactions/levels.ts';
import { type KeyOrder, keyOrders } from '../../sim/checkers/transactions/versions.ts';
import { encodeRunFile } from '../../sim/trace/codec.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { Option } from 'commander';
import { type CliCommand, print, printJson } from '../shared/command.ts';
import {
  integer,
  runArguments,
  type RunFlags,
  runOptions,
  sharedOption,
  writeOutput,
} from '../shared/flags.ts';
import { scenarioRequest } from '../shared/run_selection.ts';
import { grouped } from '../../sim/base/format_values.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { redactedDifference } from '../../sim/report/redaction.ts';
import { headlineOf } from '../../sim/trace/summary/headline.ts';
import { escapeHtml, plural, type Style, styleFor, wrapped } from '../../sim/report/format.ts';
import { historyTimeline } from '../shared/history_timeline.ts';
import { describeInputError, failureReason } from '../../sim/files/errors.ts';
import { formatVerdict } from '../../sim/report/verdict.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { readOpened, standardInput } from '../../sim/files/opened_file.ts';
import { streamHistory } from '../../sim/files/history_stream.ts';
import { HistoryDecoder } from '../../sim/files/history_text.ts';
import { StepProgress } from '../shared/step_progress.ts';
import { execute } from './run.ts';
import { reportPage } from '../../sim/files/run_files.ts';
import { findMemoryShortage, mebibyte } from '../../sim/world/host_memory.ts';
import { ranOutOfMemory } from '../../sim/trace/run_info.ts';
import { compress } from '../../sim/files/compress.ts';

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
      "Checks histories recorded from etcd or another store, and prints a verdict for each file. It reads detcd's JSON lines (`detcd run --history`), Jepsen's logs and EDN, Porcupine's key-value logs, and report folders of etcd's robustness suite (client-N/operations.json, watch.json). FILE may be gzipped, and - is standard input. An unreadable file does not stop the others from being checked. See docs/how-to/check-a-history.md.\n\nWith --determinism, runs the scenario twice in this process and once in a new one, and compares the digests of all events.",
    )
    .argument('<FILE...>', 'histories, or one scenario with --determinism')
    .addOption(
      new Option('--model <NAME>', 'the model to check against (default: guessed from the file)').choices(
        modelNames,
      ),
    )
    .addOption(
      new Option(
        '--keys <ORDER>',
        "for transactions on registers, the order to assume per key: Elle's :linearizable-keys?, :sequential-keys?, :wfr-keys? (writes follow reads), or none",
      ).choices(keyOrders),
    )
    .addOption(sharedOption('time', "for each file's search, which is then inconclusive; default: 10s"))
    .option('--memory <MB>', 'approximate memory limit of a search', integer(1, 1_000_000), 1000)
    .addOption(new Option('--explain', 'show why no order explains each violation').conflicts('json'))
    .addOption(sharedOption('html', 'with a timeline for each history'))
    .json()
    .addMode(
      new Option('--determinism', 'check a scenario instead of histories').conflicts(historyFlags),
      runOptions(),
    )
    .exitCodes('0 PASSED, 1 FAILED, 2 usage error or invalid file, 3 INCONCLUSIVE')
    .runs((files: string[], flags: CheckFlags) =>
      (flags.determinism ? checkDeterminism : checkFiles)(files, flags),
    );
}

const historyFlags = ['model', 'keys', 'time', 'memory', 'explain', 'html'];

// --- histories

const timeDefaultMs = 10_000;
/** Approximate memory for each state that a search has visited, including the link to its predecessor. */
const bytesPerEntry = 100;

/**
 * Returns the time and memory budget for one file. The time starts when a search first polls it, so reading
 * and converting the history use none.
 */
function budgetOf(flags: CheckFlags, onPoll: () => void): Budget {
  let endMs: number | undefined;
  return {
    stepsMax: Number.MAX_SAFE_INTEGER,
    entriesMax: Math.floor((flags.memory * 1e6) / bytesPerEntry),
    isOver: () => {
      onPoll();
      const nowMs = performance.now();
      endMs ??= nowMs + (flags.time ?? timeDefaultMs);
      return nowMs > endMs;
    },
  };
}

function checkFiles(files: readonly string[], flags: CheckFlags): number {
  const [first] = files;
  if (first !== undefined && !existsSync(first) && findScenario(first) !== undefined) {
    throw new UsageError(
      `detcd check: ${first} is a scenario, not a history. Add --determinism, or use \`detcd run\`.`,
    );
  }
  const style = styleFor(process.stdout);
  const json = flags.json === true;
  const page = flags.html;
  const checked: CheckedFile[] = [];
  const refused: InvalidFile[] = [];
  const results = files.map((file) => {
    const each = checkFile(file, flags);
    if ('error' in each) {
      printError(`${each.error}\n`);
      refused.push(each);
      return each;
    }
    const { file: path, result } = each;
    const timeline = page === undefined ? null : writeTimeline(page, checked.length + 1, each);
    checked.push({ file: path, result, timeline });
    if (!json) printFile(each, flags.explain === true, style);
    // The linearization is left out of the JSON: it can list a million operations.
    const { order: _, ...summary } = result;
    return { file, ...summary };
  });
  const count = (verdict: HistoryCheckResult['verdict']): number =>
    checked.filter(({ result }) => result.verdict === verdict).length;
  const total = {
    passed: count('passed'),
    failed: count('failed'),
    inconclusive: count('inconclusive'),
    refused: refused.length,
  };
  if (page !== undefined) writeOutput('--html', page, checkPage(checked, refused));
  // A file that could not be read was not checked, so the overall verdict cannot be a pass.
  const verdict =
    total.failed > 0 ? 'failed' : total.inconclusive + total.refused > 0 ? 'inconclusive' : 'passed';
  if (json) printJson({ files: results, total });
  else if (files.length > 1 || (flags.explain === true && verdict === 'failed')) {
    const unreadable = refused.length === 0 ? '' : `, ${refused.length} could not be checked`;
    const counts = `${total.passed} passed, ${total.failed} failed, ${total.inconclusive} inconclusive`;
    print(`\n${formatVerdict(verdict, `${plural(files.length, 'file')}: ${counts}${unreadable}`, style)}`);
  }
  return refused.length > 0 ? exitCodes.usage : exitCodes[verdict];
}

/** Names the model for the verdict line, such as `store model: linearizable` or `set model (guessed)`. */
function describeModel({ model, otherModels, isLinearizable, checks }: HistoryCheckResult): string {
  const name = `${model} model${otherModels.length > 0 ? ' (guessed)' : ''}`;
  if (checks.some(({ id, status }) => id === sequentialGuarantee.id && status === 'passed'))
    return `${name}: only sequential consistency was checked, because no :time relates the processes`;
  return isLinearizable ? `${name}: linearizable` : name;
}

function printFile({ file, result }: CheckedHistory, explain: boolean, style: Style): void {
  const { verdict, operations, form, checks, violations } = result;
  const contents = `${plural(operations, 'operation')}, ${form}, ${describeModel(result)}`;
  print(`${formatVerdict(verdict, file, style)}  ${style(contents, 'dim')}`);
  if (result.otherModels.length > 0)
    print(
      wrapped(`To check another model, pass --model with one of: ${result.otherModels.join(', ')}.`, '  '),
    );
  // The verdict does not include the strongest isolation level that holds, so print that too.
  for (const { id, status, detail } of checks)
    if (id === 'history/isolation' && status === 'passed') print(wrapped(detail.message, '  '));
  if (verdict === 'inconclusive') {
    for (const { id, status, detail } of checks)
      if (status === 'unknown') print(wrapped(`${id}: ${detail.message}`, '  '));
  }
  if (!explain) {
    const [only] = violations;
    for (const line of only === undefined ? [] : [headlineOf(only) ?? [], only].flat())
      print(wrapped(line.message, '  '));
    return;
  }
  for (const violation of violations) {
    const { id, message, details } = violation;
    const headline = headlineOf(violation);
    if (headline !== undefined) print(style(wrapped(headline.message, '  '), 'bold'));
    print(style(`  ${id}`, 'bold'));
    print(wrapped(message, '  '));
    for (const line of details) print(wrapped(line.message, '    '));
  }
}

interface CheckedFile {
  readonly file: string;
  readonly result: HistoryCheckResult;
  /**
   * The file name of this history's timeline, which is next to the HTML summary. Null if none was written.
   */
  readonly timeline: string | null;
}

interface CheckedHistory extends Omit<CheckedFile, 'timeline'> {
  readonly recorded: ParsedHistory;
}

interface InvalidFile {
  readonly file: string;
  /** The reason why the file cannot be checked. The message names the file. */
  readonly error: string;
}

/** Reads and checks a file, `-` (standard input), or a report folder of etcd's robustness suite. */
function checkFile(path: string, flags: CheckFlags): CheckedHistory | InvalidFile {
  const { model, keys } = flags;
  const requested = { ...(model === undefined ? {} : { model }), ...(keys === undefined ? {} : { keys }) };
  const progress = new StepProgress('check');
  const onLine = (line: number): void => {
    requireMemory(line);
    progress.show(`${path}: reading line ${grouped(line)}`);
  };
  const showChecking = (): void =>
    progress.show(`${path}: checking, ${Math.floor(progress.elapsedMs / 1000)} s`);
  try {
    const recorded = isFolder(path)
      ? readReports(path)
      : streamHistory(path, (chunks) => parseRecorded(chunks, onLine));
    showChecking();
    const result = checkParsedHistory(recorded, { ...budgetOf(flags, showChecking), ...requested });
    return { file: path, recorded, result };
  } catch (error) {
    if (error instanceof HistoryCheckError || error instanceof HistoryFormatError)
      return { file: path, error: `${path}: ${error.message}` };
    if (error instanceof UsageError) return { file: path, error: error.message };
    const message = describeInputError(error as Error);
    if (message === null) throw error;
    return { file: path, error: message };
  } finally {
    progress.clear();
  }
}

/** Throws HistoryFormatError before the memory is full, because Node would abort without a useful message. */
function requireMemory(line: number): void {
  const shortage = findMemoryShortage();
  if (shortage === undefined) return;
  const size = `${Math.round(shortage.limitBytes / mebibyte)} MiB`;
  const [space, fix] =
    shortage.kind === 'heap'
      ? [`a heap of ${size}`, 'raise the limit with NODE_OPTIONS=--max-old-space-size=MIB']
      : [`this computer's ${size}`, 'check it where there is more memory'];
  throw new HistoryFormatError(line, `a history that fits into ${space}`, `a larger one: ${fix}`);
}

function isFolder(path: string): boolean {
  if (path === standardInput) return false;
  try {
    return statSync(path).isDirectory();
  } catch (error) {
    throw new UsageError(`${path}: can't read it: ${failureReason(error)}`);
  }
}

/** Reads a robustness report, which has one `client-N` folder per client, or a single client's folder. */
function readReports(path: string): ParsedHistory {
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
        readOpened(operationsFile, (bytes) => parseRobustnessOperations(new HistoryDecoder().decode(bytes))),
      );
    }
    if (existsSync(watchFile)) {
      watches.push(
        readOpened(watchFile, (bytes) => parseRobustnessWatches(new HistoryDecoder().decode(bytes), name)),
      );
    }
  }
  if (operations.length === 0 && watches.length === 0) {
    throw new UsageError(
      `${path}: expected a report of etcd's robustness suite (client-N/operations.json), found none. For other histories, name each file.`,
    );
  }
  const numbered = watches.flat().map((watch, at) => ({ ...watch, id: at + 1 }));
  return {
    form: "etcd's robustness report",
    history: { operations: joinClients(operations), watches: numbered },
  };
}

// --- HTML output

/**
 * Writes a history's timeline next to the HTML summary (`verdicts.html` gets `verdicts.1.html`), and returns
 * the timeline's file name. Returns null if the history has no operations to draw, or if the viewer has not
 * been built.
 */
function writeTimeline(
  page: string,
  number: number,
  { file, recorded, result }: CheckedHistory,
): string | null {
  const run = historyTimeline(basename(file), recorded, result);
  const html = run === null ? null : reportPage(compress(encodeRunFile(run)));
  if (html === null) return null;
  const path = page.replace(/(?:\.html)?$/, `.${number}.html`);
  writeOutput('--html', path, html);
  return basename(path);
}

/** Returns a self-contained HTML page: a table of verdicts, followed by each file's checks and violations. */
function checkPage(checked: readonly CheckedFile[], refused: readonly InvalidFile[]): string {
  const rows = checked.map(
    ({ file, result }) =>
      `<tr class="${result.verdict}"><td>${escapeHtml(file)}</td><td>${result.verdict}</td><td>${result.operations}</td><td>${escapeHtml(result.form)}</td><td>${describeModel(result)}</td></tr>`,
  );
  const unchecked = refused.map(
    ({ file, error }) =>
      `<tr class="unknown"><td>${escapeHtml(file)}</td><td>not checked</td><td colspan="3">${escapeHtml(error)}</td></tr>`,
  );
  const details = checked.map(({ file, result, timeline }) => {
    const checks = result.checks.map(
      ({ id, guarantee, status, detail }) =>
        `<tr class="${status}"><td>${escapeHtml(id)}</td><td>${status}</td><td>${escapeHtml(guarantee)} <small>${escapeHtml(detail.message)}</small></td></tr>`,
    );
    const violations = result.violations.map(
      ({ id, message, details: lines, picture }) =>
        `<h3>${escapeHtml(id)}</h3><p>${escapeHtml(message)}</p>${picture === undefined ? '' : pictureSvg(picture)}<pre>${escapeHtml(lines.map((line) => line.message).join('\n'))}</pre>`,
    );
    const link = timeline === null ? '' : `<p><a href="${encodeURI(timeline)}">Timeline</a></p>`;
    return `<section><h2>${escapeHtml(file)}</h2>${link}<table>${checks.join('\n')}</table>${violations.join('\n')}</section>`;
  });
  return `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><title>detcd check</title>
<style>
body { font: 15px/1.5 system-ui, sans-serif; max-width: 70rem; margin: 2rem auto; padding: 0 1rem; color: #222; }
table { border-collapse: collapse; width: 100%; }
td, th { text-align: left; padding: 0.25rem 0.75rem; border-bottom: 1px solid #ddd; vertical-align: top; }
.passed td:nth-child(2) { color: #1a7f37; }
.failed td:nth-child(2), .violated td:nth-child(2) { color: #c62828; font-weight: 600; }
.inconclusive td:nth-child(2), .unknown td:nth-child(2) { color: #9a6700; }
pre { background: #f6f8fa; padding: 0.75rem; overflow-x: auto; }
</style></head><body>
<h1>detcd check</h1>
<table><tr><th>file</th><th>verdict</th><th>operations</th><th>format</th><th>model</th></tr>
${[...rows, ...unchecked].join('\n')}
</table>
${details.join('\n')}
</body></html>
`;
}

// --- determinism

function checkDeterminism([name = '', ...more]: readonly string[], flags: CheckFlags): number {
  if (more.length > 0)
    throw new UsageError(`detcd check: --determinism takes one scenario. Remove "${more.join(' ')}".`);
  const request = scenarioRequest(name, flags);
  const { scenario } = request;
  const json = flags.json === true;
  const one = execute(request, !json).file;
  const two = ranOutOfMemory(one.info) ? one : execute(request, !json).file;
  const [first, second] = [one.info, two.info];
  if (ranOutOfMemory(second)) {
    if (json) printJson({ scenario: scenario.name, seed: request.seed, verdict: second.verdict });
    else
      print(
        formatVerdict(
          'inconclusive',
          'a run stopped for lack of memory: try a shorter --duration',
          styleFor(process.stdout),
        ),
      );
    return exitCodes.inconclusive;
  }
  const third = digestInNewProcess([name, ...runArguments(flags)]);
  const digests = { first: first.digest, second: second.digest, newProcess: third };
  const same = first.digest === second.digest && first.digest === third;
  if (json) {
    const { traceEvents } = first.summary;
    printJson({ scenario: scenario.name, seed: request.seed, same, digests, traceEvents });
  } else {
    const style = styleFor(process.stdout);
    print(`${scenario.name}  seed ${request.seed}  ${grouped(first.summary.traceEvents)} events`);
    print(`  first run    ${digests.first}`);
    print(`  second run   ${digests.second}`);
    print(`  new process  ${digests.newProcess}`);
    if (first.digest !== second.digest)
      for (const line of redactedDifference(request.scenario, one, two)) print(`  ${line}`);
    print(
      same
        ? formatVerdict('passed', 'all three runs are identical', style)
        : formatVerdict('failed', 'nondeterminism detected: the runs differ', style),
    );
  }
  return same ? exitCodes.passed : exitCodes.failed;
}

const program = fileURLToPath(new URL('cli/detcd.mjs', packageRoot));

function digestInNewProcess(args: readonly string[]): string {
  const child = spawnSync(process.execPath, [program, 'run', ...args, '--no-out', '--json'], {
    encoding: 'utf8',
    maxBuffer: 1024 * 1024 * 1024,
  });
  // The scenario file, or a package such as dotenv, may print around the JSON.
  const digest = /^ {2}"digest": "(\w+)"/m.exec(child.stdout)?.[1];
  if (digest === undefined) throw new Error(`the run in a new process failed: ${child.stderr}`);
  return digest;
}
