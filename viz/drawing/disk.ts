/**
 * Draws a member's disk activity below its band on the timeline, when zoomed in. The data comes from
 * model/disk.ts.
 */
import { isFalseSync } from '../../sim/trace/facts/files.ts';
import { type SyncSpan, syncSpan } from '../model/disk.ts';
import { lowerBound } from '../model/trace.ts';
import { type Frame, showsSyncs, xOf } from './frame.ts';
import { cross } from './pen.ts';
import { diskY, type Row } from './rows.ts';
import { alpha } from './theme.ts';

/**
 * Draws each fsync: a thin line from the first write that it covers, a thick line while it runs, and a dot
 * when it completes. An fsync that failed or never completed ends in a cross, and one that lied in a ring.
 */
export function drawDisk(frame: Frame): void {
  if (!showsSyncs(frame)) return;
  for (const row of frame.rows.list) {
    const syncs = frame.model.syncs.get(row.lane.id);
    if (syncs === undefined) continue;
    const { doneNs, writeNs, longestNs } = syncs;
    const limitNs = frame.window.endNs + longestNs;
    const first = lowerBound(doneNs, frame.window.startNs);
    for (let i = first; i < syncs.length && (doneNs[i] as number) <= limitNs; i++) {
      if ((writeNs[i] as number) <= frame.window.endNs) drawSync(frame, row, syncSpan(syncs, i));
    }
  }
}

function drawSync(frame: Frame, row: Row, span: SyncSpan): void {
  const { context, palette } = frame;
  frame.drawn.add('fsync');
  const y = diskY(row);
  const x = xOf(frame, span.writeNs);
  const start = xOf(frame, span.startNs);
  const done = xOf(frame, span.doneNs);
  context.strokeStyle = alpha(palette.disk, 0.8);
  context.lineWidth = 1;
  context.beginPath();
  context.moveTo(x, y - 4);
  context.lineTo(x, y + 4);
  context.moveTo(x, y);
  context.lineTo(start, y);
  context.stroke();
  context.lineWidth = 2.6;
  context.setLineDash(span.doneEvent < 0 ? [3, 3] : []);
  context.beginPath();
  context.moveTo(start, y);
  context.lineTo(done, y);
  context.stroke();
  context.setLineDash([]);
  if (span.doneEvent < 0 || span.failed) {
    context.strokeStyle = palette.fault;
    context.lineWidth = 2;
    cross(context, done, y, 3.5);
    return;
  }
  const isFalse = isFalseSync(frame.model.trace, span.doneEvent);
  context.fillStyle = isFalse ? palette.background : palette.disk;
  context.beginPath();
  context.arc(done, y, 3.2, 0, 2 * Math.PI);
  context.fill();
  if (!isFalse) return;
  frame.drawn.add('falseSync');
  Object.assign(context, { strokeStyle: palette.cause, lineWidth: 2 });
  context.stroke();
}

/** Returns the sync drawn within 5 pixels of `x`, if any. */
export function syncNear(frame: Frame, row: Row, x: number): SyncSpan | undefined {
  const syncs = frame.model.syncs.get(row.lane.id);
  if (syncs === undefined || !showsSyncs(frame)) return undefined;
  const atNs = frame.window.startNs + x * frame.nsPerPixel;
  const reachNs = 5 * frame.nsPerPixel;
  const { doneNs, writeNs, longestNs } = syncs;
  for (let i = lowerBound(doneNs, atNs - reachNs); i < syncs.length; i++) {
    if ((doneNs[i] as number) > atNs + longestNs + reachNs) return undefined;
    const touches = (writeNs[i] as number) - reachNs <= atNs && (doneNs[i] as number) + reachNs >= atNs;
    if (touches) return syncSpan(syncs, i);
  }
  return undefined;
}
