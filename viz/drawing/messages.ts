/** Draws messages as arrows. The data comes from model/messages.ts. */
import { isMachine } from '../../sim/base/lane.ts';
import { Role, spanAt } from '../model/members.ts';
import { Group, groupNames, messageChip, Outcome, typeOf, visibleEndNs } from '../model/messages.ts';
import { font, type Frame, messageAlpha, xOf } from './frame.ts';
import { cross, LabelSlots, type Pen, textWidth } from './pen.ts';
import { bandHeight, operationBarHeight, type Row } from './rows.ts';
import { groupColor } from './theme.ts';

interface ArrowLine {
  readonly x0: number;
  readonly y0: number;
  readonly x1: number;
  readonly y1: number;
}

const gap = 3;
/** With more arrows than this in view, labels would hide them. */
const labelledMax = 150;

/** Returns a message's line in screen coordinates, or null if either of its lanes is hidden. */
export function arrowLine(frame: Frame, row: number): ArrowLine | null {
  const { messages } = frame.model;
  const from = frame.rows.byLane.get(messages.from[row] as number);
  const to = frame.rows.byLane.get(messages.to[row] as number);
  if (from === undefined || to === undefined) return null;
  const down = to.center > from.center ? 1 : -1;
  const y0 = from.center + down * clearance(frame, from, messages.sentNs[row] as number);
  const y1 = to.center - down * clearance(frame, to, messages.endNs[row] as number);
  const x0 = xOf(frame, messages.sentNs[row] as number);
  const x1 = xOf(frame, visibleEndNs(messages, row));
  if (messages.outcomes[row] !== Outcome.dropped) return { x0, y0, x1, y1 };
  // A dropped message's arrow stops partway.
  return { x0, y0, x1: (x0 + x1) / 2 + (x1 - x0) / 8, y1: y0 + (y1 - y0) * 0.6 };
}

/**
 * Returns the distance from a lane's centre at which arrows start and end. This keeps them clear of a
 * member's band or a client's operation bars.
 */
function clearance(frame: Frame, row: Row, atNs: number): number {
  if (!isMachine(row.lane)) return operationBarHeight(row) / 2;
  const life = frame.model.lives.get(row.lane.id);
  const span = life && spanAt(life.roles, atNs);
  return span === undefined ? gap : bandHeight(span.role, row) / 2 + gap;
}

/** Draws messages as individual arrows, with labels where there is space. */
export function drawArrows(frame: Frame): void {
  const { context } = frame;
  context.lineCap = 'round';
  const chips: { readonly row: number; readonly line: ArrowLine }[] = [];
  for (const row of frame.messages) {
    const line = arrowLine(frame, row);
    if (line === null) continue;
    drawArrow(frame, row, line, 1);
    if (frame.messages.length <= labelledMax && messageAlpha(frame, row) === 1) chips.push({ row, line });
  }
  context.setLineDash([]);
  drawChips(frame, chips);
}

/** Draws one arrow. An `emphasis` above 1 makes it thicker. */
export function drawArrow(frame: Frame, row: number, line: ArrowLine, emphasis: number): void {
  const { context, palette, model } = frame;
  const { messages } = model;
  const group = messages.groups[row] as number;
  const type = typeOf(messages.types[row] as number);
  const dropped = messages.outcomes[row] === Outcome.dropped;
  const color = groupColor(palette, group);
  const thin = group === Group.heartbeat;
  const isRaft = model.members.length > 0;
  frame.drawn.add(isRaft || group === Group.client ? (groupNames[group] ?? 'message') : 'message');
  if (dropped) frame.drawn.add('lost');
  else if (type.response) frame.drawn.add('response');
  if (type.preVote) frame.drawn.add('preVote');
  else if (messages.copies[row] === 1) frame.drawn.add('copy');
  context.strokeStyle = color;
  context.fillStyle = color;
  context.globalAlpha = (thin && emphasis === 1 ? 0.75 : 1) * messageAlpha(frame, row);
  context.lineWidth = (thin ? 0.9 : 1.4) * emphasis;
  context.setLineDash(type.preVote ? [5, 4] : messages.copies[row] === 1 ? [1.5, 3] : []);
  context.beginPath();
  context.moveTo(line.x0, line.y0);
  context.lineTo(line.x1, line.y1);
  context.stroke();
  context.setLineDash([]);
  if (dropped) {
    context.strokeStyle = palette.fault;
    context.lineWidth = 2;
    cross(context, line.x1, line.y1, 4);
  } else if (messages.outcomes[row] === Outcome.delivered) {
    drawHead(context, line, type.response, (thin ? 5 : 7) * Math.sqrt(emphasis), palette.background);
  }
  context.globalAlpha = 1;
}

