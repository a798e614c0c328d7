/** `detcd replay`: repeats a run and compares it with its trace. Its other modes are in cli/replay. */
import { Option } from 'commander';
import { version } from '../../core/version.ts';
import { changesBetween } from '../../sim/load/recorded_run.ts';
import { describeNames } from '../../sim/trace/fingerprint.ts';
import { asRecorded } from '../../sim/run/verdict/as_recorded.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import { type CliCommand, print, printJson } from '../shared/command.ts';
import { etcdOption, integer, sharedOption, traceOptions, type VerboseFlags } from '../shared/flags.ts';
import { loadRecording, resolveRun } from '../shared/run_selection.ts';
import { grouped } from '../../sim/base/format_values.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { differenceLines } from '../../sim/report/events_text.ts';
import { redacted } from '../../sim/report/explained_run.ts';
import { redactedInfo } from '../../sim/report/redaction.ts';
import { styleFor } from '../../sim/report/format.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { formatRow, formatRunReport } from '../shared/run_report.ts';
import { formatVerdict, runExitCode } from '../../sim/report/verdict.ts';
import { execute } from './run.ts';
import { readRun, runHelp, type SavedRun } from '../shared/saved_run.ts';
import { replayControl } from '../replay/control.ts';
import { type DiffFlags, diffRuns } from '../replay/diff.ts';
import { type ForkFlags, forkOptions, runFork } from '../replay/fork.ts';

interface ReplayFlags extends ForkFlags, DiffFlags {
  readonly at?: number | 'end';
  readonly control?: true;
  readonly diff?: string;
  readonly inspect?: true;
}

/** Defines `detcd replay`. */
export function defineReplay(command: CliCommand): void {
  command
    .explain(
      `Repeats a run from its seed and fault schedule, and compares the result with its trace event by event.

      With --at, forks the run: it replays up to that time, and then injects the given faults. The result is an
      ordinary run. RUN may then also be a scenario with the flags of \`detcd run\`.

      With --diff, simulates nothing, and shows the first event at which two recorded runs differ.`,
    )
    .argument('[RUN]', runHelp)
    .addOptions([...traceOptions(), etcdOption()])
    .addOption(
      new Option(
        '--inspect',
        'for Node programs: wait for a debugger on port 9229 (or DETCD_INSPECT)',
      ).conflicts('at'),
    )
    .addOption(
      new Option('--control', 'instead, repeat the run that has shown that a fault is not needed').conflicts([
        'at',
        'diff',
        'inspect',
      ]),
    )
    .verbose()
    .json()
    .addMode(sharedOption('at', 'fork there'), forkOptions())
    .addMode(
      new Option('--diff <RUN>', 'the other run').conflicts([
        'at',
        'import',
        'etcd',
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
      if (flags.at !== undefined) return runFork(resolveRun(name, flags), flags.at, flags);
      if (flags.control === true) return replayControl(readRun(name), flags);
      return replay(readRun(name), flags);
    });
}

function replay(saved: SavedRun, flags: ReplayFlags): number {
  const { path, file: recorded } = saved;
  const { info } = recorded;
  const { request } = loadRecording(saved, flags);
  if (flags.inspect === true) {
    if (!info.lanes.some(({ service }) => service === 'node'))
      throw new UsageError(
        `--inspect applies to Node programs, and ${path} has none. To debug detcd itself, use node --inspect-brk.`,
      );
    process.env['DETCD_INSPECT'] ??= '9229';
  }
  const json = flags.json === true;
  const replayed = asRecorded(recorded, execute(request, !json).file);
  const same = replayed.info.digest === info.digest;
  // A difference is shown event by event, and the recorded events are redacted too.
  const file = same
    ? { ...replayed, info: redactedInfo(request.scenario, replayed) }
    : redacted(request, replayed);
  const changed = changesBetween(info, file.info);
  if (json)
    printJson({ same, changed, expected: info.digest, found: file.info.digest, verdict: file.info.verdict });
  else printComparison(path, recorded, file, changed, flags);
  return same ? runExitCode(file.info.verdict) : exitCodes.failed;
}

function printComparison(
  path: string,
  recorded: RunFile,
  replayed: RunFile,
  changed: readonly string[],
  { verbose }: VerboseFlags,
): void {
  const style = styleFor(process.stdout);
  const { digest, build } = recorded.info;
  const changes = changed.length === 0 ? [] : [formatRow('changed', describeNames(changed))];
  if (replayed.info.digest === digest) {
    const footer = [
      ...changes,
      formatRow('replay', `identical to ${path}: ${grouped(recorded.trace.length)} events`),
    ];
    const { explanation } = recorded.info;
    return print(
      formatRunReport({ ...replayed.info, ...(explanation && { explanation }) }, { verbose, footer }, style),
    );
  }
  const [violation] = recorded.info.verdict.violations;
  const recurs = replayed.info.verdict.violations.some(({ id }) => id === violation?.id);
  const rows = [
    ...changes,
    // The faults keep their times while a changed program's actions move, so its absence proves no fix.
    ...(violation === undefined || recurs || changed.length === 0
      ? []
      : [
          formatRow(
            'violation',
            `${violation.id} did not recur. To test a fix, run more seeds, or a test that you exported before it.`,
          ),
        ]),
    ...(build === version ? [] : [formatRow('build', `recorded by ${build}, replayed by ${version}`)]),
    ...differenceLines(recorded, replayed).map((line) => `  ${line}`),
  ];
  const verdict = formatVerdict('failed', `the replay diverged from ${path}`, style);
  const footer = [formatRow('digest', `expected ${digest}, found ${replayed.info.digest}`)];
  print(formatRunReport(replayed.info, { verbose, rows, verdict, footer }, style));
}
