/** The questions of `detcd show`. The answer goes to stdout, and any remark about it to stderr. */
import { Option } from 'commander';
import { printError } from '../../core/host/printing.ts';
import { nsPerMs } from '../../core/limits.ts';
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { codeOfFile } from '../../sim/load/fingerprint.ts';
import { parseTestPath } from '../../sim/load/test_file.ts';
import { plural } from '../../sim/report/format.ts';
import { describeNames } from '../../sim/trace/fingerprint.ts';
import { callsOf, logsOf, type Period, type RunMoment } from '../../sim/trace/queries/listings.ts';
import type { Answer, Question } from '../../sim/trace/queries/question.ts';
import { print, printJson } from '../shared/command.ts';
import { parseMoment, sharedOption, type TraceFlags, replayOptions } from '../shared/flags.ts';
import { readRun, type SavedRun } from '../shared/saved_run.ts';
import { withProgress } from '../shared/step_progress.ts';
import { answerHere } from './answer.ts';
import { answerLines, type ShownAnswer } from './answer_text.ts';
import { causeLines, findCause, isInOwnDirectory } from './cause.ts';
import { checkMoments, earliestShownAs } from './moments.ts';

/** The values of `questionOptions`. */
export interface QuestionFlags extends TraceFlags {
  readonly machine?: string;
  readonly at?: RunMoment | 'end';
  readonly from?: RunMoment | 'end';
  readonly to?: RunMoment | 'end';
  readonly failed?: true;
  readonly durable?: true;
  readonly limit?: number;
}

const periodFlags = ['machine', 'from', 'to'];
const replayFlags = ['scenario', 'import', 'etcd', 'env'];

/** The arguments and the flags of each question. */
export const questionForms = {
  logs: { usage: 'logs', flags: [...periodFlags, ...replayFlags] },
  calls: { usage: 'calls', flags: [...periodFlags, 'failed'] },
  file: { usage: 'file MACHINE:PATH', flags: ['at', 'durable', ...replayFlags] },
  query: { usage: "query SERVICE 'QUERY'", flags: ['at', 'machine', ...replayFlags] },
  value: { usage: "value FILE:LINE ['EXPRESSION']", flags: [...periodFlags, 'limit', ...replayFlags] },
  cause: { usage: 'cause', flags: replayFlags },
  goroutines: { usage: 'goroutines', flags: ['at', 'machine', ...replayFlags] },
};

export type QuestionName = keyof typeof questionForms;

export function questionOptions(): Option[] {
  return [
    new Option('--machine <NAME>', 'only this machine, client or group'),
    sharedOption('at', "or an event's number; default: the end").argParser(parseMoment),
    sharedOption('from', 'a time or an event').argParser(parseMoment),
    new Option('--to <LAST>', 'the end of the range (a time or an event)').argParser(parseMoment),
    new Option('--failed', 'only the calls that got an error or no response'),
    new Option('--durable', 'only the data that would survive any power loss'),
    sharedOption('limit', 'the changes of a value; default: 100'),
    ...replayOptions(),
  ];
}

/** Extends a whole millisecond or microsecond to its end, to include the events that are printed with it. */
function inclusive(moment: RunMoment | 'end' = 'end'): RunMoment | undefined {
  if (moment === 'end') return undefined;
  if ('event' in moment) return moment;
  const unitNs = [nsPerMs, 1000].find((unit) => moment.atNs % unit === 0) ?? 1;
  return { atNs: moment.atNs + unitNs - 1 };
}

/** Prints the answer to a question with the arguments `words`. Throws UsageError. */
export function showQuestion(
  run: string | undefined,
  name: QuestionName,
  words: readonly string[],
  flags: QuestionFlags,
): void {
  if (name === 'cause' && words.length === 0) return showCause(readRun(run), flags);
  const parsed = parseQuestion(name, words, flags);
  if (parsed === undefined)
    throw new UsageError(`expected ${questionForms[name].usage}, got "${[name, ...words].join(' ')}".`);
  const saved = readRun(run);
  checkMoments(saved.file, parsed);
  const from = 'from' in parsed ? parsed.from : undefined;
  const question =
    from && 'atNs' in from ? { ...parsed, from: { atNs: earliestShownAs(from.atNs) } } : parsed;
  let answer: ShownAnswer;
  if (question.kind === 'calls') {
    const calls = callsOf(saved.file, question).filter(({ isServed }) => !(flags.failed && isServed));
    answer = { kind: 'calls', calls };
  } else if (question.kind === 'logs') answer = currentLogs(saved, question, flags);
  else answer = withProgress('show', 'replaying', () => answerHere(saved, question, flags));
  if (flags.json) return printJson(answer);
  const lines = answerLines(answer);
  if (lines.length > 0) print(lines.join('\n'));
  for (const remark of remarksOn(answer, words[0] ?? '', flags)) printError(`${remark}\n`);
}

