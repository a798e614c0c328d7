/** `detcd show`: summarizes a run or a swarm from its files. Its questions about a run are in cli/ask. */
import { existsSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { reportIn, traceFileName } from '../../sim/files/run_files.ts';
import { causeRows, replayCommand } from '../../sim/report/command_lines.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { formatRow, styleFor } from '../../sim/report/format.ts';
import { reportJson, swarmExitCode } from '../../sim/report/swarm_report.ts';
import { formatSwarmReport } from '../../sim/report/swarm_text.ts';
import { runExitCode } from '../../sim/report/verdict.ts';
import { shellQuote } from '../../core/host/printing.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { hintFor, nearName } from '../../sim/base/near_name.ts';
import {
  type QuestionFlags,
  questionForms,
  type QuestionName,
  questionOptions,
  showQuestion,
} from '../ask/show_question.ts';
import { type CliCommand, print, printJson } from '../shared/command.ts';
import type { VerboseFlags } from '../shared/flags.ts';
import { formatFooter } from '../../sim/report/summary_text.ts';
import { formatRunReport, runJson } from '../shared/run_report.ts';
import { namesSwarm, readRun, readSwarm, runHelp, type SavedRun } from '../shared/saved_run.ts';

type ShowFlags = QuestionFlags & VerboseFlags;

/** Defines `detcd show`. */
export function defineShow(command: CliCommand): void {
  const options = questionOptions();
  const forms = Object.values(questionForms).map(({ usage }) => usage);
  command
    .explain(
      `Prints the report of a run or a swarm from its files, without a replay. For a swarm's folder, it merges
      all shards and checks the goals across them.

      With a QUESTION, prints a run's logs or calls, or replays it to read a file, a database, a variable each
      time that a line runs, or Go's stacks (docs/how-to/debug-a-failure.md). \`cause\` runs the experiments
      that a test has deferred.`,
    )
    .argument('[RUN|SWARM]', `${runHelp}, or a swarm's folder or results file`)
    .argument('[QUESTION...]', forms.join('\n'))
    .addOptions(options)
    .verbose()
    .json()
    .exitCodes(
      'the recorded verdict: 0 PASSED, 1 FAILED, 2 usage error or invalid file, 3 INCONCLUSIVE. With a QUESTION: 0 answered, 2 no answer',
    )
    .runs((first: string | undefined, rest: readonly string[], flags: ShowFlags) => {
      const name = isQuestion(first) ? undefined : first;
      const [question, ...words] = isQuestion(first) ? [first, ...rest] : rest;
      if (question === undefined) {
        if (
          name !== undefined &&
          !existsSync(name) &&
          nearName(name, Object.keys(questionForms)) !== undefined
        )
          throw unknownQuestion(name);
        command.rejectFlags(options, 'applies only to a question, such as `logs`');
        return name !== undefined && namesSwarm(name)
          ? showSwarm(name, flags)
          : showRun(readRun(name), flags);
      }
      if (!isQuestion(question))
        throw unknownQuestion(name === undefined || existsSync(name) ? question : name);
      const allowed = [...questionForms[question].flags, 'json'];
      command.rejectFlags(
        command.options.filter((option) => !allowed.includes(option.name())),
        `does not apply to \`${question}\`, which takes --${allowed.join(', --')}`,
      );
      showQuestion(name, question, words, flags);
      return exitCodes.passed;
    });
}

function isQuestion(word: string | undefined): word is QuestionName {
  return word !== undefined && Object.hasOwn(questionForms, word);
}

function unknownQuestion(word: string): UsageError {
  const names = Object.keys(questionForms);
  return new UsageError(
    `"${word}" is not a question. ${hintFor(word, names, `Ask for ${names.join(', ')}.`)}`,
  );
}

function showRun({ path, file, scenario }: SavedRun, { json, verbose }: ShowFlags): number {
  const { info } = file;
  const reproduce = replayCommand(path, info, { scenario });
  const report = basename(path) === traceFileName ? reportIn(dirname(path)) : undefined;
  const footer = formatFooter(reproduce, report === undefined ? null : { trace: path, report });
  // A swarm explains only its first failure.
  if (info.verdict.violations.length > 0 && info.explanation === undefined)
    footer.push(formatRow('explain', `npx detcd shrink ${shellQuote(path)}`));
  footer.push(...causeRows(info, path));
  if (json) printJson({ ...runJson(file), files: { trace: path }, reproduce });
  else print(formatRunReport(file, { verbose, footer }, styleFor(process.stdout)));
  return runExitCode(info.verdict);
}

function showSwarm(path: string, { json, verbose }: ShowFlags): number {
  const swarm = readSwarm(path);
  if (json) printJson(reportJson(swarm));
  else print(formatSwarmReport(swarm, styleFor(process.stdout), verbose));
  return swarmExitCode(swarm);
}
