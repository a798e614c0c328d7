/**
 * Exports the timeline as an image. The usual drawing code runs again with a `Pen` that records SVG instead
 * of painting a canvas. The SVG can then be rasterized to PNG.
 */
import { isMachine } from '../../sim/base/lane.ts';
import { formatShortDuration } from '../../sim/faults/fault.ts';
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { font, type Frame } from '../drawing/frame.ts';
import { drawFrame } from '../drawing/layers.ts';
import type { Pen } from '../drawing/pen.ts';
import type { Session } from '../drawing/session.ts';
import { describeMoment, momentNs, rowName, stateText } from '../drawing/timeline.ts';
import { t, tickText } from '../model/text.ts';
import { standaloneLegend } from './legend.ts';

const gutterWidth = 124;
const headHeight = 34;
const axisHeight = 26;

export interface Picture {
  readonly text: string;
  readonly width: number;
  readonly height: number;
}

/** Renders the visible time range as SVG, with all lanes, their names, the axis and the legend. */
export function viewSvg(session: Session, shown: Frame): Picture {
  const width = gutterWidth + shown.width;
  const ruler = document.createElement('canvas').getContext('2d');
  const pen = new SvgPen(ruler);
  const frame: Frame = { ...shown, context: pen, scrollY: 0, height: shown.rows.height, drawn: new Set() };
  drawFrame(frame);
  const title = titleOf(session, shown);
  const lanesEnd = headHeight + axisHeight + shown.rows.height;
  const legend = legendSvg(frame, ruler, lanesEnd + 8, width);
  const height = legend.bottom + 8;
  const lanes = `<g transform="translate(${gutterWidth} ${headHeight + axisHeight})"><svg width="${shown.width}" height="${shown.rows.height}">${pen.finish()}</svg></g>`;
  const text =
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" role="img">` +
    `<title>${escaped(title)}</title>` +
    `<rect width="${width}" height="${height}" fill="${shown.palette.background}"/>` +
    margins(session, frame, title) +
    `${lanes}${legend.text}</svg>\n`;
  return { text: asXml(text), width, height };
}

/** Replaces the characters that XML cannot hold: most control characters, and lone surrogates. */
export function asXml(markup: string): string {
  // oxlint-disable-next-line no-control-regex
  return markup.replaceAll(/[^\t\n\r\u0020-\ud7ff\ue000-\ufffd\u{10000}-\u{10ffff}]/gu, '\ufffd');
}

const legendLineHeight = 18;

/** Returns the markup of the frame's legend, in lines from `top` on, and the y at which it ends. */
function legendSvg(
  { drawn, palette }: Frame,
  ruler: CanvasRenderingContext2D | null,
  top: number,
  width: number,
): { readonly text: string; readonly bottom: number } {
  const pen = Object.assign(new SvgPen(ruler), { font: font(11), fillStyle: palette.muted });
  let [x, y] = [12, top];
  const marks = standaloneLegend(drawn).map(({ label, mark }) => {
    const length = 26 + pen.measureText(label).width;
    if (x + length > width) [x, y] = [12, y + legendLineHeight];
    pen.fillText(label, x + 26, y + 12);
    const placed = `<g transform="translate(${short(x)} ${y})">${mark}</g>`;
    x += length + 12;
    return placed;
  });
  return { text: marks.join('') + pen.finish(), bottom: y + legendLineHeight };
}

function titleOf({ model, window }: Session, { nsPerPixel, width }: Frame): string {
  const { scenario, seed } = model.info;
  return t`${scenario}, seed ${seed}: ${formatShortDuration(nsPerPixel * width)} from ${formatVirtualTime(Math.round(window.startNs))}`;
}

/** Returns the SVG markup around the lanes: the title, the lane names and the time axis. */
function margins(session: Session, frame: Frame, title: string): string {
  const { palette, rows, grid, window, nsPerPixel } = frame;
  const pen = new SvgPen(null);
  const write = (text: string, x: number, y: number, size: number, weight: number, color: string): void => {
    pen.font = font(size, weight);
    pen.fillStyle = color;
    pen.fillText(text, x, y);
  };
  write(title, 12, 22, 13, 600, palette.ink);
  const step = ((grid[1] ?? 0) - (grid[0] ?? 0)) * nsPerPixel;
  pen.textAlign = 'center';
  for (const x of grid) {
    const atNs = Math.round(window.startNs + x * nsPerPixel);
    write(tickText(atNs, step), gutterWidth + x, headHeight + axisHeight - 9, 11, 400, palette.muted);
  }
  pen.textAlign = 'start';
  write(describeMoment(session), 12, headHeight + axisHeight - 9, 10, 400, palette.muted);
  for (const row of rows.list) {
    const y = headHeight + axisHeight + row.center;
    const isMember = isMachine(row.lane);
    const state = stateText(frame, row, momentNs(session), session);
    write(
      rowName(row),
      12,
      state === '' ? y + 3 : y - 2,
      isMember ? 14 : 11,
      isMember ? 700 : 400,
      isMember ? palette.ink : palette.muted,
    );
    if (state !== '') write(state, 12, y + 12, 11, 400, palette.muted);
  }
  return pen.finish();
}

