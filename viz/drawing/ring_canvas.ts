/**
 * The stage's drawing surface. A frame is collected as plain shapes in layers, and `commit` then changes only
 * the SVG attributes that differ from the previous frame. All styling is in attributes, so the SVG can be
 * exported as it is.
 *
 * Labels never overlap. Text is measured and shortened to fit its place, and a label without a fixed place
 * (`float`) takes the nearest position that is still free, or is left out.
 */
import { svg } from './dom.ts';
import { fontFamily } from './frame.ts';
import { type Palette, rgbOf } from './theme.ts';

export interface Point {
  readonly x: number;
  readonly y: number;
}

/** A rectangle, by its top left corner. */
export interface Box extends Point {
  readonly width: number;
  readonly height: number;
}

export type Attributes = Readonly<Record<string, string | number>>;

/** The layers from the bottom up, with the element that each holds. A layer is the group `.ring-NAME`. */
const layerTags = {
  sides: 'rect',
  halos: 'rect',
  links: 'line',
  grips: 'line',
  trails: 'path',
  walls: 'path',
  messages: 'path',
  timers: 'circle',
  machines: 'circle',
  clients: 'rect',
  logs: 'rect',
  bars: 'rect',
  chips: 'rect',
  pips: 'circle',
  labels: 'text',
} as const;

type Layer = keyof typeof layerTags;

export interface TextStyle {
  readonly size: number;
  readonly fill?: string;
  readonly weight?: number;
  readonly anchor?: 'start' | 'end';
  /** Longer text gets smaller, and is shortened with an ellipsis if it would become illegible. */
  readonly widthMax?: number;
}

/** A short text in a rounded box. */
export interface Chip {
  readonly text: string;
  readonly fill: string;
  readonly stroke: string;
  readonly ink?: string;
  readonly isDashed?: boolean;
}

/** Returns the opaque colour that `color` gives at this opacity on the background. */
export function tint({ background }: Palette, color: string, share = 0.12): string {
  const under = rgbOf(background);
  const channels = rgbOf(color).map((channel, at) => {
    const base = under[at] as number;
    return Math.round(base + (channel - base) * share);
  });
  return `#${channels.map((channel) => channel.toString(16).padStart(2, '0')).join('')}`;
}

export function boxAround({ x, y }: Point, width: number, height: number): Box {
  return { x: x - width / 2, y: y - height / 2, width, height };
}

export const overlaps = (a: Box, b: Box): boolean =>
  a.x < b.x + b.width && b.x < a.x + a.width && a.y < b.y + b.height && b.y < a.y + a.height;

/** Returns the distance from a point to the nearest point of a box, or 0 if it is inside. */
export function distanceToBox({ x, y }: Point, box: Box): number {
  const dx = Math.max(box.x - x, 0, x - box.x - box.width);
  const dy = Math.max(box.y - y, 0, y - box.y - box.height);
  return Math.sqrt(dx * dx + dy * dy);
}

/** The share of its colour that a dimmed shape keeps. Dimmed text has a contrast of 4.5:1 on such a fill. */
export const dimmedShares = { fill: 0.25, stroke: 0.4, text: 0.75 };

/** The angles, from the preferred direction, at which a floating label is tried. */
const floatAngles = [0, 4, 1, -1, 3, -3, 2, -2].map((eighths) => (eighths * Math.PI) / 4);

const chipPadding = 6;
const chipWeight = 600;

export class RingCanvas {
  readonly palette: Palette;
  readonly width: number;
  readonly height: number;
  /** Whether there is so little room that everything is drawn at its smallest legible size. */
  readonly isSmall: boolean;
  /** The usual font size. */
  readonly font: number;
  private readonly shapes = new Map<Layer, Attributes[]>();
  private isDimming = false;
  private readonly boxes: Box[] = [];
  private readonly discs: (Point & { readonly radius: number })[] = [];

  /** `font` is the usual font size, unless the picture is small. */
  constructor(palette: Palette, width: number, height: number, font: number) {
    this.palette = palette;
    this.width = width;
    this.height = height;
    this.isSmall = width < 420 || height < 380;
    this.font = this.isSmall ? legibleSizeMin : font;
  }

  add(layer: Layer, shape: Attributes): void {
    const shapes = this.shapes.get(layer) ?? [];
    this.shapes.set(layer, shapes);
    shapes.push(this.isDimming ? this.dimmed(layer, shape) : shape);
  }

  /** Calls `draw`. If `isDimmed`, the shapes that it adds are pale. */
  dimming<Result>(isDimmed: boolean, draw: () => Result): Result {
    this.isDimming = isDimmed;
    const result = draw();
    this.isDimming = false;
    return result;
  }

