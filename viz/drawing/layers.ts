/**
 * Draws one frame of the timeline as a stack of layers. The background, grid and other simple layers are
 * defined here. The remaining layers have their own modules.
 */
import { isMachine } from '../../sim/base/lane.ts';
import { type RareSort, rareSorts } from '../model/rare.ts';
import { visitColumns } from '../model/trace.ts';
import { drawCharts } from './charts.ts';
import { drawDisk } from './disk.ts';
import { drawCuts, drawFaultWindow, drawFlags } from './faults.ts';
import { type Detail, drawCone, type Frame } from './frame.ts';
import { drawLags, drawLogMarks } from './lag.ts';
import type { LegendKey } from './legend_keys.ts';
import { drawBands } from './members.ts';
import { drawArrows, drawSelectedMessage } from './messages.ts';
import { drawLogs, drawOperationPath, drawOperations } from './operations.ts';
import { addCross, addTriangle, roundedRect } from './pen.ts';
import type { Row } from './rows.ts';
import { drawServiceEvents } from './service_events.ts';
import { drawWatches } from './watches.ts';

/** The functions that each draw one layer, in order from back to front. */
const layers: readonly ((frame: Frame) => void)[] = [
  clearAll,
  drawBackground,
  drawGrid,
  drawCuts,
  drawCharts,
  drawLags,
  drawFaultWindow,
  drawBands,
  drawRareMarks,
  drawLogMarks,
  drawDisk,
  drawLogs,
  drawOperations,
  drawWatches,
  drawCone,
  drawArrows,
  drawOperationPath,
  drawSelectedMessage,
  drawServiceEvents,
  drawFlags,
  drawScrollThumb,
];

export function drawFrame(frame: Frame): void {
  for (const layer of layers) layer(frame);
}

/**
 * Draws a frame incrementally, yielding about every `pieceMs`. The first frame is several times slower than
 * later ones because the JIT has not compiled the drawing code yet.
 */
export function* drawInSteps(frame: Frame, pieceMs: number): Generator<void, void> {
  let startedMs = performance.now();
  for (const layer of layers) {
    layer(frame);
    if (performance.now() - startedMs < pieceMs) continue;
    yield;
    startedMs = performance.now();
  }
}

function clearAll(frame: Frame): void {
  const { context, palette, pixelRatio } = frame;
  context.setTransform(pixelRatio, 0, 0, pixelRatio, 0, 0);
  // Reset the context, so that the output does not depend on the previous frame.
  context.lineCap = 'butt';
  context.globalAlpha = 1;
  context.setLineDash([]);
  context.fillStyle = palette.background;
  context.fillRect(0, 0, frame.width, frame.height);
  context.translate(0, -frame.scrollY);
}

/** Draws a scrollbar thumb if the lanes overflow the viewport. */
function drawScrollThumb(frame: Frame): void {
  const { context, palette, rows, height, width, scrollY } = frame;
  if (rows.height <= height) return;
  context.fillStyle = palette.faint;
  const length = (height * height) / rows.height;
  roundedRect(context, width - 7, scrollY + (scrollY * height) / rows.height, 5, length, 2.5);
  context.fill();
}

function drawGrid(frame: Frame): void {
  const { context, palette, grid, rows } = frame;
  context.fillStyle = palette.line;
  for (const x of grid) context.fillRect(Math.round(x), 0, 1, rows.height);
}

/** Draws the row stripes and separators. */
function drawBackground(frame: Frame): void {
  const { context, palette, rows, width } = frame;
  rows.list.forEach((row, i) => {
    if (!isMachine(row.lane) || i % 2 === 0) return;
    context.fillStyle = palette.stripe;
    context.fillRect(0, row.y, width, row.height);
  });
  context.fillStyle = palette.line;
  for (const row of rows.list) context.fillRect(0, row.y + row.height - 1, width, 1);
}

interface RareMark {
  readonly lane: 'member' | 'client';
  readonly key: LegendKey;
  /** The levels of detail that draw it. A lost message has a mark only where it has no arrow. */
  readonly levels: readonly Detail[];
}

const marksOf: Readonly<Partial<Record<RareSort, RareMark>>> = {
  drop: { lane: 'member', key: 'dropped', levels: ['operations'] },
  snapshot: { lane: 'member', key: 'snapshotMark', levels: ['operations', 'messages'] },
  diskFault: { lane: 'member', key: 'diskFault', levels: ['operations', 'messages'] },
  peer: { lane: 'member', key: 'peer', levels: ['messages'] },
  watched: { lane: 'client', key: 'watched', levels: ['operations', 'messages'] },
};

/** Returns the rare events that the frame marks. */
export function markedSorts({ detail }: Frame): RareSort[] {
  return rareSorts.filter((sort) => marksOf[sort]?.levels.includes(detail));
}

/**
 * Marks rare events that would otherwise be invisible, because they have no arrow or arrows are not drawn.
 */
function drawRareMarks(frame: Frame): void {
  const sorts = markedSorts(frame);
  const columns = Math.max(1, Math.ceil(frame.width / 4));
  const { startNs } = frame.window;
  const endNs = startNs + columns * 4 * frame.nsPerPixel;
  for (const row of frame.rows.list) {
    const rare = frame.model.rare.get(row.lane.id);
    if (rare === undefined) continue;
    for (const sort of sorts) {
      const mark = marksOf[sort] as RareMark;
      if ((mark.lane === 'member') !== isMachine(row.lane)) continue;
      // Use one canvas path for all marks of a category, because the cost of drawing is per stroke, not per
      // point.
      frame.context.beginPath();
      visitColumns(rare[sort], startNs, endNs, columns, (column) => {
        frame.drawn.add(mark.key);
        addMark(frame, row, sort, column * 4 + 2);
      });
      paintMarks(frame, sort);
    }
  }
}

function addMark({ context }: Frame, row: Row, sort: RareSort, x: number): void {
  const bottom = row.y + row.height - 6;
  if (sort === 'drop') addCross(context, x, bottom, 2);
  else if (sort === 'snapshot') addTriangle(context, x, row.y + 5, 4.5);
  else if (sort === 'diskFault') addTriangle(context, x, bottom, 4);
  else {
    const y = sort === 'peer' ? row.y + 5 : row.y + row.height - 3;
    context.moveTo(x + 2, y);
    context.arc(x, y, 2, 0, 2 * Math.PI);
  }
}

function paintMarks({ context, palette }: Frame, sort: RareSort): void {
  if (sort === 'drop' || sort === 'peer') {
    context.strokeStyle = sort === 'drop' ? palette.fault : palette.muted;
    // A canvas draws lines up to one pixel wide much faster than wider ones, which it fills as outlines.
    context.lineWidth = 1;
    context.stroke();
    return;
  }
  const groups = { snapshot: 2, watched: 3 } as const;
  const group = groups[sort as keyof typeof groups] as number | undefined;
  context.fillStyle = group === undefined ? palette.cause : (palette.groups[group] as string);
  context.fill();
}
