/**
 * Plots each operation's latency at the time of its return, on a logarithmic axis. A served operation is a
 * dot and a failed one is a cross, so timeouts form a line at the top and rejections lie at the bottom.
 */
import { formatShortDuration } from '../../sim/faults/fault.ts';
import { lowerBound } from '../model/trace.ts';
import { font, type Frame, xOf } from './frame.ts';
import { addCross } from './pen.ts';
import type { Row } from './rows.ts';
import { alpha } from './theme.ts';

/** A local response takes no time, which has no logarithm. It is drawn at this latency. */
const latencyNsMin = 10_000;
const labelHeight = 11;
const margin = 6;
const dotSize = 2;
const crossRadius = 2.5;

interface LatencyAxis {
  /** The labelled latencies, in ascending order. There are at least two. */
  readonly ticksNs: readonly number[];
  /** Returns the height of a latency above the axis's lower end. */
  readonly heightOf: (latencyNs: number) => number;
}

/** Returns an axis of `height` pixels that covers a range. Its ticks are powers of ten, a label apart. */
export function latencyAxis(rangeNs: readonly [number, number], height: number): LatencyAxis {
  const exponentOf = (latencyNs: number): number => Math.log10(Math.max(latencyNsMin, latencyNs));
  let [low, high] = [exponentOf(rangeNs[0]), exponentOf(rangeNs[1])];
  if (Math.floor(high) <= Math.ceil(low)) [low, high] = [Math.floor(low), Math.floor(high) + 1];
  const perDecade = height / (high - low);
  const [first, last] = [Math.ceil(low), Math.floor(high)];
  const step = Math.min(last - first, Math.ceil(labelHeight / perDecade));
  const ticksNs: number[] = [];
  for (let exponent = last; exponent >= first; exponent -= step) ticksNs.unshift(10 ** exponent);
  return { ticksNs, heightOf: (latencyNs) => (exponentOf(latencyNs) - low) * perDecade };
}

export function drawLatency(frame: Frame, row: Row): void {
  const { context, palette } = frame;
  const { servedNs, latencyNs, errorNs, errorLatencyNs, latencyRangeNs } = frame.model.metrics;
  if (latencyNs.length + errorLatencyNs.length === 0) return;
  const base = row.y + row.height - 1 - margin;
  const { ticksNs, heightOf } = latencyAxis(latencyRangeNs, base - row.y - margin);
  const yOf = (ns: number): number => Math.round(base - heightOf(ns));
  context.fillStyle = alpha(palette.faint, 0.3);
  for (const tickNs of ticksNs) context.fillRect(0, yOf(tickNs), frame.width, 1);

  context.fillStyle = alpha(palette.ink, 0.6);
  visitMarks(frame, servedNs, latencyNs, yOf, (x, y) => context.fillRect(x, y, dotSize, dotSize));
  context.beginPath();
  visitMarks(frame, errorNs, errorLatencyNs, yOf, (x, y) => {
    frame.drawn.add('failed');
    addCross(context, x, y + 0.5, crossRadius);
  });
  Object.assign(context, { strokeStyle: palette.faultText, lineWidth: 1 });
  context.stroke();

  Object.assign(context, { font: font(9.5, 500), textAlign: 'left', textBaseline: 'middle', lineWidth: 3 });
  Object.assign(context, { strokeStyle: palette.background, fillStyle: palette.muted });
  for (const tickNs of ticksNs) {
    context.strokeText(formatShortDuration(tickNs), 3, yOf(tickNs) + 0.5);
    context.fillText(formatShortDuration(tickNs), 3, yOf(tickNs) + 0.5);
  }
}

/** Calls `visit` once for each square of `dotSize` pixels that has a visible operation. */
function visitMarks(
  frame: Frame,
  timesNs: Float64Array,
  latenciesNs: Float64Array,
  yOf: (latencyNs: number) => number,
  visit: (x: number, y: number) => void,
): void {
  const end = Math.min(latenciesNs.length, lowerBound(timesNs, frame.window.endNs + 1));
  /** For each y, the x of its latest mark. */
  const latest = new Map<number, number>();
  for (let at = lowerBound(timesNs, frame.window.startNs); at < end; at++) {
    const x = dotSize * Math.floor(xOf(frame, timesNs[at] as number) / dotSize);
    const y = dotSize * Math.floor(yOf(latenciesNs[at] as number) / dotSize);
    if (latest.get(y) === x) continue;
    latest.set(y, x);
    visit(x, y);
  }
}
