/**
 * Plots throughput, latency and errors, with the faults shaded behind them. The data
 * comes from model/metrics.ts, and latency.ts draws the chart in the middle.
 */
import { tickStep } from 'd3';
import { formatSpan } from '../../sim/trace/summary/service_text.ts';
import { outageLabels } from '../model/chapters.ts';
import { formatCount, t } from '../model/text.ts';
import { addCounts, lowerBound } from '../model/trace.ts';
import { font, type Frame, stretch, xOf } from './frame.ts';
import { drawLatency } from './latency.ts';
import { firstFitting, Stretches } from './pen.ts';
import type { ChartName, Row } from './rows.ts';
import { alpha } from './theme.ts';

/**
 * The counts of the visible intervals. They start at multiples of `lengthNs`, so panning does not change
 * them.
 */
interface Bins {
  readonly startNs: number;
  readonly lengthNs: number;
  readonly throughput: Uint32Array;
  readonly errors: Uint32Array;
}

const binWidthMin = 5;
/** Shorter intervals than those with this many successes on average would show only noise. */
const successesPerBin = 2;
const binsMin = 60;
const margin = { top: 4, bottom: 1 };

const binsOfFrame = new WeakMap<Frame, Bins>();

function binsOf(frame: Frame): Bins {
  const known = binsOfFrame.get(frame);
  if (known !== undefined) return known;
  const { window, model, nsPerPixel } = frame;
  const { servedNs, errorNs } = model.metrics;
  const calmNs = Math.min(
    (successesPerBin * model.durationNs) / servedNs.length,
    (window.endNs - window.startNs) / binsMin,
  );
  const lengthNs = tickStep(0, Math.max(binWidthMin * nsPerPixel, calmNs), 1);
  const startNs = Math.floor(window.startNs / lengthNs) * lengthNs;
  const count = Math.ceil((window.endNs - startNs) / lengthNs);
  const bins = { startNs, lengthNs, throughput: new Uint32Array(count), errors: new Uint32Array(count) };
  addCounts(servedNs, startNs, startNs + count * lengthNs, bins.throughput);
  addCounts(errorNs, startNs, startNs + count * lengthNs, bins.errors);
  binsOfFrame.set(frame, bins);
  return bins;
}

function formatRate(count: number, { lengthNs }: Bins): string {
  const perSecond = (count * 1e9) / lengthNs;
  return t`${perSecond < 10 ? Number(perSecond.toPrecision(2)) : formatCount(Math.round(perSecond))}/s`;
}

/** Describes a chart's vertical range, such as "0–120/s". */
export function describeScale(frame: Frame, chart: ChartName): string {
  if (chart === 'latency') return t`log scale`;
  const bins = binsOf(frame);
  const most = Math.max(...bins[chart]);
  if (most === 0) return t`none`;
  // A rate would exaggerate a single operation in a short interval.
  return most <= 2 ? t`0\u2013${most} in ${formatSpan(bins.lengthNs)}` : `0\u2013${formatRate(most, bins)}`;
}

/** Describes the interval of the charts that contains `atNs`. */
export function describeCharts(frame: Frame, atNs: number): string {
  const bins = binsOf(frame);
  const { subject, servedNs, latencyNs } = frame.model.metrics;
  const at = Math.floor((atNs - bins.startNs) / bins.lengthNs);
  const [ok, errors, length] = [bins.throughput[at] ?? 0, bins.errors[at] ?? 0, formatSpan(bins.lengthNs)];
  const first = lowerBound(servedNs, bins.startNs + at * bins.lengthNs);
  const slowestNs = latencyNs.subarray(first, first + ok).reduce((a, b) => Math.max(a, b), 0);
  const counts =
    subject === 'messages'
      ? t`Messages in ${length}: ${ok} delivered, ${errors} lost.`
      : t`In ${length}: ${ok} served, ${errors} not served.`;
  return ok === 0 ? counts : `${counts} ${t`The highest latency is ${formatSpan(slowestNs)}.`}`;
}