function drawHead(context: Pen, line: ArrowLine, open: boolean, size: number, inside: string): void {
  const angle = Math.atan2(line.y1 - line.y0, line.x1 - line.x0);
  const spread = 0.42;
  context.beginPath();
  context.moveTo(line.x1, line.y1);
  context.lineTo(line.x1 - size * Math.cos(angle - spread), line.y1 - size * Math.sin(angle - spread));
  context.lineTo(line.x1 - size * Math.cos(angle + spread), line.y1 - size * Math.sin(angle + spread));
  context.closePath();
  if (!open) {
    context.fill();
    return;
  }
  const { fillStyle } = context;
  context.fillStyle = inside;
  context.fill();
  context.fillStyle = fillStyle;
  context.stroke();
}

/** Whether a row may have a label at `x` that a message's label would cover: an operation's or a leader's. */
function hasLabels({ model, window, nsPerPixel }: Frame, { lane }: Row, x: number): boolean {
  const span = spanAt(model.lives.get(lane.id)?.roles ?? [], window.startNs + x * nsPerPixel);
  return (
    !isMachine(lane) ||
    (span?.role === Role.leader && x - Math.max(0, (span.startNs - window.startNs) / nsPerPixel) < 130)
  );
}

/** Draws short labels next to the arrows, skipping those that would overlap. */
function drawChips(frame: Frame, chips: readonly { readonly row: number; readonly line: ArrowLine }[]): void {
  const { context, palette, model } = frame;
  const lines = new Map<number, LabelSlots>();
  const chipFont = font(10.5, 500);
  context.textBaseline = 'middle';
  context.textAlign = 'left';
  for (const { row, line } of chips) {
    const text = messageChip(model.trace, model.messages, row);
    const width = textWidth(context, chipFont, text);
    const x = line.x0 + (line.x1 - line.x0) * 0.35 + 6;
    const y = line.y0 + (line.y1 - line.y0) * 0.35;
    const flat = Math.abs(line.x1 - line.x0);
    if ((flat < 24 && frame.messages.length > 60) || x < 4 || x + width > frame.width) continue;
    if (frame.rows.list.some((each) => Math.abs(y - each.center) < 15 && hasLabels(frame, each, x))) continue;
    const bucket = Math.round(y / 14);
    const slots = [bucket - 1, bucket, bucket + 1].map((at) => {
      const known = lines.get(at) ?? new LabelSlots();
      lines.set(at, known);
      return known;
    });
    if (!slots.every((slot) => slot.take(x - 2, width + 4, 2))) continue;
    context.fillStyle = palette.background;
    context.globalAlpha = 0.88;
    context.fillRect(x - 2, y - 7, width + 4, 14);
    context.globalAlpha = 1;
    context.fillStyle = palette.ink;
    context.font = chipFont;
    context.fillText(text, x, y + 0.5);
  }
}

/** Highlights the selected message at every level of detail. */
export function drawSelectedMessage(frame: Frame): void {
  const row = frame.selected < 0 ? -1 : (frame.model.messages.rowOfEvent[frame.selected] as number);
  if (row < 0) return;
  const line = arrowLine(frame, row);
  if (line === null || Math.max(line.x0, line.x1) < 0 || Math.min(line.x0, line.x1) > frame.width) return;
  frame.context.strokeStyle = frame.palette.background;
  frame.context.lineWidth = 7;
  frame.context.beginPath();
  frame.context.moveTo(line.x0, line.y0);
  frame.context.lineTo(line.x1, line.y1);
  frame.context.stroke();
  drawArrow(frame, row, line, 2.2);
}