  /** Blends colours with the background. With opacity, the links would show through the machines. */
  private dimmed(layer: Layer, shape: Attributes): Attributes {
    const { palette } = this;
    if (layer === 'labels') return { ...shape, fill: tint(palette, palette.ink, dimmedShares.text) };
    const pale: Record<string, string | number> = { ...shape, 'data-dimmed': '' };
    for (const name of ['fill', 'stroke'] as const) {
      const color = String(shape[name]);
      if (color.startsWith('#')) pale[name] = tint(palette, color, dimmedShares[name]);
    }
    return pale;
  }

  /** Draws the glow that marks the subject of a lesson's step, behind a rounded box. */
  halo(box: Box, rx: number): void {
    this.add('halos', { ...box, rx, fill: tint(this.palette, this.palette.groups[2] as string, 0.4) });
  }

  /** Keeps floating labels out of a rectangle. */
  reserve(box: Box): void {
    this.boxes.push(box);
  }

  reserveDisc(centre: Point, radius: number): void {
    this.discs.push({ ...centre, radius });
  }

  /** Whether a rectangle is inside the picture and touches nothing that was reserved. */
  isFree(box: Box): boolean {
    const { x, y, width, height } = box;
    if (x < 0 || y < 0 || x + width > this.width || y + height > this.height) return false;
    const touches = (disc: (typeof this.discs)[number]): boolean => distanceToBox(disc, box) < disc.radius;
    return !this.boxes.some((other) => overlaps(box, other)) && !this.discs.some(touches);
  }

  /** Writes one line, centred vertically on `y`. Returns its width. */
  write(
    text: string,
    { x, y }: Point,
    { size: wanted, fill, weight = 500, anchor, widthMax = Infinity }: TextStyle,
  ): number {
    const fitting = Math.floor((10 * wanted * widthMax) / textWidth(text, wanted, weight)) / 10;
    const size = fitting < wanted ? Math.max(fitting, Math.min(wanted, legibleSizeMin)) : wanted;
    const content = shortened(text, size, weight, widthMax);
    if (content === '') return 0;
    this.add('labels', {
      content,
      x,
      y: y + 0.35 * size,
      fill: fill ?? this.palette.ink,
      'font-size': size,
      'font-weight': weight,
      ...(anchor !== undefined && { 'text-anchor': anchor }),
    });
    return textWidth(content, size, weight);
  }

  chipWidth(text: string, size: number): number {
    return textWidth(text, size, chipWeight) + 2 * chipPadding;
  }

  /** Draws a chip in a box, and reserves the box. */
  chip({ text, fill, stroke, ink, isDashed }: Chip, box: Box, size: number): void {
    const dashes = isDashed === true && { 'stroke-dasharray': '3 3' };
    this.add('chips', {
      ...box,
      rx: Math.min(8, box.height / 2.5),
      fill,
      stroke,
      'stroke-width': 1.5,
      ...dashes,
    });
    const centre = { x: box.x + box.width / 2, y: box.y + box.height / 2 };
    const widthMax = box.width - chipPadding;
    this.write(text, centre, { size, weight: chipWeight, fill: ink ?? this.palette.ink, widthMax });
    this.reserve(box);
  }

  /**
   * Draws a chip next to one of the points, if there is room, and ties it to that point with a line. It keeps
   * `clearance` from the point, and tries the direction `aside` (a unit vector) first.
   */
  float(chip: Chip, points: readonly Point[], aside: Point, clearance = 8): void {
    const size = Math.max(11, this.font - 1);
    const [width, height] = [Math.min(22 * size, this.chipWidth(chip.text, size)), size + 7];
    const preferred = Math.atan2(aside.y, aside.x);
    for (const away of [clearance, clearance + size, clearance + 2.2 * size]) {
      for (const { x, y } of points) {
        for (const angle of floatAngles) {
          const [dx, dy] = [Math.cos(preferred + angle), Math.sin(preferred + angle)];
          // The chip's edge or corner that faces the point.
          const near = { x: x + dx * away, y: y + dy * away };
          const shift = (share: number): number => Math.max(-1, Math.min(1, 2 * share)) / 2;
          const centre = { x: near.x + shift(dx) * width, y: near.y + shift(dy) * height };
          if (!this.isFree(boxAround(centre, width + 2, height + 2))) continue;
          const d = `M${x.toFixed(1)} ${y.toFixed(1)}L${(near.x + 4 * dx).toFixed(1)} ${(near.y + 4 * dy).toFixed(1)}`;
          this.add('trails', { d, stroke: chip.stroke, 'stroke-width': 2 });
          return this.chip(chip, boxAround(centre, width, height), size);
        }
      }
    }
  }

