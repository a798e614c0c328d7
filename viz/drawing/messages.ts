/**
 * Draws messages. The level of detail depends on how many are in view (see `detailFor` in frame.ts):
 *
 *     up to 150     labels     one arrow each, labelled where there is space
 *     up to 400     arrows     one arrow each
 *     up to 4000    traces     lines accumulated in a pixel buffer, stronger where they overlap
 *     above         density    histograms of what each member sent and received, by group
 *
 * The data comes from model/messages.ts.
 */
import { spanAt } from '../model/members.ts';
import {
  Group,
  groupNames,
  type LaneTraffic,
  messageChip,
  Outcome,
  rowsTouching,
  typeOf,
  visibleEndNs,
} from '../model/messages.ts';
import { addCounts } from '../model/trace.ts';
import { font, type Frame, messageAlpha, xOf } from './frame.ts';
import { cross, LabelSlots, type Pen, textWidth } from './pen.ts';
import { bandHeight, operationBarHeight, type Row } from './rows.ts';
import { groupColor, type Palette, type Rgb, rgbOf } from './theme.ts';
import { isMachine } from '../model/lanes.ts';

interface ArrowLine {
  readonly x0: number;
  readonly y0: number;
  readonly x1: number;
  readonly y1: number;
}

const gap = 3;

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
  return span === undefined ? gap : bandHeight(span.role) / 2 + gap;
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
    if (frame.detail === 'labels' && messageAlpha(frame, row) === 1) chips.push({ row, line });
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

/** Draws thousands of messages by accumulating their lines in a `PixelLayer`. */
export function drawTraces(frame: Frame): void {
  if (frame.detail !== 'traces') return;
  const image = emptyImage(frame);
  const layer = new PixelLayer(image.width, image.height);
  const { messages } = frame.model;
  const [first, end] = rowsTouching(messages, frame.window.startNs, frame.window.endNs);
  for (let row = first; row < end; row++) {
    if (visibleEndNs(messages, row) < frame.window.startNs) continue;
    const line = arrowLine(frame, row);
    if (line === null) continue;
    const group = messages.groups[row] as number;
    layer.line(line.x0, line.y0 - frame.scrollY, line.x1, line.y1 - frame.scrollY, group);
  }
  layer.tone(new Uint32Array(image.data.buffer), frame.palette);
  putImage(frame, image);
}

/**
 * The weight that a message's line adds to each pixel that it crosses, indexed by message group. A pixel
 * becomes fully opaque when its total weight reaches `opaqueAmount`.
 */
const amounts = groupNames.map((name) => (name === 'heartbeat' ? 7 : 20));
const opaqueAmount = 60;
const opacities = Uint8Array.from({ length: opaqueAmount + 1 }, (_, total) =>
  Math.round((255 * Math.log1p(total / 20)) / Math.log1p(opaqueAmount / 20)),
);

/**
 * Accumulates lines into pixels. A pixel gets the weighted mean colour of the lines that touch it, and an
 * opacity that grows with the logarithm of their total weight.
 *
 * When thousands of lines are in view, they are steep. So each line is stored as the rows where it enters and
 * leaves each column, and each image row is derived from the row above. The cost is proportional to the
 * columns crossed, not to the pixels covered.
 *
 *     row 0   . # .     enters column 1
 *     row 1   . # .
 *     row 2   . . #     leaves column 1, enters column 2
 */
export class PixelLayer {
  private readonly width: number;
  /**
   * For each pixel row, the places where a line enters or leaves a column. Each is encoded as `16 * column +
   * 2 * group`, plus 1 if the line leaves the column.
   */
  private readonly edges: number[][];

  constructor(width: number, height: number) {
    this.width = width;
    this.edges = Array.from({ length: height }, () => []);
  }

  /** Adds a line of the given message group. Requires `x0 <= x1`. */
  line(x0: number, y0: number, x1: number, y1: number, group: number): void {
    const { edges } = this;
    const slope = (y1 - y0) / (x1 - x0);
    const last = Math.min(this.width - 1, Math.floor(x1));
    for (let x = Math.max(0, Math.floor(x0)); x <= last; x++) {
      const from = x > x0 ? y0 + (x - x0) * slope : y0;
      const to = x + 1 < x1 ? y0 + (x + 1 - x0) * slope : y1;
      const top = Math.floor(Math.min(from, to));
      const end = Math.max(top + 1, Math.floor(Math.max(from, to)));
      if (end <= 0) continue;
      edges[Math.max(0, top)]?.push(16 * x + 2 * group);
      edges[end]?.push(16 * x + 2 * group + 1);
    }
  }

  /** Renders the accumulated lines into `pixels`, as RGBA values in the format that `packed` returns. */
  tone(pixels: Uint32Array, palette: Palette): void {
    const { width } = this;
    const colors = groupNames.map((_, group) => rgbOf(groupColor(palette, group)));
    const sums = () => new Int32Array(width);
    const [totals, reds, greens, blues] = [sums(), sums(), sums(), sums()];
    const row = new Uint32Array(width);
    this.edges.forEach((edges, y) => {
      for (const edge of edges) {
        const x = edge >> 4;
        const group = (edge >> 1) & 7;
        const amount = (amounts[group] as number) * (1 - 2 * (edge & 1));
        const color = colors[group] as Rgb;
        const total = (totals[x] = (totals[x] as number) + amount);
        const red = (reds[x] = (reds[x] as number) + amount * color[0]);
        const green = (greens[x] = (greens[x] as number) + amount * color[1]);
        const blue = (blues[x] = (blues[x] as number) + amount * color[2]);
        const opacity = opacities[Math.min(total, opaqueAmount)] as number;
        row[x] = total === 0 ? 0 : packed(red / total, green / total, blue / total, opacity);
      }
      pixels.set(row, y * width);
    });
  }
}

