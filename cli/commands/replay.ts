/** `detcd replay`: runs a trace again from its seed and its list of faults, and compares the two event by event. */
import { version } from '../../core/version.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import { type CliCommand, print, printJson } from '../shared/command.ts';
import { type TraceFlags, traceOptions } from '../shared/flags.ts';
import { requestOf } from '../shared/which_run.ts';
import { grouped, styleFor } from '../../sim/api/format.ts';
import { importsFor } from '../data_directory/import_directory.ts';
import { exitCodes } from '../../sim/api/errors.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { report } from '../shared/run_report.ts';
import { execute } from './run.ts';
import { differenceLines, readRunFile } from '../../sim/api/run_files.ts';

/** Defines `detcd replay`. */
export function defineReplay(command: CliCommand): void {
  command
    .explain(
      `Reads a trace that \`detcd run\` wrote, runs it again from its seed and its list of faults, and
      compares the two event by event.`,
    )
    .argument('<TRACE>')
    .addOptions(traceOptions())
    .option('--inspect', 'for Node programs: wait for a debugger on port 9229 (or DETCD_INSPECT)')
    .json()
    .exitCodes(
      `0 the same run, and every guarantee held; 1 the run differs, or it is the same and has its violation
      again; 2 a mistake on the command line, or a file that is no trace`,
    )
    .runs(replay);
}

function replay(path: string, flags: TraceFlags & { readonly inspect?: true }): number {
  const recorded = readRunFile(path);
  const { info } = recorded;
  const imports = importsFor('replay', path, info.options, flags.import);
  const request = requestOf(info, path, imports, flags.scenario);
  if (flags.inspect === true) {
    if (!info.lanes.some(({ service }) => service === 'node'))
      throw new UsageError(
        `--inspect: is for Node programs, and ${path} has none: start detcd with node --inspect-brk.`,
      );
    process.env['DETCD_INSPECT'] ??= '9229';
  }
  const json = flags.json === true;
  const { file } = execute(request, !json);
  const same = file.info.digest === info.digest;
  if (json) printJson({ same, expected: info.digest, found: file.info.digest, verdict: file.info.verdict });
  else printComparison(path, recorded, file, same);
  return same && file.info.verdict.passed ? exitCodes.passed : exitCodes.violation;
}

function printComparison(path: string, recorded: RunFile, again: RunFile, same: boolean): void {
  const style = styleFor(process.stdout);
  print(report(again.info, style));
  print('');
  if (same) {
    print(
      `  ${style('SAME', 'green')}  replaying ${path} gave the same ${grouped(recorded.trace.length)} events, digest ${again.info.digest}`,
    );
    return;
  }
  print(
    `  ${style('DIFFERENT', 'red')}  expected digest ${recorded.info.digest}, found ${again.info.digest}`,
  );
  if (recorded.info.build !== version) {
    print(`  recorded by build ${recorded.info.build}, replayed by build ${version}`);
  }
  for (const line of differenceLines(recorded, again)) print(`  ${line}`);
}