  /**
   * Makes the element show this frame, which it enlarges by `scale`. A label's `font-size` is its size on the
   * screen, so its layer undoes that scale.
   */
  commit(element: SVGSVGElement, scale: number): void {
    const viewBox = `0 0 ${Math.round(this.width)} ${Math.round(this.height)}`;
    assign(element, {
      viewBox,
      'stroke-linecap': 'round',
      'stroke-linejoin': 'round',
      'text-anchor': 'middle',
    });
    for (const [at, [layer, tag]] of Object.entries(layerTags).entries()) {
      const group = element.children[at] ?? element.appendChild(svg('g', { class: `ring-${layer}` }));
      const drawn = this.shapes.get(layer as Layer) ?? [];
      const isScaled = tag === 'text' && scale !== 1;
      assign(group, isScaled ? { transform: `scale(${1 / scale})` } : {});
      const shapes = isScaled ? drawn.map((label) => enlarged(label, scale)) : drawn;
      const children = [...group.children];
      const elements = tag === 'text' ? matchByPosition(children, shapes) : children;
      shapes.forEach((shape, index) => assign(elements[index] ?? group.appendChild(svg(tag, {})), shape));
      for (const unused of elements.slice(shapes.length)) unused?.remove();
    }
  }
}

function enlarged(label: Attributes, scale: number): Attributes {
  const [x, y, size] = ['x', 'y', 'font-size'].map((name) => scale * Number(label[name]));
  return { ...label, x: x as number, y: y as number, 'font-size': size as number };
}

/** The attributes that each element was last given. Comparing with them is cheaper than reading the DOM. */
const assigned = new WeakMap<Element, Attributes>();

/** Sets the attributes that changed, because any write causes a relayout. `content` is the element's text. */
function assign(element: Element, attributes: Attributes): void {
  const before = assigned.get(element) ?? {};
  for (const key in before) if (!(key in attributes)) element.removeAttribute(key);
  for (const key in attributes) {
    const value = attributes[key] as string | number;
    if (value === before[key]) continue;
    if (key === 'content') element.textContent = String(value);
    else
      element.setAttribute(key, typeof value === 'number' ? String(Math.round(value * 1000) / 1000) : value);
  }
  assigned.set(element, attributes);
}

/**
 * Orders text elements so that each shape gets the element that is already at its position, because laying
 * out text is expensive. The elements that are left over come last.
 */
function matchByPosition(
  children: readonly Element[],
  shapes: readonly Attributes[],
): (Element | undefined)[] {
  const keyOf = ({ x, y }: Attributes = {}): string => `${x} ${y}`;
  const byPosition = new Map(children.map((child) => [keyOf(assigned.get(child)), child]));
  const spare = new Set(children);
  const matched = shapes.map((shape) => {
    const child = byPosition.get(keyOf(shape));
    return child !== undefined && spare.delete(child) ? child : undefined;
  });
  const rest = [...spare];
  return [...matched.map((child) => child ?? rest.pop()), ...rest];
}

// --- Measuring text

const measuredSize = 100;
const widthsMax = 5000;
const widths = new Map<string, number>();
let ruler: CanvasRenderingContext2D | null = null;

export function textWidth(text: string, size: number, weight = 500): number {
  // The page uses tabular digits, which are all as wide as a zero.
  const sample = text.replaceAll(/\d/g, '0');
  const key = `${weight} ${sample}`;
  let width = widths.get(key);
  if (width === undefined) {
    ruler ??= document.createElement('canvas').getContext('2d');
    if (ruler !== null) ruler.font = `${weight} ${measuredSize}px ${fontFamily}`;
    width = ruler?.measureText(sample).width ?? 0.7 * measuredSize * sample.length;
    if (widths.size >= widthsMax) widths.clear();
    widths.set(key, width);
  }
  return (width * size) / measuredSize;
}

/** No label is smaller than this, before the picture is scaled. */
export const legibleSizeMin = 11;

function shortened(text: string, size: number, weight: number, widthMax: number): string {
  const width = textWidth(text, size, weight);
  if (width <= widthMax) return text;
  for (let length = Math.ceil((text.length * widthMax) / width); length > 0; length--) {
    const start = `${text.slice(0, length).trimEnd()}\u2026`;
    if (textWidth(start, size, weight) <= widthMax) return start;
  }
  return '';
}
