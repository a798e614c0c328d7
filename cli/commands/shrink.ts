/** `detcd shrink`: its flags and its report. The search itself is in sim/search/shrink/shrink.ts. */
import { Option } from 'commander';
import { printError } from '../../core/host/printing.ts';
import { activeClients } from '../../sim/search/shrink/candidates.ts';
import { caseOf } from '../../sim/search/replays.ts';
import { attemptsDefault, shrink, ShrinkError, type ShrinkResult } from '../../sim/search/shrink/shrink.ts';
import { keptReasons } from '../../sim/search/kept_parts.ts';
import { describeShrunkRun, workloadCalls } from '../../sim/search/shrink/shrunk_steps.ts';
import { type CliCommand, print, printJson } from '../shared/command.ts';
import {
  directoryOfRun,
  integer,
  knownFailuresOption,
  type OutputFlags,
  outputOptions,
  type RunFlags,
  runOptions,
  saveRun,
  sharedOption,
  type TraceFlags,
  traceOptions,
} from '../shared/flags.ts';
import { writeRunFiles, type WrittenFiles } from '../../sim/files/run_files.ts';
import { describeOtherBuild } from '../../sim/load/recorded_run.ts';
import { resolveRun, withGoArgs } from '../shared/run_selection.ts';
import { formatKnobs, grouped } from '../../sim/base/format_values.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { formatRow, plural, styleFor, wrappedRow } from '../../sim/report/format.ts';
import { redactorOf } from '../../sim/report/redaction.ts';
import { formatFooter } from '../../sim/report/summary_text.ts';
import { explainedShrunk, redacted } from '../../sim/report/explained_run.ts';
import { formatRunReport, runJson } from '../shared/run_report.ts';
import { type CommandPaths, replayCommand } from '../../sim/report/command_lines.ts';
import { ShrinkThreads } from '../../sim/pool/shrink_pool.ts';
import { usableCores } from '../../sim/pool/core_share.ts';
import { PoolThread } from '../../sim/pool/worker_pool.ts';
import { isSuiteRun } from '../../sim/trace/activity.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import { groupsOf } from '../../sim/search/shrink/shrink_faults.ts';
import type { CompleteScenario } from '../../sim/run/scenario/scenario.ts';
import { saveAtOnce } from '../../sim/report/failure_notice.ts';
import { StepProgress, withExplainProgress } from '../shared/step_progress.ts';
import { layoutOf } from '../../sim/run/scenario/layout.ts';
import { addExperiments, type ReportedRun } from '../shared/experiments.ts';
import { runHelp } from '../shared/saved_run.ts';
import { faultsOf } from '../../sim/faults/registry.ts';

/** After this long, a search gets all cores by default, because starting a thread takes about as long. */
const slowMs = 3000;

interface ShrinkFlags extends RunFlags, TraceFlags, OutputFlags {
  readonly attempts?: number;
  readonly jobs?: number;
  readonly property?: string;
  readonly test?: string;
}

/** Defines `detcd shrink`. */
export function defineShrink(command: CliCommand): void {
  command
    .explain(
      'Shrinks a failing run. It removes faults, operations, clients, members and time, and simplifies parameters, as long as the same property is violated at the same source location. It writes the smallest run as a trace and describes it.',
    )
    .argument('[RUN]', `${runHelp}, or a scenario or a Go package with the flags of \`detcd run\``)
    .option(
      '--attempts <N>',
      `try at most N candidate runs, then write the best result so far (default: ${attemptsDefault}, or fewer once they gain little)`,
      integer(0, Number.MAX_SAFE_INTEGER),
    )
    .addOption(sharedOption('jobs', 'it does not change the result; default: 1, and all cores after 3 s'))
    .option(
      '--property <ID>',
      'keep the violation of this property (default: the failure that the run reported)',
    )
    .addOption(
      new Option('--test <NAME>', 'keep the failure of this test, if several fail').conflicts('property'),
    )
    .addOptions([
      ...outputOptions('shrunk-SCENARIO-SEED[-BUG]'),
      ...runOptions(),
      knownFailuresOption(),
      ...traceOptions(),
    ])
    .json()
    .exitCodes('0 a shrunk run was found, 1 the run has no such violation, 2 usage error')
    .takesGoArgs()
    .runs(shrinkRun);
}

