/** Pointer input on the timeline: zoom, pan, hit testing, tooltips and selection. */
import { type D3ZoomEvent, select, zoom, zoomIdentity } from 'd3';
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { isMachine, type LaneId } from '../../sim/base/lane.ts';
import type { ServiceEvent } from '../../sim/trace/detail.ts';
import {
  describeTraceEvent,
  laneName,
  describeOperationById,
  describeSpan,
} from '../model/describe_event.ts';
import { describeLoss } from '../model/describe_log.ts';
import type { Flag } from '../model/flags.ts';
import { spanAt } from '../model/members.ts';
import { firstEndingAfter, type Operation } from '../model/operations.ts';
import { t, translated, translatedMessage } from '../model/text.ts';
import { lowerBound, type TimeIndex } from '../model/trace.ts';
import { describeCharts } from './charts.ts';
import { flagAt } from './faults.ts';
import { lossAt } from './lag.ts';
import { markedSorts } from './layers.ts';
import { syncNear } from './disk.ts';
import { h, localPoints } from './dom.ts';
import { type Frame, windowNsMin } from './frame.ts';
import { arrowLine } from './messages.ts';
import { diskY, operationBarHeight, type Row } from './rows.ts';
import { serviceEventNear } from './service_events.ts';
import type { Session } from './session.ts';
import { axisHeight, type Timeline } from './timeline.ts';

/**
 * Attaches the timeline's pointer controls: the wheel scrolls or zooms, dragging pans and scrolls, hovering
 * shows a tooltip and clicking selects.
 */
export function attachPointer(timeline: Timeline, session: Session, tooltip: Tooltip): void {
  attachZoom(timeline, session);
  attachScrolling(timeline);
  attachPicking(timeline, session, tooltip);
}

/** Attaches only hovering and clicking, which leave the wheel and touch to the page. */
export function attachPicking(timeline: Timeline, session: Session, tooltip: Tooltip): void {
  const { overlay } = timeline;
  overlay.addEventListener('pointermove', (event) => {
    if (event.buttons !== 0) {
      tooltip.hide();
      return;
    }
    const { x, y } = local(timeline, event);
    const { frame } = timeline;
    if (frame !== null) session.pointAt(frame.window.startNs + x * frame.nsPerPixel);
    const picked = timeline.frame === null ? null : pick(timeline.frame, x, y);
    session.hoverOperation(picked?.kind === 'operation' ? picked.operation.id : -1);
    overlay.style.cursor = picked === null || picked.event < 0 ? '' : 'pointer';
    if (picked === null) tooltip.hide();
    else
      tooltip.show(
        describeHit(session, picked),
        formatHitTime(session, picked),
        event.clientX,
        event.clientY,
      );
  });
  overlay.addEventListener('pointerleave', () => {
    session.pointAt(-1);
    tooltip.hide();
    session.hoverOperation(-1);
  });
  overlay.addEventListener('click', (event) => {
    const { x, y } = local(timeline, event);
    const picked = timeline.frame === null ? null : pick(timeline.frame, x, y);
    session.select(picked?.event ?? -1);
    timeline.stage.focus({ preventScroll: true });
  });
}

/** Returns the pointer's position from the top left corner of the lanes' viewport. */
export function local({ stage }: Timeline, event: MouseEvent): { readonly x: number; readonly y: number } {
  const { x, y } = localPoints(stage)(event.clientX, event.clientY);
  return { x, y: y - axisHeight };
}

function describeHit(session: Session, picked: HitTarget): string {
  const { model } = session;
  if (picked.kind === 'operation') return describeOperationById(model, picked.operation.id);
  if (picked.kind === 'text') return picked.text;
  if (picked.kind === 'service') return translatedMessage(picked.label);
  if (picked.kind === 'flag')
    return translatedMessage(picked.flag.description) || translated(picked.flag.label);
  if (picked.kind === 'span')
    return describeSpan(model, picked.lane, picked.atNs, laneName(model, picked.lane));
  return describeTraceEvent(model, picked.event);
}

