/**
 * `detcd check`: checks history files (sim/files/history_file.ts), or with `--determinism` a scenario. Most
 * histories take less time to check than the simulator takes to load, so this module does not import it.
 */
import { existsSync, statSync } from 'node:fs';
import { Option } from 'commander';
import { printError } from '../../core/host/printing.ts';
import { grouped } from '../../sim/base/format_values.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { HistoryFormatError } from '../../sim/checkers/history/file_reading.ts';
import type { Budget } from '../../sim/checkers/linearizability/model.ts';
import { type KeyOrder, keyOrders } from '../../sim/checkers/transactions/register_order.ts';
import { describeInputError, failureReason } from '../../sim/files/errors.ts';
import {
  checkParsedHistory,
  HistoryCheckError,
  type HistoryCheckResult,
  modelNames,
  parseRecorded,
} from '../../sim/files/history_file.ts';
import { streamHistory } from '../../sim/files/history_stream.ts';
import { standardInput } from '../../sim/files/opened_file.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { formatVerdict, plural, type Style, styleFor, wrapped } from '../../sim/report/format.ts';
import { headlineOf } from '../../sim/trace/summary/headline.ts';
import { findMemoryShortage, mebibyte } from '../../sim/world/host_memory.ts';
import {
  type CheckedFile,
  type CheckedHistory,
  describeAssumptions,
  describeLike,
  describeModel,
  describeTotal,
  distinctViolations,
  type InvalidFile,
} from '../check/checked_file.ts';
import type * as Determinism from './check_determinism.ts';
import { findJepsenHistory, readReports } from '../check/folders.ts';
import type * as Page from '../check/page.ts';
import { type CliCommand, print, printJson } from '../shared/command.ts';
import { integer, sharedOption } from '../shared/flag_values.ts';
import type { RunFlags } from '../shared/flags.ts';
import { StepProgress } from '../shared/step_progress.ts';
import { builtInProfiles } from '../../sim/services/profiles.ts';

interface CheckFlags extends RunFlags {
  readonly model?: string;
  readonly keys?: KeyOrder;
  readonly time?: number;
  readonly memory: number;
  readonly explain?: true;
  readonly html?: string;
  readonly determinism?: true;
}

/** The parts of the command that import the simulator. */
type SimulatorParts = typeof Determinism & typeof Page;

/** Returns the definition of `detcd check`, with as much of it as the command line `args` may need. */
export async function loadCheck(args: readonly string[]): Promise<(command: CliCommand) => void> {
  const [, ...words] = args;
  const isPlain =
    words.some((word) => word === standardInput || existsSync(word)) &&
    words.every(
      (word) => !/^-./.test(word) || /^--(?:model|keys|time|memory|explain|json)(?:=|$)/.test(word),
    );
  const parts = isPlain
    ? null
    : { ...(await import('./check_determinism.ts')), ...(await import('../check/page.ts')) };
  return (command) => defineCheck(command, parts);
}

function defineCheck(command: CliCommand, parts: SimulatorParts | null): void {
  command
    .explain(
      "Checks histories recorded from etcd or another store, and prints a verdict for each file. It reads detcd's JSON lines (`detcd run --history`), Jepsen's logs, EDN and test folders, Porcupine's key-value logs, and report folders of etcd's robustness suite (client-N/operations.json, watch.json). FILE may be gzipped, and - is standard input. An unreadable file does not stop the others from being checked. See docs/how-to/check-a-history.md.\n\nWith --determinism, runs the scenario twice in this process and once in a new one, and compares the digests of all events.",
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
    .exitCodes('0 PASSED, 1 FAILED, 2 usage error or invalid file, 3 INCONCLUSIVE')
    .runs((files: string[], flags: CheckFlags) =>
      flags.determinism && parts !== null
        ? parts.checkDeterminism(files, flags)
        : checkFiles(files, flags, parts),
    );
  parts?.addDeterminismMode(command, historyFlags);
}

const historyFlags = ['model', 'keys', 'time', 'memory', 'explain', 'html'];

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

function checkFiles(files: readonly string[], flags: CheckFlags, parts: SimulatorParts | null): number {
  parts?.refuseScenario(files[0] ?? '');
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
    const timeline =
      page === undefined ? null : (parts?.writeTimeline(page, checked.length + 1, each) ?? null);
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
  if (page !== undefined) parts?.writePage(page, checked, refused);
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

function printFile({ file, result }: CheckedHistory, explain: boolean, style: Style): void {
  const { verdict, operations, form, checks } = result;
  const contents = `${plural(operations, 'operation')}, ${form}, ${describeModel(result)}`;
  print(`${formatVerdict(verdict, file, style)}  ${style(contents, 'dim')}`);
  const printIndented = (lines: readonly string[]): void =>
    lines.forEach((line) => print(wrapped(line, '  ')));
  printIndented(describeTotal(result));
  // The verdict does not include the strongest isolation level that holds, so print that too.
  for (const { id, status, detail } of checks)
    if (id === 'history/isolation' && status === 'passed') print(wrapped(detail.message, '  '));
  if (verdict === 'inconclusive') {
    for (const { id, status, detail } of checks)
      if (status === 'unknown') print(wrapped(`${id}: ${detail.message}`, '  '));
  }
  for (const violation of distinctViolations(result).slice(0, explain ? undefined : 1)) {
    const { id, message, details } = violation;
    const headline = headlineOf(violation, builtInProfiles);
    const emphasized = (text: string): string => (explain ? style(text, 'bold') : text);
    if (headline !== undefined) print(emphasized(wrapped(headline.message, '  ')));
    if (explain) print(emphasized(`  ${id}`));
    print(wrapped(message, '  '));
    for (const line of explain ? details : []) print(wrapped(line.message, '    '));
    printIndented(describeLike(violation));
  }
  printIndented(describeAssumptions(result));
}

/**
 * Reads and checks a file, `-` (standard input), or the folder of a Jepsen test or of etcd's robustness
 * suite.
 */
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
  let source: string | undefined;
  try {
    source = isFolder(path) ? findJepsenHistory(path) : path;
    const recorded =
      source === undefined
        ? readReports(path)
        : streamHistory(source, (chunks, scanAhead) => parseRecorded(chunks, onLine, scanAhead));
    showChecking();
    const result = checkParsedHistory(recorded, { ...budgetOf(flags, showChecking), ...requested });
    return { file: path, recorded, result };
  } catch (error) {
    if (error instanceof HistoryCheckError || error instanceof HistoryFormatError)
      return { file: path, error: `${source ?? path}: ${error.message}` };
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
