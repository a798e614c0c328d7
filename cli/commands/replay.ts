/** `detcd replay`: repeats a run and compares it with its trace. Its other modes are in cli/replay. */
import { Option } from 'commander';
import { executeConfirmed } from '../../sim/run/phases/brief_recovery.ts';
import { changesBetween, describeOtherBuild } from '../../sim/load/recorded_run.ts';
import { describeNames, ownBuildName } from '../../sim/trace/fingerprint.ts';
import { asRecorded } from '../../sim/run/verdict/verdict.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import { type CliCommand, print, printJson } from '../shared/command.ts';
import {
  integer,
  parseMoment,
  saveRun,
  sharedOption,
  replayOptions,
  type VerboseFlags,
} from '../shared/flags.ts';
import { loadRecording, prepareRuns, resolveRun, type SelectedRun } from '../shared/run_selection.ts';
import { grouped } from '../../sim/base/format_values.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { differenceLines } from '../../sim/report/events_text.ts';
import { addExperiments } from '../shared/experiments.ts';
import { detailed, redacted } from '../../sim/report/explained_run.ts';
import { redactedInfo } from '../../sim/report/redaction.ts';
import { formatVerdict, formatRow, styleFor, wrappedRow } from '../../sim/report/format.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { formatFooter } from '../../sim/report/summary_text.ts';
import { formatRunReport } from '../shared/run_report.ts';
import { runExitCode } from '../../sim/report/verdict.ts';
import { execute, executeUnderDebugger } from './run.ts';
import { readRun, runHelp, type SavedRun } from '../shared/saved_run.ts';
import { type DiffFlags, diffRuns } from '../replay/diff.ts';
import { type ForkFlags, forkOptions, runFork } from '../replay/fork.ts';
import { debugAt } from '../replay/inspect.ts';
import { withExplainProgress } from '../shared/step_progress.ts';
import { replayCommand } from '../../sim/report/command_lines.ts';
import { formatOutput, outputBesides } from '../../sim/report/program_output.ts';
import type { RunRequest } from '../../sim/run/run.ts';
import { wantsDebugger } from '../../sim/runtimes/node/session.ts';
import type { RunMoment } from '../../sim/trace/queries/listings.ts';
import { summaryOf } from '../../sim/trace/summary/summary.ts';
import { matchReplay } from '../../sim/trace/replay_match.ts';
import { recordedFailure, selectFailure } from '../../sim/trace/failure.ts';
import { ranOutOfMemory } from '../../sim/trace/run_info.ts';
import { builtInProfiles } from '../../sim/services/profiles.ts';

interface ReplayFlags extends ForkFlags, DiffFlags {
  readonly at?: RunMoment | 'end';
  readonly diff?: string;
  readonly inspect?: true;
}

const isDebugged = ({ inspect }: ReplayFlags): boolean => inspect === true || wantsDebugger();

/** Defines `detcd replay`. */
export function defineReplay(command: CliCommand): void {
  const forkFlags = forkOptions();
  command
    .explain(
      `Repeats a run from its seed and fault schedule, and compares the result with its trace event by event.
      If an edit has changed only log lines, prints the new ones and writes a new report.

      With --at, forks the run: it replays up to that time, and then injects the given faults. The result is an
      ordinary run. RUN may then also be a scenario with the flags of \`detcd run\`.

      With --diff, simulates nothing, and shows the first event at which two recorded runs differ.`,
    )
    .argument('[RUN]', runHelp)
    .addOptions(replayOptions())
    .addOption(
      new Option(
        '--inspect',
        'for Node programs: wait for a debugger on port 9229 (or DETCD_INSPECT). With --at, wait at that step instead of forking',
      ),
    )
    .verbose()
    .json()
    .addMode(
      sharedOption('at', 'fork there; --inspect also takes an event').argParser(parseMoment),
      forkFlags,
    )
    .addMode(
      new Option('--diff <RUN>', 'the other run').conflicts([
        'at',
        'import',
        'etcd',
        'env',
        'scenario',
        'inspect',
        'verbose',
      ]),
      [
        new Option('--rows <N>', 'events to show before and after the difference')
          .argParser(integer(1, 1000))
          .default(5),
      ],
    )
    .exitCodes(
      '0 PASSED, 1 FAILED (a violation, or the replay diverged), 2 usage error or invalid trace, 3 INCONCLUSIVE. With --diff: 0 the runs are identical, 1 they differ',
    )
    .runs((name: string | undefined, flags: ReplayFlags) => {
      if (flags.diff !== undefined) return diffRuns(readRun(name), readRun(flags.diff), flags);
      const { at } = flags;
      if (isDebugged(flags))
        command.rejectFlags(forkFlags, 'cannot be used with a debugger. Fork first, and debug the fork');
      if (at === undefined || isDebugged(flags)) return replay(readRun(name), flags);
      return runFork(resolveRun(name, flags), at, flags);
    });
}