function shrinkRun(run: string | undefined, flags: ShrinkFlags): number {
  const { request: selected, paths: named, recorded } = resolveRun(withGoArgs(run, flags), flags);
  const { jobs, property, test, attempts = attemptsDefault } = flags;
  const keepsFailure = property === undefined || property === selected.failure?.id;
  const ofProperty = keepsFailure ? selected : { ...selected, failure: { id: property } };
  const request =
    test === undefined ? ofProperty : { ...selected, failure: { id: 'tests/pass', cause: { test } } };
  const progress = new StepProgress('shrink');
  let threads: PoolThread[] = [];
  let reproduce: string | null = null;
  // The smaller runs replace the original in the directory that it has claimed.
  let directory: string | null = null;
  const save = (file: RunFile): WrittenFiles | null =>
    directory === null ? saveRun(file, flags, nameOf(file), named.scenario) : writeRunFiles(directory, file);
  const otherBuild = recorded && describeOtherBuild(recorded);
  let hasStarted = false;
  try {
    progress.show('repeating the failure');
    const shrunk = shrink(request, {
      parallel(search) {
        const count = jobs ?? (progress.elapsedMs > slowMs ? usableCores() : 1);
        if (count === 1) return undefined;
        threads = Array.from({ length: count - 1 }, () => new PoolThread());
        return new ShrinkThreads(threads, request, search);
      },
      attempts,
      recorded,
      stopsEarly: flags.attempts === undefined,
      isExplained: true,
      onStart(file) {
        progress.clear();
        hasStarted = true;
        if (otherBuild !== undefined && file.info.digest !== recorded?.digest)
          printError(`warning: the replay diverged, so this shrinks a different run. ${otherBuild}\n`);
        const trace = saveAtOnce(
          request,
          file,
          () => (directory = directoryOfRun(file, flags, nameOf(file), named.scenario)),
        );
        reproduce = trace && replayCommand(trace, file.info, named);
        progress.show('attempt 1');
      },
      onShrunk: (file) => save(redacted(request, file)),
      onRun: ({ tried, pass, file }) =>
        progress.show(
          `${sizeText(file, request.scenario)}, ${pass}, attempt ${grouped(tried)} of ${grouped(attempts)}`,
        ),
    });
    progress.clear();
    const { elapsedMs } = progress;
    const file = withExplainProgress((explaining) =>
      explainedShrunk(request, shrunk, { ...explaining, reproduce }),
    );
    const { violation, withoutFaults } = shrunk;
    const shown = redactorOf(request.scenario, shrunk.file)({ violation, withoutFaults });
    return finish({ ...shrunk, ...shown, file }, flags, named, {
      reported: { request, failing: shrunk.file, file, written: save(file), earlier: shrunk.replays },
      wallMs: elapsedMs,
      scenario: request.scenario,
    });
  } catch (error) {
    progress.clear();
    if (!(error instanceof ShrinkError)) throw error;
    printError(`detcd shrink: ${redactorOf(request.scenario)(error.message)}.\n`);
    if (!hasStarted && otherBuild !== undefined && recorded?.verdict.violations.length !== 0)
      printError(`${otherBuild}\n`);
    return exitCodes.failed;
  } finally {
    for (const thread of threads) void thread.stop();
  }
}

function nameOf({ info: { scenario, seed, options } }: RunFile): string[] {
  return ['shrunk', scenario, seed, ...options.bugs];
}

/** The facts of a search that its result lacks. */
interface SearchFacts {
  readonly reported: ReportedRun;
  readonly wallMs: number;
  readonly scenario: CompleteScenario;
}

function finish(shrunk: ShrinkResult, flags: ShrinkFlags, named: CommandPaths, facts: SearchFacts): number {
  const { reported, wallMs } = facts;
  const { written } = reported;
  const { file, tried, accepted, abandoned, exhausted, kept, after, violation, withoutFaults } = shrunk;
  const { original } = shrunk.replays;
  if (flags.json === true) {
    const search = { tried, accepted, abandoned, exhausted, kept, wallMs: Math.round(wallMs) };
    printJson({
      ...search,
      before: sizes(original, facts.scenario),
      after: { ...sizes(file, facts.scenario), operations: workloadCalls(file).length },
      left: describeShrunkRun(file, after, faultsOf(facts.scenario)),
      violation,
      withoutFaults,
      info: runJson(addExperiments(reported, flags)),
      files: written,
    });
    return exitCodes.passed;
  }
  const knobs = formatKnobs(file.info.options.knobs);
  const [sizeBefore, sizeAfter] = isSuiteRun(file.info.activity)
    ? [original, file].map(({ info }) => plural(info.testStalls?.count ?? 0, 'stall'))
    : [original, file].map((each) => sizeText(each, facts.scenario));
  const footer = [
    ...(knobs === '' ? [] : wrappedRow('knobs', knobs)),
    formatRow('before', `${sizeBefore}`),
    formatRow('after', `${sizeAfter}. ${outcomeText(shrunk)}`),
    ...kept.flatMap((part) => wrappedRow('', keptReasons[part])),
    ...formatFooter(written && replayCommand(written.trace, file.info, named), written),
  ];
  print(formatRunReport(file, { word: 'shrunk', footer }, styleFor(process.stdout)));
  addExperiments(reported, flags);
  return exitCodes.passed;
}

/** Describes why shrinking ended. */
function outcomeText({ exhausted, abandoned }: ShrinkResult): string {
  if (!exhausted) return 'More --attempts may shrink it further';
  return abandoned > 0
    ? `${plural(abandoned, 'candidate')} had too many events`
    : 'Nothing more can be removed';
}

/** Counts the primary service's members, or all machines if that service has no roles such as a leader. */
function countMachines({ info }: RunFile, scenario: CompleteScenario): { noun: string; count: number } {
  const { members } = info.options;
  const layout = layoutOf(scenario, { members });
  if (layout.primary.service.hasRoles === true) return { noun: 'member', count: members };
  return { noun: 'machine', count: layout.sizes.machines };
}

function sizes(file: RunFile, scenario: CompleteScenario) {
  const faults = groupsOf({ file }, { scenario }).length;
  const { noun, count } = countMachines(file, scenario);
  const from = caseOf(file.info);
  return { [`${noun}s`]: count, clients: activeClients(from).length, durationMs: from.durationMs, faults };
}

function sizeText(file: RunFile, scenario: CompleteScenario): string {
  const { faults, durationMs } = sizes(file, scenario);
  const { noun, count } = countMachines(file, scenario);
  return `${plural(faults, 'fault')}, ${plural(count, noun)}, ${durationMs / 1000} s`;
}
