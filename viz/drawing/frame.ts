/**
 * A frame holds every input of one rendering: the run, time window, lanes, level of detail and selection.
 * Layers read nothing else, so the same frame produces the same pixels on screen and in an exported image.
 */
import { holdsMessage, isInside, type ShownCone } from '../model/cone.ts';
import { messagesTouching } from '../model/messages.ts';
import { lowerBound } from '../model/trace.ts';
import type { LegendKey } from './legend_keys.ts';
import type { OperationPath } from '../model/operation_path.ts';
import type { RunModel } from '../model/run_model.ts';
import type { Pen } from './pen.ts';
import type { Rows } from './rows.ts';
import { alpha, type Palette } from './theme.ts';

/**
 * The input of every drawing layer. Coordinates are CSS pixels, and `context` is already scaled and scrolled.
 */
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
  /** The messages to draw, as rows of the message table. Empty unless `detail` is `messages`. */
  readonly messages: readonly number[];
  /** The x positions of the axis ticks. */
  readonly grid: readonly number[];
  readonly nsPerPixel: number;
  /** Selected event, -1 for none. */
  readonly selected: number;
  /** The index, in the verdict's list, of the violation to mark. */
  readonly violation: number;
  /**
   * The id of the hovered or selected client operation, or -1. Operations on the same key as this one are
   * labelled with their position in the linearization order.
   */
  readonly operation: number;
  /** The messages and events by which the cluster served the selected client operation, or null. */
  readonly path: OperationPath | null;
  /**
   * The causal cone to highlight: the events that could have affected the selected event or been affected by
   * it. All other events are dimmed. If null, nothing is dimmed.
   */
  readonly cone: ShownCone | null;
  /** The only output besides the pixels: each layer adds the kinds of mark that it drew, for the legend. */
  readonly drawn: Set<LegendKey>;
}

/** The same fonts as in style/base.css. */
export const fontFamily = 'Inter, "SF Pro Text", "Segoe UI", Roboto, "Helvetica Neue", Arial, sans-serif';

export function font(size: number, weight = 400): string {
  return `${weight} ${size}px ${fontFamily}`;
}

export function xOf(frame: Frame, atNs: number): number {
  return (atNs - frame.window.startNs) / frame.nsPerPixel;
}

/**
 * Converts a time range to an x and a width, clipped to the viewport plus a 40-pixel margin. Returns null if
 * the range is off screen.
 */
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

/** The visible range of virtual time. */
export interface TimeWindow {
  readonly startNs: number;
  readonly endNs: number;
}

/**
 * For a run with at least this many events, the first frame is drawn incrementally, to keep the viewer
 * responsive.
 */
export const manyEvents = 200_000;

/** The shortest time window that the user can zoom to. */
export const windowNsMin = 20_000;

/** Moves and resizes a window so that it lies within the run and respects the zoom limit `windowNsMin`. */
export function clampWindow(window: TimeWindow, durationNs: number): TimeWindow {
  const lengthMin = Math.min(windowNsMin, durationNs);
  const length = Math.min(durationNs, Math.max(lengthMin, window.endNs - window.startNs));
  const middle = (window.startNs + window.endNs) / 2;
  const startNs = Math.min(durationNs - length, Math.max(0, middle - length / 2));
  return { startNs, endNs: startNs + length };
}

/** Returns a window around [startNs, endNs], with a margin on both sides. */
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

/** Zooms by `factor` (above 1 zooms in), keeping `aroundNs` at the same screen position. */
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

/**
 * The level of detail. Each level adds to the one before it:
 *
 *     overview      faults, leadership and outages
 *     operations    each operation, the members' terms, log lines and lost messages
 *     messages      each message and fsync
 *
 * The selected operation or message is drawn at every level.
 */
export type Detail = 'overview' | 'operations' | 'messages';

/** The most operations and messages that can be told apart. */
const operationsMax = 800;
export const messagesMax = 400;
/** So few are legible at any zoom. */
const sparseCount = 40;
/** In a longer window, a message is a vertical line that shows no more than its operation does. */
const messageWindowNsMax = 2e9;
/** A longer window shows operations only if the user has zoomed in. */
const operationWindowNsMax = 8e9;

/** Returns the level of detail for a window, and the rows of the messages to draw in it. */
export function detailFor(
  model: RunModel,
  { startNs, endNs }: TimeWindow,
): Pick<Frame, 'detail' | 'messages'> {
  const lengthNs = endNs - startNs;
  const begunNs = model.operations.columns.startNs;
  const operations = lowerBound(begunNs, endNs) - lowerBound(begunNs, startNs);
  const isNear = lengthNs <= Math.max(operationWindowNsMax, model.durationNs / 3);
  if (operations > (isNear ? operationsMax : sparseCount)) return { detail: 'overview', messages: [] };
  const limit = lengthNs <= messageWindowNsMax ? messagesMax : sparseCount;
  const messages = messagesTouching(model.messages, startNs, endNs, limit + 1);
  return messages.length > limit ? { detail: 'operations', messages: [] } : { detail: 'messages', messages };
}

/** Zoomed out further than this, an fsync would be too narrow to see. */
const syncNsPerPixelMax = 400_000;

export function showsSyncs({ detail, nsPerPixel }: Frame): boolean {
  return detail === 'messages' && nsPerPixel <= syncNsPerPixelMax;
}

const veil = 0.74;
/** The opacity of events outside the selected event's causal cone. They are dimmed but stay visible. */
const outsideAlpha = 0.13;

/** Dims the parts of each lane that are outside the selected event's causal cone. */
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

/** Returns a message's opacity, which is reduced if a causal cone is shown and the message is outside it. */
export function messageAlpha(frame: Frame, row: number): number {
  return frame.cone === null || holdsMessage(frame.model, frame.cone, row) ? 1 : outsideAlpha;
}

/** Returns the opacity of an event's flag on the fault lane. */
export function eventAlpha({ cone }: Frame, event: number): number {
  return cone === null || event < 0 || isInside(cone.order, cone.cone, event) ? 1 : 2 * outsideAlpha;
}