function showCause(saved: SavedRun, flags: QuestionFlags): void {
  const explanation = withProgress('show', 'experiments', () => findCause(saved, flags));
  const { experiments = {}, unanswered = {} } = explanation;
  if (flags.json) printJson({ kind: 'cause', experiments, unanswered });
  else print(causeLines(explanation).join('\n'));
  if (explanation !== saved.file.info.explanation && !isInOwnDirectory(saved))
    printError(`${saved.path} is unchanged. To save these results, name the directory of its run.\n`);
}

/** Returns undefined if the words do not have the question's form. */
function parseQuestion(
  kind: QuestionName,
  words: readonly string[],
  { machine, from, to, at: moment, durable, limit }: QuestionFlags,
): Question | (Period & { readonly kind: 'calls' }) | undefined {
  if (from === 'end') throw new UsageError('--from: nothing follows the end. Choose an earlier time.');
  const period = { machine, from, to: inclusive(to) };
  const at = inclusive(moment);
  const [subject = '', ...rest] = words;
  const text = rest.join(' ');
  switch (kind) {
    case 'logs':
    case 'calls':
      return words.length === 0 ? { kind, ...period } : undefined;
    case 'cause':
      return undefined;
    case 'goroutines':
      return words.length === 0 ? { kind, machine, at } : undefined;
    case 'query':
      return text === '' ? undefined : { kind, service: machine ?? subject, text, at };
    case 'file': {
      const [, owner, path] = /^([^:]+):(.+)$/.exec(subject) ?? [];
      return owner && path && text === '' ? { kind, machine: owner, path, at, durable } : undefined;
    }
    case 'value': {
      const [, file, line] = /^(.+?):([1-9]\d*)(?::\d+)?$/.exec(subject) ?? [];
      return file
        ? {
            kind,
            ...period,
            file,
            line: Number(line),
            expression: text || undefined,
            onlyChanges: true,
            limit,
          }
        : undefined;
    }
  }
}

/** Returns the saved lines, unless an edit or a variable may have added some. */
function currentLogs(saved: SavedRun, period: Period, flags: TraceFlags): Answer {
  const recorded: Answer = { kind: 'logs', logs: logsOf(saved.file, period) };
  if (flags.env === undefined && !hasEditedFiles(saved, flags)) return recorded;
  try {
    return withProgress('show', 'replaying', () => answerHere(saved, { ...period, kind: 'logs' }, flags));
  } catch (error) {
    if (!(error instanceof UsageError) || flags.env !== undefined) throw error;
    printError(`These are the saved lines, without your edits: ${error.message}\n`);
    return recorded;
  }
}

/** Compares the files that the run used, without running any of them. */
function hasEditedFiles(saved: SavedRun, { scenario = saved.scenario }: TraceFlags): boolean {
  if (scenario === undefined) return false;
  const entries = Object.entries(saved.file.info.fingerprint ?? {});
  // The other entries are options, builds and the listings of directories.
  const files = Object.fromEntries(entries.filter(([name]) => !/^<|\/\*?$/.test(name)));
  return codeOfFile(parseTestPath(scenario).file, {}).changesSince(files, {}).length > 0;
}

function* remarksOn(answer: ShownAnswer, subject: string, flags: QuestionFlags): Generator<string> {
  const scope = periodFlags.some((flag) => flag in flags) ? 'in that part of the run' : 'in this run';
  if ('changed' in answer)
    yield `Changed since the run was saved: ${describeNames(answer.changed)}. This answer is from the new code.`;
  if ('atNs' in answer) yield `As of ${formatVirtualTime(answer.atNs)}, after event #${answer.event}.`;
  if (answer.kind === 'logs' && answer.logs.length === 0) yield `Nothing was logged ${scope}.`;
  if (answer.kind === 'calls' && answer.calls.length === 0)
    yield `No call ${flags.failed ? 'failed' : 'was recorded'} ${scope}.`;
  if (answer.kind === 'directory' && answer.entries.length === 0) yield `${subject} is an empty directory.`;
  if (answer.kind === 'file')
    yield `${subject} has ${plural(answer.size, 'byte')}${answer.isTruncated ? ', and only its start is shown' : ''}.`;
  if (answer.kind === 'query' && answer.down.length > 0)
    yield `Down at that moment: ${answer.down.join(', ')}.`;
  if (answer.kind !== 'value') return;
  if (answer.hits.length > 0 && answer.hits.every(({ value, error }) => error ?? value === 'undefined'))
    yield 'Values are read before the line runs. Leave out the expression to list the variables there.';
  const times = plural(answer.count, 'time');
  if (answer.count > answer.hits.length) yield 'Only changes are shown.';
  if (answer.isTruncated)
    yield `${subject} ran more than ${times}. For the others, use --from, --machine or --limit.`;
  else yield `${subject} ${answer.hits.length === 0 ? 'never ran' : `ran ${times}`} ${scope}.`;
}