export function drawCharts(frame: Frame): void {
  const rows = frame.rows.list.filter(({ chart }) => chart !== undefined);
  const [top, bottom] = [rows[0], rows.at(-1)];
  if (top === undefined || bottom === undefined) return;
  drawFaultShade(frame, top.y, bottom.y + bottom.height - 1 - top.y);
  for (const row of rows) {
    if (row.chart === 'latency') drawLatency(frame, row);
    else drawRate(frame, row, row.chart === 'errors' ? 'errors' : 'throughput');
  }
  drawOutages(frame, top);
  drawRecoveryStart(frame, top.y, bottom);
}

/** Marks the end of the fault phase. Otherwise the silence of the stopped workload looks like an outage. */
function drawRecoveryStart(frame: Frame, top: number, { y, height }: Row): void {
  const { context, palette } = frame;
  const labelFont = font(10.5, 500);
  const x = Math.round(xOf(frame, frame.model.metrics.faultsEndNs));
  const text = firstFitting(context, labelFont, frame.width - x - 12, [t`recovery phase`]);
  if (x < 0 || text === '') return;
  Object.assign(context, {
    font: labelFont,
    textAlign: 'left',
    textBaseline: 'middle',
    fillStyle: palette.muted,
  });
  context.fillRect(x, top, 1, y + height - top);
  context.fillText(text, x + 6, y + margin.top + 5);
}

function drawFaultShade(frame: Frame, y: number, height: number): void {
  const { context, palette } = frame;
  const active = new Stretches();
  for (const { atNs, fault } of frame.model.flags) {
    const seen = fault === undefined ? null : stretch(frame, atNs, fault.endNs);
    if (seen !== null) active.add(seen.x, seen.x + seen.width);
  }
  if (active.list.length > 0) frame.drawn.add('activeFault');
  context.fillStyle = alpha(palette.cause, 0.11);
  for (const { x, width } of active.list) context.fillRect(x, y, width, height);
}

function drawRate(frame: Frame, row: Row, chart: 'throughput' | 'errors'): void {
  const { context, palette } = frame;
  const bins = binsOf(frame);
  const scale = (row.height - margin.top - margin.bottom) / Math.max(1, ...bins[chart]);
  const base = row.y + row.height - margin.bottom;
  context.fillStyle = chart === 'errors' ? alpha(palette.fault, 0.8) : alpha(palette.good, 0.55);
  bins[chart].forEach((count, at) => {
    if (count === 0) return;
    const left = Math.round(xOf(frame, bins.startNs + at * bins.lengthNs));
    const right = Math.round(xOf(frame, bins.startNs + (at + 1) * bins.lengthNs));
    const height = Math.max(1, Math.round(count * scale));
    context.fillRect(left, base - height, right - left, height);
  });
}

/** Marks each outage in the gap that it leaves in the throughput, and labels it with its length. */
function drawOutages(frame: Frame, row: Row): void {
  const { context, palette } = frame;
  const labelFont = font(10.5, 600);
  Object.assign(context, { textAlign: 'center', textBaseline: 'middle' });
  const { servedNs } = frame.model.metrics;
  for (const outage of frame.model.figures.outages) {
    const { startNs, endNs } = outage;
    const seen = stretch(frame, startNs, endNs);
    if (seen === null) continue;
    frame.drawn.add('outage');
    const y = row.y + row.height - 7;
    context.fillStyle = palette.faultText;
    context.fillRect(seen.x, y, seen.width, 1.5);
    for (const x of [seen.x, seen.x + seen.width - 1.5]) context.fillRect(x, y - 3, 1.5, 7.5);
    const [left, right] = [Math.max(0, seen.x), Math.min(frame.width, seen.x + seen.width)];
    const servesLocally = lowerBound(servedNs, startNs + 1) < lowerBound(servedNs, endNs);
    const labels = outageLabels({ ...outage, servesLocally });
    const text = firstFitting(context, labelFont, right - left - 2, labels);
    context.font = labelFont;
    if (text !== '') context.fillText(text, (left + right) / 2, y - 10);
  }
}
