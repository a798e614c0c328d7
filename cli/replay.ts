/** `detcd replay`: runs a trace again from its seed and its list of faults, and compares the two event by event. */
import { version } from '../core/version.ts';
import type { RunFile } from '../sim/trace/codec.ts';
import { type Command, flagText, onePositional, parseFlags, print, printJson } from './command.ts';
import { grouped, styleFor } from '../sim/api/format.ts';
import { importFlag, importsFor, splitImports } from './import_directory.ts';
import { exitCodes, UsageError } from '../sim/api/errors.ts';
import { report } from './report.ts';
import { execute } from './run.ts';
import { differenceLines, readRunFile } from '../sim/api/run_files.ts';
import { requestOf, scenarioFlag, scenarioHelp } from './which_run.ts';

export const replay: Command = {
  help: `usage: detcd replay FILE [--import DIR...] [--scenario FILE] [--inspect] [--json]

Reads a trace that \`detcd run\` wrote, runs it again from its seed and its list of faults, and compares the two event by event.

  --import DIR...   the directories that it was recorded on (\`detcd import\`); they must be unchanged
${scenarioHelp}
  --inspect         for Node programs: wait for a debugger on port 9229 (or DETCD_INSPECT); at a breakpoint time stands still
  --json            print the result as JSON

exit codes: 0 the same run, and every guarantee held; 1 the run differs, or it is the same and has its violation again;
2 a mistake on the command line, or a file that is no trace`,
  run(args) {
    const parsed = parseFlags('replay', args, {
      ...importFlag,
      ...scenarioFlag,
      inspect: { type: 'boolean' },
    });
    const { own, directories } = splitImports(parsed, 1);
    const path = onePositional('replay', own, 'a trace file');
    const recorded = readRunFile(path);
    const { info } = recorded;
    const imports = importsFor('replay', path, info.options, directories);
    const request = requestOf(info, path, imports, flagText(parsed, 'scenario'));
    if (parsed.values['inspect'] === true) {
      if (info.options.programs !== true)
        throw new UsageError(
          `--inspect: is for Node programs, and ${path} has none: start detcd with node --inspect-brk.`,
        );
      process.env['DETCD_INSPECT'] ??= '9229';
    }
    const json = parsed.values['json'] === true;
    const { file } = execute(request, !json);
    const same = file.info.digest === info.digest;
    if (json) printJson({ same, expected: info.digest, found: file.info.digest, verdict: file.info.verdict });
    else printComparison(path, recorded, file, same);
    return same && file.info.verdict.passed ? exitCodes.passed : exitCodes.violation;
  },
};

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