function formatHitTime(session: Session, picked: HitTarget): string {
  const atNs = 'atNs' in picked ? picked.atNs : (session.model.trace.timesNs[picked.event] as number);
  return formatVirtualTime(Math.round(atNs));
}

/**
 * Lets d3-zoom control the time window. When something else changes the window, such as the keyboard,
 * d3-zoom's transform is updated to match.
 */
function attachZoom(timeline: Timeline, session: Session): void {
  const { overlay } = timeline;
  const root = select(overlay);
  let applying = false;
  const behaviour = zoom<SVGSVGElement, unknown>()
    .filter((event: WheelEvent) => !isPanWheel(event) && !isScrollWheel(timeline, event) && !event.button)
    .wheelDelta(zoomStep)
    .on('zoom', (event: D3ZoomEvent<SVGSVGElement, unknown>) => {
      if (applying) return;
      const source = event.sourceEvent as MouseEvent | null;
      if (source?.type === 'mousemove' && source.movementY !== 0) timeline.scrollBy(-source.movementY);
      const { k, x } = event.transform;
      const length = session.model.durationNs / k;
      const startNs = (-x / timeline.width) * length;
      session.show({ startNs, endNs: startNs + length });
    });
  root.call(behaviour);
  const write = (): void => {
    const { width, height } = timeline;
    behaviour.extent([
      [0, 0],
      [width, height],
    ]);
    behaviour.translateExtent([
      [0, -Infinity],
      [width, Infinity],
    ]);
    const { startNs, endNs } = session.window;
    const { durationNs } = session.model;
    behaviour.scaleExtent([1, Math.max(1, durationNs / windowNsMin)]);
    const k = durationNs / (endNs - startNs);
    applying = true;
    behaviour.transform(root, zoomIdentity.translate((-startNs / durationNs) * k * width, 0).scale(k));
    applying = false;
  };
  session.onChange((change) => {
    if (change === 'window' || change === 'size' || change === 'model') write();
  });
  overlay.addEventListener(
    'wheel',
    (event) => {
      if (!isPanWheel(event)) return;
      event.preventDefault();
      const delta = event.deltaX === 0 ? event.deltaY : event.deltaX;
      const shift = delta * ((session.window.endNs - session.window.startNs) / timeline.width);
      session.show({ startNs: session.window.startNs + shift, endNs: session.window.endNs + shift });
    },
    { passive: false },
  );
}

/** Scrolls the lanes by the wheel and by one finger, over the lanes and over their names. */
function attachScrolling(timeline: Timeline): void {
  const { element } = timeline;
  element.addEventListener(
    'wheel',
    (event) => {
      if (!isScrollWheel(timeline, event)) return;
      event.preventDefault();
      timeline.scrollBy(wheelPixels(event));
    },
    { passive: false },
  );
  const fingerYs = new Map<number, number>();
  element.style.touchAction = 'none';
  element.addEventListener('pointerdown', ({ pointerType, pointerId, clientY }) => {
    if (pointerType === 'touch') fingerYs.set(pointerId, clientY);
  });
  element.addEventListener('pointermove', ({ pointerId, clientY }) => {
    const lastY = fingerYs.get(pointerId);
    if (lastY === undefined) return;
    fingerYs.set(pointerId, clientY);
    // Two fingers zoom.
    if (fingerYs.size === 1) timeline.scrollBy(lastY - clientY);
  });
  for (const end of ['pointerup', 'pointercancel'] as const)
    element.addEventListener(end, ({ pointerId }) => fingerYs.delete(pointerId));
}

/**
 * Whether a wheel event scrolls the lanes. It zooms instead if they all fit, or with Ctrl or Command. A
 * pinch on a touchpad arrives as the wheel with Ctrl.
 */
function isScrollWheel({ rows, height }: Timeline, event: Event): boolean {
  if (!(event instanceof WheelEvent) || isPanWheel(event)) return false;
  return rows.height > height && !event.ctrlKey && !event.metaKey;
}

/** Returns the distance of a wheel event. A browser may report it in pixels, lines or pages. */
function wheelPixels({ deltaY, deltaMode }: WheelEvent): number {
  return deltaY * ([1, 25, 500][deltaMode] ?? 1);
}

