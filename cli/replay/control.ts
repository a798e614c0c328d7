/** `detcd replay --control`: repeats the run that has shown that a failure does not need a fault. */
import { UsageError } from '../../sim/base/usage_error.ts';
import { withoutFaultGroup } from '../../sim/search/fault_edits.ts';
import { faultsOf } from '../../sim/faults/registry.ts';
import { isSetting, withoutRecovery } from '../../sim/faults/schedule.ts';
import { replayCommand } from '../../sim/report/command_lines.ts';
import { explained } from '../../sim/report/explained_run.ts';
import { styleFor } from '../../sim/report/format.ts';
import { runExitCode } from '../../sim/report/verdict.ts';
import { runScenario } from '../../sim/run/run.ts';
import { print, printJson } from '../shared/command.ts';
import { type OutputFlags, saveRun, type TraceFlags, type VerboseFlags } from '../shared/flags.ts';
import { formatFooter } from '../../sim/report/summary_text.ts';
import { formatRunReport, runJson } from '../shared/run_report.ts';
import { loadRecording } from '../shared/run_selection.ts';
import type { SavedRun } from '../shared/saved_run.ts';
import { withExplainProgress, withProgress } from '../shared/step_progress.ts';
import { faultGroupsOf } from '../../sim/trace/fault_groups.ts';

/** Runs, explains and saves a run's failing control run. Returns the exit code. Throws UsageError. */
export function replayControl(saved: SavedRun, flags: TraceFlags & OutputFlags & VerboseFlags): number {
  const { info } = saved.file;
  const { failing, withoutFault = -1 } = info.explanation?.control ?? {};
  if (failing === undefined)
    throw new UsageError(
      `--control: no run is known in which the failure of ${saved.path} occurs without its faults. Remove the flag.`,
    );
  const { request: recorded, paths } = loadRecording(saved, flags);
  const schedule = withoutRecovery(info.faultSchedule);
  const removed = faultGroupsOf(saved.file, faultsOf(recorded.scenario))[withoutFault];
  const faultSchedule =
    removed === undefined ? schedule.filter(isSetting) : withoutFaultGroup(schedule, removed);
  const request = { ...recorded, seed: failing.seed, faultSchedule };
  const control = withProgress('replay', 'the control run', () => runScenario(request));
  const file = withExplainProgress((explaining) => explained(request, control, explaining));
  const files = saveRun(
    file,
    flags,
    [info.scenario, info.seed, ...info.options.bugs, 'control'],
    paths.scenario,
  );
  const footer = formatFooter(files && replayCommand(files.trace, file.info, paths), files);
  if (flags.json === true) printJson({ ...runJson(file.info), files });
  else print(formatRunReport(file.info, { verbose: flags.verbose, footer }, styleFor(process.stdout)));
  return runExitCode(file.info.verdict);
}
