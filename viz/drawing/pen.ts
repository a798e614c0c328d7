/** The drawing interface that layers use, and helpers for hatching, crosses and labels. */
/** The subset of the canvas API that layers use. panels/svg_picture.ts implements it for SVG export. */
export type Pen = Pick<
  CanvasRenderingContext2D,
  | 'fillStyle'
  | 'strokeStyle'
  | 'lineWidth'
  | 'lineCap'
  | 'font'
  | 'textAlign'
  | 'textBaseline'
  | 'globalAlpha'
  | 'fillRect'
  | 'strokeRect'
  | 'beginPath'
  | 'moveTo'
  | 'lineTo'
  | 'arc'
  | 'roundRect'
  | 'closePath'
  | 'fill'
  | 'stroke'
  | 'fillText'
  | 'strokeText'
  | 'measureText'
  | 'setLineDash'
  | 'translate'
  | 'setTransform'
> & {
  drawImage(image: HTMLCanvasElement, x: number, y: number): void;
  createPattern(image: HTMLCanvasElement, repetition: string): CanvasPattern | null;
  /** Returns a vector hatch fill. Implemented by pens that cannot use bitmap patterns. */
  hatch?(color: string, spacing: number, lineWidth: number): string;
};

/** In Firefox, a pattern keeps its canvas alive, and with it the whole page of a run. */
const tilesByPen = new WeakMap<Pen, Map<string, CanvasPattern>>();

/** Returns a cached pattern of diagonal lines. */
export function hatch(
  context: Pen,
  color: string,
  spacing: number,
  lineWidth: number,
  ratio: number,
): CanvasPattern | string {
  if (context.hatch !== undefined) return context.hatch(color, spacing, lineWidth);
  const name = `${color}/${spacing}/${lineWidth}/${ratio}`;
  const tiles = tilesByPen.get(context) ?? new Map<string, CanvasPattern>();
  tilesByPen.set(context, tiles);
  const known = tiles.get(name);
  if (known !== undefined) return known;
  const tile = document.createElement('canvas');
  const size = Math.max(4, Math.round(spacing * ratio));
  tile.width = size;
  tile.height = size;
  const pen = tile.getContext('2d');
  if (pen === null) return color;
  pen.strokeStyle = color;
  pen.lineWidth = lineWidth * ratio;
  pen.beginPath();
  for (const offset of [-size, 0, size]) {
    pen.moveTo(offset - 2, size + 2);
    pen.lineTo(offset + size + 2, -2);
  }
  pen.stroke();
  const pattern = context.createPattern(tile, 'repeat');
  if (pattern === null) return color;
  pattern.setTransform(new DOMMatrix().scale(1 / ratio));
  tiles.set(name, pattern);
  return pattern;
}

/** Strokes a small cross centred on (x, y). */
export function cross(context: Pen, x: number, y: number, radius: number): void {
  context.beginPath();
  addCross(context, x, y, radius);
  context.stroke();
}

export function addCross(context: Pen, x: number, y: number, radius: number): void {
  context.moveTo(x - radius, y - radius);
  context.lineTo(x + radius, y + radius);
  context.moveTo(x + radius, y - radius);
  context.lineTo(x - radius, y + radius);
}

/** Adds a triangle that points down to the current path. */
export function addTriangle(context: Pen, x: number, y: number, radius: number): void {
  context.moveTo(x - radius, y - radius);
  context.lineTo(x + radius, y - radius);
  context.lineTo(x, y + radius);
  context.closePath();
}

export function roundedRect(
  context: Pen,
  x: number,
  y: number,
  width: number,
  height: number,
  radius: number,
): void {
  context.beginPath();
  context.roundRect(x, y, width, height, Math.min(radius, width / 2, height / 2));
}

/**
 * Cached text widths, by pen, font and string. Labels repeat across frames, and measuring them is expensive.
 */
const known = new WeakMap<Pen, Map<string, Map<string, number>>>();
/** The cache of text widths for one font is cleared when it reaches this many entries. */
const textsMax = 4000;

/** Measures a string in a font. May change `pen.font`. */
export function textWidth(pen: Pen, fontName: string, text: string): number {
  let fonts = known.get(pen);
  if (fonts === undefined) {
    fonts = new Map();
    known.set(pen, fonts);
  }
  let widths = fonts.get(fontName);
  if (widths === undefined) {
    widths = new Map();
    fonts.set(fontName, widths);
  }
  let width = widths.get(text);
  if (width === undefined) {
    if (widths.size >= textsMax) widths.clear();
    pen.font = fontName;
    width = pen.measureText(text).width;
    widths.set(text, width);
  }
  return width;
}

/** Tracks the occupied x ranges on one line of labels, to keep the labels from overlapping. */
export class LabelSlots {
  private readonly taken: { readonly start: number; readonly end: number }[] = [];

  /**
   * Reserves `width` pixels from `start`, plus a `gap` after them. Returns false, and reserves nothing, if
   * the range overlaps an earlier one.
   */
  take(start: number, width: number, gap = 6): boolean {
    const end = start + width + gap;
    if (this.taken.some((slot) => start < slot.end && end > slot.start)) return false;
    this.taken.push({ start, end });
    return true;
  }
}

/** Merges x ranges, added from left to right, that touch or nearly touch. Each is at least a pixel wide. */
export class Stretches {
  readonly list: { readonly x: number; width: number }[] = [];

  add(start: number, end: number): void {
    const x = Math.floor(start);
    const right = Math.max(x + 1, Math.ceil(end));
    const last = this.list.at(-1);
    if (last !== undefined && x <= last.x + last.width + 2) last.width = Math.max(last.width, right - last.x);
    else this.list.push({ x, width: right - x });
  }
}

/** Returns the first of the labels that fits `width` whole, or ''. May change `pen.font`. */
export function firstFitting(pen: Pen, fontName: string, width: number, labels: readonly string[]): string {
  return labels.find((label) => textWidth(pen, fontName, label) <= width) ?? '';
}