/** Returns the base-2 logarithm of a zoom's factor. A pinch reports much smaller distances than a wheel. */
export function zoomStep(event: WheelEvent): number {
  const step = -0.002 * wheelPixels(event);
  return event.ctrlKey ? Math.max(-0.5, Math.min(0.5, 10 * step)) : step;
}

function isPanWheel(event: Event): boolean {
  return event instanceof WheelEvent && (event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY));
}

/** The result of a hit test. `event` is the event that a click selects. */
export type HitTarget =
  | { readonly kind: 'message'; readonly event: number; readonly row: number }
  | { readonly kind: 'operation'; readonly event: number; readonly operation: Operation }
  | { readonly kind: 'flag'; readonly event: number; readonly flag: Flag }
  | ({ readonly kind: 'service' } & ServiceEvent)
  | { readonly kind: 'text'; readonly event: number; readonly atNs: number; readonly text: string }
  | { readonly kind: 'event'; readonly event: number }
  | { readonly kind: 'span'; readonly event: number; readonly lane: LaneId; readonly atNs: number };

const reachPixels = 6;

/**
 * Returns the message, operation or other item at a position, or null. `x` and `y` are relative to the top
 * left corner of the lanes' viewport.
 */
export function pick(frame: Frame, x: number, y: number): HitTarget | null {
  const laneY = y + frame.scrollY;
  const row = frame.rows.list.find(
    (candidate) => laneY >= candidate.y && laneY < candidate.y + candidate.height,
  );
  const atNs = frame.window.startNs + x * frame.nsPerPixel;
  if (row?.chart !== undefined) return { kind: 'text', event: -1, atNs, text: describeCharts(frame, atNs) };
  if (row?.lane.kind === 'world') {
    const flag = flagAt(frame, row, x, laneY);
    return flag === undefined ? null : { kind: 'flag', event: flag.event, flag };
  }
  const operation = row?.lane.kind === 'client' ? pickOperation(frame, row, x, laneY) : null;
  if (operation !== null) return operation;
  if (row !== undefined && isMachine(row.lane)) {
    const loss = lossAt(frame, row, x, laneY);
    if (loss !== undefined) {
      const text = t`${row.lane.name}: ${describeLoss(loss)} (${loss.committedCount} committed)`;
      return { kind: 'text', event: loss.event, atNs: loss.atNs, text };
    }
    const reported = serviceEventNear(frame, row, x, laneY);
    if (reported !== undefined) return { kind: 'service', ...reported };
    const sync = Math.abs(laneY - diskY(row)) < 5 ? syncNear(frame, row, x) : undefined;
    if (sync !== undefined) return { kind: 'event', event: sync.startEvent };
  }
  const message = pickMessage(frame, x, laneY);
  if (message !== null) return message;
  if (row === undefined) return null;
  const note = frame.drawn.has('log') ? pickNear(frame, frame.model.logs.get(row.lane.id), x) : null;
  if (note !== null || row.lane.kind === 'client') return note;
  return pickRare(frame, row, x, laneY) ?? pickSpan(frame, row, atNs, laneY);
}

function pickOperation(frame: Frame, row: Row, x: number, laneY: number): HitTarget | null {
  if (Math.abs(laneY - row.center) > operationBarHeight(row) / 2 + 3) return null;
  const table = frame.model.operations;
  const rows = row.track?.rows ?? table.rowsOf(row.lane.id);
  const { startNs, endNs } = table.columns;
  const reachNs = 3 * frame.nsPerPixel;
  const atNs = frame.window.startNs + x * frame.nsPerPixel;
  let found = -1;
  for (let i = firstEndingAfter(rows, endNs, atNs - reachNs); i < rows.length; i++) {
    const at = rows[i] as number;
    if ((startNs[at] as number) - reachNs > atNs) break;
    if (found < 0 || table.isIllegal(at)) found = at;
  }
  if (found < 0) return null;
  const operation = table.at(found);
  return { kind: 'operation', event: operation.invokeEvent, operation };
}

