/**
 * Draws the client lanes: operations as bars, the selected operation's path through the cluster, and a tick
 * mark for each line that the workload logged. The data comes from model/operations.ts and model/logs.ts.
 */
import type { PathStepKind } from '../../sim/trace/facts/paths.ts';
import { hasEtcdClients } from '../model/lanes.ts';
import { Group } from '../model/messages.ts';
import { formatLogLine } from '../model/logs.ts';
import { firstEndingAfter, isWrite, type Operation, Status } from '../model/operations.ts';
import { type TimeIndex, visitColumns } from '../model/trace.ts';
import { font, type Frame, stretch, xOf } from './frame.ts';
import { arrowLine, drawArrow } from './messages.ts';
import { cross, firstFitting, roundedRect, Stretches, textWidth } from './pen.ts';
import type { LegendKey } from './legend_keys.ts';
import { operationBarHeight, type Row } from './rows.ts';
import { alpha, groupColor, inkOn } from './theme.ts';

/** Draws each operation as a bar from its invocation to its return. */
export function drawOperations(frame: Frame): void {
  for (const row of frame.rows.list) {
    if (row.lane.kind !== 'client' || row.chart !== undefined) continue;
    if (frame.detail === 'overview') {
      drawOutcomes(frame, row);
      continue;
    }
    const table = frame.model.operations;
    const { startNs, endNs, statuses, served } = table.columns;
    const rows = row.track?.rows ?? table.rowsOf(row.lane.id);
    const important: Operation[] = [];
    let runStart = 0;
    let runEnd = -Infinity;
    let thinPixel = -Infinity;
    let thinStatus = -1;
    for (let i = firstEndingAfter(rows, endNs, frame.window.startNs); i < rows.length; i++) {
      const at = rows[i] as number;
      if ((startNs[at] as number) > frame.window.endNs) break;
      if (table.isIllegal(at)) {
        important.push(table.at(at));
        continue;
      }
      const status = statuses[at] as number;
      const thin = (endNs[at] as number) - (startNs[at] as number) < 2 * frame.nsPerPixel;
      const pixel = Math.floor(xOf(frame, startNs[at] as number));
      // Merge adjacent successful operations that are under two pixels wide.
      if (thin && status === Status.ok && served[at] === 1) {
        if (pixel > runEnd + 1) {
          drawRun(frame, row, runStart, runEnd);
          runStart = pixel;
        }
        runEnd = Math.max(pixel + 1, Math.ceil(xOf(frame, endNs[at] as number)));
        continue;
      }
      // Of the thin operations that share a pixel and a status, draw only the first. Draw all of them while
      // an operation is hovered or selected, because they may then show their linearization order.
      if (thin && pixel === thinPixel && status === thinStatus && frame.operation < 0) continue;
      if (thin) {
        thinPixel = pixel;
        thinStatus = status;
      }
      const next = i + 1 < rows.length ? (startNs[rows[i + 1] as number] as number) : Infinity;
      drawOperation(frame, row, table.at(at), next);
    }
    drawRun(frame, row, runStart, runEnd);
    for (const operation of important) drawOperation(frame, row, operation, Infinity);
  }
}

/**
 * Draws a client's operations as one thin band, which is red where they were not served. Only an illegal or
 * selected operation gets a bar.
 */
function drawOutcomes(frame: Frame, row: Row): void {
  const { context, palette, window } = frame;
  const table = frame.model.operations;
  const { startNs, endNs, served, ids, returnEvents } = table.columns;
  const rows = row.track?.rows ?? table.rowsOf(row.lane.id);
  const stretches = { served: new Stretches(), unserved: new Stretches() };
  const important: Operation[] = [];
  for (let i = firstEndingAfter(rows, endNs, window.startNs); i < rows.length; i++) {
    const at = rows[i] as number;
    if ((startNs[at] as number) > window.endNs) break;
    if (table.isIllegal(at) || ids[at] === frame.operation) important.push(table.at(at));
    if ((returnEvents[at] as number) < 0) continue;
    const own = served[at] === 1 ? stretches.served : stretches.unserved;
    own.add(xOf(frame, startNs[at] as number), xOf(frame, endNs[at] as number));
  }
  for (const key of ['served', 'unserved'] as const) {
    context.fillStyle = key === 'served' ? alpha(palette.good, 0.45) : alpha(palette.fault, 0.8);
    for (const { x, width } of stretches[key].list) context.fillRect(x, row.center - 2, width, 4);
    if (stretches[key].list.length > 0) frame.drawn.add(key);
  }
  for (const operation of important) drawOperation(frame, row, operation, Infinity);
}

