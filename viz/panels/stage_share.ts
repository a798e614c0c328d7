/**
 * Saves the cluster animation (the stage) as an image or a GIF, from the share dialog. Everything is
 * generated in the browser. Loaded on first use.
 *
 * A GIF has only 256 colours, so its palette holds the theme's colours and their antialiased blends. A GIF
 * also has no motion compression, so each frame holds only the rectangle that changed, with unchanged pixels
 * transparent.
 */
import { GifWriter } from 'omggif';
import { button, download, h, svg } from '../drawing/dom.ts';
import { Ring, type RingView } from '../drawing/ring.ts';
import { inkOn, type Palette, type Rgb, rgbOf } from '../drawing/theme.ts';
import type { RunModel } from '../model/run_model.ts';
import { reasonOf, t } from '../model/text.ts';
import { asXml, type Picture, pngOf } from './svg_picture.ts';

/** The state of the cluster animation at the moment when the user shares it. */
export interface SharedAnimation {
  readonly model: RunModel;
  readonly viewAt: (atNs: number) => RingView;
  readonly atNs: number;
  /** The latest virtual time that a shared picture or clip may show. */
  readonly endNs: number;
  readonly newsAt: (atNs: number) => string;
  /** Returns the playback position after `elapsedMs` of wall time. */
  readonly after: (atNs: number, elapsedMs: number) => number;
}

// --- Saving as a picture or a clip

const usualClipNs = 3e9;

/** Renders the share dialog's lines for pictures and clips. */
export function stageFiles(animation: SharedAnimation, status: HTMLElement): HTMLElement[] {
  const { info } = animation.model;
  const showStatus = (message: string): void => void (status.textContent = message);
  const saver = (kind: string, make: () => Blob | Promise<Blob>): HTMLElement => {
    const name = `${info.scenario}-stage.${kind.toLowerCase()}`.replaceAll(/[^\w.-]+/g, '-');
    const save = async (): Promise<void> => {
      try {
        const blob = await make();
        download(name, blob);
        showStatus(`${name}: ${Math.ceil(blob.size / 1000)} kB`);
      } catch (error) {
        showStatus(t`Not saved: ${reasonOf(error)}`);
      }
    };
    return button(kind, t`Save as ${kind}`, () => void save());
  };
  const toNs = Math.min(animation.endNs, animation.atNs + usualClipNs);
  // Choose the clip's default time range. It normally starts at the playback position. If little of the run
  // lies ahead, as in a live run, the clip covers the preceding seconds instead.
  const [from, to] = [
    toNs - animation.atNs > usualClipNs / 10 ? animation.atNs : Math.max(0, toNs - usualClipNs),
    toNs,
  ].map((ns) => h('input', { type: 'number', min: 0, step: 'any', value: Math.ceil(ns / 1e6) / 1000 })) as [
    HTMLInputElement,
    HTMLInputElement,
  ];
  const clip = (): Promise<Blob> =>
    gifOf(animation, framesOf(animation, from.valueAsNumber * 1e9, to.valueAsNumber * 1e9), (done, of) => {
      if (!status.isConnected) throw new Error(t`the dialog was closed`);
      showStatus(t`Picture ${done} of ${of}`);
    });
  return [
    h(
      'div',
      { class: 'share-line' },
      h('span', {}, t`This picture`),
      saver('SVG', () => new Blob([pictureAt(animation, animation.atNs).text], { type: 'image/svg+xml' })),
      saver('PNG', () => pngOf(pictureAt(animation, animation.atNs))),
    ),
    h(
      'div',
      { class: 'share-line' },
      h('label', {}, t`Clip from second`, from),
      h('label', {}, t`to second`, to),
      saver('GIF', clip),
    ),
  ];
}

const width = 880;
const height = 540;
const newsHeight = 52;

const ringSize = { width: width - 24, height: height - newsHeight - 8 };
const newRing = (): SVGSVGElement => svg('svg', { x: 12, y: newsHeight, ...ringSize }) as SVGSVGElement;

/**
 * Renders the stage and its headline as a self-contained SVG. The frames of a clip share one `ring`, in which
 * the machines move with the clip's time `nowMs`.
 */
function pictureAt(
  { model, viewAt, newsAt }: SharedAnimation,
  atNs: number,
  ring = newRing(),
  nowMs = 0,
): Picture {
  const view = viewAt(atNs);
  const { palette } = view;
  new Ring(ring, model, atNs, { ...view, offscreen: { ...ringSize, nowMs } }).draw();
  const message = newsAt(atNs);
  const size = Math.min(22, (1.5 * width) / message.length);
  const news = svg('text', { x: width / 2, y: 36, fill: palette.ink, 'font-size': size, 'font-weight': 600 });
  news.textContent = message;
  const whole = svg(
    'svg',
    {
      width,
      height,
      viewBox: `0 0 ${width} ${height}`,
      'text-anchor': 'middle',
      'font-family': getComputedStyle(document.body).fontFamily,
    },
    svg('rect', { width, height, fill: palette.background }),
    news,
    ring,
  );
  return { text: asXml(new XMLSerializer().serializeToString(whole)), width, height };
}

// --- Encoding a clip as a GIF

const frameMs = 50;
const clipMsMax = 40_000;
/** How long the last frame stays before the clip loops. */
const restMs = 1500;

