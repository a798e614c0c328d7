/** Formatting of numbers, times and colours for terminals, HTML escaping, and progress lines on stderr. */
import { printable } from '../../core/base/bytes.ts';
import { colourCode, rewriteLine } from '../../core/host/printing.ts';
import type { Outcome } from '../trace/summary/outcome.ts';
import type { Violation } from '../trace/violation.ts';
import { grouped } from '../base/format_values.ts';

/** Nanoseconds as seconds with milliseconds: `12.345 s`. */
export function seconds(ns: number): string {
  return `${(ns / 1e9).toFixed(3)} s`;
}

export function plural(count: number, one: string, many = `${one}s`): string {
  return `${grouped(count)} ${count === 1 ? one : many}`;
}

const codes = { bold: '1', dim: '2', red: '31', green: '32', yellow: '33' } as const;
export type Style = (text: string, style: keyof typeof codes) => string;

/**
 * Returns a style function that adds colours only on a terminal, and only without NO_COLOR
 * (https://no-color.org).
 */
export function styleFor(stream: { readonly isTTY?: boolean }): Style {
  const on = stream.isTTY === true && process.env['NO_COLOR'] === undefined;
  return (text, style) => (on ? colourCode(codes[style]) + text + colourCode('0') : text);
}

/**
 * Wraps text at spaces to `columnsMax` columns. The first line starts with `prefix`, and the others with
 * `indent` spaces. Control characters are escaped, so that a newline in a value cannot forge a line of
 * detcd's output.
 */
export function hanging(prefix: string, text: string, indent = prefix.length, columnsMax = 100): string[] {
  const [first = '', ...words] = printable(text).split(/(?<=\S) /);
  const lines = [prefix + first];
  for (const word of words) {
    const joined = `${lines.at(-1)} ${word}`;
    if (joined.length <= columnsMax) lines[lines.length - 1] = joined;
    else lines.push(' '.repeat(indent) + word.trimStart());
  }
  return lines;
}

/** Like `hanging`, with the same indentation in every line. */
export function wrapped(text: string, indent: string, columnsMax?: number): string {
  return hanging(indent, text, indent.length, columnsMax).join('\n');
}

/** Formats a labelled line. The value is not wrapped, so that a command or a path can be copied. */
export function formatRow(label: string, value: string): string {
  return `  ${label.padEnd(10)} ${value}`;
}

/** Like `formatRow`, for prose. */
export function wrappedRow(label: string, value: string): string[] {
  return hanging(formatRow(label, ''), value);
}

/** Formats rows as left-aligned columns. A cell that is longer than `widthMax` does not widen its column. */
export function alignColumns(rows: readonly (readonly string[])[], widthMax = Infinity): string[] {
  const widths: number[] = [];
  for (const row of rows)
    for (const [column, { length }] of row.entries())
      if (length <= widthMax) widths[column] = Math.max(widths[column] ?? 0, length);
  return rows.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('  ')
      .trimEnd(),
  );
}

/** `45 s`, `3 min 20 s`, `2 h 5 min`. */
export function formatElapsed(ms: number): string {
  const whole = Math.round(ms / 1000);
  if (whole < 60) return `${whole} s`;
  const minutes = Math.floor(whole / 60);
  if (minutes < 60) return `${minutes} min ${whole % 60} s`;
  return `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
}

/** `raft/election-safety: two leaders in term 4 (election.ts:12)` */
export function formatViolation({
  id,
  message,
  location,
}: Pick<Violation, 'id' | 'message' | 'location'>): string {
  return `${id}: ${message}${location === undefined ? '' : ` (${location.file}:${location.line})`}`;
}

/**
 * States a violation in one line, by its headline if it has one: `invoice 2 occurred twice (ID, a.ts:11)`.
 */
export function formatStatement(
  { id, message, location }: Pick<Violation, 'id' | 'message' | 'location'>,
  headline?: { readonly message: string },
): string {
  const [text = ''] = (headline?.message.replace(/\.$/, '') ?? message).split('\n');
  const place = location === undefined ? '' : `, ${location.file}:${location.line}`;
  return `${text} (${id}${place})`;
}

export function escapeHtml(text: string): string {
  return text.replace(/&/g, '&amp;').replace(/</g, '&lt;').replace(/>/g, '&gt;').replace(/"/g, '&quot;');
}

/**
 * The time between two lines of progress in a log, so that neither a reader nor CI takes a phase for a hang.
 */
export const signOfLifeMs = 30_000;

const redrawMs = 80;

/**
 * A search's wall-time limit, with a progress line on stderr. It prints nothing if stderr is not a terminal.
 */
export class Budget {
  private readonly startMs = performance.now();
  private readonly limitMs: number;
  private readonly label: string;
  private readonly on: boolean;
  private drawnAtMs = -Infinity;

  constructor(limitMs: number, label: string, on: boolean) {
    this.limitMs = limitMs;
    this.label = label;
    this.on = on && process.stderr.isTTY;
  }

  get elapsedMs(): number {
    return performance.now() - this.startMs;
  }

  get hasTimeLeft(): boolean {
    return this.elapsedMs < this.limitMs;
  }

  show(text: string): void {
    if (!this.on) return;
    const nowMs = performance.now();
    if (nowMs - this.drawnAtMs < redrawMs) return;
    this.drawnAtMs = nowMs;
    const leftMs = Math.max(0, this.limitMs - this.elapsedMs);
    const left = leftMs === Infinity ? '' : `, ${Math.ceil(leftMs / 1000)} s left`;
    rewriteLine(`${this.label}  ${text}${left}`);
  }

  clear(): void {
    if (this.on) rewriteLine('');
  }
}

/** Turns a test's name into a part of a file name. */
export function slugOf(name: string): string {
  return (name.toLowerCase().match(/[a-z0-9]+/g) ?? ['test']).join('-').slice(0, 80);
}

/** The first word of a report. A command whose purpose is to get a failing run has a word of its own. */
export type VerdictWord = Outcome | 'shrunk' | 'reproduced';

/** Formats the first line of a report, such as `FAILED  split-vote, seed 3: ...`, and wraps it. */
export function formatVerdict(word: VerdictWord, reason: string, style: Style): string {
  const name = word === 'usage' || word === 'internal' ? `${word} error` : word;
  const isGood = word === 'passed' || word === 'shrunk' || word === 'reproduced';
  const color = isGood ? 'green' : word === 'inconclusive' ? 'yellow' : 'red';
  return style(hanging(`${name.toUpperCase()}  `, reason).join('\n'), color);
}
