/** Draws watch lanes. The data comes from model/watches.ts. */
import { Group } from '../model/messages.ts';
import { translatable, translated } from '../model/text.ts';
import type { WatchTrack } from '../model/watches.ts';
import { font, type Frame, xOf } from './frame.ts';
import { cross, textWidth } from './pen.ts';
import type { Row } from './rows.ts';
import { alpha, groupColor } from './theme.ts';

const margin = 8;

/** Plots the revision that each watch has received as a step chart, and labels any anomalies. */
export function drawWatches(frame: Frame): void {
  const topRevision = Math.max(1, frame.model.info.summary.revision);
  for (const row of frame.rows.list) {
    if (row.watches === undefined) continue;
    for (const track of row.watches) drawTrack(frame, row, track, topRevision);
    for (const track of row.watches) drawFlaws(frame, row, track, topRevision);
  }
}

/** Returns the y of a revision within a row. The lowest revision is at the bottom. */
function watchY(row: Row, revision: number, topRevision: number): number {
  return row.y + row.height - margin - (row.height - 2 * margin) * Math.min(1, revision / topRevision);
}

function drawTrack(frame: Frame, row: Row, { points }: WatchTrack, topRevision: number): void {
  const { context, palette } = frame;
  context.strokeStyle = alpha(groupColor(palette, Group.read), 0.8);
  context.lineWidth = 1.4;
  context.beginPath();
  let pixel = -Infinity;
  let beforeY: number | null = null;
  for (const { atNs, revision, kind } of points) {
    const x = xOf(frame, atNs);
    const y = watchY(row, revision, topRevision);
    const ends = kind === 'end';
    // Draw at most one step per pixel.
    if (beforeY !== null && Math.floor(x) === pixel && !ends) continue;
    pixel = Math.floor(x);
    if (beforeY === null) context.moveTo(x, y);
    else {
      context.lineTo(x, beforeY);
      context.lineTo(x, y);
    }
    beforeY = ends ? null : y;
    if (x > frame.width + 20) break;
  }
  context.stroke();
}

const flawLabels = {
  gap: translatable('gap'),
  duplicate: translatable('duplicate'),
  backward: translatable('out of order'),
} as const;

function drawFlaws(frame: Frame, row: Row, { points }: WatchTrack, topRevision: number): void {
  const { context, palette } = frame;
  const labelFont = font(10, 600);
  context.textAlign = 'left';
  context.textBaseline = 'middle';
  let free = -Infinity;
  for (const { atNs, revision, flaws } of points) {
    const [flaw] = flaws;
    const x = xOf(frame, atNs);
    if (flaw === undefined || x < -20 || x > frame.width + 20) continue;
    const y = watchY(row, revision, topRevision);
    context.strokeStyle = palette.fault;
    context.lineWidth = 2;
    cross(context, x, y, 3.5);
    if (x < free) continue;
    const text = translated(flawLabels[flaw]);
    free = x + 10 + textWidth(context, labelFont, text);
    context.font = labelFont;
    context.fillStyle = palette.faultText;
    context.fillText(text, x + 6, y);
  }
}