/** Returns the virtual time of each frame. Throws an Error with a user-facing message. */
function framesOf({ after, endNs }: SharedAnimation, fromNs: number, untilNs: number): number[] {
  const toNs = Math.min(endNs, untilNs);
  if (!(fromNs >= 0 && fromNs < toNs))
    throw new Error(t`a clip must start before it ends, between 0 and ${(endNs / 1e9).toFixed(3)} s`);
  const frames: number[] = [];
  for (let atNs = fromNs; atNs < toNs; atNs = after(atNs, frameMs)) {
    if (frames.push(atNs) * frameMs > clipMsMax)
      throw new Error(
        t`the clip would take more than ${clipMsMax / 1000} s: choose a shorter range or a higher speed`,
      );
  }
  return [...frames, toNs];
}

const transparent = 255;

async function gifOf(
  animation: SharedAnimation,
  frames: readonly number[],
  progress: (done: number, of: number) => void,
): Promise<Blob> {
  const context = h('canvas', { width, height }).getContext('2d', { willReadFrequently: true });
  if (context === null) throw new Error(t`this browser does not support canvas drawing`);
  const colors = new Colors(animation.viewAt(animation.atNs).palette);
  const ring = newRing();
  const bytes: number[] = [];
  const gif = new GifWriter(bytes, width, height, { loop: 0, palette: colors.table() });
  const shown = new Uint8Array(width * height).fill(transparent);
  for (const [number, atNs] of frames.entries()) {
    progress(number + 1, frames.length);
    const image = new Image();
    image.src = `data:image/svg+xml,${encodeURIComponent(pictureAt(animation, atNs, ring, number * frameMs).text)}`;
    await image.decode(); // oxlint-disable-line no-await-in-loop -- each frame depends on the previous one
    context.drawImage(image, 0, 0);
    const pixels = new Uint32Array(context.getImageData(0, 0, width, height).data.buffer);
    const { box, indexes } = changeTo(colors.indexesOf(pixels), shown);
    const delay = (number === frames.length - 1 ? restMs : frameMs) / 10;
    gif.addFrame(...box, indexes, { delay, transparent, disposal: 1 });
  }
  return new Blob([Uint8Array.from(bytes.slice(0, gif.end()))], { type: 'image/gif' });
}

type Box = readonly [x: number, y: number, width: number, height: number];

/**
 * Compares the pixels of the `next` GIF frame with those already `shown`, and then updates `shown`. Returns
 * the rectangle that changed (at least one pixel) and its palette indexes, with unchanged pixels transparent.
 */
function changeTo(next: Uint8Array, shown: Uint8Array): { box: Box; indexes: number[] } {
  let [left, top, right, bottom] = [width - 1, height - 1, 0, 0];
  for (let at = 0; at < next.length; at++) {
    if (next[at] === shown[at]) continue;
    const [x, y] = [at % width, Math.floor(at / width)];
    [left, top, right, bottom] = [Math.min(left, x), Math.min(top, y), Math.max(right, x), y];
  }
  const box: Box = [left, top, Math.max(1, right - left + 1), Math.max(1, bottom - top + 1)];
  const indexes: number[] = [];
  for (let y = top; y < top + box[3]; y++) {
    for (let at = y * width + left; at < y * width + left + box[2]; at++)
      indexes.push(next[at] === shown[at] ? transparent : (next[at] as number));
  }
  shown.set(next);
  return { box, indexes };
}

/**
 * The GIF palette. It holds each theme colour, its blends with the background, and its blends with the colour
 * of text drawn on it. The blends are needed for antialiased edges.
 */
class Colors {
  private readonly all: readonly Rgb[];
  private readonly known = new Map<number, number>();

  constructor({ background, ink, muted, faint, stripe, fault, faultText, groups, good }: Palette) {
    const blends = (color: string, under: string, shares: readonly number[]): Rgb[] => {
      const [[r, g, b], [r0, g0, b0]] = [rgbOf(color), rgbOf(under)];
      return shares.map((share) => [r0 + (r - r0) * share, g0 + (g - g0) * share, b0 + (b - b0) * share]);
    };
    this.all = [
      rgbOf(background),
      ...[ink, muted, faint, stripe, fault, faultText, ...groups, good].flatMap((color) =>
        blends(color, background, [0.12, 0.4, 0.7, 1]),
      ),
      ...[...groups, good].flatMap((color) => blends(inkOn(color), color, [0.35, 0.7, 1])),
    ];
  }

  table(): number[] {
    return Array.from({ length: 256 }, (_, at) =>
      (this.all[at] ?? []).reduce((sum: number, channel) => sum * 256 + Math.round(channel), 0),
    );
  }

  /** Maps RGBA pixels, with red in the lowest byte, to palette indexes. */
  indexesOf(pixels: Uint32Array): Uint8Array {
    const indexes = new Uint8Array(pixels.length);
    for (let at = 0, index = 0; at < pixels.length; at++) {
      const pixel = pixels[at] as number;
      if (at === 0 || pixel !== pixels[at - 1]) index = this.known.get(pixel) ?? this.nearest(pixel);
      indexes[at] = index;
    }
    return indexes;
  }

  private nearest(pixel: number): number {
    const distances = this.all.map(([r, g, b]) =>
      Math.hypot(r - (pixel & 255), g - ((pixel >> 8) & 255), b - ((pixel >> 16) & 255)),
    );
    const index = distances.indexOf(Math.min(...distances));
    this.known.set(pixel, index);
    return index;
  }
}