/** Render at 2x for high-density screens. */
const scale = 2;

/** Rasterizes an SVG picture to PNG. Throws an Error with a user-facing message. */
export async function pngOf({ text, width, height }: Picture): Promise<Blob> {
  const address = URL.createObjectURL(new Blob([text], { type: 'image/svg+xml' }));
  try {
    const image = new Image();
    image.src = address;
    await image.decode();
    const canvas = document.createElement('canvas');
    canvas.width = width * scale;
    canvas.height = height * scale;
    canvas.getContext('2d')?.drawImage(image, 0, 0, canvas.width, canvas.height);
    const made = await new Promise<Blob | null>((resolve) => {
      canvas.toBlob(resolve, 'image/png');
    });
    if (made === null)
      throw new Error(t`the picture is too large for this browser; zoom in or save it as SVG`);
    return made;
  } finally {
    URL.revokeObjectURL(address);
  }
}

/**
 * A `Pen` that records drawing calls as SVG. Lines, bars and text stay vectors. Pixel layers, such as message
 * density, become embedded images.
 */
class SvgPen implements Pen {
  /** A colour, or a pattern returned by `hatch`. */
  fillStyle = '#000000';
  strokeStyle = '#000000';
  lineWidth = 1;
  lineCap: CanvasLineCap = 'butt';
  font = '10px sans-serif';
  textAlign: CanvasTextAlign = 'start';
  textBaseline: CanvasTextBaseline = 'alphabetic';
  globalAlpha = 1;
  private readonly parts: string[] = [];
  private readonly patterns = new Map<string, string>();
  private path = '';
  private dash: readonly number[] = [];
  private left = 0;
  private top = 0;
  /** A canvas context for measuring text. If null, widths are estimated. */
  private readonly ruler: CanvasRenderingContext2D | null;

  constructor(ruler: CanvasRenderingContext2D | null) {
    this.ruler = ruler;
  }

  /** Returns the SVG markup recorded so far, including pattern definitions. */
  finish(): string {
    const patterns = [...this.patterns.values()].join('');
    return (patterns === '' ? '' : `<defs>${patterns}</defs>`) + this.parts.join('');
  }

  // --- Transforms

  /**
   * Resets the translation. The arguments are ignored, because callers use them only to scale by the device
   * pixel ratio, which SVG does not need.
   */
  setTransform(): void {
    this.left = 0;
    this.top = 0;
  }

  translate(x: number, y: number): void {
    this.left += x;
    this.top += y;
  }

  private at(x: number, y: number): string {
    return `${short(x + this.left)} ${short(y + this.top)}`;
  }

  // --- Rectangles and paths

  fillRect(x: number, y: number, width: number, height: number): void {
    if (width !== 0 && height !== 0) this.rect(x, y, width, height, this.fillAttributes());
  }

  strokeRect(x: number, y: number, width: number, height: number): void {
    this.rect(x, y, width, height, `fill="none"${this.strokeAttributes()}`);
  }

  private rect(x: number, y: number, width: number, height: number, paint: string): void {
    const [left, top] = [Math.min(x, x + width), Math.min(y, y + height)];
    const place = `x="${short(left + this.left)}" y="${short(top + this.top)}"`;
    this.parts.push(
      `<rect ${place} width="${short(Math.abs(width))}" height="${short(Math.abs(height))}" ${paint}/>`,
    );
  }

  beginPath(): void {
    this.path = '';
  }

  moveTo(x: number, y: number): void {
    this.path += `M${this.at(x, y)}`;
  }

  lineTo(x: number, y: number): void {
    this.path += `${this.path === '' ? 'M' : 'L'}${this.at(x, y)}`;
  }

  closePath(): void {
    this.path += 'Z';
  }

  /**
   * Adds a full circle to the path. Start and end angles are not supported, because the timeline never draws
   * partial arcs.
   */
  arc(x: number, y: number, radius: number): void {
    const size = short(radius);
    const half = (end: number): string => `A${size} ${size} 0 0 1 ${this.at(end, y)}`;
    this.path += `M${this.at(x + radius, y)}${half(x - radius)}${half(x + radius)}Z`;
  }

