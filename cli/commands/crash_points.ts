/** `detcd crash-points`: tries each fault at each I/O boundary of one run, and groups the failures. */
import { join } from 'node:path';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { replayCommand } from '../../sim/report/command_lines.ts';
import {
  describeFailingPoints,
  describeGroupFailure,
  linesShownMax,
  summarizeSearch,
  gapsOf,
} from '../../sim/report/crash_point_report.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { Budget, plural, styleFor } from '../../sim/report/format.ts';
import { verdictLines } from '../../sim/report/verdict.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { type CrashPointFault, crashPointFaults, CrashPointSearch } from '../../sim/search/crash_points.ts';
import { type CliCommand, print, printJson, onInterrupt } from '../shared/command.ts';
import {
  directoryOfRun,
  integer,
  type OutputFlags,
  outputOptions,
  type RunFlags,
  runOptions,
  saveRun,
} from '../shared/flags.ts';
import { scenarioRequest } from '../shared/run_selection.ts';
import { withExplainProgress } from '../shared/step_progress.ts';
import { reportAtOnce } from '../../sim/report/failure_notice.ts';
import { redactorOf, redactedInfo } from '../../sim/report/redaction.ts';
import { explained, redacted } from '../../sim/report/explained_run.ts';
import { verdictOf } from '../../sim/run/verdict/verdict.ts';

interface CrashPointFlags extends RunFlags, OutputFlags {
  readonly faults?: readonly CrashPointFault[];
  readonly machines?: readonly string[];
  readonly downMs: number;
  readonly maxPoints: number;
}

/** Defines `detcd crash-points`. */
export function defineCrashPoints(command: CliCommand): void {
  command
    .explain(
      "Runs a scenario without faults and lists the I/O boundaries that its programs pass, such as each write, fsync, send and log line. It then repeats the run once for each boundary and each fault, with that fault alone, and checks every property. The scenario's nemesis is not used (docs/how-to/crash-points.md).",
    )
    .argument('<SCENARIO>')
    .addOptions(runOptions())
    .option(
      '--faults <NAMES>',
      `some of ${crashPointFaults.join(',')} (default: kill,crash,tear)`,
      parseFaults,
    )
    .option('--machines <NAMES>', 'comma-separated machines or groups (default: all programs)', (text) =>
      text.split(','),
    )
    .option('--down-ms <N>', 'virtual milliseconds until each fault is healed', integer(1, 3_600_000), 100)
    .option('--max-points <N>', 'refuse a scenario with more crash points', integer(1), 1000)
    .addOptions(outputOptions('SCENARIO-SEED-crash-point-N'))
    .json()
    .exitCodes('0 PASSED, 1 FAILED, 2 usage error, 3 INCONCLUSIVE')
    .runs(runCrashPoints);
}

function parseFaults(text: string): CrashPointFault[] {
  return text.split(',').map((name) => {
    const fault = crashPointFaults.find((each) => each === name);
    if (fault !== undefined) return fault;
    throw new UsageError(`there is no fault "${name}": use ${crashPointFaults.join(', ')}.`);
  });
}

async function runCrashPoints(scenario: string, flags: CrashPointFlags): Promise<number> {
  const { faults, machines, downMs, maxPoints: pointsMax, out } = flags;
  const request = scenarioRequest(scenario, flags);
  const options = { downMs, pointsMax, ...(faults && { faults }), ...(machines && { machines }) };
  const progress = new Budget(Infinity, 'crash-points', flags.json !== true);
  const stop = { requested: false };
  const stopListening = onInterrupt(() => (stop.requested = true));
  const search = new CrashPointSearch(request, options, (file) => redactedInfo(request.scenario, file));
  while (!stop.requested && search.advance()) {
    progress.show(`${search.pointsTried} of ${plural(search.points, 'crash point')}`);
    await yieldToEventLoop(); // oxlint-disable-line no-await-in-loop
  }
  if (!stop.requested) stopListening();
  progress.clear();
  const placed = search.failures.map((group, i) => ({
    group,
    name: [request.scenario.name, request.seed, 'crash-point', String(i + 1)],
    output: typeof out === 'string' ? { out: join(out, String(i + 1)) } : flags,
  }));
  // Without files nothing is explained, so the summary follows at once.
  const commands = (out === false ? [] : placed).map(({ group, name, output }) =>
    reportAtOnce(request, group.file, {
      directory: () => directoryOfRun(group.file, output, name, scenario),
      reproduce: (trace) => trace && replayCommand(trace, group.file.info, { scenario }),
    }),
  );
  const failures = placed.map(({ group, name, output }, at) => {
    const file =
      out === false || stop.requested
        ? redacted(request, group.file)
        : withExplainProgress((explaining) =>
            explained(request, group.file, { ...explaining, reproduce: commands[at] ?? null }),
          );
    const [violation = null] = file.info.verdict.violations;
    const shown = redactorOf(request.scenario, group.file)(group.faults);
    return {
      group: { ...group, file, faults: shown },
      violation,
      files: saveRun(file, output, name, scenario),
    };
  });
  const verdict = verdictOf(search.results, 'test', gapsOf(search));
  const { points, runs } = search;
  if (flags.json === true) {
    const groups = failures.map(({ group, ...rest }) => ({ ...rest, faults: group.faults }));
    printJson({
      ...verdict,
      verdict: verdict.outcome,
      machines: search.machines,
      faults: search.faults,
      points,
      runs,
      failures: groups,
      inconclusive: verdict.reasons.filter(({ outcome }) => outcome !== 'failed'),
    });
    return exitCodes[verdict.outcome];
  }
  for (const { group, files } of failures) {
    print(describeGroupFailure(group));
    const lines = describeFailingPoints(group, linesShownMax);
    if (files?.report) lines.push(`report: ${pathToFileURL(files.report).href}`);
    if (files !== null) lines.push(`replay: ${replayCommand(files.trace, group.file.info, { scenario })}`);
    print(`${lines.map((line) => `  ${line}`).join('\n')}\n`);
  }
  // The summary counts the runs that failed.
  const reasons = verdict.reasons.filter(({ outcome }) => outcome !== 'failed');
  print(verdictLines({ ...verdict, reasons }, summarizeSearch(search), styleFor(process.stdout)).join('\n'));
  return exitCodes[verdict.outcome];
}
