/**
 * All that one picture depends on: which run, which stretch of time, which lanes, how much detail, what is selected, what is dimmed. Layers
 * get it and nothing else, so that the same frame gives the same pixels, on the screen as in a saved picture.
 */
import { holdsMessage, isInside, type ShownCone } from '../model/cone.ts';
import type { OperationPath } from '../model/operation_path.ts';
import type { RunModel } from '../model/run_model.ts';
import type { Pen } from './pen.ts';
import type { Rows } from './rows.ts';
import { alpha, type Palette } from './theme.ts';

/** All that a layer needs to draw one picture. Coordinates are CSS pixels; the context is scaled and scrolled. */
export interface Frame {
  readonly context: Pen;
  readonly model: RunModel;
  readonly window: TimeWindow;
  readonly rows: Rows;
  readonly palette: Palette;
  readonly width: number;
  readonly height: number;
  readonly scrollY: number;
  readonly pixelRatio: number;
  readonly detail: Detail;
  /** Message rows to draw one by one; empty when there are too many. */
  readonly messages: readonly number[];
  /** Positions of the axis' ticks. */
  readonly grid: readonly number[];
  readonly nsPerPixel: number;
  /** Selected event, -1 for none. */
  readonly selected: number;
  /** Operation under the pointer or selected, -1 for none: its key's order is numbered. */
  readonly operation: number;
  /** The way of the selected operation through the cluster; null for none. */
  readonly path: OperationPath | null;
  /** What is not in it is dimmed; null to show everything. */
  readonly cone: ShownCone | null;
}

const fontFamily = 'Inter, "SF Pro Text", "Segoe UI", Roboto, "Helvetica Neue", Arial, sans-serif';

export function font(size: number, weight = 400): string {
  return `${weight} ${size}px ${fontFamily}`;
}

export function xOf(frame: Frame, atNs: number): number {
  return (atNs - frame.window.startNs) / frame.nsPerPixel;
}

/** Start and width on the screen of a stretch of time, cut to the visible part; null when it is out of sight. */
export function stretch(
  frame: Frame,
  startNs: number,
  endNs: number,
): { readonly x: number; readonly width: number } | null {
  if (endNs < frame.window.startNs || startNs > frame.window.endNs) return null;
  const x = Math.max(-40, xOf(frame, startNs));
  const end = Math.min(frame.width + 40, xOf(frame, endNs));
  return { x, width: Math.max(0, end - x) };
}

/** The stretch of virtual time that is shown. */
export interface TimeWindow {
  readonly startNs: number;
  readonly endNs: number;
}

/** A run of so many events comes onto the page piece by piece, so that the page answers meanwhile. */
export const manyEvents = 200_000;

/** The shortest stretch one can zoom to. */
export const windowNsMin = 20_000;

/** Moves and shortens a window so that it lies within the run. */
export function clampWindow(window: TimeWindow, durationNs: number): TimeWindow {
  const lengthMin = Math.min(windowNsMin, durationNs);
  const length = Math.min(durationNs, Math.max(lengthMin, window.endNs - window.startNs));
  const middle = (window.startNs + window.endNs) / 2;
  const startNs = Math.min(durationNs - length, Math.max(0, middle - length / 2));
  return { startNs, endNs: startNs + length };
}

/** A window around [startNs, endNs] with some room left and right. */
export function windowAround(
  startNs: number,
  endNs: number,
  durationNs: number,
  lengthMinNs: number,
): TimeWindow {
  const length = Math.max(lengthMinNs, (endNs - startNs) * 1.5);
  const middle = (startNs + endNs) / 2;
  return clampWindow({ startNs: middle - length / 2, endNs: middle + length / 2 }, durationNs);
}

/** Zooms by `factor` (above 1: closer) and leaves `aroundNs` where it is on the screen. */
export function zoomWindow(
  window: TimeWindow,
  factor: number,
  aroundNs: number,
  durationNs: number,
): TimeWindow {
  const length = Math.min(durationNs, Math.max(windowNsMin, (window.endNs - window.startNs) / factor));
  const share = (aroundNs - window.startNs) / (window.endNs - window.startNs);
  const startNs = Math.min(durationNs - length, Math.max(0, aroundNs - share * length));
  return { startNs, endNs: startNs + length };
}

/** How much of each message is drawn, by how many are in view. The steps are those at which the picture stays legible. */
type Detail = 'density' | 'traces' | 'arrows' | 'labels';

export const densityAbove = 4000;
export const tracesAbove = 400;
const arrowsAbove = 150;

export function detailFor(messagesInView: number): Detail {
  if (messagesInView > densityAbove) return 'density';
  if (messagesInView > tracesAbove) return 'traces';
  return messagesInView > arrowsAbove ? 'arrows' : 'labels';
}

/** Disk lines from the write to the fsync's end: legible once a pixel is well below an fsync. */
export const diskBelowNsPerPixel = 400_000;

const veil = 0.74;
/** What lies outside of the cone stays visible: one sees what did not matter. */
const outsideAlpha = 0.13;

/** A veil over the parts of the lanes that the selected event neither follows from nor leads to. */
export function drawCone(frame: Frame): void {
  const { cone, context, palette } = frame;
  if (cone === null) return;
  context.fillStyle = alpha(palette.background, veil);
  for (const row of frame.rows.list) {
    const outside = cone.outside.get(row.lane.id) ?? [];
    for (let i = 0; i < outside.length; i += 2) {
      const seen = stretch(frame, outside[i] as number, outside[i + 1] as number);
      if (seen !== null) context.fillRect(seen.x, row.y, seen.width, row.height - 1);
    }
  }
}

/** How strongly a message is drawn. */
export function messageAlpha(frame: Frame, row: number): number {
  return frame.cone === null || holdsMessage(frame.model, frame.cone, row) ? 1 : outsideAlpha;
}

/** How strongly an event's own mark is drawn, on the world's lane. */
export function eventAlpha({ cone }: Frame, event: number): number {
  return cone === null || event < 0 || isInside(cone.order, cone.cone, event) ? 1 : 2 * outsideAlpha;
}