function replay(saved: SavedRun, flags: ReplayFlags): number {
  const { path, file: recorded } = saved;
  const { info } = recorded;
  const selected = loadRecording(saved, flags);
  const { request } = selected;
  const replayed = asRecorded(recorded, runReplay(request, recorded, flags));
  const same = replayed.info.digest === info.digest;
  // A difference is shown event by event, and the recorded events are redacted too.
  const file = same
    ? { ...replayed, info: redactedInfo(request.scenario, replayed) }
    : redacted(request, replayed);
  const match = !same && [info, file.info].some(ranOutOfMemory) ? 'cutShort' : matchReplay(recorded, file);
  const changed = changesBetween(info, file.info);
  const { digest: found, verdict } = file.info;
  // An edited check can give the same events another verdict.
  const recurs = selectFailure(verdict.violations, recordedFailure(info).failure) !== undefined;
  const explanation = same && recurs ? info.explanation : undefined;
  const shown = { ...file, info: { ...file.info, ...(explanation && { explanation }) } };
  const comparison = {
    ...summaryOf(shown.info, builtInProfiles),
    same,
    changed,
    expected: info.digest,
    found,
    verdict,
  };
  if (match === 'otherLogs') reportOtherLogs(saved, selected, replayed, comparison, flags);
  else if (flags.json === true) printJson(comparison);
  else if (match === 'cutShort') {
    const footer = wrappedRow(
      'replay',
      `not compared with ${path}, because a run has stopped for lack of memory`,
    );
    print(formatRunReport(shown, { verbose: flags.verbose, footer }, styleFor(process.stdout)));
  } else printComparison(path, recorded, shown, changed, flags);
  return match === 'diverged' ? exitCodes.failed : runExitCode(verdict);
}

function runReplay(request: RunRequest, recorded: RunFile, flags: ReplayFlags): RunFile {
  const { at, json } = flags;
  if (!isDebugged(flags)) return executeConfirmed(request, (each) => execute(each, json !== true)).file;
  if (at === undefined) return executeUnderDebugger(request);
  if (at === 'end')
    throw new UsageError('--at: expected the time or the event of a step, such as 2.5s or 412.');
  prepareRuns([request.scenario], request.etcd);
  return debugAt(request, recorded, at);
}

/** Prints a replay's new log lines and its verdict. Saves it as a run of its own, except under a debugger. */
function reportOtherLogs(
  { path, file: recorded }: SavedRun,
  { request, paths }: SelectedRun,
  replayed: RunFile,
  comparison: { readonly changed: readonly string[] },
  flags: ReplayFlags,
): void {
  const reproduce = replayCommand(path, replayed.info, paths);
  const file = isDebugged(flags)
    ? redacted(request, replayed)
    : withExplainProgress((explaining) => detailed(request, replayed, { ...explaining, reproduce }));
  const name = [file.info.scenario, file.info.seed, 'replay'];
  const files = isDebugged(flags) ? null : saveRun(file, {}, name, paths.scenario);
  const [added, removed] = [outputBesides(file, recorded), outputBesides(recorded, file)];
  const reported = { request, failing: replayed, file, written: files };
  if (flags.json === true) {
    printJson({ ...comparison, logs: { added, removed }, files });
    return void addExperiments(reported, flags);
  }
  if (added.length > 0) print(`New log lines:\n${formatOutput(added)}`);
  const footer = [
    formatRow('changed', describeNames(comparison.changed)),
    formatRow(
      'replay',
      `differs from ${path} only in log lines: ${added.length} new, ${removed.length} gone`,
    ),
    ...formatFooter(null, files),
  ];
  print(formatRunReport(file, { verbose: flags.verbose, footer }, styleFor(process.stdout)));
  addExperiments(reported, flags);
}

/** Whether a fault selects its stalls by line number, as a script may. The others survive an edit. */
function namesLines(fault: RunFile['info']['faultSchedule'][number]): boolean {
  if (fault.kind !== 'preempt') return false;
  const { lines, points, stalls = [] } = fault;
  return (lines !== undefined && points === undefined) || stalls.some(({ point }) => point === undefined);
}

function printComparison(
  path: string,
  recorded: RunFile,
  replayed: RunFile,
  changed: readonly string[],
  { verbose }: VerboseFlags,
): void {
  const style = styleFor(process.stdout);
  const { digest } = recorded.info;
  const changes = changed.length === 0 ? [] : [formatRow('changed', describeNames(changed))];
  const { failure } = recordedFailure(recorded.info);
  const recurs = selectFailure(replayed.info.verdict.violations, failure) !== undefined;
  if (replayed.info.digest === digest) {
    const footer = [
      ...changes,
      formatRow('replay', `identical to ${path}: ${grouped(recorded.trace.length)} events`),
    ];
    return print(formatRunReport(replayed, { verbose, footer }, style));
  }
  const otherBuild = describeOtherBuild(recorded.info);
  const edited = changed.filter((name) => name !== ownBuildName);
  const rows = [
    ...(otherBuild === undefined ? [] : wrappedRow('build', otherBuild)),
    ...(edited.length === 0 ? [] : [formatRow('changed', describeNames(edited))]),
    // The faults keep their times while a changed program's actions move, so its absence proves no fix.
    ...(failure === undefined || recurs || edited.length === 0
      ? []
      : [
          formatRow(
            'violation',
            `${failure.id} did not recur. To test a fix, run more seeds, or a test that you exported before it.`,
          ),
        ]),
    ...(!recorded.info.faultSchedule.some(namesLines) || edited.length === 0
      ? []
      : [
          formatRow(
            'note',
            'this run stalls goroutines by line number, so an edit must not move any line of Go',
          ),
        ]),
    ...differenceLines(recorded, replayed, { skipsLogs: changed.length > 0 }).map((line) => `  ${line}`),
  ];
  print(formatVerdict('failed', `the replay diverged from ${path}`, style));
  for (const line of [...rows, formatRow('digest', `expected ${digest}, found ${replayed.info.digest}`)])
    print(line);
  if (replayed.info.verdict.violations.length > 0 || verbose === true)
    print(`\nThe new run:\n${formatRunReport(replayed, { verbose, footer: [] }, style)}`);
}
