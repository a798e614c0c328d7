/**
 * Formats the steps of an explanation for the terminal, and as a Mermaid sequence diagram. Labels come from
 * the program under test, so both formats escape them.
 */
import { printable } from '../../core/base/bytes.ts';
import { abridge } from '../explain/action.ts';
import { formatShortTime } from '../faults/schedule.ts';
import type { Explanation, MessageFate, MessageStep, Step } from '../trace/explanation.ts';
import type { StructuredMessage } from '../base/message.ts';
import { describeExperiments, type Finding } from '../trace/summary/experiments_text.ts';
import type { SourceLine } from '../trace/violation.ts';
import { hanging } from './format.ts';

const nameOf = ({ columns }: Explanation, column: number): string => columns[column]?.name ?? '';
const noteOf = ({ note }: MessageFate): string => (note === undefined ? '' : ` [${note.message}]`);

function describeFault(step: Extract<Step, { kind: 'fault' }>): string {
  return step.label.message + (step.endNs === undefined ? '' : `, until ${formatShortTime(step.endNs)}`);
}

/** Returns who acts in a step, and what happens. `message` is the text of the violation's step. */
function describeStep(explanation: Explanation, step: Step, message?: StructuredMessage): [string, string] {
  if (step.kind === 'fault') return ['FAULT', describeFault(step)];
  if (step.kind === 'violation') {
    const code = step.source?.lines[step.source.line - step.source.firstLine]?.trim();
    return ['VIOLATION', message?.message ?? (code ? `> ${abridge(code, 120)}` : explanation.violation.id)];
  }
  if (step.kind !== 'message')
    return [nameOf(explanation, step.column), (step.kind === 'log' ? 'logs ' : '') + step.label.message];
  const { from, to, label, fate, reply } = step;
  const answer = reply === undefined ? '' : ` => ${reply.label.message}${noteOf(reply.fate)}`;
  return [
    `${nameOf(explanation, from)} ${fate.status === 'lost' ? '-x' : '->'} ${nameOf(explanation, to)}`,
    label.message + noteOf(fate) + answer,
  ];
}

/** Names a step's line of code. The title has the violation's, so its directory is not repeated. */
function placeOf(
  { violation: { location } }: Explanation,
  source: SourceLine | undefined,
  kind?: Step['kind'],
): string {
  if (source === undefined) return '';
  const { file, line } = source;
  if (kind === 'violation' && file === location?.file && line === location.line) return '';
  const directory = location?.file.replace(/[^/]*$/, '') ?? '';
  return `  (${file.startsWith(directory) ? file.slice(directory.length) : file}:${line})`;
}

/**
 * Formats the steps, indented. The violation's step states `message` if that is given, and otherwise the line
 * of code that failed.
 */
export function stepLines(explanation: Explanation, message?: StructuredMessage): string[] {
  return tableLines(
    explanation.steps.map((step) => {
      const [actor, what] = describeStep(explanation, step, message);
      return { atNs: step.atNs, actor, what: what + placeOf(explanation, step.source, step.kind) };
    }),
    '  ',
  );
}

/** Formats the statements of the experiments, each with the steps that it refers to. */
export function findingLines(explanation: Explanation, findings: readonly Finding[]): string[] {
  return findings.flatMap(({ statement, steps }) => [
    ...hanging('  ', statement.message, 2),
    ...tableLines(
      steps.map(({ atNs, actor, receiver, label, source }) => ({
        atNs,
        actor: receiver === undefined ? actor : `${actor} -> ${receiver}`,
        what: label.message + placeOf(explanation, source),
      })),
      '    ',
    ),
  ]);
}

/** Formats the results of the experiments on their own, under a line that names the seed. */
export function experimentLines(explanation: Explanation): string[] {
  const lines = findingLines(explanation, describeExperiments(explanation));
  return lines.length === 0 ? [] : [`  Experiments on seed ${printable(explanation.seed)}:`, ...lines];
}

function tableLines(
  steps: readonly { atNs: number; actor: string; what: string }[],
  indent: string,
): string[] {
  const rows = steps.map(({ atNs, actor, what }) => ({
    time: formatShortTime(atNs),
    actor: printable(actor),
    // A body without spaces cannot be wrapped, and would fill the screen.
    what: what.replaceAll(/\S{200,}/g, (word) => abridge(word, 60)),
  }));
  const widthOf = (column: 'time' | 'actor'): number => Math.max(...rows.map((row) => row[column].length));
  return rows.flatMap(({ time, actor, what }) =>
    hanging(`${indent}${time.padStart(widthOf('time'))}  ${actor.padEnd(widthOf('actor'))}  `, what),
  );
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