function drawRun(frame: Frame, row: Row, start: number, end: number): void {
  if (end <= start) return;
  frame.drawn.add(writeKey(frame));
  const height = operationBarHeight(row);
  frame.context.fillStyle = alpha(groupColor(frame.palette, Group.client), 0.8);
  frame.context.fillRect(start, row.center - height / 2, end - start, height);
}

/** Only requests to etcd and registers are known to be reads or writes. */
function writeKey({ model }: Frame): LegendKey {
  return hasEtcdClients(model.info.lanes) || model.info.linearizations.length > 0 ? 'write' : 'call';
}

function drawOperation(frame: Frame, row: Row, operation: Operation, nextNs: number): void {
  const seen = stretch(frame, operation.startNs, operation.endNs);
  if (seen === null) return;
  const { context, palette } = frame;
  const height = operationBarHeight(row);
  const y = row.center - height / 2;
  const width = Math.max(1.2, seen.width - 0.5);
  const color = groupColor(palette, Group.client);
  const kind = isWrite(operation) ? writeKey(frame) : 'get';
  const answer = operation.status === Status.ok ? kind : 'rejected';
  const key = operation.status === Status.unknown ? 'unknown' : operation.isServed ? answer : 'unserved';
  frame.drawn.add(operation.illegal === null ? key : 'illegal');
  if (operation.illegal !== null) drawIllegal(frame, seen.x, y, width, height);
  else if (operation.status === Status.unknown) {
    const tail = Math.min(openEndPixels, xOf(frame, nextNs) - seen.x - width - 3);
    drawUnknown(frame, { x: seen.x, y, width, height }, operation.returnEvent < 0 ? 0 : tail);
  } else {
    if (key === 'unserved') context.fillStyle = alpha(palette.fault, width < thinWidth ? 0.8 : 0.4);
    else
      context.fillStyle =
        key === 'rejected' ? alpha(color, 0.16) : key === 'get' ? alpha(color, 0.55) : color;
    // On a thin bar, red is hard to tell from the clients' colour.
    if (key === 'unserved' && width < thinWidth) context.fillRect(seen.x - 2, row.center - 2, width + 4, 4);
    // Rounded corners are expensive, and invisible on a thin bar.
    if (width < thinWidth) context.fillRect(seen.x, y, width, height);
    else {
      roundedRect(context, seen.x, y, width, height, 3);
      context.fill();
    }
  }
  if (width > 26) drawOperationLabel(frame, operation, row, seen.x, width);
  drawLinearizationPoint(frame, operation, y, height);
}

function drawIllegal(frame: Frame, x: number, y: number, width: number, height: number): void {
  const { context, palette } = frame;
  const shown = Math.max(5, width);
  context.fillStyle = palette.background;
  context.fillRect(x, y - 2, shown, height + 4);
  context.fillStyle = alpha(palette.fault, 0.28);
  context.fillRect(x, y - 2, shown, height + 4);
  context.strokeStyle = palette.fault;
  context.lineWidth = 3;
  context.strokeRect(x, y - 2, shown, height + 4);
  context.lineWidth = 2.5;
  cross(context, x + shown + 12, y + height / 2, 6);
}

const openEndPixels = 26;
const thinWidth = 6;

interface Box {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
}

/**
 * Draws an operation whose outcome is unknown. Its bar is open on the right, because it may take effect at
 * any later time, or never.
 */
function drawUnknown(frame: Frame, { x, y, width, height }: Box, tail: number): void {
  const { context, palette } = frame;
  const color = groupColor(palette, Group.client);
  if (width < thinWidth) {
    drawThinUnknown(frame, { x, y, width, height }, tail);
    return;
  }
  const end = x + width;
  context.fillStyle = alpha(color, 0.12);
  context.fillRect(x, y + 2, width, height - 4);
  context.strokeStyle = color;
  context.lineWidth = 1.4;
  context.setLineDash([4, 3]);
  context.beginPath();
  context.moveTo(end, y + 2);
  context.lineTo(x + 0.7, y + 2);
  context.lineTo(x + 0.7, y + height - 2);
  context.lineTo(end, y + height - 2);
  if (tail > 6) {
    context.moveTo(end, y + height / 2);
    context.lineTo(end + tail, y + height / 2);
  }
  context.stroke();
  context.setLineDash([]);
}

/**
 * Draws a very narrow operation whose outcome is unknown. The dashes are rectangles, because stroking
 * hundreds of dashed lines is slow.
 */
