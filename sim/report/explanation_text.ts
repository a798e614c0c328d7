/**
 * Formats an explanation for the terminal, and as Markdown with a Mermaid sequence diagram. Labels come from
 * the program under test, so both formats escape them.
 */
import { printable } from '../../core/base/bytes.ts';
import { abridge } from '../explain/action.ts';
import { formatShortTime } from '../faults/schedule.ts';
import type { Explanation, MessageFate, MessageStep, SourceExcerpt, Step } from '../trace/explanation.ts';
import { describeControl } from '../trace/control_text.ts';
import { formatFigure } from './figure_text.ts';
import { formatViolation, plural } from './format.ts';
import type { Violation, ViolationDetail } from '../trace/violation.ts';
import type { RunInfo } from '../trace/run_info.ts';
import { furtherViolationLines, headlineLines, injectionLines } from './violation_text.ts';
import { runNoteLines } from './verdict.ts';

const nameOf = ({ columns }: Explanation, column: number): string => columns[column]?.name ?? '';
const noteOf = ({ note }: MessageFate): string => (note === undefined ? '' : ` [${note.message}]`);
const placeOf = ({ file, line }: SourceExcerpt): string => `${file}:${line}`;

function describeFault(step: Extract<Step, { kind: 'fault' }>): string {
  return step.label.message + (step.endNs === undefined ? '' : `, until ${formatShortTime(step.endNs)}`);
}

/** Returns who acts in a step, and what happens. */
function describeStep(explanation: Explanation, step: Step): [actor: string, what: string] {
  if (step.kind === 'fault') return ['FAULT', describeFault(step)];
  if (step.kind === 'violation') return ['VIOLATION', explanation.violation.id];
  if (step.kind !== 'message')
    return [nameOf(explanation, step.column), (step.kind === 'log' ? 'logs ' : '') + step.label.message];
  const { from, to, label, fate, reply } = step;
  const answer = reply === undefined ? '' : ` => ${reply.label.message}${noteOf(reply.fate)}`;
  return [
    `${nameOf(explanation, from)} ${fate.status === 'lost' ? '-x' : '->'} ${nameOf(explanation, to)}`,
    label.message + noteOf(fate) + answer,
  ];
}

/** States how many faults the run has, and whether it needs them. */
function describeFaults({ faults, shrunk, steps }: Explanation): string {
  const hidden = faults.length - steps.filter(({ kind }) => kind === 'fault').length;
  const rest = hidden > 0 ? `, ${hidden} not shown` : '';
  if (faults.length === 0) return 'What led to it, without any fault:';
  if (shrunk === undefined || faults.some(({ inRecovery }) => inRecovery))
    return `What led to it (${plural(faults.length, 'fault')}${rest}):`;
  if (shrunk.faultsBefore <= faults.length)
    return `What led to it (${plural(faults.length, 'fault')}, before and after shrinking${rest}):`;
  return `What led to it (shrunk to ${faults.length} of ${plural(shrunk.faultsBefore, 'fault')}${rest}):`;
}

/** The sentences about the passing run, the control runs and the fault's window. */
function describeComparison(explanation: Explanation): string[] {
  const { passing, faults, window } = explanation;
  const fault = faults[passing?.withoutFault ?? -1];
  const difference = passing?.firstDifference?.label;
  return [
    fault &&
      `Without the fault at ${formatShortTime(fault.atNs)} (${fault.label.message}), the same seed passes.`,
    difference && `First difference: ${difference.message}.`,
    describeControl(explanation)?.message,
    window?.label.message,
  ].filter((line) => line !== undefined);
}

/** Returns a violation's details, without those that its explanation shows as steps or as findings. */
export function detailsBesides({ details }: Violation, explanation: Explanation | undefined): string[] {
  const evidence = explanation?.steps.filter(({ isEvidence }) => isEvidence) ?? [];
  const isShown = ({ role, fields }: ViolationDetail): boolean => {
    if (role === 'crashKind') return explanation?.diagnosis?.kind === 'crash';
    return role === 'logLine' && evidence.some(({ atNs }) => atNs === fields['atNs']);
  };
  return details.filter((detail) => !isShown(detail)).map(({ message }) => message);
}

const diagnosisTitles = { hang: 'Why it is stuck:', crash: 'How it crashed:', race: 'What overlapped:' };

function formatDiagnosis({ diagnosis }: Explanation): string[] {
  if (diagnosis === undefined) return [];
  const lines = diagnosis.findings.flatMap(({ label, source }) => {
    const text = source?.lines[source.line - source.firstLine]?.trim() ?? '';
    return [`  ${label.message}`, ...(text === '' ? [] : [`    > ${abridge(text, 120)}`])];
  });
  return [diagnosisTitles[diagnosis.kind], ...lines];
}

/** Formats the steps, one per line, followed by the comparison. It leaves the headline to the caller. */
export function formatExplanation(explanation: Explanation): string[] {
  const rows = explanation.steps.map((step) => {
    const [actor, what] = describeStep(explanation, step);
    const place = step.source === undefined ? '' : `  (${placeOf(step.source)})`;
    return { time: formatShortTime(step.atNs), actor, what: what + place };
  });
  const widthOf = (column: 'time' | 'actor'): number => Math.max(...rows.map((row) => row[column].length));
  const failure = explanation.steps.at(-1);
  // The excerpt of a check only repeats the test, but that of a process shows the bug.
  const excerpt = failure?.kind === 'violation' && failure.column !== undefined ? failure.source : undefined;
  return [
    ...formatDiagnosis(explanation),
    describeFaults(explanation),
    ...rows.map(
      ({ time, actor, what }) =>
        `  ${time.padStart(widthOf('time'))}  ${actor.padEnd(widthOf('actor'))}  ${what}`,
    ),
    ...(excerpt === undefined ? [] : numberedLines(excerpt).map((line) => `    ${line}`)),
    ...(explanation.figures ?? []).flatMap(formatFigure),
    ...describeComparison(explanation),
  ].map(printable);
}

