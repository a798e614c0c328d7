/** `detcd shrink`: its flags and its report. The search itself is in sim/search/shrink.ts. */
import { availableParallelism } from 'node:os';
import { printError } from '../../core/serve/host/printing.ts';
import { isAnnotation } from '../../sim/faults/schedule.ts';
import { activeClients, type ShrinkCase } from '../../sim/search/candidates.ts';
import { shrink, ShrinkError, type Shrunk } from '../../sim/search/shrink.ts';
import { leftInWords, loadCalls } from '../../sim/search/shrunk_words.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import { type CliCommand, print, printJson } from '../shared/command.ts';
import {
  integer,
  type OutputFlags,
  outputOptions,
  parseDurationMs,
  type RunFlags,
  runOptions,
  saveRun,
  type TraceFlags,
  traceOptions,
} from '../shared/flags.ts';
import { namesGiven, runMeant } from '../shared/which_run.ts';
import { Budget, grouped, plural, styleFor, violationText, wrapped } from '../../sim/api/format.ts';
import { exitCodes } from '../../sim/api/errors.ts';
import { type Named, replayingLine } from '../../sim/api/command_lines.ts';
import type { WrittenFiles } from '../../sim/api/run_files.ts';
import { type LoadedScenario, loadScenario } from '../../sim/api/scenario_file.ts';
import { ShrinkThreads } from '../../sim/api/shrink_pool.ts';

const defaultBudgetMs = 60_000;
const jobsMax = 1024;

/** Threads need about as long to start and to warm up. */
const longRunMs = 1000;

interface ShrinkFlags extends RunFlags, TraceFlags, OutputFlags {
  readonly time?: number;
  readonly jobs?: number;
  readonly check?: string;
}

/** Defines `detcd shrink`. */
export function defineShrink(command: CliCommand): void {
  command
    .explain(
      `Takes a run that violates a guarantee, from a trace or by its scenario and seed, and leaves out
      faults, client operations, clients, members and time, and makes parameters plainer, as long as the
      same violation stays: of the same property, at the same source location. Writes the smallest run as
      a trace that replays, and says what is left of it.`,
    )
    .argument('<RUN>', 'a trace file, or a scenario with the flags of `detcd run`')
    .option(
      '--time <T>',
      'stop after this long and write the best result so far (default: 60s)',
      parseDurationMs,
    )
    .option(
      '--jobs <J>',
      'worker threads; they do not change the result (default: 1, or all cores if a run takes over 1 s)',
      integer(1, jobsMax),
    )
    .option('--check <ID>', 'keep the violation of this property (default: the first one reported)')
    .addOptions([...outputOptions('shrunk-SCENARIO-SEED'), ...runOptions(), ...traceOptions()])
    .json()
    .exitCodes(
      `0 the violation stays in what was written, 1 there is no violation to keep, 2 a mistake on the
      command line`,
    )
    .runs(shrinkRun);
}

function shrinkRun(run: string, flags: ShrinkFlags): number {
  const request = runMeant('shrink', run, flags);
  const named = namesGiven(run, flags);
  const { jobs, check } = flags;
  const json = flags.json === true;
  const budget = new Budget(flags.time ?? defaultBudgetMs, 'shrink', !json);
  const started = (many: number): ShrinkThreads | undefined =>
    many === 1 ? undefined : new ShrinkThreads(many, request, ownFile(named));
  let threads = jobs === undefined ? undefined : started(jobs);
  let isChosen = jobs !== undefined;
  try {
    const shrunk = shrink(request, {
      // Asked for when the run itself has been done, so it is known how long one takes.
      get atOnce() {
        if (!isChosen && budget.elapsedMs > longRunMs) threads = started(availableParallelism());
        isChosen = true;
        return threads;
      },
      ...(check === undefined ? {} : { check }),
      goOn: () => budget.goesOn,
      onRun: ({ tried, pass, current }) =>
        budget.show(`${sizeText(current)}, ${pass}, ${plural(tried, 'run')}`),
    });
    budget.clear();
    return finish(shrunk, flags, named, budget.elapsedMs);
  } catch (error) {
    budget.clear();
    if (!(error instanceof ShrinkError)) throw error;
    printError(`detcd shrink: ${error.message}.\n`);
    return exitCodes.violation;
  } finally {
    void threads?.close();
  }
}

const linesShown = 40;
const byItself = 'No fault and no client is needed: the members come to it by themselves.';

/** The file that the scenario is from, if it is none of the catalogue. */
function ownFile({ scenario: path }: Named): (LoadedScenario & { readonly path: string }) | null {
  return path === undefined ? null : { ...loadScenario(path), path };
}

function finish(shrunk: Shrunk, flags: ShrinkFlags, named: Named, wallMs: number): number {
  const { file, tried, accepted, exhausted, before, after, violation } = shrunk;
  const { scenario, seed, options } = file.info;
  const written = saveRun(file, flags, ['shrunk', scenario, seed, ...options.bugs]);
  const left = leftInWords(file, after);
  if (flags.json === true) {
    const search = { tried, accepted, exhausted, wallMs: Math.round(wallMs) };
    printJson({
      ...search,
      before: sizes(before),
      after: { ...sizes(after), operations: loadCalls(file).length },
      left,
      violation,
      info: file.info,
      files: written,
    });
    return exitCodes.passed;
  }
  const style = styleFor(process.stdout);
  print(style(`${scenario}  seed ${seed}`, 'bold'));
  print(style(wrapped(violationText(violation), ''), 'red'));
  print('');
  print(`  before  ${sizeText(before)}`);
  print(
    `  after   ${sizeText(after)}, ${plural(loadCalls(file).length, 'operation')}, ${plural(file.trace.length, 'event')}`,
  );
  print(
    `  tried   ${plural(tried, 'run')} in ${(wallMs / 1000).toFixed(1)} s, ${grouped(accepted)} of them with the same violation`,
  );
  print(`  ${outcomeText(shrunk)}`);
  print('');
  for (const line of left.length === 0 ? [byItself] : left.slice(0, linesShown)) print(`  ${line}`);
  if (left.length > linesShown)
    print(`  and ${plural(left.length - linesShown, 'more line')}; the timeline has all`);
  print('');
  print(filesText(written, file, named));
  return exitCodes.passed;
}

function filesText(written: WrittenFiles | null, { info }: RunFile, named: Named): string {
  if (written === null) return `  digest  ${info.digest}`;
  const page = written.timeline === null ? '' : `  page    ${written.timeline}\n`;
  return `${page}  trace   ${written.trace}\n  again   ${replayingLine(written.trace, info, named)}`;
}

/** What the search came to, honestly. */
function outcomeText({ exhausted, accepted }: Shrunk): string {
  if (exhausted && accepted === 0) return 'It could not get smaller: nothing of it can be left out alone.';
  if (exhausted) return 'Nothing more of it can be left out.';
  return accepted === 0
    ? 'The time was up before anything could be left out; a longer --time may help.'
    : 'The time was up; a longer --time may make it smaller.';
}

function sizes(from: ShrinkCase) {
  const faultSchedule = from.faultSchedule.filter((each) => !isAnnotation(each)).length;
  const { members, durationMs } = from;
  return { members, clients: activeClients(from).length, durationMs, faultSchedule };
}

function sizeText(from: ShrinkCase): string {
  const { members, clients, durationMs, faultSchedule } = sizes(from);
  const world = `${plural(members, 'member')}, ${plural(clients, 'client')}`;
  return `${plural(faultSchedule, 'intervention')}, ${world}, ${durationMs / 1000} s`;
}