const columnWidth = 2;
/**
 * The order in which message groups are stacked in a histogram bar, from the member's band outwards. Frequent
 * groups come last, so that rare ones stay next to the band.
 */
const stackOrder = [1, 2, 3, 4, 0, 5] as const;

/**
 * Draws traffic histograms: sent messages above a member's band and received ones below. Bars are stacked by
 * group, on a logarithmic scale that all lanes share.
 */
export function drawDensity(frame: Frame): void {
  if (frame.detail !== 'density') return;
  const stacks = frame.rows.list
    .filter((row) => isMachine(row.lane))
    .flatMap((row) => {
      const traffic = frame.model.traffic[row.lane.id];
      return [stackOf(frame, row, -1, traffic?.sent), stackOf(frame, row, 1, traffic?.received)];
    });
  const most = Math.max(1, ...stacks.map(({ sums }) => Math.max(...(sums.at(-1) ?? []))));
  const image = emptyImage(frame);
  for (const stack of stacks) drawStack(frame, image, stack, most);
  putImage(frame, image);
}

interface Stack {
  readonly row: Row;
  readonly direction: 1 | -1;
  /** Cumulative message counts, indexed by position in `stackOrder` and then by column. */
  readonly sums: readonly Uint32Array[];
}

function stackOf(frame: Frame, row: Row, direction: 1 | -1, indexes: LaneTraffic['sent'] = []): Stack {
  const { startNs } = frame.window;
  const counts = new Uint32Array(Math.max(1, Math.ceil(frame.width / columnWidth)));
  const endNs = startNs + counts.length * columnWidth * frame.nsPerPixel;
  const sums = stackOrder.map((group) => {
    const index = indexes[group];
    if (index !== undefined) addCounts(index, startNs, endNs, counts);
    return counts.slice();
  });
  return { row, direction, sums };
}

/**
 * Draws one stacked histogram. It writes pixels directly, because a fully zoomed-out frame has too many bars
 * to draw as canvas paths.
 */
function drawStack(frame: Frame, image: ImageData, { row, direction, sums }: Stack, most: number): void {
  const base = Math.round(row.center - frame.scrollY) + direction * 13;
  const scale = Math.max(6, row.height / 2 - 16) / Math.log1p(most);
  const pixels = new Uint32Array(image.data.buffer);
  const { width, height } = image;
  const totals = sums.at(-1) as Uint32Array;
  // Compute the range of distances from the histogram's baseline, in pixels, that lie inside the image. This
  // avoids a bounds check per pixel.
  const [first, last] = direction < 0 ? [base + 1 - height, base + 1] : [-base, height - base];
  const reached = new Int32Array(totals.length);
  const shares = new Float64Array(totals).map((total) => (Math.log1p(total) * scale) / total);
  stackOrder.forEach((group, place) => {
    const color = rgbOf(groupColor(frame.palette, group));
    const opacity = group === Group.heartbeat ? 128 : 199;
    // Each histogram bar is two pixels wide. The second pixel is paler, to separate adjacent bars.
    const [strong, pale] = [packed(...color, opacity), packed(...color, opacity * 0.6)];
    const [own, before] = [sums[place] as Uint32Array, sums[place - 1] ?? new Uint32Array(totals.length)];
    for (let column = 0, x = 0; column < own.length; column++, x += columnWidth) {
      if (own[column] === before[column]) continue;
      const from = Math.max(first, reached[column] as number);
      const to = Math.max(1, ((own[column] as number) * (shares[column] as number) + 0.5) | 0);
      reached[column] = to;
      for (let step = from, end = Math.min(to, last); step < end; step++) {
        const at = (base + direction * step) * width + x;
        pixels[at] = strong;
        if (x + 1 < width) pixels[at + 1] = pale;
      }
    }
  });
}

/** Packs RGBA channels (0 to 255) into one number. Assumes a little-endian CPU. */
function packed(red: number, green: number, blue: number, opacity: number): number {
  return (opacity << 24) | (blue << 16) | (green << 8) | red;
}

let canvas: HTMLCanvasElement | null = null;
let image: ImageData | null = null;

/** Returns a cleared, reused image of the viewport's size in CSS pixels. */
function emptyImage(frame: Frame): ImageData {
  const width = Math.ceil(frame.width);
  const height = Math.ceil(frame.height);
  if (image === null || image.width !== width || image.height !== height)
    image = new ImageData(width, height);
  else image.data.fill(0);
  return image;
}

/** Composites the image over what has been drawn so far. */
function putImage(frame: Frame, picture: ImageData): void {
  canvas ??= document.createElement('canvas');
  if (canvas.width !== picture.width || canvas.height !== picture.height) {
    canvas.width = picture.width;
    canvas.height = picture.height;
  }
  const pen = canvas.getContext('2d');
  if (pen === null) return;
  pen.putImageData(picture, 0, 0);
  frame.context.drawImage(canvas, 0, frame.scrollY);
}