function numberedLines({ lines, firstLine: first, line }: SourceExcerpt): string[] {
  const width = String(first + lines.length - 1).length;
  return lines.map((text, at) =>
    `${first + at === line ? '>' : ' '} ${String(first + at).padStart(width)} | ${text.replaceAll('\t', '  ')}`.trimEnd(),
  );
}

// --- Markdown and Mermaid

/**
 * Puts text into a code span, where Markdown, HTML, links and @mentions have no effect. The fence is longer
 * than any run of backticks in the text.
 */
function code(text: string): string {
  const fence = '`'.repeat(longestBackticks(text) + 1);
  return `${fence} ${printable(text)} ${fence}`;
}

function longestBackticks(text: string): number {
  return Math.max(0, ...(text.match(/`+/g) ?? []).map(({ length }) => length));
}

function codeBlock(lines: readonly string[], language: string): string[] {
  const fence = '`'.repeat(Math.max(3, longestBackticks(lines.join('\n')) + 1));
  return [fence + language, ...lines.map(printable), fence];
}

/**
 * Replaces every character that Mermaid or HTML could interpret by its entity code, such as `#59;` for `;`.
 */
function mermaidText(text: string): string {
  const escaped = printable(text).replaceAll(
    /[^\p{L}\p{N} .,_=/()?!'+*-]/gu,
    (each) => `#${each.codePointAt(0)};`,
  );
  return escaped.trim() === '' ? '#32;' : escaped;
}

function mermaidArrow(
  from: number,
  to: number,
  { label, fate }: Pick<MessageStep, 'label' | 'fate'>,
  line: string,
): string {
  return `c${from}${line}${fate.status === 'lost' ? 'x' : '>>'}c${to}: ${mermaidText(label.message + noteOf(fate))}`;
}

function mermaidLines(step: Step, columnCount: number, property: string): string[] {
  const note = (columns: readonly number[], text: string): string => {
    const span = columns.length > 0 ? columns : [0, columnCount - 1];
    const ends = new Set([Math.min(...span), Math.max(...span)]);
    return `Note over ${[...ends].map((column) => `c${column}`).join(',')}: ${mermaidText(text)}`;
  };
  if (step.kind === 'message') {
    const { from, to, reply } = step;
    return [
      mermaidArrow(from, to, step, '-'),
      ...(reply === undefined ? [] : [mermaidArrow(to, from, reply, '--')]),
    ];
  }
  if (step.kind !== 'fault' && step.kind !== 'violation') return [note([step.column], step.label.message)];
  const marked =
    step.kind === 'fault'
      ? note(step.columns, `FAULT ${describeFault(step)}`)
      : note(step.column === undefined ? [] : [step.column], `VIOLATION ${property}`);
  return [`rect rgba(${step.kind === 'fault' ? '255, 170, 0' : '255, 0, 0'}, 0.2)`, marked, 'end'];
}

/** Formats the steps as a Mermaid sequence diagram, one statement per line. */
export function formatMermaid({ columns, steps, violation }: Explanation): string[] {
  const names = columns.length > 0 ? columns.map(({ name }) => name) : ['run'];
  return [
    'sequenceDiagram',
    ...names.map((name, at) => `  participant c${at} as ${mermaidText(name)}`),
    ...steps.flatMap((step) => mermaidLines(step, names.length, violation.id).map((line) => `  ${line}`)),
  ];
}

/** The parts of a run that a document states besides its explanation. */
type ExplainedRun = Pick<RunInfo, 'verdict' | 'options' | 'strategies'>;

/** Returns the lines that state the violation, and what was injected. */
function statementLines(violation: Violation, run: ExplainedRun): string[] {
  const [message = '', ...more] = violation.message.trimEnd().split('\n');
  return [
    ...headlineLines(violation, run.verdict.violations),
    formatViolation({ ...violation, message }),
    ...more,
    ...injectionLines(run),
  ];
}

/** Formats an explanation as a text that stands alone: the violation, and then its steps. */
export function formatText(explanation: Explanation, run: ExplainedRun): string {
  const statement = statementLines(explanation.violation, run).map(printable);
  return [...statement, '', ...formatExplanation(explanation)].join('\n');
}

/** Formats an explanation as a Markdown document for a pull request or an issue. */
export function formatMarkdown(explanation: Explanation, run: RunInfo): string {
  const { test, seed, violation, reproduce } = explanation;
  const notes = runNoteLines(run);
  const limits = violation.details.filter(({ role }) => role === 'beyondLimits');
  const blocks = [
    [`### ${code(test)} fails with seed ${code(seed)}`],
    codeBlock([...statementLines(violation, run), ...limits.map(({ message }) => message)], 'text'),
    ...(reproduce === undefined ? [] : [codeBlock([reproduce], 'sh')]),
    codeBlock(formatMermaid(explanation), 'mermaid'),
    codeBlock([...formatExplanation(explanation), ...furtherViolationLines(run.verdict.violations)], 'text'),
    ...(notes.length === 0 ? [] : [codeBlock(notes, 'text')]),
  ];
  return blocks.map((lines) => `${lines.join('\n')}\n`).join('\n');
}
