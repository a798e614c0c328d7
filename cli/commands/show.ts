/** `detcd show`: summarizes a run or a swarm from its files, without simulating anything. */
import { replayCommand } from '../../sim/report/command_lines.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { styleFor } from '../../sim/report/format.ts';
import { formatSwarmReport, reportJson } from '../../sim/report/swarm_report.ts';
import { runExitCode } from '../../sim/report/verdict.ts';
import { shellQuote } from '../../core/host/printing.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { type CliCommand, type JsonFlags, print, printJson } from '../shared/command.ts';
import type { VerboseFlags } from '../shared/flags.ts';
import { formatFooter, formatRow, formatRunReport, runJson } from '../shared/run_report.ts';
import { namesSwarm, readRun, readSwarm, runHelp, type SavedRun } from '../shared/saved_run.ts';

type ShowFlags = JsonFlags & VerboseFlags;

/** Defines `detcd show`. */
export function defineShow(command: CliCommand): void {
  command
    .explain(
      `Prints the report of a run or a swarm from its files, without a replay. For a swarm's folder, it merges
      all shards and checks the goals across them.`,
    )
    .argument('[RUN|SWARM]', `${runHelp}, or a swarm's folder or results file`)
    .verbose()
    .json()
    .exitCodes('the recorded verdict: 0 PASSED, 1 FAILED, 2 usage error or invalid file, 3 INCONCLUSIVE')
    .runs((name: string | undefined, flags: ShowFlags) =>
      name !== undefined && namesSwarm(name) ? showSwarm(name, flags) : showRun(readRun(name), flags),
    );
}

function showRun({ path, file: { info }, scenario }: SavedRun, { json, verbose }: ShowFlags): number {
  const reproduce = replayCommand(path, info, { scenario });
  const footer = formatFooter(reproduce, null);
  // A swarm explains only its first failure.
  if (info.verdict.violations.length > 0 && info.explanation === undefined)
    footer.push(formatRow('explain', `npx detcd shrink ${shellQuote(path)}`));
  if (json) printJson({ ...runJson(info), files: { trace: path }, reproduce });
  else print(formatRunReport(info, { verbose, footer }, styleFor(process.stdout)));
  return runExitCode(info.verdict);
}

function showSwarm(path: string, { json, verbose }: ShowFlags): number {
  const swarm = readSwarm(path);
  if (verbose) throw new UsageError(`--verbose applies only to a run, but ${path} is a swarm. Use --json.`);
  if (json) printJson(reportJson(swarm));
  else print(formatSwarmReport(swarm, styleFor(process.stdout)));
  return exitCodes[swarm.verdict.outcome];
}
