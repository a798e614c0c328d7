/**
 * Draws a challenge's goal on the stage as a chart: a few rows of bars over the latest seconds, such as who
 * holds a lock. challenges/goals.ts supplies the content.
 */
import { t } from '../model/text.ts';
import { type Attributes, type Box, textWidth, tint } from './ring_canvas.ts';
import { colorsOf, type GoalBar, type GoalPicture, type Instant } from './ring_frame.ts';
import type { Table } from './ring_tables.ts';
import { inkOn } from './theme.ts';

/** The chart covers this much time, or more if the shaded range needs it. */
const spanNs = 8e9;
/** The room to the right of the instant, as a share of the chart's time. */
const leadShare = 0.06;

export function goalTable({ canvas, atNs }: Instant, { title, rows, shaded }: GoalPicture): Table {
  const { palette } = canvas;
  const size = Math.max(11, canvas.font - 1);
  const startNs = Math.max(0, Math.min(Math.max(2e9, atNs - spanNs), (shaded?.fromNs ?? Infinity) - 0.6e9));
  const lengthNs = Math.max(spanNs, atNs - startNs) * (1 + leadShare);
  const xOf = (ns: number, { x, width }: Box): number => x + (width * Math.max(0, ns - startNs)) / lengthNs;
  const { data } = colorsOf(palette);
  const looks: Record<GoalBar['tone'], Attributes> = {
    usual: { fill: tint(palette, data, 0.4), stroke: data },
    unsure: { fill: palette.background, stroke: palette.faint, 'stroke-dasharray': '3 3' },
    wrong: { fill: palette.faultText, stroke: palette.faultText },
  };
  const drawRow = (bars: readonly GoalBar[], box: Box): void => {
    canvas.add('logs', { ...box, rx: 5, fill: tint(palette, palette.faint) });
    if (shaded !== undefined) {
      const [x, end] = [xOf(shaded.fromNs, box), xOf(shaded.toNs, box)];
      const fill = tint(palette, palette.faultText, 0.25);
      canvas.add('logs', { x, y: box.y - 2.5, width: end - x, height: box.height + 5, fill });
    }
    let freeX = box.x;
    for (const { fromNs, toNs, label, tone } of bars.filter((bar) => bar.toNs > startNs)) {
      const needed = textWidth(label, size, 700) + 6;
      // A short operation is widened for its value, as far as a second's room allows.
      const least = toNs - fromNs < 5e8 && needed < (0.95e9 * box.width) / lengthNs ? needed : 3;
      const x = Math.max(freeX, xOf(fromNs, box));
      const width = Math.max(least, xOf(toNs, box) - x);
      freeX = x + width;
      const bar = { x, y: box.y + 2, width, height: box.height - 4 };
      canvas.add('bars', { ...bar, rx: 4, 'stroke-width': 1.5, ...looks[tone] });
      const fill = { usual: palette.ink, unsure: palette.muted, wrong: inkOn(palette.faultText) }[tone];
      if (needed <= width)
        canvas.write(label, { x: x + width / 2, y: box.y + box.height / 2 }, { size, fill, weight: 700 });
    }
  };
  const hasUnsure = rows.some(({ bars }) =>
    bars.some(({ tone, toNs }) => tone === 'unsure' && toNs > startNs),
  );
  return {
    title,
    key: hasUnsure ? [{ text: t`no response`, looks: looks.unsure }] : [],
    rows: rows.map(({ name, bars }) => ({ name, draw: (box) => drawRow(bars, box) })),
    drawColumns(box) {
      const stepNs = 1e9 * Math.ceil((44 * lengthNs) / box.width / 1e9);
      for (let ns = stepNs * Math.ceil(startNs / stepNs); ns < startNs + lengthNs * 0.95; ns += stepNs) {
        const point = { x: xOf(ns, box), y: box.y + box.height / 2 };
        canvas.write(`${ns / 1e9} s`, point, { size: 11, fill: palette.muted });
      }
    },
  };
}
