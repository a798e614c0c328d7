/** Formats the metrics of a swarm or a comparison for the terminal. */
import { groupBy } from '../base/group_by.ts';
import type { MetricDifference, MetricRow, MetricTable } from '../trace/comparison.ts';
import { alignColumns, type Style, wrapped } from './format.ts';
import { formatMetric, metricLabel } from '../trace/service_text.ts';

/** Formats a block for each metric, with a line for each scenario. A single scenario needs no blocks. */
export function metricLines(
  { level, rows }: MetricTable,
  scenarios: readonly string[],
  style: Style,
): string[] {
  const isComparison = rows.some(({ difference }) => difference !== undefined);
  const cells = [
    ['', 'runs', 'median', `${100 - 100 * level}% interval`, 'range', isComparison ? 'difference' : ''],
  ];
  for (const [metric, own] of groupBy(rows, (row) => row.metric)) {
    const lineOf = (name: string): string[] => [
      `  ${name}`,
      ...cellsOf(own.find(({ scenario }) => scenario === name)),
    ];
    if (scenarios.length === 1) cells.push([metricLabel(metric), ...cellsOf(own[0])]);
    else cells.push([metricLabel(metric)], ...scenarios.map(lineOf));
  }
  const [header = '', ...lines] = alignColumns(cells).map((line) => `  ${line}`);
  if (lines.length === 0) return [];
  const note = `Differences are from ${scenarios[0]}, seed by seed. The probability that noise makes any row say "higher" or "lower" is at most ${100 * level}%. More seeds find smaller differences.`;
  return ['', style(header, 'dim'), ...lines, ...(isComparison ? ['', wrapped(note, '  ')] : [])];
}

function cellsOf(row: MetricRow | undefined): string[] {
  if (row === undefined) return ['0', 'no data'];
  const { metric, runs, median, interval, min, max, difference } = row;
  return [
    String(runs),
    formatMetric(metric, median),
    interval === null ? '-' : formatRange(metric, interval),
    formatRange(metric, [min, max]),
    difference === undefined ? '' : formatDifference(metric, difference),
  ];
}

function formatRange(metric: string, ends: readonly number[]): string {
  return [...new Set(ends.map((value) => formatMetric(metric, value)))].join(' to ');
}

function formatDifference(metric: string, difference: MetricDifference): string {
  const { finding, median, interval, pairs } = difference;
  if (finding === 'same') return 'equal on every seed';
  if (finding === 'tooFewSeeds') return 'too few seeds to tell';
  if (finding === 'noise') return `within the noise (${formatRange(metric, interval ?? [])})`;
  return `${finding} in ${difference[finding]} of ${pairs}: ${median > 0 ? '+' : ''}${formatMetric(metric, median)} (${formatRange(metric, interval ?? [])})`;
}
