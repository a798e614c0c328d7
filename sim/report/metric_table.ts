/** Formats the metrics of a swarm or a comparison for the terminal. */
import { printable } from '../../core/base/bytes.ts';
import {
  answerOf,
  isClear,
  isSettled,
  type MetricRow,
  type MetricTable,
} from '../trace/summary/comparison.ts';
import { formatDifference, formatMetric, formatSize, metricLabel } from '../trace/summary/service_text.ts';
import { alignColumns, hanging, plural } from './format.ts';

/** States the answer of a comparison in one sentence. Returns undefined if nothing was compared. */
export function formatAnswer({ rows }: MetricTable, [baseline]: readonly string[]): string | undefined {
  const answer = answerOf(rows);
  if (answer === undefined) return undefined;
  const { metric, scenario, difference } = answer;
  const { finding, median, pairs } = difference;
  const seeds = plural(pairs, 'seed');
  if (finding === 'same') return `No difference from ${baseline} on any of ${seeds}`;
  if (finding === 'noise') return `No clear difference from ${baseline} in ${seeds}`;
  if (finding === 'tooFewSeeds') return `Too few seeds (${pairs}) to tell a difference from ${baseline}`;
  const change = `${finding === 'higher' ? 'raises' : 'lowers'} the ${metricLabel(metric)}`;
  const size = median === 0 ? '' : ` by ${formatSize(metric, median)}`;
  return `${scenario} ${change}${size}, compared with ${baseline} (${difference[finding]} of ${seeds})`;
}

/** Formats the medians of the variants. Unless it is `verbose`, a clear difference hides the unclear ones. */
export function comparisonLines(
  { level, rows }: MetricTable,
  variants: readonly string[],
  verbose: boolean,
): string[] {
  const metrics = [...Map.groupBy(rows, ({ metric }) => metric).values()];
  const folds = !verbose && rows.some(isClear);
  const folded = metrics.filter((own) => folds && isSettled(own, variants.length));
  const shown = metrics.filter((own) => !folded.includes(own));
  const heading = `paired difference (${100 - 100 * level}%)`;
  const wide = indented([
    ['', ...variants, heading],
    ...shown.map((own) => {
      const [first, second] = variants.map((name) => own.find(({ scenario }) => scenario === name));
      return [metricLabel(own[0].metric), medianOf(first), medianOf(second), differenceOf(second)];
    }),
  ]);
  const tall = indented([
    ['', 'median', verbose ? 'range' : '', heading],
    ...shown.flatMap((own) => [
      [metricLabel(own[0].metric)],
      ...variants.map((name) => {
        const row = own.find(({ scenario }) => scenario === name);
        return [`  ${name}`, medianOf(row), verbose && row ? rangeOf(row) : '', differenceOf(row)];
      }),
    ]),
  ]);
  const fits = variants.length === 2 && !verbose && wide.every(({ length }) => length <= 100);
  const names = folded.map((own) => metricLabel(own[0].metric));
  const list = new Intl.ListFormat('en-GB', { type: 'disjunction' }).format(names);
  return [
    ...(fits ? wide : tall),
    ...(names.length === 0 ? [] : hanging('  ', `No clear difference in ${list}.`)),
  ];
}

/** Formats the median and the range of each metric in each scenario of a swarm. */
export function metricLines(rows: readonly MetricRow[]): string[] {
  const hasSeveral = rows.some(({ scenario }) => scenario !== rows[0]?.scenario);
  return indented([
    ['', 'median', 'range'],
    ...rows.map((row) => [
      `${metricLabel(row.metric)}${hasSeveral ? `, ${row.scenario}` : ''}`,
      medianOf(row),
      rangeOf(row),
    ]),
  ]);
}

const indented = (rows: readonly (readonly string[])[]): string[] =>
  alignColumns(rows.map((row) => row.map((cell) => printable(cell)))).map((line) => `  ${line}`);

const medianOf = (row: MetricRow | undefined): string =>
  row ? formatMetric(row.metric, row.median) : 'no data';

const rangeOf = ({ metric, min, max }: MetricRow): string =>
  [...new Set([min, max].map((value) => formatMetric(metric, value)))].join(' to ');

function differenceOf(row: MetricRow | undefined): string {
  if (row?.difference === undefined) return '';
  const { finding, interval } = row.difference;
  if (finding === 'same') return 'equal on every seed';
  if (interval === null) return 'too few seeds to tell';
  const range = [...new Set(interval.map((value) => formatDifference(row.metric, value)))].join(' to ');
  return finding === 'noise' ? `${range}, within the noise` : range;
}