function drawThinUnknown({ context, palette }: Frame, { x, y, width, height }: Box, tail: number): void {
  context.fillStyle = groupColor(palette, Group.client);
  const dash = Math.min(4, width);
  context.fillRect(x, y + 1.3, dash, 1.4);
  context.fillRect(x, y + height - 2.7, dash, 1.4);
  for (let down = 5; down < height - 3; down += 7)
    context.fillRect(x, y + down, 1.4, Math.min(4, height - 3 - down));
  if (tail <= 6) return;
  for (let along = 0; along < tail; along += 7)
    context.fillRect(x + width + along, y + height / 2 - 0.7, Math.min(4, tail - along), 1.4);
}

function drawOperationLabel(frame: Frame, operation: Operation, row: Row, barX: number, width: number): void {
  const { context, palette } = frame;
  const { center } = row;
  const { x, room } = labelSpace(frame, operation, barX, width);
  const labelFont = font(10.5, 500);
  const measure = (text: string): number => textWidth(context, labelFont, text);
  const whole =
    operation.status === Status.ok && operation.result !== 'done'
      ? `${operation.label} ${operation.result}`
      : operation.label;
  // A call's first word is its verb, and its second is usually its key or path.
  const [verb = '', object] = operation.label.split(/:? /);
  const shorter = /^\w+$/.test(verb)
    ? [...(operation.key !== '' && object === operation.key ? [`${verb} ${object}`] : []), verb]
    : [];
  const text = firstFitting(context, labelFont, room, [whole, operation.label, ...shorter]);
  if (text === '') return;
  if (operation.status === Status.unknown && operationBarHeight(row) < 18) {
    // Clear the background, or the dashed outline would cross the label.
    context.fillStyle = palette.background;
    context.fillRect(x - 2, center - 6, measure(text) + 4, 13);
  }
  context.font = labelFont;
  const solid =
    operation.status === Status.ok && operation.isServed && operation.illegal === null && isWrite(operation);
  context.fillStyle = solid ? inkOn(groupColor(palette, Group.client)) : palette.ink;
  context.textAlign = 'left';
  context.textBaseline = 'middle';
  context.fillText(text, x, center + 0.5);
}

/**
 * Returns the position and width available for an operation's label. If the linearization point's marker
 * splits the bar, the label goes in the longer part.
 */
function labelSpace(
  frame: Frame,
  operation: Operation,
  barX: number,
  width: number,
): { readonly x: number; readonly room: number } {
  const start = Math.max(0, barX) + 5;
  const end = Math.min(frame.width, barX + width) - 4;
  const place = operation.placeNs < 0 ? -1 : xOf(frame, operation.placeNs);
  if (place < start || place > end) return { x: start, room: end - start };
  if (place - start >= end - place) return { x: start, room: place - start - 5 };
  return { x: place + 6, room: end - place - 6 };
}

/**
 * Marks the operation's linearization point. If it has the same key as the hovered or selected operation,
 * also writes its position in the linearization order.
 */
function drawLinearizationPoint(frame: Frame, operation: Operation, y: number, height: number): void {
  if (operation.placeNs < 0) return;
  const { context, palette, model } = frame;
  const focus = frame.operation < 0 ? undefined : model.operations.byId(frame.operation);
  const sameKey = focus !== undefined && focus.key === operation.key && operation.key !== '';
  const length = (operation.endNs - operation.startNs) / frame.nsPerPixel;
  if (length < 5 && !sameKey) return;
  const x = xOf(frame, operation.placeNs);
  if (x >= 0 && x <= frame.width) frame.drawn.add('linearizationPoint');
  context.strokeStyle = palette.background;
  context.lineWidth = 3.5;
  context.beginPath();
  context.moveTo(x, y - 1);
  context.lineTo(x, y + height + 1);
  context.stroke();
  context.strokeStyle = sameKey ? (palette.groups[0] as string) : palette.ink;
  context.lineWidth = sameKey ? 2.5 : 1.3;
  context.stroke();
  if (!sameKey || length < 10) return;
  const text = String(operation.order);
  context.font = font(9.5, 700);
  context.textAlign = 'center';
  context.textBaseline = 'alphabetic';
  context.lineWidth = 3;
  context.strokeStyle = palette.background;
  context.strokeText(text, x, y - 2);
  context.fillStyle = palette.ink;
  context.fillText(text, x, y - 2);
}

/** The marker for each step of an operation's path. The inspector describes the steps. */
const shapes: Readonly<Record<PathStepKind, 'square' | 'dot' | 'diamond' | 'ring' | 'cross'>> = {
  request: 'ring',
  unreachable: 'cross',
  forward: 'ring',
  readWait: 'ring',
  readIndex: 'ring',
  append: 'square',
  gain: 'square',
  sync: 'dot',
  falseSync: 'dot',
  commit: 'diamond',
  apply: 'diamond',
  lose: 'cross',
  response: 'ring',
};

const size = 5;

