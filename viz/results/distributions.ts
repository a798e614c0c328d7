/**
 * Draws each metric as a dot plot, with a row for each variant on a shared axis. Every dot is a run. With
 * many runs, the dots are those at evenly spaced ranks, so they keep the distribution's shape and extremes.
 */
import { extent, group, max, minIndex, pointer, type ScaleLinear, scaleLinear, select } from 'd3';
import type { Distribution } from '../../sim/trace/summary/results.ts';
import { h, svg } from '../drawing/dom.ts';
import { t, translated } from '../model/text.ts';
import { openRun, runAt, runName, type TalliedSubject } from './open_run.ts';
import { folded, positionAfter, section } from './parts.ts';
import { isClear, isSettled } from '../../sim/trace/summary/comparison.ts';
import {
  formatDifference,
  formatMetric,
  isShare,
  metricLabel,
} from '../../sim/trace/summary/service_text.ts';

type Row = Distribution & { readonly subject: TalliedSubject };
/** Maps a value to a percentage of the width, so that a chart needs no redrawing when the window changes. */
type Scale = ScaleLinear<number, number>;

const columnPercent = 2.5;
const dotSize = 8;
const stackHeight = 48;
const baseline = stackHeight + dotSize;

/** Returns the distributions of a comparison's variants. A clear difference folds the unclear ones away. */
export function distributionSection(subjects: readonly TalliedSubject[]): HTMLElement | null {
  const rows = subjects.flatMap((subject) =>
    subject.tally.distributions.map((each) => ({ ...each, subject })),
  );
  const all = [...group(rows, ({ metric }) => metric)];
  const unclear = all.filter(([, own]) => rows.some(isClear) && isSettled(own, subjects.length));
  const charts = all.filter((each) => !unclear.includes(each));
  const plots = (some: typeof all): HTMLElement =>
    h('div', { class: 'plots' }, ...some.map(([metric, own]) => chart(metric, own)));
  const hints = [
    t`Each dot opens a run. A red ring did not pass. The square and the bold figure are the median, and the bar is its 95% interval.`,
    t`A paired difference is the median of the differences on equal seeds, so it need not equal the difference of two medians.`,
    rows.some(({ runs, points }) => runs > points.length)
      ? t`The dots are evenly spaced by rank, from the lowest run to the highest.`
      : '',
  ];
  return charts.length === 0
    ? null
    : section(t`Distributions`, hints.join(' '), [
        plots(charts),
        unclear.length === 0
          ? null
          : folded(
              t`No clear difference: ${unclear.map(([metric]) => translated(metricLabel(metric))).join(', ')}`,
              plots(unclear),
            ),
      ]);
}

function chart(metric: string, rows: readonly Row[]): HTMLElement {
  const values = rows.flatMap(({ points }) => points.map(([value]) => value));
  const [low = 0, high = 0] = extent(values);
  const x = scaleLinear([low, high], [0, 100]).nice(3);
  const axis = svg('svg', { height: 16, 'aria-hidden': 'true' });
  select(axis)
    .selectAll('text')
    .data(x.ticks(3).filter((tick) => Number.isInteger(tick) || !values.every(Number.isInteger)))
    .join('text')
    .attr('x', (tick) => `${x(tick)}%`)
    .attr('y', 12)
    .text((tick) => formatMetric(metric, tick));
  const plots = rows.flatMap((row) => {
    const readout = h('span', { class: 'quiet' });
    const head = h(
      'p',
      {},
      h('span', {}, row.subject.name),
      h('b', {}, formatMetric(metric, row.median)),
      readout,
    );
    return [head, differenceOf(row), dotPlot(row, x, readout)];
  });
  return h('figure', {}, h('figcaption', {}, translated(metricLabel(metric))), ...plots, axis);
}

function differenceOf({ metric, difference }: Row): HTMLElement | null {
  if (difference === undefined) return null;
  const { finding, median, interval, higher, lower, pairs } = difference;
  const signed = (value: number): string => formatDifference(metric, value);
  const label = {
    higher: t`higher in ${higher} of ${pairs} seeds`,
    lower: t`lower in ${lower} of ${pairs} seeds`,
    same: t`the same`,
    noise: t`within the noise`,
    tooFewSeeds: t`too few seeds to tell`,
  }[finding];
  const size = `${signed(median)} ${interval === null ? '' : `[${interval.map(signed).join(', ')}]`}`;
  return h(
    'p',
    { class: 'quiet' },
    h('span', { class: `tag ${finding}` }, label),
    finding === 'same' ? null : t`paired difference ${size}`,
  );
}

/** Places the dots. Those with nearly the same value form a column, and overlap if it is too high. */
function stacked({ points }: Row, x: Scale) {
  const columns = [...group(points, ([value]) => Math.round(x(value) / columnPercent) * columnPercent)];
  const step = Math.min(dotSize, stackHeight / (max(columns, ([, own]) => own.length) ?? 1));
  return columns.flatMap(([percent, own]) =>
    own.map(([value, run], level) => ({ value, run, percent, y: stackHeight - level * step })),
  );
}

/** The dots are too small for a finger, so the plot is one control, which selects the nearest dot. */
function dotPlot(row: Row, x: Scale, readout: HTMLElement): SVGElement {
  const { subject, metric, median, interval } = row;
  const dots = stacked(row, x);
  const last = dots.length - 1;
  const line = (name: string, [from, to]: readonly number[]): SVGElement =>
    svg('line', { class: name, x1: `${x(from ?? 0)}%`, x2: `${x(to ?? 0)}%`, y1: baseline, y2: baseline });
  const label = `${translated(metricLabel(metric))}, ${subject.name}`;
  const element = svg(
    'svg',
    { height: baseline + dotSize, role: 'slider', tabindex: 0, 'aria-label': label, 'aria-valuemax': last },
    line('plot-axis', x.domain()),
    line('plot-interval', interval ?? [median, median]),
    line('plot-median', [median, median]),
  );
  const plot = select(element);
  const circles = plot
    .selectAll('circle')
    .data(dots)
    .join('circle')
    .classed('has-failed', ({ run }) => !runAt(subject, run).passed)
    .attr('cx', ({ percent }) => `${percent}%`)
    .attr('cy', ({ y }) => y)
    .attr('r', dotSize / 2);
  let selected = last;
  const worst = isShare(metric) ? 0 : last;
  // For a metric of the scenario's own, a high value may be good.
  const isKnown = isShare(metric) || metric === 'leaderChanges' || metric.endsWith('Ms');
  const choose = (position: number): void => {
    selected = position;
    const { run = 0, value = 0 } = dots[position] ?? {};
    const text = `${runName(runAt(subject, run))}: ${formatMetric(metric, value)}`;
    readout.textContent = position !== worst ? text : isKnown ? t`worst, ${text}` : t`highest, ${text}`;
    plot.attr('aria-valuenow', position).attr('aria-valuetext', readout.textContent);
    circles.classed('is-chosen', (_, at) => at === position);
  };
  const open = (): void => void openRun(subject, dots[selected]?.run ?? 0);
  plot.on('pointermove click', (event: PointerEvent) => {
    const [left, top] = pointer(event);
    choose(
      minIndex(dots, ({ percent, y }) => Math.hypot((percent / 100) * element.clientWidth - left, y - top)),
    );
    if (event.type === 'click') open();
  });
  plot.on('keydown', (event: KeyboardEvent) => {
    const next = positionAfter(event.key, selected, last);
    if (event.altKey || (next === undefined && event.key !== 'Enter')) return;
    event.preventDefault();
    if (next === undefined) open();
    else choose(next);
  });
  choose(worst);
  return element;
}