function pickMessage(frame: Frame, x: number, laneY: number): HitTarget | null {
  const { messages } = frame.model;
  let best = -1;
  let bestDistance = reachPixels;
  for (const row of [...frame.messages, ...(frame.path?.messages ?? [])]) {
    const line = arrowLine(frame, row);
    if (line === null) continue;
    const distance = distanceTo(line, x, laneY);
    if (distance < bestDistance) {
      best = row;
      bestDistance = distance;
    }
  }
  if (best < 0) return null;
  const line = arrowLine(frame, best);
  const nearEnd = line !== null && Math.abs(laneY - line.y1) < Math.abs(laneY - line.y0);
  const end = messages.endEvents[best] as number;
  const event = nearEnd && end >= 0 ? end : (messages.sendEvents[best] as number);
  return { kind: 'message', event, row: best };
}

function distanceTo(
  line: { readonly x0: number; readonly y0: number; readonly x1: number; readonly y1: number },
  x: number,
  y: number,
): number {
  const dx = line.x1 - line.x0;
  const dy = line.y1 - line.y0;
  const length = dx * dx + dy * dy;
  const share =
    length === 0 ? 0 : Math.max(0, Math.min(1, ((x - line.x0) * dx + (y - line.y0) * dy) / length));
  return Math.hypot(x - line.x0 - share * dx, y - line.y0 - share * dy);
}

function pickRare(frame: Frame, row: Row, x: number, laneY: number): HitTarget | null {
  const edge = Math.min(laneY - row.y, row.y + row.height - laneY);
  if (edge > 12) return null;
  const rare = frame.model.rare.get(row.lane.id);
  if (rare === undefined) return null;
  for (const sort of markedSorts(frame)) {
    const found = pickNear(frame, rare[sort], x);
    if (found !== null) return found;
  }
  return null;
}

function pickNear(frame: Frame, index: TimeIndex | undefined, x: number): HitTarget | null {
  if (index === undefined) return null;
  const reachNs = 5 * frame.nsPerPixel;
  const atNs = frame.window.startNs + x * frame.nsPerPixel;
  const at = lowerBound(index.timesNs, atNs - reachNs);
  if ((index.timesNs[at] ?? Infinity) > atNs + reachNs) return null;
  return { kind: 'event', event: index.refs[at] as number };
}

function pickSpan(frame: Frame, row: Row, atNs: number, laneY: number): HitTarget | null {
  if (Math.abs(laneY - row.center) > 16) return null;
  const life = frame.model.lives.get(row.lane.id);
  if (life === undefined) return null;
  const gap = life.gaps.find((candidate) => candidate.startNs <= atNs && candidate.endNs > atNs);
  const span = gap ?? spanAt(life.roles, atNs);
  return span === undefined ? null : { kind: 'span', event: span.event, lane: row.lane.id, atNs };
}

/** The timeline's tooltip. It stays inside the browser window, or inside the box that contains it. */
export class Tooltip {
  readonly element = h('div', { class: 'tooltip', role: 'tooltip', hidden: true });

  /** `clientX` and `clientY` are the pointer's position in the viewport. */
  show(text: string, when: string, clientX: number, clientY: number): void {
    const { element } = this;
    element.replaceChildren(h('span', { class: 'tooltip-time' }, when), h('span', {}, text));
    element.hidden = false;
    const { offsetWidth, offsetHeight } = element;
    const box = element.closest<HTMLElement>('.run-figure');
    const { x, y } = box === null ? { x: clientX, y: clientY } : localPoints(box)(clientX, clientY);
    const [width, height] = box === null ? [innerWidth, innerHeight] : [box.offsetWidth, box.offsetHeight];
    const left = x + 14 + offsetWidth > width - 8 ? x - offsetWidth - 12 : x + 14;
    const top = y + 16 + offsetHeight > height - 8 ? y - offsetHeight - 12 : y + 16;
    element.style.left = `${Math.max(8, left)}px`;
    element.style.top = `${Math.max(8, top)}px`;
  }

  hide(): void {
    this.element.hidden = true;
  }
}