  roundRect(x: number, y: number, width: number, height: number, radii?: unknown): void {
    const radius = typeof radii === 'number' ? radii : 0;
    const corner = (endX: number, endY: number): string =>
      `A${short(radius)} ${short(radius)} 0 0 1 ${this.at(endX, endY)}`;
    const [right, bottom] = [x + width, y + height];
    this.path += `M${this.at(x + radius, y)}L${this.at(right - radius, y)}${corner(right, y + radius)}`;
    this.path += `L${this.at(right, bottom - radius)}${corner(right - radius, bottom)}`;
    this.path += `L${this.at(x + radius, bottom)}${corner(x, bottom - radius)}`;
    this.path += `L${this.at(x, y + radius)}${corner(x + radius, y)}Z`;
  }

  fill(): void {
    if (this.path !== '') this.parts.push(`<path d="${this.path}" ${this.fillAttributes()}/>`);
  }

  stroke(): void {
    if (this.path !== '') this.parts.push(`<path d="${this.path}" fill="none"${this.strokeAttributes()}/>`);
  }

  setLineDash(segments: Iterable<number>): void {
    this.dash = [...segments];
  }

  // --- Drawing and measuring text

  fillText(text: string, x: number, y: number): void {
    this.text(text, x, y, this.fillAttributes());
  }

  strokeText(text: string, x: number, y: number): void {
    this.text(text, x, y, `fill="none"${this.strokeAttributes()} stroke-linejoin="round"`);
  }

  private text(text: string, x: number, y: number, paint: string): void {
    const [, weight = '400', size = '10', family = ''] = /^(\d+) ([\d.]+)px (.*)$/.exec(this.font) ?? [];
    const anchor = { center: 'middle', right: 'end', end: 'end' }[this.textAlign as string] ?? 'start';
    // SVG renderers agree only on the alphabetic baseline, so emulate the middle one.
    const shift = this.textBaseline === 'middle' ? Number(size) * 0.35 : 0;
    const place = `x="${short(x + this.left)}" y="${short(y + this.top + shift)}"`;
    const type = `font-family="${escaped(family)}" font-size="${size}" font-weight="${weight}" text-anchor="${anchor}"`;
    this.parts.push(`<text ${place} ${type} ${paint}>${escaped(text)}</text>`);
  }

  measureText(text: string): TextMetrics {
    if (this.ruler === null) return { width: text.length * 6 } as TextMetrics;
    this.ruler.font = this.font;
    return this.ruler.measureText(text);
  }

  // --- Fill and stroke styles, patterns and images

  private fillAttributes(): string {
    return `fill="${escaped(this.fillStyle)}"${this.opacity('fill-opacity')}`;
  }

  private strokeAttributes(): string {
    const dash = this.dash.length === 0 ? '' : ` stroke-dasharray="${this.dash.join(' ')}"`;
    const cap = this.lineCap === 'butt' ? '' : ` stroke-linecap="${this.lineCap}"`;
    const color = escaped(this.strokeStyle);
    return ` stroke="${color}" stroke-width="${short(this.lineWidth)}"${dash}${cap}${this.opacity('stroke-opacity')}`;
  }

  private opacity(name: string): string {
    return this.globalAlpha === 1 ? '' : ` ${name}="${short(this.globalAlpha)}"`;
  }

  hatch(color: string, spacing: number, lineWidth: number): string {
    const id = `hatch-${color.replaceAll(/[^\w]+/g, '-')}-${spacing}-${lineWidth}`.replaceAll('.', '_');
    const size = Math.max(4, spacing);
    const line = `M${-size} ${size}L${size} ${-size}M0 ${size}L${size} 0M0 ${2 * size}L${2 * size} 0`;
    const stroke = `fill="none" stroke="${escaped(color)}" stroke-width="${lineWidth}"`;
    const tile = `<pattern id="${id}" width="${size}" height="${size}" patternUnits="userSpaceOnUse">`;
    this.patterns.set(id, `${tile}<path d="${line}" ${stroke}/></pattern>`);
    return `url(#${id})`;
  }

  createPattern(): null {
    return null;
  }

  drawImage(image: HTMLCanvasElement, x: number, y: number): void {
    const place = `x="${short(x + this.left)}" y="${short(y + this.top)}"`;
    const size = `width="${image.width}" height="${image.height}"`;
    this.parts.push(`<image ${place} ${size} href="${image.toDataURL('image/png')}"/>`);
  }
}

/** Rounds to a hundredth of a pixel. */
function short(value: number): string {
  return String(Math.round(value * 100) / 100);
}

function escaped(text: string): string {
  return text
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replaceAll('"', '&quot;');
}