/** Highlights the selected operation's path: thick arrows for its messages and a marker for each step. */
export function drawOperationPath(frame: Frame): void {
  const { path, context, palette } = frame;
  if (path === null) return;
  for (const row of path.messages) {
    const line = arrowLine(frame, row);
    if (line === null || Math.max(line.x0, line.x1) < 0 || Math.min(line.x0, line.x1) > frame.width) continue;
    drawArrow(frame, row, line, 1.9);
  }
  context.setLineDash([]);
  context.lineWidth = 2;
  const fills: Partial<Record<PathStepKind, string>> = { sync: palette.disk, falseSync: palette.cause };
  for (const { lane, atNs, kind } of path.steps) {
    const [row, x] = [frame.rows.byLane.get(lane), xOf(frame, atNs)];
    if (row === undefined || x < -size || x > frame.width + size) continue;
    context.strokeStyle = shapes[kind] === 'cross' ? palette.faultText : palette.background;
    context.fillStyle = fills[kind] ?? groupColor(palette, Group.append);
    drawShape(frame, shapes[kind], x, row.center);
  }
}

function drawShape(
  { context, palette }: Frame,
  shape: (typeof shapes)[PathStepKind],
  x: number,
  y: number,
): void {
  if (shape === 'cross') return cross(context, x, y, size);
  context.beginPath();
  if (shape === 'square') {
    context.moveTo(x - size, y - size);
    context.lineTo(x + size, y - size);
    context.lineTo(x + size, y + size);
    context.lineTo(x - size, y + size);
    context.closePath();
  } else if (shape === 'diamond') {
    context.moveTo(x, y - size - 2);
    context.lineTo(x + size + 2, y);
    context.lineTo(x, y + size + 2);
    context.lineTo(x - size - 2, y);
    context.closePath();
  } else context.arc(x, y, size, 0, 2 * Math.PI);
  if (shape === 'ring') context.fillStyle = palette.background;
  context.fill();
  if (shape === 'ring') context.strokeStyle = palette.ink;
  context.stroke();
}

const noteColumnWidth = 2;

/**
 * Draws a tick for each note that a workload recorded and each line that a machine logged. For a client that
 * records no operations, these ticks are all that its lane shows.
 */
export function drawLogs(frame: Frame): void {
  const { context, model, palette, rows, width, window } = frame;
  for (const row of rows.list) {
    const lines = model.logs.get(row.lane.id);
    // Without operations, the logs are the only sign of what the programs did.
    if (lines === undefined || (frame.detail === 'overview' && model.operations.length > 0)) continue;
    context.fillStyle = alpha(groupColor(palette, Group.client), 0.45);
    const height = Math.min(8, row.height / 2);
    const columns = Math.max(1, Math.ceil(width / noteColumnWidth));
    visitColumns(lines, window.startNs, window.endNs, columns, (column) => {
      frame.drawn.add('log');
      context.fillRect(column * noteColumnWidth, noteY(row) - height / 2, 1, height);
    });
    if (row.lane.kind === 'machine') drawConsole(frame, row, lines);
  }
}

/**
 * Draws a machine's log lines as text on its lane. A line is left out unless it ends before the next one
 * begins and before the process stops.
 */
function drawConsole(frame: Frame, row: Row, { timesNs, refs }: TimeIndex): void {
  const { context, model, palette, width, window } = frame;
  const labelFont = font(10.5, 400);
  const gaps = model.lives.get(row.lane.id)?.gaps ?? [];
  Object.assign(context, {
    font: labelFont,
    fillStyle: palette.ink,
    textAlign: 'left',
    textBaseline: 'middle',
  });
  for (const [at, ns] of timesNs.entries()) {
    const nextNs = timesNs[at + 1] ?? Infinity;
    if (ns < window.startNs || ns > window.endNs || nextNs - ns < 40 * frame.nsPerPixel) continue;
    const endNs = Math.min(nextNs, gaps.find(({ startNs }) => startNs >= ns)?.startNs ?? Infinity);
    const x = xOf(frame, ns) + 4;
    const [line = ''] = formatLogLine(model.trace.text(refs[at] as number, 1)).split('\n');
    const text = firstFitting(context, labelFont, Math.min(width, xOf(frame, endNs)) - x - 4, [
      line.replaceAll(/\p{Cc}/gu, ' '),
    ]);
    if (text !== '') context.fillText(text, x, noteY(row) + 0.5);
  }
}

/**
 * Returns the y at which a lane's log lines are drawn: above the band for a machine, otherwise at
 * the lane's centre.
 */
function noteY({ lane, center }: Row): number {
  return lane.kind === 'machine' ? center - 13 : center;
}
