// Writes the records into the docs.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { format, resolveConfig } from 'prettier';
import { root } from '../../tools/setup.ts';
import type { BugReport, Table } from './bug_report.ts';
import { measurements } from './measurements.ts';

interface MeasurementRecord {
  command: string;
  commit: string;
  /** YYYY-MM-DD. */
  date?: string;
  /** The version of Node. */
  node?: string;
  /** The version of Go. */
  go?: string;
  cores?: number;
  /** The lines of the command's stdout, unless that is JSON. */
  output?: string[];
  /** The command's JSON. */
  report?: BugReport;
  /** How the record differs from the command's output. */
  note?: string;
}

/** Matches a generated block. Its group is the measurement's name. */
export const recordBlock = /^<!-- record: (\S+) -->$[^]*?^<!-- end of record -->$/gm;

export const recordPathOf = (name: string) => join(root, `bench/records/results/${name}.json`);

export const readRecord = (name: string): MeasurementRecord =>
  JSON.parse(readFileSync(recordPathOf(name), 'utf8'));

export const formatted = async (text: string, path: string): Promise<string> =>
  format(text, { ...(await resolveConfig(path)), filepath: path });

/** Returns the paths of the pages that have a generated block. */
export function pagesWithRecords() {
  return readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
    .map((name) => join(root, 'docs', name))
    .filter((path) => path.endsWith('.md') && readFileSync(path, 'utf8').includes('<!-- record:'));
}

function formatTable([columns = [], ...rows]: Table) {
  const alignment = columns.map((_, at) =>
    at > 0 && rows.some((row) => /^\d/.test(String(row[at]))) ? '-:' : '-',
  );
  return [columns, alignment, ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

/**
 * Returns the Markdown of a record. Throws if the output lacks the figures, or if a part of the benchmark was
 * skipped.
 */
export function formatRecord(
  name: string,
  { command, commit, date, node, go, cores, output = [], report }: MeasurementRecord,
) {
  const { table, lines = [], view } = measurements[name] ?? {};
  const text = output.join('\n');
  const skipped = output.find((line) => line.includes(': skipped: '));
  if (skipped !== undefined) throw new Error(`the output of \`${command}\` is incomplete: ${skipped}`);
  const matchesOf = (pattern: RegExp) => {
    const matches = [...text.matchAll(pattern)];
    if (matches.length === 0)
      throw new Error(`the output of \`${command}\` has nothing that matches ${pattern}.`);
    return matches;
  };
  const parts = view === undefined || report === undefined ? [] : view(report);
  if (table !== undefined)
    parts.push([table.columns, ...matchesOf(table.row).map((match) => match.slice(1))]);
  const shown = lines.flatMap(matchesOf);
  if (shown.length > 0) parts.push(['```text', ...shown.map(([line]) => line), '```'].join('\n'));
  const machine = [node && `Node ${node}`, go, cores && `${cores} cores`].filter(Boolean).join(' and ');
  parts.push(`_From \`${command}\` at commit ${commit}, ${date ? `on ${date}, ` : ''}with ${machine}._`);
  return parts.map((part) => (typeof part === 'string' ? part : formatTable(part))).join('\n\n');
}

/** Returns a page's text with each block generated from its record. */
export function withRecords(path: string, text = readFileSync(path, 'utf8')) {
  const generate = (_: string, name: string): string =>
    `<!-- record: ${name} -->\n\n${formatRecord(name, readRecord(name))}\n\n<!-- end of record -->`;
  return formatted(text.replaceAll(recordBlock, generate), path);
}
